//! Starts and terminates the machines of Managed Instances providers, in nights and in rehearsals. Like `drydock up`, the launcher
//! decides nothing: it follows ListMachines, and calls ReportMachines as a client.

use std::collections::{BTreeMap, BTreeSet};

use drydock_services::machines_api::{
    DescribeManagedFleetRequest, ListMachinesRequest, Machine, ReportMachinesRequest,
};
use drydock_state::{Outcome, State};

use crate::agent::{Agent, Kind};
use crate::driver::Driver;
use crate::network::client_node;
use crate::rpcs;
use crate::world::{Event, Time, World};

/// The time between two reads of the list, in milliseconds.
const POLL_EVERY_MS: Time = 1_000;

/// The shortest and the longest time until a machine's agent starts.
pub type BootTime = (Time, Time);

/// A machine that the cluster has asked for.
#[derive(Debug)]
pub struct Launch {
    /// The name of its provider with a number, which is also the token of its agent.
    pub name: String,
    /// As ListMachines has shown it.
    pub machine: Machine,
    /// In millionths of a dollar.
    pub hourly_price: u64,
    /// When the launcher first saw it.
    pub launched_at: Time,
    /// When it left the list.
    pub terminated_at: Option<Time>,
    /// Its place among the world's agents, once it has booted.
    pub agent: Option<usize>,
}

/// What happens to a launch.
#[derive(Debug, Clone, Copy)]
pub enum Transition {
    /// It has appeared in the list.
    Launched,
    /// With its place among the world's agents.
    Booted(usize),
    /// It has left the list, at this time.
    Terminated(Time),
}

/// The machines that have been launched.
#[derive(Debug, Default)]
pub struct Launcher {
    /// Absent in a world without Managed Instances.
    pub client: Option<usize>,
    /// What all machines have in common.
    kind: Kind,
    /// By provider.
    boot_times: BTreeMap<String, BootTime>,
    /// With this, the launcher serves every provider, Auto Scaling group and EC2 instance, and its machines have no price.
    pub(crate) common_boot_time: Option<BootTime>,
    /// The number of machines that each provider has had.
    counts: BTreeMap<String, u32>,
    /// In the order of their launch.
    pub launches: Vec<Launch>,
    /// The places of the launches that aren't terminated, by instance id.
    live: BTreeMap<String, usize>,
    /// What has happened to launches since a rehearsal's director last took this list.
    pub transitions: Vec<(usize, Transition)>,
    /// The entry at which the list was last read.
    read_at: u64,
    next_report: ReportMachinesRequest,
}

impl Launcher {
    /// The machines that aren't terminated.
    pub fn live(&self) -> impl Iterator<Item = &Launch> {
        self.live.values().map(|place| &self.launches[*place])
    }
}

fn runs_agent(machine: &Machine) -> bool {
    !machine.cluster.is_empty() && !machine.is_stopped()
}

/// The hourly prices of the machines of these providers, by instance id.
fn hourly_prices(state: &State, providers: BTreeSet<String>) -> Result<BTreeMap<String, u64>, String> {
    let mut prices = BTreeMap::new();
    for capacity_provider in providers {
        for machine in rpcs::read(state, &DescribeManagedFleetRequest { capacity_provider })?.machines {
            prices.insert(machine.instance_id, machine.hourly_micro_usd);
        }
    }
    Ok(prices)
}

impl<D: Driver> World<D> {
    /// Serves the providers that have a boot time. The controllers need all services, and their timers.
    pub fn start_launcher(&mut self, kind: Kind, boot_times: BTreeMap<String, BootTime>) {
        let client = self.add_client();
        self.launcher = Launcher { client: Some(client), kind, boot_times, ..Launcher::default() };
        self.at(POLL_EVERY_MS, Event::Think(client));
    }

    /// The turn of the launcher's client.
    pub(crate) fn run_launcher(&mut self, client: usize) {
        if self.clients[client].asked.is_some() {
            return self.ask_again(client);
        }
        if let Some(Outcome::Refused(error)) = self.clients[client].outcome.take() {
            return self.violate(format!("ReportMachines is refused: {error}"));
        }
        if let Err(problem) = self.follow_list(client) {
            return self.violate(problem);
        }
        let report = std::mem::take(&mut self.launcher.next_report);
        if report == ReportMachinesRequest::default() {
            self.at(POLL_EVERY_MS, Event::Think(client));
        } else {
            self.ask(client, Some(rpcs::write(&report)));
        }
    }

    fn follow_list(&mut self, client: usize) -> Result<(), String> {
        let reachable = self.controllers.iter().filter(|(id, _)| !self.network.is_cut(**id, client_node(client)));
        let newest = reachable.map(|(_, controller)| controller.state()).max_by_key(|(_, index)| *index);
        let Some((state, index)) = newest.filter(|(_, index)| *index > self.launcher.read_at) else { return Ok(()) };
        self.launcher.read_at = index;
        let mut machines = rpcs::read(state, &ListMachinesRequest {})?.machines;
        let listed_ids: BTreeSet<String> = machines.iter().map(|machine| machine.instance_id.clone()).collect();
        let known: Vec<Machine> =
            machines.extract_if(.., |machine| self.launcher.live.contains_key(&machine.instance_id)).collect();
        let prices = match self.launcher.common_boot_time {
            Some(_) => machines.iter().map(|machine| (machine.instance_id.clone(), 0)).collect(),
            None => hourly_prices(state, machines.iter().map(|machine| machine.group.clone()).collect())?,
        };
        let unlisted: Vec<_> = self.launcher.live.extract_if(.., |id, _| !listed_ids.contains(id)).collect();
        for (_, place) in unlisted {
            self.terminate(place);
        }
        for machine in known {
            self.follow_machine(machine);
        }
        for machine in machines {
            let price = prices.get(&machine.instance_id);
            let price = price.ok_or_else(|| format!("the listed machine {} is in no fleet", machine.instance_id))?;
            self.launch(machine, *price)?;
        }
        Ok(())
    }

    /// Stops or starts the agent of a launched machine, after StopInstances or StartInstances, or once its cluster exists.
    fn follow_machine(&mut self, machine: Machine) {
        let Some(&place) = self.launcher.live.get(&machine.instance_id) else { return };
        let launch = &mut self.launcher.launches[place];
        let runs = runs_agent(&machine);
        if runs == runs_agent(&launch.machine) {
            return;
        }
        launch.machine = machine;
        match launch.agent {
            Some(agent) if runs => self.start_agent(agent),
            Some(agent) => {
                self.launcher.next_report.stopped.push(launch.machine.instance_id.clone());
                self.lose(agent, true);
            }
            None => self.boot(place),
        }
    }

    fn launch(&mut self, machine: Machine, hourly_price: u64) -> Result<(), String> {
        let provider = if machine.group.is_empty() { &machine.instance_id } else { &machine.group };
        let boot_time = self.launcher.boot_times.get(provider).copied().or(self.launcher.common_boot_time);
        let (shortest, longest) = boot_time.ok_or_else(|| format!("{provider} has no boot time"))?;
        let count = self.launcher.counts.entry(provider.clone()).or_default();
        *count += 1;
        let name = format!("{provider}-{count}");
        self.tell(&format!("machine {name} is launched as {}", machine.instance_id));
        let place = self.launcher.launches.len();
        self.launcher.next_report.started.push(machine.instance_id.clone());
        self.launcher.live.insert(machine.instance_id.clone(), place);
        let launch = Launch { name, machine, hourly_price, launched_at: self.now, terminated_at: None, agent: None };
        self.launcher.launches.push(launch);
        self.launcher.transitions.push((place, Transition::Launched));
        let delay = shortest + self.random.below(longest - shortest + 1);
        self.at(delay, Event::Boot(place));
        Ok(())
    }

    /// The boot time of a launch is over.
    pub(crate) fn boot(&mut self, place: usize) {
        let Launch { machine, terminated_at: None, agent: None, .. } = &self.launcher.launches[place] else {
            return;
        };
        if !runs_agent(machine) {
            return;
        }
        let fails = D::fails_to_boot(self);
        let Launch { name, machine, .. } = &self.launcher.launches[place];
        if fails {
            let line = format!("the agent of machine {name} never starts");
            return self.tell(&line);
        }
        let mut kind = self.launcher.kind.clone();
        kind.instance_type = Some(machine.instance_type.clone());
        kind.attributes.extend(machine.attributes.clone());
        kind.gpus = machine.gpus();
        kind.cluster.clone_from(&machine.cluster);
        kind.instance_id = Some(machine.instance_id.clone());
        let addresses = self.controllers.keys().map(|id| format!("c{id}")).collect();
        let room = (machine.cpu, machine.memory_mib);
        let agent = Agent::new(name.clone(), machine.availability_zone.clone(), room, addresses);
        let agent = self.add_agent(agent.of_kind(kind).with_bug(self.bug));
        self.launcher.launches[place].agent = Some(agent);
        self.launcher.transitions.push((place, Transition::Booted(agent)));
        self.start_agent(agent);
    }

    fn terminate(&mut self, place: usize) {
        let launch = &mut self.launcher.launches[place];
        launch.terminated_at = Some(self.now);
        self.launcher.next_report.ended.push(launch.machine.instance_id.clone());
        self.launcher.transitions.push((place, Transition::Terminated(self.now)));
        let line = format!("machine {} is terminated", launch.name);
        if let Some(agent) = launch.agent {
            self.destroy(agent);
        }
        self.tell(&line);
    }

    /// A machine loses power and never starts again.
    pub fn destroy(&mut self, agent: usize) {
        self.agents[agent].is_destroyed = true;
        self.lose(agent, true);
        self.agents[agent].lose_journal();
    }

    /// The agent of a random launched machine, if any has booted.
    pub fn any_launched_agent(&mut self) -> Option<usize> {
        let agents: Vec<usize> = self.launcher.live().filter_map(|launch| launch.agent).collect();
        self.random.pick(&agents).copied()
    }
}
