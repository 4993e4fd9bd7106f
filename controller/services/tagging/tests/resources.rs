//! The Resource Groups Tagging API: who has which tags.

use drydock_proto::{ecs, logs, ssm};
use drydock_state::Command;
use drydock_state::command::{LogChange, ParameterChange, PutParameter};
use drydock_tagging::proto::resourcegroupstaggingapi::*;
use drydock_world::{World, definition};

/// A cluster, a task definition, a log group and a parameter with tags, and one of each without.
fn tagged() -> World {
    let mut world = crate::world();
    let text = |text: &str| Some(text.to_owned());
    for (at, team) in [("a", Some("x")), ("b", None)] {
        let tags: Vec<_> = team.iter().map(|team| ecs::Tag { key: text("team"), value: text(team) }).collect();
        let cluster = ecs::CreateClusterRequest { cluster_name: text(at), tags: tags.clone(), ..Default::default() };
        world.apply(Command::CreateCluster(Box::new(cluster)));
        let definition = ecs::RegisterTaskDefinitionRequest { tags, ..definition(at, 10, 10) };
        world.apply(Command::RegisterTaskDefinition(Box::new(definition)));
        let tags = team.iter().map(|_| ("team".to_owned(), "y".to_owned())).collect();
        let group = logs::CreateLogGroupRequest { log_group_name: text(at), tags, ..Default::default() };
        world.apply(Command::Logs(LogChange::CreateGroup(group)));
        let tags = team.iter().map(|_| ssm::Tag { key: text("stage"), value: text("") }).collect();
        let request = ssm::PutParameterRequest {
            name: text(at),
            r#type: Some(ssm::ParameterType::String.into()),
            tags,
            ..Default::default()
        };
        let value = drydock_state::row::Sealed::new([0; 40]);
        world.apply(Command::Parameter(ParameterChange::Put(Box::new(PutParameter { request, value }))));
    }
    world
}

fn resources(world: &mut World, request: &GetResourcesInput) -> Result<(Vec<String>, String), String> {
    let found: GetResourcesOutput = world.call(request)?;
    let arns = found.resource_tag_mapping_list.into_iter().filter_map(|one| one.resource_arn);
    let short = arns.map(|arn| arn.splitn(6, ':').nth(5).unwrap_or_default().to_owned()).collect();
    Ok((short, found.pagination_token.unwrap()))
}

#[test]
fn resources_are_found_by_their_tags_and_types() {
    let mut world = tagged();
    let filter = |key: &str, values: &[&str]| TagFilter {
        key: Some(key.to_owned()),
        values: values.iter().map(|value| (*value).to_owned()).collect(),
    };
    let all = ["cluster/a", "task-definition/a:1", "log-group:a", "parameter/a"];
    let table: &[(&[TagFilter], &[&str], &[&str])] = &[
        (&[], &[], &all),
        (&[filter("team", &[])], &[], &all[..3]),
        (&[filter("team", &["y", "z"])], &[], &all[2..3]),
        (&[filter("team", &[]), filter("stage", &[])], &[], &[]),
        (&[], &["ecs"], &all[..2]),
        (&[], &["ecs:cluster", "ssm:parameter"], &["cluster/a", "parameter/a"]),
        (&[], &["ec2:instance"], &[]),
    ];
    for (filters, types, expected) in table {
        let request = GetResourcesInput {
            tag_filters: filters.to_vec(),
            resource_type_filters: types.iter().map(|kind| (*kind).to_owned()).collect(),
            ..Default::default()
        };
        let (found, token) = resources(&mut world, &request).unwrap();
        assert_eq!((found, token.as_str()), (expected.iter().map(|one| (*one).to_owned()).collect(), ""));
    }
}

#[test]
fn pages_end_with_an_empty_token() {
    let mut world = tagged();
    let (mut found, mut pagination_token) = (Vec::new(), None);
    while pagination_token.as_deref() != Some("") {
        let request = GetResourcesInput { resources_per_page: Some(3), pagination_token, ..Default::default() };
        let (page, token) = resources(&mut world, &request).unwrap();
        found.extend(page);
        pagination_token = Some(token);
    }
    assert_eq!(found.len(), 4);
    let keys: GetTagKeysOutput = world.call(&GetTagKeysInput::default()).unwrap();
    assert_eq!(keys.tag_keys, ["stage", "team"]);
    let of_team = GetTagValuesInput { key: Some("team".into()), pagination_token: None };
    let values: GetTagValuesOutput = world.call(&of_team).unwrap();
    assert_eq!(values.tag_values, ["x", "y"]);
    let policies = GetResourcesInput { include_compliance_details: Some(true), ..Default::default() };
    assert!(resources(&mut world, &policies).unwrap_err().contains("no tag policies"));
}
