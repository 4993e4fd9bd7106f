//! The cgroup of a task, as ECS's agent makes one: all its containers are in it and share the task's size, however many they
//! are. The agent makes it before them and names it to Docker as their parent, which takes root on Docker's own machine;
//! elsewhere there is none, and each container alone is bounded by the task's size (`create.rs`, `cpu.rs`).
//!
//! Nothing is remembered: names follow from the task's id, and the limits hold while the agent is away.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use bollard::Docker;
use bollard::models::{SystemInfo, SystemInfoCgroupDriverEnum as Driver, SystemInfoCgroupVersionEnum as Version};
use bollard::query_parameters::ListContainersOptionsBuilder;
use drydock_engine::TaskSpec;
use drydock_model::arn::short_name;

use super::cgroup_lock::CgroupLock;
use super::cpu::{self, CPU_SHARES_MAX, CPU_SHARES_MIN, CPU_UNITS_A_VCPU};
use super::location;
use super::{LABEL_TASK, connection};

/// Microseconds over which a CPU quota holds: 100 ms, as ECS's agent has it.
pub(crate) const PERIOD_US: i64 = 100_000;
/// The kernel's smallest quota.
const QUOTA_MIN_US: i64 = 1_000;
/// The greatest weight of cgroups version 2.
const WEIGHT_MAX: i64 = 10_000;

const ROOT: &str = "/sys/fs/cgroup";
/// There where systemd is the machine's first process. What is in it needs no removal after a reboot.
const UNITS: &str = "/run/systemd/system";
/// The cgroup that holds those of all tasks. It stays, as Docker's own does.
const OURS: &str = "drydock";

/// The quota of so many CPU units. More than the machine has is fine.
pub(crate) fn quota_us(units: u64) -> i64 {
    let units = i64::try_from(units).unwrap_or(i64::MAX / PERIOD_US);
    (units * PERIOD_US / CPU_UNITS_A_VCPU).max(QUOTA_MIN_US)
}

/// Where tasks' cgroups are.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) enum Cgroups {
    /// Nowhere: this agent can't make them.
    #[default]
    Nowhere,
    /// Version 1: in the tree of each controller.
    Trees(PathBuf),
    /// Version 2: in the one tree.
    Tree(PathBuf),
    /// They are systemd's slices. It makes them of a unit file when a container starts in one, and removes them after the last.
    Slices(PathBuf),
}

/// What all containers of a task have together.
struct Size {
    quota_us: Option<i64>,
    cpu_shares: i64,
    memory_bytes: Option<u64>,
}

impl Size {
    fn of(task: &TaskSpec) -> Self {
        Self {
            quota_us: cpu::limit(task).map(quota_us),
            cpu_shares: cpu::shares_of_task(task),
            memory_bytes: super::memory::of_task(task).map(|mib| mib << 20),
        }
    }

    /// The shares as version 2 has them, by the rule of Docker's runtime.
    fn weight(&self) -> i64 {
        1 + (self.cpu_shares - CPU_SHARES_MIN) * (WEIGHT_MAX - 1) / (CPU_SHARES_MAX - CPU_SHARES_MIN)
    }
}

impl Cgroups {
    /// Where this agent can make those that Docker then finds.
    pub(crate) fn of(docker: &SystemInfo) -> Self {
        if !location::has_this_kernel(docker) || location::is_rootless(docker) || !rustix::process::geteuid().is_root()
        {
            return Self::Nowhere;
        }
        // In a container of its own the agent may see a part of the tree as the whole: only the whole has, or lacks, these files.
        let root = PathBuf::from(ROOT);
        match (docker.cgroup_driver, docker.cgroup_version) {
            (Some(Driver::SYSTEMD), _) if Path::new(UNITS).is_dir() => Self::Slices(UNITS.into()),
            (Some(Driver::CGROUPFS), Some(Version::_2))
                if root.join("cgroup.controllers").exists() && !root.join("cgroup.type").exists() =>
            {
                Self::Tree(root)
            }
            (Some(Driver::CGROUPFS), Some(Version::_1)) if root.join("memory/release_agent").exists() => {
                Self::Trees(root)
            }
            _ => Self::Nowhere,
        }
    }

    /// Makes a task's cgroup, or finds it, and gives its name for Docker. `None` where there can be none.
    pub(crate) fn provide(&self, task: &TaskSpec) -> Option<String> {
        let id = task.task_id();
        let name = match self {
            Self::Nowhere => return None,
            Self::Trees(_) | Self::Tree(_) => format!("/{OURS}/{id}"),
            Self::Slices(_) => slice(id),
        };
        self.make(task).inspect_err(|error| warn_of_missing(id, error)).ok().map(|_lock| name)
    }

    /// Returns a lock against sweeps, if there is one, which the caller keeps until the container has started. The cgroup may have to be
    /// made again: none outlives the machine's restart, and Docker would make it without bounds.
    #[must_use]
    pub(crate) fn hold(&self, task: &TaskSpec) -> Option<CgroupLock> {
        let id = task.task_id();
        // systemd may be reading the file for another container of the task.
        if matches!(self, Self::Slices(units) if units.join(slice(id)).exists()) {
            return None;
        }
        self.make(task).inspect_err(|error| warn_of_missing(id, error)).ok().flatten()
    }

    fn make(&self, task: &TaskSpec) -> io::Result<Option<CgroupLock>> {
        let (id, size) = (task.task_id(), Size::of(task));
        let lock = match self.locked_folder(id) {
            Some(folder) => CgroupLock::for_start(&folder)?,
            None => None,
        };
        match self {
            Self::Nowhere => {}
            Self::Trees(root) => in_trees(root, id, &size)?,
            Self::Tree(root) => in_tree(root, id, &size)?,
            Self::Slices(units) => fs::write(units.join(slice(id)), unit(&size))?,
        }
        Ok(lock)
    }

    /// The folder whose lock stands for all folders of the task.
    fn locked_folder(&self, task_id: &str) -> Option<PathBuf> {
        match self {
            Self::Nowhere | Self::Slices(_) => None,
            Self::Trees(root) => Some(root.join("memory").join(OURS).join(task_id)),
            Self::Tree(root) => Some(root.join(OURS).join(task_id)),
        }
    }

    /// Removes the cgroup of a task that this engine doesn't know, unless another engine is using it.
    fn sweep(&self, task_id: &str) {
        match self.locked_folder(task_id) {
            None if self.is_active(task_id) => {}
            None => self.remove(task_id),
            // Taking the lock would bring back a cgroup that its agent has removed in the meantime.
            Some(_) if !self.folders().iter().any(|folder| folder.join(task_id).exists()) => {}
            Some(folder) => match CgroupLock::for_sweep(&folder) {
                Ok(Some(_lock)) => self.remove(task_id),
                Ok(None) => {}
                Err(error) => tracing::debug!(%error, task = task_id, "the task's cgroup can't be locked, and stays"),
            },
        }
    }

    /// Removes a task's cgroup. One that isn't empty stays.
    pub(crate) fn remove(&self, task_id: &str) {
        let mut folders: Vec<PathBuf> = self.folders().iter().map(|folder| folder.join(task_id)).collect();
        // The lock ends with its folder, so that one goes last.
        let locked = self.locked_folder(task_id);
        folders.sort_by_key(|folder| Some(folder) == locked.as_ref());
        for own in folders {
            // Containers that ended with Docker leave theirs; those that run keep them, and so the task's.
            for container in entries(&own) {
                let _ = fs::remove_dir(own.join(container));
            }
            let _ = fs::remove_dir(own);
        }
        if let Self::Slices(units) = self {
            let _ = fs::remove_file(units.join(slice(task_id)));
        }
    }

    /// Whether systemd has a task's slice up: it is another engine's, which nobody here can ask.
    fn is_active(&self, task_id: &str) -> bool {
        let active = |tree| Path::new(ROOT).join(tree).join(format!("{OURS}.slice")).join(slice(task_id)).exists();
        matches!(self, Self::Slices(_)) && ["", "systemd"].into_iter().any(active)
    }

    /// The folders that have one for each task.
    fn folders(&self) -> Vec<PathBuf> {
        match self {
            Self::Nowhere | Self::Slices(_) => Vec::new(),
            Self::Trees(root) => entries(root).iter().map(|controller| root.join(controller).join(OURS)).collect(),
            Self::Tree(root) => vec![root.join(OURS)],
        }
    }

    /// The ids of the tasks that have one.
    fn tasks(&self) -> BTreeSet<String> {
        let is_task = |folder: &Path, name: &String| folder.join(name).is_dir();
        let folders = self.folders();
        let in_folders =
            folders.iter().flat_map(|folder| entries(folder).into_iter().filter(|name| is_task(folder, name)));
        let units = if let Self::Slices(units) = self { entries(units) } else { Vec::new() };
        let in_units =
            units.iter().filter_map(|name| name.strip_prefix(OURS)?.strip_prefix('-')?.strip_suffix(".slice"));
        in_folders.chain(in_units.map(str::to_owned)).collect()
    }
}

/// Removes the cgroups of tasks that have no container any more, whoever's they were.
pub(crate) async fn leave(docker: &Docker) {
    let Ok(info) = docker.info().await else { return };
    let cgroups = Cgroups::of(&info);
    let left = cgroups.tasks();
    if left.is_empty() {
        return;
    }
    let filters = [("label".to_owned(), vec![LABEL_TASK.to_owned()])].into();
    let options = ListContainersOptionsBuilder::default().all(true).filters(&filters).build();
    let Ok(containers) = connection::list(docker, options).await else { return };
    let used = containers.iter().filter_map(|one| one.labels.as_ref()?.get(LABEL_TASK));
    let used: BTreeSet<&str> = used.map(|task_arn| short_name(task_arn)).collect();
    // One that another agent has just made for a container to come is made again when that starts.
    for task_id in left.iter().filter(|task_id| !used.contains(task_id.as_str())) {
        cgroups.sweep(task_id);
    }
}

fn warn_of_missing(task_id: &str, error: &io::Error) {
    tracing::warn!(%error, task = task_id, "the task has no cgroup: each of its containers may use its whole size");
}

fn entries(folder: &Path) -> Vec<String> {
    let found = fs::read_dir(folder).into_iter().flatten().flatten();
    found.filter_map(|entry| entry.file_name().into_string().ok()).collect()
}

fn in_trees(root: &Path, id: &str, size: &Size) -> io::Result<()> {
    let [cpu, memory] = ["cpu", "memory"].map(|controller| root.join(controller).join(OURS).join(id));
    fs::create_dir_all(&cpu)?;
    fs::create_dir_all(&memory)?;
    fs::write(cpu.join("cpu.shares"), size.cpu_shares.to_string())?;
    if let Some(quota) = size.quota_us {
        fs::write(cpu.join("cpu.cfs_period_us"), PERIOD_US.to_string())?;
        fs::write(cpu.join("cpu.cfs_quota_us"), quota.to_string())?;
    }
    if let Some(bytes) = size.memory_bytes {
        // Always so since Linux 5.11, which may not even have the file.
        let _ = fs::write(memory.join("memory.use_hierarchy"), "1");
        fs::write(memory.join("memory.limit_in_bytes"), bytes.to_string())?;
    }
    Ok(())
}

fn in_tree(root: &Path, id: &str, size: &Size) -> io::Result<()> {
    let ours = root.join(OURS);
    let task = ours.join(id);
    fs::create_dir_all(&ours)?;
    for parent in [root, &ours] {
        fs::write(parent.join("cgroup.subtree_control"), "+cpu +memory")?;
    }
    fs::create_dir_all(&task)?;
    fs::write(task.join("cpu.weight"), size.weight().to_string())?;
    if let Some(quota) = size.quota_us {
        fs::write(task.join("cpu.max"), format!("{quota} {PERIOD_US}"))?;
    }
    size.memory_bytes.map_or(Ok(()), |bytes| fs::write(task.join("memory.max"), bytes.to_string()))
}

fn slice(id: &str) -> String {
    format!("{OURS}-{id}.slice")
}

/// The unit file of a slice. systemd reads one that is new without being told.
fn unit(size: &Size) -> String {
    let weight = size.weight();
    let quota = match size.quota_us {
        Some(quota) => {
            let hundredths = quota * 10_000 / PERIOD_US;
            format!("CPUQuota={}.{:02}%\nCPUQuotaPeriodSec=100ms\n", hundredths / 100, hundredths % 100)
        }
        None => String::new(),
    };
    let memory = size.memory_bytes.map(|bytes| format!("MemoryMax={bytes}\n")).unwrap_or_default();
    format!(
        "[Unit]\nDescription=A task of Drydock\nStopWhenUnneeded=yes\n\n[Slice]\nCPUWeight={weight}\n{quota}{memory}"
    )
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::fs;
    use std::path::Path;
    use std::sync::Arc;

    use drydock_engine::TaskSpec;
    use drydock_proto::agent::AssignedTask;
    use serde_json::{Value, json};

    use super::{CgroupLock, Cgroups, quota_us};

    fn task(size: &Value) -> TaskSpec {
        let mut definition = json!({"containerDefinitions": [{"name": "a", "cpu": 300}, {"name": "b"}]});
        definition.as_object_mut().unwrap().extend(size.as_object().unwrap().clone());
        let assigned = AssignedTask { task_arn: "arn:aws:ecs:r:0:task/c/abc".into(), ..Default::default() };
        TaskSpec::new(assigned, Arc::new(serde_json::from_value(definition).unwrap()))
    }

    // rule: 2.1/docker-task-cpu
    #[test]
    fn a_quota_may_be_more_than_the_machine_has() {
        for (units, expected) in [(1, 1_000), (128, 12_500), (1_024, 100_000), (196_608, 19_200_000)] {
            assert_eq!(quota_us(units), expected, "{units}");
        }
    }

    /// A kind, in a folder that stands for the kernel's own; the name for Docker; the task's size; files and what is in them.
    type Row<'a> = (fn(&Path) -> Cgroups, &'a str, &'a Value, &'a [(&'a str, &'a str)]);

    #[test]
    fn each_kind_says_the_task_s_size() {
        let sized = json!({"cpu": "384", "memory": "100"});
        let table: &[Row<'_>] = &[
            (
                |root| Cgroups::Trees(root.into()),
                "/drydock/abc",
                &sized,
                &[
                    ("cpu/drydock/abc/cpu.shares", "384"),
                    ("cpu/drydock/abc/cpu.cfs_quota_us", "37500"),
                    ("cpu/drydock/abc/cpu.cfs_period_us", "100000"),
                    ("memory/drydock/abc/memory.limit_in_bytes", "104857600"),
                ],
            ),
            (|root| Cgroups::Trees(root.into()), "/drydock/abc", &json!({}), &[("cpu/drydock/abc/cpu.shares", "302")]),
            (
                |root| Cgroups::Tree(root.into()),
                "/drydock/abc",
                &sized,
                &[
                    ("cgroup.subtree_control", "+cpu +memory"),
                    ("drydock/cgroup.subtree_control", "+cpu +memory"),
                    ("drydock/abc/cpu.weight", "15"),
                    ("drydock/abc/cpu.max", "37500 100000"),
                    ("drydock/abc/memory.max", "104857600"),
                ],
            ),
            (|root| Cgroups::Tree(root.into()), "/drydock/abc", &json!({}), &[("drydock/abc/cpu.weight", "12")]),
            (
                |root| Cgroups::Slices(root.into()),
                "drydock-abc.slice",
                &sized,
                &[(
                    "drydock-abc.slice",
                    "[Unit]\nDescription=A task of Drydock\nStopWhenUnneeded=yes\n\n[Slice]\nCPUWeight=15\nCPUQuota=37.50%\n\
                     CPUQuotaPeriodSec=100ms\nMemoryMax=104857600\n",
                )],
            ),
        ];
        for (kind, name, size, files) in table {
            let root = tempfile::tempdir().unwrap();
            let cgroups = kind(root.path());
            assert_eq!(cgroups.provide(&task(size)).as_deref(), Some(*name));
            for (file, expected) in *files {
                assert_eq!(fs::read_to_string(root.path().join(file)).unwrap(), *expected, "{file}");
            }
            assert_eq!(cgroups.tasks().into_iter().collect::<Vec<_>>(), ["abc"]);
        }
        assert_eq!(Cgroups::Nowhere.provide(&task(&sized)), None);
    }

    #[test]
    fn a_sweep_spares_the_cgroup_of_a_container_that_is_starting() {
        let (first, second) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let versions = [
            (Cgroups::Trees(first.path().into()), ["memory", "pids"].map(|tree| first.path().join(tree)).to_vec()),
            (Cgroups::Tree(second.path().into()), vec![second.path().to_owned()]),
        ];
        for (cgroups, trees) in versions {
            let task = task(&json!({"memory": "100"}));
            let (one_start, other_start) = (cgroups.hold(&task), cgroups.hold(&task));
            // Docker's runtime makes these before it moves the container's process into them.
            let containers: Vec<_> = trees.iter().map(|tree| tree.join("drydock/abc/container")).collect();
            for container in &containers {
                fs::create_dir_all(container).unwrap();
            }
            for start in [one_start, other_start] {
                cgroups.sweep("abc");
                assert!(containers.iter().all(|container| container.exists()), "{cgroups:?}");
                drop(start);
            }
            cgroups.sweep("abc");
            assert!(containers.iter().all(|container| !container.exists()), "{cgroups:?}");
        }
    }

    #[test]
    fn a_sweep_that_hangs_does_not_cost_a_task_its_bounds() {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("drydock/abc");
        let _sweep = CgroupLock::for_sweep(&folder).unwrap().unwrap();
        assert!(Cgroups::Tree(root.path().into()).hold(&task(&json!({"memory": "100"}))).is_none());
        assert_eq!(fs::read_to_string(folder.join("memory.max")).unwrap(), "104857600");
    }
}
