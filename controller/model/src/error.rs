//! The exceptions that ECS and the services beside it answer with, by AWS's own names, with AWS's texts where they are known.

use std::fmt;

use serde_json::{Map, Value};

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

/// An exception of ECS, or of a service beside it: what a client gets instead of an answer. A value, not a failure of ours (ARCHITECTURE §2.4).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{name}: {message}")]
pub struct AwsError {
    /// Its name.
    pub name: ExceptionName,
    /// Its text; ECS's own where that is known.
    pub message: String,
    /// ARNs that `ConflictException` carries.
    pub resource_ids: Vec<String>,
    /// Its other fields.
    pub fields: ErrorFields,
}

/// The fields of an exception beside its name and message, such as the `Key` of S3's `NoSuchKey`. Only clients see them: they never enter
/// the state. They are boxed, because most errors have none.
pub type ErrorFields = Option<Box<Map<String, Value>>>;

impl AwsError {
    /// An exception with a text.
    #[must_use]
    pub fn new(name: ExceptionName, message: impl Into<String>) -> Self {
        Self { name, message: message.into(), resource_ids: Vec::new(), fields: None }
    }

    /// Adds a field.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.fields.get_or_insert_default().insert(name.to_owned(), value.into());
        self
    }

    /// `ClientException`: an action or a resource that the caller may not use as it did.
    #[must_use]
    pub fn client(message: impl Into<String>) -> Self {
        Self::new(ExceptionName::Client, message)
    }

    /// `InvalidParameterException`.
    #[must_use]
    pub fn invalid_parameter(message: impl Into<String>) -> Self {
        Self::new(ExceptionName::InvalidParameter, message)
    }

    /// `ClusterNotFoundException`, "Cluster not found.".
    #[must_use]
    pub fn cluster_not_found() -> Self {
        Self::new(ExceptionName::ClusterNotFound, "Cluster not found.")
    }

    /// `ClusterNotFoundException` of a cluster that was deleted.
    #[must_use]
    pub fn cluster_inactive() -> Self {
        Self::new(ExceptionName::ClusterNotFound, "The referenced cluster was inactive.")
    }

    /// `ClientException` of a revision that isn't there.
    #[must_use]
    pub fn no_definition() -> Self {
        Self::client("Unable to describe task definition.")
    }

    /// The same as agents are told it, for whom a cluster that isn't there is a `ClientException`.
    #[must_use]
    pub fn told_to_agents(self) -> Self {
        if self.name == ExceptionName::ClusterNotFound { Self { name: ExceptionName::Client, ..self } } else { self }
    }

    /// `ServiceNotFoundException`, "Service not found.".
    #[must_use]
    pub fn service_not_found() -> Self {
        Self::new(ExceptionName::ServiceNotFound, "Service not found.")
    }

    /// `ServiceNotActiveException`, "Service was not ACTIVE.".
    #[must_use]
    pub fn service_not_active() -> Self {
        Self::new(ExceptionName::ServiceNotActive, "Service was not ACTIVE.")
    }

    /// `TaskSetNotFoundException`.
    #[must_use]
    pub fn task_set_not_found() -> Self {
        Self::new(ExceptionName::TaskSetNotFound, "The specified task set was not found.")
    }

    /// `ValidationException`: what services beside ECS call a request that is wrong by itself.
    #[must_use]
    pub fn validation(message: impl Into<String>) -> Self {
        Self::new(ExceptionName::Validation, message)
    }

    /// `UnsupportedFeatureException`: what Drydock doesn't do (yet) and therefore refuses to store.
    #[must_use]
    pub fn unsupported(message: impl Into<String>) -> Self {
        Self::new(ExceptionName::UnsupportedFeature, message)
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
