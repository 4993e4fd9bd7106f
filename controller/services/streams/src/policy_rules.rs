//! Holds the policies of streams and consumers to IAM's grammar.

use drydock_kit::Origin::Aws;
use drydock_kit::policies::{Grammar, PolicyRule, text_at};
use drydock_kit::{Restriction, policy_restriction, refused};

pub(crate) static POLICY: Restriction = policy_restriction!(PolicyRule {
    operations: &["kinesis:PutResourcePolicy"],
    grammar: Grammar::Resource,
    policy: |request| text_at(request, &["/Policy"]),
    refusal: |flaw| refused(Aws, "InvalidArgumentException", flaw.to_string()),
});
