//! Findings as cards: failures in their order of rank, and the other findings folded away.

use drydock_explain::findings::{SERVICE, counts, details, dismissal, is_failure, label, resources, subject};
use drydock_proto::control::{Finding, FindingResource, Verdict};
use drydock_state::query::component::{Category, Condition};
use maud::{Html, html};

use crate::address::{Address, Screen};
use crate::limits::{FINDINGS_MAX, FINDINGS_UNFOLDED_MAX};
use crate::parts::{Place, more_with_hint, shell_word};
use crate::trouble::Status;

/// The page that shows a resource, if there is one.
fn page(resource: &FindingResource, own_region: &str) -> Option<Address> {
    let category = match resource.resource_type.as_str() {
        SERVICE => return Some(Place::of(&resource.id, own_region).service_page(&resource.name)),
        "AWS::ECS::Cluster" => return Some(Address::of(Screen::Fleet)),
        "AWS::ElasticLoadBalancingV2::LoadBalancer" => Category::LoadBalancer,
        "AWS::RDS::DBInstance"
        | "AWS::RDS::DBCluster"
        | "AWS::ElastiCache::CacheCluster"
        | "AWS::ElastiCache::ReplicationGroup" => Category::Database,
        "AWS::SQS::Queue" | "AWS::SNS::Topic" => Category::Queue,
        "AWS::Lambda::Function" => Category::Function,
        "AWS::StepFunctions::StateMachine" => Category::Workflow,
        "AWS::Events::Rule" | "AWS::Scheduler::Schedule" => Category::Schedule,
        "AWS::CloudFormation::Stack" => Category::Stack,
        "AWS::ECS::Gateway" | "AWS::ECS::ExpressGatewayService" => Category::Gateway,
        "AWS::ECS::Daemon" | "AWS::EC2::Volume" => Category::Infrastructure,
        _ => return None,
    };
    Some(Address {
        region: resource.region.clone(),
        text: resource.name.clone(),
        ..Address::of(Screen::Resources(category))
    })
}

fn card(finding: &Finding, own_region: &str, log: &Html) -> Html {
    let status = match finding.verdict() {
        _ if finding.dismissed => Status::new(Condition::Idle, "dismissed"),
        verdict @ (Verdict::FailingHere | Verdict::WouldFailOnAws) => Status::new(Condition::Failing, label(verdict)),
        verdict => Status::new(Condition::Idle, label(verdict)),
    };
    let link = resources(finding).find_map(|resource| page(resource, own_region));
    let region = finding.resource.as_ref().map(|resource| &resource.region).filter(|region| *region != own_region);
    let title = html! { (subject(finding)) @if let Some(region) = region { " in " (region) } };
    let (folded, shown): (Vec<_>, Vec<_>) =
        details(finding).into_iter().partition(|(label, _)| matches!(*label, "Evidence" | "On AWS"));
    let list = |parts: &[(&str, String)]| html! { dl { @for (label, text) in parts { dt { (label) } dd { (text) } } } };
    html! {
        div class={ "card problem finding " (status.class()) } data-at=(dismissal(finding)) {
            h2 {
                @if let Some(link) = link { a href=(link.href()) { (title) } } @else { (title) }
                " " (status) " " span .soft { (finding.name) }
            }
            p { (finding.cause) }
            (list(&shown))
            (log)
            details .more {
                summary { "Symptom and evidence" }
                (list(&folded))
                @if !finding.dismissed { p .soft { "If this is intended: drydock check dismiss " (shell_word(&dismissal(finding))) } }
            }
        }
    }
}

/// The cards of the failures. `log` gives the end of the log that belongs to a finding.
pub(crate) fn failures(findings: &[Finding], own_region: &str, mut log: impl FnMut(&Finding) -> Html) -> Html {
    let failures: Vec<_> = findings.iter().filter(|finding| is_failure(finding)).collect();
    html! {
        @for (rank, finding) in failures.iter().take(FINDINGS_MAX).enumerate() {
            @let whole = card(finding, own_region, &log(finding));
            @if rank < FINDINGS_UNFOLDED_MAX { (whole) } @else {
                details .brief .problem .bad data-at=(dismissal(finding)) {
                    summary { b { (subject(finding)) } " " span .bad { (label(finding.verdict())) } " " (finding.cause) }
                    (whole)
                }
            }
        }
        (more_with_hint(failures.len(), FINDINGS_MAX, "failure", ", which `drydock check` lists"))
    }
}

/// Hints, dismissed findings, and whatever wasn't checked.
pub(crate) fn notes(findings: &[Finding], own_region: &str) -> Html {
    let notes: Vec<Finding> = findings.iter().filter(|finding| !is_failure(finding)).cloned().collect();
    html! {
        @if !notes.is_empty() {
            details #notes .more {
                summary { "Other findings: " (counts(&notes)) }
                @for finding in notes.iter().take(FINDINGS_MAX) { (card(finding, own_region, &html! {})) }
                (more_with_hint(notes.len(), FINDINGS_MAX, "finding", ", which `drydock check` lists"))
            }
        }
    }
}
