//! The calls of container instances, whose role also steps in for the roles that a task lacks.

use drydock_ec2::LaunchSettings;
use drydock_proto::ecs::LaunchType;
use serde::Deserialize;
use serde_json::{Value, json};

use super::send;
use crate::Consequence::{BrokenFeature, NeverSteady, Refused};
use crate::permissions::call::{Actor, Call, Caller, Purpose, regional_arn};
use crate::{Account, FindingResource, Unreadable, Workload, managed};

const INSTANCE_POLICY: &str = "service-role/AmazonEC2ContainerServiceforEC2Role";

const JOIN: Purpose = Purpose::new(
    NeverSteady,
    "join the cluster",
    "The instances never register, and the error is `No Container Instances were found in your cluster`.",
)
.granted_by(INSTANCE_POLICY);
const WORK: Purpose = Purpose::new(NeverSteady, "run tasks", "The instances register, but their tasks stay PENDING.")
    .granted_by(INSTANCE_POLICY);
const METRICS: Purpose =
    Purpose::new(BrokenFeature, "report metrics", "The services have no metrics of CPU and memory.")
        .granted_by(INSTANCE_POLICY);
const MANAGED_POLICY: &str = "AmazonECSInstanceRolePolicyForManagedInstances";
const MANAGED_JOIN: Purpose =
    Purpose::new(NeverSteady, "join the cluster", "The instances never register, so tasks stay PROVISIONING.")
        .granted_by(MANAGED_POLICY);
const MANAGED_WORK: Purpose = WORK.granted_by(MANAGED_POLICY);
const MANAGED_METRICS: Purpose = METRICS.granted_by(MANAGED_POLICY);
const HOOK: Purpose = Purpose::new(
    Refused,
    "notify a lifecycle hook's target",
    "The hook is refused with `Unable to publish test message to notification target`.",
);

/// An Auto Scaling group whose instances join a cluster, or a provider of Managed Instances.
pub(in crate::permissions) struct Fleet {
    group: FindingResource,
    cluster: String,
    provider: Option<String>,
    caller: Caller,
    is_managed: bool,
}

#[derive(Deserialize)]
struct Hook {
    #[serde(rename = "RoleARN")]
    role: Option<String>,
    #[serde(rename = "NotificationTargetARN")]
    target: Option<String>,
}

fn fleets<'a>(account: &'a Account<'_>) -> &'a [Fleet] {
    account.policies.fleets.get_or_init(|| {
        let groups = drydock_ec2::launch_settings(account.query.state, account.query.scope).into_iter();
        let fleets = groups.map(|settings| {
            let group = account.resource("AWS::AutoScaling::AutoScalingGroup", &settings.arn, &settings.name);
            let caller =
                instance_role(account, &settings).unwrap_or_else(|| Caller::UnknownInstances(group.clone().into()));
            Fleet { group, cluster: settings.cluster, provider: settings.provider, caller, is_managed: false }
        });
        let managed_fleets = managed::providers(account).into_iter().map(|provider| Fleet {
            caller: role_in_profile(account, provider.template.ec2_instance_profile_arn())
                .unwrap_or_else(|| Caller::UnknownInstances(provider.resource.clone().into())),
            cluster: provider.cluster.to_owned(),
            provider: Some(provider.resource.name.clone()),
            group: provider.resource,
            is_managed: true,
        });
        fleets.chain(managed_fleets).collect()
    })
}

/// `None` if Drydock doesn't have the instance profile.
fn instance_role(account: &Account<'_>, settings: &LaunchSettings) -> Option<Caller> {
    let field = &settings.data["IamInstanceProfile"];
    let named =
        [field, &field["Arn"], &field["Name"]].into_iter().filter_map(Value::as_str).find(|name| !name.is_empty());
    let Some(profile) = named else {
        let template = match settings.data["LaunchConfigurationARN"].as_str() {
            Some(arn) => account.resource("AWS::AutoScaling::LaunchConfiguration", arn, &settings.template_name),
            None => account.resource("AWS::EC2::LaunchTemplate", &settings.template_id, &settings.template_name),
        };
        return Some(Caller::Missing(template.into(), "instance profile"));
    };
    role_in_profile(account, profile)
}

/// `None` if Drydock doesn't have the instance profile with this name or ARN.
pub(super) fn role_in_profile(account: &Account<'_>, profile: &str) -> Option<Caller> {
    let name = profile.rsplit('/').next()?;
    let response: Value = account.read("iam:GetInstanceProfile", &json!({ "InstanceProfileName": name })).ok()?;
    let profile = &response["InstanceProfile"];
    Some(match profile["Roles"][0]["Arn"].as_str() {
        Some(role) => Caller::Role(role.to_owned()),
        None => Caller::Missing(
            account.resource("AWS::IAM::InstanceProfile", profile["Arn"].as_str()?, name).into(),
            "role",
        ),
    })
}

/// A task's role of some kind, or else the roles of the instances on which the task may run.
pub(super) fn role_or_substitutes(
    account: &Account<'_>,
    workload: &Workload<'_>,
    role: Option<&str>,
    kind: &'static str,
) -> Vec<Actor> {
    let actor = |caller| Actor::new(account, &workload.resource, caller);
    if let Some(role) = role {
        return vec![actor(Caller::Role(role.to_owned()))];
    }
    if workload.launch_type == LaunchType::Fargate {
        return vec![actor(Caller::Missing(workload.definition_resource.clone().into(), kind))];
    }
    let is_candidate = |fleet: &&Fleet| {
        workload.may_use(fleet.provider.as_deref(), fleet.is_managed) && *fleet.cluster == *workload.cluster.name
    };
    let mut actors: Vec<Actor> =
        fleets(account).iter().filter(is_candidate).map(|fleet| actor(fleet.caller.clone())).collect();
    if actors.is_empty() {
        let arn = regional_arn(account, "ecs", &format!("cluster/{}", workload.cluster.name));
        let cluster = account.resource("AWS::ECS::Cluster", &arn, &workload.cluster.name);
        actors.push(actor(Caller::UnknownInstances(cluster.into())));
    }
    actors
}

pub(super) fn of_agents(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    for fleet in fleets(account) {
        let [join, work, metrics] =
            if fleet.is_managed { [&MANAGED_JOIN, &MANAGED_WORK, &MANAGED_METRICS] } else { [&JOIN, &WORK, &METRICS] };
        if let Caller::Role(role) = &fleet.caller {
            calls.push(Actor::service(account, &fleet.group, "ec2.amazonaws.com").assumes(join, role));
        }
        let cluster = regional_arn(account, "ecs", &format!("cluster/{}", fleet.cluster));
        let instance = regional_arn(account, "ecs", &format!("container-instance/{}/*", fleet.cluster));
        let mut agent = Actor::new(account, &fleet.group, fleet.caller.clone());
        agent.context.set("ecs:cluster", &cluster);
        calls.push(agent.calls(join, "ecs:RegisterContainerInstance", &cluster));
        calls.push(agent.calls(work, "ecs:DiscoverPollEndpoint", "*"));
        calls.push(agent.calls(work, "ecs:Poll", &instance));
        calls.push(agent.calls(work, "ecs:SubmitTaskStateChange", &cluster));
        calls.push(agent.calls(metrics, "ecs:StartTelemetrySession", &instance).optional());
        if fleet.is_managed {
            continue;
        }

        let request = json!({ "AutoScalingGroupName": fleet.group.name });
        for hook in account.list::<Hook>("autoscaling:DescribeLifecycleHooks", request, "LifecycleHooks")? {
            let Some((role, target)) = hook.role.zip(hook.target).filter(|(_, target)| !target.is_empty()) else {
                continue;
            };
            calls.push(Actor::service(account, &fleet.group, "autoscaling.amazonaws.com").assumes(&HOOK, &role));
            calls.push(send(&Actor::role(account, &fleet.group, &role), &HOOK, &target));
        }
    }
    Ok(())
}
