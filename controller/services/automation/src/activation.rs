//! Resources that don't act. Release 0.2.0 only recorded alarms, scalable targets, rules and schedules, and an upgrade must not start to
//! scale services or run tasks by surprise, so those resources wait for an explicit activation.

use drydock_kit::activation::{Activatable, WAITS};
use drydock_kit::pattern::Pattern;
use drydock_kit::table::rows::set;
use drydock_kit::table::{Answered, Described, Members, Records, write_by_name};
use drydock_kit::{Apply, Registry, SCHEMA_KEPT_DATA, Scope, State};
use drydock_state::query::catalog::{Entry, Reference};
use serde_json::{Value, json};

use crate::calendar::Expression;
use crate::cloudwatch::{self, ALARMS, Condition};
use crate::events::{self, RULES};
use crate::proto::state::{AlarmWatch, Scaler, Trigger};
use crate::resource::{self, Fields};
use crate::scaling::{self, TARGETS};
use crate::scheduler::{self, SCHEDULES};

pub(crate) const ACTIVATE: &str = "Activate";
/// The same write, for the kinds of other services. An earlier schema refuses it, where [`ACTIVATE`] would skip them in silence.
pub(crate) const ACTIVATE_ANY: &str = "ActivateAnyKind";

/// Whether a resource acts, given its name in the state.
pub(crate) fn is_active(state: &State, scope: &Scope, name: &str) -> bool {
    if let Some(alarm) = name.strip_prefix(ALARMS) {
        state.document::<AlarmWatch>(scope, alarm).is_some()
    } else if name.starts_with(RULES) || name.starts_with(SCHEDULES) {
        state.document::<Trigger>(scope, name).is_some()
    } else {
        name.split('\0').nth(1).is_some_and(|id| state.document::<Scaler>(scope, id).is_some())
    }
}

/// The kinds that other services activate themselves.
pub(crate) fn other_kinds(state: &State) -> impl Iterator<Item = &'static Activatable> + use<> {
    Registry::of(state).services().flat_map(|service| service.activatable)
}

/// Activates the listed resources. Each has the `kind`, the `region` and the `key` that the overview gives it.
pub(crate) fn activate(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let mut count = 0;
    for item in given.list("resources") {
        let (scope, name) = (Scope { region: item.text("region").to_owned(), ..apply.scope.clone() }, item.text("key"));
        let other_kind = other_kinds(apply.state).find(|kind| kind.kind == item.text("kind"));
        if let Some(kind) = other_kind.filter(|_| apply.schema >= SCHEMA_KEPT_DATA) {
            count += u32::from(apply.in_scope(&scope, |apply| (kind.activate)(apply, name)));
        } else if let Some(fields) =
            resource::load(apply.state, &scope, name).filter(|_| !is_active(apply.state, &scope, name))
        {
            apply.in_scope(&scope, |apply| activate_one(apply, name, &fields));
            count += 1;
        }
    }
    Ok(set(json!({ "activated": count })))
}

fn activate_one(apply: &mut Apply<'_>, name: &str, fields: &Value) {
    if let Some(alarm) = name.strip_prefix(ALARMS) {
        cloudwatch::watch(apply, alarm);
    } else if name.starts_with(TARGETS) {
        scaling::activate(apply, fields.text("ResourceId"));
    } else if name.starts_with(SCHEDULES) {
        scheduler::follow(apply, name, false);
    } else if name.starts_with(RULES) {
        // Release 0.2.0 took rules for any bus. The call is refused if the bus exists.
        drop(write_by_name(apply, "events", "CreateEventBus", &json!({ "Name": fields["EventBusName"] }).to_string()));
        events::follow(apply, name);
    }
}

pub(crate) const DESCRIBED: &[Described] = &[
    Described { service: &scaling::TABLE, kind: "scalable target", is_notable: false, describe: scalable_target },
    Described { service: &scaling::TABLE, kind: "scaling policy", is_notable: false, describe: policy },
    Described { service: &cloudwatch::TABLE, kind: "alarm", is_notable: true, describe: alarm },
    Described { service: &scheduler::TABLE, kind: "schedule", is_notable: true, describe: schedule },
    Described { service: &events::TABLE, kind: "rule", is_notable: true, describe: rule },
    Described { service: &events::TABLE, kind: "target", is_notable: true, describe: target },
];

/// The consequence for a resource that waits for its activation, or else `problem`.
fn consequence(records: &Records<'_>, kind: &str, fields: &Members, problem: Option<String>) -> String {
    let waits =
        records.name(records.kind(kind), fields).is_ok_and(|name| !is_active(records.state, records.scope, &name));
    if waits { WAITS.to_owned() } else { problem.or_else(|| syntax_problem(fields)).unwrap_or_default() }
}

fn scalable_target(records: &Records<'_>, fields: &Members) -> Entry {
    let consequence = match fields.text("ServiceNamespace") {
        "ecs" => consequence(records, "scalable target", fields, None),
        "dynamodb" => "Drydock's policies scale only ECS services".to_owned(),
        _ => "Drydock scales only ECS services".to_owned(),
    };
    Entry::new(fields.text("ResourceId"), consequence, vec![Reference::Scaled(fields.text("ResourceId").to_owned())])
}

fn policy(_: &Records<'_>, fields: &Members) -> Entry {
    let consequence =
        if fields.text("PolicyType") == "PredictiveScaling" { "Drydock has no predictive scaling" } else { "" };
    Entry::new(fields.text("PolicyName"), consequence, vec![Reference::Scaled(fields.text("ResourceId").to_owned())])
}

fn alarm(records: &Records<'_>, fields: &Members) -> Entry {
    let action = cloudwatch::all_actions(fields).find(|action| !cloudwatch::is_supported(action));
    let problem = Condition::of(fields)
        .err()
        .filter(|_| !fields.has("AlarmRule"))
        .map(|problem| problem.to_string())
        .or(action.map(|arn| format!("Drydock can't invoke {arn}")));
    Entry::new(fields.text("AlarmName"), consequence(records, "alarm", fields, problem), Vec::new())
}

/// Release 0.2.0 stored expressions and patterns without checking them.
pub(crate) fn syntax_problem(fields: &impl Fields) -> Option<String> {
    let [expression, zone] = [["ScheduleExpression", "Schedule"], ["ScheduleExpressionTimezone", "Timezone"]]
        .map(|names| names.map(|name| fields.text(name)).concat());
    if !expression.is_empty() && Expression::parse(&expression, &zone).is_none() {
        return Some("its schedule expression or time zone is invalid".to_owned());
    }
    let pattern = Some(fields.text("EventPattern")).filter(|text| !text.is_empty())?;
    Pattern::parse(pattern).err().map(|why| format!("its pattern is invalid: {why}"))
}

fn unsupported(records: &Records<'_>, target: &impl Fields) -> Option<String> {
    let registry = Registry::of(records.state);
    let works = match events::TargetKind::of(target.text("Arn"), records.scope) {
        Some(events::TargetKind::Any(service, operation)) => {
            let is_declared = registry.table(service).and_then(|table| table.operation(&operation)).is_some();
            let is_generated = registry.rpcs().any(|rpc| rpc.package == service && rpc.name == operation);
            let is_built_in = matches!(service, "ecs" | "logs" | "secretsmanager" | "ssm");
            (is_declared || is_generated || is_built_in) && !crate::metrics::is_operation(service, &operation)
        }
        Some(events::TargetKind::Function) => records.state.has_function(records.scope, target.text("Arn")),
        kind => kind.is_some(),
    };
    (!works).then(|| format!("Drydock can't invoke {}", target.text("Arn")))
}

fn schedule(records: &Records<'_>, fields: &Members) -> Entry {
    Entry::new(
        fields.text("Name"),
        consequence(records, "schedule", fields, unsupported(records, fields.field("Target"))),
        Vec::new(),
    )
}

fn rule(records: &Records<'_>, fields: &Members) -> Entry {
    let pattern: Value = serde_json::from_str(fields.text("EventPattern")).unwrap_or_default();
    // Auto Scaling sends only some of its events.
    let detail_types = pattern.list("detail-type");
    let is_sent =
        |kind: &Value| kind == "EC2 Instance Launch Successful" || kind == "EC2 Instance Terminate Successful";
    let hears_groups = detail_types.is_empty() || detail_types.iter().any(is_sent);
    let is_silent = |source: &str| {
        source.strip_prefix("aws.").filter(|name| !(*name == "autoscaling" && hears_groups)).is_some_and(|name| {
            !["ecs", "cloudwatch", "application-autoscaling", "states", "codebuild", "codepipeline", "ecr", "s3"]
                .contains(&name)
        })
    };
    let sources = pattern.list("source");
    let problem = if pattern["detail-type"] == json!(["AWS API Call via CloudTrail"]) {
        Some("Drydock has no CloudTrail".to_owned())
    } else {
        let silent = sources.first().filter(|_| sources.iter().all(|source| source.as_str().is_some_and(is_silent)));
        silent.map(|source| format!("Drydock sends no such events from the source {source}"))
    };
    Entry::new(fields.text("Name"), consequence(records, "rule", fields, problem), Vec::new())
}

fn target(records: &Records<'_>, fields: &Members) -> Entry {
    Entry::new(
        &format!("{}/{}", fields.text("Rule"), fields.text("Id")),
        unsupported(records, fields).unwrap_or_default(),
        Vec::new(),
    )
}
