//! One log stream on disk: a folder of files, each named by the place and the time of its first event, so that the names
//! are the index. Events are only ever appended; the oldest files go first.
//!
//! Each event carries how far the container's output was taken with it. So there is nothing beside the events that could
//! be older or newer than they are: after a crash the last whole event says where to go on.

use std::collections::VecDeque;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use drydock_engine::limits::Millis;
use drydock_proto::agent::{LogProgress, StoredLogEvent, StoredLogHead, StoredLogReader};

use super::frames::{self, Frames};

/// A file that has reached this many bytes is followed by a new one. What is dropped is dropped by the file.
pub(super) const FILE_BYTES: u64 = 512 * 1_024;
/// What the smallest file takes of a disk.
const BLOCK_BYTES: u64 = 4_096;
const EXTENSION: &str = "events";

/// What a stream is.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct About {
    /// Its log group.
    pub(crate) group_arn: String,
    /// Its name.
    pub(crate) stream: String,
    /// Whose output it is; empty where no container wrote it.
    pub(crate) task_arn: String,
    /// The container's name.
    pub(crate) container: String,
}

/// One file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Part {
    /// The place of its first event in the stream.
    pub(super) position: u64,
    /// The time by which that event is found.
    pub(super) from: Millis,
    pub(super) bytes: u64,
}

impl Part {
    pub(super) fn path(&self, folder: &Path) -> PathBuf {
        folder.join(format!("{:020}-{:016}.{EXTENSION}", self.position, self.from))
    }

    fn named(path: &Path) -> Option<Self> {
        let name = path.file_name()?.to_str()?.strip_suffix(EXTENSION)?.strip_suffix('.')?;
        let (position, from) = name.split_once('-')?;
        let bytes = fs::metadata(path).ok()?.len();
        Some(Self { position: position.parse().ok()?, from: from.parse().ok()?, bytes })
    }

    fn on_disk(&self) -> u64 {
        self.bytes.next_multiple_of(BLOCK_BYTES)
    }
}

/// A stream as it is at a moment: what is read while it goes on.
#[derive(Debug, Clone)]
pub(crate) struct Stream {
    pub(super) folder: PathBuf,
    /// Its number among this agent's streams; the folder's name.
    pub(super) id: u64,
    pub(crate) about: About,
    pub(super) created_at: Millis,
    pub(super) parts: VecDeque<Part>,
    /// The place of the next event.
    pub(super) next: u64,
    /// The latest time of its events: one that is earlier than an event before it is found by that one's time.
    pub(super) latest: Millis,
    /// When the last event was taken in.
    pub(super) ingested_at: Millis,
    /// How far the container's output is taken.
    pub(super) taken: LogProgress,
    /// How far filters have read.
    pub(super) readers: Vec<StoredLogReader>,
    /// No event from this position on is a record in the embedded metric format.
    pub(super) metrics_end: u64,
    /// A write failed in the last file: nothing can follow there.
    spoilt: bool,
}

impl Stream {
    /// A new one; nothing is on disk before its first event.
    pub(super) fn new(folder: PathBuf, id: u64, about: About, now: Millis) -> Self {
        let (taken, parts) = (LogProgress::default(), VecDeque::new());
        Self {
            folder,
            id,
            about,
            created_at: now,
            parts,
            next: 0,
            latest: 0,
            ingested_at: 0,
            taken,
            readers: Vec::new(),
            metrics_end: 0,
            spoilt: false,
        }
    }

    /// The stream in a folder, with what a crash left half done taken away; `None` where the folder holds no event.
    pub(super) fn open(folder: PathBuf, id: u64) -> io::Result<Option<Self>> {
        let mut parts = Vec::new();
        for entry in fs::read_dir(&folder)? {
            parts.extend(Part::named(&entry?.path()));
        }
        parts.sort_by_key(|part| part.position);
        let mut parts = VecDeque::from(parts);
        while let Some(last) = parts.back_mut() {
            let path = last.path(&folder);
            let bytes = fs::read(&path)?;
            let mut frames = Frames::of(&bytes);
            let Some(head) = frames.read::<StoredLogHead>() else {
                // Its first write was cut off: nothing of it was ever told to anybody.
                fs::remove_file(&path)?;
                parts.pop_back();
                continue;
            };
            let about = About {
                group_arn: head.group_arn,
                stream: head.stream,
                task_arn: head.task_arn,
                container: head.container,
            };
            let (from, taken) = (last.from, head.taken.unwrap_or_default());
            let mut stream = Self::new(folder, id, about, head.created_at);
            (stream.next, stream.latest, stream.taken) = (head.position, from, taken);
            // A long line's parts are only good together: the last one says that the line is taken.
            let (mut good, mut parts_of_line) = (frames.at, Vec::new());
            while let Some(event) = frames.read::<StoredLogEvent>() {
                let whole = event.taken.is_some();
                parts_of_line.push(event);
                if whole {
                    parts_of_line.drain(..).for_each(|event| stream.count(&event));
                    good = frames.at;
                }
            }
            let good = u64::try_from(good).unwrap_or(u64::MAX);
            if good < last.bytes {
                OpenOptions::new().write(true).open(&path)?.set_len(good)?;
                last.bytes = good;
            }
            stream.parts = parts;
            stream.load_readers();
            return Ok(Some(stream));
        }
        Ok(None)
    }

    fn count(&mut self, event: &StoredLogEvent) {
        self.next += 1;
        self.latest = self.latest.max(event.timestamp);
        self.ingested_at = event.ingestion_time;
        if let Some(taken) = event.taken {
            self.taken = taken;
        }
    }

    /// Appends events in order: all of them, or after an error none.
    pub(super) fn append(&mut self, events: &[StoredLogEvent]) -> io::Result<()> {
        let Some(first) = events.first() else { return Ok(()) };
        let mut bytes = Vec::new();
        let full = self.parts.back().is_none_or(|part| part.bytes >= FILE_BYTES);
        if full || self.spoilt {
            self.begin_part(first, &mut bytes)?;
        }
        let Some(part) = self.parts.back_mut() else { return Ok(()) };
        for event in events {
            frames::push(event, &mut bytes);
        }
        let path = part.path(&self.folder);
        let mut file = OpenOptions::new().create(true).append(true).open(path)?;
        if let Err(error) = file.write_all(&bytes) {
            // What was written of it must not be read; where even that fails, a new file is begun next time.
            self.spoilt = file.set_len(part.bytes).is_err() || part.bytes == 0;
            return Err(error);
        }
        part.bytes += u64::try_from(bytes.len()).unwrap_or(u64::MAX);
        for event in events {
            self.count(event);
        }
        Ok(())
    }

    /// Begins a file with its head. The one before it is on disk for good first: were its end lost and this one not, lines
    /// would be missing in the middle.
    fn begin_part(&mut self, first: &StoredLogEvent, bytes: &mut Vec<u8>) -> io::Result<()> {
        match self.parts.back() {
            Some(part) if part.bytes > 0 => File::open(part.path(&self.folder))?.sync_data()?,
            Some(part) => {
                // A failed beginning.
                fs::remove_file(part.path(&self.folder)).or_else(gone_is_fine)?;
                self.parts.pop_back();
            }
            None => fs::create_dir_all(&self.folder)?,
        }
        let head = StoredLogHead {
            group_arn: self.about.group_arn.clone(),
            stream: self.about.stream.clone(),
            task_arn: self.about.task_arn.clone(),
            container: self.about.container.clone(),
            created_at: self.created_at,
            position: self.next,
            taken: Some(self.taken),
        };
        frames::push(&head, bytes);
        let part = Part { position: self.next, from: self.latest.max(first.timestamp), bytes: 0 };
        self.parts.push_back(part);
        self.spoilt = false;
        Ok(())
    }

    /// What it takes of the disk.
    pub(super) fn on_disk(&self) -> u64 {
        self.parts.iter().map(Part::on_disk).fold(0, u64::saturating_add)
    }

    /// Drops its oldest file, but never the last: that one knows how far the container's output is taken.
    pub(super) fn drop_oldest(&mut self) -> io::Result<bool> {
        if self.parts.len() < 2 {
            return Ok(false);
        }
        if let Some(part) = self.parts.front() {
            fs::remove_file(part.path(&self.folder)).or_else(gone_is_fine)?;
            self.parts.pop_front();
        }
        Ok(true)
    }

    /// Drops the files whose events are all of before `keep_from`.
    pub(super) fn expire(&mut self, keep_from: Millis) -> io::Result<()> {
        while self.parts.get(1).is_some_and(|next| next.from < keep_from) && self.drop_oldest()? {}
        Ok(())
    }

    /// Removes all of it.
    pub(super) fn remove(&self) -> io::Result<()> {
        fs::remove_dir_all(&self.folder).or_else(gone_is_fine)
    }
}

fn gone_is_fine(error: io::Error) -> io::Result<()> {
    if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) }
}
