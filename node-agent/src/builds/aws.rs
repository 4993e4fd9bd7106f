//! The few requests that a build makes to Drydock's AWS endpoint, as its service role.

use std::io::ErrorKind;
use std::time::{Duration, SystemTime};

use aws_credential_types::Credentials;
use aws_sigv4::http_request::{
    PayloadChecksumKind, PercentEncodingMode, SignableBody, SignableRequest, SigningSettings, UriPathNormalizationMode,
    sign,
};
use aws_sigv4::sign::v4::SigningParams;
use bytes::Bytes;
use drydock_model::published::{AWS_HOST, TASK_ENDPOINT};
use drydock_model::zip::UNPACKED_BYTES_MAX;
use drydock_tls::plain_http;
use hyper::Request;
use hyper::header::CONTENT_LENGTH;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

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
    async fn put_object(&self, location: &str, bytes: Vec<u8>) -> Result<(), String>;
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

/// `line` is the method and the path.
fn signed(
    service: &str,
    line: [&str; 2],
    headers: &[(&str, &str)],
    body: &Bytes,
    keys: [String; 3],
) -> Option<Request<Bytes>> {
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
    // hyper leaves out the length of an empty body, but S3 requires a length for every upload.
    let request = Request::builder().method(method).uri(path).header(CONTENT_LENGTH, body.len());
    lines.fold(request, |request, (name, value)| request.header(name, value.as_bytes())).body(body.clone()).ok()
}

/// The message of a refusal in XML, or else the whole body.
fn reason(body: &[u8]) -> String {
    let text = String::from_utf8_lossy(body);
    let message = text.split_once("<Message>").and_then(|(_, rest)| rest.split_once("</Message>"));
    format!("{:.1000}", message.map_or(&*text, |(message, _)| message))
}

async fn send(service: &str, line: [&str; 2], more: &[(&str, &str)], body: Bytes) -> Result<Vec<u8>, String> {
    const NO_ENDPOINT: &str = "the task has no access to Drydock's AWS endpoint; see `settings.aws_endpoint_in_tasks`";
    let url = std::env::var("AWS_ENDPOINT_URL").map_err(|_| NO_ENDPOINT)?;
    // The runner must not depend on the resolver of the user's image.
    let url = url.replace(AWS_HOST, &TASK_ENDPOINT.to_string());
    let (host, mut problem) = (url.trim_start_matches("http://"), NO_ENDPOINT.to_owned());
    let headers = [&[("host", host)], more].concat();
    for _ in 0..ATTEMPTS_MAX {
        if let Some(request) =
            role_keys().await.and_then(|keys| signed(service, line, &headers, &body, keys.map(|(_, key)| key)))
        {
            let attempt = Box::pin(plain_http::send(host, request, UNPACKED_BYTES_MAX));
            match tokio::time::timeout(ATTEMPT_MAX, attempt).await.unwrap_or_else(|late| Err(late.into())) {
                Ok(response) if response.status().is_success() => return Ok(response.into_body()),
                Ok(response) => {
                    problem = format!("{} (HTTP {})", reason(response.body()), response.status().as_u16());
                    if !response.status().is_server_error() {
                        break;
                    }
                }
                Err(error) if error.kind() == ErrorKind::FileTooLarge => return Err(error.to_string()),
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
        send("s3", ["GET", &path], &[], Bytes::new())
            .await
            .map_err(|why| format!("s3://{location} can't be read: {why}"))
    }

    async fn put_object(&self, location: &str, bytes: Vec<u8>) -> Result<(), String> {
        let path = format!("/{}", utf8_percent_encode(location, ESCAPED));
        send("s3", ["PUT", &path], &[], bytes.into())
            .await
            .map(drop)
            .map_err(|why| format!("s3://{location} can't be written: {why}"))
    }

    async fn call(&self, service: &str, target: &str, request: &Value) -> Result<Value, String> {
        let headers = [("content-type", "application/x-amz-json-1.1"), ("x-amz-target", target)];
        let response = send(service, ["POST", "/"], &headers, request.to_string().into()).await?;
        serde_json::from_slice(&response).map_err(|error| error.to_string())
    }
}
