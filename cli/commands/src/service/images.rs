//! `drydock service deploy --images`, which does the work of CodePipeline's ECS action.

use std::collections::BTreeSet;
use std::path::Path;

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::load::request::{TASK_DEFINITION, from_text, load_list};
use drydock_client::pages;
use drydock_proto::ecs::{DescribeTaskDefinitionRequest, RegisterTaskDefinitionRequest, TaskDefinitionField};
use serde::Deserialize;

/// One entry of `imagedefinitions.json`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Image {
    name: String,
    image_uri: String,
}

/// The service's current task definition, with the file's images.
///
/// # Errors
/// The file is wrong, or names a container that the task definition lacks; or those of the calls.
pub(crate) async fn next_definition(
    context: &Context,
    service: &str,
    file: &Path,
) -> Result<RegisterTaskDefinitionRequest, Failure> {
    let images: Vec<Image> = load_list(file)?;
    if images.is_empty() || images.iter().map(|image| &image.name).collect::<BTreeSet<_>>().len() < images.len() {
        return Err(Failure::Usage(format!(
            "{} must name at least one container, and no container twice",
            file.display()
        )));
    }
    let (services, failures) = pages::services(&context.client, &context.cluster, &[service.to_owned()]).await?;
    context.none_failed(&failures)?;
    let task_definition = services.into_iter().next().and_then(|found| found.task_definition);
    let request = DescribeTaskDefinitionRequest { task_definition, include: vec![TaskDefinitionField::Tags.into()] };
    let described = serde_json::to_string(&context.client.ask(Kind::Read, request).await?).unwrap_or_default();
    let mut next: RegisterTaskDefinitionRequest =
        from_text("the task definition", &described, TASK_DEFINITION)?.request;
    next.given_empty.retain(|list| list != "tags[]");
    let names: Vec<String> = next.container_definitions.iter().map(|container| container.name().to_owned()).collect();
    for Image { name, image_uri } in images {
        let Some(at) = names.iter().position(|known| *known == name) else {
            let (file, names) = (file.display(), names.join(", "));
            return Err(Failure::Usage(format!(
                "{file} names the container {name:?}, but the service's containers are: {names}"
            )));
        };
        next.container_definitions[at].image = Some(image_uri);
    }
    Ok(next)
}
