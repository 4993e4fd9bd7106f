//! The stored-only settings of CloudWatch Logs and Firehose.

use drydock_kit::resources::entries;
use serde_json::{Value, json};

use super::{Kind, Setting, Source};
use crate::{Account, Unreadable};

const ACCOUNT_POLICY_TYPES: [&str; 6] =
    ["DATA_PROTECTION", "FIELD_INDEX", "METRIC_EXTRACTION", "RETENTION", "SUBSCRIPTION_FILTER", "TRANSFORMER"];

pub(super) const KINDS: &[Kind] = &[
    Kind {
        resource_type: "AWS::Logs::LogGroup",
        source: Source::Function(groups),
        id: "logGroupArn",
        name: "logGroupName",
        settings: &[
            Setting::at("kmsKeyId", "the logs aren't encrypted, and the key's policy isn't evaluated"),
            Setting::at("logGroupClass", "most limits of the class don't apply").unless(&["STANDARD"]),
            Setting::at("dataProtectionStatus", "nothing is masked or audited"),
            Setting::at("indexPolicy", "queries read every event"),
            Setting::at("transformer", "queries see the original events"),
        ],
    },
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
            Setting::at("DeliveryStreamEncryptionConfiguration.KeyType", "the records aren't encrypted"),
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

fn groups(account: &Account<'_>) -> Result<Vec<Value>, Unreadable> {
    let query = &account.query;
    let indexes: Vec<Value> = account.list("logs:DescribeIndexPolicies", json!({}), "indexPolicies")?;
    let mut groups = Vec::new();
    for row in query.state.scope_id(query.scope).into_iter().flat_map(|scope| query.state.log_groups(scope)) {
        let mut group = json!(query.render_log_group(row));
        let arn = group["logGroupArn"].clone();
        group["indexPolicy"] = indexes.iter().any(|policy| policy["logGroupIdentifier"] == arn).into();
        group["transformer"] = match account.read::<Value>("logs:GetTransformer", &json!({ "logGroupIdentifier": arn }))
        {
            Err(error) if error.is("ResourceNotFoundException") => Value::Null,
            transformer => transformer?,
        };
        groups.push(group);
    }
    Ok(groups)
}

/// The descriptions of the region's Firehose streams.
pub(crate) fn firehose_streams(account: &Account<'_>) -> Result<Vec<Value>, Unreadable> {
    let names: Vec<String> =
        account.list("firehose:ListDeliveryStreams", json!({ "Limit": 10_000 }), "DeliveryStreamNames")?;
    let mut streams = Vec::new();
    for name in names {
        let mut response: Value =
            account.read("firehose:DescribeDeliveryStream", &json!({ "DeliveryStreamName": name }))?;
        streams.push(response["DeliveryStreamDescription"].take());
    }
    Ok(streams)
}

/// Each stream with the fields of its destination, whatever the destination's kind.
fn firehose_settings(account: &Account<'_>) -> Result<Vec<Value>, Unreadable> {
    let mut streams = firehose_streams(account)?;
    for stream in &mut streams {
        let destinations = stream["Destinations"].take();
        for (name, value) in entries(&destinations[0]).flat_map(|(_, fields)| entries(fields)) {
            stream[name] = value.clone();
        }
    }
    Ok(streams)
}

fn account_policies(account: &Account<'_>) -> Result<Vec<Value>, Unreadable> {
    let mut policies = Vec::new();
    for policy_type in ACCOUNT_POLICY_TYPES {
        let request = json!({ "policyType": format!("{policy_type}_POLICY") });
        policies.extend(account.list::<Value>("logs:DescribeAccountPolicies", request, "accountPolicies")?);
    }
    Ok(policies)
}
