//! The table of state machines and activities, and their CloudFormation types.

use drydock_kit::resources::{ResourceType, Run, Step, Stop, camel, entries, text};
use drydock_kit::table::rows::{self, set};
use drydock_kit::table::{Answered, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging, WHOLE};
use drydock_kit::{AwsError, Protocol, refused};
use serde_json::{Value, json};

use crate::{VALUE_BYTES_MAX, calls, definition, executions};

pub(crate) const MACHINE: &str = "state machine";
pub(crate) const ACTIVITY: &str = "activity";
const INVALID: &str = "ValidationException";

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
            promises: "see [Step Functions](step-functions.md)",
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
            promises: "see [Step Functions](step-functions.md)",
            ..Kind::PLAIN
        },
    ],
    operations: &[
        Operation::added("CreateStateMachine", Does::Ensure, MACHINE, WHOLE)
            .screened(screen)
            .prepared(|records, given| add_arn(records, given, "stateMachine")),
        Operation::added("UpdateStateMachine", Does::Change, MACHINE, WHOLE).screened(screen),
        Operation::added("DeleteStateMachine", Does::Forget, MACHINE, "{}").then(executions::machine_deleted),
        Operation::new("DescribeStateMachine", Does::Get, MACHINE, WHOLE),
        Operation::new("ListStateMachines", Does::List, MACHINE, r#"{ "stateMachines": ["{*}"] }"#),
        Operation::new("ListStateMachineVersions", Does::Get, MACHINE, r#"{ "stateMachineVersions": [] }"#),
        Operation::new("ValidateStateMachineDefinition", Does::Answer(validate), MACHINE, "{}"),
        Operation::added("StartExecution", Does::Apply(executions::start), MACHINE, "{}"),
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
    .named("StateMachineName", 80),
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

fn screen(_: &drydock_kit::Query<'_>, given: &Members) -> Result<(), AwsError> {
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
    let problems = Vec::from_iter(definition::check(rows::text(given, "definition")).err().map(diagnostic));
    Ok(set(
        json!({ "result": if problems.is_empty() { "OK" } else { "FAIL" }, "diagnostics": problems, "truncated": false }),
    ))
}

fn retag(run: &Run<'_>) -> Step {
    let (tag, untag) = (["stepfunctions:TagResource", "tags"], ["stepfunctions:UntagResource", "tagKeys"]);
    run.retag(&json!({ "resourceArn": run.id() }), tag, untag, Some(["key", "value"]))
}

fn put_machine(run: &Run<'_>) -> Step {
    if run.has("DefinitionS3Location") {
        return Err(Stop::failed("Drydock doesn't read definitions from S3. Use Definition or DefinitionString."));
    }
    let mut definition =
        if run.has("Definition") { run.get("Definition").to_string() } else { text(run.get("DefinitionString")) };
    for (name, value) in entries(run.get("DefinitionSubstitutions")) {
        let (placeholder, value) = (format!("${{{name}}}"), text(value));
        if definition.len() + definition.matches(&placeholder).count() * value.len() > 2 * VALUE_BYTES_MAX {
            return Err(Stop::failed("The definition is too large."));
        }
        definition = definition.replace(&placeholder, &value);
    }
    let name = run.name;
    let arn = run.arn("states", &format!("stateMachine:{name}"));
    let mut request = camel(&run.request(
        "RoleArn LoggingConfiguration TracingConfiguration EncryptionConfiguration",
        json!({ "Definition": definition }),
    ));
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
