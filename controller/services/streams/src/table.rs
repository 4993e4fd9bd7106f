//! The operations of Kinesis.

use drydock_kit::table::{Answered, Does, Endpoint, Kind, Members, Operation, Pages, Table, Tagging};
use drydock_kit::{Apply, Protocol, SCHEMA_KEPT_DATA};

use crate::{
    LIMIT_EXCEEDED, VALIDATION, attachments, consumers, listing, producing, reading, resharding, settings, streams,
};

const STREAM: &str = "stream";

const fn after_upgrade(name: &'static str, write: fn(&mut Apply<'_>, &Members) -> Answered) -> Operation {
    Operation::new(name, Does::Apply(write), STREAM, "").since(SCHEMA_KEPT_DATA, None)
}

pub(crate) static KINESIS: Table = Table {
    name: "kinesis",
    title: "Kinesis",
    endpoint: Endpoint::new(&[Protocol::Json11, Protocol::Cbor11], "kinesis", "Kinesis_20131202."),
    kinds: &[Kind {
        name: STREAM,
        acts: true,
        promises: "keeps records in order for consumers and functions",
        ..Kind::PLAIN
    }],
    operations: &[
        after_upgrade("CreateStream", streams::create),
        after_upgrade("DeleteStream", streams::delete),
        Operation::new("DescribeStream", Does::Answer(streams::describe), STREAM, ""),
        Operation::new("DescribeStreamSummary", Does::Answer(streams::summarize), STREAM, ""),
        Operation::new("ListStreams", Does::Answer(listing::list_streams), STREAM, ""),
        Operation::new("ListShards", Does::Answer(listing::list_shards), STREAM, ""),
        Operation::new("DescribeLimits", Does::Answer(listing::describe_limits), STREAM, ""),
        after_upgrade("PutRecord", producing::put_record),
        after_upgrade("PutRecords", producing::put_records),
        Operation::new("GetShardIterator", Does::Answer(reading::get_iterator), STREAM, ""),
        Operation::new("GetRecords", Does::Answer(reading::get_records), STREAM, ""),
        Operation::new("SubscribeToShard", Does::Answer(reading::next_event), STREAM, ""),
        after_upgrade("SplitShard", resharding::split_shard),
        after_upgrade("MergeShards", resharding::merge_shards),
        after_upgrade("UpdateShardCount", resharding::update_count),
        after_upgrade("IncreaseStreamRetentionPeriod", settings::increase_retention),
        after_upgrade("DecreaseStreamRetentionPeriod", settings::decrease_retention),
        after_upgrade("UpdateStreamMode", settings::update),
        after_upgrade("UpdateMaxRecordSize", settings::update),
        after_upgrade("UpdateStreamRecordDistributionStrategy", settings::update),
        after_upgrade("UpdateStreamWarmThroughput", settings::update_warm_throughput),
        after_upgrade("StartStreamEncryption", settings::start_encryption),
        after_upgrade("StopStreamEncryption", settings::stop_encryption),
        after_upgrade("EnableEnhancedMonitoring", settings::enable_metrics),
        after_upgrade("DisableEnhancedMonitoring", settings::disable_metrics),
        after_upgrade("RegisterStreamConsumer", consumers::register),
        after_upgrade("DeregisterStreamConsumer", consumers::deregister),
        Operation::new("DescribeStreamConsumer", Does::Answer(consumers::describe), STREAM, ""),
        Operation::new("ListStreamConsumers", Does::Answer(consumers::list), STREAM, ""),
        after_upgrade("AddTagsToStream", attachments::tag),
        after_upgrade("TagResource", attachments::tag),
        after_upgrade("RemoveTagsFromStream", attachments::untag),
        after_upgrade("UntagResource", attachments::untag),
        Operation::new("ListTagsForStream", Does::Answer(attachments::list_stream_tags), STREAM, ""),
        Operation::new("ListTagsForResource", Does::Answer(attachments::list_tags), STREAM, ""),
        after_upgrade("PutResourcePolicy", attachments::put_policy),
        Operation::new("GetResourcePolicy", Does::Answer(attachments::get_policy), STREAM, ""),
        after_upgrade("DeleteResourcePolicy", attachments::delete_policy),
    ],
    tagging: Tagging { arn: "ResourceARN", pair: None, keys: "TagKeys", missing: Kind::PLAIN.missing },
    pages: Pages { size: "MaxResults", from: "NextToken", next: "NextToken" },
    invalid: VALIDATION,
    limit: LIMIT_EXCEEDED,
};
