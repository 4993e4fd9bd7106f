//! How streams between agents and controllers begin, carry messages, and break.

use drydock_consensus::RaftId;
use drydock_engine::Input as EngineInput;
use drydock_engine::session::Ended;
use drydock_proto::agent::AgentMessage;
use drydock_proto::agent::agent_message::Message as Up;
use drydock_proto::agent::controller_message::Message as Down;

use crate::agent::{Line, Told};
use crate::driver::Driver;
use crate::leader::Conn;
use crate::network::{Stream, agent_node};
use crate::world::{Event, Time, World};

/// A side that doesn't hear of the other's end learns of it after so long at most.
const PING_TIMEOUT_MS: Time = 5_000;
/// The first message must come within this of the hello.
const WELCOME_TIMEOUT_MS: Time = 5_000;
/// A connection that nobody takes fails after this.
const CONNECT_TIMEOUT_MS: Time = 2_000;

impl<D: Driver> World<D> {
    pub(crate) fn dial(&mut self, at: usize) {
        let agent = &mut self.agents[at];
        let (Some(hello), Some(address)) = (agent.hello(), agent.dialler.dial()) else { return };
        let agent_life = agent.life;
        let to: RaftId = address.strip_prefix('c').and_then(|id| id.parse().ok()).unwrap_or(0);
        let node = agent_node(at);
        let reachable = !self.network.is_cut(node, to) && !self.network.is_cut(to, node);
        let up = self.controllers.get(&to).filter(|controller| controller.is_up() && reachable);
        let Some(controller_life) = up.map(|controller| controller.life) else {
            let wait = if reachable { 1 } else { CONNECT_TIMEOUT_MS };
            let drawn = self.random.draw();
            let pause = self.agents[at].dialler.ended(Ended::Failed, drawn);
            return self.at(wait + pause, Event::Dial(at, agent_life));
        };
        let conn = self.network.open(Stream::new((at, agent_life), (to, controller_life)));
        self.agents[at].line = Some(Line { conn, pulse: None });
        self.event(Event::Opened(conn));
        self.at(WELCOME_TIMEOUT_MS, Event::NoWelcome(at, conn));
        self.send_up(conn, Up::Hello(hello));
    }

    /// The controller hears of a stream that an agent has opened.
    pub(crate) fn opened(&mut self, conn: Conn) {
        let (now, Some(stream)) = (self.now, self.network.streams.get(&conn)) else { return };
        let (id, life) = (stream.controller, stream.controller_life);
        if self.lives(id, life) {
            self.with(id, |controller| controller.open(conn, now));
        }
    }

    pub(crate) fn send_up(&mut self, conn: Conn, message: Up) {
        if let Some(at) = self.way(conn, true) {
            self.at(at, Event::Up(conn, Box::new(message)));
        }
    }

    pub(crate) fn send_down(&mut self, conn: Conn, message: Down) {
        if let Some(at) = self.way(conn, false) {
            self.at(at, Event::Down(conn, Box::new(message)));
        }
    }

    /// How long a stream's next message is on its way; `None` where it never arrives, and the stream with it is broken.
    fn way(&mut self, conn: Conn, up: bool) -> Option<Time> {
        let delay = 1 + self.random.below(self.conditions.delay_most);
        let breaks = self.random.chance(self.conditions.broken);
        let stream = self.network.streams.get(&conn).filter(|stream| !stream.broken)?;
        let (agent, controller) = (agent_node(stream.agent), stream.controller);
        let cut = self.network.is_cut(agent, controller) || self.network.is_cut(controller, agent);
        if cut || breaks {
            self.hang_up(conn);
            return None;
        }
        let stream = self.network.streams.get_mut(&conn)?;
        let last = if up { &mut stream.up_at } else { &mut stream.down_at };
        *last = (*last).max(self.now + delay);
        Some(*last - self.now)
    }

    /// A stream breaks: each side learns of it, sooner or later. What is on its way may still arrive.
    pub fn hang_up(&mut self, conn: Conn) {
        let Some(stream) = self.network.streams.get_mut(&conn).filter(|stream| !stream.broken) else { return };
        stream.broken = true;
        let last = stream.down_at.max(stream.up_at).saturating_sub(self.now) + 1;
        let learns = [last + self.random.below(PING_TIMEOUT_MS), last + self.random.below(PING_TIMEOUT_MS)];
        self.at(learns[0], Event::AgentLearns(conn));
        self.at(learns[1], Event::ControllerLearns(conn));
    }

    pub(crate) fn up(&mut self, conn: Conn, message: Up) {
        let Some(stream) = self.network.streams.get(&conn) else { return };
        let (id, life) = (stream.controller, stream.controller_life);
        self.network.arrived(conn, AgentMessage { message: Some(message) });
        if self.lives(id, life) {
            self.with(id, |_| {});
        }
    }

    pub(crate) fn down(&mut self, conn: Conn, message: Down) {
        let Some(stream) = self.network.streams.get(&conn) else { return };
        let (at, life) = (stream.agent, stream.agent_life);
        let agent = &mut self.agents[at];
        if agent.life != life || agent.line.as_ref().is_none_or(|line| line.conn != conn) {
            return;
        }
        let mut told = Told::Nothing;
        self.agent(at, |agent, now| told = agent.hear(message, now));
        match told {
            Told::Nothing => {}
            Told::Over(leader) => self.agent_learns(conn, leader),
            Told::Refused(refused) => self.refused(at, &refused),
        }
    }

    /// The agent knows that a stream is over, and looks for the leader again.
    pub(crate) fn agent_learns(&mut self, conn: Conn, redirect: Option<String>) {
        let Some(stream) = self.network.streams.get(&conn) else { return };
        let (at, life) = (stream.agent, stream.agent_life);
        self.hang_up(conn);
        let agent = &mut self.agents[at];
        if agent.life != life || agent.line.as_ref().is_none_or(|line| line.conn != conn) {
            return;
        }
        let was_open = agent.line.take().is_some_and(|line| line.pulse.is_some());
        let ended = match redirect {
            Some(leader) => Ended::Redirect(leader),
            None if was_open => Ended::Closed,
            None => Ended::Failed,
        };
        if was_open {
            self.agent(at, |agent, now| agent.step(EngineInput::SessionClosed, now));
        }
        let drawn = self.random.draw();
        let pause = self.agents[at].dialler.ended(ended, drawn);
        self.at(pause.max(1), Event::Dial(at, life));
    }

    pub(crate) fn controller_learns(&mut self, conn: Conn) {
        let Some(stream) = self.network.streams.get(&conn) else { return };
        let (id, life) = (stream.controller, stream.controller_life);
        if self.lives(id, life) {
            self.with(id, |controller| controller.closed(conn));
        }
        self.network.learned(conn);
    }
}
