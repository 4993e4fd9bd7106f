//! The few requests that a build makes to Drydock's AWS endpoint, as its service role.

use std::time::{Duration, SystemTime};

use aws_credential_types::Credentials;
use aws_sigv4::http_request::{
    PayloadChecksumKind, PercentEncodingMode, SignableBody, SignableRequest, SigningSettings, UriPathNormalizationMode,
    sign,
};
use aws_sigv4::sign::v4::SigningParams;
use drydock_model::published::{AWS_HOST, TASK_ENDPOINT};
use drydock_model::zip::UNPACKED_BYTES_MAX;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::functions::runner::role_keys;

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.').remove(b'~');
/// Attempts of a request while the controllers fail or can't be reached, and the pause between two attempts.
const ATTEMPTS_MAX: u32 = 10;
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// The timeout of one attempt.
const ATTEMPT_MAX: Duration = Duration::from_mins(5);

/// The services that a build uses. An error is a sentence for the build's log.
pub(super) trait Cloud {
    /// `location` is `BUCKET/KEY`.
    async fn get_object(&self, location: &str, version: Option<&str>) -> Result<Vec<u8>, String>;
    async fn put_object(&self, location: &str, bytes: &[u8]) -> Result<(), String>;
    /// Calls an operation of a service that speaks AWS JSON.
    async fn call(&self, service: &str, target: &str, request: &Value) -> Result<Value, String>;

    /// The value of a variable of this type.
    async fn resolve(&self, kind: &str, value: &str) -> Result<String, String> {
        let text = |found: &Value| found.as_str().map_or_else(|| found.to_string(), str::to_owned);
        if kind == "PARAMETER_STORE" {
            let found =
                self.call("ssm", "AmazonSSM.GetParameter", &json!({ "Name": value, "WithDecryption": true })).await?;
            return Ok(text(&found["Parameter"]["Value"]));
        }
        if kind != "SECRETS_MANAGER" {
            return Ok(value.to_owned());
        }
        // SECRET:KEY:STAGE:VERSION, where the secret may be an ARN.
        let parts: Vec<&str> = value.split(':').collect();
        let (secret, rest) = parts.split_at(if value.starts_with("arn:") { parts.len().min(7) } else { 1 });
        let part = |at: usize| rest.get(at).filter(|part| !part.is_empty());
        let request = json!({ "SecretId": secret.join(":"), "VersionStage": part(1), "VersionId": part(2) });
        let found = self.call("secretsmanager", "secretsmanager.GetSecretValue", &request).await?;
        let whole = found["SecretString"].as_str().ok_or("The secret is binary.")?.to_owned();
        let Some(key) = part(0) else { return Ok(whole) };
        let field = whole.parse::<Value>().ok().and_then(|fields| fields.get(key).map(text));
        field.ok_or_else(|| format!("The secret {} has no JSON key {key}.", secret.join(":")))
    }
}

/// The endpoint that the agent has given to the task.
pub(super) struct Endpoint;

/// The request's line and headers.
fn head(service: &str, line: [&str; 2], headers: &[(&str, &str)], body: &[u8], keys: [String; 3]) -> Option<String> {
    let ([method, path], [id, secret, token]) = (line, keys);
    let credentials = Credentials::builder().access_key_id(id).secret_access_key(secret).session_token(token);
    let (identity, region) =
        (credentials.provider_name("the service role").build().into(), std::env::var("AWS_REGION").ok()?);
    let mut settings = SigningSettings::default();
    settings.percent_encoding_mode = PercentEncodingMode::Single;
    settings.uri_path_normalization_mode = UriPathNormalizationMode::Disabled;
    settings.payload_checksum_kind = PayloadChecksumKind::XAmzSha256;
    let parameters = SigningParams::builder().identity(&identity).region(&region).name(service);
    let parameters = parameters.time(SystemTime::now()).settings(settings).build().ok()?.into();
    let request = SignableRequest::new(method, path, headers.iter().copied(), SignableBody::Bytes(body)).ok()?;
    let (signed, _) = sign(request, &parameters).ok()?.into_parts();
    let lines = headers.iter().copied().chain(signed.headers());
    let start = format!("{method} {path} HTTP/1.0\r\ncontent-length: {}\r\n", body.len());
    Some(lines.fold(start, |head, (name, value)| head + name + ": " + value + "\r\n") + "\r\n")
}

/// With HTTP/1.0, the response's body has no chunks and ends with the connection.
async fn exchange(host: &str, head: &str, body: &[u8]) -> std::io::Result<(u16, Vec<u8>)> {
    let (mut stream, mut response) = (TcpStream::connect(host).await?, Vec::new());
    stream.write_all(head.as_bytes()).await?;
    // A server that refuses a request may close the connection before it has read the body.
    drop(stream.write_all(body).await);
    stream.take(UNPACKED_BYTES_MAX + u64::from(u16::MAX)).read_to_end(&mut response).await?;
    let end = response.windows(4).position(|bytes| bytes == b"\r\n\r\n").ok_or(std::io::ErrorKind::UnexpectedEof)?;
    let (body, head) = (response.split_off(end + 4), String::from_utf8_lossy(&response).to_lowercase());
    let length = head.lines().find_map(|line| line.strip_prefix("content-length:")?.trim().parse::<u64>().ok());
    match length {
        Some(length) if length > UNPACKED_BYTES_MAX => Ok((413, b"The object is too large.".to_vec())),
        Some(length) if length > body.len() as u64 => Err(std::io::ErrorKind::UnexpectedEof.into()),
        _ => Ok((head.split(' ').nth(1).and_then(|code| code.parse().ok()).unwrap_or(500), body)),
    }
}

/// The message of a refusal in XML, or else the whole body.
fn reason(body: &[u8]) -> String {
    let text = String::from_utf8_lossy(body);
    let message = text.split_once("<Message>").and_then(|(_, rest)| rest.split_once("</Message>"));
    format!("{:.1000}", message.map_or(&*text, |(message, _)| message))
}

async fn send(service: &str, line: [&str; 2], more: &[(&str, &str)], body: &[u8]) -> Result<Vec<u8>, String> {
    const NO_ENDPOINT: &str = "the task has no access to Drydock's AWS endpoint; see `settings.aws_endpoint_in_tasks`";
    let url = std::env::var("AWS_ENDPOINT_URL").map_err(|_| NO_ENDPOINT)?;
    // The runner must not depend on the resolver of the user's image.
    let url = url.replace(AWS_HOST, &TASK_ENDPOINT.to_string());
    let (host, mut problem) = (url.trim_start_matches("http://"), NO_ENDPOINT.to_owned());
    let headers = [&[("host", host)], more].concat();
    for _ in 0..ATTEMPTS_MAX {
        if let Some(head) =
            role_keys().await.and_then(|keys| head(service, line, &headers, body, keys.map(|(_, key)| key)))
        {
            match tokio::time::timeout(ATTEMPT_MAX, exchange(host, &head, body))
                .await
                .unwrap_or_else(|late| Err(late.into()))
            {
                Ok((200, body)) => return Ok(body),
                Ok((status, body)) => {
                    problem = format!("{} (HTTP {status})", reason(&body));
                    if status < 500 {
                        break;
                    }
                }
                Err(error) => problem = error.to_string(),
            }
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    Err(problem)
}

impl Cloud for Endpoint {
    async fn get_object(&self, location: &str, version: Option<&str>) -> Result<Vec<u8>, String> {
        let mut path = format!("/{}", utf8_percent_encode(location, ESCAPED));
        path.extend(version.map(|version| format!("?versionId={}", utf8_percent_encode(version, NON_ALPHANUMERIC))));
        send("s3", ["GET", &path], &[], &[]).await.map_err(|why| format!("s3://{location} can't be read: {why}"))
    }

    async fn put_object(&self, location: &str, bytes: &[u8]) -> Result<(), String> {
        let path = format!("/{}", utf8_percent_encode(location, ESCAPED));
        send("s3", ["PUT", &path], &[], bytes)
            .await
            .map(drop)
            .map_err(|why| format!("s3://{location} can't be written: {why}"))
    }

    async fn call(&self, service: &str, target: &str, request: &Value) -> Result<Value, String> {
        let headers = [("content-type", "application/x-amz-json-1.1"), ("x-amz-target", target)];
        let response = send(service, ["POST", "/"], &headers, request.to_string().as_bytes()).await?;
        serde_json::from_slice(&response).map_err(|error| error.to_string())
    }
}
