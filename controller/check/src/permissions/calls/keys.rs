//! The calls to KMS for encryption that Drydock only stores. The keys of secrets, queues, topics and buckets follow from the calls to
//! those resources instead, so the judge adds them.

use drydock_kit::resources::{items, text};
use drydock_model::arn::partition;
use drydock_policy::Arn;
use drydock_proto::ecs::LaunchType;
use serde_json::{Value, json};

use super::log_group_arn;
use crate::Consequence::{BrokenFeature, NeverSteady, Refused};
use crate::permissions::call::{Actor, Call, Caller, Purpose};
use crate::{Account, Unreadable, Workload};

const DATA_KEY: &str = "kms:GenerateDataKey kms:Decrypt";

const LOG_GROUP: Purpose = Purpose::new(
    Refused,
    "encrypt its events",
    "The log group is refused with `The specified KMS key does not exist or is not allowed to be used`.",
);
const STORAGE: Purpose =
    Purpose::new(NeverSteady, "encrypt its ephemeral storage", "No task starts on Fargate in the cluster.");
const DISKS: Purpose = Purpose::new(
    NeverSteady,
    "encrypt its instances' volumes",
    "Each instance is terminated at once with `Client.InternalError: Client error on launch`.",
);
const BUS: Purpose = Purpose::new(BrokenFeature, "encrypt its events", "The event bus delivers no custom events.");
const EXECUTIONS: Purpose = Purpose::new(BrokenFeature, "encrypt its executions", "The executions fail.");
const SIGNING: Purpose = Purpose::new(Refused, "sign its records", "Route 53 refuses the key-signing key.");
const RECORDS: Purpose =
    Purpose::new(BrokenFeature, "use an encrypted stream", "The stream's records can't be written or read.");

fn via(account: &Account<'_>, service: &str) -> String {
    format!("{service}.{}.amazonaws.com", account.query.scope.region)
}

/// The guide lists further actions, but doesn't say which of them CloudWatch Logs can do without.
pub(super) fn of_log_groups(account: &Account<'_>) -> Vec<Call> {
    let state = account.query.state;
    let mut calls = Vec::new();
    for group in state.scope_id(account.query.scope).into_iter().flat_map(|scope| state.log_groups(scope)) {
        let Some(key) = &group.kms_key_id else { continue };
        let arn = log_group_arn(account, &group.key.name);
        let owner = account.resource("AWS::Logs::LogGroup", &arn, &group.key.name);
        let mut logs = Actor::service(account, &owner, "logs.amazonaws.com");
        logs.context.set("kms:EncryptionContext:aws:logs:arn", &arn);
        calls.extend(logs.uses_key(account, &LOG_GROUP, DATA_KEY, key));
        calls.extend(logs.uses_key(account, &LOG_GROUP, "kms:Encrypt kms:DescribeKey", key).map(Call::optional));
    }
    calls
}

pub(super) fn of_ephemeral_storage(account: &Account<'_>, workload: &Workload<'_>) -> Option<Call> {
    let storage = workload.cluster.document.configuration.as_ref()?.managed_storage_configuration.as_ref()?;
    if workload.launch_type != LaunchType::Fargate {
        return None;
    }
    let actions = "kms:GenerateDataKeyWithoutPlaintext kms:CreateGrant";
    let call = Actor::service(account, &workload.resource, "fargate.amazonaws.com")
        .uses_key(account, &STORAGE, actions, storage.fargate_ephemeral_storage_kms_key_id())?
        .with_key("kms:EncryptionContext:aws:ecs:clusterAccount", &account.query.scope.account)
        .with_key("kms:EncryptionContext:aws:ecs:clusterName", &workload.cluster.name);
    Some(call.with_key("kms:GrantOperations", "Decrypt"))
}

pub(super) fn of_launch_templates(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    let scope = account.query.scope;
    for settings in drydock_ec2::launch_settings(account.query.state, scope) {
        let disks = items(&settings.data["BlockDeviceMappings"]).iter();
        for key in disks.filter_map(|disk| disk["Ebs"]["KmsKeyId"].as_str()) {
            let request = json!({ "AutoScalingGroupNames": [settings.name] });
            let described: Value = account.read("autoscaling:DescribeAutoScalingGroups", &request)?;
            let role = described["AutoScalingGroups"][0]["ServiceLinkedRoleARN"].as_str().map_or_else(
                || {
                    let path = "aws-service-role/autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling";
                    format!("arn:{}:iam::{}:role/{path}", partition(&scope.region), scope.account)
                },
                str::to_owned,
            );
            let group = account.resource("AWS::AutoScaling::AutoScalingGroup", &settings.arn, &settings.name);
            let mut actor = Actor::new(account, &group, Caller::LinkedRole(role));
            actor.context.set("kms:ViaService", &via(account, "ec2"));
            actor.context.set("kms:GrantIsForAWSResource", "true");
            calls.extend(actor.uses_key(account, &DISKS, "kms:GenerateDataKeyWithoutPlaintext kms:CreateGrant", key));
        }
    }
    Ok(())
}

pub(super) fn of_buses(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    for listed in account.list::<Value>("events:ListEventBuses", json!({}), "EventBuses")? {
        let bus: Value = account.read("events:DescribeEventBus", &json!({ "Name": listed["Name"] }))?;
        let Some(key) = bus["KmsKeyIdentifier"].as_str() else { continue };
        let owner = account.resource("AWS::Events::EventBus", &text(&bus["Arn"]), &text(&bus["Name"]));
        let mut events = Actor::service(account, &owner, "events.amazonaws.com").source(&owner.id);
        events.context.set("kms:EncryptionContext:aws:events:event-bus:arn", &owner.id);
        calls.extend(events.uses_key(account, &BUS, DATA_KEY, key));
    }
    Ok(())
}

pub(super) fn of_workflows(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    for workflow in &account.automation()?.workflows {
        let Some(key) = &workflow.key else { continue };
        let mut actor = Actor::role(account, &workflow.resource, &workflow.role);
        actor.context.set("kms:EncryptionContext:aws:states:stateMachineArn", &workflow.resource.id);
        // A synchronous execution of an Express workflow stores nothing.
        let actions = if workflow.is_express { "kms:Decrypt" } else { DATA_KEY };
        calls.extend(actor.uses_key(account, &EXECUTIONS, actions, key));
    }
    Ok(())
}

pub(super) fn of_signed_zones(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    for zone in account.list::<Value>("route53:ListHostedZones", json!({}), "HostedZones")? {
        if zone["Config"]["PrivateZone"] == true {
            continue;
        }
        let signing: Value = account.read("route53:GetDNSSEC", &json!({ "HostedZoneId": zone["Id"] }))?;
        let id = text(&zone["Id"]);
        let owner =
            account.resource("AWS::Route53::HostedZone", id.trim_start_matches("/hostedzone/"), &text(&zone["Name"]));
        let arn = format!("arn:{}:route53:::hostedzone/{}", partition(&account.query.scope.region), owner.id);
        let route53 = Actor::service(account, &owner, "dnssec-route53.amazonaws.com").source(&arn);
        let keys = items(&signing["KeySigningKeys"]).iter().filter_map(|key| key["KmsArn"].as_str());
        // All regions list a zone, but only one has its key.
        for key in keys.filter(|key| Arn::parse(key).is_none_or(|arn| arn.region == account.query.scope.region)) {
            calls.extend(route53.uses_key(account, &SIGNING, "kms:DescribeKey kms:GetPublicKey kms:Sign", key));
        }
    }
    Ok(())
}

/// The use of a Kinesis stream's key, if the call writes or reads the stream's records.
pub(in crate::permissions) fn of_stream(account: &Account<'_>, call: &Call) -> Option<Call> {
    let action = call.actions.iter().find_map(|action| match action.as_str() {
        "kinesis:PutRecord" | "kinesis:PutRecords" => Some("kms:GenerateDataKey"),
        "kinesis:GetRecords" | "kinesis:SubscribeToShard" => Some("kms:Decrypt"),
        _ => None,
    })?;
    let arn = Arn::parse(call.resource.as_deref()?).filter(|arn| account.query.scope.contains(arn))?;
    let request = json!({ "StreamName": arn.resource.split('/').nth(1)? });
    let response: Value = account.read("kinesis:DescribeStreamSummary", &request).ok()?;
    let stream = &response["StreamDescriptionSummary"];
    let call = call.actor.uses_key(account, &RECORDS, action, stream["KeyId"].as_str()?)?;
    let call = call.with_key("kms:ViaService", &via(account, "kinesis"));
    Some(call.with_key("kms:EncryptionContext:aws:kinesis:arn", stream["StreamARN"].as_str()?))
}
