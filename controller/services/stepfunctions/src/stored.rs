//! The stored-only settings of state machines.

use drydock_kit::stored::{Descriptions, Kind, Setting, Source, describe_each};
use drydock_kit::{Reader, Unreadable};
use serde_json::{Value, json};

pub(crate) const KINDS: &[Kind] = &[Kind {
    resource_type: "AWS::StepFunctions::StateMachine",
    source: Source::Function(machines),
    id: "stateMachineArn",
    name: "name",
    settings: &[
        Setting::at("definition", "it needs a feature that Drydock lacks, which StartExecution names"),
        Setting::at("encryptionConfiguration.kmsKeyId", "executions aren't encrypted with that key"),
    ],
}];

/// Only the machines that can't run keep their definitions.
fn machines(reader: &Reader<'_>) -> Descriptions {
    describe_each(reader, "stepfunctions:ListStateMachines", "stateMachines", |summary| {
        let request = json!({ "stateMachineArn": summary["stateMachineArn"] });
        let mut machine: Value = reader.read("stepfunctions:DescribeStateMachine", &request)?;
        if can_run(reader, &drydock_kit::resources::text(&machine["definition"]))? {
            machine["definition"] = Value::Null;
        }
        Ok(machine)
    })
}

/// Whether Drydock has all the features that a definition uses.
///
/// # Errors
/// The validation was refused.
pub fn can_run(reader: &Reader<'_>, definition: &str) -> Result<bool, Unreadable> {
    let request = json!({ "definition": definition, "severity": "WARNING" });
    let response: Value = reader.read("stepfunctions:ValidateStateMachineDefinition", &request)?;
    Ok(response["diagnostics"][0].is_null())
}
