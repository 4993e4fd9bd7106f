//! Where a container with the log driver `awslogs` writes: its log group and its log stream (rule 2.6). The
//! controllers and the agents say the same by it.

use drydock_proto::ecs::{ContainerDefinition, LogConfiguration, LogDriver};

use crate::arn::partition;

/// The name under which the proxy of Service Connect appears in logs.
pub const SERVICE_CONNECT_CONTAINER: &str = "ecs-service-connect";
/// Every record in the embedded metric format has this text. It is also the filter pattern for such events.
pub const EMBEDDED_METRICS_MARK: &str = "CloudWatchMetrics";
/// The reader of those events, by the name under which agents store its positions. It can never change.
pub const EMBEDDED_METRICS_READER: &str = "embedded metrics";

/// The options of `awslogs` that say where.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Awslogs<'a> {
    /// `awslogs-region`
    pub region: &'a str,
    /// `awslogs-group`
    pub group: &'a str,
    /// `awslogs-create-group`: whether a group that isn't there is created.
    pub creates_group: bool,
    prefix: Option<&'a str>,
    /// `awslogs-stream`: of Docker's driver, beside ECS's prefix.
    stream: Option<&'a str>,
}

impl<'a> Awslogs<'a> {
    /// Those of a container; `None` where it logs by another driver.
    #[must_use]
    pub fn of(container: &'a ContainerDefinition) -> Option<Self> {
        Self::of_configuration(container.log_configuration.as_ref()?)
    }

    /// `None` if the configuration has another driver, or lacks the region or the group.
    #[must_use]
    pub fn of_configuration(log: &'a LogConfiguration) -> Option<Self> {
        if log.log_driver() != LogDriver::Awslogs {
            return None;
        }
        let option = |name: &str| log.options.get(name).map(String::as_str).filter(|value| !value.is_empty());
        Some(Self {
            region: option("awslogs-region")?,
            group: option("awslogs-group")?,
            creates_group: option("awslogs-create-group").is_some_and(is_true),
            prefix: option("awslogs-stream-prefix"),
            stream: option("awslogs-stream"),
        })
    }

    /// The stream's name: `prefix/container/task-id`; without a prefix the runtime's id of the container.
    #[must_use]
    pub fn stream(&self, container: &str, task_id: &str, runtime_id: &str) -> String {
        match (self.prefix, self.stream) {
            (Some(prefix), _) => format!("{prefix}/{container}/{task_id}"),
            (None, Some(stream)) => stream.to_owned(),
            (None, None) => runtime_id.to_owned(),
        }
    }
}

/// As Docker reads a boolean option.
#[must_use]
pub fn is_true(value: &str) -> bool {
    matches!(value, "1" | "t" | "T" | "true" | "TRUE" | "True")
}

/// A log group's ARN, without the `:*` that stands for its streams.
#[must_use]
pub fn group_arn(region: &str, account: &str, group: &str) -> String {
    format!("arn:{}:logs:{region}:{account}:log-group:{group}", partition(region))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use drydock_proto::ecs::{ContainerDefinition, LogConfiguration, LogDriver};

    use super::Awslogs;

    fn container(driver: LogDriver, options: &[(&str, &str)]) -> ContainerDefinition {
        let options: BTreeMap<_, _> = options.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let log = LogConfiguration { log_driver: Some(driver.into()), options, ..LogConfiguration::default() };
        ContainerDefinition { log_configuration: Some(log), ..ContainerDefinition::default() }
    }

    // rule: 2.6/awslogs-delivery
    #[test]
    fn streams_are_named_as_ecs_names_them() {
        let place = [("awslogs-region", "r"), ("awslogs-group", "/ecs/web")];
        let table: &[(&[(&str, &str)], &str)] = &[
            (&[("awslogs-stream-prefix", "ecs")], "ecs/app/0123"),
            (&[("awslogs-stream-prefix", "ecs"), ("awslogs-stream", "mine")], "ecs/app/0123"),
            (&[("awslogs-stream", "mine")], "mine"),
            (&[], "d0c4"),
        ];
        for (more, expected) in table {
            let container = container(LogDriver::Awslogs, &[&place[..], more].concat());
            let found = Awslogs::of(&container).map(|log| (log.group, log.stream("app", "0123", "d0c4")));
            assert_eq!(found, Some(("/ecs/web", (*expected).to_owned())));
        }
        assert_eq!(Awslogs::of(&container(LogDriver::JsonFile, &place)), None);
        assert_eq!(Awslogs::of(&ContainerDefinition::default()), None);
    }
}
