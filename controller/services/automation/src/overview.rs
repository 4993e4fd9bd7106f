//! The list behind `drydock automation`: the alarms, scaling, rules and schedules of all regions, and the kinds that other services add.

use drydock_kit::table::rows::set;
use drydock_kit::table::{Answered, Members, Records};
use drydock_kit::{Millis, Query, Scope, State};
use drydock_state::query::component::{Component, Condition};
use serde_json::{Value, json};

use crate::activation::{ACTIVATE_ANY, is_active, other_kinds, syntax_problem};
use crate::cloudwatch::ALARMS;
use crate::events::{RULES, targets_of};
use crate::proto::state::{Timetable, Trigger};
use crate::resource::{Fields as _, ISO, format_time, load_all};
use crate::scaling::{ACTIONS, POLICIES, TARGETS};
use crate::scheduler::SCHEDULES;

pub(crate) const LIST: &str = "ListAutomation";
/// A rule or a schedule counts as failing for this long after a failed invocation.
const FAILING_MS: Millis = 10 * 60_000;
/// Resources in one response. The request's `skip` continues the list.
const PAGE_MAX: usize = 1_000;
/// The start of each kind's names in the state, the kind's name, and the field that names a resource.
const KINDS: [(&str, &str, &str); 6] = [
    (TARGETS, "scalable target", "ResourceId"),
    (POLICIES, "scaling policy", "PolicyName"),
    (ACTIONS, "scheduled action", "ScheduledActionName"),
    (ALARMS, "alarm", "AlarmName"),
    (RULES, "rule", "Name"),
    (SCHEDULES, "schedule", "Name"),
];

pub(crate) fn list(records: &Records<'_>, given: &Members) -> Answered {
    let state = records.state;
    let kinds = state
        .scopes()
        .filter(|scope| scope.account == records.scope.account)
        .flat_map(|scope| KINDS.map(|kind| (scope, kind)));
    let all = kinds
        .flat_map(|(scope, kind)| load_all(state, scope, kind.0).into_iter().map(move |found| (scope, kind, found)));
    let own = all.filter(|(_, _, (_, fields))| !fields.text("AlarmName").starts_with("TargetTracking-"));
    let own: Vec<_> = own.collect();
    let skipped = given.count("skip").unwrap_or(0) as usize;
    let others = of_other_services(records).into_iter().skip(skipped.saturating_sub(own.len()));
    let page = own.into_iter().skip(skipped).take(PAGE_MAX).map(|(scope, (prefix, kind, name), (key, fields))| {
        let invalid = syntax_problem(&fields);
        let own_state = invalid.as_ref().map(|_| "INVALID").or(fields["StateValue"].as_str()).or(fields["State"].as_str()).unwrap_or("ENABLED");
        let trigger = state.document::<Trigger>(scope, &key);
        let problem = trigger.as_ref().filter(|one| !one.problem.is_empty()).map(|one| format!("{}: {}", format_time(ISO, one.problem_at), one.problem));
        set(json!({
            "region": scope.region, "kind": kind, "name": fields[name], "key": key, "summary": summary(state, scope, prefix, &key, &fields),
            "state": if is_active(state, scope, &key) { own_state } else { "RECORDED" },
            "next": state.document::<Timetable>(scope, &key).and_then(|times| times.next_due()).map(|due| format_time(ISO, due)),
            "invocations": trigger.map(|one| json!({ "succeeded": one.successes, "failed": one.failures, "waiting": one.pending })),
            "problem": invalid.or(problem),
        }))
    });
    Ok(set(json!({ "resources": page.chain(others).take(PAGE_MAX).collect::<Value>() })))
}

fn of_other_services(records: &Records<'_>) -> Vec<Members> {
    let mut listed = Vec::new();
    for scope in records.state.scopes().filter(|scope| scope.account == records.scope.account) {
        for kind in other_kinds(records.state) {
            listed.extend((kind.list)(records.state, scope).into_iter().map(|resource| {
                set(json!({
                    "region": scope.region, "kind": kind.kind, "name": resource.name, "key": resource.key, "summary": resource.summary,
                    "state": if resource.is_active { "ENABLED" } else { "RECORDED" }, "problem": resource.problem,
                    "activatedBy": (!resource.is_active).then_some(ACTIVATE_ANY),
                }))
            }));
        }
    }
    listed
}

/// The schedules, rules and scheduled actions of a region.
pub(crate) fn components(&Query { state, scope, now, .. }: &Query<'_>) -> Vec<Component> {
    let mut all = Vec::new();
    for (prefix, kind, name) in
        [(SCHEDULES, "Schedule", "Name"), (RULES, "Rule", "Name"), (ACTIONS, "Scheduled action", "ScheduledActionName")]
    {
        for (key, fields) in load_all(state, scope, prefix) {
            let trigger = state.document::<Trigger>(scope, &key);
            let failure = trigger.as_ref().filter(|one| !one.problem.is_empty());
            let (condition, status, problem) = match (syntax_problem(&fields), failure) {
                _ if !is_active(state, scope, &key) => (
                    Condition::Warning,
                    "recorded",
                    "The resource does nothing until you run `drydock automation activate`.".to_owned(),
                ),
                _ if fields["State"] == "DISABLED" => (Condition::Idle, "disabled", String::new()),
                (Some(why), _) => (Condition::Failing, "invalid", format!("The resource never fires, because {why}.")),
                (_, Some(one)) if now < one.problem_at + FAILING_MS => {
                    (Condition::Failing, "failing", one.problem.clone())
                }
                _ => (Condition::Healthy, "enabled", String::new()),
            };
            let next = state.document::<Timetable>(scope, &key).and_then(|times| times.next_due());
            let facts = [
                ("Action", Some(summary(state, scope, prefix, &key, &fields))),
                ("Time zone", Some([fields.text("ScheduleExpressionTimezone"), fields.text("Timezone")].concat())),
                ("Next run", next.map(|due| format_time("%a %-d %b %Y, %H:%M UTC", due))),
                (
                    "Invocations",
                    trigger.as_ref().map(|one| {
                        format!("{} succeeded, {} failed, {} waiting", one.successes, one.failures, one.pending)
                    }),
                ),
                ("Pattern", Some(fields.text("EventPattern").to_owned())),
                ("Latest failure", failure.filter(|_| problem.is_empty()).map(|one| one.problem.clone())),
            ];
            let (name, facts) =
                (fields.text(name).to_owned(), facts.map(|(label, value)| (label, value.unwrap_or_default())).into());
            all.push(Component {
                kind,
                name,
                arn: fields.text(if prefix == ACTIONS { "ScheduledActionARN" } else { "Arn" }).to_owned(),
                condition,
                status: status.to_owned(),
                problem,
                facts,
                summary: fields["ScheduleExpression"].as_str().unwrap_or(fields.text("EventBusName")).to_owned(),
                sends_to: target_arns(state, scope, prefix, &key, &fields),
                ..Component::default()
            });
        }
    }
    all
}

fn target_arns(state: &State, scope: &Scope, prefix: &str, key: &str, fields: &Value) -> Vec<String> {
    match prefix {
        SCHEDULES => vec![fields["Target"].text("Arn").to_owned()],
        RULES => {
            load_all(state, scope, &targets_of(key)).iter().map(|(_, target)| target.text("Arn").to_owned()).collect()
        }
        _ => Vec::new(),
    }
}

fn summary(state: &State, scope: &Scope, prefix: &str, key: &str, fields: &Value) -> String {
    let short = |target: &Value| {
        let arn = target["EcsParameters"]["TaskDefinitionArn"].as_str().unwrap_or(target.text("Arn"));
        arn.splitn(6, ':').last().unwrap_or_default().to_owned()
    };
    let event = format!("a match on the bus {}", fields.text("EventBusName"));
    let when = fields["ScheduleExpression"].as_str().unwrap_or(&event);
    match prefix {
        TARGETS => format!("{} to {} tasks", fields["MinCapacity"], fields["MaxCapacity"]),
        POLICIES => format!("{} of {}", fields.text("PolicyType"), fields.text("ResourceId")),
        ACTIONS => format!("{} for {}", fields.text("Schedule"), fields.text("ResourceId")),
        ALARMS => {
            let operator = fields.text("ComparisonOperator");
            let sign = [("Less", "<"), ("Greater", ">"), ("Equal", "=")]
                .map(|(word, sign)| if operator.contains(word) { sign } else { "" })
                .concat();
            format!("{} {sign} {}", fields["MetricName"].as_str().unwrap_or("an expression"), fields["Threshold"])
        }
        SCHEDULES => format!("{when} invokes {}", short(&fields["Target"])),
        _ => {
            let targets: Vec<_> =
                load_all(state, scope, &targets_of(key)).iter().map(|(_, target)| short(target)).collect();
            format!("{when} invokes {}", if targets.is_empty() { "nothing".to_owned() } else { targets.join(", ") })
        }
    }
}
