//! Gets a member's first certificate, and renews it. A request is signed with the member's key instead of sent with its certificate, so
//! a renewal works in the same way after the certificate has expired.

use std::convert::Infallible;
use std::io::{self, Error, ErrorKind};
use std::time::Duration;

use drydock_proto::control::access_client::AccessClient;
use drydock_proto::control::{EnrolRequest, EnrolResponse};
use p256::ecdsa::signature::{Signer as _, Verifier as _};
use p256::ecdsa::{Signature, VerifyingKey};
use tonic::Code;
use tonic::transport::Endpoint;

use crate::{Credentials, Role, Token, root_digest};

/// The timeouts for one controller. Then the next controller is asked.
const CONNECT_MAX: Duration = Duration::from_secs(3);
const RESPONSE_MAX: Duration = Duration::from_secs(15);
/// How often a member checks whether its renewal is due, and retries after a failure.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// How often a member asks again after a refusal, or while its cluster has no certificate authority.
const REFUSED_RETRY: Duration = Duration::from_secs(10);

fn signed_text(request: &EnrolRequest) -> String {
    ["drydock enrolment", &request.role, &request.name, &request.instance_token, &request.token_secret].join("\0")
}

/// The request's public key, if the sender has the private key.
#[must_use]
pub fn verified_key(request: &EnrolRequest) -> Option<VerifyingKey> {
    let key = VerifyingKey::from_sec1_bytes(&request.public_key).ok()?;
    key.verify(signed_text(request).as_bytes(), &Signature::from_slice(&request.signature).ok()?).ok().map(|()| key)
}

/// A member that asks for certificates.
#[derive(Debug, Clone)]
pub struct Enrolment {
    /// The credentials that receive the certificates.
    pub credentials: Credentials,
    /// The kind of member.
    pub role: Role,
    /// A display name.
    pub name: String,
    /// Empty unless the member is an agent.
    pub instance_token: String,
    /// The configured controllers.
    pub controllers: Vec<String>,
}

impl Enrolment {
    /// Asks one controller for a certificate. Nothing is sent before the controller has proved that it belongs to the token's cluster.
    ///
    /// # Errors
    /// [`ErrorKind::PermissionDenied`] if a retry is useless, and [`ErrorKind::Unsupported`] if the cluster is open.
    pub async fn ask(&self, address: &str, token: Option<&Token>) -> io::Result<EnrolResponse> {
        let root =
            token.map(|token| token.root_digest.clone()).or_else(|| root_digest(&self.credentials.read().stored.chain));
        let anonymous = root.as_deref().map(Credentials::pinned).transpose()?.unwrap_or_default();
        let endpoint =
            Endpoint::from_shared(format!("http://{}", address.trim_start_matches("http://"))).map_err(Error::other)?;
        let channel = anonymous.connect(&endpoint.connect_timeout(CONNECT_MAX).timeout(RESPONSE_MAX)).await;
        let mut client = AccessClient::new(channel.map_err(|error| cause(&error))?);
        // The member of an open cluster needs no key until an empty request shows that there is an authority.
        if root.is_none()
            && let Err(status) = client.enrol(EnrolRequest::default()).await
            && status.code() != Code::InvalidArgument
        {
            return Err(refusal(&status));
        }
        let key = self.credentials.key()?;
        let mut request = EnrolRequest {
            role: self.role.as_str().to_owned(),
            name: self.name.clone(),
            instance_token: self.instance_token.clone(),
            token_secret: token.map(|token| token.secret.clone()).unwrap_or_default(),
            public_key: key.verifying_key().to_sec1_bytes().into(),
            signature: Vec::new(),
        };
        let signature: Signature = key.sign(signed_text(&request).as_bytes());
        request.signature = signature.to_vec();
        Ok(client.enrol(request).await.map_err(|status| refusal(&status))?.into_inner())
    }

    async fn ask_any(&self, token: Option<&Token>) -> io::Result<EnrolResponse> {
        let mut problem = Error::other("no controller is configured");
        for address in self.credentials.controllers(&self.controllers) {
            match self.ask(&address, token).await {
                Ok(issued) => return Ok(issued),
                Err(error) if error.kind() == ErrorKind::Unsupported => return Err(error),
                // A refusal says more than another controller's absence.
                Err(_) if problem.kind() == ErrorKind::PermissionDenied => {}
                Err(error) => problem = Error::new(error.kind(), format!("{address}: {error}")),
            }
        }
        Err(problem)
    }

    /// Exchanges a token for a certificate, and waits for the controllers if necessary.
    ///
    /// # Errors
    /// The token is refused, or belongs to another cluster.
    pub async fn redeem(&self, token: &Token) -> io::Result<EnrolResponse> {
        let mut logged = String::new();
        loop {
            match self.ask_any(Some(token)).await {
                Ok(issued) => return Ok(issued),
                Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                    return Err(Error::other(format!("can't join through {error}")));
                }
                Err(error) => warn_once(&mut logged, &error),
            }
            tokio::time::sleep(CHECK_EVERY).await;
        }
    }

    /// Joins with the token, unless there is no token or the member has a certificate already.
    ///
    /// # Errors
    /// See [`Self::redeem`].
    pub async fn join(&self, token: Option<&Token>) -> io::Result<()> {
        let Some(token) = token.filter(|_| self.credentials.name().is_none()) else { return Ok(()) };
        self.credentials.install(self.redeem(token).await?)
    }

    /// Renews the certificate after each start, and whenever that is due. In an open cluster, enrols once trust is enabled.
    pub async fn keep_renewed(self) -> Infallible {
        let (mut logged, mut is_renewed) = (String::new(), false);
        loop {
            tokio::time::sleep(CHECK_EVERY).await;
            if is_renewed && !self.credentials.is_due() {
                continue;
            }
            let Err(error) = self.ask_any(None).await.and_then(|issued| self.credentials.install(issued)) else {
                tracing::info!("received a new certificate");
                (logged, is_renewed) = (String::new(), true);
                continue;
            };
            let (is_refused, is_member) =
                (error.kind() == ErrorKind::PermissionDenied, self.credentials.name().is_some());
            if is_refused || is_member {
                warn_once(&mut logged, &error);
            }
            if is_refused || !is_member {
                tokio::time::sleep(REFUSED_RETRY).await;
            }
        }
    }
}

fn warn_once(logged: &mut String, error: &Error) {
    if std::mem::replace(logged, error.to_string()) != *logged {
        tracing::warn!(%error, "can't get a certificate; retrying");
    }
}

fn refusal(status: &tonic::Status) -> Error {
    let kind = match status.code() {
        Code::PermissionDenied | Code::InvalidArgument => ErrorKind::PermissionDenied,
        Code::FailedPrecondition | Code::Unimplemented => ErrorKind::Unsupported,
        _ => ErrorKind::Other,
    };
    Error::new(kind, status.message())
}

fn cause(error: &(dyn std::error::Error + 'static)) -> Error {
    let inner = std::iter::successors(Some(error), |error| error.source()).last().unwrap_or(error);
    Error::new(inner.downcast_ref().map_or(ErrorKind::Other, Error::kind), inner.to_string())
}
