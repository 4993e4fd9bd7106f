//! Approvals, builds and deployments to ECS.

use drydock_kit::resources::text;
use drydock_leader::timers::Timers;
use drydock_model::builds::{EXPORTS_FILE, ORDER, Report};
use drydock_model::managed::CAPABILITY;
use drydock_model::resources::Available;
use drydock_state::Command;
use drydock_world::{ask_as_controller, done, elb, script};
use serde_json::{Value, json};

use super::{Site, action, files, pipeline};

const ROLE: &str = "arn:aws:iam::123456789012:role/service";

fn external_id(site: &mut Site) -> Value {
    site.newest_action()["output"]["executionResult"]["externalExecutionId"].take()
}

#[track_caller]
fn assert_timeout_after(site: &mut Site, minutes: u64) {
    site.0.now += minutes * 60_000 - 1;
    site.settle();
    assert_eq!(site.executions("status"), ["InProgress"]);
    site.0.now += 1;
    site.settle();
    site.assert_failure("JobFailed", "timed out");
}

#[test]
fn an_approval_publishes_its_token_and_waits_seven_days() {
    let mut site = Site::in_world(crate::world());
    let queue = done(&mut site.0, "sqs:CreateQueue", json!({ "QueueName": "reviews" }));
    let topic = done(&mut site.0, "sns:CreateTopic", json!({ "Name": "reviews" }))["TopicArn"].take();
    let subscription = json!({
        "TopicArn": topic, "Protocol": "sqs", "Endpoint": "arn:aws:sqs:eu-west-1:123456789012:reviews",
        "Attributes": { "RawMessageDelivery": "true" },
    });
    done(&mut site.0, "sns:Subscribe", subscription);
    let review = action("Review", "Approval", "Manual", json!({ "NotificationArn": topic }));
    site.call("CreatePipeline", pipeline("QUEUED", &[review])).unwrap();
    let received = done(&mut site.0, "sqs:ReceiveMessage", queue);
    let message: Value = text(&received["Messages"][0]["Body"]).parse().unwrap();
    assert_eq!(message["approval"]["token"], site.newest_action()["actionExecutionId"]);
    assert_timeout_after(&mut site, 7 * 24 * 60);
}

/// A site whose build runs as the task `t1`.
fn building_site() -> Site {
    let mut site = files::site(crate::world());
    site.0.apply(Command::NewEpoch);
    site.0.cluster("default");
    let capacity = Available { cpu: 4_096, memory_mib: 8_192, ..Available::default() };
    site.0.join_with("a", capacity, "eu-west-1a", &[CAPABILITY]);
    let project = json!({
        "name": "app", "serviceRole": ROLE, "source": { "type": "CODEPIPELINE" }, "artifacts": { "type": "CODEPIPELINE" },
        "environment": { "type": "LINUX_CONTAINER", "computeType": "BUILD_GENERAL1_SMALL", "image": "busybox" },
    });
    done(&mut site.0, "codebuild:CreateProject", project);
    let variables = json!([{ "name": "TIER", "value": "#{variables.Tier}" }]);
    site.run("Build", "CodeBuild", json!({ "ProjectName": "app", "EnvironmentVariables": variables.to_string() }));
    site
}

/// Ends the build's task under a leader that stays, and so must look again by itself.
fn end_build(site: &mut Site, exit_code: impl std::fmt::Display) {
    let mut timers = Timers::default();
    site.0.run_timers_of(&mut timers);
    script::step(&mut site.0, &format!("report t1 STOPPED host=a container=build exit={exit_code}"));
    for _ in 0..3 {
        site.0.now += 1_000;
        site.0.run_timers_of(&mut timers);
    }
}

#[test]
fn a_build_receives_and_exports_variables() {
    let site = &mut building_site();
    let id = external_id(site);
    let build = done(&mut site.0, "codebuild:BatchGetBuilds", json!({ "ids": [id] }))["builds"][0].take();
    assert_eq!(build["environment"]["environmentVariables"][0]["value"], "test");
    assert!(text(&build["sourceVersion"]).starts_with("arn:aws:s3:::releases/shop/source/"), "{build}");

    let task = site.0.state.all_tasks().next().unwrap();
    let container = &site.0.state.definition(&task.definition).unwrap().document.container_definitions[0];
    let order = container.environment.iter().find(|variable| variable.name() == ORDER).unwrap();
    let order: Value = order.value().parse().unwrap();
    let key = order["exports"].as_str().unwrap().strip_prefix("releases/");
    let object = json!({ "Bucket": "releases", "Key": key, "Blobs": [], "ETag": "0" });
    ask_as_controller(&mut site.0, "s3:PutObject", &object).unwrap();
    files::write(EXPORTS_FILE, json!({ "TAG": "v7" }));
    end_build(site, 0);
    assert_eq!(site.newest_action()["output"]["outputVariables"], json!({ "TAG": "v7" }));
    assert_eq!(site.executions("status"), ["Succeeded"]);
}

#[test]
fn a_failed_build_fails_its_action_with_the_phase() {
    let site = &mut building_site();
    end_build(site, Report { failed: vec!["BUILD"], is_cut_short: false }.exit_code());
    site.assert_failure("JobFailed", "Build terminated with state: FAILED. Phase: BUILD");
}

#[test]
fn a_deployment_fails_for_an_unknown_container_a_timeout_or_a_newer_deployment() {
    let site = &mut files::site(elb::with_instance(crate::world()));
    elb::create(&mut site.0, "web", json!({})).unwrap();
    let settings = json!({ "ClusterName": "default", "ServiceName": "web", "DeploymentTimeout": "5" });
    files::write("imagedefinitions.json", json!([{ "name": "other", "imageUri": "shop:2" }]));
    site.run("Deploy", "ECS", settings.clone());
    site.assert_failure("ConfigurationError", "container other does not exist");

    files::write("imagedefinitions.json", json!([{ "name": "app", "imageUri": "shop:2" }]));
    site.run("Deploy", "ECS", settings.clone());
    assert_timeout_after(site, 5);

    site.run("Deploy", "ECS", settings);
    done(&mut site.0, "ecs:UpdateService", json!({ "service": "web", "taskDefinition": "web:1" }));
    site.settle();
    site.assert_failure("JobFailed", "another deployment has replaced it");
}

/// A site with the service `web`, which CodeDeploy's group `shop/web` deploys.
fn blue_green_site() -> Site {
    let mut world = elb::with_instance(crate::world());
    let balancer = elb::load_balancer(&mut world, "web");
    let blue = elb::target_group(&mut world, "blue");
    elb::target_group(&mut world, "green");
    let listener = elb::listener(&mut world, &balancer, &blue);
    let service = json!({ "deploymentController": { "type": "CODE_DEPLOY" }, "loadBalancers": [elb::balancer(&blue)] });
    elb::create(&mut world, "web", service).unwrap();
    done(&mut world, "codedeploy:CreateApplication", json!({ "applicationName": "shop", "computePlatform": "ECS" }));
    let group = json!({
        "applicationName": "shop", "deploymentGroupName": "web", "serviceRoleArn": ROLE,
        "deploymentStyle": { "deploymentType": "BLUE_GREEN", "deploymentOption": "WITH_TRAFFIC_CONTROL" },
        "blueGreenDeploymentConfiguration": {
            "deploymentReadyOption": { "actionOnTimeout": "CONTINUE_DEPLOYMENT" },
            "terminateBlueInstancesOnDeploymentSuccess": { "action": "TERMINATE", "terminationWaitTimeInMinutes": 0 },
        },
        "ecsServices": [{ "serviceName": "web", "clusterName": "default" }],
        "loadBalancerInfo": { "targetGroupPairInfoList": [{
            "targetGroups": [{ "name": "blue" }, { "name": "green" }], "prodTrafficRoute": { "listenerArns": [listener] },
        }] },
    });
    done(&mut world, "codedeploy:CreateDeploymentGroup", group);
    files::site(world)
}

#[test]
fn a_blue_green_deployment_fills_the_placeholders_and_follows_codedeploy() {
    let site = &mut blue_green_site();
    let newest = json!({ "taskDefinition": "web" });
    let mut definition = done(&mut site.0, "ecs:DescribeTaskDefinition", newest.clone())["taskDefinition"].take();
    definition["containerDefinitions"][0]["image"] = "<IMAGE>".into();
    files::write("taskdef.json", definition);
    let target = json!({ "Type": "AWS::ECS::Service", "Properties": {
        "TaskDefinition": "<TASK_DEFINITION>", "LoadBalancerInfo": { "ContainerName": "app", "ContainerPort": 80 },
    } });
    files::write("appspec.yaml", json!({ "version": 0.0, "Resources": [{ "TargetService": target }] }));
    let settings = json!({
        "ApplicationName": "shop", "DeploymentGroupName": "web", "Image1ArtifactName": "source", "Image1ContainerName": "IMAGE",
    });
    files::write("imageDetail.json", json!({ "ImageURI": "shop\"2" }));
    site.run("Deploy", "CodeDeployToECS", settings.clone());
    site.assert_failure("ConfigurationError", "ImageURI");

    files::write("imageDetail.json", json!({ "ImageURI": "shop:2" }));
    site.run("Deploy", "CodeDeployToECS", settings);
    let registered = done(&mut site.0, "ecs:DescribeTaskDefinition", newest);
    assert_eq!(registered["taskDefinition"]["containerDefinitions"][0]["image"], "shop:2");
    assert_eq!(site.executions("status"), ["InProgress"], "{}", site.newest_action());
    let id = external_id(site);
    done(&mut site.0, "codedeploy:StopDeployment", json!({ "deploymentId": id }));
    site.settle();
    site.assert_failure("JobFailed", "Stopped");
}
