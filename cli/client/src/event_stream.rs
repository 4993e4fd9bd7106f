//! The event stream, resumed by index when the controller that served it goes away.

use std::time::Duration;

use drydock_explain::event::INSTANCE_CHANGE;
use drydock_proto::control::watch_events_response::Item;
use drydock_proto::control::{Event, WatchEventsRequest, WatchEventsResponse};
use serde::Serialize;
use tonic::Streaming;

use crate::client::{Client, ControlApi, Kind};
use crate::failure::Failure;

/// For this long a stream that broke is opened again.
pub const RECONNECT_PATIENCE: Duration = Duration::from_secs(60);

/// Wait before a stream is opened again that ended at once, so that a server that refuses isn't hammered.
pub const REOPEN_PAUSE: Duration = Duration::from_millis(200);

/// Without --follow: after this long without an event there is none left. What is kept is in the controller's memory and
/// comes at once.
pub const SILENCE: Duration = Duration::from_secs(1);

/// A kind of event, by EventBridge's `detail-type`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum DetailType {
    /// "ECS Task State Change"
    Task,
    /// "ECS Container Instance State Change"
    ContainerInstance,
    /// "ECS Service Action"
    ServiceAction,
    /// "ECS Deployment State Change"
    Deployment,
}

impl DetailType {
    /// The type's name in ECS's events.
    pub fn spelling(self) -> String {
        let text = match self {
            Self::Task => "ECS Task State Change",
            Self::ContainerInstance => INSTANCE_CHANGE,
            Self::ServiceAction => "ECS Service Action",
            Self::Deployment => "ECS Deployment State Change",
        };
        text.to_owned()
    }
}

/// Events from a place on, without gaps and repetitions, over as many streams as it takes.
#[derive(Debug)]
pub struct Events {
    client: Client,
    /// Cluster and filters.
    wishes: WatchEventsRequest,
    stream: Option<Streaming<WatchEventsResponse>>,
    /// Everything up to this index was seen, if anything was.
    after: Option<u64>,
    /// The last event seen: index and ordinal. Events of one entry can be split by a break.
    last: Option<(u64, u32)>,
}

/// What comes out of [`Events`].
#[derive(Debug)]
pub enum Next {
    /// An event.
    Event(Box<Placed>),
    /// Nothing happened up to this index.
    Progress(u64),
    /// Events up to this index are lost to this reader: they are no longer kept.
    Lost(u64),
}

/// An event with its place in the log.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Placed {
    /// Of the log entry that it came from.
    pub index: u64,
    /// Among the events of that entry.
    pub ordinal: u32,
    /// What EventBridge would deliver.
    #[serde(flatten)]
    pub event: Event,
}

impl Events {
    /// Events that meet the wishes (the places in them don't matter) after `after`; `None`: from now on.
    #[must_use]
    pub fn new(client: &Client, wishes: WatchEventsRequest, after: Option<u64>) -> Self {
        Self { client: client.patient(RECONNECT_PATIENCE), wishes, stream: None, after, last: None }
    }

    /// The next thing. Safe to drop half-way: nothing is lost.
    ///
    /// # Errors
    /// Refused, or no controller can be reached for a minute.
    pub async fn next(&mut self) -> Result<Next, Failure> {
        loop {
            let stream = match &mut self.stream {
                Some(stream) => stream,
                None => {
                    let stream = self.open().await?;
                    self.stream.insert(stream)
                }
            };
            match stream.message().await {
                Ok(Some(message)) => {
                    if let Some(next) = self.take(message) {
                        return Ok(next);
                    }
                }
                Ok(None) | Err(_) => {
                    self.stream = None;
                    tokio::time::sleep(REOPEN_PAUSE).await;
                }
            }
        }
    }

    async fn open(&self) -> Result<Streaming<WatchEventsResponse>, Failure> {
        // A break can have split the events of one entry.
        let after_ordinal = self.last.filter(|(index, _)| self.after == Some(*index)).map(|(_, ordinal)| ordinal);
        let request = WatchEventsRequest { after_index: self.after, after_ordinal, ..self.wishes.clone() };
        let call = async |mut control: ControlApi, request| control.watch_events(request).await;
        self.client.open(Kind::Read, request, call).await
    }

    fn take(&mut self, message: WatchEventsResponse) -> Option<Next> {
        let WatchEventsResponse { item, index, ordinal } = message;
        match item? {
            Item::Event(event) => {
                let place = (index, ordinal);
                if self.last.is_some_and(|last| place <= last) {
                    return None;
                }
                self.last = Some(place);
                self.after = Some(index);
                Some(Next::Event(Box::new(Placed { index, ordinal, event })))
            }
            Item::ProgressIndex(index) => {
                self.after = Some(self.after.map_or(index, |after| after.max(index)));
                Some(Next::Progress(index))
            }
            Item::Resync(resync) => {
                self.after = Some(resync.index);
                Some(Next::Lost(resync.index))
            }
        }
    }
}
