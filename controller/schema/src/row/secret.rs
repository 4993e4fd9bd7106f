//! Rows of the secrets store.

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_proto::secretsmanager as sm;

use super::Sealed;
use crate::key::{Millis, SecretKey};

/// A secret; its values are its versions'.
#[derive(Debug, Clone, PartialEq)]
pub struct SecretRow {
    /// Region, account and name.
    pub key: SecretKey,
    /// As ListSecrets tells of it, without its versions and its end.
    pub document: Arc<sm::SecretListEntry>,
    /// After DeleteSecret: until when it can be restored.
    pub ends_at: Option<Millis>,
    /// The resource policies by their names. A policy without a name is under the empty text.
    pub policies: BTreeMap<String, String>,
    /// The replicas in other regions. Each has a row of its own, but shares the versions of this secret.
    pub replicas: Vec<sm::ReplicationStatusType>,
}

impl SecretRow {
    /// Whether this is the replica of a secret in another region.
    #[must_use]
    pub fn is_replica(&self) -> bool {
        self.document.primary_region.is_some() && self.replicas.is_empty()
    }
}

/// One version of a secret.
#[derive(Debug, Clone, PartialEq)]
pub struct SecretVersionRow {
    /// Whose it is, and its id.
    pub key: (SecretKey, Arc<str>),
    /// When it came.
    pub created_at: Millis,
    /// Its staging labels; each label is on one version of a secret at most.
    pub stages: Vec<Arc<str>>,
    /// Whether the value is bytes, and not text.
    pub binary: bool,
    /// The value.
    pub value: Sealed,
}

impl SecretVersionRow {
    /// Whether it has a staging label.
    #[must_use]
    pub fn has(&self, stage: &str) -> bool {
        self.stages.iter().any(|own| **own == *stage)
    }
}
