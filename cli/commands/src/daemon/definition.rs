//! `drydock daemon definition`.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::load::request::DAEMON_TASK_DEFINITION;
use drydock_client::output::words::{age, facts, name_of, now, number, spelling};
use drydock_client::output::{Format, Table};
use drydock_client::pages;
use drydock_proto::ecs::{
    DaemonTaskDefinition, DaemonTaskDefinitionStatus, DeleteDaemonTaskDefinitionRequest,
    DescribeDaemonTaskDefinitionRequest, DescribeDaemonTaskDefinitionResponse, ListDaemonTaskDefinitionsRequest,
    ListDaemonTaskDefinitionsResponse, RegisterDaemonTaskDefinitionRequest, RegisterDaemonTaskDefinitionResponse,
};

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Registers a new revision of a daemon task definition.
    Register {
        /// RegisterDaemonTaskDefinition's input, or the output of `describe` (JSON or YAML, `-` is stdin).
        #[arg(short, long, value_name = "FILE")]
        file: PathBuf,
    },
    /// Lists daemon task definitions.
    #[command(visible_alias = "ls")]
    List {
        /// Only the revisions of this family.
        #[arg(long)]
        family: Option<String>,
    },
    /// Describes a daemon task definition.
    Describe {
        /// FAMILY (its latest revision), FAMILY:REVISION or ARN.
        definition: String,
    },
    /// Deletes a revision. Daemons that use the revision keep running.
    Delete {
        /// FAMILY:REVISION or ARN.
        definition: String,
    },
}

pub(super) async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::Register { file } => {
            let response = register(context, &file).await?;
            let name = name_of(response.daemon_task_definition_arn());
            context.screen.answer_line(&response, || format!("registered {name}"))
        }
        Verb::List { family } => list(context, family).await,
        Verb::Describe { definition } => show(context, find(context, &definition).await?),
        Verb::Delete { definition } => {
            let request = DeleteDaemonTaskDefinitionRequest { daemon_task_definition: Some(definition) };
            let response = context.client.ask(Kind::Once, request).await?;
            let name = name_of(response.daemon_task_definition_arn());
            context.screen.answer_line(&response, || format!("deleted {name}"))
        }
    }
}

pub(super) async fn register(context: &Context, file: &Path) -> Result<RegisterDaemonTaskDefinitionResponse, Failure> {
    let request: RegisterDaemonTaskDefinitionRequest = context.request_from(Some(file), DAEMON_TASK_DEFINITION)?;
    context.client.ask(Kind::Once, request).await
}

pub(super) async fn find(context: &Context, name: &str) -> Result<DaemonTaskDefinition, Failure> {
    let request = DescribeDaemonTaskDefinitionRequest { daemon_task_definition: Some(name.to_owned()) };
    let response = context.client.ask(Kind::Read, request).await?;
    response.daemon_task_definition.ok_or_else(|| Failure::incomplete("daemon task definition"))
}

async fn list(context: &Context, family: Option<String>) -> Result<(), Failure> {
    let definitions = pages::all(async |next_token| {
        let request = ListDaemonTaskDefinitionsRequest { family: family.clone(), next_token, ..Default::default() };
        let page = context.client.ask(Kind::Read, request).await?;
        Ok((page.daemon_task_definitions, page.next_token))
    })
    .await?;
    let mut table = Table::new(&["DEFINITION", "STATUS", "AGE"]);
    for definition in &definitions {
        table.row([
            name_of(definition.arn()).to_owned(),
            spelling::<DaemonTaskDefinitionStatus>(definition.status),
            age(now(), definition.registered_at.as_ref()),
        ]);
    }
    let response = ListDaemonTaskDefinitionsResponse { daemon_task_definitions: definitions, next_token: None };
    context.screen.answer(&response, || table)
}

fn show(context: &Context, definition: DaemonTaskDefinition) -> Result<(), Failure> {
    if context.screen.format != Format::Table {
        return context
            .screen
            .document(&DescribeDaemonTaskDefinitionResponse { daemon_task_definition: Some(definition) });
    }
    let summary = [
        ("status", spelling::<DaemonTaskDefinitionStatus>(definition.status)),
        ("cpu", definition.cpu().to_owned()),
        ("memory", definition.memory().to_owned()),
        ("task role", definition.task_role_arn().to_owned()),
        ("execution role", definition.execution_role_arn().to_owned()),
    ];
    context.screen.line(&facts(definition.daemon_task_definition_arn(), &summary))?;
    let mut table = Table::new(&["CONTAINER", "IMAGE", "CPU", "MEMORY"]);
    for container in &definition.container_definitions {
        table.row([
            container.name().to_owned(),
            container.image().to_owned(),
            number(container.cpu),
            number(container.memory.or(container.memory_reservation)),
        ]);
    }
    context.screen.table(&table)
}
