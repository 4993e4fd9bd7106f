//! A world without faults or clients of its own, whose owner makes one request at a time and reads what is committed.

use std::sync::Arc;

use drydock_consensus::RaftId;
use drydock_state::{Command, Outcome};

use crate::driver::Driver;
use crate::machine::{Agreed, Entry};
use crate::world::{Time, World};

/// The client that asks for the world's owner.
const DIRECTOR: usize = 0;
/// Longest that a director's request is tried, in milliseconds: a leader is elected long before.
const ANSWER_MS_MAX: u64 = 120_000;
/// How often is looked for its answer.
const ANSWER_EVERY_MS: u64 = 5;
/// How long until it asks again what is surely or perhaps not written.
const AGAIN_AFTER_MS: u64 = 500;

/// Collects what is committed.
#[derive(Debug, Default)]
pub struct Watch {
    newest: Option<Arc<Entry>>,
    /// The entries that nobody has looked at yet, each with the time at which it was first applied.
    pub fresh: Vec<(Time, Arc<Entry>)>,
}

impl Watch {
    /// Frees the older states, for an owner who won't read them.
    pub fn keep_newest(&mut self) {
        self.fresh.drain(..self.fresh.len().saturating_sub(1));
    }
}

impl Driver for Watch {
    type Event = !;

    /// A user's services may follow other rules than those that the checks know.
    const HEEDS_FINDINGS: bool = false;

    fn event(_: &mut World<Self>, event: !) {
        event
    }

    /// The first controller to apply an entry tells. The others take its result over, because nobody compares replicas here.
    fn applied(world: &mut World<Self>, _: RaftId, entry: &Arc<Entry>) {
        let watch = &mut world.driver;
        if watch.newest.as_ref().is_some_and(|newest| newest.index >= entry.index) {
            return;
        }
        watch.fresh.push((world.now, Arc::clone(entry)));
        if let Some(previous) = watch.newest.replace(Arc::clone(entry)) {
            world.share(&Agreed { entry: Arc::clone(entry), before: (previous.state.digest(), previous.state.now()) });
        }
    }
}

impl World<Watch> {
    /// A world that begins at `now`, and has only its controllers.
    ///
    /// # Errors
    /// It has no controllers.
    pub fn watched(now: Time, seed: u64, controllers: u64) -> Result<Self, String> {
        let mut world = Self::new(Watch::default(), now, seed, controllers, None)?;
        world.add_client();
        Ok(world)
    }

    /// Asks the leader for a director, and lets time pass until the answer is there. Refusals are errors.
    pub fn request(&mut self, command: Command) -> Result<Outcome, String> {
        let name = command.name();
        match self.outcome_of(command)? {
            Outcome::Refused(error) => Err(format!("{name} is refused: {error}")),
            outcome => Ok(outcome),
        }
    }

    /// Like [`Self::request`], but a refusal is an outcome.
    pub(crate) fn outcome_of(&mut self, command: Command) -> Result<Outcome, String> {
        let name = command.name();
        self.clients[DIRECTOR].outcome = None;
        self.ask(DIRECTOR, Some(command));
        let end = self.now + ANSWER_MS_MAX;
        while self.now < end {
            self.run(ANSWER_EVERY_MS);
            self.sound()?;
            match self.clients[DIRECTOR].outcome.take() {
                Some(outcome) => return Ok(outcome),
                // Whoever is asked next has another name for it.
                None if self.clients[DIRECTOR].asked.as_ref().is_some_and(|asked| asked.call == 0) => {
                    self.run(AGAIN_AFTER_MS);
                    self.ask_again(DIRECTOR);
                }
                None => {}
            }
        }
        Err(format!("{name} has no answer within {ANSWER_MS_MAX} ms"))
    }
}
