//! CloudFormation's operations, and the rules that several of them share.

pub(crate) mod change_sets;
mod reads;
mod refactors;
mod sets;
mod writes;

use drydock_kit::Origin::{self, Aws};
use drydock_kit::pages::{self, Token};
use drydock_kit::resources::text;
use drydock_kit::table::rows::set;
use drydock_kit::table::{Answered, Does, Endpoint, Extra, Kind, Members, Operation, Pages, Table, Tagging};
use drydock_kit::{AwsError, Protocol, SCHEMA_KEPT_DATA, Scope, State, refused};
use serde_json::{Value, json};

use crate::proto::state::{Stack, StackChangeSet};
use crate::store::{IMPORT_UNDONE, IMPORTED, REVIEW};
use crate::types::custom;
use crate::{FILES, FROM_FILE, SKIP_UNSUPPORTED, deferred, invalid, json};

/// Items of a page.
const PAGE_MAX: usize = 100;
/// The fields with which the command line sends local templates, and with which a stack addresses its nested stacks.
const EXTRAS: &[Extra] = &[
    (FROM_FILE, Value::is_boolean),
    (FILES, |files| files.as_object().is_some_and(|files| files.values().all(Value::is_string))),
    (SKIP_UNSUPPORTED, Value::is_boolean),
    ("ParentId", Value::is_string),
];

pub(crate) const TABLE: Table = Table {
    name: "cloudformation",
    title: "CloudFormation",
    endpoint: Endpoint::new(&[Protocol::Query], "cloudformation", ""),
    kinds: &[Kind {
        name: "stack",
        acts: true,
        promises: "see [CloudFormation](../guides/cloudformation.md)",
        ..Kind::PLAIN
    }],
    operations: &[
        Operation::added("CreateStack", Does::Apply(writes::create), "", "").extended(EXTRAS),
        Operation::added("UpdateStack", Does::Apply(writes::update), "", "").extended(EXTRAS),
        Operation::added("DeleteStack", Does::Apply(writes::delete), "", "").extended(EXTRAS),
        Operation::added("CancelUpdateStack", Does::Apply(writes::cancel), "", ""),
        Operation::added("RollbackStack", Does::Apply(writes::roll_back), "", ""),
        Operation::added("ContinueUpdateRollback", Does::Apply(writes::continue_rollback), "", ""),
        Operation::added("SignalResource", Does::Apply(writes::signal), "", ""),
        Operation::added("SetStackPolicy", Does::Apply(writes::set_policy), "", ""),
        Operation::added("UpdateTerminationProtection", Does::Apply(writes::protect), "", ""),
        Operation::new("DescribeStacks", Does::Answer(reads::describe), "", ""),
        Operation::new("ListStacks", Does::Answer(reads::list), "", ""),
        Operation::new("DescribeStackEvents", Does::Answer(reads::events), "", ""),
        Operation::new("DescribeEvents", Does::Answer(reads::operation_events), "", ""),
        Operation::new("DescribeStackResource", Does::Answer(reads::resource), "", ""),
        Operation::new("DescribeStackResources", Does::Answer(reads::resources), "", ""),
        Operation::new("ListStackResources", Does::Answer(reads::list_resources), "", ""),
        Operation::new("GetStackPolicy", Does::Answer(reads::policy), "", ""),
        Operation::new("GetTemplate", Does::Answer(reads::template), "", ""),
        Operation::new("GetTemplateSummary", Does::Answer(reads::summary), "", "").extended(EXTRAS),
        Operation::new("ValidateTemplate", Does::Answer(reads::summary), "", "").extended(EXTRAS),
        Operation::new("ListExports", Does::Answer(reads::exports), "", ""),
        Operation::new("ListImports", Does::Answer(reads::imports), "", ""),
        Operation::added("CreateChangeSet", Does::Apply(change_sets::create), "", "").extended(EXTRAS),
        Operation::added("ExecuteChangeSet", Does::Apply(change_sets::execute), "", ""),
        Operation::added("DeleteChangeSet", Does::Apply(change_sets::delete), "", ""),
        Operation::new("DescribeChangeSet", Does::Answer(change_sets::describe), "", ""),
        Operation::new("ListChangeSets", Does::Answer(change_sets::list), "", ""),
        Operation::added("DetectStackDrift", Does::Apply(writes::detect_drift), "", ""),
        Operation::added("DetectStackResourceDrift", Does::Apply(writes::detect_drift), "", ""),
        Operation::new("DescribeStackDriftDetectionStatus", Does::Answer(reads::detection), "", ""),
        Operation::new("DescribeStackResourceDrifts", Does::Answer(reads::drifts), "", ""),
        Operation::added("CreateStackRefactor", Does::Apply(refactors::create), "", "")
            .since(SCHEMA_KEPT_DATA, None)
            .extended(EXTRAS),
        Operation::added("ExecuteStackRefactor", Does::Apply(refactors::execute), "", "").since(SCHEMA_KEPT_DATA, None),
        Operation::new("DescribeStackRefactor", Does::Answer(refactors::describe), "", ""),
        Operation::new("ListStackRefactors", Does::Answer(refactors::list), "", ""),
        Operation::new("ListStackRefactorActions", Does::Answer(refactors::list_actions), "", ""),
        Operation::added("CreateStackSet", Does::Apply(sets::create), "", "").extended(EXTRAS),
        Operation::added("UpdateStackSet", Does::Apply(sets::update), "", "").extended(EXTRAS),
        Operation::added("DeleteStackSet", Does::Apply(sets::delete), "", ""),
        Operation::added("CreateStackInstances", Does::Apply(sets::create_instances), "", ""),
        Operation::added("UpdateStackInstances", Does::Apply(sets::update_instances), "", ""),
        Operation::added("DeleteStackInstances", Does::Apply(sets::delete_instances), "", ""),
        Operation::added(custom::OPEN, Does::Apply(custom::open), "", "").internal(),
        Operation::added(custom::RESPOND, Does::Apply(custom::respond), "", "").internal(),
        Operation::added(custom::CLOSE, Does::Apply(custom::close), "", "").internal(),
        Operation::new("DescribeStackSet", Does::Answer(sets::describe), "", ""),
        Operation::new("ListStackSets", Does::Answer(sets::list), "", ""),
        Operation::new("DescribeStackInstance", Does::Answer(sets::describe_instance), "", ""),
        Operation::new("ListStackInstances", Does::Answer(sets::list_instances), "", ""),
        Operation::new("DescribeStackSetOperation", Does::Answer(sets::describe_operation), "", ""),
        Operation::new("ListStackSetOperations", Does::Answer(sets::list_operations), "", ""),
    ],
    tagging: Tagging { arn: "", pair: Some(("Key", "Value")), keys: "", missing: ("ValidationError", "") },
    pages: Pages { size: "", from: "NextToken", next: "NextToken" },
    invalid: "ValidationError",
    limit: "LimitExceededException",
};

/// A field of a request that is text.
fn field(given: &Members, name: &str) -> String {
    given.get(name).map(text).unwrap_or_default()
}

/// A text that isn't empty.
fn some(text: &str) -> Option<&str> {
    Some(text).filter(|text| !text.is_empty())
}

/// A response without absent fields and without NoEcho values.
fn answer(response: Value) -> Members {
    fn tidy(value: Value) -> Value {
        match value {
            Value::Object(_) => {
                Value::Object(set(value).into_iter().map(|(name, field)| (name, tidy(field))).collect())
            }
            Value::Array(all) => all.into_iter().map(tidy).collect(),
            Value::String(text) => deferred::mask(&text).into(),
            other => other,
        }
    }
    set(tidy(response))
}

/// One page of a list whose items come with their sort keys.
fn page<T>(
    given: &Members,
    list: &str,
    all: impl IntoIterator<Item = (String, T)>,
    show: impl FnMut(T) -> Value,
) -> Answered {
    let token = given.get("NextToken").and_then(Value::as_str);
    let size =
        given.get("MaxResults").and_then(Value::as_u64).and_then(|size| usize::try_from(size).ok()).unwrap_or(PAGE_MAX);
    let (found, next) = pages::page(all, Token::Sealed(list), token, size.clamp(1, PAGE_MAX), |(key, _)| key.clone())
        .map_err(|_| invalid(Aws, "Invalid NextToken"))?;
    Ok(answer(json!({ list: found.into_iter().map(|(_, item)| item).map(show).collect::<Value>(), "NextToken": next })))
}

fn check_name(field: &str, name: &str) -> Result<(), AwsError> {
    let is_valid = name.len() <= 128 && name.starts_with(|letter: char| letter.is_ascii_alphabetic());
    if is_valid && name.bytes().all(|letter| letter.is_ascii_alphanumeric() || letter == b'-') {
        return Ok(());
    }
    Err(invalid(
        Aws,
        format!(
            "1 validation error detected: Value '{name:.128}' at '{field}' failed to satisfy constraint: Member must satisfy regular expression pattern: [a-zA-Z][-a-zA-Z0-9]*"
        ),
    ))
}

/// Whether a request has the token of a request that was already carried out.
pub(crate) fn is_repeated(state: &State, scope: &Scope, stack: &Stack, operation: &str, request: &Value) -> bool {
    let (token, options) = match operation {
        "CreateChangeSet" => (
            "ClientToken",
            state
                .document::<StackChangeSet>(scope, &stack.path(text(&request["ChangeSetName"])))
                .unwrap_or_default()
                .options,
        ),
        _ => ("ClientRequestToken", stack.options.clone()),
    };
    let earlier = json(&options);
    request[token].is_string() && request[token] == earlier[token] && earlier["Operation"] == operation
}

/// Checks that CreateStack, UpdateStack or CreateChangeSet fits the stack's status.
pub(crate) fn check_start(
    schema: u32,
    operation: &str,
    request: &Value,
    known: Option<&Stack>,
) -> Result<(), AwsError> {
    let (name, change_set) = (text(&request["StackName"]), text(&request["ChangeSetName"]));
    if operation == "CreateChangeSet" {
        check_name("changeSetName", &change_set)?;
    }
    let imports_into_new = request["ChangeSetType"] == "IMPORT" && known.is_none_or(|stack| stack.status == REVIEW);
    match (operation == "CreateStack" || request["ChangeSetType"] == "CREATE" || imports_into_new, known) {
        (true, None) => check_name("stackName", &name),
        (true, Some(stack)) if stack.status == REVIEW && schema >= SCHEMA_KEPT_DATA => Ok(()),
        (true, Some(_)) if operation == "CreateStack" => {
            Err(refused(Aws, "AlreadyExistsException", format!("Stack [{name}] already exists")))
        }
        (true, Some(stack)) if stack.status == REVIEW => Ok(()),
        (true, Some(_)) => Err(invalid(
            Aws,
            format!("Stack [{name}] already exists and cannot be created again with the changeSet [{change_set}]."),
        )),
        (false, None) => Err(invalid(Origin::missing(&name), format!("Stack [{name}] does not exist"))),
        (false, Some(stack)) => check_updatable(stack),
    }
}

fn check_updatable(stack: &Stack) -> Result<(), AwsError> {
    match &*stack.status {
        "CREATE_COMPLETE"
        | "CREATE_FAILED"
        | "UPDATE_COMPLETE"
        | "UPDATE_FAILED"
        | "UPDATE_ROLLBACK_COMPLETE"
        | IMPORTED
        | IMPORT_UNDONE => Ok(()),
        status => Err(invalid(Aws, format!("Stack:{} is in {status} state and can not be updated.", stack.id))),
    }
}
