//! Tests of the repairs that follow Terraform's errors.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use drydock_stand_ins::Shape;
use serde_json::json;

use super::{copy, root, setting};
use crate::edits::File;
use crate::repairs::original_offsets;
use crate::{Configuration, Diagnosis, Fault, Repair};

const FILE: &str = "/mirror/main.tf";

/// The error is about the last occurrence of `part` in the copy. Only `var.guess` is invented.
fn diagnose(configuration: &Configuration, part: &str, is_late: bool) -> Option<Diagnosis> {
    let edited = copy(configuration).remove("main.tf").unwrap();
    let start = edited.rfind(part).unwrap_or_else(|| panic!("{part} isn't in {edited}"));
    let fault = Fault { file: FILE.into(), edited, bytes: start..start + part.len(), is_late };
    configuration.diagnose(&fault, &|source| source == "var.guess")
}

fn stack(value: &str) -> String {
    format!(
        r#"variable "guess" {{}}
variable "known" {{ default = "a" }}
variable "blank" {{ default = "" }}
data "aws_region" "here" {{}}
data "aws_vpc" "main" {{}}
resource "aws_eip" "plain" {{}}
resource "aws_eip" "counted" {{ count = length(data.aws_vpc.main.tags) }}
resource "aws_lb" "main" {{
  {value}
}}
"#
    )
}

/// The line of the argument after each of a series of repairs, without the names of the locals.
fn mended(argument: &str, parts: &[&str]) -> Vec<String> {
    let (text, mut repairs) = (stack(argument), Vec::new());
    let mut lines = Vec::new();
    for part in parts {
        repairs.extend(diagnose(&root(&text).repaired(&repairs), part, false).unwrap().repairs);
        let edited = copy(&root(&text).repaired(&repairs)).remove("main.tf").unwrap();
        let line = edited.lines().nth(8).unwrap().trim().replace("local.drydock_repair_", "NEW");
        lines.push(
            line.replace(|letter: char| letter == '_' || ('1'..='9').contains(&letter), "").replace("NEW0", "NEW"),
        );
    }
    lines
}

#[test]
fn only_the_failing_part_gets_an_invented_value_and_its_surroundings_follow_if_that_fails() {
    assert_eq!(
        mended(r#"name = "a-${var.guess.b}""#, &[".b", ".b", ".b"]),
        [
            r#"name = "a-${try(var.guess.b, NEW)}""#,
            r#"name = try("a-${try(var.guess.b, NEW)}", NEW)"#,
            r#"name = [NEW, try("a-${try(var.guess.b, NEW)}", null)][0]"#
        ]
    );
    let not_null = "try([for drydockvalue in [var.guess] : drydockvalue if drydockvalue != null][0], NEW)";
    assert_eq!(mended(r#"name = "a-${var.guess}""#, &["var.guess"]), [format!(r#"name = "a-${{{not_null}}}""#)]);
    assert_eq!(mended("name = [upper(var.guess)]", &["var.guess"]), [format!("name = [try(upper({not_null}), NEW)]")]);
    assert_eq!(mended("name = var.guess", &["var.guess"]), ["name = [NEW, try(var.guess, null)][0]"]);
}

#[test]
fn an_error_is_found_on_a_line_that_was_edited() {
    let argument = r#"name = "${terraform.workspace}-${var.guess.b}-${terraform.workspace}""#;
    assert!(mended(argument, &[".b"])[0].starts_with("name = try(\"${local.drydockworkspace}"));
    assert!(
        mended(r#"name = "${terraform.workspace}-${var.guess.b}""#, &[".b"])[0].ends_with("${try(var.guess.b, NEW)}\"")
    );
}

#[test]
fn an_offset_is_exact_before_and_after_an_edit_and_covers_the_edit_inside_it() {
    let file = File::new("main.tf".to_owned(), "a\nbb(old)cc".to_owned(), 100);
    let offsets = [3, 7, 12].map(|offset| original_offsets(&file, "a\nbb(newest)cc", offset));
    assert_eq!(offsets, [Some(103..103), Some(105..108), Some(109..109)]);
}

#[test]
fn a_document_is_never_replaced_as_a_whole() {
    for name in ["container_definitions", "assume_role_policy"] {
        let configuration = root(&stack(&format!("{name} = jsonencode([var.guess, var.blank])")));
        let diagnosis = diagnose(&configuration, "jsonencode([var.guess, var.blank])", false).unwrap();
        assert_eq!(diagnosis, Diagnosis { is_mistake: false, repairs: Vec::new() });
    }
}

#[test]
fn an_error_is_a_mistake_unless_the_real_account_could_give_another_value() {
    for (value, is_late, expected) in [
        ("var.known", false, true),
        ("var.known", true, true),
        ("data.aws_region.here.name", false, true),
        ("aws_eip.plain.id", false, true),
        ("aws_eip.plain.id", true, false),
        ("aws_eip.counted[3].id", false, false),
        ("data.aws_vpc.main.id", false, false),
        ("var.guess", false, false),
    ] {
        let configuration = root(&stack(&format!("name = {value}")));
        assert_eq!(diagnose(&configuration, value, is_late).unwrap().is_mistake, expected, "{value} {is_late}");
    }
    assert!(!diagnose(&root(&stack("count = aws_eip.plain.id")), "aws_eip.plain.id", false).unwrap().is_mistake);
    assert_eq!(diagnose(&root(&stack("field = var.guess")), "field", false), None);
    assert_eq!(diagnose(&root(&stack("")), r#"resource "aws_lb" "main""#, false), None);
}

#[test]
fn a_misspelt_attribute_or_key_is_a_mistake_whatever_the_values_are() {
    for (value, part, is_spelling) in [
        ("data.aws_vpc.main.cidr", ".cidr", true),
        ("aws_eip.counted[0].address", ".address", true),
        (r#"templatefile("a", { image = var.guess })"#, "{ image = var.guess }", true),
        ("data.aws_vpc.main.tags.Team", ".Team", false),
        ("aws_eip.counted[7].id", "[7]", false),
        ("var.guess.field", ".field", false),
    ] {
        let diagnosis = diagnose(&root(&stack(&format!("name = {value}"))), part, false).unwrap();
        assert_eq!([diagnosis.is_mistake, diagnosis.repairs.is_empty()], [is_spelling; 2], "{value}");
    }
}

#[test]
fn an_empty_default_is_invented_unless_it_only_decides() {
    let text = stack("name = var.blank");
    let repairs = diagnose(&root(&text), "var.blank", false).unwrap().repairs;
    assert_eq!(repairs, [Repair::Variable("var.blank".to_owned())]);
    assert!(root(&text).repaired(&repairs).unset().iter().any(|unset| unset.source == "var.blank"));

    let value = r#"var.blank == "" ? var.known : "b""#;
    assert!(diagnose(&root(&stack(&format!("name = {value}"))), value, false).unwrap().is_mistake);
}

#[test]
fn a_repair_has_a_value_for_its_argument_and_casts_doubt_on_it() {
    let text = stack("idle_timeout = var.guess.seconds + 1");
    let repairs = diagnose(&root(&text), ".seconds", false).unwrap().repairs;
    let configuration = root(&text).repaired(&repairs);
    let [substitute] = &configuration.substitutes()[..] else { panic!() };
    assert_eq!((&*substitute.source, &substitute.need.shape), ("aws_lb.main:9:18", &Shape::Number));
    let block = configuration.blocks().iter().find(|block| block.address == "aws_lb.main").unwrap();
    assert!(block.arguments["idle_timeout"].deciding.contains(&substitute.source));
    let files = configuration.edited_files(setting(), &BTreeMap::from([(substitute.source.clone(), json!(60))]));
    assert!(files.values().any(|text| text.contains(r#"= jsondecode("60")"#)), "{files:?}");

    assert!(root(&text.replace("seconds", "minutes")).repaired(&repairs).substitutes().is_empty());
}

#[test]
fn the_count_of_any_block_has_its_prerequisites() {
    let text = "resource \"aws_eip\" \"a\" {}\ndata \"aws_vpc\" \"b\" {}\ndata \"aws_vpc\" \"c\" {\n  count = aws_eip.a.id == data.aws_vpc.b.id ? 1 : 0\n}\n";
    let expected = BTreeSet::from(["aws_eip.a".to_owned(), "data.aws_vpc.b".to_owned()]);
    assert_eq!(root(text).prerequisites(&[(FILE.into(), 4)]), expected);
    let circular = text.replace("\"a\" {}", "\"a\" { tags = data.aws_vpc.c[0].tags }");
    assert_eq!(root(&circular).prerequisites(&[(FILE.into(), 4)]), BTreeSet::from(["data.aws_vpc.b".to_owned()]));
    assert_eq!(root(text).address_at(Path::new(FILE), 4).as_deref(), Some("data.aws_vpc.c"));
}

#[test]
fn a_containers_variables_are_only_carried() {
    let containers = r#"[{ memory = var.known, environment = var.guess == "a" ? [] : [{ name = "A", value = "b" }] }]"#;
    for (value, is_carried) in [
        (format!("jsonencode({containers})"), true),
        (format!("jsonencode([{{ for k, v in {containers}[0] : k => v if v != null }}])"), true),
        (format!("jsondecode(jsonencode({containers}))"), false),
    ] {
        let configuration = root(&stack(&format!("name = {value}")));
        let inputs =
            &configuration.blocks().iter().find(|block| block.type_name == "aws_lb").unwrap().arguments["name"];
        assert!(inputs.sources.contains("var.known"), "{value}");
        assert_eq!(
            [inputs.carried.contains("var.guess"), !inputs.deciding.contains("var.guess")],
            [is_carried; 2],
            "{value}"
        );
    }
}
