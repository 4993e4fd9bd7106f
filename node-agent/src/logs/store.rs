//! The log streams that this agent keeps, on disk: bounded by stream and in all, the oldest events dropped first. They
//! stay after their containers are removed, and over restarts. Touches its own folder alone.
//!
//! Its calls wait for the disk: from async code they belong into `spawn_blocking`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use drydock_engine::limits::Millis;
use drydock_proto::agent::{LogProgress, StoredLogEvent};
use tokio::sync::Notify;

use super::stream::{About, Stream};

/// Streams that are kept at most; the one whose last event is the oldest goes first.
const STREAMS_MAX: usize = 20_000;

/// A group's ARN and a stream's name.
pub(crate) type Name = (String, String);

/// How much is kept.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bounds {
    /// Bytes of one stream.
    pub(crate) stream: u64,
    /// Bytes in all.
    pub(crate) total: u64,
}

/// All streams.
#[derive(Debug)]
pub(crate) struct Store {
    folder: PathBuf,
    bounds: Bounds,
    kept: Mutex<Kept>,
    /// An event was stored that may be a record in the embedded metric format.
    pub(super) metrics_stored: Notify,
}

#[derive(Debug, Default)]
struct Kept {
    streams: BTreeMap<Name, Stream>,
    ids: BTreeSet<u64>,
    /// Those that a container writes: their last file isn't dropped.
    open: BTreeSet<Name>,
    /// What all of them take of the disk.
    bytes: u64,
}

impl Store {
    /// Opens the folder, and makes it where it isn't there.
    pub(crate) fn open(folder: &Path, bounds: Bounds) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        let mut kept = Kept::default();
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            let id =
                path.file_name().and_then(|name| name.to_str()).and_then(|name| u64::from_str_radix(name, 16).ok());
            let Some(id) = id.filter(|_| path.is_dir()) else { continue };
            match Stream::open(path.clone(), id) {
                Ok(Some(stream)) => kept.add(stream),
                // Cut off before its first event was whole.
                Ok(None) => fs::remove_dir_all(&path)?,
                Err(error) => {
                    tracing::warn!(path = %path.display(), %error, "a log stream can't be read: it is left out")
                }
            }
        }
        Ok(Self { folder: folder.to_owned(), bounds, kept: Mutex::new(kept), metrics_stored: Notify::new() })
    }

    fn lock(&self) -> MutexGuard<'_, Kept> {
        // A panic in between left the files as they were, and these are read anew at the next start.
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A container begins to write, or goes on: how far its output is taken.
    pub(crate) fn begin(&self, about: &About, now: Millis) -> LogProgress {
        let mut kept = self.lock();
        let name = kept.ensure(&self.folder, about, now);
        let taken = kept.streams.get(&name).map(|stream| stream.taken);
        kept.open.insert(name);
        taken.unwrap_or_default()
    }

    /// Appends events that no container wrote, to a stream that may be new.
    pub(crate) fn put(&self, about: &About, mut events: Vec<StoredLogEvent>, now: Millis) -> io::Result<()> {
        let mut kept = self.lock();
        let name = kept.ensure(&self.folder, about, now);
        // Where a container writes to it, too, that one goes on where it was.
        let taken = kept.streams.get(&name).map(|stream| stream.taken).unwrap_or_default();
        events.iter_mut().for_each(|event| event.taken = Some(taken));
        kept.change(&name, |stream| self.append_to(stream, &events)).unwrap_or(Ok(()))?;
        kept.make_room(&name, self.bounds)
    }

    /// Nobody writes to the stream any more.
    pub(crate) fn end(&self, name: &Name) {
        let mut kept = self.lock();
        kept.open.remove(name);
        // A container that wrote nothing leaves nothing.
        if kept.streams.get(name).is_some_and(|stream| stream.next == 0) {
            kept.forget(name);
        }
    }

    /// Appends events to a stream that was begun: all, or after an error none.
    pub(crate) fn append(&self, name: &Name, events: &[StoredLogEvent]) -> io::Result<()> {
        let mut kept = self.lock();
        let missing = || io::Error::new(io::ErrorKind::NotFound, "the log stream was deleted");
        kept.change(name, |stream| self.append_to(stream, events)).ok_or_else(missing)??;
        kept.make_room(name, self.bounds)
    }

    fn append_to(&self, stream: &mut Stream, events: &[StoredLogEvent]) -> io::Result<()> {
        let start = stream.next;
        stream.append(events)?;
        if stream.note_embedded_metrics(start, events) {
            self.metrics_stored.notify_one();
        }
        Ok(())
    }

    /// A stream as it is now.
    pub(crate) fn stream(&self, name: &Name) -> Option<Stream> {
        self.lock().streams.get(name).cloned()
    }

    /// The streams of a group as they are now, by name.
    pub(crate) fn streams(&self, group_arn: &str) -> Vec<Stream> {
        self.lock().of_group(group_arn).cloned().collect()
    }

    /// The streams in which events wait for a reader.
    pub(crate) fn unread(&self, group_arn: &str, reader: &str) -> Vec<Stream> {
        self.lock().of_group(group_arn).filter(|stream| stream.has_unread(reader)).cloned().collect()
    }

    /// The groups in which events wait for a reader.
    pub(super) fn unread_groups(&self, reader: &str) -> Vec<String> {
        let kept = self.lock();
        let unread = kept.streams.iter().filter(|(_, stream)| stream.has_unread(reader));
        let mut groups: Vec<String> = unread.map(|((group, _), _)| group.clone()).collect();
        groups.dedup();
        groups
    }

    /// Moves a reader forward in some streams of a group. If the disk fails, the positions still hold until the agent restarts.
    pub(crate) fn acknowledge(
        &self,
        group_arn: &str,
        reader: &str,
        positions: BTreeMap<String, u64>,
    ) -> io::Result<()> {
        let mut result = Ok(());
        for (name, position) in positions {
            if let Some(stream) = self.lock().streams.get_mut(&(group_arn.to_owned(), name)) {
                result = stream.acknowledge(reader, position).and(result);
            }
        }
        result
    }

    /// What a task's containers wrote.
    pub(crate) fn of_task(&self, task_arn: &str) -> Vec<Stream> {
        let kept = self.lock();
        kept.streams.values().filter(|stream| stream.about.task_arn == task_arn).cloned().collect()
    }

    /// The groups of which streams are kept.
    pub(crate) fn groups(&self) -> Vec<String> {
        let mut groups: Vec<String> = self.lock().streams.keys().map(|(group, _)| group.clone()).collect();
        groups.dedup();
        groups
    }

    /// The streams of a group to which nobody writes, and nobody has since a moment.
    pub(crate) fn settled(&self, group_arn: &str, since: Millis) -> Vec<String> {
        let streams = self.streams(group_arn);
        let kept = self.lock();
        let names = streams.into_iter().filter(|stream| stream.ingested_at < since);
        let names = names.map(|stream| (stream.about.group_arn, stream.about.stream));
        names.filter(|name| !kept.open.contains(name)).map(|(_, stream)| stream).collect()
    }

    /// Drops a group's events of before `keep_from`; files that have later ones, too, stay.
    pub(crate) fn expire(&self, group_arn: &str, keep_from: Millis) -> io::Result<()> {
        for stream in self.streams(group_arn) {
            let name = (stream.about.group_arn, stream.about.stream);
            let mut kept = self.lock();
            if stream.latest < keep_from && !kept.open.contains(&name) {
                kept.remove(&name)?;
            } else {
                kept.change(&name, |stream| stream.expire(keep_from)).unwrap_or(Ok(()))?;
            }
        }
        Ok(())
    }

    /// Removes a stream. What its container writes from then on is lost, as with CloudWatch Logs.
    pub(crate) fn remove(&self, name: &Name) -> io::Result<()> {
        self.lock().remove(name)
    }
}

impl Kept {
    fn of_group<'a>(&'a self, group_arn: &'a str) -> impl Iterator<Item = &'a Stream> {
        let streams = self.streams.range((group_arn.to_owned(), String::new())..);
        streams.take_while(move |((group, _), _)| group == group_arn).map(|(_, stream)| stream)
    }

    /// A stream's name; the stream is made where there is none.
    fn ensure(&mut self, folder: &Path, about: &About, now: Millis) -> Name {
        let name = (about.group_arn.clone(), about.stream.clone());
        if !self.streams.contains_key(&name) {
            let id = self.free_id(about);
            self.add(Stream::new(folder.join(format!("{id:016x}")), id, about.clone(), now));
        }
        name
    }

    fn add(&mut self, stream: Stream) {
        self.ids.insert(stream.id);
        self.bytes += stream.on_disk();
        self.streams.insert((stream.about.group_arn.clone(), stream.about.stream.clone()), stream);
    }

    /// A number from the stream's names, so that it is the same wherever it is kept; the next free one where another
    /// stream has it.
    fn free_id(&self, about: &About) -> u64 {
        let text = [about.group_arn.as_bytes(), &[0], about.stream.as_bytes()].concat();
        let low = u64::from(crc32c::crc32c(&text));
        let high = u64::from(crc32c::crc32c_append(u32::MAX, &text));
        let mut id = high << 32 | low;
        while self.ids.contains(&id) {
            id = id.wrapping_add(1);
        }
        id
    }

    /// Changes a stream, and counts what it takes afterwards.
    fn change<T>(&mut self, name: &Name, change: impl FnOnce(&mut Stream) -> T) -> Option<T> {
        let stream = self.streams.get_mut(name)?;
        let before = stream.on_disk();
        let out = change(stream);
        self.bytes = (self.bytes + stream.on_disk()).saturating_sub(before);
        Some(out)
    }

    fn forget(&mut self, name: &Name) {
        if let Some(stream) = self.streams.remove(name) {
            self.ids.remove(&stream.id);
            self.bytes = self.bytes.saturating_sub(stream.on_disk());
        }
    }

    fn remove(&mut self, name: &Name) -> io::Result<()> {
        if let Some(stream) = self.streams.get(name) {
            stream.remove()?;
        }
        self.forget(name);
        Ok(())
    }

    /// Keeps the bounds after a stream has grown.
    fn make_room(&mut self, grown: &Name, bounds: Bounds) -> io::Result<()> {
        while self.streams.get(grown).is_some_and(|stream| stream.on_disk() > bounds.stream)
            && self.change(grown, Stream::drop_oldest).unwrap_or(Ok(false))?
        {}
        while self.bytes > bounds.total || self.streams.len() > STREAMS_MAX {
            let droppable = |name: &Name, stream: &Stream| stream.parts.len() > 1 || !self.open.contains(name);
            let all = self.streams.iter().filter(|(name, stream)| droppable(name, stream));
            let oldest = all.min_by_key(|(_, stream)| stream.parts.front().map_or(0, |part| part.from));
            let Some((name, stream)) = oldest.map(|(name, stream)| (name.clone(), stream)) else { break };
            if stream.parts.len() > 1 && self.streams.len() <= STREAMS_MAX {
                self.change(&name, Stream::drop_oldest).unwrap_or(Ok(false))?;
            } else {
                self.remove(&name)?;
            }
        }
        Ok(())
    }
}
