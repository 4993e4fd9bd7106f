//! What every operation answers where a request is wrong, or comes twice: the tables of `tests/answers`, asked of one controller
//! over the AWS wire, in the protocol of its clients. What an exception is called, and its text, are AWS's.
//!
//! Every operation must have rows of each of [`KINDS`], and one for each member that can be empty, or say that it takes no such
//! thing; of EC2 those only that tools ask for at any time. (Its others, and Elastic Load Balancing, have tables with the state's
//! own tests.) The tables are read when the test runs, `setup.txt` first:
//!
//! ```text
//! # a remark
//! let task = RunTask {"taskDefinition":"web"} /tasks/0/taskArn     asked once; from here on $task is that part of the answer
//! do CreateCluster {"clusterName":"old"}                           asked once; must succeed
//! StopTask {"cluster":"default","task":"$task"}                    an operation, and a request that it takes
//!   missing {"task":"$nothing"}                                    rows: the kind, and what is different in the request
//!     InvalidParameterException: The referenced task was not found.
//!   empty cluster reason                                           each of these members empty, one at a time
//!   twice                                                          once, which must succeed, then again, whose answer counts
//!     ok {"task":{"desiredStatus":"STOPPED"}}                      success, with at least this; the answer of all rows above
//!   without long                                                   no name in it can be too long
//! ```
//!
//! Members are called as they are on the wire: `VpcId` is a list of EC2's. In XML everything is a text, and an empty list an empty one.
//! A member that is `null` in a row is left out. `also` is for whatever else a row is about. `$new` is another name for each row.
//! `twice` asks on while the thing is still DRAINING.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, missing_docs)]

#[path = "answers/table.rs"]
mod table;
#[path = "answers/wire.rs"]
mod wire;

use std::collections::{BTreeMap, BTreeSet};

use drydock_controller::config::make_secrets_key;
use drydock_requests::Request;
use drydock_services::ALL;
use serde_json::{Value, json};
use table::{Line, Row, Table};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use wire::Wire;

use crate::support::{Cluster, Member, eventually};

/// What is asked of every operation. Nothing changes by a read, whose second answer is the first: `twice` is for writes.
const KINDS: [&str; 5] = ["missing", "account", "region", "long", "twice"];

/// One of the services that share the port.
struct Service {
    /// What its operations begin with in the tables: its name in credential scopes, but for ECS's, which have no prefix.
    prefix: &'static str,
    /// That of its protos.
    package: &'static str,
    wire: Wire,
}

const fn service(prefix: &'static str, package: &'static str, wire: Wire) -> Service {
    Service { prefix, package, wire }
}

const SERVICES: [Service; 11] = [
    service("", "ecs", Wire::Json("AmazonEC2ContainerServiceV20141113")),
    service("ssm:", "ssm", Wire::Json("AmazonSSM")),
    service("secretsmanager:", "secretsmanager", Wire::Json("secretsmanager")),
    service("logs:", "logs", Wire::Json("Logs_20140328")),
    service("sts:", "sts", Wire::Query("2011-06-15")),
    service("iam:", "iam", Wire::Query("2010-05-08")),
    service("ec2:", "ec2", Wire::Ec2("2016-11-15")),
    service("tagging:", "resourcegroupstaggingapi", Wire::Json("ResourceGroupsTaggingAPI_20170126")),
    service("acm:", "acm", Wire::Json("CertificateManager")),
    service("codedeploy:", "codedeploy", Wire::Json("CodeDeploy_20141006")),
    service("elasticloadbalancing:", "elasticloadbalancingv2", Wire::Query("2015-12-01")),
];

/// The service of an operation, and its name there.
fn find(operation: &str) -> (&'static Service, &str) {
    let beside = SERVICES[1..].iter().find_map(|service| Some((service, operation.strip_prefix(service.prefix)?)));
    beside.unwrap_or((&SERVICES[0], operation))
}

/// Exception and text, or the whole answer.
type Answer = Result<Value, String>;

async fn once(member: &Member, operation: &str, request: &Value) -> (u16, Value) {
    let (Service { prefix, wire, .. }, operation) = find(operation);
    let signing = if prefix.is_empty() { "ecs" } else { prefix.trim_end_matches(':') };
    let mut request = request.clone();
    let takes_token = ["CreateSecret", "PutSecretValue", "UpdateSecret", "RotateSecret"].contains(&operation);
    if takes_token && request.get("ClientRequestToken").is_none() {
        // As an SDK does.
        static TOKENS: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(0);
        request["ClientRequestToken"] =
            format!("{:032}", TOKENS.fetch_add(1, std::sync::atomic::Ordering::Relaxed)).into();
    }
    let (headers, body) = wire.request(operation, &request);
    let request = format!(
        "POST / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n{headers}\
         Authorization: AWS4-HMAC-SHA256 Credential=AKID/20261126/us-east-1/{signing}/aws4_request, SignedHeaders=host, \
         Signature=0\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let mut connection = TcpStream::connect(&member.aws).await.unwrap();
    connection.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    connection.read_to_string(&mut answer).await.unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_else(|| panic!("no answer: {answer:?}"));
    let status = head.split(' ').nth(1).and_then(|code| code.parse().ok()).unwrap();
    (status, wire.answer(operation, body))
}

async fn ask(member: &Member, operation: &str, request: &Value) -> Answer {
    let (status, body) = eventually("it is answered", || async {
        let answer = once(member, operation, request).await;
        (answer.0 != 503).then_some(answer)
    })
    .await;
    let text = |name: &str| body[name].as_str().unwrap_or_default().to_owned();
    if status == 200 { Ok(body) } else { Err(format!("{}: {}", text("__type"), text("message"))) }
}

/// Whether all of `part` is in `whole`: members of structures, and lists as they are.
fn holds(whole: &Value, part: &Value) -> bool {
    match (whole, part) {
        (Value::Object(whole), Value::Object(part)) => {
            part.iter().all(|(name, part)| holds(whole.get(name).unwrap_or(&Value::Null), part))
        }
        (Value::Array(whole), Value::Array(part)) => {
            whole.len() == part.len() && whole.iter().zip(part).all(|(whole, part)| holds(whole, part))
        }
        _ => whole == part,
    }
}

/// Whether an answer is as the table has it.
fn is_as_told(answer: &Answer, told: &str) -> bool {
    match (answer, told.strip_prefix("ok")) {
        (Ok(_), Some("")) => true,
        (Ok(body), Some(part)) => holds(body, &table::json(part)),
        (Err(text), None) => text.trim_end() == told,
        _ => false,
    }
}

/// Whether it answers with one thing that its last tasks are leaving: how long that takes is the reconcilers' affair.
fn is_leaving(answer: &Answer) -> bool {
    let things = answer.as_ref().ok().and_then(Value::as_object);
    things.is_some_and(|things| things.values().any(|thing| thing["status"] == "DRAINING"))
}

/// The members of an operation's request that can be empty, each with its empty value.
fn members() -> BTreeMap<String, BTreeMap<String, Value>> {
    use prost::Message as _;
    use prost_types::field_descriptor_proto::{Label, Type};
    let files = prost_types::FileDescriptorSet::decode(&*ALL.descriptors().collect::<Vec<_>>().concat()).unwrap().file;
    let (mut messages, mut inputs) = (BTreeMap::new(), BTreeMap::new());
    for file in &files {
        let all = file.message_type.iter().map(|message| (format!(".{}.{}", file.package(), message.name()), message));
        messages.extend(all);
        let methods = file.service.iter().flat_map(|service| &service.method);
        inputs.extend(methods.map(|method| ((file.package(), method.name()), method.input_type())));
    }
    // One whose presence matters is a structure around the list: `items`, and nothing else.
    let is_list = |kind: &str| messages.get(kind).is_some_and(|m| m.field.len() == 1 && m.field[0].name() == "items");
    let mut found = BTreeMap::new();
    for service in &SERVICES {
        let package = format!("drydock.{}.v1", service.package);
        for ((_, operation), name) in inputs.iter().filter(|((of, _), _)| *of == package) {
            let message = messages.get(*name).unwrap_or_else(|| panic!("no {name}"));
            // Members from 1000 on are none of AWS's.
            let empty = message.field.iter().filter(|field| field.number() < 1_000).filter_map(|field| {
                let nested = message.nested_type.iter();
                let is_map = nested.map(|of| format!("{name}.{}", of.name())).any(|of| of == field.type_name());
                let value = match (field.label(), field.r#type()) {
                    _ if is_map => json!({}),
                    (Label::Repeated, _) => json!([]),
                    (_, Type::String) => json!(""),
                    (_, Type::Message) if is_list(field.type_name()) => json!([]),
                    _ => return None,
                };
                Some((field.json_name().to_owned(), value))
            });
            found.insert(format!("{}{operation}", service.prefix), empty.collect());
        }
    }
    found
}

/// What the tables lack.
fn lacking(tables: &[Table], members: &BTreeMap<String, BTreeMap<String, Value>>) -> Vec<String> {
    let mut told: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for row in tables.iter().flat_map(|table| &table.lines).filter_map(Line::row) {
        let of = told.entry(&row.operation).or_default();
        of.insert(&row.kind);
        of.extend(row.members.iter().map(String::as_str));
    }
    let mut lacking = Vec::new();
    for (operation, members) in members {
        let Some(told) = told.remove(operation.as_str()) else {
            // The transcripts of the services cover daemons, gateways and Express Mode.
            let has_transcript = ALL.rpcs().any(|rpc| rpc.package == "ecs" && rpc.name == operation);
            if has_transcript || ["ec2:", "elasticloadbalancing:"].iter().any(|prefix| operation.starts_with(prefix)) {
                continue;
            }
            lacking.push(format!("{operation} has no rows"));
            continue;
        };
        let (service, name) = find(operation);
        let is_write = Request::named(&ALL, service.package, name).is_some_and(|request| request.is_write());
        let kinds = KINDS.iter().copied().filter(|kind| is_write || *kind != "twice");
        let wanted = kinds.chain(members.keys().map(String::as_str)).filter(|one| !told.contains(one));
        let wanted: Vec<&str> = wanted.collect();
        if !wanted.is_empty() {
            lacking.push(format!("{operation} has no rows for {}", wanted.join(", ")));
        }
    }
    lacking.extend(told.into_keys().map(|operation| format!("{operation} is no operation")));
    lacking
}

/// The requests of a row: one, or one for each member that is to be empty.
fn requests(row: &Row, members: &BTreeMap<String, Value>) -> Vec<(String, Value)> {
    let base = table::merged(&row.base, &row.changes);
    if row.kind != "empty" {
        return vec![(row.kind.clone(), base)];
    }
    let with = |member: &String| {
        let empty = members.get(member).unwrap_or_else(|| panic!("{} has no {member}", row.operation));
        (format!("empty {member}"), table::merged(&base, &json!({ member.as_str(): empty })))
    };
    row.members.iter().map(with).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_operation_refuses_and_repeats_as_aws_does() {
    let (tables, members) = (table::read_all(), members());
    let mut wrong = lacking(&tables, &members);
    let folder = tempfile::tempdir().unwrap();
    let key = folder.path().join("key");
    make_secrets_key(&key).unwrap();
    let cluster = Cluster::start_with(1, |config| config.secrets_key = Some(key.clone())).await;
    let member = &cluster.members[0];
    let mut names = table::Names::default();
    for (file, place, line) in tables.iter().flat_map(Table::placed) {
        match line {
            Line::Given { operation, request, name } => {
                let answer = ask(member, operation, &names.filled(request)).await;
                let answer = answer.unwrap_or_else(|error| panic!("{file}:{place}: {operation}: {error}"));
                if let Some((name, path)) = name {
                    let part = answer.pointer(path).and_then(Value::as_str);
                    names.set(name, part.unwrap_or_else(|| panic!("{file}:{place}: no {path} in {answer}")));
                }
            }
            Line::Row(row) if row.answer.is_empty() => {}
            Line::Row(row) => {
                for (what, request) in requests(row, &members[&row.operation]) {
                    names.renew();
                    let request = names.filled(&request);
                    let mut answer = ask(member, &row.operation, &request).await;
                    if row.kind == "twice" && answer.is_ok() {
                        answer = eventually("what is taken away is gone", || async {
                            let again = ask(member, &row.operation, &request).await;
                            (!is_leaving(&again)).then_some(again)
                        })
                        .await;
                    } else if row.kind == "twice" {
                        answer = answer.map_err(|error| format!("the first time {error}"));
                    }
                    let told = names.text(&row.answer);
                    if !is_as_told(&answer, &told) {
                        let answer = answer.map_or_else(|error| error, |body| format!("ok {body}"));
                        let asked = format!("{file}:{place}: {} {what} {request}", row.operation);
                        wrong.push(format!("{asked}\n  answers {answer}\n  not     {told}"));
                    }
                }
            }
        }
    }
    cluster.stop().await;
    assert!(wrong.is_empty(), "{} answers aren't AWS's:\n{}", wrong.len(), wrong.join("\n"));
}
