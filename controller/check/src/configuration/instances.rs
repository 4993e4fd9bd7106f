//! Settings of Auto Scaling groups that don't fit their images or their tasks.

use drydock_proto::ecs::LogDriver;
use serde_json::{Value, json};

use super::fleets::{Fleet, Fleets};
use super::placement::may_host;
use crate::{Account, Consequence, Draft, Report, Rule, Unreadable, Verdict, Workload, describe};

/// The log drivers that the agent of an ECS-optimized image doesn't offer by default.
const FURTHER_DRIVERS: [(LogDriver, &str); 3] =
    [(LogDriver::Gelf, "gelf"), (LogDriver::Journald, "journald"), (LogDriver::Splunk, "splunk")];

pub(super) const IMAGE_ARCHITECTURE: Rule = Rule {
    name: "machine-image-architecture",
    meaning: "An Auto Scaling group's image is built for another processor architecture than its instance types.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["does not match the architecture"],
};

pub(super) const LOG_DRIVER: Rule = Rule {
    name: "log-driver-not-offered",
    meaning: "A container needs a log driver that the instances' agents don't offer by default.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["is missing an attribute required by your task"],
};

pub(super) fn examine(account: &Account<'_>, fleets: &Fleets, report: &mut Report) -> Result<(), Unreadable> {
    for draft in fleets.all.iter().filter_map(|fleet| image_architecture(account, fleet)) {
        report.add(draft);
    }
    for workload in account.workloads()? {
        examine_log_drivers(workload, fleets, report);
    }
    Ok(())
}

fn image_architecture(account: &Account<'_>, fleet: &Fleet) -> Option<Draft> {
    let types = fleet.types.as_ref()?;
    let request = json!({ "ImageIds": [fleet.settings.data["ImageId"].as_str()?] });
    let response: Value = account.read("ec2:DescribeImages", &request).ok()?;
    let architecture = response["Images"][0]["Architecture"].as_str()?;
    let first = types.first().filter(|_| types.iter().all(|known| known.architecture != architecture))?;
    let cause =
        format!("The image is for {architecture}, but {} has the architecture {}.", first.name, first.architecture);
    // Outside a template, a client may have searched for the image, and would find another one on AWS.
    let verdict = if account.offline.is_some() { Verdict::WouldFailOnAws } else { Verdict::Hint };
    let draft = IMAGE_ARCHITECTURE
        .found(verdict, fleet.resource.clone(), cause)
        .symptom("No instance launches, because the instance type \"does not match the architecture\" of the image.")
        .fix(format!("Use the image for {}, or another instance type.", first.architecture));
    Some(draft)
}

/// Only a hint, because an image of the user's own may configure the agent.
fn examine_log_drivers(workload: &Workload<'_>, fleets: &Fleets, report: &mut Report) {
    let logs = || workload.definition.container_definitions.iter().flat_map(|container| &container.log_configuration);
    for (_, name) in FURTHER_DRIVERS.iter().filter(|(driver, _)| logs().any(|log| log.log_driver() == *driver)) {
        let hosts: Vec<&Fleet> = fleets.all.iter().filter(|fleet| may_host(fleet, workload)).collect();
        if hosts.iter().any(|fleet| fleet.settings.user_data.contains(name)) {
            continue;
        }
        for fleet in hosts {
            let draft = LOG_DRIVER
                .hint(fleet.resource.clone(), format!("The user data doesn't offer the log driver {name}."))
                .symptom("No task is placed, because each instance \"is missing an attribute required by your task\".")
                .evidence(format!("The {} uses that driver.", describe(&workload.definition_resource)))
                .fix(format!("Add {name} to ECS_AVAILABLE_LOGGING_DRIVERS in /etc/ecs/ecs.config."));
            report.add(draft.affects(&workload.resource));
        }
    }
}
