//! Ends the deployment of a project whose `drydock dev` has gone, because nothing is enforced while a project deploys.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use drydock_access::local_projects::write_for;
use drydock_proto::control::LocalProject;

use crate::core::Core;

/// `drydock dev` reports every 5 seconds. Its deployment is ended after a silence of this length.
const SILENCE_MAX: Duration = Duration::from_secs(20);
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// When this leader first saw each project deploying. A new leader has heard no report yet, and an old report says nothing about a
/// later deployment.
#[derive(Default)]
struct Deployments(BTreeMap<String, Instant>);

impl Deployments {
    /// The projects whose deployments are abandoned, as they must be stored.
    fn end_silent(
        &mut self,
        mut projects: Vec<LocalProject>,
        last_report: impl Fn(&str) -> Option<Instant>,
        now: Instant,
    ) -> Vec<LocalProject> {
        projects.retain(|project| project.is_deploying);
        self.0.retain(|name, _| projects.iter().any(|project| project.name == *name));
        projects.retain(|project| {
            let first_seen = *self.0.entry(project.name.clone()).or_insert(now);
            now.duration_since(last_report(&project.name).map_or(first_seen, |report| report.max(first_seen)))
                > SILENCE_MAX
        });
        projects.into_iter().map(|project| LocalProject { is_deploying: false, ..project }).collect()
    }
}

/// Runs for as long as this controller leads.
pub(super) async fn watch(core: Arc<Core>) {
    let mut deployments = Deployments::default();
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let projects = core.view.now().state.local_projects();
        for project in deployments.end_silent(projects, |name| core.activities.last_report(name), Instant::now()) {
            // This could undo a write of the same moment, but only a command that has gone silent writes its project.
            if let Err(error) = Box::pin(core.membership::<_, u64>(write_for(&project), &project)).await {
                tracing::warn!(project = project.name, %error, "an abandoned deployment couldn't be ended, and is tried again");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deployment_ends_only_after_a_silence_that_this_leader_has_witnessed() {
        let (start, mut deployments) = (Instant::now(), Deployments::default());
        let at = |seconds| start + Duration::from_secs(seconds);
        // Whether it deploys, its last report, the time, and whether it is ended.
        for step @ (is_deploying, report, now, is_ended) in [
            (true, None, 100, false),
            (true, None, 120, false),
            (true, Some(110), 130, false),
            (true, Some(110), 131, true),
            (false, Some(110), 200, false),
            (true, Some(110), 300, false),
            (true, None, 321, true),
        ] {
            let project = LocalProject { name: "shop".into(), is_set_up: true, is_deploying, ..Default::default() };
            let expected = Vec::from_iter(is_ended.then(|| LocalProject { is_deploying: false, ..project.clone() }));
            assert_eq!(deployments.end_silent(vec![project], |_| report.map(at), at(now)), expected, "{step:?}");
        }
    }
}
