//! A controller that carries nothing out: it writes down what it is asked and answers as it was told, so that tests see
//! which request a command line becomes. Beside it: running the real binary.
#![allow(clippy::unwrap_used, clippy::expect_used, dead_code, missing_docs, unreachable_pub)]

use std::collections::{BTreeMap, VecDeque};
use std::process::{Command, Output};
use std::sync::{Arc, Mutex};

use drydock_proto::control::control_server::{Control, ControlServer};
use drydock_proto::ecs::ecs_server::{Ecs, EcsServer};
use drydock_proto::{control, ecs};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio_stream::wrappers::{ReceiverStream, TcpListenerStream};
use tonic::body::Body;
use tonic::codegen::{BoxFuture, http};
use tonic::metadata::MetadataValue;
use tonic::server::{Grpc, NamedService, UnaryService};
use tonic::{Code, Request, Response, Status, Streaming};

/// What the next call of an operation is answered with; the last one stays.
#[derive(Clone)]
pub enum Answer {
    Ok(Value),
    /// Code, exception ("" for none), text.
    Error(Code, &'static str, &'static str),
}

#[derive(Default)]
pub struct Script {
    pub asked: Vec<String>,
    pub answers: BTreeMap<&'static str, VecDeque<Answer>>,
    /// Items of each stream, one list a call; a list ends with a break.
    pub events: VecDeque<Vec<control::WatchEventsResponse>>,
    pub logs: VecDeque<(Vec<control::LogLine>, bool)>,
}

#[derive(Clone, Default)]
pub struct Fake(pub Arc<Mutex<Script>>);

impl Fake {
    pub fn answers(&self, operation: &'static str, answers: &[Answer]) {
        self.0.lock().unwrap().answers.insert(operation, answers.iter().cloned().collect());
    }

    pub fn ok(&self, operation: &'static str, answer: Value) {
        self.answers(operation, &[Answer::Ok(answer)]);
    }

    pub fn take_asked(&self) -> Vec<String> {
        std::mem::take(&mut self.0.lock().unwrap().asked)
    }

    /// For what many commands ask on the side: it is written down only if the test has given an answer.
    fn answer_aside<Q: Serialize, A: DeserializeOwned + Default>(
        &self,
        operation: &'static str,
        request: &Request<Q>,
    ) -> Result<Response<A>, Status> {
        let is_scripted = self.0.lock().unwrap().answers.contains_key(operation);
        if is_scripted { self.answer(operation, request) } else { Ok(Response::new(A::default())) }
    }

    fn answer<Q: Serialize, A: DeserializeOwned>(
        &self,
        operation: &'static str,
        request: &Request<Q>,
    ) -> Result<Response<A>, Status> {
        let mut script = self.0.lock().unwrap();
        let strong = request.metadata().get("drydock-consistency").is_some_and(|value| value == "strong");
        let mut asked = serde_json::to_value(request.get_ref()).unwrap();
        // Random: that it is there is what counts.
        if let Some(token) = asked.get_mut("clientToken") {
            assert_eq!(token.as_str().unwrap().len(), 32);
            *token = "TOKEN".into();
        }
        let region = request.metadata().get("drydock-region").map(|region| format!(" in {}", region.to_str().unwrap()));
        let (strong, region) = (if strong { " (strong)" } else { "" }, region.unwrap_or_default());
        script.asked.push(format!("{operation}{strong}{region} {asked}"));
        let answers = script.answers.entry(operation).or_default();
        let answer = if answers.len() > 1 { answers.pop_front() } else { answers.front().cloned() };
        match answer.unwrap_or(Answer::Ok(serde_json::json!({}))) {
            Answer::Ok(value) => Ok(Response::new(serde_json::from_value(value).unwrap())),
            Answer::Error(code, exception, text) => {
                let mut status = Status::new(code, text);
                if !exception.is_empty() {
                    status.metadata_mut().insert("ecs-exception", MetadataValue::from_static(exception));
                }
                Err(status)
            }
        }
    }
}

/// One operation is answered as the other.
macro_rules! operations {
    (
        $package:ident, $path:literal, $label:literal;
        writes { $($write:ident: $write_name:ident($write_request:ident) -> $write_response:ident,)* }
        reads { $($read:ident: $read_name:ident($read_request:ident) -> $read_response:ident,)* }
    ) => {
        #[tonic::async_trait]
        impl Ecs for Fake {
            $(async fn $write(&self, request: Request<ecs::$write_request>) -> Result<Response<ecs::$write_response>, Status> {
                self.answer(stringify!($write), &request)
            })*
            $(async fn $read(&self, request: Request<ecs::$read_request>) -> Result<Response<ecs::$read_response>, Status> {
                self.answer(stringify!($read), &request)
            })*
        }
    };
}

drydock_proto::ecs_operations! { operations! }

type Items<T> = ReceiverStream<Result<T, Status>>;

fn stream<T: Send + 'static>(items: Vec<T>, broken: bool) -> Response<Items<T>> {
    let (sender, receiver) = tokio::sync::mpsc::channel(items.len() + 1);
    for item in items {
        sender.try_send(Ok(item)).ok().unwrap();
    }
    if broken {
        sender.try_send(Err(Status::unavailable("this controller goes away"))).ok().unwrap();
    }
    Response::new(ReceiverStream::new(receiver))
}

#[tonic::async_trait]
impl Control for Fake {
    type WatchEventsStream = Items<control::WatchEventsResponse>;
    type GetLogsStream = Items<control::LogLine>;
    type ExecStream = Items<control::ExecOutput>;
    type BackupStream = Items<control::BackupPart>;

    async fn backup(&self, _: Request<control::BackupRequest>) -> Result<Response<Self::BackupStream>, Status> {
        Err(Status::unimplemented("tests with controllers do that"))
    }

    async fn exec(&self, _: Request<Streaming<control::ExecRequest>>) -> Result<Response<Self::ExecStream>, Status> {
        Err(Status::unimplemented("tests with containers do that"))
    }

    async fn status(
        &self,
        request: Request<control::StatusRequest>,
    ) -> Result<Response<control::StatusResponse>, Status> {
        self.answer("status", &request)
    }

    async fn add_controller(
        &self,
        request: Request<control::AddControllerRequest>,
    ) -> Result<Response<control::AddControllerResponse>, Status> {
        self.answer("add_controller", &request)
    }

    async fn remove_controller(
        &self,
        request: Request<control::RemoveControllerRequest>,
    ) -> Result<Response<control::RemoveControllerResponse>, Status> {
        self.answer("remove_controller", &request)
    }

    async fn finish_upgrade(
        &self,
        request: Request<control::FinishUpgradeRequest>,
    ) -> Result<Response<control::FinishUpgradeResponse>, Status> {
        self.answer("finish_upgrade", &request)
    }

    async fn describe_usage(
        &self,
        _: Request<drydock_proto::agent::UsagesWanted>,
    ) -> Result<Response<drydock_proto::agent::Usages>, Status> {
        Ok(Response::new(Default::default()))
    }

    async fn transfer_leadership(
        &self,
        request: Request<control::TransferLeadershipRequest>,
    ) -> Result<Response<control::TransferLeadershipResponse>, Status> {
        self.answer("transfer_leadership", &request)
    }

    async fn explain_service(
        &self,
        request: Request<control::ExplainServiceRequest>,
    ) -> Result<Response<control::ExplainServiceResponse>, Status> {
        self.answer("explain_service", &request)
    }

    async fn explain_task(
        &self,
        request: Request<control::ExplainTaskRequest>,
    ) -> Result<Response<control::ExplainTaskResponse>, Status> {
        self.answer("explain_task", &request)
    }

    async fn explain_run_task(
        &self,
        request: Request<control::ExplainRunTaskRequest>,
    ) -> Result<Response<control::ExplainRunTaskResponse>, Status> {
        self.answer("explain_run_task", &request)
    }

    async fn interrupt_task(
        &self,
        request: Request<control::InterruptTaskRequest>,
    ) -> Result<Response<control::InterruptTaskResponse>, Status> {
        self.answer("interrupt_task", &request)
    }

    async fn describe_scaling(
        &self,
        request: Request<control::DescribeScalingRequest>,
    ) -> Result<Response<control::DescribeScalingResponse>, Status> {
        self.answer("describe_scaling", &request)
    }

    async fn describe_edges(
        &self,
        request: Request<control::DescribeEdgesRequest>,
    ) -> Result<Response<control::DescribeEdgesResponse>, Status> {
        self.answer("describe_edges", &request)
    }

    async fn locate(
        &self,
        request: Request<control::LocateRequest>,
    ) -> Result<Response<control::LocateResponse>, Status> {
        self.answer_aside("locate", &request)
    }

    async fn survey(
        &self,
        request: Request<control::SurveyRequest>,
    ) -> Result<Response<control::SurveyResponse>, Status> {
        self.answer_aside("survey", &request)
    }

    async fn put_names(
        &self,
        request: Request<control::PutNamesRequest>,
    ) -> Result<Response<control::PutNamesResponse>, Status> {
        self.answer("put_names", &request)
    }

    async fn get_names(
        &self,
        request: Request<control::GetNamesRequest>,
    ) -> Result<Response<control::GetNamesResponse>, Status> {
        self.answer("get_names", &request)
    }

    async fn watch_events(
        &self,
        request: Request<control::WatchEventsRequest>,
    ) -> Result<Response<Self::WatchEventsStream>, Status> {
        self.answer::<_, Value>("watch_events", &request)?;
        match self.0.lock().unwrap().events.pop_front() {
            Some(items) => Ok(stream(items, true)),
            None => Err(Status::unavailable("no more events")),
        }
    }

    async fn get_costs(
        &self,
        request: Request<control::GetCostsRequest>,
    ) -> Result<Response<control::GetCostsResponse>, Status> {
        self.answer("get_costs", &request)
    }

    async fn get_logs(
        &self,
        request: Request<control::GetLogsRequest>,
    ) -> Result<Response<Self::GetLogsStream>, Status> {
        self.answer::<_, Value>("get_logs", &request)?;
        match self.0.lock().unwrap().logs.pop_front() {
            Some((lines, broken)) => Ok(stream(lines, broken)),
            None => Err(Status::unavailable("no more lines")),
        }
    }
}

/// The services that no test scripts, each with the first field of its responses.
const EMPTY: [(&str, &str); 3] = [
    ("drydock.control.v1.Findings", ""),
    ("drydock.control.v1.LocalProjects", ""),
    ("drydock.recorded.v1.Recorded", "{}"),
];

/// One of them, in a cluster that has nothing of its kind.
#[derive(Clone)]
struct Empty<const AT: usize>;

impl<const AT: usize> NamedService for Empty<AT> {
    const NAME: &'static str = EMPTY[AT].0;
}

impl<const AT: usize> UnaryService<()> for Empty<AT> {
    type Response = String;
    type Future = std::future::Ready<Result<Response<String>, Status>>;

    fn call(&mut self, _: Request<()>) -> Self::Future {
        std::future::ready(Ok(Response::new(EMPTY[AT].1.to_owned())))
    }
}

impl<const AT: usize> tonic::codegen::Service<http::Request<Body>> for Empty<AT> {
    type Response = http::Response<Body>;
    type Error = std::convert::Infallible;
    type Future = BoxFuture<Self::Response, Self::Error>;

    fn poll_ready(&mut self, _: &mut std::task::Context<'_>) -> std::task::Poll<Result<(), Self::Error>> {
        std::task::Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        Box::pin(async { Ok(Grpc::new(tonic_prost::ProstCodec::default()).unary(Self, request).await) })
    }
}

/// A fake that listens, on a runtime of its own.
pub struct Server {
    pub fake: Fake,
    pub address: String,
    _runtime: tokio::runtime::Runtime,
}

impl Server {
    pub fn start() -> Self {
        let fake = Fake::default();
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let service = tonic::transport::Server::builder()
            .add_service(EcsServer::new(fake.clone()))
            .add_service(ControlServer::new(fake.clone()))
            .add_service(Empty::<0>)
            .add_service(Empty::<1>)
            .add_service(Empty::<2>)
            .serve_with_incoming(TcpListenerStream::new(listener));
        runtime.spawn(service);
        Self { fake, address, _runtime: runtime }
    }

    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = command(arguments);
        command.env("DRYDOCK_ENDPOINT", &self.address);
        command
    }

    /// Runs the command line to its end.
    pub fn run(&self, arguments: &[&str]) -> Ran {
        Ran::of(self.command(arguments).output().unwrap())
    }
}

/// The real binary, or the one that `DRYDOCK_BIN` names, in an empty environment.
pub fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(std::env::var_os("DRYDOCK_BIN").unwrap_or(env!("CARGO_BIN_EXE_drydock").into()));
    command.env_clear().args(arguments);
    command
}

/// What a command line led to.
#[derive(Debug)]
pub struct Ran {
    pub code: i32,
    pub out: String,
    pub err: String,
}

impl Ran {
    pub fn of(output: Output) -> Self {
        Self {
            code: output.status.code().unwrap_or(-1),
            out: String::from_utf8(output.stdout).unwrap(),
            err: String::from_utf8(output.stderr).unwrap(),
        }
    }
}
