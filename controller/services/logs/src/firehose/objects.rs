//! The objects that a batch becomes: its records by partition, its failed records by cause, and its backup.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Millis;
use drydock_kit::table::rows::set;
use drydock_model::filter_pattern::Match;
use drydock_model::ids;
use md5::{Digest as _, Md5};
use serde_json::{Value, json};

use super::batch::{Item, Status};
use super::plan::Bucket;
use super::prefixes::{self, ERROR_TYPE, FROM_QUERY, RANDOM};
use super::transformation::PROCESSING_FAILED;
use super::{Batch, Failure, Plan};

/// AWS's bounds for the partitions of a buffer, and for an evaluated prefix. A record beyond them fails.
const PARTITIONS_MAX: usize = 500;
const PREFIX_BYTES_MAX: usize = 512;

/// An object for S3.
pub struct Object {
    /// The bucket's name.
    pub bucket: String,
    /// The role that writes the object.
    pub role: String,
    /// The object's key.
    pub key: String,
    /// Its bytes.
    pub body: Vec<u8>,
    /// Whether Firehose has compressed the bytes.
    pub is_gzip: bool,
}

/// Names the objects of one batch in one bucket.
struct Namer<'a> {
    plan: &'a Plan,
    bucket: &'a Bucket,
    /// The arrival of the oldest record.
    at: Millis,
    /// Takes the place of random numbers, so that a retry replaces the objects of the failed attempt.
    bits: u128,
}

impl Namer<'_> {
    fn values(&self, prefix: &str) -> BTreeMap<String, String> {
        let mut values = prefixes::timestamps(prefix, self.at, &self.bucket.zone);
        values.insert(RANDOM.to_owned(), format!("{:.11}", ids::uuid(self.bits, 1)));
        values
    }

    fn object(&self, prefix: &str, body: Vec<u8>) -> Object {
        let Bucket { name, role, is_gzip, extension, zone, .. } = self.bucket;
        let time = prefixes::format_time("%Y-%m-%d-%H-%M-%S", self.at, zone);
        Object {
            bucket: name.clone(),
            role: role.clone(),
            key: format!(
                "{prefix}{}-{}-{time}-{}{extension}",
                self.plan.name,
                self.plan.version,
                ids::uuid(self.bits, 0)
            ),
            body: if *is_gzip { crate::gzip(&body) } else { body },
            is_gzip: *is_gzip,
        }
    }

    /// An object under a prefix that has no partition keys, so that all its expressions have values.
    fn plain_object(&self, prefix: &str, error_type: &str, body: Vec<u8>) -> Object {
        let mut values = self.values(prefix);
        values.insert(ERROR_TYPE.to_owned(), error_type.to_owned());
        self.object(prefixes::fill(prefix, &[&values]).as_deref().unwrap_or(prefix), body)
    }
}

impl Batch {
    /// The objects to write, after the function and OpenSearch have had their turns.
    pub fn objects(&mut self, plan: &Plan, now: Millis) -> Vec<Object> {
        let Some(at) = self.items.iter().map(|item| item.record.arrived_at).min() else { return Vec::new() };
        let bits = u128::from_be_bytes(Md5::digest(self.checkpoint().request).into());
        let namer = Namer { plan, bucket: &plan.bucket, at, bits };
        let mut objects: Vec<Object> =
            self.partition(&namer).into_iter().map(|(prefix, body)| namer.object(&prefix, body)).collect();

        let mut reports = BTreeMap::<&str, Vec<u8>>::new();
        for item in &self.items {
            if let Status::Failed(failure) = &item.status {
                let line = format!("{}\r\n", self.report(plan, item, failure, now));
                reports.entry(failure.output_type).or_default().extend(line.into_bytes());
            }
        }
        // The three kinds of objects may share a prefix, so each has its own names.
        let namer = Namer { bits: ids::hash(bits, 1), ..namer };
        let error_prefix = prefixes::for_errors(&plan.bucket.prefix, &plan.bucket.error_prefix);
        objects
            .extend(reports.into_iter().map(|(error_type, body)| namer.plain_object(&error_prefix, error_type, body)));

        if let Some(bucket) = &plan.backup {
            let originals: Vec<&[u8]> = self.items.iter().map(|item| item.record.data.as_slice()).collect();
            let namer = Namer { plan, bucket, at, bits: ids::hash(bits, 2) };
            objects.push(namer.plain_object(&prefixes::for_records(&bucket.prefix), "", originals.concat()));
        }
        objects
    }

    /// The bytes of the pending records, by their evaluated prefixes.
    fn partition(&mut self, namer: &Namer<'_>) -> BTreeMap<String, Vec<u8>> {
        let processing = &namer.plan.processing;
        let template = prefixes::for_records(&namer.bucket.prefix);
        let shared_values = namer.values(&template);
        let failed = |code: &'static str, message: &str| {
            Status::Failed(Failure::new("metadata-extraction-failed", code, message))
        };
        let mut bodies = BTreeMap::<String, Vec<u8>>::new();
        for item in &mut self.items {
            let Status::Pending(data) = &item.status else { continue };
            if !processing.queried_keys.is_empty()
                && let Ok(document) = serde_json::from_slice::<Value>(data)
            {
                for (key, selector) in &processing.queried_keys {
                    item.keys.extend(
                        selector.select(&Match::Json(&document)).map(|value| (format!("{FROM_QUERY}{key}"), value)),
                    );
                }
            }
            let prefix = prefixes::fill(&template, &[&shared_values, &item.keys]);
            item.status =
                match prefix.filter(|prefix| prefix.len() <= PREFIX_BYTES_MAX && !prefix.contains(char::is_control)) {
                    None => failed(
                        "DynamicPartitioning.MetadataExtractionFailed",
                        "The record lacks a partition key, or its prefix is invalid.",
                    ),
                    Some(prefix) if bodies.len() >= PARTITIONS_MAX && !bodies.contains_key(&prefix) => failed(
                        "DynamicPartitioning.ActivePartitionsLimitExceeded",
                        "The buffer has more than 500 partitions.",
                    ),
                    Some(prefix) => {
                        let body = bodies.entry(prefix).or_default();
                        body.extend_from_slice(data);
                        body.extend_from_slice(processing.delimiter.as_bytes());
                        Status::Done
                    }
                };
        }
        bodies
    }

    fn report(&self, plan: &Plan, item: &Item, failure: &Failure, now: Millis) -> Value {
        let transformer = plan.transformer.as_ref().filter(|_| failure.output_type == PROCESSING_FAILED);
        let search = plan.search.as_ref().filter(|search| failure.output_type == search.error_type);
        Value::Object(set(json!({
            "attemptsMade": failure.attempts, "arrivalTimestamp": item.record.arrived_at, "attemptEndingTimestamp": now,
            "errorCode": failure.code, "errorMessage": failure.message, "rawData": STANDARD.encode(&item.record.data),
            "lambdaArn": transformer.map(|transformer| &transformer.function),
            "esDocumentId": search.map(|_| self.document_id(item)),
            "esIndexName": search.map(|search| search.index_of(item)),
            "esTypeName": search.map(|search| &search.document_type),
        })))
    }
}
