//! Encoding of the parameter store: its rows and its changes.

use drydock_proto::state as wire;
use std::sync::Arc;
use wire::parameter_change::Change as Wire;

use super::Bad;
use super::parts::need;
use super::row::{FromWire, WireRow};
use crate::command::{ParameterChange, PutParameter};
use crate::key::{ParameterKey, ScopeId};
use crate::row::{ParameterRow, PastParameterRow, Sealed};

impl WireRow for ParameterRow {
    type Wire = wire::ParameterRow;
    const TABLE: u8 = 32;

    fn to_wire(&self) -> wire::ParameterRow {
        wire::ParameterRow {
            scope: self.key.scope.0,
            name: self.key.name.to_string(),
            version: self.version,
            document: Some((*self.document).clone()),
            value: self.value.as_bytes().to_vec(),
            tags: self.tags.clone(),
        }
    }
}

impl FromWire for ParameterRow {
    fn from_wire(row: wire::ParameterRow) -> Result<Self, Bad> {
        Ok(Self {
            key: ParameterKey { scope: ScopeId(row.scope), name: row.name.into() },
            version: row.version,
            document: Arc::new(need(row.document, "document of a parameter")?),
            value: Sealed::new(row.value),
            tags: row.tags,
        })
    }
}

impl WireRow for PastParameterRow {
    type Wire = wire::ParameterRow;
    const TABLE: u8 = 33;

    fn to_wire(&self) -> wire::ParameterRow {
        self.0.to_wire()
    }
}

impl FromWire for PastParameterRow {
    fn from_wire(row: wire::ParameterRow) -> Result<Self, Bad> {
        ParameterRow::from_wire(row).map(Self)
    }
}

pub(super) fn change(change: &ParameterChange) -> wire::ParameterChange {
    let change = match change {
        ParameterChange::Put(put) => {
            Wire::Put(wire::PutParameter { request: Some(put.request.clone()), value: put.value.as_bytes().to_vec() })
        }
        ParameterChange::Delete(request) => Wire::Delete(request.clone()),
        ParameterChange::DeleteAll(request) => Wire::DeleteAll(request.clone()),
        ParameterChange::Tag(request) => Wire::Tag(request.clone()),
        ParameterChange::Untag(request) => Wire::Untag(request.clone()),
    };
    wire::ParameterChange { change: Some(change) }
}

pub(super) fn from_change(change: wire::ParameterChange) -> Result<ParameterChange, Bad> {
    Ok(match need(change.change, "change of the parameter store that this build knows")? {
        Wire::Put(put) => ParameterChange::Put(Box::new(PutParameter {
            request: need(put.request, "request of PutParameter")?,
            value: Sealed::new(put.value),
        })),
        Wire::Delete(request) => ParameterChange::Delete(request),
        Wire::DeleteAll(request) => ParameterChange::DeleteAll(request),
        Wire::Tag(request) => ParameterChange::Tag(request),
        Wire::Untag(request) => ParameterChange::Untag(request),
    })
}
