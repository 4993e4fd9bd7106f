//! SNS. This file declares the table of topics, subscriptions and operations.

mod envelope;
mod filter;
mod permissions;
mod publish;
pub(crate) mod refusals;
mod retries;
mod screen;
pub(crate) mod subscriptions;
mod topics;

use drydock_kit::Origin;
use drydock_kit::table::{By, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging};
use drydock_kit::{AwsError, Protocol, SCHEMA_FAIR_STORES, SCHEMA_KEPT_DATA, refused};
use serde_json::{Value, json};

use crate::ordered;

pub(crate) const TOPIC: &str = "topic";
pub(crate) const SUBSCRIPTION: &str = "subscription";

pub(crate) static TABLE: Table = Table {
    name: "sns",
    title: "SNS",
    endpoint: Endpoint::new(&[Protocol::Query], "sns", ""),
    kinds: &[
        Kind {
            name: TOPIC,
            key: &["TopicArn|Name"],
            canonical: |_, name| name.rsplit(':').next().unwrap_or_default().to_owned(),
            made: r#"{
                "TopicArn": "arn:{partition}:sns:{region}:{account}:{Name}",
                "Attributes": {
                    "TopicArn": "arn:{partition}:sns:{region}:{account}:{Name}",
                    "Owner": "{account}",
                    "SubscriptionsConfirmed": "0", "SubscriptionsPending": "0", "SubscriptionsDeleted": "0"
                }
            }"#,
            defaults: r#"{ "Attributes": { "DisplayName": "" } }"#,
            maps: &["Attributes"],
            completed: with_policy,
            arn: "TopicArn",
            missing: ("NotFoundException", "Topic does not exist"),
            exists: (
                "InvalidParameterException",
                "Invalid parameter: Attributes Reason: Topic already exists with different attributes",
            ),
            acts: true,
            promises: "see [queues and topics](../services/messaging.md); encryption is only stored",
            ..Kind::PLAIN
        },
        Kind {
            name: SUBSCRIPTION,
            key: &["SubscriptionArn"],
            id: Some(("SubscriptionArn", "{TopicArn}:{uuid}")),
            made: r#"{
                "Owner": "{account}",
                "Attributes": {
                    "SubscriptionArn": "{SubscriptionArn}", "TopicArn": "{TopicArn}", "Owner": "{account}",
                    "Protocol": "{Protocol}", "Endpoint": "{Endpoint}",
                    "ConfirmationWasAuthenticated": "true", "PendingConfirmation": "false"
                }
            }"#,
            defaults: r#"{ "Attributes": { "RawMessageDelivery": "false" } }"#,
            maps: &["Attributes"],
            unique: &["TopicArn", "Protocol", "Endpoint"],
            missing: ("NotFoundException", "Subscription does not exist"),
            exists: (
                "InvalidParameterException",
                "Invalid parameter: Attributes Reason: Subscription already exists with different attributes",
            ),
            of: Some(TOPIC),
            acts: true,
            promises: "only the protocols `sqs`, `lambda`, `firehose`, `http` and `https` get messages",
            ..Kind::PLAIN
        },
    ],
    operations: &[
        Operation::new("CreateTopic", Does::Ensure, TOPIC, r#"{ "TopicArn": "{TopicArn}" }"#)
            .prepared(topics::check_new)
            .on_leader(screen::new_topic),
        Operation::new("GetTopicAttributes", Does::Answer(topics::attributes), TOPIC, "{}"),
        Operation::new("SetTopicAttributes", Does::Change, TOPIC, "{}")
            .sets(ONE_ATTRIBUTE)
            .prepared(topics::check_change),
        Operation::new("DeleteTopic", Does::Apply(topics::delete), TOPIC, "{}").formerly(Some(Does::Forget)),
        Operation::new("ListTopics", Does::List, TOPIC, r#"{ "Topics": [{ "TopicArn": "{TopicArn}" }] }"#),
        Operation::new("Subscribe", Does::Apply(subscriptions::subscribe), SUBSCRIPTION, SUBSCRIPTION_ARN)
            .formerly(Some(Does::Ensure))
            .on_leader(screen::new_subscription),
        Operation::new("GetSubscriptionAttributes", Does::Answer(subscriptions::attributes), SUBSCRIPTION, "{}"),
        Operation::new("SetSubscriptionAttributes", Does::Change, SUBSCRIPTION, "{}")
            .sets(ONE_ATTRIBUTE)
            .prepared(subscriptions::check_change)
            .on_leader(screen::changed_subscription),
        Operation::new("Unsubscribe", Does::Apply(subscriptions::unsubscribe), SUBSCRIPTION, "{}")
            .formerly(Some(Does::Forget)),
        Operation::new("ListSubscriptions", Does::List, SUBSCRIPTION, SUBSCRIPTIONS),
        Operation::new("ListSubscriptionsByTopic", Does::List, SUBSCRIPTION, SUBSCRIPTIONS).by(&[By::Owner]),
        Operation::added("ConfirmSubscription", Does::Apply(subscriptions::confirm), SUBSCRIPTION, "{}")
            .on_leader(screen::confirmation),
        Operation::added("Publish", Does::Apply(publish::one), TOPIC, "{}").on_leader(screen::message),
        Operation::added("PublishBatch", Does::Apply(publish::batch), TOPIC, "{}").on_leader(screen::message_batch),
        Operation::added("AddPermission", Does::Apply(permissions::add), TOPIC, "{}")
            .since(SCHEMA_FAIR_STORES, None)
            .on_leader(screen::new_permission),
        Operation::added("RemovePermission", Does::Apply(permissions::remove), TOPIC, "{}")
            .since(SCHEMA_FAIR_STORES, None)
            .on_leader(screen::removed_permission),
        Operation::added("PutDataProtectionPolicy", Does::Change, TOPIC, "{}")
            .since(SCHEMA_KEPT_DATA, None)
            .prepared(topics::check_protection),
        Operation::new(
            "GetDataProtectionPolicy",
            Does::Get,
            TOPIC,
            r#"{ "DataProtectionPolicy": "{DataProtectionPolicy}" }"#,
        )
        .prepared(topics::check_protection),
        Operation::new("ListTagsForResource", Does::ListTags, "", r#"{ "Tags": "{tags}" }"#),
        Operation::new("TagResource", Does::Tag, "", "{}"),
        Operation::new("UntagResource", Does::Untag, "", "{}"),
    ],
    tagging: Tagging {
        arn: "ResourceArn",
        pair: Some(("Key", "Value")),
        keys: "TagKeys",
        missing: ("ResourceNotFoundException", "Resource does not exist"),
    },
    pages: Pages { size: "", from: "NextToken", next: "NextToken" },
    invalid: "InvalidParameterException",
    limit: "TopicLimitExceededException",
};

const SUBSCRIPTION_ARN: &str = r#"{ "SubscriptionArn": "{SubscriptionArn}" }"#;
const SUBSCRIPTIONS: &str = r#"{ "Subscriptions": ["{*}"] }"#;
/// Of a request that has one by its name.
const ONE_ATTRIBUTE: &str = r#"{
    "Attributes": { "{AttributeName}": "{AttributeValue}" }, "AttributeName": null, "AttributeValue": null
}"#;

/// What the policy that SNS gives to a new topic lets its owner do.
const ACTIONS: [&str; 8] = [
    "SNS:GetTopicAttributes",
    "SNS:SetTopicAttributes",
    "SNS:AddPermission",
    "SNS:RemovePermission",
    "SNS:DeleteTopic",
    "SNS:Subscribe",
    "SNS:ListSubscriptionsByTopic",
    "SNS:Publish",
];

fn with_policy(records: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let arn = members.get("TopicArn").cloned().unwrap_or_default();
    let Some(Value::Object(attributes)) = members.get_mut("Attributes") else { return Ok(()) };
    let policy = json!({
        "Version": "2008-10-17",
        "Id": "__default_policy_ID",
        "Statement": [{
            "Sid": "__default_statement_ID", "Effect": "Allow", "Principal": { "AWS": "*" }, "Action": ACTIONS,
            "Resource": arn, "Condition": { "StringEquals": { "AWS:SourceOwner": records.scope.account } },
        }],
    });
    attributes.entry("Policy").or_insert_with(|| json!(ordered(policy)));
    Ok(())
}

fn invalid(origin: Origin, reason: impl std::fmt::Display) -> AwsError {
    refused(origin, TABLE.invalid, format!("Invalid parameter: {reason}"))
}
