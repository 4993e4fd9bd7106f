//! Why a service does or doesn't scale, and what scaling to zero has saved.

use drydock_proto::control::ExplainServiceResponse;

use crate::short::{duration, tasks};

/// A heading and a list, or nothing for a service that isn't scaled.
#[must_use]
pub fn lines(answer: &ExplainServiceResponse) -> Vec<String> {
    let Some(scaling) = &answer.auto_scaling else { return Vec::new() };
    let heading = format!("Auto scaling, from {} to {}:", scaling.min_capacity, tasks(scaling.max_capacity));
    let saved = (scaling.seconds_at_zero > 0).then(|| {
        let (time, dollars) = (duration(scaling.seconds_at_zero * 1_000), &scaling.dollars_saved);
        // The amount has nine decimal places. Four are shown below a dollar, and otherwise two.
        let length = dollars.len().saturating_sub(if dollars.starts_with("0.") { 5 } else { 7 });
        format!(
            "The service has spent {time} at zero, which saved ${dollars:.length$} compared with one task on Fargate."
        )
    });
    [heading].into_iter().chain(scaling.reasons.iter().chain(&saved).map(|reason| format!("- {reason}"))).collect()
}
