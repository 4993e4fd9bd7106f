//! The exceptions that ECS and the services beside it answer with, by AWS's own names, with AWS's texts where they are known.

use std::fmt;

use serde_json::{Map, Value};

use crate::field::Field;

macro_rules! exceptions {
    ($($name:ident = $text:literal,)+) => {
        /// Name of an exception of ECS or of a service beside it (the `__type` of an AWS JSON 1.1 error).
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[allow(missing_docs, reason = "each variant is the name of AWS's exception")]
        pub enum ExceptionName {
            $($name,)+
            /// One of a service that names its own where it needs them, as AWS spells it: `InvalidVpcID.NotFound`.
            Own(&'static str),
        }

        impl ExceptionName {
            /// All that are listed here.
            pub const ALL: &'static [Self] = &[$(Self::$name,)+];

            /// As AWS spells it.
            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$name => $text,)+
                    Self::Own(text) => text,
                }
            }
        }
    };
}

exceptions! {
    // ECS's own, some of which the others have, too.
    AccessDenied = "AccessDeniedException",
    AttributeLimitExceeded = "AttributeLimitExceededException",
    Blocked = "BlockedException",
    Client = "ClientException",
    ClusterContainsCapacityProvider = "ClusterContainsCapacityProviderException",
    ClusterContainsContainerInstances = "ClusterContainsContainerInstancesException",
    ClusterContainsServices = "ClusterContainsServicesException",
    ClusterContainsTasks = "ClusterContainsTasksException",
    ClusterNotFound = "ClusterNotFoundException",
    Conflict = "ConflictException",
    InvalidParameter = "InvalidParameterException",
    LimitExceeded = "LimitExceededException",
    MissingVersion = "MissingVersionException",
    NamespaceNotFound = "NamespaceNotFoundException",
    NoUpdateAvailable = "NoUpdateAvailableException",
    PlatformTaskDefinitionIncompatibility = "PlatformTaskDefinitionIncompatibilityException",
    PlatformUnknown = "PlatformUnknownException",
    ResourceInUse = "ResourceInUseException",
    ResourceNotFound = "ResourceNotFoundException",
    Server = "ServerException",
    ServiceDeploymentNotFound = "ServiceDeploymentNotFoundException",
    ServiceNotActive = "ServiceNotActiveException",
    ServiceNotFound = "ServiceNotFoundException",
    TargetNotConnected = "TargetNotConnectedException",
    TargetNotFound = "TargetNotFoundException",
    TaskSetNotFound = "TaskSetNotFoundException",
    UnsupportedFeature = "UnsupportedFeatureException",
    UpdateInProgress = "UpdateInProgressException",
    // Of the services beside it.
    ResourceAlreadyExists = "ResourceAlreadyExistsException",
    TooManyTagsException = "TooManyTagsException",
    DecryptionFailure = "DecryptionFailure",
    EncryptionFailure = "EncryptionFailure",
    HierarchyLevelLimitExceeded = "HierarchyLevelLimitExceededException",
    InvalidAllowedPattern = "InvalidAllowedPatternException",
    InvalidFilterKey = "InvalidFilterKey",
    InvalidFilterOption = "InvalidFilterOption",
    InvalidFilterValue = "InvalidFilterValue",
    InvalidKeyId = "InvalidKeyId",
    InvalidNextToken = "InvalidNextToken",
    InvalidNextTokenException = "InvalidNextTokenException",
    InvalidOperation = "InvalidOperationException",
    InvalidRequest = "InvalidRequestException",
    InvalidResourceId = "InvalidResourceId",
    InvalidResourceType = "InvalidResourceType",
    ParameterAlreadyExists = "ParameterAlreadyExists",
    ParameterLimitExceeded = "ParameterLimitExceeded",
    ParameterNotFound = "ParameterNotFound",
    ParameterPatternMismatch = "ParameterPatternMismatchException",
    ParameterVersionNotFound = "ParameterVersionNotFound",
    ResourceExists = "ResourceExistsException",
    TooManyTags = "TooManyTagsError",
    UnsupportedOperation = "UnsupportedOperationException",
    Validation = "ValidationException",
}

impl ExceptionName {
    /// The exception of that name, with or without `Exception` at its end.
    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL
            .iter()
            .copied()
            .find(|known| known.as_str() == name || known.as_str().strip_suffix("Exception") == Some(name))
    }
}

impl fmt::Display for ExceptionName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.as_str())
    }
}

/// Whose refusal an error is. Programs decide by this, and never by the words of a message.
///
/// It never enters the state or a response, so it can be corrected without a schema. For the same reason, no write may depend on it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// One of AWS's rules or fixed quotas: every account would refuse the request.
    Aws,
    /// AWS's rule, applied to a fact that isn't part of the request.
    Given(Premise),
    /// AWS may accept the request. Drydock lacks the feature, has a limit of its own, or checks a list that AWS keeps extending.
    /// The rules of Drydock's own operations count as such limits.
    Gap,
    /// A quota that an account can raise.
    Quota,
    /// The condition of this machine or cluster, such as a fault, an overload or an unfinished upgrade.
    Machine,
    /// The resource with this id, name or ARN doesn't exist.
    Missing(Box<str>),
}

impl Origin {
    /// The resource doesn't exist.
    pub fn missing(id: &(impl fmt::Display + ?Sized)) -> Self {
        Self::Missing(id.to_string().into())
    }

    /// Reads the text by which an origin travels to another process. `None` if it is empty, or comes from a later release.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Some(match text.split_once(' ').unwrap_or((text, "")) {
            ("aws", "") => Self::Aws,
            ("gap", "") => Self::Gap,
            ("quota", "") => Self::Quota,
            ("machine", "") => Self::Machine,
            ("scope", "") => Self::Given(Premise::Scope),
            ("zones", "") => Self::Given(Premise::Zones),
            ("port", number) => Self::Given(Premise::Port(number.parse().ok()?)),
            ("resource", id) => Self::Given(Premise::Resource(id.into())),
            ("missing", id) => Self::Missing(id.into()),
            _ => return None,
        })
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Aws => formatter.write_str("aws"),
            Self::Gap => formatter.write_str("gap"),
            Self::Quota => formatter.write_str("quota"),
            Self::Machine => formatter.write_str("machine"),
            Self::Given(Premise::Scope) => formatter.write_str("scope"),
            Self::Given(Premise::Zones) => formatter.write_str("zones"),
            Self::Given(Premise::Port(number)) => write!(formatter, "port {number}"),
            Self::Given(Premise::Resource(id)) => write!(formatter, "resource {id}"),
            Self::Missing(id) => write!(formatter, "missing {id}"),
        }
    }
}

/// The header in which the AWS port gives the [`Origin`] of a refusal. Its value is percent-encoded.
pub const ORIGIN_HEADER: &str = "x-drydock-origin";

/// A fact that a refusal or a finding rests on. A check of templates may have had to assume it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Premise {
    /// The region, the account or the stack's name.
    Scope,
    /// The availability zones of subnets.
    Zones,
    /// The number of a port.
    Port(u32),
    /// The settings of the resource with this id.
    Resource(Box<str>),
}

/// An exception of ECS, or of a service beside it: what a client gets instead of an answer. A value, not a failure of ours (ARCHITECTURE §2.4).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{name}: {message}")]
pub struct AwsError {
    /// Whose refusal it is.
    pub origin: Origin,
    /// Its name.
    pub name: ExceptionName,
    /// Its text; ECS's own where that is known.
    pub message: String,
    /// ARNs that `ConflictException` carries.
    pub resource_ids: Box<[String]>,
    /// Its other fields.
    pub fields: ErrorFields,
    /// The request's field that it is about.
    pub field: Field,
}

/// The fields of an exception beside its name and message, such as the `Key` of S3's `NoSuchKey`. Only clients see them: they never enter
/// the state. They are boxed, because most errors have none.
pub type ErrorFields = Option<Box<Map<String, Value>>>;

impl AwsError {
    /// An exception with a text.
    #[must_use]
    pub fn new(origin: Origin, name: ExceptionName, message: impl Into<String>) -> Self {
        Self {
            origin,
            name,
            message: message.into(),
            resource_ids: Box::default(),
            fields: None,
            field: Field::default(),
        }
    }

    /// Adds a field.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.fields.get_or_insert_default().insert(name.to_owned(), value.into());
        self
    }

    /// `ClientException`: an action or a resource that the caller may not use as it did.
    #[must_use]
    pub fn client(origin: Origin, message: impl Into<String>) -> Self {
        Self::new(origin, ExceptionName::Client, message)
    }

    /// `InvalidParameterException`.
    #[must_use]
    pub fn invalid_parameter(origin: Origin, message: impl Into<String>) -> Self {
        Self::new(origin, ExceptionName::InvalidParameter, message)
    }

    /// `ClusterNotFoundException`, "Cluster not found.".
    #[must_use]
    pub fn cluster_not_found(cluster: &str) -> Self {
        Self::new(Origin::missing(cluster), ExceptionName::ClusterNotFound, "Cluster not found.")
    }

    /// `ClusterNotFoundException` of a cluster that was deleted.
    #[must_use]
    pub fn cluster_inactive(cluster: &str) -> Self {
        Self::new(Origin::missing(cluster), ExceptionName::ClusterNotFound, "The referenced cluster was inactive.")
    }

    /// `ClientException` of a revision that isn't there.
    #[must_use]
    pub fn no_definition(definition: &str) -> Self {
        Self::client(Origin::missing(definition), "Unable to describe task definition.")
    }

    /// The same as agents are told it, for whom a cluster that isn't there is a `ClientException`.
    #[must_use]
    pub fn told_to_agents(self) -> Self {
        if self.name == ExceptionName::ClusterNotFound { Self { name: ExceptionName::Client, ..self } } else { self }
    }

    /// `ServiceNotFoundException`, "Service not found.".
    #[must_use]
    pub fn service_not_found(service: &str) -> Self {
        Self::new(Origin::missing(service), ExceptionName::ServiceNotFound, "Service not found.")
    }

    /// `ServiceNotActiveException`, "Service was not ACTIVE.".
    #[must_use]
    pub fn service_not_active() -> Self {
        Self::new(Origin::Aws, ExceptionName::ServiceNotActive, "Service was not ACTIVE.")
    }

    /// `TaskSetNotFoundException`.
    #[must_use]
    pub fn task_set_not_found(task_set: &str) -> Self {
        Self::new(Origin::missing(task_set), ExceptionName::TaskSetNotFound, "The specified task set was not found.")
    }

    /// `ValidationException`: what services beside ECS call a request that is wrong by itself.
    #[must_use]
    pub fn validation(origin: Origin, message: impl Into<String>) -> Self {
        Self::new(origin, ExceptionName::Validation, message)
    }

    /// `UnsupportedFeatureException`: what Drydock doesn't do (yet) and therefore refuses to store.
    #[must_use]
    pub fn unsupported(message: impl Into<String>) -> Self {
        Self::new(Origin::Gap, ExceptionName::UnsupportedFeature, message)
    }
}

#[cfg(test)]
mod tests {
    use super::ExceptionName;

    #[test]
    fn every_name_is_found_again_and_is_listed_once() {
        for name in ExceptionName::ALL.iter().copied() {
            assert_eq!(ExceptionName::parse(name.as_str()), Some(name));
        }
        let mut sorted = ExceptionName::ALL.to_vec();
        sorted.sort();
        sorted.dedup();
        assert_eq!(sorted.len(), ExceptionName::ALL.len());
        assert_eq!(ExceptionName::parse("Nonsense"), None);
    }
}
