//! Whether the images are there that a rehearsal deploys. The agents aren't asked: the answer is what the cluster remembers, or what
//! this machine's Docker and, through it, the registry say. Nothing is pulled.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bollard::Docker;
use bollard::auth::DockerCredentials;
use bollard::errors::Error;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_model::reasons::StopReason;
use drydock_model::registry::is_ecr;
use drydock_node_agent::runtime::docker::stored_login;
use drydock_node_agent::runtime::docker::user::{engine, is_there, logins};
use drydock_proto::control::DescribeOutsideRequest;
use drydock_proto::ecs::{ContainerDefinition, Task};
use drydock_rehearsal::Materials;
use drydock_rehearsal::pace::hazards::SIMULATED_ID_CHARS;
use drydock_rehearsal::scenario::{Image, Scenario};
use drydock_rehearsal::units::Span;
use futures_util::future::join_all;

use super::live::Live;

/// Wait for a registry's answer; then it isn't known whether it has the image.
const ANSWER_MAX: Duration = Duration::from_secs(10);
/// So long a registry takes to say no in a rehearsal, whatever a pull of the image's other tags takes.
const REFUSAL: Span = Span(20);
/// Containers of the cluster that are looked for in this machine's Docker.
const LOOKS_MAX: usize = 20;

/// What is found out.
enum Answer {
    /// Who says so.
    There(&'static str),
    /// Who says so, and the error of a pull.
    Missing(&'static str, String),
    /// Why nobody can say.
    Unknown(String),
}

/// Notes of each image that is deployed and doesn't run now whether it is there; one that isn't can't be pulled in the rehearsal.
/// `tasks` are those that the cluster remembers, the newest first. Drydock's own registry lacks the images in `unpushed`, and
/// `drydock dev` runs its own builds in the place of those in `built`.
pub(super) async fn ask(
    context: &Context,
    live: &Live,
    tasks: &[Task],
    unpushed: &[String],
    built: &BTreeSet<String>,
    scenario: &mut Scenario,
    materials: &mut Materials,
) {
    let running = tasks.iter().filter(|task| task.last_status() == "RUNNING").flat_map(|task| &task.containers);
    let running: BTreeSet<&str> = running.map(|container| container.image()).collect();
    let deployed = scenario.events.iter().filter_map(|event| event.deploy.as_ref()?.task_definition.as_ref());
    let containers =
        deployed.filter_map(|name| materials.definitions.get(name)).flat_map(|one| &one.container_definitions);
    let mut new: BTreeMap<String, ContainerDefinition> = containers
        .filter(|one| !running.contains(one.image()))
        .map(|one| (one.image().to_owned(), one.clone()))
        .collect();
    for (image, _) in new.extract_if(.., |image, _| built.contains(image)) {
        scenario.unchecked.push(format!("whether the image {image} has been pushed (your local build stands for it)"));
    }
    if new.is_empty() {
        return;
    }
    let needs_images = may_use_docker(live, tasks);
    let docker = if needs_images {
        engine().await.map_err(|why| format!("Docker isn't available on this machine ({why})"))
    } else {
        Err("the cluster's containers are simulated and need no image".to_owned())
    };
    let is_ours = match &docker {
        Ok(docker) => runs(docker, tasks).await,
        Err(_) => false,
    };
    let answers = join_all(new.values().map(|container| of_docker(context, docker.as_ref(), is_ours, container)));
    for (image, answer) in new.keys().zip(answers.await) {
        let answer = match answer {
            Answer::Unknown(_) if needs_images && unpushed.contains(image) => {
                Answer::Missing("the cluster's registry doesn't have it", format!("{image}: not found"))
            }
            Answer::Unknown(why) => remembered(image, tasks).unwrap_or(Answer::Unknown(why)),
            known => known,
        };
        materials.notes.push(match answer {
            Answer::There(who) => format!("{image} is available: {who}"),
            Answer::Unknown(why) => {
                scenario.unchecked.push(format!("whether the image {image} exists ({why})"));
                format!("{image} is assumed to be available: {why}")
            }
            Answer::Missing(who, error) => {
                let note = format!("{image} isn't available: {who} ({error})");
                let (image, pull) = (image.clone(), Some(REFUSAL.into()));
                materials.images.push(Image { image, pull, pull_error: Some(error), ..Image::default() });
                note
            }
        });
    }
}

/// Instances say whether they have Docker. A cluster on Fargate has none, and only the ids of its containers show it.
fn may_use_docker(live: &Live, tasks: &[Task]) -> bool {
    if live.named.is_empty() {
        let mut ids =
            tasks.iter().flat_map(|task| &task.containers).filter_map(|one| one.runtime_id.as_ref()).peekable();
        return ids.peek().is_none() || ids.any(|id| id.len() != SIMULATED_ID_CHARS);
    }
    live.named.values().any(|one| one.version_info.as_ref().is_some_and(|info| info.docker_version.is_some()))
}

/// Whether this Docker runs tasks of the cluster: then what it has and can get is what they have and can get.
async fn runs(docker: &Docker, tasks: &[Task]) -> bool {
    let ids = tasks.iter().flat_map(|task| &task.containers).filter_map(|container| container.runtime_id.as_deref());
    for id in ids.filter(|id| !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_hexdigit())).take(LOOKS_MAX) {
        if docker.inspect_container(id, None).await.is_ok() {
            return true;
        }
    }
    false
}

/// Whether an image's name can become a part of a path of Docker's API.
pub(super) fn is_valid_name(image: &str) -> bool {
    !image.contains("..") && image.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-/:@".contains(&byte))
}

async fn of_docker(
    context: &Context,
    docker: Result<&Docker, &String>,
    is_ours: bool,
    container: &ContainerDefinition,
) -> Answer {
    let docker = match docker {
        Ok(docker) => docker,
        Err(why) => return Answer::Unknown(why.clone()),
    };
    let image = container.image();
    if !is_valid_name(image) {
        return Answer::Missing("the image name is invalid", "invalid reference format".to_owned());
    }
    if is_ours && is_there(docker, image).await {
        return Answer::There("this machine's Docker, which runs the cluster's tasks, has it");
    }
    let question = async { docker.inspect_registry_image(image, login(context, image).await).await };
    let has_own_login = container.repository_credentials.is_some() || is_ecr(image);
    match tokio::time::timeout(ANSWER_MAX, question).await {
        Ok(Ok(_)) => Answer::There("its registry has it; the instances' pull permissions weren't checked"),
        // A registry may hide a private repository from this machine, whose login isn't the task's.
        Ok(Err(Error::DockerResponseServerError { message, .. }))
            if message.contains("manifest unknown") || (message.contains("name unknown") && !has_own_login) =>
        {
            Answer::Missing("its registry doesn't have it", message)
        }
        // Podman has no such question, and says 404 to all.
        Ok(Err(Error::DockerResponseServerError { status_code, message }))
            if is_ours && !has_own_login && status_code != 404 =>
        {
            Answer::Missing(
                "this machine's Docker, which runs the cluster's tasks, doesn't have it and can't pull it",
                one_line(&message),
            )
        }
        Ok(Err(error)) => {
            Answer::Unknown(format!("this machine can't query its registry ({})", one_line(&error.to_string())))
        }
        Err(_) => Answer::Unknown(format!("its registry didn't respond within {} s", ANSWER_MAX.as_secs())),
    }
}

/// The user's login for an image's registry, unless a project withholds it or the cluster can't be asked.
async fn login(context: &Context, image: &str) -> Option<DockerCredentials> {
    let outside = context.client.ask(Kind::Read, DescribeOutsideRequest { with_mentions: false }).await;
    // A caller who may not read the projects works with a closed cluster, and not with that of `drydock dev`.
    let outside = outside.or_else(Failure::unless_denied).ok()?;
    if outside.withholds_registry_logins {
        return None;
    }
    let login = stored_login(&logins()?, image).await?;
    context.screen.note(&format!("note: {image} is looked up with your Docker login."));
    Some(login)
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// What came of the last pull.
fn remembered(image: &str, tasks: &[Task]) -> Option<Answer> {
    tasks.iter().find_map(|task| {
        let container = task.containers.iter().find(|container| container.image() == image)?;
        match StopReason::of(container.reason()) {
            StopReason::CannotPull(error) => {
                Some(Answer::Missing("its last pull failed, and its registry hasn't responded since", error.to_owned()))
            }
            _ => task.started_at.map(|_| Answer::There("it has run in this cluster")),
        }
    })
}
