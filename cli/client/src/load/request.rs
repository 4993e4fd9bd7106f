//! From a file to a request: size, format, the wrapping that `describe` output has, read-only members. The only IO is
//! the reading of the file.

use std::io::Read as _;
use std::path::Path;

use drydock_model::task_definition::effective_protocol;
use drydock_model::text_file;
use serde::de::DeserializeOwned;

use super::complaint::{Complaint, LoadError, render};
use super::place::Source;
use super::tree::{Member, Node, Position, Value};
use super::{FILE_BYTES_MAX, deserialize, invisible, json, yaml};

/// What a file of one kind may hold beside the request itself.
#[derive(Debug, Clone, Copy)]
pub struct Shape {
    /// The member that holds the object in ECS's answers, such as `taskDefinition`.
    pub wrapper: &'static str,
    /// Members that only answers have; they are dropped with a note.
    pub read_only: &'static [&'static str],
}

/// The input of RegisterTaskDefinition, or the output of DescribeTaskDefinition.
pub const TASK_DEFINITION: Shape = Shape {
    wrapper: "taskDefinition",
    read_only: &[
        "taskDefinitionArn",
        "revision",
        "status",
        "requiresAttributes",
        "compatibilities",
        "registeredAt",
        "registeredBy",
        "deregisteredAt",
        "deleteRequestedAt",
    ],
};

/// The input of CreateService or UpdateService, or one service of an answer.
pub const SERVICE: Shape = Shape {
    wrapper: "service",
    read_only: &[
        "serviceArn",
        "clusterArn",
        "status",
        "runningCount",
        "pendingCount",
        "deployments",
        "events",
        "taskSets",
        "roleArn",
        "createdAt",
        "createdBy",
        "platformFamily",
        "currentServiceDeployment",
        "currentServiceRevisions",
        "resourceManagementType",
    ],
};

/// The members of the output of DescribeServices.
const DESCRIBED: [&str; 3] = ["services", "failures", "ResponseMetadata"];

/// Names of an account that isn't here, or what `drydock names show -o json` printed of them.
pub const NAMES: Shape = Shape { wrapper: "names", read_only: &[] };

/// The input of CreateTaskSet, or one task set of an answer.
pub const TASK_SET: Shape = Shape {
    wrapper: "taskSet",
    read_only: &[
        "id",
        "taskSetArn",
        "serviceArn",
        "clusterArn",
        "startedBy",
        "status",
        "computedDesiredCount",
        "pendingCount",
        "runningCount",
        "createdAt",
        "updatedAt",
        "platformFamily",
        "stabilityStatus",
        "stabilityStatusAt",
        "fargateEphemeralStorage",
    ],
};

/// The input of an operation of Elastic Load Balancing.
pub const BALANCING: Shape = Shape { wrapper: "input", read_only: &[] };

/// The input of an operation on a gateway or a capacity provider.
pub const INPUT: Shape = Shape { wrapper: "input", read_only: &[] };

/// The input of RegisterDaemonTaskDefinition, or the output of DescribeDaemonTaskDefinition.
pub const DAEMON_TASK_DEFINITION: Shape = Shape {
    wrapper: "daemonTaskDefinition",
    read_only: &["daemonTaskDefinitionArn", "revision", "status", "registeredAt", "registeredBy", "deleteRequestedAt"],
};

/// A rehearsal's scenario.
pub const SCENARIO: Shape = Shape { wrapper: "scenario", read_only: &[] };

/// The input of RunTask.
pub const TASK: Shape = Shape { wrapper: "task", read_only: &[] };

/// A request out of a file.
#[derive(Debug)]
pub struct Loaded<T> {
    /// The request.
    pub request: T,
    /// What was left out, for stderr.
    pub notes: Vec<String>,
    /// The file, for telling where a value is that the controllers refuse.
    pub source: Source,
}

/// Reads `file` (`-` is stdin) as JSON or YAML: by the name's ending, else JSON where it starts with `{` or `[`.
///
/// # Errors
/// The file can't be read, is too large, isn't text ([`text_file`]), or has faults; all that can be told at once are.
pub fn load<T: DeserializeOwned>(file: &Path, shape: Shape) -> Result<Loaded<T>, LoadError> {
    let (name, text) = read_text(file)?;
    from_text(&name, &text, shape)
}

/// Reads a file that has a list in JSON.
///
/// # Errors
/// As [`load`].
pub fn load_list<T: DeserializeOwned>(file: &Path) -> Result<Vec<T>, LoadError> {
    let (name, text) = read_text(file)?;
    let list = json::parse(&text).map_err(|complaint| vec![complaint]).and_then(|root| deserialize::read(&root));
    list.map_err(|complaints| LoadError::Wrong(render(&name, &text, &complaints)))
}

/// The file's name for messages, and its text.
pub fn read_text(file: &Path) -> Result<(String, String), LoadError> {
    let name = if file == Path::new("-") { "stdin".to_owned() } else { file.display().to_string() };
    let bytes = read(file, &name)?;
    let text = text_file::decode(&bytes);
    let text = text.map_err(|error| LoadError::Wrong(format!("{name}:{}: {}", error.line, error.advice())))?;
    Ok((name, text.into()))
}

fn read(file: &Path, name: &str) -> Result<Vec<u8>, LoadError> {
    let unreadable = |source| LoadError::Unreadable { name: name.to_owned(), source };
    let source: Box<dyn std::io::Read> = if file == Path::new("-") {
        Box::new(std::io::stdin().lock())
    } else {
        Box::new(std::fs::File::open(file).map_err(unreadable)?)
    };
    let mut bytes = Vec::new();
    source.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    if u64::try_from(bytes.len()).is_ok_and(|length| length > FILE_BYTES_MAX) {
        return Err(LoadError::TooLarge { name: name.to_owned() });
    }
    Ok(bytes)
}

/// [`load`] of a text already in memory.
///
/// # Errors
/// As [`load`].
pub fn from_text<T: DeserializeOwned>(name: &str, text: &str, shape: Shape) -> Result<Loaded<T>, LoadError> {
    from_tree(name, text, |text, notes| prepared(name, text, shape, &|_| {}, notes))
}

/// Like [`from_text`], but reads `copy`, which has the lines of the text, and lets `edit` change its tree.
///
/// # Errors
/// As [`load`].
pub fn from_edited<T: DeserializeOwned>(
    name: &str,
    text: &str,
    copy: &str,
    shape: Shape,
    edit: &dyn Fn(&mut Node),
) -> Result<Loaded<T>, LoadError> {
    from_tree(name, text, |_, notes| prepared(name, copy, shape, edit, notes))
}

fn prepared(
    name: &str,
    text: &str,
    shape: Shape,
    edit: &dyn Fn(&mut Node),
    notes: &mut Vec<String>,
) -> Result<Node, Complaint> {
    let mut root = if is_json(name, text) { json::parse(text) } else { yaml::parse(text) }?;
    edit(&mut root);
    prepare(&mut root, shape, name, notes)?;
    Ok(root)
}

/// Reads the tree that `parse` makes of a text. `parse` may add notes.
pub fn from_tree<T: DeserializeOwned>(
    name: &str,
    text: &str,
    parse: impl Fn(&str, &mut Vec<String>) -> Result<Node, Complaint>,
) -> Result<Loaded<T>, LoadError> {
    let read = |text: &str| -> Result<Loaded<T>, Vec<Complaint>> {
        let mut notes = Vec::new();
        let root = parse(text, &mut notes).map_err(|complaint| vec![complaint])?;
        let request = deserialize::read(&root)?;
        Ok(Loaded { request, notes, source: Source { name: name.to_owned(), text: text.to_owned(), root } })
    };
    read(text).map_err(|complaints| {
        let culprit = invisible::culprit(text, |text| read(text).err().unwrap_or_default());
        LoadError::Wrong(render(name, text, &culprit.map_or(complaints, |culprit| vec![culprit])))
    })
}

fn is_json(name: &str, text: &str) -> bool {
    match name.rsplit_once('.').map(|(_, ending)| ending.to_ascii_lowercase()).as_deref() {
        Some("json") => true,
        Some("yaml" | "yml") => false,
        _ => {
            let text = text.trim_start_matches(|c: char| c.is_whitespace() || c == '\u{feff}');
            // `{ family: shop }` is YAML.
            let is_flow = text.strip_prefix('{').is_some_and(|rest| rest.trim_start().starts_with(char::is_alphabetic));
            text.starts_with(['{', '[']) && !is_flow
        }
    }
}

fn prepare(root: &mut Node, shape: Shape, name: &str, notes: &mut Vec<String>) -> Result<(), Complaint> {
    unwrap(root, shape)?;
    let at = root.at;
    let Value::Object(members) = &mut root.value else {
        return Err(Complaint::at(at, format!("expected an object, found {}", root.value.described())));
    };
    if let Some(complaint) = of_another_kind(members, shape) {
        return Err(complaint);
    }
    let is_daemon = is_described_daemon(members);
    let is_derived = |name: &str| name == "desiredCount" && is_daemon;
    let dropped: Vec<String> = members
        .extract_if(.., |member| shape.read_only.contains(&member.name.as_str()) || is_derived(&member.name))
        .filter(|member| member.node.value != Value::Null)
        .map(|member| member.name)
        .collect();
    if !dropped.is_empty() {
        notes.push(format!("{name}: ignored read-only fields: {}", dropped.join(", ")));
    }
    correct_protocols(root, name, notes);
    Ok(())
}

/// Reads the protocols of port mappings as ECS does. The note exposes a typing mistake, which ECS would hide.
fn correct_protocols(root: &mut Node, name: &str, notes: &mut Vec<String>) {
    let containers = root.items_mut("containerDefinitions").iter_mut();
    for mapping in containers.flat_map(|container| container.items_mut("portMappings")) {
        let Some(Node { at, value: Value::Text(protocol) }) = mapping.member_mut("protocol") else { continue };
        let known_protocol = effective_protocol(protocol);
        if !protocol.is_empty() && protocol != known_protocol {
            notes.push(format!("{name}:{at}: the protocol {protocol:?} means {known_protocol}"));
            known_protocol.clone_into(protocol);
        }
    }
}

/// A description has the desiredCount of a DAEMON service, which follows from its instances and is refused in a request.
fn is_described_daemon(members: &[Member]) -> bool {
    let find = |name: &str| members.iter().find(|member| member.name == name).map(|member| &member.node.value);
    find("serviceArn").is_some() && matches!(find("schedulingStrategy"), Some(Value::Text(text)) if text == "DAEMON")
}

/// Turns the output of DescribeServices, `{"services": [{…}], "failures": []}`, into `{"service": {…}, "failures": []}`.
fn single_service(members: &mut [Member]) -> Result<(), Complaint> {
    let Some(member) = members.iter_mut().find(|member| member.name == "services") else { return Ok(()) };
    let Value::List(services) = &member.node.value else { return Ok(()) };
    let [only] = &services[..] else {
        let complaint = Complaint::at(member.at, format!("expected one service, found {}", services.len()));
        return Err(complaint.hint("describe each service into a file of its own"));
    };
    member.node = only.clone();
    SERVICE.wrapper.clone_into(&mut member.name);
    Ok(())
}

/// The file is meant for another command: one sentence instead of one for each of its members.
fn of_another_kind(members: &[Member], shape: Shape) -> Option<Complaint> {
    let find = |name: &str| members.iter().find(|member| member.name == name);
    let (found, message, hint) = match (shape.wrapper, find("containerDefinitions"), find("serviceName")) {
        ("taskDefinition", None, Some(found)) => {
            (found, "this is a service, not a task definition", "`drydock service create -f FILE` takes it")
        }
        ("service" | "taskSet" | "task", Some(found), _) => {
            (found, "this is a task definition", "`drydock task-definition register -f FILE` takes it")
        }
        _ => return None,
    };
    Some(Complaint::at(found.at, message).hint(hint))
}

/// Takes the object out of `{"taskDefinition": {…}, "tags": […]}`. A request has a *string* of that name, if any.
fn unwrap(root: &mut Node, shape: Shape) -> Result<(), Complaint> {
    let empty =
        matches!(&root.value, Value::Null) || matches!(&root.value, Value::Object(members) if members.is_empty());
    if empty {
        return Err(Complaint::at(Position::new(1, 1), "the file is empty"));
    }
    let Value::Object(members) = &mut root.value else { return Ok(()) };
    if shape.wrapper == SERVICE.wrapper && members.iter().all(|member| DESCRIBED.contains(&member.name.as_str())) {
        single_service(members)?;
    }
    let wrapped = |member: &Member| member.name == shape.wrapper && matches!(member.node.value, Value::Object(_));
    let Some(place) = members.iter().position(wrapped) else { return Ok(()) };
    let mut inner = members.swap_remove(place).node;
    for beside in members.drain(..) {
        match (beside.name.as_str(), &mut inner.value) {
            ("tags", Value::Object(inside)) if !inside.iter().any(|member| member.name == "tags") => {
                inside.push(beside);
            }
            ("tags" | "failures" | "ResponseMetadata", _) => {}
            (other, _) => {
                let message = format!("unknown field beside \"{}\"", shape.wrapper);
                return Err(Complaint { at: Some(beside.at), path: other.to_owned(), message, hint: None });
            }
        }
    }
    *root = inner;
    Ok(())
}
