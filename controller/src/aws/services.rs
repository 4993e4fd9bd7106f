//! The AWS services that share this port. Each has a row here, and its operations in [`crate::request`]; what they have in common
//! (signatures, ids, protocols, errors, figures, the way to the leader) knows none of them. Texts and tables only.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use drydock_model::error::{AwsError, ExceptionName};
use drydock_protocols::{Model, NO_WIRE, Protocol, Sent};
use drydock_state::services::recorded::{has_no_effect, only_remembers};

use super::address::Operation;
use super::beyond::beyond;
use super::failure::Failure;
use super::{members, own, recorded};
use crate::request::{
    JsonError, Request, acm, codedeploy, ec2, elasticloadbalancingv2, iam, logs, resourcegroupstaggingapi as tagging,
    secretsmanager, ssm, sts,
};

/// Reads the request of an operation from its JSON; `None` where there is no such operation.
type Read = fn(&str, &[u8]) -> Option<Result<Request, JsonError>>;

/// One service.
#[derive(Debug)]
pub(super) struct Service {
    /// As people call it.
    title: &'static str,
    /// That of its protos.
    package: &'static str,
    /// What its clients speak, of all versions.
    protocols: &'static [Protocol],
    /// What `X-Amz-Target` begins with; empty where it has none.
    target: &'static str,
    /// Its name in credential scopes, and what its host's name begins with.
    pub(super) signing: &'static str,
    read: Read,
    /// How long its front door lets members be.
    bounds: &'static [members::Bounds],
    /// What an operation is counted as.
    name_of: fn(&str) -> Option<&'static str>,
    /// What it calls a member with a value that isn't one of its enum.
    invalid: ExceptionName,
    /// What it calls an operation that isn't here.
    unsupported: ExceptionName,
    /// What it calls a fault that isn't the client's.
    fault: &'static str,
}

/// Characters of an operation's name that an answer repeats.
const REPEATED_CHARS_MAX: usize = 128;

/// ECS first: what has no target is counted and answered as if it were for it.
static SERVICES: [Service; 31] = [
    Service {
        title: "ECS",
        package: "ecs",
        protocols: &[Protocol::Json11],
        target: "AmazonEC2ContainerServiceV20141113.",
        signing: "ecs",
        read: Request::from_json,
        bounds: &[],
        name_of: |operation| Request::name_of(operation).or_else(|| Some(beyond(operation)?.0)),
        invalid: ExceptionName::InvalidParameter,
        unsupported: ExceptionName::UnsupportedFeature,
        fault: "ServerException",
    },
    Service {
        title: "Systems Manager",
        package: "ssm",
        protocols: &[Protocol::Json11],
        target: "AmazonSSM.",
        signing: "ssm",
        read: |operation, body| Some(ssm::Request::from_json(operation, body)?.map(Request::Ssm)),
        bounds: members::SSM,
        name_of: ssm::Request::name_of,
        invalid: ExceptionName::Validation,
        unsupported: ExceptionName::UnsupportedOperation,
        fault: "InternalServerError",
    },
    Service {
        title: "Secrets Manager",
        package: "secretsmanager",
        protocols: &[Protocol::Json11],
        target: "secretsmanager.",
        signing: "secretsmanager",
        read: |operation, body| Some(secretsmanager::Request::from_json(operation, body)?.map(Request::SecretsManager)),
        bounds: members::SECRETS_MANAGER,
        name_of: secretsmanager::Request::name_of,
        invalid: ExceptionName::Validation,
        unsupported: ExceptionName::InvalidRequest,
        fault: "InternalServiceError",
    },
    Service {
        title: "CloudWatch Logs",
        package: "logs",
        protocols: &[Protocol::Json11],
        target: "Logs_20140328.",
        signing: "logs",
        read: |operation, body| Some(logs::Request::from_json(operation, body)?.map(Request::Logs)),
        bounds: members::LOGS,
        name_of: logs::Request::name_of,
        invalid: ExceptionName::InvalidParameter,
        unsupported: ExceptionName::InvalidOperation,
        fault: "ServiceUnavailableException",
    },
    Service {
        title: "STS",
        package: "sts",
        protocols: &[Protocol::Query],
        target: "",
        signing: "sts",
        read: |operation, body| Some(sts::Request::from_json(operation, body)?.map(Request::Sts)),
        bounds: &[],
        name_of: sts::Request::name_of,
        invalid: ExceptionName::Own("ValidationError"),
        unsupported: ExceptionName::Own("InvalidAction"),
        fault: "InternalFailure",
    },
    Service {
        title: "IAM",
        package: "iam",
        protocols: &[Protocol::Query],
        target: "",
        signing: "iam",
        read: |operation, body| Some(iam::Request::from_json(operation, body)?.map(Request::Iam)),
        bounds: &[],
        name_of: iam::Request::name_of,
        invalid: ExceptionName::Own("ValidationError"),
        unsupported: ExceptionName::Own("InvalidAction"),
        fault: "ServiceFailure",
    },
    Service {
        title: "EC2",
        package: "ec2",
        protocols: &[Protocol::Ec2],
        target: "",
        signing: "ec2",
        read: |operation, body| Some(ec2::Request::from_json(operation, body)?.map(Request::Ec2)),
        bounds: &[],
        name_of: ec2::Request::name_of,
        invalid: ExceptionName::Own("InvalidParameterValue"),
        unsupported: ExceptionName::Own("UnsupportedOperation"),
        fault: "InternalError",
    },
    Service {
        title: "Elastic Load Balancing",
        package: "elasticloadbalancingv2",
        protocols: &[Protocol::Query],
        target: "",
        signing: "elasticloadbalancing",
        read: |operation, body| {
            Some(elasticloadbalancingv2::Request::from_json(operation, body)?.map(Request::LoadBalancing))
        },
        bounds: &[],
        name_of: elasticloadbalancingv2::Request::name_of,
        invalid: ExceptionName::Own("ValidationError"),
        unsupported: ExceptionName::Own("InvalidAction"),
        fault: "InternalFailure",
    },
    Service {
        title: "the Resource Groups Tagging API",
        package: "resourcegroupstaggingapi",
        protocols: &[Protocol::Cbor, Protocol::Json11],
        target: "ResourceGroupsTaggingAPI_20170126.",
        signing: "tagging",
        read: |operation, body| Some(tagging::Request::from_json(operation, body)?.map(Request::Tagging)),
        bounds: members::TAGGING,
        name_of: tagging::Request::name_of,
        invalid: ExceptionName::InvalidParameter,
        unsupported: ExceptionName::InvalidParameter,
        fault: "InternalServiceException",
    },
    Service {
        title: "Certificate Manager",
        package: "acm",
        protocols: &[Protocol::Json11],
        target: "CertificateManager.",
        signing: "acm",
        read: |operation, body| Some(acm::Request::from_json(operation, body)?.map(Request::Acm)),
        bounds: &[],
        name_of: acm::Request::name_of,
        invalid: ExceptionName::Validation,
        unsupported: ExceptionName::Validation,
        fault: "InternalServiceException",
    },
    Service {
        title: "CodeDeploy",
        package: "codedeploy",
        protocols: &[Protocol::Cbor, Protocol::Json11],
        target: "CodeDeploy_20141006.",
        signing: "codedeploy",
        read: |operation, body| Some(codedeploy::Request::from_json(operation, body)?.map(Request::CodeDeploy)),
        bounds: &[],
        name_of: codedeploy::Request::name_of,
        invalid: ExceptionName::Validation,
        unsupported: ExceptionName::Own("InvalidInputException"),
        fault: "InternalFailure",
    },
    Service::recorded(
        "Application Auto Scaling",
        "application-autoscaling",
        &[Protocol::Json11],
        ("application-autoscaling", "AnyScaleFrontendService."),
        "ValidationException",
    ),
    Service::recorded("EC2 Auto Scaling", "autoscaling", &[Protocol::Query], ("autoscaling", ""), "ValidationError"),
    Service::recorded(
        "Cloud Map",
        "servicediscovery",
        &[Protocol::Cbor, Protocol::Json11],
        ("servicediscovery", "Route53AutoNaming_v20170314."),
        "InvalidInput",
    ),
    Service::recorded(
        "CloudWatch",
        "cloudwatch",
        &[Protocol::Cbor, Protocol::Json10, Protocol::Query],
        ("monitoring", "GraniteServiceVersion20100801."),
        "InvalidParameterValueException",
    ),
    Service::recorded("EventBridge", "events", &[Protocol::Json11], ("events", "AWSEvents."), "ValidationException"),
    Service::recorded(
        "SQS",
        "sqs",
        &[Protocol::Json10, Protocol::Query],
        ("sqs", "AmazonSQS."),
        "InvalidParameterValueException",
    ),
    Service::recorded("SNS", "sns", &[Protocol::Query], ("sns", ""), "InvalidParameterException"),
    Service::recorded("KMS", "kms", &[Protocol::Json11], ("kms", "TrentService."), "ValidationException"),
    Service::recorded(
        "ECR",
        "ecr",
        &[Protocol::Json11],
        ("ecr", "AmazonEC2ContainerRegistry_V20150921."),
        "InvalidParameterException",
    ),
    Service::recorded("ElastiCache", "elasticache", &[Protocol::Query], ("elasticache", ""), "InvalidParameterValue"),
    Service::recorded("Redshift", "redshift", &[Protocol::Query], ("redshift", ""), "InvalidParameterValue"),
    Service::recorded("RDS", "rds", &[Protocol::Query], ("rds", ""), "InvalidParameterValue"),
    Service::recorded(
        "DynamoDB",
        "dynamodb",
        &[Protocol::Json10],
        ("dynamodb", "DynamoDB_20120810."),
        "ValidationException",
    ),
    Service::recorded("S3", "s3", &[Protocol::RestXml], ("s3", ""), "InvalidArgument"),
    Service::recorded("Route 53", "route53", &[Protocol::RestXml], ("route53", ""), "InvalidInput"),
    Service::recorded("EFS", "efs", &[Protocol::RestJson], ("elasticfilesystem", ""), "BadRequest"),
    Service::recorded(
        "EventBridge Scheduler",
        "scheduler",
        &[Protocol::RestJson],
        ("scheduler", ""),
        "ValidationException",
    ),
    Service::recorded("WAF", "wafv2", &[Protocol::Json11], ("wafv2", "AWSWAF_20190729."), "ValidationException"),
    Service::recorded("CloudFront", "cloudfront", &[Protocol::RestXml], ("cloudfront", ""), "InvalidArgument"),
    Service::recorded(
        "CodeStar Connections",
        "codestar-connections",
        &[Protocol::Json10],
        ("codestar-connections", "CodeStar_connections_20191201."),
        "ValidationException",
    ),
];

/// What the wires of services are that don't speak JSON alone, by package.
static MODELS: LazyLock<BTreeMap<&'static str, Model<'static>>> = LazyLock::new(|| {
    let read = drydock_proto::WIRES.iter().filter_map(|(package, table)| Some((*package, Model::read(table).ok()?)));
    read.collect()
});

/// APIs that aren't here and sign as one that is: its name, their version, and what they are told.
const NAMESAKES: [(&str, &str, &str); 1] = [(
    "elasticloadbalancing",
    "2012-06-01",
    "There are no Classic Load Balancers here. Application and Network Load Balancers are those of `aws elbv2`.",
)];

/// ECS's.
pub(super) fn ecs() -> &'static Service {
    &SERVICES[0]
}

/// The services' names in credential scopes.
pub(super) fn names() -> impl Iterator<Item = &'static str> {
    SERVICES.iter().map(|service| service.signing)
}

/// The service that targets and paths call so.
pub(super) fn called(name: &str) -> Option<&'static Service> {
    SERVICES.iter().find(|service| service.target.strip_suffix('.') == Some(name))
}

/// The service that signs by this name.
pub(super) fn signed(name: &str) -> Option<&'static Service> {
    SERVICES.iter().find(|service| service.signing == name)
}

/// The service whose targets begin as this one does, and that speaks this protocol.
pub(super) fn find(target: &str, protocol: Protocol) -> Option<&'static Service> {
    let mut named = SERVICES.iter().filter(|service| !service.target.is_empty());
    named.find(|service| target.starts_with(service.target) && service.protocols.contains(&protocol))
}

/// The service that signs by this name, where it takes forms, and its dialect.
pub(super) fn of_forms(signing: &str) -> Option<(Protocol, &'static Service)> {
    let service = signed(signing)?;
    let dialect = service.protocols.iter().find(|protocol| matches!(protocol, Protocol::Query | Protocol::Ec2))?;
    Some((*dialect, service))
}

/// The service that signs by this name, where method and path say what it is asked, and its protocol.
pub(super) fn of_rest(signing: &str) -> Option<(Protocol, &'static Service)> {
    let service = signed(signing)?;
    let is_rest = |protocol: &&Protocol| matches!(protocol, Protocol::RestJson | Protocol::RestXml);
    Some((*service.protocols.iter().find(is_rest)?, service))
}

impl Service {
    /// One that is declared by a table. `names`: in credential scopes, and what its targets begin with. `invalid`: its
    /// exception for a request that isn't right.
    const fn recorded(
        title: &'static str,
        package: &'static str,
        protocols: &'static [Protocol],
        names: (&'static str, &'static str),
        invalid: &'static str,
    ) -> Self {
        let is_query = matches!(protocols, [Protocol::Query, ..]);
        let unsupported = if is_query { "InvalidAction" } else { "UnknownOperationException" };
        Self {
            title,
            package,
            protocols,
            target: names.1,
            signing: names.0,
            read: |_, _| None,
            bounds: &[],
            name_of: |_| None,
            invalid: ExceptionName::Own(invalid),
            unsupported: ExceptionName::Own(unsupported),
            fault: "InternalFailure",
        }
    }

    /// Whether all its resources are only remembered.
    pub(super) fn is_recorded(&self) -> bool {
        has_no_effect(self.package)
    }

    /// Whether those are that an operation is about.
    pub(super) fn only_remembers(&self, operation: &str) -> bool {
        only_remembers(self.package, operation)
    }

    /// Whether it is ECS itself.
    pub(super) fn is_ecs(&self) -> bool {
        self.signing == ecs().signing
    }

    /// What its wire is.
    pub(super) fn model(&self) -> &'static Model<'static> {
        MODELS.get(self.package).unwrap_or(&NO_WIRE)
    }

    /// The operation that a target of its own names.
    pub(super) fn operation_of<'a>(&self, target: &'a str) -> &'a str {
        target.strip_prefix(self.target).unwrap_or_default()
    }

    /// What an operation is counted as; `None` where there is no such operation.
    pub(super) fn name_of(&self, operation: &str) -> Option<&'static str> {
        (self.name_of)(operation).or_else(|| recorded::name_of(self.package, operation))
    }

    /// The request that was sent.
    ///
    /// # Errors
    /// There is no such operation, or what was sent isn't its request.
    pub(super) fn request(&self, protocol: Protocol, asked: &Operation, sent: &Sent<'_>) -> Result<Request, Failure> {
        let is_namesake =
            |(signing, version, _): &&(&str, &str, &str)| *signing == self.signing && *version == asked.version;
        if let Some((_, _, text)) = NAMESAKES.iter().find(is_namesake) {
            return Err(AwsError::new(self.unsupported, *text).into());
        }
        if self.name_of(&asked.name).is_none() {
            return Err(self.lacks(asked));
        }
        let document = protocol.read(self.model(), &asked.name, sent)?;
        if recorded::name_of(self.package, &asked.name).is_some() {
            let held = self.model().held(&asked.name, &document);
            let held = held.map_err(|misfit| Failure::misfit(misfit, self.invalid))?;
            return recorded::request(self.package, &asked.name, &held).ok_or_else(|| self.lacks(asked));
        }
        let request = (self.read)(&asked.name, &document).ok_or_else(|| self.lacks(asked))?;
        let request = request.map_err(|error| {
            let in_own_words = self.is_ecs().then(|| own::refusal(&asked.name, &error, &document)).flatten();
            in_own_words.map_or_else(|| Failure::malformed(&error, self.invalid), Failure::from)
        })?;
        own::check(&request)?;
        match members::wrong(&document, self.bounds) {
            Some(text) => Err(AwsError::new(self.invalid, text).into()),
            None => Ok(request),
        }
    }

    fn lacks(&self, asked: &Operation) -> Failure {
        if self.is_ecs() {
            return match beyond(&asked.name) {
                Some((name, what)) => {
                    AwsError::unsupported(format!("{name} isn't supported: Drydock has no part in {what}.")).into()
                }
                None => Failure::unknown_operation(),
            };
        }
        // No more than this of what a client may send.
        let shown = |text: &str| text.chars().take(REPEATED_CHARS_MAX).collect::<String>();
        let (name, version) = (shown(&asked.name), shown(&asked.version));
        let text = if self.signing == "sts" {
            format!("Could not find operation {name} for version {version}")
        } else {
            format!("{name} isn't supported: Drydock has a part of {} only.", self.title)
        };
        AwsError::new(self.unsupported, text).into()
    }

    /// A failure in its words.
    pub(super) fn words(&self, failure: Failure) -> Failure {
        // Systems Manager has no text for a parameter that isn't there.
        failure.with_fault(self.fault).without_text(ExceptionName::ParameterNotFound)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use drydock_protocols::{Protocol, Sent};

    use super::{MODELS, SERVICES};
    use crate::aws::address::Operation;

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
        assert_eq!(MODELS.len(), drydock_proto::WIRES.len(), "one can't be read");
        for service in &SERVICES {
            let is_json = |protocol: &Protocol| matches!(protocol, Protocol::Json10 | Protocol::Json11);
            let has_wire = MODELS.contains_key(service.package);
            let speaks_more = !service.protocols.iter().all(is_json);
            let has_table = drydock_state::services::recorded::operations(service.package).next().is_some();
            assert_eq!(has_wire, speaks_more || has_table, "{}", service.title);
        }
    }
}
