//! A key's material, and the timer that generates, rotates and deletes it.
//!
//! A write only names new material. The leader generates the bytes afterwards, so a slow RSA key delays no other write, and keys of
//! earlier releases take the same path at their first use.

use drydock_kit::table::rows::set;
use drydock_kit::table::{self, Answered, Members, typed};
use drydock_kit::{Apply, Call, ClockShift, Document, Millis, Next, Outcome, Query, Refusal, Scope, State, Timed};
use drydock_state::Answer;
use serde::{Deserialize, Serialize};
use serde_json::json;
use sha2::{Digest as _, Sha256};

use crate::key::Key;
use crate::proto::state::{KeyMaterial, KeyRing};
use crate::specs::{self, SYMMETRIC};
use crate::table::{DELETE_AT_ONCE, TABLE};
use crate::{Binary, DAY_MS};

/// The internal operation whose request is a [`MaterialName`]. The leader adds `Sealed`.
pub const STORE_MATERIAL: &str = "StoreKeyMaterial";
/// The log's name for the timer's other work. The request is the key's id.
pub(crate) const MEET_DEADLINES: &str = "/drydock.kms/MeetDeadlines";
/// AWS's bounds for the period of rotation, which also bound the growth of a ring.
pub(crate) const ROTATION_DAYS: std::ops::RangeInclusive<u16> = 90..=2_560;

/// Identifies one material of a key.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct MaterialName {
    /// The key's id.
    pub key_id: String,
    /// AWS's KeyMaterialId.
    pub material_id: String,
    /// AWS's KeySpec.
    pub spec: String,
    /// The key is one of AWS's, which the table doesn't store. That matters only until the key has a ring, so a ring's timer leaves it out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub is_managed: Option<bool>,
}

impl MaterialName {
    /// The name of imported bytes. Equal bytes get equal ids within one key.
    #[must_use]
    pub fn of_import(key_id: String, spec: String, bytes: &[u8]) -> Self {
        Self { material_id: material_id(&key_id, bytes), key_id, spec, is_managed: Some(false) }
    }

    /// The place for which the material is sealed. It has no region, because replicas share their material.
    #[must_use]
    pub fn place(&self) -> String {
        format!("kms {} {}", self.key_id, self.material_id)
    }

    /// The sealed bytes, once they exist.
    #[must_use]
    pub fn sealed(&self, state: &State, scope: &Scope) -> Option<Vec<u8>> {
        let ring: KeyRing = state.document(scope, &self.key_id)?;
        let material = ring.materials.into_iter().find(|material| material.id == self.material_id)?;
        Some(material.sealed).filter(|sealed| !sealed.is_empty())
    }
}

fn material_id(key_id: &str, source: &[u8]) -> String {
    hex::encode(Sha256::digest([key_id.as_bytes(), source].concat()))
}

impl KeyMaterial {
    fn numbered(key_id: &str, number: usize) -> Self {
        Self { id: material_id(key_id, number.to_string().as_bytes()), ..Self::default() }
    }

    pub(crate) const fn expiration_model(&self) -> &'static str {
        if self.expires_at > 0 { "KEY_MATERIAL_EXPIRES" } else { "KEY_MATERIAL_DOES_NOT_EXPIRE" }
    }
}

impl KeyRing {
    pub(crate) fn new(key_id: &str, spec: &str, is_imported: bool) -> Self {
        let materials = if is_imported { Vec::new() } else { vec![KeyMaterial::numbered(key_id, 0)] };
        Self { spec: spec.to_owned(), is_imported, materials, ..Self::default() }
    }

    pub(crate) fn current(&self) -> Option<&KeyMaterial> {
        self.materials.iter().rfind(|material| !material.is_pending)
    }

    pub(crate) fn awaits_import(&self) -> bool {
        self.is_imported
            && (self.materials.is_empty() || self.materials.iter().any(|material| material.sealed.is_empty()))
    }

    pub(crate) fn is_replica(&self) -> bool {
        !self.primary_region.is_empty()
    }

    pub(crate) fn primary_scope(&self, scope: &Scope) -> Scope {
        let region = if self.is_replica() { &self.primary_region } else { &scope.region };
        Scope { region: region.clone(), account: scope.account.clone() }
    }

    /// Zero days end automatic rotation.
    pub(crate) fn schedule_rotation(&mut self, now: Millis, days: u64) {
        if days != self.rotation_days {
            let period = days.clamp((*ROTATION_DAYS.start()).into(), (*ROTATION_DAYS.end()).into());
            let rotates = days > 0 && self.spec == SYMMETRIC && !self.is_imported;
            self.rotate_at = if rotates { now + period * DAY_MS } else { 0 };
            self.rotation_days = days;
        }
    }

    /// Makes the pending material current, or else new material.
    pub(crate) fn rotate(&mut self, key_id: &str, now: Millis, rotation_type: &str) {
        let pending = self.materials.pop_if(|material| material.is_pending);
        let material = pending.unwrap_or_else(|| KeyMaterial::numbered(key_id, self.materials.len()));
        let rotation_type = rotation_type.to_owned();
        self.materials.push(KeyMaterial { is_pending: false, rotated_at: now, rotation_type, ..material });
        self.has_asked = false;
    }

    /// Discards imported bytes. Only material that was ever current keeps its place.
    pub(crate) fn discard(&mut self, is_discarded: impl Fn(&KeyMaterial) -> bool) {
        self.materials.retain(|material| !(material.is_pending && is_discarded(material)));
        for material in self.materials.iter_mut().filter(|material| is_discarded(material)) {
            material.sealed.clear();
            material.expires_at = 0;
        }
    }

    /// Stores the ring, and gives the shared properties of a primary key to its replicas.
    pub(crate) fn store(&mut self, apply: &mut Apply<'_>, scope: &Scope, key_id: &str) {
        let replicas: &[String] = if self.is_replica() { &[] } else { &self.replica_regions };
        if self.deletion_days > 0 && self.delete_at == 0 && replicas.is_empty() {
            self.delete_at = apply.now + self.deletion_days * DAY_MS;
        }
        apply.put_document(scope, key_id, &*self);
        for region in replicas {
            let replica_scope = Scope { region: region.clone(), account: scope.account.clone() };
            let known = apply.state.document::<Self>(&replica_scope, key_id);
            let mut replica = known.unwrap_or_else(|| Self::new(key_id, &self.spec, self.is_imported));
            replica.primary_region.clone_from(&scope.region);
            replica.replica_regions.clone_from(&self.replica_regions);
            replica.rotate_at = self.rotate_at;
            replica.rotation_days = self.rotation_days;
            if !self.is_imported {
                replica.materials.clone_from(&self.materials);
            }
            apply.put_document(&replica_scope, key_id, &replica);
        }
    }

    /// Whether this ring makes its own material now.
    fn generates(&self) -> bool {
        !self.is_imported && !self.is_replica() && self.delete_at == 0
    }
}

impl Document for KeyRing {
    const KIND: &'static str = "kms:ring";

    fn shift_times(&mut self, shift: &ClockShift) {
        for at in [&mut self.rotate_at, &mut self.delete_at].into_iter().filter(|at| **at > 0) {
            shift.due(at);
        }
    }
}

impl Timed for KeyRing {
    fn next(&self, name: &str, query: &Query<'_>) -> Next {
        let may_ask = self.generates() && !self.has_asked && specs::check_supported(&self.spec).is_ok();
        if let Some(material) = self.current().filter(|material| may_ask && material.sealed.is_empty()) {
            let request = MaterialName {
                key_id: name.to_owned(),
                material_id: material.id.clone(),
                spec: self.spec.clone(),
                is_managed: None,
            };
            return Next::call(TABLE.name, STORE_MATERIAL, json!(request));
        }
        let expiries = self.materials.iter().map(|material| material.expires_at);
        let deadlines = expiries.chain([self.delete_at]).chain(self.generates().then_some(self.rotate_at));
        match deadlines.filter(|at| *at > 0).min() {
            Some(at) if at <= query.now => {
                Next::Write(Call { operation: MEET_DEADLINES.to_owned(), request: name.into() })
            }
            Some(at) => Next::At(at),
            None => Next::Idle,
        }
    }

    fn complete(self, name: &str, apply: &mut Apply<'_>, result: Result<&Outcome, &Refusal>) {
        if result.is_err() {
            apply.put_document(apply.scope, name, &Self { has_asked: true, ..self });
        }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Generated {
    sealed: Binary,
}

/// The first bytes for a material win, because ciphertexts may already depend on them.
pub(crate) fn store_material(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let name: MaterialName = typed(request)?;
    let Generated { sealed } = typed(request)?;
    let mut ring = match apply.state.document::<KeyRing>(apply.scope, &name.key_id) {
        Some(ring) => ring,
        None if name.is_managed == Some(true) => KeyRing::new(&name.key_id, &name.spec, false),
        None => Key::stored(apply, &name.key_id)?.ring,
    };
    let is_wanted = |material: &&mut KeyMaterial| material.id == name.material_id && material.sealed.is_empty();
    if let Some(material) = ring.materials.iter_mut().find(is_wanted).filter(|_| !ring.is_imported) {
        material.sealed = sealed.0;
        ring.store(apply, apply.scope, &name.key_id);
    }
    Ok(Members::new())
}

pub(crate) fn meet_deadlines(apply: &mut Apply<'_>, request: &[u8]) -> Answer {
    let id = &*String::from_utf8_lossy(request);
    let Some(mut ring) = apply.state.document::<KeyRing>(apply.scope, id) else { return Ok(Outcome::Done) };
    let past = 1..=apply.now;
    if past.contains(&ring.delete_at) {
        table::write(apply, &TABLE, &DELETE_AT_ONCE, set(json!({ "KeyId": id })))?;
        apply.remove_document::<KeyRing>(apply.scope, id);
        let primary_scope = ring.primary_scope(apply.scope);
        if let Some(mut primary) = apply.state.document::<KeyRing>(&primary_scope, id) {
            primary.replica_regions.retain(|region| *region != apply.scope.region);
            primary.store(apply, &primary_scope, id);
        }
        return Ok(Outcome::Done);
    }
    if ring.generates() && past.contains(&ring.rotate_at) {
        ring.rotate(id, apply.now, "AUTOMATIC");
        let days = std::mem::take(&mut ring.rotation_days);
        ring.schedule_rotation(apply.now, days);
    }
    ring.discard(|material| past.contains(&material.expires_at));
    ring.store(apply, apply.scope, id);
    Ok(Outcome::Done)
}
