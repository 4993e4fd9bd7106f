//! The `domain-name` of a VPC's DHCP options, as an entry of the resolvers' directory.

use std::collections::BTreeMap;

use drydock_kit::Scope;
use drydock_kit::State;
use drydock_kit::table::template::{items, text};
use drydock_proto::resolver::entry::Kind;
use drydock_proto::resolver::{Entry, RecordSet};

use super::resources::{DHCP_ASSOCIATION, DHCP_OPTIONS};
use super::{TABLE, dhcp_options_of, records};

/// The entries that differ between two versions of the state. A VPC's search domains are the values of a nameless record set whose
/// zone is the VPC, which older resolvers never look up.
#[must_use]
pub fn search_domain_changes(earlier: &State, now: &State) -> BTreeMap<String, Entry> {
    // Options can't be modified, so only their associations change.
    let prefix = TABLE.prefix(&DHCP_ASSOCIATION);
    let old_documents = earlier.all_documents();
    let documents = now.all_documents();
    let mut entries = BTreeMap::new();
    for key in documents.changed_since(&old_documents) {
        let Some(vpc) = key.name.strip_prefix(&prefix) else { continue };
        let domains = now.scope(key.scope).and_then(|scope| domains_of(now, scope, vpc));
        let set = domains.map(|values| RecordSet { zone_id: vpc.to_owned(), values, ..RecordSet::default() });
        entries.insert(format!("search/{vpc}"), Entry { kind: set.map(Kind::RecordSet) });
    }
    entries
}

fn domains_of(state: &State, scope: &Scope, vpc: &str) -> Option<Vec<String>> {
    let id = dhcp_options_of(state, scope, vpc)?;
    let options = records(state, scope).get(&(TABLE.prefix(&DHCP_OPTIONS) + &id))?;
    let option = items(&options.members, "DhcpConfigurations").find(|option| text(option, "Key") == "domain-name")?;
    let domains = items(option, "Values").flat_map(|value| text(value, "Value").split_whitespace());
    Some(domains.map(|domain| domain.trim_end_matches('.').to_ascii_lowercase()).collect())
}
