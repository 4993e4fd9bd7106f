//! Status badges, and the reasons and logs that explain a problem.

use drydock_proto::control::ExplainServiceResponse;
use drydock_proto::ecs::DeploymentRolloutState;
use drydock_state::query::component::{Component, Condition};
use drydock_words::service::{given_up, waited_for};
use drydock_words::{trouble, warnings};
use maud::{Markup, Render, html};

use crate::logs::Wish;
use crate::page::Beside;
use crate::parts::{excerpt, printable};

/// A condition with its word, which is rendered as a badge.
#[derive(Debug, Clone, Default)]
pub struct Status(pub Condition, pub String);

impl Status {
    pub(crate) fn new(condition: Condition, word: &str) -> Self {
        Self(condition, word.to_owned())
    }

    pub(crate) fn of_component(component: &Component) -> Self {
        Self::new(component.condition, &component.status)
    }

    pub(crate) fn of_service(answer: &ExplainServiceResponse) -> Self {
        let service = answer.service.as_ref().filter(|service| service.status() == "ACTIVE");
        match (service, trouble::of(answer)) {
            (None, _) => Self::new(Condition::Idle, "deleted"),
            _ if answer.unwell_targets.iter().any(|targets| targets.is_outage) => {
                Self::new(Condition::Failing, "failing")
            }
            (_, Some(_)) if answer.steady && given_up(answer).is_some() => Self::new(Condition::Warning, "rolled back"),
            (_, Some(_)) => Self::new(Condition::Failing, "failing"),
            _ if !answer.missing_rules.is_empty() => Self::new(Condition::Failing, "blocked"),
            _ if !answer.split_file_systems.is_empty() => Self::new(Condition::Failing, "split data"),
            _ if !answer.recorded_dependencies.is_empty() => Self::new(Condition::Warning, "warning"),
            _ if is_deploying(answer) => Self::new(Condition::Changing, "deploying"),
            (Some(service), _) => Self::without_trouble(answer.steady, service.desired_count() == 0),
        }
    }

    pub(crate) fn without_trouble(is_steady: bool, is_at_zero: bool) -> Self {
        match (is_steady, is_at_zero) {
            (false, _) => Self::new(Condition::Changing, "changing"),
            (true, true) => Self::new(Condition::Idle, "idle"),
            (true, false) => Self::new(Condition::Healthy, "healthy"),
        }
    }

    /// The class that sets the colour.
    pub(crate) const fn class(&self) -> &'static str {
        match self.0 {
            Condition::Failing => "bad",
            Condition::Warning => "warning",
            Condition::Changing => "moving",
            Condition::Healthy => "good",
            Condition::Idle => "idle",
        }
    }
}

impl Render for Status {
    fn render(&self) -> Markup {
        html! { span class={ "badge " (self.class()) } { (self.1) } }
    }
}

/// A sentence for a service's failure, and one for each warning.
pub(crate) fn reasons(answer: &ExplainServiceResponse) -> Vec<String> {
    let failure = trouble::of(answer);
    // A failed health check already names the missing rule.
    let is_new = |warning: &String| {
        warning.split_once(": ").zip(failure.as_ref()).is_none_or(|((_, why), failure)| !failure.contains(why))
    };
    let all = failure.clone().into_iter().chain(warnings::of_explained(answer).into_iter().filter(is_new));
    all.map(|reason| format!("The service {reason}.")).collect()
}

/// The log that tells more: of the container that failed last, or that others wait for in vain.
pub(crate) fn log(answer: &ExplainServiceResponse) -> Option<Wish> {
    match &answer.last_failure {
        Some(failure) => Wish::of_failure(failure),
        None => waited_for(answer).map(|other| Wish::of_container(&other.task_arn, &other.depends_on)),
    }
}

/// The end of a log, without times. An empty log renders nothing.
pub(crate) fn log_tail(beside: &Beside, wish: Option<&Wish>) -> Markup {
    html! {
        @if let Some(log) = beside.logs.get(wish).filter(|log| !log.lines.is_empty()) {
            pre .tail { @for line in log.lines.iter().filter(|line| !line.message.trim().is_empty()) { samp { (printable(&excerpt(&line.message))) } "\n" } }
        }
    }
}

/// Whether a deployment of it is under way.
pub(crate) fn is_deploying(answer: &ExplainServiceResponse) -> bool {
    answer.deployment.as_ref().is_some_and(|one| one.rollout_state() == DeploymentRolloutState::InProgress)
}
