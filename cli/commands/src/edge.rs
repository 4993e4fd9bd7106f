//! `drydock edge list`: where the listeners of load balancers answer. (Without a verb the command *is* an edge: see
//! `drydock_cli::processes`.)

use std::time::{Duration, Instant};

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Table;
use drydock_proto::control::{DescribeEdgesRequest, Edge};

/// Edges have opened a new listener within this; else nothing is said of where it answers.
pub(super) const OPENED_MAX: Duration = Duration::from_secs(3);
/// How often they are asked meanwhile.
const POLL: Duration = Duration::from_millis(50);

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Lists the edges, with the address of each listener.
    #[command(visible_alias = "ls")]
    List,
    /// Prints the root certificate that clients need to trust load balancers, as with `curl --cacert`.
    RootCertificate,
}

/// Runs the verb.
///
/// # Errors
/// Those of the call.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    let answer = context.client.ask(Kind::Read, DescribeEdgesRequest { own: false }).await?;
    match verb {
        Verb::List => context.screen.answer(&answer, || table(&answer.edges)),
        Verb::RootCertificate if answer.root_certificate.is_empty() => {
            Err(Failure::Partly("there is none yet: the first certificate or HTTPS listener makes it".to_owned()))
        }
        Verb::RootCertificate => context.screen.text(&answer.root_certificate),
    }
}

/// Says where a listener doesn't answer at its own port, and why. It is there all the same if nobody can say.
pub(super) async fn note_detours(context: &Context, listener_arn: &str, patience: Duration) {
    let until = Instant::now() + patience;
    let edges = loop {
        let asked = context.client.ask(Kind::Read, DescribeEdgesRequest { own: false }).await;
        let edges = asked.map(|answer| answer.edges).unwrap_or_default();
        let has_it = |edge: &Edge| edge.listeners.iter().any(|place| place.listener_arn == listener_arn);
        if edges.iter().all(has_it) || Instant::now() > until {
            break edges;
        }
        tokio::time::sleep(POLL).await;
    };
    for edge in &edges {
        for place in edge.listeners.iter().filter(|place| place.listener_arn == listener_arn) {
            if !place.url.is_empty() && !place.address.is_empty() {
                context.screen.note(&format!("on the published port it answers at {}", place.url));
            } else if !place.reason.is_empty() {
                let at =
                    if place.address.is_empty() { String::new() } else { format!(" it answers at {}", place.address) };
                context.screen.note(&format!("on {}{at}: {}", edge.machine, place.reason));
            }
        }
    }
}

/// A row for each listener; an edge without one has its own.
fn table(edges: &[Edge]) -> Table {
    let mut table =
        Table::new(&["LISTENER", "ADDRESS", "MACHINE", "CONTROLLER", "NOTE"]).spare(&["CONTROLLER", "MACHINE"]);
    for edge in edges {
        let row = |listener: &str, address: &str, note: &str| {
            [listener, address, &edge.machine, &edge.controller, note].map(str::to_owned)
        };
        if edge.listeners.is_empty() {
            table.row(row("-", "-", "there are no listeners"));
        }
        for place in &edge.listeners {
            // `app/web/50dc6c495c0c9188/f2f7dc8efc522ab2`: what differs.
            let (_, name) = place.listener_arn.split_once(":listener/").unwrap_or(("", &place.listener_arn));
            let address = match (&*place.address, &*place.url) {
                ("", _) => "-",
                (address, "") => address,
                (_, url) => url,
            };
            table.row(row(name, address, &place.reason));
        }
    }
    table
}
