//! The IAM actions and resources of Kinesis.

use drydock_kit::authorization::Source::{self, Custom, Names};
use drydock_kit::authorization::{ApiRequest, Authorization, Row, on};

use crate::tokens;

pub(crate) const APIS: &[Authorization] = &[Authorization::new("kinesis", ROWS)];

const NAMED: Source = Names("stream/", "StreamName StreamARN ConsumerARN ResourceARN");

const ROWS: &[Row] = &[
    on("DescribeLimits ListStreams", &[]),
    on("ListShards", &[NAMED, Custom(|request| stream_of_token(request, "NextToken"))]),
    on("GetRecords", &[NAMED, Custom(|request| stream_of_token(request, "ShardIterator"))]),
    on("DeregisterStreamConsumer DescribeStreamConsumer", &[Custom(consumer)]),
    on("*", &[NAMED]),
];

fn stream_of_token(request: &ApiRequest<'_>, field: &str) -> Vec<String> {
    let texts = request.texts(field).map(tokens::decode);
    texts.filter_map(|text| Some(request.arn("stream/", text.split('/').next()?))).collect()
}

/// A consumer's ARN ends with the time of its registration, which a request by name doesn't have.
fn consumer(request: &ApiRequest<'_>) -> Vec<String> {
    let found = request.look_up("DescribeStreamConsumer", request.fields, "ConsumerDescription.ConsumerARN");
    if found.is_empty() { request.resources(&[NAMED]) } else { found }
}
