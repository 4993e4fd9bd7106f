//! `drydock cluster`.

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::locate::Subject;
use drydock_client::output::words::{name_of, number, text};
use drydock_client::output::{Format, Table};
use drydock_client::{flags, pages};
use drydock_proto::control::GetCostsRequest;
use drydock_proto::ecs::{
    CapacityProviderStrategyItem, Cluster, CreateClusterRequest, DeleteClusterRequest, DescribeClustersResponse,
    ListClustersResponse, PutClusterCapacityProvidersRequest, Tag,
};

use super::cost;

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Creates a cluster. If the cluster exists, shows it unchanged.
    Create {
        /// The name: up to 255 letters, digits, hyphens and underscores.
        #[arg(default_value = "default")]
        name: String,
        /// A tag; repeat for more.
        #[arg(long, value_name = "KEY=VALUE", value_parser = flags::tag)]
        tag: Vec<Tag>,
    },
    /// Replaces a cluster's capacity providers and its default strategy. Anything that you omit is removed.
    PutCapacityProviders {
        /// Name or ARN.
        name: String,
        /// A capacity provider by name or ARN; repeat or separate by commas for more, up to 20.
        #[arg(long, value_name = "NAME", value_delimiter = ',')]
        capacity_provider: Vec<String>,
        /// The default strategy: NAME, NAME=WEIGHT or NAME=WEIGHT:BASE; repeat or separate by commas for more.
        #[arg(long, value_name = "ITEM", value_delimiter = ',', value_parser = flags::strategy_item)]
        default_strategy: Vec<CapacityProviderStrategyItem>,
    },
    /// Lists all clusters.
    #[command(visible_alias = "ls")]
    List,
    /// Describes the named clusters, or else the cluster given by --cluster.
    Describe {
        /// Names or ARNs.
        names: Vec<String>,
    },
    /// Deletes a cluster that has no services, tasks or container instances.
    Delete {
        /// Name or ARN.
        name: String,
    },
}

impl Verb {
    /// The cluster that it is about, unless it creates one or is about several.
    #[must_use]
    pub fn subject(&self) -> Option<Subject<'_>> {
        match self {
            Self::Create { .. } | Self::List => None,
            Self::PutCapacityProviders { name, .. } => Some(Subject::cluster(name)),
            Self::Delete { name } => Some(Subject::cluster(name).deleted()),
            Self::Describe { names } => match names.as_slice() {
                [] => Some(Subject::CLUSTER),
                [name] => Some(Subject::cluster(name)),
                _ => None,
            },
        }
    }
}

/// Runs the verb.
///
/// # Errors
/// Those of the call, or an answer with failures.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::Create { name, tag } => create(context, name, tag).await,
        Verb::PutCapacityProviders { name, capacity_provider, default_strategy } => {
            let request = PutClusterCapacityProvidersRequest {
                cluster: Some(name.clone()),
                capacity_providers: capacity_provider,
                default_capacity_provider_strategy: default_strategy,
            };
            let answer = context.client.ask(Kind::Idempotent, request).await?;
            let providers = answer.cluster.as_ref().map(|cluster| cluster.capacity_providers.join(", "));
            let line = || format!("cluster {name} has the capacity providers {}", text(providers.as_deref()));
            context.screen.answer_line(&answer, line)
        }
        Verb::List => list(context).await,
        Verb::Describe { names } => {
            let names = if names.is_empty() { vec![context.cluster.clone()] } else { names };
            let (clusters, failures) = pages::clusters(&context.client, &names).await?;
            let answer = DescribeClustersResponse { clusters, failures };
            describe(context, &answer).await?;
            context.none_failed(&answer.failures)
        }
        Verb::Delete { name } => {
            let request = DeleteClusterRequest { cluster: Some(name.clone()) };
            let answer = context.client.ask(Kind::Idempotent, request).await?;
            context.screen.answer_line(&answer, || format!("deleted cluster {name}"))
        }
    }
}

async fn create(context: &Context, name: String, tags: Vec<Tag>) -> Result<(), Failure> {
    let request = CreateClusterRequest { cluster_name: Some(name), tags, ..Default::default() };
    let answer = context.client.ask(Kind::Idempotent, request).await?;
    context.screen.answer_line(&answer, || {
        let cluster = answer.cluster.clone().unwrap_or_default();
        format!("cluster {} is {}", text(cluster.cluster_name.as_deref()), text(cluster.status.as_deref()))
    })
}

async fn list(context: &Context) -> Result<(), Failure> {
    let arns = pages::cluster_arns(&context.client).await?;
    let clusters = match context.screen.format {
        Format::Table => pages::clusters(&context.client, &arns).await?.0,
        _ => Vec::new(),
    };
    let answer = ListClustersResponse { cluster_arns: arns, next_token: None };
    context.screen.answer(&answer, || table(&clusters))
}

/// Each cluster, with what all its tasks would have cost on Fargate.
async fn describe(context: &Context, answer: &DescribeClustersResponse) -> Result<(), Failure> {
    let mut costs = Vec::new();
    for cluster in answer.clusters.iter().filter(|cluster| cluster.status.as_deref() == Some("ACTIVE")) {
        let name = cluster.cluster_arn.clone().unwrap_or_default();
        let request = GetCostsRequest { cluster: name, whole_cluster: true, ..GetCostsRequest::default() };
        costs.push(cost::costs(context, request).await?);
    }
    if context.screen.format != Format::Table {
        return context.screen.document(&cost::WithCosts { answer, costs: &costs });
    }
    context.screen.rows(&table(&answer.clusters))?;
    for sum in costs.iter().filter_map(|costs| costs.cluster.as_ref()) {
        let cost = cost::of_all(sum, context.screen.is_for_people());
        context.screen.line(&format!("{}: {cost}", name_of(&sum.arn)))?;
    }
    Ok(())
}

fn table(clusters: &[Cluster]) -> Table {
    let mut table = Table::new(&["CLUSTER", "STATUS", "SERVICES", "RUNNING", "PENDING", "INSTANCES"]);
    for cluster in clusters {
        table.row([
            text(cluster.cluster_name.as_deref()),
            text(cluster.status.as_deref()),
            number(cluster.active_services_count),
            number(cluster.running_tasks_count),
            number(cluster.pending_tasks_count),
            number(cluster.registered_container_instances_count),
        ]);
    }
    table
}
