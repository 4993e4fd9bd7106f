//! The leader's parts, as the controller's shell runs them: each with one proposal under way at most, woken by what concerns
//! it. The parts themselves are `drydock_leader`'s.

use std::collections::BTreeSet;
use std::rc::Rc;

use drydock_leader::checkpoints::Checkpoints;
use drydock_leader::fleet::Fleet;
use drydock_leader::opening::{Given, Opening};
use drydock_leader::reconciler::{self, Reconciler};
use drydock_leader::reports::Reports;
use drydock_leader::session::{Act, CALLER, End, Input, Place, Session};
use drydock_leader::{Fate, Moment, Next, Proposal, Sight};
use drydock_model::arn::Scope;
use drydock_proto::agent::controller_message::Message as Down;
use drydock_proto::agent::{ReportAck, TaskSequence};
use drydock_state::{InstanceKey, Key, Millis, State};

use crate::bugs::Bug;
use crate::connections::Connections;
use crate::tampering::Tampering;
use crate::timers::{Host, TimerLoop};

/// Names a connection between an agent and a controller.
pub(crate) type Conn = usize;

/// Who waits for an answer of consensus.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Who {
    Opening,
    Reconciler,
    Liveness,
    Reports,
    Checkpoints,
    Timers,
    Session(Conn),
}

const PARTS: [Who; 6] = [Who::Opening, Who::Reconciler, Who::Liveness, Who::Reports, Who::Checkpoints, Who::Timers];

/// What the leader wants of the controller around it.
#[derive(Debug)]
pub(crate) enum Want {
    Propose(Who, Box<Proposal>),
    Read(Conn),
    Send(Conn, Down),
    Close(Conn, End),
    /// A function has handled this payload.
    Handled(String),
    Violation(String),
}

/// A session and its place among the others.
struct Held {
    session: Session,
    place: Option<(InstanceKey, u64, Millis)>,
}

/// The scope of one term.
pub(crate) struct Leader {
    pub(crate) term: u64,
    bug: Option<Bug>,
    tampering: Option<Rc<dyn Tampering>>,
    scope: Scope,
    addresses: Vec<String>,
    opening: Opening,
    reconciler: Reconciler,
    fleet: Fleet<Conn>,
    reports: Reports,
    checkpoints: Checkpoints,
    timers: TimerLoop,
    sessions: Connections<Held>,
    /// Sessions that have a deadline: their hello is to come.
    silent: BTreeSet<Conn>,
    busy: BTreeSet<Who>,
    wants: Vec<Want>,
    /// What a planted bug shows to the deciders, by the entry that it is of.
    view: Option<(u64, State)>,
}

impl Leader {
    pub(crate) fn new(
        term: u64,
        (scope, addresses): (Scope, Vec<String>),
        state: &State,
        (bug, tampering): (Option<Bug>, Option<Rc<dyn Tampering>>),
        now: Moment,
    ) -> Self {
        Self {
            term,
            bug,
            tampering,
            scope,
            addresses,
            opening: Opening::new(state, Given::default()),
            reconciler: Reconciler::new(state),
            fleet: Fleet::new(state, now),
            reports: Reports::default(),
            checkpoints: Checkpoints::new(now),
            timers: TimerLoop::default(),
            sessions: Connections::default(),
            silent: BTreeSet::new(),
            busy: BTreeSet::new(),
            wants: Vec::new(),
            view: None,
        }
    }

    /// What it wants by now.
    pub(crate) fn take_wants(&mut self) -> Vec<Want> {
        std::mem::take(&mut self.wants)
    }

    /// The connections that it holds sessions on.
    pub(crate) fn sessions(&self) -> impl Iterator<Item = Conn> + '_ {
        self.sessions.iter().map(|(conn, _)| conn)
    }

    /// An agent's stream begins.
    pub(crate) fn open(&mut self, conn: Conn, now: Moment) {
        self.sessions.insert(conn, Held { session: Session::new(self.scope.clone(), now), place: None });
        self.silent.insert(conn);
    }

    /// An agent's stream is gone.
    pub(crate) fn closed(&mut self, conn: Conn) {
        self.silent.remove(&conn);
        if let Some((key, number, _)) = self.sessions.remove(&conn).and_then(|held| held.place) {
            self.fleet.closed(key, number);
        }
    }

    /// Whether a message of the agent may be given now; else it stays in the stream.
    pub(crate) fn listens(&self, conn: Conn) -> bool {
        self.sessions.get(&conn).is_some_and(|held| !held.session.waits())
    }

    /// Something happened to a session.
    pub(crate) fn session(&mut self, conn: Conn, input: Input, state: &State, now: Moment) {
        let mut inputs = vec![input];
        while let Some(input) = inputs.pop() {
            let Some(held) = self.sessions.get_mut(&conn) else { return };
            if let (Input::Message(_), Some((key, _, silence))) = (&input, held.place) {
                self.fleet.heard(key, silence, now);
            }
            let acts = held.session.step(input, state, now);
            if held.session.deadline().is_none() {
                self.silent.remove(&conn);
            }
            for act in acts {
                match act {
                    Act::Send(message) => self.wants.push(Want::Send(conn, message)),
                    Act::Read => self.wants.push(Want::Read(conn)),
                    Act::Propose(command) => {
                        let proposal = Proposal { caller: CALLER, command, now_ms: 0, seed: 0 };
                        self.wants.push(Want::Propose(Who::Session(conn), Box::new(proposal)));
                    }
                    Act::Report(waiting)
                        if self.bug == Some(Bug::ReportsLost) && waiting.report.sequence.is_multiple_of(3) =>
                    {
                        let sequence = waiting.report.sequence;
                        let reports = vec![TaskSequence { task_arn: waiting.task_arn, sequence, news_from: 0 }];
                        self.wants.push(Want::Send(conn, Down::ReportAck(ReportAck { reports })));
                    }
                    Act::Report(waiting) => drop(self.reports.add(waiting, now)),
                    Act::Join(key) => {
                        let disconnect_ms = state.settings().instance_disconnect_after_ms;
                        let joined = self.fleet.join(key, conn, disconnect_ms, now);
                        let place = joined.map(|joined| {
                            if let Some(earlier) = joined.replaced {
                                self.wants.push(Want::Close(earlier, End::Replaced));
                            }
                            held.place = Some((key, joined.number, joined.silence_ms));
                            let number = joined.number;
                            Place {
                                number,
                                heartbeat_ms: joined.heartbeat_ms,
                                controllers: self.addresses.clone(),
                                membership: 1,
                                aws_url_for_tasks: String::new(),
                                default_aws_url: String::new(),
                            }
                        });
                        inputs.push(Input::Joined(place));
                    }
                    Act::End(end) => self.wants.push(Want::Close(conn, end)),
                }
            }
        }
    }

    /// Whether something that the reconcilers decided is under way.
    pub(crate) fn is_deciding(&self) -> bool {
        self.busy.contains(&Who::Reconciler)
    }

    /// What the state's time must be set to.
    pub(crate) const fn set_clock(&mut self, to: Option<Millis>) {
        self.reconciler.set_clock(to);
    }

    /// Rows changed; the state has seen it.
    pub(crate) fn changed(&mut self, mut keys: BTreeSet<Key>, state: &State, now: Moment) {
        for key in reconciler::concerned(state, &keys) {
            if let Some(conn) = self.fleet.session(key).copied() {
                self.session(conn, Input::Changed, state, now);
            }
        }
        keys.retain(reconciler::matters);
        self.reconciler.mark(keys);
    }

    /// Asks every part what it wants. Gives when to ask again.
    pub(crate) fn poll(&mut self, sight: &Sight<'_>, host: Option<Host<'_>>) -> Option<Moment> {
        let mut wake: Option<Moment> = None;
        let mut sooner = |at: Moment| wake = Some(wake.map_or(at, |wake| wake.min(at)));
        for who in PARTS {
            if self.busy.contains(&who) {
                continue;
            }
            let next = match who {
                Who::Opening => self.opening.next(sight),
                Who::Reconciler => self.decide(sight),
                Who::Liveness => self.fleet.next(sight),
                Who::Reports => self.reports.next(sight),
                Who::Checkpoints => self.checkpoints.next(sight),
                Who::Timers => host.map_or(Next::Until(None), |host| self.timers.next(host, sight, &mut self.wants)),
                Who::Session(_) => continue,
            };
            match next {
                Next::Propose(proposal) => {
                    self.busy.insert(who);
                    self.wants.push(Want::Propose(who, proposal));
                }
                Next::Again => sooner(sight.now + 1),
                Next::Until(at) => at.into_iter().for_each(&mut sooner),
            }
        }
        let late: Vec<Conn> = self
            .silent
            .iter()
            .filter_map(|conn| {
                let at = self.sessions.get(conn)?.session.deadline()?;
                sooner(at.max(sight.now + 1));
                (at <= sight.now).then_some(*conn)
            })
            .collect();
        for conn in late {
            self.session(conn, Input::Tick, sight.state, sight.now);
        }
        for (_, conn) in self.fleet.take_ended() {
            self.wants.push(Want::Close(conn, End::Replaced));
        }
        wake
    }

    /// Asks the deciders, by what a planted bug lets them see.
    fn decide(&mut self, sight: &Sight<'_>) -> Next {
        match self.bug {
            Some(Bug::UnhealthyCounted) if let Some(tampering) = &self.tampering => {
                if self.view.as_ref().is_none_or(|(index, _)| *index != sight.index) {
                    let view = tampering.view(sight.state, (sight.index, self.term), &self.scope);
                    self.view = Some((sight.index, view));
                }
                let state = self.view.as_ref().map_or(sight.state, |(_, view)| view);
                self.reconciler.next(&Sight { state, ..*sight })
            }
            Some(Bug::PartitionIsDeath) => {
                let patience = sight.state.settings().instance_lost_after_ms;
                self.reconciler.next(&Sight { now_ms: sight.now_ms + patience, ..*sight })
            }
            _ => self.reconciler.next(sight),
        }
    }

    /// A proposal has its fate; the state has seen it.
    pub(crate) fn settled(&mut self, who: Who, fate: Fate, state: &State, now: Moment) {
        self.busy.remove(&who);
        match who {
            Who::Opening => self.opening.settled(&fate, now),
            Who::Reconciler => self.reconciler.settled(&fate, now),
            Who::Liveness => drop(self.fleet.settled(&fate, now)),
            Who::Checkpoints => self.checkpoints.settled(&fate),
            Who::Timers => self.timers.settled(&fate),
            Who::Reports => {
                for ((key, session), ack) in self.reports.settled(fate, now) {
                    if let Some(conn) = self.fleet.numbered(key, session) {
                        self.wants.push(Want::Send(*conn, Down::ReportAck(ack)));
                    }
                }
            }
            Who::Session(conn) => self.session(conn, Input::Settled(fate), state, now),
        }
    }
}
