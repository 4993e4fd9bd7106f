//! `drydock service deploy`, with its rehearsal before the deployment and its probe during it.

use std::path::PathBuf;

use clap::builder::Resettable;
use clap::{Arg, ArgGroup, Args};
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words::name_of;
use drydock_proto::ecs::{Service, UpdateServiceRequest, UpdateServiceResponse};
use drydock_simulate::Next;

use super::express::flags::ExpressFlags;
use super::probe::ProbeFlags;
use super::{express, images};
use crate::shared::lines::{service_line, started_deploying};
use crate::shared::lookups::short_name;
use crate::shared::wait::{Wait, waited};
use crate::task_definition::DefinitionFile;

/// What to deploy, and how to watch it.
#[derive(Debug, Args)]
#[command(mut_group("ExpressFlags", |group| group.conflicts_with_all(["task_definition", "file", "images", "rehearse"])))]
#[command(group = ArgGroup::new("waiting").args(["wait", "probe"]).multiple(true))]
#[command(mut_args(requires_waiting))]
pub struct Arguments {
    /// Name or ARN.
    pub(crate) service: String,
    /// FAMILY (its latest revision), FAMILY:REVISION or ARN.
    #[arg(short, long, conflicts_with = "file")]
    task_definition: Option<String>,
    /// A task definition to register first (JSON or YAML, `-` is stdin).
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// An imagedefinitions.json, as CodePipeline takes it. Registers and deploys the current task definition with these images.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["file", "task_definition"])]
    images: Option<PathBuf>,
    /// Rehearses the deployment in virtual time first. If the rehearsal fails, asks for confirmation on a terminal, and otherwise
    /// exits with code 1 and changes nothing. A scenario can add its own expectations.
    #[arg(long, value_name = "SCENARIO", require_equals = true)]
    rehearse: Option<Option<PathBuf>>,
    #[command(flatten)]
    wait: Wait,
    #[command(flatten)]
    probe: ProbeFlags,
    #[command(flatten)]
    express: ExpressFlags,
}

/// Here a probe waits too, so the flags of the wait don't need `--wait`.
fn requires_waiting(flag: Arg) -> Arg {
    match flag.get_id().as_str() {
        "timeout" | "progress" => flag.requires(Resettable::Reset).requires("waiting"),
        _ => flag,
    }
}

pub(crate) async fn run(context: &Context, arguments: Arguments) -> Result<(), Failure> {
    let Arguments { service, task_definition, file, images, rehearse, wait, probe, express } = arguments;
    let probe = probe.prepare(context, &service).await?;
    if !express.is_empty() {
        return Box::pin(express::deploy(context, &service, express, wait, probe)).await;
    }
    let file = match images {
        Some(images) => Some(images::next_definition(context, &service, &images).await?.into()),
        None => file.map(|file| DefinitionFile::read(context, &file)).transpose()?,
    };
    if let Some(scenario) = rehearse {
        let next = match (&file, &task_definition) {
            (Some(file), _) => Next::Read(Box::new(file.checked()?)),
            (None, Some(name)) => Next::Registered(name.clone()),
            (None, None) => Next::Same,
        };
        Box::pin(drydock_simulate::before_deployment(context, name_of(&service), next, Vec::new(), scenario)).await?;
    }
    let start = Box::pin(start(context, &service, task_definition, file));
    if let Some(probe) = probe {
        return Box::pin(probe.around(context, start, wait)).await;
    }
    let mut description = start.await?;
    let line = if wait.wait {
        description = waited(context, &description, wait).await?;
        service_line("deployed", Some(&description), context.screen.room())
    } else {
        started_deploying(context, name_of(&service), Some(&description))
    };
    context.screen.answer_line(&UpdateServiceResponse { service: Some(description) }, || line)
}

/// Registers the file if there is one, and starts the deployment.
async fn start(
    context: &Context,
    service: &str,
    mut task_definition: Option<String>,
    file: Option<DefinitionFile>,
) -> Result<Service, Failure> {
    if let Some(file) = file {
        let definition =
            file.register(context).await?.task_definition.ok_or_else(|| Failure::incomplete("task definition"))?;
        context.screen.note(&format!("registered {}", short_name(&definition)));
        task_definition = definition.task_definition_arn;
    }
    // The same definition again is no change to ECS, but a user who deploys wants new tasks.
    let request = UpdateServiceRequest {
        cluster: context.in_cluster(),
        service: Some(service.to_owned()),
        force_new_deployment: Some(true),
        task_definition,
        ..Default::default()
    };
    context.client.ask(Kind::Once, request).await?.service.ok_or_else(|| Failure::incomplete("service"))
}
