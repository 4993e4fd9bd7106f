//! Archives: the controllers' copies of dumps, which outlive the machine that made them.
//!
//! The agent uploads a dump before an otherwise empty task starts, and downloads it before a restored server starts. Transfers thereby
//! share the retries, deadlines and permissions of tasks. Each part enters the log by itself, because controllers soon remove a blob
//! to which the state doesn't refer.

use std::collections::BTreeSet;

use drydock_model::managed::{CLUSTER, DUMP_BYTES_MAX, DUMPS_CAPABILITY};
use drydock_state::Answer;
use drydock_state::row::{InstanceRow, TaskRow};
use prost::Message as _;

use super::{Workload, is_simulated};
use crate::Origin::Gap;
pub use crate::proto::state::{Archive, ArchivePart as Part};
use crate::proto::state::{ArchiveAppend, ManagedId};
use crate::{Apply, AwsError, Call, Integration, Outcome, SCHEMA_KEPT_DATA, Scope, State};

/// The log's name for the write that adds a part.
pub(super) const APPEND: &str = "/drydock.managed/AppendArchive";

/// Tells the controllers which blobs the archives need.
pub(super) struct Archives;

impl Integration for Archives {
    fn blobs(&self, state: &State) -> Vec<String> {
        let workloads = state.scopes().flat_map(|scope| state.documents::<Workload>(scope, ""));
        let parts = workloads.filter_map(|workload| workload.archive).flat_map(|archive| archive.parts);
        parts.map(|part| part.digest).collect()
    }

    fn users_of_blobs(&self, state: &State, digests: &BTreeSet<String>) -> Vec<String> {
        let has_one = |archive: &Archive| archive.parts.iter().any(|part| digests.contains(&part.digest));
        let workloads = state.scopes().flat_map(|scope| state.documents_from::<Workload>(scope, "", ""));
        let users = workloads.filter(|(_, workload)| workload.archive.as_ref().is_some_and(has_one));
        users.map(|(name, _)| format!("the snapshot {name}")).collect()
    }
}

/// The archive that a live managed task uploads or restores, and the archive's region.
#[must_use]
pub fn of_task<'a>(state: &'a State, task: &TaskRow) -> Option<(&'a Scope, Archive)> {
    if *task.definition.family != *CLUSTER || task.is_stopped() {
        return None;
    }
    let scope = state.scope(task.definition.scope)?;
    let workload: Workload = state.document(scope, &task.group)?;
    Some((scope, workload.archive?))
}

/// The write that adds a part to the archive that a task uploads. `offset` is where the part begins in the dump.
#[must_use]
pub fn append_call(task: &TaskRow, offset: u64, part: Part, is_last: bool) -> Call {
    let request = ArchiveAppend {
        workload: task.group.to_string(),
        task: Some(ManagedId::new(task.key.cluster, task.key.id)),
        offset,
        part: Some(part),
        is_last,
    };
    Call { operation: APPEND.to_owned(), request: request.encode_to_vec() }
}

pub(super) fn append(apply: &mut Apply<'_>, request: &[u8]) -> Answer {
    let request =
        ArchiveAppend::decode(request).map_err(|_| AwsError::client(Gap, "The part of the dump is malformed."))?;
    let is_uploader =
        |workload: &Workload| workload.chore_run.as_ref().is_some_and(|run| run.is_upload && run.task == request.task);
    let workload = apply.state.document::<Workload>(apply.scope, &request.workload).filter(is_uploader);
    let mut workload = workload.ok_or_else(|| AwsError::client(Gap, "The task no longer uploads a dump."))?;
    let archive = workload.archive.get_or_insert_default();
    if archive.is_complete || archive.size() != request.offset {
        return Err(AwsError::client(Gap, "The part doesn't continue the dump.").into());
    }
    archive.parts.extend(request.part);
    if archive.size() > DUMP_BYTES_MAX {
        return Err(AwsError::client(Gap, format!("A dump can have at most {DUMP_BYTES_MAX} bytes.")).into());
    }
    archive.is_complete = request.is_last;
    workload.note_success();
    apply.put_document(apply.scope, &request.workload, &workload);
    Ok(Outcome::Done)
}

/// Simulated hosts only pretend to transfer dumps, so any release will do for them.
fn transfers_dumps(host: &InstanceRow) -> bool {
    is_simulated(host) || host.info.attributes.contains_key(DUMPS_CAPABILITY)
}

impl Archive {
    fn size(&self) -> u64 {
        self.parts.iter().fold(0, |size, part| size.saturating_add(part.size))
    }

    /// Whether a host can restore the dump. A simulated host would report success without any of the data.
    pub(super) fn suits(&self, host: &InstanceRow) -> bool {
        transfers_dumps(host) && is_simulated(host) == self.is_simulated
    }
}

impl Workload {
    /// Whether the workload is a dump that the controllers have in full.
    #[must_use]
    pub fn is_archived(&self) -> bool {
        self.server.is_none() && self.archive.as_ref().is_some_and(|archive| archive.is_complete)
    }

    /// Whether the workload is a finished dump that only its host has.
    #[must_use]
    pub fn is_local_dump(&self) -> bool {
        self.server.is_none() && self.is_initialized && !self.is_deleted && !self.is_archived()
    }

    /// Whether the controllers and the workload's host can archive dumps.
    #[must_use]
    pub fn can_archive(&self, state: &State) -> bool {
        state.schema() >= SCHEMA_KEPT_DATA && self.instance(state).is_some_and(|host| transfers_dumps(host))
    }

    /// Has a new server load a dump: on any host if the dump is archived, and otherwise on the dump's host.
    pub fn restore_from(&mut self, dump: Self) {
        if dump.is_archived() {
            // Inside the server's own volume, an unfinished download is removed together with the server.
            self.source = format!("{}/source", self.volume);
            self.archive = dump.archive;
        } else {
            self.host = dump.host;
            self.source = dump.volume;
        }
        self.image = dump.image;
    }

    /// Whether a server is being restored from the workload's volume.
    #[must_use]
    pub fn is_being_read(&self, state: &State, scope: &Scope) -> bool {
        let is_reader = |server: &Self| server.source == self.volume;
        !self.volume.is_empty() && !state.names_of(scope, "", is_reader).is_empty()
    }
}
