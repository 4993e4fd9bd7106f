//! Stands in for the CDK's `AwsCustomResource` when that only looks something up, such as the id of a prefix list or an address.

use std::collections::BTreeMap;

use drydock_kit::resources::{Run, text};
use drydock_kit::table::Members;
use serde::Deserialize;
use serde_json::Value;

use super::simulated::Substitute;
use super::{RESPONSE_BYTES_MAX, request_type};

/// The services whose descriptions are looked up. A handler's reads aren't authorized, so no service with confidential data is listed.
const PACKAGES: [&str; 7] = ["acm", "ec2", "efs", "elasticache", "elasticloadbalancingv2", "rds", "route53"];
/// Reads of these services that can return user data.
const CONFIDENTIAL: [&str; 2] = ["DescribeInstanceAttribute", "DescribeLaunchTemplateVersions"];

/// The property `Create` or `Update`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct SdkCall {
    service: String,
    action: String,
    #[serde(default)]
    parameters: Members,
    region: Option<String>,
    assumed_role_arn: Option<String>,
    output_paths: Option<Vec<String>>,
    #[serde(default)]
    physical_resource_id: PhysicalId,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct PhysicalId {
    id: Option<String>,
    response_path: Option<String>,
}

impl SdkCall {
    /// Drydock's name for the call, if it is a lookup. The CDK takes the spellings of both versions of the JavaScript SDK.
    fn operation(&self) -> Option<String> {
        let service = self.service.trim_start_matches("@aws-sdk/client-").replace('-', "").to_ascii_lowercase();
        let package = if service == "elbv2" { "elasticloadbalancingv2" } else { &service };
        let mut name = self.action.trim_end_matches("Command").to_owned();
        name.get_mut(..1)?.make_ascii_uppercase();
        let is_lookup =
            (name.starts_with("Describe") || name.starts_with("List")) && !CONFIDENTIAL.contains(&name.as_str());
        (is_lookup && PACKAGES.contains(&package)).then(|| format!("{package}:{name}"))
    }

    fn returns(&self, path: &str) -> bool {
        self.output_paths
            .as_ref()
            .is_none_or(|prefixes| prefixes.iter().any(|prefix| path.starts_with(prefix.as_str())))
    }
}

/// Collects the scalars of a response under paths such as `PrefixLists.0.PrefixListId`. `prefix` is empty or ends with a dot.
fn flatten(prefix: &str, value: &Value, fields: &mut BTreeMap<String, String>) {
    match value {
        Value::Object(inner) => {
            inner.iter().for_each(|(name, field)| flatten(&format!("{prefix}{name}."), field, fields))
        }
        Value::Array(items) => {
            items.iter().enumerate().for_each(|(index, item)| flatten(&format!("{prefix}{index}."), item, fields))
        }
        scalar => drop(fields.insert(prefix.trim_end_matches('.').to_owned(), text(scalar))),
    }
}

/// `None` if the resource describes no lookup that succeeds here.
pub(super) fn look_up(run: &Run<'_>) -> Option<Substitute> {
    let call: SdkCall = serde_json::from_str(&text(run.get(request_type(run)))).ok()?;
    if let Some(id) = &call.physical_resource_id.id {
        run.created(id.as_str(), "");
    }
    if call.assumed_role_arn.is_some() || call.region.as_ref().is_some_and(|region| *region != run.query.scope.region) {
        return None;
    }
    let response = run.read_for_user(&call.operation()?, &call.parameters.clone().into()).ok()?;
    let mut fields = BTreeMap::new();
    flatten("", &response, &mut fields);
    if let Some(id) = call.physical_resource_id.response_path.as_ref().and_then(|path| fields.get(path)) {
        run.created(id.as_str(), "");
    }
    fields.retain(|path, _| call.returns(path));
    if fields.iter().map(|(path, value)| path.len() + value.len()).sum::<usize>() > RESPONSE_BYTES_MAX {
        return Some(
            "The response to its call is too large for a custom resource, so its attributes are placeholders. Set outputPaths.",
        );
    }
    fields.into_iter().for_each(|(path, value)| run.set(&path, value));
    Some("Drydock has made the call itself, without checking the provider's permissions.")
}
