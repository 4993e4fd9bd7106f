//! Tests of what is inferred about values.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use drydock_stand_ins::{Need, Shape};
use serde_json::{Value, json};

use super::{read, read_in, root};
use crate::Configuration;

/// A shape in few words.
fn outline(need: &Need) -> String {
    match &need.shape {
        Shape::List { item, length_min } => format!("[{}; {length_min}]", outline(item)),
        Shape::Map(item) => format!("map({})", outline(item)),
        Shape::Object(fields) => {
            let fields: Vec<_> = fields.iter().map(|(name, field)| format!("{name}: {}", outline(field))).collect();
            format!("{{{}}}", fields.join(", "))
        }
        Shape::Json(inner) => format!("json({})", outline(inner)),
        Shape::Joined(separator, inner) => format!("joined({separator} {})", outline(inner)),
        Shape::OneOf(choices) => choices.iter().map(Value::to_string).collect::<Vec<_>>().join("|").replace('"', ""),
        shape => format!("{shape:?}"),
    }
}

fn unset(configuration: &Configuration) -> Vec<String> {
    configuration.unset().iter().map(|unset| format!("{} = {}", unset.source, outline(&unset.need))).collect()
}

#[test]
fn uses_decide_a_variables_shape() {
    let mut wrong = Vec::new();
    for (expression, expected) in [
        ("var.x", "Any"),
        ("\"a-${var.x}\"", "Text"),
        ("var.x ? 1 : 2", "Bool"),
        ("!var.x.on", "{on: Bool}"),
        ("var.x == \"prod\"", "Text"),
        ("{ a = 1, a = 2, a = 3, \"b\" = 4, \"b\" = 5 }[var.x]", "a|b"),
        ("tonumber(var.x) + 1", "Number"),
        ("var.x[2].id", "[{id: Any}; 3]"),
        ("var.x.*.id[1]", "[{id: Any}; 2]"),
        ("element(split(\",\", nonsensitive(var.x)), 1)", "joined(, [Any; 2])"),
        ("jsondecode(var.x)[\"a\"].b", "json({a: {b: Any}})"),
        ("[for key in [\"a\", \"b\"] : yamldecode(var.x)[key]]", "json({a: Text, b: Text})"),
        ("[for item in var.x : item.port + 1 if item.on]", "[{on: Bool, port: Number}; 0]"),
        ("{ for name, item in var.x : name => \"${item}!\" }", "map(Text)"),
        ("[var.x.a, try(var.x.b, 1), lookup(var.x, \"c\", 1)]", "{a: Text}"),
        ("merge(var.x, { a = 1 }).a + merge(var.x, {}).b", "{b: Number}"),
        ("slice(sort(tolist(var.x)), 0, 3)", "[Text; 3]"),
        ("one(concat(var.x, [])).id", "[{id: Any}; 1]"),
        ("flatten([for item in var.x : [for port in item.ports : { a = port.b }]])", "[{ports: [{b: Any}; 0]}; 0]"),
        ("{ dev = 1, prod = 2 }[var.x] + { prod = 1, dev = 2, test = 3 }[var.x]", "dev|prod"),
        ("{ dev-a = 1, prod-a = 2, other = 3 }[\"${var.x}-a\"]", "dev|prod"),
        ("var.x == \"blue\" || var.x == \"green\" || var.x == \"\"", "blue|green"),
        ("\"%{for item in var.x}${item.a} %{endfor}\"", "[{a: Text}; 0]"),
    ] {
        let configuration =
            root(&format!("variable x {{}}\nlocals {{ a = {expression} }}\noutput b {{ value = local.a }}"));
        let found = unset(&configuration).concat();
        if found != format!("var.x = {expected}") {
            wrong.push((expression, found));
        }
    }
    assert_eq!(wrong, []);
}

#[test]
fn types_and_validations_decide_too() {
    for (declaration, expected) in [
        ("type = list(object({ a = bool, b = optional(string) }))", "[{a: Bool}; 0]"),
        ("type = \"map\"", "map(Any)"),
        ("validation { condition = contains([1, 2], var.x) }", "1|2"),
        ("validation { condition = !contains([1, 2], var.x) }", "Any"),
        ("validation { condition = can(regex(\"^a\", var.x)) }", "Matching(\"^a\")"),
        ("type = set(string)\nvalidation { condition = length(var.x) >= 2 }", "[Text; 2]"),
    ] {
        assert_eq!(unset(&root(&format!("variable x {{\n{declaration}\n}}"))), [format!("var.x = {expected}")]);
    }
}

const CALLER: &str = r#"
data "terraform_remote_state" "net" { config = { key = "${var.env}/network.tfstate" } }
data "aws_ssm_parameter" "db" { name = "/${var.env}/${local.app}/db" }
variable "env" {}
locals {
  app   = "shop"
  net   = data.terraform_remote_state.net.outputs
  sizes = { dev = 1, prod = 2 }
}
module "app" {
  for_each = { web = { private = local.net.private, size = local.sizes[var.env] } }
  settings = { subnets = each.value.private, size = each.value.size, peer = module.db.group }
  rules    = local.net.rules
}
module "db" { host = "${jsondecode(data.aws_ssm_parameter.db.value).host}${module.app["web"].name}" }
"#;
const APP: &str = r#"
variable "settings" {}
variable "rules" {}
resource "aws_ecs_service" "main" {
  desired_count = var.settings.size
  network_configuration {
    subnets         = var.settings.subnets
    security_groups = [var.settings.peer]
  }
  dynamic "load_balancer" {
    for_each = var.rules
    iterator = rule
    content { target_group_arn = rule.value.group }
  }
}
output "name" { value = "web" }
"#;
const DB: &str =
    "variable host {}\nresource aws_security_group db {}\noutput group { value = aws_security_group.db.id }";

fn stack() -> Configuration {
    read(&[("", &[("main.tf", CALLER)]), ("app", &[("main.tf", APP)]), ("db", &[("main.tf", DB)])])
}

#[test]
fn demand_passes_through_modules_with_the_names_that_it_meets() {
    let configuration = stack();
    assert_eq!(unset(&configuration), ["var.env = dev|prod"]);
    let [state] = &configuration.substitutes()[..] else { panic!() };
    assert_eq!(outline(&state.need), "{outputs: {private: Any, rules: [{group: Any}; 0]}}");
    let Shape::Object(attributes) = &state.need.shape else { panic!() };
    let Shape::Object(outputs) = &attributes["outputs"].shape else { panic!() };
    assert_eq!(outputs["private"].names[..3], ["aws_ecs_service.network_configuration.subnets", "subnets", "private"]);
    let [lookup] = &configuration.lookups()[..] else { panic!() };
    assert_eq!((lookup.label.as_str(), lookup.arguments["name"].as_str()), ("data.aws_ssm_parameter.db", "/*/shop/db"));
    assert_eq!(outline(&lookup.attributes["value"]), "json({host: Text})");
}

#[test]
fn each_argument_rests_only_on_its_own_inputs() {
    let configuration = stack();
    let service = &configuration.blocks()[0];
    assert_eq!((service.address.as_str(), &service.lines), ("module.app.aws_ecs_service.main", &(4..=15)));
    let set = |name: &str| BTreeSet::from([name.to_owned()]);
    assert_eq!(service.arguments["desired_count"].deciding, set("var.env"));
    let network = &service.arguments["network_configuration"];
    assert_eq!(network.sources, set("data.terraform_remote_state.net.outputs.private"));
    assert_eq!((&network.resources, network.deciding.len()), (&set("module.db.aws_security_group.db"), 0));
    assert_eq!(service.arguments["load_balancer"].deciding, set("data.terraform_remote_state.net.outputs.rules"));
    assert!(service.existence.sources.is_empty());
}

#[test]
fn remote_state_takes_the_best_earlier_root_and_the_users_values() {
    let outputs = |value: Value| serde_json::from_value::<BTreeMap<String, Value>>(value).unwrap();
    let roots = [
        ("/a/network", json!({ "private": 1, "more": 2 })),
        ("/network/b", json!({ "private": 3 })),
        ("/net", json!({ "other": 4 })),
    ];
    let roots = roots.map(|(folder, value)| (Path::new(folder), outputs(value)));
    let known = |user: Value| {
        let mut state = stack().substitutes().remove(0);
        let known = state.take_known_outputs(roots.iter().map(|(folder, outputs)| (*folder, outputs)), &outputs(user));
        (Value::from(known.unwrap()), outline(&state.need))
    };
    assert_eq!(
        known(json!({})),
        (json!({ "private": 1, "more": 2 }), "{outputs: {rules: [{group: Any}; 0]}}".to_owned())
    );
    assert_eq!(known(json!({ "data.terraform_remote_state.net.outputs.private": 5 })).0["private"], 5);
}

#[test]
fn keys_are_invented_first_and_the_workspace_only_if_it_chooses() {
    let mut configuration =
        root("variable a {}\nvariable b {}\nvariable c { default = 1 }\nlocals { d = var.a[var.b] }");
    assert_eq!(unset(&configuration), ["var.b = Any"]);
    configuration.assume([("var.b".to_owned(), "dev".into())].into());
    assert_eq!(unset(&configuration), ["var.a = {dev: Any}"]);

    assert_eq!(unset(&root("locals { a = { qa = 1 }[terraform.workspace] }")), ["terraform.workspace = qa"]);
    for expression in ["\"a-${terraform.workspace}\"", "{ default = 1, qa = 2 }[terraform.workspace]"] {
        assert!(root(&format!("locals {{ a = {expression} }}")).unset().is_empty());
    }
}

#[test]
fn templates_and_the_names_of_files_are_read() {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in [("task.tpl", r#"{"cpu": ${size}, "image": "${app.image}"}"#), ("qa.yaml", "small: 1\n")] {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    let text = r#"variable env {}
variable tier {}
variable a {}
locals {
  task = templatefile("${path.module}/task.tpl", { size = var.a.size, app = var.a.app })
  size = yamldecode(file("${var.env}.yaml"))[var.tier]
}"#;
    let needs = |values| unset(&read_in(folder.path(), &[("", &[("main.tf", text)])], &values));
    assert_eq!(needs(json!({ "var.tier": "small" })), ["var.env = qa"]);
    assert_eq!(needs(json!({ "var.env": "qa" })), ["var.tier = small"]);
    assert_eq!(needs(json!({ "var.env": "qa", "var.tier": "small" })), ["var.a = {app: {image: Text}, size: Number}"]);
}

#[test]
fn calls_of_one_folder_share_their_substitutes_and_a_block_without_instances_is_unused() {
    let child = "variable on { default = false }\ndata external a { count = var.on ? 1 : 0 }\noutput o { value = data.external.a }";
    let caller = |is_on| {
        format!("module a1 {{}}\nmodule a2 {{ on = {is_on} }}\nlocals {{ a = try(module.a2.o[0].result.b, 1) }}")
    };
    for is_on in [false, true] {
        let child: &[_] = &[("main.tf", child)];
        let configuration = read(&[("", &[("main.tf", &caller(is_on))]), ("a1", child), ("a2", child)]);
        let [substitute] = &configuration.substitutes()[..] else { panic!() };
        assert_eq!((substitute.source.as_str(), substitute.is_used), ("module.a1.data.external.a", is_on));
        assert_eq!(outline(&substitute.need), "{result: {b: Any}}");
        assert_eq!(configuration.replaced().len(), usize::from(is_on));
    }
}

#[test]
fn a_cycle_is_left_for_terraform_to_report() {
    let configuration = root("variable x {}\nlocals {\na = [local.b.c, local.b.d, var.x]\nb = local.a\n}");
    assert_eq!(configuration.unset().len(), 1);
}

#[test]
fn a_name_that_other_resources_share_with_a_record_is_no_domain() {
    let text =
        "variable x {}\nresource aws_route53_record a { name = var.x }\nresource aws_ecs_cluster a { name = var.x }";
    assert_eq!(root(text).unset()[0].need.names, ["aws_ecs_cluster.name", "x"]);
}

#[test]
fn the_lookup_of_a_secrets_version_is_known_by_the_name_of_its_secret() {
    let text = r#"
        data "aws_secretsmanager_secret" "db" { name = "shop/db" }
        data "aws_secretsmanager_secret_version" "db" { secret_id = data.aws_secretsmanager_secret.db.id }
        resource "aws_secretsmanager_secret" "own" { name = "shop/own" }
        data "aws_secretsmanager_secret" "own" { arn = aws_secretsmanager_secret.own.arn }
        data "aws_secretsmanager_secret_version" "own" { secret_id = data.aws_secretsmanager_secret.own.id }
    "#;
    let lookups = read(&[("", &[("main.tf", text)])]).lookups();
    let ids: Vec<_> = lookups.iter().filter_map(|lookup| lookup.arguments.get("secret_id")).collect();
    assert_eq!(ids, ["*shop/db*", "*shop/own*"]);
}
