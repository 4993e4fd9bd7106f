//! The serverless types that become exactly one resource: applications, layers and tables.

use drydock_kit::Origin::Aws;
use serde_json::{Value, json};

use super::expansion::{Expansion, Source};
use super::function::MARK;
use super::values::{check_fields, compact, copied, hashed_id, if_set, is_set, or_default, require, tag_list};
use crate::placeholder::is_placeholder;
use crate::template::Problem;

pub(super) fn application(expansion: &mut Expansion<'_>, source: &Source) -> Result<(), Problem> {
    const PASSED: &str = "Parameters{} NotificationARNs[] TimeoutInMinutes";
    source.check(&[PASSED, "Location! Tags{}"])?;
    let location = &source.properties["Location"];
    if location.is_object() {
        let is_complete = is_set(&location["ApplicationId"]) && is_set(&location["SemanticVersion"]);
        require(is_complete, Aws, "'Location' must be a URL, or have an ApplicationId and a SemanticVersion.")?;
        // Only the Serverless Application Repository has this template, so the resource remains as an unsupported one.
        expansion.replace(source, &source.id, "Serverless::Application", source.properties.clone())?;
        return Ok(());
    }
    let stack = copied(&source.properties, PASSED, json!({ "TemplateURL": location, "Tags": source.tags(MARK)? }));
    let entry = expansion.add(source, &source.id, "CloudFormation::Stack", stack)?;
    *entry = copied(&source.attributes, "DependsOn", entry.take());
    Ok(())
}

pub(super) fn layer(expansion: &mut Expansion<'_>, source: &Source) -> Result<(), Problem> {
    const PASSED: &str = "Description LicenseInfo CompatibleArchitectures[] CompatibleRuntimes[]";
    source.check(&[PASSED, "ContentUri! LayerName RetentionPolicy PublishLambdaVersion"])?;
    let mut given = source.properties.clone();
    for name in ["LayerName", "LicenseInfo", "Description", "RetentionPolicy"] {
        given[name] = expansion.resolved(&given[name])?;
    }
    let given = compact(given);
    let retention =
        given.get("RetentionPolicy").map(|_| expansion.resolved_text(&given, "RetentionPolicy")).transpose()?;
    let policy = match retention.filter(|name| !is_placeholder(name)).map(|name| name.to_lowercase()).as_deref() {
        None => or_default(&source.attributes["DeletionPolicy"], "Retain"),
        Some("retain") => "Retain".into(),
        Some("delete") => "Delete".into(),
        Some(_) => {
            return Err(Problem::new(
                Aws,
                "'RetentionPolicy' must be one of the following options: ['Retain', 'Delete'].",
            ));
        }
    };

    // A new logical id for each change lets the deletion policy keep the old versions.
    let declaration =
        copied(&source.attributes, "Type Condition DependsOn UpdatePolicy", json!({ "Properties": given }));
    let id = hashed_id(&source.id, &json!({ source.id.as_str(): declaration }));
    let own = json!({
        "LayerName": or_default(&given["LayerName"], source.id.as_str()),
        "Content": expansion.archive(&given, "ContentUri")?,
    });
    let entry = expansion.add(source, &id, "Lambda::LayerVersion", copied(&given, PASSED, own))?;
    entry["DeletionPolicy"] = policy;
    *entry = copied(&source.attributes, "DependsOn", entry.take());
    expansion.aliases.insert(source.id.clone(), id);
    Ok(())
}

pub(super) fn table(expansion: &mut Expansion<'_>, source: &Source) -> Result<(), Problem> {
    const PASSED: &str = "PointInTimeRecoverySpecification ProvisionedThroughput{} SSESpecification{} TableName";
    source.check(&[PASSED, "PrimaryKey{} Tags{}"])?;
    let given = &source.properties;
    let key = or_default(&given["PrimaryKey"], json!({ "Name": "id", "Type": "String" }));
    check_fields(&copied(&key, "Name Type", Value::Null), "PrimaryKey", &["Name! Type!"])?;
    let key_type = match key["Type"].as_str() {
        Some("String") => "S",
        Some("Number") => "N",
        Some("Binary") => "B",
        _ => return Err(Problem::new(Aws, format!("Invalid 'Type' {}.", key["Type"]))),
    };
    let own = json!({
        "AttributeDefinitions": [{ "AttributeName": key["Name"], "AttributeType": key_type }],
        "KeySchema": [{ "AttributeName": key["Name"], "KeyType": "HASH" }],
        "BillingMode": (!is_set(&given["ProvisionedThroughput"])).then_some("PAY_PER_REQUEST"),
        "Tags": if_set(&given["Tags"]).map(tag_list),
    });
    expansion.replace(source, &source.id, "DynamoDB::Table", copied(given, PASSED, own))?;
    Ok(())
}
