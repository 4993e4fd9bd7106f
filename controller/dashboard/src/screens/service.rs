//! *Service*: its problems, deployments, charts, traffic, tasks and events, and its buttons.

use std::collections::BTreeMap;

use drydock_explain::address::{Targets, name_in, share, url};
use drydock_explain::failure::cause;
use drydock_explain::findings::is_failure;
use drydock_explain::service::{deployment_lines, wait_lines, what_failed};
use drydock_explain::short::{name_of, spelling, times};
use drydock_explain::{fit, typed};
use drydock_model::requests::clusters::DEFAULT_CLUSTER;
use drydock_model::status::StopCause;
use drydock_proto::control::{ExplainServiceResponse, Finding, ListenerPlace, LocalOverride};
use drydock_proto::ecs::{self, HealthStatus, SchedulingStrategy, ServiceDeploymentRollbackMonitorsStatus};
use drydock_proto::elasticloadbalancingv2::{ActionTypeEnum, Listener, LoadBalancer, Rule};
use drydock_state::query::component::Condition;
use maud::{Html, html};

use super::charts::Charts;
use super::history::{History, rollback_fields};
use super::now::whose;
use super::resources::Links;
use super::task::stop_reason;
use super::{Squares, findings, overrides};
use crate::address::{Address, Screen, region_in};
use crate::page::Beside;
use crate::parts::{self, bars, button, excerpt, fact, head, more, sentences, when};
use crate::trouble::{self, Status};

/// What it shows.
#[derive(Debug, Clone, Default)]
pub struct Service {
    /// How it stands.
    pub explained: ExplainServiceResponse,
    /// Its tasks that haven't stopped.
    pub squares: Squares,
    /// The failures of the resources that it is linked to.
    pub nearby_failures: Vec<Finding>,
    /// Its metrics.
    pub charts: Charts,
    /// The images of its essential containers.
    pub images: String,
    /// The rules of load balancers that lead to it.
    pub routes: Vec<Route>,
    /// The newest of its tasks, with the causes of their stops: first those that haven't stopped.
    pub tasks: Vec<(ecs::Task, Option<StopCause>)>,
    /// How many it has in all.
    pub all_tasks: usize,
    /// The newest first.
    pub events: Vec<ecs::ServiceEvent>,
    /// Its deployments.
    pub history: History,
    /// The number and the task definition of the deployment that worked before.
    pub worked_before: Option<(u64, String)>,
    /// The local overrides of its containers, by their names.
    pub overrides: BTreeMap<String, LocalOverride>,
    /// The services and resources that it is linked to.
    pub links: Links,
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

impl Service {
    pub(crate) fn render(&self, address: &Address, beside: &Beside) -> (String, Html) {
        let (cluster, name) = whose(&self.explained);
        let service = self.explained.service.clone().unwrap_or_default();
        let counts = parts::running(service.running_count().unsigned_abs(), service.desired_count().unsigned_abs());
        let (title, status) = (parts::service_name(cluster, name), Status::of_service(&self.explained));
        let is_failing = trouble::is_failing(&self.explained);
        let region = region_in(service.service_arn());
        let shown = &self.explained.findings;
        let mut log = is_failing.then(|| self.failure(cluster, beside));
        let main = html! {
            (parts::service_tabs(cluster, name, Screen::Service))
            header {
                div { h1 #verdict aria-live="polite" { (name) " " (status) } p .lead { "Running " (counts) } }
                @if service.status() == "ACTIVE" { (self.buttons(address, &service)) }
            }
            @if shown.iter().any(is_failure) {
                section #problem aria-label="Problems" { (findings::failures(shown, region, |_| log.take().unwrap_or_default())) }
            }
            @if !self.nearby_failures.is_empty() {
                details #nearby .more {
                    summary { span .bad { (times(parts::count(self.nearby_failures.len()), "problem")) " in linked resources" } }
                    (findings::failures(&self.nearby_failures, region, |_| html! {}))
                }
            }
            (findings::notes(shown, region))
            div #summary .columns {
                (self.history.render(address, self.explained.now.as_ref(), &self.progress()))
                div { (overrides::render(&self.overrides)) (self.details(&service, beside)) }
            }
            section #metrics { div .heading { h2 { "Metrics" } (self.charts.ranges(address)) } (self.charts) }
            @if let Some(why) = self.explained.last_failure.as_ref().filter(|_| !is_failing).and_then(cause) {
                section #earlier { h2 { "Earlier failure" } div .card { p { (excerpt(&why)) } (self.failure(cluster, beside)) } }
            }
            @if !self.routes.is_empty() {
                section #traffic { h2 { "Traffic" } @for route in &self.routes { (route.render(&beside.places)) } }
            }
            (self.task_table())
            (self.event_table())
            (tags(&self.tags))
            (self.commands(cluster, name))
        };
        (title, main)
    }

    fn details(&self, service: &ecs::Service, beside: &Beside) -> Html {
        html! {
            section #details {
                h2 { "Details" }
                div .card {
                    dl .facts {
                        @if let Some(route) = self.routes.first() { (fact("URL", route.link(&beside.places))) }
                        (fact("Image", html! { code { (excerpt(&self.images)) } }))
                        (fact("Task definition", name_of(service.task_definition())))
                        (fact("Cluster", whose(&self.explained).0))
                        (fact("Region", region_in(service.service_arn())))
                        (fact("Created", parts::ago(service.created_at.as_ref(), self.explained.now.as_ref())))
                        (self.links.facts("Used by"))
                    }
                    @if let [heading, reasons @ ..] = drydock_explain::scaling::lines(&self.explained).as_slice() {
                        details #scaling .more { summary { (heading.trim_end_matches(':')) } (sentences(reasons.iter().map(String::as_str))) }
                    }
                }
            }
        }
    }

    fn commands(&self, cluster: &str, name: &str) -> Html {
        let traffic = (!self.routes.is_empty()).then_some("service traffic ");
        let has_stopped = self.tasks.iter().any(|(task, _)| task.desired_status() == "STOPPED");
        let stopped = has_stopped.then_some("task list --desired-status=STOPPED --service=");
        let all =
            [Some("service describe "), traffic, Some("task list --service="), stopped, Some("service revisions ")];
        let all = all.into_iter().flatten();
        let name = parts::shell_word(name);
        parts::commands(&all.map(|words| parts::typed(&format!("{words}{name}"), cluster)).collect::<Vec<_>>())
    }

    fn buttons(&self, address: &Address, service: &ecs::Service) -> Html {
        let has_count = service.scheduling_strategy() != SchedulingStrategy::Daemon;
        let scale = html! { label { "Tasks" input type="number" name="count" min="0" required value=(service.desired_count()); } };
        let redeploy = html! { p { "Replaces all tasks with new tasks of " (name_of(service.task_definition())) "." } };
        let rehearse = html! {
            p { "Simulates a deployment on a copy of the cluster, and shows a report. Running tasks aren't affected." }
            label { "Task definition" input name="to" required value=(name_of(service.task_definition())); }
        };
        let stop = html! { p { "Stops all tasks by scaling to 0. The service isn't deleted." } };
        html! {
            div #actions .actions {
                @if has_count { (button(address, "Scale", "+", "scale", &scale)) }
                // Task sets are deployed by whoever makes them.
                @if self.squares.bounds.is_some() {
                    (button(address, "Rehearse", "r", "rehearse", &rehearse))
                    (button(address, "Redeploy", "d", "redeploy", &redeploy))
                }
                @if let Some((number, definition)) = &self.worked_before {
                    (button(address, "Roll back", "b", "roll-back", &rollback_fields(*number, definition)))
                }
                @if has_count && service.desired_count() > 0 { (button(address, "Stop", "x", "stop", &stop)) }
            }
        }
    }

    fn progress(&self) -> Html {
        let answer = &self.explained;
        let is_moving = trouble::is_deploying(answer);
        let under = answer.deployment.as_ref().and_then(|deployment| deployment.service_deployment.as_ref());
        let breaker = under.and_then(|under| under.deployment_circuit_breaker.as_ref());
        let breaker =
            breaker.filter(|one| is_moving && one.status() == ServiceDeploymentRollbackMonitorsStatus::Monitoring);
        let (lines, waits) = (deployment_lines(answer), wait_lines(answer));
        html! {
            div #progress {
                (self.squares.render(is_moving))
                (sentences(lines.iter().skip(1).map(|line| line.trim_start())))
                @if let Some(breaker) = breaker {
                    (bars(breaker.threshold().unsigned_abs().into(), &[("failed", 0, breaker.failure_count().unsigned_abs().into())]))
                }
                @if !waits.is_empty() {
                    h3 { @if answer.steady { "Notes" } @else { "Waiting for" } }
                    (sentences(waits.iter().map(String::as_str)))
                }
            }
        }
    }

    fn failure(&self, cluster: &str, beside: &Beside) -> Html {
        let lines = what_failed(&self.explained, &[]);
        let (told, commands) = lines.split_at(lines.iter().rposition(|line| line == "Try:").unwrap_or(lines.len()));
        let failed = self.explained.last_failure.as_ref().and_then(|failure| failure.task.as_ref());
        let log = trouble::log(&self.explained);
        let here =
            |line: &str| if cluster == DEFAULT_CLUSTER { line.to_owned() } else { typed::in_cluster(line, cluster) };
        let commands: Vec<_> = commands.iter().skip(1).map(|command| here(command).trim().to_owned()).collect();
        html! {
            div #failure {
                (trouble::log_tail(beside, log.as_ref()))
                @if let Some(task) = failed {
                    details .more { summary { "Details" } (sentences(told.iter().map(String::as_str))) p { "Open task " (parts::task_link(task.task_arn())) } }
                }
                (parts::folded_commands("suggestions", "Commands to try", &commands))
            }
        }
    }

    fn task_table(&self) -> Html {
        html! {
            section #tasks {
                h2 { "Tasks" }
                @if self.tasks.is_empty() { p .soft { "The service has no tasks." } } @else {
                    table {
                        (head(&["Task", "Status", "Task definition", "Zone", "Created", "Stopped because"]))
                        tbody { @for (task, stop_cause) in &self.tasks {
                            tr id={ "task-" (name_of(task.task_arn())) } {
                                td { (parts::task_link(task.task_arn())) }
                                td { (lifecycle(task.last_status(), task.health_status)) }
                                td .name { (name_of(task.task_definition_arn())) }
                                td .time { (task.availability_zone()) }
                                td .time data-head="created" { (when(task.created_at.as_ref(), self.explained.now.as_ref())) }
                                td .wide { (stop_reason(task, *stop_cause)) }
                            }
                        } }
                    }
                    (more(self.all_tasks, self.tasks.len(), "task"))
                }
            }
        }
    }

    fn event_table(&self) -> Html {
        html! {
            details #events .more {
                summary { "Latest events" }
                table {
                    (head(&["Time", "Event"]))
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

/// `IN_PROGRESS` becomes `in progress`.
fn in_words(status: &str) -> String {
    status.to_lowercase().replace('_', " ")
}

/// The badge of a task or a container. Health checks count only while it runs.
pub(crate) fn lifecycle(status: &str, health: Option<i32>) -> Status {
    match (status, &*spelling::<HealthStatus>(health)) {
        ("RUNNING", "UNHEALTHY") => Status::new(Condition::Failing, "unhealthy"),
        ("RUNNING", "HEALTHY") => Status::new(Condition::Healthy, "healthy"),
        ("RUNNING", _) => Status::new(Condition::Healthy, "running"),
        ("STOPPED", _) => Status::new(Condition::Idle, "stopped"),
        _ => Status(Condition::Changing, in_words(status)),
    }
}

pub(crate) fn tags(tags: &[ecs::Tag]) -> Html {
    html! {
        @if !tags.is_empty() {
            section #tags { h2 { "Tags" } dl .card { @for tag in tags { dt { (tag.key()) } dd { (tag.value()) } } } }
        }
    }
}

impl Route {
    pub(crate) fn link(&self, places: &[ListenerPlace]) -> Html {
        let url = url(&self.balancer, &self.listener, &self.rule, places);
        html! { @if url.starts_with("http") { a href=(url) rel="noreferrer" data-key="o" { (url) } } @else { (url) } }
    }

    pub(crate) fn render(&self, places: &[ListenerPlace]) -> Html {
        let action =
            self.rule.actions.last().map(|action| spelling::<ActionTypeEnum>(action.r#type)).unwrap_or_default();
        let whole: u64 = self.groups.iter().map(|group| group.weight).sum();
        html! {
            figure {
                figcaption {
                    (self.link(places))
                    " " span .soft {
                        @if self.rule.is_default() { "default rule" } @else { "rule " (self.rule.priority()) }
                        " of load balancer " (self.balancer.load_balancer_name())
                    }
                }
                @if self.groups.is_empty() { p { "The action is " code { (action) } "." } } @else { table {
                    (head(&["Target group", "Share of requests", "Healthy targets"]))
                    tbody { @for group in &self.groups {
                        tr {
                            td .name { (name_in(&group.arn)) }
                            td .wide { (share(group.weight, whole)) " %" (bars(whole, &[("data", 0, group.weight)])) }
                            td data-head="healthy" {
                                (group.targets.healthy) " of " (group.targets.all)
                                @if !group.targets.complaint.is_empty() { " " span .bad { (excerpt(&group.targets.complaint)) } }
                            }
                        }
                    } }
                } }
            }
        }
    }
}
