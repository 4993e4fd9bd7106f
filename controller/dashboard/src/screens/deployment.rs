//! A service's tasks as squares between its minimum and its maximum: colour and fill say how far a task is, and old tasks are round.

use drydock_explain::short::{short_id, tasks};
use maud::{Html, html};

use crate::address::Address;
use crate::limits::SQUARES_MAX;
use crate::parts::count;

/// How far a task is, in the order of the squares.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// RUNNING, and no health check fails.
    Running,
    /// RUNNING, and one does.
    Unhealthy,
    /// On its way to RUNNING.
    Starting,
    /// Told to stop.
    Stopping,
}

/// A kind of task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Square {
    /// How far it is.
    pub phase: Phase,
    /// Of another revision than the one that the service goes to.
    pub is_old: bool,
}

/// The tasks of a service that haven't stopped.
#[derive(Debug, Clone, Default)]
pub struct Squares {
    /// How many there are of each kind, in order.
    pub kinds: Vec<(Square, u32)>,
    /// Their ARNs in the same order; empty where they are too many for a square each.
    pub tasks: Vec<String>,
    /// Healthy tasks that must stay, and tasks that there may be; absent where task sets decide.
    pub bounds: Option<(u32, u32)>,
}

impl Square {
    const fn words(self) -> (&'static str, &'static str) {
        let phase = match self.phase {
            Phase::Running => "running",
            Phase::Unhealthy => "unhealthy",
            Phase::Starting => "starting",
            Phase::Stopping => "stopping",
        };
        (if self.is_old { "old" } else { "new" }, phase)
    }
}

impl Squares {
    /// `is_moving`: old and new are worth telling apart.
    pub(crate) fn render(&self, is_moving: bool) -> Html {
        let all: u32 = self.kinds.iter().map(|(_, tasks)| tasks).sum();
        let (lower, upper) = self.bounds.unwrap_or((0, all));
        let each = all.max(upper).div_ceil(SQUARES_MAX).max(1);
        let drawn = self.kinds.iter().flat_map(|(square, tasks)| (0..tasks.div_ceil(each)).map(|_| *square));
        let drawn: Vec<Square> = drawn.collect();
        let places = count(drawn.len()).max(upper.div_ceil(each));
        let is_moving = is_moving || self.kinds.iter().any(|(square, _)| square.is_old);
        let label = |square: Square| {
            let (age, phase) = square.words();
            if is_moving { format!("{age}, {phase}") } else { phase.to_owned() }
        };
        let class = |square: Square| format!("square {} {}", square.words().0, square.words().1);
        let mark = |place: u32| {
            html! {
                @for (name, bound) in [("minimum", lower), ("maximum", upper)] {
                    @if self.bounds.is_some() && bound.div_ceil(each) == place {
                        span .bound id=(name) { (name) " " (bound) }
                    }
                }
            }
        };
        html! {
            div .squares {
                (mark(0))
                @for (at, place) in (1..=places).enumerate() {
                    @match (drawn.get(at), self.tasks.get(at).filter(|_| each == 1)) {
                        (Some(square), Some(arn)) => {
                            @let told = format!("{}: {}", short_id(arn), label(*square));
                            a id={ "square-" (short_id(arn)) } class=(class(*square)) href=(Address::of_task(arn).href()) title=(told) {}
                        },
                        (Some(square), None) => { i class=(class(*square)) {} },
                        (None, _) => { i .square .free {} },
                    }
                    (mark(place))
                }
            }
            ul .legend {
                @for (square, tasks) in &self.kinds { li { i class=(class(*square)) {} (tasks) " " (label(*square)) } }
                @if all == 0 { li { "no tasks" } }
                @if each > 1 { li { "a square stands for up to " (tasks(each)) } }
            }
        }
    }
}
