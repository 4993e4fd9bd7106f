//! Holds the requests that services compose to AWS's model.
//!
//! An operation ignores unknown fields, as on AWS, and many callers ignore a refusal. A misspelling in an internal call would therefore
//! go unnoticed. With [`AUDITOR`] in the registry, it fails the test that makes the call.

use drydock_proto::Tabled;
use drydock_proto::generated::Slot;
use serde_json::Value;

use crate::table::Audience;
use crate::{Registry, SCHEMA_CALLS, Service, State};

/// Turns the audit on. Only the registries of tests list this service.
pub static AUDITOR: Service = Service::new(&[], &[], |_| SCHEMA_CALLS);

/// A package, and the empty request of an operation by its name.
type CorePackage = (&'static str, fn(&str) -> Option<Box<dyn Tabled>>);

macro_rules! core_package {
    (
        $package:ident, $path:literal, $label:literal;
        $($group:ident { $($function:ident: $name:ident($request:ident) -> $response:ident,)* })*
    ) => {
        (stringify!($package), |operation| match operation {
            $($(stringify!($name) => Some(Box::<drydock_proto::$package::$request>::default()),)*)*
            _ => None,
        })
    };
}

/// The packages whose operations have commands of their own, and aren't in any registry.
const CORE: [CorePackage; 4] = [
    drydock_proto::ecs_operations!(core_package!),
    drydock_proto::logs_operations!(core_package!),
    drydock_proto::secretsmanager_operations!(core_package!),
    drydock_proto::ssm_operations!(core_package!),
];

/// The fields of a request that its operation lacks, as paths such as `Targets.Name`. `None` if there is no such operation.
#[must_use]
pub fn unknown_fields(registry: &Registry, package: &str, operation: &str, request: &Value) -> Option<Vec<String>> {
    if let Some(declared) = registry.table(package).and_then(|table| table.operation(operation)) {
        // AWS has no model of Drydock's own operations.
        if declared.audience != Audience::Aws {
            return Some(Vec::new());
        }
        let mut paths = registry.model(package)?.unknown_fields(operation, request);
        paths.retain(|path| declared.extras.iter().all(|(extra, _)| extra != path));
        return Some(paths);
    }
    let mut message: Box<dyn Tabled> = match registry.rpcs().find(|rpc| rpc.package == package && rpc.name == operation)
    {
        Some(rpc) => (rpc.request)(),
        None => CORE.iter().find(|(name, _)| *name == package).and_then(|(_, empty)| empty(operation))?,
    };
    Some(unknown_in(message.as_blank().0, request))
}

fn unknown_in(slot: Slot<'_>, value: &Value) -> Vec<String> {
    match (slot, value) {
        (Slot::Structure(shape), Value::Object(fields)) => {
            let mut paths = Vec::new();
            for (name, field) in fields.iter().filter(|(_, field)| !field.is_null()) {
                match shape.table().names.iter().position(|known| known == name) {
                    Some(at) => paths.extend(
                        unknown_in(shape.member_mut(at).slot(), field).iter().map(|path| format!("{name}.{path}")),
                    ),
                    None => paths.push(name.clone()),
                }
            }
            paths
        }
        (Slot::List(list), Value::Array(items)) => {
            items.iter().flat_map(|item| unknown_in(list.add().slot(), item)).collect()
        }
        (Slot::Map(map), Value::Object(entries)) => {
            entries.iter().flat_map(|(key, entry)| unknown_in(map.add(key.clone()).slot(), entry)).collect()
        }
        (Slot::Optional(optional), _) => unknown_in(optional.fill().slot(), value),
        (Slot::Bare(inner, _), _) => unknown_in(inner.slot(), value),
        _ => Vec::new(),
    }
}

/// Audits a request in JSON. `of_user` has what a user has written, such as a template's properties, whose fields a service may pass on.
///
/// # Panics
/// The registry lists [`AUDITOR`], and the operation or one of the service's own fields is unknown.
pub fn check(state: &State, package: &str, operation: &str, request: &dyn std::fmt::Display, of_user: &[&Value]) {
    let registry = Registry::of(state);
    if !registry.0.iter().any(|service| std::ptr::eq(*service, &raw const AUDITOR)) {
        return;
    }
    let request = request.to_string().parse::<Value>().ok();
    let Some(mut paths) = request.and_then(|request| unknown_fields(registry, package, operation, &request)) else {
        // The tests of one service leave out the others, or play them with tables that have no model.
        let is_listed = registry.model(package).is_some() || registry.rpcs().any(|rpc| rpc.package == package);
        assert!(!is_listed, "A service calls {package}:{operation}, which doesn't exist.");
        return;
    };
    paths.retain(|path| !of_user.iter().any(|written| has_field(written, path.rsplit('.').next().unwrap_or(path))));
    assert!(paths.is_empty(), "A service calls {package}:{operation} with fields that AWS's model lacks: {paths:?}");
}

/// Templates and APIs spell the same field with different capitals.
fn has_field(value: &Value, name: &str) -> bool {
    match value {
        Value::Object(fields) => {
            fields.iter().any(|(key, field)| key.eq_ignore_ascii_case(name) || has_field(field, name))
        }
        Value::Array(items) => items.iter().any(|item| has_field(item, name)),
        _ => false,
    }
}
