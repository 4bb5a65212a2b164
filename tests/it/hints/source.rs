//! Finds the texts of hints in the source code.
//!
//! These are the string literals that contain `hint: `, and those of several words in a call of `.hint()` or
//! `.remedy()`, or in a variable, constant or function that is passed to one or is named after one. In a table of
//! tuples, they are the last column if a closure calls that `hint`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use regex_lite::Regex;

use crate::repo::files;
use crate::support::project;

/// Returns each hint, with `{}` for its variable parts, and a file that has it.
pub fn hints() -> BTreeMap<String, PathBuf> {
    let mut all = BTreeMap::new();
    for file in files(&project().join("src")) {
        if file.extension().is_some_and(|it| it == "rs") && !file.ends_with("tests.rs") {
            let code = std::fs::read_to_string(&file).expect("could not read a source file");
            let code = code.split("mod tests {").next().unwrap_or_default();
            all.extend(hints_in(code).into_iter().map(|hint| (hint, file.clone())));
        }
    }
    all
}

fn hints_in(code: &str) -> Vec<String> {
    let tokens = tokens(code);
    let is_method = |name: &str| ["hint", "remedy"].contains(&name);
    let passed = tokens.windows(4).filter_map(|call| match call {
        [method, "(", name, "(" | ")"] if is_method(method) => Some(*name),
        _ => None,
    });
    let passed: Vec<&str> = passed.collect();
    let is_hint = |name: &str| {
        let name_says_so = name.to_lowercase().rsplit('_').next().is_some_and(is_method);
        name_says_so && !name.starts_with("add_") || passed.contains(&name)
    };
    let mut found = last_columns(&tokens);
    for at in 0..tokens.len() {
        found.extend_from_slice(match &tokens[at..] {
            [".", method, "(", ..] if is_method(method) => until(&tokens[at..], ")"),
            ["let" | "const", name, ..] if is_hint(name) => until(&tokens[at..], ";"),
            ["let", "(", _, ",", "hint", ")", ..] => until(&tokens[at..], ";"),
            ["fn", name, ..] if is_hint(name) => until(&tokens[at..], "}"),
            [literal, ..] if literal.contains("hint: ") => std::slice::from_ref(literal),
            _ => &[],
        });
    }
    // A literal that begins with a space continues another message.
    let texts = found.into_iter().filter(|token| !token.starts_with("\" ")).filter_map(text);
    texts
        .filter(|text| {
            text.split_whitespace().filter(|word| word.contains(char::is_alphabetic)).count() > 1
        })
        .collect()
}

/// Returns the last column of each constant that is used as in `TABLE.iter().map(|(name, hint)| …)`.
fn last_columns<'a>(tokens: &'a [&'a str]) -> Vec<&'a str> {
    let is_constant =
        |name: &&&str| name.len() > 1 && name.chars().all(|c| c.is_ascii_uppercase() || c == '_');
    let uses = (0..tokens.len()).filter(|&at| tokens[at..].starts_with(&["hint", ")", "|"]));
    let tables = uses.filter_map(|at| {
        let name = tokens[..at].iter().rfind(is_constant)?;
        let start = tokens.windows(2).position(|two| two == ["const", name])?;
        Some(until(&tokens[start..], ";"))
    });
    let ends = tables.flat_map(|table| table.windows(3));
    ends.filter(|end| matches!(end, [_, ")", _] | [_, ",", ")"])).map(|end| end[0]).collect()
}

/// Returns the tokens before the first `end` that is outside of all brackets.
fn until<'a>(tokens: &'a [&'a str], end: &str) -> &'a [&'a str] {
    let mut depth = 0;
    let length = tokens.iter().position(|token| {
        match *token {
            "(" | "[" | "{" => depth += 1,
            ")" | "]" | "}" => depth -= 1,
            _ => {}
        }
        depth < 0 || depth == 0 && *token == end
    });
    &tokens[..length.unwrap_or(tokens.len())]
}

/// Returns the text of a string literal.
fn text(token: &str) -> Option<String> {
    let text = token.strip_prefix('"')?.strip_suffix('"')?.rsplit("hint: ").next()?;
    let lines = text.split("\\\n").map(str::trim_start).collect::<String>();
    let placeholder = Regex::new(r"\{[\w:?.]*\}").expect("invalid pattern");
    Some(placeholder.replace_all(lines.trim(), "{}").replace("\\\"", "\"").replace("\\\\", "\\"))
}

/// Splits Rust code into words, literals and single characters, without comments.
fn tokens(mut code: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    loop {
        code = code.trim_start();
        let after =
            |start: usize, end: &str| code[start..].find(end).map(|at| start + at + end.len());
        let length = match code.as_bytes() {
            [] => return tokens,
            [b'/', b'/', ..] => after(2, "\n"),
            [b'r', b'#', b'"', ..] | [b'b', b'r', b'#', ..] => after(3, "\"#"),
            [b'r', b'"', ..] => after(2, "\""),
            [b'\'', b'\\', ..] => after(3, "'"),
            [b'\'', _, b'\'', ..] => Some(3),
            [b'"', rest @ ..] => {
                let mut is_escaped = false;
                let end = rest.iter().position(|&byte| {
                    let ends = byte == b'"' && !is_escaped;
                    is_escaped = byte == b'\\' && !is_escaped;
                    ends
                });
                end.map(|at| at + 2)
            }
            _ => match code.find(|c: char| !c.is_alphanumeric() && c != '_') {
                Some(0) => code.chars().next().map(char::len_utf8),
                word => word,
            },
        };
        let (token, rest) = code.split_at(length.unwrap_or(code.len()));
        tokens.extend(Some(token).filter(|token| !token.starts_with("//")));
        code = rest;
    }
}

#[test]
fn hints_are_found_in_calls_constants_and_functions() {
    let code = r#"
        // error.hint("in a comment")
        const KEY_HINT: &str = "pass \"a\" key";
        fn advice() -> &str { if c == '"' { "wait for it" } else { "" } }
        failure("not this").hint(format!("use {name:?} now")).caused_by("nor this").hint(advice());
        warn("hint: try again");
    "#;
    assert_eq!(hints_in(code), ["pass \"a\" key", "wait for it", "use {} now", "try again"]);
}
