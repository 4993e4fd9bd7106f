//! The IAM actions and resources of Step Functions.

use drydock_kit::authorization::Source::{Custom, Names};
use drydock_kit::authorization::{ApiRequest, Authorization, Row, on};

pub(crate) const APIS: &[Authorization] =
    &[Authorization { prefix: "states", ..Authorization::new("stepfunctions", ROWS) }];

const ROWS: &[Row] = &[
    on("ListActivities ListStateMachines SendTask* ValidateStateMachineDefinition", &[]),
    on("CreateStateMachine", &[Names("stateMachine:", "name")]),
    on("CreateActivity", &[Names("activity:", "name")]),
    on("CreateStateMachineAlias", &[Custom(machine_of_new_alias)]),
    on(
        "*",
        &[Names(
            "",
            "stateMachineArn stateMachineAliasArn stateMachineVersionArn executionArn activityArn resourceArn",
        )],
    ),
];

fn machine_of_new_alias(request: &ApiRequest<'_>) -> Vec<String> {
    let version = request.text("routingConfiguration.stateMachineVersionArn");
    Vec::from_iter(version.and_then(|arn| arn.rsplit_once(':')).map(|(machine, _)| request.arn("", machine)))
}
