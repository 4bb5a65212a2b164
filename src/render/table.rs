//! `-w table`: tables in the style of the official client since 3.7.
//!
//! Large ranges are written in blocks, so that only one block is in memory. Columns never become narrower than in the
//! previous block.

use std::io::Write;

use unicode_width::UnicodeWidthStr;

use super::event::Event;
use super::{DisplayOptions, View, WatchPart, endpoint, escape, node, words};
use crate::error::Result;
use crate::go::number::lease_id;
use crate::proto::{DeleteRangeResponse, OneResponse, PutResponse, TxnResponse};
use crate::reply::{Fact, Header, Pair, Reply, Tail};

const PAIR: [&str; 6] = ["KEY", "CREATEREVISION", "MODREVISION", "VERSION", "VALUE", "LEASE"];
const PREV: [&str; 6] =
    ["PREVKEY", "PREVCREATEREVISION", "PREVMODREVISION", "PREVVERSION", "PREVVALUE", "PREVLEASE"];
const MEMBER: [&str; 6] = ["ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER"];
const HEADER: [&str; 4] = ["CLUSTERID", "MEMBERID", "REVISION", "RAFTTERM"];

pub fn reply(reply: &Reply, display: &DisplayOptions, out: &mut dyn Write) -> Result<()> {
    match reply {
        Reply::Put(answer) => put(&answer.message, display, out),
        Reply::Delete(answer) => delete(&answer.message, display, out),
        Reply::Txn(answer) => txn(&answer.message, display, out),
        Reply::Members(answer) => {
            let rows = answer.message.members.iter().map(|one| words::member(one).to_vec());
            draw(&MEMBER, rows.map(|row| on_terminal(row, display)).collect(), out)
        }
        Reply::EndpointHealth(all) => {
            draw(&endpoint::HEALTH, all.iter().map(endpoint::health_row).map(cells).collect(), out)
        }
        Reply::EndpointStatus(all) => {
            draw(&endpoint::STATUS, all.iter().map(endpoint::status_row).map(cells).collect(), out)
        }
        Reply::EndpointHash(all) => {
            draw(&endpoint::HASH, all.iter().map(endpoint::hash_row).map(cells).collect(), out)
        }
        Reply::File(facts) => {
            let row = shown(facts).map(|fact| fact.shown.clone()).collect();
            draw(&columns(facts), vec![on_terminal(row, display)], out)
        }
        Reply::Items(items) => facts(items, out),
        Reply::Report(report) => {
            if !report.items.is_empty() {
                facts(&report.items, out)?;
            }
            report.summary.iter().try_for_each(|line| escape::line(line, display, out))?;
            Ok(())
        }
        other => items(other, display, out),
    }
}

fn draw(columns: &[&str], rows: Vec<Vec<String>>, out: &mut dyn Write) -> Result<()> {
    let mut drawing = Drawing::new(columns);
    drawing.block(rows, out)?;
    drawing.end(out)
}

/// A row for each item.
fn facts(items: &[Vec<Fact>], out: &mut dyn Write) -> Result<()> {
    let row = |facts: &Vec<Fact>| shown(facts).map(|fact| fact.shown.clone()).collect();
    let columns = items.first().map_or(Vec::new(), |facts| columns(facts));
    draw(&columns, items.iter().map(row).map(cells).collect(), out)
}

fn columns(facts: &[Fact]) -> Vec<&'static str> {
    shown(facts).map(|fact| fact.column).collect()
}

fn shown(facts: &[Fact]) -> impl Iterator<Item = &Fact> {
    facts.iter().filter(|fact| !fact.hidden)
}

/// Adds columns for the previous pair if any event has one.
pub fn watch(part: &WatchPart<'_>, display: &DisplayOptions, out: &mut dyn Write) -> Result<()> {
    let events = &part.response.events;
    if events.is_empty() {
        return Ok(());
    }
    let with_prev = events.iter().any(|event| event.prev_kv.is_some());
    let mut columns = [&["TYPE"][..], &PAIR].concat();
    if with_prev {
        columns.extend(PREV);
    }
    let row = |event: Event| {
        let mut row = vec![event.name];
        row.extend(pair(&event.pair, display));
        if with_prev {
            row.extend(
                event.prev.map_or_else(|| vec![String::new(); 6], |prev| pair(&prev, display)),
            );
        }
        row
    };
    draw(&columns, part.events().map(row).collect(), out)
}

/// Converts strings of a server to single lines without surrounding whitespace.
fn cells(row: Vec<String>) -> Vec<String> {
    let plain = DisplayOptions::default();
    row.into_iter().map(|text| escape::cell(text.trim().as_bytes(), &plain)).collect()
}

/// Converts a row like [`cells`] for a terminal, and leaves it unchanged for programs.
fn on_terminal(row: Vec<String>, display: &DisplayOptions) -> Vec<String> {
    if display.escape { cells(row) } else { row }
}

fn put(put: &PutResponse, display: &DisplayOptions, out: &mut dyn Write) -> Result<()> {
    let mut columns = HEADER.to_vec();
    let mut row = header(put.header.as_ref(), display);
    if let Some(kv) = &put.prev_kv {
        columns.extend(PREV);
        row.extend(pair(&kv.into(), display));
    }
    draw(&columns, vec![row], out)
}

fn delete(
    delete: &DeleteRangeResponse,
    display: &DisplayOptions,
    out: &mut dyn Write,
) -> Result<()> {
    if delete.prev_kvs.is_empty() {
        let mut row = header(delete.header.as_ref(), display);
        row.push(delete.deleted.to_string());
        return draw(&[&HEADER[..], &["DELETED"]].concat(), vec![row], out);
    }
    let rows = delete.prev_kvs.iter().map(|kv| pair(&kv.into(), display));
    draw(&PREV, rows.collect(), out)
}

/// Writes which requests were executed, then a table for each response, because their columns differ.
fn txn(txn: &TxnResponse, display: &DisplayOptions, out: &mut dyn Write) -> Result<()> {
    let mut row = header(txn.header.as_ref(), display);
    row.push(txn.succeeded.to_string());
    draw(&[&HEADER[..], &["SUCCEEDED"]].concat(), vec![row], out)?;
    for response in &txn.responses {
        match &response.response {
            Some(OneResponse::ResponseRange(range)) => {
                let rows = range.kvs.iter().map(|kv| pair(&kv.into(), display));
                draw(&PAIR, rows.collect(), out)?;
            }
            Some(OneResponse::ResponsePut(answer)) => put(answer, display, out)?,
            Some(OneResponse::ResponseDeleteRange(answer)) => delete(answer, display, out)?,
            // Nested transactions are not sent.
            Some(OneResponse::ResponseTxn(inner)) => self::txn(inner, display, out)?,
            None => {}
        }
    }
    Ok(())
}

/// Writes a table that the official client does not have: one row per item, with the field names of `json`.
fn items(reply: &Reply, display: &DisplayOptions, out: &mut dyn Write) -> Result<()> {
    let items = node::reply(reply).items(reply);
    let mut columns: Vec<String> = Vec::new();
    let mut rows = Vec::new();
    for item in &items {
        let leaves = item.leaves("name");
        if columns.is_empty() {
            columns =
                leaves.iter().map(|(name, _)| name.replace('_', " ").to_uppercase()).collect();
        }
        let cell = |(_, node): (&str, &node::Node)| {
            let value = serde_json::to_value(node::Readable(node)).map_err(std::io::Error::from)?;
            Ok(value.as_str().map_or_else(|| value.to_string(), str::to_owned))
        };
        rows.push(on_terminal(leaves.into_iter().map(cell).collect::<Result<_>>()?, display));
    }
    if rows.is_empty() {
        return Ok(());
    }
    draw(&columns.iter().map(String::as_str).collect::<Vec<_>>(), rows, out)
}

/// A range, whose pairs are buffered until a block is complete.
pub struct Range<'a> {
    look: &'a DisplayOptions,
    view: View,
    waiting: Vec<Vec<String>>,
    /// Size in bytes of the buffered text.
    held: usize,
    drawing: Drawing,
}

impl<'a> Range<'a> {
    /// Number of rows in a block.
    const BLOCK: usize = 1000;
    /// Size in bytes of the text that completes a block before it has that many rows.
    const BYTES: usize = 16 << 20;

    pub fn new(display: &'a DisplayOptions, view: View) -> Self {
        let columns: &[&str] = match view {
            View::CountOnly => &["COUNT"],
            View::KeysOnly => &["KEY", "CREATEREVISION", "MODREVISION", "VERSION", "LEASE"],
            View::Pairs | View::ValuesOnly => &PAIR,
        };
        let drawing = Drawing::new(columns);
        Self { look: display, view, waiting: Vec::new(), held: 0, drawing }
    }

    pub fn pairs(&mut self, pairs: &[Pair], out: &mut dyn Write) -> Result<()> {
        for one in pairs {
            let mut row = pair(one, self.look);
            if self.view == View::KeysOnly {
                row.remove(4);
            }
            self.held += row.iter().map(String::len).sum::<usize>();
            self.waiting.push(row);
            if self.waiting.len() == Self::BLOCK || self.held >= Self::BYTES {
                self.held = 0;
                self.drawing.block(std::mem::take(&mut self.waiting), out)?;
            }
        }
        Ok(())
    }

    pub fn end(mut self, tail: Tail, out: &mut dyn Write) -> Result<()> {
        if self.view == View::CountOnly {
            self.waiting.push(vec![tail.count.to_string()]);
        }
        self.drawing.block(self.waiting, out)?;
        self.drawing.end(out)
    }

    pub fn abort(mut self, out: &mut dyn Write) -> Result<()> {
        self.drawing.block(self.waiting, out)
    }
}

fn header(header: Option<&Header>, display: &DisplayOptions) -> Vec<String> {
    let header = header.copied().unwrap_or_default();
    let id = |id: u64| if display.hex { format!("{id:x}") } else { id.to_string() };
    vec![
        id(header.cluster_id),
        id(header.member_id),
        header.revision.to_string(),
        header.raft_term.to_string(),
    ]
}

fn pair(pair: &Pair, display: &DisplayOptions) -> Vec<String> {
    vec![
        escape::cell(&pair.key, display),
        pair.create_revision.to_string(),
        pair.mod_revision.to_string(),
        pair.version.to_string(),
        escape::cell(&pair.value, display),
        if display.hex { lease_id(pair.lease) } else { pair.lease.to_string() },
    ]
}

/// A table that is written line by line, so that padding is never in memory.
pub(super) struct Drawing {
    columns: Vec<String>,
    /// Widths of the columns, in terminal cells.
    widths: Vec<usize>,
    begun: bool,
}

/// The characters of a horizontal rule: left end, intersection, right end.
type Corners = [&'static str; 3];

impl Drawing {
    pub(super) fn new(columns: &[&str]) -> Self {
        let columns: Vec<String> = columns.iter().map(|&name| name.to_owned()).collect();
        let widths = columns.iter().map(|name| name.width()).collect();
        Self { columns, widths, begun: false }
    }

    /// Writes rows, with the heading before the first ones.
    pub(super) fn block(&mut self, rows: Vec<Vec<String>>, out: &mut dyn Write) -> Result<()> {
        for row in &rows {
            self.widths.resize(self.widths.len().max(row.len()), 0);
            for (width, cell) in self.widths.iter_mut().zip(row) {
                *width = cell.split('\n').map(UnicodeWidthStr::width).fold(*width, usize::max);
            }
        }
        if !self.begun {
            self.begun = true;
            self.rule(["┌", "┬", "┐"], out)?;
            self.heading(out)?;
            if !rows.is_empty() {
                self.rule(["├", "┼", "┤"], out)?;
            }
        }
        // Each row is dropped after it has been written.
        rows.into_iter().try_for_each(|row| self.row(&row, out))
    }

    /// Writes the rule below the last row.
    pub(super) fn end(self, out: &mut dyn Write) -> Result<()> {
        self.rule(["└", "┴", "┘"], out)
    }

    fn rule(&self, [first, between, last]: Corners, out: &mut dyn Write) -> Result<()> {
        for (at, width) in self.widths.iter().enumerate() {
            out.write_all(if at == 0 { first } else { between }.as_bytes())?;
            repeat("─", width + 2, out)?;
        }
        Ok(writeln!(out, "{last}")?)
    }

    /// Writes the column names, centered. An odd space goes to the right.
    fn heading(&self, out: &mut dyn Write) -> Result<()> {
        let names = self.columns.iter().map(String::as_str).chain(std::iter::repeat(""));
        for (name, width) in names.zip(&self.widths) {
            let blanks = width.saturating_sub(name.width());
            out.write_all("│ ".as_bytes())?;
            repeat(" ", blanks / 2, out)?;
            out.write_all(name.as_bytes())?;
            repeat(" ", blanks - blanks / 2 + 1, out)?;
        }
        Ok(writeln!(out, "│")?)
    }

    /// Writes a row, with cells aligned to the right. Takes as many lines as the highest cell.
    fn row(&self, row: &[String], out: &mut dyn Write) -> Result<()> {
        let mut cells: Vec<_> = row.iter().map(|cell| cell.split('\n')).collect();
        let lines = row.iter().map(|cell| cell.split('\n').count()).max().unwrap_or(1);
        for _ in 0..lines {
            for (at, width) in self.widths.iter().enumerate() {
                let line = cells.get_mut(at).and_then(Iterator::next).unwrap_or_default();
                out.write_all("│ ".as_bytes())?;
                repeat(" ", width.saturating_sub(line.width()), out)?;
                out.write_all(line.as_bytes())?;
                out.write_all(b" ")?;
            }
            writeln!(out, "│")?;
        }
        Ok(())
    }
}

/// Writes a character repeatedly, in chunks.
fn repeat(character: &str, count: usize, out: &mut dyn Write) -> Result<()> {
    const PIECE: usize = 1024;
    let piece = character.repeat(count.min(PIECE));
    for _ in 0..count / PIECE {
        out.write_all(piece.as_bytes())?;
    }
    let rest = piece.get(..character.len() * (count % PIECE)).unwrap_or_default();
    Ok(out.write_all(rest.as_bytes())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drawn(blocks: &[&[[&str; 2]]]) -> String {
        let mut out = Vec::new();
        let mut drawing = Drawing::new(&["NAME", "ID"]);
        for rows in blocks {
            let rows = rows.iter().map(|row| row.map(str::to_owned).to_vec()).collect();
            drawing.block(rows, &mut out).unwrap();
        }
        drawing.end(&mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn blocks_join_into_one_table() {
        let expected = "\
┌─────────┬────┐
│  NAME   │ ID │
├─────────┼────┤
│ abcdefg │  1 │
│       b │ 22 │
└─────────┴────┘
";
        assert_eq!(drawn(&[&[["abcdefg", "1"], ["b", "22"]]]), expected);
        assert_eq!(drawn(&[&[["abcdefg", "1"]], &[["b", "22"]]]), expected);
    }

    #[test]
    fn cells_are_as_wide_as_a_terminal_shows_them_and_as_high_as_their_lines() {
        let expected = "\
┌──────┬──────┐
│ NAME │  ID  │
├──────┼──────┤
│ 日本 │    a │
│      │ long │
└──────┴──────┘
";
        assert_eq!(drawn(&[&[["日本", "a\nlong"]]]), expected);
    }

    #[test]
    fn a_table_without_rows_has_no_rule() {
        let expected = "\
┌──────┬────┐
│ NAME │ ID │
└──────┴────┘
";
        assert_eq!(drawn(&[&[]]), expected);
    }
}
