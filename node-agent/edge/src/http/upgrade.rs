//! WebSockets, and whatever else a client and its target agree on: after the target's 101 their bytes are copied, and no rule looks at them.

use std::sync::Arc;
use std::time::Duration;

use drydock_routing::group::UnderWay;
use drydock_routing::headers;
use drydock_tls::RequestBody;
use http::header::{CONNECTION, UPGRADE};
use http::{HeaderMap, HeaderValue, Request, Response};
use hyper::body::Incoming;
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use tokio::io::AsyncWriteExt as _;

use super::Client;
use super::record::Record;
use crate::edited::Edited;
use crate::link::Link;
use crate::relay;
use crate::wire::Wire;

const UPGRADES: HeaderValue = HeaderValue::from_static("upgrade");

/// What a client wants to change to.
pub(crate) struct Wish {
    protocol: HeaderValue,
    client: OnUpgrade,
}

impl Wish {
    /// That of a request. HTTP/2 isn't spoken this way.
    pub(crate) fn of(request: &mut Request<RequestBody>) -> Option<Self> {
        let protocol = request.headers().get(UPGRADE).filter(|protocol| *protocol != "h2c").cloned()?;
        let is_meant = headers::list(request.headers(), CONNECTION).any(|word| word.eq_ignore_ascii_case(b"upgrade"));
        is_meant.then(|| Self { protocol, client: hyper::upgrade::on(request) })
    }

    /// Says it to the target.
    pub(crate) fn pass(&self, headers: &mut HeaderMap) {
        headers.insert(CONNECTION, UPGRADES);
        headers.insert(UPGRADE, self.protocol.clone());
    }

    /// Tells the client that the target has agreed. The future gives both connections once the response has been sent.
    pub(crate) fn grant(
        self,
        answer: &mut Response<Incoming>,
        wire: Wire,
    ) -> impl Future<Output = Option<(TokioIo<Upgraded>, Edited)>> + use<> {
        let protocol = answer.headers().get(UPGRADE).cloned().unwrap_or(self.protocol);
        answer.headers_mut().insert(UPGRADE, protocol);
        answer.headers_mut().insert(CONNECTION, UPGRADES);
        let client = self.client;
        async move {
            let (first, target) = wire.upgraded().await?;
            // This fails if the client has gone away.
            let mut client = TokioIo::new(client.await.ok()?);
            client.write_all(&first).await.ok()?;
            Some((client, target))
        }
    }
}

/// The target agreed: copies from now on. The record is written when the copying ends.
pub(crate) fn begin(
    client: &Arc<Client>,
    wish: Wish,
    answer: &mut Response<Incoming>,
    wire: Wire,
    under_way: UnderWay<Link>,
    mut record: Option<Record>,
) {
    if let Some(record) = &mut record {
        record.upgrades(&client.watch);
    }
    let ends = wish.grant(answer, wire);
    let connection = Arc::clone(client);
    let balancer = Arc::clone(&client.port.listener.load().balancer);
    let link = Arc::clone(&under_way.0);
    let task = tokio::spawn(async move {
        let _until_closed = (under_way, record);
        let Some((client, target)) = ends.await else { return };
        let idle = Duration::from_millis(balancer.idle);
        tokio::select! {
            _ = relay::both_ways(client, target, idle, &balancer.figures.processed_bytes) => {}
            () = connection.port.closing.cancelled() => {}
        }
    });
    link.link.keep(task.abort_handle());
}
