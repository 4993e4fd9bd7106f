//! Aligned columns, on a terminal as many as there is room for. Pure: cells in, text out.

use drydock_explain::fit;

use super::words::colour_of;

/// What a table may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Room {
    /// Somebody reads it who isn't a person: the columns that there have always been, with all that they hold.
    Piped,
    /// Everything.
    Wide,
    /// So many characters a line.
    Columns(usize),
}

/// A name or a sentence is shortened to so many characters while another column can be left out,
const CELL_GOOD: usize = 22;
/// and to so many once none can.
const CELL_MIN: usize = 10;
/// Characters between columns.
const GAP: usize = 2;

/// Rows under a heading. Columns that hold only numbers are aligned to the right.
#[derive(Debug, Clone, Default)]
pub struct Table {
    heading: Vec<String>,
    rows: Vec<Vec<String>>,
    /// Names of columns that are left out where there is no room, the first first.
    spare: Vec<&'static str>,
    /// Names of columns that people alone are shown.
    added: Vec<&'static str>,
    /// Names of columns that come last where there is no room for all that they hold.
    late: Vec<&'static str>,
}

impl Table {
    /// A table without rows.
    #[must_use]
    pub fn new(heading: &[&str]) -> Self {
        Self { heading: heading.iter().map(|name| (*name).to_owned()).collect(), rows: Vec::new(), ..Self::default() }
    }

    /// The same, with columns that may be left out where there is no room, the first first.
    #[must_use]
    pub fn spare(mut self, columns: &[&'static str]) -> Self {
        self.spare = columns.to_vec();
        self
    }

    /// The same, with columns that aren't shown where a program reads: it may count them.
    #[must_use]
    pub fn added(mut self, columns: &[&'static str]) -> Self {
        self.added = columns.to_vec();
        self
    }

    /// The same, with columns of long names: where there is no room for these they come last, so that a line is cut at its end.
    #[must_use]
    pub fn late(mut self, columns: &[&'static str]) -> Self {
        self.late = columns.to_vec();
        self
    }

    /// Adds a row, one cell a column; an empty cell is shown as `-`.
    pub fn row<const N: usize>(&mut self, cells: [String; N]) {
        let shown = cells.into_iter().map(|cell| if cell.is_empty() { "-".to_owned() } else { cell });
        self.rows.push(shown.collect());
    }

    /// The same table with each cell changed.
    pub(super) fn with_cells(mut self, change: impl Fn(&str) -> String) -> Self {
        self.rows.iter_mut().flatten().for_each(|cell| *cell = change(cell));
        self
    }

    /// Whether it has no rows.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// The same table in so much room: columns are left out, names shortened in their middle, the last column at its end. The first
    /// is what a line is about, and what one types next: it is the last to be shortened.
    #[must_use]
    pub fn fitted(mut self, room: Room) -> Self {
        let (spare, added) = (std::mem::take(&mut self.spare), std::mem::take(&mut self.added));
        let late = std::mem::take(&mut self.late);
        let columns = match room {
            Room::Wide => return self,
            Room::Piped => {
                added.iter().for_each(|name| self.leave_out(name));
                return self;
            }
            Room::Columns(columns) => columns,
        };
        if self.width() <= columns {
            return self;
        }
        let reason = self.heading.last().cloned().unwrap_or_default();
        let silent = (0..self.heading.len()).filter(|at| self.rows.iter().all(|row| row[*at] == "-"));
        let silent: Vec<String> = silent.map(|at| self.heading[at].clone()).collect();
        silent.iter().for_each(|name| self.leave_out(name));
        for name in spare {
            if self.least(CELL_GOOD) <= columns {
                break;
            }
            self.leave_out(name);
        }
        if self.width() > columns {
            late.iter().for_each(|name| self.put_last(name));
            self.shorten(columns, &reason);
        }
        self
    }

    fn put_last(&mut self, name: &str) {
        if let Some(at) = self.heading.iter().position(|heading| heading == name) {
            self.heading[at..].rotate_left(1);
            self.rows.iter_mut().for_each(|row| row[at..].rotate_left(1));
        }
    }

    /// Removes a column.
    pub fn leave_out(&mut self, name: &str) {
        if let Some(at) = self.heading.iter().position(|heading| heading == name) {
            self.heading.remove(at);
            self.rows.iter_mut().for_each(|row| drop(row.remove(at)));
        }
    }

    fn widths(&self) -> Vec<usize> {
        let widest = |at: usize| self.rows.iter().map(move |row| &row[at]).chain([&self.heading[at]]);
        (0..self.heading.len()).map(|at| widest(at).map(|cell| cell.chars().count()).max().unwrap_or(0)).collect()
    }

    fn width(&self) -> usize {
        self.widths().iter().sum::<usize>() + GAP * self.heading.len().saturating_sub(1)
    }

    /// The width with no cell of more than so many characters but in the first column.
    fn least(&self, cell: usize) -> usize {
        let most = |at: usize| if at == 0 { usize::MAX } else { cell.max(self.heading[at].chars().count()) };
        let widths = self.widths().into_iter().enumerate().map(|(at, width)| width.min(most(at)));
        widths.sum::<usize>() + GAP * self.heading.len().saturating_sub(1)
    }

    /// Takes from the widest column until all fit; `reason` is the one that holds sentences.
    fn shorten(&mut self, columns: usize, reason: &str) {
        let mut widths = self.widths();
        let mut over = self.width().saturating_sub(columns);
        while over > 0 {
            let least = |at: usize| CELL_MIN.max(self.heading[at].chars().count());
            let can = widths.iter().enumerate().filter(|(at, width)| **width > least(*at));
            let Some((widest, _)) = can.max_by_key(|(at, width)| (*at > 0, **width)) else { break };
            widths[widest] -= 1;
            over -= 1;
        }
        for (at, room) in widths.into_iter().enumerate() {
            let cells: Vec<&str> = self.rows.iter().map(|row| row[at].as_str()).collect();
            let short = if self.heading[at] == reason {
                cells.iter().map(|cell| fit::end(cell, room)).collect()
            } else {
                fit::apart(&cells, room)
            };
            self.rows.iter_mut().zip(short).for_each(|(row, cell)| row[at] = cell);
        }
    }

    /// The text, each line ended.
    #[must_use]
    pub fn render(&self, colour: bool) -> String {
        let columns: Vec<(usize, bool)> = (0..self.heading.len())
            .map(|column| {
                let cells = self.rows.iter().map(|row| &row[column]);
                let width = cells.clone().chain([&self.heading[column]]).map(|cell| cell.chars().count()).max();
                let number = |cell: &String| cell == "-" || cell.chars().all(|c| c.is_ascii_digit());
                let right = !self.rows.is_empty()
                    && cells.clone().all(number)
                    && cells.clone().any(|cell| cell.starts_with(|c: char| c.is_ascii_digit()));
                (width.unwrap_or(0), right)
            })
            .collect();
        let mut out = line(&self.heading, &columns, |cell| if colour { format!("\x1b[1m{cell}\x1b[0m") } else { cell });
        for row in &self.rows {
            out.push_str(&line(row, &columns, |cell| match colour_of(cell.trim()).filter(|_| colour) {
                Some(code) => format!("\x1b[{code}m{cell}\x1b[0m"),
                None => cell,
            }));
        }
        out
    }
}

fn line(cells: &[String], columns: &[(usize, bool)], paint: impl Fn(String) -> String) -> String {
    let mut out = String::new();
    for (at, (cell, (width, right))) in cells.iter().zip(columns).enumerate() {
        let last = at + 1 == columns.len();
        let padded = match (*right, last) {
            (true, _) => format!("{cell:>width$}"),
            (false, true) => cell.clone(),
            (false, false) => format!("{cell:<width$}"),
        };
        out.push_str(&paint(padded));
        out.push_str(if last { "\n" } else { "  " });
    }
    out
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::{Room, Table};

    fn table() -> Table {
        let mut table = Table::new(&["NAME", "STATUS", "RUNNING", "TASK DEFINITION"]);
        table.row(["web".into(), "ACTIVE".into(), "3".into(), "web:12".into()]);
        table.row(["a-longer-name".into(), "DRAINING".into(), "12".into(), String::new()]);
        table
    }

    #[test]
    fn columns_are_aligned_and_numbers_stand_right() {
        expect![[r"
            NAME           STATUS    RUNNING  TASK DEFINITION
            web            ACTIVE          3  web:12
            a-longer-name  DRAINING       12  -
        "]]
        .assert_eq(&table().render(false));
        expect![[r"
            NAME  STATUS
        "]]
        .assert_eq(&Table::new(&["NAME", "STATUS"]).render(false));
    }

    #[test]
    fn a_narrow_terminal_gets_less_and_a_program_what_it_always_got() {
        let mut table =
            Table::new(&["NAME", "GROUP", "EXIT", "ADDRESS", "REASON"]).spare(&["GROUP"]).added(&["ADDRESS"]);
        let name = "bookshop-production-frontend:12".to_owned();
        let reason = "Essential container in task exited".to_owned();
        table.row([name, "service:bookshop".to_owned(), String::new(), "10.0.0.1".to_owned(), reason]);
        expect![[r#"
            NAME                          ADDRESS   REASON
            bookshop-prod…on-frontend:12  10.0.0.1  Essential…
        "#]]
        .assert_eq(&table.clone().fitted(Room::Columns(50)).render(false));
        let piped = table.clone().fitted(Room::Piped).render(false);
        assert!(!piped.contains("ADDRESS") && piped.contains("GROUP") && piped.contains("exited"), "{piped}");
        assert!(table.fitted(Room::Wide).render(false).contains("10.0.0.1"));
    }

    #[test]
    fn colour_changes_no_alignment() {
        let plain = |text: &str| {
            let mut out = String::new();
            let mut parts = text.split('\x1b');
            out.push_str(parts.next().unwrap_or_default());
            parts.for_each(|part| out.push_str(part.split_once('m').map_or("", |(_, rest)| rest)));
            out
        };
        let coloured = table().render(true);
        assert!(coloured.contains("\x1b[32mACTIVE"));
        assert_eq!(plain(&coloured), table().render(false));
    }
}
