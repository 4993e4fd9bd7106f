//! Gives an agent in a container the logins of the user's machine, where they may be in a keychain. Each pull asks anew, so no password
//! is ever stored in a container or a volume.
//!
//! The agent [`ask`]s at a socket in its volume. [`relay`] runs there by `docker exec`, and passes each question to its output and each
//! reply from its input. [`supply`] has the other ends of those pipes. A question is an image's name and a reply is a login or `null`,
//! both as a line of JSON.

use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

use bollard::auth::DockerCredentials;
use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::{Instant, sleep, timeout};

use super::login;

/// The socket in Drydock's image.
pub const SOCKET: &str = "/var/lib/drydock/logins.sock";
/// Is set in a container whose logins come through [`SOCKET`].
pub const VARIABLE: &str = "DRYDOCK_RELAYED_LOGINS";

/// The relay starts just after the container, so a first pull may have to wait for it. After this time it goes on without a login.
const RELAY_START_MAX: Duration = Duration::from_secs(5);
const RELAY_POLL: Duration = Duration::from_millis(50);
/// The wait for a reply, for which a keychain may ask its user. Then the pull goes on without a login.
const REPLY_MAX: Duration = Duration::from_secs(90);
/// An agent sends its question right after it has connected. A connection that stays silent for this long is closed.
const QUESTION_MAX: Duration = Duration::from_secs(5);
/// A longer line is an error.
const LINE_BYTES_MAX: u64 = 64 * 1_024;

/// `None` at the end of the input.
async fn read_line(input: &mut (impl AsyncBufRead + Unpin)) -> io::Result<Option<String>> {
    let mut line = String::new();
    input.take(LINE_BYTES_MAX).read_line(&mut line).await?;
    match line.chars().last() {
        None => Ok(None),
        Some('\n') => Ok(Some(line)),
        Some(_) => Err(io::Error::new(ErrorKind::InvalidData, "a line is incomplete or too long")),
    }
}

async fn write_line(output: &mut (impl AsyncWrite + Unpin), line: &str) -> io::Result<()> {
    output.write_all(format!("{}\n", line.trim_end()).as_bytes()).await?;
    output.flush().await
}

/// In the agent: the user's login for an image's registry.
pub(super) async fn ask(socket: &Path, image: &str) -> io::Result<Option<DockerCredentials>> {
    let deadline = Instant::now() + RELAY_START_MAX;
    let mut stream = loop {
        match UnixStream::connect(socket).await {
            Err(_) if Instant::now() < deadline => sleep(RELAY_POLL).await,
            connected => break BufReader::new(connected?),
        }
    };
    write_line(&mut stream, &serde_json::to_string(image)?).await?;
    let reply = timeout(REPLY_MAX, read_line(&mut stream)).await??.ok_or(ErrorKind::UnexpectedEof)?;
    Ok(serde_json::from_str(&reply)?)
}

/// In the container: serves the socket until the input ends. Returns at once if another relay serves it.
///
/// # Errors
/// The socket can't be opened, or a pipe is broken.
pub async fn relay(
    socket: &Path,
    mut replies: impl AsyncBufRead + Unpin,
    mut questions: impl AsyncWrite + Unpin,
) -> io::Result<()> {
    if UnixStream::connect(socket).await.is_ok() {
        return Ok(());
    }
    // An earlier relay may have left its socket. If that can't be removed, binding fails.
    drop(std::fs::remove_file(socket));
    let listener = UnixListener::bind(socket)?;
    std::fs::set_permissions(socket, std::fs::Permissions::from_mode(0o600))?;
    loop {
        let mut agent = tokio::select! {
            accepted = listener.accept() => BufReader::new(accepted?.0),
            // Nothing arrives between two questions, except for the end.
            ended = replies.fill_buf() => return ended.map(drop),
        };
        let Ok(Ok(Some(question))) = timeout(QUESTION_MAX, read_line(&mut agent)).await else { continue };
        write_line(&mut questions, &question).await?;
        let Some(reply) = read_line(&mut replies).await? else { return Ok(()) };
        // The pull may have been cancelled.
        drop(write_line(&mut agent, &reply).await);
    }
}

/// On the user's machine: replies from Docker's `config.json` and the programs that it names, until the questions end.
///
/// # Errors
/// A pipe is broken, or has something other than a question.
pub async fn supply(
    settings: &Path,
    mut questions: impl AsyncBufRead + Unpin,
    mut replies: impl AsyncWrite + Unpin,
) -> io::Result<()> {
    while let Some(question) = read_line(&mut questions).await? {
        let image: String = serde_json::from_str(&question)?;
        write_line(&mut replies, &serde_json::to_string(&login::stored(settings, &image).await)?).await?;
    }
    Ok(())
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use tokio::io::{duplex, empty, sink};

    use super::*;

    #[tokio::test]
    async fn each_pull_gets_the_present_login_of_its_own_registry() {
        let folder = tempfile::tempdir().unwrap();
        let (socket, settings) = (folder.path().join("socket"), folder.path().join("config.json"));
        std::fs::write(&socket, "left by an earlier relay").unwrap();
        let ((questions_in, questions_out), (replies_in, replies_out)) = (duplex(64), duplex(64));
        let mut relaying = Box::pin(relay(&socket, BufReader::new(replies_out), questions_in));
        let supplying = supply(&settings, BufReader::new(questions_out), replies_in);
        let pulls = async {
            assert_eq!(ask(&socket, "r.example/web").await.unwrap(), None);
            // bob:x
            std::fs::write(&settings, r#"{"auths": {"r.example": {"auth": "Ym9iOng="}}}"#).unwrap();
            relay(&socket, BufReader::new(empty()), sink()).await.unwrap();
            let login = ask(&socket, "r.example/web").await.unwrap().unwrap();
            assert_eq!((login.username.as_deref(), login.password.as_deref()), (Some("bob"), Some("x")));
            assert_eq!(ask(&socket, "other.example/a\nb").await.unwrap(), None);
            assert_eq!(socket.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        };
        tokio::select! {
            ended = &mut relaying => panic!("{ended:?}"),
            ended = supplying => panic!("{ended:?}"),
            () = pulls => {}
        }
        relaying.await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_pull_gives_up_on_a_relay_that_never_starts() {
        let folder = tempfile::tempdir().unwrap();
        let start = Instant::now();
        assert_eq!(ask(&folder.path().join("socket"), "web").await.unwrap_err().kind(), ErrorKind::NotFound);
        assert!(start.elapsed() >= RELAY_START_MAX);
    }

    #[tokio::test]
    async fn a_line_without_an_end_is_refused() {
        let line = "a".repeat(100_000) + "\n";
        assert_eq!(read_line(&mut line.as_bytes()).await.unwrap_err().kind(), ErrorKind::InvalidData);
    }
}
