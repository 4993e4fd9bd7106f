//! What a command prints: tables for people, ECS's own shapes as JSON or YAML for programs. Touches stdout and stderr;
//! nothing else in this crate does.

pub mod help;
pub mod junit;
pub mod live;
pub mod reminder;
pub mod secrets;
pub mod table;
pub mod terminal;
pub mod words;

use std::io::{IsTerminal, Write as _};

use drydock_explain::fit::{all_wrapped, is_command, wrapped};
use drydock_proto::json::{TimeFormat, with_times};
use serde::Serialize;
pub use table::{Room, Table};

use crate::failure::Failure;

/// The form of a command's answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, clap::ValueEnum)]
pub enum Format {
    /// Aligned columns for people. The columns may change between versions.
    #[default]
    Table,
    /// ECS's response as JSON with ISO 8601 times, as the AWS CLI prints it.
    Json,
    /// The same response as YAML.
    Yaml,
}

/// Where a command prints.
#[derive(Debug, Clone, Copy)]
pub struct Screen {
    /// What was asked for.
    pub format: Format,
    /// Colour on stdout.
    colour: bool,
    /// Moving progress on stderr.
    live: bool,
    /// What there is for tables and sentences.
    room: Room,
}

impl Screen {
    /// The screen of this process: colour and progress only on a terminal, no colour with `NO_COLOR` or `TERM=dumb`.
    #[must_use]
    pub fn of_process(format: Format) -> Self {
        let (out, errors) = (std::io::stdout(), std::io::stderr());
        Self {
            format,
            colour: has_colour(&out),
            live: errors.is_terminal() && !is_dumb(),
            room: if out.is_terminal() { Room::Columns(terminal::shown(&out).0) } else { Room::Piped },
        }
    }

    /// The same screen, on which all columns are shown where `wide`.
    #[must_use]
    pub fn wide(self, wide: bool) -> Self {
        Self { room: if wide { Room::Wide } else { self.room }, ..self }
    }

    /// Whether people read the output: what programs read stays as it is from release to release.
    #[must_use]
    pub fn is_for_people(&self) -> bool {
        self.format == Format::Table && self.room != Room::Piped
    }

    /// Whether stdout has colour.
    #[must_use]
    pub const fn has_colour(&self) -> bool {
        self.colour
    }

    /// What there is for tables and sentences.
    #[must_use]
    pub const fn room(&self) -> Room {
        self.room
    }

    /// Prints an answer: `message` in ECS's shape, or for people what `table` makes of it.
    ///
    /// # Errors
    /// The output is closed.
    pub fn answer<T: Serialize>(&self, message: &T, table: impl FnOnce() -> Table) -> Result<(), Failure> {
        match self.format {
            Format::Table => self.table(&table()),
            _ => self.document(message),
        }
    }

    /// Prints an answer: `message` in ECS's shape, or for people a sentence.
    ///
    /// # Errors
    /// The output is closed.
    pub fn answer_line<T: Serialize>(&self, message: &T, line: impl FnOnce() -> String) -> Result<(), Failure> {
        match self.format {
            Format::Table => self.text(&format!("{}\n", line())),
            _ => self.document(message),
        }
    }

    /// Prints a message in ECS's shape; as YAML where tables were asked for.
    ///
    /// # Errors
    /// The output is closed.
    pub fn document<T: Serialize>(&self, message: &T) -> Result<(), Failure> {
        print(&document(message, self.format)?)
    }

    /// Prints one message of a stream on a line of its own (JSON), as a document (YAML), or `line` for people.
    ///
    /// # Errors
    /// The output is closed.
    pub fn item<T: Serialize>(&self, message: &T, line: impl FnOnce() -> String) -> Result<(), Failure> {
        let wrong = |error: serde_json::Error| Failure::Other(format!("can't write JSON: {error}"));
        match self.format {
            Format::Table => print(&format!("{}\n", line())),
            Format::Json => {
                let text = with_times(TimeFormat::Iso8601, || serde_json::to_string(message)).map_err(wrong)?;
                print(&format!("{text}\n"))
            }
            Format::Yaml => print(&format!("---\n{}", document(message, Format::Yaml)?)),
        }
    }

    /// Prints a table.
    ///
    /// # Errors
    /// The output is closed.
    pub fn table(&self, table: &Table) -> Result<(), Failure> {
        print(&table.clone().with_cells(secrets::shown).fitted(self.room).render(self.colour))
    }

    /// Prints a table that has rows.
    ///
    /// # Errors
    /// The output is closed.
    pub fn rows(&self, table: &Table) -> Result<(), Failure> {
        if table.is_empty() { Ok(()) } else { self.table(table) }
    }

    /// Prints a line for people; nothing where a program reads.
    ///
    /// # Errors
    /// The output is closed.
    pub fn line(&self, text: &str) -> Result<(), Failure> {
        if self.format == Format::Table { self.text(&(secrets::shown(text) + "\n")) } else { Ok(()) }
    }

    /// Prints sentences, on a terminal broken between words.
    ///
    /// # Errors
    /// The output is closed.
    pub fn text(&self, text: &str) -> Result<(), Failure> {
        match self.room {
            Room::Columns(columns) => print(&all_wrapped(text, columns)),
            Room::Piped | Room::Wide => print(text),
        }
    }

    /// Prints a line on stderr, on a terminal broken between words.
    pub fn note(&self, text: &str) {
        let errors = std::io::stderr();
        let text = secrets::shown(text) + "\n";
        let text = if errors.is_terminal() { all_wrapped(&text, terminal::shown(&errors).0) } else { text };
        // Where stderr is gone there is nobody to tell.
        let _ = errors.lock().write_all(text.as_bytes());
    }

    /// Prints what people should know beside an answer: below it, or on stderr where a program may read the answer.
    ///
    /// # Errors
    /// The output is closed.
    pub fn aside(&self, text: &str) -> Result<(), Failure> {
        if self.is_for_people() {
            return self.line(text);
        }
        self.note(text);
        Ok(())
    }

    /// Whether progress can be shown moving.
    #[must_use]
    pub fn is_live(&self) -> bool {
        self.live
    }

    /// Progress on stderr, as far as it is wanted and can be shown.
    #[must_use]
    pub fn progress(&self, wanted: live::Progress) -> live::Live {
        live::Live::new(wanted, self.live)
    }
}

/// Whether the terminal can't move its cursor, nor show colour.
fn is_dumb() -> bool {
    std::env::var_os("TERM").is_some_and(|term| term == "dumb")
}

/// Whether a stream has colour: on a terminal that can, where nobody refuses it.
fn has_colour(stream: &impl IsTerminal) -> bool {
    let refused = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    stream.is_terminal() && !refused && !is_dumb()
}

/// `   17 |     dependsOn: …`: a line of a file, or the mark below it, which stands where it stands.
fn is_of_file(line: &str) -> bool {
    line.trim_start_matches(|letter: char| letter == ' ' || letter.is_ascii_digit()).starts_with('|')
}

/// Says on stderr what went wrong: on a terminal in colour, and broken between words.
pub fn complain(text: &str) {
    let errors = std::io::stderr();
    let columns = if errors.is_terminal() { terminal::shown(&errors).0 } else { usize::MAX };
    let stays = |line: &str| is_of_file(line) || is_command(line);
    let in_room = |line: &str| if stays(line) { line.to_owned() } else { wrapped(line, columns).join("\n") };
    let text: String = secrets::shown(text).lines().map(|line| in_room(line) + "\n").collect();
    let text = match text.strip_prefix("error:").filter(|_| has_colour(&errors)) {
        Some(rest) => format!("\x1b[1;31merror:\x1b[0m{rest}"),
        None => text,
    };
    // Where stderr is gone, the exit code still tells.
    let _ = errors.lock().write_all(text.as_bytes());
}

/// A message as JSON or YAML, with its line end.
///
/// # Errors
/// A value that the format can't hold.
pub fn document<T: Serialize>(message: &T, format: Format) -> Result<String, Failure> {
    with_times(TimeFormat::Iso8601, || match format {
        Format::Json => {
            let text = serde_json::to_string_pretty(message);
            text.map(|text| text + "\n").map_err(|error| Failure::Other(format!("can't write JSON: {error}")))
        }
        _ => serde_saphyr::to_string(message).map_err(|error| Failure::Other(format!("can't write YAML: {error}"))),
    })
}

/// Writes to stdout at once.
///
/// # Errors
/// The output is closed.
pub fn print(text: &str) -> Result<(), Failure> {
    write(text.as_bytes())
}

/// The same with bytes that are no text.
///
/// # Errors
/// The output is closed.
pub fn write(bytes: &[u8]) -> Result<(), Failure> {
    let mut out = std::io::stdout().lock();
    match out.write_all(bytes).and_then(|()| out.flush()) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Err(Failure::OutputClosed),
        Err(source) => Err(Failure::System { doing: "can't write to stdout".to_owned(), source }),
    }
}

/// Writes to stderr, without breaking lines.
///
/// # Errors
/// stderr is closed.
pub fn print_to_stderr(text: &str) -> Result<(), Failure> {
    std::io::stderr().write_all(text.as_bytes()).map_err(|_| Failure::OutputClosed)
}
