//! Self-managed stack sets over the regions of the cluster's own account. An instance is a timed document in its region, which sends one
//! request to its stack. All statuses after that follow from the stack.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::resources::{items, text};
use drydock_kit::table::template::seconds;
use drydock_kit::table::{Answered, Members, Records, rows};
use drydock_kit::{Apply, AwsError, Document, Next, Outcome, Query, Refusal, Scope, State, Timed, refused};
use drydock_model::arn::{is_region_name, partition};
use drydock_model::reasons::StackNotice;
use serde_json::{Value, json};

use super::{answer, check_name, field, page, some};
use crate::proto::state::{Stack, StackInstance, StackSet, StackSetOperation};
use crate::{FROM_FILE, PACKAGE, invalid, json};

/// Stack sets of a region, and regions of a set. More are refused.
const SETS_MAX: usize = 100;
const REGIONS_MAX: usize = 40;
/// Operations of a set. The oldest is forgotten.
const OPERATIONS_MAX: usize = 50;
const FIELDS: [&str; 8] = [
    "Description",
    "TemplateBody",
    "Parameters",
    "Capabilities",
    "Tags",
    "AdministrationRoleARN",
    "ExecutionRoleName",
    "ManagedExecution",
];

impl Document for StackSet {
    const KIND: &'static str = "cloudformation:set";
}

impl Document for StackInstance {
    const KIND: &'static str = "cloudformation:instance";
}

impl Timed for StackInstance {
    fn next(&self, _: &str, query: &Query<'_>) -> Next {
        let operation = match Stack::find(query.state, query.scope, &self.stack_name) {
            _ if self.request.is_empty() => return Next::Idle,
            _ if self.is_deleted => "DeleteStack",
            Some(_) => "UpdateStack",
            None => "CreateStack",
        };
        let mut request = json(&self.request);
        if self.is_deleted {
            request = json!({ "StackName": self.stack_name });
        }
        // A failed creation leaves nothing behind, so the next operation can try again.
        request["OnFailure"] = (operation == "CreateStack").then_some("DELETE").into();
        Next::call(PACKAGE, operation, rows::set(request).into())
    }

    fn actor(&self, query: &Query<'_>) -> Option<drydock_kit::Actor> {
        Some(crate::actor(query, &self.stack_name, None, &self.creator))
    }

    fn complete(self, name: &str, apply: &mut Apply<'_>, result: Result<&Outcome, &Refusal>) {
        let failure = result
            .err()
            .map(|refusal| refusal.message.clone())
            .filter(|why| StackNotice::of(why) != Some(StackNotice::NoUpdates))
            .unwrap_or_default();
        apply.put_document(apply.scope, name, &Self { request: String::new(), failure, ..self });
    }
}

/// An instance with its region, its stack and its detailed status.
struct Placed {
    scope: Scope,
    instance: StackInstance,
    stack: Option<Stack>,
    status: &'static str,
}

impl Placed {
    fn is_gone(&self) -> bool {
        self.instance.is_deleted && self.status == "SUCCEEDED"
    }
}

impl StackSet {
    pub(crate) fn find(state: &State, scope: &Scope, name_or_id: &str) -> Option<Self> {
        state.document(scope, name_or_id.split(':').next().unwrap_or_default())
    }

    pub(crate) fn named(state: &State, scope: &Scope, name: &str) -> Result<Self, AwsError> {
        Self::find(state, scope, name).ok_or_else(|| {
            refused(Origin::missing(&name), "StackSetNotFoundException", format!("StackSet {name:.200} not found"))
        })
    }

    fn id(&self) -> String {
        text(&json(&self.fields)["StackSetId"])
    }

    fn instances(&self, state: &State, home: &Scope) -> Vec<Placed> {
        let id = self.id();
        let place = |region: &String| {
            let scope = Scope { region: region.clone(), account: home.account.clone() };
            let instance = state.document::<StackInstance>(&scope, &id)?;
            let stack = Stack::find(state, &scope, &instance.stack_name);
            let status = match stack.as_ref().map(|stack| (stack.is_busy(), &*stack.status)) {
                _ if !instance.request.is_empty() => "PENDING",
                _ if !instance.failure.is_empty() => "FAILED",
                Some((true, _)) => "RUNNING",
                None if instance.is_deleted => "SUCCEEDED",
                Some((_, "CREATE_COMPLETE" | "UPDATE_COMPLETE")) if !instance.is_deleted => "SUCCEEDED",
                _ => "FAILED",
            };
            Some(Placed { scope, instance, stack, status })
        };
        self.regions.iter().filter_map(place).collect()
    }

    fn status_of(&self, state: &State, scope: &Scope, operation: &StackSetOperation) -> String {
        let all = self.instances(state, scope);
        let has = |statuses: &[&str]| {
            all.iter().any(|one| one.instance.operation_id == operation.id && statuses.contains(&one.status))
        };
        let derived = if has(&["PENDING", "RUNNING"]) {
            "RUNNING"
        } else if has(&["FAILED"]) {
            "FAILED"
        } else {
            "SUCCEEDED"
        };
        some(&operation.status).unwrap_or(derived).to_owned()
    }

    /// Closes the latest operation, and forgets the instances that it has deleted.
    fn settle(&mut self, apply: &mut Apply<'_>) {
        let status =
            self.operations.last().map(|last| self.status_of(apply.state, apply.scope, last)).unwrap_or_default();
        self.operations.iter_mut().rev().take(1).for_each(|last| last.status.clone_from(&status));
        for gone in self.instances(apply.state, apply.scope).iter().filter(|one| one.is_gone()) {
            apply.remove_document::<StackInstance>(&gone.scope, &self.id());
            self.regions.retain(|region| *region != gone.scope.region);
        }
    }

    /// Starts an operation that sends a request to the stack of each region, and stores the set.
    fn operate(mut self, apply: &mut Apply<'_>, action: &str, regions: &[String], given: &Members) -> Members {
        self.settle(apply);
        let (fields, id) = (json(&self.fields), given.get("OperationId").map_or_else(|| apply.ids.uuid(), text));
        for region in regions {
            let scope = Scope { region: region.clone(), account: apply.scope.account.clone() };
            let stack_name = format!("StackSet-{:.80}-{}", text(&fields["StackSetName"]), apply.ids.uuid());
            let known = apply
                .state
                .document::<StackInstance>(&scope, &self.id())
                .unwrap_or(StackInstance { stack_name, ..StackInstance::default() });
            self.regions.retain(|other| other != region);
            if given.get("RetainStacks") == Some(&true.into()) {
                apply.remove_document::<StackInstance>(&scope, &self.id());
                continue;
            }
            let overrides = given
                .get("ParameterOverrides")
                .map_or_else(|| json(&known.overrides), |new| merged(&json(&known.overrides), new));
            let request = json!({
                "StackName": known.stack_name, "TemplateBody": fields["TemplateBody"], FROM_FILE: true, "Capabilities": fields["Capabilities"],
                "Tags": items(&fields["Tags"]), "Parameters": ([items(&fields["Parameters"]), items(&overrides)].concat()),
            });
            let (request, overrides, is_deleted) = (request.to_string(), overrides.to_string(), action == "DELETE");
            apply.put_document(
                &scope,
                &self.id(),
                &StackInstance {
                    operation_id: id.clone(),
                    request,
                    overrides,
                    is_deleted,
                    creator: apply.creator(),
                    failure: String::new(),
                    ..known
                },
            );
            self.regions.push(region.clone());
        }
        self.operations.push(StackSetOperation {
            id: id.clone(),
            action: action.to_owned(),
            created_at: apply.now,
            status: String::new(),
        });
        self.operations.drain(..self.operations.len().saturating_sub(OPERATIONS_MAX));
        apply.put_document(apply.scope, &text(&fields["StackSetName"]), &self);
        answer(json!({ "OperationId": id }))
    }
}

/// New parameters, with the earlier values of those that ask for them.
fn merged(earlier: &Value, new: &Value) -> Value {
    let previous = |one: &Value| items(earlier).iter().find(|old| old["ParameterKey"] == one["ParameterKey"]);
    items(new)
        .iter()
        .filter_map(|one| if one["UsePreviousValue"] == true { previous(one) } else { Some(one) })
        .cloned()
        .collect()
}

fn check_self_managed(apply: &Apply<'_>, given: &Members) -> Result<(), AwsError> {
    let targets = given.get("DeploymentTargets").unwrap_or(&Value::Null);
    let mut accounts = rows::items(given, "Accounts").iter().chain(items(&targets["Accounts"]));
    let is_organization =
        field(given, "PermissionModel") == "SERVICE_MANAGED" || field(given, "CallAs") == "DELEGATED_ADMIN";
    if is_organization
        || given.contains_key("AutoDeployment")
        || targets.get("OrganizationalUnitIds").is_some()
        || accounts.any(|id| *id != apply.scope.account)
    {
        return Err(invalid(
            Gap,
            format!(
                "Drydock has one account, {}, and no AWS Organizations. Use a self-managed stack set for that account.",
                apply.scope.account
            ),
        ));
    }
    Ok(())
}

/// The set that a write is for, unless the set is busy, with the regions that the write names.
fn idle(apply: &Apply<'_>, given: &Members) -> Result<(StackSet, Vec<String>), AwsError> {
    check_self_managed(apply, given)?;
    let set = StackSet::named(apply.state, apply.scope, &field(given, "StackSetName"))?;
    if set.operations.iter().any(|operation| operation.id == field(given, "OperationId")) {
        return Err(refused(Aws, "OperationIdAlreadyExistsException", "The specified operation ID already exists."));
    }
    if set.instances(apply.state, apply.scope).iter().any(|one| matches!(one.status, "PENDING" | "RUNNING")) {
        return Err(refused(
            Aws,
            "OperationInProgressException",
            format!("Another Operation on StackSet {} is in progress", set.id()),
        ));
    }
    let regions: Vec<String> = rows::items(given, "Regions").iter().map(text).collect();
    if regions.iter().any(|region| !is_region_name(region))
        || regions.iter().filter(|new| !set.regions.contains(new)).count() + set.regions.len() > REGIONS_MAX
    {
        return Err(invalid(
            Gap,
            format!("Regions must be names of regions, and a stack set can have at most {REGIONS_MAX}."),
        ));
    }
    Ok((set, regions))
}

pub(super) fn create(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let name = field(given, "StackSetName");
    check_name("stackSetName", &name).and(check_self_managed(apply, given))?;
    if StackSet::find(apply.state, apply.scope, &name).is_some() {
        return Err(refused(Aws, "NameAlreadyExistsException", "StackSet already exists"));
    }
    if apply.state.count_documents::<StackSet>(apply.scope, "") >= SETS_MAX {
        return Err(refused(
            Gap,
            "LimitExceededException",
            format!("A region can have at most {SETS_MAX} stack sets."),
        ));
    }
    let (id, Scope { region, account }) = (format!("{name}:{}", apply.ids.uuid()), apply.scope);
    let arn = format!("arn:{}:cloudformation:{region}:{account}:stackset/{id}", partition(region));
    let mut fields = rows::set(json!({
        "StackSetName": name, "StackSetId": id, "StackSetARN": arn, "Status": "ACTIVE", "PermissionModel": "SELF_MANAGED",
        "ExecutionRoleName": "AWSCloudFormationStackSetExecutionRole",
    }));
    fields.extend(rows::some(given, &FIELDS));
    apply.put_document(
        apply.scope,
        &name,
        &StackSet { fields: Value::Object(fields).to_string(), ..StackSet::default() },
    );
    Ok(answer(json!({ "StackSetId": id })))
}

pub(super) fn update(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let (mut set, regions) = idle(apply, given)?;
    let (earlier, mut fields) = (json(&set.fields), rows::set(json(&set.fields)));
    fields.extend(rows::some(given, &FIELDS));
    fields.insert(
        "Parameters".to_owned(),
        merged(&earlier["Parameters"], given.get("Parameters").unwrap_or(&Value::Null)),
    );
    set.fields = Value::Object(fields).to_string();
    let live =
        set.instances(apply.state, apply.scope).into_iter().filter(|one| !one.is_gone()).map(|one| one.scope.region);
    let wanted: Vec<String> = live.filter(|region| regions.is_empty() || regions.contains(region)).collect();
    Ok(set.operate(apply, "UPDATE", &wanted, given))
}

pub(super) fn delete(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let Some(mut set) = StackSet::find(apply.state, apply.scope, &field(given, "StackSetName")) else {
        return Ok(Members::new());
    };
    if !set.instances(apply.state, apply.scope).iter().all(Placed::is_gone) {
        return Err(refused(Aws, "StackSetNotEmptyException", "StackSet is not empty"));
    }
    set.settle(apply);
    apply.remove_document::<StackSet>(apply.scope, &text(&json(&set.fields)["StackSetName"]));
    Ok(Members::new())
}

pub(super) fn create_instances(apply: &mut Apply<'_>, given: &Members) -> Answered {
    idle(apply, given).map(|(set, regions)| set.operate(apply, "CREATE", &regions, given))
}

pub(super) fn update_instances(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let (set, regions) = idle(apply, given)?;
    if !regions.iter().all(|region| set.regions.contains(region)) {
        return Err(no_instance(given));
    }
    Ok(set.operate(apply, "UPDATE", &regions, given))
}

pub(super) fn delete_instances(apply: &mut Apply<'_>, given: &Members) -> Answered {
    idle(apply, given).map(|(set, regions)| set.operate(apply, "DELETE", &regions, given))
}

fn no_instance(given: &Members) -> AwsError {
    refused(
        Origin::missing(&field(given, "StackSetName")),
        "StackInstanceNotFoundException",
        "The specified stack instance doesn't exist.",
    )
}

fn of(records: &Records<'_>, given: &Members) -> Result<StackSet, AwsError> {
    StackSet::named(records.state, records.scope, &field(given, "StackSetName"))
}

pub(super) fn describe(records: &Records<'_>, given: &Members) -> Answered {
    let set = of(records, given)?;
    let mut fields = json(&set.fields);
    fields["Regions"] = set
        .instances(records.state, records.scope)
        .into_iter()
        .filter(|one| !one.is_gone())
        .map(|one| one.scope.region)
        .collect();
    Ok(answer(json!({ "StackSet": fields })))
}

pub(super) fn list(records: &Records<'_>, given: &Members) -> Answered {
    let all =
        records.state.documents_from::<StackSet>(records.scope, "", "").filter(|_| field(given, "Status") != "DELETED");
    let shown = ["StackSetName", "StackSetId", "Description", "Status", "PermissionModel"];
    page(given, "Summaries", all.map(|(name, set)| (name.to_owned(), set)), |set| {
        rows::some(&rows::set(json(&set.fields)), &shown).into()
    })
}

/// The instances that a read asks for.
fn instances(records: &Records<'_>, given: &Members) -> Result<Vec<(String, Value)>, AwsError> {
    let (set, [account, region]) =
        (of(records, given)?, ["StackInstanceAccount", "StackInstanceRegion"].map(|name| field(given, name)));
    let is_wanted = |one: &Placed| {
        let fits = |filter: &Value| {
            filter["Values"]
                == if filter["Name"] == "DETAILED_STATUS" { one.status } else { &one.instance.operation_id }
        };
        !one.is_gone()
            && ["", &one.scope.account].contains(&&*account)
            && ["", &one.scope.region].contains(&&*region)
            && rows::items(given, "Filters").iter().all(fits)
    };
    let found = set.instances(records.state, records.scope).into_iter().filter(is_wanted).map(|Placed { scope, instance, stack, status }| {
        let unexplained = (status == "FAILED").then(|| format!("The events of the stack {} have the reason.", instance.stack_name));
        let shown = json!({
            "StackSetId": set.id(), "Region": scope.region, "Account": scope.account, "StackId": stack.map(|stack| stack.id),
            "Status": if status == "SUCCEEDED" { "CURRENT" } else { "OUTDATED" }, "StackInstanceStatus": { "DetailedStatus": status },
            "StatusReason": some(&instance.failure).or(unexplained.as_deref()), "ParameterOverrides": items(&json(&instance.overrides)),
            "LastOperationId": instance.operation_id, "DriftStatus": "NOT_CHECKED",
        });
        (scope.region, shown)
    });
    Ok(found.collect())
}

pub(super) fn describe_instance(records: &Records<'_>, given: &Members) -> Answered {
    Ok(answer(json!({ "StackInstance": instances(records, given)?.pop().ok_or_else(|| no_instance(given))?.1 })))
}

pub(super) fn list_instances(records: &Records<'_>, given: &Members) -> Answered {
    page(given, "Summaries", instances(records, given)?, |shown| shown)
}

fn operation(records: &Records<'_>, set: &StackSet, one: &StackSetOperation) -> Value {
    let status = set.status_of(records.state, records.scope, one);
    json!({ "OperationId": one.id, "StackSetId": set.id(), "Action": one.action, "Status": status, "CreationTimestamp": seconds(one.created_at) })
}

pub(super) fn describe_operation(records: &Records<'_>, given: &Members) -> Answered {
    let set = of(records, given)?;
    let found = set.operations.iter().find(|one| one.id == field(given, "OperationId"));
    let one = found.ok_or_else(|| {
        refused(
            Origin::missing(&field(given, "OperationId")),
            "OperationNotFoundException",
            "The specified operation doesn't exist.",
        )
    })?;
    Ok(answer(json!({ "StackSetOperation": operation(records, &set, one) })))
}

pub(super) fn list_operations(records: &Records<'_>, given: &Members) -> Answered {
    let set = of(records, given)?;
    page(
        given,
        "Summaries",
        set.operations.iter().rev().enumerate().map(|(at, one)| (format!("{at:03}"), one)),
        |one| operation(records, &set, one),
    )
}
