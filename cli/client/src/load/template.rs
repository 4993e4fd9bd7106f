//! Names the cause of a CloudFormation template's syntax error, where the parser blames another place.

use drydock_cloudformation::Template;

use super::complaint::{Complaint, render};
use super::tree::Position;
use super::{invisible, json};

/// The complaint about an invisible character or about JSON's syntax, with its line. `None` if the template has another mistake.
#[must_use]
pub fn syntax_error(name: &str, text: &str) -> Option<String> {
    let code = text.lines().map(str::trim_start).find(|line| !line.is_empty() && !line.starts_with(['/', '*']));
    let is_json = code.is_some_and(|line| line.starts_with('{')) || text.trim_start().starts_with("/*");
    let complaint = invisible::culprit(text, complaints).or_else(|| json::parse(text).err().filter(|_| is_json))?;
    Some(render(name, text, &[complaint]))
}

fn complaints(text: &str) -> Vec<Complaint> {
    let Err(error) = Template::parse_without_macros(text) else { return Vec::new() };
    let line = error.message.rsplit_once("(line ").and_then(|(_, rest)| rest.split([',', ')']).next()?.parse().ok());
    let at = line.map(|line: u32| Position::new(line, 1));
    vec![Complaint { at, path: String::new(), message: error.message, hint: None }]
}
