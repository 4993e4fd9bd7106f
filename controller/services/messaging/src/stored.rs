//! The stored-only settings of queues and topics.

use drydock_kit::Reader;
use drydock_kit::stored::{Descriptions, Kind, Setting, Source, describe_each, last_part};
use serde_json::{Value, json};

pub(crate) const KINDS: &[Kind] = &[
    Kind {
        resource_type: "AWS::SQS::Queue",
        source: Source::Function(queues),
        id: "QueueArn",
        name: "Name",
        settings: &[Setting::at("KmsMasterKeyId", "messages aren't encrypted with that key")],
    },
    Kind {
        resource_type: "AWS::SNS::Topic",
        source: Source::Function(topics),
        id: "TopicArn",
        name: "Name",
        settings: &[
            Setting::at("KmsMasterKeyId", "messages aren't encrypted with that key"),
            Setting::at("ArchivePolicy", "no message is archived").unless(&["{}"]),
            Setting::at("DataProtectionPolicy", "no message is masked or blocked"),
        ],
    },
];

fn queues(reader: &Reader<'_>) -> Descriptions {
    describe_each(reader, "sqs:ListQueues", "QueueUrls", |url| {
        let request = json!({ "QueueUrl": url, "AttributeNames": ["QueueArn", "KmsMasterKeyId"] });
        let mut queue = reader.read::<Value>("sqs:GetQueueAttributes", &request)?["Attributes"].take();
        queue["Name"] = last_part(url);
        Ok(queue)
    })
}

fn topics(reader: &Reader<'_>) -> Descriptions {
    describe_each(reader, "sns:ListTopics", "Topics", |summary| {
        let arn = &summary["TopicArn"];
        let mut topic = reader.read::<Value>("sns:GetTopicAttributes", summary)?["Attributes"].take();
        let mut protection: Value = reader.read("sns:GetDataProtectionPolicy", &json!({ "ResourceArn": arn }))?;
        topic["DataProtectionPolicy"] = protection["DataProtectionPolicy"].take();
        topic["Name"] = last_part(arn);
        Ok(topic)
    })
}
