//! The verbs of `drydock service` for Express services, whose load balancer, scaling and task definition ECS manages.

pub(crate) mod flags;

use std::time::Duration;

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::{EXIT_REFUSED, Failure};
use drydock_client::output::words::{name_of, spelling};
use drydock_client::service_flags::CreateFlags;
use drydock_proto::ecs::{
    CreateExpressGatewayServiceRequest, DeleteExpressGatewayServiceRequest, DescribeExpressGatewayServiceRequest,
    ExpressGatewayContainer, ExpressGatewayServiceConfiguration, ExpressGatewayServiceNetworkConfiguration,
    ExpressGatewayServiceScalingMetric, ResourceManagementType, Service, UpdateExpressGatewayServiceRequest,
};
use serde::Serialize;

use self::flags::ExpressFlags;
use crate::roles;
use crate::service::open;
use crate::service::probe::Probe;
use crate::shared::lines::{service_line, started_deploying};
use crate::shared::wait::{self, Wait, waited};
use crate::shared::{explain, lookups};

/// The API's default is `/ping`, which few images serve.
const HEALTH_CHECK_PATH: &str = "/";
/// How often the first deployment is examined for a failed task.
const FAILURE_POLL: Duration = Duration::from_secs(1);

/// ECS's response, with the URL that works from this machine.
#[derive(Debug, Serialize)]
struct WithUrl<T> {
    #[serde(flatten)]
    response: T,
    url: String,
}

pub(super) fn is_express(service: &Service) -> bool {
    service.resource_management_type() == ResourceManagementType::Ecs
}

/// Creates a service from an image, and waits until its URL works.
pub(super) async fn create(
    context: &Context,
    name: Option<String>,
    common: CreateFlags,
    mut express: ExpressFlags,
    infrastructure_role: Option<&str>,
    options: Wait,
) -> Result<(), Failure> {
    express.min_tasks = express.min_tasks.or(common.desired_count);
    let network = ExpressGatewayServiceNetworkConfiguration {
        subnets: common.network.subnet,
        security_groups: common.network.security_group,
    };
    let request = CreateExpressGatewayServiceRequest {
        service_name: name,
        cluster: context.in_cluster(),
        task_role_arn: roles::arn_of(context, express.task_role.as_deref()).await?,
        execution_role_arn: Some(
            roles::EXPRESS_EXECUTION.unless_chosen(context, express.execution_role.as_deref()).await?,
        ),
        infrastructure_role_arn: Some(roles::EXPRESS.unless_chosen(context, infrastructure_role).await?),
        primary_container: express.changed(&ExpressGatewayContainer::default()),
        scaling_target: express.scaling_target(),
        health_check_path: express.health_check_path.or_else(|| Some(HEALTH_CHECK_PATH.to_owned())),
        network_configuration: (!network.subnets.is_empty()).then_some(network),
        cpu: express.cpu,
        memory: express.memory,
        cpu_architecture: express.architecture,
        tags: common.tag,
        task_definition_arn: None,
    };
    let response = context.client.ask(Kind::Once, request).await?;
    let name = response.service.as_ref().ok_or_else(|| Failure::incomplete("service"))?.service_name();
    let service = lookups::find_service(context, name).await?;
    let service = match Box::pin(first_deployment(context, &service, options)).await {
        Err(Failure::Wait(cause)) => return Err(Failure::Wait(with_advice(context, &service, cause).await)),
        result => result?,
    };
    let url = open::address(context, name).await?;
    // Only the URL goes to stdout, so that a script can use it.
    context.screen.note(&service_line("created", Some(&service), context.screen.room()));
    let result = WithUrl { response, url };
    context.screen.answer_line(&result, || result.url.clone())
}

/// Ends at the first failed task. The circuit breaker would take minutes longer, and has no revision to roll back to.
async fn first_deployment(context: &Context, service: &Service, options: Wait) -> Result<Service, Failure> {
    tokio::select! {
        result = Box::pin(waited(context, service, options)) => return result,
        () = Box::pin(first_failure(context, service)) => {}
    }
    let text = format!("service {} was created, but its first task failed", service.service_name());
    Err(Failure::Wait(Box::pin(wait::with_cause(context, service, text)).await))
}

async fn first_failure(context: &Context, service: &Service) {
    loop {
        tokio::time::sleep(FAILURE_POLL).await;
        // The wait beside this loop reports outages.
        let Ok(explanation) = explain::ask(context, service.service_name()).await else { continue };
        // A deleted service of the same name may have left failed tasks.
        let task = explanation.last_failure.and_then(|failure| failure.task);
        if task.is_some_and(|task| service.deployments.iter().any(|deployment| deployment.id == task.started_by)) {
            return;
        }
    }
}

/// Adds the health check to a failure, because its port and path are often defaults that the user has never seen.
async fn with_advice(context: &Context, service: &Service, cause: String) -> String {
    let Ok(configuration) = configuration(context, service).await else { return cause };
    let name = service.service_name();
    let advice = format!(
        "A task is healthy if {} responds with 200.\n`drydock service deploy {name}` takes another --image, --port or \
         --health-check-path, and `drydock service delete {name}` removes the service.",
        health_check(service, &configuration)
    );
    format!("{cause}\n{}", context.typed(&advice))
}

fn health_check(service: &Service, configuration: &ExpressGatewayServiceConfiguration) -> String {
    let port = service.load_balancers.first().map(|balancer| format!(" on port {}", balancer.container_port()));
    format!("GET {}{}", configuration.health_check_path(), port.unwrap_or_default())
}

/// The configuration that the service runs, or that it is deploying.
async fn configuration(context: &Context, service: &Service) -> Result<ExpressGatewayServiceConfiguration, Failure> {
    let request =
        DescribeExpressGatewayServiceRequest { service_arn: service.service_arn.clone(), include: Vec::new() };
    let response = context.client.ask(Kind::Read, request).await?;
    let mut configurations = response.service.into_iter().flat_map(|express| express.active_configurations);
    configurations.next().ok_or_else(|| Failure::incomplete("active configuration"))
}

/// Deploys the current configuration with the flags applied.
pub(super) async fn deploy(
    context: &Context,
    name: &str,
    express: ExpressFlags,
    options: Wait,
    probe: Option<Probe>,
) -> Result<(), Failure> {
    let service = lookups::find_service(context, name).await?;
    if !is_express(&service) {
        return Err(Failure::Usage(format!(
            "{name} isn't an Express service: deploy it with --task-definition, --file or --images"
        )));
    }
    // A service with its own task definition may describe no container.
    let container = configuration(context, &service).await?.primary_container.unwrap_or_default();
    let request = UpdateExpressGatewayServiceRequest {
        service_arn: service.service_arn,
        task_role_arn: roles::arn_of(context, express.task_role.as_deref()).await?,
        execution_role_arn: roles::arn_of(context, express.execution_role.as_deref()).await?,
        primary_container: express.changed(&container),
        scaling_target: express.scaling_target(),
        health_check_path: express.health_check_path,
        cpu: express.cpu,
        memory: express.memory,
        cpu_architecture: express.architecture,
        ..Default::default()
    };
    let Some(probe) = probe else { return Box::pin(update(context, name, request, options, "deployed")).await };
    let start = async {
        context.client.ask(Kind::Once, request).await?;
        lookups::find_service(context, name).await
    };
    Box::pin(probe.around(context, Box::pin(start), options)).await
}

/// Sends an update, which always starts a deployment. `done` is the verb for its success.
pub(super) async fn update(
    context: &Context,
    name: &str,
    request: UpdateExpressGatewayServiceRequest,
    options: Wait,
    done: &str,
) -> Result<(), Failure> {
    let response = context.client.ask(Kind::Once, request).await?;
    let service = lookups::find_service(context, name).await?;
    if !options.wait {
        return context.screen.answer_line(&response, || started_deploying(context, name, Some(&service)));
    }
    let service = waited(context, &service, options).await?;
    context.screen.answer_line(&response, || service_line(done, Some(&service), context.screen.room()))
}

/// The ARN of the service, if it is an Express service. The ordinary operation reports a service that is missing or can't be read.
pub(super) async fn arn_of(context: &Context, name: &str) -> Result<Option<String>, Failure> {
    match lookups::find_service(context, name).await {
        Ok(service) => Ok(Some(service).filter(is_express).and_then(|service| service.service_arn)),
        Err(failure) if failure.exit_code() == EXIT_REFUSED => Ok(None),
        Err(failure) => Err(failure),
    }
}

pub(super) async fn delete(context: &Context, arn: String) -> Result<(), Failure> {
    let line = format!("deleting Express service {}, with the resources that ECS created for it", name_of(&arn));
    let response =
        context.client.ask(Kind::Once, DeleteExpressGatewayServiceRequest { service_arn: Some(arn) }).await?;
    context.screen.answer_line(&response, || line)
}

/// The lines that `service describe` adds for an Express service.
pub(super) async fn summary(context: &Context, service: &Service) -> Result<Vec<String>, Failure> {
    if !is_express(service) || service.status() != "ACTIVE" {
        return Ok(Vec::new());
    }
    let configuration = configuration(context, service).await?;
    let image =
        configuration.primary_container.as_ref().map_or("its own task definition", |container| container.image());
    let mut lines =
        vec![format!("Express service with {image}; health check {}", health_check(service, &configuration))];
    if let Some(scaling) = configuration.scaling_target {
        lines.push(format!(
            "scales between {} and {} tasks, aiming at {}={}",
            scaling.min_task_count(),
            scaling.max_task_count(),
            spelling::<ExpressGatewayServiceScalingMetric>(scaling.auto_scaling_metric),
            scaling.auto_scaling_target_value()
        ));
    }
    Ok(lines)
}

/// Says that a desired count won't last, because an Express service always has auto scaling.
pub(super) fn note_scaling(context: &Context, service: &Service) {
    let text = format!(
        "note: auto scaling will change this count; `drydock service deploy {} --min-tasks {}` sets a lasting minimum",
        service.service_name(),
        service.desired_count().max(1)
    );
    context.screen.note(&context.typed(&text));
}
