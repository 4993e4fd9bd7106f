//! The stored-only settings of Kinesis.

use drydock_kit::Reader;
use drydock_kit::stored::{Descriptions, Kind, Setting, Source};
use serde_json::{Value, json};

pub(crate) const KINDS: &[Kind] = &[Kind {
    resource_type: "AWS::Kinesis::Stream",
    source: Source::Function(streams),
    id: "StreamName",
    name: "StreamName",
    settings: &[
        Setting::at("KeyId", "the records aren't encrypted with that key"),
        Setting::at("EnhancedMonitoring", "shards have no metrics"),
        Setting::lenient("OpenShardCount", "shards have no limit on their throughput"),
        Setting::at("WarmThroughput", "no throughput is reserved or limited"),
    ],
}];

fn streams(reader: &Reader<'_>) -> Descriptions {
    let mut summaries = Vec::new();
    for name in reader.list::<String>("kinesis:ListStreams", json!({}), "StreamNames")? {
        let mut response: Value = reader.read("kinesis:DescribeStreamSummary", &json!({ "StreamName": name }))?;
        summaries.push(response["StreamDescriptionSummary"].take());
    }
    Ok(summaries)
}
