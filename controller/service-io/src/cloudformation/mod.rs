//! Gives CloudFormation the things that only a controller has: the bytes of templates in S3, the key for secrets, and randomness.

mod custom_resources;

use drydock_cloudformation::{CALL_KIND, Keys, PACKAGE, actor, resolve, wanted_file};
use drydock_kit::Origin::{self, Gap};
use drydock_kit::authorization::Permission;
use drydock_kit::{Actor, Next, refused};
use drydock_leader::timers::Due;
use drydock_model::error::AwsError;
use drydock_requests::{Request, Response};
use drydock_services::ALL;
use drydock_state::query::Query;
use http::Uri;
use percent_encoding::percent_decode_str;
use serde_json::Value;

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::storage::objects::{object_request, read_text};
use crate::{Hooks, Host, Link, LinkResponse};

fn invalid(origin: Origin, error: impl std::fmt::Display) -> AwsError {
    refused(origin, "ValidationError", error.to_string())
}

pub(super) struct Stacks;

#[tonic::async_trait]
impl Hooks for Stacks {
    fn packages(&self) -> &'static [&'static str] {
        &[PACKAGE]
    }

    async fn serve_read(
        &self,
        host: &dyn Host,
        request: &mut Request,
        caller: &Caller,
    ) -> Result<Option<Response>, ApiError> {
        if let Some(completed) = with_templates(host, request, caller).await? {
            *request = completed;
        }
        Ok(None)
    }

    async fn prepare(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
        host.check_key()?;
        with_templates(host, request, caller).await
    }

    fn decides_slowly(&self) -> bool {
        true
    }

    /// The values take the place of dynamic references and NoEcho parameters.
    fn resolve_call(&self, host: &dyn Host, due: &Due, caller: &Caller) -> Result<Option<Value>, ApiError> {
        let Next::Call { service, request, .. } = &due.action else { return Ok(None) };
        if *due.key.kind != *CALL_KIND || service == PACKAGE || !request.to_string().contains("{{resolve:") {
            return Ok(None);
        }
        host.check_key()?;
        let version = host.view().now();
        let mut resolved = request.clone();
        let query = Query::new(&version.state, &caller.scope);
        let authorize = |service: &str, operation: &str, fields: &Value| {
            host.authorize(caller, &Permission::of(query.state, query.scope, service, operation, fields))
        };
        resolve(&Keys::new(query, host.vault()).for_reader(&authorize), &mut resolved)?;
        Ok(Some(resolved))
    }

    fn link(&self) -> Option<Link> {
        Some(custom_resources::link())
    }

    async fn follow_link(&self, host: &dyn Host, uri: &Uri, body: &[u8]) -> Result<Option<LinkResponse>, ApiError> {
        custom_resources::respond(host, uri, body).await.map(|()| None)
    }
}

/// A forwarded request has only its caller's name, so the rights are derived from that name, as they are for the stack's later calls.
fn actor_of(query: &Query<'_>, fields: &Value, caller: &Caller) -> Actor {
    let name = fields["StackName"].as_str().or(fields["StackSetName"].as_str()).unwrap_or("*");
    actor(query, name, fields["RoleARN"].as_str(), &caller.principal)
}

/// The request with the texts of the templates and policies that it names by URL; `None` if it names none.
async fn with_templates(host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
    let version = host.view().now();
    let query = || Query::new(&version.state, &caller.scope);
    let mut fields = request.fields().map_err(|error| invalid(Gap, error))?;
    let mut completed = None;
    loop {
        let Some(wanted) = wanted_file(&query(), &fields)? else { return Ok(completed) };
        let key = percent_decode_str(&wanted.key).decode_utf8_lossy();
        let object = object_request(&wanted.bucket, &key, wanted.version.as_deref());
        // As on AWS, the caller reads the template, and not the stack's role.
        let reader = Caller::acting_for(
            caller.scope.clone(),
            Actor { role: String::new(), ..actor_of(&query(), &fields, caller) },
        );
        host.authorize(&reader, &Permission::of(&version.state, &caller.scope, "s3", "GetObject", &object))?;
        let refuse = |problem| {
            invalid(
                Origin::missing(&format!("s3://{}/{key}", wanted.bucket)),
                format!("S3 error: s3://{}/{key} {problem}", wanted.bucket),
            )
            .into()
        };
        let (text, _) = read_text(host, &object, refuse).await?;
        wanted.fill(&mut fields, text)?;
        completed = Some(Request::by_name(&ALL, PACKAGE, request.name().1, &fields)?);
    }
}
