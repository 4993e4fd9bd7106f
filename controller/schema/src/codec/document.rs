//! Encoding of documents.

use drydock_proto::state as wire;

use super::Bad;
use super::row::{FromWire, WireRow};
use crate::body::{Body, LostBody};
use crate::key::{DocumentKey, ScopeId};
use crate::row::DocumentRow;
use drydock_model::kind_name::KindName;

impl WireRow for DocumentRow {
    type Wire = wire::DocumentRow;
    const TABLE: u8 = 50;

    fn to_wire(&self) -> wire::DocumentRow {
        wire::DocumentRow {
            scope: self.key.scope.0,
            kind: self.key.kind.to_string(),
            name: self.key.name.to_string(),
            body: self.bytes().into_owned(),
            lost: match self.body {
                Body::Lost(LostBody { size, digest }) => Some(wire::LostBody { size, digest }),
                Body::InMemory(_) | Body::Stored(_) => None,
            },
        }
    }
}

impl FromWire for DocumentRow {
    fn from_wire(row: wire::DocumentRow) -> Result<Self, Bad> {
        let key =
            DocumentKey { scope: ScopeId(row.scope), kind: KindName::Decoded(row.kind.into()), name: row.name.into() };
        let body = match row.lost {
            Some(wire::LostBody { size, digest }) => Body::Lost(LostBody { size, digest }),
            None => Body::InMemory(row.body.into()),
        };
        Ok(Self { key, body })
    }
}
