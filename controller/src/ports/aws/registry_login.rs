//! How clients find the registry and get in: ECR's answers name it as they themselves have named this port, and its passwords are made
//! of the keys that requests are signed with, so that every controller knows them and none is stored.

use axum::http::request::Parts;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_aws_http::client::CallingTask;
use drydock_aws_http::connections::is_encrypted;
use drydock_aws_http::failure::Failure;
use drydock_aws_http::header;
use drydock_service_io::host::caller::{Caller, Rights};
use drydock_state::Millis;
use drydock_storage_api::registry;
use serde_json::{Value, json};

use super::shared::responses::registry_address;
use super::{Port, logins};
use crate::access::task_roles;
use crate::limits::REGISTRY_LOGIN_MS;

/// Everybody's name at ECR.
const USER: &str = "AWS";
const PURPOSE: &str = "registry";

/// A caller's password until a time. Where any credentials are taken nobody looks at it.
fn password(port: &Port, caller: &Caller, until: Millis) -> Option<String> {
    let user = match &caller.rights {
        Rights::User(user) => &user.access_key_id,
        // An IAM user has proved nothing, so its name must not select a secret.
        Rights::Claimed(_) => "",
        _ => caller.principal.rsplit_once(":user/").map_or("", |(_, name)| name),
    };
    let secret = port.gate.user(&port.core, user).map(|(_, secret)| secret).unwrap_or_default();
    logins::pass(PURPOSE, user, &secret, until)
}

/// Whose a request to the registry is. `None`: it needs a login.
pub(super) fn caller(port: &Port, head: &Parts) -> Option<Caller> {
    let user = || {
        let login = STANDARD.decode(header(&head.headers, "authorization")?.strip_prefix("Basic ")?).ok()?;
        let given = std::str::from_utf8(&login).ok()?.strip_prefix(USER)?.strip_prefix(':')?;
        logins::holder(port, PURPOSE, given)
    };
    let without_login = || {
        let root = Caller::root(port.core.scope.clone());
        match head.extensions.get() {
            Some(CallingTask(arn)) => task_roles::relayed_caller(&port.core, arn, root, "ecr"),
            None => root,
        }
    };
    user().or_else(|| (!port.gate.wants_signatures(&port.core)).then(without_login))
}

/// An answer of ECR's with what only this controller knows.
pub(super) async fn completed(
    port: &Port,
    signing: &str,
    (operation, document): (&str, Vec<u8>),
    head: &Parts,
    caller: &Caller,
) -> Result<Vec<u8>, Failure> {
    if signing != "ecr"
        || !matches!(
            operation,
            "CreateRepository" | "DescribeRepositories" | "DeleteRepository" | "GetAuthorizationToken"
        )
    {
        return Ok(document);
    }
    let for_engine = header(&head.headers, "host").map(|host| registry_address(&port.core, host));
    let Some(host) = registry::address(port, for_engine.as_deref()).await? else { return Ok(document) };
    let mut answer: Value = serde_json::from_slice(&document).map_err(|error| Failure::internal(error.to_string()))?;
    let region = &caller.scope.region;
    let registry = if *region == port.core.scope.region { host.clone() } else { format!("{host}/{region}") };
    let name = |repository: &mut Value| {
        let uri = format!("{registry}/{}", repository["repositoryName"].as_str().unwrap_or_default());
        repository["repositoryUri"] = json!(uri);
    };
    answer.get_mut("repository").into_iter().for_each(name);
    answer.get_mut("repositories").and_then(Value::as_array_mut).into_iter().flatten().for_each(name);
    if operation == "GetAuthorizationToken" {
        let until = port.core.clock.wall_ms() + REGISTRY_LOGIN_MS;
        let password = password(port, caller, until);
        let token = password.map(|password| STANDARD.encode(format!("{USER}:{password}")));
        let scheme = if is_encrypted(head) { "https" } else { "http" };
        answer["authorizationData"] = json!([{ "authorizationToken": token, "expiresAt": until / 1_000, "proxyEndpoint": format!("{scheme}://{host}") }]);
    }
    Ok(answer.to_string().into_bytes())
}
