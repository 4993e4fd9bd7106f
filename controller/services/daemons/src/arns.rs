//! The ARNs of daemons and their parts.

use drydock_kit::Origin::Aws;
use drydock_kit::{AwsError, Scope};
use drydock_model::arn::{check_scope, partition};

pub(crate) const DAEMON: &str = "daemon";
pub(crate) const DEFINITION: &str = "daemon-task-definition";
pub(crate) const DEPLOYMENT: &str = "daemon-deployment";
pub(crate) const REVISION: &str = "daemon-revision";
pub(crate) const CLUSTER: &str = "cluster";
pub(crate) const PROVIDER: &str = "capacity-provider";

pub(crate) fn arn(scope: &Scope, kind: &str, path: &str) -> String {
    format!("arn:{}:ecs:{}:{}:{kind}/{path}", partition(&scope.region), scope.region, scope.account)
}

/// The part after the kind, of an ARN in this region and account.
pub(crate) fn path<'a>(scope: &Scope, kind: &str, text: &'a str) -> Result<&'a str, AwsError> {
    check_scope(scope, text)?;
    let path = text.strip_prefix(arn(scope, kind, "").as_str());
    path.ok_or_else(|| AwsError::invalid_parameter(Aws, format!("'{text:.300}' is not a valid {kind} ARN.")))
}

/// The name of the cluster of a daemon, a revision or a deployment.
pub(crate) fn cluster_of(path: &str) -> &str {
    path.split_once('/').map_or(path, |(cluster, _)| cluster)
}

/// Like [`path`], for fields that also take a name.
pub(crate) fn name<'a>(scope: &Scope, kind: &str, text: &'a str) -> Result<&'a str, AwsError> {
    if text.starts_with("arn:") { path(scope, kind, text) } else { Ok(text) }
}
