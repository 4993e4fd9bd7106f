//! Reads the files in which teams keep the values of a template's parameters. Each form is read as its own tool reads it. Errors don't
//! quote a line, because it may hold a secret.

mod lines;
mod sam;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::Path;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::failure::Failure;
use crate::load::complaint::render;
use crate::load::request::read_text;
use crate::load::tree::{Member, Node, Position, Value};
use crate::load::{Complaint, LoadError, invisible, json, yaml};
use crate::output::secrets;

/// An empty file is usually the result of a step that has failed, and the AWS CLI refuses it too.
const EMPTY: &str = "the file is empty: write [] if there are no parameters";

type Parameters = BTreeMap<String, String>;

/// What an environment of `samconfig.toml` or `samconfig.yaml` says about its deployment.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SamEnvironment {
    /// Its `parameter_overrides`.
    pub parameters: BTreeMap<String, String>,
    /// Its other settings that have one value, such as `region` and `template_file`.
    pub settings: BTreeMap<String, String>,
}

/// Reads a file of `aws cloudformation deploy` or `create-stack`, a template configuration of CodePipeline, the YAML forms of these,
/// lines of `Key=Value`, or the default environment of SAM's configuration.
///
/// # Errors
/// The file can't be read, is empty, or has none of these forms.
pub fn read(path: &Path) -> Result<BTreeMap<String, String>, Failure> {
    let (name, text) = read_lines(path)?;
    parse(path, &text).map_err(|complaint| {
        let culprit = invisible::culprit(&text, |text| Vec::from_iter(parse(path, text).err()));
        // The reader of JSON quotes a word that it doesn't expect.
        if has_extension(path, "json") && json::parse(&text).is_err() {
            text.lines().for_each(secrets::learn_from_broken);
        }
        wrong(&name, culprit.unwrap_or(complaint))
    })
}

/// Reads all environments of SAM's configuration, by their names.
///
/// # Errors
/// The file can't be read, or is malformed.
pub fn sam_environments(path: &Path) -> Result<BTreeMap<String, SamEnvironment>, Failure> {
    let (name, text) = read_lines(path)?;
    let environments = document(path, &text).and_then(|root| sam::environments(path, &root, |_| true));
    environments.map_err(|complaint| wrong(&name, complaint))
}

/// The file's name for messages, and its text. The tools are written in Python, which takes CR for a line's end too.
fn read_lines(path: &Path) -> Result<(String, String), LoadError> {
    read_text(path).map(|(name, text)| (name, text.replace("\r\n", "\n").replace('\r', "\n")))
}

fn wrong(name: &str, complaint: Complaint) -> Failure {
    LoadError::Wrong(render(name, "", &[complaint])).into()
}

fn about_file(message: impl Into<String>) -> Complaint {
    Complaint { at: None, path: String::new(), message: message.into(), hint: None }
}

fn has_extension(path: &Path, wanted: &str) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case(wanted))
}

fn parse(path: &Path, text: &str) -> Result<Parameters, Complaint> {
    if lines::skip_blanks(text).is_empty() {
        return Err(about_file(EMPTY));
    }
    let is_named_as_sam = path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("samconfig"));
    if !is_named_as_sam && !has_extension(path, "toml") && lines::is_of_lines(text) {
        return lines::parse(text);
    }
    let root = document(path, text)?;
    let mut environments = sam::environments(path, &root, |name| name == "default")?;
    if let Some(environment) = environments.remove("default") {
        return Ok(environment.parameters);
    }
    if is_named_as_sam || !environments.is_empty() {
        return Err(about_file("only the environment default is read, and it has no settings for a deployment"));
    }
    match &root.value {
        Value::Null => Err(about_file(EMPTY)),
        // YAML takes lines of any kind for one long text.
        Value::Text(_) => lines::parse(text),
        _ => from_node(path, &root),
    }
}

fn document(path: &Path, text: &str) -> Result<Node, Complaint> {
    if has_extension(path, "json") {
        return json::parse(text);
    }
    if !has_extension(path, "toml") {
        return yaml::parse_verbatim(text, "");
    }
    let table = DeTable::parse(text).map_err(|error| {
        let at = lines::position(text, error.span().map_or(0, |span| span.start));
        Complaint::at(at, format!("malformed TOML: {}", error.message()))
    })?;
    let line_ends: Vec<usize> = text.match_indices('\n').map(|(offset, _)| offset).collect();
    Ok(from_toml(&line_ends, &Spanned::new(table.span(), DeValue::Table(table.into_inner()))))
}

fn from_toml(line_ends: &[usize], value: &Spanned<DeValue<'_>>) -> Node {
    let line = 1 + line_ends.partition_point(|end| *end < value.span().start);
    let at = Position::new(line, 1);
    let value = match value.get_ref() {
        DeValue::String(string) => Value::Text(string.to_string()),
        DeValue::Boolean(is_set) => Value::Bool(*is_set),
        DeValue::Integer(number) => match i128::from_str_radix(number.as_str(), number.radix()) {
            Ok(number) => Value::Integer(number),
            Err(_) => Value::Text(number.as_str().to_owned()),
        },
        DeValue::Float(number) => Value::Text(number.as_str().to_owned()),
        DeValue::Datetime(time) => Value::Text(time.to_string()),
        DeValue::Array(items) => Value::List(items.iter().map(|item| from_toml(line_ends, item)).collect()),
        DeValue::Table(table) => {
            let members = table.iter().map(|(key, value)| (key.get_ref().to_string(), from_toml(line_ends, value)));
            Value::Object(members.map(|(name, node)| Member { name, at: node.at, node }).collect())
        }
    };
    Node { at, value }
}

fn member<'a>(node: &'a Node, name: &str) -> Option<&'a Node> {
    let Value::Object(members) = &node.value else { return None };
    members.iter().find(|member| member.name.eq_ignore_ascii_case(name)).map(|member| &member.node)
}

fn from_node(path: &Path, node: &Node) -> Result<Parameters, Complaint> {
    if let Some(inner) = member(node, "Parameters").filter(|inner| inner.value.scalar_text().is_none()) {
        return from_node(path, inner);
    }
    if member(node, "$include").is_some() {
        return sam::overrides(path, node);
    }
    let mut parameters = Parameters::new();
    match &node.value {
        Value::Null => {}
        Value::List(items) => {
            for item in items {
                parameters.extend(from_item(path, item)?);
            }
        }
        Value::Object(members) => {
            // A template configuration may have no parameters.
            let is_section = |name: &str| ["Tags", "StackPolicy"].contains(&name);
            for member in members {
                if !is_section(&member.name) || member.node.value.scalar_text().is_some() {
                    parameters.insert(member.name.clone(), value_text(&member.node)?);
                }
            }
        }
        _ => return Err(Complaint::at(node.at, "expected a list or an object of parameters")),
    }
    Ok(parameters)
}

fn from_item(path: &Path, item: &Node) -> Result<Parameters, Complaint> {
    if let Value::Text(text) = &item.value {
        if text.starts_with("file://") {
            return sam::overrides(path, item);
        }
        let pair = match text.strip_prefix("ParameterKey=") {
            Some(rest) => rest.split_once(",ParameterValue="),
            None => text.split_once('='),
        };
        let (key, value) = pair.ok_or_else(|| Complaint::at(item.at, "expected Key=Value"))?;
        // The AWS CLI takes all after the sign as it is. It reads no YAML, so such a list is SAM's, which removes quotes.
        let value = if has_extension(path, "json") { value.to_owned() } else { sam::unquoted(value.trim()) };
        return Ok([(key.trim().to_owned(), value)].into());
    }
    let keeps_value = member(item, "UsePreviousValue").and_then(|flag| flag.value.scalar_text());
    match (member(item, "ParameterKey"), member(item, "ParameterValue")) {
        (Some(key), Some(value)) => Ok([(value_text(key)?, value_text(value)?)].into()),
        (Some(_), None) if keeps_value.is_some_and(|flag| flag.eq_ignore_ascii_case("true")) => Ok(Parameters::new()),
        (Some(_), None) => Err(Complaint::at(item.at, "ParameterValue is missing")),
        (None, None) if member(item, "Key").and(member(item, "Value")).is_none() => from_node(path, item),
        (None, _) => Err(Complaint::at(item.at, "ParameterKey is missing")),
    }
}

/// CloudFormation takes a list as its items with commas between them.
fn value_text(node: &Node) -> Result<String, Complaint> {
    match &node.value {
        Value::Null => Ok(String::new()),
        Value::List(items) => Ok(items.iter().map(value_text).collect::<Result<Vec<_>, _>>()?.join(",")),
        other => other.scalar_text().ok_or_else(|| {
            Complaint::at(node.at, format!("expected a parameter's value, found {}", other.described()))
        }),
    }
}
