//! Gives the findings about a converted stack the lines of their fields in the user's own files.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::Deployment;
use crate::locate::locate_resources;
use crate::{Finding, Report};

/// Files and lines by the paths of properties, such as `Service/LoadBalancers/0`.
pub(super) type Places = BTreeMap<String, (PathBuf, u32)>;

impl Deployment {
    /// Notes where the properties of a stack were converted from.
    pub fn learn_places(&mut self, stack: &str, places: &Places) {
        // ECS's fields and CloudFormation's properties differ in their capitals.
        self.places
            .extend(places.iter().map(|(path, place)| (format!("{stack}/{path}").to_lowercase(), place.clone())));
    }

    /// The findings. One that names a field has the place of that field, or of its nearest ancestor that the file has.
    pub(super) fn placed(&self, mut report: Report) -> Vec<Finding> {
        let account = self.account();
        for (resource, field) in report.fields_mut().filter(|_| !self.places.is_empty()) {
            let mut declared = locate_resources(&account, vec![resource.clone()]).remove(0);
            let path = format!("{}/{}/{field}/", declared.stack, declared.logical_id).to_lowercase();
            let mut ends = path.rmatch_indices('/').take(field.split('/').count());
            if let Some((file, line)) = ends.find_map(|(end, _)| self.places.get(&path[..end])) {
                (declared.file, declared.line) = (file.display().to_string(), *line);
                *resource = declared;
            }
        }
        report.into_findings()
    }
}
