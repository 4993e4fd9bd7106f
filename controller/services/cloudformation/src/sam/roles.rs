//! The roles of functions and state machines, with their managed policies, inline policies and policy templates.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{entries, items, text};
use serde_json::{Value, json};

use super::expansion::{Expansion, Source};
use super::tables;
use super::values::{branches, children, is_function, one_or_many, or_default, push_new, require};
use crate::placeholder::is_placeholder;
use crate::template::Problem;

pub(super) const POLICY_VERSION: &str = "2012-10-17";
/// Entries of `Policies`. More are refused; IAM's quotas allow far fewer.
const POLICIES_MAX: usize = 1_000;

/// The policies of a role that is being put together.
#[derive(Default)]
pub(super) struct Role {
    managed: Vec<Value>,
    pub(super) inline: Vec<Value>,
}

impl Role {
    /// Attaches one of AWS's policies.
    pub(super) fn attach(&mut self, expansion: &Expansion<'_>, name: &str) {
        push_new(&mut self.managed, managed_arn(expansion, name).into());
    }

    pub(super) fn attach_tracing(&mut self, expansion: &Expansion<'_>) {
        let is_commercial = expansion.surroundings.partition == "aws";
        self.attach(expansion, if is_commercial { "AWSXrayWriteOnlyAccess" } else { "AWSXRayDaemonWriteAccess" });
    }

    /// Adds the entries of the property `Policies`.
    pub(super) fn add_policies(&mut self, expansion: &Expansion<'_>, source: &Source) -> Result<(), Problem> {
        let policies = one_or_many(&source.properties["Policies"]);
        require(policies.len() <= POLICIES_MAX, Aws, &format!("A role can have at most {POLICIES_MAX} policies."))?;
        for (index, policy) in policies.iter().enumerate() {
            let mut policy = policy.clone();
            let is_inline = convert(expansion, &mut policy, &source.id, index)
                .map_err(|problem| problem.within(index).within("Policies").within("Properties"))?;
            if is_inline {
                self.inline.push(policy);
            } else {
                push_new(&mut self.managed, policy);
            }
        }
        Ok(())
    }

    pub(super) fn properties(&self, source: &Source, service: &str, tags: &[Value]) -> Value {
        json!({
            "AssumeRolePolicyDocument": or_default(&source.properties["AssumeRolePolicyDocument"], trust(service)),
            "ManagedPolicyArns": self.managed,
            "Policies": Some(&self.inline).filter(|all| !all.is_empty()),
            "Path": source.properties["RolePath"],
            "PermissionsBoundary": source.properties["PermissionsBoundary"],
            "Tags": tags,
        })
    }
}

/// Turns an entry of `Policies` into an ARN or an inline policy, and returns whether it is inline.
fn convert(expansion: &Expansion<'_>, policy: &mut Value, owner: &str, index: usize) -> Result<bool, Problem> {
    if let Some(arguments) = policy.get("Fn::If") {
        require(items(arguments).len() == 3, Aws, "Fn::If requires 3 arguments")?;
        let kinds = branches(policy).into_iter().map(|branch| convert(expansion, branch, owner, index));
        let kinds = kinds.collect::<Result<Vec<_>, _>>()?;
        require(
            kinds.first() == kinds.last(),
            Aws,
            "Different policy types within the same Fn::If statement is unsupported.",
        )?;
        return Ok(kinds.contains(&true));
    }
    // ARNs and dynamic references have colons.
    if let Some(name) = policy.as_str().filter(|name| !name.contains(':') && !is_placeholder(name)) {
        *policy = managed_arn(expansion, name).into();
    }
    if policy.is_string() || is_function(policy) {
        return Ok(false);
    }
    let document = if policy.get("Statement").is_some() { policy.take() } else { from_template(policy, index)? };
    *policy = json!({ "PolicyName": format!("{owner}RolePolicy{index}"), "PolicyDocument": document });
    Ok(true)
}

fn from_template(policy: &Value, index: usize) -> Result<Value, Problem> {
    let invalid = || Problem::new(Aws, format!("Policy at index {index} in the 'Policies' property is not valid"));
    let (name, arguments) = entries(policy).next().filter(|_| entries(policy).count() == 1).ok_or_else(invalid)?;
    let mut template = tables::policy_template(name).ok_or_else(invalid)?;
    require(arguments.is_object(), Aws, &format!("Must specify valid parameter values for policy template '{name}'"))?;
    let parameters = items(&template["Parameters"]).iter().map(text);
    let missing: Vec<String> = parameters.filter(|parameter| arguments.get(parameter).is_none()).collect();
    require(
        missing.is_empty(),
        Aws,
        &format!("Following required parameters of template '{name}' don't have values: {missing:?}"),
    )?;
    let mut document = template["Definition"].take();
    fill(&mut document, arguments);
    Ok(document)
}

fn fill(value: &mut Value, arguments: &Value) {
    match value["Ref"].as_str().and_then(|name| arguments.get(name)) {
        Some(argument) => value.clone_from(argument),
        None => children(value).into_iter().for_each(|child| fill(child, arguments)),
    }
}

/// IAM decides later whether such a policy exists.
pub(super) fn managed_arn(expansion: &Expansion<'_>, name: &str) -> String {
    let path = tables::policy_path(name).unwrap_or_default();
    format!("arn:{}:iam::aws:policy/{}{name}", expansion.surroundings.partition, text(&path))
}

pub(super) fn trust(service: &str) -> Value {
    let principal = json!({ "Service": [format!("{service}.amazonaws.com")] });
    json!({ "Version": POLICY_VERSION, "Statement": [{ "Action": ["sts:AssumeRole"], "Effect": "Allow", "Principal": principal }] })
}

pub(super) fn allow(action: &str, resource: &Value) -> Value {
    json!({ "Action": action, "Effect": "Allow", "Resource": resource })
}

/// Something that events or results are sent to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Receiver {
    Bucket,
    Bus,
    Function,
    Queue,
    StateMachine,
    Topic,
}

impl Receiver {
    /// The inline policy that a sender needs. Its name starts with the prefix.
    pub(super) fn policy(self, prefix: &str, arn: &Value) -> Value {
        let (name, action) = match self {
            Self::Bucket => ("S3", "s3:ListBucket"),
            Self::Bus => ("EventBridge", "events:PutEvents"),
            Self::Function => ("Lambda", "lambda:InvokeFunction"),
            Self::Queue => ("SQS", "sqs:SendMessage"),
            Self::StateMachine => ("StartExecution", "states:StartExecution"),
            Self::Topic => ("SNS", "sns:publish"),
        };
        let mut statements = vec![allow(action, arn)];
        if self == Self::Bucket {
            statements.insert(0, allow("s3:PutObject", &json!({ "Fn::Join": ["/", [arn, "*"]] })));
        }
        json!({ "PolicyName": format!("{prefix}{name}Policy"), "PolicyDocument": { "Statement": statements } })
    }
}
