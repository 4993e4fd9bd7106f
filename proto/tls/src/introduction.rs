//! How an agent tells the AWS port whose connection it relays. The introduction precedes the task's first byte, and a connection has only
//! one, so a task can neither leave it out nor replace it. It needs no proof, because it only takes rights away.
//!
//! It has the form of an HTTP request, so that a controller of release 0.5.0 refuses it cleanly during an upgrade.

use std::io::{self, ErrorKind};

use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

/// No other protocol of the port begins with this first byte.
const START: &str = "!TASK /_drydock/";
const END: &str = " HTTP/1.0\r\n\r\n";
const BYTES_MAX: u64 = 1_024;
const ACCEPTED: &str = "accepted\n";
/// The status of a controller that knows no introductions.
const UNKNOWN: &str = "400";

/// Introduces a task. `false` if the controller knows no introductions; it then closes the connection.
///
/// # Errors
/// The connection fails, or the controller refuses it.
pub async fn send(connection: &mut (impl AsyncRead + AsyncWrite + Unpin), task_arn: &str) -> io::Result<bool> {
    connection.write_all([START, task_arn, END].concat().as_bytes()).await?;
    let mut line = String::new();
    // The controller sends nothing more until the task has spoken, so the buffer swallows nothing.
    BufReader::new(connection.take(BYTES_MAX)).read_line(&mut line).await?;
    match line.split(' ').nth(1) {
        _ if line == ACCEPTED => Ok(true),
        Some(UNKNOWN) => Ok(false),
        _ => Err(io::Error::new(ErrorKind::ConnectionRefused, line)),
    }
}

/// The ARN of the task, if the connection begins with an introduction. Any other connection stays unread.
///
/// # Errors
/// The connection fails, or the introduction is malformed.
pub async fn receive(connection: &mut TcpStream) -> io::Result<Option<String>> {
    let mut first = [0];
    if connection.peek(&mut first).await? == 0 || !START.as_bytes().starts_with(&first) {
        return Ok(None);
    }
    let (mut text, mut reader) = (String::new(), BufReader::new((&mut *connection).take(BYTES_MAX)));
    while !text.ends_with("\r\n\r\n") && reader.read_line(&mut text).await? > 0 {}
    let task_arn = text.strip_circumfix(START, END).ok_or(ErrorKind::InvalidData)?.to_owned();
    connection.write_all(ACCEPTED.as_bytes()).await?;
    Ok(Some(task_arn))
}
