//! The rules of all security groups, whether somebody described them or EC2's operations created them. This index is derived. Changing one
//! group, and finding the groups that differ between two versions, cost as much as those groups.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_model::security_group::{DEFAULT_GROUP, Ingress, Protocol, Source};
use imbl::OrdMap;
use imbl::ordmap::DiffItem;

use crate::apply::Apply;
use crate::command::SCHEMA_STRICTER;
use crate::key::{InstanceKey, Key, TaskKey};
use crate::network::named_groups;
use crate::row::TaskRow;
use crate::tables::State;

/// The rules of one group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rules {
    /// The connections that its members accept.
    pub ingress: Vec<Ingress>,
    /// The connections that its members may begin, with the destination as each rule's `source`. `None` allows all.
    pub egress: Option<Vec<Ingress>>,
}

/// The groups whose rules are known, by the names that rules have for them. Any other group allows everything. Cloning takes constant time.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SecurityGroups(OrdMap<Arc<str>, Arc<Rules>>);

impl SecurityGroups {
    /// The rules of a group.
    #[must_use]
    pub fn get(&self, group: &str) -> Option<&Rules> {
        self.0.get(group).map(AsRef::as_ref)
    }

    /// Whether no rules are known.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The groups whose rules differ from those of an earlier version.
    #[must_use]
    pub fn changed_since(&self, earlier: &Self) -> BTreeSet<Arc<str>> {
        let changed = earlier.0.diff(&self.0).map(|item| match item {
            DiffItem::Add(group, _) | DiffItem::Remove(group, _) | DiffItem::Update { new: (group, _), .. } => group,
        });
        changed.cloned().collect()
    }

    pub(crate) fn ingress(&self) -> BTreeMap<Arc<str>, Vec<Ingress>> {
        self.0.iter().map(|(group, rules)| (Arc::clone(group), rules.ingress.clone())).collect()
    }
}

/// A group that a task names, the task's instance, and the task. `None` only serves as the start of a range.
pub(crate) type Member = (Arc<str>, Option<InstanceKey>, Option<TaskKey>);

fn allows_all(rule: &Ingress) -> bool {
    rule.protocol == Protocol::All && matches!(rule.source, Source::Range(range) if range.prefix() == 0)
}

impl State {
    /// The rules of all security groups.
    #[must_use]
    pub const fn security_groups(&self) -> &SecurityGroups {
        &self.index.security_groups
    }

    /// The security groups of a task, as rules name them.
    #[must_use]
    pub fn group_names_of(&self, task: &TaskRow) -> Vec<String> {
        self.groups_of(task).iter().map(|id| self.group_name(id).to_owned()).collect()
    }

    /// The live tasks whose network interface is in any of these groups, on one instance or on all.
    #[must_use]
    pub fn tasks_in_any(&self, groups: &BTreeSet<Arc<str>>, on: Option<InstanceKey>) -> BTreeSet<TaskKey> {
        let defaults = &self.index.network.made.default_groups;
        if groups.contains(DEFAULT_GROUP) || defaults.values().any(|group| groups.contains(group)) {
            // The index lacks the tasks that name no group.
            let instances: Vec<InstanceKey> =
                on.map_or_else(|| self.all_instances().map(|row| row.key).collect(), |key| vec![key]);
            let tasks = instances
                .into_iter()
                .flat_map(|key| self.live_tasks_on(key))
                .filter(|task| task.private_ipv4.is_some());
            let is_member =
                |task: &&Arc<TaskRow>| self.group_names_of(task).iter().any(|name| groups.contains(name.as_str()));
            return tasks.filter(is_member).map(|task| task.key).collect();
        }
        let members = groups.iter().flat_map(|group| {
            let from = self.index.group_members.range((Arc::clone(group), on, None)..);
            from.take_while(move |(found, instance, _)| found == group && (on.is_none() || *instance == on))
        });
        members.filter_map(|(_, _, task)| *task).collect()
    }

    /// Updates the index of tasks by the groups that they name.
    pub(crate) fn index_group_members(&mut self, old: Option<&TaskRow>, new: Option<&TaskRow>) {
        let is_member = |task: &&TaskRow| task.private_ipv4.is_some() && task.instance.is_some() && !task.is_stopped();
        let (old, new) = (old.filter(is_member), new.filter(is_member));
        if old.is_some() == new.is_some() {
            return;
        }
        let Some(task) = old.or(new) else { return };
        for group in named_groups(task) {
            let member = (Arc::from(group.as_str()), task.instance_key(), Some(task.key));
            if new.is_some() {
                self.index.group_members.insert(member);
            } else {
                self.index.group_members.remove(&member);
            }
        }
    }

    /// Replaces the rules of all groups. Groups that stay the same remain shared with earlier versions.
    pub(crate) fn put_all_rules(&mut self, all: BTreeMap<Arc<str>, Rules>) {
        let known = &mut self.index.security_groups.0;
        let gone: Vec<Arc<str>> = known.keys().filter(|group| !all.contains_key(*group)).cloned().collect();
        for group in gone {
            known.remove(&group);
        }
        for (group, rules) in all {
            self.put_rules(group, rules);
        }
    }

    fn put_rules(&mut self, group: Arc<str>, mut rules: Rules) {
        rules.egress.take_if(|egress| !self.settings.enforce_egress_rules || egress.iter().any(allows_all));
        if self.index.security_groups.get(&group) != Some(&rules) {
            self.index.security_groups.0.insert(group, Arc::new(rules));
        }
    }
}

impl Apply<'_> {
    /// Called by each write that has changed nothing but the rules of one group that EC2's operations created.
    pub fn rules_changed(&mut self, group: &str, rules: Rules) {
        // The default VPC's own group has one name in all regions, and may be adopted by this write.
        if self.state.group_name(group) == DEFAULT_GROUP || !self.state.index.network.made.groups.contains(group) {
            return self.network_changed();
        }
        let earlier = self.state.security_groups().clone();
        self.state.put_rules(group.into(), rules);
        self.touch_members(&earlier);
    }

    /// Tells the agents whose tasks are in a group that has changed.
    pub(crate) fn touch_members(&mut self, earlier: &SecurityGroups) {
        let changed = self.state.security_groups().changed_since(earlier);
        if changed.is_empty() {
            return;
        }
        if self.schema < SCHEMA_STRICTER {
            // Members of earlier releases apply this entry too, and tell all agents.
            return self.touch_connected();
        }
        let tasks = self.state.tasks_in_any(&changed, None).into_iter().filter_map(|key| self.state.task(key));
        let one_of_each: BTreeMap<InstanceKey, TaskKey> =
            tasks.filter_map(|task| Some((task.instance_key()?, task.key))).collect();
        for (instance, task) in one_of_each {
            self.advance_manifest(instance);
            // A marked instance may have become free, and would have the leader look at all services of its cluster.
            self.mark(Key::Task(task));
        }
    }
}
