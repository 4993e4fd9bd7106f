//! The settings and tags of repositories that only AWS refuses.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{items, text};
use drydock_kit::table::Records;
use drydock_kit::tags::{Problem, problem};
use drydock_kit::{AwsError, Concern, Query, Restriction, refused};
use serde_json::Value;

use super::{EXCLUSIONS, TABLE, has_exclusions, images, invalid_parameter};

pub(crate) static TAG_EXCLUSIONS: Restriction = Restriction {
    name: "ecr-tag-exclusions",
    operations: &["ecr:CreateRepository", "ecr:PutImageTagMutability"],
    resource_type: "AWS::ECR::Repository",
    resource: repository_in,
    judge: check_exclusions,
    concerns: Concern::Setting,
    stands: exists,
};

pub(crate) static RESERVED_TAGS: Restriction = Restriction {
    name: "ecr-reserved-tags",
    operations: &["ecr:CreateRepository", "ecr:TagResource"],
    resource_type: "AWS::ECR::Repository",
    resource: repository_in,
    judge: |_, request| {
        let is_reserved = |tag: &Value| problem(&text(&tag["Key"]), "") == Some(Problem::Reserved);
        if items(&request["tags"]).iter().any(is_reserved) {
            let message = "Caller is an end user and not allowed to mutate system tags";
            return Err(refused(Aws, "InvalidTagParameterException", message));
        }
        Ok(())
    },
    concerns: Concern::Request,
    stands: exists,
};

fn repository_in(_: &Query<'_>, request: &Value) -> Option<String> {
    let of_arn = || Some(request["resourceArn"].as_str()?.split_once(":repository/")?.1);
    request["repositoryName"].as_str().or_else(of_arn).map(str::to_owned)
}

fn exists(query: &Query<'_>, name: &str) -> bool {
    images::repository(&Records::new(&TABLE, query.state, query.scope), name).is_ok()
}

fn check_exclusions(_: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let mutability = request["imageTagMutability"].as_str().unwrap_or("MUTABLE");
    if has_exclusions(mutability) || items(&request[EXCLUSIONS]).is_empty() {
        return Ok(());
    }
    let constraint =
        format!("ImageTagMutabilityExclusionFilters are not allowed when imageTagMutability is set as {mutability}");
    Err(invalid_parameter(EXCLUSIONS, &constraint))
}
