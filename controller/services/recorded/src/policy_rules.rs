//! Holds the policies of file systems to IAM's grammar, and those of secrets, whose service has no crate of its own.

use drydock_kit::Origin::Aws;
use drydock_kit::policies::{Grammar, PolicyRule, text_at};
use drydock_kit::{Restriction, policy_restriction, refused};

pub(crate) static FILE_SYSTEM: Restriction = policy_restriction!(PolicyRule {
    operations: &["efs:PutFileSystemPolicy"],
    grammar: Grammar::ImpliedResource,
    policy: |request| text_at(request, &["/Policy"]),
    refusal: |flaw| refused(Aws, "InvalidPolicyException", flaw.to_string()),
});

pub(crate) static SECRET: Restriction = policy_restriction!(PolicyRule {
    operations: &["secretsmanager:PutResourcePolicy"],
    grammar: Grammar::Resource,
    policy: |request| text_at(request, &["/ResourcePolicy"]),
    refusal: |flaw| {
        refused(
            Aws,
            "MalformedPolicyDocumentException",
            format!("This resource policy contains a syntax error. {flaw}"),
        )
    },
});
