//! The metrics of ECS and Container Insights, from the agents' samples of containers.

use std::collections::BTreeMap;

use drydock_kit::{Millis, Scope, State};
use drydock_model::status::{InstanceStatus, ServiceStatus, TaskStatus};
use drydock_proto::agent::ContainerSample;
use drydock_proto::ecs::{ContainerDefinition, LaunchType};
use drydock_state::row::{ClusterRow, ServiceRow, TaskRow};

use super::store::{INSIGHTS, Point, Source, Store};
use super::{SAMPLE_SECONDS, shortened};

/// A container's latest sample counts for this long.
const SAMPLE_VALID_MS: Millis = 50_000;
/// Tasks whose samples are kept, and containers of each. Further samples are dropped.
const TASKS_MAX: usize = 200_000;
const CONTAINERS_MAX: usize = 16;
/// The two resources: their names in AWS/ECS and in Container Insights, and their unit.
const RESOURCES: [(&str, &str, &str); 2] = [("CPU", "Cpu", "None"), ("Memory", "Memory", "Megabytes")];

/// CPU units and MiB.
type Amounts = [f64; 2];

#[derive(Debug, Default)]
pub(super) struct Usage {
    tasks: BTreeMap<u128, Vec<Container>>,
    /// The requests of each target group in the current minute.
    requests: BTreeMap<String, u64>,
    /// The requests a second of each target group in the previous minute.
    rates: BTreeMap<String, f64>,
}

#[derive(Debug)]
struct Container {
    name: Box<str>,
    heard_at: Millis,
    /// The agent's time and the processor time of the latest four samples, which span a minute. The newest is last.
    cpu: [(Millis, u64); 4],
    memory_bytes: u64,
    request_cpu_ms: u64,
}

/// What a task or a container uses, and what it has reserved.
#[derive(Debug, Default, Clone, Copy)]
struct Load {
    used: Amounts,
    reserved: Amounts,
}

impl Load {
    fn percent(&self, resource: usize) -> Option<f64> {
        (self.reserved[resource] > 0.0).then(|| self.used[resource] * 100.0 / self.reserved[resource])
    }
}

impl Usage {
    pub(super) fn take(&mut self, samples: &[ContainerSample], now: Millis) {
        for sample in samples {
            let id = u128::from_str_radix(&sample.task_id, 16).ok();
            let Some(id) = id.filter(|id| self.tasks.len() < TASKS_MAX || self.tasks.contains_key(id)) else {
                continue;
            };
            let (containers, newest) = (self.tasks.entry(id).or_default(), (sample.at, sample.cpu_micros));
            let known =
                containers.iter().position(|one| *one.name == sample.container).map(|at| containers.swap_remove(at));
            let cpu = match known.map(|known| known.cpu) {
                Some([_, first, second, third]) if third.0 <= newest.0 && third.1 <= newest.1 => {
                    [first, second, third, newest]
                }
                // The container is new, or it or its agent has restarted.
                _ => [newest; 4],
            };
            if containers.len() < CONTAINERS_MAX {
                let ContainerSample { memory_bytes, request_cpu_ms, .. } = *sample;
                containers.reserve_exact(1);
                containers.push(Container {
                    name: sample.container.as_str().into(),
                    heard_at: now,
                    cpu,
                    memory_bytes,
                    request_cpu_ms,
                });
            }
        }
    }

    pub(super) fn count_requests(&mut self, group: &str, count: u64) {
        let total = self.requests.entry(group.to_owned()).or_default();
        *total = total.saturating_add(count);
    }

    /// Records the metrics that have a high resolution. If `minute` has the start of a minute, also records that minute's metrics.
    pub(super) fn sample(&mut self, store: &mut Store, state: &State, now: Millis, minute: Option<Millis>) {
        if minute.is_some() {
            self.tasks.retain(|_, containers| {
                containers.retain(|one| now < one.heard_at + SAMPLE_VALID_MS);
                !containers.is_empty()
            });
            let requests = std::mem::take(&mut self.requests).into_iter();
            self.rates = requests.map(|(group, count)| (group, count as f64 / shortened(state, 60) as f64)).collect();
        }
        for (id, scope) in state.scopes().filter_map(|scope| Some((state.scope_id(scope)?, scope))) {
            for cluster in state.clusters(id, None).filter(|cluster| cluster.is_listed()) {
                let mut sampler = Sampler { usage: self, store, state, scope, cluster };
                for service in state.services(cluster.id, None).filter(|row| row.status == ServiceStatus::Active) {
                    sampler.utilization(service, now, minute);
                    minute.into_iter().for_each(|at| sampler.service_counts(service, at));
                }
                minute.into_iter().for_each(|at| sampler.cluster(at));
            }
        }
    }

    /// What each container of a running task has used over the latest `intervals` between samples.
    fn containers<'a>(
        &'a self,
        state: &State,
        task: &TaskRow,
        intervals: usize,
    ) -> impl Iterator<Item = (&'a str, Amounts)> + use<'a> {
        let rate: f64 = task.targets.iter().filter_map(|target| self.rates.get(&*target.group)).sum();
        let peers =
            task.service.filter(|_| rate > 0.0).map_or(1, |owner| state.service_counts(owner.service).running.max(1));
        let limit =
            if task.launch.launch_type == LaunchType::Fargate { task.launch.needs.cpu.into() } else { f64::MAX };
        self.tasks.get(&task.key.id).filter(|_| task.is_running()).into_iter().flatten().filter_map(move |one| {
            let ((from, before), (to, after)) = (one.cpu[3 - intervals], one.cpu[3]);
            let millis_a_second =
                (after - before) as f64 / (to - from) as f64 + rate / f64::from(peers) * one.request_cpu_ms as f64;
            (from < to).then(|| {
                (&*one.name, [(millis_a_second * 1.024).min(limit), one.memory_bytes as f64 / f64::from(1 << 20)])
            })
        })
    }

    fn task(&self, state: &State, task: &TaskRow, intervals: usize) -> Option<Load> {
        let used = self.containers(state, task, intervals).map(|(_, used)| used).reduce(plus)?;
        Some(Load { used, reserved: [task.launch.needs.cpu, task.launch.needs.memory_mib].map(f64::from) })
    }
}

fn plus(one: Amounts, other: Amounts) -> Amounts {
    [one[0] + other[0], one[1] + other[1]]
}

/// Records the metrics of one cluster.
struct Sampler<'a> {
    usage: &'a Usage,
    store: &'a mut Store,
    state: &'a State,
    scope: &'a Scope,
    cluster: &'a ClusterRow,
}

impl Sampler<'_> {
    fn source(&self, namespace: &str, dimensions: &[(&str, &str)]) -> Source {
        Source::new(self.scope, namespace, &[&[("ClusterName", &*self.cluster.name)], dimensions].concat())
    }

    fn counts(&mut self, source: &Source, at: Millis, counts: &[(&str, f64)]) {
        counts.iter().for_each(|(name, count)| self.store.add(source, name, "Count", Point::single(at, *count)));
    }

    /// Each task is one sample, so Minimum and Maximum are those of the least and the most loaded task.
    fn utilization(&mut self, service: &ServiceRow, now: Millis, minute: Option<Millis>) {
        let monitoring = self.state.revision(service.target_key()).and_then(|row| row.document.monitoring.as_ref());
        for (resource, name) in ["CPUUtilization", "MemoryUtilization"].into_iter().enumerate() {
            let mut wishes = monitoring.into_iter().flat_map(|given| &given.metric_configurations);
            let is_fine =
                wishes.any(|one| one.resolution_seconds() == 20 && one.metric_names.iter().any(|known| known == name));
            let Some((at, intervals)) = is_fine.then_some((now, 1)).or(minute.map(|at| (at, 3))) else { continue };
            let loads =
                self.state.live_tasks_of(service.key).filter_map(|task| self.usage.task(self.state, task, intervals));
            let points = loads.filter_map(|load| {
                Some(Point::new(at, shortened(self.state, SAMPLE_SECONDS), load.percent(resource)?, 1.0))
            });
            if let Some(point) = points.reduce(Point::merged) {
                self.store.add(&self.source("AWS/ECS", &[("ServiceName", &service.name)]), name, "Percent", point);
            }
        }
    }

    fn service_counts(&mut self, service: &ServiceRow, at: Millis) {
        let (counts, named) = (self.state.service_counts(service.key), [("ServiceName", &*service.name)]);
        if service.desired_count == 0 && counts.running == 0 {
            return;
        }
        let is_live = |status| (TaskStatus::Activating..=TaskStatus::Deactivating).contains(status);
        let live = self.state.live_tasks_of(service.key).filter(|task| is_live(&task.last_status)).count();
        self.counts(&self.source("AWS/ECS", &named), at, &[("LiveTaskCount", live as f64)]);
        if self.cluster.has_insights() {
            let counts = [
                ("RunningTaskCount", counts.running.into()),
                ("PendingTaskCount", counts.pending.into()),
                ("DesiredTaskCount", service.desired_count.into()),
                ("DeploymentCount", self.state.shown_deployments(service).len() as f64),
                ("TaskSetCount", self.state.task_sets(service.key).count() as f64),
            ];
            self.counts(&self.source(INSIGHTS, &named), at, &counts);
        }
    }

    fn cluster(&mut self, at: Millis) {
        let (state, mut capacity, mut load) = (self.state, Amounts::default(), Load::default());
        let instances = state
            .instances(self.cluster.id)
            .filter(|row| matches!(row.status, InstanceStatus::Active | InstanceStatus::Draining));
        for instance in instances.filter(|row| row.info.serves != drydock_model::capacity::Serves::Fargate) {
            capacity = plus(capacity, [instance.registered.cpu, instance.registered.memory_mib].map(f64::from));
            for task in state.live_tasks_on(instance.key).filter(|task| task.launch.launch_type != LaunchType::Fargate)
            {
                load.used = plus(load.used, self.usage.task(state, task, 3).unwrap_or_default().used);
                load.reserved =
                    plus(load.reserved, [task.launch.needs.cpu, task.launch.needs.memory_mib].map(f64::from));
            }
        }
        for (resource, (name, ..)) in RESOURCES.into_iter().enumerate() {
            for (suffix, used) in [("Utilization", load.used), ("Reservation", load.reserved)] {
                if let Some(percent) = (Load { used, reserved: capacity }).percent(resource) {
                    self.store.add(
                        &self.source("AWS/ECS", &[]),
                        &format!("{name}{suffix}"),
                        "Percent",
                        Point::single(at, percent),
                    );
                }
            }
        }
        if self.cluster.has_insights() {
            let counts = state.cluster_counts(self.cluster.id);
            let counts = [
                ("TaskCount", counts.tasks.running.into()),
                ("ServiceCount", counts.active_services.into()),
                ("ContainerInstanceCount", counts.registered_instances.into()),
            ];
            self.counts(&self.source(INSIGHTS, &[]), at, &counts);
            state.tasks(self.cluster.id).for_each(|task| self.insights(task, at));
        }
    }

    fn insights(&mut self, task: &TaskRow, at: Millis) {
        let (state, id) = (self.state, task.key.to_string());
        let Some((load, definition)) = self.usage.task(state, task, 3).zip(state.definition(&task.definition)) else {
            return;
        };
        let is_enhanced = self.cluster.document.settings.iter().any(|setting| setting.value() == "enhanced");
        let family = ("TaskDefinitionFamily", definition.document.family());
        let service =
            task.service.and_then(|owner| state.service(owner.service)).map(|row| ("ServiceName", &*row.name));
        let mut sets = vec![vec![], vec![family]];
        sets.extend(service.map(|service| vec![service]));
        sets.extend(is_enhanced.then(|| vec![service.unwrap_or(family), ("TaskId", &id)]));
        for dimensions in &sets {
            self.load(dimensions, at, load, "", is_enhanced.then_some("Task"));
        }
        for (name, used) in self.usage.containers(state, task, 3).filter(|_| is_enhanced) {
            let own = definition.document.container_definitions.iter().find(|container| container.name() == name);
            let load = Load { used, reserved: own.map_or(load.reserved, |own| reservation(own, load.reserved)) };
            for dimensions in &sets[1..] {
                self.load(
                    &[dimensions, &[("ContainerName", name)][..]].concat(),
                    at,
                    load,
                    "Container",
                    Some("Container"),
                );
            }
        }
    }

    fn load(
        &mut self,
        dimensions: &[(&str, &str)],
        at: Millis,
        load: Load,
        prefix: &str,
        percent_prefix: Option<&str>,
    ) {
        let source = self.source(INSIGHTS, dimensions);
        for (resource, (_, name, unit)) in RESOURCES.into_iter().enumerate() {
            self.store.add(&source, &[prefix, name, "Utilized"].concat(), unit, Point::single(at, load.used[resource]));
            self.store.add(
                &source,
                &[prefix, name, "Reserved"].concat(),
                unit,
                Point::single(at, load.reserved[resource]),
            );
            if let Some((prefix, percent)) = percent_prefix.zip(load.percent(resource)) {
                self.store.add(&source, &[prefix, name, "Utilization"].concat(), "Percent", Point::single(at, percent));
            }
        }
    }
}

/// A container's own reservation, or else that of its task.
fn reservation(container: &ContainerDefinition, of_task: Amounts) -> Amounts {
    let own = [container.cpu, container.memory_reservation.or(container.memory)];
    [0, 1].map(|resource| own[resource].filter(|amount| *amount > 0).map_or(of_task[resource], f64::from))
}
