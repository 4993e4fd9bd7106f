//! Encoding of log groups and streams, and of what changes them.

use std::sync::Arc;

use drydock_proto::logs::LogGroupClass;
use drydock_proto::state as wire;
use wire::log_change::Change as Wire;

use super::Bad;
use super::parts::{from_instance_key, instance_key, need};
use super::row::{FromWire, WireRow};
use crate::command::LogChange;
use crate::key::{LogGroupKey, LogStreamKey, ScopeId};
use crate::row::{LogGroupRow, LogStreamRow};

impl WireRow for LogGroupRow {
    type Wire = wire::LogGroupRow;
    const TABLE: u8 = 48;

    fn to_wire(&self) -> wire::LogGroupRow {
        wire::LogGroupRow {
            scope: self.key.scope.0,
            name: self.key.name.to_string(),
            created_at: self.created_at,
            retention_days: self.retention_days,
            is_protected: self.is_protected,
            tags: (*self.tags).clone(),
            streams: self.streams,
            kms_key_id: self.kms_key_id.clone(),
            class: (self.class != LogGroupClass::Standard).then_some(self.class.into()),
        }
    }
}

impl FromWire for LogGroupRow {
    fn from_wire(row: wire::LogGroupRow) -> Result<Self, Bad> {
        Ok(Self {
            key: LogGroupKey { scope: ScopeId(row.scope), name: row.name.into() },
            created_at: row.created_at,
            retention_days: row.retention_days,
            is_protected: row.is_protected,
            tags: Arc::new(row.tags),
            streams: row.streams,
            kms_key_id: row.kms_key_id,
            class: match row.class {
                Some(number) => {
                    need(LogGroupClass::try_from(number).ok(), "class of log groups that this build knows")?
                }
                None => LogGroupClass::Standard,
            },
        })
    }
}

impl WireRow for LogStreamRow {
    type Wire = wire::LogStreamRow;
    const TABLE: u8 = 49;

    fn to_wire(&self) -> wire::LogStreamRow {
        wire::LogStreamRow {
            scope: self.key.group.scope.0,
            group: self.key.group.name.to_string(),
            name: self.key.name.to_string(),
            created_at: self.created_at,
            instance: self.instance.map(instance_key),
        }
    }
}

impl FromWire for LogStreamRow {
    fn from_wire(row: wire::LogStreamRow) -> Result<Self, Bad> {
        let group = LogGroupKey { scope: ScopeId(row.scope), name: row.group.into() };
        let instance = row.instance.as_ref().map(from_instance_key);
        Ok(Self { key: LogStreamKey { group, name: row.name.into() }, created_at: row.created_at, instance })
    }
}

pub(super) fn change(change: &LogChange) -> wire::LogChange {
    let change = match change {
        LogChange::CreateGroup(request) => Wire::CreateGroup(request.clone()),
        LogChange::DeleteGroup(request) => Wire::DeleteGroup(request.clone()),
        LogChange::PutRetention(request) => Wire::PutRetention(request.clone()),
        LogChange::DeleteRetention(request) => Wire::DeleteRetention(request.clone()),
        LogChange::CreateStream(request) => Wire::CreateStream(request.clone()),
        LogChange::DeleteStream(request) => Wire::DeleteStream(request.clone()),
        LogChange::Tag(request) => Wire::Tag(request.clone()),
        LogChange::Untag(request) => Wire::Untag(request.clone()),
        LogChange::Place { group, stream, instance } => Wire::Place(wire::PlaceLogStream {
            group: group.clone(),
            stream: stream.clone(),
            instance: Some(instance_key(*instance)),
        }),
    };
    wire::LogChange { change: Some(change) }
}

pub(super) fn from_change(change: wire::LogChange) -> Result<LogChange, Bad> {
    Ok(match need(change.change, "change of log groups that this build knows")? {
        Wire::CreateGroup(request) => LogChange::CreateGroup(request),
        Wire::DeleteGroup(request) => LogChange::DeleteGroup(request),
        Wire::PutRetention(request) => LogChange::PutRetention(request),
        Wire::DeleteRetention(request) => LogChange::DeleteRetention(request),
        Wire::CreateStream(request) => LogChange::CreateStream(request),
        Wire::DeleteStream(request) => LogChange::DeleteStream(request),
        Wire::Tag(request) => LogChange::Tag(request),
        Wire::Untag(request) => LogChange::Untag(request),
        Wire::Place(place) => LogChange::Place {
            group: place.group,
            stream: place.stream,
            instance: from_instance_key(&need(place.instance, "instance of a log stream")?),
        },
    })
}
