//! Scaling policies and alarms in a rehearsal. The director creates them, and reports the load as agents and edges would. The control
//! plane does everything else.

use std::collections::BTreeMap;

use drydock_automation::metrics::{SAMPLE_SECONDS, shortened};
use drydock_automation::proto::state::HistoryItem;
use drydock_proto::agent::ContainerSample;
use drydock_proto::edge::{Traffic, TrafficMetric};
use drydock_proto::raft::Measurements;
use drydock_requests::Request;
use drydock_simulator::machine::SERVICES;
use drydock_simulator::timers::SharedMetrics;
use drydock_simulator::{EPOCH_MS, Time, Watch, World, tables};
use drydock_state::row::ServiceRow;
use drydock_state::{Document as _, State, TaskKey};
use serde_json::{Map, Value, json};

use super::{Director, JOIN_MS_MAX, STEADY_MS_MAX};
use crate::check::Fault;
use crate::record::Kind;
use crate::scenario::{Scaling, Scenario};
use crate::script::Act;
use crate::units::Span;
use crate::users::{Pressure, part};
use crate::{CLUSTER, request_of, scope};

const SCALING: &str = "application-autoscaling";
/// The first Monday after the epoch: 18 January 2027, 00:00 UTC.
const MONDAY: Time = 64 * 3_600_000;
/// The metrics that follow the load.
const MODELLED: [&str; 6] = [
    "CPUUtilization",
    "RequestCount",
    "RequestCountPerTarget",
    "TargetResponseTime",
    "HTTPCode_Target_5XX_Count",
    "HTTPCode_ELB_5XX_Count",
];

pub(super) struct Monitoring {
    /// Absent if the scenario has neither scaling nor alarms.
    metrics: Option<SharedMetrics>,
    /// The processor time that each running task has used.
    cpu_micros: BTreeMap<TaskKey, u64>,
}

impl Monitoring {
    pub(super) fn of(scenario: &Scenario, world: &mut World<Watch>) -> Self {
        Self { metrics: scenario.is_monitored().then(|| world.run_timers()), cpu_micros: BTreeMap::new() }
    }
}

/// When a rehearsal begins, if its calendar matters.
fn start_time(scenario: &Scenario) -> Option<Time> {
    let has_actions = scenario
        .services
        .iter()
        .flat_map(|service| &service.scaling)
        .any(|scaling| !scaling.scheduled_actions.is_empty());
    has_actions.then(|| MONDAY + scenario.starts.unwrap_or_default().0)
}

/// When the world starts, so that everything is ready at the [`start_time`].
pub(super) fn preparation_time(scenario: &Scenario) -> Time {
    start_time(scenario).map_or(0, |start| start - STEADY_MS_MAX - 2 * JOIN_MS_MAX)
}

/// The load balancer and the target group in whose name a service's traffic is reported.
fn dimensions(service: &str) -> [String; 2] {
    [format!("app/{service}/0"), format!("targetgroup/{service}/0")]
}

/// Points the metrics in a request at the rehearsal's cluster and load balancer, and collects those that don't follow the load.
fn relocate(value: &mut Value, service: &str, unmodelled: &mut Vec<String>) {
    let [balancer, group] = dimensions(service);
    let memory = value["PredefinedMetricType"].as_str().filter(|kind| kind.contains("Memory"));
    unmodelled
        .extend(value["MetricName"].as_str().filter(|name| !MODELLED.contains(name)).or(memory).map(str::to_owned));
    match value["Name"].as_str().or(value["PredefinedMetricType"].as_str()) {
        Some("ClusterName") => value["Value"] = json!(CLUSTER),
        Some("LoadBalancer") => value["Value"] = json!(balancer),
        Some("TargetGroup") => value["Value"] = json!(group),
        Some("ALBRequestCountPerTarget") => value["ResourceLabel"] = json!(format!("{balancer}/{group}")),
        _ => {}
    }
    match value {
        Value::Object(fields) => fields.values_mut().for_each(|field| relocate(field, service, unmodelled)),
        Value::Array(items) => items.iter_mut().for_each(|item| relocate(item, service, unmodelled)),
        _ => {}
    }
}

impl Director<'_> {
    pub(super) fn wait_for_start(&mut self) {
        if let Some(start) = start_time(self.scenario) {
            self.world.run(start.saturating_sub(self.world.now));
        }
    }

    pub(super) fn start_monitoring(&mut self) -> Result<(), Fault> {
        if self.monitoring.metrics.is_none() {
            return Ok(());
        }
        self.measure();
        self.sample_metrics();
        for (at, service) in self.scenario.services.iter().enumerate() {
            let (name, path) =
                (request_of(service, self.materials).service_name.unwrap_or_default(), format!("services[{at}]"));
            let policies = service
                .scaling
                .as_ref()
                .map(|scaling| self.register_target(&name, &path, scaling))
                .transpose()?
                .unwrap_or_default();
            for (at, alarm) in service.alarms.iter().enumerate() {
                let (mut alarm, path) = (alarm.clone(), format!("{path}.alarms[{at}]"));
                let lists = alarm
                    .iter_mut()
                    .filter(|(field, _)| field.ends_with("Actions"))
                    .filter_map(|(_, list)| list.as_array_mut());
                for action in lists.flatten() {
                    let named = action.as_str().unwrap_or_default();
                    match named.rsplit(":policyName/").next().and_then(|name| policies.get(name)) {
                        Some(arn) => *action = arn.clone(),
                        None if named.starts_with("arn:") => {}
                        None => return Err(Fault::at(path, format!("the service has no policy {named}"))),
                    }
                }
                self.put("cloudwatch", "PutMetricAlarm", alarm.into(), &name, path)?;
            }
            if self.users.pressure(&name).is_none() && !(policies.is_empty() && service.alarms.is_empty()) {
                self.observer.tell(
                    Span(0),
                    Kind::Note,
                    None,
                    format!("{name} has no load, so its policies and alarms have no data"),
                );
            }
        }
        self.observe();
        Ok(())
    }

    /// Returns the ARNs of the target's policies by name.
    fn register_target(&mut self, name: &str, path: &str, scaling: &Scaling) -> Result<Map<String, Value>, Fault> {
        let for_service = |mut request: Value| {
            request["ServiceNamespace"] = json!("ecs");
            request["ScalableDimension"] = json!("ecs:service:DesiredCount");
            request["ResourceId"] = json!(format!("service/{CLUSTER}/{name}"));
            request
        };
        let target =
            json!({ "MinCapacity": scaling.min, "MaxCapacity": scaling.max, "SuspendedState": scaling.suspended });
        self.put(SCALING, "RegisterScalableTarget", for_service(target), name, format!("{path}.scaling"))?;
        for (at, action) in scaling.scheduled_actions.iter().enumerate() {
            self.put(
                SCALING,
                "PutScheduledAction",
                for_service(json!(action)),
                name,
                format!("{path}.scaling.scheduled_actions[{at}]"),
            )?;
        }
        let mut arns = Map::new();
        for (at, policy) in scaling.policies.iter().map(|policy| for_service(json!(policy))).enumerate() {
            let response =
                self.put(SCALING, "PutScalingPolicy", policy.clone(), name, format!("{path}.scaling.policies[{at}]"))?;
            arns.insert(policy["PolicyName"].as_str().unwrap_or_default().to_owned(), response["PolicyARN"].clone());
        }
        Ok(arns)
    }

    /// Makes a request for a service of the scenario, with the checks that a client's request gets.
    fn put(
        &mut self,
        package: &str,
        operation: &str,
        mut request: Value,
        service: &str,
        path: String,
    ) -> Result<Value, Fault> {
        let mut unmodelled = Vec::new();
        relocate(&mut request, service, &mut unmodelled);
        unmodelled.sort();
        unmodelled.dedup();
        for metric in unmodelled {
            self.observer.tell(
                Span(0),
                Kind::Note,
                None,
                format!("{path}: {metric} doesn't follow the load in a rehearsal"),
            );
        }
        let request = crate::check::request::checked(package, operation, &request, &path)?;
        let request = Request::by_name(&SERVICES, package, operation, &request).map_err(|error| error.to_string());
        let outcome =
            request.and_then(|request| self.carry_out_request(request)).map_err(|why| Fault::at(path, why))?;
        Ok(tables::response(&outcome).unwrap_or_default())
    }

    /// Plans an act for the next time at which this much of a sampling interval has passed, as a controller does.
    fn plan_at_percent(&mut self, percent: u64, act: Act) {
        let interval = shortened(&self.seen, SAMPLE_SECONDS) * 1_000;
        self.script
            .put(self.at().0 + interval - (self.world.now + interval - interval * percent / 100) % interval, act);
    }

    pub(super) fn sample_metrics(&mut self) {
        self.monitoring
            .metrics
            .iter()
            .for_each(|metrics| metrics.borrow_mut().sample(&self.seen, EPOCH_MS + self.world.now));
        self.plan_at_percent(75, Act::Sample);
    }

    /// Reports the interval that has just ended, and wakes the sleeping services that have load.
    pub(super) fn measure(&mut self) {
        self.plan_at_percent(0, Act::Measure);
        let (state, earlier) = (self.seen.clone(), std::mem::take(&mut self.monitoring.cpu_micros));
        let (seconds, now) = (shortened(&state, SAMPLE_SECONDS), EPOCH_MS + self.world.now);
        let (mut containers, mut metrics, mut wakes) = (Vec::new(), Vec::new(), Vec::new());
        for service in state.all_services() {
            let Some(pressure) = self.users.pressure(&service.name) else { continue };
            for task in state.live_tasks_of(service.key).filter(|task| task.is_running()) {
                let used = pressure
                    .utilization
                    .get(&task.key)
                    .map_or(0, |busy| busy * seconds * u64::from(task.launch.needs.cpu) / 1_024);
                let cpu_micros = earlier.get(&task.key).map_or(0, |before| before + used);
                self.monitoring.cpu_micros.insert(task.key, cpu_micros);
                containers.push(ContainerSample {
                    task_id: task.key.to_string(),
                    at: now,
                    cpu_micros,
                    ..Default::default()
                });
            }
            metrics.extend(traffic(service, &pressure, seconds));
            let mut groups = service
                .document
                .load_balancers
                .iter()
                .filter(|_| pressure.a_second.thousandths > 0 && service.desired_count == 0);
            wakes.extend(
                groups.find_map(|balancer| drydock_automation::wake_request(&state, balancer.target_group_arn())),
            );
        }
        let measurements =
            Measurements { at: now - 1, containers, traffic: Some(Traffic { metrics }), ..Default::default() };
        self.monitoring.metrics.iter().for_each(|metrics| metrics.borrow_mut().take(&state, &measurements));
        for (_, operation, request) in wakes {
            self.ask_in_play(None, None, tables::write(SCALING, operation, &request));
        }
    }

    /// Adds the activities and the changes of the scenario's own alarms that are new in a state to the timeline.
    pub(super) fn tell_of_scaling(&mut self, at: Span, state: &State) {
        let (earlier, documents) = (self.seen.all_documents(), state.all_documents());
        let added = documents
            .changed_since(&earlier)
            .filter(|key| *key.kind == *HistoryItem::KIND && self.seen.document_row(key).is_none());
        let items: Vec<Value> = added
            .filter_map(|key| serde_json::from_str(&state.document::<HistoryItem>(&scope(), &key.name)?.json).ok())
            .collect();
        for item in items.iter().rev() {
            let text = |name: &str| item[name].as_str().unwrap_or_default();
            if let Some((_, service)) =
                text("ResourceId").rsplit_once('/').filter(|_| item["NotScaledReasons"].is_null())
            {
                let cause = text("Cause")
                    .split_once(" triggered policy")
                    .map_or_else(|| text("Cause").to_owned(), |(_, name)| format!("policy{name}"));
                self.observer.tell(
                    at,
                    Kind::Scaling,
                    Some(service),
                    format!("{service}: {} ({cause})", text("Description").trim_end_matches('.')),
                );
            } else if text("HistoryItemType") == "StateUpdate" && !text("AlarmName").starts_with("TargetTracking-") {
                self.observer.tell(
                    at,
                    Kind::Scaling,
                    None,
                    format!("{}: {}", text("AlarmName"), text("HistorySummary")),
                );
            }
        }
    }
}

/// An edge's report of a service's traffic over so many seconds.
#[allow(clippy::float_arithmetic, reason = "metrics are floats, and division gives the same result on every machine")]
fn traffic(service: &ServiceRow, pressure: &Pressure, seconds: u64) -> Vec<TrafficMetric> {
    let [balancer, group] = dimensions(&service.name)
        .map(|name| format!("arn:aws:elasticloadbalancing:{}:{}:{name}", scope().region, scope().account));
    let requests = pressure.a_second.times(seconds);
    let all = [
        ("RequestCount", "", requests as f64, 1),
        ("RequestCount", &*group, requests as f64, 1),
        ("RequestCountPerTarget", &group, requests as f64 / pressure.utilization.len().max(1) as f64, 1),
        ("TargetResponseTime", &group, pressure.latency_ms as f64 / 1_000.0, requests),
        ("HTTPCode_Target_5XX_Count", &group, 1.0, part(requests, pressure.task_errors)),
        ("HTTPCode_ELB_5XX_Count", "", 1.0, part(requests, pressure.other_errors)),
    ];
    let metric = |(name, group, value, count): (&str, &str, f64, u64)| TrafficMetric {
        load_balancer_arn: balancer.clone(),
        target_group_arn: group.to_owned(),
        name: name.to_owned(),
        value,
        count,
    };
    all.map(metric).into()
}
