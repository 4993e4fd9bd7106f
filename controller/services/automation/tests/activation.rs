//! Resources that release 0.2.0 recorded.

use serde_json::json;

use crate::alarms::{PUT_ALARM, alarm, state};
use crate::cloud::Cloud;
use crate::rules::{orders, rule, send, task_target};
use crate::scaling::{call, track_cpu};
use crate::schedules::{CREATE, schedule};

#[test]
fn recorded_resources_act_only_after_their_activation() {
    let mut cloud = Cloud::at_schema(5);
    cloud.start_service(json!({}));
    cloud.done(CREATE, schedule("rate(1 hour)", json!({ "Target": task_target(json!({})) })));
    // An update after the upgrade, as Terraform makes it, is no activation either.
    for schema in [5, drydock_state::command::SCHEMA] {
        cloud.world.schema = schema;
        call(&mut cloud, "RegisterScalableTarget", json!({ "MinCapacity": 2, "MaxCapacity": 4 }));
        track_cpu(&mut cloud);
        rule(&mut cloud, "import", orders(), task_target(json!({})));
        cloud.done(PUT_ALARM, alarm("high", json!({})));
    }
    cloud.cpu = 900;
    let provoke = |cloud: &mut Cloud| {
        send(cloud, json!({}));
        cloud.play(&[99; 4]);
        (cloud.desired(), cloud.world.tasks.len(), state(cloud, "high"))
    };
    assert_eq!(provoke(&mut cloud), (1, 1, "INSUFFICIENT_DATA".to_owned()));
    let listed = cloud.done("events:ListAutomation", json!({}));
    assert_eq!(
        listed["resources"].as_array().unwrap().iter().map(|one| &one["state"]).collect::<Vec<_>>(),
        ["RECORDED"; 5]
    );
    cloud.done("events:Activate", listed);
    assert_eq!(provoke(&mut cloud), (4, 6, "ALARM".to_owned()));
}

#[test]
fn a_recorded_rule_that_can_never_fire_is_listed_as_invalid() {
    let mut cloud = Cloud::at_schema(5);
    // An earlier leader has let this pattern into the log.
    let request = json!({ "Name": "import", "EventPattern": r#"{"source": "shop"}"# });
    let request =
        drydock_world::Request::by_name(drydock_kit::Registry::of(&cloud.world.state), "events", "PutRule", &request)
            .unwrap();
    let call = drydock_kit::Call { operation: request.method().to_owned(), request: request.encode() };
    cloud.world.apply(drydock_state::Command::Call(call));
    cloud.done(
        "events:PutTargets",
        json!({ "Rule": "import", "Targets": [crate::cloud::with(task_target(json!({})), json!({ "Id": "1" }))] }),
    );
    cloud.world.schema = drydock_state::command::SCHEMA;
    let listed = cloud.done("events:ListAutomation", json!({}));
    cloud.done("events:Activate", listed);
    assert_eq!(cloud.done("events:ListAutomation", json!({}))["resources"][0]["state"], "INVALID");
}
