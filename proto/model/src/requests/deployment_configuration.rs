//! `deploymentConfiguration` of CreateService and UpdateService: ranges, and what belongs together (rule 2.3).

use drydock_proto::ecs::{
    DeploymentCircuitBreaker, DeploymentConfiguration, DeploymentEarlySuccessCriteria, DeploymentLifecycleHook,
    DeploymentLifecycleHookStage, DeploymentLifecycleHookTargetType, DeploymentStrategy, ServiceRevisionCleanup,
    ThresholdType,
};

use crate::deployment::{BAKE_MINUTES_MAX, CANARY_MIN, HOOK_TIMEOUT_MINUTES_MAX, STEP_MIN, percent, strategy, tenths};
use crate::error::AwsError;
use crate::error::Origin::{Aws, Gap};
use crate::field::{At as _, each};
use crate::functions::function;

/// Hooks of a service.
pub const HOOKS_MAX: usize = 20;
/// Bytes of a hook's `hookDetails`, and of those that its function gives back.
pub const HOOK_DETAILS_BYTES_MAX: usize = 16_384;

/// What the service itself says about how it may be deployed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Deployed {
    /// schedulingStrategy DAEMON.
    pub daemon: bool,
    /// The deployment controller is ECS.
    pub by_ecs: bool,
}

/// Refuses what Drydock can't do, or limits, while AWS may accept it.
fn unsupported<T>(text: impl Into<String>) -> Result<T, AwsError> {
    Err(AwsError::invalid_parameter(Gap, text))
}

fn refuse<T>(text: impl Into<String>) -> Result<T, AwsError> {
    Err(AwsError::invalid_parameter(Aws, text))
}

/// What the first release wanted of a request that chooses BLUE_GREEN; ECS does without.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check_bake_time(given: Option<&DeploymentConfiguration>) -> Result<(), AwsError> {
    let lacks = |given: &DeploymentConfiguration| {
        given.strategy() == DeploymentStrategy::BlueGreen && given.bake_time_in_minutes.is_none()
    };
    if given.is_some_and(lacks) {
        return refuse("bakeTimeInMinutes must be specified when the deployment strategy is BLUE_GREEN.");
    }
    Ok(())
}

/// What a request gives, member by member.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check_given(given: &DeploymentConfiguration) -> Result<(), AwsError> {
    check_minutes("bakeTimeInMinutes", given.bake_time_in_minutes)?;
    if let Some(breaker) = &given.deployment_circuit_breaker {
        check_breaker(breaker).at("deploymentCircuitBreaker/thresholdConfiguration")?;
    }
    if let Some(linear) = &given.linear_configuration {
        check_percent("stepPercent", linear.step_percent, STEP_MIN).at("linearConfiguration")?;
        check_minutes("stepBakeTimeInMinutes", linear.step_bake_time_in_minutes).at("linearConfiguration")?;
    }
    if let Some(canary) = &given.canary_configuration {
        check_percent("canaryPercent", canary.canary_percent, CANARY_MIN).at("canaryConfiguration")?;
        check_minutes("canaryBakeTimeInMinutes", canary.canary_bake_time_in_minutes).at("canaryConfiguration")?;
    }
    if let Some(criteria) = &given.early_success_criteria {
        check_criteria(criteria).at("earlySuccessCriteria")?;
    }
    let hooks = given.lifecycle_hooks.as_ref().map_or(&[][..], |list| &list.items);
    if hooks.len() > HOOKS_MAX {
        return unsupported(format!("lifecycleHooks cannot have more than {HOOKS_MAX} elements.")).at("lifecycleHooks");
    }
    each("lifecycleHooks", hooks, check_hook)
}

/// The whole as it takes effect: what a strategy, a scheduling strategy and a controller allow.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check_whole(whole: &DeploymentConfiguration, service: Deployed) -> Result<(), AwsError> {
    let strategy = strategy(whole);
    let rolling = strategy == DeploymentStrategy::Rolling;
    let name = strategy.as_str_name().trim_start_matches("DEPLOYMENT_STRATEGY_");
    let enabled = |breaker: &DeploymentCircuitBreaker| breaker.enable == Some(true);
    if !rolling && !service.by_ecs {
        return refuse(format!("The {name} deployment strategy is only supported with the ECS deployment controller."))
            .at("strategy");
    }
    if !rolling && service.daemon {
        return unsupported(format!("The {name} deployment strategy is not supported for services of type DAEMON."))
            .at("strategy");
    }
    if whole.deployment_circuit_breaker.as_ref().is_some_and(enabled) && !service.by_ecs {
        return refuse("The deployment circuit breaker can only be used with the ECS deployment controller.")
            .at("deploymentCircuitBreaker");
    }
    if whole.linear_configuration.is_some() && strategy != DeploymentStrategy::Linear {
        return refuse("linearConfiguration is only valid when the deployment strategy is LINEAR.")
            .at("linearConfiguration");
    }
    if whole.canary_configuration.is_some() && strategy != DeploymentStrategy::Canary {
        return refuse("canaryConfiguration is only valid when the deployment strategy is CANARY.")
            .at("canaryConfiguration");
    }
    if rolling && whole.lifecycle_hooks.as_ref().is_some_and(|list| !list.items.is_empty()) {
        return unsupported("lifecycleHooks are not valid when the deployment strategy is ROLLING.")
            .at("lifecycleHooks");
    }
    match whole.early_success_criteria.as_ref().filter(|criteria| criteria.enable == Some(true)) {
        Some(_) if !(rolling && service.by_ecs) => {
            refuse("earlySuccessCriteria can only be used with the ROLLING deployment strategy.")
                .at("earlySuccessCriteria")
        }
        Some(criteria) if criteria.healthy_percent < whole.minimum_healthy_percent => {
            refuse("The healthyPercent of earlySuccessCriteria must be greater than or equal to minimumHealthyPercent.")
                .at("earlySuccessCriteria/healthyPercent")
        }
        _ => Ok(()),
    }
}

/// Whether a bake time has no effect, because a rolling deployment bakes only while alarms watch it.
#[must_use]
pub fn has_idle_bake_time(whole: &DeploymentConfiguration) -> bool {
    strategy(whole) == DeploymentStrategy::Rolling
        && !whole.alarms.as_ref().is_some_and(|alarms| alarms.enable())
        && whole.bake_time_in_minutes() > 0
}

/// The rule of the log's schemas up to 7. AWS accepts such a bake time.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check_no_idle_bake_time(whole: &DeploymentConfiguration) -> Result<(), AwsError> {
    if has_idle_bake_time(whole) {
        let text = "bakeTimeInMinutes is not valid when the deployment strategy is ROLLING.";
        return Err(AwsError::invalid_parameter(crate::error::Origin::Gap, text));
    }
    Ok(())
}

fn check_minutes(name: &str, minutes: Option<i32>) -> Result<(), AwsError> {
    match minutes {
        Some(minutes) if !u32::try_from(minutes).is_ok_and(|minutes| minutes <= BAKE_MINUTES_MAX) => {
            refuse(format!("{name} must be between 0 and {BAKE_MINUTES_MAX}.")).at(name)
        }
        _ => Ok(()),
    }
}

fn check_percent(name: &str, given: Option<f64>, min: u32) -> Result<(), AwsError> {
    match given {
        Some(given) if tenths(given).is_none_or(|tenths| tenths < min) => {
            refuse(format!("{name} must be a multiple of 0.1 from {:?} to 100.0.", percent(min))).at(name)
        }
        _ => Ok(()),
    }
}

fn check_breaker(breaker: &DeploymentCircuitBreaker) -> Result<(), AwsError> {
    let Some(given) = &breaker.threshold_configuration else { return Ok(()) };
    if given.r#type() == ThresholdType::Unspecified {
        return refuse("thresholdConfiguration must have a type.");
    }
    match given.value {
        None => refuse("thresholdConfiguration must have a value."),
        Some(value) if value < 1 => refuse("The value of thresholdConfiguration must be at least 1."),
        Some(_) => Ok(()),
    }
}

fn check_criteria(criteria: &DeploymentEarlySuccessCriteria) -> Result<(), AwsError> {
    if criteria.healthy_percent.is_some_and(|percent| !(0..=100).contains(&percent)) {
        return refuse("The healthyPercent of earlySuccessCriteria must be between 0 and 100.");
    }
    let cleanup = criteria.source_service_revision_cleanup();
    let whole = criteria.healthy_percent.is_some() && cleanup != ServiceRevisionCleanup::Unspecified;
    if criteria.enable == Some(true) && !whole {
        return refuse("earlySuccessCriteria must have healthyPercent and sourceServiceRevisionCleanup when enabled.");
    }
    Ok(())
}

/// AWS_LAMBDA is what a hook is unless it says otherwise.
#[must_use]
pub fn has_function(hook: &DeploymentLifecycleHook) -> bool {
    hook.target_type() != DeploymentLifecycleHookTargetType::Pause
}

fn check_hook(hook: &DeploymentLifecycleHook) -> Result<(), AwsError> {
    if hook.lifecycle_stages.is_empty() {
        return refuse("A lifecycle hook must have at least one lifecycleStage.");
    }
    if has_function(hook) {
        check_function_hook(hook)?
    } else {
        check_pause_hook(hook)?
    }
    let minutes = hook.timeout_configuration.as_ref().and_then(|timeout| timeout.timeout_in_minutes);
    let in_range = |minutes: i32| u32::try_from(minutes).is_ok_and(|m| (1..=HOOK_TIMEOUT_MINUTES_MAX).contains(&m));
    match minutes {
        Some(minutes) if !in_range(minutes) => {
            refuse(format!("timeoutInMinutes must be between 1 and {HOOK_TIMEOUT_MINUTES_MAX}."))
                .at("timeoutConfiguration/timeoutInMinutes")
        }
        _ => Ok(()),
    }
}

fn check_function_hook(hook: &DeploymentLifecycleHook) -> Result<(), AwsError> {
    let Some(target) = &hook.hook_target_arn else {
        return refuse("hookTargetArn is required for an AWS_LAMBDA hook.");
    };
    function(target).at("hookTargetArn")?;
    let details = hook.hook_details.as_ref().map_or("{}", |details| &details.json);
    if details.len() > HOOK_DETAILS_BYTES_MAX {
        return unsupported(format!("hookDetails can have at most {HOOK_DETAILS_BYTES_MAX} bytes."));
    }
    // By gRPC any text may come.
    match serde_json::from_str::<serde_json::Map<String, serde_json::Value>>(details) {
        Ok(_) => Ok(()),
        Err(_) => unsupported("hookDetails must be a JSON object."),
    }
}

fn check_pause_hook(hook: &DeploymentLifecycleHook) -> Result<(), AwsError> {
    let lambda_only =
        [DeploymentLifecycleHookStage::TestTrafficShift, DeploymentLifecycleHookStage::ProductionTrafficShift];
    if hook.lifecycle_stages().any(|stage| lambda_only.contains(&stage)) {
        return refuse("PAUSE hooks cannot be configured at TEST_TRAFFIC_SHIFT or PRODUCTION_TRAFFIC_SHIFT.");
    }
    Ok(())
}
