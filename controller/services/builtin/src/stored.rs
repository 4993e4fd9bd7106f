//! The stored-only settings of ECS, log groups, secrets and parameters.

use drydock_kit::Reader;
use drydock_kit::stored::{Descriptions, InTasks, Kind, Setting, Source, Workload};
use drydock_proto::ecs::LogDriver;
use serde_json::{Value, json};

const UNENCRYPTED_LOGS: &str = "the logs of sessions aren't encrypted";
const NO_PROXY_LOG: &str = "the Service Connect proxy logs only with the driver awslogs";
const ONLY_SIMULATED: &str = "such a task starts only on simulated agents";
const LOCAL_DISK: &str = "the data is on this machine's disk";
const UNENCRYPTED: &str = "the volume isn't encrypted";

pub(crate) const KINDS: &[Kind] = &[
    Kind {
        resource_type: "AWS::ECS::Cluster",
        source: Source::Function(clusters),
        id: "clusterArn",
        name: "clusterName",
        settings: &[
            Setting::at("configuration.managedStorageConfiguration", "the storage of tasks isn't encrypted"),
            Setting::at("configuration.executeCommandConfiguration.kmsKeyId", "sessions don't use the key"),
            Setting::at(
                "configuration.executeCommandConfiguration.logConfiguration.cloudWatchEncryptionEnabled",
                UNENCRYPTED_LOGS,
            ),
            Setting::at(
                "configuration.executeCommandConfiguration.logConfiguration.s3EncryptionEnabled",
                UNENCRYPTED_LOGS,
            ),
            Setting::at(
                "configuration.executeCommandConfiguration.logConfiguration.s3BucketName",
                "sessions aren't logged to S3",
            ),
        ],
    },
    Kind {
        // CloudFormation has no such type.
        resource_type: "AWS::ECS::AccountSetting",
        source: Source::Function(account_settings),
        id: "name",
        name: "name",
        settings: &[
            Setting::at("awsvpcTrunking", "it doesn't change how many tasks fit on an instance").unless(&["disabled"]),
            Setting::at("fargateFIPSMode", "Drydock isn't validated for FIPS 140").unless(&["disabled"]),
            Setting::at("fargateEventWindows", "no task is retired for maintenance").unless(&["disabled"]),
            Setting::at("tagResourceAuthorization", "the tags of a new resource need no permission").unless(&["off"]),
        ],
    },
    Kind {
        resource_type: "AWS::Logs::LogGroup",
        source: Source::Function(groups),
        id: "logGroupArn",
        name: "logGroupName",
        settings: &[
            Setting::at("kmsKeyId", "the logs aren't encrypted"),
            Setting::at("logGroupClass", "most limits of the class don't apply").unless(&["STANDARD"]),
            Setting::at("dataProtectionStatus", "nothing is masked or audited"),
            Setting::at("indexPolicy", "queries read every event"),
            Setting::at("transformer", "queries see the original events"),
        ],
    },
    Kind {
        resource_type: "AWS::ECS::CapacityProvider",
        source: Source::Function(|reader| Ok(launch_templates(reader))),
        id: "arn",
        name: "name",
        settings: &[
            Setting::at("instanceLaunchTemplate.storageConfiguration", LOCAL_DISK),
            Setting::at("instanceLaunchTemplate.localStorageConfiguration", LOCAL_DISK),
            Setting::at("instanceLaunchTemplate.monitoring", "instances publish no metrics").unless(&["BASIC"]),
            Setting::at(
                "instanceLaunchTemplate.instanceMetadataTagsPropagation",
                "tasks can't read their instance's tags",
            ),
            Setting::at("instanceLaunchTemplate.fipsEnabled", "Drydock isn't validated for FIPS 140"),
            Setting::at("instanceLaunchTemplate.nitroEnclavesEnabled", "instances have no enclaves"),
            Setting::at("instanceLaunchTemplate.capacityReservations", "no reservation is used"),
            Setting::at("instanceLaunchTemplate.capacityOptionType", "reserved instances are launched as On-Demand")
                .unless(&["ON_DEMAND", "SPOT"]),
        ],
    },
    Kind {
        resource_type: "AWS::SecretsManager::Secret",
        source: Source::Function(|reader| Ok(secrets(reader))),
        id: "ARN",
        name: "Name",
        settings: &[
            Setting::at("RotationEnabled", "the secret isn't rotated"),
            Setting::at("ResourcePolicy", "the policy restricts only tasks and automation"),
        ],
    },
    Kind {
        resource_type: "AWS::SSM::Parameter",
        source: Source::Function(|reader| Ok(parameters(reader))),
        id: "Name",
        name: "Name",
        settings: &[Setting::at("Policies", "the parameter doesn't expire, and no notification is sent")],
    },
];

pub(crate) const IN_TASKS: &[InTasks] = &[
    InTasks::Definition(&[
        Setting::at("enableFaultInjection", "tasks have no endpoint that injects faults"),
        Setting::at("proxyConfiguration", ONLY_SIMULATED),
        Setting::at("containerDefinitions.credentialSpecs", ONLY_SIMULATED),
        Setting::at("volumes.fsxWindowsFileServerVolumeConfiguration", ONLY_SIMULATED),
        Setting::at("volumes.s3filesVolumeConfiguration", ONLY_SIMULATED),
        Setting::at("volumes.efsVolumeConfiguration.transitEncryption", "a file system is a local folder")
            .unless(&["DISABLED"]),
    ]),
    InTasks::Starter(
        service_connect,
        &[
            Setting::at("serviceConnectConfiguration.logConfiguration", NO_PROXY_LOG),
            Setting::at("serviceConnectConfiguration.accessLogConfiguration", NO_PROXY_LOG),
            Setting::at("serviceConnectConfiguration.containerConfigurations", "the proxy has no container"),
            Setting::at("serviceConnectConfiguration.services.tls", "the traffic isn't encrypted"),
        ],
    ),
    InTasks::Starter(
        |workload| json!({ "managedEBSVolume": workload.ebs_volume }),
        &[
            Setting::at("managedEBSVolume.snapshotId", "the volume starts empty"),
            Setting::at("managedEBSVolume.volumeInitializationRate", "no snapshot is read"),
            Setting::at("managedEBSVolume.sizeInGiB", "a task can write more than that"),
            Setting::at("managedEBSVolume.volumeType", LOCAL_DISK),
            Setting::at("managedEBSVolume.iops", LOCAL_DISK),
            Setting::at("managedEBSVolume.throughput", LOCAL_DISK),
            Setting::at("managedEBSVolume.filesystemType", "the volume has this machine's file system"),
            Setting::at("managedEBSVolume.encrypted", UNENCRYPTED),
            Setting::at("managedEBSVolume.kmsKeyId", UNENCRYPTED),
        ],
    ),
];

fn clusters(reader: &Reader<'_>) -> Descriptions {
    let query = reader.query;
    let rows = query.state.scope_id(query.scope).into_iter().flat_map(|scope| query.state.clusters(scope, None));
    Ok(rows.filter(|row| row.is_listed()).map(|row| json!(query.render_cluster(row))).collect())
}

fn account_settings(reader: &Reader<'_>) -> Descriptions {
    let state = reader.query.state;
    let rows = state.scope_id(reader.query.scope).into_iter().flat_map(|scope| state.account_settings(scope));
    let descriptions = rows.map(|row| {
        let name = drydock_model::account_settings::spelling(row.key.name);
        json!({ "name": name, name: &*row.value })
    });
    Ok(descriptions.collect())
}

fn groups(reader: &Reader<'_>) -> Descriptions {
    let query = reader.query;
    let indexes: Vec<Value> = reader.list("logs:DescribeIndexPolicies", json!({}), "indexPolicies")?;
    let mut groups = Vec::new();
    for row in query.state.scope_id(query.scope).into_iter().flat_map(|scope| query.state.log_groups(scope)) {
        let mut group = json!(query.render_log_group(row));
        let arn = group["logGroupArn"].clone();
        group["indexPolicy"] = indexes.iter().any(|policy| policy["logGroupIdentifier"] == arn).into();
        group["transformer"] = match reader.read::<Value>("logs:GetTransformer", &json!({ "logGroupIdentifier": arn }))
        {
            Err(error) if error.is("ResourceNotFoundException") => Value::Null,
            transformer => transformer?,
        };
        groups.push(group);
    }
    Ok(groups)
}

fn launch_templates(reader: &Reader<'_>) -> Vec<Value> {
    let state = reader.query.state;
    let rows = state.scope_id(reader.query.scope).into_iter().flat_map(|scope| state.capacity_providers(scope, None));
    let descriptions = rows.filter_map(|row| {
        let template = row.managed()?.instance_launch_template.as_ref()?;
        let provider = reader.query.render_capacity_provider(row);
        Some(
            json!({ "arn": provider.capacity_provider_arn, "name": provider.name, "instanceLaunchTemplate": template }),
        )
    });
    descriptions.collect()
}

fn secrets(reader: &Reader<'_>) -> Vec<Value> {
    let secrets = reader.query.live_secrets().into_iter().filter(|secret| !secret.is_replica());
    let descriptions = secrets.map(|secret| {
        json!({
            "ARN": secret.document.arn, "Name": secret.document.name, "RotationEnabled": secret.document.rotation_enabled,
            "ResourcePolicy": !secret.policies.is_empty(),
        })
    });
    descriptions.collect()
}

fn parameters(reader: &Reader<'_>) -> Vec<Value> {
    let state = reader.query.state;
    let parameters = state.scope_id(reader.query.scope).into_iter().flat_map(|scope| state.parameters(scope, None));
    parameters.map(|row| json!({ "Name": row.document.name, "Policies": row.document.policies.len() })).collect()
}

/// The logs of the proxy work with the driver awslogs, so they are left out.
fn service_connect(workload: &Workload<'_>) -> Value {
    let Some(mut connect) = workload.service_connect.filter(|connect| connect.enabled()).cloned() else {
        return Value::Null;
    };
    if connect.log_configuration.take_if(|log| log.log_driver() == LogDriver::Awslogs).is_some() {
        connect.access_log_configuration = None;
    }
    json!({ "serviceConnectConfiguration": connect })
}
