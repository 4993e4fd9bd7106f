//! Sensitive values are found wherever they come from.

use serde_json::json;

use super::read_in;

#[test]
fn sensitive_values_are_followed_to_their_origins() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("token"), "from-file\n").unwrap();
    let main = r#"
variable "given" { sensitive = true }
variable "preset" {
  ephemeral = true
  default   = "from-default"
}
variable "map" {
  type      = map(string)
  sensitive = true
}
variable "passed" { default = "from-caller" }
variable "plain" { default = "ordinary" }
locals {
  trimmed = trimspace(var.passed)
  token   = "${var.plain}-${sensitive(chomp(file("token")))}"
}
module "child" {
  source = "./c"
  inner  = local.trimmed
}"#;
    let child = r#"
variable "inner" { sensitive = true }
output "hidden" {
  value     = "from-output"
  sensitive = true
}"#;
    let values = json!({ "var.given": "from-user", "var.map": r#"{ a = "from-map" }"# });
    let configuration =
        read_in(folder.path(), &[("", &[("main.tf", main)]), ("child", &[("main.tf", child)])], &values);
    let sensitive = configuration.sensitive();
    for value in [json!("from-user"), json!("from-default"), json!({ "a": "from-map" }), json!("from-caller")] {
        assert!(sensitive.variables.contains(&value), "{value} in {sensitive:?}");
    }
    assert_eq!(sensitive.results, [json!("from-file\n"), json!("from-output")]);
    assert!(!format!("{sensitive:?}").contains("ordinary"));
}
