//! How the state reaches the services beside ECS, which are crates above this one. The state names none of them: it hands their calls
//! to the [`Services`] that it was given, and asks them the questions of [`Integration`].

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_model::resources::Needs;
use drydock_proto::agent::RootCreation;
use drydock_proto::control::ServiceProblem;
use drydock_proto::{Operation as _, ecs, ssm};

use crate::apply::{Answer, Apply, ClockShift, Fail};
use crate::command::Call;
use crate::document::DocumentKind;
use crate::event::Event;
use crate::key::{Millis, ServiceKey};
use crate::network::MadeWithRules;
use crate::query::Query;
use crate::query::catalog::{Entry, Selection};
use crate::query::component::{Category, Component, Flow};
use crate::registries::Registry;
use crate::row::{InstanceRow, RevisionRow, Sealed, ServiceRow};
use crate::service_connect::Namespace;
use crate::tables::State;
use crate::timer::{Actor, Timer};

/// A list of services. Every replica of a cluster must have the same list.
pub trait Services: Any + Sync {
    /// Applies a write. Returns `None` if no service has the operation.
    fn write(&self, apply: &mut Apply<'_>, call: &Call) -> Option<Answer>;
    /// Answers a read, by the path of its rpc, with the encoded response. Returns `None` if no service has the operation.
    fn read(&self, query: &Query<'_>, path: &str, request: &[u8]) -> Option<Result<Vec<u8>, AwsError>>;
    /// A write's name for people, such as `sqs:SendMessage`.
    fn label(&self, call: &Call) -> String;
    /// The first schema of the log that has a write.
    fn since(&self, path: &str) -> u32;
    /// The kinds of documents that the services store.
    fn kinds(&self) -> Vec<&'static DocumentKind>;
    /// The timers of their documents.
    fn timers(&self) -> Vec<&'static Timer>;
    /// The services that answer ECS's questions.
    fn integrations(&self) -> Vec<&'static dyn Integration>;
    /// Describes up to `limit` resources of a region that are only recorded.
    fn recorded(&self, state: &State, scope: &Scope, selection: Selection, limit: usize) -> Vec<Entry>;
}

/// The questions that ECS and other services ask, and the changes that they announce. A service implements the methods that concern
/// its own resources. The first service that returns `Some` has answered.
#[allow(unused_variables, reason = "the defaults ignore their arguments")]
pub trait Integration: Sync {
    /// Whether IAM's operations created the role with this ARN.
    fn is_role(&self, state: &State, arn: &str) -> Option<bool> {
        None
    }

    /// The ARN of the role with this name.
    fn role_arn(&self, state: &State, scope: &Scope, name: &str) -> Option<String> {
        None
    }

    /// Whether the trust policy of the role with this name or ARN is certain to refuse a service. Writes must not depend on the answer.
    fn distrusts(&self, state: &State, scope: &Scope, role: &str, principal: &str) -> Option<bool> {
        None
    }

    /// The namespace of Cloud Map with this name or ARN.
    fn namespace(&self, state: &State, scope: &Scope, name: &str) -> Option<Namespace> {
        None
    }

    /// Creates an HTTP namespace in Cloud Map. Every service is asked.
    ///
    /// # Errors
    /// Those of CreateHttpNamespace.
    fn create_namespace(&self, apply: &mut Apply<'_>, name: &str) -> Result<(), AwsError> {
        Ok(())
    }

    /// The Cloud Map service with this ARN.
    fn registry(&self, state: &State, scope: &Scope, arn: &str) -> Option<Registry> {
        None
    }

    /// Whether any region has an EFS file system with this id.
    fn has_file_system(&self, state: &State, id: &str) -> Option<bool> {
        None
    }

    /// The root directory of an EFS access point, and how to create that directory.
    fn root_of_access_point(&self, state: &State, scope: &Scope, id: &str) -> Option<(String, Option<RootCreation>)> {
        None
    }

    /// The value of a parameter that AWS publishes.
    fn public_parameter(&self, scope: &Scope, name: &str) -> Option<String> {
        None
    }

    /// Adds what follows from a log group's filters and policies to its description.
    fn complete_log_group(&self, state: &State, scope: &Scope, group: &mut drydock_proto::logs::LogGroup) {}

    /// The tags of a resource of CloudWatch Logs that isn't a log group.
    fn log_resource_tags(&self, state: &State, scope: &Scope, arn: &str) -> Option<BTreeMap<String, String>> {
        None
    }

    /// The names and values of the parameters that AWS publishes, at least of those below `path`.
    fn public_parameters(&self, scope: &Scope, path: &str) -> Option<BTreeMap<String, String>> {
        None
    }

    /// The tags of a document or an association of Systems Manager.
    fn ssm_tags(
        &self,
        state: &State,
        scope: &Scope,
        kind: ssm::ResourceTypeForTagging,
        id: &str,
    ) -> Option<Vec<ssm::Tag>> {
        None
    }

    /// Replaces the tags that [`Self::ssm_tags`] returns. Every service is asked.
    fn set_ssm_tags(&self, apply: &mut Apply<'_>, kind: ssm::ResourceTypeForTagging, id: &str, tags: &[ssm::Tag]) {}

    /// Replaces the tags of such a resource.
    fn set_log_resource_tags(&self, apply: &mut Apply<'_>, arn: &str, tags: &BTreeMap<String, String>) {}

    /// The tags of a gateway, a daemon or a daemon task definition.
    fn ecs_tags(&self, state: &State, scope: &Scope, arn: &str) -> Option<Vec<ecs::Tag>> {
        None
    }

    /// Replaces the tags that [`Self::ecs_tags`] returns. Every service is asked.
    fn set_ecs_tags(&self, apply: &mut Apply<'_>, arn: &str, tags: &[ecs::Tag]) {}

    /// Creates the routes that a service needs for its next revision, and adds them to the draft. The caller undoes a refusal.
    fn connect_service(&self, apply: &mut Apply<'_>, draft: &mut ServiceDraft) -> Result<(), Fail> {
        Ok(())
    }

    /// Announces that a service with routes has started a deployment, or was deleted. The caller undoes a refusal.
    fn connected_service_changed(&self, apply: &mut Apply<'_>, service: &ServiceRow) -> Result<(), Fail> {
        Ok(())
    }

    /// The resources that Express Mode or gateways have created for a revision.
    fn managed_resources(&self, query: &Query<'_>, revision: &RevisionRow) -> Option<ecs::EcsManagedResources> {
        None
    }

    /// The reason why the region can't have `count` more EBS volumes that outlive their tasks.
    fn refuses_kept_volumes(&self, state: &State, scope: &Scope, count: usize) -> Option<AwsError> {
        None
    }

    /// The reason why the cluster with this name can't be deleted.
    fn keeps_cluster(&self, state: &State, scope: &Scope, cluster: &str) -> Option<AwsError> {
        None
    }

    /// Announces that the cluster with this name is being deleted.
    fn cluster_deleted(&self, apply: &mut Apply<'_>, cluster: &str) {}

    /// Announces that a provider of Managed Instances was created, updated or deleted.
    fn managed_provider_changed(&self, apply: &mut Apply<'_>, provider: &str) {}

    /// The resources that all daemons of a provider take on a new instance. `None` if the provider has no daemon.
    fn daemon_needs(&self, state: &State, scope: &Scope, provider: &str) -> Option<Needs> {
        None
    }

    /// Whether a managed instance must wait for a daemon before it takes the tasks of applications.
    fn awaits_daemons(&self, state: &State, scope: &Scope, instance: &InstanceRow) -> Option<bool> {
        None
    }

    /// Whether a daemon's deployment counts on the replacement of a managed instance.
    fn daemon_drains(&self, state: &State, scope: &Scope, instance: &InstanceRow) -> Option<bool> {
        None
    }

    /// The capacity provider that has launched an EC2 instance, by itself or through its Auto Scaling group.
    fn provider_of_machine(&self, state: &State, scope: &Scope, id: &str) -> Option<Arc<str>> {
        None
    }

    /// The minimum size of the Auto Scaling group with this name or ARN.
    fn least_instances(&self, state: &State, scope: &Scope, group: &str) -> Option<u32> {
        None
    }

    /// The ARN of the Auto Scaling group with this name or ARN.
    fn group_arn(&self, state: &State, scope: &Scope, group: &str) -> Option<String> {
        None
    }

    /// The id and the zone of each machine that Auto Scaling groups have registered in a target group.
    fn machines_in(&self, state: &State, scope: &Scope, target_group: &str) -> Option<Vec<(String, String)>> {
        None
    }

    /// The availability zone of a recorded EC2 instance.
    fn zone_of_instance(&self, state: &State, scope: &Scope, id: &str) -> Option<String> {
        None
    }

    /// The Elastic IP address with this allocation id.
    fn elastic_ip(&self, state: &State, scope: &Scope, allocation: &str) -> Option<String> {
        None
    }

    /// Whether a subnet or a VPC that EC2's operations created has an IPv6 range.
    fn has_ipv6(&self, state: &State, scope: &Scope, id: &str) -> Option<bool> {
        None
    }

    /// The name of a security group.
    fn security_group_name(&self, state: &State, scope: &Scope, id: &str) -> Option<String> {
        None
    }

    /// The subnets, security groups and routes that EC2's operations created, in all regions.
    fn network(&self, state: &State) -> Option<MadeWithRules> {
        None
    }

    /// Whether there is a Lambda function with this name or ARN.
    fn has_function(&self, state: &State, scope: &Scope, name: &str) -> Option<bool> {
        None
    }

    /// Whether the function with this ARN can reach the AWS port by HTTPS, wherever it runs.
    fn function_has_https(&self, state: &State, scope: &Scope, arn: &str) -> bool {
        false
    }

    /// Lambda has tried to deliver an asynchronous event, whose sender may be waiting for its effect.
    fn event_attempted(&self, apply: &mut Apply<'_>, attempt: drydock_model::lambda::EventAttempt<'_>) {}

    /// Stores an event for the function with this ARN, which the leader then invokes asynchronously.
    fn send_to_function(&self, apply: &mut Apply<'_>, arn: &str, event: &str) -> Option<Result<(), AwsError>> {
        None
    }

    /// The digests of the blobs that the service's documents refer to. Every service is asked.
    fn blobs(&self, state: &State) -> Vec<String> {
        Vec::new()
    }

    /// Names the resources that need any of these blobs, for people. Every service is asked.
    fn users_of_blobs(&self, state: &State, digests: &std::collections::BTreeSet<String>) -> Vec<String> {
        Vec::new()
    }

    /// The sealed values in the service's documents. Every service is asked.
    fn sealed(&self, state: &State) -> Vec<Sealed> {
        Vec::new()
    }

    /// The CloudWatch alarm with this name, if the alarm is evaluated.
    fn alarm(&self, state: &State, scope: &Scope, name: &str) -> Option<Alarm> {
        None
    }

    /// Reports the metrics of a region's resources for CloudWatch. Every service is asked, once a minute.
    fn measure(&self, query: &Query<'_>, report: &mut dyn FnMut(Reading<'_>)) {}

    /// Describes a region's resources of one category. Every service is asked.
    fn components(&self, query: &Query<'_>, category: Category) -> Vec<Component> {
        Vec::new()
    }

    /// The loops and the exhausted limits of a region. Every service is asked for each `status`, so the cost must not follow the number
    /// of resources.
    fn problems(&self, query: &Query<'_>) -> Vec<ServiceProblem> {
        Vec::new()
    }

    /// Whether automation is refused this action if its role doesn't allow it. Writes depend on the answer.
    fn enforces(&self, state: &State, actor: &Actor, action: &str) -> Option<bool> {
        None
    }

    /// The latest executions of the state machine with this ARN, as graphs.
    fn flows(&self, query: &Query<'_>, arn: &str) -> Option<Vec<Flow>> {
        None
    }

    /// Announces ECS's events at the end of their entry. The service must not cause further events of ECS here.
    fn events_emitted(&self, apply: &mut Apply<'_>, events: &[Event]) {}

    /// Announces that a log group is being deleted.
    fn log_group_deleted(&self, apply: &mut Apply<'_>, group: &str) {}

    /// Announces that a task was registered in the Cloud Map service with this id, or has left it.
    fn registration_changed(&self, apply: &mut Apply<'_>, scope: &Scope, id: &str) {}

    /// Announces that the clock was set, for times that [`crate::Document::shift_times`] can't reach.
    fn clock_set(&self, apply: &mut Apply<'_>, shift: &ClockShift) {}

    /// Announces [`State::skip_lost_numbers`], once for each region. Earlier releases must still be able to read the result.
    fn restored(&self, apply: &mut Apply<'_>, now: Millis) {}

    /// The service's resources that read the stream with this ARN. Every service is asked, and writes depend on the answer.
    fn stream_consumers(&self, state: &State, scope: &Scope, stream: &str) -> Vec<StreamConsumer> {
        Vec::new()
    }
}

/// A reader of a stream whose progress is in the state.
#[derive(Debug)]
pub struct StreamConsumer {
    /// The ARN of the function or the Firehose stream that gets the records.
    pub arn: String,
    /// The position of its next record, by the shard's number. A shard without an entry is read from its oldest record.
    pub positions: BTreeMap<u32, u64>,
    /// The age beyond which it discards a record.
    pub age_max_ms: Option<Millis>,
}

/// A service that has or had a gateway connector, as a request would leave it. An Express service has a connector too.
#[derive(Debug)]
pub struct ServiceDraft {
    /// The key that the service has or will get.
    pub key: ServiceKey,
    /// The name of its cluster.
    pub cluster: Arc<str>,
    /// Its name.
    pub name: String,
    /// Its task definition.
    pub definition: Arc<ecs::TaskDefinition>,
    /// Its connector.
    pub connector: Option<ecs::GatewayConnector>,
    /// Whether the request adds or changes the connector.
    pub has_new_connector: bool,
    /// Its configuration, in which the load balancers and the security groups may be changed.
    pub service: ecs::Service,
}

/// A CloudWatch alarm, as deployments see it.
#[derive(Debug, Clone, Copy)]
pub struct Alarm {
    /// The alarm's state is ALARM.
    pub is_firing: bool,
    /// The longest time that the alarm takes to notice a breach.
    pub reaction_ms: Millis,
}

/// The metrics of one resource.
#[derive(Debug, Clone, Copy, Default)]
pub struct Reading<'a> {
    /// Such as `AWS/SQS`.
    pub namespace: &'a str,
    /// Names and values.
    pub dimensions: &'a [(&'a str, &'a str)],
    /// The name, the unit and the current value of each metric.
    pub gauges: &'a [(&'a str, &'static str, u64)],
    /// The names and values of counters. Their growth is the metric.
    pub counters: &'a [(&'a str, u64)],
    /// The names of counts that edges report. Without traffic, these counts are zero instead of missing.
    pub traffic: &'a [&'a str],
}

/// A state's services. They are code rather than data, so they take no part in comparisons, digests or snapshots.
#[derive(Clone, Copy, Default)]
pub(crate) struct Attached(pub(crate) Option<&'static dyn Services>);

impl PartialEq for Attached {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl std::fmt::Debug for Attached {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("Services")
    }
}

impl State {
    /// Attaches services to a new or imported state, and derives the indices of their documents. A state without services halts at the
    /// first [`Call`].
    #[must_use]
    pub fn with_services(mut self, services: &'static dyn Services) -> Self {
        self.attached = Attached(Some(services));
        self.index_documents(&services.kinds());
        self.settle_network();
        self
    }

    /// The attached services.
    #[must_use]
    pub fn other_services(&self) -> Option<&'static dyn Services> {
        self.attached.0
    }

    /// Answers a read of a service at the time `now`, by the path of its rpc. Returns `None` if no service has the operation.
    #[must_use]
    pub fn read(&self, scope: &Scope, now: Millis, path: &str, request: &[u8]) -> Option<Result<Vec<u8>, AwsError>> {
        self.other_services()?.read(&Query::at(self, scope, now), path, request)
    }

    /// The first answer that a service has to a question.
    pub fn ask<T>(&self, question: impl FnMut(&'static dyn Integration) -> Option<T>) -> Option<T> {
        self.integrations().into_iter().find_map(question)
    }

    /// The CloudWatch alarm with this name, if the alarm is evaluated.
    #[must_use]
    pub fn alarm(&self, scope: &Scope, name: &str) -> Option<Alarm> {
        self.ask(|service| service.alarm(self, scope, name))
    }

    /// Whether there is a Lambda function with this name or ARN.
    #[must_use]
    pub fn has_function(&self, scope: &Scope, name: &str) -> bool {
        self.ask(|service| service.has_function(self, scope, name)) == Some(true)
    }

    /// The services that answer questions.
    #[must_use]
    pub fn integrations(&self) -> Vec<&'static dyn Integration> {
        self.other_services().map(Services::integrations).unwrap_or_default()
    }

    /// Whether IAM's operations created the role with this ARN.
    pub(crate) fn is_role(&self, arn: &str) -> bool {
        self.ask(|service| service.is_role(self, arn)) == Some(true)
    }
}

impl Apply<'_> {
    /// Applies a write of a service.
    pub(crate) fn call(&mut self, call: &Call) -> Answer {
        if call.operation == crate::balancing::DRAINED {
            return self.end_drains(&call.request);
        }
        if call.operation == ecs::UpdateContainerAgentRequest::PATH {
            return self.update_container_agent(&call.request);
        }
        let unknown = |apply: &Self| {
            Err(apply.contradiction(format!("a call of {}, which this build doesn't know", call.operation)).into())
        };
        let Some(services) = self.state.other_services() else { return unknown(self) };
        let subject = |_: &State| format!("a call of {}", services.label(call));
        self.contained(subject, |apply| services.write(apply, call).unwrap_or_else(|| unknown(apply)))
    }

    /// Adds a role to the names that task definitions may use, or removes it.
    pub fn set_role_exists(&mut self, arn: &str, exists: bool) {
        let roles = &mut Arc::make_mut(&mut self.state.names).roles;
        if exists {
            roles.insert(arn.into());
        } else {
            roles.remove(arn);
        }
        self.network_changed();
    }
}
