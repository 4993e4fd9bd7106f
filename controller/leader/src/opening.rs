//! The first things that a new leader agrees upon with the others: in a new cluster the settings that it was started with,
//! and its epoch.

use std::collections::VecDeque;

use drydock_model::managed::Engines;
use drydock_state::command::SCHEMA_SEALED;
use drydock_state::row::FAST_DIVISOR;
use drydock_state::{Command, Settings, State};

use crate::limits::RETRY_OVERLOADED_MS;
use crate::proposal::{Fate, Moment, Next, Sight};

const CALLER: &str = "controller";

/// What a new cluster is to have instead of the defaults.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Given {
    /// Milliseconds in RUNNING after which a task without health check counts as healthy.
    pub healthy_after_ms: Option<u64>,
    /// ECS's long waits are shortened ([`FAST_DIVISOR`]).
    pub fast: bool,
    /// Milliseconds without a session after which an instance's tasks are given up.
    pub instance_lost_after_ms: Option<u64>,
    /// What holds in a cluster that isn't new, too.
    pub quotas: Quotas,
    /// [`Settings::end_drains_early`], likewise; `None`: as it is.
    pub end_drains_early: Option<bool>,
    /// [`Settings::aws_endpoint_in_tasks`], likewise.
    pub aws_endpoint_in_tasks: Option<bool>,
    /// [`Settings::enforce_egress_rules`], likewise.
    pub enforce_egress_rules: Option<bool>,
    /// [`Settings::managed_engines`], likewise.
    pub managed_engines: Option<Engines>,
    /// [`Settings::like_aws`], likewise.
    pub like_aws: Option<bool>,
    /// [`Settings::skip_unsupported`], likewise.
    pub skip_unsupported: Option<bool>,
    /// [`Settings::skips_delays`], likewise.
    pub skips_delays: Option<bool>,
}

/// Quotas that are to hold from now on; those that aren't named stay as they are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Quotas {
    /// [`Settings::clusters`].
    pub clusters: Option<u64>,
    /// [`Settings::instances_a_cluster`].
    pub instances_a_cluster: Option<u64>,
    /// [`Settings::fargate_vcpus`].
    pub fargate_vcpus: Option<u64>,
}

/// Proposes them, each until it is applied, and so everything before it.
#[derive(Debug, Clone)]
pub struct Opening {
    left: VecDeque<Command>,
    not_before: Moment,
}

impl Opening {
    /// What there is to agree upon.
    #[must_use]
    pub fn new(state: &State, given: Given) -> Self {
        let is_new = state.epoch() == 0;
        let lasting = Given {
            healthy_after_ms: Some(state.settings().healthy_after_ms),
            fast: false,
            instance_lost_after_ms: Some(state.settings().instance_lost_after_ms),
            // Members of the previous release wouldn't keep it.
            skips_delays: given.skips_delays.filter(|_| state.schema() >= SCHEMA_SEALED),
            ..given
        };
        let given = if is_new { given } else { lasting };
        // An earlier leader may have got as far as the settings: they aren't divided once more.
        let from = if is_new { Settings::default() } else { *state.settings() };
        let settings = settings(from, given).filter(|wanted| wanted != state.settings());
        let left = settings.map(Command::PutSettings).into_iter().chain([Command::NewEpoch]).collect();
        Self { left, not_before: 0 }
    }

    /// Whether everything is agreed upon.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.left.is_empty()
    }

    /// What it wants.
    pub fn next(&mut self, sight: &Sight<'_>) -> Next {
        match self.left.front() {
            None => Next::Until(None),
            Some(_) if sight.now < self.not_before => Next::Until(Some(self.not_before)),
            Some(command) => sight.propose(CALLER, command.clone()),
        }
    }

    /// What came of it.
    pub fn settled(&mut self, fate: &Fate, now: Moment) {
        match fate {
            Fate::Applied { .. } => drop(self.left.pop_front()),
            // Where this controller no longer leads, its scope is about to end and the next leader does it.
            _ => self.not_before = now + RETRY_OVERLOADED_MS,
        }
    }
}

/// Whether a cluster was founded before the settings that every new cluster turns on. If any of them is on, the others are off by choice.
#[must_use]
pub fn predates_defaults(settings: &Settings) -> bool {
    !settings.aws_endpoint_in_tasks && !settings.enforce_egress_rules && settings.managed_engines == Engines::Record
}

/// The defaults with what is given; `None` where that is nothing.
fn settings(defaults: Settings, given: Given) -> Option<Settings> {
    let waits_divisor = if given.fast { FAST_DIVISOR } else { defaults.waits_divisor };
    let wanted = Settings {
        waits_divisor,
        healthy_after_ms: given.healthy_after_ms.unwrap_or(defaults.healthy_after_ms / waits_divisor),
        instance_lost_after_ms: given.instance_lost_after_ms.unwrap_or(defaults.instance_lost_after_ms),
        clusters: given.quotas.clusters.unwrap_or(defaults.clusters),
        instances_a_cluster: given.quotas.instances_a_cluster.unwrap_or(defaults.instances_a_cluster),
        fargate_vcpus: given.quotas.fargate_vcpus.or(defaults.fargate_vcpus),
        end_drains_early: given.end_drains_early.unwrap_or(defaults.end_drains_early),
        aws_endpoint_in_tasks: given.aws_endpoint_in_tasks.unwrap_or(defaults.aws_endpoint_in_tasks),
        enforce_egress_rules: given.enforce_egress_rules.unwrap_or(defaults.enforce_egress_rules),
        managed_engines: given.managed_engines.unwrap_or(defaults.managed_engines),
        like_aws: given.like_aws.unwrap_or(defaults.like_aws),
        skip_unsupported: given.skip_unsupported.unwrap_or(defaults.skip_unsupported),
        skips_delays: given.skips_delays.unwrap_or(defaults.skips_delays),
        ..defaults
    };
    (wanted != defaults).then_some(wanted)
}

#[cfg(test)]
mod tests {
    use drydock_model::arn::Scope;
    use drydock_state::command::SCHEMA;
    use drydock_state::{Command, Envelope, Outcome, Settings, State};

    use super::{Given, Opening, Quotas, settings};
    use crate::proposal::{Fate, Next, Sight};

    #[test]
    fn fast_divides_ecs_s_waits_by_twenty_and_what_is_named_stays() {
        let of = |given: Given| settings(Settings::default(), given);
        assert_eq!(of(Given::default()), None);
        let fast = of(Given { fast: true, ..Given::default() });
        let waits = fast.map(|fast| (fast.healthy_after_ms, fast.shortened(27 * 60 * 1_000), fast.shortened(60_000)));
        assert_eq!(waits, Some((2_000, 81_000, 3_000)));
        let named = Given { fast: true, healthy_after_ms: Some(7), ..Given::default() };
        assert_eq!(of(named).map(|named| named.healthy_after_ms), Some(7));
    }

    #[test]
    fn what_an_earlier_leader_has_agreed_upon_is_not_divided_again() {
        let given = Given { fast: true, ..Given::default() };
        let mut state = State::default();
        let first = Opening::new(&state, given).left;
        assert_eq!(first.iter().map(Command::name).collect::<Vec<_>>(), ["PutSettings", "NewEpoch"]);
        let scope = Scope { region: "us-east-1".to_owned(), account: "000000000000".to_owned() };
        let (caller, command) = (super::CALLER.to_owned(), first[0].clone());
        let envelope = Envelope { epoch: 1, now_ms: 1, seed: 1, schema: SCHEMA, scope, caller, command };
        assert_eq!(state.apply(1, 1, &envelope).map(|applied| applied.outcome), Ok(Outcome::Done));
        assert_eq!(Opening::new(&state, given).left, [Command::NewEpoch]);
    }

    #[test]
    fn quotas_hold_in_a_cluster_that_is_not_new_and_nothing_else_does() {
        let quotas = Quotas { instances_a_cluster: Some(9), ..Quotas::default() };
        let given = Given { fast: true, healthy_after_ms: Some(7), quotas, ..Given::default() };
        let mut state = State::default();
        let scope = Scope { region: "us-east-1".to_owned(), account: "000000000000".to_owned() };
        let (caller, command) = (super::CALLER.to_owned(), Command::NewEpoch);
        let envelope = Envelope { epoch: 1, now_ms: 1, seed: 1, schema: SCHEMA, scope, caller, command };
        assert_eq!(state.apply(1, 1, &envelope).map(|applied| applied.outcome), Ok(Outcome::Done));
        let wanted = Settings { instances_a_cluster: 9, ..Settings::default() };
        assert_eq!(Opening::new(&state, given).left, [Command::PutSettings(wanted), Command::NewEpoch]);
        assert_eq!(Opening::new(&state, Given { quotas: Quotas::default(), ..given }).left, [Command::NewEpoch]);
    }

    #[test]
    fn a_cluster_that_has_chosen_to_record_its_databases_keeps_that() {
        let oldest = Settings::default();
        assert!(super::predates_defaults(&oldest));
        assert!(!super::predates_defaults(&Settings {
            aws_endpoint_in_tasks: true,
            enforce_egress_rules: true,
            ..oldest
        }));
    }

    #[test]
    fn each_is_proposed_until_it_is_applied() {
        let state = State::default();
        let mut opening = Opening::new(&state, Given { fast: true, ..Given::default() });
        let mut seen = Vec::new();
        let mut now = 0;
        while !opening.is_over() {
            match opening.next(&Sight { state: &state, index: 0, now, now_ms: 1, seed: 1 }) {
                Next::Propose(proposal) => {
                    seen.push(proposal.command.name());
                    let lost = seen.len() == 1 && matches!(proposal.command, Command::PutSettings(_));
                    let applied = Fate::Applied { index: 1, outcome: Outcome::Done };
                    opening.settled(&if lost { Fate::Overloaded(String::new()) } else { applied }, now);
                }
                Next::Until(Some(at)) => now = at,
                other => panic!("{other:?}"),
            }
        }
        assert_eq!(seen.len(), 3, "{seen:?}");
        assert_eq!(seen[0], seen[1]);
    }
}
