//! What must fail under the setting `like_aws`. Without the setting, nothing does.
//!
//! The models read a whole region, and these questions are asked for every task and message, so the verdicts are remembered until the
//! configuration changes. No verdict is computed in `apply`, so a release can improve the models without a new schema.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_kit::{Millis, Query, Scope, State};
use drydock_model::managed;
use drydock_model::status::TaskStatus;
use drydock_proto::agent::{AssignedTask, Target};
use drydock_proto::ecs::LaunchType;
use drydock_state::row::{AttachmentRow, TaskLaunch, TaskRow};
use drydock_state::{ClusterId, DefinitionKey, DocumentKey, Documents, RevisionKey, ScopeId};

use crate::{Account, Workload, configuration, network, permissions};

/// Starts also depend on rows whose changes aren't followed, such as secrets, so their verdicts expire after this time.
const START_VERDICT_MS: Millis = 1_000;
/// The timeout of a health check that can't reach its target. No simulated container responds that quickly.
const UNREACHABLE_TIMEOUT_S: u32 = 0;
/// The starts of the kinds of documents that the models read.
const CONFIGURATION_KINDS: &[&str] = &[
    "dev:facts",
    "dev:project",
    "ec2:",
    "edge:gateway",
    "elasticloadbalancing:",
    "iam:",
    "lambda:alias",
    "lambda:function",
    "lambda:mapping",
    "lambda:policy",
    "lambda:version",
    "recorded:resource",
];
/// The starts of the names of recorded resources that are the data of applications. A bucket's own row counts its objects.
const DATA_NAMES: &[&str] = &["dynamodb/item/", "s3/bucket/", "s3/object/", "s3/version/"];

/// AWS's message for each target that refuses a source, by the target's ARN.
pub type Denials = BTreeMap<String, String>;

/// The remembered verdicts.
#[derive(Debug, Default)]
pub struct Verdicts {
    documents: Documents,
    starts: BTreeMap<StartKey, StartVerdict>,
    /// The ARNs of target groups. They expire together with the starts.
    cut_off_groups: BTreeMap<RevisionKey, BTreeSet<String>>,
    starts_since: Millis,
    denials_by_source: BTreeMap<ScopeId, BTreeMap<String, Denials>>,
    closed_listeners: Option<BTreeSet<String>>,
    hides_zones_by_vpc: BTreeMap<String, bool>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct StartKey {
    cluster: ClusterId,
    definition: DefinitionKey,
    group: Arc<str>,
    subnet: Option<String>,
    provider: Option<Arc<str>>,
}

#[derive(Debug)]
struct StartVerdict {
    launch: Arc<TaskLaunch>,
    failure: Option<String>,
}

impl Verdicts {
    /// Forgets outdated verdicts, and returns whether the setting is on.
    fn follow(&mut self, state: &State) -> bool {
        if !state.settings().like_aws {
            return false;
        }
        let documents = state.all_documents();
        if documents.changed_since(&self.documents).any(is_configuration) {
            *self = Self::default();
        }
        self.documents = documents;
        if state.now().abs_diff(self.starts_since) > START_VERDICT_MS {
            self.starts.clear();
            self.cut_off_groups.clear();
            self.starts_since = state.now();
        }
        true
    }

    /// Adds the restrictions and the failures to what an agent is told. Drydock's own tasks get neither.
    pub fn restrict_tasks(&mut self, state: &State, assignments: &mut [AssignedTask]) {
        if !self.follow(state) {
            return;
        }
        let mut accounts = BTreeMap::new();
        for assignment in assignments.iter_mut().filter(|assignment| assignment.cluster != managed::CLUSTER) {
            assignment.has_fargate_restrictions = assignment.launch_type() == LaunchType::Fargate;
            let Some(task) = drydock_access::agents::task_of(state, &assignment.task_arn) else { continue };
            let Some(scope) = state.scope(task.definition.scope) else { continue };
            let account = &*accounts.entry(task.definition.scope).or_insert_with(|| account_of(state, scope));
            // On Docker, the pull and the health checks themselves find out.
            let host = task.instance_key().and_then(|key| state.instance(key));
            let is_simulated = host.is_some_and(|host| &*host.info.runtime != "docker");
            if task.last_status <= TaskStatus::Pending {
                // This verdict isn't remembered, because a task may follow its image's push immediately.
                let pull_failure = || {
                    let workload = is_simulated.then(|| Workload::of_task(account, task))??;
                    configuration::pull_failure(account, &workload)
                };
                assignment.start_failure = self.start_failure(account, task).or_else(pull_failure).unwrap_or_default();
            }
            if is_simulated && !assignment.targets.is_empty() {
                self.cut_off_targets(account, task, &mut assignment.targets);
            }
        }
    }

    /// Lets the health checks time out that couldn't reach a service's task on AWS.
    fn cut_off_targets(&mut self, account: &Account<'_>, task: &TaskRow, targets: &mut [Target]) {
        let Some(owner) = task.service else { return };
        let (state, key) = (account.query.state, owner.service.revision(owner.revision));
        let find = || {
            let (service, revision) = state.service(owner.service).zip(state.revision(key))?;
            let workload = Workload::of_revision(account, service, revision)?;
            Some(network::cut_off_target_groups(account, &workload))
        };
        let groups = self.cut_off_groups.entry(key).or_insert_with(|| find().unwrap_or_default());
        let cut_off = targets.iter_mut().filter(|target| groups.contains(&target.target_group_arn));
        for check in cut_off.filter_map(|target| target.check.as_mut()) {
            check.timeout_s = UNREACHABLE_TIMEOUT_S;
        }
    }

    fn start_failure<'a>(&mut self, account: &Account<'a>, task: &'a TaskRow) -> Option<String> {
        let key = StartKey {
            cluster: task.key.cluster,
            definition: task.definition.clone(),
            group: Arc::clone(&task.group),
            provider: task.capacity_provider.clone(),
            subnet: task.attachments.iter().find_map(AttachmentRow::subnet).map(str::to_owned),
        };
        if let Some(verdict) = self.starts.get(&key).filter(|verdict| verdict.launch == task.launch) {
            return verdict.failure.clone();
        }
        let workload = Workload::of_task(account, task)?;
        // A call that never arrives can't be denied.
        let failure =
            network::start_failure(account, &workload).or_else(|| permissions::start_failure(account, &workload));
        self.starts.insert(key, StartVerdict { launch: Arc::clone(&task.launch), failure: failure.clone() });
        failure
    }

    /// The targets that refuse a topic, a rule, a queue or a target group with this ARN, or an API with this id.
    /// The source of a function's URL is that function.
    pub fn denials(&mut self, state: &State, scope: &Scope, source: &str) -> Option<&Denials> {
        let scope_id = state.scope_id(scope).filter(|_| self.follow(state))?;
        let by_source = self.denials_by_source.entry(scope_id).or_insert_with(|| {
            let mut by_source = BTreeMap::<String, Denials>::new();
            for ((source, target), message) in permissions::denied_deliveries(&account_of(state, scope)) {
                by_source.entry(source).or_default().insert(target, message);
            }
            by_source
        });
        by_source.get(source)
    }

    /// The ARNs of the listeners of all regions that no client can reach.
    pub fn closed_listeners(&mut self, state: &State) -> BTreeSet<String> {
        if !self.follow(state) {
            return BTreeSet::new();
        }
        let find = || state.scopes().flat_map(|scope| network::closed_listeners(&account_of(state, scope))).collect();
        self.closed_listeners.get_or_insert_with(find).clone()
    }

    /// Whether a VPC lacks a DNS attribute that private zones need.
    pub fn hides_private_zones(&mut self, state: &State, scope: &Scope, vpc_id: &str) -> bool {
        let decide = || !network::resolves_private_zones(&account_of(state, scope), vpc_id);
        self.follow(state) && *self.hides_zones_by_vpc.entry(vpc_id.to_owned()).or_insert_with(decide)
    }
}

/// Whether ECS Exec can't reach a container whose agent runs. People run commands rarely, so this isn't remembered.
#[must_use]
pub fn exec_fails(state: &State, scope: &Scope, task_arn: &str, container: &str) -> bool {
    let account = account_of(state, scope);
    restricted_workload(&account, task_arn).is_some_and(|workload| {
        let mut containers = workload.definition.container_definitions.iter();
        containers.any(|definition| definition.name() == container && definition.readonly_root_filesystem())
            || network::is_exec_blocked(&account, &workload)
    })
}

/// Whether a task's role keeps its `ExecuteCommandAgent` from running.
#[must_use]
pub fn is_exec_denied(account: &Account<'_>, task_arn: &str) -> bool {
    restricted_workload(account, task_arn).is_some_and(|workload| permissions::is_exec_denied(account, &workload))
}

/// `None` without the setting, and for Drydock's own tasks.
fn restricted_workload<'a>(account: &Account<'a>, task_arn: &str) -> Option<Workload<'a>> {
    let state = account.query.state;
    let task = drydock_access::agents::task_of(state, task_arn).filter(|_| state.settings().like_aws)?;
    Workload::of_task(account, task).filter(|workload| *workload.cluster.name != *managed::CLUSTER)
}

fn account_of<'a>(state: &'a State, scope: &'a Scope) -> Account<'a> {
    Account::new(Query::new(state, scope))
}

fn is_configuration(key: &DocumentKey) -> bool {
    CONFIGURATION_KINDS.iter().any(|start| key.kind.starts_with(start))
        && !DATA_NAMES.iter().any(|start| key.name.starts_with(start))
}
