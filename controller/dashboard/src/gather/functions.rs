//! The links of functions that the survey lacks: from queues and lifecycle hooks, and to whatever their sealed variables name.

use std::collections::{BTreeMap, BTreeSet};

use drydock_model::arn::{Scope, partition};
use drydock_model::mentions::{Mention, mentions};
use drydock_proto::ecs::{ContainerDefinition, KeyValuePair, TaskDefinition};
use drydock_state::query::Node;
use drydock_state::query::catalog::Reference;
use drydock_state::query::component::Component;

use super::{PageContext, Service};

/// A bare name counts only in a variable whose own name has the keyword. The other fields are the service and the prefix in the ARN.
const BARE_NAMES: [(&str, &str, &str); 4] = [
    ("QUEUE", "sqs", ""),
    ("TOPIC", "sns", ""),
    ("FUNCTION", "lambda", "function:"),
    ("MACHINE", "states", "stateMachine:"),
];

pub(super) fn links(
    sight: &PageContext<'_>,
    components: &[Component],
    services: &[Service<'_>],
) -> BTreeSet<(Node, Node)> {
    let mut links = BTreeSet::new();
    for scope in sight.scopes() {
        let functions = sight.inventory.functions(scope);
        if functions.is_empty() {
            continue;
        }
        let mut local_services = services.to_vec();
        local_services.retain(|(cluster, _)| sight.state.region_of(cluster.id) == scope.region);
        let directory = directory(sight, scope, components, &local_services);
        let by_arn = |arn: &str| directory.get(&Reference::Arn(arn.to_owned())).into_iter().flatten().copied();
        for function in &functions {
            let Some(node) = by_arn(&function.arn).next() else { continue };
            links.extend(function.queue_arns.iter().flat_map(|arn| by_arn(arn)).map(|queue| (queue, node)));
            let Some(variables) = sight.inventory.variables(scope, function) else { continue };
            for reference in mentions(&as_definition(variables)).flat_map(|mention| references(&mention, scope)) {
                links.extend(directory.get(&reference).into_iter().flatten().map(|target| (node, *target)));
            }
        }
        for (_, row) in local_services {
            let Some(deployment) = sight.state.deployment(row.current_key()) else { continue };
            for hook in deployment.configuration.lifecycle_hooks.iter().flat_map(|hooks| &hooks.items) {
                links.extend(by_arn(hook.hook_target_arn()).map(|function| (Node::Service(row.key), function)));
            }
        }
    }
    links.retain(|(from, to)| from != to);
    links
}

/// The components by their ARNs and hosts, and a region's services by their names in Cloud Map.
fn directory(
    sight: &PageContext<'_>,
    scope: &Scope,
    components: &[Component],
    services: &[Service<'_>],
) -> BTreeMap<Reference, Vec<Node>> {
    let mut directory = BTreeMap::<Reference, Vec<Node>>::new();
    for (position, component) in components.iter().enumerate() {
        let arn = (!component.arn.is_empty()).then(|| Reference::Arn(component.arn.clone()));
        for reference in component.references.iter().cloned().chain(arn) {
            directory.entry(reference).or_default().push(Node::Component(position));
        }
    }
    for (_, row) in services {
        let Some(revision) = sight.state.revision(row.target_key()) else { continue };
        for registry in &revision.document.service_registries {
            if let Some(entry) =
                sight.state.ask(|service| service.registry(sight.state, scope, registry.registry_arn()))
            {
                directory.entry(Reference::Host(entry.host)).or_default().push(Node::Service(row.key));
            }
        }
    }
    directory
}

/// Wraps variables so that they are split into words exactly as those of a service are.
fn as_definition(variables: BTreeMap<String, String>) -> TaskDefinition {
    let pairs = variables.into_iter().map(|(name, value)| KeyValuePair { name: Some(name), value: Some(value) });
    let container = ContainerDefinition { environment: pairs.collect(), ..ContainerDefinition::default() };
    TaskDefinition { container_definitions: vec![container], ..TaskDefinition::default() }
}

/// Everything that a word may refer to.
fn references(mention: &Mention<'_>, scope: &Scope) -> Vec<Reference> {
    let arn = |service: &str, region: &str, resource: &str| {
        Reference::Arn(format!("arn:{}:{service}:{region}:{}:{resource}", partition(region), scope.account))
    };
    if mention.word.starts_with("arn:") {
        // The dollar sign of `:$LATEST` ends a word.
        return vec![Reference::Arn(mention.word.trim_end_matches(':').to_owned())];
    }
    let (host, _) = mention.endpoint();
    if let Some((_, queue)) = mention.word.split_once(&format!("/{}/", scope.account)) {
        let region = host.strip_prefix("sqs.").and_then(|rest| rest.split('.').next());
        return vec![arn("sqs", region.unwrap_or(&scope.region), queue)];
    }
    let variable = mention.source().to_uppercase();
    let kinds = BARE_NAMES.iter().filter(|(keyword, ..)| variable.contains(keyword));
    let arns = kinds.map(|(_, service, prefix)| arn(service, &scope.region, &format!("{prefix}{}", mention.word)));
    arns.chain([Reference::Host(host)]).collect()
}
