//! The operations of ECS that Drydock doesn't support: names and texts only.

/// Each feature with its operations.
const UNSUPPORTED: [(&str, &[&str]); 3] = [
    (
        "daemons of ECS Managed Instances",
        &[
            "CreateDaemon",
            "DeleteDaemon",
            "DeleteDaemonTaskDefinition",
            "DescribeDaemon",
            "DescribeDaemonDeployments",
            "DescribeDaemonRevisions",
            "DescribeDaemonTaskDefinition",
            "ListDaemonDeployments",
            "ListDaemonTaskDefinitions",
            "ListDaemons",
            "RegisterDaemonTaskDefinition",
            "UpdateDaemon",
        ],
    ),
    (
        "the express mode",
        &[
            "CreateExpressGatewayService",
            "DeleteExpressGatewayService",
            "DescribeExpressGatewayService",
            "UpdateExpressGatewayService",
        ],
    ),
    (
        "gateways",
        &[
            "AssociateGatewayWithCluster",
            "CreateGateway",
            "DeleteGateway",
            "DescribeGateway",
            "DescribeGatewayResources",
            "DescribeGatewayRoute",
            "DisassociateGatewayFromCluster",
            "ListGatewayClusterAssociations",
            "ListGatewayRoutes",
            "ListGateways",
            "UpdateGateway",
        ],
    ),
];

/// An unsupported operation, and the feature that it belongs to.
pub(super) fn unsupported(operation: &str) -> Option<(&'static str, &'static str)> {
    let known = UNSUPPORTED.iter().flat_map(|(what, names)| names.iter().map(|name| (*name, *what)));
    known.into_iter().find(|(name, _)| *name == operation)
}
