//! What is read when somebody asks: consensus, the replicated state of this replica, and what the leader holds. Each figure is
//! kept as a number already: no table is walked, so that a scrape costs the same with one task and with a million. (But for the
//! services of clusters that have Container Insights.)

use std::time::Duration;

use drydock_consensus::{RaftId, Role, Status};
use drydock_model::status::{
    ClusterStatus, DesiredStatus, InstanceStatus, ServiceDeploymentStatus, ServiceStatus, TaskStatus,
};
use drydock_state::{Census, State};
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Unit;

use super::insights;
use super::page::{Page, one};
use crate::control::status::VERSION;
use crate::core::Core;

/// Adds them to the page.
pub(super) fn show(core: &Core, page: &mut Page) {
    let build = Info::new(vec![("version", VERSION), ("target", std::env::consts::ARCH)]);
    page.add("drydock_build", "The running program, in its labels", None, build);
    raft(core, page);
    clocks(core, page);
    blobs(core, page);
    leader(core, page);
    let version = core.view.now();
    tasks(version.state.census(), page);
    rows(&version.state, page);
    insights::show(&version.state, page);
    admission(core, page);
    let (events, bytes) = core.events.held();
    page.gauges("drydock_events_kept", "Log entries whose events are kept for clients that watch", None, one(events));
    page.gauges(
        "drydock_events_kept",
        "Approximate bytes of the events kept. At 64 MiB the oldest are dropped",
        Some(Unit::Bytes),
        one(bytes),
    );
}

/// A number of things that are in memory.
pub(super) fn count(number: usize) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}

fn raft(core: &Core, page: &mut Page) {
    let status = core.handle.status();
    let members = core.directory.now();
    let learns = members.by_id.get(&core.me).is_some_and(|member| !member.votes);
    let now = match status.role {
        Role::Leader | Role::ElectedNotReady => "leader",
        Role::Candidate => "candidate",
        Role::Follower if learns => "learner",
        Role::Follower => "follower",
    };
    let roles = ["leader", "candidate", "follower", "learner"];
    let roles = roles.map(|role| (vec![("role", role)], u64::from(role == now)));
    page.gauges(
        "drydock_raft_role",
        "1 for the role of this controller (leader, candidate, follower or learner), 0 for the others",
        None,
        roles,
    );
    let applied = core.view.index();
    let figures = [
        ("drydock_raft_term", "Current term", status.term),
        // The consensus thread's word may be older than the view.
        (
            "drydock_raft_commit_index",
            "Last entry known to be committed, at most 100 ms old",
            status.commit.max(applied),
        ),
        ("drydock_raft_applied_index", "Last entry applied to the state of this replica", applied),
        ("drydock_raft_snapshot_index", "Last entry in the newest snapshot", status.snapshot_index),
        ("drydock_raft_log_entries", "Entries in the log", (status.last_index + 1).saturating_sub(status.first_index)),
        (
            "drydock_raft_proposals_waiting",
            "Proposals whose outcome this controller is waiting for",
            count(status.proposals_waiting),
        ),
        ("drydock_raft_members", "Controllers in the cluster, including this one", count(members.by_id.len())),
        (
            "drydock_raft_peers_connected",
            "Other controllers with an open connection: one less than the members in a healthy cluster",
            count(core.links.connected()),
        ),
        ("drydock_raft_has_leader", "1 if this controller knows a leader", u64::from(status.leader.is_some())),
        (
            "drydock_raft_peer_lag_entries",
            "Entries that the slowest other controller lacks; 0 except on the leader",
            lag(core.me, &status),
        ),
    ];
    for (name, help, value) in figures {
        page.gauges(name, help, None, one(value));
    }
}

fn blobs(core: &Core, page: &mut Page) {
    let help = "Contents of objects and image layers that this controller lacks and couldn't copy at once";
    page.gauges("drydock_blobs_missing", help, None, one(core.blobs.missing()));
    let help = "Files of blobs that didn't match their digests and were set aside";
    page.counters("drydock_blobs_damaged", help, one(core.blobs.damaged()));
}

/// 0 where too few controllers tell what their clocks say.
fn clocks(core: &Core, page: &mut Page) {
    let (own, state) = core.clock.off();
    let figures = [
        (
            "drydock_clock_ahead",
            "How far the clock of this machine is ahead of most controllers' clocks; negative if it is behind. More than a minute is an error",
            own,
        ),
        (
            "drydock_state_time_ahead",
            "How far the time that new objects are stamped with is ahead of most controllers' clocks. It falls behind by seconds while nothing happens",
            state,
        ),
    ];
    for (name, help, ms) in figures {
        let ms = ms.unwrap_or_default();
        let seconds = Duration::from_millis(ms.unsigned_abs()).as_secs_f64();
        page.gauges(name, help, Some(Unit::Seconds), one(if ms < 0 { -seconds } else { seconds }));
    }
}

/// 0 where this replica doesn't lead.
fn lag(me: RaftId, status: &Status) -> u64 {
    let others = status.peers.iter().filter(|peer| peer.id != me);
    others.map(|peer| status.last_index.saturating_sub(peer.matched)).max().unwrap_or_default()
}

/// What only the leader has: elsewhere these are 0, so that the sum over all controllers is right at any time.
fn leader(core: &Core, page: &mut Page) {
    let leader = core.leader.load_full();
    let (sessions, waiting) =
        leader.as_ref().map_or((0, 0), |leader| (leader.sessions.count(), leader.reports.waiting()));
    let keys = if leader.is_some() { core.dirty.len() } else { 0 };
    page.gauges("drydock_agent_sessions", "Agents with a session", None, one(count(sessions)));
    let help = "Task reports waiting to be committed. At 100,000 further ones are dropped, and agents send them again";
    page.gauges("drydock_agent_reports_waiting", help, None, one(count(waiting)));
    let help = "Changed rows waiting for the next step of the reconcilers";
    page.gauges("drydock_reconciler_rows_waiting", help, None, one(count(keys)));
}

fn tasks(census: &Census, page: &mut Page) {
    let pairs = TaskStatus::ALL.iter().flat_map(|last| DesiredStatus::ALL.iter().map(move |desired| (*last, *desired)));
    let values = pairs.map(|(last, desired)| {
        let labels = vec![("last_status", last.as_str()), ("desired_status", desired.as_str())];
        (labels, u64::from(census.tasks(last, desired)))
    });
    page.gauges(
        "drydock_tasks",
        "Tasks in all regions, including STOPPED ones that can still be described",
        None,
        values,
    );
}

fn rows(state: &State, page: &mut Page) {
    let census = state.census();
    let instances = InstanceStatus::ALL.iter().flat_map(|status| {
        [("true", true), ("false", false)].map(|(text, connected)| {
            let labels = vec![("status", status.as_str()), ("agent_connected", text)];
            (labels, u64::from(census.instances(*status, connected)))
        })
    });
    let help = "Container instances and Fargate hosts. agent_connected is false if the agent is disconnected";
    page.gauges("drydock_container_instances", help, None, instances);
    let services = ServiceStatus::ALL.iter();
    let services = services.map(|status| (vec![("status", status.as_str())], u64::from(census.services(*status))));
    page.gauges("drydock_services", "Services, including INACTIVE ones that can still be described", None, services);
    let clusters = ClusterStatus::ALL.iter();
    let clusters = clusters.map(|status| (vec![("status", status.as_str())], u64::from(census.clusters(*status))));
    page.gauges("drydock_clusters", "Clusters in all regions", None, clusters);
    let all = ServiceDeploymentStatus::ALL.iter();
    let all = all.map(|status| (vec![("status", status.as_str())], u64::from(census.deployments(*status))));
    let help = "Service deployments, including finished ones that are still kept";
    page.gauges("drydock_service_deployments", help, None, all);
}

fn admission(core: &Core, page: &mut Page) {
    let figures = core.admission.figures();
    let help = "Writes in progress on this controller. At 4,000 further ones are refused";
    page.gauges("drydock_writes_in_flight", help, None, one(count(figures.requests)));
    let help = "Bytes of the writes in progress. At 16 MiB further ones are refused";
    page.gauges("drydock_writes_in_flight", help, Some(Unit::Bytes), one(count(figures.bytes)));
    let help = "Writes refused with ThrottlingException because too many, or too many bytes, were in progress";
    page.counters("drydock_writes_refused", help, one(figures.refused));
}
