//! Tests of the evaluator: what is certain about a value, and what is likely.

use serde_json::{Value, json};

use super::root;
use crate::Node;
use crate::guess::{Budget, Names};

/// Only locals and one template are known.
struct Locals(Node, Budget);

impl Names for Locals {
    fn budget(&self) -> &Budget {
        &self.1
    }

    fn named<'p>(&self, path: &'p [&'p str]) -> Option<(Value, &'p [&'p str])> {
        let ["local", name, rest @ ..] = path else { return None };
        Some((self.argument(&self.0, name)?, rest))
    }

    fn function(&self, name: &str, _: &[Value]) -> Option<Value> {
        (name == "file").then(|| r#"[{ "cpu": ${cpu}, "image": "${app.image}" }, ${more}]"#.into())
    }
}

fn likely(locals: &str) -> Value {
    let names = Locals(Node::read("main.tf", locals).unwrap(), Budget::default());
    names.argument(&names.0, "a").unwrap()
}

fn certain(locals: &str) -> Value {
    let configuration = root(&format!("locals {{\n{locals}\n}}"));
    configuration.facts[configuration.graph.find(0, "local.a").unwrap()].guess()
}

#[test]
fn known_values_are_computed_for_both_purposes() {
    for (expression, expected) in [
        (r#""${local.b.name}-${local.b["port"]}-${var.x}""#, json!("web-80-*")),
        (r#""%{ if local.b.port > 1 && !false }on%{ else }off%{ endif }""#, json!("on")),
        (
            r#"[var.x || true, var.x && true, var.x == "a", "a" != "b", local.b.port + 1]"#,
            json!([true, "*", "*", true, "*"]),
        ),
        (r#"[{ 80 = "a", 443 = "b" }[local.b.port], ["a", "b"].1, element(["a", "b"], 0)]"#, json!(["a", "b", "a"])),
        ("length(local.b)", json!(2)),
        (r#"[upper(trimspace(" a\n")), lower("A"), join("-", ["a", var.x, 1])]"#, json!(["A", "a", "a-*-1"])),
        (r#"[format("%s:%d/%v", "a", 1, var.x), format("%05d", 1), format("%s")]"#, json!(["a:1/*", "*", "*"])),
        (
            r#"[replace("a/b", "/", "-"), replace("a:T", "T", var.x), replace("a", "/a/", "b")]"#,
            json!(["a-b", "a:*", "*"]),
        ),
        (r#"[lookup(local.b, "port", 1), lookup(local.b, "cpu", 1), try(local.b.cpu, 2)]"#, json!([80, 1, 2])),
        (r#"[coalesce("", null, "a"), coalesce(var.x, "a"), try(var.x, "a")]"#, json!(["a", "*", "*"])),
        ("[merge([{ a = 1 }, { a = 2 }]...), concat([1], [2]), format(var.x...)]", json!([{ "a": 2 }, [1, 2], "*"])),
        (r#"[jsondecode("[1]"), yamldecode("a: 1"), jsondecode("["), uuid()]"#, json!([[1], { "a": 1 }, "*", "*"])),
        (r#"[var.x ? "a" : "b", [local.b][*].name]"#, json!(["*", "*"])),
    ] {
        let locals = format!("a = {expression}\nb = {{ name = \"web\", port = 80 }}");
        assert_eq!([certain(&locals), likely(&locals)], [expected.clone(), expected], "{expression}");
    }
}

#[test]
fn only_a_guess_takes_the_known_parts_for_the_whole() {
    for (expression, expected) in [
        ("merge(var.x, { a = 1 })", json!({ "a": 1 })),
        ("concat(var.x, [1])", json!([1])),
        ("keys({ for k, v in { a = 1, b = null } : k => v if v != null })", json!(["a"])),
        ("{ (var.x) = 1, b = 2 }", json!({ "*": 1, "b": 2 })),
        (r#"lookup({ a = 1, b = 2 }, var.x, 3)"#, json!(3)),
        (r#"{ a = 1 }.optional == null"#, json!(true)),
        (r#"[1] != null"#, json!(true)),
        (r#"lower("A-${var.x}")"#, json!("a-*")),
        (r#"[for name in ["b", "c", "a"] : upper(name) if name != "c"]"#, json!(["B", "A"])),
        (r#"{ for name, size in { a = 1, b = 1 } : size => name... if var.x }"#, json!({ "1": ["a", "b"] })),
        (r#"{ for name, app in var.x : name => "${app.image}:1" }"#, json!({ "*": "*:1" })),
        ("jsonencode([{ image = var.x }])", json!(r#"[{"image":"*"}]"#)),
        (r#"jsondecode(templatefile("a", { app = { image = "web" } }))"#, json!([{ "cpu": "*", "image": "web" }])),
    ] {
        let locals = format!("a = {expression}");
        assert_eq!([certain(&locals), likely(&locals)], [json!("*"), expected], "{expression}");
    }
}

#[test]
fn circles_and_values_that_keep_growing_are_unknown() {
    assert_eq!([certain("a = local.b\nb = local.a"), likely("a = local.b\nb = local.a")], ["*", "*"]);
    let seed = "x".repeat(2_000);
    for growth in ["replace(@, \"x\", @)", "\"${@}${@}\""] {
        let step = |index: usize| format!("b{} = {}\n", index + 1, growth.replace('@', &format!("local.b{index}")));
        let locals = format!("a = local.b16\nb0 = \"{seed}\"\n{}", String::from_iter((0..16).map(step)));
        for value in [certain(&locals), likely(&locals)] {
            assert!(value.as_str().unwrap().chars().all(|letter| letter == '*'), "{growth}");
        }
    }
    let shared = (0..14).fold(format!("\"{seed}\""), |inner, _| format!("[for b in [{inner}] : [b, b]]"));
    assert_eq!(likely(&format!("a = {shared}")), "*");
}
