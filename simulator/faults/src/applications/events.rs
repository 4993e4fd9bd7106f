//! Asynchronous events that reach a function directly, or through a topic, a rule or a bucket. The function or its destination for
//! failures must handle every event that was accepted.

use drydock_automation::proto::state::Invocation as Delivery;
use drydock_kit::functions::Invocation;
use drydock_lambda::proto::state::LambdaEvent;
use drydock_simulator::timers::UNRELIABLE_FUNCTION;
use drydock_simulator::{arn, scope};
use drydock_storage::proto::state::BucketNotification;
use serde_json::json;

use super::ROLE;
use super::script::{Round, Verdict, Write};
use crate::checks::services::EVENT_MARK;

/// The function that gets the events whose retries are exhausted.
const FALLBACK_FUNCTION: &str = "fallback";
/// The name of the topic, the rule, the bucket and the events' source.
const ORDERS: &str = "orders";
const EVENTS_PER_ROUND: usize = 6;

fn function_arn(name: &str) -> String {
    arn("lambda", &format!("function:{name}"))
}

fn set_up(round: &mut Round) {
    for name in [UNRELIABLE_FUNCTION, FALLBACK_FUNCTION] {
        let function = json!({
            "FunctionName": name, "Role": ROLE, "Runtime": "python3.13", "Handler": "app.handle", "Code": { "ZipFile": "UEs=" },
        });
        round.add(Write::new("lambda:CreateFunction", function).tolerating("ResourceConflict"));
    }
    let function = function_arn(UNRELIABLE_FUNCTION);
    let destinations = json!({ "OnFailure": { "Destination": function_arn(FALLBACK_FUNCTION) } });
    round.write(
        "lambda:PutFunctionEventInvokeConfig",
        json!({ "FunctionName": function, "DestinationConfig": destinations }),
    );
    round.add(Write::new("s3:CreateBucket", json!({ "Bucket": ORDERS })).tolerating("BucketAlready"));
    round.write("sns:CreateTopic", json!({ "Name": ORDERS }));
    round.write("sns:Subscribe", json!({ "TopicArn": arn("sns", ORDERS), "Protocol": "lambda", "Endpoint": function }));
    round.write("events:PutRule", json!({ "Name": ORDERS, "EventPattern": json!({ "source": [ORDERS] }).to_string() }));
    round.write("events:PutTargets", json!({ "Rule": ORDERS, "Targets": [{ "Id": "function", "Arn": function }] }));
}

fn send(round: &mut Round, id: &str) {
    let marked_id = format!("{EVENT_MARK}{id}{EVENT_MARK}");
    let payload = json!({ "id": marked_id }).to_string();
    match round.random.below(4) {
        0 => round.write("sns:Publish", json!({ "TopicArn": arn("sns", ORDERS), "Message": payload })),
        1 => {
            let entry = json!({ "Source": ORDERS, "DetailType": "order", "Detail": payload });
            round.write("events:PutEvents", json!({ "Entries": [entry] }));
        }
        2 => {
            let function = function_arn(UNRELIABLE_FUNCTION);
            let rule = json!({ "Id": marked_id, "LambdaFunctionArn": function, "Events": ["s3:ObjectRemoved:*"] });
            let configuration = json!({ "LambdaFunctionConfigurations": [rule] });
            round.write(
                "s3:PutBucketNotificationConfiguration",
                json!({ "Bucket": ORDERS, "NotificationConfiguration": configuration }),
            );
            round.write("s3:DeleteObject", json!({ "Bucket": ORDERS, "Key": id }));
        }
        _ => {
            let function = UNRELIABLE_FUNCTION.to_owned();
            round.write(
                "lambda:Invoke",
                Invocation { function, payload, is_event: true, ..Invocation::default() }.request(),
            );
        }
    }
}

/// A lone delete marker is the only version that expires without waiting for midnight.
fn expire_marker(round: &mut Round) {
    const BUCKET: &str = "archive";
    let rule = json!({ "Status": "Enabled", "Filter": {}, "Expiration": { "ExpiredObjectDeleteMarker": true } });
    round.add(Write::new("s3:CreateBucket", json!({ "Bucket": BUCKET })).tolerating("BucketAlready"));
    round.write(
        "s3:PutBucketVersioning",
        json!({ "Bucket": BUCKET, "VersioningConfiguration": { "Status": "Enabled" } }),
    );
    round.write("s3:DeleteObject", json!({ "Bucket": BUCKET, "Key": ORDERS }));
    round.write(
        "s3:PutBucketLifecycleConfiguration",
        json!({ "Bucket": BUCKET, "LifecycleConfiguration": { "Rules": [rule] } }),
    );
}

pub(super) fn events(round: &mut Round) {
    if round.is_first {
        set_up(round);
        expire_marker(round);
    }
    let ids: Vec<String> = (0..EVENTS_PER_ROUND).map(|number| format!("{}-{number}", round.name)).collect();
    for id in &ids {
        send(round, id);
    }
    round.check(move |view| {
        let Some(id) = ids.iter().find(|id| !view.activity.handled_events.contains(*id)) else {
            return Ok(Verdict::Done);
        };
        let backlog = view.state.count_documents::<LambdaEvent>(&scope(), "")
            + view.state.count_documents::<BucketNotification>(&scope(), "")
            + view.state.count_documents::<Delivery>(&scope(), "");
        if backlog == 0 {
            return Err(format!("an accepted event is lost: {id}"));
        }
        Ok(Verdict::Wait(format!("no function has handled the event {id}")))
    });
}
