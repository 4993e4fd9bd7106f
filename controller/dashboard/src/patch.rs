//! What an open page is sent when it changes: the new HTML in pieces, of which those that it has already are only counted. So a
//! new log line costs that line, and no screen has to say what of it can change. `assets/dashboard.js` is the other side.

use std::collections::BTreeMap;

use serde_json::{Value, json};

/// A piece begins at each of these.
const BEGINNINGS: [&str; 6] = ["<section", "<li", "<tr", "<td", "<p", "<svg"];

/// Remembers the pieces that one page has.
#[derive(Debug, Default)]
pub struct Patcher {
    pieces: Vec<String>,
}

impl Patcher {
    /// A line of JSON that lists the pieces of `html`: a text is a new one, `[from, count]` are so many of those before. `None`
    /// where nothing differs.
    pub fn next(&mut self, html: &str) -> Option<String> {
        let pieces = pieces(html);
        if pieces == self.pieces {
            return None;
        }
        let known: BTreeMap<&str, usize> =
            self.pieces.iter().enumerate().rev().map(|(at, piece)| (piece.as_str(), at)).collect();
        let mut patch: Vec<Value> = Vec::new();
        let mut rest = pieces.as_slice();
        while let Some(first) = rest.first() {
            let same = |from: usize| rest.iter().zip(&self.pieces[from..]).take_while(|(new, old)| new == old).count();
            let run = known.get(first).map(|from| (*from, same(*from)));
            patch.push(run.map_or_else(|| json!(first), |run| json!(run)));
            rest = &rest[run.map_or(1, |(_, count)| count)..];
        }
        self.pieces = pieces.into_iter().map(str::to_owned).collect();
        Some(Value::Array(patch).to_string())
    }
}

fn pieces(html: &str) -> Vec<&str> {
    let begins = |at: &usize| BEGINNINGS.iter().any(|tag| html[*at..].starts_with(tag));
    let ends = html.match_indices('<').map(|(at, _)| at).filter(begins).chain([html.len()]);
    ends.scan(0, |from, end| Some(&html[std::mem::replace(from, end)..end])).collect()
}
