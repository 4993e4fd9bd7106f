//! What EC2 has beside its network, which has types of its own ([`crate`]). Tags, filters and pages are the network's,
//! so that CreateTags and DescribeTags know these things, too.

mod account;
pub(crate) mod agents;
mod appliances;
mod container_instances;
mod endpoint_services;
mod field_filters;
mod images;
mod instance_types;
mod instances;
mod launch_templates;
mod peering;
mod placement_groups;
mod resources;
pub(crate) mod search_domains;
mod transit_gateways;
pub(crate) mod volumes;

use std::collections::BTreeSet;

pub(crate) use appliances::{has_interface, user_interfaces};
use drydock_kit::Origin::{self, Gap};
use drydock_kit::table::template::{at, text, texts};
use drydock_kit::table::{
    Answered, Change, Decided, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging, WHOLE, changes,
};
use drydock_kit::{AwsError, SCHEMA_KEPT_DATA, Scope, State};
pub(crate) use instance_types::InstanceType;
pub(crate) use instances::zone_of_instance;
pub(super) use launch_templates::version_of;
pub(crate) use peering::are_peered;
pub(crate) use resources::ranges_of_list;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::autoscaling::ecs_config::with_ecs_config;
use crate::filters::{Field, select};
use crate::pages::{Wish, page};
use crate::proto::ec2::{Filter, Tag, TagSpecification};
use crate::proto::state::TaskVolume;
use crate::tags::{kind_of, new_tags, tags_of};
use crate::{in_earnest, invalid};

pub(super) const TABLE: Table = Table {
    name: "ec2",
    title: "EC2",
    endpoint: Endpoint::SHARED,
    kinds: &[
        launch_templates::TEMPLATE,
        launch_templates::VERSION,
        resources::KEY_PAIR,
        resources::DHCP_OPTIONS,
        resources::DHCP_ASSOCIATION,
        resources::CUSTOMER_GATEWAY,
        resources::VPN_GATEWAY,
        resources::PREFIX_LIST,
        resources::RESERVATION,
        instances::INSTANCE,
        instances::VOLUME,
        placement_groups::GROUP,
        peering::CONNECTION,
        transit_gateways::GATEWAY,
        transit_gateways::ATTACHMENT,
        endpoint_services::SERVICE,
        account::SETTING,
    ],
    operations: &all_operations(),
    tagging: Tagging { arn: "", pair: Some(("Key", "Value")), keys: "", missing: ("InvalidID", "") },
    pages: Pages { size: "MaxResults", from: "NextToken", next: "NextToken" },
    invalid: "InvalidParameterValue",
    limit: "ResourceLimitExceeded",
};

const FIRST_OPERATIONS: &[Operation] = &[
    with_ecs_config(Operation::new("CreateLaunchTemplate", Does::Decide(launch_templates::create_template), "", "")),
    Operation::new("ModifyLaunchTemplate", Does::Decide(launch_templates::modify), "", ""),
    Operation::new("DeleteLaunchTemplate", Does::Decide(launch_templates::delete_template), "", ""),
    Operation::new("DescribeLaunchTemplates", Does::Answer(launch_templates::describe_templates), "", ""),
    with_ecs_config(Operation::new(
        "CreateLaunchTemplateVersion",
        Does::Decide(launch_templates::create_version),
        "",
        "",
    )),
    Operation::new("DescribeLaunchTemplateVersions", Does::Answer(launch_templates::describe_versions), "", ""),
    Operation::new("DescribeImages", Does::Answer(images::describe_images), "", ""),
    Operation::new("DescribeVpcEndpointServices", Does::Answer(resources::describe_endpoint_services), "", ""),
    Operation::new("ImportKeyPair", Does::Decide(resources::import_key_pair), resources::KEY_PAIR.name, ""),
    Operation::new("DescribeKeyPairs", Does::Answer(resources::describe_key_pairs), resources::KEY_PAIR.name, ""),
    Operation::new("DeleteKeyPair", Does::Decide(resources::delete_key_pair), resources::KEY_PAIR.name, ""),
    Operation::new("CreateDhcpOptions", Does::Decide(resources::create_options), resources::DHCP_OPTIONS.name, ""),
    Operation::new("DescribeDhcpOptions", Does::Answer(resources::describe_options), resources::DHCP_OPTIONS.name, ""),
    Operation::new(
        "AssociateDhcpOptions",
        Does::Decide(resources::associate_options),
        resources::DHCP_OPTIONS.name,
        "",
    ),
    Operation::new("DeleteDhcpOptions", Does::Decide(resources::delete_options), resources::DHCP_OPTIONS.name, ""),
    Operation::new(
        "CreateCustomerGateway",
        Does::Decide(resources::create_customer),
        resources::CUSTOMER_GATEWAY.name,
        "",
    ),
    Operation::new(
        "DescribeCustomerGateways",
        Does::Answer(resources::describe_customers),
        resources::CUSTOMER_GATEWAY.name,
        "",
    ),
    Operation::new(
        "DeleteCustomerGateway",
        Does::Decide(resources::delete_customer),
        resources::CUSTOMER_GATEWAY.name,
        "",
    ),
    Operation::new("CreateVpnGateway", Does::Decide(resources::create_vpn), resources::VPN_GATEWAY.name, ""),
    Operation::new("DescribeVpnGateways", Does::Answer(resources::describe_vpns), resources::VPN_GATEWAY.name, ""),
    Operation::new("AttachVpnGateway", Does::Decide(resources::attach_vpn), resources::VPN_GATEWAY.name, ""),
    Operation::new("DetachVpnGateway", Does::Decide(resources::detach_vpn), resources::VPN_GATEWAY.name, ""),
    Operation::new("DeleteVpnGateway", Does::Decide(resources::delete_vpn), resources::VPN_GATEWAY.name, ""),
    Operation::new("CreateManagedPrefixList", Does::Decide(resources::create_list), resources::PREFIX_LIST.name, ""),
    Operation::new(
        "DescribeManagedPrefixLists",
        Does::Answer(resources::describe_lists),
        resources::PREFIX_LIST.name,
        "",
    ),
    Operation::new(
        "GetManagedPrefixListEntries",
        Does::Answer(resources::list_entries),
        resources::PREFIX_LIST.name,
        "",
    ),
    Operation::new("ModifyManagedPrefixList", Does::Decide(resources::modify_list), resources::PREFIX_LIST.name, ""),
    Operation::new("DeleteManagedPrefixList", Does::Decide(resources::delete_list), resources::PREFIX_LIST.name, ""),
    Operation::new(
        "CreateCapacityReservation",
        Does::Decide(resources::create_reservation),
        resources::RESERVATION.name,
        "",
    ),
    Operation::new(
        "DescribeCapacityReservations",
        Does::Answer(resources::describe_reservations),
        resources::RESERVATION.name,
        "",
    ),
    Operation::new(
        "CancelCapacityReservation",
        Does::Decide(resources::cancel_reservation),
        resources::RESERVATION.name,
        "",
    ),
    with_ecs_config(Operation::new("RunInstances", Does::Decide(instances::run), instances::INSTANCE.name, "")),
    Operation::new("DescribeInstances", Does::Answer(instances::describe_instances), instances::INSTANCE.name, ""),
    Operation::new(
        "DescribeInstanceAttribute",
        Does::Answer(instances::describe_attribute),
        instances::INSTANCE.name,
        "",
    ),
    Operation::new("ModifyInstanceAttribute", Does::Decide(instances::modify_attribute), instances::INSTANCE.name, ""),
    Operation::new(
        "DescribeInstanceCreditSpecifications",
        Does::Answer(instances::describe_credits),
        instances::INSTANCE.name,
        "",
    ),
    Operation::new("MonitorInstances", Does::Decide(instances::monitor), instances::INSTANCE.name, ""),
    Operation::new("UnmonitorInstances", Does::Decide(instances::unmonitor), instances::INSTANCE.name, ""),
    Operation::new("StartInstances", Does::Decide(instances::start), instances::INSTANCE.name, ""),
    Operation::new("StopInstances", Does::Decide(instances::stop), instances::INSTANCE.name, ""),
    Operation::new("TerminateInstances", Does::Decide(instances::terminate), instances::INSTANCE.name, ""),
    Operation::new("DescribeVolumes", Does::Answer(volumes::describe_volumes), instances::INSTANCE.name, ""),
    Operation::new("DescribeInstanceStatus", Does::Answer(instances::describe_status), instances::INSTANCE.name, ""),
];

/// The operations of schema 7.
const FURTHER_OPERATIONS: &[&[Operation]] = &[
    &[Operation::new("CreateKeyPair", Does::Decide(resources::create_key_pair), resources::KEY_PAIR.name, "")],
    account::OPERATIONS,
    appliances::OPERATIONS,
    endpoint_services::OPERATIONS,
    instance_types::OPERATIONS,
    peering::OPERATIONS,
    placement_groups::OPERATIONS,
    transit_gateways::OPERATIONS,
    volumes::OPERATIONS,
];

const OPERATION_COUNT: usize = {
    let mut count = FIRST_OPERATIONS.len();
    let mut groups = FURTHER_OPERATIONS;
    while let [group, rest @ ..] = groups {
        count += group.len();
        groups = rest;
    }
    count
};

/// Joins the lists, so that each file can declare its own operations.
const fn all_operations() -> [Operation; OPERATION_COUNT] {
    let mut all = [FIRST_OPERATIONS[0]; OPERATION_COUNT];
    let mut count = FIRST_OPERATIONS.len();
    all.split_at_mut(count).0.copy_from_slice(FIRST_OPERATIONS);
    let mut groups = FURTHER_OPERATIONS;
    while let [group, rest @ ..] = groups {
        let mut index = 0;
        while index < group.len() {
            all[count + index] = group[index].since(SCHEMA_KEPT_DATA, None);
            index += 1;
        }
        count += group.len();
        groups = rest;
    }
    all
}

/// Whether an unknown id may name a resource that AWS or another account shares. As with subnets, strict names rule that out.
pub(crate) fn may_be_shared(state: &State, prefix: &str, id: &str) -> bool {
    let is_well_formed =
        |digits: &str| matches!(digits.len(), 8 | 17) && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    state.schema() >= SCHEMA_KEPT_DATA && !state.names().strict && id.strip_prefix(prefix).is_some_and(is_well_formed)
}

/// Applies a request's `Add{field}` and `Remove{field}` to a resource's list of texts.
fn edit_list(resource: &mut Members, field: &str, request: &Members) {
    let mut entries: BTreeSet<&str> = texts(resource.get(field)).into_iter().collect();
    for entry in texts(request.get(&format!("Remove{field}"))) {
        entries.remove(entry);
    }
    entries.extend(texts(request.get(&format!("Add{field}"))));
    let edited = json!(entries);
    resource.insert(field.to_owned(), edited);
}

fn records<'a>(state: &'a State, scope: &'a Scope) -> Records<'a> {
    Records::new(&TABLE, state, scope)
}

/// Whether one of these things has an id.
pub(crate) fn has(state: &State, scope: &Scope, id: &str) -> bool {
    let records = records(state, scope);
    TABLE.kinds.iter().any(|kind| kind.id.is_some() && records.get(&(records.prefix(kind) + id)).is_some())
        || state.document::<TaskVolume>(scope, id).is_some()
}

/// The DHCP options that somebody associated with a VPC.
pub(crate) fn dhcp_options_of(state: &State, scope: &Scope, vpc: &str) -> Option<String> {
    let records = records(state, scope);
    let found = records.get(&(records.prefix(&resources::DHCP_ASSOCIATION) + vpc))?;
    Some(text(&found.members, "DhcpOptionsId").to_owned())
}

/// A list of a request, as one of the network's types.
fn typed<T: DeserializeOwned>(given: &Members, member: &str) -> Result<Vec<T>, AwsError> {
    let Some(list) = given.get(member) else { return Ok(Vec::new()) };
    serde_json::from_value(list.clone()).map_err(|error| invalid(Gap, format!("{member}: {error}")))
}

fn no_trial(given: &Members) -> Result<(), AwsError> {
    in_earnest(given.get("DryRun") == Some(&json!(true)))
}

/// An answer with one member.
fn answer(member: &str, value: impl Into<Value>) -> Members {
    Members::from_iter([(member.to_owned(), value.into())])
}

/// Does one of the plain things with a resource. Gives the resource.
fn write(records: &Records<'_>, does: Does, kind: &Kind, mut given: Members) -> Result<Decided, AwsError> {
    no_trial(&given)?;
    given.retain(|name, _| !["DryRun", "TagSpecifications"].contains(&name.as_str()));
    changes::decide(*records, &Operation::new("", does, kind.name, WHOLE), &given)
}

/// Makes one, with its tags; the same client token gives the same one again.
fn create(records: &Records<'_>, kind: &Kind, given: Members) -> Result<Decided, AwsError> {
    let (member, token) = (kind.id.map_or("", |(member, _)| member), text(&given, "ClientToken"));
    if !token.is_empty()
        && let Some(known) =
            listed(records, kind).into_iter().find(|thing| text(&thing.members, "ClientToken") == token)
    {
        return Ok((Vec::new(), known.shown()));
    }
    let specifications: Vec<TagSpecification> = typed(&given, "TagSpecifications")?;
    let (mut changes, members) = write(records, Does::Create, kind, given)?;
    let id = text(&members, member).to_owned();
    let tags = new_tags(&specifications, kind_of(&id).unwrap_or_default())?;
    changes.push(set_tags(id.clone(), tags.clone()));
    Ok((changes, Resource { id, members, tags }.shown()))
}

/// Removes one, with its tags.
fn delete(records: &Records<'_>, kind: &Kind, given: Members) -> Result<Decided, AwsError> {
    let (mut changes, members) = write(records, Does::Delete, kind, given)?;
    changes.push(set_tags(text(&members, kind.key[0]).to_owned(), Vec::new()));
    Ok((changes, members))
}

/// With the resource as one member of the answer.
fn within(member: &str, (changes, members): Decided) -> Decided {
    (changes, answer(member, members))
}

/// A resource as filters see it.
struct Resource {
    id: String,
    members: Members,
    tags: Vec<Tag>,
}

impl Resource {
    /// What a member is, for a filter.
    fn values(&self, path: &str) -> Vec<String> {
        match at(&self.members, path) {
            Some(Value::String(text)) => vec![text.clone()],
            list @ Some(Value::Array(_)) => texts(list).into_iter().map(str::to_owned).collect(),
            other => other.map(Value::to_string).into_iter().collect(),
        }
    }

    fn shown(mut self) -> Members {
        let tags = self.tags.iter().map(|tag| json!({ "Key": tag.key(), "Value": tag.value() }));
        self.members.insert("Tags".to_owned(), tags.collect());
        self.members
    }
}

/// All of a kind.
fn listed(records: &Records<'_>, kind: &Kind) -> Vec<Resource> {
    let thing = |members: Members| {
        let id = text(&members, kind.key[0]).to_owned();
        Resource { tags: tags_of(records.state, records.scope, &id), id, members }
    };
    records.all(kind).into_iter().map(|record| thing(record.members)).collect()
}

/// How a Describe operation asks and answers.
struct Listing {
    /// The member of the answer.
    list: &'static str,
    /// Members of the request that name some: the member that they are of, and exception and text for one that isn't there.
    named: &'static [(&'static str, &'static str, (&'static str, &'static str))],
    fields: &'static [Field<Resource>],
}

fn describe(records: &Records<'_>, mut all: Vec<Resource>, listing: &Listing, given: &Members) -> Answered {
    no_trial(given)?;
    for (asked, member, missing) in listing.named {
        let asked = texts(given.get(*asked));
        if let Some(name) = asked.iter().find(|name| all.iter().all(|thing| text(&thing.members, member) != **name)) {
            return Err(records.refused(Origin::missing(&name), *missing, &[&answer("key", *name)]));
        }
        all.retain(|thing| asked.is_empty() || asked.contains(&text(&thing.members, member)));
    }
    let filters: Vec<Filter> = typed(given, "Filters")?;
    let filters = field_filters::apply(&mut all, listing, filters)?;
    let found = select(all, &filters, listing.fields, |thing| &thing.tags)?;
    let max_results = given.get("MaxResults").and_then(Value::as_i64).and_then(|size| i32::try_from(size).ok());
    let wish = Wish { max_results, next_token: given.get("NextToken").and_then(Value::as_str), named_by: None };
    let (found, next) = page(found, &wish, |thing| &thing.id)?;
    let mut answer = answer(listing.list, found.into_iter().map(Resource::shown).collect::<Vec<_>>());
    answer.extend(next.map(|next| ("NextToken".to_owned(), json!(next))));
    Ok(answer)
}

fn set_tags(id: String, tags: Vec<Tag>) -> Change {
    Change::Other(Box::new(move |apply| crate::tags::keep_tags(apply, &id, &tags)))
}
