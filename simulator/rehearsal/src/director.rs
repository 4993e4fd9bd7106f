//! Carries out a scenario: sets the stage, lets time pass from act to act, and asks the leader what the script says.

mod balancers;
mod daemons;
mod events;
mod machines;
mod managed;
mod monitoring;
mod requests;
mod services;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_model::billing::SECONDS_MIN;
use drydock_model::reasons::ServiceEvent;
use drydock_proto::ecs::{CreateClusterRequest, NetworkMode, RegisterTaskDefinitionRequest};
use drydock_simulator::{EPOCH_MS, Time, Watch, World};
use drydock_state::row::{FAST_DIVISOR, LifecycleStage, Names, ServiceRow, Settings, Subnet};
use drydock_state::{Command, DeploymentKey, Outcome, State};

use self::balancers::Balancers;
use self::daemons::Daemons;
use self::monitoring::Monitoring;
use super::behaviour::Behaviours;
use super::check::Fault;
use super::counts::Counts;
use super::fleet::Fleet;
use super::notes::notes;
use super::observer::{Dark, Observer, fargate, ordinal, zones};
use super::record::{Costs, Kind, Record, Sample};
use super::scenario::{Begin, Scenario};
use super::script::{Act, DueLook, Script};
use super::summary::Tally;
use super::symptoms::Symptoms;
use super::units::{Dollars, Span};
use super::users::Users;
use super::verdict::Judge;
use super::{CLUSTER, Look, Materials, request_of, request_path};

/// By then all instances have joined, in milliseconds.
const JOIN_MS_MAX: Time = 120_000;
/// By then services are in steady state where the rehearsal is to begin so, in milliseconds.
const STEADY_MS_MAX: Time = 3_600_000;
/// How often is looked whether it can begin.
const LOOK_EVERY_MS: Time = 500;
/// How often somebody acts on the hooks at which first deployments are paused, in milliseconds.
const HOOKS_EVERY_MS: Time = 5_000;
/// A deployment under way is shown to the spectator where something has changed since, but no more often than this, in
/// milliseconds,
const SHOWN_EVERY_MS: u64 = 3_000;
/// and only once another such part of the time has passed since its stage began: a week of waiting isn't looked at every few
/// seconds.
const SHOWN_PARTS: u64 = 25;
/// How often is looked who leads, and at what was committed, in milliseconds: longest time by which a line about controllers
/// is late.
const OBSERVE_EVERY_MS: Time = 1_000;
/// An event that comes so much after its time is told to be late, in milliseconds.
const LATE_MS: u64 = 1_000;
/// Refusals that are kept with their places; the timeline has all of them.
const REFUSED_MAX: usize = 100;

/// The subnet in which a zone's load balancers are.
pub(super) fn subnet_of(zone: &str) -> String {
    format!("subnet-of-{zone}")
}

/// The director of one rehearsal.
pub(crate) struct Director<'a> {
    scenario: &'a Scenario,
    materials: &'a Materials,
    seed: u64,
    world: World<Watch>,
    pub(super) fleet: Fleet,
    observer: Observer,
    judge: Judge<'a>,
    tally: Tally,
    counts: Counts,
    users: Users<'a>,
    symptoms: Symptoms<'a>,
    balancers: Balancers,
    monitoring: Monitoring,
    daemons: Daemons,
    /// Why each provider launches no instance, as the timeline last said.
    fleet_problems: BTreeMap<String, String>,
    script: Script,
    spectator: &'a mut dyn FnMut(&Look<'_>),
    /// When each deployment under way was shown to the spectator: first in its stage, and last.
    shown: BTreeMap<DeploymentKey, (LifecycleStage, Span, Span)>,
    /// The state that was looked at last.
    seen: Arc<State>,
    /// Where the scenario says what is done now.
    place: String,
    refused: Vec<Fault>,
    /// Task definitions that are registered, by file: `family:revision`.
    registered: BTreeMap<String, String>,
    /// When the rehearsal begins.
    begun: Time,
    fargate_before: Dollars,
    leader: Option<u64>,
    samples: Vec<Sample>,
}

impl<'a> Director<'a> {
    pub(crate) fn new(
        scenario: &'a Scenario,
        materials: &'a Materials,
        seed: u64,
        spectator: &'a mut dyn FnMut(&Look<'_>),
    ) -> Result<Self, String> {
        let mut world =
            World::watched(monitoring::preparation_time(scenario), seed, scenario.controllers.unwrap_or(3))?;
        world.allow_rest();
        if !scenario.managed_instances.is_empty() {
            world.run_all_services();
        }
        Ok(Self {
            scenario,
            materials,
            seed,
            monitoring: Monitoring::of(scenario, &mut world),
            world,
            fleet: Fleet::default(),
            observer: Observer::default(),
            judge: Judge::new(scenario),
            tally: Tally::default(),
            counts: Counts::default(),
            users: Users::of(scenario, materials),
            symptoms: Symptoms::new(Behaviours::of(scenario, materials)),
            balancers: Balancers::default(),
            daemons: Daemons::default(),
            fleet_problems: BTreeMap::new(),
            script: Script::of(scenario),
            spectator,
            shown: BTreeMap::new(),
            seen: Arc::default(),
            place: String::new(),
            refused: Vec::new(),
            registered: BTreeMap::new(),
            begun: 0,
            fargate_before: Dollars::default(),
            leader: None,
            samples: Vec::new(),
        })
    }

    fn at(&self) -> Span {
        Span(self.world.now.saturating_sub(self.begun))
    }

    fn begun_ms(&self) -> u64 {
        EPOCH_MS + self.begun
    }

    /// The newest that is known: with the only controller away, what was looked at last.
    pub(super) fn state(&self) -> State {
        let known = self.world.state().filter(|state| state.now() >= self.seen.now());
        known.cloned().unwrap_or_else(|| State::clone(&self.seen))
    }

    // --- Before the beginning ------------------------------------------------------------------------------------

    /// Elects a leader, lets the instances join, and the services start where they are to run at the beginning.
    pub(crate) fn prepare(&mut self) -> Result<(), Fault> {
        self.put_settings()?;
        let capacity_providers = self.scenario.capacity_providers.clone();
        let cluster =
            CreateClusterRequest { cluster_name: Some(CLUSTER.to_owned()), capacity_providers, ..Default::default() };
        let created = self.ask(Command::CreateCluster(Box::new(cluster)));
        self.world.sound()?;
        created.map_err(|why| Fault::at("capacity_providers", why))?;
        self.lay_subnets()?;
        for group in &self.scenario.instances {
            (0..group.count.unwrap_or(1)).for_each(|_| self.join(group));
        }
        let all = self.fleet.machines.len();
        if !self.wait(JOIN_MS_MAX, |state| state.all_instances().filter(|row| row.agent_connected).count() >= all)? {
            return Err("not all instances joined".to_owned().into());
        }
        self.create_providers()?;
        self.create_daemons()?;
        let begin = self.scenario.begin.unwrap_or(Begin::Steady);
        if begin == Begin::Empty {
            self.begin();
            self.create_services()?;
            self.observe();
        } else {
            self.create_services()?;
            let done = |row: &Arc<ServiceRow>, state: &State| {
                row.progress.steady && state.deployments(row.key).all(|deployment| deployment.is_final())
            };
            let end = self.world.now + STEADY_MS_MAX;
            let mut steady = false;
            while !steady && self.world.now < end {
                self.let_pass();
                let most = HOOKS_EVERY_MS.min(end.saturating_sub(self.world.now));
                steady = self.wait(most, |state| state.all_services().all(|row| done(row, state)))?;
            }
            if !steady && begin == Begin::Steady {
                return Err(format!("{}, so the rehearsal can't begin", self.unsteady()).into());
            }
            // Fargate bills a minute at least: what tasks cost from the beginning on is told without it.
            self.world.run(SECONDS_MIN * 1_000);
            self.begin();
            if !steady {
                let text = self.unsteady();
                self.observer.tell(Span(0), Kind::Note, None, text);
            }
        }
        self.start_monitoring()
    }

    fn put_settings(&mut self) -> Result<(), Fault> {
        let (said, mut settings) = (self.scenario.settings, Settings::default());
        settings.waits_divisor = if said.fast { FAST_DIVISOR } else { 1 };
        settings.healthy_after_ms =
            said.healthy_after.map_or(settings.shortened(settings.healthy_after_ms), |time| time.0);
        settings.instance_lost_after_ms =
            said.instance_lost_after.map_or(settings.instance_lost_after_ms, |time| time.0);
        if settings == Settings::default() {
            return Ok(());
        }
        let put = self.ask(Command::PutSettings(settings));
        self.world.sound()?;
        put.map(drop).map_err(|why| Fault::at("settings", why))
    }

    /// Says in which zones subnets lie.
    fn lay_subnets(&mut self) -> Result<(), Fault> {
        let mut subnets = self.materials.subnets.clone();
        subnets.extend(self.scenario.subnets.clone());
        let services = self.scenario.services.iter().map(|service| request_of(service, self.materials));
        if services.into_iter().any(|request| !request.load_balancers.is_empty()) {
            subnets.extend(self.zones().into_iter().map(|zone| (subnet_of(&zone), zone)));
        }
        if subnets.is_empty() {
            return Ok(());
        }
        let lies = |(id, zone): (&String, &String)| {
            (id.as_str().into(), Subnet { availability_zone: zone.as_str().into(), cidr: None })
        };
        let names = Names { subnets: subnets.iter().map(lies).collect(), ..Names::default() };
        let described = self.ask(Command::PutNames(Box::new(names)));
        self.world.sound()?;
        described.map(drop).map_err(|why| Fault::at("subnets", why))
    }

    /// The zones of load balancers: those of the fleet, also of instances that join later.
    fn zones(&self) -> BTreeSet<String> {
        let mut zones = self.scenario.zones();
        // A host also runs the Fargate tasks of subnets whose zone has no instance.
        zones.extend(self.materials.subnets.values().cloned());
        // An Application Load Balancer needs two.
        if zones.len() == 1 {
            zones.extend(zones.first().map(|only| format!("{only}-spare")));
        }
        zones
    }

    fn begin(&mut self) {
        self.wait_for_start();
        self.begun = self.world.now;
        self.fleet.begin(self.world.now);
        let newest = std::mem::take(&mut self.world.driver.fresh).pop();
        self.seen = newest.map_or_else(|| Arc::new(self.state()), |(_, entry)| entry.state.clone());
        self.follow_launcher();
        self.tell_of_daemons(Span(0));
        self.counts.update(&self.seen, &Dark::new());
        self.observer.begin(&self.seen, &self.counts);
        self.tally.count_all(&self.seen, &self.counts);
        self.fargate_before = fargate(&self.seen, self.begun);
        self.leader = self.leads();
        for text in notes(self.scenario, self.materials) {
            self.observer.tell(Span(0), Kind::Note, None, text);
        }
    }

    fn create_services(&mut self) -> Result<(), Fault> {
        for (at, service) in self.scenario.services.iter().enumerate() {
            let path = format!("services[{at}]");
            let definition = self.register(&service.task_definition);
            self.world.sound()?;
            let definition = definition.map_err(|why| Fault::at(format!("{path}.task_definition"), why))?;
            let mut request = request_of(service, self.materials);
            let balanced = self.balance(&mut request.load_balancers, self.network(Some(&service.task_definition)));
            self.world.sound()?;
            balanced.map_err(|why| Fault::at(request_path(&path, service), why))?;
            request.task_definition = Some(definition);
            request.cluster = Some(CLUSTER.to_owned());
            let name = request.service_name.clone().unwrap_or_default();
            request.client_token = Some(format!("create-{path}"));
            let asked = self.ask(Command::CreateService(Box::new(request)));
            self.world.sound()?;
            asked.map_err(|why| Fault::at(request_path(&path, service), format!("service {name}: {why}")))?;
        }
        Ok(())
    }

    /// What kind of network the tasks of a definition have.
    fn network(&self, file: Option<&String>) -> NetworkMode {
        let definition = file.and_then(|file| self.materials.definitions.get(file));
        definition.map_or(NetworkMode::Awsvpc, |definition| definition.network_mode())
    }

    fn unsteady(&self) -> String {
        let state = self.state();
        let slow = state.all_services().filter(|row| !row.progress.steady);
        let told: Vec<String> = slow
            .map(|row| {
                let events = || state.service_events(row.key).rev().map(|event| event.message.to_string());
                // What it lacks says more than what it has begun since.
                let told = events().find(|text| ServiceEvent::of(text).is_obstacle()).or_else(|| events().next());
                format!("{} ({})", row.name, told.unwrap_or_else(|| "no event".to_owned()))
            })
            .chain(self.problems_of_fleets(&state).into_values())
            .collect();
        format!("not in steady state within {}: {}", Span(STEADY_MS_MAX), told.join("; "))
    }

    /// Lets time pass until something holds, and says whether it does.
    fn wait(&mut self, most: Time, holds: impl Fn(&State) -> bool) -> Result<bool, String> {
        let end = self.world.now + most;
        while self.world.now < end {
            if self.world.state().is_some_and(&holds) {
                return Ok(true);
            }
            self.world.run(LOOK_EVERY_MS);
            self.world.driver.keep_newest();
            self.world.sound()?;
        }
        Ok(false)
    }

    // --- Requests ------------------------------------------------------------------------------------------------

    fn ask(&mut self, command: Command) -> Result<Outcome, String> {
        self.world.request(command)
    }

    /// Asks for the script, and tells what is `done` then: what is refused is told instead, and the rehearsal goes on.
    /// Looks at what came of it, for time has passed: power and the like must not change before that.
    fn ask_in_play(&mut self, service: Option<&str>, done: Option<String>, command: Command) {
        let at = self.at();
        match self.ask(command) {
            Ok(_) => done.into_iter().for_each(|done| self.observer.tell(at, Kind::Script, service, done)),
            Err(why) => self.refuse(at, service, why),
        }
        self.observe();
    }

    /// Something that the scenario wanted done at a moment is refused.
    fn refuse(&mut self, at: Span, service: Option<&str>, why: String) {
        self.observer.tell(at, Kind::Script, service, why.as_str());
        let fault = Fault::at(self.place.as_str(), why);
        if self.refused.len() < REFUSED_MAX && !self.refused.contains(&fault) {
            self.refused.push(fault);
        }
    }

    fn tell(&mut self, service: Option<&str>, text: impl Into<String>) {
        let at = self.at();
        self.observer.tell(at, Kind::Script, service, text);
    }

    fn register(&mut self, file: &str) -> Result<String, String> {
        if let Some(name) = self.registered.get(file) {
            return Ok(name.clone());
        }
        let request = self.materials.definitions.get(file).cloned().ok_or_else(|| format!("{file} isn't read"))?;
        let name = self.register_revision(file, request)?;
        self.registered.insert(file.to_owned(), name.clone());
        Ok(name)
    }

    fn register_revision(&mut self, file: &str, request: RegisterTaskDefinitionRequest) -> Result<String, String> {
        let outcome = self.ask(Command::RegisterTaskDefinition(Box::new(request)));
        let Outcome::Definition(row) = outcome.map_err(|why| format!("{file}: {why}"))? else {
            return Err(format!("{file}: unexpected response to RegisterTaskDefinition"));
        };
        Ok(row.key.to_string())
    }

    // --- The play ------------------------------------------------------------------------------------------------

    /// From the beginning to the end.
    pub(crate) fn play(self) -> Result<Record, Fault> {
        self.play_until(|_, _| false)
    }

    /// Stops early at the first sample at which `is_decided` holds. The record then assumes that nothing more changes.
    pub(crate) fn play_until(mut self, mut is_decided: impl FnMut(Span, &State) -> bool) -> Result<Record, Fault> {
        let until = self.scenario.until.0;
        let began_unsteady = self.seen.all_services().any(|row| !row.progress.steady);
        while let Some((at, act)) = self.script.next().filter(|(at, _)| *at <= until) {
            self.pass(self.begun + at)?;
            let late = Span(self.at().0.saturating_sub(at));
            if let Act::Event(number) = &act
                && late.0 >= LATE_MS
            {
                self.tell(None, format!("events[{number}] comes {late} late: the previous request was still pending"));
            }
            self.place = "events".to_owned();
            match act {
                Act::Look(look) => {
                    self.look_as_of(look);
                    if is_decided(look.at, &self.seen) {
                        break;
                    }
                    continue;
                }
                Act::Sample => {
                    self.sample_metrics();
                    continue;
                }
                Act::Measure => self.measure(),
                Act::Event(number) => self.event(number),
                Act::Follow(number) => self.follow(number),
                Act::Go(place) => self.terminate(place),
                Act::Join(group) => {
                    self.tell(None, format!("an instance joins in {}", group.zone));
                    self.join(&group);
                }
            }
            self.observe();
            // Machines without power are seen at once, not when the control plane notices or the next sample is due.
            let (now, dark) = (self.at(), self.fleet.dark());
            self.look(now, &dark);
            if now.0 <= until {
                self.tally.count_all(&self.seen, &self.counts);
            }
        }
        self.world.sound()?;
        let costs = self.samples.last().map(|sample| sample.costs).unwrap_or_default();
        let managed_instances = self.managed_instances(self.scenario.until).collect();
        let traffic = self.users.close(self.scenario.until);
        let mut record = Record {
            title: self.scenario.title.clone(),
            seed: self.seed,
            until: self.scenario.until,
            lines: Vec::new(),
            lines_left_out: 0,
            managed_instances,
            samples: self.samples,
            deployments: Vec::new(),
            unsteady: Vec::new(),
            began_unsteady,
            summary: Vec::new(),
            requests: traffic.requests,
            facts: self.symptoms.close(&self.seen, EPOCH_MS + self.begun + until, traffic.losses),
            costs,
            refused: self.refused,
            verdicts: Vec::new(),
        };
        self.observer.close(&mut record);
        record.summary = self.tally.close(self.scenario, &record);
        record.verdicts = self.judge.verdicts(&record);
        Ok(record)
    }

    /// Lets time pass until a moment, which may be over already: an act takes as long as its answers.
    fn pass(&mut self, moment: Time) -> Result<(), String> {
        while self.world.now < moment {
            self.world.run(OBSERVE_EVERY_MS.min(moment - self.world.now));
            self.world.sound()?;
            self.check_launches()?;
            self.observe();
        }
        Ok(())
    }

    /// Looks at all that was committed since, in its order, with the looks that were due meanwhile: each is of the state
    /// that was there at its time. What is committed after the end isn't looked at.
    fn observe(&mut self) {
        let fresh = std::mem::take(&mut self.world.driver.fresh);
        let has_news = !fresh.is_empty();
        self.follow_launcher();
        let dark = self.fleet.dark();
        for (moment, entry) in fresh {
            let at = Span(moment.saturating_sub(self.begun));
            self.looks_before(at);
            if at <= self.scenario.until {
                self.tell_of_scaling(at, &entry.state);
                self.seen = entry.state.clone();
                self.tell_of_daemons(at);
                self.observer.ends(at, &entry.state, &entry.dirty);
                self.symptoms.see(&entry.state, &entry.dirty);
                self.users.note_changes(&entry.state, &entry.dirty);
                self.counts.update(&entry.state, &dark);
                self.tally.count_changed(&entry.state, &entry.dirty, &self.counts);
                self.look(at, &dark);
                self.show(at, false);
            }
        }
        if has_news {
            self.tell_of_fleets();
        }
        self.looks_before(self.at());
        let leads = self.leads();
        if leads.is_some() && leads != self.leader {
            self.leader = leads;
            let at = self.at();
            let text = format!("controller {} leads", leads.unwrap_or_default());
            self.observer.tell(at, Kind::Controller, None, text);
        }
    }

    /// Looks at the state as of a moment, unless that is after the end.
    fn look(&mut self, at: Span, dark: &Dark) {
        if at > self.scenario.until {
            return;
        }
        self.counts.update(&self.seen, dark);
        for event in self.observer.look(at, self.begun_ms(), &self.seen, &self.counts) {
            self.judge.hear(&event);
            self.tally.hear(&event, &self.seen, self.begun_ms());
        }
        self.judge.see(at, &self.seen, &self.counts);
        self.users.look(at, &self.seen, dark);
    }

    fn leads(&self) -> Option<u64> {
        let leaders = self.world.controllers.iter().filter_map(|(id, one)| Some((one.leads_now()?, *id)));
        leaders.max().map(|(_, id)| id)
    }

    fn looks_before(&mut self, moment: Span) {
        while let Some(look) = self.script.look_before(moment) {
            self.look_as_of(look);
        }
    }

    /// How things stood at a moment after which nothing was looked at yet.
    fn look_as_of(&mut self, DueLook { at, is_sample }: DueLook) {
        let dark = self.fleet.dark();
        self.look(at, &dark);
        if !is_sample {
            return;
        }
        let (state, moment) = (&self.seen, self.begun + at.0);
        let sample = |row: &Arc<ServiceRow>| {
            let mut sample = self.counts.sample(row);
            self.tally.count(&row.name, &sample);
            self.users.fill(&row.name, &mut sample);
            (row.name.to_string(), sample)
        };
        let services = state.all_services().map(sample).collect();
        let fargate = Dollars(fargate(state, moment).0.saturating_sub(self.fargate_before.0));
        let managed_cost: u64 = self.managed_instances(at).map(|instance| instance.cost.0).fold(0, u64::saturating_add);
        let costs = Costs { fargate, ec2: Dollars(self.fleet.spent(moment).0.saturating_add(managed_cost)) };
        self.samples.push(Sample { at, services, zones: zones(state), costs });
        self.show(at, true);
    }

    /// Shows the spectator the deployments under way: all, or those that are due.
    fn show(&mut self, at: Span, all: bool) {
        let state = &self.seen;
        for service in state.all_services() {
            let Some(row) = state.deployments(service.key).rev().find(|row| !row.is_final()) else { continue };
            let before = self.shown.get(&row.key).filter(|(stage, ..)| *stage == row.stage).copied();
            let pause = |since: Span| SHOWN_EVERY_MS.max((at.0 - since.0) / SHOWN_PARTS);
            if all || before.is_none_or(|(_, since, last)| at.0 >= last.0 + pause(since)) {
                let since = before.map_or(at, |(_, since, _)| since);
                self.shown.insert(row.key, (row.stage, since, at));
                let deployment = ordinal(state, row);
                let now_ms = EPOCH_MS + self.begun + at.0;
                (self.spectator)(&Look { at, now_ms, state, service, deployment });
            }
        }
    }
}
