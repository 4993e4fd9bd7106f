//! Small things that people type as one word: `NAME=VALUE`, durations. Pure.

use std::time::Duration;

use drydock_proto::ecs::{
    CapacityProviderStrategyItem, PlacementConstraint, PlacementConstraintType, PlacementStrategy,
    PlacementStrategyType, Tag,
};
use drydock_proto::json::WireEnum as _;

/// The longest duration that is taken: a week.
const DURATION_MAX: Duration = Duration::from_secs(7 * 86_400);

/// Reads `KEY=VALUE`; the value may be empty and hold further `=`.
///
/// # Errors
/// No `=`, or nothing before it.
pub fn pair(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() => Ok((key.to_owned(), value.to_owned())),
        _ => Err("write KEY=VALUE".to_owned()),
    }
}

/// Reads a tag as `KEY=VALUE`.
///
/// # Errors
/// As [`pair`].
pub fn tag(text: &str) -> Result<Tag, String> {
    pair(text).map(|(key, value)| Tag { key: Some(key), value: Some(value) })
}

/// Reads an item of a capacity provider strategy: `NAME`, `NAME=WEIGHT` or `NAME=WEIGHT:BASE`. The weight is 1 where
/// none is given.
///
/// # Errors
/// No name, or what isn't a number.
pub fn strategy_item(text: &str) -> Result<CapacityProviderStrategyItem, String> {
    let wrong = || "write NAME, NAME=WEIGHT or NAME=WEIGHT:BASE".to_owned();
    let (name, numbers) = text.split_once('=').unwrap_or((text, "1"));
    let (weight, base) = numbers.split_once(':').unwrap_or((numbers, "0"));
    let number = |text: &str| text.parse::<i32>().map_err(|_| wrong());
    if name.is_empty() {
        return Err(wrong());
    }
    Ok(CapacityProviderStrategyItem {
        capacity_provider: Some(name.to_owned()),
        weight: Some(number(weight)?),
        base: Some(number(base)?),
    })
}

/// Reads a placement constraint: `distinctInstance`, or `memberOf` with an expression of the cluster query language, which may stand
/// alone.
///
/// # Errors
/// Nothing in it.
pub fn constraint(text: &str) -> Result<PlacementConstraint, String> {
    let mut constraint = PlacementConstraint::default();
    if text == "distinctInstance" {
        constraint.set_type(PlacementConstraintType::DistinctInstance);
        return Ok(constraint);
    }
    let expression = text.strip_prefix("memberOf=").unwrap_or(text).trim();
    if expression.is_empty() {
        return Err("write distinctInstance, or an expression such as \"attribute:disk == ssd\"".to_owned());
    }
    constraint.set_type(PlacementConstraintType::MemberOf);
    constraint.expression = Some(expression.to_owned());
    Ok(constraint)
}

/// Reads a placement strategy: `random`, `spread=FIELD` or `binpack=FIELD`.
///
/// # Errors
/// Another word.
pub fn strategy(text: &str) -> Result<PlacementStrategy, String> {
    let (kind, field) = text.split_once('=').map_or((text, None), |(kind, field)| (kind, Some(field.to_owned())));
    let kind = PlacementStrategyType::number(kind).filter(|_| field.as_deref() != Some(""));
    let kind =
        kind.ok_or("write random, spread=FIELD or binpack=FIELD, such as spread=attribute:ecs.availability-zone")?;
    Ok(PlacementStrategy { r#type: Some(kind), field })
}

/// Reads a duration: `90` or `90s`, `500ms`, `10m`, `2h`, `1d`.
///
/// # Errors
/// Anything else, or more than a week.
pub fn duration(text: &str) -> Result<Duration, String> {
    duration_up_to(text, DURATION_MAX)
}

/// Like [`duration`], in seconds.
///
/// # Errors
/// The text isn't a duration between one second and a year.
pub fn seconds(text: &str) -> Result<u64, String> {
    let seconds = duration_up_to(text, Duration::from_secs(365 * 86_400))?.as_secs();
    if seconds == 0 { Err("give at least one second".to_owned()) } else { Ok(seconds) }
}

fn duration_up_to(text: &str, max: Duration) -> Result<Duration, String> {
    let wrong =
        || format!("write a number with its unit: 500ms, 90s, 10m, 2h, 1d (at most {}d)", max.as_secs() / 86_400);
    let digits = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let number: u64 = number.parse().map_err(|_| wrong())?;
    let millis = match unit {
        "ms" => 1,
        "" | "s" => 1_000,
        "m" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        _ => return Err(wrong()),
    };
    let duration = number.checked_mul(millis).map(Duration::from_millis).ok_or_else(wrong)?;
    if duration > max { Err(wrong()) } else { Ok(duration) }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{constraint, duration, pair, strategy, strategy_item};

    #[test]
    fn words_are_read() {
        let seconds = |n| Ok(Duration::from_secs(n));
        for (text, expected) in
            [("90", seconds(90)), ("90s", seconds(90)), ("10m", seconds(600)), ("2h", seconds(7_200))]
        {
            assert_eq!(duration(text), expected, "{text}");
        }
        assert_eq!(duration("500ms"), Ok(Duration::from_millis(500)));
        for wrong in ["", "s", "-1s", "1w", "1.5s", "8d", "99999999999999999999", "999999999999999999d"] {
            assert!(duration(wrong).is_err(), "{wrong}");
        }
        assert_eq!(pair("a=b=c"), Ok(("a".into(), "b=c".into())));
        assert_eq!(pair("a="), Ok(("a".into(), String::new())));
        assert!(pair("a").is_err() && pair("=b").is_err());
        for (text, weight, base) in [("a", 1, 0), ("a=4", 4, 0), ("a=4:2", 4, 2), ("a=0:2", 0, 2)] {
            let item = strategy_item(text).map(|item| (item.capacity_provider, item.weight, item.base));
            assert_eq!(item, Ok((Some("a".to_owned()), Some(weight), Some(base))), "{text}");
        }
        assert!(["", "=1", "a=", "a=x", "a=1:"].into_iter().all(|text| strategy_item(text).is_err()));
    }

    #[test]
    fn placement_is_read_in_ecs_s_words() {
        let told = |text: &str| constraint(text).map(|one| (one.r#type().as_str_name().to_owned(), one.expression));
        let member = |of: &str| Ok(("PLACEMENT_CONSTRAINT_TYPE_MEMBER_OF".to_owned(), Some(of.to_owned())));
        assert_eq!(told("attribute:disk == ssd"), member("attribute:disk == ssd"));
        assert_eq!(told("memberOf=attribute:disk == ssd"), member("attribute:disk == ssd"));
        assert_eq!(told("distinctInstance"), Ok(("PLACEMENT_CONSTRAINT_TYPE_DISTINCT_INSTANCE".to_owned(), None)));
        assert!(told("memberOf=").is_err());
        let told = |text: &str| strategy(text).map(|one| (one.r#type().as_str_name().to_owned(), one.field)).ok();
        assert_eq!(told("random"), Some(("PLACEMENT_STRATEGY_TYPE_RANDOM".to_owned(), None)));
        assert_eq!(
            told("binpack=memory"),
            Some(("PLACEMENT_STRATEGY_TYPE_BINPACK".to_owned(), Some("memory".to_owned())))
        );
        assert!(["spraed=x", "", "spread="].into_iter().all(|text| strategy(text).is_err()));
    }
}
