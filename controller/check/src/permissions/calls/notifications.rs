//! The deliveries that topics, alarms, buckets, log groups and load balancers make, mostly under their service's own name.

use drydock_kit::resources::items;
use drydock_policy::Arn;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{log_group_arn, send};
use crate::Consequence::{BrokenFeature, Refused};
use crate::permissions::call::{Actor, Call, LOG_DELIVERY, Purpose, regional_arn, s3_arn};
use crate::stored::in_use;
use crate::{Account, Unreadable};

const SUBSCRIBER: Purpose = Purpose::new(
    BrokenFeature,
    "deliver to a subscriber",
    "Publishing succeeds, but no message arrives. Only the metric `NumberOfNotificationsFailed` shows that.",
);
const DEAD_LETTERS: Purpose =
    Purpose::new(BrokenFeature, "keep undelivered messages", "Undelivered messages don't reach the dead-letter queue.");
const ALARM: Purpose = Purpose::new(
    BrokenFeature,
    "run its action",
    "Nobody is notified, and the alarm's history says `Failed to execute action`.",
);
const BUCKET: Purpose = Purpose::new(
    Refused,
    "send notifications",
    "S3 refuses the setting with `Unable to validate the following destination configurations`.",
);
const LOG_FILTER: Purpose = Purpose::new(
    Refused,
    "forward log events",
    "The subscription filter is refused with `Could not execute the lambda function` or `Could not deliver test message`.",
);
const FUNCTION_TARGET: Purpose = Purpose::new(
    Refused,
    "forward requests",
    "The target is refused with `elasticloadbalancing principal does not have permission to invoke` the function.",
);
const ACCESS_LOGS: Purpose = Purpose::new(
    Refused,
    "store its logs",
    "The load balancer's attributes are refused with `Access Denied for bucket`.",
);

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Subscription {
    subscription_arn: String,
    topic_arn: String,
    protocol: String,
    #[serde(default)]
    endpoint: String,
}

pub(super) fn of_subscriptions(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    let subscriptions: Vec<Subscription> = account.list("sns:ListSubscriptions", json!({}), "Subscriptions")?;
    // A subscription that awaits its confirmation has no ARN.
    for subscription in subscriptions.iter().filter(|subscription| subscription.subscription_arn.starts_with("arn:")) {
        let Subscription { topic_arn, endpoint, .. } = subscription;
        let topic = account.resource("AWS::SNS::Topic", topic_arn, topic_arn.rsplit(':').next().unwrap_or(topic_arn));
        let sns = Actor::service(account, &topic, "sns.amazonaws.com").source(topic_arn);
        let request = json!({ "SubscriptionArn": subscription.subscription_arn });
        let response: Value = account.read("sns:GetSubscriptionAttributes", &request)?;
        let attribute = |name: &str| response["Attributes"][name].as_str();
        match (subscription.protocol.as_str(), attribute("SubscriptionRoleArn")) {
            ("sqs" | "lambda", _) => {
                calls.push(send(&sns.clone().delivering(topic_arn, endpoint, ""), &SUBSCRIBER, endpoint))
            }
            ("firehose", Some(role)) => {
                calls.push(sns.assumes(&SUBSCRIBER, role));
                calls.push(send(
                    &Actor::role(account, &topic, role).delivering(topic_arn, endpoint, ""),
                    &SUBSCRIBER,
                    endpoint,
                ));
            }
            _ => {}
        }
        let redrive = attribute("RedrivePolicy").and_then(|policy| policy.parse::<Value>().ok());
        if let Some(queue) = redrive.as_ref().and_then(|policy| policy["deadLetterTargetArn"].as_str()) {
            calls.push(send(&sns.delivering(topic_arn, queue, ""), &DEAD_LETTERS, queue));
        }
    }
    Ok(())
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Alarm {
    alarm_name: String,
    alarm_arn: String,
    actions_enabled: Option<bool>,
    #[serde(default)]
    alarm_actions: Vec<String>,
    #[serde(default, rename = "OKActions")]
    ok_actions: Vec<String>,
    #[serde(default)]
    insufficient_data_actions: Vec<String>,
}

pub(super) fn of_alarms(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    for alarm in account.list::<Alarm>("cloudwatch:DescribeAlarms", json!({}), "MetricAlarms")? {
        let owner = account.resource("AWS::CloudWatch::Alarm", &alarm.alarm_arn, &alarm.alarm_name);
        for target in alarm.alarm_actions.iter().chain(&alarm.ok_actions).chain(&alarm.insufficient_data_actions) {
            let principal = match Arn::parse(target).map(|arn| arn.service) {
                Some("sns") => "cloudwatch.amazonaws.com",
                Some("lambda") => "lambda.alarms.cloudwatch.amazonaws.com",
                // Scaling uses a service-linked role.
                _ => continue,
            };
            let actor = Actor::service(account, &owner, principal).source(&owner.id).delivering(&owner.id, target, "");
            calls.push(send(&actor, &ALARM, target).required_if(alarm.actions_enabled != Some(false)));
        }
    }
    Ok(())
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Bucket {
    name: String,
}

pub(in crate::permissions) fn of_bucket(account: &Account<'_>, bucket: &str, target: &str) -> Call {
    let owner = account.resource("AWS::S3::Bucket", &s3_arn(account, bucket), bucket);
    let s3 = Actor::service(account, &owner, "s3.amazonaws.com").source(&owner.id);
    send(&s3.delivering(&owner.id, target, ""), &BUCKET, target)
}

pub(super) fn of_buckets(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    for bucket in account.list::<Bucket>("s3:ListBuckets", json!({}), "Buckets")? {
        let configuration: Value =
            account.read("s3:GetBucketNotificationConfiguration", &json!({ "Bucket": bucket.name }))?;
        for kind in ["Queue", "Topic", "LambdaFunction"] {
            let entries = items(&configuration[format!("{kind}Configurations")]).iter();
            let targets = entries.filter_map(|entry| entry[format!("{kind}Arn")].as_str());
            // All regions list a bucket, but its destinations are in its own region.
            let is_here = |target: &&str| Arn::parse(target).is_none_or(|arn| arn.region == account.query.scope.region);
            calls.extend(targets.filter(is_here).map(|target| of_bucket(account, &bucket.name, target)));
        }
    }
    Ok(())
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct LogFilter {
    log_group_name: String,
    destination_arn: String,
    role_arn: Option<String>,
}

pub(super) fn of_log_subscriptions(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    for filter in account.list::<LogFilter>("logs:DescribeSubscriptionFilters", json!({}), "subscriptionFilters")? {
        let arn = log_group_arn(account, &filter.log_group_name);
        let group = account.resource("AWS::Logs::LogGroup", &arn, &filter.log_group_name);
        let logs = Actor::service(account, &group, "logs.amazonaws.com").source(&format!("{arn}:*"));
        let destination = &filter.destination_arn;
        match filter.role_arn.filter(|role| !role.is_empty()) {
            _ if destination.contains(":destination:") => {
                calls.push(logs.calls(&LOG_FILTER, "logs:PutSubscriptionFilter", destination))
            }
            Some(role) => {
                calls.push(logs.source(&arn).delivering(&arn, destination, &role).assumes(&LOG_FILTER, &role));
                calls.push(send(&Actor::role(account, &group, &role), &LOG_FILTER, destination));
            }
            None => calls.push(send(&logs.delivering(&arn, destination, ""), &LOG_FILTER, destination)),
        }
    }
    Ok(())
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct TargetGroup {
    target_group_arn: String,
    target_group_name: String,
    target_type: Option<String>,
}

pub(super) fn of_target_groups(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    let groups: Vec<TargetGroup> =
        account.list("elasticloadbalancingv2:DescribeTargetGroups", json!({}), "TargetGroups")?;
    for group in groups.iter().filter(|group| group.target_type.as_deref() == Some("lambda")) {
        let arn = &group.target_group_arn;
        let owner = account.resource("AWS::ElasticLoadBalancingV2::TargetGroup", arn, &group.target_group_name);
        let request = json!({ "TargetGroupArn": arn });
        let targets: Vec<Value> =
            account.list("elasticloadbalancingv2:DescribeTargetHealth", request, "TargetHealthDescriptions")?;
        for function in targets.iter().filter_map(|target| target["Target"]["Id"].as_str()) {
            let actor = Actor::service(account, &owner, "elasticloadbalancing.amazonaws.com").source(arn);
            calls.push(send(&actor.delivering(arn, function, ""), &FUNCTION_TARGET, function));
        }
    }
    Ok(())
}

pub(super) fn of_access_logs(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    for log in in_use::balancer_logs(account)? {
        let bucket = s3_arn(account, &log.bucket);
        let actor = if log.is_network {
            let actor =
                Actor::service(account, &log.balancer, LOG_DELIVERY).source(&regional_arn(account, "logs", "*"));
            calls.push(actor.calls(&ACCESS_LOGS, "s3:GetBucketAcl", &bucket));
            actor
        } else {
            Actor::service(account, &log.balancer, "logdelivery.elasticloadbalancing.amazonaws.com")
                .source(&log.balancer.id)
        };
        let folder = log.prefix.map_or_else(|| bucket.clone(), |prefix| format!("{bucket}/{prefix}"));
        let objects = format!("{folder}/AWSLogs/{}/*", account.query.scope.account);
        calls.push(
            actor.calls(&ACCESS_LOGS, "s3:PutObject", &objects).with_key("s3:x-amz-acl", "bucket-owner-full-control"),
        );
    }
    Ok(())
}
