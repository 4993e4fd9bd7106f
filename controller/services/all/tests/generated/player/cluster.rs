//! A cluster whose leader, reconciler and agents the tests play.

use std::collections::BTreeSet;

use drydock_kit::Query;
use drydock_model::resources::Available;
use drydock_model::status::{DesiredStatus, StopCode, TaskStatus};
use drydock_state::{Command, Key};
use drydock_world::World;

pub(crate) fn with_two_instances() -> World {
    let mut world = World::with(drydock_services::ALL.0);
    world.cluster("default");
    for zone in ["eu-west-1a", "eu-west-1b"] {
        let capacity = Available { cpu: 4_096, memory_mib: 8_192, ..Available::default() };
        world.join_with(zone, capacity, zone, &[drydock_model::ebs::CAPABILITY]);
    }
    world
}

/// Lets ten seconds pass. A task with the image `broken` fails to start.
pub(crate) fn tick(world: &mut World) {
    world.run_timers();
    let dirty: BTreeSet<Key> = world.state.all_services().map(|service| Key::Service(service.key)).collect();
    for command in drydock_reconcile::step(&world.state, &dirty, world.now, 1, 100).commands() {
        world.apply(command);
    }
    for task in world.state.all_tasks().filter(|task| !task.is_stopped()).cloned().collect::<Vec<_>>() {
        let is_broken = Query::new(&world.state, &world.scope).render_task(&task).containers[0].image() == "broken";
        let stops = is_broken || task.desired_status == DesiredStatus::Stopped;
        let mut report = world.report(task.key, if stops { TaskStatus::Stopped } else { TaskStatus::Running });
        if is_broken {
            (report.stop_code, report.stopped_reason) =
                (Some(StopCode::TaskFailedToStart), "CannotPullContainerError: no such image".to_owned());
        }
        if report.last_status != task.last_status {
            world.apply(Command::ReportStatuses(vec![report]));
        }
    }
    world.now += 10_000;
}
