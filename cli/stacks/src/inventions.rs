//! Tells the user and the cluster's checks what a deployment has invented.

use std::collections::BTreeSet;

use drydock_client::failure::Failure;
use drydock_client::output::Room;
use drydock_explain::findings::{SERVICE, printable};
use drydock_explain::short::times;
use drydock_proto::control::{Doubt, DoubtfulResource, FindingResource, ProjectFacts, Verdict};
use drydock_stand_ins::Invention;

use super::Site;

/// The type of a finding's resource if only an expression in it was replaced.
pub(crate) const REPAIRED: &str = "Block";
/// Further names are only counted, unless the output is wide.
const NAMES_SHOWN: usize = 6;

/// The facts of all stacks that were deployed, and a few lines about them.
///
/// # Errors
/// The ledger can't be read.
pub async fn conclude(site: &Site) -> Result<(ProjectFacts, Vec<String>), Failure> {
    let inventions = site.surroundings().await?.inventions().await;
    let mut facts = site.facts.take();
    let stand_ins = inventions.iter().filter(|invention| !invention.ids.is_empty()).map(|invention| DoubtfulResource {
        ids: invention.ids.clone(),
        doubt: Doubt::StandIn.into(),
        source: invention.source.clone(),
        respects: Vec::new(),
    });
    facts.doubts.extend(stand_ins);
    let lines = lines(&inventions, &facts, site.context.screen.room() == Room::Wide);
    Ok((facts, lines))
}

/// Keeps a check from passing the little that a failed deployment has left, even if it isn't known which services are missing.
pub fn note_failure(site: &Site) {
    let absent = &mut site.facts.borrow_mut().absent_services;
    if absent.is_empty() {
        let name = format!("of the stack {}", site.project);
        let resource_type = SERVICE.to_owned();
        absent.push(FindingResource { resource_type, id: name.clone(), name, ..FindingResource::default() });
    }
}

fn counted(count: usize, noun: &str) -> String {
    times(u32::try_from(count).unwrap_or(u32::MAX), noun)
}

fn listed(names: &[&str], is_wide: bool) -> String {
    match names.len().checked_sub(NAMES_SHOWN).filter(|rest| *rest > 0 && !is_wide) {
        Some(rest) => format!("{} and {rest} more", names[..NAMES_SHOWN].join(", ")),
        None => names.join(", "),
    }
}

fn lines(inventions: &[Invention], facts: &ProjectFacts, is_wide: bool) -> Vec<String> {
    let mut lines = Vec::new();
    // The guesses come first, because a wrong one changes what is deployed.
    let (guesses, others): (Vec<&Invention>, Vec<&Invention>) =
        inventions.iter().partition(|invention| invention.is_guess);
    let assignment = |invention: &&Invention| format!("{} = {:.60}", invention.source, invention.value.to_string());
    let guessed: Vec<String> = guesses.iter().map(assignment).collect();
    if !guessed.is_empty() {
        let guessed: Vec<&str> = guessed.iter().map(String::as_str).collect();
        lines.push(format!("Guessed {}: {}.", counted(guessed.len(), "value"), listed(&guessed, is_wide)));
    }
    let sources = Vec::from_iter(others.iter().map(|invention| invention.source.as_str()).collect::<BTreeSet<_>>());
    if !sources.is_empty() {
        lines.push(format!("Invented {}: {}.", counted(sources.len(), "stand-in"), listed(&sources, is_wide)));
    }
    if !lines.is_empty() {
        let more = if is_wide { "" } else { " --wide lists them all." };
        lines.push(format!("`values` in drydock.yaml sets any of these.{more}"));
    }
    let unchecked = facts.findings.iter().filter(|finding| finding.verdict() == Verdict::NotChecked);
    let resources = unchecked.flat_map(|finding| finding.resource.iter().chain(&finding.affected));
    let resources = resources.filter(|resource| resource.resource_type != REPAIRED);
    let addresses = Vec::from_iter(resources.map(|resource| resource.logical_id.as_str()).collect::<BTreeSet<_>>());
    if !addresses.is_empty() {
        lines.push(format!("Deployed {}: {}.", counted(addresses.len(), "placeholder"), listed(&addresses, is_wide)));
    }
    lines.iter().map(|line| printable(line)).collect()
}

/// The error for the services that are only placeholders, with their causes.
#[must_use]
pub fn absence(facts: &ProjectFacts) -> Option<String> {
    let is_absent = |id: &str| facts.absent_services.iter().any(|service| service.logical_id == id);
    let causes = facts.findings.iter().filter_map(|finding| {
        let resource = finding.resource.as_ref().filter(|resource| is_absent(&resource.logical_id))?;
        Some(printable(&format!("  {}:{}: {}", resource.file, resource.line, finding.cause)))
    });
    let causes: Vec<String> = causes.collect();
    let count = facts.absent_services.len();
    (count > 0).then(|| format!("{} couldn't be created:\n{}", counted(count, "service"), causes.join("\n")))
}

#[cfg(test)]
mod tests {
    use drydock_proto::control::Finding;
    use serde_json::json;

    use super::*;

    fn invention(source: &str, is_guess: bool) -> Invention {
        Invention { source: source.to_owned(), value: json!(false), ids: Vec::new(), is_guess }
    }

    #[test]
    fn a_long_list_is_cut_unless_the_output_is_wide() {
        let mut all: Vec<_> = "abcdefgh".chars().map(|name| invention(&format!("var.{name}"), false)).collect();
        all.push(invention("var.on", true));
        let expected = [
            "Guessed 1 value: var.on = false.",
            "Invented 8 stand-ins: var.a, var.b, var.c, var.d, var.e, var.f and 2 more.",
            "`values` in drydock.yaml sets any of these. --wide lists them all.",
        ];
        assert_eq!(lines(&all, &ProjectFacts::default(), false), expected);
        assert!(lines(&all, &ProjectFacts::default(), true)[1].ends_with("var.g, var.h."));
        assert!(lines(&[], &ProjectFacts::default(), false).is_empty());
    }

    #[test]
    fn a_service_that_is_a_placeholder_is_an_error_with_its_place() {
        let service = FindingResource {
            logical_id: "aws_ecs_service.web".into(),
            file: "ecs.tf".into(),
            line: 7,
            ..Default::default()
        };
        let finding = Finding {
            resource: Some(service.clone()),
            cause: "No.".into(),
            verdict: Verdict::NotChecked.into(),
            ..Default::default()
        };
        let mut facts = ProjectFacts { findings: vec![finding], ..ProjectFacts::default() };
        assert_eq!(lines(&[], &facts, false), ["Deployed 1 placeholder: aws_ecs_service.web."]);
        assert_eq!(absence(&facts), None);
        facts.absent_services.push(service);
        assert_eq!(absence(&facts).as_deref(), Some("1 service couldn't be created:\n  ecs.tf:7: No."));
    }
}
