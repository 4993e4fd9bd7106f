//! Reads what a live cluster remembers of its tasks: their times, their definitions, and the events that are kept of them. Changes
//! nothing.

use drydock_proto::control::WatchEventsRequest;
use drydock_proto::control::event::Detail;
use drydock_proto::ecs::{DesiredStatus, ListTasksRequest, Task};
use drydock_simulator::rehearsal::Materials;
use drydock_simulator::rehearsal::pace::{Memory, is_among, repositories};

use super::live::{self, Live};
use crate::commands::controller::status;
use crate::commands::events::{DetailType, Events, Next, SILENCE};
use crate::commands::{Context, pages};
use crate::failure::Failure;
use crate::output::words::now;

/// Tasks that are described, of those that run and of those that have stopped; nothing is learnt from more.
const TASKS_MAX: usize = 5_000;
/// Task definitions that are read beside those of the services: those of the newest tasks.
const DEFINITIONS_MAX: usize = 200;

/// What there is to learn from about the images of `materials`.
///
/// # Errors
/// Those of the calls.
pub(super) async fn read(context: &Context, live: &Live, materials: &Materials) -> Result<Memory, Failure> {
    let mut memory = Memory::default();
    memory.now_ms = u64::try_from(now() + 1).unwrap_or_default() * 1_000;
    memory.services.clone_from(&live.described);
    let cpu = |one: &_| live::resource(one, "CPU");
    memory.cpu = live.named.values().map(|one| (one.container_instance_arn().to_owned(), cpu(one))).collect();
    memory.tasks = tasks(context).await?;
    let repositories = repositories(materials);
    let is_related = |task: &&Task| task.containers.iter().any(|one| is_among(&repositories, one.image()));
    let mut asked = std::collections::BTreeSet::new();
    for arn in memory.tasks.iter().filter(is_related).map(Task::task_definition_arn) {
        let definition = match materials.definitions.get(arn) {
            Some(known) => known.clone(),
            None if asked.len() >= DEFINITIONS_MAX || !asked.insert(arn) => continue,
            None => match live::definition(context, arn).await {
                // It was deleted since.
                Err(Failure::Ecs { .. }) => continue,
                read => read?,
            },
        };
        memory.definitions.insert(arn.to_owned(), definition);
    }
    if !memory.definitions.is_empty() {
        hear(context, &mut memory).await?;
    }
    Ok(memory)
}

/// The newest first.
async fn tasks(context: &Context) -> Result<Vec<Task>, Failure> {
    let mut arns = std::collections::BTreeSet::new();
    for desired in [DesiredStatus::Running, DesiredStatus::Stopped] {
        let request = ListTasksRequest {
            cluster: context.in_cluster(),
            desired_status: Some(desired.into()),
            ..Default::default()
        };
        arns.extend(pages::task_arns(&context.client, request).await?.into_iter().take(TASKS_MAX));
    }
    let (mut tasks, _) = pages::tasks(&context.client, &context.cluster, &Vec::from_iter(arns)).await?;
    tasks.sort_by_key(|task| std::cmp::Reverse(task.created_at.map(|at| (at.seconds, at.nanos))));
    Ok(tasks)
}

/// All events of tasks that the controller has kept until now.
async fn hear(context: &Context, memory: &mut Memory) -> Result<(), Failure> {
    let until = status(context).await?.applied_index;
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
