//! The rules, schedules and workflows of a region, with the calls that they are set up to make.

use drydock_kit::resources::camel;
use drydock_proto::control::FindingResource;
use drydock_proto::ecs::RunTaskRequest;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::account::{Account, Unreadable};

/// All automation of a region.
#[derive(Debug, Clone)]
pub struct Automation {
    /// The targets of rules and schedules.
    pub targets: Vec<Target>,
    /// The state machines.
    pub workflows: Vec<Workflow>,
}

/// The service that invokes a [`Target`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// EventBridge.
    Rule,
    /// EventBridge Scheduler.
    Schedule,
}

/// A target of a rule or a schedule.
#[derive(Debug, Clone)]
pub struct Target {
    /// The rule or the schedule.
    pub owner: FindingResource,
    /// Which of them it is.
    pub source: Source,
    /// The value of `aws:SourceArn`: the rule, or the schedule's group.
    pub source_arn: String,
    /// False if the owner is disabled.
    pub is_enabled: bool,
    /// What is invoked.
    pub arn: String,
    /// The ARN of the role that makes the call.
    pub role: Option<String>,
    /// The ARN of the queue for failed invocations.
    pub dead_letter_queue: Option<String>,
    /// The constant input.
    pub input: Option<String>,
    /// The request of a target that starts tasks, without the fields that depend on the event.
    pub run_task: Option<RunTaskRequest>,
}

/// A state machine.
#[derive(Debug, Clone)]
pub struct Workflow {
    /// The state machine in a finding.
    pub resource: FindingResource,
    /// The ARN of its role.
    pub role: String,
    /// Whether its type is EXPRESS.
    pub is_express: bool,
    /// Whether it writes to CloudWatch Logs.
    pub has_logging: bool,
    /// Whether it sends segments to X-Ray.
    pub has_tracing: bool,
    /// The KMS key that encrypts its executions.
    pub key: Option<String>,
    /// The whole definition.
    pub definition: Value,
    /// The Task states, including those inside Map and Parallel states.
    pub tasks: Vec<TaskState>,
}

/// A Task state of a [`Workflow`].
#[derive(Debug, Clone)]
pub struct TaskState {
    /// The state's name.
    pub name: String,
    /// Its `Resource`.
    pub resource: String,
    /// Its `Parameters` or `Arguments`, as written.
    pub parameters: Value,
    /// Whether it makes its call with other `Credentials`.
    pub assumes_role: bool,
    /// The request of a state that starts tasks, without the fields that depend on the input.
    pub run_task: Option<RunTaskRequest>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Summary {
    name: String,
    arn: String,
    state: Option<String>,
    group_name: Option<String>,
    role_arn: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DescribedTarget {
    arn: String,
    role_arn: Option<String>,
    input: Option<String>,
    dead_letter_config: Option<DeadLetterConfig>,
    ecs_parameters: Option<Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DeadLetterConfig {
    arn: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Schedule {
    target: DescribedTarget,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct MachineSummary {
    state_machine_arn: String,
    name: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Machine {
    definition: String,
    role_arn: String,
    r#type: Option<String>,
    logging_configuration: Option<Logging>,
    tracing_configuration: Option<Tracing>,
    encryption_configuration: Option<Encryption>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Encryption {
    kms_key_id: Option<String>,
}

#[derive(Deserialize)]
struct Logging {
    level: Option<String>,
}

#[derive(Deserialize)]
struct Tracing {
    enabled: Option<bool>,
}

impl Automation {
    pub(crate) fn read(account: &Account<'_>) -> Result<Self, Unreadable> {
        let mut targets = rule_targets(account)?;
        targets.extend(schedule_targets(account)?);
        let machines: Vec<MachineSummary> =
            account.list("stepfunctions:ListStateMachines", json!({}), "stateMachines")?;
        let workflows = machines.iter().map(|machine| workflow(account, machine)).collect::<Result<_, _>>()?;
        Ok(Self { targets, workflows })
    }

    /// Each request for tasks, with the enabled rule, schedule or workflow that makes it.
    pub fn task_requests(&self) -> Vec<(&FindingResource, &RunTaskRequest)> {
        let mut requests = Vec::new();
        for target in self.targets.iter().filter(|target| target.is_enabled) {
            requests.extend(target.run_task.iter().map(|request| (&target.owner, request)));
        }
        for workflow in &self.workflows {
            let of_states = workflow.tasks.iter().flat_map(|state| &state.run_task);
            requests.extend(of_states.map(|request| (&workflow.resource, request)));
        }
        requests
    }
}

fn rule_targets(account: &Account<'_>) -> Result<Vec<Target>, Unreadable> {
    let mut targets = Vec::new();
    for bus in account.list::<Summary>("events:ListEventBuses", json!({}), "EventBuses")? {
        for rule in account.list::<Summary>("events:ListRules", json!({ "EventBusName": bus.name }), "Rules")? {
            let request = json!({ "Rule": rule.name, "EventBusName": bus.name });
            for described in account.list("events:ListTargetsByRule", request, "Targets")? {
                targets.push(target(account, Source::Rule, &rule, described));
            }
        }
    }
    Ok(targets)
}

fn schedule_targets(account: &Account<'_>) -> Result<Vec<Target>, Unreadable> {
    let mut targets = Vec::new();
    for summary in account.list::<Summary>("scheduler:ListSchedules", json!({}), "Schedules")? {
        let request = json!({ "Name": summary.name, "GroupName": summary.group_name.as_deref().unwrap_or("default") });
        let schedule: Schedule = account.read("scheduler:GetSchedule", &request)?;
        targets.push(target(account, Source::Schedule, &summary, schedule.target));
    }
    Ok(targets)
}

fn target(account: &Account<'_>, source: Source, owner: &Summary, described: DescribedTarget) -> Target {
    let resource_type = match source {
        Source::Rule => "AWS::Events::Rule",
        Source::Schedule => "AWS::Scheduler::Schedule",
    };
    let source_arn = match (source, owner.arn.rsplit_once('/')) {
        (Source::Schedule, Some((group, _))) => group.replacen(":schedule/", ":schedule-group/", 1),
        _ => owner.arn.clone(),
    };
    let run_task = task_of_target(&described);
    // Queues, topics, functions and log groups admit EventBridge by their own policies, even if the rule has a role.
    let has_resource_policy = matches!(described.arn.split(':').nth(2), Some("sqs" | "sns" | "lambda" | "logs"));
    let rule_role = owner.role_arn.clone().filter(|_| !has_resource_policy);
    Target {
        owner: account.resource(resource_type, &owner.arn, &owner.name),
        source,
        source_arn,
        is_enabled: owner.state.as_deref() != Some("DISABLED"),
        arn: described.arn,
        role: described.role_arn.or(rule_role).filter(|role| !role.is_empty()),
        dead_letter_queue: described.dead_letter_config.and_then(|config| config.arn),
        input: described.input,
        run_task,
    }
}

fn task_of_target(target: &DescribedTarget) -> Option<RunTaskRequest> {
    let input: Option<Value> = target.input.as_deref().and_then(|input| serde_json::from_str(input).ok());
    if target.arn.ends_with(":aws-sdk:ecs:runTask") {
        return Some(task_request(&input?));
    }
    // Without a constant input, the overrides depend on the event.
    let input = input.unwrap_or(Value::Null);
    Some(known_fields(drydock_automation::task_request(&target.arn, target.ecs_parameters.as_ref()?, input, None)))
}

/// The request of a call that spells RunTask's own fields with capitals.
fn task_request(parameters: &Value) -> RunTaskRequest {
    let Value::Object(fields) = camel(parameters) else { return RunTaskRequest::default() };
    known_fields(fields)
}

/// Keeps the fields of RunTask that are known in advance. A network that depends on the input is present but empty.
fn known_fields(mut fields: Map<String, Value>) -> RunTaskRequest {
    let has_known_cluster = !fields.contains_key("cluster.$") && !fields.get("cluster").is_some_and(is_dynamic);
    let has_network = fields.keys().any(|name| name.starts_with("networkConfiguration"));
    fields.retain(|name, value| {
        // Half of a network would be judged by the wrong defaults, but overrides usually take only variables from the input.
        let is_known = name == "overrides" || !is_dynamic(value);
        is_known && serde_json::from_value::<RunTaskRequest>(json!({ name: value })).is_ok()
    });
    if has_known_cluster {
        fields.entry("cluster").or_insert_with(|| "default".into());
    }
    if has_network {
        fields.entry("networkConfiguration").or_insert_with(|| json!({}));
    }
    // Each remaining field has been read on its own above.
    serde_json::from_value(Value::Object(fields)).unwrap_or_default()
}

/// Whether a value has a JSONPath or a JSONata expression.
fn is_dynamic(value: &Value) -> bool {
    match value {
        Value::String(text) => text.starts_with("$.") || text.starts_with("{%"),
        Value::Array(items) => items.iter().any(is_dynamic),
        Value::Object(fields) => fields.iter().any(|(name, field)| name.ends_with(".$") || is_dynamic(field)),
        _ => false,
    }
}

fn workflow(account: &Account<'_>, summary: &MachineSummary) -> Result<Workflow, Unreadable> {
    let operation = "stepfunctions:DescribeStateMachine";
    let machine: Machine = account.read(operation, &json!({ "stateMachineArn": summary.state_machine_arn }))?;
    // Release 0.2.0 stored any text as a definition. Such a machine can't start, so it makes no calls.
    let definition = serde_json::from_str(&machine.definition).unwrap_or(Value::Null);
    let mut tasks = Vec::new();
    // The rules would take the expressions of JSONata for plain names.
    if drydock_services::can_run_workflow(&account.reader(), &machine.definition)? {
        collect_task_states(&definition, &mut tasks);
    }
    Ok(Workflow {
        resource: account.resource("AWS::StepFunctions::StateMachine", &summary.state_machine_arn, &summary.name),
        role: machine.role_arn,
        is_express: machine.r#type.as_deref() == Some("EXPRESS"),
        has_logging: machine
            .logging_configuration
            .and_then(|logging| logging.level)
            .is_some_and(|level| level != "OFF"),
        has_tracing: machine.tracing_configuration.is_some_and(|tracing| tracing.enabled == Some(true)),
        key: machine.encryption_configuration.and_then(|encryption| encryption.kms_key_id),
        definition,
        tasks,
    })
}

/// The JSON parser has bounded the depth of the recursion.
fn collect_task_states(graph: &Value, tasks: &mut Vec<TaskState>) {
    for (name, state) in graph["States"].as_object().into_iter().flatten() {
        let branches = state["Branches"].as_array().into_iter().flatten();
        for inner_graph in branches.chain(state.get("ItemProcessor")).chain(state.get("Iterator")) {
            collect_task_states(inner_graph, tasks);
        }
        let Some(resource) = state["Resource"].as_str() else { continue };
        let parameters = state.get("Arguments").unwrap_or(&state["Parameters"]);
        tasks.push(TaskState {
            name: name.clone(),
            resource: resource.to_owned(),
            parameters: parameters.clone(),
            assumes_role: state.get("Credentials").is_some(),
            run_task: resource.contains(":ecs:runTask").then(|| task_request(parameters)),
        });
    }
}
