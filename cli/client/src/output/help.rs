//! What clap says, `--help` above all, in lines that a terminal doesn't break: clap breaks none itself. Touches stdout and stderr.

use std::io::{IsTerminal, Write};
use std::os::fd::AsFd;

use super::{has_colour, terminal};

/// Ends the process with what clap says.
pub fn exit(error: &clap::Error) -> ! {
    if error.use_stderr() {
        say(error, &mut std::io::stderr())
    } else {
        say(error, &mut std::io::stdout())
    }
    std::process::exit(error.exit_code())
}

fn say(error: &clap::Error, to: &mut (impl Write + IsTerminal + AsFd)) {
    let text = error.render();
    let text = if has_colour(to) { text.ansi().to_string() } else { text.to_string() };
    let text = if to.is_terminal() { in_room(&text, terminal::shown(&*to).0) } else { text };
    // Where nobody reads, the exit code still tells.
    let _ = to.write_all(text.as_bytes()).and_then(|()| to.flush());
}

/// Lines of at most so many columns, whose text goes on below where it began.
fn in_room(text: &str, columns: usize) -> String {
    text.lines().map(|line| broken(line, columns) + "\n").collect()
}

fn broken(line: &str, columns: usize) -> String {
    if width(line) <= columns {
        return line.to_owned();
    }
    let indent = indent(line, columns);
    let (mut out, mut at) = (String::new(), 0);
    for (place, word) in line.split(' ').enumerate() {
        let wide = width(word);
        if at > indent && at + 1 + wide > columns {
            out.push_str(&format!("\n{:indent$}", ""));
            at = indent;
        } else if place > 0 {
            out.push(' ');
            at += 1;
        }
        out.push_str(word);
        at += wide;
    }
    out
}

/// Where the text of a line begins: behind an option and its spaces, where it has one.
fn indent(line: &str, columns: usize) -> usize {
    let before = line.len() - line.trim_start().len();
    let option = line[before..].rfind("  ").map(|at| width(&line[..before + at + 2]));
    option.filter(|at| *at <= columns / 2).unwrap_or(before)
}

/// Columns that a text takes: sequences that colour it take none.
fn width(text: &str) -> usize {
    let mut parts = text.split('\x1b');
    let plain = parts.next().unwrap_or_default().chars().count();
    plain + parts.map(|part| part.split_once('m').map_or(0, |(_, rest)| rest.chars().count())).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::in_room;

    #[test]
    fn text_goes_on_below_where_it_began() {
        let text = "\
Options:
  -f, --file <FILE>
          CreateService's input as a file (JSON or YAML), and more
  \x1b[1m--wide\x1b[0m  Shows all columns of a table, however wide the terminal is
No option here, but a sentence that is too long.
";
        let plain = in_room(text, 40).replace("\x1b[1m", "").replace("\x1b[0m", "");
        expect![[r#"
            Options:
              -f, --file <FILE>
                      CreateService's input as a
                      file (JSON or YAML), and more
              --wide  Shows all columns of a table,
                      however wide the terminal is
            No option here, but a sentence that is
            too long.
        "#]]
        .assert_eq(&plain);
    }
}
