//! *Service*: its deployment as it moves, what failed, its traffic, tasks, events and revisions, and its buttons.

use drydock_model::requests::clusters::DEFAULT_CLUSTER;
use drydock_proto::control::{ExplainServiceResponse, ListenerPlace};
use drydock_proto::ecs::{self, HealthStatus, SchedulingStrategy, ServiceDeploymentRollbackMonitorsStatus};
use drydock_proto::elasticloadbalancingv2::{Listener, LoadBalancer, Rule};
use drydock_words::address::{Targets, name_in, share, url};
use drydock_words::difference::Difference;
use drydock_words::failure::in_short;
use drydock_words::service::{deployment_lines, given_up, wait_lines, what_failed};
use drydock_words::short::{name_of, sentence, spelling, tasks};
use drydock_words::{fit, typed};
use maud::{Markup, html};
use prost_types::Timestamp;

use super::Squares;
use super::now::whose;
use crate::address::{Address, Screen};
use crate::limits::DIFFERENCES_MAX;
use crate::page::Beside;
use crate::parts::{self, bars, button, excerpt, head, more, sentences, when};
use crate::trouble;

/// What it shows.
#[derive(Debug, Clone, Default)]
pub struct Service {
    /// How it stands.
    pub explained: ExplainServiceResponse,
    /// Its tasks that haven't stopped.
    pub squares: Squares,
    /// The rules of load balancers that lead to it.
    pub routes: Vec<Route>,
    /// The newest of its tasks: first those that haven't stopped.
    pub tasks: Vec<ecs::Task>,
    /// How many it has in all.
    pub all_tasks: usize,
    /// The newest first.
    pub events: Vec<ecs::ServiceEvent>,
    /// The newest first.
    pub revisions: Vec<Revision>,
    /// The task definition that worked before, as `family:revision`.
    pub worked_before: Option<String>,
    /// Its tags.
    pub tags: Vec<ecs::Tag>,
}

/// A rule that leads to a service.
#[derive(Debug, Clone, Default)]
pub struct Route {
    /// Whose listener it is.
    pub balancer: LoadBalancer,
    /// Whose rule it is.
    pub listener: Listener,
    /// The rule.
    pub rule: Rule,
    /// Among whom it shares requests.
    pub groups: Vec<Group>,
}

/// A target group of a rule.
#[derive(Debug, Clone, Default)]
pub struct Group {
    /// Its ARN.
    pub arn: String,
    /// Its weight in the rule.
    pub weight: u64,
    /// How its targets are.
    pub targets: Targets,
}

/// What a service's tasks were made from for a time.
#[derive(Debug, Clone, Default)]
pub struct Revision {
    /// The id in its ARN.
    pub id: u64,
    /// `family:revision`.
    pub definition: String,
    /// When it was made.
    pub created_at: Timestamp,
    /// Of the last deployment that went to it, as ECS spells it.
    pub status: String,
    /// The service goes to it, or is at it.
    pub is_target: bool,
    /// From the one before; absent where that isn't known.
    pub differences: Option<Vec<Difference>>,
}

impl Service {
    pub(crate) fn render(&self, address: &Address, beside: &Beside) -> (String, Markup) {
        let (cluster, name) = whose(&self.explained);
        let service = self.explained.service.clone().unwrap_or_default();
        let counts =
            format!("{} of {} running", service.running_count(), tasks(service.desired_count().unsigned_abs()));
        let (class, verdict) = match trouble::of(&self.explained) {
            _ if service.status() != "ACTIVE" => ("moving", format!("was deleted, and is {}", service.status())),
            Some(why) => ("bad", why),
            None if trouble::is_deploying(&self.explained) => ("moving", format!("is deploying: {counts}")),
            None if self.explained.steady => ("good", format!("is steady: {counts}")),
            None => ("moving", format!("is changing: {counts}")),
        };
        let title = parts::service_name(cluster, name);
        let main = html! {
            (parts::service_tabs(cluster, name, Screen::Service))
            h1 #verdict class={ "verdict " (class) } aria-live="polite" { (title) " " (sentence(&verdict)) }
            (self.commands(cluster, name))
            @if service.status() == "ACTIVE" { (self.buttons(address, &service)) }
            @if let [_, warnings @ ..] = drydock_words::warnings::lines(&self.explained).as_slice() {
                section #warnings { h2 { "Warnings" } (sentences(warnings.iter().map(String::as_str))) }
            }
            (self.deployment())
            @if let [heading, reasons @ ..] = drydock_words::scaling::lines(&self.explained).as_slice() {
                section #scaling { h2 { (heading.trim_end_matches(':')) } (sentences(reasons.iter().map(String::as_str))) }
            }
            (self.failure(cluster, beside))
            @if !self.routes.is_empty() {
                section #traffic { h2 { "Traffic" } @for route in &self.routes { (route.render(&beside.places)) } }
            }
            (self.task_table())
            (self.event_table())
            section #revisions {
                h2 { "Revisions" }
                @for revision in &self.revisions { (revision.render(self.explained.now.as_ref())) }
            }
            (tags(&self.tags))
        };
        (title, main)
    }

    fn commands(&self, cluster: &str, name: &str) -> Markup {
        let traffic = (!self.routes.is_empty()).then_some("service traffic ");
        let has_stopped = self.tasks.iter().any(|task| task.desired_status() == "STOPPED");
        let stopped = has_stopped.then_some("task list --desired-status=STOPPED --service=");
        let all =
            [Some("service describe "), traffic, Some("task list --service="), stopped, Some("service revisions ")];
        let all = all.into_iter().flatten();
        let name = parts::shell_word(name);
        parts::commands(&all.map(|words| parts::typed(&format!("{words}{name}"), cluster)).collect::<Vec<_>>())
    }

    fn buttons(&self, address: &Address, service: &ecs::Service) -> Markup {
        let has_count = service.scheduling_strategy() != SchedulingStrategy::Daemon;
        let scale = html! { label { "Tasks" input type="number" name="count" min="0" required value=(service.desired_count()); } };
        let redeploy = html! { p { "Replaces all tasks with new tasks of " (name_of(service.task_definition())) "." } };
        let stop = html! { p { "Stops all tasks by scaling to 0. The service isn't deleted." } };
        html! {
            div #actions .actions {
                @if has_count { (button(address, "Scale", "+", "scale", &scale)) }
                // Task sets are deployed by whoever makes them.
                @if self.squares.bounds.is_some() { (button(address, "Redeploy", "d", "redeploy", &redeploy)) }
                @if let Some(to) = &self.worked_before {
                    @let fields = html! { input type="hidden" name="to" value=(to); p { "Rolls back to " (to) ", which worked before." } };
                    (button(address, "Roll back", "b", "roll-back", &fields))
                }
                @if has_count && service.desired_count() > 0 { (button(address, "Stop", "x", "stop", &stop)) }
            }
        }
    }

    fn deployment(&self) -> Markup {
        let answer = &self.explained;
        let is_moving = trouble::is_deploying(answer);
        let under = answer.deployment.as_ref().and_then(|deployment| deployment.service_deployment.as_ref());
        let breaker = under.and_then(|under| under.deployment_circuit_breaker.as_ref());
        let breaker =
            breaker.filter(|one| is_moving && one.status() == ServiceDeploymentRollbackMonitorsStatus::Monitoring);
        let (lines, waits) = (deployment_lines(answer), wait_lines(answer));
        html! {
            section #deployment {
                h2 { "Deployment" }
                figure {
                    @if let Some(first) = lines.first() { figcaption { (first) } }
                    (self.squares.render(is_moving))
                    (sentences(lines.iter().skip(1).map(|line| line.trim_start())))
                    @if let Some(breaker) = breaker {
                        (bars(breaker.threshold().unsigned_abs().into(), &[("failed", 0, breaker.failure_count().unsigned_abs().into())]))
                    }
                    @if let Some(line) = given_up(answer) { p { (line) } }
                    @if !waits.is_empty() {
                        h3 { @if answer.steady { "Worth knowing" } @else { "Waiting for" } }
                        (sentences(waits.iter().map(String::as_str)))
                    }
                }
            }
        }
    }

    fn failure(&self, cluster: &str, beside: &Beside) -> Markup {
        let lines = what_failed(&self.explained, &[]);
        let (told, commands) = lines.split_at(lines.iter().rposition(|line| line == "Try:").unwrap_or(lines.len()));
        let failed = self.explained.last_failure.as_ref().and_then(|failure| failure.task.as_ref());
        let log = trouble::log(&self.explained);
        let here =
            |line: &str| if cluster == DEFAULT_CLUSTER { line.to_owned() } else { typed::in_cluster(line, cluster) };
        html! {
            @if !lines.is_empty() {
                section #failure {
                    h2 { @if failed.is_some() { "Latest failure" } @else { "Next steps" } }
                    (sentences(told.iter().map(String::as_str)))
                    @if log.is_some() { (parts::one_log(beside.logs.get(log.as_ref()), "The log is empty.")) }
                    @if let Some(task) = failed { p { "Details of task " (parts::task_link(task.task_arn())) } }
                    @for command in commands.iter().skip(1) { p .command { span { "Try" } " " code .typed { (here(command).trim()) } } }
                }
            }
        }
    }

    fn task_table(&self) -> Markup {
        html! {
            section #tasks {
                h2 { "Tasks" }
                @if self.tasks.is_empty() { p .soft { "The service has no tasks." } } @else {
                    table {
                        (head(&["Task", "Status", "Task definition", "Zone", "Created", "Stopped because"]))
                        tbody { @for task in &self.tasks {
                            tr id={ "task-" (name_of(task.task_arn())) } {
                                td { (parts::task_link(task.task_arn())) }
                                td .time { (task.last_status()) " " (health(task.health_status)) }
                                td .name { (name_of(task.task_definition_arn())) }
                                td .time { (task.availability_zone()) }
                                td .time data-head="created" { (when(task.created_at.as_ref(), self.explained.now.as_ref())) }
                                td .wide { (excerpt(&in_short(task.stopped_reason(), &task.containers))) }
                            }
                        } }
                    }
                    (more(self.all_tasks, self.tasks.len(), "tasks"))
                }
            }
        }
    }

    fn event_table(&self) -> Markup {
        html! {
            section #events {
                h2 { "Events" }
                table {
                    (head(&["When", "What"]))
                    tbody { @for event in &self.events {
                        tr id={ "event-" (event.id()) } {
                            td .time { (when(event.created_at.as_ref(), self.explained.now.as_ref())) }
                            td .wide { (fit::event(event.message())) }
                        }
                    } }
                }
            }
        }
    }
}

/// What health checks say, where they have decided.
pub(crate) fn health(status: Option<i32>) -> Markup {
    let word = spelling::<HealthStatus>(status).to_lowercase();
    html! { @if word.ends_with("healthy") { span .state .good[word == "healthy"] .bad[word != "healthy"] { (word) } } }
}

pub(crate) fn tags(tags: &[ecs::Tag]) -> Markup {
    html! {
        @if !tags.is_empty() {
            section #tags { h2 { "Tags" } dl { @for tag in tags { dt { (tag.key()) } dd { (tag.value()) } } } }
        }
    }
}

impl Route {
    fn render(&self, places: &[ListenerPlace]) -> Markup {
        let url = url(&self.balancer, &self.listener, &self.rule, places);
        let whole: u64 = self.groups.iter().map(|group| group.weight).sum();
        html! {
            figure {
                figcaption {
                    @if url.starts_with("http") { a href=(url) rel="noreferrer" data-key="o" { (url) } } @else { (url) }
                    " " span .soft { "load balancer " (self.balancer.load_balancer_name()) }
                }
                table {
                    (head(&["Target group", "Share of requests", "Healthy targets"]))
                    tbody { @for group in &self.groups {
                        tr {
                            td .name { (name_in(&group.arn)) }
                            td .wide { (share(group.weight, whole)) " %" (bars(whole, &[("new", 0, group.weight)])) }
                            td data-head="healthy" {
                                (group.targets.healthy) " of " (group.targets.all)
                                @if !group.targets.complaint.is_empty() { " " span .bad { (excerpt(&group.targets.complaint)) } }
                            }
                        }
                    } }
                }
            }
        }
    }
}

impl Revision {
    fn render(&self, now: Option<&Timestamp>) -> Markup {
        html! {
            div .revision id={ "revision-" (self.id) } {
                h3 {
                    (self.definition) " "
                    span .soft { (when(Some(&self.created_at), now)) " " (self.status) @if self.is_target { " (current)" } }
                }
                @match &self.differences {
                    None => { p .soft { "This is the oldest stored revision." } },
                    Some(differences) if differences.is_empty() => { p .soft { "Nothing differs from the previous revision." } },
                    Some(differences) => {
                        ul .differences { @for one in differences.iter().take(DIFFERENCES_MAX) {
                            li {
                                code { (excerpt(&one.path)) } " "
                                @if let Some(before) = &one.before { del { (excerpt(before)) } } @else { span .soft { "new" } }
                                " → "
                                @if let Some(after) = &one.after { ins { (excerpt(after)) } } @else { span .soft { "removed" } }
                            }
                        } }
                        (more(differences.len(), DIFFERENCES_MAX, "differences"))
                    },
                }
            }
        }
    }
}
