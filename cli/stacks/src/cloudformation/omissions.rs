//! Decides which refused resources become placeholders. A stack's events don't tell whose rule has refused a resource, so the stack is
//! also deployed in memory, where every refusal has its origin.

use drydock_check::offline::Outside;
use drydock_client::failure::Failure;
use drydock_cloudformation::{is_supported, placeholder};
use drydock_kit::resources::{items, text};
use drydock_proto::control::{Finding, FindingResource, Verdict};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::artifacts::is_custom;
use super::copy::{self, LEFT_OUT};
use super::facts::TemplateFile;
use super::supply::Supplied;
use super::survey::{self, Instance, Resource};
use crate::in_memory::examine_templates;
use crate::templates::source::Wanted;
use crate::{Site, files};

/// The finding about a refusal of AWS.
const INVALID: &str = "invalid-resource";
/// The findings about a gap of Drydock's, or about something that only the team's account has.
const EXCUSES: [&str; 3] = ["unsupported-resource", "unknown-value", "default-quota"];
/// The application itself.
const ESSENTIAL: [&str; 4] =
    ["AWS::ECS::Cluster", "AWS::ECS::ExpressGatewayService", "AWS::ECS::Service", "AWS::ECS::TaskDefinition"];
/// Without one of these that authenticates, its requests would reach the next one. Each type has the property with its parent.
const ROUTES: [(&str, &str); 3] = [
    ("AWS::ApiGateway::Method", "RestApiId"),
    ("AWS::ApiGatewayV2::Route", "ApiId"),
    ("AWS::ElasticLoadBalancingV2::ListenerRule", "ListenerArn"),
];

/// A resource whose creation or update has failed.
#[derive(Debug, Clone)]
pub(super) struct Refusal {
    /// The logical ids that lead to its stack.
    pub(super) path: Vec<String>,
    pub(super) id: String,
    pub(super) type_name: String,
    pub(super) reason: String,
}

impl Refusal {
    /// The file and the line that a check names for it.
    pub(super) fn place(
        &self,
        findings: &[Finding],
        wanted: &Wanted,
        copy: &Supplied,
        site: &Site,
    ) -> Option<FindingResource> {
        let instance = copy.survey.instances.iter().find(|instance| instance.path == self.path)?;
        let declaration = TemplateFile::new(wanted, instance, site).declaration(&self.id)?;
        let mut refused =
            findings.iter().filter(|one| one.verdict() != Verdict::Hint).filter_map(|one| one.resource.as_ref());
        let mut resource =
            refused.find(|one| one.logical_id == self.id && !one.field.is_empty()).cloned().unwrap_or_default();
        drydock_check::place(&mut resource, &declaration);
        Some(resource)
    }
}

/// The findings of the stack's copy.
pub(super) fn examine(wanted: &Wanted, copy: &Supplied) -> Result<Vec<Finding>, Failure> {
    let (account, region) = (Some(copy.scope.account.as_str()), Some(copy.scope.region.as_str()));
    Ok(examine_templates(std::slice::from_ref(wanted), account, region, &Outside::default())?.findings)
}

/// A resource that is deployed as a placeholder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Omission {
    /// Of its template.
    key: String,
    id: String,
    /// The logical id in the user's template.
    origin: String,
    reason: String,
    /// Of everything that may have caused the refusal. If that changes, the resource gets another try.
    digest: String,
}

/// The resources that one deployment leaves out.
pub(super) struct Omissions {
    /// The templates before any resource was left out.
    roots: copy::Roots,
    circumstances: String,
    pub(super) all: Vec<Omission>,
}

impl Omissions {
    /// Keeps those of an earlier deployment that still apply.
    pub(super) fn new(earlier: &[Omission], wanted: &Wanted, copy: &mut Supplied, site: &Site) -> Self {
        let circumstances = files::digest(&(&wanted.parameters, &site.account.values, env!("CARGO_PKG_VERSION")));
        let mut omissions = Self { roots: copy.roots.clone(), circumstances, all: Vec::new() };
        // A later omission may only follow from an earlier one.
        let valid = earlier.iter().take_while(|one| one.digest == omissions.digest(&one.key, &one.origin));
        for omission in valid.cloned().collect::<Vec<_>>() {
            omissions.add(omission, copy);
        }
        omissions
    }

    fn digest(&self, key: &str, origin: &str) -> String {
        files::digest(&(&self.circumstances, self.roots.get(key).map(|root| root["Resources"][origin].to_string())))
    }

    fn add(&mut self, omission: Omission, copy: &mut Supplied) {
        let instance = copy.survey.instances.iter().find(|instance| instance.key == omission.key);
        if let Some((root, instance)) = copy.roots.get_mut(&omission.key).zip(instance) {
            copy::leave_out(root, &omission.id, &instance.parameters);
        }
        self.all.retain(|other| (&other.key, &other.id) != (&omission.key, &omission.id));
        self.all.push(omission);
    }

    /// Leaves out the refused resources, if all of them can be. Returns whether another deployment can get further.
    pub(super) fn extend(&mut self, refusals: &[Refusal], findings: &[Finding], copy: &mut Supplied) -> bool {
        if refusals.is_empty() || refusals.iter().any(|refusal| ESSENTIAL.contains(&refusal.type_name.as_str())) {
            return false;
        }
        let mut omissions = Vec::new();
        for refusal in refusals {
            let Some(instance) = copy.survey.instances.iter().find(|instance| instance.path == refusal.path) else {
                return false;
            };
            let resource = instance.resources.iter().find(|resource| resource.id == refusal.id);
            if !is_excused(refusal, findings, resource.map(|resource| (instance, resource)), copy) {
                return false;
            }
            let (key, origin) =
                (instance.key.clone(), resource.map_or(&refusal.id, |resource| &resource.origin).clone());
            let digest = self.digest(&key, &origin);
            omissions.push(Omission { key, id: refusal.id.clone(), origin, reason: refusal.reason.clone(), digest });
        }
        let before = copy.roots.clone();
        omissions.into_iter().for_each(|omission| self.add(omission, copy));
        before != copy.roots
    }

    pub(super) fn report(&self, site: &Site) {
        for Omission { id, reason, .. } in &self.all {
            site.context
                .screen
                .note(&format!("note: {id} is a placeholder, because Drydock can't create it here: {reason}"));
        }
    }
}

fn is_excused(
    refusal: &Refusal,
    findings: &[Finding],
    planned: Option<(&Instance, &Resource)>,
    copy: &Supplied,
) -> bool {
    let is_found = |names: &[&str]| {
        let findings = findings.iter().filter(|finding| names.contains(&finding.name.as_str()));
        findings
            .flat_map(|finding| finding.resource.iter().chain(&finding.affected))
            .any(|one| one.logical_id == refusal.id)
    };
    if is_found(&[INVALID]) {
        return false;
    }
    let Some((instance, resource)) = planned else { return is_found(&EXCUSES) };
    let root = &copy.roots[&instance.key];
    let is_placeholder = |id: &String| {
        let generated = instance.resources.iter().find(|other| other.id == *id);
        text(&root["Resources"][id]["Type"]).starts_with(LEFT_OUT)
            || generated.is_some_and(|other| !is_supported(&drydock_services::ALL, &other.type_name))
    };
    let names_placeholder = |property: &str| {
        let mut found = false;
        let value: &Value = &root["Resources"][&resource.id]["Properties"][property];
        copy::each(value, &mut |part| found |= copy::references(part).iter().any(is_placeholder));
        found
    };
    if let Some((_, parent)) = ROUTES.iter().find(|(type_name, _)| *type_name == refusal.type_name)
        && guards_others(resource, instance)
    {
        return names_placeholder(parent) || copy.is_invented(&text(&resource.properties[parent]));
    }
    // A provider of the stack has run, so its failure is the team's.
    if is_custom(resource) && survey::is_own(&text(&resource.properties["ServiceToken"])) {
        return names_placeholder("ServiceToken");
    }
    is_found(&EXCUSES)
        || placeholder::is_placeholder(&refusal.reason)
        || copy.is_invented(&resource.properties.to_string())
        || resource.references.iter().any(is_placeholder)
}

/// Whether a route turns requests away that another route, or a listener's default action, would let in.
fn guards_others(route: &Resource, instance: &Instance) -> bool {
    let is_open = |route: &Resource| {
        let properties = &route.properties;
        let forwards = |action: &Value| action["Type"] == "forward" || action["Type"] == "redirect";
        matches!(properties["AuthorizationType"].as_str(), None | Some("NONE"))
            && text(&properties["ApiKeyRequired"]) != "true"
            && items(&properties["Actions"]).iter().all(forwards)
    };
    let has_open_sibling = instance.resources.iter().any(|other| other.type_name == route.type_name && is_open(other));
    !is_open(route) && (has_open_sibling || route.properties.get("ListenerArn").is_some())
}

#[cfg(test)]
mod tests {
    use drydock_kit::Scope;

    use super::super::copy::ROOT;
    use super::super::survey::Known;
    use super::super::survey::tests::surveyed;
    use super::*;

    #[test]
    fn only_gaps_inventions_and_placeholders_excuse_a_refusal() {
        let template = "
Resources:
  Mail: {Type: Omitted::SES::EmailIdentity}
  Plain: {Type: AWS::SQS::Queue}
  Keyed: {Type: AWS::SQS::Queue, Properties: {KmsMasterKeyId: an-invented-key-id}}
  Follower: {Type: AWS::SQS::Queue, Properties: {QueueName: !Ref Mail}}
  Rule: {Type: AWS::ApiGatewayV2::Route, Properties: {ApiId: !Ref Plain, AuthorizationType: JWT}}
  Open: {Type: AWS::ApiGatewayV2::Route, Properties: {ApiId: !Ref Plain, Target: !Ref Mail}}
  Orphan: {Type: AWS::ApiGatewayV2::Route, Properties: {ApiId: !Ref Mail, AuthorizationType: JWT}}
  Hook: {Type: Custom::Hook, Properties: {ServiceToken: !GetAtt Plain.Arn}}";
        let (roots, survey) = surveyed(&[(ROOT, template)], &Known::default());
        let scope = Scope { region: "us-east-1".into(), account: "000000000000".into() };
        let copy =
            Supplied { roots, scope, survey, invented: ["an-invented-key-id".into()].into(), guessed: [].into() };
        let cases = [
            ("Plain", "", false),
            ("Plain", "unsupported-resource", true),
            ("Keyed", "", true),
            ("Keyed", INVALID, false),
            ("Follower", "", true),
            ("Rule", "unsupported-resource", false),
            ("Open", "", true),
            ("Orphan", "", true),
            ("Hook", "unsupported-resource", false),
        ];
        for (id, name, expected) in cases {
            let (instance, resource) = copy.survey.resources().find(|(_, resource)| resource.id == id).unwrap();
            let refusal = Refusal {
                path: Vec::new(),
                id: id.into(),
                type_name: resource.type_name.clone(),
                reason: "No.".into(),
            };
            let named = FindingResource { logical_id: id.into(), ..FindingResource::default() };
            let finding = Finding { name: name.into(), resource: Some(named), ..Finding::default() };
            assert_eq!(is_excused(&refusal, &[finding], Some((instance, resource)), &copy), expected, "{id} {name}");
        }
    }
}
