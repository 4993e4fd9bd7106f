//! AWS's rules for a notification configuration. Only the leader applies them.

use drydock_kit::Origin::Aws;
use drydock_kit::table::rows::text;
use drydock_kit::table::{Members, read_by_name};
use drydock_kit::{AwsError, Query, Restriction, refused};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::super::setting_rules::{bucket_in, invalid_argument, malformed, rule};
use super::super::settings::name_rules;
use super::configuration::{Configuration, Rule};
use super::delivery::Destination;

const FIELD: &str = "NotificationConfiguration";
/// AWS's quota for the rules of a bucket. Each upload is compared with all of them.
const RULES_MAX: usize = 100;
/// The events of one rule. S3 has fewer kinds than this.
const EVENTS_MAX: usize = 50;
/// The families of events, with their members.
const EVENTS: [(&str, &[&str]); 13] = [
    ("ObjectCreated", &["*", "Put", "Post", "Copy", "CompleteMultipartUpload"]),
    ("ObjectRemoved", &["*", "Delete", "DeleteMarkerCreated"]),
    ("ObjectTagging", &["*", "Put", "Delete"]),
    ("ObjectAnnotation", &["*", "Put", "Delete"]),
    ("ObjectRetention", &["Put"]),
    ("MultipartUpload", &["*", "PartUploaded", "PartCopied", "Aborted"]),
    ("ObjectAcl", &["Put"]),
    ("ObjectRestore", &["*", "Post", "Completed", "Delete"]),
    ("LifecycleExpiration", &["*", "Delete", "DeleteMarkerCreated"]),
    ("LifecycleTransition", &[""]),
    ("IntelligentTiering", &[""]),
    ("ReducedRedundancyLostObject", &[""]),
    (
        "Replication",
        &[
            "*",
            "OperationFailedReplication",
            "OperationNotTracked",
            "OperationMissedThreshold",
            "OperationReplicatedAfterThreshold",
        ],
    ),
];

pub(crate) static RESTRICTION: Restriction = rule(&["s3:PutBucketNotificationConfiguration"], judge);

/// Gives each rule an id and spells the names of its filters as AWS returns them.
pub(in super::super) fn normalize(given: &mut Members) -> Result<(), AwsError> {
    let Some(Value::Object(configuration)) = given.get_mut(FIELD) else { return Ok(()) };
    if configuration.values().filter_map(Value::as_array).map(Vec::len).sum::<usize>() > RULES_MAX {
        return Err(refused(
            Aws,
            "InvalidArgument",
            format!("A bucket can have at most {RULES_MAX} notification configurations."),
        ));
    }
    for rules in configuration.values_mut().filter_map(Value::as_array_mut) {
        let filters = rules.iter_mut().filter_map(|rule| rule.pointer_mut("/Filter/Key/FilterRules")?.as_array_mut());
        for filter in filters.flatten().filter_map(Value::as_object_mut) {
            if !filter.contains_key("Name") || !filter.contains_key("Value") {
                return Err(malformed());
            }
            let written = text(filter, "Name");
            let name = ["Prefix", "Suffix"].into_iter().find(|name| name.eq_ignore_ascii_case(written));
            let name = name.ok_or_else(|| {
                invalid_argument("FilterRule.Name", written, "filter rule name must be either prefix or suffix")
            })?;
            filter.insert("Name".to_owned(), name.into());
        }
        name_rules(rules, "Id");
    }
    Ok(())
}

/// The configuration in a request. `None` if the request is refused anyway.
fn configuration_in(query: &Query<'_>, request: &Value) -> Option<Configuration> {
    bucket_in(query, request)?;
    normalize(&mut request.as_object()?.clone()).ok()?;
    Configuration::deserialize(&request[FIELD]).ok()
}

fn judge(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let Some((bucket, configuration)) = bucket_in(query, request).zip(configuration_in(query, request)) else {
        return Ok(());
    };
    let lists = [
        ("Queue", "sqs", &configuration.queues),
        ("Topic", "sns", &configuration.topics),
        ("CloudFunction", "lambda", &configuration.functions),
    ];
    for (element, service, rules) in lists {
        for rule in rules {
            check_destination(&rule.destination, service, bucket.region())
                .map_err(|message| invalid_argument(element, &rule.destination, message))?;
            if let Some(event) = rule.events.iter().find(|event| !is_event(event)).or(rule.events.get(EVENTS_MAX)) {
                return Err(invalid_argument("Event", event, "The event is not supported for notifications"));
            }
        }
    }
    let rules: Vec<&Rule> = configuration.rules().collect();
    if rules.iter().enumerate().any(|(at, rule)| rules[..at].iter().any(|earlier| overlap(rule, earlier))) {
        let message = "Configuration is ambiguously defined. Cannot have overlapping suffixes in two rules if the prefixes are \
                       overlapping for the same event type.";
        return Err(refused(Aws, "InvalidArgument", message));
    }
    validate_destinations(query, request, &|_, _| false)
}

fn check_destination(arn: &str, service: &str, region: &str) -> Result<(), &'static str> {
    match Destination::parse(arn).filter(|destination| destination.service == service) {
        None => Err("The ARN could not be parsed"),
        Some(destination) if destination.scope.region != region => {
            Err("The notification destination service region is not valid for the bucket location constraint")
        }
        Some(_) if arn.ends_with(".fifo") && service == "sqs" => Err("FIFO SQS queues are not supported."),
        Some(_) if arn.ends_with(".fifo") => Err("FIFO SNS topics are not supported."),
        Some(_) => Ok(()),
    }
}

fn is_event(event: &str) -> bool {
    let Some(name) = event.strip_prefix("s3:") else { return false };
    let (family, member) = name.split_once(':').unwrap_or((name, ""));
    EVENTS.iter().any(|(known, members)| *known == family && members.contains(&member))
}

/// Whether one event could match both rules.
fn overlap(first: &Rule, second: &Rule) -> bool {
    let either = |test: fn(&Rule, &Rule) -> bool| test(first, second) || test(second, first);
    either(|left, right| left.affix("prefix").starts_with(&right.affix("prefix")))
        && either(|left, right| left.affix("suffix").ends_with(&right.affix("suffix")))
        && either(|left, right| left.events.iter().any(|event| right.covers(event.trim_start_matches("s3:"))))
}

/// S3's test of the destinations of a PutBucketNotificationConfiguration. `is_denied` gets a destination's region and ARN, and says
/// whether its policy refuses the bucket.
///
/// # Errors
/// AWS's exception, which lists the destinations that are missing or denied.
pub fn validate_destinations(
    query: &Query<'_>,
    request: &Value,
    is_denied: &dyn Fn(&Query<'_>, &str) -> bool,
) -> Result<(), AwsError> {
    let configuration = configuration_in(query, request).filter(|_| request["SkipDestinationValidation"] != true);
    let mut error = refused(Aws, "InvalidArgument", "Unable to validate the following destination configurations");
    let mut count = 0;
    for arn in configuration.iter().flat_map(Configuration::rules).map(|rule| &rule.destination) {
        // Nothing is known about another account's resources.
        let Some(destination) = Destination::parse(arn).filter(|found| found.scope.account == query.scope.account)
        else {
            continue;
        };
        let regional = Query::new(query.state, &destination.scope);
        let can_read = |operation: &str, request: Value| {
            read_by_name(&regional, destination.service, operation, &request.to_string()).is_ok()
        };
        let (noun, exists) = match destination.service {
            "sqs" => ("queue", can_read("GetQueueUrl", json!({ "QueueName": destination.resource }))),
            "sns" => ("topic", can_read("GetTopicAttributes", json!({ "TopicArn": arn }))),
            _ => ("function", query.state.has_function(&destination.scope, arn)),
        };
        let (name, reason) = match noun {
            _ if exists && !is_denied(&regional, arn) => continue,
            "function" => (format!("{arn}, null"), format!("Not authorized to invoke function [{arn}]")),
            _ if exists => (
                arn.clone(),
                format!(
                    "Permissions on the destination {noun} do not allow S3 to publish notifications from this bucket"
                ),
            ),
            _ => (arn.clone(), format!("The destination {noun} does not exist")),
        };
        count += 1;
        error = error.with(&format!("ArgumentName{count}"), name).with(&format!("ArgumentValue{count}"), reason);
    }
    if count == 0 { Ok(()) } else { Err(error) }
}
