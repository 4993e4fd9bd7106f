//! The files of the audit trail: `audit.jsonl`, and the older `audit.1.jsonl`, `audit.2.jsonl` and so on.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use drydock_proto::control::LookupEventsRequest;
use serde::Deserialize;

use super::lines::Lines;
use crate::limits::{AUDIT_FILE_BYTES_MAX, AUDIT_FILES_MAX};

/// Files are read backwards in parts of this size.
const PART_BYTES: usize = 64 * 1_024;

/// The fields of a line that searches need.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Event {
    user_identity: Identity,
    resources: Vec<Resource>,
    #[serde(rename = "eventID")]
    event_id: String,
    additional_event_data: Details,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Identity {
    user_name: String,
}

#[derive(Debug, Deserialize)]
struct Resource {
    #[serde(rename = "ARN")]
    arn: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Details {
    time_ms: u64,
    log_index: Option<u64>,
}

#[derive(Debug)]
pub(super) struct Files {
    folder: PathBuf,
    /// The last entry of the log that the files had at the start. Entries up to it are being replayed.
    replayed: Option<u64>,
    has_failed: bool,
}

fn path(folder: &Path, age: usize) -> PathBuf {
    folder.join(if age == 0 { "audit.jsonl".to_owned() } else { format!("audit.{age}.jsonl") })
}

impl Files {
    pub(super) fn within(folder: &Path) -> Self {
        Self { folder: folder.to_owned(), replayed: None, has_failed: false }
    }

    pub(super) fn append(&mut self, events: &mut Lines) {
        let last_index =
            || newest_first(&self.folder).find_map(|line| parse(&line)?.additional_event_data.log_index).unwrap_or(0);
        let replayed = *self.replayed.get_or_insert_with(last_index);
        events.remove_entries_through(replayed);
        if events.count() == 0 {
            return;
        }
        let written = self.write(events.bytes());
        if let (false, Err(error)) = (std::mem::replace(&mut self.has_failed, written.is_err()), written) {
            tracing::error!(%error, "the audit trail can't be written");
        }
    }

    fn write(&self, bytes: &[u8]) -> io::Result<()> {
        let mut file = File::options().read(true).append(true).create(true).mode(0o600).open(path(&self.folder, 0))?;
        let (length, mut last) = (file.metadata()?.len(), *b"\n");
        file.read_at(&mut last, length.saturating_sub(1))?;
        // A crash or a full disk may have left half a line.
        if last != *b"\n" {
            file.write_all(b"\n")?;
        }
        file.write_all(bytes)?;
        if length < AUDIT_FILE_BYTES_MAX {
            return Ok(());
        }
        let moves = (1..AUDIT_FILES_MAX).rev().map(|age| (path(&self.folder, age - 1), path(&self.folder, age)));
        moves.filter(|(from, _)| from.exists()).try_for_each(|(from, to)| std::fs::rename(from, to))
    }
}

fn parse(line: &str) -> Option<Event> {
    serde_json::from_str(line).ok()
}

fn newest_first(folder: &Path) -> impl Iterator<Item = String> {
    (0..AUDIT_FILES_MAX).filter_map(|age| File::open(path(folder, age)).ok()).flat_map(|file| {
        let (mut end, mut rest) = (file.metadata().map_or(0, |metadata| metadata.len()), Vec::new());
        let parts = std::iter::from_fn(move || {
            let mut bytes = vec![0; usize::try_from(end).ok().filter(|end| *end > 0)?.min(PART_BYTES)];
            end -= bytes.len() as u64;
            file.read_exact_at(&mut bytes, end).ok()?;
            bytes.append(&mut rest);
            let first = if end == 0 { 0 } else { bytes.iter().position(|byte| *byte == b'\n').unwrap_or(0) };
            rest = bytes[..first].to_vec();
            Some(String::from_utf8_lossy(&bytes[first..]).lines().rev().map(str::to_owned).collect::<Vec<_>>())
        });
        parts.flatten()
    })
}

/// The newest lines that match. Blocks.
pub fn search(folder: &Path, wanted: &LookupEventsRequest, now_ms: u64) -> Vec<String> {
    let since = if wanted.max_age_seconds == 0 {
        0
    } else {
        now_ms.saturating_sub(wanted.max_age_seconds.saturating_mul(1_000))
    };
    let candidates = newest_first(folder).filter(|line| line.contains(&wanted.user) && line.contains(&wanted.resource));
    let recent = candidates
        .filter_map(|line| Some((parse(&line)?, line)))
        .take_while(|(event, _)| event.additional_event_data.time_ms >= since);
    let is_wanted = |arn: &str| {
        // A stack's ARN has a wildcard after the name.
        let mut starts = [arn, arn.trim_end_matches("/*")]
            .into_iter()
            .filter_map(|arn| arn.strip_suffix(wanted.resource.trim_start_matches('/')));
        starts.any(|rest| rest.is_empty() || rest.ends_with(['/', ':']))
    };
    let found = recent.filter(|(event, _)| {
        ["", &*event.user_identity.user_name].contains(&&*wanted.user)
            && (wanted.resource.is_empty() || event.resources.iter().any(|one| is_wanted(&one.arn)))
    });
    found.map(|(_, line)| line).take(wanted.limit as usize).collect()
}

/// The newest of several controllers' lines, each once, oldest first.
pub fn merge(lines: Vec<String>, limit: u32) -> Vec<String> {
    let keyed = lines
        .into_iter()
        .filter_map(|line| parse(&line).map(|event| ((event.additional_event_data.time_ms, event.event_id), line)));
    let all: BTreeMap<_, _> = keyed.collect();
    let older = all.len().saturating_sub(limit as usize);
    all.into_values().skip(older).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use drydock_proto::control::Origin;
    use drydock_proto::state::AuditedEnvelope;

    use super::*;
    use crate::audit::Facts;

    fn entries(indices: std::ops::RangeInclusive<u64>) -> Lines {
        let mut lines = Lines::default();
        for index in indices {
            let origin = Origin {
                action: "ecs:UpdateService".into(),
                resource: if index == 7 { "stack/web/*".into() } else { format!("service/é{}", index % 20) },
                ..Origin::default()
            };
            let request = AuditedEnvelope {
                now_ms: index * 1_000,
                caller: "arn:user/ann".into(),
                origin: Some(origin),
                ..Default::default()
            };
            lines.push(&request, Facts { id: index.into(), log_index: Some(index), ..Facts::default() });
        }
        lines
    }

    #[test]
    fn each_entry_is_found_once_after_a_crash_a_replay_and_a_new_file() {
        let folder = tempfile::tempdir().unwrap();
        let (folder, current) = (folder.path(), path(folder.path(), 0));
        let open = || File::options().append(true).open(&current).unwrap();
        Files::within(folder).append(&mut entries(1..=500));
        open().write_all(b"{\"eventVer").unwrap();
        let mut files = Files::within(folder);
        files.append(&mut entries(400..=900));
        let found = |user: &str, resource: &str, max_age_seconds, limit| {
            let wanted =
                LookupEventsRequest { user: user.into(), resource: resource.into(), max_age_seconds, limit, own: true };
            search(folder, &wanted, 900_000)
                .iter()
                .map(|line| parse(line).unwrap().additional_event_data.log_index.unwrap())
                .collect::<Vec<_>>()
        };
        assert_eq!(found("", "", 0, 10_000), (1..=900).rev().collect::<Vec<_>>());
        assert_eq!(found("ann", "é1", 45, 10), [881, 861]);
        assert_eq!(found("", "web", 0, 10), [7]);
        assert!(found("an", "", 0, 10).is_empty());
        open().set_len(AUDIT_FILE_BYTES_MAX).unwrap();
        (901..=902).for_each(|index| files.append(&mut entries(index..=index)));
        assert_eq!(std::fs::read_to_string(&current).unwrap().lines().count(), 1);
        assert_eq!(found("", "", 0, 2), [902, 901]);
    }
}
