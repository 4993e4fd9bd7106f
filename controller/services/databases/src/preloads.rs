//! Warns about the PostgreSQL libraries that RDS has and the official image lacks. `postgres.sh` starts the server without them, and
//! says so only in the task's log.

use drydock_kit::managed::Workload;

/// The libraries of the official image that RDS lets users preload.
const BUNDLED: &[&str] =
    &["auth_delay", "auto_explain", "passwordcheck", "pg_prewarm", "pg_stat_statements", "plpgsql"];

/// The consequence for a server that asks for other libraries.
pub(crate) fn warning(workload: &Workload) -> Option<String> {
    let arguments = &workload.server.as_ref()?.arguments;
    let lists = arguments.iter().filter_map(|argument| argument.split_once("_preload_libraries="));
    let libraries = lists.flat_map(|(_, list)| list.split(',')).map(|name| name.trim_matches([' ', '"', '\'']));
    let missing: Vec<&str> = libraries.filter(|name| !name.is_empty() && !BUNDLED.contains(name)).collect();
    if missing.is_empty() {
        return None;
    }
    Some(format!("the server runs without {} unless its image adds to the official one", missing.join(" and ")))
}
