//! Encoding of the secrets store: its rows and its changes.

use std::sync::Arc;

use drydock_proto::state as wire;
use wire::secret_change::Change as Wire;

use super::Bad;
use super::parts::need;
use super::row::{FromWire, WireRow};
use crate::command::{NewSecretValue, SecretChange};
use crate::key::{ScopeId, SecretKey};
use crate::row::{Sealed, SecretRow, SecretVersionRow};

impl WireRow for SecretRow {
    type Wire = wire::SecretRow;
    const TABLE: u8 = 34;

    fn to_wire(&self) -> wire::SecretRow {
        wire::SecretRow {
            scope: self.key.scope.0,
            name: self.key.name.to_string(),
            document: Some((*self.document).clone()),
            ends_at: self.ends_at,
            policies: self.policies.clone(),
            replicas: self.replicas.clone(),
        }
    }
}

impl FromWire for SecretRow {
    fn from_wire(row: wire::SecretRow) -> Result<Self, Bad> {
        Ok(Self {
            key: SecretKey { scope: ScopeId(row.scope), name: row.name.into() },
            document: Arc::new(need(row.document, "document of a secret")?),
            ends_at: row.ends_at,
            policies: row.policies,
            replicas: row.replicas,
        })
    }
}

impl WireRow for SecretVersionRow {
    type Wire = wire::SecretVersionRow;
    const TABLE: u8 = 35;

    fn to_wire(&self) -> wire::SecretVersionRow {
        wire::SecretVersionRow {
            scope: self.key.0.scope.0,
            name: self.key.0.name.to_string(),
            created_at: self.created_at,
            stages: self.stages.iter().map(ToString::to_string).collect(),
            value: Some(wire::SecretValue {
                version_id: self.key.1.to_string(),
                binary: self.binary,
                value: self.value.as_bytes().to_vec(),
            }),
        }
    }
}

impl FromWire for SecretVersionRow {
    fn from_wire(row: wire::SecretVersionRow) -> Result<Self, Bad> {
        let value = need(row.value, "value of a secret's version")?;
        Ok(Self {
            key: (SecretKey { scope: ScopeId(row.scope), name: row.name.into() }, value.version_id.into()),
            created_at: row.created_at,
            stages: row.stages.into_iter().map(Into::into).collect(),
            binary: value.binary,
            value: Sealed::new(value.value),
        })
    }
}

fn value(value: &NewSecretValue) -> wire::SecretValue {
    wire::SecretValue {
        version_id: value.version_id.clone(),
        binary: value.binary,
        value: value.value.as_bytes().to_vec(),
    }
}

fn from_value(value: wire::SecretValue) -> NewSecretValue {
    NewSecretValue { version_id: value.version_id, binary: value.binary, value: Sealed::new(value.value) }
}

pub(super) fn change(change: &SecretChange) -> wire::SecretChange {
    let change = match change {
        SecretChange::Create(request, new) => {
            Wire::Create(wire::CreateSecret { request: Some((**request).clone()), value: new.as_ref().map(value) })
        }
        SecretChange::Put(request, new) => {
            Wire::Put(wire::PutSecretValue { request: Some(request.clone()), value: Some(value(new)) })
        }
        SecretChange::Update(request, new) => {
            Wire::Update(wire::UpdateSecret { request: Some(request.clone()), value: new.as_ref().map(value) })
        }
        SecretChange::Delete(request) => Wire::Delete(request.clone()),
        SecretChange::Restore(request) => Wire::Restore(request.clone()),
        SecretChange::Tag(request) => Wire::Tag(request.clone()),
        SecretChange::Untag(request) => Wire::Untag(request.clone()),
        SecretChange::Stage(request) => Wire::Stage(request.clone()),
        SecretChange::PutPolicy(request) => Wire::PutPolicy(request.clone()),
        SecretChange::DeletePolicy(request) => Wire::DeletePolicy(request.clone()),
        SecretChange::Rotate(request) => Wire::Rotate(request.clone()),
        SecretChange::CancelRotation(request) => Wire::CancelRotation(request.clone()),
        SecretChange::Replicate(request) => Wire::Replicate(request.clone()),
        SecretChange::RemoveReplicas(request) => Wire::RemoveReplicas(request.clone()),
    };
    wire::SecretChange { change: Some(change) }
}

pub(super) fn from_change(change: wire::SecretChange) -> Result<SecretChange, Bad> {
    Ok(match need(change.change, "change of the secrets store that this build knows")? {
        Wire::Create(create) => {
            let request = Box::new(need(create.request, "request of CreateSecret")?);
            SecretChange::Create(request, create.value.map(from_value))
        }
        Wire::Put(put) => {
            let request = need(put.request, "request of PutSecretValue")?;
            SecretChange::Put(request, from_value(need(put.value, "value of PutSecretValue")?))
        }
        Wire::Update(update) => {
            SecretChange::Update(need(update.request, "request of UpdateSecret")?, update.value.map(from_value))
        }
        Wire::Delete(request) => SecretChange::Delete(request),
        Wire::Restore(request) => SecretChange::Restore(request),
        Wire::Tag(request) => SecretChange::Tag(request),
        Wire::Untag(request) => SecretChange::Untag(request),
        Wire::Stage(request) => SecretChange::Stage(request),
        Wire::PutPolicy(request) => SecretChange::PutPolicy(request),
        Wire::DeletePolicy(request) => SecretChange::DeletePolicy(request),
        Wire::Rotate(request) => SecretChange::Rotate(request),
        Wire::CancelRotation(request) => SecretChange::CancelRotation(request),
        Wire::Replicate(request) => SecretChange::Replicate(request),
        Wire::RemoveReplicas(request) => SecretChange::RemoveReplicas(request),
    })
}
