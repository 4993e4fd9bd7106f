//! Where a cluster on this machine keeps its data and listens, unless it was told otherwise.

use std::io;
use std::net::TcpStream;
use std::path::PathBuf;
use std::time::Duration;

use drydock_tls::plain_http;
use http::Response;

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

/// A health endpoint whose response is larger, or takes longer, counts as unreachable.
const RESPONSE_BYTES_MAX: u64 = 64 * 1_024;
const RESPONSE_MAX: Duration = Duration::from_secs(10);

/// The usual published port, if a container's cluster answers there and no controller is at a default address. Other emulators use that
/// port too, so it is tested before any request is sent.
pub async fn published_endpoint() -> Option<String> {
    if ENDPOINT_DEFAULT.split(',').any(|address| TcpStream::connect(address).is_ok()) {
        return None;
    }
    let address = format!("127.0.0.1:{AWS_PORT_DEFAULT}");
    let health: serde_json::Value = serde_json::from_slice(ask_health(&address).await.ok()?.body()).ok()?;
    health.pointer("/load/bytesHeld").map(|_| address)
}

/// The response of the health endpoint at an address.
pub async fn ask_health(address: &str) -> io::Result<Response<Vec<u8>>> {
    let response = plain_http::get(address, "localhost", "/_drydock/health", RESPONSE_BYTES_MAX);
    tokio::time::timeout(RESPONSE_MAX, Box::pin(response)).await?
}
