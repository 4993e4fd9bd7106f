//! The `Findings` service. The guard has already checked the caller's role for each rpc.

use std::sync::Arc;

use drydock_access::dismissals::{self, DISMISS, DISMISSALS_MAX, RESTORE};
use drydock_access::roles;
use drydock_check::{Account, deployment, dismissal, live, network};
use drydock_explain::findings::resources;
use drydock_kit::Keyring;
use drydock_kit::Origin::{self, Gap};
use drydock_kit::authorization::Permission;
use drydock_kit::{AwsError, ExceptionName, Query};
use drydock_proto::control::findings_server::Findings;
use drydock_proto::control::{
    CheckDeploymentRequest, CheckDeploymentResponse, CheckPathRequest, CheckPathResponse, CheckRequest, CheckResponse,
    Coverage, DismissFindingRequest, Dismissal, DismissalChanged, RestoreFindingRequest,
};
use drydock_service_io::host::caller::Rights;
use drydock_service_io::host::errors::ApiError;
use prost::Message as _;
use tonic::{Request, Response, Status};

use crate::access::guard;
use crate::control::findings::{Examination, Reader};
use crate::core::Core;
use crate::leader::evidence;
use crate::limits::{AUDIT_TEXT_CHARS_MAX, COVERAGE_BYTES_MAX, FINDINGS_BYTES_MAX, FINDINGS_MAX, OWN_WRITE_WAIT_MAX};
use crate::requests::context::{Freshness, named_scope, with_index};

type Reply<T> = Result<Response<T>, Status>;

/// The service.
pub(crate) struct FindingsApi {
    pub(crate) core: Arc<Core>,
}

fn invalid(message: impl Into<String>) -> ApiError {
    AwsError::invalid_parameter(Gap, message.into()).into()
}

fn count(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

/// Whoever may deploy can learn from a failed task whether a secret has a key. A reader can't.
fn may_learn_keys<T>(request: &Request<T>) -> Result<bool, Status> {
    Ok(match &guard::caller(request)?.rights {
        Rights::User(user) => roles::objection(user, &Permission::on("ecs:RegisterTaskDefinition", "*")).is_none(),
        rights => *rights == Rights::All,
    })
}

#[tonic::async_trait]
impl Findings for FindingsApi {
    async fn check(&self, request: Request<CheckRequest>) -> Reply<CheckResponse> {
        self.core.version(Freshness::of(request.metadata())?).await?;
        let may_learn_keys = request.get_ref().configuration_only && may_learn_keys(&request)?;
        let request = request.into_inner();
        if request.dismissals.len() > DISMISSALS_MAX {
            return Err(invalid(format!("A request can have at most {DISMISSALS_MAX} dismissals.")).into());
        }
        request.dismissals.iter().try_for_each(dismissal::validate).map_err(invalid)?;
        let examination = if request.configuration_only {
            let examining = self.core.contained(move |core| {
                let vault: &(dyn Keyring + Sync) = core.host().vault();
                Examination::of_configuration(core, may_learn_keys.then_some(vault))
            });
            Arc::new(examining.await?)
        } else {
            self.core.findings(if request.allow_stale { Reader::Poller } else { Reader::Verdict }).await?
        };
        let index = examination.index();
        let response = self.core.contained(move |core| respond(core, &examination, &request)).await?;
        Ok(with_index(response.map_err(ApiError::from)?, index))
    }

    async fn check_path(&self, request: Request<CheckPathRequest>) -> Reply<CheckPathResponse> {
        let version = self.core.version(Freshness::of(request.metadata())?).await?;
        let scope = named_scope(request.metadata(), &self.core.scope)?.unwrap_or_else(|| self.core.scope.clone());
        let index = version.index;
        let following = self
            .core
            .contained(move |_| network::path(&Account::new(Query::new(&version.state, &scope)), request.get_ref()));
        Ok(with_index(following.await?.map_err(ApiError::from)?, index))
    }

    async fn check_deployment(&self, request: Request<CheckDeploymentRequest>) -> Reply<CheckDeploymentResponse> {
        let version = self.core.version(Freshness::of(request.metadata())?).await?;
        let scope = named_scope(request.metadata(), &self.core.scope)?.unwrap_or_else(|| self.core.scope.clone());
        let may_learn_keys = may_learn_keys(&request)?;
        let evidence = evidence::gather(&self.core).await;
        let index = version.index;
        let request = Box::new(request.into_inner());
        let examining = self.core.contained(move |core| {
            let vault: &dyn Keyring = core.host().vault();
            let query = Query::at(&version.state, &scope, core.clock.now_ms());
            let calls = core.access.calls.of_region(&scope.region);
            let examined = deployment::examine(query, *request, &evidence, &calls, may_learn_keys.then_some(vault));
            examined.map(|mut response| {
                let mask = Examination::mask_of(core, &version.state);
                let lists = [&mut response.start_failures, &mut response.target_failures, &mut response.findings];
                lists.into_iter().flatten().for_each(|finding| mask.hide_in_finding(finding));
                response
            })
        });
        Ok(with_index(examining.await?.map_err(ApiError::from)?, index))
    }

    async fn dismiss_finding(&self, request: Request<DismissFindingRequest>) -> Reply<DismissalChanged> {
        self.change(&request, "drydock:DismissFinding", DISMISS, request.get_ref().dismissal.as_ref()).await
    }

    async fn restore_finding(&self, request: Request<RestoreFindingRequest>) -> Reply<DismissalChanged> {
        self.change(&request, "drydock:RestoreFinding", RESTORE, request.get_ref().dismissal.as_ref()).await
    }
}

impl FindingsApi {
    async fn change<T>(
        &self,
        request: &Request<T>,
        action: &str,
        write: &'static str,
        dismissal: Option<&Dismissal>,
    ) -> Reply<DismissalChanged> {
        let core = &self.core;
        core.standstill.check_client(&core.clock, request.remote_addr())?;
        let dismissal = dismissal.ok_or_else(|| invalid("The request must have a dismissal."))?;
        dismissal::validate(dismissal).map_err(invalid)?;
        let mut caller = guard::caller(request)?;
        let audited = format!("{}:{:.AUDIT_TEXT_CHARS_MAX$}", dismissal.name, dismissal.resource);
        // A dismissal holds in all clusters, so a user who is limited to some of them may not change it.
        core.authorize(&mut caller, &Permission::on(action, "*")).map_err(ApiError::from)?;
        caller.origin.resource = audited;
        let findings = &core.findings(Reader::Person).await?.findings;
        let matched = findings.iter().filter(|finding| dismissal::matches(dismissal, finding)).count();
        let index = Box::pin(core.on_leader(&caller, write, dismissal)).await?;
        drop(core.view.at_least(index, OWN_WRITE_WAIT_MAX).await);
        Ok(with_index(DismissalChanged { matched_findings: count(matched) }, index))
    }
}

fn respond(core: &Core, examination: &Examination, request: &CheckRequest) -> Result<CheckResponse, AwsError> {
    let state = &core.view.now().state;
    let is_wanted = |region: &str| request.region.is_empty() || request.region == region;
    let scopes = Examination::scopes(state, &core.scope).filter(|scope| is_wanted(&scope.region));
    let regions: Vec<Query<'_>> = scopes.map(|scope| Query::new(state, scope)).collect();
    if regions.is_empty() {
        let message = format!("There are no resources in the region {:.100}.", request.region);
        return Err(AwsError::new(Origin::missing(&request.region), ExceptionName::ResourceNotFound, message));
    }
    let mut findings = examination.findings.clone();
    findings.retain(|finding| resources(finding).any(|resource| is_wanted(&resource.region)));
    live::select(&regions, request, &mut findings)?;
    dismissal::apply(&request.dismissals, &mut findings);
    findings.iter_mut().for_each(|finding| examination.mask.hide_in_finding(finding));
    let mut bytes = 0;
    let fitting = findings.iter().take(FINDINGS_MAX).take_while(|finding| {
        bytes += finding.encoded_len();
        bytes <= FINDINGS_BYTES_MAX
    });
    // The most serious finding decides the exit code, so it is never left out.
    let kept = fitting.count().max(1);
    let omitted_findings = count(findings.len().saturating_sub(kept));
    findings.truncate(kept);
    let mut coverage = examination.coverage();
    coverage.services.retain(|entry| entry.service.iter().any(|service| is_wanted(&service.region)));
    live::select_services(&regions, request, &mut coverage.services)?;
    Ok(CheckResponse {
        comparison: None,
        coverage: Some(within_limit(coverage)),
        findings,
        omitted_findings,
        examined_resources: count(regions.iter().map(|query| examination.resources_in(&query.scope.region)).sum()),
        applied_index: examination.index(),
        dismissals: dismissals::list(state),
    })
}

/// The services with missing facts decide the verdict, so the others are left out first.
fn within_limit(mut coverage: Coverage) -> Coverage {
    coverage.services.sort_by_key(|entry| entry.missing_facts.is_empty());
    let mut bytes = 0;
    let fitting = coverage.services.iter().take_while(|entry| {
        bytes += entry.encoded_len();
        bytes <= COVERAGE_BYTES_MAX
    });
    let (kept, all) = (fitting.count(), coverage.services.len());
    if kept < all {
        coverage.services.truncate(kept);
        coverage
            .assumptions
            .push(format!("The check has examined {all} services, but only {kept} fit into its summary."));
    }
    coverage
}
