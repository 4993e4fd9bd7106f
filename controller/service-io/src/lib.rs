//! The impure part of each service beside ECS: keys, blobs, long polls, calls to agents and to the outside. Each service has one folder,
//! owns its data, implements [`Hooks`], and reaches the controller only through [`Host`].
#![allow(
    missing_docs,
    reason = "as in the rest of the shell, an item has a comment only if its name leaves something open"
)]

pub mod apigateway;
mod cloudformation;
pub mod cloudwatch;
pub mod codedeploy;
mod codepipeline;
mod databases;
pub mod dynamodb;
pub mod edges;
pub mod elb;
pub mod holds;
mod hooks;
pub mod host;
pub mod http;
mod kms;
pub mod lambda;
pub mod like_aws;
pub mod limits;
pub mod logs;
pub mod mail;
mod messaging;
pub mod outbox;
mod parameters;
pub(crate) mod parts;
pub mod restrictions;
mod secrets;
mod stepfunctions;
pub mod storage;
mod streams;
pub mod sts;
mod tagging;
pub mod traces;

use drydock_requests::Request;
pub use hooks::{Client, Draft, Hooks, Lane, Link, LinkResponse};
pub use host::Host;

/// One controller's services, as far as they have data.
#[derive(Default)]
pub struct Services {
    pub cloudwatch: cloudwatch::CloudWatch,
    pub certificates: elb::Certificates,
    pub functions: lambda::Functions,
    pub traces: traces::Traces,
    pub like_aws: crate::like_aws::LikeAws,
    holds: holds::Waiters,
    logs: logs::Logs,
    dynamodb: dynamodb::DynamoDb,
    kms: kms::Kms,
    messaging: messaging::Messaging,
    restrictions: restrictions::Restrictions,
    storage: storage::Storage,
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
    pub fn new(traces: &traces::config::TraceSettings, data_folder: &std::path::Path) -> Self {
        Self { traces: traces::Traces::new(traces), dynamodb: dynamodb::DynamoDb::new(data_folder), ..Self::default() }
    }

    pub fn all(&self) -> [&dyn Hooks; 29] {
        [
            &self.certificates,
            &self.cloudwatch,
            &self.dynamodb,
            &self.functions,
            &self.kms,
            &self.logs,
            &self.messaging,
            &self.restrictions,
            &self.storage,
            &self.traces,
            &self.workflows,
            &apigateway::Apis,
            &cloudformation::Stacks,
            &codedeploy::CodeDeploy,
            &codepipeline::Pipelines,
            &databases::Databases,
            &mail::Mail,
            &edges::frontends::Certified,
            &edges::sign_in::PublicKeys,
            &elb::Ingress,
            &logs::firehose::Firehose,
            &messaging::FormerLinks,
            &outbox::Outbox,
            &parameters::Parameters,
            &secrets::Secrets,
            &storage::buckets::Buckets,
            &streams::Kinesis,
            &sts::Sts,
            &tagging::Tagging,
        ]
    }

    pub fn of_package(&self, package: &str) -> &dyn Hooks {
        self.all().into_iter().find(|hooks| hooks.packages().contains(&package)).unwrap_or(&Pure)
    }

    pub fn of(&self, request: &Request) -> &dyn Hooks {
        self.of_package(request.name().0)
    }
}
