//! The table of CloudWatch Logs. Its [`filters`] act, and its policies, saved queries and deliveries are only recorded.

mod deliveries;
mod groups;
mod policies;
mod queries;
mod resource_types;

use std::collections::BTreeMap;

use deliveries::{DELIVERY, DELIVERY_DESTINATION, DELIVERY_POLICY, DELIVERY_SOURCE, DESTINATION};
use drydock_kit::Origin::{self, Aws};
use drydock_kit::policies::require_statement;
use drydock_kit::table::template::{items, text};
use drydock_kit::table::{
    By, Change, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging, WHOLE, make,
};
use drydock_kit::{Apply, AwsError, Leader, SCHEMA_KEPT_DATA, Scope, State, refused};
use drydock_proto::logs::{DataProtectionStatus, LogGroup, LogGroupClass};
use policies::{ACCOUNT_POLICY, DATA_PROTECTION, INDEX_POLICY, RESOURCE_POLICY, TRANSFORMER};
use queries::{DEFINITION, DETECTOR};
pub(crate) use resource_types::TYPES;
use serde_json::json;

use crate::filters;

pub(crate) const METRIC_FILTER: &str = "metric filter";
pub(crate) const SUBSCRIPTION_FILTER: &str = "subscription filter";
const GROUP: &str = "log group";
const MISSING: &str = "ResourceNotFoundException";
const INVALID: &str = "InvalidParameterException";
/// Filters of one log group: AWS's quotas.
const METRIC_FILTERS_MAX: usize = 100;
const SUBSCRIPTION_FILTERS_MAX: usize = 2;
/// Characters of a filter's pattern, as on AWS.
pub(crate) const PATTERN_CHARS_MAX: usize = 1_024;

const FILTER: Kind = Kind {
    key: &["logGroupName", "filterName"],
    made: r#"{ "creationTime": "{millis}" }"#,
    missing: (MISSING, "The specified resource does not exist."),
    acts: true,
    ..Kind::PLAIN
};

pub(super) const TABLE: Table = Table {
    name: "logs",
    title: "CloudWatch Logs",
    endpoint: Endpoint::SHARED,
    kinds: &[
        Kind {
            name: METRIC_FILTER,
            completed: with_metric,
            promises: "matching events [publish a metric](../services/log-filters.md)",
            ..FILTER
        },
        Kind {
            name: SUBSCRIPTION_FILTER,
            defaults: r#"{ "distribution": "ByLogStream" }"#,
            makes_calls: true,
            promises: "matching events [go to a function or a stream](../services/log-filters.md)",
            ..FILTER
        },
        // The state has a table of its own for log groups.
        Kind { name: GROUP, acts: true, promises: "containers write to the group", ..Kind::PLAIN },
        RESOURCE_POLICY,
        DATA_PROTECTION,
        INDEX_POLICY,
        TRANSFORMER,
        ACCOUNT_POLICY,
        DEFINITION,
        DETECTOR,
        DESTINATION,
        DELIVERY_SOURCE,
        DELIVERY_DESTINATION,
        DELIVERY_POLICY,
        DELIVERY,
    ],
    operations: &[
        Operation::added(
            "PutResourcePolicy",
            Does::Put,
            RESOURCE_POLICY.name,
            r#"{ "resourcePolicy": "{*}", "revisionId": "{revisionId}" }"#,
        )
        .prepared(policies::prepare_resource_policy)
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new("DescribeResourcePolicies", Does::Answer(policies::describe), RESOURCE_POLICY.name, "{}")
            .prepared(policies::default_scope),
        Operation::added("DeleteResourcePolicy", Does::Delete, RESOURCE_POLICY.name, "{}")
            .prepared(|records, request| policies::revision(records, request).map(drop))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("AssociateKmsKey", Does::Apply(groups::set_key), GROUP, "{}").since(SCHEMA_KEPT_DATA, None),
        Operation::added("DisassociateKmsKey", Does::Apply(groups::set_key), GROUP, "{}").since(SCHEMA_KEPT_DATA, None),
        Operation::added("PutLogGroupDeletionProtection", Does::Apply(groups::set_protection), GROUP, "{}")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("TagLogGroup", Does::Apply(groups::tag), GROUP, "{}").since(SCHEMA_KEPT_DATA, None),
        Operation::added("UntagLogGroup", Does::Apply(groups::untag), GROUP, "{}").since(SCHEMA_KEPT_DATA, None),
        Operation::new("ListLogGroups", Does::Answer(groups::list), GROUP, "{}"),
        Operation::new("ListTagsLogGroup", Does::Answer(groups::list_tags), GROUP, "{}"),
        Operation::added("PutDataProtectionPolicy", Does::Put, DATA_PROTECTION.name, WHOLE)
            .prepared(policies::require_group)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetDataProtectionPolicy", Does::Answer(policies::data_protection), DATA_PROTECTION.name, "{}")
            .prepared(policies::require_group),
        Operation::added("DeleteDataProtectionPolicy", Does::Delete, DATA_PROTECTION.name, "{}")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("PutIndexPolicy", Does::Put, INDEX_POLICY.name, r#"{ "indexPolicy": "{*}" }"#)
            .prepared(policies::require_group)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("DescribeIndexPolicies", Does::List, INDEX_POLICY.name, r#"{ "indexPolicies": ["{*}"] }"#)
            .by(&[By::Is("logGroupIdentifiers", "logGroupIdentifier")]),
        Operation::added("DeleteIndexPolicy", Does::Delete, INDEX_POLICY.name, "{}").since(SCHEMA_KEPT_DATA, None),
        Operation::added("PutTransformer", Does::Put, TRANSFORMER.name, "{}")
            .prepared(policies::require_group)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetTransformer", Does::Get, TRANSFORMER.name, WHOLE),
        Operation::added("DeleteTransformer", Does::Delete, TRANSFORMER.name, "{}").since(SCHEMA_KEPT_DATA, None),
        Operation::added("PutAccountPolicy", Does::Put, ACCOUNT_POLICY.name, r#"{ "accountPolicy": "{*}" }"#)
            .prepared(policies::refuse_dry_run)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("DescribeAccountPolicies", Does::List, ACCOUNT_POLICY.name, r#"{ "accountPolicies": ["{*}"] }"#)
            .by(&[By::Is("policyType", "policyType"), By::Is("policyName", "policyName")]),
        Operation::added("DeleteAccountPolicy", Does::Delete, ACCOUNT_POLICY.name, "{}")
            .prepared(policies::refuse_dry_run)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added(
            "PutQueryDefinition",
            Does::Put,
            DEFINITION.name,
            r#"{ "queryDefinitionId": "{queryDefinitionId}" }"#,
        )
        .forgets(&["clientToken"])
        .prepared(queries::identify_definition)
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new("DescribeQueryDefinitions", Does::List, DEFINITION.name, r#"{ "queryDefinitions": ["{*}"] }"#)
            .prepared(queries::rename_page_size)
            .by(&[By::Begins("queryDefinitionNamePrefix", "name"), By::Is("queryLanguage", "queryLanguage")]),
        Operation::added("DeleteQueryDefinition", Does::Delete, DEFINITION.name, r#"{ "success": true }"#)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added(
            "CreateLogAnomalyDetector",
            Does::Create,
            DETECTOR.name,
            r#"{ "anomalyDetectorArn": "{anomalyDetectorArn}" }"#,
        )
        .prepared(queries::prepare_detector)
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetLogAnomalyDetector", Does::Get, DETECTOR.name, WHOLE),
        Operation::new("ListLogAnomalyDetectors", Does::List, DETECTOR.name, r#"{ "anomalyDetectors": ["{*}"] }"#)
            .by(&[By::Is("filterLogGroupArn", "logGroupArn")]),
        Operation::added("UpdateLogAnomalyDetector", Does::Change, DETECTOR.name, "{}").since(SCHEMA_KEPT_DATA, None),
        Operation::added("DeleteLogAnomalyDetector", Does::Delete, DETECTOR.name, "{}").since(SCHEMA_KEPT_DATA, None),
        Operation::added("PutDestination", Does::Merge, DESTINATION.name, r#"{ "destination": "{*}" }"#)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("PutDestinationPolicy", Does::Change, DESTINATION.name, "{}")
            .forgets(&["forceUpdate"])
            .prepared(|_, request| require_statement(text(request, "accessPolicy"), INVALID))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("DescribeDestinations", Does::List, DESTINATION.name, r#"{ "destinations": ["{*}"] }"#)
            .by(&[By::Begins("DestinationNamePrefix", "destinationName")]),
        Operation::added("DeleteDestination", Does::Delete, DESTINATION.name, "{}").since(SCHEMA_KEPT_DATA, None),
        Operation::added("PutDeliverySource", Does::Put, DELIVERY_SOURCE.name, r#"{ "deliverySource": "{*}" }"#)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetDeliverySource", Does::Get, DELIVERY_SOURCE.name, r#"{ "deliverySource": "{*}" }"#),
        Operation::new(
            "DescribeDeliverySources",
            Does::List,
            DELIVERY_SOURCE.name,
            r#"{ "deliverySources": ["{*}"] }"#,
        )
        .by(&[By::Is("resourceArns", "resourceArn")]),
        Operation::added("DeleteDeliverySource", Does::Delete, DELIVERY_SOURCE.name, "{}")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added(
            "PutDeliveryDestination",
            Does::Put,
            DELIVERY_DESTINATION.name,
            r#"{ "deliveryDestination": "{*}" }"#,
        )
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "GetDeliveryDestination",
            Does::Get,
            DELIVERY_DESTINATION.name,
            r#"{ "deliveryDestination": "{*}" }"#,
        ),
        Operation::new(
            "DescribeDeliveryDestinations",
            Does::List,
            DELIVERY_DESTINATION.name,
            r#"{ "deliveryDestinations": ["{*}"] }"#,
        )
        .by(&[By::Is("names", "name")]),
        Operation::added("DeleteDeliveryDestination", Does::Delete, DELIVERY_DESTINATION.name, "{}")
            .prepared(deliveries::require_unused_destination)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("PutDeliveryDestinationPolicy", Does::Put, DELIVERY_POLICY.name, deliveries::POLICY_RESPONSE)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetDeliveryDestinationPolicy", Does::Answer(deliveries::policy), DELIVERY_POLICY.name, "{}"),
        Operation::added("DeleteDeliveryDestinationPolicy", Does::Delete, DELIVERY_POLICY.name, "{}")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("CreateDelivery", Does::Create, DELIVERY.name, r#"{ "delivery": "{*}" }"#)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetDelivery", Does::Get, DELIVERY.name, r#"{ "delivery": "{*}" }"#),
        Operation::new("DescribeDeliveries", Does::List, DELIVERY.name, r#"{ "deliveries": ["{*}"] }"#)
            .by(&[By::Is("deliverySourceNames", "deliverySourceName")]),
        Operation::added("UpdateDeliveryConfiguration", Does::Change, DELIVERY.name, "{}")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("DeleteDelivery", Does::Delete, DELIVERY.name, "{}").since(SCHEMA_KEPT_DATA, None),
        Operation::added("PutMetricFilter", Does::Put, METRIC_FILTER, "{}")
            .prepared(|records, given| fits(records, METRIC_FILTER, METRIC_FILTERS_MAX, given))
            .on_leader(complete_filter)
            .then(filters::changed),
        Operation::new("TestMetricFilter", Does::Answer(filters::test_pattern), METRIC_FILTER, "{}"),
        Operation::new("DescribeMetricFilters", Does::List, METRIC_FILTER, r#"{ "metricFilters": ["{*}"] }"#)
            .prepared(check_listing)
            .by(&[
                OF_GROUP,
                BY_PREFIX,
                By::Is("metricName", "metricName"),
                By::Is("metricNamespace", "metricNamespace"),
            ]),
        Operation::added("DeleteMetricFilter", Does::Delete, METRIC_FILTER, "{}")
            .on_leader(|_, request| filters::check_fields(request))
            .then(filters::changed),
        Operation::added("PutSubscriptionFilter", Does::Put, SUBSCRIPTION_FILTER, "{}")
            .prepared(|records, given| fits(records, SUBSCRIPTION_FILTER, SUBSCRIPTION_FILTERS_MAX, given))
            .on_leader(complete_filter)
            .then(filters::changed),
        Operation::new(
            "DescribeSubscriptionFilters",
            Does::List,
            SUBSCRIPTION_FILTER,
            r#"{ "subscriptionFilters": ["{*}"] }"#,
        )
        .prepared(check_listing)
        .by(&[OF_GROUP, BY_PREFIX]),
        Operation::added("DeleteSubscriptionFilter", Does::Delete, SUBSCRIPTION_FILTER, "{}")
            .on_leader(filters::screen_deletion)
            .then(filters::changed),
    ],
    tagging: Tagging { arn: "", pair: None, keys: "", missing: (MISSING, "") },
    pages: Pages { size: "limit", from: "nextToken", next: "nextToken" },
    invalid: INVALID,
    limit: "LimitExceededException",
};

const OF_GROUP: By = By::Is("logGroupName", "logGroupName");
const BY_PREFIX: By = By::Begins("filterNamePrefix", "filterName");

/// Adds what follows from a log group's filters and policies to its description.
pub(crate) fn complete_group(state: &State, scope: &Scope, group: &mut LogGroup) {
    let records = Records::new(&TABLE, state, scope);
    let filters = records.names_under(records.kind(METRIC_FILTER), group.log_group_name());
    group.metric_filter_count = i32::try_from(filters.len()).ok();
    if records.get(&policies::name_for_group(&records, &DATA_PROTECTION, group.log_group_name())).is_some() {
        group.set_data_protection_status(DataProtectionStatus::Activated);
    }
}

/// The tags of the recorded resource with this ARN.
pub(crate) fn tags(state: &State, scope: &Scope, arn: &str) -> Option<BTreeMap<String, String>> {
    let (_, _, record) = Records::new(&TABLE, state, scope).with_arn(arn).ok()?;
    Some(record.tags)
}

/// Replaces the tags of the recorded resource with this ARN, if there is one.
pub(crate) fn set_tags(apply: &mut Apply<'_>, arn: &str, tags: &BTreeMap<String, String>) {
    let scope = apply.scope;
    let Ok((kind, name, mut record)) = Records::new(&TABLE, apply.state, scope).with_arn(arn) else { return };
    record.tags.clone_from(tags);
    apply.put_document(scope, &name, &record.row(kind));
}

/// Removes the filters and policies of a log group that is being deleted.
pub(crate) fn remove_with_group(apply: &mut Apply<'_>, group: &str) {
    let scope = apply.scope;
    let records = Records { service: &TABLE, state: apply.state, scope, now: apply.now, bits: 0 };
    let names: Vec<String> = [METRIC_FILTER, SUBSCRIPTION_FILTER]
        .into_iter()
        .flat_map(|kind| records.names_under(records.kind(kind), group))
        .collect();
    let policy_names = [DATA_PROTECTION, INDEX_POLICY, RESOURCE_POLICY, TRANSFORMER]
        .map(|kind| policies::name_for_group(&records, &kind, group));
    let existing_policies = policy_names.into_iter().filter(|name| records.get(name).is_some());
    let changes = names.iter().cloned().chain(existing_policies).map(Change::Remove).collect();
    make(apply, scope, changes);
    for name in names {
        filters::forget(apply, &name);
    }
    filters::forget(apply, &filters::embedded::resource(group));
}

fn check_listing(records: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    filters::check_fields(request)?;
    has_group(records, request)
}

fn complete_filter(_: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    request.entry("applyOnTransformedLogs").or_insert(false.into());
    filters::check_fields(request)?;
    // AWS returns a double, even if the request had an integer.
    if let Some(default) = request.get_mut("metricTransformations").and_then(|all| all.pointer_mut("/0/defaultValue")) {
        *default = default.as_f64().into();
    }
    Ok(())
}

fn has_group(records: &Records<'_>, given: &Members) -> Result<(), AwsError> {
    let group = records.state.log_group(records.scope, text(given, "logGroupName"));
    if group.is_none() && given.contains_key("logGroupName") {
        return Err(refused(
            Origin::missing(&text(given, "logGroupName")),
            MISSING,
            "The specified log group does not exist.",
        ));
    }
    Ok(())
}

/// Checks that a filter's log group exists and has room for the filter.
fn fits(records: &Records<'_>, kind: &str, most: usize, given: &Members) -> Result<(), AwsError> {
    has_group(records, given)?;
    let group = records.state.log_group(records.scope, text(given, "logGroupName"));
    if group.is_some_and(|group| group.class == LogGroupClass::InfrequentAccess) {
        return Err(refused(
            Aws,
            "InvalidOperationException",
            "This operation is only supported on the Standard log class.",
        ));
    }
    if text(given, "filterName").is_empty() {
        return Err(records.invalid(Aws, "filterName can't be empty."));
    }
    if text(given, "filterPattern").chars().count() > PATTERN_CHARS_MAX {
        return Err(records.invalid(Aws, format!("filterPattern can have at most {PATTERN_CHARS_MAX} characters.")));
    }
    let kind = records.kind(kind);
    let present = records.names_under(kind, text(given, "logGroupName"));
    if present.len() >= most && !present.contains(&records.name(kind, given)?) {
        return Err(refused(Origin::Quota, TABLE.limit, "Resource limit exceeded."));
    }
    Ok(())
}

/// Repeats the metric's name and namespace at the top, where lists can select by them.
fn with_metric(records: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let all: Vec<&Members> = items(members, "metricTransformations").collect();
    let [metric] = all[..] else {
        return Err(records.invalid(Aws, "metricTransformations must have exactly one item."));
    };
    let names = ["metricName", "metricNamespace"].map(|name| (name.to_owned(), json!(text(metric, name))));
    members.extend(names);
    Ok(())
}
