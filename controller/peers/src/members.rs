//! Who the controllers are and where they are reached: the membership as of the last applied change, with the
//! addresses that each member's context carries. Readers get an immutable version and never lock.

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::ArcSwap;
use drydock_consensus::{Membership, RaftId, Standing};
use drydock_proto::control::{AddControllerRequest, Controller};
use prost::Message as _;
use tokio::sync::watch;

/// One controller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberInfo {
    /// Its raft id.
    pub id: RaftId,
    /// Unique among the controllers.
    pub name: String,
    /// Where clients and agents reach it.
    pub api_address: String,
    /// Where the other controllers reach it.
    pub peer_address: String,
    /// Otherwise it is a learner.
    pub votes: bool,
    /// Whether the name and the addresses come from the log. If not, they come from this controller's configuration.
    pub is_recorded: bool,
}

impl MemberInfo {
    /// Whether the log already has the addresses that the member announces.
    pub fn is_recorded_as(&self, announcement: &AddControllerRequest) -> bool {
        self.is_recorded
            && self.api_address == announcement.api_address
            && self.peer_address == announcement.peer_address
    }
}

/// All controllers by id, and the ids that were ever removed.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Members {
    /// Voters and learners.
    pub by_id: BTreeMap<RaftId, MemberInfo>,
    /// These can never return.
    pub removed: std::collections::BTreeSet<RaftId>,
}

/// The current [`Members`]; clones share it.
#[derive(Debug, Clone)]
pub struct Directory {
    /// This controller, as it is configured.
    own: Arc<AddControllerRequest>,
    members: Arc<ArcSwap<Members>>,
    changes: watch::Sender<u64>,
}

impl Members {
    fn of(membership: &Membership) -> Self {
        let by_id = membership.members().iter().map(|(id, member)| {
            let context = decode_context(&member.context);
            let info = MemberInfo {
                id: *id,
                name: context.name,
                api_address: context.api_address,
                peer_address: context.peer_address,
                votes: member.standing == Standing::Voter,
                is_recorded: true,
            };
            (*id, info)
        });
        Self { by_id: by_id.collect(), removed: membership.removed().clone() }
    }

    /// A restored or recovered controller has no name and no addresses in the log until its announcement is committed. It already
    /// serves before that, and must not give clients and agents an empty address.
    fn fill_in(&mut self, own: &AddControllerRequest) {
        let Some(member) = self.by_id.get_mut(&own.id).filter(|member| member.name.is_empty()) else { return };
        member.name.clone_from(&own.name);
        member.api_address.clone_from(&own.api_address);
        member.peer_address.clone_from(&own.peer_address);
        member.is_recorded = false;
    }

    /// The member with that name or id.
    pub fn find(&self, name_or_id: &str) -> Option<&MemberInfo> {
        let by_id = name_or_id.parse().ok().and_then(|id| self.by_id.get(&id));
        by_id.or_else(|| self.by_id.values().find(|member| member.name == name_or_id))
    }

    /// Whether a member votes.
    pub fn votes(&self, id: RaftId) -> bool {
        self.by_id.get(&id).is_some_and(|member| member.votes)
    }

    /// The ids of the voters.
    pub fn voter_ids(&self) -> std::collections::BTreeSet<RaftId> {
        self.by_id.values().filter(|member| member.votes).map(|member| member.id).collect()
    }

    /// How many vote.
    pub fn voters(&self) -> usize {
        self.by_id.values().filter(|member| member.votes).count()
    }

    /// Another one for other members: ids are random, and each has one for itself alone, also after a recovery.
    pub fn mark(&self) -> u64 {
        self.by_id.keys().fold(0, |mark, id| mark ^ id)
    }

    /// API addresses of all members, in the order of their ids.
    pub fn api_addresses(&self) -> Vec<String> {
        self.by_id.values().map(|member| member.api_address.clone()).collect()
    }
}

impl Directory {
    /// The directory of the controller `own`, without members.
    pub fn new(own: AddControllerRequest) -> Self {
        Self { own: Arc::new(own), members: Arc::default(), changes: watch::Sender::default() }
    }

    /// The members now.
    pub fn now(&self) -> Arc<Members> {
        self.members.load_full()
    }

    /// The membership changed.
    pub fn set(&self, membership: &Membership) {
        let mut next = Members::of(membership);
        next.fill_in(&self.own);
        let same = **self.members.load() == next;
        self.members.store(Arc::new(next));
        if !same {
            self.changes.send_modify(|count| *count += 1);
        }
    }

    /// Told of each change.
    pub fn subscribe(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }
}

/// What a member's context carries: its name and addresses.
pub fn encode_context(name: &str, api_address: &str, peer_address: &str) -> Vec<u8> {
    Controller {
        name: name.to_owned(),
        api_address: api_address.to_owned(),
        peer_address: peer_address.to_owned(),
        ..Controller::default()
    }
    .encode_to_vec()
}

/// The peer address that a membership has for one of its members.
pub(crate) fn peer_address(membership: &Membership, id: RaftId) -> Option<String> {
    let address = decode_context(&membership.get(id)?.context).peer_address;
    (!address.is_empty()).then_some(address)
}

/// The name that a membership has for one of its members.
pub fn member_name(membership: &Membership, id: RaftId) -> String {
    membership.get(id).map(|member| decode_context(&member.context).name).unwrap_or_default()
}

/// A context that can't be read leaves the member without name and addresses: it can't be dialled, and shows so.
fn decode_context(bytes: &[u8]) -> Controller {
    Controller::decode(bytes).unwrap_or_else(|error| {
        tracing::error!(%error, "a member's context can't be read");
        Controller::default()
    })
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use drydock_consensus::Membership;

    use super::{AddControllerRequest, Directory, encode_context};

    fn own() -> AddControllerRequest {
        AddControllerRequest { id: 7, name: "a".into(), api_address: "a:1".into(), peer_address: "a:2".into() }
    }

    #[test]
    fn the_configuration_stands_in_only_for_a_blank_record_of_this_controller() {
        let directory = Directory::new(own());
        for (id, stored, expected, is_recorded) in [
            (7, ["", "", ""], ["a", "a:1", "a:2"], false),
            (7, ["a", "a:1", "a:2"], ["a", "a:1", "a:2"], true),
            (7, ["a", "old:1", "a:2"], ["a", "old:1", "a:2"], false),
            (7, ["a", "a:1", "old:2"], ["a", "a:1", "old:2"], false),
            (9, ["", "", ""], ["", "", ""], false),
        ] {
            let context = encode_context(stored[0], stored[1], stored[2]);
            directory.set(&Membership::bootstrap([(id, context)]).unwrap());
            let members = directory.now();
            let member = &members.by_id[&id];
            assert_eq!([&member.name, &member.api_address, &member.peer_address], expected);
            assert_eq!(member.is_recorded_as(&own()), is_recorded, "{stored:?}");
        }
    }

    #[test]
    fn members_are_found_by_name_and_by_id() {
        let context = |name: &str| encode_context(name, &format!("{name}:1"), &format!("{name}:2"));
        let membership = Membership::bootstrap([(7, context("a")), (9, context("b"))]).unwrap();
        let directory = Directory::new(own());
        directory.set(&membership);
        let members = directory.now();
        assert_eq!(members.find("b").unwrap().id, 9);
        assert_eq!(members.find("7").unwrap().peer_address, "a:2");
        assert!(members.find("c").is_none());
        assert_eq!(members.api_addresses(), ["a:1", "b:1"]);
    }
}
