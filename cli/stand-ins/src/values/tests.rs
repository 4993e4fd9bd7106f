//! The values of each shape, without a cluster.

use std::collections::BTreeSet;

use regex::Regex;

use super::*;

fn need(shape: Shape) -> Need {
    Need { names: Vec::new(), shape }
}

fn list(item: Shape, length_min: usize) -> Shape {
    Shape::List { item: Box::new(need(item)), length_min }
}

fn object(fields: &[(&str, Shape)]) -> Shape {
    Shape::Object(fields.iter().map(|(key, shape)| ((*key).to_owned(), need(shape.clone()))).collect())
}

fn value(name: &str, shape: Shape) -> Value {
    plain_value("eu-west-2", "111122223333", &format!("var.{name}"), &need(shape))
}

#[test]
fn values_have_the_forms_that_validators_accept() {
    let table = [
        ("vpc_id", Shape::Any, r#"^"vpc-[0-9a-f]{17}"$"#),
        ("private_subnet_ids", Shape::Any, r#"^\[("subnet-[0-9a-f]{17}",?){3}\]$"#),
        ("private_subnet_ids", Shape::Text, r#"^"(subnet-[0-9a-f]{17},?){3}"$"#),
        ("security_group_ids", list(Shape::Text, 0), r#"^\["sg-[0-9a-f]{17}"\]$"#),
        ("azs", Shape::Joined(" ".into(), Box::new(need(Shape::Text))), r#"^"eu-west-2a eu-west-2b eu-west-2c"$"#),
        (
            "certificate_arn",
            Shape::Text,
            r#"^"arn:aws:acm:eu-west-2:111122223333:certificate/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"$"#,
        ),
        ("user_pool_id", Shape::Text, r#"^"eu-west-2_[0-9a-z]+"$"#),
        ("widget_arn", Shape::Text, r#"^"arn:aws:\w+:eu-west-2:111122223333:\w+"$"#),
        ("thumbprint", Shape::Text, r#"^"[0-9a-f]{40}"$"#),
        ("image_digest", Shape::Text, r#"^"sha256:[0-9a-f]{64}"$"#),
        ("db_password", Shape::Text, r#"^"[\w-]{16,30}"$"#),
        ("project", Shape::Text, r#"^"[a-z][a-z0-9]{3,7}"$"#),
        ("container_port", Shape::Text, r#"^"8080"$"#),
        ("container_port", Shape::Any, "^8080$"),
        ("anything", Shape::Number, "^1$"),
        ("enable_waf", Shape::Any, "^false$"),
        ("tags", Shape::Map(Box::new(need(Shape::Text))), r"^\{\}$"),
        ("domains", Shape::Map(Box::new(need(Shape::Text))), r#"^\{"dev":"\w+\.stand-in\.test"\}$"#),
        (
            "vpc",
            object(&[("id", Shape::Any), ("cidr", Shape::Any)]),
            r#"^\{("cidr":"172\.31\.0\.0/16",?|"id":"vpc-\w+",?){2}\}$"#,
        ),
        ("db", Shape::Json(Box::new(need(object(&[("port", Shape::Number)])))), r#"^"\{\\"port\\":5432\}"$"#),
    ];
    for (name, shape, form) in table {
        let text = value(name, shape).to_string();
        assert!(Regex::new(form).unwrap().is_match(&text), "{name}: {text}");
    }
}

#[test]
fn items_and_sources_get_different_values() {
    for name in [
        "subnet_cidrs",
        "vpc_cidrs",
        "allowed_cidrs",
        "subnet_ids",
        "domains",
        "account_ids",
        "ports",
        "names",
        "things",
    ] {
        let items = value(name, list(Shape::Any, 4));
        let different: BTreeSet<String> = items.as_array().unwrap().iter().map(text_of).collect();
        assert_eq!(different.len(), 4, "{items}");
    }
    for [left, right] in [["web_service_name", "api_service_name"], ["vpc_cidr", "peer_vpc_cidr"], ["az_a", "az_b"]] {
        assert_ne!(value(left, Shape::Text), value(right, Shape::Text));
    }
    assert_eq!(value("things", list(Shape::Any, usize::MAX)).as_array().unwrap().len(), ITEMS_MAX);
}

#[test]
fn a_choice_is_plausible_or_harmless() {
    let table = [
        ("env", json!(["prod", "staging", "dev"]), json!("dev")),
        ("deployment", json!(["production", "shop-staging"]), json!("shop-staging")),
        ("mode", json!(["", "prod", "beta"]), json!("beta")),
        ("region", json!(["us-east-1", "eu-west-2"]), json!("eu-west-2")),
        ("cpu", json!([256, 512, 1024]), json!(512)),
        ("Monitoring", json!(["true", "false"]), json!("false")),
        ("env", json!([]), json!("dev")),
    ];
    for (name, choices, expected) in table {
        assert_eq!(value(name, Shape::OneOf(choices.as_array().unwrap().clone())), expected, "{name}");
    }
}

#[test]
fn a_text_matches_its_pattern_and_keeps_the_mark_where_it_fits() {
    let table = [
        ("vpc_id", "^vpc-[0-9a-f]+$", true),
        ("DBPassword", "[a-zA-Z0-9]{8,41}", true),
        ("cluster", "arn:aws:ecs:.*", true),
        ("thing", r"^$|^arn:aws:iam::\d{12}:role/.+$", true),
        ("thing", "^(blue|green)$", false),
        ("code", "[A-Z]{3}-[0-9]{2,4}", false),
        ("network", r"(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})/(\d{1,2})", false),
    ];
    for (name, pattern, is_marked) in table {
        let text = text_of(&value(name, Shape::Matching(pattern.to_owned())));
        assert!(!text.is_empty() && Pattern::new(pattern).unwrap().matches(&text), "{pattern}: {text}");
        assert_eq!(is_placeholder(&text), is_marked, "{pattern}: {text}");
    }
    for pattern in ["(?=a)b", "(", "((a{1000}){1000}){1000}", "a^"] {
        assert_eq!(value("env", Shape::Matching(pattern.to_owned())), "dev");
    }
}

#[test]
fn fields_are_inventions_of_their_own_unless_the_user_sets_them() {
    let scope = Scope { region: "eu-west-2".into(), account: "111122223333".into() };
    let given = json!({ "state.outputs.env": "qa", "state.config": { "zones": ["a", "b"] } });
    let given = Given(serde_json::from_value(given).unwrap());
    let outputs = object(&[("env", Shape::Text), ("host", Shape::Text), ("port", Shape::Number)]);
    let (value, inventions) = invent(&scope, &given, &mut NoCluster, "state.outputs", &need(outputs));
    assert_eq!(value["env"], "qa");
    let listed: Vec<_> = inventions.iter().map(|one| (one.source.as_str(), &one.value, one.is_guess)).collect();
    assert_eq!(listed, [("state.outputs.host", &value["host"], false), ("state.outputs.port", &json!(8080), true)]);

    let joined = need(Shape::Joined(",".into(), Box::default()));
    assert_eq!(invent(&scope, &given, &mut NoCluster, "state.config.zones", &joined), (json!("a,b"), Vec::new()));
}
