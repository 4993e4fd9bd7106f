//! PutAttributes and DeleteAttributes: the custom attributes of container instances (rule 2.4).

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_model::arn::{Resource, short_name};
use drydock_model::error::Origin::{self, Aws};
use drydock_model::error::{AwsError, ExceptionName};
use drydock_model::requests::attributes as requests;
use drydock_model::status::InstanceStatus;
use drydock_proto::ecs;

use super::{Answer, Apply};
use crate::key::{InstanceKey, Key};
use crate::outcome::Outcome;
use crate::row::{ClusterRow, InstanceRow};

/// Instances as they will be, and the attributes of the answer.
type Targets = (BTreeMap<InstanceKey, InstanceRow>, Vec<ecs::Attribute>);

impl Apply<'_> {
    /// Adds attributes, or gives them another value.
    pub(super) fn put_attributes(&mut self, request: &ecs::PutAttributesRequest) -> Answer {
        requests::put_attributes(request)?;
        let cluster = self.active_cluster(request.cluster.as_deref())?;
        let targets = self.targets(&cluster, &request.attributes, |row, name, value| {
            let mut info = (*row.info).clone();
            info.attributes.insert(Arc::clone(&name), value.clone());
            info.put.insert(name, value);
            row.info = Arc::new(info);
        })?;
        let spares_own = self.schema >= crate::command::SCHEMA_CALLS;
        let too_many = |row: &InstanceRow| {
            // What Drydock's agents say of themselves takes none of the user's places.
            let is_own = |name: &str| spares_own && name.starts_with("drydock.") && !row.info.put.contains_key(name);
            let custom =
                row.info.attributes.keys().filter(|name| !requests::is_built_in(name) && !is_own(name)).count();
            // Those that the agent told may be more.
            custom > requests::ATTRIBUTES_MAX && !row.info.put.is_empty()
        };
        if targets.0.values().any(too_many) {
            let text = "Attribute per target limit exceeded.";
            return Err(AwsError::new(Aws, ExceptionName::AttributeLimitExceeded, text).into());
        }
        Ok(self.put_targets(targets))
    }

    /// Takes attributes away; one that an instance doesn't have is no error.
    pub(super) fn delete_attributes(&mut self, request: &ecs::DeleteAttributesRequest) -> Answer {
        requests::delete_attributes(request)?;
        let cluster = self.active_cluster(request.cluster.as_deref())?;
        let targets = self.targets(&cluster, &request.attributes, |row, name, _| {
            let mut info = (*row.info).clone();
            info.attributes.remove(&name);
            info.put.remove(&name);
            row.info = Arc::new(info);
        })?;
        Ok(self.put_targets(targets))
    }

    fn targets(
        &self,
        cluster: &ClusterRow,
        attributes: &[ecs::Attribute],
        change: impl Fn(&mut InstanceRow, Arc<str>, Option<Arc<str>>),
    ) -> Result<Targets, AwsError> {
        let (mut rows, mut answer) = (BTreeMap::new(), Vec::new());
        for attribute in attributes {
            let target = attribute.target_id.as_deref().unwrap_or_default();
            let not_found = |state: &str| {
                let text = format!("Container instance {} {state}.", short_name(target));
                AwsError::new(Origin::missing(&target), ExceptionName::TargetNotFound, text)
            };
            let row = self.find_instance(cluster, target).ok_or_else(|| not_found("not found"))?;
            if row.status == InstanceStatus::Inactive {
                return Err(self.reworded(not_found("not found"), not_found("is inactive")));
            }
            let arn = Resource::ContainerInstance(cluster.name.to_string(), row.key.to_string());
            let name = Arc::from(attribute.name.as_deref().unwrap_or_default());
            let value = attribute.value.as_deref().map(Arc::from);
            change(rows.entry(row.key).or_insert_with(|| (*row).clone()), name, value);
            answer.push(ecs::Attribute { target_id: Some(self.arn(arn)), target_type: None, ..attribute.clone() });
        }
        Ok((rows, answer))
    }

    /// Services that wait for an instance must look.
    fn put_targets(&mut self, (rows, answer): Targets) -> Outcome {
        for row in rows.into_values() {
            self.mark(Key::Instance(row.key));
            self.state.put_instance(row);
        }
        Outcome::Attributes(answer)
    }
}
