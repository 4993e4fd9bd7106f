//! Holds the policies of keys to IAM's grammar.

use drydock_kit::Origin::Aws;
use drydock_kit::policies::{Grammar, PolicyRule, text_at};
use drydock_kit::{Restriction, policy_restriction, refused};

pub(crate) static NEW_KEY: Restriction = policy_restriction!(PolicyRule {
    operations: &["kms:CreateKey", "kms:ReplicateKey"],
    grammar: Grammar::Key,
    policy: |request| text_at(request, &["/Policy"]),
    refusal: |flaw| refused(Aws, "MalformedPolicyDocumentException", flaw.to_string()),
});

pub(crate) static KEY: Restriction = policy_restriction!(PolicyRule {
    operations: &["kms:PutKeyPolicy"],
    grammar: Grammar::Key,
    policy: |request| text_at(request, &["/Policy"]),
    refusal: |flaw| refused(Aws, "MalformedPolicyDocumentException", flaw.to_string()),
});
