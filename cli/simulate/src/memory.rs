//! Reads what a live cluster remembers of its tasks: their times, their definitions, and the events that are kept of them. Changes
//! nothing.

use drydock_client::context::Context;
use drydock_client::control::status;
use drydock_client::event_stream::{DetailType, Events, Next, SILENCE};
use drydock_client::failure::Failure;
use drydock_client::output::words::now;
use drydock_proto::control::WatchEventsRequest;
use drydock_proto::control::event::Detail;
use drydock_proto::ecs::Task;
use drydock_rehearsal::Materials;
use drydock_rehearsal::pace::{Memory, is_among, repositories};

use super::live::{self, Live};
use super::origin::{Origin, in_parallel};

/// Tasks that are described, of those that run and of those that have stopped; nothing is learnt from more.
const TASKS_MAX: usize = 5_000;
/// Task definitions that are read beside those of the services: those of the newest tasks.
const DEFINITIONS_MAX: usize = 200;

/// What there is to learn from about the images of `materials`.
///
/// # Errors
/// Those of the calls.
pub(super) async fn read(origin: Origin<'_>, live: &Live, materials: &Materials) -> Result<Memory, Failure> {
    let mut memory = Memory::default();
    memory.now_ms = u64::try_from(now() + 1).unwrap_or_default() * 1_000;
    memory.services.clone_from(&live.described);
    let cpu = |one: &_| live::resource(one, "CPU");
    memory.cpu = live.named.values().map(|one| (one.container_instance_arn().to_owned(), cpu(one))).collect();
    memory.tasks = origin.optional("the times of tasks", origin.tasks(TASKS_MAX).await)?.unwrap_or_default();
    memory.tasks.sort_by_key(|task| std::cmp::Reverse(task.created_at.map(|at| (at.seconds, at.nanos))));
    let repositories = repositories(materials);
    let is_related = |task: &&Task| task.containers.iter().any(|one| is_among(&repositories, one.image()));
    let mut unknown = std::collections::BTreeSet::new();
    for arn in memory.tasks.iter().filter(is_related).map(Task::task_definition_arn) {
        if let Some(known) = materials.definitions.get(arn) {
            memory.definitions.entry(arn.to_owned()).or_insert_with(|| known.clone());
        } else if unknown.len() < DEFINITIONS_MAX {
            unknown.insert(arn.to_owned());
        }
    }
    let calls = unknown.into_iter().map(|arn| async move {
        match live::definition(origin, &arn).await {
            // It was deleted since.
            Err(Failure::Ecs { .. } | Failure::AwsRefused { .. }) => Ok(None),
            result => Ok(Some((arn, result?))),
        }
    });
    memory.definitions.extend(in_parallel(calls).await?.into_iter().flatten());
    match origin {
        Origin::Drydock(context) => {
            let status = status(context).await?;
            memory.delays = status.delays;
            if !memory.definitions.is_empty() {
                hear(context, status.applied_index, &mut memory).await?;
            }
        }
        Origin::Aws(_) => memory.is_aws = true,
    }
    Ok(memory)
}

/// All events of tasks that the controller has kept, up to the log entry `until`.
async fn hear(context: &Context, until: u64, memory: &mut Memory) -> Result<(), Failure> {
    let detail_types = vec![DetailType::Task.spelling()];
    let wishes = WatchEventsRequest { cluster: context.in_cluster(), detail_types, ..Default::default() };
    let mut events = Events::new(&context.client, wishes, Some(0));
    while let Ok(next) = tokio::time::timeout(SILENCE, events.next()).await {
        match next? {
            Next::Event(placed) if placed.index > until => break,
            Next::Progress(index) if index >= until => break,
            Next::Event(placed) => {
                if let Some(Detail::Task(task)) = placed.event.detail {
                    memory.hear(task);
                }
            }
            Next::Progress(_) | Next::Lost(_) => {}
        }
    }
    Ok(())
}
