//! What controllers ask the state about images and objects, whose bytes they keep outside of it: which bytes are still wanted, and what
//! an image's name means. Changes nothing.

use std::collections::BTreeSet;

pub use drydock_kit::blobs::{BLOB_BYTES_MAX, Blob};
use drydock_kit::table::{Members, Records, Row};
use drydock_kit::{AwsError, Integration, Query, Scope, ServiceProblem, State};
use drydock_model::registry;

use crate::ecr::images::{Address, Layer};
use crate::ecr::uploads::{self, Upload};
use crate::{dynamodb, ecr, s3};

/// Writes of ECR's that only controllers make. A repository has a layer from now on: `repositoryName`, `blob`.
pub const KEEP_LAYER: &str = "KeepLayer";
/// It has one no more: `repositoryName`, `digest`.
pub const FORGET_LAYER: &str = "ForgetLayer";
/// What is due in a repository goes: `repositoryName`.
pub const EXPIRE: &str = "Expire";
/// The registry is known by a host and port: `address`.
pub const KEEP_ADDRESS: &str = "KeepAddress";

/// S3 Control's TagResource adds tags to a bucket: `Bucket`, `Tags`.
pub const TAG_BUCKET: &str = "TagResource";
/// S3 Control's UntagResource removes tags from a bucket: `Bucket`, `TagKeys`.
pub const UNTAG_BUCKET: &str = "UntagResource";

/// Bytes of a manifest.
pub const MANIFEST_BYTES_MAX: usize = 128 * 1_024;

fn of_ecr<'a>(state: &'a State, scope: &'a Scope) -> Records<'a> {
    Records::new(&ecr::TABLE, state, scope)
}

pub(crate) struct Stored;

impl Integration for Stored {
    fn problems(&self, query: &Query<'_>) -> Vec<ServiceProblem> {
        [s3::notifications::problems(query), dynamodb::room::problems(query), dynamodb::lost::problems(query)].concat()
    }

    fn blobs(&self, state: &State) -> Vec<String> {
        let mut all = Vec::new();
        for scope in state.scopes() {
            let records = of_ecr(state, scope);
            all.extend(Layer::under(&records, "").map(|(_, layer)| layer.blob.digest));
            all.extend(Upload::under(&records, "").flat_map(|(_, upload)| upload.parts).map(|part| part.digest));
            all.extend(s3::blobs(&records).map(|blob| blob.digest));
        }
        all
    }

    fn users_of_blobs(&self, state: &State, digests: &BTreeSet<String>) -> Vec<String> {
        let mut users = Vec::new();
        for scope in state.scopes() {
            let records = of_ecr(state, scope);
            for (name, Layer { blob, .. }) in
                Layer::under(&records, "").filter(|(_, layer)| digests.contains(&layer.blob.digest))
            {
                let repository = name.split_once('\0').map_or(&*name, |(repository, _)| repository);
                users.push(format!("the layer {} of the repository {repository} in {}", blob.digest, scope.region));
            }
            users.extend(s3::users_of_blobs(&records, &|blob| digests.contains(&blob.digest)));
        }
        users
    }
}

/// The parts that a request of CompleteLayerUpload joins.
///
/// # Errors
/// The upload is missing or empty.
pub fn uploaded_parts(state: &State, scope: &Scope, request: &mut Members) -> Result<Vec<Blob>, AwsError> {
    uploads::parts(&of_ecr(state, scope), request)
}

/// The layer that a request of GetDownloadUrlForLayer names.
///
/// # Errors
/// The layer is missing, or too large for that operation.
pub fn downloaded_layer(state: &State, scope: &Scope, request: &Members) -> Result<Blob, AwsError> {
    uploads::downloaded(&of_ecr(state, scope), request)
}

/// Whether the registry was given out, or pushed to, under a host and port. `own`: the controllers' region.
#[must_use]
pub fn is_address(state: &State, own: &Scope, address: &str) -> bool {
    Address::get(&of_ecr(state, own), &Address::name(address)).is_some()
}

/// The region and the name of the repository that a path of the registry means: `REGION/NAME`, or `NAME` in the controllers' own
/// region or else in the only one that has it.
#[must_use]
pub fn repository(state: &State, own: &Scope, path: &str) -> Option<(Scope, String)> {
    let found = |scope: &Scope, name: &str| {
        ecr::images::repository(&of_ecr(state, scope), name).ok().map(|_| (scope.clone(), name.to_owned()))
    };
    let in_region = |(region, name): (&str, &str)| found(&Scope { region: region.to_owned(), ..own.clone() }, name);
    let anywhere = || {
        let mut all = state.scopes().filter_map(|scope| found(scope, path));
        all.next().filter(|_| all.next().is_none())
    };
    path.split_once('/').and_then(in_region).or_else(|| found(own, path)).or_else(anywhere)
}

/// The region of a host that is ECR's name for a registry of this account. The domain doesn't matter, because clients such as the CDK
/// derive it from the endpoint, and a cluster doesn't know all names by which it is reached.
#[must_use]
pub fn region_of<'a>(host: &'a str, own: &Scope) -> Option<&'a str> {
    registry::EcrName::parse(host).filter(|name| name.account == own.account).map(|name| name.region)
}
