//! Clients: each makes one call at a time, tries again with the same token until it has an answer, and remembers in which
//! order things must have happened.

use drydock_consensus::RaftId;
use drydock_leader::Fate;
use drydock_state::{Command, Outcome};

use crate::bugs::Bug;
use crate::controller::{Call, Controller};
use crate::driver::Driver;
use crate::network::client_node;
use crate::world::{Event, Time, World};

/// Longest a client waits for an answer, in milliseconds; then it asks again.
pub(crate) const PATIENCE_MS: u64 = 3_000;

/// A call under way.
#[derive(Debug, Clone)]
pub struct Asked {
    /// The name of the latest try.
    pub call: Call,
    /// `None`: a strong read.
    pub command: Option<Command>,
    /// The newest entry that anybody was told of when this was first asked: the answer must not be older.
    pub(crate) floor: u64,
    /// What tells this try from an earlier one.
    pub(crate) tries: u64,
    /// Which of the driver's values it reads or writes, where it is about one.
    pub register: Option<usize>,
}

/// One client.
#[derive(Debug, Default)]
pub struct Client {
    /// Calls that it has had answered.
    pub answered: usize,
    /// Its call that has no answer yet.
    pub asked: Option<Asked>,
    /// What came of the last call.
    pub outcome: Option<Outcome>,
    /// The command that a leader has made of the current request to a service.
    prepared: Option<Command>,
}

impl<D: Driver> World<D> {
    /// One more client, which does nothing until it is told to.
    pub fn add_client(&mut self) -> usize {
        self.clients.push(Client::default());
        self.clients.len() - 1
    }

    /// Lets a client [think](Driver::think) after a delay.
    pub fn think_after(&mut self, delay: Time, at: usize) {
        self.at(delay, Event::Think(at));
    }

    pub(crate) fn think(&mut self, at: usize) {
        if self.launcher.client == Some(at) { self.run_launcher(at) } else { D::think(self, at) }
    }

    /// A client asks something.
    pub fn ask(&mut self, at: usize, command: Option<Command>) {
        self.ask_about(at, None, command);
    }

    /// A client reads or writes one of the driver's values.
    pub fn ask_about(&mut self, at: usize, register: Option<usize>, command: Option<Command>) {
        self.clients[at].asked = Some(Asked { call: 0, command, floor: self.highest_told, tries: 0, register });
        self.ask_again(at);
    }

    /// A client sends another try of its call.
    pub fn ask_again(&mut self, at: usize) {
        let to = self.any_controller();
        // A client that is told where the leader is goes there.
        let to = self.controllers.get(&to).and_then(|one| one.leader_hint).unwrap_or(to);
        self.last_call += 1;
        let call = self.last_call;
        let Some(asked) = &mut self.clients[at].asked else { return };
        asked.call = call;
        asked.tries += 1;
        self.driver.sends(asked);
        let command = asked.command.clone();
        let name = command.as_ref().map_or("a strong read", Command::name);
        self.tell(&format!("client {at} asks controller {to}: {name}"));
        let node = client_node(at);
        if !self.network.is_cut(node, to) && !self.random.chance(self.conditions.broken) {
            let delay = 1 + self.random.below(self.conditions.delay_most);
            self.at(delay, Event::Call(call, to, Box::new(command)));
        }
        self.at(PATIENCE_MS, Event::Late(call));
    }

    /// A call that has no answer by now is made again.
    pub(crate) fn late(&mut self, call: Call) {
        self.given_up = call;
        if let Some(at) = self.asker(call) {
            self.ask_again(at);
        }
    }

    fn asker(&self, call: Call) -> Option<usize> {
        self.clients.iter().position(|client| client.asked.as_ref().is_some_and(|asked| asked.call == call))
    }

    /// A call arrives at a controller.
    pub(crate) fn called(&mut self, call: Call, to: RaftId, command: Option<Command>) {
        let now = self.now;
        if command.is_none() && self.has(Bug::StaleRead) {
            if let Some(index) = self.controllers.get(&to).filter(|one| one.is_up()).map(|one| one.state().1) {
                self.send_answer(to, call, Fate::Applied { index, outcome: Outcome::Done });
            }
            return;
        }
        let knows = self.controllers.get(&to).is_some_and(Controller::refuses_waited);
        if command.is_some() && knows && call <= self.given_up {
            self.came_late.insert(call);
        }
        self.with(to, |controller| controller.call(call, command, now));
    }

    /// A leader proposes this command for a request to a service.
    pub(crate) fn prepared(&mut self, call: Call, command: Command) {
        if let Some(at) = self.asker(call) {
            self.clients[at].prepared = Some(command);
        }
    }

    /// A controller answers.
    pub(crate) fn send_answer(&mut self, from: RaftId, call: Call, fate: Fate) {
        let is_done = matches!(&fate, Fate::Applied { outcome, .. } if !matches!(outcome, Outcome::Refused(_)));
        if is_done && self.came_late.contains(&call) {
            self.violate(format!(
                "controller {from} stood still, and carries out a write that its client gave up long ago"
            ));
        }
        let Some(at) = self.asker(call) else { return };
        if !self.network.is_cut(from, client_node(at)) && !self.random.chance(self.conditions.broken) {
            let state = self.controllers.get(&from).map(|one| one.state().0);
            let found = self.clients[at].asked.as_ref().zip(state).map_or(0, |(asked, state)| D::find(asked, state));
            let delay = 1 + self.random.below(self.conditions.delay_most);
            self.at(delay, Event::Answer(call, Box::new(fate), found));
        }
    }

    /// An answer arrives. What is surely or perhaps not written is asked again later.
    /// `found` is what a read found.
    pub(crate) fn answered(&mut self, call: Call, fate: Fate, found: u64) {
        let Some(at) = self.asker(call) else { return };
        let pause = 100 + self.random.below(1_500);
        self.at(pause, Event::Think(at));
        let Fate::Applied { index, outcome } = fate else {
            // Whoever is asked next has another name for it.
            if let Some(asked) = &mut self.clients[at].asked {
                asked.call = 0;
            }
            return;
        };
        let Some(asked) = self.clients[at].asked.take() else { return };
        let prepared = self.clients[at].prepared.take();
        self.clients[at].answered += 1;
        let what = asked.command.as_ref().map_or("a strong read", Command::name);
        let how = if let Outcome::Refused(error) = &outcome { error.to_string() } else { format!("entry {index}") };
        self.tell(&format!("client {at}: {what} is answered after {} tries: {how}", asked.tries));
        self.clients[at].outcome = Some(outcome.clone());
        if index < asked.floor {
            let floor = asked.floor;
            self.violate(format!("{what} is answered by entry {index}, though entry {floor} was acknowledged before"));
        }
        self.highest_told = self.highest_told.max(index);
        // One that was refused needn't have come into the log.
        if !matches!(outcome, Outcome::Refused(_) | Outcome::Rebind(_)) {
            self.driver.succeeded(at, asked, index, found, prepared);
        }
    }
}
