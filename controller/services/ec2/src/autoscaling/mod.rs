//! EC2 Auto Scaling: groups, whose machines are agents, and what hangs on them and is only remembered. [`fleet`] decides which
//! machines a group has; [`crate::autoscaling::machines`] tells whoever starts them.

pub(crate) mod balancing;
pub(crate) mod ecs_config;
mod events;
pub(crate) mod fleet;
mod groups;
pub(super) mod instances;
pub(crate) mod launch;
mod listings;
pub(crate) mod machines;
mod refreshes;
pub(crate) mod restrictions;
pub(crate) mod settings;
mod user_data;

use drydock_kit::table::{By, Does, Endpoint, Kind, Operation, Pages, Records, Table, Tagging};
use drydock_kit::{Millis, Protocol, SCHEMA_KEPT_DATA, Scope, State};
use ecs_config::with_ecs_config;

pub(crate) const GROUP: &str = "group";
const POLICY: &str = "scaling policy";
const ACTION: &str = "scheduled action";
const HOOK: &str = "lifecycle hook";
const NOTIFICATION: &str = "notification";
const WARM_POOL: &str = "warm pool";
pub(crate) const CONFIGURATION: &str = "launch configuration";

/// Its exception for nearly everything.
const INVALID: &str = "ValidationError";

pub(super) const TABLE: Table = Table {
    name: "autoscaling",
    title: "EC2 Auto Scaling",
    endpoint: Endpoint::new(&[Protocol::Query], "autoscaling", ""),
    kinds: &[
        Kind {
            name: GROUP,
            key: &["AutoScalingGroupName"],
            made: r#"{
                "AutoScalingGroupARN":
                    "arn:{partition}:autoscaling:{region}:{account}:autoScalingGroup:{uuid}:autoScalingGroupName/{AutoScalingGroupName}",
                "CreatedTime": "{now}"
            }"#,
            defaults: r#"{
                "DesiredCapacity": "{MinSize}", "DefaultCooldown": 300, "HealthCheckType": "EC2", "HealthCheckGracePeriod": 0,
                "TerminationPolicies": ["Default"], "NewInstancesProtectedFromScaleIn": false, "VPCZoneIdentifier": "",
                "AvailabilityZoneDistribution": { "CapacityDistributionStrategy": "balanced-best-effort" },
                "CapacityReservationSpecification": { "CapacityReservationPreference": "default" },
                "ServiceLinkedRoleARN":
                    "arn:{partition}:iam::{account}:role/aws-service-role/autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling"
            }"#,
            missing: (INVALID, "AutoScalingGroup name not found - AutoScalingGroup '{key}' not found"),
            exists: (
                "AlreadyExistsFault",
                "AutoScalingGroup by this name already exists - A group with the name {AutoScalingGroupName} already exists",
            ),
            acts: true,
            promises: "see [Auto Scaling groups](../services/auto-scaling.md)",
            ..Kind::PLAIN
        },
        Kind {
            name: POLICY,
            key: &["AutoScalingGroupName", "PolicyName"],
            canonical: |_, name| name.rsplit(":policyName/").next().unwrap_or(name).to_owned(),
            made: r#"{
                "PolicyARN": "arn:{partition}:autoscaling:{region}:{account}:scalingPolicy:{uuid}:autoScalingGroupName/{AutoScalingGroupName}:policyName/{PolicyName}"
            }"#,
            defaults: r#"{ "PolicyType": "SimpleScaling", "Enabled": true, "Alarms": [] }"#,
            missing: (INVALID, "Policy '{key}' not found"),
            of: Some(GROUP),
            promises: "the policy never triggers scaling",
            ..Kind::PLAIN
        },
        Kind {
            name: ACTION,
            key: &["AutoScalingGroupName", "ScheduledActionName"],
            made: r#"{
                "ScheduledActionARN": "arn:{partition}:autoscaling:{region}:{account}:scheduledUpdateGroupAction:{uuid}:autoScalingGroupName/{AutoScalingGroupName}:scheduledActionName/{ScheduledActionName}"
            }"#,
            missing: (INVALID, "Scheduled Update Group Action name not found - no such action: {key}"),
            of: Some(GROUP),
            promises: "the action never runs",
            ..Kind::PLAIN
        },
        Kind {
            name: HOOK,
            key: &["AutoScalingGroupName", "LifecycleHookName"],
            defaults: r#"{ "HeartbeatTimeout": 3600, "GlobalTimeout": 172800, "DefaultResult": "ABANDON" }"#,
            needs: &["LifecycleTransition"],
            missing: (INVALID, "No Lifecycle Hook found with name '{key}'"),
            of: Some(GROUP),
            promises: "the hook never delays a launch or termination",
            ..Kind::PLAIN
        },
        Kind {
            name: WARM_POOL,
            key: &["AutoScalingGroupName"],
            defaults: r#"{ "MinSize": 0, "PoolState": "Stopped" }"#,
            missing: (INVALID, "No warm pool found for group {key}"),
            of: Some(GROUP),
            promises: "the pool has no instances",
            ..Kind::PLAIN
        },
        Kind {
            name: CONFIGURATION,
            key: &["LaunchConfigurationName"],
            made: r#"{
                "LaunchConfigurationARN": "arn:{partition}:autoscaling:{region}:{account}:launchConfiguration:{uuid}:launchConfigurationName/{LaunchConfigurationName}",
                "CreatedTime": "{now}"
            }"#,
            defaults: r#"{
                "KeyName": "", "UserData": "", "SecurityGroups": [], "BlockDeviceMappings": [], "EbsOptimized": false,
                "InstanceMonitoring": { "Enabled": true }
            }"#,
            needs: &["ImageId", "InstanceType"],
            missing: (INVALID, "Launch configuration name not found - Launch configuration {key} not found"),
            exists: (
                "AlreadyExistsFault",
                "Launch Configuration by this name already exists - A launch configuration already exists with the name \
                 {LaunchConfigurationName}",
            ),
            acts: true,
            promises: "image, instance type and user data take effect; other fields are only stored",
            ..Kind::PLAIN
        },
        Kind {
            name: NOTIFICATION,
            key: &["AutoScalingGroupName", "TopicARN"],
            of: Some(GROUP),
            promises: "no notification is sent",
            ..Kind::PLAIN
        },
    ],
    operations: &[
        with_ecs_config(Operation::new("CreateAutoScalingGroup", Does::Decide(groups::create), GROUP, "")),
        Operation::new("UpdateAutoScalingGroup", Does::Decide(groups::update), GROUP, ""),
        Operation::new("SetDesiredCapacity", Does::Decide(groups::update), GROUP, ""),
        Operation::new("DeleteAutoScalingGroup", Does::Decide(groups::delete), GROUP, ""),
        Operation::new("DescribeAutoScalingGroups", Does::Answer(groups::describe), GROUP, ""),
        Operation::new("DescribeAutoScalingInstances", Does::Answer(groups::describe_instances), GROUP, ""),
        Operation::new("DescribeScalingActivities", Does::Answer(groups::describe_activities), GROUP, ""),
        Operation::new("SetInstanceProtection", Does::Decide(groups::protect), GROUP, ""),
        Operation::new("TerminateInstanceInAutoScalingGroup", Does::Decide(groups::terminate), GROUP, ""),
        Operation::new("SuspendProcesses", Does::Decide(groups::suspend), GROUP, ""),
        Operation::new("ResumeProcesses", Does::Decide(groups::resume), GROUP, ""),
        Operation::new("CreateOrUpdateTags", Does::Decide(groups::tag), GROUP, ""),
        Operation::new("DeleteTags", Does::Decide(groups::untag), GROUP, ""),
        Operation::new("EnableMetricsCollection", Does::Decide(groups::enable_metrics), GROUP, ""),
        Operation::new("DisableMetricsCollection", Does::Decide(groups::disable_metrics), GROUP, ""),
        Operation::new("AttachTrafficSources", Does::Decide(groups::attach), GROUP, ""),
        Operation::new("DetachTrafficSources", Does::Decide(groups::detach), GROUP, ""),
        Operation::new("DescribeTrafficSources", Does::Answer(groups::describe_sources), GROUP, ""),
        Operation::new("AttachLoadBalancerTargetGroups", Does::Decide(groups::attach), GROUP, ""),
        Operation::new("DetachLoadBalancerTargetGroups", Does::Decide(groups::detach), GROUP, ""),
        Operation::new("DescribeLoadBalancerTargetGroups", Does::Answer(groups::describe_sources), GROUP, ""),
        Operation::new("StartInstanceRefresh", Does::Decide(refreshes::start), GROUP, ""),
        Operation::new("CancelInstanceRefresh", Does::Decide(refreshes::cancel), GROUP, ""),
        Operation::new("DescribeInstanceRefreshes", Does::Answer(refreshes::describe), GROUP, ""),
        Operation::new("PutScalingPolicy", Does::Put, POLICY, r#"{ "PolicyARN": "{PolicyARN}", "Alarms": [] }"#),
        Operation::new("DescribePolicies", Does::List, POLICY, r#"{ "ScalingPolicies": ["{*}"] }"#).by(&[
            OF_GROUP,
            By::Is("PolicyNames", "PolicyName"),
            By::Is("PolicyTypes", "PolicyType"),
        ]),
        Operation::new("DeletePolicy", Does::Forget, POLICY, "{}"),
        Operation::new("PutScheduledUpdateGroupAction", Does::Put, ACTION, "{}"),
        Operation::new("DescribeScheduledActions", Does::List, ACTION, r#"{ "ScheduledUpdateGroupActions": ["{*}"] }"#)
            .by(&[
                OF_GROUP,
                By::Is("ScheduledActionNames", "ScheduledActionName"),
                By::Since("StartTime", "StartTime"),
                By::Until("EndTime", "StartTime"),
            ])
            .prepared(listings::ignore_times_beside_names),
        Operation::new("DeleteScheduledAction", Does::Delete, ACTION, "{}"),
        Operation::new("PutLifecycleHook", Does::Merge, HOOK, "{}"),
        Operation::new("DescribeLifecycleHooks", Does::List, HOOK, r#"{ "LifecycleHooks": ["{*}"] }"#)
            .by(&[By::Owner, By::Is("LifecycleHookNames", "LifecycleHookName")]),
        Operation::new("DeleteLifecycleHook", Does::Delete, HOOK, "{}"),
        Operation::new("PutWarmPool", Does::Put, WARM_POOL, "{}"),
        Operation::new("DescribeWarmPool", Does::Answer(groups::describe_warm_pool), WARM_POOL, ""),
        Operation::new("DeleteWarmPool", Does::Delete, WARM_POOL, "{}"),
        Operation::new("PutNotificationConfiguration", Does::Put, NOTIFICATION, "{}").since(SCHEMA_KEPT_DATA, None),
        Operation::new("DeleteNotificationConfiguration", Does::Forget, NOTIFICATION, "{}")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "DescribeNotificationConfigurations",
            Does::Answer(listings::describe_notifications),
            NOTIFICATION,
            "",
        ),
        Operation::new("DescribeTags", Does::Answer(listings::describe_tags), GROUP, ""),
        with_ecs_config(Operation::added("CreateLaunchConfiguration", Does::Create, CONFIGURATION, "{}")),
        Operation::new(
            "DescribeLaunchConfigurations",
            Does::List,
            CONFIGURATION,
            r#"{ "LaunchConfigurations": ["{*}"] }"#,
        )
        .by(&[By::Is("LaunchConfigurationNames", "LaunchConfigurationName")]),
        Operation::added("DeleteLaunchConfiguration", Does::Delete, CONFIGURATION, "{}")
            .prepared(|records, given| launch::check_unused(records, given)),
    ],
    tagging: Tagging { arn: "", pair: None, keys: "", missing: (INVALID, "") },
    pages: Pages { size: "MaxRecords", from: "NextToken", next: "NextToken" },
    invalid: INVALID,
    limit: "LimitExceededFault",
};

const OF_GROUP: By = By::Is("AutoScalingGroupName", "AutoScalingGroupName");

/// The groups of a region at a time. `bits`: of which the ids of new machines are made.
pub(crate) fn records<'a>(state: &'a State, scope: &'a Scope, now: Millis, bits: u128) -> Records<'a> {
    Records { service: &TABLE, state, scope, now, bits }
}
