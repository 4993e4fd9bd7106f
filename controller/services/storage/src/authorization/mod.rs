//! The IAM actions and resources of S3, DynamoDB and ECR.

mod dynamodb;
mod s3;

use drydock_kit::authorization::Source::Names;
use drydock_kit::authorization::{Authorization, on};

pub(crate) const APIS: &[Authorization] = &[s3::API, dynamodb::TABLES, dynamodb::STREAMS, ECR];

const ECR: Authorization = Authorization {
    complete: |request, permission| {
        if request.operation == "ListImageReferrers" {
            permission.policy_action = Some("ecr:BatchGetImage".to_owned());
        }
    },
    ..Authorization::new(
        "ecr",
        &[
            on("GetAuthorizationToken *PullThroughCacheRule* *Registry* PutReplicationConfiguration", &[]),
            on("*", &[Names("repository/", "repositoryName repositoryNames resourceArn")]),
        ],
    )
};
