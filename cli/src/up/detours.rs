//! Says where listeners answer that can't have their own port. ELB's answers have no place for that, so whoever makes one with
//! Terraform or the AWS CLI reads it here.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use drydock_proto::control::DescribeEdgesRequest;
use drydock_words::address::name_in;

use super::console::Console;
use crate::client::{Client, Kind};

/// Between two questions, each of which goes to all controllers; and for so long the answer is waited for.
const ASK_EVERY: Duration = Duration::from_secs(2);

/// What is remembered between two looks.
#[derive(Debug, Default)]
pub struct Detours {
    told: BTreeSet<String>,
    asked: Option<Instant>,
}

impl Detours {
    /// One look. What fails is tried again by a later one.
    pub async fn look(&mut self, client: &Client, console: &Console) {
        if self.asked.is_some_and(|asked| asked.elapsed() < ASK_EVERY) {
            return;
        }
        let answer = client.patient(ASK_EVERY).ask(Kind::Read, DescribeEdgesRequest { own: false }).await;
        self.asked = Some(Instant::now());
        let places = answer.into_iter().flat_map(|answer| answer.edges).flat_map(|edge| edge.listeners);
        for place in places.filter(|place| !place.reason.is_empty()) {
            let owner = name_in(place.listener_arn.rsplit_once('/').map_or("", |(owner, _)| owner));
            let how = match place.address.as_str() {
                "" => "doesn't answer".to_owned(),
                address => format!("answers at {address}"),
            };
            let line = format!("a listener of load balancer {owner} {how}: {}", place.reason);
            if self.told.insert(line.clone()) {
                console.line(&line);
            }
        }
    }
}
