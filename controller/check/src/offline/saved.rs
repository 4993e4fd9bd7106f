//! Takes what a template expects of its account from a saved description, and names what that account lacks.

use std::cell::RefCell;
use std::sync::Arc;

use drydock_account::{Catalog, Progress, Subject};
use drydock_cloudformation::dry;
use drydock_cloudformation::proto::state::PlannedResource;
use drydock_explain::findings::resources;
use drydock_kit::resources::Failure;
use drydock_policy::Arn;
use drydock_services::ALL;
use serde_json::{Value, json};

use super::Deployment;
use super::doubts::is_modifier;
use super::fitting::{each_text, texts};
use super::stack::StackRun;
use crate::report::doubt;
use crate::respects::{self, reasons};
use crate::{Consequence, Finding, FindingResource, Rule, is_placeholder};

pub(crate) const ABSENT: Rule = Rule {
    name: "not-in-account",
    meaning: "A template needs an export or a resource that the saved account doesn't have.",
    consequence: Consequence::Refused,
    aws_errors: &["No export named", "InvalidSubnetID.NotFound", "InvalidGroup.NotFound", "CertificateNotFound"],
};

/// EC2's exceptions for something that a network has already.
const COLLISIONS: [&str; 5] = [
    "InvalidPermission.Duplicate",
    "InvalidSubnet.Conflict",
    "NetworkAclEntryAlreadyExists",
    "Resource.AlreadyAssociated",
    "RouteAlreadyExists",
];
/// The keys inside these properties are the user's words or IAM's, and not properties.
const FREE_FORMS: [&str; 5] = ["Definition", "EventPattern", "Parameters", "Statement", "Variables"];

/// A saved account, and the part of it that a deployment has rebuilt.
#[derive(Clone)]
pub(super) struct Saved {
    pub(super) catalog: Arc<Catalog>,
    pub(super) progress: Progress,
}

/// Something outside the templates that a resource needs.
pub(super) struct Expectation {
    resource: FindingResource,
    wanted: Wanted,
    /// Whether the resource, or what it asks for, may be different on AWS.
    is_guessed: bool,
}

enum Wanted {
    Export(String),
    Resource(Subject, String),
}

/// The kind of resource that a property names, if that resource must be in the stack's own account and region. A peer's VPC or group
/// may be elsewhere, and so may the zone of an alias's target.
fn subject_at(path: &[&str]) -> Option<Subject> {
    let is_in_document = path.iter().any(|name| FREE_FORMS.contains(name));
    Some(match *path.last().filter(|_| !is_in_document)? {
        "VpcId" | "Vpc" => Subject::Vpc,
        "SubnetId" | "SubnetIds" | "Subnets" | "VPCZoneIdentifier" => Subject::Subnet,
        "RouteTableId" | "RouteTableIds" => Subject::RouteTable,
        "GroupId" | "SecurityGroups" | "SecurityGroupIds" | "VPCSecurityGroups" | "VpcSecurityGroupIds" => {
            Subject::SecurityGroup
        }
        "LoadBalancerArn" => Subject::LoadBalancer,
        "ListenerArn" => Subject::Listener,
        "CertificateArn" => Subject::Certificate,
        "HostedZoneId" | "HostedZoneName" if path.len() == 1 => Subject::HostedZone,
        "ManagedPolicyArns" | "PermissionsBoundary" => Subject::Policy,
        "IamInstanceProfile" => Subject::InstanceProfile,
        "Arn" | "Name" if path.contains(&"IamInstanceProfile") => Subject::InstanceProfile,
        name if ["Role", "RoleArn", "RoleARN", "Roles"].iter().any(|ending| name.ends_with(ending)) => Subject::Role,
        _ => return None,
    })
}

impl Deployment {
    fn rebuild(&mut self, saved: &mut Saved, id: &str) {
        for step in saved.catalog.plan(&mut saved.progress, id) {
            let result = self.call(step.operation, &saved.progress.request(&step));
            saved.progress.note(&step, result.map_err(|error| error.message));
        }
    }

    /// Marks the rebuilt resources that may differ from the account's.
    fn note_gaps(&mut self, progress: &Progress) {
        for (id, fact) in progress.gaps() {
            self.doubts.mark(id, &reasons(respects::ALL, fact), false);
        }
    }

    /// Whether this is the id of a resource that was rebuilt from a saved account.
    pub(super) fn is_rebuilt(&self, id: &str) -> bool {
        self.saved.as_ref().is_some_and(|saved| saved.progress.is_rebuilt(id))
    }

    /// Whether a saved network already has what a resource adds to it, as it does after an earlier deployment of the stack.
    pub(super) fn collides_with_saved(&self, properties: &Value, refusal: &Failure) -> bool {
        COLLISIONS.contains(&refusal.exception.as_str())
            && texts(properties).into_iter().any(|text| self.is_rebuilt(text))
    }

    /// Whether a resource changes a saved role or network, whose copy then has the deployed version of that change in any case.
    pub(super) fn changes_saved(&self, type_name: &str, properties: &Value) -> bool {
        let Some(Saved { catalog, .. }) = self.saved.as_ref().filter(|_| is_modifier(type_name)) else { return false };
        let mut is_named = false;
        each_text(properties, &mut Vec::new(), &mut |path, text| {
            is_named |= match path {
                ["RoleName" | "Roles"] => {
                    catalog.named(Subject::Role, text).next().is_some() && !self.doubts.is_registered(text)
                }
                [_] => type_name.starts_with("AWS::EC2::") && catalog.subject_of(text).is_some(),
                _ => false,
            };
        });
        is_named
    }
}

impl StackRun<'_> {
    /// Rebuilds the saved resources that a resource names, and notes what else it expects of the account.
    pub(super) fn supply_from_account(&mut self, planned: &PlannedResource) {
        let Some(mut saved) = self.deployment.saved.take() else { return };
        let mut wanted = Vec::new();
        // A mistake in the properties is reported when the resource is created.
        if let Some((properties, imports)) = self.with_imports(planned) {
            let is_exported = |name: &String| {
                self.deployment.exports.contains_key(name)
                    || self.deployment.unknowns.is_given(&format!("import.{name}"))
            };
            let lists_exports = saved.catalog.account.exports.is_some();
            wanted.extend(imports.into_iter().filter(|name| lists_exports && !is_exported(name)).map(Wanted::Export));
            // The properties of other types, and of custom resources, may well name something in another region or account.
            let is_understood = dry::resource_type(&ALL, &planned.r#type).is_some()
                && !["AWS::CloudFormation::", "Custom::"].iter().any(|start| planned.r#type.starts_with(start));
            if is_understood {
                let mut needed = Vec::new();
                each_text(&properties, &mut Vec::new(), &mut |path, text| {
                    self.find_in_account(&saved.catalog, path, text, &mut needed, &mut wanted);
                });
                needed.iter().for_each(|id| self.deployment.rebuild(&mut saved, id));
                self.deployment.note_gaps(&saved.progress);
            }
        }
        self.deployment.saved = Some(saved);

        let guesses = self.gaps.guessed.get(&planned.logical_id).into_iter().flat_map(|one| &one.guesses);
        let is_guessed = guesses.count() > 0 || !self.nesting.guesses.is_empty();
        let resource = self.named(&planned.logical_id, &planned.r#type);
        let expectation = |wanted| Expectation { resource: resource.clone(), wanted, is_guessed };
        self.expectations.extend(wanted.into_iter().map(expectation));
    }

    /// A resource's properties, and the names of the exports that they import.
    fn with_imports(&self, planned: &PlannedResource) -> Option<(Value, Vec<String>)> {
        let imports = RefCell::new(Vec::new());
        let look_up = |function: &str, argument: &Value| {
            imports.borrow_mut().extend(argument.as_str().filter(|_| function == "Fn::ImportValue").map(str::to_owned));
            self.look_up(function, argument)
        };
        let keys = self.deployment.keys();
        let mut properties = dry::evaluate(&planned.properties.parse().ok()?, &keys, &look_up).ok()?;
        drydock_cloudformation::resolve(&keys, &mut properties).ok()?;
        Some((properties, imports.into_inner()))
    }

    fn find_in_account(
        &self,
        catalog: &Catalog,
        path: &[&str],
        text: &str,
        needed: &mut Vec<String>,
        wanted: &mut Vec<Wanted>,
    ) {
        if self.deployment.doubts.is_registered(text) || is_placeholder(text) {
            return;
        }
        let subject = subject_at(path);
        // A role's policy may spell out the ARN of that role, or of another one that the stack has yet to create.
        let is_needed = |id: &&str| {
            let found = catalog.subject_of(id);
            found == subject || !matches!(found, Some(Subject::Role | Subject::Policy | Subject::InstanceProfile))
        };
        let mut ids: Vec<&str> = catalog.mentioned(text).into_iter().filter(is_needed).collect();
        let Some(subject) = subject else { return needed.extend(ids.into_iter().map(str::to_owned)) };
        if ids.is_empty() && matches!(subject, Subject::Role | Subject::InstanceProfile | Subject::HostedZone) {
            ids.extend(catalog.named(subject, text));
        }
        ids.retain(|id| !self.declares(subject, id.rsplit('/').next().unwrap_or(id)));
        let is_unusable = catalog.unusable_status(text).is_some();
        if (ids.is_empty() || is_unusable) && catalog.lists_all(subject) && self.is_local_id(subject, path, text) {
            wanted.push(Wanted::Resource(subject, text.to_owned()));
        }
        needed.extend(ids.into_iter().map(str::to_owned));
    }

    /// Whether the template itself may create a role, a policy or a profile with this name.
    fn declares(&self, subject: Subject, name: &str) -> bool {
        let (type_name, property) = match subject {
            Subject::Role => ("AWS::IAM::Role", "RoleName"),
            Subject::Policy => ("AWS::IAM::ManagedPolicy", "ManagedPolicyName"),
            Subject::InstanceProfile => ("AWS::IAM::InstanceProfile", "InstanceProfileName"),
            _ => return false,
        };
        self.outline.planned.iter().filter(|planned| planned.r#type == type_name).any(|planned| {
            let declared = planned.properties.parse::<Value>().map(|properties| properties[property].clone());
            declared.is_ok_and(|declared| self.evaluate(&declared).is_ok_and(|own| own == name))
        })
    }

    /// Whether a text is the id or the ARN of such a resource in the stack's own account and region.
    fn is_local_id(&self, subject: Subject, path: &[&str], text: &str) -> bool {
        let scope = &self.deployment.scope;
        let is_own = |service: &str| {
            Arn::parse(text).is_some_and(|arn| {
                arn.service == service && arn.account == scope.account && ["", &scope.region].contains(&arn.region)
            })
        };
        let has_prefix = |prefix: &str| {
            text.strip_prefix(prefix).is_some_and(|id| id.bytes().all(|digit| digit.is_ascii_hexdigit()))
        };
        match subject {
            Subject::Vpc => has_prefix("vpc-"),
            Subject::Subnet => has_prefix("subnet-"),
            Subject::RouteTable => has_prefix("rtb-"),
            Subject::SecurityGroup => has_prefix("sg-"),
            Subject::HostedZone => path == ["HostedZoneId"] && text.starts_with('Z'),
            Subject::LoadBalancer | Subject::Listener => is_own("elasticloadbalancing"),
            Subject::Certificate => is_own("acm"),
            // AWS creates a service-linked role when it is first needed.
            Subject::Role | Subject::Policy => is_own("iam") && !text.contains("/aws-service-role/"),
            _ => false,
        }
    }

    /// Ends a stack's use of the saved account. Only now is it known which of the expected resources the stack has created itself.
    pub(super) fn report_expectations(&mut self) {
        let Some(mut saved) = self.deployment.saved.take() else { return };
        if let Ok(groups) = self.deployment.call("ec2:DescribeSecurityGroups", &json!({})) {
            saved.catalog.doubt_peers(&mut saved.progress, &groups);
            self.deployment.note_gaps(&saved.progress);
        }
        for Expectation { resource, wanted, is_guessed } in std::mem::take(&mut self.expectations) {
            let (name, cause) = match &wanted {
                Wanted::Export(name) => (name, format!("The account has no export named {name}.")),
                Wanted::Resource(subject, id) if self.is_created(*subject, id) => continue,
                Wanted::Resource(_, id) => match saved.catalog.unusable_status(id) {
                    Some(status) => (id, format!("The certificate {id} has the status {status}.")),
                    None => (id, format!("The account doesn't have {id}.")),
                },
            };
            let mut draft = ABSENT
                .would_fail(resource, cause)
                .symptom("The resource is refused or can't work, and the deployment fails.")
                .evidence(format!("The account was saved at {}.", saved.catalog.account.saved_at))
                .fix("Correct the name or the id. If the account has changed since, save it again.");
            // The stack may have another name on AWS.
            let is_named_after_stack =
                self.stack.template.contains("AWS::StackName") && name.contains(&self.stack.name);
            if is_guessed || is_placeholder(name) || is_named_after_stack {
                doubt(&mut draft.0);
            }
            self.deployment.report.add(draft);
        }
        self.deployment.saved = Some(saved);
    }

    fn is_created(&self, subject: Subject, id: &str) -> bool {
        self.deployment.doubts.is_registered(id) || self.declares(subject, id.rsplit('/').next().unwrap_or(id))
    }
}

/// Gives findings the account's own ids, and drops those that concern none of the checked stacks.
pub fn in_terms_of_account(progress: &Progress, findings: &mut Vec<Finding>) {
    findings.retain(|finding| !resources(finding).all(|resource| progress.is_rebuilt(&resource.id)));
    for finding in findings {
        let resources = finding.resource.iter_mut().chain(&mut finding.affected);
        let of_resources = resources.flat_map(|resource| [&mut resource.id, &mut resource.name]);
        let of_links = finding.links.iter_mut().flat_map(|link| [&mut link.source, &mut link.target]);
        let sentences = [&mut finding.cause, &mut finding.symptom, &mut finding.fix];
        for text in of_resources.chain(of_links).chain(sentences).chain(&mut finding.evidence) {
            *text = progress.original(text);
        }
    }
}
