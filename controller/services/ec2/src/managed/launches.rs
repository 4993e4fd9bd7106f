//! Which machines the waiting tasks need. A task first counts on a machine that exists or is starting. Otherwise it gets the cheapest
//! type that fits, and two planned machines become one whenever that costs no more.

use std::collections::{BTreeMap, BTreeSet};

use drydock_model::resources::CPU_UNITS_PER_VCPU;
use drydock_state::machines::is_in_host_mode;
use drydock_state::row::TaskRow;

use super::demand::Demand;
use super::limits::{MACHINES_MAX, MERGE_ATTEMPTS, PATIENCE_MS, TASKS_PER_STEP};
use super::prices::Offer;
use super::requirements::{is_spot, size_in_words};
use super::slot::Slot;
use super::view::{View, short_id};
use crate::proto::state::{FleetMachine, FleetPhase};

/// An assumption: the operating system and the agent keep one part in so many of the memory.
const SYSTEM_MEMORY_PARTS: u32 = 32;
/// The start of every machine's id. It is the whole id of a planned machine.
pub(super) const ID_PREFIX: &str = "i-0";

#[derive(Default)]
pub(super) struct Launches {
    pub(super) machines: Vec<FleetMachine>,
    /// The ids of the machines on which waiting tasks count.
    pub(super) claimed: BTreeSet<String>,
    /// Why a waiting task gets no instance.
    pub(super) problem: Option<String>,
}

/// A planned machine, with a demand for each of its tasks.
struct Draft<'a> {
    machine: FleetMachine,
    demands: Vec<&'a Demand<'a>>,
}

pub(super) fn plan(view: &View<'_>) -> Launches {
    let state = view.query.state;
    let waiting = state.waiting_tasks(view.provider.cluster.id).map(|task| &**task);
    let waiting = waiting.filter(|task| task.capacity_provider.as_ref() == Some(&view.provider.row.key.name));
    let mut demands = Demand::of_tasks(view, waiting);
    let mut launches = Launches::default();
    if !demands.is_empty() {
        launches.claim_room(view, &mut demands);
    }
    if !demands.is_empty()
        && let Err(problem) = launches.add_machines(view, &demands)
    {
        launches.problem = Some(problem);
    }
    launches
}

impl Launches {
    /// Removes the tasks for which the fleet's machines have room.
    fn claim_room<'a>(&mut self, view: &View<'a>, demands: &mut Vec<Demand<'a>>) {
        let mut slots: Vec<Slot<'a>> = view.hosts.iter().filter_map(|host| Slot::of(view, host)).collect();
        // Tasks first go where they were planned, because another packing might not hold them all.
        for only_intended in [true, false] {
            for demand in demands.iter_mut() {
                let mut tasks = std::mem::take(&mut demand.tasks);
                for slot in &mut slots {
                    let count = tasks.len();
                    let mut has_room = true;
                    tasks.retain(|task| {
                        if !has_room || (only_intended && !slot.machine.intended_tasks.contains(&short_id(task))) {
                            return true;
                        }
                        has_room = slot.take(demand);
                        !has_room
                    });
                    if tasks.len() < count {
                        self.claimed.insert(slot.machine.id.clone());
                        self.problem = self.problem.take().or_else(|| why_stuck(view, slot, demand));
                    }
                }
                demand.tasks = tasks;
            }
        }
        demands.retain(|demand| !demand.tasks.is_empty());
    }

    fn add_machines<'a>(&mut self, view: &View<'_>, demands: &'a [Demand<'a>]) -> Result<(), String> {
        let offers = view.offers()?;
        if let Some(backoff) = view.backoff() {
            return Err(format!("{} The next launch is delayed.", backoff.reason));
        }
        let room = MACHINES_MAX.saturating_sub(view.hosts.len());
        if room == 0 {
            return Err(format!("The capacity provider has reached Drydock's limit of {MACHINES_MAX} instances."));
        }
        let mut drafts = Vec::new();
        let mut budget = TASKS_PER_STEP;
        for demand in demands {
            if budget == 0 {
                break;
            }
            let choices = choices(view, &offers, demand).unwrap_or_else(|problem| {
                self.problem = Some(problem);
                Vec::new()
            });
            let mut spread = tasks_by_zone(view, demand.example);
            for task in demand.tasks.iter().take(budget) {
                let Some(choice) = choices.iter().min_by_key(|choice| spread.get(&choice.zone).copied()) else { break };
                // Only services are spread. Standalone tasks are packed.
                if task.service.is_some() {
                    *spread.entry(choice.zone.clone()).or_default() += 1;
                }
                let machine = FleetMachine { intended_tasks: vec![short_id(task)], ..choice.clone() };
                add_draft(view, &offers, &mut drafts, Draft { machine, demands: vec![demand] });
                budget -= 1;
            }
            // Without machines in the other zones, the tasks that follow would all fill the machine of the first.
            for _ in 0..tasks_held_back(view, demand) {
                let Some(choice) = choices.iter().find(|choice| !spread.contains_key(&choice.zone)) else { break };
                spread.insert(choice.zone.clone(), 1);
                add_draft(view, &offers, &mut drafts, Draft { machine: choice.clone(), demands: vec![demand] });
            }
        }
        self.machines = drafts.into_iter().take(room).map(|draft| draft.machine).collect();
        Ok(())
    }
}

/// The cheapest machine for one task in each subnet that suits it. Zones with fewer machines come first.
fn choices(view: &View<'_>, offers: &[&Offer], demand: &Demand<'_>) -> Result<Vec<FleetMachine>, String> {
    let state = view.query.state;
    let mut subnets = view.provider.subnets(state, view.query.scope);
    subnets.retain(|(_, zone)| demand.reaches(zone));
    if subnets.is_empty() {
        let group = &demand.example.group;
        return Err(format!("The capacity provider has no subnet in the availability zones of the tasks of {group}."));
    }
    let mut choices = Vec::new();
    for (subnet, zone) in subnets {
        let site = FleetMachine {
            architecture: demand.architecture.to_owned(),
            zone: zone.to_string(),
            subnet: subnet.to_string(),
            vpc: state.vpc_of(&subnet),
            ..FleetMachine::default()
        };
        choices.extend(cheapest(view, offers, &site, &[demand], u64::MAX));
    }
    choices.sort_by_cached_key(|choice| view.hosts.iter().filter(|host| host.machine.zone == choice.zone).count());
    if choices.is_empty() { Err(why_no_type(view, demand)) } else { Ok(choices) }
}

/// How many tasks of a service will follow its first task, which starts alone to resolve the digests of its images.
fn tasks_held_back(view: &View<'_>, demand: &Demand<'_>) -> u32 {
    let state = view.query.state;
    let [task] = demand.tasks[..] else { return 0 };
    let Some(service) = task.service.and_then(|owner| state.service(owner.service)) else { return 0 };
    let revision = task.revision_key().and_then(|key| state.revision(key));
    let is_resolving = revision.is_some_and(|revision| revision.is_unresolved(&demand.definition.document));
    let is_first = is_resolving && tasks_by_zone(view, task).is_empty();
    if is_first { service.desired_count.saturating_sub(1) } else { 0 }
}

/// Counts the tasks of the same deployment that will stay where they are.
fn tasks_by_zone(view: &View<'_>, task: &TaskRow) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for host in view.hosts.iter().filter(|host| task.service.is_some() && host.is_serving()) {
        let peers =
            host.tasks.iter().filter(|peer| peer.service == task.service && peer.counts_for_placement()).count();
        if peers > 0 {
            *counts.entry(host.machine.zone.clone()).or_default() += peers;
        }
    }
    counts
}

fn add_draft<'a>(view: &View<'_>, offers: &[&Offer], drafts: &mut Vec<Draft<'a>>, mut draft: Draft<'a>) {
    loop {
        let neighbours = drafts.iter().enumerate().rev().filter(|(_, other)| {
            other.machine.subnet == draft.machine.subnet && other.machine.architecture == draft.machine.architecture
        });
        let merger = neighbours.take(MERGE_ATTEMPTS).find_map(|(index, other)| {
            let demands = [other.demands.as_slice(), draft.demands.as_slice()].concat();
            // Each of the prices was rounded down twice.
            let price = other.machine.hourly_micro_usd + draft.machine.hourly_micro_usd + 4;
            let mut machine = cheapest(view, offers, &draft.machine, &demands, price)?;
            machine.intended_tasks = [&other.machine.intended_tasks[..], &draft.machine.intended_tasks[..]].concat();
            Some((index, Draft { machine, demands }))
        });
        let Some((index, merged)) = merger else { break };
        drafts.remove(index);
        draft = merged;
    }
    drafts.push(draft);
}

/// The cheapest machine with the subnet and the architecture of `site` that holds the daemons and one task of each demand.
pub(super) fn cheapest(
    view: &View<'_>,
    offers: &[&Offer],
    site: &FleetMachine,
    demands: &[&Demand<'_>],
    hourly_max: u64,
) -> Option<FleetMachine> {
    let is_spot = is_spot(view.provider.template);
    let needs = demands.iter().map(|demand| &demand.example.launch.needs);
    let cpu = needs.clone().map(|needs| needs.cpu).fold(0, u32::saturating_add);
    let memory_mib = needs.map(|needs| needs.memory_mib).fold(0, u32::saturating_add);
    let mut machine = FleetMachine {
        id: ID_PREFIX.to_owned(),
        architecture: site.architecture.clone(),
        zone: site.zone.clone(),
        subnet: site.subnet.clone(),
        vpc: site.vpc.clone(),
        is_spot,
        ..FleetMachine::default()
    };
    for offer in offers.iter().take_while(|offer| offer.hourly(is_spot) <= hourly_max) {
        let facts = &offer.facts;
        machine.cpu = facts.vcpus * CPU_UNITS_PER_VCPU;
        machine.memory_mib = facts.memory_mib - facts.memory_mib / SYSTEM_MEMORY_PARTS;
        if machine.cpu < cpu || machine.memory_mib < memory_mib || facts.architecture != site.architecture {
            continue;
        }
        machine.instance_type.clone_from(&facts.name);
        machine.gpus = facts.gpus();
        machine.hourly_micro_usd = offer.hourly(is_spot);
        let Some(mut slot) = Slot::empty(&machine, &view.daemons) else { continue };
        if demands.iter().all(|demand| slot.take(demand)) {
            return Some(machine);
        }
    }
    None
}

fn why_no_type(view: &View<'_>, demand: &Demand<'_>) -> String {
    let needs = &demand.example.launch.needs;
    let mut sentences = vec![format!(
        "No {} instance type that meets the requirements suits the tasks of {}, which need {}.",
        demand.architecture,
        demand.example.group,
        size_in_words(needs)
    )];
    if view.daemons.cpu > 0 || view.daemons.memory_mib > 0 {
        sentences.push(format!("The daemons need another {}.", size_in_words(&view.daemons)));
    }
    if !demand.member_of.is_empty() {
        sentences.push("A new instance must also meet the tasks' placement constraints.".to_owned());
    }
    if !needs.tcp.is_empty() || !needs.udp.is_empty() {
        sentences.push("The tasks' host ports must not be reserved or used by a daemon.".to_owned());
    }
    sentences.join(" ")
}

/// Says why tasks have been counting on a machine for too long.
fn why_stuck(view: &View<'_>, slot: &Slot<'_>, demand: &Demand<'_>) -> Option<String> {
    let task = demand.example;
    let id = &slot.machine.id;
    if !view.has_passed(slot.machine.quiet_since.max(task.times.created_at), PATIENCE_MS) {
        return None;
    }
    if slot.machine.phase() == FleetPhase::Pending {
        return Some(format!(
            "Nobody has started the instance {id}. Only `drydock up` starts managed instances, and at most 64 at a time."
        ));
    }
    let row = slot.row.filter(|_| !slot.machine.is_starting())?;
    let needs = &task.launch.needs;
    let room = view.query.state.left_for(needs, is_in_host_mode(Some(demand.definition)), row, &row.remaining);
    let reason = row.missing_in_words(&demand.definition.document.requires_attributes).or_else(|| room.shortage(needs));
    let detail = reason.map_or_else(String::new, |reason| format!(" ({reason})"));
    Some(format!(
        "The instance {id} doesn't take the tasks of {}{detail}, so no more are launched for them.",
        task.group
    ))
}
