//! `drydock service create`: a service from a task definition, or an Express service from an image.

use std::path::PathBuf;

use clap::builder::Resettable;
use clap::{Arg, ArgGroup, Args, Id};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::service_flags::CreateFlags;
use drydock_model::requests::services as rules;
use drydock_proto::ecs::{CreateServiceRequest, GatewayConnector, GatewayConnectorHealthCheck};

use super::calls::{self, from_file};
use super::express;
use super::express::flags::ExpressFlags;
use crate::shared::inputs::placed;
use crate::shared::wait::Wait;
use crate::volume_flags::VolumeFlags;

/// The flags, and groups of flags, for what ECS decides in an Express service.
const NOT_FOR_EXPRESS: [&str; 15] = [
    "file",
    "task_definition",
    "launch_type",
    "capacity_provider_strategy",
    "scheduling_strategy",
    "deployment_controller",
    "assign_public_ip",
    "health_check_grace_period",
    "gateway_port",
    "DeploymentFlags",
    "PlacementFlags",
    "ZoneFlags",
    "TagFlags",
    "ExecFlags",
    "VolumeFlags",
];

/// Arguments of the verb.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("waiting").args(["wait", "image"]).multiple(true))]
#[command(mut_args(accept_image_as_wait))]
#[command(mut_arg("image", |image| image.conflicts_with_all(NOT_FOR_EXPRESS)))]
#[command(mut_arg("min_tasks", |count| count.conflicts_with("desired_count")))]
#[command(mut_arg("unset", |unset| unset.hide(true)))]
pub struct Arguments {
    /// The name.
    #[arg(required_unless_present = "file")]
    name: Option<String>,
    /// CreateService's input as a file (JSON or YAML, `-` is stdin). Flags override the file.
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
    #[command(flatten)]
    flags: CreateFlags,
    /// The name of the port mapping to which the cluster's gateways send requests. --health-check-path applies too.
    #[arg(long, value_name = "PORT_NAME")]
    gateway_port: Option<String>,
    #[command(flatten)]
    volume: VolumeFlags,
    #[command(flatten)]
    wait: Wait,
    #[command(flatten)]
    express: ExpressFlags,
    /// The role with which ECS manages the load balancer and scaling: name or ARN [default: a default role].
    #[arg(long, value_name = "ROLE")]
    infrastructure_role: Option<String>,
}

/// `--image` implies `--wait`.
fn accept_image_as_wait(flag: Arg) -> Arg {
    match flag.get_id().as_str() {
        "timeout" | "progress" => flag.requires(Resettable::<Id>::Reset).requires("waiting"),
        _ => flag,
    }
}

pub(crate) async fn run(context: &Context, arguments: Arguments) -> Result<(), Failure> {
    let Arguments { name, file, flags, gateway_port, volume, wait, mut express, infrastructure_role } = arguments;
    if express.image.is_some() {
        return Box::pin(express::create(context, name, flags, express, infrastructure_role.as_deref(), wait)).await;
    }
    let connector = gateway_port.map(|port| connector(port, express.health_check_path.take()));
    if !express.is_empty() || infrastructure_role.is_some() {
        return Err(Failure::Usage("the options of Express services, such as --port, need --image".to_owned()));
    }
    let (mut request, source) = from_file::<CreateServiceRequest>(context, file.as_deref())?;
    flags.merge(name, &mut request);
    request.cluster = context.cluster_over(request.cluster);
    if let Some(connector) = connector {
        request.gateway_connectors = vec![connector];
    }
    if let Some(volume) = volume.of_service(context).await? {
        request.volume_configurations = vec![volume];
    }
    let rules = |request: &_| rules::create_service(request).err();
    Box::pin(calls::create(context, request, wait)).await.map_err(|failure| placed(failure, source.as_ref(), rules))
}

fn connector(port_name: String, health_check_path: Option<String>) -> GatewayConnector {
    let health_check = health_check_path
        .map(|path| GatewayConnectorHealthCheck { health_check_path: Some(path), ..Default::default() });
    GatewayConnector { port_name: Some(port_name), health_check, ..Default::default() }
}
