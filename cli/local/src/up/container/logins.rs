//! The two processes that carry the user's registry logins into the cluster's container. `login_relay` has their protocol.

use std::os::unix::process::parent_id;
use std::process::Stdio;
use std::time::Duration;

use drydock_client::failure::Failure;
use drydock_client::programs::{self, Purpose};
use drydock_node_agent::runtime::docker::{login_relay, user};
use tokio::io::BufReader;

use super::detached::Volume;

/// The program's path in the image.
const PROGRAM: &str = "/usr/bin/drydock";
const CONTAINER_POLL: Duration = Duration::from_millis(200);

/// Starts [`supply`] in a process of its own, because this one becomes `docker run` or exits.
pub(super) fn start_supplier(volume: &str) -> Result<(), Failure> {
    let program = std::env::current_exe().map_err(Failure::system("can't find this program's own file"))?;
    let mut command = programs::command(program, Purpose::Own);
    command.args(["supply-logins", volume, &std::process::id().to_string()]).current_dir("/");
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.spawn().map(drop).map_err(Failure::system("can't start the process that passes on your Docker logins"))
}

/// Replies to the container of a volume until that container stops. Waits for the container while the process `starter` runs.
///
/// # Errors
/// The `docker` command fails.
pub async fn supply(volume: String, starter: u32) -> Result<(), Failure> {
    // Closing the terminal must not end this process while the cluster runs on.
    rustix::process::setsid().map_err(|error| Failure::system("can't leave the terminal")(error.into()))?;
    let volume = Volume::named(volume);
    let container = loop {
        let is_starting = parent_id() == starter;
        match volume.containers(&[]).await?.pop() {
            Some(container) => break container,
            None if is_starting => tokio::time::sleep(CONTAINER_POLL).await,
            None => return Ok(()),
        }
    };
    let mut command = programs::async_command("docker", Purpose::Docker);
    command.args(["exec", "--interactive", &container, PROGRAM, "relay-logins"]);
    let relay = command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn();
    let mut relay = relay.map_err(Failure::system("can't run `docker exec`"))?;
    let (Some(questions), Some(replies)) = (relay.stdout.take(), relay.stdin.take()) else { return Ok(()) };
    // Without a home folder there is no such file, so every reply says that there is no login.
    let settings = user::logins().unwrap_or_default();
    let supplying = login_relay::supply(&settings, BufReader::new(questions), replies);
    supplying.await.map_err(Failure::system("the container's relay has failed"))
}

/// The container's end.
///
/// # Errors
/// The socket can't be opened.
pub async fn relay() -> Result<(), Failure> {
    let relaying =
        login_relay::relay(login_relay::SOCKET.as_ref(), BufReader::new(tokio::io::stdin()), tokio::io::stdout());
    relaying.await.map_err(Failure::system("can't relay logins"))
}
