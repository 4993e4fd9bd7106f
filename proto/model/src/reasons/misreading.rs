//! Why a document doesn't fit its type. An error of serde is only a text, and the checks against AWS's models use the same words.

/// What is wrong with a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Misreading<'a> {
    /// An enum doesn't have the value.
    UnknownValue {
        /// The value.
        given: &'a str,
        /// The enum's values, separated by a comma and a blank.
        known: &'a str,
    },
    /// The value has another type, or is out of its type's range.
    WrongType {
        /// Such as `sequence` or `null`.
        found: &'a str,
        /// Such as `a string` or `i32`.
        expected: &'a str,
    },
}

impl<'a> Misreading<'a> {
    /// The kind of an error's text. The user's value can contain any words, so the text is taken apart from both of its ends.
    #[must_use]
    pub fn of(message: &'a str) -> Option<Self> {
        let without_position = |end: &'a str| end.split_once(" at line ").map_or(end, |(before, _)| before);
        if let Some(rest) = message.strip_prefix("unknown value `") {
            let (given, known) = rest.rsplit_once("`, expected one of: ")?;
            return Some(Self::UnknownValue { given, known: without_position(known) });
        }
        let rest = message.strip_prefix("invalid type: ").or_else(|| message.strip_prefix("invalid value: "))?;
        let (found, expected) = rest.rsplit_once(", expected ")?;
        Some(Self::WrongType { found, expected: without_position(expected) })
    }
}

#[cfg(test)]
mod tests {
    use super::Misreading;

    #[test]
    fn the_words_in_a_value_do_not_change_the_kind() {
        let error = serde_json::from_str::<i32>(r#""a, expected b""#).err().map(|error| error.to_string());
        let wrong_type = Misreading::WrongType { found: r#"string "a, expected b""#, expected: "i32" };
        assert_eq!(error.as_deref().and_then(Misreading::of), Some(wrong_type));
        let given = "a`, expected one of: b at line 2";
        let message = format!("unknown value `{given}`, expected one of: A, B at line 1 column 9");
        assert_eq!(Misreading::of(&message), Some(Misreading::UnknownValue { given, known: "A, B" }));
        assert_eq!(Misreading::of("duplicate field `invalid type: map, expected i32`"), None);
    }
}
