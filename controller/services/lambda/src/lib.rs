//! Lambda: functions with their versions, aliases and permissions, and the managed tasks that are their execution environments.
//! Synchronous invocations never enter the log. A controller finds their [`Target`], and asks for more environments with a [`pool`]'s demand.

mod account;
mod aliases;
mod authorization;
pub mod batches;
mod configuration;
mod destinations;
mod events;
mod functions;
pub mod layers;
mod mappings;
mod names;
pub mod overview;
mod permissions;
pub mod pool;
pub mod provision;
mod provisioned_concurrency;
mod resource_types;
pub mod restrictions;
pub mod runtimes;
mod safeguards;
mod settings;
mod signing;
mod stored;
pub mod streams;
mod tagged;
mod target;
mod task;
pub mod transitions;
mod urls;
mod versions;
pub mod wording;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use account::get_account_settings;
use aliases::*;
use destinations::*;
use drydock_kit::Origin::{self, Aws};
use drydock_kit::{
    Api, Apply, AwsError, ClockShift, Document, DocumentKind, ExceptionName, Integration, Protocol, Query, Rpc,
    SCHEMA_KEPT_DATA, SCHEMA_STRICTER, Scope, Service, ServiceProblem, State, StreamConsumer, Timer, apply_message,
    operations, refused,
};
use drydock_state::query::component::{Category, Component};
use events::invoke;
use functions::*;
use layers::*;
use mappings::*;
use permissions::*;
use proto::lambda::{self, AliasConfiguration, FunctionEventInvokeConfig, FunctionUrlConfig};
use proto::state::{
    LambdaBacklog, LambdaEvent, LambdaFunction, LambdaLayer, LambdaLayerVersion, LambdaMapping, LambdaPolicy,
    LambdaPool, LambdaProgress, LambdaSigningConfig, LambdaVersion,
};
use provisioned_concurrency::*;
use safeguards::*;
use settings::*;
use signing::*;
pub use target::Target;
use urls::*;
use versions::*;

const OPERATIONS: &[Rpc] = proto::lambda_operations!(operations!);
const INVALID: &str = "InvalidParameterValueException";

/// Lambda.
pub static SERVICE: Service = Service {
    apis: &[Api {
        unsupported: ExceptionName::Own(INVALID),
        fault: "ServiceException",
        ..Api::new("Lambda", "lambda", &[Protocol::RestJson], "lambda", "")
    }],
    operations: &[OPERATIONS],
    internal: &[
        (pool::GROW, |apply, request| apply_message(apply, request, pool::grow)),
        (streams::CHECKPOINT, |apply, request| apply_message(apply, request, streams::checkpoint)),
    ],
    kinds: &[
        DocumentKind::of::<LambdaFunction>(),
        DocumentKind::of::<LambdaVersion>(),
        DocumentKind::of::<AliasConfiguration>(),
        DocumentKind::of::<LambdaPolicy>(),
        DocumentKind::of::<LambdaPool>(),
        DocumentKind::of::<LambdaEvent>(),
        DocumentKind::of::<LambdaBacklog>(),
        DocumentKind::of::<FunctionEventInvokeConfig>(),
        DocumentKind::of::<LambdaMapping>(),
        DocumentKind::of::<LambdaProgress>(),
        DocumentKind::of::<FunctionUrlConfig>(),
        DocumentKind::of::<LambdaLayer>(),
        DocumentKind::of::<LambdaLayerVersion>(),
        DocumentKind::of::<LambdaSigningConfig>(),
        DocumentKind::of::<lambda::ProvisionedConcurrencyConfigListItem>(),
        DocumentKind::of::<lambda::GetRuntimeManagementConfigResponse>(),
    ],
    timers: &[Timer::of::<LambdaEvent>()],
    integration: Some(&Functions),
    on_leader: provision::on_leader,
    restrictions: &restrictions::ALL,
    advisories: &[&restrictions::MISSING_CODE, &restrictions::MISSING_LAYER],
    resource_types: &[resource_types::TYPES],
    stored: stored::KINDS,
    taggable: tagged::TAGGABLE,
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, first_schema)
};

fn first_schema(write: &str) -> u32 {
    let later_nouns = [
        "LayerVersion",
        "CodeSigningConfig",
        "ProvisionedConcurrency",
        "RecursionConfig",
        "RuntimeManagement",
        "StreamCheckpoint",
    ];
    if later_nouns.iter().any(|noun| write.contains(noun)) { SCHEMA_KEPT_DATA } else { SCHEMA_STRICTER }
}

impl Document for LambdaFunction {
    const KIND: &'static str = "lambda:function";
}

impl Document for LambdaVersion {
    const KIND: &'static str = "lambda:version";

    fn shift_times(&mut self, shift: &ClockShift) {
        if let Some(transition) = &mut self.transition {
            shift.due(&mut transition.ends_at);
        }
    }
}

impl Document for AliasConfiguration {
    const KIND: &'static str = "lambda:alias";
}

impl Document for LambdaPolicy {
    const KIND: &'static str = "lambda:policy";
}

impl Document for LambdaPool {
    const KIND: &'static str = "lambda:pool";
}

struct Functions;

impl Integration for Functions {
    fn has_function(&self, state: &State, scope: &Scope, name: &str) -> Option<bool> {
        Some(Target::find(state, scope, name, None, 0.0).is_ok())
    }

    fn function_has_https(&self, state: &State, scope: &Scope, arn: &str) -> bool {
        let version = names::Name::parse(scope, arn, None).and_then(|name| name.version(state));
        version.is_ok_and(|version| pool::has_https(state, scope, &version))
    }

    fn send_to_function(&self, apply: &mut Apply<'_>, arn: &str, event: &str) -> Option<Result<(), AwsError>> {
        Some(events::send(apply, arn, event))
    }

    fn stream_consumers(&self, state: &State, scope: &Scope, stream: &str) -> Vec<StreamConsumer> {
        streams::consumers(state, scope, stream)
    }

    fn problems(&self, query: &Query<'_>) -> Vec<ServiceProblem> {
        events::problems(query)
    }

    fn components(&self, query: &Query<'_>, category: Category) -> Vec<Component> {
        if category == Category::Function { overview::components(query) } else { Vec::new() }
    }

    fn blobs(&self, state: &State) -> Vec<String> {
        let versions = state.scopes().flat_map(|scope| state.documents::<LambdaVersion>(scope, ""));
        let layers = state.scopes().flat_map(|scope| state.documents::<LambdaLayerVersion>(scope, ""));
        let in_functions = versions.flat_map(|version| version.code.into_iter().chain(version.layers.into_values()));
        let zips = in_functions.chain(layers.filter_map(|layer| layer.code));
        zips.map(|zip| zip.digest).filter(|digest| !digest.is_empty()).collect()
    }

    fn users_of_blobs(&self, state: &State, digests: &std::collections::BTreeSet<String>) -> Vec<String> {
        let mut users = Vec::new();
        for scope in state.scopes() {
            for (name, version) in state.documents_from::<LambdaVersion>(scope, "", "") {
                let is_user =
                    version.code.iter().chain(version.layers.values()).any(|zip| digests.contains(&zip.digest));
                users.extend(is_user.then(|| format!("the code of the function {name} in {}", scope.region)));
            }
            for (name, layer) in state.documents_from::<LambdaLayerVersion>(scope, "", "") {
                let is_user = layer.code.is_some_and(|zip| digests.contains(&zip.digest));
                users.extend(is_user.then(|| format!("the code of the layer {name} in {}", scope.region)));
            }
        }
        users
    }
}

/// Lambda's exception for a wrong value.
pub fn invalid(origin: Origin, message: impl Into<String>) -> AwsError {
    refused(origin, INVALID, message)
}

fn not_found(origin: Origin, message: impl Into<String>) -> AwsError {
    refused(origin, "ResourceNotFoundException", message)
}

fn conflict(message: impl Into<String>) -> AwsError {
    refused(Aws, "ResourceConflictException", message)
}

/// The exception for a value that breaks a constraint of AWS's model.
fn violation(origin: Origin, field: &str, value: impl std::fmt::Display, constraint: &str) -> AwsError {
    let value = value.to_string();
    refused(
        origin,
        "ValidationException",
        format!(
            "1 validation error detected: Value '{value:.256}' at '{field}' failed to satisfy constraint: Member must {constraint}"
        ),
    )
}

fn check_length(field: &str, length: usize, max: usize) -> Result<(), AwsError> {
    if length > max {
        return Err(violation(
            Aws,
            field,
            format!("length {length}"),
            &format!("have length less than or equal to {max}"),
        ));
    }
    Ok(())
}

fn check_revision(asked: Option<&str>, current: &str) -> Result<(), AwsError> {
    if asked.is_none_or(|asked| asked == current) {
        return Ok(());
    }
    Err(refused(
        Aws,
        "PreconditionFailedException",
        "The Revision Id provided does not match the latest Revision Id. Call the GetFunction/GetAlias API to retrieve the \
         latest Revision Id",
    ))
}
