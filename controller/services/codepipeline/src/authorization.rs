//! The IAM actions and resources of CodePipeline.

use drydock_kit::authorization::Source::{self, Custom, Names};
use drydock_kit::authorization::{ApiRequest, Authorization, Row, on};

pub(crate) const APIS: &[Authorization] = &[Authorization {
    passed_roles: |request| request.roles_within(&["pipeline"]),
    ..Authorization::new("codepipeline", ROWS)
}];

const WEBHOOK: Source = Names("webhook:", "name webhook.name");

const ROWS: &[Row] = &[
    on("ListPipelines", &[]),
    on("ListWebhooks", &[Custom(|request| vec![request.arn("webhook:", "*")])]),
    on("*Webhook", &[WEBHOOK, Names("", "webhook.targetPipeline")]),
    on("*", &[Custom(pipeline)]),
];

/// A stage and an action have ARNs below that of their pipeline.
fn pipeline(request: &ApiRequest<'_>) -> Vec<String> {
    let path: Vec<&str> = request.texts("pipeline.name name pipelineName resourceArn stageName actionName").collect();
    if path.is_empty() { Vec::new() } else { vec![request.arn("", &path.join("/"))] }
}
