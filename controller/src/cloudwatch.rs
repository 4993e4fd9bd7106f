//! This controller's copy of CloudWatch's metrics. A controller shares the measurements that it receives with the other controllers, so
//! any controller can serve reads, and a new leader can evaluate alarms at once. Sharing is best effort.

use std::convert::Infallible;
use std::sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::Duration;

use drydock_automation::metrics::{self, Metrics, SAMPLE_SECONDS};
use drydock_kit::proto::recorded::{Answer, ReadResourceRequest};
use drydock_kit::{Query, Scope, refused};
use drydock_proto::raft::{CustomMetrics, Measurements};
use drydock_requests::{Request, Response};
use futures_util::future::join_all;
use prost::Message as _;
use serde_json::Value;

use crate::api::errors::ApiError;
use crate::core::Core;
use crate::limits::{SHARE_DELIVERY_MAX, SHARE_MAX, SHARED_SAMPLES_MAX};
use crate::peers::link::client;
use crate::write::unexpected;

#[derive(Debug, Default)]
pub(crate) struct CloudWatch(RwLock<Metrics>);

impl CloudWatch {
    pub(crate) fn read(&self) -> RwLockReadGuard<'_, Metrics> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn write(&self) -> RwLockWriteGuard<'_, Metrics> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Core {
    /// Stores measurements, and hands them to the other controllers.
    pub(crate) async fn share(&self, measurements: Measurements) {
        // A follower's clock may not have seen the state's latest time yet.
        let at = self.clock.now_ms().max(self.view.now().state.now());
        let measurements = &Measurements { at, ..measurements };
        self.cloudwatch.write().take(&self.view.now().state, measurements);
        let members = self.directory.now();
        let channels = members.by_id.keys().filter(|id| **id != self.me).filter_map(|id| self.links.channel(*id));
        let send = |channel| {
            let measurements = measurements.clone();
            tokio::time::timeout(SHARE_DELIVERY_MAX, async move { drop(client(channel).share(measurements).await) })
        };
        // A slow controller still gets the measurements after the caller has stopped waiting.
        drop(tokio::time::timeout(SHARE_MAX, tokio::spawn(join_all(channels.map(send)))).await);
    }

    /// Serves an operation on metrics. Returns `None` for any other request.
    ///
    /// # Errors
    /// CloudWatch's exception.
    pub(crate) async fn serve_metrics(&self, request: &Request, scope: &Scope) -> Result<Option<Response>, ApiError> {
        let read = request
            .message::<ReadResourceRequest>()
            .filter(|read| metrics::is_operation(&read.service, &read.operation));
        let Some(read) = read else { return Ok(None) };
        let given = serde_json::from_str(&read.request)
            .map_err(|error| refused("SerializationException", error.to_string()))?;
        let response = self.cloudwatch.read().respond(
            &Query::at(&self.view.now().state, scope, self.clock.now_ms()),
            &read.operation,
            &given,
        )?;
        if read.operation == "PutMetricData" {
            let custom = CustomMetrics {
                region: scope.region.clone(),
                account: scope.account.clone(),
                request: read.request.clone(),
            };
            Box::pin(self.share(Measurements { custom: Some(custom), ..Measurements::default() })).await;
        }
        let encoded = Answer { json: Value::Object(response).to_string() }.encode_to_vec();
        request.decode_response(&encoded).map(Some).map_err(|_| unexpected(&read.operation))
    }

    /// In each interval, the leader asks the agents for samples and shares them, and then every controller samples its replica.
    pub(crate) async fn collect_metrics(&self) -> Infallible {
        // The first entries have the settings that decide the interval.
        drop(self.view.subscribe().wait_for(|_| self.view.now().state.epoch() > 0).await);
        loop {
            // Without a leader, the replica may be out of date.
            if self.leaderships.now().leader.is_some() {
                self.cloudwatch.write().sample(&self.view.now().state, self.clock.now_ms());
            }
            self.until_percent_of_interval(0).await;
            if let Some(leader) = self.leader.load_full() {
                leader.samplers.ask(&leader.sessions, metrics::has_alarms(&self.view.now().state));
            }
            self.until_percent_of_interval(50).await;
            let samples = self.leader.load_full().map(|leader| leader.samplers.take()).unwrap_or_default();
            let parts = samples
                .chunks(SHARED_SAMPLES_MAX)
                .map(|part| self.share(Measurements { containers: part.to_vec(), ..Default::default() }));
            tokio::join!(join_all(parts), self.until_percent_of_interval(75));
        }
    }

    /// Waits for the next time at which this much of an interval has passed. The settings and the clock may change meanwhile.
    async fn until_percent_of_interval(&self, percent: u64) {
        loop {
            let interval = metrics::shortened(&self.view.now().state, SAMPLE_SECONDS) * 1_000;
            let wait = interval - (self.clock.now_ms() + interval - interval * percent / 100) % interval;
            if wait <= 2_000 {
                return tokio::time::sleep(Duration::from_millis(wait)).await;
            }
            crate::rounds::pause(Duration::from_secs(1)).await;
        }
    }
}
