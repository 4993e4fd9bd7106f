//! Holds the requests that a scenario has for other services to AWS's models.

use drydock_model::reasons::Misreading;
use serde_json::Value;

use super::Fault;

/// Holds a request of a scenario to AWS's model. Unlike AWS, a scenario refuses a field that the operation doesn't have.
pub(crate) fn checked(service: &str, operation: &str, request: &Value, path: &str) -> Result<Value, Fault> {
    let wire = drydock_simulator::machine::SERVICES.wires().find(|(package, _)| *package == service);
    let model = wire
        .and_then(|(_, wire)| drydock_protocols::Model::read(wire).ok())
        .ok_or_else(|| Fault::at(path, format!("there is no service {service}")))?;
    let held = model
        .held(operation, request.to_string().as_bytes())
        .map_err(|misfit| Fault::at(format!("{path}.{}", misfit.path), in_plain_words(&misfit.text)))?;
    dropped_field(request, &held)
        .map_or(Ok(held), |name| Err(Fault::at(path, format!("{operation} has no field {name}"))))
}

/// Replaces serde's message about a value of the wrong type, which names Rust's types.
fn in_plain_words(message: &str) -> String {
    let Some(Misreading::WrongType { expected, .. }) = Misreading::of(message) else { return message.to_owned() };
    match expected {
        "f32" | "f64" => "expected a number, without a unit or quotes".to_owned(),
        "i32" | "i64" => "expected a whole number, without a unit or quotes".to_owned(),
        "a boolean" => "expected true or false".to_owned(),
        name => format!("expected {name}"),
    }
}

fn dropped_field<'a>(given: &'a Value, held: &Value) -> Option<&'a str> {
    match given {
        Value::Object(fields) => fields
            .iter()
            .find_map(|(name, field)| held.get(name).map_or(Some(&**name), |kept| dropped_field(field, kept))),
        Value::Array(items) => items.iter().enumerate().find_map(|(at, item)| dropped_field(item, &held[at])),
        _ => None,
    }
}
