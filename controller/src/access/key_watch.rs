//! Sees to it that all controllers have the same key for secrets. One with another key, or none, would write values that nobody else
//! can read: it says so, encrypts nothing, and hands leadership to one whose key most of them have.

use drydock_consensus::Role;
use drydock_leader::keys::Keys;

use crate::core::Core;
use crate::membership::peer_watch::PeerReport;

/// What is known, and what was said last, so that it is said once.
#[derive(Debug, Default)]
pub(crate) struct KeyWatch {
    /// Of those that answer now: whoever doesn't may have another key by now.
    known: Keys,
    said: Option<&'static str>,
    unread: String,
}

/// What a controller tells of its keys.
pub(crate) fn told_by(told: &PeerReport) -> (u64, Option<Vec<String>>) {
    (told.answer.id, told.answer.secrets_keys.as_ref().map(|keys| keys.ids.clone()))
}

impl Core {
    /// Its own keys, and those that the others have told of.
    pub(crate) fn keys_of_all(&self, others: &[PeerReport]) -> Keys {
        let mut keys = Keys::default();
        others.iter().map(told_by).chain([(self.me, Some(self.vault.ids()))]).for_each(|(id, ids)| keys.tell(id, ids));
        keys
    }
}

impl KeyWatch {
    /// Looks at its own file and at what the other voters have told. Gives the keys of all.
    pub(crate) async fn look(&mut self, core: &Core, told: &[PeerReport]) -> &Keys {
        let read = core.vault.read_again().await.map_err(|error| error.to_string()).err().unwrap_or_default();
        if read != self.unread {
            if !read.is_empty() {
                tracing::error!(reason = read, "the keys for secrets stay as they were");
            }
            self.unread = read;
        }
        let members = core.directory.now();
        self.known = core.keys_of_all(told);
        let (voters, answering) = (members.voters(), told.iter().map(|told| told.answer.id));
        let trouble = self.known.trouble(core.me, voters);
        let better = self.known.better(core.me, answering);
        // Where too few answer, what was known holds for as long as its own keys are the same.
        if let Some(shared) = self.known.may_encrypt(core.me, voters) {
            // What comes while leadership is handed over waits for the next leader.
            core.vault.set_shared(Some(shared).filter(|shared| *shared || better.is_none()));
        }
        if trouble != self.said {
            match trouble {
                Some(trouble) => tracing::error!("this controller {trouble}: start all with the same --secrets-key"),
                None => tracing::info!("this controller has the key for secrets that the others have"),
            }
            self.said = trouble;
        }
        if let Some(better) = better
            && core.leaderships.now().role == Role::Leader
        {
            tracing::warn!(to = better, "leadership is handed over to a controller with the right key for secrets");
            core.handle.transfer(Some(better), drop);
        }
        &self.known
    }
}
