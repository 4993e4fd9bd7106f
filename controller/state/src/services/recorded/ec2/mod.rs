//! What EC2 has beside its network, which has types of its own ([`crate::services::ec2`]). Tags, filters and pages are the network's,
//! so that CreateTags and DescribeTags know these things, too.

mod images;
mod instances;
mod launch_templates;
mod things;

use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_proto::ec2::{Filter, Tag, TagSpecification};
pub(super) use images::is_optimized_for_ecs;
pub use images::public_parameter;
pub(crate) use instances::zone_of_instance;
pub(super) use launch_templates::version_of;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::changes::{self, Change, Decided};
use super::declaration::{Answered, Does, Kind, Operation, Pages, Service, Tagging, WHOLE};
use super::records::Records;
use super::template::{Members, at, text, texts};
use crate::services::ec2::filters::{Field, select};
use crate::services::ec2::pages::{Wish, page};
use crate::services::ec2::tags::{kind_of, new_tags, tags_of};
use crate::services::ec2::{in_earnest, invalid};
use crate::tables::State;

pub(super) const SERVICE: Service = Service {
    name: "ec2",
    title: "EC2",
    kinds: &[
        launch_templates::TEMPLATE,
        launch_templates::VERSION,
        things::KEY_PAIR,
        things::DHCP_OPTIONS,
        things::DHCP_ASSOCIATION,
        things::CUSTOMER_GATEWAY,
        things::VPN_GATEWAY,
        things::PREFIX_LIST,
        things::RESERVATION,
        instances::INSTANCE,
        instances::VOLUME,
    ],
    operations: &[
        Operation::new("CreateLaunchTemplate", Does::Decide(launch_templates::create_template), "", ""),
        Operation::new("ModifyLaunchTemplate", Does::Decide(launch_templates::modify), "", ""),
        Operation::new("DeleteLaunchTemplate", Does::Decide(launch_templates::delete_template), "", ""),
        Operation::new("DescribeLaunchTemplates", Does::Answer(launch_templates::describe_templates), "", ""),
        Operation::new("CreateLaunchTemplateVersion", Does::Decide(launch_templates::create_version), "", ""),
        Operation::new("DescribeLaunchTemplateVersions", Does::Answer(launch_templates::describe_versions), "", ""),
        Operation::new("DescribeInstanceTypes", Does::Answer(images::describe_instance_types), "", ""),
        Operation::new("DescribeImages", Does::Answer(images::describe_images), "", ""),
        Operation::new("DescribeVpcEndpointServices", Does::Answer(things::describe_endpoint_services), "", ""),
        Operation::new("ImportKeyPair", Does::Decide(things::import_key_pair), things::KEY_PAIR.name, ""),
        Operation::new("DescribeKeyPairs", Does::Answer(things::describe_key_pairs), things::KEY_PAIR.name, ""),
        Operation::new("DeleteKeyPair", Does::Decide(things::delete_key_pair), things::KEY_PAIR.name, ""),
        Operation::new("CreateDhcpOptions", Does::Decide(things::create_options), things::DHCP_OPTIONS.name, ""),
        Operation::new("DescribeDhcpOptions", Does::Answer(things::describe_options), things::DHCP_OPTIONS.name, ""),
        Operation::new("AssociateDhcpOptions", Does::Decide(things::associate_options), things::DHCP_OPTIONS.name, ""),
        Operation::new("DeleteDhcpOptions", Does::Decide(things::delete_options), things::DHCP_OPTIONS.name, ""),
        Operation::new(
            "CreateCustomerGateway",
            Does::Decide(things::create_customer),
            things::CUSTOMER_GATEWAY.name,
            "",
        ),
        Operation::new(
            "DescribeCustomerGateways",
            Does::Answer(things::describe_customers),
            things::CUSTOMER_GATEWAY.name,
            "",
        ),
        Operation::new(
            "DeleteCustomerGateway",
            Does::Decide(things::delete_customer),
            things::CUSTOMER_GATEWAY.name,
            "",
        ),
        Operation::new("CreateVpnGateway", Does::Decide(things::create_vpn), things::VPN_GATEWAY.name, ""),
        Operation::new("DescribeVpnGateways", Does::Answer(things::describe_vpns), things::VPN_GATEWAY.name, ""),
        Operation::new("AttachVpnGateway", Does::Decide(things::attach_vpn), things::VPN_GATEWAY.name, ""),
        Operation::new("DetachVpnGateway", Does::Decide(things::detach_vpn), things::VPN_GATEWAY.name, ""),
        Operation::new("DeleteVpnGateway", Does::Decide(things::delete_vpn), things::VPN_GATEWAY.name, ""),
        Operation::new("CreateManagedPrefixList", Does::Decide(things::create_list), things::PREFIX_LIST.name, ""),
        Operation::new(
            "DescribeManagedPrefixLists",
            Does::Answer(things::describe_lists),
            things::PREFIX_LIST.name,
            "",
        ),
        Operation::new(
            "GetManagedPrefixListEntries",
            Does::Get,
            things::PREFIX_LIST.name,
            r#"{ "Entries": "{Entries}" }"#,
        ),
        Operation::new("ModifyManagedPrefixList", Does::Decide(things::modify_list), things::PREFIX_LIST.name, ""),
        Operation::new("DeleteManagedPrefixList", Does::Decide(things::delete_list), things::PREFIX_LIST.name, ""),
        Operation::new(
            "CreateCapacityReservation",
            Does::Decide(things::create_reservation),
            things::RESERVATION.name,
            "",
        ),
        Operation::new(
            "DescribeCapacityReservations",
            Does::Answer(things::describe_reservations),
            things::RESERVATION.name,
            "",
        ),
        Operation::new(
            "CancelCapacityReservation",
            Does::Decide(things::cancel_reservation),
            things::RESERVATION.name,
            "",
        ),
        Operation::new("RunInstances", Does::Decide(instances::run), instances::INSTANCE.name, ""),
        Operation::new("DescribeInstances", Does::Answer(instances::describe_instances), instances::INSTANCE.name, ""),
        Operation::new(
            "DescribeInstanceAttribute",
            Does::Answer(instances::describe_attribute),
            instances::INSTANCE.name,
            "",
        ),
        Operation::new(
            "ModifyInstanceAttribute",
            Does::Decide(instances::modify_attribute),
            instances::INSTANCE.name,
            "",
        ),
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
        Operation::new("DescribeVolumes", Does::Answer(instances::describe_volumes), instances::INSTANCE.name, ""),
    ],
    tagging: Tagging { arn: "", pair: Some(("Key", "Value")), keys: "", missing: ("InvalidID", "") },
    pages: Pages { size: "MaxResults", from: "NextToken", next: "NextToken" },
    invalid: "InvalidParameterValue",
    limit: "ResourceLimitExceeded",
};

fn records<'a>(state: &'a State, scope: &'a Scope) -> Records<'a> {
    Records { service: &SERVICE, state, scope, now: state.now(), bits: 0 }
}

/// Whether one of these things has an id.
pub(crate) fn has(state: &State, scope: &Scope, id: &str) -> bool {
    let records = records(state, scope);
    SERVICE.kinds.iter().any(|kind| kind.id.is_some() && records.get(&(records.prefix(kind) + id)).is_some())
}

/// The DHCP options that somebody associated with a VPC.
pub(crate) fn dhcp_options_of(state: &State, scope: &Scope, vpc: &str) -> Option<String> {
    let records = records(state, scope);
    let found = records.get(&(records.prefix(&things::DHCP_ASSOCIATION) + vpc))?;
    Some(text(&found.members, "DhcpOptionsId").to_owned())
}

/// A list of a request, as one of the network's types.
fn typed<T: DeserializeOwned>(given: &Members, member: &str) -> Result<Vec<T>, AwsError> {
    let Some(list) = given.get(member) else { return Ok(Vec::new()) };
    serde_json::from_value(list.clone()).map_err(|error| invalid(format!("{member}: {error}")))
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
    changes.push(Change::Ec2Tags(id.clone(), tags.clone()));
    Ok((changes, Thing { id, members, tags }.shown()))
}

/// Removes one, with its tags.
fn delete(records: &Records<'_>, kind: &Kind, given: Members) -> Result<Decided, AwsError> {
    let (mut changes, members) = write(records, Does::Delete, kind, given)?;
    changes.push(Change::Ec2Tags(text(&members, kind.key[0]).to_owned(), Vec::new()));
    Ok((changes, members))
}

/// With the resource as one member of the answer.
fn within(member: &str, (changes, members): Decided) -> Decided {
    (changes, answer(member, members))
}

/// A resource as filters see it.
struct Thing {
    id: String,
    members: Members,
    tags: Vec<Tag>,
}

impl Thing {
    /// What a member is, for a filter.
    fn values(&self, path: &str) -> Vec<String> {
        match at(&self.members, path) {
            Some(Value::String(text)) => vec![text.clone()],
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
fn listed(records: &Records<'_>, kind: &Kind) -> Vec<Thing> {
    let thing = |members: Members| {
        let id = text(&members, kind.key[0]).to_owned();
        Thing { tags: tags_of(records.state, records.scope, &id), id, members }
    };
    records.all(kind).into_iter().map(|record| thing(record.members)).collect()
}

/// How a Describe operation asks and answers.
struct Listing {
    /// The member of the answer.
    list: &'static str,
    /// Members of the request that name some: the member that they are of, and exception and text for one that isn't there.
    named: &'static [(&'static str, &'static str, (&'static str, &'static str))],
    fields: &'static [Field<Thing>],
}

fn describe(records: &Records<'_>, mut all: Vec<Thing>, listing: &Listing, given: &Members) -> Answered {
    no_trial(given)?;
    for (asked, member, missing) in listing.named {
        let asked = texts(given.get(*asked));
        if let Some(name) = asked.iter().find(|name| all.iter().all(|thing| text(&thing.members, member) != **name)) {
            return Err(records.refused(*missing, &[&answer("key", *name)]));
        }
        all.retain(|thing| asked.is_empty() || asked.contains(&text(&thing.members, member)));
    }
    let filters: Vec<Filter> = typed(given, "Filters")?;
    let found = select(all, &filters, listing.fields, |thing| &thing.tags)?;
    let max_results = given.get("MaxResults").and_then(Value::as_i64).and_then(|size| i32::try_from(size).ok());
    let wish = Wish { max_results, next_token: given.get("NextToken").and_then(Value::as_str), named_by: None };
    let (found, next) = page(found, &wish, |thing| &thing.id)?;
    let mut answer = answer(listing.list, found.into_iter().map(Thing::shown).collect::<Vec<_>>());
    answer.extend(next.map(|next| ("NextToken".to_owned(), json!(next))));
    Ok(answer)
}
