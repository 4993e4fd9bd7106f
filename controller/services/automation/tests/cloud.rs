//! A control plane in virtual time, with the leader's timers and metrics, and an instance whose tasks start and stop at once.

use std::collections::BTreeMap;

use drydock_automation::metrics::Metrics;
use drydock_kit::Query;
use drydock_leader::timers::Timers;
use drydock_model::resources::Available;
use drydock_model::status::{DesiredStatus, TaskStatus};
use drydock_proto::agent::ContainerSample;
use drydock_proto::edge::Traffic;
use drydock_proto::elasticloadbalancingv2::TargetHealthStateEnum as Health;
use drydock_proto::raft::{CustomMetrics, Measurements};
use drydock_state::{Command, Key, TaskKey};
use drydock_world::{World, elb, scope, text};
use serde_json::{Value, json};

pub(crate) const CLUSTER: &str = "arn:aws:ecs:eu-west-1:123456789012:cluster/default";
pub(crate) const QUEUE: &str = "arn:aws:sqs:eu-west-1:123456789012:inbox";
pub(crate) const TOPIC: &str = "arn:aws:sns:eu-west-1:123456789012:news";
pub(crate) const ROLE: &str = "arn:aws:iam::123456789012:role/any";
pub(crate) const NONE: [Value; 0] = [];

pub(crate) struct Cloud {
    pub(crate) world: World,
    pub(crate) metrics: Metrics,
    /// The work that the running tasks share, in percent of one task's reservation.
    pub(crate) cpu: u64,
    /// An edge reports this traffic three times a minute.
    pub(crate) traffic: Traffic,
    timers: Timers,
    cpu_micros: BTreeMap<TaskKey, u64>,
}

/// Adds or replaces fields.
pub(crate) fn with(mut request: Value, more: Value) -> Value {
    request.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    request.as_object_mut().unwrap().retain(|_, field| !field.is_null());
    request
}

pub(crate) fn time(text: &str) -> u64 {
    text.parse::<jiff::Timestamp>().unwrap().as_millisecond().try_into().unwrap()
}

/// Seeded texts that consist of the given pieces.
pub(crate) fn jumbles(pieces: &'static str, count: u128) -> impl Iterator<Item = String> {
    let pieces: Vec<_> = pieces.split('|').collect();
    (0..count).map(move |seed| {
        let [length, choices @ ..] = drydock_model::ids::hash(seed, 0).to_le_bytes().map(usize::from);
        choices[..=length % 6].iter().map(|choice| pieces[choice % pieces.len()]).collect()
    })
}

impl Cloud {
    /// Starts on Friday, 1 January 2027, with a queue that is subscribed to a topic.
    pub(crate) fn new() -> Self {
        let mut cloud = Self::at_schema(drydock_state::command::SCHEMA);
        cloud.done("sqs:CreateQueue", json!({ "QueueName": "inbox" }));
        cloud.done("sns:CreateTopic", json!({ "Name": "news" }));
        let raw = json!({ "RawMessageDelivery": "true" });
        cloud.done(
            "sns:Subscribe",
            json!({ "TopicArn": TOPIC, "Protocol": "sqs", "Endpoint": QUEUE, "Attributes": raw }),
        );
        cloud
    }

    pub(crate) fn at_schema(schema: u32) -> Self {
        let mut world =
            World::with(&[&drydock_automation::SERVICE, &drydock_messaging::SERVICE, &drydock_elb::SERVICE])
                .at_schema(schema);
        world.now = time("2027-01-01T00:00:00.500Z");
        let (metrics, cpu, traffic, timers, cpu_micros) = Default::default();
        let mut cloud = Self { world: elb::with_instance(world), metrics, cpu, traffic, timers, cpu_micros };
        let capabilities = [
            "ecs.capability.task-eni",
            "com.amazonaws.ecs.capability.docker-remote-api.1.18",
            "drydock.capability.load-balancing",
        ];
        cloud.world.join_with(
            "i",
            Available { cpu: 4_096, memory_mib: 8_192, ..Available::default() },
            "eu-west-1a",
            &capabilities,
        );
        cloud.restart();
        cloud
    }

    /// The controller loses its memory, and loads a snapshot.
    pub(crate) fn restart(&mut self) {
        (self.metrics, self.timers, self.world.state) =
            (Metrics::default(), Timers::default(), self.world.reimported());
        self.metrics.sample(&self.world.state, self.world.now);
    }

    #[track_caller]
    pub(crate) fn done(&mut self, operation: &str, request: Value) -> Value {
        drydock_world::done(&mut self.world, operation, request)
    }

    #[track_caller]
    pub(crate) fn refused(&mut self, operation: &str, request: Value, expected: &str) {
        drydock_world::refused(&mut self.world, operation, request, expected);
    }

    /// Calls one of CloudWatch's operations on metrics.
    pub(crate) fn metrics_call(&mut self, operation: &str, request: Value) -> Result<Value, String> {
        let (scope, at) = (scope(), self.world.now);
        let response =
            self.metrics.respond(&Query::at(&self.world.state, &scope, at), operation, request.as_object().unwrap());
        if operation == "PutMetricData" && response.is_ok() {
            let custom =
                Some(CustomMetrics { region: scope.region, account: scope.account, request: request.to_string() });
            self.metrics.take(&self.world.state, &Measurements { at, custom, ..Default::default() });
        }
        response.map(Value::from).map_err(|error| error.to_string())
    }

    pub(crate) fn put(&mut self, metric: &str, value: u32) {
        self.metrics_call(
            "PutMetricData",
            json!({ "Namespace": "app", "MetricData": [{ "MetricName": metric, "Value": value }] }),
        )
        .unwrap();
    }

    /// Gives the metric `m` one value in each minute.
    pub(crate) fn play(&mut self, values: &[u32]) {
        for value in values {
            self.put("m", *value);
            self.pass(1);
        }
    }

    /// Lets minutes pass.
    pub(crate) fn pass(&mut self, minutes: u64) {
        self.settle();
        for _ in 0..minutes * 3 {
            self.world.now += 15_000;
            let (state, at) = (&self.world.state, self.world.now);
            let running: Vec<_> = state.all_tasks().filter(|task| task.is_running()).map(|task| task.key).collect();
            let sample = |task: &TaskKey| {
                let used = self.cpu_micros.entry(*task).or_default();
                // A task reserves a sixteenth of a core, of which one percent is 12.5 ms in 20 s.
                *used += self.cpu * 12_500 / running.len() as u64;
                let (task_id, container) = (task.to_string(), "app".to_owned());
                ContainerSample {
                    task_id,
                    container,
                    at,
                    cpu_micros: *used,
                    memory_bytes: 16 << 20,
                    ..Default::default()
                }
            };
            let (containers, traffic) = (running.iter().map(sample).collect(), Some(self.traffic.clone()));
            self.metrics.take(state, &Measurements { at, containers, traffic, ..Default::default() });
            self.metrics.sample(state, at);
            self.world.now += 5_000;
            self.settle();
        }
    }

    /// Runs the timers, the reconciler and the instance until nothing changes.
    pub(crate) fn settle(&mut self) {
        let world = &mut self.world;
        for _ in 0..100 {
            let entries = world.log.len();
            world.run_timers_with(&mut self.timers, Some(&self.metrics));
            let dirty = world.state.all_services().map(|service| Key::Service(service.key)).collect();
            for command in drydock_reconcile::step(&world.state, &dirty, world.now, entries as u128, 100).commands() {
                world.apply(command);
            }
            for task in world.state.all_tasks().filter(|task| !task.is_stopped()).cloned().collect::<Vec<_>>() {
                let wanted = if task.desired_status == DesiredStatus::Stopped {
                    TaskStatus::Stopped
                } else {
                    TaskStatus::Running
                };
                let service = task.service.and_then(|owner| world.state.service(owner.service));
                match service.and_then(|service| service.document.load_balancers.first()).cloned() {
                    _ if task.last_status == wanted => {}
                    Some(balancer) if wanted == TaskStatus::Running => {
                        elb::tell(world, task.key, balancer.target_group_arn(), Health::Healthy, "")
                    }
                    _ => {
                        let report = world.report(task.key, wanted);
                        world.apply(Command::ReportStatuses(vec![report]));
                    }
                }
            }
            if world.log.len() == entries {
                return;
            }
        }
        panic!("the cluster never comes to rest")
    }

    /// Creates the service `web`, and waits for its deployment.
    pub(crate) fn start_service(&mut self, fields: Value) {
        elb::create(&mut self.world, "web", fields).unwrap();
        self.pass(1);
    }

    pub(crate) fn desired(&self) -> u32 {
        self.world.state.service(self.world.service("web")).unwrap().desired_count
    }

    /// Asserts that the explanation of the service's scaling has a text.
    #[track_caller]
    pub(crate) fn explains(&self, expected: &str) {
        let scope = scope();
        let query = Query { metrics: Some(&self.metrics), ..Query::at(&self.world.state, &scope, self.world.now) };
        let explanation = format!("{:#?}", drydock_automation::explain(&query, "service/default/web").unwrap());
        assert!(explanation.contains(expected), "{explanation}");
    }

    /// Takes all messages from the queue.
    pub(crate) fn messages(&mut self) -> Vec<Value> {
        self.settle();
        let next = || {
            let found =
                self.done("sqs:ReceiveMessage", json!({ "QueueUrl": "inbox", "MessageAttributeNames": ["All"] }));
            let message = found["Messages"].get(0)?.clone();
            self.done("sqs:DeleteMessage", json!({ "QueueUrl": "inbox", "ReceiptHandle": message["ReceiptHandle"] }));
            Some(message)
        };
        std::iter::from_fn(next).collect()
    }

    /// The same, as parsed bodies.
    pub(crate) fn inbox(&mut self) -> Vec<Value> {
        self.messages().iter().map(|message| serde_json::from_str(&text(message, "/Body")).unwrap()).collect()
    }

    /// The description of the newest task.
    pub(crate) fn newest_task(&mut self) -> Value {
        self.settle();
        let id = self.world.tasks.last().unwrap().to_string();
        self.done("ecs:DescribeTasks", json!({ "tasks": [id], "include": ["TAGS"] }))["tasks"][0].clone()
    }
}
