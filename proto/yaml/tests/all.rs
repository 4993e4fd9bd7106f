//! The meaning of scalars about which the parser's versions disagree.
#![allow(clippy::unwrap_used, reason = "tests")]

mod json;
mod yaml;

use drydock_yaml::{Options, with_texts_quoted};
use serde_json::{Value, json};

fn read(text: &str) -> Value {
    drydock_yaml::read(text, Options::default()).unwrap()
}

#[test]
fn a_document_has_the_values_that_it_has_in_json() {
    let text = r#"{"a": [null, true, -1, 1, 1.5, "1", {}], "low": -9223372036854776000, "high": 18446744073709552000}"#;
    assert_eq!(read(text), serde_json::from_str::<Value>(text).unwrap());
}

#[test]
fn a_wide_integer_that_json_cannot_spell_is_text() {
    let binary = format!("0b1{}", "0".repeat(64));
    let others = ["0x52908400098527886E0F7030069857D2", "-0x8000000000000001", "0o2000000000000000000000"];
    for spelling in others.into_iter().chain(["18_446_744_073_709_551_616", &binary]) {
        let text = format!("\u{feff}é: &id {spelling} # An id.\nall: [*id, {spelling}]\n{spelling}: 1");
        assert_eq!(read(&text), json!({ "é": spelling, "all": [spelling, spelling], spelling: 1 }));
    }
}

#[test]
fn an_integer_that_fits_is_a_number() {
    assert_eq!(read("[0xFFFFFFFFFFFFFFFF, -0x8000000000000000, 1_000]"), json!([u64::MAX, i64::MIN, 1_000]));
}

#[test]
fn only_the_tag_str_makes_text() {
    assert_eq!(read("[!str 12, !str true, !str it's, !other 12, !!int 12]"), json!(["12", "true", "it's", 12, 12]));
}

#[test]
fn other_scalars_and_malformed_texts_are_left_alone() {
    for text in ["a: |\n  0x1FFFFFFFFFFFFFFFF\n", "a: b 0x1FFFFFFFFFFFFFFFF", "a: 0x1FFFFFFFFFFFFFFFF\nb: ["] {
        assert_eq!(with_texts_quoted(text, &Options::default()), text);
    }
}

#[test]
fn the_scan_ends_where_the_parser_would_refuse_the_text() {
    let options = serde_saphyr::options! { budget: serde_saphyr::budget! { max_nodes: 5 } };
    let largest = "[!str 1, &a [], {}, *a]";
    assert_eq!(with_texts_quoted(largest, &options), "[!str '1', &a [], {}, *a]");
    assert_eq!(drydock_yaml::read(largest, options.clone()).unwrap(), json!(["1", [], {}, []]));

    let too_large = "[!str 1, &a [], {}, *a, 2]";
    assert_eq!(with_texts_quoted(too_large, &options), too_large);
    assert!(drydock_yaml::read(too_large, options).unwrap_err().budget_breach().is_some());
}
