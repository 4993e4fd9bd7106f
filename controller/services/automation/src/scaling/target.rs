//! A scalable target with its ECS service, and the operations on targets and scheduled actions.

use std::sync::Arc;

use drydock_kit::Origin::{self, Aws};
use drydock_kit::table::{Changed, Members, Records};
use drydock_kit::{Apply, AwsError, Leader, SCHEMA_FAIR_STORES, Scope, State, refused, reworded};
use drydock_model::status::ServiceStatus;
use drydock_state::row::ServiceRow;
use serde_json::{Value, json};

use super::activities::{self, Activity};
use super::{ACTION, TABLE, TARGET, policies, sleep, tables};
use crate::calendar::{self, Expression};
use crate::history;
use crate::proto::state::{Scaler, Timetable, TimetableFiring};
use crate::resource::{self, Fields, first_problem};

pub(super) const DIMENSION: &str = "ecs:service:DesiredCount";
/// The start of the names of all targets in the state.
pub(super) const ALL_TARGETS: &str = "application-autoscaling/scalable target/";
/// The starts of the names that the resources of ECS services have in the state.
pub(crate) const TARGETS: &str = "application-autoscaling/scalable target/ecs\0";
pub(crate) const POLICIES: &str = "application-autoscaling/scaling policy/ecs\0";
pub(crate) const ACTIONS: &str = "application-autoscaling/scheduled action/ecs\0";
/// Scheduled actions of a target. More are refused.
const ACTIONS_MAX: usize = 200;

/// The name of a target in the state, or the start of the names of its policies or actions.
pub(crate) fn name_of(kind: &str, resource_id: &str) -> String {
    format!("{kind}{resource_id}\0{DIMENSION}")
}

/// The name in the state of the target that a resource is or belongs to.
pub(super) fn target_of(fields: &impl Fields) -> String {
    let key = ["ServiceNamespace", "ResourceId", "ScalableDimension"].map(|name| fields.text(name));
    format!("{ALL_TARGETS}{}", key.join("\0"))
}

/// The resource id in the name of a target, a policy or an action of an ECS service.
fn resource_id_in(name: &str) -> Option<&str> {
    let mut parts = name.split('\0');
    let (kind, id, dimension) = (parts.next()?, parts.next()?, parts.next()?);
    (kind.ends_with("/ecs") && dimension == DIMENSION).then_some(id)
}

/// The names of the cluster and the service.
pub(super) fn names_in(resource_id: &str) -> Option<(&str, &str)> {
    resource_id.strip_prefix("service/")?.split_once('/')
}

fn service(state: &State, scope: &Scope, resource_id: &str) -> Option<Arc<ServiceRow>> {
    let (cluster, name) = names_in(resource_id)?;
    let cluster = state.cluster_by_name(state.scope_id(scope)?, cluster)?;
    state.service_by_name(cluster.id, name).filter(|row| row.status == ServiceStatus::Active).cloned()
}

/// An active target whose service exists.
pub(super) struct Target {
    pub(super) id: String,
    pub(super) min: u32,
    pub(super) max: u32,
    pub(super) service: Arc<ServiceRow>,
    pub(super) scaler: Scaler,
    pub(super) fields: Value,
}

impl Target {
    pub(super) fn open(state: &State, scope: &Scope, id: &str) -> Option<Self> {
        let (scaler, fields) = (state.document(scope, id)?, resource::load(state, scope, &name_of(TARGETS, id))?);
        let min = fields.count("MinCapacity")?;
        Some(Self {
            id: id.to_owned(),
            min,
            max: fields.count("MaxCapacity")?.max(min),
            service: service(state, scope, id)?,
            scaler,
            fields,
        })
    }

    /// `kind` is `DynamicScalingIn`, `DynamicScalingOut` or `ScheduledScaling`.
    pub(super) fn is_suspended(&self, kind: &str) -> bool {
        self.fields["SuspendedState"][format!("{kind}Suspended")] == true
    }

    /// Stores the scaler, which makes its timer look at the target again.
    pub(super) fn save(mut self, apply: &mut Apply<'_>) {
        self.scaler.changes += 1;
        sleep::keep_accounts(apply, &mut self);
        apply.put_document(apply.scope, &self.id, &self.scaler);
    }

    /// Moves a service that is outside the bounds to the nearer bound, regardless of cooldowns.
    fn enforce_bounds(mut self, apply: &mut Apply<'_>) {
        let (from, to) = (self.service.desired_count, self.service.desired_count.clamp(self.min, self.max));
        if from != to {
            let cause = cause_of_correction(from, to);
            activities::start(apply, &mut self, &Activity { to, cause, ..Activity::default() });
        }
        self.save(apply);
    }
}

/// The cause of an activity that moves a capacity to one of its bounds.
pub(super) fn cause_of_correction(from: u32, to: u32) -> String {
    format!("{} capacity was set to {to}", if to > from { "minimum" } else { "maximum" })
}

pub(super) fn check_target(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let (id, is_ecs) = (given.text("ResourceId"), given.text("ServiceNamespace") == "ecs");
    let (exists, service) =
        (records.named(records.kind(TARGET), given).is_ok(), service(records.state, records.scope, id));
    first_problem(&[(
        is_ecs && (given.text("ScalableDimension") != DIMENSION || names_in(id).is_none()),
        Aws,
        "Unsupported service namespace, resource type or scalable dimension",
    )])
    .map_err(|flaw| records.invalid(flaw.origin, flaw.text))?;
    if is_ecs && service.is_none() {
        return Err(records.invalid(Origin::missing(id), format!("ECS service doesn't exist: {id:.600}")));
    }
    // In earlier entries, the table refuses a missing capacity in its own words.
    let needs_bounds = !exists && records.state.schema() >= SCHEMA_FAIR_STORES;
    first_problem(&[
        (is_ecs && service.is_some_and(|row| row.is_daemon()), Aws, "A service with the DAEMON scheduling strategy can't be scaled."),
        (needs_bounds && !given.has("MinCapacity"), Aws, "Minimum capacity must be specified"),
        (needs_bounds && !given.has("MaxCapacity"), Aws, "Maximum capacity must be specified"),
        (["MinCapacity", "MaxCapacity"].iter().any(|name| given.has(name) && given.count(name).is_none()), Aws, "A capacity must be a whole number that isn't negative."),
        (
            exists && given.field("Tags").as_object().is_some_and(|tags| !tags.is_empty()), Aws,
            "The scalable target that you tried to tag already exists. To update tags on an existing scalable target, use the TagResource API.",
        ),
    ])
    .map_err(|flaw| records.invalid(flaw.origin, flaw.text))
}

/// The error for a missing target has other words here than in the operations on a target's parts.
pub(super) fn check_deregistration(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let text = "No scalable target found for service namespace: {ServiceNamespace}, resource ID: {ResourceId}, scalable \
                dimension: {ScalableDimension}";
    let name = records.name(records.kind(TARGET), given)?;
    if records.get(&name).is_some() || records.state.schema() < SCHEMA_FAIR_STORES {
        return Ok(());
    }
    Err(records.refused(
        Origin::missing(given.text("ScalableDimension")),
        ("ObjectNotFoundException", text),
        &[&*given],
    ))
}

/// The error for a missing action names its target by the UUID whose digits end the target's ARN.
pub(super) fn check_deletion_of_action(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let (Ok((_, target)), Err(error)) =
        (records.named(records.kind(TARGET), given), records.named(records.kind(ACTION), given))
    else {
        return Ok(());
    };
    let arn = target.members.text("ScalableTargetARN");
    let digits = arn.get(arn.len().saturating_sub(32)..).unwrap_or(arn);
    let groups: Vec<&str> = [0..8, 8..12, 12..16, 16..20, 20..32].into_iter().filter_map(|at| digits.get(at)).collect();
    let message = format!(
        "No scheduled action found for service namespace: {}, scalable target ID: {}, scheduled action name: {}",
        given.text("ServiceNamespace"),
        groups.join("-"),
        given.text("ScheduledActionName")
    );
    reworded(records.state.schema(), Ok(()), Err(AwsError { message, ..error }))
}

pub(super) fn bad_time_zone(name: &str) -> AwsError {
    refused(Aws, TABLE.invalid, format!("Invalid schedule timezone: {name:.255}"))
}

pub(super) fn screen_action(_: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    let (schedule, zone) = (given.text("Schedule"), given.text("Timezone"));
    if calendar::time_zone(zone).is_none() {
        return Err(bad_time_zone(zone));
    }
    if given.has("Schedule") && Expression::parse(schedule, "").is_none() {
        return Err(refused(
            Aws,
            TABLE.invalid,
            format!("Invalid schedule expression. Details: {}", mistake_in(schedule)),
        ));
    }
    Ok(())
}

/// What is wrong with a schedule that can't be parsed.
fn mistake_in(schedule: &str) -> String {
    let Some(fields) = schedule.strip_prefix("cron(").and_then(|rest| rest.strip_suffix(')')) else {
        return "Schedule expressions must have the following syntax: rate(<number>\\s?(minutes?|hours?|days?)), \
                cron(<cron_expression>) or at(yyyy-MM-dd'T'HH:mm:ss)."
            .to_owned();
    };
    // The first two fields are times of day, so they never have names.
    match fields.split_whitespace().take(2).find(|field| field.starts_with(char::is_alphabetic)) {
        Some(word) => format!(
            "Invalid CRON expression: error at position 0, details: Illegal characters for this position: '{:.3}'",
            word.to_uppercase()
        ),
        None => "Invalid CRON expression".to_owned(),
    }
}

/// An update keeps the fields that it leaves out, except for StartTime and EndTime.
pub(super) fn check_action(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    records.named(records.kind(TARGET), given)?;
    if let Ok((_, known)) = records.named(records.kind(ACTION), given) {
        for (name, value) in
            drydock_kit::table::rows::some(&known.members, &["Schedule", "Timezone", "ScalableTargetAction"])
        {
            given.entry(name).or_insert(value);
        }
    } else if resource::load_all(records.state, records.scope, &name_of(ACTIONS, given.text("ResourceId"))).len()
        >= ACTIONS_MAX
    {
        return Err(refused(
            Origin::Quota,
            "LimitExceededException",
            format!("A scalable target can have at most {ACTIONS_MAX} scheduled actions."),
        ));
    }
    let [min, max] = ["MinCapacity", "MaxCapacity"].map(|name| given.field("ScalableTargetAction").count(name));
    first_problem(&[
        (!given.has("Schedule"), Aws, "A new scheduled action needs a Schedule."),
        (
            min.is_none() && max.is_none(),
            Aws,
            "At least one of minimum capacity and maximum capacity should be provided.",
        ),
        (max.is_some() && max < min, Aws, "Maximum capacity cannot be less than minimum capacity"),
        (
            given.has("EndTime") && given.time("EndTime") < given.time("StartTime"),
            Aws,
            reworded(records.state.schema(), "EndTime cannot be before StartTime.", "StartTime must be before EndTime"),
        ),
    ])
    .map_err(|flaw| records.invalid(flaw.origin, flaw.text))
}

/// Follows a write of a target, a policy or an action. A target that an earlier release recorded stays inactive with all its parts.
pub(super) fn changed(apply: &mut Apply<'_>, changed: &Changed, response: &mut Members) {
    let Some(id) = resource_id_in(&changed.name) else { return changed_for_table(apply, changed, response) };
    let is_target = changed.name.starts_with(TARGETS);
    if is_target && changed.before.is_none() {
        return activate(apply, id);
    }
    if apply.state.document::<Scaler>(apply.scope, id).is_none() {
        return;
    }
    if changed.name.starts_with(POLICIES) {
        policies::changed(apply, changed, response);
    } else if !is_target {
        schedule(apply, &changed.name);
    } else if resource::load(apply.state, apply.scope, &changed.name).is_none() {
        apply.remove_document::<Scaler>(apply.scope, id);
        sleep::mark_groups(apply, id, &[]);
        history::remove(apply, &changed.name);
    }
    match Target::open(apply.state, apply.scope, id) {
        Some(mut target) if is_target => {
            let was_lifted = |kind: &str| {
                let suspensions = changed.before.as_ref().map(|before| before.field("SuspendedState"));
                suspensions.is_some_and(|all| all[format!("{kind}Suspended")] == true) && !target.is_suspended(kind)
            };
            if apply.schema >= SCHEMA_FAIR_STORES && (was_lifted("DynamicScalingIn") || was_lifted("DynamicScalingOut"))
            {
                target.scaler.resumed_at = Some(apply.now);
            }
            target.enforce_bounds(apply);
        }
        Some(target) => target.save(apply),
        None => {}
    }
}

fn changed_for_table(apply: &mut Apply<'_>, changed: &Changed, response: &mut Members) {
    let start = changed.name.split('\0').next().and_then(|start| start.rsplit_once('/'));
    let Some((kind, tables::NAMESPACE)) = start.filter(|_| apply.schema >= SCHEMA_FAIR_STORES) else { return };
    if kind.ends_with(ACTION) {
        schedule(apply, &changed.name);
    } else if !kind.ends_with(TARGET) {
        policies::changed(apply, changed, response);
    } else if let Some(target) = resource::load(apply.state, apply.scope, &changed.name) {
        tables::enforce_bounds(apply, &target);
    } else {
        history::remove(apply, &changed.name);
    }
}

/// Starts to scale a service by the policies and actions that its target has.
pub(crate) fn activate(apply: &mut Apply<'_>, id: &str) {
    apply.put_document(apply.scope, id, &Scaler { settled_at: apply.now, ..Scaler::default() });
    for (name, _) in resource::load_all(apply.state, apply.scope, &name_of(POLICIES, id)) {
        policies::changed(apply, &Changed { name, before: None }, &mut Members::new());
    }
    resource::load_all(apply.state, apply.scope, &name_of(ACTIONS, id))
        .iter()
        .for_each(|(name, _)| schedule(apply, name));
    if let Some(target) = Target::open(apply.state, apply.scope, id) {
        target.enforce_bounds(apply);
    }
}

fn schedule(apply: &mut Apply<'_>, name: &str) {
    let Some(action) = resource::load(apply.state, apply.scope, name) else {
        return apply.remove_document::<Timetable>(apply.scope, name);
    };
    let (starts_at, ends_at) = (action.time("StartTime"), action.time("EndTime"));
    let (expression, time_zone) = (action.text("Schedule").to_owned(), action.text("Timezone").to_owned());
    Timetable {
        expression,
        time_zone,
        starts_at,
        ends_at,
        origin: starts_at.unwrap_or(apply.now),
        next_from: apply.now,
        window_ms: 0,
    }
    .keep(apply, name);
}

pub(crate) fn fire_action(apply: &mut Apply<'_>, firing: &TimetableFiring) {
    let Some(action) = resource::load(apply.state, apply.scope, &firing.name) else { return };
    let Some(id) = resource_id_in(&firing.name) else {
        if set_bounds(apply, &action) {
            tables::enforce_bounds(apply, &action);
        }
        return;
    };
    if Target::open(apply.state, apply.scope, id).is_some()
        && set_bounds(apply, &action)
        && let Some(target) = Target::open(apply.state, apply.scope, id)
    {
        target.enforce_bounds(apply);
    }
}

/// Gives a target the bounds of its scheduled action. Returns whether it has done so.
fn set_bounds(apply: &mut Apply<'_>, action: &Value) -> bool {
    let target = resource::load(apply.state, apply.scope, &target_of(action));
    let Some(mut target) = target.filter(|target| target["SuspendedState"]["ScheduledScalingSuspended"] != true) else {
        return false;
    };
    let Some((min, max)) = target.count("MinCapacity").zip(target.count("MaxCapacity")) else { return false };
    let own = [("min", "MinCapacity"), ("max", "MaxCapacity")]
        .map(|(word, name)| (word, action["ScalableTargetAction"].count(name)));
    let (mut bounds, mut parts) = ([min, max.max(min)], Vec::new());
    for ((word, count), bound) in own.into_iter().zip(&mut bounds) {
        if let Some(count) = count {
            *bound = count;
            parts.push(format!("{word} capacity to {count}"));
        }
    }
    if parts.is_empty() {
        return false;
    }
    let (change, is_valid) = (parts.join(" and "), bounds[0] <= bounds[1]);
    let (status, message) = match is_valid {
        true => ("Successful", format!("Successfully set {change}")),
        false => ("Failed", "Maximum capacity cannot be less than minimum capacity".to_owned()),
    };
    let cause = format!("scheduled action name {} was triggered", action.text("ScheduledActionName"));
    let fields = json!({ "Description": format!("Setting {change}"), "Cause": cause, "StatusCode": status, "StatusMessage": message });
    activities::record(apply, &target, fields);
    if is_valid {
        (target["MinCapacity"], target["MaxCapacity"]) = (json!(bounds[0]), json!(bounds[1]));
        resource::save(apply, &target_of(&target), &target);
    }
    is_valid
}
