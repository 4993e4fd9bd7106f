//! Security groups and routes: what may come in and go out is a packet filter in the task's own network namespace, which vanishes with
//! it and holds while this agent is away. The labels of the pause containers, of all agents of the engine, say who is in a group. The network
//! helper adds the members on other machines. Changes nothing but these filters.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, SystemTime};

use bollard::Docker;
use bollard::models::EventMessage;
use bollard::query_parameters::{EventsOptionsBuilder, ListContainersOptionsBuilder};
use drydock_engine::{RuntimeError, TaskSpec};
use drydock_model::cidr::Cidr;
use drydock_model::security_group::DEFAULT_GROUP;
use drydock_proto::agent::{Ingress, IngressRule};
use futures_util::{Stream, StreamExt as _};
use tokio::task::AbortHandle;

use super::{LABEL_CONTAINER, PAUSE, connection, error, failed};
use crate::helper::{Filter, Helper, Process};
use crate::namespace::within;
use crate::netfilter::{self, Chain, Match, Rule, Table, Verdict};

/// The VPC that a pause container's address is of.
pub(crate) const LABEL_VPC: &str = "drydock.vpc";
/// The security groups that it is in, with commas between them.
pub(crate) const LABEL_GROUPS: &str = "drydock.security-groups";
/// Its address.
pub(crate) const LABEL_ADDRESS: &str = "drydock.private-ipv4";

/// Members that come within this time are let in together.
const GATHER: Duration = Duration::from_millis(10);
/// Between two tries to listen to Docker's events.
const EVENTS_RETRY: Duration = Duration::from_secs(1);
/// Filters that couldn't be written are tried again after this; the wait doubles up to [`WRITE_RETRY_MAX`].
const WRITE_RETRY_MIN: Duration = Duration::from_millis(500);
/// See [`WRITE_RETRY_MIN`].
const WRITE_RETRY_MAX: Duration = Duration::from_secs(30);

/// Labels of a pause container by which others know who it is.
pub(crate) fn labels(task: &TaskSpec, address: Ipv4Addr) -> [(String, String); 3] {
    let network = task.assigned.network_configuration.as_ref();
    let groups = network.and_then(|all| all.awsvpc_configuration.as_ref()).map(|vpc| vpc.security_groups.join(","));
    let groups = groups.filter(|groups| !groups.is_empty()).unwrap_or_else(|| DEFAULT_GROUP.to_owned());
    [(LABEL_VPC, task.assigned.vpc_id.clone()), (LABEL_GROUPS, groups), (LABEL_ADDRESS, address.to_string())]
        .map(|(label, value)| (label.to_owned(), value))
}

/// Who has an address, by a pause container's labels.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Member {
    vpc: String,
    groups: Vec<String>,
    address: Ipv4Addr,
}

impl Member {
    fn read(labels: &HashMap<String, String>) -> Option<Self> {
        // Those of other containers may come from their images.
        labels.get(LABEL_CONTAINER).filter(|name| *name == PAUSE)?;
        let groups = labels.get(LABEL_GROUPS)?.split(',').map(str::to_owned).collect();
        let address = labels.get(LABEL_ADDRESS)?.parse().ok()?;
        Some(Self { vpc: labels.get(LABEL_VPC)?.clone(), groups, address })
    }
}

/// A task that doesn't let everything in.
#[derive(Debug, Clone)]
struct Guarded {
    container: String,
    pid: i64,
    vpc: String,
    ingress: Ingress,
    /// What its namespace has.
    tables: Option<Vec<Table>>,
}

#[derive(Debug, Default)]
struct Known {
    /// By the task's ARN.
    guarded: BTreeMap<String, Guarded>,
    /// By the pause container's id.
    members: BTreeMap<String, Member>,
    watching: Option<AbortHandle>,
}

/// The security groups of one instance's tasks.
#[derive(Debug, Default)]
pub(crate) struct Gate {
    known: Mutex<Known>,
    /// One filter is written at a time, so that the newest is the last.
    writing: tokio::sync::Mutex<()>,
    /// Writes the filters, unless it can't be started.
    helper: Option<Arc<Helper>>,
}

impl Drop for Gate {
    fn drop(&mut self) {
        self.locked().watching.iter().for_each(AbortHandle::abort);
    }
}

impl Gate {
    pub(crate) fn new(helper: Option<Arc<Helper>>) -> Self {
        Self { known: Mutex::default(), writing: Default::default(), helper }
    }

    /// Replaces tables in the namespace of a container's process.
    async fn replace(&self, (container, pid): (&str, i64), vpc: &str, tables: Vec<Table>) -> std::io::Result<()> {
        let mut refusal = None;
        if let Some(helper) = &self.helper {
            let process = Process { container: container.to_owned(), pid };
            let filter = Filter { process, vpc_id: vpc.to_owned(), tables: tables.clone() };
            let Err(error) = helper.filter(filter).await else { return Ok(()) };
            refusal = Some(error);
        }
        let written = within(container, pid, move || tables.iter().try_for_each(netfilter::replace)).await;
        written.map_err(|error| refusal.unwrap_or(error))
    }

    fn locked(&self) -> std::sync::MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Lets in what a task's groups let in, whose namespace is that of a container's process.
    ///
    /// # Errors
    /// It can't be: then the task must not run.
    pub(crate) async fn guard(
        self: &Arc<Self>,
        docker: &Docker,
        task: &TaskSpec,
        (container, pid): (&str, i64),
        moved_gateway: Option<Ipv4Addr>,
    ) -> Result<(), RuntimeError> {
        let Some(mut ingress) = task.assigned.ingress.clone() else {
            self.forget(task.task_arn());
            return Ok(());
        };
        if let Some(gateway) = moved_gateway {
            include_gateway(&mut ingress.rules, gateway);
            ingress.egress.iter_mut().for_each(|egress| include_gateway(&mut egress.rules, gateway));
        }
        let outgoing = ingress.egress.iter().flat_map(|egress| &egress.rules);
        if ingress.rules.iter().chain(outgoing).any(|rule| !rule.referenced_group_id.is_empty()) {
            self.watch(docker).await?;
        }
        let guarded =
            Guarded { container: container.to_owned(), pid, vpc: task.assigned.vpc_id.clone(), ingress, tables: None };
        self.locked().guarded.insert(task.task_arn().to_owned(), guarded);
        let written = self.write(task.task_arn()).await;
        written.map_err(|cause| {
            self.forget(task.task_arn());
            failed(format!(
                "the task's security groups can't be enforced: {cause} (it takes a kernel with nf_tables, and the \
                 network helper or root on Docker's own machine)"
            ))
        })
    }

    /// Lets everything in again.
    pub(crate) async fn open(&self, task_arn: &str, (container, pid): (&str, i64)) -> std::io::Result<()> {
        let _turn = self.writing.lock().await;
        self.forget(task_arn);
        let tables = vec![open(TABLE, Chain::Input), routes(&[]), open(EGRESS_TABLE, Chain::Output)];
        self.replace((container, pid), "", tables).await
    }

    /// The task's namespace is gone, or about to go.
    pub(crate) fn forget(&self, task_arn: &str) {
        self.locked().guarded.remove(task_arn);
    }

    /// Writes a task's filter, where it isn't written already.
    async fn write(&self, task_arn: &str) -> std::io::Result<()> {
        let _turn = self.writing.lock().await;
        let due = {
            let known = self.locked();
            let Some(task) = known.guarded.get(task_arn) else { return Ok(()) };
            let members = known.members.values();
            let egress = task
                .ingress
                .egress
                .as_ref()
                .map(|egress| table(Chain::Output, &egress.rules, &task.vpc, members.clone()));
            let tables = vec![
                table(Chain::Input, &task.ingress.rules, &task.vpc, members),
                routes(&task.ingress.reachable),
                egress.unwrap_or_else(|| open(EGRESS_TABLE, Chain::Output)),
            ];
            (task.tables.as_ref() != Some(&tables))
                .then(|| (task.container.clone(), task.pid, task.vpc.clone(), tables))
        };
        let Some((container, pid, vpc, tables)) = due else { return Ok(()) };
        self.replace((&container, pid), &vpc, tables.clone()).await?;
        if let Some(task) = self.locked().guarded.get_mut(task_arn).filter(|task| task.pid == pid) {
            task.tables = Some(tables);
        }
        Ok(())
    }

    /// Brings every filter up to who is in the groups now. False where one wasn't.
    async fn write_all(&self) -> bool {
        let tasks: Vec<String> = self.locked().guarded.keys().cloned().collect();
        let mut all = true;
        for task_arn in tasks {
            if let Err(error) = self.write(&task_arn).await {
                // Where its namespace is gone the task is about to be forgotten.
                tracing::warn!(%error, task = task_arn, "the members of a security group can't be brought up to date");
                all = false;
            }
        }
        all
    }

    /// Learns who is in which group, and follows it from now on.
    async fn watch(self: &Arc<Self>, docker: &Docker) -> Result<(), RuntimeError> {
        if self.locked().watching.is_some() {
            return Ok(());
        }
        self.list(docker).await?;
        let watching = tokio::spawn(follow(Arc::downgrade(self), docker.clone())).abort_handle();
        if let Some(other) = self.locked().watching.replace(watching) {
            other.abort();
        }
        Ok(())
    }

    async fn list(&self, docker: &Docker) -> Result<(), RuntimeError> {
        let filters = HashMap::from([("label".to_owned(), vec![LABEL_GROUPS.to_owned()])]);
        let options = ListContainersOptionsBuilder::default().all(true).filters(&filters).build();
        let found = connection::list(docker, options).await.map_err(|cause| error(&cause))?;
        let member = |one: bollard::models::ContainerSummary| Some((one.id?, Member::read(&one.labels?)?));
        self.locked().members = found.into_iter().filter_map(member).collect();
        Ok(())
    }

    fn take(&self, event: EventMessage) {
        let Some((id, labels)) = event.actor.and_then(|actor| Some((actor.id?, actor.attributes?))) else { return };
        let mut known = self.locked();
        match (event.action.as_deref(), Member::read(&labels)) {
            (Some("create"), Some(member)) => drop(known.members.insert(id, member)),
            _ => drop(known.members.remove(&id)),
        }
    }
}

/// Rules know the machine and its load balancers by the VPC's first address. This applies them to the address that the machine really has.
fn include_gateway(rules: &mut Vec<IngressRule>, gateway: Ipv4Addr) {
    let machine = Cidr::around(gateway, 32);
    let is_for_machine =
        |rule: &&IngressRule| rule.cidr_ipv4.parse::<Cidr>().is_ok_and(|range| range.contains(machine.vpc().router()));
    let for_gateway = |rule: &IngressRule| IngressRule { cidr_ipv4: machine.to_string(), ..rule.clone() };
    let added: Vec<IngressRule> = rules.iter().filter(is_for_machine).map(for_gateway).collect();
    rules.extend(added);
}

/// Follows Docker's events about pause containers for as long as the gate is there.
async fn follow(gate: Weak<Gate>, docker: Docker) {
    let wanted = ["create"].into_iter().chain(connection::REMOVED);
    let filters = HashMap::from([
        ("type".to_owned(), vec!["container".to_owned()]),
        ("event".to_owned(), wanted.map(str::to_owned).collect()),
        // With its value: of events Podman finds none by the name of a label alone.
        ("label".to_owned(), vec![format!("{LABEL_CONTAINER}={PAUSE}")]),
    ]);
    loop {
        // What happens while they are listed comes again as events.
        let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs().to_string();
        let Some(listing) = gate.upgrade() else { return };
        let listed = listing.list(&docker).await;
        drop(listing);
        if listed.is_ok() {
            let options = EventsOptionsBuilder::default().filters(&filters).since(&since).build();
            keep_up(&gate, std::pin::pin!(docker.events(Some(options)))).await;
        }
        tokio::time::sleep(EVENTS_RETRY).await;
    }
}

/// Brings the filters up to what was listed and what events tell, until these break off.
async fn keep_up<E>(gate: &Weak<Gate>, mut events: impl Stream<Item = Result<EventMessage, E>> + Unpin) {
    let mut wait = WRITE_RETRY_MIN;
    while let Some(strong) = gate.upgrade() {
        let written = strong.write_all().await;
        drop(strong);
        let next = if written {
            wait = WRITE_RETRY_MIN;
            events.next().await
        } else {
            let Ok(next) = tokio::time::timeout(wait, events.next()).await else {
                wait = (wait * 2).min(WRITE_RETRY_MAX);
                continue;
            };
            next
        };
        let (Some(Ok(event)), Some(gate)) = (next, gate.upgrade()) else { return };
        gate.take(event);
        let gathered = tokio::time::Instant::now() + GATHER;
        while let Ok(Some(Ok(event))) = tokio::time::timeout_at(gathered, events.next()).await {
            gate.take(event);
        }
    }
}

const TABLE: &str = "drydock-ingress";
const EGRESS_TABLE: &str = "drydock-egress-rules";
const ROUTES_TABLE: &str = "drydock-egress";

fn accept(matches: Vec<Match>) -> Rule {
    Rule { matches, verdict: Verdict::Accept }
}

/// A table that lets everything pass.
fn open(name: &'static str, chain: Chain) -> Table {
    Table { name: name.into(), chain, sets: Vec::new(), rules: vec![accept(Vec::new())] }
}

/// The traffic that passes whatever the rules are: responses, and what the task's containers say to each other. As in a VPC, the task can
/// also resolve names and reach its agent.
fn always(chain: Chain) -> Vec<Vec<Match>> {
    const DNS: u16 = 53;
    if chain == Chain::Input {
        return vec![vec![Match::Established], vec![Match::Loopback]];
    }
    vec![
        vec![Match::Established],
        vec![Match::ToLoopback],
        // What is led to the own machine still has the device that it was meant for.
        vec![Match::Ipv4, Match::Destination(Ipv4Addr::LOCALHOST)],
        vec![Match::Protocol(17), Match::Ports(DNS, DNS)],
        vec![Match::Protocol(6), Match::Ports(DNS, DNS)],
    ]
}

/// The filter for the rules of one direction.
fn table<'a>(chain: Chain, rules: &[IngressRule], vpc: &str, members: impl Iterator<Item = &'a Member>) -> Table {
    let named: BTreeSet<&str> =
        rules.iter().map(|rule| &*rule.referenced_group_id).filter(|id| !id.is_empty()).collect();
    let mut sets: BTreeMap<&str, BTreeSet<Ipv4Addr>> = named.into_iter().map(|id| (id, BTreeSet::new())).collect();
    for member in members.filter(|member| member.vpc == vpc) {
        for group in &member.groups {
            if let Some(set) = sets.get_mut(group.as_str()) {
                set.insert(member.address);
            }
        }
    }
    Table {
        name: if chain == Chain::Input { TABLE } else { EGRESS_TABLE }.into(),
        chain,
        sets: sets.into_iter().map(|(group, set)| (group.to_owned(), set.into_iter().collect())).collect(),
        rules: always(chain)
            .into_iter()
            .chain(rules.iter().filter_map(|rule| matches(chain, rule)))
            .map(accept)
            .collect(),
    }
}

/// Where a task's routes lead: everywhere, or only to the ranges that are named.
fn routes(reachable: &[String]) -> Table {
    if reachable.is_empty() {
        return open(ROUTES_TABLE, Chain::Output);
    }
    let ranges = reachable.iter().filter_map(|range| Some(vec![Match::Ipv4, Match::Towards(range.parse().ok()?)]));
    let rules = always(Chain::Output).into_iter().chain(ranges).map(accept).collect();
    Table { name: ROUTES_TABLE.into(), chain: Chain::Output, sets: Vec::new(), rules }
}

/// What a rule allows. `None` where it can't be read: then it allows nothing.
fn matches(chain: Chain, rule: &IngressRule) -> Option<Vec<Match>> {
    let mut all = vec![Match::Ipv4];
    let protocol = match rule.ip_protocol.as_str() {
        "-1" => None,
        "icmp" => Some(1),
        "tcp" => Some(6),
        "udp" => Some(17),
        _ => return None,
    };
    all.push(match (chain, rule.referenced_group_id.as_str()) {
        (Chain::Input, "") => Match::Source(rule.cidr_ipv4.parse().ok()?),
        (Chain::Input, group) => Match::From(group.to_owned()),
        (_, "") => Match::Towards(rule.cidr_ipv4.parse().ok()?),
        (_, group) => Match::To(group.to_owned()),
    });
    all.extend(protocol.map(Match::Protocol));
    let ports = (u16::try_from(rule.from_port).ok()?, u16::try_from(rule.to_port).ok()?);
    if matches!(protocol, Some(6 | 17)) && ports != (0, u16::MAX) {
        all.push(Match::Ports(ports.0, ports.1));
    }
    Some(all)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use std::collections::BTreeMap;
    use std::convert::Infallible;
    use std::fs::read_link;
    use std::process::Command;
    use std::sync::Arc;
    use std::task::Poll;
    use std::time::{Duration, Instant};

    use drydock_proto::agent::{Ingress, IngressRule};
    use futures_util::stream::poll_fn;

    use super::{EventMessage, Gate, Guarded, Member, keep_up, table};
    use crate::netfilter::{Chain, Match};

    /// A process in a network namespace of its own.
    fn elsewhere() -> std::process::Child {
        let mut child = Command::new("unshare").args(["--net", "sleep", "60"]).spawn().unwrap();
        let network = |process: &str| read_link(format!("/proc/{process}/ns/net")).ok();
        let deadline = Instant::now() + Duration::from_secs(20);
        while network(&child.id().to_string()).is_none_or(|own| Some(own) == network("self")) {
            assert!(child.try_wait().unwrap().is_none(), "unshare has failed");
            assert!(Instant::now() < deadline, "unshare does nothing");
            std::thread::sleep(Duration::from_millis(5));
        }
        child
    }

    #[tokio::test]
    #[ignore = "needs root"]
    async fn what_could_not_be_written_is_tried_again() {
        let mut process = elsewhere();
        let gate = Arc::new(Gate::default());
        // For a moment its process can't be found.
        let guarded =
            Guarded { container: String::new(), pid: 0, vpc: String::new(), ingress: Ingress::default(), tables: None };
        gate.locked().guarded = BTreeMap::from([("task".to_owned(), guarded)]);
        let (asked, mut first) = tokio::sync::mpsc::unbounded_channel();
        let events = poll_fn(move |_| -> Poll<Option<Result<EventMessage, Infallible>>> {
            asked.send(()).unwrap();
            Poll::Pending
        });
        let weak = Arc::downgrade(&gate);
        let keeping = tokio::spawn(async move { keep_up(&weak, events).await });
        first.recv().await.unwrap();
        gate.locked().guarded.get_mut("task").unwrap().pid = process.id().into();
        let deadline = Instant::now() + Duration::from_secs(20);
        while gate.locked().guarded["task"].tables.is_none() {
            assert!(Instant::now() < deadline, "nobody tries again");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        keeping.abort();
        process.kill().unwrap();
        process.wait().unwrap();
    }

    // rule: 2.5/default-security-group
    #[test]
    fn groups_become_sets_of_their_members_addresses() {
        let member = |vpc: &str, groups: &[&str], address: &str| Member {
            vpc: vpc.into(),
            groups: groups.iter().map(|group| (*group).to_owned()).collect(),
            address: address.parse().unwrap(),
        };
        let members = [
            member("vpc-1", &["sg-app", "sg-x"], "10.0.0.5"),
            member("vpc-1", &["default"], "10.0.0.4"),
            member("vpc-2", &["sg-app"], "10.0.0.6"),
        ];
        let rule = |protocol: &str, (from_port, to_port), cidr: &str, group: &str| IngressRule {
            ip_protocol: protocol.into(),
            from_port,
            to_port,
            cidr_ipv4: cidr.into(),
            referenced_group_id: group.into(),
        };
        let rules = [
            rule("tcp", (80, 81), "10.0.0.0/8", ""),
            rule("-1", (0, 65_535), "", "sg-app"),
            rule("udp", (0, 65_535), "", "default"),
            rule("later", (0, 65_535), "0.0.0.0/0", ""),
        ];
        let made = table(Chain::Input, &rules, "vpc-1", members.iter());
        let address = |text: &str| vec![text.parse().unwrap()];
        assert_eq!(
            made.sets,
            [("default".to_owned(), address("10.0.0.4")), ("sg-app".to_owned(), address("10.0.0.5"))],
            "another control plane's tasks are in none"
        );
        let found: Vec<_> = made.rules.into_iter().skip(2).map(|rule| rule.matches).collect();
        let range = Match::Source("10.0.0.0/8".parse().unwrap());
        assert_eq!(
            found,
            [
                vec![Match::Ipv4, range, Match::Protocol(6), Match::Ports(80, 81)],
                vec![Match::Ipv4, Match::From("sg-app".into())],
                vec![Match::Ipv4, Match::From("default".into()), Match::Protocol(17)],
            ]
        );
    }
}
