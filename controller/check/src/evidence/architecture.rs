//! Compares the architecture of an image with the one that its task gets on AWS, and with this machine's.

use drydock_proto::agent::observation::Fact;
use drydock_proto::ecs::{ContainerDefinition, CpuArchitecture, LaunchType};

use super::scene::has_failed;
use super::{Scene, Suspect};
use crate::{Consequence, Draft, Report, Rule, Unreadable, Verdict};

pub(super) const WRONG_ARCHITECTURE: Rule = Rule {
    name: "wrong-architecture",
    meaning: "An image was built for another processor architecture than the one that runs it.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["exec format error", "does not contain descriptor matching platform"],
};

pub(super) fn examine(scene: &Scene<'_, '_>, report: &mut Report) -> Result<(), Unreadable> {
    for suspect in scene.suspects.iter().filter(|suspect| !scene.has_recovered(suspect.task)) {
        for container in &suspect.workload.definition.container_definitions {
            if let Some(draft) = compare(scene, suspect, container) {
                report.add(suspect.suffers(draft));
            }
        }
    }
    Ok(())
}

fn compare(scene: &Scene<'_, '_>, suspect: &Suspect<'_, '_>, container: &ContainerDefinition) -> Option<Draft> {
    let pulled = suspect.facts_of(container.name()).find_map(|fact| match fact {
        Fact::Image(image) => Some(image),
        _ => None,
    });
    let machine = pulled.map(|image| image.machine_architecture.as_str());
    let built_for: Vec<&str> = match scene.evidence.images.get(container.image()) {
        Some(image) => image.architectures.iter().map(String::as_str).collect(),
        // Docker pulls the machine's own variant if there is one, so only a foreign image shows that a variant is missing.
        None => vec![&pulled.filter(|image| image.architecture != image.machine_architecture)?.architecture],
    };
    let stated = suspect.workload.definition.runtime_platform.as_ref().map(|platform| platform.cpu_architecture());
    let (wanted, reason) = match stated {
        Some(CpuArchitecture::Arm64) => ("arm64", "The task definition's runtimePlatform asks for ARM64."),
        Some(CpuArchitecture::X8664) => ("amd64", "The task definition's runtimePlatform asks for X86_64."),
        _ if suspect.workload.launch_type == LaunchType::Fargate => {
            ("amd64", "Without a runtimePlatform, Fargate uses X86_64.")
        }
        _ if suspect.workload.launch_type == LaunchType::ManagedInstances && suspect.task.daemon().is_none() => {
            ("amd64", "Without a runtimePlatform, Managed Instances use X86_64.")
        }
        _ => (machine?, "That is the architecture of the task's container instance."),
    };
    let runs_on =
        |processor: &str| built_for.contains(&processor) || (processor == "amd64" && built_for.contains(&"386"));
    let subject = format!("The image of container {} was built for {}", container.name(), built_for.join(" and "));
    if runs_on(wanted) {
        let machine = machine.filter(|machine| !runs_on(machine) && has_failed(suspect.task))?;
        let draft =
            WRONG_ARCHITECTURE.hint(suspect.definition(), format!("{subject}, but this machine has {machine}."));
        let draft = draft.symptom("AWS runs the image, because it matches the task definition.").evidence(reason);
        return Some(
            draft.fix(format!("Build the image for linux/{machine} too, or install an emulator such as QEMU.")),
        );
    }
    let verdict = match machine {
        // People build for their own machine to try a stack, and build again for AWS.
        Some(machine) if runs_on(machine) => Verdict::Hint,
        _ if has_failed(suspect.task) => Verdict::FailingHere,
        Some(_) => Verdict::WouldFailOnAws,
        None => Verdict::Hint,
    };
    let draft = WRONG_ARCHITECTURE
        .found(verdict, suspect.definition(), format!("{subject}, but the task needs {wanted}."))
        .symptom(
            "With this image, the container exits with \"exec format error\", or the pull finds no matching platform.",
        )
        .evidence(reason)
        .fix(format!("Build the image with --platform linux/{wanted}, or change runtimePlatform.cpuArchitecture."));
    Some(draft)
}
