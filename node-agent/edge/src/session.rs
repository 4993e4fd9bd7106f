//! The session with the controllers: any of them sends tables and hears what is served. When one goes away the next is asked, after a while
//! that grows and differs from edge to edge; the last table goes on meanwhile.

use std::sync::Arc;
use std::time::{Duration, Instant};

use drydock_proto::edge::edge_control_client::EdgeControlClient;
use drydock_proto::edge::edge_message::Message;
use drydock_proto::edge::{Demand, EdgeMessage, Hello, Table};
use tokio::sync::{mpsc, watch};
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::{Channel, Endpoint};

use crate::edge::Edge;
use crate::http::invoker::Invoker;
use crate::serving::{News, Report};
use crate::traffic::{Reporter, until_next_report};
use crate::{admission, clock};

/// A connection must stand within this.
const CONNECT_MAX: Duration = Duration::from_secs(2);
/// The first table must come within this of the Hello.
const TABLE_MAX: Duration = Duration::from_secs(5);
/// A controller that answers no HTTP/2 ping for the timeout is gone.
const PING_EVERY: Duration = Duration::from_secs(5);
const PING_MAX: Duration = Duration::from_secs(5);
/// First wait after all controllers were asked in vain; it doubles up to the longest, and half of it is left to chance.
const PAUSE_MIN: Duration = Duration::from_millis(200);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// How often is said that no controller answers.
const SILENCE_SAID_EVERY: Duration = Duration::from_secs(60);
/// Bytes of a table: some 100,000 targets.
const TABLE_BYTES_MAX: usize = 64 * 1_024 * 1_024;
/// Messages to a controller that may wait.
const OUT_MAX: usize = 4;

/// Asks one controller after the other, for ever.
pub(crate) async fn run(
    edge: Arc<Edge>,
    controllers: Vec<String>,
    hello: Hello,
    news: mpsc::Sender<News>,
    mut report: watch::Receiver<Report>,
) {
    // Edges that start together ask different ones.
    let first = usize::try_from(clock::draw()).unwrap_or_default() % controllers.len().max(1);
    let (mut pause, mut reporter) = (PAUSE_MIN, Reporter::default());
    let (mut since, mut said): (Option<Instant>, Option<Instant>) = (None, None);
    for address in controllers.iter().cycle().skip(first) {
        let mut held = false;
        let why = attend(address, &hello, &edge, &mut reporter, &news, &mut report, &mut held).await.err();
        if news.is_closed() {
            return;
        }
        let why = why.unwrap_or_else(|| "it ended the session".to_owned());
        if held {
            tracing::info!(%address, why, "the session ended");
            (pause, since, said) = (PAUSE_MIN, None, None);
        } else {
            let silent = since.get_or_insert_with(Instant::now).elapsed();
            if silent > PAUSE_MAX && said.is_none_or(|said| said.elapsed() >= SILENCE_SAID_EVERY) {
                said = Some(Instant::now());
                let seconds = silent.as_secs();
                tracing::warn!(seconds, last = %address, why, "no controller responds: keeping the last routing table");
            }
        }
        let half = pause / 2;
        let jitter = clock::draw() % u64::try_from(half.as_millis()).unwrap_or(u64::MAX).max(1);
        tokio::time::sleep(half + Duration::from_millis(jitter)).await;
        pause = (pause * 2).min(PAUSE_MAX);
    }
}

async fn attend(
    address: &str,
    hello: &Hello,
    edge: &Edge,
    reporter: &mut Reporter,
    news: &mpsc::Sender<News>,
    report: &mut watch::Receiver<Report>,
    held: &mut bool,
) -> Result<(), String> {
    let channel = connect(address).await?;
    let mut client = EdgeControlClient::new(channel.clone()).max_decoding_message_size(TABLE_BYTES_MAX);
    let (to, out) = mpsc::channel(OUT_MAX);
    let say = async |message| {
        let sent = to.send(EdgeMessage { message: Some(message) }).await;
        sent.map_err(|_| "the stream closed".to_owned())
    };
    say(Message::Hello(hello.clone())).await?;
    let opening = async {
        let mut tables = client.session(ReceiverStream::new(out)).await?.into_inner();
        let first = tables.message().await?;
        Ok::<_, tonic::Status>((tables, first))
    };
    let opened = tokio::time::timeout(TABLE_MAX, opening).await.map_err(|_| "no table came in time".to_owned())?;
    let (mut tables, first) = opened.map_err(|status| status.message().to_owned())?;
    let first = first.ok_or("the stream ended before a table")?;
    *held = true;
    edge.controller.store(Some(Arc::new(Invoker::new(address.to_owned(), channel))));
    tracing::info!(%address, number = first.number, "a controller sends tables");
    let take =
        async |table: Table| news.send(News::Table(Box::new(table))).await.map_err(|_| "the edge ends".to_owned());
    admission::follow(&first);
    edge.spans.set_wanted(first.wants_spans);
    let mut whole = first;
    take(whole.clone()).await?;
    // All that is known is said again to each controller.
    report.mark_changed();
    // After a long outage, the traffic of the whole outage would look like a sudden peak.
    reporter.skip_if_late(&edge.routes.load());
    let demand = async || {
        let target_group_arns = edge.waiting_room.demand();
        if target_group_arns.is_empty() { Ok(()) } else { say(Message::Demand(Demand { target_group_arns })).await }
    };
    let mut second = std::pin::pin!(tokio::time::sleep(until_next_report()));
    loop {
        tokio::select! {
            () = edge.waiting_room.new_demand.notified() => demand().await?,
            () = second.as_mut() => {
                second.set(tokio::time::sleep(until_next_report()));
                demand().await?;
                if let Some(traffic) = reporter.report(&edge.routes.load_full()) {
                    say(Message::Traffic(traffic)).await?;
                }
                if let Some(observations) = edge.closures.report() {
                    say(Message::Observations(observations)).await?;
                }
                if let Some(spans) = edge.spans.take() {
                    say(Message::Spans(spans)).await?;
                }
            }
            table = tables.next() => match table {
                Some(Ok(next)) => {
                    admission::follow(&next);
                    if !next.is_change {
                        edge.spans.set_wanted(next.wants_spans);
                    }
                    drydock_routing::change::apply(&mut whole, next);
                    take(whole.clone()).await?;
                }
                Some(Err(status)) => return Err(status.message().to_owned()),
                None => return Ok(()),
            },
            changed = report.changed() => {
                changed.map_err(|_| "the edge ends".to_owned())?;
                let Report { served, checked } = report.borrow_and_update().clone();
                say(Message::Served(served)).await?;
                say(Message::Checked(checked)).await?;
            }
        }
    }
}

pub(crate) async fn connect(address: &str) -> Result<Channel, String> {
    let uri = if address.contains("://") { address.to_owned() } else { format!("http://{address}") };
    let endpoint = Endpoint::from_shared(uri).map_err(|error| error.to_string())?;
    let endpoint = endpoint
        .connect_timeout(CONNECT_MAX)
        .http2_keep_alive_interval(PING_EVERY)
        .keep_alive_timeout(PING_MAX)
        .keep_alive_while_idle(true);
    drydock_tls::PROCESS.connect(&endpoint).await.map_err(|error| {
        // The innermost cause is what people understand.
        let mut inner: &dyn std::error::Error = &error;
        while let Some(source) = inner.source() {
            inner = source;
        }
        inner.to_string()
    })
}
