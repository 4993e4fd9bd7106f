//! The directory that resolvers get: zones, records, instances, endpoints, load balancers, security groups and network interfaces, each
//! as one entry. An entry follows from one row of the state, so the difference between two versions costs as much as the rows
//! that changed.

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::frontends::{self, Frontend};
use drydock_kit::managed::Workload;
use drydock_kit::table::template::{at, items, number, text};
use drydock_kit::table::{Members, Records};
use drydock_kit::{Document as _, Scope, State};
use drydock_proto::edge::Gateway;
use drydock_proto::resolver::entry::Kind;
use drydock_proto::resolver::{
    Endpoint, Entry, Instance, Interface, Listener, LoadBalancer, RecordSet, SecurityGroup, Service, Zone,
};
use drydock_proto::{ecs, elasticloadbalancingv2 as elb};
use drydock_state::balancing::address_of;
use drydock_state::query::agent;
use drydock_state::row::AttachmentRow;
use drydock_state::{DocumentKey, ServiceKey, TaskKey, registries, service_connect};
use serde_json::Value;

use crate::servicediscovery::instances::{self, ALIAS, CNAME, IPV4, IPV6, PORT};
use crate::servicediscovery::{INSTANCE, NAMESPACE, SERVICE, dns_records};
use crate::{last, route53, servicediscovery};

/// How long clients may remember that a name is missing, unless a namespace says otherwise. It is Cloud Map's default, in seconds.
pub(crate) const NEGATIVE_TTL_S: u32 = 15;
/// The TTL of a database's endpoint in seconds, as on AWS.
const ENDPOINT_TTL_S: u32 = 5;
/// Cloud Map's instances get traffic whatever their revision is.
const NO_REVISION: u64 = 0;

/// The entries that differ between two versions of the state, by key. A removed entry has no kind. With an empty state as `earlier`,
/// this is the whole directory.
#[must_use]
pub fn changes(earlier: &State, now: &State) -> BTreeMap<String, Entry> {
    let (old_documents, documents) = (earlier.all_documents(), now.all_documents());
    let keys: Vec<DocumentKey> = documents.changed_since(&old_documents).cloned().collect();
    let groups = now.security_groups().changed_since(earlier.security_groups());
    let mut tasks = now.changed_tasks(earlier);
    let mut services: BTreeSet<ServiceKey> = now.changed_offers(earlier).collect();
    // Services may name their namespace by its name, which now leads to another namespace or to none.
    let namespaces = servicediscovery::TABLE.prefix(servicediscovery::TABLE.kind(NAMESPACE));
    if keys.iter().any(|key| key.name.starts_with(&namespaces)) {
        services.extend(now.discoverable_services());
        tasks.extend(services.iter().flat_map(|service| now.live_tasks_of(*service)).map(|task| task.key));
    }
    // A revision stops offering its endpoints when its last task ends.
    services
        .extend(tasks.iter().filter_map(|key| Some(now.task(*key).or_else(|| earlier.task(*key))?.service?.service)));
    let entries = |state: &State| -> BTreeMap<String, Kind> {
        let mut all: BTreeMap<String, Kind> = keys.iter().filter_map(|key| of_document(state, key)).collect();
        all.extend(keys.iter().filter_map(|key| of_hosted_zone(state, key)).flatten());
        all.extend(keys.iter().filter_map(|key| of_workload(state, key)).flatten());
        all.extend(keys.iter().filter_map(|key| of_gateway(state, key)).flatten());
        all.extend(keys.iter().filter_map(|key| of_frontend(state, key)).flatten());
        all.extend(tasks.iter().filter_map(|key| of_task(state, *key)));
        all.extend(tasks.iter().filter_map(|key| targets(state, *key)).flatten());
        all.extend(services.iter().filter_map(|key| endpoints(state, *key)).flatten());
        all.extend(tasks.iter().filter_map(|key| interface(state, *key)));
        all.extend(groups.iter().filter_map(|group| security_group(state, group)));
        all
    };
    let (old, new) = (entries(earlier), entries(now));
    let removed = old.keys().filter(|key| !new.contains_key(*key)).map(|key| (key.clone(), Entry::default()));
    let changed = new.iter().filter(|(key, kind)| old.get(*key) != Some(kind));
    removed.chain(changed.map(|(key, kind)| (key.clone(), Entry { kind: Some(kind.clone()) }))).collect()
}

/// The zones, the records and Cloud Map's services that were created in one region.
#[must_use]
pub fn names(state: &State, scope: &Scope) -> Vec<Kind> {
    let cloud_map = Records::new(&servicediscovery::TABLE, state, scope);
    let hosted = Records::new(&route53::TABLE, state, scope);
    let rows = |records: &Records<'_>, kind: &str| records.all(records.kind(kind));
    let mut names = Vec::new();
    names.extend(rows(&cloud_map, NAMESPACE).iter().filter_map(|row| namespace(state, scope, &row.members)));
    names.extend(rows(&hosted, route53::ZONE).iter().flat_map(|row| hosted_zone(state, &row.members)));
    names.extend(rows(&cloud_map, SERVICE).iter().filter_map(|row| service(&row.members)));
    names.extend(rows(&hosted, route53::RECORD).iter().map(|row| record_set(&row.members)));
    names
}

fn of_document(state: &State, key: &DocumentKey) -> Option<(String, Kind)> {
    let (scope, name) = (&**state.scope(key.scope)?, &*key.name);
    if *key.kind == *elb::LoadBalancer::KIND {
        return Some((name.to_owned(), load_balancer(state, &state.document(scope, name)?)));
    }
    if *key.kind == *elb::Listener::KIND {
        return Some((name.to_owned(), listener(&state.document(scope, name)?)?));
    }
    let (table, rest) = name.split_once('/')?;
    let table = [&servicediscovery::TABLE, &route53::TABLE].into_iter().find(|known| known.name == table)?;
    let (records, (kind, rest)) = (Records::new(table, state, scope), rest.split_once('/')?);
    if kind == INSTANCE {
        let (service, id) = rest.split_once('\0')?;
        return Some(instance(
            service,
            instances::find(&records, service, id, || instances::task(state, service, id))?,
            NO_REVISION,
        ));
    }
    let row = records.get(name)?.members;
    let kind = match kind {
        NAMESPACE => namespace(state, scope, &row)?,
        SERVICE => service(&row)?,

        route53::RECORD => record_set(&row),
        _ => return None,
    };
    Some((name.to_owned(), kind))
}

/// Tasks reach an API or a function's URL like an internet-facing load balancer.
fn of_gateway(state: &State, key: &DocumentKey) -> Option<[(String, Kind); 2]> {
    let scope = state.scope(key.scope).filter(|_| *key.kind == *Gateway::KIND)?;
    let Gateway { arn, address, port, .. } = state.document(scope, &key.name)?;
    let listener = Listener { arn: arn.clone(), load_balancer_arn: arn.clone(), port };
    let balancer = LoadBalancer { arn: arn.clone(), address, ..LoadBalancer::default() };
    Some([(format!("listener/{arn}"), Kind::Listener(listener)), (arn, Kind::LoadBalancer(balancer))])
}

/// Tasks reach a distribution or a search domain like a load balancer that has a name.
fn of_frontend(state: &State, key: &DocumentKey) -> Option<Vec<(String, Kind)>> {
    let scope = state.scope(key.scope).filter(|_| *key.kind == *Frontend::KIND)?;
    let frontend: Frontend = state.document(scope, &key.name)?;
    let mut entries = Vec::from(own_zone(&frontend.dns_name, vec![frontend.address.clone()]));
    for listener in frontends::listeners(&frontend).into_iter().filter(|one| one.port != frontends::MACHINE_PORT) {
        let entry =
            Listener { arn: listener.arn.clone(), load_balancer_arn: frontend.arn.clone(), port: listener.port.into() };
        entries.push((listener.arn, Kind::Listener(entry)));
    }
    let balancer = LoadBalancer {
        arn: frontend.arn.clone(),
        address: frontend.address,
        is_internal: !frontend.vpc_id.is_empty(),
        vpc_id: known_vpc(state, &frontend.vpc_id),
        security_groups: frontend.security_groups.iter().map(|id| state.group_name(id).to_owned()).collect(),
    };
    entries.push((frontend.arn, Kind::LoadBalancer(balancer)));
    Some(entries)
}

/// The endpoints of a database or a cache.
fn of_workload(state: &State, key: &DocumentKey) -> Option<Vec<(String, Kind)>> {
    let scope = state.scope(key.scope).filter(|_| *key.kind == *Workload::KIND)?;
    let workload: Workload = state.document(scope, &key.name)?;
    let addresses: Vec<String> = workload.server_run.iter().map(|_| workload.address.clone()).collect();
    Some(workload.dns_names.iter().flat_map(|name| own_zone(name, addresses.clone())).collect())
}

/// An endpoint is a zone of its own, so the names of real resources still resolve elsewhere.
fn own_zone(name: &str, addresses: Vec<String>) -> [(String, Kind); 2] {
    let zone = Zone { id: name.to_owned(), name: name.to_owned(), negative_ttl_s: 1, ..Zone::default() };
    let records = RecordSet {
        zone_id: name.to_owned(),
        name: name.to_owned(),
        r#type: "A".to_owned(),
        ttl_s: ENDPOINT_TTL_S,
        values: addresses,
        ..RecordSet::default()
    };
    [(format!("zone/{name}"), Kind::Zone(zone)), (format!("address/{name}"), Kind::RecordSet(records))]
}

fn of_task(state: &State, key: TaskKey) -> Option<(String, Kind)> {
    let task = state.task(key)?;
    let service = registries::id_of(state.registry_of(task)?);
    let records = Records::new(&servicediscovery::TABLE, state, state.scope(state.cluster(key.cluster)?.scope)?);
    let found = instances::find(&records, service, &key.to_string(), || task.is_running().then_some(&**task))?;
    Some(instance(service, found, NO_REVISION))
}

fn interface(state: &State, key: TaskKey) -> Option<(String, Kind)> {
    let task = state.task(key).filter(|task| !task.is_stopped())?;
    let (address, subnet) = (task.private_ipv4?, task.attachments.iter().find_map(AttachmentRow::subnet)?);
    let machine = Some(address_of(state.instance(task.instance_key()?)?)).filter(|machine| !machine.is_empty())?;
    let (vpc_id, security_groups) = (state.vpc_of(subnet), state.group_names_of(task));
    let interface = Interface { ipv4: address.to_string(), vpc_id, security_groups, machine };
    Some((format!("interface/{key}"), Kind::Interface(interface)))
}

fn security_group(state: &State, id: &str) -> Option<(String, Kind)> {
    let rules = state.security_groups().get(id)?;
    let (ingress, egress) = (rules.ingress.iter().map(agent::rule).collect(), agent::egress(&[rules]));
    Some((format!("security-group/{id}"), Kind::SecurityGroup(SecurityGroup { id: id.to_owned(), ingress, egress })))
}

/// The endpoints that a service offers by Service Connect.
fn endpoints(state: &State, key: ServiceKey) -> Option<impl Iterator<Item = (String, Kind)>> {
    let entry = move |endpoint: Endpoint| {
        (
            format!("endpoint/{}/{}/{}", key.number, endpoint.namespace_id, endpoint.discovery_name),
            Kind::Endpoint(endpoint),
        )
    };
    Some(state.endpoints(state.service(key)?).into_iter().map(entry))
}

/// A running task as a target of each endpoint that its revision offers.
fn targets(state: &State, key: TaskKey) -> Option<Vec<(String, Kind)>> {
    let task = state.task(key).filter(|task| task.is_running())?;
    let (revision, definition) = (state.revision(task.revision_key()?)?, &state.definition(&task.definition)?.document);
    let namespace = state.connect_namespace(revision)?;
    let target = |offer: &ecs::ServiceConnectService| {
        let (container, port) = service_connect::port_of(offer, definition)?;
        let own_port = offer.ingress_port_override.filter(|_| definition.network_mode() == ecs::NetworkMode::Awsvpc);
        let registry = ecs::ServiceRegistry {
            container_name: container.name.clone(),
            container_port: own_port.or(port.container_port),
            ..Default::default()
        };
        let service = format!("{}/{}", namespace.id(), service_connect::discovery_name(offer));
        Some(instance(&service, instances::of_task_at(state, task, &registry)?, revision.key.number))
    };
    Some(service_connect::configuration(revision)?.services.iter().filter_map(target).collect())
}

/// A name as the directory has it. Route 53 stores `*` by its number.
fn dns_name(name: &str) -> String {
    name.trim_end_matches('.').to_lowercase().replace("\\052", "*")
}

fn seconds(members: &Members, path: &str) -> u32 {
    u32::try_from(number(members, path)).unwrap_or(u32::MAX)
}

/// A stack may name the VPC of an AWS account, which stands for every VPC here.
fn known_vpc(state: &State, id: &str) -> String {
    if state.has_vpc(id) { id.to_owned() } else { String::new() }
}

fn namespace(state: &State, scope: &Scope, row: &Members) -> Option<Kind> {
    const TTL: &str = "Properties.DnsProperties.SOA.TTL";
    let zone = Zone {
        id: text(row, "Id").to_owned(),
        name: dns_name(text(row, "Name")),
        is_public: text(row, "Type") == "DNS_PUBLIC",
        region: scope.region.clone(),
        vpc_id: known_vpc(state, text(row, "Vpc")),
        negative_ttl_s: at(row, TTL).map_or(NEGATIVE_TTL_S, |_| seconds(row, TTL)),
    };
    (text(row, "Type") != "HTTP").then_some(Kind::Zone(zone))
}

fn of_hosted_zone(state: &State, key: &DocumentKey) -> Option<Vec<(String, Kind)>> {
    let records = Records::new(&route53::TABLE, state, state.scope(key.scope)?);
    key.name.strip_prefix("route53/")?.strip_prefix(route53::ZONE)?;
    let entries = hosted_zone(state, &records.get(&key.name)?.members).into_iter().enumerate();
    Some(entries.map(|(index, zone)| (format!("{}/{index}", key.name), zone)).collect())
}

/// A private zone has one entry for each of its VPCs. These share their id, and so their records.
fn hosted_zone(state: &State, row: &Members) -> Vec<Kind> {
    let zone = Zone {
        id: last(text(row, "Id")),
        name: dns_name(text(row, "Name")),
        negative_ttl_s: NEGATIVE_TTL_S,
        ..Zone::default()
    };
    if at(row, "Config.PrivateZone") != Some(&Value::Bool(true)) {
        return vec![Kind::Zone(Zone { is_public: true, ..zone })];
    }
    let in_vpc = |vpc: &Members| Zone {
        region: text(vpc, "VPCRegion").to_owned(),
        vpc_id: known_vpc(state, text(vpc, "VPCId")),
        ..zone.clone()
    };
    items(row, "VPCs").map(in_vpc).map(Kind::Zone).collect()
}

fn record_set(row: &Members) -> Kind {
    let is_standby = text(row, "Failover") == "SECONDARY";
    Kind::RecordSet(RecordSet {
        zone_id: text(row, "HostedZoneId").to_owned(),
        name: dns_name(text(row, "Name")),
        r#type: text(row, "Type").to_owned(),
        ttl_s: seconds(row, "TTL"),
        values: items(row, "ResourceRecords").map(|record| text(record, "Value").to_owned()).collect(),
        alias: dns_name(text(row, "AliasTarget.DNSName")),
        weight: if row.contains_key("Weight") { seconds(row, "Weight") } else { (!is_standby).into() },
    })
}

fn service(row: &Members) -> Option<Kind> {
    let service = Service {
        id: text(row, "Id").to_owned(),
        zone_id: text(row, "NamespaceId").to_owned(),
        name: dns_name(text(row, "Name")),
        ttls_s: dns_records(row).into_iter().collect(),
        is_weighted: text(row, "DnsConfig.RoutingPolicy") == "WEIGHTED",
    };
    (!service.ttls_s.is_empty() && text(row, "Type") != "HTTP").then_some(Kind::Service(service))
}

fn instance(service: &str, found: instances::Instance, revision: u64) -> (String, Kind) {
    let attribute = |name: &str| found.attributes.get(name).cloned();
    let instance = Instance {
        service_id: service.to_owned(),
        ipv4: attribute(IPV4).or_else(|| attribute(ALIAS)).unwrap_or_default(),
        ipv6: attribute(IPV6).unwrap_or_default(),
        port: attribute(PORT).and_then(|port| port.parse().ok()).unwrap_or_default(),
        cname: dns_name(&attribute(CNAME).unwrap_or_default()),
        is_healthy: found.is_healthy,
        id: found.id,
        machine: found.machine,
        revision,
    };
    (format!("{service}/{}", instance.id), Kind::Instance(instance))
}

fn load_balancer(state: &State, found: &elb::LoadBalancer) -> Kind {
    Kind::LoadBalancer(LoadBalancer {
        arn: found.load_balancer_arn().to_owned(),
        address: found.dns_name().to_owned(),
        is_internal: found.scheme() == elb::LoadBalancerSchemeEnum::Internal,
        vpc_id: known_vpc(state, found.vpc_id()),
        security_groups: found.security_groups.iter().map(|id| state.group_name(id).to_owned()).collect(),
    })
}

fn listener(found: &elb::Listener) -> Option<Kind> {
    let listener = Listener {
        arn: found.listener_arn().to_owned(),
        load_balancer_arn: found.load_balancer_arn().to_owned(),
        port: u32::try_from(found.port()).ok()?,
    };
    (found.protocol() != elb::ProtocolEnum::Udp).then_some(Kind::Listener(listener))
}
