//! The IAM actions and resources of DynamoDB and its streams.

use std::collections::BTreeSet;

use drydock_kit::authorization::Source::{Arns, Custom, Ids, Names};
use drydock_kit::authorization::{ApiRequest, ArnForm, Authorization, Permission, on};

use crate::dynamodb::{access, condition_keys};

/// The parts of a request whose condition keys are read. AWS allows no more, so the engine refuses a larger request anyway.
const ACCESSES_MAX: usize = 100;

pub(super) const TABLES: Authorization = Authorization {
    parts: on_items,
    dependent: on_destination,
    ..Authorization::new(
        "dynamodb",
        &[
            on("ListTables", &[]),
            on("*ResourcePolicy", &[Custom(owner_of_policy)]),
            on("*", &[Ids("table/", "TableName"), Arns("ResourceArn")]),
        ],
    )
};

pub(super) const STREAMS: Authorization = Authorization {
    prefix: "dynamodb",
    ..Authorization::new(
        "dynamodbstreams",
        &[
            on("ListStreams", &[]),
            on("DescribeStream GetShardIterator", &[Names("", "StreamArn")]),
            on("GetRecords", &[Custom(stream_of_iterator)]),
        ],
    )
};

/// A table and each of its streams have their own policies.
fn owner_of_policy(request: &ApiRequest<'_>) -> Vec<String> {
    let owner = |arn: &str| match arn.split('/').collect::<Vec<_>>()[..] {
        [_, table, "stream", label] => Some(request.arn("table/", &format!("{table}/stream/{label}"))),
        [_, table, ..] => Some(request.arn("table/", table)),
        _ => None,
    };
    request.texts("ResourceArn").filter_map(owner).collect()
}

fn stream_of_iterator(request: &ApiRequest<'_>) -> Vec<String> {
    let streams = request.texts("ShardIterator").filter_map(|iterator| iterator.split('|').next());
    streams.map(|stream| request.arn("", stream)).collect()
}

/// A request about items can need several actions.
fn on_items(&ApiRequest { state, scope, operation, fields, .. }: &ApiRequest<'_>) -> Vec<Permission> {
    if !access::is_about_items(operation) {
        return Vec::new();
    }
    let accesses = access::of(operation, fields);
    let permission = |(action, resource): (&str, String)| Permission::on(&format!("dynamodb:{action}"), &resource);
    if accesses.len() > ACCESSES_MAX {
        let needed: BTreeSet<_> = accesses.iter().map(|access| (access.action, access.resource(scope))).collect();
        return needed.into_iter().map(permission).collect();
    }
    let with_keys = |access: &access::Access<'_>| {
        let mut permission = permission((access.action, access.resource(scope)));
        permission.keys = condition_keys::of(state, scope, operation, fields, access);
        permission
    };
    accesses.iter().map(with_keys).collect()
}

fn on_destination(request: &ApiRequest<'_>) -> Vec<Permission> {
    if request.operation != "EnableKinesisStreamingDestination" {
        return Vec::new();
    }
    let streams =
        request.texts("StreamArn").map(|stream| request.arn_in("kinesis", ArnForm::Regional, "stream/", stream));
    let on_stream =
        |stream: String| ["kinesis:PutRecords", "kinesis:DescribeStream"].map(|action| Permission::on(action, &stream));
    streams.flat_map(on_stream).chain([Permission::on("kinesis:ListStreams", "*")]).collect()
}
