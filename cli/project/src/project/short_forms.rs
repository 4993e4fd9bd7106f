//! Rewrites the short forms of `drydock.yaml` into its long forms. This happens in the tree, because an untagged enum would lose the
//! positions of errors and the suggestions for misspelled keys. No IO.

use drydock_client::load::tree::{Member, Node, Value};
use drydock_client::load::{Complaint, yaml};

use super::Shell;

pub(super) fn parse(text: &str, shell: Shell<'_>) -> Result<Node, Complaint> {
    let mut root = yaml::parse_verbatim(text, "variables")?;
    match &mut root.value {
        Value::Null => {
            return Err(Complaint::at(root.at, "the file is empty").hint("`drydock init --force` proposes its content"));
        }
        // As in Compose, these keys hold YAML's anchors.
        Value::Object(members) => members.retain(|member| !member.name.starts_with("x-")),
        _ => {}
    }
    expand(&mut root, &[], shell)?;
    Ok(root)
}

/// In a path, `-` stands for an item of a list.
fn expand(node: &mut Node, path: &[&str], shell: Shell<'_>) -> Result<(), Complaint> {
    // An item of `stacks` has the same forms as a project's only stack.
    let path = path.strip_prefix(&["stacks", "-"]).filter(|rest| !rest.is_empty()).unwrap_or(path);
    // Terraform's values and users' claims keep their types.
    if node.value == Value::Null
        || matches!(path, ["terraform" | "terragrunt", "variables", _] | ["values", _] | ["users", _, _])
    {
        return Ok(());
    }
    if let Some(text) = node.value.scalar_text() {
        if text.contains('\0') {
            return Err(Complaint::at(node.at, "a value can't contain a NUL character"));
        }
        node.value = Value::Text(text);
    }
    match path {
        ["ecs"] => put_in_object(node, "file"),
        ["terraform" | "terragrunt" | "cdk"] => put_in_object(node, "folder"),
        ["cloudformation"] => put_in_object(node, "template"),
        ["compose"] => put_in_object(node, "files"),
        ["images", _] => put_in_object(node, "build"),
        ["images", _, "secrets", _] => put_in_object(node, "file"),
        ["images" | "values" | "users"]
        | ["images", _, "secrets" | "additional_contexts" | "labels"]
        | ["terraform" | "terragrunt" | "ecs", "variables"]
        | ["cloudformation", "parameters"]
        | ["cdk", "context"] => require_values(node)?,
        ["terraform" | "terragrunt", "var_files"]
        | ["cloudformation", "parameter_files"]
        | ["cloudformation", "parameters", _]
        | ["compose", _]
        | ["outside", "allow"]
        | ["images", _, "services" | "containers" | "ssh" | "cache_from" | "extra_hosts"]
        | ["images", _, "watch", _, "ignore"]
        | ["services", _, "env_file" | "ports" | "volumes" | "extra_hosts"] => put_in_list(node),
        ["images", _, "args"] | ["services", _, "environment"] => expand_variables(node, shell)?,
        ["services" | "setup", _, "command"] => split_command(node)?,
        _ => {}
    }
    match &mut node.value {
        Value::List(items) => items.iter_mut().try_for_each(|item| expand(item, &[path, &["-"]].concat(), shell)),
        Value::Object(members) => members
            .iter_mut()
            .try_for_each(|member| expand(&mut member.node, &[path, &[member.name.as_str()]].concat(), shell)),
        _ => Ok(()),
    }
}

fn put_in_object(node: &mut Node, name: &str) {
    if !matches!(node.value, Value::Object(_)) {
        node.value = Value::Object(vec![Member { name: name.to_owned(), at: node.at, node: node.clone() }]);
    }
}

fn put_in_list(node: &mut Node) {
    if matches!(node.value, Value::Text(_)) {
        node.value = Value::List(vec![node.clone()]);
    }
}

/// The deserializer would skip an entry without a value.
fn require_values(node: &Node) -> Result<(), Complaint> {
    let Value::Object(members) = &node.value else { return Ok(()) };
    let blanks: Vec<&Member> = members.iter().filter(|member| member.node.value == Value::Null).collect();
    let Some(first) = blanks.first() else { return Ok(()) };
    let names: Vec<&str> = blanks.iter().map(|member| member.name.as_str()).collect();
    let complaint = Complaint::at(first.at, format!("there is no value for {}", names.join(", ")));
    Err(complaint.hint("write a value after the colon, or remove the line"))
}

/// As in Compose, variables may be a list of `NAME=VALUE`, and a name without a value takes the shell's value, if there is one.
fn expand_variables(node: &mut Node, shell: Shell<'_>) -> Result<(), Complaint> {
    if let Value::List(items) = &node.value {
        node.value = Value::Object(items.iter().map(assignment).collect::<Result<_, _>>()?);
    }
    let Value::Object(members) = &mut node.value else { return Ok(()) };
    for member in members {
        if !super::env_file::is_name(&member.name) {
            let complaint = Complaint::at(member.at, format!("{:?} isn't the name of a variable", member.name));
            return Err(complaint.hint("write `NAME: VALUE`, or `- NAME=VALUE` in a list"));
        }
        if member.node.value == Value::Null {
            member.node.value = shell(&member.name).map_or(Value::Null, Value::Text);
        }
    }
    Ok(())
}

fn assignment(item: &Node) -> Result<Member, Complaint> {
    let Value::Text(text) = &item.value else {
        return Err(Complaint::at(item.at, format!("expected NAME=VALUE, found {}", item.value.described())));
    };
    let (name, value) = match text.split_once('=') {
        Some((name, value)) => (name, Value::Text(value.to_owned())),
        None => (text.as_str(), Value::Null),
    };
    Ok(Member { name: name.to_owned(), at: item.at, node: Node { at: item.at, value } })
}

fn split_command(node: &mut Node) -> Result<(), Complaint> {
    let at = node.at;
    if let Value::Text(line) = &node.value {
        let words = shlex::split(line).ok_or_else(|| Complaint::at(at, "a quote in the command isn't closed"))?;
        if let Some(operator) = words.iter().find(|word| ["&&", "||", "|", ">", ">>", "<"].contains(&word.as_str())) {
            let complaint = Complaint::at(at, format!("the command has `{operator}`, but no shell runs it"));
            return Err(complaint.hint("write sh -c 'COMMAND', or list the words in [ ]"));
        }
        node.value = Value::List(words.into_iter().map(|word| Node { at, value: Value::Text(word) }).collect());
    }
    if node.value == Value::List(Vec::new()) {
        return Err(Complaint::at(at, "the command is empty"));
    }
    Ok(())
}
