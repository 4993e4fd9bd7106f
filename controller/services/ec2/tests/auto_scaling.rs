//! Auto Scaling groups, with somebody who starts their machines and lets their agents join.

use std::sync::Arc;

use base64::Engine as _;
use drydock_ec2::proto::machines::{ListMachinesRequest, ListMachinesResponse, Machine, ReportMachinesRequest};
use drydock_model::capacity::Serves;
use drydock_model::resources::Available;
use drydock_model::status::InstanceStatus;
use drydock_proto::ecs::Attribute;
use drydock_state::command::RegisterInstance;
use drydock_state::machines::LAUNCHED;
use drydock_state::row::InstanceRow;
use drydock_state::{Command, Outcome};
use drydock_world::script::{check_replay, step};
use drydock_world::{World, done, refused};
use serde_json::{Value, json};

const MINUTE: u64 = 60_000;

fn template(user_data: impl AsRef<[u8]>) -> Value {
    let user_data = base64::engine::general_purpose::STANDARD.encode(user_data);
    json!({ "LaunchTemplateName": "ecs", "LaunchTemplateData": { "InstanceType": "c5.2xlarge", "UserData": user_data } })
}

/// The group `pool`, with more members.
fn pool(more: &Value) -> Value {
    let mut request = json!({ "AutoScalingGroupName": "pool" });
    request.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    request
}

/// With a group of two machines, whose user data is this.
pub(crate) fn world(user_data: &str) -> World {
    world_of_schema(drydock_state::command::SCHEMA, user_data.as_bytes())
}

fn world_of_schema(schema: u32, user_data: &[u8]) -> World {
    let mut world = crate::world().at_schema(schema);
    world.apply(Command::NewEpoch);
    done(&mut world, "ec2:CreateLaunchTemplate", template(user_data));
    let group = json!({
        "LaunchTemplate": { "LaunchTemplateName": "ecs", "Version": "$Latest" }, "MinSize": 0, "MaxSize": 4,
        "DesiredCapacity": 2, "AvailabilityZones": ["eu-west-1a", "eu-west-1b"],
    });
    done(&mut world, "autoscaling:CreateAutoScalingGroup", pool(&group));
    world
}

pub(crate) fn list(world: &mut World) -> ListMachinesResponse {
    world.call(&ListMachinesRequest {}).unwrap()
}

pub(crate) fn instance(world: &World, id: &str) -> Arc<InstanceRow> {
    Arc::clone(world.state.instance(world.instance(id)).unwrap())
}

/// What the agent that `drydock up` starts for a machine says of itself.
pub(crate) fn registration(machine: &Machine) -> RegisterInstance {
    let mark = Attribute { name: Some(LAUNCHED.to_owned()), value: Some("true".to_owned()), ..Attribute::default() };
    RegisterInstance {
        cluster: machine.cluster.clone(),
        token: machine.instance_id.clone(),
        capacity: Available { cpu: machine.cpu, memory_mib: machine.memory_mib, ..Default::default() },
        attributes: vec![mark],
        ec2_instance_id: machine.instance_id.clone(),
        agent_version: String::new(),
        docker_version: String::new(),
        runtime: "simulated".into(),
        tags: Vec::new(),
        serves: Serves::default(),
        capacity_provider: String::new(),
    }
}

/// What the leader and `drydock up` do, until nothing is due. Gives the machines.
pub(crate) fn keep(world: &mut World) -> Vec<Machine> {
    for _ in 0..10 {
        world.run_timers();
        let ListMachinesResponse { machines, .. } = list(world);
        for machine in machines.iter().filter(|machine| !machine.cluster.is_empty()) {
            if !world.instances.contains_key(&machine.instance_id) {
                let Outcome::Instance(row) = world.apply(Command::RegisterInstance(Box::new(registration(machine))))
                else {
                    panic!()
                };
                world.instances.insert(machine.instance_id.clone(), row.key);
            }
        }
        let is_there = |id: &&String| instance(world, id).status != InstanceStatus::Inactive;
        let ended =
            world.instances.keys().filter(is_there).filter(|id| machines.iter().all(|one| one.instance_id != **id));
        let started = machines.iter().filter(|machine| machine.is_pending).map(|machine| machine.instance_id.clone());
        let report =
            ReportMachinesRequest { started: started.collect(), ended: ended.cloned().collect(), stopped: Vec::new() };
        if report == ReportMachinesRequest::default() && !list(world).wants_report {
            return machines;
        }
        world.call(&report).unwrap();
    }
    panic!("it never settles");
}

/// The lifecycle state and the template's version of each machine.
fn states(world: &mut World) -> Vec<String> {
    let all = done(world, "autoscaling:DescribeAutoScalingInstances", json!({}))["AutoScalingInstances"].take();
    let state =
        |one: &Value| format!("{} {}", one["LifecycleState"], one["LaunchTemplate"]["Version"]).replace('"', "");
    all.as_array().unwrap().iter().map(state).collect()
}

#[test]
fn machines_join_the_cluster_of_their_user_data_and_the_provider_of_their_group() {
    let w = &mut world(
        "#!/bin/bash\n# ECS_CLUSTER=old\necho ECS_CLUSTER=\"shop\" >> /etc/ecs/ecs.config\nECS_INSTANCE_ATTRIBUTES={\"a\": \"b\"}\n",
    );
    assert_eq!(states(w), ["Pending 1", "Pending 1"]);
    let machines = keep(w);
    assert_eq!((states(w), w.instances.len()), (vec!["InService 1".to_owned(); 2], 0), "there is no such cluster yet");
    let told = machines
        .iter()
        .map(|one| (one.availability_zone.as_str(), one.cpu, one.memory_mib, one.attributes["a"].as_str()));
    assert_eq!(told.collect::<Vec<_>>(), [("eu-west-1a", 8_192, 16_384, "b"), ("eu-west-1b", 8_192, 16_384, "b")]);

    w.cluster("shop");
    let first = keep(w).remove(0).instance_id;
    assert_eq!(instance(w, &first).info.capacity_provider, None);
    let provider = json!({ "name": "mine", "autoScalingGroupProvider": { "autoScalingGroupArn": "pool" } });
    w.apply(Command::CreateCapacityProvider(Box::new(serde_json::from_value(provider).unwrap())));
    done(w, "autoscaling:SetDesiredCapacity", pool(&json!({ "DesiredCapacity": 3 })));
    let machines = keep(w);
    let providers: Vec<_> =
        machines.iter().map(|one| instance(w, &one.instance_id).info.capacity_provider.clone()).collect();
    assert_eq!(providers, vec![Some("mine".into()); 3]);

    done(
        w,
        "autoscaling:SetInstanceProtection",
        pool(&json!({ "InstanceIds": [first], "ProtectedFromScaleIn": true })),
    );
    done(w, "autoscaling:UpdateAutoScalingGroup", pool(&json!({ "MaxSize": 0 })));
    assert_eq!(keep(w).iter().map(|one| &one.instance_id).collect::<Vec<_>>(), [&first]);
    refused(w, "autoscaling:DeleteAutoScalingGroup", pool(&json!({})), "ResourceInUseFault");
    done(w, "autoscaling:DeleteAutoScalingGroup", pool(&json!({ "ForceDelete": true })));
    assert_eq!(keep(w), []);
    assert!(w.instances.keys().all(|id| instance(w, id).status == InstanceStatus::Inactive));
    check_replay(w);
}

#[test]
fn a_reset_ends_the_machines_of_groups_with_their_cluster_and_provider() {
    for is_group_deleted in [false, true] {
        let w = &mut world("ECS_CLUSTER=shop");
        w.cluster("shop");
        w.cluster("default");
        w.join("own", Available { cpu: 1_024, memory_mib: 1_024, ..Default::default() }, "eu-west-1a");
        let own = w.instances.remove("own").unwrap();
        let provider = json!({ "name": "mine", "autoScalingGroupProvider": { "autoScalingGroupArn": "pool" } });
        done(w, "ecs:CreateCapacityProvider", provider);
        let late = registration(&keep(w)[0]);
        assert_eq!(w.state.check_machine(&w.scope, &late), Ok(()));
        if is_group_deleted {
            done(w, "autoscaling:DeleteAutoScalingGroup", pool(&json!({ "ForceDelete": true })));
        }

        w.apply(Command::Reset);
        assert_eq!(w.state.all_instances().map(|row| row.key).collect::<Vec<_>>(), [own]);
        assert_eq!(done(w, "ecs:ListClusters", json!({}))["clusterArns"].as_array().unwrap().len(), 1);
        let described = done(w, "ecs:DescribeCapacityProviders", json!({ "capacityProviders": ["mine"] }));
        assert_eq!(described["failures"][0]["reason"], "MISSING");
        assert_eq!(list(w).machines, []);
        assert!(w.state.check_machine(&w.scope, &late).is_err());
        assert_eq!(w.state.check_machine(&w.scope, &RegisterInstance { attributes: Vec::new(), ..late }), Ok(()));
        check_replay(w);
    }
}

#[test]
fn a_refresh_drains_one_machine_after_the_other() {
    let w = &mut world("ECS_CLUSTER=default");
    w.cluster("default");
    step(w, "register web cpu=10 memory=1");
    let first = keep(w).remove(0).instance_id;
    w.run(serde_json::from_value(json!({ "taskDefinition": "web" })).unwrap(), &[w.instance(&first).id]);
    done(w, "ec2:CreateLaunchTemplateVersion", template("ECS_CLUSTER=default\n"));
    let refresh = pool(&json!({ "Preferences": { "InstanceWarmup": 60 } }));
    done(w, "autoscaling:StartInstanceRefresh", refresh.clone());
    refused(w, "autoscaling:StartInstanceRefresh", refresh, "InstanceRefreshInProgressFault");
    let after = |w: &mut World, minutes: u64| {
        w.now += minutes * MINUTE;
        // Any entry brings the state's time.
        w.cluster("default");
        keep(w);
        let refresh = done(w, "autoscaling:DescribeInstanceRefreshes", pool(&json!({})))["InstanceRefreshes"][0].take();
        format!("{} {}: {}", refresh["Status"].as_str().unwrap(), refresh["PercentageComplete"], states(w).join(", "))
    };
    assert_eq!(after(w, 14), "InProgress 0: Terminating:Wait 1, InService 1, InService 2");
    assert_eq!(instance(w, &first).status, InstanceStatus::Draining);
    assert_eq!(after(w, 1), "InProgress 50: InService 2, InService 2", "its task isn't waited for any longer");
    assert_eq!(instance(w, &first).status, InstanceStatus::Inactive);
    assert_eq!(after(w, 1), "Successful 100: InService 2, InService 2");
}

#[test]
fn a_machine_without_an_agent_needs_nobody_and_one_with_it_says_that_it_does() {
    let w = &mut world("echo hello");
    // The group's own timer announces the launches.
    w.run_timers();
    assert_eq!((states(w), list(w)), (vec!["InService 1".to_owned(); 2], ListMachinesResponse::default()));
    let w = &mut world("[settings.ecs]\ncluster = \"shop\"");
    w.now += MINUTE;
    w.cluster("shop");
    assert_eq!(list(w).machines[0].cluster, "shop");
    let activity = done(w, "autoscaling:DescribeScalingActivities", pool(&json!({})))["Activities"][0].take();
    assert_eq!(activity["StatusCode"], "Failed");
    assert!(activity["StatusMessage"].as_str().unwrap().contains("drydock up"), "{activity}");
}

#[test]
fn what_no_group_can_be_is_refused() {
    let w = &mut world("");
    for wrong in [
        json!({ "MinSize": 5 }),
        json!({ "MinSize": -1 }),
        json!({ "DesiredCapacity": 5 }),
        json!({ "LaunchTemplate": { "LaunchTemplateName": "none" } }),
        json!({ "LaunchTemplate": { "LaunchTemplateName": "ecs", "Version": "7" } }),
        json!({ "LaunchConfigurationName": "old" }),
        json!({ "VPCZoneIdentifier": "subnet-0none" }),
        json!({ "AutoScalingGroupName": "other" }),
    ] {
        refused(w, "autoscaling:UpdateAutoScalingGroup", pool(&wrong), "ValidationError");
    }
    done(w, "autoscaling:UpdateAutoScalingGroup", pool(&json!({ "MaxSize": 1_000_000, "DesiredCapacity": 1_000_000 })));
    assert_eq!(states(w).len(), 64);
}

#[test]
fn user_data_is_read_in_the_forms_that_cloud_init_accepts() {
    let encoded = |bytes: &[u8]| base64::engine::general_purpose::STANDARD.encode(bytes);
    let gzip = |bytes: &[u8]| {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
        std::io::Write::write_all(&mut encoder, bytes).unwrap();
        encoder.finish().unwrap()
    };
    let script = b"#!/bin/bash\n# Joins the cluster of the shop.\necho ECS_CLUSTER=shop >> /etc/ecs/ecs.config\n";
    let wrapped = encoded(script).as_bytes().chunks(76).collect::<Vec<_>>().join(&b"\r\n"[..]);
    let mime = [b"--X\r\nContent-Transfer-Encoding: base64\r\n\r\n", &wrapped[..], b"\r\n--X--\r\n"].concat();
    let file =
        |content: String| format!("#cloud-config\nwrite_files:\n- path: /etc/ecs/ecs.config\n  content: {content}\n");
    let forms = [
        gzip(script),
        gzip(&mime),
        file(encoded(b"ECS_CLUSTER=shop\n")).into_bytes(),
        file(encoded(&gzip(b"ECS_CLUSTER=shop\n"))).into_bytes(),
        gzip(&[&script[..], &vec![b'\n'; 5_000_000]].concat()),
    ];
    for (at, user_data) in forms.iter().enumerate() {
        for (schema, cluster) in [(5, ""), (6, "shop")] {
            let mut world = world_of_schema(schema, user_data);
            world.cluster("shop");
            let joined = keep(&mut world).pop().unwrap_or_default().cluster;
            assert_eq!(joined, cluster, "form {at}, schema {schema}");
        }
    }
}

#[test]
fn the_activity_says_when_user_data_names_no_cluster() {
    for (user_data, is_told) in [("curl https://example.com/join | sh", true), ("ECS_CLUSTER=shop", false)] {
        let w = &mut world(user_data);
        w.cluster("shop");
        keep(w);
        let activity = done(w, "autoscaling:DescribeScalingActivities", pool(&json!({})))["Activities"][0].take();
        assert_eq!(activity["StatusCode"], "Successful", "{activity}");
        assert_eq!(activity["StatusMessage"].to_string().contains("found no ECS_CLUSTER"), is_told, "{activity}");
    }
}

#[test]
fn deletion_protection_protects_a_group() {
    let delete = pool(&json!({ "ForceDelete": true }));
    for protection in ["prevent-all-deletion", "prevent-force-deletion"] {
        let mut world = world("");
        done(&mut world, "autoscaling:UpdateAutoScalingGroup", pool(&json!({ "DeletionProtection": protection })));
        refused(&mut world, "autoscaling:DeleteAutoScalingGroup", delete.clone(), "ValidationError");
        done(&mut world, "autoscaling:UpdateAutoScalingGroup", pool(&json!({ "DeletionProtection": "none" })));
        done(&mut world, "autoscaling:DeleteAutoScalingGroup", delete.clone());
    }
}

#[test]
fn a_group_launches_from_a_launch_configuration() {
    let w = &mut world("");
    let user_data = base64::engine::general_purpose::STANDARD.encode("echo ECS_CLUSTER=shop >> /etc/ecs/ecs.config");
    let named = json!({ "LaunchConfigurationName": "old" });
    let whole = json!({ "LaunchConfigurationName": "old", "ImageId": "ami-1", "InstanceType": "t3.small", "UserData": user_data });
    done(w, "autoscaling:CreateLaunchConfiguration", whole);
    done(
        w,
        "autoscaling:UpdateAutoScalingGroup",
        pool(&json!({ "LaunchConfigurationName": "old", "DesiredCapacity": 3 })),
    );
    let group = done(w, "autoscaling:DescribeAutoScalingGroups", json!({}))["AutoScalingGroups"][0].take();
    assert_eq!((group.get("LaunchTemplate"), &group["Instances"][2]["LaunchConfigurationName"]), (None, &json!("old")));
    assert_eq!(list(w).machines.iter().map(|machine| machine.memory_mib).collect::<Vec<_>>(), [2_048]);
    refused(w, "autoscaling:DeleteLaunchConfiguration", named.clone(), "ResourceInUseFault");
    done(w, "autoscaling:UpdateAutoScalingGroup", pool(&json!({ "LaunchTemplate": { "LaunchTemplateName": "ecs" } })));
    done(w, "autoscaling:DeleteLaunchConfiguration", named);
}

#[test]
fn ec2_describes_the_machines_of_a_group() {
    let w = &mut world("ECS_CLUSTER=shop");
    let tag = |key: &str, inherited: bool| json!({ "ResourceId": "pool", "Key": key, "PropagateAtLaunch": inherited });
    done(w, "autoscaling:CreateOrUpdateTags", json!({ "Tags": [tag("team", true), tag("own", false)] }));
    w.cluster("shop");
    let machine = keep(w).remove(0);
    let found = done(w, "ec2:DescribeInstances", json!({ "InstanceIds": [machine.instance_id] }));
    let instance = &found["Reservations"][0]["Instances"][0];
    assert_eq!(instance["State"]["Name"], "running");
    assert_eq!(instance["Placement"]["AvailabilityZone"], machine.availability_zone, "{found}");
    assert_eq!((&instance["InstanceType"], &instance["PrivateIpAddress"]), (&json!("c5.2xlarge"), &json!("127.0.0.1")));
    let tags = json!([{ "Key": "team", "Value": "" }, { "Key": "aws:autoscaling:groupName", "Value": "pool" }]);
    assert_eq!(instance["Tags"], tags);
    let filter = json!({ "Filters": [{ "Name": "tag:aws:autoscaling:groupName", "Values": ["pool"] }] });
    assert_eq!(done(w, "ec2:DescribeInstances", filter)["Reservations"].as_array().unwrap().len(), 2);
}

const OTHER_FORMS: [&str; 4] = [
    "[settings]\necs.cluster = 'shop'",
    "[ \"settings\".\"ecs\" ]\n\"cluster\" = \"shop\"\n[settings.ecs.instance-attributes]\ntier = \"web\" # why",
    "<powershell>\nInitialize-ECSAgent -Cluster 'shop' -EnableTaskIAMRole\n</powershell>",
    "export NAME=\"shop\"\necho \"ECS_CLUSTER=${NAME}\" >> /etc/ecs/ecs.config",
];

#[test]
fn the_cluster_is_found_in_toml_powershell_and_shell_variables() {
    for user_data in OTHER_FORMS {
        let world = &mut world(user_data);
        world.cluster("shop");
        let machine = list(world).machines.remove(0);
        assert_eq!(machine.cluster, "shop", "{user_data}");
        assert_eq!(machine.attributes.get("tier").map(String::as_str), user_data.contains("tier").then_some("web"));
    }
}

#[test]
fn damaged_user_data_never_stops_a_launch() {
    for user_data in OTHER_FORMS {
        for (position, damage) in (0..user_data.len()).step_by(7).zip(["é", "\n", "[", "=", "$"].iter().cycle()) {
            let (start, end) = user_data.split_at(position);
            assert_eq!(states(&mut world(&format!("{start}{damage}{}", &end[1..]))).len(), 2);
        }
    }
}

#[test]
fn a_container_instance_is_an_ec2_instance_without_a_group_too() {
    let world = &mut world("ECS_CLUSTER=shop");
    world.cluster("shop");
    let id = keep(world).remove(0).instance_id;
    let request = json!({ "InstanceIds": [id] });
    assert_eq!(done(world, "ec2:DescribeInstances", request.clone())["Reservations"].as_array().unwrap().len(), 1);
    done(world, "autoscaling:DeleteAutoScalingGroup", pool(&json!({ "ForceDelete": true })));
    let described = done(world, "ec2:DescribeInstances", request.clone());
    assert_eq!(described["Reservations"][0]["Instances"][0]["PrivateIpAddress"], "127.0.0.1");
    keep(world);
    refused(world, "ec2:DescribeInstances", request, "InvalidInstanceID.NotFound");
}
