//! Why a resource is a placeholder. Terraform keeps the note in its state, as the resource's private data, so the note lasts as long as
//! the resource and can be found by the resource's address, which a provider is never told.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// A provider's own private data is JSON, so it never begins like this.
const PREFIX: &[u8] = b"drydock:";

/// What a failure means for the stack.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Blame {
    /// AWS would refuse the resource too.
    Stack,
    /// AWS would refuse the resource unless the account has raised a quota.
    Quota,
    /// Drydock lacks a feature.
    Gap,
    /// The failure rests on a stand-in, or on something that only the real account has.
    Unknown,
    /// The provider has failed although the cluster has refused nothing. It may have missed something in a response.
    Provider,
    /// The cluster couldn't serve the request.
    Machine,
}

/// The note on a resource that wasn't created, or only in part.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    /// Whose failure it was.
    pub blame: Blame,
    /// The cluster's message, or else the provider's.
    pub message: String,
    /// The cluster has the resource, but a later step has failed.
    pub exists: bool,
}

impl Note {
    /// Reads a resource's private data. `None` if that data is the provider's.
    #[must_use]
    pub fn of(private: &[u8]) -> Option<Self> {
        serde_json::from_slice(private.strip_prefix(PREFIX)?).ok()
    }

    /// Whether the resource is absent for a reason that a corrected file can remove.
    pub(crate) fn is_worth_a_retry(&self) -> bool {
        !self.exists && self.blame != Blame::Gap
    }

    pub(crate) fn to_private(&self) -> Bytes {
        [PREFIX, serde_json::json!(self).to_string().as_bytes()].concat().into()
    }
}
