//! How many machines waiting tasks get, and where.

use drydock_ec2::proto::machines::ListMachinesRequest;
use serde_json::json;

use super::driver::{Cloud, requiring};

fn cloud() -> Cloud {
    let mut cloud = Cloud::new();
    cloud.provider("pool", json!({}));
    cloud.define("web", json!({}));
    cloud
}

#[track_caller]
fn assert_problem(cloud: &mut Cloud, expected: &str) {
    let fleet = cloud.fleet("pool");
    assert!(fleet.problem.contains(expected), "{fleet:?}");
}

#[test]
fn a_service_is_spread_although_its_agents_register_one_by_one() {
    let mut cloud = cloud();
    cloud.registers_agents = false;
    cloud.serve("web", "pool", 3);
    cloud.pass(2);
    for machine in cloud.world.call(&ListMachinesRequest {}).unwrap().machines {
        cloud.register(&machine);
        cloud.pass(3);
    }
    assert_eq!(cloud.machines("pool"), "a c7a.medium ACTIVE, b c7a.medium ACTIVE, c c7a.medium ACTIVE");
    assert!(cloud.instances().iter().all(|row| cloud.world.state.instance_counts(row.key).running == 1));
    cloud.pass(400);
    let entries = cloud.world.log.len();
    cloud.pass(400);
    assert_eq!(cloud.world.log.len(), entries, "a settled fleet writes nothing");
    assert_eq!((cloud.launched.len(), cloud.instances().len()), (3, 3));
}

#[test]
fn a_new_service_gets_at_most_one_machine_in_each_zone_before_its_first_task_runs() {
    for (tasks, machines) in [(1, 1), (2, 2), (3, 3), (40, 3)] {
        let mut cloud = cloud();
        cloud.registers_agents = false;
        cloud.serve("web", "pool", tasks);
        cloud.pass(4);
        assert_eq!(cloud.world.call(&ListMachinesRequest {}).unwrap().machines.len(), machines, "{tasks} tasks");
    }
}

#[test]
fn tasks_share_a_machine_unless_ports_or_constraints_forbid_it() {
    let listener = json!([{ "name": "app", "image": "app", "portMappings": [{ "containerPort": 80 }] }]);
    for (definition, constraints, machines) in [
        (json!({ "cpu": "1024" }), json!([]), 1),
        (json!({ "containerDefinitions": listener }), json!([]), 8),
        (json!({}), json!([{ "type": "distinctInstance" }]), 8),
        (json!({}), json!([{ "type": "memberOf", "expression": "not(task:group == family:job)" }]), 8),
    ] {
        let mut cloud = cloud();
        cloud.define("job", definition);
        cloud.run("job", "pool", json!({ "count": 8, "placementConstraints": constraints }));
        cloud.pass(20);
        assert_eq!((cloud.running("family:job"), cloud.launched.len()), (8, machines), "{}", cloud.machines("pool"));
    }
}

#[test]
fn many_tasks_of_mixed_sizes_all_run_without_much_spare_capacity() {
    let mut cloud = cloud();
    cloud.define("large", json!({ "cpu": "3072", "memory": "4096" }));
    cloud.serve("web", "pool", 120);
    cloud.serve("large", "pool", 10);
    cloud.pass(40);
    assert_eq!((cloud.running("service:web"), cloud.running("service:large")), (120, 10));
    let vcpus: u32 = cloud.instances().iter().map(|row| row.registered.cpu / 1_024).sum();
    assert!(vcpus <= 90, "60 vCPUs are needed: {}", cloud.machines("pool"));
}

#[test]
fn machines_start_in_the_zones_of_their_tasks() {
    let mut cloud = Cloud::new();
    let subnets = cloud.subnets.clone();
    cloud.subnets.pop();
    cloud.provider("pool", json!({}));
    cloud.define("job", json!({ "networkMode": "awsvpc" }));
    for subnet in &subnets[1..] {
        cloud.run("job", "pool", json!({ "networkConfiguration": { "awsvpcConfiguration": { "subnets": [subnet] } } }));
    }
    cloud.pass(20);
    assert_eq!(cloud.machines("pool"), "b c7a.medium ACTIVE");
    assert_eq!(cloud.running("family:job"), 1);
    assert_problem(&mut cloud, "no subnet in the availability zones");
}

#[test]
fn a_task_that_fits_no_type_waits_for_wider_requirements() {
    let mut cloud = Cloud::new();
    cloud.provider("pool", requiring(json!({ "vCpuCount": { "max": 2 } })));
    cloud.define("job", json!({ "cpu": "4096" }));
    cloud.run("job", "pool", json!({}));
    cloud.pass(20);
    assert!(cloud.launched.is_empty());
    assert_problem(&mut cloud, "family:job, which need 4096 CPU units and 512 MiB.");
    let settings = cloud.settings(requiring(json!({})));
    cloud.call("UpdateCapacityProvider", json!({ "name": "pool", "managedInstancesProvider": settings }));
    cloud.pass(5);
    assert_eq!(cloud.running("family:job"), 1);
    assert_eq!(cloud.fleet("pool").problem, "");
}

#[test]
fn a_task_that_is_never_placed_causes_at_most_one_launch() {
    for (expression, launches, problem) in [
        ("attribute:team == red", 0, "placement constraints"),
        ("agentVersion > 99.0.0", 1, "doesn't take the tasks of family:web"),
    ] {
        let mut cloud = cloud();
        cloud.run("web", "pool", json!({ "placementConstraints": [{ "type": "memberOf", "expression": expression }] }));
        cloud.pass(20);
        assert_problem(&mut cloud, problem);
        for _ in 0..60 {
            cloud.world.now += 60_000;
            cloud.pass(1);
        }
        assert_eq!(cloud.launched.len(), launches);
        assert_eq!(cloud.machines("pool"), "", "the machine ends after the task's timeout");
    }
}

#[test]
fn a_machine_that_nobody_starts_is_explained_and_costs_nothing() {
    let mut cloud = cloud();
    cloud.starts_machines = false;
    cloud.serve("web", "pool", 1);
    cloud.pass(400);
    assert_problem(&mut cloud, "Only `drydock up` starts");
    cloud.call("UpdateService", json!({ "service": "web", "desiredCount": 0 }));
    cloud.pass(3);
    assert_eq!(cloud.fleet("pool"), Default::default());
    assert_eq!(cloud.launched.len(), 1);
}

#[test]
fn a_machine_that_never_registers_is_replaced_after_a_growing_wait() {
    let mut cloud = cloud();
    cloud.registers_agents = false;
    cloud.run("web", "pool", json!({}));
    for wait in [10, 20] {
        cloud.pass(300 + wait);
        assert_eq!(cloud.machines("pool"), "");
    }
    cloud.pass(305);
    assert_problem(&mut cloud, "didn't register in time");
    cloud.registers_agents = true;
    cloud.pass(40);
    assert_eq!((cloud.running("family:web"), cloud.launched.len()), (1, 4));
}
