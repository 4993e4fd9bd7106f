//! The reason of a task that has failed to start. It is a chain of clauses, from the step that has failed to the cause.

use super::StopReason;

/// The text from the start of each clause on.
fn clauses(text: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(text), |rest| rest.split_once(": ").map(|(_, next)| next))
}

/// What a task has lacked in order to start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields are names")]
pub enum Lack<'a> {
    /// A parameter of the Parameter Store.
    Parameter(&'a str),
    /// A secret.
    Secret(&'a str),
    /// A key in the JSON of a secret.
    SecretKey { secret: &'a str, key: &'a str },
    /// The log group of a container.
    LogGroup,
    /// The bucket of a file.
    Bucket,
    /// A container that another one depends on. `how` says what the container has failed to do.
    Dependency { container: &'a str, how: &'a str },
}

impl<'a> Lack<'a> {
    /// The cause in a `stoppedReason`.
    #[must_use]
    pub fn of(reason: &'a str) -> Option<Self> {
        clauses(reason).find_map(Self::of_clause)
    }

    fn of_clause(clause: &'a str) -> Option<Self> {
        let secret_in = |arn: &'a str| arn.split([':', ' ']).nth(6);
        if let Some(rest) = clause.strip_prefix("dependency ") {
            let (container, rest) = rest.split_once(" of container ")?;
            Some(Self::Dependency { container, how: rest.split_once(' ')?.1 })
        } else if let Some(rest) = clause.strip_prefix("ParameterNotFound: Parameter ") {
            Some(Self::Parameter(rest.split_once(" not found")?.0))
        } else if let Some(rest) = clause.strip_prefix("failed to fetch secret ") {
            secret_in(rest.split_once(" from secrets manager: ResourceNotFoundException")?.0).map(Self::Secret)
        } else if let Some(rest) =
            clause.strip_prefix("retrieved secret from Secrets Manager did not contain json key ")
        {
            let (key, arn) = rest.split_once(": ")?;
            Some(Self::SecretKey { secret: secret_in(arn)?, key })
        } else if clause.starts_with("The specified log group does not exist") {
            Some(Self::LogGroup)
        } else {
            clause.starts_with("NoSuchBucket:").then_some(Self::Bucket)
        }
    }
}

/// The step at which a task has failed to start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StartStep {
    /// Finding a free address in its subnet.
    Address,
    /// Pulling an image.
    Image,
    /// Setting up a log driver.
    Logging,
    /// Fetching secrets, parameters or a registry's credentials.
    Secrets,
}

impl StartStep {
    /// The step in a `stoppedReason`.
    #[must_use]
    pub fn of(reason: &str) -> Option<Self> {
        const STARTS: [(&str, StartStep); 6] = [
            ("InsufficientFreeAddressesInSubnet", StartStep::Address),
            ("failed to validate logger args", StartStep::Logging),
            ("failed to initialize logging driver", StartStep::Logging),
            ("failed to create Cloudwatch log ", StartStep::Logging),
            ("unable to pull secrets", StartStep::Secrets),
            ("unable to retrieve secret", StartStep::Secrets),
        ];
        if matches!(StopReason::of(reason), StopReason::CannotPull(_)) {
            return Some(Self::Image);
        }
        clauses(reason)
            .find_map(|clause| STARTS.iter().find(|(start, _)| clause.starts_with(start)))
            .map(|(_, step)| *step)
    }
}

/// What has stopped a call on behalf of a task or of another resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Barrier {
    /// IAM has denied the call.
    Denial,
    /// The connection couldn't be opened.
    NoConnection,
}

impl Barrier {
    /// The barrier in a reason, or in a sentence that quotes one.
    #[must_use]
    pub fn of(message: &str) -> Option<Self> {
        const DENIALS: [&str; 3] = ["not authorized", "unable to assume the", "access denied by server"];
        const CONNECTION_ERRORS: [&str; 6] = [
            "i/o timeout",
            "deadline exceeded",
            "connection issue",
            "no such host",
            "Client.Timeout exceeded",
            "EFS utils",
        ];
        let has_any = |phrases: &[&str]| phrases.iter().any(|phrase| message.contains(phrase));
        let is_exception = |word: &str| {
            let name = word.trim_matches(['(', ')', ':', ',', '.']);
            // Step Functions puts the service before the name of an exception.
            name == "AccessDenied" || name.ends_with("AccessDeniedException")
        };
        if has_any(&DENIALS) || message.split(' ').any(is_exception) {
            Some(Self::Denial)
        } else {
            has_any(&CONNECTION_ERRORS).then_some(Self::NoConnection)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Barrier, Lack, StartStep};

    #[test]
    fn a_failed_start_names_what_it_lacks() {
        let arn = "arn:aws:secretsmanager:us-east-1:000000000000:secret:prod/db";
        for (cause, lack) in [
            ("ParameterNotFound: Parameter /shop/key not found.".to_owned(), Some(Lack::Parameter("/shop/key"))),
            (
                format!("failed to fetch secret {arn} from secrets manager: ResourceNotFoundException: no"),
                Some(Lack::Secret("prod/db")),
            ),
            (format!("failed to fetch secret {arn} from secrets manager: AccessDeniedException: no"), None),
            (
                format!("retrieved secret from Secrets Manager did not contain json key token: {arn} (web)"),
                Some(Lack::SecretKey { secret: "prod/db", key: "token" }),
            ),
            ("The specified log group does not exist.".to_owned(), Some(Lack::LogGroup)),
            ("NoSuchBucket: files".to_owned(), Some(Lack::Bucket)),
            (
                "dependency db of container app wasn't HEALTHY".to_owned(),
                Some(Lack::Dependency { container: "db", how: "wasn't HEALTHY" }),
            ),
        ] {
            assert_eq!(Lack::of(&format!("ResourceInitializationError: {cause}")), lack);
        }
    }

    #[test]
    fn a_failed_start_names_its_step_and_its_barrier() {
        for (reason, step, barrier) in [
            ("CannotPullContainerError: dial tcp: i/o timeout", Some(StartStep::Image), Some(Barrier::NoConnection)),
            (
                "Error: failed to validate logger args: AccessDeniedException: no",
                Some(StartStep::Logging),
                Some(Barrier::Denial),
            ),
            (
                "Error: unable to pull secrets or registry auth: AccessDenied: no",
                Some(StartStep::Secrets),
                Some(Barrier::Denial),
            ),
            ("in subnet 'subnet-1': InsufficientFreeAddressesInSubnet", Some(StartStep::Address), None),
            ("failed to invoke EFS utils commands: access denied by server", None, Some(Barrier::Denial)),
        ] {
            assert_eq!((StartStep::of(reason), Barrier::of(reason)), (step, barrier), "{reason}");
        }
    }

    #[test]
    fn a_name_in_a_reason_changes_nothing() {
        for name in [
            "secret",
            "AccessDenied",
            "NoSuchBucket",
            "ParameterNotFound",
            "Client.Timeout",
            "InsufficientFreeAddressesInSubnet",
        ] {
            let reason = format!("CannotStartContainerError: exec: /app/{name}: no such file");
            assert_eq!((StartStep::of(&reason), Barrier::of(&reason), Lack::of(&reason)), (None, None, None), "{name}");
        }
    }
}
