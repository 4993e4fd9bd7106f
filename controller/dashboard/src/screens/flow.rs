//! An execution of a state machine as a graph. The states are in rows, each below the states that lead to it.

use drydock_state::query::component::{Condition, Flow};
use drydock_state::query::timestamp;
use maud::{Html, html};

use crate::parts::{excerpt, more, time_of_day};
use crate::trouble::Status;

/// States in one drawing. The others are only counted.
const STATES_MAX: usize = 100;
/// The size of a state's box, and the room around it.
const WIDTH: usize = 170;
const HEIGHT: usize = 36;
const GAP: usize = 26;

/// The row of each state: the length of the longest way to it, where arrows that close a loop don't count.
fn rows(next: &[Vec<usize>]) -> Vec<usize> {
    fn visit(at: usize, next: &[Vec<usize>], seen: &mut [bool], finished: &mut Vec<usize>) {
        if !std::mem::replace(&mut seen[at], true) {
            next[at].iter().for_each(|to| visit(*to, next, seen, finished));
            finished.push(at);
        }
    }
    let (mut seen, mut finished, mut rows) = (vec![false; next.len()], Vec::new(), vec![0; next.len()]);
    (0..next.len()).for_each(|at| visit(at, next, &mut seen, &mut finished));
    while let Some(at) = finished.pop() {
        next[at].iter().filter(|to| finished.contains(to)).for_each(|to| rows[*to] = rows[*to].max(rows[at] + 1));
    }
    rows
}

/// The line from one box to another, given their upper left corners. A line that leads up or skips a row bends around the boxes.
fn arrow((x, y): (usize, usize), (to_x, to_y): (usize, usize)) -> String {
    if to_y == y + HEIGHT + GAP {
        return format!("M{} {} L{} {to_y} m-4 -6 l4 6 l4 -6", x + WIDTH / 2, y + HEIGHT, to_x + WIDTH / 2);
    }
    let (side, from, to) = (x.min(to_x) - GAP, y + HEIGHT / 2 + 6, to_y + HEIGHT / 2 - 6);
    format!("M{x} {from} C{side} {from} {side} {to} {to_x} {to} m-6 -4 l6 4 l-6 4")
}

pub(super) fn render(flow: &Flow) -> Html {
    let states = &flow.states[..flow.states.len().min(STATES_MAX)];
    let next: Vec<Vec<usize>> =
        states.iter().map(|state| state.next.iter().copied().filter(|to| *to < states.len()).collect()).collect();
    let rows = rows(&next);
    let column = |at: usize| rows[..at].iter().filter(|row| **row == rows[at]).count();
    let corners: Vec<_> =
        (0..states.len()).map(|at| (GAP + column(at) * (WIDTH + GAP), 2 + rows[at] * (HEIGHT + GAP))).collect();
    let width = corners.iter().map(|(x, _)| x + WIDTH + 2).max().unwrap_or(0);
    let height = corners.iter().map(|(_, y)| y + HEIGHT + 2).max().unwrap_or(0);
    let status = Status(flow.condition, flow.status.clone());
    let seconds = flow.stopped_at.map(|at| at.saturating_sub(flow.started_at).div_ceil(1_000));
    html! {
        figure .flow {
            figcaption {
                b { (flow.name) } " " (status) " "
                span .soft { "started " (time_of_day(&timestamp(flow.started_at))) @if let Some(seconds) = seconds { ", took " (seconds) " s" } }
            }
            @if !flow.problem.is_empty() { p class={ "problem " (status.class()) } { (excerpt(&flow.problem)) } }
            svg width=(width) height=(height) role="img" aria-label={ "The states of " (flow.name) } {
                @for (from, all) in next.iter().enumerate() { @for to in all { path d=(arrow(corners[from], corners[*to])) {} } }
                @for (state, (x, y)) in states.iter().zip(&corners) {
                    @let (class, word) = match state.condition {
                        None => ("idle unvisited", "not reached"),
                        Some(Condition::Healthy) => ("good", "succeeded"),
                        Some(Condition::Changing) => ("moving", "running"),
                        Some(Condition::Warning) => ("warning", "error caught"),
                        Some(Condition::Failing) => ("bad", "failed"),
                        Some(Condition::Idle) => ("idle", "cancelled"),
                    };
                    g class=(class) {
                        title { (state.name) }
                        rect x=(x) y=(y) width=(WIDTH) height=(HEIGHT) rx="6" {}
                        text x=(x + WIDTH / 2) y=(y + 15) { (format!("{:.22}", state.name)) }
                        text .kind x=(x + WIDTH / 2) y=(y + 29) { (state.kind) ", " (word) }
                    }
                }
            }
            (more(flow.states.len(), states.len(), "state"))
        }
    }
}
