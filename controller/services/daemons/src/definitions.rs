//! The operations on daemon task definitions, and the timer that completes their deletion.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::{
    Apply, AwsError, ClockShift, Document, ExceptionName, Keys, Millis, Next, Query, SCHEMA_FAIR_STORES, Timed, millis,
    timestamp,
};
use drydock_model::pagination::Page;
use drydock_model::requests::task_definitions::reference;
use drydock_model::wire;
use drydock_proto::ecs::{self, DaemonTaskDefinitionStatus as Status, DaemonTaskDefinitionStatusFilter as Filter};

use crate::limits::{DEFINITION_DELETION_MS, DEFINITION_POLL_MS, PAGE_MAX, REVISIONS_MAX};
use crate::{Daemon, DaemonFamily, Definition, arns, conversion, step};

/// The internal write that takes a deleted definition to its next stage.
pub(crate) const RETIRE: &str = "/drydock.daemons/RetireDefinition";

impl Document for DaemonFamily {
    const KIND: &'static str = "ecs:daemon-family";
}

impl Document for Definition {
    const KIND: &'static str = "ecs:daemon-task-definition";
    const KEYS: Option<Keys<Self>> = Some(|definition| vec![status_key(definition.status(), &definition.name())]);

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.may_be_due(&mut self.forget_at);
        if let Some(description) = &mut self.description {
            shift.in_document(&mut description.registered_at);
            shift.in_document(&mut description.delete_requested_at);
        }
    }
}

/// A space sorts before every character of a family, so these names are ordered by family and revision.
fn document_name(family: &str, revision: i64) -> String {
    format!("{family} {revision:07}")
}

fn family_of(document_name: &str) -> Option<&str> {
    document_name.split(' ').next()
}

fn status_key(status: Status, name: &str) -> String {
    format!("{}/{name}", i32::from(status))
}

/// The names of the documents with a status that start with a prefix. No document is decoded.
fn names<'a>(query: &Query<'a>, status: Status, prefix: &str) -> Vec<&'a str> {
    query.state.keys_from::<Definition>(query.scope, &status_key(status, prefix), "").map(|(_, name)| name).collect()
}

impl Definition {
    /// Finds a definition by its ARN or `FAMILY:REVISION`, or a family's latest active revision.
    pub(crate) fn find(query: &Query<'_>, text: &str) -> Result<Self, AwsError> {
        let reference = reference(arns::name(query.scope, arns::DEFINITION, text)?)?;
        let name = match reference.revision {
            Some(revision) => Some(document_name(&reference.family, revision.into())),
            None => names(query, Status::Active, &format!("{} ", reference.family)).pop().map(str::to_owned),
        };
        // Terraform looks for the words "not found".
        name.and_then(|name| query.state.document(query.scope, &name))
            .ok_or_else(|| AwsError::client(Origin::missing(&text), "Daemon task definition not found."))
    }

    pub(crate) fn arn(&self) -> &str {
        self.description.as_ref().map_or("", |description| description.daemon_task_definition_arn())
    }

    pub(crate) fn status(&self) -> Status {
        self.description.as_ref().map_or(Status::Unspecified, |description| description.status())
    }

    fn name(&self) -> String {
        let description = self.description.as_ref();
        description
            .map_or_else(String::new, |description| document_name(description.family(), description.revision().into()))
    }

    /// With AWS's delays, even an unused definition stays DELETE_IN_PROGRESS for a while.
    fn earliest_deletion(&self, query: &Query<'_>) -> Option<Millis> {
        let settings = query.state.settings();
        let requested_at = millis(self.description.as_ref()?.delete_requested_at.as_ref()?);
        drydock_kit::fidelity::has_aws_delays(query.state)
            .then(|| requested_at + settings.shortened(DEFINITION_DELETION_MS))
    }

    pub(crate) fn store(&self, apply: &mut Apply<'_>) {
        apply.put_document(apply.scope, &self.name(), self);
    }
}

pub(crate) fn register_daemon_task_definition(
    apply: &mut Apply<'_>,
    request: &ecs::RegisterDaemonTaskDefinitionRequest,
) -> Result<ecs::RegisterDaemonTaskDefinitionResponse, AwsError> {
    let runnable = conversion::runnable(apply, request)?;
    let family = apply.state.document::<DaemonFamily>(apply.scope, request.family());
    let revision = family.map_or(1, |family| family.last_revision + 1);
    if revision > REVISIONS_MAX {
        let message = format!("A family has at most {REVISIONS_MAX} revisions.");
        return Err(AwsError::new(Origin::Quota, ExceptionName::LimitExceeded, message));
    }
    let arn = arns::arn(apply.scope, arns::DEFINITION, &format!("{}:{revision}", request.family()));
    // Terraform expects these two defaults, and takes any other for a change.
    let mut containers = request.container_definitions.clone();
    for container in &mut containers {
        container.cpu.get_or_insert(0);
        container.essential.get_or_insert(true);
    }
    let description = ecs::DaemonTaskDefinition {
        daemon_task_definition_arn: Some(arn.clone()),
        family: request.family.clone(),
        revision: Some(revision),
        task_role_arn: request.task_role_arn.clone(),
        execution_role_arn: request.execution_role_arn.clone(),
        container_definitions: containers,
        volumes: request.volumes.clone(),
        cpu: request.cpu.clone(),
        memory: request.memory.clone(),
        status: Some(Status::Active.into()),
        registered_at: Some(timestamp(apply.now)),
        delete_requested_at: None,
        registered_by: Some(apply.caller.to_owned()),
        pid_mode: request.pid_mode,
        ipc_mode: request.ipc_mode,
    };
    let definition = Definition {
        description: Some(description),
        runnable: Some(ecs::TaskDefinition { revision: Some(revision), ..runnable }),
        tags: request.tags.clone(),
        forget_at: None,
    };
    definition.store(apply);
    apply.put_document(apply.scope, request.family(), &DaemonFamily { last_revision: revision });
    Ok(ecs::RegisterDaemonTaskDefinitionResponse { daemon_task_definition_arn: Some(arn) })
}

pub(crate) fn describe_daemon_task_definition(
    query: &Query<'_>,
    request: &ecs::DescribeDaemonTaskDefinitionRequest,
) -> Result<ecs::DescribeDaemonTaskDefinitionResponse, AwsError> {
    let definition = Definition::find(query, request.daemon_task_definition())?;
    Ok(ecs::DescribeDaemonTaskDefinitionResponse { daemon_task_definition: definition.description })
}

/// A repeated call succeeds, although AWS's model says that the definition must be ACTIVE.
pub(crate) fn delete_daemon_task_definition(
    apply: &mut Apply<'_>,
    request: &ecs::DeleteDaemonTaskDefinitionRequest,
) -> Result<ecs::DeleteDaemonTaskDefinitionResponse, AwsError> {
    let name = arns::name(apply.scope, arns::DEFINITION, request.daemon_task_definition())?;
    if reference(name)?.revision.is_none() {
        return Err(AwsError::invalid_parameter(Aws, "Specify the revision of the daemon task definition to delete."));
    }
    let mut definition = Definition::find(&Query::new(apply.state, apply.scope), name)?;
    if let Some(description) =
        definition.description.as_mut().filter(|description| description.status() == Status::Active)
    {
        description.status = Some(Status::DeleteInProgress.into());
        description.delete_requested_at = Some(timestamp(apply.now));
        definition.store(apply);
    } else if apply.schema < SCHEMA_FAIR_STORES {
        // A stack or a workflow may have stored this refusal.
        return Err(AwsError::client(Aws, "The daemon task definition is already deleted or being deleted."));
    }
    Ok(ecs::DeleteDaemonTaskDefinitionResponse { daemon_task_definition_arn: Some(definition.arn().to_owned()) })
}

pub(crate) fn list_daemon_task_definitions(
    query: &Query<'_>,
    request: &ecs::ListDaemonTaskDefinitionsRequest,
) -> Result<ecs::ListDaemonTaskDefinitionsResponse, AwsError> {
    wire::json_len(request)?;
    let page =
        Page::new("ListDaemonTaskDefinitions", request.next_token.as_deref(), request.max_results, PAGE_MAX, PAGE_MAX)?;
    let statuses: &[Status] = match request.status() {
        Filter::Unspecified | Filter::Active => &[Status::Active],
        Filter::DeleteInProgress => &[Status::DeleteInProgress],
        Filter::All => &[Status::Active, Status::DeleteInProgress],
    };
    let prefix = match request.family() {
        "" => request.family_prefix().to_owned(),
        family => format!("{family} "),
    };
    let mut matches: Vec<&str> = statuses.iter().flat_map(|status| names(query, *status, &prefix)).collect();
    matches.retain(|name| name.starts_with(request.family_prefix()));
    matches.sort_unstable_by(|left, right| right.cmp(left));
    if request.revision() == ecs::DaemonTaskDefinitionRevisionFilter::LastRegistered {
        matches.dedup_by(|older, newer| family_of(older) == family_of(newer));
    }
    let is_descending = request.sort() == ecs::SortOrder::Desc;
    if !is_descending {
        matches.reverse();
    }
    if let Some(after) = page.after.as_deref() {
        matches.retain(|name| if is_descending { *name < after } else { *name > after });
    }
    let (matches, next_token) = page.cut(matches, |name| (*name).to_owned());
    let summaries = matches
        .into_iter()
        .filter_map(|name| query.state.document::<Definition>(query.scope, name)?.description)
        .map(|description| ecs::DaemonTaskDefinitionSummary {
            arn: description.daemon_task_definition_arn,
            registered_at: description.registered_at,
            registered_by: description.registered_by,
            delete_requested_at: description.delete_requested_at,
            status: description.status,
        });
    Ok(ecs::ListDaemonTaskDefinitionsResponse { daemon_task_definitions: summaries.collect(), next_token })
}

impl Timed for Definition {
    fn next(&self, _name: &str, query: &Query<'_>) -> Next {
        if self.status() == Status::Active {
            return Next::Idle;
        }
        if let Some(at) = self.forget_at.or_else(|| self.earliest_deletion(query)).filter(|at| query.now < *at) {
            return Next::At(at);
        }
        if !query.state.documents_by::<Daemon>(query.scope, self.arn()).is_empty() {
            return Next::At(query.now + query.state.settings().shortened(DEFINITION_POLL_MS));
        }
        let request = ecs::DeleteDaemonTaskDefinitionRequest { daemon_task_definition: Some(self.arn().to_owned()) };
        step::write(RETIRE, &request)
    }
}

/// An unused definition is shown as DELETED for a while, because AWS's waiter expects that status.
pub(crate) fn retire(apply: &mut Apply<'_>, request: &ecs::DeleteDaemonTaskDefinitionRequest) -> Result<(), AwsError> {
    let mut definition = Definition::find(&Query::new(apply.state, apply.scope), request.daemon_task_definition())?;
    if definition.forget_at.is_some() {
        apply.remove_document::<Definition>(apply.scope, &definition.name());
    } else if let Some(description) = &mut definition.description {
        description.status = Some(Status::Deleted.into());
        definition.forget_at = Some(apply.now + apply.state.settings().inactive_retention_ms);
        definition.store(apply);
    }
    Ok(())
}
