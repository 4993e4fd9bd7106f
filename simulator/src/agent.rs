//! One pretended machine with an agent: the real engine, the real session core, a journal that loses what wasn't synced, and
//! containers that pretend. The agent may crash and leave its containers running, or the whole machine may.

use std::collections::{BTreeMap, BTreeSet};

use drydock_engine::session::{Dialler, First, Heard, Pulse};
use drydock_engine::simulated::knobs::StageRow;
use drydock_engine::simulated::{Row, Simulated};
use drydock_engine::{
    Effect, EffectId, Engine, FailureKind, Input, JournalWrite, ObservedState, Offer, Outcome, Restored, RuntimeError,
    RuntimeOp, Settings,
};
use drydock_model::capabilities;
use drydock_proto::agent::agent_message::Message as Up;
use drydock_proto::agent::controller_message::Message as Down;
use drydock_proto::agent::{
    Ack, AssignedTask, Capacity, Heartbeat, Hello, ManifestRequest, Refused, Report, Reports, Serves, StopVerification,
};
use drydock_proto::ecs::{Attribute, TaskDefinition};

use crate::EPOCH_MS;
use crate::bugs::Bug;
use crate::leader::Conn;
use crate::sharing::Sharing;
use crate::stand_in::StandIn;

/// Milliseconds since 1970, by the machine's clock.
type Millis = u64;

/// A stopped task's containers stay for so long.
const CLEANUP_WAIT_MS: Millis = 20_000;

/// What the agent wants of the world.
#[derive(Debug)]
pub(crate) enum Out {
    Up(Box<Up>),
    /// An operation begins, and ends at a moment of the machine's clock.
    Op(EffectId, Box<RuntimeOp>, Millis),
    /// A batch goes to the journal.
    Journal(EffectId, Vec<JournalWrite>),
    /// A container of this task was started.
    Started(String),
    /// A container of this task runs, and is told to stop.
    ToldToStop(String),
    Violation(String),
}

/// What is on the disk.
#[derive(Debug, Default)]
struct Journal {
    sequence: u64,
    tasks: BTreeMap<String, AssignedTask>,
    definitions: BTreeMap<String, TaskDefinition>,
    reports: BTreeMap<String, (Report, bool)>,
}

/// A stream to a controller.
#[derive(Debug)]
pub struct Line {
    /// Its name in the network.
    pub conn: Conn,
    /// Once the leader said welcome.
    pub pulse: Option<Pulse>,
}

/// What came of a message.
#[derive(Debug)]
pub(crate) enum Told {
    Nothing,
    /// The stream is over: where the leader is said to be, if that was told first.
    Over(Option<String>),
    Refused(Refused),
}

/// What a machine is beside its room: a container instance without a type, whose containers do what their labels say, where
/// nobody says otherwise.
#[derive(Debug, Clone)]
pub struct Kind {
    /// The cluster that it joins.
    pub cluster: String,
    /// EC2's id, if the launcher has started the machine.
    pub instance_id: Option<String>,
    /// How many it has.
    pub gpus: u32,
    /// EC2's name for its size.
    pub instance_type: Option<String>,
    /// Attributes beside those that every agent has.
    pub attributes: BTreeMap<String, String>,
    /// Which tasks it is there for.
    pub serves: Serves,
    /// What containers of its images do.
    pub stages: Vec<StageRow>,
    /// Whether a [`StandIn`] answers for it instead of a task engine.
    pub stand_in: bool,
    /// Whether its starts and pulls slow each other down, and it keeps images. Not at night, where seeds must stay what they are.
    pub shares: bool,
}

impl Default for Kind {
    fn default() -> Self {
        Self {
            cluster: "default".to_owned(),
            instance_id: None,
            gpus: 0,
            instance_type: None,
            attributes: BTreeMap::new(),
            serves: Serves::Ec2,
            stages: Vec::new(),
            stand_in: false,
            shares: false,
        }
    }
}

/// What decides on a machine.
enum Mind {
    Engine(Box<Engine>),
    StandIn(StandIn),
}

impl Mind {
    fn step(&mut self, input: Input, now: Millis) -> Vec<Effect> {
        match self {
            Self::Engine(engine) => engine.step(input, now),
            Self::StandIn(stand_in) => stand_in.step(input, now),
        }
    }

    fn manifest(&self) -> (u64, [u8; 4]) {
        match self {
            Self::Engine(engine) => engine.manifest(),
            Self::StandIn(stand_in) => stand_in.manifest(),
        }
    }

    const fn manifest_sequence(&self) -> u64 {
        match self {
            Self::Engine(engine) => engine.manifest_sequence(),
            Self::StandIn(stand_in) => stand_in.manifest_sequence(),
        }
    }

    fn next_deadline(&self) -> Option<Millis> {
        match self {
            Self::Engine(engine) => engine.next_deadline(),
            Self::StandIn(stand_in) => stand_in.next_deadline(),
        }
    }
}

/// The machine.
pub struct Agent {
    /// Also its token.
    pub name: String,
    /// Its Availability Zone.
    pub zone: String,
    /// The machine never starts again.
    pub is_destroyed: bool,
    /// The CPU units of its machine.
    pub cpu: u32,
    memory_mib: u32,
    kind: Kind,
    arn: String,
    journal: Journal,
    /// Its containers.
    pub table: Simulated,
    sharing: Option<Sharing>,
    /// What the machine's clock shows as the world begins.
    pub clock: Millis,
    /// Until then the world has told what changed in the table.
    pub(crate) seen_ms: Millis,
    mind: Option<Mind>,
    pub(crate) dialler: Dialler,
    /// Its stream, while it has one.
    pub line: Option<Line>,
    pub(crate) life: u64,
    /// The life of the agent that crashed, while the machine goes on without one.
    alone_since: Option<u64>,
    /// So many batches that the journal had queued as the agent crashed are written all the same.
    pub queued_survive: u64,
    /// Its instance was deregistered: it stops what it runs, and ends.
    leaves: bool,
    operations: BTreeSet<EffectId>,
    /// When the engine's next tick is scheduled.
    pub(crate) tick_at: Option<Millis>,
    bug: Option<Bug>,
    out: Vec<Out>,
}

impl Agent {
    /// A machine with so many CPU units and MiB, whose agent will dial these controllers.
    pub fn new(name: String, zone: String, (cpu, memory_mib): (u32, u32), controllers: Vec<String>) -> Self {
        Self {
            name,
            zone,
            is_destroyed: false,
            cpu,
            memory_mib,
            kind: Kind::default(),
            arn: String::new(),
            journal: Journal::default(),
            table: Simulated::default(),
            sharing: None,
            clock: EPOCH_MS,
            seen_ms: 0,
            mind: None,
            dialler: Dialler::new(controllers),
            line: None,
            life: 0,
            alone_since: None,
            queued_survive: u64::MAX,
            leaves: false,
            operations: BTreeSet::new(),
            tick_at: None,
            bug: None,
            out: Vec::new(),
        }
    }

    /// The same with a bug.
    pub(crate) fn with_bug(self, bug: Option<Bug>) -> Self {
        Self { bug, ..self }
    }

    /// A new machine of the same kind at the same place. Whatever is under way for the old one is void.
    pub(crate) fn successor(&self, name: String, controllers: Vec<String>) -> Self {
        let room = (self.cpu, self.memory_mib);
        let new = Self::new(name, self.zone.clone(), room, controllers).of_kind(self.kind.clone());
        Self { life: self.life + 1, bug: self.bug, ..new }
    }

    /// The same machine of another kind, before it starts.
    pub fn of_kind(self, kind: Kind) -> Self {
        let sharing = kind.shares.then(|| Sharing::new(self.cpu));
        Self { table: Simulated::new(kind.stages.clone(), []), sharing, kind, ..self }
    }

    /// When to look again at an operation that was to end now, where others have held it up.
    pub(crate) fn held_up(&mut self, op: &RuntimeOp, now: Millis) -> Option<Millis> {
        self.sharing.as_mut()?.held_up(op, now)
    }

    /// What it wants by now. Its containers outlive it: what changed about them needs no writing down.
    pub(crate) fn take_out(&mut self) -> Vec<Out> {
        drop(self.table.take_changes());
        std::mem::take(&mut self.out)
    }

    /// The agent starts on its disk.
    pub fn start(&mut self, now: Millis) {
        self.mind = Some(if self.kind.stand_in { Mind::StandIn(StandIn::default()) } else { self.restored(now) });
        self.life += 1;
        self.alone_since = None;
        self.leaves = false;
        self.operations.clear();
        self.step(Input::Tick, now);
    }

    /// It has no instance any more: it stops everything, and then ends.
    pub(crate) fn leave(&mut self, now: Millis) {
        (self.line, self.leaves) = (None, true);
        self.step(Input::SessionClosed, now);
        self.step(Input::StopAll { reason: "The container instance was deregistered.".to_owned() }, now);
    }

    /// Whether it is about to end, and says that it has stopped everything.
    pub(crate) fn has_left(&self) -> bool {
        self.leaves && self.engine().is_some_and(Engine::is_empty)
    }

    /// Whether what the agent had begun in a life goes on without it.
    pub(crate) fn left_alone(&self, life: u64) -> bool {
        self.alone_since == Some(life)
    }

    fn offered_cpu(&self) -> u32 {
        if self.bug == Some(Bug::RoomOverstated) { 2 * self.cpu } else { self.cpu }
    }

    /// An operation ends whose agent is gone. What came of it is seen by whoever looks. Gives the task of a container that
    /// it started.
    pub(crate) fn ended_alone(&mut self, id: EffectId, op: &RuntimeOp, now: Millis) -> Option<String> {
        let done = self.operations.remove(&id) && self.table.end(op, now).is_ok();
        match op {
            RuntimeOp::Start { spec, .. } if done => Some(spec.task.task_arn().to_owned()),
            _ => None,
        }
    }

    /// Something comes to the disk.
    pub(crate) fn write(&mut self, writes: Vec<JournalWrite>) {
        for write in writes {
            self.journal.write(write);
        }
    }

    /// Its journal is damaged: the next agent here knows who it is, and nothing else, nor what was queued for the journal.
    pub fn lose_journal(&mut self) {
        self.journal = Journal::default();
        self.queued_survive = 0;
    }

    fn restored(&self, now: Millis) -> Mind {
        let journal = &self.journal;
        let restored = Restored {
            sequence: journal.sequence,
            tasks: journal.tasks.values().cloned().collect(),
            reports: journal.reports.values().cloned().collect(),
            definitions: journal.definitions.values().cloned().collect(),
        };
        let offer = Offer { cpu: u64::from(self.offered_cpu()), memory_mib: u64::from(self.memory_mib) };
        let settings = Settings { offer, cleanup_wait_ms: CLEANUP_WAIT_MS };
        Mind::Engine(Box::new(Engine::new(settings, restored, now)))
    }

    /// Whether the launcher has started the machine.
    pub const fn is_launched(&self) -> bool {
        self.kind.instance_id.is_some()
    }

    /// Whether the agent runs.
    pub const fn is_up(&self) -> bool {
        self.mind.is_some()
    }

    /// Its task engine, while it has one.
    pub fn engine(&self) -> Option<&Engine> {
        match &self.mind {
            Some(Mind::Engine(engine)) => Some(engine),
            _ => None,
        }
    }

    /// The agent ends at once. Its containers go on, unless the whole machine fails.
    pub fn crash(&mut self, whole: bool) {
        if whole {
            self.alone_since = None;
        } else if self.is_up() {
            self.alone_since = Some(self.life);
        }
        self.mind = None;
        self.line = None;
        self.tick_at = None;
        self.out.clear();
        self.life += 1;
        if whole {
            // The containers go, but the volumes stay on the disk.
            let containers: Vec<String> = self.table.rows().map(|row| row.runtime_id.clone()).collect();
            for runtime_id in containers {
                // A simulated removal can't fail.
                let _ = self.table.end(&RuntimeOp::Remove { runtime_id }, self.seen_ms);
            }
            self.sharing.iter_mut().for_each(Sharing::lose_power);
        }
    }

    pub(crate) fn step(&mut self, input: Input, now: Millis) {
        let Some(mind) = &mut self.mind else { return };
        for effect in mind.step(input, now) {
            self.perform(effect, now);
        }
    }

    fn perform(&mut self, effect: Effect, now: Millis) {
        match effect {
            Effect::Run { id, op } => {
                if let RuntimeOp::Stop { runtime_id, .. } = &op {
                    let runs = |row: &&Row| row.observe(now).state == ObservedState::Running;
                    let told = self.table.row(runtime_id).filter(runs).map(|row| Out::ToldToStop(row.task_arn.clone()));
                    self.out.extend(told);
                }
                let alone = self.table.begin(&op, now);
                let ends = self.sharing.as_mut().map_or(alone, |sharing| sharing.begin(&op, now, alone));
                self.operations.insert(id);
                self.out.push(Out::Op(id, Box::new(op), ends));
            }
            Effect::Cancel { id } => drop(self.operations.remove(&id)),
            Effect::Journal { id, writes } => self.out.push(Out::Journal(id, writes)),
            Effect::Ack { sequence } => self.say(Up::Ack(Ack { sequence }), now),
            Effect::Report(reports) => self.say(Up::Reports(Reports { reports }), now),
            Effect::AskStopVerification { sequence, task_arns } => {
                self.say(Up::StopVerification(StopVerification { manifest_sequence: sequence, task_arns }), now);
            }
            Effect::RequestManifest { have_sequence } => {
                self.say(Up::ManifestRequest(ManifestRequest { have_sequence }), now);
            }
        }
    }

    /// Says something, where there is a session.
    fn say(&mut self, message: Up, now: Millis) {
        if let Some(pulse) = self.line.as_mut().and_then(|line| line.pulse.as_mut()) {
            pulse.said(now);
            self.out.push(Out::Up(Box::new(message)));
        }
    }

    /// A heartbeat, where one is due.
    pub(crate) fn beat(&mut self, now: Millis) {
        let due = self.line.as_ref().and_then(|line| line.pulse).is_some_and(|pulse| pulse.due_at() <= now);
        if let Some(mind) = self.mind.as_ref().filter(|_| due) {
            let manifest_sequence = mind.manifest_sequence();
            self.say(Up::Heartbeat(Heartbeat { manifest_sequence }), now);
        }
    }

    /// An operation of the runtime ends. `no_images`: the registry doesn't answer.
    pub(crate) fn ended(&mut self, id: EffectId, op: &RuntimeOp, no_images: bool, now: Millis) {
        if !self.operations.remove(&id) {
            return;
        }
        let result = match op {
            RuntimeOp::Pull(_) if no_images => {
                let message = "the registry doesn't answer".to_owned();
                Err(RuntimeError { kind: FailureKind::Transient, message })
            }
            RuntimeOp::Remove { runtime_id } if self.bug == Some(Bug::ContainerLeft) && runtime_id.ends_with('0') => {
                Ok(Outcome::Done)
            }
            _ => self.table.end(op, now),
        };
        if let (RuntimeOp::Pull(spec), Ok(_), Some(sharing)) = (op, &result, &mut self.sharing) {
            sharing.pulled(spec);
        }
        if let (RuntimeOp::Start { spec, .. }, Ok(_)) = (op, &result) {
            self.out.push(Out::Started(spec.task.task_arn().to_owned()));
        }
        self.step(Input::Done { id, result }, now);
    }

    /// The journal is synced.
    pub(crate) fn journaled(&mut self, id: EffectId, writes: Vec<JournalWrite>, now: Millis) {
        self.write(writes);
        self.step(Input::Journaled(id), now);
    }

    pub(crate) fn hello(&self) -> Option<Hello> {
        let (manifest_sequence, digest) = self.mind.as_ref()?.manifest();
        let named = |name: &str, value: Option<String>| Attribute {
            name: Some(name.to_owned()),
            value,
            ..Attribute::default()
        };
        let mut attributes = vec![named("ecs.availability-zone", Some(self.zone.clone()))];
        if let Some(instance_type) = &self.kind.instance_type {
            attributes.push(named("ecs.instance-type", Some(instance_type.clone())));
        }
        attributes.extend(self.kind.attributes.iter().map(|(name, value)| named(name, Some(value.clone()))));
        attributes.extend(capabilities::all().iter().map(|name| named(name, None)));
        // It checks what load balancers lead to, as agents do since they can.
        attributes.push(named("drydock.capability.load-balancing", None));
        let gpu_ids = (0..self.kind.gpus).map(|number| format!("GPU-{number}")).collect();
        Some(Hello {
            cluster: self.kind.cluster.clone(),
            ec2_instance_id: self.kind.instance_id.clone().unwrap_or_default(),
            instance_token: self.name.clone(),
            container_instance_arn: self.arn.clone(),
            capacity: Some(Capacity {
                cpu: self.offered_cpu(),
                memory_mib: self.memory_mib,
                gpu_ids,
                ..Capacity::default()
            }),
            attributes,
            agent_version: "simulated".to_owned(),
            runtime: "simulated".to_owned(),
            manifest_sequence,
            manifest_digest: digest.to_vec(),
            serves: self.kind.serves.into(),
            ..Hello::default()
        })
    }

    /// The controller says something.
    pub(crate) fn hear(&mut self, message: Down, now: Millis) -> Told {
        let Some(line) = &mut self.line else { return Told::Nothing };
        if line.pulse.is_none() {
            return match self.dialler.greeted(message) {
                First::Welcome(welcome) => {
                    line.pulse = Some(Pulse::new(&welcome, now));
                    self.arn = welcome.container_instance_arn;
                    self.step(Input::SessionOpened, now);
                    Told::Nothing
                }
                First::Redirect(leader) => Told::Over(Some(leader)),
                First::Refused(refused) => Told::Refused(refused),
                First::Other(_) => Told::Over(None),
            };
        }
        let message = match self.dialler.hear(message) {
            Heard::Message(message) => *message,
            Heard::Taken => return Told::Nothing,
            Heard::Over(_) => return Told::Over(None),
            Heard::Refused(refused) => return Told::Refused(refused),
        };
        let input = match message {
            Down::Manifest(manifest) => Input::Manifest(manifest),
            Down::Delta(delta) => Input::Delta(delta),
            Down::StopConfirm(confirm) => Input::StopConfirm(confirm),
            Down::ReportAck(ack) => Input::ReportAck(ack),
            _ => return Told::Nothing,
        };
        let before = self.mind.as_ref().map(Mind::manifest_sequence);
        self.step(input, now);
        let after = self.mind.as_ref().map(Mind::manifest_sequence);
        if after < before {
            self.out
                .push(Out::Violation(format!("{}: the manifest went from {before:?} back to {after:?}", self.name)));
        }
        Told::Nothing
    }

    /// When something is due by itself.
    pub(crate) fn next_deadline(&self) -> Option<Millis> {
        let mind = self.mind.as_ref()?.next_deadline();
        let pulse = self.line.as_ref().and_then(|line| line.pulse).map(|pulse| pulse.due_at());
        let change = self.table.next_change(self.seen_ms);
        [mind, pulse, change].into_iter().flatten().min()
    }
}

impl Journal {
    fn write(&mut self, write: JournalWrite) {
        match write {
            JournalWrite::Sequence(sequence) => self.sequence = sequence,
            JournalWrite::PutTask(task) => drop(self.tasks.insert(task.task_arn.clone(), *task)),
            JournalWrite::PutDefinition(definition) => {
                let arn = definition.task_definition_arn().to_owned();
                self.definitions.insert(arn, definition.as_ref().clone());
            }
            JournalWrite::PutReport(report, acked) => {
                self.reports.insert(report.task_arn.clone(), (*report, acked));
            }
            JournalWrite::DropTask(arn) => {
                self.tasks.remove(&arn);
                self.reports.remove(&arn);
            }
            JournalWrite::DropDefinition(arn) => drop(self.definitions.remove(&arn)),
        }
    }
}
