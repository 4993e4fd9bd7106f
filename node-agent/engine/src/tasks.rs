//! The engine's tasks with what is asked of them at each step, kept up to date: whose time has come, who waits, who is
//! to be reported. A step costs what the tasks cost that something happened to, however many others there are.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::limits::Millis;
use crate::task::Task;

/// A task's name here: its ARN.
pub(crate) type Name = Arc<str>;

/// Numbers the tasks. A step finds its task about twenty times, and ARNs are slow to compare because they differ only at the end.
type Serial = u64;

#[derive(Debug)]
struct Row {
    name: Name,
    task: Task,
    filed: Filed,
    /// The keys of this task in [`Tasks::runtime_ids`].
    runtime_ids: Vec<String>,
}

/// All tasks of an instance.
#[derive(Debug, Default)]
pub(crate) struct Tasks {
    /// Boxed: a map's nodes have room for more rows than they hold.
    rows: BTreeMap<Serial, Box<Row>>,
    serials: BTreeMap<Name, Serial>,
    last_serial: Serial,
    /// Those that may have changed in this step.
    edited: BTreeMap<Name, Serial>,
    /// Those among them that aren't filed anew yet.
    unfiled: BTreeSet<Serial>,
    deadlines: BTreeSet<(Millis, Name)>,
    reports: BTreeSet<(Millis, Name)>,
    /// Stopped tasks whose containers are kept, by when they stopped.
    kept: BTreeSet<(Millis, Name)>,
    /// Those without their share of the instance, in the order in which they came.
    waiting: BTreeSet<(u64, Name)>,
    /// Those that run and that no manifest names.
    unconfirmed: BTreeSet<Name>,
    runtime_ids: BTreeMap<String, Name>,
    /// How many tasks name a task definition.
    definitions: BTreeMap<String, usize>,
}

/// Where a task is filed.
#[derive(Debug, Clone, Copy, Default)]
struct Filed {
    deadline: Option<Millis>,
    report: Option<Millis>,
    kept: Option<Millis>,
    waiting: Option<u64>,
    unconfirmed: bool,
}

impl Filed {
    /// Moments up to `now` have been dealt with, or the task is among the edited.
    fn of(task: &Task, now: Millis) -> Self {
        Self {
            deadline: task.deadlines().filter(|at| *at > now).min(),
            report: task.report.deadline().filter(|_| !task.orphan),
            kept: task.kept_since(),
            waiting: task.waits().then_some(task.arrived),
            unconfirmed: !task.in_manifest && !task.kept && !task.stopping() && !task.is_stopped(),
        }
    }
}

impl Tasks {
    /// Most steps concern one task, so the edited tasks are searched first.
    fn serial(&self, task_arn: &str) -> Option<Serial> {
        self.edited.get(task_arn).or_else(|| self.serials.get(task_arn)).copied()
    }

    pub(crate) fn get(&self, task_arn: &str) -> Option<&Task> {
        self.rows.get(&self.serial(task_arn)?).map(|row| &row.task)
    }

    pub(crate) fn contains(&self, task_arn: &str) -> bool {
        self.serials.contains_key(task_arn)
    }

    /// All tasks, by ARN.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Name, &Task)> {
        self.serials.iter().filter_map(|(name, serial)| Some((name, &self.rows.get(serial)?.task)))
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &Task> {
        self.iter().map(|(_, task)| task)
    }

    /// A task to be changed.
    pub(crate) fn get_mut(&mut self, task_arn: &str) -> Option<&mut Task> {
        let serial = self.mark_edited(task_arn)?;
        self.rows.get_mut(&serial).map(|row| &mut row.task)
    }

    fn mark_edited(&mut self, task_arn: &str) -> Option<Serial> {
        let serial = match self.edited.get(task_arn) {
            Some(serial) => *serial,
            None => {
                let (name, serial) = self.serials.get_key_value(task_arn)?;
                self.edited.insert(Arc::clone(name), *serial);
                *serial
            }
        };
        self.unfiled.insert(serial);
        Some(serial)
    }

    /// All of them by ARN, to be changed.
    pub(crate) fn edit_all(&mut self) -> impl Iterator<Item = (&Name, &mut Task)> {
        self.edited.clone_from(&self.serials);
        self.unfiled.extend(self.rows.keys().copied());
        let mut tasks: Vec<_> = self.rows.values_mut().map(|row| (&row.name, &mut row.task)).collect();
        tasks.sort_unstable_by_key(|(name, _)| *name);
        tasks.into_iter()
    }

    /// Puts a task under its ARN, where none is.
    pub(crate) fn insert(&mut self, task: Task) {
        let name: Name = Arc::from(task.arn());
        *self.definitions.entry(task.spec.assigned.task_definition_arn.clone()).or_default() += 1;
        self.last_serial += 1;
        self.serials.insert(Arc::clone(&name), self.last_serial);
        self.mark_edited(&name);
        let row = Row { name, task, filed: Filed::default(), runtime_ids: Vec::new() };
        self.rows.insert(self.last_serial, Box::new(row));
    }

    pub(crate) fn remove(&mut self, task_arn: &str) -> Option<Task> {
        let serial = self.serials.remove(task_arn)?;
        let Row { name, task, filed, runtime_ids } = *self.rows.remove(&serial)?;
        self.refile(&name, filed, Filed::default());
        forget_containers(&mut self.runtime_ids, &name, &runtime_ids);
        self.edited.remove(&name);
        self.unfiled.remove(&serial);
        let definition = task.spec.assigned.task_definition_arn.as_str();
        if let Some(uses) = self.definitions.get_mut(definition) {
            *uses -= 1;
            if *uses == 0 {
                self.definitions.remove(definition);
            }
        }
        Some(task)
    }

    /// Whether a task names a task definition.
    pub(crate) fn name_definition(&self, arn: &str) -> bool {
        self.definitions.contains_key(arn)
    }

    /// Files anew what has changed.
    fn file(&mut self, now: Millis) {
        while let Some(serial) = self.unfiled.pop_first() {
            let Some(row) = self.rows.get_mut(&serial) else { continue };
            let name = Arc::clone(&row.name);
            if runtime_ids_of(&row.task).ne(&row.runtime_ids) {
                forget_containers(&mut self.runtime_ids, &name, &row.runtime_ids);
                row.runtime_ids = runtime_ids_of(&row.task).cloned().collect();
                self.runtime_ids.extend(row.runtime_ids.iter().map(|id| (id.clone(), Arc::clone(&name))));
            }
            let new = Filed::of(&row.task, now);
            let old = std::mem::replace(&mut row.filed, new);
            self.refile(&name, old, new);
        }
    }

    fn refile(&mut self, name: &Name, old: Filed, new: Filed) {
        move_entry(&mut self.deadlines, name, old.deadline, new.deadline);
        move_entry(&mut self.reports, name, old.report, new.report);
        move_entry(&mut self.kept, name, old.kept, new.kept);
        move_entry(&mut self.waiting, name, old.waiting, new.waiting);
        if new.unconfirmed {
            self.unconfirmed.insert(Arc::clone(name));
        } else if old.unconfirmed {
            self.unconfirmed.remove(name);
        }
    }

    /// Those that may have changed in this step, or whose time has come, by ARN.
    pub(crate) fn edited(&mut self, now: Millis) -> Vec<Name> {
        while self.deadlines.first().is_some_and(|(at, _)| *at <= now)
            && let Some((_, name)) = self.deadlines.pop_first()
        {
            self.mark_edited(&name);
        }
        self.edited.keys().cloned().collect()
    }

    /// The step is over: what was edited is as it stays.
    pub(crate) fn settle(&mut self, now: Millis) {
        self.file(now);
        self.edited.clear();
    }

    /// The next that waits for its share of the instance, of those that came after another.
    pub(crate) fn next_waiting(&mut self, after: u64, now: Millis) -> Option<(u64, Name)> {
        self.file(now);
        self.waiting.range((after + 1, Arc::from(""))..).next().cloned()
    }

    /// The stopped tasks whose containers are kept: since when, and which.
    pub(crate) fn kept(&mut self, now: Millis) -> &BTreeSet<(Millis, Name)> {
        self.file(now);
        &self.kept
    }

    /// Those whose reports are due.
    pub(crate) fn reports_due(&mut self, now: Millis) -> Vec<Name> {
        self.file(now);
        self.reports.iter().take_while(|(at, _)| *at <= now).map(|(_, name)| Arc::clone(name)).collect()
    }

    /// Those that run and that no manifest names, by ARN.
    pub(crate) fn unconfirmed(&self) -> impl Iterator<Item = &Name> {
        self.unconfirmed.iter()
    }

    /// The same, with what has changed in this step.
    pub(crate) fn unconfirmed_now(&mut self, now: Millis) -> impl Iterator<Item = &Name> {
        self.file(now);
        self.unconfirmed.iter()
    }

    /// The task that has a container.
    pub(crate) fn with_container(&self, runtime_id: &str) -> Option<Name> {
        self.runtime_ids.get(runtime_id).cloned()
    }

    /// The first moment after `now` at which something may have to happen to one.
    pub(crate) fn next_deadline(&self, now: Millis) -> Option<Millis> {
        after(&self.deadlines, now)
    }

    /// The first moment after `now` at which a report is due.
    pub(crate) fn next_report(&self, now: Millis) -> Option<Millis> {
        after(&self.reports, now)
    }

    /// When the first of the stopped tasks stopped whose containers are kept.
    pub(crate) fn first_kept(&self) -> Option<Millis> {
        self.kept.first().map(|(at, _)| *at)
    }
}

fn runtime_ids_of(task: &Task) -> impl Iterator<Item = &String> {
    task.containers.iter().chain([&task.pause]).filter_map(|container| container.runtime_id.as_ref())
}

fn forget_containers(owners: &mut BTreeMap<String, Name>, name: &Name, runtime_ids: &[String]) {
    for id in runtime_ids {
        if owners.get(id) == Some(name) {
            owners.remove(id);
        }
    }
}

fn move_entry(index: &mut BTreeSet<(u64, Name)>, name: &Name, old: Option<u64>, new: Option<u64>) {
    if old == new {
        return;
    }
    if let Some(old) = old {
        index.remove(&(old, Arc::clone(name)));
    }
    if let Some(new) = new {
        index.insert((new, Arc::clone(name)));
    }
}

fn after(moments: &BTreeSet<(Millis, Name)>, now: Millis) -> Option<Millis> {
    moments.range((now + 1, Arc::from(""))..).next().map(|(at, _)| *at)
}
