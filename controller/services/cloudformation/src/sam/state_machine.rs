//! `AWS::Serverless::StateMachine`: the state machine, its role, and its version and alias.

use drydock_kit::Origin::Aws;
use serde_json::{Value, json};

use super::events::{self, Target};
use super::expansion::{Expansion, Source};
use super::roles::{Receiver, Role};
use super::values::{
    ascii, attribute, children, if_set, is_function, is_on, is_set, literal, or_default, reference, require, slot,
};
use crate::deferred::REFERENCE;
use crate::template::Problem;

const PROPERTIES: &str = "AutoPublishAlias Definition{} DefinitionSubstitutions{} DefinitionUri DeploymentPreference{} Events{} \
    Logging{} Name PermissionsBoundary Policies PropagateTags Role RolePath Tags{} Tracing{} Type UseAliasAsEventTarget";

pub(super) fn expand(expansion: &mut Expansion<'_>, source: &Source) -> Result<(), Problem> {
    source.check(&[PROPERTIES])?;
    let given = &source.properties;
    let tags = source.tags("stateMachine:createdBy")?;
    let role_id = format!("{}Role", source.id);
    let mut machine = json!({
        "DefinitionSubstitutions": if_set(&given["DefinitionSubstitutions"]),
        "LoggingConfiguration": given["Logging"],
        "RoleArn": or_default(&given["Role"], attribute(&role_id, "Arn")),
        "StateMachineName": given["Name"],
        "StateMachineType": given["Type"],
        "Tags": tags,
        "TracingConfiguration": given["Tracing"],
    });
    match (if_set(&given["Definition"]), is_set(&given["DefinitionUri"])) {
        (Some(definition), false) => add_definition(&mut machine, definition.clone())?,
        (None, true) => machine["DefinitionS3Location"] = expansion.object(given, "DefinitionUri")?,
        _ => return Err(Problem::new(Aws, "Specify either 'Definition' or 'DefinitionUri' property and not both.")),
    }
    expansion.replace(source, &source.id, "StepFunctions::StateMachine", machine)?;

    let mut role = Role::default();
    if is_set(&given["Role"]) {
        let message = "Specify either 'Role' or 'Policies' (but not both at the same time) or neither of them";
        require(!is_set(&given["Policies"]), Aws, message)?;
    } else {
        role.add_policies(expansion, source)?;
        if given["Tracing"]["Enabled"] == true {
            role.attach_tracing(expansion);
        }
        expansion.add(source, &role_id, "IAM::Role", role.properties(source, "states", &tags))?;
    }
    let alias = add_alias(expansion, source)?.filter(|_| is_on(&given["UseAliasAsEventTarget"]));
    let arn = reference(alias.as_deref().unwrap_or(&source.id));
    events::expand(expansion, source, &Target { kind: Receiver::StateMachine, name: arn.clone(), arn }, &mut role)
}

fn add_definition(machine: &mut Value, mut definition: Value) -> Result<(), Problem> {
    let mut substitutions = Vec::new();
    extract_substitutions(&mut definition, &mut substitutions);
    for (name, value) in substitutions {
        *slot(machine, &["DefinitionSubstitutions", &name])? = value;
    }
    // AWS indents by four spaces, which is twice as much as this text has.
    let text = ascii(&format!("{definition:#}"));
    let lines: Vec<String> = text.lines().map(|line| " ".repeat(line.len() - line.trim_start().len()) + line).collect();
    machine["DefinitionString"] = json!({ "Fn::Join": ["\n", lines] });
    Ok(())
}

/// Replaces functions and dynamic references with variables, because the definition becomes a text.
fn extract_substitutions(value: &mut Value, found: &mut Vec<(String, Value)>) {
    for child in children(value) {
        if is_function(child) || child.as_str().is_some_and(|text| text.starts_with(REFERENCE) && text.ends_with("}}"))
        {
            let name = format!("definition_substitution_{}", found.len() + 1);
            let original = std::mem::replace(child, format!("${{{name}}}").into());
            found.push((name, original));
        } else {
            extract_substitutions(child, found);
        }
    }
}

/// Returns the logical id of the alias.
fn add_alias(expansion: &mut Expansion<'_>, source: &Source) -> Result<Option<String>, Problem> {
    let given = &source.properties;
    if !is_set(&given["AutoPublishAlias"]) {
        for name in ["UseAliasAsEventTarget", "DeploymentPreference"] {
            require(
                !is_set(&given[name]),
                Aws,
                &format!("'{name}' requires 'AutoPublishAlias' property to be specified."),
            )?;
        }
        return Ok(None);
    }
    let version_id = format!("{}Version", source.id);
    let revision = attribute(&source.id, "StateMachineRevisionId");
    let version = json!({ "StateMachineArn": reference(&source.id), "StateMachineRevisionId": revision });
    let entry = expansion.add(source, &version_id, "StepFunctions::StateMachineVersion", version)?;
    for policy in ["DeletionPolicy", "UpdateReplacePolicy"] {
        entry[policy] = or_default(&entry[policy], "Retain");
    }
    let name = literal(given, "AutoPublishAlias")?;
    let mut preference = or_default(&given["DeploymentPreference"], json!({ "Type": "ALL_AT_ONCE" }));
    *slot(&mut preference, &["StateMachineVersionArn"])? = reference(&version_id);
    let id = format!("{}Alias{name}", source.id);
    expansion.add(
        source,
        &id,
        "StepFunctions::StateMachineAlias",
        json!({ "Name": name, "DeploymentPreference": preference }),
    )?;
    Ok(Some(id))
}
