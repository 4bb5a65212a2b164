//! The structure of the manual: its table of contents, its links, and its tests.

use std::path::{Path, PathBuf};

use super::{files, text};
use crate::support::project;

fn pages(folder: &Path) -> Vec<PathBuf> {
    let mut pages = files(folder);
    pages.retain(|file| file.extension().is_some_and(|extension| extension == "md"));
    pages
}

/// Returns the names and texts of the pages in `docs/`.
fn guides() -> Vec<(String, String)> {
    let pages = pages(&project().join("docs"));
    let named = pages.iter().map(|page| {
        (page.file_name().expect("a file has a name").display().to_string(), text(page))
    });
    named.filter(|(name, _)| name != "README.md").collect()
}

/// Returns the lines outside of code blocks.
fn prose(page: &str) -> impl Iterator<Item = &str> {
    page.split("```").step_by(2).flat_map(str::lines)
}

#[test]
fn the_readme_lists_every_guide_with_words_that_a_search_finds_there() {
    let readme = text(&project().join("README.md"));
    for (name, guide) in guides() {
        let link = format!("](docs/{name}) | ");
        let row = readme.lines().find_map(|line| line.split_once(&link));
        let (_, tasks) = row.unwrap_or_else(|| panic!("the README does not list {name}"));
        for task in tasks.trim_end_matches(" |").split("; ") {
            assert!(guide.to_lowercase().contains(&task.to_lowercase()), "{name} lacks {task:?}");
        }
    }
}

#[test]
fn every_guide_with_commands_has_a_test() {
    let tests: String =
        files(&project().join("tests/it/docs")).iter().map(|file| text(file)).collect();
    for (name, guide) in guides() {
        let is_run = tests.contains(&format!("({name:?})"));
        assert!(is_run || !guide.contains("```console"), "no test runs {name}");
    }
}

#[test]
fn links_lead_to_existing_files_and_headings() {
    let anchor = |heading: &str| {
        let title = heading.trim_start_matches(['#', ' ']).to_lowercase().replace(' ', "-");
        title.replace(|c: char| !c.is_alphanumeric() && c != '-', "")
    };
    for page in pages(project()) {
        let content = text(&page);
        let links = prose(&content).flat_map(|line| line.split("](").skip(1));
        let links = links.filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains("://")) {
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            let has_heading = || {
                prose(&text(&target)).any(|line| line.starts_with('#') && anchor(line) == heading)
            };
            assert!(
                target.exists() && (heading.is_empty() || has_heading()),
                "{}: {link}",
                page.display()
            );
        }
    }
}

/// Rows of tables and the output of commands cannot be wrapped.
#[test]
fn prose_is_wrapped_at_100_columns() {
    for page in &pages(project()) {
        let content = text(page);
        let long =
            prose(&content).find(|line| !line.starts_with('|') && line.chars().count() > 100);
        assert_eq!(long, None, "{}", page.display());
    }
}
