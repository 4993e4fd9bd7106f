//! The part of `drydock capacity-provider` that concerns Managed Instances: their flags, and a provider's fleet.

use clap::Args;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Table;
use drydock_client::output::words::{facts, name_of};
use drydock_ec2::proto::ec2::{DescribeSubnetsRequest, Filter};
use drydock_ec2::proto::machines::{DescribeManagedFleetRequest, ManagedFleet};
use drydock_model::billing::dollars;
use drydock_proto::ecs::{
    BareMetal, BurstablePerformance, CapacityOptionType, CapacityProvider, CreateManagedInstancesProviderConfiguration,
    InfrastructureOptimization, InstanceLaunchTemplate, InstanceLaunchTemplateUpdate, InstanceRequirementsRequest,
    ManagedInstancesProvider, MemoryMiBRequest, UpdateManagedInstancesProviderConfiguration, VCpuCountRangeRequest,
};

use super::{cost, roles};

/// The settings of Managed Instances that can be changed later.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
#[command(next_help_heading = "Managed Instances")]
pub struct ManagedFlags {
    /// The number of vCPUs of an instance.
    #[arg(long, value_name = "MIN[-MAX]", value_parser = range)]
    vcpus: Option<Range>,
    /// The memory of an instance, in MiB.
    #[arg(long, value_name = "MIN[-MAX]", value_parser = range)]
    memory: Option<Range>,
    /// An allowed instance type, such as m6i.large or "c7*"; repeat or separate by commas for more.
    #[arg(long, value_name = "PATTERN", value_delimiter = ',')]
    instance_type: Vec<String>,
    /// A subnet; repeat or separate by commas for more [initially the default VPC's subnets].
    #[arg(long, value_delimiter = ',')]
    subnet: Vec<String>,
    /// A security group; repeat or separate by commas for more.
    #[arg(long, value_name = "GROUP", value_delimiter = ',')]
    security_group: Vec<String>,
    /// The size of an instance's data volume.
    #[arg(long, value_name = "GIB")]
    storage: Option<i32>,
    /// How long an instance may be idle before it is removed. -1 keeps idle instances.
    #[arg(long, value_name = "SECONDS", allow_negative_numbers = true)]
    scale_in_after: Option<i32>,
    /// The role with which ECS launches instances: name or ARN [initially a default role].
    #[arg(long, value_name = "ROLE")]
    infrastructure_role: Option<String>,
    /// The instances' profile: name or ARN [initially a default profile].
    #[arg(long, value_name = "PROFILE")]
    instance_profile: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Range {
    min: i32,
    max: Option<i32>,
}

fn range(text: &str) -> Result<Range, String> {
    let number = |text: &str| text.parse::<i32>().map_err(|_| "write MIN or MIN-MAX, such as 2-8".to_owned());
    let range = match text.split_once('-') {
        Some((min, max)) => Range { min: number(min)?, max: Some(number(max)?) },
        None => Range { min: number(text)?, max: None },
    };
    if range.max.is_some_and(|max| max < range.min) {
        return Err("the maximum is below the minimum".to_owned());
    }
    Ok(range)
}

impl ManagedFlags {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Puts the flags into a new provider, and supplies the roles and the subnets that the provider lacks.
    pub(super) async fn complete(
        &self,
        context: &Context,
        provider: &mut CreateManagedInstancesProviderConfiguration,
        uses_spot: bool,
    ) -> Result<(), Failure> {
        let template = provider.instance_launch_template.get_or_insert_default();
        self.merge(template);
        if uses_spot {
            template.set_capacity_option_type(CapacityOptionType::Spot);
        }
        let network = template.network_configuration.get_or_insert_default();
        if network.subnets.is_empty() {
            network.subnets = default_subnets(context).await?;
        }
        template.ec2_instance_profile_arn = Some(self.profile_arn(context, template).await?);
        let role = self.infrastructure_role.as_deref().or(provider.infrastructure_role_arn.as_deref());
        provider.infrastructure_role_arn = Some(roles::MANAGED_INSTANCES.unless_chosen(context, role).await?);
        provider.infrastructure_optimization = self.optimization().or(provider.infrastructure_optimization);
        Ok(())
    }

    /// An update that keeps every setting for which no flag was given.
    pub(super) async fn update(
        &self,
        context: &Context,
        provider: ManagedInstancesProvider,
    ) -> Result<UpdateManagedInstancesProviderConfiguration, Failure> {
        let mut template = provider.instance_launch_template.ok_or_else(|| Failure::incomplete("launch template"))?;
        self.merge(&mut template);
        let role_arn = roles::arn_of(context, self.infrastructure_role.as_deref()).await?;
        let profile_arn = self.profile_arn(context, &template).await?;
        Ok(UpdateManagedInstancesProviderConfiguration {
            infrastructure_role_arn: role_arn.or(provider.infrastructure_role_arn),
            instance_launch_template: Some(InstanceLaunchTemplateUpdate {
                ec2_instance_profile_arn: Some(profile_arn),
                network_configuration: template.network_configuration,
                storage_configuration: template.storage_configuration,
                instance_metadata_tags_propagation: template.instance_metadata_tags_propagation,
                local_storage_configuration: template.local_storage_configuration,
                monitoring: template.monitoring,
                instance_requirements: template.instance_requirements,
                capacity_reservations: template.capacity_reservations,
            }),
            propagate_tags: provider.propagate_tags,
            infrastructure_optimization: self.optimization().or(provider.infrastructure_optimization),
            auto_repair_configuration: provider.auto_repair_configuration,
        })
    }

    async fn profile_arn(&self, context: &Context, template: &InstanceLaunchTemplate) -> Result<String, Failure> {
        let profile = self.instance_profile.as_deref().or(template.ec2_instance_profile_arn.as_deref());
        roles::instance_profile(context, profile).await
    }

    fn optimization(&self) -> Option<InfrastructureOptimization> {
        self.scale_in_after.map(|seconds| InfrastructureOptimization { scale_in_after: Some(seconds) })
    }

    fn merge(&self, template: &mut InstanceLaunchTemplate) {
        if !self.subnet.is_empty() {
            template.network_configuration.get_or_insert_default().subnets.clone_from(&self.subnet);
        }
        if !self.security_group.is_empty() {
            template.network_configuration.get_or_insert_default().security_groups.clone_from(&self.security_group);
        }
        if self.storage.is_some() {
            template.storage_configuration.get_or_insert_default().storage_size_gi_b = self.storage;
        }
        if let Some(Range { min, max }) = self.vcpus {
            requirements(template).v_cpu_count = Some(VCpuCountRangeRequest { min: Some(min), max });
        }
        if let Some(Range { min, max }) = self.memory {
            requirements(template).memory_mi_b = Some(MemoryMiBRequest { min: Some(min), max });
        }
        if !self.instance_type.is_empty() {
            let requirements = requirements(template);
            requirements.allowed_instance_types.clone_from(&self.instance_type);
            // A provider can have only one of the two lists.
            requirements.excluded_instance_types.clear();
            // AWS excludes these kinds by default, even if the list names them.
            requirements.burstable_performance.get_or_insert(BurstablePerformance::Included.into());
            requirements.bare_metal.get_or_insert(BareMetal::Included.into());
        }
    }
}

/// ECS demands both minimums as soon as there is any requirement.
fn requirements(template: &mut InstanceLaunchTemplate) -> &mut InstanceRequirementsRequest {
    template.instance_requirements.get_or_insert_with(|| InstanceRequirementsRequest {
        v_cpu_count: Some(VCpuCountRangeRequest { min: Some(1), max: None }),
        memory_mi_b: Some(MemoryMiBRequest { min: Some(1), max: None }),
        ..Default::default()
    })
}

async fn default_subnets(context: &Context) -> Result<Vec<String>, Failure> {
    let filter = Filter { name: Some("default-for-az".to_owned()), values: vec!["true".to_owned()] };
    let request = DescribeSubnetsRequest { filters: vec![filter], ..Default::default() };
    let subnets = context.client.ask(Kind::Read, request).await?.subnets;
    if subnets.is_empty() {
        return Err(Failure::Other("the region has no default subnets: give --subnet".to_owned()));
    }
    Ok(subnets.into_iter().filter_map(|subnet| subnet.subnet_id).collect())
}

/// The instances, the cost and the problem of a provider.
pub(super) async fn fleet(context: &Context, provider: &CapacityProvider) -> Result<ManagedFleet, Failure> {
    context.client.ask(Kind::Read, DescribeManagedFleetRequest { capacity_provider: provider.name().to_owned() }).await
}

/// Prints a provider's fleet below the table of providers.
pub(super) fn show(context: &Context, provider: &CapacityProvider, fleet: &ManagedFleet) -> Result<(), Failure> {
    let amount = |micro_usd: u64| dollars(micro_usd.saturating_mul(1_000));
    let hourly = cost::cents(&amount(fleet.machines.iter().map(|machine| machine.hourly_micro_usd).sum()));
    let accrued = cost::cents(&amount(fleet.cost_micro_usd));
    let summary = [
        ("cluster", name_of(provider.cluster()).to_owned()),
        ("instances", fleet.machines.len().to_string()),
        ("estimated cost on AWS", format!("{hourly} an hour now, and {accrued} so far")),
        ("problem", fleet.problem.clone()),
    ];
    context.screen.text(&format!("\n{}\n", facts(provider.name(), &summary)))?;
    let mut table = Table::new(&["INSTANCE", "TYPE", "ZONE", "PHASE", "AN HOUR"]);
    for machine in &fleet.machines {
        table.row([
            machine.instance_id.clone(),
            machine.instance_type.clone(),
            machine.availability_zone.clone(),
            machine.phase.clone(),
            cost::cents(&amount(machine.hourly_micro_usd)),
        ]);
    }
    context.screen.rows(&table)
}
