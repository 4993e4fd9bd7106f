//! The routes that services add for URLs that they hand out ([`Link`]).

use axum::Router;
use axum::extract::{Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse as _, Response};
use drydock_aws_http::bodies::{body_up_to, rendered};
use drydock_aws_http::failure::{Failure, with_id};
use drydock_protocols::{NO_WIRE, Protocol};
use drydock_service_io::host::errors::ApiError;
use drydock_service_io::{Link, LinkResponse};

use super::{Port, request_id};
use crate::core::Core;

pub(super) fn routes(core: &Core) -> Router<Port> {
    let mut router = Router::new();
    for link in core.services.all().into_iter().filter_map(|hooks| hooks.link()) {
        let Link { package, method, route, body_bytes_max } = link;
        let serve = move |State(port): State<Port>, request: Request| follow(port, package, body_bytes_max, request);
        router = router.route(&route, axum::routing::on(method, serve));
    }
    router
}

async fn follow(port: Port, package: &'static str, body_bytes_max: usize, request: Request) -> Response {
    let core = &*port.core;
    let id = request_id(core);
    let model = drydock_services::ALL.model(package).unwrap_or(&NO_WIRE);
    let (head, body) = request.into_parts();
    let respond = async {
        let body = body_up_to(body, body_bytes_max, &mut core.held.share()).await?;
        let work = core.services.of_package(package).follow_link(core, &head.uri, &body);
        let (operation, fields) = match core.metrics.incidents.contain(package, work).await? {
            None => return Ok(().into_response()),
            Some(LinkResponse::File(_)) if !core.held.has_room() => {
                return Err(ApiError::Overloaded("too many bytes are held".to_owned()).into());
            }
            Some(LinkResponse::File(bytes)) => {
                return Ok(([(CONTENT_TYPE, "application/octet-stream")], core.held.answer(bytes)).into_response());
            }
            Some(LinkResponse::Operation { operation, fields }) => (operation, fields),
        };
        let answer = Protocol::Query.answer(model, &operation, fields.to_string().into_bytes(), &id);
        Ok(rendered(&core.held, answer.map_err(|error| Failure::internal(error.to_string()))?, Protocol::Query))
    };
    with_id(respond.await.unwrap_or_else(|failure: Failure| failure.told(Protocol::Query, model, &id)), &id)
}
