//! Tests of RDS, ElastiCache and their managed tasks, with a site that plays the leader and the agents.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod archives;
mod backups;
mod caches;

mod rds;
mod retirement;
mod search;
mod tasks;

use std::sync::Arc;

use drydock_kit::managed::{Workload, archive};
use drydock_model::capacity::Serves;
use drydock_model::managed::{CAPABILITY, DUMPS_CAPABILITY, Engines};
use drydock_model::resources::Available;
use drydock_model::status::{ContainerStatus, HealthStatus, TaskStatus};
use drydock_proto::ecs;
use drydock_state::command::{ContainerReport, RegisterInstance, TaskReport};
use drydock_state::row::TaskRow;
use drydock_state::{Command, Outcome, Settings};
use drydock_world::{World, scope, text};
use serde_json::{Value, json};

struct Site(World);

impl Site {
    fn new(managed_engines: Engines) -> Self {
        let mut world = World::with(&[&drydock_databases::SERVICE]);
        world.images.insert("mariadb".to_owned(), "localhost:5000/mariadb:{version}-slim".to_owned());
        world.apply(Command::PutSettings(Settings { managed_engines, ..Settings::default() }));
        world.apply(Command::NewEpoch);
        let mut site = Self(world);
        site.register_hosts(4_096);
        site
    }

    /// Registers two hosts with Docker, or changes their memory.
    fn register_hosts(&mut self, memory_mib: u32) {
        for host in ["a", "b"] {
            self.register(host, memory_mib, "docker", Serves::default(), &[]);
        }
    }

    /// Gives both hosts an agent that transfers dumps.
    fn upgrade_agents(&mut self) {
        for host in ["a", "b"] {
            self.register(host, 4_096, "docker", Serves::default(), &[DUMPS_CAPABILITY]);
        }
        self.0.run_timers();
    }

    fn register(&mut self, host: &str, memory_mib: u32, runtime: &str, serves: Serves, capabilities: &[&str]) {
        let names = capabilities.iter().chain([&CAPABILITY]).map(|name| json!({ "name": name }));
        let attributes = names.chain([json!({ "name": "ecs.availability-zone", "value": "eu-west-1a" })]).collect();
        let outcome = self.0.apply(Command::RegisterInstance(Box::new(RegisterInstance {
            cluster: "default".into(),
            token: host.into(),
            capacity: Available { cpu: 4_096, memory_mib, ..Available::default() },
            attributes: serde_json::from_value(attributes).unwrap(),
            ec2_instance_id: String::new(),
            agent_version: String::new(),
            docker_version: String::new(),
            runtime: runtime.into(),
            tags: Vec::new(),
            serves,
            capacity_provider: String::new(),
        })));
        if let Outcome::Instance(row) = outcome {
            self.0.instances.insert(host.to_owned(), row.key);
        }
    }

    /// The id of the host of `shop`.
    fn host(&self) -> String {
        self.workload("rds/db/shop").instance(&self.0.state).unwrap().key.to_string()
    }

    fn deregister(&mut self, host: &str, force: bool) -> Result<Value, String> {
        self.ask("ecs:DeregisterContainerInstance", json!({ "containerInstance": host, "force": force }))
    }

    /// Each snapshot's identifier and status.
    fn snapshots(&mut self) -> Vec<String> {
        let response = self.ask("rds:DescribeDBSnapshots", json!({})).unwrap();
        let describe = |row| format!("{} {}", text(row, "/DBSnapshotIdentifier"), text(row, "/Status"));
        response["DBSnapshots"].as_array().unwrap().iter().map(describe).collect()
    }

    /// Uploads ten bytes of a dump, as the agent of a task would.
    fn append(&mut self, task: &TaskRow, offset: u64, is_last: bool) -> Outcome {
        let part = archive::Part { digest: format!("part-{offset}"), size: 10 };
        self.0.apply(Command::Call(archive::append_call(task, offset, part, is_last)))
    }

    /// A site with the available database `shop`.
    fn with_shop(more: Value) -> Self {
        let mut site = Self::new(Engines::Auto);
        site.create(more).unwrap();
        site.settle();
        site
    }

    fn ask(&mut self, name: &str, request: Value) -> Result<Value, String> {
        let response = drydock_world::ask(&mut self.0, name, &request);
        self.0.run_timers();
        response
    }

    /// Calls an operation for the database `shop`.
    fn shop(&mut self, operation: &str, request: Value) -> Result<Value, String> {
        self.ask(&format!("rds:{operation}"), with(json!({ "DBInstanceIdentifier": "shop" }), request))
    }

    fn create(&mut self, more: Value) -> Result<Value, String> {
        let usual = json!({ "DBInstanceClass": "db.t3.micro", "Engine": "postgres", "EngineVersion": "16.3", "MasterUsername": "app", "MasterUserPassword": "password" });
        self.shop("CreateDBInstance", with(usual, more))
    }

    /// Puts a request into the log as it is.
    fn create_as_earlier_leader(&mut self, request: &Value) -> Value {
        use drydock_kit::proto::recorded::WriteResourceRequest;
        use drydock_proto::Operation as _;
        use prost::Message as _;

        let write = WriteResourceRequest {
            service: "rds".to_owned(),
            operation: "CreateDBInstance".to_owned(),
            request: request.to_string(),
        };
        let call =
            drydock_kit::Call { operation: WriteResourceRequest::PATH.to_owned(), request: write.encode_to_vec() };
        let drydock_kit::Outcome::Answered(response) = self.0.apply(drydock_state::Command::Call(call)) else {
            panic!("{request} is refused")
        };
        drydock_kit::resources::decode_response(&self.0.state, "rds:CreateDBInstance", &response)
    }

    fn described(&mut self) -> Value {
        self.shop("DescribeDBInstances", json!({})).unwrap()["DBInstances"][0].take()
    }

    fn status(&mut self) -> String {
        text(&self.described(), "/DBInstanceStatus")
    }

    fn workload(&self, name: &str) -> Workload {
        self.0.state.document(&scope(), name).unwrap()
    }

    /// The tasks that haven't stopped, oldest first.
    fn live(&self) -> Vec<Arc<TaskRow>> {
        self.0
            .tasks
            .iter()
            .filter_map(|key| self.0.state.task(*key))
            .filter(|task| !task.is_stopped())
            .cloned()
            .collect()
    }

    fn container(&self, task: &TaskRow) -> ecs::ContainerDefinition {
        self.0.state.definition(&task.definition).unwrap().document.container_definitions[0].clone()
    }

    fn container_report(&self, task: &TaskRow, last_status: ContainerStatus) -> ContainerReport {
        ContainerReport {
            name: self.container(task).name().into(),
            last_status,
            exit_code: None,
            reason: String::new(),
            runtime_id: String::new(),
            image_digest: String::new(),
            health: HealthStatus::Unknown,
            network_bindings: Vec::new(),
            network_interfaces: Vec::new(),
            restart_count: 0,
        }
    }

    fn end(&mut self, task: &TaskRow, exit_code: i32, reason: &str) {
        let container =
            ContainerReport { exit_code: Some(exit_code), ..self.container_report(task, ContainerStatus::Stopped) };
        let report = self.0.report(task.key, TaskStatus::Stopped);
        self.report(TaskReport { containers: vec![container], stopped_reason: reason.into(), ..report });
    }

    /// Applies a report, and lets any back-off pass.
    fn report(&mut self, mut report: TaskReport) {
        // An agent reports under the cluster of its own instance.
        report.task.cluster = self.0.instance("a").cluster;
        self.0.apply(Command::ReportStatuses(vec![report]));
        self.0.run_timers();
        self.0.now += 60_000;
        self.0.run_timers();
    }

    /// Lets all servers become healthy or stop, and all chores succeed. Returns the chores' commands.
    fn settle(&mut self) -> Vec<String> {
        let mut chores = Vec::new();
        while let Some(task) = self.live().into_iter().find(|task| !task.is_running()) {
            assert!(self.0.log.len() < 1_000, "the tasks never settle: {task:?}");
            let mut container = self.container(&task);
            let host = self.0.state.instance(task.instance_key().unwrap()).unwrap();
            if container.entry_point.last().unwrap() == "upload" && !drydock_kit::managed::is_simulated(host) {
                assert_eq!(self.append(&task, 0, true), Outcome::Done);
            }
            if container.name() == "chore" || task.is_told_to_stop() {
                chores.extend(container.entry_point.pop().filter(|command| command != "serve"));
                self.end(&task, 0, "");
            } else {
                let report = self.0.report(task.key, TaskStatus::Running);
                self.report(TaskReport { health: HealthStatus::Healthy, ..report });
            }
        }
        assert_eq!(self.0.reimported().digest(), self.0.state.digest());
        chores
    }

    fn is_empty(&self) -> bool {
        let state = &self.0.state;
        self.live().is_empty()
            && state.sealed().count() == 0
            && state.all_documents().changed_since(&Default::default()).count() == 0
    }
}

/// Adds fields to a request, and removes those that are null.
fn with(mut request: Value, more: Value) -> Value {
    let fields = request.as_object_mut().unwrap();
    fields.extend(more.as_object().unwrap().clone());
    fields.retain(|_, value| !value.is_null());
    request
}

#[track_caller]
fn assert_refused(result: Result<Value, String>, part: &str) {
    assert!(result.as_ref().is_err_and(|refusal| refusal.contains(part)), "{part}: {result:?}");
}
