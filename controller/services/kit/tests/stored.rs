//! How a stored-only setting is matched with the description of a resource.

use drydock_kit::stored::Setting;
use serde_json::{Value, json};

const ENCRYPTION: Setting = Setting::at("Volumes.Encryption", "nothing is encrypted").unless(&["DISABLED"]);

fn with_encryption(value: &Value) -> Value {
    json!({ "Name": "web", "Volumes": [{ "Name": "first" }, { "Encryption": value }] })
}

#[test]
fn a_setting_is_found_in_any_item_of_a_list() {
    for value in [json!("ENABLED"), json!(true), json!(7), json!(["", "key"]), json!({ "On": false, "Key": "key" })] {
        assert!(ENCRYPTION.is_used_by(&with_encryption(&value)), "{value}");
    }
}

#[test]
fn a_setting_that_asks_for_nothing_is_not_in_use() {
    for value in [json!("DISABLED"), json!(""), json!(false), json!(0), json!([]), json!({ "On": false }), Value::Null]
    {
        assert!(!ENCRYPTION.is_used_by(&with_encryption(&value)), "{value}");
    }
}

#[test]
fn the_cause_names_the_setting() {
    assert_eq!(ENCRYPTION.cause(), "The setting Volumes.Encryption is stored only: nothing is encrypted.");
}
