//! Gives edges the distributions and the search domains as load balancers, and gives tasks the authority that certifies them.

use std::collections::BTreeMap;
use std::time::Duration;

use drydock_cloudfront::compile;
use drydock_cloudfront::origins::Finder;
use drydock_elb::issuing;
use drydock_elb::proto::state::CertificateAuthority;
use drydock_elb::routing::{refusing_rule, rule_for_older_edges};
use drydock_kit::frontends::{self, ENGINE_PORT, Frontend, FrontendKind, SEARCH_WORKLOADS};
use drydock_kit::managed::Workload;
use drydock_kit::{Document as _, Scope, State};
use drydock_model::published::CLOUDFRONT;
use drydock_proto::agent::AssignedTask;
use drydock_proto::edge::{Certificate, Gateway, Listener, LoadBalancer, Table, Target, TargetGroup};
use drydock_proto::elasticloadbalancingv2 as elb;
use drydock_requests::Request;
use drydock_state::DocumentKey;
use drydock_state::balancing::machine_of;

use super::tables::Mode;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::rounds::pause;
use crate::{Hooks, Host};

/// TLS 1.2 and 1.3.
const TLS_POLICY: &str = "ELBSecurityPolicy-TLS13-1-2-2021-06";
/// A request to a search domain may wait this long for the engine's start or for its response. It then gets 503 or 504.
const SEARCH_IDLE_S: u32 = 300;
/// A viewer's connection outlasts the slowest origin by this time.
const VIEWER_PATIENCE_S: u32 = 30;
/// The wait before the leader tries again to make a missing authority.
const AUTHORITY_RETRY: Duration = Duration::from_secs(1);
const UNPROTECTED: &str = "The request is denied: Drydock enforces neither this domain's access policy nor its fine-grained access \
    control, so a closed cluster doesn't serve it. Put the domain into a VPC, and let its security groups decide.";

/// The frontends that one edge has, by ARN.
#[derive(Default)]
pub(super) struct Frontends(BTreeMap<String, (LoadBalancer, Option<TargetGroup>)>);

impl Frontends {
    fn of(state: &State, mode: Mode) -> Self {
        let finder = Finder::new(state);
        let served = frontends::all(state).map(|(scope, frontend)| {
            let served = match frontend.kind() {
                FrontendKind::SearchDomain => of_domain(state, scope, &frontend, mode),
                _ => (of_distribution(&finder, scope, &frontend, mode), None),
            };
            (frontend.arn, served)
        });
        Self(served.collect())
    }

    /// Completes a whole table.
    pub(super) fn add_all(&mut self, state: &State, mode: Mode, table: &mut Table) {
        *self = Self::of(state, mode);
        self.0.values().for_each(|served| add(table, served));
    }

    /// Completes the change between two versions, or starts one if only frontends differ.
    pub(super) fn add_changes(&mut self, earlier: &State, now: &State, mode: Mode, due: &mut Option<Table>) {
        let has_none = self.0.is_empty() && frontends::all(now).next().is_none();
        if has_none
            || due.as_ref().is_some_and(|table| !table.is_change)
            || !now.all_documents().changed_since(&earlier.all_documents()).any(bears_on_frontends)
        {
            return;
        }
        let sent = std::mem::replace(self, Self::of(now, mode)).0;
        if sent == self.0 {
            return;
        }
        let change = due.get_or_insert_with(|| Table { is_change: true, ..Table::default() });
        let gone = sent.keys().filter(|arn| !self.0.contains_key(*arn));
        change.removed.extend(gone.flat_map(|arn| [arn.clone(), group_arn(arn)]));
        self.0
            .iter()
            .filter(|(arn, served)| sent.get(*arn) != Some(*served))
            .for_each(|(_, served)| add(change, served));
    }
}

fn add(table: &mut Table, (balancer, group): &(LoadBalancer, Option<TargetGroup>)) {
    table.load_balancers.push(balancer.clone());
    table.target_groups.extend(group.clone());
}

fn bears_on_frontends(key: &DocumentKey) -> bool {
    [Frontend::KIND, Gateway::KIND, elb::LoadBalancer::KIND, elb::Listener::KIND, CertificateAuthority::KIND]
        .contains(&&*key.kind)
        || ["cloudfront/", "route53/", SEARCH_WORKLOADS].iter().any(|prefix| key.name.starts_with(prefix))
}

fn group_arn(domain_arn: &str) -> String {
    format!("{domain_arn}/engine")
}

fn of_distribution(finder: &Finder<'_>, scope: &Scope, frontend: &Frontend, mode: Mode) -> LoadBalancer {
    let state = finder.state();
    let mut distribution = match compile::distribution(finder, scope, frontend) {
        Ok(distribution) => distribution,
        Err(problem) => {
            let rules = vec![refusing_rule(503, &format!("The distribution can't be served: {problem}."))];
            return balancer(state, frontend, VIEWER_PATIENCE_S, &Listener { rules, ..Listener::default() });
        }
    };
    distribution.skips_unsupported = mode == Mode::Development;
    distribution.admits_unsigned_requests = !state.settings().like_aws;
    let origins = distribution.behaviors.iter().flat_map(|behavior| &behavior.origins);
    let idle_s = origins.map(|origin| origin.read_timeout_s).max().unwrap_or(0).saturating_add(VIEWER_PATIENCE_S);
    let listener =
        Listener { rules: vec![rule_for_older_edges()], distribution: Some(distribution), ..Listener::default() };
    balancer(state, frontend, idle_s, &listener)
}

fn of_domain(state: &State, scope: &Scope, frontend: &Frontend, mode: Mode) -> (LoadBalancer, Option<TargetGroup>) {
    let workload: Workload = state.document(scope, &frontend.workload).unwrap_or_default();
    let has_engine = !workload.is_abandoned && !workload.is_simulated(state);
    let is_ready = has_engine && workload.server_run.as_ref().is_some_and(|run| run.was_ready && !run.is_dismissed);
    let target = Target {
        id: workload.address.clone(),
        port: ENGINE_PORT.into(),
        address: format!("{}:{ENGINE_PORT}", workload.address),
        state: elb::TargetHealthStateEnum::Healthy.into(),
        is_task: true,
        machine: workload.instance(state).map(|host| machine_of(host)).unwrap_or_default(),
        ..Target::default()
    };
    let group = TargetGroup {
        target_group: Some(elb::TargetGroup {
            target_group_arn: Some(group_arn(&frontend.arn)),
            load_balancer_arns: vec![frontend.arn.clone()],
            ..elb::TargetGroup::default()
        }),
        targets: Vec::from_iter(is_ready.then_some(target)),
        // This holds requests while the engine starts.
        starts_on_demand: has_engine && workload.status(state) != "failed",
        ..TargetGroup::default()
    };
    let forward = elb::Action {
        r#type: Some(elb::ActionTypeEnum::Forward.into()),
        target_group_arn: Some(group_arn(&frontend.arn)),
        ..elb::Action::default()
    };
    let rule = if mode == Mode::Closed && frontend.has_access_control {
        refusing_rule(403, UNPROTECTED)
    } else if has_engine {
        elb::Rule { is_default: Some(true), actions: vec![forward], ..elb::Rule::default() }
    } else {
        refusing_rule(503, "The domain is only recorded. `drydock database list` says why its engine doesn't run.")
    };
    (balancer(state, frontend, SEARCH_IDLE_S, &Listener { rules: vec![rule], ..Listener::default() }), Some(group))
}

/// The address comes first, because a certificate's first name may have only 64 letters.
fn certificate_names(frontend: &Frontend) -> Vec<String> {
    let mut names = vec![frontend.address.clone(), frontend.dns_name.clone()];
    if frontend.kind() == FrontendKind::Distribution {
        names.push(format!("*.{CLOUDFRONT}.localhost"));
        names.extend(
            frontend.aliases.iter().flat_map(|alias| [alias.clone(), format!("{alias}.{CLOUDFRONT}.localhost")]),
        );
    }
    names
}

/// Each of the frontend's listeners gets the rules or the distribution of `template`.
fn balancer(state: &State, frontend: &Frontend, idle_s: u32, template: &Listener) -> LoadBalancer {
    let has_authority = issuing::authority(state).is_some();
    let listener = |own: frontends::Listener| {
        let protocol = if own.is_tls { elb::ProtocolEnum::Https } else { elb::ProtocolEnum::Http };
        let certificate =
            Certificate { arn: frontend.arn.clone(), names: certificate_names(frontend), ..Certificate::default() };
        let (key, value) = (Some("routing.http.response.server.enabled".to_owned()), Some("false".to_owned()));
        Listener {
            listener: Some(elb::Listener {
                listener_arn: Some(own.arn),
                load_balancer_arn: Some(frontend.arn.clone()),
                port: Some(own.port.into()),
                protocol: Some(protocol.into()),
                ssl_policy: own.is_tls.then(|| TLS_POLICY.to_owned()),
                ..elb::Listener::default()
            }),
            attributes: vec![elb::ListenerAttribute { key, value }],
            certificates: Vec::from_iter(own.is_tls.then_some(certificate)),
            ..template.clone()
        }
    };
    let (key, value) = (Some("idle_timeout.timeout_seconds".to_owned()), Some(idle_s.to_string()));
    LoadBalancer {
        load_balancer: Some(elb::LoadBalancer {
            load_balancer_arn: Some(frontend.arn.clone()),
            dns_name: Some(frontend.address.clone()),
            // An edge's bare `--listen` must keep leading to the load balancers that it has led to.
            scheme: Some(elb::LoadBalancerSchemeEnum::Internal.into()),
            ..elb::LoadBalancer::default()
        }),
        attributes: vec![elb::LoadBalancerAttribute { key, value }],
        listeners: frontends::listeners(frontend)
            .into_iter()
            .filter(|own| has_authority || !own.is_tls)
            .map(listener)
            .collect(),
    }
}

/// Has the tasks of regions with a search domain trust the cluster's authority. Clients of such a domain insist on HTTPS.
pub fn add_root_certificate(host: &dyn Host, state: &State, tasks: &mut [AssignedTask]) {
    let regions: Vec<&str> = state
        .scopes()
        .filter(|scope| state.count_documents::<Workload>(scope, SEARCH_WORKLOADS) > 0)
        .map(|scope| scope.region.as_str())
        .collect();
    let is_near = |task: &&mut AssignedTask| {
        task.cluster != drydock_model::managed::CLUSTER
            && task.task_arn.split(':').nth(3).is_some_and(|region| regions.contains(&region))
    };
    let near: Vec<&mut AssignedTask> = tasks.iter_mut().filter(is_near).collect();
    if near.is_empty() {
        return;
    }
    match crate::elb::root_certificate(host) {
        Ok(root) => near.into_iter().for_each(|task| task.root_certificate = root.clone().unwrap_or_default()),
        Err(error) => tracing::warn!(%error, "tasks can't be given the root certificate"),
    }
}

/// Makes the certificate authority before a write that may start a frontend.
pub(crate) struct Certified;

#[tonic::async_trait]
impl Hooks for Certified {
    fn packages(&self) -> &'static [&'static str] {
        &["cloudfront", "opensearch"]
    }

    async fn prepare(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
        let activates_distribution = || {
            let fields = request.fields().unwrap_or_default();
            drydock_kit::resources::items(&fields["resources"])
                .iter()
                .any(|resource| resource["kind"] == "distribution")
        };
        let starts_frontend = match request.name().1 {
            "CreateDistribution" | "CreateDistributionWithTags" | "CreateDomain" => true,
            "ActivateAnyKind" => activates_distribution(),
            _ => false,
        };
        if starts_frontend {
            host.check_key()?;
            crate::elb::prepare_authority(host, caller).await?;
        }
        Ok(None)
    }

    /// Earlier releases made frontends without an authority if they had no key.
    async fn lead(&self, host: &dyn Host) {
        if frontends::all(&host.view().now().state).next().is_none() {
            return;
        }
        let caller = Caller::named(host.home().clone(), "controller".to_owned());
        while crate::elb::prepare_authority(host, &caller).await.is_err() {
            pause(AUTHORITY_RETRY).await;
        }
    }
}
