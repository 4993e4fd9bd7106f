//! Sends invocations to a controller by the shortest route.
//!
//! An open stream is cheaper than a new rpc, so streams are reused. Each carries one invocation at a time, and dropping the stream
//! cancels that invocation. A follower must ask the leader whether the function has changed, so a busy edge calls the leader directly.
//! An invocation is sent again only if it certainly hasn't run.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use drydock_model::lambda::MESSAGE_BYTES_MAX;
use drydock_proto::edge::edge_control_client::EdgeControlClient;
use drydock_proto::edge::{InvokeFunctionRequest, InvokeFunctionResponse};
use futures_util::FutureExt as _;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Code, Status, Streaming};

use crate::session;

/// Idle streams to one controller. Further streams are closed after their invocation.
const IDLE_STREAMS_MAX: usize = 64;
/// A stream keeps buffers for its largest message. So a larger event gets an rpc of its own, and a larger response ends its stream.
const STREAMED_BYTES_MAX: usize = 64 * 1_024;
/// The leader gets invocations for this long after the session's controller has named it. Then that controller gets them again, so
/// that the edge soon leaves a leader that is silent or was deposed.
const REFERRAL_MAX: Duration = Duration::from_millis(250);
/// The least time between two attempts to connect to a leader.
const DIAL_PAUSE: Duration = Duration::from_secs(5);

/// The connections that carry invocations during one session.
#[derive(Debug)]
pub(crate) struct Invoker {
    session: Controller,
    referral: Mutex<Referral>,
}

/// The leader that the session's controller has named.
#[derive(Debug, Default)]
struct Referral {
    leader: Option<Arc<Controller>>,
    named_at: Option<Instant>,
    dialled_at: Option<Instant>,
}

#[derive(Debug)]
struct Controller {
    address: String,
    channel: Channel,
    idle: Mutex<Vec<Stream>>,
    /// The controller is of an earlier release.
    lacks_streams: AtomicBool,
}

#[derive(Debug)]
struct Stream {
    requests: mpsc::Sender<InvokeFunctionRequest>,
    responses: Streaming<InvokeFunctionResponse>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Invoker {
    pub(crate) fn new(address: String, channel: Channel) -> Self {
        Self { session: Controller::new(address, channel), referral: Mutex::default() }
    }

    /// A client of the session's controller.
    pub(super) fn client(&self) -> EdgeControlClient<Channel> {
        self.session.client()
    }

    /// Runs a function at most once.
    pub(super) async fn invoke(
        self: &Arc<Self>,
        call: InvokeFunctionRequest,
    ) -> Result<InvokeFunctionResponse, Status> {
        if call.payload.len() <= STREAMED_BYTES_MAX {
            if let Some(result) = self.invoke_at_leader(&call).await {
                return result;
            }
            if let Some(result) = self.session.invoke(&call).await {
                return result.inspect(|response| self.follow(response.leader_address.as_deref()));
            }
        }
        let mut client = self.client();
        Box::pin(client.invoke_function(call)).await.map(tonic::Response::into_inner)
    }

    /// Returns `None` if the function hasn't run.
    async fn invoke_at_leader(&self, call: &InvokeFunctionRequest) -> Option<Result<InvokeFunctionResponse, Status>> {
        let leader = lock(&self.referral).leader_at(Instant::now())?;
        let result = leader.invoke(call).await;
        if !matches!(result, Some(Ok(_))) {
            lock(&self.referral).leader = None;
        }
        // The leader's address may lead elsewhere from this machine, so only the session's controller can refuse a call.
        result.filter(|result| !result.as_ref().is_err_and(|status| status.code() == Code::PermissionDenied))
    }

    /// Connects in the background, because the edge may have no route to the leader.
    fn follow(self: &Arc<Self>, leader_address: Option<&str>) {
        let Some(address) = lock(&self.referral).renew(leader_address, Instant::now()) else { return };
        let invoker = Arc::clone(self);
        tokio::spawn(async move {
            match session::connect(&address).await {
                Ok(channel) => lock(&invoker.referral).leader = Some(Arc::new(Controller::new(address, channel))),
                Err(why) => tracing::debug!(address, why, "the leader can't be reached for invocations"),
            }
        });
    }
}

impl Referral {
    fn leader_at(&self, now: Instant) -> Option<Arc<Controller>> {
        if now < self.named_at? + REFERRAL_MAX { self.leader.clone() } else { None }
    }

    /// Notes the leader that a response has named. Returns the leader's address if the edge should connect to it.
    fn renew(&mut self, address: Option<&str>, now: Instant) -> Option<String> {
        self.leader.take_if(|leader| Some(leader.address.as_str()) != address);
        self.named_at = self.leader.is_some().then_some(now);
        let address = address?;
        if self.leader.is_some() || self.dialled_at.is_some_and(|dialled_at| now < dialled_at + DIAL_PAUSE) {
            return None;
        }
        self.dialled_at = Some(now);
        Some(address.to_owned())
    }
}

impl Controller {
    fn new(address: String, channel: Channel) -> Self {
        Self { address, channel, idle: Mutex::default(), lacks_streams: AtomicBool::new(false) }
    }

    fn client(&self) -> EdgeControlClient<Channel> {
        EdgeControlClient::new(self.channel.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Sends an invocation on a stream. Returns `None` if the function hasn't run.
    async fn invoke(&self, call: &InvokeFunctionRequest) -> Option<Result<InvokeFunctionResponse, Status>> {
        let mut stream = match self.take_idle() {
            Some(stream) => stream,
            None => Box::pin(self.open()).await?,
        };
        stream.requests.try_send(call.clone()).ok()?;
        let response = match stream.responses.message().await {
            Ok(Some(response)) => response,
            Ok(None) => return Some(Err(Status::unknown("the stream ended without a response"))),
            Err(status) if status.code() == Code::Aborted => return None,
            Err(status) => return Some(Err(status)),
        };
        let mut idle = lock(&self.idle);
        if idle.len() < IDLE_STREAMS_MAX && response.payload.len() <= STREAMED_BYTES_MAX {
            idle.push(stream);
        }
        Some(Ok(response))
    }

    fn take_idle(&self) -> Option<Stream> {
        loop {
            let mut stream = lock(&self.idle).pop()?;
            // An idle stream has nothing to read unless it has ended.
            if stream.responses.message().now_or_never().is_none() {
                return Some(stream);
            }
        }
    }

    async fn open(&self) -> Option<Stream> {
        if self.lacks_streams.load(Ordering::Relaxed) {
            return None;
        }
        let (requests, unsent) = mpsc::channel(1);
        match self.client().invoke_functions(ReceiverStream::new(unsent)).await {
            Ok(response) => Some(Stream { requests, responses: response.into_inner() }),
            Err(status) => {
                tracing::debug!(address = self.address, why = status.message(), "no stream for invocations");
                self.lacks_streams.store(status.code() == Code::Unimplemented, Ordering::Relaxed);
                None
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICK: Duration = Duration::from_nanos(1);

    #[tokio::test]
    async fn a_leader_is_used_only_while_the_sessions_controller_names_it() {
        for successor in [None, Some("b")] {
            let channel = Channel::from_static("http://127.0.0.1:1").connect_lazy();
            let leader = Arc::new(Controller::new("a".to_owned(), channel));
            let mut referral = Referral { leader: Some(leader), ..Referral::default() };
            let now = Instant::now();
            assert!(referral.leader_at(now).is_none());
            assert_eq!(referral.renew(Some("a"), now), None);
            assert!(referral.leader_at(now + REFERRAL_MAX - TICK).is_some());
            assert!(referral.leader_at(now + REFERRAL_MAX).is_none());
            assert_eq!(referral.renew(successor, now).as_deref(), successor);
            assert!(referral.leader_at(now).is_none());
        }
    }

    #[test]
    fn an_unreachable_leader_is_dialled_again_after_a_pause() {
        let mut referral = Referral::default();
        let now = Instant::now();
        assert_eq!(referral.renew(Some("a"), now).as_deref(), Some("a"));
        assert_eq!(referral.renew(Some("a"), now + DIAL_PAUSE - TICK), None);
        assert_eq!(referral.renew(Some("a"), now + DIAL_PAUSE).as_deref(), Some("a"));
    }
}
