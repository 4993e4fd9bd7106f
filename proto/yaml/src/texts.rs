//! Plain scalars that the parser would read as numbers, although their authors mean text.

use std::borrow::Cow;

use serde_saphyr::Options;
use serde_saphyr::granit_parser::{Event, Parser, ScalarStyle, Tag};

/// Puts quotes around keys and ids such as `0x52908400098527886E0F7030069857D2`, and around a word with the tag `!str`.
///
/// The parser gives a reader such a scalar's value but not its spelling, so this has to happen first. Lines keep their numbers. A
/// text that is malformed, or has more values than the options allow, is returned as it is, so that the parser's error names the right
/// column.
#[must_use]
pub fn with_texts_quoted<'a>(text: &'a str, options: &Options) -> Cow<'a, str> {
    let (mut quoted, mut copied) = (String::new(), 0);
    let values_max = options.budget.as_ref().map_or(usize::MAX, |budget| budget.max_nodes);
    let mut values = 0;
    for event in Parser::new_from_str(text) {
        let Ok((event, span)) = event else { return Cow::Borrowed(text) };
        values += usize::from(starts_value(&event));
        // The parser will refuse the text here, so scanning the rest would only delay its error.
        if values > values_max {
            return Cow::Borrowed(text);
        }
        if let Event::Scalar { value, style: ScalarStyle::Plain { implicit: false, .. }, tag, .. } = event
            && is_text(&value, tag.as_deref())
            && let Some(bytes) = span.byte_range()
            && text.get(bytes.clone()) == Some(&value)
            && let Some(before) = text.get(copied..bytes.start)
        {
            quoted.extend([before, "'", &value.replace('\'', "''"), "'"]);
            copied = bytes.end;
        }
    }
    if quoted.is_empty() { Cow::Borrowed(text) } else { Cow::Owned(quoted + &text[copied..]) }
}

/// An alias repeats at least one value.
const fn starts_value(event: &Event<'_>) -> bool {
    matches!(
        event,
        Event::Scalar { .. } | Event::SequenceStart { .. } | Event::MappingStart { .. } | Event::Alias { .. }
    )
}

fn is_text(scalar: &str, tag: Option<&Tag>) -> bool {
    match tag {
        Some(tag) => tag.handle() == "!" && tag.suffix() == "str",
        None => is_wide_integer(scalar),
    }
}

/// Whether this is an integer beyond 64 bits that JSON can't spell. Those that it can spell are rounded instead.
fn is_wide_integer(scalar: &str) -> bool {
    let unsigned = scalar.strip_prefix(['+', '-']).unwrap_or(scalar);
    let (radix, digits) = match unsigned.split_at_checked(2) {
        Some(("0x" | "0X", digits)) => (16, digits),
        Some(("0o" | "0O", digits)) => (8, digits),
        Some(("0b" | "0B", digits)) => (2, digits),
        _ if unsigned.contains('_') => (10, unsigned),
        _ => return false,
    };
    let magnitude_max = if scalar.starts_with('-') { i64::MIN.unsigned_abs() } else { u64::MAX };
    u128::from_str_radix(&digits.replace('_', ""), radix).is_ok_and(|magnitude| magnitude > magnitude_max.into())
}
