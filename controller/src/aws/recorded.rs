//! Requests for services of which resources are only remembered: they have no types of their own, so that their documents are carried
//! as they are. Which operations there are is said by the tables of `drydock_state::services::recorded`.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use drydock_proto::recorded::{ReadResourceRequest, WriteResourceRequest};
use drydock_state::services::recorded::operations;
use serde_json::Value;

use crate::request::{Request, recorded};

/// Says in each answer that nothing comes of it.
pub(super) const HEADER: &str = "x-drydock-recorded";

/// Operations by name: what each is counted as, and whether it changes something.
type Operations = BTreeMap<&'static str, (String, bool)>;

/// Those of each service, by its package.
static NAMES: LazyLock<BTreeMap<&'static str, Operations>> = LazyLock::new(|| {
    let of = |package: &'static str| {
        let named = operations(package).map(|(name, is_write)| (name, (format!("{package}:{name}"), is_write)));
        (package, named.collect::<Operations>())
    };
    let all = drydock_proto::WIRES.iter().map(|(package, _)| of(package));
    all.filter(|(_, operations)| !operations.is_empty()).collect()
});

/// What an operation is counted as; `None` where there is no such one.
pub(super) fn name_of(package: &str, operation: &str) -> Option<&'static str> {
    NAMES.get(package)?.get(operation).map(|(name, _)| name.as_str())
}

/// A request of members that fit; `None` where there is no such operation.
pub(super) fn request(package: &str, operation: &str, members: &Value) -> Option<Request> {
    let (_, is_write) = NAMES.get(package)?.get(operation)?;
    let (service, operation, request) = (package.to_owned(), operation.to_owned(), members.to_string());
    Some(Request::Recorded(match is_write {
        true => recorded::Request::from(WriteResourceRequest { service, operation, request }),
        false => recorded::Request::from(ReadResourceRequest { service, operation, request }),
    }))
}
