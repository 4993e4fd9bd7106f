//! The connections without which a task doesn't start: for its secrets, files, volumes, logs and images.

use drydock_model::arn::{partition, short_name};
use drydock_proto::ecs::{LogConfiguration, LogDriver};
use drydock_proto::secretsmanager::DescribeSecretRequest;
use url::Url;

use super::Requirement;
use crate::Consequence::{BrokenFeature, NeverSteady};
use crate::is_placeholder;
use crate::needs::{self, Needed, Registry};
use crate::network::fault::{Fault, Faults};
use crate::network::model::{AwsService, Destination, Model, Source};
use crate::network::packets::{Protocol, Traffic};
use crate::network::placement::Placement;

const NO_SECRETS: &str = "ResourceInitializationError: unable to pull secrets or registry auth";
const CHECK_NETWORK: &str = "Check your task network configuration.";
const PULL_ACTIONS: [&str; 2] = ["ecr:BatchGetImage", "ecr:GetDownloadUrlForLayer"];
const UNKNOWN_REGISTRY: &str = "Drydock doesn't know which registry has the image on AWS.";

/// The steps of a start, in their order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Secrets,
    Files,
    Volumes,
    Logs,
    Images,
}

/// One thing that the agent does.
struct Fetch {
    step: Step,
    destination: Destination,
    traffic: Traffic,
    purpose: String,
    /// AWS's message after a timeout.
    error: String,
    doubt: Option<&'static str>,
}

impl Fetch {
    fn new(step: Step, destination: Destination, purpose: impl Into<String>, error: String) -> Self {
        Self { step, destination, traffic: Traffic::HTTPS, purpose: purpose.into(), error, doubt: None }
    }
}

/// The agent that starts a workload's tasks.
struct Agent<'s> {
    role: Option<&'s str>,
    region: &'s str,
}

impl Agent<'_> {
    fn service(&self, name: &str, region: &str, actions: &[&'static str], resource: &str) -> Destination {
        Destination::Service(AwsService::new(name, region).calling(self.role, actions, resource))
    }

    fn secret(&self, id: &str, region: &str) -> Fetch {
        let error = format!(
            "{NO_SECRETS}: unable to retrieve secret from asm: There is a connection issue between the task and AWS Secrets Manager. {CHECK_NETWORK}"
        );
        let destination = self.service("secretsmanager", region, &["secretsmanager:GetSecretValue"], id);
        Fetch::new(Step::Secrets, destination, "reads a secret from Secrets Manager", error)
    }

    fn parameter(&self, arn: &str, region: &str) -> Fetch {
        let error = format!(
            "{NO_SECRETS}: unable to retrieve secrets from ssm: The task cannot pull secrets from AWS Systems Manager. There is a \
             connection issue between the task and AWS Systems Manager Parameter Store. {CHECK_NETWORK}"
        );
        let destination = self.service("ssm", region, &["ssm:GetParameters"], arn);
        Fetch::new(Step::Secrets, destination, "reads a parameter from Systems Manager", error)
    }

    fn file(&self, arn: &str, purpose: &str, failure: &str) -> Fetch {
        let error = format!(
            "ResourceInitializationError: {failure}: RequestCanceled: request context canceled caused by: context deadline exceeded"
        );
        Fetch::new(Step::Files, self.service("s3", self.region, &["s3:GetObject"], arn), purpose, error)
    }

    fn ecr(&self, image: &str, repository: &str, region: &str) -> Vec<Fetch> {
        let login_error = format!(
            "{NO_SECRETS}: The task cannot pull registry auth from Amazon ECR: There is a connection issue between the task and \
             Amazon ECR. {CHECK_NETWORK}"
        );
        let login = self.service("ecr.api", region, &["ecr:GetAuthorizationToken"], "*");
        let mut registry = AwsService::new("ecr.dkr", region).calling(self.role, &PULL_ACTIONS, repository);
        // Only ECR's dual-stack names have `dkr-ecr` in them.
        registry.needs_ipv4 = !image.contains(".dkr-ecr");
        let objects = format!("arn:{}:s3:::prod-{region}-starport-layer-bucket/*", partition(region));
        let layers = AwsService::new("s3", region).presigned("s3:GetObject", &objects);
        let layer_error = "CannotPullContainerError: ref pull has been retried 5 time(s): failed to copy: httpReadSeeker: failed open: \
                           failed to do request: dial tcp: i/o timeout";
        let purpose = if region == self.region {
            "pulls an image from ECR".to_owned()
        } else {
            format!("pulls an image from ECR in {region}")
        };
        vec![
            Fetch::new(Step::Secrets, login, &purpose, login_error),
            Fetch::new(Step::Images, Destination::Service(registry), purpose, pull_error(image)),
            Fetch::new(
                Step::Images,
                Destination::Service(layers),
                "downloads ECR's layers from S3",
                layer_error.to_owned(),
            ),
        ]
    }

    fn log_group(&self, arn: &str, region: &str, creates_group: bool) -> Fetch {
        let mut actions = vec!["logs:CreateLogStream", "logs:PutLogEvents"];
        actions.extend(creates_group.then_some("logs:CreateLogGroup"));
        let error = "ResourceInitializationError: failed to validate logger args: The task cannot find the Amazon CloudWatch log group \
                     defined in the task definition. There is a connection issue between the task and Amazon CloudWatch. Check your \
                     network configuration.";
        let destination = self.service("logs", region, &actions, &format!("{arn}:log-stream:*"));
        Fetch::new(Step::Logs, destination, "sends logs to CloudWatch Logs", error.to_owned())
    }

    fn fetches(&self, model: Model<'_, '_>, placement: &Placement<'_>, needed: &Needed<'_>) -> Vec<Fetch> {
        let doubted = |fetches: Vec<Fetch>, doubt| fetches.into_iter().map(|fetch| Fetch { doubt, ..fetch }).collect();
        match needed {
            Needed::Secret { id, region, .. } => {
                // An endpoint's policy sees the full ARN, also if the task definition leaves its suffix out.
                let request = DescribeSecretRequest { secret_id: Some(id.clone()) };
                let arn = model.account.query.describe_secret(&request).ok().and_then(|secret| secret.arn);
                vec![self.secret(&arn.unwrap_or_else(|| format!("{id}*")), region)]
            }
            Needed::Parameter { arn, region, .. } => vec![self.parameter(arn, region)],
            Needed::UnknownSecret { .. } => {
                let fetches = vec![self.secret("*", self.region), self.parameter("*", self.region)];
                doubted(
                    fetches,
                    Some("Drydock doesn't know whether the value is in Secrets Manager or in Systems Manager."),
                )
            }
            Needed::EnvironmentFile { arn } => {
                vec![self.file(arn, "reads an environment file from S3", "failed to download env files")]
            }
            Needed::FirelensFile { arn } => vec![self.file(
                arn,
                "reads the configuration of FireLens from S3",
                "unable to download firelens s3 config file",
            )],
            Needed::Image { name, registry: Registry::Ecr(repository) } => {
                self.ecr(name, &repository.arn, &repository.scope.region)
            }
            Needed::Image { name, registry: Registry::Other(host) } => {
                let fetch = |(destination, traffic)| Fetch {
                    traffic,
                    ..Fetch::new(Step::Images, destination, format!("pulls an image from {host}"), pull_error(name))
                };
                remote_host(host, 443).map(fetch).into_iter().collect()
            }
            // If neither ECR nor the internet can be reached, it doesn't matter where the image is.
            Needed::Image { name, registry: Registry::Unknown } => {
                let mut fetches = self.ecr(name, "*", self.region);
                fetches.iter_mut().for_each(|fetch| fetch.purpose = "pulls an image".to_owned());
                doubted(fetches, reaches_internet(model, placement).then_some(UNKNOWN_REGISTRY))
            }
            Needed::LogGroup { arn, region, creates_group, configuration, .. } => {
                let doubt = configuration
                    .options
                    .get("awslogs-endpoint")
                    .map(|_| "The option awslogs-endpoint may lead elsewhere.");
                doubted(vec![self.log_group(arn, region, *creates_group)], doubt)
            }
            Needed::LogDriver(configuration) => log_server(configuration).into_iter().collect(),
            Needed::FileSystem { volume, .. } => {
                let destination = Destination::FileSystem(short_name(volume.file_system_id()).to_owned());
                let error = "ResourceInitializationError: failed to invoke EFS utils commands to set up EFS volumes";
                vec![Fetch {
                    traffic: Traffic::NFS,
                    ..Fetch::new(Step::Volumes, destination, "mounts an EFS volume", error.to_owned())
                }]
            }
        }
    }
}

fn pull_error(image: &str) -> String {
    format!(
        "CannotPullContainerError: pull image manifest has been retried 5 time(s): failed to resolve ref {image}: failed to do \
         request: dial tcp: i/o timeout"
    )
}

/// The destination of a URL or of `host:port`. `None` if it is on the sender's own machine, or isn't known.
pub(super) fn remote_host(address: &str, default_port: u32) -> Option<(Destination, Traffic)> {
    let url =
        Url::parse(&if address.contains("://") { address.to_owned() } else { format!("tcp://{address}") }).ok()?;
    // The model of the network has no IPv6.
    let host = url.host_str().filter(|host| !host.starts_with('['))?;
    let port = url.port_or_known_default().map_or(default_port, u32::from);
    let is_local = matches!(host, "localhost" | "0.0.0.0" | "172.17.0.1") || host.starts_with("127.");
    let protocol = if url.scheme() == "udp" { Protocol::Udp } else { Protocol::Tcp };
    (!is_local && !is_placeholder(host)).then(|| (Destination::Host(host.to_lowercase()), Traffic::new(protocol, port)))
}

fn log_server(configuration: &LogConfiguration) -> Option<Fetch> {
    let (option, default_port) = match configuration.log_driver() {
        LogDriver::Splunk => ("splunk-url", 443),
        LogDriver::Fluentd => ("fluentd-address", 24_224),
        LogDriver::Gelf => ("gelf-address", 12_201),
        LogDriver::Syslog => ("syslog-address", 514),
        _ => return None,
    };
    let (destination, traffic) = remote_host(configuration.options.get(option)?, default_port)?;
    let error = "CannotStartContainerError: failed to initialize logging driver: dial tcp: i/o timeout";
    Some(Fetch {
        traffic,
        ..Fetch::new(Step::Logs, destination, format!("sends logs to its {option}"), error.to_owned())
    })
}

/// Whether Docker starts a container without waiting for its log driver to connect.
fn logs_lazily(placement: &Placement<'_>, needed: &Needed<'_>, traffic: Traffic) -> bool {
    match needed {
        Needed::LogGroup { configuration, .. } => {
            !placement.is_fargate() && configuration.options.get("mode").is_none_or(|mode| mode != "blocking")
        }
        Needed::LogDriver(configuration) => {
            let has =
                |option: &str, value: &str| configuration.options.get(option).is_some_and(|setting| setting == value);
            traffic.protocol == Protocol::Udp
                || has("fluentd-async", "true")
                || has("splunk-verify-connection", "false")
        }
        _ => false,
    }
}

fn reaches_internet(model: Model<'_, '_>, placement: &Placement<'_>) -> bool {
    let is_open = |sender| {
        !model.faults(&Source::Interface(sender), &Destination::Internet, Traffic::HTTPS).iter().any(Fault::blocks)
    };
    placement.agent_interfaces().into_iter().all(is_open)
}

/// In the order in which AWS would fail.
pub(crate) fn requirements(model: Model<'_, '_>, placement: &Placement<'_>) -> Vec<Requirement> {
    let workload = placement.workload;
    let role = match (workload.execution_role(), placement.fleets.as_slice()) {
        (None, [fleet]) => fleet.role.as_deref(),
        (role, _) => role,
    };
    let agent = Agent { role, region: &model.account.query.scope.region };
    // Before platform 1.4.0, Fargate for Linux logs in to ECR and reads secrets through an interface outside the VPC.
    let has_second_interface = placement.is_fargate()
        && !placement.is_windows()
        && matches!(workload.platform_version.as_deref(), Some("1.0.0" | "1.1.0" | "1.2.0" | "1.3.0"));
    let mut steps = Vec::new();
    for need in needs::of(model.account, workload) {
        for fetch in agent.fetches(model, placement, &need.resource) {
            if has_second_interface && fetch.step == Step::Secrets {
                continue;
            }
            let is_lazy = logs_lazily(placement, &need.resource, fetch.traffic);
            let stops_task = !is_lazy && (need.is_essential || fetch.step < Step::Logs);
            let consequence = if stops_task { NeverSteady } else { BrokenFeature };
            let message = fetch.error.trim_end_matches('.');
            let symptom = match (stops_task, is_lazy) {
                (true, _) => format!("Tasks stop with \"{message}\"."),
                (false, false) => format!("The container {} fails with \"{message}\".", need.container),
                (false, true) => "The containers' logs never arrive.".to_owned(),
            };
            // Even on EC2, volumes are mounted in the task's own network.
            let senders =
                if fetch.step == Step::Volumes { placement.interfaces() } else { placement.agent_interfaces() };
            let requirement = Requirement {
                traffic: fetch.traffic,
                stopped_reason: stops_task.then_some(fetch.error),
                doubt: fetch.doubt.or(placement.doubt),
                ..Requirement::new(&workload.resource, &fetch.purpose, consequence, &symptom)
                    .between(senders, [fetch.destination])
            };
            steps.push((fetch.step, requirement));
        }
    }
    steps.sort_by_key(|(step, _)| *step);
    steps.into_iter().map(|(_, requirement)| requirement).collect()
}

/// Lists the connections of a start that can't even be named.
pub(super) fn examine_unknowns(model: Model<'_, '_>, placement: &Placement<'_>, faults: &mut Faults) {
    let account = model.account;
    let workload = placement.workload;
    let mut images = workload.definition.container_definitions.iter().map(|container| container.image());
    let is_clear = |requirement: &Requirement| !requirement.faults(model).iter().any(Fault::blocks);
    let fault = if placement.agent_interfaces().is_empty() {
        let cluster = account.resource(
            "AWS::ECS::Cluster",
            &account.query.arns(workload.cluster).cluster(),
            &workload.cluster.name,
        );
        Fault::unknown(
            &cluster,
            "Drydock knows the network of container instances only if an Auto Scaling group or ECS launches them.",
        )
    } else if images.any(|image| needs::registry_of(account, image) == Registry::Unknown)
        && !reaches_internet(model, placement)
        && requirements(model, placement).iter().all(is_clear)
    {
        Fault::unknown(&workload.definition_resource, UNKNOWN_REGISTRY)
            .evidence("The tasks can pull only from ECR in their own region.")
    } else {
        return;
    };
    faults.add(fault, |draft| draft.affects(&workload.resource));
}

#[cfg(test)]
mod tests {
    use super::{Destination, Protocol, Traffic, remote_host};

    #[test]
    fn an_address_names_a_remote_host_with_its_port() {
        let tcp = |port| Some(Traffic::new(Protocol::Tcp, port));
        for (address, expected) in [
            ("Logs.test", tcp(514)),
            ("logs.test:24224", tcp(24_224)),
            ("tcp+tls://logs.test:6514", tcp(6514)),
            ("udp://logs.test", Some(Traffic::new(Protocol::Udp, 514))),
            ("HTTP://logs.test", tcp(80)),
            ("https://user:secret@logs.test:443/a", tcp(443)),
            ("https://logs.test:8088?to=a@b", tcp(8088)),
            ("http://LOCALHOST:8088", None),
            ("tcp://[::1]:514", None),
            ("unix:///dev/log", None),
            ("logs.test:port", None),
            ("", None),
        ] {
            let traffic = remote_host(address, 514).map(|(destination, traffic)| {
                std::assert_matches!(destination, Destination::Host(host) if host == "logs.test", "{address}");
                traffic
            });
            assert_eq!(traffic, expected, "{address}");
        }
    }
}
