//! `drydock check path`: the hops of one connection on AWS.

use clap::Args;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::findings::painted;
use drydock_client::locate::{Subject, locate};
use drydock_client::output::{Format, Screen, print};
use drydock_explain::findings::{describe, printable};
use drydock_proto::control::{CheckPathRequest, CheckPathResponse, HopOutcome, NetworkPath};
use drydock_stacks::in_memory::Deployed;

use super::conclude;
use super::options::Templates;

#[derive(Debug, Args)]
#[group(id = "path")]
pub(super) struct Arguments {
    /// A resource's name, logical id, id or ARN, an address, or `internet`.
    #[arg(value_name = "FROM")]
    source: String,
    /// The same, or a host name. Without a port, the target's usual port is taken.
    #[arg(value_name = "TO:PORT", value_parser = parse_target)]
    target: (String, u16),
    /// Follows a UDP packet instead of a TCP connection.
    #[arg(long)]
    udp: bool,
    #[command(flatten)]
    pub(super) templates: Templates,
}

fn parse_target(text: &str) -> Result<(String, u16), String> {
    let is_number = |port: &str| port.bytes().all(|byte| byte.is_ascii_digit());
    let Some((target, port)) = text.rsplit_once(':').filter(|(_, port)| !text.starts_with("arn:") || is_number(port))
    else {
        return Ok((text.to_owned(), 0));
    };
    let port = port.parse().ok().filter(|port| *port > 0).ok_or("the port must be a number from 1 to 65535")?;
    Ok((target.to_owned(), port))
}

impl Arguments {
    fn request(&self) -> CheckPathRequest {
        let (target, port) = self.target.clone();
        let protocol = if self.udp { "udp" } else { "tcp" }.to_owned();
        CheckPathRequest { source: self.source.clone(), target, port: port.into(), protocol }
    }
}

pub(super) async fn in_cluster(arguments: &Arguments, context: &Context) -> Result<(), Failure> {
    let mut context = context.clone();
    // A service may be in another region than the controllers'.
    for end in [&arguments.source, &arguments.target.0].into_iter().filter(|end| !end.contains([':', '.'])) {
        if context.client.region().is_none() {
            context = locate(context, Some(Subject::service(end))).await?.context;
        }
    }
    show(&context.client.ask(Kind::Read, arguments.request()).await?, &context.screen)
}

pub(super) fn in_templates(arguments: &Arguments, deployed: &Deployed, screen: &Screen) -> Result<(), Failure> {
    let mut request = arguments.request();
    for end in [&mut request.source, &mut request.target] {
        if let Some(id) = deployed.physical_id(end) {
            *end = id;
        }
    }
    let followed = drydock_check::network::path(&deployed.account(), &request);
    let mut response = followed.map_err(|error| Failure::Usage(deployed.readable(&error.message)))?;
    for path in &mut response.paths {
        for resource in path.hops.iter_mut().filter_map(|hop| hop.resource.as_mut()) {
            resource.name = deployed.readable(if resource.name.is_empty() { &resource.id } else { &resource.name });
        }
        let of_hops = path.hops.iter_mut().flat_map(|hop| [&mut hop.detail, &mut hop.fix]);
        for text in of_hops.chain([&mut path.source, &mut path.target]) {
            *text = deployed.readable(text);
        }
    }
    show(&response, screen)
}

fn show(response: &CheckPathResponse, screen: &Screen) -> Result<(), Failure> {
    let hops = || response.paths.iter().flat_map(|path| &path.hops);
    let blocked = hops().filter(|hop| hop.outcome() == HopOutcome::Blocked).count();
    if screen.format != Format::Table {
        return conclude(screen.document(response), blocked > 0);
    }
    let mut lines: Vec<String> = response.paths.iter().flat_map(path_lines).collect();
    lines.push(match (blocked, response.paths.len()) {
        (0, 1..) if hops().all(|hop| hop.outcome() == HopOutcome::Open) => {
            "OPEN  The connection would work on AWS.".to_owned()
        }
        (0, _) => "NOT CHECKED  No hop is known to block, but Drydock couldn't check all of them.".to_owned(),
        (_, paths) if blocked < paths => {
            format!("BLOCKED  The connection would fail on AWS on {blocked} of {paths} paths.")
        }
        _ => "BLOCKED  The connection would fail on AWS.".to_owned(),
    });
    conclude(print(&painted(&lines, screen)), blocked > 0)
}

fn path_lines(path: &NetworkPath) -> Vec<String> {
    let mut lines = vec![format!("From {} to {}:", path.source, path.target)];
    for hop in &path.hops {
        let outcome = match hop.outcome() {
            HopOutcome::Open => "open",
            HopOutcome::Blocked => "BLOCKED",
            HopOutcome::NotChecked | HopOutcome::Unspecified => "unknown",
        };
        let owner: String = hop.resource.iter().map(|resource| format!(" ({})", describe(resource))).collect();
        lines.push(format!("  {outcome:9} {}{owner}: {}", hop.step, hop.detail));
        if !hop.fix.is_empty() {
            lines.push(format!("  {:9} {}", "Fix:", hop.fix));
        }
    }
    lines.iter().map(|line| printable(line)).chain([String::new()]).collect()
}
