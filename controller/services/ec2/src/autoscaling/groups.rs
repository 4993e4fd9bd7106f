//! The operations on groups, in AWS's shapes.

use std::collections::BTreeSet;

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::table::reads::page;
use drydock_kit::table::template::{items, number, seconds, text, texts};
use drydock_kit::table::{Answered, Decided, Does, Members, Operation, Record, Records, WHOLE, changes};
use drydock_kit::{AwsError, Millis};
use drydock_model::ids;
use serde_json::{Value, json};

use super::fleet::{Group, MACHINES_MAX, Machine, Phase};
use super::{GROUP, HOOK, WARM_POOL, balancing, launch};
use crate::recorded::version_of;

/// After this an activity says that nobody starts the machine, so that clients stop waiting.
const UNSTARTED_MS: Millis = 60_000;
/// AWS's quota.
const TAGS_MAX: usize = 50;
const ONE_WAY: &str =
    "Valid requests must contain either LaunchTemplate, LaunchConfigurationName or MixedInstancesPolicy, and only one.";
/// What is meant where a request names none.
const PROCESSES: [&str; 9] = [
    "Launch",
    "Terminate",
    "AddToLoadBalancer",
    "AlarmNotification",
    "AZRebalance",
    "HealthCheck",
    "InstanceRefresh",
    "ReplaceUnhealthy",
    "ScheduledActions",
];
const METRICS: [&str; 8] = [
    "GroupMinSize",
    "GroupMaxSize",
    "GroupDesiredCapacity",
    "GroupInServiceInstances",
    "GroupPendingInstances",
    "GroupStandbyInstances",
    "GroupTerminatingInstances",
    "GroupTotalInstances",
];

/// Keeps a group, after all that is due.
pub(super) fn settled(records: &Records<'_>, mut group: Group) -> Result<Decided, AwsError> {
    group.settle(records);
    Ok((vec![group.put(records)?], Members::new()))
}

pub(super) fn without_nulls(mut value: Value) -> Value {
    if let Value::Object(members) = &mut value {
        members.retain(|_, member| !member.is_null());
    }
    value
}

pub(super) fn create(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let mut plain = given.clone();
    let lists = ["Tags", "TrafficSources", "TargetGroupARNs", "LifecycleHookSpecificationList"];
    plain.retain(|name, _| !lists.contains(&name.as_str()));
    let (_, made) = changes::decide(*records, &Operation::new("", Does::Create, GROUP, WHOLE), &plain)?;
    let mut group = Group::read(made);
    change(records, &mut group, &plain)?;
    set_tags(records, &mut group, items(given, "Tags"), true)?;
    set_entries(&mut group, "TrafficSources", "Identifier", sources(given), true);
    let (mut changes, answer) = settled(records, group)?;
    for hook in items(given, "LifecycleHookSpecificationList") {
        let mut whole = records.filling(&[]).members(records.kind(HOOK).defaults);
        whole.extend(hook.clone());
        whole.insert("AutoScalingGroupName".to_owned(), json!(text(given, "AutoScalingGroupName")));
        changes.push(records.put(records.kind(HOOK), whole)?);
    }
    Ok((changes, answer))
}

pub(super) fn update(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let mut group = Group::named(records, given)?;
    change(records, &mut group, given)?;
    settled(records, group)
}

/// Takes over what is given, and checks the whole.
pub(super) fn change(records: &Records<'_>, group: &mut Group, given: &Members) -> Result<(), AwsError> {
    let lacking = ["InstanceId", "LoadBalancerNames", "AvailabilityZoneIds"];
    if let Some(name) = lacking.into_iter().find(|name| !texts(given.get(*name)).concat().is_empty()) {
        return Err(records.invalid(
            Gap,
            format!("Drydock doesn't support {name}: use a launch template, subnets and target groups."),
        ));
    }
    let templates = ["LaunchTemplate", "MixedInstancesPolicy"];
    let has_configuration = |members: &Members| !text(members, "LaunchConfigurationName").is_empty();
    let ways = templates.iter().filter(|way| given.contains_key(**way)).count() + usize::from(has_configuration(given));
    if ways > 1 {
        return Err(records.invalid(Aws, ONE_WAY));
    }
    if ways == 1 {
        group.members.retain(|name, _| !templates.contains(&name.as_str()));
        if has_configuration(&group.members) {
            group.members.remove("LaunchConfigurationName");
        }
    }
    group.members.extend(given.clone());
    if group.members.get("DefaultInstanceWarmup") == Some(&json!(-1)) {
        group.members.remove("DefaultInstanceWarmup");
    }
    let needs_names = ways == 1 || launch::specification(&group.members).is_none();
    if launch::configuration(records, &group.members)?.is_none() && needs_names {
        name_template(records, &mut group.members)?;
    }
    if given.contains_key("VPCZoneIdentifier") {
        name_zones(records, &mut group.members)?;
    }
    if texts(group.members.get("AvailabilityZones")).is_empty() {
        return Err(records.invalid(Aws, "At least one Availability Zone or VPC Subnet is required."));
    }
    let sizes = ["MinSize", "MaxSize", "DesiredCapacity"];
    if let Some(name) = sizes.into_iter().find(|name| given.get(*name).is_some_and(|size| size.as_i64() < Some(0))) {
        return Err(records.invalid(Aws, format!("{name} must be greater than or equal to 0.")));
    }
    let [least, most, desired] = sizes.map(|name| number(&group.members, name));
    if least > most {
        return Err(
            records.invalid(Aws, format!("Max bound, {most}, must be greater than or equal to min bound, {least}"))
        );
    }
    if given.contains_key("DesiredCapacity") && !(least..=most).contains(&desired) {
        let text =
            format!("Desired capacity:{desired} must be between the specified min size:{least} and max size:{most}");
        return Err(records.invalid(Aws, text));
    }
    group.desire(desired);
    Ok(())
}

/// Gives its launch template both id and name, as answers have them.
fn name_template(records: &Records<'_>, group: &mut Members) -> Result<(), AwsError> {
    let Some(mut named) = launch::specification(group).cloned() else {
        return Err(records.invalid(Aws, ONE_WAY));
    };
    let invalid = |error: AwsError| {
        records.invalid(
            error.origin.clone(),
            format!("You must use a valid fully-formed launch template. {}", error.message),
        )
    };
    let version = version_of(records, &named).map_err(invalid)?;
    named.entry("Version").or_insert_with(|| json!("$Default"));
    named.extend(["LaunchTemplateId", "LaunchTemplateName"].map(|name| (name.to_owned(), json!(text(&version, name)))));
    match group.get_mut("MixedInstancesPolicy") {
        Some(Value::Object(mixed)) => {
            let mut distribution = records.filling(&[]).members(
                r#"{ "OnDemandAllocationStrategy": "prioritized", "OnDemandBaseCapacity": 0,
                     "OnDemandPercentageAboveBaseCapacity": 100, "SpotAllocationStrategy": "lowest-price" }"#,
            );
            distribution
                .extend(mixed.get("InstancesDistribution").and_then(Value::as_object).cloned().unwrap_or_default());
            mixed.insert("InstancesDistribution".to_owned(), distribution.into());
            if let Some(Value::Object(template)) = mixed.get_mut("LaunchTemplate") {
                template.insert("LaunchTemplateSpecification".to_owned(), named.into());
            }
        }
        _ => drop(group.insert("LaunchTemplate".to_owned(), named.into())),
    }
    Ok(())
}

/// Its zones are those of its subnets.
fn name_zones(records: &Records<'_>, group: &mut Members) -> Result<(), AwsError> {
    let known = records.state.known_subnets(records.scope);
    let subnets = text(group, "VPCZoneIdentifier").split(',').map(str::trim).filter(|id| !id.is_empty());
    let zones = subnets.map(|id| {
        let found = known.iter().find(|subnet| *subnet.id == *id).map(|subnet| subnet.availability_zone.to_string());
        found.ok_or_else(|| records.invalid(Origin::missing(&id), format!("The subnet ID '{id}' does not exist")))
    });
    let zones = zones.collect::<Result<BTreeSet<String>, _>>()?;
    if !zones.is_empty() {
        group.insert("AvailabilityZones".to_owned(), json!(zones));
    }
    Ok(())
}

pub(super) fn delete(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let group = Group::named(records, given)?;
    let is_forced = given.get("ForceDelete") == Some(&json!(true));
    let protection = text(&group.members, "DeletionProtection");
    let is_protected = protection == "prevent-all-deletion" || (protection == "prevent-force-deletion" && is_forced);
    if is_protected && records.state.schema() >= drydock_state::command::SCHEMA_STRICTER {
        let why = "The group can't be deleted in this way while its DeletionProtection is set. Set it to 'none' first.";
        return Err(records.refused(Aws, ("ValidationError", why), &[]));
    }
    if !group.fleet.machines.is_empty() && !is_forced {
        let text = "You cannot delete an AutoScalingGroup while there are instances or pending Spot instance request(s) \
                    still in the group.";
        return Err(records.refused(Aws, ("ResourceInUseFault", text), &[]));
    }
    changes::decide(*records, &Operation::new("", Does::Delete, GROUP, "{}"), given)
}

fn instance(group: &Group, machine: &Machine) -> Value {
    let launch = &machine.launch;
    let state = match machine.phase {
        Phase::Pending => "Pending",
        Phase::InService => "InService",
        Phase::Draining => "Terminating:Wait",
    };
    let template = (!launch.template_id.is_empty()).then(|| {
        json!({
            "LaunchTemplateId": launch.template_id, "LaunchTemplateName": launch.template_name,
            "Version": launch.version.to_string(),
        })
    });
    without_nulls(json!({
        "InstanceId": machine.id, "AutoScalingGroupName": group.name(), "InstanceType": launch.instance_type,
        "AvailabilityZone": machine.zone, "LifecycleState": state, "HealthStatus": "Healthy", "ImageId": launch.image,
        "ProtectedFromScaleIn": machine.is_protected, "WeightedCapacity": launch.weight.map(|weight| weight.to_string()),
        "LaunchConfigurationName": template.is_none().then_some(&launch.template_name), "LaunchTemplate": template,
    }))
}

fn warm_pool(records: &Records<'_>, group: &Group) -> Option<(String, Value)> {
    let (_, found) = records.named(records.kind(WARM_POOL), &group.members).ok()?;
    Some(("WarmPoolConfiguration".to_owned(), found.members.into()))
}

/// ECS tags the group of a capacity provider. As on AWS, Terraform then plans to remove the tag unless it is declared.
fn tag_of_provider(records: &Records<'_>, group: &Group) -> Option<Value> {
    const KEY: &str = "AmazonECSManaged";
    let is_declared = items(&group.members, "Tags").any(|tag| text(tag, "Key") == KEY);
    (!is_declared && group.provider(records).is_some()).then(|| {
        json!({ "ResourceId": group.name(), "ResourceType": "auto-scaling-group", "Key": KEY, "Value": "", "PropagateAtLaunch": true })
    })
}

/// Whether a group has a tag that a filter asks for.
fn has_tag(records: &Records<'_>, group: &Members, filter: &Members) -> Result<bool, AwsError> {
    let (name, values) = (text(filter, "Name"), texts(filter.get("Values")));
    let (key, member) = match (name, name.strip_prefix("tag:")) {
        ("tag-key", _) => (None, "Key"),
        ("tag-value", _) => (None, "Value"),
        (_, Some(key)) => (Some(key), "Value"),
        _ => {
            return Err(records.invalid(
                Gap,
                format!("Filter type {name} is not correct. Allowed Filter types are: tag-key tag-value tag:<key>"),
            ));
        }
    };
    Ok(items(group, "Tags")
        .any(|tag| key.is_none_or(|key| key == text(tag, "Key")) && values.contains(&text(tag, member))))
}

pub(super) fn describe(records: &Records<'_>, given: &Members) -> Answered {
    let (kind, asked) = (records.kind(GROUP), texts(given.get("AutoScalingGroupNames")));
    let mut found = Vec::new();
    for record in records.all(kind) {
        let holds = items(given, "Filters").map(|filter| has_tag(records, &record.members, filter));
        let holds = holds.collect::<Result<Vec<bool>, _>>()?;
        if !holds.contains(&false)
            && (asked.is_empty() || asked.contains(&text(&record.members, "AutoScalingGroupName")))
        {
            found.push(record);
        }
    }
    let shown = |record: Record| {
        let group = Group::read(record.members);
        let mut members = group.members.clone();
        let machines = group.fleet.machines.iter().filter(|_| given.get("IncludeInstances") != Some(&json!(false)));
        members.insert("Instances".to_owned(), machines.map(|machine| instance(&group, machine)).collect());
        members.insert("TargetGroupARNs".to_owned(), target_groups(&group).collect());
        members.extend(warm_pool(records, &group));
        if let (Some(tag), Some(Value::Array(tags))) = (tag_of_provider(records, &group), members.get_mut("Tags")) {
            tags.push(tag);
        }
        members
    };
    let (found, next) = page(records, kind, given, found)?;
    let mut answer = Members::from_iter([("AutoScalingGroups".to_owned(), found.into_iter().map(shown).collect())]);
    answer.extend(next.map(|next| ("NextToken".to_owned(), json!(next))));
    Ok(answer)
}

pub(super) fn describe_instances(records: &Records<'_>, given: &Members) -> Answered {
    let (asked, groups) = (texts(given.get("InstanceIds")), Group::all(records));
    let all = groups.iter().flat_map(|group| group.fleet.machines.iter().map(move |machine| (group, machine)));
    let found = all.filter(|(_, machine)| asked.is_empty() || asked.contains(&machine.id.as_str()));
    let found = found.map(|(group, machine)| instance(group, machine));
    Ok(Members::from_iter([("AutoScalingInstances".to_owned(), found.collect())]))
}

pub(super) fn describe_warm_pool(records: &Records<'_>, given: &Members) -> Answered {
    Ok(warm_pool(records, &Group::named(records, given)?).into_iter().collect())
}

fn activity(group: &Group, at: Millis, description: &str, status: &str, message: Option<&str>) -> Value {
    let bits = description.bytes().fold(u128::from(at), |bits, byte| ids::hash(bits, byte.into()));
    let is_over = matches!(status, "Successful" | "Failed" | "Cancelled");
    without_nulls(json!({
        "ActivityId": ids::uuid(bits, 0), "AutoScalingGroupName": group.name(), "Description": description, "Cause": description,
        "StartTime": seconds(at), "EndTime": seconds(at).filter(|_| is_over), "StatusCode": status, "StatusMessage": message,
        "Progress": if is_over { 100 } else { 50 },
    }))
}

/// A hint for a machine whose user data may name a cluster in a form that Drydock can't read.
fn unread(machine: &Machine) -> Option<&'static str> {
    match &machine.launch.agent {
        None => Some(
            "The instance joins no cluster: Drydock found no ECS_CLUSTER in its user data, which it reads but doesn't run.",
        ),
        Some(agent) if agent.cluster == "default" => Some(
            "The instance joins the cluster default: Drydock found no other ECS_CLUSTER in its user data, which it reads but doesn't run.",
        ),
        Some(_) => None,
    }
}

/// What a group is doing with the machines that it has, and why it has too few. Those that are gone are forgotten.
fn activities(records: &Records<'_>, group: &Group) -> Vec<Value> {
    let missing = group.desired().saturating_sub(group.capacity());
    let why = match launch::next(records, &group.members, missing) {
        Err(error) => Some(error.message),
        Ok(_) => (group.fleet.machines.len() >= MACHINES_MAX)
            .then(|| format!("A group has at most {MACHINES_MAX} machines here.")),
    };
    let short = why
        .filter(|_| missing > 0)
        .map(|why| activity(group, records.now, "Launching a new EC2 instance.", "Failed", Some(&why)));
    let of_machine = |machine: &Machine| {
        let launching = format!("Launching a new EC2 instance: {}", machine.id);
        match machine.phase {
            Phase::InService => match balancing::obstacle(records, group, machine) {
                Some(why) => activity(group, machine.since, &launching, "Cancelled", Some(&why)),
                None => activity(group, machine.since, &launching, "Successful", unread(machine)),
            },
            Phase::Pending if records.now < machine.since + UNSTARTED_MS => {
                activity(group, machine.since, &launching, "PreInService", None)
            }
            Phase::Pending => {
                let why = "Nobody has started it. Only `drydock up` starts machines.";
                activity(group, machine.since, &launching, "Failed", Some(why))
            }
            Phase::Draining => activity(
                group,
                machine.since,
                &format!("Terminating EC2 instance: {}", machine.id),
                "MidTerminatingLifecycleAction",
                None,
            ),
        }
    };
    short.into_iter().chain(group.fleet.machines.iter().rev().map(of_machine)).collect()
}

pub(super) fn describe_activities(records: &Records<'_>, given: &Members) -> Answered {
    let (name, asked) = (text(given, "AutoScalingGroupName"), texts(given.get("ActivityIds")));
    let groups = Group::all(records).into_iter().filter(|group| name.is_empty() || group.name() == name);
    let all = groups.flat_map(|group| activities(records, &group));
    let found = all.filter(|one| asked.is_empty() || asked.iter().any(|id| one["ActivityId"] == **id));
    Ok(Members::from_iter([("Activities".to_owned(), found.collect())]))
}

pub(super) fn protect(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let mut group = Group::named(records, given)?;
    for id in texts(given.get("InstanceIds")) {
        let name = group.name().to_owned();
        let Some(machine) = group.fleet.machines.iter_mut().find(|machine| machine.id == id) else {
            return Err(records.invalid(
                Origin::missing(&id),
                format!("The instance {id} is not part of Auto Scaling group {name}."),
            ));
        };
        machine.is_protected = given.get("ProtectedFromScaleIn") == Some(&json!(true));
    }
    settled(records, group)
}

pub(super) fn terminate(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let id = text(given, "InstanceId");
    let found = Group::all(records).into_iter().find_map(|group| {
        let weight = group.staying().find(|machine| machine.id == id)?.launch.weight.unwrap_or(1);
        Some((group, weight))
    });
    let Some((mut group, weight)) = found else {
        return Err(records.invalid(
            Origin::missing(&id),
            format!("Instance Id not found - No managed instance found for instance ID: {id}"),
        ));
    };
    if given.get("ShouldDecrementDesiredCapacity") == Some(&json!(true)) {
        if group.desired() < group.least() + weight {
            return Err(records
                .invalid(Aws, "Terminating instance without replacement will violate group's min size constraint."));
        }
        group.desire(group.desired() - weight);
    }
    group.retire(id, group.is_drained(records), records.now);
    let begun = activity(&group, records.now, &format!("Terminating EC2 instance: {id}"), "InProgress", None);
    Ok((settled(records, group)?.0, Members::from_iter([("Activity".to_owned(), begun)])))
}

/// Adds entries to one of a group's lists, or takes them out. `key`: the member that tells one from another.
fn set_entries(group: &mut Group, list: &str, key: &str, entries: Vec<Value>, adds: bool) {
    let mut all = group.members.get(list).and_then(Value::as_array).cloned().unwrap_or_default();
    for entry in entries {
        all.retain(|known| known.get(key) != entry.get(key));
        all.extend(adds.then_some(entry));
    }
    group.members.insert(list.to_owned(), all.into());
}

fn edit(
    records: &Records<'_>,
    given: &Members,
    (list, key): (&str, &str),
    entries: Vec<Value>,
    adds: bool,
) -> Result<Decided, AwsError> {
    let mut group = Group::named(records, given)?;
    set_entries(&mut group, list, key, entries, adds);
    settled(records, group)
}

fn processes(records: &Records<'_>, given: &Members, suspends: bool) -> Result<Decided, AwsError> {
    let asked = Some(texts(given.get("ScalingProcesses"))).filter(|asked| !asked.is_empty());
    let asked = asked.unwrap_or_else(|| PROCESSES.to_vec());
    if let Some(other) = asked.iter().find(|name| !PROCESSES.contains(name)) {
        return Err(records
            .invalid(Gap, format!("{other} is not a valid scaling process. Valid ones: {}", PROCESSES.join(", "))));
    }
    let entries = asked.iter().map(|name| json!({ "ProcessName": name, "SuspensionReason": "User suspended" }));
    edit(records, given, ("SuspendedProcesses", "ProcessName"), entries.collect(), suspends)
}

pub(super) fn suspend(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    processes(records, given, true)
}

pub(super) fn resume(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    processes(records, given, false)
}

fn metrics(records: &Records<'_>, given: &Members, enables: bool) -> Result<Decided, AwsError> {
    let group = Group::named(records, given)?;
    let mut asked = texts(given.get("Metrics"));
    if asked.is_empty() {
        asked = items(&group.members, "EnabledMetrics").map(|one| text(one, "Metric")).chain(METRICS).collect();
    }
    let entries = asked.iter().map(|name| json!({ "Metric": name, "Granularity": "1Minute" }));
    edit(records, given, ("EnabledMetrics", "Metric"), entries.collect(), enables)
}

pub(super) fn enable_metrics(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    metrics(records, given, true)
}

pub(super) fn disable_metrics(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    metrics(records, given, false)
}

/// The traffic sources of a request, in either form.
fn sources(given: &Members) -> Vec<Value> {
    let named =
        items(given, "TrafficSources").map(|one| (text(one, "Identifier"), one.get("Type").and_then(Value::as_str)));
    let all = named.chain(texts(given.get("TargetGroupARNs")).into_iter().map(|arn| (arn, None)));
    all.map(|(id, kind)| json!({ "Identifier": id, "Type": kind.unwrap_or("elbv2") })).collect()
}

pub(super) fn target_groups(group: &Group) -> impl Iterator<Item = &str> {
    items(&group.members, "TrafficSources")
        .filter(|one| text(one, "Type") == "elbv2")
        .map(|one| text(one, "Identifier"))
}

pub(super) fn attach(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    edit(records, given, ("TrafficSources", "Identifier"), sources(given), true)
}

pub(super) fn detach(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    edit(records, given, ("TrafficSources", "Identifier"), sources(given), false)
}

/// In both forms: each operation's answer has one of them.
pub(super) fn describe_sources(records: &Records<'_>, given: &Members) -> Answered {
    let (group, kind) = (Group::named(records, given)?, text(given, "TrafficSourceType"));
    let sources = items(&group.members, "TrafficSources").filter(|one| kind.is_empty() || text(one, "Type") == kind);
    let sources = sources
        .map(|one| json!({ "Identifier": text(one, "Identifier"), "Type": text(one, "Type"), "State": "Added" }));
    let groups = target_groups(&group).map(|arn| json!({ "LoadBalancerTargetGroupARN": arn, "State": "Added" }));
    Ok(Members::from_iter([
        ("TrafficSources".to_owned(), sources.collect()),
        ("LoadBalancerTargetGroups".to_owned(), groups.collect()),
    ]))
}

fn set_tags<'a>(
    records: &Records<'_>,
    group: &mut Group,
    tags: impl Iterator<Item = &'a Members>,
    adds: bool,
) -> Result<(), AwsError> {
    let whole = |tag: &Members| {
        json!({
            "ResourceId": group.name(), "ResourceType": "auto-scaling-group", "Key": text(tag, "Key"), "Value": text(tag, "Value"),
            "PropagateAtLaunch": tag.get("PropagateAtLaunch") != Some(&json!(false)),
        })
    };
    let entries: Vec<Value> = tags.take(TAGS_MAX + 1).map(whole).collect();
    let is_many = entries.len() > TAGS_MAX;
    set_entries(group, "Tags", "Key", entries, adds);
    if is_many || items(&group.members, "Tags").count() > TAGS_MAX {
        return Err(records.refused(Aws, (records.service.limit, "A group can have at most 50 tags."), &[]));
    }
    Ok(())
}

/// Each tag names its group.
fn tags(records: &Records<'_>, given: &Members, adds: bool) -> Result<Decided, AwsError> {
    let names: BTreeSet<&str> = items(given, "Tags").map(|tag| text(tag, "ResourceId")).collect();
    let changed = names.into_iter().map(|name| {
        let mut group = Group::named(records, &Members::from_iter([("AutoScalingGroupName".to_owned(), json!(name))]))?;
        set_tags(records, &mut group, items(given, "Tags").filter(|tag| text(tag, "ResourceId") == name), adds)?;
        group.put(records)
    });
    Ok((changed.collect::<Result<_, _>>()?, Members::new()))
}

pub(super) fn tag(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    tags(records, given, true)
}

pub(super) fn untag(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    tags(records, given, false)
}
