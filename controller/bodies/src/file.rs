//! The file with the bodies of stream records and table items. It belongs to the local snapshot beside it, which has the keys.
//!
//! A body that can't be read is only noted. SQLite trusts its own pointers, so a write to a damaged file could destroy other bodies. After
//! any damage, the file is therefore checked before the next write, and rebuilt if necessary.

use std::borrow::Cow;
use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use drydock_consensus::node::SNAPSHOTS;
use drydock_consensus::{Cipher, SnapshotError};
use drydock_state::bodies::{BodyStore, Place};
use rusqlite::Connection;

use crate::database::{self, Trouble};

const NAME: &str = "bodies.sqlite";
/// The extensions of the file that is being rebuilt, and of one that was of no use.
const REBUILT: &str = "rebuilt";
const SET_ASIDE: &str = "damaged";
/// Free pages are kept for new bodies, up to this number (16 MiB) or a quarter of the file.
const FREE_PAGES_KEPT: u64 = 4_096;
/// The pages that one step gives back to the file system. Readers wait meanwhile.
const PAGES_RETURNED_MAX: u64 = 1_024;
/// A start reads up to this many bodies, from all over the file, to see that the file belongs to the snapshot.
const PROBES_MAX: usize = 32;

/// Why a controller can't go on with its file.
#[derive(Debug, Clone)]
enum Fault {
    Useless(&'static str),
    Disk(String),
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Health {
    #[default]
    Sound,
    /// A read has failed.
    Suspect,
    /// A write has failed.
    Broken,
}

#[derive(Debug, Default)]
struct Access {
    /// The first write creates the file.
    connection: Option<Connection>,
    health: Health,
    /// From the oldest body to the next new one, once the start has shown them. The id of a body that has vanished isn't used again.
    ids: Option<Range<u64>>,
}

/// The bodies to which no version of the state refers, and which aren't deleted yet.
#[derive(Debug, Default)]
struct Garbage {
    fresh: Vec<Place>,
    /// Each group has the index of a state that doesn't refer to it. No later state does either.
    groups: VecDeque<(u64, Vec<Place>)>,
    /// Of the groups.
    bytes: u64,
}

/// One controller's store.
pub struct BodyFile {
    path: PathBuf,
    cipher: Cipher,
    writes_plain_text: bool,
    access: Mutex<Access>,
    garbage: Mutex<Garbage>,
    /// The ids of the bodies that couldn't be read, until they are released.
    damaged: Mutex<BTreeSet<u64>>,
    on_damage: Box<dyn Fn() + Send + Sync>,
    fault: OnceLock<Fault>,
}

impl std::fmt::Debug for BodyFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("BodyFile").field("path", &self.path).finish_non_exhaustive()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn bytes_of(places: &[Place]) -> u64 {
    places.iter().map(|place| u64::from(place.size)).sum()
}

fn unless_missing(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

impl BodyFile {
    /// Touches nothing yet, because the data folder may still be another process's.
    #[must_use]
    pub fn within(data: &Path) -> Self {
        let path = data.join(SNAPSHOTS).join(NAME);
        let (cipher, access, garbage, damaged, fault) = Default::default();
        Self { path, cipher, writes_plain_text: false, access, garbage, damaged, on_damage: Box::new(|| ()), fault }
    }

    /// With the keys of the data folder. Sizes and checksums remain those of the plain text, so they are the same on every controller.
    #[must_use]
    pub fn with_cipher(self, cipher: &Cipher) -> Self {
        Self { cipher: cipher.clone(), ..self }
    }

    /// Whether new bodies stay in plain text. Encrypted bodies are read either way.
    #[must_use]
    pub fn in_plain_text(self, writes_plain_text: bool) -> Self {
        Self { writes_plain_text, ..self }
    }

    /// Has a function called after each read that fails.
    #[must_use]
    pub fn on_damage(self, tell: impl Fn() + Send + Sync + 'static) -> Self {
        Self { on_damage: Box::new(tell), ..self }
    }

    /// Whether any body has been moved to the disk yet.
    pub fn exists(&self) -> bool {
        self.path.exists()
    }

    /// The first failure after which the controller must end. From then on, a failed read says nothing about its body.
    pub fn fault(&self) -> Option<SnapshotError> {
        let path = self.path.clone();
        Some(match self.fault.get()?.clone() {
            Fault::Useless(reason) => SnapshotError::Damaged { path, reason: reason.to_owned() },
            Fault::Disk(reason) => SnapshotError::Io { doing: "using", path, source: io::Error::other(reason) },
        })
    }

    /// The ids of the bodies whose last read has failed.
    pub fn damaged(&self) -> BTreeSet<u64> {
        lock(&self.damaged).clone()
    }

    /// Empties SQLite's cache, so that the next reads see the file.
    pub fn forget_cached_pages(&self) {
        let mut access = lock(&self.access);
        if access.connection.is_some() {
            self.with_connection(&mut access, |connection| connection.execute_batch("PRAGMA shrink_memory"));
        }
    }

    /// A body that was released but isn't deleted yet.
    pub fn read_released(&self, size: u32, checksum: u32) -> Option<Vec<u8>> {
        let garbage = lock(&self.garbage);
        let mut places = garbage.groups.iter().flat_map(|(_, places)| places).chain(&garbage.fresh);
        let place = *places.find(|place| (place.size, place.checksum) == (size, checksum))?;
        drop(garbage);
        self.select(place)
    }

    /// Notes that the state at `applied_index` refers to no released body. Returns those that the snapshot at `recorded_index` doesn't
    /// need either, and the bytes of the others.
    pub(super) fn take_garbage(&self, applied_index: u64, recorded_index: Option<u64>) -> (Vec<Place>, u64) {
        let mut garbage = lock(&self.garbage);
        let fresh = std::mem::take(&mut garbage.fresh);
        if !fresh.is_empty() {
            garbage.bytes += bytes_of(&fresh);
            garbage.groups.push_back((applied_index, fresh));
        }
        let mut deletable = Vec::new();
        while let Some((_, places)) = garbage.groups.pop_front_if(|(index, _)| Some(*index) <= recorded_index) {
            deletable.extend(places);
        }
        garbage.bytes -= bytes_of(&deletable);
        (deletable, garbage.bytes)
    }

    /// Deletes bodies. Returns whether it has done so.
    pub(super) fn delete(&self, places: &[Place]) -> bool {
        let deleted = self.in_transaction(&mut lock(&self.access), |connection| {
            let mut deletion = connection.prepare_cached("DELETE FROM bodies WHERE id = ?1")?;
            places.iter().try_for_each(|place| deletion.execute([place.id]).map(drop))
        });
        deleted.is_some()
    }

    /// Deletes the bodies that an earlier process has written after its last snapshot, or hasn't got round to deleting.
    ///
    /// # Errors
    /// Why the whole file is of no use. Nothing was deleted from it; call [`Self::set_aside`] or [`Self::refuse`].
    pub(super) fn keep_only(&self, mut places: Vec<Place>) -> Result<(), &'static str> {
        places.sort_unstable_by_key(|place| place.id);
        let ids = places.first().zip(places.last()).map_or(1..1, |(oldest, newest)| oldest.id..newest.id + 1);
        lock(&self.access).ids = Some(ids);
        if !self.exists() {
            return places.is_empty().ok_or("it is missing");
        }
        let mut probes = places.iter().step_by(places.len().div_ceil(PROBES_MAX).max(1));
        if places.len() > 1 && !probes.any(|place| self.select(*place).is_some()) && self.fault.get().is_none() {
            return Err(
                "it has none of its records and items, so its header has changed or it belongs to another folder",
            );
        }
        self.in_transaction(&mut lock(&self.access), |connection| {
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
        Ok(())
    }

    /// Goes on with an empty file. The old one is kept until [`Self::remove_set_aside`].
    pub(super) fn set_aside(&self) {
        let mut access = lock(&self.access);
        access.connection = None;
        access.health = Health::Sound;
        if let Err(error) = unless_missing(std::fs::rename(&self.path, self.path.with_extension(SET_ASIDE))) {
            self.fail(Fault::Disk(error.to_string()));
        }
    }

    pub(super) fn remove_set_aside(&self) {
        if let Err(error) = unless_missing(std::fs::remove_file(self.path.with_extension(SET_ASIDE))) {
            tracing::warn!(%error, "a damaged file of records and items can't be removed");
        }
    }

    /// Ends the controller, and leaves the file as it is.
    pub(super) fn refuse(&self, reason: &'static str) {
        self.fail(Fault::Useless(reason));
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
        self.exists() && self.in_transaction(&mut lock(&self.access), step) == Some(true)
    }

    fn select(&self, place: Place) -> Option<Vec<u8>> {
        let mut access = lock(&self.access);
        if access.connection.is_none() && !self.exists() {
            return None;
        }
        let found = self.with_connection(&mut access, |connection| database::select(connection, place.id));
        let plain = |stored: Vec<u8>| {
            // Encryption makes a body longer.
            let is_plain = u32::try_from(stored.len()) == Ok(place.size);
            if is_plain { Some(stored) } else { self.cipher.open(&stored).ok().map(Cow::into_owned) }
        };
        let body = found.flatten().and_then(plain).filter(|body| crc32fast::hash(body) == place.checksum);
        // The check that a first failure has caused needn't be repeated.
        if body.is_none() && !lock(&self.damaged).contains(&place.id) {
            access.health = access.health.max(Health::Suspect);
        }
        body
    }

    fn in_transaction<T>(
        &self,
        access: &mut Access,
        work: impl FnOnce(&Connection) -> rusqlite::Result<T>,
    ) -> Option<T> {
        if access.health == Health::Suspect {
            let is_sound = self.with_connection(access, |connection| Ok(database::is_sound(connection)));
            access.health = if is_sound == Some(true) { Health::Sound } else { Health::Broken };
        }
        if access.health == Health::Broken {
            self.rebuild(access)?;
        }
        self.with_connection(access, |connection| {
            let transaction = connection.transaction()?;
            let result = work(&transaction)?;
            transaction.commit().map(|()| result)
        })
    }

    /// Replaces the file by one with the same readable bodies. Readers wait meanwhile.
    fn rebuild(&self, access: &mut Access) -> Option<()> {
        let ids = access.ids.clone().filter(|_| self.fault.get().is_none())?;
        tracing::warn!(path = %self.path.display(), "the structure of the file of records and items is damaged, so it is rebuilt");
        let rebuilt = self.path.with_extension(REBUILT);
        let on_disk = |result: io::Result<()>| result.map_err(|error| self.fail(Fault::Disk(error.to_string()))).ok();
        on_disk(unless_missing(std::fs::remove_file(&rebuilt)))?;
        let salvaged = if ids.is_empty() {
            database::open(&rebuilt).map(drop).map_err(|error| self.note(access, &error)).ok()
        } else {
            self.with_connection(access, |damaged| database::salvage(damaged, ids, &rebuilt))
        };
        if salvaged.is_none() {
            on_disk(unless_missing(std::fs::remove_file(&rebuilt)))?;
            return None;
        }
        access.connection = None;
        on_disk(std::fs::rename(&rebuilt, &self.path))?;
        on_disk(std::fs::File::open(self.path.parent()?).and_then(|folder| folder.sync_all()))?;
        access.health = Health::Sound;
        Some(())
    }

    fn with_connection<T>(
        &self,
        access: &mut Access,
        work: impl FnOnce(&mut Connection) -> rusqlite::Result<T>,
    ) -> Option<T> {
        let result = match &mut access.connection {
            _ if self.fault.get().is_some() => return None,
            Some(open) => work(open),
            closed => database::open(&self.path).and_then(|open| work(closed.insert(open))),
        };
        result.map_err(|error| self.note(access, &error)).ok()
    }

    /// A full disk is no fault: the transaction is undone, and the log still has the data.
    fn note(&self, access: &mut Access, error: &rusqlite::Error) {
        match Trouble::of(error) {
            Trouble::Full => tracing::warn!("the disk is full, so records and items stay in memory"),
            Trouble::Disk => self.fail(Fault::Disk(error.to_string())),
            Trouble::Damage => access.health = Health::Broken,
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
        let mut access = lock(&self.access);
        let first_id = access.ids.as_ref().map(|ids| ids.end);
        let places: Vec<Place> = self.in_transaction(&mut access, |connection| {
            let insert = |(offset, body): (u64, &&[u8])| {
                let size =
                    u32::try_from(body.len()).map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))?;
                let stored = if self.writes_plain_text { Ok(Cow::Borrowed(*body)) } else { self.cipher.seal(body) };
                let stored = stored.map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))?;
                let id = database::insert(connection, first_id.map(|first| first + offset), &stored)?;
                Ok(Place { id, size, checksum: crc32fast::hash(body) })
            };
            (0..).zip(bodies).map(insert).collect()
        })?;
        if let Some(ids) = &mut access.ids {
            ids.end += places.len() as u64;
        }
        Some(places)
    }

    fn read(&self, place: Place) -> Option<Vec<u8>> {
        let body = self.select(place);
        if body.is_some() {
            lock(&self.damaged).remove(&place.id);
        } else {
            lock(&self.damaged).insert(place.id);
            (self.on_damage)();
        }
        body
    }

    fn release(&self, place: Place) {
        lock(&self.damaged).remove(&place.id);
        lock(&self.garbage).fresh.push(place);
    }
}
