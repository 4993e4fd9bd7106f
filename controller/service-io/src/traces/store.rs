//! The recent traces, within a bound on their memory. No IO.

use std::collections::{BTreeMap, HashMap, VecDeque};

use drydock_proto::edge::Span;
use prost::Message as _;

use crate::limits::{TRACE_BYTES_MAX, TRACE_SPANS_MAX, TRACES_BYTES_MAX};

/// What a trace, a span or document, and an attribute need beside their texts. A map's first entry allocates a node for eleven.
const TRACE_OVERHEAD: usize = 1_536;
const SPAN_OVERHEAD: usize = 1_024;
const ATTRIBUTE_OVERHEAD: usize = 128;

#[derive(Debug, Default)]
pub(super) struct Trace {
    pub(super) spans: Vec<Span>,
    /// X-Ray's documents as they were sent, by their ids.
    pub(super) documents: BTreeMap<String, String>,
    /// Something didn't fit.
    pub(super) is_cut: bool,
    bytes: usize,
}

#[derive(Debug, Default)]
pub(super) struct Store {
    traces: HashMap<String, Trace>,
    /// The ids, in the order of their first spans' arrival.
    order: VecDeque<String>,
    bytes: usize,
}

fn size_of_span(span: &Span) -> usize {
    span.encoded_len() + SPAN_OVERHEAD + span.attributes.len() * ATTRIBUTE_OVERHEAD
}

fn size_of_document(document: &str) -> usize {
    document.len() + SPAN_OVERHEAD
}

impl Trace {
    /// Books something new in the place of `freed` bytes, if it fits.
    fn makes_room(&mut self, needed: usize, freed: usize) -> bool {
        let bytes = self.bytes - freed + needed;
        if bytes > TRACE_BYTES_MAX {
            self.is_cut = true;
            return false;
        }
        self.bytes = bytes;
        true
    }
}

impl Store {
    /// A span that is sent again replaces the earlier one.
    pub(super) fn add_span(&mut self, span: Span) {
        self.change(&span.trace_id.clone(), |trace| {
            match trace.spans.iter().position(|known| known.span_id == span.span_id) {
                Some(index) if trace.makes_room(size_of_span(&span), size_of_span(&trace.spans[index])) => {
                    trace.spans[index] = span;
                }
                None if trace.spans.len() < TRACE_SPANS_MAX && trace.makes_room(size_of_span(&span), 0) => {
                    trace.spans.push(span);
                }
                _ => trace.is_cut = true,
            }
        });
    }

    pub(super) fn add_document(&mut self, trace_id: &str, id: String, document: String) {
        self.change(trace_id, |trace| {
            let freed = trace.documents.get(&id).map_or(0, |earlier| size_of_document(earlier));
            if trace.makes_room(size_of_document(&document), freed) {
                trace.documents.insert(id, document);
            }
        });
    }

    fn change(&mut self, id: &str, change: impl FnOnce(&mut Trace)) {
        let trace = self.traces.entry(id.to_owned()).or_insert_with(|| {
            self.order.push_back(id.to_owned());
            self.bytes += TRACE_OVERHEAD;
            Trace { bytes: TRACE_OVERHEAD, ..Trace::default() }
        });
        self.bytes -= trace.bytes;
        change(trace);
        self.bytes += trace.bytes;
        while let Some(oldest) = self.order.pop_front_if(|_| self.bytes > TRACES_BYTES_MAX) {
            self.bytes -= self.traces.remove(&oldest).map_or(0, |trace| trace.bytes);
        }
    }

    pub(super) fn get(&self, id: &str) -> Option<&Trace> {
        self.traces.get(id)
    }

    /// The traces with their ids, the newest first.
    pub(super) fn newest(&self) -> impl Iterator<Item = (&str, &Trace)> {
        self.order.iter().rev().filter_map(|id| Some((id.as_str(), self.traces.get(id)?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(trace: usize, id: usize, name_bytes: usize) -> Span {
        Span { trace_id: trace.to_string(), span_id: id.to_string(), name: "x".repeat(name_bytes), ..Span::default() }
    }

    #[test]
    fn the_oldest_traces_make_room() {
        let mut store = Store::default();
        (0..100).for_each(|trace| store.add_span(span(trace, 1, 1 << 20)));
        let ids: Vec<&str> = store.newest().map(|(id, _)| id).collect();
        assert_eq!((ids.len(), ids[0], ids[30]), (31, "99", "69"));
        assert_eq!(store.bytes, store.traces.values().map(|trace| trace.bytes).sum::<usize>());
    }

    #[test]
    fn a_repeated_span_or_document_is_counted_once() {
        let mut store = Store::default();
        for _ in 0..10 {
            store.add_span(span(1, 1, 1 << 20));
            store.add_document("1", "a".into(), "x".repeat(1 << 20));
        }
        let trace = store.get("1").unwrap();
        assert_eq!((trace.spans.len(), trace.documents.len(), trace.is_cut), (1, 1, false));
        assert_eq!(store.bytes, TRACE_OVERHEAD + size_of_span(&trace.spans[0]) + (1 << 20) + SPAN_OVERHEAD);
    }

    #[test]
    fn one_trace_cannot_crowd_out_the_others() {
        let mut store = Store::default();
        (0..=TRACE_SPANS_MAX).for_each(|id| store.add_span(span(1, id, 1)));
        (0..100).for_each(|id| store.add_span(span(2, id, 1 << 20)));
        let kept = |id| store.get(id).map(|trace| (trace.spans.len(), trace.is_cut));
        assert_eq!((kept("1"), kept("2")), (Some((TRACE_SPANS_MAX, true)), Some((3, true))));
    }
}
