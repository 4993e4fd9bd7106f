//! The answer to a connection that isn't served, in a form that AWS's clients know. Reads what comes for a bounded time, and keeps
//! none of it.

use std::io;
use std::time::Duration;

use drydock_model::ids::hyphenated;
use drydock_protocols::Protocol;
use drydock_tls::local_users::Stranger;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::limits::AWS_HEAD_BYTES_MAX;

/// Bytes that are read at a time.
const PART: usize = 4 * 1024;
/// What ends the headers of a request.
const END: &[u8] = b"\r\n\r\n";

/// Why a connection isn't served.
pub(crate) enum Reason {
    /// Clients try again after this.
    TooMany,
    Stranger(Stranger),
}

/// Answers and closes, each step within `patience`.
pub(crate) async fn tell(mut stream: TcpStream, reason: Reason, patience: Duration) {
    // Some clients take an answer that comes before their request for a fault. One who sends nothing gets it nevertheless.
    let asked = tokio::time::timeout(patience, read_head(&mut stream)).await;
    let left = asked.ok().and_then(Result::ok).unwrap_or(usize::MAX);
    let rest = async {
        stream.write_all(answer(&reason).as_bytes()).await?;
        stream.shutdown().await?;
        forget(&mut stream, left).await
    };
    match tokio::time::timeout(patience, rest).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::debug!(%error, "a refused connection to the AWS port ended"),
        Err(_) => tracing::debug!("a refused connection to the AWS port didn't end in time"),
    }
}

/// Responds to bytes that are neither HTTP nor an introduction, as hyper would.
pub(crate) async fn tell_malformed(mut stream: TcpStream, patience: Duration) {
    let telling = async {
        stream.write_all(b"HTTP/1.1 400 Bad Request\r\nconnection: close\r\ncontent-length: 0\r\n\r\n").await?;
        stream.shutdown().await?;
        forget(&mut stream, usize::MAX).await
    };
    if let Ok(Err(error)) = tokio::time::timeout(patience, telling).await {
        tracing::debug!(%error, "a malformed connection to the AWS port ended");
    }
}

/// Reads up to the end of the headers, or [`AWS_HEAD_BYTES_MAX`]. Gives how many bytes the client still has to send: the maximum
/// where it doesn't say.
async fn read_head(stream: &mut TcpStream) -> io::Result<usize> {
    let (mut part, mut head) = ([0; PART], Vec::with_capacity(PART));
    while head.len() < AWS_HEAD_BYTES_MAX {
        let count = stream.read(&mut part).await?;
        let Some(new) = part.get(..count).filter(|new| !new.is_empty()) else { break };
        // The end may lie across two parts.
        let from = head.len().saturating_sub(END.len() - 1);
        head.extend_from_slice(new);
        let end = head.get(from..).and_then(|new| new.windows(END.len()).position(|found| found == END));
        if let Some(end) = end {
            let body = head.len() - from - end - END.len();
            return Ok(body_length(&head).map_or(usize::MAX, |length| length.saturating_sub(body)));
        }
    }
    Ok(usize::MAX)
}

fn body_length(head: &[u8]) -> Option<usize> {
    let text = String::from_utf8_lossy(head);
    let mut headers = text.lines().skip(1).take_while(|line| !line.is_empty()).filter_map(|line| line.split_once(':'));
    let given = headers.find(|(name, _)| {
        name.eq_ignore_ascii_case("content-length") || name.eq_ignore_ascii_case("transfer-encoding")
    });
    match given {
        Some((_, value)) => value.trim().parse().ok(),
        None => Some(0),
    }
}

/// Reads what the client still sends: a socket that is closed with bytes unread resets the connection, and the
/// answer is lost with that.
async fn forget(stream: &mut TcpStream, left: usize) -> io::Result<()> {
    let (mut part, mut length) = ([0; PART], 0);
    while length < left {
        match stream.read(&mut part).await? {
            0 => break,
            count => length += count,
        }
    }
    Ok(())
}

fn answer(reason: &Reason) -> String {
    let (status, exception, message) = match reason {
        Reason::TooMany => ("503 Service Unavailable", "ThrottlingException", "Rate exceeded".to_owned()),
        Reason::Stranger(stranger) => ("403 Forbidden", "AccessDeniedException", stranger.to_string()),
    };
    let body = serde_json::json!({ "__type": exception, "message": message }).to_string();
    let mut id = [0; 16];
    format!(
        "HTTP/1.1 {status}\r\nContent-Type: {}\r\nx-amzn-ErrorType: {exception}\r\n\
         x-amzn-RequestId: {}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
        Protocol::Json11.content_type(),
        getrandom::fill(&mut id).map_or_else(|_| "0".to_owned(), |()| hyphenated(u128::from_le_bytes(id))),
        body.len()
    )
}
