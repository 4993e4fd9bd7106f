//! Reads a definition in the Amazon States Language.

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::resources::{entries, items};
use serde_json::{Map, Value};

use crate::intrinsics;
use crate::paths::Path;

/// The fields that are payload templates.
pub(crate) const TEMPLATES: [&str; 4] = ["Parameters", "ResultSelector", "ItemSelector", "Assign"];

pub(crate) struct State<'a> {
    pub(crate) name: &'a str,
    pub(crate) kind: &'a str,
    pub(crate) body: &'a Value,
}

/// The states of all levels. Their names are unique.
pub(crate) struct Definition<'a> {
    pub(crate) states: Vec<State<'a>>,
    positions: BTreeMap<&'a str, usize>,
}

impl<'a> State<'a> {
    pub(crate) fn new(name: &'a str, body: &'a Value) -> Self {
        Self { name, kind: body["Type"].as_str().unwrap_or_default(), body }
    }

    /// The branches of a Parallel state, or the processor of a Map state.
    pub(crate) fn branches(&self) -> &'a [Value] {
        let processor = self.body.get("ItemProcessor").or_else(|| self.body.get("Iterator"));
        processor.map_or_else(|| items(&self.body["Branches"]), std::slice::from_ref)
    }

    /// The names of the states that can follow on the same level.
    pub(crate) fn successors(&self) -> impl Iterator<Item = &'a Value> + use<'a> {
        let rules = items(&self.body["Choices"]).iter().chain(items(&self.body["Catch"])).map(|rule| &rule["Next"]);
        rules.chain(self.body.get("Next")).chain(self.body.get("Default"))
    }

    /// The paths and the calls of intrinsic functions, without those of the branches.
    pub(crate) fn expressions(&self) -> Vec<Expression<'a>> {
        let mut found = Vec::new();
        collect_expressions(self.body, "", false, &mut found);
        found
    }
}

/// A path or the call of an intrinsic function.
pub(crate) struct Expression<'a> {
    /// The state's field that contains it.
    pub(crate) section: &'a str,
    pub(crate) field: &'a str,
    pub(crate) text: &'a str,
}

fn collect_expressions<'a>(value: &'a Value, section: &'a str, is_template: bool, found: &mut Vec<Expression<'a>>) {
    for item in items(value) {
        collect_expressions(item, section, is_template, found);
    }
    for (field, inner) in entries(value) {
        let field = field.as_str();
        let section = if section.is_empty() { field } else { section };
        let is_dynamic = field.ends_with(".$") || !is_template && (field.ends_with("Path") || field == "Variable");
        match inner.as_str() {
            _ if matches!(section, "Branches" | "ItemProcessor" | "Iterator" | "Result") => {}
            Some(text) if is_dynamic => found.push(Expression { section, field, text }),
            _ => collect_expressions(inner, section, is_template || TEMPLATES.contains(&field), found),
        }
    }
}

/// The variables that each state reads, or `None` if no state reads any.
pub(crate) fn variable_references(definition: &str) -> Option<Value> {
    let root: Value = definition.parse().ok()?;
    let mut references = Map::new();
    for state in Definition::of(&root).states {
        let paths = state.expressions().into_iter().flat_map(|expression| intrinsics::paths_in(expression.text));
        let names: BTreeSet<&str> = paths.filter_map(|path| Path::parse(path).ok()?.variable()).collect();
        if !names.is_empty() {
            references.insert(state.name.to_owned(), names.into_iter().collect());
        }
    }
    (!references.is_empty()).then_some(Value::Object(references))
}

impl<'a> Definition<'a> {
    /// Stored frames refer to states by their positions, so this order can never change.
    pub(crate) fn of(root: &'a Value) -> Self {
        let (mut states, mut levels) = (Vec::new(), vec![root]);
        while let Some(level) = levels.pop() {
            let sorted: BTreeMap<_, _> = entries(&level["States"]).collect();
            for state in sorted.into_iter().map(|(name, body)| State::new(name, body)) {
                levels.extend(state.branches());
                states.push(state);
            }
        }
        Self { positions: states.iter().enumerate().map(|(at, state)| (state.name, at)).collect(), states }
    }

    /// The position of the state with this name.
    pub(crate) fn position(&self, name: &Value) -> usize {
        name.as_str().and_then(|name| self.positions.get(name)).copied().unwrap_or_default()
    }
}
