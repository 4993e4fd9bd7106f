//! The kinds of findings about networks.

use crate::{Consequence, Rule};

pub(super) const NO_ROUTE: Rule = Rule {
    name: "no-route",
    meaning: "A subnet has no route to a destination that it needs.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["There is a connection issue between the task and", "CannotPullContainerError", "i/o timeout"],
};

pub(super) const NO_PUBLIC_ADDRESS: Rule = Rule {
    name: "no-public-address",
    meaning: "A task or an instance in a public subnet has no public address, so it can't use the internet gateway.",
    consequence: Consequence::NeverSteady,
    aws_errors: &[
        "There is a connection issue between the task and",
        "CannotPullContainerError",
        "No Container Instances were found in your cluster",
    ],
};

pub(super) const PRIVATE_SUBNET: Rule = Rule {
    name: "private-subnet",
    meaning: "A NAT gateway or an internet-facing load balancer is in a private subnet.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["i/o timeout"],
};

pub(super) const NAT_GATEWAY: Rule = Rule {
    name: "nat-gateway",
    meaning: "A NAT gateway is private or has failed, so it doesn't lead to the internet.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["Gateway.NotAttached", "i/o timeout"],
};

pub(super) const MISSING_INGRESS: Rule = Rule {
    name: "missing-ingress-rule",
    meaning: "No security group of the receiver admits a connection.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["Request timed out", "Task failed ELB health checks", "failed to invoke EFS utils commands"],
};

pub(super) const MISSING_EGRESS: Rule = Rule {
    name: "missing-egress-rule",
    meaning: "No security group of the sender lets a connection out.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["There is a connection issue between the task and", "Request timed out"],
};

pub(super) const NETWORK_ACL: Rule = Rule {
    name: "network-acl",
    meaning: "A network ACL denies a connection or its replies.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["i/o timeout", "Request timed out"],
};

pub(super) const MISSING_ENDPOINT: Rule = Rule {
    name: "missing-endpoint",
    meaning: "A VPC without a NAT gateway lacks the endpoint of a service that it needs.",
    consequence: Consequence::NeverSteady,
    aws_errors: &[
        "There is a connection issue between the task and",
        "CannotPullContainerError",
        "TargetNotConnectedException",
    ],
};

pub(super) const ENDPOINT_SETTING: Rule = Rule {
    name: "endpoint-setting",
    meaning: "A VPC endpoint lacks private DNS, a subnet or a route table, or AWS would refuse its settings.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["There is a connection issue between the task and", "DuplicateSubnetsInSameZone"],
};

pub(super) const ENDPOINT_POLICY: Rule = Rule {
    name: "endpoint-policy",
    meaning: "The policy of a VPC endpoint doesn't allow a call that passes through it.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["no VPC endpoint policy allows"],
};

pub(super) const VPC_DNS: Rule = Rule {
    name: "vpc-dns",
    meaning: "The DNS attributes or the DHCP options of a VPC keep a name from resolving.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["no such host", "Enabling private DNS requires both enableDnsSupport and enableDnsHostnames"],
};

pub(super) const PRIVATE_NAME: Rule = Rule {
    name: "private-name",
    meaning: "A private namespace or hosted zone belongs to another VPC than the tasks that use it.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &["no such host"],
};

pub(super) const MOUNT_TARGET: Rule = Rule {
    name: "no-mount-target",
    meaning: "A file system has no mount target in the VPC and the zone of a task, or has two in one zone.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["failed to invoke EFS utils commands"],
};

pub(super) const DIFFERENT_VPCS: Rule = Rule {
    name: "different-vpcs",
    meaning: "Resources that must share a VPC are in different VPCs.",
    consequence: Consequence::Refused,
    aws_errors: &["belong to different networks"],
};

pub(super) const BALANCER_ADDRESS: Rule = Rule {
    name: "local-balancer-address",
    meaning: "A rule admits a load balancer on AWS, but not the address that Drydock's load balancers send from.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};

pub(super) const UNKNOWN_NETWORK: Rule = Rule {
    name: "unknown-network",
    meaning: "A connection passes through a subnet, a security group or another resource that Drydock doesn't know.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};

pub(crate) const RULES: &[&Rule] = &[
    &NO_ROUTE,
    &NO_PUBLIC_ADDRESS,
    &PRIVATE_SUBNET,
    &NAT_GATEWAY,
    &MISSING_INGRESS,
    &MISSING_EGRESS,
    &NETWORK_ACL,
    &MISSING_ENDPOINT,
    &ENDPOINT_SETTING,
    &ENDPOINT_POLICY,
    &VPC_DNS,
    &PRIVATE_NAME,
    &MOUNT_TARGET,
    &DIFFERENT_VPCS,
    &BALANCER_ADDRESS,
    &UNKNOWN_NETWORK,
];
