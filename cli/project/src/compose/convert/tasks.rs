//! Which Compose services share a task, and which tasks wait for each other.
//!
//! ECS has no service that runs to completion. A job, which is a service whose completion another one waits for, therefore becomes a
//! container in the task of the first service that needs it. Its other dependents wait for that task, so the job isn't repeated for each.

use std::collections::{BTreeMap, BTreeSet};

use drydock_client::failure::Failure;

use crate::compose::model::{Condition, Project, Service};

/// A Compose service as a container.
#[derive(Debug, Clone, Copy)]
pub(in crate::compose) struct Member<'a> {
    pub(in crate::compose) name: &'a str,
    pub(in crate::compose) service: &'a Service,
    pub(super) is_job: bool,
}

/// The task of one ECS service.
#[derive(Debug)]
pub(in crate::compose) struct Task<'a> {
    /// It gives the task its name and its number of replicas.
    pub(in crate::compose) main: Member<'a>,
    /// The main container is the first one.
    pub(in crate::compose) members: Vec<Member<'a>>,
    /// The tasks that must be healthy before this one starts.
    pub(super) prerequisites: BTreeSet<&'a str>,
}

impl Task<'_> {
    pub(super) fn member(&self, name: &str) -> Option<&Member<'_>> {
        self.members.iter().find(|member| member.name == name)
    }
}

/// The name of a service's container, and of its ECS service. ECS allows no dots in these.
pub(in crate::compose) fn ecs_name(name: &str) -> String {
    name.replace(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_', "-")
}

pub(in crate::compose) fn group(project: &Project) -> Result<Vec<Task<'_>>, Failure> {
    check_services(project)?;
    let needs = project.services.iter().map(|(name, service)| (name.as_str(), dependencies(project, service)));
    let order = start_order(needs.collect())
        .map_err(|names| Failure::Usage(format!("the dependencies of {names} form a cycle")))?;
    let member = |name| Member { name, service: &project.services[name], is_job: is_job(project, name) };
    let members: Vec<Member<'_>> = order.into_iter().map(member).collect();
    let hosts = hosts(project, &members);

    let mut tasks = Vec::new();
    for main in members.iter().filter(|member| hosts[member.name] == member.name) {
        let guests = members.iter().filter(|member| member.name != main.name && hosts[member.name] == main.name);
        let members: Vec<Member<'_>> = std::iter::once(main).chain(guests).copied().collect();
        let needed = members.iter().flat_map(|member| dependencies(project, member.service));
        let prerequisites = needed.map(|name| hosts[name]).filter(|host| *host != main.name).collect();
        tasks.push(Task { main: *main, members, prerequisites });
    }
    start_order(tasks.iter().map(|task| (task.main.name, task.prerequisites.clone())).collect()).map_err(|names| {
        Failure::Usage(format!(
            "the tasks of {names} would wait for each other, because services that share a network_mode start together: \
             remove a depends_on"
        ))
    })?;
    Ok(tasks)
}

fn check_services(project: &Project) -> Result<(), Failure> {
    if project.services.is_empty() {
        return Err(Failure::Usage(
            "the Compose project has no active service: add one, or select a profile".to_owned(),
        ));
    }
    let mut names = BTreeMap::new();
    for (name, service) in &project.services {
        if service.image.is_none() && service.build.is_none() {
            return Err(Failure::Usage(format!(
                "the service {name} has neither an image nor a build, and ECS can't run a provider"
            )));
        }
        if let Some(other) = names.insert(ecs_name(name).to_ascii_lowercase(), name) {
            return Err(Failure::Usage(format!("the services {other} and {name} would get the same name: rename one")));
        }
    }
    Ok(())
}

/// The active services that must start first. Compose 1 doesn't add the implied ones to `depends_on`.
fn dependencies<'a>(project: &Project, service: &'a Service) -> BTreeSet<&'a str> {
    let linked = service.links.iter().filter_map(|link| link.split(':').next());
    let names = service.depends_on.keys().map(String::as_str).chain(linked).chain(service.network_owner());
    names.filter(|name| project.services.contains_key(*name)).collect()
}

/// Sorts names so that each follows those that it needs. The error lists the names that a cycle holds up.
fn start_order<'a>(mut waiting: BTreeMap<&'a str, BTreeSet<&'a str>>) -> Result<Vec<&'a str>, String> {
    let mut order = Vec::new();
    while !waiting.is_empty() {
        let next = waiting.iter().find(|(_, needs)| needs.iter().all(|name| !waiting.contains_key(name)));
        let Some((&name, _)) = next else { return Err(waiting.into_keys().collect::<Vec<_>>().join(", ")) };
        waiting.remove(name);
        order.push(name);
    }
    Ok(order)
}

fn is_job(project: &Project, name: &str) -> bool {
    let running = project.services.values().filter(|service| service.replicas() > 0);
    let mut mentions = running.filter_map(|service| service.depends_on.get(name));
    project.services[name].replicas() > 0 && mentions.any(|dependency| dependency.condition == Condition::Completed)
}

/// The main service of each service's task. The members are in the order in which they start.
fn hosts<'a>(project: &'a Project, members: &[Member<'a>]) -> BTreeMap<&'a str, &'a str> {
    let mut hosts = BTreeMap::new();
    for member in members {
        let runs = member.service.replicas() > 0;
        let host = match member.service.network_owner().and_then(|owner| hosts.get(owner)) {
            Some(host) if runs => *host,
            _ if member.is_job => continue,
            _ => member.name,
        };
        let mut guests = vec![member.name];
        while let Some(guest) = guests.pop() {
            hosts.insert(guest, host);
            // Of the earlier services, only jobs can still lack a task.
            let needs = dependencies(project, &project.services[guest]);
            guests.extend(needs.into_iter().filter(|name| runs && !hosts.contains_key(name)));
        }
    }
    hosts
}
