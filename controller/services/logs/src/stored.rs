//! The stored-only settings of Firehose, and of CloudWatch Logs except for its groups.

use drydock_kit::Reader;
use drydock_kit::resources::entries;
use drydock_kit::stored::{Descriptions, Kind, Setting, Source};
use serde_json::{Value, json};

const ACCOUNT_POLICY_TYPES: [&str; 6] =
    ["DATA_PROTECTION", "FIELD_INDEX", "METRIC_EXTRACTION", "RETENTION", "SUBSCRIPTION_FILTER", "TRANSFORMER"];

pub(crate) const KINDS: &[Kind] = &[
    Kind {
        resource_type: "AWS::Logs::MetricFilter",
        source: Source::List { operation: "logs:DescribeMetricFilters", field: "metricFilters" },
        id: "filterName",
        name: "filterName",
        settings: &[
            Setting::at("applyOnTransformedLogs", "the filter sees the original events"),
            Setting::at("fieldSelectionCriteria", "the filter sees all events"),
            Setting::at("emitSystemFieldDimensions", "the account and the region aren't added"),
        ],
    },
    Kind {
        resource_type: "AWS::Logs::SubscriptionFilter",
        source: Source::List { operation: "logs:DescribeSubscriptionFilters", field: "subscriptionFilters" },
        id: "filterName",
        name: "filterName",
        settings: &[
            Setting::at("applyOnTransformedLogs", "the filter sees the original events"),
            Setting::at("fieldSelectionCriteria", "the filter sees all events"),
            Setting::at("emitSystemFields", "the account and the region aren't added"),
        ],
    },
    Kind {
        resource_type: "AWS::KinesisFirehose::DeliveryStream",
        source: Source::Function(firehose_settings),
        id: "DeliveryStreamARN",
        name: "DeliveryStreamName",
        settings: &[
            Setting::at("DeliveryStreamEncryptionConfiguration.KeyType", "the records aren't encrypted with that key"),
            Setting::at(
                "EncryptionConfiguration.KMSEncryptionConfig",
                "the objects get the bucket's own encryption settings",
            ),
            Setting::at("VpcConfigurationDescription", "the leader connects to OpenSearch from its own machine"),
        ],
    },
    Kind {
        resource_type: "AWS::Logs::AccountPolicy",
        source: Source::Function(account_policies),
        id: "policyName",
        name: "policyName",
        settings: &[Setting::resource("no log group follows the policy")],
    },
    Kind {
        resource_type: "AWS::Logs::QueryDefinition",
        source: Source::List { operation: "logs:DescribeQueryDefinitions", field: "queryDefinitions" },
        id: "queryDefinitionId",
        name: "name",
        settings: &[Setting::resource("the query isn't parsed")],
    },
    Kind {
        resource_type: "AWS::Logs::LogAnomalyDetector",
        source: Source::List { operation: "logs:ListLogAnomalyDetectors", field: "anomalyDetectors" },
        id: "anomalyDetectorArn",
        name: "detectorName",
        settings: &[Setting::resource("no anomaly is detected")],
    },
    Kind {
        resource_type: "AWS::Logs::Destination",
        source: Source::List { operation: "logs:DescribeDestinations", field: "destinations" },
        id: "arn",
        name: "destinationName",
        settings: &[Setting::resource("no log event is delivered")],
    },
    Kind {
        resource_type: "AWS::Logs::Delivery",
        source: Source::List { operation: "logs:DescribeDeliveries", field: "deliveries" },
        id: "arn",
        name: "deliverySourceName",
        settings: &[Setting::resource("no log event is delivered")],
    },
];

/// The descriptions of the region's Firehose streams.
///
/// # Errors
/// A read has failed.
pub fn firehose_streams(reader: &Reader<'_>) -> Descriptions {
    let names: Vec<String> =
        reader.list("firehose:ListDeliveryStreams", json!({ "Limit": 10_000 }), "DeliveryStreamNames")?;
    let mut streams = Vec::new();
    for name in names {
        let mut response: Value =
            reader.read("firehose:DescribeDeliveryStream", &json!({ "DeliveryStreamName": name }))?;
        streams.push(response["DeliveryStreamDescription"].take());
    }
    Ok(streams)
}

/// Each stream with the fields of its destination, whatever the destination's kind.
fn firehose_settings(reader: &Reader<'_>) -> Descriptions {
    let mut streams = firehose_streams(reader)?;
    for stream in &mut streams {
        let destinations = stream["Destinations"].take();
        for (name, value) in entries(&destinations[0]).flat_map(|(_, fields)| entries(fields)) {
            stream[name] = value.clone();
        }
    }
    Ok(streams)
}

fn account_policies(reader: &Reader<'_>) -> Descriptions {
    let mut policies = Vec::new();
    for policy_type in ACCOUNT_POLICY_TYPES {
        let request = json!({ "policyType": format!("{policy_type}_POLICY") });
        policies.extend(reader.list::<Value>("logs:DescribeAccountPolicies", request, "accountPolicies")?);
    }
    Ok(policies)
}
