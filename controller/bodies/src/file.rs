//! The SQLite file with the bodies of stream records and table items. It belongs to the local snapshot beside it, which has the keys.
//!
//! The file has a rollback journal instead of a write-ahead log, which would write every body twice.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use drydock_consensus::SnapshotError;
use drydock_consensus::node::SNAPSHOTS;
use drydock_state::bodies::{BodyStore, Place};
use rusqlite::{Connection, ErrorCode, OpenFlags, OptionalExtension as _};

const NAME: &str = "bodies.sqlite";
/// The lock is kept because one process owns the folder, and taking it would cost each read several system calls.
const SETUP: &str = "
    PRAGMA locking_mode = EXCLUSIVE; PRAGMA auto_vacuum = INCREMENTAL; PRAGMA journal_mode = TRUNCATE; PRAGMA synchronous = FULL;
    CREATE TABLE IF NOT EXISTS bodies (id INTEGER PRIMARY KEY, body BLOB NOT NULL)";
/// Free pages are kept for new bodies, up to this number (16 MiB) or a quarter of the file.
const FREE_PAGES_KEPT: u64 = 4_096;
/// The pages that one step gives back to the file system. Readers wait meanwhile.
const PAGES_RETURNED_MAX: u64 = 1_024;

/// Why a controller can't go on with its file.
#[derive(Debug, Clone)]
enum Fault {
    Damage(String),
    Disk(String),
}

/// One controller's store.
#[derive(Debug)]
pub struct BodyFile {
    path: PathBuf,
    /// The first write creates the file.
    connection: Mutex<Option<Connection>>,
    released: Mutex<Vec<Place>>,
    fault: OnceLock<Fault>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl BodyFile {
    /// Touches nothing yet, because the data folder may still be another process's.
    #[must_use]
    pub fn within(data: &Path) -> Self {
        let path = data.join(SNAPSHOTS).join(NAME);
        Self { path, connection: Mutex::default(), released: Mutex::default(), fault: OnceLock::new() }
    }

    pub(super) fn exists(&self) -> bool {
        self.path.exists()
    }

    /// The first failure after which the controller must end.
    pub fn fault(&self) -> Option<SnapshotError> {
        let path = self.path.clone();
        Some(match self.fault.get()?.clone() {
            Fault::Damage(reason) => SnapshotError::Damaged { path, reason },
            Fault::Disk(reason) => SnapshotError::Io { doing: "using", path, source: std::io::Error::other(reason) },
        })
    }

    /// The bodies that were released since the last call.
    pub(super) fn take_released(&self) -> Vec<Place> {
        std::mem::take(&mut lock(&self.released))
    }

    /// Deletes bodies. Returns whether it has done so.
    pub(super) fn delete(&self, places: &[Place]) -> bool {
        let deleted = self.in_transaction(|connection| {
            let mut deletion = connection.prepare_cached("DELETE FROM bodies WHERE id = ?1")?;
            places.iter().try_for_each(|place| deletion.execute([place.id]).map(drop))
        });
        deleted.is_some()
    }

    /// Deletes the bodies that an earlier process has written after its last snapshot, or hasn't got round to deleting.
    pub(super) fn keep_only(&self, mut places: Vec<Place>) {
        places.sort_unstable_by_key(|place| place.id);
        if !self.exists() {
            if !places.is_empty() {
                self.fail(Fault::Damage("it is missing".to_owned()));
            }
            return;
        }
        // The file of another snapshot must be noticed before anything is deleted from it.
        if places.last().is_some_and(|newest| self.read(*newest).is_none()) {
            return;
        }
        self.in_transaction(|connection| {
            let mut deletion = connection.prepare("DELETE FROM bodies WHERE id >= ?1 AND id < ?2")?;
            let mut first_unused = 1;
            for id in places.iter().map(|place| place.id).chain([i64::MAX.cast_unsigned()]) {
                if first_unused < id {
                    deletion.execute([first_unused, id])?;
                }
                first_unused = id + 1;
            }
            Ok(())
        });
    }

    /// Gives some of the surplus free pages back to the file system. Returns whether it has done so.
    pub(super) fn shrink(&self) -> bool {
        let step = |connection: &Connection| {
            let pages = |name| connection.pragma_query_value(None, name, |row| row.get::<_, u64>(0));
            let is_needed = pages("freelist_count")? > FREE_PAGES_KEPT.max(pages("page_count")? / 4);
            if is_needed {
                connection.pragma(None, "incremental_vacuum", PAGES_RETURNED_MAX, |_| Ok(()))?;
            }
            Ok(is_needed)
        };
        self.exists() && self.in_transaction(step) == Some(true)
    }

    fn in_transaction<T>(&self, work: impl FnOnce(&Connection) -> rusqlite::Result<T>) -> Option<T> {
        self.with_connection(|connection| {
            let transaction = connection.transaction()?;
            let result = work(&transaction)?;
            transaction.commit().map(|()| result)
        })
    }

    fn with_connection<T>(&self, work: impl FnOnce(&mut Connection) -> rusqlite::Result<T>) -> Option<T> {
        let mut connection = lock(&self.connection);
        let result = match &mut *connection {
            _ if self.fault.get().is_some() => return None,
            Some(open) => work(open),
            closed => self.open().and_then(|open| work(closed.insert(open))),
        };
        result.map_err(|error| self.note(&error)).ok()
    }

    fn open(&self) -> rusqlite::Result<Connection> {
        let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_CREATE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        let connection = Connection::open_with_flags(&self.path, flags)?;
        connection.execute_batch(SETUP)?;
        Ok(connection)
    }

    /// A full disk is no fault: the transaction is undone, and the log still has the data.
    fn note(&self, error: &rusqlite::Error) {
        match error.sqlite_error_code() {
            Some(ErrorCode::DiskFull) => tracing::warn!("the disk is full, so records and items stay in memory"),
            Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase) => self.fail(Fault::Damage(error.to_string())),
            _ => self.fail(Fault::Disk(error.to_string())),
        }
    }

    fn fail(&self, fault: Fault) {
        if self.fault.set(fault).is_ok() {
            tracing::error!(path = %self.path.display(), fault = ?self.fault.get(), "the file of records and items has failed");
        }
    }
}

impl BodyStore for BodyFile {
    fn write(&self, bodies: &[&[u8]]) -> Option<Vec<Place>> {
        self.in_transaction(|connection| {
            let mut insertion = connection.prepare_cached("INSERT INTO bodies (body) VALUES (?1)")?;
            let insert = |body: &&[u8]| {
                let size =
                    u32::try_from(body.len()).map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))?;
                Ok(Place { id: insertion.insert([body])?.cast_unsigned(), size, checksum: crc32fast::hash(body) })
            };
            bodies.iter().map(insert).collect()
        })
    }

    fn read(&self, place: Place) -> Option<Vec<u8>> {
        let found = self.with_connection(|connection| {
            let mut selection = connection.prepare_cached("SELECT body FROM bodies WHERE id = ?1")?;
            selection.query_row([place.id], |row| row.get::<_, Vec<u8>>(0)).optional()
        });
        let body = found.flatten().filter(|body| crc32fast::hash(body) == place.checksum);
        if body.is_none() {
            self.fail(Fault::Damage(format!("the record or item {} is missing or has changed", place.id)));
        }
        body
    }

    fn release(&self, place: Place) {
        lock(&self.released).push(place);
    }
}
