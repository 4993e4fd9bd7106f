//! The buttons: from a form that was sent to a page's address to the one request of ECS that it stands for.

use drydock_proto::ecs::{
    DescribeTaskDefinitionRequest, StopServiceDeploymentRequest, StopTaskRequest, UpdateServiceRequest,
};

use crate::address::{Address, Screen, fields};
use crate::gather::PageContext;
use crate::page::Refusal;
use crate::rollback::{Obstacle, Rollbacks};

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
        (Screen::Service, "roll-back") => return rollback(sight, address, field("deployment")),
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

fn rollback(sight: &PageContext<'_>, address: &Address, deployment: &str) -> Result<Write, Refusal> {
    let (cluster, service) = sight.service(address)?;
    let refusal = |obstacle: Obstacle| Refusal::bad(obstacle.sentence().to_owned());
    let number = deployment.parse().map_err(|_| refusal(Obstacle::Unavailable))?;
    Rollbacks { sight, cluster, service }.request(number).map_err(refusal)
}
