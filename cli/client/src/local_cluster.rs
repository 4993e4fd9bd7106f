//! Where a cluster on this machine keeps its data and listens, unless it was told otherwise.

use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::path::PathBuf;
use std::time::Duration;

use crate::failure::Failure;
use crate::options::ENDPOINT_DEFAULT;

/// The first controller's port for AWS's clients, where they look for a local endpoint.
pub const AWS_PORT_DEFAULT: u16 = 4566;

/// `$XDG_DATA_HOME/drydock/up`, else `~/.local/share/drydock/up`.
///
/// # Errors
/// Neither variable is set.
pub fn default_path() -> Result<PathBuf, Failure> {
    let set = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let data = set("XDG_DATA_HOME").or_else(|| set("HOME").map(|home| home.join(".local/share")));
    let data =
        data.ok_or_else(|| Failure::Usage("HOME isn't set: say where to keep data with --data-dir".to_owned()))?;
    Ok(data.join("drydock").join("up"))
}

const RESPONSE_BYTES_MAX: u64 = 64 * 1_024;

const RESPONSE_MAX: Duration = Duration::from_secs(5);

/// The usual published port, if a container's cluster answers there and no controller is at a default address. Other emulators use that
/// port too, so it is tested before any request is sent.
pub fn published_endpoint() -> Option<String> {
    if ENDPOINT_DEFAULT.split(',').any(|address| TcpStream::connect(address).is_ok()) {
        return None;
    }
    let address = format!("127.0.0.1:{AWS_PORT_DEFAULT}");
    ask_health(&address).ok()?.contains("\"bytesHeld\"").then_some(address)
}

/// The HTTP response of the health endpoint at an address.
pub fn ask_health(address: &str) -> io::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(RESPONSE_MAX))?;
    stream.write_all(b"GET /_drydock/health HTTP/1.0\r\nHost: localhost\r\n\r\n")?;
    let mut response = String::new();
    stream.take(RESPONSE_BYTES_MAX).read_to_string(&mut response)?;
    Ok(response)
}
