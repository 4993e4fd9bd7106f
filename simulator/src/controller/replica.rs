//! How the controller does what its consensus core wants: messages, its disk, snapshots.

use std::sync::mpsc::channel;

use drydock_consensus::SnapshotMeta;
use drydock_consensus::core::{Effects, Input, LogRead, MakeSnapshot, PeerMessage, Work};
use drydock_consensus::log_store::{LogStore, StoreError, WriteBatch};
use drydock_consensus::snapshot::give_way;
use drydock_leader::Moment;
use drydock_state::Outcome;

use super::file::Chunks;
use super::{Controller, Out, SnapshotFile};
use crate::bugs::Bug;

impl Controller {
    /// The sync returned. An error is the disk's: the process must end. Gives what else went wrong, which nothing may.
    pub(crate) fn synced(&mut self, now: Moment) -> Result<Option<String>, String> {
        self.turn_at = now;
        match self.store.sync() {
            Ok(()) => {}
            // What wasn't written is gone, and the next sync says nothing of it.
            Err(_) if self.bug == Some(Bug::SyncErrorIgnored) => self.disk.crash(0),
            Err(error) => return Err(error.to_string()),
        }
        let held = std::mem::take(&mut self.held);
        self.send(held);
        let Some(batch) = self.writing.take() else { return Ok(None) };
        Ok(self.finish(Some(batch)).err())
    }

    pub(super) fn raft(&mut self) -> Result<(), String> {
        while self.writing.is_none() {
            let Some(core) = &mut self.core else { return Ok(()) };
            for input in std::mem::take(&mut self.inbox) {
                core.handle(input).map_err(|fatal| fatal.to_string())?;
            }
            core.tick(std::mem::take(&mut self.ticks));
            let Some(work) = core.ready().map_err(|fatal| fatal.to_string())? else { return Ok(()) };
            self.work(work)?;
            if !self.tells {
                // No version of the state is kept for longer than need be: a log that is read again has very many.
                self.catch_up();
            }
        }
        Ok(())
    }

    fn work(&mut self, work: Work<Outcome>) -> Result<(), String> {
        let Work { effects, reads, install, write } = work;
        self.perform(effects)?;
        for LogRead { id, low, high, max_bytes } in reads {
            let entries = match self.store.read(low, high, max_bytes) {
                Err(StoreError::Gone { .. }) => Vec::new(),
                other => other.map_err(|error| error.to_string())?,
            };
            self.answers.push(Input::LogRead { id, entries });
        }
        if let Some(meta) = install {
            let file = self.files.get(&(meta.term, meta.index)).ok_or("no such snapshot file")?;
            let mut chunks = file.1.read();
            let Some(core) = &mut self.core else { return Ok(()) };
            core.install(&mut chunks).map_err(|fatal| fatal.to_string())?;
        }
        let Some(batch) = write else { return self.finish(None) };
        if self.bug == Some(Bug::OldEntriesKept) {
            let last = self.disk.last().0;
            let mut kept = batch.clone();
            kept.entries.retain(|entry| entry.index > last);
            self.store.append(&kept).map_err(|error| error.to_string())?;
        } else {
            self.store.append(&batch).map_err(|error| error.to_string())?;
        }
        self.out.push(Out::Sync);
        let early = match self.bug {
            Some(Bug::AcknowledgeBeforeSync | Bug::AppliedBeforeSynced) => true,
            Some(Bug::VoteBeforeSync) => batch.entries.is_empty(),
            _ => false,
        };
        if early {
            return self.finish(Some(batch));
        }
        self.writing = Some(batch);
        Ok(())
    }

    fn send(&mut self, mut messages: Vec<PeerMessage>) {
        if self.bug == Some(Bug::AppliedBeforeSynced) && self.disk.unsynced() > 0 {
            return self.held.append(&mut messages);
        }
        for message in messages {
            if self.tells
                && let Err(why) = self.promises.said(&message, &self.disk)
            {
                self.out.push(Out::Finding(why));
            }
            self.out.push(Out::Peer(message));
        }
    }

    fn finish(&mut self, written: Option<WriteBatch>) -> Result<(), String> {
        let Some(core) = &mut self.core else { return Ok(()) };
        let effects = core.persisted(written).map_err(|fatal| fatal.to_string())?;
        self.inbox.append(&mut self.answers);
        self.perform(effects)
    }

    fn perform(&mut self, effects: Effects<Outcome>) -> Result<(), String> {
        self.send(effects.messages);
        self.out.extend(effects.fetch.map(|(from, meta)| Out::Fetch(from, meta)));
        if let Some(make) = effects.make_snapshot {
            self.make_snapshot(make);
        }
        if let Some(meta) = effects.retain {
            self.files.retain(|key, _| *key >= (meta.term, meta.index));
        }
        for resolved in effects.resolved {
            self.resolve(resolved);
        }
        Ok(())
    }

    /// Begins to write a snapshot: for a crowd on a thread of its own, as real controllers do.
    #[allow(clippy::disallowed_methods, reason = "when the file is asked for doesn't depend on when it is written")]
    fn make_snapshot(&mut self, make: MakeSnapshot) {
        let (tell, told) = channel();
        // Nobody listens once the process has ended.
        let in_file = !self.tells;
        let write = move || drop(tell.send(write_out(make, in_file)));
        if self.tells {
            write();
        } else {
            std::thread::spawn(move || {
                give_way();
                write();
            });
        }
        self.writes_file = Some(told);
        self.out.push(Out::SnapshotMade);
    }

    /// The snapshot is on the disk.
    pub(crate) fn snapshot_made(&mut self) -> Result<(), String> {
        let Some(file) = self.writes_file.take().and_then(|told| told.recv().ok()) else { return Ok(()) };
        let (meta, chunks) = file?;
        self.files.insert((meta.term, meta.index), (meta.clone(), chunks));
        self.input(Input::SnapshotMade(meta));
        Ok(())
    }
}

fn write_out(mut make: MakeSnapshot, in_file: bool) -> Result<SnapshotFile, String> {
    let words = |chunk: &Vec<u8>| {
        let (words, rest) = chunk.as_chunks::<4>();
        let words = words.iter().fold(0_u32, |digest, word| digest.rotate_left(5) ^ u32::from_le_bytes(*word));
        rest.iter().fold(words, |digest, byte| digest.rotate_left(5) ^ u32::from(*byte))
    };
    let (mut digest, mut size) = (0_u32, 1_u64);
    let chunks = Chunks::write(in_file, || {
        let chunk = make.source.next_chunk().map_err(|halt| halt.to_string())?;
        if let Some(chunk) = &chunk {
            digest = digest.rotate_left(5) ^ words(chunk);
            size += u64::try_from(chunk.len()).unwrap_or(u64::MAX);
        }
        Ok(chunk)
    })?;
    Ok((
        SnapshotMeta { index: make.index, term: make.term, size, digest, membership: make.membership, is_local: false },
        chunks,
    ))
}
