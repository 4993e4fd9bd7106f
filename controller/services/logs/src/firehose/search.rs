//! The requests to OpenSearch's bulk API, and the effect of its responses.

use std::collections::BTreeMap;
use std::ops::Range;

use drydock_kit::table::rows::set;
use jiff::tz::TimeZone;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::batch::{Item, Status};
use super::prefixes::format_time;
use super::{Batch, Failure, Search};

pub(super) const NO_ADDRESS: &str = "the OpenSearch domain doesn't run in this cluster, so documents fail unless the stream's tag drydock:opensearch-url names an address";
/// Bytes of the documents in one request. More go into further requests.
const BULK_BYTES_MAX: u64 = 2 * 1_024 * 1_024;

#[derive(Deserialize)]
struct BulkResponse {
    /// Each result is under the name of its action.
    items: Vec<BTreeMap<String, ItemResult>>,
}

#[derive(Deserialize)]
struct ItemResult {
    status: u16,
    #[serde(default)]
    error: Value,
}

impl Search {
    /// The URL of the bulk API.
    ///
    /// # Errors
    /// The user has named no address.
    pub fn bulk_url(&self) -> Result<String, &'static str> {
        Ok(format!("{}/_bulk", self.address.as_ref().ok_or(NO_ADDRESS)?.trim_end_matches('/')))
    }

    pub(super) fn index_of(&self, item: &Item) -> String {
        let format = match self.rotation.as_str() {
            "OneHour" => "-%Y-%m-%d-%H",
            "OneDay" => "-%Y-%m-%d",
            "OneWeek" => "-%Y-w%U",
            "OneMonth" => "-%Y-%m",
            _ => "",
        };
        format!("{}{}", self.index, format_time(format, item.record.arrived_at, &TimeZone::UTC))
    }
}

/// A record as one line, if the record is exactly one JSON object. Anything else could add actions to the request.
fn document(data: &[u8]) -> Option<String> {
    let text = str::from_utf8(data).ok()?.trim();
    let is_object = text.starts_with('{') && serde_json::from_str::<IgnoredAny>(text).is_ok();
    is_object.then(|| text.replace(['\r', '\n'], " "))
}

impl Batch {
    /// The same in every attempt, so that a repeated delivery adds no document. Streams that share an index never share an id.
    pub(super) fn document_id(&self, item: &Item) -> String {
        format!("{}.{:.12}", item.id, self.reached.id)
    }
}

/// The documents that OpenSearch has accepted or rejected in the attempts of one batch. A retry sends only the others.
#[derive(Default)]
pub struct Indexing(BTreeMap<String, Result<(), Failure>>);

impl Indexing {
    /// Begins an attempt, and returns the records of each request.
    pub fn begin(&self, search: &Search, batch: &mut Batch) -> Vec<Range<usize>> {
        for item in &mut batch.items {
            if let Some(result) = self.0.get(&item.id) {
                item.status = result.clone().map_or_else(Status::Failed, |()| Status::Done);
            } else if item.pending().is_some_and(|data| document(data).is_none()) {
                let failure =
                    Failure::new(search.error_type, "OS.MalformedData", "The record isn't a single JSON object.");
                item.status = Status::Failed(failure);
            }
        }
        batch.ranges(BULK_BYTES_MAX)
    }

    /// The body of one request.
    #[must_use]
    pub fn request(search: &Search, batch: &Batch, range: Range<usize>) -> String {
        let document_type = Some(&search.document_type).filter(|name| !name.is_empty());
        let mut body = String::new();
        for item in &batch.items[range] {
            let Some(document) = item.pending().and_then(document) else { continue };
            let id = search.has_ids.then(|| batch.document_id(item));
            let action =
                json!({ "index": set(json!({ "_index": search.index_of(item), "_type": document_type, "_id": id })) });
            body += &format!("{action}\n{document}\n");
        }
        body
    }

    /// Takes the response to a request.
    ///
    /// # Errors
    /// Some documents must be sent again. The text completes a sentence about OpenSearch.
    pub fn settle(
        &mut self,
        search: &Search,
        batch: &mut Batch,
        range: Range<usize>,
        response: &[u8],
    ) -> Result<(), String> {
        let sent: Vec<&mut Item> = batch.pending_mut(range).collect();
        let response =
            serde_json::from_slice::<BulkResponse>(response).map_err(|_| "didn't respond like the bulk API")?;
        let results: Vec<&ItemResult> = response.items.iter().flat_map(BTreeMap::values).collect();
        if results.len() != sent.len() {
            return Err(format!("responded with {} results for {} documents", results.len(), sent.len()));
        }
        let mut outcome = Ok(());
        for (item, ItemResult { status, error }) in sent.into_iter().zip(results) {
            let result = match *status {
                200..=299 => Ok(()),
                429 | 500.. => {
                    outcome = Err(format!("refused some documents with the status {status}"));
                    continue;
                }
                _ => Err(Failure::new(search.error_type, "OS.ServiceException", &error.to_string())),
            };
            self.0.insert(item.id.clone(), result.clone());
            item.status = result.map_or_else(Status::Failed, |()| Status::Done);
        }
        outcome
    }

    /// Fails the documents that remain when the time for retries has passed.
    pub fn give_up(search: &Search, batch: &mut Batch, message: &str, attempts: u32) {
        let failure = Failure { attempts, ..Failure::new(search.error_type, "OS.ConnectionFailed", message) };
        let count = batch.items.len();
        batch.pending_mut(0..count).for_each(|item| item.status = Status::Failed(failure.clone()));
    }
}
