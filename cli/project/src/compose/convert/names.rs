//! The DNS names of a task, in Cloud Map. An ECS service registers under only one name, so its other names are CNAME records.

use std::collections::BTreeSet;

use drydock_client::failure::Failure;
use serde_json::{Value, json};

use super::tasks::{Member, Task};
use super::template::{Section, attribute, reference};
use super::{Conversion, Target};

/// How long clients may keep the address of a task that was replaced, in seconds.
const TTL_S: u32 = 5;
/// Characters of a DNS label. A service with a longer name is refused.
const LABEL_LENGTH_MAX: usize = 63;

impl Conversion<'_> {
    /// Returns the service's registry, and adds the aliases to the resources that it waits for.
    pub(super) fn add_names(
        &mut self,
        task: &Task<'_>,
        prerequisites: &mut BTreeSet<String>,
    ) -> Result<Value, Failure> {
        let section = Section::Service(task.main.name.to_owned());
        let name = task.main.name.to_ascii_lowercase();
        if !is_host_name(&name) {
            return Err(Failure::Usage(format!("the name of the service {name} isn't a valid host name: rename it")));
        }
        let id = self.template.id(&name, "Name");
        let mut properties = cloud_map_service(&name, "A", "MULTIVALUE");
        properties["HealthCheckCustomConfig"] = json!({ "FailureThreshold": 1 });
        self.template.add(section.clone(), &id, "ServiceDiscovery::Service", properties);
        self.note_dots(task.main.name, &name);

        for member in task.members.iter().filter(|member| !member.is_job) {
            for alias in self.names_of(member).into_iter().filter(|alias| *alias != name) {
                let is_free = alias.eq_ignore_ascii_case(member.name) || self.host_names.insert(alias.clone());
                if !is_free || !is_host_name(&alias) {
                    self.notes.add(
                        member.name,
                        &format!("The alias {alias} is ignored, because it is taken or isn't a host name."),
                    );
                    continue;
                }
                self.note_dots(member.name, &alias);
                let alias_id = self.template.id(&alias, "Alias");
                self.template.add(
                    section.clone(),
                    &alias_id,
                    "ServiceDiscovery::Service",
                    cloud_map_service(&alias, "CNAME", "WEIGHTED"),
                );
                let record_id = self.template.id(&alias, "AliasRecord");
                let record = json!({
                    "ServiceId": reference(&alias_id),
                    "InstanceAttributes": { "AWS_INSTANCE_CNAME": format!("{name}.{}", self.domain()) },
                });
                self.template.add(section.clone(), &record_id, "ServiceDiscovery::Instance", record);
                prerequisites.insert(record_id);
            }
        }
        Ok(json!({ "RegistryArn": attribute(&id, "Arn") }))
    }

    /// All names under which Docker's DNS would know a service.
    fn names_of(&self, member: &Member<'_>) -> BTreeSet<String> {
        let service = member.service;
        let aliases = service.networks.values().flatten().flat_map(|network| &network.aliases);
        let declared = aliases.chain(&service.container_name).chain(&service.hostname).map(String::as_str);
        let links = self.project.services.values().flat_map(|client| &client.links);
        let linked = links.filter_map(|link| link.strip_prefix(member.name)?.strip_prefix(':'));
        declared.chain(linked).chain([member.name]).map(str::to_ascii_lowercase).collect()
    }

    fn note_dots(&mut self, service: &str, name: &str) {
        if self.target == Target::Aws && name.contains('.') {
            let sentence = format!("On AWS, Alpine images find a name that has a dot only as NAME.{}.", self.domain());
            self.notes.add(service, &sentence);
        }
    }
}

fn cloud_map_service(name: &str, record_type: &str, policy: &str) -> Value {
    json!({
        "Name": name,
        "NamespaceId": reference("Namespace"),
        "DnsConfig": { "RoutingPolicy": policy, "DnsRecords": [{ "Type": record_type, "TTL": TTL_S }] },
    })
}

fn is_host_name(name: &str) -> bool {
    name.split('.').all(|label| {
        (1..=LABEL_LENGTH_MAX).contains(&label.len())
            && label.trim_matches('-') == label
            && label.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter))
    })
}
