//! The calls that start a task: ECS assumes its roles, and fetches secrets, files and images with the execution role.

use drydock_policy::Arn;
use drydock_proto::ecs::{LaunchType, LogConfiguration};

use super::{PULL_ACTIONS, instances, on_log_group, read_secret, upkeep};
use crate::Consequence::{BrokenFeature, NeverSteady};
use crate::needs::{Need, Needed, PROXY_CONTAINER, Registry};
use crate::network::passage::{Passage, passage};
use crate::permissions::call::{Actor, Call, Purpose, regional_arn};
use crate::permissions::judge::objections;
use crate::workload::find_definition;
use crate::{Account, Workload};

const EXECUTION_POLICY: &str = "service-role/AmazonECSTaskExecutionRolePolicy";

const TRUST: Purpose = Purpose::new(NeverSteady, "start tasks", "No task starts, and the error is `ECS was unable to assume the role`.")
    .stopping_with(
        "ECS was unable to assume the role '{resource}' that was provided for this task. Please verify that the role being passed \
         has the proper trust relationship and permissions and that your IAM user has permissions to pass this role.",
    );
const CANNOT_FETCH: &str = "Tasks stop with `ResourceInitializationError: unable to pull secrets or registry auth` and an `AccessDeniedException`.";
const LOGIN: Purpose = Purpose::new(NeverSteady, "pull an image from ECR", CANNOT_FETCH).granted_by(EXECUTION_POLICY).stopping_with(
    "ResourceInitializationError: unable to pull secrets or registry auth: execution resource retrieval failed: unable to \
     retrieve ecr registry auth: service call has been retried 1 time(s): AccessDeniedException: {denial}",
);
const PULL: Purpose = Purpose::new(
    NeverSteady,
    "pull an image from ECR",
    "Tasks stop with `CannotPullContainerError` and `403 Forbidden`.",
)
.granted_by(EXECUTION_POLICY)
.stopping_with("CannotPullContainerError: Error response from daemon: pull access denied: denied: {denial}");
const SECRET: Purpose = Purpose::new(NeverSteady, "read a secret", CANNOT_FETCH).stopping_with(
    "ResourceInitializationError: unable to pull secrets or registry auth: execution resource retrieval failed: unable to \
     retrieve secret from asm: service call has been retried 1 time(s): failed to fetch secret {resource} from secrets manager: \
     AccessDeniedException: {denial}",
);
const PARAMETER: Purpose = Purpose::new(NeverSteady, "read a parameter", CANNOT_FETCH).stopping_with(
    "ResourceInitializationError: unable to pull secrets or registry auth: execution resource retrieval failed: unable to \
     retrieve secrets from ssm: service call has been retried 1 time(s): AccessDeniedException: {denial}",
);
const ENVIRONMENT: Purpose = Purpose::new(
    NeverSteady,
    "read an environment file",
    "Tasks stop with `ResourceInitializationError: failed to download env files`.",
)
.stopping_with(
    "ResourceInitializationError: failed to download env files: file download command: AccessDenied: {denial}",
);
const ROUTING: Purpose = Purpose::new(
    NeverSteady,
    "read the configuration of FireLens",
    "Tasks stop with `Unable to download firelens s3 config file`.",
)
.stopping_with("Unable to download firelens s3 config file: AccessDenied: {denial}");
const LOCATION: Purpose = Purpose::new(
    NeverSteady,
    "find a bucket's region",
    "Tasks probably start. AWS's guide lists this action, but ECS's agent never calls it, and Fargate's agent isn't public.",
);
const CANNOT_LOG: &str =
    "Tasks stop with `ResourceInitializationError: failed to validate logger args` and an `AccessDeniedException`.";
const LOG_GROUP: Purpose = Purpose::new(NeverSteady, "follow awslogs-create-group", CANNOT_LOG).stopping_with(
    "ResourceInitializationError: failed to validate logger args: create stream has been retried 1 times: failed to create \
     Cloudwatch log group: AccessDeniedException: {denial}",
);
const LOG_STREAM: Purpose = Purpose::new(NeverSteady, "write logs", CANNOT_LOG).granted_by(EXECUTION_POLICY).stopping_with(
    "ResourceInitializationError: failed to validate logger args: create stream has been retried 1 times: failed to create \
     Cloudwatch log stream: AccessDeniedException: {denial}",
);
const LOG_EVENTS: Purpose = Purpose::new(BrokenFeature, "write logs", "Tasks run, but their log streams stay empty.")
    .granted_by(EXECUTION_POLICY);

pub(super) fn calls(account: &Account<'_>, workload: &Workload<'_>, needs: &[Need<'_>]) -> Vec<Call> {
    let task = regional_arn(account, "ecs", &format!("task/{}/*", workload.cluster.name));
    let ecs = Actor::service(account, &workload.resource, "ecs-tasks.amazonaws.com").source(&task);
    let roles = [workload.execution_role(), workload.task_role()].into_iter().flatten();
    let mut calls: Vec<Call> = roles.map(|role| Call { stops_task: true, ..ecs.assumes(&TRUST, role) }).collect();

    let actors = instances::role_or_substitutes(account, workload, workload.execution_role(), "execution role");
    // AWS's policy for the role of managed instances leaves images, secrets and logs to the execution role.
    let remedy = (workload.launch_type == LaunchType::ManagedInstances && workload.execution_role().is_none())
        .then_some("Give the task definition an execution role that allows these calls.");
    for actor in &actors {
        for need in needs {
            // With several instance roles, the task may start on another instance.
            let stops_task = need.is_essential && actors.len() == 1;
            for call in fetch(account, workload, actor, need) {
                let consequence = if need.is_dispensable() { BrokenFeature } else { call.consequence };
                calls.push(Call { consequence, stops_task, remedy: call.remedy.or(remedy), ..call });
            }
        }
    }
    // Only there does the task's own interface carry all of these calls.
    if workload.launch_type == LaunchType::Fargate && workload.platform_version.as_deref() != Some("1.3.0") {
        calls.iter_mut().for_each(|call| add_passage(account, workload, call));
    }
    calls
}

fn add_passage(account: &Account<'_>, workload: &Workload<'_>, call: &mut Call) {
    let service = match call.actions.first().and_then(|action| action.split_once(':')) {
        Some(("ecr", "GetAuthorizationToken")) => "ecr.api",
        Some(("ecr", _)) => "ecr.dkr",
        Some(("sts", _)) | None => return,
        Some((service, _)) => service,
    };
    if call.resource.as_deref().and_then(Arn::parse).is_some_and(|arn| !account.query.scope.contains(&arn)) {
        return;
    }
    let context = &mut call.actor.context;
    match passage(account, workload, service) {
        Some(Passage::Endpoint { vpc, endpoint }) => {
            context.set("aws:SourceVpc", &vpc);
            context.set("aws:SourceVpce", &endpoint);
        }
        Some(Passage::Internet) => {
            context.set_absent("aws:SourceVpc");
            context.set_absent("aws:SourceVpce");
        }
        None => {}
    }
}

/// Whether `valueFrom` gives a secret's name where it needs the ARN. That has its own finding, and no permission would help.
fn is_name_of_secret(account: &Account<'_>, reference: &str) -> bool {
    let query = &account.query;
    query.parameter_version(reference).is_err() && query.state.secret(query.scope, reference).is_some()
}

fn fetch(account: &Account<'_>, workload: &Workload<'_>, actor: &Actor, need: &Need<'_>) -> Vec<Call> {
    let login = || actor.calls(&LOGIN, "ecr:GetAuthorizationToken", "*");
    match &need.resource {
        Needed::Image { registry: Registry::Ecr(repository), .. } => {
            let mut calls = vec![
                login().with_key("aws:RequestedRegion", &repository.scope.region),
                actor.calls(&PULL, PULL_ACTIONS, &repository.arn),
            ];
            calls.extend(upkeep::of_cached_image(account, actor, repository));
            calls
        }
        Needed::Image { registry: Registry::Unknown, .. } => [login(), actor.calls_unknown(&PULL, PULL_ACTIONS)]
            .map(|call| call.possible("Drydock doesn't know whether the image is in ECR"))
            .into(),
        Needed::Secret { id, .. } => vec![read_secret(account, actor, &SECRET, id)],
        Needed::Parameter { reference, .. } if is_name_of_secret(account, reference) => Vec::new(),
        Needed::Parameter { arn, .. } => vec![actor.calls(&PARAMETER, "ssm:GetParameters", arn)],
        Needed::UnknownSecret { reference } => {
            let as_parameter = actor.calls(&PARAMETER, "ssm:GetParameters", reference);
            let id = reference.split_once(':').map_or(*reference, |(id, _)| id);
            let as_secret = read_secret(account, actor, &SECRET, id);
            // The role shows which of the two the template's author has meant.
            let distance =
                |call: &Call| objections(account, call).iter().map(|objection| objection.problem.is_certain()).max();
            vec![std::cmp::min_by_key(as_secret, as_parameter, distance)]
        }
        Needed::EnvironmentFile { arn } => download(actor, &ENVIRONMENT, arn),
        Needed::FirelensFile { arn } => download(actor, &ROUTING, arn),
        Needed::LogGroup { name, arn, creates_group, configuration, .. } => {
            let stream = format!("{arn}:log-stream:{}", stream_name(configuration, need.container));
            let mut calls = vec![
                actor.calls(&LOG_STREAM, "logs:CreateLogStream", &stream),
                actor.calls(&LOG_EVENTS, "logs:PutLogEvents", &stream),
            ];
            if *creates_group {
                let creation = on_log_group(actor, &LOG_GROUP, "logs:CreateLogGroup", arn);
                calls.extend(unless_group_exists(account, workload, name, creation));
            }
            calls
        }
        Needed::Image { .. } | Needed::LogDriver(_) | Needed::FileSystem { .. } => Vec::new(),
    }
}

fn download(actor: &Actor, purpose: &'static Purpose, object: &str) -> Vec<Call> {
    vec![actor.calls(purpose, "s3:GetObject", object), locate_bucket(actor, &LOCATION, object).optional()]
}

pub(super) fn locate_bucket(actor: &Actor, purpose: &'static Purpose, object: &str) -> Call {
    actor.calls(purpose, "s3:GetBucketLocation", object.split_once('/').map_or(object, |(bucket, _)| bucket))
}

fn stream_name(configuration: &LogConfiguration, container: &str) -> String {
    match configuration.options.get("awslogs-stream-prefix") {
        Some(prefix) if container == PROXY_CONTAINER => format!("{prefix}/{container}-*/*"),
        Some(prefix) => format!("{prefix}/{container}/*"),
        None => configuration.options.get("awslogs-stream").map_or("*", String::as_str).to_owned(),
    }
}

/// A log driver only creates a group that is missing. Here a task may have created the group without the permission, and such a
/// group has no settings.
pub(super) fn unless_group_exists(
    account: &Account<'_>,
    workload: &Workload<'_>,
    name: &str,
    creation: Call,
) -> Option<Call> {
    let Some(group) = account.query.state.log_group(account.query.scope, name) else { return Some(creation) };
    if account.is_offline() || group.retention_days.is_some() || !group.tags.is_empty() {
        return None;
    }
    let definition = find_definition(account, &workload.definition_resource.id);
    let is_newer = definition.is_some_and(|definition| definition.registered_at < group.created_at);
    Some(creation.required_if(is_newer))
}
