//! Asks whether a container's cluster is healthy, for the image's health check.

use std::net::SocketAddr;

use drydock_client::failure::Failure;
use drydock_client::local_cluster::ask_health;

use crate::up::console::Console;

/// Has the AWS port's address once the cluster is ready. Docker empties this folder with every start.
const ADDRESS_FILE: &str = "/dev/shm/drydock-ready";

/// Lets the health check pass, if this is a container's main process.
pub(super) fn announce(address: SocketAddr, console: &Console) {
    if super::is_main_process()
        && let Err(error) = std::fs::write(ADDRESS_FILE, address.to_string())
    {
        console.line(&format!("note: the container's health check will fail: can't write {ADDRESS_FILE}: {error}"));
    }
}

/// A container that runs another command than `up` is healthy for as long as it runs.
pub async fn check() -> Result<(), Failure> {
    let command =
        std::fs::read_to_string("/proc/1/cmdline").map_err(Failure::system("can't read the container's command"))?;
    if !command.split(['\0', ' ']).any(|word| word == "up") {
        return Ok(());
    }
    let address = std::fs::read_to_string(ADDRESS_FILE).map_err(Failure::system("the cluster isn't ready yet"))?;
    let response = ask_health(&address).await.map_err(Failure::system(format!("{address} doesn't respond")))?;
    if response.status().is_success() {
        return Ok(());
    }
    let body = String::from_utf8_lossy(response.body());
    Err(Failure::Other(format!("{address} isn't healthy: {}: {body:.100}", response.status())))
}
