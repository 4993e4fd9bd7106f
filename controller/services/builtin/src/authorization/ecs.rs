//! The IAM actions and resources of ECS.

use drydock_kit::authorization::Source::{self, Custom, Names};
use drydock_kit::authorization::{ApiRequest, Authorization, Permission, Row, last_segment, on, with_plain_number};
use drydock_model::arn::short_name;
use serde_json::json;

use super::passed_roles;

pub(super) const API: Authorization = Authorization {
    complete: add_cluster,
    passed_roles: passed_roles::of,
    dependent: tag_group,
    ..Authorization::new("ecs", ROWS)
};

const DEFINITIONS: &[Source] = &[Custom(definitions)];
const SERVICES: Source = Custom(services);
const TASKS: Source = Custom(|request| in_cluster(request, "task", "task tasks"));
const INSTANCES: Source =
    Custom(|request| in_cluster(request, "container-instance", "containerInstance containerInstances"));

const ROWS: &[Row] = &[
    on("TagResource UntagResource ListTagsForResource", &[Custom(tagged)]),
    on("RegisterTaskDefinition", &[Custom(new_definition)]),
    on("RunTask StartTask DeregisterTaskDefinition DeleteTaskDefinitions", DEFINITIONS),
    on("DescribeTasks StopTask ExecuteCommand *TaskProtection", &[TASKS]),
    on("CreateExpressGatewayService", &[Custom(new_express_service)]),
    on("*Service DescribeServices ListServiceDeployments UpdateServicePrimaryTaskSet", &[SERVICES]),
    on("*ServiceDeployment*", &[Names("", "serviceDeploymentArn serviceDeploymentArns")]),
    on("DescribeServiceRevisions", &[Names("", "serviceRevisionArns")]),
    on("*TaskSet*", &[Custom(task_sets)]),
    on("ListTasks", &[Custom(listed_instance)]),
    on(
        "ListAttributes ListContainerInstances RegisterContainerInstance DeregisterContainerInstance Submit*",
        &[Custom(|request| vec![request.arn("cluster/", cluster(request))])],
    ),
    on("*Attributes", &[Custom(|request| in_cluster(request, "container-instance", "attributes.targetId"))]),
    on("*ContainerInstances* UpdateContainerAgent", &[INSTANCES]),
    on("*Gateway*", &[Names("gateway/", "name names gateway gatewayRouteArn")]),
    on("RegisterDaemonTaskDefinition", &[Custom(new_daemon_definition)]),
    on("*DaemonTaskDefinition", &[Custom(daemon_definitions)]),
    on("*Daemon *DaemonDeployments DescribeDaemonRevisions", &[Custom(daemons)]),
    on("List* *AccountSetting* DescribeTaskDefinition", &[]),
    on("DiscoverPollEndpoint", &[]),
    on("*Cluster*", &[Names("cluster/", "cluster clusterName clusters")]),
    on("*CapacityProvider*", &[Names("capacity-provider/", "name capacityProvider capacityProviders")]),
];

/// The endings of ECS's operations that don't take place in one cluster.
const WITHOUT_CLUSTER: [&str; 9] = [
    "Resource",
    "ServiceDeployment",
    "DescribeDaemonDeployments",
    "DescribeDaemonRevisions",
    "Gateway",
    "Gateways",
    "GatewayResources",
    "GatewayRoute",
    "GatewayRoutes",
];

/// The field `cluster` doesn't decide where the operations with these nouns take place.
const WITHOUT_CLUSTER_KEY: [&str; 7] = [
    "TaskDefinition",
    "Cluster",
    "AccountSetting",
    "CapacityProvider",
    "ServiceDeployments",
    "ServiceRevisions",
    "ByNamespace",
];

fn add_cluster(request: &ApiRequest<'_>, permission: &mut Permission) {
    if WITHOUT_CLUSTER.iter().any(|noun| request.operation.ends_with(noun)) {
        return;
    }
    let arn = request.arn("cluster/", cluster(request));
    if !WITHOUT_CLUSTER_KEY.iter().any(|noun| request.operation.contains(noun)) {
        permission.certain_keys.insert("ecs:cluster".to_owned(), arn.clone());
    }
    permission.cluster = Some(arn);
}

/// ECS tags a capacity provider's Auto Scaling group with the caller's rights.
fn tag_group(request: &ApiRequest<'_>) -> Vec<Permission> {
    if request.operation != "CreateCapacityProvider" {
        return Vec::new();
    }
    let to_tag = |group: &str| {
        let name = group.split_once(":autoScalingGroupName/").map_or(group, |(_, name)| name);
        let fields = json!({ "Tags": [{ "ResourceId": name, "Key": "AmazonECSManaged" }] });
        Permission::of(request.state, request.scope, "autoscaling", "CreateOrUpdateTags", &fields)
    };
    request.texts("autoScalingGroupProvider.autoScalingGroupArn").map(to_tag).collect()
}

fn cluster<'a>(request: &ApiRequest<'a>) -> &'a str {
    let inside_arn = || match request.text("serviceArn daemonArn")?.split('/').collect::<Vec<_>>()[..] {
        [_, cluster, _] => Some(cluster),
        _ => None,
    };
    request.text("cluster clusterArn").map(short_name).or_else(inside_arn).unwrap_or("default")
}

fn in_cluster(request: &ApiRequest<'_>, kind: &str, fields: &str) -> Vec<String> {
    let start = [kind, "/", cluster(request), "/"].concat();
    // An ARN of the old format lacks the cluster.
    let names = request.texts(fields).map(|name| if name.matches('/').count() == 1 { short_name(name) } else { name });
    names.map(|name| with_plain_id(request.arn(&start, name))).collect()
}

/// ECS finds a task or an instance by its id in any case.
fn with_plain_id(arn: String) -> String {
    match arn.rsplit_once('/') {
        Some((start, id)) if start.contains(":task/") || start.contains(":container-instance/") => {
            format!("{start}/{}", id.to_lowercase())
        }
        _ => arn,
    }
}

fn tagged(request: &ApiRequest<'_>) -> Vec<String> {
    request.texts("resourceArn").map(|arn| with_plain_id(request.arn("", arn))).collect()
}

fn services(request: &ApiRequest<'_>) -> Vec<String> {
    in_cluster(request, "service", "service serviceArn serviceName services")
}

fn daemons(request: &ApiRequest<'_>) -> Vec<String> {
    in_cluster(request, "daemon", "daemonName daemonArn daemonDeploymentArns daemonRevisionArns")
}

/// ECS generates a missing name.
fn new_express_service(request: &ApiRequest<'_>) -> Vec<String> {
    vec![request.arn("service/", &format!("{}/{}", cluster(request), request.text("serviceName").unwrap_or("*")))]
}

fn listed_instance(request: &ApiRequest<'_>) -> Vec<String> {
    let instance = request.text("containerInstance").map_or("*", last_segment);
    vec![request.arn("container-instance/", &format!("{}/{instance}", cluster(request)))]
}

/// A request that names no task set creates one, or is about all of its service's task sets.
fn task_sets(request: &ApiRequest<'_>) -> Vec<String> {
    let Some(service) = services(request).pop() else { return Vec::new() };
    let start = service.replacen(":service/", ":task-set/", 1);
    let named: Vec<String> =
        request.texts("taskSet taskSets").map(|set| format!("{start}/ecs-svc/{}", last_segment(set))).collect();
    if named.is_empty() { vec![format!("{start}/*")] } else { named }
}

/// A family alone stands for its latest revision.
fn definitions(request: &ApiRequest<'_>) -> Vec<String> {
    let latest = || passed_roles::task_definition(&request.query(), request.fields)?.task_definition_arn;
    let with_revision = |arn: String| {
        if arn.matches(':').count() == 5 { latest().unwrap_or(arn + ":*") } else { with_plain_number(arn) }
    };
    request.arns("task-definition/", "taskDefinition taskDefinitions family").into_iter().map(with_revision).collect()
}

fn new_definition(request: &ApiRequest<'_>) -> Vec<String> {
    request.texts("family").map(|family| request.arn("task-definition/", &format!("{family}:*"))).collect()
}

fn new_daemon_definition(request: &ApiRequest<'_>) -> Vec<String> {
    request.texts("family").map(|family| request.arn("daemon-task-definition/", &format!("{family}:*"))).collect()
}

fn daemon_definitions(request: &ApiRequest<'_>) -> Vec<String> {
    let arn = |name| {
        let definition = passed_roles::daemon_definition(&request.query(), name);
        let arn = definition.and_then(|definition| definition.daemon_task_definition_arn);
        arn.unwrap_or_else(|| request.arn("daemon-task-definition/", name))
    };
    request.texts("daemonTaskDefinition").map(arn).collect()
}
