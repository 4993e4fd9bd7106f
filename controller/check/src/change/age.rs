//! Tells the findings that a change brings from those that the earlier version has too.

use std::collections::BTreeSet;

use crate::{Finding, FindingResource, Verdict, is_failure};

/// Generated ids differ between two deployments, so a resource counts by its declaration if it has one.
fn identity(resource: &FindingResource) -> (&str, &str) {
    match resource.logical_id.as_str() {
        "" if resource.name.is_empty() => (&resource.resource_type, &resource.id),
        "" => (&resource.resource_type, &resource.name),
        logical_id => (&resource.stack, logical_id),
    }
}

/// A mistake that reaches a further resource is new for that resource.
fn covers(old: &Finding, new: &Finding) -> bool {
    let affected: BTreeSet<_> = old.affected.iter().map(identity).collect();
    (&old.name, old.verdict(), old.consequence()) == (&new.name, new.verdict(), new.consequence())
        && old.resource.as_ref().map(identity) == new.resource.as_ref().map(identity)
        && old.cause == new.cause
        && new.affected.iter().all(|resource| affected.contains(&identity(resource)))
}

/// Marks the failures and hints that `earlier` has too. Returns how many of its failures are gone.
pub fn mark_preexisting(findings: &mut [Finding], earlier: &[Finding]) -> u32 {
    let remains = |old: &Finding| {
        let subject = old.resource.as_ref().map(identity);
        findings.iter().any(|new| new.name == old.name && new.resource.as_ref().map(identity) == subject)
    };
    let resolved = earlier.iter().filter(|old| is_failure(old) && !remains(old)).count();
    for finding in findings.iter_mut().filter(|finding| finding.verdict() != Verdict::NotChecked) {
        finding.preexisting = earlier.iter().any(|old| covers(old, finding));
    }
    u32::try_from(resolved).unwrap_or(u32::MAX)
}
