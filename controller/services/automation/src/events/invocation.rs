//! Invocations of targets, with their retries and failures. Queues, topics, buses and functions get an event within its entry, unless
//! their permission is enforced. Any other call needs the leader, so it waits as a document whose timer makes the call.

use drydock_kit::Origin;
use drydock_kit::proto::state::RecordedResource;
use drydock_kit::shares::Budget;
use drydock_kit::table::rows::set;
use drydock_kit::table::{self, Answered};
use drydock_kit::{
    Actor, Apply, ClockShift, Document, Keys, Lineage, Millis, Next, Outcome, Query, Reading, Refusal, Registry,
    SCHEMA_FAIR_STORES, SCHEMA_KEPT_DATA, Timed, ask_permission, functions, refused,
};
use drydock_model::reasons::EcsRefusal;
use serde_json::{Value, json};

use super::targets::{self, Kind};
use super::{DEFAULT_BUS, RULES, bus};
use crate::proto::state::{Ancestry, Invocation, InvocationBacklog, Trigger};
use crate::resource::{Fields as _, render};

/// Waiting invocations of one rule or schedule, and the bytes of all waiting invocations of a region. Further invocations fail.
const PENDING_MAX: u64 = 1_000;
const BACKLOG: Budget = Budget { limit: 32 << 20 };
/// The wait before a retry starts at a second, and doubles up to this time.
const RETRY_MAX_MS: Millis = 5 * 60_000;
/// With this tag on a rule or a schedule group, no task starts while an earlier task of the rule or the schedule is still there.
const SKIP_TAG: &str = "drydock:skip-if-running";
const FAILED: &str = "Drydock Invocation Failed";
/// Marks, in an ancestry, that the event was forwarded from another bus.
const FORWARDED: &str = "forwarded";
/// The operation of an invocation that waits for permission to forward its event. No universal target can have this name.
const FORWARD: &str = "forward";
/// The exceptions for which a rule's dead letter has the code `NO_PERMISSIONS`. A schedule's has the exception itself.
const DENIALS: [&str; 3] = ["AccessDenied", "AccessDeniedException", "AuthorizationErrorException"];
/// The exceptions after which an invocation is retried.
const TEMPORARY: [&str; 9] = [
    "ExecutionLimitExceeded",
    "InternalServerError",
    "NoCapacity",
    "OverLimit",
    "ServerException",
    "ServiceUnavailableException",
    "ThrottledException",
    "ThrottlingException",
    "TooManyRequestsException",
];

/// Why a target is invoked.
#[derive(Clone, Copy)]
pub(crate) struct Cause<'a> {
    /// The name in the state, and the ARN, of the rule or the schedule.
    pub(crate) trigger: &'a str,
    pub(crate) arn: &'a str,
    pub(crate) ancestry: &'a Ancestry,
    /// The time of the event, from which its age counts.
    pub(crate) at: Millis,
}

impl Cause<'_> {
    pub(super) fn is_schedule(&self) -> bool {
        !self.trigger.starts_with(RULES)
    }
}

impl Document for Trigger {
    const KIND: &'static str = "events:trigger";
    const KEYS: Option<Keys<Self>> = Some(super::loops::keys);

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.due(&mut self.allowance_full_at);
        for at in [&mut self.looped_at, &mut self.throttled_at].into_iter().filter(|at| **at > 0) {
            shift.past(at);
        }
    }
}

impl Document for Invocation {
    const KIND: &'static str = "events:invocation";

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.due(&mut self.next_at);
        shift.due(&mut self.expires_at);
    }
}

impl Document for InvocationBacklog {
    const KIND: &'static str = "events:backlog";
}

pub(crate) fn update_trigger(apply: &mut Apply<'_>, name: &str, change: impl FnOnce(&mut Trigger)) {
    if let Some(mut trigger) = apply.state.document(apply.scope, name) {
        change(&mut trigger);
        apply.put_document(apply.scope, name, &trigger);
    }
}

/// Creates the trigger of a rule or a schedule that exists. Otherwise removes the trigger with its waiting invocations.
pub(crate) fn keep_trigger(apply: &mut Apply<'_>, name: &str, exists: bool) {
    match apply.state.document::<Trigger>(apply.scope, name) {
        None if exists => apply.put_document(apply.scope, name, &Trigger::default()),
        Some(_) if !exists => {
            let waiting = apply.state.documents_from::<Invocation>(apply.scope, &format!("{name}\0"), "");
            let waiting: Vec<_> = waiting.map(|(name, invocation)| (name.to_owned(), invocation)).collect();
            waiting.iter().for_each(|(name, invocation)| invocation.remove(apply, name));
            apply.remove_document::<Trigger>(apply.scope, name);
        }
        _ => {}
    }
}

/// Calls another service's table without rendering and parsing the request.
fn send(apply: &mut Apply<'_>, service: &str, operation: &str, request: &Value) -> Answered {
    let found = Registry::of(apply.state)
        .table(service)
        .and_then(|table| Some((table, table.operation(operation)?.in_schema(apply.schema)?)));
    let (service, operation) = found
        .ok_or_else(|| refused(Origin::missing(&service), "NO_RESOURCE", format!("There is no service {service}.")))?;
    table::write(apply, service, &operation, set(request.clone()))
}

fn refusal(exception: &str, message: impl Into<String>) -> Refusal {
    Refusal { exception: exception.to_owned(), message: message.into() }
}

/// Invokes a target with an input, or records why there is no input.
pub(crate) fn invoke(
    apply: &mut Apply<'_>,
    cause: Cause<'_>,
    target: &Value,
    creator: String,
    input: Result<String, String>,
    event: &Value,
) {
    let (policy, dead_letter_arn) = (&target["RetryPolicy"], target["DeadLetterConfig"].text("Arn").to_owned());
    let dead_letter = match &input {
        _ if dead_letter_arn.is_empty() => String::new(),
        Ok(input) if cause.is_schedule() || apply.schema >= SCHEMA_FAIR_STORES => input.clone(),
        _ => render(event.clone()),
    };
    let mut invocation = Invocation {
        trigger: cause.trigger.to_owned(),
        source_arn: cause.arn.to_owned(),
        target_arn: target.text("Arn").to_owned(),
        target_id: target.text("Id").to_owned(),
        expires_at: cause.at + Millis::from(policy.count("MaximumEventAgeInSeconds").unwrap_or(86_400)) * 1_000,
        retries_max: policy.count("MaximumRetryAttempts").unwrap_or(185).into(),
        ancestry: Some(Ancestry {
            triggers: cause.ancestry.triggers.iter().cloned().chain([cause.trigger.to_owned()]).collect(),
        }),
        dead_letter_arn,
        dead_letter,
        role: if apply.schema >= SCHEMA_KEPT_DATA { target.text("RoleArn").to_owned() } else { String::new() },
        creator,
        ..Invocation::default()
    };
    let begun = match input {
        Ok(_) if invocation.expires_at < apply.now => {
            Err(refusal("SKIPPED", "The due time was missed by more than the maximum event age."))
        }
        Ok(input) => {
            let lineage = invocation.ancestry.as_ref().map(Ancestry::lineage);
            apply.caused_by(lineage, |apply| invocation.begin(apply, cause, target, &input, event))
        }
        Err(why) => Err(refusal("SKIPPED", why)),
    };
    match begun {
        Ok(true) => invocation.succeed(apply),
        Ok(false) => invocation.enqueue(apply),
        Err(why) => invocation.retry_or_fail(apply, &why),
    }
}

impl Invocation {
    /// Sets the call, and makes the call if it needs no leader. Returns whether the target has been invoked.
    fn begin(
        &mut self,
        apply: &mut Apply<'_>,
        cause: Cause<'_>,
        target: &Value,
        input: &str,
        event: &Value,
    ) -> Result<bool, Refusal> {
        let unsupported =
            || refusal("NO_RESOURCE", "Drydock can't invoke a target of this kind, or in another region or account.");
        let kind = Kind::of(target.text("Arn"), apply.scope)
            .filter(|kind| kind.is_released() || apply.schema >= SCHEMA_KEPT_DATA);
        let kind = kind.ok_or_else(unsupported)?;
        let is_immediate = kind.immediate_action().is_some_and(|action| self.clear_delivery(apply, action));
        let (service, operation, request) = match &kind {
            Kind::Bus(bus) if is_immediate => return self.forward(apply, bus, event).map(|()| true),
            Kind::Bus(_) => ("events", FORWARD, event.clone()),
            Kind::Queue(name) => {
                let group = targets::with_paths(&target["SqsParameters"]["MessageGroupId"], event);
                (
                    "sqs",
                    "SendMessage",
                    set(json!({ "QueueName": name, "MessageBody": input, "MessageGroupId": group })).into(),
                )
            }
            Kind::Topic => ("sns", "Publish", json!({ "TopicArn": self.target_arn, "Message": input })),
            Kind::Function => (
                "lambda",
                "Invoke",
                json!({ "FunctionName": self.target_arn, "InvocationType": "Event", "Payload": input }),
            ),
            Kind::StateMachine => ("stepfunctions", "StartExecution", self.execution(apply, input, event)),
            Kind::Stream => ("kinesis", "PutRecord", targets::put_into_stream(target, cause, input, event)),
            Kind::DeliveryStream(name) => ("firehose", "PutRecord", targets::put_into_delivery_stream(name, input)),
            Kind::Pipeline(name) => ("codepipeline", "StartPipelineExecution", targets::start_pipeline(name, input)),
            Kind::Task if overlaps(apply, cause, target) => {
                return Err(refusal("SKIPPED", "The run was skipped, because the previous task is still there."));
            }
            Kind::Task => (
                "ecs",
                "RunTask",
                targets::run_task(target, cause, input, event).map_err(|why| refusal("INVALID_JSON", why))?,
            ),
            Kind::LogGroup(group) => {
                let request = targets::put_log_events(target, cause, group, input);
                let group = apply.state.log_group(apply.scope, group);
                self.lacks_stream =
                    group.and_then(|group| apply.state.log_stream(&group.key, request.text("logStreamName"))).is_none();
                ("logs", "PutLogEvents", request)
            }
            Kind::Any(service, operation) => {
                let request =
                    serde_json::from_str(input).map_err(|error| refusal("INVALID_JSON", error.to_string()))?;
                (*service, &**operation, targets::in_spelling_of(service, request))
            }
        };
        let result = match kind {
            _ if !is_immediate => Ok(false),
            Kind::Queue(_) | Kind::Topic | Kind::Stream | Kind::DeliveryStream(_) => {
                send(apply, service, operation, &request).map(|_| true)
            }
            Kind::Function => functions::send_event(apply, &self.target_arn, input).map(|()| true),
            _ => Ok(false),
        };
        if !matches!(result, Ok(true)) {
            (self.service, self.operation, self.request) = (service.to_owned(), operation.to_owned(), render(request));
        }
        Ok(result?)
    }

    /// The request of StartExecution. A rule's execution is named after its event.
    fn execution(&self, apply: &mut Apply<'_>, input: &str, event: &Value) -> Value {
        let mut request = json!({ "stateMachineArn": self.target_arn, "input": input });
        if apply.schema >= SCHEMA_KEPT_DATA && self.trigger.starts_with(RULES) {
            request["name"] = format!("{:.36}_{}", event.text("id"), apply.ids.uuid()).into();
        }
        request
    }

    /// As on AWS, an event that came from another bus isn't forwarded again.
    fn forward(&self, apply: &mut Apply<'_>, name: &str, event: &Value) -> Result<(), Refusal> {
        let mut ancestry = self.ancestry.clone().unwrap_or_default();
        if !bus::exists(apply, name) {
            return Err(refusal("NO_RESOURCE", format!("Event bus {name} does not exist.")));
        }
        if ancestry.triggers.iter().rev().nth(1).is_some_and(|previous| previous == FORWARDED) {
            return Err(refusal("THIRD_ACCOUNT_HOP_DETECTED", "An event from another bus can't be forwarded again."));
        }
        ancestry.triggers.extend(self.trigger.starts_with(RULES).then(|| FORWARDED.to_owned()));
        bus::publish(apply, name, event, &ancestry);
        Ok(())
    }

    fn bytes(&self) -> u64 {
        prost::Message::encoded_len(self) as u64
    }

    /// A delivery that only waits for permission is quickly done, so a burst of them may exceed [`PENDING_MAX`]. It leaves room for its
    /// dead letters, and both leave room for other rules.
    fn has_room(&self, apply: &Apply<'_>, pending: u64, backlog_bytes: u64) -> bool {
        let is_delivery = Kind::of(&self.target_arn, apply.scope).is_some_and(|kind| kind.immediate_action().is_some());
        // A rule's invocations have similar sizes, and adding them up would decode its whole backlog.
        let own_bytes = (pending + 1) * self.bytes();
        let is_small = apply.schema >= SCHEMA_FAIR_STORES
            && pending < PENDING_MAX
            && BACKLOG.fits_reserve(own_bytes, backlog_bytes);
        if is_small {
            true
        } else if self.is_dead_letter {
            backlog_bytes <= BACKLOG.limit * 7 / 8
        } else if is_delivery && self.retries == 0 {
            backlog_bytes <= BACKLOG.limit / 2
        } else {
            pending < PENDING_MAX && backlog_bytes <= BACKLOG.limit
        }
    }

    fn enqueue(self, apply: &mut Apply<'_>) {
        let pending = apply.state.document::<Trigger>(apply.scope, &self.trigger).map_or(0, |trigger| trigger.pending);
        let bytes = apply.state.document::<InvocationBacklog>(apply.scope, "").unwrap_or_default().bytes + self.bytes();
        if !self.has_room(apply, pending, bytes) {
            if apply.schema >= SCHEMA_KEPT_DATA {
                let now = apply.now;
                update_trigger(apply, &self.trigger, |trigger| trigger.throttled_at = now);
            }
            return self.fail(apply, &refusal("THROTTLING", "Too many invocations are waiting."), None);
        }
        apply.put_document(apply.scope, "", &InvocationBacklog { bytes });
        update_trigger(apply, &self.trigger, |trigger| trigger.pending += 1);
        let name =
            format!("{}\0{:016x}{pending:04x}{:.8}", self.trigger, apply.state.applied_index(), apply.ids.hex32());
        apply.put_document(apply.scope, &name, &self);
    }

    fn remove(&self, apply: &mut Apply<'_>, name: &str) {
        apply.remove_document::<Self>(apply.scope, name);
        let backlog = apply.state.document::<InvocationBacklog>(apply.scope, "").unwrap_or_default();
        apply.put_document(apply.scope, "", &InvocationBacklog { bytes: backlog.bytes.saturating_sub(self.bytes()) });
        update_trigger(apply, &self.trigger, |trigger| trigger.pending = trigger.pending.saturating_sub(1));
    }

    fn succeed(&self, apply: &mut Apply<'_>) {
        update_trigger(apply, &self.trigger, |trigger| trigger.successes += 1);
    }

    fn note_problem(&self, apply: &mut Apply<'_>, why: &Refusal) {
        let now = apply.now;
        update_trigger(apply, &self.trigger, |trigger| {
            (trigger.problem, trigger.problem_at) = (format!("{:.1000}", why.message), now)
        });
    }

    fn retry_or_fail(mut self, apply: &mut Apply<'_>, why: &Refusal) {
        self.next_at = apply.now + apply.state.settings().shortened((1_000 << self.retries.min(16)).min(RETRY_MAX_MS));
        if !is_temporary(why, apply.schema) {
            self.fail(apply, why, None);
        } else if self.retries >= self.retries_max {
            self.fail(apply, why, Some("MaximumRetryAttempts"));
        } else if self.next_at > self.expires_at {
            self.fail(apply, why, Some("MaximumEventAgeInSeconds"));
        } else {
            self.note_problem(apply, why);
            Self { retries: self.retries + 1, ..self }.enqueue(apply);
        }
    }

    fn send_dead_letter(&self, apply: &mut Apply<'_>, request: Value) {
        let letter = Self {
            trigger: self.trigger.clone(),
            source_arn: self.source_arn.clone(),
            target_arn: self.dead_letter_arn.clone(),
            service: "sqs".to_owned(),
            operation: "SendMessage".to_owned(),
            // As on AWS, only a schedule uses its role for dead letters.
            role: if self.trigger.starts_with(RULES) { String::new() } else { self.role.clone() },
            creator: self.creator.clone(),
            is_dead_letter: true,
            ..Self::default()
        };
        if letter.clear_delivery(apply, "sqs:SendMessage") {
            // Nothing more can be done if the dead-letter queue is gone too.
            drop(send(apply, "sqs", "SendMessage", &request));
        } else {
            Self { request: render(request), ..letter }.enqueue(apply);
        }
    }

    /// Forwards the event for which the leader has given permission.
    fn forward_stored(&self, apply: &mut Apply<'_>) -> Result<(), Refusal> {
        let event = serde_json::from_str(&self.request)
            .map_err(|_| refusal("INVALID_JSON", "The event is nested too deeply."))?;
        match Kind::of(&self.target_arn, apply.scope) {
            Some(Kind::Bus(bus)) => self.forward(apply, bus, &event),
            _ => Err(refusal("NO_RESOURCE", "The target isn't an event bus.")),
        }
    }

    /// Counts the failure, sends the dead letter, and publishes an event, unless such an event has caused the invocation.
    fn fail(self, apply: &mut Apply<'_>, why: &Refusal, exhausted: Option<&str>) {
        if self.is_dead_letter {
            return;
        }
        self.note_problem(apply, why);
        update_trigger(apply, &self.trigger, |trigger| trigger.failures += 1);
        if let Some(Kind::Queue(queue)) = Kind::of(&self.dead_letter_arn, apply.scope) {
            let is_rule = self.trigger.starts_with(RULES);
            let source = if is_rule { "RULE_ARN" } else { "SCHEDULE_ARN" };
            let is_denied = is_rule && apply.schema >= SCHEMA_FAIR_STORES && DENIALS.contains(&why.exception.as_str());
            let code = if is_denied { "NO_PERMISSIONS" } else { why.exception.as_str() };
            let texts = set(json!({
                source: self.source_arn, "TARGET_ARN": self.target_arn, "ERROR_CODE": code, "ERROR_MESSAGE": why.message,
                "EXHAUSTED_RETRY_CONDITION": exhausted, "RETRY_ATTEMPTS": self.retries.to_string(),
            }));
            let given = texts.into_iter().filter(|(_, text)| text != "");
            let attributes: Value =
                given.map(|(name, text)| (name, json!({ "DataType": "String", "StringValue": text }))).collect();
            let request =
                json!({ "QueueUrl": queue, "MessageBody": self.dead_letter, "MessageAttributes": attributes });
            self.send_dead_letter(apply, request);
        }
        if self.ancestry.as_ref().is_none_or(|ancestry| !ancestry.has(FAILED, 1)) {
            let detail = json!({ "targetArn": self.target_arn, "errorCode": why.exception, "errorMessage": why.message, "retryAttempts": self.retries });
            let event = bus::envelope(apply, "drydock", FAILED, &[&self.source_arn], detail, apply.now);
            bus::publish(apply, DEFAULT_BUS, &event, &Ancestry { triggers: vec![FAILED.to_owned()] });
        }
    }
}

fn is_temporary(why: &Refusal, schema: u32) -> bool {
    if schema >= SCHEMA_FAIR_STORES {
        // ECS has no exception of its own for a cluster without instances.
        return TEMPORARY.contains(&why.exception.as_str())
            || EcsRefusal::of(&why.message) == Some(EcsRefusal::NoInstances);
    }
    // Entries of earlier schemas keep their effect, although it rests on parts of names.
    let parts = [
        "Throttl",
        "Unavailable",
        "OverLimit",
        "Server",
        "Capacity",
        "TooManyRequests",
        "ExecutionLimit",
        "Throughput",
    ];
    parts.iter().any(|part| why.exception.contains(part)) || why.message.contains("No Container Instances")
}

/// Whether a run must be skipped because of [`SKIP_TAG`].
fn overlaps(apply: &Apply<'_>, cause: Cause<'_>, target: &Value) -> bool {
    let (state, scope) = (&*apply.state, apply.scope);
    let tagged = if cause.is_schedule() { crate::scheduler::group_of(cause.trigger) } else { cause.trigger.to_owned() };
    if state
        .document::<RecordedResource>(scope, &tagged)
        .is_none_or(|row| row.tags.get(SKIP_TAG).is_none_or(|value| value != "true"))
    {
        return false;
    }
    let Ok(cluster) = Query::new(state, scope).cluster(Some(target.text("Arn"))) else { return false };
    // A task has an ancestry until it stops.
    let is_own = |id: String| {
        state
            .document::<Ancestry>(scope, &id)
            .is_some_and(|own| own.triggers.last().is_some_and(|name| name == cause.trigger))
    };
    let mut waiting = state.documents_from::<Invocation>(scope, &format!("{}\0", cause.trigger), "");
    waiting.any(|(_, earlier)| earlier.target_id == target.text("Id"))
        || state.tasks_started_by(cluster.id, &targets::started_by(cause)).any(|task| is_own(task.key.to_string()))
}

impl Timed for Invocation {
    fn next(&self, _: &str, query: &Query<'_>) -> Next {
        if query.now < self.next_at {
            return Next::At(self.next_at);
        }
        let operation = if self.lacks_stream { "CreateLogStream" } else { &self.operation };
        if operation == FORWARD {
            return ask_permission();
        }
        let mut request: Value = serde_json::from_str(&self.request).unwrap_or_default();
        // The stored request names the queue as SQS's table does, and not as AWS's model does.
        if let Some(Kind::Queue(queue)) = Kind::of(&self.target_arn, query.scope) {
            request["QueueUrl"] = queue.into();
        }
        Next::call(&self.service, operation, request)
    }

    fn owner<'a>(&'a self, _: &'a str) -> &'a str {
        &self.trigger
    }

    fn actor(&self, query: &Query<'_>) -> Option<Actor> {
        let action = if self.operation == FORWARD {
            Some("events:PutEvents")
        } else if query.state.settings().like_aws {
            // The leader needs the target's ARN in order to consult the target's own policy.
            Kind::of(&self.target_arn, query.scope).and_then(|kind| kind.immediate_action())
        } else {
            None
        };
        let permission = action.map(|action| (action.to_owned(), self.target_arn.clone()));
        Some(Actor { permission, ..self.current_actor(query) })
    }

    fn lineage(&self, _: &Query<'_>) -> Option<Lineage> {
        self.ancestry.as_ref().map(Ancestry::lineage)
    }

    fn complete(mut self, name: &str, apply: &mut Apply<'_>, result: Result<&Outcome, &Refusal>) {
        self.remove(apply, name);
        match result {
            // If the stream couldn't be created, PutLogEvents says why.
            _ if self.lacks_stream => Self { lacks_stream: false, ..self }.enqueue(apply),
            _ if self.is_dead_letter => {}
            Ok(_) if self.operation == FORWARD => match self.forward_stored(apply) {
                Ok(()) => self.succeed(apply),
                Err(why) => self.fail(apply, &why, None),
            },
            Ok(Outcome::Tasks(tasks, failures)) => {
                let ancestry = self.ancestry.clone().unwrap_or_default();
                tasks.iter().for_each(|task| apply.put_document(apply.scope, &task.key.to_string(), &ancestry));
                let mut request = set(serde_json::from_str(&self.request).unwrap_or_default());
                let missing = (request.count("count").unwrap_or(1) as usize).saturating_sub(tasks.len());
                let Some(failure) = failures.first().filter(|_| missing > 0) else { return self.succeed(apply) };
                request.insert("count".to_owned(), json!(missing));
                self.request = render(request.into());
                self.retry_or_fail(
                    apply,
                    &refusal("NoCapacity", format!("A task couldn't be placed: {}", failure.reason())),
                );
            }
            Ok(_) => self.succeed(apply),
            Err(why) => self.retry_or_fail(apply, why),
        }
    }
}

/// Reports the counts of each rule that has fired.
pub(crate) fn measure(query: &Query<'_>, report: &mut dyn FnMut(Reading<'_>)) {
    for (name, trigger) in
        query.state.documents_from::<Trigger>(query.scope, RULES, "").filter(|(_, trigger)| trigger.firings > 0)
    {
        let (bus, rule) = name[RULES.len()..].split_once('\0').unwrap_or_default();
        let dimensions = &[("RuleName", rule), ("EventBusName", bus)][..if bus == DEFAULT_BUS { 1 } else { 2 }];
        let counters = &[
            ("TriggeredRules", trigger.firings),
            ("Invocations", trigger.successes + trigger.failures),
            ("FailedInvocations", trigger.failures),
        ];
        report(Reading { namespace: "AWS/Events", dimensions, counters, ..Reading::default() });
    }
}
