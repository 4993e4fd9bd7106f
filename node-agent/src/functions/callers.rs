//! The streams on which controllers send invocations. An agent has one with every controller for as long as it has environments.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use drydock_model::lambda::MESSAGE_BYTES_MAX;
use drydock_proto::agent::function_order::Order;
use drydock_proto::agent::function_report::Report;
use drydock_proto::agent::functions_client::FunctionsClient;
use drydock_proto::agent::{FunctionEnvironments, FunctionReport};
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::task::AbortOnDropHandle;

use super::{Runners, invoke};
use crate::session;

/// The pause before a lost controller is dialled again.
const REDIAL_PAUSE: Duration = Duration::from_millis(250);
/// Reports that wait for a slow controller. Further reports wait in their own tasks.
const REPORTS_MAX: usize = 16;

/// The controllers that should have streams.
#[derive(Debug, Default)]
pub(super) struct Callers {
    pub(super) has_environments: bool,
    /// The agent may know the leader by another address than the one that the leader advertises.
    pub(super) of_session: Option<String>,
    pub(super) members: Vec<String>,
}

pub(super) type Wanted = watch::Sender<Callers>;

/// Opens and closes streams as they are wanted. Never ends.
pub(super) async fn keep_streams(wanted: Wanted, runners: Runners) {
    let (mut changes, mut streams) = (wanted.subscribe(), BTreeMap::new());
    loop {
        let addresses: BTreeSet<String> = {
            let callers = changes.borrow_and_update();
            callers.members.iter().chain(&callers.of_session).filter(|_| callers.has_environments).cloned().collect()
        };
        streams.retain(|address, _| addresses.contains(address));
        for address in addresses {
            let open =
                || AbortOnDropHandle::new(tokio::spawn(redial(address.clone(), wanted.clone(), runners.clone())));
            streams.entry(address.clone()).or_insert_with(open);
        }
        // This function holds a sender.
        drop(changes.changed().await);
    }
}

async fn redial(address: String, wanted: Wanted, runners: Runners) {
    loop {
        if let Err(why) = serve(&address, &wanted, &runners).await {
            tracing::debug!(address, why, "a controller can't send invocations");
        }
        tokio::time::sleep(REDIAL_PAUSE).await;
    }
}

async fn serve(address: &str, wanted: &Wanted, runners: &Runners) -> Result<(), String> {
    let client = FunctionsClient::new(session::connect(address).await?);
    let (reports, unsent) = mpsc::channel(REPORTS_MAX);
    let orders = client.max_decoding_message_size(MESSAGE_BYTES_MAX).serve_functions(ReceiverStream::new(unsent)).await;
    let mut orders = orders.map_err(|status| status.to_string())?.into_inner();
    let _reporting = AbortOnDropHandle::new(tokio::spawn(report_environments(runners.clone(), reports.clone())));
    while let Some(order) = orders.message().await.map_err(|status| status.to_string())? {
        match order.order {
            Some(Order::Callers(callers)) => wanted.send_modify(|wanted| wanted.members = callers.addresses),
            Some(Order::Call(call)) => {
                let (runners, reports) = (runners.clone(), reports.clone());
                // The invocation runs to its end even if the controller is lost.
                tokio::spawn(async move {
                    let result = Report::Result(invoke(&runners, call).await);
                    drop(reports.send(FunctionReport { report: Some(result) }).await);
                });
            }
            None => {}
        }
    }
    Ok(())
}

/// Returns when the stream has ended.
async fn report_environments(runners: Runners, reports: mpsc::Sender<FunctionReport>) -> Option<()> {
    let mut changes = runners.subscribe();
    loop {
        let all = FunctionEnvironments { task_ids: changes.borrow_and_update().keys().cloned().collect() };
        reports.send(FunctionReport { report: Some(Report::Environments(all)) }).await.ok()?;
        changes.changed().await.ok()?;
    }
}
