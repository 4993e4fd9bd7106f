//! The journal: what a restarted agent knows of its manifest and of reports that nobody acknowledged yet, in sled.
//!
//! sled's own flush doesn't sync, so each batch is flushed and then its files are synced for real (ARCHITECTURE §5). It is
//! small and rarely written, and all of it can be had again from the controllers and the runtime: one that can't be
//! read is moved aside with a warning. While the disk takes nothing, writes wait in memory and the agent goes on.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use drydock_engine::{EffectId, JournalWrite, Restored};
use drydock_proto::agent::{AssignedTask, Report};
use drydock_proto::ecs::TaskDefinition;
use prost::Message;
use tokio::sync::mpsc;

use crate::disk::is_full;
use crate::error::AgentError;

/// Batches that may wait for the thread, and that share one sync; then the agent waits for it too.
const QUEUE_MAX: usize = 256;
/// So often is tried whether a disk that took nothing takes what waits.
const AGAIN_AFTER: Duration = Duration::from_secs(1);
/// The wait for sled's lock, and the time between two tries. After a journal is closed, sled's own threads or a child process that is
/// just starting can hold its file for a moment. A journal that stays locked is an error, but isn't damaged.
const LOCK_MAX: Duration = Duration::from_secs(3);
const LOCK_RETRY: Duration = Duration::from_millis(10);
/// sled's page cache, bytes: the journal is read at start only.
const CACHE_BYTES: u64 = 256 * 1_024;

const SEQUENCE: &[u8] = b"manifest/sequence";
const TASKS: &str = "task/";
const REPORTS: &str = "report/";
const DEFINITIONS: &str = "definition/";

type Batch = (EffectId, Vec<JournalWrite>);
type Synced = mpsc::UnboundedSender<Result<EffectId, AgentError>>;

/// Where batches go.
#[derive(Debug)]
enum To {
    /// To the thread.
    Thread(mpsc::Sender<Batch>),
    /// Nowhere: each counts as synced at once.
    Nowhere(Synced),
}

/// The way to the journal's thread. Dropping it writes what is queued and waits for the thread: as long as that has the
/// files open, a next agent on the same folder would take them for damaged.
#[derive(Debug)]
pub(crate) struct Journal {
    /// None once it is being dropped.
    to: Option<To>,
    /// Batches that are synced; an error ends the agent. As many at most as the agent has queued and not heard of: it
    /// needs no bound of its own, and one could make the two wait for each other.
    pub(crate) synced: mpsc::UnboundedReceiver<Result<EffectId, AgentError>>,
    thread: Option<std::thread::JoinHandle<()>>,
}

impl Journal {
    /// Opens the journal in a folder and starts its thread.
    pub(crate) fn open(folder: &Path) -> Result<(Self, Restored), AgentError> {
        let path = folder.join("journal");
        let (store, restored) = match Store::open(&path) {
            Ok(opened) => opened,
            // Nothing is wrong with it.
            Err(why) if is_full(&why) => return Err(AgentError::disk(&path)(why.kind().into())),
            Err(why) if why.kind() == io::ErrorKind::WouldBlock => return Err(AgentError::Journal(why.to_string())),
            Err(why) => {
                let aside = aside(folder);
                tracing::warn!(%why, aside = %aside.display(), "the journal can't be read: it is moved aside, the controllers and the runtime know the rest");
                std::fs::rename(&path, &aside).map_err(AgentError::disk(&path))?;
                Store::open(&path).map_err(|error| AgentError::Journal(error.to_string()))?
            }
        };
        let (to, batches) = mpsc::channel::<Batch>(QUEUE_MAX);
        let (done, synced) = mpsc::unbounded_channel();
        let keep = move || keep(&path, store, batches, &done);
        let thread = std::thread::Builder::new().name("journal".into()).spawn(keep);
        let thread = thread.map_err(|error| AgentError::Journal(error.to_string()))?;
        Ok((Self { to: Some(To::Thread(to)), synced, thread: Some(thread) }, restored))
    }

    /// One that keeps nothing, for an instance that is pretended as a whole.
    pub(crate) fn in_memory() -> Self {
        let (done, synced) = mpsc::unbounded_channel();
        Self { to: Some(To::Nowhere(done)), synced, thread: None }
    }

    /// Queues a batch.
    pub(crate) async fn write(&self, id: EffectId, writes: Vec<JournalWrite>) -> Result<(), AgentError> {
        let gone = || AgentError::Journal("its thread is gone".into());
        match self.to.as_ref().ok_or_else(gone)? {
            To::Thread(to) => to.send((id, writes)).await.map_err(|_| gone()),
            To::Nowhere(done) => done.send(Ok(id)).map_err(|_| gone()),
        }
    }

    /// Writes what is queued and closes it.
    pub(crate) async fn close(self) {
        // It waits for the disk.
        let _ = tokio::task::spawn_blocking(move || drop(self)).await;
    }
}

impl Drop for Journal {
    fn drop(&mut self) {
        drop(self.to.take());
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

/// The first free name.
fn aside(folder: &Path) -> PathBuf {
    let mut number = 1_u32;
    loop {
        let path = folder.join(format!("journal.damaged-{number}"));
        if !path.exists() {
            return path;
        }
        number += 1;
    }
}

/// What isn't on the disk yet.
#[derive(Default)]
struct Waiting {
    /// The newest of each key; `None` where it goes.
    values: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    /// The batches that this is of.
    ids: Vec<EffectId>,
}

impl Waiting {
    fn take(&mut self, (id, writes): Batch) {
        self.ids.push(id);
        writes.iter().for_each(|write| self.put(write));
    }

    fn put(&mut self, write: &JournalWrite) {
        let key = |kind: &str, arn: &str| format!("{kind}{arn}").into_bytes();
        let (key, value) = match write {
            JournalWrite::Sequence(sequence) => (SEQUENCE.to_vec(), Some(sequence.to_be_bytes().to_vec())),
            JournalWrite::PutTask(task) => (key(TASKS, &task.task_arn), Some(task.encode_to_vec())),
            JournalWrite::PutDefinition(definition) => {
                (key(DEFINITIONS, definition.task_definition_arn()), Some(definition.encode_to_vec()))
            }
            JournalWrite::PutReport(report, acked) => {
                let mut value = vec![u8::from(*acked)];
                value.extend(report.encode_to_vec());
                (key(REPORTS, &report.task_arn), Some(value))
            }
            JournalWrite::DropTask(arn) => {
                self.values.insert(key(TASKS, arn), None);
                (key(REPORTS, arn), None)
            }
            JournalWrite::DropDefinition(arn) => (key(DEFINITIONS, arn), None),
        };
        self.values.insert(key, value);
    }

    fn batch(&self) -> sled::Batch {
        let mut batch = sled::Batch::default();
        for (key, value) in &self.values {
            match value {
                Some(value) => batch.insert(key.as_slice(), value.as_slice()),
                None => batch.remove(key.as_slice()),
            }
        }
        batch
    }
}

/// The thread: writes batches until nobody sends any more.
fn keep(path: &Path, store: Store, mut batches: mpsc::Receiver<Batch>, done: &Synced) {
    let mut store = Some(store);
    while let Some(first) = batches.blocking_recv() {
        let mut waiting = Waiting::default();
        waiting.take(first);
        let result = loop {
            let more = (0..QUEUE_MAX).map_while(|_| batches.try_recv().ok());
            more.for_each(|batch| waiting.take(batch));
            match write(&mut store, path, &waiting) {
                // Once it is being closed there is no time to wait. What is lost then the controllers and the runtime know.
                Err(error) if !is_damage(&error) && !batches.is_closed() => std::thread::sleep(AGAIN_AFTER),
                result => break result.map_err(|error| error.to_string()),
            }
        };
        for id in waiting.ids {
            // The agent has ended: nobody needs to know.
            let _ = done.send(result.clone().map(|()| id).map_err(AgentError::Journal));
        }
    }
}

/// Whether the journal itself is wrong, and not its disk: waiting mends nothing, and the next start moves it aside.
fn is_damage(error: &io::Error) -> bool {
    use io::ErrorKind::{InvalidData, InvalidInput, NotFound, Other};
    matches!(error.kind(), InvalidData | InvalidInput | NotFound | Other)
}

/// Writes what waits. After an error sled takes nothing more until it is opened anew.
fn write(store: &mut Option<Store>, path: &Path, waiting: &Waiting) -> io::Result<()> {
    let open = match store.take() {
        Some(open) => open,
        None => Store::open(path)?.0,
    };
    open.write(waiting.batch())?;
    *store = Some(open);
    Ok(())
}

struct Store {
    db: sled::Db,
    path: PathBuf,
}

impl Store {
    fn open(path: &Path) -> io::Result<(Self, Restored)> {
        let settings =
            sled::Config::new().path(path).cache_capacity(CACHE_BYTES).flush_every_ms(None).mode(sled::Mode::LowSpace);
        let deadline = Instant::now() + LOCK_MAX;
        let db = loop {
            // sled panics on some damages. It also allocates 26 MiB of zeroes that it hardly uses, and the allocator leaves them
            // untouched only in the fresh memory of a new thread.
            let opened = std::thread::scope(|scope| scope.spawn(|| settings.open()).join());
            match opened.map_err(|_| io::Error::other("sled panicked"))? {
                // Only the text tells this error from others.
                Err(sled::Error::Io(error)) if error.to_string().contains("could not acquire lock") => {
                    if Instant::now() >= deadline {
                        return Err(io::Error::new(io::ErrorKind::WouldBlock, error));
                    }
                    std::thread::sleep(LOCK_RETRY);
                }
                opened => break opened?,
            }
        };
        let store = Self { db, path: path.to_owned() };
        let restored = store.read()?;
        Ok((store, restored))
    }

    fn read(&self) -> io::Result<Restored> {
        let mut restored = Restored::default();
        for entry in self.db.iter() {
            let (key, value) = entry?;
            let key = String::from_utf8_lossy(&key).into_owned();
            let bad = |error: prost::DecodeError| io::Error::other(format!("{key}: {error}"));
            if key.as_bytes() == SEQUENCE {
                let bytes = value.as_ref().try_into();
                restored.sequence =
                    u64::from_be_bytes(bytes.map_err(|_| io::Error::other(format!("{key}: not a number")))?);
            } else if key.starts_with(TASKS) {
                restored.tasks.push(AssignedTask::decode(value.as_ref()).map_err(bad)?);
            } else if key.starts_with(DEFINITIONS) {
                restored.definitions.push(TaskDefinition::decode(value.as_ref()).map_err(bad)?);
            } else if key.starts_with(REPORTS) {
                let (acked, report) = value.split_first().ok_or_else(|| io::Error::other(format!("{key}: empty")))?;
                restored.reports.push((Report::decode(report).map_err(bad)?, *acked == 1));
            } else {
                return Err(io::Error::other(format!("{key}: no such key")));
            }
        }
        Ok(restored)
    }

    fn write(&self, batch: sled::Batch) -> io::Result<()> {
        self.db.apply_batch(batch)?;
        self.db.flush()?;
        self.sync().map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", self.path.display())))
    }

    /// What sled's flush leaves to the kernel: its file, and the files of their own that it gives to what is long.
    fn sync(&self) -> io::Result<()> {
        let folder = self.path.join("blobs");
        let mut blobs = 0;
        for blob in std::fs::read_dir(&folder)? {
            match File::open(blob?.path()) {
                Ok(blob) => blob.sync_all()?,
                // sled has removed it meanwhile.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
            blobs += 1;
        }
        if blobs > 0 {
            File::open(&folder)?.sync_all()?;
        }
        File::open(self.path.join("db"))?.sync_data()?;
        File::open(&self.path)?.sync_all()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::Arc;

    use super::{AssignedTask, EffectId, Journal, JournalWrite, Report, TaskDefinition, is_damage};

    #[test]
    fn a_disk_that_takes_nothing_is_no_damage() {
        // Of a full disk, a quota, one that fails, and one that became read-only.
        for code in [28, 122, 5, 30] {
            #[expect(clippy::redundant_clone, reason = "sled hands on a clone, which has lost the error's code")]
            let error = sled::Error::Io(std::io::Error::from_raw_os_error(code)).clone();
            assert!(!is_damage(&error.into()), "{code}");
        }
        assert!(is_damage(&sled::Error::ReportableBug("a page is gone".into()).into()));
    }

    async fn write(journal: &mut Journal, id: u64, writes: Vec<JournalWrite>) {
        journal.write(EffectId(id), writes).await.unwrap();
        assert_eq!(journal.synced.recv().await.unwrap().unwrap(), EffectId(id));
    }

    #[tokio::test]
    async fn a_locked_journal_is_not_taken_for_damaged() {
        let temp = tempfile::tempdir().unwrap();
        let (mut journal, _) = Journal::open(temp.path()).unwrap();
        write(&mut journal, 1, vec![JournalWrite::Sequence(3)]).await;
        let refused = Journal::open(temp.path()).unwrap_err();
        assert!(refused.to_string().contains("could not acquire lock"), "{refused}");
        journal.close().await;
        assert_eq!(Journal::open(temp.path()).unwrap().1.sequence, 3);
    }

    #[tokio::test]
    async fn what_is_written_is_read_again_and_damage_is_moved_aside() {
        let temp = tempfile::tempdir().unwrap();
        let task = |arn: &str| AssignedTask { task_arn: arn.into(), ..Default::default() };
        let report = Report { task_arn: "a".into(), sequence: 7, ..Default::default() };
        // So long that sled has a file of its own for it.
        let family = Some("f".repeat(500_000));
        let definition = TaskDefinition { task_definition_arn: Some("d".into()), family, ..Default::default() };
        let (mut journal, restored) = Journal::open(temp.path()).unwrap();
        assert_eq!(restored.sequence, 0);
        let writes = vec![
            JournalWrite::PutTask(Box::new(task("a"))),
            JournalWrite::PutTask(Box::new(task("b"))),
            JournalWrite::PutReport(Box::new(report.clone()), false),
            JournalWrite::PutDefinition(Arc::new(definition.clone())),
            JournalWrite::Sequence(3),
        ];
        write(&mut journal, 1, writes).await;
        assert!(std::fs::read_dir(temp.path().join("journal/blobs")).unwrap().count() > 0);
        write(&mut journal, 2, vec![JournalWrite::DropTask("b".into())]).await;
        journal.close().await;

        let (journal, restored) = Journal::open(temp.path()).unwrap();
        assert_eq!(restored.sequence, 3);
        assert_eq!(restored.tasks, [task("a")]);
        assert_eq!(restored.reports, [(report, false)]);
        assert_eq!(restored.definitions, [definition]);
        journal.close().await;

        // Dropped with batches under way, as with an agent's loop that is cancelled.
        let (journal, _) = Journal::open(temp.path()).unwrap();
        for id in 0..50 {
            let writes = vec![JournalWrite::Sequence(100 + id)];
            journal.write(EffectId(id), writes).await.unwrap();
        }
        drop(journal);
        let (journal, restored) = Journal::open(temp.path()).unwrap();
        assert_eq!((restored.sequence, restored.tasks.len()), (149, 1));
        journal.close().await;
        assert!(!temp.path().join("journal.damaged-1").exists());

        for entry in std::fs::read_dir(temp.path().join("journal")).unwrap() {
            let path = entry.unwrap().path();
            if path.is_file() {
                std::fs::write(path, [0x5A; 4_096]).unwrap();
            }
        }
        let (journal, restored) = Journal::open(temp.path()).unwrap();
        assert_eq!((restored.sequence, restored.tasks.len()), (0, 0));
        assert!(temp.path().join("journal.damaged-1").exists());
        journal.close().await;
    }
}
