//! The traffic of Service Connect, as the network helpers report it to this controller. docs/services/service-connect.md lists the metrics.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use drydock_proto::resolver::EndpointTraffic;

use super::page::Page;

/// Endpoints that are counted. The reports for further ones are dropped.
const ENDPOINTS_MAX: usize = 2_000;
/// Bytes of the names of an endpoint and its namespace together, above the longest that can exist.
const NAMES_BYTES_MAX: usize = 1_200;

type Count = (&'static str, &'static str, fn(&EndpointTraffic) -> u64);

const COUNTS: [Count; 8] = [
    ("new_connection_count", "NewConnectionCount: connections of clients", |one| one.connections),
    ("processed_bytes", "ProcessedBytes: bytes of TCP connections and WebSockets", |one| one.bytes),
    ("request_count", "RequestCount", |one| one.requests),
    ("httpcode_target_2xx_count", "HTTPCode_Target_2XX_Count", |one| one.responses_2xx),
    ("httpcode_target_3xx_count", "HTTPCode_Target_3XX_Count", |one| one.responses_3xx),
    ("httpcode_target_4xx_count", "HTTPCode_Target_4XX_Count", |one| one.responses_4xx),
    ("httpcode_target_5xx_count", "HTTPCode_Target_5XX_Count", |one| one.responses_5xx),
    ("target_connection_error_count", "Attempts that got no connection to a task", |one| one.connection_errors),
];

#[derive(Debug, Default)]
struct Sums {
    /// In the order of [`COUNTS`].
    counts: [u64; COUNTS.len()],
    response_time: Duration,
}

/// The sums of all reports, by the names of the namespace and of the endpoint.
#[derive(Debug, Default)]
pub(crate) struct ServiceConnect(Mutex<BTreeMap<(String, String), Sums>>);

impl ServiceConnect {
    pub(crate) fn add(&self, traffic: &EndpointTraffic) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (traffic.namespace.clone(), traffic.discovery_name.clone());
        if key.0.len() + key.1.len() > NAMES_BYTES_MAX || (all.len() >= ENDPOINTS_MAX && !all.contains_key(&key)) {
            return;
        }
        let sums = all.entry(key).or_default();
        for (sum, (_, _, count)) in sums.counts.iter_mut().zip(COUNTS) {
            *sum = sum.saturating_add(count(traffic));
        }
        sums.response_time = sums.response_time.saturating_add(Duration::from_micros(traffic.response_micros));
    }

    pub(super) fn show(&self, page: &mut Page) {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if all.is_empty() {
            return;
        }
        let labels = |(namespace, name): &(String, String)| {
            vec![("namespace", namespace.clone()), ("discovery_name", name.clone())]
        };
        for (at, (name, help, _)) in COUNTS.into_iter().enumerate() {
            let values = all.iter().map(|(key, sums)| (labels(key), sums.counts[at]));
            page.counters(&format!("drydock_service_connect_{name}"), help, values);
        }
        let times = all.iter().map(|(key, sums)| (labels(key), sums.response_time.as_secs_f64()));
        let help = "TargetResponseTime: the sum of the times until the responses' headers";
        page.counters("drydock_service_connect_target_response_time_seconds", help, times);
    }
}

#[cfg(test)]
mod tests {
    use super::{EndpointTraffic, Page, ServiceConnect};

    #[test]
    fn reports_add_up_and_names_stay_text() {
        let (metrics, mut page, mut text) = (ServiceConnect::default(), Page::default(), String::new());
        for requests in [2, 3] {
            let (namespace, discovery_name) = ("a\"}\n".to_owned(), "api".to_owned());
            metrics.add(&EndpointTraffic { namespace, discovery_name, requests, ..EndpointTraffic::default() });
        }
        metrics.show(&mut page);
        assert!(prometheus_client::encoding::text::encode(&mut text, &page.registry()).is_ok());
        let line = r#"drydock_service_connect_request_count_total{namespace="a\"}\n",discovery_name="api"} 5"#;
        assert!(text.lines().any(|found| found == line), "{text}");
    }
}
