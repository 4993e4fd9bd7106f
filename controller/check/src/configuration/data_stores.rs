//! Settings of databases and caches that AWS refuses. Drydock accepts them, because they don't matter to a local server.

use drydock_cloudformation::Outline;
use drydock_cloudformation::proto::state::PlannedResource;
use drydock_kit::resources::text;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::templates::declared;
use crate::{Account, Consequence, Draft, Report, Rule, Unreadable, is_placeholder};

/// No engine takes these in a master user's password.
const REFUSED_CHARACTERS: [char; 3] = ['/', '"', '@'];
const RETIRED_CLASSES: [&str; 4] = ["db.m4.", "db.r4.", "db.t1.", "db.t2."];

pub(super) const GENERATED_PASSWORD: Rule = Rule {
    name: "generated-password",
    meaning: "A database's generated password may contain a character that RDS refuses.",
    consequence: Consequence::Refused,
    aws_errors: &["MasterUserPassword is not a valid password"],
};

pub(super) const RETIRED_CLASS: Rule = Rule {
    name: "retired-database-class",
    meaning: "A database has an instance class that RDS no longer offers for new instances.",
    consequence: Consequence::Refused,
    aws_errors: &["RDS does not support creating a DB instance with the following combination"],
};

pub(super) const LONE_FAILOVER: Rule = Rule {
    name: "failover-without-replica",
    meaning: "A replication group of ElastiCache has automatic failover, but only one node.",
    consequence: Consequence::Refused,
    aws_errors: &[],
};

#[derive(Deserialize)]
struct Instance {
    #[serde(rename = "DBInstanceArn")]
    arn: String,
    #[serde(rename = "DBInstanceIdentifier")]
    name: String,
    #[serde(rename = "DBInstanceClass", default)]
    class: String,
}

pub(super) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    for stack in account.stacks() {
        for planned in &stack.planned {
            let draft = match planned.r#type.as_str() {
                "AWS::RDS::DBCluster" | "AWS::RDS::DBInstance" => generated_password(account, stack, planned),
                "AWS::ElastiCache::ReplicationGroup" => lone_failover(account, stack, planned),
                _ => None,
            };
            if let Some(draft) = draft {
                report.add(draft);
            }
        }
    }
    for instance in account.list::<Instance>("rds:DescribeDBInstances", json!({}), "DBInstances")? {
        // Only a hint, because the offer depends on the region and the engine.
        if RETIRED_CLASSES.iter().any(|family| instance.class.starts_with(family)) {
            let resource = account.resource("AWS::RDS::DBInstance", &instance.arn, &instance.name);
            let draft = RETIRED_CLASS.hint(resource, format!("RDS has retired the class {}.", instance.class));
            report.add(draft.symptom("RDS refuses a new instance.").fix("Use a current class, such as db.t4g.micro."));
        }
    }
    Ok(())
}

fn lone_failover(account: &Account<'_>, stack: &Outline, group: &PlannedResource) -> Option<Draft> {
    let properties: Value = group.properties.parse().ok()?;
    let has_shards = ["NumNodeGroups", "NodeGroupConfiguration"].iter().any(|name| properties.get(name).is_some());
    let is_alone = text(&properties["NumCacheClusters"]) == "1" && !has_shards;
    (is_alone && text(&properties["AutomaticFailoverEnabled"]) == "true").then(|| {
        LONE_FAILOVER
            .would_fail(
                declared(account, stack, &group.logical_id, &group.r#type),
                "Automatic failover needs two nodes.",
            )
            .symptom("ElastiCache refuses the replication group.")
            .fix("Set NumCacheClusters to 2, or AutomaticFailoverEnabled to false.")
    })
}

/// The verdict follows from the secret's settings, because each deployment generates another password.
fn generated_password(account: &Account<'_>, stack: &Outline, database: &PlannedResource) -> Option<Draft> {
    let properties: Value = database.properties.parse().ok()?;
    // A cluster keeps the password of its instances.
    if database.r#type == "AWS::RDS::DBInstance" && properties.get("DBClusterIdentifier").is_some() {
        return None;
    }
    let reference = written_out(&properties["MasterUserPassword"])?;
    let (secret, field) = reference.strip_prefix("{{resolve:secretsmanager:${")?.strip_suffix("}}")?.split_once('}')?;
    let secret = stack.planned.iter().find(|planned| planned.logical_id == secret)?;
    let generator = &secret.properties.parse::<Value>().ok()?["GenerateSecretString"];
    let is_generated =
        generator.is_object() && field.split(':').nth(2).unwrap_or("") == text(&generator["GenerateStringKey"]);
    let excluded = generator.get("ExcludeCharacters").map_or(Some(""), Value::as_str)?;
    let has_punctuation = generator.get("ExcludePunctuation").is_none_or(|value| text(value) == "false");
    let possible: String = REFUSED_CHARACTERS.iter().filter(|letter| !excluded.contains(**letter)).collect();
    (is_generated && has_punctuation && !is_placeholder(excluded) && !possible.is_empty()).then(|| {
        let resource = declared(account, stack, &secret.logical_id, &secret.r#type);
        GENERATED_PASSWORD
            .would_fail(resource, "The generated password may contain a character that RDS refuses.")
            .symptom("Some deployments fail with \"The parameter MasterUserPassword is not a valid password\".")
            .evidence(format!("{} takes its master user's password from the secret.", database.logical_id))
            .fix(format!("Add {possible} to ExcludeCharacters."))
    })
}

/// A text that refers to resources, in the notation of `Fn::Sub`.
fn written_out(value: &Value) -> Option<String> {
    if let Some(name) = value["Ref"].as_str() {
        return Some(format!("${{{name}}}"));
    }
    if let Some(parts) = value["Fn::Join"][1].as_array() {
        let parts: Vec<String> = parts.iter().map(written_out).collect::<Option<_>>()?;
        return Some(parts.join(value["Fn::Join"][0].as_str()?));
    }
    value.as_str().or_else(|| value["Fn::Sub"].as_str()).map(str::to_owned)
}
