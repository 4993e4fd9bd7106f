//! The progress of a deployment. It is printed as plain lines, because the application's logs share the terminal.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use drydock_client::output::Screen;

const REPORT_EVERY: Duration = Duration::from_secs(10);
/// Further resources in progress are only counted.
const NAMES_MAX: usize = 3;

pub(super) struct Progress {
    screen: Screen,
    /// What happens before the first resource is changed.
    activity: &'static str,
    start: Instant,
    last_report: Instant,
    pending: BTreeSet<String>,
    finished: BTreeSet<String>,
}

impl Progress {
    pub(super) fn new(screen: Screen, activity: &'static str) -> Self {
        let start = Instant::now();
        Self { screen, activity, start, last_report: start, pending: BTreeSet::new(), finished: BTreeSet::new() }
    }

    pub(super) fn begin(&mut self, resource: &str) {
        // A replacement is a deletion and then a creation.
        self.finished.remove(resource);
        self.pending.insert(resource.to_owned());
    }

    pub(super) fn finish(&mut self, resource: &str) {
        self.pending.remove(resource);
        self.finished.insert(resource.to_owned());
    }

    pub(super) fn report_if_due(&mut self) {
        if self.last_report.elapsed() >= REPORT_EVERY {
            self.last_report = Instant::now();
            self.screen.note(&format!("  {} s: {}", self.start.elapsed().as_secs(), self.summary()));
        }
    }

    fn summary(&self) -> String {
        if self.pending.is_empty() {
            return match self.finished.len() {
                0 => format!("still {}", self.activity),
                count => format!("{count} done"),
            };
        }
        let names: Vec<&str> = self.pending.iter().take(NAMES_MAX).map(String::as_str).collect();
        let rest = match self.pending.len() - names.len() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        format!("{} done, waiting for {}{rest}", self.finished.len(), names.join(", "))
    }

    /// Prints the last line of an operation that has succeeded.
    pub(super) fn conclude(&self) {
        let seconds = self.start.elapsed().as_secs();
        self.screen.note(&match self.finished.len() {
            0 => "  No resource has changed.".to_owned(),
            1 => format!("  Changed 1 resource in {seconds} s."),
            count => format!("  Changed {count} resources in {seconds} s."),
        });
    }
}
