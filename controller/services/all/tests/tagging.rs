//! The Resource Groups Tagging API over all services. `generated::taggable` and `stacks::tags` look for omitted kinds.

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::resources::{items, text};
use drydock_kit::table::GLOBAL_REGION;
use drydock_kit::taggable::Change;
use drydock_kit::{Query, Scope, Tagged};
use drydock_services::ALL;
use drydock_tagging::changes;
use drydock_world::{World, ask, done};
use serde_json::{Value, json};

/// The ARNs that GetResources returns in a region.
fn arns_in(world: &mut World, region: &str, request: Value) -> Vec<String> {
    let home = std::mem::replace(&mut world.scope.region, region.to_owned());
    let response = done(world, "resourcegroupstaggingapi:GetResources", request);
    world.scope.region = home;
    items(&response["ResourceTagMappingList"]).iter().map(|resource| text(&resource["ResourceARN"])).collect()
}

/// The resources that have a tag, including the global resources.
pub(crate) fn arns_with(world: &mut World, key: &str, value: &str) -> BTreeSet<String> {
    let request = json!({ "TagFilters": [{ "Key": key, "Values": [value] }] });
    let regions = [world.scope.region.clone(), GLOBAL_REGION.to_owned()];
    regions.iter().flat_map(|region| arns_in(world, region, request.clone())).collect()
}

/// Does what a controller does for one resource of TagResources or UntagResources.
pub(crate) fn change(world: &mut World, arn: &str, change: Change<'_>) -> Result<(), String> {
    let call =
        changes::call(&Query::new(&world.state, &world.scope), arn, change).map_err(|error| error.to_string())?;
    if call.changes_nothing {
        return Ok(());
    }
    ask(world, &format!("{}:{}", call.package, call.operation), &call.fields).map(drop)
}

fn listed(world: &World, arn: &str) -> Result<Tagged, String> {
    for region in [world.scope.region.as_str(), GLOBAL_REGION] {
        let scope = Scope { region: region.to_owned(), ..world.scope.clone() };
        let mut resources = ALL.taggable().flat_map(|taggable| taggable.list(&Query::new(&world.state, &scope)));
        if let Some(resource) = resources.find(|resource| resource.arn == arn) {
            assert!(resources.all(|resource| resource.arn != arn), "{arn} is listed twice");
            return Ok(resource);
        }
    }
    Err(format!("{arn} isn't listed"))
}

pub(crate) fn owner_tag() -> BTreeMap<String, String> {
    [("new-owner".to_owned(), "ann".to_owned())].into()
}

/// Adds a tag to a listed resource and removes it again, which must keep the other tags. Returns the resource's type.
pub(crate) fn round_trip(world: &mut World, arn: &str) -> Result<String, String> {
    let Tagged { kind, tags, .. } = listed(world, arn)?;
    let before = BTreeMap::from_iter(tags);
    let added = owner_tag();
    let keys: Vec<String> = added.keys().cloned().collect();
    let both = before.clone().into_iter().chain(added.clone()).collect();
    for (step, expected) in [(Change::Add(&added), both), (Change::Remove(&keys), before)] {
        change(world, arn, step)?;
        let actual = BTreeMap::from_iter(listed(world, arn)?.tags);
        if actual != expected {
            return Err(format!("{arn} has {actual:?} instead of {expected:?}"));
        }
    }
    Ok(kind)
}

#[test]
fn a_filter_names_a_service_a_type_or_a_subtype() {
    let world = &mut crate::world();
    done(world, "sqs:CreateQueue", json!({ "QueueName": "jobs", "tags": owner_tag() }));
    let api =
        done(world, "apigatewayv2:CreateApi", json!({ "Name": "shop", "ProtocolType": "HTTP", "Tags": owner_tag() }));
    done(world, "apigatewayv2:CreateStage", json!({ "ApiId": api["ApiId"], "StageName": "live", "Tags": owner_tag() }));
    for (filter, expected) in [
        ("sqs", 1),
        ("sqs:queue", 1),
        ("sq", 0),
        ("sqs:jobs", 0),
        ("apigateway:apis", 2),
        ("apigateway:apis/stages", 1),
        ("apigateway:api", 0),
    ] {
        assert_eq!(arns_in(world, "eu-west-1", json!({ "ResourceTypeFilters": [filter] })).len(), expected, "{filter}");
    }
}

#[test]
fn a_resource_is_listed_in_one_region_wherever_it_is_kept() {
    let world = &mut crate::world();
    let configuration = json!({ "LocationConstraint": "eu-north-1", "Tags": [{ "Key": "team", "Value": "shop" }] });
    done(world, "s3:CreateBucket", json!({ "Bucket": "files", "CreateBucketConfiguration": configuration }));
    let zone = done(world, "route53:CreateHostedZone", json!({ "Name": "shop.test", "CallerReference": "first" }));
    let zone = format!("arn:aws:route53:::{}", &text(&zone["HostedZone"]["Id"])[1..]);
    change(world, &zone, Change::Add(&owner_tag())).unwrap();
    assert_eq!(arns_in(world, "eu-north-1", json!({})), ["arn:aws:s3:::files"]);
    assert_eq!(arns_in(world, GLOBAL_REGION, json!({})), [zone]);
    assert_eq!(arns_in(world, "eu-west-1", json!({})), [""; 0]);
    let refusal = change(world, "arn:aws:s3:::files", Change::Add(&owner_tag())).unwrap_err();
    assert!(refusal.ends_with("The resource doesn't exist in this region."), "{refusal}");
}

#[test]
fn roles_and_users_are_tagged_but_not_listed() {
    let world = &mut crate::world();
    let statement =
        json!({ "Effect": "Allow", "Principal": { "Service": "ecs-tasks.amazonaws.com" }, "Action": "sts:AssumeRole" });
    let trust = json!({ "Version": "2012-10-17", "Statement": [statement] }).to_string();
    for kind in ["Role", "User"] {
        let request = json!({ format!("{kind}Name"): "web", "Path": "/shop/", "AssumeRolePolicyDocument": trust });
        let arn = text(&done(world, &format!("iam:Create{kind}"), request.clone())[kind]["Arn"]);
        let tags = |world: &mut World| done(world, &format!("iam:List{kind}Tags"), request.clone())["Tags"].take();
        change(world, &arn, Change::Add(&owner_tag())).unwrap();
        assert_eq!(tags(world), json!([{ "Key": "new-owner", "Value": "ann" }]));
        assert_eq!(arns_with(world, "new-owner", "ann"), BTreeSet::new());
        change(world, &arn, Change::Remove(&["new-owner".to_owned()])).unwrap();
        assert!(items(&tags(world)).is_empty());
    }
}

#[test]
fn a_wrong_arn_tags_nothing() {
    let world = &mut crate::world();
    done(world, "sqs:CreateQueue", json!({ "QueueName": "jobs" }));
    for arn in [
        "jobs",
        "arn:aws:sqs:::jobs",
        "arn:aws:sqs:us-east-1:123456789012:jobs",
        "arn:aws:sqs:eu-west-1:111111111111:jobs",
        "arn:aws:sqs:eu-west-1:123456789012:",
        "arn:aws:athena:eu-west-1:123456789012:jobs",
    ] {
        assert!(change(world, arn, Change::Add(&owner_tag())).is_err(), "{arn}");
    }
    assert_eq!(arns_with(world, "new-owner", "ann"), BTreeSet::new());
}

#[test]
fn a_health_check_is_listed_and_tagged() {
    let world = &mut crate::world();
    let config = json!({ "Type": "HTTP", "FullyQualifiedDomainName": "shop.test" });
    let created =
        done(world, "route53:CreateHealthCheck", json!({ "CallerReference": "first", "HealthCheckConfig": config }));
    let arn = format!("arn:aws:route53:::healthcheck/{}", text(&created["HealthCheck"]["Id"]));
    assert_eq!(round_trip(world, &arn).unwrap(), "route53:healthcheck");
}

#[test]
fn the_machines_of_a_group_are_listed_with_its_tags() {
    let world = &mut crate::world();
    let launch = json!({ "LaunchConfigurationName": "web", "ImageId": "ami-12345678", "InstanceType": "t3.micro" });
    done(world, "autoscaling:CreateLaunchConfiguration", launch);
    let group = json!({
        "AutoScalingGroupName": "web", "LaunchConfigurationName": "web", "MinSize": 2, "MaxSize": 2,
        "AvailabilityZones": ["eu-west-1a"], "Tags": [{ "Key": "team", "Value": "shop", "PropagateAtLaunch": true }],
    });
    done(world, "autoscaling:CreateAutoScalingGroup", group);
    world.run_timers();
    let arns = arns_with(world, "team", "shop");
    assert!(arns.len() == 2 && arns.iter().all(|arn| arn.contains(":instance/i-")), "{arns:?}");
}
