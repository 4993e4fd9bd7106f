//! The one entrance to the services. A request from the AWS port, from gRPC, from a stack or from any other timer is held to AWS's model
//! here, before it is authorized and before it reaches the log. A handler can therefore rely on the types of its request.

mod apis;
mod bounds;
mod ecs;
mod rejection;
mod serialization;

pub use apis::apis;
use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::functions::Invocation;
pub use drydock_kit::table::Audience;
use drydock_kit::table::{Members, Operation};
use drydock_kit::{Actor, AwsError, Bounds, ExceptionName, Registry, refused};
pub use rejection::Rejection;
use serde_json::Value;

use crate::{Request, call};

/// The checks of one package.
struct Entrance<'a> {
    registry: &'a Registry,
    package: &'a str,
    /// Some of Drydock's own packages have no API for AWS's clients.
    is_of_aws: bool,
    invalid: ExceptionName,
    bounds: &'static [Bounds],
}

/// Reads a request from AWS's JSON. Fields that the operation doesn't have are dropped, as on AWS.
///
/// # Errors
/// The audience has no such operation, or the document doesn't fit the model.
pub fn read(
    registry: &Registry,
    audience: Audience,
    package: &str,
    operation: &str,
    document: &[u8],
) -> Result<Request, Rejection> {
    let entrance = Entrance::to(registry, package);
    if audience == Audience::Aws && !entrance.is_of_aws {
        return Err(entrance.unknown(operation).into());
    }
    if let Some(declaration) = registry.table(package).and_then(|table| table.operation(operation)) {
        return entrance.read_for_table(audience, declaration, document);
    }
    // The two rpcs of tables would carry any request past this check.
    let request = Request::named(registry, package, operation).filter(|request| request.of_table().is_none());
    let request = request.ok_or_else(|| entrance.unknown(operation))?;
    let request = match request.with_json(document) {
        Ok(request) => request,
        Err(error) => {
            if package == "ecs" {
                if let Some(corrected) = ecs::correct_spellings(operation, &error, document) {
                    return read(registry, audience, package, operation, corrected.as_bytes());
                }
                if let Some(refusal) = ecs::refusal(operation, &error, document) {
                    return Err(refusal.into());
                }
            }
            return Err(Rejection::malformed(&error, entrance.invalid));
        }
    };
    if audience == Audience::Aws {
        ecs::check(&request)?;
    }
    entrance.check_bounds(document)?;
    Ok(request)
}

/// Checks the request of a gRPC client. For a table's request, it returns a replacement that has only the model's fields.
///
/// # Errors
/// See [`read`].
pub fn admit(registry: &Registry, request: &Request) -> Result<Option<Request>, AwsError> {
    let (package, operation) = request.name();
    let entrance = Entrance::to(registry, package);
    if let Some([.., json]) = request.of_table() {
        let declaration = entrance.registry.table(package).and_then(|table| table.operation(operation));
        let has_right_rpc = |known: &&Operation| known.does.is_write() == request.is_write();
        let declaration = declaration.filter(has_right_rpc).ok_or_else(|| entrance.unknown(operation))?;
        return Ok(Some(entrance.read_for_table(Audience::Grpc, declaration, json.as_bytes())?));
    }
    // Protobuf has checked the types, but admits any number for an enum. ECS has its own words for those, and no bounds.
    if package != "ecs" {
        let document = serde_json::to_vec(&request.as_any());
        entrance.check_bounds(&document.map_err(|error| AwsError::new(Gap, entrance.invalid, error.to_string()))?)?;
    }
    Ok(None)
}

/// Reads the request of a timer's call.
///
/// # Errors
/// See [`read`]; or the operation is a read.
pub fn read_call(
    registry: &Registry,
    actor: Option<&Actor>,
    package: &str,
    operation: &str,
    fields: &Value,
) -> Result<Request, AwsError> {
    let audience = if actor.is_none_or(|actor| actor.composes_request) { Audience::Controllers } else { Audience::Aws };
    let document = match Invocation::of(package, operation, fields) {
        Some(invocation) => invocation.request().to_string(),
        None => fields.to_string(),
    };
    let request = read(registry, audience, package, operation, document.as_bytes())?;
    if request.is_write() {
        Ok(request)
    } else {
        Err(AwsError::client(Gap, "A timer can only call a write operation."))
    }
}

impl<'a> Entrance<'a> {
    fn to(registry: &'a Registry, package: &'a str) -> Self {
        let api = apis(registry).find(|api| api.package == package);
        let invalid = api.map_or(ExceptionName::Validation, |api| api.invalid);
        Self { registry, package, is_of_aws: api.is_some(), invalid, bounds: api.map_or(&[], |api| api.bounds) }
    }

    fn unknown(&self, operation: &str) -> AwsError {
        let message = format!("The {:.128} service has no operation named {operation:.128}.", self.package);
        refused(Gap, "UnknownOperationException", message)
    }

    fn check_bounds(&self, document: &[u8]) -> Result<(), AwsError> {
        bounds::wrong(document, self.bounds).map_or(Ok(()), |text| Err(AwsError::new(Aws, self.invalid, text)))
    }

    fn read_for_table(&self, audience: Audience, operation: &Operation, document: &[u8]) -> Result<Request, Rejection> {
        let unknown = || self.unknown(operation.name);
        if audience < operation.audience {
            return Err(unknown().into());
        }
        let mut fields = match operation.audience {
            Audience::Aws => {
                let model = self.registry.model(self.package).ok_or_else(unknown)?;
                model.held(operation.name, document).map_err(|misfit| Rejection::misfit(misfit, self.invalid))?
            }
            Audience::Grpc => Members::new().into(),
            Audience::Controllers => parse(document)?.into(),
        };
        if audience > Audience::Aws && !operation.extras.is_empty() {
            let mut sent = parse(document)?;
            for (name, has_type) in operation.extras {
                match sent.remove(*name) {
                    None | Some(Value::Null) => {}
                    Some(value) if has_type(&value) => fields[name] = value,
                    Some(_) => {
                        return Err(
                            refused(Gap, "SerializationException", format!("{name} has the wrong type.")).into()
                        );
                    }
                }
            }
        }
        Ok(call::of_table(self.registry, self.package, operation.name, &fields).ok_or_else(unknown)?)
    }
}

fn parse(document: &[u8]) -> Result<Members, AwsError> {
    serde_json::from_slice(document).map_err(|error| refused(Gap, "SerializationException", error.to_string()))
}
