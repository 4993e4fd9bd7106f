//! The connections of the programs that AWS runs in a VPC: ECS's agent, ECS Exec, Service Connect's proxy, FireLens, builds,
//! and the functions behind custom resources and rotations.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_proto::ecs::{LogConfiguration, LogDriver};
use drydock_state::service_connect;
use serde_json::Value;

use super::Requirement;
use super::start::remote_host;
use crate::Consequence::{BrokenFeature, NeverSteady};
use crate::network::inventory::{Project, read_functions};
use crate::network::model::{AwsService, Destination, Model};
use crate::network::packets::Traffic;
use crate::network::party::Party;
use crate::network::placement::Placement;
use crate::stored::in_use;
use crate::{FindingResource, Unreadable, describe};

const CHANNEL_ACTIONS: [&str; 4] = [
    "ssmmessages:CreateControlChannel",
    "ssmmessages:CreateDataChannel",
    "ssmmessages:OpenControlChannel",
    "ssmmessages:OpenDataChannel",
];

fn regional(model: Model<'_, '_>, name: &str) -> AwsService {
    AwsService::new(name, &model.account.query.scope.region)
}

pub(super) fn instances(model: Model<'_, '_>, placements: &[Placement<'_>]) -> Result<Vec<Requirement>, Unreadable> {
    let mut tenants = BTreeMap::<&str, Vec<FindingResource>>::new();
    for placement in placements {
        for fleet in &placement.fleets {
            tenants.entry(&fleet.party.resource.id).or_default().push(placement.workload.resource.clone());
        }
    }
    let mut requirements = Vec::new();
    for fleet in model.fleets()?.values().flatten() {
        let group = &fleet.party.resource;
        let connections = [
            (
                regional(model, "ecs").calling(
                    fleet.role.as_deref(),
                    &["ecs:RegisterContainerInstance", "ecs:DiscoverPollEndpoint"],
                    "*",
                ),
                "registers its instances with ECS",
                NeverSteady,
                "The instances never join the cluster, and ECS reports \"No Container Instances were found in your cluster\".",
            ),
            (
                regional(model, "ecs-agent"),
                "gets its tasks from ECS",
                NeverSteady,
                "The instances' agents stay disconnected, so no task is placed.",
            ),
            (
                regional(model, "ecs-telemetry"),
                "reports metrics to ECS",
                BrokenFeature,
                "ECS gets no metrics and no results of containers' health checks.",
            ),
        ];
        for (mut service, purpose, consequence, symptom) in connections {
            service.needs_ipv4 = true;
            let mut requirement = Requirement::new(group, purpose, consequence, symptom)
                .between(fleet.party.interfaces(), [Destination::Service(service)]);
            requirement.victims.extend(tenants.get(group.id.as_str()).into_iter().flatten().cloned());
            requirements.push(requirement);
        }
    }
    Ok(requirements)
}

/// A connection from inside a task, which runs without it too.
fn from_task(placement: &Placement<'_>, destination: Destination, purpose: &str, symptom: &str) -> Requirement {
    let requirement = Requirement::new(&placement.workload.resource, purpose, BrokenFeature, symptom);
    Requirement { doubt: placement.doubt, ..requirement.between(placement.interfaces(), [destination]) }
}

/// The connection without which no session of ECS Exec opens.
pub(crate) fn exec(model: Model<'_, '_>, placement: &Placement<'_>) -> Option<Requirement> {
    let workload = placement.workload;
    workload.has_exec.then(|| {
        let channels = regional(model, "ssmmessages").calling(workload.task_role(), &CHANNEL_ACTIONS, "*");
        let symptom = "ExecuteCommand fails with TargetNotConnectedException.";
        from_task(
            placement,
            Destination::Service(channels),
            "opens the channels of ECS Exec to Systems Manager",
            symptom,
        )
    })
}

/// The connections for the cluster's settings of ECS Exec.
fn of_sessions(model: Model<'_, '_>, placement: &Placement<'_>) -> Vec<Requirement> {
    const NOT_LOGGED: &str = "The sessions' logs never arrive.";
    let logs = in_use::session_logs(placement.workload);
    let connections = [
        (
            in_use::exec(placement.workload).map(|exec| exec.kms_key_id()),
            "kms",
            "gets the keys of ECS Exec's sessions from KMS",
            "No session of ECS Exec starts.",
        ),
        (logs.map(|logs| logs.cloud_watch_log_group_name()), "logs", "uploads the logs of ECS Exec", NOT_LOGGED),
        (logs.map(|logs| logs.s3_bucket_name()), "s3", "uploads the logs of ECS Exec to S3", NOT_LOGGED),
    ];
    let needed = connections.into_iter().filter(|(setting, ..)| setting.is_some_and(|value| !value.is_empty()));
    needed
        .map(|(_, service, purpose, symptom)| {
            from_task(placement, Destination::Service(regional(model, service)), purpose, symptom)
        })
        .collect()
}

/// Where an output of Fluent Bit or Fluentd sends logs. Their options ignore case.
fn firelens_output(model: Model<'_, '_>, log: &LogConfiguration) -> Option<(Destination, Traffic)> {
    let option = |name: &str| {
        log.options.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.as_str())
    };
    let service = match option("name").or_else(|| option("@type"))? {
        _ if option("endpoint").is_some() || option("proxy").is_some() => return None,
        "cloudwatch" | "cloudwatch_logs" => "logs",
        "firehose" | "kinesis_firehose" => "kinesis-firehose",
        "kinesis" | "kinesis_streams" => "kinesis-streams",
        "s3" => "s3",
        "datadog" if option("tls") == Some("on") => return remote_host(option("host")?, 443),
        // The public name of a search domain or a load balancer can lead to private addresses.
        _ if option("host")?.ends_with(".amazonaws.com") => return None,
        _ => return remote_host(option("host")?, option("port")?.parse::<u16>().ok()?.into()),
    };
    let region = option("region").filter(|region| !region.contains('$')).unwrap_or(&model.account.query.scope.region);
    Some((Destination::Service(AwsService::new(service, region)), Traffic::HTTPS))
}

/// The connections of the programs that run beside a task's containers.
pub(super) fn sidecars(model: Model<'_, '_>, placement: &Placement<'_>) -> Vec<Requirement> {
    let mut requirements: Vec<Requirement> =
        exec(model, placement).into_iter().chain(of_sessions(model, placement)).collect();
    // On EC2, the instance's agent relays this connection.
    if placement.is_fargate() && placement.revision().and_then(service_connect::configuration).is_some() {
        let destination = Destination::Service(regional(model, "ecs-agent"));
        let symptom = "Service Connect's proxy gets no configuration, and never becomes healthy.";
        let requirement =
            from_task(placement, destination, "gets the configuration of Service Connect from ECS", symptom);
        requirements.push(Requirement { consequence: NeverSteady, ..requirement });
    }
    let logs = placement
        .workload
        .definition
        .container_definitions
        .iter()
        .filter_map(|container| container.log_configuration.as_ref());
    let routed = logs.filter(|log| log.log_driver() == LogDriver::Awsfirelens);
    for (destination, traffic) in routed.filter_map(|log| firelens_output(model, log)) {
        let requirement =
            from_task(placement, destination, "sends logs through FireLens", "The containers' logs never arrive.");
        requirements.push(Requirement { traffic, ..requirement });
    }
    requirements
}

pub(super) fn builds(model: Model<'_, '_>, project: &Project) -> Vec<Requirement> {
    let store = |kind: &str| {
        let service = match kind {
            "S3" | "CODEPIPELINE" => "s3",
            "CODECOMMIT" => "git-codecommit",
            "PARAMETER_STORE" => "ssm",
            "SECRETS_MANAGER" => "secretsmanager",
            "GITHUB" | "GITLAB" | "BITBUCKET" => return Some(Destination::Internet),
            _ => return None,
        };
        Some(Destination::Service(regional(model, service)))
    };
    let mut connections = vec![
        (store(&project.source_type), "downloads its source"),
        (project.has_logs.then(|| Destination::Service(regional(model, "logs"))), "sends logs to CloudWatch Logs"),
        (store(&project.artifacts_type), "uploads its artifacts"),
    ];
    connections.extend(project.variable_types.iter().map(|kind| (store(kind), "reads a secret variable")));
    let symptom = "Builds fail with \"RequestError: send request failed\" after a timeout.";
    let require = |(destination, purpose): (Option<Destination>, &str)| {
        Requirement::new(&project.party.resource, purpose, BrokenFeature, symptom)
            .between(project.party.interfaces(), destination)
    };
    connections.into_iter().map(require).collect()
}

/// The ARNs and names of the functions that the stacks' custom resources invoke.
fn providers(model: Model<'_, '_>) -> BTreeSet<String> {
    let mut providers = BTreeSet::new();
    for stack in model.account.stacks() {
        for planned in stack.planned.iter().filter(|planned| planned.properties.contains("ServiceToken")) {
            let Ok(properties) = planned.properties.parse::<Value>() else { continue };
            let token = &properties["ServiceToken"];
            let attribute = &token["Fn::GetAtt"];
            let logical_id = attribute[0].as_str().or_else(|| attribute.as_str()?.split('.').next());
            let function =
                logical_id.and_then(|id| stack.resources.get(id)).map(|function| function.physical_id.as_str());
            providers.extend(function.or_else(|| token.as_str()).map(str::to_owned));
        }
    }
    providers
}

/// The function of a custom resource responds by an upload to one of CloudFormation's buckets.
pub(super) fn custom_resources(model: Model<'_, '_>) -> Result<Vec<Requirement>, Unreadable> {
    let providers = providers(model);
    if providers.is_empty() {
        return Ok(Vec::new());
    }
    let is_provider = |function: &&Arc<Party>| {
        providers.contains(&function.resource.id) || providers.contains(&function.resource.name)
    };
    let require = |function: &Arc<Party>| {
        let symptom = "The stack waits until the custom resource times out, and then rolls back.";
        Requirement::new(&function.resource, "uploads the response of a custom resource to S3", NeverSteady, symptom)
            .between(function.interfaces(), [Destination::Service(regional(model, "s3"))])
    };
    Ok(read_functions(model.account)?.iter().filter(is_provider).map(require).collect())
}

pub(super) fn rotations(model: Model<'_, '_>) -> Result<Vec<Requirement>, Unreadable> {
    let rotations = in_use::rotations(model.account);
    if rotations.is_empty() {
        return Ok(Vec::new());
    }
    let functions = read_functions(model.account)?;
    let require = |rotation: &in_use::Rotation| {
        let function = functions.iter().find(|function| function.resource.name == rotation.function.function_name)?;
        let purpose = format!("rotates {} through Secrets Manager", describe(&rotation.secret));
        let symptom = "The function times out, so the secret is never rotated.";
        let mut requirement = Requirement::new(&function.resource, &purpose, BrokenFeature, symptom)
            .between(function.interfaces(), [Destination::Service(regional(model, "secretsmanager"))]);
        requirement.victims.push(rotation.secret.clone());
        Some(requirement)
    };
    Ok(rotations.iter().filter_map(require).collect())
}
