//! CloudFormation's types for documents and associations.

use drydock_kit::resources::{ResourceType, Run, Step};
use serde_json::{Value, json};

pub(crate) const TYPES: &[ResourceType] = &[
    ResourceType::new("AWS::SSM::Document", put_document, |run| {
        run.remove("ssm:DeleteDocument", json!({ "Name": run.id() }))
    })
    .named("Name", 128)
    .recorded(),
    ResourceType::new("AWS::SSM::Association", put_association, |run| {
        run.remove("ssm:DeleteAssociation", json!({ "AssociationId": run.id() }))
    })
    .modifier()
    .defaults(|run| run.defaults_of("ssm:CreateAssociation", "", json!({ "Targets": [] })))
    .recorded(),
];

fn put_document(run: &Run<'_>) -> Step {
    // Drydock keeps one version, so both methods of updating have the same result.
    let _ = run.get("UpdateMethod");
    let request =
        run.request("Attachments Content$ DocumentFormat TargetType VersionName", json!({ "Name": run.name }));
    if run.is_new() {
        run.call("ssm:CreateDocument", run.request("DocumentType Requires", request))?;
        run.created(run.name, "");
    } else if run.changed("Content") {
        run.add("ssm:UpdateDocument", request)?;
        let version = run.read("ssm:GetDocument", &json!({ "Name": run.name }), "/DocumentVersion")?;
        run.call("ssm:UpdateDocumentDefaultVersion", json!({ "Name": run.name, "DocumentVersion": version }))?;
    }
    retag(run, "Document")
}

fn put_association(run: &Run<'_>) -> Step {
    let _ = run.get("WaitForSuccessTimeoutSeconds");
    if run.is_new() {
        let response = run.call("ssm:CreateAssociation", run.request("*", Value::Null))?;
        run.created(response["AssociationDescription"]["AssociationId"].clone(), "AssociationId");
    } else {
        run.call("ssm:UpdateAssociation", run.request("*", json!({ "AssociationId": run.id() })))?;
    }
    retag(run, "Association")
}

fn retag(run: &Run<'_>, resource_type: &str) -> Step {
    let resource = json!({ "ResourceType": resource_type, "ResourceId": run.id() });
    run.retag(
        &resource,
        ["ssm:AddTagsToResource", "Tags"],
        ["ssm:RemoveTagsFromResource", "TagKeys"],
        Some(["Key", "Value"]),
    )
}
