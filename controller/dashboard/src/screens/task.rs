//! *Task*: why it stopped, its line of time, its containers, and its log beside them.

use drydock_explain::failure::in_short;
use drydock_explain::short::{duration, millis, name_of, number, sentence, short_id};
use drydock_explain::steps::{Activity, of_task};
use drydock_explain::task::{ebs_volume, task_text};
use drydock_model::status::StopCause;
use drydock_proto::control::ExplainTaskResponse;
use drydock_proto::ecs::{self, Container};
use drydock_state::query::component::Condition;
use maud::{Html, html};
use prost_types::Timestamp;

use super::service::{lifecycle, tags};
use crate::address::{Address, Screen, cluster_in};
use crate::logs::Wish;
use crate::page::Beside;
use crate::parts::{self, bars, excerpt, fact, head, sentences, shell_word, typed, when};
use crate::trouble::Status;

/// What it shows.
#[derive(Debug, Clone, Default)]
pub struct Task {
    /// How it stands.
    pub explained: ExplainTaskResponse,
    /// The name of the service that it is of.
    pub service: Option<String>,
    /// It couldn't be started, crashed, or failed its health checks.
    pub has_failed: bool,
    /// Why the controllers stopped it.
    pub stop_cause: Option<StopCause>,
    /// Its tags.
    pub tags: Vec<ecs::Tag>,
}

impl Task {
    pub(crate) fn wish(&self, address: &Address) -> Option<Wish> {
        Wish::of(self.explained.task.as_ref()?, &address.container, &address.text)
    }

    pub(crate) fn render(&self, address: &Address, beside: &Beside) -> (String, Html) {
        let task = self.explained.task.clone().unwrap_or_default();
        let (cluster, id) = (cluster_in(task.task_arn()), short_id(task.task_arn()));
        let why = stop_reason(&task, self.stop_cause);
        let status = if self.has_failed {
            Status::new(Condition::Failing, "failed")
        } else {
            lifecycle(task.last_status(), task.health_status)
        };
        // The first lines repeat the heading and the facts.
        let story = task_text(&self.explained);
        let story: Vec<_> = story.lines().skip(1).skip_while(|line| line.starts_with(' ')).collect();
        let container = Some(&address.container).filter(|name| !name.is_empty());
        let container = container.map(|name| format!(" --container={}", parts::shell_word(name))).unwrap_or_default();
        let logs = format!("logs {id}{container}{}", parts::filter_option(&address.text));
        let of_task = ["explain", "timeline", "describe"].map(|verb| format!("task {verb} {id}"));
        let commands: Vec<String> = of_task.iter().chain([&logs]).map(|words| typed(words, cluster)).collect();
        let stop =
            html! { p { "Stops this task." @if self.service.is_some() { " Its service will start a replacement." } } };
        let main = html! {
            @if let Some(service) = &self.service { (parts::service_tabs(cluster, service, Screen::Task)) }
            header {
                div { h1 #verdict aria-live="polite" { "Task " (id) " " (status) } @if !why.is_empty() { p .lead { (sentence(&why)) } } }
                @if task.desired_status() != "STOPPED" {
                    div #actions .actions { (parts::button(&Address::of_task(task.task_arn()), "Stop", "x", "stop", &stop)) }
                }
            }
            dl .card .facts {
                (fact("Task definition", name_of(task.task_definition_arn())))
                @if let Some(service) = &self.service { (fact("Service", service)) }
                @else if let Some(daemon) = task.group().strip_prefix("daemon:") { (fact("Daemon", daemon)) }
                @else if let Some(starter) = &task.started_by { (fact("Started by", starter)) }
                @if let Some(zone) = &task.availability_zone { (fact("Zone", zone)) }
                @if let Some(instance) = &task.container_instance_arn {
                    (fact("Machine", html! { (short_id(instance)) @if !self.explained.agent_connected { " (disconnected)" } }))
                }
                @if let Some(volume) = ebs_volume(&task) { (fact("EBS volume", volume)) }
                (fact("Created", parts::ago(task.created_at.as_ref(), self.explained.now.as_ref())))
            }
            div #beside .beside {
                div {
                    @if !story.is_empty() { section #story { h2 { "Status" } div .card { (sentences(story.iter().copied())) } } }
                    (steps(&task, self.explained.now.as_ref()))
                    (containers(&task))
                    (tags(&self.tags))
                }
                (self.log(&task, address, beside))
            }
            (parts::commands(&commands))
        };
        (format!("Task {id}"), main)
    }

    fn log(&self, task: &ecs::Task, address: &Address, beside: &Beside) -> Html {
        let names: Vec<String> = task.containers.iter().map(|container| container.name().to_owned()).collect();
        let fields = html! {
            (parts::text_field("Text", &address.text))
            @if names.len() > 1 || !address.container.is_empty() {
                (parts::choice("Container", "container", &address.container, &parts::plain(&names)))
            }
        };
        let wish = self.wish(address);
        let empty = match &wish {
            None => "None of the task's containers has started.",
            Some(_) if address.text.is_empty() => "The log is empty.",
            Some(_) => "No log lines match this text.",
        };
        html! {
            section #log {
                h2 { "Log" }
                (parts::filter(Screen::Task, &[("cluster", &address.cluster), ("task", &address.task)], &fields))
                (parts::one_log(beside.logs.get(wish.as_ref()), empty))
            }
        }
    }
}

/// Why a task stopped. ECS's own reason says "Scaling activity" for several different causes.
pub(super) fn stop_reason(task: &ecs::Task, cause: Option<StopCause>) -> String {
    match cause {
        Some(StopCause::Deployment) => "A deployment replaced the task".to_owned(),
        Some(StopCause::ScaledIn) => "The service scaled in".to_owned(),
        Some(StopCause::ServiceDeleted) => "The service was deleted".to_owned(),
        Some(StopCause::Service) => "The service moved the task, to balance zones or to meet a constraint".to_owned(),
        _ => excerpt(&in_short(task.stopped_reason(), &task.containers)),
    }
}

fn steps(task: &ecs::Task, now: Option<&Timestamp>) -> Html {
    let steps = of_task(task, now);
    let (begin, whole) =
        (steps.first().map_or(0, |step| millis(&step.began)), steps.iter().map(|step| step.took).sum());
    let class = |activity| match activity {
        Activity::Waiting => "idle",
        Activity::Pulling | Activity::Starting | Activity::Stopping => "moving",
        Activity::Running => "good",
    };
    html! {
        section #steps {
            h2 { "Lifecycle" }
            table .steps {
                (head(&["Step", "Start", "Duration"]))
                tbody {
                    @for step in &steps {
                        @let from = millis(&step.began) - begin;
                        tr {
                            td .time { (step.name) }
                            td .time { (when(Some(&step.began), now)) }
                            td .wide { (duration(step.took)) (bars(whole, &[(class(step.activity), from, from + step.took)])) }
                        }
                    }
                    @if let Some(at) = &task.stopped_at { tr { td .time { "Stopped" } td .time { (when(Some(at), now)) } td {} } }
                }
            }
        }
    }
}

fn containers(task: &ecs::Task) -> Html {
    let runs = task.containers.iter().filter(|container| container.last_status() == "RUNNING");
    let shell = |container: &Container| {
        let words = format!("exec {} --container={}", short_id(task.task_arn()), shell_word(container.name()));
        typed(&words, cluster_in(task.task_arn()))
    };
    html! {
        section #containers {
            h2 { "Containers" }
            table {
                (head(&["Container", "Status", "Exit code", "Address"]))
                tbody { @for container in &task.containers {
                    tr {
                        td .wide { (container.name()) " " span .soft { (container.image()) } }
                        td { (lifecycle(container.last_status(), container.health_status)) }
                        td data-head="exit code" { (number(container.exit_code)) }
                        td data-head="address" { (ports(container)) }
                    }
                } }
            }
            @if task.enable_execute_command() {
                (parts::folded_commands("shell", "Open a shell", &runs.map(shell).collect::<Vec<_>>()))
            } @else if runs.count() > 0 {
                p .soft { "A shell needs " code { "enableExecuteCommand" } ", which this task was started without." }
            }
        }
    }
}

fn ports(container: &Container) -> String {
    let bound = container.network_bindings.iter().map(|binding| match &binding.host_port_range {
        Some(range) => format!("{}:{range} → {}", binding.bind_ip(), binding.container_port_range()),
        None => format!("{}:{} → {}", binding.bind_ip(), binding.host_port(), binding.container_port()),
    });
    let own = container.network_interfaces.iter().filter_map(|interface| interface.private_ipv4_address.clone());
    bound.chain(own).collect::<Vec<_>>().join(", ")
}
