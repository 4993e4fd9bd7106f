//! Turns the fields of ECS's API into CloudFormation's properties, and blanks into parameters. A field that Drydock doesn't know
//! keeps its place, so the stack reports it. No IO.

use std::collections::BTreeMap;

use drydock_client::load::tree::{Member, Node, Value as Tree};
use serde_json::{Map, Value, json};

use super::blanks::{Blank, Piece, is_capitals};
use super::document::{Document, Form};
use crate::names::{capitalized, has_word, pascal_case, words};

/// The properties whose names differ from the API's in more than their first letter.
const IRREGULAR: [(&str, &str); 6] = [
    ("efsVolumeConfiguration", "EFSVolumeConfiguration"),
    ("fsxWindowsFileServerVolumeConfiguration", "FSxWindowsFileServerVolumeConfiguration"),
    ("iam", "IAM"),
    ("placementStrategy", "PlacementStrategies"),
    ("properties", "ProxyConfigurationProperties"),
    ("s3filesVolumeConfiguration", "S3FilesVolumeConfiguration"),
];
/// The properties whose keys are the user's own.
const MAPS: [&str; 5] = ["DockerLabels", "DriverOpts", "HookDetails", "Labels", "Options"];
/// The properties that may have a container's own variables and patterns.
const VERBATIM: [&str; 4] = ["Command", "EntryPoint", "Options", "DockerLabels"];
/// The lists of structures that a blank sometimes stands for as a whole. No parameter can.
const STRUCTURES: [&str; 10] = [
    "Environment",
    "EnvironmentFiles",
    "Secrets",
    "PortMappings",
    "MountPoints",
    "Volumes",
    "Tags",
    "LoadBalancers",
    "ServiceRegistries",
    "Command",
];
/// The last words of the properties that are numbers.
const NUMBERS: [&str; 9] = ["cpu", "memory", "reservation", "port", "count", "percent", "seconds", "weight", "base"];
/// What a parameter's name ends with, and its type, if it is the whole value of a property. Stand-ins are chosen by these.
const MEANINGS: [(&str, &str, &str); 17] = [
    ("Image", "Image", "String"),
    ("ExecutionRoleArn", "RoleArn", "String"),
    ("TaskRoleArn", "RoleArn", "String"),
    ("RoleArn", "RoleArn", "String"),
    ("Role", "RoleArn", "String"),
    ("ValueFrom", "SecretArn", "String"),
    ("CredentialsParameter", "SecretArn", "String"),
    ("TargetGroupArn", "TargetGroupArn", "String"),
    ("AlternateTargetGroupArn", "TargetGroupArn", "String"),
    ("RegistryArn", "RegistryArn", "String"),
    ("Namespace", "Namespace", "String"),
    ("FilesystemId", "FileSystemId", "String"),
    ("AccessPointId", "AccessPointId", "String"),
    ("awslogs-group", "LogGroupName", "String"),
    ("Subnets", "", "AWS::EC2::Subnet::Id"),
    ("SecurityGroups", "", "AWS::EC2::SecurityGroup::Id"),
    ("DesiredCount", "DesiredCount", "Number"),
];
/// Characters of a parameter's name, without its ending. The rest is cut.
const NAME_CHARS_MAX: usize = 100;

/// The parameters of the template that is being written.
#[derive(Default)]
pub(super) struct Parameters {
    pub declared: Map<String, Value>,
    /// The blank that each parameter stands for.
    owners: BTreeMap<String, String>,
}

impl Parameters {
    /// The name of the parameter for a blank that is the whole value of `property`, or else a part of a text.
    fn declare(&mut self, blank: &str, property: Option<&str>, is_list: bool) -> String {
        let meaning = MEANINGS
            .iter()
            .find(|(name, ..)| Some(*name) == property)
            .map(|(_, ending, kind)| ((*ending).to_owned(), *kind));
        let number = property.and_then(|name| words(name).pop()).filter(|word| NUMBERS.contains(&word.as_str()));
        let (ending, kind) =
            meaning.or(number.map(|word| (capitalized(&word), "Number"))).unwrap_or((String::new(), "String"));
        let mut stem = pascal_case(&words(blank));
        stem.truncate(NAME_CHARS_MAX);
        if !stem.starts_with(char::is_alphabetic) {
            stem.insert_str(0, "Value");
        }
        if !stem.ends_with(&ending) && ending.ends_with("Arn") {
            stem.truncate(stem.trim_end_matches("Arn").len());
        }
        // `TASK_ROLE` and `RoleArn` give `TaskRoleArn`.
        let shared = (0..=ending.len()).rev().find(|length| stem.ends_with(&ending[..*length])).unwrap_or(0);
        let ending = &ending[shared..];
        let kind = if is_list { format!("List<{kind}>") } else { kind.to_owned() };
        let (mut name, mut count) = (format!("{stem}{ending}"), 1);
        while super::LOGICAL_IDS.contains(&name.as_str()) || self.owners.get(&name).is_some_and(|owner| owner != blank)
        {
            count += 1;
            name = format!("Other{count}{stem}{ending}");
        }
        self.owners.insert(name.clone(), blank.to_owned());
        if kind != "String" || !self.declared.contains_key(&name) {
            self.declared.insert(name.clone(), json!({ "Type": kind }));
        }
        name
    }

    /// A parameter for a property that the files leave open.
    pub(super) fn invent(&mut self, name: &str, property: &str) -> Value {
        json!({ "Ref": self.declare(name, Some(property), matches!(property, "Subnets" | "SecurityGroups")) })
    }
}

/// Converts the values of one file.
pub(super) struct Converter<'a> {
    pub document: &'a Document,
    pub parameters: &'a mut Parameters,
    /// What was left out, with its line.
    pub omissions: Vec<(u32, String)>,
    /// The logical id of the resource, followed by the JSON pointer of the current value in its properties.
    pub pointer: String,
    /// The line of each value, by its pointer.
    pub lines: BTreeMap<String, u32>,
    /// What has become of each text that isn't taken as it is, by its line and the text.
    pub expressions: BTreeMap<(u32, String), Value>,
}

impl<'a> Converter<'a> {
    pub(super) fn new(document: &'a Document, parameters: &'a mut Parameters, form: Form) -> Self {
        let pointer = if form == Form::Service { "Service" } else { "TaskDefinition" }.to_owned();
        Self {
            document,
            parameters,
            omissions: Vec::new(),
            pointer,
            lines: BTreeMap::new(),
            expressions: BTreeMap::new(),
        }
    }

    /// `path` has the names of the properties that lead to the value. Empty values are left out, as GitHub's action does.
    pub(super) fn value(&mut self, node: &Node, path: &[&str]) -> Option<Value> {
        match &node.value {
            Tree::Null => None,
            Tree::Bool(value) => Some((*value).into()),
            Tree::Integer(number) => {
                Some(i64::try_from(*number).map_or_else(|_| number.to_string().into(), Value::from))
            }
            Tree::Float(number) => Some((*number).into()),
            Tree::Text(text) => self.noted(text, node.at.line, path, false),
            Tree::List(items) => {
                let mut list = Vec::new();
                for item in items {
                    list.extend(self.step(&list.len().to_string(), item.at.line, |converter| match &item.value {
                        Tree::Text(text) => converter.noted(text, item.at.line, path, true),
                        _ => converter.value(item, path),
                    }));
                }
                (!list.is_empty()).then(|| list.into())
            }
            Tree::Object(members) => {
                let fields: Map<String, Value> =
                    members.iter().filter_map(|member| self.member(member, path)).collect();
                (!fields.is_empty()).then(|| fields.into())
            }
        }
    }

    fn member(&mut self, member: &Member, path: &[&str]) -> Option<(String, Value)> {
        let given = self.document.blanks.filled(&member.name, |blank| blank.spelling.clone());
        let name = if path.iter().any(|name| MAPS.contains(name)) {
            given
        } else if path.last() == Some(&"EFSVolumeConfiguration") && given.eq_ignore_ascii_case("fileSystemId") {
            "FilesystemId".to_owned()
        } else {
            let irregular = IRREGULAR.iter().find(|(known, _)| known.eq_ignore_ascii_case(&given));
            irregular.map_or_else(|| capitalized(&given), |(_, name)| (*name).to_owned())
        };
        let path = [path, &[name.as_str()]].concat();
        let value = self.step(&name, member.at.line, |converter| converter.value(&member.node, &path))?;
        Some((name, value))
    }

    /// Converts an item or a field of the current value, and notes its line.
    fn step(&mut self, name: &str, line: u32, convert: impl FnOnce(&mut Self) -> Option<Value>) -> Option<Value> {
        let length = self.pointer.len();
        self.pointer.extend(["/", &name.replace('~', "~0").replace('/', "~1")]);
        let value = convert(self);
        self.lines.extend(value.as_ref().map(|_| (self.pointer.clone(), line)));
        self.pointer.truncate(length);
        value
    }

    fn noted(&mut self, text: &str, line: u32, path: &[&str], is_item: bool) -> Option<Value> {
        let value = self.text(text, line, path, is_item);
        let is_kept =
            text.is_empty() || value.as_ref().is_some_and(|value| *value == self.document.blanks.restored(text));
        // No invented image can be pulled, so the user had better be asked for one.
        if !is_kept && path.last() != Some(&"Image") {
            self.expressions.insert((line, text.to_owned()), value.clone().unwrap_or_default());
        }
        value
    }

    fn text(&mut self, text: &str, line: u32, path: &[&str], is_item: bool) -> Option<Value> {
        let property = path.last().copied().unwrap_or_default();
        let is_verbatim =
            !property.starts_with("awslogs-") || property.ends_with("pattern") || property.ends_with("format");
        let is_verbatim = is_verbatim && path.iter().any(|name| VERBATIM.contains(name));
        let mut parts = Vec::new();
        let pieces = self.document.blanks.pieces(text);
        if let [Piece::Blank(blank)] = pieces[..]
            && !is_item
            && STRUCTURES.contains(&property)
        {
            self.omissions
                .push((line, format!("{} stands for a whole list, so that list is left empty", blank.spelling)));
            return None;
        }
        for piece in &pieces {
            parts.push(match piece {
                Piece::Text(text) => Value::from(*text),
                Piece::Blank(blank) if is_containers_own(blank, is_verbatim) => blank.spelling.as_str().into(),
                Piece::Blank(Blank { value: Some(value), .. }) => value.as_str().into(),
                Piece::Blank(blank) => {
                    let whole = (pieces.len() == 1).then_some(property);
                    self.reference(&blank.name, whole, is_item, &parts)
                }
            });
        }
        let Some(literal) = parts.iter().map(Value::as_str).collect::<Option<String>>() else {
            return Some(joined(parts));
        };
        if !is_item && matches!(property, "Subnets" | "SecurityGroups") {
            return Some(literal.split([',', '[', ']', '"', ' ']).filter(|id| !id.is_empty()).collect());
        }
        let keeps_empty = is_item || property == "Value" || is_verbatim;
        (keeps_empty || !literal.is_empty()).then(|| self.literal(&literal, property))
    }

    /// `before` has the earlier parts of the text.
    fn reference(&mut self, name: &str, whole: Option<&str>, is_item: bool, before: &[Value]) -> Value {
        let before: String = before.iter().map(|part| part.as_str().unwrap_or("x")).collect();
        let arn_field = (before.starts_with("arn:") && before.ends_with(':')).then(|| before.matches(':').count());
        let words = words(name);
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let name = if arn_field == Some(3)
            || whole == Some("awslogs-region")
            || before.ends_with(".dkr.ecr.")
            || matches!(words[..], ["region"] | ["aws", .., "region"])
        {
            "AWS::Region".to_owned()
        } else if arn_field == Some(4)
            || matches!(words[..], ["account", "id"] | ["aws", "account"] | ["aws", "account", "id"])
        {
            "AWS::AccountId".to_owned()
        } else {
            self.parameters.declare(name, whole, !is_item && matches!(whole, Some("Subnets" | "SecurityGroups")))
        };
        json!({ "Ref": name })
    }

    /// Scripts also replace plain words, such as `EXECUTION_ROLE_ARN`. These count as blanks only where ECS would refuse them.
    fn literal(&mut self, text: &str, property: &str) -> Value {
        let is_word = is_capitals(text) || (!text.contains([':', '/']) && has_word(text, &["placeholder"]));
        let names_resource = property.ends_with("Arn") || MEANINGS.iter().any(|(name, ..)| *name == property);
        // A parameter or a log group can have such a name.
        let may_be_name =
            matches!(property, "ValueFrom" | "awslogs-group" | "Namespace") && !has_word(text, &["arn", "placeholder"]);
        if is_word && !may_be_name && (names_resource || property == "awslogs-region") {
            return self.reference(text, Some(property), true, &[]);
        }
        let is_arn = text.starts_with("arn:");
        if !is_arn && property != "Image" {
            return text.into();
        }
        let (mut parts, mut offset) = (Vec::new(), 0);
        for step in text.split_inclusive([':', '.', '/']) {
            let word = step.trim_end_matches([':', '.', '/']);
            let colons = text[..offset].matches(':').count();
            // An image's tag may have capitals.
            if is_capitals(word) && if is_arn { matches!(colons, 3 | 4) } else { colons == 0 } {
                let reference = self.reference(word, None, true, &parts);
                parts.extend([reference, step[word.len()..].into()]);
            } else {
                parts.push(step.into());
            }
            offset += step.len();
        }
        joined(parts)
    }
}

/// Whether a blank is meant for the container's shell or its log driver.
fn is_containers_own(blank: &Blank, is_verbatim: bool) -> bool {
    let is_dockers = blank.spelling.trim_start_matches(['{', ' ']).starts_with('.');
    is_verbatim && !blank.is_given && (blank.is_shell_like || is_dockers)
}

fn joined(parts: Vec<Value>) -> Value {
    let mut merged: Vec<Value> = Vec::new();
    for part in parts.into_iter().filter(|part| part != "") {
        match (merged.last_mut(), part.as_str()) {
            (Some(Value::String(last)), Some(text)) => last.push_str(text),
            _ => merged.push(part),
        }
    }
    if merged.len() > 1 { json!({ "Fn::Join": ["", merged] }) } else { merged.pop().unwrap_or_else(|| "".into()) }
}
