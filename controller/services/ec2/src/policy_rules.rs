//! Holds the policies of VPC endpoints to IAM's grammar.

use drydock_kit::Origin::Aws;
use drydock_kit::policies::{Grammar, PolicyRule, text_at};
use drydock_kit::{Restriction, policy_restriction, refused};

pub(crate) static ENDPOINT: Restriction = policy_restriction!(PolicyRule {
    operations: &["ec2:CreateVpcEndpoint", "ec2:ModifyVpcEndpoint"],
    grammar: Grammar::ImpliedResource,
    policy: |request| text_at(request, &["/PolicyDocument"]),
    refusal: |flaw| refused(Aws, "InvalidPolicyDocument", flaw.to_string()),
});
