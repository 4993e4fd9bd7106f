//! Reads one file with blanks: a task definition, a service, or ecspresso's configuration.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_client::load::complaint::render;
use drydock_client::load::request::{SERVICE, TASK_DEFINITION, read_text};
use drydock_client::load::tree::{Member, Node, Position, Value};
use drydock_client::load::{Complaint, LoadError, json, yaml};

use super::blanks::Blanks;

/// The fields of a response that are beside the described resource.
const ENVELOPE: [&str; 2] = ["failures", "ResponseMetadata"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    TaskDefinition,
    Service,
    /// The configuration of ecspresso, which names the other files.
    Ecspresso,
}

pub(crate) struct Document {
    pub path: PathBuf,
    pub(super) text: String,
    /// The text with tokens for its blanks.
    pub(super) marked: String,
    /// Without the envelope and the read-only fields of a response.
    pub(super) root: Node,
    pub(super) blanks: Blanks,
}

/// A field by its name in any case, as ecspresso reads it.
pub(super) fn field<'a>(node: &'a Node, name: &str) -> Option<&'a Node> {
    let Value::Object(members) = &node.value else { return None };
    let found = members.iter().find(|member| member.name.eq_ignore_ascii_case(name));
    found.map(|member| &member.node).filter(|node| node.value != Value::Null)
}

pub(super) fn items(node: Option<&Node>) -> &[Node] {
    match node {
        Some(Node { value: Value::List(items), .. }) => items,
        _ => &[],
    }
}

impl Document {
    pub(super) fn read(path: &Path, variables: &BTreeMap<String, String>) -> Result<Self, Failure> {
        if path.extension().is_some_and(|extension| extension == "jsonnet" || extension == "libsonnet") {
            let advice = "write it as JSON with `ecspresso render` or `jsonnet`, and name that file";
            return Err(Failure::Usage(format!(
                "{} is in Jsonnet, which Drydock doesn't evaluate; {advice}",
                path.display()
            )));
        }
        Self::parse(path, read_text(path)?.1, variables)
    }

    pub(crate) fn parse(path: &Path, text: String, variables: &BTreeMap<String, String>) -> Result<Self, Failure> {
        let is_yaml = path.extension().is_some_and(|extension| extension == "yaml" || extension == "yml");
        let is_json = !is_yaml && text.trim_start().starts_with(['{', '[']);
        let (marked, blanks) = Blanks::mark(&text, is_json, variables);
        let parsed = if is_json { json::parse(&marked) } else { yaml::parse_verbatim(&marked, "") };
        let complaint = match (blanks.0.iter().find(|blank| blank.is_directive), parsed) {
            (None, Ok(root)) => return Ok(Self { path: path.to_owned(), text, marked, root: unwrapped(root), blanks }),
            (None, Err(complaint)) => complaint,
            (Some(blank), _) => {
                let message =
                    format!("Drydock fills in a template's values, but doesn't evaluate `{}`", blank.spelling);
                Complaint::at(Position::new(blank.line, 1), message).hint("render the file, and name the result")
            }
        };
        Err(LoadError::Wrong(render(&path.display().to_string(), &text, &[complaint])).into())
    }

    pub(crate) fn form(&self) -> Option<Form> {
        let has = |names: &[&str]| names.iter().any(|name| field(&self.root, name).is_some());
        if has(&["containerDefinitions"]) {
            Some(Form::TaskDefinition)
        } else if self.text_of("task_definition").is_some() {
            Some(Form::Ecspresso)
        } else {
            let signs =
                ["serviceName", "desiredCount", "loadBalancers", "deploymentConfiguration", "schedulingStrategy"];
            has(&signs).then_some(Form::Service)
        }
    }

    /// A top-level text in which a blank without a value is `*`.
    pub(crate) fn text_of(&self, name: &str) -> Option<String> {
        self.pattern(field(&self.root, name)?)
    }

    pub(super) fn pattern(&self, node: &Node) -> Option<String> {
        Some(self.blanks.filled(&node.value.scalar_text()?, |_| "*".to_owned())).filter(|text| !text.is_empty())
    }

    /// The name and the image of each container, as [`Self::text_of`] gives them.
    pub(crate) fn containers(&self) -> Vec<[Option<String>; 2]> {
        let containers = items(field(&self.root, "containerDefinitions")).iter();
        containers.map(|container| ["name", "image"].map(|name| self.pattern(field(container, name)?))).collect()
    }

    pub(super) fn wrong(&self, at: Position, message: &str) -> Failure {
        LoadError::Wrong(render(&self.path.display().to_string(), &self.text, &[Complaint::at(at, message)])).into()
    }

    /// Removes the fields that only a response has, and returns their names.
    pub(super) fn remove_read_only(&mut self, form: Form) -> Vec<String> {
        let names = if form == Form::Service { SERVICE.read_only } else { TASK_DEFINITION.read_only };
        let Value::Object(members) = &mut self.root.value else { return Vec::new() };
        let removed = members.extract_if(.., |member| names.iter().any(|name| name.eq_ignore_ascii_case(&member.name)));
        removed.filter(|member| member.node.value != Value::Null).map(|member| member.name).collect()
    }
}

/// Takes the resource out of the output of `describe-task-definition` or `describe-services`. Its neighbours, such as `tags`, move into it.
fn unwrapped(root: Node) -> Node {
    let resource = |member: &Member| match (member.name.as_str(), &member.node.value) {
        ("taskDefinition" | "service", Value::Object(_)) => Some(member.node.clone()),
        ("services", Value::List(services)) if services.len() == 1 => services.first().cloned(),
        _ => None,
    };
    let Value::Object(members) = &root.value else { return root };
    let Some(Node { at, value: Value::Object(mut inner) }) = members.iter().find_map(resource) else { return root };
    inner.extend(
        members
            .iter()
            .filter(|member| resource(member).is_none() && !ENVELOPE.contains(&member.name.as_str()))
            .cloned(),
    );
    Node { at, value: Value::Object(inner) }
}
