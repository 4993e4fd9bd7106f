//! Reads the steps of an update from the records of both versions, and reports the steps that CloudFormation or a service has refused.

use std::collections::{BTreeMap, BTreeSet};

use drydock_cloudformation::proto::state::{PlannedResource, StackResource};
use drydock_cloudformation::{Outline, dry};
use drydock_kit::resources::text;
use drydock_kit::{Origin, Premise};
use drydock_services::ALL;
use serde_json::Value;

use super::Deployment;
use super::branches::hidden_changes;
use super::record::{Difference, Record};
use super::refusals::Blame;
use super::stack::NESTED_STACK;
use super::update::Earlier;
use crate::change::{self, ChangeAction, Fate, Step, TWIN, Version, holds_data, may_be_equal};
use crate::{Report, describe, templates};

/// The three deployments behind the check of a change.
pub(super) struct Versions<'a> {
    pub(super) earlier: &'a Earlier,
    pub(super) updated: &'a Deployment,
    /// The new version in an empty account.
    pub(super) fresh: &'a Deployment,
}

/// One version of one stack.
#[derive(Clone, Copy)]
struct Side<'a> {
    outline: &'a Outline,
    record: &'a Record,
}

impl Side<'_> {
    fn version(self, planned: &PlannedResource) -> Version {
        let properties = self.record.properties.get(&planned.logical_id).cloned().unwrap_or_default();
        let kind = dry::resource_type(&ALL, &planned.r#type);
        Version {
            id: self.outline.resources.get(&planned.logical_id).map(|one| one.physical_id.clone()).unwrap_or_default(),
            name: kind.map(|kind| text(&properties[kind.name_property])).unwrap_or_default(),
            properties,
        }
    }
}

fn policy(planned: &PlannedResource, name: &str) -> Option<String> {
    planned.attributes.parse::<Value>().ok()?[name].as_str().map(str::to_owned)
}

fn is_retained(policy: Option<&str>) -> bool {
    matches!(policy, Some("Retain" | "RetainExceptOnCreate"))
}

impl<'a> Versions<'a> {
    fn old(&self, name: &str) -> Option<Side<'a>> {
        self.earlier.stack(name).map(|(outline, record)| Side { outline, record })
    }

    fn step(&self, side: Side<'_>, planned: &PlannedResource, action: ChangeAction) -> Step {
        Step {
            resource: templates::declared(&self.updated.account(), side.outline, &planned.logical_id, &planned.r#type),
            type_name: planned.r#type.clone(),
            action,
            is_guessed: side.record.is_guessed(&planned.logical_id, &[]),
            ..Step::default()
        }
    }

    pub(super) fn steps(&self, report: &mut Report) -> Vec<Step> {
        let mut steps = Vec::new();
        for outline in &self.updated.stacks {
            let Some(record) = self.updated.records.get(&outline.name) else { continue };
            let (old, new) = (self.old(&outline.name), Side { outline, record });
            if old.is_some_and(|old| !old.record.is_compiled) {
                report.add(change::not_checked(
                    self.updated.itself(outline),
                    "The earlier template has a mistake that keeps it from being deployed.",
                ));
            } else if record.is_compiled {
                self.add_declared(old, new, &mut steps, report);
                self.add_removed(old, new, &mut steps, report);
                old.into_iter().for_each(|old| self.examine_branches([old, new], report));
            }
        }
        self.examine_twins(&steps, report);
        for step in steps.iter().filter(|step| self.updated.changes_saved(&step.type_name, &step.before.properties)) {
            let cause = format!("The saved account still has what the update changes in {}.", describe(&step.resource));
            report.add(change::not_checked(step.resource.clone(), cause));
        }
        steps
    }

    fn examine_branches(&self, sides: [Side<'_>; 2], report: &mut Report) {
        let versions = sides.map(|side| {
            (&*side.record.branches, side.outline.planned.iter().map(|one| one.logical_id.as_str()).collect())
        });
        for (unknown, logical_ids) in hidden_changes(&versions) {
            let cause =
                format!("The change of {} depends on {unknown}, whose value isn't known.", logical_ids.join(", "));
            let draft = change::not_checked(self.updated.itself(sides[1].outline), cause);
            report.add(draft.fix("Give the deployed values of the parameters with -p or --parameter-file."));
        }
    }

    fn add_declared(&self, old: Option<Side<'_>>, new: Side<'_>, steps: &mut Vec<Step>, report: &mut Report) {
        let declared = old.iter().flat_map(|old| &old.outline.planned);
        let declared: BTreeMap<&str, _> = declared.map(|planned| (planned.logical_id.as_str(), planned)).collect();
        // The resources that may or may not get a new id, and those that are missing after a refusal.
        let (mut doubtful, mut lacking) = (BTreeSet::new(), BTreeSet::new());
        for planned in &new.outline.planned {
            let step = match old.zip(declared.get(planned.logical_id.as_str())) {
                Some((old, before)) => self.modification([old, new], [before, planned]),
                None => Some(Step { after: new.version(planned), ..self.step(new, planned, ChangeAction::Create) }),
            };
            let Some(mut step) = step else { continue };
            if step.action == ChangeAction::Replace && !doubtful.is_empty() {
                step.is_guessed |= !planned.references().is_disjoint(&doubtful);
            }
            if step.is_guessed && step.action == ChangeAction::Replace {
                doubtful.insert(planned.logical_id.clone());
            }
            let follows_refusal = planned.needs.iter().any(|name| lacking.contains(name));
            if follows_refusal || new.record.refusals.contains_key(&planned.logical_id) {
                lacking.insert(&planned.logical_id);
            }
            if !follows_refusal {
                self.examine_refusal(&step, old, new, report);
            }
            examine_declaration(&step, declared.get(planned.logical_id.as_str()).copied(), report);
            steps.push(step);
        }
    }

    fn modification(&self, [old, new]: [Side<'_>; 2], [earlier, planned]: [&PlannedResource; 2]) -> Option<Step> {
        let (before, after) = (old.version(earlier), new.version(planned));
        if before.properties.is_null() || after.properties.is_null() {
            return None;
        }
        let (action, causes) = match Difference::between(&planned.r#type, &before.properties, &after.properties) {
            _ if earlier.r#type != planned.r#type => (ChangeAction::Update, Vec::new()),
            Difference::None => return None,
            Difference::InPlace(causes) => (ChangeAction::Update, causes),
            Difference::Replacing(causes) => (ChangeAction::Replace, causes),
        };
        let new_defaults = new.record.branches.new_defaults(&old.record.branches);
        let may_be_same = |name: &String| {
            may_be_equal(&before.properties[name].to_string(), &after.properties[name].to_string())
                || new.record.branches.mentions(&planned.logical_id, name, &new_defaults)
        };
        // One certain cause is enough for a replacement, but an update may be refused for any of its changes.
        let rests_on_unknowns = match action {
            ChangeAction::Replace => {
                causes.iter().all(|name| may_be_same(name) || dry::may_replace(&planned.r#type, name))
            }
            _ => causes.iter().any(may_be_same),
        };
        let policy = policy(planned, "UpdateReplacePolicy");
        Some(Step {
            is_guessed: rests_on_unknowns
                || [old, new].iter().any(|side| side.record.is_guessed(&planned.logical_id, &causes)),
            fate: if is_retained(policy.as_deref()) { Fate::Retained } else { Fate::Deleted },
            has_final_snapshot: policy.as_deref() == Some("Snapshot"),
            causes,
            before,
            after,
            ..self.step(new, planned, action)
        })
    }

    fn add_removed(&self, old: Option<Side<'_>>, new: Side<'_>, steps: &mut Vec<Step>, report: &mut Report) {
        let Some(old) = old else { return };
        let declared: BTreeSet<&String> = new.outline.planned.iter().map(|planned| &planned.logical_id).collect();
        for planned in &old.outline.planned {
            let logical_id = &planned.logical_id;
            if !declared.contains(logical_id) && !new.record.broken.contains(logical_id) {
                let branches = &new.record.branches;
                let is_guessed = new.record.is_guessed(logical_id, &[])
                    || branches.is_switched(logical_id, &branches.new_defaults(&old.record.branches));
                self.add_removal(old, planned, Fate::Deleted, is_guessed, steps, report);
            }
        }
    }

    /// The resources of a nested stack go with it. `fate` is that of the resource's own stack.
    fn add_removal(
        &self,
        old: Side<'_>,
        planned: &PlannedResource,
        fate: Fate,
        is_guessed: bool,
        steps: &mut Vec<Step>,
        report: &mut Report,
    ) {
        let policy = policy(planned, "DeletionPolicy");
        let mut step = Step {
            before: old.version(planned),
            fate: if is_retained(policy.as_deref()) { Fate::Retained } else { fate },
            has_final_snapshot: policy.map_or(planned.r#type.starts_with("AWS::RDS::"), |policy| policy == "Snapshot"),
            ..self.step(old, planned, ChangeAction::Delete)
        };
        step.is_guessed |= is_guessed;
        if planned.r#type == NESTED_STACK {
            if let Some(nested) = self.old(&format!("{}-{}", old.outline.name, planned.logical_id)) {
                for inner in &nested.outline.planned {
                    self.add_removal(nested, inner, step.fate, step.is_guessed, steps, report);
                }
            } else if step.fate != Fate::Retained {
                let cause =
                    "The update removes a nested stack whose template isn't a local file, and which may hold data.";
                report.add(change::not_checked(step.resource.clone(), cause));
            }
        }
        steps.push(step);
    }

    /// A refusal belongs to the update only if both versions of the resource can be created from nothing.
    fn examine_refusal(&self, step: &Step, old: Option<Side<'_>>, new: Side<'_>, report: &mut Report) {
        let logical_id = &step.resource.logical_id;
        let Some((blame, message)) = new.record.refusals.get(logical_id) else { return };
        let others = [self.fresh.records.get(&new.outline.name), old.map(|old| old.record)];
        if others.iter().flatten().any(|record| record.refusals.contains_key(logical_id)) || step.breaks_a_limit() {
            return;
        }
        // The unknown values didn't keep the resource from being created, so only a refusal that names one can be due to them.
        let mut failures = new.record.failures.get(logical_id).into_iter().flatten();
        let is_certain = match failures.find(|failure| failure.message == *message).and_then(|one| one.origin.as_ref())
        {
            Some(Origin::Aws) => true,
            Some(Origin::Given(Premise::Resource(id))) => self.updated.doubts.is_registered(id),
            _ => *blame == Blame::Template,
        };
        if is_certain {
            step.report(report, step.refusal(message));
        } else {
            let cause =
                format!("Drydock can't update {}: {}.", describe(&step.resource), message.trim_end_matches('.'));
            report.add(change::not_checked(step.resource.clone(), cause));
        }
    }

    /// A new resource can stand for the same thing as one that the cleanup deletes afterwards.
    fn examine_twins(&self, steps: &[Step], report: &mut Report) {
        let calls = |outline: &Outline, resource: &StackResource| {
            dry::deletion_calls(self.updated.query(), &outline.id, resource)
        };
        let mut deleted = BTreeMap::new();
        for step in steps.iter().filter(|step| step.action == ChangeAction::Delete) {
            let Some(old) = self.old(&step.resource.stack) else { continue };
            let Some(resource) = old.outline.resources.get(&step.resource.logical_id) else { continue };
            deleted.extend(calls(old.outline, resource).into_iter().map(|call| (call, step)));
        }
        for step in steps.iter().filter(|step| step.action == ChangeAction::Create && !deleted.is_empty()) {
            let Some(outline) = self.updated.stacks.iter().find(|one| one.name == step.resource.stack) else {
                continue;
            };
            let Some(resource) = outline.resources.get(&step.resource.logical_id) else { continue };
            let Some(old) = calls(outline, resource).iter().find_map(|call| deleted.get(call).copied()) else {
                continue;
            };
            let (name, old_name) = (&step.resource.logical_id, &old.resource.logical_id);
            let cause =
                format!("{name} stands for the same thing as {old_name}, which still exists when {name} is created.");
            let draft = if dry::is_exclusive(&step.type_name) {
                TWIN.would_fail(step.resource.clone(), cause)
                    .symptom("The creation is refused, and the update is rolled back.")
            } else if old.fate == Fate::Retained {
                continue;
            } else {
                TWIN.hint(step.resource.clone(), cause)
                    .symptom("Either the creation is refused, or the cleanup undoes it.")
            };
            step.report(
                report,
                draft.fix(format!("Keep the logical id {old_name}, or rename it with a stack refactor.")),
            );
        }
    }
}

/// The refusals and the doubts that follow from the declarations alone, whether or not the resource could be created.
fn examine_declaration(step: &Step, earlier: Option<&PlannedResource>, report: &mut Report) {
    let Some(earlier) = earlier else { return };
    let kind = dry::resource_type(&ALL, &step.type_name);
    let clash = kind.and_then(|kind| dry::clashing_name(kind, &step.before.properties, &step.after.properties));
    let may_replace =
        |name: &&str| if kind.is_some() { dry::may_replace(&step.type_name, name) } else { *name != "Tags" };
    let undecided: Vec<&str> = step.causes.iter().map(String::as_str).filter(may_replace).collect();
    if earlier.r#type != step.type_name {
        let draft = step.refusal("Update of resource type is not permitted").fix("Give the resource a new logical id.");
        step.report(report, draft);
    } else if step.action == ChangeAction::Replace && clash.is_some() {
        let causes = step.causes.join(" and ");
        let draft = step
            .refusal("CloudFormation cannot update a stack when a custom-named resource requires replacing")
            .evidence(format!("The change of {causes} needs a new resource."))
            .fix(format!("Keep the earlier {causes}, or give the resource another name."));
        step.report(report, draft);
    } else if step.action == ChangeAction::Update && holds_data(&step.type_name) && !undecided.is_empty() {
        let cause = format!(
            "Drydock doesn't know whether the change of {} replaces {}, which holds data.",
            undecided.join(" and "),
            describe(&step.resource)
        );
        report.add(change::not_checked(step.resource.clone(), cause));
    }
}
