//! The IAM actions and resources of CloudFront.

use drydock_kit::authorization::Source::{Arns, Names};
use drydock_kit::authorization::{ApiRequest, ArnForm, Authorization, Permission, Row, on};

pub(crate) const APIS: &[Authorization] = &[Authorization {
    arns: ArnForm::WithoutRegion,
    complete: without_tags,
    ..Authorization::new("cloudfront", CLOUDFRONT)
}];

const CLOUDFRONT: &[Row] = &[
    on("*Invalidation", &[Names("distribution/", "DistributionId")]),
    on("*Resource", &[Arns("Resource")]),
    on("Create* List* *KeyGroup *MonitoringSubscription *PublicKey", &[]),
    on("*Distribution GetDistributionConfig", &[Names("distribution/", "Id")]),
    on("*CachePolicy", &[Names("cache-policy/", "Id")]),
    on("*OriginAccessIdentity", &[Names("origin-access-identity/", "Id")]),
    on("*Function", &[Names("function/", "Name")]),
    on("*OriginAccessControl", &[Names("origin-access-control/", "Id")]),
    on("*OriginRequestPolicy", &[Names("origin-request-policy/", "Id")]),
    on("*ResponseHeadersPolicy", &[Names("response-headers-policy/", "Id")]),
    on("*VpcOrigin", &[Names("vpcorigin/", "Id")]),
];

/// IAM has one action for both ways to create a distribution.
fn without_tags(request: &ApiRequest<'_>, permission: &mut Permission) {
    if request.operation == "CreateDistributionWithTags" {
        permission.policy_action = Some("cloudfront:CreateDistribution".to_owned());
    }
}
