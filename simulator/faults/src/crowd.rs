//! Very many tasks on very many instances, and nothing bad but what is asked for: what the control plane costs at a size that no
//! test reaches. Whoever runs it holds the clock; see `benches/million.rs`.

use std::collections::{BTreeMap, BTreeSet};

use drydock_consensus::Config;
use drydock_model::status::TaskStatus;
use drydock_proto::ecs::{
    ContainerDefinition, CreateServiceRequest, RegisterTaskDefinitionRequest, UpdateServiceRequest,
};
use drydock_simulator::agent::{Agent, Kind};
use drydock_simulator::controller::Controller;
use drydock_simulator::{Time, Watch, World};
use drydock_state::row::ServiceRow;
use drydock_state::{Command, Settings, State};

/// Tasks of a service: ECS's most (rule 2.7).
const TASKS_A_SERVICE: u64 = 5_000;
/// Tasks that an instance has room for: some more than a hundred, so that a deployment may start before it stops.
pub const TASKS_AN_INSTANCE: u32 = 128;
/// CPU units and MiB of a task.
const TASK: (u32, u32) = (32, 64);
/// Zones of the instances, each in turn.
const ZONES: usize = 3;
/// By its digest, so that all tasks of a deployment may start at once.
const IMAGE: &str = "app@sha256:5f70bf18a086007016e948b04aed3b82103a36bea41755b6cddfaf10ace3c6ef";
/// From RUNNING until a task counts as healthy, in milliseconds: services are in steady state soon after their last task runs.
const HEALTHY_AFTER_MS: u64 = 100;
/// How much time passes between two looks, in milliseconds.
const LOOK_EVERY_MS: Time = 5;
/// By then whatever was asked for must be, in milliseconds of virtual time.
const PATIENCE_MS: Time = 3_600_000;

/// The control plane with its crowd.
pub struct Crowd {
    world: World<Watch>,
    instances: u64,
    services: u64,
    revision: u32,
}

/// How things stand.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Standing {
    /// Milliseconds since the beginning.
    pub virtual_ms: u64,
    /// Entries that were committed.
    pub entries: u64,
    /// Bytes of their payloads: what each controller wrote into its log.
    pub log_bytes: u64,
    /// Tasks that run.
    pub running: u64,
}

impl Crowd {
    /// Three controllers, and so many instances that have joined them.
    ///
    /// # Errors
    /// What went wrong, in words.
    pub fn new(seed: u64, instances: u64) -> Result<Self, String> {
        let mut world = World::watched(0, seed, 3)?;
        world.config = Config::default();
        world.controllers.values_mut().for_each(|controller| controller.tells = false);
        let mut crowd = Self { world, instances, services: 0, revision: 0 };
        let settings = Settings {
            service_launches_per_minute: 1_000_000,
            instances_a_cluster: instances,
            healthy_after_ms: HEALTHY_AFTER_MS,
            ..Settings::default()
        };
        crowd.world.request(Command::PutSettings(settings))?;
        crowd.world.request(Command::CreateCluster(Box::default()))?;
        crowd.register()?;
        let room = (TASK.0 * TASKS_AN_INSTANCE, TASK.1 * TASKS_AN_INSTANCE);
        for at in 0..usize::try_from(instances).unwrap_or(usize::MAX) {
            let agent =
                Agent::new(format!("a{at}"), format!("zone-{}", at % ZONES), room, crowd.world.addresses.clone());
            let agent = agent.of_kind(Kind { stand_in: true, ..Kind::default() });
            let place = crowd.world.add_agent(agent);
            // As many a second as a leader takes without haste.
            crowd.world.start_agent_after(u64::try_from(at / 2).unwrap_or_default(), place);
        }
        crowd.wait("all instances have joined", Self::are_connected)?;
        Ok(crowd)
    }

    /// The next revision of what all run.
    fn register(&mut self) -> Result<(), String> {
        let container = ContainerDefinition {
            name: Some("app".to_owned()),
            image: Some(IMAGE.to_owned()),
            cpu: i32::try_from(TASK.0).ok(),
            memory: i32::try_from(TASK.1).ok(),
            ..ContainerDefinition::default()
        };
        self.revision += 1;
        let request = RegisterTaskDefinitionRequest {
            family: Some("app".to_owned()),
            container_definitions: vec![container],
            ..RegisterTaskDefinitionRequest::default()
        };
        self.world.request(Command::RegisterTaskDefinition(Box::new(request))).map(drop)
    }

    /// Starts so many more tasks, by services of [`TASKS_A_SERVICE`]: the next is created once the last one's tasks all have
    /// their places. Until all run.
    ///
    /// # Errors
    /// What went wrong, in words.
    pub fn grow(&mut self, tasks: u64) -> Result<(), String> {
        let wanted = self.standing().running + tasks;
        let (mut left, mut placed) = (tasks, self.placed());
        while left > 0 {
            let count = left.min(TASKS_A_SERVICE);
            (left, placed) = (left - count, placed + count);
            self.services += 1;
            let request = CreateServiceRequest {
                service_name: Some(format!("s{}", self.services)),
                task_definition: Some(format!("app:{}", self.revision)),
                desired_count: i32::try_from(count).ok(),
                ..CreateServiceRequest::default()
            };
            self.world.request(Command::CreateService(Box::new(request)))?;
            self.wait("all tasks have their places", |crowd| crowd.placed() >= placed)?;
        }
        self.wait("all tasks run", |crowd| crowd.standing().running >= wanted)
    }

    /// The controller that leads crashes; until another leads, all instances are back, and the first has caught up.
    ///
    /// # Errors
    /// What went wrong, in words.
    pub fn crash_leader(&mut self) -> Result<(), String> {
        let id = self.leads().ok_or("nobody leads")?;
        self.world.crash(id, 0);
        self.wait("another controller leads", |crowd| crowd.leads().is_some())?;
        self.world.start_after(1, id);
        self.wait("all instances are back", Self::are_connected)?;
        self.wait("all controllers have applied the same", Self::agree)
    }

    /// Replaces the tasks of the first services, as many as it takes for so many tasks: a new revision is deployed to each, all at
    /// once. Gives how many tasks they have.
    ///
    /// # Errors
    /// What went wrong, in words.
    pub fn replace(&mut self, tasks: u64) -> Result<u64, String> {
        self.register()?;
        let counts: BTreeMap<String, u32> =
            self.state().all_services().map(|row| (row.name.to_string(), row.desired_count)).collect();
        let mut replaced = 0;
        for number in 1..=self.services {
            if replaced >= tasks {
                break;
            }
            replaced += counts.get(&format!("s{number}")).copied().map_or(0, u64::from);
            let request = UpdateServiceRequest {
                service: Some(format!("s{number}")),
                task_definition: Some(format!("app:{}", self.revision)),
                ..UpdateServiceRequest::default()
            };
            self.world.request(Command::UpdateService(Box::new(request)))?;
        }
        let over = |row: &ServiceRow, state: &State| {
            row.progress.steady && state.deployments(row.key).all(|deployment| deployment.is_final())
        };
        self.wait("the deployments are over", |crowd| {
            let state = crowd.state();
            state.all_services().all(|row| over(row, &state))
        })?;
        self.wait("all controllers have applied the same", Self::agree)?;
        Ok(replaced)
    }

    /// Ends a controller that doesn't lead, once none is writing a snapshot: real controllers have processors of their own for that.
    /// It has less of its log to apply again than one that ends amid a deployment.
    ///
    /// # Errors
    /// What went wrong, in words.
    pub fn end_follower(&mut self) -> Result<u64, String> {
        self.wait("all snapshots are written", |crowd| {
            !crowd.world.controllers.values().any(Controller::writes_snapshot)
        })?;
        let leads = self.leads();
        let id = self.world.controllers.keys().copied().find(|id| Some(*id) != leads).ok_or("nobody follows")?;
        self.world.crash(id, 0);
        Ok(id)
    }

    /// Starts a controller again, until it has applied what all others have.
    ///
    /// # Errors
    /// What went wrong, in words.
    pub fn start_again(&mut self, id: u64) -> Result<(), String> {
        self.world.start(id);
        self.wait("the controller has caught up", Self::agree)
    }

    /// How things stand.
    #[must_use]
    pub fn standing(&self) -> Standing {
        let running = self.world.state().map_or(0, |state| {
            let desired = drydock_model::status::DesiredStatus::Running;
            u64::from(state.census().tasks(TaskStatus::Running, desired))
        });
        Standing {
            virtual_ms: self.world.now,
            entries: self.world.controllers.values().map(|one| one.state().1).max().unwrap_or_default(),
            log_bytes: self.world.controllers.values().map(|one| one.log_bytes).max().unwrap_or_default(),
            running,
        }
    }

    /// Tasks that there are, or were not long ago.
    fn placed(&self) -> u64 {
        self.world.state().map_or(0, |state| u64::try_from(state.task_count()).unwrap_or_default())
    }

    pub(crate) fn state(&self) -> State {
        self.world.state().cloned().unwrap_or_default()
    }

    fn leads(&self) -> Option<u64> {
        let leaders = self.world.controllers.iter().filter_map(|(id, one)| Some((one.leads_now()?, *id)));
        leaders.max().map(|(_, id)| id)
    }

    fn are_connected(&self) -> bool {
        let welcome = |agent: &Agent| agent.line.as_ref().is_some_and(|line| line.pulse.is_some());
        self.world.agents.iter().filter(|agent| welcome(agent)).count() >= usize::try_from(self.instances).unwrap_or(0)
    }

    /// Whether all controllers have applied the same entries; then with the same state.
    fn agree(&self) -> bool {
        let seen: BTreeSet<(u64, u64)> = self.world.controllers.values().map(Controller::applied).collect();
        seen.len() == 1
    }

    fn wait(&mut self, what: &str, holds: impl Fn(&Self) -> bool) -> Result<(), String> {
        let end = self.world.now + PATIENCE_MS;
        while !holds(self) {
            self.world.run(LOOK_EVERY_MS);
            self.world.sound()?;
            if self.world.now >= end {
                return Err(format!("it isn't so after {PATIENCE_MS} ms of virtual time: {what}"));
            }
        }
        Ok(())
    }
}
