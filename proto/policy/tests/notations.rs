//! ARNs, wildcards and ranges of addresses.

use drydock_policy::wildcard::{self, Case, Pattern};
use drydock_policy::{Arn, range};

#[test]
fn an_arn_has_six_fields_and_its_resource_keeps_further_colons() {
    let arn = Arn::parse("arn:aws-cn:logs:cn-north-1:1:log-group:web:*").unwrap();
    let resource = "log-group:web:*";
    assert_eq!(arn, Arn { partition: "aws-cn", service: "logs", region: "cn-north-1", account: "1", resource });
    assert!(arn.is_in("cn-north-1", "1") && !arn.is_in("eu-west-1", "1") && !arn.is_in("cn-north-1", "2"));
    assert!(Arn::parse("arn:aws:s3:::files").unwrap().is_in("eu-west-1", "2"));
    for text in ["", "files", "arn:aws:s3::files", "ARN:aws:s3:::files"] {
        assert_eq!(Arn::parse(text), None, "{text}");
    }
}

/// All texts of up to four of these letters.
fn texts(letters: &str) -> Vec<String> {
    let longer = |texts: &Vec<String>| {
        Some(texts.iter().flat_map(|text| letters.chars().map(move |letter| format!("{text}{letter}"))).collect())
    };
    std::iter::successors(Some(vec![String::new()]), longer).take(5).flatten().collect()
}

/// The definition of matching, which takes exponential time.
fn by_definition(pattern: &[u8], text: &[u8], has_question_marks: bool) -> bool {
    match (pattern, text) {
        ([], _) => text.is_empty(),
        ([b'*', rest @ ..], _) => (0..=text.len()).any(|at| by_definition(rest, &text[at..], has_question_marks)),
        ([wanted, rest @ ..], [letter, after @ ..]) => {
            (wanted == letter || (has_question_marks && *wanted == b'?'))
                && by_definition(rest, after, has_question_marks)
        }
        _ => false,
    }
}

#[test]
fn all_matchers_agree_with_the_definition_on_all_short_texts() {
    let samples = texts("ab?");
    for pattern in texts("ab*?") {
        let prepared = Pattern::new(&pattern, Case::Counts);
        for text in &samples {
            let expected = |has_question_marks| by_definition(pattern.as_bytes(), text.as_bytes(), has_question_marks);
            assert_eq!(wildcard::matches(&pattern, text), expected(true), "{pattern} {text}");
            assert_eq!(prepared.matches(text.as_bytes()), expected(true), "{pattern} {text}");
            assert_eq!(wildcard::matches_stars(&pattern, text), expected(false), "{pattern} {text}");
        }
    }
}

#[test]
fn case_and_escapes_count_only_if_asked_for() {
    assert!(
        wildcard::matches("?", "é") && !wildcard::matches("a", "A") && wildcard::matches_ignoring_case("aB*", "Abc")
    );
    for (pattern, text, expected) in [
        ("aB", "Ab", [false, true, true]),
        (r"\*", r"\x", [true, true, false]),
        (r"\*\A", "*a", [false, false, true]),
        (r"a\", r"a\", [true, true, true]),
    ] {
        let cases = [Case::Counts, Case::Ignored, Case::IgnoredWithEscapes];
        assert_eq!(cases.map(|case| Pattern::new(pattern, case).matches(text.as_bytes())), expected, "{pattern}");
    }
}

#[test]
fn a_range_needs_an_address_and_a_length_that_fits_it() {
    for text in ["0.0.0.0/0", "10.0.0.7/24", "10.0.0.7/32", "::/0", "2001:db8::1/128"] {
        assert_eq!(range::parse(text).unwrap().to_string(), text);
    }
    for text in ["", "10.0.0.0", "10.0.0.0/33", "::/129", "010.0.0.0/8", "10.0.0/8", "10.0.0.0/-1", "10.0.0.0/8/8"] {
        assert_eq!(range::parse(text), None, "{text}");
    }
}
