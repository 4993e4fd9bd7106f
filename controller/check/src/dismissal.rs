//! Matches users' dismissals with findings.

use drydock_explain::nearest::nearest;
use drydock_kit::shards::{LOSS, LOSS_FINDING};
use drydock_proto::control::{Dismissal, Finding, ServiceProblem};

/// The length of the longest ARN. A dismissal with a longer resource is refused.
const RESOURCE_BYTES_MAX: usize = 2_048;

/// Checks a new dismissal. Its resource doesn't have to exist yet.
///
/// # Errors
/// A sentence that says what is wrong.
pub fn validate(dismissal: &Dismissal) -> Result<(), String> {
    let Dismissal { name, resource } = dismissal;
    if crate::rules().all(|rule| rule.name != name) {
        let advice = match nearest(name, crate::rules().map(|rule| rule.name)) {
            Some(meant) => format!("Did you mean {meant}?"),
            None => "`drydock check` prints the name before each finding's resource.".to_owned(),
        };
        return Err(format!("No kind of finding has the name {:?}. {advice}", format!("{name:.100}")));
    }
    if resource.is_empty() || resource.len() > RESOURCE_BYTES_MAX || resource.contains(char::is_control) {
        return Err(format!(
            "The resource must be a name, a logical id, an id or an ARN of at most {RESOURCE_BYTES_MAX} bytes."
        ));
    }
    Ok(())
}

/// Whether a dismissal names the finding and the resource that has to change.
#[must_use]
pub fn matches(dismissal: &Dismissal, finding: &Finding) -> bool {
    let Some(resource) = finding.resource.as_ref().filter(|_| finding.name == dismissal.name) else { return false };
    let wanted = dismissal.resource.as_str();
    let is_in_stack =
        !resource.stack.is_empty() && wanted.split_once('/') == Some((&resource.stack, &resource.logical_id));
    wanted == resource.name
        || wanted == resource.logical_id
        || is_in_stack
        || without_revision(wanted) == without_revision(&resource.id)
}

/// Turns the losses of records whose finding is dismissed into warnings. Unlike other faults, a loss can't be repaired.
pub fn accept_losses(problems: &mut [ServiceProblem], dismissals: &[Dismissal]) {
    for problem in problems.iter_mut().filter(|problem| problem.kind == LOSS) {
        let finding =
            Finding { name: LOSS_FINDING.to_owned(), resource: problem.resource.clone(), ..Finding::default() };
        problem.is_fault &= !dismissals.iter().any(|dismissal| matches(dismissal, &finding));
    }
}

/// Every deployment gives a task definition a new ARN.
fn without_revision(id: &str) -> &str {
    id.rsplit_once(':').map(|(family, _)| family).filter(|family| family.contains(":task-definition/")).unwrap_or(id)
}

/// Marks the dismissed findings, and ranks the list.
pub fn apply(dismissals: &[Dismissal], findings: &mut [Finding]) {
    for finding in findings.iter_mut() {
        finding.dismissed |= dismissals.iter().any(|dismissal| matches(dismissal, finding));
    }
    rank(findings);
}

/// Puts the most serious findings first, and the preexisting and dismissed findings last.
pub fn rank(findings: &mut [Finding]) {
    findings.sort_by_key(|finding| (finding.dismissed, finding.preexisting, finding.verdict()));
}
