//! Parses the language of Terraform and Terragrunt. No IO.

mod chains;

pub(crate) use chains::is_long_chain;
use hcl_edit::parser::{self, Error};
use hcl_edit::structure::Body;
use hcl_edit::template::Template;

/// A file that needs more repairs before it can be parsed is refused.
const REPAIRS_MAX: usize = 100;
/// The same for all attempts at these repairs.
const ATTEMPTS_MAX: usize = 400;

/// Parses a file.
///
/// # Errors
/// The first mistake that Terraform would report too.
pub fn parse(text: &str) -> Result<Body, Error> {
    parse_mended(text, parser::parse_body)
}

/// Parses a template, or a string of Terraform's JSON.
pub(crate) fn parse_template(text: &str) -> Result<Template, Error> {
    parse_mended(text, parser::parse_template)
}

/// The parser refuses three things that Terraform accepts. Where it stops, the text is mended without moving any byte. If that doesn't
/// get the parser further, the error has another cause.
fn parse_mended<T>(text: &str, parse: fn(&str) -> Result<T, Error>) -> Result<T, Error> {
    let mut text = text.to_owned();
    let mut result = parse(&text);
    let mut attempts = 0..ATTEMPTS_MAX;
    for letter in ('A'..='Z').rev().cycle().take(REPAIRS_MAX) {
        let Err(error) = &result else { break };
        let offset = error.location().offset();
        let mended = with_joined_lines(&text, offset).or_else(|| with_other_key(&text, offset, letter));
        let candidates = mended.into_iter().chain(chains::cuts(&text, offset)).zip(attempts.by_ref());
        let gets_further =
            |next: &Result<T, Error>| next.as_ref().err().is_none_or(|next| next.location().offset() > offset);
        let better = candidates.map(|(mended, _)| (parse(&mended), mended)).find(|(next, _)| gets_further(next));
        let Some(better) = better else { break };
        (result, text) = better;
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

    #[test]
    fn long_chains_of_operators_are_read_and_their_mistakes_keep_their_lines() {
        for (operand, operator) in
            [("1", "-"), ("var.a-b", " + "), ("f(\"a/b\") == \"c-d\"", " ||\n"), ("(a * b)", " % ")]
        {
            for count in [129, 130, 131, 1_000] {
                let text = format!("a = ({}) > 1 ? 2 : 3\nlast = 1\n", vec![operand; count].join(operator));
                assert!(parse(&text).is_ok_and(|body| body.has_attribute("last")), "{count} of {operand}");
                let line = parse(&format!("{text}b = [1 2]\n")).unwrap_err().location().line();
                assert_eq!(line, text.lines().count() + 1);
            }
        }
    }
}
