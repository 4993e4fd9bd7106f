//! The first page: problems, deployments, the maps of the applications, the services and the controllers.

use std::collections::{BTreeMap, BTreeSet};

use drydock_explain::failure::cause;
use drydock_explain::findings::is_failure;
use drydock_explain::service::wait_lines;
use drydock_explain::short::{name_of, sentence, since, spelling, tasks, times};
use drydock_explain::warnings;
use drydock_proto::control::{
    Controller, ControllerRole, ExplainServiceResponse, Finding, StatusResponse, TaskFailure,
};
use drydock_state::query::component::Condition;
use maud::{Html, html};
use prost_types::Timestamp;

use super::charts::figure;
use super::map::Application;
use super::service::Route;
use super::{builds, findings};
use crate::address::{Address, Screen, cluster_in};
use crate::limits::COMMANDS_MAX;
use crate::logs::Wish;
use crate::page::Beside;
use crate::parts::{
    self, Place, ago, bars, count, excerpt, head, more, more_with_hint, section_unless_empty, sentences,
};
use crate::trouble::{self, Status, is_failing};

/// Said on every page while it is so.
pub(crate) const LEADERLESS: &str =
    "The controllers have no leader. Tasks keep running, but nothing can change, and this page may be out of date";

/// What it shows.
#[derive(Debug, Clone, Default)]
pub struct Now {
    /// The moment.
    pub now: Timestamp,
    /// The page's own region.
    pub region: String,
    /// The regions in which a service isn't well, whatever the filters leave.
    pub troubled_regions: BTreeSet<String>,
    /// Names of all clusters.
    pub clusters: Vec<String>,
    /// Services that aren't steady, have a warning, or of which a task has just failed.
    pub explained: Vec<ExplainServiceResponse>,
    /// Services that aren't steady either, beyond those that were asked why.
    pub unexplained: u32,
    /// The first of the services whose name has the text.
    pub services: Vec<Brief>,
    /// How many these are in all.
    pub matching: usize,
    /// All services.
    pub all_services: u32,
    /// The ranked findings that the filters leave.
    pub findings: Vec<Finding>,
    /// The first maps.
    pub applications: Vec<Application>,
    /// The number of maps before some were left out.
    pub all_applications: usize,
    /// Tasks that run.
    pub running: u32,
    /// Machines.
    pub machines: u32,
    /// Only in a cluster of `drydock dev`: the ARN of each running task's service, by the task's ARN.
    pub local_tasks: Option<BTreeMap<String, String>>,
    /// The last failure of each service or family, the newest first, and how many of its tasks are remembered to have failed.
    pub failures: Vec<(TaskFailure, u32)>,
}

/// A service in a table.
#[derive(Debug, Clone, Default)]
pub struct Brief {
    /// Its region; empty for the page's own.
    pub region: String,
    /// Its cluster's name.
    pub cluster: String,
    /// Its name.
    pub name: String,
    /// Its badge.
    pub status: Status,
    /// Its desired count.
    pub desired: u32,
    /// Its running tasks.
    pub running: u32,
    /// The images of its essential containers.
    pub images: String,
    /// The time of its creation.
    pub created_at: Timestamp,
    /// The first rule of a load balancer that leads to it.
    pub route: Option<Route>,
    /// Its use of CPU and memory, in percent.
    pub utilization: [Option<f64>; 2],
}

/// The cards about Drydock's own processes.
fn outages(beside: &Beside) -> Vec<Html> {
    let card = |name: &str, status: &str, reason: &str| {
        html! {
                div .card .problem .bad data-at=(name) { h2 { (name) " " (Status::new(Condition::Failing, status)) } p { (sentence(reason)) } }
        }
    };
    let mut cards = Vec::from_iter(beside.is_leaderless.then(|| card("Controllers", "no leader", LEADERLESS)));
    for controller in beside.status.controllers.iter().filter(|controller| !is_well(controller)) {
        let (status, reason) = if controller.reachable {
            ("unhealthy", &*controller.trouble)
        } else {
            ("down", "The controller doesn't respond")
        };
        cards.push(card(&format!("Controller {}", controller.name), status, reason));
    }
    for machine in &beside.machines_without_edge {
        cards.push(card(&format!("Machine {machine}"), "no edge", &warnings::no_edge(machine)));
    }
    cards
}

/// Cluster and name of a service that is explained.
pub(crate) fn whose(answer: &ExplainServiceResponse) -> (&str, &str) {
    answer.service.as_ref().map_or(("", ""), |service| (cluster_in(service.service_arn()), service.service_name()))
}

/// The same on a page that can show several regions, and whose own region is `own`.
pub(crate) fn placed<'a>(answer: &'a ExplainServiceResponse, own: &str) -> (Place<'a>, &'a str) {
    let of = |service: &'a drydock_proto::ecs::Service| (Place::of(service.service_arn(), own), service.service_name());
    answer.service.as_ref().map(of).unwrap_or_default()
}

impl Now {
    /// Leads to the page of all regions, and to that of each. The first of `regions` is that of the controllers.
    fn tabs(&self, address: &Address, regions: &[String]) -> Html {
        html! {
            nav #regions .tabs aria-label="Regions" {
                // A link without `region` would be kept in the page's region.
                a href="/?region=" aria-current=[address.region.is_empty().then_some("page")] { "All regions" }
                @for region in regions {
                    @let there = Address { region: region.clone(), ..Address::default() };
                    a href=(there.href()) aria-current=[(*region == address.region).then_some("page")] {
                        (region) @if self.troubled_regions.contains(region) { " " span .bad { "(unhealthy)" } }
                    }
                }
            }
        }
    }

    pub(crate) fn wishes(&self) -> Vec<Wish> {
        let wrong = self.explained.iter().filter(|answer| is_failing(answer));
        let failures = self.failures.iter().filter_map(|(failure, _)| Wish::of_failure(failure));
        wrong.filter_map(trouble::log).chain(failures).collect()
    }

    pub(crate) fn render(&self, address: &Address, beside: &Beside) -> (String, Html) {
        let mut outages = outages(beside);
        outages.extend(self.local_tasks.iter().flat_map(|tasks| builds::problems(&beside.local, tasks, &self.region)));
        let deploying: Vec<_> =
            self.explained.iter().filter(|answer| trouble::is_deploying(answer) && !is_failing(answer)).collect();
        let problems = outages.len() + self.findings.iter().filter(|finding| is_failure(finding)).count();
        let (title, tone) = match problems {
            1.. => (times(count(problems), "problem"), "bad"),
            0 if self.findings.iter().any(|finding| Status::of_finding(finding).is_some()) => {
                ("Nothing is failing, but some resources don't run here".to_owned(), "warning")
            }
            0 => (all_is_well(address), "good"),
        };
        let fields = html! {
            (parts::text_field("Name", &address.text))
            @if self.clusters.len() > 1 || !address.cluster.is_empty() {
                (parts::choice("Cluster", "cluster", &address.cluster, &parts::plain(&self.clusters)))
            }
        };
        let main = html! {
            @if beside.regions.len() > 1 { (self.tabs(address, &beside.regions)) }
            header {
                div { h1 #verdict class={ "verdict " (tone) } aria-live="polite" { (title) } p #totals .lead { (self.totals()) } }
                (parts::filter(Screen::Now, &[], &fields))
            }
            @if problems > 0 { section #problems aria-label="Problems" { @for card in &outages { (card) } (self.failure_cards(beside)) } }
            (builds::notices(&beside.local, beside.held_mail))
            (findings::notes(&self.findings, &self.region))
            @for application in &self.applications { (application.render(&beside.places)) }
            (more_with_hint(self.all_applications, self.applications.len(), "map", ". Use the filter to find them"))
            @if !deploying.is_empty() {
                section #deploying { h2 { "Deployments in progress" } @for answer in &deploying { (deployment(answer, &self.region)) } }
            }
            (self.table(beside))
            (self.other_failures(beside))
            (controllers(&beside.status))
            (self.commands(address, &deploying))
        };
        (title, main)
    }

    fn commands(&self, address: &Address, deploying: &[&ExplainServiceResponse]) -> Html {
        let services = self
            .explained
            .iter()
            .filter(|answer| answer.findings.iter().any(is_failure))
            .chain(deploying.iter().copied());
        let failed = self.failures.iter().filter_map(|(failure, _)| failure.task.as_ref()).map(|task| {
            let place = Place::of(task.task_arn(), &self.region);
            match task.group().strip_prefix("service:") {
                Some(name) => place.explain_service(name),
                None => place.explain_task(task.task_arn()),
            }
        });
        let mut commands = vec![parts::typed("status", &address.cluster)];
        let services = services.map(|answer| placed(answer, &self.region));
        for command in services.map(|(place, name)| place.explain_service(name)).chain(failed) {
            if commands.len() <= COMMANDS_MAX && !commands.contains(&command) {
                commands.push(command);
            }
        }
        if !address.text.is_empty() {
            let words = format!("service list{}", parts::filter_option(&address.text));
            commands.extend(parts::in_each_cluster(&words, address, &self.clusters));
        }
        parts::commands(&commands)
    }

    /// A failing service's log appears once, with the first finding about the service.
    fn failure_cards(&self, beside: &Beside) -> Html {
        let mut failing: Vec<_> = self.explained.iter().filter(|answer| is_failing(answer)).collect();
        findings::failures(&self.findings, &self.region, |finding| {
            let position = failing.iter().position(|answer| answer.findings.contains(finding));
            trouble::log_tail(beside, position.and_then(|position| trouble::log(failing.remove(position))).as_ref())
        })
    }

    fn totals(&self) -> String {
        let machines = match self.machines {
            // A project's instances all use the engine that builds its images.
            _ if self.local_tasks.is_some() => times(1, "machine"),
            // Its hosts are another cluster's.
            0 if self.running > 0 => "Fargate".to_owned(),
            machines => times(machines, "machine"),
        };
        let others =
            (self.unexplained > 0).then(|| format!(" {} more may need attention.", times(self.unexplained, "service")));
        format!(
            "{}, {} running on {machines}.{}",
            times(self.all_services, "service"),
            tasks(self.running),
            others.unwrap_or_default()
        )
    }

    /// The failures of standalone tasks, and of services that have recovered.
    fn other_failures(&self, beside: &Beside) -> Html {
        let known: Vec<_> = self
            .explained
            .iter()
            .filter(|answer| is_failing(answer))
            .map(|answer| placed(answer, &self.region))
            .collect();
        let cards = html! {
            @for (failure, all) in &self.failures { @if let Some(task) = &failure.task {
                @let (place, service) = (Place::of(task.task_arn(), &self.region), task.group().strip_prefix("service:"));
                @if service.is_none_or(|name| !known.contains(&(place, name))) {
                    div .card id={ "failure-" (place.id()) "-" (task.group()) } {
                        h3 {
                            @if let Some(name) = service { (place.service_link(name)) } @else { (name_of(task.task_definition_arn())) }
                            " " span .soft { (times(*all, "failure")) ", most recently " (ago(failure.at.as_ref(), Some(&self.now))) }
                        }
                        p { "Task " (place.task_link(task.task_arn())) ": " (excerpt(&cause(failure).unwrap_or_default())) }
                        (trouble::log_tail(beside, Wish::of_failure(failure).as_ref()))
                    }
                }
            } }
        };
        section_unless_empty("failures", "Earlier failures", cards)
    }

    fn table(&self, beside: &Beside) -> Html {
        html! {
            section #services {
                h2 { "Services" }
                @if self.all_services == 0 {
                    p .empty { "There are no services yet. " code { "drydock service create --help" } " explains how to create a service." }
                } @else if self.services.is_empty() {
                    p .empty { "No service matches this name." }
                } @else {
                    table {
                        (head(&["Service", "Status", "Tasks", "CPU", "Memory", "URL", "Image", "Age"]))
                        tbody { @for service in &self.services { (self.row(service, beside)) } }
                    }
                    (more(self.matching, self.services.len(), "service"))
                }
            }
        }
    }

    fn row(&self, service: &Brief, beside: &Beside) -> Html {
        let place = Place { region: &service.region, cluster: &service.cluster };
        html! {
            tr id={ "service-" (place.id()) "/" (service.name) } {
                td .name { (place.service_link(&service.name)) }
                td { (service.status) }
                td .time { (parts::running(service.running, service.desired)) }
                @for (name, percent) in ["CPU", "memory"].iter().zip(service.utilization) {
                    td .time data-head=(name) { @if let Some(percent) = percent { (figure(percent, " %")) } }
                }
                td { @if let Some(route) = &service.route { (route.link(&beside.places)) } }
                td { code { (excerpt(&service.images)) } }
                td .time data-head="age" { (since(&service.created_at, &self.now)) }
            }
        }
    }
}

/// A page that is filtered speaks only for what it shows.
fn all_is_well(address: &Address) -> String {
    match (address.cluster.as_str(), address.region.as_str()) {
        ("", "") => "Everything is healthy".to_owned(),
        ("", region) => format!("Everything is healthy in {region}"),
        (cluster, "") => format!("Everything is healthy in cluster {cluster}"),
        (cluster, region) => format!("Everything is healthy in cluster {cluster} of {region}"),
    }
}

fn deployment(answer: &ExplainServiceResponse, own_region: &str) -> Html {
    let (place, name) = placed(answer, own_region);
    let all = answer.service.iter().flat_map(|service| &service.deployments);
    let running = |primary: bool| -> u64 {
        let these = all.clone().filter(|one| (one.status() == "PRIMARY") == primary);
        these.map(|one| u64::from(one.running_count().unsigned_abs())).sum()
    };
    let desired = answer.service.as_ref().map_or(0, |service| u64::from(service.desired_count().unsigned_abs()));
    let (new, old) = (running(true), running(false));
    html! {
        div .card id={ "deploying-" (place.id()) "/" (name) } {
            h3 {
                (place.service_link(name))
                @if let Some(deployment) = &answer.deployment { " is deploying " (deployment.task_definition) }
            }
            p { "Running tasks: " (new) @if new <= desired { " of " (desired) } " new" @if old > 0 { ", and " (old) " old" } "." }
            (bars(desired, &[("moving", 0, new)]))
            (sentences(wait_lines(answer).iter().map(String::as_str)))
        }
    }
}

fn is_well(controller: &Controller) -> bool {
    controller.reachable && controller.trouble.is_empty()
}

fn controllers(status: &StatusResponse) -> Html {
    let mut by_name: Vec<_> = status.controllers.iter().collect();
    by_name.sort_by_key(|one| &one.name);
    html! {
        section #controllers {
            h2 { "Controllers" }
            table {
                (head(&["Controller", "Status", "Address", "Version"]))
                tbody { @for one in by_name {
                    tr {
                        td .name { (one.name) @if one.id == status.controller_id { " " span .soft { "serves this page" } } }
                        @let role = spelling::<ControllerRole>(Some(one.role)).to_lowercase();
                        @let condition = if is_well(one) { Condition::Healthy } else { Condition::Failing };
                        td { (Status::new(condition, if one.reachable { &role } else { "down" })) }
                        td { (one.api_address) }
                        td { (one.version) }
                    }
                } }
            }
        }
    }
}
