//! Creates and updates a service, for the verbs that do so.

use drydock_client::client::{Kind, client_token};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::load::request::SERVICE;
use drydock_client::load::{Loaded, Source, load};
use drydock_proto::ecs::{CreateServiceRequest, UpdateServiceRequest, UpdateServiceResponse};

use super::express;
use crate::shared::lines::service_line;
use crate::shared::wait::{Wait, waited};

/// Changes a service; with `wait` until its deployment ends.
///
/// # Errors
/// Those of the call and of the wait.
pub async fn update(context: &Context, request: UpdateServiceRequest, wait: Wait, done: &str) -> Result<(), Failure> {
    let forces = request.force_new_deployment == Some(true);
    let kind = if forces { Kind::Once } else { Kind::Idempotent };
    let cluster = request.cluster.clone();
    let scales = request.desired_count.is_some();
    let mut answer = context.client.ask(kind, request).await?;
    if let Some(service) = answer.service.as_ref().filter(|service| scales && express::is_express(service)) {
        express::note_scaling(context, service);
    }
    if wait.wait {
        let context = Context { cluster: cluster.unwrap_or_default(), ..context.clone() };
        let service = answer.service.take().unwrap_or_default();
        answer.service = Some(waited(&context, &service, wait).await?);
    }
    context.screen.answer_line(&answer, || service_line(done, answer.service.as_ref(), context.screen.room()))
}

/// Creates a service; with `wait` until its deployment ends.
///
/// # Errors
/// Those of the call and of the wait.
pub async fn create(context: &Context, mut request: CreateServiceRequest, wait: Wait) -> Result<(), Failure> {
    if request.client_token.is_none() {
        request.client_token = Some(client_token()?);
    }
    let cluster = request.cluster.clone();
    let answer = context.client.ask(Kind::Idempotent, request).await?;
    let service = answer.service.clone();
    if !wait.wait {
        return context
            .screen
            .answer_line(&answer, || service_line("created", service.as_ref(), context.screen.room()));
    }
    let context = Context { cluster: cluster.unwrap_or_default(), ..context.clone() };
    let service = waited(&context, &service.unwrap_or_default(), wait).await?;
    let answer = UpdateServiceResponse { service: Some(service) };
    context.screen.answer_line(&answer, || service_line("created", answer.service.as_ref(), context.screen.room()))
}

pub(crate) fn from_file<T: serde::de::DeserializeOwned + Default>(
    context: &Context,
    file: Option<&std::path::Path>,
) -> Result<(T, Option<Source>), Failure> {
    let Some(file) = file else { return Ok((T::default(), None)) };
    let Loaded { request, notes, source } = load(file, SERVICE)?;
    notes.iter().for_each(|note| context.screen.note(&format!("note: {note}")));
    Ok((request, Some(source)))
}
