//! Asks whether a container's cluster is healthy: for the image's health check, and for a command that looks for the cluster.

use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use crate::arguments::ENDPOINT_DEFAULT;
use crate::failure::Failure;
use crate::up::console::Console;
use crate::up::layout::AWS_PORT_DEFAULT;

/// Has the AWS port's address once the cluster is ready. Docker empties this folder with every start.
const ADDRESS_FILE: &str = "/dev/shm/drydock-ready";
const RESPONSE_BYTES_MAX: u64 = 64 * 1_024;
const RESPONSE_MAX: Duration = Duration::from_secs(5);

/// Lets the health check pass, if this is a container's main process.
pub(super) fn announce(address: SocketAddr, console: &Console) {
    if super::is_main_process()
        && let Err(error) = std::fs::write(ADDRESS_FILE, address.to_string())
    {
        console.line(&format!("note: the container's health check will fail: can't write {ADDRESS_FILE}: {error}"));
    }
}

/// A container that runs another command than `up` is healthy for as long as it runs.
pub(crate) fn check() -> Result<(), Failure> {
    let command =
        std::fs::read_to_string("/proc/1/cmdline").map_err(Failure::system("can't read the container's command"))?;
    if !command.split(['\0', ' ']).any(|word| word == "up") {
        return Ok(());
    }
    let address = std::fs::read_to_string(ADDRESS_FILE).map_err(Failure::system("the cluster isn't ready yet"))?;
    let response = ask(&address).map_err(Failure::system(format!("{address} doesn't respond")))?;
    match response.split(' ').nth(1) {
        Some("200") => Ok(()),
        _ => Err(Failure::Other(format!("{address} isn't healthy: {response:.100}"))),
    }
}

/// The usual published port, if a container's cluster answers there and no controller is at a default address. Other emulators use that
/// port too, so it is tested before any request is sent.
pub(crate) fn published_endpoint() -> Option<String> {
    if ENDPOINT_DEFAULT.split(',').any(|address| TcpStream::connect(address).is_ok()) {
        return None;
    }
    let address = format!("127.0.0.1:{AWS_PORT_DEFAULT}");
    ask(&address).ok()?.contains("\"bytesHeld\"").then_some(address)
}

fn ask(address: &str) -> io::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(RESPONSE_MAX))?;
    stream.write_all(b"GET /_drydock/health HTTP/1.0\r\nHost: localhost\r\n\r\n")?;
    let mut response = String::new();
    stream.take(RESPONSE_BYTES_MAX).read_to_string(&mut response)?;
    Ok(response)
}
