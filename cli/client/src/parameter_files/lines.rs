//! Reads lines of `Key=Value` as dotenv does, but without substituting variables.

use super::Parameters;
use crate::load::Complaint;
use crate::load::tree::Position;

/// Whether the first line that is no comment is an assignment.
pub(super) fn is_of_lines(text: &str) -> bool {
    split_key(skip_blanks(text)).is_some()
}

pub(super) fn parse(text: &str) -> Result<Parameters, Complaint> {
    let mut parameters = Parameters::new();
    let mut rest = skip_blanks(text);
    while !rest.is_empty() {
        let wrong = |message: String| Complaint::at(position(text, text.len() - rest.len()), message);
        let (key, after_key) = split_key(rest).ok_or_else(|| wrong("expected Key=Value".to_owned()))?;
        let (value, after) = split_value(after_key).map_err(|cause| wrong(format!("{key}: {cause}")))?;
        parameters.insert(key.to_owned(), value);
        rest = skip_blanks(after);
    }
    Ok(parameters)
}

/// The start of the line that has this offset.
pub(super) fn position(text: &str, offset: usize) -> Position {
    let line = 1 + text.bytes().take(offset).filter(|byte| *byte == b'\n').count();
    Position::new(line, 1)
}

/// The text after its empty lines and comments.
pub(super) fn skip_blanks(mut text: &str) -> &str {
    while text.trim_start().starts_with('#') {
        text = split_line(text.trim_start()).1;
    }
    text.trim_start()
}

fn split_line(text: &str) -> (&str, &str) {
    text.split_once('\n').unwrap_or((text, ""))
}

/// Takes `Key=` or `ParameterKey=Key,ParameterValue=` from the start of a text.
fn split_key(text: &str) -> Option<(&str, &str)> {
    let (key, rest) = match text.strip_prefix("ParameterKey=") {
        Some(rest) => rest.split_once(",ParameterValue=")?,
        None => text.strip_prefix("export ").unwrap_or(text).split_once('=')?,
    };
    let key = key.trim_matches(|letter: char| letter != '\n' && letter.is_whitespace());
    let is_name = !key.is_empty() && key.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    is_name.then_some((key, rest))
}

/// A value, and the lines after it.
fn split_value(text: &str) -> Result<(String, &str), &'static str> {
    let start = text.trim_start_matches(|letter: char| letter != '\n' && letter.is_whitespace());
    if let Some(quote @ ('"' | '\'')) = start.chars().next() {
        let (value, after) = unquote(&start[1..], quote).ok_or("the quote isn't closed")?;
        let (trailer, rest) = split_line(after);
        return if skip_blanks(trailer).is_empty() {
            Ok((value, rest))
        } else {
            Err("there is text after the closing quote")
        };
    }
    let (line, rest) = split_line(text);
    let mut before_signs = line.match_indices('#').map(|(offset, _)| &line[..offset]);
    let value = before_signs.find(|code| code.ends_with(char::is_whitespace)).unwrap_or(line).trim();
    // Such files are also given to a shell as `$(cat FILE)`, which reads these two forms differently.
    if value.split_whitespace().skip(1).any(|word| split_key(word.trim_end_matches('=')).is_some()) {
        return Err("the line may have a second parameter: give it a line of its own, or put the value in quotes");
    }
    if value.ends_with(" \\") {
        return Err("a line can't be continued: remove the backslash, or put the value in quotes");
    }
    Ok((value.to_owned(), rest))
}

/// The text before the closing quote with its escapes replaced, and the text after that quote.
fn unquote(text: &str, quote: char) -> Option<(String, &str)> {
    let (mut value, mut letters) = (String::new(), text.chars());
    loop {
        match letters.next()? {
            letter if letter == quote => return Some((value, letters.as_str())),
            '\\' if quote == '"' => match letters.next()? {
                'n' => value.push('\n'),
                'r' => value.push('\r'),
                't' => value.push('\t'),
                letter @ ('"' | '\\' | '$') => value.push(letter),
                letter => value.extend(['\\', letter]),
            },
            letter => value.push(letter),
        }
    }
}
