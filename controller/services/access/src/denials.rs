//! The requests of tasks that their roles didn't allow. There is one record for each task definition family, role and action, so a busy
//! task causes one write. Stacks, schedules, rules and state machines have such records too.

use drydock_kit::{Actor, Apply, Document, SCHEMA_KEPT_DATA, State};
use drydock_state::DefinitionKey;
use drydock_state::row::TaskRow;

use crate::roles::is_among;
use crate::{Denial, GLOBAL, Trust};

/// When there are more records, the oldest is dropped.
const DENIALS_MAX: usize = 2_000;
/// The only actions that a closed cluster lets a task use without permission. Other actions would give any task, and so any agent, the
/// secrets, logs and images of all tasks. Rules deliver within their entry unless the action is enforced, so a change for
/// `events:PutEvents`, `lambda:InvokeFunction`, `sns:Publish` or `sqs:SendMessage` needs a schema.
const TOLERATED: &str = "cloudwatch:Get* cloudwatch:ListMetrics cloudwatch:PutMetricData dynamodb:DeleteItem dynamodb:GetItem \
    dynamodb:BatchGetItem dynamodb:BatchWriteItem dynamodb:ConditionCheckItem dynamodb:UpdateItem \
    dynamodb:PutItem events:PutEvents servicediscovery:Discover* sns:Publish sqs:ChangeMessageVisibility sqs:DeleteMessage sqs:GetQueue* \
    sqs:ReceiveMessage sqs:SendMessage xray:GetSampling* xray:PutTelemetryRecords xray:PutTraceSegments";

impl Document for Denial {
    const KIND: &'static str = "task-roles:denial";
}

/// Whether a task is refused an action that its role doesn't allow.
#[must_use]
pub fn is_enforced(state: &State, action: &str) -> bool {
    let trust = Trust::of(state);
    trust.task_role_mode(state) == "enforce" || (trust.required && !is_among(action, TOLERATED))
}

/// The task role of a task definition, or an empty text.
#[must_use]
pub fn definition_role<'a>(state: &'a State, definition: &DefinitionKey) -> &'a str {
    state.definition(definition).map_or("", |row| row.document.task_role_arn())
}

/// The role of a task, or an empty text.
#[must_use]
pub fn task_role<'a>(state: &'a State, task: &'a TaskRow) -> &'a str {
    let overridden = task.launch.overrides.as_ref().and_then(|all| all.task_role_arn.as_deref());
    overridden.unwrap_or_else(|| definition_role(state, &task.definition))
}

/// The [`Denial::subject`] of tasks with this definition and role.
#[must_use]
pub fn subject(state: &State, definition: &DefinitionKey, role: &str) -> String {
    let family = definition.daemon_family().unwrap_or(&definition.family);
    subject_of_family(state.scope(definition.scope).map_or("", |scope| &scope.region), family, role)
}

/// Like [`subject`], for a task definition family of a region.
#[must_use]
pub fn subject_of_family(region: &str, family: &str, role: &str) -> String {
    format!("{region} {family} {role} ")
}

/// A stack, a schedule, a rule or a state machine, with the role that limits its calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Automation<'a> {
    /// Its ARN.
    pub source: &'a str,
    /// The role's ARN or name.
    pub role: &'a str,
    /// An earlier release stored it, which checked no permissions.
    pub is_earlier: bool,
}

impl<'a> Automation<'a> {
    /// The start of the subjects of all automation.
    pub const SUBJECTS: &'static str = "automation:";

    /// `None` if no role limits the actor.
    #[must_use]
    pub fn of(actor: &'a Actor) -> Option<Self> {
        Some(Self { source: &actor.source, role: actor.limiting_role()?, is_earlier: actor.creator.is_empty() })
    }

    /// The [`Denial::subject`].
    #[must_use]
    pub fn subject(&self) -> String {
        let origin = if self.is_earlier { "earlier" } else { "current" };
        format!("{}{origin} {} {:.2048} ", Self::SUBJECTS, self.source, self.role)
    }

    /// The reverse of [`Self::subject`].
    #[must_use]
    pub fn parse(subject: &'a str) -> Option<Self> {
        let (origin, rest) = subject.strip_prefix(Self::SUBJECTS)?.split_once(' ')?;
        let (source, role) = rest.strip_suffix(' ')?.split_once(' ')?;
        Some(Self { source, role, is_earlier: origin == "earlier" })
    }

    /// Whether it keeps running in every mode, because no administrator has opted in yet.
    #[must_use]
    pub fn is_exempt(&self, state: &State) -> bool {
        self.is_earlier && !Trust::of(state).includes_earlier_automation()
    }
}

/// The records of a subject. The role may have been corrected since.
#[must_use]
pub fn list(state: &State, subject: &str) -> Vec<Denial> {
    state.documents(&GLOBAL, subject)
}

/// The record of one action.
#[must_use]
pub fn find(state: &State, subject: &str, action: &str) -> Option<Denial> {
    state.document(&GLOBAL, &[subject, action].concat())
}

pub(crate) fn record(apply: &mut Apply<'_>, denial: &Denial) {
    let mut stored = Denial { at: apply.now, ..denial.clone() };
    if apply.schema < SCHEMA_KEPT_DATA {
        stored.context.clear();
    }
    apply.put_document(&GLOBAL, &[&*denial.subject, &denial.action].concat(), &stored);
    if apply.state.count_documents::<Denial>(&GLOBAL, "") > DENIALS_MAX {
        let oldest = apply.state.documents_from::<Denial>(&GLOBAL, "", "").min_by_key(|(_, denial)| denial.at);
        let name = oldest.map(|(name, _)| name.to_owned()).unwrap_or_default();
        apply.remove_document::<Denial>(&GLOBAL, &name);
    }
}
