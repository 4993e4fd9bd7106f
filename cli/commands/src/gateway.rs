//! `drydock gateway`: load balancers that services share, and that route by host name.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use drydock_client::client::{Client, Kind, client_token};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::load::request::INPUT;
use drydock_client::output::words::{age, facts, name_of, now, spelling};
use drydock_client::output::{Format, Table};
use drydock_client::{flags, pages};
use drydock_model::published;
use drydock_proto::ecs::{
    AccessType, AssociateGatewayWithClusterRequest, CreateGatewayRequest, DeleteGatewayRequest, DescribeGatewayRequest,
    DescribeGatewayRouteRequest, DisassociateGatewayFromClusterRequest, Gateway, GatewayClusterAssociationStatus,
    GatewayClusterAssociationSummary, GatewayElbScheme, GatewayRoute, GatewayRouteStatus, GatewayStatus,
    ListGatewayClusterAssociationsRequest, ListGatewayRoutesRequest, ListGatewaysRequest, ListGatewaysResponse, Tag,
    UpdateGatewayRequest,
};
use serde::Serialize;

use super::roles;
use crate::shared::lookups;

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Creates a gateway. Its first load balancer appears when a service of an associated cluster has a --gateway-port.
    Create(Box<Create>),
    /// Changes a gateway.
    Update {
        /// Name or ARN.
        gateway: String,
        /// The changes.
        #[command(flatten)]
        settings: Settings,
    },
    /// Lists the region's gateways.
    #[command(visible_alias = "ls")]
    List,
    /// Describes a gateway, with its clusters and the route of each service.
    Describe {
        /// Name or ARN.
        gateway: String,
    },
    /// Lets the services of the cluster use a gateway.
    Associate {
        /// Name or ARN.
        gateway: String,
    },
    /// Ends a gateway's association with the cluster.
    Disassociate {
        /// Name or ARN.
        gateway: String,
    },
    /// Deletes a gateway that no cluster is associated with.
    Delete {
        /// Name or ARN.
        gateway: String,
        /// Turns deletion protection off first.
        #[arg(long)]
        force: bool,
    },
}

/// Arguments of `gateway create`.
#[derive(Debug, Args)]
pub struct Create {
    /// The name.
    #[arg(required_unless_present = "file")]
    name: Option<String>,
    /// Makes the load balancers internal instead of internet-facing.
    #[arg(long)]
    internal: bool,
    /// A subnet of the load balancers; repeat or separate by commas for more [default: the default VPC's subnets].
    #[arg(long, value_delimiter = ',')]
    subnet: Vec<String>,
    #[command(flatten)]
    settings: Settings,
    /// A tag; repeat for more.
    #[arg(long, value_name = "KEY=VALUE", value_parser = flags::tag)]
    tag: Vec<Tag>,
}

/// The settings of a gateway that can be changed later.
#[derive(Debug, Args)]
pub struct Settings {
    /// The input of CreateGateway or UpdateGateway as a file (JSON or YAML, `-` is stdin). Flags override the file.
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// The maximum number of load balancers [initially 10].
    #[arg(long, value_name = "COUNT")]
    max_load_balancers: Option<i32>,
    /// Protects the gateway from deletion; `=false` turns this off [initially true].
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    deletion_protection: Option<bool>,
    /// The role with which ECS manages the load balancers: name or ARN [initially a default role].
    #[arg(long, value_name = "ROLE")]
    infrastructure_role: Option<String>,
}

/// Runs the verb.
///
/// # Errors
/// A wrong file, or those of the calls.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    let cluster = name_of(&context.cluster);
    match verb {
        Verb::Create(arguments) => create(context, *arguments).await,
        Verb::Update { gateway, settings } => update(context, gateway, settings).await,
        Verb::List => list(context).await,
        Verb::Describe { gateway } => describe(context, &gateway).await,
        Verb::Associate { gateway } => {
            let line = format!("associated gateway {gateway} with cluster {cluster}");
            let request = AssociateGatewayWithClusterRequest { gateway: Some(gateway), cluster: context.in_cluster() };
            context.screen.answer_line(&context.client.ask(Kind::Once, request).await?, || line)
        }
        Verb::Disassociate { gateway } => {
            let line = format!("disassociating gateway {gateway} from cluster {cluster}");
            let request =
                DisassociateGatewayFromClusterRequest { gateway: Some(gateway), cluster: context.in_cluster() };
            context.screen.answer_line(&context.client.ask(Kind::Once, request).await?, || line)
        }
        Verb::Delete { gateway, force } => delete(context, gateway, force).await,
    }
}

async fn create(context: &Context, arguments: Create) -> Result<(), Failure> {
    let Create { name, internal, subnet, settings, tag } = arguments;
    let mut request: CreateGatewayRequest = context.request_from(settings.file.as_deref(), INPUT)?;
    request.name = name.or(request.name);
    request.deletion_protection = settings.deletion_protection.or(request.deletion_protection);
    request.tags.extend(tag);
    request.client_token.get_or_insert(client_token()?);
    let balancers = request.configuration.get_or_insert_default().host_shared_alb.get_or_insert_default();
    balancers.max_alb_count = settings.max_load_balancers.or(balancers.max_alb_count);
    if internal {
        balancers.set_scheme(GatewayElbScheme::Internal);
    }
    if !subnet.is_empty() {
        balancers.network_configuration.get_or_insert_default().subnets = subnet;
    }
    let role = settings.infrastructure_role.or(request.infrastructure_role_arn.take());
    request.infrastructure_role_arn = Some(roles::GATEWAYS.unless_chosen(context, role.as_deref()).await?);
    let response = context.client.ask(Kind::Idempotent, request).await?;
    let name = response.name();
    let line = format!("created gateway {name}; `drydock gateway associate {name}` lets the cluster use it");
    context.screen.answer_line(&response, || context.typed(&line))
}

async fn update(context: &Context, gateway: String, settings: Settings) -> Result<(), Failure> {
    let mut request: UpdateGatewayRequest = context.request_from(settings.file.as_deref(), INPUT)?;
    request.gateway = Some(gateway);
    request.deletion_protection = settings.deletion_protection.or(request.deletion_protection);
    if settings.max_load_balancers.is_some() {
        let balancers = request.configuration.get_or_insert_default().host_shared_alb.get_or_insert_default();
        balancers.max_alb_count = settings.max_load_balancers;
    }
    let role_arn = roles::arn_of(context, settings.infrastructure_role.as_deref()).await?;
    request.infrastructure_role_arn = role_arn.or(request.infrastructure_role_arn);
    let response = context.client.ask(Kind::Idempotent, request).await?;
    let status = spelling::<GatewayStatus>(response.status);
    context.screen.answer_line(&response, || format!("updated gateway {}: {status}", response.name()))
}

async fn delete(context: &Context, gateway: String, force: bool) -> Result<(), Failure> {
    if force {
        // A gateway that can't be deleted must keep its protection.
        if let Some(association) = clusters(context, &gateway).await?.first() {
            let cluster = name_of(association.cluster_arn());
            return Err(Failure::Other(format!("gateway {gateway} is still associated with cluster {cluster}")));
        }
        let request = UpdateGatewayRequest {
            gateway: Some(gateway.clone()),
            deletion_protection: Some(false),
            ..Default::default()
        };
        context.client.ask(Kind::Idempotent, request).await?;
    }
    let response = context.client.ask(Kind::Once, DeleteGatewayRequest { gateway: Some(gateway) }).await?;
    context.screen.answer_line(&response, || format!("deleted gateway {}", response.name()))
}

async fn list(context: &Context) -> Result<(), Failure> {
    let gateways = pages::all(async |next_token| {
        let page = context.client.ask(Kind::Read, ListGatewaysRequest { next_token, ..Default::default() }).await?;
        Ok((page.gateways, page.next_token))
    })
    .await?;
    let mut table = Table::new(&["GATEWAY", "STATUS", "AGE"]);
    for gateway in &gateways {
        let status = spelling::<GatewayStatus>(gateway.status);
        table.row([gateway.name().to_owned(), status, age(now(), gateway.created_at.as_ref())]);
    }
    context.screen.answer(&ListGatewaysResponse { gateways, next_token: None }, || table)
}

/// Whether the services of a cluster can use a gateway.
pub async fn serves(client: &Client, cluster: &str) -> Result<bool, Failure> {
    let request = ListGatewayClusterAssociationsRequest {
        cluster: Some(cluster.to_owned()),
        status: vec![GatewayClusterAssociationStatus::Active.into()],
        ..Default::default()
    };
    let page = client.ask(Kind::Read, request).await?;
    Ok(!page.gateway_cluster_associations.is_empty())
}

async fn clusters(context: &Context, gateway: &str) -> Result<Vec<GatewayClusterAssociationSummary>, Failure> {
    let mut associations = pages::all(async |next_token| {
        let request = ListGatewayClusterAssociationsRequest {
            gateway: Some(gateway.to_owned()),
            next_token,
            ..Default::default()
        };
        let page = context.client.ask(Kind::Read, request).await?;
        Ok((page.gateway_cluster_associations, page.next_token))
    })
    .await?;
    associations.retain(|association| association.status() != GatewayClusterAssociationStatus::Inactive);
    Ok(associations)
}

async fn routes(context: &Context, gateway: &str) -> Result<Vec<GatewayRoute>, Failure> {
    let summaries = pages::all(async |next_token| {
        let request = ListGatewayRoutesRequest { gateway: Some(gateway.to_owned()), next_token, ..Default::default() };
        let page = context.client.ask(Kind::Read, request).await?;
        Ok((page.gateway_routes, page.next_token))
    })
    .await?;
    let mut routes = Vec::new();
    for summary in summaries {
        let request = DescribeGatewayRouteRequest { gateway_route_arn: summary.gateway_route_arn };
        routes.extend(context.client.ask(Kind::Read, request).await?.gateway_route);
    }
    Ok(routes)
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Description {
    gateway: Gateway,
    gateway_cluster_associations: Vec<GatewayClusterAssociationSummary>,
    gateway_routes: Vec<GatewayRoute>,
}

async fn describe(context: &Context, name: &str) -> Result<(), Failure> {
    let response = context.client.ask(Kind::Read, DescribeGatewayRequest { gateway: Some(name.to_owned()) }).await?;
    let description = Description {
        gateway: response.gateway.ok_or_else(|| Failure::incomplete("gateway"))?,
        gateway_cluster_associations: clusters(context, name).await?,
        gateway_routes: routes(context, name).await?,
    };
    if context.screen.format != Format::Table {
        return context.screen.document(&description);
    }
    context.screen.line(&description.summary())?;
    let places = lookups::listener_places(context).await.or_else(Failure::unless_denied)?;
    let mut table = Table::new(&["SERVICE", "PORT", "STATUS", "URL"]);
    for route in &description.gateway_routes {
        table.row([
            name_of(route.service_arn()).to_owned(),
            route.service_container_port_name().to_owned(),
            spelling::<GatewayRouteStatus>(route.status),
            published::translate_text(route.service_url(), &places),
        ]);
    }
    context.screen.rows(&table)
}

impl Description {
    fn summary(&self) -> String {
        let gateway = &self.gateway;
        let clusters: Vec<&str> =
            self.gateway_cluster_associations.iter().map(|association| name_of(association.cluster_arn())).collect();
        let mut lines = vec![
            ("status", spelling::<GatewayStatus>(gateway.status)),
            ("reason", gateway.status_reason().to_owned()),
            ("access", spelling::<AccessType>(gateway.access_type)),
            ("deletion protection", gateway.deletion_protection().to_string()),
            ("clusters", clusters.join(", ")),
        ];
        if let Some(balancers) = gateway.configuration.as_ref().and_then(|settings| settings.host_shared_alb.as_ref()) {
            let count = format!("{} of at most {}", balancers.current_alb_count(), balancers.max_alb_count());
            lines.push(("load balancers", count));
        }
        let errors = gateway.failures.iter().flat_map(|failure| &failure.errors);
        lines.extend(errors.map(|error| ("failure", format!("{}: {}", error.operation(), error.message()))));
        facts(gateway.gateway_arn(), &lines)
    }
}
