//! What tasks would have cost on Fargate, beside what ECS says of them: asked of the control API.

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_proto::control::{CostSum, GetCostsRequest, GetCostsResponse, TaskCost};
use serde::Serialize;

/// An answer of ECS with the costs beside it: ECS's shape is what it was, with one member more.
#[derive(Debug, Serialize)]
pub struct WithCosts<'a, T, C> {
    /// ECS's answer.
    #[serde(flatten)]
    pub answer: &'a T,
    /// The costs.
    pub costs: &'a C,
}

/// Asks for costs.
///
/// # Errors
/// Those of the call.
pub async fn costs(context: &Context, request: GetCostsRequest) -> Result<GetCostsResponse, Failure> {
    context.client.ask(Kind::Read, request).await
}

/// `$0.0123 (…)` of a task, on one line; for people in whole cents.
#[must_use]
pub fn of_task(cost: &TaskCost, for_people: bool) -> String {
    let Some(dollars) = &cost.dollars else {
        return format!("nothing: {}", cost.not_billed.as_deref().unwrap_or_default());
    };
    let as_if = if cost.smallest_size { ", the smallest that holds it" } else { "" };
    let money = |dollars: &str| if for_people { cents(dollars) } else { format!("${dollars}") };
    format!(
        "{} for {} s of {} CPU units and {} MiB{as_if} ({}, {} an hour)",
        money(dollars),
        cost.seconds.unwrap_or_default(),
        cost.cpu.unwrap_or_default(),
        cost.memory_mib.unwrap_or_default(),
        cost.rate.as_deref().unwrap_or_default(),
        money(cost.dollars_an_hour.as_deref().unwrap_or_default()),
    )
}

/// The same of all tasks of a service or a cluster.
#[must_use]
pub fn of_all(sum: &CostSum, for_people: bool) -> String {
    if for_people {
        return in_cents(sum);
    }
    format!(
        "on Fargate its tasks ({}) would have cost ${} so far, and ${} an hour now",
        sum.tasks, sum.dollars, sum.dollars_an_hour
    )
}

fn in_cents(sum: &CostSum) -> String {
    let (so_far, an_hour) = (cents(&sum.dollars), cents(&sum.dollars_an_hour));
    format!("on Fargate: {an_hour} an hour now, and {so_far} so far (tasks that ran: {})", sum.tasks)
}

pub(super) fn cents(dollars: &str) -> String {
    match dollars.parse::<f64>() {
        Ok(amount) if amount > 0.0 && amount < 0.01 => "less than $0.01".to_owned(),
        Ok(amount) => format!("${amount:.2}"),
        Err(_) => format!("${dollars}"),
    }
}

#[cfg(test)]
mod tests {
    use super::cents;

    #[test]
    fn people_count_in_cents() {
        let table = ["0.000617125", "0", "0.000000000", "12.345678901", "0.01"].map(cents);
        assert_eq!(table, ["less than $0.01", "$0.00", "$0.00", "$12.35", "$0.01"]);
    }
}
