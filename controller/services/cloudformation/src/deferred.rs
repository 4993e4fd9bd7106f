//! Values that must not enter the log: NoEcho parameters, dynamic references and generated secrets. Plans and calls hold a reference in
//! their place, which the leader resolves just before it makes a call.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::resources::text;
use drydock_kit::table::Members;
use drydock_kit::{AwsError, Query};
use drydock_state::row::Sealed;
use serde_json::Value;

use crate::keys::{Keys, is_bootstrap_version};
use crate::proto::state::Stack;
use crate::{invalid, placeholder};

/// The start of every reference.
pub(crate) const REFERENCE: &str = "{{resolve:";
/// The start of Drydock's own references, which continue with `KIND:BASE64}}`.
const OWN: &str = "{{resolve:drydock:";
const SEALED: &str = "{{resolve:drydock:sealed:";
const PARAMETER: &str = "{{resolve:ssm:";
/// A text that grows past this size while its references are resolved is refused.
const TEXT_BYTES_MAX: usize = 1_024 * 1_024;

/// A reference that the leader resolves: `base64`, `escape`, `generate` or `merge`.
pub(crate) fn defer(kind: &str, argument: impl AsRef<[u8]>) -> String {
    format!("{OWN}{kind}:{}}}}}", URL_SAFE_NO_PAD.encode(argument))
}

pub(crate) fn seal(keys: &Keys<'_>, value: &str) -> Result<String, AwsError> {
    if value.is_empty() { Ok(String::new()) } else { Ok(defer("sealed", keys.seal(value)?)) }
}

pub(crate) fn is_sealed(text: &str) -> bool {
    text.contains(SEALED)
}

/// The sealed values in a text.
pub(crate) fn sealed_in(text: &str) -> Vec<Sealed> {
    text.split(SEALED).skip(1).filter_map(|rest| decode(rest.split_once("}}")?.0).ok()).map(Sealed::new).collect()
}

/// Replaces each reference that starts with `start`. The function gets the text between that start and the closing braces.
fn replace(
    mut rest: &str,
    start: &str,
    mut with: impl FnMut(&str) -> Result<String, AwsError>,
) -> Result<String, AwsError> {
    let mut result = String::new();
    while let Some((before, (inner, after))) =
        rest.split_once(start).and_then(|(before, more)| Some((before, more.split_once("}}")?)))
    {
        result.extend([before, &with(inner)?]);
        if result.len() > TEXT_BYTES_MAX {
            return Err(invalid(Gap, "A value is larger than 1 MiB after its dynamic references are resolved."));
        }
        rest = after;
    }
    Ok(result + rest)
}

/// A text for users, with `****` in place of Drydock's own references.
pub(crate) fn mask(text: &str) -> String {
    replace(text, OWN, |_| Ok("****".to_owned())).unwrap_or_default()
}

/// A JSON text whose NoEcho values will be escaped when they are resolved.
pub(crate) fn escaped(json: &str) -> Result<String, AwsError> {
    replace(json, SEALED, |sealed| Ok(defer("escape", format!("{SEALED}{sealed}}}}}"))))
}

fn decode(argument: &str) -> Result<Vec<u8>, AwsError> {
    URL_SAFE_NO_PAD.decode(argument).map_err(|_| invalid(Aws, "A dynamic reference is malformed."))
}

/// A text with the values of its NoEcho parameters.
pub(crate) fn unseal(keys: &Keys<'_>, text: &str) -> Result<String, AwsError> {
    replace(text, SEALED, |sealed| keys.open(&decode(sealed)?))
}

/// The NoEcho values in a text, and the values of its references to secrets. A reference that can't be resolved has reached no resource.
#[must_use]
pub fn hidden_values(keys: &Keys<'_>, text: &str) -> Vec<String> {
    let mut values = Vec::new();
    let mut pending = vec![text.to_owned()];
    while let Some(text) = pending.pop() {
        values.extend(arguments(&text, SEALED).filter_map(|sealed| keys.open(&decode(sealed).ok()?).ok()));
        let Ok(plain) = unseal(keys, &text) else { continue };
        for reference in arguments(&plain, REFERENCE) {
            let inner = reference.strip_prefix("drydock:").and_then(|own| decode(own.split_once(':')?.1).ok());
            match inner {
                Some(inner) => pending.push(String::from_utf8_lossy(&inner).into_owned()),
                None if reference.starts_with("ssm:") => {}
                None => values.extend(resolve_text(keys, &format!("{REFERENCE}{reference}}}}}"), false).ok()),
            }
        }
    }
    values
}

/// The [`hidden_values`] of the resources of a region's stacks.
#[must_use]
pub fn hidden_values_of_stacks(query: &Query<'_>, keys: &Keys<'_>) -> Vec<String> {
    let stacks = query.state.documents::<Stack>(query.scope, "");
    let planned = stacks.iter().flat_map(|stack| stack.current_plan(query.state, query.scope).resources);
    let created = stacks.iter().flat_map(|stack| stack.resources(query.state, query.scope));
    let properties = planned.map(|resource| resource.properties).chain(created.map(|resource| resource.properties));
    properties.filter(|text| text.contains(REFERENCE)).flat_map(|text| hidden_values(keys, &text)).collect()
}

/// The text between the start and the closing braces of each reference.
fn arguments<'a>(text: &'a str, start: &'a str) -> impl Iterator<Item = &'a str> {
    text.split(start).skip(1).filter_map(|rest| Some(rest.split_once("}}")?.0))
}

/// The value of a parameter that isn't secure.
pub(crate) fn plain_parameter(keys: &Keys<'_>, name: &str) -> Result<String, AwsError> {
    match keys.parameter(name) {
        Ok((value, false)) => Ok(value),
        Ok(_) => Err(invalid(
            Aws,
            format!("Parameters [{name}] referenced by template have types not supported by CloudFormation."),
        )),
        Err(_) if is_bootstrap_version(name) => Ok("32".to_owned()),
        Err(_) => Err(invalid(
            Origin::missing(&name),
            format!("Unable to fetch parameters [{name}] from parameter store for this account."),
        )),
    }
}

fn each_text(value: &mut Value, change: &mut dyn FnMut(&str) -> Result<String, AwsError>) -> Result<(), AwsError> {
    match value {
        Value::String(text) if text.contains(REFERENCE) => change(text).map(|new| *text = new),
        Value::Array(all) => all.iter_mut().try_for_each(|item| each_text(item, change)),
        Value::Object(fields) => fields.values_mut().try_for_each(|field| each_text(field, change)),
        _ => Ok(()),
    }
}

/// Resolves the references to plain parameters, so that a new value counts as a change of the stack.
pub(crate) fn resolve_parameters(keys: &Keys<'_>, value: &mut Value) -> Result<(), AwsError> {
    each_text(value, &mut |text| {
        if is_sealed(text) { Ok(text.to_owned()) } else { replace(text, PARAMETER, |name| plain_parameter(keys, name)) }
    })
}

/// Resolves all references in the request of a stack's call.
///
/// # Errors
/// A reference is malformed, or names something that doesn't exist.
pub fn resolve(keys: &Keys<'_>, request: &mut Value) -> Result<(), AwsError> {
    each_text(request, &mut |text| resolve_text(keys, text, true))
}

fn resolve_text(keys: &Keys<'_>, text: &str, is_outermost: bool) -> Result<String, AwsError> {
    replace(&unseal(keys, text)?, REFERENCE, |reference| match reference.split_once(':').unwrap_or_default() {
        ("ssm", name) => plain_parameter(keys, name),
        ("ssm-secure", name) => Ok(keys.parameter(name)?.0),
        ("secretsmanager", rest) => secret(keys, rest),
        ("drydock", own) if is_outermost => {
            let (kind, argument) = own.split_once(':').unwrap_or_default();
            let argument = String::from_utf8_lossy(&decode(argument)?).into_owned();
            if kind == "base64" {
                return Ok(STANDARD.encode(resolve_text(keys, &argument, false)?));
            }
            if kind == "escape" {
                let quoted = Value::from(resolve_text(keys, &argument, false)?).to_string();
                return Ok(quoted[1..quoted.len() - 1].to_owned());
            }
            let mut argument: Value = serde_json::from_str(&argument).unwrap_or_default();
            each_text(&mut argument, &mut |text| resolve_text(keys, text, false))?;
            if kind == "merge" { merge(keys, &argument) } else { generate(keys, &argument) }
        }
        _ => Err(invalid(Aws, "A dynamic reference must be for ssm, ssm-secure or secretsmanager.")),
    })
}

/// `ID:SecretString:KEY:STAGE:VERSION`, of which only the id is required.
fn secret(keys: &Keys<'_>, reference: &str) -> Result<String, AwsError> {
    let parts: Vec<&str> = reference.split(':').collect();
    let (id, rest) = parts.split_at(if parts[0] == "arn" { parts.len().min(7) } else { 1 });
    let [_, key, stage, version] = [0, 1, 2, 3].map(|at| rest.get(at).copied().unwrap_or_default());
    let value = keys.secret(&id.join(":"), stage, version)?;
    if key.is_empty() || (keys.is_dry() && placeholder::is_bare(&value)) {
        return Ok(value);
    }
    let found = serde_json::from_str::<Members>(&value).ok().and_then(|fields| fields.get(key).map(text));
    found.ok_or_else(|| invalid(Aws, format!("Could not find a value associated with JSONKey {key} in SecretString")))
}

fn fields_of(json: &str) -> Result<Members, AwsError> {
    serde_json::from_str(json).map_err(|_| invalid(Aws, "The secret's value or its template isn't a JSON object."))
}

/// A secret's value with more fields.
fn merge(keys: &Keys<'_>, argument: &Value) -> Result<String, AwsError> {
    let mut fields = fields_of(&keys.secret(&text(&argument["id"]), "", "")?)?;
    fields.extend(argument["fields"].as_object().cloned().unwrap_or_default());
    Ok(Value::from(fields).to_string())
}

/// The value for a `GenerateSecretString`.
fn generate(keys: &Keys<'_>, wanted: &Value) -> Result<String, AwsError> {
    let request =
        serde_json::from_value(wanted.clone()).map_err(|_| invalid(Aws, "GenerateSecretString is malformed."))?;
    let password = drydock_model::requests::passwords::generate(&request, &|| keys.random())
        .map_err(|error| invalid(error.origin, error.message))?;
    let Some(key) = wanted["GenerateStringKey"].as_str() else { return Ok(password) };
    let mut fields = fields_of(wanted["SecretStringTemplate"].as_str().unwrap_or_default())?;
    fields.insert(key.to_owned(), password.into());
    Ok(Value::from(fields).to_string())
}
