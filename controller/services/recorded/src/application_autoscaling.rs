//! Application Auto Scaling: targets with their policies and scheduled actions. Nothing is scaled by them.

use drydock_kit::table::{By, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging};
use drydock_kit::{AwsError, Protocol};
use serde_json::{Value, json};

const TARGET: &str = "scalable target";
const POLICY: &str = "scaling policy";
const ACTION: &str = "scheduled action";

/// Where AWS's own roles have other names than the service.
const ROLES: [(&str, &str); 4] =
    [("ecs", "ECSService"), ("dynamodb", "DynamoDBTable"), ("rds", "RDSCluster"), ("lambda", "LambdaConcurrency")];

pub(super) const TABLE: Table = Table {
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
            promises: "the desired count stays what UpdateService makes it",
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
            promises: "no metric is followed, and no alarm is made for it",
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
            promises: "the action never runs",
            ..Kind::PLAIN
        },
    ],
    operations: &[
        Operation::new(
            "RegisterScalableTarget",
            Does::Merge,
            TARGET,
            r#"{ "ScalableTargetARN": "{ScalableTargetARN}" }"#,
        ),
        Operation::new("DescribeScalableTargets", Does::List, TARGET, r#"{ "ScalableTargets": ["{*}"] }"#).by(&[
            By::Is("ServiceNamespace", "ServiceNamespace"),
            By::Is("ResourceIds", "ResourceId"),
            By::Is("ScalableDimension", "ScalableDimension"),
        ]),
        Operation::new("DeregisterScalableTarget", Does::Delete, TARGET, "{}"),
        Operation::new(
            "PutScalingPolicy",
            Does::Merge,
            POLICY,
            r#"{ "PolicyARN": "{PolicyARN}", "Alarms": "{Alarms}" }"#,
        ),
        Operation::new("DescribeScalingPolicies", Does::List, POLICY, r#"{ "ScalingPolicies": ["{*}"] }"#).by(&[
            By::Is("ServiceNamespace", "ServiceNamespace"),
            By::Is("ResourceId", "ResourceId"),
            By::Is("ScalableDimension", "ScalableDimension"),
            By::Is("PolicyNames", "PolicyName"),
        ]),
        Operation::new("DeleteScalingPolicy", Does::Delete, POLICY, "{}"),
        Operation::new("PutScheduledAction", Does::Put, ACTION, "{}"),
        Operation::new("DescribeScheduledActions", Does::List, ACTION, r#"{ "ScheduledActions": ["{*}"] }"#).by(&[
            By::Is("ServiceNamespace", "ServiceNamespace"),
            By::Is("ResourceId", "ResourceId"),
            By::Is("ScalableDimension", "ScalableDimension"),
            By::Is("ScheduledActionNames", "ScheduledActionName"),
        ]),
        Operation::new("DeleteScheduledAction", Does::Delete, ACTION, "{}"),
        Operation::new("DescribeScalingActivities", Does::Answer(no_activities), "", "{}"),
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
        return Err(records.invalid("Maximum capacity cannot be less than minimum capacity, nor either less than 0."));
    }
    let namespace = members.get("ServiceNamespace").and_then(Value::as_str).unwrap_or_default();
    let role = ROLES.iter().find(|(name, _)| *name == namespace).map_or(namespace, |(_, role)| role);
    let arn = format!(
        "arn:{{partition}}:iam::{{account}}:role/aws-service-role/{namespace}.application-autoscaling.amazonaws.com/\
         AWSServiceRoleForApplicationAutoScaling_{role}"
    );
    let arn = records.filling(&[]).text(&arn);
    members.entry("RoleARN").or_insert_with(|| json!(arn));
    Ok(())
}

fn no_activities(_: &Records<'_>, _: &Members) -> Result<Members, AwsError> {
    Ok(Members::from_iter([("ScalingActivities".to_owned(), json!([]))]))
}
