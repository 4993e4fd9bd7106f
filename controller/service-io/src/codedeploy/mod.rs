//! CodeDeploy's revisions in S3, and the functions of its hooks.

mod appspecs;
mod questions;

use drydock_requests::Request;

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::{Hooks, Host};

/// The task definition in the AppSpec of a prepared CreateDeployment. `None` for other requests.
pub fn deployed_definition(request: &Request) -> Option<String> {
    drydock_codedeploy::task_definition_in(request.message()?)
}

pub(super) struct CodeDeploy;

#[tonic::async_trait]
impl Hooks for CodeDeploy {
    fn packages(&self) -> &'static [&'static str] {
        &["codedeploy"]
    }

    async fn prepare(&self, host: &dyn Host, request: &Request, _: &Caller) -> Result<Option<Request>, ApiError> {
        appspecs::with_appspec(host, request).await
    }

    async fn lead(&self, host: &dyn Host) {
        questions::ask_all(host).await;
    }
}
