//! The types in CloudFormation.

use drydock_kit::Origin::Gap;
use drydock_kit::resources::{Exceptions, ResourceType, Run, Step, camel, entries, text};
use drydock_kit::{AwsError, refused};
use serde_json::{Value, json};

use crate::{DEFINITION_OBJECT, VALUE_BYTES_MAX, versions};

const EXCEPTIONS: Exceptions =
    Exceptions { missing: "ActivityDoesNotExist ResourceNotFound StateMachineDoesNotExist", ..Exceptions::NONE };

pub(crate) const TYPES: &[ResourceType] = &EXCEPTIONS.with_types([
    ResourceType::new("AWS::StepFunctions::StateMachine", put_machine, |run| {
        run.remove("stepfunctions:DeleteStateMachine", json!({ "stateMachineArn": run.id() }))
    })
    .defaults(|run| run.defaults_of("stepfunctions:CreateStateMachine", "", Value::Null))
    .named("StateMachineName", 80)
    .read(read_machine),
    ResourceType::new("AWS::StepFunctions::Activity", put_activity, |run| {
        run.remove("stepfunctions:DeleteActivity", json!({ "activityArn": run.id() }))
    }),
    ResourceType::new("AWS::StepFunctions::StateMachineVersion", put_version, |run| {
        run.remove("stepfunctions:DeleteStateMachineVersion", json!({ "stateMachineVersionArn": run.id() }))
    }),
    ResourceType::new("AWS::StepFunctions::StateMachineAlias", put_alias, |run| {
        run.remove("stepfunctions:DeleteStateMachineAlias", json!({ "stateMachineAliasArn": run.id() }))
    })
    .named("Name", 80),
]);

fn retag(run: &Run<'_>) -> Step {
    let tag = ["stepfunctions:TagResource", "tags"];
    let untag = ["stepfunctions:UntagResource", "tagKeys"];
    run.retag(&json!({ "resourceArn": run.id() }), tag, untag, Some(["key", "value"]))
}

/// Fills in the `DefinitionSubstitutions` of a stack.
///
/// # Errors
/// The result is too large.
pub fn substitute(mut definition: String, substitutions: &Value) -> Result<String, AwsError> {
    for (name, value) in entries(substitutions) {
        let placeholder = format!("${{{name}}}");
        let value = text(value);
        if definition.len() + definition.matches(&placeholder).count() * value.len() > 2 * VALUE_BYTES_MAX {
            return Err(refused(Gap, "InvalidDefinition", "The definition is too large."));
        }
        definition = definition.replace(&placeholder, &value);
    }
    Ok(definition)
}

fn read_machine(run: &Run<'_>) -> Step<Value> {
    let machine = run.read("stepfunctions:DescribeStateMachine", &json!({ "stateMachineArn": run.id() }), "")?;
    let mut actual = json!({ "RoleArn": machine["roleArn"] });
    // With substitutions, the stored definition never equals the template's.
    if !run.has("DefinitionSubstitutions") {
        actual["Definition"] = machine["definition"].clone();
        actual["DefinitionString"] = machine["definition"].clone();
    }
    Ok(actual)
}

fn put_machine(run: &Run<'_>) -> Step {
    let substitutions = run.get("DefinitionSubstitutions");
    let given = if run.has("Definition") { run.get("Definition").clone() } else { run.or("DefinitionString", "{}") };
    let definition = substitute(text(&given), substitutions)?;
    let name = run.name;
    let arn = run.arn("states", &format!("stateMachine:{name}"));
    let mut request = camel(&run.request(
        "RoleArn LoggingConfiguration TracingConfiguration EncryptionConfiguration",
        json!({ "Definition": definition }),
    ));
    if run.has("DefinitionS3Location") {
        let location = run.get("DefinitionS3Location");
        request[DEFINITION_OBJECT] = json!({ "Bucket": location["Bucket"], "Key": location["Key"], "Version": location["Version"], "Substitutions": substitutions });
    }
    let response = if run.is_new() {
        (request["name"], request["type"]) = (name.into(), run.or("StateMachineType", "STANDARD"));
        run.refuse_existing(|| run.read("stepfunctions:DescribeStateMachine", &json!({ "stateMachineArn": arn }), ""))?;
        run.call("stepfunctions:CreateStateMachine", request)?
    } else {
        request["stateMachineArn"] = arn.as_str().into();
        run.call("stepfunctions:UpdateStateMachine", request)?
    };
    run.created(arn, "Arn");
    run.set("Name", name);
    run.set("StateMachineRevisionId", response["revisionId"].as_str().unwrap_or(versions::FIRST_REVISION));
    retag(run)
}

fn put_activity(run: &Run<'_>) -> Step {
    if run.is_new() {
        run.created(run.call("stepfunctions:CreateActivity", camel(&run.request("Name EncryptionConfiguration", json!({}))))?["activityArn"].take(), "Arn");
    }
    run.set("Name", run.get("Name").clone());
    retag(run)
}

fn put_version(run: &Run<'_>) -> Step {
    if run.is_new() {
        let revision = json!({ "RevisionId": run.get("StateMachineRevisionId") });
        let request = camel(&run.request("StateMachineArn Description", revision));
        run.created(
            run.call("stepfunctions:PublishStateMachineVersion", request)?["stateMachineVersionArn"].take(),
            "Arn",
        );
    }
    Ok(())
}

fn put_alias(run: &Run<'_>) -> Step {
    let mut request = camel(&run.request("RoutingConfiguration", json!({ "Description": run.or("Description", "") })));
    // Every type of deployment moves all executions at once.
    if let Some(version) = run.get("DeploymentPreference").get("StateMachineVersionArn") {
        request["routingConfiguration"] = json!([{ "stateMachineVersionArn": version, "weight": 100 }]);
    }
    if run.is_new() {
        request["name"] = run.name.into();
        run.created(run.call("stepfunctions:CreateStateMachineAlias", request)?["stateMachineAliasArn"].take(), "Arn");
    } else {
        request["stateMachineAliasArn"] = json!(run.id());
        run.call("stepfunctions:UpdateStateMachineAlias", request)?;
    }
    Ok(())
}
