//! The function of a test's controller. Its response says how the invocation has arrived.

use std::sync::{Arc, Mutex, MutexGuard};

use drydock_proto::edge::{InvokeFunctionRequest, InvokeFunctionResponse};
use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use tonic::{Code, Status, Streaming};

pub(crate) type Responses = BoxStream<'static, Result<InvokeFunctionResponse, Status>>;

#[derive(Debug, Default)]
pub(crate) struct Behaviour {
    /// The beginning of each response.
    pub(crate) name: &'static str,
    pub(crate) leader_address: Option<String>,
    pub(crate) lacks_streams: bool,
    /// The next invocation gets this status.
    pub(crate) failure: Option<Code>,
    /// The number of streams that were asked for.
    pub(crate) streams: usize,
}

#[derive(Debug, Default, Clone)]
pub(crate) struct Function(Arc<Mutex<Behaviour>>);

impl Function {
    pub(crate) fn behaviour(&self) -> MutexGuard<'_, Behaviour> {
        self.0.lock().expect("no test has panicked")
    }

    pub(super) fn invoke(&self, route: &str) -> Result<InvokeFunctionResponse, Status> {
        let mut behaviour = self.behaviour();
        if let Some(code) = behaviour.failure.take() {
            return Err(Status::new(code, "the test has asked for this failure"));
        }
        Ok(InvokeFunctionResponse {
            payload: format!(r#""{}{route}""#, behaviour.name).into(),
            leader_address: behaviour.leader_address.clone(),
            ..InvokeFunctionResponse::default()
        })
    }

    pub(super) fn serve(&self, requests: Streaming<InvokeFunctionRequest>) -> Result<Responses, Status> {
        let mut behaviour = self.behaviour();
        behaviour.streams += 1;
        if behaviour.lacks_streams {
            return Err(Status::unimplemented("this controller has no streams"));
        }
        let route = format!("stream {}", behaviour.streams);
        let function = self.clone();
        Ok(requests.map(move |request| request.and_then(|_| function.invoke(&route))).boxed())
    }
}
