//! The certificates of load balancers, for the edges and for whoever asks for one. The authority's seed is made once, and sealed in the
//! state; all else follows from it, so no key of a certificate that it issued is kept anywhere.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use drydock_elb::issuing as certificates;
use drydock_elb::proto::acm::{
    GetCertificateRequest, GetCertificateResponse, ImportCertificateRequest, RequestCertificateRequest,
};
use drydock_elb::proto::state::{CertificateAuthority, CertificateRow};
use drydock_model::error::Origin;
use drydock_model::error::{AwsError, ExceptionName};
use drydock_model::published::ELB;
use drydock_proto::edge::{Certificate, Table};
use drydock_proto::elasticloadbalancingv2::{
    AddListenerCertificatesInput, CreateListenerInput, CreateRuleInput, LoadBalancer, ModifyListenerInput,
    ModifyRuleInput,
};
use drydock_requests::{Request, Response};
use drydock_state::State;
use drydock_state::row::Sealed;
use drydock_tls::authority::{self, Authority, CertificateContents, Issued, SEED_BYTES};

use crate::Host;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::vault::Vault;

/// For what the seed is sealed.
const PLACE: &str = "acm authority";

/// What was issued for the last table, by all that it follows from: signing takes longer than all else that a table needs.
#[derive(Debug, Default)]
pub struct Certificates(Mutex<BTreeMap<String, Issued>>);

/// Whether a request needs the authority.
pub(crate) fn needs_authority(request: &Request) -> bool {
    request.message::<RequestCertificateRequest>().is_some()
        || request.message::<AddListenerCertificatesInput>().is_some()
        || request.message::<CreateListenerInput>().is_some_and(|request| !request.certificates.is_empty())
        || request.message::<ModifyListenerInput>().is_some_and(|request| !request.certificates.is_empty())
}

/// Whether a request may bring the secret of an OpenID Connect client.
pub(crate) fn has_client_secret(request: &Request) -> bool {
    let actions = [
        request.message::<CreateListenerInput>().map(|request| &request.default_actions),
        request.message::<ModifyListenerInput>().map(|request| &request.default_actions),
        request.message::<CreateRuleInput>().map(|request| &request.actions),
        request.message::<ModifyRuleInput>().map(|request| &request.actions),
    ];
    actions.into_iter().flatten().flatten().any(|action| action.authenticate_oidc_config.is_some())
}

/// Whether a request brings something that is to be sealed.
pub(crate) fn seals(request: &Request) -> bool {
    needs_authority(request) || request.message::<ImportCertificateRequest>().is_some()
}

fn failed(error: impl std::fmt::Display) -> AwsError {
    AwsError::new(Origin::Machine, ExceptionName::Server, error.to_string())
}

pub(crate) fn authority(vault: &Vault, state: &State) -> Result<Authority, AwsError> {
    let kept = certificates::authority(state).ok_or_else(|| failed("there is no certificate authority yet"))?;
    let seed = vault.open(PLACE, &Sealed::new(kept.seed))?;
    let seed: [u8; SEED_BYTES] = seed.try_into().map_err(|_| failed("the authority's seed is none"))?;
    Authority::new(seed, Duration::from_millis(kept.created_at)).map_err(failed)
}

/// Makes the authority if there is none.
///
/// # Errors
/// It can't be sealed, or not be written.
pub async fn prepare_authority(host: &dyn Host, caller: &Caller) -> Result<(), ApiError> {
    if certificates::authority(&host.view().now().state).is_some() {
        return Ok(());
    }
    let mut seed = [0; SEED_BYTES];
    getrandom::fill(&mut seed).map_err(failed)?;
    let seed = host.vault().seal(PLACE, host.seed(), &seed)?.as_bytes().to_vec();
    let made = certificates::new_authority(&CertificateAuthority { seed, created_at: host.clock().now_ms() });
    host.propose(Caller::named(caller.scope.clone(), caller.principal.clone()), made).await?;
    Ok(())
}

/// The authority's own certificate, PEM; `None`: there is no authority yet.
///
/// # Errors
/// Its seed can't be opened.
pub fn root_certificate(host: &dyn Host) -> Result<Option<String>, ApiError> {
    let version = host.view().now();
    if certificates::authority(&version.state).is_none() {
        return Ok(None);
    }
    Ok(Some(authority(host.vault(), &version.state)?.root().map_err(failed)?))
}

/// Adds to an answer what only the authority knows.
///
/// # Errors
/// Its seed can't be opened.
pub(crate) fn complete(
    vault: &Vault,
    state: &State,
    request: &Request,
    mut response: Response,
) -> Result<Response, AwsError> {
    if let Some(asked) = request.message::<GetCertificateRequest>()
        && let Some(given) = response.message_mut::<GetCertificateResponse>()
        && given.certificate.is_none()
    {
        let authority = authority(vault, state)?;
        given.certificate = Some(issue(&authority, state, asked.certificate_arn(), &[]).map_err(failed)?.certificate);
        given.certificate_chain = Some(authority.root().map_err(failed)?);
    }
    Ok(response)
}

/// A certificate for a database or a cache, followed by its key. Nothing renews it, so it lasts twenty years.
///
/// # Errors
/// The authority's seed can't be opened.
pub fn for_server(vault: &Vault, state: &State, id: &str, names: &[String]) -> Result<String, AwsError> {
    let authority = authority(vault, state)?;
    let valid = (authority.since(), authority.since() + Duration::from_secs(20 * 365 * 86_400));
    let issued = authority.issue(&CertificateContents { id, names, serial: certificates::serial(id), valid });
    issued.map(|issued| issued.certificate + &issued.key).map_err(failed)
}

/// From when on a certificate is valid.
fn since(authority: &Authority, row: Option<&CertificateRow>) -> Duration {
    row.map_or_else(|| authority.since(), |row| Duration::from_millis(row.created_at))
}

/// The certificate with an ARN, for its names and some more.
fn issue(authority: &Authority, state: &State, arn: &str, more: &[String]) -> Result<Issued, authority::Unmade> {
    let row = certificates::find(state, arn);
    let names: Vec<String> = row.iter().flat_map(certificates::names).chain(more.iter().cloned()).collect();
    let since = since(authority, row.as_ref());
    let valid = (since, since + Duration::from_millis(certificates::NOT_AFTER_MS));
    authority.issue(&CertificateContents { id: arn, names: &names, serial: certificates::serial(arn), valid })
}

/// A load balancer's address, and its names on the AWS port.
fn local_names(balancer: &LoadBalancer) -> Vec<String> {
    let mut names = vec![balancer.dns_name().to_owned(), format!("*.{ELB}.localhost")];
    names.extend(balancer.load_balancer_arn().split(':').nth(3).map(|region| format!("*.{region}.{ELB}.localhost")));
    names
}

/// What is at hand while one table is completed.
#[derive(Default)]
struct Issuing {
    authority: Option<Authority>,
    /// Of the table before. What this one doesn't need is forgotten.
    former: BTreeMap<String, Issued>,
    needed: BTreeMap<String, Issued>,
}

impl Certificates {
    /// Gives all certificates of a table their chains and keys. One that can't have them stays without: its listener says so.
    pub fn complete(&self, vault: &Vault, state: &State, table: &mut Table) {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut issuing = Issuing { former: std::mem::take(&mut kept), ..Issuing::default() };
        for balancer in &mut table.load_balancers {
            // What people type who have no name for it.
            let own: Vec<String> = balancer.load_balancer.iter().flat_map(local_names).collect();
            for certificate in balancer.listeners.iter_mut().flat_map(|listener| &mut listener.certificates) {
                // Only the certificate of a frontend comes with its names.
                let names = if certificate.names.is_empty() { &own } else { &certificate.names };
                let found = issuing.of(vault, state, &certificate.arn, names);
                match found {
                    Ok((chain, key, names)) => {
                        *certificate = Certificate { chain, key, names, arn: std::mem::take(&mut certificate.arn) };
                    }
                    Err(error) => tracing::warn!(arn = certificate.arn, %error, "a listener has no certificate"),
                }
            }
        }
        *kept = issuing.needed;
        if table.is_change {
            // The other load balancers still have their certificates.
            kept.append(&mut issuing.former);
        }
    }
}

impl Issuing {
    /// Chain, key and names.
    fn of(
        &mut self,
        vault: &Vault,
        state: &State,
        arn: &str,
        own: &[String],
    ) -> Result<(String, String, Vec<String>), AwsError> {
        let row = certificates::find(state, arn);
        let names = row.as_ref().map(certificates::names).unwrap_or_default();
        if let Some(row) = &row
            && let Some(scope) = certificates::scope_of(arn)
            && let Some((chain, key)) = certificates::open_imported(vault, &scope, row)?
        {
            return Ok((chain, key, names));
        }
        let authority = match &mut self.authority {
            Some(authority) => authority,
            none => none.insert(authority(vault, state)?),
        };
        let since = since(authority, row.as_ref());
        let place = format!("{} {arn} {names:?} {own:?} {since:?}", authority.id());
        let found = match self.former.remove(&place).or_else(|| self.needed.remove(&place)) {
            Some(found) => found,
            None => issue(authority, state, arn, own).map_err(failed)?,
        };
        self.needed.insert(place, found.clone());
        Ok((found.certificate, found.key, names))
    }
}

#[cfg(test)]
mod tests {
    use drydock_proto::edge::Table;
    use drydock_state::State;

    use super::{Certificates, Issued};
    use crate::host::vault::Vault;

    #[test]
    fn what_no_listener_has_any_more_is_forgotten() {
        let issued = Issued { certificate: String::new(), key: String::new() };
        let certificates = Certificates(std::sync::Mutex::new([("gone".to_owned(), issued)].into()));
        certificates.complete(&Vault::default(), &State::default(), &mut Table::default());
        assert!(certificates.0.lock().is_ok_and(|kept| kept.is_empty()));
    }
}
