//! Services that Drydock doesn't have: refused, or handed on to another cloud, which is a small server of these tests that says what
//! it got, and moto's where it is installed.
#![allow(clippy::unwrap_used, clippy::expect_used, missing_docs)]

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::SystemTime;

use aws_credential_types::Credentials;
use aws_sigv4::http_request::{
    PayloadChecksumKind, PercentEncodingMode, SignableBody, SignableRequest, SigningSettings, UriPathNormalizationMode,
    sign,
};
use aws_sigv4::sign::v4::SigningParams;
use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Response};
use axum::routing::any;
use drydock_controller::config::make_secrets_key;
use futures_util::StreamExt as _;
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpSocket};

use crate::aws::{Answer, raw};
use crate::support::clients::{client, says};
use crate::support::{Cluster, Member};

/// Bytes of a body that no client of Drydock's own services may send.
const LARGE: usize = 24 * 1024 * 1024;

/// What it was asked: method, target, headers, and the end of the body with its trailers.
async fn told(request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let text = |headers: &HeaderMap| -> Value {
        headers
            .iter()
            .map(|(name, value)| (name.to_string(), json!(value.to_str().unwrap())))
            .collect::<serde_json::Map<_, _>>()
            .into()
    };
    let (mut length, mut trailers) = (0, Value::Null);
    let mut body = std::pin::pin!(body);
    while let Some(frame) = std::future::poll_fn(|cx| hyper::body::Body::poll_frame(body.as_mut(), cx)).await {
        // Nothing to say to a client that broke off.
        let Ok(frame) = frame else { return StatusCode::BAD_REQUEST.into_response() };
        match frame.into_data() {
            Ok(data) => length += data.len(),
            Err(frame) => trailers = text(&frame.into_trailers().unwrap()),
        }
    }
    let said = json!({
        "method": parts.method.as_str(), "target": parts.uri.to_string(), "headers": text(&parts.headers),
        "length": length, "trailers": trailers,
    });
    (StatusCode::IM_A_TEAPOT, [("x-amz-request-id", "its own"), ("content-type", "text/its-own")], said.to_string())
        .into_response()
}

/// Another cloud, which ends with the test.
async fn other_cloud() -> String {
    let stream = || async {
        let parts = futures_util::stream::iter(0..3).map(|part| Ok::<_, std::io::Error>(format!("part {part};")));
        Body::from_stream(parts)
    };
    let router = Router::new()
        .route("/stream", any(stream))
        .route("/refuses", any(|| async { (StatusCode::FORBIDDEN, "not read") }))
        .fallback(told);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
    url
}

async fn with_fallback(url: &str) -> Cluster {
    Cluster::start_with(1, |config| config.aws.as_mut().unwrap().fallback_endpoint = Some(url.to_owned())).await
}

fn signed(service: &str) -> String {
    let scope = format!("20261126/us-east-1/{service}/aws4_request");
    format!("Authorization: AWS4-HMAC-SHA256 Credential=AKID/{scope}, SignedHeaders=host, Signature=0")
}

async fn ask(member: &Member, first: &str, headers: &[&str], body: &[u8]) -> Answer {
    let host = if headers.iter().any(|line| line.starts_with("Host: ")) { "" } else { "Host: x\r\n" };
    let lines: String = headers.iter().map(|line| format!("{line}\r\n")).collect();
    let head = format!("{first} HTTP/1.1\r\n{host}Connection: close\r\n{lines}\r\n");
    raw(member, &[head.as_bytes(), body].concat()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_isn_t_here_is_handed_on_as_it_came() {
    let cluster = with_fallback(&other_cloud().await).await;
    let member = &cluster.members[0];
    let (for_s3, for_ecs) = (signed("s3"), signed("ecs"));
    let of_bucket = ["Host: a-bucket.localhost:4566", "X-Amz-Meta-Of: me", "Content-Length: 5", &for_s3];
    let answer = ask(member, "PUT /a%20b/../c//d?partNumber=1&x=%2F", &of_bucket, b"hello").await;
    assert_eq!((answer.status, answer.header("x-amz-request-id")), (418, Some("its own")), "{}", answer.body);
    assert_eq!((answer.header("content-type"), answer.header("x-amzn-requestid")), (Some("text/its-own"), None));
    let said = answer.json();
    assert_eq!(
        (&said["method"], &said["target"]),
        (&json!("PUT"), &json!("/a%20b/../c//d?partNumber=1&x=%2F")),
        "{said}"
    );
    let headers = &said["headers"];
    assert_eq!(
        (&headers["host"], &headers["x-amz-meta-of"]),
        (&json!("a-bucket.localhost:4566"), &json!("me")),
        "{said}"
    );
    assert_eq!((&headers["content-length"], &said["length"]), (&json!("5"), &json!(5)), "{said}");
    assert!(for_s3.ends_with(headers["authorization"].as_str().unwrap()), "{said}");

    // S3's clients send checksums behind the body.
    let chunks = b"5\r\nhello\r\n0\r\nx-amz-checksum-crc32: NhCmhg==\r\n\r\n";
    let chunked =
        ["Transfer-Encoding: chunked", "Content-Encoding: aws-chunked", "X-Amz-Trailer: x-amz-checksum-crc32", &for_s3];
    let said = ask(member, "PUT /b/k", &chunked, chunks).await.json();
    assert_eq!((&said["length"], &said["trailers"]["x-amz-checksum-crc32"]), (&json!(5), &json!("NhCmhg==")), "{said}");
    assert_eq!(said["headers"]["content-encoding"], "aws-chunked", "{said}");

    let length = format!("Content-Length: {LARGE}");
    let said = ask(member, "PUT /b/large", &[&length, &for_s3], &vec![b'x'; LARGE]).await.json();
    assert_eq!(said["length"], LARGE, "{said}");
    // Who is refused before all was sent reads why.
    let refused = ask(member, "PUT /refuses", &[&length, &for_s3], &vec![b'x'; LARGE]).await;
    assert_eq!((refused.status, refused.body.as_str()), (403, "not read"));

    let streamed = ask(member, "GET /stream", &[&for_s3], b"").await;
    assert!(streamed.body.contains("part 0;") && streamed.body.contains("part 2;"), "{}", streamed.body);
    let head = ask(member, "HEAD /b/k", &[&for_s3], b"").await;
    assert!(head.header("content-length").is_some_and(|length| length != "0") && head.body.is_empty(), "{}", head.head);
    // A bucket of that name, an object for everybody, and other protocols.
    let target = "X-Amz-Target: DynamoDB_20120810.GetItem";
    for (first, headers) in [
        ("GET /metrics?list-type=2", &[for_s3.as_str()][..]),
        ("GET /a-bucket/key", &[]),
        ("POST /", &[target, "Content-Length: 0"]),
        ("POST /service/GraniteServiceVersion20100801/operation/PutMetricData", &["Content-Length: 0"]),
    ] {
        assert_eq!(ask(member, first, headers, b"").await.status, 418, "{first}");
    }
    // What is here stays here, whether it can do it or not.
    let ecs = "X-Amz-Target: AmazonEC2ContainerServiceV20141113";
    for (first, headers, status) in [
        ("POST /", &[&format!("{ecs}.ListClusters"), "Content-Length: 0"][..], 200),
        ("POST /", &[&format!("{ecs}.Invented"), "Content-Length: 0"], 400),
        ("GET /a/b", &[&for_ecs], 400),
        ("GET /_drydock/nothing", &[], 400),
        ("GET /ws", &[], 400),
        ("GET /metrics", &[], 200),
        ("GET /_drydock/health", &[], 200),
    ] {
        assert_eq!(ask(member, first, headers, b"").await.status, status, "{first} {headers:?}");
    }
    let page = ask(member, "GET /b/k", &["Host: 127.0.0.1:4566", "Origin: http://evil.test", &for_s3], b"").await;
    assert_eq!(page.status, 403, "{}", page.body);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_service_can_stay_here_or_have_its_own_endpoint() {
    let (default, listener) = (other_cloud().await, TcpListener::bind("127.0.0.1:0").await.unwrap());
    let own = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, Router::new().fallback(async || StatusCode::ACCEPTED)).await });
    for (default, expected) in [(Some(default), [200, 202, 418]), (None, [200, 202, 200])] {
        let cluster = Cluster::start_with(1, |config| {
            let port = config.aws.as_mut().unwrap();
            port.fallback_endpoint.clone_from(&default);
            port.service_endpoints.insert("dynamodb".to_owned(), own.clone());
            for (kept, is_valid) in [("queues", false), ("dynamodb", false), ("sqs", true)] {
                port.keep = vec![kept.to_owned()];
                assert_eq!(port.check().is_ok(), is_valid, "{kept}");
            }
        })
        .await;
        let targets = ["AmazonSQS.ListQueues", "DynamoDB_20120810.ListTables", "AWSEvents.ListRules"];
        for (target, status) in targets.into_iter().zip(expected) {
            let headers = [&format!("X-Amz-Target: {target}"), "Content-Length: 0"];
            assert_eq!(ask(&cluster.members[0], "POST /", &headers, b"").await.status, status, "{target}");
        }
        cluster.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cloud_that_is_away_or_drydock_itself_is_told() {
    // A port that is taken, and where nobody listens.
    let taken = TcpSocket::new_v4().unwrap();
    taken.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let gone = taken.local_addr().unwrap();
    let nobody = with_fallback(&format!("http://{gone}")).await;
    let first = &nobody.members[0];
    let away = ask(first, "GET /b/k", &[&signed("s3")], b"").await;
    assert_eq!(away.status, 400, "{}", away.body);
    let told = format!("http://{gone}, which --fallback-endpoint names for services that Drydock doesn't have");
    assert!(away.body.contains("<Code>ServiceUnavailable</Code>") && away.body.contains(&told), "{}", away.body);
    let second = with_fallback(&format!("http://{}", first.aws)).await;
    let round = ask(&second.members[0], "POST /", &[&signed("wafv2"), "Content-Length: 0"], b"").await;
    let text = round.json()["message"].as_str().unwrap().to_owned();
    assert!(round.status == 400 && text.contains("from Drydock to Drydock"), "{}", round.body);
    second.stop().await;
    nobody.stop().await;
}

/// HTTP 400 at once, in the protocol of the client: what is a server's error is tried again for minutes.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_another_cloud_its_services_are_refused_by_name() {
    let cluster = Cluster::start(1).await;
    let form = "Content-Type: application/x-www-form-urlencoded; charset=utf-8";
    for (first, headers, content, code, service) in [
        ("PUT /a", &[signed("s3express")][..], "application/xml", "<Error><Code>NotImplemented</Code>", "s3express"),
        (
            "POST /",
            &[signed("elasticbeanstalk"), form.to_owned()],
            "text/xml",
            "<Code>InvalidAction</Code>",
            "elasticbeanstalk",
        ),
        ("GET /v1/apis", &[signed("appsync")], "application/json", "{\"message\":", "appsync"),
        (
            "POST /",
            &[signed("athena"), "X-Amz-Target: AmazonAthena.ListWorkGroups".to_owned()],
            "application/x-amz-json-1.1",
            "\"UnknownOperationException\"",
            "athena",
        ),
        (
            "POST /service/AmazonAthena/operation/ListWorkGroups",
            &[signed("athena")],
            "application/cbor",
            "UnknownOperationException",
            "athena",
        ),
    ] {
        let headers: Vec<&str> = headers.iter().map(String::as_str).chain(["Content-Length: 0"]).collect();
        let refused = ask(&cluster.members[0], first, &headers, b"").await;
        assert_eq!(
            (refused.status, refused.header("content-type")),
            (400, Some(content)),
            "{service}: {}",
            refused.body
        );
        let named = format!("have the service {service}. With `--fallback-endpoint URL`");
        assert!(refused.body.contains(code) && refused.body.contains(&named), "{service}: {}", refused.body);
    }
    cluster.stop().await;
}

/// A request as a client signs it that has the key of ann: for S3, with the digest of `body` in its head.
fn signed_by(secret: &str, host: &str, body: &str) -> Vec<String> {
    let identity = Credentials::new("AKIDANN", secret, None, None, "test").into();
    let mut settings = SigningSettings::default();
    settings.payload_checksum_kind = PayloadChecksumKind::XAmzSha256;
    settings.percent_encoding_mode = PercentEncodingMode::Single;
    settings.uri_path_normalization_mode = UriPathNormalizationMode::Disabled;
    let parameters = SigningParams::builder().identity(&identity).region("us-east-1").name("s3");
    let parameters = parameters.time(SystemTime::now()).settings(settings).build().unwrap().into();
    let body = SignableBody::Bytes(body.as_bytes());
    let request = SignableRequest::new("PUT", "/b/a%20b//c", [("host", host)].into_iter(), body).unwrap();
    let signed = sign(request, &parameters).unwrap();
    signed.output().headers().map(|(name, value)| format!("{name}: {value}")).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn where_signatures_are_required_they_are_here_too() {
    let (folder, url) = (tempfile::tempdir().unwrap(), other_cloud().await);
    let keys = folder.path().join("keys");
    std::fs::write(&keys, "[ann]\naws_access_key_id = AKIDANN\naws_secret_access_key = hers\n").unwrap();
    let cluster = Cluster::start_with(1, |config| {
        let port = config.aws.as_mut().unwrap();
        (port.fallback_endpoint, port.require_signature) = (Some(url.clone()), Some(keys.clone()));
    })
    .await;
    let (member, host) = (&cluster.members[0], "b.localhost");
    let (fine, wrong) = (signed_by("hers", host, "hello"), signed_by("his", host, "hello"));
    for (lines, body, status, part) in [
        (&fine, "hello", 418, "\"length\":5"),
        (&fine, "hallo", 400, "<Code>XAmzContentSHA256Mismatch</Code>"),
        (&fine, "", 400, "<Code>XAmzContentSHA256Mismatch</Code>"),
        (&wrong, "hello", 403, "<Code>SignatureDoesNotMatch</Code>"),
        (&vec![signed("s3")], "hello", 403, "<Code>"),
    ] {
        let (host, length) = (format!("Host: {host}"), format!("Content-Length: {}", body.len()));
        let headers: Vec<&str> = lines.iter().map(String::as_str).chain([host.as_str(), length.as_str()]).collect();
        let answer = ask(member, "PUT /b/a%20b//c", &headers, body.as_bytes()).await;
        assert!(
            answer.status == status && answer.body.contains(part),
            "{body} {part}: {} {}",
            answer.status,
            answer.body
        );
    }
    // An object for everybody isn't for everybody here.
    assert_eq!(ask(member, "GET /b/k", &[], b"").await.status, 400);
    cluster.stop().await;
}

/// Stops a process with the test.
struct Moto(Child);

impl Drop for Moto {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

const MOTO: &str = "\
import sys
from moto.server import ThreadedMotoServer
server = ThreadedMotoServer('127.0.0.1', 0, verbose=False)
server.start()
print(server.get_host_and_port()[1], flush=True)
sys.stdin.read()
";

/// What somebody does with buckets, queues, tables and a parameter, who knows one address.
const WORK: &str = "\
import boto3, os
s3, sqs, ssm = boto3.client('s3'), boto3.client('sqs'), boto3.client('ssm')
data = os.urandom(9 * 1024 * 1024)
s3.create_bucket(Bucket='shop')
s3.put_object(Bucket='shop', Key='a b/\u{e4}.bin', Body=data, Metadata={'of': 'me'})
found = s3.get_object(Bucket='shop', Key='a b/\u{e4}.bin')
assert found['Body'].read() == data and found['Metadata'] == {'of': 'me'}
open('file', 'wb').write(data)
s3.upload_file('file', 'shop', 'in parts')
assert s3.head_object(Bucket='shop', Key='in parts')['ContentLength'] == len(data)
assert [one['Key'] for one in s3.list_objects_v2(Bucket='shop')['Contents']] == ['a b/\u{e4}.bin', 'in parts']
queue = sqs.create_queue(QueueName='orders')['QueueUrl']
sqs.send_message(QueueUrl=queue, MessageBody='one')
assert sqs.receive_message(QueueUrl=queue)['Messages'][0]['Body'] == 'one'
boto3.client('sns').create_topic(Name='news')
assert boto3.client('route53').list_hosted_zones()['HostedZones'] == []
ssm.put_parameter(Name='/shop/name', Value='Drydock', Type='String')
print(ssm.get_parameter(Name='/shop/name')['Parameter']['Value'])
print(boto3.client('ecs').list_clusters()['clusterArns'])
";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs boto3, moto"]
async fn moto_has_buckets_and_queues_and_drydock_the_parameters() {
    let mut command = Command::new("python3");
    let mut moto = Moto(
        command.args(["-c", MOTO]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap(),
    );
    let mut port = String::new();
    BufReader::new(moto.0.stdout.take().unwrap()).read_line(&mut port).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let key = folder.path().join("key");
    make_secrets_key(&key).unwrap();
    let cluster = Cluster::start_with(1, |config| {
        config.secrets_key = Some(key.clone());
        config.aws.as_mut().unwrap().fallback_endpoint = Some(format!("http://127.0.0.1:{}", port.trim()));
    })
    .await;
    let mut python = client("python3", &format!("http://{}", cluster.members[0].aws), folder.path());
    python.args(["-c", WORK]);
    assert_eq!(says(python).await, "Drydock\n[]\n");
    cluster.stop().await;
}
