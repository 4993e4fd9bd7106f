//! Whether each voter makes progress. One response can't tell a busy controller from a stuck one, so `status` asks until it knows.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use drydock_client::context::Context;
use drydock_client::control;
use drydock_client::failure::Failure;
use drydock_controller::limits::STALL_MIN;
use drydock_proto::control::{Controller, ControllerRole, StatusResponse};

/// A voter that hasn't caught up by then is reported. A controller with a hung disk has said so itself before.
const PATIENCE: Duration = STALL_MIN.saturating_add(Duration::from_secs(1));
const PAUSE: Duration = Duration::from_millis(100);

/// The status of the control plane, in which every voter that makes no progress has a trouble.
pub(crate) async fn status(context: &Context) -> Result<StatusResponse, Failure> {
    let mut status = control::status(context).await?;
    let mut progress = Progress::from(&status);
    let deadline = Instant::now() + PATIENCE;
    while progress.is_undecided(&status) && Instant::now() < deadline {
        tokio::time::sleep(PAUSE).await;
        status = control::status(context).await?;
    }
    progress.report(&mut status);
    Ok(status)
}

struct Progress {
    /// The newest committed entry at the start. A fixed goal lets a follower catch up however many writes arrive.
    goal: u64,
    /// The voters that haven't shown progress yet.
    doubtful: BTreeSet<u64>,
}

impl From<&StatusResponse> for Progress {
    fn from(status: &StatusResponse) -> Self {
        let voters = status.controllers.iter().filter(|controller| controller.votes);
        Self {
            goal: voters.clone().map(|voter| voter.commit_index).fold(0, u64::max),
            doubtful: voters.map(|voter| voter.id).collect(),
        }
    }
}

impl Progress {
    /// Takes note of a response, and returns whether another one is needed.
    fn is_undecided(&mut self, status: &StatusResponse) -> bool {
        // Nobody can make progress without a leader, and that is reported by itself.
        let has_leader = status.controllers.iter().any(|member| member.id == status.leader_id && member.reachable);
        let doubtful = status.controllers.iter().filter(|voter| has_leader && self.doubt(voter).is_some());
        self.doubtful = doubtful.map(|voter| voter.id).collect();
        !self.doubtful.is_empty()
    }

    fn doubt(&self, voter: &Controller) -> Option<String> {
        if !self.doubtful.contains(&voter.id) || !voter.reachable || !voter.trouble.is_empty() {
            None
        } else if voter.role() == ControllerRole::Candidate {
            Some("makes no progress, because it doesn't hear from the leader".to_owned())
        } else if voter.applied_index < self.goal {
            Some(format!("hasn't caught up: it has applied {} of {} entries", voter.applied_index, self.goal))
        } else {
            voter.checking_disk.then(|| "hasn't finished a test write to its disk".to_owned())
        }
    }

    fn report(&self, status: &mut StatusResponse) {
        for voter in &mut status.controllers {
            if let Some(doubt) = self.doubt(voter) {
                voter.trouble = doubt;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Controller, ControllerRole, Progress, StatusResponse};

    fn follower(index: u64) -> Controller {
        Controller {
            id: 2,
            votes: true,
            reachable: true,
            commit_index: index,
            applied_index: index,
            ..Controller::default()
        }
    }

    fn beside_leader_at(index: u64, other: Controller) -> StatusResponse {
        StatusResponse {
            leader_id: 1,
            controllers: vec![Controller { id: 1, ..follower(index) }, other],
            ..StatusResponse::default()
        }
    }

    #[test]
    fn a_follower_only_has_to_reach_the_entry_of_the_first_response_once() {
        let mut progress = Progress::from(&beside_leader_at(10, follower(8)));
        assert!(progress.is_undecided(&beside_leader_at(20, follower(9))));
        assert!(!progress.is_undecided(&beside_leader_at(30, follower(10))));
        assert!(!progress.is_undecided(&beside_leader_at(40, Controller { checking_disk: true, ..follower(10) })));
    }

    #[test]
    fn a_voter_that_stays_in_doubt_is_reported_with_the_reason() {
        for (voter, reason) in [
            (follower(9), "applied 9 of 10 entries"),
            (Controller { checking_disk: true, ..follower(10) }, "test write"),
            (Controller { role: ControllerRole::Candidate.into(), ..follower(10) }, "hear from the leader"),
        ] {
            let mut status = beside_leader_at(10, voter);
            let mut progress = Progress::from(&status);
            assert!(progress.is_undecided(&status));
            progress.report(&mut status);
            assert_eq!(status.controllers[0].trouble, "");
            assert!(status.controllers[1].trouble.contains(reason), "{status:?}");
        }
    }

    #[test]
    fn neither_learners_nor_known_problems_are_waited_for() {
        for status in [
            beside_leader_at(10, Controller { votes: false, ..follower(0) }),
            beside_leader_at(10, Controller { reachable: false, ..follower(0) }),
            beside_leader_at(10, Controller { trouble: "has a full disk".to_owned(), ..follower(0) }),
            StatusResponse { leader_id: 0, ..beside_leader_at(10, follower(0)) },
        ] {
            assert!(!Progress::from(&status).is_undecided(&status), "{status:?}");
        }
    }
}
