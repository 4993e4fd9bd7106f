//! The range of the default VPC, where the one that AWS has is in use on this machine: an EC2 instance may be in such a VPC
//! itself, and Docker gives ranges to networks. Changes nothing but the name of that range.

use bollard::Docker;
use drydock_client::client::Client;
use drydock_client::control;
use drydock_client::failure::Failure;
use drydock_commands::names;
use drydock_model::cidr::Cidr;
use drydock_proto::control::Names;

use super::console::Console;

/// Ranges that are tried after AWS's own, in this order. Neither Docker's networks nor most people's are there.
const OTHERS: [&str; 4] = ["10.231.0.0/16", "10.131.0.0/16", "198.18.0.0/16", "198.19.0.0/16"];

/// Sees to it that tasks in the subnets that nobody has described get addresses that nothing else on this machine has.
///
/// # Errors
/// Those of the calls to the controllers. Docker's are told, and leave all as it is.
pub async fn choose(client: &Client, docker: &Docker, console: &Console) -> Result<(), Failure> {
    let known = control::names(client).await?.names.unwrap_or_default();
    if !known.vpc_cidr().is_empty() {
        return Ok(());
    }
    let others = OTHERS.iter().filter_map(|range| range.parse().ok());
    let candidates: Vec<Cidr> = std::iter::once(Cidr::DEFAULT_VPC).chain(others).collect();
    match drydock_node_agent::runtime::docker::free_range(docker, &candidates).await {
        Ok(Some(Cidr::DEFAULT_VPC)) => Ok(()),
        Ok(Some(range)) => {
            console.line(&format!("{} is in use here: the default VPC is {range}", Cidr::DEFAULT_VPC));
            names::put(client, Names { vpc_cidr: Some(range.to_string()), ..known }).await.map(drop)
        }
        Ok(None) => {
            console.line("no range is free for the default VPC: describe one (vpcCidr) with drydock names put");
            Ok(())
        }
        Err(error) => {
            console.line(&format!("can't list Docker's networks: {error}"));
            Ok(())
        }
    }
}
