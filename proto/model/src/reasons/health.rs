//! The results of health checks.

/// Why a target gets no requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TargetTrouble {
    /// The load balancer has no subnet in the target's zone.
    OtherZone,
    /// No listener forwards to the target group.
    Unused,
    /// The health check has got a status from 500 on.
    ServerError,
    /// The health check has got another status that the matcher doesn't have.
    WrongStatus,
    /// The health check has got no response, or nothing is known.
    NoResponse,
}

impl TargetTrouble {
    /// The kind of a description in DescribeTargetHealth.
    #[must_use]
    pub fn of(description: &str) -> Self {
        const PHRASES: [(&str, TargetTrouble); 4] = [
            ("Availability Zone that is not enabled", TargetTrouble::OtherZone),
            ("not configured to receive traffic", TargetTrouble::Unused),
            ("with these codes: [5", TargetTrouble::ServerError),
            ("with these codes", TargetTrouble::WrongStatus),
        ];
        PHRASES.iter().find(|(phrase, _)| description.contains(phrase)).map_or(Self::NoResponse, |(_, kind)| *kind)
    }
}

/// Whether the output of a container's health check says that the image lacks the check's program.
#[must_use]
pub fn lacks_program(output: &str) -> bool {
    ["exited with 127", ": not found", "executable file not found"].iter().any(|phrase| output.contains(phrase))
}

#[cfg(test)]
mod tests {
    use super::{TargetTrouble, lacks_program};

    #[test]
    fn a_failed_check_has_its_kind() {
        assert_eq!(TargetTrouble::of("Health checks failed with these codes: [503]"), TargetTrouble::ServerError);
        assert_eq!(TargetTrouble::of("Health checks failed with these codes: [405]"), TargetTrouble::WrongStatus);
        assert_eq!(TargetTrouble::of("Request timed out"), TargetTrouble::NoResponse);
        assert!(lacks_program("sh: curl: not found") && !lacks_program("HTTP 404 Not Found"));
    }
}
