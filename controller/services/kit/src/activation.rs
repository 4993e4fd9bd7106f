//! How a service takes part in `drydock automation`. A resource that an earlier release only recorded must not start to act because of
//! an upgrade, so it waits until the user activates it.

use crate::{Apply, Scope, State};

/// The consequence that explanations give for a resource that waits.
pub const WAITS: &str = "an earlier release stored it, and it does nothing until `drydock automation activate`";

/// A kind of resources that act by themselves.
pub struct Activatable {
    /// The kind's name for people, such as `pipeline`. Log entries carry this name, so it can never change.
    pub kind: &'static str,
    /// The resources of a region, both active and waiting, in a stable order.
    pub list: fn(&State, &Scope) -> Vec<Automation>,
    /// Activates the resource with this [`Automation::key`] in the entry's region. Returns `false`, and changes nothing, if the key
    /// isn't that of a waiting resource. Entries before [`crate::SCHEMA_KEPT_DATA`] never call this function.
    pub activate: fn(&mut Apply<'_>, &str) -> bool,
}

/// One resource in the list of `drydock automation`.
pub struct Automation {
    /// Identifies the resource for [`Activatable::activate`].
    pub key: String,
    /// The name for people.
    pub name: String,
    /// A few words about the resource's effect.
    pub summary: String,
    /// Whether the resource acts.
    pub is_active: bool,
    /// The resource's latest failure, or the reason why it can't act.
    pub problem: Option<String>,
}
