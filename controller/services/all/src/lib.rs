//! The list of all services beside ECS.

pub use drydock_builtin::session_target::SessionTarget;
/// The configurations and origins of distributions, for `drydock check`.
pub use drydock_cloudfront as cloudfront;
pub use drydock_daemons::{DaemonInEffect, in_effect as daemons_in_effect};
/// The requests and responses of whoever starts machines.
pub use drydock_ec2::proto::machines as machines_api;
pub use drydock_ec2::search_domain_changes;
/// IAM's requests and responses, for clients.
pub use drydock_iam::proto::iam as iam_api;
use drydock_kit::Registry;
/// Lambda's requests and responses, for clients.
pub use drydock_lambda::proto::lambda as lambda_api;
pub use drydock_logs::stored::firehose_streams;
pub use drydock_mail::held as held_mail;
pub use drydock_stepfunctions::stored::can_run as can_run_workflow;

/// Every service that a controller has.
pub static ALL: Registry = Registry::new(&[
    &drydock_builtin::SERVICE,
    &drydock_iam::SERVICE,
    &drydock_ec2::SERVICE,
    &drydock_elb::SERVICE,
    &drydock_codedeploy::SERVICE,
    &drydock_storage::SERVICE,
    &drydock_discovery::SERVICE,
    &drydock_messaging::SERVICE,
    &drydock_streams::SERVICE,
    &drydock_databases::SERVICE,
    &drydock_automation::SERVICE,
    &drydock_lambda::SERVICE,
    &drydock_apigateway::SERVICE,
    &drydock_stepfunctions::SERVICE,
    &drydock_codebuild::SERVICE,
    &drydock_codepipeline::SERVICE,
    &drydock_kms::SERVICE,
    &drydock_ingress::SERVICE,
    &drydock_daemons::SERVICE,
    &drydock_recorded::SERVICE,
    &drydock_cloudfront::SERVICE,
    &drydock_mail::SERVICE,
    &drydock_logs::SERVICE,
    &drydock_cloudformation::SERVICE,
    &drydock_tagging::SERVICE,
    &drydock_access::SERVICE,
]);
