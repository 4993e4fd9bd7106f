//! Runs a schedule while leaders crash and clocks are wrong, and returns the due times for which it started tasks.

use std::collections::BTreeMap;

use drydock_proto::ecs::CreateClusterRequest;
use drydock_simulator::{EPOCH_MS, Watch, World, tables};
use drydock_state::{Command, Millis, TaskKey};
use serde_json::json;

/// The time from one crash to the next, in milliseconds.
const ROUND_MS: Millis = 120_000;

/// The result of [`fire_through_failovers`].
#[derive(Debug, Default)]
pub struct Firings {
    /// The scheduled time in each task's command, in ascending order.
    pub times: Vec<String>,
    /// The leaders that crashed.
    pub failovers: u64,
    /// How often the cluster's time was set back.
    pub setbacks: u64,
}

/// Crashes the leader every two minutes from `start`, within milliseconds of the full minute. In each round, one controller's clock is
/// hours off. Once, all clocks are five minutes ahead for a while, so the cluster's time is set back and some minutes occur twice.
///
/// # Errors
/// The simulator found a fault in the control plane, or the schedule was refused.
pub fn fire_through_failovers(
    seed: u64,
    expression: &str,
    time_zone: &str,
    start: Millis,
    rounds: u64,
) -> Result<Firings, String> {
    let start = start.checked_sub(EPOCH_MS + ROUND_MS).ok_or("the start is before the simulator's epoch")? + ROUND_MS;
    let mut world = World::watched(start - ROUND_MS / 2, seed, 3)?;
    world.start_machines(1);
    world.run_all_services();
    world.allow_rest();
    create_schedule(&mut world, expression, time_zone)?;
    let (mut firings, mut tasks, mut latest) = (Firings::default(), BTreeMap::<TaskKey, String>::new(), 0);
    for round in 0..rounds {
        // The clocks drift ahead slowly, so that no due time is jumped over.
        let ahead = if round < 20 { round.min(10) * 30_000 } else { 0 };
        let (odd, error) = (world.any_controller(), world.random.below(6 * 3_600_000));
        for (id, controller) in &mut world.controllers {
            controller.clocks.began = EPOCH_MS + if *id == odd { error } else { 3 * 3_600_000 + ahead } - 3 * 3_600_000;
        }
        let moment = start + round * ROUND_MS + world.random.below(25);
        world.run(moment.saturating_sub(world.now));
        if let Some(id) = world.controllers.iter().find_map(|(id, one)| one.leads_now().map(|_| *id)) {
            let survives = world.random.chance(500);
            world.crash(id, survives.into());
            world.start_after(3_000, id);
            firings.failovers += 1;
        }
        // The controllers set their time back only after ten quiet minutes, which a restart begins anew.
        world.run(if round == 20 { 7 * ROUND_MS } else { 10_000 });
        world.sound()?;
        for (_, entry) in world.driver.fresh.drain(..) {
            firings.setbacks += u64::from(std::mem::replace(&mut latest, entry.state.now()) > latest);
            for task in entry.state.all_tasks() {
                let overrides = task.launch.overrides.iter().flat_map(|overrides| &overrides.container_overrides);
                tasks
                    .entry(task.key)
                    .or_insert_with(|| overrides.flat_map(|container| container.command.clone()).collect());
            }
        }
    }
    firings.times = tasks.into_values().collect();
    firings.times.sort();
    Ok(firings)
}

fn create_schedule(world: &mut World<Watch>, expression: &str, time_zone: &str) -> Result<(), String> {
    let container =
        json!({ "name": "job", "image": "job", "memory": 8, "dockerLabels": { "drydock.sim/run-for-ms": "1000" } });
    let definition = serde_json::from_value(json!({ "family": "job", "containerDefinitions": [container] }))
        .map_err(|error| error.to_string())?;
    world.request(Command::CreateCluster(Box::new(CreateClusterRequest {
        cluster_name: Some("default".to_owned()),
        ..Default::default()
    })))?;
    world.request(Command::RegisterTaskDefinition(Box::new(definition)))?;
    let target = json!({
        "Arn": "arn:aws:ecs:us-east-1:000000000000:cluster/default",
        "RoleArn": "arn:aws:iam::000000000000:role/scheduler",
        "EcsParameters": { "TaskDefinitionArn": "job" },
        "Input": r#"{ "containerOverrides": [{ "name": "job", "command": ["<aws.scheduler.scheduled-time>"] }] }"#,
    });
    let schedule = json!({
        "Name": "job", "ScheduleExpression": expression, "ScheduleExpressionTimezone": time_zone,
        "FlexibleTimeWindow": { "Mode": "OFF" }, "Target": target,
    });
    world.request(tables::write("scheduler", "CreateSchedule", &schedule)).map(drop)
}
