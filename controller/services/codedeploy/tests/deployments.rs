//! CodeDeploy: services that it deploys, and how a deployment goes from one target group to the other. [`Stage::go`] plays the leader.

use drydock_codedeploy::hooks::questions;
use drydock_state::plan::{Change, Plan, SetTaskSet};
use drydock_state::row::{ServiceProgress, TaskSetRow};
use drydock_state::{Command, Outcome};
use drydock_world::elb::{balancer, create, listener, load_balancer, target_group, text, with_instance};
use drydock_world::{World, elb};
use serde_json::{Value, json};

const MINUTE_MS: u64 = 60_000;

drydock_world::calls_of!("codedeploy", pub(crate));

/// A service `web` in the group `blue`, a listener for production and one for tests, an application and its deployment group.
pub(crate) struct Stage {
    pub(crate) world: World,
    pub(crate) production: String,
    pub(crate) test: String,
}

/// What a deployment group says. `more` replaces members.
pub(crate) fn group(production: &str, test: &str, more: Value) -> Value {
    let mut request = json!({
        "applicationName": "app", "deploymentGroupName": "web",
        "serviceRoleArn": "arn:aws:iam::000000000000:role/codedeploy",
        "deploymentStyle": {"deploymentType": "BLUE_GREEN", "deploymentOption": "WITH_TRAFFIC_CONTROL"},
        "blueGreenDeploymentConfiguration": {
            "deploymentReadyOption": {"actionOnTimeout": "CONTINUE_DEPLOYMENT"},
            "terminateBlueInstancesOnDeploymentSuccess": {"action": "TERMINATE", "terminationWaitTimeInMinutes": 5}
        },
        "ecsServices": [{"serviceName": "web", "clusterName": "default"}],
        "loadBalancerInfo": {"targetGroupPairInfoList": [{
            "targetGroups": [{"name": "blue"}, {"name": "green"}],
            "prodTrafficRoute": {"listenerArns": [production]}, "testTrafficRoute": {"listenerArns": [test]}
        }]}
    });
    request.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    request
}

impl Stage {
    pub(crate) fn new(more: Value) -> Self {
        let mut world = with_instance(crate::world());
        let owner = load_balancer(&mut world, "web");
        let blue = target_group(&mut world, "blue");
        target_group(&mut world, "green");
        let production = listener(&mut world, &owner, &blue);
        let forward = json!({"Type": "forward", "TargetGroupArn": blue});
        let request = json!({"LoadBalancerArn": owner, "Protocol": "HTTP", "Port": 8080, "DefaultActions": [forward]});
        let test = text(&elb::done(&mut world, "CreateListener", request), "/Listeners/0/ListenerArn");
        let by = json!({"deploymentController": {"type": "CODE_DEPLOY"}, "loadBalancers": [balancer(&blue)]});
        create(&mut world, "web", by).unwrap();
        done(&mut world, "CreateApplication", json!({"applicationName": "app", "computePlatform": "ECS"}));
        done(&mut world, "CreateDeploymentGroup", group(&production, &test, more));
        Self { world, production, test }
    }

    pub(crate) fn deploy(&mut self, more: Value) -> Result<String, String> {
        let mut request = json!({"applicationName": "app", "deploymentGroupName": "web", "revision": revision("")});
        request.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        ask(&mut self.world, "CreateDeployment", &request).map(|answer| text(&answer, "/deploymentId"))
    }

    /// Takes all steps that are due.
    pub(crate) fn go(&mut self) {
        self.world.run_timers();
    }

    pub(crate) fn wait(&mut self, minutes: u64) {
        self.world.now += minutes * MINUTE_MS;
        self.go();
    }

    /// The service's task sets that aren't deleted.
    pub(crate) fn sets(&self) -> Vec<TaskSetRow> {
        let all = self.world.state.task_sets(self.world.service("web"));
        all.filter(|row| !row.draining).map(|row| (**row).clone()).collect()
    }

    /// The newest task set has all its tasks.
    pub(crate) fn steady(&mut self) {
        let row = self.sets().pop().unwrap();
        let progress = Some(ServiceProgress { steady: true, ..ServiceProgress::default() });
        let set = SetTaskSet { task_set: row.key, version: row.version, progress, drained: false };
        self.world.apply(Command::Plan(Plan { changes: vec![Change::SetTaskSet(set)] }));
        self.go();
    }

    pub(crate) fn info(&mut self, id: &str) -> Value {
        done(&mut self.world, "GetDeployment", json!({"deploymentId": id}))["deploymentInfo"].clone()
    }

    pub(crate) fn status(&mut self, id: &str) -> String {
        text(&self.info(id), "/status")
    }

    /// The percentage of a listener's requests that the group `green` gets.
    fn share(&mut self, listener: &str) -> i64 {
        let found = elb::done(&mut self.world, "DescribeListeners", json!({"ListenerArns": [listener]}));
        let groups = found["Listeners"][0]["DefaultActions"][0]["ForwardConfig"]["TargetGroups"].clone();
        let is_green = |group: &&Value| text(group, "/TargetGroupArn").contains("/green/");
        groups.as_array().unwrap().iter().find(is_green).map_or(0, |group| group["Weight"].as_i64().unwrap())
    }

    pub(crate) fn shares(&mut self) -> (i64, i64) {
        let (production, test) = (self.production.clone(), self.test.clone());
        (self.share(&production), self.share(&test))
    }
}

fn revision(hooks: &str) -> Value {
    let content = format!(
        "version: 0.0\nResources:\n  - TargetService:\n      Type: AWS::ECS::Service\n      Properties:\n        \
         TaskDefinition: web\n        LoadBalancerInfo:\n          ContainerName: app\n          ContainerPort: 80\n{hooks}"
    );
    json!({"revisionType": "AppSpecContent", "appSpecContent": {"content": content}})
}

// rule: 2.3/code-deploy-update
#[test]
fn its_services_begin_with_a_task_set_and_are_deployed_by_it_alone() {
    let mut stage = Stage::new(json!({}));
    let [first] = stage.sets().try_into().unwrap();
    let row = stage.world.state.service(stage.world.service("web")).unwrap();
    assert_eq!((row.primary_deployment, first.computed_count(1)), (first.key.number, 1));
    let by_code_deploy =
        "on services with a CODE_DEPLOY deployment controller. Use AWS CodeDeploy to trigger a new deployment.";
    for (more, expected) in [
        (json!({"taskDefinition": "web"}), Some(format!("Unable to update task definition {by_code_deploy}"))),
        (json!({"loadBalancers": []}), Some(format!("Unable to update load balancers {by_code_deploy}"))),
        (json!({"forceNewDeployment": true}), Some(format!("Cannot force a new deployment {by_code_deploy}"))),
        (json!({"deploymentConfiguration": {"maximumPercent": 150}, "desiredCount": 3}), None),
    ] {
        let mut request = json!({"service": "web"});
        request.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let refused =
            match stage.world.apply(Command::UpdateService(Box::new(serde_json::from_value(request).unwrap()))) {
                Outcome::Refused(refused) => Some(refused.message),
                _ => None,
            };
        assert_eq!(refused, expected);
    }
    assert_eq!(stage.sets().len(), 1);
    let row = stage.world.state.service(stage.world.service("web")).unwrap();
    assert_eq!((row.desired_count, row.maximum_percent(), row.minimum_healthy_percent()), (3, 150, 100));
    let none = create(&mut stage.world, "two", json!({"deploymentController": {"type": "CODE_DEPLOY"}}));
    assert!(none.unwrap_err().contains("exactly one load balancer"));
}

#[test]
fn a_deployment_moves_traffic_and_then_ends_the_old_tasks() {
    let mut stage = Stage::new(json!({}));
    let id = stage.deploy(json!({"description": "second"})).unwrap();
    assert_eq!(stage.status(&id), "Created");
    let active = stage.deploy(json!({})).unwrap_err();
    let expected = format!("The Deployment Group 'web' already has an active Deployment '{id}'");
    assert_eq!(active, format!("DeploymentLimitExceededException: {expected}"));
    stage.go();
    // The replacement is checked before it gets anything.
    let sets = stage.sets();
    assert_eq!((sets.len(), stage.shares(), stage.status(&id)), (2, (0, 0), "InProgress".to_owned()));
    stage.steady();
    assert_eq!(stage.shares(), (100, 100));
    let row = stage.world.state.service(stage.world.service("web")).unwrap();
    assert_eq!(row.primary_deployment, sets[1].key.number);
    let info = stage.info(&id);
    assert_eq!((&info["status"], &info["instanceTerminationWaitTimeStarted"]), (&json!("InProgress"), &json!(true)));
    let target = json!({"deploymentId": id, "targetId": "default:web"});
    let target = done(&mut stage.world, "GetDeploymentTarget", target)["deploymentTarget"]["ecsTarget"].clone();
    let weights = [0, 1].map(|at| target["taskSetsInfo"][at]["trafficWeight"].as_f64().unwrap().to_string());
    assert_eq!(weights, ["0", "100"]);
    assert!(target["lifecycleEvents"].as_array().unwrap().iter().all(|event| event["status"] == "Succeeded"));

    stage.world.now += 5 * MINUTE_MS - 1;
    assert_eq!(stage.world.run_timers(), 0);
    stage.world.now += 1;
    stage.go();
    assert_eq!((stage.sets(), stage.status(&id)), (vec![stage.sets()[0].clone()], "Succeeded".to_owned()));
    assert_eq!(stage.sets()[0].key, sets[1].key);
    assert_eq!(stage.info(&id)["deploymentOverview"]["Succeeded"], 1);

    // The next one goes back to the first group.
    let next = stage.deploy(json!({})).unwrap();
    stage.go();
    stage.steady();
    assert_eq!(stage.shares(), (0, 0));
    let goes_on = json!({"deploymentId": next, "deploymentWaitType": "TERMINATION_WAIT"});
    done(&mut stage.world, "ContinueDeployment", goes_on);
    stage.go();
    assert_eq!(stage.status(&next), "Succeeded");
    let found = done(&mut stage.world, "ListDeployments", json!({"includeOnlyStatuses": ["Succeeded"]}));
    assert_eq!(found["deployments"].as_array().unwrap().len(), 2);
    assert_eq!(stage.world.reimported(), stage.world.state);
}

#[test]
fn traffic_is_shifted_as_the_configuration_says() {
    for (configuration, interval, expected) in [
        ("CodeDeployDefault.ECSCanary10Percent5Minutes", 5, vec![10, 100]),
        ("CodeDeployDefault.ECSLinear10PercentEvery3Minutes", 3, (1..=10).map(|tenth| tenth * 10).collect()),
        ("mine", 2, vec![30, 60, 90, 100]),
    ] {
        let mut stage = Stage::new(json!({}));
        let steps =
            json!({"type": "TimeBasedLinear", "timeBasedLinear": {"linearPercentage": 30, "linearInterval": 2}});
        let mine = json!({"deploymentConfigName": "mine", "computePlatform": "ECS", "trafficRoutingConfig": steps});
        done(&mut stage.world, "CreateDeploymentConfig", mine);
        stage.deploy(json!({"deploymentConfigName": configuration})).unwrap();
        stage.go();
        stage.steady();
        let mut seen = vec![stage.shares().0];
        while seen.last() != Some(&100) {
            stage.wait(interval - 1);
            assert_eq!(Some(&stage.shares().0), seen.last(), "not before its time");
            stage.wait(1);
            seen.push(stage.shares().0);
        }
        assert_eq!(seen, expected, "{configuration}");
    }
}

#[test]
fn it_waits_for_somebody_to_continue() {
    let waits = json!({"blueGreenDeploymentConfiguration": {
        "deploymentReadyOption": {"actionOnTimeout": "STOP_DEPLOYMENT", "waitTimeInMinutes": 10},
        "terminateBlueInstancesOnDeploymentSuccess": {"action": "TERMINATE"}}});
    for continues in [true, false] {
        let mut stage = Stage::new(waits.clone());
        let id = stage.deploy(json!({})).unwrap();
        let early = ask(&mut stage.world, "ContinueDeployment", &json!({"deploymentId": id}));
        assert!(early.unwrap_err().starts_with("DeploymentIsNotInReadyStateException"));
        stage.go();
        stage.steady();
        stage.wait(9);
        assert_eq!((stage.status(&id), stage.shares()), ("Ready".to_owned(), (0, 100)));
        if continues {
            done(&mut stage.world, "ContinueDeployment", json!({"deploymentId": id}));
        }
        stage.wait(1);
        let expected = if continues { ("Succeeded".to_owned(), 100) } else { ("Stopped".to_owned(), 0) };
        assert_eq!((stage.status(&id), stage.shares().0), expected);
    }
}

#[test]
fn a_function_decides_and_traffic_goes_back() {
    let rollback = json!({"autoRollbackConfiguration": {"enabled": true, "events": ["DEPLOYMENT_FAILURE"]}});
    let mut stage = Stage::new(rollback);
    let hooks = "Hooks:\n  - AfterAllowTraffic: http://127.0.0.1:9/check\n";
    let id = stage.deploy(json!({"revision": revision(hooks)})).unwrap();
    stage.go();
    stage.steady();
    assert_eq!(stage.shares(), (100, 100));
    let [question] = questions(&stage.world.state).try_into().unwrap();
    assert_eq!(question.event()["DeploymentId"], json!(id));
    let answer = |execution: &str, status: &str| json!({"deploymentId": id, "lifecycleEventHookExecutionId": execution, "status": status});
    let operation = "PutLifecycleEventHookExecutionStatus";
    let other = ask(&mut stage.world, operation, &answer("other", "Failed")).unwrap_err();
    assert!(other.starts_with("InvalidLifecycleEventHookExecutionIdException"));
    done(&mut stage.world, operation, answer(&question.execution, "Failed"));
    stage.go();
    let info = stage.info(&id);
    let code = text(&info, "/errorInformation/code");
    assert_eq!((info["status"].as_str(), code.as_str()), (Some("Failed"), "HOOK_EXECUTION_FAILURE"));
    assert_eq!((stage.shares(), stage.sets().len()), ((0, 0), 1));
    let by = text(&info, "/rollbackInfo/rollbackDeploymentId");
    let by = stage.info(&by);
    assert_eq!((by["creator"].as_str(), by["status"].as_str()), (Some("codeDeployRollback"), Some("Succeeded")));
}

#[test]
fn what_was_stopped_stays_until_the_next_deployment() {
    let mut stage = Stage::new(json!({"deploymentConfigName": "CodeDeployDefault.ECSCanary10Percent5Minutes"}));
    let id = stage.deploy(json!({})).unwrap();
    stage.go();
    stage.steady();
    done(&mut stage.world, "StopDeployment", json!({"deploymentId": id}));
    stage.go();
    assert_eq!((stage.status(&id), stage.shares().0, stage.sets().len()), ("Stopped".to_owned(), 10, 2));
    let over = ask(&mut stage.world, "StopDeployment", &json!({"deploymentId": id})).unwrap_err();
    let expected = format!("The deployment {id} is already in state STOPPED");
    assert_eq!(over, format!("DeploymentAlreadyCompletedException: {expected}"));

    let next = stage.deploy(json!({})).unwrap();
    stage.go();
    assert_eq!((stage.shares().0, stage.sets().len()), (0, 2));
    stage.steady();
    let back = json!({"deploymentId": next, "autoRollbackEnabled": true});
    done(&mut stage.world, "StopDeployment", back);
    stage.go();
    assert_eq!((stage.status(&next), stage.shares().0, stage.sets().len()), ("Stopped".to_owned(), 0, 1));
}

#[test]
fn a_replacement_that_never_gets_steady_fails_the_deployment() {
    let mut stage = Stage::new(json!({}));
    let id = stage.deploy(json!({})).unwrap();
    stage.go();
    stage.wait(59);
    assert_eq!(stage.status(&id), "InProgress");
    // A wrong clock doesn't change how long it has left.
    let to = stage.world.now + 1_000 * MINUTE_MS;
    stage.world.apply(Command::SetClock(to));
    stage.world.now = to;
    stage.world.now += MINUTE_MS - 1;
    stage.go();
    assert_eq!(stage.status(&id), "InProgress");
    stage.wait(1);
    assert_eq!(text(&stage.info(&id), "/errorInformation/code"), "TIMEOUT");
    let missing = revision("").to_string().replace("TaskDefinition: web", "TaskDefinition: none");
    let id = stage.deploy(json!({"revision": serde_json::from_str::<Value>(&missing).unwrap()})).unwrap();
    stage.go();
    assert_eq!(text(&stage.info(&id), "/errorInformation/code"), "ECS_UPDATE_ERROR");
}

#[test]
fn an_appspec_says_only_what_is_obeyed() {
    let mut stage = Stage::new(json!({}));
    let spec = |properties: Value, more: Value| {
        let mut all =
            json!({"TaskDefinition": "web", "LoadBalancerInfo": {"ContainerName": "app", "ContainerPort": 80}});
        all.as_object_mut().unwrap().extend(properties.as_object().unwrap().clone());
        let service = json!({"Type": "AWS::ECS::Service", "Properties": all});
        let mut whole = json!({"version": 1, "Resources": [{"TargetService": service}]});
        whole.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        json!({"revisionType": "String", "string": {"content": whole.to_string()}})
    };
    let test = json!([{"AfterInstall": "check"}]);
    let subnets = format!("[&a \"{}\"{}]", "x".repeat(2_000), ", *a".repeat(90));
    let network =
        format!("NetworkConfiguration: {{AwsvpcConfiguration: {{Subnets: {subnets}}}}}\n        TaskDefinition:");
    let repeating = revision("")["appSpecContent"]["content"].as_str().unwrap().replace("TaskDefinition:", &network);
    let repeating = json!({"revisionType": "String", "string": {"content": repeating}});
    let expanding = format!("[&a {}{}]", "x".repeat(50_000), ", *a".repeat(40));
    for (revision, expected) in [
        (json!({"revisionType": "GitHub"}), "aren't read from GitHub"),
        (json!({"revisionType": "String", "string": {"content": "\nversion:\u{a0}0.0\nResources: []"}}), "Line 2"),
        (json!({"revisionType": "String", "string": {"content": "a: ["}}), "neither JSON nor YAML"),
        (json!({"revisionType": "String", "string": {"content": "{}", "sha256": "00"}}), "SHA256"),
        (spec(json!({"TaskDefinition": null}), json!({})), "Properties has no TaskDefinition"),
        (spec(json!({"Colour": "red"}), json!({})), "Colour isn't known in Properties"),
        (spec(json!({}), json!({"Resources": []})), "exactly one TargetService"),
        (spec(json!({}), json!({"Hooks": [{"Later": "check"}]})), "Later isn't known in Hooks"),
        (spec(json!({}), json!({"Hooks": test})), "The function check doesn't exist. Create it, or put an HTTP"),
        (repeating, "repeat too much"),
        (json!({"revisionType": "String", "string": {"content": expanding}}), "it can have 1024000 bytes"),
    ] {
        let refused = stage.deploy(json!({"revision": revision})).unwrap_err();
        assert!(refused.starts_with("InvalidRevisionException") && refused.contains(expected), "{refused}");
    }
    let network = json!({"AwsvpcConfiguration": {"Subnets": ["subnet-2"], "AssignPublicIp": "DISABLED"}});
    let given = spec(json!({"NetworkConfiguration": network}), json!({}));
    let id = stage.deploy(json!({"revision": given})).unwrap();
    let found = stage.info(&id)["revision"].clone();
    assert_eq!((&found["string"]["content"], text(&found, "/string/sha256").len()), (&given["string"]["content"], 64));
    stage.go();
    let made = stage.world.state.revision(stage.sets()[1].revision_key()).unwrap();
    let network = made.launch.network_configuration.clone().unwrap().awsvpc_configuration.unwrap();
    assert_eq!(network.subnets, ["subnet-2"]);
}

#[test]
fn a_group_says_only_what_is_obeyed() {
    let mut stage = Stage::new(json!({}));
    let (production, test) = (stage.production.clone(), stage.test.clone());
    let name = json!({"deploymentGroupName": "other"});
    for (more, expected) in [
        (name, "ECSServiceMappingLimitExceededException"),
        (json!({}), "DeploymentGroupAlreadyExistsException"),
        (
            json!({"deploymentGroupName": "x", "autoScalingGroups": ["a"]}),
            "InvalidAutoScalingGroupException: For ECS deployment group, autoScalingGroups can not be specified",
        ),
        (
            json!({"deploymentGroupName": "x", "loadBalancerInfo": null}),
            "InvalidLoadBalancerInfoException: For ECS deployment group, loadBalancerInfo must be specified",
        ),
        (
            json!({"deploymentGroupName": "x", "deploymentStyle": null}),
            "InvalidDeploymentStyleException: For ECS deployment",
        ),
        (
            json!({"deploymentGroupName": "x", "deploymentConfigName": "x"}),
            "DeploymentConfigDoesNotExistException: No deployment configuration found for name: x",
        ),
        (json!({"deploymentGroupName": "x", "alarmConfiguration": {"enabled": true}}), "InvalidAlarmConfigException"),
        (
            json!({"deploymentGroupName": "x", "autoRollbackConfiguration": {"enabled": true}}),
            "InvalidAutoRollbackConfigException: Deployment Groups need",
        ),
        (
            json!({"deploymentGroupName": "x", "ecsServices": [{"serviceName": "no"}]}),
            "InvalidECSServiceException: Could not load",
        ),
    ] {
        let refused = ask(&mut stage.world, "CreateDeploymentGroup", &group(&production, &test, more)).unwrap_err();
        assert!(refused.starts_with(expected), "{refused}");
    }
    // Another name goes with its deployments.
    let id = stage.deploy(json!({})).unwrap();
    let renamed =
        json!({"applicationName": "app", "currentDeploymentGroupName": "web", "newDeploymentGroupName": "shop"});
    done(&mut stage.world, "UpdateDeploymentGroup", renamed);
    let found =
        done(&mut stage.world, "GetDeploymentGroup", json!({"applicationName": "app", "deploymentGroupName": "shop"}));
    assert_eq!(text(&found, "/deploymentGroupInfo/lastAttemptedDeployment/deploymentId"), id);
    let of_app = json!({"applicationName": "app"});
    assert_eq!(done(&mut stage.world, "ListDeployments", of_app.clone())["deployments"], json!([id]));

    // Those of an application that is gone aren't those of the next with its name.
    done(&mut stage.world, "DeleteApplication", of_app.clone());
    done(&mut stage.world, "CreateApplication", json!({"applicationName": "app", "computePlatform": "ECS"}));
    done(&mut stage.world, "CreateDeploymentGroup", group(&production, &test, json!({})));
    let named = json!({"applicationName": "app", "deploymentGroupName": "web"});
    let found = done(&mut stage.world, "GetDeploymentGroup", named.clone());
    assert_eq!(found["deploymentGroupInfo"].get("lastAttemptedDeployment"), None);
    for asked in [of_app, named] {
        let found = done(&mut stage.world, "ListDeployments", asked);
        assert_eq!(found["deployments"].as_array().map_or(0, Vec::len), 0);
    }
    assert_eq!(done(&mut stage.world, "ListDeployments", json!({}))["deployments"], json!([id]));
}

/// ecspresso finds a service's deployment group in this way.
#[test]
fn a_batch_read_has_each_group_as_the_single_read_has_it() {
    let world = &mut Stage::new(json!({})).world;
    let one = done(world, "GetDeploymentGroup", json!({"applicationName": "app", "deploymentGroupName": "web"}));
    let batch = |names: Value| json!({"applicationName": "app", "deploymentGroupNames": names});
    let all = done(world, "BatchGetDeploymentGroups", batch(json!(["gone", "web"])));
    assert_eq!(all["deploymentGroupsInfo"], json!([one["deploymentGroupInfo"]]));
    let refusal = ask(world, "BatchGetDeploymentGroups", &batch(json!(vec!["web"; 101]))).unwrap_err();
    assert!(refusal.starts_with("BatchLimitExceededException"), "{refusal}");
}

#[test]
fn a_service_cannot_leave_while_it_has_a_replacement_task_set() {
    let mut stage = Stage::new(json!({}));
    let handover = json!({ "service": "web", "deploymentController": { "type": "ECS" } });
    let handover = || Command::UpdateService(Box::new(serde_json::from_value(handover.clone()).unwrap()));
    stage.deploy(json!({})).unwrap();
    stage.go();
    assert!(matches!(stage.world.apply(handover()), Outcome::Refused(_)));
    stage.steady();
    stage.wait(6);

    let id = stage.deploy(json!({})).unwrap();
    assert!(matches!(stage.world.apply(handover()), Outcome::Service(_)));
    stage.go();
    assert_eq!(stage.status(&id), "Failed");
    assert_eq!(stage.sets(), []);
}
