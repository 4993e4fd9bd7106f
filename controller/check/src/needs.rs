//! The resources that ECS fetches or opens when it starts a workload's task. Whether they exist, can be reached and may be used is
//! decided elsewhere.

use drydock_model::arn::{Scope, partition};
use drydock_model::{awslogs, registry};
use drydock_proto::ecs::{ContainerDefinition, EfsVolumeConfiguration, LogConfiguration, LogDriver};
use drydock_storage::blobs;

use crate::{Account, Workload, is_placeholder};

/// Stands for the container that ECS adds for Service Connect.
pub const PROXY_CONTAINER: &str = "ecs-service-connect";
const DOCKER_HUB: &str = "docker.io";
/// A secret's ARN has this many fields. `valueFrom` may add a JSON key, a stage and a version.
const SECRET_ARN_FIELDS: usize = 7;

/// The characters that Secrets Manager appends to a secret's name in its ARN, after a hyphen.
const SECRET_SUFFIX_CHARS: usize = 6;
pub(crate) const COMPLETE_ARN_FIX: &str =
    "Use the secret's complete ARN, or give the secret a name that doesn't end with a hyphen and six characters.";

/// One resource that one container needs.
#[derive(Debug, Clone, PartialEq)]
pub struct Need<'a> {
    /// The container's name.
    pub container: &'a str,
    /// Whether the task stops without this container.
    pub is_essential: bool,
    /// The resource.
    pub resource: Needed<'a>,
}

impl Need<'_> {
    /// Whether the task starts without the resource. Secrets, files and volumes are prepared for the whole task, but each container
    /// pulls and logs on its own.
    #[must_use]
    pub const fn is_dispensable(&self) -> bool {
        !self.is_essential
            && matches!(self.resource, Needed::Image { .. } | Needed::LogGroup { .. } | Needed::LogDriver(_))
    }
}

/// The kinds of resources. Any text may contain a placeholder.
#[derive(Debug, Clone, PartialEq)]
#[allow(missing_docs, reason = "the variants describe their fields")]
pub enum Needed<'a> {
    /// An image, by its name in the task definition.
    Image { name: &'a str, registry: Registry<'a> },
    /// A secret of Secrets Manager, by its ARN without a key or a version. A login to a registry may give the secret's name instead.
    Secret { id: String, region: &'a str, is_login: bool },
    /// A parameter of Systems Manager, as `valueFrom` names it, and by its ARN.
    Parameter { reference: &'a str, arn: String, region: &'a str },
    /// A `valueFrom` that is a placeholder, and so may name a secret or a parameter.
    UnknownSecret { reference: &'a str },
    /// An object in S3 with variables.
    EnvironmentFile { arn: &'a str },
    /// An object in S3 with the configuration of FireLens.
    FirelensFile { arn: &'a str },
    /// The log group of the driver `awslogs`. Its ARN doesn't end in `:*`.
    LogGroup { name: &'a str, arn: String, region: &'a str, creates_group: bool, configuration: &'a LogConfiguration },
    /// The destination of any other log driver.
    LogDriver(&'a LogConfiguration),
    /// An EFS volume that the container mounts.
    FileSystem { volume: &'a EfsVolumeConfiguration, is_read_only: bool },
}

/// Where an image comes from.
#[derive(Debug, Clone, PartialEq)]
pub enum Registry<'a> {
    /// A private repository of ECR. Drydock's own registry stands for ECR.
    Ecr(Repository<'a>),
    /// Any other registry, by its host and port. This includes Docker Hub and ECR Public.
    Other(&'a str),
    /// The registry is a placeholder or runs on the user's machine, so the image has another name on AWS.
    Unknown,
}

/// An image in ECR.
#[derive(Debug, Clone, PartialEq)]
pub struct Repository<'a> {
    /// The repository's region and account.
    pub scope: Scope,
    /// The repository's name.
    pub name: String,
    /// The repository's ARN.
    pub arn: String,
    /// The image's digest if it starts with `sha256:`, and otherwise its tag.
    pub version: &'a str,
}

/// Everything that the workload's containers need. A resource appears once for each use.
#[must_use]
pub fn of<'a>(account: &'a Account<'_>, workload: &'a Workload<'_>) -> Vec<Need<'a>> {
    let mut needs = Vec::new();
    for container in &workload.definition.container_definitions {
        let is_essential = container.essential != Some(false);
        let resources = of_container(account, workload, container).into_iter();
        needs.extend(resources.map(|resource| Need { container: container.name(), is_essential, resource }));
    }
    let connect =
        workload.revision(account.query.state).and_then(|row| row.document.service_connect_configuration.as_ref());
    if let Some(log) =
        connect.filter(|connect| connect.enabled()).and_then(|connect| connect.log_configuration.as_ref())
    {
        let resources = of_log(account.query.scope, log).into_iter();
        needs.extend(resources.map(|resource| Need { container: PROXY_CONTAINER, is_essential: true, resource }));
    }
    needs
}

fn of_container<'a>(
    account: &'a Account<'_>,
    workload: &'a Workload<'_>,
    container: &'a ContainerDefinition,
) -> Vec<Needed<'a>> {
    let scope = account.query.scope;
    let mut resources: Vec<_> = container.secrets.iter().map(|secret| of_secret(scope, secret.value_from())).collect();
    if let Some(login) = &container.repository_credentials {
        let id = login.credentials_parameter();
        resources.push(Needed::Secret { id: id.to_owned(), region: region_of(scope, id), is_login: true });
    }
    resources.push(Needed::Image { name: container.image(), registry: registry_of(account, container.image()) });

    let mut overrides = workload.overrides.iter().flat_map(|overrides| &overrides.container_overrides);
    let replacement = overrides.find(|change| change.name == container.name && !change.environment_files.is_empty());
    let files = replacement.map_or(&container.environment_files, |change| &change.environment_files);
    resources.extend(files.iter().map(|file| Needed::EnvironmentFile { arn: file.value() }));

    let routing = container.firelens_configuration.as_ref().and_then(|router| router.options.get("config-file-value"));
    resources.extend(routing.filter(|file| file.starts_with("arn:")).map(|arn| Needed::FirelensFile { arn }));
    resources.extend(container.log_configuration.iter().flat_map(|log| of_log(scope, log)));
    for mount in &container.mount_points {
        let source = workload.definition.volumes.iter().find(|volume| volume.name == mount.source_volume);
        if let Some(volume) = source.and_then(|source| source.efs_volume_configuration.as_ref()) {
            resources.push(Needed::FileSystem { volume, is_read_only: mount.read_only() });
        }
    }
    resources
}

fn of_log<'a>(scope: &'a Scope, configuration: &'a LogConfiguration) -> Vec<Needed<'a>> {
    let option = |name: &str| configuration.options.get(name).map(String::as_str).filter(|value| !value.is_empty());
    let destination = match option("awslogs-group") {
        Some(name) if configuration.log_driver() == LogDriver::Awslogs => {
            let region = option("awslogs-region").unwrap_or(&scope.region);
            let arn = awslogs::group_arn(region, &scope.account, name);
            let creates_group = option("awslogs-create-group").is_some_and(awslogs::is_true);
            Needed::LogGroup { name, arn, region, creates_group, configuration }
        }
        _ => Needed::LogDriver(configuration),
    };
    let secrets = configuration.secret_options.iter().map(|secret| of_secret(scope, secret.value_from()));
    secrets.chain([destination]).collect()
}

fn of_secret<'a>(scope: &'a Scope, reference: &'a str) -> Needed<'a> {
    let region = region_of(scope, reference);
    let fields: Vec<&str> = reference.split(':').take(SECRET_ARN_FIELDS).collect();
    match fields[..] {
        ["arn", _, "secretsmanager", ..] => Needed::Secret { id: fields.join(":"), region, is_login: false },
        // A version or a label may follow the parameter's ARN.
        ["arn", _, "ssm", _, _, _, ..] => Needed::Parameter { reference, arn: fields[..6].join(":"), region },
        _ if is_placeholder(reference) && !reference.starts_with('/') => Needed::UnknownSecret { reference },
        _ => {
            let name = reference.split_once(':').map_or(reference, |(name, _)| name).trim_start_matches('/');
            let arn = format!("arn:{}:ssm:{region}:{}:parameter/{name}", partition(region), scope.account);
            Needed::Parameter { reference, arn, region }
        }
    }
}

/// Whether a secret's name or ARN ends like a complete ARN.
pub(crate) fn ends_like_suffix(id: &str) -> bool {
    id.rsplit_once('-').is_some_and(|(_, end)| {
        end.len() == SECRET_SUFFIX_CHARS && end.bytes().all(|byte| byte.is_ascii_alphanumeric())
    })
}

/// The region of an ARN. A name belongs to the task's region.
fn region_of<'a>(scope: &'a Scope, reference: &'a str) -> &'a str {
    let region = reference.strip_prefix("arn:").and_then(|fields| fields.split(':').nth(2));
    region.filter(|region| !region.is_empty()).unwrap_or(&scope.region)
}

/// The registry that AWS would pull an image from.
#[must_use]
pub fn registry_of<'a>(account: &Account<'_>, image: &'a str) -> Registry<'a> {
    let Some(host) = registry::host(image) else {
        let is_unknown = image.split(['/', ':']).next().is_some_and(is_placeholder);
        return if is_unknown { Registry::Unknown } else { Registry::Other(DOCKER_HUB) };
    };
    let (path, version) = split_version(&image[host.len() + 1..]);
    let repository = |scope: Scope, name: String| {
        let arn = format!("arn:{}:ecr:{}:{}:repository/{name}", partition(&scope.region), scope.region, scope.account);
        Registry::Ecr(Repository { scope, name, arn, version })
    };
    if is_placeholder(host) {
        return Registry::Unknown;
    }
    if let Some((owner, _)) = host.split_once('.') {
        let owner = Scope { account: owner.to_owned(), region: String::new() };
        if let Some(region) = blobs::region_of(host, &owner) {
            return repository(Scope { region: region.to_owned(), ..owner }, path.to_owned());
        }
    }
    let state = account.query.state;
    // The registry's addresses are stored in the controllers' region.
    if let Some(home) = state.scopes().find(|scope| blobs::is_address(state, scope, host)) {
        return match blobs::repository(state, home, path) {
            Some((scope, name)) => repository(scope, name),
            None => repository(account.query.scope.clone(), path.to_owned()),
        };
    }
    let machine = host.split_once(':').map_or(host, |(machine, _)| machine);
    let is_local = machine.starts_with("127.") || machine.split('.').any(|label| label == "localhost");
    if is_local { Registry::Unknown } else { Registry::Other(host) }
}

fn split_version(reference: &str) -> (&str, &str) {
    let (tagged, digest) = reference.split_once('@').map_or((reference, None), |(name, digest)| (name, Some(digest)));
    let (path, tag) = tagged.split_once(':').unwrap_or((tagged, "latest"));
    (path, digest.unwrap_or(tag))
}
