//! Finds out which root module a `terraform_remote_state` reads. No IO.

use std::collections::BTreeSet;
use std::path::Path;

use drydock_terraform::Node;
use drydock_terraform::guess::{Names as _, text};
use serde_json::Value;

use super::scope::Scope;
use crate::init::candidate::{Candidate, RemoteState};
use crate::init::environment::Environment;
use crate::init::files::Files;
use crate::init::{UNKNOWN, words};
use crate::names::fits;
use crate::project::{file_name, resolve};

/// Records a root module's outputs and the place of its state.
pub(super) fn collect(scope: &Scope<'_>, stack: &mut Candidate) {
    stack.links.offers = scope.blocks("output").filter_map(|block| block.labels.first().cloned()).collect();
    for backend in scope.blocks("terraform").flat_map(|block| block.blocks("backend").chain(block.blocks("cloud"))) {
        let block = backend.blocks("workspaces").next().unwrap_or(backend);
        stack.links.state = Some(place(&scope.arguments(block).into()));
    }
}

fn place(settings: &Value) -> String {
    let settings = settings.get("workspaces").unwrap_or(settings);
    ["key", "path", "name", "prefix"]
        .iter()
        .find_map(|name| settings.get(name))
        .map_or_else(|| UNKNOWN.to_owned(), text)
}

pub(super) fn remote_state(block: &Node, scope: &Scope<'_>) -> Option<RemoteState> {
    let label = block.labels.get(1).filter(|_| block.label(0) == "terraform_remote_state")?.as_str();
    if scope.argument(block, "count").is_some_and(|count| count == 0) {
        return None;
    }
    let reference = format!("terraform_remote_state.{label}");
    let output = |after: &str| {
        let after = after.strip_prefix('[').and_then(|index| index.split_once(']')).map_or(after, |(_, rest)| rest);
        let name = after
            .strip_prefix(".outputs.")?
            .split(|letter: char| !letter.is_ascii_alphanumeric() && !"_-".contains(letter))
            .next()?;
        Some(name.to_owned())
    };
    Some(RemoteState {
        label: label.to_owned(),
        state: place(&scope.argument(block, "config")?),
        outputs: scope.text().split(&reference).skip(1).filter_map(output).collect(),
    })
}

/// How likely it is that a stack reads the state of `other`. `None` if it doesn't.
pub(in crate::init) fn likeness(
    files: &Files,
    reader: &Candidate,
    read: &RemoteState,
    other: &Candidate,
) -> Option<(bool, usize, usize)> {
    if other.links.offers.is_empty()
        || !read.outputs.is_subset(&other.links.offers)
        || !Environment::of(&read.state).fits(other.environment)
    {
        return None;
    }
    let is_telling = |place: &str| words(place).iter().any(|word| word != "terraform" && word != "tfstate");
    let has_place =
        other.links.state.as_deref().is_some_and(|place| is_telling(&read.state) && fits(&read.state, place));
    let has_file = resolve(&reader.path, &read.state).parent() == Some(&other.path) && read.state.starts_with('.');
    let named: BTreeSet<String> = words(&format!("{} {}", read.label, read.state)).into_iter().collect();
    let has_name = words(&file_name(&other.path)).iter().all(|word| named.contains(word));
    let shared_words = words(&files.relative(&other.path)).iter().filter(|word| named.contains(*word)).count();
    let nearness = reader.path.iter().zip(Path::new(&other.path)).take_while(|(left, right)| left == right).count();
    let is_exact = has_place || has_file;
    (is_exact || has_name || read.outputs.len() > 2).then_some((is_exact, shared_words, nearness))
}
