//! The events that Auto Scaling groups send to EventBridge.

use drydock_kit::SCHEMA_KEPT_DATA;
use drydock_state::Command;
use drydock_world::{World, done, text};
use serde_json::{Value, json};

/// The kinds of the events that follow each change of the group's size.
fn events_of(world: &mut World, sizes: &[u32]) -> Vec<Vec<String>> {
    let url = text(&done(world, "sqs:CreateQueue", json!({ "QueueName": "inbox" })), "/QueueUrl");
    done(world, "events:PutRule", json!({ "Name": "groups", "EventPattern": r#"{"source":["aws.autoscaling"]}"# }));
    let target = json!({ "Id": "inbox", "Arn": "arn:aws:sqs:eu-west-1:123456789012:inbox" });
    done(world, "events:PutTargets", json!({ "Rule": "groups", "Targets": [target] }));
    let data = json!({ "ImageId": "ami-0123456789abcdef0", "InstanceType": "t3.micro" });
    done(world, "ec2:CreateLaunchTemplate", json!({ "LaunchTemplateName": "plain", "LaunchTemplateData": data }));
    let group = json!({
        "AutoScalingGroupName": "pool", "MinSize": 0, "MaxSize": 2, "AvailabilityZones": ["eu-west-1a"],
        "LaunchTemplate": { "LaunchTemplateName": "plain" },
    });
    done(world, "autoscaling:CreateAutoScalingGroup", group);
    let resize = |size: &u32| {
        done(
            world,
            "autoscaling:SetDesiredCapacity",
            json!({ "AutoScalingGroupName": "pool", "DesiredCapacity": size }),
        );
        world.run_timers();
        let request = json!({ "QueueUrl": url, "MaxNumberOfMessages": 10, "VisibilityTimeout": 600 });
        let received = done(world, "sqs:ReceiveMessage", request);
        let bodies = received["Messages"].as_array().into_iter().flatten().map(|message| text(message, "/Body"));
        bodies.map(|body| text(&serde_json::from_str::<Value>(&body).unwrap(), "/detail-type")).collect()
    };
    sizes.iter().map(resize).collect()
}

#[test]
fn each_launch_and_each_termination_has_one_event() {
    let (launch, termination) = ("EC2 Instance Launch Successful", "EC2 Instance Terminate Successful");
    assert_eq!(events_of(&mut crate::world(), &[2, 2, 1]), [vec![launch, launch], vec![], vec![termination]]);
}

#[test]
fn an_unfinished_upgrade_has_no_events() {
    let world = &mut crate::world().at_schema(SCHEMA_KEPT_DATA);
    world.apply(Command::NewEpoch);
    assert_eq!(events_of(world, &[2, 1]).concat(), [""; 0]);
}
