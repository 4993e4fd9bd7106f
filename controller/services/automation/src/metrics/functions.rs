//! The metrics of Lambda functions, and the price that their invocations would have on AWS.

use drydock_kit::{Millis, Scope};
use drydock_proto::raft::FunctionUsage;

use super::store::{Point, Source, Store};

/// The prices in us-east-1, in US dollars.
const REQUEST_PRICE: f64 = 0.2e-6;
const GB_SECOND_PRICE: f64 = 0.000_016_666_7;
const ARM_GB_SECOND_PRICE: f64 = 0.000_013_333_4;
const MIB_MS_IN_A_GB_SECOND: f64 = 1_024_000.0;

pub(super) fn take(store: &mut Store, usage: &FunctionUsage, now: Millis, minute: u64) {
    let scope = Scope { region: usage.region.clone(), account: usage.account.clone() };
    let invocations: u64 = usage.durations.values().sum();
    let time = usage.mib_ms as f64 * GB_SECOND_PRICE + usage.arm_mib_ms as f64 * ARM_GB_SECOND_PRICE;
    let counts = [
        ("Invocations", "Count", 1.0, invocations),
        ("Errors", "Count", 1.0, usage.errors),
        ("Errors", "Count", 0.0, invocations.saturating_sub(usage.errors)),
        ("Throttles", "Count", 1.0, usage.throttles),
        ("Throttles", "Count", 0.0, invocations),
        ("ConcurrentExecutions", "Count", usage.concurrent as f64, usage.concurrent.min(1)),
        (
            "EstimatedCharges",
            "None",
            invocations as f64 * REQUEST_PRICE + time / MIB_MS_IN_A_GB_SECOND,
            invocations.min(1),
        ),
    ];
    let durations = usage.durations.iter().map(|(ms, count)| ("Duration", "Milliseconds", f64::from(*ms), *count));
    let source = Source::new(&scope, "AWS/Lambda", &[("FunctionName", &usage.name)]);
    for (name, unit, value, count) in counts.into_iter().chain(durations).filter(|(.., count)| *count > 0) {
        store.add(&source, name, unit, Point::new(now, minute, value, count as f64));
    }
}
