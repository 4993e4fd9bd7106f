//! The events of objects, and their JSON for destinations and for EventBridge. This JSON enters the state, so a change needs a schema.

use drydock_kit::table::rows::{set, typed};
use drydock_kit::table::{Members, Records};
use drydock_kit::{Millis, time_text, timestamp};
use drydock_model::ids;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::super::buckets::Bucket;

/// A message has the key in the encoding of forms, but with its slashes.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'*').remove(b'/');

/// What has happened to an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in super::super) enum EventKind {
    Put,
    Post,
    Copy,
    CompleteMultipartUpload,
    Delete,
    DeleteMarkerCreated,
    TaggingPut,
    TaggingDelete,
    AclPut,
    /// With the storage class.
    RestorePost(&'static str),
    /// With the storage class, and the expiry of the restored copy.
    RestoreCompleted(&'static str, Millis),
}

impl EventKind {
    /// The name in messages and rules, and EventBridge's detail type and reason.
    const fn names(self) -> (&'static str, &'static str, Option<&'static str>) {
        match self {
            Self::Put => ("ObjectCreated:Put", "Object Created", Some("PutObject")),
            Self::Post => ("ObjectCreated:Post", "Object Created", Some("POST Object")),
            Self::Copy => ("ObjectCreated:Copy", "Object Created", Some("CopyObject")),
            Self::CompleteMultipartUpload => {
                ("ObjectCreated:CompleteMultipartUpload", "Object Created", Some("CompleteMultipartUpload"))
            }
            Self::Delete => ("ObjectRemoved:Delete", "Object Deleted", Some("DeleteObject")),
            Self::DeleteMarkerCreated => ("ObjectRemoved:DeleteMarkerCreated", "Object Deleted", Some("DeleteObject")),
            Self::TaggingPut => ("ObjectTagging:Put", "Object Tags Added", None),
            Self::TaggingDelete => ("ObjectTagging:Delete", "Object Tags Deleted", None),
            Self::RestorePost(_) => ("ObjectRestore:Post", "Object Restore Initiated", None),
            Self::RestoreCompleted(..) => ("ObjectRestore:Completed", "Object Restore Completed", None),
            Self::AclPut => ("ObjectAcl:Put", "Object ACL Updated", None),
        }
    }

    pub(super) const fn name(self) -> &'static str {
        self.names().0
    }

    const fn changes_content(self) -> bool {
        !matches!(self, Self::TaggingPut | Self::TaggingDelete | Self::AclPut)
    }
}

/// One change of an object.
#[derive(Clone, Copy)]
pub(in super::super) struct Event<'a> {
    pub(in super::super) kind: EventKind,
    pub(in super::super) key: &'a str,
    pub(in super::super) size: Option<u64>,
    pub(in super::super) etag: Option<&'a str>,
    /// `None` for the version `null`.
    pub(in super::super) version: Option<&'a str>,
}

impl Event<'_> {
    fn shown_etag(&self) -> Option<&str> {
        match self.kind {
            EventKind::Delete => None,
            // The digest of no bytes.
            EventKind::DeleteMarkerCreated => Some("d41d8cd98f00b204e9800998ecf8427e"),
            _ => self.etag.map(|etag| etag.trim_matches('"')),
        }
    }

    fn shown_size(&self) -> Option<u64> {
        self.size.filter(|_| self.kind.changes_content())
    }
}

/// The facts about a request that only the AWS port knows. Writes of Drydock's own services have none.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Requester {
    /// The client's IP address.
    pub address: Option<String>,
    /// The header `X-Amzn-Trace-Id`, or an empty text.
    pub trace_header: String,
    /// Whether the object came in a form.
    pub is_form: bool,
}

impl Requester {
    /// The request's field that carries these facts.
    pub const FIELD: &'static str = "DrydockRequester";
}

/// What all events of one request share.
pub(super) struct Occasion<'a> {
    records: &'a Records<'a>,
    bucket: &'a Bucket,
    pub(super) requester: Requester,
}

impl<'a> Occasion<'a> {
    pub(super) fn new(records: &'a Records<'a>, bucket: &'a Bucket, given: &Members) -> Self {
        Self { records, bucket, requester: typed(given, Requester::FIELD).unwrap_or_default() }
    }

    /// An upload through a form reaches the state as a PutObject.
    pub(super) fn refine<'e>(&self, event: Event<'e>) -> Event<'e> {
        if self.requester.is_form && event.kind == EventKind::Put {
            Event { kind: EventKind::Post, ..event }
        } else {
            event
        }
    }

    fn address(&self) -> &str {
        self.requester.address.as_deref().unwrap_or("s3.amazonaws.com")
    }

    fn request_id(&self) -> String {
        format!("{:.16}", ids::hex32(self.records.bits, 0).to_uppercase())
    }

    /// Grows with the log, so consumers can order the events of a key.
    fn sequencer(&self, event: &Event<'_>, position: usize) -> Option<String> {
        event.kind.changes_content().then(|| format!("{:014X}{position:04X}", self.records.state.applied_index()))
    }

    /// The message for a queue, a topic or a function.
    pub(super) fn message(&self, event: &Event<'_>, position: usize, rule_id: &str) -> String {
        let account = &self.records.scope.account;
        let key = utf8_percent_encode(event.key, ESCAPED).to_string().replace("%20", "+");
        let object = set(json!({
            "key": key, "size": event.shown_size(), "eTag": event.shown_etag(), "versionId": event.version,
            "sequencer": self.sequencer(event, position),
        }));
        let owner = json!({ "principalId": format!("A0{account}") });
        let bucket = json!({ "name": self.bucket.name, "ownerIdentity": owner, "arn": self.bucket.arn() });
        let version = if event.kind.changes_content() { "2.1" } else { "2.3" };
        let mut record = json!({
            "eventVersion": version,
            "eventSource": "aws:s3",
            "awsRegion": self.bucket.region(),
            "eventTime": time_text(self.records.now, "Z"),
            "eventName": event.kind.name(),
            "userIdentity": { "principalId": format!("AWS:{account}") },
            "requestParameters": { "sourceIPAddress": self.address() },
            "responseElements": { "x-amz-request-id": self.request_id(), "x-amz-id-2": ids::hex32(self.records.bits, 1) },
            "s3": { "s3SchemaVersion": "1.0", "configurationId": rule_id, "bucket": bucket, "object": object },
        });
        if let EventKind::RestoreCompleted(class, until) = event.kind {
            let restore = json!({ "lifecycleRestorationExpiryTime": time_text(until, "Z"), "lifecycleRestoreStorageClass": class });
            record["glacierEventData"] = json!({ "restoreEventData": restore });
            // S3 itself completes a restore.
            record["userIdentity"]["principalId"] = json!(format!("AmazonCustomer:A0{account}"));
            record["requestParameters"]["sourceIPAddress"] = json!("s3.amazonaws.com");
        }
        render(json!({ "Records": [record] }))
    }

    /// The message with which S3 tests a new destination.
    pub(super) fn test_message(&self) -> String {
        render(json!({
            "Service": "Amazon S3", "Event": "s3:TestEvent", "Time": time_text(self.records.now, "Z"), "Bucket": self.bucket.name,
            "RequestId": self.request_id(), "HostId": ids::hex32(self.records.bits, 1),
        }))
    }

    /// The event for the default bus.
    pub(super) fn announcement(&self, event: &Event<'_>, position: usize) -> Value {
        let (_, detail_type, reason) = event.kind.names();
        let (class, restored_until) = match event.kind {
            EventKind::RestorePost(class) => (Some(class), None),
            EventKind::RestoreCompleted(class, until) => (Some(class), Some(timestamp(until).to_string())),
            _ => (None, None),
        };
        let object = set(json!({
            "key": event.key, "size": event.shown_size(), "etag": event.shown_etag(), "version-id": event.version,
            "sequencer": self.sequencer(event, position).filter(|_| class.is_none()),
        }));
        let deletion = match event.kind {
            EventKind::Delete => Some("Permanently Deleted"),
            EventKind::DeleteMarkerCreated => Some("Delete Marker Created"),
            _ => None,
        };
        let detail = set(json!({
            "version": "0", "bucket": { "name": self.bucket.name }, "object": object, "request-id": self.request_id(),
            "requester": self.records.scope.account, "reason": reason, "deletion-type": deletion,
            "source-ip-address": restored_until.is_none().then(|| self.address()),
            "source-storage-class": class, "restore-expiry-time": restored_until,
        }));
        json!({ "Source": "aws.s3", "DetailType": detail_type, "Resource": self.bucket.arn(), "Detail": detail })
    }
}

/// Renders JSON in an order that no setting of a library changes.
fn render(mut document: Value) -> String {
    document.sort_all_objects();
    document.to_string()
}
