//! Tells people which databases, caches and search domains run, and why the others don't. No write depends on this.

use drydock_kit::managed::Workload;
use drydock_kit::table::rows::set;
use drydock_kit::table::template::{number, text, texts};
use drydock_kit::table::{Answered, Described, Members, Records};
use drydock_kit::{Integration, Millis, Query, State};
use drydock_state::query::catalog::{Entry, Reference};
use drydock_state::query::component::{Category, Component, Condition};
use serde_json::json;

use crate::provision::{PASSWORD, secrets_of};
use crate::resource::{Resource, condition_at, is_on};
use crate::{elasticache, opensearch, preloads, rds};

macro_rules! described {
    ($service:ident, $resource:ident) => {
        Described {
            service: &$service::TABLE,
            kind: $service::$resource.kind,
            is_notable: true,
            describe: |records, row| warning(&$service::$resource, records, row),
        }
    };
}

pub(crate) const DESCRIBED: &[Described] = &[
    described!(rds, INSTANCE),
    described!(rds, CLUSTER),
    described!(elasticache, CLUSTER),
    described!(elasticache, GROUP),
    described!(opensearch, DOMAIN),
];

/// Whether a row only stands for a part of an Aurora cluster or a replication group.
fn is_member(resource: &Resource, row: &Members) -> bool {
    [rds::CLUSTER.id, elasticache::GROUP.id].iter().any(|owner| resource.id != *owner && row.contains_key(*owner))
}

fn host(resource: &Resource, records: &Records<'_>, row: &Members) -> String {
    match records.service.name {
        "rds" => [text(row, "Endpoint.Address"), text(row, "Endpoint")].concat().to_lowercase(),
        "opensearch" => text(row, opensearch::HOST).to_owned(),
        _ => elasticache::endpoints::primary(records.scope, resource, row),
    }
}

fn port(records: &Records<'_>, row: &Members) -> u64 {
    if records.service.name == "opensearch" { 443 } else { number(row, "Port") }
}

/// What people call the resources of a service.
fn noun(records: &Records<'_>) -> &'static str {
    match records.service.name {
        "rds" => "Database",
        "opensearch" => "Search domain",
        _ => "Cache",
    }
}

/// Warns about the settings of a running resource that are only stored, and that an application would miss.
fn without_effect(id: &str, row: &Members, workload: &Workload) -> Entry {
    let libraries = preloads::warning(workload);
    let settings = [
        ("MultiAZ", "there is one server, on one machine, and no failover"),
        ("PubliclyAccessible", "the endpoint resolves only in tasks"),
        ("IAMDatabaseAuthenticationEnabled", "every login needs a password"),
        ("AutomaticFailoverEnabled", "there is one server, which is empty after a restart"),
    ];
    let chosen = settings.into_iter().filter(|(field, _)| is_on(row, field));
    let preloaded = libraries.as_deref().map(|consequence| ("preloaded libraries", consequence));
    let (fields, consequences): (Vec<_>, Vec<_>) = chosen.chain(preloaded).unzip();
    Entry::new(&format!("{id}'s choice of {}", fields.join(" and ")), consequences.join("; "), Vec::new())
}

fn warning(resource: &Resource, records: &Records<'_>, row: &Members) -> Entry {
    let (id, state) = (text(row, resource.id), records.state);
    let reason = match resource.workload(state, records.scope, row) {
        _ if is_member(resource, row) => return Entry::default(),
        None => String::new(),
        Some(workload) if workload.is_abandoned => format!(", because the image {} couldn't be pulled", workload.image),
        Some(workload) if workload.is_simulated(state) => ", because its task is simulated".to_owned(),
        Some(workload) => return without_effect(id, row, &workload),
    };
    let (host, arn) = (host(resource, records, row), text(row, records.kind(resource.kind).arn));
    let consequence = format!("no {} answers at {host}{reason}", noun(records).to_lowercase());
    let mut entry = Entry::new(id, consequence, vec![Reference::Host(host), Reference::Arn(arn.to_owned())]);
    entry.listens = listens(row);
    entry
}

/// Whether something keeps a server from accepting connections. An ordinary start or restart doesn't count.
fn is_unhealthy(state: &State, workload: &Workload, now: Millis) -> bool {
    match workload.status(state) {
        _ if workload.is_cut_off(state, now) => true,
        // A restore keeps the check failing for as long as it loads data.
        "creating" if workload.source.is_empty() && workload.failing_check(state).is_some() => true,
        "available" | "stopped" => false,
        "failed" => true,
        _ => workload.failures > 0 || workload.instance(state).is_none_or(|host| !host.agent_connected),
    }
}

/// ListDatabases: the databases and caches of all regions, and the snapshots that the controllers don't have.
pub(crate) fn answer(asked: &Records<'_>, _: &Members) -> Answered {
    let mut databases = Vec::new();
    let mut snapshots = Vec::new();
    for scope in asked.state.scopes().filter(|scope| scope.account == asked.scope.account) {
        let query = Query::at(asked.state, scope, asked.now);
        databases.extend(each(&query, listed));
        snapshots.extend(unreplicated_snapshots(&query));
    }
    Ok(set(json!({ "databases": databases, "unreplicatedSnapshots": snapshots })))
}

fn unreplicated_snapshots(query: &Query<'_>) -> Vec<Members> {
    let mut found = Vec::new();
    for resource in [&rds::SNAPSHOT, &rds::CLUSTER_SNAPSHOT] {
        let prefix = format!("{}/", resource.prefix);
        for (name, files) in query.state.documents_from::<Workload>(query.scope, &prefix, "") {
            if files.is_archived() || files.is_abandoned || files.is_deleted {
                continue;
            }
            let (status, problem) = condition_at(query.state, &files, query.now);
            found.push(set(json!({
                "name": name.strip_prefix(&prefix), "kind": resource.noun, "engine": "snapshot", "region": query.scope.region,
                "status": status, "host": files.host_name(query.state), "volume": files.volume,
                "problem": problem.as_deref().or_else(|| replication_obstacle(query.state, &files)),
                "unhealthy": status == "failed" || files.failures > 0,
            })));
        }
    }
    found
}

/// Why the controllers can't keep the snapshots of a workload's host.
fn replication_obstacle(state: &State, workload: &Workload) -> Option<&'static str> {
    if !workload.has_local_data() || workload.can_archive(state) {
        None
    } else {
        Some("Snapshots stay on this machine, because its agent uses a remote Docker engine.")
    }
}

/// Describes each database and cache of a region.
fn each<T>(query: &Query<'_>, describe: fn(&Resource, &Records<'_>, &Members) -> T) -> Vec<T> {
    let mut found = Vec::new();
    for resource in [&rds::INSTANCE, &rds::CLUSTER, &elasticache::CLUSTER, &elasticache::GROUP, &opensearch::DOMAIN] {
        let records = Records { now: query.now, ..resource.records(query.state, query.scope) };
        let rows = resource.all(query.state, query.scope);
        found.extend(rows.filter(|row| !is_member(resource, row)).map(|row| describe(resource, &records, &row)));
    }
    found
}

fn listed(resource: &Resource, records: &Records<'_>, row: &Members) -> Members {
    let (state, scope) = (records.state, records.scope);
    let workload = resource.workload(state, scope, row);
    let running = workload.as_ref().filter(|workload| !workload.is_abandoned);
    let task = running.and_then(|workload| workload.task(state)).filter(|task| !task.is_stopped());
    let problem = workload.as_ref().and_then(|workload| condition_at(state, workload, records.now).1);
    let idle = rds::is_empty_cluster(row).then_some("An Aurora cluster runs only while it has an instance.");
    set(json!({
        "name": text(row, resource.id), "kind": resource.noun, "region": scope.region, "engine": text(row, "Engine"),
        "status": running.map_or("recorded", |workload| condition_at(state, workload, records.now).0),
        "endpoint": format!("{}:{}", host(resource, records, row), port(records, row)),
        "address": task.and_then(|task| task.private_ipv4), "task": task.map(|task| task.key.to_string()),
        "host": running.and_then(|workload| workload.host_name(state)),
        "hostId": running.and_then(|workload| workload.instance(state)).map(|host| host.key.to_string()),
        "volume": running.map(|workload| &workload.volume).filter(|volume| !volume.is_empty()),
        "image": workload.as_ref().map(|workload| &workload.image),
        "problem": problem.as_deref().or(idle),
        "warnings": running.map(|workload| notes(state, workload)),
        "unhealthy": running.is_some_and(|workload| is_unhealthy(state, workload, records.now)),
        "user": row.get("MasterUsername"), "database": row.get("DBName").or(row.get("DatabaseName")),
        "passwordSecret": secrets_of(state, scope, &resource.workload_name(row)).remove(PASSWORD),
        "usesTls": row.get("TransitEncryptionEnabled"),
        "needsPassword": workload.is_none() && !row.contains_key("MasterUserSecret"),
        "arn": text(row, records.kind(resource.kind).arn),
    }))
}

fn notes(state: &State, workload: &Workload) -> Vec<String> {
    let obstacle = replication_obstacle(state, workload).filter(|_| !workload.has_lost_volume(state));
    preloads::warning(workload).into_iter().chain(obstacle.map(str::to_owned)).collect()
}

/// A search domain has no single port, and only the edges connect to its task.
fn listens(row: &Members) -> Option<(u16, Vec<String>)> {
    if row.contains_key(opensearch::HOST) {
        return None;
    }
    let groups = texts(row.get("VpcSecurityGroupIds").or(row.get("SecurityGroupIds"))).into_iter().map(str::to_owned);
    u16::try_from(number(row, "Port")).ok().map(|port| (port, groups.collect()))
}

fn component(resource: &Resource, records: &Records<'_>, row: &Members) -> Component {
    let (listed, warning) = (listed(resource, records, row), warning(resource, records, row));
    let workload = resource.workload(records.state, records.scope, row);
    let is_only_recorded = workload.is_none_or(|one| one.is_abandoned || one.is_simulated(records.state));
    let field = |name| text(&listed, name).to_owned();
    let (condition, status, problem) = match text(&listed, "status") {
        "stopped" => (Condition::Idle, "stopped", field("problem")),
        _ if is_only_recorded => {
            (Condition::Warning, "recorded", format!("The resource is only recorded: {}.", warning.summary.consequence))
        }
        status if is_on(&listed, "unhealthy") => (Condition::Failing, status, field("problem")),
        status => {
            (if status == "available" { Condition::Healthy } else { Condition::Changing }, status, field("problem"))
        }
    };
    let reader = match records.service.name {
        "rds" => text(row, "ReaderEndpoint").to_lowercase(),
        "opensearch" => String::new(),
        _ => elasticache::endpoints::host(records.scope, text(row, resource.id), "reader"),
    };
    let engine = format!("{} {}", field("engine"), text(row, "EngineVersion"));
    let facts = [("Endpoint", "endpoint"), ("Address", "address"), ("Machine", "host"), ("Image", "image")];
    Component {
        kind: noun(records),
        name: field("name"),
        arn: text(row, records.kind(resource.kind).arn).to_owned(),
        condition,
        status: status.to_owned(),
        problem,
        facts: [("Engine", engine.clone())]
            .into_iter()
            .chain(facts.map(|(label, name)| (label, field(name))))
            .collect(),
        summary: engine,
        references: [host(resource, records, row), reader]
            .into_iter()
            .filter(|host| !host.is_empty())
            .map(Reference::Host)
            .collect(),
        listens: listens(row),
        task: field("task"),
        ..Component::default()
    }
}

pub(crate) struct Databases;

impl Integration for Databases {
    fn components(&self, query: &Query<'_>, category: Category) -> Vec<Component> {
        if category == Category::Database { each(query, component) } else { Vec::new() }
    }
}
