//! What a rehearsal's script does to services: they are deployed, scaled, follow a load, go on after a pause, lose tasks on Spot.

use std::sync::Arc;

use drydock_model::arn::Resource;
use drydock_proto::ecs::{ContinueServiceDeploymentRequest, DeploymentLifecycleHookAction, UpdateServiceRequest};
use drydock_state::command::InterruptTask;
use drydock_state::row::{ServiceRow, TaskRow};
use drydock_state::{Command, State};

use super::super::scenario::{Deploy, GoOn, Interrupt, OnHook, Scale};
use super::super::script::wanted;
use super::super::{CLUSTER, scope, skip_functions};
use super::Director;

impl Director<'_> {
    pub(super) fn deploy(&mut self, deploy: &Deploy) {
        let name = Some(deploy.service.as_str());
        let (at, path) = (self.at(), format!("{}.deploy", self.place));
        self.place = format!("{path}.task_definition");
        let definition = match self.scenario.failing_definition(deploy, self.materials) {
            Some(failing) => self.register_revision(&deploy.service, failing).map(Some),
            None => deploy.task_definition.as_ref().map(|file| self.register(file)).transpose(),
        };
        let definition = match definition {
            Ok(definition) => definition,
            Err(why) => return self.refuse(at, name, why),
        };
        if deploy.request.is_some() {
            self.place = format!("{path}.request");
        }
        let mut request = deploy.request.clone().unwrap_or_default();
        skip_functions(request.deployment_configuration.as_mut());
        if let Some(list) = &mut request.load_balancers {
            let balanced = self.balance(&mut list.items, self.network(deploy.task_definition.as_ref()));
            if let Err(why) = balanced {
                return self.refuse(at, name, why);
            }
        }
        for (arn, change) in &deploy.target_groups {
            if let Err(why) = self.change_target_group(arn, change) {
                self.place = format!("{path}.target_groups");
                return self.refuse(at, name, why);
            }
        }
        request.cluster = Some(CLUSTER.to_owned());
        request.service = Some(deploy.service.clone());
        // That of a request is one that is registered already.
        request.task_definition = definition.or(request.task_definition);
        let service = &deploy.service;
        let done = match (&request.task_definition, request.force_new_deployment) {
            (Some(definition), _) => format!("{definition} is deployed to {service}"),
            (None, Some(true)) => format!("{service} is redeployed"),
            (None, _) => format!("other settings are deployed to {service}"),
        };
        self.ask_in_play(name, Some(done), Command::UpdateService(Box::new(request)));
    }

    fn count(&mut self, service: &str, desired: u32, done: String) {
        let request = UpdateServiceRequest {
            cluster: Some(CLUSTER.to_owned()),
            service: Some(service.to_owned()),
            desired_count: i32::try_from(desired).ok(),
            ..Default::default()
        };
        self.ask_in_play(Some(service), Some(done), Command::UpdateService(Box::new(request)));
    }

    pub(super) fn scale(&mut self, scale: &Scale) {
        let done = format!("{} is scaled to {}", scale.service, scale.desired_count);
        self.place.push_str(".scale");
        self.count(&scale.service, scale.desired_count, done);
    }

    pub(super) fn follow(&mut self, number: usize) {
        let scenario = self.scenario;
        let Some(load) = scenario.load.get(number) else { return };
        self.place = format!("load[{number}]");
        let wanted = wanted(load, self.at());
        let now = self.state().all_services().find(|row| *row.name == *load.service).map(|row| row.desired_count);
        if now.is_some_and(|now| now != wanted) {
            self.count(&load.service, wanted, format!("the load asks for {wanted} tasks of {}", load.service));
        }
    }

    pub(super) fn interrupt(&mut self, interrupt: &Interrupt) {
        let state = self.state();
        let service = state.all_services().find(|row| *row.name == *interrupt.service).map(|row| row.key);
        let spot = |row: &&Arc<TaskRow>| row.capacity_provider.as_deref() == Some("FARGATE_SPOT");
        let tasks = service.into_iter().flat_map(|key| state.live_tasks_of(key)).filter(spot).map(|row| row.key.id);
        let tasks: Vec<u128> = tasks.collect();
        if tasks.is_empty() {
            self.tell(Some(&interrupt.service), format!("no task of {} is on Fargate Spot", interrupt.service));
        }
        for id in self.drawn(tasks, Some(interrupt.count)) {
            let task = format!("{id:032x}");
            let done = format!("task {task} on Fargate Spot is interrupted");
            let command = Command::InterruptTask(InterruptTask { cluster: CLUSTER.to_owned(), task });
            self.ask_in_play(Some(&interrupt.service), Some(done), command);
        }
    }

    /// Acts on the hooks at which a service's deployment is paused.
    pub(super) fn continue_deployment(&mut self, go_on: &GoOn) {
        let state = self.state();
        let service = state.all_services().find(|row| *row.name == *go_on.service);
        let requests =
            service.map(|row| acts(&state, row, go_on.action.unwrap_or(OnHook::Continue))).unwrap_or_default();
        if requests.is_empty() {
            self.tell(Some(&go_on.service), format!("no deployment of {} is paused at a hook now", go_on.service));
        }
        for request in requests {
            let what =
                if request.action() == DeploymentLifecycleHookAction::Continue { "CONTINUE" } else { "ROLLBACK" };
            let done = format!("a hook of {}'s deployment is answered with {what}", go_on.service);
            self.ask_in_play(Some(&go_on.service), Some(done), Command::ContinueServiceDeployment(request));
        }
    }

    /// Before the beginning nobody is there who would act on hooks: whatever is paused goes on.
    pub(super) fn let_pass(&mut self) {
        let state = self.state();
        let paused: Vec<_> = state.all_services().flat_map(|row| acts(&state, row, OnHook::Continue)).collect();
        for request in paused {
            // One that is refused was over meanwhile; another look follows.
            let _ = self.ask(Command::ContinueServiceDeployment(request));
        }
    }
}

/// The requests that act on the hooks at which a service's deployments are paused: all of them go on, and one takes a
/// deployment back.
fn acts(state: &State, service: &ServiceRow, action: OnHook) -> Vec<ContinueServiceDeploymentRequest> {
    let (action, most) = match action {
        OnHook::Continue => (DeploymentLifecycleHookAction::Continue, usize::MAX),
        OnHook::Rollback => (DeploymentLifecycleHookAction::Rollback, 1),
    };
    let mut requests = Vec::new();
    for row in state.deployments(service.key).filter(|row| !row.is_final()) {
        let named = Resource::ServiceDeployment(CLUSTER.to_owned(), service.name.to_string(), row.id.to_string());
        let arn = scope().arn(named).to_string();
        let hooks = row.hooks.iter().filter(|hook| hook.awaits()).take(most);
        requests.extend(hooks.map(|hook| ContinueServiceDeploymentRequest {
            service_deployment_arn: Some(arn.clone()),
            hook_id: Some(hook.hook_id()),
            action: Some(action.into()),
        }));
    }
    requests
}
