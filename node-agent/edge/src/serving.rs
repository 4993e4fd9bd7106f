//! The one who holds the table: he compiles each new one, swaps it in whole, opens and closes listeners, ends what goes on with targets that
//! are gone, and says what is served.

use std::sync::Arc;
use std::time::Duration;

use drydock_proto::edge::{Checked, CheckedTarget, Draining, Served, Table};
use drydock_proto::elasticloadbalancingv2::{TargetHealth, TargetHealthStateEnum as State};
use drydock_routing::{Routes, Site, TargetName};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, MissedTickBehavior};

use crate::checks::Checks;
use crate::clock;
use crate::edge::Edge;
use crate::kept::Kept;
use crate::limits::TIDY_EVERY;
use crate::link::Link;
use crate::ports::Ports;
use crate::tunnel::Neighbours;

/// How often is looked whether targets that leave are done.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Idle connections to targets are closed after this; many servers close them after a minute themselves.
const UNUSED_MAX: Duration = Duration::from_secs(55);
/// An older table is taken after this if no newer one has come: then the controllers have lost what was newer. One that is only behind has
/// caught up by then, or has sent its edges away.
const OLDER_AFTER: Duration = Duration::from_secs(15);

/// What there is to take in.
#[derive(Debug)]
pub(crate) enum News {
    /// A controller's newest table.
    Table(Box<Table>),
    /// The health of a target turned, by this edge's own checks.
    Checked(TargetName, TargetHealth),
    /// The edge of another machine answers, or doesn't any more.
    Reached(String, bool),
}

/// What controllers are told: always the whole, so that one message lost does no harm.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Report {
    pub(crate) served: Served,
    pub(crate) checked: Checked,
}

/// Holds the table.
pub(crate) struct Serving {
    edge: Arc<Edge>,
    table: Table,
    /// An older one, and since when it is the newest that controllers have.
    older: Option<(Table, Instant)>,
    site: Site,
    ports: Ports,
    checks: Checks,
    neighbours: Neighbours,
    kept: Kept,
    is_written: bool,
    report: watch::Sender<Report>,
}

impl Serving {
    pub(crate) fn new(
        edge: Arc<Edge>,
        site: Site,
        ports: Ports,
        kept: Kept,
        news: mpsc::Sender<News>,
        report: watch::Sender<Report>,
    ) -> Self {
        Self {
            ports,
            edge,
            table: Table::default(),
            older: None,
            site,
            neighbours: Neighbours::new(news.clone()),
            checks: Checks::new(news),
            kept,
            is_written: true,
            report,
        }
    }

    /// Takes in what comes until nobody can send any more; then gives back the listeners, which are still open.
    pub(crate) async fn run(mut self, mut news: mpsc::Receiver<News>, stop: impl Future<Output = ()>) -> Ports {
        let mut stop = std::pin::pin!(stop);
        let mut look = tokio::time::interval(LOOK_EVERY);
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut tidied = Instant::now();
        loop {
            tokio::select! {
                Some(next) = news.recv() => match next {
                    News::Table(table) => self.take(*table),
                    News::Checked(name, health) => self.checked(name, health),
                    News::Reached(machine, is_reached) => self.reached(machine, is_reached),
                },
                () = self.ports.take_low_port() => self.serve(),
                _ = look.tick() => {
                    self.go_back();
                    self.end_leaving();
                    self.leave_unreached();
                    self.note_closed_connections();
                    self.write().await;
                    if tidied.elapsed() >= TIDY_EVERY {
                        tidied = Instant::now();
                        self.tidy();
                    }
                }
                () = &mut stop => {
                    self.write().await;
                    return self.ports;
                }
            }
        }
    }

    /// A table that is older than the one in use comes from a controller that is behind: it waits.
    fn take(&mut self, table: Table) {
        if table.cluster == self.table.cluster && table.number < self.table.number {
            tracing::debug!(number = table.number, newest = self.table.number, "an older table waits");
            let since = self.older.take().map_or_else(Instant::now, |(_, since)| since);
            self.older = Some((table, since));
            return;
        }
        self.put(table);
    }

    fn go_back(&mut self) {
        if let Some((table, _)) = self.older.take_if(|(_, since)| since.elapsed() >= OLDER_AFTER) {
            tracing::warn!(
                number = table.number,
                newest = self.table.number,
                "the controllers have gone back: so does the table"
            );
            self.put(table);
        }
    }

    fn put(&mut self, table: Table) {
        if table.cluster != self.table.cluster {
            self.site.checked.clear();
        }
        self.older = None;
        self.table = table;
        self.is_written = false;
        self.serve();
    }

    fn serve(&mut self) {
        let before = self.edge.routes.load_full();
        let routes = Arc::new(Routes::compile(&self.table, &self.site, &before, &mut Link::default));
        for fault in routes.faults.iter().filter(|fault| !before.faults.contains(fault)) {
            tracing::warn!(fault, "part of the routing table can't be applied");
        }
        self.edge.routes.store(Arc::clone(&routes));
        self.edge.waiting_room.switch_to(&routes, || self.ports.update(&routes));
        let moved = self.ports.moved();
        if moved != self.site.moved {
            // Targets may lead to these listeners. The second pass finds the same ports.
            self.site.moved = moved;
            end_gone(&before, &routes);
            return self.serve();
        }
        self.checks.update(&self.table, &routes, &self.site);
        self.site.checked.retain(|name, _| self.checks.has(name));
        self.neighbours.update(&routes);
        self.site.reached.retain(|machine| self.neighbours.has(machine));
        end_gone(&before, &routes);
        self.say();
    }

    fn checked(&mut self, name: TargetName, health: TargetHealth) {
        let state = health.state();
        if self.checks.said(&name, health) {
            self.site.checked.insert(name, (state, clock::now()));
            self.serve();
        }
    }

    fn reached(&mut self, machine: String, is_reached: bool) {
        let reached = &mut self.site.reached;
        if if is_reached { reached.insert(machine) } else { reached.remove(&machine) } {
            self.serve();
        }
    }

    /// Closes idle connections through edges that don't answer: one that is being stopped waits for that.
    fn leave_unreached(&self) {
        let routes = self.edge.routes.load();
        for target in routes.groups.values().flat_map(|group| &group.targets) {
            if target.live.tunnel.as_ref().is_some_and(|tunnel| !self.site.reached.contains(&tunnel.machine)) {
                target.live.link.drain();
            }
        }
    }

    fn note_closed_connections(&self) {
        for group in self.edge.routes.load().groups.values() {
            for target in group.targets.iter().filter(|target| target.state == State::Healthy) {
                let Some(idle) = target.live.link.closed_by_target() else { continue };
                let name = TargetName { group: group.arn.clone(), id: target.id.clone(), port: target.port };
                self.edge.closures.note(&self.table, &name, idle);
            }
        }
    }

    /// Tells the controllers what has changed.
    fn say(&self) {
        let routes = self.edge.routes.load();
        let leaving = routes.targets().filter(|(_, _, target)| target.state == State::Draining);
        let draining = leaving.map(|(name, _, target)| Draining {
            target_group_arn: name.group,
            id: name.id,
            port: name.port.into(),
            requests: target.live.under_way(),
        });
        let served = Served { number: self.table.number, places: self.ports.places(), draining: draining.collect() };
        let checked = self.checks.all().map(|(name, health)| CheckedTarget {
            target_group_arn: name.group.clone(),
            id: name.id.clone(),
            port: name.port.into(),
            health: Some(health.clone()),
        });
        let report = Report { served, checked: Checked { targets: checked.collect() } };
        self.report.send_if_modified(|last| {
            let is_new = *last != report;
            *last = report;
            is_new
        });
    }

    /// Ends what still goes on with targets whose time is over.
    fn end_leaving(&self) {
        let (routes, now) = (self.edge.routes.load(), clock::now());
        let mut any = false;
        for (_, group, target) in routes.targets().filter(|(_, _, target)| target.state == State::Draining) {
            any = true;
            let is_over = now >= target.since.saturating_add(group.deregistration_delay);
            if is_over && group.ends_connections && target.live.under_way() > 0 {
                target.live.link.cut();
            }
        }
        drop(routes);
        if any {
            self.say();
        }
    }

    fn tidy(&mut self) {
        for (_, _, target) in self.edge.routes.load().targets() {
            target.live.link.tidy(UNUSED_MAX);
        }
        if self.ports.try_on() {
            self.say();
        }
    }

    async fn write(&mut self) {
        if self.is_written {
            return;
        }
        // A file of some kilobytes, at most twice a second.
        if let Err(error) = self.kept.write(&self.table).await {
            tracing::warn!(%error, "the table can't be kept: without a controller, a restarted edge serves nothing");
        }
        self.is_written = true;
    }
}

/// Closes connections to targets that are gone or leave.
fn end_gone(before: &Routes<Link>, now: &Routes<Link>) {
    for (_, group, old) in before.targets() {
        let found = now.groups.get(&group.arn).and_then(|group| {
            let target = group.targets.iter().find(|target| Arc::ptr_eq(&target.live, &old.live))?;
            Some((group, target))
        });
        match found {
            // A group that no rule names any more hasn't deregistered its targets: what is under way there ends by itself.
            None if group.ends_connections && now.groups.contains_key(&group.arn) => old.live.link.cut(),
            None => old.live.link.drain(),
            Some((_, target)) if target.state == State::Draining => target.live.link.drain(),
            Some((group, target))
                if group.ends_unhealthy && target.state == State::Unhealthy && old.state != State::Unhealthy =>
            {
                target.live.link.cut();
            }
            Some(_) => {}
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::time::Duration;

    use drydock_proto::edge::Table;
    use tokio::sync::{mpsc, watch};
    use tokio::time::Instant;

    use super::{News, OLDER_AFTER, Report, Serving};
    use crate::edge::Edge;
    use crate::kept::Kept;

    #[tokio::test(start_paused = true)]
    async fn controllers_that_were_restored_from_a_backup_are_followed_after_a_while() {
        let folder = tempfile::tempdir().unwrap();
        let (edge, kept) = (Edge::new(&Default::default(), 1).unwrap(), Kept::within(folder.path()).unwrap());
        let (to, news) = mpsc::channel(4);
        let (report, mut reported) = watch::channel(Report::default());
        let ports = super::Ports::new(edge.clone(), Vec::new(), None);
        let serving = Serving::new(edge, drydock_routing::Site::default(), ports, kept, to.clone(), report);
        tokio::spawn(async move { drop(serving.run(news, std::future::pending()).await) });
        let begun = Instant::now();
        for number in [10, 9, 8] {
            to.send(News::Table(Box::new(Table { number, ..Table::default() }))).await.unwrap();
        }
        reported.wait_for(|report| report.served.number == 10).await.unwrap();
        reported.wait_for(|report| report.served.number == 8).await.unwrap();
        let waited = begun.elapsed();
        assert!(waited >= OLDER_AFTER && waited < OLDER_AFTER + Duration::from_secs(2), "{waited:?}");
    }
}
