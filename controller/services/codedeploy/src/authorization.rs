//! The IAM actions and resources of CodeDeploy.

use drydock_kit::authorization::Source::{Arns, Custom, Names};
use drydock_kit::authorization::{ApiRequest, Authorization, Row, on};
use serde_json::json;

pub(crate) const APIS: &[Authorization] = &[Authorization::new("codedeploy", ROWS)];

const ROWS: &[Row] = &[
    on(
        "*DeploymentTarget* ContinueDeployment ListApplications ListDeploymentConfigs PutLifecycleEventHookExecutionStatus \
         StopDeployment",
        &[],
    ),
    on("*Application* ListDeploymentGroups", &[Names("application:", "applicationName applicationNames")]),
    on("*DeploymentGroup* CreateDeployment ListDeployments", &[Custom(groups)]),
    on("GetDeployment BatchGetDeployments", &[Custom(groups_of_deployments)]),
    on("*DeploymentConfig", &[Names("deploymentconfig:", "deploymentConfigName")]),
    on("*Resource", &[Arns("ResourceArn")]),
];

fn groups(request: &ApiRequest<'_>) -> Vec<String> {
    let Some(application) = request.text("applicationName") else { return Vec::new() };
    let names = request.texts("deploymentGroupName deploymentGroupNames currentDeploymentGroupName");
    names.map(|name| request.arn("deploymentgroup:", &format!("{application}/{name}"))).collect()
}

fn groups_of_deployments(request: &ApiRequest<'_>) -> Vec<String> {
    let group = |id| {
        let fields = "deploymentInfo.applicationName deploymentInfo.deploymentGroupName";
        let names = request.look_up("GetDeployment", &json!({ "deploymentId": id }), fields);
        (!names.is_empty()).then(|| request.arn("deploymentgroup:", &names.join("/")))
    };
    request.texts("deploymentId deploymentIds").filter_map(group).collect()
}
