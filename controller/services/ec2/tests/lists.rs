//! EC2's Describe operations: filters, pages, zones. What clients make of them stands in the controller's tests.

use drydock_ec2::proto::ec2::*;
use drydock_state::Command;
use drydock_state::row::{Names, Subnet as Described};
use drydock_world::World;

/// A world with a subnet in each of these zones.
fn with_zones(zones: &[&str]) -> World {
    let mut world = crate::world();
    let subnet = |(at, zone): (usize, &&str)| {
        (format!("subnet-{at:02}").into(), Described { availability_zone: (*zone).into(), cidr: None })
    };
    let subnets = zones.iter().enumerate().map(subnet).collect();
    world.apply(Command::PutNames(Box::new(Names { strict: true, subnets, ..Names::default() })));
    world
}

fn zones(world: &mut World, pattern: &str) -> Vec<AvailabilityZone> {
    let filter = Filter { name: Some("zone-name".into()), values: vec![pattern.into()] };
    let request = DescribeAvailabilityZonesRequest { filters: vec![filter], ..Default::default() };
    let found: Result<DescribeAvailabilityZonesResult, _> = world.call(&request);
    found.unwrap().availability_zones
}

#[test]
fn filters_have_wildcards() {
    for (pattern, zone, expected) in [
        ("", "a", false),
        ("a", "a", true),
        ("a", "A", false),
        ("*", "a", true),
        ("eu-*-1?", "eu-west-1a", true),
        ("eu-*-1?", "eu-west-1", false),
        ("*a*b", "xaybzb", true),
        ("a**", "a", true),
        (r"\*", "a", false),
        (r"\a", "a", true),
        ("?", "a", true),
    ] {
        let found = zones(&mut with_zones(&[zone]), pattern);
        assert_eq!(found.iter().any(|found| found.zone_name() == zone), expected, "{pattern} {zone}");
    }
}

#[test]
fn filters_are_bounded_as_in_ec2() {
    let mut world = crate::world();
    let mut ask = |filters: usize, values: usize, value: &str| {
        let filter = Filter { name: Some("description".into()), values: vec![value.into(); values] };
        let request = DescribeSecurityGroupsRequest { filters: vec![filter; filters], ..Default::default() };
        let found: Result<DescribeSecurityGroupsResult, _> = world.call(&request);
        found.map(|found| found.security_groups.len())
    };
    assert_eq!(ask(50, 4, &"?".repeat(255)), Ok(0));
    for (filters, values, length, limit) in [(51, 1, 1, "is 50"), (3, 67, 1, "is 200"), (1, 1, 256, "255 characters")] {
        let refusal = ask(filters, values, &"*".repeat(length)).unwrap_err();
        assert!(refusal.starts_with("FilterLimitExceeded") && refusal.ends_with(limit), "{refusal}");
    }
}

#[test]
fn long_patterns_match_to_their_last_character() {
    let mut world = crate::world();
    let description = format!("{}b", "a".repeat(254));
    let request = CreateSecurityGroupRequest {
        group_name: Some("long".into()),
        description: Some(description.clone()),
        ..Default::default()
    };
    world.call(&request).unwrap();
    let (stars, marks) = ("*a".repeat(127), "?".repeat(200));
    for (pattern, expected) in [
        (description, 1),
        ("a".repeat(255), 0),
        (format!("{stars}b"), 1),
        (format!("{stars}c"), 0),
        (format!("{marks}*b"), 1),
        (marks, 0),
    ] {
        let filters = vec![Filter { name: Some("description".into()), values: vec![pattern.clone()] }];
        let request = DescribeSecurityGroupsRequest { filters, ..Default::default() };
        let found: DescribeSecurityGroupsResult = world.call(&request).unwrap();
        assert_eq!(found.security_groups.len(), expected, "{pattern}");
    }
}

#[test]
fn zones_have_aws_s_ids() {
    for (zone, id) in [("eu-west-1b", Some("euw1-az2")), ("rack-7", None), ("eu-west-1-lon-1a", None)] {
        assert_eq!(zones(&mut with_zones(&[zone]), zone)[0].zone_id.as_deref(), id, "{zone}");
    }
}

#[test]
fn pages_add_up() {
    let mut world = with_zones(&["eu-west-1a"; 12]);
    let mut ask = |request: &DescribeSubnetsRequest| -> Result<DescribeSubnetsResult, String> { world.call(request) };
    let all = ask(&DescribeSubnetsRequest::default()).unwrap().subnets;
    let (mut found, mut next_token) = (Vec::new(), None);
    loop {
        let part = ask(&DescribeSubnetsRequest { max_results: Some(5), next_token, ..Default::default() }).unwrap();
        assert!(part.subnets.len() == 5 || part.next_token.is_none());
        found.extend(part.subnets);
        next_token = part.next_token;
        if next_token.is_none() {
            break;
        }
    }
    assert!(found == all && all.len() >= 12);
    for (request, exception) in [
        (DescribeSubnetsRequest { max_results: Some(4), ..Default::default() }, "InvalidParameterValue"),
        (DescribeSubnetsRequest { max_results: Some(1_001), ..Default::default() }, "InvalidParameterValue"),
        (DescribeSubnetsRequest { next_token: Some("?".into()), ..Default::default() }, "InvalidNextToken"),
        (DescribeSubnetsRequest { dry_run: Some(true), ..Default::default() }, "DryRunOperation"),
        (
            DescribeSubnetsRequest { max_results: Some(5), subnet_ids: vec!["subnet-01".into()], ..Default::default() },
            "InvalidParameterCombination",
        ),
    ] {
        assert!(ask(&request).unwrap_err().starts_with(exception), "{exception}");
    }
}
