//! What edges say of targets that are no tasks. It is noted in the log, so that every controller can tell how they are.

use drydock_consensus::Role;
use drydock_elb::routing;
use drydock_proto::edge::Checked;
use drydock_state::Outcome;

use crate::Host;
use crate::host::answers::unexpected;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::leadership::Leadership;

/// Who notes it, for the record of the log.
const CALLER: &str = "edge";
/// Targets of one entry of the log, which has room for three times as many.
const TARGETS_MAX: usize = 500;

/// Notes as the leader what is new of a report.
///
/// # Errors
/// This controller doesn't lead; or the log has no room at present.
pub(super) async fn note_checked(host: &dyn Host, report: Checked) -> Result<(), ApiError> {
    let Leadership { role, .. } = host.leadership();
    if role != Role::Leader {
        return Err(ApiError::Unavailable("this controller doesn't lead".to_owned()));
    }
    let news = routing::news(&host.view().now().state, report);
    for targets in news.chunks(TARGETS_MAX) {
        let command = routing::checked(&Checked { targets: targets.to_vec() });
        match host.propose(Caller::named(host.home().clone(), CALLER.to_owned()), command).await? {
            Outcome::Answered(_) => {}
            _ => return Err(unexpected("Checked")),
        }
    }
    Ok(())
}
