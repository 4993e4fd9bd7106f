//! `drydock target-group`.

use std::path::PathBuf;

use clap::{Subcommand, ValueEnum};
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::load::load;
use drydock_client::load::request::BALANCING;
use drydock_client::output::words::{number, spelling};
use drydock_client::output::{Format, Table};
use drydock_client::{balancers, flags};
use drydock_explain::address::name_in;
use drydock_proto::elasticloadbalancingv2::{
    CreateTargetGroupInput, DeleteTargetGroupInput, DeregisterTargetsInput, DescribeTargetGroupsOutput,
    DescribeTargetHealthInput, DescribeTargetHealthOutput, ModifyTargetGroupAttributesInput, ProtocolEnum,
    RegisterTargetsInput, Tag, TargetDescription, TargetGroup, TargetGroupAttribute, TargetHealthStateEnum,
    TargetTypeEnum,
};
use drydock_rehearsal::scenario::TargetGroupChange;
use drydock_simulate::{Operation, Setting};

use crate::shared::inputs::replace;

/// Where there is no load balancer whose VPC it could have.
const VPC: &str = "vpc-0";

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Creates a target group, from flags, a file, or both.
    Create {
        /// The name: up to 32 letters, digits and hyphens.
        #[arg(required_unless_present = "file")]
        name: Option<String>,
        /// CreateTargetGroup's input as a file (JSON or YAML, `-` is stdin). Flags override the file.
        #[arg(short, long, value_name = "FILE")]
        file: Option<PathBuf>,
        /// The port of targets that don't specify a port [default: 80].
        #[arg(long)]
        port: Option<i32>,
        /// Uses TCP instead of HTTP, for a network load balancer.
        #[arg(long)]
        tcp: bool,
        /// The target type: ip for tasks in awsvpc mode, and instance for other tasks [default: ip].
        #[arg(long, value_enum)]
        r#type: Option<Type>,
        /// The VPC [default: the first load balancer's VPC].
        #[arg(long, value_name = "ID")]
        vpc: Option<String>,
        /// The path that health checks request [default: /].
        #[arg(long, value_name = "PATH")]
        health_check_path: Option<String>,
        /// The interval between health checks, in seconds [default: 30].
        #[arg(long, value_name = "SECONDS")]
        health_check_interval: Option<i32>,
        /// A tag; repeat for more.
        #[arg(long, value_name = "KEY=VALUE", value_parser = balancers::tag)]
        tag: Vec<Tag>,
    },
    /// Lists all target groups.
    #[command(visible_alias = "ls")]
    List,
    /// Shows the targets of a group with their health.
    Describe {
        /// Name or ARN.
        name: String,
    },
    /// Sets attributes, such as deregistration_delay.timeout_seconds=5, and health check settings, such as HealthyThresholdCount=2.
    Set {
        /// Name or ARN.
        name: String,
        /// One or more attributes, or fields of ModifyTargetGroup.
        #[arg(required = true, value_name = "KEY=VALUE", value_parser = flags::pair)]
        attributes: Vec<(String, String)>,
    },
    /// Registers targets that don't belong to a service.
    Register {
        /// Name or ARN.
        name: String,
        /// An address or an instance id. Write ID:PORT if the port differs from the group's port.
        #[arg(required = true, value_name = "ID[:PORT]", value_parser = target)]
        targets: Vec<TargetDescription>,
        /// The targets' Availability Zone, or `all` for addresses outside the VPC.
        #[arg(long)]
        zone: Option<String>,
    },
    /// Deregisters targets. Requests in progress can finish within the group's deregistration delay.
    Deregister {
        /// Name or ARN.
        name: String,
        /// The targets, as they were registered.
        #[arg(required = true, value_name = "ID[:PORT]", value_parser = target)]
        targets: Vec<TargetDescription>,
    },
    /// Deletes a target group that isn't in use.
    Delete {
        /// Name or ARN.
        name: String,
    },
}

/// `targetType` of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Type {
    /// IP addresses.
    Ip,
    /// Container instances.
    Instance,
}

fn target(text: &str) -> Result<TargetDescription, String> {
    let (id, port) = text.split_once(':').map_or((text, None), |(id, port)| (id, Some(port)));
    let port = port.map(str::parse).transpose().map_err(|_| "write ID or ID:PORT".to_owned())?;
    Ok(TargetDescription { id: Some(id.to_owned()), port, ..Default::default() })
}

/// Runs the verb.
///
/// # Errors
/// Those of the calls.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::Create { name, file, port, tcp, r#type, vpc, health_check_path, health_check_interval, tag } => {
            let mut request = match &file {
                Some(file) => load::<CreateTargetGroupInput>(file, BALANCING)?.request,
                None => CreateTargetGroupInput {
                    protocol: Some(if tcp { ProtocolEnum::Tcp } else { ProtocolEnum::Http }.into()),
                    port: Some(80),
                    target_type: Some(TargetTypeEnum::Ip.into()),
                    ..Default::default()
                },
            };
            request.name = name.or(request.name);
            request.port = port.or(request.port);
            request.vpc_id = match vpc.or(request.vpc_id) {
                Some(vpc) => Some(vpc),
                None => {
                    let known = balancers::load_balancers(context, None).await?;
                    known.into_iter().find_map(|one| one.vpc_id).or_else(|| Some(VPC.to_owned()))
                }
            };
            request.health_check_path = health_check_path.or(request.health_check_path);
            request.health_check_interval_seconds = health_check_interval.or(request.health_check_interval_seconds);
            if r#type == Some(Type::Instance) {
                request.set_target_type(TargetTypeEnum::Instance);
            }
            replace(&mut request.tags, tag);
            let answer = context.client.ask(Kind::Idempotent, request).await?;
            let arn = answer.target_groups.first().map(|group| group.target_group_arn().to_owned());
            context.screen.answer_line(&answer, || arn.unwrap_or_default())
        }
        Verb::List => {
            let target_groups = balancers::target_groups(context, None).await?;
            let answer = DescribeTargetGroupsOutput { target_groups, next_marker: None };
            context.screen.answer(&answer, || table(&answer.target_groups))
        }
        Verb::Describe { name } => describe(context, &name).await,
        Verb::Set { name, attributes } => set(context, &name, attributes).await,
        Verb::Register { name, mut targets, zone } => {
            targets.iter_mut().for_each(|target| target.availability_zone.clone_from(&zone));
            let target_group_arn = balancers::target_group(context, &name).await?.target_group_arn;
            let request = RegisterTargetsInput { target_group_arn, targets };
            let answer = context.client.ask(Kind::Idempotent, request).await?;
            context.screen.answer_line(&answer, || format!("registered in {name}"))
        }
        Verb::Deregister { name, targets } => {
            let target_group_arn = balancers::target_group(context, &name).await?.target_group_arn;
            let request = DeregisterTargetsInput { target_group_arn, targets };
            let answer = context.client.ask(Kind::Idempotent, request).await?;
            context.screen.answer_line(&answer, || format!("deregistered from {name}"))
        }
        Verb::Delete { name } => {
            let target_group_arn = balancers::target_group(context, &name).await?.target_group_arn;
            let answer = context.client.ask(Kind::Idempotent, DeleteTargetGroupInput { target_group_arn }).await?;
            context.screen.answer_line(&answer, || format!("{name} is deleted"))
        }
    }
}

async fn set(context: &Context, name: &str, pairs: Vec<(String, String)>) -> Result<(), Failure> {
    let mut change = TargetGroupChange::default();
    let mut attributes = Vec::new();
    for (key, value) in pairs {
        if Operation::of(&key) == Some(Operation::ModifyTargetGroup) {
            Setting::new(&key, &value)
                .and_then(|setting| setting.change_target_group(&mut change))
                .map_err(Failure::Usage)?;
        } else {
            // The controllers decide which attributes exist.
            attributes.push(TargetGroupAttribute { key: Some(key), value: Some(value) });
        }
    }
    let target_group_arn = balancers::target_group(context, name).await?.target_group_arn;
    if change != TargetGroupChange::default() {
        change.request.target_group_arn.clone_from(&target_group_arn);
        let answer = context.client.ask(Kind::Idempotent, change.request).await?;
        context.screen.line(&format!("the health check of {name} is changed"))?;
        if attributes.is_empty() {
            return if context.screen.format == Format::Table { Ok(()) } else { context.screen.document(&answer) };
        }
    }
    let request = ModifyTargetGroupAttributesInput { target_group_arn, attributes };
    let answer = context.client.ask(Kind::Idempotent, request).await?;
    context.screen.answer_line(&answer, || format!("{name} is changed"))
}

fn table(all: &[TargetGroup]) -> Table {
    let mut table = Table::new(&["TARGET GROUP", "PROTOCOL", "PORT", "TYPE", "LOAD BALANCER"]);
    for one in all {
        table.row([
            one.target_group_name().to_owned(),
            spelling::<ProtocolEnum>(one.protocol),
            number(one.port),
            spelling::<TargetTypeEnum>(one.target_type),
            one.load_balancer_arns.first().map(|arn| name_in(arn)).unwrap_or_default().to_owned(),
        ]);
    }
    table
}

/// DescribeTargetHealth of all targets of a group.
///
/// # Errors
/// Those of the call.
pub async fn health(context: &Context, arn: &str) -> Result<DescribeTargetHealthOutput, Failure> {
    let request = DescribeTargetHealthInput { target_group_arn: Some(arn.to_owned()), ..Default::default() };
    context.client.ask(Kind::Read, request).await
}

async fn describe(context: &Context, name: &str) -> Result<(), Failure> {
    let answer = health(context, balancers::target_group(context, name).await?.target_group_arn()).await?;
    context.screen.answer(&answer, || {
        let mut table = Table::new(&["TARGET", "ZONE", "HEALTH", "WHY"]);
        for one in &answer.target_health_descriptions {
            let (target, health) =
                (one.target.clone().unwrap_or_default(), one.target_health.clone().unwrap_or_default());
            table.row([
                format!("{}:{}", target.id(), target.port()),
                target.availability_zone().to_owned(),
                spelling::<TargetHealthStateEnum>(health.state),
                health.description().to_owned(),
            ]);
        }
        table
    })
}
