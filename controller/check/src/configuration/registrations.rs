//! Settings with which a service can't be registered with its load balancers, with Cloud Map or with Service Connect.

use std::collections::BTreeMap;

use drydock_proto::ecs::{NetworkMode, ServiceRegistry};
use drydock_state::row::{RevisionRow, ServiceRow};
use drydock_state::service_connect;

use crate::{Account, Consequence, Draft, Report, Rule, Starter, Unreadable, Workload, describe, is_placeholder};

/// An account can't raise this quota.
const TARGET_GROUPS_MAX: usize = 5;

pub(super) const TOO_MANY_GROUPS: Rule = Rule {
    name: "too-many-target-groups",
    meaning: "A service has more than five target groups.",
    consequence: Consequence::Refused,
    aws_errors: &["load balancers can have at most 5 items"],
};

pub(super) const ROLE_NOT_ALLOWED: Rule = Rule {
    name: "service-role-not-allowed",
    meaning: "A service names a role, although its settings need the service-linked role of ECS.",
    consequence: Consequence::Refused,
    aws_errors: &["You cannot specify an IAM role for services that require a service linked role"],
};

pub(super) const REGISTRY_PORT: Rule = Rule {
    name: "registry-port",
    meaning: "A service registry has no port for its SRV record, or gives its port in both ways.",
    consequence: Consequence::Refused,
    aws_errors: &["Specify a value for either 'port' or the 'containerName' and 'containerPort' combination"],
};

pub(super) const DUPLICATE_ALIAS: Rule = Rule {
    name: "duplicate-alias",
    meaning: "Two services offer the same name and port in a namespace of Service Connect.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &[],
};

pub(super) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    let mut owners = BTreeMap::new();
    for workload in account.workloads()? {
        let Starter::Service(service, revision) = workload.starter else { continue };
        let registries = revision.document.service_registries.iter();
        let of_registries = registries.filter_map(|registry| registry_port(account, workload, registry));
        for draft in of_registries.chain(role(workload, service, revision)).chain(target_groups(workload, revision)) {
            report.add(draft.affects(&workload.resource));
        }
        for (namespace, alias) in aliases(account, revision) {
            let owner = *owners.entry((namespace, alias.clone())).or_insert(&workload.resource);
            if owner.id == workload.resource.id {
                continue;
            }
            // AWS's reference demands unique aliases, but doesn't say what happens otherwise.
            let draft = DUPLICATE_ALIAS
                .hint(workload.resource.clone(), format!("The {} offers {alias} too.", describe(owner)))
                .at("serviceConnectConfiguration")
                .symptom("ECS may refuse the service, or clients may reach the other one.")
                .fix("Give each service its own dnsName or port.");
            report.add(draft.affects(owner));
        }
    }
    Ok(())
}

fn target_groups(workload: &Workload<'_>, revision: &RevisionRow) -> Option<Draft> {
    let count = revision.document.load_balancers.len();
    (count > TARGET_GROUPS_MAX).then(|| {
        TOO_MANY_GROUPS
            .would_fail(workload.resource.clone(), format!("The service has {count} target groups."))
            .at("loadBalancers")
            .symptom("ECS refuses the service with \"load balancers can have at most 5 items\".")
            .fix("Let several listener rules share a target group, or split the service.")
    })
}

fn role(workload: &Workload<'_>, service: &ServiceRow, revision: &RevisionRow) -> Option<Draft> {
    let role = service.document.role_arn();
    if role.is_empty() || is_placeholder(role) || role.contains("AWSServiceRoleForECS") {
        return None;
    }
    let reasons = [
        (workload.definition.network_mode() == NetworkMode::Awsvpc, "the network mode awsvpc"),
        (!revision.document.service_registries.is_empty(), "service discovery"),
        (revision.document.load_balancers.len() > 1, "several target groups"),
    ];
    let (_, reason) = reasons.into_iter().find(|(applies, _)| *applies)?;
    let draft = ROLE_NOT_ALLOWED
        .would_fail(workload.resource.clone(), format!("A service with {reason} can't have a role of its own.")).at("role")
        .symptom("ECS refuses the service with \"You cannot specify an IAM role for services that require a service linked role\".");
    Some(draft.fix("Remove the service's role. The task definition's roles stay."))
}

fn registry_port(account: &Account<'_>, workload: &Workload<'_>, registry: &ServiceRegistry) -> Option<Draft> {
    let state = account.query.state;
    let arn = registry.registry_arn();
    let has_container = !registry.container_name().is_empty() && registry.container_port() != 0;
    let has_srv_record = || {
        let known = state.ask(|service| service.registry(state, account.query.scope, arn));
        !account.is_stand_in(arn) && known.is_some_and(|known| known.records.iter().any(|(kind, _)| kind == "SRV"))
    };
    let cause = match (registry.port() != 0, has_container) {
        (true, true) => "The service registry has both a port and a container's port.",
        (false, false) if has_srv_record() => "The service registry has an SRV record, but no port.",
        _ => return None,
    };
    let draft = REGISTRY_PORT
        .would_fail(workload.resource.clone(), cause)
        .at("serviceRegistries")
        .symptom("ECS refuses the service.");
    Some(draft.fix("Give the registry either a port, or a containerName and a containerPort."))
}

/// The ARN of the namespace and `NAME:PORT`, for each alias that has a name of its own.
fn aliases(account: &Account<'_>, revision: &RevisionRow) -> Vec<(String, String)> {
    let Some(namespace) = account.query.state.connect_namespace(revision) else { return Vec::new() };
    let offers = service_connect::configuration(revision).into_iter().flat_map(|connect| &connect.services);
    let named = offers.flat_map(|offer| &offer.client_aliases).filter(|alias| !alias.dns_name().is_empty());
    named.map(|alias| (namespace.arn.clone(), format!("{}:{}", alias.dns_name(), alias.port()))).collect()
}
