//! CloudFormation's `AWS::OpenSearchService::Domain`.

use drydock_kit::resources::{Exceptions, ResourceType, Run, Step, text};
use serde_json::{Value, json};

const EXCEPTIONS: Exceptions = Exceptions { missing: "ResourceNotFoundException", in_use: "", existing: "" };
/// The properties that CreateDomain and UpdateDomainConfig take under the same names.
const OPTIONS: &str = "AIMLOptions AccessPolicies$ AdvancedOptions AdvancedSecurityOptions ClusterConfig CognitoOptions \
    DeploymentStrategyOptions DomainEndpointOptions EBSOptions EncryptionAtRestOptions IPAddressType IdentityCenterOptions \
    LogPublishingOptions NodeToNodeEncryptionOptions OffPeakWindowOptions SnapshotOptions SoftwareUpdateOptions VPCOptions";

pub(crate) const TYPES: &[ResourceType] =
    &EXCEPTIONS.with_types([ResourceType::new("AWS::OpenSearchService::Domain", put, delete)
        .defaults(|run| run.defaults_of("opensearch:CreateDomain", "", json!({ "LogPublishingOptions": {} })))
        .named("DomainName", 28)
        .lower_case()]);

fn own(run: &Run<'_>) -> Value {
    json!({ "DomainName": run.name })
}

fn put(run: &Run<'_>) -> Step {
    if run.is_new() {
        run.call("opensearch:CreateDomain", run.request(&format!("EngineVersion {OPTIONS}"), own(run)))?;
    } else {
        if run.updated("EngineVersion") && run.has("EngineVersion") {
            run.call("opensearch:UpgradeDomain", run.request("EngineVersion>TargetVersion", own(run)))?;
        }
        let changes = run.changes(OPTIONS, own(run));
        if changes != own(run) {
            run.call("opensearch:UpdateDomainConfig", changes)?;
        }
    }
    run.created(run.name, "");
    let status = run.read("opensearch:DescribeDomain", &own(run), "/DomainStatus")?;
    run.set("Id", status["DomainId"].clone());
    run.set("Arn", status["ARN"].clone());
    run.set("DomainArn", status["ARN"].clone());
    run.set("DomainEndpoint", text(status.get("Endpoint").unwrap_or(&status["Endpoints"]["vpc"])));
    let (tag, untag) = (["opensearch:AddTags", "TagList"], ["opensearch:RemoveTags", "TagKeys"]);
    run.retag(&json!({ "ARN": status["ARN"] }), tag, untag, Some(["Key", "Value"]))
}

fn delete(run: &Run<'_>) -> Step {
    run.remove("opensearch:DeleteDomain", own(run))
}
