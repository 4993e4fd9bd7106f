//! Finds and creates stand-ins in one region of a cluster.
//!
//! Every resource is looked up before it is created, under a name that depends only on the request. A lost ledger or a killed process
//! therefore never leads to a second copy.

mod balancing;
mod definitions;
mod identity;
mod instances;
mod literals;
mod network;
mod saved;
mod stores;
mod tables;
mod tasks;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::Path;

pub(crate) use balancing::arn_suffix;
pub use definitions::{Expected, definition_source};
use drydock_client::client::{Client, Kind as Call};
use drydock_client::failure::Failure;
use drydock_cloudformation::placeholder::is_placeholder;
use drydock_kit::Scope;
use drydock_model::arn::partition;
use drydock_proto::Operation;
pub(crate) use literals::replaceable;
use network::Network;
use serde_json::Value;

use crate::given::Given;
use crate::kind::{DOMAIN, Kind, StandIn};
use crate::ledger::{Invention, Ledger};
use crate::names;
use crate::need::Need;
use crate::values::{self, Slot, Supply, Wanted};

/// The description of stand-ins, by which they are known without the ledger.
const DESCRIPTION: &str = "A stand-in that Drydock created";

/// One call's work. The caller holds the ledger's lock.
pub(crate) struct Visit<'a> {
    client: Client,
    scope: Scope,
    given: &'a Given,
    path: &'a Path,
    ledger: Ledger,
    saved: Ledger,
    network: Option<Network>,
    /// The resources and values that were created.
    creations: usize,
}

/// A resource that a stack has asked for.
struct Provided {
    stand_in: StandIn,
    /// Otherwise, the stack or the user has created it.
    is_invented: bool,
}

impl Provided {
    const fn invented(stand_in: StandIn) -> Self {
        Self { stand_in, is_invented: true }
    }

    const fn real(stand_in: StandIn) -> Self {
        Self { stand_in, is_invented: false }
    }
}

/// The stand-ins of one value. Building a value is pure, so it is built once to learn which it needs, and again with them.
struct Stock<'a> {
    network: &'a Network,
    ledger: &'a mut Ledger,
    stand_ins: &'a BTreeMap<Wanted, StandIn>,
    missing: Vec<Wanted>,
}

impl Supply for Stock<'_> {
    fn stand_in(&mut self, wanted: Wanted) -> Option<StandIn> {
        let found = self.stand_ins.get(&wanted).cloned();
        self.missing.extend(found.is_none().then_some(wanted));
        found
    }

    fn position(&mut self, series: &str, key: &str) -> Option<usize> {
        Some(self.ledger.position(series, key))
    }

    fn zones(&self) -> &[String] {
        &self.network.zones
    }

    fn vpc_start(&self) -> Ipv4Addr {
        self.network.start
    }
}

impl<'a> Visit<'a> {
    pub(crate) fn new(client: &Client, scope: Scope, given: &'a Given, path: &'a Path) -> Result<Self, Failure> {
        let (client, ledger) = (client.in_region(Some(&scope.region))?, Ledger::read(path)?);
        Ok(Self { client, scope, given, path, saved: ledger.clone(), ledger, network: None, creations: 0 })
    }

    pub(crate) fn finish(mut self) -> Result<Ledger, Failure> {
        self.save()?;
        Ok(self.ledger)
    }

    fn save(&mut self) -> Result<(), Failure> {
        if self.ledger != self.saved {
            self.ledger.write(self.path)?;
            self.saved = self.ledger.clone();
        }
        Ok(())
    }

    pub(crate) async fn value(&mut self, source: &str, need: &Need) -> Result<Value, Failure> {
        let network = self.network().await?;
        let mut stand_ins = BTreeMap::new();
        // Each round adds stand-ins, and a need has only a limited number of them.
        loop {
            let mut stock =
                Stock { network: &network, ledger: &mut self.ledger, stand_ins: &stand_ins, missing: Vec::new() };
            let (value, inventions) = values::invent(&self.scope, self.given, &mut stock, source, need);
            let missing = stock.missing;
            if missing.is_empty() {
                inventions.into_iter().for_each(|invention| self.ledger.record(invention));
                return Ok(value);
            }
            for wanted in missing {
                // The records of a zone must be in its domain, like all invented hosts.
                let name = (wanted.kind == Kind::HostedZone && wanted.is_by_name).then_some(DOMAIN);
                let provided = self.provide(wanted.kind, &wanted.slot, name).await?;
                stand_ins.insert(wanted, provided.stand_in);
            }
        }
    }

    pub(crate) async fn resource(
        &mut self,
        source: &str,
        kind: Kind,
        name: Option<&str>,
        content: Option<&Need>,
    ) -> Result<StandIn, Failure> {
        if matches!(kind, Kind::Secret | Kind::Parameter) {
            return self.stored(source, kind, name, content).await;
        }
        let name = self.given.get(source).and_then(Value::as_str).or(name).filter(|name| !name.is_empty());
        let provided = self.provide(kind, &Slot::of(source), name).await?;
        self.record(source, &provided, None);
        Ok(provided.stand_in)
    }

    /// Lists a stand-in under its source, with its id unless another value is given.
    fn record(&mut self, source: &str, provided: &Provided, value: Option<&str>) {
        let Provided { stand_in, is_invented: true } = provided else { return };
        let (value, ids) = (value.unwrap_or(&stand_in.id).into(), stand_in.identifiers().cloned().collect());
        self.ledger.record(Invention { source: source.to_owned(), value, ids, is_guess: false });
    }

    /// A stand-in that a stack passes on is already listed under its own source.
    fn is_listed(&self, stand_in: &StandIn) -> bool {
        self.ledger.inventions.values().any(|listed| listed.ids.contains(&stand_in.arn))
    }

    /// The resource that the stack calls `asked`, or else a stand-in.
    async fn provide(&mut self, kind: Kind, slot: &Slot, asked: Option<&str>) -> Result<Provided, Failure> {
        if let Some(asked) = asked
            && let Some(found) = self.find(kind, asked).await?
        {
            return self.adopt(kind, found).await;
        }
        let seed = asked.map_or_else(|| names::subject_of(&slot.seed()), str::to_owned);
        let name = match (kind, asked.and_then(|asked| kind.name_in(asked))) {
            (Kind::Vpc | Kind::Subnet | Kind::RouteTable | Kind::InternetGateway, _) => {
                return self.network_part(kind, slot, asked).await.map(Provided::invented);
            }
            (Kind::Listener, _) => return Box::pin(self.listener(slot, asked)).await,
            (_, Some(name)) => name,
            // A stack's services, listeners and rules usually share one of these, whatever it calls them.
            (Kind::Cluster, None) if asked.is_none() => kind.invented_name("cluster"),
            (Kind::LoadBalancer, None) if asked.is_none() => balancing::shared_name(slot),
            (Kind::SecurityGroup, None) if asked.is_none() && self.is_balancers_group(slot) => balancing::group_name(),
            (_, None) => kind.invented_name(&seed),
        };
        let is_network = balancing::is_network(slot, asked);
        self.named(kind, &name, is_network).await
    }

    /// Finds or creates a resource by a valid name.
    async fn named(&mut self, kind: Kind, name: &str, is_network: bool) -> Result<Provided, Failure> {
        if let Some(found) = self.find(kind, name).await? {
            return self.adopt(kind, found).await;
        }
        self.ledger.claims.insert(self.claim(kind, name));
        self.save()?;
        let created = match kind {
            Kind::SecurityGroup => self.create_group(name).await,
            Kind::Certificate => self.create_certificate(name).await,
            Kind::LoadBalancer => Box::pin(self.create_balancer(name, is_network)).await,
            Kind::TargetGroup => self.create_target_group(name).await,
            Kind::Role => self.create_role(name).await,
            Kind::Policy => self.create_policy(name).await,
            Kind::Cluster => self.create_cluster(name).await,
            Kind::LogGroup => self.create_log_group(name).await,
            Kind::Secret => self.create_secret(name).await,
            Kind::Parameter => self.put_parameter(name, &Kind::Parameter.invented_name(name)[1..], false).await,
            _ => self.create_in_table(kind, name).await,
        };
        match (created, self.find(kind, name).await?) {
            (Ok(()), Some(found)) => {
                self.creations += 1;
                self.adopt(kind, found).await
            }
            (Ok(()), None) => Err(Failure::incomplete(&format!("stand-in {name}"))),
            // The response was lost, or a tool has created the resource meanwhile.
            (Err(_), Some(found)) => self.adopt(kind, found).await,
            (Err(failure), None) => {
                self.ledger.claims.remove(&self.claim(kind, name));
                Err(failure)
            }
        }
    }

    /// The resource with this id, ARN or name.
    async fn find(&mut self, kind: Kind, text: &str) -> Result<Option<StandIn>, Failure> {
        let all = match kind {
            Kind::Vpc => self.vpcs().await?,
            Kind::Subnet => self.subnets().await?,
            Kind::RouteTable => self.route_tables().await?,
            Kind::InternetGateway => self.gateways().await?,
            Kind::SecurityGroup => self.groups().await?,
            Kind::Certificate => self.certificates().await?,
            Kind::LoadBalancer => self.balancers().await?,
            Kind::TargetGroup => self.target_groups().await?,
            Kind::Listener => return self.find_listener(text).await,
            Kind::Role => return self.find_role(text).await,
            Kind::Policy => return self.find_policy(text).await,
            Kind::Cluster => return self.find_cluster(text).await,
            Kind::LogGroup => self.log_groups(text).await?,
            Kind::Secret => return self.find_secret(text).await,
            Kind::Parameter => return self.find_parameter(text).await,
            _ => return self.find_in_table(kind, text).await,
        };
        Ok(all.into_iter().find(|one| one.is_called(text)))
    }

    /// Decides whether a resource is a stand-in, and adds the parts that an interrupted creation has left out.
    async fn adopt(&mut self, kind: Kind, mut found: StandIn) -> Result<Provided, Failure> {
        let is_invented = is_placeholder(&found.name)
            || found.text("description") == DESCRIPTION
            || self.ledger.claims.contains(&self.claim(kind, &found.name));
        if !is_invented {
            return Ok(Provided::real(found));
        }
        // A stack's own resource may have a name with an invented part, and must stay as it is.
        let is_ours = found.text("description") == DESCRIPTION;
        match kind {
            Kind::SecurityGroup if is_ours => self.open_group(&found).await?,
            Kind::Role if is_ours => self.empower_role(&found).await?,
            Kind::TargetGroup => Box::pin(self.attach_target_group(&mut found)).await?,
            _ => {}
        }
        Ok(Provided::invented(found))
    }

    fn claim(&self, kind: Kind, name: &str) -> String {
        format!("{kind:?} {} {name}", self.scope.region)
    }

    fn arn(&self, service: &str, resource: &str) -> String {
        let Scope { region, account } = &self.scope;
        format!("arn:{}:{service}:{region}:{account}:{resource}", partition(region))
    }

    async fn read<Q: Operation>(&self, request: Q) -> Result<Q::Answer, Failure> {
        self.client.ask(Call::Read, request).await
    }

    /// A read whose exception means that the resource doesn't exist.
    async fn read_unless<Q: Operation>(&self, exceptions: &[&str], request: Q) -> Result<Option<Q::Answer>, Failure> {
        match self.read(request).await {
            Err(failure) if exceptions.iter().any(|name| failure.is_exception(name)) => Ok(None),
            response => response.map(Some),
        }
    }

    async fn write<Q: Operation>(&self, request: Q) -> Result<Q::Answer, Failure> {
        self.client.ask(Call::Once, request).await
    }
}

/// An optional text field of a request.
#[allow(clippy::unnecessary_wraps, reason = "it shortens the requests")]
fn some(text: &str) -> Option<String> {
    Some(text.to_owned())
}
