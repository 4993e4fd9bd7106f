//! `drydock service revisions`: what a service's tasks were made from, and what changed each time.

use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Format;
use drydock_client::output::words::{age, name_of, now, spelling};
use drydock_client::pages;
use drydock_explain::difference::{Difference, between, made_from};
use drydock_explain::fit;
use drydock_proto::ecs::{ServiceDeploymentStatus, ServiceRevision};
use serde_json::{Value, json};

use crate::shared::{deployments, lookups};

/// Characters of a value that a line shows; JSON has all.
const VALUE_CHARS_MAX: usize = 300;

/// Runs the verb.
///
/// # Errors
/// Those of the calls.
pub async fn run(context: &Context, service: &str) -> Result<(), Failure> {
    let (found, failures) = pages::services(&context.client, &context.cluster, &[service.to_owned()]).await?;
    context.none_failed(&failures)?;
    if found.iter().any(|found| !found.task_sets.is_empty()) {
        context
            .screen
            .note(&format!("note: {service} is deployed by task sets: see `drydock task-set describe {service}`"));
    }
    let deployments = deployments::all(context, service).await?;
    let mut unseen = deployments::revisions(context, deployments::targets(&deployments)).await?;
    let mut revisions = Vec::new();
    // The newest deployment that went to a revision says how that stands.
    for deployment in &deployments {
        let Some(revision) = unseen.remove(deployment.target_service_revision_arn()) else { continue };
        let status = spelling::<ServiceDeploymentStatus>(deployment.status);
        revisions.push((document(context, &revision).await?, revision, status));
    }
    // One that was rolled back may have had the same task definition.
    let current = revisions.iter().position(|(_, revision, status)| {
        found.iter().any(|found| found.task_definition == revision.task_definition) && !status.starts_with("ROLLBACK")
    });
    let (mut documents, mut lines) = (Vec::new(), Vec::new());
    for (at, (document, revision, status)) in revisions.iter().enumerate() {
        let earlier = revisions.get(at + 1).and_then(|(earlier, ..)| earlier.as_ref());
        let differences = earlier.zip(document.as_ref()).map(|(earlier, this)| between(earlier, this));
        let age = age(now(), revision.created_at.as_ref());
        let is_current = current == Some(at);
        let mark = if is_current { " (current)" } else { "" };
        lines.push(format!("{}{mark}  {status}  {age} ago", name_of(revision.task_definition())));
        match &differences {
            None => lines.push("  nothing is remembered to compare it with".to_owned()),
            Some(all) if all.is_empty() => lines.push("  the same as the one before".to_owned()),
            Some(all) => lines.extend(all.iter().map(line)),
        }
        let told = |one: &Difference| json!({ "path": one.path, "before": one.before, "after": one.after });
        let differences = differences.map(|all| all.iter().map(told).collect::<Vec<_>>());
        documents.push(
            json!({ "serviceRevision": revision, "status": status, "current": is_current, "differences": differences }),
        );
    }
    if context.screen.format != Format::Table {
        return context.screen.document(&documents);
    }
    lines.iter().try_for_each(|line| context.screen.line(line))
}

fn line(difference: &Difference) -> String {
    // A value with several lines, or a terminal's codes, stays one line of text.
    let shown = |text: &str| {
        let is_plain = !text.is_empty() && !text.contains(char::is_control);
        fit::end(&if is_plain { text.to_owned() } else { format!("{text:?}") }, VALUE_CHARS_MAX)
    };
    let before = difference.before.as_deref().map_or_else(|| "(new)".to_owned(), shown);
    let after = difference.after.as_deref().map_or_else(|| "(removed)".to_owned(), shown);
    format!("  {} {before} → {after}", shown(&difference.path))
}

/// `None` where its task definition is gone.
async fn document(context: &Context, revision: &ServiceRevision) -> Result<Option<Value>, Failure> {
    let definition = match lookups::found(context, revision.task_definition().to_owned()).await {
        Err(Failure::Ecs { exception, .. }) if exception == "ClientException" => return Ok(None),
        found => found?,
    };
    // These differ each time, or follow from the task definition.
    let service = ServiceRevision {
        service_revision_arn: None,
        created_at: None,
        task_definition: None,
        container_images: Vec::new(),
        ..revision.clone()
    };
    Ok(Some(made_from(&definition, json!(service))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_is_one_line_of_text() {
        let (before, after) = (Some(String::new()), Some("a\n\x1b[2Jb".to_owned()));
        assert_eq!(line(&Difference { path: "key".to_owned(), before, after }), r#"  key "" → "a\n\u{1b}[2Jb""#);
    }
}
