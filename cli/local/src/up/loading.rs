//! Tells a controller that is loading its data from one that is stuck. A controller serves no request until it has read its snapshot, so
//! until then its work is read from /proc.

use std::collections::BTreeMap;
use std::time::Duration;

/// After this time a start fails even if the controllers are busy, because an endless loop looks like work too.
pub(super) const LOADING_MAX: Duration = Duration::from_secs(30 * 60);
/// The processor time that counts as progress, in hundredths of a second. The timers of a blocked process need less in a minute.
const TICKS_MIN: u64 = 50;
/// The bytes read that count as progress, for a disk so slow that the processor is idle.
const READ_BYTES_MIN: u64 = 256 * 1_024;

/// How far a controller has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// It doesn't respond yet, and its process has done this much work.
    Silent { ticks: u64, read_bytes: u64 },
    /// It responds. Its processor time no longer counts, because responding uses some.
    Serving { applied_index: u64 },
}

impl Stage {
    /// `None` if the process has ended.
    pub(super) fn of_process(id: u32) -> Option<Self> {
        let read = |name: &str| std::fs::read_to_string(format!("/proc/{id}/{name}")).ok();
        Self::parse(&read("stat")?, read("io").as_deref())
    }

    /// Kernels without IO accounting have no file `io`.
    fn parse(stat: &str, io: Option<&str>) -> Option<Self> {
        // The program's name may have spaces. `utime` and `stime` are the 12th and 13th fields after it.
        let times = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(2);
        let ticks = times.map(|field| field.parse::<u64>().ok()).sum::<Option<u64>>()?;
        let read_bytes = io.and_then(|io| io.lines().find_map(|line| line.strip_prefix("rchar: ")?.parse().ok()));
        Some(Self::Silent { ticks, read_bytes: read_bytes.unwrap_or(0) })
    }
}

/// The furthest point of each controller, by its process id.
#[derive(Debug, Default)]
pub(super) struct Progress(BTreeMap<u32, Mark>);

#[derive(Debug, Default)]
struct Mark {
    ticks: u64,
    read_bytes: u64,
    applied_index: Option<u64>,
}

impl Progress {
    /// Returns whether the controller has advanced since this last returned true.
    pub(super) fn observe(&mut self, process: u32, stage: Stage) -> bool {
        let mark = self.0.entry(process).or_default();
        match stage {
            Stage::Silent { ticks, read_bytes }
                if ticks >= mark.ticks + TICKS_MIN || read_bytes >= mark.read_bytes + READ_BYTES_MIN =>
            {
                mark.ticks = ticks;
                mark.read_bytes = read_bytes;
                true
            }
            Stage::Serving { applied_index } if Some(applied_index) > mark.applied_index => {
                mark.applied_index = Some(applied_index);
                true
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_enough_work_or_a_later_entry_is_progress() {
        let silent = |ticks, read_bytes| Stage::Silent { ticks, read_bytes };
        let serving = |applied_index| Stage::Serving { applied_index };
        let mut progress = Progress::default();
        for (process, stage, expected) in [
            (1, silent(49, READ_BYTES_MIN - 1), false),
            (1, silent(50, 1), true),
            (1, silent(99, READ_BYTES_MIN), false),
            (1, silent(99, READ_BYTES_MIN + 1), true),
            (2, silent(50, 0), true),
            (1, serving(0), true),
            (1, silent(100, 0), false),
            (1, serving(0), false),
            (1, serving(1), true),
        ] {
            assert_eq!(progress.observe(process, stage), expected, "{process} {stage:?}");
        }
    }

    #[test]
    fn work_is_the_time_in_user_and_kernel_mode() {
        let stat = "7 (a) b) S 1 7 7 0 -1 4194560 900 0 0 0 120 3 1000 1000 20 0";
        assert_eq!(Stage::parse(stat, Some("rchar: 9\nwchar: 1\n")), Some(Stage::Silent { ticks: 123, read_bytes: 9 }));
        assert_eq!(Stage::parse(stat, None), Some(Stage::Silent { ticks: 123, read_bytes: 0 }));
    }
}
