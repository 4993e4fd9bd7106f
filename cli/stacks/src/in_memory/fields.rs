//! Finds the field of a task definition or service file that a finding is about. Neither rules nor refusals name their fields, so the
//! stack is examined again without one field after another. Only a line rests on this search, and never a verdict.

use std::collections::BTreeMap;
use std::path::PathBuf;

use drydock_check::{Finding, is_failure};
use drydock_kit::resources::text;
use serde_json::Value;

/// Examinations of one stack. After that many, a finding gets the best field so far.
const TRIALS_MAX: usize = 200;

/// Files and lines by the paths of fields, such as `Service/LoadBalancers/0`.
type Places = BTreeMap<String, (PathBuf, u32)>;

/// The signs that a field is the cause of a finding which needs it, from the strongest to the weakest.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct Signs {
    is_named: bool,
    /// Its absence causes no other failure.
    is_dispensable: bool,
    is_quoted: bool,
}

struct Search<'a> {
    template: Value,
    places: &'a Places,
    examine: &'a dyn Fn(String) -> Vec<Finding>,
    /// The findings of the unchanged template.
    original: Vec<Finding>,
    /// The findings without a field, by its path.
    trials: BTreeMap<&'a str, Vec<Finding>>,
}

/// Gives the findings about a converted stack's resources the lines of their fields. `examine` gives the findings of a template.
pub(super) fn locate<'f>(
    findings: impl Iterator<Item = &'f mut Finding>,
    template: &str,
    places: &Places,
    examine: &dyn Fn(String) -> Vec<Finding>,
) {
    let mut findings = findings.filter(|finding| places.contains_key(logical_id(finding))).peekable();
    let Some(root) = findings.peek().and_then(|_| template.parse().ok()) else { return };
    let mut search =
        Search { template: root, places, examine, original: examine(template.to_owned()), trials: BTreeMap::new() };
    for finding in findings {
        if let Some((file, line)) = search.place_of(finding)
            && let Some(resource) = &mut finding.resource
        {
            (resource.file, resource.line) = (file.display().to_string(), *line);
        }
    }
}

fn logical_id(finding: &Finding) -> &str {
    finding.resource.as_ref().map_or("", |resource| &resource.logical_id)
}

fn has(findings: &[Finding], finding: &Finding) -> bool {
    findings.iter().any(|one| one.name == finding.name && one.cause == finding.cause)
}

fn letters(text: &str) -> String {
    text.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_ascii_lowercase()
}

fn pointer(path: &str) -> String {
    match path.split_once('/') {
        Some((id, rest)) => format!("/Resources/{id}/Properties/{rest}"),
        None => format!("/Resources/{path}/Properties"),
    }
}

fn without(template: &Value, path: &str) -> Option<Value> {
    let (parent, name) = path.rsplit_once('/')?;
    let mut rest = template.clone();
    rest.pointer(&pointer(path))?;
    match rest.pointer_mut(&pointer(parent))? {
        Value::Array(list) => drop(list.remove(name.parse().ok()?)),
        parent => drop(parent.as_object_mut()?.remove(name)?),
    }
    Some(rest)
}

impl<'a> Search<'a> {
    fn place_of(&mut self, finding: &Finding) -> Option<&'a (PathBuf, u32)> {
        let mut parents = Vec::from_iter(has(&self.original, finding).then(|| logical_id(finding)));
        let mut candidates = Vec::new();
        while let Some(parent) = parents.pop() {
            for (path, place) in self.places {
                if path.rsplit_once('/').is_some_and(|(start, _)| start == parent)
                    && let Some(signs) = self.signs(path, finding)
                {
                    parents.push(path);
                    candidates.push((signs, path.matches('/').count(), place));
                }
            }
        }
        candidates.into_iter().max().filter(|(signs, ..)| *signs != Signs::default()).map(|(.., place)| place)
    }

    /// `None` if the finding remains without the field.
    fn signs(&mut self, path: &'a str, finding: &Finding) -> Option<Signs> {
        if !self.trials.contains_key(path) && self.trials.len() < TRIALS_MAX {
            self.trials.insert(path, (self.examine)(without(&self.template, path)?.to_string()));
        }
        let left = self.trials.get(path).filter(|left| !has(left, finding))?;
        let name = path.rsplit('/').next().filter(|name| name.parse::<usize>().is_err());
        let value = self.template.pointer(&pointer(path)).filter(|value| value.is_string() || value.is_number());
        let mut words = finding.cause.split(' ').map(|word| word.trim_matches(['.', ',', ':', '\'', '"']));
        Some(Signs {
            is_named: name.is_some_and(|name| letters(&finding.cause).contains(&letters(name))),
            is_dispensable: left.iter().filter(|one| is_failure(one)).all(|one| has(&self.original, one)),
            is_quoted: value.map(text).is_some_and(|value| words.any(|word| word == value)),
        })
    }
}
