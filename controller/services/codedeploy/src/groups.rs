//! Deployment groups: a service of ECS with its two target groups, and how it is deployed.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::{Apply, AwsError, Document, Query, Scope, State, refused};

use crate::applications::application;
use crate::configurations::{ALL_AT_ONCE, LAMBDA_ALL_AT_ONCE, configuration};
use crate::deployments::deployments_of;
use crate::group_checks::{check, check_others};
use crate::names::{APPLICATION, GROUP, NAMED_CONFIGURATION, page};
use crate::proto::codedeploy::{
    BlueGreenDeploymentConfiguration, ComputePlatform, CreateDeploymentGroupInput, CreateDeploymentGroupOutput,
    DeleteDeploymentGroupInput, DeleteDeploymentGroupOutput, DeploymentGroupInfo, DeploymentInfo,
    DeploymentReadyAction, DeploymentStatus, GetDeploymentGroupInput, GetDeploymentGroupOutput, InstanceAction,
    LastDeploymentInfo, ListDeploymentGroupsInput, ListDeploymentGroupsOutput, UpdateDeploymentGroupInput,
    UpdateDeploymentGroupOutput,
};
use crate::proto::state::{CodeDeployGroup, CodeDeployment};
use crate::refusals::no_group;
use crate::tags::tagged;
use crate::{alarms, triggers};

/// Deployment groups of an application.
const GROUPS_MAX: usize = 1_000;

/// Under the names of its application and its own.
impl Document for CodeDeployGroup {
    const KIND: &'static str = "codedeploy:deployment-group";
}

/// What the names of an application's groups begin with.
pub(super) fn in_application(application: &str) -> String {
    format!("{application}/")
}

fn key(application: &str, group: &str) -> String {
    in_application(application) + group
}

/// One that is there, by the names that a request gives.
///
/// # Errors
/// The application or the group isn't there.
pub(super) fn group(
    state: &State,
    scope: &Scope,
    of: Option<&str>,
    name: Option<&str>,
) -> Result<CodeDeployGroup, AwsError> {
    application(state, scope, of)?;
    let name = GROUP.name(name)?;
    state.document(scope, &key(of.unwrap_or_default(), name)).ok_or_else(|| no_group(name))
}

/// What both requests have in common, as the second has it.
fn as_update(request: &CreateDeploymentGroupInput) -> UpdateDeploymentGroupInput {
    let request = request.clone();
    UpdateDeploymentGroupInput {
        application_name: request.application_name,
        current_deployment_group_name: request.deployment_group_name,
        new_deployment_group_name: None,
        deployment_config_name: request.deployment_config_name,
        ec2_tag_filters: request.ec2_tag_filters,
        on_premises_instance_tag_filters: request.on_premises_instance_tag_filters,
        auto_scaling_groups: request.auto_scaling_groups,
        service_role_arn: request.service_role_arn,
        trigger_configurations: request.trigger_configurations,
        alarm_configuration: request.alarm_configuration,
        auto_rollback_configuration: request.auto_rollback_configuration,
        outdated_instances_strategy: request.outdated_instances_strategy,
        deployment_style: request.deployment_style,
        blue_green_deployment_configuration: request.blue_green_deployment_configuration,
        load_balancer_info: request.load_balancer_info,
        ec2_tag_set: request.ec2_tag_set,
        ecs_services: request.ecs_services,
        on_premises_tag_set: request.on_premises_tag_set,
        ec2_deployment_options: request.ec2_deployment_options,
        deployment_queue: request.deployment_queue,
        termination_hook_enabled: request.termination_hook_enabled,
        given_empty: Vec::new(),
    }
}

/// With what holds where nothing is said: `aws ecs deploy` reads both waits.
fn with_waits(mut given: BlueGreenDeploymentConfiguration) -> BlueGreenDeploymentConfiguration {
    let ready = given.deployment_ready_option.get_or_insert_default();
    ready.action_on_timeout.get_or_insert(DeploymentReadyAction::ContinueDeployment.into());
    ready.wait_time_in_minutes.get_or_insert(0);
    let ends = given.terminate_blue_instances_on_deployment_success.get_or_insert_default();
    ends.action.get_or_insert(InstanceAction::Terminate.into());
    ends.termination_wait_time_in_minutes.get_or_insert(0);
    given
}

/// A group with what a request changes.
///
/// # Errors
/// It wouldn't be one that can be deployed.
fn changed(
    apply: &Apply<'_>,
    known: DeploymentGroupInfo,
    request: &UpdateDeploymentGroupInput,
) -> Result<DeploymentGroupInfo, AwsError> {
    let (state, scope) = (&*apply.state, apply.scope);
    check_others(request)?;
    triggers::check(apply, &request.trigger_configurations)?;
    alarms::check(apply, request.alarm_configuration.as_ref())?;
    // In earlier entries, an empty list in JSON keeps the triggers.
    let clears_triggers = |name: &String| {
        name.ends_with("triggerConfigurations")
            || (name == "triggerConfigurations[]" && apply.schema >= drydock_kit::SCHEMA_FAIR_STORES)
    };
    let keeps_triggers = request.trigger_configurations.is_empty() && !request.given_empty.iter().any(clears_triggers);
    let request = request.clone();
    let ecs_services = if request.ecs_services.is_empty() { known.ecs_services } else { request.ecs_services };
    let made = DeploymentGroupInfo {
        deployment_config_name: request.deployment_config_name.or(known.deployment_config_name),
        service_role_arn: request.service_role_arn.or(known.service_role_arn),
        alarm_configuration: request.alarm_configuration.or(known.alarm_configuration),
        auto_rollback_configuration: request.auto_rollback_configuration.or(known.auto_rollback_configuration),
        outdated_instances_strategy: request.outdated_instances_strategy.or(known.outdated_instances_strategy),
        deployment_style: request.deployment_style.or(known.deployment_style),
        blue_green_deployment_configuration: request
            .blue_green_deployment_configuration
            .map(with_waits)
            .or(known.blue_green_deployment_configuration),
        load_balancer_info: request.load_balancer_info.or(known.load_balancer_info),
        ecs_services,
        trigger_configurations: if keeps_triggers {
            known.trigger_configurations
        } else {
            request.trigger_configurations
        },
        ..known
    };
    configuration(
        state,
        scope,
        NAMED_CONFIGURATION.name(made.deployment_config_name.as_deref())?,
        made.compute_platform(),
    )?;
    check(state, scope, &made)?;
    Ok(made)
}

pub(super) fn create_deployment_group(
    apply: &mut Apply<'_>,
    request: &CreateDeploymentGroupInput,
) -> Result<CreateDeploymentGroupOutput, AwsError> {
    let scope = apply.scope;
    let owner = application(apply.state, scope, request.application_name.as_deref())?.info.unwrap_or_default();
    let name = GROUP.name(request.deployment_group_name.as_deref())?;
    let tags = tagged(Vec::new(), &request.tags)?;
    let default_configuration =
        if owner.compute_platform() == ComputePlatform::Lambda { LAMBDA_ALL_AT_ONCE } else { ALL_AT_ONCE };
    let known = DeploymentGroupInfo {
        application_name: owner.application_name.clone(),
        deployment_group_id: Some(apply.ids.uuid()),
        deployment_group_name: Some(name.to_owned()),
        deployment_config_name: Some(default_configuration.to_owned()),
        compute_platform: owner.compute_platform,
        termination_hook_enabled: Some(false),
        ..DeploymentGroupInfo::default()
    };
    let key = key(owner.application_name(), name);
    if apply.state.document::<CodeDeployGroup>(scope, &key).is_some() {
        let text = format!("An Deployment Group with the name {name} already exists for this application.");
        return Err(refused(Aws, "DeploymentGroupAlreadyExistsException", text));
    }
    let info = changed(apply, known, &as_update(request))?;
    let beside = in_application(owner.application_name());
    if apply.state.names_of::<CodeDeployGroup>(scope, &beside, |_| true).len() >= GROUPS_MAX {
        let text = format!("You have reached the limit on the number of deployment groups: {GROUPS_MAX}");
        return Err(refused(Origin::Quota, "DeploymentGroupLimitExceededException", text));
    }
    let deployment_group_id = info.deployment_group_id.clone();
    apply.put_document(scope, &key, &CodeDeployGroup { info: Some(info), tags });
    Ok(CreateDeploymentGroupOutput { deployment_group_id })
}

/// Another name is that of its deployments, too.
pub(super) fn update_deployment_group(
    apply: &mut Apply<'_>,
    request: &UpdateDeploymentGroupInput,
) -> Result<UpdateDeploymentGroupOutput, AwsError> {
    let (scope, of) = (apply.scope, request.application_name.as_deref());
    let CodeDeployGroup { info, tags } =
        group(apply.state, scope, of, request.current_deployment_group_name.as_deref())?;
    let info = info.unwrap_or_default();
    let (of, before) = (of.unwrap_or_default(), info.deployment_group_name().to_owned());
    let name = match request.new_deployment_group_name.as_deref() {
        None => before.as_str(),
        given => GROUP.name(given)?,
    };
    if name != before && apply.state.document::<CodeDeployGroup>(scope, &key(of, name)).is_some() {
        let text = format!("An Deployment Group with the name {name} already exists for this application.");
        return Err(refused(Aws, "DeploymentGroupAlreadyExistsException", text));
    }
    let mut info = changed(apply, info, request)?;
    if name != before {
        apply.remove_document::<CodeDeployGroup>(scope, &key(of, &before));
        info.deployment_group_name = Some(name.to_owned());
        for row in deployments_of(apply.state, scope, &info) {
            let info = DeploymentInfo { deployment_group_name: Some(name.to_owned()), ..row.info.unwrap_or_default() };
            let id = info.deployment_id().to_owned();
            apply.put_document(scope, &id, &CodeDeployment { info: Some(info), ..row });
        }
    }
    apply.put_document(scope, &key(of, name), &CodeDeployGroup { info: Some(info), tags });
    Ok(UpdateDeploymentGroupOutput::default())
}

pub(super) fn get_deployment_group(
    query: &Query<'_>,
    request: &GetDeploymentGroupInput,
) -> Result<GetDeploymentGroupOutput, AwsError> {
    let (state, scope, of) = (query.state, query.scope, request.application_name.as_deref());
    let found = group(state, scope, of, request.deployment_group_name.as_deref())?;
    let mut info = found.info.unwrap_or_default();
    let rows = deployments_of(state, scope, &info);
    let mut all: Vec<DeploymentInfo> = rows.into_iter().filter_map(|row| row.info).collect();
    let at = |one: &DeploymentInfo| one.create_time.map(|at| (at.seconds, at.nanos));
    all.sort_by_key(at);
    let succeeded = all.iter().rfind(|one| one.status() == DeploymentStatus::Succeeded);
    info.last_successful_deployment = succeeded.map(last);
    info.last_attempted_deployment = all.last().map(last);
    info.target_revision = all.last().and_then(|one| one.revision.clone());
    Ok(GetDeploymentGroupOutput { deployment_group_info: Some(info) })
}

fn last(of: &DeploymentInfo) -> LastDeploymentInfo {
    LastDeploymentInfo {
        deployment_id: of.deployment_id.clone(),
        status: of.status,
        end_time: of.complete_time,
        create_time: of.create_time,
    }
}

pub(super) fn list_deployment_groups(
    query: &Query<'_>,
    request: &ListDeploymentGroupsInput,
) -> Result<ListDeploymentGroupsOutput, AwsError> {
    let (scope, name) = (query.scope, request.application_name.as_deref());
    application(query.state, scope, name)?;
    let beside = in_application(name.unwrap_or_default());
    let all = query.state.names_of::<CodeDeployGroup>(scope, &beside, |_| true);
    let names = all.iter().filter_map(|key| key.strip_prefix(beside.as_str())).map(str::to_owned);
    let list = format!("ListDeploymentGroups {beside}");
    let (deployment_groups, next_token) = page(&list, request.next_token.as_deref(), names)?;
    Ok(ListDeploymentGroupsOutput { application_name: name.map(str::to_owned), deployment_groups, next_token })
}

/// One that isn't there is as good as deleted, as on AWS. A deployment that goes on has all that it needs.
pub(super) fn delete_deployment_group(
    apply: &mut Apply<'_>,
    request: &DeleteDeploymentGroupInput,
) -> Result<DeleteDeploymentGroupOutput, AwsError> {
    let of = APPLICATION.name(request.application_name.as_deref())?;
    let name = GROUP.name(request.deployment_group_name.as_deref())?;
    apply.remove_document::<CodeDeployGroup>(apply.scope, &key(of, name));
    Ok(DeleteDeploymentGroupOutput::default())
}
