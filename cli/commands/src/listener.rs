//! `drydock listener`: what a load balancer does with what comes in at a port.

use std::path::PathBuf;

use clap::{Subcommand, ValueEnum};
use drydock_client::balancers;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::load::load;
use drydock_client::load::request::BALANCING;
use drydock_client::output::Table;
use drydock_proto::elasticloadbalancingv2::{
    Certificate, CreateListenerInput, CreateRuleInput, DeleteListenerInput, DeleteRuleInput, DescribeRulesOutput,
    ProtocolEnum, Rule, RuleCondition,
};

use crate::edge;
use crate::shared::inputs::replace;

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Creates a listener that forwards to a target group, or that has the actions in a file.
    Create {
        /// LOAD_BALANCER:PORT, such as web:80.
        listener: String,
        /// CreateListener's input as a file (JSON or YAML, `-` is stdin). Flags override the file.
        #[arg(short, long, value_name = "FILE")]
        file: Option<PathBuf>,
        /// The target group for requests that match no rule: NAME, or NAME=WEIGHT for each of several groups.
        #[arg(long, value_name = "NAME", value_delimiter = ',', required_unless_present = "file")]
        target_group: Vec<String>,
        /// The protocol [default: HTTP, or TCP for a network load balancer].
        #[arg(long, value_enum)]
        protocol: Option<Protocol>,
        /// The ARN of the listener's certificate.
        #[arg(long, value_name = "ARN")]
        certificate: Option<String>,
    },
    /// Adds a rule to a listener: requests that meet all its conditions go to another target group.
    AddRule {
        /// LOAD_BALANCER:PORT, or an ARN.
        listener: String,
        /// From 1 to 50000. Rules with lower numbers are evaluated first.
        #[arg(long)]
        priority: i32,
        /// CreateRule's input as a file (JSON or YAML, `-` is stdin). Flags override the file.
        #[arg(short, long, value_name = "FILE")]
        file: Option<PathBuf>,
        /// A path, such as /api/*.
        #[arg(long, value_name = "PATTERN", value_delimiter = ',')]
        path: Vec<String>,
        /// A host, such as *.example.com.
        #[arg(long, value_name = "PATTERN", value_delimiter = ',')]
        host: Vec<String>,
        /// The target group for matching requests: NAME, or NAME=WEIGHT for each of several groups.
        #[arg(long, value_name = "NAME", value_delimiter = ',', required_unless_present = "file")]
        target_group: Vec<String>,
    },
    /// Lists the rules of a listener.
    Rules {
        /// LOAD_BALANCER:PORT, or an ARN.
        listener: String,
    },
    /// Deletes a rule of a listener.
    DeleteRule {
        /// LOAD_BALANCER:PORT, or an ARN.
        listener: String,
        /// The rule's priority.
        priority: i32,
    },
    /// Deletes a listener with its rules.
    Delete {
        /// LOAD_BALANCER:PORT, or an ARN.
        listener: String,
    },
}

/// `protocol` of a listener.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Protocol {
    /// HTTP.
    Http,
    /// HTTP over TLS.
    Https,
    /// TCP.
    Tcp,
    /// TLS over TCP.
    Tls,
    /// UDP.
    Udp,
    /// TCP and UDP on the same port.
    TcpUdp,
}

/// Runs the verb.
///
/// # Errors
/// Those of the calls.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::Create { listener, file, target_group, protocol, certificate } => {
            let mut request = match file {
                Some(file) => load::<CreateListenerInput>(&file, BALANCING)?.request,
                None => CreateListenerInput::default(),
            };
            let wrong = || Failure::Usage(format!("{listener}: write LOAD_BALANCER:PORT, such as web:80"));
            let (owner, port) = listener.rsplit_once(':').ok_or_else(wrong)?;
            request.port = Some(port.parse().map_err(|_| wrong())?);
            let owner = balancers::load_balancer(context, owner).await?;
            let is_network = owner.r#type() == drydock_proto::elasticloadbalancingv2::LoadBalancerTypeEnum::Network;
            request.load_balancer_arn = owner.load_balancer_arn;
            let usual = if is_network { ProtocolEnum::Tcp } else { ProtocolEnum::Http };
            let given = protocol.map(|protocol| match protocol {
                Protocol::Http => ProtocolEnum::Http,
                Protocol::Https => ProtocolEnum::Https,
                Protocol::Tcp => ProtocolEnum::Tcp,
                Protocol::Tls => ProtocolEnum::Tls,
                Protocol::Udp => ProtocolEnum::Udp,
                Protocol::TcpUdp => ProtocolEnum::TcpUdp,
            });
            request.protocol = given.map(Into::into).or(request.protocol).or(Some(usual.into()));
            let certificate = certificate.map(|arn| Certificate { certificate_arn: Some(arn), is_default: None });
            replace(&mut request.certificates, certificate.into_iter().collect());
            if !target_group.is_empty() {
                request.default_actions = vec![balancers::forward(context, &target_group).await?];
            }
            let answer = context.client.ask(Kind::Idempotent, request).await?;
            context.screen.answer_line(&answer, || format!("created listener {listener}"))?;
            if let Some(made) = answer.listeners.first() {
                edge::note_detours(context, made.listener_arn(), edge::OPENED_MAX).await;
            }
            Ok(())
        }
        Verb::AddRule { listener, priority, file, path, host, target_group } => {
            let mut request = match file {
                Some(file) => load::<CreateRuleInput>(&file, BALANCING)?.request,
                None => CreateRuleInput::default(),
            };
            request.listener_arn = balancers::listener(context, &listener).await?.listener_arn;
            request.priority = Some(priority);
            let given =
                [("path-pattern", path), ("host-header", host)].into_iter().filter(|(_, values)| !values.is_empty());
            let condition = |(field, values): (&str, _)| RuleCondition {
                field: Some(field.to_owned()),
                values,
                ..Default::default()
            };
            replace(&mut request.conditions, given.map(condition).collect());
            if !target_group.is_empty() {
                request.actions = vec![balancers::forward(context, &target_group).await?];
            }
            let answer = context.client.ask(Kind::Once, request).await?;
            context.screen.answer_line(&answer, || format!("{listener} has rule {priority}"))
        }
        Verb::Rules { listener } => show_rules(context, &listener).await,
        Verb::DeleteRule { listener, priority } => {
            let found = balancers::listener(context, &listener).await?;
            let rules = balancers::rules(context, found.listener_arn()).await?;
            let rule = rules.into_iter().find(|rule| rule.priority() == priority.to_string());
            let missing = || Failure::Missing { noun: "rule".to_owned(), name: format!("{priority} of {listener}") };
            let request = DeleteRuleInput { rule_arn: rule.ok_or_else(missing)?.rule_arn };
            let answer = context.client.ask(Kind::Once, request).await?;
            context.screen.answer_line(&answer, || format!("rule {priority} of {listener} is deleted"))
        }
        Verb::Delete { listener } => {
            let listener_arn = balancers::listener(context, &listener).await?.listener_arn;
            let answer = context.client.ask(Kind::Once, DeleteListenerInput { listener_arn }).await?;
            context.screen.answer_line(&answer, || format!("{listener} is deleted"))
        }
    }
}

async fn show_rules(context: &Context, listener: &str) -> Result<(), Failure> {
    let found = balancers::listener(context, listener).await?;
    let rules = balancers::rules(context, found.listener_arn()).await?;
    let answer = DescribeRulesOutput { rules, next_marker: None };
    context.screen.answer(&answer, || {
        let mut table = Table::new(&["PRIORITY", "FOR", "DOES"]);
        for rule in &answer.rules {
            table.row([rule.priority().to_owned(), conditions(rule), balancers::does(&rule.actions)]);
        }
        table
    })
}

/// What a rule is for, in a few words: `path /api/*, host a.example`.
pub(super) fn conditions(rule: &Rule) -> String {
    if rule.is_default() {
        return "all others".to_owned();
    }
    let one = |condition: &RuleCondition| {
        let field = condition.field();
        let name = field.split('-').next().unwrap_or(field);
        format!("{name} {}", condition.values.join(" or ")).trim_end().to_owned()
    };
    rule.conditions.iter().map(one).collect::<Vec<_>>().join(", ")
}
