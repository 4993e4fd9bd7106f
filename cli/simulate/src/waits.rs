//! What each deployment waited for: the deciders' explanations, looked at while it was under way, as stretches of time.

use std::collections::BTreeMap;

use drydock_explain::failure::failure_text;
use drydock_explain::waits::wait_line;
use drydock_proto::control::{ExplainServiceRequest, TaskFailure, WaitKind};
use drydock_rehearsal::units::Span;
use drydock_rehearsal::{CLUSTER, Look, scope};
use serde::Serialize;

/// What a deployment waited for, of one kind.
#[derive(Debug, Clone, Serialize)]
pub(super) struct WaitedFor {
    /// Whose.
    pub service: String,
    /// Which deployment: 1 is that of the service's creation.
    pub deployment: u64,
    /// `HEALTHY`, `PLACEMENT` …
    pub kind: String,
    /// In words, as when it was first seen.
    pub text: String,
    /// From when until when, in milliseconds.
    pub stretches: Vec<(Span, Span)>,
}

/// How the last task of a deployment failed that did, in words, by service and deployment.
pub(super) type Failures = BTreeMap<(String, u64), String>;

/// All that was seen so far.
#[derive(Debug, Default)]
pub(super) struct Waits {
    failures: Failures,
    all: BTreeMap<(String, u64, WaitOrder), WaitedFor>,
    /// The looks at each deployment: its last, and the one before.
    last: BTreeMap<(String, u64), Span>,
}

/// The order of the kinds is that of their numbers.
type WaitOrder = i32;

impl Waits {
    /// Looks at a service whose deployment is under way.
    pub(super) fn look(&mut self, look: &Look<'_>) {
        let service = look.service.name.to_string();
        let request = ExplainServiceRequest { cluster: CLUSTER.to_owned(), service: service.clone(), skip_check: true };
        let Ok(answer) = drydock_controller::explain::of_service(look.state, &scope(), look.now_ms, &request) else {
            return;
        };
        let id = answer.deployment.as_ref().map(|deployment| deployment.id.as_str());
        let ours = |failure: &&TaskFailure| failure.task.as_ref().and_then(|task| task.started_by.as_deref()) == id;
        if let Some(failure) = answer.last_failure.as_ref().filter(ours) {
            self.failures.insert((service.clone(), look.deployment), failure_text(failure));
        }
        let before = self.last.insert((service.clone(), look.deployment), look.at);
        for wait in &answer.waits {
            let found = self.all.entry((service.clone(), look.deployment, wait.kind)).or_insert_with(|| WaitedFor {
                service: service.clone(),
                deployment: look.deployment,
                kind: kind(wait.kind()),
                text: wait_line(wait, answer.now.as_ref()),
                stretches: Vec::new(),
            });
            match found.stretches.last_mut() {
                Some((_, until)) if *until == look.at => {}
                Some((_, until)) if Some(*until) == before => *until = look.at,
                _ => found.stretches.push((look.at, look.at)),
            }
        }
    }

    /// What was waited for by service, deployment and kind; and how tasks failed.
    #[must_use]
    pub(super) fn into_all(self) -> (Vec<WaitedFor>, Failures) {
        (self.all.into_values().collect(), self.failures)
    }
}

fn kind(kind: WaitKind) -> String {
    kind.as_str_name().trim_start_matches("WAIT_KIND_").to_owned()
}
