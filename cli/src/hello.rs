//! `drydock serve-hello`: the small web server in the image that `drydock up --example` makes where no registry can be
//! reached. Listens on one port; knows nothing of the rest.

use std::time::Duration;

use clap::Args;
use drydock_client::failure::Failure;
use drydock_client::output;
use drydock_client::runtime::stop_signal;
use drydock_tls::plain_http;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

/// Bytes of a request that are read; the rest is ignored.
const REQUEST_BYTES_MAX: usize = 4_096;
/// Bytes of another server's response. A larger response is reported as a bad gateway.
const RESPONSE_BYTES_MAX: u64 = 64 * 1_024;
/// Wait for a request, and for its answer to be taken.
const EXCHANGE_MAX: Duration = Duration::from_secs(5);
/// Connections at once; more wait to be accepted.
const CONNECTIONS_MAX: usize = 64;

/// Arguments of the command.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    /// The port, on all addresses.
    #[arg(long, default_value_t = 80)]
    port: u16,
    /// What the server calls itself in its responses.
    #[arg(long, default_value = "Drydock")]
    name: String,
    /// Another server, whose response is added to each response of this one.
    #[arg(long, value_name = "HOST:PORT")]
    call: Option<String>,
    /// Calls that server only for this path.
    #[arg(long, value_name = "PATH", requires = "call")]
    call_for: Option<String>,
}

/// Serves until SIGTERM or Ctrl-C. (A process with id 1 has no default action for signals.)
///
/// # Errors
/// The port can't be had.
pub async fn run(arguments: &Arguments) -> Result<(), Failure> {
    let address = (std::net::Ipv6Addr::UNSPECIFIED, arguments.port);
    let listener = match TcpListener::bind(address).await {
        Ok(listener) => listener,
        // A host without IPv6.
        Err(_) => TcpListener::bind((std::net::Ipv4Addr::UNSPECIFIED, arguments.port))
            .await
            .map_err(Failure::system(format!("can't listen on port {}", arguments.port)))?,
    };
    output::print(&format!("serving on port {}\n", arguments.port))?;
    let free = std::sync::Arc::new(tokio::sync::Semaphore::new(CONNECTIONS_MAX));
    let mut stop = std::pin::pin!(stop_signal());
    loop {
        let Ok(permit) = std::sync::Arc::clone(&free).acquire_owned().await else { return Ok(()) };
        tokio::select! {
            () = &mut stop => return output::print("stopping\n"),
            accepted = listener.accept() => {
                let Ok((connection, peer)) = accepted else { continue };
                let arguments = arguments.clone();
                tokio::spawn(async move {
                    if let Ok(Ok(path)) = tokio::time::timeout(EXCHANGE_MAX, answer(connection, &arguments)).await {
                        // The log is what `drydock logs` shows of the example; without a reader there is nothing to do.
                        let _ = output::print(&format!("{peer} GET {path}\n"));
                    }
                    drop(permit);
                });
            }
        }
    }
}

async fn answer(mut connection: TcpStream, arguments: &Arguments) -> std::io::Result<String> {
    let mut request = vec![0; REQUEST_BYTES_MAX];
    let length = connection.read(&mut request).await?;
    let text = String::from_utf8_lossy(&request[..length]);
    let path = text.split_ascii_whitespace().nth(1).unwrap_or("/").to_owned();
    let host = std::fs::read_to_string("/etc/hostname").unwrap_or_default();
    let (status, more) =
        match arguments.call.as_ref().filter(|_| arguments.call_for.as_ref().is_none_or(|only| *only == path)) {
            None => ("200 OK", String::new()),
            Some(server) => match call(server).await {
                Ok(body) => ("200 OK", body),
                Err(error) => ("502 Bad Gateway", format!("{server}: {error}\n")),
            },
        };
    let body = format!("Hello from {}, container {}\n{more}", arguments.name, host.trim());
    let head = format!("HTTP/1.1 {status}\r\ncontent-type: text/plain\r\ncontent-length: {}\r\n", body.len());
    connection.write_all(format!("{head}connection: close\r\n\r\n{body}").as_bytes()).await?;
    connection.shutdown().await?;
    Ok(path)
}

/// The body of another such server's response.
async fn call(server: &str) -> std::io::Result<String> {
    let response = plain_http::get(server, server, "/", RESPONSE_BYTES_MAX).await?;
    let body = String::from_utf8_lossy(response.body());
    if response.status().is_success() { Ok(body.into_owned()) } else { Err(std::io::Error::other(body.trim_end())) }
}
