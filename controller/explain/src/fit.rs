//! Text in as much room as there is: lines are broken between words, names are shortened in their middle, sentences at their end,
//! and ids to what tables show of them.

use std::collections::BTreeSet;

use crate::short::ID_CHARS;

/// Stands for what is left out.
const LEFT_OUT: char = '…';
/// Characters of a whole id.
const WHOLE_ID_CHARS: usize = 32;
/// Tasks that an event names in a row; of more it names the first, and says how many others there are.
const TASKS_NAMED_MAX: usize = 2;
/// How an event begins to name a target group.
const TARGET_GROUP: &str = "(target-group ";
/// How ECS says that a task has no place, and the same in as few words as a line has room for.
const UNPLACED: (&str, &str) =
    (" because no container instance met all of its requirements. The closest matching (", ": the closest (");

/// A name in at most `room` characters: its beginning and its end tell most.
#[must_use]
pub fn middle(name: &str, room: usize) -> String {
    without_part(name, room, room.saturating_sub(1).div_ceil(2))
}

/// Shares of what is kept of a name that its beginning may have, the nicest first.
const BEGINNINGS: [(usize, usize); 4] = [(1, 2), (0, 1), (3, 4), (1, 1)];

/// Names of one column in at most `room` characters, cut where as many as possible stay different.
#[must_use]
pub fn apart(names: &[&str], room: usize) -> Vec<String> {
    let cut = |(share, of): (usize, usize)| -> Vec<String> {
        names.iter().map(|name| without_part(name, room, room.saturating_sub(1) * share / of)).collect()
    };
    let different = |names: &[String]| names.iter().collect::<BTreeSet<_>>().len();
    let all = names.iter().collect::<BTreeSet<_>>().len();
    let mut best: Option<Vec<String>> = None;
    for share in BEGINNINGS {
        let found = cut(share);
        if different(&found) == all {
            return found;
        }
        if best.as_ref().is_none_or(|best| different(best) < different(&found)) {
            best = Some(found);
        }
    }
    best.unwrap_or_default()
}

/// A name of which `first` characters are kept at its beginning, and as many of its end as there is room for.
fn without_part(name: &str, room: usize, first: usize) -> String {
    let length = name.chars().count();
    if length <= room || room == 0 {
        return name.to_owned();
    }
    let last = room - 1 - first;
    name.chars().take(first).chain([LEFT_OUT]).chain(name.chars().skip(length - last)).collect()
}

/// A sentence in at most `room` characters.
#[must_use]
pub fn end(text: &str, room: usize) -> String {
    if text.chars().count() <= room || room == 0 {
        return text.to_owned();
    }
    text.chars().take(room - 1).chain([LEFT_OUT]).collect()
}

/// A line as lines of at most `room` characters, broken between words where that is possible. Those that follow stand two
/// characters further right than the first.
#[must_use]
pub fn wrapped(line: &str, room: usize) -> Vec<String> {
    broken(line, room, false)
}

/// The same; `whole`: a word that is longer than a line isn't broken.
fn broken(line: &str, room: usize, whole: bool) -> Vec<String> {
    let indent = line.chars().take_while(|c| *c == ' ').count() + 2;
    if line.chars().count() <= room || room <= indent {
        return vec![line.to_owned()];
    }
    let mut lines = Vec::new();
    let mut rest: Vec<char> = line.chars().collect();
    while rest.len() > room {
        let from = if lines.is_empty() { indent.saturating_sub(2) } else { indent };
        let is_space = |at: &usize| rest.get(*at) == Some(&' ');
        let after = || (room..rest.len()).find(is_space).filter(|_| whole);
        let next: Vec<char> = match (from + 1..=room).rev().find(is_space).or_else(after) {
            Some(at) => rest.drain(at..).skip(1).collect(),
            None if whole => break,
            None => rest.drain(room..).collect(),
        };
        lines.push(rest.iter().collect::<String>().trim_end().to_owned());
        rest = std::iter::repeat_n(' ', indent).chain(next).collect();
    }
    lines.push(rest.into_iter().collect());
    lines
}

/// Lines as lines of at most `room` characters. A command stays whole, and so does an ARN: they are there to be copied.
#[must_use]
pub fn all_wrapped(text: &str, room: usize) -> String {
    let in_room = |line| if is_command(line) { vec![line.to_owned()] } else { broken(line, room, true) };
    text.lines().flat_map(in_room).map(|line| line + "\n").collect()
}

/// `  drydock logs web`: what one can type, below what suggests it.
#[must_use]
pub fn is_command(line: &str) -> bool {
    line.starts_with(' ') && line.trim_start().starts_with("drydock ")
}

/// An event without `(service web)` at its beginning, for whoever knows which service it is of.
#[must_use]
pub fn without_service(message: &str) -> &str {
    message.strip_prefix("(service ").and_then(|rest| rest.split_once(") ")).map_or(message, |(_, rest)| rest)
}

/// An event of a service in its own words, as far as they say something to whoever reads the events of one service: without the
/// deployment's number, with ids as short as in tables, target groups by their names, and with few tasks in a row.
#[must_use]
pub fn event(message: &str) -> String {
    let message =
        message.strip_prefix("(deployment ").and_then(|rest| rest.split_once(") ")).map_or(message, |(_, rest)| rest);
    short_ids(&named_groups(&few_tasks(message).replace(UNPLACED.0, UNPLACED.1)))
}

/// With `(target-group web)` in place of the ARN.
fn named_groups(message: &str) -> String {
    let mut parts = message.split(TARGET_GROUP);
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        out.push_str(TARGET_GROUP);
        let named = part.split_once(')').and_then(|(arn, rest)| {
            let (_, name) = arn.split_once(":targetgroup/")?;
            Some((name.split('/').next()?, rest))
        });
        match named {
            Some((name, rest)) => out.extend([name, ")", rest]),
            None => out.push_str(part),
        }
    }
    out
}

/// With no more than [`TASKS_NAMED_MAX`] tasks in a row.
fn few_tasks(message: &str) -> String {
    let (mut out, mut rest) = (String::new(), message);
    while let Some(at) = rest.find("(task ") {
        out.push_str(&rest[..at]);
        rest = &rest[at..];
        let mut tasks = Vec::new();
        while let Some(end) = rest.find(')').filter(|_| rest.starts_with("(task ")) {
            tasks.push(&rest[..=end]);
            rest = &rest[end + 1..];
            // What is between two of them belongs to neither.
            rest = rest.strip_prefix(' ').filter(|next| next.starts_with("(task ")).unwrap_or(rest);
        }
        if tasks.is_empty() {
            break;
        }
        // Of very many ECS counts some itself.
        let counted = rest.strip_prefix(" and ").and_then(|rest| rest.split_once(" more"));
        let counted = counted.and_then(|(more, after)| Some((more.parse::<usize>().ok()?, after)));
        let all = tasks.len() + counted.map_or(0, |(more, _)| more);
        if all <= TASKS_NAMED_MAX {
            out.push_str(&tasks.join(" "));
        } else {
            out.push_str(&format!("{} and {} more", tasks[0], all - 1));
            rest = counted.map_or(rest, |(_, after)| after);
        }
    }
    out + rest
}

/// Ids of 32 digits as short as tables show them.
#[must_use]
pub fn short_ids(text: &str) -> String {
    let mut out = String::new();
    let mut digits = String::new();
    for letter in text.chars().chain(['\0']) {
        if letter.is_ascii_hexdigit() {
            digits.push(letter);
            continue;
        }
        let kept = if digits.len() == WHOLE_ID_CHARS { ID_CHARS } else { digits.len() };
        out.push_str(&digits[..kept]);
        digits.clear();
        if letter != '\0' {
            out.push(letter);
        }
    }
    out
}
