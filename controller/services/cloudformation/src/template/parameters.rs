//! Gives a template's parameters their values, and checks their constraints.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{entries, items, text};
use drydock_kit::table::Members;
use drydock_model::query::pattern::Pattern;
use serde_json::{Value, json};

use super::Problem;
use crate::deferred;
use crate::keys::Keys;
use crate::placeholder;

const VALUE_BYTES_MAX: usize = 4_096;
const FROM_STORE: &str = "AWS::SSM::Parameter::Value<";

/// The values for `Ref`, and the list that describes the stack. NoEcho values are sealed in both.
pub(super) fn bind(
    declared: &Value,
    given: &[Value],
    previous: &[Value],
    keys: &Keys<'_>,
) -> Result<(Members, Vec<Value>), Problem> {
    let unknown: Vec<String> =
        given.iter().map(|one| text(&one["ParameterKey"])).filter(|name| declared.get(name).is_none()).collect();
    if !unknown.is_empty() {
        return Err(Problem::new(Aws, format!("Parameters: [{}] do not exist in the template", unknown.join(", "))));
    }
    let (mut values, mut listed, mut missing) = (Members::new(), Vec::new(), Vec::new());
    for (name, declaration) in entries(declared) {
        let [given, previous] =
            [given, previous].map(|all| all.iter().rfind(|one| one["ParameterKey"] == **name).unwrap_or(&Value::Null));
        let value = match given["UsePreviousValue"] == true {
            true if previous.is_null() => {
                let why = format!(
                    "Invalid input for parameter key {name}. Cannot specify usePreviousValue as true for a parameter key not in the previous template"
                );
                return Err(Problem::new(Aws, why));
            }
            true => &previous["ParameterValue"],
            false => given.get("ParameterValue").unwrap_or(&declaration["Default"]),
        };
        if value.is_null() {
            missing.push(name.as_str());
            continue;
        }
        let (value, entry) =
            one(name, declaration, &text(value), keys).map_err(|problem| problem.within(name).within("Parameters"))?;
        values.insert(name.clone(), value);
        listed.push(entry);
    }
    if missing.is_empty() {
        Ok((values, listed))
    } else {
        Err(Problem::new(Aws, format!("Parameters: [{}] must have values", missing.join(", "))))
    }
}

/// Whether a parameter is declared with `NoEcho`.
#[must_use]
pub fn is_hidden(declaration: &Value) -> bool {
    text(&declaration["NoEcho"]).eq_ignore_ascii_case("true")
}

/// Whether a deployment can leave the parameter out. Some defaults are only a prompt, which breaks the parameter's own constraints.
pub(crate) fn has_usable_default(declaration: &Value) -> bool {
    let kind = text(&declaration["Type"]);
    let default = text(&declaration["Default"]);
    let values = if kind.contains("List") { split(&default) } else { vec![default.clone()] };
    let is_absent = declaration["Default"].is_null() || (default.is_empty() && kind.contains("AWS::"));
    !is_absent && violation(declaration, &default, &values).is_none()
}

fn split(whole: &str) -> Vec<String> {
    whole.split(',').map(|item| item.trim().to_owned()).collect()
}

fn one(name: &str, declaration: &Value, given: &str, keys: &Keys<'_>) -> Result<(Value, Value), Problem> {
    let (kind, plain) = (text(&declaration["Type"]), deferred::unseal(keys, given)?);
    let (is_list, is_from_store) = (kind.contains("List"), kind.starts_with(FROM_STORE));
    let is_unknown = |value: &str| keys.is_dry() && placeholder::is_placeholder(value);
    let checked = if is_list && !is_from_store { split(&plain) } else { vec![plain.clone()] };
    if let Some(why) = violation(declaration, &plain, &checked).filter(|_| !is_unknown(&plain)) {
        let own = declaration["ConstraintDescription"]
            .as_str()
            .map(|own| format!("Parameter {name} failed to satisfy constraint: {own}"));
        return Err(Problem::new(Aws, own.unwrap_or_else(|| format!("Parameter '{name}' {why}"))));
    }
    let hide = |value: &str| {
        if (is_hidden(declaration) || deferred::is_sealed(given)) && !is_unknown(value) {
            deferred::seal(keys, value)
        } else {
            Ok(value.to_owned())
        }
    };
    let mut entry = json!({ "ParameterKey": name, "ParameterValue": hide(&plain)? });
    let value = if is_from_store { deferred::plain_parameter(keys, &plain)? } else { plain };
    if is_from_store {
        entry["ResolvedValue"] = hide(&value)?.into();
    }
    Ok((
        if is_list && !(is_unknown(&value) && placeholder::is_bare(&value)) {
            split(&value).iter().map(|item| hide(item)).collect::<Result<_, _>>()?
        } else {
            hide(&value)?.into()
        },
        entry,
    ))
}

/// The constraint that a value breaks.
fn violation(declaration: &Value, whole: &str, values: &[String]) -> Option<String> {
    let number = |text: &str| text.trim().parse::<serde_json::Number>().ok()?.as_f64();
    let bound = |name: &str| number(&text(&declaration[name]));
    // A pattern that needs backtracking isn't checked.
    let pattern = declaration["AllowedPattern"].as_str().and_then(|source| Pattern::new(source).ok());
    let allowed: Vec<String> = items(&declaration["AllowedValues"]).iter().map(text).collect();
    let is_numeric = matches!(declaration["Type"].as_str(), Some("Number" | "List<Number>"));
    let check = |value: &String| {
        let (amount, length) =
            (number(value).filter(|_| is_numeric), number(&value.chars().count().to_string()).filter(|_| !is_numeric));
        let limits = [
            ("MinValue", amount, "must be a number not less than", ""),
            ("MaxValue", amount, "must be a number not greater than", ""),
            ("MinLength", length, "must contain at least", " characters"),
            ("MaxLength", length, "must contain at most", " characters"),
        ];
        let broken = limits.into_iter().find(|(name, actual, ..)| {
            actual
                .zip(bound(name))
                .is_some_and(|(actual, bound)| if name.starts_with("Min") { actual < bound } else { actual > bound })
        });
        match &pattern {
            _ if is_numeric && amount.is_none() => Some("must be a number.".to_owned()),
            _ if !allowed.is_empty() && !allowed.contains(value) => Some("must be one of AllowedValues".to_owned()),
            Some(pattern) if !pattern.matches(value) => Some(format!("must match pattern {}", pattern.source())),
            _ => broken.map(|(name, _, start, unit)| format!("{start} {}{unit}", text(&declaration[name]))),
        }
    };
    if whole.len() > VALUE_BYTES_MAX {
        Some(format!("must have at most {VALUE_BYTES_MAX} bytes"))
    } else {
        values.iter().find_map(check)
    }
}
