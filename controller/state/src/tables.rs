//! The tables of the state, a line each, in the order in which a snapshot has them: what a row names comes before it. All that is done
//! with every table follows from these lines.
//!
//! Another kind of things that only the operations of its own service look at needs none: it is a [`crate::document::Document`].

use std::sync::Arc;

use drydock_model::arn::Scope;
use drydock_proto::state as wire;
use imbl::OrdMap;
use prost::Message as _;

use crate::codec::{Bad, Fields, FromWire as _, Launches};
use crate::digest::Row;
use crate::index::Indices;
use crate::key::ScopeId;
use crate::row::{
    AccountSettingRow, CapacityProviderRow, ClusterRow, CostRow, Counters, DefinitionRow, DeploymentRow, DocumentRow,
    FamilyRow, InstanceRow, LogGroupRow, LogStreamRow, Names, ParameterRow, PastParameterRow, RevisionRow, ScalingRow,
    SecretRow, SecretVersionRow, ServiceEventsRow, ServiceRow, Settings, SubnetRow, TaskRow, TaskSetRow, TokenRow,
};
use crate::services::Attached;
use crate::table::Table;

/// Writes a table's next row, as [`wire::Rows`] with it alone, at the end of a chunk; `false` where there is none.
pub(crate) type Feed<'a> = Box<dyn FnMut(&mut Vec<u8>) -> bool + 'a>;

/// What an export does with the rows whose bodies are on the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StoredRows {
    Read,
    Skipped,
}

/// `one` is a message with one empty row of this table.
fn feed<'a, R: Row>(table: &'a Table<R>, one: &wire::Rows, stored: StoredRows) -> Feed<'a> {
    let mut rows = table.iter().filter(move |row| stored == StoredRows::Read || !row.is_stored());
    // An empty row is its key, and that it has no bytes.
    let mut key = one.encode_to_vec();
    key.pop();
    Box::new(move |chunk| {
        let Some(row) = rows.next() else { return false };
        chunk.extend_from_slice(&key);
        Fields(chunk).length_delimited(|fields| R::encode(row, fields.0));
        true
    })
}

/// `NAME: ROW`, and the method that files a row where it is found by more than its key.
macro_rules! tables {
    ($($table:ident: $row:ty $(, $put:ident)?;)+) => {
        /// The whole replicated state.
        #[derive(Debug, Clone, Default, PartialEq)]
        pub struct State {
            pub(crate) scopes: OrdMap<ScopeId, Arc<Scope>>,
            $(pub(crate) $table: Table<$row>,)+
            pub(crate) names: Arc<Names>,
            pub(crate) settings: Settings,
            pub(crate) counters: Counters,
            pub(crate) checkpoints: OrdMap<u64, u64>,
            /// See [`State::lacks_agent_hashes`].
            pub(crate) lacks_agent_hashes: bool,
            /// Derived from the tables: not part of snapshots or digests.
            pub(crate) index: Indices,
            pub(crate) attached: Attached,
            pub(crate) cache: crate::cache::Cache,
        }

        impl State {
            /// The digest of all rows.
            pub(crate) fn digest_of_rows(&self) -> u64 {
                [$(self.$table.digest()),+].into_iter().fold(0, u64::wrapping_add)
            }

            /// How many rows there are.
            pub(crate) fn row_count(&self) -> u64 {
                let counts = [$(self.$table.len()),+];
                counts.into_iter().fold(0, |sum, rows| sum.saturating_add(u64::try_from(rows).unwrap_or(u64::MAX)))
            }

            /// What writes the rows down, table by table.
            pub(crate) fn feeds(&self, stored: StoredRows) -> impl Iterator<Item = Feed<'_>> {
                [$(feed(&self.$table, &wire::Rows { $table: vec![Default::default()], ..wire::Rows::default() }, stored)),+]
                    .into_iter()
            }

            /// Files rows that were written down.
            ///
            /// # Errors
            /// One can't be.
            pub(crate) fn file(&mut self, rows: wire::Rows, launches: &mut Launches) -> Result<(), Bad> {
                $(for row in rows.$table {
                    let row = read!(self, launches, $table, row, $row);
                    file!(self, $table, row $(, $put)?);
                })+
                Ok(())
            }
        }
    };
}

/// Tasks share what they were launched with.
macro_rules! read {
    ($state:ident, $launches:ident, tasks, $wire:ident, $row:ty) => {
        $launches.task($state, $wire)?
    };
    ($state:ident, $launches:ident, $table:ident, $wire:ident, $row:ty) => {
        <$row>::from_wire($wire)?
    };
}

macro_rules! file {
    ($state:ident, $table:ident, $row:ident) => {
        $state.$table.put(Arc::new($row))
    };
    ($state:ident, $table:ident, $row:ident, $put:ident) => {
        $state.$put($row)
    };
}

tables! {
    clusters: ClusterRow, put_cluster;
    families: FamilyRow, put_family;
    definitions: DefinitionRow, put_definition;
    instances: InstanceRow, put_instance;
    services: ServiceRow, put_service;
    service_events: ServiceEventsRow, put_service_events;
    deployments: DeploymentRow, put_deployment;
    task_sets: TaskSetRow, put_task_set;
    revisions: RevisionRow, put_revision;
    tasks: TaskRow, put_task;
    tokens: TokenRow, put_token;
    account_settings: AccountSettingRow;
    costs: CostRow;
    log_groups: LogGroupRow;
    log_streams: LogStreamRow;
    capacity_providers: CapacityProviderRow, put_capacity_provider;
    scalings: ScalingRow, put_scaling;
    subnets: SubnetRow;
    parameters: ParameterRow;
    past_parameters: PastParameterRow;
    secrets: SecretRow, put_secret;
    secret_versions: SecretVersionRow;
    documents: DocumentRow;
}
