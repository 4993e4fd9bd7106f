//! The versions of a key. The current object keeps the row that it has in a bucket without versioning, so ordinary reads and listings
//! never meet history. Noncurrent objects and all delete markers are [`Version`] rows, the newest first. If a key has such rows but no
//! current object, its newest version is a delete marker.

use std::collections::BTreeSet;

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::table::rows::text;
use drydock_kit::table::{Change, Members, Records, Row};
use drydock_kit::{AwsError, Millis, refused};
use drydock_model::ids;
use serde::{Deserialize, Serialize};

use super::buckets::Bucket;
use super::objects::{Object, is_upgraded, no_such_key};
use super::setting_rules::invalid_argument;
use super::settings::VERSIONING;

/// Objects of a bucket, with their versions and delete markers. A write that would add another is refused.
const VERSIONS_MAX: u64 = 100_000;
/// The id of a version that was written while versioning wasn't enabled.
pub(super) const NULL: &str = "null";
/// Ends the key in a row's name, and sorts before every continuation of the key.
pub(super) const KEY_END: &str = "\0\0";
/// Stands for a key's own NUL in a row's name.
const ESCAPED_NUL: &str = "\0\u{1}";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Versioning {
    Off,
    Enabled,
    Suspended,
}

impl Versioning {
    pub(super) fn of(records: &Records<'_>, bucket: &Bucket) -> Self {
        let setting = VERSIONING.of(records, bucket).filter(|_| is_upgraded(records));
        match setting.as_ref().map(|setting| text(setting, "Status")) {
            Some("Enabled") => Self::Enabled,
            Some("Suspended") => Self::Suspended,
            _ => Self::Off,
        }
    }
}

/// A version's place in the history of its key. The default is that of an object in a bucket without versioning.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Stamp {
    /// Higher than that of every older version.
    pub(super) sequence: u64,
    /// `None` for the null version.
    pub(super) id: Option<String>,
}

impl Stamp {
    pub(super) fn is_unversioned(&self) -> bool {
        *self == Self::default()
    }

    pub(super) fn id_or_null(&self) -> &str {
        self.id.as_deref().unwrap_or(NULL)
    }

    /// The id as responses have it. They omit `null` unless versioning was ever configured.
    pub(super) fn shown(&self, versioning: Versioning) -> Option<&str> {
        self.id.as_deref().or((versioning != Versioning::Off).then_some(NULL))
    }
}

/// An id has 12 digits of the sequence, 12 random digits and 8 check digits. With the sequence, a version is found without a search,
/// and a listing continues after a deleted version. The check digits tell an invented id from a deleted version's, as S3 does.
fn id_of(bits: u128) -> String {
    format!("{bits:024x}{:08x}", ids::hash(bits, 0) >> 96)
}

/// The sequence in an id. `None` for `null`, and for a text that never was an id.
pub(super) fn sequence_of(id: &str) -> Option<u64> {
    let bits = u128::from_str_radix(id.get(..24)?, 16).ok()?;
    u64::try_from(bits >> 48).ok().filter(|_| id_of(bits) == id)
}

/// Whether a version can have this id here.
#[must_use]
pub fn is_version_id(id: &str) -> bool {
    id == NULL || sequence_of(id).is_some()
}

pub(super) fn check_id(records: &Records<'_>, id: &str) -> Result<(), AwsError> {
    if id == NULL {
        return Ok(());
    }
    if !is_upgraded(records) {
        return Err(refused(
            Origin::missing(&id),
            "NoSuchVersion",
            "The specified version does not exist: objects have no versions here.",
        ));
    }
    sequence_of(id).map(drop).ok_or_else(|| invalid_argument("versionId", id, "Invalid version id specified"))
}

pub(super) fn no_such_version(key: &str, id: &str) -> AwsError {
    refused(Origin::missing(&id), "NoSuchVersion", "The specified version does not exist.")
        .with("Key", key)
        .with("VersionId", id)
}

/// Under its bucket, its key and its inverted sequence.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Version {
    Object(Box<Object>),
    DeleteMarker { stamp: Stamp, modified: Millis },
}

impl Row for Version {
    const PREFIX: &'static str = "s3/version/";
}

impl Version {
    pub(super) fn stamp(&self) -> &Stamp {
        match self {
            Self::Object(object) => &object.stamp,
            Self::DeleteMarker { stamp, .. } => stamp,
        }
    }

    pub(super) fn modified(&self) -> Millis {
        match self {
            Self::Object(object) => object.modified,
            Self::DeleteMarker { modified, .. } => *modified,
        }
    }

    pub(super) fn object(&self) -> Option<&Object> {
        match self {
            Self::Object(object) => Some(object),
            Self::DeleteMarker { .. } => None,
        }
    }

    /// The first key from `first` on that has a noncurrent version or a delete marker.
    pub(super) fn next_key(records: &Records<'_>, bucket: &Bucket, first: &str) -> Option<String> {
        let (name, _) = Self::onward(records, &bucket.row(""), &first.replace('\0', ESCAPED_NUL)).next()?;
        Some(name.rsplit_once(KEY_END)?.0.replace(ESCAPED_NUL, "\0"))
    }
}

fn rank(sequence: u64) -> String {
    format!("{:016x}", u64::MAX - sequence)
}

/// The stored versions of one key, and the changes that a request makes to them. Reads don't see these changes.
pub(super) struct History<'a> {
    records: Records<'a>,
    current_row: String,
    /// What the names of the key's [`Version`] rows begin with.
    prefix: String,
    pub(super) current: Option<Object>,
    removed: BTreeSet<u64>,
    added: Option<Version>,
}

impl<'a> History<'a> {
    pub(super) fn of(records: &Records<'a>, bucket: &Bucket, key: &str) -> Self {
        let current_row = bucket.row(key);
        Self {
            records: *records,
            current: Object::get(records, &current_row),
            current_row,
            prefix: bucket.row(&key.replace('\0', ESCAPED_NUL)) + KEY_END,
            removed: BTreeSet::new(),
            added: None,
        }
    }

    fn row(&self, sequence: u64) -> String {
        format!("{}{}", self.prefix, rank(sequence))
    }

    fn is_current(&self, sequence: u64) -> bool {
        self.current.as_ref().is_some_and(|current| current.stamp.sequence == sequence)
    }

    /// The versions whose sequence is at most `newest`, the newest first.
    pub(super) fn back_from(&self, newest: u64) -> impl Iterator<Item = Version> {
        let at_most = move |sequence: u64| match &self.current {
            Some(current) if current.stamp.sequence <= sequence => Some(Version::Object(Box::new(current.clone()))),
            _ => Version::onward(&self.records, &self.prefix, &rank(sequence)).next().map(|(_, version)| version),
        };
        let mut bound = Some(newest);
        std::iter::from_fn(move || {
            let version = at_most(bound?)?;
            bound = version.stamp().sequence.checked_sub(1);
            Some(version)
        })
    }

    pub(super) fn latest(&self) -> Option<Version> {
        self.back_from(u64::MAX).next()
    }

    pub(super) fn find(&self, id: &str) -> Option<Version> {
        if id == NULL {
            return self.back_from(u64::MAX).find(|version| version.stamp().id.is_none());
        }
        self.back_from(sequence_of(id)?).next().filter(|version| version.stamp().id_or_null() == id)
    }

    pub(super) fn remove(&mut self, version: &Version) {
        self.removed.insert(version.stamp().sequence);
    }

    /// The stamp for a new version. `ordinal` tells the versions of one request apart.
    pub(super) fn next_stamp(&self, versioning: Versioning, ordinal: u32) -> Stamp {
        let latest = self.latest().map_or(0, |version| version.stamp().sequence);
        if versioning == Versioning::Off && latest == 0 {
            return Stamp::default();
        }
        let sequence = self.records.now.max(latest + 1);
        let bits = (u128::from(sequence) << 48) | (ids::hash(self.records.bits, ordinal) >> 80);
        Stamp { sequence, id: (versioning == Versioning::Enabled).then(|| id_of(bits)) }
    }

    /// Makes a version the latest. A null version replaces the earlier null version. A request adds at most one version to a key.
    pub(super) fn add(&mut self, version: Version) {
        if version.stamp().id.is_none()
            && let Some(replaced) = self.find(NULL)
        {
            self.remove(&replaced);
        }
        self.added = Some(version);
    }

    /// The changes of the key's rows. The caller stores the bucket, whose count this updates.
    pub(super) fn changes(&self, bucket: &mut Bucket) -> Result<Vec<Change>, AwsError> {
        bucket.objects = bucket.objects.saturating_sub(self.removed.len() as u64) + u64::from(self.added.is_some());
        if bucket.objects > VERSIONS_MAX {
            let counted = match Versioning::of(&self.records, bucket) {
                Versioning::Off => "objects here.",
                Versioning::Enabled | Versioning::Suspended => {
                    "versions and delete markers here. Delete old versions by their ids."
                }
            };
            return Err(self.records.invalid(Gap, format!("A bucket can have at most {VERSIONS_MAX} {counted}")));
        }
        let noncurrent = self.removed.iter().filter(|sequence| !self.is_current(**sequence));
        let mut changes: Vec<Change> = noncurrent.map(|sequence| Version::remove(&self.row(*sequence))).collect();
        let survivor = self.back_from(u64::MAX).find(|version| !self.removed.contains(&version.stamp().sequence));
        if let Some(survivor) = &survivor {
            let sequence = survivor.stamp().sequence;
            match (self.is_current(sequence), self.added.is_some()) {
                (true, false) => return Ok(changes),
                (true, true) => changes.push(survivor.put(&self.row(sequence))),
                // This object becomes current again.
                (false, false) if survivor.object().is_some() => changes.push(Version::remove(&self.row(sequence))),
                (false, _) => {}
            }
        }
        if let Some(marker) = self.added.as_ref().filter(|added| added.object().is_none()) {
            changes.push(marker.put(&self.row(marker.stamp().sequence)));
        }
        match self.added.as_ref().or(survivor.as_ref()).and_then(Version::object) {
            Some(object) => changes.push(object.put(&self.current_row)),
            None if self.current.is_some() => changes.push(Object::remove(&self.current_row)),
            None => {}
        }
        Ok(changes)
    }
}

/// How a request fails if the latest version of its key is a delete marker.
#[derive(Clone, Copy)]
pub(super) enum IfDeleted {
    NoSuchKey,
    /// With the request's HTTP method.
    NotAllowed(&'static str),
}

/// The object that a request names by `Bucket`, `Key` and `VersionId`.
pub(super) struct Named<'a> {
    pub(super) bucket: Bucket,
    pub(super) object: Object,
    history: History<'a>,
}

impl<'a> Named<'a> {
    pub(super) fn of(records: &Records<'a>, request: &Members, if_deleted: IfDeleted) -> Result<Self, AwsError> {
        let bucket = Bucket::of(records, request)?;
        let key = text(request, "Key");
        let history = History::of(records, &bucket, key);
        let id = request.get("VersionId").and_then(|id| id.as_str());
        id.map_or(Ok(()), |id| check_id(records, id))?;
        let version = id.map_or_else(|| history.latest(), |id| history.find(id));
        let stamp = match (version, id) {
            (Some(Version::Object(object)), _) => return Ok(Self { bucket, object: *object, history }),
            (Some(Version::DeleteMarker { stamp, .. }), _) => stamp,
            (None, Some(id)) if Versioning::of(records, &bucket) != Versioning::Off => {
                return Err(no_such_version(key, id));
            }
            (None, _) => return Err(no_such_key(key)),
        };
        let error = match (if_deleted, id) {
            (IfDeleted::NoSuchKey, None) => no_such_key(key),
            (IfDeleted::NoSuchKey, Some(_)) => not_allowed("GET"),
            (IfDeleted::NotAllowed(method), _) => not_allowed(method),
        };
        Err(error.with("x-amz-delete-marker", true).with("x-amz-version-id", stamp.id_or_null()))
    }

    /// The `VersionId` of a response.
    pub(super) fn shown_id(&self) -> Option<&str> {
        self.object.stamp.shown(Versioning::of(&self.history.records, &self.bucket))
    }

    /// Stores the changed object in its place.
    pub(super) fn update(&self) -> Change {
        let sequence = self.object.stamp.sequence;
        if self.history.is_current(sequence) {
            self.object.put(&self.history.current_row)
        } else {
            Version::Object(Box::new(self.object.clone())).put(&self.history.row(sequence))
        }
    }
}

fn not_allowed(method: &str) -> AwsError {
    let error = refused(Aws, "MethodNotAllowed", "The specified method is not allowed against this resource.");
    error.with("Method", method).with("ResourceType", "DeleteMarker").with("allow", "DELETE")
}
