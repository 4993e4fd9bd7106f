//! `drydock load-balancer`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Subcommand, ValueEnum};
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::load::load;
use drydock_client::load::request::BALANCING;
use drydock_client::output::Table;
use drydock_client::output::words::spelling;
use drydock_client::{balancers, flags};
use drydock_proto::elasticloadbalancingv2::{
    CreateLoadBalancerInput, DeleteLoadBalancerInput, DescribeLoadBalancersOutput, LoadBalancer, LoadBalancerAttribute,
    LoadBalancerSchemeEnum, LoadBalancerTypeEnum, ModifyLoadBalancerAttributesInput, Tag,
};

use crate::shared::inputs::replace;
use crate::{edge, listener};

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Creates a load balancer, from flags, a file, or both.
    Create {
        /// The name: up to 32 letters, digits and hyphens.
        #[arg(required_unless_present = "file")]
        name: Option<String>,
        /// CreateLoadBalancer's input as a file (JSON or YAML, `-` is stdin). Flags override the file.
        #[arg(short, long, value_name = "FILE")]
        file: Option<PathBuf>,
        /// A subnet; an application load balancer needs two in different zones.
        #[arg(long, value_name = "ID", value_delimiter = ',')]
        subnet: Vec<String>,
        /// A security group.
        #[arg(long, value_name = "ID", value_delimiter = ',')]
        security_group: Vec<String>,
        /// The type of load balancer.
        #[arg(long, value_enum)]
        r#type: Option<Type>,
        /// Makes the load balancer internal instead of internet-facing.
        #[arg(long)]
        internal: bool,
        /// A tag; repeat for more.
        #[arg(long, value_name = "KEY=VALUE", value_parser = balancers::tag)]
        tag: Vec<Tag>,
    },
    /// Lists all load balancers, with their listeners' actions.
    #[command(visible_alias = "ls")]
    List,
    /// Shows the listeners and rules of a load balancer.
    Describe {
        /// Name or ARN.
        name: String,
    },
    /// Sets attributes, such as idle_timeout.timeout_seconds=120.
    Set {
        /// Name or ARN.
        name: String,
        /// One or more attributes.
        #[arg(required = true, value_name = "KEY=VALUE", value_parser = flags::pair)]
        attributes: Vec<(String, String)>,
    },
    /// Deletes a load balancer with its listeners.
    Delete {
        /// Name or ARN.
        name: String,
    },
}

/// `type` of a load balancer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Type {
    /// HTTP.
    Application,
    /// TCP.
    Network,
}

/// Runs the verb.
///
/// # Errors
/// Those of the calls.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::Create { name, file, subnet, security_group, r#type, internal, tag } => {
            let mut request = match file {
                Some(file) => load::<CreateLoadBalancerInput>(&file, BALANCING)?.request,
                None => CreateLoadBalancerInput::default(),
            };
            request.name = name.or(request.name);
            replace(&mut request.subnets, subnet);
            replace(&mut request.security_groups, security_group);
            replace(&mut request.tags, tag);
            if let Some(kind) = r#type {
                request.set_type(match kind {
                    Type::Application => LoadBalancerTypeEnum::Application,
                    Type::Network => LoadBalancerTypeEnum::Network,
                });
            }
            if internal {
                request.set_scheme(LoadBalancerSchemeEnum::Internal);
            }
            // The same twice is the same load balancer.
            let answer = context.client.ask(Kind::Idempotent, request).await?;
            let made = answer.load_balancers.first();
            context.screen.answer_line(&answer, || {
                made.map(|made| format!("{} answers at {}", made.load_balancer_name(), made.dns_name()))
                    .unwrap_or_default()
            })
        }
        Verb::List => {
            let load_balancers = balancers::load_balancers(context, None).await?;
            let table = table(context, &load_balancers).await?;
            context.screen.answer(&DescribeLoadBalancersOutput { load_balancers, next_marker: None }, || table)
        }
        Verb::Describe { name } => {
            let found = balancers::load_balancer(context, &name).await?;
            let table = rules(context, &found).await?;
            let answer = DescribeLoadBalancersOutput { load_balancers: vec![found], next_marker: None };
            context.screen.answer(&answer, || table)
        }
        Verb::Set { name, attributes } => {
            let load_balancer_arn = balancers::load_balancer(context, &name).await?.load_balancer_arn;
            let pair = |(key, value)| LoadBalancerAttribute { key: Some(key), value: Some(value) };
            let attributes = attributes.into_iter().map(pair).collect();
            let request = ModifyLoadBalancerAttributesInput { load_balancer_arn, attributes };
            let answer = context.client.ask(Kind::Idempotent, request).await?;
            context.screen.answer_line(&answer, || format!("{name} is changed"))
        }
        Verb::Delete { name } => {
            let load_balancer_arn = balancers::load_balancer(context, &name).await?.load_balancer_arn;
            let request = DeleteLoadBalancerInput { load_balancer_arn };
            let answer = context.client.ask(Kind::Idempotent, request).await?;
            context.screen.answer_line(&answer, || format!("{name} is deleted"))
        }
    }
}

async fn table(context: &Context, all: &[LoadBalancer]) -> Result<Table, Failure> {
    let mut table = Table::new(&["LOAD BALANCER", "TYPE", "ADDRESS", "LISTENERS"]);
    for one in all {
        let listeners = balancers::listeners(context, one.load_balancer_arn()).await?;
        let line = |port: i32, actions| format!("{port}: {}", balancers::does(actions));
        let listeners: Vec<String> = listeners.iter().map(|one| line(one.port(), &one.default_actions)).collect();
        table.row([
            one.load_balancer_name().to_owned(),
            spelling::<LoadBalancerTypeEnum>(one.r#type),
            one.dns_name().to_owned(),
            listeners.join("; "),
        ]);
    }
    Ok(table)
}

async fn rules(context: &Context, of: &LoadBalancer) -> Result<Table, Failure> {
    let mut table = Table::new(&["LISTENER", "PRIORITY", "FOR", "DOES"]);
    for listener in balancers::listeners(context, of.load_balancer_arn()).await? {
        for rule in balancers::rules(context, listener.listener_arn()).await? {
            table.row([
                format!("{}:{}", of.dns_name(), listener.port()),
                rule.priority().to_owned(),
                listener::conditions(&rule),
                balancers::does(&rule.actions),
            ]);
        }
        edge::note_detours(context, listener.listener_arn(), Duration::ZERO).await;
    }
    Ok(table)
}
