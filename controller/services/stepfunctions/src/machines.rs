//! The operations that store, check and describe state machines, and those that describe activities.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::table::rows::{set, some, text};
use drydock_kit::table::{self, Answered, Members, Operation, Records};
use drydock_kit::{Apply, AwsError, Leader, Query, refused};
use serde_json::{Value, json};

use crate::definition::variable_references;
use crate::table::{ACTIVITY, CHANGE_MACHINE, DEFINITION_OBJECT, INVALID, MACHINE, STORE_MACHINE, TABLE};
use crate::validation::{self, Problem};
use crate::{aliases, last_part, requests, versions};

/// The fields whose change makes a new revision.
pub(crate) const SETTINGS: [&str; 5] =
    ["definition", "roleArn", "loggingConfiguration", "tracingConfiguration", "encryptionConfiguration"];

/// What an execution runs.
pub(crate) struct Selection {
    /// The state machine's fields, now or when the version was published.
    pub(crate) machine: Members,
    pub(crate) version_arn: Option<String>,
    pub(crate) alias_arn: Option<String>,
}

/// A state machine's ARN, and the number of a version or the name of an alias after it.
pub(crate) fn split_arn(arn: &str) -> (&str, Option<&str>) {
    match arn.match_indices(':').nth(6) {
        Some((at, _)) => (&arn[..at], Some(&arn[at + 1..])),
        None => (arn, None),
    }
}

/// The fields of a state machine itself.
pub(crate) fn find(records: &Records<'_>, arn: &str) -> Answered {
    let (_, machine) = records.named(records.kind(MACHINE), &set(json!({ "stateMachineArn": arn })))?;
    Ok(machine.members)
}

/// Resolves the ARN of a state machine, a version or an alias. `random` chooses among the versions of an alias.
pub(crate) fn select(records: &Records<'_>, arn: &str, random: u128) -> Result<Selection, AwsError> {
    let routed = aliases::find(records, arn).and_then(|alias| alias.choose(random));
    let alias_arn = routed.is_some().then(|| arn.to_owned());
    let version_arn = routed.unwrap_or_else(|| arn.to_owned());
    Ok(match versions::find(records, &version_arn) {
        Some(version) => Selection { machine: version.machine, version_arn: Some(version_arn), alias_arn },
        None => Selection { machine: find(records, arn)?, version_arn: None, alias_arn: None },
    })
}

fn publishes(request: &Members) -> bool {
    request.get("publish") == Some(&Value::Bool(true))
}

/// Stores a state machine, and publishes it if the request says so.
fn store(apply: &mut Apply<'_>, operation: &Operation, name: &str, mut request: Members) -> Answered {
    let is_published = publishes(&request);
    if is_published {
        versions::check_room(&Records::new(&TABLE, apply.state, apply.scope), name)?;
    }
    request.remove("publish");
    let description = request.remove("versionDescription").and_then(|value| value.as_str().map(str::to_owned));
    let mut machine = table::write(apply, &TABLE, operation, request)?;
    if is_published {
        let records = Records { now: apply.now, ..Records::new(&TABLE, apply.state, apply.scope) };
        let (changes, version) = versions::add(&records, &machine, description);
        table::make(apply, apply.scope, changes);
        machine.extend(some(&version, &["stateMachineVersionArn"]));
    }
    Ok(machine)
}

pub(crate) fn create(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let machine = store(apply, &STORE_MACHINE, text(request, "name"), request.clone())?;
    Ok(some(&machine, &["stateMachineArn", "creationDate", "stateMachineVersionArn"]))
}

pub(crate) fn update(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let arn = text(request, "stateMachineArn");
    let records = Records::new(&TABLE, apply.state, apply.scope);
    let before = find(&records, arn)?;
    // The table fills in defaults, so only its result tells whether anything changes.
    let (_, after) = table::changes::decide(records, &CHANGE_MACHINE, request)?;
    let mut change = request.clone();
    if some(&before, &SETTINGS) != some(&after, &SETTINGS) {
        change.insert("revisionId".to_owned(), drydock_model::ids::uuid(apply.ids.bits(), 0).into());
    }
    let machine = store(apply, &CHANGE_MACHINE, last_part(arn), change)?;
    Ok(some(&machine, &["updateDate", "revisionId", "stateMachineVersionArn"]))
}

pub(crate) fn screen(query: &Query<'_>, request: &Members) -> Result<(), AwsError> {
    requests::check_write(query, request)?;
    if request.get(DEFINITION_OBJECT).is_some_and(Value::is_object) {
        return Err(refused(Gap, INVALID, "Drydock reads a definition from S3 only in a cluster."));
    }
    if !SETTINGS.iter().any(|field| request.contains_key(*field)) {
        let fields = "the definition, the role ARN, the LoggingConfiguration, or the TracingConfiguration";
        return Err(refused(Aws, "MissingRequiredParameter", format!("Either {fields} must be specified")));
    }
    if !publishes(request) && !text(request, "versionDescription").is_empty() {
        return Err(refused(Aws, INVALID, "Version description can only be set when publish is true"));
    }
    let Some(definition) = request.get("definition").and_then(Value::as_str) else { return Ok(()) };
    Ok(validation::check(query.state, definition)?)
}

/// A machine that needs a missing feature is stored, so that its stack deploys, but it never starts.
pub(crate) fn screen_start(leader: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    requests::check_write(leader, request)?;
    let records = Records::new(&TABLE, leader.state, leader.scope);
    let arn = text(request, "stateMachineArn");
    let candidates = aliases::find(&records, arn).map_or_else(|| vec![arn.to_owned()], aliases::Alias::version_arns);
    // The write itself reports a machine that doesn't exist.
    for selection in candidates.iter().filter_map(|arn| select(&records, arn, 0).ok()) {
        if let Some(why) = validation::missing_feature(leader.state, text(&selection.machine, "definition")) {
            return Err(refused(Gap, INVALID, format!("The state machine is only stored. {why}")));
        }
    }
    Ok(())
}

#[allow(clippy::unnecessary_wraps, reason = "the signature of an operation")]
pub(crate) fn validate(records: &Records<'_>, request: &Members) -> Answered {
    let definition = text(request, "definition");
    let mut problem = validation::check(records.state, definition).err();
    // Terraform validates before it creates, so this operation accepts whatever CreateStateMachine accepts.
    if problem.is_none() {
        problem = validation::check_for_aws(definition, text(request, "type") == "EXPRESS").err();
    }
    let result = if problem.is_none() { "OK" } else { "FAIL" };
    let mut diagnostics = Vec::new();
    if let Some(Problem { code, message, location, .. }) = problem {
        diagnostics.push(set(json!({ "severity": "ERROR", "code": code, "message": message, "location": location })));
    }
    if text(request, "severity") == "WARNING"
        && let Some(why) = validation::missing_feature(records.state, definition)
    {
        diagnostics.push(set(json!({ "severity": "WARNING", "code": "STORED_ONLY", "message": why })));
    }
    Ok(set(json!({ "result": result, "diagnostics": diagnostics, "truncated": false })))
}

pub(crate) fn describe(records: &Records<'_>, request: &Members) -> Answered {
    let arn = text(request, "stateMachineArn");
    let mut machine = match versions::find(records, arn) {
        Some(version) => version.described(),
        None => find(records, arn)?,
    };
    if !requests::wants_data(request) {
        machine.insert("definition".to_owned(), "{}".into());
    }
    if let Some(references) = variable_references(text(&machine, "definition")) {
        machine.insert("variableReferences".to_owned(), references);
    }
    Ok(machine)
}

pub(crate) fn describe_activity(records: &Records<'_>, request: &Members) -> Answered {
    let (_, mut activity) = records.named(records.kind(ACTIVITY), request)?;
    activity.members.entry("encryptionConfiguration").or_insert_with(|| json!({ "type": "AWS_OWNED_KEY" }));
    Ok(activity.members)
}

fn summaries(records: &Records<'_>, kind: &str) -> Vec<(String, Value)> {
    let kind = records.kind(kind);
    let fields = [kind.arn, "name", "type", "creationDate"];
    let resources = records.all(kind).into_iter();
    resources.map(|record| (text(&record.members, "name").to_owned(), some(&record.members, &fields).into())).collect()
}

pub(crate) fn list(records: &Records<'_>, request: &Members) -> Answered {
    requests::page(request, "stateMachines", summaries(records, MACHINE))
}

pub(crate) fn list_activities(records: &Records<'_>, request: &Members) -> Answered {
    requests::page(request, "activities", summaries(records, ACTIVITY))
}
