//! The container that holds a task's namespaces. The runtime starts it and takes it away with the task's network; here it is
//! watched, since its end is the task's, and taken away again where that failed.

use drydock_model::reasons::LocalCause;
use drydock_proto::ecs::ContainerDefinition;

use crate::container::{Check, Container, Known};
use crate::io::{EffectId, FailureKind, Listed, ObservedState, Outcome, PAUSE_CONTAINER, PauseContainer};
use crate::io::{RuntimeError, RuntimeOp};
use crate::limits::{self, Millis};
use crate::task::{Ctx, Network, StopCause, Target, Task, failed_to_start};

impl Task {
    /// The network is there, and this holds it.
    pub(crate) fn pause_provided(&mut self, provided: &PauseContainer) {
        self.pause = Container::new();
        self.pause.runtime_id = Some(provided.runtime_id.clone());
        // An agent that was away didn't see the end of the one that its containers had.
        let cut_off = provided.is_new && self.has_running();
        self.pause.known = if cut_off { Known::Stopped } else { Known::Running };
    }

    fn has_running(&self) -> bool {
        self.containers.iter().any(|container| container.known == Known::Running && !container.restart_due)
    }

    /// Why it must stop with its pause container, where it must. One that ended before anything ran in it, and before this agent
    /// came, is started again with the network.
    pub(crate) fn cause_of_pause(&self) -> Option<StopCause> {
        let concerned = self.network == Network::Up || self.has_running();
        if self.orphan || self.pause.known != Known::Stopped || !concerned {
            return None;
        }
        let which = format!("{PAUSE_CONTAINER}, which holds its network");
        Some(if self.containers.iter().any(|container| container.ran) {
            let reason = format!("Essential container in task exited: {which}");
            StopCause { code: drydock_model::status::StopCode::EssentialContainerExited, reason }
        } else {
            let reason = format!("ResourceInitializationError: a container of the task exited: {which}");
            failed_to_start(&LocalCause::Machine.mark(&reason))
        })
    }

    /// What a listing says of it. One that nobody here knows of is of an earlier agent, or it outlived its removal.
    pub(crate) fn pause_listed(&mut self, listed: &[&Listed], now: Millis) {
        let found = listed.iter().find(|one| one.container == PAUSE_CONTAINER).map(|one| &one.observation);
        match (&self.network, found) {
            // What was seen is old by now.
            (Network::Providing { .. } | Network::Releasing { .. }, _) => {}
            (_, Some(seen)) if self.pause.runtime_id.is_none() => {
                self.pause.observe(seen, &ContainerDefinition::default(), true, now);
            }
            (Network::Up, found) if found.is_none_or(|seen| seen.state != ObservedState::Running) => {
                self.look_at_pause(now);
            }
            _ => {}
        }
    }

    pub(crate) fn look_at_pause(&mut self, now: Millis) {
        self.pause.check = Check { running: None, due_at: Some(now) };
    }

    pub(crate) fn check_pause(&mut self, ctx: &mut Ctx<'_>) {
        if let Some((id, _)) = self.pause.check.running.filter(|(_, deadline)| *deadline <= ctx.now) {
            ctx.cancel(id);
            self.look_at_pause(ctx.now);
        }
        let due = self.pause.check_due_at().is_some_and(|at| at <= ctx.now);
        let Some(runtime_id) = self.pause.runtime_id.clone().filter(|_| due) else { return };
        let id = ctx.run(Target::Pause(self.arn().to_owned()), RuntimeOp::Inspect { runtime_id });
        self.pause.check = Check { running: Some((id, ctx.now + limits::INSPECT_TIMEOUT_MS)), due_at: None };
    }

    /// The result of its inspection.
    pub(crate) fn on_pause(&mut self, id: EffectId, result: Result<Outcome, RuntimeError>, now: Millis) {
        if self.pause.check.running.is_none_or(|(own, _)| own != id) {
            return;
        }
        self.pause.check = Check::default();
        self.touched = true;
        match result {
            Ok(Outcome::Observed(seen)) => {
                self.pause.observe(&seen, &ContainerDefinition::default(), true, now);
            }
            Err(RuntimeError { kind: FailureKind::NotFound, .. }) => self.pause.give_up(String::new),
            _ => self.look_at_pause(now + limits::RETRY_MIN_MS),
        }
    }

    pub(crate) fn release_network(&mut self, ctx: &mut Ctx<'_>) -> bool {
        let (since, attempts) = match self.network {
            Network::Up => (ctx.now, 0),
            Network::Left { since, attempts, retry_at } if retry_at <= ctx.now => (since, attempts),
            _ => return false,
        };
        let task_arn = self.arn().to_owned();
        let id = ctx.run(Target::Network(task_arn.clone()), RuntimeOp::ReleaseNetwork { task_arn });
        let deadline = ctx.now + limits::RELEASE_TIMEOUT_MS;
        self.network = Network::Releasing { id, deadline, since, attempts: attempts + 1 };
        // Its end is wanted now.
        self.pause.known = Known::Stopped;
        self.touched = true;
        true
    }

    /// It is taken away, or that failed.
    pub(crate) fn network_released(&mut self, done: bool, now: Millis) {
        let Network::Releasing { since, attempts, .. } = self.network else { return };
        self.network = if done || attempts >= limits::REMOVE_ATTEMPTS_MAX {
            // Whatever a listing finds from now on was left.
            self.pause = Container::new();
            Network::Released
        } else {
            Network::Left { since, attempts, retry_at: now + limits::retry_wait_ms(attempts) }
        };
        self.touched = true;
    }
}
