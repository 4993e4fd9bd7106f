//! Dead-letter queues and message move tasks.

use drydock_world::refused;

use super::*;

fn policy(target: &str) -> Value {
    json!({ "RedrivePolicy": json!({ "deadLetterTargetArn": arn(target), "maxReceiveCount": "1" }).to_string() })
}

#[test]
fn a_dead_letter_keeps_its_id_and_frees_its_group() {
    let world = &mut world();
    create(world, "dead.fifo", json!({}));
    let url = create(world, "q.fifo", policy("dead.fifo"));
    send(world, "q.fifo", "a1 a2");
    let first = &receive(world, "q.fifo", 1)[0];
    world.now += 30_000;
    assert_eq!(counts(world, "dead.fifo"), [0; 3], "only a receive moves a message");
    assert_eq!(bodies(world, "q.fifo"), ["a2"]);
    done(world, "sqs:PurgeQueue", json!({ "QueueUrl": url }));
    world.run_timers();
    let dead = &receive(world, "dead.fifo", 1)[0];
    assert_eq!((&dead["MessageId"], &dead["Body"]), (&first["MessageId"], &first["Body"]));
    assert_eq!(dead["Attributes"]["DeadLetterQueueSourceArn"], arn("q.fifo"));
    assert_eq!(
        done(world, "sqs:ListDeadLetterSourceQueues", json!({ "QueueUrl": "dead.fifo" }))["queueUrls"],
        json!([url])
    );
}

#[test]
fn a_dead_letter_queue_must_exist_have_the_same_type_and_agree() {
    let world = &mut world();
    create(world, "q", json!({}));
    create(world, "dead.fifo", json!({}));
    create(world, "closed", json!({ "RedriveAllowPolicy": r#"{"redrivePermission":"denyAll"}"# }));
    for target in ["none", "dead.fifo", "closed"] {
        refused(world, "sqs:SetQueueAttributes", json!({ "QueueUrl": "q", "Attributes": policy(target) }), INVALID);
    }
    // A queue may name itself, and then keeps its messages.
    done(world, "sqs:SetQueueAttributes", json!({ "QueueUrl": "q", "Attributes": policy("q") }));
    send(world, "q", "a");
    for _ in 0..3 {
        assert_eq!(bodies(world, "q"), ["a"]);
        world.now += 30_000;
    }
}

#[test]
fn a_move_task_returns_messages_at_its_rate() {
    let world = &mut world();
    create(world, "dead", json!({}));
    create(world, "q", policy("dead"));
    send(world, "q", "a b c d e");
    receive(world, "q", 10);
    world.now += 30_000;
    assert_eq!(bodies(world, "q"), NONE);
    let slowly = json!({ "SourceArn": arn("dead"), "MaxNumberOfMessagesPerSecond": 2 });
    let handle = done(world, "sqs:StartMessageMoveTask", slowly.clone());
    refused(world, "sqs:StartMessageMoveTask", slowly, INVALID);
    for expected in [["a", "b"], ["c", "d"]] {
        world.run_timers();
        assert_eq!(bodies(world, "q"), expected);
        world.now += 1_000;
    }
    assert_eq!(done(world, "sqs:CancelMessageMoveTask", handle)["ApproximateNumberOfMessagesMoved"], 4);
    send(world, "dead", "sourceless");
    for destination in [Value::Null, json!(arn("q"))] {
        done(world, "sqs:StartMessageMoveTask", json!({ "SourceArn": arn("dead"), "DestinationArn": destination }));
        world.run_timers();
    }
    assert_eq!(bodies(world, "q"), ["e", "sourceless"]);
    let tasks = done(world, "sqs:ListMessageMoveTasks", json!({ "SourceArn": arn("dead"), "MaxResults": 10 }));
    assert_eq!(
        [0, 1, 2].map(|at| text(&tasks, &format!("/Results/{at}/Status"))),
        ["COMPLETED", "FAILED", "CANCELLED"]
    );
}
