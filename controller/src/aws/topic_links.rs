//! The SubscribeURL and UnsubscribeURL in SNS's messages. As on AWS they need no signature, because only the subscriber knows them.

use std::sync::Arc;

use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use drydock_messaging::BY_LINK;
use drydock_model::arn::{Scope, is_region_name};
use drydock_protocols::{Model, NO_WIRE, Protocol};
use drydock_requests::Request;
use drydock_services::ALL;
use drydock_state::command::SCHEMA_STRICTER;
use serde_json::json;

use super::failure::{Failure, with_id};
use super::streams::parameter;
use super::{rendered, request_id, services};
use crate::caller::Caller;
use crate::core::Core;

pub(super) async fn follow(State(core): State<Arc<Core>>, uri: Uri) -> Response {
    let (id, model) = (request_id(&core), services::signed("sns").map_or(&NO_WIRE, services::Service::model));
    let response = respond(&core, uri.query().unwrap_or_default(), model, &id).await;
    with_id(response.unwrap_or_else(|failure| failure.told(Protocol::Query, model, &id)), &id)
}

async fn respond(core: &Arc<Core>, query: &str, model: &Model<'_>, id: &str) -> Result<Response, Failure> {
    let value = |name: &str| parameter(query, name).unwrap_or_default();
    let action = value("Action");
    let (field, lookup) = match &*action {
        // Earlier schemas have no links, and would treat the request like a signed request.
        _ if core.next_schema() < SCHEMA_STRICTER => return Err(Failure::unknown_operation()),
        "ConfirmSubscription" => ("TopicArn", "GetTopicAttributes"),
        "Unsubscribe" => ("SubscriptionArn", "GetSubscriptionAttributes"),
        _ => return Err(Failure::missing_action()),
    };
    let arn = value(field);
    let region = arn.split(':').nth(3).filter(|region| is_region_name(region)).unwrap_or(&core.scope.region);
    let caller = Caller::root(Scope { region: region.to_owned(), account: core.scope.account.clone() });
    // A link with an unknown resource or token is refused before it enters the log.
    core.ask_table(&caller, "sns", lookup, json!({ field: arn })).await?;
    let request = json!({ field: arn, "Token": value("Token"), BY_LINK: true });
    core.dry_run(&Request::by_name(&ALL, "sns", &action, &request)?, &caller).await?;
    let document = core.ask_table(&caller, "sns", &action, request).await?;
    let answer = Protocol::Query.answer(model, &action, document.to_string().into_bytes(), id);
    Ok(rendered(core, answer.map_err(|error| Failure::internal(error.to_string()))?, Protocol::Query))
}
