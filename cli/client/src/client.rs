//! The connection to the controllers: any of several endpoints, another one when one is down, and a request repeated
//! only where that can't do it twice. Touches the network.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use drydock_proto::control::control_client::ControlClient;
use drydock_proto::ecs::ListClustersRequest;
use drydock_proto::metadata::{APPLIED_INDEX_KEY, CONSISTENCY_KEY, REGION_KEY};
use drydock_proto::{Encoded, Operation};
use prost::Message as _;
use tokio::sync::Mutex;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::metadata::{AsciiMetadataValue, MetadataMap, MetadataValue};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Extensions, Request, Response, Status};

use crate::failure::Failure;
use crate::login::Login;
use crate::options::Options;
use crate::output::reminder::Reminder;

/// Wait for a TCP connection to one controller; then the next one is tried.
const CONNECT_MAX: Duration = Duration::from_secs(1);
/// Wait for one answer. Longer than an election, which a controller sits out for its client.
const ANSWER_MAX: Duration = Duration::from_secs(10);
/// The same where another controller can be asked and asking twice does no harm: one that is frozen takes connections, and
/// never answers.
const FIRST_ANSWER_MAX: Duration = Duration::from_millis(2_500);
/// Least wait for an answer, however little patience is left.
const ANSWER_MIN: Duration = Duration::from_millis(500);
/// A controller is pinged this often while it has a request to answer.
const PING_EVERY: Duration = Duration::from_secs(1);
/// One that answers no ping for so long is gone.
const PING_MAX: Duration = Duration::from_secs(5);
/// For this long all endpoints are tried again although none takes a connection.
const REFUSED_PATIENCE: Duration = Duration::from_millis(500);
/// For this long a request is repeated that controllers answer but can't carry out (no leader, too busy).
const LEADERLESS_PATIENCE: Duration = Duration::from_secs(15);
/// First wait between two rounds over the endpoints; it doubles up to [`PAUSE_MAX`].
const PAUSE_MIN: Duration = Duration::from_millis(50);
/// Longest wait between two rounds.
const PAUSE_MAX: Duration = Duration::from_millis(800);
/// Bytes of one answer. A page of 100 described tasks of ten containers each stays far below.
pub const ANSWER_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Endpoints of one client. More is refused.
const ENDPOINTS_MAX: usize = 32;

/// Metadata key with the name of ECS's exception.
const EXCEPTION_KEY: &str = "ecs-exception";
/// What AWS calls a refusal for load; nothing was carried out.
const THROTTLING: &str = "ThrottlingException";

/// What a request is, and so when it may be sent again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Changes nothing: repeated freely. Answered linearizably unless the client was told `stale`.
    Read,
    /// Twice is as good as once (it carries a client token, or sets what it names): repeated freely.
    Idempotent,
    /// Twice is worse than once: repeated only where it surely wasn't carried out.
    Once,
}

/// A controller's own API, for the closures that open streams.
pub type ControlApi = ControlClient<Channel>;

/// A client of all controllers. Clones share the connections.
#[derive(Debug, Clone)]
pub struct Client {
    shared: Arc<Shared>,
    login: Arc<Login>,
    stale: bool,
    /// `None`: that of the controllers.
    region: Option<AsciiMetadataValue>,
    /// Instead of the usual patience, for commands that wait through an outage.
    patience: Option<Duration>,
    /// Replaces the usual limits of one attempt.
    slow_answer_max: Option<Duration>,
}

#[derive(Debug)]
struct Shared {
    addresses: Vec<String>,
    /// In the order of `addresses`; `None` until it was connected.
    channels: Mutex<Vec<Option<Channel>>>,
    /// Those that took a connection and gave no answer: asked again only when no other is left.
    silent: Vec<AtomicBool>,
    /// The endpoint that answered last.
    turn: AtomicUsize,
}

enum Attempt {
    /// Not carried out for sure; someone took the connection.
    Leaderless(String),
    /// Nobody took the connection.
    Refused(String),
    /// Perhaps carried out.
    Lost(String),
    Final(Failure),
}

impl Client {
    /// A client of `endpoints`: `host:port`, or `http://host:port`, several separated by commas.
    ///
    /// # Errors
    /// None given, more than 32, or one that isn't an address.
    pub fn new(endpoints: &str, stale: bool) -> Result<Self, Failure> {
        let addresses: Vec<String> = endpoints.split(',').map(str::trim).filter(|e| !e.is_empty()).map(bare).collect();
        if addresses.is_empty() || addresses.len() > ENDPOINTS_MAX {
            return Err(Failure::Usage(format!("--endpoint takes 1 to {ENDPOINTS_MAX} addresses")));
        }
        for address in &addresses {
            endpoint(address)?;
        }
        let shared = Shared::new(addresses);
        Ok(Self { shared, login: Arc::default(), stale, region: None, patience: None, slow_answer_max: None })
    }

    /// The client that the global options and the user's credentials describe.
    ///
    /// # Errors
    /// An endpoint, the region or the credentials can't be used.
    pub async fn of(options: &Options) -> Result<Self, Failure> {
        let login = Login::find(options.endpoint.as_deref())?;
        let known = match options.endpoint {
            Some(_) => None,
            None if login.controllers.is_empty() => crate::local_cluster::published_endpoint().await,
            None => Some(login.controllers.join(",")),
        };
        let client = Self::new(known.as_deref().unwrap_or(options.endpoints()), options.stale)?;
        client.logged_in(login).in_region(options.region.as_deref())
    }

    /// The same client, which shares no connection with this one.
    pub fn with_own_connections(&self) -> Self {
        let shared = Shared::new(self.shared.addresses.clone());
        shared.turn.store(self.shared.turn.load(Ordering::Relaxed), Ordering::Relaxed);
        Self { shared, ..self.clone() }
    }

    /// The same client with these credentials.
    pub fn logged_in(self, login: Login) -> Self {
        Self { login: Arc::new(login), ..self }
    }

    /// The same client, which goes on trying for `patience` where no controller can answer.
    #[must_use]
    pub fn patient(&self, patience: Duration) -> Self {
        Self { patience: Some(patience), ..self.clone() }
    }

    /// The same client, for a request that is so much work that an early retry would only add to it. Pings still find a frozen controller.
    #[must_use]
    pub fn for_slow_answer(&self, limit: Duration) -> Self {
        Self { slow_answer_max: Some(limit), ..self.clone() }
    }

    /// The same client, which takes any controller's answer to a read, however old.
    #[must_use]
    pub fn stale(&self) -> Self {
        Self { stale: true, ..self.clone() }
    }

    /// Whether its reads may lag behind.
    #[must_use]
    pub const fn is_stale(&self) -> bool {
        self.stale
    }

    /// The same client, for another region than that of the controllers, where one is given.
    ///
    /// # Errors
    /// It can't be the name of one.
    pub fn in_region(&self, region: Option<&str>) -> Result<Self, Failure> {
        let checked = |name: &str| {
            let value = name.parse().ok().filter(|_| drydock_model::arn::is_region_name(name));
            value.ok_or_else(|| Failure::Usage(format!("--region: {name:?} isn't a region name, such as eu-west-1")))
        };
        Ok(Self { region: region.map(checked).transpose()?, ..self.clone() })
    }

    /// The region that it was given.
    #[must_use]
    pub fn region(&self) -> Option<&str> {
        self.region.as_ref()?.to_str().ok()
    }

    /// The endpoints, as they were given.
    #[must_use]
    pub fn addresses(&self) -> &[String] {
        &self.shared.addresses
    }

    /// Makes a call that has one answer.
    ///
    /// # Errors
    /// Refused, unreachable or uncertain.
    pub async fn ask<Q: Operation>(&self, kind: Kind, request: Q) -> Result<Q::Answer, Failure> {
        let answer = Box::pin(self.ask_encoded(kind, Q::PATH, request.encode_to_vec())).await?;
        Q::Answer::decode(answer).map_err(|error| unreadable(kind, &error))
    }

    /// By bytes, so that gRPC's code is compiled once and not for each of a hundred operations.
    async fn ask_encoded(&self, kind: Kind, path: &'static str, request: Vec<u8>) -> Result<Bytes, Failure> {
        self.call(kind, request, async |channel, request| unary(channel, path, request).await).await
    }

    /// The index of the last log entry that a controller has applied. This is the cheapest way to learn whether anything has changed.
    ///
    /// # Errors
    /// No controller responds.
    pub async fn applied_index(&self) -> Result<Option<u64>, Failure> {
        let request = ListClustersRequest { max_results: Some(1), ..Default::default() };
        let asking = async |channel, request| {
            let response = unary(channel, ListClustersRequest::PATH, request).await?;
            let index = response.metadata().get(APPLIED_INDEX_KEY).and_then(|index| index.to_str().ok()?.parse().ok());
            Ok(Response::new(index))
        };
        self.stale().call(Kind::Read, request.encode_to_vec(), asking).await
    }

    /// Opens a stream of the control API.
    ///
    /// # Errors
    /// Refused, unreachable or uncertain.
    pub async fn open<Q: Clone, A>(
        &self,
        kind: Kind,
        request: Q,
        call: impl AsyncFn(ControlClient<Channel>, Request<Q>) -> Result<Response<A>, Status>,
    ) -> Result<A, Failure> {
        self.call(kind, request, async |channel, request| {
            call(ControlClient::new(channel).max_decoding_message_size(ANSWER_BYTES_MAX), request).await
        })
        .await
    }

    /// Like [`Self::open`], for any service of the controllers.
    pub async fn call<Q: Clone, A>(
        &self,
        kind: Kind,
        request: Q,
        call: impl AsyncFn(Channel, Request<Q>) -> Result<Response<A>, Status>,
    ) -> Result<A, Failure> {
        let mut attempts = Attempts::new(self, kind);
        loop {
            let (channel, limit) = attempts.next().await?;
            let request = Request::from_parts(self.metadata(kind), Extensions::new(), request.clone());
            match tokio::time::timeout(limit, Box::pin(call(channel, request))).await {
                Ok(Ok(answer)) => {
                    attempts.silence().store(false, Ordering::Relaxed);
                    return Ok(answer.into_inner());
                }
                Ok(Err(status)) => attempts.refused(&status).await?,
                Err(_) => attempts.unanswered(limit).await?,
            }
        }
    }

    fn metadata(&self, kind: Kind) -> MetadataMap {
        let mut metadata = MetadataMap::new();
        if kind == Kind::Read && !self.stale {
            metadata.insert(CONSISTENCY_KEY, MetadataValue::from_static("strong"));
        }
        if let Some(key) = &self.login.authorization {
            metadata.insert("authorization", key.clone());
        }
        if let Some(region) = &self.region {
            metadata.insert(REGION_KEY, region.clone());
        }
        metadata
    }

    async fn channel(&self, turn: usize) -> Result<Channel, String> {
        if let Some(channel) = &self.shared.channels.lock().await[turn] {
            return Ok(channel.clone());
        }
        let endpoint = endpoint(&self.shared.addresses[turn]).map_err(|failure| failure.to_string())?;
        let channel = self.login.tls.connect(&endpoint).await.map_err(|error| deepest(&error))?;
        self.shared.channels.lock().await[turn] = Some(channel.clone());
        Ok(channel)
    }

    async fn forget(&self, turn: usize) {
        self.shared.channels.lock().await[turn] = None;
    }
}

async fn unary(channel: Channel, path: &'static str, request: Request<Vec<u8>>) -> Result<Response<Bytes>, Status> {
    let mut grpc = Grpc::new(channel).max_decoding_message_size(ANSWER_BYTES_MAX);
    grpc.ready().await.map_err(|error| Status::unknown(format!("Service was not ready: {error}")))?;
    grpc.unary(request, PathAndQuery::from_static(path), Encoded).await
}

/// An answer that is no protobuf: a write may have been carried out all the same.
fn unreadable(kind: Kind, error: &prost::DecodeError) -> Failure {
    let text = format!("the controller's response can't be read: {error}");
    if kind == Kind::Read { Failure::Other(text) } else { Failure::Uncertain(text) }
}

/// The attempts of one call: round after round over the endpoints, with a growing pause between rounds.
struct Attempts<'a> {
    client: &'a Client,
    kind: Kind,
    start: Instant,
    pause: Duration,
    /// The endpoint that is being asked.
    turn: usize,
    round: Round,
    leaderless: Option<String>,
    /// An attempt whose fate isn't known: whatever later ones are told, it may have been carried out.
    lost: Option<String>,
    /// No controller responded in time during a whole round, so the request itself is probably slow.
    is_slow: bool,
    notice: Option<Reminder>,
}

#[derive(Default)]
struct Round {
    asked: usize,
    refused: Option<String>,
    heard: bool,
}

impl<'a> Attempts<'a> {
    fn new(client: &'a Client, kind: Kind) -> Self {
        let (start, round) = (Instant::now(), Round::default());
        let pause = PAUSE_MIN;
        Self { client, kind, start, pause, turn: 0, round, leaderless: None, lost: None, is_slow: false, notice: None }
    }

    /// Whom to ask, and how long to wait for the answer.
    async fn next(&mut self) -> Result<(Channel, Duration), Failure> {
        loop {
            if self.round.asked == self.client.shared.addresses.len() {
                self.end_round()?;
                // A caller that has chosen its own patience shows its own progress.
                if self.client.patience.is_none() && self.leaderless.is_some() {
                    self.notice.get_or_insert_with(|| Reminder::start("a controller that can take the request"));
                }
                tokio::time::sleep(self.pause).await;
                self.pause = (self.pause * 2).min(PAUSE_MAX);
            }
            self.turn = self.client.shared.next();
            match self.client.channel(self.turn).await {
                Ok(channel) => return Ok((channel, self.limit())),
                Err(reason) => self.failed(Attempt::Refused(reason))?,
            }
        }
    }

    fn silence(&self) -> &AtomicBool {
        &self.client.shared.silent[self.turn]
    }

    fn limit(&self) -> Duration {
        if let Some(limit) = self.client.slow_answer_max {
            return limit;
        }
        let left = self.client.patience.unwrap_or(LEADERLESS_PATIENCE).saturating_sub(self.start.elapsed());
        let again = self.client.shared.addresses.len() > 1 && !self.is_slow && !self.silence().load(Ordering::Relaxed);
        match (self.kind, again) {
            (Kind::Once, _) => ANSWER_MAX,
            (_, true) => FIRST_ANSWER_MAX.min(left.max(ANSWER_MIN)),
            (_, false) => ANSWER_MAX.min(left.max(ANSWER_MIN)),
        }
    }

    async fn refused(&mut self, status: &Status) -> Result<(), Failure> {
        let attempt = judge(status);
        if !matches!(attempt, Attempt::Final(_)) && !status.metadata().contains_key(EXCEPTION_KEY) {
            self.client.forget(self.turn).await;
        }
        self.failed(attempt)
    }

    async fn unanswered(&mut self, limit: Duration) -> Result<(), Failure> {
        self.silence().store(true, Ordering::Relaxed);
        self.client.forget(self.turn).await;
        self.failed(Attempt::Lost(format!(
            "{} didn't respond within {limit:?}",
            self.client.shared.addresses[self.turn]
        )))
    }

    /// An error where no other attempt may follow.
    fn failed(&mut self, attempt: Attempt) -> Result<(), Failure> {
        match attempt {
            Attempt::Final(failure) => return Err(failure),
            Attempt::Lost(reason) if self.kind == Kind::Once => return Err(Failure::Uncertain(reason)),
            // What a controller said tells more than that another one said nothing.
            Attempt::Lost(reason) => {
                self.leaderless.get_or_insert_with(|| reason.clone());
                self.lost.get_or_insert(reason);
            }
            Attempt::Leaderless(reason) => {
                self.leaderless = Some(reason);
                self.round.heard = true;
            }
            Attempt::Refused(reason) => self.round.refused = Some(reason),
        }
        self.round.asked += 1;
        self.client.shared.turn.store(self.turn + 1, Ordering::Relaxed);
        Ok(())
    }

    /// An error where patience is at its end.
    fn end_round(&mut self) -> Result<(), Failure> {
        let (Round { refused, heard, .. }, shared) = (std::mem::take(&mut self.round), &self.client.shared);
        // No other is left: those that were silent get their turn again.
        if !heard {
            self.is_slow |= shared.silent.iter().all(|silent| silent.load(Ordering::Relaxed));
            shared.silent.iter().for_each(|silent| silent.store(false, Ordering::Relaxed));
        }
        let usual = if self.leaderless.is_some() { LEADERLESS_PATIENCE } else { REFUSED_PATIENCE };
        if self.start.elapsed() + self.pause <= self.client.patience.unwrap_or(usual) {
            return Ok(());
        }
        Err(match (self.lost.take().filter(|_| self.kind != Kind::Read), self.leaderless.take()) {
            (Some(lost), Some(last)) if last != lost => Failure::Uncertain(format!("{lost}; a later attempt: {last}")),
            (Some(lost), _) => Failure::Uncertain(lost),
            (None, Some(reason)) => Failure::Unavailable(reason),
            (None, None) => {
                Failure::Unreachable { endpoints: shared.addresses.join(", "), reason: refused.unwrap_or_default() }
            }
        })
    }
}

impl Shared {
    fn new(addresses: Vec<String>) -> Arc<Self> {
        let channels = Mutex::new(vec![None; addresses.len()]);
        let silent = addresses.iter().map(|_| AtomicBool::new(false)).collect();
        Arc::new(Self { addresses, channels, silent, turn: AtomicUsize::new(0) })
    }

    /// The endpoint to ask now: the one that answered last, or the next after it that isn't silent, or just that.
    fn next(&self) -> usize {
        let (first, count) = (self.turn.load(Ordering::Relaxed), self.addresses.len());
        let turns = (first..first + count).map(|turn| turn % count);
        let speaks = |turn: &usize| !self.silent[*turn].load(Ordering::Relaxed);
        let next = turns.clone().find(speaks).unwrap_or(first % count);
        self.turn.store(next, Ordering::Relaxed);
        next
    }
}

pub(crate) fn bare(endpoint: &str) -> String {
    endpoint.strip_prefix("http://").unwrap_or(endpoint).trim_end_matches('/').to_owned()
}

fn endpoint(address: &str) -> Result<Endpoint, Failure> {
    let wrong = |_| Failure::Usage(format!("{address:?} isn't an endpoint: write host:port"));
    let port = address.rsplit_once(':').map(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok());
    if port != Some(true) || address.contains('/') {
        return Err(wrong(()));
    }
    let endpoint = Endpoint::from_shared(format!("http://{address}")).map_err(|_| wrong(()))?;
    Ok(endpoint.connect_timeout(CONNECT_MAX).http2_keep_alive_interval(PING_EVERY).keep_alive_timeout(PING_MAX))
}

/// The innermost cause, which is what people understand: "Connection refused (os error 111)".
fn deepest(error: &(dyn std::error::Error + 'static)) -> String {
    let mut inner = error;
    while let Some(source) = inner.source() {
        inner = source;
    }
    inner.to_string()
}

/// Whether no connection ever stood: then nothing was sent.
fn never_connected(error: &(dyn std::error::Error + 'static)) -> bool {
    let mut cause = Some(error);
    while let Some(error) = cause {
        if error.is::<tonic::ConnectError>() {
            return true;
        }
        cause = error.source();
    }
    false
}

/// What an error of a call means for its repetition.
fn judge(status: &Status) -> Attempt {
    let exception = status.metadata().get(EXCEPTION_KEY).and_then(|name| name.to_str().ok());
    let (text, connecting) = match std::error::Error::source(status) {
        Some(source) => (deepest(source), never_connected(source)),
        None => (status.message().to_owned(), false),
    };
    match (status.code(), exception) {
        (Code::Unavailable, Some(_)) => Attempt::Leaderless(text),
        (Code::Unavailable, None) if connecting => Attempt::Refused(text),
        // Such as pings that weren't answered: it was sent.
        (Code::Unavailable, None) => Attempt::Lost(text),
        (Code::ResourceExhausted, Some(THROTTLING)) => Attempt::Leaderless(text),
        (Code::Unknown | Code::Cancelled | Code::DeadlineExceeded | Code::Aborted, _) => Attempt::Lost(text),
        (_, Some(exception)) => Attempt::Final(ecs_failure(exception, text)),
        (Code::Internal, None) => Attempt::Lost(text),
        (Code::Unimplemented, None) if text.is_empty() => {
            let text = "the controller runs an earlier release that doesn't support this request: upgrade all controllers; \
                        `drydock controller list --wide` shows their versions";
            let text = text.to_owned();
            Attempt::Final(Failure::Refused { code: Code::Unimplemented, message: text })
        }
        (code, None) => Attempt::Final(Failure::Refused { code, message: text }),
    }
}

/// What a controller refused in the middle of a stream.
pub fn refused(status: &Status) -> Failure {
    let exception = status.metadata().get(EXCEPTION_KEY).and_then(|name| name.to_str().ok());
    match exception {
        Some(name) => ecs_failure(name, status.message().to_owned()),
        None => Failure::Refused { code: status.code(), message: status.message().to_owned() },
    }
}

/// An ECS exception.
pub fn ecs_failure(exception: &str, message: String) -> Failure {
    Failure::Ecs { exception: exception.to_owned(), message }
}

/// A token that makes a request idempotent: 32 hex digits, within both of ECS's bounds (36 and 64).
///
/// # Errors
/// The operating system gives no randomness.
pub fn client_token() -> Result<String, Failure> {
    let mut bytes = [0_u8; 16];
    getrandom::fill(&mut bytes)
        .map_err(|error| Failure::Other(format!("no randomness for a client token: {error}")))?;
    Ok(hex::encode(bytes))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn endpoints_are_checked_before_anything_is_sent() {
        let addresses = |text: &str| Client::new(text, false).map(|client| client.addresses().to_vec());
        assert_eq!(addresses("a:1, http://b:2/ ,").unwrap(), ["a:1", "b:2"]);
        assert_eq!(addresses("[::1]:7700").unwrap(), ["[::1]:7700"]);
        for wrong in ["", ",", "a", "a:", ":1", "a:70000", "https://a:1", "a:1/path"] {
            assert_eq!(addresses(wrong).unwrap_err().exit_code(), 2, "{wrong}");
        }
    }

    #[tokio::test]
    async fn a_read_that_is_too_slow_for_every_controller_gets_more_time() {
        let client = Client::new("127.0.0.1:1,127.0.0.1:2", false).unwrap().patient(Duration::from_secs(3_600));
        let mut attempts = Attempts::new(&client, Kind::Read);
        for turn in 0..2 {
            attempts.turn = turn;
            assert_eq!(attempts.limit(), FIRST_ANSWER_MAX);
            attempts.unanswered(FIRST_ANSWER_MAX).await.unwrap();
        }
        attempts.end_round().unwrap();
        assert_eq!(attempts.limit(), ANSWER_MAX);
    }

    #[test]
    fn an_error_is_repeated_only_where_nothing_was_carried_out() {
        let with = |code: Code, exception: &'static str| {
            let mut status = Status::new(code, "text");
            if !exception.is_empty() {
                status.metadata_mut().insert(EXCEPTION_KEY, MetadataValue::from_static(exception));
            }
            match judge(&status) {
                Attempt::Leaderless(_) => "leaderless",
                Attempt::Refused(_) => "refused",
                Attempt::Lost(_) => "lost",
                Attempt::Final(_) => "final",
            }
        };
        let table = [
            (Code::Unavailable, "ServerException", "leaderless"),
            (Code::Unavailable, "", "lost"),
            (Code::ResourceExhausted, "ThrottlingException", "leaderless"),
            (Code::ResourceExhausted, "LimitExceededException", "final"),
            (Code::Unknown, "ServerException", "lost"),
            (Code::Unknown, "", "lost"),
            (Code::NotFound, "ClusterNotFoundException", "final"),
            (Code::Internal, "ServerException", "final"),
            (Code::Unimplemented, "", "final"),
        ];
        for (code, exception, expected) in table {
            assert_eq!(with(code, exception), expected, "{code:?} {exception}");
        }
    }
}
