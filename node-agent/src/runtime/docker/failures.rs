//! What Docker's refusals are called by ECS's agent.

use drydock_engine::{FailureKind, RuntimeError};
use drydock_model::reasons::LocalCause;

use super::complaints;

/// What bollard's errors mean to the engine.
pub(crate) fn error(error: &bollard::errors::Error) -> RuntimeError {
    use bollard::errors::Error as Docker;
    let kind = match error {
        Docker::DockerResponseServerError { status_code: 404, .. } => FailureKind::NotFound,
        Docker::DockerResponseServerError { status_code: 502..=504, .. } => FailureKind::Unavailable,
        Docker::DockerResponseServerError { .. } | Docker::DockerStreamError { .. } => FailureKind::Failed,
        Docker::RequestTimeoutError
        | Docker::IOError { .. }
        | Docker::HyperResponseError { .. }
        | Docker::HyperLegacyError { .. }
        | Docker::SocketNotFoundError(_) => FailureKind::Unavailable,
        _ => FailureKind::Failed,
    };
    let message = match error {
        // As Docker's own client says it, and so ECS's reasons.
        Docker::DockerResponseServerError { message, .. } => format!("Error response from daemon: {message}"),
        Docker::DockerStreamError { error } => error.clone(),
        other => other.to_string(),
    };
    if let Some(remedy) = complaints::remedy(&message) {
        return of_machine(RuntimeError {
            kind,
            message: format!("{}. {remedy}", message.trim_end_matches(['.', '\n'])),
        });
    }
    let error = RuntimeError { kind, message };
    if error.kind == FailureKind::Unavailable { of_machine(error) } else { error }
}

/// Marks an error as one that the task wouldn't have on AWS.
pub(crate) fn of_machine(error: RuntimeError) -> RuntimeError {
    RuntimeError { message: LocalCause::Machine.mark(&error.message), ..error }
}

pub(crate) fn gone_is_fine<T>(result: Result<T, bollard::errors::Error>) -> Result<(), RuntimeError> {
    use bollard::errors::Error as Docker;
    match result {
        // 409: its removal is under way already.
        Ok(_) | Err(Docker::DockerResponseServerError { status_code: 404 | 409, .. }) => Ok(()),
        Err(error) => Err(self::error(&error)),
    }
}

pub(crate) fn failed(message: impl Into<String>) -> RuntimeError {
    RuntimeError { kind: FailureKind::Failed, message: message.into() }
}

pub(crate) fn initialization(message: impl Into<String>) -> RuntimeError {
    RuntimeError { kind: FailureKind::Named("ResourceInitializationError"), message: message.into() }
}

/// The agent can't prepare a task's files on this machine.
pub(crate) fn machine_fault(message: impl Into<String>) -> RuntimeError {
    of_machine(initialization(message))
}

#[cfg(test)]
mod tests {
    use bollard::errors::Error;

    use super::{LocalCause, error};

    #[test]
    fn the_engines_errors_are_marked_only_if_the_machine_has_caused_them() {
        let machines = [
            "mkdir /var/lib/docker/overlay2/1: no space left on device",
            "driver failed programming external connectivity: iptables failed: No chain/target/match by that name.",
            "error setting rlimits for ready process: error setting rlimit type 8: operation not permitted",
            "netavark: nftables error: nft did not return successfully while applying ruleset",
            "crun: controller `cpu` is not available",
            "potentially insufficient UIDs or GIDs available in user namespace",
            "Mounts denied: The path /srv is not shared from the host and is not known to Docker.",
            "could not select device driver \"\" with capabilities: [[gpu]]",
            "Bind for 127.0.0.1:80 failed: port is already allocated",
        ];
        let stacks = [
            "exec: \"iptables\": executable file not found in $PATH",
            "unable to find user app: no matching entries in passwd file",
            "container init was OOM-killed (memory limit too low?)",
            "exec: \"netavark: \": executable file not found in $PATH",
            "open /proc/self/fd: too many open files",
            "manifest unknown",
        ];
        let expectations = [(&machines[..], Some(LocalCause::Machine)), (&stacks[..], None)];
        for (messages, expected) in expectations {
            for message in messages {
                let refusal = Error::DockerResponseServerError { status_code: 500, message: (*message).to_owned() };
                assert_eq!(LocalCause::of(&error(&refusal).message), expected, "{message}");
            }
        }
        assert_eq!(LocalCause::of(&error(&Error::RequestTimeoutError).message), Some(LocalCause::Machine));
    }
}
