//! What planted bugs do to requests, decisions and messages of a controller.

use drydock_leader::{Fate, Moment, Proposal};
use drydock_proto::agent::controller_message::Message as Down;
use drydock_proto::agent::{AssignedTask, Delta};
use drydock_proto::ecs::TaskDefinition;
use drydock_state::{Command, Millis, Outcome};

use super::{Call, Controller, Out, Waits};
use crate::bugs::Bug;
use crate::leader::Conn;

/// Changes of manifests, in a thousand, that a planted bug loses.
const LOST: u64 = 200;
/// How long until a planted bug proposes a write once more, in milliseconds.
const REPEATED_AFTER_MS: Moment = 4_000;

/// A task that is told to the next instance too.
#[derive(Debug)]
pub(super) struct Stray {
    from: Conn,
    task: AssignedTask,
    definitions: Vec<TaskDefinition>,
}

impl Controller {
    /// A client's command, as a planted bug takes it.
    pub(super) fn taken(&mut self, call: Call, mut command: Command, now: Moment) -> Command {
        match (self.bug, &mut command) {
            (Some(Bug::AnswerBeforeCommit), Command::TagResource(_)) => {
                self.out.push(Out::Answer(call, Fate::Applied { index: self.index, outcome: Outcome::Done }));
            }
            (Some(Bug::WriteRepeated), Command::TagResource(_)) => {
                self.repeated.push((now + REPEATED_AFTER_MS, command.clone()));
            }
            (Some(Bug::TokensForgotten), Command::RunTask(run)) => {
                let term = self.leads_now().unwrap_or_default();
                run.request.client_token = run.request.client_token.take().map(|token| format!("{token}-{term}"));
            }
            _ => {}
        }
        if let Some(tampering) = &self.tampering {
            tampering.request(&mut command);
        }
        command
    }

    /// The deciders said something: it is looked at before it is proposed.
    pub(super) fn decided(&mut self, proposal: &mut Proposal, now_ms: Millis) {
        proposal.now_ms = now_ms;
        if let Some(tampering) = &self.tampering {
            tampering.decision(&self.state, &mut proposal.command);
        }
        if let Command::Plan(plan) = &proposal.command
            && let Some(check_plan) = self.check_plan
            && let Err(why) = check_plan(&self.state, now_ms.max(self.state.now()), plan)
        {
            self.out.push(Out::Finding(why));
        }
    }

    /// Proposes once more what a planted bug repeats.
    pub(super) fn repeat(&mut self, term: u64, now: Moment, now_ms: Millis) {
        let (due, later) = std::mem::take(&mut self.repeated).into_iter().partition(|(at, _)| *at <= now);
        self.repeated = later;
        let due: Vec<(Moment, Command)> = due;
        for (_, command) in due {
            let seed = self.random.wide();
            self.propose(Waits::Nobody, term, (now_ms, seed), "client", command);
        }
    }

    /// Tells an agent something, or not.
    pub(super) fn tell(&mut self, conn: Conn, mut message: Down) {
        let tasks = match &mut message {
            Down::Delta(delta) => delta.upserts.as_mut_slice(),
            Down::Manifest(manifest) => manifest.tasks.as_mut_slice(),
            _ => &mut [],
        };
        if let Some(bug @ (Bug::AgentsKeepAllVolumes | Bug::AgentsKeepNoVolume)) = self.bug {
            let volumes = tasks.iter_mut().flat_map(|task| &mut task.ebs_volume);
            volumes.for_each(|volume| volume.is_kept = bug == Bug::AgentsKeepAllVolumes);
        }
        if self.bug == Some(Bug::DrainForgotten) {
            let targets = tasks.iter_mut().flat_map(|task| &mut task.targets);
            targets.for_each(|target| target.deregistration_delay_s = 0);
        }
        if let Down::Delta(delta) = &mut message {
            match self.bug {
                Some(Bug::DeltaLost) if self.random.chance(LOST) => return,
                Some(Bug::TwoOwners) => self.stray(conn, delta),
                _ => {}
            }
        }
        self.out.push(Out::Down(conn, message));
    }

    fn stray(&mut self, conn: Conn, delta: &mut Delta) {
        if let Some(stray) = self.stray.take_if(|stray| stray.from != conn) {
            delta.upserts.push(stray.task);
            delta.task_definitions.extend(stray.definitions);
        }
        if let Some(task) = delta.upserts.first().filter(|_| self.stray.is_none()).cloned() {
            self.stray = Some(Stray { from: conn, task, definitions: delta.task_definitions.clone() });
        }
    }
}
