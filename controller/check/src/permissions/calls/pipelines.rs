//! The calls that CodePipeline makes for the actions whose resources follow from their configuration.

use drydock_kit::resources::{items, text};
use drydock_model::arn::short_name;
use drydock_policy::Arn;
use serde_json::{Value, json};

use crate::Consequence::{BrokenFeature, Refused};
use crate::permissions::call::{Actor, Call, Purpose, regional_arn, s3_arn};
use crate::{Account, Unreadable};

const TRUST: Purpose =
    Purpose::new(Refused, "run its actions", "The error is `CodePipeline is not authorized to perform AssumeRole`.");
const RUN: Purpose = Purpose::new(BrokenFeature, "run an action", "The action fails with `Insufficient permissions`.");

pub(super) fn of_pipelines(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    for summary in account.list::<Value>("codepipeline:ListPipelines", json!({}), "pipelines")? {
        let name = text(&summary["name"]);
        let found: Value = account.read("codepipeline:GetPipeline", &json!({ "name": name }))?;
        let arn = regional_arn(account, "codepipeline", &name);
        let owner = account.resource("AWS::CodePipeline::Pipeline", &arn, &name);
        let pipeline_role = text(&found["pipeline"]["roleArn"]);
        calls.push(
            Actor::service(account, &owner, "codepipeline.amazonaws.com").source(&arn).assumes(&TRUST, &pipeline_role),
        );
        for action in items(&found["pipeline"]["stages"]).iter().flat_map(|stage| items(&stage["actions"])) {
            let role = action["roleArn"].as_str().filter(|role| !role.is_empty()).unwrap_or(&pipeline_role);
            let is_in_region = action["region"].as_str().is_none_or(|region| region == account.query.scope.region);
            if is_in_region && Arn::parse(role).is_none_or(|role| !role.is_foreign_to(&account.query.scope.account)) {
                let needed = of_action(account, &Actor::role(account, &owner, role), action);
                // A variable has its value only during an execution.
                calls.extend(
                    needed.into_iter().filter(|call| call.resource.as_ref().is_none_or(|arn| !arn.contains("#{"))),
                );
            }
        }
    }
    Ok(())
}

fn of_action(account: &Account<'_>, actor: &Actor, action: &Value) -> Vec<Call> {
    let setting = |name: &str| text(&action["configuration"][name]);
    // Some settings are names or ARNs.
    let name = |field: &str| short_name(&setting(field)).to_owned();
    let on = |actions: &str, resource: String| {
        let service = actions.split_once(':').map_or(actions, |(service, _)| service);
        actor.calls(&RUN, actions, &regional_arn(account, service, &resource))
    };
    let kind = &action["actionTypeId"];
    match (text(&kind["category"]).as_str(), text(&kind["provider"]).as_str()) {
        _ if kind["owner"] != "AWS" => Vec::new(),
        ("Source", "S3") => {
            let bucket = s3_arn(account, &setting("S3Bucket"));
            let object = format!("{bucket}/{}", setting("S3ObjectKey"));
            vec![actor.calls(&RUN, "s3:GetBucketVersioning", &bucket), actor.calls(&RUN, "s3:GetObject", &object)]
        }
        ("Source", "ECR") => vec![on("ecr:DescribeImages", format!("repository/{}", setting("RepositoryName")))],
        (_, "CodeBuild") if !setting("BatchEnabled").eq_ignore_ascii_case("true") => {
            vec![on("codebuild:StartBuild codebuild:BatchGetBuilds", format!("project/{}", name("ProjectName")))]
        }
        (_, "Manual") if !setting("NotificationArn").is_empty() => {
            vec![actor.calls(&RUN, "sns:Publish", &setting("NotificationArn"))]
        }
        (_, "ECS") => vec![
            actor.calls_unknown(&RUN, "ecs:DescribeTaskDefinition ecs:RegisterTaskDefinition"),
            on(
                "ecs:DescribeServices ecs:UpdateService",
                format!("service/{}/{}", name("ClusterName"), name("ServiceName")),
            ),
        ],
        (_, "CodeDeployToECS") => {
            let group = format!("deploymentgroup:{}/{}", setting("ApplicationName"), setting("DeploymentGroupName"));
            vec![
                actor.calls_unknown(&RUN, "ecs:RegisterTaskDefinition"),
                on("codedeploy:CreateDeployment codedeploy:GetDeployment", group),
            ]
        }
        (_, "CloudFormation") => {
            let actions = match setting("ActionMode").as_str() {
                "CHANGE_SET_REPLACE" => "cloudformation:CreateChangeSet cloudformation:DescribeChangeSet",
                "CHANGE_SET_EXECUTE" => "cloudformation:ExecuteChangeSet",
                "DELETE_ONLY" => "cloudformation:DeleteStack",
                _ => "cloudformation:DescribeStacks",
            };
            vec![on(actions, format!("stack/{}/*", setting("StackName")))]
        }
        _ => Vec::new(),
    }
}
