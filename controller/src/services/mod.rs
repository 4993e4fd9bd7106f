//! The impure part of each service beside ECS: keys, blobs, long polls, calls to agents and to the outside. Each service has one folder,
//! owns its data, implements [`Hooks`], and reaches the controller only through [`Host`].

pub(crate) mod apigateway;
mod cloudformation;
pub(crate) mod cloudwatch;
mod codedeploy;
mod codepipeline;
mod databases;
pub(crate) mod dynamodb;
mod ec2;
pub(crate) mod elb;
pub(crate) mod holds;
mod hooks;
mod host;
pub(crate) mod http;
mod kms;
pub(crate) mod lambda;
pub(crate) mod logs;
mod messaging;
pub(crate) mod outbox;
mod parameters;
pub(crate) mod parts;
pub(crate) mod restrictions;
mod secrets;
mod stepfunctions;
pub(crate) mod storage;
mod streams;
pub(crate) mod sts;
mod tagging;
pub(crate) mod traces;

use drydock_requests::Request;
pub(crate) use hooks::{Client, Draft, Hooks, Lane, Link, LinkResponse};
pub(crate) use host::Host;

/// One controller's services, as far as they have data.
#[derive(Default)]
pub(crate) struct Services {
    pub(crate) cloudwatch: cloudwatch::CloudWatch,
    pub(crate) certificates: elb::Certificates,
    pub(crate) functions: lambda::Functions,
    pub(crate) traces: traces::Traces,
    pub(crate) like_aws: crate::like_aws::LikeAws,
    holds: holds::Waiters,
    logs: logs::Logs,
    dynamodb: dynamodb::DynamoDb,
    kms: kms::Kms,
    messaging: messaging::Messaging,
    restrictions: restrictions::Restrictions,
    workflows: stepfunctions::Workflows,
}

/// The hooks of the services that are entirely pure.
struct Pure;

impl Hooks for Pure {
    fn packages(&self) -> &'static [&'static str] {
        &[]
    }
}

impl Services {
    pub(crate) fn new(traces: &traces::config::TraceSettings) -> Self {
        Self { traces: traces::Traces::new(traces), ..Self::default() }
    }

    pub(crate) fn all(&self) -> [&dyn Hooks; 26] {
        [
            &self.certificates,
            &self.cloudwatch,
            &self.dynamodb,
            &self.functions,
            &self.kms,
            &self.logs,
            &self.messaging,
            &self.restrictions,
            &self.traces,
            &self.workflows,
            &apigateway::Apis,
            &cloudformation::Stacks,
            &codedeploy::CodeDeploy,
            &codepipeline::Pipelines,
            &databases::Databases,
            &ec2::Ec2,
            &elb::Ingress,
            &logs::firehose::Firehose,
            &outbox::Outbox,
            &parameters::Parameters,
            &secrets::Secrets,
            &storage::Storage,
            &storage::buckets::Buckets,
            &streams::Kinesis,
            &sts::Sts,
            &tagging::Tagging,
        ]
    }

    pub(crate) fn of_package(&self, package: &str) -> &dyn Hooks {
        self.all().into_iter().find(|hooks| hooks.packages().contains(&package)).unwrap_or(&Pure)
    }

    pub(crate) fn of(&self, request: &Request) -> &dyn Hooks {
        self.of_package(request.name().0)
    }
}
