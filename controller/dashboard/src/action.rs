//! The buttons: from a form that was sent to a page's address to the one request of ECS that it stands for.

use drydock_model::status::ServiceDeploymentStatus;
use drydock_proto::ecs::{
    DescribeTaskDefinitionRequest, StopServiceDeploymentRequest, StopServiceDeploymentStopType, StopTaskRequest,
    UpdateServiceRequest,
};
use drydock_state::query::Arns;

use crate::address::{Address, Screen, fields};
use crate::gather::PageContext;
use crate::page::Refusal;
use crate::rollback;

/// `stoppedReason` of a task that was stopped by its button.
const STOPPED: &str = "Stopped in the dashboard";

/// What a button asks of ECS.
#[derive(Debug, Clone, PartialEq)]
#[allow(missing_docs, reason = "AWS's own names")]
pub enum Write {
    UpdateService(Box<UpdateServiceRequest>),
    StopServiceDeployment(Box<StopServiceDeploymentRequest>),
    StopTask(Box<StopTaskRequest>),
    /// The arguments of `drydock` for a rehearsal, which writes nothing.
    Rehearse(Vec<String>),
}

/// Reads a form.
///
/// # Errors
/// It is none of that page's, or what it is about isn't there.
pub fn write(sight: &PageContext<'_>, address: &Address, form: &[u8]) -> Result<Write, Refusal> {
    let form = fields(form)?;
    let field = |name: &str| form.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value.as_str());
    let cluster = Some(address.one_cluster().to_owned());
    if (address.screen, field("do")) == (Screen::Task, "stop") {
        let request = StopTaskRequest { cluster, task: Some(address.task.clone()), reason: Some(STOPPED.to_owned()) };
        return Ok(Write::StopTask(Box::new(request)));
    }
    let mut request = UpdateServiceRequest { cluster, service: Some(address.service.clone()), ..Default::default() };
    match (address.screen, field("do")) {
        (Screen::Service, "scale") => {
            let count = field("count").parse::<i32>().ok().filter(|count| *count >= 0);
            let wrong = || Refusal::bad("The number of tasks must be a whole number, 0 or greater.".to_owned());
            request.desired_count = Some(count.ok_or_else(wrong)?);
        }
        (Screen::Service, "rehearse") => return rehearsal(sight, address, field("to")).map(Write::Rehearse),
        (Screen::Service, "stop") => request.desired_count = Some(0),
        (Screen::Service, "redeploy") => request.force_new_deployment = Some(true),
        // The form names what its reader was shown: sent twice, it doesn't go back twice.
        (Screen::Service, "roll-back") if !field("to").is_empty() => match begun_from(sight, address, field("to"))? {
            Some(arn) => {
                let stop_type = Some(StopServiceDeploymentStopType::Rollback.into());
                let request = StopServiceDeploymentRequest { service_deployment_arn: Some(arn), stop_type };
                return Ok(Write::StopServiceDeployment(Box::new(request)));
            }
            None => {
                let (cluster, service) = sight.service(address)?;
                let restored = rollback::update(sight, cluster, service, field("to"));
                request = UpdateServiceRequest { cluster: request.cluster, service: request.service, ..restored };
            }
        },
        _ => return Err(Refusal::bad("This page has no such button.".to_owned())),
    }
    Ok(Write::UpdateService(Box::new(request)))
}

/// Only names from the state become arguments, since the command would also take a file's path.
fn rehearsal(sight: &PageContext<'_>, address: &Address, to: &str) -> Result<Vec<String>, Refusal> {
    let (cluster, service) = sight.service(address)?;
    let request = DescribeTaskDefinitionRequest { task_definition: Some(to.to_owned()), ..Default::default() };
    let found = sight.query().describe_task_definition(&request).ok().and_then(|found| found.task_definition);
    let definition = found.ok_or_else(|| Refusal::bad(format!("There is no task definition {to:?}.")))?;
    let name = format!("{}:{}", definition.family(), definition.revision());
    let is_current = sight.state.revision(service.target_key()).is_some_and(|row| row.definition.to_string() == name);
    Ok(vec![
        "simulate".to_owned(),
        format!("--region={}", sight.scope.region),
        format!("--cluster={}", cluster.name),
        if is_current { format!("--deploy={}", service.name) } else { format!("--deploy={}={name}", service.name) },
    ])
}

/// ARN of the service's deployment, where it goes on and left that task definition: its tasks that are still there can stay.
fn begun_from(sight: &PageContext<'_>, address: &Address, to: &str) -> Result<Option<String>, Refusal> {
    let (cluster, service) = sight.service(address)?;
    let goes_on = [ServiceDeploymentStatus::Pending, ServiceDeploymentStatus::InProgress];
    let is_that = |number: &u64| {
        sight.state.revision(service.key.revision(*number)).is_some_and(|source| source.definition.to_string() == to)
    };
    let row = sight.state.deployment(service.current_key()).filter(|row| goes_on.contains(&row.status));
    // Of several, a stop goes back to the last that succeeded: tasks of one that failed before may still be stopping.
    let completed =
        service.completed_deployment.and_then(|number| sight.state.deployment(service.key.deployment(number)));
    let is_last = completed.is_some_and(|completed| is_that(&completed.target_revision));
    let row = row.filter(|row| {
        row.source_revisions.iter().any(is_that) && (is_last || row.source_revisions.iter().all(is_that))
    });
    Ok(row.map(|row| Arns::new(sight.scope, &cluster.name).deployment(&service.name, row.id)))
}
