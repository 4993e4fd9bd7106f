//! AWS's rules for filters, and TestMetricFilter. All of this runs outside the log.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::Premise;
use drydock_kit::table::rows::{items, set, text};
use drydock_kit::table::{Answered, Members, Records, typed};
use drydock_kit::{AwsError, Leader, Query, Restriction, Violations, refused, shards};
use drydock_model::filter_pattern::{FilterPattern, Match, Message};
use drydock_model::requests::logs as requests;
use drydock_policy::Arn;
use serde::Deserialize;
use serde_json::{Value, json};

use super::metrics::{self, MetricFilter};
use super::{SUBSCRIPTIONS, Target, load, subscriptions};

const INVALID: &str = "InvalidParameterException";
/// Messages in one TestMetricFilter, as on AWS.
const TESTED_MAX: usize = 50;
/// Dimensions of a filter's metric, as on AWS.
const DIMENSIONS_MAX: usize = 3;

pub(crate) static METRIC_RULES: Restriction = Restriction::new(&["logs:PutMetricFilter"], judge_metric_filter);

pub(crate) static SUBSCRIPTION_RULES: Restriction =
    Restriction::new(&["logs:PutSubscriptionFilter"], judge_subscription);

pub(super) fn parse_pattern(pattern: &str) -> Result<FilterPattern, AwsError> {
    let mut violations = Violations::default();
    violations.length("filterPattern", pattern, 0..=crate::logs::PATTERN_CHARS_MAX);
    violations.finish(INVALID)?;
    FilterPattern::parse(pattern).map_err(|error| refused(Gap, INVALID, error.to_string()))
}

fn judge_name(name: &str) -> Result<(), AwsError> {
    let mut violations = Violations::default();
    violations.pattern("filterName", name, "[^:*]*", !name.contains([':', '*']));
    violations.finish(INVALID)
}

fn judge_metric_filter(_: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    // A request of another shape is refused anyway.
    let Ok(definition) = metrics::Definition::deserialize(request) else { return Ok(()) };
    judge_name(&definition.filter_name)?;
    let filter = MetricFilter::new(definition)?;
    let problem = match filter.dimensions.len() {
        0 => return Ok(()),
        _ if filter.metric.default_value.is_some() => {
            "Invalid metric transformation: dimensions and default value are mutually exclusive properties"
        }
        _ if !filter.pattern.has_values() => "The specified filter pattern does not support dimensions",
        1..=DIMENSIONS_MAX => return Ok(()),
        _ => "Invalid metric transformation: a metric filter can have at most 3 dimensions",
    };
    Err(refused(Aws, INVALID, problem))
}

fn judge_subscription(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let Ok(filter) = subscriptions::Definition::deserialize(request) else { return Ok(()) };
    judge_name(&filter.filter_name)?;
    parse_pattern(&filter.filter_pattern)?;
    let arn = &filter.destination_arn;
    let Some(Arn { service: vendor, account, .. }) = Arn::parse(arn) else {
        return Err(refused(Aws, INVALID, "destinationArn must be an ARN."));
    };
    let problem = match (vendor, filter.role_arn.is_empty()) {
        // Destinations belong to other accounts, about which nothing is known.
        ("logs", _) => return Ok(()),
        ("lambda", _) if account != query.scope.account => {
            let message = "Cross-account lambda invocation passing is not allowed. You must use DestinationPolicies to create cross \
                           account lambda triggers.";
            return Err(refused(Origin::Given(Premise::Scope), "AccessDeniedException", message));
        }
        ("lambda", false) => "destinationArn for vendor lambda cannot be used with roleArn".to_owned(),
        ("kinesis" | "firehose", true) => format!("destinationArn for vendor {vendor} cannot be used without roleArn"),
        ("lambda" | "kinesis" | "firehose", _) => return judge_target(query, &filter),
        _ => format!("PutSubscriptionFilter operation cannot work with destinationArn for vendor {vendor}"),
    };
    Err(refused(Gap, INVALID, problem))
}

fn judge_target(query: &Query<'_>, filter: &subscriptions::Definition) -> Result<(), AwsError> {
    if query.state.log_group(query.scope, &filter.log_group_name).is_none() {
        return Ok(());
    }
    let arn = &filter.destination_arn;
    let target = Target::of(query.scope, arn).ok_or_else(|| {
        refused(
            Origin::Given(Premise::Scope),
            INVALID,
            "The destination must be in the log group's region and account.",
        )
    })?;
    let exists = match &target {
        Target::Function => query.state.has_function(query.scope, arn),
        Target::Kinesis => !shards::list(query.state, query.scope, arn).is_empty(),
        Target::Firehose(name) => crate::firehose::progress(query.state, query.scope, name).is_some(),
    };
    if !exists {
        let mut error = target.failed_test();
        error.origin = Origin::missing(arn);
        return Err(error);
    }
    let owner = filter.log_group_name.strip_prefix("/aws/lambda/");
    if target == Target::Function && owner.is_some() && owner == arn.split(':').nth(6) {
        return Err(refused(
            Aws,
            INVALID,
            "The log group provided is reserved for the function logs of the destination function.",
        ));
    }
    Ok(())
}

/// The lengths of AWS's model, for any request about filters.
pub(crate) fn check_fields(request: &Members) -> Result<(), AwsError> {
    if let Some(Value::String(group)) = request.get("logGroupName") {
        requests::group_name(Some(group))?;
    }
    let mut violations = Violations::default();
    let lengths = [
        ("filterName", 1..=512),
        ("filterNamePrefix", 1..=512),
        ("filterPattern", 0..=crate::logs::PATTERN_CHARS_MAX),
        ("metricName", 0..=255),
        ("metricNamespace", 0..=255),
    ];
    for (field, allowed) in lengths {
        if let Some(Value::String(value)) = request.get(field) {
            violations.length(field, value, allowed);
        }
    }
    if request.contains_key("metricTransformations") {
        let shown: Vec<String> = items(request, "metricTransformations").iter().map(show_transformation).collect();
        violations.items("metricTransformations", &format!("[{}]", shown.join(", ")), shown.len(), 1..=1);
    }
    violations.finish(INVALID)
}

fn show_transformation(transformation: &Value) -> String {
    let names = ["metricName", "metricNamespace", "metricValue", "defaultValue", "unit", "dimensions"];
    let fields = names.map(|name| match &transformation[name] {
        Value::String(text) => format!("{name}={text}"),
        other => format!("{name}={other}"),
    });
    format!("MetricTransformation({})", fields.join(", "))
}

/// Gives the deletion of a missing subscription filter AWS's messages, which differ from those that released entries have.
pub(crate) fn screen_deletion(leader: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    check_fields(request)?;
    let group = text(request, "logGroupName");
    leader.state.log_group(leader.scope, group).ok_or_else(|| requests::no_group(group))?;
    let filter = load(leader.state, leader.scope, &format!("{SUBSCRIPTIONS}{group}\0{}", text(request, "filterName")));
    filter.map(drop).ok_or_else(|| {
        refused(
            Origin::missing(&text(request, "filterName")),
            "ResourceNotFoundException",
            "The specified subscription filter does not exist.",
        )
    })
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct TestRequest {
    filter_pattern: String,
    log_event_messages: Vec<String>,
}

pub(crate) fn test_pattern(_: &Records<'_>, request: &Members) -> Answered {
    let request: TestRequest = typed(request)?;
    let mut violations = Violations::without_values();
    violations.items("logEventMessages", "", request.log_event_messages.len(), 1..=TESTED_MAX);
    violations.finish(INVALID)?;
    let pattern = parse_pattern(&request.filter_pattern)?;
    let mut matches = Vec::new();
    for (index, text) in request.log_event_messages.iter().enumerate() {
        let message = Message::new(text);
        let values: Members = match pattern.find(&message) {
            None => continue,
            Some(Match::Fields(Value::Object(fields))) => {
                fields.into_iter().map(|(name, value)| (format!("${name}"), value)).collect()
            }
            Some(_) => Members::new(),
        };
        matches.push(json!({ "eventNumber": index + 1, "eventMessage": text, "extractedValues": values }));
    }
    Ok(set(json!({ "matches": matches })))
}
