//! Load balancers, gateways, daemons, fleets, databases, queues, functions, workflows, rules, schedules and stacks that are failing.

use std::collections::{BTreeMap, BTreeSet};

use drydock_explain::short::sentence;
use drydock_model::reasons::LocalCause;
use drydock_proto::control::{Finding, FindingResource, Verdict};
use drydock_state::query::Node;
use drydock_state::query::catalog::Reference;
use drydock_state::query::component::{Category, Component, Condition};
use drydock_state::row::ServiceRow;

use super::rules::{
    DAEMON_FAILED, DATABASE_UNAVAILABLE, DEAD_LETTERS, EXECUTION_FAILED, FUNCTION_FAILED, INFRASTRUCTURE_FAILED,
    INVOCATION_FAILED, ONLY_RECORDED, SERVER_ERRORS, STACK_FAILED, TASK_NOT_PLACED,
};
use super::stopped::Causes;
use super::{Facts, List, service_resource};
use crate::managed::{GATEWAY_TYPE, PROVIDER_TYPE};
use crate::workload::DAEMON_TYPE;
use crate::{Account, Draft, Rule, machine};

pub(super) fn resource(component: &Component) -> FindingResource {
    let kind_in_arn = component.arn.split(':').nth(5).unwrap_or_default();
    let resource_type = match (component.category, component.kind, kind_in_arn) {
        (Category::LoadBalancer, "Distribution", _) => "AWS::CloudFront::Distribution",
        (Category::Database, "Search domain", _) => "AWS::OpenSearchService::Domain",
        (Category::LoadBalancer, ..) => "AWS::ElasticLoadBalancingV2::LoadBalancer",
        (Category::Database, "Database", "cluster") => "AWS::RDS::DBCluster",
        (Category::Database, "Database", _) => "AWS::RDS::DBInstance",
        (Category::Database, _, "replicationgroup") => "AWS::ElastiCache::ReplicationGroup",
        (Category::Database, _, "serverlesscache") => "AWS::ElastiCache::ServerlessCache",
        (Category::Database, ..) => "AWS::ElastiCache::CacheCluster",
        (Category::Queue, ..) => "AWS::SQS::Queue",
        (Category::Function, ..) => "AWS::Lambda::Function",
        (Category::Workflow, ..) => "AWS::StepFunctions::StateMachine",
        (Category::Schedule, "Rule", _) => "AWS::Events::Rule",
        (Category::Schedule, "Schedule", _) => "AWS::Scheduler::Schedule",
        (Category::Schedule, ..) => "AWS::ApplicationAutoScaling::ScheduledAction",
        (Category::Stack, ..) => "AWS::CloudFormation::Stack",
        (Category::Gateway, "Express service", _) => "AWS::ECS::Service",
        (Category::Gateway, ..) => GATEWAY_TYPE,
        (Category::Infrastructure, "Daemon", _) => DAEMON_TYPE,
        (Category::Infrastructure, "Volume", _) => "AWS::EC2::Volume",
        (Category::Infrastructure, ..) => PROVIDER_TYPE,
    };
    FindingResource {
        resource_type: resource_type.to_owned(),
        id: component.arn.clone(),
        name: component.name.clone(),
        region: component.region.clone(),
        ..FindingResource::default()
    }
}

pub(super) fn examine(facts: &Facts<'_>, list: &mut List<'_, '_>, is_wanted: fn(Category) -> bool) {
    let query = list.account.query;
    let components = &facts.topology.components;
    // The services behind each load balancer, and the clients of every other component.
    let mut neighbours = BTreeMap::<usize, Vec<&ServiceRow>>::new();
    for link in &facts.topology.links {
        let (position, key) = match *link {
            (Node::Component(position), Node::Service(key)) => (position, key),
            (Node::Service(key), Node::Component(position))
                if components[position].category != Category::LoadBalancer =>
            {
                (position, key)
            }
            _ => continue,
        };
        neighbours.entry(position).or_default().extend(query.state.service(key).map(|row| &**row));
    }
    let healthy = components.iter().filter(|component| component.condition == Condition::Healthy);
    let running_servers: BTreeSet<_> = healthy.filter_map(|component| component.listens.as_ref()).collect();
    for (position, component) in components
        .iter()
        .enumerate()
        .filter(|(_, component)| is_wanted(component.category) && component.region == query.scope.region)
    {
        let mut services = neighbours.remove(&position).unwrap_or_default();
        match (component.category, component.condition) {
            (_, Condition::Failing) if LocalCause::of(&component.problem) == Some(LocalCause::Machine) => {
                let cause =
                    sentence(&format!("{} {} has failed. {}", component.kind, component.name, component.problem));
                list.add(machine::fault(Verdict::FailingHere, resource(component), cause));
            }
            (Category::LoadBalancer, _) if (facts.mostly_fails)(component) => server_errors(component, &services, list),
            (Category::Database, Condition::Failing | Condition::Idle) => {
                // If a running database has the same groups and port, a rule says nothing about this database.
                let has_twin = component.listens.as_ref().is_some_and(|server| running_servers.contains(server));
                services.retain(|row| {
                    row.desired_count > 0 && (!has_twin || names_host(list.account, facts, row, component))
                });
                database(component, &services, list);
            }
            (Category::Stack, Condition::Failing | Condition::Warning) => stack(component, list),
            (Category::Gateway | Category::Infrastructure, Condition::Failing | Condition::Warning) => {
                infrastructure(component, list)
            }
            (_, Condition::Failing | Condition::Warning) => other(component, list),
            _ => {}
        }
    }
}

fn is_failing_here(finding: &Finding) -> bool {
    finding.verdict() == Verdict::FailingHere
}

/// A component with a warning still works, so it gets a hint.
fn draft(rule: &Rule, component: &Component, lead: &str) -> Draft {
    let verdict = if component.condition == Condition::Warning { Verdict::Hint } else { Verdict::FailingHere };
    let cause = sentence(&format!("{} {} {lead}. {}", component.kind, component.name, component.problem));
    rule.found(verdict, resource(component), cause)
}

fn server_errors(balancer: &Component, services: &[&ServiceRow], list: &mut List<'_, '_>) {
    let cause = format!("At least half of the recent requests to load balancer {} got a 5xx response.", balancer.name);
    let failure = SERVER_ERRORS
        .failing(resource(balancer), cause)
        .symptom("Clients get the same responses.")
        .fix("Make sure that every target group has healthy targets, and correct the errors in their logs.");
    let services: Vec<_> = services.iter().filter_map(|row| service_resource(list.account, row)).collect();
    let ids: Vec<&str> = services.iter().map(|service| service.id.as_str()).chain([balancer.arn.as_str()]).collect();
    list.join(failure, &ids, is_failing_here);
}

/// Whether a variable of a service has a host name of the component.
fn names_host(account: &Account<'_>, facts: &Facts<'_>, service: &ServiceRow, component: &Component) -> bool {
    let revisions = facts.survey.revisions(service);
    let definitions = revisions.iter().filter_map(|revision| account.query.state.definition(&revision.definition));
    let containers = definitions.flat_map(|row| &row.document.container_definitions);
    containers.flat_map(|container| &container.environment).any(|variable| {
        component.references.iter().any(|name| matches!(name, Reference::Host(host) if variable.value().contains(host)))
    })
}

fn database(component: &Component, clients: &[&ServiceRow], list: &mut List<'_, '_>) {
    let mut failure = match component.condition {
        Condition::Idle if clients.is_empty() => return,
        Condition::Idle => {
            draft(&DATABASE_UNAVAILABLE, component, "is stopped, but services need it").fix("Start the database.")
        }
        _ => draft(&DATABASE_UNAVAILABLE, component, &format!("has the status {}", component.status))
            .fix("Correct the problem that `drydock database list` shows, or restore the database from a snapshot."),
    };
    for client in clients.iter().filter_map(|row| service_resource(list.account, row)) {
        failure = failure.affects(&client).breaks(&client, &resource(component));
    }
    list.add(failure.symptom("Clients can't connect while the server isn't available."));
}

fn stack(component: &Component, list: &mut List<'_, '_>) {
    let status = component.status.to_uppercase().replace(' ', "_");
    let failure = draft(&STACK_FAILED, component, &format!("is in the state {status}"))
        .symptom("CloudFormation reports the failed resource, and rolls the stack back.")
        .fix(format!(
            "Correct the first failure that `drydock stack events {}` shows, and deploy again.",
            component.name
        ));
    let members = list.in_stack(&component.name);
    let named = component.problem.split(|letter: char| !letter.is_alphanumeric()).find_map(|word| members.get(word));
    list.join(failure, named.map(String::as_str).as_slice(), is_failing_here);
}

fn infrastructure(component: &Component, list: &mut List<'_, '_>) {
    let arn = component.arn.as_str();
    match resource(component).resource_type.as_str() {
        DAEMON_TYPE => {
            let failure = draft(&DAEMON_FAILED, component, "has failed")
                .symptom("ECS replaces each instance on which a critical daemon has stopped.")
                .fix("Correct the failure that the message names, and update the daemon.");
            let causes = Causes::Named(&["missing-image", "missing-log-group", "missing-secret", "wrong-architecture"]);
            let causes = causes.refined_by(&component.problem);
            list.join(failure, &[arn], |finding| causes.include(finding, arn));
        }
        PROVIDER_TYPE => {
            let failure = draft(&TASK_NOT_PLACED, component, "has no instance for waiting tasks")
                .symptom("If the cause isn't this machine, the tasks stay in PROVISIONING until they time out.")
                .fix("Correct the problem that the message names.");
            let causes = Causes::Named(&["no-instance-type", "no-common-zone"]);
            list.join(failure, &[arn], |finding| causes.include(finding, arn));
        }
        _ => {
            let failure = draft(&INFRASTRUCTURE_FAILED, component, "has a problem")
                .symptom("The change doesn't finish.")
                .fix("Correct the problem that the message names, and repeat the change.");
            list.add(failure);
        }
    }
}

fn other(component: &Component, list: &mut List<'_, '_>) {
    let failure = match component.category {
        Category::Queue => draft(&DEAD_LETTERS, component, "isn't empty")
            .symptom("The messages stay unprocessed until they expire.")
            .fix("Correct the consumer, and then redrive or purge the queue."),
        Category::Function => draft(&FUNCTION_FAILED, component, "has failed")
            .symptom("Invocations fail.")
            .fix("Correct the function's code or image, and update the function."),
        Category::Workflow => draft(&EXECUTION_FAILED, component, "didn't finish its latest execution")
            .symptom("The execution fails with the same input.")
            .fix("Correct the state that the execution's history names, or give it a Retry or a Catch."),
        Category::Schedule if component.condition == Condition::Warning => {
            return list.add(ONLY_RECORDED.not_checked(resource(component), &component.problem));
        }
        Category::Schedule => draft(&INVOCATION_FAILED, component, &format!("is {}", component.status))
            .symptom("The target doesn't run. Only metrics and the dead-letter queue show the failure.")
            .fix("Correct the expression or the target, as the message says. A failed invocation is reported for ten minutes."),
        // A recorded database is reported with the services that depend on it.
        Category::LoadBalancer | Category::Database | Category::Stack | Category::Gateway | Category::Infrastructure => return,
    };
    let causes = Causes::Named(&["task-request-refused", "event-loop", "limit-reached"]).refined_by(&component.problem);
    list.join(failure, &[&component.arn], |finding| causes.include(finding, &component.arn));
}
