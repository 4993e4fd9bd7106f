//! What edges say of targets that are no tasks. It is noted in the log, so that every controller can tell how they are.

use drydock_consensus::Role;
use drydock_elb::routing;
use drydock_proto::edge::Checked;
use drydock_state::Outcome;

use crate::api::errors::ApiError;
use crate::core::Core;
use crate::leadership::Leadership;
use crate::write::unexpected;

/// Who notes it, for the record of the log.
const CALLER: &str = "edge";
/// Targets of one entry of the log, which has room for three times as many.
const TARGETS_MAX: usize = 500;

impl Core {
    /// Notes as the leader what is new of a report.
    ///
    /// # Errors
    /// This controller doesn't lead; or the log has no room at present.
    pub(crate) async fn note_checked(&self, report: Checked) -> Result<(), ApiError> {
        let Leadership { role, term, .. } = self.leaderships.now();
        if role != Role::Leader {
            return Err(ApiError::Unavailable("this controller doesn't lead".to_owned()));
        }
        let news = routing::news(&self.view.now().state, report);
        for targets in news.chunks(TARGETS_MAX) {
            let command = routing::checked(&Checked { targets: targets.to_vec() });
            match self.propose(self.stamp(term), CALLER, command).await?.outcome {
                Outcome::Answered(_) => {}
                _ => return Err(unexpected("Checked")),
            }
        }
        Ok(())
    }
}
