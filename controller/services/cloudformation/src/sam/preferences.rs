//! A function's `DeploymentPreference`: a deployment group of CodeDeploy, and the application and the role that all groups share.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{items, text};
use serde_json::{Value, json};

use super::expansion::{Expansion, Source};
use super::function::Alias;
use super::roles::{managed_arn, trust};
use super::values::{
    attribute, branches, compact, if_set, is_no_value, is_off, is_on, is_set, or_default, reference, require, tag_list,
};
use crate::template::Problem;

const APPLICATION: &str = "ServerlessDeploymentApplication";
const ROLE: &str = "CodeDeployServiceRole";
const PREDEFINED: &str = "AllAtOnce Canary10Percent5Minutes Canary10Percent10Minutes Canary10Percent15Minutes \
    Canary10Percent30Minutes Linear10PercentEvery1Minute Linear10PercentEvery2Minutes Linear10PercentEvery3Minutes \
    Linear10PercentEvery10Minutes";

pub(super) fn add_group(expansion: &mut Expansion<'_>, source: &Source, alias: Option<&Alias>) -> Result<(), Problem> {
    let Some(given) = if_set(&source.properties["DeploymentPreference"]) else { return Ok(()) };
    if is_off(&looked_up(expansion, &given["Enabled"])?) {
        return Ok(());
    }
    require(is_set(&given["Type"]), Aws, "'DeploymentPreference' is missing required Property 'Type'")?;
    let hooks = &given["Hooks"];
    require(
        hooks.is_object() || hooks.is_null(),
        Aws,
        "'Hooks' property of 'DeploymentPreference' must be a dictionary",
    )?;
    let alias = alias.ok_or_else(|| {
        Problem::new(Aws, "'DeploymentPreference' requires AutoPublishAlias property to be specified.")
    })?;

    let is_conditional = is_on(&looked_up(expansion, &given["PassthroughCondition"])?);
    let mut owner = source.share();
    owner.attributes = json!({ "Condition": source.condition().filter(|_| is_conditional) });
    let mut config = looked_up(expansion, &given["Type"])?;
    complete_name(&mut config);
    let events = ["DEPLOYMENT_FAILURE", "DEPLOYMENT_STOP_ON_ALARM", "DEPLOYMENT_STOP_ON_REQUEST"];
    let group = json!({
        "AlarmConfiguration": alarms(&given["Alarms"])?,
        "ApplicationName": reference(APPLICATION),
        "AutoRollbackConfiguration": { "Enabled": true, "Events": events },
        "DeploymentConfigName": config,
        "DeploymentStyle": { "DeploymentType": "BLUE_GREEN", "DeploymentOption": "WITH_TRAFFIC_CONTROL" },
        "ServiceRoleArn": or_default(&given["Role"], attribute(ROLE, "Arn")),
        "Tags": source.propagated_tags().map(tag_list),
        "TriggerConfigurations": if_set(&given["TriggerConfigurations"]),
    });
    let id = format!("{}DeploymentGroup", source.id);
    expansion.add(&owner, &id, "CodeDeploy::DeploymentGroup", group)?;
    expansion.deployed.push((owner, !is_set(&given["Role"])));

    let update = compact(json!({
        "ApplicationName": reference(APPLICATION),
        "DeploymentGroupName": reference(&id),
        "BeforeAllowTrafficHook": hooks["PreTraffic"],
        "AfterAllowTrafficHook": hooks["PostTraffic"],
    }));
    if let Some(entry) = expansion.resources.get_mut(&alias.id) {
        entry["UpdatePolicy"] = json!({ "CodeDeployLambdaAliasUpdate": update });
    }
    Ok(())
}

/// A value that may come from a parameter or a mapping.
fn looked_up(expansion: &Expansion<'_>, value: &Value) -> Result<Value, Problem> {
    let value = expansion.resolved(value)?;
    let mapped = match items(&value["Fn::FindInMap"]) {
        [map, first, second] => expansion.original["Mappings"][text(map)][text(first)].get(text(second)),
        _ => None,
    };
    Ok(mapped.cloned().unwrap_or(value))
}

/// Gives the short name of a predefined configuration its prefix.
fn complete_name(config: &mut Value) {
    let name = text(config.get("Fn::Sub").unwrap_or(config));
    if config["Fn::If"].is_array() {
        branches(config).into_iter().for_each(complete_name);
    } else if PREDEFINED.split(' ').any(|known| known == name) {
        *config = json!({ "Fn::Sub": ["CodeDeployDefault.Lambda${ConfigName}", { "ConfigName": name }] });
    }
}

fn alarms(given: &Value) -> Result<Value, Problem> {
    if !is_set(given) || is_no_value(given) {
        return Ok(Value::Null);
    }
    let mut configuration = given.clone();
    for branch in branches(&mut configuration) {
        require(branch.is_array(), Aws, "Alarms must be a list")?;
        let alarms: Value = items(branch).iter().map(|name| json!({ "Name": name })).collect();
        let is_empty = items(branch).first().is_none_or(is_no_value);
        *branch = if is_empty { json!({}) } else { json!({ "Enabled": true, "Alarms": alarms }) };
    }
    Ok(configuration)
}

pub(super) fn add_shared(expansion: &mut Expansion<'_>) -> Result<(), Problem> {
    let deployed = std::mem::take(&mut expansion.deployed);
    let functions: Vec<&Source> = deployed.iter().map(|(function, _)| function).collect();
    let Some(mut owner) = expansion.shared(APPLICATION, "ServerlessCodeDeployCondition", &functions) else {
        return Ok(());
    };
    let application = json!({ "ComputePlatform": "Lambda", "Tags": owner.propagated_tags().map(tag_list) });
    expansion.add(&owner, APPLICATION, "CodeDeploy::Application", application)?;
    if deployed.iter().any(|(_, needs_role)| *needs_role) {
        let policy = managed_arn(expansion, "AWSCodeDeployRoleForLambda");
        let role = json!({ "AssumeRolePolicyDocument": trust("codedeploy"), "ManagedPolicyArns": [policy] });
        // As on AWS, this replaces a resource of the user that has the same id.
        ROLE.clone_into(&mut owner.id);
        expansion.add(&owner, ROLE, "IAM::Role", role)?;
    }
    Ok(())
}
