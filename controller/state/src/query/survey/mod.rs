//! Reads across all regions of an account: where a name is, and what keeps a service from working although its tasks run. That is a
//! resource that is only recorded ([`dependencies`]), or the lack of a healthy target ([`targets`]).

mod dependencies;
mod peers;
mod targets;
mod topology;

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use drydock_model::arn::Scope;
use drydock_model::status::{ClusterStatus, ServiceStatus};
use drydock_proto::control::{LocateRequest, LocateResponse, Location, SplitFileSystem, SurveyRequest, SurveyResponse};
pub use topology::{Node, Topology};

use super::catalog::{self, Catalog};
use crate::row::{ClusterRow, RevisionRow, ServiceRow};
use crate::tables::State;

/// Clusters, and services, that Locate lists if it is given no name. The others are left out.
const UNNAMED_MAX: usize = 100;
/// Dependencies of one service. The others are left out.
const WARNINGS_MAX: usize = 50;

/// Reads of one account. It keeps what it has worked out, so ask one of them about many services.
#[derive(Debug)]
pub struct Survey<'a> {
    state: &'a State,
    /// The account, and the region that comes first.
    home: &'a Scope,
    catalog: OnceCell<Catalog>,
}

impl<'a> Survey<'a> {
    /// Reads the account of `home`, whose region comes first in lists.
    #[must_use]
    pub const fn new(state: &'a State, home: &'a Scope) -> Self {
        Self { state, home, catalog: OnceCell::new() }
    }

    /// The ACTIVE clusters of all regions, by region and name.
    #[must_use]
    pub fn clusters(&self) -> Vec<&'a Arc<ClusterRow>> {
        self.all_clusters().filter(|cluster| cluster.is_listed()).collect()
    }

    /// The same with the clusters that were deleted recently.
    fn all_clusters(&self) -> impl Iterator<Item = &'a Arc<ClusterRow>> + use<'a> {
        let state = self.state;
        let mut scopes: Vec<_> = state.scopes.iter().filter(|(_, scope)| scope.account == self.home.account).collect();
        scopes.sort_by_key(|&(_, scope)| (scope.region != self.home.region, &scope.region));
        scopes.into_iter().flat_map(move |(id, _)| state.clusters(*id, None))
    }

    /// The ACTIVE services of these clusters.
    pub fn services(&self) -> impl Iterator<Item = &'a Arc<ServiceRow>> + use<'a> {
        let state = self.state;
        let all = self.clusters().into_iter().flat_map(move |cluster| state.services(cluster.id, None));
        all.filter(|row| row.status == ServiceStatus::Active)
    }

    /// Where a service is.
    #[must_use]
    pub fn location(&self, service: &ServiceRow) -> Location {
        let cluster = self.state.cluster(service.key.cluster);
        Location {
            region: self.state.region_of(service.key.cluster).to_owned(),
            cluster: cluster.map(|cluster| cluster.name.to_string()).unwrap_or_default(),
            service: service.name.to_string(),
            deleted: service.status != ServiceStatus::Active,
        }
    }

    /// Locate.
    #[must_use]
    pub fn locate(&self, request: &LocateRequest) -> LocateResponse {
        // Whoever names a cluster that was just deleted doesn't mean its namesake in another region.
        let all: Vec<_> = self.all_clusters().collect();
        let of_cluster = |cluster: &&Arc<ClusterRow>| Location {
            region: self.state.region_of(cluster.id).to_owned(),
            cluster: cluster.name.to_string(),
            deleted: cluster.status != ClusterStatus::Active,
            ..Location::default()
        };
        let clusters = match request.cluster.as_str() {
            "" => self.clusters().iter().take(UNNAMED_MAX).map(of_cluster).collect(),
            name => all.iter().filter(|cluster| *cluster.name == *name).map(of_cluster).collect(),
        };
        let services: Vec<_> = match request.service.as_str() {
            "" => self.services().take(UNNAMED_MAX).collect(),
            name => all.iter().filter_map(|cluster| self.state.service_by_name(cluster.id, name)).collect(),
        };
        let services = services.into_iter().map(|row| self.location(row)).collect();
        LocateResponse { region: self.home.region.clone(), clusters, services }
    }

    /// Survey.
    #[must_use]
    pub fn survey(&self, request: &SurveyRequest) -> SurveyResponse {
        SurveyResponse { recorded_resources: catalog::listed(self.state, &self.home.account, request.all_recorded) }
    }

    /// The file systems that a service mounts, and whose data differs between machines.
    #[must_use]
    pub fn split_file_systems(&self, service: &ServiceRow) -> Vec<SplitFileSystem> {
        let revisions = self.revisions(service);
        let definitions = revisions.iter().filter_map(|revision| self.state.definition(&revision.definition));
        let ids: BTreeSet<&str> = definitions.flat_map(|row| row.file_system_ids()).collect();
        ids.into_iter().filter_map(|id| self.state.split_of(id)).collect()
    }

    fn catalog(&self) -> &Catalog {
        self.catalog.get_or_init(|| Catalog::of(self.state, &self.home.account))
    }

    /// The revisions that a service is meant to run: its target, or those of its task sets. None once it is deleted.
    #[must_use]
    pub fn revisions(&self, service: &ServiceRow) -> Vec<&'a RevisionRow> {
        let numbers: Vec<u64> = match service.status {
            ServiceStatus::Active if service.has_task_sets() => {
                self.state.task_sets(service.key).filter(|set| !set.draining).map(|set| set.revision).collect()
            }
            ServiceStatus::Active => vec![service.target_revision],
            _ => Vec::new(),
        };
        let state = self.state;
        numbers
            .into_iter()
            .filter_map(|number| state.revision(service.key.revision(number)))
            .map(|row| &**row)
            .collect()
    }
}
