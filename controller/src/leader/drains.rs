//! Lets tasks stop as soon as every edge says that their targets have no request under way. That applies with `end_drains_early`, and
//! to services that can sleep, where a draining task could keep the next task from starting.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_proto::control::Edge;
use drydock_state::{State, balancing};
use tokio::time::Instant;

use crate::core::Core;
use crate::limits::{DRAINS_IDLE_LOOK, DRAINS_LOOK, DRAINS_MAX, EDGE_MISSED};
use crate::ports::grpc::edges;

/// Who ends them, for the record of the log.
const CALLER: &str = "edge";

/// Runs for as long as this controller leads. What fails is tried again, and at worst the deregistration delay ends the drain.
pub(super) async fn watch(core: Arc<Core>, term: u64) {
    // When each machine's edge was last heard of.
    let mut known: BTreeMap<String, Instant> = BTreeMap::new();
    // Edges that have lost their controller with the last leader have found another by then.
    tokio::time::sleep(DRAINS_IDLE_LOOK).await;
    let mut next_look = Instant::now();
    let applies = |state: &State| state.settings().end_drains_early || balancing::on_demand(state).next().is_some();
    loop {
        if !applies(&core.view.now().state) {
            tokio::time::sleep(DRAINS_IDLE_LOOK).await;
            continue;
        }
        let leaving = balancing::leaving(&core.view.now().state);
        if !leaving.is_empty() || next_look <= Instant::now() {
            next_look = Instant::now() + DRAINS_IDLE_LOOK;
            let over = all_edges(&core, &mut known).await.map(|edges| drained(&edges, leaving)).unwrap_or_default();
            if !over.is_empty() {
                drop(core.propose(core.stamp(term), CALLER, balancing::drained(over)).await);
            }
        }
        tokio::time::sleep(DRAINS_LOOK).await;
    }
}

/// `None` where one may be missing: without a controller it goes on sending requests.
async fn all_edges(core: &Core, known: &mut BTreeMap<String, Instant>) -> Option<Vec<Edge>> {
    let told = edges::of_each(core).await;
    let all_answer = told.iter().all(Option::is_some);
    let (edges, now): (Vec<Edge>, _) = (told.into_iter().flatten().flatten().collect(), Instant::now());
    known.extend(edges.iter().map(|edge| (edge.machine.clone(), now)));
    known.retain(|_, heard| heard.elapsed() < EDGE_MISSED);
    (all_answer && !edges.is_empty() && known.values().all(|heard| *heard == now)).then_some(edges)
}

/// The tasks that none of them has a request for.
fn drained(edges: &[Edge], leaving: Vec<(String, Vec<String>)>) -> Vec<String> {
    let said: Vec<BTreeSet<&String>> = edges.iter().map(|edge| edge.drained.iter().collect()).collect();
    let is_over = |targets: &[String]| said.iter().all(|drained| targets.iter().all(|name| drained.contains(name)));
    leaving.into_iter().filter(|(_, targets)| is_over(targets)).map(|(arn, _)| arn).take(DRAINS_MAX).collect()
}
