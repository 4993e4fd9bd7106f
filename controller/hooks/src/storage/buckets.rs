//! The leader's test of a bucket's destinations, and the part of S3 that the AWS port uses.

use drydock_check::Account;
use drydock_check::permissions::refuses_bucket;
use drydock_kit::Query;
use drydock_kit::proto::recorded::WriteResourceRequest;
use drydock_requests::Request;
use drydock_storage::buckets::validate_destinations;
pub use drydock_storage::buckets::{
    ANONYMOUS, CorsRule, PRESIGNED_URL, Requester, TRANSFER, complete, invalid_argument, invalid_part, is_name,
    is_private, is_public_object, malformed, misfit, precondition_failed, read_grants, region_of,
};
use serde_json::Value;

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::{Hooks, Host};

pub(crate) struct Buckets;

#[tonic::async_trait]
impl Hooks for Buckets {
    fn packages(&self) -> &'static [&'static str] {
        &["s3"]
    }

    /// Without the setting `like_aws`, a missing policy is only one of the findings about permissions.
    async fn prepare(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
        let state = &host.view().now().state;
        if let Some(write) = request.message::<WriteResourceRequest>()
            && write.operation == "PutBucketNotificationConfiguration"
            && state.settings().like_aws
            && let Ok(fields) = write.request.parse::<Value>()
            && let Some(bucket) = fields["Bucket"].as_str()
        {
            let is_denied = |query: &Query<'_>, arn: &str| {
                refuses_bucket(&Account::new(Query::new(query.state, query.scope)), bucket, arn)
            };
            validate_destinations(&Query::new(state, &caller.scope), &fields, &is_denied)?;
        }
        Ok(None)
    }
}
