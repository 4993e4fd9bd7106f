//! What the projects of `drydock dev` let a cluster do on other machines.

use drydock_access::local_projects;
use drydock_access::outside::{self, Policies, validate};
use drydock_kit::Call;
use drydock_proto::agent::AssignedTask;
use drydock_proto::control::{DeleteLocalProjectRequest, LocalProject, OutsidePolicy, PutOutsidePolicyRequest};
use drydock_proto::resolver::Project;
use drydock_proto::resolver::entry::Kind;
use drydock_state::Command;
use drydock_world::World;

pub(crate) fn write(world: &mut World, operation: &str, request: &impl prost::Message) -> bool {
    world
        .apply(Command::Call(Call { operation: operation.into(), request: request.encode_to_vec() }))
        .refused()
        .is_none()
}

pub(crate) fn put_project(world: &mut World, name: &str) {
    assert!(write(world, local_projects::PUT, &LocalProject { name: name.into(), ..Default::default() }));
}

fn put_policy(world: &mut World, project: &str, policy: OutsidePolicy) -> bool {
    write(world, outside::PUT, &PutOutsidePolicyRequest { project: project.into(), policy: Some(policy) })
}

fn allowing(hosts: &[&str]) -> OutsidePolicy {
    OutsidePolicy { allowed_hosts: hosts.iter().map(ToString::to_string).collect(), ..Default::default() }
}

#[test]
fn another_machine_needs_the_consent_of_every_project() {
    let world = &mut World::with(&[&drydock_access::SERVICE]);
    let objectors = |world: &World, host| Policies::of(&world.state).objectors(host).join(" ");
    assert!(!put_policy(world, "shop", allowing(&[])));
    assert_eq!(objectors(world, "hooks.example"), "");
    assert!(Policies::of(&world.state).is_empty());

    put_project(world, "blog");
    put_project(world, "shop");
    assert!(put_policy(world, "shop", allowing(&["*.example"])));
    put_project(world, "shop");
    let policies = Policies::of(&world.state);
    assert!(!policies.is_empty());
    assert_eq!(policies.get("shop"), Some(&allowing(&["*.example"])));
    assert_eq!(objectors(world, "Hooks.EXAMPLE."), "blog");
    for host in ["hooks.example.test", "10.0.0.1", "pager", "localhost.test", "notlocalhost", "127.0.0.1.test"] {
        assert_eq!(objectors(world, host), "blog shop", "{host}");
    }
    for host in ["localhost", "web.elb.localhost", "127.31.0.1", "::1", "0.0.0.0", "host.docker.internal"] {
        assert_eq!(objectors(world, host), "", "{host}");
    }
    assert!(write(world, local_projects::DELETE, &DeleteLocalProjectRequest { name: "blog".into() }));
    assert_eq!(objectors(world, "hooks.example"), "");
}

#[test]
fn one_project_withholds_the_logins_even_from_functions() {
    let world = &mut World::with(&[&drydock_access::SERVICE]);
    put_project(world, "blog");
    put_project(world, "shop");
    for withholds_registry_logins in [true, false] {
        assert!(put_policy(world, "shop", OutsidePolicy { withholds_registry_logins, ..Default::default() }));
        let mut tasks = [AssignedTask { cluster: drydock_model::managed::CLUSTER.into(), ..Default::default() }];
        local_projects::adapt_tasks(&world.state, &mut tasks);
        assert_eq!(tasks[0].withholds_registry_logins, withholds_registry_logins);
    }
}

#[test]
fn resolvers_and_agents_learn_what_the_projects_allow() {
    let world = &mut World::with(&[&drydock_access::SERVICE]);
    let mut sent = world.state.clone();
    let mut news = |world: &World| {
        let earlier = std::mem::replace(&mut sent, world.state.clone());
        let mut tasks = [AssignedTask::default()];
        outside::hold_aws_calls(&world.state, &mut tasks);
        let entries = outside::directory_changes(&earlier, &world.state).into_values();
        (Vec::from_iter(entries.map(|entry| entry.kind)), tasks[0].holds_aws_calls)
    };
    let project = |hosts| Some(Kind::Project(Project { allowed_hosts: allowing(hosts).allowed_hosts }));
    put_project(world, "shop");
    assert_eq!(news(world), (vec![project(&[])], true));
    assert_eq!(news(world), (vec![], true));
    assert!(put_policy(world, "shop", allowing(&["*"])));
    assert_eq!(news(world), (vec![project(&["*"])], false));
    assert!(write(world, local_projects::DELETE, &DeleteLocalProjectRequest { name: "shop".into() }));
    assert_eq!(news(world), (vec![None], false));
}

#[test]
fn a_policy_has_a_limited_number_of_plain_hosts() {
    assert!(validate(&allowing(&["*", "a-1.example", "2001:db8::1", &"a".repeat(253)])).is_ok());
    for host in ["", "a.example:443", "a.example/key", "A.example", &"a".repeat(254)] {
        assert!(validate(&allowing(&[host])).is_err(), "{host}");
    }
    assert!(validate(&allowing(&["a"; 100])).is_ok() && validate(&allowing(&["a"; 101])).is_err());
}
