//! Express Mode: what one call creates, how updates are deployed, and that nothing is left in the end.

use drydock_model::capacity::Serves;
use drydock_state::row::Settings;
use drydock_state::{Command, State};
use drydock_world::{World, done, ec2, elb, refused, text};
use serde_json::{Value, json};

use crate::agents::{join, service, settle};

pub(crate) const ROLE: &str = "arn:aws:iam::123456789012:role/infrastructure";
pub(crate) const INVALID: &str = "InvalidParameterException";
const WEB: &str = "arn:aws:ecs:eu-west-1:123456789012:service/default/web";
const CREATE: &str = "ecs:CreateExpressGatewayService";
const UPDATE: &str = "ecs:UpdateExpressGatewayService";
const DELETE: &str = "ecs:DeleteExpressGatewayService";

/// A default VPC with hosts for Fargate in two zones.
pub(crate) fn site() -> World {
    let mut world = crate::world();
    world.apply(Command::NewEpoch);
    for zone in ["a", "b"] {
        let attributes = format!(
            "ecs.availability-zone=eu-west-1{zone} ecs.capability.execution-role-awslogs \
             com.amazonaws.ecs.capability.logging-driver.awslogs com.amazonaws.ecs.capability.docker-remote-api.1.19 \
             com.amazonaws.ecs.capability.docker-remote-api.1.28"
        );
        join(&mut world, zone, Serves::Both, &attributes);
    }
    world
}

/// Lets ten minutes pass, in which a deployment can end.
pub(crate) fn finish(world: &mut World) {
    for _ in 0..2 {
        settle(world);
        world.run_timers();
    }
}

/// The documents and log groups that are new. The key of the load balancers' cookies belongs to the cluster.
pub(crate) fn leaks(world: &World, before: &State) -> Vec<String> {
    let documents = world.state.all_documents();
    let earlier = before.all_documents();
    let added = documents
        .changed_since(&earlier)
        .filter(|key| before.document_row(key).is_none() && !key.kind.contains("cookie"));
    let groups = world.state.log_groups(world.state.scope_id(&world.scope).unwrap());
    added.map(|key| world.state.describe_document(key)).chain(groups.map(|group| group.key.name.to_string())).collect()
}

/// Adds or replaces fields.
pub(crate) fn with(mut request: Value, more: Value) -> Value {
    request.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    request
}

/// One field of each item of a list.
#[track_caller]
pub(crate) fn column(items: &Value, pointer: &str) -> Value {
    items.as_array().unwrap().iter().map(|item| item.pointer(pointer).cloned().unwrap_or_default()).collect()
}

pub(crate) fn load_balancers(world: &mut World) -> Vec<Value> {
    elb::done(world, "DescribeLoadBalancers", json!({}))["LoadBalancers"].as_array().cloned().unwrap_or_default()
}

/// The target revision of the service `web`.
pub(crate) fn revision(world: &mut World) -> Value {
    let arn = service(world)["currentServiceRevisions"][0]["arn"].take();
    done(world, "ecs:DescribeServiceRevisions", json!({ "serviceRevisionArns": [arn] }))["serviceRevisions"][0].take()
}

/// The ports that a security group admits, in order. The group is given by its id or its ARN.
pub(crate) fn open_ports(world: &mut World, group: &Value) -> Vec<i64> {
    let id = group.as_str().unwrap().rsplit('/').next().unwrap();
    let groups = done(world, "ec2:DescribeSecurityGroups", json!({ "GroupIds": [id] }));
    let rules = groups["SecurityGroups"][0]["IpPermissions"].as_array().into_iter().flatten();
    let mut ports: Vec<i64> = rules.map(|rule| rule["FromPort"].as_i64().unwrap()).collect();
    ports.sort_unstable();
    ports
}

/// `PATH WEIGHT` of each target group that gets requests by a rule, where the path is that of the health check.
pub(crate) fn traffic(world: &mut World, rule: &Value) -> Vec<String> {
    let rules = elb::done(world, "DescribeRules", json!({ "RuleArns": [rule] }));
    let mut shares = Vec::new();
    for share in rules["Rules"][0]["Actions"][0]["ForwardConfig"]["TargetGroups"].as_array().unwrap() {
        let groups = elb::done(world, "DescribeTargetGroups", json!({ "TargetGroupArns": [share["TargetGroupArn"]] }));
        if share["Weight"] != 0 {
            shares.push(format!("{} {}", text(&groups, "/TargetGroups/0/HealthCheckPath"), share["Weight"]));
        }
    }
    shares
}

/// Private subnets of a new VPC, one for each letter of a zone.
pub(crate) fn private_subnets(world: &mut World, zones: &str) -> Vec<String> {
    let vpc = ec2::made(world, "CreateVpc", json!({ "CidrBlock": "10.0.0.0/16" }), "/Vpc/VpcId");
    let subnet = |(number, zone)| ec2::subnet(world, &vpc, &format!("10.0.{number}.0/24"), &format!("eu-west-1{zone}"));
    zones.chars().enumerate().map(subnet).collect()
}

fn creation(more: Value) -> Value {
    let request = json!({
        "serviceName": "web", "infrastructureRoleArn": ROLE, "executionRoleArn": ROLE, "primaryContainer": { "image": "web:1" },
    });
    with(request, more)
}

fn running_site() -> World {
    let mut world = site();
    done(&mut world, CREATE, creation(json!({})));
    finish(&mut world);
    let service = service(&mut world);
    assert_eq!(service["deployments"][0]["rolloutState"], "COMPLETED", "{service:#}");
    world
}

fn update(world: &mut World, fields: Value) -> Value {
    done(world, UPDATE, with(fields, json!({ "serviceArn": WEB })))["service"]["targetConfiguration"].take()
}

fn describe(world: &mut World) -> Value {
    done(world, "ecs:DescribeExpressGatewayService", json!({ "serviceArn": WEB }))["service"].take()
}

fn images(world: &mut World) -> Value {
    column(&describe(world)["activeConfigurations"], "/primaryContainer/image")
}

fn scaling_metrics(world: &mut World) -> Value {
    let policies = done(world, "application-autoscaling:DescribeScalingPolicies", json!({ "ServiceNamespace": "ecs" }));
    let pointer = "/TargetTrackingScalingPolicyConfiguration/PredefinedMetricSpecification/PredefinedMetricType";
    column(&policies["ScalingPolicies"], pointer)
}

#[test]
fn an_image_becomes_a_service_with_a_host_name_scaling_and_logs() {
    let world = &mut running_site();
    let configuration = describe(world)["activeConfigurations"][0].take();
    assert_eq!(["cpu", "memory", "cpuArchitecture"].map(|field| &configuration[field]), ["256", "512", "X86_64"]);
    assert_eq!(configuration["scalingTarget"]["autoScalingTargetValue"], 60);
    assert_eq!(configuration["ingressPaths"][0]["accessType"], "PUBLIC");
    assert!(configuration["networkConfiguration"]["securityGroups"].is_null());
    let log_group = text(&configuration, "/primaryContainer/awsLogsConfiguration/logGroup");
    assert!(world.state.log_group(&world.scope, &log_group).is_some());

    let revision = revision(world);
    assert!(revision["gatewayConnectors"].is_null());
    let resources = &revision["ecsManagedResources"];
    let path = &resources["ingressPaths"][0];
    let rules = elb::done(world, "DescribeRules", json!({ "RuleArns": [path["rule"]["arn"]] }));
    assert_eq!(rules["Rules"][0]["Conditions"][0]["Values"][0], configuration["ingressPaths"][0]["endpoint"]);
    assert_eq!(traffic(world, &path["rule"]["arn"]), ["/ping 100"]);
    assert_eq!(open_ports(world, &path["loadBalancerSecurityGroups"][0]["arn"]), [443]);
    assert_eq!(open_ports(world, &resources["serviceSecurityGroups"][0]["arn"]), [80]);
    assert_eq!(scaling_metrics(world), json!(["ECSServiceAverageCPUUtilization"]));
    // An alarm whose expression can't be evaluated has no reaction time.
    assert!(world.state.alarm(&world.scope, "default/web/RollbackAlarm").unwrap().reaction_ms > 0);

    assert_eq!(service(world)["resourceManagementType"], "ECS");
    for (filter, expected) in
        [(json!("ECS"), json!([WEB])), (json!("CUSTOMER"), json!([])), (json!(null), json!([WEB]))]
    {
        assert_eq!(
            done(world, "ecs:ListServices", json!({ "resourceManagementType": filter }))["serviceArns"],
            expected
        );
    }
}

#[test]
fn an_update_keeps_the_old_port_and_health_check_until_it_ends_or_is_rolled_back() {
    for alarm_fires in [false, true] {
        let world = &mut running_site();
        let resources = revision(world)["ecsManagedResources"].take();
        let rule = &resources["ingressPaths"][0]["rule"]["arn"];
        let group = &resources["serviceSecurityGroups"][0]["arn"];
        update(
            world,
            json!({ "healthCheckPath": "/up", "primaryContainer": { "image": "web:2", "containerPort": 81 } }),
        );
        assert_eq!(traffic(world, rule), ["/ping 100"]);
        settle(world);
        world.run_timers();
        assert_eq!(traffic(world, rule), ["/up 100"]);
        assert_eq!(images(world), json!(["web:2", "web:1"]));
        assert_eq!(open_ports(world, group), [80, 81]);

        if alarm_fires {
            let alarm =
                json!({ "AlarmName": "default/web/RollbackAlarm", "StateValue": "ALARM", "StateReason": "errors" });
            done(world, "cloudwatch:SetAlarmState", alarm);
        }
        finish(world);
        let (image, path, port) = if alarm_fires { ("web:1", "/ping", 80) } else { ("web:2", "/up", 81) };
        assert_eq!(images(world), json!([image]));
        assert_eq!(traffic(world, rule), [format!("{path} 100")]);
        assert_eq!(open_ports(world, group), [port]);
        let next = update(world, json!({ "memory": "1024" }));
        assert_eq!(
            [&next["primaryContainer"]["image"], &next["healthCheckPath"], &next["memory"]],
            [image, path, "1024"]
        );
    }
}

#[test]
fn fast_timings_shorten_the_bake_times() {
    let world = &mut running_site();
    let settings = Settings { waits_divisor: 20, ..*world.state.settings() };
    world.apply(Command::PutSettings(settings));
    update(world, json!({ "primaryContainer": { "image": "web:2" } }));
    settle(world);
    assert_eq!(images(world), json!(["web:2"]));
}

#[test]
fn a_new_scaling_target_replaces_the_policies_and_moves_the_count() {
    let world = &mut running_site();
    update(world, json!({ "scalingTarget": { "minTaskCount": 3, "autoScalingMetric": "REQUEST_COUNT_PER_TARGET" } }));
    assert_eq!(service(world)["desiredCount"], 3);
    assert_eq!(scaling_metrics(world), json!(["ALBRequestCountPerTarget", "ALBRequestCountPerTarget"]));
    let configuration = update(world, json!({ "scalingTarget": { "autoScalingMetric": "AVERAGE_MEMORY" } }));
    assert_eq!(configuration["scalingTarget"]["minTaskCount"], 3);
    assert_eq!(scaling_metrics(world), json!(["ECSServiceAverageMemoryUtilization"]));
}

#[test]
fn both_ways_of_deleting_leave_nothing() {
    for (operation, request) in
        [(DELETE, json!({ "serviceArn": WEB })), ("ecs:DeleteService", json!({ "service": "web", "force": true }))]
    {
        let world = &mut running_site();
        update(world, json!({ "primaryContainer": { "image": "web:2", "containerPort": 81 } }));
        done(world, operation, request);
        world.run_timers();
        assert_eq!(load_balancers(world).len(), 1, "the task is still draining");
        settle(world);
        assert_eq!(describe(world)["status"]["statusCode"], "DRAINING");
        refused(
            world,
            DELETE,
            json!({ "serviceArn": WEB }),
            "ServiceNotActiveException: Service is in DRAINING status",
        );

        world.state = world.reimported();
        world.run_timers();
        assert_eq!(describe(world)["status"]["statusCode"], "INACTIVE");
        assert_eq!(leaks(world, &site().state), [""; 0]);
        assert_eq!(done(world, "ecs:ListTaskDefinitions", json!({}))["taskDefinitionArns"], json!([]));
        for operation in [UPDATE, DELETE] {
            refused(world, operation, json!({ "serviceArn": WEB }), &format!("{INVALID}: Resource not found: {WEB}"));
        }
    }
}

#[test]
fn a_blocked_deletion_says_why_and_spares_a_new_service_of_the_same_name() {
    let world = &mut running_site();
    let managed_group = service(world)["networkConfiguration"]["awsvpcConfiguration"]["securityGroups"][0].take();
    let database =
        ec2::made(world, "CreateSecurityGroup", json!({ "GroupName": "db", "Description": "db" }), "/GroupId");
    let permission = json!({ "IpProtocol": "-1", "UserIdGroupPairs": [{ "GroupId": managed_group }] });
    done(world, "ec2:AuthorizeSecurityGroupIngress", json!({ "GroupId": database, "IpPermissions": [permission] }));
    done(world, DELETE, json!({ "serviceArn": WEB }));
    finish(world);
    assert!(text(&describe(world), "/status/statusReason").contains("DependencyViolation"));

    done(world, CREATE, creation(json!({})));
    done(world, "ec2:DeleteSecurityGroup", json!({ "GroupId": database }));
    finish(world);
    refused(world, "ec2:DescribeSecurityGroups", json!({ "GroupIds": [managed_group] }), "InvalidGroup.NotFound");
    assert_eq!(scaling_metrics(world), json!(["ECSServiceAverageCPUUtilization"]));
    assert_eq!(service(world)["runningCount"], 1);

    // Resources that a user has deleted don't block the deletion.
    let balancer = load_balancers(world)[0]["LoadBalancerArn"].take();
    elb::done(world, "DeleteLoadBalancer", json!({ "LoadBalancerArn": balancer }));
    done(world, DELETE, json!({ "serviceArn": WEB }));
    finish(world);
    assert_eq!(leaks(world, &site().state), [""; 0]);
}

#[test]
fn a_load_balancer_serves_25_services_and_goes_with_the_last() {
    let world = &mut site();
    let mut arns = Vec::new();
    for count in 1..=26_usize {
        arns.push(text(&done(world, CREATE, creation(json!({ "serviceName": null }))), "/service/serviceArn"));
        assert_eq!(load_balancers(world).len(), count.div_ceil(25));
    }
    while let Some(arn) = arns.pop() {
        done(world, DELETE, json!({ "serviceArn": arn }));
        world.run_timers();
        assert_eq!(load_balancers(world).len(), arns.len().div_ceil(25));
    }
    assert_eq!(leaks(world, &site().state), [""; 0]);
}

#[test]
fn private_subnets_get_an_internal_load_balancer_whose_zones_bind_later_services() {
    let world = &mut site();
    let subnets = private_subnets(world, "aabc");
    let network = json!({ "subnets": subnets[..3], "securityGroups": ["sg-1"] });
    done(world, CREATE, creation(json!({ "networkConfiguration": network })));
    assert_eq!(describe(world)["activeConfigurations"][0]["networkConfiguration"], network);
    assert_eq!(load_balancers(world)[0]["Scheme"], "internal");
    assert_eq!(service(world)["networkConfiguration"]["awsvpcConfiguration"]["assignPublicIp"], "DISABLED");

    let elsewhere = json!({ "subnets": subnets[2..] });
    let refusal = format!("{INVALID}: The subnet {} is in eu-west-1c", subnets[3]);
    refused(world, CREATE, creation(json!({ "serviceName": "api", "networkConfiguration": elsewhere })), &refusal);
    refused(world, UPDATE, json!({ "serviceArn": WEB, "networkConfiguration": elsewhere }), &refusal);
}

#[test]
fn a_users_task_definition_keeps_its_sidecar_and_outlives_the_service() {
    let world = &mut site();
    for name in ["app", "Main"] {
        let containers = json!([
            { "name": name, "image": "web:1", "portMappings": [{ "name": "http", "containerPort": 81 }] },
            { "name": "proxy", "image": "proxy" },
        ]);
        let definition = json!({ "family": name, "networkMode": "awsvpc", "cpu": "256", "memory": "512", "containerDefinitions": containers });
        done(world, "ecs:RegisterTaskDefinition", definition);
    }
    let request = |family| json!({ "serviceName": "web", "infrastructureRoleArn": ROLE, "taskDefinitionArn": family });
    refused(world, CREATE, request("app"), &format!("{INVALID}: The task definition of an Express service"));
    assert!(done(world, CREATE, request("Main"))["service"]["activeConfigurations"][0]["cpuArchitecture"].is_null());

    let container =
        json!({ "image": "web:2", "awsLogsConfiguration": { "logGroup": "shared", "logStreamPrefix": "web" } });
    let configuration =
        update(world, json!({ "executionRoleArn": ROLE, "cpuArchitecture": "ARM64", "primaryContainer": container }));
    assert_eq!(configuration["primaryContainer"], with(container, json!({ "containerPort": 81 })));
    assert_eq!(configuration["cpuArchitecture"], "ARM64");
    assert_eq!(column(&revision(world)["containerImages"], "/image"), json!(["web:2", "proxy"]));
    done(world, DELETE, json!({ "serviceArn": WEB }));
    finish(world);
    assert_eq!(leaks(world, &site().state), ["shared"]);
    assert_eq!(
        done(world, "ecs:ListTaskDefinitionFamilies", json!({ "status": "ACTIVE" }))["families"],
        json!(["Main", "app"])
    );
}

#[test]
fn a_refusal_undoes_what_was_created_before_it() {
    let world = &mut site();
    let before = world.state.clone();
    for (fields, message) in [
        (json!({ "infrastructureRoleArn": null }), "infrastructureRoleArn"),
        (json!({ "primaryContainer": null }), "Either primaryContainer"),
        (json!({ "primaryContainer": {} }), "primaryContainer must have an image"),
        (json!({ "primaryContainer": { "image": "web", "containerPort": 0 } }), "containerPort"),
        (json!({ "taskDefinitionArn": "web:1" }), "taskDefinitionArn cannot"),
        (json!({ "scalingTarget": { "minTaskCount": 21 } }), "minTaskCount"),
        (json!({ "scalingTarget": { "autoScalingTargetValue": 0 } }), "autoScalingTargetValue"),
        (json!({ "healthCheckPath": "up" }), "healthCheckPath"),
        (json!({ "networkConfiguration": { "subnets": ["subnet-1"] } }), "elasticloadbalancing:CreateLoadBalancer"),
        (json!({ "healthCheckPath": "/".repeat(2_000) }), "elasticloadbalancing:ModifyTargetGroup"),
    ] {
        refused(world, CREATE, creation(fields), &format!("{INVALID}: {message}"));
    }
    refused(world, CREATE, creation(json!({ "cpu": "300" })), "ClientException");
    refused(world, CREATE, creation(json!({ "cluster": "other" })), "ClusterNotFoundException");
    refused(world, "ecs:DescribeExpressGatewayService", json!({ "serviceArn": WEB }), "ResourceNotFoundException");
    assert_eq!(leaks(world, &before), [""; 0]);
    assert_eq!(done(world, "ecs:ListTaskDefinitions", json!({}))["taskDefinitionArns"], json!([]));
}

#[test]
fn update_service_scales_an_express_service_but_cannot_take_its_route() {
    let world = &mut running_site();
    let before = service(world);
    done(world, "ecs:UpdateService", json!({ "service": "web", "desiredCount": 2, "loadBalancers": [] }));
    assert_eq!(service(world)["currentServiceDeployment"], before["currentServiceDeployment"]);
    assert_eq!(service(world)["loadBalancers"], before["loadBalancers"]);
    for fields in [json!({ "gatewayConnectors": [] }), json!({ "deploymentConfiguration": { "strategy": "ROLLING" } })]
    {
        refused(world, "ecs:UpdateService", with(fields, json!({ "service": "web" })), INVALID);
    }
    refused(world, CREATE, creation(json!({})), &format!("{INVALID}: A service named web already exists"));
}

#[test]
fn an_undocumented_bound_of_the_scaling_target_is_only_a_hint() {
    let world = &mut site();
    done(world, CREATE, creation(json!({ "scalingTarget": { "autoScalingTargetValue": 101 } })));
    assert_eq!(hints(world), ["ecs-express-scaling-target"]);
}

/// The restrictions that requests have broken.
pub(crate) fn hints(world: &World) -> Vec<String> {
    let query = drydock_kit::Query::at(&world.state, &world.scope, world.now);
    drydock_kit::advisories::standing(&query).into_iter().map(|record| record.restriction).collect()
}
