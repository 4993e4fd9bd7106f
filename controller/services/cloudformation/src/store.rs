//! The documents of stacks: their names, how they are found, and how rounds and events are stored.

use std::io::{Read as _, Write as _};

use drydock_kit::Origin;
use drydock_kit::resources::{items, text};
use drydock_kit::table::write_by_name;
use drydock_kit::{Apply, AwsError, ClockShift, Document, Keys, Millis, SCHEMA_KEPT_DATA, Scope, State};
use drydock_model::reasons::missing_stack;
use serde_json::{Value, json};

use crate::proto::state::{
    Stack, StackCall, StackCallResult, StackChangeSet, StackDrift, StackEvent, StackPlan, StackResource, StackRound,
};
use crate::types::NESTED_STACK;
use crate::{invalid, json};

/// Events of a stack. The oldest event is dropped.
const EVENTS_MAX: u64 = 2_500;
/// Deleted stacks of a region that can still be described. The oldest is forgotten.
const DELETED_MAX: usize = 200;
/// Larger data isn't inflated.
const INFLATED_BYTES_MAX: u64 = 32 * 1_024 * 1_024;

pub(crate) const REVIEW: &str = "REVIEW_IN_PROGRESS";
pub(crate) const CREATING: &str = "CREATE_IN_PROGRESS";
pub(crate) const ROLLING_BACK: &str = "ROLLBACK_IN_PROGRESS";
pub(crate) const UPDATING: &str = "UPDATE_IN_PROGRESS";
pub(crate) const CLEANING: &str = "UPDATE_COMPLETE_CLEANUP_IN_PROGRESS";
pub(crate) const REVERTING: &str = "UPDATE_ROLLBACK_IN_PROGRESS";
pub(crate) const CLEANING_REVERTED: &str = "UPDATE_ROLLBACK_COMPLETE_CLEANUP_IN_PROGRESS";
pub(crate) const IMPORTING: &str = "IMPORT_IN_PROGRESS";
pub(crate) const IMPORTED: &str = "IMPORT_COMPLETE";
pub(crate) const UNDOING_IMPORT: &str = "IMPORT_ROLLBACK_IN_PROGRESS";
pub(crate) const IMPORT_UNDONE: &str = "IMPORT_ROLLBACK_COMPLETE";
pub(crate) const DELETING: &str = "DELETE_IN_PROGRESS";
pub(crate) const DELETED: &str = "DELETE_COMPLETE";

pub(crate) fn deflate(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::DeflateEncoder::new(Vec::new(), flate2::Compression::default());
    // Writing to memory can't fail.
    encoder.write_all(bytes).and_then(|()| encoder.finish()).unwrap_or_default()
}

pub(crate) fn inflate(bytes: &[u8]) -> Vec<u8> {
    let mut plain = Vec::new();
    flate2::read::DeflateDecoder::new(bytes)
        .take(INFLATED_BYTES_MAX)
        .read_to_end(&mut plain)
        .map(|_| plain)
        .unwrap_or_default()
}

pub(crate) fn inflate_text(bytes: &[u8]) -> String {
    String::from_utf8(inflate(bytes)).unwrap_or_default()
}

impl Document for Stack {
    const KIND: &'static str = "cloudformation:stack";
    const KEYS: Option<Keys<Self>> = Some(|stack| {
        let own = if stack.status == DELETED {
            format!("deleted {:020}", stack.deleted_at)
        } else {
            format!("name {}", stack.name)
        };
        let exports = stack
            .outputs
            .iter()
            .filter(|one| !one.export_name.is_empty())
            .map(|one| format!("export {}", one.export_name));
        exports.chain(stack.imports.iter().map(|name| format!("import {name}"))).chain([own]).collect()
    });

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.due(&mut self.started_at);
        shift.past(&mut self.last_event_at);
        if self.monitored_until > 0 {
            shift.due(&mut self.monitored_until);
        }
    }
}

impl Document for StackResource {
    const KIND: &'static str = "cloudformation:resource";
    const KEYS: Option<Keys<Self>> = Some(|resource| {
        let mark = resource.is_placeholder.then(|| crate::skipped::KEY.to_owned());
        [resource.physical_id.clone()].into_iter().chain(mark).collect()
    });

    fn shift_times(&mut self, shift: &ClockShift) {
        self.step.iter_mut().for_each(|step| shift.due(&mut step.started_at));
    }
}

impl Document for StackCallResult {
    const KIND: &'static str = "cloudformation:result";

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.due(&mut self.at);
    }
}

impl Document for StackChangeSet {
    const KIND: &'static str = "cloudformation:change-set";
    const KEYS: Option<Keys<Self>> = Some(|set| vec![set.id.clone()]);
}

impl Document for StackPlan {
    const KIND: &'static str = "cloudformation:plan";
}

impl Document for StackCall {
    const KIND: &'static str = "cloudformation:call";
}

impl Document for StackEvent {
    const KIND: &'static str = "cloudformation:event";
}

impl Document for StackDrift {
    const KIND: &'static str = "cloudformation:drift";
}

impl StackResource {
    /// The name within the stack's documents.
    pub(crate) fn key(&self) -> String {
        format!("{}/{:06}", self.logical_id, self.serial)
    }
}

impl Stack {
    /// The cause of the latest operation's failure.
    pub(crate) fn first_failure(&self, state: &State, scope: &Scope) -> Option<String> {
        let mut events = state.documents_from::<StackEvent>(scope, &self.path(""), "").map(|(_, event)| event);
        let is_bad = |status: &str| status.ends_with("_FAILED") || status.ends_with("ROLLBACK_IN_PROGRESS");
        let found = events.find(|event| event.operation_id == self.operation_id && is_bad(&event.status));
        found.map(|event| format!("{}: {}", event.logical_id, event.reason))
    }

    /// A stack by its name, unless it was deleted, or by its ARN.
    pub(crate) fn find(state: &State, scope: &Scope, name: &str) -> Option<Self> {
        match name.split_once(":stack/") {
            Some((_, key)) => state.document::<Self>(scope, key).filter(|stack| stack.id == name),
            None => Self::by(state, scope, "name", name).pop(),
        }
    }

    pub(crate) fn named(state: &State, scope: &Scope, name: &str) -> Result<Self, AwsError> {
        Self::find(state, scope, name).ok_or_else(|| invalid(Origin::missing(&name), missing_stack(name)))
    }

    /// The stacks with a `name`, an `export` or an `import`.
    pub(crate) fn by(state: &State, scope: &Scope, relation: &str, name: &str) -> Vec<Self> {
        state.documents_by(scope, &format!("{relation} {name}")).into_iter().map(|(_, stack)| stack).collect()
    }

    pub(crate) fn key(&self) -> &str {
        self.id.split_once(":stack/").unwrap_or_default().1
    }

    /// The name of one of the stack's documents.
    pub(crate) fn path(&self, name: impl std::fmt::Display) -> String {
        format!("{}/{name}", self.key())
    }

    pub(crate) fn is_busy(&self) -> bool {
        self.status.ends_with("_IN_PROGRESS") && self.status != REVIEW
    }

    pub(crate) fn plan_by_number(&self, state: &State, scope: &Scope, number: u32) -> StackPlan {
        state.document(scope, &self.path(number)).unwrap_or_default()
    }

    /// The plan that the stack has, or is moving to.
    pub(crate) fn current_plan(&self, state: &State, scope: &Scope) -> StackPlan {
        self.plan_by_number(state, scope, if self.status.contains("_ROLLBACK") { self.plan } else { self.target })
    }

    /// The description, the parameters, the tags and the topics, also of a deleted stack.
    pub(crate) fn summary(&self, state: &State, scope: &Scope) -> Value {
        if self.status == DELETED { json(&self.final_summary) } else { json(&self.current_plan(state, scope).summary) }
    }

    /// The resources that haven't been replaced.
    pub(crate) fn resources(&self, state: &State, scope: &Scope) -> Vec<StackResource> {
        state.documents::<StackResource>(scope, &self.path("")).into_iter().filter(|one| !one.is_retired).collect()
    }

    /// Changes the status, and returns the event that says so.
    pub(crate) fn enter(&mut self, status: &str, reason: &str) -> StackEvent {
        (self.status, self.reason, self.pass) = (status.to_owned(), reason.to_owned(), self.pass + 1);
        (self.interruption, self.monitored_until) = (String::new(), 0);
        let (logical_id, physical_id) = (self.name.clone(), self.id.clone());
        StackEvent {
            logical_id,
            physical_id,
            r#type: NESTED_STACK.to_owned(),
            status: status.to_owned(),
            reason: reason.to_owned(),
            ..StackEvent::default()
        }
    }

    /// Stores the stack with its new events.
    pub(crate) fn store(mut self, apply: &mut Apply<'_>, events: &[StackEvent]) {
        let options = json(&self.options);
        for event in events {
            // Clients tell events apart by their ids, which contain the time.
            self.last_event_at = apply.now.max(self.last_event_at + 1);
            let (token, operation_id) = (text(&options["ClientRequestToken"]), self.operation_id.clone());
            let has_aws_id = apply.schema >= SCHEMA_KEPT_DATA;
            let event = StackEvent { at: self.last_event_at, token, operation_id, has_aws_id, ..event.clone() };
            apply.put_document(apply.scope, &self.path(format_args!("{:012}", self.events)), &event);
            if let Some(oldest) = self.events.checked_sub(EVENTS_MAX) {
                apply.remove_document::<StackEvent>(apply.scope, &self.path(format_args!("{oldest:012}")));
            }
            self.events += 1;
            items(&options["NotificationARNs"]).iter().for_each(|topic| self.publish(apply, topic, &event));
        }
        if self.status == DELETED {
            self.deleted_at = apply.now;
            let is_upgraded = apply.schema >= SCHEMA_KEPT_DATA;
            self.close_change_sets(apply, |set| is_upgraded && set.is_executed);
            if is_upgraded {
                self.final_summary = self.current_plan(apply.state, apply.scope).summary;
            }
            self.remove_all::<StackDrift>(apply, "");
        }
        let is_needed = |name: &str| {
            self.status != DELETED && [self.plan, self.target].iter().any(|number| self.path(number) == name)
        };
        for name in apply
            .state
            .names_of(apply.scope, &self.path(""), |_: &StackPlan| true)
            .iter()
            .filter(|name| !is_needed(name))
        {
            apply.remove_document::<StackPlan>(apply.scope, name);
        }
        apply.put_document(apply.scope, self.key(), &self);
        if self.status == DELETED {
            forget_oldest(apply);
        }
    }

    /// Keeps the descriptions of some change sets, which can no longer be executed, and removes the other change sets.
    pub(crate) fn close_change_sets(&self, apply: &mut Apply<'_>, is_kept: impl Fn(&StackChangeSet) -> bool) {
        let sets = apply.state.documents::<StackChangeSet>(apply.scope, &self.path(""));
        self.remove_all::<StackChangeSet>(apply, "");
        for mut set in sets.into_iter().filter(is_kept) {
            set.is_obsolete = !set.is_executed;
            set.plan =
                set.plan.map(|plan| StackPlan { body: plan.body, summary: plan.summary, ..StackPlan::default() });
            apply.put_document(apply.scope, &self.path(&set.name), &set);
        }
    }

    pub(crate) fn remove_all<D: Document>(&self, apply: &mut Apply<'_>, prefix: &str) {
        for name in apply.state.names_of(apply.scope, &self.path(prefix), |_: &D| true) {
            apply.remove_document::<D>(apply.scope, &name);
        }
    }

    fn publish(&self, apply: &mut Apply<'_>, topic: &Value, event: &StackEvent) {
        let fields = [
            ("StackId", &self.id),
            ("Timestamp", &iso_time(event.at)),
            ("LogicalResourceId", &event.logical_id),
            ("Namespace", &apply.scope.account),
            ("PhysicalResourceId", &event.physical_id),
            ("ResourceStatus", &event.status),
            ("ResourceStatusReason", &event.reason),
            ("ResourceType", &event.r#type),
            ("StackName", &self.name),
            ("ClientRequestToken", &event.token),
        ]
        .map(|(name, value)| format!("{name}='{value}'\n"));
        let request =
            json!({ "TopicArn": topic, "Subject": "AWS CloudFormation Notification", "Message": fields.concat() });
        // As on AWS, a stack doesn't depend on its notifications.
        drop(write_by_name(apply, "sns", "Publish", &request.to_string()));
    }
}

fn iso_time(at: Millis) -> String {
    drydock_kit::timestamp(at).to_string()
}

fn forget_oldest(apply: &mut Apply<'_>) {
    let deleted: Vec<&str> =
        apply.state.keys_from::<Stack>(apply.scope, "deleted ", "").map(|(_, name)| name).collect();
    let oldest = deleted
        .first()
        .filter(|_| deleted.len() > DELETED_MAX)
        .and_then(|name| apply.state.document::<Stack>(apply.scope, name));
    if let Some(stack) = oldest {
        stack.remove_all::<StackChangeSet>(apply, "");
        stack.remove_all::<StackEvent>(apply, "");
        apply.remove_document::<Stack>(apply.scope, stack.key());
    }
}

/// The timer's version check guarantees that the stack hasn't changed since the leader worked the round out.
pub(crate) fn store_round(apply: &mut Apply<'_>, round: &StackRound) -> Result<(), AwsError> {
    let mut stack = round.stack.clone().ok_or_else(|| invalid(Origin::Machine, "The round has no stack."))?;
    for name in &round.finished {
        stack.remove_all::<StackCallResult>(apply, &format!("{name}/"));
    }
    for name in &round.removed {
        apply.remove_document::<StackResource>(apply.scope, &stack.path(name));
    }
    for resource in &round.put {
        apply.put_document(apply.scope, &stack.path(resource.key()), resource);
    }
    for call in &round.calls {
        apply.put_document(
            &Scope { region: call.region.clone(), account: apply.scope.account.clone() },
            &call.name,
            call,
        );
        stack.calls += 1;
    }
    stack.store(apply, &round.events);
    Ok(())
}
