//! The reason in the event of a failed resource. AWS's handlers quote the exceptions of the SDK for Java, and so does this text.

use drydock_kit::resources::Failure;
use drydock_model::ids;
use sha2::{Digest as _, Sha256};

use crate::proto::state::Stack;
use crate::proto::state::resource_step::Action;

/// The services that the SDK doesn't name after the second part of their resource types.
const SDK_NAMES: [(&str, &str); 3] = [("Events", "EventBridge"), ("Logs", "CloudWatchLogs"), ("StepFunctions", "Sfn")];

/// A failure without an exception is CloudFormation's own, and names no handler.
pub(super) fn reason(
    stack: &Stack,
    logical_id: &str,
    resource_type: &str,
    action: Action,
    failure: &Failure,
) -> String {
    let Failure { exception, message, .. } = failure;
    let code = match exception.as_str() {
        "" => return message.clone(),
        name if name.contains("Already") => "AlreadyExists",
        name if name.contains("NotFound") => "NotFound",
        name if name.starts_with("AccessDenied") => "AccessDenied",
        code @ ("GeneralServiceException" | "NotStabilized") => code,
        _ => "InvalidRequest",
    };
    let digest = Sha256::digest(format!("{} {logical_id} {}", stack.id, stack.operation_id));
    let seed = digest.iter().fold(0, |seed, byte| seed << 8 | u128::from(*byte));
    let (token, request_id) = (ids::uuid(seed, 0), ids::uuid(seed, 1));
    let service = sdk_name(resource_type);
    let source = format!("(Service: {service}, Status Code: 400, Request ID: {request_id}) (SDK Attempt Count: 1)");
    let text = match (resource_type, action) {
        _ if code == exception => message.clone(),
        // This handler still uses version 1 of the SDK.
        ("AWS::ECS::ClusterCapacityProviderAssociations", _) => format!(
            "{message} (Service: AmazonECS; Status Code: 400; Error Code: {exception}; Request ID: {request_id}; Proxy: null)"
        ),
        ("AWS::ECS::CapacityProvider", Action::Create) if code == "InvalidRequest" => {
            format!("Invalid request provided: CreateCapacityProvider error: {message} {source}")
        }
        _ => format!("{message} {source}"),
    };
    format!("Resource handler returned message: \"{text}\" (RequestToken: {token}, HandlerErrorCode: {code})")
}

/// The SDK writes abbreviations like words, as in `Ecs` and `DynamoDb`.
fn sdk_name(resource_type: &str) -> String {
    let namespace = resource_type.split("::").nth(1).unwrap_or(resource_type);
    if let Some((_, name)) = SDK_NAMES.iter().find(|(known, _)| *known == namespace) {
        return (*name).to_owned();
    }
    let previous_letters = std::iter::once(' ').chain(namespace.chars());
    let respell = |(previous, letter): (char, char)| {
        if previous.is_ascii_uppercase() { letter.to_ascii_lowercase() } else { letter }
    };
    previous_letters.zip(namespace.chars()).map(respell).collect()
}
