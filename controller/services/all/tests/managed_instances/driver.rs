//! Plays everything around a fleet: the leader, whoever starts machines, and the machines' agents.

use std::collections::BTreeSet;
use std::sync::Arc;

use drydock_ec2::proto::machines::{
    DescribeManagedFleetRequest, ListMachinesRequest, Machine, ManagedFleet, ReportMachinesRequest,
};
use drydock_model::capacity::Serves;
use drydock_model::resources::Available;
use drydock_model::status::{InstanceStatus, TaskStatus};
use drydock_proto::ecs::Attribute;
use drydock_state::command::RegisterInstance;
use drydock_state::row::{InstanceRow, TaskRow};
use drydock_state::{Command, Key, Outcome};
use drydock_world::{World, done, text};
use serde_json::{Value, json};

pub(crate) struct Cloud {
    pub(crate) world: World,
    /// One subnet in each of the zones a, b and c.
    pub(crate) subnets: Vec<String>,
    /// The status that an agent reports for a task that should run.
    pub(crate) fate: fn(&TaskRow) -> Option<TaskStatus>,
    pub(crate) starts_machines: bool,
    pub(crate) registers_agents: bool,
    pub(crate) capabilities: Vec<String>,
    /// The ids of all machines that were ever listed.
    pub(crate) launched: BTreeSet<String>,
}

/// Lays the fields of `patch` over those of `base`, at any depth.
pub(crate) fn patched(mut base: Value, patch: Value) -> Value {
    let Value::Object(fields) = patch else { return patch };
    for (name, value) in fields {
        base[&name] = patched(base[&name].take(), value);
    }
    base
}

/// A patch for [`Cloud::provider`] with these instance requirements.
pub(crate) fn requiring(requirements: Value) -> Value {
    let required = json!({ "vCpuCount": { "min": 0 }, "memoryMiB": { "min": 0 } });
    json!({ "instanceLaunchTemplate": { "instanceRequirements": patched(required, requirements) } })
}

/// A patch for [`Cloud::define`]. Without it, a service starts only one task until that task has resolved its image's digest.
pub(crate) fn starting_together() -> Value {
    json!({ "containerDefinitions": [{ "name": "app", "image": "app", "versionConsistency": "disabled" }] })
}

impl Cloud {
    /// An empty cluster `default`, and a VPC.
    pub(crate) fn new() -> Self {
        let mut world = crate::world();
        world.cluster("default");
        let vpc = text(&done(&mut world, "ec2:CreateVpc", json!({ "CidrBlock": "10.9.0.0/16" })), "/Vpc/VpcId");
        let mut subnets = Vec::new();
        for (number, zone) in ["eu-west-1a", "eu-west-1b", "eu-west-1c"].into_iter().enumerate() {
            let request = json!({ "VpcId": vpc, "CidrBlock": format!("10.9.{number}.0/24"), "AvailabilityZone": zone });
            subnets.push(text(&done(&mut world, "ec2:CreateSubnet", request), "/Subnet/SubnetId"));
        }
        Self {
            world,
            subnets,
            fate: |_| Some(TaskStatus::Running),
            starts_machines: true,
            registers_agents: true,
            capabilities: drydock_model::capabilities::all(),
            launched: BTreeSet::new(),
        }
    }

    /// Makes a call that must succeed. ECS's operations need no prefix.
    #[track_caller]
    pub(crate) fn call(&mut self, operation: &str, request: Value) -> Value {
        let prefix = if operation.contains(':') { "" } else { "ecs:" };
        done(&mut self.world, &format!("{prefix}{operation}"), request)
    }

    /// A `managedInstancesProvider` in all three zones.
    pub(crate) fn settings(&self, patch: Value) -> Value {
        let settings = json!({
            "infrastructureRoleArn": "arn:aws:iam::123456789012:role/infrastructure",
            "instanceLaunchTemplate": {
                "ec2InstanceProfileArn": "arn:aws:iam::123456789012:instance-profile/instances",
                "networkConfiguration": { "subnets": self.subnets },
            },
        });
        patched(settings, patch)
    }

    /// Creates a capacity provider with [`Self::settings`], and returns its ARN.
    pub(crate) fn provider(&mut self, name: &str, patch: Value) -> String {
        let request = json!({ "name": name, "cluster": "default", "managedInstancesProvider": self.settings(patch) });
        text(&self.call("CreateCapacityProvider", request), "/capacityProvider/capacityProviderArn")
    }

    /// Registers a task definition, by default with 256 CPU units and 512 MiB in host mode.
    pub(crate) fn define(&mut self, family: &str, patch: Value) {
        let definition = json!({
            "family": family, "cpu": "256", "memory": "512", "networkMode": "host",
            "requiresCompatibilities": ["MANAGED_INSTANCES"], "containerDefinitions": [{ "name": "app", "image": "app" }],
        });
        self.call("RegisterTaskDefinition", patched(definition, patch));
    }

    /// Creates a service from the family of the same name.
    pub(crate) fn serve(&mut self, name: &str, provider: &str, count: u32) {
        let strategy = json!([{ "capacityProvider": provider, "weight": 1 }]);
        let request = json!({ "serviceName": name, "taskDefinition": name, "desiredCount": count, "capacityProviderStrategy": strategy });
        self.call("CreateService", request);
    }

    pub(crate) fn run(&mut self, family: &str, provider: &str, patch: Value) {
        let strategy = json!([{ "capacityProvider": provider, "weight": 1 }]);
        let request = json!({ "taskDefinition": family, "capacityProviderStrategy": strategy });
        assert_eq!(self.call("RunTask", patched(request, patch))["failures"], json!([]));
    }

    /// Lets everyone act once a second.
    pub(crate) fn pass(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.step();
            self.report_tasks();
            self.world.now += 1_000;
        }
    }

    /// Runs the reconcilers and the timers, and starts new machines.
    pub(crate) fn step(&mut self) {
        self.reconcile();
        self.world.run_timers();
        for machine in self.world.call(&ListMachinesRequest {}).unwrap().machines {
            self.launched.insert(machine.instance_id.clone());
            if machine.is_pending && self.starts_machines {
                let report = ReportMachinesRequest { started: vec![machine.instance_id.clone()], ..Default::default() };
                self.world.call(&report).unwrap();
                if self.registers_agents {
                    self.register(&machine);
                }
            }
        }
    }

    fn reconcile(&mut self) {
        let state = &self.world.state;
        let services = state.all_services().map(|service| Key::Service(service.key));
        let dirty = services.chain(state.all_waiting_tasks().map(|task| Key::Task(task.key))).collect();
        for command in drydock_reconcile::step(state, &dirty, self.world.now, self.world.now.into(), 500).commands() {
            self.world.apply(command);
        }
    }

    pub(crate) fn register(&mut self, machine: &Machine) {
        let mut values = machine.attributes.clone();
        values.insert("ecs.availability-zone".into(), machine.availability_zone.clone());
        values.insert("ecs.instance-type".into(), machine.instance_type.clone());
        let values = values.into_iter().map(|(name, value)| (name, Some(value)));
        let attributes = values.chain(self.capabilities.iter().map(|name| (name.clone(), None)));
        let attributes = attributes.map(|(name, value)| Attribute { name: Some(name), value, ..Attribute::default() });
        let gpus = (0..machine.gpus()).map(|index| index.to_string().into_boxed_str()).collect();
        let registration = RegisterInstance {
            cluster: machine.cluster.clone(),
            token: machine.instance_id.clone(),
            capacity: Available { cpu: machine.cpu, memory_mib: machine.memory_mib, gpus, ..Available::default() },
            attributes: attributes.collect(),
            ec2_instance_id: machine.instance_id.clone(),
            agent_version: "0.4.0".into(),
            docker_version: String::new(),
            runtime: "simulated".into(),
            tags: Vec::new(),
            serves: Serves::Ec2,
            capacity_provider: String::new(),
        };
        let outcome = self.world.apply(Command::RegisterInstance(Box::new(registration)));
        assert!(matches!(outcome, Outcome::Instance(_)), "{outcome:?}");
    }

    /// Connected agents stop the tasks that are told to stop, and report the fate of the others.
    pub(crate) fn report_tasks(&mut self) {
        for instance in self.instances().iter().filter(|instance| instance.agent_connected) {
            for task in self.world.state.live_tasks_on(instance.key).cloned().collect::<Vec<_>>() {
                let status = if task.is_told_to_stop() { Some(TaskStatus::Stopped) } else { (self.fate)(&task) };
                if let Some(status) = status.filter(|status| *status != task.last_status) {
                    let report = self.world.report(task.key, status);
                    self.world.apply(Command::ReportStatuses(vec![report]));
                }
            }
        }
    }

    pub(crate) fn fleet(&mut self, provider: &str) -> ManagedFleet {
        self.world.call(&DescribeManagedFleetRequest { capacity_provider: provider.to_owned() }).unwrap()
    }

    /// A provider's machines, each as the letter of its zone, its type and its phase.
    pub(crate) fn machines(&mut self, provider: &str) -> String {
        let mut lines = Vec::new();
        for machine in self.fleet(provider).machines {
            let zone = machine.availability_zone.trim_start_matches("eu-west-1");
            lines.push(format!("{zone} {} {}", machine.instance_type, machine.phase));
        }
        lines.sort();
        lines.join(", ")
    }

    /// The registered container instances.
    pub(crate) fn instances(&self) -> Vec<Arc<InstanceRow>> {
        self.world.state.all_instances().filter(|row| row.status != InstanceStatus::Inactive).cloned().collect()
    }

    /// The number of running tasks in a group, such as `service:web`.
    pub(crate) fn running(&self, group: &str) -> usize {
        self.world.state.all_tasks().filter(|task| task.is_running() && *task.group == *group).count()
    }
}
