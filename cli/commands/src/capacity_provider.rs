//! `drydock capacity-provider`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand};
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::flags;
use drydock_client::load::request::INPUT;
use drydock_client::output::words::{age, name_of, now, number, spelling, text};
use drydock_client::output::{Format, Table};
use drydock_ec2::proto::machines::ManagedFleet;
use drydock_proto::control::{DescribeScalingRequest, DescribeScalingResponse, ScalingDecision};
use drydock_proto::ecs::{
    AutoScalingGroupProvider, AutoScalingGroupProviderUpdate, CapacityProvider, CapacityProviderField,
    CapacityProviderStatus, CapacityProviderType, CapacityProviderUpdateStatus, CreateCapacityProviderRequest,
    DeleteCapacityProviderRequest, DescribeCapacityProvidersRequest, DescribeCapacityProvidersResponse,
    ManagedDraining, ManagedScaling, ManagedScalingStatus, ManagedTerminationProtection, Tag,
    UpdateCapacityProviderRequest,
};
use serde::Serialize;

use super::managed_instances::{self, ManagedFlags};

/// Pages of DescribeCapacityProviders that are read: an account has at most 1,000 providers, ten a page.
const PAGES_MAX: usize = 101;

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Creates a capacity provider of Managed Instances, or for an Auto Scaling group, whose agents join with --capacity-provider.
    Create(Box<Create>),
    /// Changes how a capacity provider is scaled, or which instances it launches.
    #[command(mut_group("Scaling", |group| group.conflicts_with("ManagedFlags")))]
    Update {
        /// Name or ARN.
        name: String,
        /// How it is scaled.
        #[command(flatten)]
        scaling: Scaling,
        /// Which instances it launches.
        #[command(flatten)]
        instances: Box<ManagedFlags>,
    },
    /// Lists all capacity providers.
    #[command(visible_alias = "ls")]
    List,
    /// Describes capacity providers, with the decisions of managed scaling, or with their managed instances and their cost.
    Describe {
        /// Names or ARNs.
        #[arg(required = true, num_args = 1..=100)]
        names: Vec<String>,
    },
    /// Deletes a capacity provider that no cluster uses.
    Delete {
        /// Name or ARN.
        name: String,
    },
}

/// Arguments of `capacity-provider create`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("kind").args(["auto_scaling_group", "managed", "file"]).required(true))]
pub struct Create {
    /// The name: up to 255 letters, digits, hyphens and underscores. It can't begin with aws, ecs or fargate.
    #[arg(required_unless_present = "file")]
    name: Option<String>,
    /// Name or ARN of the Auto Scaling group that starts the machines.
    #[arg(long, value_name = "GROUP", conflicts_with_all = ["ManagedFlags", "spot"])]
    auto_scaling_group: Option<String>,
    /// Uses Managed Instances: ECS launches and removes instances in the cluster as tasks need them.
    #[arg(long, conflicts_with = "Scaling")]
    managed: bool,
    /// CreateCapacityProvider's input as a file (JSON or YAML, `-` is stdin). The flags of Managed Instances override the file.
    #[arg(short, long, value_name = "FILE", conflicts_with = "Scaling")]
    file: Option<PathBuf>,
    #[command(flatten)]
    scaling: Scaling,
    /// A tag; repeat for more.
    #[arg(long, value_name = "KEY=VALUE", value_parser = flags::tag)]
    tag: Vec<Tag>,
    #[command(flatten)]
    instances: ManagedFlags,
    /// Launches Spot Instances.
    #[arg(long)]
    spot: bool,
}

/// ENABLED or DISABLED.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[value(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Switch {
    /// On.
    Enabled,
    /// Off.
    Disabled,
}

/// `managedScaling` and what goes with it.
#[derive(Debug, Clone, Copy, Default, Args)]
pub struct Scaling {
    /// Whether Drydock sets the group's desired size and lets tasks wait for an instance [initially DISABLED].
    #[arg(long, value_enum)]
    managed_scaling: Option<Switch>,
    /// The percentage of instances that should be in use [initially 100].
    #[arg(long, value_name = "PERCENT")]
    target_capacity: Option<i32>,
    /// The minimum number of instances to add at once [initially 1].
    #[arg(long, value_name = "INSTANCES")]
    minimum_scaling_step_size: Option<i32>,
    /// The maximum number of instances to add at once [initially 10000].
    #[arg(long, value_name = "INSTANCES")]
    maximum_scaling_step_size: Option<i32>,
    /// How long requested instances count as present, in seconds [initially 300].
    #[arg(long, value_name = "SECONDS")]
    instance_warmup_period: Option<i32>,
    /// Whether instances that run tasks other than daemons are protected from scale-in [initially DISABLED].
    #[arg(long, value_enum)]
    managed_termination_protection: Option<Switch>,
    /// Whether instances are drained when scale-in chooses them [initially ENABLED].
    #[arg(long, value_enum)]
    managed_draining: Option<Switch>,
}

impl Scaling {
    fn managed_scaling(self) -> Option<ManagedScaling> {
        let scaling = ManagedScaling {
            status: self.managed_scaling.map(|switch| match switch {
                Switch::Enabled => ManagedScalingStatus::Enabled.into(),
                Switch::Disabled => ManagedScalingStatus::Disabled.into(),
            }),
            target_capacity: self.target_capacity,
            minimum_scaling_step_size: self.minimum_scaling_step_size,
            maximum_scaling_step_size: self.maximum_scaling_step_size,
            instance_warmup_period: self.instance_warmup_period,
        };
        (scaling != ManagedScaling::default()).then_some(scaling)
    }

    fn protection(self) -> Option<i32> {
        self.managed_termination_protection.map(|switch| match switch {
            Switch::Enabled => ManagedTerminationProtection::Enabled.into(),
            Switch::Disabled => ManagedTerminationProtection::Disabled.into(),
        })
    }

    fn draining(self) -> Option<i32> {
        self.managed_draining.map(|switch| match switch {
            Switch::Enabled => ManagedDraining::Enabled.into(),
            Switch::Disabled => ManagedDraining::Disabled.into(),
        })
    }
}

/// Runs the verb.
///
/// # Errors
/// Those of the calls, or an answer with failures.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::Create(arguments) => Box::pin(create(context, *arguments)).await,
        Verb::Update { name, scaling, instances } => Box::pin(update(context, name, scaling, &instances)).await,
        Verb::List => {
            let answer = providers(context, Vec::new()).await?;
            context.screen.answer(&answer, || table(&answer.capacity_providers))
        }
        Verb::Describe { names } => describe(context, names).await,
        Verb::Delete { name } => delete(context, name).await,
    }
}

async fn create(context: &Context, arguments: Create) -> Result<(), Failure> {
    let Create { name, auto_scaling_group, managed, file, scaling, tag, instances, spot } = arguments;
    let mut request: CreateCapacityProviderRequest = context.request_from(file.as_deref(), INPUT)?;
    request.name = name.or(request.name);
    request.tags.extend(tag);
    if auto_scaling_group.is_some() {
        request.auto_scaling_group_provider = Some(AutoScalingGroupProvider {
            auto_scaling_group_arn: auto_scaling_group,
            managed_scaling: scaling.managed_scaling(),
            managed_termination_protection: scaling.protection(),
            managed_draining: scaling.draining(),
        });
    }
    if managed || spot || !instances.is_empty() || request.managed_instances_provider.is_some() {
        request.cluster = context.cluster_over(request.cluster);
        instances.complete(context, request.managed_instances_provider.get_or_insert_default(), spot).await?;
    }
    let answer = context.client.ask(Kind::Once, request).await?;
    context.screen.answer_line(&answer, || line("created", answer.capacity_provider.as_ref()))
}

async fn update(context: &Context, name: String, scaling: Scaling, instances: &ManagedFlags) -> Result<(), Failure> {
    let mut request = UpdateCapacityProviderRequest { name: Some(name.clone()), ..Default::default() };
    if instances.is_empty() {
        request.auto_scaling_group_provider = Some(AutoScalingGroupProviderUpdate {
            managed_scaling: scaling.managed_scaling(),
            managed_termination_protection: scaling.protection(),
            managed_draining: scaling.draining(),
        });
    } else {
        let mut response = providers(context, vec![name.clone()]).await?;
        context.none_failed(&response.failures)?;
        let provider = response.capacity_providers.pop().ok_or_else(|| Failure::incomplete("capacity provider"))?;
        let Some(settings) = provider.managed_instances_provider else {
            return Err(Failure::Usage(format!("these flags are for Managed Instances, which {name} doesn't have")));
        };
        request.cluster = provider.cluster;
        request.managed_instances_provider = Some(instances.update(context, settings).await?);
    }
    let answer = context.client.ask(Kind::Idempotent, request).await?;
    context.screen.answer_line(&answer, || line("updated", answer.capacity_provider.as_ref()))
}

async fn delete(context: &Context, name: String) -> Result<(), Failure> {
    let request = DeleteCapacityProviderRequest { capacity_provider: Some(name), ..Default::default() };
    let answer = context.client.ask(Kind::Once, request).await?;
    let provider = answer.capacity_provider.as_ref();
    if provider.is_some_and(|p| p.update_status() == CapacityProviderUpdateStatus::DeleteFailed) {
        return Err(Failure::Partly(text(provider.and_then(|p| p.update_status_reason.as_deref()))));
    }
    context.screen.answer_line(&answer, || line("deleted", provider))
}

/// All pages.
pub(super) async fn providers(
    context: &Context,
    names: Vec<String>,
) -> Result<DescribeCapacityProvidersResponse, Failure> {
    let mut all = DescribeCapacityProvidersResponse::default();
    let mut request = DescribeCapacityProvidersRequest {
        capacity_providers: names,
        include: vec![CapacityProviderField::Tags.into()],
        ..Default::default()
    };
    for _ in 0..PAGES_MAX {
        let page = context.client.ask(Kind::Read, request.clone()).await?;
        all.capacity_providers.extend(page.capacity_providers);
        all.failures = page.failures;
        request.next_token = page.next_token;
        if request.next_token.is_none() {
            break;
        }
    }
    Ok(all)
}

/// ECS's response, with the fleets of Managed Instances by their providers' names.
#[derive(Debug, Serialize)]
struct Description<'a> {
    #[serde(flatten)]
    answer: &'a DescribeCapacityProvidersResponse,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    fleets: BTreeMap<&'a str, ManagedFleet>,
}

async fn describe(context: &Context, names: Vec<String>) -> Result<(), Failure> {
    let answer = providers(context, names).await?;
    let mut fleets = BTreeMap::new();
    for provider in answer.capacity_providers.iter().filter(|provider| provider.managed_instances_provider.is_some()) {
        fleets.insert(provider.name(), managed_instances::fleet(context, provider).await?);
    }
    if context.screen.format != Format::Table {
        context.screen.document(&Description { answer: &answer, fleets })?;
        return context.none_failed(&answer.failures);
    }
    context.screen.rows(&table(&answer.capacity_providers))?;
    for provider in &answer.capacity_providers {
        if let Some(fleet) = fleets.get(provider.name()) {
            managed_instances::show(context, provider, fleet)?;
        }
    }
    let request = DescribeScalingRequest::default();
    let scaling: DescribeScalingResponse = context.client.ask(Kind::Read, request).await?;
    let described = |decision: &&ScalingDecision| {
        let arn = Some(decision.capacity_provider_arn.as_str());
        answer.capacity_providers.iter().any(|provider| provider.capacity_provider_arn.as_deref() == arn)
    };
    let decisions: Vec<&ScalingDecision> = scaling.decisions.iter().filter(described).collect();
    if !decisions.is_empty() {
        context.screen.line("")?;
        context.screen.rows(&decided(&decisions))?;
    }
    context.none_failed(&answer.failures)
}

fn line(done: &str, provider: Option<&CapacityProvider>) -> String {
    format!("{done} capacity provider {}", text(provider.and_then(|provider| provider.name.as_deref())))
}

fn table(providers: &[CapacityProvider]) -> Table {
    let mut table = Table::new(&["CAPACITY PROVIDER", "TYPE", "STATUS", "SCALING", "TARGET", "LAST UPDATE"]);
    for provider in providers {
        let scaling = provider.auto_scaling_group_provider.as_ref().and_then(|group| group.managed_scaling);
        table.row([
            text(provider.name.as_deref()),
            spelling::<CapacityProviderType>(provider.r#type),
            spelling::<CapacityProviderStatus>(provider.status),
            spelling::<ManagedScalingStatus>(scaling.and_then(|scaling| scaling.status)),
            number(scaling.and_then(|scaling| scaling.target_capacity)),
            spelling::<CapacityProviderUpdateStatus>(provider.update_status),
        ]);
    }
    table
}

/// What managed scaling decided, a line a cluster.
fn decided(decisions: &[&ScalingDecision]) -> Table {
    let heading =
        ["CLUSTER", "CAPACITY PROVIDER", "NEEDED", "RUNNING", "RESERVATION %", "TARGET %", "DESIRED", "LEAVING", "AGE"];
    let mut table = Table::new(&heading);
    let now = now();
    for decision in decisions {
        table.row([
            name_of(&decision.cluster_arn).to_owned(),
            name_of(&decision.capacity_provider_arn).to_owned(),
            decision.needed.to_string(),
            decision.running.to_string(),
            decision.reservation_percent.to_string(),
            decision.target_percent.to_string(),
            decision.desired_size.to_string(),
            decision.leaving_container_instance_arns.len().to_string(),
            age(now, decision.decided_at.as_ref()),
        ]);
    }
    table
}
