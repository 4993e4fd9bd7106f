//! The log's encoding, what halts a replica, epochs, checkpoints, snapshots.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use drydock_model::capacity::Serves;
use drydock_model::resources::Available;
use drydock_model::security_group::Ingress;
use drydock_model::status::{
    ContainerStatus, HealthStatus, ServiceDeploymentStatus, ServiceStatus, StopCause, TaskStatus,
};
use drydock_proto::{ecs, state as wire};
use drydock_state::command::{
    ContainerReport, InterruptTask, LogChange, Placement, RegisterInstance, ReportTimes, RunTask, SCHEMA,
    SCHEMA_FIRST_RELEASE, TaskReport,
};
use drydock_state::event::Level;
use drydock_state::plan::{
    BindTask, CreateTask, EmitServiceAction, EndTaskProtection, MarkTaskLost, PutServiceEvent, SetDeployment,
    SetInstance, SetScaling, SetService, SetTaskSet, StopTask,
};
use drydock_state::row::{
    AttachmentRow, BindingRow, HookAction, HookRow, HookStage, HookStatus, InterfaceRow, LifecycleStage, MonitorStatus,
    Names, RollbackRow, RolloutState, ScalingFigures, ServiceProgress, Subnet,
};
use drydock_state::{
    CHECKPOINT_EVERY, CapacityProviderKey, Change, ClusterId, Command, DefinitionKey, Envelope, FORMAT, Halt,
    InstanceKey, Key, Outcome, Plan, ScalingKey, ScopeId, ServiceKey, Settings, State, TaskKey, TokenKey, TokenKind,
    codec,
};
use drydock_world::script::step;
use drydock_world::{EPOCH_MS, World, definition, scope, stop_code};
use expect_test::expect_file;
use prost::Message as _;

use crate::stores::of_the_stores;

const CLUSTER: ClusterId = ClusterId(3);
const TASK: TaskKey = TaskKey { cluster: CLUSTER, id: 0x0123_4567_89ab_cdef_0123_4567_89ab_cdef };
const INSTANCE: InstanceKey = InstanceKey { cluster: CLUSTER, id: 0xfedc_ba98_7654_3210_fedc_ba98_7654_3210 };
const SERVICE: ServiceKey = ServiceKey { cluster: CLUSTER, number: 9 };

fn text(text: &str) -> Option<String> {
    Some(text.to_owned())
}

fn attribute() -> ecs::Attribute {
    ecs::Attribute { name: text("n"), value: text("v"), target_id: text("i"), target_type: Some(1) }
}

fn failure() -> ecs::Failure {
    ecs::Failure { arn: text("arn"), reason: text("RESOURCE:CPU"), detail: None }
}

fn report() -> TaskReport {
    TaskReport {
        targets: Vec::new(),
        task: TASK,
        instance: INSTANCE.id,
        sequence: 7,
        last_status: TaskStatus::Stopped,
        health: HealthStatus::Healthy,
        stop_code: Some(stop_code("EssentialContainerExited")),
        stopped_reason: "exited".into(),
        times: ReportTimes {
            pull_started_at: Some(1),
            pull_stopped_at: Some(2),
            started_at: Some(3),
            stopping_at: Some(4),
            execution_stopped_at: Some(5),
            stopped_at: Some(6),
        },
        containers: vec![ContainerReport {
            name: "app".into(),
            last_status: ContainerStatus::Stopped,
            exit_code: Some(-1),
            reason: "OutOfMemoryError".into(),
            runtime_id: "id".into(),
            image_digest: "sha256:0".into(),
            health: HealthStatus::Unknown,
            network_bindings: vec![BindingRow {
                bind_ip: "0.0.0.0".into(),
                container_port: 80,
                host_port: 32_768,
                udp: true,
                container_port_range: Some("1-2".into()),
                host_port_range: None,
            }],
            network_interfaces: vec![InterfaceRow {
                attachment_id: "a".into(),
                private_ipv4: Some("10.0.0.1".into()),
                ipv6: None,
            }],
            restart_count: 2,
        }],
        attachments: vec![AttachmentRow {
            id: "a".into(),
            kind: "ElasticNetworkInterface".into(),
            status: "ATTACHED".into(),
            details: [("subnetId".into(), "s".into())].into(),
        }],
    }
}

fn changes() -> Vec<Change> {
    let mut deployment = SetDeployment::new(SERVICE.deployment(4), 2);
    deployment.status = Some(ServiceDeploymentStatus::RollbackInProgress);
    deployment.status_reason = text("s");
    deployment.rollout_state = Some(RolloutState::Failed);
    deployment.rollout_state_reason = text("r");
    deployment.stage = Some(LifecycleStage::CleanUp);
    deployment.failed_tasks = Some(3);
    deployment.failure_count = Some(4);
    deployment.breaker = Some(MonitorStatus::Triggered);
    deployment.ever_ran = Some(true);
    deployment.counted_until = Some(5);
    deployment.wake_at = Some(None);
    deployment.counted_at = Some(7);
    deployment.halt = true;
    deployment.production_traffic = Some(125);
    deployment.test_traffic = Some(1_000);
    deployment.bake_until = Some(Some(8));
    deployment.hooks = Some(vec![HookRow {
        id: 9,
        stage: HookStage::PreScaleUp,
        status: HookStatus::AwaitingAction,
        expires_at: 10,
        timeout_action: HookAction::Continue,
        function: None,
    }]);
    deployment.rollback = Some(RollbackRow { reason: "b".into(), started_at: 6, to_deployment: 2, to_revision: 1 });
    let progress = ServiceProgress {
        steady: true,
        start_failures: 1,
        not_before: Some(2),
        wake_at: Some(3),
        counted_until: 4,
        rebalancing: Some(5),
        rebalance_at: Some(6),
    };
    let (code, reason) = (stop_code("InfrastructureHealth"), String::from("lost"));
    vec![
        Change::CreateTask(CreateTask {
            service: SERVICE,
            generation: 1,
            deployment: 4,
            revision: 3,
            instance: Some(INSTANCE.id),
            capacity_provider: Some("FARGATE_SPOT".into()),
            rebalances: true,
        }),
        Change::StopTask(StopTask { task: TASK, code, reason: reason.clone(), cause: Some(StopCause::Drained) }),
        Change::MarkTaskLost(MarkTaskLost {
            task: TASK,
            code,
            reason: reason.clone(),
            cause: None,
            even_if_connected: true,
        }),
        Change::SetDeployment(Box::new(deployment)),
        Change::SetService(SetService {
            service: SERVICE,
            version: 5,
            progress: Some(progress),
            status: Some(ServiceStatus::Inactive),
            desired_count: None,
        }),
        Change::PutServiceEvent(PutServiceEvent { service: SERVICE, message: "m".into(), task_set: None }),
        Change::EmitServiceAction(EmitServiceAction {
            service: SERVICE,
            level: Level::Warn,
            name: "N".into(),
            reason,
            instances: vec![INSTANCE.id],
            capacity_providers: vec!["p".into()],
        }),
        Change::SetInstance(SetInstance { instance: INSTANCE, disconnected_at: Some(1), lost_at: None }),
        Change::EndTaskProtection(EndTaskProtection { task: TASK, until: 9 }),
        Change::PutServiceEvent(PutServiceEvent { service: SERVICE, message: "m".into(), task_set: Some(4) }),
        Change::SetTaskSet(SetTaskSet {
            task_set: SERVICE.task_set(4),
            version: 2,
            progress: Some(progress),
            drained: true,
        }),
        Change::BindTask(BindTask { task: TASK, instance: INSTANCE.id }),
        Change::SetScaling(Box::new(SetScaling {
            key: scaling_key(),
            version: 3,
            figures: ScalingFigures {
                needed: 4,
                running: 2,
                reservation_percent: 200,
                target_percent: 90,
                desired: 5,
                low_points: 6,
                warm_until: Some(7),
                decided_at: 8,
                next_at: Some(9),
            },
            leaving: vec![INSTANCE.id],
        })),
    ]
}

fn scaling_key() -> ScalingKey {
    ScalingKey { cluster: CLUSTER, provider: "mine".into() }
}

fn keys() -> Vec<Key> {
    vec![
        Key::Cluster(CLUSTER),
        Key::Instance(INSTANCE),
        Key::Service(SERVICE),
        Key::Deployment(SERVICE.deployment(4)),
        Key::Revision(SERVICE.revision(3)),
        Key::Task(TASK),
        Key::Definition(DefinitionKey { scope: ScopeId(1), family: "web".into(), revision: 2 }),
        Key::Token(TokenKey { cluster: CLUSTER, kind: TokenKind::CreateService, token: "t".into() }),
        Key::TaskSet(SERVICE.task_set(4)),
        Key::CapacityProvider(CapacityProviderKey { scope: ScopeId(1), name: "mine".into() }),
        Key::Scaling(scaling_key()),
    ]
}

/// One of each command, every field set where it is short.
fn commands() -> Vec<Command> {
    let run = ecs::RunTaskRequest { task_definition: text("web"), count: Some(2), ..Default::default() };
    let capacity = Available {
        cpu: 1,
        memory_mib: 2,
        taken_tcp: [22].into_iter().collect(),
        taken_udp: [53].into_iter().collect(),
        gpus: ["g".into()].into(),
        interfaces: None,
    };
    vec![
        Command::CreateCluster(Box::new(ecs::CreateClusterRequest { cluster_name: text("c"), ..Default::default() })),
        Command::DeleteCluster(ecs::DeleteClusterRequest { cluster: text("c") }),
        Command::UpdateCluster(Box::new(ecs::UpdateClusterRequest { cluster: text("c"), ..Default::default() })),
        Command::UpdateClusterSettings(ecs::UpdateClusterSettingsRequest { cluster: text("c"), settings: vec![] }),
        Command::RegisterTaskDefinition(Box::new(definition("web", 256, 128))),
        Command::DeregisterTaskDefinition(ecs::DeregisterTaskDefinitionRequest { task_definition: text("web:1") }),
        Command::DeleteTaskDefinitions(ecs::DeleteTaskDefinitionsRequest { task_definitions: vec!["web:1".into()] }),
        Command::CreateService(Box::new(ecs::CreateServiceRequest { service_name: text("s"), ..Default::default() })),
        Command::UpdateService(Box::new(ecs::UpdateServiceRequest { service: text("s"), ..Default::default() })),
        Command::DeleteService(ecs::DeleteServiceRequest { cluster: None, service: text("s"), force: Some(true) }),
        Command::RunTask(Box::new(RunTask {
            request: run,
            placements: vec![
                Placement::On(INSTANCE.id),
                Placement::Failed(failure()),
                Placement::Provided { provider: "FARGATE".into(), instance: Some(INSTANCE.id) },
                Placement::Provided { provider: "mine".into(), instance: None },
            ],
        })),
        Command::StartTask(Box::new(ecs::StartTaskRequest { task_definition: text("web"), ..Default::default() })),
        Command::StopTask(ecs::StopTaskRequest { cluster: None, task: text("t"), reason: text("r") }),
        Command::DeregisterContainerInstance(ecs::DeregisterContainerInstanceRequest {
            cluster: None,
            container_instance: text("i"),
            force: Some(true),
        }),
        Command::RegisterContainerInstance(Box::new(ecs::RegisterContainerInstanceRequest {
            cluster: text("c"),
            ..Default::default()
        })),
        Command::SubmitTaskStateChange(Box::new(ecs::SubmitTaskStateChangeRequest {
            task: text("t"),
            status: text("RUNNING"),
            ..Default::default()
        })),
        Command::SubmitContainerStateChange(ecs::SubmitContainerStateChangeRequest {
            task: text("t"),
            container_name: text("app"),
            ..Default::default()
        }),
        Command::SubmitAttachmentStateChanges(ecs::SubmitAttachmentStateChangesRequest {
            cluster: text("c"),
            attachments: vec![],
        }),
        Command::UpdateContainerInstancesState(ecs::UpdateContainerInstancesStateRequest {
            cluster: None,
            container_instances: vec!["i".into()],
            status: Some(ecs::ContainerInstanceStatus::Draining as i32),
        }),
        Command::PutAccountSetting(ecs::PutAccountSettingRequest {
            name: Some(1),
            value: text("enabled"),
            principal_arn: text("p"),
        }),
        Command::PutAccountSettingDefault(ecs::PutAccountSettingDefaultRequest {
            name: Some(2),
            value: text("enabled"),
        }),
        Command::DeleteAccountSetting(ecs::DeleteAccountSettingRequest { name: Some(3), principal_arn: None }),
        Command::TagResource(ecs::TagResourceRequest { resource_arn: text("a"), tags: vec![] }),
        Command::PutAttributes(ecs::PutAttributesRequest { cluster: text("c"), attributes: vec![attribute()] }),
        Command::DeleteAttributes(ecs::DeleteAttributesRequest { cluster: text("c"), attributes: vec![attribute()] }),
        Command::UntagResource(ecs::UntagResourceRequest { resource_arn: text("a"), tag_keys: vec!["k".into()] }),
        Command::UpdateTaskProtection(ecs::UpdateTaskProtectionRequest {
            cluster: text("c"),
            tasks: vec!["t".into()],
            protection_enabled: Some(true),
            expires_in_minutes: Some(5),
        }),
        Command::StopServiceDeployment(ecs::StopServiceDeploymentRequest {
            service_deployment_arn: text("a"),
            stop_type: Some(ecs::StopServiceDeploymentStopType::Abort.into()),
        }),
        Command::ContinueServiceDeployment(ecs::ContinueServiceDeploymentRequest {
            service_deployment_arn: text("a"),
            hook_id: text("h"),
            action: Some(HookAction::Rollback.into()),
        }),
        Command::CreateTaskSet(Box::new(ecs::CreateTaskSetRequest { service: text("s"), ..Default::default() })),
        Command::UpdateTaskSet(ecs::UpdateTaskSetRequest { service: text("s"), ..Default::default() }),
        Command::DeleteTaskSet(ecs::DeleteTaskSetRequest { service: text("s"), ..Default::default() }),
        Command::UpdateServicePrimaryTaskSet(ecs::UpdateServicePrimaryTaskSetRequest {
            service: text("s"),
            ..Default::default()
        }),
        Command::RegisterInstance(Box::new(RegisterInstance {
            cluster: "c".into(),
            token: "t".into(),
            capacity,
            attributes: vec![ecs::Attribute { name: text("n"), ..Default::default() }],
            ec2_instance_id: "i-0".into(),
            agent_version: "1".into(),
            docker_version: "2".into(),
            runtime: "docker".into(),
            tags: vec![ecs::Tag { key: text("k"), value: text("v") }],
            serves: Serves::Ec2,
            capacity_provider: "mine".into(),
        })),
        Command::CreateCapacityProvider(Box::new(ecs::CreateCapacityProviderRequest {
            name: text("mine"),
            ..Default::default()
        })),
        Command::UpdateCapacityProvider(Box::new(ecs::UpdateCapacityProviderRequest {
            name: text("mine"),
            ..Default::default()
        })),
        Command::DeleteCapacityProvider(ecs::DeleteCapacityProviderRequest {
            capacity_provider: text("mine"),
            cluster: None,
        }),
        Command::PutClusterCapacityProviders(ecs::PutClusterCapacityProvidersRequest {
            cluster: text("c"),
            capacity_providers: vec!["mine".into()],
            default_capacity_provider_strategy: vec![],
        }),
        Command::InterruptTask(InterruptTask { cluster: "c".into(), task: "t".into() }),
        Command::InstanceConnected(INSTANCE),
        Command::InstanceDisconnected(INSTANCE),
        Command::ReportStatuses(vec![report()]),
        Command::Plan(Plan { changes: changes() }),
        Command::Reap(keys()),
        Command::Checkpoint { index: 256, digest: 0xD1 },
        Command::PutSettings(Settings::default()),
        Command::Reset,
        Command::NewEpoch,
        Command::PutNames(Box::new(names())),
        Command::Logs(LogChange::Place { group: "g".into(), stream: "s".into(), instance: INSTANCE }),
        Command::PutNames(Box::new(names_with_addresses())),
        Command::SetClock(1_700_000_000_000),
    ]
    .into_iter()
    .chain(of_the_stores())
    .collect()
}

fn names() -> Names {
    Names {
        strict: true,
        subnets: [("subnet-1".into(), Subnet { availability_zone: "us-east-1a".into(), cidr: None })].into(),
        security_groups: ["sg-1".into()].into(),
        roles: ["arn:aws:iam::123456789012:role/web".into()].into(),
        ..Names::default()
    }
}

fn names_with_addresses() -> Names {
    let subnet = Subnet { availability_zone: "us-east-1a".into(), cidr: "10.0.1.0/24".parse().ok() };
    let rules = [("tcp", (Some(80), Some(90)), "0.0.0.0/0", ""), ("-1", (None, None), "", "sg-2")];
    let rules = rules.map(|(protocol, ports, range, group)| Ingress::read(protocol, ports, range, group).unwrap());
    Names {
        subnets: [("subnet-1".into(), subnet)].into(),
        vpc_cidr: "10.1.0.0/16".parse().ok(),
        ingress: std::sync::Arc::new([("sg-1".into(), rules.to_vec())].into()),
        ..Names::default()
    }
}

fn envelope(command: Command) -> Envelope {
    Envelope {
        epoch: 5,
        now_ms: 1_700_000_000_000,
        seed: 0x1111_2222_3333_4444_5555_6666_7777_8888,
        schema: SCHEMA,
        scope: scope(),
        caller: "me".into(),
        command,
    }
}

/// These bytes are in logs and are for ever: a change here breaks every log that was written before it.
#[test]
fn the_encoding_of_every_command_stays_as_it_is() {
    let mut golden = String::new();
    for command in commands() {
        let name = command.name();
        let envelope = Envelope { schema: SCHEMA_FIRST_RELEASE, ..envelope(command) };
        let bytes = codec::encode(&envelope).unwrap();
        assert_eq!(codec::decode(1, &bytes).unwrap(), envelope, "{name}");
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        golden.push_str(&format!("{name} {hex}\n"));
    }
    let mut names: Vec<&str> = commands().iter().map(Command::name).collect();
    names.dedup();
    assert_eq!(names.len(), 67, "one of each");
    expect_file!["golden/commands-v1.txt"].assert_eq(&golden);
}

/// Fields that came later are left out where they say what was meant before, and kept where they say something else.
#[test]
fn what_came_later_is_kept_where_it_says_something() {
    for (interfaces, service_launches_per_minute) in [(Some(0), 1), (Some(7), 501), (None, 500)] {
        let settings = Settings {
            service_launches_per_minute,
            clusters: 9_500 + service_launches_per_minute,
            instances_a_cluster: 4_500 + service_launches_per_minute,
            fargate_vcpus: interfaces.map(u64::from),
            end_drains_early: interfaces.is_some(),
            aws_endpoint_in_tasks: interfaces.is_none(),
            enforce_egress_rules: interfaces.is_some(),
            like_aws: interfaces.is_none(),
            skip_unsupported: interfaces.is_some(),
            skips_delays: false,
            managed_engines: if interfaces.is_some() {
                drydock_model::managed::Engines::Run
            } else {
                Default::default()
            },
            ..Settings::default()
        };
        let mut all = commands();
        all.retain(|command| matches!(command, Command::RegisterInstance(_)));
        let Some(Command::RegisterInstance(register)) = all.first_mut() else { panic!("it is one of them") };
        register.capacity.interfaces = interfaces;
        all.push(Command::PutSettings(settings));
        for command in all {
            let envelope = envelope(command);
            assert_eq!(codec::decode(1, &codec::encode(&envelope).unwrap()).unwrap(), envelope);
        }
    }
}

#[test]
fn the_digest_of_a_state_stays_as_it_is() {
    // Replicas of two builds compare these, and so does one that reads its own old log: where a digest must change, the schema
    // changes with it, and entries of the earlier ones go on to give theirs.
    for (schema, digest) in
        [(1, "6050685dc57d1684"), (3, "d8bfae821a993e1c"), (4, "d8bfae821a993e1c"), (SCHEMA, "d8bfae821a993e1c")]
    {
        let mut world = World::default().at_schema(schema);
        world.cluster("default");
        let lines =
            ["register web", "join a", "service web td=web desired=1", "plan create web on=a", "report t1 RUNNING"];
        for line in lines {
            step(&mut world, line);
        }
        assert_eq!(format!("{:016x}", world.state.digest()), digest, "schema {schema}");
    }
}

#[test]
fn an_entry_that_this_build_does_not_know_whole_halts() {
    let good = codec::encode(&envelope(Command::NewEpoch)).unwrap();
    let mut later = envelope(Command::NewEpoch);
    later.schema = SCHEMA + 1;
    let later = codec::encode(&later).unwrap();
    let mut state = State::default();
    let halt = |state: &mut State, bytes: &[u8]| state.apply_bytes(1, 5, bytes).unwrap_err().to_string();
    let unread = format!("log entry 1 has schema {}, and this build knows only up to {SCHEMA}", SCHEMA + 1);
    assert_eq!(halt(&mut state, &later), unread);
    assert!(halt(&mut state, &good[..good.len() - 1]).starts_with("log entry 1 can't be decoded"));
    assert!(halt(&mut state, b"\xff\xff").starts_with("log entry 1 can't be decoded"));
    // Field 120 is no command of this build: prost drops it, and nothing is left.
    let mut unknown = codec::encode(&envelope(Command::NewEpoch)).unwrap();
    unknown.truncate(unknown.len() - 3);
    unknown.extend([0xc2, 0x07, 0x00]);
    assert_eq!(halt(&mut state, &unknown), "log entry 1 can't be decoded: it has no command that this build knows");
    assert_eq!(state, State::default(), "a halt changes nothing");
}

#[test]
fn entries_have_a_schema_that_every_controller_reads() {
    let mut state = State::default();
    assert_eq!(state.next_schema(SCHEMA_FIRST_RELEASE), SCHEMA, "a new cluster begins with the newest");
    let entry = |schema| Envelope { schema, ..envelope(Command::NewEpoch) };
    state.apply(1, 5, &entry(SCHEMA_FIRST_RELEASE)).unwrap();
    assert!(state.needs_migration() && !State::default().needs_migration());
    assert_eq!(state.next_schema(0), drydock_state::command::SCHEMA_RELEASED, "the first entry migrates it");
    assert_eq!(state.next_schema(SCHEMA), SCHEMA, "all have told that they read it");
    assert_eq!(snapshot_format(&state), 1, "the first release reads it");
    state.apply(2, 5, &entry(SCHEMA)).unwrap();
    assert!(!state.needs_migration());
    assert_eq!(state.next_schema(SCHEMA_FIRST_RELEASE), SCHEMA, "there is no way back from what the log has");
    assert_eq!(snapshot_format(&state), FORMAT, "the first release says why it doesn't");
    assert_eq!(State::import(state.export()).unwrap().schema(), SCHEMA);
}

fn snapshot_format(state: &State) -> u32 {
    match wire::Chunk::decode(&*state.export().next().unwrap()).unwrap().chunk {
        Some(wire::chunk::Chunk::Header(header)) => header.format,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_command_above_the_limit_is_not_proposed() {
    let mut request = definition("web", 1, 1);
    request.container_definitions[0].image = Some("x".repeat(drydock_state::command::ENVELOPE_BYTES_MAX));
    let error = codec::encode(&envelope(Command::RegisterTaskDefinition(Box::new(request)))).unwrap_err();
    assert!(error.to_string().ends_with("is above the limit of 524288"), "{error}");
}

#[test]
fn an_entry_of_another_term_is_superseded() {
    let mut world = World::default();
    world.cluster("default");
    let digest = world.state.digest();
    let index = world.state.applied_index() + 1;
    let envelope = world.envelope(Command::RegisterTaskDefinition(Box::new(definition("web", 1, 6))));
    let applied = world.state.apply(index, world.term + 1, &envelope).unwrap();
    assert_eq!(applied.outcome, Outcome::Superseded);
    assert_eq!(world.state.digest(), digest);
    assert_eq!(world.state.applied_index(), index, "the log goes on");
    assert!(matches!(world.state.apply(index, world.term, &envelope), Err(Halt::OutOfOrder { .. })));
}

#[test]
fn the_logs_time_never_goes_back() {
    let mut world = World::default();
    world.cluster("default");
    world.now = EPOCH_MS + 50;
    world.apply(Command::NewEpoch);
    world.now = EPOCH_MS + 20;
    world.apply(Command::NewEpoch);
    assert_eq!(world.state.now(), EPOCH_MS + 50);
    assert_eq!(world.state.epoch(), 1);
}

#[test]
fn a_replica_that_differs_halts_with_evidence() {
    let mut world = World::default();
    world.cluster("default");
    for _ in 0..CHECKPOINT_EVERY {
        world.apply(Command::NewEpoch);
    }
    let (index, digest) = world.state.latest_checkpoint().unwrap();
    assert_eq!(index, CHECKPOINT_EVERY - 1);
    assert_eq!(world.apply(Command::Checkpoint { index, digest }), Outcome::Checked(true));
    assert_eq!(world.apply(Command::Checkpoint { index: 3, digest }), Outcome::Checked(false));
    match world.try_apply(Command::Checkpoint { index, digest: digest ^ 1 }) {
        Err(Halt::Diverged { index: at, ours, leaders, .. }) => {
            assert_eq!((at, ours, leaders), (index, digest, digest ^ 1));
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn settings_have_bounds() {
    let mut world = World::default();
    let settings = Settings { instance_lost_after_ms: 5_000, ..Settings::default() };
    assert_eq!(world.apply(Command::PutSettings(settings)), Outcome::Done);
    assert_eq!(*world.state.settings(), settings);
    let wrong = Settings { task_stop_limit_ms: 0, ..settings };
    assert!(world.apply(Command::PutSettings(wrong)).refused().is_some());
    assert_eq!(*world.state.settings(), settings);
}
