//! `drydock service open`: the address at which a service answers, and a browser there.

use std::io::IsTerminal as _;
use std::process::Stdio;

use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::programs::{self, Purpose};

use super::traffic;

/// Prints the address of a service; opens it where there is a desktop and somebody reads.
///
/// # Errors
/// It has no load balancer, none leads to it, or those of the calls.
pub async fn run(context: &Context, service: String) -> Result<(), Failure> {
    let address = address(context, &service).await?;
    context.screen.text(&format!("{address}\n"))?;
    let desktop =
        ["DISPLAY", "WAYLAND_DISPLAY"].iter().any(|name| std::env::var_os(name).is_some_and(|one| !one.is_empty()));
    let is_mac = cfg!(target_os = "macos");
    if (desktop || is_mac) && std::io::stdout().is_terminal() {
        // Where there is no such program, the address is there all the same.
        let _ = programs::command(if is_mac { "open" } else { "xdg-open" }, Purpose::Browser)
            .arg(&address)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
    }
    Ok(())
}

/// The address of a service, by the first of its target groups that something leads to.
///
/// # Errors
/// As [`run`].
pub async fn address(context: &Context, service: &str) -> Result<String, Failure> {
    let routes = traffic::routes(context, service).await?;
    Ok(routes.into_iter().next().map(|route| route.address).unwrap_or_default())
}
