//! Tells people where distributions lead, and what they won't do here. No write depends on this.

use std::collections::BTreeSet;

use drydock_kit::activation::WAITS;
use drydock_kit::table::rows::set;
use drydock_kit::table::template::text;
use drydock_kit::table::{Answered, Described, Members, Records};
use drydock_kit::{Integration, Query};
use drydock_proto::edge::origin::Target;
use drydock_proto::edge::{Distribution, Origin};
use drydock_state::balancing::arns::{is_of, load_balancer_of};
use drydock_state::query::catalog::{Entry, Reference};
use drydock_state::query::component::{Category, Component, Condition};
use serde_json::json;

use crate::origins::Finder;
use crate::table::{DISTRIBUTION, TABLE};
use crate::{compile, frontends};

pub(crate) const DESCRIBED: &[Described] =
    &[Described { service: &TABLE, kind: DISTRIBUTION, is_notable: true, describe: warning }];

fn compiled(records: &Records<'_>, row: &Members) -> Result<Distribution, String> {
    let frontend = frontends::of_row(records.state, records.scope, row).ok_or(WAITS)?;
    compile::distribution(&Finder::new(records.state), records.scope, &frontend)
}

fn origins(distribution: &Distribution) -> impl Iterator<Item = &Origin> {
    distribution.behaviors.iter().flat_map(|behavior| &behavior.origins)
}

/// Clauses about the parts that don't work here. The text is empty if all do.
fn gaps(distribution: &Distribution) -> String {
    let features: BTreeSet<&str> =
        distribution.behaviors.iter().flat_map(|behavior| &behavior.unsupported).map(String::as_str).collect();
    let outside: BTreeSet<&str> = origins(distribution)
        .filter(|origin| origin.target.is_none())
        .map(|origin| origin.domain_name.as_str())
        .collect();
    let mut clauses: Vec<String> =
        outside.iter().map(|name| format!("its origin {name} isn't in the cluster")).collect();
    if !features.is_empty() {
        let features = Vec::from_iter(features).join(", ");
        clauses.push(format!("`drydock dev` skips, and any other cluster refuses the requests that need, {features}"));
    }
    clauses.join("; ")
}

fn warning(records: &Records<'_>, row: &Members) -> Entry {
    let consequence = compiled(records, row).map_or_else(|obstacle| obstacle, |distribution| gaps(&distribution));
    Entry::new(text(row, "Id"), consequence, vec![Reference::Host(text(row, "DomainName").to_owned())])
}

fn component(records: &Records<'_>, row: &Members) -> Component {
    let compiled = compiled(records, row);
    let (condition, status, problem) = match &compiled {
        Err(obstacle) => (Condition::Idle, "inactive", format!("It serves nothing: {obstacle}.")),
        Ok(distribution) if !distribution.is_enabled => (Condition::Idle, "disabled", String::new()),
        Ok(_) => (Condition::Healthy, "deployed", String::new()),
    };
    let distribution = compiled.unwrap_or_default();
    let listeners = origins(&distribution).filter_map(|origin| match &origin.target {
        Some(Target::Server(server)) => Some([&server.for_http_viewers, &server.for_https_viewers]),
        _ => None,
    });
    let balancers: BTreeSet<String> =
        listeners.flatten().filter(|arn| is_of(arn, "listener")).map(|arn| load_balancer_of(arn)).collect();
    let routes = distribution
        .behaviors
        .iter()
        .filter_map(|behavior| Some(format!("{} → {}", behavior.path_pattern, behavior.origins.first()?.domain_name)));
    let dns_name = text(row, "DomainName");
    Component {
        kind: "Distribution",
        name: text(row, "Id").to_owned(),
        arn: text(row, "ARN").to_owned(),
        condition,
        status: status.to_owned(),
        summary: distribution.aliases.first().map_or(dns_name, String::as_str).to_owned(),
        problem,
        facts: vec![
            ("URL", format!("https://{dns_name}")),
            ("Aliases", distribution.aliases.join(", ")),
            ("Behaviours", routes.collect::<Vec<_>>().join(", ")),
            ("Not supported", gaps(&distribution)),
        ],
        sends_to: balancers.into_iter().collect(),
        ..Component::default()
    }
}

/// Drydock's own list of the distributions of all regions, for the command line.
pub(crate) fn list(records: &Records<'_>, _: &Members) -> Answered {
    let mut all = Vec::new();
    for scope in records.state.scopes() {
        let records = Records::new(&TABLE, records.state, scope);
        for record in records.all(records.kind(DISTRIBUTION)) {
            let Component { name, arn, status, .. } = component(&records, &record.members);
            let aliases = frontends::of_row(records.state, scope, &record.members).unwrap_or_default().aliases;
            all.push(json!({ "name": name, "arn": arn, "status": status, "region": scope.region, "aliases": aliases }));
        }
    }
    Ok(set(json!({ "distributions": all })))
}

pub(crate) struct Distributions;

impl Integration for Distributions {
    fn components(&self, query: &Query<'_>, category: Category) -> Vec<Component> {
        if category != Category::LoadBalancer {
            return Vec::new();
        }
        let records = Records::new(&TABLE, query.state, query.scope);
        records.all(records.kind(DISTRIBUTION)).iter().map(|record| component(&records, &record.members)).collect()
    }
}
