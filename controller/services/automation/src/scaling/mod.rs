//! Application Auto Scaling's table: scalable targets with their policies and scheduled actions. Only the policies of ECS services act.

mod activities;
mod advice;
mod decision;
mod policies;
mod reads;
mod restrictions;
mod sleep;
mod tables;
mod target;

pub use activities::scaling_times;
pub(crate) use activities::{STEP, take_step};
pub use decision::explain;
use drydock_kit::Origin::Aws;
use drydock_kit::table::{Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging};
use drydock_kit::{AwsError, Millis, Protocol, reworded};
pub(crate) use policies::notify;
pub(crate) use restrictions::{FILTERS, SYSTEM_TAGS, TARGET_FILTERS, ZONE_SPELLING};
use serde_json::{Value, json};
pub use sleep::wake_request;
pub(crate) use target::{ACTIONS, POLICIES, TARGETS, activate, fire_action};

pub(crate) const TARGET: &str = "scalable target";
const POLICY: &str = "scaling policy";
const ACTION: &str = "scheduled action";

/// Where AWS's own roles have other names than the service.
const ROLES: [(&str, &str); 4] =
    [("ecs", "ECSService"), ("dynamodb", "DynamoDBTable"), ("rds", "RDSCluster"), ("lambda", "LambdaConcurrency")];

pub(crate) static TABLE: Table = Table {
    name: "application-autoscaling",
    title: "Application Auto Scaling",
    endpoint: Endpoint::new(&[Protocol::Json11], "application-autoscaling", "AnyScaleFrontendService."),
    kinds: &[
        Kind {
            name: TARGET,
            key: &["ServiceNamespace", "ResourceId", "ScalableDimension"],
            made: r#"{
                "ScalableTargetARN":
                    "arn:{partition}:application-autoscaling:{region}:{account}:scalable-target/0e{hex32}",
                "CreationTime": "{now}"
            }"#,
            defaults: r#"{
                "SuspendedState": {
                    "DynamicScalingInSuspended": false,
                    "DynamicScalingOutSuspended": false,
                    "ScheduledScalingSuspended": false
                }
            }"#,
            maps: &["SuspendedState"],
            completed: with_role,
            arn: "ScalableTargetARN",
            needs: &["MinCapacity", "MaxCapacity"],
            missing: (
                "ObjectNotFoundException",
                "No scalable target registered for service namespace: {ServiceNamespace}, resource ID: {ResourceId}, \
                 scalable dimension: {ScalableDimension}",
            ),
            acts: true,
            promises: "see [scaling](../services/scaling.md); the bounds of a DynamoDB table apply; other targets outside ECS are only stored",
            ..Kind::PLAIN
        },
        Kind {
            name: POLICY,
            key: &["ServiceNamespace", "ResourceId", "ScalableDimension", "PolicyName"],
            made: r#"{
                "PolicyARN": "arn:{partition}:autoscaling:{region}:{account}:scalingPolicy:{uuid}:resource/{ServiceNamespace}/{ResourceId}:policyName/{PolicyName}",
                "CreationTime": "{now}"
            }"#,
            defaults: r#"{ "PolicyType": "StepScaling", "Alarms": [] }"#,
            missing: (
                "ObjectNotFoundException",
                "No scaling policy found for service namespace: {ServiceNamespace}, resource ID: {ResourceId}, scalable \
                 dimension: {ScalableDimension}, policy name: {PolicyName}",
            ),
            of: Some(TARGET),
            acts: true,
            promises: "target tracking and step scaling work; predictive scaling is only stored",
            ..Kind::PLAIN
        },
        Kind {
            name: ACTION,
            key: &["ServiceNamespace", "ResourceId", "ScalableDimension", "ScheduledActionName"],
            made: r#"{
                "ScheduledActionARN": "arn:{partition}:autoscaling:{region}:{account}:scheduledAction:{uuid}:resource/{ServiceNamespace}/{ResourceId}:scheduledActionName/{ScheduledActionName}",
                "CreationTime": "{now}"
            }"#,
            missing: (
                "ObjectNotFoundException",
                "No scheduled action found for service namespace: {ServiceNamespace}, resource ID: {ResourceId}, \
                 scalable dimension: {ScalableDimension}, scheduled action name: {ScheduledActionName}",
            ),
            of: Some(TARGET),
            acts: true,
            promises: "it sets the bounds of its target",
            ..Kind::PLAIN
        },
    ],
    operations: &[
        Operation::new(
            "RegisterScalableTarget",
            Does::Merge,
            TARGET,
            r#"{ "ScalableTargetARN": "{ScalableTargetARN}" }"#,
        )
        .prepared(target::check_target)
        .then(target::changed),
        Operation::new("DescribeScalableTargets", Does::Answer(reads::targets), TARGET, "{}"),
        Operation::new("DeregisterScalableTarget", Does::Delete, TARGET, "{}")
            .prepared(target::check_deregistration)
            .then(target::changed),
        Operation::new(
            "PutScalingPolicy",
            Does::Merge,
            POLICY,
            r#"{ "PolicyARN": "{PolicyARN}", "Alarms": "{Alarms}" }"#,
        )
        .prepared(policies::check)
        .then(target::changed),
        Operation::new("DescribeScalingPolicies", Does::Answer(reads::policies), POLICY, "{}"),
        Operation::new("GetPredictiveScalingForecast", Does::Answer(reads::forecast), POLICY, "{}"),
        Operation::new("DeleteScalingPolicy", Does::Delete, POLICY, "{}").then(target::changed),
        Operation::new("PutScheduledAction", Does::Put, ACTION, "{}")
            .on_leader(target::screen_action)
            .prepared(target::check_action)
            .then(target::changed),
        Operation::new("DescribeScheduledActions", Does::Answer(reads::actions), ACTION, "{}"),
        Operation::new("DeleteScheduledAction", Does::Delete, ACTION, "{}")
            .prepared(target::check_deletion_of_action)
            .then(target::changed),
        Operation::new("DescribeScalingActivities", Does::Answer(reads::activities), "", "{}"),
        Operation::added(sleep::WAKE, Does::Apply(sleep::wake), "", "{}").internal(),
        Operation::new("ListTagsForResource", Does::ListTags, "", r#"{ "Tags": "{tags}" }"#),
        Operation::new("TagResource", Does::Tag, "", "{}"),
        Operation::new("UntagResource", Does::Untag, "", "{}"),
    ],
    tagging: Tagging {
        arn: "ResourceARN",
        pair: None,
        keys: "TagKeys",
        missing: ("ResourceNotFoundException", "The resource {arn} doesn't exist."),
    },
    pages: Pages { size: "MaxResults", from: "NextToken", next: "NextToken" },
    invalid: "ValidationException",
    limit: "LimitExceededException",
};

/// Whoever names no role gets AWS's own for the service that is scaled.
fn with_role(records: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let capacity = |name: &str| members.get(name).and_then(Value::as_i64);
    if let (Some(min), Some(max)) = (capacity("MinCapacity"), capacity("MaxCapacity"))
        && (min < 0 || max < min)
    {
        let text = reworded(
            records.state.schema(),
            "Maximum capacity cannot be less than minimum capacity, nor either less than 0.",
            "Maximum capacity cannot be less than minimum capacity",
        );
        return Err(records.invalid(Aws, text));
    }
    let namespace = members.get("ServiceNamespace").and_then(Value::as_str).unwrap_or_default();
    let arn = linked_role(records, namespace);
    members.entry("RoleARN").or_insert_with(|| json!(arn));
    Ok(())
}

/// The ARN of the service-linked role that scales a service's resources.
pub(crate) fn linked_role(records: &Records<'_>, namespace: &str) -> String {
    let role = ROLES.iter().find(|(name, _)| *name == namespace).map_or(namespace, |(_, role)| role);
    let arn = format!(
        "arn:{{partition}}:iam::{{account}}:role/aws-service-role/{namespace}.application-autoscaling.amazonaws.com/\
         AWSServiceRoleForApplicationAutoScaling_{role}"
    );
    records.filling(&[]).text(&arn)
}

/// A rounded duration for people.
fn duration(millis: Millis) -> String {
    match (millis + 500) / 1_000 {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds / 60),
        seconds => format!("{} h", seconds / 3_600),
    }
}
