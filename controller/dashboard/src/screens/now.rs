//! *Now*: whether all is well, what is deploying, what failed last, the services and the controllers.

use std::collections::BTreeSet;

use drydock_proto::control::{Controller, ControllerRole, ExplainServiceResponse, StatusResponse, TaskFailure};
use drydock_state::TaskCounts;
use drydock_words::failure::{cause, to_blame};
use drydock_words::service::wait_lines;
use drydock_words::short::{name_of, number, spelling, tasks, times};
use drydock_words::warnings;
use maud::{Markup, html};
use prost_types::Timestamp;

use super::databases::{self, Database};
use crate::address::{Address, Screen, cluster_in, region_in};
use crate::limits::{COMMANDS_MAX, DATABASES_MAX};
use crate::logs::Wish;
use crate::page::Beside;
use crate::parts::{self, Place, ago, bars, count, excerpt, head, more, printable, sentences};
use crate::trouble;

/// Said on every page while it is so.
pub(crate) const LEADERLESS: &str =
    "No controller leads: tasks keep running, but nothing can change, and this page may be out of date";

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
    /// The databases and caches, unhealthy ones first.
    pub databases: Vec<Database>,
    /// Tasks that run.
    pub running: u32,
    /// Tasks that wait for a machine.
    pub waiting: u32,
    /// Machines.
    pub machines: u32,
    /// Of these, those whose agent isn't connected.
    pub disconnected: u32,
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
    /// `family:revision`.
    pub definition: String,
    /// Tasks wanted.
    pub desired: u32,
    /// Tasks that it has.
    pub tasks: TaskCounts,
    /// It is in steady state.
    pub is_steady: bool,
    /// It depends on a recorded resource, or a security group rule is missing.
    pub has_warnings: bool,
}

/// Something that is wrong.
struct Wrong<'a> {
    /// Without a full stop.
    what: String,
    service: Option<&'a ExplainServiceResponse>,
    /// Where more is told.
    page: Option<Address>,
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
    fn unhealthy_databases(&self) -> impl Iterator<Item = &Database> {
        self.databases.iter().filter(|database| database.is_unhealthy)
    }

    /// The regions of the unhealthy services, databases and caches.
    pub(crate) fn regions_in_trouble(&self) -> BTreeSet<String> {
        let wrong = self.explained.iter().filter(|answer| trouble::of(answer).is_some());
        let regions = wrong.filter_map(|answer| answer.service.as_ref()).map(|one| region_in(one.service_arn()));
        regions.chain(self.unhealthy_databases().map(|database| &*database.region)).map(str::to_owned).collect()
    }

    /// Leads to the page of all regions, and to that of each. The first of `regions` is that of the controllers.
    fn tabs(&self, address: &Address, regions: &[String]) -> Markup {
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
        let wrong = self.explained.iter().filter(|answer| trouble::of(answer).is_some());
        let failures = self.failures.iter().filter_map(|(failure, _)| Wish::of_failure(failure));
        wrong.filter_map(trouble::log).chain(failures).collect()
    }

    pub(crate) fn render(&self, address: &Address, beside: &Beside) -> (String, Markup) {
        let wrong = self.wrong(beside);
        let deploying: Vec<_> = self.explained.iter().filter(|answer| trouble::is_deploying(answer)).collect();
        let well = all_is_well(address);
        let title = if wrong.is_empty() { well.clone() } else { times(count(wrong.len()), "problem") };
        let main = html! {
            @if beside.regions.len() > 1 { (self.tabs(address, &beside.regions)) }
            h1 #verdict .verdict .good[wrong.is_empty()] .bad[!wrong.is_empty()] aria-live="polite" {
                (self.verdict(&well, &wrong, &deploying))
            }
            (self.commands(address, &wrong, &deploying))
            @if wrong.iter().any(|one| one.page.is_some()) || wrong.len() > 1 {
                section #wrong { h2 { "Problems" } @for one in &wrong { (self.card(one, beside)) } }
            }
            @if !deploying.is_empty() {
                section #deploying { h2 { "Deploying" } @for answer in &deploying { (deployment(answer, &self.region)) } }
            }
            @if !self.failures.is_empty() { (self.last_failures(beside)) }
            (self.table(address))
            @if !self.databases.is_empty() { (databases::table(&self.databases, &self.region)) }
            (controllers(&beside.status))
        };
        (title, main)
    }

    fn commands(&self, address: &Address, wrong: &[Wrong<'_>], deploying: &[&ExplainServiceResponse]) -> Markup {
        let services = wrong.iter().filter_map(|one| one.service).chain(deploying.iter().copied());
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
        commands.extend((!self.databases.is_empty()).then(|| parts::typed("database list", "")));
        parts::commands(&commands)
    }

    fn wrong(&self, beside: &Beside) -> Vec<Wrong<'_>> {
        let plain = |what: String| Wrong { what, service: None, page: None };
        let mut wrong: Vec<Wrong<'_>> = Vec::new();
        wrong.extend(beside.is_leaderless.then(|| plain(LEADERLESS.to_owned())));
        // A failed database comes before the services, because it is often the reason why they fail.
        wrong.extend(self.unhealthy_databases().take(DATABASES_MAX).map(|database| plain(database.headline())));
        for answer in &self.explained {
            let (place, name) = placed(answer, &self.region);
            wrong.extend(trouble::of(answer).map(|why| Wrong {
                what: format!("{} {why}", place.service_name(name)),
                service: Some(answer),
                page: Some(place.service_page(name)),
            }));
        }
        // A failure comes before a warning, and no leader before both.
        wrong.sort_by_cached_key(|one| one.service.is_some_and(|answer| drydock_words::trouble::of(answer).is_none()));
        let of_fleet = |what: String| Wrong { page: Some(Address::of(Screen::Fleet)), ..plain(what) };
        let silent = format!("No agent is connected on {}", times(self.disconnected, "machine"));
        wrong.extend((self.disconnected > 0).then(|| of_fleet(silent)));
        wrong.extend(
            (self.waiting > 0).then(|| of_fleet(format!("There is no machine yet for {}", tasks(self.waiting)))),
        );
        for one in beside.status.controllers.iter().filter(|one| !is_well(one)) {
            let why =
                if one.reachable { format!(" is unhealthy: {}", one.trouble) } else { " doesn't answer".to_owned() };
            wrong.push(plain(format!("Controller {}{why}", one.name)));
        }
        let without_edge = beside.machines_without_edge.iter();
        wrong.extend(without_edge.map(|name| plain(format!("Machine {}", warnings::no_edge(name)))));
        wrong
    }

    fn verdict(&self, well: &str, wrong: &[Wrong<'_>], deploying: &[&ExplainServiceResponse]) -> String {
        if let [first, others @ ..] = wrong {
            let others = match others.len() {
                0 => String::new(),
                1 => "; there is one more problem".to_owned(),
                more => format!("; there are {more} more problems"),
            };
            return format!("{}{others}.", first.what);
        }
        let moving = match deploying {
            _ if self.unexplained > 0 => {
                format!("; {} services are changing", count(self.explained.len()) + self.unexplained)
            }
            [] => String::new(),
            [one] => format!("; {} is deploying", whose(one).1),
            several => format!("; {} services are deploying", several.len()),
        };
        let services = times(self.all_services, "service");
        // Its hosts are another cluster's.
        let machines =
            if self.machines == 0 && self.running > 0 { "Fargate".to_owned() } else { times(self.machines, "machine") };
        format!("{well}: {services}, {} running on {machines}{moving}.", tasks(self.running))
    }

    fn last_failures(&self, beside: &Beside) -> Markup {
        html! {
            section #failures {
                h2 { "Recent failures" }
                table {
                    (head(&["When", "Service", "Task", "Exit code", "Reason and last log line"]))
                    tbody { @for (failure, all) in &self.failures { @if let Some(task) = &failure.task {
                        @let service = task.group().strip_prefix("service:");
                        @let place = Place::of(task.task_arn(), &self.region);
                        tr id={ "failure-" (place.id()) "-" (task.group()) } {
                            td .time { (ago(failure.at.as_ref(), Some(&self.now))) }
                            td .name {
                                @if let Some(name) = service { (place.service_link(name)) }
                                @else { (name_of(task.task_definition_arn())) }
                                @if *all > 1 { " " span .soft { (all) " times" } }
                            }
                            td { (place.task_link(task.task_arn())) }
                            td data-head="exit code" { (number(to_blame(failure).and_then(|container| container.exit_code))) }
                            td .wide {
                                (excerpt(&cause(failure).unwrap_or_default()))
                                (last_line(beside, Wish::of_failure(failure).as_ref()))
                            }
                        }
                    } } }
                }
            }
        }
    }

    fn table(&self, address: &Address) -> Markup {
        let fields = html! {
            (parts::text_field("Name", &address.text))
            @if self.clusters.len() > 1 || !address.cluster.is_empty() {
                (parts::choice("Cluster", "cluster", &address.cluster, &parts::plain(&self.clusters)))
            }
        };
        html! {
            section #services {
                h2 { "Services" }
                (parts::filter(Screen::Now, &[], &fields))
                @if self.all_services == 0 {
                    p .soft { "There are no services yet. " code { "drydock service create --help" } " explains how to create a service." }
                } @else if self.services.is_empty() {
                    p .soft { "No service matches this name." }
                } @else {
                    table {
                        (head(&["Service", "State", "Running", "Task definition"]))
                        tbody { @for service in &self.services { (self.row(service)) } }
                    }
                    (more(self.matching, self.services.len(), "services"))
                }
            }
        }
    }

    fn row(&self, service: &Brief) -> Markup {
        let place = Place { region: &service.region, cluster: &service.cluster };
        let answer = self.explained.iter().find(|answer| placed(answer, &self.region) == (place, &*service.name));
        let (class, state) = match answer {
            Some(answer) if trouble::of(answer).is_some() => ("bad", "unhealthy"),
            _ if service.has_warnings => ("bad", "unhealthy"),
            Some(answer) if trouble::is_deploying(answer) => ("moving", "deploying"),
            _ if service.is_steady => ("good", "steady"),
            _ => ("moving", "changing"),
        };
        html! {
            tr id={ "service-" (place.id()) "/" (service.name) } {
                td .name { (place.service_link(&service.name)) }
                td class={ "state " (class) } { (state) }
                td .time data-head="running" { (service.tasks.running) " of " (service.desired) }
                td { (service.definition) }
            }
        }
    }

    fn card(&self, wrong: &Wrong<'_>, beside: &Beside) -> Markup {
        let whose = wrong.service.map(|answer| placed(answer, &self.region));
        html! {
            div .card .bad id=[whose.map(|(place, name)| format!("wrong-{}/{name}", place.id()))] {
                h3 { @if let Some(page) = &wrong.page { a href=(page.href()) { (wrong.what) } } @else { (wrong.what) } }
                @if let Some(answer) = wrong.service {
                    (last_line(beside, trouble::log(answer).as_ref()))
                    (sentences(wait_lines(answer).iter().map(String::as_str)))
                    @for warning in warnings::of_explained(answer).iter().filter(|one| !wrong.what.ends_with(one.as_str())) {
                        p .item { "It " (warning) "." }
                    }
                }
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

fn last_line(beside: &Beside, wish: Option<&Wish>) -> Markup {
    html! { @if let Some(line) = beside.logs.last_line(wish) { samp .last { (printable(&excerpt(line))) } } }
}

fn deployment(answer: &ExplainServiceResponse, own_region: &str) -> Markup {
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
            p { (new) @if new <= desired { " of " (desired) } " new tasks run" @if old > 0 { ", and " (old) " of the old ones" } "." }
            (bars(desired, &[("new", 0, new)]))
            // Its card among what is wrong has them.
            @if trouble::of(answer).is_none() { (sentences(wait_lines(answer).iter().map(String::as_str))) }
        }
    }
}

fn is_well(controller: &Controller) -> bool {
    controller.reachable && controller.trouble.is_empty()
}

fn controllers(status: &StatusResponse) -> Markup {
    let mut by_name: Vec<_> = status.controllers.iter().collect();
    by_name.sort_by_key(|one| &one.name);
    html! {
        section #controllers {
            h2 { "Controllers" }
            table {
                (head(&["Controller", "State", "Address", "Version"]))
                tbody { @for one in by_name {
                    tr {
                        td .name { (one.name) @if one.id == status.controller_id { " " span .soft { "serves this page" } } }
                        td .state .good[is_well(one)] .bad[!is_well(one)] {
                            @if one.reachable { (spelling::<ControllerRole>(Some(one.role)).to_lowercase()) }
                            @else { "doesn't answer" }
                        }
                        td { (one.api_address) }
                        td { (one.version) }
                    }
                } }
            }
        }
    }
}
