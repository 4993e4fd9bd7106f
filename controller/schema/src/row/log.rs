//! Rows of CloudWatch Logs: which log groups and streams there are, and where a stream's events rest. The events themselves
//! never come here.

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_proto::logs::LogGroupClass;

use crate::key::{InstanceKey, LogGroupKey, LogStreamKey, Millis};

/// A log group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogGroupRow {
    /// Region, account and name.
    pub key: LogGroupKey,
    /// When it was created.
    pub created_at: Millis,
    /// Days for which its events are kept; `None`: for good.
    pub retention_days: Option<u32>,
    /// Whether DeleteLogGroup is refused.
    pub is_protected: bool,
    /// Its tags.
    pub tags: Arc<BTreeMap<String, String>>,
    /// How many streams it has.
    pub streams: u32,
    /// The ARN of its KMS key, which is stored only.
    pub kms_key_id: Option<String>,
    /// Its class, which is never `Unspecified`.
    pub class: LogGroupClass,
}

/// Milliseconds of a day of retention.
const DAY_MS: Millis = 86_400_000;

impl LogGroupRow {
    /// Events of before are past its retention.
    #[must_use]
    pub fn keep_from(&self, now: Millis) -> Millis {
        self.retention_days.map_or(0, |days| now.saturating_sub(Millis::from(days) * DAY_MS))
    }
}

/// A log stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogStreamRow {
    /// Its group and its name.
    pub key: LogStreamKey,
    /// When it was created.
    pub created_at: Millis,
    /// The container instance whose agent keeps its events; `None` before there is one.
    pub instance: Option<InstanceKey>,
}
