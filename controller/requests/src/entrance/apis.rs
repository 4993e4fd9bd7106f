//! The APIs whose operations are variants of [`crate::Request`], together with those of a registry.

use drydock_kit::{Api, ExceptionName, Protocol, Registry};

use super::bounds;

/// ECS first: what has no target is counted and answered as if it were for it.
const OWN: [Api; 5] = [
    Api {
        invalid: ExceptionName::InvalidParameter,
        unsupported: ExceptionName::UnsupportedFeature,
        fault: "ServerException",
        ..Api::new("ECS", "ecs", &[Protocol::Json11], "ecs", "AmazonEC2ContainerServiceV20141113.")
    },
    Api {
        bounds: bounds::SSM,
        unsupported: ExceptionName::UnsupportedOperation,
        fault: "InternalServerError",
        ..Api::new("Systems Manager", "ssm", &[Protocol::Json11], "ssm", "AmazonSSM.")
    },
    Api {
        bounds: bounds::SECRETS_MANAGER,
        unsupported: ExceptionName::InvalidRequest,
        fault: "InternalServiceError",
        ..Api::new("Secrets Manager", "secretsmanager", &[Protocol::Json11], "secretsmanager", "secretsmanager.")
    },
    Api {
        bounds: bounds::LOGS,
        invalid: ExceptionName::InvalidParameter,
        unsupported: ExceptionName::InvalidOperation,
        fault: "ServiceUnavailableException",
        ..Api::new("CloudWatch Logs", "logs", &[Protocol::Json11], "logs", "Logs_20140328.")
    },
    Api::new("STS", "sts", &[Protocol::Query], "sts", ""),
];

/// All APIs, with ECS's first.
pub fn apis(registry: &Registry) -> impl Iterator<Item = Api> + use<> {
    OWN.into_iter().chain(registry.apis())
}
