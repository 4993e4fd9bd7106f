//! A member that ECS's rules ask for and a file lacks: no value of the file is wrong then, and the one that is pointed at is what
//! asks for it. No IO.

use drydock_model::reasons::EcsRefusal;

use super::blame::Source;
use super::tree::{Member, Node, Position, Value};

/// A rule that asks for a member of the outermost object.
struct Asked {
    refusal: EcsRefusal,
    /// The member.
    name: &'static str,
    /// What will do there.
    value: &'static str,
    /// The member that needs it; empty where the text says only which kind of value does.
    by: &'static str,
}

const fn asked(refusal: EcsRefusal, name: &'static str, value: &'static str, by: &'static str) -> Asked {
    Asked { refusal, name, value, by }
}

const EXECUTION_ROLE: (&str, &str) = ("executionRoleArn", "ecsTaskExecutionRole");
const RULES: [Asked; 6] = [
    asked(EcsRefusal::SecretsNeedRole, EXECUTION_ROLE.0, EXECUTION_ROLE.1, "secrets"),
    asked(EcsRefusal::CredentialsNeedRole, EXECUTION_ROLE.0, EXECUTION_ROLE.1, "repositoryCredentials"),
    asked(EcsRefusal::FargateNeedsRole, EXECUTION_ROLE.0, EXECUTION_ROLE.1, ""),
    asked(EcsRefusal::FargateNeedsAwsvpc, "networkMode", "awsvpc", "requiresCompatibilities"),
    asked(EcsRefusal::FargateNeedsCpu, "cpu", "\"256\"", "requiresCompatibilities"),
    asked(EcsRefusal::FargateNeedsMemory, "memory", "\"512\"", "requiresCompatibilities"),
];

/// What is to be written.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Lacking {
    /// Where the member is that needs it, if that is known.
    pub(super) at: Option<Position>,
    /// Its path.
    pub(super) path: String,
    /// What to write, and where.
    pub(super) hint: String,
}

impl Source {
    /// The member of the outermost object that the text names, whose absence is what it is about.
    pub(super) fn lacking(&self, text: &str, refused: &impl Fn(&Node) -> Option<Option<String>>) -> Option<Lacking> {
        let Value::Object(members) = &self.root.value else { return None };
        let lacks = |asked: &&Asked| {
            EcsRefusal::of(text) == Some(asked.refusal) && members.iter().all(|member| member.name != asked.name)
        };
        let Asked { name, value, by, .. } = RULES.iter().find(lacks)?;
        let mut root = self.root.clone();
        let (at, text_of_it) = (root.at, Value::Text(value.trim_matches('"').to_owned()));
        if let Value::Object(members) = &mut root.value {
            members.push(Member { name: (*name).to_owned(), at, node: Node { at, value: text_of_it } });
        }
        if refused(&root).is_none_or(|now| now.as_deref() == Some(text)) {
            return None;
        }
        let (at, path) = named(&self.root, by, "").unzip();
        let beside = members.first().map(|member| format!(" beside `{}`", member.name)).unwrap_or_default();
        Some(Lacking { at, path: path.unwrap_or_default(), hint: format!("write `{name}: {value}`{beside}") })
    }
}

/// A rule about a container on which another one depends.
struct OfDependency {
    /// Its message names neither of the two.
    refusal: EcsRefusal,
    /// The conditions that it is about.
    conditions: &'static [&'static str],
    /// The member that is missing or wrong.
    name: &'static str,
    /// What is to be written there.
    value: &'static str,
}

const OF_DEPENDENCIES: [OfDependency; 2] = [
    OfDependency {
        refusal: EcsRefusal::DependencyWithoutCheck,
        conditions: &["HEALTHY"],
        name: "healthCheck",
        value: "healthCheck: { command: [CMD-SHELL, …] }",
    },
    OfDependency {
        refusal: EcsRefusal::EssentialDependency,
        conditions: &["SUCCESS", "COMPLETE"],
        name: "essential",
        value: "essential: false",
    },
];

impl Source {
    /// What a container lacks for which another one shall wait: there it is to be written, not where that one names it.
    pub(super) fn dependency_lacking(&self, text: &str) -> Option<Lacking> {
        let rule = OF_DEPENDENCIES.iter().find(|rule| EcsRefusal::of(text) == Some(rule.refusal))?;
        let containers = items(&self.root, "containerDefinitions");
        let is_meant = |wanted: &&Node| word(wanted, "condition").is_some_and(|one| rule.conditions.contains(&one));
        let wanted = containers.iter().flat_map(|container| items(container, "dependsOn")).filter(is_meant);
        let lacks = |container: &Node| match member(container, rule.name).map(|member| &member.node.value) {
            Some(value) => rule.name == "essential" && *value != Value::Bool(false),
            None => true,
        };
        let named = |name: &str| containers.iter().position(|one| word(one, "name") == Some(name) && lacks(one));
        let at = wanted.filter_map(|wanted| named(word(wanted, "containerName")?)).next()?;
        let (container, mut path) = (&containers[at], format!("containerDefinitions[{at}]"));
        let there = member(container, rule.name);
        if there.is_some() {
            path.push_str(&format!(".{}", rule.name));
        }
        let place = there.or_else(|| member(container, "name")).map(|member| member.at);
        let hint = format!("write `{}` in container {}", rule.value, word(container, "name")?);
        Some(Lacking { at: place, path, hint })
    }
}

fn member<'a>(node: &'a Node, name: &str) -> Option<&'a Member> {
    let Value::Object(members) = &node.value else { return None };
    members.iter().find(|member| member.name == name)
}

fn items<'a>(node: &'a Node, name: &str) -> &'a [Node] {
    match member(node, name).map(|member| &member.node.value) {
        Some(Value::List(items)) => items,
        _ => &[],
    }
}

fn word<'a>(node: &'a Node, name: &str) -> Option<&'a str> {
    match &member(node, name)?.node.value {
        Value::Text(text) => Some(text),
        _ => None,
    }
}

/// The first member of that name.
fn named(node: &Node, name: &str, path: &str) -> Option<(Position, String)> {
    match &node.value {
        Value::Object(members) => members.iter().find_map(|member| {
            let path = if path.is_empty() { member.name.clone() } else { format!("{path}.{}", member.name) };
            let inside = || named(&member.node, name, &path);
            if member.name == name { Some((member.at, path.clone())) } else { inside() }
        }),
        Value::List(items) => {
            items.iter().enumerate().find_map(|(at, item)| named(item, name, &format!("{path}[{at}]")))
        }
        _ => None,
    }
}
