//! The IAM actions and resources of CloudWatch Logs.

use drydock_kit::authorization::Source::{Arns, Custom, Names, New};
use drydock_kit::authorization::{ApiRequest, Authorization, Row, on};

pub(super) const API: Authorization = Authorization::new("logs", ROWS);

const ROWS: &[Row] = &[
    on("*LogEvents *LogStream", &[Custom(streams)]),
    on(
        "*AccountPolic* *ResourcePolic* *QueryDefinition* DescribeDeliver* DescribeDestinations DescribeIndexPolicies \
         ListLogAnomalyDetectors ListLogGroups StopQuery TestMetricFilter",
        &[],
    ),
    // AWS's refusals name this ARN, so a policy for all log groups allows the action.
    on("DescribeLogGroups", &[Custom(|request| vec![request.arn("log-group:", ":log-stream:")])]),
    // The action has resources, but a query's log groups are outside the state.
    on("GetQueryResults", &[Custom(|_| Vec::new())]),
    on("StartLiveTail", &[Names("log-group:", "logGroupIdentifiers")]),
    on(
        "CreateDelivery",
        &[New("delivery:"), Names("delivery-source:", "deliverySourceName"), Arns("deliveryDestinationArn")],
    ),
    on("*Delivery UpdateDeliveryConfiguration", &[Names("delivery:", "id")]),
    on("*DeliverySource", &[Names("delivery-source:", "name")]),
    on("*DeliveryDestination*", &[Names("delivery-destination:", "name deliveryDestinationName")]),
    on("*Destination PutDestinationPolicy", &[Names("destination:", "destinationName")]),
    on("DeleteLogAnomalyDetector GetLogAnomalyDetector UpdateLogAnomalyDetector", &[Arns("anomalyDetectorArn")]),
    on("*Resource", &[Custom(tagged)]),
    on("*", &[Custom(streams)]),
];

/// A request about a whole group has an empty name for the stream, so that a policy's `log-group:NAME:*` covers it.
fn streams(request: &ApiRequest<'_>) -> Vec<String> {
    let stream = request.text("logStreamName").unwrap_or("");
    let groups =
        request.arns("log-group:", "logGroupName logGroupNames logGroupIdentifier logGroupIdentifiers logGroupArnList");
    groups.iter().map(|group| format!("{}:log-stream:{stream}", group.trim_end_matches(":*"))).collect()
}

/// DescribeLogGroups gives a group's ARN with a final `:*`, and requests may keep it.
fn tagged(request: &ApiRequest<'_>) -> Vec<String> {
    request.texts("resourceArn").map(|arn| request.whole_arn(arn.trim_end_matches(":*"))).collect()
}
