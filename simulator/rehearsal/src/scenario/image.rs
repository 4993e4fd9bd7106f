//! What a scenario says of images, and the same as knobs of simulated containers.

use drydock_engine::simulated::knobs::StageRow;
use serde::{Deserialize, Serialize};

use crate::units::{Span, SpanRange, Times, span_as_written};

/// What containers of an image do. What isn't said is as in docs/guides/simulator.md.
#[derive(Debug, Clone, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Image {
    /// An image, in which `*` stands for anything.
    pub image: String,
    /// Only in task definitions of this family.
    pub family: Option<String>,
    /// Only containers of this name.
    pub container: Option<String>,
    /// A pull takes so long, on a machine that hasn't the image and pulls no other.
    pub pull: Option<Times>,
    /// It can't be pulled, with this text.
    pub pull_error: Option<String>,
    /// Its digest isn't known before a task runs, so a deployment launches its other tasks only when the first is RUNNING.
    #[serde(default)]
    pub late_digest: bool,
    /// A start takes so long, on a machine that starts nothing else.
    pub start: Option<Times>,
    /// It can't be started, with this text.
    pub start_error: Option<String>,
    /// It exits by itself after.
    pub exits_after: Option<SpanRange>,
    /// … with this code.
    pub exit_code: Option<u8>,
    /// It is killed for want of memory after.
    pub out_of_memory_after: Option<SpanRange>,
    /// Its health check says HEALTHY after.
    pub healthy_after: Option<Times>,
    /// It answers after; its checks see that at their next turn. Beside `healthy_after`, only target groups' checks use it.
    pub ready_after: Option<Times>,
    /// The time within which every observed task was ready. It isn't simulated, but tuned settings leave room for it.
    #[serde(serialize_with = "span_as_written")]
    pub ready_within: Option<Span>,
    /// Its health check says UNHEALTHY after.
    pub unhealthy_after: Option<SpanRange>,
    /// It takes so long to exit after SIGTERM.
    pub stop: Option<Times>,
    /// It answers so many percent of its requests with an error.
    pub errors: Option<u8>,
}

impl Image {
    /// As the simulated runtime takes it.
    #[must_use]
    pub fn stage(&self) -> StageRow {
        let times = [
            ("pull-ms", self.pull.as_ref().map(Times::knob)),
            ("start-ms", self.start.as_ref().map(Times::knob)),
            ("run-for-ms", self.exits_after.map(SpanRange::knob)),
            ("kill-after-ms", self.out_of_memory_after.map(SpanRange::knob)),
            ("healthy-after-ms", self.healthy_after.as_ref().map(Times::knob)),
            ("ready-after-ms", self.ready_after.as_ref().map(Times::knob)),
            ("unhealthy-after-ms", self.unhealthy_after.map(SpanRange::knob)),
            ("stop-ms", self.stop.as_ref().map(Times::knob)),
        ];
        let texts = [
            ("pull-error", self.pull_error.clone()),
            ("digest", self.late_digest.then(String::new)),
            ("start-error", self.start_error.clone()),
            ("exit-code", self.exit_code.map(|code| code.to_string())),
        ];
        let set = times.into_iter().chain(texts).filter_map(|(knob, value)| Some((knob.to_owned(), value?))).collect();
        StageRow { image: self.image.clone(), set, family: self.family.clone(), container: self.container.clone() }
    }
}
