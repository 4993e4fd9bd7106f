//! Twins are resources of a stack that stand for the same thing. An update creates before it deletes, and many operations return or
//! overwrite what exists, so a resource with a new logical id can be the twin of the one that the cleanup is about to delete.
//!
//! Physical ids don't reveal twins: a queue's policy has an invented id, and the stages of two APIs can share one. Instead, two resources
//! are twins as far as their deletions would make the same calls. That needs no code in a type's handler.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::Origin::Aws;
use drydock_kit::Registry;
use drydock_kit::resources::Failure;
use drydock_kit::resources::{Purpose, Run};
use serde_json::Value;

use super::values::Values;
use super::{Round, calls, inline};
use crate::proto::state::{Stack, StackResource};
use crate::store::{CLEANING, CLEANING_REVERTED, DELETED, DELETING, ROLLING_BACK};
use crate::types::{NESTED_STACK, custom};
use crate::{changes, json};

/// Types that manage the same things. Other types are compared only with themselves, because the deletion of a role, for example, also
/// deletes policies that the role's resource doesn't declare.
const FAMILIES: &[&[&str]] = &[
    &["AWS::IAM::Policy", "AWS::IAM::GroupPolicy", "AWS::IAM::RolePolicy", "AWS::IAM::UserPolicy"],
    &["AWS::Route53::RecordSet", "AWS::Route53::RecordSetGroup"],
    &["AWS::SNS::TopicPolicy", "AWS::SNS::TopicInlinePolicy"],
    &["AWS::SQS::QueuePolicy", "AWS::SQS::QueueInlinePolicy"],
];

/// Types whose operation returns the existing resource, but for which AWS is known to refuse a twin.
pub(crate) const EXCLUSIVE: &[&str] = &["AWS::ElasticLoadBalancingV2::Listener"];

/// Types whose new resource leaves an existing twin to its owner, and so would delete nothing.
const BORROWING: &[&str] = &["AWS::EC2::SecurityGroupEgress", "AWS::EC2::SecurityGroupIngress"];

/// The digests of calls, each with the logical id of a resource that the call would delete.
type Owners = BTreeMap<String, String>;

/// The deletions of the declared resources by their family. A round works them out once, and only for the families that it deletes.
#[derive(Default)]
pub(super) struct Declared(RefCell<BTreeMap<String, Owners>>);

fn family(type_name: &str) -> &str {
    FAMILIES.iter().find(|family| family.contains(&type_name)).map_or(type_name, |family| family[0])
}

/// The digests of the calls that would delete a resource, up to the handler's first wait.
pub(crate) fn deletion(values: &Values<'_>, resource: &StackResource) -> BTreeSet<String> {
    let digests = RefCell::new(BTreeSet::new());
    let kind = resource.kind(Registry::of(values.query.state)).filter(|_| !resource.physical_id.is_empty());
    // Only its provider knows what a custom resource stands for, so it gets its request as on AWS.
    if let Some(kind) = kind.filter(|kind| kind.name != custom::GENERIC) {
        let journal = |operation: &str, request: &Value| {
            // The state doesn't change here, so a handler that repeats a call until it has had its effect must be stopped.
            let is_new = digests.borrow_mut().insert(calls::digest(operation, request));
            is_new.then_some((values.query.now, Ok(Value::Null)))
        };
        let properties = json(&resource.properties);
        drop((kind.delete)(&Run {
            purpose: Purpose::Delete,
            journal: &journal,
            ..values.reading(resource, &properties)
        }));
    }
    digests.into_inner()
}

impl Round<'_> {
    /// A declared resource that has taken over all of an obsolete resource.
    pub(super) fn heir(&self, obsolete: &StackResource) -> Option<String> {
        let heirs: Option<Vec<String>> =
            self.deletion(obsolete).iter().map(|call| self.owner(obsolete, call)).collect();
        heirs.and_then(|mut heirs| heirs.pop()).or_else(|| self.inline_heir(obsolete))
    }

    fn inline_heir(&self, obsolete: &StackResource) -> Option<String> {
        if !matches!(&*self.stack.status, CLEANING | CLEANING_REVERTED) {
            return None;
        }
        let planned = self.plan.resources.iter().filter(|planned| obsolete.needs.contains(&planned.logical_id));
        let mut parents = planned.filter_map(|planned| self.current(&planned.logical_id));
        parents.find(|parent| inline::declares(parent, obsolete)).map(|parent| parent.logical_id.clone())
    }

    /// Makes a declared resource the owner of what it has borrowed from an obsolete one, and returns its logical id.
    pub(super) fn pass_to_borrower(&mut self, obsolete: &StackResource) -> Option<String> {
        if !BORROWING.contains(&obsolete.r#type.as_str())
            || !matches!(&*self.stack.status, CLEANING | CLEANING_REVERTED)
            || self.deletion(obsolete).is_empty()
        {
            return None;
        }
        let kind = self.kind(&obsolete.r#type)?;
        let properties = json(&obsolete.properties);
        let mut declared = self.plan.resources.iter().filter_map(|planned| self.current(&planned.logical_id));
        let borrower = declared.find(|other| {
            other.r#type == obsolete.r#type
                && self.deletion(other).is_empty()
                && !changes::needs_replacement(kind, &properties, &json(&other.properties))
        })?;
        let owner = StackResource {
            physical_id: obsolete.physical_id.clone(),
            values: obsolete.values.clone(),
            ..borrower.clone()
        };
        let logical_id = owner.logical_id.clone();
        self.save(owner);
        Some(logical_id)
    }

    /// The declared resource that would be harmed by one call of an obsolete resource's deletion.
    pub(super) fn owner(&self, obsolete: &StackResource, call_digest: &str) -> Option<String> {
        let family = family(&obsolete.r#type);
        let mut declared = self.declared.0.borrow_mut();
        declared.entry(family.to_owned()).or_insert_with(|| self.owners(family)).get(call_digest).cloned()
    }

    /// Whether the failed update has changed a resource through a twin, so that the rollback must put it again.
    pub(super) fn is_overwritten(&self, resource: &StackResource) -> bool {
        let Some(kind) = resource.kind(Registry::of(self.query.state)) else { return false };
        self.resources.values().any(|new| {
            new.born > self.stack.plan
                && family(&new.r#type) == family(&resource.r#type)
                && new.properties != resource.properties
                && (new.r#type != resource.r#type
                    || !changes::needs_replacement(kind, &json(&new.properties), &json(&resource.properties)))
                && !self.deletion(new).is_disjoint(&self.deletion(resource))
        })
    }

    /// AWS's refusal of a new resource whose physical id already belongs to a stack.
    pub(super) fn clash(&self, new: &StackResource, physical_id: &str) -> Option<Failure> {
        if physical_id.is_empty() || !EXCLUSIVE.contains(&new.r#type.as_str()) {
            return None;
        }
        let own = self.stack.path(format_args!("{}/", new.logical_id));
        let holders = self.query.state.documents_by::<StackResource>(self.query.scope, physical_id);
        let (name, holder) =
            holders.iter().find(|(name, holder)| holder.r#type == new.r#type && !name.starts_with(&own))?;
        let (stack, _) = name.split_once('/')?;
        let message = format!(
            "{physical_id} already exists in stack {stack}, as {}. A stack refactor can rename it.",
            holder.logical_id
        );
        Some(Failure::new(Aws, "AlreadyExists", message))
    }

    fn deletion(&self, resource: &StackResource) -> BTreeSet<String> {
        deletion(&self.values(), resource)
    }

    /// Visits the whole tree of nested stacks, because a resource can move between them.
    fn owners(&self, wanted_family: &str) -> Owners {
        let find = |id: &str| Stack::find(self.query.state, self.query.scope, id);
        let root = std::iter::successors(Some(self.stack.clone()), |stack| find(&stack.parent_id)).last();
        let can_roll_back = root.as_ref().is_some_and(|root| !matches!(&*root.status, CLEANING | CLEANING_REVERTED));
        let mut owners = Owners::new();
        let mut stacks = Vec::from_iter(root);
        while let Some(stack) = stacks.pop() {
            for resource in self.declared_in(&stack, can_roll_back) {
                if resource.r#type == NESTED_STACK {
                    stacks.extend(find(&resource.physical_id));
                } else if family(&resource.r#type) == wanted_family {
                    owners.extend(self.deletion(&resource).into_iter().map(|call| (call, resource.logical_id.clone())));
                }
            }
        }
        owners
    }

    fn declared_in(&self, stack: &Stack, can_roll_back: bool) -> Vec<StackResource> {
        if matches!(&*stack.status, DELETING | DELETED | ROLLING_BACK) {
            return Vec::new();
        }
        let plan = stack.current_plan(self.query.state, self.query.scope);
        let planned: BTreeSet<&str> = plan.resources.iter().map(|planned| &*planned.logical_id).collect();
        // A nested stack cleans up after its own failure before the other stacks have returned to their previous plans.
        let may_return = can_roll_back && stack.id != self.stack.id;
        let mut resources = self.query.state.documents::<StackResource>(self.query.scope, &stack.path(""));
        resources.retain(|resource| {
            (!resource.is_retired && planned.contains(&*resource.logical_id))
                || (may_return && resource.born <= stack.plan)
        });
        resources.extend(resources.iter().flat_map(inline::policies).collect::<Vec<_>>());
        resources
    }
}
