//! Signs users in at a load balancer. The gates decide, and a controller talks to the identity provider.

use drydock_proto::edge::open_session_request::Grant;
use drydock_proto::edge::{OpenSessionRequest, UserSession};
use drydock_routing::distribution::LocalName;
use drydock_routing::sign_in::{Admission, Callback, Entropy, Gate, Site, identify};
use drydock_routing::{Listener, Refusal};
use drydock_tls::RequestBody;
use http::{HeaderValue, Request, Response};
use tonic::Code;

use super::body::Downward;
use super::exchange::seen;
use super::record::Record;
use super::{Client, answer};
use crate::clock;
use crate::link::Link;

/// A load balancer's status for a provider's error.
const PROVIDER_REFUSED: u16 = 561;

/// The load balancer's own response to a request that doesn't reach its rule's last action.
pub(super) enum Stop {
    Page(Box<Response<bytes::Bytes>>),
    Refused(u16),
}

impl Stop {
    fn page(response: Option<Response<bytes::Bytes>>) -> Self {
        response.map_or(Self::Refused(500), |response| Self::Page(Box::new(response)))
    }

    pub(super) fn respond(self, listener: &Listener<Link>, mut record: Option<Record>) -> Response<Downward> {
        if let Some(record) = &mut record {
            record.what().actions = "authenticate";
        }
        match self {
            Self::Page(response) => {
                listener.balancer.figures.answered(response.status());
                answer::whole(*response, record)
            }
            Self::Refused(status) => answer::refuse(listener, Refusal::new(status), record),
        }
    }
}

fn entropy() -> Result<Entropy, Stop> {
    let mut entropy = Entropy::default();
    let filled = getrandom::fill(&mut entropy.nonce).and_then(|()| getrandom::fill(&mut entropy.browser));
    filled.map(|()| entropy).map_err(|_| Stop::Refused(500))
}

fn site(client: &Client, request: &Request<RequestBody>) -> Result<Site, Stop> {
    Site::of(&seen(client, request), request.extensions().get::<LocalName>()).ok_or(Stop::Refused(400))
}

/// The error is the status of the refusal. The future borrows nothing, so it can outlive its request.
fn open_session(
    client: &Client,
    request: OpenSessionRequest,
) -> impl Future<Output = Result<UserSession, u16>> + use<> {
    let controller = client.edge.controller.load_full();
    async move {
        let mut controller = controller.ok_or(500_u16)?.client();
        let rule = request.rule_arn.clone();
        controller.open_session(request).await.map(tonic::Response::into_inner).map_err(|status| {
            tracing::warn!(rule, why = status.message(), "a user can't sign in");
            match status.code() {
                Code::Unauthenticated => PROVIDER_REFUSED,
                Code::PermissionDenied => 401,
                _ => 500,
            }
        })
    }
}

/// Responds to a user who returns from the provider or from the local page.
pub(super) async fn complete(client: &Client, listener: &Listener<Link>, request: Request<RequestBody>) -> Stop {
    let exchange = async move {
        let site = site(client, &request)?;
        let callback = listener.callback(&seen(client, &request), &site, clock::now());
        match callback {
            Callback::Refused => Err(Stop::Refused(401)),
            Callback::Page(page) => Ok(Some(page)),
            Callback::Grant { gate, request, target } => {
                let session = open_session(client, request).await.map_err(Stop::Refused)?;
                Ok(gate.cookies(&session, &site, &entropy()?).and_then(|cookies| site.welcome(&target, cookies)))
            }
        }
    };
    exchange.await.map_or_else(|stop| stop, Stop::page)
}

/// Gives a request its user's identity. Returns the new cookies if the session was refreshed.
pub(super) async fn admit(
    client: &Client,
    gate: &Gate,
    request: &mut Request<RequestBody>,
) -> Result<Vec<HeaderValue>, Stop> {
    let (mut admission, mut cookies) = (gate.admit(&seen(client, request), clock::now()), Vec::new());
    loop {
        admission = match admission {
            Admission::Pass(session) => {
                identify(request.headers_mut(), session.as_ref());
                return Ok(cookies);
            }
            Admission::Deny => return Err(Stop::Refused(401)),
            Admission::Challenge => {
                return Err(Stop::page(gate.challenge(
                    &seen(client, request),
                    &site(client, request)?,
                    clock::now(),
                    &entropy()?,
                )));
            }
            Admission::Refresh(earlier) => {
                let grant = Some(Grant::RefreshToken(earlier.refresh_token.clone()));
                let own = open_session(client, OpenSessionRequest { rule_arn: gate.rule_arn.clone(), grant });
                match client.edge.refreshes.join(&earlier, clock::now() / 1_000, own).await {
                    Ok(session) => {
                        let session = UserSession { signed_in_at: earlier.signed_in_at, ..session };
                        cookies =
                            gate.cookies(&session, &site(client, request)?, &entropy()?).ok_or(Stop::Refused(500))?;
                        Admission::Pass(Some(session))
                    }
                    Err(PROVIDER_REFUSED) => gate.after_expiry(),
                    Err(status) => return Err(Stop::Refused(status)),
                }
            }
        };
    }
}
