//! Stacks and their resources in the Resource Groups Tagging API.

use std::collections::BTreeSet;

use drydock_kit::resources::text;
use drydock_kit::taggable::Change;
use serde_json::json;

use super::Cloud;
use super::every_type::{create, schema};
use crate::tagging::{arns_with, change, owner_tag, round_trip};

/// The types that AWS doesn't list either.
const UNLISTED: [&str; 3] = ["AWS::AutoScaling::AutoScalingGroup", "AWS::IAM::Role", "AWS::IAM::User"];

#[test]
fn every_type_with_tags_is_listed_tagged_and_untagged() {
    let mut cloud = Cloud::new();
    let mut resources = create(&mut cloud);
    resources.retain(|resource| !text(&schema(&resource.r#type)["tags"]).is_empty());
    let mut unlisted = BTreeSet::new();
    let mut faults = Vec::new();
    for resource in &resources {
        let arns = arns_with(&mut cloud.world, "team", &resource.logical_id);
        if arns.is_empty() {
            unlisted.insert(resource.r#type.as_str());
        }
        let refusals = arns.iter().filter_map(|arn| round_trip(&mut cloud.world, arn).err());
        faults.extend(refusals.map(|refusal| format!("{}: {refusal}", resource.r#type)));
    }
    assert_eq!((unlisted, faults), (BTreeSet::from(UNLISTED), Vec::new()), "of {} resources", resources.len());
}

#[test]
fn tagging_a_stack_reaches_its_resources_and_keeps_its_parameters() {
    let template = json!({
        "Parameters": { "Name": { "Type": "String", "Default": "default" } },
        "Resources": { "Queue": { "Type": "AWS::SQS::Queue", "Properties": { "QueueName": { "Ref": "Name" } } } },
    });
    let mut cloud = Cloud::new();
    let id =
        cloud.run("CreateStack", Cloud::request("shop", &template.to_string(), &[("Name", "jobs")]))["StackId"].take();
    let both = BTreeSet::from([text(&id), "arn:aws:sqs:eu-west-1:123456789012:jobs".to_owned()]);
    for (step, expected) in
        [(Change::Add(&owner_tag()), both), (Change::Remove(&["new-owner".to_owned()]), BTreeSet::new())]
    {
        // The second change finds nothing to update.
        for _ in 0..2 {
            change(&mut cloud.world, &text(&id), step).unwrap();
            assert_eq!(cloud.settle(&id)["StackStatus"], "UPDATE_COMPLETE");
            assert_eq!(arns_with(&mut cloud.world, "new-owner", "ann"), expected);
        }
    }
}
