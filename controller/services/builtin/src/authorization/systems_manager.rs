//! The IAM actions and resources of Systems Manager.

use drydock_kit::authorization::Source::{self, Custom, Ids, Names, New};
use drydock_kit::authorization::{ApiRequest, ArnForm, Authorization, Row, on};

use crate::session_target::SessionTarget;

pub(super) const API: Authorization = Authorization::new("ssm", ROWS);

const PARAMETERS: &[Source] = &[Custom(parameters)];
const DOCUMENT: Source = Ids("document/", "Name");

const ROWS: &[Row] = &[
    on("DescribeParameters DescribeSessions ListAssociations ListDocuments", &[]),
    on("*Parameter*", PARAMETERS),
    on("StartSession", &[Custom(task)]),
    on("TerminateSession", &[Names("session/", "SessionId")]),
    on("*Document*", &[DOCUMENT]),
    on("CreateAssociation", &[New("association/"), DOCUMENT]),
    on("UpdateAssociation", &[Names("association/", "AssociationId"), DOCUMENT]),
    on("DeleteAssociation DescribeAssociation", &[Names("association/", "AssociationId")]),
    on("*Tags*Resource", &[Custom(tagged)]),
];

/// Without the version or label after the name.
fn parameters(request: &ApiRequest<'_>) -> Vec<String> {
    let arn = |name: &str| {
        let arn = request.arn("parameter/", name.trim().trim_start_matches('/'));
        arn.split(':').take(6).collect::<Vec<_>>().join(":")
    };
    request.texts("Name Names Path ResourceId").map(arn).collect()
}

fn task(request: &ApiRequest<'_>) -> Vec<String> {
    let targets = request.texts("Target").filter_map(SessionTarget::parse);
    let paths = targets.map(|target| format!("{}/{}", target.cluster, target.task));
    paths.map(|path| request.arn_in("ecs", ArnForm::Regional, "task/", &path)).collect()
}

fn tagged(request: &ApiRequest<'_>) -> Vec<String> {
    match request.text("ResourceType") {
        Some("Document") => request.resources(&[Ids("document/", "ResourceId")]),
        Some("Association") => request.arns("association/", "ResourceId"),
        Some("Parameter") => parameters(request),
        _ => Vec::new(),
    }
}
