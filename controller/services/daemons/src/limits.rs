//! The bounds and the waits of daemons.

use drydock_kit::Millis;

/// Daemons of a cluster. CreateDaemon refuses more.
pub(crate) const DAEMONS_MAX: usize = 100;
/// Capacity providers of a daemon. More are refused.
pub(crate) const PROVIDERS_MAX: usize = 20;
/// Alarms of a deployment. More are refused.
pub(crate) const ALARMS_MAX: usize = 100;
/// Revisions of a family of daemon task definitions. More are refused.
pub(crate) const REVISIONS_MAX: i32 = 1_000_000;
/// Characters of a client token. A longer token is refused.
pub(crate) const TOKEN_CHARS_MAX: usize = 36;
/// Deployments of a daemon that are kept, including the latest. The oldest is removed first.
pub(crate) const DEPLOYMENTS_KEPT_MAX: usize = 50;
/// Source revisions that a deployment shows. Instances with further revisions are replaced all the same.
pub(crate) const SOURCES_SHOWN_MAX: usize = 10;
/// ARNs in a Describe request. More are refused.
pub(crate) const DESCRIBED_MAX: usize = 20;
/// Items of a page. A larger `maxResults` is refused.
pub(crate) const PAGE_MAX: usize = 100;
/// Items of a page of deployments, if the request has no `maxResults`.
pub(crate) const DEPLOYMENTS_PAGE: usize = 20;
/// Instances that a deployment replaces at once, whatever its `drainPercent`.
pub(crate) const BATCH_MAX: usize = 500;
/// Instances in each list of a step. The next step takes the rest.
pub(crate) const STEP_INSTANCES_MAX: usize = 100;
/// Characters of the reason for a task's failure. The rest is cut off.
pub(crate) const REASON_CHARS_MAX: usize = 500;
/// Failing daemons that `status` names in a region.
pub(crate) const PROBLEMS_MAX: usize = 10;

/// The wait between two looks at a daemon's instances. Fast timings shorten it down to [`POLL_MIN_MS`].
pub(crate) const POLL_MS: Millis = 1_000;
pub(crate) const POLL_MIN_MS: Millis = 200;
/// Each instance lengthens that wait, so that a daemon takes a bounded share of the leader's time.
pub(crate) const POLL_PER_INSTANCE_MS: Millis = 2;
/// The wait between two checks of whether a deleted definition is still in use.
pub(crate) const DEFINITION_POLL_MS: Millis = 5_000;
/// With AWS's delays, the least time for which a deleted definition is DELETE_IN_PROGRESS. Fast timings shorten it.
pub(crate) const DEFINITION_DELETION_MS: Millis = 300_000;
/// With AWS's delays, the least duration of a deployment. Fast timings don't shorten it, because a client must be able to see it.
pub(crate) const DEPLOYMENT_MIN_MS: Millis = 5_000;
