//! The chunks in which a local snapshot refers to stored bodies. They are most of such a snapshot, so each name leaves out the start that
//! it shares with the name before it.

use std::iter::Peekable;
use std::sync::Arc;

use drydock_proto::state as wire;
use prost::Message as _;

use crate::bodies::{Body, BodyStore, Place, StoredBody};
use crate::key::{DocumentKey, ScopeId};
use crate::row::DocumentRow;
use crate::tables::State;
use crate::{CHUNK_BYTES, KindName};

/// The chunks for all documents of a state whose bodies are stored.
pub(crate) fn chunks(state: &State) -> impl Iterator<Item = wire::StoredDocuments> + '_ {
    let mut rows = state.documents.iter().filter_map(|row| Some((&row.key, row.body.stored()?))).peekable();
    std::iter::from_fn(move || next_chunk(&mut rows))
}

fn next_chunk<'a>(
    rows: &mut Peekable<impl Iterator<Item = (&'a DocumentKey, &'a StoredBody)>>,
) -> Option<wire::StoredDocuments> {
    let first = rows.peek()?.0;
    let mut documents = Vec::new();
    let mut previous = "";
    let mut bytes = 0;
    while bytes < CHUNK_BYTES
        && let Some((key, body)) = rows.next_if(|(key, _)| key.scope == first.scope && key.kind == first.kind)
    {
        let shared = previous.bytes().zip(key.name.bytes()).take_while(|(one, other)| one == other).count();
        let document = wire::StoredDocument {
            shared_bytes: shared as u64,
            rest_of_name: key.name.as_bytes()[shared..].to_vec(),
            id: body.place.id,
            size: body.place.size,
            checksum: body.place.checksum,
            digest: body.digest,
            has_keys: body.has_keys,
        };
        bytes += document.encoded_len();
        documents.push(document);
        previous = &key.name;
    }
    Some(wire::StoredDocuments { scope: first.scope.0, kind: first.kind.to_string(), documents })
}

/// The rows of a chunk, whose kind is `kind`. `None` if a name is malformed.
pub(crate) fn rows(
    chunk: wire::StoredDocuments,
    kind: &KindName,
    store: &Arc<dyn BodyStore>,
) -> Option<Vec<DocumentRow>> {
    let mut name = Vec::new();
    let mut rows = Vec::with_capacity(chunk.documents.len());
    for document in chunk.documents {
        name.truncate(usize::try_from(document.shared_bytes).ok()?);
        name.extend_from_slice(&document.rest_of_name);
        let key =
            DocumentKey { scope: ScopeId(chunk.scope), kind: kind.clone(), name: str::from_utf8(&name).ok()?.into() };
        let place = Place { id: document.id, size: document.size, checksum: document.checksum };
        let body = StoredBody { store: Arc::clone(store), place, digest: document.digest, has_keys: document.has_keys };
        rows.push(DocumentRow { key, body: Body::Stored(Arc::new(body)) });
    }
    Some(rows)
}
