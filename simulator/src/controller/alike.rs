//! What should be alike on all controllers: their keys for secrets, and what their programs read. How one finds out that it isn't, and
//! what it does then.

use std::collections::BTreeMap;

use drydock_consensus::core::Input;
use drydock_consensus::{RaftId, Standing};
use drydock_leader::keys::Keys;
use drydock_leader::level;
use drydock_state::command::{ParameterChange, SCHEMA, SCHEMA_RELEASED};
use drydock_state::row::Sealed;
use drydock_state::{Command, State};

use super::{Controller, Out, Waits};
use crate::bugs::Bug;

/// Stands for a key for secrets: the first byte of what is encrypted with it.
pub type KeyId = u8;
/// The one that most controllers have.
pub const RIGHT_KEY: KeyId = 1;
/// Bytes of what is encrypted.
const SEALED_BYTES: usize = 64;

/// What a process knows of its own keys and of the other controllers.
#[derive(Debug, Default)]
pub(super) struct Known {
    /// As it last read its file.
    own: Vec<KeyId>,
    keys: Keys,
    may_encrypt: Option<bool>,
    /// The schema of entries that each of them reads.
    levels: BTreeMap<RaftId, u32>,
}

impl Controller {
    /// It has the previous release's program until it gets another one.
    pub const fn released(&mut self) {
        self.has_releases = true;
        self.program = SCHEMA_RELEASED;
    }

    /// Has the newest program from its next start on, and says whether it had another one.
    pub const fn upgrade(&mut self) -> bool {
        let old = self.program < SCHEMA || self.reads < SCHEMA;
        self.program = SCHEMA;
        old
    }

    /// Another controller calls, and says what its program reads.
    pub(crate) fn greeted(&mut self, by: RaftId, reads: u32) {
        if self.has_releases {
            self.known.levels.insert(by, reads);
        }
    }

    /// The schema of what it writes: all others can read it.
    pub(super) fn next_schema(&self) -> u32 {
        if !self.has_releases || (self.bug == Some(Bug::NewestWritten) && self.reads == SCHEMA) {
            return SCHEMA;
        }
        let others = self.members.members().keys().copied().filter(|id| *id != self.id);
        let all = level::read_by_all(&self.known.levels, others);
        self.state.next_schema(all).min(self.reads)
    }

    /// Sees to it that its program reads all that a state is made of.
    pub(super) fn check_level(&mut self, index: u64, state: &State) {
        if state.schema() > self.reads {
            self.out.push(Out::Finding(format!("it is of an earlier release, and can't read entry {index}")));
        }
    }

    /// The keys that it tells of.
    pub(crate) fn keys(&self) -> Vec<String> {
        self.known.own.iter().map(ToString::to_string).collect()
    }

    pub(super) fn read_keys(&mut self) {
        if self.known.own != self.key_file {
            self.known.own.clone_from(&self.key_file);
            self.known.may_encrypt = None;
        }
    }

    /// Reads its file of keys again, and compares with those that answer now.
    pub(crate) fn compare_keys(&mut self, told: Vec<(RaftId, Vec<String>)>) {
        self.read_keys();
        let answering: Vec<RaftId> = told.iter().map(|(id, _)| *id).collect();
        let votes = |id| self.members.get(id).is_some_and(|member| member.standing == Standing::Voter);
        self.known.keys = Keys::default();
        let all = told.into_iter().filter(|(id, _)| votes(*id)).chain([(self.id, self.keys())]);
        let all: Vec<_> = all.collect();
        all.into_iter().for_each(|(id, keys)| self.known.keys.tell(id, keys));
        let may_encrypt = self.known.keys.may_encrypt(self.id, self.members.voters().count());
        self.known.may_encrypt = may_encrypt.or(self.known.may_encrypt);
        if let Some(better) = self.known.keys.better(self.id, answering.into_iter())
            && self.leads_now().is_some()
        {
            let tag = self.tag(Waits::Nobody);
            self.input(Input::Transfer { tag, to: Some(better) });
        }
    }

    /// The key with which it may encrypt.
    pub(super) fn sealing_key(&self) -> Option<KeyId> {
        let may = self.known.may_encrypt == Some(true) || self.bug == Some(Bug::KeyOfItsOwn);
        self.known.own.first().copied().filter(|_| may)
    }

    /// Encrypts what must be. `None`: it can't, or others couldn't read it.
    pub(super) fn sealed(&self, mut command: Command) -> Option<Command> {
        if let Command::Parameter(ParameterChange::Put(put)) = &mut command {
            put.value = Sealed::new(vec![self.sealing_key()?; SEALED_BYTES]);
        }
        Some(command)
    }
}
