//! Reachability on AWS. [`layout`] reads the network, [`model`] follows any connection through it, and [`required`] lists the
//! connections that AWS makes or requires.

mod addresses;
mod callees;
mod fault;
mod inventory;
mod layout;
mod missing_rules;
mod model;
mod new_names;
mod observed;
pub mod outside;
mod packets;
mod party;
pub(crate) mod passage;
mod path;
mod placement;
mod required;
mod rules;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) use addresses::taken_addresses;
use fault::{Fault, Faults};
use inventory::Inventory;
use layout::Layout;
pub(crate) use missing_rules::drops_balancer_traffic;
pub use missing_rules::missing_rules_of_task;
use model::Model;
pub(crate) use new_names::unknown_names;
pub use observed::{dropped, unresolved};
pub use path::path;
use placement::{Fleet, Placement};
use required::Requirement;
pub(crate) use rules::RULES;

use crate::{Account, Report, Unreadable, Workload};

/// What an account has read of its network. The start of a task needs only the first two parts.
pub(crate) struct Cache {
    layout: OnceCell<Result<Layout, Unreadable>>,
    /// By the name of their cluster.
    fleets: OnceCell<Result<BTreeMap<String, Vec<Fleet>>, Unreadable>>,
    inventory: OnceCell<Result<Inventory, Unreadable>>,
}

impl Cache {
    pub(crate) const fn new() -> Self {
        Self { layout: OnceCell::new(), fleets: OnceCell::new(), inventory: OnceCell::new() }
    }
}

fn cached<T>(
    cell: &OnceCell<Result<T, Unreadable>>,
    read: impl FnOnce() -> Result<T, Unreadable>,
) -> Result<&T, Unreadable> {
    cell.get_or_init(read).as_ref().map_err(Clone::clone)
}

impl<'m, 'a> Model<'m, 'a> {
    fn of(account: &'m Account<'a>) -> Result<Self, Unreadable> {
        Ok(Self { account, layout: cached(&account.network.layout, || Layout::read(account))?, keeps_hops: false })
    }

    fn fleets(self) -> Result<&'m BTreeMap<String, Vec<Fleet>>, Unreadable> {
        cached(&self.account.network.fleets, || placement::read_fleets(self))
    }

    fn inventory(self) -> Result<&'m Inventory, Unreadable> {
        cached(&self.account.network.inventory, || Inventory::read(self))
    }

    fn placements(self) -> Result<Vec<Placement<'m>>, Unreadable> {
        self.account.workloads()?.iter().map(|workload| Placement::of(self, workload)).collect()
    }
}

pub(crate) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    let mut faults = Faults::default();
    let outcome = required::examine(Model::of(account)?, &mut faults);
    faults.report(report);
    outcome
}

/// AWS's `stoppedReason` if the network is certain to keep a task from starting. A task that is placed is judged in its own subnet.
#[must_use]
pub fn start_failure(account: &Account<'_>, workload: &Workload<'_>) -> Option<String> {
    let model = Model::of(account).ok()?;
    let placement = Placement::of(model, workload).ok()?.narrowed_to_task(model);
    let mut requirements = required::start::requirements(model, &placement).into_iter();
    requirements.find_map(|requirement| requirement.stopped_reason.clone().filter(|_| requirement.always_fails(model)))
}

/// Whether the agent of ECS Exec is certain not to reach Systems Manager.
#[must_use]
pub fn is_exec_blocked(account: &Account<'_>, workload: &Workload<'_>) -> bool {
    let Ok(model) = Model::of(account) else { return false };
    let Ok(placement) = Placement::of(model, workload) else { return false };
    required::agents::exec(model, &placement.narrowed_to_task(model))
        .is_some_and(|requirement| requirement.always_fails(model))
}

/// The ARNs of the target groups whose health checks are certain not to reach a service's `awsvpc` tasks.
pub(crate) fn cut_off_target_groups(account: &Account<'_>, workload: &Workload<'_>) -> BTreeSet<String> {
    let find = || {
        let model = Model::of(account)?;
        required::balancers::cut_off_groups(model, &Placement::of(model, workload)?)
    };
    // A network that can't be read allows no certain verdict.
    find().ok().filter(|_| !account.is_being_deployed()).unwrap_or_default()
}

/// The ARNs of the listeners that no client is able to reach.
#[must_use]
pub fn closed_listeners(account: &Account<'_>) -> BTreeSet<String> {
    let mut closed = BTreeSet::new();
    let Ok(model) = Model::of(account) else { return closed };
    let Ok(inventory) = model.inventory() else { return closed };
    for balancer in inventory.balancers.values() {
        for listener in &balancer.listeners {
            let requirements: Vec<Requirement> = required::balancers::clients(balancer, listener);
            if !requirements.is_empty() && requirements.iter().all(|requirement| requirement.always_fails(model)) {
                closed.insert(listener.arn.clone());
            }
        }
    }
    closed
}

/// False only if private namespaces and hosted zones are certain not to resolve in the VPC.
#[must_use]
pub fn resolves_private_zones(account: &Account<'_>, vpc_id: &str) -> bool {
    let fault = Model::of(account).ok().and_then(|model| model.private_dns_fault(model.layout.vpcs.get(vpc_id)?));
    !fault.as_ref().is_some_and(Fault::blocks)
}
