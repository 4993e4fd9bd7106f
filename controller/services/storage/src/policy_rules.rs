//! Holds the policies of tables, repositories and the registry to IAM's grammar. The rule for buckets is among S3's rules.

use drydock_kit::Origin::Aws;
use drydock_kit::policies::{Grammar, PolicyRule, text_at};
use drydock_kit::{Restriction, policy_restriction, refused};

pub(crate) static TABLE: Restriction = policy_restriction!(PolicyRule {
    operations: &["dynamodb:CreateTable", "dynamodb:PutResourcePolicy"],
    grammar: Grammar::Resource,
    policy: |request| text_at(request, &["/Policy", "/ResourcePolicy"]),
    refusal: |flaw| refused(Aws, "ValidationException", format!("Invalid policy document: {flaw}")),
});

pub(crate) static REPOSITORY: Restriction = policy_restriction!(PolicyRule {
    operations: &["ecr:SetRepositoryPolicy"],
    grammar: Grammar::ImpliedResource,
    policy: |request| text_at(request, &["/policyText"]),
    refusal: |flaw| refused(Aws, "InvalidParameterException", flaw.to_string()),
});

pub(crate) static REGISTRY: Restriction = policy_restriction!(PolicyRule {
    operations: &["ecr:PutRegistryPolicy"],
    grammar: Grammar::ImpliedResource,
    policy: |request| text_at(request, &["/policyText"]),
    refusal: |flaw| refused(Aws, "InvalidParameterException", flaw.to_string()),
});
