//! Tags of a resource that may be tagged often: a version shares what didn't change with the one before, and each tag
//! carries its digest, so that one more tag costs one more tag. Pure values.

use std::sync::Arc;

use drydock_proto::ecs;
use prost::Message as _;

use crate::digest::digest_of;

/// Digests of tags have a domain of their own, apart from the tables'.
const DOMAIN: u8 = 255;

/// Tags in the order in which their keys first came.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Tags(Arc<[Entry]>);

#[derive(Debug, Clone, PartialEq)]
struct Entry {
    tag: Arc<ecs::Tag>,
    digest: u64,
}

impl Entry {
    fn new(tag: ecs::Tag) -> Self {
        Self { digest: digest_of(DOMAIN, &tag.encode_to_vec()), tag: Arc::new(tag) }
    }
}

impl From<Vec<ecs::Tag>> for Tags {
    fn from(tags: Vec<ecs::Tag>) -> Self {
        Self(tags.into_iter().map(Entry::new).collect())
    }
}

impl Tags {
    /// How many.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// All of them; what two versions have in common is the same.
    pub fn shared(&self) -> impl Iterator<Item = &Arc<ecs::Tag>> {
        self.0.iter().map(|entry| &entry.tag)
    }

    /// As the API gives them.
    #[must_use]
    pub fn to_vec(&self) -> Vec<ecs::Tag> {
        self.shared().map(|tag| ecs::Tag::clone(tag)).collect()
    }

    /// With these too: the value of a key that is there already is replaced.
    #[must_use]
    pub fn with(&self, tags: &[ecs::Tag]) -> Self {
        let mut entries = self.0.to_vec();
        for tag in tags {
            let entry = Entry::new(tag.clone());
            match entries.iter_mut().find(|known| known.tag.key == tag.key) {
                Some(known) => *known = entry,
                None => entries.push(entry),
            }
        }
        Self(entries.into())
    }

    /// Without these keys; one that isn't there is no error.
    #[must_use]
    pub fn without(&self, keys: &[String]) -> Self {
        let stays = |entry: &&Entry| !keys.iter().any(|key| entry.tag.key.as_ref() == Some(key));
        Self(self.0.iter().filter(stays).cloned().collect())
    }

    /// A digest of all of them, in their order.
    #[must_use]
    pub fn digest(&self) -> u64 {
        let bytes: Vec<u8> = self.0.iter().flat_map(|entry| entry.digest.to_le_bytes()).collect();
        digest_of(DOMAIN, &bytes)
    }
}
