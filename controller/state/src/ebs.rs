//! The tags of a task's EBS volume, which are derived from the task.

use std::collections::BTreeMap;

use drydock_model::ebs::{CREATED_TAG, MANAGED_TAG};
use drydock_proto::ecs;

use crate::query::Arns;
use crate::row::TaskRow;
use crate::tables::State;

impl State {
    /// The tags that a task's new EBS volume gets, ordered by key. The configured tags win over the propagated ones.
    #[must_use]
    pub fn ebs_tags(&self, task: &TaskRow) -> Vec<ecs::Tag> {
        let Some((_, volume)) = task.ebs_volume() else { return Vec::new() };
        let Some(cluster) = self.cluster(task.key.cluster) else { return Vec::new() };
        let Some(scope) = self.scope(cluster.scope) else { return Vec::new() };
        let service = task.service.and_then(|owner| self.service(owner.service));
        let specifications = &volume.tag_specifications;
        let propagated = specifications.iter().filter_map(|specification| match specification.propagate_tags() {
            ecs::PropagateTags::TaskDefinition => self.definition(&task.definition).map(|row| &row.tags[..]),
            ecs::PropagateTags::Service => service.map(|row| &row.document.tags[..]),
            ecs::PropagateTags::None | ecs::PropagateTags::Unspecified => None,
        });
        let configured = specifications.iter().flat_map(|specification| &specification.tags);
        let task_arn = Arns::new(scope, &cluster.name).task(task.key);
        let mut tags: BTreeMap<&str, &str> =
            propagated.flatten().chain(configured).map(|tag| (tag.key(), tag.value())).collect();
        tags.insert(CREATED_TAG, &task_arn);
        tags.insert(MANAGED_TAG, "true");
        if task.launch.enable_ecs_managed_tags {
            tags.insert("aws:ecs:clusterName", &cluster.name);
            tags.extend(service.map(|row| ("aws:ecs:serviceName", &*row.name)));
        }
        tags.into_iter()
            .map(|(key, value)| ecs::Tag { key: Some(key.to_owned()), value: Some(value.to_owned()) })
            .collect()
    }
}
