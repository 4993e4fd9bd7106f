//! Masks the fields of findings before they are rendered, so that no format's escapes and limits matter, and its syntax stays whole.

use drydock_proto::control::{CheckResponse, Finding, FindingResource};

use super::Mask;
use crate::findings::{cluster_of, printable};

impl Mask {
    fn hide_in(&self, text: &mut String) {
        *text = printable(&self.hide(text));
    }

    /// Masks what a finding says, and the names by which it calls its resources. The ids stay, because findings are selected by them.
    pub fn hide_in_words(&self, finding: &mut Finding) {
        let sentences = [&mut finding.cause, &mut finding.symptom, &mut finding.fix];
        sentences.into_iter().chain(&mut finding.evidence).for_each(|text| self.hide_in(text));
        for resource in outside_clusters(finding) {
            // A resource without a name is called by its id.
            if resource.name.is_empty() && printable(&self.hide(&resource.id)) != resource.id {
                resource.name.clone_from(&resource.id);
            }
            self.hide_in(&mut resource.name);
        }
    }

    /// Masks a finding that leaves its cluster.
    pub fn hide_in_finding(&self, finding: &mut Finding) {
        self.hide_in_words(finding);
        outside_clusters(finding).for_each(|resource| self.hide_in(&mut resource.id));
        finding.links.iter_mut().flat_map(|link| [&mut link.source, &mut link.target]).for_each(|id| self.hide_in(id));
    }

    /// Masks all of a report. No field keeps a character that isn't [`printable`].
    pub fn hide_in_report(&self, report: &mut CheckResponse) {
        for finding in &mut report.findings {
            self.hide_in_finding(finding);
            finding.resource.iter_mut().chain(&mut finding.affected).for_each(|one| self.hide_in_resource(one));
        }
        report.dismissals.iter_mut().for_each(|dismissal| self.hide_in(&mut dismissal.resource));
        if let Some(coverage) = &mut report.coverage {
            coverage.assumptions.iter_mut().for_each(|sentence| self.hide_in(sentence));
            for entry in &mut coverage.services {
                entry.service.iter_mut().for_each(|service| self.hide_in_resource(service));
                entry.missing_facts.iter_mut().for_each(|fact| self.hide_in(&mut fact.name));
            }
        }
        if let Some(comparison) = &mut report.comparison {
            comparison.base = printable(&comparison.base);
            for change in &mut comparison.changes {
                change.resource.iter_mut().for_each(|resource| self.hide_in_resource(resource));
                change.properties.iter_mut().for_each(|name| *name = printable(name));
            }
        }
    }

    /// The type and the place are written in the stack's files, so they are no secret, and readers need them.
    fn hide_in_resource(&self, resource: &mut FindingResource) {
        let FindingResource { resource_type, id, name, region, stack, logical_id, file, line: _, field } = resource;
        [id, name, region, stack].into_iter().for_each(|text| self.hide_in(text));
        [resource_type, logical_id, file, field].into_iter().for_each(|text| *text = printable(text));
    }
}

/// Commands find the clusters, services and tasks of a finding by their names, which every list shows anyway.
fn outside_clusters(finding: &mut Finding) -> impl Iterator<Item = &mut FindingResource> {
    finding.resource.iter_mut().chain(&mut finding.affected).filter(|resource| cluster_of(resource).is_none())
}
