//! gRPC reflection, in both of its versions.
//!
//! Indexing the descriptors is most of the work of starting an empty controller, and few clients ever ask. So the index is built on
//! the first request, on a thread that may block. A controller whose workers are blocked thinks that it was paused, and refuses writes.

use axum::extract::Request;
use axum::response::{IntoResponse as _, Response};
use axum::routing::any;
use drydock_services::ALL;
use tokio::sync::OnceCell;
use tokio::task::spawn_blocking;
use tonic::Status;
use tonic::service::Routes;
use tonic_reflection::pb::{v1, v1alpha};
use tonic_reflection::server::{Builder, Error};
use tower::ServiceExt as _;

use crate::ports::server::services;

static INDEXED: OnceCell<Result<Routes, Error>> = OnceCell::const_new();

/// Adds the two services of reflection.
pub(crate) fn add_to(routes: Routes) -> Routes {
    let names = [v1::server_reflection_server::SERVICE_NAME, v1alpha::server_reflection_server::SERVICE_NAME];
    let mut router = routes.into_axum_router();
    for name in names {
        router = router.route(&format!("/{name}/{{*method}}"), any(respond));
    }
    router.into()
}

async fn respond(request: Request) -> Response {
    let failure = match INDEXED.get_or_try_init(|| spawn_blocking(index)).await {
        Ok(Ok(routes)) => return routes.clone().oneshot(request).await.into_response(),
        Ok(Err(error)) => error.to_string(),
        Err(error) => error.to_string(),
    };
    Status::internal(format!("the descriptors can't be indexed: {failure}")).into_http()
}

fn index() -> Result<Routes, Error> {
    Ok(Routes::new(builder().build_v1()?).add_service(builder().build_v1alpha()?).prepare())
}

fn builder() -> Builder<'static> {
    let builder = Builder::configure()
        .include_reflection_service(false)
        .register_encoded_file_descriptor_set(v1::FILE_DESCRIPTOR_SET)
        .register_encoded_file_descriptor_set(v1alpha::FILE_DESCRIPTOR_SET)
        .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET);
    let builder = ALL.descriptors().fold(builder, Builder::register_encoded_file_descriptor_set);
    // The peers' service is on another port.
    services().fold(builder, Builder::with_service_name)
}
