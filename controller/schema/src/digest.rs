//! The key and the digest of each kind of rows.
//!
//! A row's hash is SipHash-1-3 over its encoding, keyed with the table's number; the parts of it that are large and seldom change (an
//! instance's attributes, a service's configuration) are hashed when they change, tags one by one.

use std::fmt::Debug;
use std::hash::Hasher as _;

use siphasher::sip::SipHasher13;

use crate::body::Body;
use crate::codec::EncodedRow;
use crate::key::{
    CapacityProviderKey, ClusterId, DefinitionKey, DeploymentKey, DocumentKey, FamilyKey, InstanceKey, LogGroupKey,
    LogStreamKey, ParameterKey, RevisionKey, ScalingKey, SecretKey, ServiceKey, SubnetKey, TaskId, TaskSetKey,
    TokenKey,
};
use crate::row::{
    AccountSettingKey, AccountSettingRow, CapacityProviderRow, ClusterRow, CostKey, CostRow, DefinitionRow,
    DeploymentRow, DocumentRow, FamilyRow, InstanceRow, LogGroupRow, LogStreamRow, ParameterRow, PastParameterRow,
    RevisionRow, ScalingRow, SecretRow, SecretVersionRow, ServiceEventsRow, ServiceRow, SubnetRow, TaskRow, TaskSetRow,
    TokenRow,
};

/// The initial size of the buffer for a row's encoding. It holds a usual task or instance, and grows for larger rows.
const ENCODING_BYTES: usize = 1024;

/// What a table holds.
pub trait Row: EncodedRow + Clone + Debug + PartialEq {
    /// Where it is found.
    type Key: Ord + Clone + Debug;

    /// Its place.
    fn key(&self) -> Self::Key;

    /// The digest of its large parts that seldom change; 0 where it has none.
    fn fixed_digest(&self) -> u64 {
        self.encode_fixed().map_or(0, |fixed| digest_of(Self::TABLE, &fixed))
    }

    /// The digest of a row whose body isn't in memory.
    fn stored_digest(&self) -> Option<u64> {
        None
    }

    /// Whether the row's body is on the disk.
    fn is_stored(&self) -> bool {
        false
    }

    /// Its digest, with that of those parts.
    fn digest(&self, fixed: u64) -> u64 {
        if let Some(digest) = self.stored_digest() {
            return digest;
        }
        let mut live = Vec::with_capacity(ENCODING_BYTES);
        self.encode_live(&mut live);
        digest_of_all(Self::TABLE, [&live, &fixed.to_le_bytes(), &self.digest_of_parts().to_le_bytes()])
    }
}

/// The digest of bytes in a domain of their own.
pub fn digest_of(domain: u8, bytes: &[u8]) -> u64 {
    digest_of_all(domain, [bytes])
}

/// The digest of bytes that follow each other.
fn digest_of_all<const N: usize>(domain: u8, parts: [&[u8]; N]) -> u64 {
    let mut hasher = SipHasher13::new_with_keys(u64::from(domain), 0);
    parts.into_iter().for_each(|part| hasher.write(part));
    hasher.finish()
}

macro_rules! row {
    ($row:ty, $key:ty, |$it:ident| $get:expr) => {
        impl Row for $row {
            type Key = $key;

            fn key(&self) -> $key {
                let $it = self;
                $get
            }
        }
    };
}

row!(AccountSettingRow, AccountSettingKey, |row| row.key.clone());
row!(CostRow, CostKey, |row| row.key);
row!(ClusterRow, ClusterId, |row| row.id);
row!(FamilyRow, FamilyKey, |row| row.key.clone());
row!(DefinitionRow, DefinitionKey, |row| row.key.clone());
row!(InstanceRow, InstanceKey, |row| row.key);
row!(ServiceRow, ServiceKey, |row| row.key);
row!(ServiceEventsRow, ServiceKey, |row| row.key);
row!(DeploymentRow, DeploymentKey, |row| row.key);
row!(RevisionRow, RevisionKey, |row| row.key);
row!(TaskRow, (ClusterId, TaskId), |row| row.key.sort_key());
row!(TaskSetRow, TaskSetKey, |row| row.key);
row!(TokenRow, TokenKey, |row| row.key.clone());
row!(CapacityProviderRow, CapacityProviderKey, |row| row.key.clone());
row!(ScalingRow, ScalingKey, |row| row.key.clone());
row!(LogGroupRow, LogGroupKey, |row| row.key.clone());
row!(LogStreamRow, LogStreamKey, |row| row.key.clone());
row!(SubnetRow, SubnetKey, |row| row.key.clone());
row!(ParameterRow, ParameterKey, |row| row.key.clone());
row!(SecretRow, SecretKey, |row| row.key.clone());
row!(SecretVersionRow, (SecretKey, std::sync::Arc<str>), |row| row.key.clone());
row!(PastParameterRow, (ParameterKey, u64), |row| (row.0.key.clone(), row.0.version));

impl Row for DocumentRow {
    type Key = DocumentKey;

    fn key(&self) -> DocumentKey {
        self.key.clone()
    }

    fn stored_digest(&self) -> Option<u64> {
        match &self.body {
            Body::InMemory(_) => None,
            Body::Stored(stored) => Some(stored.digest),
            Body::Lost(lost) => Some(lost.digest),
        }
    }

    fn is_stored(&self) -> bool {
        self.body.stored().is_some()
    }
}
