//! Plots over virtual time as SVG: areas, lines in steps, bars, with axes that say their units. Pure: numbers in, text out.

use std::fmt::Write as _;

use drydock_explain::fit;
use drydock_rehearsal::units::Span;

use crate::text::{between, clock};

/// What a plot is drawn for, so that its letters have the size of the page's: the page shows one of both.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Paper {
    /// A screen on a desk.
    Wide,
    /// One in a hand, or half a window.
    Narrow,
}

impl Paper {
    /// In SVG's units; the page scales it.
    const fn width(self) -> f64 {
        match self {
            Self::Wide => 900.0,
            Self::Narrow => 440.0,
        }
    }

    /// Ticks of the horizontal axis, at most.
    const fn ticks(self) -> u64 {
        match self {
            Self::Wide => 12,
            Self::Narrow => 5,
        }
    }

    /// Width of the names of rows, and their characters.
    const fn names(self) -> (f64, usize) {
        match self {
            Self::Wide => (170.0, 26),
            Self::Narrow => (112.0, 17),
        }
    }

    const fn class(self) -> &'static str {
        match self {
            Self::Wide => "for-wide",
            Self::Narrow => "for-narrow",
        }
    }
}
/// Space for the vertical axis and its label.
const LEFT: f64 = 64.0;
const RIGHT: f64 = 14.0;
/// Space for the numbers of marks.
const TOP: f64 = 22.0;
/// Width of a mark's number and the space around it, and the height of a row of them.
const MARK: f64 = 17.0;
/// Rows of marks' numbers, at most: those that would overlap stand above each other.
const MARK_ROWS: usize = 3;
/// Space for the horizontal axis and its label.
const BOTTOM: f64 = 42.0;
/// Height of the area of a plot of values.
const HEIGHT: f64 = 190.0;
/// Height of a row of bars.
const ROW: f64 = 24.0;
/// Width of a line, and how much wider each is that another one is drawn over: where both are equal the lower one is seen, too.
const LINE: f64 = 2.0;
const LINE_BELOW: f64 = 3.0;
/// Ticks of the vertical axis, at most.
const LEVELS_MAX: f64 = 5.0;
/// Times from one tick to the next, in milliseconds.
const STEPS: [u64; 16] = [
    1_000,
    5_000,
    10_000,
    30_000,
    60_000,
    120_000,
    300_000,
    600_000,
    900_000,
    1_800_000,
    3_600_000,
    7_200_000,
    21_600_000,
    43_200_000,
    86_400_000,
    172_800_000,
];

/// How a series is drawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    /// Filled, on top of the areas before it.
    Area,
    /// A line.
    Line,
    /// A dashed line: a bound.
    Bound,
}

/// A series of values.
#[derive(Debug, Clone)]
pub(super) struct Series {
    pub(super) name: String,
    pub(super) shape: Shape,
    /// The class of its colour: `c0` … `c7`, or `ink`.
    pub(super) colour: String,
    /// Each holds until the next.
    pub(super) values: Vec<(Span, f64)>,
}

/// A mark at a moment, with its number.
#[derive(Debug, Clone)]
pub(super) struct Mark {
    pub(super) at: Span,
    pub(super) number: usize,
    pub(super) text: String,
}

/// A row of bars.
#[derive(Debug, Clone)]
pub(super) struct Row {
    pub(super) name: String,
    pub(super) colour: String,
    /// From, until, and what a pointer that rests there is told.
    pub(super) bars: Vec<(Span, Span, String)>,
}

/// What all plots of a page have in common.
#[derive(Debug, Clone)]
pub(super) struct Frame {
    pub(super) from: Span,
    pub(super) until: Span,
    pub(super) marks: Vec<Mark>,
    paper: Paper,
}

/// HTML's special characters as entities.
pub(super) fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[allow(clippy::cast_precision_loss, reason = "a place on a page; a week of milliseconds fits")]
fn float(number: u64) -> f64 {
    number as f64
}

/// Where the plot's area begins and ends.
struct Area {
    left: f64,
    right: f64,
    top: f64,
    bottom: f64,
}

impl Area {
    fn x(&self, at: Span, frame: &Frame) -> f64 {
        let (way, whole) = (at.0.saturating_sub(frame.from.0), frame.until.0.saturating_sub(frame.from.0));
        self.left + (self.right - self.left) * float(way) / float(whole.max(1))
    }

    fn y(&self, value: f64, most: f64) -> f64 {
        self.bottom - (self.bottom - self.top) * value / most
    }
}

impl Frame {
    pub(super) const fn new(from: Span, until: Span, marks: Vec<Mark>) -> Self {
        Self { from, until, marks, paper: Paper::Wide }
    }

    /// What is drawn for each paper.
    fn on_each(&self, draw: impl Fn(&Self) -> String) -> String {
        [Paper::Wide, Paper::Narrow].map(|paper| draw(&Self { paper, ..self.clone() })).concat()
    }

    /// The values that hold within the frame's time.
    fn within(&self, one: &Series) -> Series {
        let begin = one.values.iter().rposition(|(at, _)| *at <= self.from).unwrap_or(0);
        let values = one.values.iter().skip(begin).filter(|(at, _)| *at <= self.until);
        Series { values: values.map(|(at, value)| ((*at).max(self.from), *value)).collect(), ..one.clone() }
    }

    /// The part around a time: a tenth of it before and after, and ten seconds at least.
    pub(super) fn around(&self, from: Span, until: Span) -> Self {
        let more = (until.0.saturating_sub(from.0) / 10).max(10_000);
        let (from, until) = (from.0.saturating_sub(more), until.0.saturating_add(more).min(self.until.0));
        Self { from: Span(from), until: Span(until), ..self.clone() }
    }

    /// A plot of values, whose vertical axis has a label and a way to write its numbers.
    pub(super) fn values(&self, name: &str, label: &str, series: &[Series], number: fn(f64) -> String) -> String {
        let plots = self.on_each(|frame| frame.values_on_paper(name, label, series, number));
        format!("{}{plots}", legend(series))
    }

    fn values_on_paper(&self, name: &str, label: &str, series: &[Series], number: fn(f64) -> String) -> String {
        let series: Vec<Series> = series.iter().map(|one| self.within(one)).collect();
        let area = self.area(LEFT, HEIGHT);
        let stacks = stacked(&series);
        let most = stacks.iter().flatten().map(|(_, _, top)| *top).fold(0.0, f64::max);
        let (step, most) = levels(most);
        // Of what is counted there are no parts.
        let step = if number(0.5) == number(1.0) { step.max(1.0) } else { step };
        let mut svg = self.open(name, &area);
        let mut level = 0.0;
        while level <= most + step / 1_000.0 {
            let y = area.y(level, most);
            let _ = write!(
                svg,
                r#"<line class="grid" x1="{:.1}" x2="{:.1}" y1="{y:.1}" y2="{y:.1}"/><text class="tick" x="{:.1}" y="{:.1}" text-anchor="end">{}</text>"#,
                area.left,
                area.right,
                area.left - 7.0,
                y + 4.0,
                number(level),
            );
            level += step;
        }
        let middle = f64::midpoint(area.top, area.bottom);
        let _ = write!(
            svg,
            r#"<text class="label" x="14" y="{middle:.1}" text-anchor="middle" transform="rotate(-90 14 {middle:.1})">{}</text>"#,
            escaped(label),
        );
        let mut below = series.iter().filter(|one| one.shape == Shape::Line).count();
        for (one, stack) in series.iter().zip(&stacks) {
            below -= usize::from(one.shape == Shape::Line);
            let width = LINE + LINE_BELOW * f64::from(u32::try_from(below).unwrap_or_default());
            svg.push_str(&self.series(&area, one, stack, (most, width)));
        }
        svg.push_str(&self.marks(&area));
        svg.push_str("</svg>");
        svg
    }

    /// Rows of bars.
    pub(super) fn bars(&self, name: &str, rows: &[Row]) -> String {
        self.on_each(|frame| frame.bars_on_paper(name, rows))
    }

    fn bars_on_paper(&self, name: &str, rows: &[Row]) -> String {
        let (names, characters) = self.paper.names();
        let height = ROW * float(u64::try_from(rows.len()).unwrap_or(u64::MAX));
        let area = self.area(names, height);
        let mut svg = self.open(name, &area);
        let mut top = area.top;
        for row in rows {
            let middle = top + ROW / 2.0;
            let _ = write!(
                svg,
                r#"<line class="grid" x1="{:.1}" x2="{:.1}" y1="{:.1}" y2="{:.1}"/><text class="name" x="{:.1}" y="{:.1}" text-anchor="end">{}</text>"#,
                area.left,
                area.right,
                top + ROW,
                top + ROW,
                area.left - 8.0,
                middle + 4.0,
                escaped(&fit::middle(&row.name, characters)),
            );
            let shown = row.bars.iter().filter(|(from, until, _)| *from <= self.until && *until >= self.from);
            for (from, until, text) in shown {
                let (from, until) = ((*from).max(self.from), (*until).min(self.until));
                let (left, right) = (area.x(from, self), area.x(until, self));
                let _ = write!(
                    svg,
                    r#"<rect class="bar {}" x="{left:.1}" y="{:.1}" width="{:.1}" height="{:.1}" rx="2"><title>{}</title></rect>"#,
                    row.colour,
                    top + 5.0,
                    (right - left).max(2.0),
                    ROW - 10.0,
                    escaped(text),
                );
            }
            top += ROW;
        }
        svg.push_str(&self.marks(&area));
        svg.push_str("</svg>");
        svg
    }

    /// An area from there to the right edge, so high, below the marks' numbers.
    fn area(&self, left: f64, height: f64) -> Area {
        let mut area = Area { left, right: self.paper.width() - RIGHT, top: TOP, bottom: TOP + height };
        let more = self.placed(&area).into_iter().map(|(_, up, _)| up).fold(0.0, f64::max);
        area.top += more;
        area.bottom += more;
        area
    }

    fn open(&self, name: &str, area: &Area) -> String {
        let height = area.bottom + BOTTOM;
        let mut svg = format!(
            r#"<svg class="{}" viewBox="0 0 {} {height}" role="img" aria-label="{}" xmlns="http://www.w3.org/2000/svg">"#,
            self.paper.class(),
            self.paper.width(),
            escaped(name),
        );
        let step = time_step(between(self.from, self.until), self.paper.ticks());
        let mut at = self.from.0.next_multiple_of(step);
        while at <= self.until.0 {
            let x = area.x(Span(at), self);
            let _ = write!(
                svg,
                r#"<line class="grid" x1="{x:.1}" x2="{x:.1}" y1="{:.1}" y2="{:.1}"/><text class="tick" x="{x:.1}" y="{:.1}" text-anchor="middle">{}</text>"#,
                area.top,
                area.bottom,
                area.bottom + 16.0,
                clock(Span(at)),
            );
            at += step;
        }
        let _ = write!(
            svg,
            r#"<text class="label" x="{:.1}" y="{:.1}" text-anchor="middle">virtual time</text>"#,
            f64::midpoint(area.left, area.right),
            area.bottom + 34.0,
        );
        svg
    }

    fn series(&self, area: &Area, one: &Series, stack: &[(Span, f64, f64)], (most, width): (f64, f64)) -> String {
        let Some((first, _, _)) = stack.first() else { return String::new() };
        let mut over = String::new();
        let mut points = Vec::new();
        for (place, (at, low, top)) in stack.iter().enumerate() {
            let until = stack.get(place + 1).map_or(self.until, |(next, _, _)| *next);
            points.push((area.x(*at, self), area.x(until, self), area.y(*low, most), area.y(*top, most)));
        }
        let _ = write!(over, "M{:.1}", area.x(*first, self));
        for (place, (_, right, _, top)) in points.iter().enumerate() {
            let _ =
                if place == 0 { write!(over, ",{top:.1}H{right:.1}") } else { write!(over, "V{top:.1}H{right:.1}") };
        }
        if one.shape == Shape::Area {
            for (left, _, low, _) in points.iter().rev() {
                let _ = write!(over, "V{low:.1}H{left:.1}");
            }
            over.push('Z');
        }
        let class = match one.shape {
            Shape::Area => "area",
            Shape::Line => "line",
            Shape::Bound => "line bound",
        };
        let width = if one.shape == Shape::Line { format!(r#" style="stroke-width:{width}""#) } else { String::new() };
        format!(
            r#"<path class="{class} {}"{width} d="{over}"><title>{}</title></path>"#,
            one.colour,
            escaped(&one.name)
        )
    }

    /// Where each mark is: how far from the left, and how far its number is above the lowest row.
    fn placed(&self, area: &Area) -> Vec<(f64, f64, &Mark)> {
        let mut rows = [f64::MIN; MARK_ROWS];
        let mut placed = Vec::new();
        for mark in self.marks.iter().filter(|mark| self.from <= mark.at && mark.at <= self.until) {
            let x = area.x(mark.at, self);
            let mut up = 0.0;
            for last in &mut rows {
                if x - *last >= MARK {
                    *last = x;
                    break;
                }
                up += MARK;
            }
            placed.push((x, up, mark));
        }
        placed
    }

    fn marks(&self, area: &Area) -> String {
        let mut svg = String::new();
        let mut placed = self.placed(area);
        // A line from above goes behind the numbers below.
        placed.sort_by(|(_, a, _), (_, b, _)| b.total_cmp(a));
        for (x, up, mark) in placed {
            let _ = write!(
                svg,
                r#"<g class="mark"><title>{}</title><line x1="{x:.1}" x2="{x:.1}" y1="{:.1}" y2="{:.1}"/><circle cx="{x:.1}" cy="{:.1}" r="8"/><text x="{x:.1}" y="{:.1}" text-anchor="middle">{}</text></g>"#,
                escaped(&mark.text),
                area.top - up - 4.0,
                area.bottom,
                area.top - up - 12.0,
                area.top - up - 8.5,
                mark.number,
            );
        }
        svg
    }
}

/// Each series as (when, from, to): areas stand on those before them.
fn stacked(series: &[Series]) -> Vec<Vec<(Span, f64, f64)>> {
    let mut below: Vec<f64> = Vec::new();
    let mut all = Vec::new();
    for one in series {
        let mut stack = Vec::new();
        for (place, (at, value)) in one.values.iter().enumerate() {
            if one.shape == Shape::Area {
                if below.len() <= place {
                    below.push(0.0);
                }
                let low = below[place];
                below[place] += value;
                stack.push((*at, low, below[place]));
            } else {
                stack.push((*at, 0.0, *value));
            }
        }
        all.push(stack);
    }
    all
}

/// From one level to the next, and the highest: 1, 2 or 5 times a power of ten.
fn levels(most: f64) -> (f64, f64) {
    let most = if most > 0.0 { most } else { 1.0 };
    let rough = most / LEVELS_MAX;
    let power = 10.0_f64.powf(rough.log10().floor());
    let step = [1.0, 2.0, 5.0, 10.0].into_iter().map(|times| times * power).find(|step| *step >= rough);
    let step = step.unwrap_or(rough);
    (step, (most / step).ceil() * step)
}

/// From one tick to the next in milliseconds, where so much time is shown.
fn time_step(shown: Span, ticks: u64) -> u64 {
    STEPS.into_iter().find(|step| shown.0 / step <= ticks).unwrap_or(shown.0.max(1))
}

fn legend(series: &[Series]) -> String {
    let one = |one: &Series| {
        let shape = match one.shape {
            Shape::Area => r#"<rect class="area COLOUR" width="18" height="10" y="1"/>"#,
            Shape::Line => r#"<path class="line COLOUR" d="M0,6H18"/>"#,
            Shape::Bound => r#"<path class="line bound COLOUR" d="M0,6H18"/>"#,
        };
        let shape = shape.replace("COLOUR", &one.colour);
        format!(r#"<li><svg viewBox="0 0 18 12" aria-hidden="true">{shape}</svg>{}</li>"#, escaped(&one.name))
    };
    format!(r#"<ul class="legend">{}</ul>"#, series.iter().map(one).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::{Frame, LEFT, MARK, Mark, Paper, Series, Shape, Span, escaped, levels, time_step};

    #[test]
    fn axes_have_round_numbers() {
        for (most, step, top) in
            [(8.0, 2.0, 8.0), (80.0, 20.0, 80.0), (0.0, 0.2, 1.0), (13.0, 5.0, 15.0), (100.0, 20.0, 100.0)]
        {
            let found = levels(most);
            assert!((found.0 - step).abs() < 1e-9 && (found.1 - top).abs() < 1e-9, "{most}: {found:?}");
        }
        let steps = [(30 * 60_000, 12), (30 * 60_000, 5), (45_000, 12), (48 * 3_600_000, 12)];
        assert_eq!(steps.map(|(ms, ticks)| time_step(Span(ms), ticks)), [300_000, 600_000, 5_000, 21_600_000]);
    }

    /// As in `scale-out.yaml`: something each half minute, of half an hour.
    #[test]
    fn numbers_of_marks_do_not_overlap() {
        for apart in [600_u64, 60, 30, 16] {
            let mark = |(step, number)| Mark { at: Span(step * apart * 1_000), number, text: String::new() };
            let frame = Frame::new(Span(0), Span(1_800_000), (0..30).zip(1..).map(mark).collect());
            for left in [LEFT, Paper::Wide.names().0] {
                let area = frame.area(left, 100.0);
                let placed = frame.placed(&area);
                for (at, (x, up, _)) in placed.iter().enumerate() {
                    assert!(*up + MARK <= area.top, "{apart}: one stands above the plot");
                    let meets = |(a, b, _): &&(f64, f64, &Mark)| (x - a).abs() < MARK && (up - b).abs() < MARK;
                    assert_eq!(placed.iter().skip(at + 1).find(meets).map(|found| found.2.number), None, "{apart}");
                }
            }
        }
    }

    #[test]
    fn a_plot_begins_with_what_holds_then_and_ends_with_its_time() {
        let values = [(0, 1.0), (10, 2.0), (20, 3.0), (30, 4.0)].map(|(at, value)| (Span(at), value)).to_vec();
        let series = Series { name: String::new(), shape: Shape::Line, colour: String::new(), values };
        let within = |from, until| Frame::new(Span(from), Span(until), Vec::new()).within(&series).values;
        assert_eq!(within(15, 25), [(Span(15), 2.0), (Span(20), 3.0)]);
        assert_eq!(within(0, 30), series.values);
    }

    #[test]
    fn text_is_no_markup() {
        assert_eq!(escaped(r#"<a b="c">&"#), "&lt;a b=&quot;c&quot;&gt;&amp;");
    }
}
