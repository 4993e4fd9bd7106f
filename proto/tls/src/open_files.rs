//! This process's limit of open files, which bounds its connections. Shells and newer Docker engines start programs with a soft limit of
//! 1,024, for the sake of programs that use `select`.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Raises the soft limit to `wanted`, or to the hard limit if that is lower. A failure is only logged, because the process can still
/// serve fewer connections.
pub fn raise(wanted: u64) {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.map_or(wanted, |hard| hard.min(wanted));
    if current.is_some_and(|soft| soft < wanted)
        && let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum })
    {
        tracing::warn!(%error, soft = current, wanted, "the limit on open files can't be raised");
    }
}

/// How many of the `wanted` files this process may have open.
#[must_use]
pub fn granted(wanted: u64) -> usize {
    let files = getrlimit(Resource::Nofile).current.map_or(wanted, |soft| soft.min(wanted));
    usize::try_from(files).unwrap_or(usize::MAX)
}
