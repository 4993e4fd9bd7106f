//! Log drivers and FireLens (rule 2.6).

use std::collections::BTreeMap;

use drydock_proto::ecs::{ContainerDefinition, FirelensConfigurationType, LogConfiguration, LogDriver};

use super::{each_container, setting};
use crate::error::AwsError;
use crate::error::Origin::{Aws, Gap};
use crate::field::At as _;
use crate::rules::Rules;

/// The options of `awslogs` that ECS passes on.
const AWSLOGS: [&str; 8] = [
    "awslogs-create-group",
    "awslogs-datetime-format",
    "awslogs-group",
    "awslogs-multiline-pattern",
    "awslogs-region",
    "awslogs-stream-prefix",
    "max-buffer-size",
    "mode",
];

/// Checks a container's log configuration.
pub(super) fn check(container: &ContainerDefinition, rules: Rules) -> Result<(), AwsError> {
    if let Some(firelens) = &container.firelens_configuration
        && firelens.r#type() == FirelensConfigurationType::Unspecified
    {
        return Err(setting(Aws, container, "'firelensConfiguration.type' must be fluentd or fluentbit.")
            .at("firelensConfiguration/type"));
    }
    container
        .log_configuration
        .as_ref()
        .map_or(Ok(()), |log| check_driver(container, log, rules).at("logConfiguration"))
}

fn check_driver(container: &ContainerDefinition, log: &LogConfiguration, rules: Rules) -> Result<(), AwsError> {
    let option = |name: &str| log.options.get(name).is_some_and(|value| !value.is_empty());
    match log.log_driver() {
        LogDriver::Unspecified => {
            return Err(setting(Aws, container, "'logConfiguration.logDriver' must be specified."));
        }
        LogDriver::Awslogs if log.options.get("awslogs-group").is_some_and(String::is_empty) => {
            let text = "Log driver awslogs option 'awslogs-group' should not be null or empty.";
            return Err(AwsError::client(Aws, text).at("options/awslogs-group"));
        }
        LogDriver::Awslogs if !option("awslogs-region") || !option("awslogs-group") => {
            let lacking = ["awslogs-region", "awslogs-group"].into_iter().filter(|name| !option(name));
            let lacking: Vec<&str> = lacking.collect();
            return Err(AwsError::client(Aws, format!("Log driver awslogs requires options: {}", lacking.join(", ")))
                .at("options"));
        }
        LogDriver::Awslogs if rules != Rules::First => check_awslogs(&log.options)?,
        LogDriver::Splunk if !option("splunk-url") => {
            return Err(
                AwsError::client(Aws, "Log driver splunk requires options: splunk-url, splunk-token").at("options")
            );
        }
        _ => {}
    }
    let is_whole = |text: &Option<String>| text.as_deref().is_some_and(|text| !text.is_empty());
    if !log.secret_options.iter().all(|secret| is_whole(&secret.name) && is_whole(&secret.value_from)) {
        return Err(setting(Aws, container, "A secret option must have 'name' and 'valueFrom'.").at("secretOptions"));
    }
    Ok(())
}

fn check_awslogs(options: &BTreeMap<String, String>) -> Result<(), AwsError> {
    let unknown: Vec<&str> = options.keys().map(String::as_str).filter(|name| !AWSLOGS.contains(name)).collect();
    if let Some(first) = unknown.first() {
        return Err(AwsError::client(Gap, format!("Log driver awslogs disallows options: {}", unknown.join(", ")))
            .at(format_args!("options/{first}")));
    }
    match options.get("awslogs-create-group") {
        Some(create) if !create.is_empty() && !create.eq_ignore_ascii_case("true") => Err(AwsError::client(
            Aws,
            "Log driver awslogs option 'awslogs-create-group' should only be set to 'true', else omit option.",
        )
        .at("options/awslogs-create-group")),
        _ => Ok(()),
    }
}

/// Checks that there is one FireLens container at most, and one where a container logs by awsfirelens, and the reverse.
pub(super) fn check_firelens(containers: &[ContainerDefinition]) -> Result<(), AwsError> {
    let routers = containers.iter().filter(|container| container.firelens_configuration.is_some()).count();
    let uses = |container: &ContainerDefinition| {
        container.log_configuration.as_ref().is_some_and(|log| log.log_driver() == LogDriver::Awsfirelens)
    };
    let has_users = containers.iter().any(uses);
    each_container(containers, |container| {
        let (field, text) = match routers {
            0 if uses(container) => (
                "logConfiguration/logDriver",
                "When awsfirelens log driver is specified in log configuration, a firelens configuration object must be configured in \
                 one of the containers.",
            ),
            _ if container.firelens_configuration.is_none() => return Ok(()),
            1 if has_users => return Ok(()),
            1 => (
                "firelensConfiguration",
                "When a firelensConfiguration object is specified, at least one container has to be configured with the \
                 awsfirelens log driver.",
            ),
            _ => ("firelensConfiguration", "Only one container may have a firelensConfiguration."),
        };
        Err(AwsError::client(Aws, text).at(field))
    })
}
