//! The calls that Lambda makes with a function's role, and the calls to its public URLs.

use drydock_policy::Arn;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{log_group_arn, send, unknown_action, write_logs};
use crate::Consequence::{BrokenFeature, Downtime, Refused};
use crate::permissions::call::{Actor, Call, Caller, Purpose, regional_arn};
use crate::{Account, FindingResource, Unreadable};

const TRUST: Purpose =
    Purpose::new(Refused, "run", "The error is `The role defined for the function cannot be assumed by Lambda`.");
const LOGS: Purpose = Purpose::new(BrokenFeature, "write logs", "The function runs, but has no logs.");
const REFUSED: &str =
    "Lambda refuses the setting because the `execution role does not have permissions to call` the action.";
const VPC: Purpose =
    Purpose::new(Refused, "join its VPC", REFUSED).granted_by("service-role/AWSLambdaVPCAccessExecutionRole");
const DESTINATION: Purpose = Purpose::new(Refused, "pass on the results of events", REFUSED).with_untested_key();
const POLL: Purpose = Purpose::new(Refused,
    "read its event source",
    "Lambda refuses the mapping because the `execution role does not have permissions to call` the action. If only the key is denied, \
     the messages stay in the queue.",
).with_untested_key();
const URL: Purpose = Purpose::new(Downtime, "serve its public URL", "The URL responds with `403 Forbidden`.");

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Function {
    function_name: String,
    role: String,
    vpc_config: Option<VpcConfig>,
    dead_letter_config: Option<DeadLetterConfig>,
    logging_config: Option<LoggingConfig>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct VpcConfig {
    #[serde(default)]
    subnet_ids: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DeadLetterConfig {
    target_arn: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct LoggingConfig {
    log_group: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Url {
    function_arn: String,
    auth_type: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Mapping {
    event_source_arn: String,
    #[serde(alias = "FunctionName")]
    function_arn: String,
    #[serde(rename = "UUID")]
    uuid: Option<String>,
    #[serde(default)]
    destination_config: Value,
}

impl Function {
    fn resource(&self, account: &Account<'_>) -> FindingResource {
        let arn = regional_arn(account, "lambda", &format!("function:{}", self.function_name));
        account.resource("AWS::Lambda::Function", &arn, &self.function_name)
    }
}

pub(super) fn of_functions(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    for function in account.list::<Function>("lambda:ListFunctions", json!({}), "Functions")? {
        let owner = function.resource(account);
        calls.push(Actor::service(account, &owner, "lambda.amazonaws.com").assumes(&TRUST, &function.role));
        let mut actor = Actor::role(account, &owner, &function.role);

        let group = function.logging_config.and_then(|logging| logging.log_group);
        let group = group.unwrap_or_else(|| format!("/aws/lambda/{}", owner.name));
        calls.push(write_logs(&actor, &LOGS, &log_group_arn(account, &group), "*").optional());

        // Policies use this key to deny the function's code what Lambda itself needs.
        actor.context.set_absent("lambda:SourceFunctionArn");
        if function.vpc_config.is_some_and(|vpc| !vpc.subnet_ids.is_empty()) {
            calls.push(actor.calls_unknown(&VPC, "ec2:CreateNetworkInterface ec2:DeleteNetworkInterface"));
            calls.push(actor.calls(&VPC, "ec2:DescribeNetworkInterfaces", "*"));
        }

        let request = json!({ "FunctionName": owner.name });
        let mut destinations = Vec::from_iter(function.dead_letter_config.and_then(|config| config.target_arn));
        for settings in account.list::<Value>(
            "lambda:ListFunctionEventInvokeConfigs",
            request.clone(),
            "FunctionEventInvokeConfigs",
        )? {
            for outcome in ["OnSuccess", "OnFailure"] {
                destinations.extend(settings["DestinationConfig"][outcome]["Destination"].as_str().map(str::to_owned));
            }
        }
        calls.extend(destinations.iter().filter(|arn| !arn.is_empty()).map(|arn| send(&actor, &DESTINATION, arn)));

        let urls: Vec<Url> = account.list("lambda:ListFunctionUrlConfigs", request, "FunctionUrlConfigs")?;
        for url in urls.iter().filter(|url| url.auth_type == "NONE") {
            // A URL has no ARN of its own.
            let function = &url.function_arn;
            let client = Actor::new(account, &owner, Caller::Anonymous).delivering(function, function, "");
            let call = client.calls(&URL, "lambda:InvokeFunctionUrl", function);
            calls.push(call.with_key("lambda:FunctionUrlAuthType", "NONE"));
        }
    }
    Ok(())
}

/// Lambda tests the permissions of a disabled mapping too.
pub(super) fn of_mappings(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    let mut mappings: Vec<Mapping> =
        account.list("lambda:ListEventSourceMappings", json!({}), "EventSourceMappings")?;
    // A mapping that is only recorded exists only in its stack.
    let resources = account.stacks().iter().flat_map(|stack| stack.resources.values());
    for resource in resources.filter(|resource| resource.r#type == "AWS::Lambda::EventSourceMapping") {
        if mappings.iter().any(|mapping| mapping.uuid.as_ref() == Some(&resource.physical_id)) {
            continue;
        }
        let mapping = serde_json::from_str::<Mapping>(&resource.properties).ok();
        mappings.extend(mapping.filter(|mapping| !mapping.event_source_arn.contains(":sqs:")));
    }
    for mapping in mappings {
        let request = json!({ "FunctionName": mapping.function_arn });
        let function: Function = match account.read("lambda:GetFunctionConfiguration", &request) {
            // A mapping outlives its function.
            Err(Unreadable::Refused(..)) => continue,
            result => result?,
        };
        let source = &mapping.event_source_arn;
        let actor = Actor::role(account, &function.resource(account), &function.role);
        let destination = mapping.destination_config["OnFailure"]["Destination"].as_str().filter(|arn| !arn.is_empty());
        calls.extend(destination.map(|arn| send(&actor, &DESTINATION, arn)));
        let actor = actor.delivering(source, &mapping.function_arn, "");
        let actions = match Arn::parse(source).map(|arn| arn.service) {
            Some("sqs") => "sqs:ReceiveMessage sqs:DeleteMessage sqs:GetQueueAttributes",
            Some("dynamodb") => "dynamodb:DescribeStream dynamodb:GetRecords dynamodb:GetShardIterator",
            Some("kinesis") if source.contains("/consumer/") => "kinesis:SubscribeToShard",
            Some("kinesis") => "kinesis:GetRecords kinesis:GetShardIterator",
            _ => {
                calls.push(unknown_action(&actor, &POLL, source));
                continue;
            }
        };
        calls.push(actor.calls(&POLL, actions, source));
    }
    Ok(())
}
