//! Says where listeners answer that can't have their own port. ELB's answers have no place for that, so whoever makes one with
//! Terraform or the AWS CLI reads it here.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use drydock_client::client::{Client, Kind};
use drydock_client::failure::Failure;
use drydock_explain::address::name_in;
use drydock_proto::control::DescribeEdgesRequest;
use futures_util::future::join_all;

use super::console::Console;

/// The time between two questions, each of which goes to all controllers.
const ASK_EVERY: Duration = Duration::from_secs(2);
/// How long a controller that is down is tried again.
const PATIENCE: Duration = Duration::from_millis(100);

/// What is remembered between two looks.
#[derive(Debug)]
pub struct Detours {
    /// Each controller is asked for its own edges. One controller would open new connections to ask the others.
    controllers: Vec<Client>,
    told: BTreeSet<String>,
    asked: Option<Instant>,
}

impl Detours {
    /// For the controllers with these API addresses.
    ///
    /// # Errors
    /// An address can't be used.
    pub fn new(addresses: &[String]) -> Result<Self, Failure> {
        let controllers = addresses.iter().map(|address| Ok(Client::new(address, true)?.patient(PATIENCE)));
        Ok(Self { controllers: controllers.collect::<Result<_, Failure>>()?, told: BTreeSet::new(), asked: None })
    }

    /// One look. What fails is tried again by a later one.
    pub async fn look(&mut self, console: &Console) {
        if self.asked.is_some_and(|asked| asked.elapsed() < ASK_EVERY) {
            return;
        }
        let asking = self.controllers.iter().map(|client| client.ask(Kind::Read, DescribeEdgesRequest { own: true }));
        let answers = join_all(asking).await;
        self.asked = Some(Instant::now());
        let places = answers.into_iter().flatten().flat_map(|answer| answer.edges).flat_map(|edge| edge.listeners);
        for place in places.filter(|place| {
            !place.reason.is_empty() || (!place.url.is_empty() && place.listener_arn.contains(":listener/"))
        }) {
            let owner = name_in(place.listener_arn.rsplit_once('/').map_or("", |(owner, _)| owner));
            let how = match (place.address.as_str(), place.url.as_str()) {
                ("", _) => format!("doesn't answer: {}", place.reason),
                (address, "") => format!("answers at {address}: {}", place.reason),
                (_, url) => format!("answers at {url}"),
            };
            let line = format!("a listener of load balancer {owner} {how}");
            if self.told.insert(line.clone()) {
                console.line(&line);
            }
        }
    }
}
