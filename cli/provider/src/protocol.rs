//! The parts of version 5 of Terraform's plugin protocol that the proxy reads. A field that it only passes on stays encoded.

use std::collections::BTreeMap;

use bytes::{BufMut as _, Bytes};
use prost::Message;

pub(crate) const VERSION: u32 = 5;
/// The start of the paths of a provider's methods.
pub(crate) const SERVICE: &str = "/tfplugin5.Provider/";
/// A flag for compression and the message's length precede each message of gRPC.
const FRAME_HEADER_BYTES: usize = 5;
const SEVERITY_ERROR: i32 = 1;

/// The body of a gRPC request or response.
pub(crate) fn framed(message: &[u8]) -> Bytes {
    let mut body = Vec::with_capacity(FRAME_HEADER_BYTES + message.len());
    body.put_u8(0);
    body.put_u32(u32::try_from(message.len()).unwrap_or(u32::MAX));
    body.extend_from_slice(message);
    body.into()
}

/// `None` unless the body has an uncompressed message.
pub(crate) fn unframed(body: &Bytes) -> Option<Bytes> {
    (body.len() >= FRAME_HEADER_BYTES && body[0] == 0).then(|| body.slice(FRAME_HEADER_BYTES..))
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct DynamicValue {
    #[prost(bytes = "bytes", tag = "1")]
    pub(crate) msgpack: Bytes,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Diagnostic {
    #[prost(int32, tag = "1")]
    severity: i32,
    #[prost(string, tag = "2")]
    summary: String,
    #[prost(string, tag = "3")]
    detail: String,
    #[prost(message, optional, tag = "4")]
    attribute: Option<AttributePath>,
}

impl Diagnostic {
    pub(crate) fn error(summary: String) -> Self {
        Self { severity: SEVERITY_ERROR, summary, ..Self::default() }
    }

    pub(crate) const fn is_error(&self) -> bool {
        self.severity == SEVERITY_ERROR
    }

    pub(crate) fn text(&self) -> String {
        if self.detail.is_empty() { self.summary.clone() } else { format!("{}: {}", self.summary, self.detail) }
    }

    /// The top-level attribute that it is about.
    pub(crate) fn attribute_name(&self) -> Option<&str> {
        self.attribute.as_ref()?.name()
    }
}

/// The text of all errors. `None` if there is none.
pub(crate) fn errors_in(diagnostics: &[Diagnostic]) -> Option<String> {
    let errors: Vec<String> = diagnostics.iter().filter(|one| one.is_error()).map(Diagnostic::text).collect();
    (!errors.is_empty()).then(|| errors.join("\n"))
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct AttributePath {
    #[prost(message, repeated, tag = "1")]
    steps: Vec<Step>,
}

impl AttributePath {
    pub(crate) fn of(name: &str) -> Self {
        Self { steps: vec![Step { attribute_name: Some(name.to_owned()), ..Step::default() }] }
    }

    /// The attribute of the resource in which the path starts.
    pub(crate) fn name(&self) -> Option<&str> {
        self.steps.first()?.attribute_name.as_deref()
    }
}

#[derive(Clone, PartialEq, Message)]
struct Step {
    #[prost(string, optional, tag = "1")]
    attribute_name: Option<String>,
    #[prost(string, optional, tag = "2")]
    key: Option<String>,
    #[prost(int64, optional, tag = "3")]
    index: Option<i64>,
}

/// The provider has thousands of schemas, so each is decoded only when it is needed.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct SchemaResponse {
    #[prost(bytes = "bytes", optional, tag = "1")]
    provider: Option<Bytes>,
    #[prost(btree_map = "string, bytes", tag = "2")]
    pub(crate) resources: BTreeMap<String, Vec<u8>>,
    #[prost(btree_map = "string, bytes", tag = "3")]
    pub(crate) data_sources: BTreeMap<String, Vec<u8>>,
    #[prost(bytes = "bytes", repeated, tag = "4")]
    diagnostics: Vec<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "5")]
    provider_meta: Option<Bytes>,
    #[prost(bytes = "bytes", tag = "6")]
    pub(crate) capabilities: Bytes,
    #[prost(bytes = "bytes", repeated, tag = "7")]
    functions: Vec<Bytes>,
    #[prost(bytes = "bytes", repeated, tag = "8")]
    ephemeral_resources: Vec<Bytes>,
    #[prost(bytes = "bytes", repeated, tag = "11")]
    actions: Vec<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Capabilities {
    /// A process works without having been asked for its schemas.
    #[prost(bool, tag = "2")]
    pub(crate) is_schema_optional: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Schema {
    #[prost(message, required, tag = "2")]
    pub(crate) block: Block,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Block {
    #[prost(message, repeated, tag = "2")]
    pub(crate) attributes: Vec<Attribute>,
    #[prost(message, repeated, tag = "3")]
    pub(crate) blocks: Vec<NestedBlock>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Attribute {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    /// In JSON.
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) value_type: Vec<u8>,
    #[prost(bool, tag = "6")]
    pub(crate) is_computed: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct NestedBlock {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    #[prost(message, required, tag = "2")]
    pub(crate) block: Block,
    #[prost(int32, tag = "3")]
    pub(crate) nesting: i32,
}

pub(crate) const NESTING_LIST: i32 = 2;
pub(crate) const NESTING_SET: i32 = 3;
pub(crate) const NESTING_MAP: i32 = 4;

#[derive(Clone, PartialEq, Message)]
pub(crate) struct ConfigureRequest {
    #[prost(string, tag = "1")]
    terraform_version: String,
    #[prost(message, required, tag = "2")]
    pub(crate) config: DynamicValue,
    #[prost(bytes = "bytes", optional, tag = "3")]
    capabilities: Option<Bytes>,
}

/// The requests of both validations and of `ReadDataSource` begin alike.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct ConfigRequest {
    #[prost(string, tag = "1")]
    pub(crate) type_name: String,
    #[prost(message, required, tag = "2")]
    pub(crate) config: DynamicValue,
}

/// The response of both validations.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Diagnostics {
    #[prost(message, repeated, tag = "1")]
    pub(crate) diagnostics: Vec<Diagnostic>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct LookupResponse {
    #[prost(message, optional, tag = "1")]
    pub(crate) state: Option<DynamicValue>,
    #[prost(message, repeated, tag = "2")]
    pub(crate) diagnostics: Vec<Diagnostic>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct ReadRequest {
    #[prost(string, tag = "1")]
    pub(crate) type_name: String,
    #[prost(message, required, tag = "2")]
    pub(crate) state: DynamicValue,
    #[prost(bytes = "bytes", tag = "3")]
    pub(crate) private: Bytes,
    #[prost(bytes = "bytes", optional, tag = "4")]
    provider_meta: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "5")]
    capabilities: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "6")]
    pub(crate) identity: Option<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct ReadResponse {
    #[prost(message, optional, tag = "1")]
    pub(crate) state: Option<DynamicValue>,
    #[prost(message, repeated, tag = "2")]
    pub(crate) diagnostics: Vec<Diagnostic>,
    #[prost(bytes = "bytes", tag = "3")]
    pub(crate) private: Bytes,
    #[prost(bytes = "bytes", optional, tag = "4")]
    pub(crate) deferred: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "5")]
    pub(crate) identity: Option<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct PlanRequest {
    #[prost(string, tag = "1")]
    pub(crate) type_name: String,
    #[prost(message, required, tag = "2")]
    pub(crate) prior: DynamicValue,
    #[prost(message, required, tag = "3")]
    pub(crate) proposed: DynamicValue,
    #[prost(bytes = "bytes", optional, tag = "4")]
    config: Option<Bytes>,
    #[prost(bytes = "bytes", tag = "5")]
    pub(crate) private: Bytes,
    #[prost(bytes = "bytes", optional, tag = "6")]
    provider_meta: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "7")]
    capabilities: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "8")]
    identity: Option<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct PlanResponse {
    #[prost(message, optional, tag = "1")]
    pub(crate) planned: Option<DynamicValue>,
    #[prost(message, repeated, tag = "2")]
    pub(crate) requires_replace: Vec<AttributePath>,
    #[prost(bytes = "bytes", tag = "3")]
    pub(crate) private: Bytes,
    #[prost(message, repeated, tag = "4")]
    diagnostics: Vec<Diagnostic>,
    #[prost(bool, tag = "5")]
    is_legacy: bool,
    #[prost(bytes = "bytes", optional, tag = "6")]
    deferred: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "7")]
    identity: Option<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct ApplyRequest {
    #[prost(string, tag = "1")]
    pub(crate) type_name: String,
    #[prost(message, required, tag = "2")]
    pub(crate) prior: DynamicValue,
    #[prost(message, required, tag = "3")]
    pub(crate) planned: DynamicValue,
    #[prost(message, required, tag = "4")]
    pub(crate) config: DynamicValue,
    #[prost(bytes = "bytes", tag = "5")]
    pub(crate) private: Bytes,
    #[prost(bytes = "bytes", optional, tag = "6")]
    provider_meta: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "7")]
    identity: Option<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct ApplyResponse {
    #[prost(message, optional, tag = "1")]
    pub(crate) state: Option<DynamicValue>,
    #[prost(bytes = "bytes", tag = "2")]
    pub(crate) private: Bytes,
    #[prost(message, repeated, tag = "3")]
    pub(crate) diagnostics: Vec<Diagnostic>,
    /// Terraform then tolerates a state that differs from the plan.
    #[prost(bool, tag = "4")]
    pub(crate) is_legacy: bool,
    #[prost(bytes = "bytes", optional, tag = "5")]
    pub(crate) identity: Option<Bytes>,
}
