//! `ClockDrift` of a task's metadata (rule 2.5): how far the machine's clock may be from the time that chrony
//! follows. Asks chrony's own `chronyc`, as AWS's machines keep their time by chrony; changes nothing of the clock.

use std::process::Stdio;
use std::time::Duration;

use drydock_engine::Millis;
use drydock_programs::Purpose;
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::render::seconds;

/// chronyc answers at once, or says that there is no chronyd.
const ANSWER_MAX: Duration = Duration::from_secs(2);
/// An answer is good for so long: chrony looks at its sources no more often.
const FRESH_FOR: Duration = Duration::from_secs(16);
/// Fields of a line of `chronyc -c tracking`, which its manual names in this order.
const FIELDS: usize = 14;

/// What chrony said last, and when.
#[derive(Debug, Default)]
pub(super) struct Drift(Mutex<Option<(Instant, Value)>>);

impl Drift {
    /// As metadata tell it. A machine without chrony isn't synchronized, as far as anybody can tell.
    pub(super) async fn look(&self) -> Value {
        let mut last = self.0.lock().await;
        match &*last {
            Some((at, value)) if at.elapsed() < FRESH_FOR => value.clone(),
            _ => {
                let value = render(&tracking().await.unwrap_or_default());
                *last = Some((Instant::now(), value.clone()));
                value
            }
        }
    }
}

/// `None` where there is no chronyc, or no answer.
async fn tracking() -> Option<String> {
    let mut command = drydock_programs::async_command("chronyc", Purpose::System);
    command.args(["-c", "tracking"]).stdin(Stdio::null()).kill_on_drop(true);
    let output = tokio::time::timeout(ANSWER_MAX, command.output()).await.ok()?.ok()?;
    String::from_utf8(output.stdout).ok()
}

/// The error is the most that it can be: what is known of it, beside half of the way to the reference clock and all that was
/// unsure on it.
fn render(line: &str) -> Value {
    let fields: Vec<&str> = line.trim().split(',').collect();
    let number = |at: usize| fields.get(at).and_then(|field| field.parse::<f64>().ok());
    let synchronized = fields.len() == FIELDS && fields.last() != Some(&"Not synchronised");
    let seen = synchronized.then(|| Some((number(3)?, number(4)?, number(10)?, number(11)?))).flatten();
    let Some((reference, offset, delay, dispersion)) = seen else {
        return json!({ "ClockSynchronizationStatus": "NOT_SYNCHRONIZED" });
    };
    #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a time since 1970, in milliseconds")]
    let reference = (reference * 1_000.0) as Millis;
    json!({
        "ClockErrorBound": (offset.abs() + delay / 2.0 + dispersion) * 1_000.0,
        "ReferenceTimestamp": seconds(reference),
        "ClockSynchronizationStatus": "SYNCHRONIZED",
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::render;

    // rule: 2.5/metadata
    #[test]
    fn the_error_is_all_that_chrony_is_unsure_of() {
        let line = "A9FEA97B,169.254.169.123,4,1631033864.250000000,-0.000250000,0.000001,0.000002,-11.6,0.0,0.02,0.000500000,0.000125000,16.1,Normal\n";
        assert_eq!(
            render(line),
            json!({
                "ClockErrorBound": 0.625,
                "ReferenceTimestamp": "2021-09-07T16:57:44Z",
                "ClockSynchronizationStatus": "SYNCHRONIZED",
            })
        );
        let nobody = json!({ "ClockSynchronizationStatus": "NOT_SYNCHRONIZED" });
        for line in [
            "",
            "506 Cannot talk to daemon",
            "00000000,,0,0.000000000,0.000000000,0.000000000,0.000000000,0.000,0.000,0.000,1.000000000,1.000000000,0.0,Not synchronised",
        ] {
            assert_eq!(render(line), nobody, "{line}");
        }
    }
}
