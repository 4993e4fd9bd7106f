//! What one entry must not do, by the states before and after it. Rows that it says it changed are looked at each time; now and
//! then all are, so that nothing changes in silence either.

use std::collections::BTreeSet;
use std::sync::Arc;

use drydock_model::status::{InstanceStatus, ServiceStatus};
use drydock_simulator::counting::has_maximum;
use drydock_state::row::{InstanceRow, ServiceRow, TaskRow};
use drydock_state::{InstanceKey, Key, ServiceKey, State};

/// Entries from one look at everything to the next.
pub(crate) const ALL_EVERY: u64 = 64;

/// Looks at what an entry changed.
pub(crate) fn changed(before: &State, after: &State, dirty: &BTreeSet<Key>) -> Result<(), String> {
    let tasks = dirty.iter().filter_map(|key| if let Key::Task(key) = key { after.task(*key) } else { None });
    let instances = dirty.iter().filter_map(|key| if let Key::Instance(key) = key { Some(*key) } else { None });
    let instances: BTreeSet<InstanceKey> =
        instances.chain(tasks.clone().filter_map(|row| row.instance_key())).collect();
    let started = tasks.clone().filter(|row| before.task(row.key).is_none()).filter_map(|row| row.service);
    let started: BTreeSet<ServiceKey> = started.map(|owner| owner.service).collect();
    for row in started.into_iter().filter_map(|key| after.service(key)) {
        maximum(after, row)?;
    }
    look(before, after, tasks, instances.into_iter().filter_map(|key| after.instance(key)))
}

/// Looks at everything that changed between two states.
pub(crate) fn all(before: &State, after: &State) -> Result<(), String> {
    look(before, after, after.all_tasks(), after.all_instances())?;
    addresses(after.all_tasks())
}

/// No address is held twice, nor by whoever has ended.
fn addresses<'a>(tasks: impl Iterator<Item = &'a Arc<TaskRow>>) -> Result<(), String> {
    let mut addresses = BTreeSet::new();
    let held = tasks.filter_map(|row| Some((row, row.private_ipv4?)));
    for (row, address) in held {
        if !addresses.insert(address) {
            return Err(format!("task {} has another one's address", row.key));
        }
        if row.is_stopped() {
            return Err(format!("task {} is STOPPED and keeps its address", row.key));
        }
    }
    Ok(())
}

fn look<'a>(
    before: &State,
    after: &State,
    tasks: impl Iterator<Item = &'a Arc<TaskRow>>,
    instances: impl Iterator<Item = &'a Arc<InstanceRow>>,
) -> Result<(), String> {
    for row in tasks {
        if let Some(earlier) = before.task(row.key) {
            task(earlier, row)?;
        }
        if row.service.is_some_and(|owner| after.service(owner.service).is_none()) && !row.is_stopped() {
            return Err(format!("task {} lives and its service isn't there", row.key));
        }
        if row.deadline.is_none() && !row.is_running() {
            return Err(format!("task {} is {} and waits for ever", row.key, row.last_status));
        }
    }
    for row in instances {
        instance(before, after, row)?;
    }
    Ok(())
}

fn instance(before: &State, after: &State, row: &InstanceRow) -> Result<(), String> {
    if before.instance(row.key).is_some_and(|earlier| earlier.changed_at > row.changed_at) {
        return Err(format!("the manifest of {} goes back", row.key));
    }
    let mut left = row.registered.clone();
    if after.live_tasks_on(row.key).any(|task| left.take(&task.reservation()).is_err()) {
        return Err(format!("{} has less than its tasks need", row.key));
    }
    if left != row.remaining {
        return Err(format!("{} has {left:?} left, and is said to have {:?}", row.key, row.remaining));
    }
    if row.status != InstanceStatus::Inactive && !row.agent_connected && row.lost_at.is_none() {
        return Err(format!("{} is away, and nobody will ever give it up", row.key));
    }
    daemons(after, row.key)
}

/// An entry that starts tasks of a service leaves no more than its maximumPercent allows.
fn maximum(after: &State, service: &ServiceRow) -> Result<(), String> {
    if !has_maximum(service) || service.status != ServiceStatus::Active {
        return Ok(());
    }
    let tasks = after.live_tasks_of(service.key).count();
    let (desired, percent) = (u64::from(service.desired_count), u64::from(service.maximum_percent()));
    let most = (desired * percent / 100).max(desired);
    match u64::try_from(tasks) {
        Ok(count) if count <= most => Ok(()),
        _ => Err(format!("{tasks} tasks of service {}, of {most} at most", service.name)),
    }
}

/// Of a DAEMON service there is one task at most on an instance that goes on.
fn daemons(state: &State, key: InstanceKey) -> Result<(), String> {
    for service in state.daemon_services(key.cluster).filter(|row| row.status == ServiceStatus::Active) {
        let of = |task: &&Arc<TaskRow>| {
            task.service.is_some_and(|owner| owner.service == service.key) && !task.is_told_to_stop()
        };
        let tasks = state.live_tasks_on(key).filter(of).count();
        if tasks > 1 {
            return Err(format!("{tasks} tasks of a DAEMON service on {key}"));
        }
    }
    Ok(())
}

fn task(before: &TaskRow, after: &TaskRow) -> Result<(), String> {
    if after.last_status < before.last_status {
        return Err(format!("task {} goes from {} back to {}", after.key, before.last_status, after.last_status));
    }
    if after.desired_status < before.desired_status {
        return Err(format!("task {} is wanted again", after.key));
    }
    if before.instance.is_some() && before.instance != after.instance {
        return Err(format!("task {} moved", after.key));
    }
    if before.service != after.service {
        return Err(format!("task {} has another owner", after.key));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use drydock_model::status::{DesiredStatus, TaskStatus};

    use super::*;
    use crate::crowd::Crowd;

    type Change = fn(&mut TaskRow);

    fn changed(row: &TaskRow, change: Change) -> Arc<TaskRow> {
        let mut row = row.clone();
        change(&mut row);
        Arc::new(row)
    }

    #[test]
    fn what_a_task_must_not_do_is_found() {
        let mut crowd = Crowd::new(1, 1).unwrap();
        crowd.grow(2).unwrap();
        let state = crowd.state();
        let tasks: Vec<_> = state.all_tasks().cloned().collect();
        assert_eq!((tasks.len(), all(&state, &state)), (2, Ok(())));
        let table: [(Change, &str); 6] = [
            (|row| row.last_status = TaskStatus::Pending, "goes from RUNNING back to PENDING"),
            (|row| row.instance = Some(7), "moved"),
            (|row| row.service = None, "has another owner"),
            (|row| row.last_status = TaskStatus::Stopping, "waits for ever"),
            (|row| row.key.id = 7, ""),
            (
                |row| {
                    row.key.id = 7;
                    row.service.as_mut().unwrap().service.number = 7;
                },
                "lives and its service isn't there",
            ),
        ];
        for (change, expected) in table {
            let told = look(&state, &state, [changed(&tasks[0], change)].iter(), std::iter::empty());
            let told = told.err().unwrap_or_default();
            assert!(told.contains(expected) && told.is_empty() == expected.is_empty(), "{expected}: {told}");
        }
        let stopped = changed(&tasks[0], |row| row.desired_status = DesiredStatus::Stopped);
        assert!(task(&stopped, &tasks[0]).is_err_and(|told| told.contains("is wanted again")));

        let held = |row: &Arc<TaskRow>| changed(row, |row| row.private_ipv4 = Some(Ipv4Addr::LOCALHOST));
        assert_eq!(addresses([held(&tasks[0])].iter()), Ok(()));
        assert!(
            addresses(tasks.iter().map(held).collect::<Vec<_>>().iter()).is_err_and(|told| told.contains("another"))
        );
        let ended = changed(&held(&tasks[0]), |row| row.last_status = TaskStatus::Stopped);
        assert!(addresses([ended].iter()).is_err_and(|told| told.contains("keeps its address")));
    }
}
