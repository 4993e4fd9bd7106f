//! The shell commands that apply a plan, for Drydock's CLI or AWS's. Pure.

use drydock_client::failure::Failure;
use drydock_client::load::request::TASK_DEFINITION;
use drydock_client::output::words::name_of;
use drydock_explain::address::name_in;
use drydock_proto::ecs::{DeploymentConfiguration, Service};
use drydock_rehearsal::scenario::TargetGroupChange;
use drydock_rehearsal::tuning::{Plan, Subject};
use serde::Serialize;
use serde_json::{Map, Value, json};

use crate::draft::Draft;

const CONFIGURATION: &str = "deploymentConfiguration";

/// What the user has to do.
#[derive(Debug, Default)]
pub(super) struct Steps {
    pub(super) commands: Vec<String>,
    pub(super) edits: Vec<String>,
}

struct Writer<'a> {
    is_aws: bool,
    service: &'a str,
    /// The service as its cluster describes it. A scenario has no cluster.
    described: Option<&'a Service>,
    /// The service's whole deployment configuration, including what a rehearsal leaves out.
    configuration: DeploymentConfiguration,
}

pub(super) fn steps(draft: &Draft, subject: &Subject<'_>, plan: &Plan, is_aws: bool) -> Result<Steps, Failure> {
    let service = plan.deploy.service.as_str();
    let described = draft.described.iter().find(|described| described.service_name() == service);
    let configuration =
        described.map_or(&subject.before.request.deployment_configuration, |live| &live.deployment_configuration);
    let writer = Writer { is_aws, service, described, configuration: configuration.clone().unwrap_or_default() };
    let mut steps = Steps::default();
    for (arn, change) in &plan.deploy.target_groups {
        if crate::connectors::is_substitute(arn) {
            steps.edits.push(format!("Give the gateway connector of {service} the settings of {}.", name_in(arn)));
        } else {
            steps.commands.extend(writer.target_group(arn, change)?);
        }
    }
    if let Some(request) = &plan.deploy.request {
        steps.commands.push(writer.service(fields(request))?);
    }
    match described.filter(|_| plan.deploy.task_definition.is_none() && !plan.checks.is_empty()) {
        Some(described) => steps.commands.push(writer.definition(described.task_definition(), subject, plan)?),
        None => steps.edits.extend(plan.checks.iter().map(|(container, checks)| {
            format!(
                "In the task definition {}, give the health check of {container} interval {}, retries {} and startPeriod {}.",
                subject.definition.family(),
                checks.interval,
                checks.retries,
                checks.start_period
            )
        })),
    }
    Ok(steps)
}

pub(super) fn has_hooks(configuration: &DeploymentConfiguration) -> bool {
    configuration.lifecycle_hooks.as_ref().is_some_and(|hooks| !hooks.items.is_empty())
}

impl Writer<'_> {
    /// A command for the service's region. `program` needs no quotes.
    fn line(&self, program: &str, mut arguments: Vec<String>) -> Result<String, Failure> {
        if let Some(region) = self.described.and_then(|service| service.service_arn().split(':').nth(3)) {
            arguments.extend(["--region".to_owned(), region.to_owned()]);
        }
        let words: Vec<String> = arguments.iter().map(|word| quoted(word)).collect::<Result<_, _>>()?;
        Ok(format!("{program} {}", words.join(" ")))
    }

    /// A command whose first argument is the service.
    fn service_line(&self, program: &str, mut arguments: Vec<String>) -> Result<String, Failure> {
        arguments.insert(0, self.service.to_owned());
        if let Some(cluster) = self.described.and_then(|service| service.cluster_arn.as_deref()) {
            arguments.extend(["--cluster".to_owned(), name_of(cluster).to_owned()]);
        }
        self.line(program, arguments)
    }

    fn target_group(&self, arn: &str, change: &TargetGroupChange) -> Result<Vec<String>, Failure> {
        let checks = fields(&change.request);
        if !self.is_aws {
            let mut arguments = vec![name_in(arn).to_owned()];
            arguments.extend(checks.iter().map(|(name, value)| format!("{name}={}", text(value))));
            arguments.extend(change.attributes.iter().map(|(key, value)| format!("{key}={value}")));
            return Ok(vec![self.line("drydock target-group set", arguments)?]);
        }
        let mut lines = Vec::new();
        if !checks.is_empty() {
            let arguments = [vec![arn.to_owned()], aws_options(&checks)].concat();
            lines.push(self.line("aws elbv2 modify-target-group --target-group-arn", arguments)?);
        }
        if !change.attributes.is_empty() {
            let attributes: Value =
                change.attributes.iter().map(|(key, value)| json!({ "Key": key, "Value": value })).collect();
            let arguments = vec![arn.to_owned(), "--attributes".to_owned(), attributes.to_string()];
            lines.push(self.line("aws elbv2 modify-target-group-attributes --target-group-arn", arguments)?);
        }
        Ok(lines)
    }

    fn service(&self, mut request: Map<String, Value>) -> Result<String, Failure> {
        // An update that omits the hooks can remove them, and AWS doesn't promise to keep any omitted field.
        if let Some(Value::Object(changes)) = request.get_mut(CONFIGURATION)
            && (self.is_aws || has_hooks(&self.configuration))
            && !changes.contains_key("strategy")
        {
            for (name, value) in fields(&self.configuration) {
                changes.entry(name).or_insert(value);
            }
        }
        if self.is_aws {
            return self.service_line("aws ecs update-service --service", aws_options(&request));
        }
        if let Some(options) = drydock_options(&request) {
            return self.service_line("drydock service update", options);
        }
        let update = self.service_line("drydock service update -f -", Vec::new())?;
        Ok(format!("printf %s {} | {update}", quoted(&Value::Object(request).to_string())?))
    }

    /// Registers and deploys a copy of the task definition with other health checks. The command reads the definition itself, so the
    /// values of its variables aren't printed.
    fn definition(&self, arn: &str, subject: &Subject<'_>, plan: &Plan) -> Result<String, Failure> {
        let mut filter = ".taskDefinition + if .tags | length > 0 then {tags} else {} end".to_owned();
        for (container, checks) in &plan.checks {
            filter += &format!(
                " | (.containerDefinitions[] | select(.name == {}).healthCheck) += {{interval: {}, retries: {}, startPeriod: {}}}",
                json!(container),
                checks.interval,
                checks.retries,
                checks.start_period
            );
        }
        let revision = vec![name_of(arn).to_owned()];
        if !self.is_aws {
            let describe = self.line("drydock task-definition describe -o json", revision)?;
            let deploy = self.service_line("drydock service deploy -f -", Vec::new())?;
            return Ok(format!("{describe} | jq {} | {deploy}", quoted(&filter)?));
        }
        filter += &format!(" | del(.{})", TASK_DEFINITION.read_only.join(", ."));
        let describe =
            self.line("aws ecs describe-task-definition --include TAGS --output json --task-definition", revision)?;
        let register = self.line("aws ecs register-task-definition", Vec::new())?;
        let family = vec!["--task-definition".to_owned(), subject.definition.family().to_owned()];
        let update = self.service_line("aws ecs update-service --service", family)?;
        Ok(format!("{register} --cli-input-json \"$({describe} | jq {})\" && {update}", quoted(&filter)?))
    }
}

fn fields(request: &impl Serialize) -> Map<String, Value> {
    match json!(request) {
        Value::Object(fields) => fields,
        _ => Map::new(),
    }
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn quoted(word: &str) -> Result<String, Failure> {
    // Quotes don't protect an interactive shell from control characters.
    let quoted = shlex::try_quote(word).ok().filter(|_| !word.contains(char::is_control));
    quoted.map(Into::into).ok_or_else(|| Failure::Usage(format!("{word:?} can't be part of a command")))
}

/// The flags of `drydock service update`, or `None` if the request has a field other than the tuned fields.
fn drydock_options(request: &Map<String, Value>) -> Option<Vec<String>> {
    let nested = request.get(CONFIGURATION).and_then(Value::as_object).into_iter().flatten();
    let mut options = Vec::new();
    for (name, value) in request.iter().filter(|(name, _)| *name != CONFIGURATION).chain(nested) {
        let flag = match name.as_str() {
            "healthCheckGracePeriodSeconds" => "--health-check-grace-period",
            "minimumHealthyPercent" => "--minimum-healthy-percent",
            "maximumPercent" => "--maximum-percent",
            _ => return None,
        };
        options.extend([flag.to_owned(), text(value)]);
    }
    Some(options)
}

/// The AWS CLI has an option for each field of a request.
fn aws_options(request: &Map<String, Value>) -> Vec<String> {
    let mut options = Vec::new();
    for (name, value) in request {
        let mut option = String::new();
        for letter in name.replace("ECS", "Ecs").chars() {
            if letter.is_ascii_uppercase() && !option.is_empty() {
                option.push('-');
            }
            option.push(letter.to_ascii_lowercase());
        }
        match value {
            Value::Bool(true) => options.push(format!("--{option}")),
            Value::Bool(false) => options.push(format!("--no-{option}")),
            _ => options.extend([format!("--{option}"), text(value)]),
        }
    }
    options
}

#[cfg(test)]
mod tests {
    use super::{DeploymentConfiguration, Writer, fields, json, quoted};

    #[test]
    fn an_aws_command_repeats_the_configuration_and_quotes_its_words() {
        let configuration = DeploymentConfiguration {
            minimum_healthy_percent: Some(50),
            maximum_percent: Some(100),
            ..Default::default()
        };
        let writer = Writer { is_aws: true, service: "a b", described: None, configuration };
        let request = json!({ "deploymentConfiguration": { "maximumPercent": 200 }, "enableECSManagedTags": false });
        let expected = concat!(
            "aws ecs update-service --service 'a b' --deployment-configuration ",
            r#"'{"maximumPercent":200,"minimumHealthyPercent":50}' --no-enable-ecs-managed-tags"#
        );
        assert_eq!(writer.service(fields(&request)).unwrap(), expected);
        assert!(quoted("a\nb").is_err());
    }
}
