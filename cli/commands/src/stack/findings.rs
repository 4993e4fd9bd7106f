//! The findings with which `stack deploy` ends.

use std::convert::Infallible;
use std::time::Duration;

use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::findings::painted;
use drydock_client::output::{print, secrets};
use drydock_explain::findings::{Detail, counts, lines};
use drydock_proto::control::{CheckRequest, Finding, Verdict};
use drydock_stacks::templates::source::Wanted;

use crate::findings::Gate;

/// The time between two looks at a stack that is being deployed.
const LOOK_EVERY: Duration = Duration::from_secs(1);

fn id(finding: &Finding) -> (&str, Option<&str>) {
    (&finding.name, finding.resource.as_ref().map(|resource| resource.id.as_str()))
}

async fn ask(stack: &Wanted, gate: &Gate, allow_stale: bool) -> Result<Vec<Finding>, Failure> {
    let client = &stack.context.client;
    // Another region may have a stack of the same name.
    let Some(described) = super::find(&stack.context, &stack.name).await? else { return Ok(Vec::new()) };
    let id = described["StackId"].as_str().unwrap_or(&stack.name).to_owned();
    let request = CheckRequest { stack: id, allow_stale, dismissals: gate.dismiss.clone(), ..CheckRequest::default() };
    let mut findings = drydock_client::findings::ask(client, request).await?.findings;
    // The command's own error says that.
    findings.retain(|finding| finding.name != "stack-failed");
    for resource in findings.iter_mut().flat_map(|finding| finding.resource.iter_mut().chain(&mut finding.affected)) {
        if resource.stack == stack.name {
            resource.file.clone_from(&stack.file);
        }
    }
    Ok(findings)
}

/// Keeps the latest failures during a deployment, because a rollback removes their resources. Predictions about AWS aren't kept,
/// because the stack is still incomplete. A failure is named at once, because a service that can't start keeps its stack waiting for hours.
pub(super) async fn watch(stack: &Wanted, gate: &Gate, failures: &mut Vec<Finding>) -> Infallible {
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        // The check at the end reports any error.
        let Ok(mut findings) = ask(stack, gate, true).await else { continue };
        findings.retain(|finding| finding.verdict() == Verdict::FailingHere);
        for finding in findings.iter().filter(|finding| failures.iter().all(|known| id(known) != id(finding))) {
            let mut shown = finding.clone();
            secrets::mask().hide_in_finding(&mut shown);
            stack.context.screen.note(&lines(&[shown], Detail::Brief).join("\n"));
        }
        if !findings.is_empty() {
            *failures = findings;
        }
    }
}

/// Prints the findings of the stacks, together with the `earlier` failures of a stack that was rolled back.
pub(super) async fn conclude(
    context: &Context,
    stacks: &[Wanted],
    gate: &Gate,
    mut earlier: Vec<Finding>,
) -> Result<(), Failure> {
    let mut findings: Vec<Finding> = Vec::new();
    for stack in stacks {
        match ask(stack, gate, false).await {
            Ok(mut found) => {
                found.retain(|finding| {
                    !findings.iter().any(|known| known.cause == finding.cause && id(known) == id(finding))
                });
                findings.append(&mut found);
            }
            Err(failure) if gate.fail_on_findings => return Err(failure),
            Err(failure) => context.screen.note(&format!("note: the stack {} wasn't checked: {failure}", stack.name)),
        }
    }
    earlier.retain(|failure| findings.iter().all(|finding| id(finding) != id(failure)));
    findings.append(&mut earlier);
    let mask = secrets::mask();
    findings.iter_mut().for_each(|finding| mask.hide_in_finding(finding));
    let mut text = lines(&findings, Detail::Brief);
    if !text.is_empty() {
        text.insert(0, String::new());
        text.extend([String::new(), format!("Findings: {}.", counts(&findings))]);
        if context.screen.is_for_people() {
            return gate.admit(&findings).and(print(&painted(&text, &context.screen)));
        }
        context.screen.note(&text.join("\n"));
    }
    gate.admit(&findings)
}
