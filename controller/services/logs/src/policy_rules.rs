//! Holds the access policies of CloudWatch Logs to IAM's grammar.

use drydock_kit::Origin::Aws;
use drydock_kit::policies::{Grammar, PolicyRule, text_at};
use drydock_kit::{Restriction, policy_restriction, refused};

pub(crate) static RESOURCE: Restriction = policy_restriction!(PolicyRule {
    operations: &["logs:PutResourcePolicy"],
    grammar: Grammar::ImpliedResource,
    policy: |request| text_at(request, &["/policyDocument"]),
    refusal: |flaw| refused(Aws, "InvalidParameterException", flaw.to_string()),
});

pub(crate) static DESTINATION: Restriction = policy_restriction!(PolicyRule {
    operations: &["logs:PutDestinationPolicy"],
    grammar: Grammar::ImpliedResource,
    policy: |request| text_at(request, &["/accessPolicy"]),
    refusal: |flaw| refused(Aws, "InvalidParameterException", flaw.to_string()),
});

pub(crate) static DELIVERY: Restriction = policy_restriction!(PolicyRule {
    operations: &["logs:PutDeliveryDestinationPolicy"],
    grammar: Grammar::ImpliedResource,
    policy: |request| text_at(request, &["/deliveryDestinationPolicy"]),
    refusal: |flaw| refused(Aws, "ValidationException", flaw.to_string()),
});
