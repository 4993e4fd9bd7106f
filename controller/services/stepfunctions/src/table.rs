//! The table of state machines and activities, and their CloudFormation types.

use drydock_kit::resources::{ResourceType, Run, Step, camel, entries, text};
use drydock_kit::table::rows::{self, set};
use drydock_kit::table::{
    Answered, Does, Endpoint, Extra, Kind, Members, Operation, Pages, Records, Table, Tagging, WHOLE,
};
use drydock_kit::{AwsError, Protocol, Query, SCHEMA_KEPT_DATA, refused};
use serde_json::{Value, json};

use crate::{VALUE_BYTES_MAX, calls, definition, executions};

pub(crate) const MACHINE: &str = "state machine";
pub(crate) const ACTIVITY: &str = "activity";
const INVALID: &str = "ValidationException";
/// A field for stacks: the `Bucket`, the `Key` and the `Substitutions` of a definition in S3. The shell replaces it with the definition.
pub const DEFINITION_OBJECT: &str = "DrydockDefinitionObject";
const EXTRAS: &[Extra] = &[(DEFINITION_OBJECT, Value::is_object)];

pub(crate) static TABLE: Table = Table {
    name: "stepfunctions",
    title: "Step Functions",
    endpoint: Endpoint::new(&[Protocol::Json10], "states", "AWSStepFunctions."),
    kinds: &[
        Kind {
            name: MACHINE,
            key: &["stateMachineArn"],
            made: r#"{ "creationDate": "{now}", "status": "ACTIVE" }"#,
            defaults: r#"{
                "type": "STANDARD", "loggingConfiguration": { "level": "OFF", "includeExecutionData": false },
                "tracingConfiguration": { "enabled": false }, "encryptionConfiguration": { "type": "AWS_OWNED_KEY" }
            }"#,
            changed: r#"{ "updateDate": "{now}" }"#,
            needs: &["definition", "roleArn"],
            arn: "stateMachineArn",
            makes_calls: true,
            missing: ("StateMachineDoesNotExist", "State Machine Does Not Exist: '{key}'"),
            exists: ("StateMachineAlreadyExists", "State Machine Already Exists: '{stateMachineArn}'"),
            acts: true,
            promises: "see [Step Functions](../services/step-functions.md)",
            ..Kind::PLAIN
        },
        Kind {
            name: ACTIVITY,
            key: &["activityArn"],
            made: r#"{ "creationDate": "{now}" }"#,
            arn: "activityArn",
            missing: ("ActivityDoesNotExist", "Activity Does Not Exist: '{key}'"),
            exists: ("ActivityAlreadyExists", "Activity Already Exists: '{activityArn}'"),
            acts: true,
            promises: "see [Step Functions](../services/step-functions.md)",
            ..Kind::PLAIN
        },
    ],
    operations: &[
        Operation::added("CreateStateMachine", Does::Ensure, MACHINE, WHOLE)
            .extended(EXTRAS)
            .screened(screen)
            .prepared(|records, given| add_arn(records, given, "stateMachine")),
        Operation::added("UpdateStateMachine", Does::Change, MACHINE, WHOLE).extended(EXTRAS).screened(screen),
        Operation::added("DeleteStateMachine", Does::Forget, MACHINE, "{}").then(executions::machine_deleted),
        Operation::new("DescribeStateMachine", Does::Get, MACHINE, WHOLE),
        Operation::new("ListStateMachines", Does::List, MACHINE, r#"{ "stateMachines": ["{*}"] }"#),
        Operation::new("ListStateMachineVersions", Does::Get, MACHINE, r#"{ "stateMachineVersions": [] }"#),
        Operation::new("ValidateStateMachineDefinition", Does::Answer(validate), MACHINE, "{}"),
        Operation::added("StartExecution", Does::Apply(executions::start), MACHINE, "{}").screened(screen_start),
        Operation::new("StartSyncExecution", Does::Apply(executions::start_express), MACHINE, "{}")
            .since(SCHEMA_KEPT_DATA, None)
            .screened(screen_start),
        Operation::added("StopExecution", Does::Apply(executions::stop), MACHINE, "{}"),
        Operation::new("DescribeExecution", Does::Answer(executions::describe), MACHINE, "{}"),
        Operation::new("DescribeStateMachineForExecution", Does::Answer(executions::describe_machine), MACHINE, "{}"),
        Operation::new("ListExecutions", Does::Answer(executions::list), MACHINE, "{}"),
        Operation::new("GetExecutionHistory", Does::Answer(executions::history), MACHINE, "{}"),
        Operation::added("SendTaskSuccess", Does::Apply(calls::send_success), MACHINE, "{}"),
        Operation::added("SendTaskFailure", Does::Apply(calls::send_failure), MACHINE, "{}"),
        Operation::added("SendTaskHeartbeat", Does::Apply(calls::send_heartbeat), MACHINE, "{}"),
        Operation::added("CreateActivity", Does::Ensure, ACTIVITY, WHOLE)
            .prepared(|records, given| add_arn(records, given, ACTIVITY)),
        Operation::added("DeleteActivity", Does::Forget, ACTIVITY, "{}"),
        Operation::new("DescribeActivity", Does::Get, ACTIVITY, WHOLE),
        Operation::new("ListActivities", Does::List, ACTIVITY, r#"{ "activities": ["{*}"] }"#),
        Operation::added("GetActivityTask", Does::Apply(calls::take_task), ACTIVITY, "{}"),
        Operation::new("ListTagsForResource", Does::ListTags, "", r#"{ "tags": "{tags}" }"#),
        Operation::added("TagResource", Does::Tag, "", "{}"),
        Operation::added("UntagResource", Does::Untag, "", "{}"),
    ],
    tagging: Tagging {
        arn: "resourceArn",
        pair: Some(("key", "value")),
        keys: "tagKeys",
        missing: ("ResourceNotFound", "Resource not found: '{arn}'"),
    },
    pages: Pages { size: "maxResults", from: "nextToken", next: "nextToken" },
    invalid: INVALID,
    limit: "StateMachineLimitExceeded",
};

pub(crate) const TYPES: &[ResourceType] = &[
    ResourceType::new("AWS::StepFunctions::StateMachine", put_machine, |run| {
        run.remove("stepfunctions:DeleteStateMachine", json!({ "stateMachineArn": run.id() }))
    })
    .named("StateMachineName", 80)
    .read(read_machine),
    ResourceType::new("AWS::StepFunctions::Activity", put_activity, |run| {
        run.remove("stepfunctions:DeleteActivity", json!({ "activityArn": run.id() }))
    }),
];

pub(crate) fn check_name(name: &str) -> Result<(), AwsError> {
    let is_forbidden =
        |letter: char| letter.is_whitespace() || letter.is_control() || "<>{}[]?*\"#%\\^|~`$&,;:/".contains(letter);
    let is_valid = (1..=80).contains(&name.chars().count()) && !name.contains(is_forbidden);
    if is_valid { Ok(()) } else { Err(refused("InvalidName", format!("Invalid Name: '{name:.100}'"))) }
}

fn add_arn(records: &Records<'_>, given: &mut Members, noun: &str) -> Result<(), AwsError> {
    check_name(rows::text(given, "name"))?;
    let arn =
        records.filling(&[&*given]).text(&format!("arn:{{partition}}:states:{{region}}:{{account}}:{noun}:{{name}}"));
    given.insert(format!("{noun}Arn"), arn.into());
    Ok(())
}

/// A machine that needs a missing feature is stored, so that its stack deploys, but it never starts.
fn screen_start(query: &Query<'_>, given: &Members) -> Result<(), AwsError> {
    // The write itself reports a machine that doesn't exist.
    let machine = Records::new(&TABLE, query.state, query.scope).named(TABLE.kind(MACHINE), given).ok();
    let feature =
        machine.and_then(|(_, machine)| definition::missing_feature(rows::text(&machine.members, "definition")));
    feature.map_or(Ok(()), |why| Err(refused(INVALID, format!("The state machine is only stored. {why}"))))
}

fn screen(query: &Query<'_>, given: &Members) -> Result<(), AwsError> {
    if given.get(DEFINITION_OBJECT).is_some_and(Value::is_object) {
        return Err(refused(INVALID, "Drydock reads a definition from S3 only in a cluster."));
    }
    // A leader of release 0.3.0 would start such a machine.
    if query.state.schema() < SCHEMA_KEPT_DATA
        && let Some(why) = definition::missing_feature(rows::text(given, "definition"))
    {
        return Err(refused("InvalidDefinition", format!("Invalid State Machine Definition: '{why}'")));
    }
    if given.get("publish") == Some(&Value::Bool(true)) {
        return Err(refused(INVALID, "Drydock has no versions of state machines. Start the state machine itself."));
    }
    let checked = given.get("definition").map_or(Ok(()), |given| definition::check(&text(given)));
    checked.map_err(|why| refused("InvalidDefinition", format!("Invalid State Machine Definition: '{why}'")))
}

#[allow(clippy::unnecessary_wraps, reason = "the signature of an operation")]
fn validate(_: &Records<'_>, given: &Members) -> Answered {
    let diagnostic = |why: String| {
        let coded =
            why.split_once(": ").filter(|(code, _)| code.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_'));
        let (code, message) = coded.unwrap_or(("SCHEMA_VALIDATION_FAILED", &why));
        json!({ "severity": "ERROR", "code": code, "message": message })
    };
    let source = rows::text(given, "definition");
    let error = definition::check(source).err().map(diagnostic);
    let result = if error.is_none() { "OK" } else { "FAIL" };
    let feature = definition::missing_feature(source).filter(|_| rows::text(given, "severity") == "WARNING");
    let warning = feature.map(|why| json!({ "severity": "WARNING", "code": "STORED_ONLY", "message": why }));
    let diagnostics: Value = error.into_iter().chain(warning).collect();
    Ok(set(json!({ "result": result, "diagnostics": diagnostics, "truncated": false })))
}

fn retag(run: &Run<'_>) -> Step {
    let (tag, untag) = (["stepfunctions:TagResource", "tags"], ["stepfunctions:UntagResource", "tagKeys"]);
    run.retag(&json!({ "resourceArn": run.id() }), tag, untag, Some(["key", "value"]))
}

/// Fills in the `DefinitionSubstitutions` of a stack.
///
/// # Errors
/// The result is too large.
pub fn substitute(mut definition: String, substitutions: &Value) -> Result<String, AwsError> {
    for (name, value) in entries(substitutions) {
        let (placeholder, value) = (format!("${{{name}}}"), text(value));
        if definition.len() + definition.matches(&placeholder).count() * value.len() > 2 * VALUE_BYTES_MAX {
            return Err(refused("InvalidDefinition", "The definition is too large."));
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
        request[DEFINITION_OBJECT] =
            json!({ "Bucket": location["Bucket"], "Key": location["Key"], "Substitutions": substitutions });
    }
    if run.is_new() {
        (request["name"], request["type"]) = (name.into(), run.or("StateMachineType", "STANDARD"));
        run.refuse_existing(|| run.read("stepfunctions:DescribeStateMachine", &json!({ "stateMachineArn": arn }), ""))?;
        run.call("stepfunctions:CreateStateMachine", request)?;
    } else {
        request["stateMachineArn"] = arn.as_str().into();
        run.call("stepfunctions:UpdateStateMachine", request)?;
    }
    run.created(arn, "Arn");
    run.set("Name", name);
    retag(run)
}

fn put_activity(run: &Run<'_>) -> Step {
    if run.is_new() {
        run.created(run.call("stepfunctions:CreateActivity", camel(&run.request("Name EncryptionConfiguration", json!({}))))?["activityArn"].take(), "Arn");
    }
    run.set("Name", run.get("Name").clone());
    retag(run)
}
