//! What the simulated clients leave to the controller, because they have no credentials and no AWS port.

use drydock_requests::Request;
use drydock_services::ALL;
use drydock_state::Command;

/// Whether clients send such a request as a controller would complete it, with blobs, sealed bytes or effects that the entrance would refuse.
pub(super) fn is_completed(request: &Request) -> bool {
    matches!(request.name(), ("s3", "PutObject") | ("kms", "ImportKeyMaterial") | ("dynamodb", "CommitItems"))
}

/// A role configures the notifications of buckets, because they then wait for the leader's timer. Account settings need a principal.
pub(super) fn caller_of(command: &Command) -> &'static str {
    if let Command::Call(call) = command
        && let Some(Ok(request)) = Request::decode(&ALL, &call.operation, &call.request)
        && request.name() == ("s3", "PutBucketNotificationConfiguration")
    {
        return "arn:aws:sts::000000000000:assumed-role/application/client";
    }
    if matches!(command, Command::PutAccountSetting(_) | Command::DeleteAccountSetting(_)) {
        return "arn:aws:iam::000000000000:root";
    }
    "client"
}
