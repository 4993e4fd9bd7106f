//! A resource gets a new logical id. The update may succeed or roll back, but the resource must still be there.

use std::collections::{BTreeMap, BTreeSet};

use drydock_cloudformation::Template;
use drydock_cloudformation::proto::state::StackPlan;
use drydock_kit::resources::text;
use drydock_proto::state::{Chunk, Rows, chunk};

use drydock_state::State;
use drydock_world::{ask, done};
use prost::Message as _;
use serde_json::{Value, json};

use super::{Cloud, list};

/// The number of documents of each kind, and their bytes. This knows nothing of handlers, so it can't share their mistakes.
fn inventory(state: &State) -> BTreeMap<String, (usize, usize)> {
    let mut kinds = BTreeMap::<String, (usize, usize)>::new();
    for key in state.all_documents().changed_since(&State::default().all_documents()) {
        let (count, bytes) = kinds.entry(key.kind.to_string()).or_default();
        *count += 1;
        *bytes += state.document_row(key).unwrap().body.size();
    }
    kinds.retain(|kind, _| !kind.starts_with("cloudformation:"));
    for chunk in state.export() {
        if let Some(chunk::Chunk::Rows(rows)) = Chunk::decode(&*chunk).unwrap().chunk {
            let Rows { parameters, secrets, log_groups, log_streams, capacity_providers, .. } = rows;
            let others = Rows { parameters, secrets, log_groups, log_streams, capacity_providers, ..Rows::default() };
            kinds.entry("rows".to_owned()).or_default().1 += others.encoded_len();
        }
    }
    kinds
}

fn deploy(cloud: &mut Cloud, operation: &str, template: &Value) -> String {
    let mut request = Cloud::request("app", &template.to_string(), &[]);
    request["DrydockFiles"] = json!({ "nested.yaml": include_str!("../../../../../tests/templates/nested.yaml") });
    text(&cloud.run(operation, request)["StackStatus"])
}

/// The template with only one resource and those that it needs.
fn reduced(template: &Value, logical_id: &str, needs: &BTreeMap<String, Vec<String>>) -> Value {
    let mut kept = BTreeSet::new();
    let mut open = vec![logical_id];
    while let Some(name) = open.pop() {
        if kept.insert(name) {
            open.extend(needs[name].iter().map(String::as_str));
        }
    }
    let resources: Value = kept.into_iter().map(|name| (name, template["Resources"][name].clone())).collect();
    json!({ "Parameters": template["Parameters"], "Conditions": template["Conditions"], "Resources": resources })
}

/// What a rename has damaged.
fn rename(cloud: &mut Cloud, mut template: Value, logical_id: &str) -> Vec<String> {
    let before = inventory(&cloud.world.state);
    // Generated names keep their length.
    let new_id = format!("9{}", &logical_id[1..]);
    template["Resources"][&new_id] = template["Resources"].as_object_mut().unwrap().remove(logical_id).unwrap();
    let status = deploy(cloud, "UpdateStack", &template);
    let after = inventory(&cloud.world.state);
    let mut faults = Vec::new();
    let must_fail = template["Resources"][&new_id]["Type"] == "AWS::ElasticLoadBalancingV2::Listener";
    if status != "UPDATE_ROLLBACK_COMPLETE" && (must_fail || status != "UPDATE_COMPLETE") {
        faults.push(status);
    }
    for (kind, (count, bytes)) in before {
        let (count_now, bytes_now) = after.get(&kind).copied().unwrap_or_default();
        // Random addresses and numbers differ a little in their length.
        if count_now < count || bytes_now + 4 < bytes {
            faults.push(format!("{kind} had {count} of {bytes} bytes, and has {count_now} of {bytes_now}"));
        }
    }
    // ECS keeps the rows of what it has deleted.
    cloud.done("DetectStackDrift", json!({ "StackName": "app" }));
    let request = json!({ "StackName": "app", "StackResourceDriftStatusFilters": ["DELETED", "MODIFIED"] });
    faults.extend(
        list(&cloud.done("DescribeStackResourceDrifts", request)["StackResourceDrifts"]).iter().map(Value::to_string),
    );
    faults
}

#[test]
fn no_type_is_deleted_by_a_rename() {
    let mut every = Template::parse(include_str!("../../../../../tests/templates/every-type.yaml")).unwrap().root;
    // Only a real leader resolves references to secrets.
    for resource in every["Resources"].as_object_mut().unwrap().values_mut() {
        for (name, value) in [("MasterUsername", "app"), ("MasterUserPassword", "not-a-secret")] {
            resource.pointer_mut(&format!("/Properties/{name}")).into_iter().for_each(|given| *given = value.into());
        }
    }
    // The service needs its cluster's default strategy, and this world has no hosts for its Fargate tasks.
    every["Resources"]["Service"]["Properties"]["DesiredCount"] = 0.into();
    every["Resources"]["Scalable"]["Properties"]["MinCapacity"] = 0.into();
    every["Resources"]["Service"]["DependsOn"] = json!(["Listener", "Providers"]);
    let mut planner = Cloud::new();
    planner.done("CreateStack", Cloud::request("every", &every.to_string(), &[]));
    let plans = planner.world.state.documents::<StackPlan>(&planner.world.scope, "");
    let needs = plans[0].resources.iter().map(|planned| (planned.logical_id.clone(), planned.needs.clone())).collect();
    let mut faults = Vec::new();
    for planned in &plans[0].resources {
        let cloud = &mut Cloud::new();
        let template = reduced(&every, &planned.logical_id, &needs);
        let found = if deploy(cloud, "CreateStack", &template) == "CREATE_COMPLETE" {
            rename(cloud, template, &planned.logical_id)
        } else {
            cloud.events(&json!("app")).into_iter().filter(|event| event.contains("FAILED")).take(1).collect()
        };
        faults.extend(found.iter().map(|fault| format!("{}: {fault}", planned.r#type)));
    }
    assert!(faults.is_empty() && plans[0].resources.len() > 200, "{faults:#?}");
}

/// Three roles, and a policy in some of them.
fn with_policy(logical_id: &str, roles: &[&str], action: &str) -> Value {
    let trust = json!({ "Statement": [{ "Effect": "Allow", "Principal": { "Service": "ecs-tasks.amazonaws.com" }, "Action": "sts:AssumeRole" }] });
    let role = |name| {
        (
            name,
            json!({ "Type": "AWS::IAM::Role", "Properties": { "RoleName": name, "AssumeRolePolicyDocument": trust } }),
        )
    };
    let mut resources: Value = ["A", "B", "C"].into_iter().map(role).collect();
    resources[logical_id] = json!({ "Type": "AWS::IAM::Policy", "Properties": {
        "PolicyName": "own",
        "Roles": roles.iter().map(|name| json!({ "Ref": name })).collect::<Value>(),
        "PolicyDocument": { "Statement": [{ "Effect": "Allow", "Action": action, "Resource": "*" }] },
    } });
    json!({ "Resources": resources })
}

fn roles_that_may(cloud: &mut Cloud, action: &str) -> Vec<&'static str> {
    let may = |role: &&str| {
        let policy = ask(&mut cloud.world, "iam:GetRolePolicy", &json!({ "RoleName": role, "PolicyName": "own" }));
        policy.is_ok_and(|policy| policy.to_string().contains(action))
    };
    ["A", "B", "C"].into_iter().filter(may).collect()
}

#[test]
fn only_the_part_that_is_no_longer_declared_is_deleted_even_if_the_type_changes() {
    let cloud = &mut Cloud::new();
    cloud.kills_leaders = true;
    deploy(cloud, "CreateStack", &with_policy("Old", &["A", "B"], "s3:GetObject"));
    assert_eq!(deploy(cloud, "UpdateStack", &with_policy("New", &["B", "C"], "s3:GetObject")), "UPDATE_COMPLETE");
    assert_eq!(roles_that_may(cloud, "GetObject"), ["B", "C"]);

    let mut template = with_policy("Single", &[], "s3:GetObject");
    let policy = &mut template["Resources"]["Single"];
    policy["Type"] = "AWS::IAM::RolePolicy".into();
    policy["Properties"].as_object_mut().unwrap().remove("Roles");
    policy["Properties"]["RoleName"] = json!({ "Ref": "C" });
    assert_eq!(deploy(cloud, "UpdateStack", &template), "UPDATE_COMPLETE");
    assert_eq!(roles_that_may(cloud, "GetObject"), ["C"]);
}

fn failing_after(logical_id: &str) -> Value {
    json!({ "Type": "AWS::SQS::Queue", "DependsOn": logical_id, "Properties": { "QueueName": "not a name" } })
}

#[test]
fn a_rollback_restores_what_the_renamed_resource_has_overwritten() {
    let cloud = &mut Cloud::new();
    deploy(cloud, "CreateStack", &with_policy("Old", &["A"], "s3:GetObject"));
    let mut template = with_policy("New", &["A", "B"], "s3:PutObject");
    template["Resources"]["Broken"] = failing_after("New");
    assert_eq!(deploy(cloud, "UpdateStack", &template), "UPDATE_ROLLBACK_COMPLETE");
    assert_eq!(roles_that_may(cloud, "GetObject"), ["A"]);
    assert_eq!(roles_that_may(cloud, "PutObject"), [""; 0]);
    let events = cloud.events(&json!("app"));
    let is_updated = |name| events.iter().any(|event| event.starts_with(&format!("{name} UPDATE")));
    assert!(is_updated("Old") && !is_updated("C"), "{events:#?}");
}

#[test]
fn a_resource_survives_its_move_into_a_nested_stack_whether_that_succeeds_or_not() {
    for (fails, status) in [(false, "UPDATE_COMPLETE"), (true, "UPDATE_ROLLBACK_COMPLETE")] {
        let cloud = &mut Cloud::new();
        let mut parent = with_policy("Policy", &["A"], "s3:GetObject");
        deploy(cloud, "CreateStack", &parent);
        let mut policy = parent["Resources"].as_object_mut().unwrap().remove("Policy").unwrap();
        policy["Properties"]["Roles"] = json!(["A"]);
        let mut child = json!({ "Resources": { "Policy": policy } });
        if fails {
            child["Resources"]["Broken"] = failing_after("Policy");
        }
        parent["Resources"]["Child"] =
            json!({ "Type": "AWS::CloudFormation::Stack", "Properties": { "TemplateURL": "child.json" } });
        let mut request = Cloud::request("app", &parent.to_string(), &[]);
        request["DrydockFiles"] = json!({ "child.json": child.to_string() });
        assert_eq!(cloud.run("UpdateStack", request)["StackStatus"], status);
        assert_eq!(roles_that_may(cloud, "GetObject"), ["A"], "{status}");
    }
}

#[test]
fn a_renamed_rule_is_deleted_when_the_template_drops_it() {
    let cloud = &mut Cloud::new();
    let steps: [(&str, &[(&str, u16)]); 4] = [
        ("CreateStack", &[("Old", 80), ("Other", 81)]),
        ("UpdateStack", &[("New", 80), ("Third", 82)]),
        ("UpdateStack", &[("Third", 82)]),
        ("UpdateStack", &[]),
    ];
    for (operation, rules) in steps {
        let mut resources =
            json!({ "Group": { "Type": "AWS::EC2::SecurityGroup", "Properties": { "GroupDescription": "web" } } });
        for (name, port) in rules {
            resources[name] = json!({ "Type": "AWS::EC2::SecurityGroupIngress", "Properties": {
                "GroupId": { "Fn::GetAtt": ["Group", "GroupId"] }, "IpProtocol": "tcp", "FromPort": port, "ToPort": port, "CidrIp": "10.0.0.0/8",
            } });
        }
        deploy(cloud, operation, &json!({ "Resources": resources }));
        let found = done(&mut cloud.world, "ec2:DescribeSecurityGroupRules", json!({}));
        let open: BTreeSet<u64> =
            list(&found["SecurityGroupRules"]).iter().filter_map(|rule| rule["FromPort"].as_u64()).collect();
        assert_eq!(open, rules.iter().map(|(_, port)| u64::from(*port)).collect());
    }
}

#[test]
fn a_declaration_can_move_into_its_parent() {
    let policy = with_policy("Policy", &["A", "B"], "s3:GetObject");
    let rule = |port: u16| json!({ "IpProtocol": "tcp", "FromPort": port, "ToPort": port, "CidrIp": "10.0.0.0/8" });
    let subscription = json!({ "Protocol": "sqs", "Endpoint": { "Fn::GetAtt": ["Queue", "Arn"] } });
    let mut bare = policy["Resources"].clone();
    bare.as_object_mut().unwrap().remove("Policy");
    bare["Queue"] = json!({ "Type": "AWS::SQS::Queue" });
    bare["Topic"] = json!({ "Type": "AWS::SNS::Topic" });
    bare["Group"] = json!({ "Type": "AWS::EC2::SecurityGroup", "Properties": { "GroupDescription": "web" } });

    let mut separate = bare.clone();
    separate["Policy"] = policy["Resources"]["Policy"].clone();
    separate["Subscription"] = json!({ "Type": "AWS::SNS::Subscription", "Properties": subscription });
    separate["Subscription"]["Properties"]["TopicArn"] = json!({ "Ref": "Topic" });
    for (name, port) in [("Moved", 80), ("Dropped", 81)] {
        separate[name] = json!({ "Type": "AWS::EC2::SecurityGroupIngress", "Properties": rule(port) });
        separate[name]["Properties"]["GroupId"] = json!({ "Fn::GetAtt": ["Group", "GroupId"] });
    }

    let mut inline = bare.clone();
    let document = &separate["Policy"]["Properties"]["PolicyDocument"];
    inline["A"]["Properties"]["Policies"] = json!([{ "PolicyName": "own", "PolicyDocument": document }]);
    inline["Topic"]["Properties"]["Subscription"] = json!([subscription]);
    inline["Group"]["Properties"]["SecurityGroupIngress"] = json!([rule(80)]);

    let cloud = &mut Cloud::new();
    deploy(cloud, "CreateStack", &json!({ "Resources": separate }));
    for (resources, count) in [(inline, 1), (bare, 0)] {
        assert_eq!(deploy(cloud, "UpdateStack", &json!({ "Resources": resources })), "UPDATE_COMPLETE");
        assert_eq!(roles_that_may(cloud, "GetObject"), ["A"][..count]);
        assert_eq!(list(&done(&mut cloud.world, "sns:ListSubscriptions", json!({}))["Subscriptions"]).len(), count);
        let rules = done(&mut cloud.world, "ec2:DescribeSecurityGroupRules", json!({}));
        let ports: Vec<u64> =
            list(&rules["SecurityGroupRules"]).iter().filter_map(|rule| rule["FromPort"].as_u64()).collect();
        assert_eq!(ports, [80][..count]);
    }
}

#[test]
fn a_dropped_rule_is_deleted_although_another_group_has_the_same_rule_inline() {
    let rule = json!({ "IpProtocol": "tcp", "FromPort": 80, "ToPort": 80, "CidrIp": "10.0.0.0/8" });
    let group = json!({ "Type": "AWS::EC2::SecurityGroup", "Properties": { "GroupDescription": "web" } });
    let mut after = json!({ "Group": group, "Other": group });
    after["Other"]["Properties"]["SecurityGroupIngress"] = json!([rule]);
    let mut before = after.clone();
    before["Rule"] = json!({ "Type": "AWS::EC2::SecurityGroupIngress", "DependsOn": "Other", "Properties": rule });
    before["Rule"]["Properties"]["GroupId"] = json!({ "Fn::GetAtt": ["Group", "GroupId"] });

    let cloud = &mut Cloud::new();
    for (operation, resources, count) in [("CreateStack", before, 2), ("UpdateStack", after, 1)] {
        deploy(cloud, operation, &json!({ "Resources": resources }));
        let rules = done(&mut cloud.world, "ec2:DescribeSecurityGroupRules", json!({}));
        assert_eq!(list(&rules["SecurityGroupRules"]).iter().filter(|rule| rule["FromPort"] == 80).count(), count);
    }
}
