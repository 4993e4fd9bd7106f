//! This controller's copy of CloudWatch's metrics. A controller shares the measurements that it receives with the other controllers, so
//! any controller can serve reads, and a new leader can evaluate alarms at once. Sharing is best effort.

use std::sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::Duration;

use drydock_automation::metrics::{self, Metrics, SAMPLE_SECONDS};
use drydock_kit::Origin::Gap;
use drydock_kit::proto::recorded::ReadResourceRequest;
use drydock_kit::{Query, Scope, refused};
use drydock_proto::raft::{CustomMetrics, Measurements};
use drydock_requests::{Request, Response};
use futures_util::future::join_all;

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::table_response;
use crate::limits::SHARED_SAMPLES_MAX;
use crate::{Hooks, Host};

#[derive(Debug, Default)]
pub struct CloudWatch(RwLock<Metrics>);

impl CloudWatch {
    pub fn read(&self) -> RwLockReadGuard<'_, Metrics> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn write(&self) -> RwLockWriteGuard<'_, Metrics> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Stores measurements, and hands them to the other controllers.
    pub async fn share(&self, host: &dyn Host, measurements: Measurements) {
        // A follower's clock may not have seen the state's latest time yet.
        let at = host.clock().now_ms().max(host.view().now().state.now());
        let measurements = &Measurements { at, ..measurements };
        self.write().take(&host.view().now().state, measurements);
        host.broadcast(measurements).await;
    }

    /// Serves an operation on metrics. Returns `None` for any other request.
    ///
    /// # Errors
    /// CloudWatch's exception.
    async fn serve_metrics(
        &self,
        host: &dyn Host,
        request: &Request,
        scope: &Scope,
    ) -> Result<Option<Response>, ApiError> {
        let read = request
            .message::<ReadResourceRequest>()
            .filter(|read| metrics::is_operation(&read.service, &read.operation));
        let Some(read) = read else { return Ok(None) };
        host.takes_part()?;
        let given = serde_json::from_str(&read.request)
            .map_err(|error| refused(Gap, "SerializationException", error.to_string()))?;
        let response = self.read().respond(
            &Query::at(&host.view().now().state, scope, host.clock().now_ms()),
            &read.operation,
            &given,
        )?;
        if read.operation == "PutMetricData" {
            let custom = CustomMetrics {
                region: scope.region.clone(),
                account: scope.account.clone(),
                request: read.request.clone(),
            };
            Box::pin(self.share(host, Measurements { custom: Some(custom), ..Measurements::default() })).await;
        }
        table_response(request, &response.into()).map(Some)
    }

    /// In each interval, the leader asks the agents for samples and shares them, and then every controller samples its replica.
    async fn collect_metrics(&self, host: &dyn Host) {
        // The first entries have the settings that decide the interval.
        drop(host.view().subscribe().wait_for(|_| host.view().now().state.epoch() > 0).await);
        loop {
            // Without a leader, the replica may be out of date.
            if host.leadership().leader.is_some() {
                self.write().sample(&host.view().now().state, host.clock().now_ms());
            }
            self.until_percent_of_interval(host, 0).await;
            // Sampling costs Docker time, so agents follow the pace of `--fast` only if an alarm may need that pace.
            let has_alarms = metrics::has_alarms(&host.view().now().state);
            host.request_samples(Duration::from_secs(if has_alarms { 0 } else { SAMPLE_SECONDS - 2 }));
            self.until_percent_of_interval(host, 50).await;
            let samples = host.take_samples();
            let parts = samples
                .chunks(SHARED_SAMPLES_MAX)
                .map(|part| self.share(host, Measurements { containers: part.to_vec(), ..Default::default() }));
            tokio::join!(join_all(parts), self.until_percent_of_interval(host, 75));
        }
    }

    /// Waits for the next time at which this much of an interval has passed. The settings and the clock may change meanwhile.
    async fn until_percent_of_interval(&self, host: &dyn Host, percent: u64) {
        loop {
            let interval = metrics::shortened(&host.view().now().state, SAMPLE_SECONDS) * 1_000;
            let wait = interval - (host.clock().now_ms() + interval - interval * percent / 100) % interval;
            if wait <= 2_000 {
                return tokio::time::sleep(Duration::from_millis(wait)).await;
            }
            crate::host::rounds::pause(Duration::from_secs(1)).await;
        }
    }
}

#[tonic::async_trait]
impl Hooks for CloudWatch {
    fn packages(&self) -> &'static [&'static str] {
        &["cloudwatch"]
    }

    async fn serve_read(
        &self,
        host: &dyn Host,
        request: &mut Request,
        caller: &Caller,
    ) -> Result<Option<Response>, ApiError> {
        self.serve_metrics(host, request, &caller.scope).await
    }

    async fn run(&self, host: &dyn Host) {
        self.collect_metrics(host).await;
    }
}
