//! The images in which zips run.

use std::collections::BTreeMap;

use drydock_kit::Scope;
use drydock_model::arn::partition;
use drydock_proto::json::WireEnum as _;
use sha2::{Digest as _, Sha256};

use crate::proto::lambda::{Runtime, RuntimeVersionConfig};

/// The repositories of AWS's base images. A runtime's name starts with the name of its repository.
const LANGUAGES: [&str; 7] = ["python", "nodejs", "java", "dotnet", "ruby", "provided", "go"];
/// The runtimes with which AWS creates no function, as of its recorded responses of 2025.
const RETIRED: &str = "dotnetcore1.0 dotnetcore2.0 dotnetcore2.1 dotnetcore3.1 go1.x java8 nodejs nodejs4.3 nodejs4.3-edge nodejs6.10 \
    nodejs8.10 nodejs10.x nodejs12.x nodejs14.x provided python2.7 python3.6 python3.7 ruby2.5 ruby2.7";

pub(crate) fn is_retired(name: &str) -> bool {
    RETIRED.split(' ').any(|retired| retired == name)
}

/// Each runtime has one version here, whose id follows from the runtime's name.
#[must_use]
pub fn version(scope: &Scope, runtime: Runtime) -> RuntimeVersionConfig {
    let id = hex::encode(Sha256::digest(name(runtime)));
    let arn = format!("arn:{}:lambda:{}::runtime:{id}", partition(&scope.region), scope.region);
    RuntimeVersionConfig { runtime_version_arn: Some(arn), error: None }
}

/// AWS's name of a runtime, such as `python3.13`.
pub(crate) fn name(runtime: Runtime) -> &'static str {
    Runtime::spelling(runtime.into()).unwrap_or_default()
}

/// Whether a runtime trusts the authorities that the agent names in variables. Java has a store of its own, and custom runtimes may too.
pub(crate) fn takes_authorities(runtime: Runtime) -> bool {
    ["nodejs", "python", "ruby"].iter().any(|language| name(runtime).starts_with(language))
}

/// Whether AWS has a runtime with this name.
#[must_use]
pub fn is_known(text: &str) -> bool {
    (1..).map_while(Runtime::spelling).any(|known| known == text)
}

/// The image of a runtime: the one that `overrides` names, or else AWS's base image. `None` if there is neither.
pub(crate) fn image(runtime: Runtime, overrides: &BTreeMap<String, String>) -> Option<String> {
    let name = name(runtime);
    overrides.get(name).cloned().or_else(|| {
        let (language, rest) = LANGUAGES.iter().find_map(|language| Some((language, name.strip_prefix(language)?)))?;
        let tag = match rest.trim_start_matches('.').trim_end_matches(".x") {
            "" if runtime == Runtime::Provided => "alami",
            "" => return None,
            tag => tag,
        };
        Some(format!("public.ecr.aws/lambda/{language}:{tag}"))
    })
}
