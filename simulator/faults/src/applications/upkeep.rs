//! Small applications that give work to the remaining timers.

use drydock_kit::proto::recorded::WriteResourceRequest;
use drydock_kit::resources::items;
use drydock_messaging::parts;
use drydock_simulator::arn;
use serde_json::{Value, json};

use super::script::{Round, Write};
use super::{ROLE, container};
use crate::names;
use crate::workload::subnet;

/// A request of this size needs a second part, which is small.
const LARGE_REQUEST_BYTES: usize = 385 * 1_024;

/// An alarm whose metric has no data scales a service out, whenever the application has scaled it in.
pub(super) fn scaling(round: &mut Round) {
    const NAME: &str = "scaled";
    let for_service = |mut request: Value| {
        request["ServiceNamespace"] = json!("ecs");
        request["ScalableDimension"] = json!("ecs:service:DesiredCount");
        request["ResourceId"] = json!(format!("service/default/{NAME}"));
        request
    };
    if round.is_first {
        round.write("ecs:RegisterTaskDefinition", json!({ "family": NAME, "containerDefinitions": [container()] }));
        round.write(
            "ecs:CreateService",
            json!({ "serviceName": NAME, "clientToken": NAME, "taskDefinition": NAME, "desiredCount": 0 }),
        );
        round.write(
            "application-autoscaling:RegisterScalableTarget",
            for_service(json!({ "MinCapacity": 0, "MaxCapacity": 1 })),
        );
        let step = json!({ "MetricIntervalLowerBound": 0, "ScalingAdjustment": 1 });
        let policy = json!({
            "PolicyName": NAME, "PolicyType": "StepScaling",
            "StepScalingPolicyConfiguration": { "AdjustmentType": "ExactCapacity", "StepAdjustments": [step] },
        });
        round.write("application-autoscaling:PutScalingPolicy", for_service(policy));
    }
    round.add(Write::computed("cloudwatch:PutMetricAlarm", move |view| {
        let policy = view.field(
            "application-autoscaling:DescribeScalingPolicies",
            &for_service(json!({})),
            "/ScalingPolicies/0/PolicyARN",
        )?;
        Ok(json!({
            "AlarmName": NAME, "Namespace": "Night", "MetricName": "Backlog", "Statistic": "Sum", "Period": 10,
            "EvaluationPeriods": 1, "Threshold": 1, "ComparisonOperator": "GreaterThanOrEqualToThreshold",
            "TreatMissingData": "breaching", "AlarmActions": [policy],
        }))
    }));
    round.pause(50_000);
    round.write("cloudwatch:DeleteAlarms", json!({ "AlarmNames": [NAME] }));
    round.write("ecs:UpdateService", json!({ "service": NAME, "desiredCount": 0 }));
}

/// Two schedules. A queue gets its message within the firing's entry, whereas a state machine needs a call of its own.
pub(super) fn schedule(round: &mut Round) {
    const NAME: &str = "ticks";
    if round.is_first {
        round.write("sqs:CreateQueue", json!({ "QueueName": NAME }));
        let definition = json!({ "StartAt": "End", "States": { "End": { "Type": "Succeed" } } }).to_string();
        round.write(
            "stepfunctions:CreateStateMachine",
            json!({ "name": NAME, "roleArn": ROLE, "definition": definition }),
        );
    }
    let targets = [("queue", arn("sqs", NAME)), ("machine", arn("states", &format!("stateMachine:{NAME}")))];
    for (name, target) in &targets {
        let schedule = json!({
            "Name": name, "ScheduleExpression": "rate(1 minute)", "FlexibleTimeWindow": { "Mode": "OFF" },
            "Target": { "Arn": target, "RoleArn": ROLE, "Input": "{}" },
        });
        round.add(Write::new("scheduler:CreateSchedule", schedule).tolerating("Conflict"));
    }
    round.pause(90_000);
    for (name, _) in targets {
        round.add(Write::new("scheduler:DeleteSchedule", json!({ "Name": name })).tolerating("NotFound"));
    }
}

/// A dead letter is moved to another queue, and expires there. A large request is abandoned after one of its parts.
pub(super) fn queues(round: &mut Round) {
    let dead_letters = arn("sqs", "dead");
    if round.is_first {
        let redrive = json!({ "deadLetterTargetArn": dead_letters, "maxReceiveCount": 1 }).to_string();
        let attributes = json!({ "RedrivePolicy": redrive, "MessageRetentionPeriod": "60" });
        round.write("sqs:CreateQueue", json!({ "QueueName": "dead" }));
        round.write("sqs:CreateQueue", json!({ "QueueName": "brief", "Attributes": attributes }));
    }
    round.write("sqs:SendMessage", json!({ "QueueUrl": "dead", "MessageBody": round.name }));
    let movement = json!({ "SourceArn": dead_letters, "DestinationArn": arn("sqs", "brief") });
    round.add(Write::new("sqs:StartMessageMoveTask", movement).tolerating("already"));
    round.wait_until("sqs:ListMessageMoveTasks", json!({ "SourceArn": dead_letters }), |response| {
        response["Results"][0]["Status"] == "COMPLETED"
    });
    let id = round.random.wide();
    round.add(Write::encoded("sqs:StorePart", move |_| {
        let request = WriteResourceRequest { request: " ".repeat(LARGE_REQUEST_BYTES), ..Default::default() };
        parts::split(&request, id)
            .and_then(|(mut calls, _)| calls.pop())
            .ok_or_else(|| "a large request has no parts".to_owned())
    }));
    round.pause(40_000);
}

/// A lifecycle policy removes an index at once, and leaves the index's child to the timer.
pub(super) fn images(round: &mut Round) {
    const INDEX: &str = "application/vnd.oci.image.index.v1+json";
    let repository = json!({ "repositoryName": round.name });
    round.add(Write::new("ecr:CreateRepository", repository.clone()).tolerating("AlreadyExists"));
    for tag in ["child", "parent", "newest"] {
        let repository = repository.clone();
        let push = Write::computed("ecr:PutImage", move |view| {
            let mut manifest =
                json!({ "schemaVersion": 2, "mediaType": INDEX, "manifests": [], "annotations": { "tag": tag } });
            if tag == "parent" {
                let digest = view.field("ecr:ListImages", &repository, "/imageIds/0/imageDigest")?;
                manifest["manifests"] = json!([{ "mediaType": INDEX, "digest": digest, "size": 1 }]);
            }
            Ok(
                json!({ "repositoryName": repository["repositoryName"], "imageTag": tag, "imageManifest": manifest.to_string() }),
            )
        });
        round.add(push.tolerating("AlreadyExists"));
    }
    let selection = json!({ "tagStatus": "any", "countType": "imageCountMoreThan", "countNumber": 1 });
    let policy = json!({ "rules": [{ "rulePriority": 1, "selection": selection, "action": { "type": "expire" } }] });
    round.write(
        "ecr:PutLifecyclePolicy",
        json!({ "repositoryName": round.name, "lifecyclePolicyText": policy.to_string() }),
    );
    round.wait_until("ecr:ListImages", repository, |response| items(&response["imageIds"]).len() == 1);
    let deletion = json!({ "repositoryName": round.name, "force": true });
    round.add(Write::new("ecr:DeleteRepository", deletion).tolerating("NotFound"));
}

/// The name of the Auto Scaling group, and of its namespace and service in Cloud Map.
const POOL: &str = "pool";

/// An Auto Scaling group replaces its machines, and an instance in Cloud Map becomes unhealthy.
pub(super) fn machines(round: &mut Round) {
    if round.is_first {
        // This image has no agent, so its machines are in service without anyone starting them.
        let image = "ami-0123456789abcdef0";
        let template = json!({ "LaunchTemplateName": POOL, "LaunchTemplateData": { "InstanceType": "t3.small", "ImageId": image } });
        round.add(Write::new("ec2:CreateLaunchTemplate", template).tolerating("AlreadyExists"));
        let group = json!({
            "AutoScalingGroupName": POOL, "LaunchTemplate": { "LaunchTemplateName": POOL },
            "MinSize": 2, "MaxSize": 2, "VPCZoneIdentifier": subnet(0),
        });
        round.add(Write::new("autoscaling:CreateAutoScalingGroup", group).tolerating("AlreadyExists"));
        round.add(
            Write::new("servicediscovery:CreateHttpNamespace", json!({ "Name": POOL })).tolerating("AlreadyExists"),
        );
        let service = Write::computed("servicediscovery:CreateService", |view| {
            let namespace = names::find(view.state, "Namespaces", POOL, "Id").ok_or("the namespace is missing")?;
            Ok(json!({ "Name": POOL, "NamespaceId": namespace, "HealthCheckCustomConfig": {} }))
        });
        round.add(service.tolerating("AlreadyExists"));
    }
    let refresh = json!({ "AutoScalingGroupName": POOL, "Preferences": { "InstanceWarmup": 100 } });
    round.add(Write::new("autoscaling:StartInstanceRefresh", refresh).tolerating("InProgress"));
    let for_instance = |operation, fields: Value| {
        Write::computed(operation, move |view| {
            let mut request = fields.clone();
            request["ServiceId"] =
                names::find(view.state, "Services", POOL, "Id").ok_or("the service is missing")?.into();
            request["InstanceId"] = json!("machine");
            Ok(request)
        })
    };
    round.add(for_instance(
        "servicediscovery:RegisterInstance",
        json!({ "Attributes": { "AWS_INSTANCE_IPV4": "192.0.2.7" } }),
    ));
    round.add(for_instance("servicediscovery:UpdateInstanceCustomHealthStatus", json!({ "Status": "UNHEALTHY" })));
    round.pause(40_000);
    round.add(for_instance("servicediscovery:DeregisterInstance", json!({})).tolerating("NotFound"));
}
