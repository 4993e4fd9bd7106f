//! How the control plane is, as this controller sees it: itself from its consensus thread, the others by asking them.

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_consensus::{RaftId, Role};
use drydock_data_folder::blobs::troubles;
use drydock_data_folder::disk;
use drydock_kit::table;
use drydock_leader::keys::Keys;
use drydock_peers::hex;
use drydock_peers::link::client;
use drydock_peers::members::MemberInfo;
use drydock_proto::control::{ClusterDelays, Controller, ControllerRole, ServiceProblem, StatusResponse};
use drydock_proto::raft::{IdentifyRequest, IdentifyResponse, SecretsKeys};
use drydock_service_io::host::clock::apart;

use crate::access::automation;
use crate::access::key_watch::told_by;
use crate::core::Core;
use crate::limits::{PROBLEMS_MAX, STALL_MIN, STATUS_PEER_MAX};
use crate::membership::peer_watch::PeerReport;
use crate::membership::{clock_watch, migration};

/// This build.
pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");

const STALLED: &str = "makes no progress, because its disk hangs or its machine is overloaded";

impl Core {
    /// Whether this controller responds without working. What it knows of its role and of the leader is then out of date.
    pub(crate) fn is_stalled(&self) -> bool {
        self.handle.busy_for() >= STALL_MIN || self.disk.probe.waiting_for().is_some_and(|wait| wait >= STALL_MIN)
    }

    /// What this controller tells of itself.
    pub(crate) fn identify(&self) -> IdentifyResponse {
        let status = self.handle.status();
        let members = self.directory.now();
        let leader_id = self.leaderships.now().leader.unwrap_or(0);
        let leads = self.leader.load();
        let applied = self.view.index();
        IdentifyResponse {
            fingerprint: hex(self.fingerprint),
            id: self.me,
            leader_id,
            leader_peer_address: members.by_id.get(&leader_id).map(|m| m.peer_address.clone()).unwrap_or_default(),
            role: role(status.role, members.by_id.get(&self.me)) as u32,
            term: status.term,
            // The consensus thread's word may be older than the view.
            commit_index: status.commit.max(applied),
            applied_index: applied,
            snapshot_index: status.snapshot_index,
            version: VERSION.to_owned(),
            secrets_keys: Some(SecretsKeys { ids: self.vault.ids() }),
            clock_ms: Some(self.clock.wall_ms()),
            removed: false,
            has_certificate: self.access.is_encrypted.load(std::sync::atomic::Ordering::Relaxed),
            incidents: [self.metrics.incidents.problems(&self.view.now().state), self.edges.problems()].concat(),
            disk_full: self.disk.is_full(),
            stalled: self.is_stalled(),
            checking_disk: self.disk.probe.waiting_for().is_some(),
            disk_error: self.disk.probe.error().unwrap_or_default(),
            missing_blobs: Some(self.blobs.missing()),
            no_room_for_blobs: self.has_no_room_for_blobs(),
            connected_agents: leads.as_ref().map(|leader| u32::try_from(leader.sessions.count()).unwrap_or(u32::MAX)),
        }
    }

    /// The whole control plane: asks all members at once, each for at most [`STATUS_PEER_MAX`].
    pub(crate) async fn status(self: &Arc<Self>) -> StatusResponse {
        self.status_with(IdentifyRequest::default()).await
    }

    /// Like [`Self::status`], with a test write to each member's disk.
    pub(crate) async fn checked_status(self: &Arc<Self>) -> StatusResponse {
        self.disk.probe.check().await;
        self.status_with(IdentifyRequest { check_disk: true, ..IdentifyRequest::default() }).await
    }

    async fn status_with(self: &Arc<Self>, request: IdentifyRequest) -> StatusResponse {
        let members = self.directory.now();
        let others = members.by_id.keys().copied().filter(|id| *id != self.me);
        let told = self.ask_all_with(request, others).await;
        let wall = clock_watch::agreed_by(self, &told);
        let own = PeerReport { answer: self.identify(), clock_ms: Some(self.clock.wall_ms()) };
        let working = told.iter().map(|told| &told.answer).filter(|answer| !answer.stalled);
        let better_informed = working.max_by_key(|answer| answer.term).filter(|_| own.answer.stalled);
        let &IdentifyResponse { leader_id, term, .. } = better_informed.unwrap_or(&own.answer);
        let known: BTreeMap<RaftId, PeerReport> =
            told.into_iter().chain([own]).map(|told| (told.answer.id, told)).collect();
        let mut keys = Keys::default();
        let voters = known.values().filter(|told| members.votes(told.answer.id));
        voters.map(told_by).for_each(|(id, ids)| keys.tell(id, ids));
        let controllers = members.by_id.values().map(|member| {
            let told = known.get(&member.id);
            let key = keys.trouble(member.id, members.voters());
            let clock_ahead_ms = told.and_then(|told| Some(apart(told.clock_ms?, wall?)));
            let clock = clock_ahead_ms.and_then(clock_watch::trouble);
            let disk = told.and_then(|told| disk_trouble(&told.answer));
            let blobs = told.into_iter().flat_map(|PeerReport { answer, .. }| {
                troubles(answer.missing_blobs(), answer.no_room_for_blobs && !answer.disk_full)
            });
            let mut trouble: Vec<String> =
                key.into_iter().map(str::to_owned).chain(disk).chain(clock).chain(blobs).collect();
            if told.is_some_and(|told| migration::is_too_old(&told.answer.version)) {
                // Whatever else it seems to lack follows from that.
                trouble = vec![migration::advice()];
            }
            let mut shown = controller(member, told.map(|told| &told.answer));
            // A leader that hangs doesn't learn that it was replaced.
            if shown.role() == ControllerRole::Leader && shown.term < term {
                shown.set_role(ControllerRole::Follower);
            }
            Controller { trouble: trouble.join(", and "), clock_ahead_ms, ..shown }
        });
        StatusResponse {
            controller_id: self.me,
            leader_id,
            term,
            applied_index: self.view.index(),
            controllers: controllers.collect(),
            region: self.scope.region.clone(),
            account_id: self.scope.account.clone(),
            connected_agents: known.get(&leader_id).and_then(|leader| leader.answer.connected_agents),
            version: VERSION.to_owned(),
            fingerprint: hex(self.fingerprint),
            other_regions: self.view.now().state.other_regions(&self.scope),
            exposed: self.access.is_reachable && !self.is_closed(),
            service_problems: self
                .service_problems(known.values().flat_map(|told| told.answer.incidents.clone()).collect()),
            log_schema: self.next_schema(),
            like_aws: self.view.now().state.settings().like_aws,
            can_go_back: self.can_go_back(),
            time_ahead_ms: self.clock.off().1,
            recorded_resources: u32::try_from(table::count(&self.view.now().state)).unwrap_or(u32::MAX),
            delays: Some(self.delays()),
        }
    }

    fn delays(&self) -> ClusterDelays {
        let version = self.view.now();
        let settings = version.state.settings();
        ClusterDelays {
            fast: settings.waits_divisor > 1,
            healthy_after_ms: settings.healthy_after_ms,
            instance_lost_after_ms: settings.instance_lost_after_ms,
            end_drains_early: settings.end_drains_early,
        }
    }

    /// The controllers' incidents together with the problems that follow from the state, the faults first.
    pub(crate) fn service_problems(&self, mut problems: Vec<ServiceProblem>) -> Vec<ServiceProblem> {
        let state = &self.view.now().state;
        problems.extend(state.service_problems(self.clock.now_ms()));
        problems.extend(drydock_service_io::holds::problems(self));
        problems.extend(super::agent_disks::problems(state));
        problems.extend(automation::problems(state, &self.scope, self.clock.now_ms()));
        drydock_check::dismissal::accept_losses(&mut problems, &drydock_access::dismissals::list(state));
        problems.sort_by(|one, other| (!one.is_fault, &one.message).cmp(&(!other.is_fault, &other.message)));
        // Every replica meets the panic of a write.
        problems.dedup();
        problems.truncate(PROBLEMS_MAX);
        problems
    }

    /// Whether a controller answers now; this one does.
    pub(crate) async fn answers(&self, id: RaftId) -> bool {
        id == self.me || self.ask(id).await.is_some()
    }

    /// Whether a controller answers now, and isn't stalled.
    pub(crate) async fn works(&self, id: RaftId) -> bool {
        if id == self.me { !self.is_stalled() } else { self.ask(id).await.is_some_and(|answer| !answer.stalled) }
    }

    pub(crate) async fn ask(&self, peer: RaftId) -> Option<IdentifyResponse> {
        self.ask_with(IdentifyRequest::default(), peer).await
    }

    pub(crate) async fn ask_with(&self, request: IdentifyRequest, peer: RaftId) -> Option<IdentifyResponse> {
        let channel = self.links.channel(peer)?;
        let mut client = client(channel);
        let asked = tokio::time::timeout(STATUS_PEER_MAX, client.identify(request));
        let response = asked.await.ok()?.map(tonic::Response::into_inner);
        // A controller that was absent while the cluster was closed by force never gets those entries.
        let reveals_authority = match &response {
            Ok(identity) => identity.has_certificate,
            Err(status) => status.code() == tonic::Code::Unauthenticated,
        };
        if reveals_authority {
            self.note_authority();
        }
        response.ok()
    }
}

fn disk_trouble(answer: &IdentifyResponse) -> Option<String> {
    if answer.stalled {
        Some(STALLED.to_owned())
    } else if answer.disk_full {
        Some(disk::FULL.to_owned())
    } else {
        (!answer.disk_error.is_empty()).then(|| format!("can't write to its disk: {}", answer.disk_error))
    }
}

fn controller(member: &MemberInfo, told: Option<&IdentifyResponse>) -> Controller {
    let unknown = IdentifyResponse::default();
    let told_or = told.unwrap_or(&unknown);
    // A new controller doesn't know yet that it only learns.
    let learner = told.is_some() && !member.votes;
    let role = if learner { ControllerRole::Learner as i32 } else { i32::try_from(told_or.role).unwrap_or_default() };
    Controller {
        id: member.id,
        name: member.name.clone(),
        api_address: member.api_address.clone(),
        peer_address: member.peer_address.clone(),
        role,
        reachable: told.is_some(),
        term: told_or.term,
        commit_index: told_or.commit_index,
        applied_index: told_or.applied_index,
        snapshot_index: told_or.snapshot_index,
        version: told_or.version.clone(),
        trouble: String::new(),
        votes: member.votes,
        stalled: told_or.stalled,
        checking_disk: told_or.checking_disk,
        clock_ahead_ms: None,
        missing_blobs: told_or.missing_blobs,
        secrets_keys: told_or.secrets_keys.iter().flat_map(|keys| keys.ids.clone()).collect(),
    }
}

fn role(role: Role, member: Option<&MemberInfo>) -> ControllerRole {
    match role {
        Role::Leader | Role::ElectedNotReady => ControllerRole::Leader,
        Role::Candidate => ControllerRole::Candidate,
        Role::Follower if member.is_some_and(|member| !member.votes) => ControllerRole::Learner,
        Role::Follower => ControllerRole::Follower,
    }
}
