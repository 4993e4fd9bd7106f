//! The button that rehearses a deployment. `drydock simulate` runs as a process of its own, so that its memory and its failures can't
//! affect the controller.

use std::process::Stdio;
use std::sync::Arc;

use drydock_dashboard::Refusal;
use drydock_programs::Purpose;
use tokio::sync::Semaphore;

use crate::core::Core;
use crate::limits::DASHBOARD_REHEARSAL_MAX;

/// A report has its own styles, and no script.
pub(super) const CONTENT_SECURITY_POLICY: &str =
    "default-src 'none'; style-src 'unsafe-inline'; img-src 'self' data:; base-uri 'none'; frame-ancestors 'none'";

static RUNNING: Semaphore = Semaphore::const_new(1);

/// Runs the program with these arguments against this controller, and returns its report.
pub(super) async fn report(core: &Arc<Core>, arguments: &[String]) -> Result<Vec<u8>, Refusal> {
    let unavailable = |why: &str| Refusal { status: 503, why: why.to_owned() };
    let failed = |error: std::io::Error| unavailable(&format!("The rehearsal can't be started: {error}"));
    let _turn = tokio::time::timeout(DASHBOARD_REHEARSAL_MAX, RUNNING.acquire())
        .await
        .map_err(|_| unavailable("Another rehearsal is running. Try again in a moment."))?;
    let endpoint = core.directory.now().by_id.get(&core.me).map(|me| me.api_address.clone()).unwrap_or_default();
    let folder = tempfile::tempdir().map_err(failed)?;
    let mut command = drydock_programs::async_command(std::env::current_exe().map_err(failed)?, Purpose::Own);
    command.args(arguments).args(["--endpoint", &endpoint, "--report=report.html"]).current_dir(&folder);
    command.env("DRYDOCK_CREDENTIALS", if core.is_closed() { core.access.folder.as_os_str() } else { "".as_ref() });
    let child = command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .map_err(failed)?;
    let output = tokio::time::timeout(DASHBOARD_REHEARSAL_MAX, child.wait_with_output()).await;
    let output = output
        .map_err(|_| {
            unavailable(&format!("The rehearsal timed out. Run drydock {} in a terminal.", arguments.join(" ")))
        })?
        .map_err(failed)?;
    let refused = |_| Refusal { status: 400, why: String::from_utf8_lossy(&output.stderr).trim().to_owned() };
    tokio::fs::read(folder.path().join("report.html")).await.map_err(refused)
}
