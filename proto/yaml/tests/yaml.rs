//! YAML as a tree with positions.

use drydock_yaml::tree::Value;
use drydock_yaml::yaml::{parse, parse_verbatim};

#[test]
fn the_limit_on_levels_is_named() {
    let complaint = format!("{:?}", parse(&format!("{}x", "- ".repeat(200))).err());
    assert!(complaint.contains("malformed YAML: more than 64 levels"), "{complaint}");
}

#[test]
fn a_long_hexadecimal_key_is_text() {
    let key = "0xFFFFFFFFFFFFFFFFFF";
    assert!(matches!(parse(key).map(|root| root.value), Ok(Value::Text(text)) if text == key));
}

#[test]
fn an_integer_beyond_64_bits_keeps_its_digits() {
    for digits in ["18446744073709551616", "-9223372036854775809"] {
        let root = parse_verbatim(&format!("[{digits}]"), "").map(|root| root.value);
        let Ok(Value::List(items)) = root else { panic!("{digits} isn't read") };
        assert!(matches!(&items[0].value, Value::Text(text) if text == digits), "{digits}");
    }
}
