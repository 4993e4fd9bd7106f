//! The parts of a distribution's configuration that have an effect, as the API has them. Changes nothing.

use drydock_kit::table::{Members, Records, reads};
use drydock_kit::{Scope, State};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::table::{DISTRIBUTION, TABLE};

/// A list with the wrapper that CloudFront gives it.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct List<T> {
    /// Its items.
    #[serde(default = "Vec::new")]
    pub items: Vec<T>,
}

impl<T> Default for List<T> {
    fn default() -> Self {
        Self { items: Vec::new() }
    }
}

/// A distribution.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Distribution {
    /// Such as `E2QWRUHEXAMPLE`.
    pub id: String,
    /// Its ARN.
    #[serde(rename = "ARN")]
    pub arn: String,
    /// What it serves.
    #[serde(rename = "DistributionConfig")]
    pub config: Config,
}

/// A `DistributionConfig`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
#[allow(missing_docs, reason = "the fields are AWS's")]
pub struct Config {
    pub enabled: bool,
    pub aliases: List<String>,
    pub default_root_object: String,
    pub origins: List<Origin>,
    pub origin_groups: List<OriginGroup>,
    pub default_cache_behavior: Behavior,
    pub cache_behaviors: List<Behavior>,
    pub custom_error_responses: List<ErrorResponse>,
    pub viewer_certificate: ViewerCertificate,
}

/// A `ViewerCertificate`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ViewerCertificate {
    /// Empty unless the certificate is Certificate Manager's.
    #[serde(rename = "ACMCertificateArn")]
    pub arn: String,
}

/// An `Origin`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
#[allow(missing_docs, reason = "the fields are AWS's")]
pub struct Origin {
    pub id: String,
    pub domain_name: String,
    pub origin_path: String,
    pub custom_headers: List<CustomHeader>,
    pub origin_access_control_id: String,
    pub s3_origin_config: BucketAccess,
    pub custom_origin_config: Option<Connection>,
    pub vpc_origin_config: Option<VpcOrigin>,
}

/// An `OriginCustomHeader`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
#[allow(missing_docs, reason = "the fields are AWS's")]
pub struct CustomHeader {
    pub header_name: String,
    pub header_value: String,
}

/// An `S3OriginConfig`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct BucketAccess {
    /// `origin-access-identity/cloudfront/ID`, or empty.
    pub origin_access_identity: String,
}

/// A `CustomOriginConfig`, or the `VpcOriginEndpointConfig` of a VPC origin.
#[derive(Debug, Clone, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
#[allow(missing_docs, reason = "the fields are AWS's")]
pub struct Connection {
    #[serde(rename = "HTTPPort")]
    pub http_port: i32,
    #[serde(rename = "HTTPSPort")]
    pub https_port: i32,
    pub origin_protocol_policy: OriginProtocol,
    pub origin_read_timeout: Option<i64>,
    /// Only a VPC origin has the ARN of its load balancer.
    pub arn: String,
}

impl Default for Connection {
    fn default() -> Self {
        let origin_protocol_policy = OriginProtocol::MatchViewer;
        Self { http_port: 80, https_port: 443, origin_protocol_policy, origin_read_timeout: None, arn: String::new() }
    }
}

/// An `OriginProtocolPolicy`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "the values are AWS's")]
pub enum OriginProtocol {
    HttpOnly,
    HttpsOnly,
    MatchViewer,
}

/// A `VpcOriginConfig`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct VpcOrigin {
    pub(crate) vpc_origin_id: String,
    pub(crate) origin_read_timeout: Option<i64>,
}

/// An `OriginGroup`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct OriginGroup {
    pub(crate) id: String,
    pub(crate) failover_criteria: FailoverCriteria,
    pub(crate) members: List<GroupMember>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct FailoverCriteria {
    pub(crate) status_codes: List<i64>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct GroupMember {
    pub(crate) origin_id: String,
}

/// A `CacheBehavior`, or the default one.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Behavior {
    pub(crate) path_pattern: Option<String>,
    pub(crate) target_origin_id: String,
    /// Which protocols viewers may use.
    pub viewer_protocol_policy: ViewerProtocol,
    pub(crate) allowed_methods: AllowedMethods,
    pub(crate) cache_policy_id: String,
    pub(crate) origin_request_policy_id: String,
    pub(crate) response_headers_policy_id: String,
    pub(crate) forwarded_values: ForwardedValues,
    #[serde(flatten)]
    pub(crate) lifetimes: Lifetimes,
    pub(crate) function_associations: List<FunctionAssociation>,
    pub(crate) lambda_function_associations: List<FunctionAssociation>,
    pub(crate) trusted_signers: Switch,
    pub(crate) trusted_key_groups: Switch,
    pub(crate) field_level_encryption_id: String,
}

/// A `ViewerProtocolPolicy`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "the values are AWS's")]
pub enum ViewerProtocol {
    #[default]
    AllowAll,
    HttpsOnly,
    RedirectToHttps,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct AllowedMethods {
    pub(crate) items: Vec<String>,
    pub(crate) cached_methods: List<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct ForwardedValues {
    pub(crate) query_string: bool,
    pub(crate) query_string_cache_keys: List<String>,
    pub(crate) headers: List<String>,
    pub(crate) cookies: ForwardedCookies,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct ForwardedCookies {
    pub(crate) forward: Choice,
    pub(crate) whitelisted_names: List<String>,
}

/// How a policy chooses among headers, cookies or the parameters of a query.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Choice {
    #[default]
    None,
    Whitelist,
    AllExcept,
    #[serde(alias = "allViewer", alias = "allViewerAndWhitelistCloudFront")]
    All,
}

/// In seconds.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Lifetimes {
    #[serde(rename = "MinTTL")]
    pub(crate) min: i64,
    #[serde(rename = "DefaultTTL")]
    pub(crate) default: Option<i64>,
    #[serde(rename = "MaxTTL")]
    pub(crate) max: Option<i64>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct FunctionAssociation {
    #[serde(rename = "FunctionARN", alias = "LambdaFunctionARN")]
    pub(crate) arn: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Switch {
    pub(crate) enabled: bool,
}

/// A `CustomErrorResponse`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct ErrorResponse {
    pub(crate) error_code: i64,
    pub(crate) response_page_path: String,
    pub(crate) response_code: String,
    #[serde(rename = "ErrorCachingMinTTL")]
    pub(crate) min_ttl: Option<i64>,
}

/// A `CachePolicyConfig`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct CachePolicy {
    #[serde(flatten)]
    pub(crate) lifetimes: Lifetimes,
    #[serde(rename = "ParametersInCacheKeyAndForwardedToOrigin")]
    pub(crate) key: PolicyValues,
}

/// The values in a cache key, or an `OriginRequestPolicyConfig`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct PolicyValues {
    pub(crate) headers_config: PolicyNames,
    pub(crate) cookies_config: PolicyNames,
    pub(crate) query_strings_config: PolicyNames,
    pub(crate) enable_accept_encoding_gzip: bool,
    pub(crate) enable_accept_encoding_brotli: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct PolicyNames {
    #[serde(rename = "HeaderBehavior", alias = "CookieBehavior", alias = "QueryStringBehavior")]
    pub(crate) choice: Choice,
    #[serde(rename = "Headers", alias = "Cookies", alias = "QueryStrings")]
    pub(crate) names: List<String>,
}

impl Distribution {
    /// The region that holds the distributions of an account.
    #[must_use]
    pub fn home(scope: &Scope) -> Scope {
        drydock_kit::table::home(&TABLE, scope)
    }

    /// The distributions that a region holds. One that can't be read has its id and the reason.
    #[must_use]
    pub fn all(state: &State, scope: &Scope) -> Vec<Result<Self, String>> {
        let records = Records::new(&TABLE, state, scope);
        records.all(records.kind(DISTRIBUTION)).iter().map(|record| Self::read(&record.members)).collect()
    }

    pub(crate) fn read(row: &Members) -> Result<Self, String> {
        let id = drydock_kit::table::template::text(row, "Id");
        Self::deserialize(row).map_err(|error| format!("the configuration of {id} can't be read: {error}"))
    }
}

impl Config {
    /// The behaviours in the order in which they are tried.
    pub fn behaviors(&self) -> impl Iterator<Item = &Behavior> {
        self.cache_behaviors.items.iter().chain([&self.default_cache_behavior])
    }

    /// The origin of a behaviour, or the members of its origin group.
    #[must_use]
    pub fn origins_of(&self, behavior: &Behavior) -> Vec<&Origin> {
        let find = |id: &str| self.origins.items.iter().find(|origin| origin.id == id);
        match self.group_of(behavior) {
            Some(group) => group.members.items.iter().filter_map(|member| find(&member.origin_id)).collect(),
            None => Vec::from_iter(find(&behavior.target_origin_id)),
        }
    }

    pub(crate) fn group_of(&self, behavior: &Behavior) -> Option<&OriginGroup> {
        self.origin_groups.items.iter().find(|group| group.id == behavior.target_origin_id)
    }
}

impl Behavior {
    /// The ARNs of its CloudFront Functions and of its functions of Lambda@Edge.
    pub fn functions(&self) -> impl Iterator<Item = &str> {
        let associations = self.function_associations.items.iter().chain(&self.lambda_function_associations.items);
        associations.map(|association| association.arn.as_str())
    }
}

/// One field of the stored or managed resource with this id. `None` if there is no such resource.
pub(crate) fn field_of<T: DeserializeOwned>(records: &Records<'_>, kind: &str, id: &str, field: &str) -> Option<T> {
    let named = drydock_kit::table::rows::set(json!({ "Id": id }));
    let record = reads::find(records, records.kind(kind), &named).ok()?;
    T::deserialize(record.members.get(field)?).ok()
}
