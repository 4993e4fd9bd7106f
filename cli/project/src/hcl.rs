//! Parses the language of Terraform and Terragrunt. No IO.

use hcl_edit::parser::{Error, parse_body};
use hcl_edit::structure::Body;

/// A file that needs more repairs before it can be parsed is refused.
const REPAIRS_MAX: usize = 100;

/// The parser refuses two things that Terraform accepts. Where it stops, the text is mended without moving any byte. If that doesn't get
/// the parser further, the error has another cause.
///
/// # Errors
/// The first mistake that Terraform would report too.
pub fn parse(text: &str) -> Result<Body, Error> {
    let mut text = text.to_owned();
    let mut result = parse_body(&text);
    for letter in ('A'..='Z').rev().cycle().take(REPAIRS_MAX) {
        let Err(error) = &result else { break };
        let offset = error.location().offset();
        let Some(mended) = with_joined_lines(&text, offset).or_else(|| with_other_key(&text, offset, letter)) else {
            break;
        };
        match parse_body(&mended) {
            Err(next) if next.location().offset() <= offset => break,
            next => result = next,
        }
        text = mended;
    }
    result
}

/// An object may repeat a key. The repetition gets another first letter, so a reader that needs its name must take it from the text.
fn with_other_key(text: &str, offset: usize, letter: char) -> Option<String> {
    let key = text.get(offset..)?.trim_start_matches([' ', '\t', '"']);
    let first = key.chars().next().filter(|first| first.is_alphanumeric() || "_/".contains(*first))?;
    let letter = if first == letter { letter.to_ascii_lowercase() } else { letter };
    let (before, after) = (&text[..text.len() - key.len()], &key[first.len_utf8()..]);
    Some(format!("{before}{}{after}", letter.to_string().repeat(first.len_utf8())))
}

/// Inside the braces of a `for` expression, a line may end before or after an operator.
fn with_joined_lines(text: &str, offset: usize) -> Option<String> {
    const OPERATORS: [char; 4] = ['?', ':', '&', '|'];
    let before = text.get(..offset)?.trim_end();
    let mut after = text[offset..].trim_start();
    while after.starts_with('#') || after.starts_with("//") {
        after = after.split_once('\n')?.1.trim_start();
    }
    let gap = &text[before.len()..text.len() - after.len()];
    let is_at_operator = before.ends_with(OPERATORS) || after.starts_with(OPERATORS);
    (is_at_operator && gap.contains('\n')).then(|| format!("{before}{}{after}", " ".repeat(gap.len())))
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn repeated_keys_are_tolerated_and_other_mistakes_keep_their_lines() {
        let body = parse("a = {\n  b = 1\n  b = 2\n  \"é\" = 3\n  \"é\" = 4\n}\nlast = 1\n").unwrap();
        assert!(body.has_attribute("last"));
        assert_eq!(parse("a = 1\nb = [1 2]\n").unwrap_err().location().line(), 2);
    }
}
