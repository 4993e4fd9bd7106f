//! Joins the objections that have one cause into a finding, and writes its fix.

use std::collections::{BTreeMap, BTreeSet};

use drydock_model::arn::partition;
use drydock_policy::{Layer, Refusal};
use serde_json::{Value, json};

use super::call::{ASSUME_ROLE, Caller, Necessity};
use super::judge::{Objection, Problem, role_name, role_resource};
use crate::{Account, Consequence, Draft, Report, Rule, Verdict, describe};

/// Actions that a cause names. The others are counted.
const NAMED_ACTIONS_MAX: usize = 8;
/// Statements in a fix. The next check shows the others.
const STATEMENTS_MAX: usize = 10;

const MISSING_PERMISSION: Rule = Rule {
    name: "missing-permission",
    meaning: "A role's policies or its permissions boundary don't allow a call that is made with the role.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["AccessDeniedException", "is not authorized to perform", "not authorized to create managed-rule"],
};
const MISSING_ROLE: Rule = Rule {
    name: "missing-role",
    meaning: "A task, an instance or a target has no role for the calls that it needs.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["Unable to locate credentials", "a valid taskRoleArn is not being used"],
};
const ROLE_NOT_TRUSTED: Rule = Rule {
    name: "role-not-trusted",
    meaning: "A role's trust policy doesn't admit the service that has to assume the role.",
    consequence: Consequence::NeverSteady,
    aws_errors: &[
        "ECS was unable to assume the role",
        "cannot be assumed by Lambda",
        "does not include the required permissions for: ENHANCED_MONITORING",
        "The role ARN does not have required permissions configured",
        "unable to assume the configured ECS Infrastructure Role",
    ],
};
const RESOURCE_POLICY: Rule = Rule {
    name: "resource-policy",
    meaning: "The policy of a queue, a topic, a function or another resource doesn't admit a caller.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &[
        "Invalid permissions on Lambda function",
        "access denied by server",
        "Access Denied for bucket",
        "Secrets Manager cannot invoke the specified Lambda function",
    ],
};
const KEY_POLICY: Rule = Rule {
    name: "key-policy",
    meaning: "A caller can't use the KMS key of an encrypted resource.",
    consequence: Consequence::NeverSteady,
    aws_errors: &[
        "Access to KMS is not allowed",
        "KMS.AccessDeniedException",
        "The specified KMS key does not exist or is not allowed",
        "Client error on launch",
    ],
};
const MALFORMED_POLICY: Rule = Rule {
    name: "malformed-policy",
    meaning: "A role's policy has a Resource that isn't an ARN.",
    consequence: Consequence::Refused,
    aws_errors: &["must be in ARN format"],
};
const UNKNOWN_ROLE: Rule = Rule {
    name: "unknown-role",
    meaning: "Drydock doesn't have a role, so its permissions aren't checked.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};

pub(crate) const RULES: &[&Rule] = &[
    &MISSING_PERMISSION,
    &MISSING_ROLE,
    &ROLE_NOT_TRUSTED,
    &RESOURCE_POLICY,
    &KEY_POLICY,
    &MALFORMED_POLICY,
    &UNKNOWN_ROLE,
];

pub(super) fn report(account: &Account<'_>, objections: impl Iterator<Item = Objection>, report: &mut Report) {
    let mut groups: BTreeMap<_, Vec<Objection>> = BTreeMap::new();
    for objection in objections {
        let cause = (objection.rule().name, objection.culprit.id.clone(), objection.cause(""));
        groups.entry(cause).or_default().push(objection);
    }
    for mut group in groups.into_values() {
        group.sort_by_key(|objection| (objection.verdict(), objection.consequence()));
        // A hint joins a failure of the same owner, but must not make another owner count as failing.
        let failures = group.iter().filter(|objection| objection.verdict() <= Verdict::WouldFailOnAws);
        let victims: BTreeSet<String> = failures.map(|objection| objection.call.actor.owner.id.clone()).collect();
        let (of_victims, of_others): (Vec<_>, Vec<_>) =
            group.into_iter().partition(|objection| victims.contains(&objection.call.actor.owner.id));
        for part in [of_victims, of_others] {
            if let Some(worst) = part.first() {
                report.add(finding(account, worst, &part));
            }
        }
    }
}

/// Reports the roles in use whose policies IAM would refuse, unless a missing permission already leads to the role.
pub(super) fn report_malformed_policies(account: &Account<'_>, report: &mut Report) {
    let lacks =
        report.findings().filter(|finding| finding.name == MISSING_PERMISSION.name && crate::is_failure(finding));
    let reported: BTreeSet<String> = lacks.flat_map(|finding| &finding.resource).map(|role| role.id.clone()).collect();
    for role in account.policies.used_roles().iter().filter(|role| !reported.contains(&role.arn)) {
        for (statement, _) in role.malformed_resources().filter(|(_, resource)| !crate::is_placeholder(resource)) {
            let draft = MALFORMED_POLICY
                .would_fail(role_resource(account, &role.arn), format!("A Resource in {statement} isn't an ARN."))
                .symptom("IAM refuses the policy with `MalformedPolicyDocument`, because a Resource `must be in ARN format`.")
                .fix("Use the resource's ARN instead of its name or URL. In a template, that is usually `!GetAtt NAME.Arn`.");
            report.add(draft);
        }
    }
}

fn finding(account: &Account<'_>, worst: &Objection, group: &[Objection]) -> Draft {
    let cause = worst.cause(&list_actions(group));
    let mut draft = worst.rule().found(worst.verdict(), worst.culprit.clone(), cause).leads_to(worst.consequence());
    let is_checked = worst.verdict() != Verdict::NotChecked;
    if is_checked {
        draft = draft.fix(fix(account, worst, group));
    }
    if is_checked && !matches!(worst.problem, Problem::RefusedOnlyHere) {
        draft = draft.symptom(worst.call.purpose.symptom);
    }
    let mut sentences = BTreeSet::new();
    let is_same_call = |left: &Objection, right: &Objection| left.need("") == right.need("");
    for of_call in group.chunk_by(is_same_call) {
        let objection = &of_call[0];
        let owner = &objection.call.actor.owner;
        draft = draft.affects(owner);
        if let Some(target) = objection.target.as_ref().filter(|_| objection.verdict() <= Verdict::WouldFailOnAws) {
            draft = draft.breaks(owner, target);
        }
        for sentence in [Some(objection.need(&list_actions(of_call))), objection.detail(account)].into_iter().flatten()
        {
            if sentences.insert(sentence.clone()) {
                draft = draft.evidence(sentence);
            }
        }
    }
    draft
}

fn list_actions(group: &[Objection]) -> String {
    let actions: BTreeSet<&str> = group.iter().map(|objection| objection.action.as_str()).collect();
    let actions = Vec::from_iter(actions);
    match actions.split_last() {
        Some(_) if actions.len() > NAMED_ACTIONS_MAX => {
            format!("{} and {} more", actions[..NAMED_ACTIONS_MAX].join(", "), actions.len() - NAMED_ACTIONS_MAX)
        }
        Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => actions.concat(),
    }
}

impl Objection {
    fn rule(&self) -> &'static Rule {
        match &self.problem {
            Problem::UnknownRole | Problem::UnknownInstanceRole => &UNKNOWN_ROLE,
            Problem::NoRole(_) => &MISSING_ROLE,
            Problem::ManagedKey | Problem::DisabledKey => &KEY_POLICY,
            Problem::Denied(Refusal { layer: Layer::Resource, .. }) | Problem::Undecided(Layer::Resource, _) => {
                match self.action.as_str() {
                    ASSUME_ROLE => &ROLE_NOT_TRUSTED,
                    action if action.starts_with("kms:") => &KEY_POLICY,
                    _ => &RESOURCE_POLICY,
                }
            }
            Problem::Denied(_) | Problem::Undecided(..) | Problem::RefusedOnlyHere => &MISSING_PERMISSION,
        }
    }

    fn verdict(&self) -> Verdict {
        match self.call.actor.necessity {
            _ if !self.problem.is_certain() => Verdict::NotChecked,
            Necessity::Observed { is_refused: true } => Verdict::FailingHere,
            Necessity::Observed { is_refused: false } | Necessity::Required => Verdict::WouldFailOnAws,
            Necessity::Optional => Verdict::Hint,
            Necessity::Possible(_) => Verdict::NotChecked,
        }
    }

    fn consequence(&self) -> Consequence {
        match (&self.problem, self.call.purpose.consequence_of_key) {
            (Problem::UnknownRole | Problem::UnknownInstanceRole | Problem::RefusedOnlyHere, _) => {
                Consequence::Unspecified
            }
            (_, Some(consequence)) if self.action.starts_with("kms:") => consequence,
            _ => self.call.consequence,
        }
    }

    fn caller(&self) -> String {
        match &self.call.actor.caller {
            Caller::Role(role) | Caller::LinkedRole(role) => format!("the role {}", role_name(role)),
            Caller::Service(name) => (*name).to_owned(),
            _ => "a client without credentials".to_owned(),
        }
    }

    fn cause(&self, actions: &str) -> String {
        let culprit = describe(&self.culprit);
        let caller = self.caller();
        if let (Necessity::Possible(doubt), true) = (self.call.actor.necessity, self.problem.is_certain()) {
            return format!("The {culprit} may lack a permission to {}, but {doubt}.", self.call.purpose.aim);
        }
        let any_action = actions.replace(" and ", " or ");
        match &self.problem {
            Problem::UnknownRole => format!("Drydock doesn't have the {culprit}, so its permissions aren't checked."),
            Problem::UnknownInstanceRole => format!("Drydock doesn't know the instance role of the {culprit}."),
            Problem::NoRole(kind) => format!("The {culprit} has no {kind}, but needs {actions}."),
            Problem::ManagedKey => {
                format!("The {culprit} is encrypted with a key that AWS manages, which other services can't use.")
            }
            Problem::DisabledKey => format!("The {culprit} is disabled."),
            Problem::RefusedOnlyHere => {
                format!(
                    "AWS would allow {actions}, but Drydock's enforcement can't decide a condition in the policies that apply to {caller}."
                )
            }
            Problem::Undecided(_, doubt) => {
                format!("It isn't known whether {caller} may call {actions}, because {doubt}.")
            }
            Problem::Denied(Refusal { statement: Some(statement), .. }) => {
                format!("A Deny in {statement} keeps {caller} from calling {actions}.")
            }
            Problem::Denied(refusal) => match refusal.layer {
                Layer::Identity => format!("No policy of the {culprit} allows {any_action}."),
                Layer::Boundary => format!("The permissions boundary of the {culprit} doesn't allow {any_action}."),
                _ if self.action == ASSUME_ROLE => format!("The trust policy of the {culprit} doesn't admit {caller}."),
                _ => format!("No policy of the {culprit} lets {caller} call {any_action}."),
            },
        }
    }

    /// A sentence that says who needs the actions, and why.
    fn need(&self, actions: &str) -> String {
        let owner = describe(&self.call.actor.owner);
        let aim = self.call.purpose.aim;
        let place = match self.call.resource.as_deref() {
            None | Some("*") => String::new(),
            Some(resource) => format!(" on {resource}"),
        };
        match self.call.actor.necessity {
            Necessity::Observed { is_refused: true } => {
                format!("The {owner} has called {actions}{place}, and Drydock refuses that.")
            }
            Necessity::Observed { is_refused: false } => {
                format!("The {owner} has called {actions}{place}, which Drydock only reports.")
            }
            _ if self.action == ASSUME_ROLE => {
                format!("The {owner} needs {} to assume the role to {aim}.", self.caller())
            }
            _ => format!("The {owner} needs {actions}{place} to {aim}."),
        }
    }

    fn detail(&self, account: &Account<'_>) -> Option<String> {
        let Problem::Denied(refusal) = &self.problem else { return None };
        if let Some(clause) = &refusal.near_miss {
            return Some(format!("The Allow in {clause}."));
        }
        let role = account.policies.role(account, &self.culprit.id).filter(|_| refusal.layer == Layer::Boundary)?;
        Some(format!("The permissions boundary is {}.", role.boundary_arn.as_ref()?))
    }

    /// The fields of an Allow for this call, apart from its actions.
    fn scope_of_grant(&self, account: &Account<'_>) -> String {
        let resource = self.call.resource.as_deref().unwrap_or("*");
        // One statement serves a log group and all of its streams.
        let resource =
            resource.split_once(":log-stream:").map_or_else(|| resource.to_owned(), |(group, _)| format!("{group}:*"));
        if !matches!(self.problem, Problem::Denied(Refusal { layer: Layer::Resource, .. })) {
            return format!(r#""Resource":{}"#, Value::from(resource));
        }
        let principal = match &self.call.actor.caller {
            // A key must name CloudWatch Logs with its region.
            Caller::Service("logs.amazonaws.com") if self.action.starts_with("kms:") => {
                json!({ "Service": format!("logs.{}.amazonaws.com", account.query.scope.region) })
            }
            Caller::Service(name) => json!({ "Service": name }),
            Caller::Role(role) => json!({ "AWS": account.policies.role(account, role).map(|role| role.arn.clone()) }),
            Caller::LinkedRole(arn) => json!({ "AWS": arn }),
            _ => json!("*"),
        };
        let mut fields = format!(r#""Principal":{principal}"#);
        if self.action == ASSUME_ROLE {
            return fields;
        }
        // A key's policy can't refer to the key itself.
        if self.action.starts_with("kms:") {
            return fields + r#","Resource":"*""#;
        }
        fields += &format!(r#","Resource":{}"#, Value::from(resource));
        // A load balancer tests its bucket while it is being created, so the bucket's policy can't refer to it.
        if self.action.starts_with("s3:") {
            return fields;
        }
        if let Some(source) = self.call.actor.source_arns.first().filter(|_| !self.call.is_rule_to_topic(&self.action))
        {
            fields += &format!(r#","Condition":{}"#, json!({ "ArnLike": { "aws:SourceArn": source } }));
        }
        fields
    }
}

fn fix(account: &Account<'_>, worst: &Objection, group: &[Objection]) -> String {
    if let Some(remedy) = worst.call.remedy {
        return remedy.to_owned();
    }
    let policy = match &worst.problem {
        Problem::ManagedKey => {
            let caller = worst.caller();
            return format!(
                "Use a key of your own whose policy lets {caller} call kms:GenerateDataKey and kms:Decrypt."
            );
        }
        Problem::DisabledKey => return "Enable the key.".to_owned(),
        Problem::NoRole(kind) => return format!("Add the missing {kind}. {}", fix_of_role(account, group)),
        Problem::Denied(Refusal { statement: Some(statement), .. }) => {
            return format!("Remove {statement}, or exempt these calls from it.");
        }
        Problem::Denied(Refusal { layer: Layer::Boundary, .. }) => "the permissions boundary".to_owned(),
        Problem::Denied(Refusal { layer: Layer::Resource, .. }) => match worst.culprit.resource_type.as_str() {
            "AWS::IAM::Role" => "the trust policy".to_owned(),
            "AWS::Lambda::Function" => {
                "the function's policy, as an AWS::Lambda::Permission or with AddPermission".to_owned()
            }
            "AWS::Logs::LogGroup" => "a resource policy of CloudWatch Logs".to_owned(),
            _ => format!("the policy of the {}", describe(&worst.culprit)),
        },
        _ => return fix_of_role(account, group),
    };
    format!("Add this to {policy}: {}", statements(account, group.iter()))
}

/// Suggests a policy of AWS's where it replaces more than a few actions, because it also allows more than the role needs.
fn fix_of_role(account: &Account<'_>, group: &[Objection]) -> String {
    let policy_of =
        |objection: &Objection| objection.call.purpose.managed_policy.filter(|_| !objection.action.starts_with("kms:"));
    let managed = group.iter().find_map(policy_of).filter(|path| {
        let covered = group.iter().filter(|objection| policy_of(objection) == Some(*path));
        covered.map(|objection| &objection.action).collect::<BTreeSet<_>>().len() > 2
    });
    let mut sentences = Vec::new();
    if let Some(path) = managed {
        sentences
            .push(format!("Attach arn:{}:iam::aws:policy/{path} to the role.", partition(&account.query.scope.region)));
    }
    let remaining =
        statements(account, group.iter().filter(|objection| managed.is_none() || policy_of(objection) != managed));
    if !remaining.is_empty() {
        sentences.push(format!("Add this to a policy of the role: {remaining}"));
    }
    sentences.join(" ")
}

fn statements<'o>(account: &Account<'_>, objections: impl Iterator<Item = &'o Objection>) -> String {
    let mut grants: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    for objection in objections {
        grants.entry(objection.scope_of_grant(account)).or_default().insert(&objection.action);
    }
    let statements =
        grants.iter().map(|(scope, actions)| format!(r#"{{"Effect":"Allow","Action":{},{scope}}}"#, json!(actions)));
    statements.take(STATEMENTS_MAX).collect::<Vec<_>>().join(", ")
}
