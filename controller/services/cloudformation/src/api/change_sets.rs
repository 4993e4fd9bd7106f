//! Change sets. The leader works out the changes before the request enters the log, so a change set is complete at once.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::resources::items;
use drydock_kit::table::template::seconds;
use drydock_kit::table::{Answered, Members, Records, rows};
use drydock_kit::{Apply, AwsError, Scope, State, refused};
use serde_json::{Value, json};

use super::writes::{accept, deploy, options};
use super::{answer, check_updatable, field, is_repeated, page, some};
use crate::proto::state::{Stack, StackChangeSet};
use crate::store::{DELETED, IMPORTED, REVIEW};
use crate::{invalid, json};

/// Change sets of a stack. More are refused.
const CHANGE_SETS_MAX: usize = 100;

/// The change set that a request names, by its ARN or with its stack.
pub(crate) fn find(state: &State, scope: &Scope, given: &Members) -> Result<(Stack, StackChangeSet), AwsError> {
    let (name, stack) = (field(given, "ChangeSetName"), field(given, "StackName"));
    let found = match (name.starts_with("arn:"), Stack::find(state, scope, &stack)) {
        (true, _) => state.documents_by::<StackChangeSet>(scope, &name).pop().map(|(_, set)| set),
        (false, Some(stack)) => state.document(scope, &stack.path(&name)),
        (false, None) if stack.is_empty() => {
            return Err(invalid(Aws, "StackName must be specified if ChangeSetName is not specified as an ARN."));
        }
        (false, None) => return Err(invalid(Origin::missing(&stack), format!("Stack [{stack}] does not exist"))),
    };
    let set = found.ok_or_else(|| {
        refused(Origin::missing(&name), "ChangeSetNotFoundException", format!("ChangeSet [{name}] does not exist"))
    })?;
    Ok((Stack::named(state, scope, &set.stack_id)?, set))
}

pub(super) fn create(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let ((mut stack, proposal), name) = (accept(apply, "CreateChangeSet", given)?, field(given, "ChangeSetName"));
    let known = apply.state.document::<StackChangeSet>(apply.scope, &stack.path(&name));
    let Some(proposal) = proposal else {
        return Ok(answer(json!({ "Id": known.map(|set| set.id), "StackId": stack.id })));
    };
    if let Some(known) = known.filter(|set| !set.is_executed && !set.is_obsolete) {
        let has_other_template = known.plan.zip(proposal.plan).is_some_and(|(old, new)| old.body != new.body);
        let attribute = if has_other_template { "Template" } else { "ClientToken" };
        return Err(refused(
            Aws,
            "AlreadyExistsException",
            format!("ChangeSet {name} cannot be created due to a mismatch with existing attribute {attribute}"),
        ));
    }
    if apply.state.count_documents::<StackChangeSet>(apply.scope, &stack.path("")) >= CHANGE_SETS_MAX {
        return Err(refused(
            Origin::Quota,
            "LimitExceededException",
            format!("ChangeSet limit exceeded for stack {}", stack.id),
        ));
    }
    let set = StackChangeSet {
        id: format!("{}:changeSet/{name}/{}", stack.id.split(":stack/").next().unwrap_or_default(), apply.ids.uuid()),
        stack_id: stack.id.clone(),
        created_at: apply.now,
        options: Value::Object(options("CreateChangeSet", given)).to_string(),
        plan: proposal.plan,
        changes: proposal.changes,
        failure: proposal.failure,
        is_executed: false,
        is_obsolete: false,
        name,
    };
    apply.put_document(apply.scope, &stack.path(&set.name), &set);
    if stack.status.is_empty() {
        let event = stack.enter(REVIEW, "User Initiated");
        stack.store(apply, &[event]);
    }
    Ok(answer(json!({ "Id": set.id, "StackId": set.stack_id })))
}

fn statuses(stack: &Stack, set: &StackChangeSet) -> (&'static str, &'static str) {
    let options = json(&stack.options);
    let before_deletion = options["PreviousStatus"].as_str().filter(|_| stack.status == DELETED);
    let execution = match before_deletion.unwrap_or(&stack.status) {
        _ if !set.failure.is_empty() => return ("FAILED", "UNAVAILABLE"),
        _ if set.is_obsolete => "OBSOLETE",
        _ if !set.is_executed => "AVAILABLE",
        "CREATE_COMPLETE" | "UPDATE_COMPLETE" | IMPORTED => "EXECUTE_COMPLETE",
        _ if stack.is_busy() => "EXECUTE_IN_PROGRESS",
        _ => "EXECUTE_FAILED",
    };
    ("CREATE_COMPLETE", execution)
}

pub(super) fn execute(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let (mut stack, set) = find(apply.state, apply.scope, given)?;
    if is_repeated(apply.state, apply.scope, &stack, "ExecuteChangeSet", &Value::Object(given.clone())) {
        return Ok(Members::new());
    }
    let why = match statuses(&stack, &set) {
        (_, "AVAILABLE") => None,
        ("FAILED", _) => Some("status of [FAILED]".to_owned()),
        (_, execution) => Some(format!("execution status of [{execution}]")),
    };
    if let Some(why) = why {
        return Err(refused(
            Aws,
            "InvalidChangeSetStatusException",
            format!("ChangeSet [{}] cannot be executed in its current {why}", set.id),
        ));
    }
    if stack.status != REVIEW {
        check_updatable(&stack)?;
    }
    let mut all = rows::set(json(&set.options));
    all.extend(all.get("OnStackFailure").cloned().map(|choice| ("OnFailure".to_owned(), choice)));
    all.extend(options("ExecuteChangeSet", given));
    stack.change_set_id.clone_from(&set.id);
    let name = stack.path(&set.name);
    deploy(apply, stack, &set.plan.clone().unwrap_or_default(), all);
    apply.put_document(apply.scope, &name, &StackChangeSet { is_executed: true, ..set });
    Ok(Members::new())
}

pub(super) fn delete(apply: &mut Apply<'_>, given: &Members) -> Answered {
    match find(apply.state, apply.scope, given) {
        Ok((stack, set)) if statuses(&stack, &set).1 == "EXECUTE_IN_PROGRESS" => {
            return Err(refused(
                Aws,
                "InvalidChangeSetStatusException",
                "Cannot delete ChangeSet in execution status EXECUTE_IN_PROGRESS",
            ));
        }
        Ok((stack, set)) => apply.remove_document::<StackChangeSet>(apply.scope, &stack.path(&set.name)),
        Err(error) if error.name.as_str() == "ChangeSetNotFoundException" => {}
        Err(error) => return Err(error),
    }
    Ok(Members::new())
}

fn summary(stack: &Stack, set: &StackChangeSet) -> Value {
    let ((status, execution), options) = (statuses(stack, set), json(&set.options));
    json!({
        "StackId": stack.id, "StackName": stack.name, "ChangeSetId": set.id, "ChangeSetName": set.name, "Status": status,
        "ExecutionStatus": execution, "StatusReason": some(&set.failure), "CreationTime": seconds(set.created_at),
        "Description": options["Description"], "IncludeNestedStacks": options["IncludeNestedStacks"] == true,
        "ImportExistingResources": set.plan.as_ref().and_then(|plan| plan.adopts_by_name.then_some(true)),
    })
}

pub(super) fn describe(records: &Records<'_>, given: &Members) -> Answered {
    let (stack, set) = find(records.state, records.scope, given)?;
    let (mut changes, mut response) = (items(&json(&set.changes)).to_vec(), summary(&stack, &set));
    for change in changes
        .iter_mut()
        .map(|change| &mut change["ResourceChange"])
        .filter(|_| given.get("IncludePropertyValues") != Some(&true.into()))
    {
        ["BeforeContext", "AfterContext"].iter().for_each(|name| drop(change[name].take()));
        for detail in change["Details"].as_array_mut().into_iter().flatten() {
            ["Path", "BeforeValue", "AfterValue", "AttributeChangeType"]
                .iter()
                .for_each(|name| drop(detail["Target"][name].take()));
        }
    }
    if set.plan.as_ref().is_some_and(|plan| plan.reverts_drift) {
        let has_drifted = |change: &Value| {
            matches!(change["ResourceChange"]["ResourceDriftStatus"].as_str(), Some("MODIFIED" | "DELETED"))
        };
        response["DeploymentMode"] = "REVERT_DRIFT".into();
        response["StackDriftStatus"] = if changes.iter().any(has_drifted) { "DRIFTED" } else { "IN_SYNC" }.into();
    }
    let (plan, options) = (json(&set.plan.unwrap_or_default().summary), json(&set.options));
    for list in ["Parameters", "Tags"].into_iter().filter(|list| !items(&plan[list]).is_empty()) {
        response[list] = plan[list].clone();
    }
    response["NotificationARNs"] = items(&plan["NotificationARNs"]).into();
    response["Capabilities"] = items(&options["Capabilities"]).into();
    response["RollbackConfiguration"] = rows::set(options["RollbackConfiguration"].clone()).into();
    response["OnStackFailure"] = options["OnStackFailure"].clone();
    response["Changes"] = changes.into();
    Ok(answer(response))
}

pub(super) fn list(records: &Records<'_>, given: &Members) -> Answered {
    let stack = Stack::named(records.state, records.scope, &field(given, "StackName"))?;
    let all = records
        .state
        .documents::<StackChangeSet>(records.scope, &stack.path(""))
        .into_iter()
        .filter(|set| !set.is_executed);
    page(given, "Summaries", all.map(|set| (format!("{:020} {}", set.created_at, set.name), set)), |set| {
        summary(&stack, &set)
    })
}
