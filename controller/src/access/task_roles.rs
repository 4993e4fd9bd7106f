//! Holds the requests of tasks to their roles and to their resources' policies, and remembers the missing permissions for `explain`.

use std::sync::Arc;

use drydock_access::roles::is_among;
use drydock_access::{Change, Denial, Trust, agents, denials, members};
use drydock_check::Account;
use drydock_check::permissions::{Attempt, first_lack};
use drydock_kit::Query;
use drydock_kit::authorization::Permission;
use drydock_model::account_settings;
use drydock_model::arn::{Scope, short_name};
use drydock_policy::Context;
use drydock_proto::control::MissingPermission;
use drydock_proto::raft::{Measurements, ObservedCall};
use drydock_service_io::host::caller::{Caller, Rights};
use drydock_state::{DefinitionKey, State, TaskKey};

use super::authorization::Objection;
use crate::core::Core;
use crate::limits::{AUDIT_TEXT_CHARS_MAX, DENIAL_KEYS_BYTES_MAX, MISSING_PERMISSIONS_SHOWN_MAX};

/// A permission that is still being missed is recorded again after this time.
const DENIAL_RENEWAL_MS: u64 = 3_600_000;
/// IAM's limit on an ARN. A request for a longer resource isn't remembered.
const OBSERVED_RESOURCE_BYTES_MAX: usize = 2_048;
/// All that a task without a role may do, in every mode: use applications' data, and report on itself. On AWS it could do nothing, but
/// local projects rely on made-up keys.
const WITHOUT_ROLE: &str = "cloudwatch:Get* cloudwatch:ListMetrics cloudwatch:PutMetricData dynamodb:* ecs:DescribeClusters \
    ecs:DescribeServices ecs:ListClusters ecs:ListServices events:PutEvents \
    firehose:PutRecord* kinesis:* kms:Decrypt kms:DescribeKey kms:Encrypt kms:GenerateDataKey* kms:GenerateMac kms:GenerateRandom \
    kms:GetPublicKey kms:Sign kms:Verify* lambda:InvokeFunction logs:CreateLogGroup logs:CreateLogStream logs:DescribeLogGroups \
    logs:DescribeLogStreams logs:PutLogEvents logs:PutRetentionPolicy s3:* servicediscovery:Discover* ses:CreateEmailIdentity \
    ses:GetAccount ses:GetSendQuota ses:Send* ses:Verify* sns:* sqs:* sts:* xray:GetSampling* xray:PutTelemetryRecords \
    xray:PutTraceSegments";

fn needs_role(role: &str, action: &str) -> bool {
    role.is_empty() && !is_among(action, WITHOUT_ROLE)
}

/// The caller for a task's credentials. `None` if there is no such task.
pub(crate) fn caller(core: &Core, scope: Scope, task_arn: &str) -> Option<Caller> {
    let state = &core.view.now().state;
    let task = agents::task_of(state, task_arn)?;
    let role = Some(short_name(denials::task_role(state, task))).filter(|role| !role.is_empty()).unwrap_or("none");
    Some(Caller { rights: Rights::Task(task.key), ..Caller::of_role(scope, role, &format!("{:032x}", task.key.id)) })
}

/// The caller on a connection that an agent relays for a task. `claim` is what the request's unverified key says.
///
/// A task with a role may have assumed another role, or have an IAM user's key, and then has those policies. Its id stays in the name
/// of its session. Only STS, which grants nothing, sees the claim itself.
pub(crate) fn relayed_caller(core: &Core, task_arn: &str, claim: Caller, service: &str) -> Caller {
    let state = &core.view.now().state;
    let Some((row, task)) = agents::task_of(state, task_arn).zip(caller(core, claim.scope.clone(), task_arn)) else {
        let rights = Rights::Nothing("the task no longer exists");
        return Caller { rights, ..Caller::named(claim.scope, task_arn.to_owned()) };
    };
    if service == "sts" && claim.principal != account_settings::root(&claim.scope) {
        return claim;
    }
    if !matches!(claim.rights, Rights::Claimed(_)) || denials::task_role(state, row).is_empty() {
        return task;
    }
    let is_session = claim.principal.contains(":assumed-role/");
    let principal = if is_session { format!("{}@{:032x}", claim.principal, row.key.id) } else { task.principal };
    Caller { principal, ..claim }
}

/// The secret access key of a task, until the task stops or its instance is deregistered.
pub(crate) fn secret(core: &Core, task_arn: &str) -> Option<String> {
    let state = &core.view.now().state;
    let task = agents::task_of(state, task_arn).filter(|task| !task.is_stopped())?;
    let instance = state.instance(task.instance_key()?).filter(|row| members::is_active(row))?;
    Some(drydock_tls::derive(core.agent_secret(&instance.info.token).ok()?.as_bytes(), task_arn))
}

/// Why a task's request is refused. `None` if its role allows the request, or if the lack is only reported.
pub(super) fn objection(core: &Core, task: TaskKey, permission: &Permission) -> Option<Objection> {
    let state = &core.view.now().state;
    let Some(task) = state.task(task) else { return Some(Objection::because("the task no longer exists")) };
    let role = denials::task_role(state, task);
    let mut keys = permission.live_keys();
    // A task calls for itself, and its session has no tags of its own.
    keys.set("aws:ViaAWSService", "false");
    for prefix in ["aws:CalledVia", "aws:SourceArn", "aws:SourceAccount", "aws:PrincipalTag/"] {
        keys.complete(prefix);
    }
    observe(core, state.region_of(task.key.cluster), &task.definition.family, permission, &keys);
    objection_to_role(core, role, denials::subject(state, &task.definition, role), permission, &keys).or_else(|| {
        needs_role(role, permission.action_in_policies())
            .then(|| Objection::because("the task has no role; give its task definition a taskRoleArn"))
    })
}

/// Remembers a task's request for rehearsals, and tells the other controllers.
fn observe(core: &Core, region: &str, family: &str, permission: &Permission, keys: &Context) {
    let action = permission.action_in_policies();
    let now_ms = core.clock.now_ms();
    let resources = permission.resources.iter().filter(|resource| resource.len() <= OBSERVED_RESOURCE_BYTES_MAX);
    let news = resources.filter(|resource| core.access.calls.is_news(region, family, action, resource, now_ms));
    let calls: Vec<ObservedCall> = news
        .map(|resource| ObservedCall {
            region: region.to_owned(),
            family: family.to_owned(),
            action: action.to_owned(),
            resource: resource.clone(),
            context: keys.to_record(DENIAL_KEYS_BYTES_MAX),
        })
        .collect();
    if !calls.is_empty() {
        core.access.calls.take(&calls, now_ms);
        let core = core.arc();
        tokio::spawn(async move { core.host().broadcast(&Measurements { calls, ..Default::default() }).await });
    }
}

/// Like [`objection`], for any user of a role. A missing permission is recorded under `subject`.
pub(super) fn objection_to_role(
    core: &Core,
    role: &str,
    subject: String,
    permission: &Permission,
    keys: &Context,
) -> Option<Objection> {
    let state = &core.view.now().state;
    let action = permission.action_in_policies();
    let is_enforced = denials::is_enforced(state, action);
    if action == "sts:GetCallerIdentity" || (!is_enforced && Trust::of(state).task_role_mode(state) == "off") {
        return None;
    }
    let account = Account::new(Query::at(state, &core.scope, core.clock.now_ms()));
    let (resource, lack) = first_lack(&account, role, permission, keys)?;
    let is_known = denials::find(state, &subject, action).is_some_and(|known| {
        known.at + DENIAL_RENEWAL_MS > core.clock.now_ms()
            && Attempt::recorded(&known, &Context::from_record(&known.context)).lack(&account, role).is_some()
    });
    if !is_known {
        let resource = resource.chars().filter(|letter| !letter.is_control()).take(AUDIT_TEXT_CHARS_MAX).collect();
        let context = keys.to_record(DENIAL_KEYS_BYTES_MAX);
        tokio::spawn(remember(core.arc(), Denial { subject, action: action.to_owned(), resource, at: 0, context }));
    }
    lack.is_refused.then(|| Objection { resource: Some(resource.to_owned()), message_ending: lack.message_ending })
}

/// A failure is dropped, because the task's next request tries again.
async fn remember(core: Arc<Core>, denial: Denial) {
    if let Ok(_turn) = core.access.denial_writes.try_acquire() {
        drop(core.change_access(&Caller::root(core.scope.clone()), Change::Deny(denial)).await);
    }
}

/// The permissions that tasks with this definition and role have needed, and that the role still lacks.
pub(crate) fn missing(state: &State, scope: &Scope, definition: &DefinitionKey, role: &str) -> Vec<MissingPermission> {
    still_missing(state, scope, role, denials::list(state, &denials::subject(state, definition, role)))
}

pub(super) fn still_missing(state: &State, scope: &Scope, role: &str, recorded: Vec<Denial>) -> Vec<MissingPermission> {
    if recorded.is_empty() {
        return Vec::new();
    }
    let account = Account::new(Query::new(state, scope));
    let is_off = Trust::of(state).task_role_mode(state) == "off";
    let still_missing = recorded.into_iter().filter_map(|denial| {
        let lack = Attempt::recorded(&denial, &Context::from_record(&denial.context)).lack(&account, role)?;
        let enforced = lack.is_refused || needs_role(role, &denial.action);
        (enforced || !is_off).then(|| MissingPermission {
            action: denial.action,
            resource: denial.resource,
            role_arn: role.to_owned(),
            reason: lack.reason,
            enforced,
        })
    });
    still_missing.take(MISSING_PERMISSIONS_SHOWN_MAX).collect()
}
