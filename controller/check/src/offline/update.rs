//! Updates the stacks of a deployment in memory, with the handlers of a real stack. Like CloudFormation, it creates before it deletes. The
//! cleanup isn't performed, because a failure there doesn't roll an update back.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_cloudformation::Outline;
use drydock_cloudformation::dry::{self, Creation};
use drydock_cloudformation::proto::state::{PlannedResource, StackResource};
use drydock_kit::AwsError;
use drydock_kit::resources::ResourceType;
use serde_json::Value;

use super::record::{Difference, Record};
use super::stack::StackRun;
use super::steps::Versions;
use super::{Deployment, Names, Stack};
use crate::Report;
use crate::change::{Change, EXPORT_IN_USE, may_be_equal};
use crate::locate::locate_resources;
use crate::report::doubt;

/// The stacks before an update, by their names.
pub(super) struct Earlier(BTreeMap<String, (Outline, Record)>);

impl Earlier {
    pub(super) fn stack(&self, name: &str) -> Option<&(Outline, Record)> {
        self.0.get(name)
    }

    pub(super) fn stacks(&self) -> impl Iterator<Item = &(Outline, Record)> {
        self.0.values()
    }
}

impl Deployment {
    /// Updates a copy of this deployment, and judges the transition.
    ///
    /// `fresh` has the same `stacks`, deployed into an empty account. What fails there too is a mistake of the new version, and not of the
    /// update. `importers` has the stacks that import each export, if a cluster can tell.
    ///
    /// # Errors
    /// A template isn't well-formed.
    pub fn update(
        &self,
        stacks: &[Stack],
        fresh: &Self,
        importers: Option<&BTreeMap<String, Vec<String>>>,
    ) -> Result<Change, AwsError> {
        let mut updated = self.clone();
        let mut records = std::mem::take(&mut updated.records);
        let with_record = |outline: Outline| {
            let record = records.remove(&outline.name)?;
            Some((outline.name.clone(), (outline, record)))
        };
        let earlier =
            Arc::new(Earlier(std::mem::take(&mut updated.stacks).into_iter().filter_map(with_record).collect()));
        updated.earlier = Some(earlier.clone());
        updated.unknowns.clone_from(&fresh.unknowns);

        let mut report = Report::default();
        for stack in stacks {
            let first = updated.stacks.len();
            updated.deploy(stack)?;
            for outline in &updated.stacks[first..] {
                updated.examine_exports(&earlier, outline, importers, &mut report);
            }
        }
        let steps = Versions { earlier: &earlier, updated: &updated, fresh }.steps(&mut report);
        let mut change = Change::of(&steps, report);

        let account = updated.account();
        crate::locate(&account, &mut change.findings);
        let located = locate_resources(&account, change.resources_mut().map(|resource| resource.clone()).collect());
        change.resources_mut().zip(located).for_each(|(resource, located)| *resource = located);
        for names in [Names::of(&updated), Names::of(self)] {
            change.findings.iter_mut().for_each(|finding| names.rewrite(finding));
        }
        Ok(change)
    }

    /// The stacks that haven't been updated yet still have their earlier imports.
    fn examine_exports(
        &self,
        earlier: &Earlier,
        outline: &Outline,
        importers: Option<&BTreeMap<String, Vec<String>>>,
        report: &mut Report,
    ) {
        let Some(((_, before), after)) = earlier.stack(&outline.name).zip(self.records.get(&outline.name)) else {
            return;
        };
        // An output that is missing may only be the result of a mistake.
        if !after.is_compiled || !after.broken.is_empty() || after.refusals.contains_key("") {
            return;
        }
        for (name, old) in &before.exports {
            let (verb, is_guessed) = match after.exports.get(name) {
                Some(new) if new == old => continue,
                Some(new) => ("changes", may_be_equal(old, new)),
                None => (
                    "removes",
                    after.exports.keys().any(|new| !before.exports.contains_key(new) && may_be_equal(name, new)),
                ),
            };
            let imports = |(other, record): &&(Outline, Record)| {
                self.records.get(&other.name).unwrap_or(record).imports.contains(name)
            };
            let checked = earlier.stacks().filter(imports).map(|(other, _)| other.name.as_str());
            let known = importers.and_then(|all| all.get(name)).into_iter().flatten().map(String::as_str);
            let users = Vec::from_iter(checked.chain(known).collect::<BTreeSet<_>>()).join(" and ");
            let stack = self.itself(outline);
            let fix = "Keep the export as it is until no deployed stack imports it.";
            if !users.is_empty() {
                let mut draft = EXPORT_IN_USE
                    .would_fail(stack, format!("The update {verb} the export {name}, which {users} still imports."))
                    .symptom("The update is rolled back, because the export \"is in use\".")
                    .fix(fix);
                if is_guessed {
                    doubt(&mut draft.0);
                }
                report.add(draft);
            } else if importers.is_none() && !is_guessed {
                let cause = format!("The update {verb} the export {name}, which fails if another stack imports it.");
                report.add(EXPORT_IN_USE.hint(stack, cause).fix(fix));
            }
        }
    }
}

impl StackRun<'_> {
    /// Creates a resource, or else keeps, updates or replaces the one that the earlier version has.
    pub(super) fn run_handler(
        &mut self,
        planned: &PlannedResource,
        kind: &ResourceType,
        properties: &Value,
    ) -> Creation {
        let logical_id = &planned.logical_id;
        let Some(earlier) = self.deployment.earlier.clone() else {
            return dry::create(self.deployment, &self.outline.id, logical_id, kind, properties);
        };
        let old = earlier.stack(&self.outline.name).and_then(|(outline, record)| {
            let resource = outline.resources.get(logical_id).filter(|old| old.r#type == planned.r#type)?;
            Some((resource, record.properties.get(logical_id)?))
        });
        let creation = match old.zip(self.record.properties.get(logical_id).cloned()) {
            Some(((old, before), after)) => self.change(old, kind, [before, &after], properties),
            None => dry::create(self.deployment, &self.outline.id, logical_id, kind, properties),
        };
        self.record.failures.entry(logical_id.clone()).or_default().extend(creation.refusal.clone());
        creation
    }

    /// After a refusal, the dependents go on with the old resource, so that they cause no refusals of their own.
    fn change(
        &mut self,
        old: &StackResource,
        kind: &ResourceType,
        [before, after]: [&Value; 2],
        properties: &Value,
    ) -> Creation {
        let stack_id = &self.outline.id;
        let kept = |refusal| Creation { resource: old.clone(), refusal };
        let creation = match Difference::between(kind.name, before, after) {
            Difference::None => return kept(None),
            // The steps report the clash.
            Difference::Replacing(_) if dry::clashing_name(kind, before, after).is_some() => return kept(None),
            Difference::InPlace(_) => dry::update(self.deployment, stack_id, old, kind, properties),
            Difference::Replacing(_) => {
                let deletion =
                    dry::is_deleted_first(kind.name).then(|| dry::delete(self.deployment, stack_id, old, kind));
                let refused = deletion.filter(|deletion| deletion.refusal.is_some());
                refused.unwrap_or_else(|| dry::replace(self.deployment, stack_id, old, kind, properties))
            }
        };
        if creation.refusal.is_some() { kept(creation.refusal) } else { creation }
    }
}
