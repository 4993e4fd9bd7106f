//! The APIs that share this port: those of the controller's own operations, and those that services export. Everything that they have in
//! common (signatures, ids, protocols, errors, metrics, the way to the leader) names none of them.

use std::sync::LazyLock;

use drydock_kit::Api;
use drydock_kit::Origin::Gap;
use drydock_model::error::{AwsError, ExceptionName};
use drydock_protocols::{Model, NO_WIRE, Protocol, Sent};
use drydock_requests::Request;
use drydock_requests::entrance::{self, Audience};
use drydock_services::ALL;

use crate::address::Operation;
use crate::failure::Failure;
use crate::recorded;

/// One API.
#[derive(Debug)]
pub struct Service(Api);

impl std::ops::Deref for Service {
    type Target = Api;

    fn deref(&self) -> &Api {
        &self.0
    }
}

/// Characters of an operation's name that an answer repeats.
const REPEATED_CHARS_MAX: usize = 128;

static SERVICES: LazyLock<Vec<Service>> = LazyLock::new(|| entrance::apis(&ALL).map(Service).collect());

/// APIs that aren't here and sign as one that is: its name, their version, and what they are told.
const NAMESAKES: [(&str, &str, &str); 1] = [(
    "elasticloadbalancing",
    "2012-06-01",
    "There are no Classic Load Balancers here. Application and Network Load Balancers are those of `aws elbv2`.",
)];

/// ECS's.
pub fn ecs() -> &'static Service {
    &SERVICES[0]
}

/// The services' names in credential scopes.
pub fn names() -> impl Iterator<Item = &'static str> {
    SERVICES.iter().map(|service| service.signing)
}

/// The service that targets and paths call so.
pub(crate) fn called(name: &str) -> Option<&'static Service> {
    SERVICES.iter().find(|service| service.target.strip_suffix('.') == Some(name))
}

/// The service that signs by this name.
pub fn signed(name: &str) -> Option<&'static Service> {
    SERVICES.iter().find(|service| service.signing == name)
}

/// The service whose targets begin as this one does, and that speaks this protocol.
pub(crate) fn find(target: &str, protocol: Protocol) -> Option<&'static Service> {
    let mut named = SERVICES.iter().filter(|service| !service.target.is_empty());
    named.find(|service| target.starts_with(service.target) && service.protocols.contains(&protocol))
}

/// The service that signs by this name, where it takes forms, and its dialect.
pub(crate) fn of_forms(signing: &str) -> Option<(Protocol, &'static Service)> {
    let service = signed(signing)?;
    let dialect = service.protocols.iter().find(|protocol| matches!(protocol, Protocol::Query | Protocol::Ec2))?;
    Some((*dialect, service))
}

/// The service that signs by this name, where method and path say what it is asked, and its protocol.
pub(crate) fn of_rest(signing: &str, path: &str) -> Option<(Protocol, &'static Service)> {
    // Both of API Gateway's APIs sign by one name, and so do those of SES.
    let package = path.starts_with("/v2/").then(|| format!("{signing}v2"));
    let service = package
        .and_then(|package| SERVICES.iter().find(|service| service.package == package))
        .or_else(|| signed(signing))?;
    let is_rest = |protocol: &&Protocol| matches!(protocol, Protocol::RestJson | Protocol::RestXml);
    Some((*service.protocols.iter().find(is_rest)?, service))
}

impl Service {
    /// Whether all its resources are only remembered.
    pub fn is_recorded(&self) -> bool {
        ALL.table(self.package).is_some_and(|table| table.has_no_effect())
    }

    /// Whether those are that an operation is about.
    pub fn only_remembers(&self, operation: &str) -> bool {
        ALL.table(self.package).is_some_and(|table| table.only_records(operation))
    }

    /// Whether it is ECS itself.
    pub fn is_ecs(&self) -> bool {
        self.signing == ecs().signing
    }

    /// What its wire is.
    pub fn model(&self) -> &'static Model<'static> {
        ALL.model(self.package).unwrap_or(&NO_WIRE)
    }

    /// The operation that a target of its own names.
    pub(crate) fn operation_of<'a>(&self, target: &'a str) -> &'a str {
        target.strip_prefix(self.target).unwrap_or_default()
    }

    /// What an operation is counted as; `None` where there is no such operation.
    pub fn name_of(&self, operation: &str) -> Option<&'static str> {
        let typed = Request::named(&ALL, self.package, operation).map(|request| request.operation());
        typed.or_else(|| recorded::name_of(self.package, operation))
    }

    /// The request that was sent.
    ///
    /// # Errors
    /// There is no such operation, or what was sent isn't its request.
    pub fn request(&self, protocol: Protocol, asked: &Operation, sent: &Sent<'_>) -> Result<Request, Failure> {
        let is_namesake =
            |(signing, version, _): &&(&str, &str, &str)| *signing == self.signing && *version == asked.version;
        if let Some((_, _, text)) = NAMESAKES.iter().find(is_namesake) {
            return Err(AwsError::new(Gap, self.unsupported, *text).into());
        }
        if self.name_of(&asked.name).is_none() {
            return Err(self.lacks(asked));
        }
        let document = protocol.read(self.model(), &asked.name, sent)?;
        Ok(entrance::read(&ALL, Audience::Aws, self.package, &asked.name, &document)?)
    }

    fn lacks(&self, asked: &Operation) -> Failure {
        if self.is_ecs() {
            return Failure::unknown_operation();
        }
        // No more than this of what a client may send.
        let shown = |text: &str| text.chars().take(REPEATED_CHARS_MAX).collect::<String>();
        let (name, version) = (shown(&asked.name), shown(&asked.version));
        let text = if self.signing == "sts" {
            format!("Could not find operation {name} for version {version}")
        } else {
            format!("{name} isn't supported: Drydock implements only part of {}.", self.title)
        };
        AwsError::new(Gap, self.unsupported, text).into()
    }

    /// A failure in its words.
    pub fn words(&self, failure: Failure) -> Failure {
        let failure = if self.package == "secretsmanager" { failure.with_text_as("Message") } else { failure };
        // Systems Manager has no text for a missing parameter.
        failure.with_fault(self.fault).without_text(ExceptionName::ParameterNotFound)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use drydock_protocols::{Protocol, Sent};

    use super::{ALL, SERVICES};
    use crate::address::Operation;

    #[test]
    fn what_isn_t_built_is_refused_by_its_service() {
        let asked = Operation { name: "Invented".to_owned(), version: "1".to_owned() };
        for service in &SERVICES[1..] {
            let failure = service.request(service.protocols[0], &asked, &Sent::default()).unwrap_err();
            assert_eq!(failure.exception(), service.unsupported.as_str());
        }
    }

    #[test]
    fn whoever_speaks_more_than_json_has_a_wire() {
        assert!(ALL.wires().all(|(package, _)| ALL.model(package).is_some()), "one can't be read");
        for service in &*SERVICES {
            let is_json = |protocol: &Protocol| matches!(protocol, Protocol::Json10 | Protocol::Json11);
            let has_wire = ALL.model(service.package).is_some();
            let speaks_more = !service.protocols.iter().all(is_json);
            let has_table = ALL.table(service.package).is_some();
            assert_eq!(has_wire, speaks_more || has_table, "{}", service.title);
        }
    }
}
