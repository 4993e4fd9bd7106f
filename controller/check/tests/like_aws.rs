//! What fails under the setting `like_aws`, and where tasks of another architecture run.

use drydock_check::Account;
use drydock_check::enforcement::{Verdicts, exec_fails, is_exec_denied};
use drydock_kit::Query;
use drydock_model::capabilities;
use drydock_model::fargate::{ANY_ARCHITECTURE, MACHINE_CPU, MACHINE_MEMORY, OPEN_FILES_MAX};
use drydock_model::resources::Available;
use drydock_model::status::TaskStatus;
use drydock_proto::agent::AssignedTask;
use drydock_state::command::RegisterInstance;
use drydock_state::query::agent::assigned_task;
use drydock_state::{Command, Settings};
use drydock_world::{World, ask, done};
use serde_json::{Value, json};

use crate::support::{Deployed, deploy, stack};

/// A deployed stack whose tasks can be placed.
struct Site {
    deployed: Deployed,
    world: World,
    verdicts: Verdicts,
}

impl Site {
    fn new(template: &Value, like_aws: bool) -> Self {
        let deployed = deploy(&template.to_string());
        let mut world = World::with(&[]);
        world.state = deployed.state.clone();
        world.scope = deployed.scope.clone();
        world.now = world.state.now();
        world.apply(Command::PutSettings(Settings { like_aws, ..*world.state.settings() }));
        let mut site = Self { deployed, world, verdicts: Verdicts::default() };
        site.join("x86_64");
        site
    }

    /// Registers a host as `up` does. Its token is its architecture.
    fn join(&mut self, architecture: &str) {
        let values = [
            ("ecs.cpu-architecture", architecture),
            (ANY_ARCHITECTURE, "true"),
            (MACHINE_CPU, "1024"),
            (MACHINE_MEMORY, "4096"),
            (OPEN_FILES_MAX, "20000"),
        ];
        let attributes = capabilities::all().into_iter().map(|name| json!({ "name": name }));
        let attributes = attributes.chain(values.map(|(name, value)| json!({ "name": name, "value": value })));
        self.world.apply(Command::RegisterInstance(Box::new(RegisterInstance {
            cluster: "shop".into(),
            token: architecture.into(),
            capacity: Available { cpu: 4_096, memory_mib: 8_192, ..Available::default() },
            attributes: serde_json::from_value(attributes.collect()).unwrap(),
            ec2_instance_id: String::new(),
            agent_version: String::new(),
            docker_version: String::new(),
            runtime: "simulated".into(),
            tags: Vec::new(),
            serves: Default::default(),
            capacity_provider: String::new(),
        })));
    }

    fn run(&mut self, subnet: &str) -> Result<AssignedTask, String> {
        let request = json!({
            "cluster": "shop", "taskDefinition": self.deployed.id("Definition"), "launchType": "FARGATE", "enableExecuteCommand": true,
            "networkConfiguration": { "awsvpcConfiguration": { "subnets": [self.deployed.physical_id(subnet).unwrap_or(subnet)] } },
        });
        ask(&mut self.world, "ecs:RunTask", &request)?;
        Ok(self.newest_assignment())
    }

    fn newest_assignment(&mut self) -> AssignedTask {
        let state = &self.world.state;
        let mut assignment = assigned_task(state, state.task(*self.world.tasks.last().unwrap()).unwrap()).unwrap();
        self.verdicts.restrict_tasks(state, std::slice::from_mut(&mut assignment));
        assignment
    }

    fn hints_at_architecture(&self) -> bool {
        let report = drydock_check::examine(&Account::new(Query::new(&self.world.state, &self.world.scope)));
        report.findings().any(|finding| finding.name == "other-architecture")
    }
}

#[test]
fn a_lost_route_fails_new_tasks_at_once_and_spares_those_that_run() {
    let mut site = Site::new(&stack(), true);
    let first = site.run("Private").unwrap();
    assert_eq!((&*first.start_failure, first.has_fargate_restrictions), ("", true));
    let report = site.world.report(site.world.tasks[0], TaskStatus::Running);
    site.world.apply(Command::ReportStatuses(vec![report]));
    let route = json!({ "RouteTableId": site.deployed.id("PrivateRoutes"), "DestinationCidrBlock": "0.0.0.0/0" });
    done(&mut site.world, "ec2:DeleteRoute", route);
    assert_eq!(site.newest_assignment().start_failure, "");
    assert!(site.run("Private").unwrap().start_failure.starts_with("ResourceInitializationError"));
    assert_eq!(site.run("subnet-0123456789abcdef0").unwrap().start_failure, "", "an unknown subnet isn't checked");
}

#[test]
fn a_missing_permission_fails_a_task_only_under_the_setting() {
    let mut template = stack();
    template["Resources"]["ExecutionRole"]["Properties"]["Policies"] = json!([]);
    assert!(Site::new(&template, true).run("Private").unwrap().start_failure.contains("secretsmanager:GetSecretValue"));
    let lenient = Site::new(&template, false).run("Private").unwrap();
    assert_eq!((&*lenient.start_failure, lenient.has_fargate_restrictions), ("", false));
}

#[test]
fn a_simulated_task_fails_if_its_own_repository_lacks_its_image() {
    for (image, like_aws, fails) in [
        ("${AWS::AccountId}.dkr.ecr.${AWS::Region}.amazonaws.com/empty:1", true, true),
        ("${AWS::AccountId}.dkr.ecr.${AWS::Region}.amazonaws.com/empty:1", false, false),
        ("${AWS::AccountId}.dkr.ecr.${AWS::Region}.amazonaws.com/unknown:1", true, false),
        ("111122223333.dkr.ecr.${AWS::Region}.amazonaws.com/empty:1", true, false),
    ] {
        let mut template = stack();
        let resources = &mut template["Resources"];
        resources["Empty"] = json!({ "Type": "AWS::ECR::Repository", "Properties": { "RepositoryName": "empty" } });
        resources["Definition"]["Properties"]["ContainerDefinitions"][0]["Image"] = json!({ "Fn::Sub": image });
        let failure = Site::new(&template, like_aws).run("Private").unwrap().start_failure;
        assert_eq!(failure.ends_with(":1: not found"), fails, "{image}: {failure}");
    }
}

#[test]
fn run_task_refuses_a_role_that_trusts_another_service() {
    let template = stack().to_string().replace("ecs-tasks.amazonaws.com", "ecs.amazonaws.com").parse().unwrap();
    assert!(Site::new(&template, true).run("Private").unwrap_err().contains("ECS was unable to assume the role"));
    assert!(Site::new(&template, false).run("Private").is_ok());
}

#[test]
fn exec_needs_a_writable_root_a_permission_and_a_route() {
    for (is_read_only, action, subnet, like_aws, fails, is_denied) in [
        (false, "ssmmessages:*", "Private", true, false, false),
        (true, "ssmmessages:*", "Private", true, true, false),
        (false, "sqs:*", "Private", true, false, true),
        (false, "ssmmessages:*", "PublicA", true, true, false),
        (true, "sqs:*", "PublicA", false, false, false),
    ] {
        let mut template = stack();
        let resources = &mut template["Resources"];
        resources["ExecutionRole"]["Properties"]["Policies"][0]["PolicyDocument"]["Statement"] =
            json!([{ "Effect": "Allow", "Action": action, "Resource": "*" }]);
        let definition = &mut resources["Definition"]["Properties"];
        definition["TaskRoleArn"] = definition["ExecutionRoleArn"].clone();
        definition["ContainerDefinitions"][0]["ReadonlyRootFilesystem"] = json!(is_read_only);
        let mut site = Site::new(&template, like_aws);
        let arn = site.run(subnet).unwrap().task_arn;
        let World { state, scope, .. } = &site.world;
        assert_eq!(
            (exec_fails(state, scope, &arn, "app"), is_exec_denied(&Account::new(Query::new(state, scope)), &arn)),
            (fails, is_denied),
            "{is_read_only} {action} {subnet}"
        );
    }
}

#[test]
fn a_host_stands_in_for_another_architecture_until_a_matching_host_joins() {
    let mut template = stack();
    template["Resources"]["Definition"]["Properties"]["RuntimePlatform"] = json!({ "CpuArchitecture": "ARM64" });
    let mut site = Site::new(&template, false);
    site.run("Private").unwrap();
    assert!(site.hints_at_architecture());
    site.join("arm64");
    for _ in 0..3 {
        site.run("Private").unwrap();
    }
    let state = &site.world.state;
    let hosts = site.world.tasks.iter().filter_map(|key| state.instance(state.task(*key)?.instance_key()?));
    assert_eq!(hosts.map(|host| &*host.info.token).collect::<Vec<_>>(), ["x86_64", "arm64", "arm64", "arm64"]);
    assert!(!site.hints_at_architecture());
}

#[test]
fn what_exceeds_the_machine_gets_a_hint() {
    let causes = |template: &Value| {
        let mut site = Site::new(template, false);
        site.run("Private").unwrap();
        let report = drydock_check::examine(&Account::new(Query::new(&site.world.state, &site.world.scope)));
        let hints = report.findings().filter(|finding| finding.name == "machine-differs");
        hints.map(|finding| finding.cause.clone()).collect::<String>()
    };
    let mut template = stack();
    assert_eq!(causes(&template), "");
    let definition = &mut template["Resources"]["Definition"]["Properties"];
    definition["Cpu"] = json!("2048");
    definition["Memory"] = json!("8192");
    definition["RuntimePlatform"] = json!({ "OperatingSystemFamily": "WINDOWS_SERVER_2022_CORE" });
    definition["ContainerDefinitions"][0]["Ulimits"] =
        json!([{ "Name": "nofile", "SoftLimit": 65535, "HardLimit": 65535 }]);
    let causes = causes(&template);
    for part in ["2048 CPU units, but this machine has 1024", "has 4096 MiB", "65535, but gets 20000", "Windows"] {
        assert!(causes.contains(part), "{part}: {causes}");
    }
}
