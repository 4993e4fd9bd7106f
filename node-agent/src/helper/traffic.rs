//! Reports what the proxies of Service Connect have counted to a controller, which serves the metrics.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use drydock_edge::sidecar::Figures;
use drydock_proto::resolver::directory_client::DirectoryClient;
use drydock_proto::resolver::{Endpoint, EndpointTraffic, Traffic};

use super::copy::DirectoryCopy;

/// The time between two reports, and the wait for the response to a report.
const REPORT_EVERY: Duration = Duration::from_secs(5);

/// The figures of all proxies, by the names of the endpoint's namespace and of the endpoint.
#[derive(Debug, Default)]
pub(super) struct Counted(Mutex<BTreeMap<(String, String), Arc<Figures>>>);

impl Counted {
    pub(super) fn figures_of(&self, endpoint: &Endpoint) -> Arc<Figures> {
        let key = (endpoint.namespace_name.clone(), endpoint.discovery_name.clone());
        Arc::clone(self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default())
    }

    /// Never returns. A report is repeated until a controller has taken it, and the figures grow meanwhile.
    pub(super) async fn report(&self, copy: &DirectoryCopy) {
        let mut endpoints = Vec::new();
        loop {
            tokio::time::sleep(REPORT_EVERY).await;
            if endpoints.is_empty() {
                endpoints = self.take();
            }
            let Some(mut client) = copy.controller().filter(|_| !endpoints.is_empty()).map(DirectoryClient::new) else {
                continue;
            };
            let sent = client.report_traffic(Traffic { endpoints: endpoints.clone() });
            if let Ok(Ok(_)) = tokio::time::timeout(REPORT_EVERY, sent).await {
                endpoints.clear();
            }
        }
    }

    fn take(&self) -> Vec<EndpointTraffic> {
        let mut taken = Vec::new();
        self.0.lock().unwrap_or_else(PoisonError::into_inner).retain(|(namespace, name), figures| {
            let (is_used, requests) = (Arc::strong_count(figures) > 1, &figures.requests);
            let traffic = EndpointTraffic {
                connections: figures.connections.take(),
                bytes: figures.bytes.take(),
                requests: requests.requests.take(),
                responses_2xx: requests.target_2xx.take(),
                responses_3xx: requests.target_3xx.take(),
                responses_4xx: requests.target_4xx.take(),
                responses_5xx: requests.target_5xx.take(),
                response_micros: requests.response_micros.iter().map(|micros| micros.take()).sum(),
                connection_errors: requests.connection_errors.take(),
                ..EndpointTraffic::default()
            };
            if traffic != EndpointTraffic::default() {
                taken.push(EndpointTraffic { namespace: namespace.clone(), discovery_name: name.clone(), ..traffic });
            }
            is_used
        });
        taken
    }
}
