//! Processes that stand still: their machines go on, and what happens to them meanwhile they notice later, in order.

use std::collections::BTreeMap;

use crate::driver::Driver;
use crate::leader::Conn;
use crate::network::{Node, agent_node};
use crate::world::{Event, Time, World};

/// Until when each of them does, and what it has missed.
pub(crate) type Standing<E> = BTreeMap<Node, (Time, Vec<Event<E>>)>;

impl<D: Driver> World<D> {
    /// The process that notices an event.
    fn process_of(&self, event: &Event<D::Event>) -> Option<Node> {
        let stream = |conn: &Conn| self.network.streams.get(conn);
        match event {
            Event::Peer(message) => Some(message.to),
            // A file comes from a process that must serve it.
            Event::SnapshotFetched(_, _, from, _) if self.standing.contains_key(from) => Some(*from),
            Event::Tick(id, _)
            | Event::Clocks(id, _)
            | Event::Synced(id, _)
            | Event::Wake(id, _)
            | Event::SnapshotMade(id, _)
            | Event::SnapshotFetched(id, ..)
            | Event::Call(_, id, _) => Some(*id),
            Event::Up(conn, _) | Event::ControllerLearns(conn) | Event::Opened(conn) => {
                stream(conn).map(|stream| stream.controller)
            }
            Event::Down(conn, _) | Event::AgentLearns(conn) => stream(conn).map(|stream| agent_node(stream.agent)),
            Event::NoWelcome(at, _)
            | Event::Dial(at, _)
            | Event::AgentTick(at, _)
            | Event::Op(at, ..)
            | Event::Journaled(at, ..) => Some(agent_node(*at)),
            _ => None,
        }
    }

    /// The event, unless whom it is for stands still.
    pub(crate) fn unless_missed(&mut self, event: Event<D::Event>) -> Option<Event<D::Event>> {
        if self.standing.is_empty() {
            return Some(event);
        }
        match self.process_of(&event).and_then(|node| self.standing.get_mut(&node)) {
            Some((_, missed)) => {
                missed.push(event);
                None
            }
            None => Some(event),
        }
    }

    /// A process stands still for a while. One that does already goes on when it was to.
    pub fn stand_still(&mut self, node: Node, time: Time) {
        let until = self.now + time;
        if let std::collections::btree_map::Entry::Vacant(free) = self.standing.entry(node) {
            free.insert((until, Vec::new()));
            self.at(time, Event::GoesOn(node, until));
        }
    }

    /// Whether a process stands still.
    pub fn stands_still(&self, node: Node) -> bool {
        self.standing.contains_key(&node)
    }

    /// All processes that stand still go on.
    pub fn all_go_on(&mut self) {
        while let Some(node) = self.standing.keys().next().copied() {
            self.go_on(node);
        }
    }

    /// Its time is over, unless it was over before.
    pub(crate) fn goes_on(&mut self, node: Node, until: Time) {
        if self.standing.get(&node).is_some_and(|(at, _)| *at == until) {
            self.go_on(node);
        }
    }

    /// A process goes on, or has ended: what it missed comes now.
    pub(crate) fn go_on(&mut self, node: Node) {
        if let Some(controller) = self.controllers.get_mut(&node) {
            controller.clocks.wake(self.now);
        }
        for missed in self.standing.remove(&node).map(|(_, missed)| missed).unwrap_or_default() {
            self.event(missed);
        }
    }
}
