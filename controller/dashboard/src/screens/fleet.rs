//! *Fleet*: the machines by zone, what tasks have reserved and use of them, and why tasks have no place.

use drydock_explain::placement::{awaits_launch, placement_lines};
use drydock_explain::short::{short_id, tasks, times};
use drydock_explain::waits::wait_line;
use drydock_model::requests::clusters::DEFAULT_CLUSTER;
use drydock_proto::agent::{Usage, Usages};
use drydock_proto::control::{ExplainServiceResponse, ExplainTaskResponse, Placement};
use maud::{Html, html};

use super::now::placed;
use crate::address::{Address, Screen};
use crate::limits::COMMANDS_MAX;
use crate::parts::{self, Place, bars, count, more, more_with_hint, section_unless_empty};

/// What it shows.
#[derive(Debug, Clone, Default)]
pub struct Fleet {
    /// The page's own region.
    pub region: String,
    /// Some of the machines belong to a cluster that the filters leave out, and run Fargate tasks of those that are shown.
    pub has_shared_hosts: bool,
    /// Names of all clusters.
    pub clusters: Vec<String>,
    /// Names of all zones.
    pub zone_names: Vec<String>,
    /// Those that are shown, by name.
    pub zones: Vec<Zone>,
    /// Machines of all zones that the filters leave.
    pub machines: usize,
    /// Services that aren't steady.
    pub services: Vec<ExplainServiceResponse>,
    /// Tasks that wait for a machine.
    pub waiting: Vec<ExplainTaskResponse>,
}

/// An Availability Zone.
#[derive(Debug, Clone, Default)]
pub struct Zone {
    /// Empty for machines that name none.
    pub name: String,
    /// Those that are shown.
    pub machines: Vec<Machine>,
    /// How many it has in all.
    pub all_machines: usize,
    /// CPU units of all of them.
    pub cpu: Room,
    /// MiB of all of them.
    pub memory: Room,
}

/// A container instance, or a host of Fargate.
#[derive(Debug, Clone, Default)]
pub struct Machine {
    /// Its id.
    pub id: String,
    /// What its agent calls it; may be empty.
    pub name: String,
    /// Its cluster's name.
    pub cluster: String,
    /// As ECS spells it.
    pub status: String,
    /// Its agent has a session.
    pub is_connected: bool,
    /// It serves Fargate alone.
    pub is_of_fargate: bool,
    /// The capacity provider that launched it, if it is a managed instance.
    pub managed_by: Option<String>,
    /// The EC2 instance type of a managed instance.
    pub instance_type: Option<String>,
    /// The tasks of daemons on it.
    pub daemons: Vec<DaemonTask>,
    /// Tasks on it that haven't stopped.
    pub tasks: u32,
    /// CPU units.
    pub cpu: Room,
    /// MiB.
    pub memory: Room,
}

/// A daemon's task on a managed instance.
#[derive(Debug, Clone, Default)]
pub struct DaemonTask {
    /// The daemon's name.
    pub daemon: String,
    /// The task's ARN.
    pub arn: String,
    /// As ECS spells it.
    pub status: String,
}

/// Of one resource.
#[derive(Debug, Clone, Copy, Default)]
pub struct Room {
    /// What there is.
    pub all: u64,
    /// What tasks hold, from their placement until they have stopped.
    pub reserved: u64,
}

impl Fleet {
    pub(crate) fn render(&self, address: &Address, usages: &Usages) -> (String, Html) {
        let fields = html! {
            span data-key="/" { (parts::choice("Zone", "zone", &address.zone, &parts::plain(&self.zone_names))) }
            @if self.clusters.len() > 1 || !address.cluster.is_empty() {
                (parts::choice("Cluster", "cluster", &address.cluster, &parts::plain(&self.clusters)))
            }
        };
        let zone = Some(&address.zone).filter(|zone| !zone.is_empty());
        let zone = zone.map(|zone| format!("attribute:ecs.availability-zone == {zone}")).unwrap_or_default();
        let words = format!("container-instance usage{}", parts::filter_option(&zone));
        let machines = parts::in_each_cluster(&words, address, &self.clusters);
        let commands: Vec<String> = machines.chain(self.explanations().take(COMMANDS_MAX)).collect();
        let main = html! {
            h1 { "Fleet: " (times(count(self.machines), "machine")) }
            (self.unplaced())
            (parts::filter(Screen::Fleet, &[], &fields))
            ul .legend {
                li { i .square .data {} "used by containers (Docker only)" }
                li { i .square .reserved {} "reserved by tasks" }
            }
            @if self.has_shared_hosts { p .soft { "This includes the machines of other clusters that run its Fargate tasks." } }
            div .zones { @for zone in &self.zones { (zone.render(usages, &self.region)) } }
            (more_with_hint(self.machines, self.zones.iter().map(|zone| zone.all_machines).sum(), "machine", " in other zones"))
            (parts::commands(&commands))
        };
        ("Fleet".to_owned(), main)
    }

    /// The commands that say why tasks have no place.
    fn explanations(&self) -> impl Iterator<Item = String> {
        let services = self.services.iter().filter(|answer| answer.waits.iter().any(|wait| wait.placement.is_some()));
        let services =
            services.map(|answer| placed(answer, &self.region)).map(|(place, name)| place.explain_service(name));
        let tasks = self.waiting.iter().filter_map(|answer| answer.task.as_ref());
        let tasks = tasks.map(|task| Place::of(task.task_arn(), &self.region).explain_task(task.task_arn()));
        services.chain(tasks)
    }

    fn unplaced(&self) -> Html {
        let why = |placement: &Placement| html! { @for line in placement_lines(placement) { p .item { (line) } } };
        let cards = html! {
            @for answer in &self.services { @for wait in &answer.waits { @if let Some(placement) = &wait.placement {
                div .card .problem .bad {
                    @let (place, name) = placed(answer, &self.region);
                    h3 { (place.service_link(name)) }
                    p { (wait_line(wait, answer.now.as_ref())) }
                    (why(placement))
                }
            } } }
            @for answer in &self.waiting { @if let Some(task) = &answer.task {
                @let is_routine = answer.waits.iter().filter_map(|wait| wait.placement.as_ref()).any(awaits_launch);
                div .card .problem .bad[!is_routine] {
                    h3 { "Task " (Place::of(task.task_arn(), &self.region).task_link(task.task_arn())) " is waiting for a machine" }
                    @for placement in answer.waits.iter().filter_map(|wait| wait.placement.as_ref()) { (why(placement)) }
                }
            } }
        };
        section_unless_empty("unplaced", "Tasks that can't be placed", cards)
    }
}

impl Zone {
    fn render(&self, usages: &Usages, region: &str) -> Html {
        let percent = |room: Room| room.reserved * 100 / room.all.max(1);
        html! {
            section id={ "machines-" (self.name) } {
                h2 { @if self.name.is_empty() { "No zone" } @else { (self.name) } }
                p .soft {
                    (times(count(self.all_machines), "machine")) "; " (percent(self.cpu)) " % of the CPU units and "
                    (percent(self.memory)) " % of the memory are reserved."
                }
                ul .machines { @for machine in &self.machines { (machine.render(usages.of.get(&machine.id), region)) } }
                (more(self.all_machines, self.machines.len(), "machine"))
            }
        }
    }
}

impl Machine {
    fn render(&self, usage: Option<&Usage>, region: &str) -> Html {
        let room = |room: Room, used: Option<u32>, unit: &str| {
            html! {
                p { (room.reserved) " of " (room.all) " " (unit) " reserved" @if let Some(used) = used { ", " (used) " used" } }
                (bars(room.all, &[("reserved", 0, room.reserved), ("data", 0, used.unwrap_or_default().into())]))
            }
        };
        html! {
            li .card .problem .bad[!self.is_connected] {
                h3 { span .id { (short_id(&self.id)) } " " span .soft { (tasks(self.tasks)) } }
                p {
                    @if !self.name.is_empty() { (self.name) ": " } (self.status)
                    @if self.is_of_fargate { ", Fargate host" }
                    @if let Some(instance_type) = &self.instance_type { ", " (instance_type) }
                    @if let Some(provider) = &self.managed_by { ", managed by " (provider) }
                    @if self.cluster != DEFAULT_CLUSTER { ", cluster " (self.cluster) }
                    @if !self.is_connected { ", " span .bad { "its agent isn't connected" } }
                }
                @for task in &self.daemons {
                    p { "Daemon " (task.daemon) ": " (Place::of(&task.arn, region).task_link(&task.arn)) " " (task.status) }
                }
                (room(self.cpu, usage.map(|usage| usage.cpu), "CPU units"))
                (room(self.memory, usage.map(|usage| usage.memory_mib), "MiB"))
            }
        }
    }
}
