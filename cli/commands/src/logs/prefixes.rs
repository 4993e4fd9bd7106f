//! The prefixes that say whose line it is. Pure.

use std::collections::BTreeMap;

use drydock_client::output::words::{name_of, short_id};
use drydock_model::awslogs::SERVICE_CONNECT_CONTAINER;

use super::selection::Source;

/// ANSI colours. Red is left to errors.
const COLOURS: [u8; 10] = [36, 33, 32, 35, 34, 96, 93, 92, 95, 94];
/// Prefixes are padded to at most this many characters, so that one long name doesn't push all lines aside.
const WIDTH_MAX: usize = 48;
/// Names whose colours are remembered. Then the colours are given out anew.
const NAMES_MAX: usize = 1_000;

/// What a prefix has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Style {
    /// The name, the container if the task has several, and the start of the task's id.
    Named,
    TaskAndContainer,
    Task,
}

#[derive(Debug)]
pub(super) struct Prefixes {
    style: Style,
    is_aligned: bool,
    has_colour: bool,
    width: usize,
    colours: BTreeMap<String, u8>,
}

impl Prefixes {
    pub(super) fn new(style: Style, is_aligned: bool, has_colour: bool) -> Self {
        Self { style, is_aligned, has_colour, width: 0, colours: BTreeMap::new() }
    }

    /// Widens later prefixes so that this task's fit.
    pub(super) fn make_room(&mut self, source: &Source) {
        if self.is_aligned {
            let widths = source.containers.iter().map(|container| self.label(source, container).len());
            self.width = widths.fold(self.width, usize::max).min(WIDTH_MAX);
        }
    }

    fn label(&self, source: &Source, container: &str) -> String {
        let name = source.name();
        match self.style {
            Style::Named
                if (source.containers.len() > 1 || container == SERVICE_CONNECT_CONTAINER) && container != name =>
            {
                format!("{name}/{container}")
            }
            Style::Named => name.to_owned(),
            Style::TaskAndContainer => format!("{} {container}", short_id(&source.arn)),
            Style::Task => short_id(&source.arn),
        }
    }

    pub(super) fn of(&mut self, source: &Source, container: &str) -> String {
        let label = self.label(source, container);
        let mut prefix = format!("{label:width$}", width = self.width);
        if self.style == Style::Named {
            prefix += &format!(" {:.6}", name_of(&source.arn));
        }
        if !self.has_colour {
            return prefix;
        }
        if self.colours.len() >= NAMES_MAX {
            self.colours.clear();
        }
        let next_colour = COLOURS[self.colours.len() % COLOURS.len()];
        format!("\x1b[{}m{prefix}\x1b[0m", self.colours.entry(label).or_insert(next_colour))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(service: &str, id: &str, containers: &[&str]) -> Source {
        let containers = containers.iter().map(|name| (*name).to_owned()).collect();
        Source {
            arn: format!("task/default/{id}"),
            group: format!("service:{service}"),
            containers,
            ..Source::default()
        }
    }

    #[test]
    fn prefixes_are_aligned_and_a_service_keeps_its_colour() {
        let web = source("web", "aaaaaaaa", &["web", "proxy"]);
        let api = source("api", "bbbbbbbb", &["app"]);
        let mut prefixes = Prefixes::new(Style::Named, true, true);
        prefixes.make_room(&web);
        prefixes.make_room(&api);
        assert_eq!(prefixes.of(&api, "app"), "\x1b[36mapi       bbbbbb\x1b[0m");
        assert_eq!(prefixes.of(&web, "proxy"), "\x1b[33mweb/proxy aaaaaa\x1b[0m");
        assert_eq!(prefixes.of(&source("api", "cccccccc", &["app"]), "app"), "\x1b[36mapi       cccccc\x1b[0m");
    }
}
