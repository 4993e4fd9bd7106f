//! What several screens are made of. maud escapes every text that is put in; links come from [`Address`] alone.

use drydock_explain::fit;
use drydock_explain::short::{clock, short_id, since, tasks, times};
use drydock_model::requests::clusters::DEFAULT_CLUSTER;
use drydock_proto::control::LogLine;
use maud::{Html, html};
use prost_types::Timestamp;

use crate::address::{Address, Screen, cluster_in, region_in};
use crate::limits::{COMMANDS_MAX, EXCERPT_CHARS_MAX};
use crate::logs::{Log, moment};

/// Width of a bar's drawing, which is stretched to the room that it has.
pub(crate) const WIDTH: u64 = 1_000;

/// A number of things in memory, as messages count.
pub(crate) fn count(things: usize) -> u32 {
    u32::try_from(things).unwrap_or(u32::MAX)
}

/// `17:57:58`.
pub(crate) fn time_of_day(time: &Timestamp) -> String {
    clock(Some(time)).split('.').next().unwrap_or_default().to_owned()
}

/// The time of day, or the age of what is older than a day.
pub(crate) fn when(time: Option<&Timestamp>, now: Option<&Timestamp>) -> String {
    match time.zip(now) {
        Some((time, now)) if now.seconds.saturating_sub(time.seconds) >= 86_400 => ago(Some(time), Some(now)),
        _ => time.map(time_of_day).unwrap_or_default(),
    }
}

/// `12 s ago`.
pub(crate) fn ago(time: Option<&Timestamp>, now: Option<&Timestamp>) -> String {
    time.zip(now).map(|(time, now)| format!("{} ago", since(time, now))).unwrap_or_default()
}

/// As much of a text as a table has room for.
pub(crate) fn excerpt(text: &str) -> String {
    fit::end(text, EXCERPT_CHARS_MAX)
}

/// A word as a shell takes it.
pub(crate) fn shell_word(text: &str) -> String {
    shlex::try_quote(text).map(Into::into).unwrap_or_default()
}

/// A command of `drydock` in a cluster; an empty name is the default one's.
pub(crate) fn typed(words: &str, cluster: &str) -> String {
    match cluster {
        "" | DEFAULT_CLUSTER => format!("drydock {words}"),
        _ => format!("drydock {words} --cluster={}", shell_word(cluster)),
    }
}

/// A command in the cluster that an address names, or in the first ones of all.
pub(crate) fn in_each_cluster<'a>(
    words: &'a str,
    address: &'a Address,
    all: &'a [String],
) -> impl Iterator<Item = String> {
    let clusters =
        if address.cluster.is_empty() && !all.is_empty() { all } else { std::slice::from_ref(&address.cluster) };
    clusters.iter().take(COMMANDS_MAX).map(move |cluster| typed(words, cluster))
}

/// The option that filters by a text; nothing where there is no text.
pub(crate) fn filter_option(text: &str) -> String {
    if text.is_empty() { String::new() } else { format!(" --filter={}", shell_word(text)) }
}

/// The command that shows the same as the page.
pub(crate) fn command(words: &str, cluster: &str) -> Html {
    commands(&[typed(words, cluster)])
}

/// The same where it takes several.
pub(crate) fn commands(typed: &[String]) -> Html {
    folded_commands("command", "Show this in a terminal", typed)
}

/// Commands that are folded away, each with a button that copies it.
pub(crate) fn folded_commands(id: &str, label: &str, typed: &[String]) -> Html {
    html! {
        @if !typed.is_empty() {
            details .commands id=(id) {
                summary data-key=[(id == "command").then_some("c")] { (label) }
                ul { @for one in typed { li { code .typed { (one) } button .copy type="button" aria-live="polite" { "Copy" } } } }
            }
        }
    }
}

/// `1 of 2 tasks`, or `4 tasks, 2 desired` during a deployment.
pub(crate) fn running(count: u32, desired: u32) -> String {
    if count > desired {
        format!("{}, {desired} desired", tasks(count))
    } else {
        format!("{count} of {}", tasks(desired))
    }
}

/// A labelled value in a list of facts.
pub(crate) fn fact(label: &str, value: impl maud::ToHtml) -> Html {
    html! { div { dt { (label) } dd { (value) } } }
}

/// A section with a heading, or nothing if there is no content.
pub(crate) fn section_unless_empty(id: &str, heading: &str, content: Html) -> Html {
    let content = content.into_string();
    html! { @if !content.is_empty() { section id=(id) { h2 { (heading) } (Html::from_already_escaped(content)) } } }
}

/// A service's name as people tell it from others.
pub(crate) fn service_name(cluster: &str, name: &str) -> String {
    if cluster == DEFAULT_CLUSTER { name.to_owned() } else { format!("{cluster}/{name}") }
}

/// A task of the page's own region.
pub(crate) fn task_link(arn: &str) -> Html {
    Place::default().task_link(arn)
}

/// A cluster, on a page that can show several regions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Place<'a> {
    /// Empty for the page's own.
    pub(crate) region: &'a str,
    pub(crate) cluster: &'a str,
}

impl<'a> Place<'a> {
    /// That of a service or a task, on a page whose own region is `own`.
    pub(crate) fn of(arn: &'a str, own: &str) -> Self {
        let region = Some(region_in(arn)).filter(|region| *region != own);
        Self { region: region.unwrap_or_default(), cluster: cluster_in(arn) }
    }

    /// Tells it from the others in an element's id.
    pub(crate) fn id(self) -> String {
        if self.region.is_empty() { self.cluster.to_owned() } else { format!("{}/{}", self.region, self.cluster) }
    }

    pub(crate) fn service_name(self, name: &str) -> String {
        let name = service_name(self.cluster, name);
        if self.region.is_empty() { name } else { format!("{name} in {}", self.region) }
    }

    pub(crate) fn service_page(self, name: &str) -> Address {
        Address { region: self.region.to_owned(), ..Address::of_service(Screen::Service, self.cluster, name) }
    }

    pub(crate) fn service_link(self, name: &str) -> Html {
        html! { a href=(self.service_page(name).href()) { (self.service_name(name)) } }
    }

    pub(crate) fn task_link(self, arn: &str) -> Html {
        let page = Address { region: self.region.to_owned(), ..Address::of_task(arn) };
        html! { a .id href=(page.href()) { (short_id(arn)) } }
    }

    /// A command of `drydock` there.
    pub(crate) fn typed(self, words: &str) -> String {
        match self.region {
            "" => typed(words, self.cluster),
            region => typed(&format!("--region={} {words}", shell_word(region)), self.cluster),
        }
    }

    pub(crate) fn explain_service(self, name: &str) -> String {
        self.typed(&format!("service explain {}", shell_word(name)))
    }

    pub(crate) fn explain_task(self, arn: &str) -> String {
        self.typed(&format!("task explain {}", short_id(arn)))
    }
}

/// Leads to the pages of one service.
pub(crate) fn service_tabs(cluster: &str, name: &str, here: Screen) -> Html {
    let tabs = [(Screen::Service, "Service", "s"), (Screen::Logs, "Logs", "l"), (Screen::Events, "Timeline", "v")];
    html! {
        nav .tabs aria-label={ "Service " (name) } {
            @for (screen, label, key) in tabs {
                @let address = Address::of_service(screen, cluster, name);
                // Without a cluster, events are those of all.
                @let address = if screen == Screen::Events { Address { cluster: cluster.to_owned(), ..address } } else { address };
                a href=(address.href()) data-key=(key) aria-current=[(screen == here).then_some("page")] { (label) }
            }
        }
    }
}

/// Lines of [`drydock_explain`]: items and what is indented below them keep their shape.
pub(crate) fn sentences<'a>(lines: impl IntoIterator<Item = &'a str>) -> Html {
    html! {
        @for line in lines {
            @if let Some(item) = line.strip_prefix("- ") { p .item { (item) } }
            @else if line.starts_with(' ') { p .detail { (line.trim_start()) } }
            @else { p { (line) } }
        }
    }
}

/// A table's head. Narrow screens show `data-head` of each cell instead.
pub(crate) fn head(names: &[&str]) -> Html {
    html! { thead { tr { @for name in names { th scope="col" { (name) } } } } }
}

/// Says how many things a list leaves out. `noun` is singular.
pub(crate) fn more(all: usize, shown: usize, noun: &str) -> Html {
    more_with_hint(all, shown, noun, "")
}

/// The same, with words that follow the noun.
pub(crate) fn more_with_hint(all: usize, shown: usize, noun: &str, hint: &str) -> Html {
    html! { @if all > shown { p .soft { "… and " (times(count(all - shown), &format!("more {noun}"))) (hint) "." } } }
}

/// At most `limit` items, and the remaining items.
pub(crate) fn split_after<T>(items: &[T], limit: usize) -> (&[T], &[T]) {
    items.split_at(items.len().min(limit))
}

/// Bars on a line from 0 to `whole`: each has a class, a beginning and an end. They repeat figures that stand beside them.
pub(crate) fn bars(whole: u64, spans: &[(&str, u64, u64)]) -> Html {
    html! {
        svg .bars viewBox={ "0 0 " (WIDTH) " 1" } preserveAspectRatio="none" aria-hidden="true" {
            @for (class, from, to) in spans.iter().filter(|(_, from, to)| to > from) {
                @let (x, width) = extent(*from, *to, whole);
                rect class=(class) x=(x) width=(width) height="1" {}
            }
        }
    }
}

/// Where a bar begins in its drawing, and how wide it is: never too thin to be seen.
pub(crate) fn extent(from: u64, to: u64, whole: u64) -> (u64, u64) {
    const THINNEST: u64 = 6;
    let place = |at: u64| at.min(whole).saturating_mul(WIDTH) / whole.max(1);
    (place(from).min(WIDTH - THINNEST), place(to).saturating_sub(place(from)).max(THINNEST))
}

/// A form that filters a page: what it has no field for is `kept`.
pub(crate) fn filter(screen: Screen, kept: &[(&str, &str)], fields: &Html) -> Html {
    html! {
        form #filter .filter action=(screen.path()) role="search" {
            @for (name, value) in kept.iter().filter(|(_, value)| !value.is_empty()) {
                input type="hidden" name=(name) value=(value);
            }
            (fields)
            button { "Filter" }
        }
    }
}

pub(crate) fn text_field(label: &str, text: &str) -> Html {
    html! { label { (label) input type="search" name="text" value=(text) data-key="/"; } }
}

/// A choice among values with their labels, or all of them. What is chosen is among them, even where it is no more.
pub(crate) fn choice(label: &str, name: &str, chosen: &str, options: &[(String, String)]) -> Html {
    let is_gone = !chosen.is_empty() && options.iter().all(|(value, _)| value != chosen);
    html! {
        label { (label) select name=(name) {
            option value="" { "all" }
            @if is_gone { option value=(chosen) selected { (chosen) } }
            @for (value, label) in options { option id={ (name) "-" (value) } value=(value) selected[value == chosen] { (label) } }
        } }
    }
}

/// Options whose labels are their values.
pub(crate) fn plain(values: &[String]) -> Vec<(String, String)> {
    values.iter().map(|value| (value.clone(), value.clone())).collect()
}

/// A button that says what it is going to do before it does.
pub(crate) fn button(address: &Address, label: &str, key: &str, action: &str, fields: &Html) -> Html {
    html! {
        details .action id=(action) name="action" {
            summary data-key=(key) { (label) }
            form method="post" action=(address.href()) {
                (fields)
                button name="do" value=(action) { (label) }
            }
        }
    }
}

/// A log line's text: what would move a terminal's cursor is shown as a sign.
pub(crate) fn printable(message: &str) -> String {
    const SIGNS: u32 = 0x2400;
    let shown = |letter: char| match letter {
        '\t' | ' '.. => letter,
        _ => char::from_u32(SIGNS + u32::from(letter)).unwrap_or(char::REPLACEMENT_CHARACTER),
    };
    without_colours(message.trim_end()).chars().map(shown).collect()
}

/// Without a terminal's codes for colours, `ESC [ 31 m`.
fn without_colours(message: &str) -> String {
    let mut pieces = message.split("\x1b[");
    let first = pieces.next().unwrap_or_default().to_owned();
    pieces.fold(first, |text, piece| {
        let rest = piece.trim_start_matches(|letter: char| letter.is_ascii_digit() || letter == ';').strip_prefix('m');
        rest.map_or_else(|| format!("{text}\x1b[{piece}"), |rest| format!("{text}{rest}"))
    })
}

/// Lines by time, each with the label of its log where there are several logs. It opens at its end.
pub(crate) fn log_lines(lines: &[(Option<&Html>, &LogLine)]) -> Html {
    html! {
        div .log tabindex="0" role="group" aria-label="Log" { ol {
            @for (label, line) in lines {
                @let (seconds, nanos) = moment(line);
                // By it the script leaves a line alone while those around it come and go.
                li data-at={ (seconds % 86_400) "-" (nanos) } {
                    span { (clock(line.time.as_ref())) " " @if let Some(label) = label { (label) " " } (line.container) }
                    " " samp { (printable(&line.message)) }
                }
            }
        } }
    }
}

/// The log of one task; `empty` is said where it has no lines.
pub(crate) fn one_log(log: Option<&Log>, empty: &str) -> Html {
    let lines: Vec<_> = log.iter().flat_map(|log| &log.lines).map(|line| (None, line)).collect();
    let trouble = log.and_then(|log| log.trouble.as_ref());
    html! {
        @if let Some(why) = trouble { p .soft { "The log can't be read now: " (why) } }
        @if !lines.is_empty() { (log_lines(&lines)) } @else if trouble.is_none() { p .soft { (empty) } }
    }
}
