//! AppSpecs of ECS, in JSON or YAML: what the replacement is made from, and whom its events ask. A name may begin with a small letter,
//! as clients and AWS's own examples have it. What isn't known is refused, as nobody would obey it.
//!
//! Only the leader reads them, before it proposes anything: what a text means is the business of a library, whose releases may differ.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::{AwsError, refused};
use drydock_proto::ecs;
use prost::Message as _;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::proto::codedeploy::{CreateDeploymentInput, RevisionLocation, RevisionLocationType};
use crate::proto::state::{CodeDeployCreation, CodeDeployHook};

/// Events that can ask a function, in their order.
const HOOKS: [&str; 5] =
    ["BeforeInstall", "AfterInstall", "AfterAllowTestTraffic", "BeforeAllowTraffic", "AfterAllowTraffic"];
/// Bytes of an AppSpec: a log entry has room for it.
const CONTENT_BYTES_MAX: usize = 102_400;
/// Bytes of its values, with all aliases expanded.
const EXPANDED_BYTES_MAX: usize = 10 * CONTENT_BYTES_MAX;
/// Levels of an AppSpec, and its values with those that aliases repeat.
const DEPTH_MAX: usize = 32;
const NODES_MAX: usize = 10_000;

fn invalid(origin: Origin, text: impl Into<String>) -> AwsError {
    refused(origin, "InvalidRevisionException", text)
}

/// CreateDeployment as it goes into the log.
///
/// # Errors
/// `RevisionRequiredException`, `InvalidRevisionException`.
pub(crate) fn prepare(request: &CreateDeploymentInput) -> Result<CodeDeployCreation, AwsError> {
    let mut request = request.clone();
    let missing = || refused(Aws, "RevisionRequiredException", "Revision is missing");
    let text = content(request.revision.as_mut().ok_or_else(missing)?)?;
    let (replacement, hooks) = read(&text).map_err(|error| with_invisible(error, &text))?;
    if replacement.encoded_len() > CONTENT_BYTES_MAX {
        return Err(invalid(Gap, "The aliases of the AppSpec repeat too much"));
    }
    Ok(CodeDeployCreation { request: Some(request), replacement: Some(replacement), hooks })
}

/// The task definition that a request deploys. `None` if its AppSpec is invalid, so that it deploys nothing.
#[must_use]
pub fn task_definition_in(request: &CreateDeploymentInput) -> Option<String> {
    prepare(request).ok()?.replacement?.task_definition
}

/// Points at the first unusual space of an unreadable AppSpec. Text that was copied from a web page often has one.
fn with_invisible(error: AwsError, text: &str) -> AwsError {
    let is_unusual = |letter: &char| letter.is_whitespace() && !letter.is_ascii();
    let found =
        (1..).zip(text.lines()).find_map(|(number, line): (u32, _)| Some((number, line.chars().find(is_unusual)?)));
    let Some((number, letter)) = found else { return error };
    let name = if letter == '\u{a0}' { "a no-break space" } else { "an unusual space" };
    invalid(
        error.origin.clone(),
        format!("Line {number} of the AppSpec has {name} (U+{:04X}). {}", u32::from(letter), error.message),
    )
}

/// The text of a revision, which then has its digest.
///
/// # Errors
/// It is somewhere else, or isn't what its digest says.
fn content(revision: &mut RevisionLocation) -> Result<String, AwsError> {
    let mut unkept = None;
    let (text, sha256) = match revision.revision_type() {
        RevisionLocationType::AppSpecContent => {
            let given = revision.app_spec_content.get_or_insert_default();
            (given.content.clone(), &mut given.sha256)
        }
        RevisionLocationType::String => {
            let given = revision.string.get_or_insert_default();
            (given.content.clone(), &mut given.sha256)
        }
        // The controller has read the object, and hands its text over in this field.
        RevisionLocationType::S3 => (revision.app_spec_content.take().and_then(|read| read.content), &mut unkept),
        RevisionLocationType::GitHub => {
            return Err(invalid(
                Gap,
                "Revisions aren't read from GitHub here: give the AppSpec itself, or put it in S3.",
            ));
        }
        RevisionLocationType::Unspecified => {
            return Err(refused(Aws, "RevisionRequiredException", "Revision is missing"));
        }
    };
    let text = text.unwrap_or_default();
    if text.is_empty() || text.len() > CONTENT_BYTES_MAX {
        return Err(invalid(Aws, format!("The content of the AppSpec must have from 1 to {CONTENT_BYTES_MAX} bytes")));
    }
    let digest = hex::encode(Sha256::digest(&text));
    if sha256.as_ref().is_some_and(|given| !given.eq_ignore_ascii_case(&digest)) {
        return Err(invalid(Aws, "The SHA256 hash value doesn't match the content of the AppSpec"));
    }
    *sha256 = Some(digest);
    Ok(text)
}

/// What an AppSpec says: what the replacement is made from, and the events with their functions.
///
/// # Errors
/// `InvalidRevisionException`: what is wrong with it.
fn read(text: &str) -> Result<(ecs::CreateTaskSetRequest, Vec<CodeDeployHook>), AwsError> {
    let options = serde_saphyr::options! {
        with_snippet: false,
        budget: serde_saphyr::budget! { max_depth: DEPTH_MAX, max_nodes: NODES_MAX, max_total_scalar_bytes: EXPANDED_BYTES_MAX },
    };
    let whole = drydock_yaml::read(text, options).map_err(|error| {
        match error.budget_breach() {
            Some(_) => invalid(Gap, format!(
                "The AppSpec is too large: with its aliases, it can have {EXPANDED_BYTES_MAX} bytes and {NODES_MAX} values in \
                 {DEPTH_MAX} levels"
            )),
            None => invalid(Aws, format!("The AppSpec is neither JSON nor YAML: {}", error.without_snippet())),
        }
    })?;
    let [_, resources, hooks] = members(&whole, "the AppSpec", ["version", "Resources", "Hooks"])?;
    let [resource] = list(resources, "Resources")? else {
        return Err(invalid(Aws, "Resources of the AppSpec must have exactly one TargetService"));
    };
    let [service] = members(resource, "Resources", ["TargetService"])?;
    let service =
        service.ok_or_else(|| invalid(Aws, "Resources of the AppSpec must have exactly one TargetService"))?;
    let [kind, properties] = members(service, "TargetService", ["Type", "Properties"])?;
    if kind.and_then(Value::as_str) != Some("AWS::ECS::Service") {
        return Err(invalid(Aws, "The Type of the TargetService must be AWS::ECS::Service"));
    }
    let properties = properties.ok_or_else(|| invalid(Aws, "The TargetService has no Properties"))?;
    let replacement = replacement(properties)?;
    let mut asked: Vec<CodeDeployHook> = Vec::new();
    for one in list(hooks, "Hooks")? {
        let found = members(one, "Hooks", HOOKS)?;
        for (event, function) in HOOKS.into_iter().zip(found) {
            let Some(function) = function else { continue };
            if asked.iter().any(|known| known.event == event) {
                return Err(invalid(Aws, format!("Hooks has {event} twice")));
            }
            let function = word(function, event)?;
            asked.push(CodeDeployHook { event: event.to_owned(), function, execution: String::new() });
        }
    }
    Ok((replacement, asked))
}

fn replacement(properties: &Value) -> Result<ecs::CreateTaskSetRequest, AwsError> {
    let names =
        ["TaskDefinition", "LoadBalancerInfo", "PlatformVersion", "NetworkConfiguration", "CapacityProviderStrategy"];
    let [definition, balancer, platform, network, strategy] = members(properties, "Properties", names)?;
    let definition = definition.ok_or_else(|| invalid(Aws, "Properties has no TaskDefinition"))?;
    let balancer = balancer.ok_or_else(|| invalid(Aws, "Properties has no LoadBalancerInfo"))?;
    let [container, port] = members(balancer, "LoadBalancerInfo", ["ContainerName", "ContainerPort"])?;
    let missing = || invalid(Aws, "LoadBalancerInfo must have a ContainerName and a ContainerPort");
    let balancer = ecs::LoadBalancer {
        container_name: Some(word(container.ok_or_else(missing)?, "ContainerName")?),
        container_port: Some(number(port.ok_or_else(missing)?, "ContainerPort")?),
        ..ecs::LoadBalancer::default()
    };
    Ok(ecs::CreateTaskSetRequest {
        task_definition: Some(word(definition, "TaskDefinition")?),
        load_balancers: vec![balancer],
        platform_version: platform.map(|value| word(value, "PlatformVersion")).transpose()?,
        network_configuration: network.map(network_configuration).transpose()?,
        capacity_provider_strategy: strategy_items(strategy)?,
        ..ecs::CreateTaskSetRequest::default()
    })
}

fn network_configuration(value: &Value) -> Result<ecs::NetworkConfiguration, AwsError> {
    let [given] = members(value, "NetworkConfiguration", ["AwsvpcConfiguration"])?;
    let given = given.ok_or_else(|| invalid(Aws, "NetworkConfiguration has no AwsvpcConfiguration"))?;
    let [subnets, groups, public] =
        members(given, "AwsvpcConfiguration", ["Subnets", "SecurityGroups", "AssignPublicIp"])?;
    let words = |value: Option<&Value>, name: &str| -> Result<Vec<String>, AwsError> {
        list(value, name)?.iter().map(|one| word(one, name)).collect()
    };
    let public = match public.map(|value| word(value, "AssignPublicIp")).transpose()?.as_deref() {
        None => None,
        Some("ENABLED") => Some(ecs::AssignPublicIp::Enabled.into()),
        Some("DISABLED") => Some(ecs::AssignPublicIp::Disabled.into()),
        Some(_) => return Err(invalid(Aws, "AssignPublicIp must be ENABLED or DISABLED")),
    };
    let configuration = ecs::AwsVpcConfiguration {
        subnets: words(subnets, "Subnets")?,
        security_groups: words(groups, "SecurityGroups")?,
        assign_public_ip: public,
    };
    Ok(ecs::NetworkConfiguration { awsvpc_configuration: Some(configuration) })
}

fn strategy_items(value: Option<&Value>) -> Result<Vec<ecs::CapacityProviderStrategyItem>, AwsError> {
    let item = |value: &Value| {
        let [provider, weight, base] =
            members(value, "CapacityProviderStrategy", ["CapacityProvider", "Weight", "Base"])?;
        let provider = provider.ok_or_else(|| invalid(Aws, "CapacityProviderStrategy has no CapacityProvider"))?;
        Ok(ecs::CapacityProviderStrategyItem {
            capacity_provider: Some(word(provider, "CapacityProvider")?),
            weight: weight.map(|value| number(value, "Weight")).transpose()?,
            base: base.map(|value| number(value, "Base")).transpose()?,
        })
    };
    list(value, "CapacityProviderStrategy")?.iter().map(item).collect()
}

/// The members of a structure by their names; `null` is as good as absent.
fn members<'a, const N: usize>(
    value: &'a Value,
    what: &str,
    names: [&str; N],
) -> Result<[Option<&'a Value>; N], AwsError> {
    let Value::Object(given) = value else { return Err(invalid(Aws, format!("{what} isn't a structure"))) };
    let mut found = [None; N];
    for (name, value) in given {
        let Some(at) = names.iter().position(|known| known.eq_ignore_ascii_case(name)) else {
            return Err(invalid(Gap, format!("{name} isn't known in {what}: it may have {}", names.join(", "))));
        };
        found[at] = Some(value).filter(|value| !value.is_null());
    }
    Ok(found)
}

fn list<'a>(value: Option<&'a Value>, what: &str) -> Result<&'a [Value], AwsError> {
    match value {
        None => Ok(&[]),
        Some(Value::Array(items)) => Ok(items),
        Some(_) => Err(invalid(Aws, format!("{what} isn't a list"))),
    }
}

fn word(value: &Value, what: &str) -> Result<String, AwsError> {
    let text = value.as_str().filter(|text| !text.is_empty());
    text.map(str::to_owned).ok_or_else(|| invalid(Aws, format!("{what} must be a text")))
}

/// A whole number, in quotes or without.
fn number(value: &Value, what: &str) -> Result<i32, AwsError> {
    let whole = value.as_i64().and_then(|number| i32::try_from(number).ok());
    let found = whole.or_else(|| value.as_str()?.parse().ok());
    found.ok_or_else(|| invalid(Aws, format!("{what} must be a whole number")))
}
