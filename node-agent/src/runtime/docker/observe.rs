//! What Docker's inspection says, in the engine's words: pure.

use bollard::models::{ContainerInspectResponse, ContainerState, ContainerStateStatusEnum, HealthStatusEnum};
use drydock_engine::limits::Millis;
use drydock_engine::{Observation, ObservedState, PortRange, fold_ranges};
use drydock_model::status::HealthStatus;
use drydock_model::task_definition::HEALTH_CHECK_SAID;
use drydock_proto::ecs::{NetworkBinding, TransportProtocol};

use super::{LABEL_HOST_PORTS, LABEL_PORT_RANGES, forwards};

/// Characters of what a health check said: ECS's own bound of a container's reason.
const HEALTH_OUTPUT_CHARS_MAX: usize = 255;

pub(crate) fn observation(seen: &ContainerInspectResponse) -> Observation {
    let state = seen.state.clone().unwrap_or_default();
    let started_at = moment(state.started_at.as_deref());
    // Docker takes the start by its own clock once the start has returned, and the end from whoever saw the process
    // end: one that ends at once may have ended before it started. While it runs, the end is that of the run before.
    let ended = matches!(observed(&state), ObservedState::Exited { .. });
    let finished_at =
        moment(state.finished_at.as_deref()).map(|at| if ended { at.max(started_at.unwrap_or(at)) } else { at });
    Observation {
        runtime_id: seen.id.clone().unwrap_or_default(),
        started_at,
        finished_at,
        health: match state.health.as_ref().and_then(|health| health.status) {
            Some(HealthStatusEnum::HEALTHY) => HealthStatus::Healthy,
            Some(HealthStatusEnum::UNHEALTHY) => HealthStatus::Unhealthy,
            _ => HealthStatus::Unknown,
        },
        health_output: health_output(&state),
        state: observed(&state),
        network_bindings: bindings(seen),
        image_digest: String::new(),
    }
}

/// What the last failed health check said, on one line: `health check exited with 1: wget: can't connect …`.
fn health_output(state: &ContainerState) -> String {
    let unhealthy = state.health.as_ref().filter(|health| health.status == Some(HealthStatusEnum::UNHEALTHY));
    let mut log = unhealthy.and_then(|health| health.log.as_ref()).into_iter().flatten().rev();
    let Some(failed) = log.find(|one| one.exit_code != Some(0)) else { return String::new() };
    let code = failed.exit_code.map(|code| format!(" exited with {code}")).unwrap_or_default();
    let words: Vec<&str> = failed.output.as_deref().unwrap_or_default().split_whitespace().collect();
    let said = if words.is_empty() { String::new() } else { format!(": {}", words.join(" ")) };
    let text = format!("{HEALTH_CHECK_SAID}{code}{said}");
    text.chars().take(HEALTH_OUTPUT_CHARS_MAX).collect()
}

fn observed(state: &ContainerState) -> ObservedState {
    match state.status {
        Some(ContainerStateStatusEnum::CREATED) | None => ObservedState::Created,
        Some(
            ContainerStateStatusEnum::EXITED | ContainerStateStatusEnum::DEAD | ContainerStateStatusEnum::REMOVING,
        ) => {
            let error = state.error.clone().unwrap_or_default();
            // Also where a child was killed: as ECS's agent, whatever the first process made of it.
            let reason = if state.oom_killed == Some(true) { drydock_engine::OUT_OF_MEMORY.to_owned() } else { error };
            let exit_code = state.exit_code.and_then(|code| i32::try_from(code).ok());
            ObservedState::Exited { exit_code, reason }
        }
        Some(_) => ObservedState::Running,
    }
}

/// Docker's times; its zero, the year 1, is none.
fn moment(text: Option<&str>) -> Option<Millis> {
    let time: prost_types::Timestamp = text?.parse().ok()?;
    drydock_engine::millis(Some(&time))
}

/// Ports of the host that lead to a container. Those of a range are one binding.
fn bindings(seen: &ContainerInspectResponse) -> Vec<NetworkBinding> {
    let labels = seen.config.as_ref().and_then(|config| config.labels.as_ref());
    let ranges = labels.and_then(|labels| labels.get(LABEL_PORT_RANGES)).map(String::as_str).unwrap_or_default();
    let ranges: Vec<PortRange> = ranges.split(',').filter_map(|range| range.parse().ok()).collect();
    fold_ranges(single_bindings(seen), &ranges)
}

/// The same, port by port.
pub(crate) fn single_bindings(seen: &ContainerInspectResponse) -> Vec<NetworkBinding> {
    let labels = seen.config.as_ref().and_then(|config| config.labels.as_ref());
    let mut out: Vec<NetworkBinding> = Vec::new();
    if let Some(ports) = labels.and_then(|labels| labels.get(LABEL_HOST_PORTS)) {
        out.extend(ports.split(',').filter_map(|port| binding(port, "0.0.0.0", None)));
    }
    let forwarded = labels.and_then(|labels| labels.get(forwards::LABEL_FORWARDED)).map(String::as_str);
    for (port, at) in forwards::read(forwarded.unwrap_or_default()).filter(|(_, at)| at.is_ipv4()) {
        out.extend(binding(port, &at.ip().to_string(), Some(&at.port().to_string())));
    }
    let published = seen.network_settings.as_ref().and_then(|settings| settings.ports.as_ref());
    for (port, bindings) in published.into_iter().flatten() {
        for one in bindings.iter().flatten() {
            // Docker publishes on IPv6 beside IPv4; ECS shows the latter.
            let ip = one.host_ip.as_deref().filter(|ip| !ip.contains(':'));
            out.extend(ip.and_then(|ip| binding(port, ip, one.host_port.as_deref())));
        }
    }
    out.sort_by_key(|one| (one.container_port, one.protocol, one.host_port));
    out
}

/// `80/tcp` and where it is on the host; without a port of the host the same.
fn binding(port: &str, ip: &str, host_port: Option<&str>) -> Option<NetworkBinding> {
    let (port, protocol) = port.split_once('/')?;
    let protocol = if protocol == "udp" { TransportProtocol::Udp } else { TransportProtocol::Tcp };
    Some(NetworkBinding {
        bind_ip: Some(ip.to_owned()),
        container_port: Some(port.parse().ok()?),
        host_port: Some(host_port.unwrap_or(port).parse().ok()?),
        protocol: Some(protocol.into()),
        ..Default::default()
    })
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use drydock_engine::ObservedState;
    use serde_json::{Value, json};

    use super::observation;

    fn seen(state: &Value) -> ObservedState {
        observation(&serde_json::from_value(json!({"Id": "x", "State": state.clone()})).unwrap()).state
    }

    // rule: 2.1/reason-out-of-memory
    #[test]
    fn states() {
        let exited = |code, reason: &str| ObservedState::Exited { exit_code: Some(code), reason: reason.into() };
        for (state, expected) in [
            (json!({"Status": "created", "ExitCode": 127, "Error": "no such file"}), ObservedState::Created),
            (json!({"Status": "running"}), ObservedState::Running),
            (json!({"Status": "paused"}), ObservedState::Running),
            (json!({"Status": "exited", "ExitCode": 3}), exited(3, "")),
            (json!({"Status": "dead", "ExitCode": 1, "Error": "gone"}), exited(1, "gone")),
            (json!({"Status": "exited", "ExitCode": 137, "OOMKilled": false}), exited(137, "")),
            (
                json!({"Status": "exited", "ExitCode": 137, "OOMKilled": true}),
                exited(137, "OutOfMemoryError: Container killed due to memory usage"),
            ),
            (
                json!({"Status": "exited", "ExitCode": 1, "OOMKilled": true}),
                exited(1, "OutOfMemoryError: Container killed due to memory usage"),
            ),
            // A child was killed, and the program went on and did its work.
            (
                json!({"Status": "exited", "ExitCode": 0, "OOMKilled": true}),
                exited(0, "OutOfMemoryError: Container killed due to memory usage"),
            ),
        ] {
            assert_eq!(seen(&state), expected, "{state}");
        }
    }

    #[test]
    fn a_failed_health_check_says_why() {
        let said = |status: &str, log: Value| {
            let state = json!({"Status": "running", "Health": {"Status": status, "FailingStreak": 3, "Log": log}});
            observation(&serde_json::from_value(json!({"Id": "x", "State": state})).unwrap()).health_output
        };
        let log = json!([{"ExitCode": 0, "Output": "fine"}, {"ExitCode": 1, "Output": "wget: server returned\n error: 404\n"}]);
        assert_eq!(said("unhealthy", log.clone()), "health check exited with 1: wget: server returned error: 404");
        assert_eq!(said("unhealthy", json!([{"ExitCode": 7, "Output": ""}])), "health check exited with 7");
        assert_eq!(said("healthy", log), "");
        assert_eq!(said("unhealthy", json!([])), "");
        let long = said("unhealthy", json!([{"ExitCode": 1, "Output": "ä".repeat(4_096)}]));
        assert_eq!(long.chars().count(), 255);
    }

    /// Docker's own times of a container that ended at once, as they were seen.
    #[test]
    fn none_ends_before_it_starts() {
        let times = |status: &str, started: &str, finished: &str| {
            let state = json!({"Status": status, "ExitCode": 7, "StartedAt": started, "FinishedAt": finished});
            let seen = observation(&serde_json::from_value(json!({"Id": "x", "State": state})).unwrap());
            (seen.started_at.unwrap(), seen.finished_at.unwrap())
        };
        let (early, late) = ("2026-01-23T17:57:58.500Z", "2026-01-23T17:57:58.504Z");
        let (first, second) = (1_769_191_078_500, 1_769_191_078_504);
        assert_eq!(times("exited", early, late), (first, second));
        assert_eq!(times("exited", late, early), (second, second));
        assert_eq!(times("running", late, early), (second, first), "that was the run before");
    }

    #[test]
    fn times_and_ports() {
        let found = observation(
            &serde_json::from_value(json!({
                "Id": "x",
                "Config": {"Labels": {"drydock.host-ports": "53/udp"}},
                "State": {"Status": "running", "StartedAt": "2026-01-23T17:57:58.5Z", "FinishedAt": "0001-01-01T00:00:00Z"},
                "NetworkSettings": {"Ports": {"80/tcp": [
                    {"HostIp": "0.0.0.0", "HostPort": "32768"}, {"HostIp": "::", "HostPort": "32768"}], "81/tcp": null}}
            }))
            .unwrap(),
        );
        assert_eq!((found.started_at, found.finished_at), (Some(1_769_191_078_500), None));
        let ports: Vec<_> =
            found.network_bindings.iter().map(|one| (one.bind_ip(), one.container_port(), one.host_port())).collect();
        assert_eq!(ports, [("0.0.0.0", 53, 53), ("0.0.0.0", 80, 32_768)]);
    }
}
