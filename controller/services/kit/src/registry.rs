//! A list of services, and everything that is looked up in it.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::OnceLock;

use drydock_protocols::Model;
use drydock_state::query::catalog::{Entry, Selection};
use drydock_state::services::Services;
use drydock_state::{Answer, Command};
use prost::Message as _;

use crate::authorization::Authorization;
use crate::proto::recorded::WriteResourceRequest;
use crate::table::{self, Table};
use crate::taggable::Taggable;
use crate::{
    Advisory, Api, Apply, AwsError, Call, DocumentKind, Handler, Integration, Outcome, Query, Restriction, Rpc,
    SCHEMA_CALLS, SCHEMA_STRICTER, Scope, Service, State, Timer,
};
use crate::{Leader, Write};

/// The writes and documents that several services share.
static SHARED: Service = Service {
    internal: &[(crate::functions::REPLY, |_, reply| Ok(Outcome::Answered(reply.to_vec())))],
    kinds: &[
        DocumentKind::of::<drydock_proto::edge::Frontend>(),
        DocumentKind::of::<drydock_proto::edge::Gateway>(),
        DocumentKind::of::<drydock_state::deleted_providers::DeletedCapacityProvider>(),
    ],
    ..Service::new(&[], &[], |_| SCHEMA_STRICTER)
};

/// A list of services. The services of this crate, such as the outbox and managed tasks, are always part of the list.
pub struct Registry(pub &'static [&'static Service], OnceLock<BTreeMap<&'static str, Wire>>, OnceLock<RuleIndex>);

/// By package, and then by operation.
type RuleIndex = BTreeMap<&'static str, BTreeMap<&'static str, Rules>>;

/// What the leader judges an operation's requests by.
#[derive(Default)]
pub struct Rules {
    /// These refuse.
    pub restrictions: Vec<&'static Restriction>,
    /// These leave records.
    pub advisories: Vec<&'static Advisory>,
}

/// A `wire.txt`, which is parsed when it is first needed.
struct Wire {
    text: &'static str,
    model: OnceLock<Option<Model<'static>>>,
}

static EMPTY: Registry = Registry::new(&[]);

impl Registry {
    /// A list with these services.
    #[must_use]
    pub const fn new(services: &'static [&'static Service]) -> Self {
        Self(services, OnceLock::new(), OnceLock::new())
    }

    /// AWS's model of a package, if the package has a valid `wire.txt`.
    pub fn model(&self, package: &str) -> Option<&Model<'static>> {
        let unparsed = |(package, text)| (package, Wire { text, model: OnceLock::new() });
        let wire = self.1.get_or_init(|| self.wires().map(unparsed).collect()).get(package)?;
        wire.model.get_or_init(|| Model::read(wire.text).ok()).as_ref()
    }

    /// The registry that is attached to a state, or an empty one.
    #[must_use]
    pub fn of(state: &State) -> &'static Self {
        state.other_services().and_then(|services| (services as &dyn Any).downcast_ref()).unwrap_or(&EMPTY)
    }

    /// The services.
    pub fn services(&self) -> impl Iterator<Item = &'static Service> + use<> {
        self.0.iter().copied().chain([
            &table::SERVICE,
            &crate::outbox::SERVICE,
            &crate::managed::SERVICE,
            &crate::shards::SERVICE,
            &crate::advisories::SERVICE,
            &SHARED,
        ])
    }

    /// All operations with generated types.
    pub fn rpcs(&self) -> impl Iterator<Item = &'static Rpc> + use<> {
        self.services().flat_map(|service| service.operations).copied().flatten()
    }

    /// An operation by its gRPC method.
    #[must_use]
    pub fn rpc(&self, path: &str) -> Option<&'static Rpc> {
        self.rpcs().find(|rpc| rpc.path == path)
    }

    /// All tables.
    pub fn tables(&self) -> impl Iterator<Item = &'static Table> + use<> {
        self.services().flat_map(|service| service.tables).copied()
    }

    /// The table of a package.
    #[must_use]
    pub fn table(&self, package: &str) -> Option<&'static Table> {
        self.tables().find(|table| table.name == package)
    }

    /// All declarations for the Resource Groups Tagging API.
    pub fn taggable(&self) -> impl Iterator<Item = &'static Taggable> + use<> {
        self.services().flat_map(|service| service.taggable)
    }

    /// IAM's view of the API with this package.
    #[must_use]
    pub fn authorization(&self, package: &str) -> Option<&'static Authorization> {
        self.services().flat_map(|service| service.authorization).find(|api| api.package == package)
    }

    /// All restrictions.
    pub fn restrictions(&self) -> impl Iterator<Item = &'static Restriction> + use<> {
        self.services().flat_map(|service| service.restrictions).copied()
    }

    /// All advisories.
    pub fn advisories(&self) -> impl Iterator<Item = &'static Advisory> + use<> {
        self.services().flat_map(|service| service.advisories).copied()
    }

    /// An advisory by its name.
    #[must_use]
    pub fn advisory(&self, name: &str) -> Option<&'static Advisory> {
        self.advisories().find(|advisory| advisory.name == name)
    }

    /// The rules of one operation, if it has any. Every request asks, so they are indexed.
    pub fn rules_of(&self, package: &str, operation: &str) -> Option<&Rules> {
        let index = self.2.get_or_init(|| {
            let mut index = RuleIndex::new();
            let split = |names: &'static [&'static str]| names.iter().filter_map(|name| name.split_once(':'));
            for restriction in self.restrictions() {
                for (package, operation) in split(restriction.operations) {
                    index.entry(package).or_default().entry(operation).or_default().restrictions.push(restriction);
                }
            }
            for advisory in self.advisories() {
                for (package, operation) in split(advisory.operations) {
                    index.entry(package).or_default().entry(operation).or_default().advisories.push(advisory);
                }
            }
            index
        });
        index.get(package)?.get(operation)
    }

    /// All APIs for AWS's clients.
    pub fn apis(&self) -> impl Iterator<Item = Api> + use<> {
        self.services().flat_map(|service| service.apis).copied().chain(self.tables().filter_map(Table::api))
    }

    /// The encoded descriptors of all .proto files, one set for each crate.
    pub fn descriptors(&self) -> impl Iterator<Item = &'static [u8]> + use<> {
        self.services().map(|service| service.descriptors).chain([drydock_proto::DESCRIPTORS])
    }

    /// The text of every `wire.txt`, with its package.
    pub fn wires(&self) -> impl Iterator<Item = (&'static str, &'static str)> + use<> {
        self.services().flat_map(|service| service.wires).chain(drydock_proto::WIRES).copied()
    }

    /// The command for a write, by the path of its rpc.
    ///
    /// # Errors
    /// A service's step on the leader refuses the write.
    pub fn command(&self, leader: &Leader<'_>, path: &str, mut request: Vec<u8>) -> Result<Command, AwsError> {
        if path == table::WRITE {
            request = crate::convert(&request, |request| table::prepare(self, leader, request))?;
        } else {
            self.run_steps(leader, Write::Rpc { path, request: &mut request })?;
        }
        Ok(Command::Call(Call { operation: path.to_owned(), request }))
    }

    pub(crate) fn run_steps(&self, leader: &Leader<'_>, mut write: Write<'_>) -> Result<(), AwsError> {
        self.services().try_for_each(|service| (service.on_leader)(leader, &mut write))
    }
}

impl Services for Registry {
    fn write(&self, apply: &mut Apply<'_>, call: &Call) -> Option<Answer> {
        let write = match self.rpc(&call.operation).map(|rpc| rpc.handler) {
            Some(Handler::Write(write)) => write,
            _ => self.services().flat_map(|service| service.internal).find(|(path, _)| *path == call.operation)?.1,
        };
        Some(write(apply, &call.request))
    }

    fn read(&self, query: &Query<'_>, path: &str, request: &[u8]) -> Option<Result<Vec<u8>, AwsError>> {
        let Handler::Read(read) = self.rpc(path)?.handler else { return None };
        Some(read(query, request))
    }

    fn label(&self, call: &Call) -> String {
        if call.operation == table::WRITE
            && let Ok(write) = WriteResourceRequest::decode(&*call.request)
        {
            return format!("{}:{}", write.service, write.operation);
        }
        self.rpc(&call.operation).map_or(&*call.operation, |rpc| rpc.label).to_owned()
    }

    fn since(&self, path: &str) -> u32 {
        let has_it = |service: &&Service| {
            service.operations.iter().copied().flatten().any(|rpc| rpc.path == path)
                || service.internal.iter().any(|(known, _)| *known == path)
        };
        self.services().find(has_it).map_or(SCHEMA_CALLS, |service| (service.since)(path))
    }

    fn kinds(&self) -> Vec<&'static DocumentKind> {
        self.services().flat_map(|service| service.kinds).collect()
    }

    fn timers(&self) -> Vec<&'static Timer> {
        self.services().flat_map(|service| service.timers).collect()
    }

    fn integrations(&self) -> Vec<&'static dyn Integration> {
        self.services().filter_map(|service| service.integration).collect()
    }

    fn recorded(&self, state: &State, scope: &Scope, selection: Selection, limit: usize) -> Vec<Entry> {
        table::describe(self, state, scope, selection, limit)
    }
}
