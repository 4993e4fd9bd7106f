//! The `aws-sdk` integrations, which call any operation of a service. Only the leader runs this code.
//!
//! A write whose entry yields its response is an ordinary timer's call. Any other request is relayed: the leader makes it as a client
//! would, and the log carries only the response.

use drydock_kit::Origin::Aws;
use drydock_kit::proto::recorded::Answer;
use drydock_kit::resources::camel;
use drydock_kit::table::Audience;
use drydock_kit::{AwsError, Call, Model, Next, Registry, Scope, State, refused};
use prost::Message as _;
use serde_json::Value;

use crate::proto::state::WorkflowCall;
use crate::resource::{Action, Resource, unsupported};
use crate::{DATA_LIMIT, VALUE_BYTES_MAX};

/// The log's name for the write that does nothing but carry a relayed response.
pub(crate) const RESPONSE: &str = "/drydock.stepfunctions/Response";

/// Each service's name in errors, and its package. ARNs have that name in lower case.
const SERVICES: &[(&str, &str)] = &[
    ("Acm", "acm"),
    ("ApiGateway", "apigateway"),
    ("ApiGatewayV2", "apigatewayv2"),
    ("ApplicationAutoScaling", "application-autoscaling"),
    ("AutoScaling", "autoscaling"),
    ("CloudFormation", "cloudformation"),
    ("CloudWatch", "cloudwatch"),
    ("CloudWatchEvents", "events"),
    ("CloudWatchLogs", "logs"),
    ("CodeBuild", "codebuild"),
    ("CodeDeploy", "codedeploy"),
    ("CodePipeline", "codepipeline"),
    ("DynamoDb", "dynamodb"),
    ("Ec2", "ec2"),
    ("Ecr", "ecr"),
    ("Ecs", "ecs"),
    ("Efs", "efs"),
    ("ElastiCache", "elasticache"),
    ("ElasticLoadBalancingV2", "elasticloadbalancingv2"),
    ("EventBridge", "events"),
    ("Firehose", "firehose"),
    ("Iam", "iam"),
    ("Kinesis", "kinesis"),
    ("Kms", "kms"),
    ("Lambda", "lambda"),
    ("Rds", "rds"),
    ("ResourceGroupsTaggingApi", "resourcegroupstaggingapi"),
    ("Route53", "route53"),
    ("S3", "s3"),
    ("Scheduler", "scheduler"),
    ("SecretsManager", "secretsmanager"),
    ("ServiceDiscovery", "servicediscovery"),
    ("Sfn", "stepfunctions"),
    ("Sns", "sns"),
    ("Sqs", "sqs"),
    ("Ssm", "ssm"),
];
/// The packages that have operations outside the registry. An unknown operation of theirs shows only when it is called.
const BUILT_IN: [&str; 4] = ["ecs", "logs", "secretsmanager", "ssm"];
/// The packages whose writes yield their responses, and those of their writes that need the shell all the same.
const LOGGED: [&str; 9] =
    ["codebuild", "codepipeline", "dynamodb", "events", "firehose", "kinesis", "sns", "sqs", "stepfunctions"];
const NEED_SHELL: [&str; 3] = ["GetActivityTask", "ReceiveMessage", "StartSyncExecution"];
/// The operations that only the AWS port can serve.
const NEED_PORT: [&str; 3] = ["GetAuthorizationToken", "GetDownloadUrlForLayer", "UploadLayerPart"];
/// The AWS port takes part in many of S3's operations, so these are the only ones that a state can call.
const S3_OPERATIONS: &str = "DeleteObject DeleteObjectTagging GetObject GetObjectTagging HeadBucket HeadObject ListBuckets ListObjects ListObjectsV2 \
     ListObjectVersions PutObject PutObjectTagging";
/// In services without a model: the fields whose keys are the user's own, and the ends of the names of times.
const MAPS: [&str; 6] = ["VersionIdsToStages", "dockerLabels", "driverOpts", "labels", "options", "tags"];
const TIMES: [&str; 2] = ["At", "Date"];

/// The operation that an integration calls.
pub(crate) struct Target {
    pub(crate) title: &'static str,
    pub(crate) package: &'static str,
    pub(crate) operation: String,
}

impl Target {
    pub(crate) fn of(resource: &Resource<'_>) -> Option<Self> {
        let (service, action) =
            if resource.action == Action::Function { ("lambda", "invoke") } else { resource.names()? };
        let name = match service {
            "events" => "eventbridge",
            "states" => "sfn",
            other => other.trim_start_matches("aws-sdk:"),
        };
        let &(title, package) = SERVICES.iter().find(|(title, _)| title.to_ascii_lowercase() == name)?;
        let mut operation = action.split('.').next()?.to_owned();
        operation.get_mut(..1)?.make_ascii_uppercase();
        Some(Self { title, package, operation })
    }

    fn exists(&self, registry: &Registry) -> bool {
        if self.package == "s3" {
            return S3_OPERATIONS.split(' ').any(|known| known == self.operation);
        }
        let declared = registry.table(self.package).and_then(|table| table.operation(&self.operation));
        let exists = BUILT_IN.contains(&self.package)
            || declared.is_some_and(|operation| operation.audience == Audience::Aws)
            || registry.rpcs().any(|rpc| rpc.package == self.package && rpc.name == self.operation);
        exists && !NEED_PORT.contains(&self.operation.as_str())
    }

    fn is_logged(&self, registry: &Registry) -> bool {
        let declared = registry.table(self.package).and_then(|table| table.operation(&self.operation));
        LOGGED.contains(&self.package)
            && declared.is_some_and(|operation| operation.does.is_write())
            && !NEED_SHELL.contains(&self.operation.as_str())
    }

    /// A response as the state sees it.
    pub(crate) fn respelled(&self, state: &State, response: &Value) -> Value {
        let model = Registry::of(state).model(self.package);
        let by_model = model.and_then(|model| model.response_to_java(&self.operation, response));
        by_model.unwrap_or_else(|| respelled_by_names(response))
    }
}

fn respelled_by_names(value: &Value) -> Value {
    let field = |(name, value): (&String, &Value)| {
        let value = match Model::java_time(value) {
            Some(time) if TIMES.iter().any(|end| name.ends_with(end)) => time,
            _ if value.is_object() && MAPS.contains(&name.as_str()) => value.clone(),
            _ => respelled_by_names(value),
        };
        (Model::java_name(name), value)
    };
    match value {
        Value::Object(fields) => fields.iter().map(field).collect(),
        Value::Array(items) => items.iter().map(respelled_by_names).collect(),
        other => other.clone(),
    }
}

/// Why a state can't call its resource.
pub(crate) fn missing_feature(state: &State, resource: &Resource<'_>) -> Option<String> {
    let is_new = resource.action == Action::Plain || resource.action == Action::Invoke && resource.is_sdk();
    if !is_new {
        return None;
    }
    let exists = Target::of(resource).is_some_and(|target| target.exists(Registry::of(state)));
    (!exists).then(|| unsupported(resource.arn))
}

/// The call for the parameters of a plain action.
pub(crate) fn call(state: &State, resource: &Resource<'_>, mut parameters: Value) -> Next {
    // StartExecution has refused a state machine with an unknown service.
    let Some(Target { package, operation, .. }) = Target::of(resource) else { return Next::Idle };
    if !resource.is_sdk() {
        return Next::call(package, &operation, parameters);
    }
    // AWS writes an object's body as JSON, so even a string keeps its quotes.
    if let Some(body) = parameters.get_mut("Body").filter(|_| package == "s3") {
        *body = body.to_string().into();
    }
    let model = Registry::of(state).model(package);
    let request = match model.and_then(|model| model.request_from_java(&operation, &parameters)) {
        Some(request) => request,
        None if matches!(package, "codedeploy" | "ecs" | "logs") => camel(&parameters),
        None => parameters,
    };
    Next::call(package, &operation, request)
}

/// Whether the shell must carry out the call that has this name in the state.
#[must_use]
pub fn is_relayed(state: &State, scope: &Scope, name: &str) -> bool {
    let Some(call) = state.document::<WorkflowCall>(scope, name) else { return false };
    let resource = Resource::parse(&call.resource).ok().filter(|resource| resource.action == Action::Plain);
    resource.and_then(|resource| Target::of(&resource)).is_some_and(|target| !target.is_logged(Registry::of(state)))
}

/// The write that gives a relayed call its response.
///
/// # Errors
/// The response is too large.
pub fn relayed_response(response: &Value) -> Result<Call, AwsError> {
    let json = response.to_string();
    if json.len() > VALUE_BYTES_MAX {
        return Err(response_too_large());
    }
    Ok(Call { operation: RESPONSE.to_owned(), request: Answer { json }.encode_to_vec() })
}

/// The refusal that makes a state fail with `States.DataLimitExceeded`.
#[must_use]
pub fn response_too_large() -> AwsError {
    refused(Aws, DATA_LIMIT, "The response has more than 256 KiB.")
}
