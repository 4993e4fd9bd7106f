//! The calls that ECS's own parts of a task make with the task role: ECS Exec, EFS and FireLens.

use drydock_proto::ecs::{
    EfsAuthorizationConfigIam, EfsTransitEncryption, EfsVolumeConfiguration, LaunchType, LogConfiguration, LogDriver,
};

use super::task_start::{locate_bucket, unless_group_exists};
use super::{instances, log_group_arn, on_all_logs, on_log_group, write_logs};
use crate::Consequence::{BrokenFeature, NeverSteady, Refused};
use crate::needs::{Need, Needed};
use crate::permissions::call::{Actor, Call, Caller, Purpose, regional_arn, s3_arn};
use crate::permissions::judge::objections;
use crate::stored::in_use;
use crate::{Account, Starter, Workload};

const CHANNEL_ACTIONS: &str = "ssmmessages:CreateControlChannel ssmmessages:CreateDataChannel ssmmessages:OpenControlChannel ssmmessages:OpenDataChannel";

const EXEC: Purpose = Purpose::new(
    BrokenFeature,
    "use ECS Exec",
    "Commands fail with `the execute command agent isn't running` or `TargetNotConnectedException`. Without a task role, ECS refuses to \
     start the tasks because `a valid taskRoleArn is not being used`.",
);
const EXEC_KEY: Purpose =
    Purpose::new(BrokenFeature, "encrypt the sessions of ECS Exec", "No session of ECS Exec starts.");
const EXEC_BUCKET: Purpose = Purpose::new(
    BrokenFeature,
    "test the encryption of the sessions' bucket",
    "Commands fail with `unable to validate encryption on Amazon S3 bucket`.",
);
const EXEC_LOGS: Purpose =
    Purpose::new(BrokenFeature, "log the sessions of ECS Exec", "The sessions of ECS Exec aren't logged.");
const MOUNT: Purpose =
    Purpose::new(NeverSteady, "mount a file system", "Tasks stop with `failed to invoke EFS utils commands` and `access denied by server`.")
        .stopping_with(
            "ResourceInitializationError: failed to invoke EFS utils commands to set up EFS volumes: stderr: b'mount.nfs4: access \
             denied by server while mounting 127.0.0.1:/' : unsuccessful EFS utils command execution; code: 32",
        );
const WRITE: Purpose =
    Purpose::new(BrokenFeature, "write to a volume that isn't read-only", "Writes fail with `Read-only file system`.");
const OUTPUT: Purpose = Purpose::new(
    BrokenFeature,
    "deliver logs through FireLens",
    "The log router reports an `AccessDeniedException`, and the logs are lost.",
);
const ROUTER_FILE: Purpose =
    Purpose::new(NeverSteady, "read the log router's configuration", "The log router exits when it starts.");

/// Those whose credentials the containers of a task can have.
pub(in crate::permissions) fn task_actors(account: &Account<'_>, workload: &Workload<'_>) -> Vec<Actor> {
    instances::role_or_substitutes(account, workload, workload.task_role(), "task role")
}

pub(in crate::permissions) fn exec_channels(account: &Account<'_>, workload: &Workload<'_>) -> Vec<Call> {
    let lacks_role = workload.task_role().is_none() && workload.launch_type == LaunchType::Fargate;
    let consequence = match workload.starter {
        Starter::Service(..) if lacks_role => Refused,
        _ if lacks_role => NeverSteady,
        _ => EXEC.consequence,
    };
    let open = |actor: &Actor| actor.calls(&EXEC, CHANNEL_ACTIONS, "*").leading_to(consequence);
    task_actors(account, workload).iter().map(open).collect()
}

pub(super) fn calls(account: &Account<'_>, workload: &Workload<'_>, needs: &[Need<'_>]) -> Vec<Call> {
    let mut calls = if workload.has_exec { exec_channels(account, workload) } else { Vec::new() };
    for actor in &task_actors(account, workload) {
        calls.extend(of_sessions(account, workload, actor));
        for need in needs {
            match need.resource {
                Needed::FileSystem { volume, is_read_only } => {
                    calls.extend(mount(account, actor, volume, is_read_only))
                }
                Needed::LogDriver(log) if log.log_driver() == LogDriver::Awsfirelens => {
                    calls.extend(output(account, workload, actor, log).into_iter().flatten());
                }
                _ => {}
            }
        }
        // The `init` images of AWS's Fluent Bit download the files that these variables name.
        let routers = workload
            .definition
            .container_definitions
            .iter()
            .filter(|container| container.firelens_configuration.is_some());
        for variable in routers.flat_map(|router| &router.environment) {
            if variable.name().starts_with("aws_fluent_bit_init_s3_") && variable.value().starts_with("arn:") {
                calls.push(actor.calls(&ROUTER_FILE, "s3:GetObject", variable.value()));
                calls.push(locate_bucket(actor, &ROUTER_FILE, variable.value()));
            }
        }
    }
    calls
}

/// The calls for the cluster's settings of ECS Exec. The agent never calls `s3:GetBucketLocation`, although the guide lists it.
fn of_sessions(account: &Account<'_>, workload: &Workload<'_>, actor: &Actor) -> Vec<Call> {
    let key = in_use::exec(workload).map_or("", |exec| exec.kms_key_id());
    let mut calls = Vec::from_iter(actor.uses_key(account, &EXEC_KEY, "kms:Decrypt", key));
    let Some(logs) = in_use::session_logs(workload) else { return calls };
    if !logs.cloud_watch_log_group_name().is_empty() {
        let arn = log_group_arn(account, logs.cloud_watch_log_group_name());
        calls.push(on_all_logs(account, actor, &EXEC_LOGS, "logs:DescribeLogGroups"));
        calls.push(on_log_group(actor, &EXEC_LOGS, "logs:DescribeLogStreams", &arn));
        calls.push(write_logs(actor, &EXEC_LOGS, &arn, "*"));
    }
    if !logs.s3_bucket_name().is_empty() {
        let bucket = s3_arn(account, logs.s3_bucket_name());
        let objects = match logs.s3_key_prefix().trim_matches('/') {
            "" => format!("{bucket}/*"),
            prefix => format!("{bucket}/{prefix}/*"),
        };
        calls.push(
            actor.calls(&EXEC_LOGS, "s3:PutObject", &objects).with_key("s3:x-amz-acl", "bucket-owner-full-control"),
        );
        if logs.s3_encryption_enabled() {
            calls.push(actor.calls(&EXEC_BUCKET, "s3:GetEncryptionConfiguration", &bucket));
        }
    }
    calls
}

fn mount(account: &Account<'_>, task: &Actor, volume: &EfsVolumeConfiguration, is_read_only: bool) -> Vec<Call> {
    let arn = |kind: &str, id: &str| match id {
        arn if arn.starts_with("arn:") => arn.to_owned(),
        id => regional_arn(account, "elasticfilesystem", &format!("{kind}/{id}")),
    };
    let mut client = task.clone();
    let authorization = volume.authorization_config.as_ref();
    if authorization.is_none_or(|authorization| authorization.iam() != EfsAuthorizationConfigIam::Enabled) {
        client.caller = Caller::Anonymous;
    }
    let has_tls = volume.transit_encryption() == EfsTransitEncryption::Enabled;
    client.context.set("aws:SecureTransport", &has_tls.to_string());
    client.context.set("elasticfilesystem:AccessedViaMountTarget", "true");
    match authorization.map(|authorization| authorization.access_point_id()) {
        None | Some("") => client.context.set_absent("elasticfilesystem:AccessPointArn"),
        Some(id) => client.context.set("elasticfilesystem:AccessPointArn", &arn("access-point", id)),
    }
    let file_system = arn("file-system", volume.file_system_id());
    let mut calls =
        vec![Call { stops_task: true, ..client.calls(&MOUNT, "elasticfilesystem:ClientMount", &file_system) }];
    if !is_read_only {
        calls.push(client.calls(&WRITE, "elasticfilesystem:ClientWrite", &file_system));
    }
    for call in &mut calls {
        let mut secured = call.clone().with_key("aws:SecureTransport", "true");
        if objections(account, &secured).is_empty() {
            call.remedy = Some("Set the volume's transitEncryption to ENABLED in the task definition.");
            continue;
        }
        secured.actor.caller = task.caller.clone();
        if objections(account, &secured).is_empty() {
            call.remedy = Some(
                "Set the volume's transitEncryption and authorizationConfig.iam to ENABLED in the task definition.",
            );
        }
    }
    calls
}

/// The calls of an output plugin of Fluent Bit or Fluentd. `None` if the options name no destination on AWS.
fn output(account: &Account<'_>, workload: &Workload<'_>, actor: &Actor, log: &LogConfiguration) -> Option<Vec<Call>> {
    let option = |name: &str| {
        log.options.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.as_str())
    };
    if let Some(role) = option("role_arn") {
        return Some(vec![actor.calls(&OUTPUT, "sts:AssumeRole", role)]);
    }
    let home = account.query.scope.region.as_str();
    let arn = |service: &str, kind: &str, name: &str| {
        regional_arn(account, service, &[kind, name].concat()).replacen(home, option("region").unwrap_or(home), 1)
    };
    let mut calls = match option("Name").or_else(|| option("@type"))?.to_ascii_lowercase().as_str() {
        "cloudwatch" | "cloudwatch_logs" => {
            let group = option("log_group_name")?;
            let group_arn = arn("logs", "log-group:", group);
            let stream = option("log_stream_name").or_else(|| option("log_stream_prefix")).unwrap_or("");
            let fixed_part = stream.split_once('$').map_or(stream, |(fixed_part, _)| fixed_part);
            let writing = write_logs(actor, &OUTPUT, &group_arn, &format!("{fixed_part}*"));
            let mut calls = vec![writing.or_on(format!("{group_arn}:log-stream:{stream}"))];
            if matches!(option("auto_create_group"), Some("true" | "True" | "on" | "On")) {
                let creation = on_log_group(actor, &OUTPUT, "logs:CreateLogGroup", &group_arn);
                calls.extend(unless_group_exists(account, workload, group, creation));
            }
            calls
        }
        "firehose" | "kinesis_firehose" => {
            let stream = option("delivery_stream").or_else(|| option("delivery_stream_name"))?;
            vec![actor.calls(&OUTPUT, "firehose:PutRecordBatch", &arn("firehose", "deliverystream/", stream))]
        }
        "kinesis" | "kinesis_streams" => {
            let stream = option("stream").or_else(|| option("stream_name"))?;
            vec![actor.calls(&OUTPUT, "kinesis:PutRecords", &arn("kinesis", "stream/", stream))]
        }
        "s3" => {
            let prefix = option("s3_key_format").unwrap_or("/fluent-bit-logs/").split(['$', '%']).next()?;
            vec![actor.calls(&OUTPUT, "s3:PutObject", &s3_arn(account, &format!("{}{prefix}*", option("bucket")?)))]
        }
        "es" | "opensearch" if option("AWS_Auth")?.eq_ignore_ascii_case("on") => {
            vec![actor.calls_unknown(&OUTPUT, "es:ESHttpPost").possible("Drydock doesn't have the domain's own policy")]
        }
        _ => return None,
    };
    for call in &mut calls {
        // The router replaces variables and templates when it runs.
        call.resource.take_if(|resource| resource.contains('$'));
    }
    Some(calls)
}
