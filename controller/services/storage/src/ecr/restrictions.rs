//! The settings and tags of repositories that only AWS refuses.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{items, text};
use drydock_kit::tags::{Problem, problem};
use drydock_kit::{AwsError, Query, Restriction, refused};
use serde_json::Value;

use super::{EXCLUSIONS, has_exclusions, invalid_parameter};

pub(crate) static TAG_EXCLUSIONS: Restriction =
    Restriction::new(&["ecr:CreateRepository", "ecr:PutImageTagMutability"], check_exclusions);

pub(crate) static RESERVED_TAGS: Restriction =
    Restriction::new(&["ecr:CreateRepository", "ecr:TagResource"], |_, request| {
        let is_reserved = |tag: &Value| problem(&text(&tag["Key"]), "") == Some(Problem::Reserved);
        if items(&request["tags"]).iter().any(is_reserved) {
            let message = "Caller is an end user and not allowed to mutate system tags";
            return Err(refused(Aws, "InvalidTagParameterException", message));
        }
        Ok(())
    });

fn check_exclusions(_: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let mutability = request["imageTagMutability"].as_str().unwrap_or("MUTABLE");
    if has_exclusions(mutability) || items(&request[EXCLUSIONS]).is_empty() {
        return Ok(());
    }
    let constraint =
        format!("ImageTagMutabilityExclusionFilters are not allowed when imageTagMutability is set as {mutability}");
    Err(invalid_parameter(EXCLUSIONS, &constraint))
}
