//! The rights of agents and users, the roles that requests pass, and the credentials that responses hide.

use drydock_access::roles::{Audience, Role};
use drydock_access::{Change, Denial, agents, denials, masks, members, users};
use drydock_kit::authorization::Permission;
use drydock_model::resources::Available;
use drydock_proto::control::User;
use drydock_proto::ecs::RunTaskRequest;
use drydock_world::{World, done, scope};
use serde_json::json;

const ROLES: &str = "arn:aws:iam::123456789012:role";
const SECRET: &str = "arn:aws:secretsmanager:eu-west-1:123456789012:secret:login-abcdef";

/// A world in which the instance `busy` has a task, and the instance `idle` has none.
fn with_task() -> World {
    let mut world = World::with(&[&drydock_access::SERVICE, &drydock_builtin::SERVICE]);
    world.cluster("default");
    for name in ["busy", "idle"] {
        world.join(name, Available { cpu: 1_024, memory_mib: 1_024, ..Available::default() }, "eu-west-1a");
    }
    let definition = json!({
        "family": "web", "taskRoleArn": format!("{ROLES}/task"), "executionRoleArn": format!("{ROLES}/execution"),
        "containerDefinitions": [{
            "name": "app", "image": "registry:5000/web:1", "memory": 64,
            "secrets": [{ "name": "A", "valueFrom": "/key" }, { "name": "B", "valueFrom": format!("{SECRET}:user::") }],
            "environmentFiles": [{ "type": "s3", "value": "arn:aws:s3:::shop/web.env" }],
        }],
    });
    done(&mut world, "ecs:RegisterTaskDefinition", definition);
    let request = RunTaskRequest { task_definition: Some("web".to_owned()), ..RunTaskRequest::default() };
    world.run(request, &[world.instance("busy").id]);
    world
}

#[test]
fn an_agent_may_read_only_what_its_own_tasks_name() {
    let world = with_task();
    let task = format!("arn:aws:ecs:eu-west-1:123456789012:task/default/{}", world.tasks[0]);
    let allows = |instance, action, resource: &str| {
        agents::allows(&world.state, world.instance(instance), &Permission::on(action, resource))
    };
    for (action, resource) in [
        ("ssm:GetParameter", "arn:aws:ssm:eu-west-1:123456789012:parameter/key"),
        ("secretsmanager:GetSecretValue", SECRET),
        ("s3:GetObject", "arn:aws:s3:::shop/web.env"),
        (agents::PULL, "registry:5000/web"),
        ("ecs:UpdateTaskProtection", &task),
    ] {
        assert!(allows("busy", action, resource), "{action}");
        assert!(!allows("idle", action, resource), "{action}");
        assert!(!allows("busy", action, &format!("{resource}2")), "{action}");
    }
    assert!(!allows("busy", "ecs:StopTask", &task));
    let row = agents::task_of(&world.state, &task).unwrap();
    assert_eq!(denials::task_role(&world.state, row), format!("{ROLES}/task"));
}

#[test]
fn a_deregistered_instance_is_no_longer_active() {
    let mut world = with_task();
    let request = json!({ "containerInstance": world.instance("idle").to_string() });
    done(&mut world, "ecs:DeregisterContainerInstance", request);
    let is_active = |name| members::is_active(world.state.instance(world.instance(name)).unwrap());
    assert_eq!(["busy", "idle"].map(is_active), [true, false]);
}

#[test]
fn requests_pass_their_own_roles_and_those_of_their_task_definitions() {
    let world = with_task();
    let overridden = json!({ "taskDefinition": "web", "overrides": { "taskRoleArn": "other" } });
    for (service, operation, request, expected) in [
        ("ecs", "RunTask", overridden, vec![("other", "ecs-tasks"), ("execution", "ecs-tasks")]),
        ("ecs", "CreateService", json!({ "role": "a" }), vec![("a", "ecs")]),
        ("ecs", "DeregisterTaskDefinition", json!({ "taskDefinition": "web" }), vec![]),
        ("sts", "AssumeRole", json!({ "RoleArn": "a" }), vec![]),
    ] {
        let permissions = Permission::dependent(&world.state, &scope(), service, operation, &request);
        assert_eq!(permissions.len(), expected.len(), "{operation}");
        for (permission, (role, receiver)) in permissions.iter().zip(expected) {
            assert_eq!(permission.resources, [format!("{ROLES}/{role}")]);
            assert_eq!(permission.certain_keys["iam:passedtoservice"], format!("{receiver}.amazonaws.com"));
        }
    }
}

#[test]
fn actions_need_their_roles_and_methods_have_their_audiences() {
    for (role, actions) in [
        (Role::Reader, ["sqs:ListQueues", "drydock:Status"]),
        (Role::Deployer, ["ecr:PutImage", "ecs:UpdateService"]),
        (Role::Operator, ["ssm:GetParameters", "drydock:CreateToken"]),
        (Role::Admin, ["drydock:CreateUser", "drydock:Unknown"]),
    ] {
        assert_eq!(actions.map(Role::needed_for), [role; 2]);
    }
    for (service, method, audience) in [
        ("control.v1.Access", "Enrol", Audience::Anybody),
        ("control.v1.Access", "CreateUser", Audience::Users),
        ("control.v1.Control", "Exec", Audience::ByRequest),
        ("resolver.v1.Directory", "Watch", Audience::UsersAndAgents),
        ("agent.v1.Store", "ReadBlob", Audience::Agents),
        ("edge.v1.EdgeControl", "Session", Audience::Edges),
    ] {
        assert_eq!(Audience::of(&format!("drydock.{service}"), method), audience);
    }
}

#[test]
fn credentials_are_hidden_from_users_below_operators() {
    let user = |role: &str| User { role: role.to_owned(), ..User::default() };
    let is_masked = |role| masks::is_masked(("codebuild", "BatchGetProjects"), Some(&user(role)));
    assert_eq!(["deployer", "operator"].map(is_masked), [true, false]);
    assert!(masks::is_masked(("codepipeline", "GetPipeline"), None));
    let response = |secret: &str| {
        json!([
            format!("https://ann:{secret}@host/a"), format!("http://{secret}@host"), "https://host/a@b", { "OAuthToken": secret },
            { "type": "OAUTH", "resource": secret }, { "type": "CODECONNECTIONS", "resource": "arn" },
            { "PropertyPath": "/Conditions/0/HttpHeaderConfig/Values/1", "ActualValue": secret },
            { "ActualProperties": json!({ "HttpHeaderConfig": { "HttpHeaderName": "X-Verify", "Values": [secret] } }).to_string() },
        ])
    };
    let mut masked = response("secret");
    masks::mask(&mut masked);
    assert_eq!(masked, response("****"));
}

#[test]
fn a_closed_cluster_enforces_only_the_actions_that_reveal_other_tasks_data() {
    let enforced = |world: World| {
        ["sqs:SendMessage", "s3:GetObject", "dynamodb:Scan"].map(|action| denials::is_enforced(&world.state, action))
    };
    assert_eq!(enforced(with_task()), [false, false, false]);
    assert_eq!(enforced(crate::closed("edge", 1, "")), [false, true, true]);
}

#[test]
fn a_user_has_a_unique_name_and_only_a_deployer_has_clusters() {
    let world = &mut crate::closed("edge", 1, "");
    let user = |name: &str, role: &str, cluster: &str| User {
        name: name.into(),
        role: role.into(),
        clusters: vec![cluster.into()],
        access_key_id: "key".into(),
        ..User::default()
    };
    assert_eq!(crate::change(world, Change::CreateUser(user("ann", "deployer", "test"))), "");
    for (wrong, part) in [
        (user("ann", "deployer", "test"), "already exists"),
        (user("b b", "deployer", "test"), "name must have"),
        (user("bob", "owner", "test"), "role must be"),
        (user("bob", "reader", "test"), "Only a deployer"),
        (user("bob", "deployer", "a/b"), "each by its name"),
    ] {
        assert!(crate::change(world, Change::CreateUser(wrong)).contains(part), "{part}");
    }
    assert_eq!(users::by_key(&world.state, "key"), Some(user("ann", "deployer", "test")));
    assert_eq!(crate::change(world, Change::DeleteUser("ann".into())), "");
    assert_eq!(users::by_key(&world.state, "key"), None);
}

#[test]
fn only_the_newest_two_thousand_denials_are_kept() {
    let world = &mut World::with(&[&drydock_access::SERVICE]);
    for number in 0..=2_000 {
        world.now += 1;
        crate::change(world, Change::Deny(Denial { action: number.to_string(), ..Denial::default() }));
    }
    assert_eq!(["0", "1"].map(|action| denials::find(&world.state, "", action).is_some()), [false, true]);
}
