//! The timers of documents, as a part of the simulated leader. Nights run without them.

use std::cell::RefCell;
use std::rc::Rc;

use drydock_automation::metrics::Metrics;
use drydock_leader::timers::{Timers, Turn};
use drydock_leader::{Next, Proposal, Sight};
use drydock_requests::{Request, answer};
use drydock_state::Command;
use drydock_state::timer::Next as Action;

use crate::machine::SERVICES;
use crate::world::World;

/// Real controllers share their measurements, so simulated controllers have one store together.
pub(crate) type SharedMetrics = Rc<RefCell<Metrics>>;

impl World {
    /// Lets the leaders that are elected from now on run timers.
    pub(crate) fn run_timers(&mut self) -> SharedMetrics {
        let metrics = SharedMetrics::default();
        self.controllers.values_mut().for_each(|controller| controller.metrics = Some(Rc::clone(&metrics)));
        metrics
    }
}

pub(crate) fn next(timers: &mut Timers, metrics: &SharedMetrics, sight: &Sight<'_>) -> Next {
    let due = match timers.next(sight.state, sight.now_ms, Some(&*metrics.borrow())) {
        Turn::Call(due) => due,
        Turn::Again => return Next::Again,
        Turn::Until(at) => return Next::Until(at.map(|at| sight.now + at.saturating_sub(sight.now_ms))),
    };
    let command = match &due.action {
        Action::Write(call) => Ok(Command::Call(call.clone())),
        Action::Call { service, operation, request } => Request::by_name(&SERVICES, service, operation, request)
            .and_then(|request| answer::command(sight.state, &due.scope, request, sight.seed)),
        Action::Idle | Action::At(_) => return Next::Again,
    };
    let propose = |command| {
        Next::Propose(Box::new(Proposal { caller: "timer", command, now_ms: sight.now_ms, seed: sight.seed }))
    };
    due.command(sight.state, command.map_err(Into::into)).map_or(Next::Again, propose)
}
