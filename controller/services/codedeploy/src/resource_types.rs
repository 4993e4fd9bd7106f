//! CloudFormation's `AWS::CodeDeploy::*`.

use drydock_kit::resources::{Exceptions, ResourceType, Run, Step, camel, text};
use serde_json::{Value, json};

use crate::configurations::{ALL_AT_ONCE, LAMBDA_ALL_AT_ONCE};

const EXCEPTIONS: Exceptions = Exceptions {
    missing: "ApplicationDoesNotExistException DeploymentConfigDoesNotExistException \
        DeploymentGroupDoesNotExistException",
    in_use: "DeploymentConfigInUseException",
    ..Exceptions::NONE
};

pub(crate) const TYPES: &[ResourceType] = &EXCEPTIONS.with_types([
    ResourceType::new("AWS::CodeDeploy::Application", put_application, |run| {
        run.remove("codedeploy:DeleteApplication", json!({ "applicationName": run.name }))
    })
    .named("ApplicationName", 100),
    ResourceType::new("AWS::CodeDeploy::DeploymentConfig", put_configuration, |run| {
        run.remove("codedeploy:DeleteDeploymentConfig", json!({ "deploymentConfigName": run.name }))
    })
    .named("DeploymentConfigName", 100),
    ResourceType::new("AWS::CodeDeploy::DeploymentGroup", put_group, |run| {
        run.remove(
            "codedeploy:DeleteDeploymentGroup",
            camel(&run.request("ApplicationName", json!({ "DeploymentGroupName": run.name }))),
        )
    })
    .independent(&["ServiceName"])
    .defaults(group_defaults)
    .named("DeploymentGroupName", 100),
]);

/// Creates the resource if it is new. Its name is in the field `{noun}Name`.
fn create(run: &Run<'_>, noun: &str) -> Step {
    if run.is_new() {
        run.call(
            &format!("codedeploy:Create{noun}"),
            camel(&run.request("*", json!({ format!("{noun}Name"): run.name }))),
        )?;
        run.created(run.name, "");
    }
    Ok(())
}

fn retag(run: &Run<'_>, resource: &str) -> Step {
    run.retag_as_usual("codedeploy", &json!({ "ResourceArn": run.arn("codedeploy", resource) }))
}

fn put_application(run: &Run<'_>) -> Step {
    create(run, "Application")?;
    retag(run, &format!("application:{}", run.name))
}

fn put_configuration(run: &Run<'_>) -> Step {
    create(run, "DeploymentConfig")
}

fn group_defaults(run: &Run<'_>) -> Value {
    let configuration = if run.properties["ECSServices"].get(0).is_some() { ALL_AT_ONCE } else { LAMBDA_ALL_AT_ONCE };
    json!({
        "AlarmConfiguration": {}, "AutoRollbackConfiguration": {}, "DeploymentConfigName": configuration,
        "OutdatedInstancesStrategy": "UPDATE", "TriggerConfigurations": [],
    })
}

fn put_group(run: &Run<'_>) -> Step {
    create(run, "DeploymentGroup")?;
    if !run.is_new() {
        let request: Value = run.request("*", json!({ "CurrentDeploymentGroupName": run.name }));
        run.call("codedeploy:UpdateDeploymentGroup", camel(&request))?;
    }
    retag(run, &format!("deploymentgroup:{}/{}", text(run.get("ApplicationName")), run.name))
}
