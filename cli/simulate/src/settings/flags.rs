//! The flags that change settings and requests in a rehearsal. Pure.

use clap::Args;
use drydock_client::service_flags::DeploymentFlags;
use drydock_rehearsal::rate::Rate;
use drydock_rehearsal::units::Span;
use drydock_rehearsal::{DEREGISTRATION_DELAY, REQUESTS_MAX};
use serde_json::json;

use super::names::Setting;

/// The longest request in milliseconds, which is the longest idle timeout of a load balancer. A longer time is refused.
const REQUEST_MS_MAX: u64 = 4_000_000;

/// Settings that change with the rehearsed deployment.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Settings of the rehearsed deployment")]
pub(crate) struct SettingFlags {
    /// Changes a field of UpdateService or ModifyTargetGroup, or a target group attribute; repeat for more. The prefix SERVICE: or
    /// TARGET_GROUP: limits the change to that resource.
    #[arg(long, value_name = "NAME=VALUE", value_parser = Setting::parse, group = "what")]
    set: Vec<Setting>,
    /// How long ECS ignores the failed health checks of a new task.
    #[arg(long, value_name = "SECONDS", value_parser = seconds, alias = "grace-period", alias = "health-check-grace-period-seconds")]
    health_check_grace_period: Option<u32>,
    /// How long a target drains before its task is stopped.
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    deregistration_delay: Option<u32>,
    /// The interval between the target group's health checks.
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    health_check_interval: Option<u32>,
    /// How long the target group's health check waits for a response.
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    health_check_timeout: Option<u32>,
    /// The consecutive successes that make an unhealthy target healthy.
    #[arg(long, value_name = "COUNT")]
    healthy_threshold: Option<u32>,
    /// The consecutive failures that make a target unhealthy.
    #[arg(long, value_name = "COUNT")]
    unhealthy_threshold: Option<u32>,
    #[command(flatten)]
    deployment: DeploymentFlags,
    /// The requests that users send in a second.
    #[arg(long, value_name = "RATE", value_parser = rate)]
    pub(crate) request_rate: Option<Rate>,
    /// How long the longest requests take, such as 200ms or 45s.
    #[arg(long, value_name = "TIME", value_parser = request_time)]
    pub(super) request_time: Option<Span>,
}

impl SettingFlags {
    pub(crate) fn of(set: Vec<Setting>) -> Self {
        Self { set, ..Self::default() }
    }

    /// Whether any of the flags is on the command line.
    pub(crate) fn are_given(&self) -> bool {
        self.request_rate.is_some() || self.request_time.is_some() || !self.settings().is_ok_and(|all| all.is_empty())
    }

    /// The services and target groups that `--set` names.
    pub(crate) fn scopes(&self) -> impl Iterator<Item = &String> {
        self.set.iter().filter_map(|setting| setting.scope.as_ref())
    }

    /// All settings in the order in which they are applied, so that a setting for one resource overrides a general setting.
    pub(super) fn settings(&self) -> Result<Vec<Setting>, String> {
        let mut settings = self.set.clone();
        let numbers = [
            ("healthCheckGracePeriodSeconds", self.health_check_grace_period),
            (DEREGISTRATION_DELAY, self.deregistration_delay),
            ("HealthCheckIntervalSeconds", self.health_check_interval),
            ("HealthCheckTimeoutSeconds", self.health_check_timeout),
            ("HealthyThresholdCount", self.healthy_threshold),
            ("UnhealthyThresholdCount", self.unhealthy_threshold),
        ];
        for (name, number) in numbers {
            if let Some(number) = number {
                settings.push(Setting::new(name, &number.to_string())?);
            }
        }
        let mut configuration = None;
        self.deployment.merge(&mut configuration);
        for (name, value) in json!(configuration).as_object().into_iter().flatten() {
            settings.push(Setting::new(&format!("deploymentConfiguration.{name}"), &value.to_string())?);
        }
        // A structure comes before its fields, which it would otherwise replace.
        settings.sort_by_key(|setting| (setting.scope.clone(), setting.name.clone()));
        for pair in settings.windows(2) {
            if pair[0].scope == pair[1].scope && pair[0].name == pair[1].name && pair[0].value != pair[1].value {
                return Err(format!("{} is set to both {} and {}", pair[0].name, pair[0].value, pair[1].value));
            }
        }
        Ok(settings)
    }
}

fn seconds(text: &str) -> Result<u32, String> {
    let time = Span::read(text).filter(|time| time.0.is_multiple_of(1_000));
    let seconds = text.parse().ok().or_else(|| u32::try_from(time?.0 / 1_000).ok());
    seconds.ok_or_else(|| "write whole seconds, such as 90 or 90s".to_owned())
}

fn rate(text: &str) -> Result<Rate, String> {
    let rate = serde_json::from_str::<Rate>(text).ok();
    let rate = rate.filter(|rate| rate.thousandths > 0 && *rate <= Rate::whole(REQUESTS_MAX));
    rate.ok_or_else(|| format!("write a number from 0.001 to {REQUESTS_MAX}"))
}

fn request_time(text: &str) -> Result<Span, String> {
    let time = Span::read(text).filter(|time| (1..=REQUEST_MS_MAX).contains(&time.0));
    time.ok_or_else(|| format!("write a time from 1ms to {}, such as 45s", Span(REQUEST_MS_MAX).written()))
}
