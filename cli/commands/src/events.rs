//! `drydock events`: prints the event stream.

use std::collections::VecDeque;
use std::time::Duration;

use clap::Args;
use drydock_client::client::ecs_failure;
use drydock_client::context::Context;
use drydock_client::control::status;
use drydock_client::event_stream::{DetailType, Events, Next, Placed, SILENCE};
use drydock_client::failure::Failure;
use drydock_client::locate::Subject;
use drydock_client::output::Room;
use drydock_client::output::words::{clock, name_of, short_id};
use drydock_client::{ids, pages};
use drydock_explain::event::Teller;
use drydock_proto::control::event::Detail;
use drydock_proto::control::{Event, WatchEventsRequest};
use prost_types::Timestamp;

use crate::shared::inputs;

/// With --follow, events of this many entries of the log are shown before those to come.
const ENTRIES_BEFORE: u64 = 30;

/// Arguments of the command.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Keeps printing new events until interrupted.
    #[arg(short, long)]
    follow: bool,
    /// Starts after this log index; give an event's index to resume after that event. By default, the output starts with the oldest stored
    /// event, or with the newest events if you give --follow.
    #[arg(long, value_name = "INDEX")]
    after: Option<u64>,
    /// Starts with this many of the most recent lines.
    #[arg(long, value_name = "LINES", conflicts_with = "after")]
    tail: Option<usize>,
    /// Shows the events of all clusters, not only of --cluster.
    #[arg(long)]
    all_clusters: bool,
    /// Only events of this kind; repeat for more.
    #[arg(long, value_enum, value_name = "TYPE")]
    detail_type: Vec<DetailType>,
    /// Only the events of this service (name or ARN), including its deployments and tasks.
    #[arg(long, conflicts_with = "task")]
    service: Option<String>,
    /// Only the events of this task: id, id prefix or ARN.
    #[arg(long)]
    task: Option<String>,
    /// Only events newer than a duration (10m, 2h) or a timestamp (2026-01-23T17:57:58Z).
    #[arg(long, value_name = "TIME", value_parser = inputs::since)]
    since: Option<Timestamp>,
    /// Only events whose line contains this text.
    #[arg(long, value_name = "TEXT")]
    filter: Option<String>,
    /// Adds each event's position in the log to JSON or YAML output, as `index` and `ordinal`. Otherwise, events have exactly EventBridge's
    /// format.
    #[arg(long)]
    with_index: bool,
}

impl Arguments {
    /// What the events are about; `None` for those of all clusters.
    #[must_use]
    pub fn subject(&self) -> Option<Subject<'_>> {
        (!self.all_clusters).then(|| Subject::service(self.service.as_ref()))
    }

    fn wants(&self, placed: &Placed) -> bool {
        let is_late = |since: &Timestamp| placed.event.time.is_some_and(|time| time.seconds >= since.seconds);
        // In the words for programs or in those for people, which have the exit code.
        let for_people = || Teller::default().tell(&placed.event).map(|told| told.line(usize::MAX)).unwrap_or_default();
        let has = |text: &String| line(placed).contains(text) || for_people().contains(text);
        self.since.as_ref().is_none_or(is_late) && self.filter.as_ref().is_none_or(has)
    }
}

/// Runs the command.
///
/// # Errors
/// Those of the stream.
pub async fn run(context: &Context, arguments: Arguments) -> Result<(), Failure> {
    let cluster = (!arguments.all_clusters).then(|| context.cluster.clone());
    let now = status(context).await?.applied_index;
    if let Some(cluster) = &cluster
        && !pages::clusters(&context.client, std::slice::from_ref(cluster)).await?.1.is_empty()
    {
        return Err(ecs_failure("ClusterNotFoundException", "Cluster not found.".to_owned()));
    }
    let until = (!arguments.follow).then_some(now);
    let newest = arguments.follow && arguments.tail.is_none() && arguments.since.is_none();
    let oldest = if newest { now.saturating_sub(ENTRIES_BEFORE) } else { 0 };
    let after = Some(arguments.after.unwrap_or(oldest));
    let task = match &arguments.task {
        Some(given) => Some(ids::task(context, given).await?),
        None => None,
    };
    let mut printer = Printer { context, arguments: &arguments, teller: Teller::default() };
    if newest && arguments.after.is_none() && context.screen.is_for_people() {
        let arns = pages::instance_arns(&context.client, &context.cluster, None, None).await.unwrap_or_default();
        let (instances, _) = pages::instances(&context.client, &context.cluster, &arns).await.unwrap_or_default();
        instances.iter().for_each(|instance| printer.teller.knows(instance));
    }
    let wishes = WatchEventsRequest {
        cluster,
        detail_types: arguments.detail_type.iter().map(|of| of.spelling()).collect(),
        service: arguments.service.clone(),
        task,
        ..WatchEventsRequest::default()
    };
    let mut events = Events::new(&context.client, wishes, after);
    if let Some(tail) = arguments.tail {
        printer.last(&mut events, now, tail).await?;
        if !arguments.follow {
            return Ok(());
        }
    }
    loop {
        let silence = until.map_or(Duration::MAX, |_| SILENCE);
        let Ok(next) = tokio::time::timeout(silence, events.next()).await else { return Ok(()) };
        match next? {
            Next::Event(event) if until.is_some_and(|until| event.index > until) => return Ok(()),
            Next::Event(placed) => printer.print(&placed)?,
            Next::Progress(index) if until.is_some_and(|until| index >= until) => return Ok(()),
            Next::Lost(index) if arguments.after.is_some() => {
                context.screen.note(&format!("note: events up to index {index} are no longer kept"));
            }
            Next::Progress(_) | Next::Lost(_) => {}
        }
    }
}

/// Prints events: to people each change once.
struct Printer<'a> {
    context: &'a Context,
    arguments: &'a Arguments,
    teller: Teller,
}

impl Printer<'_> {
    fn print(&mut self, placed: &Placed) -> Result<(), Failure> {
        if !self.arguments.wants(placed) {
            return Ok(());
        }
        let (screen, with_index, is_of_one) =
            (&self.context.screen, self.arguments.with_index, self.arguments.service.is_some());
        if screen.is_for_people() {
            let time = clock(placed.event.time.as_ref());
            let time = time.split('.').next().unwrap_or_default();
            let index = if with_index { format!("  {:>6}", placed.index) } else { String::new() };
            let before = format!("{time}{index}  ");
            let columns = if let Room::Columns(columns) = screen.room() { columns } else { usize::MAX };
            let told = self.teller.tell(&placed.event).map(|told| if is_of_one { told.unnamed() } else { told });
            let told = told.map(|told| told.line(columns.saturating_sub(before.len())));
            return told.map_or(Ok(()), |told| screen.line(&(before + &told)));
        }
        if with_index { screen.item(placed, || line(placed)) } else { screen.item(&placed.event, || line(placed)) }
    }

    /// Prints the last `count` events up to an entry of the log; to people the last that say something new.
    async fn last(&mut self, events: &mut Events, until: u64, count: usize) -> Result<(), Failure> {
        let mut kept = VecDeque::new();
        let mut teller = Teller::default();
        while let Ok(next) = tokio::time::timeout(SILENCE, events.next()).await {
            let (is_last, event) = match next? {
                // An entry may have several.
                Next::Event(placed) => (placed.index > until, Some(placed)),
                Next::Progress(index) => (index >= until, None),
                Next::Lost(_) => continue,
            };
            let for_people = self.context.screen.is_for_people();
            let event = event.filter(|placed| self.arguments.wants(placed));
            kept.extend(event.filter(|placed| !for_people || teller.tell(&placed.event).is_some()));
            kept.drain(..kept.len().saturating_sub(count));
            if is_last {
                break;
            }
        }
        kept.iter().try_for_each(|placed| self.print(placed))
    }
}

/// An event on one line, as programs may search it.
#[must_use]
pub fn line(placed: &Placed) -> String {
    let event = &placed.event;
    let what = match &event.detail {
        Some(Detail::Task(task)) => {
            let stopped = task.stopped_reason.as_deref().map(|reason| format!("  {reason}")).unwrap_or_default();
            format!(
                "task {}  {} (desired {})  {}  {}{stopped}",
                short_id(&task.task_arn),
                task.last_status,
                task.desired_status,
                name_of(&task.task_definition_arn),
                task.group.as_deref().unwrap_or_default(),
            )
        }
        Some(Detail::ContainerInstance(instance)) => format!(
            "instance {}  {}, agent {}",
            short_id(&instance.container_instance_arn),
            instance.status,
            if instance.agent_connected { "connected" } else { "disconnected" },
        ),
        Some(Detail::ServiceAction(action)) => {
            format!("{}  {}  {}", resource(event), action.event_name, action.reason.as_deref().unwrap_or_default())
        }
        Some(Detail::DeploymentStateChange(change)) => {
            format!("{}  {}  {}", resource(event), change.event_name, change.reason)
        }
        Some(Detail::ScalingDecision(decision)) => format!(
            "{}  desired size {}  {} needed, {} there, reservation {} %",
            resource(event),
            decision.desired_size,
            decision.needed,
            decision.running,
            decision.reservation_percent,
        ),
        None => event.detail_type.clone(),
    };
    format!("{}  {:>6}  {}", clock(event.time.as_ref()), placed.index, what.trim_end())
}

fn resource(event: &Event) -> &str {
    event.resources.first().map_or("-", |arn| name_of(arn))
}
