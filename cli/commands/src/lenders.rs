//! Chooses the service whose cluster and network a task of another family gets. A task definition says neither.

use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::pages;
use drydock_proto::ecs::{ListServicesRequest, Service, TaskDefinition};

use crate::shared::{lookups, places};

/// Services of a cluster that are compared with the family. Further ones can be named with `--like`.
const SERVICES_MAX: usize = 50;

/// The service whose settings a task borrows.
pub(super) struct Lender {
    /// Has the service's region and cluster.
    pub(super) context: Context,
    pub(super) service: Service,
    /// The task definition that takes the place of the service's.
    pub(super) family: Option<String>,
}

/// A migration mostly has the image and the role of the service whose data it changes, and so needs the same security groups.
fn likeness(wanted: &TaskDefinition, other: &TaskDefinition) -> [bool; 4] {
    let has_image = |image| other.container_definitions.iter().any(|container| container.image() == image);
    [
        wanted.network_mode() == other.network_mode(),
        wanted.family == other.family,
        wanted.container_definitions.iter().any(|container| has_image(container.image())),
        wanted.task_role_arn == other.task_role_arn,
    ]
}

/// `None` if no region has the family.
pub(super) async fn for_family(context: &Context, family: &str) -> Result<Option<Lender>, Failure> {
    let mut exists = false;
    let mut best: Option<([bool; 4], Lender)> = None;
    for place in places::clusters(context).await? {
        let context = places::enter(context, &place)?;
        let wanted = match lookups::found(&context, family.to_owned()).await {
            Err(Failure::Ecs { .. }) => continue,
            found => found?,
        };
        exists = true;
        let request = ListServicesRequest { cluster: context.in_cluster(), ..Default::default() };
        let mut arns = pages::service_arns(&context.client, request).await?;
        arns.truncate(SERVICES_MAX);
        for service in pages::services(&context.client, &context.cluster, &arns).await?.0 {
            let of_task_set = service.task_sets.first().and_then(|set| set.task_definition.as_ref());
            let Some(arn) = service.task_definition.as_ref().or(of_task_set) else { continue };
            let rank = likeness(&wanted, &lookups::found(&context, arn.clone()).await?);
            if best.as_ref().is_none_or(|(best_rank, _)| rank > *best_rank) {
                best = Some((rank, Lender { context: context.clone(), service, family: Some(family.to_owned()) }));
            }
        }
    }
    match best {
        Some((_, lender)) => {
            let name = lender.service.service_name();
            context
                .screen
                .note(&format!("note: {family} runs in the network of service {name}; --like chooses another"));
            Ok(Some(lender))
        }
        None if exists => Err(Failure::Usage(format!(
            "no service can lend {family} a cluster and a network: start it with `drydock task run`"
        ))),
        None => Ok(None),
    }
}
