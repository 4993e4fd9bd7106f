//! Whatever Terraform reads is read, and a file that it refuses is refused with the cause.

use super::{copy, read};

#[test]
fn a_long_chain_keeps_its_references_and_its_text() {
    let variables: String = (0..300).map(|index| format!("variable \"v-{index}\" {{ default = \"\" }}\n")).collect();
    let chain = Vec::from_iter((0..300).map(|index| format!("var.v-{index} == \"a/b\""))).join(" || ");
    let hcl = format!("resource \"aws_sqs_queue\" \"a\" {{\n  name = ({chain}) && true ? \"a\" : \"b\"\n}}\n");
    let json = serde_json::json!({ "resource": { "aws_sqs_queue": { "a": { "name": format!("${{{chain}}}") } } } });
    for (name, text) in [("main.tf", hcl), ("main.tf.json", json.to_string())] {
        let configuration = read(&[("", &[("variables.tf", &variables), (name, &text)])]);
        assert_eq!(configuration.blocks()[0].arguments["name"].sources.len(), 300, "{name}");
        assert!(copy(&configuration).get(name).is_none_or(|copied| *copied == text));
    }
}

#[test]
fn an_invisible_cause_is_named() {
    for (text, cause) in [("# a\rb = 1\r", "end with CR alone"), ("a = 1\r\nb =\u{a0}1\r\n", "character U+00A0")] {
        let error = crate::read_variables("a.tfvars", text).unwrap_err();
        assert!(error.message.contains(cause), "{error}");
    }
}
