//! The difference between a stack's resources and a new plan, as a change set lists it.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::resources::{ResourceType, entries, items, text};
use drydock_kit::table::rows::set;
use drydock_kit::{Query, Registry};
use serde_json::{Value, json};

use crate::drift::{Actual, Attached};
use crate::engine::values::Values;
use crate::proto::state::{PlannedResource, Stack, StackPlan, StackResource};
use crate::schema::Schema;
use crate::template::functions::{each_function, function, is_known};
use crate::{deferred, json, skipped, types};

/// The starts of the attributes that an update in place can change.
const VOLATILE: [&str; 4] = ["Endpoint.Port", "LatestVersionNumber", "Outputs.", "Value"];

fn changed_properties<'a>(before: &'a Value, after: &'a Value) -> BTreeSet<&'a String> {
    entries(before).chain(entries(after)).map(|(name, _)| name).filter(|name| before[name] != after[name]).collect()
}

pub(crate) fn replacing<'a>(
    kind: &ResourceType,
    before: &'a Value,
    after: &'a Value,
) -> impl Iterator<Item = &'a String> {
    changed_properties(before, after)
        .into_iter()
        .filter(|name| Schema::of(kind.name).replaces(kind, name, before, after))
}

pub(crate) fn needs_replacement(kind: &ResourceType, before: &Value, after: &Value) -> bool {
    replacing(kind, before, after).next().is_some()
}

/// A value for users, without functions and without secrets.
fn shown(value: &Value) -> Value {
    match value {
        _ if function(value).is_some() => "{{changeSet:KNOWN_AFTER_APPLY}}".into(),
        Value::Object(fields) => {
            Value::Object(fields.iter().map(|(name, field)| (name.clone(), shown(field))).collect())
        }
        Value::Array(all) => all.iter().map(shown).collect(),
        Value::String(text) => deferred::mask(text).into(),
        other => other.clone(),
    }
}

fn context(properties: &Value) -> String {
    json!({ "Properties": shown(properties) }).to_string()
}

/// The `Changes` of a change set, with the values of properties.
pub(crate) fn between(query: &Query<'_>, stack: &Stack, plan: &StackPlan) -> Vec<Value> {
    let resources = stack.resources(query.state, query.scope);
    let existing: BTreeMap<&str, &StackResource> =
        resources.iter().filter(|one| !one.physical_id.is_empty()).map(|one| (&*one.logical_id, one)).collect();
    let (summary, earlier) = (json(&plan.summary), json(&stack.current_plan(query.state, query.scope).summary));
    let is_new = |parameter: &&Value| !items(&earlier["Parameters"]).contains(parameter);
    let parameters: BTreeSet<&str> =
        items(&summary["Parameters"]).iter().filter(is_new).filter_map(|one| one["ParameterKey"].as_str()).collect();
    // Whether each changed resource may get a new id.
    let changing = RefCell::new(BTreeMap::<&str, bool>::new());
    let find = Box::new(|name: &str, attribute: &str| {
        let is_open = changing
            .borrow()
            .get(name)
            .is_some_and(|is_replaced| *is_replaced || VOLATILE.iter().any(|start| attribute.starts_with(start)));
        existing.get(name).copied().filter(|_| !is_open)
    });
    let values = Values { query: *query, stack_id: &stack.id, home_region: &plan.home_region, find };
    let attached = Attached::among(&resources);
    let mut changes = Vec::new();
    for planned in &plan.resources {
        // A resource that can't be evaluated counts as changed, and fails when the change is carried out.
        let mut after =
            values.properties(planned, items(&summary["Tags"])).unwrap_or_else(|_| json(&planned.properties));
        let old = existing.get(&*planned.logical_id).copied();
        // The right to create a change set must not be enough to read a secret.
        if planned.has_secret_name
            && let Some(kind) = types::find(Registry::of(query.state), &planned.r#type)
            && old.is_none_or(|old| after[kind.name_property] != old.name)
        {
            after[kind.name_property] = "****".into();
        }
        let actual = old.filter(|_| plan.reverts_drift).map(|old| Actual::of(&values, old, &attached));
        let change = match old.filter(|_| !matches!(actual, Some(Actual::Deleted))) {
            Some(old) => modification(Registry::of(query.state), old, actual.as_ref(), planned, &after, &parameters),
            None if plan.adoptions.contains_key(&planned.logical_id) => Some(json!({
                "Action": "Import", "PhysicalResourceId": plan.adoptions[&planned.logical_id], "Scope": [], "Details": [],
            })),
            None => Some(json!({ "Action": "Add", "Scope": [], "Details": [], "AfterContext": context(&after) })),
        };
        if let Some(mut change) = change {
            if let Some(actual) = actual {
                change["ResourceDriftStatus"] = actual.status().into();
            }
            changing.borrow_mut().insert(&planned.logical_id, change["Replacement"] != "False");
            (change["LogicalResourceId"], change["ResourceType"]) = (json!(planned.logical_id), json!(planned.r#type));
            changes.push(change);
        }
    }
    let planned: BTreeSet<&str> = plan.resources.iter().map(|one| &*one.logical_id).collect();
    changes.extend(existing.values().filter(|old| !planned.contains(&*old.logical_id)).map(|old| {
        let policy = json(&old.attributes)["DeletionPolicy"].as_str().unwrap_or("Delete").replace("ExceptOnCreate", "");
        json!({
            "Action": "Remove", "LogicalResourceId": old.logical_id, "PhysicalResourceId": old.physical_id, "ResourceType": old.r#type,
            "PolicyAction": policy, "Scope": [], "Details": [], "BeforeContext": context(&json(&old.properties)),
        })
    }));
    changes.into_iter().map(|change| json!({ "Type": "Resource", "ResourceChange": change })).collect()
}

fn modification(
    registry: &Registry,
    old: &StackResource,
    actual: Option<&Actual>,
    planned: &PlannedResource,
    after: &Value,
    parameters: &BTreeSet<&str>,
) -> Option<Value> {
    let kind = types::find(registry, &planned.r#type).unwrap_or(&skipped::PLACEHOLDER);
    let schema = Schema::of(kind.name);
    let deployed = json(&old.properties);
    let before = if let Some(Actual::Modified(properties)) = actual { properties } else { &deployed };
    let is_another = old.r#type != planned.r#type || old.can_become_real(registry, deployed != *after);
    let (mut details, mut replacement) = (Vec::new(), if is_another { "True" } else { "False" });
    for name in &changed_properties(before, after) | &changed_properties(&deployed, after) {
        let replaces = schema.replaces(kind, name, &deployed, after);
        if replaces && replacement != "True" {
            replacement = if is_known(&after[name]) { "True" } else { "Conditional" };
        }
        let [old_text, new_text] = [before, after].map(|whole| whole.get(name).map(|value| text(&shown(value))));
        let drift = (before[name] != deployed[name])
            .then(|| json!({ "PreviousValue": text(&shown(&deployed[name])), "ActualValue": old_text }));
        let target = set(json!({
            "BeforeValueFrom": drift.as_ref().map(|_| "ACTUAL_STATE"), "Drift": drift,
            "Attribute": if *name == schema.tags { "Tags" } else { "Properties" }, "Name": name, "Path": format!("/Properties/{name}"),
            "RequiresRecreation": if replaces { "Always" } else { "Never" }, "BeforeValue": old_text, "AfterValue": new_text,
            "AttributeChangeType": if old_text.is_none() { "Add" } else if new_text.is_none() { "Remove" } else { "Modify" },
        }));
        let used = planned
            .uses
            .iter()
            .filter_map(|pair| pair.split_once(' '))
            .filter(|(property, used)| property == name && parameters.contains(used));
        for (source, evaluation, cause) in causes(&after[name], used.map(|(_, used)| used)).into_iter().rev() {
            details.push(set(
                json!({ "Target": target, "Evaluation": evaluation, "ChangeSource": source, "CausingEntity": cause }),
            ));
        }
    }
    let (earlier, later) = (json(&old.attributes), json(&planned.attributes));
    let detail = |attribute: &str, evaluation: &str, source: &str| {
        set(
            json!({ "Target": { "Attribute": attribute, "RequiresRecreation": "Never" }, "Evaluation": evaluation, "ChangeSource": source }),
        )
    };
    details.extend(
        changed_properties(&earlier, &later)
            .into_iter()
            .map(|attribute| detail(attribute, "Static", "DirectModification")),
    );
    if details.is_empty() && (old.is_damaged || replacement == "True" || planned.r#type == types::NESTED_STACK) {
        details.push(detail("Properties", "Dynamic", "Automatic"));
    }
    let scope: BTreeSet<&str> = details.iter().filter_map(|one| one["Target"]["Attribute"].as_str()).collect();
    let policy = (replacement == "True")
        .then(|| format!("ReplaceAnd{}", later["UpdateReplacePolicy"].as_str().unwrap_or("Delete")));
    let change = json!({
        "Action": "Modify", "PhysicalResourceId": old.physical_id, "Replacement": replacement, "PolicyAction": policy, "Scope": scope,
        "Details": details, "BeforeContext": context(before), "AfterContext": context(after),
    });
    (!details.is_empty()).then(|| set(change).into())
}

/// The source, the evaluation and the causing entity of each reason for which a property changes.
fn causes<'a>(
    value: &Value,
    parameters: impl Iterator<Item = &'a str>,
) -> BTreeSet<(&'static str, &'static str, Option<String>)> {
    let mut all: BTreeSet<_> = parameters.map(|name| ("ParameterReference", "Static", Some(name.to_owned()))).collect();
    if !all.is_empty() {
        all.insert(("DirectModification", "Dynamic", None));
    }
    each_function(value, &mut |name, argument| {
        all.extend(match (name, argument.as_str(), argument[0].as_str().zip(argument[1].as_str())) {
            ("Ref", Some(resource), _) => Some(("ResourceReference", "Dynamic", Some(resource.to_owned()))),
            ("Fn::GetAtt", _, Some((resource, attribute))) => {
                Some(("ResourceAttribute", "Dynamic", Some(format!("{resource}.{attribute}"))))
            }
            _ => None,
        });
        true
    });
    if all.is_empty() {
        all.insert(("DirectModification", "Static", None));
    }
    all
}
