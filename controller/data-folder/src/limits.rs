//! The bounds of the data folder, each with its unit and with what happens there.

use std::time::Duration;

/// Times at which a controller looks how much room its disk has.
pub const ROOM_LOOK: Duration = Duration::from_secs(2);
/// Bytes of its disk below which a controller says that it is full. The log has some files in reserve, so it goes on for a while.
pub const ROOM_BYTES_MIN: u64 = 64 * 1_024 * 1_024;
/// Bytes of a blob that are read, written or sent at a time.
pub const BLOB_PART_BYTES: usize = 256 * 1024;
/// Room on the disk below which no blob is written: the log needs it more.
pub const BLOB_ROOM_BYTES_MIN: u64 = 4 * ROOM_BYTES_MIN;
/// A blob up to this size is hashed before every read. A larger blob is hashed first only if its file has changed.
pub const BLOB_ALWAYS_VERIFIED_BYTES_MAX: u64 = 1_024 * 1_024;
/// At this size, the audit trail continues in a new file.
pub const AUDIT_FILE_BYTES_MAX: u64 = 64 << 20;
/// Files of the audit trail. The oldest is deleted.
pub const AUDIT_FILES_MAX: usize = 16;
/// Events that wait for the disk. Further events are dropped, and the log says so.
pub const AUDIT_WAITING_MAX: usize = 65_536;
/// Events are collected for this long, and then written together.
pub const AUDIT_PAUSE: Duration = Duration::from_millis(50);
/// Refusals that a controller records in a minute, so that a flood of them can't quickly displace the trail. Others are dropped.
pub const AUDIT_REFUSALS_MAX: usize = 600;
