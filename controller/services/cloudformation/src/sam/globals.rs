//! The section `Globals`, which holds default properties for each serverless type.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{entries, items, text};
use serde_json::Value;

use super::expansion::Source;
use super::tables;
use super::values::{is_function, require};
use crate::template::Problem;

pub(super) fn check(globals: &Value) -> Result<(), Problem> {
    let invalid = |why: String| Problem::new(Aws, format!("'Globals' section is invalid. {why}"));
    if !globals.is_object() && !globals.is_null() {
        return Err(invalid("It must be a non-empty dictionary".to_owned()).within("Globals"));
    }
    for (section, properties) in entries(globals) {
        let at = |problem: Problem| problem.within(section).within("Globals");
        let supported =
            tables::globals(section).ok_or_else(|| at(invalid(format!("'{section}' is not supported."))))?;
        if !properties.is_object() {
            return Err(at(invalid(format!("Value of {section} must be a dictionary"))));
        }
        if let Some((name, _)) =
            entries(properties).find(|(name, _)| !items(&supported).contains(&name.as_str().into()))
        {
            let why = format!(
                "'{name}' is not a supported property of '{section}'. Must be one of the following values - {supported}"
            );
            return Err(at(invalid(why).within(name)));
        }
    }
    Ok(())
}

pub(super) fn merge_into(source: &mut Source, section: &Value) -> Result<(), Problem> {
    let ignored = &source.attributes["IgnoreGlobals"];
    let Some(mut defaults) = section.as_object().filter(|_| ignored != "*").cloned() else { return Ok(()) };
    require(ignored.is_array() || ignored.is_null(), Aws, "'IgnoreGlobals' must be '*' or a list of properties.")?;
    for name in items(ignored).iter().map(text) {
        require(
            defaults.remove(&name).is_some(),
            Aws,
            &format!("'IgnoreGlobals' names '{name}', which isn't in Globals."),
        )?;
    }
    // Other lists are joined, but a function has only one architecture.
    if source.properties.get("Architectures").is_some() {
        defaults.remove("Architectures");
    }
    source.properties = match source.properties.take() {
        Value::Null => defaults.into(),
        own => merged(defaults.into(), own),
    };
    Ok(())
}

fn merged(default: Value, own: Value) -> Value {
    if is_function(&default) || is_function(&own) {
        return own;
    }
    match (default, own) {
        (Value::Array(first), Value::Array(second)) => first.into_iter().chain(second).collect(),
        (Value::Object(mut fields), Value::Object(own_fields)) => {
            for (name, value) in own_fields {
                let field = fields.entry(name).or_insert(Value::Null);
                *field = merged(field.take(), value);
            }
            fields.into()
        }
        (_, own) => own,
    }
}
