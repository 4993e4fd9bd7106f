//! Status badges, and the logs that explain a problem.

use drydock_explain::findings::ONLY_RECORDED;
use drydock_explain::service::{given_up, waited_for};
use drydock_explain::trouble::Trouble;
use drydock_proto::control::{ExplainServiceResponse, Finding, Verdict};
use drydock_proto::ecs::DeploymentRolloutState;
use drydock_state::query::component::{Component, Condition};
use maud::{Html, Output, ToHtml, html};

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
        let worst = answer.findings.iter().find_map(Self::of_finding);
        match (service, worst) {
            (None, _) => Self::new(Condition::Idle, "deleted"),
            _ if answer.steady && given_up(answer).is_some() && is_failing(answer) => {
                Self::new(Condition::Warning, "rolled back")
            }
            (_, Some(status)) => status,
            _ if is_deploying(answer) => Self::new(Condition::Changing, "deploying"),
            (Some(service), _) => Self::without_trouble(answer.steady, service.desired_count() == 0),
        }
    }

    /// The badge of the resources that a finding concerns. A hint changes no badge.
    pub(crate) fn of_finding(finding: &Finding) -> Option<Self> {
        match finding.verdict() {
            _ if finding.dismissed => None,
            Verdict::FailingHere => Some(Self::new(Condition::Failing, "failing")),
            Verdict::WouldFailOnAws => Some(Self::new(Condition::Failing, "fails on AWS")),
            _ => (finding.name == ONLY_RECORDED).then(|| Self::new(Condition::Warning, "not checked")),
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

impl ToHtml for Status {
    fn append_html_to(&self, output: &mut Output) {
        output.push(html! { span class={ "badge " (self.class()) } { (self.1) } });
    }
}

/// Whether a finding says that the service is failing here, and its own tasks show that.
pub(crate) fn is_failing(answer: &ExplainServiceResponse) -> bool {
    let has_finding =
        answer.findings.iter().any(|finding| !finding.dismissed && finding.verdict() == Verdict::FailingHere);
    has_finding && Trouble::of(answer).is_some()
}

/// The log that tells more: of the container that failed last, or that others wait for in vain.
pub(crate) fn log(answer: &ExplainServiceResponse) -> Option<Wish> {
    match &answer.last_failure {
        Some(failure) => Wish::of_failure(failure),
        None => waited_for(answer).map(|other| Wish::of_container(&other.task_arn, &other.depends_on)),
    }
}

/// The end of a log, without times. An empty log renders nothing.
pub(crate) fn log_tail(beside: &Beside, wish: Option<&Wish>) -> Html {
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
