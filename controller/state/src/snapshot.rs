//! Export and import: a state as chunks of bytes, sorted by key, so that equal states give equal bytes. Export works on
//! an O(1) clone, on another thread, while entries are applied. Import derives the indices anew and checks the digest.

use std::iter::Peekable;
use std::sync::Arc;

use drydock_model::arn::Scope;
use drydock_proto::state as wire;
use prost::Message as _;
use wire::chunk::Chunk as Part;

use crate::bodies::BodyStore;
use crate::bulk_import::BulkImport;
use crate::codec::{Bad, Launches, from_names, from_settings, names, settings};
use crate::codec::{EarlierRows, Shared};
use crate::command::{SCHEMA_ACCOUNTS, SCHEMA_CALLS, SCHEMA_FAIR_STORES, SCHEMA_KEPT_DATA, SCHEMA_STRICTER};
use crate::digest::digest_of;
use crate::filing::Filing;
use crate::key::DefinitionKey;
use crate::key::ScopeId;
use crate::references;
use crate::row::TaskOwner;
use crate::row::{Counters, Names};
use crate::services::Services;
use crate::tables::{Feed, State, StoredRows};

/// The newest format of snapshots that this build reads. A snapshot has the first one until an entry was applied that the first
/// release can't read: so that release takes what it understands, and says why where it doesn't.
pub const FORMAT: u32 = 6;

/// The format that the first release reads.
const FORMAT_RELEASED: u32 = 1;
/// Without documents.
const FORMAT_ACCOUNTS: u32 = 2;
/// The format that release 0.2.0 reads. The next one has the same layout, and only keeps that release from taking over a newer log.
const FORMAT_CALLS: u32 = 3;
/// The format that release 0.3.0 reads. The next one has the same layout too.
const FORMAT_STRICTER: u32 = 4;
/// The format that release 0.4.0 reads. The next one has the same layout too.
const FORMAT_KEPT_DATA: u32 = 5;

/// A chunk ends with the row that takes it to this many bytes; it is larger by at most one row.
pub const CHUNK_BYTES: usize = 256 * 1024;

/// The longest chunk that snapshots and backups take. A longer chunk is exported in pieces.
const CHUNK_BYTES_MAX: usize = 1024 * 1024;

/// Tasks of a chunk from which on other threads read and file them.
const MANY_TASKS: usize = 256;

/// Domain of the digest of settings, counters and scopes.
const HEADER: u8 = 127;

/// A snapshot that can't be taken for a state. Nothing of it is used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ImportError {
    /// A chunk isn't one.
    #[error("chunk {chunk} of the snapshot can't be read: {reason}")]
    Unreadable {
        /// Its place, from 0.
        chunk: usize,
        /// In words.
        reason: String,
    },
    /// Another build's format.
    #[error("the snapshot has format {found}, and this build knows only up to {FORMAT}: it was written by a newer one")]
    Format {
        /// What it has.
        found: u32,
    },
    /// It doesn't begin with its header, or doesn't end with its trailer.
    #[error("the snapshot is incomplete: {0}")]
    Incomplete(&'static str),
    /// What was read isn't what was written.
    #[error("the snapshot has {rows} rows of digest {found:016x}; its trailer says {expected_rows} of {expected:016x}")]
    Digest {
        /// Rows read.
        rows: u64,
        /// Their digest.
        found: u64,
        /// Rows written.
        expected_rows: u64,
        /// Their digest then.
        expected: u64,
    },
}

impl State {
    /// A digest of all rows, settings and numbers: equal on all replicas at equal index. Where the log stands isn't
    /// part of it, so that an entry that changes nothing doesn't change it. Costs a few hundred nanoseconds.
    #[must_use]
    pub fn digest(&self) -> u64 {
        let header = wire::Header {
            counters: Some(counters(&Counters {
                applied_index: 0,
                applied_term: 0,
                last_now: 0,
                epoch: 0,
                schema: 0,
                ..self.counters
            })),
            settings: Some(settings(&self.settings)),
            names: self.wire_names(),
            ..wire::Header::default()
        };
        // The number of scopes is in the counters, and a scope never changes.
        self.digest_of_rows().wrapping_add(digest_of(HEADER, &header.encode_to_vec()))
    }

    /// The state as chunks of about [`CHUNK_BYTES`] each, made one by one as they are asked for.
    pub fn export(&self) -> impl Iterator<Item = Vec<u8>> + '_ {
        self.framed(self.rows(StoredRows::Read))
    }

    /// Like [`Self::export`], but with references in place of the bodies that are on the disk. Only [`Self::import_into`] with the same
    /// store can read it.
    pub fn export_locally(&self) -> impl Iterator<Item = Vec<u8>> + '_ {
        let stored = references::chunks(self).map(|chunk| encode(Part::StoredDocuments(chunk)));
        self.framed(self.rows(StoredRows::Skipped).chain(stored))
    }

    fn rows(&self, stored: StoredRows) -> impl Iterator<Item = Vec<u8>> + '_ {
        Chunks { tables: self.feeds(stored).peekable(), chunk: wire::EncodedRows::default() }
    }

    fn framed<I: Iterator<Item = Vec<u8>>>(&self, rows: I) -> impl Iterator<Item = Vec<u8>> + use<I> {
        let trailer = wire::Trailer { rows: self.row_count(), digest: self.digest() };
        std::iter::once(encode(Part::Header(self.header())))
            .chain(rows.flat_map(in_pieces))
            .chain(std::iter::once(encode(Part::Trailer(trailer))))
    }

    fn header(&self) -> wire::Header {
        let scope = |(id, scope): (&ScopeId, &Arc<Scope>)| wire::Scope {
            id: id.0,
            region: scope.region.clone(),
            account: scope.account.clone(),
        };
        let checkpoint = |(index, digest): (&u64, &u64)| wire::Checkpoint { index: *index, digest: *digest };
        wire::Header {
            format: match self.schema() {
                ..SCHEMA_ACCOUNTS => FORMAT_RELEASED,
                SCHEMA_ACCOUNTS..SCHEMA_CALLS => FORMAT_ACCOUNTS,
                SCHEMA_CALLS..SCHEMA_STRICTER => FORMAT_CALLS,
                SCHEMA_STRICTER..SCHEMA_KEPT_DATA => FORMAT_STRICTER,
                SCHEMA_KEPT_DATA..SCHEMA_FAIR_STORES => FORMAT_KEPT_DATA,
                SCHEMA_FAIR_STORES.. => FORMAT,
            },
            counters: Some(counters(&self.counters)),
            settings: Some(settings(&self.settings)),
            scopes: self.scopes.iter().map(scope).collect(),
            checkpoints: self.checkpoints.iter().map(checkpoint).collect(),
            names: self.wire_names(),
            lacks_agent_hashes: self.lacks_agent_hashes,
        }
    }

    fn wire_names(&self) -> Option<wire::Names> {
        (*self.names != Names::default()).then(|| names(&self.names))
    }

    /// The state behind the chunks of [`Self::export`].
    ///
    /// # Errors
    /// [`ImportError`]; then nothing of the chunks may be used.
    pub fn import<C: AsRef<[u8]>>(chunks: impl IntoIterator<Item = C>) -> Result<Self, ImportError> {
        Self::read_chunks(&mut chunks.into_iter().map(|chunk| chunk.as_ref().to_vec()), BulkImport::default())
    }

    /// Like [`Self::import`] and [`Self::with_services`], with the bodies of bulky documents in a store.
    ///
    /// # Errors
    /// As for [`Self::import`]. The store may then have bodies to which nothing refers.
    pub fn import_into(
        store: Arc<dyn BodyStore>,
        services: &'static dyn Services,
        chunks: &mut dyn Iterator<Item = Vec<u8>>,
    ) -> Result<Self, ImportError> {
        Ok(Self::read_chunks(chunks, BulkImport::new(services, Some(store)))?.with_services(services))
    }

    /// Checks the chunks of [`Self::export`] without keeping their bulky documents.
    ///
    /// # Errors
    /// As for [`Self::import`].
    pub fn verify(services: &dyn Services, chunks: &mut dyn Iterator<Item = Vec<u8>>) -> Result<(), ImportError> {
        Self::read_chunks(chunks, BulkImport::new(services, None)).map(drop)
    }

    fn read_chunks(chunks: &mut dyn Iterator<Item = Vec<u8>>, bulk: BulkImport) -> Result<Self, ImportError> {
        let mut import = Import { bulk, ..Import::default() };
        let mut pieces = Vec::new();
        for (at, chunk) in chunks.enumerate() {
            let unreadable = |reason: String| ImportError::Unreadable { chunk: at, reason };
            let decode = |bytes: &[u8]| wire::Chunk::decode(bytes).map_err(|error| unreadable(error.to_string()));
            let mut chunk = decode(&chunk)?;
            if let Some(Part::LastPiece(piece)) = &chunk.chunk {
                pieces.extend_from_slice(piece);
                chunk = decode(&std::mem::take(&mut pieces))?;
            }
            match chunk.chunk.ok_or_else(|| unreadable("it is empty".to_owned()))? {
                Part::Header(header) if at == 0 => import.header(header)?,
                _ if at == 0 => return Err(ImportError::Incomplete("it doesn't begin with its header")),
                _ if import.trailer.is_some() => return Err(ImportError::Incomplete("it goes on after its trailer")),
                Part::Header(_) => return Err(ImportError::Incomplete("it has two headers")),
                Part::Piece(piece) => pieces.extend_from_slice(&piece),
                Part::LastPiece(_) => return Err(unreadable("its pieces contain a piece".to_owned())),
                Part::Rows(rows) => import.part(at, rows)?,
                Part::StoredDocuments(stored) => {
                    import.end_filing()?;
                    import
                        .bulk
                        .take_stored(&mut import.state, stored)
                        .map_err(|reason| unreadable(reason.to_owned()))?;
                }
                Part::Trailer(trailer) => import.trailer = Some(trailer),
            }
        }
        import.finish()
    }
}

fn in_pieces(chunk: Vec<u8>) -> Vec<Vec<u8>> {
    if chunk.len() <= CHUNK_BYTES_MAX {
        return vec![chunk];
    }
    let (start, end) = chunk.split_at(chunk.len() - CHUNK_BYTES);
    let pieces = start.chunks(CHUNK_BYTES).map(|piece| Part::Piece(piece.to_vec()));
    pieces.chain([Part::LastPiece(end.to_vec())]).map(encode).collect()
}

fn encode(chunk: Part) -> Vec<u8> {
    wire::Chunk { chunk: Some(chunk) }.encode_to_vec()
}

fn counters(counters: &Counters) -> wire::Counters {
    wire::Counters {
        applied_index: counters.applied_index,
        applied_term: counters.applied_term,
        last_now: counters.last_now,
        epoch: counters.epoch,
        scopes: counters.scopes,
        clusters: counters.clusters,
        services: counters.services,
        deployments: counters.deployments,
        vpc: counters.vpc,
        schema: counters.schema,
    }
}

/// Gathers rows into chunks: messages that follow each other are one with the rows of both.
struct Chunks<I: Iterator> {
    tables: Peekable<I>,
    /// Its memory is used for each chunk again: a large state has a thousand, and to grow a new one costs as much as its rows.
    chunk: wire::EncodedRows,
}

impl<'a, I: Iterator<Item = Feed<'a>>> Iterator for Chunks<I> {
    type Item = Vec<u8>;

    fn next(&mut self) -> Option<Vec<u8>> {
        let rows = &mut self.chunk.rows;
        rows.clear();
        while let Some(table) = self.tables.peek_mut() {
            while rows.len() < CHUNK_BYTES && table(rows) {}
            if rows.len() >= CHUNK_BYTES {
                break;
            }
            self.tables.next();
        }
        (!rows.is_empty()).then(|| self.chunk.encode_to_vec())
    }
}

/// A state being read.
#[derive(Default)]
struct Import {
    state: State,
    launches: Launches,
    /// Has the state while there are very many tasks to read.
    filing: Option<Filing>,
    bulk: BulkImport,
    trailer: Option<wire::Trailer>,
}

impl Import {
    fn header(&mut self, header: wire::Header) -> Result<(), ImportError> {
        if !(FORMAT_RELEASED..=FORMAT).contains(&header.format) {
            return Err(ImportError::Format { found: header.format });
        }
        let counters = header.counters.ok_or(ImportError::Incomplete("its header has no counters"))?;
        let settings = header.settings.ok_or(ImportError::Incomplete("its header has no settings"))?;
        self.state.counters = Counters {
            applied_index: counters.applied_index,
            applied_term: counters.applied_term,
            last_now: counters.last_now,
            epoch: counters.epoch,
            scopes: counters.scopes,
            clusters: counters.clusters,
            services: counters.services,
            deployments: counters.deployments,
            vpc: counters.vpc,
            schema: counters.schema,
        };
        self.state.settings = from_settings(&settings);
        self.state.lacks_agent_hashes = header.lacks_agent_hashes;
        let names = header.names.map(from_names).transpose();
        let names = names.map_err(|bad| ImportError::Unreadable { chunk: 0, reason: bad.0 })?;
        self.state.names = Arc::new(names.unwrap_or_default());
        for scope in header.scopes {
            let value = Scope { region: scope.region, account: scope.account };
            self.state.put_scope(ScopeId(scope.id), Arc::new(value));
        }
        self.state.checkpoints = header.checkpoints.iter().map(|point| (point.index, point.digest)).collect();
        Ok(())
    }

    /// Waits until all tasks are read that others read, and takes the state back.
    fn end_filing(&mut self) -> Result<(), ImportError> {
        if let Some(filing) = self.filing.take() {
            let unreadable = |(chunk, bad): (usize, Bad)| ImportError::Unreadable { chunk, reason: bad.0 };
            self.state = filing.end().map_err(unreadable)?;
        }
        Ok(())
    }

    /// The rows of the chunk at a place.
    fn part(&mut self, at: usize, mut rows: wire::Rows) -> Result<(), ImportError> {
        let tasks = std::mem::take(&mut rows.tasks);
        if tasks.len() >= MANY_TASKS && rows == wire::Rows::default() {
            let (state, launches) = (&mut self.state, &mut self.launches);
            let begin = || Filing::begin(std::mem::take(state), std::mem::take(launches));
            self.filing.get_or_insert_with(begin).add((at, tasks));
            return Ok(());
        }
        self.end_filing()?;
        let unreadable = |bad: Bad| ImportError::Unreadable { chunk: at, reason: bad.0 };
        let documents = self.bulk.take(&mut self.state, std::mem::take(&mut rows.documents));
        self.state.file(wire::Rows { tasks, documents, ..rows }, &mut self.launches).map_err(unreadable)
    }

    fn finish(mut self) -> Result<State, ImportError> {
        self.end_filing()?;
        let dropped = self.bulk.finish(&mut self.state);
        self.state.settle_network();
        let trailer = self.trailer.ok_or(ImportError::Incomplete("it doesn't end with its trailer"))?;
        let (rows, found) = (self.state.row_count() + dropped.rows, self.state.digest().wrapping_add(dropped.digest));
        // The file's own checksums still reveal damage in a snapshot whose digest is excused.
        let is_excused = || self.state.schema() < SCHEMA_KEPT_DATA && self.state.may_have_lost_agent_hashes();
        if rows != trailer.rows || (found != trailer.digest && !is_excused()) {
            return Err(ImportError::Digest { rows, found, expected_rows: trailer.rows, expected: trailer.digest });
        }
        self.state.lacks_agent_hashes |= found != trailer.digest;
        Ok(self.state)
    }
}

impl EarlierRows for State {
    fn definition_key(&self, key: &DefinitionKey) -> Option<DefinitionKey> {
        self.definition(key).map(|row| row.key.clone())
    }

    fn shared_by(&self, owner: TaskOwner) -> Option<Shared> {
        let service = self.service(owner.service)?;
        let deployment = self.deployment(owner.service.deployment(owner.deployment)).map(|row| &row.started_by);
        let task_set = || self.task_set(owner.service.task_set(owner.deployment)).map(|row| &row.started_by);
        let started_by = deployment.or_else(task_set)?;
        let revision = self.revision(owner.service.revision(owner.revision))?;
        Some((Arc::clone(&revision.launch), Arc::clone(&service.group), Some(Arc::clone(started_by))))
    }
}
