//! The machines with agents, as the world sees them: what their agents want, and what goes on while an agent is away.

use drydock_engine::{EffectId, Input as EngineInput, JournalWrite, RuntimeOp};
use drydock_proto::agent::Refused;

use crate::agent::{self, Agent};
use crate::driver::Driver;
use crate::network::agent_node;
use crate::world::{Event, Time, World};

impl<D: Driver> World<D> {
    /// One more machine, which doesn't run yet.
    pub fn add_agent(&mut self, agent: Agent) -> usize {
        self.agents.push(agent);
        self.journal_at.push(0);
        self.agents.len() - 1
    }

    /// Adds machines of three sizes in three zones, whose agents start soon.
    pub fn start_machines(&mut self, count: u64) {
        for number in 0..count {
            let room = (1_024 + 1_024 * u32::try_from(number % 3).unwrap_or(0), 8_192);
            let agent = Agent::new(format!("a{number}"), format!("zone-{}", number % 3), room, self.addresses.clone());
            let at = self.add_agent(agent.with_bug(self.bug));
            self.start_agent_after(100, at);
        }
    }

    /// [`Self::start_agent`], after a delay.
    pub fn start_agent_after(&mut self, delay: Time, at: usize) {
        self.at(delay, Event::AgentStart(at));
    }

    /// Starts an agent, unless it runs or its machine is gone for good.
    pub fn start_agent(&mut self, at: usize) {
        if self.agents[at].is_up() || self.agents[at].is_destroyed {
            return;
        }
        self.tell(&format!("agent {} starts", self.agents[at].name));
        self.agent(at, |agent, now| {
            agent.seen_ms = now;
            agent.start(now);
        });
        let life = self.agents[at].life;
        let delay = 1 + self.random.below(200);
        self.at(delay, Event::Dial(at, life));
    }

    /// Changes an agent, and does what it then wants.
    pub(crate) fn agent(&mut self, at: usize, change: impl FnOnce(&mut Agent, u64)) {
        let now_ms = self.agents[at].clock + self.now;
        change(&mut self.agents[at], now_ms);
        let life = self.agents[at].life;
        for out in self.agents[at].take_out() {
            match out {
                agent::Out::Up(message) => {
                    if let Some(conn) = self.agents[at].line.as_ref().map(|line| line.conn) {
                        self.send_up(conn, *message);
                    }
                }
                agent::Out::Op(id, op, ends) => {
                    self.at(ends.saturating_sub(now_ms).max(1), Event::Op(at, life, id, op));
                }
                agent::Out::Journal(id, writes) => {
                    let delay = 1 + self.random.below(self.conditions.sync_most);
                    self.journal_at[at] = self.journal_at[at].max(self.now + delay);
                    self.at(self.journal_at[at] - self.now, Event::Journaled(at, life, id, writes));
                }
                agent::Out::Started(task) => self.started(at, &task),
                agent::Out::ToldToStop(task) => self.told_to_stop(&task),
                agent::Out::Violation(why) => self.violate(why),
            }
        }
        if self.agents[at].has_left() {
            return self.left(at);
        }
        if let Some(due) = self.agents[at].next_deadline() {
            let due = due.max(now_ms + 1);
            if self.agents[at].tick_at.is_none_or(|tick| due < tick || tick <= now_ms) {
                self.agents[at].tick_at = Some(due);
                self.at(due - now_ms, Event::AgentTick(at, life));
            }
        }
    }

    /// A container of a task was started on a machine.
    fn started(&mut self, at: usize, task: &str) {
        let machine = &self.agents[at].name;
        let owner = self.owners.entry(task.to_owned()).or_insert_with(|| machine.clone());
        let found = if owner == machine {
            D::container_started(self, at)
        } else {
            Err(format!("{owner} and {machine} both run task {task}"))
        };
        if let Err(why) = found {
            self.violate(why);
        }
    }

    /// A container of a task is told to stop.
    fn told_to_stop(&mut self, task: &str) {
        if let Err(why) = D::told_to_stop(self, task) {
            self.violate(why);
        }
    }

    /// The controllers won't have an agent any more: right where its instance was deregistered.
    pub(crate) fn refused(&mut self, at: usize, refused: &Refused) {
        let name = self.agents[at].name.clone();
        if self.agents[at].is_launched() {
            // A fleet deregisters an instance before the launcher hears of that, and launches any successor itself.
            self.tell(&format!("agent {name} is refused, and ends: {}", refused.reason));
            return self.destroy(at);
        }
        if !D::refused(self, at, refused) {
            self.violate(format!("agent {name} is refused: {}", refused.reason));
        }
    }

    /// An agent hears that its instance was deregistered: it stops what it runs, and ends.
    pub fn leave(&mut self, at: usize) {
        self.agent(at, Agent::leave);
    }

    /// Another machine takes the place of one that is gone for good.
    pub fn succeed(&mut self, at: usize) {
        let name = &self.agents[at].name;
        let next = format!("{name}'");
        self.tell(&format!("the machine of agent {name} is gone, and {next} takes its place"));
        self.agents[at] = self.agents[at].successor(next, self.addresses.clone());
        let delay = 1 + self.random.below(30_000);
        self.at(delay, Event::AgentStart(at));
    }

    /// An agent crashes, or its `whole` machine.
    pub fn lose(&mut self, at: usize, whole: bool) {
        let conn = self.agents[at].line.as_ref().map(|line| line.conn);
        self.agents[at].crash(whole);
        if let Some(conn) = conn {
            self.hang_up(conn);
        }
        self.go_on(agent_node(at));
    }

    /// An agent has ended that was to stop what it ran.
    fn left(&mut self, at: usize) {
        let agent = &self.agents[at];
        let left = agent.table.rows().next();
        if let Some(why) =
            left.map(|row| format!("{} has left, and still has a container of {}", agent.name, row.task_arn))
        {
            self.violate(why);
        }
        self.lose(at, true);
        self.succeed(at);
    }

    /// Its time has come, as it said. One that a sooner one took the place of is void.
    pub(crate) fn agent_tick(&mut self, at: usize) {
        if self.agents[at].tick_at.is_none_or(|tick| tick > self.agents[at].clock + self.now) {
            return;
        }
        self.agents[at].tick_at = None;
        self.agent(at, |agent, now| {
            for runtime_id in agent.table.changed(agent.seen_ms, now) {
                agent.step(EngineInput::Hint { runtime_id }, now);
            }
            agent.seen_ms = now;
            agent.step(EngineInput::Tick, now);
            agent.beat(now);
        });
    }

    /// An operation of the runtime ends. The runtime goes on while the agent is away, and nobody hears of it.
    pub(crate) fn operated(&mut self, (at, life): (usize, u64), id: EffectId, op: Box<RuntimeOp>) {
        let now = self.agents[at].clock + self.now;
        if let Some(later) = self.agents[at].held_up(&op, now) {
            return self.at(later - now, Event::Op(at, life, id, op));
        }
        let no_images = self.now < self.no_images_until;
        if self.agents[at].life == life {
            self.agent(at, |agent, now| agent.ended(id, &op, no_images, now));
        } else if self.work_outlives_agents
            && self.agents[at].left_alone(life)
            && let Some(task) = self.agents[at].ended_alone(id, &op, now)
        {
            self.started(at, &task);
        }
    }

    /// A batch of an agent's journal is synced. What the disk had before the agent crashed is written, too; what the agent had
    /// queued went with it.
    pub(crate) fn journaled(&mut self, (at, life): (usize, u64), id: EffectId, writes: Vec<JournalWrite>) {
        if self.agents[at].life == life {
            self.agent(at, |agent, now| agent.journaled(id, writes, now));
        } else if self.work_outlives_agents && self.agents[at].left_alone(life) && self.agents[at].queued_survive > 0 {
            self.agents[at].queued_survive -= 1;
            self.agents[at].write(writes);
        }
    }
}
