//! Every operation that a rehearsal can send to AWS. A [`Call`] can't be made outside this file, and the build fails unless its name
//! starts with Describe or List. No such operation returns the value of a secret or of a parameter.

use drydock_proto::{Operation, Tabled, ecs, elasticloadbalancingv2 as elb};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// An operation that only reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Call {
    service: &'static str,
    operation: &'static str,
}

impl Call {
    pub(crate) const SCALABLE_TARGETS: Self = Self::new(SCALING, "DescribeScalableTargets");
    pub(crate) const SCALING_POLICIES: Self = Self::new(SCALING, "DescribeScalingPolicies");
    pub(crate) const SCHEDULED_ACTIONS: Self = Self::new(SCALING, "DescribeScheduledActions");
    pub(crate) const ALARMS: Self = Self::new("cloudwatch", "DescribeAlarms");
    pub(crate) const AUTO_SCALING_GROUPS: Self = Self::new("autoscaling", "DescribeAutoScalingGroups");
    pub(crate) const SUBNETS: Self = Self::new("ec2", "DescribeSubnets");
    pub(crate) const IMAGES: Self = Self::new("ecr", "DescribeImages");
    pub(crate) const PULL_THROUGH_RULES: Self = Self::new("ecr", "DescribePullThroughCacheRules");
    pub(crate) const LOG_GROUPS: Self = Self::new("logs", "DescribeLogGroups");
    pub(crate) const SECRET: Self = Self::new("secretsmanager", "DescribeSecret");
    pub(crate) const PARAMETERS: Self = Self::new("ssm", "DescribeParameters");

    const fn new(service: &'static str, operation: &'static str) -> Self {
        let only_reads = matches!(
            operation.as_bytes(),
            [b'D', b'e', b's', b'c', b'r', b'i', b'b', b'e', ..] | [b'L', b'i', b's', b't', ..]
        );
        assert!(only_reads, "a rehearsal makes only Describe and List calls");
        Self { service, operation }
    }

    /// The service's name in the AWS CLI.
    pub(crate) const fn service(self) -> &'static str {
        self.service
    }

    pub(super) const fn operation(self) -> &'static str {
        self.operation
    }

    /// The operation's name in the AWS CLI, such as `describe-services`.
    pub(crate) fn command(self) -> String {
        let mut command = String::new();
        for letter in self.operation.chars() {
            if letter.is_ascii_uppercase() && !command.is_empty() {
                command.push('-');
            }
            command.push(letter.to_ascii_lowercase());
        }
        command
    }
}

impl std::fmt::Display for Call {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "`aws {} {}`", self.service, self.command())
    }
}

const SCALING: &str = "application-autoscaling";

/// The typed request of a [`Call`].
pub(crate) trait Read: Operation<Answer: DeserializeOwned + Tabled> + Serialize {
    const CALL: Call;
}

macro_rules! reads {
    ($($request:ty => $service:literal $operation:literal,)*) => {
        $(impl Read for $request {
            const CALL: Call = Call::new($service, $operation);
        })*
    };
}

reads! {
    ecs::DescribeCapacityProvidersRequest => "ecs" "DescribeCapacityProviders",
    ecs::DescribeClustersRequest => "ecs" "DescribeClusters",
    ecs::DescribeContainerInstancesRequest => "ecs" "DescribeContainerInstances",
    ecs::DescribeDaemonRequest => "ecs" "DescribeDaemon",
    ecs::DescribeDaemonDeploymentsRequest => "ecs" "DescribeDaemonDeployments",
    ecs::DescribeDaemonRevisionsRequest => "ecs" "DescribeDaemonRevisions",
    ecs::DescribeDaemonTaskDefinitionRequest => "ecs" "DescribeDaemonTaskDefinition",
    ecs::DescribeServicesRequest => "ecs" "DescribeServices",
    ecs::DescribeTaskDefinitionRequest => "ecs" "DescribeTaskDefinition",
    ecs::DescribeTasksRequest => "ecs" "DescribeTasks",
    ecs::ListClustersRequest => "ecs" "ListClusters",
    ecs::ListContainerInstancesRequest => "ecs" "ListContainerInstances",
    ecs::ListDaemonsRequest => "ecs" "ListDaemons",
    ecs::ListServicesRequest => "ecs" "ListServices",
    ecs::ListTasksRequest => "ecs" "ListTasks",
    elb::DescribeTargetGroupAttributesInput => "elbv2" "DescribeTargetGroupAttributes",
    elb::DescribeTargetGroupsInput => "elbv2" "DescribeTargetGroups",
}
