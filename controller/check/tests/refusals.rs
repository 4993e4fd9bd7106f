//! A refusal's origin decides its verdict in a check of templates.

use drydock_check::{Finding, Verdict};
use serde_json::{Value, json};

use crate::support::{findings, stack};

fn one(type_name: &str, properties: Value) -> Value {
    json!({ "Resources": { "It": { "Type": type_name, "Properties": properties } } })
}

/// Asserts the verdict and the name of the most serious finding, and returns the finding.
#[track_caller]
fn expect(template: &Value, verdict: Verdict, name: &str) -> Finding {
    let all = findings(template);
    let first = all.first().unwrap_or_else(|| panic!("{template} has no finding")).clone();
    assert_eq!((first.verdict(), &*first.name), (verdict, name), "{template}: {all:#?}");
    first
}

#[track_caller]
fn is_refused(template: &Value, part: &str) {
    let finding = expect(template, Verdict::WouldFailOnAws, "invalid-resource");
    assert!(finding.cause.contains(part), "{}", finding.cause);
}

fn role(more: Value) -> Value {
    let statement =
        json!({ "Effect": "Allow", "Principal": { "Service": "ecs-tasks.amazonaws.com" }, "Action": "sts:AssumeRole" });
    let mut properties = json!({ "AssumeRolePolicyDocument": { "Statement": [statement] } });
    properties.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    one("AWS::IAM::Role", properties)
}

fn policy(statements: usize) -> Value {
    let statement = |index| json!({ "Effect": "Allow", "Action": "ssm:GetParameter", "Resource": format!("arn:aws:ssm:*:*:parameter/{index:0100}") });
    json!({ "Version": "2012-10-17", "Statement": (0..statements).map(statement).collect::<Vec<_>>() })
}

/// A load balancer whose listener has these properties, and whose target group has these attributes.
fn balancer(listener: Value, attributes: Value) -> Value {
    let subnet = |zone: &str, range: &str| json!({ "Type": "AWS::EC2::Subnet", "Properties": { "VpcId": { "Ref": "Vpc" }, "CidrBlock": range, "AvailabilityZone": zone } });
    let mut properties = json!({
        "LoadBalancerArn": { "Ref": "Balancer" }, "Protocol": "HTTP", "Port": 80,
        "DefaultActions": [{ "Type": "forward", "TargetGroupArn": { "Ref": "Targets" } }],
    });
    properties.as_object_mut().unwrap().extend(listener.as_object().unwrap().clone());
    let group =
        json!({ "VpcId": { "Ref": "Vpc" }, "Protocol": "HTTP", "Port": 80, "TargetGroupAttributes": attributes });
    json!({ "Resources": {
        "Vpc": { "Type": "AWS::EC2::VPC", "Properties": { "CidrBlock": "10.0.0.0/16" } },
        "First": subnet("us-east-1a", "10.0.0.0/24"),
        "Second": subnet("us-east-1b", "10.0.1.0/24"),
        "Balancer": {
            "Type": "AWS::ElasticLoadBalancingV2::LoadBalancer",
            "Properties": { "Type": "application", "Scheme": "internal", "Subnets": [{ "Ref": "First" }, { "Ref": "Second" }] },
        },
        "Targets": { "Type": "AWS::ElasticLoadBalancingV2::TargetGroup", "Properties": group },
        "Listener": { "Type": "AWS::ElasticLoadBalancingV2::Listener", "Properties": properties },
    } })
}

#[test]
fn a_container_without_memory_is_refused_whatever_its_name_is() {
    for name in ["orders", "accounts", "registry", "authentication", "quickstart", "drydock", "zone", "47913"] {
        let containers = json!([{ "Name": name, "Image": "nginx" }]);
        is_refused(&one("AWS::ECS::TaskDefinition", json!({ "ContainerDefinitions": containers })), "'memory'");
    }
}

#[test]
fn the_rules_of_every_service_count() {
    is_refused(&one("AWS::S3::Bucket", json!({ "BucketName": "My_Bucket" })), "bucket is not valid");
    let definition = json!({ "StartAt": "Nowhere", "States": { "Only": { "Type": "Succeed" } } });
    let machine = json!({ "RoleArn": "arn:aws:iam::123456789012:role/flow", "Definition": definition });
    is_refused(&one("AWS::StepFunctions::StateMachine", machine), "Nowhere");
    is_refused(
        &balancer(json!({}), json!([{ "Key": "deregistration_delay.timeout_seconds", "Value": "5000" }])),
        "5000",
    );
}

#[test]
fn a_database_that_is_only_recorded_follows_the_rules_of_one_that_runs() {
    let database = |user: &str, password: &str| {
        let properties = json!({
            "Engine": "postgres", "DBInstanceClass": "db.t3.micro", "AllocatedStorage": "20", "MasterUsername": user, "MasterUserPassword": password,
        });
        one("AWS::RDS::DBInstance", properties)
    };
    assert!(
        expect(&database("app", "short"), Verdict::WouldFailOnAws, "invalid-resource")
            .cause
            .contains("MasterUserPassword")
    );
    assert!(
        expect(&database("rdsadmin", "long enough"), Verdict::WouldFailOnAws, "invalid-resource")
            .cause
            .contains("reserved")
    );
    assert!(!findings(&database("app", "long enough")).iter().any(drydock_check::is_failure));
}

#[test]
fn a_fixed_quota_is_a_failure_and_an_adjustable_quota_is_a_hint() {
    is_refused(&role(json!({ "Policies": [{ "PolicyName": "all", "PolicyDocument": policy(60) }] })), "10240");
    is_refused(&one("AWS::IAM::ManagedPolicy", json!({ "PolicyDocument": policy(40) })), "6144");
    let arns: Vec<String> = (0..25).map(|index| format!("arn:aws:iam::aws:policy/Future{index}")).collect();
    assert!(
        expect(&role(json!({ "ManagedPolicyArns": arns })), Verdict::Hint, "default-quota")
            .cause
            .contains("PoliciesPerRole")
    );
}

#[test]
fn a_gap_of_drydock_is_not_checked() {
    let template = balancer(json!({}), json!([{ "Key": "added.next_year", "Value": "true" }]));
    expect(&template, Verdict::NotChecked, "unsupported-resource");
}

#[test]
fn a_missing_resource_is_a_failure_only_if_no_account_can_have_it() {
    const ARN: &str = "arn:aws:acm:us-east-1:123456789012:certificate/11111111-2222-3333-4444-555555555555";
    let with =
        |arn: Value| balancer(json!({ "Protocol": "HTTPS", "Certificates": [{ "CertificateArn": arn }] }), json!([]));
    assert_eq!(findings(&with(ARN.into())), []);
    let elsewhere = json!({ "LoadBalancerArn": "arn:aws:elasticloadbalancing:us-east-1:123456789012:loadbalancer/app/other/0123456789abcdef" });
    expect(&balancer(elsewhere, json!([])), Verdict::NotChecked, "unknown-value");
    is_refused(&with(format!(" {ARN}").into()), "not found");
    is_refused(&with(json!({ "Ref": "Targets" })), "not found");
}

#[test]
fn a_refusal_that_rests_on_invented_zones_is_not_checked() {
    let mut template = balancer(json!({}), json!([]));
    template["Resources"]["Second"]["Properties"]["AvailabilityZone"] = "us-east-1a".into();
    is_refused(&template, "Availability Zone");
    template["Parameters"] = json!({ "Zone": { "Type": "String" } });
    template["Resources"]["Second"]["Properties"]["AvailabilityZone"] = json!({ "Ref": "Zone" });
    expect(&template, Verdict::NotChecked, "unknown-value");
}

#[test]
fn a_misspelled_type_is_a_failure_and_a_new_type_is_not() {
    assert!(
        expect(&one("AWS::ECS::Servise", json!({})), Verdict::WouldFailOnAws, "invalid-resource")
            .fix
            .contains("AWS::ECS::Service")
    );
    expect(&one("AWS::ECS::Constellation", json!({})), Verdict::NotChecked, "unsupported-resource");
}

#[test]
fn an_item_in_the_wrong_list_is_a_failure_and_a_new_field_is_not() {
    let definition = |variable: Value| {
        let containers = json!([{ "Name": "app", "Image": "nginx", "Memory": 64, "Environment": [variable] }]);
        one("AWS::ECS::TaskDefinition", json!({ "ContainerDefinitions": containers }))
    };
    let misplaced = expect(
        &definition(json!({ "Name": "MODE", "ValueFrom": "live" })),
        Verdict::WouldFailOnAws,
        "unknown-property",
    );
    assert!(misplaced.cause.contains("Secrets"), "{}", misplaced.cause);
    expect(
        &definition(json!({ "Name": "MODE", "Value": "live", "ValueFrom": "x" })),
        Verdict::NotChecked,
        "unknown-property",
    );
}

#[test]
fn a_resource_that_comes_before_the_one_that_it_names_gets_a_hint() {
    let mut template = json!({ "Resources": {
        "Stream": { "Type": "AWS::Logs::LogStream", "Properties": { "LogGroupName": "web" } },
        "Group": { "Type": "AWS::Logs::LogGroup", "DependsOn": "Queue", "Properties": { "LogGroupName": "web" } },
        "Queue": { "Type": "AWS::SQS::Queue", "DependsOn": "Topic" },
        "Topic": { "Type": "AWS::SNS::Topic" },
    } });
    let race = expect(&template, Verdict::Hint, "missing-depends-on");
    assert!(race.symptom.contains("log group does not exist"), "{race:?}");
    assert_eq!(race.fix, "Add Group to the DependsOn of Stream.");
    template["Resources"]["Stream"]["DependsOn"] = "Group".into();
    assert_eq!(findings(&template), []);

    // Both services are refused at first, because their cluster is outside the template.
    let containers = json!([{ "Name": "app", "Image": "nginx", "Memory": 64 }]);
    let service = json!({ "Type": "AWS::ECS::Service", "Properties": { "Cluster": "shared", "TaskDefinition": { "Ref": "It" } } });
    let mut template = one("AWS::ECS::TaskDefinition", json!({ "ContainerDefinitions": containers }));
    template["Resources"]["Web"] = service.clone();
    template["Resources"]["Worker"] = service;
    assert!(findings(&template).iter().all(|finding| finding.verdict() == Verdict::NotChecked));
}

#[test]
fn a_refusal_that_follows_from_something_unchecked_is_not_checked() {
    let replica =
        one("AWS::RDS::DBInstance", json!({ "SourceDBInstanceIdentifier": "main", "DBInstanceClass": "db.t3.micro" }));
    expect(&replica, Verdict::NotChecked, "unsupported-resource");
    let method = json!({
        "RestApiId": { "Ref": "Api" }, "ResourceId": { "Fn::GetAtt": "Api.RootResourceId" }, "HttpMethod": "GET", "AuthorizationType": "NONE",
        "Integration": { "Type": "HTTP_PROXY", "IntegrationHttpMethod": "GET", "Uri": { "Ref": "Backend" } },
    });
    let api = json!({ "Parameters": { "Backend": { "Type": "String" } }, "Resources": {
        "Api": { "Type": "AWS::ApiGateway::RestApi", "Properties": { "Name": "api" } },
        "Method": { "Type": "AWS::ApiGateway::Method", "Properties": method },
        "Deployment": { "Type": "AWS::ApiGateway::Deployment", "DependsOn": "Method", "Properties": { "RestApiId": { "Ref": "Api" } } },
    } });
    assert!(!findings(&api).iter().any(drydock_check::is_failure));
}

fn role_that_trusts(accounts: usize) -> Value {
    let arns: Vec<String> = (0..accounts).map(|account| format!("arn:aws:iam::{account:012}:root")).collect();
    let statement = json!({ "Effect": "Allow", "Principal": { "AWS": arns }, "Action": "sts:AssumeRole" });
    role(json!({ "AssumeRolePolicyDocument": { "Statement": [statement] } }))
}

#[test]
fn a_resource_above_a_default_quota_is_also_listed_as_not_checked() {
    let all = findings(&role_that_trusts(200));
    let outline: Vec<_> = all
        .iter()
        .map(|finding| (finding.verdict(), &*finding.name, &*finding.resource.as_ref().unwrap().logical_id))
        .collect();
    assert_eq!(outline, [(Verdict::Hint, "default-quota", "It"), (Verdict::NotChecked, "unsupported-resource", "It")]);
}

#[test]
fn a_resource_above_the_highest_quota_is_a_failure() {
    is_refused(&role_that_trusts(300), "ACLSizePerRole");
}

#[test]
fn wrong_arguments_of_a_function_are_a_failure_and_a_new_function_is_not() {
    let topic = |name: Value| one("AWS::SNS::Topic", json!({ "DisplayName": name }));
    for name in ["Ref", "Fn::Base64", "Fn::Cidr", "Fn::FindInMap", "Fn::GetAZs", "Fn::ImportValue"] {
        is_refused(&topic(json!({ name: ["a"] })), name);
    }
    expect(&topic(json!({ "Fn::Reverse": "a" })), Verdict::NotChecked, "unsupported-resource");
}

/// The shop with a scaling policy that repeats the names of its target, `Scalable`.
fn scaled_shop(policy: &str, target_value: i32, depends_on: &[&str]) -> Value {
    let resource = |kind: &str, mut properties: Value| {
        properties["ServiceNamespace"] = "ecs".into();
        properties["ScalableDimension"] = "ecs:service:DesiredCount".into();
        properties["ResourceId"] = json!({ "Fn::Sub": "service/${Cluster}/${Service.Name}" });
        json!({ "Type": format!("AWS::ApplicationAutoScaling::{kind}"), "Properties": properties })
    };
    let metric = json!({ "PredefinedMetricType": "ECSServiceAverageCPUUtilization" });
    let properties = json!({
        "PolicyName": "cpu", "PolicyType": "TargetTrackingScaling",
        "TargetTrackingScalingPolicyConfiguration": { "TargetValue": target_value, "PredefinedMetricSpecification": metric },
    });
    let mut template = stack();
    template["Resources"]["Queue"] = json!({ "Type": "AWS::SQS::Queue" });
    template["Resources"]["Scalable"] = resource("ScalableTarget", json!({ "MinCapacity": 0, "MaxCapacity": 0 }));
    template["Resources"][policy] = resource("ScalingPolicy", properties);
    template["Resources"][policy]["DependsOn"] = depends_on.into();
    template
}

#[test]
fn a_scaling_policy_that_starts_with_its_target_loses_whatever_its_name_is() {
    for name in ["Cpu", "Tracking"] {
        let template = scaled_shop(name, 50, &[]);
        let race = expect(&template, Verdict::WouldFailOnAws, "missing-depends-on");
        assert_eq!(race.fix, format!("Add Scalable to the DependsOn of {name}."));
        expect(&scaled_shop(name, 50, &["Queue"]), Verdict::Hint, "missing-depends-on");
        assert_eq!(findings(&scaled_shop(name, 50, &["Scalable"])), []);
    }
}

#[test]
fn a_wrong_scaling_policy_is_no_matter_of_quotas() {
    is_refused(&scaled_shop("Cpu", 0, &["Scalable"]), "target value");
}
