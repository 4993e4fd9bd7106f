//! Streams between agents and controllers: ordered, as TCP is, until they break; then each side learns of it in its own time.

use std::collections::{BTreeSet, VecDeque};

use drydock_consensus::RaftId;
use drydock_proto::agent::AgentMessage;

use crate::connections::Connections;
use crate::leader::Conn;

/// Names a machine, for cuts: controllers by their id, agents, clients and edges above.
pub type Node = u64;

/// The machine of an agent.
pub fn agent_node(agent: usize) -> Node {
    1_000 + u64::try_from(agent).unwrap_or(u64::MAX)
}

/// The machine of a client.
pub fn client_node(client: usize) -> Node {
    1_000_000 + u64::try_from(client).unwrap_or(u64::MAX)
}

/// The machine of an edge.
pub fn edge_node(edge: usize) -> Node {
    2_000_000 + u64::try_from(edge).unwrap_or(u64::MAX)
}

/// One stream.
#[derive(Debug)]
pub(crate) struct Stream {
    pub(crate) agent: usize,
    pub(crate) agent_life: u64,
    pub(crate) controller: RaftId,
    pub(crate) controller_life: u64,
    /// When the last message of each direction arrives: none overtakes another.
    pub(crate) up_at: u64,
    pub(crate) down_at: u64,
    /// What came and isn't taken yet.
    waiting: VecDeque<AgentMessage>,
    /// Nothing goes through any more.
    pub(crate) broken: bool,
    /// Sides that know.
    pub(crate) learned: u8,
}

impl Stream {
    /// One from an agent to a controller, each in its present life.
    pub(crate) fn new((agent, agent_life): (usize, u64), (controller, controller_life): (RaftId, u64)) -> Self {
        Self {
            agent,
            agent_life,
            controller,
            controller_life,
            up_at: 0,
            down_at: 0,
            waiting: VecDeque::new(),
            broken: false,
            learned: 0,
        }
    }
}

/// All streams, and who can't reach whom.
#[derive(Debug, Default)]
pub struct Network {
    pub(crate) streams: Connections<Stream>,
    /// Those in which something waits, by the controller that is to take it.
    waiting: BTreeSet<(RaftId, Conn)>,
    last: Conn,
    cut: BTreeSet<(Node, Node)>,
}

impl Network {
    pub(crate) fn open(&mut self, stream: Stream) -> Conn {
        self.last += 1;
        self.streams.insert(self.last, stream);
        self.last
    }

    /// A side knows that a stream is over; once both do it is forgotten.
    pub(crate) fn learned(&mut self, conn: Conn) {
        if let Some(stream) = self.streams.get_mut(&conn) {
            stream.learned += 1;
            if stream.learned == 2 {
                self.waiting.remove(&(stream.controller, conn));
                self.streams.remove(&conn);
            }
        }
    }

    /// A message has come to a stream's controller.
    pub(crate) fn arrived(&mut self, conn: Conn, message: AgentMessage) {
        if let Some(stream) = self.streams.get_mut(&conn) {
            stream.waiting.push_back(message);
            self.waiting.insert((stream.controller, conn));
        }
    }

    /// The streams of a controller in which something waits.
    pub(crate) fn unheard(&self, controller: RaftId) -> Vec<Conn> {
        self.waiting.range((controller, Conn::MIN)..=(controller, Conn::MAX)).map(|(_, conn)| *conn).collect()
    }

    /// Takes the next message out of a stream.
    pub(crate) fn take(&mut self, conn: Conn) -> Option<AgentMessage> {
        let stream = self.streams.get_mut(&conn)?;
        let message = stream.waiting.pop_front();
        if stream.waiting.is_empty() {
            self.waiting.remove(&(stream.controller, conn));
        }
        message
    }

    /// Whether messages from one machine fail to reach another.
    pub fn is_cut(&self, from: Node, to: Node) -> bool {
        self.cut.contains(&(from, to))
    }

    /// Nobody on one side hears the other, or, one way, the others don't hear them.
    pub fn cut(&mut self, all: &[Node], side: &BTreeSet<Node>, one_way: bool) {
        for a in all.iter().filter(|node| side.contains(*node)) {
            for b in all.iter().filter(|node| !side.contains(*node)) {
                self.cut.insert((*a, *b));
                if !one_way {
                    self.cut.insert((*b, *a));
                }
            }
        }
    }

    /// Ends all cuts.
    pub fn heal(&mut self) {
        self.cut.clear();
    }
}
