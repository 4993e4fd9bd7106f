//! Reads from /proc where a container listens and how much memory it has left. That needs root or the helper's capabilities.

use std::collections::BTreeMap;
use std::fs::{OpenOptions, read_dir, read_link};
use std::io::{self, Read as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use drydock_proto::agent::observation::Fact;
use drydock_proto::agent::{Listening, MemoryAtLimit};
use serde::{Deserialize, Serialize};

use super::{Witness, listeners, profile};
use crate::helper::Process;

/// Bytes of a file that are read. The kernel lists listening sockets before all others.
const FILE_BYTES_MAX: u64 = 256 * 1_024;
/// Open files of one process that are looked at. Servers open their ports early.
const DESCRIPTORS_MAX: usize = 4_096;
/// Sockets of one container that are reported, from the lowest port up.
const SOCKETS_MAX: usize = 64;
/// From this share of its limit on, a container's memory is reported.
const MEMORY_FULL_PERCENT: u64 = 90;
const CAP_NET_BIND_SERVICE: u64 = 1 << 10;

/// A running container.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Surveyed {
    pub(crate) task_id: String,
    pub(crate) name: String,
    pub(crate) process: Process,
    /// Whether Docker stops it with SIGTERM. An image may name another signal, and agents of earlier releases don't say.
    #[serde(default)]
    pub(crate) gets_sigterm: bool,
}

/// Notes the ports and the memory of containers, and blocks meanwhile.
///
/// # Errors
/// No container can be read. A single failure only means that the container has just ended.
pub(crate) fn survey(containers: &[Surveyed], witness: &Witness) -> io::Result<()> {
    let results = containers.iter().map(|container| survey_container(container, witness));
    results.reduce(Result::or).unwrap_or(Ok(()))
}

fn survey_container(container: &Surveyed, witness: &Witness) -> io::Result<()> {
    let Surveyed { task_id, name, process, gets_sigterm } = container;
    let folder = PathBuf::from(format!("/proc/{}", process.pid));
    if !read(&folder.join("cgroup"))?.contains(&process.container) {
        return Err(io::Error::other("the process isn't the container's"));
    }
    witness.note(task_id, name, Fact::Listening(listening(&folder)?));
    witness.note(task_id, name, Fact::Profile(profile::of(&folder, *gets_sigterm)));
    let is_full = |memory: &MemoryAtLimit| memory.used_bytes >= memory.limit_bytes / 100 * MEMORY_FULL_PERCENT;
    match memory(&folder.join("root/sys/fs/cgroup")).filter(is_full) {
        Some(memory) => witness.note(task_id, name, Fact::MemoryAtLimit(memory)),
        None => witness.retract(task_id, |owner, fact| owner == name && matches!(fact, Fact::MemoryAtLimit(_))),
    }
    Ok(())
}

/// A container may control the file, so reading it is bounded and never waits.
pub(super) fn read(path: &Path) -> io::Result<String> {
    let nonblocking = rustix::fs::OFlags::NONBLOCK.bits().cast_signed();
    let mut bytes = Vec::new();
    OpenOptions::new().read(true).custom_flags(nonblocking).open(path)?.take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The namespace also has the sockets of the task's other containers, of the helper and of Docker, so each socket's holder is looked up.
fn listening(first_process: &Path) -> io::Result<Listening> {
    let by_link = listeners::of(first_process)?;
    let mounts = read_link(first_process.join("ns/mnt"))?;
    let processes = read_dir(first_process.join("root/proc"))?.flatten().map(|entry| entry.path());
    let mut held = BTreeMap::new();
    // Containers may share their process ids, but never their mounts.
    for process in processes.filter(|process| read_link(process.join("ns/mnt")).is_ok_and(|link| link == mounts)) {
        let Ok(descriptors) = read_dir(process.join("fd")) else { continue };
        let links = descriptors.flatten().take(DESCRIPTORS_MAX).filter_map(|entry| read_link(entry.path()).ok());
        for socket in links.filter_map(|link| by_link.get(&link)) {
            let known = held.entry((socket.port, &socket.address)).or_insert_with(|| socket.clone());
            known.is_privileged = known.is_privileged || may_bind_low_ports(&process);
        }
    }
    Ok(Listening { sockets: held.into_values().take(SOCKETS_MAX).collect() })
}

fn may_bind_low_ports(process: &Path) -> bool {
    let Ok(status) = read(&process.join("status")) else { return false };
    let permitted = value_of(&status, "CapPrm:").and_then(|hex| u64::from_str_radix(hex, 16).ok());
    permitted.is_some_and(|capabilities| capabilities & CAP_NET_BIND_SERVICE != 0)
}

pub(super) fn value_of<'a>(lines: &'a str, name: &str) -> Option<&'a str> {
    lines.lines().find_map(|line| line.strip_prefix(name)).map(str::trim)
}

/// Reads a cgroup of version 2 or 1. `None` if it has no limit. Docker's statistics would take up to a second for each container.
fn memory(cgroup: &Path) -> Option<MemoryAtLimit> {
    let versions = [
        ["memory.current", "memory.max", "memory.stat"],
        ["memory/memory.usage_in_bytes", "memory/memory.limit_in_bytes", "memory/memory.stat"],
    ];
    let number = |file| read(&cgroup.join(file)).ok()?.trim().parse::<u64>().ok();
    versions.into_iter().find_map(|[usage, limit, statistics]| {
        let statistics = read(&cgroup.join(statistics)).ok()?;
        let caches = ["active_file ", "inactive_file ", "slab_reclaimable "].into_iter();
        let cache_bytes = caches.filter_map(|name| value_of(&statistics, name)?.parse().ok());
        Some(MemoryAtLimit {
            used_bytes: cache_bytes.fold(number(usage)?, u64::saturating_sub),
            limit_bytes: number(limit)?,
        })
    })
}
