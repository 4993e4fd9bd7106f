//! The events that another service pushes to a function.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::text;
use serde_json::{Value, json};

use super::{Event, local_arn, polling, queue_policy};
use crate::sam::expansion::Expansion;
use crate::sam::roles::Role;
use crate::sam::values::{
    add_dependency, attribute, conditional, copied, if_set, is_on, is_set, list, one_or_many, or_default, push_new,
    reference, referenced_id, require, slot,
};
use crate::template::Problem;

/// The notifications that S3 allows for a bucket. More are refused.
const NOTIFICATIONS_MAX: usize = 100;

pub(super) fn topic(expansion: &mut Expansion<'_>, event: &Event<'_>, role: &mut Role) -> Result<(), Problem> {
    const PASSED: &str = "FilterPolicy FilterPolicyScope RedrivePolicy{} Region";
    event.check(&[PASSED, "Topic! SqsSubscription"])?;
    let topic = &event.given["Topic"];
    let own = if is_on(&event.given["SqsSubscription"]) {
        json!({ "TopicArn": topic, "Protocol": "sqs", "Endpoint": add_buffer(expansion, event, role)? })
    } else {
        event.permit(expansion, &event.permission_id(), "sns.amazonaws.com", json!({ "SourceArn": topic }))?;
        json!({ "TopicArn": topic, "Protocol": "lambda", "Endpoint": event.target.arn })
    };
    expansion.add(event.source, &event.id, "SNS::Subscription", copied(event.given, PASSED, own))?;
    Ok(())
}

/// Puts a queue between the topic and the function, and returns its ARN.
fn add_buffer(expansion: &mut Expansion<'_>, event: &Event<'_>, role: &mut Role) -> Result<Value, Problem> {
    let topic = &event.given["Topic"];
    let mut queue = event.given["SqsSubscription"].clone();
    if !queue.is_object() {
        let declared = &expansion.original["Resources"][referenced_id(topic).unwrap_or_default()];
        let is_fifo = expansion.resolved(&declared["Properties"]["FifoTopic"])?;
        let id = format!("{}Queue", event.id);
        expansion.add(event.source, &id, "SQS::Queue", json!({ "FifoQueue": if_set(&is_fifo) }))?;
        queue = json!({ "QueueArn": attribute(&id, "Arn"), "QueueUrl": reference(&id) });
    }
    require(is_set(&queue["QueueArn"]) && is_set(&queue["QueueUrl"]), Aws, "No QueueARN or QueueURL provided.")?;
    let policy_id = or_default(&queue["QueuePolicyLogicalId"], format!("{}QueuePolicy", event.id));
    let policy = queue_policy(&queue["QueueUrl"], &queue["QueueArn"], "*".into(), topic);
    expansion.add(event.source, &text(&policy_id), "SQS::QueuePolicy", policy)?;

    // AWS enables the mapping whatever the subscription says.
    let given =
        json!({ "Queue": queue["QueueArn"], "BatchSize": or_default(&queue["BatchSize"], 10), "Enabled": true });
    let poll = Event { id: format!("{}EventSourceMapping", event.id), kind: "SQS".to_owned(), given: &given, ..*event };
    polling::mapping(expansion, &poll, role)?;
    Ok(queue["QueueArn"].take())
}

pub(super) fn bucket(expansion: &mut Expansion<'_>, event: &Event<'_>) -> Result<(), Problem> {
    event.check(&["Bucket! Events! Filter{}"])?;
    require(!event.given["Events"].is_object(), Aws, "Type of property 'Events' is invalid.")?;
    let permission = event.permission_id();
    event.permit(
        expansion,
        &permission,
        "s3.amazonaws.com",
        json!({ "SourceAccount": reference("AWS::AccountId") }),
    )?;
    let names = one_or_many(&event.given["Events"]);
    names.iter().try_for_each(|_| expansion.spend(&event.given["Filter"]))?;
    let bucket = expansion.resources.get_mut(&text(&event.given["Bucket"]["Ref"]));
    let bucket =
        bucket.ok_or_else(|| Problem::new(Aws, "S3 events must reference an S3 bucket in the same template."))?;
    match event.source.condition() {
        None => add_dependency(bucket, &permission)?,
        // `DependsOn` can't have a condition, but a reference in a tag can.
        Some(condition) => list(bucket, &["Properties", "Tags"])?.push(json!({
            "Key": format!("sam:ConditionalDependsOn:{permission}"),
            "Value": { "Fn::If": [condition, reference(&permission), "no dependency"] },
        })),
    }
    let notifications = list(bucket, &["Properties", "NotificationConfiguration", "LambdaConfigurations"])?;
    for name in names {
        require(
            notifications.len() < NOTIFICATIONS_MAX,
            Aws,
            &format!("A bucket can have at most {NOTIFICATIONS_MAX} notifications."),
        )?;
        let notification = copied(event.given, "Filter", json!({ "Event": name, "Function": event.target.arn }));
        push_new(notifications, conditional(event.source.condition(), notification));
    }
    Ok(())
}

pub(super) fn log_group(expansion: &mut Expansion<'_>, event: &Event<'_>) -> Result<(), Problem> {
    const PASSED: &str = "LogGroupName! FilterPattern!";
    event.check(&[PASSED])?;
    let variables = json!({ "__LogGroupName__": event.given["LogGroupName"] });
    let arn = local_arn(&expansion.surroundings.partition, "logs", "log-group:${__LogGroupName__}:*", &variables);
    let permission = event.permission_id();
    event.permit(expansion, &permission, "logs.amazonaws.com", json!({ "SourceArn": arn }))?;
    let filter = copied(event.given, PASSED, json!({ "DestinationArn": event.target.arn }));
    add_dependency(expansion.add(event.source, &event.id, "Logs::SubscriptionFilter", filter)?, &permission)
}

pub(super) fn user_pool(expansion: &mut Expansion<'_>, event: &Event<'_>) -> Result<(), Problem> {
    event.check(&["UserPool! Trigger!"])?;
    let pool_id = text(&event.given["UserPool"]["Ref"]);
    let pool = expansion.resources.get_mut(&pool_id);
    let pool = pool
        .ok_or_else(|| Problem::new(Aws, "Cognito events must reference a Cognito UserPool in the same template."))?;
    for trigger in one_or_many(&event.given["Trigger"]) {
        let name = trigger.as_str().ok_or_else(|| Problem::new(Aws, "Type of property 'Trigger' is invalid."))?;
        let function = slot(pool, &["Properties", "LambdaConfig", name])?;
        require(function.is_null(), Aws, &format!("Cognito trigger {trigger} defined multiple times."))?;
        function.clone_from(&event.target.arn);
    }
    let id = format!("{}CognitoPermission", text(&event.target.name["Ref"]));
    event.permit(expansion, &id, "cognito-idp.amazonaws.com", json!({ "SourceArn": attribute(&pool_id, "Arn") }))
}

pub(super) fn iot_rule(expansion: &mut Expansion<'_>, event: &Event<'_>) -> Result<(), Problem> {
    const PASSED: &str = "Sql! AwsIotSqlVersion";
    event.check(&[PASSED])?;
    let own = json!({ "RuleDisabled": false, "Actions": [{ "Lambda": { "FunctionArn": event.target.arn } }] });
    expansion.add(
        event.source,
        &event.id,
        "IoT::TopicRule",
        json!({ "TopicRulePayload": copied(event.given, PASSED, own) }),
    )?;
    let arn = local_arn(
        &expansion.surroundings.partition,
        "iot",
        "rule/${RuleName}",
        &json!({ "RuleName": reference(&event.id) }),
    );
    let limits = json!({ "SourceArn": arn, "SourceAccount": { "Fn::Sub": "${AWS::AccountId}" } });
    event.permit(expansion, &event.permission_id(), "iot.amazonaws.com", limits)
}

pub(super) fn skill(expansion: &mut Expansion<'_>, event: &Event<'_>) -> Result<(), Problem> {
    event.check(&["SkillId"])?;
    let limits = json!({ "EventSourceToken": event.given["SkillId"] });
    event.permit(expansion, &event.permission_id(), "alexa-appkit.amazon.com", limits)
}
