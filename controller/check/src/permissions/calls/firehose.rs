//! The calls that Firehose makes with a stream's roles.

use drydock_kit::resources::{entries, items, text};
use serde_json::Value;

use crate::Consequence::{BrokenFeature, Refused};
use crate::permissions::call::{Actor, Call, Purpose};
use crate::{Account, Unreadable};

const START: Purpose =
    Purpose::new(Refused, "deliver records", "The stream is refused with `Firehose is unable to assume role`.");
const SOURCE: Purpose = Purpose::new(Refused, "read its source", "The stream is refused, or gets no records.");
const BUCKET: Purpose = Purpose::new(
    BrokenFeature,
    "write to its bucket",
    "Puts succeed, but no object arrives. The error log says `S3.AccessDenied`.",
);
const TRANSFORM: Purpose =
    Purpose::new(BrokenFeature, "transform records", "All records fail with `Lambda.InvokeAccessDenied`.");

pub(super) fn of_streams(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    for stream in drydock_services::firehose_streams(&account.reader())? {
        let arn = text(&stream["DeliveryStreamARN"]);
        let owner =
            account.resource("AWS::KinesisFirehose::DeliveryStream", &arn, &text(&stream["DeliveryStreamName"]));
        let service = Actor::service(account, &owner, "firehose.amazonaws.com").source(&arn);
        for Use { role, purpose, actions, resource, key } in uses(&stream) {
            // Firehose passes the account as the external id.
            calls.push(service.assumes(&START, role).with_key("sts:ExternalId", &account.query.scope.account));
            let actor = Actor::role(account, &owner, role);
            calls.push(actor.calls(purpose, actions, &resource));
            let via_s3 = format!("s3.{}.amazonaws.com", account.query.scope.region);
            let encryption = key.and_then(|key| actor.uses_key(account, purpose, "kms:GenerateDataKey", key));
            calls.extend(encryption.map(|call| call.with_key("kms:ViaService", &via_s3)));
        }
    }
    Ok(())
}

/// One use of a role.
struct Use<'a> {
    role: &'a str,
    purpose: &'static Purpose,
    actions: &'static str,
    resource: String,
    /// The KMS key with which the role encrypts objects.
    key: Option<&'a str>,
}

fn of_source(source: &Value) -> Option<Use<'_>> {
    let actions = "kinesis:DescribeStream kinesis:GetRecords kinesis:GetShardIterator";
    Some(Use {
        role: source["RoleARN"].as_str()?,
        purpose: &SOURCE,
        actions,
        resource: text(&source["KinesisStreamARN"]),
        key: None,
    })
}

fn of_bucket(bucket: &Value) -> Option<Use<'_>> {
    let prefix = text(&bucket["Prefix"]);
    let resource = format!("{}/{}*", bucket["BucketARN"].as_str()?, prefix.split("!{").next()?);
    let key = bucket["EncryptionConfiguration"]["KMSEncryptionConfig"]["AWSKMSKeyARN"].as_str();
    Some(Use { role: bucket["RoleARN"].as_str()?, purpose: &BUCKET, actions: "s3:PutObject", resource, key })
}

fn of_processor<'a>(processor: &'a Value, destination: &'a Value) -> Option<Use<'a>> {
    let role = parameter(processor, "RoleArn").unwrap_or(&destination["RoleARN"]).as_str()?;
    Some(Use {
        role,
        purpose: &TRANSFORM,
        actions: "lambda:InvokeFunction",
        resource: text(parameter(processor, "LambdaArn")?),
        key: None,
    })
}

fn uses(stream: &Value) -> Vec<Use<'_>> {
    let mut uses = Vec::from_iter(of_source(&stream["Source"]["KinesisStreamSourceDescription"]));
    // The plain S3 description repeats the extended one.
    for (_, destination) in entries(&stream["Destinations"][0]).filter(|(name, _)| *name != "S3DestinationDescription")
    {
        let backup = (destination["S3BackupMode"] == "Enabled").then_some(&destination["S3BackupDescription"]);
        uses.extend(
            [destination, &destination["S3DestinationDescription"]].into_iter().chain(backup).filter_map(of_bucket),
        );
        let processing = &destination["ProcessingConfiguration"];
        if processing["Enabled"] == true {
            uses.extend(
                items(&processing["Processors"]).iter().filter_map(|processor| of_processor(processor, destination)),
            );
        }
    }
    uses
}

fn parameter<'a>(processor: &'a Value, name: &str) -> Option<&'a Value> {
    items(&processor["Parameters"]).iter().find(|parameter| parameter["ParameterName"] == name)?.get("ParameterValue")
}
