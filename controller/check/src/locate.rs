//! Finds the resources of findings in their stacks and templates.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use drydock_cloudformation::Outline;
use drydock_cloudformation::proto::state::StackResource;
use drydock_kit::resources::{items, text};
use drydock_proto::control::DeclaredResource;
use serde_json::Value;

use crate::{Account, Finding, FindingResource};

struct Template<'a> {
    stack: &'a Outline,
    lines: OnceCell<BTreeMap<String, usize>>,
}

struct Index<'a> {
    /// By the names of their stacks.
    templates: BTreeMap<&'a str, Template<'a>>,
    /// The stack's name and the resource, by the resource's type and each of its ids.
    resources: BTreeMap<(String, String), (&'a str, &'a StackResource)>,
}

/// Gives the resources of the account's region their stacks, logical ids, files and lines, and dismisses the findings that a resource lists in
/// its `Metadata` under `drydock.dismiss`.
pub fn locate(account: &Account<'_>, findings: &mut [Finding]) {
    if findings.is_empty() {
        return;
    }
    let index = Index::new(account.stacks());
    let is_here = |resource: &FindingResource| resource.region == account.query.scope.region;
    for finding in findings {
        let resources = finding.resource.iter_mut().chain(&mut finding.affected);
        for resource in resources {
            // A resource with a file has been located before, and its line may not be that of a generated template.
            if is_here(resource) && resource.file.is_empty() {
                index.complete(resource);
            }
            if let Some(projects) = account.projects() {
                projects.complete(resource);
            }
        }
        finding.dismissed |=
            finding.resource.iter().any(|resource| is_here(resource) && index.dismisses(resource, &finding.name));
    }
}

/// Gives a resource the file of its declaration, and the line of its field or of the nearest ancestor that the file has.
pub fn place(resource: &mut FindingResource, declaration: &DeclaredResource) {
    // ECS's fields and CloudFormation's properties differ in their capitals.
    let field = resource.field.to_lowercase();
    let mut paths = std::iter::successors(Some(field.as_str()), |path| Some(path.rsplit_once('/')?.0));
    resource.line = paths.find_map(|path| declaration.field_lines.get(path).copied()).unwrap_or(declaration.line);
    resource.file.clone_from(&declaration.file);
}

/// Like [`locate`], for resources that belong to no finding.
pub(crate) fn locate_resources(account: &Account<'_>, resources: Vec<FindingResource>) -> Vec<FindingResource> {
    let mut carrier = [Finding { affected: resources, ..Finding::default() }];
    locate(account, &mut carrier);
    let [Finding { affected, .. }] = carrier;
    affected
}

/// The ids of the roles' inline policies that a resource declares without being one.
fn inline_policies(resource: &StackResource) -> Vec<String> {
    let properties = || resource.properties.parse::<Value>().unwrap_or_default();
    let id = |policy: &Value, role: &str| format!("{}|{role}", text(&policy["PolicyName"]));
    match resource.r#type.as_str() {
        "AWS::IAM::Role" => {
            items(&properties()["Policies"]).iter().map(|policy| id(policy, &resource.physical_id)).collect()
        }
        "AWS::IAM::Policy" => {
            let policy = properties();
            items(&policy["Roles"]).iter().map(|role| id(&policy, &text(role))).collect()
        }
        _ => Vec::new(),
    }
}

impl<'a> Index<'a> {
    fn new(stacks: &'a [Outline]) -> Self {
        let mut index = Self { templates: BTreeMap::new(), resources: BTreeMap::new() };
        for stack in stacks {
            index.templates.insert(&stack.name, Template { stack, lines: OnceCell::new() });
            for resource in stack.resources.values() {
                // DynamoDB's API doesn't tell a global table from a plain table.
                let mut resource_type = resource.r#type.replace("AWS::DynamoDB::GlobalTable", "AWS::DynamoDB::Table");
                if resource_type.starts_with("Custom::") && resource.is_simulated() {
                    // Its finding has the generic type, because the user has chosen the other.
                    resource_type = "AWS::CloudFormation::CustomResource".to_owned();
                }
                if resource_type == crate::managed::EXPRESS_TYPE {
                    drydock_explain::findings::SERVICE.clone_into(&mut resource_type);
                }
                for id in resource.ids() {
                    index.resources.insert((resource_type.clone(), id), (&stack.name, resource));
                }
                for id in inline_policies(resource) {
                    index.resources.insert(("AWS::IAM::RolePolicy".to_owned(), id), (&stack.name, resource));
                }
            }
        }
        index
    }

    fn complete(&self, resource: &mut FindingResource) {
        let id = resource.id.trim_end_matches(":*");
        // The physical id of many types is a name or the end of the ARN.
        let ids = [id, &resource.name, id.rsplit([':', '/']).next().unwrap_or(id)];
        let found = ids.into_iter().find_map(|id| self.resources.get(&(resource.resource_type.clone(), id.to_owned())));
        if let Some((stack, declared)) = found.filter(|_| resource.stack.is_empty()) {
            resource.stack = (*stack).to_owned();
            resource.logical_id.clone_from(&declared.logical_id);
        }
        if let Some(template) = self.templates.get(resource.stack.as_str())
            && let Some(line) = template.lines.get_or_init(|| template.stack.lines()).get(&resource.logical_id)
        {
            resource.line = u32::try_from(*line).unwrap_or(0);
        }
    }

    fn dismisses(&self, resource: &FindingResource, finding: &str) -> bool {
        let Some(template) = self.templates.get(resource.stack.as_str()) else { return false };
        let logical_id = template.stack.origins.get(&resource.logical_id).unwrap_or(&resource.logical_id);
        let planned = template.stack.planned.iter().find(|planned| planned.logical_id == *logical_id);
        let attributes = planned.and_then(|planned| planned.attributes.parse::<Value>().ok()).unwrap_or_default();
        let names = &attributes["Metadata"]["drydock"]["dismiss"];
        items(names).iter().chain([names]).any(|name| name == finding)
    }
}
