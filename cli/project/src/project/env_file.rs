//! Reads environment files in Compose's format, which has quotes, comments and `${NAME}`. ECS's own format has none of these. Errors
//! don't quote a line, because it may hold a secret.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use drydock_client::load::LoadError;
use drydock_client::load::request::read_text;

use super::Shell;

/// Bytes of all values after substitution. More are refused, as the cluster would refuse them.
const VALUES_BYTES_MAX: usize = 64 * 1_024;
/// Levels of `${A:-${B}}`. More are refused.
const DEPTH_MAX: usize = 16;

pub(super) fn is_name(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|letter| letter.is_alphanumeric() || "_.-:[]".contains(letter))
}

/// Adds a file's variables, and returns notes for the user.
pub(crate) fn read(
    file: &Path,
    variables: &mut BTreeMap<String, String>,
    shell: Shell<'_>,
) -> Result<Vec<String>, LoadError> {
    let (name, text) = read_text(file)?;
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut parser = Parser { variables, shell, unset: BTreeSet::new(), bytes: 0 };
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let after = parser.statement(rest).map_err(|message| {
            let line = 1 + text[..text.len() - rest.len()].matches('\n').count();
            LoadError::Wrong(format!("{name}:{line}: {message}"))
        })?;
        rest = after.trim_start();
    }
    let note = |variable| format!("{name}: ${variable} isn't set, so it is empty. Single quotes keep a dollar sign.");
    Ok(parser.unset.iter().map(note).collect())
}

/// A text with its `${NAME}` replaced. `None` if that fails.
pub(crate) fn substitute(text: &str, variables: &mut BTreeMap<String, String>, shell: Shell<'_>) -> Option<String> {
    Parser { variables, shell, unset: BTreeSet::new(), bytes: 0 }.substitute(text, 0).ok()
}

struct Parser<'a> {
    variables: &'a mut BTreeMap<String, String>,
    shell: Shell<'a>,
    /// The variables that were used without a value or a default.
    unset: BTreeSet<String>,
    bytes: usize,
}

impl Parser<'_> {
    /// Reads a comment or an assignment, and returns the text after it.
    fn statement<'t>(&mut self, text: &'t str) -> Result<&'t str, String> {
        let (line, next_lines) = split_line(text);
        if line.starts_with('#') {
            return Ok(next_lines);
        }
        let line = without_comment(line);
        let separator = line.find(['=', ':']);
        let words: Vec<&str> = line[..separator.unwrap_or(line.len())].split_whitespace().collect();
        let name = match words[..] {
            ["export", name] | [name] if is_name(name) => name,
            _ if !words.concat().is_ascii() => {
                return Err("the variable's name has an invisible or unusual character".to_owned());
            }
            _ => return Err("expected NAME=VALUE".to_owned()),
        };
        let Some(separator) = separator else {
            self.variables.extend((self.shell)(name).map(|value| (name.to_owned(), value)));
            return Ok(next_lines);
        };
        let (value, rest) = self.value(&text[separator + 1..]).map_err(|message| format!("{name}: {message}"))?;
        if value.contains('\0') {
            return Err(format!("{name}: a value can't contain a NUL character"));
        }
        self.bytes += value.len();
        self.check_room("")?;
        self.variables.insert(name.to_owned(), value);
        Ok(rest)
    }

    fn value<'t>(&mut self, text: &'t str) -> Result<(String, &'t str), String> {
        let start = text.trim_start_matches(|letter: char| letter != '\n' && letter.is_whitespace());
        let Some(quote @ ('"' | '\'')) = start.chars().next() else {
            let (line, rest) = split_line(text);
            return Ok((self.substitute(without_comment(line).trim(), 0)?, rest));
        };
        let (content, after) = unquote(&start[1..], quote).ok_or("the quote isn't closed")?;
        let (trailer, rest) = split_line(after);
        if trailer.trim_start().starts_with(|letter| letter != '#') {
            return Err("there is text after the closing quote".to_owned());
        }
        Ok((if quote == '"' { self.substitute(&content, 0)? } else { content }, rest))
    }

    fn substitute(&mut self, mut text: &str, depth: usize) -> Result<String, String> {
        if depth > DEPTH_MAX {
            return Err(format!("substitutions are nested more than {DEPTH_MAX} levels deep"));
        }
        let mut value = String::new();
        while let Some((before, after)) = text.split_once('$') {
            value.push_str(before);
            let (name, after_name) = split_name(after);
            if after.starts_with('{') {
                let end = closing_brace(after).ok_or("`${` isn't closed")?;
                value.push_str(&self.evaluate(&after[1..end], depth)?);
                text = &after[end + 1..];
            } else if name.is_empty() {
                value.push('$');
                text = after.strip_prefix('$').unwrap_or(after);
            } else {
                value.push_str(&self.evaluate(name, depth)?);
                text = after_name;
            }
            self.check_room(&value)?;
        }
        Ok(value + text)
    }

    /// Evaluates what stands between `${` and `}`.
    fn evaluate(&mut self, expression: &str, depth: usize) -> Result<String, String> {
        let (name, mut operation) = split_name(expression);
        let mut value = (self.shell)(name).or_else(|| self.variables.get(name).cloned());
        if let Some(rest) = operation.strip_prefix(':') {
            value = value.filter(|value| !value.is_empty());
            operation = rest;
        }
        match (operation.chars().next(), value) {
            _ if name.is_empty() => Err("`${` must be followed by a variable's name".to_owned()),
            (None | Some('-' | '?'), Some(value)) => Ok(value),
            (Some('-'), None) | (Some('+'), Some(_)) => self.substitute(&operation[1..], depth + 1),
            (Some('+'), None) => Ok(String::new()),
            (Some('?'), None) => Err(format!("{name} must be set: {}", &operation[1..])),
            (None, None) => {
                self.unset.insert(name.to_owned());
                Ok(String::new())
            }
            (Some(_), _) => Err("write ${NAME}, ${NAME:-DEFAULT}, ${NAME:+VALUE} or ${NAME:?MESSAGE}".to_owned()),
        }
    }

    fn check_room(&self, pending: &str) -> Result<(), String> {
        if self.bytes + pending.len() > VALUES_BYTES_MAX {
            return Err(format!("the values have more than {} KiB", VALUES_BYTES_MAX / 1_024));
        }
        Ok(())
    }
}

fn split_line(text: &str) -> (&str, &str) {
    text.split_once('\n').unwrap_or((text, ""))
}

fn without_comment(line: &str) -> &str {
    line.match_indices('#').map(|(at, _)| &line[..at]).find(|code| code.ends_with(char::is_whitespace)).unwrap_or(line)
}

fn split_name(text: &str) -> (&str, &str) {
    if text.starts_with(|letter: char| letter.is_ascii_digit()) {
        return ("", text);
    }
    text.split_at(text.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').unwrap_or(text.len()))
}

/// The offset of the brace that closes the brace with which the text begins.
fn closing_brace(text: &str) -> Option<usize> {
    let mut depth = 0;
    text.bytes().position(|byte| {
        depth += i32::from(byte == b'{') - i32::from(byte == b'}');
        depth == 0
    })
}

/// The text before the closing quote with its escapes replaced, and the text after that quote.
fn unquote(text: &str, quote: char) -> Option<(String, &str)> {
    let mut content = String::new();
    let mut letters = text.chars();
    loop {
        match letters.next()? {
            letter if letter == quote => return Some((content, letters.as_str())),
            '\\' => match (quote, letters.next()?) {
                (_, letter) if letter == quote => content.push(quote),
                ('"', 'n') => content.push('\n'),
                ('"', 'r') => content.push('\r'),
                ('"', 't') => content.push('\t'),
                ('"', '\\') => content.push('\\'),
                ('"', '$') => content.push_str("$$"),
                (_, letter) => content.extend(['\\', letter]),
            },
            letter => content.push(letter),
        }
    }
}
