//! The calls that CodeBuild makes with a project's role, apart from those of the build's own commands.

use serde::Deserialize;
use serde_json::{Value, json};

use super::{PULL_ACTIONS, log_group_arn, on_log_group, read_secret, write_logs};
use crate::Consequence::{BrokenFeature, Refused};
use crate::needs::{Registry, registry_of};
use crate::permissions::call::{Actor, Call, Purpose, regional_arn, s3_arn};
use crate::{Account, Unreadable};

const VPC_ACTIONS: &str = "ec2:CreateNetworkInterface ec2:CreateNetworkInterfacePermission ec2:DeleteNetworkInterface \
    ec2:DescribeDhcpOptions ec2:DescribeNetworkInterfaces ec2:DescribeSecurityGroups ec2:DescribeSubnets ec2:DescribeVpcs";

const TRUST: Purpose =
    Purpose::new(Refused, "run builds", "The error is `CodeBuild is not authorized to perform: sts:AssumeRole`.");
const LOGS: Purpose =
    Purpose::new(BrokenFeature, "write logs", "Builds fail with `ACCESS_DENIED` before their first command.");
const PREPARE: Purpose =
    Purpose::new(BrokenFeature, "prepare a build", "Builds fail in the phase PROVISIONING or DOWNLOAD_SOURCE.");
const UPLOAD: Purpose = Purpose::new(BrokenFeature, "store artifacts", "Builds fail in the phase UPLOAD_ARTIFACTS.");

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Project {
    arn: String,
    service_role: String,
    source: Place,
    artifacts: Place,
    environment: Environment,
    #[serde(default)]
    logs_config: Value,
    #[serde(default)]
    vpc_config: Value,
}

#[derive(Deserialize)]
struct Place {
    r#type: Option<String>,
    location: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Environment {
    image: Option<String>,
    image_pull_credentials_type: Option<String>,
    #[serde(default)]
    environment_variables: Vec<Variable>,
}

#[derive(Deserialize)]
struct Variable {
    r#type: Option<String>,
    #[serde(default)]
    value: String,
}

impl Place {
    fn in_s3(&self, account: &Account<'_>) -> Option<String> {
        let location = self.location.as_deref().filter(|_| self.r#type.as_deref() == Some("S3"))?;
        Some(s3_arn(account, location.rsplit(":::").next()?))
    }
}

pub(super) fn of_projects(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    for name in account.list::<String>("codebuild:ListProjects", json!({}), "projects")? {
        for project in account.list::<Project>("codebuild:BatchGetProjects", json!({ "names": [name] }), "projects")? {
            let owner = account.resource("AWS::CodeBuild::Project", &project.arn, &name);
            let codebuild = Actor::service(account, &owner, "codebuild.amazonaws.com").source(&project.arn);
            let actor = Actor::role(account, &owner, &project.service_role);
            calls.push(codebuild.assumes(&TRUST, &project.service_role));
            calls.extend(logs(account, &actor, &project.logs_config["cloudWatchLogs"]));
            calls.extend(environment(account, &actor, &codebuild, &project.environment));
            if let Some(source) = project.source.in_s3(account) {
                let objects = if source.ends_with('/') { source + "*" } else { source };
                calls.push(actor.calls(&PREPARE, "s3:GetObject", &objects));
            }
            if let Some(bucket) = project.artifacts.in_s3(account) {
                // A buildspec can choose the objects' names.
                calls.push(actor.calls_unknown(&UPLOAD, "s3:PutObject").or_on(bucket + "/*"));
            }
            if project.vpc_config["vpcId"].as_str().is_some_and(|id| !id.is_empty()) {
                calls.push(actor.calls_unknown(&PREPARE, VPC_ACTIONS));
            }
        }
    }
    Ok(())
}

fn logs(account: &Account<'_>, actor: &Actor, settings: &Value) -> Vec<Call> {
    if settings["status"] == "DISABLED" {
        return Vec::new();
    }
    let setting = |name: &str| settings[name].as_str().filter(|value| !value.is_empty());
    let group = setting("groupName").map_or_else(|| format!("/aws/codebuild/{}", actor.owner.name), str::to_owned);
    let stream = setting("streamName").map_or_else(|| "*".to_owned(), |prefix| format!("{prefix}/*"));
    let arn = log_group_arn(account, &group);
    let mut calls = vec![write_logs(actor, &LOGS, &arn, &stream)];
    if account.query.state.log_group(account.query.scope, &group).is_none() {
        // A group that the project names may exist outside the templates.
        let is_missing = !account.is_offline() || setting("groupName").is_none();
        calls.push(on_log_group(actor, &LOGS, "logs:CreateLogGroup", &arn).required_if(is_missing));
    }
    calls
}

fn environment(account: &Account<'_>, actor: &Actor, codebuild: &Actor, environment: &Environment) -> Vec<Call> {
    let mut calls = Vec::new();
    if let Some(Registry::Ecr(repository)) = environment.image.as_deref().map(|image| registry_of(account, image)) {
        if environment.image_pull_credentials_type.as_deref() == Some("SERVICE_ROLE") {
            calls.push(actor.calls(&PREPARE, "ecr:GetAuthorizationToken", "*"));
            calls.push(actor.calls(&PREPARE, PULL_ACTIONS, &repository.arn));
        } else {
            calls.push(codebuild.calls(&PREPARE, PULL_ACTIONS, &repository.arn));
        }
    }
    for Variable { r#type, value } in &environment.environment_variables {
        let is_arn = value.starts_with("arn:");
        // A key, a label or a version may follow the name or the ARN.
        let id = |arn_fields| value.split(':').take(if is_arn { arn_fields } else { 1 }).collect::<Vec<_>>().join(":");
        match r#type.as_deref() {
            Some("SECRETS_MANAGER") => calls.push(read_secret(account, actor, &PREPARE, &id(7))),
            Some("PARAMETER_STORE") => {
                let name = id(6);
                let arn = if is_arn {
                    name
                } else {
                    regional_arn(account, "ssm", &format!("parameter/{}", name.trim_start_matches('/')))
                };
                calls.push(actor.calls(&PREPARE, "ssm:GetParameters", &arn));
            }
            _ => {}
        }
    }
    calls
}
