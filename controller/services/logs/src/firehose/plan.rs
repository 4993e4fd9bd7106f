//! Reads a stream's description as the steps of a delivery, or names the feature that Drydock lacks.

use std::fmt;

use drydock_kit::frontends::{self, Frontend};
use drydock_kit::resources::{items, text};
use drydock_kit::table::{Record, Records, creator, template};
use drydock_kit::{Actor, Millis, Scope, State};
use drydock_model::filter_pattern::Selector;
use jiff::tz::TimeZone;
use serde_json::Value;

use super::configuration::{self, BACKUP, BUCKET, ELASTICSEARCH, OPENSEARCH, S3};
use super::{STREAMS, TABLE, prefixes};

/// The tag that names the address of a stream's `DomainARN`.
const ADDRESS_TAG: &str = "drydock:opensearch-url";
const MIB: u64 = 1_024 * 1_024;
/// Retries of a transforming function, whatever `NumberOfRetries` says.
const RETRIES_MAX: u32 = 8;

/// A feature that keeps a stream from delivering.
#[derive(Debug)]
pub struct Unsupported(String);

impl fmt::Display for Unsupported {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Drydock doesn't support {}", self.0)
    }
}

/// How a stream delivers.
pub struct Plan {
    /// The stream's name in the state.
    pub key: String,
    /// The stream's ARN.
    pub arn: String,
    pub(super) name: String,
    pub(super) version: String,
    pub(super) region: String,
    creator: String,
    /// The role that reads the Kinesis source.
    pub source_role: Option<String>,
    pub(super) interval_ms: Millis,
    pub(super) buffer_bytes: u64,
    pub(super) processing: Processing,
    /// The function that transforms the records.
    pub transformer: Option<Transformer>,
    /// The destination, unless it is the bucket.
    pub search: Option<Search>,
    /// Takes the failed records, and without `search` also the others.
    pub(super) bucket: Bucket,
    /// Takes all records as they were put.
    pub(super) backup: Option<Bucket>,
    /// The log group and the log stream for errors.
    pub error_log: Option<(String, String)>,
    /// The destination's role.
    pub role: String,
}

#[derive(Default)]
pub(super) struct Processing {
    pub(super) decompresses: bool,
    pub(super) extracts_messages: bool,
    pub(super) delimiter: String,
    /// The partition keys that are read from each record's JSON.
    pub(super) queried_keys: Vec<(String, Selector)>,
}

/// A function that transforms records.
pub struct Transformer {
    /// The function's ARN.
    pub function: String,
    /// The role that invokes the function.
    pub role: String,
    /// Further attempts after a failed invocation.
    pub retries: u32,
    pub(super) event_bytes: u64,
}

/// An OpenSearch or Elasticsearch destination.
pub struct Search {
    /// `None` for a domain that doesn't run in the cluster, unless the user has named its address.
    pub(super) address: Option<String>,
    /// For how long a batch is retried.
    pub retry_ms: Millis,
    pub(super) index: String,
    pub(super) rotation: String,
    pub(super) document_type: String,
    pub(super) has_ids: bool,
    pub(super) error_type: &'static str,
}

pub(super) struct Bucket {
    pub(super) name: String,
    pub(super) role: String,
    pub(super) prefix: String,
    pub(super) error_prefix: String,
    pub(super) is_gzip: bool,
    pub(super) extension: String,
    pub(super) zone: TimeZone,
}

impl Bucket {
    fn read(fields: &Value) -> Result<Self, Unsupported> {
        let is_gzip = match text(&fields["CompressionFormat"]).as_str() {
            "UNCOMPRESSED" => false,
            "GZIP" => true,
            other => return Err(Unsupported(format!("the compression format {other}"))),
        };
        let prefix = text(&fields["Prefix"]);
        let error_prefix = text(&fields["ErrorOutputPrefix"]);
        if let Some(format) = prefixes::unknown_format(&prefix).or_else(|| prefixes::unknown_format(&error_prefix)) {
            return Err(Unsupported(format!("the timestamp format {format}")));
        }
        let zone = text(&fields["CustomTimeZone"]);
        let extension = fields["FileExtension"].as_str().filter(|extension| !extension.is_empty());
        Ok(Self {
            name: text(&fields["BucketARN"]).rsplit(':').take(1).collect(),
            role: text(&fields["RoleARN"]),
            prefix,
            error_prefix,
            is_gzip,
            extension: extension.unwrap_or(if is_gzip { ".gz" } else { "" }).to_owned(),
            zone: prefixes::time_zone(&zone).ok_or_else(|| Unsupported(format!("the time zone {zone}")))?,
        })
    }
}

pub(super) fn is_url(text: &str) -> bool {
    text.starts_with("http://") || text.starts_with("https://")
}

pub(super) fn parameter<'a>(processor: &'a Value, name: &str) -> Option<&'a str> {
    items(&processor["Parameters"]).iter().find(|parameter| parameter["ParameterName"] == name)?["ParameterValue"]
        .as_str()
}

/// A wait that was checked when the stream was stored, as `--fast` shortens it.
fn wait_ms(state: &State, seconds: &Value) -> Millis {
    state.settings().shortened(seconds.as_u64().unwrap_or(0) * 1_000)
}

impl Plan {
    /// The plan of the stream with this name. `None` if there is no such stream.
    #[must_use]
    pub fn find(state: &State, scope: &Scope, name: &str) -> Option<Result<Self, Unsupported>> {
        let stream = Records::new(&TABLE, state, scope).get(&[STREAMS, name].concat())?;
        let (kind, fields) = configuration::destination(&stream.members)?;
        Some(Self::read(state, scope, &stream, kind, fields))
    }

    /// The stream, as it acts with one of its roles.
    #[must_use]
    pub fn actor(&self, role: &str) -> Actor {
        Actor { source: self.arn.clone(), role: role.to_owned(), creator: self.creator.clone(), ..Actor::default() }
    }

    fn read(state: &State, scope: &Scope, stream: &Record, kind: &str, fields: &Value) -> Result<Self, Unsupported> {
        let field = |path: &str| template::text(&stream.members, path).to_owned();
        let source_role = match field("DeliveryStreamType").as_str() {
            "DirectPut" => None,
            "KinesisStreamAsSource" => Some(field("Source.KinesisStreamSourceDescription.RoleARN")),
            other => return Err(Unsupported(format!("Firehose streams of the type {other}"))),
        };
        let search = match kind {
            S3 => None,
            OPENSEARCH | ELASTICSEARCH => Some(Search::read(state, scope, stream, kind, fields)),
            other => return Err(Unsupported(format!("Firehose's {other} destination"))),
        };
        if fields.get("DataFormatConversionConfiguration").is_some_and(|conversion| conversion["Enabled"] != false) {
            return Err(Unsupported("the conversion of records to Parquet or ORC".to_owned()));
        }
        let backup = match fields["S3BackupMode"].as_str() {
            Some("Enabled") => Some(Bucket::read(&fields[BACKUP])?),
            Some("AllDocuments") => Some(Bucket::read(&fields[BUCKET])?),
            _ => None,
        };
        let logging = &fields["CloudWatchLoggingOptions"];
        let name = field(super::NAME);
        let key = format!("{STREAMS}{name}");
        let mut plan = Self {
            creator: creator(state, scope, &key),
            key,
            arn: field("DeliveryStreamARN"),
            name,
            version: field("VersionId"),
            region: scope.region.clone(),
            source_role,
            interval_ms: wait_ms(state, &fields["BufferingHints"]["IntervalInSeconds"]),
            buffer_bytes: fields["BufferingHints"]["SizeInMBs"].as_u64().unwrap_or(1) * MIB,
            processing: Processing::default(),
            transformer: None,
            bucket: Bucket::read(if search.is_some() { &fields[BUCKET] } else { fields })?,
            search,
            backup,
            error_log: (logging["Enabled"] == true)
                .then(|| (text(&logging["LogGroupName"]), text(&logging["LogStreamName"]))),
            role: text(&fields["RoleARN"]),
        };
        let processing = &fields["ProcessingConfiguration"];
        if processing["Enabled"] == true {
            items(&processing["Processors"]).iter().try_for_each(|processor| plan.add_processor(processor))?;
        }
        Ok(plan)
    }

    fn add_processor(&mut self, processor: &Value) -> Result<(), Unsupported> {
        match text(&processor["Type"]).as_str() {
            "Decompression" => self.processing.decompresses = true,
            "CloudWatchLogProcessing" => {
                let extraction = parameter(processor, "DataMessageExtraction");
                self.processing.extracts_messages = extraction.is_some_and(|value| value.eq_ignore_ascii_case("true"));
            }
            "AppendDelimiterToRecord" => {
                self.processing.delimiter = parameter(processor, "Delimiter").unwrap_or("\n").replace("\\n", "\n")
            }
            "MetadataExtraction" => {
                let keys = parameter(processor, "MetadataExtractionQuery").and_then(queried_keys);
                self.processing.queried_keys =
                    keys.ok_or_else(|| Unsupported("jq queries other than {key: .path}".to_owned()))?;
            }
            "Lambda" => self.transformer = Transformer::read(processor, &self.role),
            other => return Err(Unsupported(format!("the processor {other}"))),
        }
        Ok(())
    }
}

/// Reads `{customer: .user.id, day: .day}`.
fn queried_keys(query: &str) -> Option<Vec<(String, Selector)>> {
    let pairs = query.trim().strip_prefix('{')?.strip_suffix('}')?.split(',');
    let keys = pairs.map(|pair| {
        let (key, path) = pair.split_once(':')?;
        let selector = Selector::parse(&format!("$.{}", path.trim().strip_prefix('.')?))?;
        Some((key.trim().trim_matches('"').to_owned(), selector))
    });
    keys.collect()
}

impl Transformer {
    fn read(processor: &Value, role: &str) -> Option<Self> {
        let retries = parameter(processor, "NumberOfRetries").and_then(|count| count.parse().ok());
        let size = parameter(processor, "BufferSizeInMBs").and_then(drydock_kit::pattern::millionths);
        Some(Self {
            function: parameter(processor, "LambdaArn")?.to_owned(),
            role: parameter(processor, "RoleArn").unwrap_or(role).to_owned(),
            retries: RETRIES_MAX.min(retries.unwrap_or(3)),
            event_bytes: size.and_then(|bytes| u64::try_from(bytes).ok()).unwrap_or(MIB).clamp(MIB / 5, 3 * MIB),
        })
    }
}

impl Search {
    fn read(state: &State, scope: &Scope, stream: &Record, kind: &str, fields: &Value) -> Self {
        let tagged = stream.tags.get(ADDRESS_TAG).map(String::as_str).filter(|address| is_url(address));
        let named = fields["ClusterEndpoint"].as_str().or(tagged);
        let domain = match named {
            Some(url) => url.split('/').nth(2).and_then(|host| frontends::named(state, host.trim_end_matches(":443"))),
            None => state.document::<Frontend>(scope, &text(&fields["DomainARN"])),
        };
        let of_domain = domain.map(|domain| format!("http://{}:{}", domain.address, frontends::MACHINE_PORT));
        Self {
            address: of_domain.or_else(|| named.map(str::to_owned)),
            retry_ms: wait_ms(state, &fields["RetryOptions"]["DurationInSeconds"]),
            index: text(&fields["IndexName"]),
            rotation: text(&fields["IndexRotationPeriod"]),
            document_type: text(&fields["TypeName"]),
            has_ids: fields["DocumentIdOptions"]["DefaultDocumentIdFormat"] != "NO_DOCUMENT_ID",
            error_type: if kind == OPENSEARCH { "AmazonOpenSearchService-failed" } else { "elasticsearch-failed" },
        }
    }
}
