//! The requests to one service: where they go, and which of them fail.

use std::collections::{BTreeMap, BTreeSet};

use drydock_engine::stop_timeout_ms;
use drydock_model::deployment::{ALL_TRAFFIC, strategy};
use drydock_model::status::StopCode;
use drydock_proto::ecs::DeploymentStrategy;
use drydock_state::balancing::groups::deregistration_delay_s;
use drydock_state::row::{ServiceRow, TaskRow};
use drydock_state::{State, TaskKey};

use super::in_flight::History;
use super::targets::{Class, Condition, Target, Targets};
use super::{Pressure, WHOLE, part};
use crate::behaviour::{Behaviours, servers, target_groups};
use crate::facts::{DEFAULT_REQUEST_TIME, Losses};
use crate::observer::{Dark, is_dark};
use crate::rate::Rate;
use crate::record::{Failure, Requested, ServiceSample};
use crate::scenario::{Load, Requests};
use crate::scope;
use crate::script::load_at;
use crate::units::Span;

/// One request in this many takes the `longest` time.
const SLOW_ONE_IN: u64 = 100;

/// The users of one service. Counts are thousandths of requests.
pub(super) struct Stream<'a> {
    a_second: Option<Rate>,
    takes: Span,
    load: Option<&'a Load>,
    /// The tasks that have changed since the last look.
    pub(super) changed: BTreeSet<TaskKey>,
    targets: Targets,
    split: Split,
    history: History,
    /// The requests have been counted up to this time.
    at: Span,
    answers: Answers,
    sent: u64,
    failed: BTreeMap<Failure, u64>,
    /// The largest share that failed, and when it first did.
    worst: (u64, Span),
    /// Whether the service has been steady with running tasks, and still wants some. Otherwise an outage is no news.
    should_serve: bool,
    pub(super) losses: Losses,
}

/// How the listener divides the requests among a service's deployments.
#[derive(Clone, Copy)]
enum Split {
    Even,
    /// The newest deployment gets a share, and the others get the rest.
    Shifted {
        deployment: u64,
        share: u64,
    },
    /// The edge holds the requests of a service that is waking up.
    Held,
}

/// How requests are answered at a moment, in parts of a million.
#[derive(Default)]
struct Answers {
    a_second: Rate,
    failing: BTreeMap<Failure, u64>,
    /// The share of each task of a class.
    shares: BTreeMap<Class, u64>,
}

impl Answers {
    fn fail(&mut self, why: Failure, share: u64) {
        if share > 0 {
            *self.failing.entry(why).or_default() += share;
        }
    }

    fn all_failing(&self) -> u64 {
        self.failing.values().sum::<u64>().min(WHOLE)
    }
}

impl<'a> Stream<'a> {
    /// Without `requests`, the rate is that of the load. Without either, the traffic is assumed.
    pub(super) fn new(requests: Option<&Requests>, load: Option<&'a Load>) -> Self {
        let takes = requests.and_then(|requests| requests.takes);
        let longest = requests.and_then(|requests| requests.longest);
        let typical = takes.unwrap_or(DEFAULT_REQUEST_TIME);
        Self {
            a_second: requests.and_then(|requests| requests.a_second),
            takes: typical,
            load,
            changed: BTreeSet::new(),
            targets: Targets::default(),
            split: Split::Even,
            history: History::default(),
            at: Span(0),
            answers: Answers::default(),
            sent: 0,
            failed: BTreeMap::new(),
            worst: (0, Span(0)),
            should_serve: false,
            losses: Losses {
                is_traffic_assumed: requests.is_none() && load.is_none(),
                is_duration_assumed: takes.or(longest).is_none(),
                longest_request: longest.map_or(typical, |longest| longest.max(typical)),
                ..Losses::default()
            },
        }
    }

    /// Takes in the changed tasks of a state that holds from `at` on.
    pub(super) fn look(
        &mut self,
        at: Span,
        state: &State,
        service: &ServiceRow,
        dark: &Dark,
        behaviours: &Behaviours<'_>,
    ) {
        self.advance(at);
        for key in std::mem::take(&mut self.changed) {
            let previous = self.targets.tasks.get(&key).copied();
            let responding = previous.filter(|target| target.class.condition == Condition::Responding);
            let Some(task) = state.task(key) else { continue };
            let has_power = !is_dark(state, task, dark);
            if task.is_running() {
                self.targets.put(self.at, state, task, has_power, behaviours);
            } else {
                self.targets.remove(key);
            }
            let Some(target) = responding else { continue };
            if !has_power || task.stop_code == Some(StopCode::EssentialContainerExited) {
                self.interrupt(&target, Failure::Gone, Span(0));
            } else if !task.is_running() {
                let (why, allowance) = allowance(state, task);
                self.interrupt(&target, why, allowance);
            }
        }
        let has_targets = !self.targets.tasks.is_empty();
        self.should_serve = service.desired_count > 0 && (self.should_serve || service.progress.steady && has_targets);
        let was_held = matches!(self.split, Split::Held);
        let is_held = if has_targets { was_held && self.targets.are_starting() } else { is_waking(state, service) };
        self.split = if is_held { Split::Held } else { split(state, service) };
        let of_load = || self.load.map(|load| load_at(load, at));
        let a_second = self.a_second.or_else(of_load).unwrap_or(super::ASSUMED_RATE);
        self.route(a_second);
    }

    pub(super) fn fill(&self, sample: &mut ServiceSample) {
        sample.requests = self.answers.a_second.times(1);
        sample.failing = part(sample.requests, self.answers.all_failing());
        sample.latency_ms = self.latency_ms();
    }

    pub(super) fn pressure(&self) -> Pressure {
        let task_errors = self.answers.failing.get(&Failure::Error).copied().unwrap_or(0);
        let utilization = |(key, target): (&TaskKey, &Target)| {
            Some((*key, self.utilization(*self.answers.shares.get(&target.class)?)))
        };
        Pressure {
            a_second: self.answers.a_second,
            task_errors,
            other_errors: self.answers.all_failing().saturating_sub(task_errors),
            latency_ms: self.latency_ms(),
            utilization: self.targets.tasks.iter().filter_map(utilization).collect(),
        }
    }

    /// The results in whole requests.
    pub(super) fn close(mut self, service: &str, end: Span) -> (Requested, Losses) {
        self.advance(end);
        // Requests that were in flight at the beginning can fail too.
        let sent = self.sent.max(self.failed.values().sum()) / 1_000;
        for count in self.failed.values_mut().chain(self.losses.failed.values_mut()) {
            *count = count.div_ceil(1_000);
        }
        let requested = Requested {
            service: service.to_owned(),
            sent,
            failed: self.failed,
            worst_percent: u8::try_from(self.worst.0.div_ceil(WHOLE / 100)).unwrap_or(100),
            worst_at: self.worst.1,
        };
        (requested, self.losses)
    }

    /// How busy a task with this share of the requests is.
    fn utilization(&self, share: u64) -> u64 {
        let arriving = self.answers.a_second.thousandths.saturating_mul(share);
        self.load.map_or(0, |load| (arriving / load.a_task_takes.thousandths.max(1)).min(WHOLE))
    }

    /// As in a simple queue, a request's own duration is divided by the idle share of its task, which counts as at least a twentieth.
    fn latency_ms(&self) -> u64 {
        let takes_micros = self.takes.0.saturating_mul(1_000);
        let micros = self.targets.classes.iter().filter_map(|(class, tasks)| {
            let share = *self.answers.shares.get(class)?;
            let idle = (WHOLE - self.utilization(share)).max(WHOLE / 20);
            Some(takes_micros.saturating_mul(share) / idle * tasks)
        });
        micros.sum::<u64>().div_ceil(1_000)
    }

    fn advance(&mut self, until: Span) {
        while let Some(at) = self.targets.run_timer(until) {
            self.count_until(at);
            self.route(self.answers.a_second);
        }
        self.count_until(until);
    }

    fn count_until(&mut self, at: Span) {
        let elapsed_ms = at.0.saturating_sub(self.at.0);
        let sent = self.answers.a_second.times(elapsed_ms);
        self.at = self.at.max(at);
        self.sent += sent;
        if self.should_serve && self.answers.failing.keys().any(|why| why.is_outage()) {
            self.losses.outage.0 += elapsed_ms;
        }
        for (why, share) in self.answers.failing.clone() {
            self.fail(why, part(sent, share));
        }
    }

    fn fail(&mut self, why: Failure, count: u64) {
        if count == 0 {
            return;
        }
        *self.failed.entry(why).or_default() += count;
        if self.should_serve || !(why.is_outage() || why == Failure::Gone) {
            *self.losses.failed.entry(why).or_default() += count;
        }
    }

    /// A target gets no more requests, and those in flight fail unless they finish within the allowance.
    fn interrupt(&mut self, target: &Target, why: Failure, allowance: Span) {
        let unfinished =
            |duration: Span| self.history.received(target, self.at, duration.0.saturating_sub(allowance.0));
        let typical = unfinished(self.takes);
        let count = typical + unfinished(self.losses.longest_request).saturating_sub(typical).div_ceil(SLOW_ONE_IN);
        if count > 0 && why != Failure::Gone {
            self.losses.allowance = allowance;
        }
        self.fail(why, count);
    }

    fn route(&mut self, a_second: Rate) {
        let mut answers = Answers { a_second, ..Answers::default() };
        match self.split {
            Split::Even => self.spread(WHOLE, |_| true, &mut answers),
            Split::Shifted { deployment, share } => {
                self.spread(share, |class| class.deployment == deployment, &mut answers);
                self.spread(WHOLE - share, |class| class.deployment != deployment, &mut answers);
            }
            Split::Held => {}
        }
        if answers.all_failing() > self.worst.0 && a_second.thousandths > 0 {
            self.worst = (answers.all_failing(), self.at);
        }
        self.history.record(self.at, a_second, &answers.shares);
        self.answers = answers;
    }

    /// Spreads a share of the requests over the healthy targets of a group. If none is healthy, the edge fails open and uses all.
    fn spread(&self, share: u64, is_member: impl Fn(&Class) -> bool, answers: &mut Answers) {
        if share == 0 {
            return;
        }
        let members = || self.targets.classes.iter().filter(|(class, _)| is_member(class));
        let fails_open = !members().any(|(class, _)| class.is_healthy);
        let chosen = || members().filter(|(class, _)| class.is_healthy || fails_open);
        let Some(task_share) = share.checked_div(chosen().map(|(_, tasks)| tasks).sum()) else {
            return answers.fail(Failure::NoTask, share);
        };
        for (class, tasks) in chosen() {
            answers.shares.insert(*class, task_share);
            match class.condition {
                Condition::Unpowered => answers.fail(Failure::Gone, task_share * tasks),
                Condition::Starting => answers.fail(Failure::NotReady, task_share * tasks),
                Condition::Responding => {
                    let errors = task_share * u64::from(class.error_percent) / 100;
                    answers.fail(Failure::Error, errors * tasks);
                    let Some(load) = self.load else { continue };
                    let precision = answers.a_second.precision().min(load.a_task_takes.precision());
                    let arriving = part(answers.a_second.thousandths, task_share) / precision;
                    let capacity = load.a_task_takes.thousandths / precision;
                    if arriving > capacity {
                        answers
                            .fail(Failure::TooMany, (task_share - errors) * (arriving - capacity) / arriving * tasks);
                    }
                }
            }
        }
    }
}

/// How long the requests of a task that is told to stop may go on, and why they fail then. The edge closes a target's connections after
/// the deregistration delay, which is before SIGTERM. Without a load balancer, a container can finish its requests until it is killed.
fn allowance(state: &State, task: &TaskRow) -> (Failure, Span) {
    match target_groups(state, task).map(|group| deregistration_delay_s(state, &scope(), &group)).min() {
        Some(seconds) => (Failure::Cut, Span(u64::from(seconds) * 1_000)),
        None => (Failure::Killed, Span(servers(state, task).map(stop_timeout_ms).max().unwrap_or(0))),
    }
}

/// Whether a service starts on demand, and is either asleep or starting its first task without trouble.
fn is_waking(state: &State, service: &ServiceRow) -> bool {
    let mut groups = service.document.load_balancers.iter().map(|balancer| balancer.target_group_arn());
    let is_starting = state.service_counts(service.key).pending > 0 && service.progress.start_failures == 0;
    let was_just_woken = !service.progress.steady && service.progress.wake_at.is_none();
    (service.desired_count == 0 || is_starting || was_just_woken)
        && groups.any(|arn| state.document::<drydock_proto::edge::OnDemand>(&scope(), arn).is_some())
}

fn split(state: &State, service: &ServiceRow) -> Split {
    let shifting = state.deployment(service.primary_key()).filter(|row| {
        !row.is_final()
            && strategy(&row.configuration) != DeploymentStrategy::Rolling
            && service.completed_deployment.is_some()
    });
    shifting.map_or(Split::Even, |row| Split::Shifted {
        deployment: row.key.number,
        share: u64::from(row.production_traffic) * (WHOLE / u64::from(ALL_TRAFFIC)),
    })
}
