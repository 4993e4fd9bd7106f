//! CloudWatch's metrics in their latest complete minute.

use std::sync::atomic::AtomicU64;

use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Unit;

use super::page::{Page, one};
use super::scrape::count;
use crate::core::Core;

/// Metrics that are shown. AWS's own come first, then custom metrics, then Container Insights.
const SHOWN_MAX: usize = 5_000;

type Gauges = Family<Vec<(String, String)>, Gauge<f64, AtomicU64>>;

pub(super) fn show(core: &Core, page: &mut Page) {
    let (metrics, version, families) = (core.services.cloudwatch.read(), core.view.now(), <[Gauges; 3]>::default());
    let (bytes, dropped) = metrics.size();
    page.gauges("drydock_cloudwatch_kept", "Bytes of CloudWatch's datapoints", Some(Unit::Bytes), one(count(bytes)));
    page.counters(
        "drydock_cloudwatch_dropped",
        "Datapoints that were dropped because there are too many metrics",
        one(dropped),
    );
    let mut all = metrics.latest(&version.state, core.clock.now_ms()).take(SHOWN_MAX).peekable();
    if all.peek().is_none() {
        return;
    }
    for latest in all {
        let name = latest.name;
        let own = [
            ("account", name.account),
            ("region", name.region),
            ("namespace", name.namespace),
            ("metric", name.metric),
        ];
        let label =
            |name: &str| format!("dimension_{}", name.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_"));
        let dimensions: std::collections::BTreeMap<_, _> =
            name.dimensions.iter().map(|(name, value)| (label(name), *value)).collect();
        let labels = own.map(|(name, value)| (name.to_owned(), value)).into_iter().chain(dimensions);
        let labels: Vec<_> = labels.map(|(name, value)| (name, value.to_owned())).collect();
        for (family, value) in families.iter().zip([latest.average, latest.sum, latest.maximum]) {
            family.get_or_create(&labels).set(value);
        }
    }
    for (family, statistic) in families.into_iter().zip(["average", "sum", "maximum"]) {
        let help = format!("The {statistic} of a CloudWatch metric in the latest complete minute");
        page.add(&format!("drydock_cloudwatch_{statistic}_1m"), &help, None, family);
    }
}
