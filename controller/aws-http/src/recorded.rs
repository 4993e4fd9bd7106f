//! The operations that tables declare, which have no types: their names in metrics, and the header that marks recorded resources.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use drydock_services::ALL;

/// Says in each answer that nothing comes of it.
pub const HEADER: &str = "x-drydock-recorded";

/// The name in metrics of each operation, by its package and AWS's name.
static NAMES: LazyLock<BTreeMap<&'static str, BTreeMap<&'static str, String>>> = LazyLock::new(|| {
    let names = |table: &drydock_kit::table::Table| {
        table.public_operations().map(|one| (one.name, format!("{}:{}", table.name, one.name))).collect()
    };
    ALL.tables().map(|table| (table.name, names(table))).collect()
});

/// An operation's name in metrics, or `None` if no table offers the operation to clients.
pub(crate) fn name_of(package: &str, operation: &str) -> Option<&'static str> {
    NAMES.get(package)?.get(operation).map(String::as_str)
}
