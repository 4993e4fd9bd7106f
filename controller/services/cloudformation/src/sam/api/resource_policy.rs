//! Turns the lists of a `ResourcePolicy` into the statements of a REST API's policy.

use std::collections::BTreeSet;

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{entries, items, text};
use serde_json::{Value, json};

use super::definition::{Definition, method_pattern, path_pattern};
use crate::sam::expansion::Expansion;
use crate::sam::roles::POLICY_VERSION;
use crate::sam::values::{if_set, is_set, one_or_many, require};
use crate::template::Problem;

const POLICY: &str = "x-amazon-apigateway-policy";

pub(super) fn add(
    expansion: &Expansion<'_>,
    definition: &mut Definition,
    given: &Value,
    paths: &[String],
    stage: &Value,
) -> Result<(), Problem> {
    if !is_set(given) {
        return Ok(());
    }
    require(given.is_object(), Aws, "Property 'ResourcePolicy' should be a map.")?;
    let rules = rules(given)?;
    expansion.spend(&definition.body[POLICY])?;
    let mut statements = one_or_many(&definition.body[POLICY]["Statement"]).to_vec();
    for path in paths {
        let mut resources = Vec::new();
        for item in definition.path_items(path) {
            for (method, _) in entries(item) {
                let pattern = format!("execute-api:/${{__Stage__}}/{}{}", method_pattern(method), path_pattern(path));
                let resource = json!({ "Fn::Sub": [pattern, { "__Stage__": stage }] });
                expansion.spend(&resource)?;
                resources.push(resource);
            }
        }
        for mut statement in rules.iter().cloned() {
            statement["Action"] = "execute-api:Invoke".into();
            statement["Resource"] = resources.as_slice().into();
            expansion.spend(&statement)?;
            statements.push(statement);
        }
    }
    let custom = &given["CustomStatements"];
    // A function can stand for all statements, so it isn't put into a list without need.
    let all = if statements.is_empty() {
        custom.clone()
    } else {
        statements.extend_from_slice(one_or_many(custom));
        let mut seen = BTreeSet::new();
        statements.into_iter().filter(|statement| seen.insert(statement.to_string())).collect()
    };
    if is_set(&all) {
        definition.set(&[POLICY, "Version"], POLICY_VERSION.into())?;
        definition.set(&[POLICY, "Statement"], all)?;
    }
    Ok(())
}

/// The statements without their action and their resources.
fn rules(given: &Value) -> Result<Vec<Value>, Problem> {
    let mut rules = Vec::new();
    for (property, effect) in [("AwsAccountWhitelist", "Allow"), ("AwsAccountBlacklist", "Deny")] {
        if let Some(accounts) = if_set(&given[property]) {
            rules.push(json!({ "Effect": effect, "Principal": { "AWS": one_or_many(accounts) } }));
        }
    }
    let mut denials = Vec::new();
    for (property, operator) in [("IpRangeWhitelist", "NotIpAddress"), ("IpRangeBlacklist", "IpAddress")] {
        denials.extend(
            if_set(&given[property]).map(|ranges| json!({ operator: { "aws:SourceIp": one_or_many(ranges) } })),
        );
    }
    for (list, operator) in [("Blacklist", "StringEquals"), ("Whitelist", "StringNotEquals")] {
        let ids = one_or_many(&given[format!("SourceVpc{list}")]);
        require(
            ids.iter().all(Value::is_string),
            Aws,
            &format!("SourceVpc{list} must be a list of strings. Use IntrinsicVpc{list} instead."),
        )?;
        let mut keys = json!({});
        for (kind, prefix) in [("Vpc", "vpc-"), ("Vpce", "vpce-")] {
            let literals = ids.iter().filter(|id| text(id).starts_with(prefix));
            let all: Value = literals.chain(one_or_many(&given[format!("Intrinsic{kind}{list}")])).cloned().collect();
            if !items(&all).is_empty() {
                keys[format!("aws:Source{kind}")] = all;
            }
        }
        denials.extend(if_set(&keys).map(|keys| json!({ operator: keys })));
    }
    if !denials.is_empty() {
        rules.push(json!({ "Effect": "Allow", "Principal": "*" }));
    }
    rules.extend(denials.iter().map(|condition| json!({ "Effect": "Deny", "Principal": "*", "Condition": condition })));
    Ok(rules)
}
