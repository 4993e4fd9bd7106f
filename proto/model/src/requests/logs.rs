//! Requests of CloudWatch Logs: names, bounds, retention, tags, and what its tokens hold. The texts are AWS's where they are
//! known.

use drydock_policy::Arn;
use drydock_proto::logs::{self, LogGroupClass};

use crate::arn::Scope;
use crate::error::Origin::{self, Aws, Gap};
use crate::error::{AwsError, ExceptionName};
use crate::filter_pattern::FilterPattern;
use crate::{awslogs, tags};

/// Characters of a group's and of a stream's name.
const NAME_CHARS_MAX: usize = 512;
/// Characters of a key's ARN.
const KEY_CHARS_MAX: usize = 256;
/// Events in one answer, and in one PutLogEvents.
pub const EVENTS_MAX: i32 = 10_000;
/// Bytes of the events in one PutLogEvents, each with [`EVENT_OVERHEAD`]; one event may have all of them.
const PUT_BYTES_MAX: usize = 1_048_576;
/// Milliseconds between the first and the last event that one PutLogEvents may have taken.
const PUT_SPAN_MS_MAX: i64 = 86_400_000;
/// What an event counts beside its message.
const EVENT_OVERHEAD: usize = 26;
/// Milliseconds that an event may be ahead of the clock (2 hours), and behind it (14 days).
const AHEAD_MS_MAX: i64 = 2 * 3_600_000;
const BEHIND_MS_MAX: i64 = 14 * 86_400_000;
/// Characters of a filter pattern.
const FILTER_PATTERN_CHARS_MAX: usize = 1_024;
/// Streams that one FilterLogEvents may name.
const STREAMS_NAMED_MAX: usize = 100;
/// How far back the newest events may come first: the beginning of 2024.
const BACK_TO_MS: i64 = 1_704_067_200_000;
/// Days that a retention may have.
const RETENTIONS: [i32; 22] =
    [1, 3, 5, 7, 14, 30, 60, 90, 120, 150, 180, 365, 400, 545, 731, 1_096, 1_827, 2_192, 2_557, 2_922, 3_288, 3_653];
const GROUP_PATTERN: &str = r"[\.\-_/#A-Za-z0-9]+";
const STREAM_PATTERN: &str = "[^:*]*";

fn constraint(value: &str, member: &str, must: &str) -> AwsError {
    AwsError::invalid_parameter(
        Aws,
        format!(
            "1 validation error detected: Value '{value}' at '{member}' failed to satisfy constraint: Member must {must}"
        ),
    )
}

fn too_long() -> AwsError {
    let text = format!("Invalid LogGroup or LogStream, both must have length less than or equal to {NAME_CHARS_MAX}.");
    AwsError::invalid_parameter(Aws, text)
}

fn required(member: &str) -> AwsError {
    AwsError::invalid_parameter(
        Aws,
        format!(
            "1 validation error detected: Value null at '{member}' failed to satisfy constraint: Member must not be null"
        ),
    )
}

/// "The specified log group does not exist."
#[must_use]
pub fn no_group(name: &str) -> AwsError {
    AwsError::new(Origin::missing(name), ExceptionName::ResourceNotFound, "The specified log group does not exist.")
}

/// "The specified log stream does not exist."
#[must_use]
pub fn no_stream(name: &str) -> AwsError {
    AwsError::new(Origin::missing(name), ExceptionName::ResourceNotFound, "The specified log stream does not exist.")
}

/// Checks a group's name.
///
/// # Errors
/// `InvalidParameterException`.
pub fn group_name(name: Option<&String>) -> Result<&str, AwsError> {
    let name = name.ok_or_else(|| required("logGroupName"))?;
    let fine = |byte: u8| byte.is_ascii_alphanumeric() || b".-_/#".contains(&byte);
    match name.as_str() {
        "" => Err(constraint(name, "logGroupName", "have length greater than or equal to 1")),
        _ if name.len() > NAME_CHARS_MAX => Err(too_long()),
        _ if !name.bytes().all(fine) => {
            Err(constraint(name, "logGroupName", &format!("satisfy regular expression pattern: {GROUP_PATTERN}")))
        }
        name => Ok(name),
    }
}

/// Checks a stream's name.
///
/// # Errors
/// `InvalidParameterException`.
pub fn stream_name(name: Option<&String>) -> Result<&str, AwsError> {
    let name = name.ok_or_else(|| required("logStreamName"))?;
    match name.as_str() {
        "" => Err(constraint(name, "logStreamName", "have length greater than or equal to 1")),
        _ if name.chars().count() > NAME_CHARS_MAX => Err(too_long()),
        _ if name.contains([':', '*']) => {
            Err(constraint(name, "logStreamName", &format!("satisfy regular expression pattern: {STREAM_PATTERN}")))
        }
        name => Ok(name),
    }
}

/// The group that a request names: by its name or, where it may, by an identifier, which is its name or its ARN.
///
/// # Errors
/// `InvalidParameterException`; `ResourceNotFoundException` for an ARN of elsewhere.
pub fn named<'a>(name: Option<&'a String>, identifier: Option<&'a String>, scope: &Scope) -> Result<&'a str, AwsError> {
    match (name, identifier) {
        (Some(_), Some(_)) => {
            Err(AwsError::validation(Aws, "LogGroup name and LogGroup ARN are mutually exclusive parameters."))
        }
        (name, None) => group_name(name),
        (None, Some(identifier)) if identifier.starts_with("arn:") => by_arn(identifier, scope),
        (None, Some(name)) => group_name(Some(name)),
    }
}

/// The group of an ARN.
///
/// # Errors
/// `InvalidParameterException`; `ResourceNotFoundException` for one of elsewhere.
pub fn by_arn<'a>(arn: &'a str, scope: &Scope) -> Result<&'a str, AwsError> {
    let invalid = || AwsError::invalid_parameter(Aws, format!("{arn:?} isn't the ARN of a log group."));
    let (of, name) = of_arn(arn).ok_or_else(invalid)?;
    if of == *scope { Ok(name) } else { Err(no_group(arn)) }
}

/// The region and account, and the name, that a group's ARN has.
#[must_use]
pub fn of_arn(arn: &str) -> Option<(Scope, &str)> {
    let (partition, rest) = arn.strip_prefix("arn:")?.split_once(":logs:")?;
    let mut parts = rest.splitn(3, ':').take(if partition.starts_with("aws") { 3 } else { 0 });
    let scope = Scope { region: parts.next()?.to_owned(), account: parts.next()?.to_owned() };
    let name = parts.next()?.strip_prefix("log-group:")?;
    Some((scope, name.strip_suffix(":*").unwrap_or(name)))
}

/// A group's ARN, without `:*`.
#[must_use]
pub fn arn(scope: &Scope, name: &str) -> String {
    awslogs::group_arn(&scope.region, &scope.account, name)
}

/// CreateLogGroup.
///
/// # Errors
/// `InvalidParameterException`.
pub fn create_group(request: &logs::CreateLogGroupRequest) -> Result<&str, AwsError> {
    let name = group_name(request.log_group_name.as_ref())?;
    if let Some(key) = &request.kms_key_id {
        kms_key(key)?;
    }
    check_tags(request.tags.iter())?;
    Ok(name)
}

/// Refuses the settings of a new group that the controllers of earlier releases can't store.
///
/// # Errors
/// `InvalidParameterException`.
pub fn refuse_key_and_class(request: &logs::CreateLogGroupRequest) -> Result<(), AwsError> {
    // A stack stores these texts, so they must be those of the earlier releases.
    if request.kms_key_id.is_some() {
        return Err(AwsError::invalid_parameter(Gap, "kmsKeyId isn't supported: there is no KMS here."));
    }
    if !matches!(request.log_group_class(), LogGroupClass::Unspecified | LogGroupClass::Standard) {
        return Err(AwsError::invalid_parameter(Gap, "Of logGroupClass only STANDARD is supported."));
    }
    Ok(())
}

/// Checks the key of a group. Unlike other services, CloudWatch Logs accepts only an ARN.
///
/// # Errors
/// `InvalidParameterException`.
pub fn kms_key(key: &str) -> Result<(), AwsError> {
    if key.len() > KEY_CHARS_MAX || Arn::parse(key).is_none_or(|arn| arn.service != "kms") {
        return Err(AwsError::invalid_parameter(Aws, "kmsKeyId must be the ARN of a KMS key."));
    }
    Ok(())
}

/// CreateLogGroup, by a client: some names are AWS's own.
///
/// # Errors
/// `InvalidParameterException`.
pub fn is_free(name: &str) -> Result<(), AwsError> {
    match name.get(..4) {
        Some(first) if first.eq_ignore_ascii_case("aws/") => {
            Err(AwsError::invalid_parameter(Aws, "Log groups starting with AWS/ are reserved for AWS."))
        }
        _ => Ok(()),
    }
}

/// Checks all tags that a group would have.
///
/// # Errors
/// `InvalidParameterException`, `TooManyTagsException`.
pub fn check_tags<'a>(given: impl ExactSizeIterator<Item = (&'a String, &'a String)>) -> Result<(), AwsError> {
    if given.len() > tags::TAGS_MAX {
        let text = format!("A resource can have no more than {} tags.", tags::TAGS_MAX);
        return Err(AwsError::new(Aws, ExceptionName::TooManyTagsException, text));
    }
    let as_ecs = |(key, value): (&String, &String)| drydock_proto::ecs::Tag {
        key: Some(key.clone()),
        value: Some(value.clone()),
    };
    let given: Vec<_> = given.map(as_ecs).collect();
    tags::check(&given).map_err(|error| AwsError::invalid_parameter(error.origin, error.message))
}

/// PutRetentionPolicy: the days.
///
/// # Errors
/// `InvalidParameterException`: not one of AWS's numbers.
pub fn retention(days: Option<i32>) -> Result<u32, AwsError> {
    let days = days.ok_or_else(|| required("retentionInDays"))?;
    let known = RETENTIONS.contains(&days).then_some(days).and_then(|days| u32::try_from(days).ok());
    known.ok_or_else(|| {
        let all = RETENTIONS.map(|days| days.to_string()).join(", ");
        constraint(&days.to_string(), "retentionInDays", &format!("satisfy enum value set: [{all}]"))
    })
}

/// How many events an answer may have.
///
/// # Errors
/// `InvalidParameterException` outside 1 to [`EVENTS_MAX`].
pub fn limit(limit: Option<i32>) -> Result<u32, AwsError> {
    let limit = limit.unwrap_or(EVENTS_MAX);
    match u32::try_from(limit) {
        Ok(limit) if limit > 0 && limit <= EVENTS_MAX.unsigned_abs() => Ok(limit),
        Ok(0) | Err(_) => Err(constraint(&limit.to_string(), "limit", "have value greater than or equal to 1")),
        Ok(_) => {
            Err(constraint(&limit.to_string(), "limit", &format!("have value less than or equal to {EVENTS_MAX}")))
        }
    }
}

/// A time of a request, in milliseconds since 1970.
///
/// # Errors
/// `InvalidParameterException` where it is negative.
pub fn time(time: Option<i64>, member: &str) -> Result<Option<u64>, AwsError> {
    let below = |time: i64| constraint(&time.to_string(), member, "have value greater than or equal to 0");
    time.map(|time| u64::try_from(time).map_err(|_| below(time))).transpose()
}

/// FilterLogEvents: its pattern.
///
/// # Errors
/// `InvalidParameterException`.
pub fn pattern(pattern: Option<&String>) -> Result<(), AwsError> {
    let pattern = pattern.map(String::as_str).unwrap_or_default();
    if pattern.chars().count() > FILTER_PATTERN_CHARS_MAX {
        let must = format!("have length less than or equal to {FILTER_PATTERN_CHARS_MAX}");
        return Err(constraint(pattern, "filterPattern", &must));
    }
    let parsed = FilterPattern::parse(pattern);
    parsed.map(drop).map_err(|error| AwsError::invalid_parameter(Gap, error.to_string()))
}

/// FilterLogEvents: which streams, by name or by the beginning of their names.
///
/// # Errors
/// `InvalidParameterException`.
pub fn streams(names: &[String], prefix: &str) -> Result<(), AwsError> {
    if !prefix.is_empty() && !names.is_empty() {
        return Err(AwsError::invalid_parameter(
            Aws,
            "You can't specify both logStreamNames and logStreamNamePrefix in the same request.",
        ));
    }
    if names.len() > STREAMS_NAMED_MAX {
        let must = format!("have length less than or equal to {STREAMS_NAMED_MAX}");
        return Err(constraint(&format!("[{}]", names.join(", ")), "logStreamNames", &must));
    }
    Ok(())
}

/// FilterLogEvents: whether the newest events are wanted first.
///
/// # Errors
/// `InvalidParameterException` for times before 2024, as in AWS.
pub fn is_newest_first(request: &logs::FilterLogEventsRequest) -> Result<bool, AwsError> {
    let newest_first = request.start_from_head == Some(false);
    if newest_first && request.start_time.is_some_and(|start| start < BACK_TO_MS) {
        return Err(AwsError::invalid_parameter(
            Aws,
            "startFromHead can be false only where startTime is on or after Jan 1, 2024 00:00:00 UTC.",
        ));
    }
    Ok(newest_first)
}

/// A place in a stream as GetLogEvents gives it: `f/…` before the next events, `b/…` behind the ones before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StreamPosition {
    /// Whether the events before it are wanted.
    pub backwards: bool,
    /// Where.
    pub position: u64,
}

impl StreamPosition {
    /// Reads a token.
    ///
    /// # Errors
    /// "The specified nextToken is invalid."
    pub fn parse(token: &str) -> Result<Self, AwsError> {
        let invalid = || AwsError::invalid_parameter(Aws, "The specified nextToken is invalid.");
        let (direction, position) = token.split_once('/').ok_or_else(invalid)?;
        let backwards = match direction {
            "f" => false,
            "b" => true,
            _ => return Err(invalid()),
        };
        Ok(Self { backwards, position: position.parse().map_err(|_| invalid())? })
    }

    /// Its token, as long as AWS's.
    #[must_use]
    pub fn token(self) -> String {
        format!("{}/{:056}", if self.backwards { 'b' } else { 'f' }, self.position)
    }
}

/// PutLogEvents: which of the events are taken at a time, by index, and what is said of the others.
///
/// # Errors
/// `InvalidParameterException`: too many, too large, out of order, or too far apart.
pub fn put_events(
    events: &[logs::InputLogEvent],
    now_ms: i64,
    retention_days: Option<u32>,
) -> Result<(std::ops::Range<usize>, Option<logs::RejectedLogEventsInfo>), AwsError> {
    let wrong = |text: &str| Err(AwsError::invalid_parameter(Aws, text));
    if events.is_empty() || events.len() > usize::try_from(EVENTS_MAX).unwrap_or(usize::MAX) {
        return wrong(
            "1 validation error detected: Value at 'logEvents' failed to satisfy constraint: Member must have length between 1 and 10000",
        );
    }
    let sizes = events.iter().map(|event| event.message().len() + EVENT_OVERHEAD);
    if events.iter().any(|event| event.message().is_empty() || event.timestamp.is_none_or(|at| at < 0)) {
        return wrong("Each log event needs a timestamp and a message that isn't empty.");
    }
    if let Some(size) = sizes.clone().find(|size| *size > PUT_BYTES_MAX) {
        return wrong(&format!("Log event too large: {size} bytes exceeds limit of {PUT_BYTES_MAX}"));
    }
    let size: usize = sizes.sum();
    if size > PUT_BYTES_MAX {
        return wrong(&format!("Upload too large: {size} bytes exceeds limit of {PUT_BYTES_MAX}"));
    }
    if !events.is_sorted_by_key(logs::InputLogEvent::timestamp) {
        return wrong("Log events in a single PutLogEvents request must be in chronological order.");
    }
    let before = |at: i64| events.partition_point(|event| event.timestamp() < at);
    let too_old = before(now_ms - BEHIND_MS_MAX);
    let expired = retention_days.map_or(0, |days| before(now_ms - i64::from(days) * 86_400_000));
    let end = before(now_ms + AHEAD_MS_MAX);
    // Those that are refused by their time don't count.
    let timely = events.get(too_old..end).unwrap_or_default();
    if let (Some(first), Some(last)) = (timely.first(), timely.last())
        && last.timestamp() - first.timestamp() > PUT_SPAN_MS_MAX
    {
        return wrong("The batch of log events in a single PutLogEvents request cannot span more than 24 hours.");
    }
    let number = |at: usize| i32::try_from(at).ok();
    let info = logs::RejectedLogEventsInfo {
        too_new_log_event_start_index: number(end).filter(|_| end < events.len()),
        too_old_log_event_end_index: number(too_old).filter(|_| too_old > 0),
        expired_log_event_end_index: number(expired).filter(|_| expired > 0),
    };
    let rejected = (info != logs::RejectedLogEventsInfo::default()).then_some(info);
    Ok((too_old.max(expired).min(end)..end, rejected))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use drydock_proto::logs::{CreateLogGroupRequest, InputLogEvent, RejectedLogEventsInfo};

    use super::{
        StreamPosition, arn, by_arn, create_group, is_free, limit, named, pattern, put_events, retention, stream_name,
        streams,
    };
    use crate::arn::Scope;

    fn scope() -> Scope {
        Scope { region: "us-east-1".into(), account: "000000000000".into() }
    }

    #[test]
    fn groups_are_named_by_name_and_by_arn() {
        let (name, all) =
            ("/ecs/web".to_owned(), "arn:aws:logs:us-east-1:000000000000:log-group:/ecs/web:*".to_owned());
        assert_eq!(named(Some(&name), None, &scope()), Ok("/ecs/web"));
        assert_eq!(named(None, Some(&all), &scope()), Ok("/ecs/web"));
        assert_eq!(by_arn(&arn(&scope(), &name), &scope()), Ok("/ecs/web"));
        assert!(named(Some(&name), Some(&all), &scope()).is_err());
        assert!(named(None, None, &scope()).is_err());
        let elsewhere = by_arn("arn:aws:logs:eu-west-1:000000000000:log-group:x", &scope()).unwrap_err();
        assert_eq!(elsewhere.message, "The specified log group does not exist.");
        for wrong in ["arn:aws:s3:::bucket", "arn:aws:logs:us-east-1:000000000000:x", "arn:"] {
            assert_eq!(by_arn(wrong, &scope()).unwrap_err().name.as_str(), "InvalidParameterException", "{wrong}");
        }
    }

    #[test]
    fn what_is_wrong_is_said() {
        let create = |name: &str| {
            let request =
                CreateLogGroupRequest { log_group_name: Some(name.into()), ..CreateLogGroupRequest::default() };
            create_group(&request).map(drop).map_err(|error| error.message)
        };
        assert_eq!(create("/ecs/web#1"), Ok(()));
        assert!(create("a b").unwrap_err().contains("Value 'a b' at 'logGroupName' failed to satisfy constraint"));
        assert!(create("").is_err() && create(&"x".repeat(513)).is_err());
        assert!(stream_name(Some(&"a:b".to_owned())).is_err());
        assert_eq!(retention(Some(30)), Ok(30));
        assert!(retention(Some(2)).unwrap_err().message.contains("satisfy enum value set: [1, 3, 5,"));
        assert!(limit(Some(0)).is_err() && limit(Some(10_001)).is_err() && limit(None) == Ok(10_000));
        assert!(pattern(Some(&"x".repeat(1_024))).is_ok() && pattern(Some(&"x".repeat(1_025))).is_err());
        let names = vec!["s".to_owned(); 101];
        assert!(
            streams(&names[..100], "").is_ok() && streams(&names, "").is_err() && streams(&names[..1], "s").is_err()
        );
        assert!(is_free("/aws/lambda/x").is_ok() && is_free("awsome").is_ok() && is_free("Aws/spans").is_err());
    }

    #[test]
    fn tokens_are_read_again() {
        for place in [StreamPosition { backwards: false, position: 7 }, StreamPosition { backwards: true, position: 0 }]
        {
            assert_eq!(StreamPosition::parse(&place.token()), Ok(place));
        }
        for wrong in ["", "x", "f/", "g/1", "f/-1"] {
            assert!(StreamPosition::parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn events_that_are_put_have_bounds() {
        let day = 86_400_000;
        let event = |at: i64| InputLogEvent { timestamp: Some(at), message: Some("m".into()) };
        let now = 100 * day;
        assert_eq!(put_events(&[event(now)], now, None).unwrap(), (0..1, None));
        let hour = day / 24;
        let all = [event(now - 15 * day), event(now - 25 * hour), event(now - 2 * hour), event(now + day)];
        let rejected = RejectedLogEventsInfo {
            too_new_log_event_start_index: Some(3),
            too_old_log_event_end_index: Some(1),
            expired_log_event_end_index: Some(2),
        };
        assert_eq!(put_events(&all, now, Some(1)).unwrap(), (2..3, Some(rejected)));
        assert!(put_events(&[event(now), event(now - 1)], now, None).is_err());
        assert!(put_events(&[], now, None).is_err());
        let sized = |bytes: usize| InputLogEvent { message: Some("x".repeat(bytes)), ..event(now) };
        for (events, expected) in [
            (vec![sized(1_048_576 - 26)], Ok(1)),
            (vec![sized(1_048_576 - 25)], Err("Log event too large: 1048577 bytes exceeds limit of 1048576")),
            (vec![sized(524_288), sized(524_288)], Err("Upload too large: 1048628 bytes exceeds limit of 1048576")),
            (vec![event(now - day), event(now)], Ok(2)),
            (vec![event(now - day - 1), event(now)], Err("cannot span more than 24 hours")),
        ] {
            match (put_events(&events, now, None), expected) {
                (Ok((taken, None)), Ok(count)) => assert_eq!(taken, 0..count),
                (Err(error), Err(part)) => assert!(error.message.contains(part), "{error}"),
                (found, expected) => panic!("{found:?}, not {expected:?}"),
            }
        }
    }
}
