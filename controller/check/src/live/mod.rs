//! Findings about what is going wrong in a running cluster. If a finding of the models or of the evidence explains a failure, that
//! finding becomes *failing here*, and the failure adds no finding of its own.

mod components;
mod inventory;
mod list;
mod platform;
mod rules;
mod selection;
mod services;
mod stopped;

use drydock_explain::findings::SERVICE;
use drydock_proto::control::{ExplainServiceResponse, Finding, FindingResource, ServiceProblem};
use drydock_state::query::component::{Category, Component};
use drydock_state::query::{Arns, Survey, Topology};
use drydock_state::row::ServiceRow;
pub use inventory::count_resources;
use list::List;
pub use platform::interrupted;
pub(crate) use rules::{MISSING_SECRET_KEY, RULES, SECRET_UNAVAILABLE, TASK_START_FAILED};
pub use selection::{ids_of_task, select, select_services};
pub(crate) use stopped::explains_failed_start;

use crate::{Account, Report, Verdict};

/// What a controller knows about all regions, beside the configuration.
pub struct Facts<'a> {
    /// Of the same state as the account.
    pub survey: &'a Survey<'a>,
    /// The survey's topology.
    pub topology: &'a Topology,
    /// The problems of the services beside ECS.
    pub problems: &'a [ServiceProblem],
    /// Whether the account is the controllers' region, which also gets the problems that have no region.
    pub is_home: bool,
    /// ExplainService, without findings.
    pub explain: &'a dyn Fn(&ServiceRow) -> Option<ExplainServiceResponse>,
    /// Whether at least half of a load balancer's recent responses were 5xx.
    pub mostly_fails: &'a dyn Fn(&Component) -> bool,
}

/// Completes the report of one region. The findings are located, dismissed and ranked.
#[must_use]
pub fn examine(account: &Account<'_>, facts: &Facts<'_>, report: Report) -> Vec<Finding> {
    let mut list = List::new(account, report);
    platform::examine(facts, &mut list);
    components::examine(facts, &mut list, |category| category == Category::Database);
    // Each step can be explained by the steps before it.
    list.settle();
    services::examine(facts, &mut list);
    list.settle();
    components::examine(facts, &mut list, |category| category != Category::Database);
    let mut findings = list.into_findings();
    // A stack that is being taken apart lacks routes and policies on purpose.
    for stack in facts.topology.components.iter().filter(|component| component.category == Category::Stack) {
        if matches!(stack.status.as_str(), "delete in progress" | "rollback in progress") {
            let is_member =
                |resource: &FindingResource| resource.stack == stack.name && resource.region == stack.region;
            findings
                .retain(|finding| finding.verdict() == Verdict::FailingHere || !finding.resource.iter().any(is_member));
        }
    }
    crate::projects::present(account, &mut findings);
    findings
}

/// Names a service of any region. `None` if its cluster is gone.
fn service_resource(account: &Account<'_>, service: &ServiceRow) -> Option<FindingResource> {
    let state = account.query.state;
    let cluster = state.cluster(service.key.cluster)?;
    let scope = state.scope(cluster.scope)?;
    let arn = Arns::new(scope, &cluster.name).service(&service.name);
    Some(FindingResource { region: scope.region.clone(), ..account.resource(SERVICE, &arn, &service.name) })
}

/// The ACTIVE services of the account's region.
fn services_in<'a>(account: &Account<'_>, survey: &Survey<'a>) -> Vec<(&'a ServiceRow, FindingResource)> {
    let query = account.query;
    let services = survey.services().filter(|row| query.state.region_of(row.key.cluster) == query.scope.region);
    services.filter_map(|row| Some((&**row, service_resource(account, row)?))).collect()
}
