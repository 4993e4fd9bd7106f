//! The SQLite database of a [`crate::BodyFile`].
//!
//! It has a rollback journal instead of a write-ahead log, which would write every body twice.

use std::ops::Range;
use std::path::Path;

use rusqlite::{Connection, ErrorCode, OpenFlags, OptionalExtension as _};

/// The lock is kept because one process owns the folder, and taking it would cost each read several system calls.
const SETUP: &str = "
    PRAGMA locking_mode = EXCLUSIVE; PRAGMA auto_vacuum = INCREMENTAL; PRAGMA journal_mode = TRUNCATE; PRAGMA synchronous = FULL;
    PRAGMA cell_size_check = ON;
    CREATE TABLE IF NOT EXISTS bodies (id INTEGER PRIMARY KEY, body BLOB NOT NULL)";

/// What an error of SQLite means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Trouble {
    Full,
    /// The disk or the machine has failed, and the file may be intact.
    Disk,
    /// The file's bytes have changed. That shows in many ways: as a missing column, a read-only file, or a value of another type.
    Damage,
}

impl Trouble {
    pub(super) fn of(error: &rusqlite::Error) -> Self {
        match error.sqlite_error_code() {
            Some(ErrorCode::DiskFull) => Self::Full,
            Some(
                ErrorCode::SystemIoFailure
                | ErrorCode::CannotOpen
                | ErrorCode::PermissionDenied
                | ErrorCode::DatabaseBusy
                | ErrorCode::DatabaseLocked
                | ErrorCode::FileLockingProtocolFailed
                | ErrorCode::OutOfMemory,
            ) => Self::Disk,
            _ => Self::Damage,
        }
    }
}

pub(super) fn open(path: &Path) -> rusqlite::Result<Connection> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_CREATE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = Connection::open_with_flags(path, flags)?;
    connection.execute_batch(SETUP)?;
    Ok(connection)
}

/// `None` if the body is absent, or if damage hides it.
pub(super) fn select(connection: &Connection, id: u64) -> rusqlite::Result<Option<Vec<u8>>> {
    let selection = connection.prepare_cached("SELECT body FROM bodies WHERE id = ?1");
    // A flipped bit can turn a value into a text with the same bytes.
    let body = |row: &rusqlite::Row<'_>| Ok(row.get_ref(0)?.as_bytes().ok().map(<[u8]>::to_vec));
    match selection.and_then(|mut selection| selection.query_row([id], body).optional()) {
        Err(error) if Trouble::of(&error) == Trouble::Damage => Ok(None),
        found => found.map(Option::flatten),
    }
}

/// Returns the body's id. Without one, SQLite chooses it.
pub(super) fn insert(connection: &Connection, id: Option<u64>, body: &[u8]) -> rusqlite::Result<u64> {
    let mut insertion = connection.prepare_cached("INSERT INTO bodies (id, body) VALUES (?1, ?2)")?;
    Ok(insertion.insert((id, body))?.cast_unsigned())
}

/// Whether SQLite's own structure is intact. This reads the whole file.
pub(super) fn is_sound(connection: &Connection) -> bool {
    connection
        .query_row("PRAGMA quick_check(1)", [], |row| row.get::<_, String>(0))
        .is_ok_and(|verdict| verdict == "ok")
}

/// Copies the bodies that a read would find into a new database. A scan could skip some, or stop at the damage.
pub(super) fn salvage(damaged: &Connection, ids: Range<u64>, to: &Path) -> rusqlite::Result<()> {
    let mut copy = open(to)?;
    copy.execute_batch("PRAGMA journal_mode = MEMORY")?;
    let transaction = copy.transaction()?;
    for id in ids {
        if let Some(body) = select(damaged, id)? {
            insert(&transaction, Some(id), &body)?;
        }
    }
    transaction.commit()
}
