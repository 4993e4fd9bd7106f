//! Every write whose model takes tags must lead to a resource that the Resource Groups Tagging API lists, tags and untags.

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::Handler;
use drydock_kit::resources::entries;
use drydock_services::ALL;
use drydock_world::ask;
use serde_json::{Value, json};

use super::transcript::TRANSCRIPTS;
use super::{Example, history, shapes};
use crate::tagging::{arns_with, round_trip};

/// The writes that this test can't follow, each with the reason.
const UNLISTED: &[(&str, &str)] = &[
    ("autoscaling:CreateAutoScalingGroup", NOT_ON_AWS),
    ("autoscaling:CreateOrUpdateTags", NOT_ON_AWS),
    ("cloudformation:CreateChangeSet", TAKES_TIME),
    ("cloudformation:CreateStack", TAKES_TIME),
    ("cloudformation:UpdateStack", TAKES_TIME),
    ("cloudformation:UpdateStackSet", TAKES_TIME),
    ("iam:CreateRole", NOT_ON_AWS),
    ("iam:CreateUser", NOT_ON_AWS),
    ("iam:TagRole", NOT_ON_AWS),
    ("iam:TagUser", NOT_ON_AWS),
    ("kms:ReplicateKey", "the replica is in another region"),
    ("resourcegroupstaggingapi:TagResources", "it becomes other writes"),
    ("s3:CopyObject", "it tags an object"),
    ("s3:CreateMultipartUpload", "it tags an object"),
    ("s3:PutObject", "it tags an object"),
    ("s3:PutObjectTagging", "it tags an object"),
    ("ses:SendEmail", "it tags a message"),
    ("ses:SendRawEmail", "it tags a message"),
    ("ses:SendTemplatedEmail", "it tags a message"),
];
const NOT_ON_AWS: &str = "AWS doesn't list the resource either";
const TAKES_TIME: &str = "the operation takes time, so `stacks::tags` tests stacks";

/// The key and the value of the tag that each request gets.
const PROBE: &str = "probe";

/// Each write that adds tags, with its field and the probe in the form of that field. EC2's `TagSpecifications` must name their
/// type, so the test of all resource types covers them instead.
fn writes_with_tags() -> BTreeMap<String, (String, Value)> {
    let rpcs = ALL.rpcs().filter(|rpc| matches!(rpc.handler, Handler::Write(_))).map(|rpc| (rpc.package, rpc.name));
    let of_tables = ALL.tables().flat_map(|table| {
        table
            .public_operations()
            .filter(|operation| operation.does.is_write())
            .map(|operation| (table.name, operation.name))
    });
    let is_removal = |name: &str| ["Delete", "Remove", "Untag"].iter().any(|verb| name.starts_with(verb));
    let writes = rpcs.chain(of_tables).filter(|(_, name)| !is_removal(name)).filter_map(|(package, name)| {
        let operation = format!("{package}:{name}");
        let [request, _] = shapes::of_operation(&operation)?;
        let (field, form) =
            entries(&request).find(|(field, _)| ["Tags", "tags", "AddTags", "Tagging"].contains(&field.as_str()))?;
        let probe = form.to_string().replace(&json!(shapes::FILLER).to_string(), &json!(PROBE).to_string());
        Some((operation, (field.clone(), probe.parse().unwrap())))
    });
    writes.collect()
}

/// Repeats a request with the probe, and returns the type of the resource that has it then.
fn probe(example: &Example, field: &str, tags: &Value) -> Result<String, String> {
    let mut world = example.world.clone();
    let mut request = example.request.clone();
    request[field] = tags.clone();
    ask(&mut world, &example.operation, &request)?;
    let arn = arns_with(&mut world, PROBE, PROBE).pop_first().ok_or("nothing is listed")?;
    round_trip(&mut world, &arn)
}

#[test]
fn the_tags_of_every_write_are_listed_and_can_be_changed() {
    let recorded = history::examples();
    let mut faults = Vec::new();
    let mut kinds = BTreeSet::new();
    for (operation, (field, tags)) in writes_with_tags() {
        let examples = TRANSCRIPTS.values().flat_map(|transcript| &transcript.examples).chain(&recorded);
        // A write may ignore the tags of a resource that exists, so one example is enough.
        let mut outcome = Err("it has no example".to_owned());
        for example in examples.filter(|example| example.operation == operation) {
            outcome = outcome.or_else(|_| probe(example, &field, &tags));
        }
        match (outcome, UNLISTED.iter().any(|(excused, _)| *excused == operation)) {
            (Ok(kind), false) => drop(kinds.insert(kind)),
            (Ok(_), true) => faults.push(format!("{operation} needs no excuse")),
            (Err(fault), false) => faults.push(format!("{operation}: {fault}")),
            (Err(_), true) => {}
        }
    }
    assert!(faults.is_empty(), "declare the resources in `Service::taggable`: {faults:#?}");
    expect_test::expect_file!["taggable.txt"].assert_eq(&kinds.into_iter().map(|kind| kind + "\n").collect::<String>());
}
