//! Connectors, which grant one resource the permissions to read or write another. AWS's table has a profile for each pair of types.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::resources::{entries, items, text};
use serde_json::{Value, json};

use super::expansion::{Expansion, Source};
use super::roles::POLICY_VERSION;
use super::values::{
    add_dependency, children, copied, if_set, is_set, lacks, literal, one_or_many, reference, referenced_id, require,
    slot,
};
use super::{TYPE_PREFIX, tables};
use crate::template::Problem;

/// Each connector searches all resources, so the transform gives up beyond this many. A template can have only half as many.
const RESOURCES_MAX: usize = 1_000;

/// Takes the attribute `Connectors` from all resources.
pub(super) fn embedded(expansion: &mut Expansion<'_>) -> Result<Vec<Source>, Problem> {
    for resource in expansion.resources.values_mut().filter_map(Value::as_object_mut) {
        resource.remove("Connectors");
    }
    let mut connectors = Vec::new();
    for (owner, resource) in entries(&expansion.original["Resources"]) {
        let Some(all) = resource.get("Connectors") else { continue };
        require(all.is_object(), Aws, "Attribute 'Connectors' should be a map.")
            .map_err(|problem| super::expansion::blame(owner, owner, problem))?;
        for (name, entry) in entries(all) {
            let mut connector = Source::new(&format!("{owner}{name}"), owner, entry);
            complete(expansion, &mut connector)
                .map_err(|problem| connector.blame(problem.within(name).within("Connectors")))?;
            connectors.push(connector);
        }
    }
    Ok(connectors)
}

/// Gives an embedded connector its type and its source.
fn complete(expansion: &Expansion<'_>, connector: &mut Source) -> Result<(), Problem> {
    let is_taken = expansion.resources.contains_key(&connector.id);
    require(!is_taken, Aws, "A resource with that id already exists within this template.")?;
    connector.attributes["Type"] = format!("{TYPE_PREFIX}Connector").into();
    let mut source =
        connector.properties.as_object_mut().and_then(|given| given.remove("SourceReference")).unwrap_or_default();
    require(source.get("Id").is_none(), Aws, "'Id' shouldn't be defined in 'SourceReference'.")?;
    *slot(&mut source, &["Id"])? = connector.origin.as_str().into();
    *slot(&mut connector.properties, &["Source"])? = source;
    Ok(())
}

pub(super) fn expand(expansion: &mut Expansion<'_>, connector: &Source) -> Result<(), Problem> {
    connector.check(&["Source{}! Destination! Permissions[]!"])?;
    let given = &connector.properties;
    require(is_set(&given["Destination"]), Aws, "'Destination' is an empty list")?;
    let mut ids = Vec::new();
    for (index, destination) in one_or_many(&given["Destination"]).iter().enumerate() {
        require(expansion.resources.len() <= RESOURCES_MAX, Aws, "The template has too many resources.")?;
        let ends = json!({
            "Source": describe(expansion, &given["Source"], destination)?,
            "Destination": describe(expansion, destination, &given["Source"])?,
        });
        let suffix = if given["Destination"].is_array() { format!("Destination{index}") } else { String::new() };
        ids.extend(connect(expansion, connector, &ends, &suffix)?);
    }
    for resource in expansion.resources.values_mut() {
        let dependencies = one_or_many(&resource["DependsOn"]);
        if dependencies.iter().any(|id| *id == connector.id) {
            let others = dependencies.iter().filter(|id| **id != connector.id && !ids.contains(&text(id))).cloned();
            let replaced: Value = others.chain(ids.iter().map(|id| Value::from(id.as_str()))).collect();
            resource["DependsOn"] = replaced;
        }
    }
    Ok(())
}

/// One end of a connector in its explicit form, with `Type`, `Arn`, `RoleName` and so on.
fn describe(expansion: &Expansion<'_>, given: &Value, other: &Value) -> Result<Value, Problem> {
    let is_explicit = entries(given).any(|(name, _)| name != "Id" && name != "Qualifier");
    let message = "Must provide 'Id' (with optional 'Qualifier') or a supported combination of other properties.";
    require(is_explicit == given.get("Id").is_none(), Aws, message)?;
    if is_explicit {
        let type_name = match literal(given, "Type")? {
            "AWS::Serverless::Api" => "AWS::ApiGateway::RestApi",
            "AWS::Serverless::Function" => "AWS::Lambda::Function",
            "AWS::Serverless::HttpApi" => "AWS::ApiGatewayV2::Api",
            "AWS::Serverless::SimpleTable" => "AWS::DynamoDB::Table",
            "AWS::Serverless::StateMachine" => "AWS::StepFunctions::StateMachine",
            ordinary => ordinary,
        };
        return Ok(copied(given, "Arn Name Qualifier QueueUrl ResourceId RoleName", json!({ "Type": type_name })));
    }
    let id = literal(given, "Id")?;
    let resource = expansion
        .resources
        .get(id)
        .ok_or_else(|| Problem::new(Aws, format!("Unable to find resource with logical ID '{id}'.")))?;
    let type_name = text(&resource["Type"]);
    lacks(type_name.starts_with(TYPE_PREFIX), &format!("Drydock doesn't support connectors for {type_name}."))?;
    // A type that isn't in the table has no profile either, which is reported later.
    let mut description = tables::connector_end(&type_name).unwrap_or_default();
    fill(&mut description, &json!({ "logicalId": id }))?;
    let properties = &resource["Properties"];
    let is_other = |target: &&Value| {
        target["Arn"] == other["Arn"] || referenced_id(&target["Arn"]).is_some_and(|id| other["Id"] == id)
    };
    let role = match description["Inputs"]["Role"].as_str() {
        Some(property) => properties.get(property),
        // A rule has a role for each target.
        None => items(&properties["Targets"]).iter().find(is_other).map(|target| &target["RoleArn"]),
    };
    let outputs = &description["Outputs"];
    let own = json!({
        "Id": id,
        "Type": type_name,
        "Qualifier": given.get("Qualifier").or(outputs.get("Qualifier")),
        "QueueUrl": outputs["Url"],
        "ResourceId": outputs["Id"],
        "RoleName": role.and_then(referenced_id).map(reference),
    });
    Ok(copied(outputs, "Arn Name", own))
}

/// Replaces the table's variables, such as `%{Source.Arn}`.
fn fill(value: &mut Value, known: &Value) -> Result<(), Problem> {
    let Some(original) = value.as_str().map(str::to_owned) else {
        return children(value).into_iter().try_for_each(|child| fill(child, known));
    };
    let mut pattern = original.clone();
    let mut variables = json!({});
    for (name, _) in original.split("%{").skip(1).filter_map(|rest| rest.split_once('}')) {
        let replacement = name.split('.').fold(known, |structure, field| &structure[field]);
        require(!replacement.is_null(), Aws, &format!("{name} is missing."))?;
        let mark = format!("%{{{name}}}");
        if original == mark {
            value.clone_from(replacement);
            return Ok(());
        }
        let variable = name.replace('.', "");
        pattern = pattern.replace(&mark, &format!("${{{variable}}}"));
        variables[variable] = replacement.clone();
    }
    if is_set(&variables) {
        *value = json!({ "Fn::Sub": [pattern, variables] });
    } else if pattern.contains("${") {
        *value = json!({ "Fn::Sub": pattern });
    }
    Ok(())
}

/// The profile for two ends, with only the `AccessCategories` that the connector asks for.
fn profile(ends: &Value, permissions: &[Value]) -> Result<Value, Problem> {
    let from = text(&ends["Source"]["Type"]);
    let to = text(&ends["Destination"]["Type"]);
    let mut profile = tables::connector(&from, &to).ok_or_else(|| {
        Problem::new(
            Gap,
            format!("Unable to create connector from {from} to {to}; it's not supported or the template is invalid."),
        )
    })?;
    let are_known = permissions.iter().all(|name| profile["AccessCategories"].get(text(name)).is_some());
    let is_asked_for = |names: &Value| items(names).iter().all(|name| permissions.contains(name));
    let are_complete = profile.get("ValidAccessCategories").is_none_or(|sets| items(sets).iter().any(is_asked_for));
    let message = format!("Unsupported 'Permissions' provided for connector from {from} to {to}.");
    require(!permissions.is_empty() && are_known && are_complete, Aws, &message)?;
    fill(&mut profile, ends)?;
    if let Some(categories) = profile["AccessCategories"].as_object_mut() {
        categories.retain(|name, _| permissions.contains(&name.as_str().into()));
    }
    Ok(profile)
}

/// Adds the policy or the permissions for one destination, and returns their logical ids.
fn connect(
    expansion: &mut Expansion<'_>,
    connector: &Source,
    ends: &Value,
    suffix: &str,
) -> Result<Vec<String>, Problem> {
    let profile = profile(ends, items(&connector.properties["Permissions"]))?;
    let side = if profile["SourcePolicy"] == true { "Source" } else { "Destination" };
    let holder = |field: &str| {
        if_set(&ends[side][field])
            .ok_or_else(|| Problem::new(Aws, format!("Unable to get the {field} of the '{side}' resource.")))
    };
    let categories = &profile["AccessCategories"];
    let statements: Vec<&Value> = entries(categories).flat_map(|(_, category)| items(&category["Statement"])).collect();
    let policy = |field: &str, holder: &Value| json!({ field: [holder], "PolicyDocument": { "Version": POLICY_VERSION, "Statement": statements } });
    let (kind, resources) = match profile["Type"].as_str() {
        Some("AWS_IAM_ROLE_MANAGED_POLICY") => {
            ("IAM::ManagedPolicy", json!({ "Policy": policy("Roles", holder("RoleName")?) }))
        }
        Some("AWS_SQS_QUEUE_POLICY") => {
            ("SQS::QueuePolicy", json!({ "QueuePolicy": policy("Queues", holder("QueueUrl")?) }))
        }
        Some("AWS_SNS_TOPIC_POLICY") => {
            ("SNS::TopicPolicy", json!({ "TopicPolicy": policy("Topics", holder("Arn")?) }))
        }
        _ => {
            let mut permissions = json!({});
            for (name, category) in entries(categories) {
                let function = json!({ "FunctionName": holder("Arn")? });
                permissions[format!("{name}LambdaPermission")] =
                    copied(category, "Action Principal SourceAccount SourceArn", function);
            }
            ("Lambda::Permission", permissions)
        }
    };
    let declared = &expansion.original["Resources"];
    let type_of = |end: &Value| json!({ "Type": declared[text(&end["Id"])].get("Type").unwrap_or(&end["Type"]) });
    let note = json!({ "Source": type_of(&ends["Source"]), "Destination": type_of(&ends["Destination"]) });
    let mut ids = Vec::new();
    for (noun, properties) in entries(&resources) {
        let id = format!("{}{noun}{suffix}", connector.id);
        let entry = expansion.replace(connector, &id, kind, properties.clone())?;
        *slot(entry, &["Metadata", "aws:sam:connectors"])? = json!({ connector.id.as_str(): note });
        if let Some(resource) = dependent(expansion, &profile, ends) {
            add_dependency(resource, &id)?;
        }
        ids.push(id);
    }
    Ok(ids)
}

/// The resource whose creation fails without the policy.
fn dependent<'a>(expansion: &'a mut Expansion<'_>, profile: &Value, ends: &Value) -> Option<&'a mut Value> {
    let source = ends["Source"]["Id"].as_str()?;
    if profile.get("DependedBy")? == "SOURCE" {
        return expansion.resources.get_mut(source);
    }
    let function = ends["Destination"]["Id"].as_str()?;
    expansion.resources.values_mut().find(|resource| {
        resource["Type"] == "AWS::Lambda::EventSourceMapping"
            && referenced_id(&resource["Properties"]["EventSourceArn"]) == Some(source)
            && referenced_id(&resource["Properties"]["FunctionName"]) == Some(function)
    })
}
