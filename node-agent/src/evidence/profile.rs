//! Reads what a rehearsal needs to know about a running container: its working set, and whether SIGTERM would stop it.

use std::path::Path;

use drydock_proto::agent::ProcessProfile;

use super::processes::{read, value_of};

/// The bit of SIGTERM in the kernel's masks of signals.
const SIGTERM: u64 = 1 << 14;

/// `process` is the folder of the container's first process in /proc.
pub(super) fn of(process: &Path, gets_sigterm: bool) -> ProcessProfile {
    let file = |name: &str| read(&process.join(name)).ok();
    // A container that sees the machine's root cgroup of version 2 has statistics there too, but no `memory.current`.
    let statistics = match file("root/sys/fs/cgroup/memory.current") {
        Some(_) => file("root/sys/fs/cgroup/memory.stat"),
        None => file("root/sys/fs/cgroup/memory/memory.stat"),
    };
    let signals = file("status").zip(file("wchan")).filter(|_| gets_sigterm);
    ProcessProfile {
        working_set_bytes: statistics.and_then(|statistics| working_set(&statistics)),
        ignores_sigterm: signals.and_then(|(status, wait_channel)| ignores_sigterm(&status, &wait_channel)),
    }
}

/// Leaves out the page cache and the kernel's own caches, which grow until they meet a limit.
fn working_set(statistics: &str) -> Option<u64> {
    let bytes = |name| value_of(statistics, name)?.parse::<u64>().ok();
    let anonymous = bytes("anon ").or_else(|| bytes("rss "))?;
    // Kernels before 4.12 don't count shared memory apart.
    Some(anonymous.saturating_add(bytes("shmem ").unwrap_or(0)))
}

/// `wait_channel` names the kernel function in which the process sleeps.
fn ignores_sigterm(status: &str, wait_channel: &str) -> Option<bool> {
    let is_in = |mask| Some(u64::from_str_radix(value_of(status, mask)?, 16).ok()? & SIGTERM != 0);
    // Init programs such as tini have no handler. They block signals and wait for them, and during that wait their mask looks empty.
    if is_in("SigCgt:")? || is_in("SigBlk:")? || wait_channel.contains("sigtimedwait") {
        return Some(false);
    }
    if matches!(wait_channel, "" | "0") {
        return None;
    }
    // The kernel doesn't apply a signal's default action to the first process of a namespace.
    let is_first = value_of(status, "NSpid:")?.split_whitespace().next_back() == Some("1");
    Some(is_first || is_in("SigIgn:")?)
}

#[cfg(test)]
mod tests {
    use super::{ignores_sigterm, working_set};

    #[test]
    fn the_working_set_has_no_cache() {
        assert_eq!(working_set("anon 100\nfile 9000\nshmem 20\nanon_thp 7\n"), Some(120));
        assert_eq!(working_set("cache 9000\nrss 100\nrss_huge 7\n"), Some(100));
        assert_eq!(working_set("file 9000\n"), None);
    }

    #[test]
    fn sigterm_is_ignored_only_if_nothing_receives_it() {
        for (pid, mask, wait_channel, expected) in [
            (1, "SigPnd", "do_wait", Some(true)),
            (1, "SigCgt", "do_wait", Some(false)),
            (1, "SigBlk", "ep_poll", Some(false)),
            (1, "SigPnd", "do_sigtimedwait.isra.0", Some(false)),
            (1, "SigPnd", "0", None),
            (11, "SigPnd", "do_wait", Some(false)),
            (11, "SigIgn", "do_wait", Some(true)),
        ] {
            let status = format!("NSpid:\t4321\t{pid}\n{mask}:\t4000\nSigBlk:\t0\nSigIgn:\t0\nSigCgt:\tbfff\n");
            assert_eq!(ignores_sigterm(&status, wait_channel), expected, "{pid} {mask} {wait_channel}");
        }
    }
}
