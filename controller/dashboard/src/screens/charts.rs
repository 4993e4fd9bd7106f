//! Small charts of recent metrics, with deployments and scaling marked on the time axis.

use drydock_explain::short::duration;
use drydock_state::Millis;
use drydock_state::query::timestamp;
use maud::{Html, Output, ToHtml, html};

use crate::address::Address;
use crate::parts::{ago, time_of_day, when};

/// The size of a drawing, which is stretched to the room that it has.
const WIDTH: u64 = 600;
const HEIGHT: f64 = 100.0;
const MINUTE_MS: Millis = 60_000;
const DAY_MS: Millis = 1_440 * MINUTE_MS;
/// The ranges that a page offers, in minutes.
const RANGES: [(u64, &str); 6] =
    [(3, "3 min"), (15, "15 min"), (60, "1 h"), (360, "6 h"), (1_440, "1 d"), (10_080, "7 d")];

/// One metric.
#[derive(Debug, Clone, Default)]
pub struct Chart {
    /// Such as `CPU`.
    pub title: &'static str,
    /// The text after a value.
    pub unit: &'static str,
    /// One value for each period, from the oldest.
    pub values: Vec<Option<f64>>,
    /// The present value, which doesn't depend on the range.
    pub latest: Option<f64>,
}

/// Something that happened to a service.
#[derive(Debug, Clone)]
pub struct Mark {
    /// Its time.
    pub at: Millis,
    /// A deployment, or else a scaling activity.
    pub is_deployment: bool,
    /// Its description.
    pub text: String,
}

/// Charts with a common time axis.
#[derive(Debug, Clone, Default)]
pub struct Charts {
    /// The start of the first period.
    pub from: Millis,
    /// The end of the last period.
    pub until: Millis,
    /// The charts.
    pub charts: Vec<Chart>,
    /// The marks since `from`.
    pub marks: Vec<Mark>,
}

/// A value with at least two significant digits, down to a hundredth.
pub(crate) fn figure(value: f64, unit: &str) -> String {
    let places = if value.fract() == 0.0 { 0 } else { usize::from(value < 10.0) + usize::from(value < 1.0) };
    format!("{value:.places$}{unit}")
}

impl Chart {
    /// The paths of the line and of the area below it. Missing values leave a gap.
    fn paths(&self, top: f64) -> (String, String) {
        let last = (self.values.len() as u64).saturating_sub(1).max(1);
        let points: Vec<_> = (0..).map(|at| at * WIDTH / last).zip(&self.values).collect();
        let (mut line, mut area) = (String::new(), String::new());
        for run in points.split(|(_, value)| value.is_none()).filter(|run| !run.is_empty()) {
            let point = |(x, value): &(u64, &Option<f64>)| {
                format!("{x} {:.0}", HEIGHT - value.unwrap_or_default() / top * HEIGHT)
            };
            let path = run.iter().map(point).collect::<Vec<_>>().join(" ");
            line.push_str(&format!("M{path}h0"));
            area.push_str(&format!("M{path}V{HEIGHT}H{}z", run[0].0));
        }
        (line, area)
    }
}

impl Charts {
    /// The links that change the range of a page's charts.
    pub(crate) fn ranges(&self, address: &Address) -> Html {
        let span = self.until - self.from;
        let points = self.charts.first().map_or(0, |chart| chart.values.len() as u64);
        html! {
            nav #ranges .tabs aria-label="Range of the charts" {
                @if let Some(period) = span.checked_div(points) { span .soft { "Averages over " (duration(period)) } }
                @for (minutes, label) in RANGES {
                    @let page = Address { minutes: Some(minutes), ..address.clone() };
                    a href=(page.href()) aria-current=[(minutes * MINUTE_MS == span).then_some("true")] { (label) }
                }
            }
        }
    }

    /// The labels at both ends of the time axis.
    fn axis(&self) -> [String; 2] {
        if self.until - self.from >= DAY_MS {
            return [ago(Some(&timestamp(self.from)), Some(&timestamp(self.until))), "now".to_owned()];
        }
        [self.from, self.until].map(|at| format!("{:.5}", time_of_day(&timestamp(at))))
    }

    fn describe(&self, mark: &Mark) -> String {
        format!("{} {}", when(Some(&timestamp(mark.at)), Some(&timestamp(self.until))), mark.text)
    }

    fn chart(&self, chart: &Chart) -> Html {
        let peak = chart.values.iter().flatten().copied().reduce(f64::max);
        let latest = chart.latest.map(|value| figure(value, chart.unit));
        // A few percent must not look like a full task.
        let (line, area) =
            chart.paths(peak.unwrap_or_default().max(if chart.unit == " %" { 20.0 } else { 1.0 }) * 1.15);
        let peak = peak.map(|peak| format!("peak {}", figure(peak, chart.unit))).unwrap_or_default();
        let [from, until] = self.axis();
        html! {
            figure .chart aria-label=(chart.title) {
                figcaption { (chart.title) " " @if let Some(latest) = latest { b { (latest) } } @else { span { "no data" } } }
                svg viewBox={ "0 0 " (WIDTH) " " (HEIGHT) } preserveAspectRatio="none" aria-hidden="true" {
                    path .area d=(area) {}
                    path .line d=(line) {}
                    @for mark in &self.marks {
                        @let x = (mark.at.saturating_sub(self.from) * WIDTH / (self.until - self.from).max(1)).min(WIDTH);
                        path .mark .scaled[!mark.is_deployment] d={ "M" (x) " 0V" (HEIGHT) } { title { (self.describe(mark)) } }
                    }
                }
                div .axis { span { (from) } " " span { (peak) } " " span { (until) } }
            }
        }
    }
}

impl ToHtml for Charts {
    fn append_html_to(&self, output: &mut Output) {
        output.push(html! {
            @if !self.charts.is_empty() { div .charts { @for chart in &self.charts { (self.chart(chart)) } } }
            @if !self.marks.is_empty() {
                ul .legend aria-label="Latest marks on the charts" { @for mark in &self.marks[self.marks.len().saturating_sub(4)..] {
                    li { i .mark .scaled[!mark.is_deployment] {} (self.describe(mark)) }
                } }
            }
        });
    }
}
