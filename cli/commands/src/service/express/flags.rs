//! The flags that describe an Express service, and the parts of requests that they become. Pure.

use clap::Args;
use drydock_client::flags;
use drydock_proto::ecs::{
    ExpressCpuArchitecture, ExpressGatewayContainer, ExpressGatewayScalingTarget, ExpressGatewayServiceScalingMetric,
    KeyValuePair, Secret,
};
use drydock_proto::json::WireEnum as _;

use crate::shared::inputs;

/// The flags that `service create` and `service deploy` share.
#[derive(Debug, Clone, Default, PartialEq, Args)]
#[command(next_help_heading = "Express services")]
pub(crate) struct ExpressFlags {
    /// The container's image.
    #[arg(long)]
    pub image: Option<String>,
    /// The port on which the container listens [initially 80].
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// The path that must respond with 200 [initially /].
    #[arg(long, value_name = "PATH")]
    pub health_check_path: Option<String>,
    /// A variable; repeat for more. Without a value, it is copied from your environment.
    #[arg(short, long, value_name = "NAME[=VALUE]", value_parser = inputs::variable)]
    env: Vec<KeyValuePair>,
    /// A variable from a secret or a parameter, which the execution role must be allowed to read; repeat for more.
    #[arg(long, value_name = "NAME=ARN", value_parser = flags::pair)]
    secret: Vec<(String, String)>,
    /// Removes a variable or a secret; repeat for more.
    #[arg(long, value_name = "NAME")]
    unset: Vec<String>,
    /// The CPU units of a task [initially 256].
    #[arg(long, value_name = "UNITS")]
    pub(super) cpu: Option<String>,
    /// The memory of a task [initially 512].
    #[arg(long, value_name = "MIB")]
    pub(super) memory: Option<String>,
    /// X86_64 or ARM64 [initially X86_64].
    #[arg(long, value_parser = architecture)]
    pub(super) architecture: Option<i32>,
    /// The minimum number of tasks [initially 1].
    #[arg(long, value_name = "COUNT")]
    pub(super) min_tasks: Option<i32>,
    /// The maximum number of tasks [initially 20].
    #[arg(long, value_name = "COUNT")]
    max_tasks: Option<i32>,
    /// AVERAGE_CPU, AVERAGE_MEMORY or REQUEST_COUNT_PER_TARGET, with the value that scaling aims at [initially AVERAGE_CPU=60].
    #[arg(long, value_name = "METRIC=TARGET", value_parser = goal)]
    scale_on: Option<Goal>,
    /// The application's role: name or ARN.
    #[arg(long, value_name = "ROLE")]
    pub(super) task_role: Option<String>,
    /// The role that pulls the image and reads the secrets: name or ARN [initially a default role].
    #[arg(long, value_name = "ROLE")]
    pub(super) execution_role: Option<String>,
    /// The container's command, after `--`.
    #[arg(last = true)]
    command: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
struct Goal {
    metric: i32,
    target: i32,
}

fn goal(text: &str) -> Result<Goal, String> {
    let (metric, target) = text.split_once('=').ok_or("write METRIC=TARGET, such as AVERAGE_CPU=60")?;
    Ok(Goal {
        metric: ExpressGatewayServiceScalingMetric::number(metric)
            .ok_or("METRIC is AVERAGE_CPU, AVERAGE_MEMORY or REQUEST_COUNT_PER_TARGET")?,
        target: target.parse().map_err(|_| format!("{target:?} isn't a whole number"))?,
    })
}

fn architecture(text: &str) -> Result<i32, String> {
    ExpressCpuArchitecture::number(text).ok_or_else(|| "write X86_64 or ARM64".to_owned())
}

impl ExpressFlags {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The whole container with the flags applied, or `None` if no flag concerns the container.
    pub(super) fn changed(&self, current: &ExpressGatewayContainer) -> Option<ExpressGatewayContainer> {
        let mut container = current.clone();
        container.image = self.image.clone().or(container.image);
        container.container_port = self.port.map(i32::from).or(container.container_port);
        if !self.command.is_empty() {
            container.command.clone_from(&self.command);
        }
        for name in &self.unset {
            remove_variable(&mut container, name);
        }
        for variable in &self.env {
            remove_variable(&mut container, variable.name());
            container.environment.push(variable.clone());
        }
        for (name, source) in &self.secret {
            remove_variable(&mut container, name);
            container.secrets.push(Secret { name: Some(name.clone()), value_from: Some(source.clone()) });
        }
        (container != *current).then_some(container)
    }

    pub(super) fn scaling_target(&self) -> Option<ExpressGatewayScalingTarget> {
        let target = ExpressGatewayScalingTarget {
            min_task_count: self.min_tasks,
            max_task_count: self.max_tasks,
            auto_scaling_metric: self.scale_on.map(|goal| goal.metric),
            auto_scaling_target_value: self.scale_on.map(|goal| goal.target),
        };
        (target != ExpressGatewayScalingTarget::default()).then_some(target)
    }
}

/// Variables and secrets share their names.
fn remove_variable(container: &mut ExpressGatewayContainer, name: &str) {
    container.environment.retain(|variable| variable.name() != name);
    container.secrets.retain(|secret| secret.name() != name);
}
