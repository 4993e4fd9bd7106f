//! Replaces the other services of a cluster by the room that they leave, so that a trial costs only as much as the tuned service.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::subject::Subject;
use super::trial;
use crate::check::Fault;
use crate::director::Director;
use crate::scenario::InstanceGroup;

struct Room {
    has_tasks: bool,
    cpu: u32,
    memory_mib: u32,
}

/// The instances that the service can use, each without what the other services have reserved there.
pub(super) fn room_left(subject: &Subject<'_>, seed: u64) -> Result<Vec<InstanceGroup>, Fault> {
    let (scenario, materials) = trial::stage(subject, None, &subject.unchanged());
    let mut spectator = trial::ignore;
    let mut director = Director::new(&scenario, &materials, seed, &mut spectator)?;
    director.prepare()?;
    let state = director.state();
    let service = state.all_services().find(|row| *row.name == *subject.deploy.service);
    let service = service.ok_or_else(|| format!("{} wasn't created", subject.deploy.service))?;
    let rows: BTreeMap<_, _> = state.all_instances().map(|row| (&*row.info.token, row)).collect();
    // The machines have joined in the order of their groups.
    let mut machines = director.fleet.machines.iter();
    let mut instances = Vec::new();
    for group in &scenario.instances {
        let members = (0..group.count.unwrap_or(1)).filter_map(|_| rows.get(machines.next()?.name.as_str()));
        let mut rooms = Vec::new();
        for row in members {
            let mut room = Room { has_tasks: false, cpu: row.remaining.cpu, memory_mib: row.remaining.memory_mib };
            for task in state
                .live_tasks_on(row.key)
                .filter(|task| task.service.is_some_and(|owner| owner.service == service.key))
            {
                room.has_tasks = true;
                room.cpu += task.launch.needs.cpu;
                room.memory_mib += task.launch.needs.memory_mib;
            }
            rooms.push(room);
        }
        // Old and new tasks together can't use more instances than this.
        let useful = service.desired_count.saturating_add(subject.after.request.desired_count().unsigned_abs());
        rooms.sort_by_key(|room| Reverse((room.has_tasks, room.cpu.min(room.memory_mib))));
        instances.extend(rooms.iter().zip(0..useful.max(1)).map(|(room, _)| InstanceGroup {
            count: None,
            // An agent without any CPU or memory can't register.
            cpu: Some(room.cpu.max(1)),
            memory_mib: Some(room.memory_mib.max(1)),
            ..group.clone()
        }));
    }
    Ok(instances)
}
