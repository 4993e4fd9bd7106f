//! Finds the invisible character that makes a file unreadable. Text copied from a web page often has a no-break space, which
//! neither YAML nor JSON takes for a space, and parsers then complain about something else, often on another line. No IO.

use super::complaint::Complaint;
use super::tree::Position;

/// Characters without width, and their names.
const ZERO_WIDTH: [(char, &str); 7] = [
    ('\u{ad}', "a soft hyphen"),
    ('\u{200b}', "a zero-width space"),
    ('\u{200c}', "a zero-width non-joiner"),
    ('\u{200d}', "a zero-width joiner"),
    ('\u{200e}', "a left-to-right mark"),
    ('\u{2060}', "a word joiner"),
    ('\u{feff}', "a byte-order mark"),
];

/// The name of an invisible character, and the text that its author sees in its place.
fn invisible(letter: char) -> Option<(&'static str, &'static str)> {
    match letter {
        '\u{a0}' | '\u{202f}' => Some(("a no-break space", " ")),
        _ if letter.is_whitespace() && !letter.is_ascii() => Some(("an unusual space", " ")),
        _ => ZERO_WIDTH.iter().find(|(known, _)| *known == letter).map(|(_, name)| (*name, "")),
    }
}

/// The first invisible character that changes which lines `read` complains about. Those in comments and strings don't.
pub(crate) fn culprit(text: &str, read: impl Fn(&str) -> Vec<Complaint>) -> Option<Complaint> {
    let found: Vec<(usize, char)> = text.char_indices().filter(|(_, letter)| invisible(*letter).is_some()).collect();
    if found.is_empty() {
        return None;
    }
    // The lines that are wrong once the invisible characters from an offset on are repaired, and whether each is wrong in its syntax.
    let wrong_lines = |from: usize| -> Vec<(Option<u32>, bool)> {
        let mut repaired = text[..from].to_owned();
        for letter in text[from..].chars() {
            match invisible(letter) {
                Some((_, seen)) => repaired.push_str(seen),
                None => repaired.push(letter),
            }
        }
        read(&repaired).iter().map(|one| (one.at.map(|at| at.line), one.path.is_empty())).collect()
    };
    let (as_seen, as_written) = (wrong_lines(0), wrong_lines(text.len()));
    if as_written == as_seen {
        return None;
    }
    let harmless = found.partition_point(|(offset, letter)| wrong_lines(offset + letter.len_utf8()) == as_seen);
    let (offset, letter) = *found.get(harmless)?;
    let (name, seen) = invisible(letter)?;
    let before = &text[..offset];
    let column = before.chars().rev().take_while(|letter| *letter != '\n').count();
    let at = Position::new(before.matches('\n').count() + 1, column + 1);
    // The line is right as it is, and an ordinary space would break it.
    let has_line = |wrong: &[(Option<u32>, bool)]| wrong.iter().any(|(line, _)| *line == Some(at.line));
    if has_line(&as_seen) && !has_line(&as_written) {
        return None;
    }
    let remedy = if seen.is_empty() { "delete it" } else { "replace it with an ordinary space" };
    let hint = match found.len() {
        1 => remedy.to_owned(),
        count => format!("{remedy}; the file has {count} invisible characters"),
    };
    Some(Complaint::at(at, format!("there is {name} (U+{:04X}) here", u32::from(letter))).hint(hint))
}
