//! The stored-only settings of Lambda.

use drydock_kit::Reader;
use drydock_kit::resources::{items, text};
use drydock_kit::stored::{Descriptions, Kind, Setting, Source};
use serde_json::{Value, json};

use crate::layers::is_foreign;

pub(crate) const KINDS: &[Kind] = &[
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
            Setting::at("KMSKeyArn", "the filters aren't encrypted with that key"),
            Setting::at("ParallelizationFactor", "each shard has one batch at a time").unless(&["1"]),
            Setting::at("MetricsConfig", "the mapping has no metrics"),
            Setting::at("ProvisionedPollerConfig", "the number of pollers doesn't change"),
        ],
    },
];

/// Each function with the settings that other operations return. Layers and destinations that work are left out.
fn functions(reader: &Reader<'_>) -> Descriptions {
    let mut functions: Vec<Value> = reader.list("lambda:ListFunctions", json!({}), "Functions")?;
    for function in &mut functions {
        let request = json!({ "FunctionName": function["FunctionName"] });
        for (operation, field) in [
            ("lambda:GetFunctionCodeSigningConfig", "CodeSigningConfigArn"),
            ("lambda:GetRuntimeManagementConfig", "UpdateRuntimeOn"),
            ("lambda:ListFunctionUrlConfigs", "FunctionUrlConfigs"),
            ("lambda:ListProvisionedConcurrencyConfigs", "ProvisionedConcurrencyConfigs"),
        ] {
            function[field] = reader.read::<Value>(operation, &request)?[field].take();
        }
        let layers = items(&function["Layers"]).iter().map(|layer| text(&layer["Arn"]));
        function["Layers"] = layers.filter(|arn| is_foreign(reader.query.scope, arn)).collect();
        let configs: Vec<Value> =
            reader.list("lambda:ListFunctionEventInvokeConfigs", request, "FunctionEventInvokeConfigs")?;
        let destinations = configs.iter().map(|config| text(&config["DestinationConfig"]["OnFailure"]["Destination"]));
        function["OnFailure"] = destinations.filter(|arn| arn.contains(":s3:::")).collect();
    }
    Ok(functions)
}
