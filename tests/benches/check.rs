//! The time of `drydock check -f` beside cfn-lint, and the cost of checking a change or a cluster as it grows.
//!
//! `cargo bench -p drydock-tests --bench check`
#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::Run;
use drydock_tests::stage;
use tempfile::TempDir;

const EXAMPLE: &str = include_str!("../../examples/check/shop.yaml");
const ROUNDS: usize = 7;
const SERVICES_IN_A_STACK: usize = 30;
/// The resources that each service has for itself, and those that all stacks share.
const OF_A_SERVICE: [&str; 7] = ["TaskGroup", "Targets", "Logs", "Secret", "ExecutionRole", "Definition", "Service"];
const SHARED: [&str; 6] = ["Vpc", "PublicA", "PublicB", "Private", "BalancerGroup", "Cluster"];
const MISSING_ROUTE: &str = "  ToNat:
    Type: AWS::EC2::Route
    Properties: { RouteTableId: !Ref PrivateRoutes, DestinationCidrBlock: 0.0.0.0/0, NatGatewayId: !Ref Nat }
";

/// The example without its mistake and its outputs, and with a subnet for 300 tasks.
fn base() -> Result<String> {
    let (resources, _outputs) = EXAMPLE.split_once("Outputs:").context("the example has no outputs")?;
    Ok(resources.replace("10.145.3.0/24", "10.145.16.0/20") + MISSING_ROUTE)
}

/// The lines of one resource of the example.
fn resource(name: &str) -> String {
    let start = format!("  {name}:");
    let lines = EXAMPLE.split_inclusive('\n').skip_while(|line| !line.starts_with(&start));
    lines.take_while(|line| line.starts_with(&start) || line.starts_with("   ")).collect()
}

/// Eight resources: a copy of the example's service, and a rule that leads to it.
fn service(number: usize) -> String {
    let mut text = "\n".to_owned() + &OF_A_SERVICE.map(resource).concat();
    for name in OF_A_SERVICE {
        for prefix in ["\n  ", "!Ref ", "!GetAtt ", "${"] {
            text = text.replace(&format!("{prefix}{name}"), &format!("{prefix}{name}{number}"));
        }
    }
    let text = text.replace("ServiceName: web", &format!("ServiceName: web{number}"));
    let text = text.replace("DependsOn: Listener", &format!("DependsOn: Rule{number}"));
    format!(
        "{text}  Rule{number}:
    Type: AWS::ElasticLoadBalancingV2::ListenerRule
    Properties:
      ListenerArn: !Ref Listener
      Priority: {number}
      Conditions: [{{ Field: path-pattern, Values: [/{number}] }}]
      Actions: [{{ Type: forward, TargetGroupArn: !Ref Targets{number} }}]
"
    )
}

/// A stack with a load balancer and its services, in the VPC of the base stack.
fn stack_of_services(index: usize) -> String {
    let balancer =
        ["Balancer", "Targets", "Listener"].map(resource).concat().replace("    DependsOn: Attachment\n", "");
    let services: String =
        (1..=SERVICES_IN_A_STACK).map(|offset| service(index * SERVICES_IN_A_STACK + offset)).collect();
    let mut text = format!("Resources:\n{balancer}{services}").replace("!Ref Image", "busybox");
    for name in SHARED {
        text = text.replace(&format!("!Ref {name}"), &format!("!ImportValue {name}"));
    }
    text
}

fn median(mut times: Vec<Duration>) -> f64 {
    times.sort_unstable();
    times[times.len() / 2].as_secs_f64()
}

fn time_of(command: &mut Command) -> Result<Duration> {
    let start = Instant::now();
    Run::of(command)?.ok()?;
    Ok(start.elapsed())
}

/// Writes a template and the version before it, in which every service has another size. Returns the number of resources.
fn write_versions(folder: &Path, services: usize) -> Result<usize> {
    let template = base()? + &(1..=services).map(service).collect::<String>();
    std::fs::create_dir(folder)?;
    std::fs::write(folder.join("template.yaml"), &template)?;
    std::fs::write(folder.join("earlier.yaml"), template.replace("Memory: \"512\"", "Memory: \"1024\""))?;
    Ok(template.matches("Type: AWS::").count())
}

fn beside_cfn_lint() -> Result<()> {
    let folder = TempDir::with_prefix_in("check-", stage::scratch())?;
    let (small, large) = (folder.path().join("small"), folder.path().join("large"));
    let (size, large_size) = (write_versions(&small, 3)?, write_versions(&large, 59)?);
    let check = |folder: &Path, options: &[&str]| {
        let mut command = Command::new(drydock_tests::binary());
        time_of(command.current_dir(folder).args(["check", "--file", "template.yaml"]).args(options))
    };
    let against = ["--against", "earlier.yaml"];
    let [mut checks, mut changes, mut large_changes, mut lints] = [const { Vec::new() }; 4];
    for _ in 0..ROUNDS {
        checks.push(check(&small, &[])?);
        changes.push(check(&small, &against)?);
        large_changes.push(check(&large, &against)?);
        let mut lint = Command::new("cfn-lint");
        lints.push(time_of(lint.arg(small.join("template.yaml")).args(["--non-zero-exit-code", "error"]))?);
    }
    let [check, change, large_change, lint] = [checks, changes, large_changes, lints].map(median);
    println!("{size} resources: {check:.2} s for check, {lint:.2} s for cfn-lint; ratio {:.2}", check / lint);
    println!("their change: {change:.2} s; ratio to cfn-lint {:.2}", change / lint);
    println!("a change of {large_size} resources: {large_change:.2} s; ratio {:.1}", large_change / change);
    Ok(())
}

fn deploy(cluster: &Cluster, name: &str, template: &str) -> Result<()> {
    let file = cluster.folder().join("template.yaml");
    std::fs::write(&file, template)?;
    cluster.command(&["stack", "deploy", name, "--file", &file.display().to_string()])?.ok()?;
    Ok(())
}

/// The median time of a check that follows a change, so that no earlier result can answer it.
fn time_of_check(cluster: &Cluster, label: &str) -> Result<f64> {
    let mut times = Vec::new();
    for round in 0..ROUNDS {
        cluster.run(&format!("cluster create {label}-{round}"))?;
        let start = Instant::now();
        let run = cluster.command(&["check"])?;
        times.push(start.elapsed());
        ensure!(run.code == 0, "{}{}", run.stdout, run.stderr);
    }
    Ok(median(times))
}

#[tokio::main]
async fn main() -> Result<()> {
    beside_cfn_lint()?;
    let options = Options { controllers: 1, capacity: (131_072, 262_144), alone: true, ..Options::default() };
    let cluster = Cluster::start(options).await?;
    let exports = SHARED.map(|name| format!("  {name}: {{ Value: !Ref {name}, Export: {{ Name: {name} }} }}\n"));
    deploy(&cluster, "base", &format!("{}Outputs:\n{}", base()?.replace(&resource("Service"), ""), exports.concat()))?;
    deploy(&cluster, "services0", &stack_of_services(0))?;
    let small = time_of_check(&cluster, "small")?;
    for index in 1..10 {
        deploy(&cluster, &format!("services{index}"), &stack_of_services(index))?;
    }
    let large = time_of_check(&cluster, "large")?;
    println!("a check takes {small:.3} s with 30 services, and {large:.3} s with 300; ratio {:.1}", large / small);
    cluster.finish().await
}
