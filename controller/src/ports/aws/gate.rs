//! What a request has to pass before it is one: whose it is, and whether there is a token for it. Holds what the port was told
//! at its start; decides nothing of what ECS decides. Reads a clock that never goes back, for the token buckets.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use axum::http::request::Parts;
use drydock_aws_http::client::CallingTask;
use drydock_aws_http::failure::Failure;
use drydock_aws_http::header;
use drydock_kit::authorization::Permission;
use drydock_model::account_settings;
use drydock_model::error::AwsError;
use drydock_proto::ecs::ListAccountSettingsRequest;
use drydock_requests::Request;
use drydock_service_io::host::caller::{Caller, Rights};
use drydock_service_io::host::invocations::Invocation;
use drydock_service_io::sts::{key_caller, session_caller};
use drydock_state::State;
use drydock_tls::TASK_TOKEN_PREFIX;
use drydock_wire::keys::{Keys, KeysError};
use drydock_wire::scope;
use drydock_wire::signature::{Payload, Received, Refused, verify};
use drydock_wire::throttle::{Buckets, Micros, Quota, fargate_wants};

use crate::access::task_roles;
use crate::config::AwsPort;
use crate::core::Core;

/// Of one port.
#[derive(Debug)]
pub(crate) struct Gate {
    /// `None`: any credentials are taken.
    keys: Option<Keys>,
    /// `None`: as many requests as the controller can take.
    throttle: Option<Throttle>,
    /// Whether a reset is allowed.
    resets: bool,
    /// The settings for HTTPS with the operator's own certificate.
    pub(super) https: Option<Arc<rustls::ServerConfig>>,
}

/// AWS's token buckets, on.
#[derive(Debug)]
struct Throttle {
    started: Instant,
    buckets: Mutex<Buckets>,
}

impl Throttle {
    fn take(&self, region: &str, wants: &[(&'static Quota, u64)]) -> bool {
        let mut buckets = self.buckets.lock().unwrap_or_else(PoisonError::into_inner);
        // Read under the lock: times come in order.
        let now = Micros::try_from(self.started.elapsed().as_micros()).unwrap_or(Micros::MAX);
        buckets.take(region, wants, now)
    }
}

impl Gate {
    /// As configured.
    ///
    /// # Errors
    /// The file of keys can't be used.
    pub(crate) fn of(port: &AwsPort) -> Result<Self, KeysError> {
        let throttle = || Throttle { started: Instant::now(), buckets: Mutex::default() };
        let https = |path: &std::path::PathBuf| {
            let read = std::fs::read_to_string(path).and_then(|pem| drydock_tls::https_config(&pem));
            read.map_err(|source| KeysError::Read { path: path.clone(), source })
        };
        Ok(Self {
            keys: port.require_signature.as_deref().map(Keys::read).transpose()?,
            throttle: port.throttling.then(throttle),
            resets: port.reset,
            https: port.certificate.as_ref().map(https).transpose()?,
        })
    }

    /// The sender of a request, in the region of the request's credential scope.
    ///
    /// # Errors
    /// The signature isn't valid, the credential scope is malformed, or this controller has no lease.
    pub(super) async fn caller(
        &self,
        core: &Core,
        head: &Parts,
        payload: Payload<'_>,
        service: &str,
    ) -> Result<Caller, Failure> {
        let (Parts { method, uri, headers, .. }, client) = (head, head.extensions.get().copied());
        let request = Received { method: method.as_str(), uri, headers, payload };
        let caller = core
            .authenticate(|| self.identify(core, &request, service, head.extensions.get()))
            .await?
            .inspect_err(|_| {
                let stranger = Caller::named(core.scope.clone(), "anonymous".to_owned()).at(client);
                core.refuse(&stranger, &Permission::on(&format!("{service}:*"), "*"), "");
            })?;
        Ok(Caller { invocation: Invocation::of(headers), ..caller.within(scope::of(headers, &core.scope)?).at(client) })
    }

    fn identify(
        &self,
        core: &Core,
        request: &Received<'_>,
        service: &str,
        relayed: Option<&CallingTask>,
    ) -> Result<Caller, Refused> {
        let (scope, now) = (core.scope.clone(), core.clock.wall_ms());
        let (id, token) =
            (scope::key_id(request.headers).unwrap_or_default(), header(request.headers, "x-amz-security-token"));
        let check = |secret, token| verify(&Keys::single(id, secret, token), request, service, now).map(drop);
        if let Some((user, secret)) = core.user_key(id) {
            return check(secret, None).map(|()| Caller::of_user(scope, user));
        }
        let task_arn = token.and_then(|token| token.strip_prefix(TASK_TOKEN_PREFIX));
        let task = task_arn.and_then(|arn| task_roles::caller(core, scope.clone(), arn));
        if !self.wants_signatures(core) {
            let claim = || unproven(core, id, token, service);
            return Ok(match relayed {
                Some(CallingTask(arn)) => task_roles::relayed_caller(core, arn, claim(), service),
                None => task.unwrap_or_else(claim),
            });
        }
        if let Some((task, secret)) =
            task.filter(|_| core.is_closed()).zip(task_arn.and_then(|arn| task_roles::secret(core, arn)))
        {
            return check(secret, token).map(|()| task);
        }
        verify(self.keys.as_ref().unwrap_or(&Keys::default()), request, service, now)
            .map(|key| Caller::user(scope, &key.profile))
    }

    /// Like [`Self::caller`], for S3's presigned URLs and forms. `check` verifies the signature with the key's secret, unless the port
    /// takes any credentials and doesn't know the key.
    pub(super) async fn presigner(
        &self,
        core: &Core,
        head: &Parts,
        id: &str,
        token: Option<&str>,
        check: &(dyn Fn(&str) -> Result<(), Failure> + Sync),
    ) -> Result<Caller, Failure> {
        let identify = || {
            let scope = core.scope.clone();
            if let Some((user, secret)) = core.user_key(id) {
                return check(&secret).map(|()| Caller::of_user(scope, user));
            }
            let task_arn = token.and_then(|token| token.strip_prefix(TASK_TOKEN_PREFIX));
            let task = task_arn.and_then(|arn| task_roles::caller(core, scope.clone(), arn));
            if !self.wants_signatures(core) {
                return Ok(task.unwrap_or_else(|| unproven(core, id, token, "s3")));
            }
            if let Some((task, secret)) =
                task.filter(|_| core.is_closed()).zip(task_arn.and_then(|arn| task_roles::secret(core, arn)))
            {
                return check(&secret).map(|()| task);
            }
            let key = self.keys.as_ref().and_then(|keys| keys.get(id)).ok_or(Refused::Unrecognized)?;
            check(&key.secret)?;
            let has_token = key.token.as_deref() == token.filter(|token| !token.is_empty());
            if has_token { Ok(Caller::user(scope, &key.profile)) } else { Err(Refused::Unrecognized.into()) }
        };
        let client = head.extensions.get().copied();
        let caller = core.authenticate(identify).await?.inspect_err(|_| {
            let stranger = Caller::named(core.scope.clone(), "anonymous".to_owned()).at(client);
            core.refuse(&stranger, &Permission::on("s3:*", "*"), "");
        })?;
        Ok(caller.at(client))
    }

    /// Whether only signed requests are taken.
    pub(super) fn wants_signatures(&self, core: &Core) -> bool {
        self.keys.is_some() || core.is_closed()
    }

    /// The caller with this access key id or profile name, and the key's secret.
    pub(super) fn user(&self, core: &Core, name: &str) -> Option<(Caller, String)> {
        match core.user_key(name) {
            Some((user, secret)) => Some((Caller::of_user(core.scope.clone(), user), secret)),
            None => {
                Some((Caller::user(core.scope.clone(), name), self.keys.as_ref()?.of_profile(name)?.secret.clone()))
            }
        }
    }

    /// Admits a request for another cloud. Drydock doesn't read such requests, so users must be operators, and task roles don't apply.
    ///
    /// # Errors
    /// The signature isn't valid, or the user has a lesser role.
    pub(super) async fn let_by(&self, core: &Arc<Core>, head: &Parts, payload: Payload<'_>) -> Result<(), Failure> {
        let service = scope::signed_for(&head.uri, &head.headers).unwrap_or_default();
        let mut caller = self.caller(core, head, payload, &service).await?;
        if matches!(caller.rights, Rights::User(_)) {
            core.authorize(&mut caller, &Permission::on("fallback:*", &service))?;
        }
        Ok(())
    }

    /// Whether everything may be removed here.
    ///
    /// # Errors
    /// `AccessDeniedException`: it may not.
    pub(super) fn allows_reset(&self) -> Result<(), Failure> {
        if self.resets { Ok(()) } else { Err(Failure::no_reset()) }
    }

    /// Takes a token of an operation's bucket. An operation that ECS doesn't have takes none.
    ///
    /// # Errors
    /// `ThrottlingException`: there is none.
    pub(super) fn admit(&self, operation: &str, caller: &Caller) -> Result<(), Failure> {
        let (Some(throttle), Some(quota)) = (&self.throttle, Quota::of(operation)) else { return Ok(()) };
        let there = throttle.take(&caller.scope.region, &[(quota, 1)]);
        if there { Ok(()) } else { Err(Failure::throttled("Rate exceeded")) }
    }

    /// Takes the tokens of Fargate's own buckets that a request needs, all of them or none.
    ///
    /// # Errors
    /// `ThrottlingException`: they aren't there. With the full stop that Fargate's refusals have.
    pub(super) fn admit_to_fargate(&self, request: &Request, caller: &Caller, state: &State) -> Result<(), Failure> {
        let (Some(throttle), Request::RunTask(run)) = (&self.throttle, request) else { return Ok(()) };
        let wants = fargate_wants(state, &caller.scope, run);
        let there = wants.is_empty() || throttle.take(&caller.scope.region, &wants);
        if there { Ok(()) } else { Err(Failure::throttled("Rate exceeded.")) }
    }
}

/// The caller on a port that takes any credentials: the session that its token claims, the IAM user that its key claims, or else the
/// root user.
fn unproven(core: &Core, key_id: &str, token: Option<&str>, service: &str) -> Caller {
    let state = &core.view.now().state;
    let session = token.and_then(|token| session_caller(state, &core.scope, token, service));
    session.or_else(|| key_caller(state, &core.scope, key_id)).unwrap_or_else(|| Caller::root(core.scope.clone()))
}

/// ECS keeps account settings for a role, and not for its sessions. The role therefore makes the requests that use them.
pub(super) fn use_settings_of_role(caller: &mut Caller, request: &Request) {
    let uses_settings = matches!(
        request,
        Request::PutAccountSetting(_)
            | Request::DeleteAccountSetting(_)
            | Request::ListAccountSettings(_)
            | Request::CreateCluster(_)
    );
    if uses_settings && let Rights::Claimed(identity) = &caller.rights {
        caller.principal = identity.to_string();
    }
}

/// Writes into a request what AWS takes from who asks: a list of account settings is of the caller's where it names nobody.
/// (Writes carry their caller along.)
///
/// # Errors
/// `InvalidParameterException`: a user or a session asks for the settings of another principal.
pub(super) fn as_of(caller: &Caller, mut request: Request) -> Result<Request, AwsError> {
    if let Request::ListAccountSettings(list) = &mut request
        && (caller.is_user() || matches!(caller.rights, Rights::Claimed(_)))
    {
        let ListAccountSettingsRequest { principal_arn, .. } = list.as_mut();
        let named = principal_arn.get_or_insert_default();
        if named.is_empty() {
            named.clone_from(&caller.principal);
        }
        if *named != caller.principal {
            return Err(account_settings::not_one_s_own());
        }
    }
    Ok(request)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use drydock_model::arn::Scope;
    use drydock_model::error::ExceptionName;
    use drydock_requests::Request;
    use drydock_service_io::host::caller::{Caller, Rights};

    use super::{as_of, use_settings_of_role};

    #[test]
    fn account_settings_are_the_caller_s() {
        let scope = Scope { region: "us-east-1".into(), account: "123456789012".into() };
        let ann = "arn:aws:iam::123456789012:user/ann";
        let of = |caller: &Caller, body: &str| {
            let request = Request::from_json("ListAccountSettings", body.as_bytes()).unwrap().unwrap();
            let mut caller = caller.clone();
            use_settings_of_role(&mut caller, &request);
            as_of(&caller, request).map(|request| match request {
                Request::ListAccountSettings(list) => list.principal_arn,
                _ => unreachable!("the same operation"),
            })
        };
        let role = "arn:aws:iam::123456789012:role/team/admin";
        let session =
            Caller { rights: Rights::Claimed(role.into()), ..Caller::of_role(scope.clone(), "admin", "visit") };
        assert_eq!(of(&session, "{}").unwrap().as_deref(), Some(role));
        assert!(of(&session, r#"{"principalArn":"arn:aws:iam::123456789012:root"}"#).is_err());
        let (root, user) = (Caller::root(scope.clone()), Caller::user(scope, "ann"));
        let other = r#"{"principalArn":"arn:aws:iam::123456789012:user/bob"}"#;
        assert_eq!(of(&root, "{}").unwrap(), None);
        assert!(of(&root, other).unwrap().unwrap().ends_with("bob"));
        assert_eq!(of(&user, "{}").unwrap().as_deref(), Some(ann));
        assert_eq!(of(&user, &format!(r#"{{"principalArn":"{ann}"}}"#)).unwrap().as_deref(), Some(ann));
        assert_eq!(of(&user, other).unwrap_err().name, ExceptionName::InvalidParameter);
    }
}
