//! Looks up the secrets, parameters, log groups and ECR images that a deployed task definition needs. Only AWS's own statement that a
//! resource is missing becomes a hazard; a call that fails leaves the resource unchecked.

use std::collections::{BTreeMap, BTreeSet};

use drydock_client::failure::Failure;
use drydock_model::arn::is_region_name;
use drydock_model::awslogs::Awslogs;
use drydock_model::registry::{EcrName, is_ecr};
use drydock_proto::ecs::ContainerDefinition;
use drydock_rehearsal::scenario::{Hazard, HazardKind, Scenario};
use drydock_rehearsal::{Materials, service_names};
use futures_util::future::{join, join_all};
use serde_json::{Value, json};

use super::Aws;
use crate::origin::Call;

/// Parameters in one DescribeParameters. Its filter takes 50 values, and a name can have two spellings.
const PARAMETERS_A_CALL: usize = 25;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Reference<'a> {
    /// `None` is the cluster's region.
    region: Option<&'a str>,
    resource: Resource<'a>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Resource<'a> {
    /// A secret that is pinned to a version id has no `stage`.
    Secret {
        id: &'a str,
        stage: Option<&'a str>,
    },
    Parameter {
        name: &'a str,
        version: Option<u64>,
    },
    LogGroup(&'a str),
    Image {
        account: &'a str,
        path: &'a str,
    },
}

struct Problem {
    cause: String,
    fix: &'static str,
}

/// One deployment's use of a resource.
struct Need<'a> {
    service: String,
    deploy: usize,
    is_essential: bool,
    reference: Reference<'a>,
}

/// The hazards of the scenario's deployments.
pub(crate) async fn hazards(aws: &Aws, scenario: &Scenario, materials: &Materials) -> Vec<Hazard> {
    let mut needs = Vec::new();
    for service in service_names(scenario, materials) {
        for deploy in 1..=scenario.deploys_of(&service).count() {
            aws.skip("IAM permissions, networks and the keys inside secrets", "--from-aws doesn't read them");
            let definition =
                scenario.definition_after(&service, deploy).and_then(|name| materials.definitions.get(name));
            for container in definition.into_iter().flat_map(|definition| &definition.container_definitions) {
                for reference in references(aws, container) {
                    // ECS fetches the secrets of all containers before it starts any.
                    let is_secret = matches!(reference.resource, Resource::Secret { .. } | Resource::Parameter { .. });
                    let is_essential = is_secret || container.essential != Some(false);
                    needs.push(Need { service: service.clone(), deploy, is_essential, reference });
                }
            }
        }
    }
    let problems = problems(aws, &needs.iter().map(|need| need.reference).collect()).await;
    needs.sort_by_key(|need| (need.service.clone(), need.deploy, need.reference, !need.is_essential));
    needs.dedup_by_key(|need| (need.service.clone(), need.deploy, need.reference));
    let hazards = needs.into_iter().filter_map(|need| {
        let problem = problems.get(&need.reference)?;
        Some(Hazard {
            service: need.service,
            deploy: need.deploy,
            kind: HazardKind::CannotStart,
            fails: need.is_essential,
            cause: problem.cause.clone(),
            fix: Some(problem.fix.to_owned()),
        })
    });
    hazards.collect()
}

fn references<'a>(aws: &Aws, container: &'a ContainerDefinition) -> Vec<Reference<'a>> {
    let log_secrets = container.log_configuration.iter().flat_map(|log| &log.secret_options);
    let sources = container.secrets.iter().chain(log_secrets).map(|secret| secret.value_from());
    let mut references: Vec<_> = sources.filter_map(|source| secret_or_parameter(aws, source)).collect();
    references.extend(container.repository_credentials.iter().map(|login| secret(login.credentials_parameter())));
    if let Some(log) = Awslogs::of(container).filter(|log| !log.creates_group) {
        references.push(Reference { region: Some(log.region), resource: Resource::LogGroup(log.group) });
    }
    let image = container.image();
    match EcrName::parse(image).zip(image.split_once('/')).filter(|_| is_ecr(image)) {
        Some((host, (_, path))) => {
            references.push(Reference {
                region: Some(host.region),
                resource: Resource::Image { account: host.account, path },
            });
        }
        None => aws.skip(&format!("whether the image {image} exists"), "it isn't in a private ECR registry"),
    }
    if !container.environment_files.is_empty() {
        aws.skip("environment files", "--from-aws doesn't read S3");
    }
    // A region becomes an argument of the CLI and a part of a host name.
    references.retain(|reference| {
        let invalid = reference.region.filter(|region| !is_region_name(region));
        invalid.inspect(|region| aws.skip(&format!("resources in {region:?}"), "that isn't a region")).is_none()
    });
    references
}

/// Parses a name, or `arn:PARTITION:secretsmanager:REGION:ACCOUNT:secret:NAME[:KEY:STAGE:VERSION]`.
fn secret(source: &str) -> Reference<'_> {
    let (id, selectors) = source.match_indices(':').nth(6).map_or((source, ""), |(index, _)| source.split_at(index));
    let selector = |position| selectors.split(':').nth(position).filter(|text| !text.is_empty());
    let stage = selector(2).or(selector(3).is_none().then_some("AWSCURRENT"));
    Reference { region: super::region_of(id), resource: Resource::Secret { id, stage } }
}

fn secret_or_parameter<'a>(aws: &Aws, source: &'a str) -> Option<Reference<'a>> {
    let own_account = aws.cluster.cluster_arn().split(':').nth(4);
    let path = match source.splitn(6, ':').collect::<Vec<_>>()[..] {
        ["arn", _, "secretsmanager", ..] => return Some(secret(source)),
        ["arn", _, "ssm", _, account, resource] if Some(account) == own_account => resource.strip_prefix("parameter"),
        ["arn", _, _, ..] => None,
        _ => Some(source),
    };
    let Some(path) = path.filter(|path| !path.starts_with("/aws/")) else {
        aws.skip(&format!("whether {source} exists"), "it isn't one of the account's own parameters");
        return None;
    };
    let (name, version) = path.split_once(':').map_or((path, None), |(name, version)| (name, version.parse().ok()));
    Some(Reference { region: super::region_of(source), resource: Resource::Parameter { name, version } })
}

async fn problems<'a>(aws: &Aws, references: &BTreeSet<Reference<'a>>) -> BTreeMap<Reference<'a>, Problem> {
    let lookups = references.iter().map(|&reference| async move {
        let region = reference.region;
        let problem = match reference.resource {
            Resource::Secret { id, stage } => {
                aws.optional("whether all secrets exist", check_secret(aws, region, id, stage).await)
            }
            Resource::LogGroup(name) => {
                aws.optional("whether all log groups exist", check_log_group(aws, region, name).await)
            }
            Resource::Image { account, path } => {
                aws.optional("whether all images exist", check_image(aws, region, account, path).await)
            }
            Resource::Parameter { .. } => None,
        };
        Some((reference, problem.flatten()?))
    });
    let mut parameters = Vec::from_iter(references.iter().copied());
    parameters.retain(|reference| matches!(reference.resource, Resource::Parameter { .. }));
    let by_region = parameters.chunk_by(|left, right| left.region == right.region);
    let batches =
        by_region.flat_map(|region| region.chunks(PARAMETERS_A_CALL)).map(|batch| check_parameters(aws, batch));
    let (single, batched) = join(join_all(lookups), join_all(batches)).await;
    single.into_iter().flatten().chain(batched.into_iter().flatten()).collect()
}

async fn check_secret(
    aws: &Aws,
    region: Option<&str>,
    id: &str,
    stage: Option<&str>,
) -> Result<Option<Problem>, Failure> {
    let problem = |state: &str, fix| Some(Problem { cause: format!("the secret {id} {state}"), fix });
    let description = match aws.call(Call::SECRET, region, &json!({ "SecretId": id })).await {
        Err(failure) if failure.is_exception("ResourceNotFoundException") => {
            return Ok(problem("doesn't exist", "create the secret, or correct valueFrom"));
        }
        result => result?,
    };
    if !description["DeletedDate"].is_null() {
        return Ok(problem("is scheduled for deletion", "restore the secret, or correct valueFrom"));
    }
    let versions = description["VersionIdsToStages"].as_object().into_iter().flatten();
    let mut stages = versions.filter_map(|(_, stages)| stages.as_array()).flatten();
    let missing = stage.filter(|wanted| !stages.any(|stage| stage.as_str() == Some(*wanted)));
    Ok(missing.and_then(|stage| {
        problem(&format!("has no version {stage}"), "store a value in the secret, or correct valueFrom")
    }))
}

/// All references of `batch` are parameters in one region.
async fn check_parameters<'a>(aws: &Aws, batch: &[Reference<'a>]) -> Vec<(Reference<'a>, Problem)> {
    let parameters = batch.iter().filter_map(|reference| match reference.resource {
        Resource::Parameter { name, version } => Some((*reference, name, version)),
        _ => None,
    });
    // The parameters `key` and `/key` have the same ARN.
    let mut spellings = BTreeSet::new();
    for (_, name, _) in parameters.clone() {
        let relative = name.trim_start_matches('/');
        spellings.insert(format!("/{relative}"));
        if !relative.contains('/') {
            spellings.insert(relative.to_owned());
        }
    }
    let request = json!({ "ParameterFilters": [{ "Key": "Name", "Option": "Equals", "Values": spellings }] });
    let region = batch.first().and_then(|reference| reference.region);
    let listed = aws.list(Call::PARAMETERS, region, &request, "Parameters").await;
    let Some(listed) = aws.optional("whether all parameters exist", listed) else { return Vec::new() };
    let problems = parameters.filter_map(|(reference, name, version)| {
        let is_same = |other: &str| other.trim_start_matches('/') == name.trim_start_matches('/');
        let cause = match listed.iter().find(|parameter| parameter["Name"].as_str().is_some_and(is_same)) {
            None => format!("the parameter {name} doesn't exist"),
            Some(parameter) if version? > parameter["Version"].as_u64()? => {
                format!("the parameter {name} has no version {}", version?)
            }
            Some(_) => return None,
        };
        Some((reference, Problem { cause, fix: "store the parameter, or correct valueFrom" }))
    });
    problems.collect()
}

async fn check_log_group(aws: &Aws, region: Option<&str>, name: &str) -> Result<Option<Problem>, Failure> {
    let groups = aws.list(Call::LOG_GROUPS, region, &json!({ "logGroupNamePrefix": name }), "logGroups").await?;
    let is_missing = groups.iter().all(|group| group["logGroupName"] != name);
    Ok(is_missing.then(|| Problem {
        cause: format!("the log group {name} doesn't exist"),
        fix: "create the log group, or correct awslogs-group",
    }))
}

/// `path` is `REPOSITORY[:TAG][@DIGEST]`.
async fn check_image(aws: &Aws, region: Option<&str>, account: &str, path: &str) -> Result<Option<Problem>, Failure> {
    let (tagged, digest) = path.split_once('@').map_or((path, None), |(tagged, digest)| (tagged, Some(digest)));
    let (repository, tag) = tagged.split_once(':').unwrap_or((tagged, "latest"));
    let id = digest.map_or_else(|| json!({ "imageTag": tag }), |digest| json!({ "imageDigest": digest }));
    let request = json!({ "registryId": account, "repositoryName": repository, "imageIds": [id] });
    let Err(failure) = aws.call(Call::IMAGES, region, &request).await else { return Ok(None) };
    if !failure.is_exception("ImageNotFoundException") && !failure.is_exception("RepositoryNotFoundException") {
        return Err(failure);
    }
    let request = json!({ "registryId": account });
    let rules = aws.list(Call::PULL_THROUGH_RULES, region, &request, "pullThroughCacheRules").await;
    let covers = |rule: &Value| {
        rule["ecrRepositoryPrefix"].as_str().is_some_and(|prefix| {
            prefix == "ROOT" || repository.starts_with(&format!("{}/", prefix.trim_end_matches('/')))
        })
    };
    if aws.optional("ECR's pull through cache rules", rules).iter().flatten().any(covers) {
        aws.skip(&format!("whether the image {path} exists"), "ECR fetches it from another registry at the first pull");
        return Ok(None);
    }
    Ok(Some(Problem { cause: format!("the image {path} isn't in ECR"), fix: "push the image, or correct its tag" }))
}
