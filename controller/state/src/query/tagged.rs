//! The tags of the resources that the state itself keeps, for the Resource Groups Tagging API.

use drydock_model::requests::{logs, parameters};
use drydock_model::status::{InstanceStatus, ServiceStatus};
use drydock_proto::ecs;

use super::{Arns, Query, tags_of_task};
use crate::key::ScopeId;

/// A resource with its tags.
#[derive(Debug, Clone)]
pub struct Tagged {
    /// The resource's ARN.
    pub arn: String,
    /// The service and the noun: `ecs:service`.
    pub kind: String,
    /// The keys and values.
    pub tags: Vec<(String, String)>,
}

impl Tagged {
    /// A resource with the keys and values of its tags.
    pub fn new<'a>(arn: String, kind: &str, tags: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        Self { arn, kind: kind.to_owned(), tags: tags.map(|(key, value)| (key.to_owned(), value.to_owned())).collect() }
    }
}

impl Query<'_> {
    /// The region's resources of ECS, CloudWatch Logs, Systems Manager and Secrets Manager, including those without tags.
    #[must_use]
    pub fn tagged(&self) -> Vec<Tagged> {
        self.scope_id().map(|scope| [of_ecs(self, scope), of_others(self, scope)].concat()).unwrap_or_default()
    }
}

fn of_ecs(query: &Query<'_>, scope: ScopeId) -> Vec<Tagged> {
    let state = query.state;
    let mut found = Vec::new();
    let mut add = |kind, arn, tags: &[ecs::Tag]| {
        found.push(Tagged::new(arn, kind, tags.iter().map(|tag| (tag.key(), tag.value()))));
    };
    for cluster in state.clusters(scope, None).filter(|row| row.is_listed()) {
        let arns = query.arns(cluster);
        add("ecs:cluster", arns.cluster(), &cluster.tags.to_vec());
        for service in state.services(cluster.id, None).filter(|row| row.status == ServiceStatus::Active) {
            add("ecs:service", arns.service(&service.name), &service.document.tags);
            for set in state.task_sets(service.key).filter(|row| row.is_shown()) {
                add("ecs:task-set", arns.task_set(&service.name, set.id), &set.tags);
            }
        }
        for task in state.tasks(cluster.id).filter(|row| !row.is_stopped()) {
            add("ecs:task", arns.task(task.key), &tags_of_task(task, &cluster.name));
        }
        for instance in state.instances(cluster.id).filter(|row| row.status != InstanceStatus::Inactive) {
            add("ecs:container-instance", arns.instance(instance.key), &instance.tags);
        }
    }
    // These are of no cluster.
    let arns = Arns::new(query.scope, "");
    for definition in state.definitions(scope) {
        add("ecs:task-definition", arns.definition(&definition.key), &definition.tags);
    }
    for provider in state.capacity_providers.iter().filter(|row| row.key.scope == scope) {
        add("ecs:capacity-provider", arns.capacity_provider(&provider.key.name), &provider.tags.to_vec());
    }
    found
}

fn of_others(query: &Query<'_>, scope: ScopeId) -> Vec<Tagged> {
    let state = query.state;
    let groups = state.log_groups(scope).map(|row| Tagged {
        arn: logs::arn(query.scope, &row.key.name),
        kind: "logs:log-group".into(),
        tags: row.tags.iter().map(|(key, value)| (key.clone(), value.clone())).collect(),
    });
    let parameters = state.parameters.iter().filter(|row| row.key.scope == scope).map(|row| Tagged {
        arn: parameters::arn(query.scope, &row.key.name),
        kind: "ssm:parameter".into(),
        tags: row.tags.iter().map(|tag| (tag.key().to_owned(), tag.value().to_owned())).collect(),
    });
    let secrets = state.secrets.iter().filter(|row| row.key.scope == scope).map(|row| Tagged {
        arn: row.document.arn().to_owned(),
        kind: "secretsmanager:secret".into(),
        tags: row.document.tags.iter().map(|tag| (tag.key().to_owned(), tag.value().to_owned())).collect(),
    });
    groups.chain(parameters).chain(secrets).collect()
}
