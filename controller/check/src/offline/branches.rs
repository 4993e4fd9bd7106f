//! Finds the changes that an update in memory can't judge: those behind a condition or a mapping's key whose value isn't known, and those
//! that follow from a parameter's new default.

use std::collections::{BTreeMap, BTreeSet};

use drydock_cloudformation::dry::Gaps;
use drydock_kit::resources::{entries, items, text};
use serde_json::Value;

use crate::is_placeholder;

/// A template as it is written, and the unknown values that choose among its parts.
#[derive(Debug, Default)]
pub(super) struct Branches {
    template: Value,
    conditions: BTreeSet<String>,
    parameters: BTreeSet<String>,
    /// The parameters that have their default values.
    defaults: BTreeSet<String>,
}

/// The arguments of all calls of a function, including nested ones.
fn calls<'a>(value: &'a Value, function: &str) -> Vec<&'a Value> {
    let inner = items(value).iter().chain(entries(value).map(|(_, field)| field));
    value.get(function).into_iter().chain(inner.flat_map(|inner| calls(inner, function))).collect()
}

fn names_any(value: &Value, names: &BTreeSet<String>) -> bool {
    let is_named = |text: &str| names.iter().any(|name| text == name || text.contains(&format!("${{{name}}}")));
    !names.is_empty() && super::texts(value).iter().any(|text| is_named(text))
}

impl Branches {
    pub(super) fn new(template: Value, gaps: &Gaps, parameters: &BTreeMap<String, String>) -> Self {
        let guesses = gaps.guessed.values().flat_map(|declaration| &declaration.guesses);
        let unknown = parameters.iter().filter(|(_, value)| is_placeholder(value));
        let declared = entries(&template["Parameters"]).map(|(name, _)| name);
        Self {
            defaults: declared.filter(|name| !parameters.contains_key(*name)).cloned().collect(),
            template,
            conditions: guesses.map(|guess| guess.condition.clone()).collect(),
            parameters: unknown.map(|(name, _)| name.clone()).collect(),
        }
    }

    /// The parameters whose defaults have changed, and the conditions that depend on them. `aws cloudformation deploy` and the CDK keep a
    /// deployed stack's values, while other tools take the new defaults.
    pub(super) fn new_defaults(&self, earlier: &Self) -> BTreeSet<String> {
        let default = |version: &Self, name: &str| text(&version.template["Parameters"][name]["Default"]);
        let shared = self.defaults.intersection(&earlier.defaults);
        let mut names: BTreeSet<String> =
            shared.filter(|name| default(self, name) != default(earlier, name)).cloned().collect();
        let conditions = &self.template["Conditions"];
        while let Some((name, _)) =
            entries(conditions).find(|(name, rule)| !names.contains(*name) && names_any(rule, &names))
        {
            names.insert(name.clone());
        }
        names
    }

    /// Whether a property of a resource uses one of these parameters or conditions.
    pub(super) fn mentions(&self, logical_id: &str, property: &str, names: &BTreeSet<String>) -> bool {
        names_any(&self.template["Resources"][logical_id]["Properties"][property], names)
    }

    /// Whether a resource's own condition is one of these.
    pub(super) fn is_switched(&self, logical_id: &str, names: &BTreeSet<String>) -> bool {
        names_any(&self.template["Resources"][logical_id]["Condition"], names)
    }

    /// The parts of a resource among which an unknown value chooses, by that value.
    fn choices(&self, logical_id: &str, is_planned: bool) -> BTreeMap<String, Vec<&Value>> {
        let declaration = &self.template["Resources"][logical_id];
        // The update has examined a resource whose own condition was taken to be true.
        let own = (!is_planned).then_some((&declaration["Condition"], &declaration["Properties"]));
        let conditional = calls(declaration, "Fn::If").into_iter().map(|arguments| (&arguments[0], arguments));
        let mut choices = BTreeMap::<String, Vec<&Value>>::new();
        for (condition, part) in own.into_iter().chain(conditional).map(|(name, part)| (text(name), part)) {
            if self.conditions.contains(&condition) {
                let definition = &self.template["Conditions"][&condition];
                choices.entry(format!("the condition {condition}")).or_default().extend([part, definition]);
            }
        }
        for arguments in calls(declaration, "Fn::FindInMap") {
            let mut names = calls(arguments, "Ref").into_iter().map(text);
            let Some(parameter) = names.find(|name| self.parameters.contains(name)) else { continue };
            let rows = entries(&self.template["Mappings"][text(&arguments[0])]);
            let rows = rows.filter(|(key, _)| arguments[1].as_str().is_none_or(|wanted| wanted == *key));
            let cells = rows.map(|(_, row)| arguments[2].as_str().map_or(row, |key| &row[key]));
            choices.entry(format!("the parameter {parameter}")).or_default().extend(cells);
        }
        choices
    }
}

/// The logical ids of the resources whose change may be hidden, by the unknown value that hides it. Each version comes with the resources
/// of its plan.
pub(super) fn hidden_changes(versions: &[(&Branches, BTreeSet<&str>); 2]) -> BTreeMap<String, Vec<String>> {
    let declared = versions.iter().flat_map(|(branches, _)| entries(&branches.template["Resources"]));
    let mut hidden = BTreeMap::<String, Vec<String>>::new();
    for logical_id in declared.map(|(name, _)| name.as_str()).collect::<BTreeSet<_>>() {
        let [before, after] =
            versions.each_ref().map(|(branches, planned)| branches.choices(logical_id, planned.contains(logical_id)));
        // A resource that only the new version declares can't lose anything.
        let is_new = versions[0].0.template["Resources"].get(logical_id).is_none();
        let mut unknowns = before.keys().chain(after.keys());
        if let Some(unknown) = unknowns.find(|unknown| !is_new && before.get(*unknown) != after.get(*unknown)) {
            hidden.entry(unknown.clone()).or_default().push(logical_id.to_owned());
        }
    }
    hidden
}
