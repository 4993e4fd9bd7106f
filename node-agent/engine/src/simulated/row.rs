//! One pretended container: its knobs and its moments. All else is computed from these and the time.

use drydock_model::arn::short_name;
use drydock_model::status::HealthStatus;
use drydock_proto::agent::{ContainerSample, TargetCheck};
use drydock_proto::ecs::{NetworkBinding, TransportProtocol};
use serde::{Deserialize, Serialize};

use crate::io::{Answer, Observation, ObservedState};
use crate::limits::Millis;
use crate::ports::{PortRange, fold_ranges};
use crate::simulated::knobs::Knobs;
use crate::target::accepted_codes;

/// A pretended container, as it is kept across restarts of the agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// Its id, which derives from task and name.
    pub runtime_id: String,
    /// Its task.
    pub task_arn: String,
    /// Its name in the task definition.
    pub container: String,
    /// Its image, by its digest where the controllers have pinned one.
    pub image: String,
    pub(crate) knobs: Knobs,
    /// Interval of its health check; `None` without one.
    pub(crate) health_interval_ms: Option<Millis>,
    /// How long its health check may fail from the start on until it is UNHEALTHY.
    #[serde(default)]
    pub(crate) health_patience_ms: Option<Millis>,
    /// Container port, host port, and whether they are UDP.
    pub(crate) ports: Vec<(u16, u16, bool)>,
    /// Those of them that were asked for as ranges: [`PortRange`] as text.
    #[serde(default)]
    pub(crate) ranges: Vec<String>,
    pub(crate) created_at: Millis,
    pub(crate) started_at: Option<Millis>,
    pub(crate) stop: Option<Stop>,
}

/// A stop that was asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Stop {
    pub(crate) at: Millis,
    pub(crate) timeout_ms: Millis,
}

/// How a row ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exit {
    /// By itself.
    Own(u8),
    /// It used too much memory.
    OutOfMemory,
    /// It obeyed SIGTERM.
    Stopped(u8),
    /// SIGKILL.
    Killed,
}

const HTTP_OK: u16 = 200;
/// What a gRPC server says to a method that it hasn't: load balancers take that for a good answer.
const GRPC_UNIMPLEMENTED: u16 = 12;
/// What SIGKILL leaves as exit code.
const KILLED: i32 = 137;

impl Exit {
    pub(crate) fn code(self) -> i32 {
        match self {
            Self::Own(code) | Self::Stopped(code) => i32::from(code),
            Self::OutOfMemory | Self::Killed => KILLED,
        }
    }
}

impl Row {
    /// When something was last done to it; a stop until it has ended.
    pub(crate) fn last_touched(&self) -> Millis {
        let ended = self.stop.and_then(|_| self.end()).map(|(at, _)| at);
        self.created_at.max(self.started_at.unwrap_or_default()).max(ended.unwrap_or_default())
    }

    /// The same, with all that was done to it so much earlier.
    pub(crate) fn earlier_by(&self, ms: Millis) -> Self {
        Self {
            created_at: self.created_at.saturating_sub(ms),
            started_at: self.started_at.map(|at| at.saturating_sub(ms)),
            stop: self.stop.map(|stop| Stop { at: stop.at.saturating_sub(ms), ..stop }),
            ..self.clone()
        }
    }

    /// When and how it ends, as far as that is settled.
    pub(crate) fn end(&self) -> Option<(Millis, Exit)> {
        let started = self.started_at?;
        let own = self.knobs.run_for_ms.map(|after| (started + after, Exit::Own(self.knobs.exit_code)));
        let killed = self.knobs.kill_after_ms.map(|after| (started + after, Exit::OutOfMemory));
        let stopped = self.stop.map(|stop| {
            if self.knobs.stop_ms <= stop.timeout_ms {
                (stop.at + self.knobs.stop_ms, Exit::Stopped(self.knobs.stop_exit_code))
            } else {
                (stop.at + stop.timeout_ms, Exit::Killed)
            }
        });
        own.into_iter().chain(killed).chain(stopped).min_by_key(|(at, _)| *at)
    }

    /// Moments at which it changes, settled so far.
    pub(crate) fn changes(&self) -> impl Iterator<Item = Millis> {
        let end = self.end().map(|(at, _)| at);
        let health = self.verdicts().into_iter().flatten().map(|(at, _)| at);
        health.filter(move |at| end.is_none_or(|end| *at < end)).chain(end)
    }

    /// What its health check says, and since when, in this order: that it never passed in time, that it passes, that it fails
    /// again.
    fn verdicts(&self) -> [Option<(Millis, HealthStatus)>; 3] {
        let Some((started, interval)) = self.started_at.zip(self.health_interval_ms) else { return [None; 3] };
        let fails = self.knobs.unhealthy_after_ms;
        let first = self.knobs.ready_after_ms.unwrap_or_default().max(1).next_multiple_of(interval.max(1));
        // One that fails by the first check that it is ready for has never passed, unless that is said.
        let passes = self.knobs.healthy_after_ms.or(fails.is_none_or(|at| at > first).then_some(first));
        let late = self.health_patience_ms.filter(|patience| passes.is_none_or(|at| at > *patience));
        let fails = fails.filter(|fails| passes.is_some_and(|at| at <= *fails));
        [(late, HealthStatus::Unhealthy), (passes, HealthStatus::Healthy), (fails, HealthStatus::Unhealthy)]
            .map(|(after, verdict)| after.map(|after| (started + after, verdict)))
    }

    fn health(&self, now: Millis) -> HealthStatus {
        let reached = self.verdicts().into_iter().flatten().take_while(|(at, _)| *at <= now);
        reached.last().map_or(HealthStatus::Unknown, |(_, verdict)| verdict)
    }

    /// What there is to see at a time.
    #[must_use]
    pub fn observe(&self, now: Millis) -> Observation {
        let end = self.end().filter(|(at, _)| *at <= now);
        let state = match (self.started_at, end) {
            (None, _) => ObservedState::Created,
            (Some(_), None) => ObservedState::Running,
            (Some(_), Some((_, exit))) => {
                let reason = match exit {
                    Exit::OutOfMemory => crate::OUT_OF_MEMORY.to_owned(),
                    _ => String::new(),
                };
                ObservedState::Exited { exit_code: Some(exit.code()), reason }
            }
        };
        let running = state == ObservedState::Running;
        Observation {
            runtime_id: self.runtime_id.clone(),
            health: if running { self.health(now) } else { HealthStatus::Unknown },
            health_output: String::new(),
            state,
            started_at: self.started_at,
            finished_at: end.map(|(at, _)| at),
            network_bindings: self.bindings(),
            image_digest: digest(&self.image, &self.knobs),
        }
    }

    /// The container's counters, while it runs.
    #[must_use]
    pub fn sample(&self, now: Millis) -> Option<ContainerSample> {
        let started_at = self.started_at.filter(|_| self.observe(now).state == ObservedState::Running)?;
        Some(ContainerSample {
            task_id: short_name(&self.task_arn).to_owned(),
            container: self.container.clone(),
            at: now,
            cpu_micros: now.saturating_sub(started_at).saturating_mul(u64::from(self.knobs.cpu) * 1_000) / 1_024,
            memory_bytes: u64::from(self.knobs.memory_mib) << 20,
            request_cpu_ms: self.knobs.http_cpu_ms,
        })
    }

    /// Where load balancers reach it: nobody listens, so this says what it would answer: `simulated:STATUS:DELAY_MS:BODY`.
    pub(crate) fn address(&self) -> String {
        let Knobs { http_status, http_delay_ms, http_body, .. } = &self.knobs;
        let own = || format!("{} in task {}\n", self.image, short_name(&self.task_arn));
        let body = http_body.clone().unwrap_or_else(own);
        format!("simulated:{http_status}:{http_delay_ms}:{body}")
    }

    /// What it says to the health check of a target group. Where it has times at which it becomes healthy or stops being so, they
    /// hold for this check, too.
    pub(crate) fn answer(&self, check: &TargetCheck, now: Millis) -> Answer {
        let reached =
            |after: Option<Millis>| after.zip(self.started_at).is_some_and(|(after, since)| now >= since + after);
        if self.knobs.http_delay_ms >= u64::from(check.timeout_s) * 1_000 {
            return Answer::TimedOut;
        }
        let ready = self.knobs.ready_after_ms.or(self.knobs.healthy_after_ms);
        let warms_up = ready.is_some() && !reached(ready);
        let runs = self.observe(now).state == ObservedState::Running;
        if !runs || warms_up || reached(self.knobs.unhealthy_after_ms) {
            return Answer::Failed;
        }
        if !matches!(check.protocol.as_str(), "HTTP" | "HTTPS") {
            return Answer::Connected;
        }
        // The rows of earlier releases have only `http_status` for that label.
        let other_status = Some(self.knobs.http_status).filter(|status| *status != HTTP_OK);
        match self.knobs.check_status.or(other_status) {
            Some(HTTP_OK) if check.protocol_version == "GRPC" => Answer::Status(GRPC_UNIMPLEMENTED),
            Some(status) => Answer::Status(status),
            // Nothing is known about the application, so any other status would be a false alarm.
            None => {
                accepted_codes(&check.matcher).next().map_or(Answer::Failed, |codes| Answer::Status(*codes.start()))
            }
        }
    }

    fn bindings(&self) -> Vec<NetworkBinding> {
        let binding = |(container, host, udp): &(u16, u16, bool)| NetworkBinding {
            bind_ip: Some("0.0.0.0".into()),
            container_port: Some(i32::from(*container)),
            host_port: Some(i32::from(*host)),
            protocol: Some(if *udp { TransportProtocol::Udp } else { TransportProtocol::Tcp }.into()),
            ..Default::default()
        };
        let ranges: Vec<PortRange> = self.ranges.iter().filter_map(|range| range.parse().ok()).collect();
        fold_ranges(self.ports.iter().map(binding).collect(), &ranges)
    }
}

/// The digest that an image names, or that its knobs give, or one that looks like one and follows from its name.
pub(crate) fn digest(image: &str, knobs: &Knobs) -> String {
    if let Some((_, digest)) = image.split_once('@') {
        return digest.to_owned();
    }
    let [low, high] = ["a", "b"].map(|half| crate::network::hash(&[image, half]));
    knobs.digest.clone().unwrap_or_else(|| format!("sha256:{high:032x}{low:032x}"))
}
