//! Which patches AWS accepts, and what it means by them. [`crate::patches`] applies them, and is more lenient.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::resources::text;
use drydock_kit::table::Members;
use drydock_kit::table::rows::{items, set};
use drydock_kit::{AwsError, Query, Restriction, refused};
use serde_json::{Value, json};

use super::restrictions::{ENDPOINT_TYPES, ONLY_DUALSTACK, check_compression};
use super::{DOCUMENTATION_PART, METHOD, METHOD_RESPONSE, MODEL, VALIDATOR, absence, view};
use crate::publishing::{API, STAGE};
use crate::{MISSING, field, invalid, patches, refuse_any};

const ONLY_REPLACE: &str = "Invalid patch operation specified. Must be one of: [replace]";
/// AWS takes any value but `true` for `false` at these paths.
const LENIENT_SWITCHES: [&str; 3] = ["/apiKeyRequired", "/validateRequestBody", "/validateRequestParameters"];
const ADDRESS_TYPE: &str = "/endpointConfiguration/ipAddressType";

/// The patches that releases accepted.
pub(crate) static PATCHES: Restriction = Restriction::new(
    &[
        "apigateway:UpdateMethod",
        "apigateway:UpdateMethodResponse",
        "apigateway:UpdateRestApi",
        "apigateway:UpdateStage",
    ],
    |query, request| judge(query, &set(request.clone())),
);

struct Patch<'a> {
    op: &'a str,
    path: &'a str,
    value: String,
    steps: Vec<&'a str>,
}

impl<'a> Patch<'a> {
    fn of(patch: &'a Value) -> Self {
        // AWS's messages show a missing field in this way.
        let [op, path] = ["op", "path"].map(|name| patch[name].as_str().unwrap_or("null"));
        Self { op, path, value: text(&patch["value"]), steps: path.trim_start_matches('/').split('/').collect() }
    }

    fn invalid_path(&self) -> AwsError {
        invalid(Aws, format!("Invalid patch path {:.256}", self.path))
    }

    fn only_replaces(&self) -> Result<(), AwsError> {
        refuse_any(&[(self.op != "replace", Aws, ONLY_REPLACE)])
    }

    /// Refuses to replace or remove an entry that the map lacks, and that no other patch adds.
    fn check_entry(&self, resource: &Members, all: &[Value]) -> Result<(), AwsError> {
        let [map, key] = self.steps[..] else { return Err(self.invalid_path()) };
        let exists = field(resource, map).get(key.replace("~1", "/")).is_some();
        if exists || self.op == "add" || all.iter().any(|other| other["op"] == "add" && other["path"] == self.path) {
            return Ok(());
        }
        let is_parameter = map.ends_with("Parameters");
        Err(refused(
            Origin::missing(&self.path),
            MISSING,
            if is_parameter { "Invalid parameter name specified" } else { "Content-Type specified was not found" },
        ))
    }
}

/// The field that a patch replaces, for resources that take no other operation.
pub(super) fn replaced_field<'f>(patch: &Value, fields: &'f str) -> Result<&'f str, AwsError> {
    let Patch { op, path, .. } = Patch::of(patch);
    let start = format!("Invalid patch path  '{path:.256}' specified for op '{op}'.");
    if op != "replace" {
        return Err(invalid(Aws, format!("{start} Please choose supported operations")));
    }
    let found = fields.split(' ').find(|field| path.strip_prefix('/') == Some(*field));
    found.ok_or_else(|| invalid(Aws, format!("{start} Must be one of: [/{}]", fields.replace(' ', ", /"))))
}

pub(super) fn screen(
    query: &Query<'_>,
    operation: &str,
    kind: &str,
    fields: &str,
    request: &Members,
) -> Result<(), AwsError> {
    absence::explain(&view(query), kind, request)?;
    if matches!(kind, DOCUMENTATION_PART | MODEL | VALIDATOR) {
        for patch in items(request, "patchOperations") {
            let clears_name = replaced_field(patch, fields)? == "name" && text(&patch["value"]).is_empty();
            refuse_any(&[(clears_name, Aws, "Request Validator name cannot be blank")])?;
        }
    }
    let mut request = request.clone();
    normalize(query, &mut request)?;
    patches::screen(query, operation, kind, fields, &request)
}

/// Spells out the effects that a patch has on AWS, in patches that the controllers of every release apply alike.
#[allow(clippy::unnecessary_wraps, reason = "the signature of a rewrite")]
pub(super) fn normalize(_: &Query<'_>, request: &mut Members) -> Result<(), AwsError> {
    let Some(Value::Array(all)) = request.get_mut("patchOperations") else { return Ok(()) };
    let sets_address_type = all.iter().any(|patch| patch["path"] == ADDRESS_TYPE);
    for original in std::mem::take(all) {
        let Patch { op, path, value, steps } = Patch::of(&original);
        match (op, &steps[..]) {
            ("replace", ["binaryMediaTypes", _, ..]) => {
                all.push(json!({ "op": "remove", "path": path }));
                // Without a value, the path itself names the type.
                let added = if value.is_empty() { path } else { "/binaryMediaTypes" };
                all.push(json!({ "op": "add", "path": added, "value": value }));
            }
            ("replace", _) if LENIENT_SWITCHES.contains(&path) => {
                all.push(json!({ "op": op, "path": path, "value": value.eq_ignore_ascii_case("true").to_string() }));
            }
            ("add" | "replace", ["endpointConfiguration", "types", ..]) if value == "PRIVATE" && !sets_address_type => {
                all.extend([original.clone(), json!({ "op": "replace", "path": ADDRESS_TYPE, "value": "dualstack" })]);
            }
            _ => all.push(original.clone()),
        }
    }
    Ok(())
}

pub(super) fn check_gateway_response(all: &[Value], response: &Members) -> Result<(), AwsError> {
    for patch in all.iter().map(Patch::of) {
        match patch.steps[..] {
            ["statusCode"] if patch.op == "replace" => {}
            [map @ ("responseParameters" | "responseTemplates"), _] => {
                if patch.op != "remove" && patch.value.is_empty() {
                    return Err(invalid(Aws, format!("Invalid null or empty value in {map}")));
                }
                patch.check_entry(response, all)?;
            }
            _ => return Err(patch.invalid_path()),
        }
    }
    Ok(())
}

fn judge(query: &Query<'_>, request: &Members) -> Result<(), AwsError> {
    let keys = [("statusCode", METHOD_RESPONSE), ("httpMethod", METHOD), ("stageName", STAGE)];
    let kind = keys.into_iter().find(|(key, _)| request.contains_key(*key)).map_or(API, |(_, kind)| kind);
    let records = view(query);
    let Ok((_, resource)) = records.named(records.kind(kind), request) else { return Ok(()) };
    let all = items(request, "patchOperations");
    let mut endpoint_type = text(&field(&resource.members, "endpointConfiguration")["types"][0]);
    let mut wants_ipv4 = false;
    for patch in all.iter().map(Patch::of) {
        match (kind, &patch.steps[..]) {
            (API, ["binaryMediaTypes"]) => return Err(patch.invalid_path()),
            (API, ["minimumCompressionSize"]) => {
                patch.only_replaces()?;
                check_compression(&patch.value)?;
            }
            (API, ["endpointConfiguration", "ipAddressType"]) => {
                patch.only_replaces()?;
                wants_ipv4 = patch.value == "ipv4";
                refuse_any(&[(
                    !wants_ipv4 && patch.value != "dualstack",
                    Aws,
                    "ipAddressType must be either ipv4 or dualstack.",
                )])?;
            }
            (API, ["endpointConfiguration", "types", ..]) => {
                let is_known = ENDPOINT_TYPES.contains(&patch.value.as_str());
                refuse_any(&[
                    (patch.op == "remove", Aws, "Invalid patch operation specified. Must be 'add'|'remove'|'replace'"),
                    (!is_known, Aws, "Invalid EndpointTypes specified. Valid options are REGIONAL,EDGE,PRIVATE"),
                ])?;
                endpoint_type.clone_from(&patch.value);
            }
            (METHOD, ["operationName" | "requestValidatorId"]) => patch.only_replaces()?,
            (METHOD, ["requestModels" | "requestParameters", _]) => {}
            (METHOD, ["apiKeyRequired" | "authorizationScopes" | "authorizationType" | "authorizerId", ..]) => {}
            (METHOD_RESPONSE, ["responseModels" | "responseParameters", _]) => {
                patch.check_entry(&resource.members, all)?
            }
            (METHOD | METHOD_RESPONSE, _) => return Err(patch.invalid_path()),
            (STAGE, ["accessLogSettings", rest @ ..]) => check_access_logs(&patch, rest)?,
            _ => {}
        }
    }
    refuse_any(&[(wants_ipv4 && endpoint_type == "PRIVATE", Aws, ONLY_DUALSTACK)])
}

fn check_access_logs(patch: &Patch<'_>, steps: &[&str]) -> Result<(), AwsError> {
    match (patch.op, steps) {
        ("remove", []) => Ok(()),
        ("remove", _) => {
            let setting = patch.steps.join("/");
            Err(invalid(
                Aws,
                format!(
                    "Cannot remove method setting {setting:.256} because there is no method setting for this method "
                ),
            ))
        }
        (_, ["destinationArn" | "format"]) => {
            refuse_any(&[(patch.value.is_empty(), Aws, "Access Log value must not be empty")])
        }
        _ => Err(invalid(
            Aws,
            "Invalid accessLogSettings path. Must be one of : [/accessLogSettings/destinationArn, /accessLogSettings/format]",
        )),
    }
}
