//! HTTP/1.1 to a controller's AWS port without a client library: a figure's page, or one operation as JSON.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

/// Wait for an answer, elections included.
const ANSWER_MAX: Duration = Duration::from_secs(30);

/// An answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// HTTP's status.
    pub status: u16,
    /// The header `content-type`.
    pub content_type: String,
    /// The body.
    pub body: String,
}

impl Answer {
    /// The body as JSON.
    ///
    /// # Errors
    /// It is none.
    pub fn json(&self) -> Result<Value> {
        serde_json::from_str(&self.body).with_context(|| self.body.clone())
    }
}

fn ask(address: &str, head: &str, body: &str) -> Result<TcpStream> {
    let mut connection = TcpStream::connect(address).with_context(|| address.to_owned())?;
    connection.set_read_timeout(Some(ANSWER_MAX))?;
    let length = body.len();
    write!(connection, "{head}Host: {address}\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}")?;
    Ok(connection)
}

/// Sends a request whose `head` has its first line and further headers.
///
/// # Errors
/// No answer.
pub fn send(address: &str, head: &str, body: &str) -> Result<Answer> {
    let mut connection = ask(address, head, body)?;
    let mut text = String::new();
    connection.read_to_string(&mut text)?;
    let (head, body) = text.split_once("\r\n\r\n").context("no answer")?;
    let status = head.split(' ').nth(1).and_then(|code| code.parse().ok()).context("no status")?;
    let mut headers = head.lines().filter_map(|line| line.split_once(": "));
    let content_type = headers.find(|(name, _)| name.eq_ignore_ascii_case("content-type"));
    let content_type = content_type.map(|(_, value)| value.to_owned()).unwrap_or_default();
    Ok(Answer { status, content_type, body: body.to_owned() })
}

/// `GET`s a path.
///
/// # Errors
/// No answer.
pub fn get(address: &str, path: &str) -> Result<Answer> {
    send(address, &format!("GET {path} HTTP/1.1\r\n"), "")
}

/// Asks for a page as a browser does.
///
/// # Errors
/// No answer.
pub fn page(address: &str, path: &str) -> Result<Answer> {
    send(address, &format!("GET {path} HTTP/1.1\r\nAccept: text/html\r\n"), "")
}

/// The head of an operation of ECS.
fn head_of(operation: &str) -> String {
    format!(
        "POST / HTTP/1.1\r\nContent-Type: application/x-amz-json-1.1\r\n\
         X-Amz-Target: AmazonEC2ContainerServiceV20141113.{operation}\r\n\
         Authorization: AWS4-HMAC-SHA256 Credential=AKID/20261126/us-east-1/ecs/aws4_request, SignedHeaders=host, \
         Signature=0\r\n"
    )
}

/// Makes one operation of ECS, as AWS's clients do; the answer may be a refusal.
///
/// # Errors
/// No answer.
pub fn call(address: &str, operation: &str, body: &Value) -> Result<Answer> {
    send(address, &head_of(operation), &body.to_string())
}

/// Asks for one operation of ECS and leaves before the answer comes.
///
/// # Errors
/// Nobody listens.
pub fn ask_and_leave(address: &str, operation: &str, body: &Value) -> Result<()> {
    ask(address, &head_of(operation), &body.to_string()).map(drop)
}

/// Makes one operation of CloudWatch Logs; the answer may be a refusal.
///
/// # Errors
/// No answer.
pub fn call_logs(address: &str, operation: &str, body: &Value) -> Result<Answer> {
    call_in(address, "us-east-1/logs", &format!("Logs_20140328.{operation}"), body)
}

/// The same of any service that speaks JSON 1.1. `scope` is `REGION/SERVICE`.
///
/// # Errors
/// No answer.
pub fn call_in(address: &str, scope: &str, target: &str, body: &Value) -> Result<Answer> {
    let head = format!(
        "POST / HTTP/1.1\r\nContent-Type: application/x-amz-json-1.1\r\nX-Amz-Target: {target}\r\n\
         Authorization: AWS4-HMAC-SHA256 Credential=AKID/20261126/{scope}/aws4_request, SignedHeaders=host, \
         Signature=0\r\n"
    );
    let mut body = body.clone();
    if target.starts_with("secretsmanager.")
        && body.get("SecretString").is_some()
        && body.get("ClientRequestToken").is_none()
    {
        // As an SDK does.
        body["ClientRequestToken"] =
            format!("{:032x}", std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), target)).into();
    }
    send(address, &head, &body.to_string())
}

/// Calls a service that speaks REST with JSON. `line` has the method and the path.
///
/// # Errors
/// No answer.
pub fn call_rest(address: &str, scope: &str, line: &str, body: &Value) -> Result<Answer> {
    let head = format!(
        "{line} HTTP/1.1\r\nAuthorization: AWS4-HMAC-SHA256 Credential=AKID/20261126/{scope}/aws4_request, SignedHeaders=host, \
         Signature=0\r\n"
    );
    send(address, &head, &if body.is_null() { String::new() } else { body.to_string() })
}

/// Asks Certificate Manager for a certificate; the answer may be a refusal.
///
/// # Errors
/// No answer.
pub fn request_certificate(address: &str, domain: &str) -> Result<Answer> {
    let head = "POST / HTTP/1.1\r\nContent-Type: application/x-amz-json-1.1\r\n\
         X-Amz-Target: CertificateManager.RequestCertificate\r\n\
         Authorization: AWS4-HMAC-SHA256 Credential=AKID/20261126/us-east-1/acm/aws4_request, SignedHeaders=host, \
         Signature=0\r\n";
    send(address, head, &serde_json::json!({ "DomainName": domain }).to_string())
}

/// Sends a form to a service of the query protocol; the answer may be a refusal.
///
/// # Errors
/// No answer.
pub fn call_query(address: &str, service: &str, form: &str) -> Result<Answer> {
    let head = format!(
        "POST / HTTP/1.1\r\nContent-Type: application/x-www-form-urlencoded\r\n\
         Authorization: AWS4-HMAC-SHA256 Credential=AKID/20261126/us-east-1/{service}/aws4_request, SignedHeaders=host, \
         Signature=0\r\n"
    );
    send(address, &head, form)
}

/// Sends one attempt of a call of IAM, as AWS's SDKs number them; the answer may be a refusal.
///
/// # Errors
/// No answer.
pub fn attempt_iam(address: &str, invocation: &str, attempt: u32, form: &str) -> Result<Answer> {
    let head = format!(
        "POST / HTTP/1.1\r\nContent-Type: application/x-www-form-urlencoded\r\n\
         Amz-Sdk-Invocation-Id: {invocation}\r\nAmz-Sdk-Request: attempt={attempt}; max=25\r\n\
         Authorization: AWS4-HMAC-SHA256 Credential=AKID/20261126/us-east-1/iam/aws4_request, SignedHeaders=host, \
         Signature=0\r\n"
    );
    send(address, &head, form)
}

/// As [`call`]; the answer must be one that carries the operation out.
///
/// # Errors
/// No answer, or a refusal.
pub fn done(address: &str, operation: &str, body: &Value) -> Result<Value> {
    let answer = call(address, operation, body)?;
    ensure!(answer.status == 200, "{operation} {body}: {} {}", answer.status, answer.body);
    answer.json()
}
