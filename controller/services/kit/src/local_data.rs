//! Names the applications' data that only agents' machines have, for the commands that would strand or omit that data.

use drydock_model::status::InstanceStatus;
use drydock_state::InstanceKey;

use crate::managed::Workload;
use crate::proto::state::RecordedResource;
use crate::{Scope, State};

/// The start of the names of EFS's file systems in the state.
const FILE_SYSTEMS: &str = "efs/file system/";
/// Names in one list. The list ends with the number of the others.
const NAMES_MAX: usize = 50;

/// The data that would be out of reach without these instances.
#[must_use]
pub fn only_on(state: &State, instances: &[InstanceKey]) -> Vec<String> {
    let is_registered =
        |key: &&InstanceKey| state.instance(**key).is_some_and(|row| row.status != InstanceStatus::Inactive);
    let is_there = |workload: &Workload| instances.iter().filter(is_registered).any(|key| workload.is_on(*key));
    let mut names = volumes(state, is_there);
    names.extend(state.file_systems_only_among(instances).iter().map(|id| format!("file system {id}")));
    abridged(names)
}

/// The data that a backup of the controllers lacks.
#[must_use]
pub fn all(state: &State) -> Vec<String> {
    let mut names = volumes(state, |_| true);
    for scope in state.scopes() {
        let records = state.names_of::<RecordedResource>(scope, FILE_SYSTEMS, |_| true);
        names.extend(records.iter().map(|record| describe(record, scope)));
    }
    abridged(names)
}

fn volumes(state: &State, is_wanted: impl Fn(&Workload) -> bool) -> Vec<String> {
    let mut names = Vec::new();
    for scope in state.scopes() {
        for workload in state.documents::<Workload>(scope, "") {
            if workload.has_local_data() && is_wanted(&workload) {
                names.push(describe(&workload.record, scope));
            }
        }
    }
    names
}

/// Turns `rds/database instance/shop` into `database instance shop (us-east-1)`.
fn describe(record: &str, scope: &Scope) -> String {
    let words: Vec<&str> = record.splitn(3, '/').skip(1).collect();
    format!("{} ({})", words.join(" "), scope.region)
}

fn abridged(mut names: Vec<String>) -> Vec<String> {
    if names.len() > NAMES_MAX {
        let rest = names.split_off(NAMES_MAX);
        names.push(format!("{} more", rest.len()));
    }
    names
}
