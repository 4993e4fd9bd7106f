//! Progress on stderr: a few lines that are redrawn in place on a terminal, or a line a change where that is wanted in a
//! log, or nothing.

use std::io::Write as _;

use drydock_explain::fit::wrapped;

use super::reminder::Reminder;
use super::{secrets, terminal};

/// Progress as asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, clap::ValueEnum)]
pub enum Progress {
    /// Redraws the progress on a terminal. Elsewhere, prints a line every 10 s, and each cause of a delay once.
    #[default]
    Auto,
    /// Prints one line per change.
    Plain,
    /// Prints no progress.
    None,
}

/// Progress as shown.
#[derive(Debug)]
pub struct Live {
    mode: Mode,
    /// The lines that stand below the cursor's start.
    block: Vec<String>,
    reminder: Option<Reminder>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mode {
    Off,
    OnlyReminders,
    Plain,
    Moving { width: usize, height: usize },
}

impl Live {
    /// Progress as `wanted`, given whether stderr is a terminal.
    #[must_use]
    pub fn new(wanted: Progress, terminal: bool) -> Self {
        let mode = match wanted {
            Progress::None => Mode::Off,
            Progress::Plain => Mode::Plain,
            Progress::Auto if terminal => {
                let (width, height) = terminal::shown(std::io::stderr());
                Mode::Moving { width, height }
            }
            Progress::Auto => Mode::OnlyReminders,
        };
        Self { mode, block: Vec::new(), reminder: None }
    }

    /// Sets the subject of a [`Reminder`], unless progress is unwanted or redrawn in place.
    pub fn remind_of(&mut self, subject: String) {
        match (&self.reminder, self.mode) {
            (Some(reminder), _) => reminder.update(subject),
            (None, Mode::OnlyReminders | Mode::Plain) => self.reminder = Some(Reminder::start(subject)),
            (None, Mode::Off | Mode::Moving { .. }) => {}
        }
    }

    /// Characters of a line, where the block is redrawn in place; `None` elsewhere.
    #[must_use]
    pub const fn room(&self) -> Option<usize> {
        match self.mode {
            // The last column is left free: some terminals begin a new line once it is written.
            Mode::Moving { width, .. } => Some(width.saturating_sub(1)),
            Mode::Off | Mode::OnlyReminders | Mode::Plain => None,
        }
    }

    /// Prints `lasting` lines for good, and `block` below them in place of the last block. On a terminal lines are broken between
    /// words, and of a block that is higher than it the end is left out.
    pub fn show(&mut self, lasting: &[String], mut block: Vec<String>) {
        block = self.fitted(&block);
        if lasting.is_empty() && block == self.block {
            return;
        }
        self.write(&self.drawn(&self.broken(lasting), &block));
        self.block = block;
    }

    /// Lines are masked, and on a terminal broken between words.
    fn broken(&self, lines: &[String]) -> Vec<String> {
        let lines = lines.iter().map(|line| secrets::shown(line));
        let Some(room) = self.room() else { return lines.collect() };
        lines.flat_map(|line| wrapped(&line, room)).collect()
    }

    fn fitted(&self, block: &[String]) -> Vec<String> {
        let Mode::Moving { height, .. } = self.mode else { return self.broken(block) };
        self.broken(block).into_iter().take(height.saturating_sub(1).max(1)).collect()
    }

    /// Takes the block away; what was printed for good stays.
    pub fn clear(&mut self) {
        if matches!(self.mode, Mode::Moving { .. }) {
            self.show(&[], Vec::new());
        }
    }

    /// Takes the block away for as long as something else prints.
    pub fn lift(&mut self) {
        if matches!(self.mode, Mode::Moving { .. }) && !self.block.is_empty() {
            self.write(&format!("\x1b[{}A\r\x1b[J", self.block.len()));
        }
    }

    /// Draws the block again after [`Live::lift`].
    pub fn put_back(&mut self) {
        if matches!(self.mode, Mode::Moving { .. }) && !self.block.is_empty() {
            let block = std::mem::take(&mut self.block);
            self.show(&[], block);
        }
    }

    fn write(&self, text: &str) {
        let mut out = std::io::stderr().lock();
        // Where stderr is gone there is nobody to show progress to: errors of writing are no errors of the command.
        let _ = out.write_all(text.as_bytes()).and_then(|()| out.flush());
    }

    fn drawn(&self, lasting: &[String], block: &[String]) -> String {
        let mut out = String::new();
        match self.mode {
            Mode::Off | Mode::OnlyReminders => {}
            Mode::Plain => {
                let changed = block.iter().filter(|line| !self.block.contains(line));
                lasting.iter().chain(changed).for_each(|line| out.push_str(&format!("{line}\n")));
            }
            Mode::Moving { .. } => {
                if !self.block.is_empty() {
                    out.push_str(&format!("\x1b[{}A", self.block.len()));
                }
                out.push_str("\r\x1b[J");
                lasting.iter().for_each(|line| out.push_str(&format!("{line}\n")));
                block.iter().for_each(|line| out.push_str(&format!("{line}\n")));
            }
        }
        out
    }
}

#[cfg(test)]
mod tests {
    use super::{Live, Mode};

    fn live(mode: Mode, block: &[&str]) -> Live {
        Live { mode, block: block.iter().map(|line| (*line).to_owned()).collect(), reminder: None }
    }

    #[test]
    fn a_terminal_gets_the_block_redrawn_and_a_log_gets_what_changed() {
        let lasting = ["event".to_owned()];
        let block = ["one".to_owned(), "two and more".to_owned()];
        let drawn = |mode, before: &[&str]| live(mode, before).drawn(&lasting, &block);
        assert_eq!(drawn(Mode::Off, &["one"]), "");
        assert_eq!(drawn(Mode::Plain, &["one"]), "event\ntwo and more\n");
        let moving = Mode::Moving { width: 9, height: 4 };
        assert_eq!(drawn(moving, &["a", "b", "c"]), "\x1b[3A\r\x1b[Jevent\none\ntwo and more\n");
        assert_eq!(drawn(moving, &[]), "\r\x1b[Jevent\none\ntwo and more\n");
        // A line that the terminal breaks would be two to it and one to us, and what is above its first row can't be redrawn.
        assert_eq!(live(moving, &[]).fitted(&block), ["one", "two and", "  more"]);
        assert_eq!(live(Mode::Moving { width: 9, height: 3 }, &[]).fitted(&block), ["one", "two and"]);
        assert_eq!(live(Mode::Plain, &[]).fitted(&block), block);
    }
}
