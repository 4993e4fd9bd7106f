//! The recent traces, and one trace as a waterfall with the log lines that name it.

use std::collections::BTreeMap;

use drydock_explain::short::times;
use drydock_model::traces::{amazon_id, extent, root};
use drydock_proto::edge::Span;
use drydock_state::query::component::Condition;
use drydock_state::query::timestamp;
use maud::{Html, html};

use super::logs::merged;
use super::search::Search;
use crate::address::{Address, Screen};
use crate::limits::{SPANS_MAX, TRACES_MAX};
use crate::logs::Wish;
use crate::page::Beside;
use crate::parts::{self, bars, count, excerpt, head, more, printable, time_of_day};
use crate::trouble::Status;

/// Deeper spans aren't indented further.
const INDENT_MAX: usize = 12;
/// The digits at the end of a trace's id that X-Ray's form and OpenTelemetry's have in common.
const COMMON_DIGITS: usize = 24;

/// A trace in the list.
#[derive(Debug, Clone, Default)]
pub struct Brief {
    /// Its 32 digits.
    pub id: String,
    /// The name of its first span.
    pub name: String,
    /// The services of its spans, in the order of their first spans.
    pub services: Vec<String>,
    /// The number of its spans.
    pub spans: usize,
    /// Its start and its end, in microseconds.
    pub extent: (u64, u64),
    /// Whether any of its spans has failed.
    pub has_failed: bool,
}

impl Brief {
    /// `None` if there are no spans.
    #[must_use]
    pub fn of(spans: &[Span]) -> Option<Self> {
        let root = root(spans)?;
        let mut services: Vec<String> = Vec::new();
        for (_, span) in in_order(spans) {
            if !services.contains(&span.service) {
                services.push(span.service.clone());
            }
        }
        Some(Self {
            id: root.trace_id.clone(),
            name: root.name.clone(),
            services,
            spans: spans.len(),
            extent: extent(spans),
            has_failed: spans.iter().any(|span| span.has_failed),
        })
    }

    fn status(&self) -> Status {
        if self.has_failed { Status::new(Condition::Failing, "failed") } else { Status::new(Condition::Healthy, "ok") }
    }
}

/// One trace.
#[derive(Debug, Clone, Default)]
pub struct Trace {
    /// Its spans, in any order.
    pub spans: Vec<Span>,
    /// Some spans were dropped, because the trace is too large.
    pub is_cut: bool,
    /// The logs that are searched for its id.
    pub search: Search,
}

/// The spans with their depths: each after its parent, and siblings by their starts. Spans that are their own ancestors come last.
fn in_order(spans: &[Span]) -> Vec<(usize, &Span)> {
    let mut latest_first: Vec<&Span> = spans.iter().collect();
    latest_first.sort_by_key(|span| std::cmp::Reverse((span.start_micros, &span.span_id)));
    let mut children: BTreeMap<&str, Vec<&Span>> = spans.iter().map(|span| (&*span.span_id, Vec::new())).collect();
    let mut stack = Vec::new();
    for span in latest_first {
        match children.get_mut(&*span.parent_id) {
            Some(siblings) => siblings.push(span),
            None => stack.push((0, span)),
        }
    }
    let mut ordered = Vec::new();
    while let Some((depth, span)) = stack.pop() {
        ordered.push((depth, span));
        stack.extend(children.remove(&*span.span_id).into_iter().flatten().map(|child| (depth + 1, child)));
    }
    ordered.extend(children.into_values().flatten().map(|span| (0, span)));
    ordered
}

fn duration(micros: u64) -> String {
    match micros {
        ..1_000_000 => format!("{}.{} ms", micros / 1_000, micros % 1_000 / 100),
        _ => format!("{}.{:02} s", micros / 1_000_000, micros % 1_000_000 / 10_000),
    }
}

pub(crate) fn list(traces: &[Brief], address: &Address) -> (String, Html) {
    let main = html! {
        h1 { "Traces" }
        (parts::filter(Screen::Traces, &[], &parts::text_field("Text", &address.text)))
        @if traces.is_empty() { p .empty { "No recent trace matches." } } @else {
            section #traces {
                table {
                    (head(&["Time", "Trace", "Services", "Spans", "Duration", "Status"]))
                    tbody { @for trace in traces {
                        @let page = Address { trace: trace.id.clone(), ..Address::of(Screen::Traces) };
                        tr id={ "trace-" (trace.id) } {
                            td .time { (time_of_day(&timestamp(trace.extent.0 / 1_000))) }
                            td .name { a href=(page.href()) { (excerpt(&trace.name)) } }
                            td { (excerpt(&trace.services.join(" → "))) }
                            td .time data-head="spans" { (trace.spans) }
                            td .time { (duration(trace.extent.1 - trace.extent.0)) }
                            td { (trace.status()) }
                        }
                    } }
                }
                p .soft { "The page shows the latest " (TRACES_MAX) " traces whose id, services, names or attributes have the text." }
            }
        }
    };
    ("Traces".to_owned(), main)
}

impl Trace {
    /// The search of all logs for the trace's id.
    fn log_search(&self) -> Address {
        let id = self.spans.first().map_or("", |span| &span.trace_id);
        let text = id.get(id.len().saturating_sub(COMMON_DIGITS)..).unwrap_or(id).to_owned();
        Address { text, ..Address::of(Screen::Search) }
    }

    pub(crate) fn sources(&self) -> Vec<(Html, Wish)> {
        self.search.sources(&self.log_search())
    }

    pub(crate) fn render(&self, beside: &Beside) -> (String, Html) {
        let brief = Brief::of(&self.spans).unwrap_or_default();
        let (start, end) = brief.extent;
        let ordered = in_order(&self.spans);
        let main = html! {
            h1 { (excerpt(&brief.name)) " " (brief.status()) }
            p .lead {
                (times(count(brief.spans), "span")) " of " (times(count(brief.services.len()), "service")) " in " (duration(end - start))
                ", from " (time_of_day(&timestamp(start / 1_000))) ". " code { (amazon_id(&brief.id)) }
            }
            @if self.is_cut { p .problem .warning { "The trace is too large, so some of its spans were dropped." } }
            section #waterfall .card {
                @for (depth, span) in ordered.iter().take(SPANS_MAX) { (row(span, *depth, (start, end))) }
                (more(ordered.len(), SPANS_MAX, "span"))
            }
            section #lines {
                h2 { "Log lines with the trace's id " a .soft href=(self.log_search().href()) { "Open in Logs" } }
                (merged(&self.sources(), beside))
            }
        };
        (format!("Trace {}", excerpt(&brief.name)), main)
    }
}

fn row(span: &Span, depth: usize, (start, end): (u64, u64)) -> Html {
    let tone = if span.has_failed { "bad" } else { "data" };
    let from = span.start_micros - start;
    let length = span.end_micros.saturating_sub(span.start_micros);
    let logs = Address { name: span.service.clone(), ..Address::of(Screen::Search) };
    html! {
        details .span id={ "span-" (span.span_id) } {
            summary {
                span {
                    @for _ in 0..depth.min(INDENT_MAX) { i {} }
                    b { (excerpt(&span.service)) } " " (excerpt(&span.name))
                    @if span.has_failed { " " span .bad { "failed" } }
                }
                (bars((end - start).max(1), &[(tone, from, from.saturating_add(length.max(1)))]))
                span .soft { (duration(length)) }
            }
            dl {
                dt { "Start" } dd { (duration(from)) " after the trace's" }
                dt { "Logs" } dd { a href=(logs.href()) { (excerpt(&span.service)) } }
                @for (name, value) in &span.attributes {
                    // The values are JSON, whose quotes would only be noise.
                    @let text = serde_json::from_str::<String>(value).unwrap_or_else(|_| value.clone());
                    dt { (excerpt(name)) } dd { samp { @for line in text.lines() { (printable(line)) "\n" } } }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_follow_their_parents_even_if_some_are_lost_or_form_a_cycle() {
        let rows = [
            ("late", "root", 5),
            ("leaf", "early", 9),
            ("root", "", 1),
            ("early", "root", 2),
            ("stray", "lost", 3),
            ("self", "self", 0),
        ];
        let spans = rows.map(|(id, parent, start_micros)| Span {
            span_id: id.into(),
            parent_id: parent.into(),
            start_micros,
            ..Span::default()
        });
        let ordered: Vec<_> = in_order(&spans).into_iter().map(|(depth, span)| (depth, &*span.span_id)).collect();
        assert_eq!(ordered, [(0, "root"), (1, "early"), (2, "leaf"), (1, "late"), (0, "stray"), (0, "self")]);
        assert_eq!([duration(1_250), duration(61_050_000)], ["1.2 ms", "61.05 s"]);
    }
}
