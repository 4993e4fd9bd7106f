//! The stored-only settings of Lambda, and the custom resources whose providers didn't run.

use drydock_kit::resources::{items, text};
use drydock_lambda::layers::is_foreign;
use serde_json::{Value, json};

use super::{Kind, Setting, Source};
use crate::{Account, Unreadable};

pub(super) const KINDS: &[Kind] = &[
    Kind {
        resource_type: "AWS::Lambda::Function",
        source: Source::Function(functions),
        id: "FunctionArn",
        name: "FunctionName",
        settings: &[
            Setting::at("Layers", "the function runs without the layers of other accounts"),
            Setting::at("KMSKeyArn", "the variables are encrypted with the cluster's own key"),
            Setting::at("SnapStart.ApplyOn", "no snapshot is taken or restored").unless(&["None"]),
            Setting::at("CodeSigningConfigArn", "no signature is verified"),
            Setting::at("ProvisionedConcurrencyConfigs", "no environment starts in advance"),
            Setting::at("UpdateRuntimeOn", "the runtime's version is that of its image").unless(&["Auto"]),
            Setting::at("FunctionUrlConfigs.AuthType", "signatures aren't verified, so the URL refuses all requests")
                .unless(&["NONE"]),
            Setting::at("OnFailure", "failed events aren't written to S3"),
        ],
    },
    Kind {
        resource_type: "AWS::Lambda::EventSourceMapping",
        source: Source::List { operation: "lambda:ListEventSourceMappings", field: "EventSourceMappings" },
        id: "EventSourceMappingArn",
        name: "UUID",
        settings: &[
            Setting::at("KMSKeyArn", "the filters aren't encrypted"),
            Setting::at("ParallelizationFactor", "each shard has one batch at a time").unless(&["1"]),
            Setting::at("MetricsConfig", "the mapping has no metrics"),
            Setting::at("ProvisionedPollerConfig", "the number of pollers doesn't change"),
        ],
    },
    Kind {
        resource_type: "AWS::CloudFormation::CustomResource",
        source: Source::Function(|account| Ok(simulated_resources(account))),
        id: "PhysicalResourceId",
        name: "LogicalResourceId",
        settings: &[Setting::resource("its provider's code didn't run on simulated agents")],
    },
];

/// Each function with the settings that other operations return. Layers and destinations that work are left out.
fn functions(account: &Account<'_>) -> Result<Vec<Value>, Unreadable> {
    let mut functions: Vec<Value> = account.list("lambda:ListFunctions", json!({}), "Functions")?;
    for function in &mut functions {
        let request = json!({ "FunctionName": function["FunctionName"] });
        for (operation, field) in [
            ("lambda:GetFunctionCodeSigningConfig", "CodeSigningConfigArn"),
            ("lambda:GetRuntimeManagementConfig", "UpdateRuntimeOn"),
            ("lambda:ListFunctionUrlConfigs", "FunctionUrlConfigs"),
            ("lambda:ListProvisionedConcurrencyConfigs", "ProvisionedConcurrencyConfigs"),
        ] {
            function[field] = account.read::<Value>(operation, &request)?[field].take();
        }
        let layers = items(&function["Layers"]).iter().map(|layer| text(&layer["Arn"]));
        function["Layers"] = layers.filter(|arn| is_foreign(account.query.scope, arn)).collect();
        let configs: Vec<Value> =
            account.list("lambda:ListFunctionEventInvokeConfigs", request, "FunctionEventInvokeConfigs")?;
        let destinations = configs.iter().map(|config| text(&config["DestinationConfig"]["OnFailure"]["Destination"]));
        function["OnFailure"] = destinations.filter(|arn| arn.contains(":s3:::")).collect();
    }
    Ok(functions)
}

fn simulated_resources(account: &Account<'_>) -> Vec<Value> {
    let resources = account.stacks().iter().flat_map(|stack| stack.resources.values());
    resources
        .filter(|resource| resource.is_simulated())
        .map(|resource| json!({ "PhysicalResourceId": resource.physical_id, "LogicalResourceId": resource.logical_id }))
        .collect()
}
