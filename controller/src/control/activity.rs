//! What `drydock dev` reports of its builds and outdated tasks. The leader keeps it in memory, because it changes with each line of a build.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use drydock_proto::control::{LocalActivities, LocalActivity};
use drydock_service_io::holds;
use drydock_state::State;

use crate::core::Core;

/// The leader's methods.
pub(crate) const REPORT: &str = "ReportLocalActivity";
pub(crate) const LIST: &str = "ListLocalActivities";
/// A larger report is refused.
pub(crate) const REPORT_BYTES_MAX: usize = 1_024 * 1_024;
/// Further held senders are left out.
const HELD_MAX: usize = 20;

/// The latest report of each project, with its time. The limit on projects bounds them.
#[derive(Default)]
pub(crate) struct Activities(Mutex<BTreeMap<String, (LocalActivity, Instant)>>);

impl Activities {
    pub(crate) fn report(&self, activity: LocalActivity, state: &State) {
        let mut reports = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        reports.insert(activity.project.clone(), (activity, Instant::now()));
        forget_removed(&mut reports, state);
    }

    pub(crate) fn last_report(&self, project: &str) -> Option<Instant> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(project).map(|(_, time)| *time)
    }

    fn list(&self, state: &State) -> Vec<LocalActivity> {
        let mut reports = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        forget_removed(&mut reports, state);
        let with_age = |(activity, time): &(LocalActivity, Instant)| LocalActivity {
            age_ms: u64::try_from(time.elapsed().as_millis()).unwrap_or(u64::MAX),
            ..activity.clone()
        };
        reports.values().map(with_age).collect()
    }
}

fn forget_removed<T>(reports: &mut BTreeMap<String, T>, state: &State) {
    let projects = state.local_projects();
    reports.retain(|name, _| projects.iter().any(|project| project.name == *name));
}

impl Core {
    pub(crate) fn local_activities_here(&self) -> LocalActivities {
        let mut held = holds::list(self);
        held.truncate(HELD_MAX);
        LocalActivities { activities: self.activities.list(&self.view.now().state), held }
    }
}
