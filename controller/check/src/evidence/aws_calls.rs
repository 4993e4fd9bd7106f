//! Calls that would have left the machine for AWS itself, and that a project of `drydock dev` doesn't allow.

use drydock_access::outside::Policies;
use drydock_model::arn::partition;
use drydock_model::managed;
use drydock_proto::agent::observation::Fact;
use drydock_state::row::TaskRow;

use super::Scene;
use crate::{Consequence, Draft, FindingResource, Report, Rule, Unreadable};

pub(super) const CALL_TO_AWS: Rule = Rule {
    name: "call-to-aws",
    meaning: "A task, a function or a build tries to call AWS itself instead of Drydock.",
    consequence: Consequence::Unspecified,
    aws_errors: &["Could not connect to the endpoint URL"],
};

pub(super) fn examine(scene: &Scene<'_, '_>, report: &mut Report) -> Result<(), Unreadable> {
    let policies = Policies::of(scene.account.query.state);
    for observation in &scene.evidence.observations {
        let Some(Fact::HeldLookup(lookup)) = &observation.fact else { continue };
        let Some(task) = scene.task(&observation.task_id) else { continue };
        if policies.objectors(&lookup.host).is_empty() || !scene.still_matters(task, observation) {
            continue;
        }
        if let Some(suspect) = scene.current(task) {
            report.add(suspect.suffers(draft(suspect.workload.resource.clone(), task, &lookup.host)));
        } else if let Some(owner) = owner(scene, task).filter(|_| scene.focus.is_none()) {
            report.add(draft(owner, task, &lookup.host));
        }
    }
    Ok(())
}

/// The function or the build project for which Drydock runs a task.
fn owner(scene: &Scene<'_, '_>, task: &TaskRow) -> Option<FindingResource> {
    let query = &scene.account.query;
    query.state.cluster(task.key.cluster).filter(|cluster| &*cluster.name == managed::CLUSTER)?;
    let (resource_type, service, prefix, name) = match task.group.split_once(':')? {
        ("function", name) => ("AWS::Lambda::Function", "lambda", "function:", name),
        ("build", name) => ("AWS::CodeBuild::Project", "codebuild", "project/", name),
        _ => return None,
    };
    let (region, account) = (&query.scope.region, &query.scope.account);
    let arn = format!("arn:{}:{service}:{region}:{account}:{prefix}{name}", partition(region));
    Some(scene.account.resource(resource_type, &arn, name))
}

fn draft(resource: FindingResource, task: &TaskRow, host: &str) -> Draft {
    CALL_TO_AWS
        .failing(resource, format!("A call to {host} was held, because it would have gone to AWS instead of Drydock."))
        .symptom("The call fails with an error such as \"Could not connect to the endpoint URL\" or ENOTFOUND.")
        .evidence(format!("Task {} looked up {host}, and got no address.", task.key))
        .fix(format!(
            "Upgrade the SDK to a version that reads AWS_ENDPOINT_URL, or give the client that variable's value as its endpoint. To \
             call AWS itself, add {host} to `outside.allow` in drydock.yaml."
        ))
}
