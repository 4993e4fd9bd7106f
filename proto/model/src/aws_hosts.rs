//! The hosts at which AWS's SDKs find AWS itself. A cluster with a project of `drydock dev` keeps its tasks away from them.

use drydock_policy::wildcard;

/// The `dnsSuffix` and the `dualStackDnsSuffix` of each partition in botocore's partitions.json.
const PARTITIONS: [[&str; 2]; 7] = [
    ["amazonaws.com", "api.aws"],
    ["amazonaws.com.cn", "api.amazonwebservices.com.cn"],
    ["amazonaws.eu", "api.amazonwebservices.eu"],
    ["c2s.ic.gov", "api.aws.ic.gov"],
    ["sc2s.sgov.gov", "api.aws.scloud"],
    ["cloud.adc-e.uk", "api.cloud-aws.adc-e.uk"],
    ["csp.hci.ic.gov", "api.aws.hci.ic.gov"],
];

/// The domains that the endpoint rules of single services name, and those of ECR's dual-stack registries.
const OF_SERVICES: [&str; 11] = [
    "on.aws",
    "on.amazonwebservices.com.cn",
    "signin.aws",
    "signin.aws.amazon.com",
    "signin.amazonaws.cn",
    "signin.amazonaws-eusc.eu",
    "amazonaws-us-gov.com",
    "signin.c2shome.ic.gov",
    "signin.sc2shome.sgov.gov",
    "signin.csphome.adc-e.uk",
    "signin.csphome.hci.ic.gov",
];

/// Whether a host, in lower case and without a final dot, is one of AWS's own.
#[must_use]
pub fn is_aws(host: &str) -> bool {
    let mut domains = PARTITIONS.as_flattened().iter().chain(&OF_SERVICES);
    domains.any(|domain| host.strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.')))
}

/// Whether a project's `outside.allow` names such a host, or any other.
#[must_use]
pub fn is_allowed(patterns: &[String], host: &str) -> bool {
    patterns.iter().any(|pattern| wildcard::matches(pattern, host))
}
