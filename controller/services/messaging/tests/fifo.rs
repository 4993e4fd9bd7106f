//! FIFO queues: groups, deduplication, and a comparison with an obvious model.

use drydock_model::ids;
use drydock_world::refused;

use super::*;

const QUEUE: &str = "q.fifo";

#[test]
fn a_group_gives_the_messages_before_its_first_message_in_flight() {
    let world = &mut world();
    create(world, QUEUE, json!({}));
    send(world, QUEUE, "a1 b1 a2");
    let held = receive(world, QUEUE, 2);
    hide(world, QUEUE, &held[1], 100).unwrap();
    send(world, QUEUE, "a3");
    world.now += 99_000;
    assert!(delete(world, QUEUE, &held[0]).unwrap_err().ends_with("The receipt handle has expired."));
    assert_eq!(bodies(world, QUEUE), ["b1", "a1"]);
    delete(world, QUEUE, &held[1]).unwrap();
    assert_eq!(bodies(world, QUEUE), NONE);
}

#[test]
fn an_entry_without_a_group_fails_its_whole_batch() {
    let world = &mut world();
    create(world, QUEUE, json!({}));
    let batch = |body: &str| {
        let entries =
            json!([{ "Id": "1", "MessageBody": body, "MessageGroupId": "g" }, { "Id": "2", "MessageBody": "x" }]);
        json!({ "QueueUrl": QUEUE, "Entries": entries })
    };
    refused(world, "sqs:SendMessageBatch", batch("refused"), "InvalidParameterValueException");
    assert!(bodies(world, QUEUE).is_empty());
}

#[test]
fn a_duplicate_is_dropped_for_five_minutes_even_if_the_first_message_is_gone() {
    let world = &mut world();
    create(world, QUEUE, json!({ "DeduplicationScope": "messageGroup" }));
    let request = |group| json!({ "QueueUrl": QUEUE, "MessageBody": group, "MessageGroupId": group, "MessageDeduplicationId": "d" });
    let first = done(world, "sqs:SendMessage", request("a"));
    let received = &receive(world, QUEUE, 1)[0];
    delete(world, QUEUE, received).unwrap();
    world.now += 299_999;
    assert_eq!(done(world, "sqs:SendMessage", request("a")), first);
    done(world, "sqs:SendMessage", request("b"));
    world.now += 1;
    assert!(text(&done(world, "sqs:SendMessage", request("a")), "/SequenceNumber") > text(&first, "/SequenceNumber"));
    assert_eq!(bodies(world, QUEUE), ["b", "a"]);
    refused(
        world,
        "sqs:SendMessage",
        json!({ "QueueUrl": QUEUE, "MessageBody": "a" }),
        "MissingRequiredParameterException",
    );
}

#[test]
fn a_repeated_attempt_gets_the_same_messages_until_one_changes() {
    let world = &mut world();
    create(world, QUEUE, json!({}));
    send(world, QUEUE, "a1 b1");
    let request = json!({ "QueueUrl": QUEUE, "ReceiveRequestAttemptId": "try" });
    let first = done(world, "sqs:ReceiveMessage", request.clone());
    for _ in 0..2 {
        world.now += 20_000;
        assert_eq!(done(world, "sqs:ReceiveMessage", request.clone()), first);
    }
    delete(world, QUEUE, &first["Messages"][0]).unwrap();
    assert_eq!(done(world, "sqs:ReceiveMessage", request)["Messages"][0]["Body"], "b1");
}

#[test]
fn random_operations_agree_with_a_list_of_messages() {
    for seed in 0..8 {
        let world = &mut world();
        create(world, QUEUE, json!({}));
        // Each message's body, the time at which it is visible, and its latest receive.
        let mut model: Vec<(String, u64, Value)> = Vec::new();
        for step in 0..400 {
            let [action, number, ..] = ids::hash(seed, step).to_le_bytes();
            let now = world.now;
            let held: Vec<usize> = (0..model.len()).filter(|at| model[*at].1 > now).collect();
            match (action % 8, held.get(usize::from(number) % held.len().max(1))) {
                (0..3, _) => {
                    let body = format!("{}-{step}", number % 4);
                    send(world, QUEUE, &body);
                    model.push((body, now, Value::Null));
                }
                (3 | 4, Some(at)) => drop(delete(world, QUEUE, &model.remove(*at).2).unwrap()),
                (5, Some(at)) => {
                    let seconds = u64::from(number % 3) * 25;
                    hide(world, QUEUE, &model[*at].2, seconds).unwrap();
                    model[*at].1 = now + seconds * 1_000;
                }
                (6, _) => world.now += u64::from(number) * 100,
                _ => {
                    let is_free =
                        |at: &usize| held.iter().all(|held| held > at || model[*held].0[..1] != model[*at].0[..1]);
                    let mut free: Vec<usize> = (0..model.len()).filter(is_free).collect();
                    let received = receive(world, QUEUE, u64::from(number % 10 + 1));
                    assert_eq!(
                        received.len(),
                        free.len().min(usize::from(number % 10 + 1)),
                        "seed {seed}, step {step}"
                    );
                    for message in received {
                        let body = text(&message, "/Body");
                        let first = free.remove(free.iter().position(|at| model[*at].0[..1] == body[..1]).unwrap());
                        assert_eq!(model[first].0, body, "seed {seed}, step {step}");
                        model[first] = (body, now + 30_000, message);
                    }
                }
            }
            let hidden = model.iter().filter(|message| message.1 > world.now).count();
            assert_eq!(counts(world, QUEUE), [model.len() - hidden, hidden, 0]);
        }
        assert!(world.reimported() == world.state);
    }
}
