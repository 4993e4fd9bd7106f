//! The output of many tasks in one stream: first the existing lines, by time, and then new lines as they come. New tasks are found by
//! their events, so an idle cluster isn't polled and a task that exits at once isn't missed.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::SystemTime;

use drydock_client::context::Context;
use drydock_client::control;
use drydock_client::event_stream::{DetailType, Events, Next};
use drydock_client::failure::Failure;
use drydock_client::output::reminder::Reminder;
use drydock_client::output::words::{self, millis, name_of, short_id};
use drydock_explain::failure::in_short;
use drydock_model::awslogs::SERVICE_CONNECT_CONTAINER;
use drydock_model::local::RUN_GROUP_PREFIX;
use drydock_model::reasons::StopReason;
use drydock_proto::control::event::Detail;
use drydock_proto::control::{GetLogsRequest, LogLine, WatchEventsRequest};
use drydock_proto::ecs::{Task, TaskStopCode};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use prost_types::Timestamp;
use serde::Serialize;
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;

use super::prefixes::{Prefixes, Style};
use super::selection::{self, Source, Target};
use super::{Arguments, LINES_MAX, left_out};
use crate::shared::log_reading::{RECONNECT_PATIENCE, Reading};
use crate::shared::places;

/// Tasks whose existing lines are fetched at a time.
const TASKS_AT_ONCE: usize = 8;
/// Tasks that are followed at a time, which is as many as the controllers serve. Others wait until one has stopped.
const FOLLOWED_MAX: usize = 1_000;
/// After this many new tasks, the tasks are listed again in order to forget those that ECS has forgotten.
const NEW_TASKS_MAX: usize = 10_000;

/// A line as programs get it.
#[derive(Serialize)]
struct Entry<'a> {
    task: &'a str,
    name: &'a str,
    #[serde(flatten)]
    line: &'a LogLine,
}

/// A task, and how far its log has been read.
type Feed = (Rc<Source>, Reading);

struct Merger<'a> {
    context: &'a Context,
    arguments: &'a Arguments,
    targets: RefCell<Vec<Target>>,
    prefixes: RefCell<Prefixes>,
    /// Only for `drydock dev`, which shows no older lines.
    watching_since: Option<Timestamp>,
    /// Decides by a service's name and a line whether the line is shown.
    admits: &'a dyn Fn(&str, &LogLine) -> bool,
}

/// Runs `logs` for anything but a single task.
pub(super) async fn run(context: &Context, targets: Vec<Target>, arguments: &Arguments) -> Result<(), Failure> {
    let has_only_tasks = targets.iter().all(|target| matches!(target, Target::Task(_)));
    let style = match (has_only_tasks || matches!(targets[..], [Target::Service(_)]), &arguments.container) {
        (false, _) => Style::Named,
        (true, None) => Style::TaskAndContainer,
        (true, Some(_)) => Style::Task,
    };
    let events = if arguments.follow && !has_only_tasks { Some(task_events(context, &targets).await?) } else { None };
    let mut sources = selection::sources(context, &targets).await?;
    check_container(&sources, arguments)?;
    let merger = Merger::new(context, arguments, targets, style);
    sources.retain(|source| merger.wants(source));
    if sources.is_empty() {
        let revision =
            arguments.revision.as_ref().map(|revision| format!(" of revision {revision}")).unwrap_or_default();
        context.screen.note(&format!("note: no task{revision} is running or has stopped recently"));
    }
    let known = sources.iter().map(|source| source.arn.clone()).collect();
    let feeds = merger.print_existing(sources).await?;
    if !arguments.follow {
        return Ok(());
    }
    if feeds.len() > FOLLOWED_MAX {
        context.screen.note(&format!("note: only {FOLLOWED_MAX} tasks are followed at a time"));
    }
    let (sender, new_feeds) = mpsc::channel(1);
    let discovery = async {
        let sender = sender;
        let Some(events) = events else { return Ok(()) };
        merger.discover(events, known, None, &sender).await
    };
    tokio::try_join!(discovery, merger.follow(feeds, new_feeds)).map(drop)
}

/// Prints the new lines of these families' tasks, or of all tasks while the list is empty, and of all functions, in all regions. The
/// tasks of `drydock run` are left out, because that command prints their output, and so are the lines that `admits` refuses. It
/// runs until it is dropped.
///
/// # Errors
/// The output is closed, or no controller can be reached for a minute.
pub async fn follow_all(
    context: &Context,
    mut families: watch::Receiver<Vec<String>>,
    admits: &dyn Fn(&str, &LogLine) -> bool,
) -> Result<(), Failure> {
    let context = &Context { client: context.client.in_region(None)?, cluster_is_named: false, ..context.clone() };
    let arguments = Arguments { follow: true, ..Arguments::default() };
    let mut merger = Merger::new(context, &arguments, targets_of(&families.borrow_and_update()), Style::Named);
    merger.watching_since = Some(SystemTime::now().into());
    merger.admits = admits;
    let events = task_events(context, &[]).await?;
    let (sender, new_feeds) = mpsc::channel(1);
    let discovery = Box::pin(async {
        let known = merger.list_again(&BTreeSet::new(), &sender).await?;
        merger.discover(events, known, Some(families), &sender).await
    });
    tokio::try_join!(discovery, merger.follow(Vec::new(), new_feeds)).map(drop)
}

fn targets_of(families: &[String]) -> Vec<Target> {
    let everything = families.is_empty().then_some(Target::AllTasks);
    families.iter().cloned().map(Target::Family).chain(everything).chain([Target::AllFunctions]).collect()
}

/// The tasks' events from now on. Call this before listing the tasks, so that none starts unseen in between.
async fn task_events(context: &Context, targets: &[Target]) -> Result<Events, Failure> {
    let mut request = WatchEventsRequest { detail_types: vec![DetailType::Task.spelling()], ..Default::default() };
    if let [Target::Service(place)] = targets {
        request.service = Some(place.service.clone());
    }
    let index = control::status(context).await?.applied_index;
    // Unread events must not use up the flow-control window of the logs' connection.
    Ok(Events::new(&context.client.with_own_connections(), request, Some(index)))
}

fn check_container(sources: &[Source], arguments: &Arguments) -> Result<(), Failure> {
    let names: BTreeSet<&str> = sources.iter().flat_map(|source| &source.containers).map(String::as_str).collect();
    match arguments.container.as_deref() {
        // DescribeTasks doesn't list the proxy, so only the agents know whether it has a log.
        Some(SERVICE_CONNECT_CONTAINER) => Ok(()),
        Some(name) if !names.is_empty() && !names.contains(name) => Err(Failure::Partly(format!(
            "there is no container {name}; the tasks have {}",
            Vec::from_iter(names).join(", ")
        ))),
        _ => Ok(()),
    }
}

impl<'a> Merger<'a> {
    fn new(context: &'a Context, arguments: &'a Arguments, targets: Vec<Target>, style: Style) -> Self {
        // Programs read the other styles, which have never been padded.
        let is_aligned = style == Style::Named || context.screen.is_for_people();
        let prefixes = Prefixes::new(style, is_aligned, context.screen.has_colour());
        Self {
            context,
            arguments,
            targets: RefCell::new(targets),
            prefixes: RefCell::new(prefixes),
            watching_since: None,
            admits: &|_, _| true,
        }
    }

    fn precedes_watching(&self, time: Option<Timestamp>) -> bool {
        time.zip(self.watching_since).is_some_and(|(time, start)| millis(&time) < millis(&start))
    }

    fn wants(&self, source: &Source) -> bool {
        let definition = name_of(&source.definition_arn);
        let has_revision = |revision: &str| definition == revision || definition.rsplit(':').next() == Some(revision);
        let may_have_container = |name: &String| name == SERVICE_CONNECT_CONTAINER || source.containers.contains(name);
        let is_printed_elsewhere = self.watching_since.is_some() && source.group.starts_with(RUN_GROUP_PREFIX);
        self.targets.borrow().iter().any(|target| target.selects(self.context, source))
            && self.arguments.revision.as_deref().map(name_of).is_none_or(has_revision)
            && self.arguments.container.as_ref().is_none_or(may_have_container)
            && !self.precedes_watching(source.stopped_at)
            && !is_printed_elsewhere
    }

    fn print(&self, source: &Source, line: &LogLine) -> Result<(), Failure> {
        let entry = Entry { task: &source.arn, name: source.name(), line };
        self.context
            .screen
            .item(&entry, || self.arguments.text(line, &self.prefixes.borrow_mut().of(source, &line.container)))
    }

    fn feed(&self, source: Source, adjust: impl FnOnce(&mut GetLogsRequest)) -> Result<Feed, Failure> {
        let context = places::enter(self.context, &source.place)?;
        let mut request = self.arguments.request(&context, &source.arn);
        adjust(&mut request);
        self.prefixes.borrow_mut().make_room(&source);
        Ok((Rc::new(source), Reading::new(&context, request)))
    }

    /// Returns the feeds of the tasks that haven't stopped.
    async fn print_existing(&self, sources: Vec<Source>) -> Result<Vec<Feed>, Failure> {
        let reminder = Reminder::start("the tasks' logs");
        let read = async |source| {
            let (source, mut reading) = self.feed(source, |request| request.follow = false)?;
            let mut lines = Vec::new();
            let collect = async |line| {
                lines.push((Rc::clone(&source), line));
                Ok(())
            };
            let outcome = reading.run(collect).await;
            Ok::<_, Failure>(((source, reading), lines, outcome))
        };
        let mut results = stream::iter(sources).map(read).buffer_unordered(TASKS_AT_ONCE);
        let mut lines = Vec::new();
        let mut feeds = Vec::new();
        let mut is_cut = false;
        let mut unreadable = BTreeMap::<String, u32>::new();
        while let Some(((source, reading), new_lines, outcome)) = results.try_next().await? {
            is_cut |= new_lines.len() >= LINES_MAX;
            lines.extend(new_lines.into_iter().filter(|(_, line)| self.arguments.wants(line)));
            lines.sort_by_key(|(_, line)| line.time.map(|time| (time.seconds, time.nanos)));
            is_cut |= lines.drain(..lines.len().saturating_sub(LINES_MAX)).count() > 0;
            if source.stopped_at.is_none() {
                feeds.push((source, reading));
            }
            match outcome {
                Err(Failure::Refused { message, .. } | Failure::Unavailable(message)) => {
                    *unreadable.entry(message).or_default() += 1
                }
                outcome => outcome?,
            }
        }
        drop(reminder);
        let tail = self.arguments.tail.and_then(|tail| usize::try_from(tail).ok()).unwrap_or(usize::MAX);
        lines.iter().skip(lines.len().saturating_sub(tail)).try_for_each(|(source, line)| self.print(source, line))?;
        if is_cut && tail >= lines.len() {
            self.context.screen.note(&left_out());
        }
        for (reason, count) in unreadable.iter().filter(|_| !self.arguments.follow) {
            self.context.screen.note(&format!("note: the output of {} can't be read: {reason}", words::tasks(*count)));
        }
        Ok(feeds)
    }

    /// Sends a feed for each selected task that isn't `known`.
    async fn discover(
        &self,
        mut events: Events,
        mut known: BTreeSet<String>,
        mut families: Option<watch::Receiver<Vec<String>>>,
        feeds: &mpsc::Sender<Feed>,
    ) -> Result<(), Failure> {
        let mut listed_count = known.len();
        loop {
            let needs_listing = tokio::select! {
                Some(targets) = changed_targets(families.as_mut()) => {
                    self.targets.replace(targets);
                    true
                }
                next = events.next() => match next? {
                    Next::Event(placed) => {
                        if let Some(Detail::Task(change)) = placed.event.detail
                            && let Some(source) = Source::of_event(change)
                            && self.wants(&source)
                            && known.insert(source.arn.clone())
                        {
                            self.send(source, feeds).await?;
                        }
                        known.len() > listed_count + NEW_TASKS_MAX
                    }
                    Next::Lost(_) => true,
                    Next::Progress(_) => false,
                },
            };
            if needs_listing {
                let listed = self.list_again(&known, feeds).await?;
                if known.len() > listed_count + NEW_TASKS_MAX {
                    known.clear();
                    listed_count = listed.len();
                }
                // A task that is no longer selected stays known, because it is still being followed.
                known.extend(listed);
            }
        }
    }

    /// Returns the ARNs of all selected tasks.
    async fn list_again(
        &self,
        known: &BTreeSet<String>,
        feeds: &mpsc::Sender<Feed>,
    ) -> Result<BTreeSet<String>, Failure> {
        let context = Context { client: self.context.client.patient(RECONNECT_PATIENCE), ..self.context.clone() };
        let targets = self.targets.borrow().clone();
        let mut listed = BTreeSet::new();
        for source in selection::sources(&context, &targets).await?.into_iter().filter(|source| self.wants(source)) {
            listed.insert(source.arn.clone());
            if !known.contains(&source.arn) {
                self.send(source, feeds).await?;
            }
        }
        Ok(listed)
    }

    async fn send(&self, source: Source, feeds: &mpsc::Sender<Feed>) -> Result<(), Failure> {
        let since = if self.precedes_watching(source.created_at) { self.watching_since } else { self.arguments.since };
        let feed = self.feed(source, |request| {
            request.tail = None;
            request.since = since;
        })?;
        feeds.send(feed).await.map_err(|_| Failure::OutputClosed)
    }

    async fn follow(&self, feeds: Vec<Feed>, new_feeds: mpsc::Receiver<Feed>) -> Result<(), Failure> {
        let all_feeds = stream::iter(feeds).chain(ReceiverStream::new(new_feeds));
        all_feeds.map(Ok).try_for_each_concurrent(FOLLOWED_MAX, |feed| self.follow_task(feed)).await
    }

    async fn follow_task(&self, (source, mut reading): Feed) -> Result<(), Failure> {
        let print = |line: LogLine| {
            let is_wanted = self.arguments.wants(&line) && self.wants(&source) && (self.admits)(source.name(), &line);
            if is_wanted { self.print(&source, &line) } else { Ok(()) }
        };
        let ending = match reading.follow_to_end(print).await {
            Err(failure @ (Failure::OutputClosed | Failure::System { .. })) => return Err(failure),
            Err(failure) => format!("is no longer followed: {failure}"),
            // `drydock dev` says itself that it has replaced a task.
            Ok(Some(task)) if self.watching_since.is_some() && was_replaced(&task) => return Ok(()),
            // The environments of functions come and go all the time.
            Ok(Some(task)) if !source.is_managed() && !task.stopped_reason().is_empty() => {
                format!("stopped: {}", in_short(task.stopped_reason(), &task.containers))
            }
            Ok(_) => return Ok(()),
        };
        if self.wants(&source) {
            self.context.screen.note(&format!("task {} of {} {ending}", short_id(&source.arn), source.name()));
        }
        Ok(())
    }
}

fn was_replaced(task: &Task) -> bool {
    task.stop_code() == TaskStopCode::UserInitiated || StopReason::of(task.stopped_reason()) == StopReason::Scaling
}

/// `None` if the families can't change.
async fn changed_targets(families: Option<&mut watch::Receiver<Vec<String>>>) -> Option<Vec<Target>> {
    let families = families?;
    families.changed().await.ok()?;
    Some(targets_of(&families.borrow_and_update()))
}
