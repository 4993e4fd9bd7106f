//! The report: one HTML file that needs no network and no script. Its plots are SVG. Pure: a record in, text out.

mod plot;
mod sections;

use drydock_rehearsal::units::Span;
use drydock_rehearsal::{Kind, Record};
use plot::{Frame, Mark, escaped};

use super::numbers;
use super::play::Played;
use super::story::Told;
use super::text::clock;

/// Marks of the script on plots; later ones are told by the list of events alone.
const MARKS_MAX: usize = 30;
/// Lines of the script this close to each other share a mark, in milliseconds.
const MARK_MS: u64 = 2_000;
/// What else is told of such a mark; more is counted.
const TEXTS_A_MARK: usize = 3;
/// … and those closer than this part of the rehearsal: the marks' rows hold as many side by side, and no more.
const MARKS_SIDE_BY_SIDE: u64 = 120;

/// The page's look, light and dark.
const STYLE: &str = include_str!("style.css");

/// The whole page. The verdict covers all seeds, and the rest shows the first.
pub(super) fn page(played: &Played) -> String {
    let record = &played.record;
    let summaries = record.summary.iter().map(|summary| Told { wrong: false, text: numbers::of_one(summary) + "." });
    let story: Vec<Told> = played.story.iter().cloned().chain(summaries).collect();
    let title = escaped(record.title.as_deref().unwrap_or("A rehearsal"));
    let (from, until) = eventful(record);
    let frame = Frame::new(from, until, marks(record));
    let mut body = format!(
        "<header><h1>{title}</h1><p>A rehearsal by Drydock: {} of virtual time, seed {}. The control plane is the real one; \
         machines, containers and time are simulated.</p></header>",
        clock(record.until),
        record.seed,
    );
    body.push_str(&sections::verdict(&played.verdict));
    body.push_str(&sections::happened(&story));
    body.push_str(&sections::verdicts(record));
    body.push_str(&sections::script(&frame));
    body.push_str(&sections::requests(record, &frame));
    body.push_str(&sections::services(record, &frame));
    body.push_str(&sections::zones(record, &frame));
    body.push_str(&sections::managed_instances(record, &frame));
    body.push_str(&sections::steady(record, &frame));
    body.push_str(&sections::deployments(record, &played.waited_for, &frame));
    body.push_str(&sections::costs(record, &frame));
    body.push_str(&sections::events(record));
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\">\n<head><meta charset=\"utf-8\"><meta name=\"viewport\" \
         content=\"width=device-width, initial-scale=1\"><meta name=\"color-scheme\" content=\"light dark\"><title>{title}</title>\n\
         <style>\n{STYLE}</style></head>\n<body><main>\n{body}\n</main></body>\n</html>\n"
    )
}

/// Time before and after what happens that plots show, in milliseconds, at least.
const AROUND_MS: u64 = 10_000;

/// The time in which something happens: often seconds of a rehearsal of hours.
fn eventful(record: &Record) -> (Span, Span) {
    let mut times = record.lines.iter().filter(|line| line.kind != Kind::Note).map(|line| line.at.0);
    let has_scaling = record.lines.iter().any(|line| line.kind == Kind::Scaling);
    let Some(first) = times.next().filter(|_| !has_scaling) else { return (Span(0), record.until) };
    let last = times.next_back().unwrap_or(first);
    let around = ((last - first) / 10).max(AROUND_MS);
    (Span(first.saturating_sub(around)), Span((last + around).min(record.until.0).max(first + 1)))
}

/// What the scenario did, numbered.
fn marks(record: &Record) -> Vec<Mark> {
    let mut marks: Vec<Mark> = Vec::new();
    let (from, until) = eventful(record);
    let apart = MARK_MS.max((until.0 - from.0) / MARKS_SIDE_BY_SIDE);
    let mut more = 0;
    for line in record.lines.iter().filter(|line| line.kind == Kind::Script) {
        let is_full = marks.len() == MARKS_MAX;
        match marks.last_mut().filter(|last| line.at.0 - last.at.0 <= apart) {
            Some(last) => {
                if more < TEXTS_A_MARK {
                    last.text.push_str(&format!("; {}", line.text));
                }
                more += 1;
            }
            None if is_full => break,
            None => {
                close(&mut marks, more);
                more = 0;
                marks.push(Mark { at: line.at, number: marks.len() + 1, text: line.text.clone() });
            }
        }
    }
    close(&mut marks, more);
    marks
}

fn close(marks: &mut [Mark], more: usize) {
    let more = more.saturating_sub(TEXTS_A_MARK);
    if let Some(last) = marks.last_mut().filter(|_| more > 0) {
        last.text.push_str(&format!("; and {more} more around that time"));
    }
}
