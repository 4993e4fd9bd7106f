//! Runs the user's AWS CLI, version 1 or 2, and explains its errors. The CLI finds its own profile, credentials, region and endpoints;
//! Drydock overrides only the settings that would change the output or wait for a key.

mod calls;

use std::io::ErrorKind;
use std::process::Stdio;
use std::time::Duration;

pub use calls::{Call, Read};
use serde_json::{Map, Value};
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::Command;

use crate::failure::Failure;
use crate::programs::{self, Purpose};

/// Calls in progress at a time; the others wait. Each run of the AWS CLI takes about 100 MiB.
pub const PARALLEL_CALLS_MAX: usize = 6;
/// A run that takes longer is killed. This leaves time to type an MFA code, and for the CLI's own timeout of 60 s.
const RUN_MAX: Duration = Duration::from_secs(90);
/// A run that prints more fails.
const OUTPUT_BYTES_MAX: u64 = 64 << 20;
/// The rest of an error message is cut off.
const MESSAGE_CHARS_MAX: usize = 500;
/// Pauses before a throttled call is repeated; then it fails. The CLI also retries by itself.
const THROTTLING_PAUSES: [Duration; 3] = [Duration::from_secs(1), Duration::from_secs(3), Duration::from_secs(9)];
/// Variables, because version 1 refuses the corresponding flags.
const OVERRIDES: [(&str, &str); 5] = [
    ("AWS_PAGER", ""),
    ("AWS_CLI_AUTO_PROMPT", "off"),
    ("AWS_CLI_ERROR_FORMAT", "legacy"),
    ("AWS_CLI_OUTPUT_ENCODING", "utf-8"),
    ("PYTHONIOENCODING", "utf-8"),
];
const THROTTLING: [&str; 4] = ["Throttling", "ThrottlingException", "RequestLimitExceeded", "TooManyRequestsException"];
const BAD_CREDENTIALS: [&str; 8] = [
    "AuthFailure",
    "ExpiredToken",
    "ExpiredTokenException",
    "InvalidClientTokenId",
    "InvalidSignatureException",
    "RequestExpired",
    "SignatureDoesNotMatch",
    "UnrecognizedClientException",
];
const LOG_IN: &str = "log in again, for example with `aws sso login`, or choose another profile with AWS_PROFILE";
/// Advice by a part of the CLI's own message, in lower case.
const HINTS: [(&str, &str); 7] = [
    ("specify a region", "add --region, or set the profile's region with `aws configure`"),
    ("invalid choice", "this AWS CLI doesn't know the operation: upgrade it"),
    ("endpoint", "check the network, the region and AWS_ENDPOINT_URL"),
    ("credentials", LOG_IN),
    ("token", LOG_IN),
    ("expired", LOG_IN),
    ("profile", "AWS_PROFILE chooses the profile"),
];

/// Makes a call, and returns its response.
///
/// # Errors
/// AWS refuses the call, or the CLI is missing or gets no response.
pub async fn call(call: Call, region: Option<&str>, request: &Value) -> Result<Value, Failure> {
    let mut pauses = THROTTLING_PAUSES.into_iter();
    loop {
        let result = run(call, command(call, region, request), RUN_MAX).await;
        let Err(Failure::AwsRefused { exception, message }) = &result else { return result };
        if !THROTTLING.contains(&exception.as_str()) {
            return result;
        }
        let Some(pause) = pauses.next() else {
            return Err(unavailable(message.clone(), "AWS is throttling this account's calls: try again later"));
        };
        tokio::time::sleep(pause).await;
    }
}

fn command(call: Call, region: Option<&str>, request: &Value) -> Command {
    let mut command = programs::async_command("aws", Purpose::Aws);
    command.arg(call.service()).arg(call.command());
    // Inside one JSON object, the CLI can't take a name for an option or for a `file://` address.
    command.arg("--cli-input-json").arg(request.to_string());
    command.args(["--output", "json"]);
    command.args(region.map(|region| format!("--region={region}")));
    command.envs(OVERRIDES);
    command
}

async fn run(call: Call, mut command: Command, timeout: Duration) -> Result<Value, Failure> {
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let mut child = command.spawn().map_err(|error| {
        let reason = if error.kind() == ErrorKind::NotFound {
            "isn't in PATH".to_owned()
        } else {
            format!("can't run: {error}")
        };
        unavailable(
            format!("this command needs the AWS CLI, but `aws` {reason}"),
            "install version 1 or 2 of the AWS CLI",
        )
    })?;
    let stdout = read_all(child.stdout.take());
    let stderr = read_all(child.stderr.take());
    let ending = async { tokio::try_join!(stdout, stderr, child.wait()) };
    let Ok(ended) = tokio::time::timeout(timeout, ending).await else {
        let message = format!("{call} didn't finish within {} s", timeout.as_secs());
        return Err(unavailable(
            message,
            "run `aws ecs list-clusters` to see whether the CLI waits for a login or the network",
        ));
    };
    let (stdout, stderr, status) = ended.map_err(|error| explain(call, &error.to_string()))?;
    if !status.success() {
        return Err(explain(call, &if stderr.trim().is_empty() { status.to_string() } else { stderr }));
    }
    // The CLI prints nothing for a response without fields.
    if stdout.trim().is_empty() {
        return Ok(Value::Object(Map::new()));
    }
    // The output isn't quoted, because it may hold the values of variables.
    serde_json::from_str(&stdout).ok().filter(Value::is_object).ok_or_else(|| {
        unavailable(
            format!("{call} didn't print a JSON object"),
            "a wrapper or an alias of `aws` must not change its output",
        )
    })
}

async fn read_all(pipe: Option<impl AsyncRead + Unpin>) -> std::io::Result<String> {
    let mut pipe = pipe.ok_or(ErrorKind::BrokenPipe)?.take(OUTPUT_BYTES_MAX + 1);
    let mut bytes = Vec::new();
    pipe.read_to_end(&mut bytes).await?;
    if pipe.limit() == 0 {
        return Err(std::io::Error::other(format!("it printed more than {} MiB", OUTPUT_BYTES_MAX >> 20)));
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn unavailable(message: String, hint: &'static str) -> Failure {
    Failure::AwsUnavailable { message, hint: Some(hint) }
}

/// Tells a refusal by AWS from a problem of the CLI, the credentials or the network.
fn explain(call: Call, stderr: &str) -> Failure {
    if let Some((exception, text)) = refusal(stderr) {
        let message = format!("{call} failed: {exception}: {}", printable(text));
        if BAD_CREDENTIALS.contains(&exception) {
            return unavailable(message, LOG_IN);
        }
        return Failure::AwsRefused { exception: printable(exception), message };
    }
    // Warnings and the usage come before the error, and a list of all commands may follow it.
    let marked =
        stderr.lines().find_map(|line| line.strip_prefix("aws: error: ").or(line.strip_prefix("aws: [ERROR]: ")));
    // After this line, botocore quotes the whole response.
    let unparsed = stderr.contains("Unable to parse response").then_some("the endpoint's response can't be parsed");
    let text = printable(unparsed.or(marked).or(stderr.trim().lines().next_back()).unwrap_or(stderr));
    let lower_case = text.to_lowercase();
    let hint = HINTS.into_iter().find(|(part, _)| lower_case.contains(part)).map(|(_, hint)| hint);
    Failure::AwsUnavailable { message: format!("{call} failed: {text}"), hint }
}

/// Parses `An error occurred (EXCEPTION) when calling the NAME operation (reached max retries: 4): TEXT`.
fn refusal(stderr: &str) -> Option<(&str, &str)> {
    let (_, rest) = stderr.split_once("An error occurred (")?;
    let (exception, rest) = rest.lines().next()?.split_once(") when calling the ")?;
    let (_, rest) = rest.split_once(" operation")?;
    let (_, text) = rest.split_once(if rest.starts_with(" (") { "):" } else { ":" })?;
    Some((exception, text.trim()))
}

fn printable(text: &str) -> String {
    text.chars().filter(|letter| !letter.is_control()).take(MESSAGE_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_run_is_bounded_in_time_and_size() {
        for (program, argument, timeout, expected) in [
            ("sleep", "1000", Duration::ZERO, "didn't finish within 0 s"),
            ("cat", "/dev/zero", RUN_MAX, "it printed more than 64 MiB"),
        ] {
            let mut command = Command::new(program);
            command.arg(argument);
            let result = run(Call::ALARMS, command, timeout).await;
            assert!(result.is_err_and(|failure| failure.to_string().ends_with(expected)), "{program}");
        }
    }
}
