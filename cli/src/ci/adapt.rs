//! `drydock ci --adapt`, by which the pytest plugin adapts a file as `drydock ci` does, but to a running cluster: what a test has
//! created there is kept. Reads the file and the cluster, and may create the ECS cluster that a service names.

use std::collections::BTreeSet;
use std::path::Path;

use drydock_client::client::{Client, Kind};
use drydock_client::failure::Failure;
use drydock_client::load::request::{SERVICE, TASK_DEFINITION};
use drydock_client::load::{Loaded, Source, load};
use drydock_client::options::{CLUSTER_DEFAULT, Options};
use drydock_client::output::words::name_of;
use drydock_client::output::{Format, document, print};
use drydock_client::pages;
use drydock_commands::gateway;
use drydock_kit::proto::recorded::ReadResourceRequest;
use drydock_model::capacity::{FARGATE, FARGATE_SPOT};
use drydock_model::functions::{Function, function};
use drydock_proto::Operation;
use drydock_proto::ecs::{
    Cluster, ClusterField, CreateClusterRequest, CreateServiceRequest, DescribeClustersRequest, Tag,
};
use drydock_proto::elasticloadbalancingv2::DescribeTargetGroupsInput;
use drydock_proto::logs::DescribeLogGroupsRequest;
use drydock_proto::secretsmanager::DescribeSecretRequest;
use drydock_proto::ssm::GetParameterRequest;
use drydock_stand_ins::adapt::{Change, Exists, Resource, adapt_definition, adapt_service, is_on_fargate};
use serde::Serialize;
use serde_json::{Value, json};

use super::{Arguments, plan};

/// The tag of a cluster that was created because a file names it.
const STAND_IN: &str = "drydock:stand-in";
/// The parts of a secret's ARN, after which a JSON key and a version may follow.
const SECRET_ARN_PARTS: usize = 7;

/// What is printed, as JSON.
#[derive(Debug, Serialize)]
struct Adapted {
    /// The request, without a wrapper and read-only fields. A field that the file lacks isn't added, so that it can serve as an update.
    request: Value,
    /// Whether it differs from the request in the file.
    changed: bool,
    /// The changes, for people.
    notes: Vec<String>,
}

/// Prints one file, adapted to the cluster that the environment names.
///
/// # Errors
/// The file is wrong, or the cluster doesn't answer.
pub(super) async fn run(arguments: &Arguments) -> Result<(), Failure> {
    let options = Box::pin(drydock_local::projects::direct(&Options::of_environment())).await?;
    let client = Client::of(&options).await?;
    let mut target = Target { client, cluster: Cluster::default(), has_s3_folder: arguments.has_s3_folder };
    let adapted = match (&arguments.task_definition[..], &arguments.service[..]) {
        ([file], []) => Box::pin(definition(&target, file, arguments)).await?,
        ([], [file]) => Box::pin(service(&mut target, file)).await?,
        _ => return Err(Failure::Usage("--adapt takes either one --task-definition or one --service".to_owned())),
    };
    print(&document(&adapted, Format::Json)?)
}

async fn definition(target: &Target, file: &Path, arguments: &Arguments) -> Result<Adapted, Failure> {
    let (loaded, mut request) = plan::definition(load(file, TASK_DEFINITION)?, &arguments.start_image)?;
    plan::check_containers("images", &arguments.start_image, &[&request])?;
    let changes = target.adapt(&mut request, |request, exists| adapt_definition(request, &arguments.env, exists));
    let changes = changes.await?;
    let mut original = loaded.request;
    // `task-definition register` leaves this out by itself.
    original.given_empty.retain(|list| list != "tags[]");
    Ok(adapted(&loaded.source, &json!(original), &json!(request), changes))
}

async fn service(target: &mut Target, file: &Path) -> Result<Adapted, Failure> {
    let Loaded { request: original, source, .. } = load::<CreateServiceRequest>(file, SERVICE)?;
    let mut request = original.clone();
    let mut changes = Vec::new();
    target.cluster = cluster_for(&target.client, &request).await?;
    let (named, chosen) = (original.cluster(), target.cluster.cluster_name());
    if ![chosen, target.cluster.cluster_arn(), ""].contains(&named) {
        request.cluster = Some(chosen.to_owned());
        if name_of(named) != chosen {
            changes.push(format!("the service runs in the cluster {chosen}, which has the container instances").into());
        }
    }
    changes.extend(target.adapt(&mut request, adapt_service).await?);
    Ok(adapted(&source, &json!(original), &json!(request), changes))
}

/// The file's own fields, with those replaced that differ between `before` and `after`.
fn adapted(source: &Source, before: &Value, after: &Value, changes: Vec<Change>) -> Adapted {
    let mut request = source.document();
    if let (Some(fields), Some(before), Some(after)) = (request.as_object_mut(), before.as_object(), after.as_object())
    {
        fields.retain(|name, _| after.contains_key(name) || !before.contains_key(name));
        let different = after.iter().filter(|(name, value)| before.get(*name) != Some(*value));
        fields.extend(different.map(|(name, value)| (name.clone(), value.clone())));
    }
    let notes = changes.into_iter().map(|change| format!("{}: {}", source.name(), change.text)).collect();
    Adapted { request, changed: before != after, notes }
}

/// The cluster that a service names. If it doesn't exist, it is created for a service on Fargate; a service on EC2 would find no
/// container instances there, and gets the default cluster.
async fn cluster_for(client: &Client, request: &CreateServiceRequest) -> Result<Cluster, Failure> {
    let name = Some(name_of(request.cluster())).filter(|name| !name.is_empty()).unwrap_or(CLUSTER_DEFAULT);
    let on_fargate = is_on_fargate(request);
    match active_cluster(client, name).await? {
        Some(cluster) if on_fargate || !cluster.tags.iter().any(|tag| tag.key() == STAND_IN) => return Ok(cluster),
        // An update need not repeat the launch type.
        Some(cluster) if has_service(client, name, request.service_name()).await? => return Ok(cluster),
        None if on_fargate => {
            let request = CreateClusterRequest {
                cluster_name: Some(name.to_owned()),
                capacity_providers: vec![FARGATE.to_owned(), FARGATE_SPOT.to_owned()],
                tags: vec![Tag { key: Some(STAND_IN.to_owned()), value: Some("true".to_owned()) }],
                ..Default::default()
            };
            return Ok(client.ask(Kind::Idempotent, request).await?.cluster.unwrap_or_default());
        }
        _ => {}
    }
    let missing = || Failure::Missing { noun: "cluster".to_owned(), name: name.to_owned() };
    active_cluster(client, CLUSTER_DEFAULT).await?.ok_or_else(missing)
}

async fn active_cluster(client: &Client, name: &str) -> Result<Option<Cluster>, Failure> {
    let request = DescribeClustersRequest { clusters: vec![name.to_owned()], include: vec![ClusterField::Tags.into()] };
    Ok(client.ask(Kind::Read, request).await?.clusters.into_iter().find(|cluster| cluster.status() == "ACTIVE"))
}

async fn has_service(client: &Client, cluster: &str, name: &str) -> Result<bool, Failure> {
    let (found, _) = pages::services(client, cluster, &[name.to_owned()]).await?;
    Ok(found.iter().any(|service| service.status() == "ACTIVE"))
}

/// Where a request is going to be sent.
struct Target {
    client: Client,
    /// The cluster of a service.
    cluster: Cluster,
    /// Whether the agents read S3's objects from a folder, about which no request can ask.
    has_s3_folder: bool,
}

impl Target {
    /// Adapts a copy to learn which resources matter, looks these up, and then adapts the request itself.
    async fn adapt<T: Clone>(
        &self,
        request: &mut T,
        adapt: impl Fn(&mut T, Exists<'_>) -> Vec<Change>,
    ) -> Result<Vec<Change>, Failure> {
        let mut wanted = BTreeSet::new();
        adapt(&mut request.clone(), &mut |resource| {
            wanted.insert(resource);
            false
        });
        let mut found = BTreeSet::new();
        for resource in wanted {
            if Box::pin(self.has(&resource)).await? {
                found.insert(resource);
            }
        }
        Ok(adapt(request, &mut |resource| found.contains(&resource)))
    }

    async fn has(&self, resource: &Resource) -> Result<bool, Failure> {
        Ok(match resource {
            Resource::Secret(from) => self.has_secret(from).await?,
            Resource::LogGroup { region, name } => {
                let Ok(client) = self.client.in_region(Some(region)) else { return Ok(false) };
                let request =
                    DescribeLogGroupsRequest { log_group_name_prefix: Some(name.clone()), ..Default::default() };
                let groups = find(&client, request).await?.unwrap_or_default().log_groups;
                groups.iter().any(|group| group.log_group_name() == name)
            }
            Resource::Object(_) if self.has_s3_folder => true,
            Resource::Object(arn) => {
                let (bucket, key) =
                    arn.split_once(":s3:::").and_then(|(_, path)| path.split_once('/')).unwrap_or_default();
                self.recorded("s3", "HeadObject", &json!({ "Bucket": bucket, "Key": key })).await?.is_some()
            }
            Resource::AccessPoint(id) => {
                let request = json!({ "AccessPointId": name_of(id) });
                let found = self.recorded("efs", "DescribeAccessPoints", &request).await?;
                found.is_some_and(|found| found["AccessPoints"][0].is_object())
            }
            Resource::Alarm(name) => {
                let found = self.recorded("cloudwatch", "DescribeAlarms", &json!({ "AlarmNames": [name] })).await?;
                found.is_some_and(|found| found["MetricAlarms"][0].is_object())
            }
            Resource::Architecture(_) => plan::is_on_this_machine(resource),
            Resource::TargetGroup(arn) => {
                let request = DescribeTargetGroupsInput { target_group_arns: vec![arn.clone()], ..Default::default() };
                find(&self.client, request).await?.is_some()
            }
            Resource::Function(target) => match function(target) {
                Ok(Function::Parameter(name)) => self.has_secret(&name).await?,
                // An address needs nothing else, and ECS says what is wrong with a bad ARN.
                Ok(Function::At(_)) | Err(_) => true,
            },
            Resource::Registry(arn) => {
                let found = self.recorded("servicediscovery", "GetService", &json!({ "Id": name_of(arn) })).await?;
                found.is_some_and(|found| found["Service"]["Arn"] == *arn)
            }
            Resource::Namespace(name) => {
                let found = self.recorded("servicediscovery", "ListNamespaces", &json!({})).await?.unwrap_or_default();
                found["Namespaces"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .any(|one| one["Name"] == *name || one["Arn"] == *name)
            }
            Resource::CapacityProvider(name) => self.cluster.capacity_providers.contains(name),
            Resource::Gateway => gateway::serves(&self.client, self.cluster.cluster_name()).await?,
            Resource::DefaultStrategy => !self.cluster.default_capacity_provider_strategy.is_empty(),
        })
    }

    /// Looks where an agent would: for a parameter in the task's region, and for a secret in the region of its ARN.
    async fn has_secret(&self, from: &str) -> Result<bool, Failure> {
        let parts: Vec<&str> = from.split(':').take(SECRET_ARN_PARTS).collect();
        let ["arn", _, "secretsmanager", region, ..] = parts[..] else {
            let request = GetParameterRequest { name: Some(from.to_owned()), with_decryption: None };
            return Ok(find(&self.client, request).await?.is_some());
        };
        let Ok(client) = self.client.in_region(Some(region)) else { return Ok(false) };
        Ok(find(&client, DescribeSecretRequest { secret_id: Some(parts.join(":")) }).await?.is_some())
    }

    async fn recorded(&self, service: &str, operation: &str, request: &Value) -> Result<Option<Value>, Failure> {
        let (service, operation, request) = (service.to_owned(), operation.to_owned(), request.to_string());
        let answer = find(&self.client, ReadResourceRequest { service, operation, request }).await?;
        Ok(answer.map(|answer| serde_json::from_str(&answer.json).unwrap_or_default()))
    }
}

/// The answer to a read, or `None` if it is refused with an exception.
async fn find<Q: Operation>(client: &Client, request: Q) -> Result<Option<Q::Answer>, Failure> {
    match client.ask(Kind::Read, request).await {
        Err(Failure::Ecs { .. }) => Ok(None),
        answer => answer.map(Some),
    }
}
