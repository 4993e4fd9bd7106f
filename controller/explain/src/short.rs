//! Short forms: names, ids, ages, times, numbers of things.

use prost_types::Timestamp;

/// Characters of an id that tables show. Two of a million random ids share them with a chance of 1 in 500.
pub const ID_CHARS: usize = 12;

/// The last part of an ARN: the name or id; anything else as it is.
#[must_use]
pub fn name_of(arn: &str) -> &str {
    arn.rsplit('/').next().unwrap_or(arn)
}

/// An id or ARN cut to [`ID_CHARS`].
#[must_use]
pub fn short_id(arn: &str) -> String {
    name_of(arn).chars().take(ID_CHARS).collect()
}

/// `some` or an empty cell.
#[must_use]
pub fn text(value: Option<&str>) -> String {
    value.unwrap_or_default().to_owned()
}

/// A number or an empty cell.
#[must_use]
pub fn number<T: ToString>(value: Option<T>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}

/// The spelling of an enum value or an empty cell.
#[must_use]
pub fn spelling<T: drydock_proto::json::WireEnum>(value: Option<i32>) -> String {
    value.and_then(T::spelling).unwrap_or_default().to_owned()
}

/// A moment given in seconds since 1970.
#[must_use]
pub fn instant(seconds: i64) -> Timestamp {
    Timestamp { seconds, nanos: 0 }
}

/// How long ago, in the largest unit that fits: `12s`, `5m`, `3h`, `8d`.
#[must_use]
pub fn age(now: i64, then: Option<&Timestamp>) -> String {
    let Some(then) = then else { return String::new() };
    let seconds = now.saturating_sub(then.seconds).max(0);
    match seconds {
        0..120 => format!("{seconds}s"),
        120..7_200 => format!("{}m", seconds / 60),
        7_200..172_800 => format!("{}h", seconds / 3_600),
        _ => format!("{}d", seconds / 86_400),
    }
}

/// How long until `then`, seen from `now`, rounded up, in the largest unit that fits: `38 s`, `5 min`, `3 h`, `29 d`.
#[must_use]
pub fn until(now: Option<&Timestamp>, then: &Timestamp) -> String {
    let millis =
        |time: &Timestamp| time.seconds.saturating_mul(1_000).saturating_add(i64::from(time.nanos) / 1_000_000);
    let left = millis(then).saturating_sub(now.map_or(0, millis)).max(0);
    let seconds = (left + 999) / 1_000;
    match seconds {
        0..=120 => format!("{seconds} s"),
        121..=7_200 => format!("{} min", (seconds + 59) / 60),
        7_201..=172_800 => format!("{} h", (seconds + 3_599) / 3_600),
        _ => format!("{} d", (seconds + 86_399) / 86_400),
    }
}

/// How long it is since `then`, rounded down, in the units of [`until`].
#[must_use]
pub fn since(then: &Timestamp, now: &Timestamp) -> String {
    let seconds = now.seconds.saturating_sub(then.seconds).max(0);
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7_200 => format!("{} min", seconds / 60),
        7_200..172_800 => format!("{} h", seconds / 3_600),
        _ => format!("{} d", seconds / 86_400),
    }
}

/// Milliseconds since 1970.
#[must_use]
pub fn millis(time: &Timestamp) -> u64 {
    let part = |number: i64| u64::try_from(number).unwrap_or_default();
    part(time.seconds).saturating_mul(1_000).saturating_add(part(time.nanos.into()) / 1_000_000)
}

/// `340 ms`, `2.5 s`, `4 min`.
#[must_use]
pub fn duration(ms: u64) -> String {
    match ms {
        0..1_000 => format!("{ms} ms"),
        1_000..10_000 => format!("{}.{} s", ms / 1_000, ms % 1_000 / 100),
        _ => since(&instant(0), &instant(i64::try_from(ms / 1_000).unwrap_or(i64::MAX))),
    }
}

/// The time of day with milliseconds, in UTC: `17:57:58.123`.
#[must_use]
pub fn clock(time: Option<&Timestamp>) -> String {
    let Some(time) = time else { return String::new() };
    let day = time.seconds.rem_euclid(86_400);
    format!("{:02}:{:02}:{:02}.{:03}", day / 3_600, day / 60 % 60, day % 60, time.nanos.max(0) / 1_000_000)
}

/// A text as a sentence: with a full stop, unless it has one of its own. What programs say ends in one as often as not.
#[must_use]
pub fn sentence(text: &str) -> String {
    let text = text.trim_end();
    if text.ends_with(['.', '!', '?', '…']) { text.to_owned() } else { format!("{text}.") }
}

/// A text within a sentence: without a full stop of its own.
#[must_use]
pub fn quoted(text: &str) -> &str {
    let text = text.trim_end();
    text.strip_suffix('.').filter(|rest| !rest.ends_with('.')).unwrap_or(text)
}

/// `1 task`, `2 tasks`.
#[must_use]
pub fn times(count: u32, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}

/// So many tasks.
#[must_use]
pub fn tasks(count: u32) -> String {
    times(count, "task")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_grow_in_their_units() {
        let at = |seconds| Timestamp { seconds, nanos: 0 };
        let table =
            [(0, "0s"), (119, "119s"), (120, "2m"), (7_199, "119m"), (7_200, "2h"), (172_800, "2d"), (-5, "0s")];
        for (passed, expected) in table {
            assert_eq!(age(1_000_000, Some(&at(1_000_000 - passed))), expected);
        }
        assert_eq!(age(0, None), "");
        assert_eq!(clock(Some(&Timestamp { seconds: 86_400 + 3_661, nanos: 5_000_000 })), "01:01:01.005");
    }

    #[test]
    fn a_sentence_has_one_full_stop() {
        let table = [("ended", "ended."), ("try '--help'.", "try '--help'."), ("what?\n", "what?"), ("and …", "and …")];
        assert_eq!(table.map(|(text, _)| sentence(text)), table.map(|(_, expected)| expected.to_owned()));
        assert_eq!(["it ended.", "it ended", "and so on..."].map(quoted), ["it ended", "it ended", "and so on..."]);
    }

    #[test]
    fn what_is_left_is_rounded_up() {
        let at = |millis: i64| Timestamp {
            seconds: millis / 1_000,
            nanos: i32::try_from(millis % 1_000).unwrap_or_default() * 1_000_000,
        };
        let table = [
            (-5, "0 s"),
            (1, "1 s"),
            (38_000, "38 s"),
            (120_000, "120 s"),
            (120_001, "3 min"),
            (7_200_000, "120 min"),
            (7_201_000, "3 h"),
            (172_801_000, "3 d"),
        ];
        for (left, expected) in table {
            assert_eq!(until(Some(&at(500_250)), &at(500_250 + left)), expected, "{left}");
        }
    }

    #[test]
    fn names_are_the_last_part_of_an_arn() {
        let table = [
            ("arn:aws:ecs:us-east-1:1:task/default/0123456789abcdef0123456789abcdef", "0123456789ab"),
            ("arn:aws:ecs:us-east-1:1:task-definition/web:12", "web:12"),
            ("web", "web"),
        ];
        for (arn, expected) in table {
            assert_eq!(short_id(arn), expected);
        }
    }
}
