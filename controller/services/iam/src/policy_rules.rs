//! Holds IAM's own policies, and those of sessions, to the whole grammar. [`crate::documents`] has the part that every release checks.

use drydock_kit::Origin::Aws;
use drydock_kit::policies::{Grammar, PolicyRule, text_at};
use drydock_kit::{AwsError, Restriction, policy_restriction, refused};
use serde_json::Value;

use crate::documents::{check_permissions, check_trust};

/// The restriction for a rule, which leaves a policy to the `released` check first, because that check has IAM's own messages.
macro_rules! after {
    ($released:path, $rule:expr) => {{
        const OWN: PolicyRule = $rule;
        Restriction::new(OWN.operations, |_, request| judge(&OWN, $released, request))
    }};
}

const SESSION_RULE: PolicyRule = PolicyRule {
    operations: &["sts:AssumeRole", "sts:GetFederationToken"],
    grammar: Grammar::Identity,
    policy: |request| text_at(request, &["/Policy", "/PolicyDocument", "/AssumeRolePolicyDocument"]),
    refusal: |flaw| refused(Aws, "MalformedPolicyDocumentException", flaw.to_string()),
};

pub(crate) static SESSION: Restriction = policy_restriction!(SESSION_RULE);

pub(crate) static TRUST: Restriction = after!(
    check_trust,
    PolicyRule {
        operations: &["iam:CreateRole", "iam:UpdateAssumeRolePolicy"],
        grammar: Grammar::Trust,
        ..SESSION_RULE
    }
);

pub(crate) static MANAGED: Restriction = after!(
    check_permissions,
    PolicyRule { operations: &["iam:CreatePolicy", "iam:CreatePolicyVersion"], ..SESSION_RULE }
);

pub(crate) static OF_ROLE: Restriction =
    after!(check_permissions, PolicyRule { operations: &["iam:PutRolePolicy"], ..SESSION_RULE });

pub(crate) static OF_USER: Restriction =
    after!(check_permissions, PolicyRule { operations: &["iam:PutUserPolicy"], ..SESSION_RULE });

pub(crate) static OF_GROUP: Restriction =
    after!(check_permissions, PolicyRule { operations: &["iam:PutGroupPolicy"], ..SESSION_RULE });

fn judge(rule: &PolicyRule, released: fn(&str) -> Result<(), AwsError>, request: &Value) -> Result<(), AwsError> {
    // An empty policy breaks the model, which has errors of its own.
    (rule.policy)(request).filter(|policy| !policy.is_empty()).map_or(Ok(()), |policy| released(&policy))?;
    rule.judge(request)
}
