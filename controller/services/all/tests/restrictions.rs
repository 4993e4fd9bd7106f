//! The records of requests that only AWS refuses.

use std::collections::BTreeSet;

use drydock_discovery::SERVICE as DISCOVERY;
use drydock_kit::Origin::Aws;
use drydock_kit::restrictions::{RECORDS_MAX, ToleratedRequest, standing};
use drydock_kit::{AwsError, Concern, PROBLEM_SHOWN_MS, Query, Restriction, SCHEMA_STRICTER, Service};
use drydock_services::ALL;
use drydock_state::{Command, Settings};
use drydock_world::{Request, World, done, refused, text};
use serde_json::{Value, json};

static NO_LISTS: Restriction = Restriction {
    name: "no-lists",
    operations: &["route53:ListHostedZones"],
    resource: |_, request| request["Marker"].as_str().map(str::to_owned),
    judge: |_, _| Err(AwsError::client(Aws, "No lists.")),
    ..Restriction::OF_SHELL
};
static STRICT: Service = Service { restrictions: &[&NO_LISTS], ..Service::new(&[], &[], |_| SCHEMA_STRICTER) };

fn reported(world: &World) -> Vec<String> {
    standing(&Query::at(&world.state, &world.scope, world.now)).into_iter().map(|record| record.resource).collect()
}

fn stored(world: &World) -> usize {
    world.state.count_documents::<ToleratedRequest>(&world.scope, "")
}

fn zone(vpc: &str) -> Value {
    json!({ "Name": "shop.test", "CallerReference": "once", "VPC": { "VPCId": vpc, "VPCRegion": "eu-west-1" } })
}

#[test]
fn every_restriction_has_its_own_name_and_operations_that_exist() {
    let mut names = BTreeSet::new();
    for restriction in ALL.restrictions() {
        assert!(!restriction.name.is_empty() && names.insert(restriction.name), "{}", restriction.name);
        assert!(restriction.resource_type.starts_with("AWS::"), "{}", restriction.name);
        for operation in restriction.operations {
            let (package, name) = operation.split_once(':').unwrap();
            assert!(Request::by_name(&ALL, package, name, &json!({})).is_ok(), "{operation}");
        }
    }
}

/// `UPDATE_EXPECT=1` rewrites the tables.
#[test]
fn the_manual_describes_every_restriction() {
    const HEADS: [&str; 2] = ["| service | request |\n|---|---|\n", "| service | doubtful request |\n|---|---|\n"];
    let mut described = Vec::new();
    let mut tables = [BTreeSet::new(), BTreeSet::new()];
    for paragraph in include_str!("restrictions.txt").split("\n\n").skip(1) {
        let [subject, names, description] = paragraph.lines().collect::<Vec<_>>()[..] else { panic!("{paragraph}") };
        described.extend(names.split(' '));
        let restrictions = names.split(' ').filter_map(|name| ALL.restriction(name));
        let doubts: BTreeSet<bool> = restrictions.map(|restriction| restriction.concerns == Concern::Doubt).collect();
        assert!(doubts.len() <= 1, "doubts need a paragraph of their own: {names}");
        tables[usize::from(doubts.contains(&true))].insert(format!("| {subject} | {description} |\n"));
    }
    let actual: Vec<&str> = ALL.restrictions().map(|restriction| restriction.name).collect();
    let missing: Vec<_> = actual.iter().filter(|name| !described.contains(name)).collect();
    let unknown: Vec<_> = described.iter().filter(|name| !actual.contains(name)).collect();
    assert!(missing.is_empty() && unknown.is_empty(), "restrictions.txt lacks {missing:?}, and has {unknown:?}");

    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/guides/like-aws.md");
    let mut page = std::fs::read_to_string(path).unwrap();
    for (head, rows) in HEADS.into_iter().zip(tables) {
        let (before, rest) = page.split_once(head).unwrap();
        let after = rest.split_once("\n\n").unwrap().1;
        page = format!("{before}{head}{}\n{after}", String::from_iter(rows));
    }
    expect_test::expect_file![path].assert_eq(&page);
}

#[test]
fn a_setting_is_reported_until_its_resource_is_deleted_and_only_if_it_was_stored() {
    let world = &mut crate::world();
    let id = text(&done(world, "route53:CreateHostedZone", zone("main")), "/HostedZone/Id");
    world.now += 2 * PROBLEM_SHOWN_MS;
    assert_eq!(reported(world), ["shop.test."]);
    done(world, "route53:DeleteHostedZone", json!({ "Id": id }));
    assert!(reported(world).is_empty());
    done(world, "route53:CreateHostedZone", zone("vpc-1"));
    refused(world, "route53:CreateHostedZone", zone("main"), "HostedZoneAlreadyExists");
    assert_eq!(stored(world), 0);
}

#[test]
fn like_aws_refuses_the_request_and_an_unfinished_upgrade_records_nothing() {
    let world = &mut crate::world();
    world.apply(Command::PutSettings(Settings { like_aws: true, ..Settings::default() }));
    refused(world, "route53:CreateHostedZone", zone("main"), "InvalidVPCId: The VPC ID is invalid.");

    let world = &mut crate::world().at_schema(SCHEMA_STRICTER);
    world.apply(Command::NewEpoch);
    done(world, "route53:CreateHostedZone", zone("main"));
    assert_eq!(stored(world), 0);
}

#[test]
fn repeated_requests_cause_one_write_and_their_records_are_bounded_and_expire() {
    let world = &mut World::with(&[&DISCOVERY, &STRICT]);
    for _ in 0..3 {
        done(world, "route53:ListHostedZones", json!({ "Marker": "oldest" }));
    }
    assert_eq!(world.log.len(), 1);
    world.now += 1;
    for number in 0..RECORDS_MAX {
        done(world, "route53:ListHostedZones", json!({ "Marker": number.to_string() }));
    }
    assert_eq!(reported(world).len(), RECORDS_MAX);
    assert!(!reported(world).contains(&"oldest".to_owned()));
    world.now += PROBLEM_SHOWN_MS;
    assert!(reported(world).is_empty());
}
