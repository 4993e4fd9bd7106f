//! How a command can fail: the text, the advice that goes with it, and the exit code that scripts may trust.

use drydock_model::error::ExceptionName;
use drydock_model::reasons::EcsRefusal;
use serde::de::DeserializeOwned;
use thiserror::Error;
use tonic::Code;

use crate::load::{LoadError, Rules, Source};

/// Exit code of a request that a controller, ECS's rules or the operating system refused.
pub const EXIT_REFUSED: u8 = 1;
/// Exit code of a command line or file that is wrong in itself; nothing was sent.
pub const EXIT_USAGE: u8 = 2;
/// Exit code where no controller could be reached, or none that may decide.
pub const EXIT_UNREACHABLE: u8 = 3;
/// Exit code where what was waited for failed or didn't come in time.
pub const EXIT_WAIT: u8 = 4;
/// Exit code of an agent or controller that can't come back as it is (the control plane doesn't want it any more, or its
/// disk lost what it held): starting it again won't help.
pub const EXIT_FOR_GOOD: u8 = 5;
/// Exit code of a controller that somebody removed from its cluster: it can't come back as it is either, and nothing is lost.
pub const EXIT_REMOVED: u8 = 6;
/// Exit code of a wait that somebody interrupted, as shells have it for whatever SIGINT ends.
pub const EXIT_INTERRUPTED: u8 = 130;

/// Why a command ends without success.
#[derive(Debug, Error)]
pub enum Failure {
    /// An ECS exception.
    #[error("{exception}{}", if message.is_empty() { String::new() } else { format!(": {message}") })]
    Ecs {
        /// ECS's name for it, such as `ClusterNotFoundException`.
        exception: String,
        /// ECS's text.
        message: String,
    },
    /// An ECS exception about a value of a file, with its place.
    #[error("{0}")]
    EcsInFile(String),
    /// A controller refused for a reason that ECS has no name for.
    #[error("refused ({code:?}): {message}")]
    Refused {
        /// gRPC's code.
        code: Code,
        /// The controller's text.
        message: String,
    },
    /// The answer lists failures beside what went well; they are printed already.
    #[error("{0}")]
    Partly(String),
    /// A thing that was named isn't there.
    #[error("there is no {} {name}", noun.replace('-', " "))]
    Missing {
        /// The noun of the command that lists such things.
        noun: String,
        /// Its name, and the cluster's.
        name: String,
    },
    /// A command was refused because what it names is in another cluster or region.
    #[error("{failure}")]
    Elsewhere {
        /// How it was refused.
        failure: Box<Failure>,
        /// Where the thing is.
        hint: String,
    },
    /// The command line is wrong.
    #[error("{0}")]
    Usage(String),
    /// The file is wrong.
    #[error(transparent)]
    File(#[from] LoadError),
    /// No endpoint took a connection.
    #[error("no controller can be reached at {endpoints}: {reason}")]
    Unreachable {
        /// What was tried.
        endpoints: String,
        /// The last error.
        reason: String,
    },
    /// Controllers answer, but none could carry the request out in time.
    #[error("no controller could take the request: {0}")]
    Unavailable(String),
    /// The connection broke after the request was sent, and sending it again could do it twice.
    #[error("no response arrived, and the request may or may not have been carried out: {0}")]
    Uncertain(String),
    /// AWS refused a call of the AWS CLI.
    #[error("{message}")]
    AwsRefused {
        /// AWS's name for the error.
        exception: String,
        /// The call, the exception and AWS's text.
        message: String,
    },
    /// The AWS CLI can't run, has no valid credentials, or got no response.
    #[error("{message}")]
    AwsUnavailable {
        /// The call and the CLI's text.
        message: String,
        /// What to do about it.
        hint: Option<&'static str>,
    },
    /// What was waited for failed or didn't come in time.
    #[error("{0}")]
    Wait(String),
    /// The operating system refused something.
    #[error("{doing}: {source}")]
    System {
        /// What was being done.
        doing: String,
        /// Why it failed.
        source: std::io::Error,
    },
    /// This agent or controller can't come back as it is.
    #[error("{0}")]
    ForGood(String),
    /// This controller can't come back as it is, for data that it had acknowledged are gone.
    #[error("{0}")]
    Lost(String),
    /// A controller was removed from its cluster.
    #[error("{0}")]
    Removed(String),
    /// Anything else, in words for people.
    #[error("{0}")]
    Other(String),
    /// A command in a container ended, and this process ends as it did, or somebody interrupted a wait: what there was to say is
    /// said.
    #[error("the command ended with exit code {0}")]
    Ended(u8),
    /// Whoever read the output went away: no error, but nothing more to do.
    #[error("the output was closed")]
    OutputClosed,
}

impl Failure {
    /// The same, with the place in the file where it is an exception about one of its values.
    #[must_use]
    pub fn placed<T: DeserializeOwned>(self, source: &Source, rules: Rules<T>) -> Self {
        match &self {
            Failure::Ecs { exception, message } => match source.blame(exception, message, rules) {
                Some(text) => Failure::EcsInFile(text),
                None => self,
            },
            _ => self,
        }
    }

    /// The same with a hint that says where the command's subject is, if a controller refused the command.
    #[must_use]
    pub fn elsewhere(self, hint: Option<String>) -> Self {
        match hint {
            Some(hint) if self.exit_code() == EXIT_REFUSED && !self.is_silent() => {
                Failure::Elsewhere { failure: Box::new(self), hint }
            }
            _ => self,
        }
    }

    /// Whether a controller or AWS responded with this exception.
    #[must_use]
    pub fn is_exception(&self, name: &str) -> bool {
        matches!(self, Failure::Ecs { exception, .. } | Failure::AwsRefused { exception, .. } if exception == name)
    }

    /// Whether the user lacks a permission.
    #[must_use]
    pub fn is_denial(&self) -> bool {
        match self {
            Failure::Ecs { exception, .. } => is_access_denied(exception),
            Failure::Refused { code, .. } => *code == Code::PermissionDenied,
            _ => false,
        }
    }

    /// An empty response in place of one that the user may not read.
    ///
    /// # Errors
    /// Any other failure.
    pub fn unless_denied<T: Default>(self) -> Result<T, Self> {
        if self.is_denial() { Ok(T::default()) } else { Err(self) }
    }

    /// A response lacks a part that its operation always returns.
    #[must_use]
    pub fn incomplete(part: &str) -> Self {
        Self::Other(format!("the controller's response has no {part}"))
    }

    /// An error of the operating system while `doing` something.
    pub fn system(doing: impl Into<String>) -> impl FnOnce(std::io::Error) -> Failure {
        let doing = doing.into();
        move |source| Failure::System { doing, source }
    }

    /// What the process ends with.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        match self {
            Failure::OutputClosed => 0,
            Failure::Ended(code) => *code,
            Failure::Usage(_) | Failure::File(_) => EXIT_USAGE,
            Failure::Unreachable { .. }
            | Failure::Unavailable(_)
            | Failure::Uncertain(_)
            | Failure::AwsUnavailable { .. } => EXIT_UNREACHABLE,
            Failure::Wait(_) => EXIT_WAIT,
            Failure::ForGood(_) | Failure::Lost(_) => EXIT_FOR_GOOD,
            Failure::Removed(_) => EXIT_REMOVED,
            Failure::Ecs { .. }
            | Failure::EcsInFile(_)
            | Failure::AwsRefused { .. }
            | Failure::Refused { .. }
            | Failure::Partly(_)
            | Failure::Missing { .. }
            | Failure::Elsewhere { .. }
            | Failure::System { .. }
            | Failure::Other(_) => EXIT_REFUSED,
        }
    }

    /// Whether there is nothing to say of it.
    #[must_use]
    pub fn is_silent(&self) -> bool {
        matches!(self, Failure::OutputClosed | Failure::Ended(_))
    }

    /// What to do next, where there is advice.
    #[must_use]
    pub fn hint(&self) -> Option<String> {
        let text = match self {
            Failure::Ecs { exception, message } => return advice(exception, message).map(str::to_owned),
            Failure::Elsewhere { hint, .. } => hint.as_str(),
            Failure::AwsUnavailable { hint, .. } => (*hint)?,
            Failure::AwsRefused { exception, .. } if is_access_denied(exception) => {
                "docs/guides/from-aws.md and saved-account.md have the IAM policies that these commands need"
            }
            Failure::Missing { noun, .. } => {
                let stopped = if noun == "task" { ", with --desired-status STOPPED the stopped ones" } else { "" };
                let elsewhere = if noun == "cluster" { "" } else { "; --cluster names another cluster" };
                return Some(format!("`drydock {noun} list` shows the existing ones{stopped}{elsewhere}"));
            }
            Failure::Unreachable { .. } => {
                "is a cluster running? `drydock up` starts one here; --endpoint or DRYDOCK_ENDPOINT names another"
            }
            Failure::Unavailable(_) => {
                "a majority of the controllers must run: see `drydock controller list`; reads work with --stale meanwhile. If the majority is \
                 permanently lost, `drydock controller recover` creates a new cluster from a surviving controller"
            }
            Failure::Lost(_) => {
                "no controller can be removed without a majority: `drydock controller recover` creates a new cluster from a controller \
                 that still has its folder, and `drydock controller restore` creates one from a backup. If you were putting \
                 folders back, stop all controllers, and put all folders back again"
            }
            Failure::Uncertain(_) => "check whether the request succeeded (with list or describe) before you retry",
            _ => return None,
        };
        Some(text.to_owned())
    }
}

/// Some of AWS's services leave `Exception` off the name.
fn is_access_denied(exception: &str) -> bool {
    ExceptionName::parse(exception) == Some(ExceptionName::AccessDenied)
}

fn advice(exception: &str, message: &str) -> Option<&'static str> {
    Some(match exception {
        "ClusterNotFoundException" => {
            "`drydock cluster list` shows the clusters; `drydock cluster create NAME` creates one"
        }
        "ServiceNotFoundException" => {
            "`drydock service list` shows the services of the cluster; --cluster names another"
        }
        "ServiceNotActiveException" => "the service was deleted; create it again with `drydock service create`",
        "ClusterContainsServicesException" => {
            "delete its services first: `drydock service list`, `drydock service delete NAME --force`"
        }
        "ClusterContainsTasksException" => "stop its tasks first: `drydock task list`, `drydock task stop TASK`",
        "ClusterContainsContainerInstancesException" => {
            "deregister its instances first: `drydock container-instance deregister INSTANCE --force`"
        }
        "ThrottlingException" => "the control plane is busy; try again in a moment",
        "ClientException" | "InvalidParameterException" => advice_for(EcsRefusal::of(message)?),
        _ => return None,
    })
}

const fn advice_for(refusal: EcsRefusal) -> &'static str {
    match refusal {
        EcsRefusal::InactiveDefinition => "register it again: `drydock task-definition register -f FILE`",
        EcsRefusal::NoDefinition => "`drydock task-definition list` shows them all",
        EcsRefusal::ServiceExists => "a service of this name exists; change it with `drydock service update`",
        EcsRefusal::InstanceInUse => "drain it first (`drydock container-instance drain`), or give --force",
        EcsRefusal::NotScaledDown => "scale it to 0 first, or delete it with --force",
        EcsRefusal::ServiceDraining => "wait until it is INACTIVE: `drydock service describe NAME`",
        EcsRefusal::SeveralContainers => "add --container NAME",
        EcsRefusal::NoNetworkConfiguration => "give --subnet with one of those that `drydock names show` lists",
        EcsRefusal::NoSubnet => "`drydock names show` lists the subnets",
        EcsRefusal::NoTask => "`drydock task list` shows the tasks; stopped ones with --desired-status STOPPED",
        EcsRefusal::ShortTaskId => {
            "no task has an id with this prefix: `drydock task list` shows the tasks; stopped ones with --desired-status STOPPED"
        }
        EcsRefusal::ShortInstanceId => {
            "no container instance has an id with this prefix: `drydock container-instance list` shows them"
        }
        EcsRefusal::ExecDisabled => {
            "only new tasks can have exec enabled: for a service use `drydock service update SERVICE --enable-execute-command \
             --force-new-deployment --wait`, otherwise `drydock task run --enable-execute-command`"
        }
        EcsRefusal::NoInstances => "add --launch-type FARGATE, or run `drydock agent`",
    }
}

#[cfg(test)]
mod tests {
    use super::Failure;

    #[test]
    fn codes_and_advice_go_with_the_kind() {
        let ecs =
            |exception: &str, message: &str| Failure::Ecs { exception: exception.into(), message: message.into() };
        let unreachable = || Failure::Unreachable { endpoints: "h:1".into(), reason: "refused".into() };
        let table = [
            (ecs("ClusterNotFoundException", "Cluster not found."), 1, Some("drydock cluster list")),
            (ecs("ClientException", "TaskDefinition not found."), 1, Some("task-definition list")),
            (ecs("ClientException", "Something else."), 1, None),
            (ecs("InvalidParameterException", "Invalid tag 'Found running tasks'."), 1, None),
            (ecs("InvalidParameterException", "Creation of task set was not idempotent."), 1, None),
            (
                ecs("InvalidParameterException", "Network Configuration must be provided when …"),
                1,
                Some("drydock names show"),
            ),
            (ecs("InvalidParameterException", "taskId length should be one of [32,36]"), 1, Some("drydock task list")),
            (
                ecs("InvalidParameterException", "Error retrieving subnet information for [a]"),
                1,
                Some("drydock names show"),
            ),
            (Failure::Missing { noun: "service".into(), name: "x".into() }, 1, Some("`drydock service list`")),
            (Failure::Usage("x".into()), 2, None),
            (unreachable(), 3, Some("drydock up")),
            (Failure::Uncertain("x".into()), 3, Some("before you retry")),
            (Failure::Wait("x".into()), 4, None),
            (Failure::OutputClosed, 0, None),
        ];
        for (failure, code, hint) in table {
            assert_eq!(failure.exit_code(), code, "{failure}");
            match hint {
                Some(part) => assert!(failure.hint().is_some_and(|hint| hint.contains(part)), "{failure}"),
                None => assert_eq!(failure.hint(), None, "{failure}"),
            }
        }
    }
}
