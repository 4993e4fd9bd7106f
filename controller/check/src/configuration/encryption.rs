//! Keys and kinds of encryption that a service can't use, whatever the policies allow. Drydock only stores these settings.

use drydock_model::arn::partition;
use drydock_proto::ecs::ManagedStorageConfiguration;
use drydock_state::row::ClusterRow;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::Consequence::NeverSteady;
use crate::stored::in_use::{self, BUCKET_ENCRYPTION, BalancerLog};
use crate::{
    Account, Consequence, Draft, FindingResource, Report, Rule, Unreadable, Workload, describe, is_placeholder,
};

pub(super) const UNSUPPORTED_ENCRYPTION: Rule = Rule {
    name: "unsupported-encryption",
    meaning: "A resource has a kind of encryption or of KMS key that the service which uses it doesn't support.",
    consequence: Consequence::Refused,
    aws_errors: &["Access Denied for bucket"],
};

pub(super) const UNENCRYPTED_SESSIONS: Rule = Rule {
    name: "exec-logs-unencrypted",
    meaning: "A cluster demands encrypted logs of ECS Exec, but their log group has no KMS key.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &["encryption is not set up on the selected CloudWatch Logs log group"],
};

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Key {
    arn: String,
    key_id: String,
    key_spec: String,
    #[serde(default)]
    multi_region: bool,
}

impl Key {
    /// `None` if Drydock doesn't have the key.
    fn read(account: &Account<'_>, id: &str) -> Option<Self> {
        let response: Value = account.read("kms:DescribeKey", &json!({ "KeyId": id })).ok()?;
        Self::deserialize(&response["KeyMetadata"]).ok()
    }

    fn resource(&self, account: &Account<'_>) -> FindingResource {
        account.resource("AWS::KMS::Key", &self.arn, &self.key_id)
    }
}

pub(super) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    let state = account.query.state;
    let mut drafts = Vec::new();
    if let Some(scope) = state.scope_id(account.query.scope) {
        for cluster in state.clusters(scope, None).filter(|cluster| cluster.is_listed()) {
            let storage = cluster.document.configuration.iter().flat_map(|all| &all.managed_storage_configuration);
            drafts.extend(storage.filter_map(|storage| storage_key(account, cluster, storage)));
        }
        let groups = state.log_groups(scope);
        drafts.extend(groups.filter_map(|group| log_key(account, &group.key.name, group.kms_key_id.as_deref()?)));
    }
    drafts.extend(in_use::balancer_logs(account)?.iter().filter_map(|log| log_bucket(account, log)));
    drafts.extend(account.workloads()?.iter().filter_map(|workload| session_logs(account, workload)));
    for draft in drafts {
        report.add(draft);
    }
    Ok(())
}

fn cluster_resource(account: &Account<'_>, cluster: &ClusterRow) -> FindingResource {
    account.resource("AWS::ECS::Cluster", &account.query.arns(cluster).cluster(), &cluster.name)
}

fn storage_key(account: &Account<'_>, cluster: &ClusterRow, storage: &ManagedStorageConfiguration) -> Option<Draft> {
    const SYMPTOM: &str = "ECS can't encrypt the storage of tasks with the key.";
    let of_fargate = storage.fargate_ephemeral_storage_kms_key_id();
    let owner = cluster_resource(account, cluster);
    if of_fargate.starts_with("alias/") || of_fargate.contains(":alias/") {
        let cause = "The key of Fargate's ephemeral storage is given by an alias.";
        return Some(
            UNSUPPORTED_ENCRYPTION
                .would_fail(owner, cause)
                .leads_to(NeverSteady)
                .symptom(SYMPTOM)
                .fix("Use the key's id or ARN."),
        );
    }
    let named = [of_fargate, storage.kms_key_id()].into_iter().filter(|id| !id.is_empty());
    let key = named.filter_map(|id| Key::read(account, id)).find(|key| key.multi_region)?;
    let draft = UNSUPPORTED_ENCRYPTION
        .would_fail(key.resource(account), "ECS can't encrypt the storage of tasks with a multi-Region key.")
        .leads_to(NeverSteady)
        .symptom(SYMPTOM)
        .evidence(format!("The {} names the key in its managed storage configuration.", describe(&owner)));
    Some(draft.fix("Use a key for a single region.").affects(&owner))
}

fn log_key(account: &Account<'_>, group: &str, key: &str) -> Option<Draft> {
    let key = Key::read(account, key).filter(|key| key.key_spec != "SYMMETRIC_DEFAULT")?;
    let draft = UNSUPPORTED_ENCRYPTION
        .would_fail(key.resource(account), "CloudWatch Logs supports only symmetric encryption keys.")
        .symptom("The log group is refused.")
        .evidence(format!("Log group {group} has the key, whose KeySpec is {}.", key.key_spec));
    Some(draft.fix("Use a key whose KeySpec is SYMMETRIC_DEFAULT."))
}

fn log_bucket(account: &Account<'_>, log: &BalancerLog) -> Option<Draft> {
    let response: Value = account.read("s3:GetBucketEncryption", &json!({ "Bucket": log.bucket })).ok()?;
    let encryption = response.pointer(BUCKET_ENCRYPTION)?;
    encryption["SSEAlgorithm"].as_str().filter(|algorithm| algorithm.starts_with("aws:kms"))?;
    let (cause, fix) = match encryption["KMSMasterKeyID"].as_str() {
        _ if !log.is_network => (
            "An Application Load Balancer can't write its logs to a bucket that is encrypted with KMS.",
            "Set the bucket's default encryption to AES256.",
        ),
        // The model of permissions judges a key that is named.
        Some(key) if !key.is_empty() => return None,
        _ => (
            "A Network Load Balancer can't write its logs to a bucket whose key AWS manages.",
            "Set the bucket's default encryption to AES256, or give it a key of your own.",
        ),
    };
    let arn = format!("arn:{}:s3:::{}", partition(&account.query.scope.region), log.bucket);
    let bucket = account.resource("AWS::S3::Bucket", &arn, &log.bucket);
    let draft = UNSUPPORTED_ENCRYPTION
        .would_fail(bucket.clone(), cause)
        .symptom("The load balancer's attributes are refused with \"Access Denied for bucket\".")
        .evidence(format!("The {} logs to the bucket.", describe(&log.balancer)));
    Some(draft.fix(fix).affects(&log.balancer).breaks(&log.balancer, &bucket))
}

fn session_logs(account: &Account<'_>, workload: &Workload<'_>) -> Option<Draft> {
    let name = in_use::session_logs(workload)
        .filter(|logs| logs.cloud_watch_encryption_enabled())?
        .cloud_watch_log_group_name();
    let scope = account.query.scope;
    account.query.state.log_group(scope, name).filter(|group| group.kms_key_id.is_none() && !is_placeholder(name))?;
    let arn = drydock_model::awslogs::group_arn(&scope.region, &scope.account, name);
    let draft = UNENCRYPTED_SESSIONS
        .would_fail(account.resource("AWS::Logs::LogGroup", &arn, name), "The log group of ECS Exec has no KMS key.")
        .symptom("No session starts, because \"encryption is not set up on the selected CloudWatch Logs log group\".")
        .evidence(format!("Cluster {} sets cloudWatchEncryptionEnabled.", workload.cluster.name))
        .fix("Give the log group a KMS key, or set cloudWatchEncryptionEnabled to false.");
    Some(draft.affects(&workload.resource).affects(&cluster_resource(account, workload.cluster)))
}
