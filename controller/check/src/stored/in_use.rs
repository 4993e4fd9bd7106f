//! Reads the stored-only settings that several groups of rules need, because AWS acts on them.

use std::collections::BTreeMap;

use drydock_proto::ecs::{ExecuteCommandConfiguration, ExecuteCommandLogConfiguration, ExecuteCommandLogging};
use drydock_proto::elasticloadbalancingv2::{LoadBalancer, LoadBalancerTypeEnum};
use serde::Deserialize;
use serde_json::json;

use crate::needs::Repository;
use crate::{Account, FindingResource, Unreadable, Workload};

const BALANCER_LOGS: [&str; 3] = ["access_logs", "connection_logs", "health_check_logs"];
/// A bucket's default encryption in the response of `GetBucketEncryption`.
pub(crate) const BUCKET_ENCRYPTION: &str =
    "/ServerSideEncryptionConfiguration/Rules/0/ApplyServerSideEncryptionByDefault";

/// The cluster's settings for ECS Exec, if the workload uses it.
pub(crate) fn exec<'a>(workload: &Workload<'a>) -> Option<&'a ExecuteCommandConfiguration> {
    let configuration = workload.cluster.document.configuration.as_ref().filter(|_| workload.has_exec)?;
    configuration.execute_command_configuration.as_ref()
}

/// The destinations of the workload's sessions of ECS Exec, if the cluster chooses them.
pub(crate) fn session_logs<'a>(workload: &Workload<'a>) -> Option<&'a ExecuteCommandLogConfiguration> {
    exec(workload).filter(|exec| exec.logging() == ExecuteCommandLogging::Override)?.log_configuration.as_ref()
}

/// One kind of logs that a load balancer writes to S3.
pub(crate) struct BalancerLog {
    pub(crate) balancer: FindingResource,
    pub(crate) is_network: bool,
    /// The bucket's name.
    pub(crate) bucket: String,
    pub(crate) prefix: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Attribute {
    key: String,
    #[serde(default)]
    value: String,
}

pub(crate) fn balancer_logs(account: &Account<'_>) -> Result<Vec<BalancerLog>, Unreadable> {
    let mut logs = Vec::new();
    for listed in account.query.state.documents::<LoadBalancer>(account.query.scope, "") {
        let arn = listed.load_balancer_arn();
        let request = json!({ "LoadBalancerArn": arn });
        let attributes: Vec<Attribute> =
            account.list("elasticloadbalancingv2:DescribeLoadBalancerAttributes", request, "Attributes")?;
        let values: BTreeMap<_, _> = attributes.into_iter().map(|attribute| (attribute.key, attribute.value)).collect();
        for kind in BALANCER_LOGS {
            let setting = |name: &str| values.get(&format!("{kind}.s3.{name}")).filter(|value| !value.is_empty());
            let is_enabled = setting("enabled").is_some_and(|value| value == "true");
            logs.extend(setting("bucket").filter(|_| is_enabled).map(|bucket| BalancerLog {
                balancer: account.resource(
                    "AWS::ElasticLoadBalancingV2::LoadBalancer",
                    arn,
                    listed.load_balancer_name(),
                ),
                is_network: listed.r#type() == LoadBalancerTypeEnum::Network,
                bucket: bucket.clone(),
                prefix: setting("prefix").cloned(),
            }));
        }
    }
    Ok(logs)
}

/// A secret that one of the account's functions rotates.
pub(crate) struct Rotation {
    pub(crate) secret: FindingResource,
    /// The function's ARN as the secret has it, which may name an alias.
    pub(crate) target: String,
    pub(crate) function: RotationFunction,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct RotationFunction {
    pub(crate) function_name: String,
    pub(crate) role: String,
}

/// A function that Drydock doesn't have is left out, because AWS's transform usually creates it together with its permissions.
pub(crate) fn rotations(account: &Account<'_>) -> Vec<Rotation> {
    let secrets = account.query.live_secrets().into_iter();
    let rotated = secrets.filter(|secret| !secret.is_replica() && secret.document.rotation_enabled());
    let rotations = rotated.filter_map(|secret| {
        let target = secret.document.rotation_lambda_arn.clone()?;
        Some(Rotation {
            secret: account.resource("AWS::SecretsManager::Secret", secret.document.arn(), secret.document.name()),
            function: account.read("lambda:GetFunctionConfiguration", &json!({ "FunctionName": target })).ok()?,
            target,
        })
    });
    rotations.collect()
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct CacheRule {
    ecr_repository_prefix: String,
}

/// Whether ECR fetches the repository's images from another registry when they are first pulled. The prefix `ROOT` doesn't count,
/// because it also covers the repositories that the account fills itself.
pub(crate) fn is_cache(account: &Account<'_>, repository: &Repository<'_>) -> bool {
    let covers = |rule: &CacheRule| {
        let prefix = rule.ecr_repository_prefix.trim_end_matches('/');
        repository.name.strip_prefix(prefix).is_some_and(|rest| rest.starts_with('/'))
    };
    // The list of stored-only settings reports rules that can't be read.
    let rules = || account.list::<CacheRule>("ecr:DescribePullThroughCacheRules", json!({}), "pullThroughCacheRules");
    repository.scope == *account.query.scope && rules().is_ok_and(|rules| rules.iter().any(covers))
}
