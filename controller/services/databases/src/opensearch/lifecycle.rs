//! Creates, changes and deletes search domains. A deleted domain's row is removed at once, and its workload follows. Each workload has a
//! name of its own, so the domain's name can be used again in the meantime.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::frontends::{ENGINE_PORT, Frontend, FrontendKind, SEARCH_WORKLOADS, free_address};
use drydock_kit::managed::{Server, Workload, subnets_or_default};
use drydock_kit::table::rows::set;
use drydock_kit::table::template::{at, join, text, texts};
use drydock_kit::table::{Answered, Does, Members};
use drydock_kit::{Apply, AwsError, Leader, Scope, State, refused};
use drydock_policy::{Document, Statement, wildcard};
use serde_json::{Value, json};

use super::versions::{self, Version};
use super::{DOMAIN, HOST, describe};
use crate::engines::{Engine, memory_mib};
use crate::provision::{Order, Provision, runs_engines};
use crate::resource::{WORKLOAD, label};

/// The memory that the engine reserves, and the least and the most that it may use. Half of the limit is its heap.
const RESERVED_MIB: u32 = 1_024;
const LIMIT_MIB: std::ops::RangeInclusive<u32> = 2_048..=8_192;
const SUBNETS: &str = "VPCOptions.SubnetIds";
const GROUPS: &str = "VPCOptions.SecurityGroupIds";

fn invalid(origin: Origin, message: impl Into<String>) -> AwsError {
    refused(origin, "ValidationException", message)
}

/// The engine that a write starts, if any.
pub(crate) fn order(state: &State, _: &Scope, operation: &str, request: &Members) -> Result<Order, AwsError> {
    let version = match operation {
        "CreateDomain" if runs_engines(state) => {
            request.get("EngineVersion").map_or(Some(versions::DEFAULT), Value::as_str)
        }
        "UpgradeDomain" => Some(text(request, "TargetVersion")),
        _ => None,
    };
    let major = version.and_then(Version::parse).and_then(Version::engine_major);
    Ok(Order { engine: Engine::of_search().zip(major.map(|major| major.to_string())), ..Order::default() })
}

/// Gives a new domain its version, and keeps the master user's password out of the log, because nothing checks it.
pub(super) fn screen(leader: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    let name = text(request, DOMAIN.id);
    let is_allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-');
    if !(3..=28).contains(&name.len())
        || !name.starts_with(|first: char| first.is_ascii_lowercase())
        || !name.bytes().all(is_allowed)
    {
        return Err(invalid(
            Aws,
            "A domain's name has 3 to 28 small letters, digits and hyphens, and starts with a letter.",
        ));
    }
    if DOMAIN.get(leader.state, leader.scope, request).is_err() {
        let version = request.entry("EngineVersion").or_insert(json!(versions::DEFAULT));
        if version.as_str().and_then(Version::parse).is_none() {
            return Err(invalid(Aws, "EngineVersion must have the form OpenSearch_X.Y or Elasticsearch_X.Y."));
        }
    }
    if let Some(Value::Object(security)) = request.get_mut("AdvancedSecurityOptions") {
        security.remove("MasterUserOptions");
    }
    Ok(())
}

pub(super) fn create(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let (provision, mut fields) = Provision::split(request);
    complete_network(apply, &mut fields)?;
    let (name, scope) = (text(&fields, DOMAIN.id).to_owned(), apply.scope);
    // No domain on AWS has such a name, so the cluster's resolvers never hide a real one.
    let kind = if fields.contains_key("VPCOptions") { "vpc" } else { "search" };
    let host = format!("{kind}-{name}-drydock{}.{}.es.amazonaws.com", label(scope), scope.region);
    let workload = format!("{SEARCH_WORKLOADS}{name}-{:.8}", apply.ids.hex32());
    fields.extend(set(json!({ HOST: host, WORKLOAD: workload, "Engine": "opensearch" })));
    let row = DOMAIN.write(apply, Does::Create, fields)?;
    if !provision.image.is_empty() {
        let address = free_address(apply.state);
        let address =
            address.ok_or_else(|| refused(Gap, "LimitExceededException", "The cluster has no address left."))?;
        let workload = Workload { starts_as_root: true, ..DOMAIN.with_volume(apply, &row) };
        let frontend = Frontend { address: address.to_string(), ..Frontend::default() };
        settle(apply, &row, provision.equip(apply.state, workload), &frontend);
    }
    Ok(DOMAIN.response(apply, row))
}

pub(super) fn update(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let (mut row, mut changes) = (DOMAIN.get(apply.state, apply.scope, request)?, request.clone());
    let is_dry_run = changes.remove("DryRun") == Some(Value::Bool(true));
    changes.remove("DryRunMode");
    if changes.get("VPCOptions").and_then(Value::as_object).is_some_and(|options| !options.is_empty())
        && !row.contains_key("VPCOptions")
    {
        return Err(invalid(Aws, "A domain with a public endpoint can't be moved into a VPC."));
    }
    // As on AWS, a structure keeps the fields that the request leaves out.
    join(&mut row, changes);
    complete_network(apply, &mut row)?;
    if !is_dry_run {
        row = DOMAIN.write(apply, Does::Change, row)?;
        follow(apply, &row, |_| {});
    }
    Ok(describe::config_of(&row))
}

pub(super) fn upgrade(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let (provision, request) = Provision::split(request);
    let row = DOMAIN.get(apply.state, apply.scope, &request)?;
    let target = text(&request, "TargetVersion");
    if request.get("PerformCheckOnly") != Some(&Value::Bool(true)) {
        let name = format!("Upgrade from {} to {target}", text(&row, "EngineVersion"));
        let row = DOMAIN.edit(apply, &row, json!({ "EngineVersion": target, "UpgradeName": name }))?;
        follow(apply, &row, |workload| {
            if !provision.image.is_empty() {
                workload.image.clone_from(&provision.image);
                workload.restart("upgrading");
            }
        });
    }
    Ok(request)
}

pub(super) fn delete(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let row = DOMAIN.write(apply, Does::Delete, request.clone())?;
    if let Some(mut workload) = DOMAIN.workload(apply.state, apply.scope, &row) {
        // By the workload's end, the row may be that of a new domain.
        workload.record.clear();
        workload.delete();
        DOMAIN.store(apply, &row, &workload);
    }
    apply.remove_document::<Frontend>(apply.scope, text(&row, "ARN"));
    let mut response = DOMAIN.response(apply, row);
    response[DOMAIN.noun]["Deleted"] = true.into();
    Ok(response)
}

/// Adds the VPC and the zones of a domain's subnets. Options without subnets mean a public endpoint.
fn complete_network(apply: &Apply<'_>, fields: &mut Members) -> Result<(), AwsError> {
    let known = apply.state.known_subnets(apply.scope);
    let ids = texts(at(fields, SUBNETS));
    let Some(first) = ids.first() else {
        fields.remove("VPCOptions");
        return Ok(());
    };
    let zone = |id: &&str| {
        let subnet = known.iter().find(|subnet| &*subnet.id == *id);
        let missing = || invalid(Origin::missing(id), format!("The subnet {id:.64} doesn't exist."));
        Ok(subnet.ok_or_else(missing)?.availability_zone.to_string())
    };
    let zones = ids.iter().map(zone).collect::<Result<Vec<String>, AwsError>>()?;
    let network = json!({ "VPCOptions": { "VPCId": apply.state.vpc_of(first), "AvailabilityZones": zones } });
    join(fields, set(network));
    Ok(())
}

/// Changes the workload of a domain that runs, and brings it in line with the row.
fn follow(apply: &mut Apply<'_>, row: &Members, change: impl FnOnce(&mut Workload)) {
    let frontend = apply.state.document::<Frontend>(apply.scope, text(row, "ARN"));
    if let Some((mut workload, frontend)) = DOMAIN.workload(apply.state, apply.scope, row).zip(frontend) {
        change(&mut workload);
        settle(apply, row, workload, &frontend);
    }
}

fn settle(apply: &mut Apply<'_>, row: &Members, mut workload: Workload, frontend: &Frontend) {
    let sorted = |path| {
        let mut items: Vec<String> = texts(at(row, path)).into_iter().map(str::to_owned).collect();
        items.sort();
        items
    };
    let class = text(row, "ClusterConfig.InstanceType").trim_end_matches(".search");
    let limit_mib = memory_mib(class).clamp(*LIMIT_MIB.start(), *LIMIT_MIB.end());
    let environment = [
        // AWS puts the account and a colon before the name, which the free engine refuses.
        ("CLUSTER_NAME", text(row, DOMAIN.id).to_owned()),
        ("HEAP_MIB", (limit_mib / 2).to_string()),
        ("PORT", ENGINE_PORT.to_string()),
        ("POSES_AS_ELASTICSEARCH", text(row, "EngineVersion").starts_with("Elasticsearch").to_string()),
    ];
    workload.set_server(Server {
        name: "opensearch".to_owned(),
        environment: environment.map(|(name, value)| (name.to_owned(), value)).into(),
        reserved_mib: RESERVED_MIB,
        limit_mib,
        subnets: subnets_or_default(apply.state, apply.scope, sorted(SUBNETS)),
        security_groups: sorted(GROUPS),
        ..Server::default()
    });
    DOMAIN.store(apply, row, &workload);
    let frontend = Frontend {
        arn: text(row, "ARN").to_owned(),
        kind: FrontendKind::SearchDomain.into(),
        name: text(row, DOMAIN.id).to_owned(),
        dns_name: text(row, HOST).to_owned(),
        address: frontend.address.clone(),
        vpc_id: text(row, "VPCOptions.VPCId").to_owned(),
        security_groups: sorted(GROUPS),
        refuses_http: at(row, "DomainEndpointOptions.EnforceHTTPS") == Some(&Value::Bool(true)),
        has_access_control: has_access_control(row),
        workload: DOMAIN.workload_name(row),
        ..Frontend::default()
    };
    apply.put_document(apply.scope, &frontend.arn, &frontend);
}

/// Whether anything but the network keeps clients out. Without a policy, a domain admits its VPC, and a public one admits nobody.
fn has_access_control(row: &Members) -> bool {
    // A pattern that matches one of these two texts covers all that the text stands for. That isn't so for `?`, which would match the star.
    let (all_requests, all_indexes) = ("es:eshttp*", format!("domain/{}/*", text(row, DOMAIN.id)));
    let admits_everybody = |statement: &Statement| {
        let has_all_requests = |action: &String| wildcard::matches_stars(&action.to_ascii_lowercase(), all_requests);
        let has_all_indexes =
            |arn: &String| arn.rsplit(':').next().is_some_and(|path| wildcard::matches_stars(path, &all_indexes));
        statement.is_open_to_everybody()
            && statement.actions().iter().any(has_all_requests)
            && statement.resources().iter().any(has_all_indexes)
    };
    let is_open = match text(row, "AccessPolicies") {
        "" => row.contains_key("VPCOptions"),
        policy => Document::parse(policy).is_ok_and(|policy| {
            policy
                .statements()
                .is_ok_and(|statements| !statements.is_empty() && statements.iter().all(admits_everybody))
        }),
    };
    !is_open || at(row, "AdvancedSecurityOptions.Enabled") == Some(&Value::Bool(true))
}
