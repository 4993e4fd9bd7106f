//! `drydock names`: what an account has beside ECS, as far as tasks name it: subnets with their zones, security groups,
//! roles.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use drydock_client::client::{Client, Kind};
use drydock_client::context::Context;
use drydock_client::control;
use drydock_client::failure::Failure;
use drydock_client::load::load;
use drydock_client::load::request::NAMES;
use drydock_client::output::Table;
use drydock_proto::control::{GetNamesResponse, Names, PutNamesRequest, SecurityGroupRule};

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Shows the declared names, and the zones and address ranges that were assigned to other subnets.
    Show,
    /// Declares subnets, security groups and roles, replacing all earlier declarations.
    Put {
        /// JSON or YAML: strict, subnets (id, availabilityZone, cidr), vpcCidr, securityGroups, securityGroupRules
        /// (groupId, ipProtocol, fromPort, toPort, cidrIpv4 or referencedGroupId), roles.
        #[arg(short, long, value_name = "FILE")]
        file: PathBuf,
        /// Refuses undeclared names, as AWS would.
        #[arg(long)]
        strict: bool,
    },
}

/// Runs the verb.
///
/// # Errors
/// Those of the file and of the calls.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::Show => {
            let answer = control::names(&context.client).await?;
            context.screen.answer(&answer, || table(&answer))
        }
        Verb::Put { file, strict } => {
            let names = put(&context.client, read(&file, strict)?).await?;
            let answer = GetNamesResponse { names: Some(names), assigned_subnets: Vec::new() };
            context.screen.answer(&answer, || table(&answer))
        }
    }
}

/// The names of a file.
///
/// # Errors
/// It can't be read, or has a member that isn't known.
pub fn read(file: &Path, strict: bool) -> Result<Names, Failure> {
    let mut names = load::<Names>(file, NAMES)?.request;
    names.strict |= strict;
    Ok(names)
}

/// Describes names; gives them back as they are kept.
///
/// # Errors
/// Those of the call.
pub async fn put(client: &Client, names: Names) -> Result<Names, Failure> {
    let request = PutNamesRequest { names: Some(names) };
    Ok(client.ask(Kind::Idempotent, request).await?.names.unwrap_or_default())
}

/// Refuses from now on what isn't described; what is, stays.
///
/// # Errors
/// Those of the calls.
pub async fn restrict(client: &Client) -> Result<Names, Failure> {
    let known = control::names(client).await?.names.unwrap_or_default();
    put(client, Names { strict: true, ..known }).await
}

fn table(answer: &GetNamesResponse) -> Table {
    let mut table = Table::new(&["NAME", "ZONE", "ADDRESSES", "KNOWN"]);
    let names = answer.names.clone().unwrap_or_default();
    let assigned = |id: &str| answer.assigned_subnets.iter().find(|subnet| subnet.id == id);
    for subnet in &names.subnets {
        // Its range may be one that it was given.
        let given = assigned(&subnet.id).filter(|_| subnet.cidr().is_empty()).unwrap_or(subnet);
        table.row([
            subnet.id.clone(),
            subnet.availability_zone.clone(),
            given.cidr().to_owned(),
            "described".to_owned(),
        ]);
    }
    let is_described = |id: &str| names.subnets.iter().any(|subnet| subnet.id == id);
    for subnet in answer.assigned_subnets.iter().filter(|subnet| !is_described(&subnet.id)) {
        table.row([
            subnet.id.clone(),
            subnet.availability_zone.clone(),
            subnet.cidr().to_owned(),
            "assigned".to_owned(),
        ]);
    }
    let mut described = |name: &str, addresses: &str| {
        table.row([name.to_owned(), String::new(), addresses.to_owned(), "described".to_owned()]);
    };
    if !names.vpc_cidr().is_empty() {
        described("the default VPC", names.vpc_cidr());
    }
    names.security_groups.iter().chain(&names.roles).for_each(|name| described(name, ""));
    for rule in &names.security_group_rules {
        let from = if rule.cidr_ipv4().is_empty() { rule.referenced_group_id() } else { rule.cidr_ipv4() };
        described(&format!("{} lets in {}", rule.group_id, traffic(rule)), from);
    }
    if names.strict {
        table.row(["all others".to_owned(), String::new(), String::new(), "refused".to_owned()]);
    }
    table
}

/// `tcp 80-90` of a rule.
fn traffic(rule: &SecurityGroupRule) -> String {
    let protocol = if rule.ip_protocol == "-1" { "all" } else { &rule.ip_protocol };
    match (rule.from_port, rule.to_port) {
        (Some(from), Some(to)) if from != to => format!("{protocol} {from}-{to}"),
        (Some(port), _) => format!("{protocol} {port}"),
        _ => protocol.to_owned(),
    }
}
