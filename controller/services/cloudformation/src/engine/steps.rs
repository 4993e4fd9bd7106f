//! One resource's step: what it has to do, and how its handler's result becomes a status and an event.

use std::cell::RefCell;

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::resources::{Purpose, Report, ResourceType, Run, Stop, entries, items};
use drydock_kit::{Registry, refused};
use drydock_model::reasons::StackNotice;
use prost::Message as _;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::values::Values;
use super::{Round, calls, failures};
use crate::drift::{Actual, Attached};
use crate::proto::state::resource_step::Action;
use crate::proto::state::{PlannedResource, ResourceStep, StackEvent, StackResource};
use crate::schema::{Schema, UnknownProperty};
use crate::store::{
    CLEANING_REVERTED, IMPORTED, IMPORTING, REVERTING, ROLLING_BACK, UNDOING_IMPORT, UPDATING, inflate_text,
};
use crate::template::Problem;
use crate::{adoption, changes, deferred, json, ordering, placeholder, skipped, types};

/// A resource whose properties are larger fails.
const PROPERTIES_BYTES_MAX: usize = 96 * 1_024;
/// An event leaves out larger properties, and cuts a longer reason.
const EVENT_TEXT_BYTES_MAX: usize = 4_096;
const SUFFIX_CHARS: usize = 12;

/// `STACK-LOGICAL_ID-SUFFIX`. Only the first two parts are ever shortened.
pub(crate) fn generated_name(
    kind: &ResourceType,
    stack_id: &str,
    resource: &StackResource,
    operation_id: &str,
) -> String {
    let digest = Sha256::digest(format!("{stack_id} {} {operation_id}", resource.key()));
    let letters = digest
        .iter()
        .take(SUFFIX_CHARS)
        .map(|byte| char::from(b"ABCDEFGHJKLMNPQRSTUVWXYZ23456789"[usize::from(byte % 32)]));
    let (stack, room) = (stack_id.split('/').nth(1).unwrap_or_default(), kind.name_chars_max - SUFFIX_CHARS - 2);
    let stack = format!("{stack:.*}", room.saturating_sub(resource.logical_id.len()).max(room / 2));
    let stack = stack.trim_end_matches('-');
    let name = format!("{stack}-{:.*}-{}", room - stack.len(), resource.logical_id, letters.collect::<String>());
    if kind.is_lower_case { name.to_ascii_lowercase() } else { name }
}

impl Round<'_> {
    pub(super) fn values(&self) -> Values<'_> {
        Values {
            query: self.query,
            stack_id: &self.stack.id,
            home_region: &self.plan.home_region,
            find: Box::new(|name, _| self.current(name)),
        }
    }

    pub(super) fn located(&self, problem: &Problem) -> String {
        problem.clone().traced(&self.plan.origins).with_line(&inflate_text(&self.plan.body))
    }

    pub(super) fn kind(&self, name: &str) -> Option<&'static ResourceType> {
        types::find(Registry::of(self.query.state), name)
    }

    pub(super) fn save(&mut self, resource: StackResource) {
        self.bytes += resource.encoded_len();
        self.changed.insert(resource.key());
        self.resources.insert(resource.key(), resource);
    }

    pub(super) fn forget(&mut self, key: &str) {
        self.resources.remove(key);
        self.changed.insert(key.to_owned());
    }

    fn announce(&mut self, resource: &mut StackResource, status: &str, reason: &str) {
        let reason = deferred::mask(&reason[..reason.floor_char_boundary(EVENT_TEXT_BYTES_MAX)]);
        (resource.status, resource.reason, resource.updated_at) = (status.to_owned(), reason.clone(), self.query.now);
        let properties = resource.step.as_ref().map_or(&resource.properties, |step| &step.properties);
        let properties =
            if properties.len() > EVENT_TEXT_BYTES_MAX { String::new() } else { deferred::mask(properties) };
        let StackResource { logical_id, physical_id, r#type, status, .. } = resource.clone();
        let event = StackEvent { logical_id, physical_id, r#type, status, reason, properties, ..StackEvent::default() };
        self.bytes += event.encoded_len();
        self.result.events.push(event);
    }

    /// Undoes a replacement of the failed update. The old resource was never touched.
    fn restore(&mut self, logical_id: &str) {
        let old = self.all_of(logical_id).find(|one| one.is_retired && one.born <= self.stack.plan).cloned();
        if let Some((mut old, new)) =
            old.zip(self.current(logical_id).filter(|new| new.born > self.stack.plan).cloned())
        {
            self.save(StackResource { is_retired: true, ..new });
            old.is_retired = false;
            self.announce(&mut old, "UPDATE_COMPLETE", "");
            self.save(old);
        }
    }

    /// Begins to create, update or replace a resource. Returns false if the resource has already failed.
    pub(super) fn begin_put(&mut self, planned: &PlannedResource) -> bool {
        let is_rollback = self.stack.status == REVERTING;
        if is_rollback {
            self.restore(&planned.logical_id);
        }
        let (known, serial) = (
            self.current(&planned.logical_id).cloned(),
            self.all_of(&planned.logical_id).map(|one| one.serial + 1).max(),
        );
        let PlannedResource { logical_id, r#type, attributes, needs, .. } = planned.clone();
        let (pass, born) = (self.stack.pass, if is_rollback { self.stack.plan } else { self.stack.target });
        let new = StackResource {
            logical_id,
            r#type,
            attributes,
            needs,
            pass,
            born,
            serial: serial.unwrap_or(0),
            ..StackResource::default()
        };
        let old = match known {
            Some(never_created) if never_created.physical_id.is_empty() => {
                self.forget(&never_created.key());
                // A replacement that failed without a rollback has left the old resource.
                let replaced = self
                    .all_of(&planned.logical_id)
                    .filter(|one| !one.physical_id.is_empty())
                    .max_by_key(|one| one.serial);
                replaced.map(|one| StackResource { is_retired: false, ..one.clone() })
            }
            Some(known) if is_rollback && self.is_overwritten(&known) => {
                Some(StackResource { is_damaged: true, ..known })
            }
            known => known,
        };
        let is_skipped =
            is_rollback && items(&self.options["ResourcesToSkip"]).contains(&planned.logical_id.as_str().into());
        let is_adoption = !is_rollback && self.plan.adoptions.contains_key(&planned.logical_id);
        let begun = match old.clone() {
            Some(old) if is_skipped => Ok(self.settle(StackResource { is_damaged: false, ..old }, new.clone())),
            Some(old) if self.stack.status == IMPORTING => Ok(self.settle(old, new.clone())),
            None if is_adoption => self.adopt(planned, new.clone()),
            old => self.plan_step(planned, old, new.clone()),
        };
        let key = begun.unwrap_or_else(|reason| {
            let status = if old.is_some() {
                "UPDATE_FAILED"
            } else if is_adoption {
                "IMPORT_FAILED"
            } else {
                "CREATE_FAILED"
            };
            let mut failed = StackResource { pass, ..old.unwrap_or(new) };
            self.announce(&mut failed, status, &reason);
            let key = failed.key();
            self.save(failed);
            key
        });
        self.advance(&key, false);
        self.resources.get(&key).is_some_and(|one| !one.status.ends_with("_FAILED"))
    }

    /// Takes over an existing resource. It is looked up again, because the change set may be old.
    fn adopt(&mut self, planned: &PlannedResource, new: StackResource) -> Result<String, String> {
        let id = &self.plan.adoptions[&planned.logical_id];
        let kind = self.kind(&planned.r#type).ok_or("This release doesn't have the resource's type.")?;
        let properties = self.wanted_properties(planned, kind)?;
        let found = adoption::find(&self.values(), planned, id, &properties)?;
        let found = found.ok_or_else(|| adoption::not_found(planned, id))?;
        let mut resource = StackResource { born: new.born, serial: new.serial, ..found };
        self.announce(&mut resource, IMPORTING, StackNotice::ImportStarted.text());
        self.announce(&mut resource, IMPORTED, StackNotice::ImportCompleted.text());
        Ok(self.settle(resource, new))
    }

    /// Keeps a resource as it is, with the policies and the dependencies of the plan.
    fn settle(&mut self, old: StackResource, new: StackResource) -> String {
        let mut kept = StackResource { attributes: new.attributes, needs: new.needs, pass: new.pass, ..old };
        if kept.status.ends_with("_FAILED") {
            self.announce(&mut kept, "UPDATE_COMPLETE", "");
        }
        let key = kept.key();
        self.save(kept);
        key
    }

    /// Stores the step that brings a resource to its plan, and returns the resource's key.
    fn plan_step(
        &mut self,
        planned: &PlannedResource,
        mut old: Option<StackResource>,
        mut new: StackResource,
    ) -> Result<String, String> {
        let registry = Registry::of(self.query.state);
        new.is_placeholder = self.plan.skips_unsupported && self.kind(&planned.r#type).is_none();
        let kind = new.kind(registry).ok_or("This release doesn't have the resource's type.")?;
        let wanted = self.wanted_properties(planned, kind)?;
        let properties = wanted.to_string();
        let mut step = ResourceStep {
            action: Action::Create.into(),
            properties,
            started_at: self.query.now,
            ..ResourceStep::default()
        };
        let given_name = wanted[kind.name_property].as_str();
        let (mut status, mut reason) = ("CREATE_IN_PROGRESS", "");
        let actual = old.as_ref().map_or(Actual::Unknown, |old| self.actual(old));
        if let Some(deleted) = old.take_if(|_| matches!(actual, Actual::Deleted)) {
            self.forget(&deleted.key());
            reason = "The resource was deleted outside its stack, and is created again.";
        }
        if let Some(mut old) = old {
            let before = json(&old.properties);
            let replaces = old.r#type != planned.r#type
                || old.can_become_real(registry, before != wanted)
                || changes::needs_replacement(kind, &before, &wanted);
            if let (Actual::Modified(properties), false) = (&actual, replaces) {
                old.properties = properties.to_string();
            } else if !replaces && before == wanted && !old.is_damaged && planned.r#type != types::NESTED_STACK {
                return Ok(self.settle(old, new));
            }
            self.objection(if replaces { "Replace" } else { "Modify" }, &old).map_or(Ok(()), Err)?;
            status = "UPDATE_IN_PROGRESS";
            if !replaces {
                step.set_action(Action::Update);
                new = StackResource { attributes: new.attributes, needs: new.needs, pass: new.pass, ..old };
            } else if given_name == Some(&old.name)
                && old.r#type == planned.r#type
                && !old.is_placeholder
                && !types::has_moved(&before, &wanted)
            {
                return Err(format!(
                    "CloudFormation cannot update a stack when a custom-named resource requires replacing. Rename {} and update the stack again.",
                    old.name
                ));
            } else {
                reason = StackNotice::Replacing.text();
                self.save(StackResource { is_retired: true, attributes: new.attributes.clone(), ..old });
            }
        }
        if step.action() == Action::Create {
            self.check_race(planned)?;
            new.name = given_name
                .map_or_else(|| generated_name(kind, &self.stack.id, &new, &self.stack.operation_id), str::to_owned);
        }
        new.step = Some(step);
        self.announce(&mut new, status, reason);
        let key = new.key();
        self.save(new);
        Ok(key)
    }

    fn wanted_properties(&self, planned: &PlannedResource, kind: &ResourceType) -> Result<Value, String> {
        if let Some(problem) = planned.unknown_guard() {
            return Err(self.located(&problem));
        }
        let fitted = self.values().properties(planned, items(&self.summary["Tags"]));
        // A misspelling is also the better explanation for a required property that is missing.
        let is_strict = fitted.is_err()
            || (drydock_kit::fidelity::has_aws_results(self.query.state) && self.stack.status != REVERTING);
        if is_strict && let Some(problem) = planned.misspelling() {
            return Err(self.located(&problem));
        }
        let wanted = fitted.map_err(|problem| self.located(&problem))?;
        if wanted.to_string().len() > PROPERTIES_BYTES_MAX {
            return Err(format!("The resource's properties are larger than {} KiB.", PROPERTIES_BYTES_MAX / 1_024));
        }
        if wanted[kind.name_property].as_str().is_some_and(|name| name.contains(deferred::REFERENCE)) {
            return Err(format!(
                "Drydock must know {} when the operation starts, but it refers to a secret that couldn't be read then.",
                kind.name_property
            ));
        }
        Ok(wanted)
    }

    /// Only a drift-aware update looks at the actual resource.
    fn actual(&self, resource: &StackResource) -> Actual {
        if !self.plan.reverts_drift || self.stack.status != UPDATING {
            return Actual::Unknown;
        }
        Actual::of(&self.values(), resource, &Attached::among(self.resources.values()))
    }

    /// Whether a resource that its service has refused becomes a placeholder, like the resource that it connects.
    fn follows_placeholder(&self, resource: &StackResource, step: &ResourceStep) -> bool {
        let is_skipped = |name: &String| self.current(name).is_some_and(|needed| needed.is_placeholder);
        self.plan.skips_unsupported
            && resource.physical_id.is_empty()
            && skipped::is_link(&resource.r#type)
            && (placeholder::is_placeholder(&step.properties)
                || self.planned(resource).is_some_and(|planned| planned.references().iter().any(is_skipped)))
    }

    fn planned(&self, resource: &StackResource) -> Option<&PlannedResource> {
        self.plan.resources.iter().find(|planned| planned.logical_id == resource.logical_id)
    }

    /// With `like_aws`, a new resource loses a certain race against a new resource that it doesn't depend on.
    fn check_race(&self, planned: &PlannedResource) -> Result<(), String> {
        let Some(exception) = ordering::exception_of_loser(&planned.r#type) else { return Ok(()) };
        if !self.query.state.settings().like_aws || self.stack.status == REVERTING {
            return Ok(());
        }
        let is_new = |name: &str| self.current(name).is_none_or(|resource| resource.born == self.stack.target);
        let mut races = ordering::races(&self.plan.resources).into_iter();
        let Some(race) =
            races.find(|race| race.is_lost && race.resource == planned.logical_id && is_new(&race.awaited))
        else {
            return Ok(());
        };
        let message = race.aws_error(|name| self.current(name).map_or(name, |group| &group.physical_id).to_owned());
        let failure = refused(Aws, exception, message).into();
        Err(failures::reason(&self.stack, &planned.logical_id, &planned.r#type, Action::Create, &failure))
    }

    pub(super) fn begin_delete(&mut self, key: &str) {
        let Some(mut resource) = self.resources.get(key).cloned() else { return };
        let attributes = json(&resource.attributes);
        let is_undoing = matches!(&*self.stack.status, ROLLING_BACK | CLEANING_REVERTED | UNDOING_IMPORT)
            && resource.born > self.stack.plan;
        let has_data = resource.r#type == "AWS::RDS::DBCluster"
            || (resource.r#type == "AWS::RDS::DBInstance"
                && json(&resource.properties)["DBClusterIdentifier"].is_null());
        let policy = match resource.is_retired {
            true => attributes["UpdateReplacePolicy"].as_str().filter(|_| !is_undoing),
            false => attributes["DeletionPolicy"].as_str().or(has_data.then_some("Snapshot")),
        };
        let is_given_up = items(&self.options["RetainResources"]).contains(&resource.logical_id.as_str().into())
            || (self.options["DeletionMode"] == "FORCE_DELETE_STACK" && resource.status == "DELETE_FAILED");
        let is_kept = match policy {
            _ if resource.is_adopted && resource.born > self.stack.plan => true,
            Some("Retain") => !(is_undoing && self.options["RetainExceptOnCreate"] == true),
            Some("RetainExceptOnCreate") => !is_undoing,
            _ => false,
        };
        // A replacement can turn out to be the same resource, as when a policy is put again.
        let is_in_use = resource.is_retired
            && self.current(&resource.logical_id).is_some_and(|new| new.physical_id == resource.physical_id);
        if resource.physical_id.is_empty() || is_in_use || is_kept || is_given_up {
            let status =
                if resource.physical_id.is_empty() || is_in_use { "DELETE_COMPLETE" } else { "DELETE_SKIPPED" };
            self.announce(&mut resource, status, "");
            return self.forget(key);
        }
        if let Some(heir) = self.heir(&resource).or_else(|| self.pass_to_borrower(&resource)) {
            let reason = format!(
                "The resource is kept, because the stack still declares it in {heir}. On AWS, such an update may fail or delete it."
            );
            self.announce(&mut resource, "DELETE_SKIPPED", &reason);
            return self.forget(key);
        }
        let action = if policy == Some("Snapshot") && !is_undoing && resource.status != "CREATE_FAILED" {
            Action::Snapshot
        } else {
            Action::Delete
        };
        resource.pass = self.stack.pass;
        self.announce(&mut resource, "DELETE_IN_PROGRESS", "");
        resource.step =
            Some(ResourceStep { action: action.into(), started_at: self.query.now, ..ResourceStep::default() });
        self.save(resource);
        self.advance(key, false);
    }

    /// Runs a step's handler. Returns its result and its report, and whether any of its calls has taken effect.
    fn run_handler(&self, resource: &StackResource, step: &ResourceStep) -> (Result<(), Stop>, Report, bool) {
        let (results, stored) = (calls::results(&self.query, &self.stack, resource), json(&resource.properties));
        let (purpose, properties, before) = match step.action() {
            Action::Update => {
                (if resource.is_damaged { Purpose::Repair } else { Purpose::Update }, json(&step.properties), stored)
            }
            Action::Delete => (Purpose::Delete, stored, Value::Null),
            Action::Snapshot => (Purpose::Snapshot, stored, Value::Null),
            _ => (Purpose::Create, json(&step.properties), Value::Null),
        };
        let values = self.values();
        let kind = resource.kind(Registry::of(self.query.state));
        let mut policies = json(&resource.attributes);
        // Machines find their cluster in this metadata. AWS doesn't fail a stack for a mistake in it.
        if let Some(init) = policies.pointer_mut("/Metadata/AWS::CloudFormation::Init")
            && let Ok(evaluated) = values.evaluate(init)
        {
            *init = evaluated;
        }
        let journal = |operation: &str, request: &Value| {
            // A twin may have taken over a part of the resource, such as a policy's copy in one of its roles.
            if purpose == Purpose::Delete && self.owner(resource, &calls::digest(operation, request)).is_some() {
                return Some((step.started_at, Ok(Value::Null)));
            }
            calls::look_up(&self.query, &results, operation, request)
        };
        let run = Run {
            purpose,
            before: &before,
            policies: &policies,
            started_at: step.started_at,
            signals: step.signals.len(),
            is_first: results.is_empty(),
            journal: &journal,
            report: RefCell::new(super::values::report(resource)),
            ..values.reading(resource, &properties)
        };
        let result = match kind {
            _ if !step.failure_signal.is_empty() => {
                Err(Stop::failed(Aws, format!("Received FAILURE signal with UniqueId {}", step.failure_signal)))
            }
            Some(kind) if matches!(purpose, Purpose::Delete | Purpose::Snapshot) => (kind.delete)(&run),
            Some(kind) => kind.deploy(&run),
            None => Err(Stop::failed(Gap, "This release doesn't have the resource's type.")),
        };
        if resource.physical_id.is_empty()
            && let Some(refusal) = self.clash(resource, &run.id())
        {
            return (Err(Stop::Failed(refusal)), Report::default(), false);
        }
        (result, run.report.into_inner(), results.values().any(|result| result.exception.is_empty()))
    }

    /// Continues a resource's step, if it has one. With `cancel`, a step that isn't finished fails.
    pub(super) fn advance(&mut self, key: &str, cancel: bool) {
        let Some((before, step)) = self.resources.get(key).and_then(|one| Some((one.clone(), one.step.clone()?)))
        else {
            return;
        };
        let (result, report, has_acted) = self.run_handler(&before, &step);
        let values = if report.attributes.is_empty() {
            String::new()
        } else {
            Value::Object(report.attributes.clone()).to_string()
        };
        let (mut resource, status) =
            (StackResource { physical_id: report.id.clone(), values, ..before.clone() }, before.status.clone());
        if before.physical_id.is_empty() && !resource.physical_id.is_empty() {
            self.announce(&mut resource, &status, StackNotice::Initiated.text());
        }
        let verb = status.split('_').next().unwrap_or_default();
        let outcome = match result {
            Err(Stop::Call(..) | Stop::Wait(_)) if cancel => {
                let notice =
                    if verb == "CREATE" { StackNotice::CreationCancelled } else { StackNotice::UpdateCancelled };
                Some(Err(notice.text().to_owned()))
            }
            Err(Stop::Call(operation, request)) => self.ask(&mut resource, &operation, &request).err().map(Err),
            Err(Stop::Wait(why)) => {
                if !why.is_empty() && why != resource.reason && why.len() <= EVENT_TEXT_BYTES_MAX {
                    self.announce(&mut resource, &status, &deferred::mask(&why));
                }
                None
            }
            Err(Stop::Failed(refusal))
                if !resource.is_placeholder && !has_acted && self.follows_placeholder(&resource, &step) =>
            {
                resource.is_placeholder = true;
                let reason = format!("The resource refers to a placeholder, and is skipped too: {}", refusal.message);
                self.announce(&mut resource, &status, &reason);
                None
            }
            Err(Stop::Failed(refusal)) => Some(Err(failures::reason(
                &self.stack,
                &resource.logical_id,
                &resource.r#type,
                step.action(),
                &refusal,
            ))),
            Ok(()) => Some(Ok(self.note(&mut resource, &step, &report))),
        };
        if let Some(outcome) = outcome {
            if verb != "DELETE" && (outcome.is_ok() || has_acted || step.action() == Action::Create) {
                (resource.properties, resource.is_damaged) = (step.properties, outcome.is_err());
            }
            resource.step = None;
            self.result.finished.push(key.to_owned());
            let (ending, reason) = outcome.map_or_else(|reason| ("FAILED", reason), |note| ("COMPLETE", note));
            self.announce(&mut resource, &format!("{verb}_{ending}"), &reason);
        }
        if resource.status == "DELETE_COMPLETE" {
            self.forget(key);
        } else if resource != before {
            self.save(resource);
        }
    }

    fn ask(&mut self, resource: &mut StackResource, operation: &str, request: &Value) -> Result<(), String> {
        let sent = crate::respelled(operation, request);
        let (mut call, dropped) = calls::new(&self.query, &self.stack, &self.plan, resource, operation, &sent)?;
        // The handler finds the result by its own request.
        call.name = self.stack.path(format_args!("{}/{}", resource.key(), calls::digest(operation, request)));
        resource.step.iter_mut().for_each(|step| step.dropped.extend(dropped.iter().cloned()));
        self.bytes += call.encoded_len();
        self.result.calls.push(call);
        Ok(())
    }

    /// Tells the user about the parts of a finished step that have no effect, and keeps them for `drydock check`.
    fn note(&self, resource: &mut StackResource, step: &ResourceStep, report: &Report) -> String {
        let Some(kind) = resource
            .kind(Registry::of(self.query.state))
            .filter(|_| matches!(step.action(), Action::Create | Action::Update))
        else {
            return report.remark.clone();
        };
        if resource.is_placeholder {
            return kind.note.to_owned();
        }
        let (before, after, tags) = (json(&resource.properties), json(&step.properties), &Schema::of(kind.name).tags);
        let is_stack_s = |name: &String| {
            name == tags && after[name].as_array().is_some_and(|own| own.len() == items(&self.summary["Tags"]).len())
        };
        let unused = entries(&after).filter(|(name, value)| {
            **value != before[name] && !report.used.contains(*name) && *name != kind.name_property && !is_stack_s(name)
        });
        let ignored: Vec<String> = unused.map(|(name, _)| name.clone()).chain(step.dropped.iter().cloned()).collect();
        resource.ignored.retain(|name| !after[name].is_null() && after[name] == before[name]);
        resource.ignored.extend(ignored.iter().cloned());
        resource.ignored.sort();
        resource.ignored.dedup();
        let unknown = self.planned(resource).map(PlannedResource::unknown_properties).unwrap_or_default();
        let ignored =
            (!ignored.is_empty()).then(|| format!("Drydock ignores these properties: {}.", ignored.join(", ")));
        let notes = [kind.note.to_owned(), report.remark.clone(), ignored.unwrap_or_default()];
        let notes = notes.into_iter().chain(unknown.iter().map(UnknownProperty::sentence));
        notes.filter(|note| !note.is_empty()).collect::<Vec<_>>().join(" ")
    }
}
