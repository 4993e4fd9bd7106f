//! Puts the template's own names in the place of generated ids and placeholders, which exist nowhere outside the check.

use std::collections::BTreeMap;

use drydock_cloudformation::placeholder;
use drydock_explain::mask::MASKED;
use drydock_proto::control::DeclaredResource;

use super::Deployment;
use super::doubts::ID_BYTES_MIN;
use super::fitting::UNKNOWN_PORT;
use crate::Finding;

/// Longer texts aren't looked up.
const ID_BYTES_MAX: usize = 400;
/// The name of an import can contain a parameter's placeholder. Deeper ones stay as they are.
const NESTING_MAX: usize = 3;

struct Name<'a> {
    logical_id: &'a str,
    /// What follows the name in a reference to the id, such as `.Arn`.
    attribute: &'static str,
}

/// The names of a deployment's resources.
pub struct Names<'a> {
    /// `None` in a cluster, whose placeholders are the real names of resources.
    deployment: Option<&'a Deployment>,
    by_id: BTreeMap<String, Name<'a>>,
}

fn is_in_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '-'
}

/// Whether the text has the form of EC2's ids, such as `sg-0123456789abcdef0`.
fn is_generated_id(text: &str) -> bool {
    let is_digits =
        |digits: &str| matches!(digits.len(), 8 | 17) && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    text.split_once('-').is_some_and(|(_, digits)| is_digits(digits))
}

impl<'a> Names<'a> {
    /// Indexes the resources.
    #[must_use]
    pub fn of(deployment: &'a Deployment) -> Self {
        let mut by_id = BTreeMap::new();
        for resource in deployment.stacks.iter().flat_map(|stack| stack.resources.values()) {
            let ids = resource.ids().into_iter().chain([resource.name.clone()]);
            // An id that the properties have was chosen by the user, or belongs to another resource.
            for id in ids.filter(|id| id.len() >= ID_BYTES_MIN && !resource.properties.contains(id)) {
                let is_attribute = id.starts_with("arn:") && id != resource.physical_id;
                // This attribute of a log group ends with `:*`, so only the name inside the ARN is replaced.
                if is_attribute && resource.r#type == "AWS::Logs::LogGroup" {
                    continue;
                }
                let attribute = if is_attribute { ".Arn" } else { "" };
                by_id.insert(id, Name { logical_id: &resource.logical_id, attribute });
            }
        }
        Self { deployment: Some(deployment), by_id }
    }

    /// Indexes the resources that a cluster's projects declare.
    pub(crate) fn declared(declarations: impl Iterator<Item = &'a DeclaredResource>) -> Self {
        let mut by_id = BTreeMap::<String, Name<'a>>::new();
        for DeclaredResource { ids, address, .. } in declarations.filter(|one| !one.address.is_empty()) {
            // No logical id has a dot. A declaration doesn't say whether a template's `Ref` gives the ARN, so those ARNs stay.
            let is_terraform = address.contains('.');
            for id in ids.iter().map(|id| id.trim_end_matches(":*")) {
                let attribute = match (id.starts_with("arn:"), is_terraform) {
                    (true, true) => ".arn",
                    (false, true) if is_generated_id(id) => ".id",
                    (false, false) if is_generated_id(id) => "",
                    _ => continue,
                };
                // A policy can have the id of its owner, whose type has the shorter name.
                if by_id.get(id).is_none_or(|known| known.logical_id.len() > address.len()) {
                    by_id.insert(id.to_owned(), Name { logical_id: address, attribute });
                }
            }
        }
        Self { deployment: None, by_id }
    }

    pub(crate) fn rewrite_sentences(&self, finding: &mut Finding) {
        for text in
            [&mut finding.cause, &mut finding.symptom, &mut finding.fix].into_iter().chain(&mut finding.evidence)
        {
            *text = self.readable(text);
        }
    }

    /// A sentence with logical ids. Unknown values, and ids inside quotes or a longer word, are written as for `Fn::Sub`.
    #[must_use]
    pub fn readable(&self, sentence: &str) -> String {
        let mut readable =
            self.deployment.map_or_else(|| sentence.to_owned(), |deployment| deployment.mask.hide(sentence));
        for _ in 0..NESTING_MAX {
            readable = readable.split_inclusive(' ').map(|word| self.word(word)).collect();
            if self.deployment.is_none() || !placeholder::is_placeholder(&readable) {
                break;
            }
        }
        let saved = self.deployment.and_then(|deployment| deployment.saved.as_ref());
        saved.map(|saved| saved.progress.original(&readable)).unwrap_or(readable)
    }

    pub(super) fn rewrite(&self, finding: &mut Finding) {
        let names = finding.resource.iter_mut().chain(&mut finding.affected).map(|resource| &mut resource.name);
        names.for_each(|name| *name = self.readable(name));
        self.rewrite_sentences(finding);
        if finding.fix.contains('"') && finding.fix.contains("${") {
            finding.fix.push_str(" A text with ${…} needs Fn::Sub.");
        }
        for resource in finding.resource.iter_mut().filter(|resource| resource.name.contains(MASKED)) {
            resource.id = self.readable(&resource.id);
        }
        let resources = finding.resource.iter_mut().chain(&mut finding.affected);
        for resource in
            resources.filter(|resource| resource.name.is_empty() && placeholder::is_placeholder(&resource.id))
        {
            resource.name = self.readable(&resource.id);
        }
    }

    fn word(&self, mut rest: &str) -> String {
        let mut word = String::new();
        while let Some(start) = rest.find(is_in_name) {
            word.push_str(&rest[..start]);
            rest = &rest[start..];
            let ends = rest.match_indices(|letter| !is_in_name(letter)).map(|(end, _)| end).chain([rest.len()]);
            let known = ends
                .take_while(|end| *end <= ID_BYTES_MAX)
                .filter_map(|end| Some((end, self.by_id.get(&rest[..end])?)));
            let end = if let Some((end, name)) = known.last() {
                let is_part =
                    word.ends_with([':', '/', '"']) || rest[end..].trim_end_matches([' ', ':']).starts_with([':', '/']);
                if !is_part && rest[..end].contains("://") {
                    word += "URL of ";
                }
                let attribute = name.attribute;
                word +=
                    &if is_part { format!("${{{}{attribute}}}", name.logical_id) } else { name.logical_id.to_owned() };
                end
            } else {
                let end = rest.find(|letter| !is_in_name(letter)).unwrap_or(rest.len());
                word += &self.without_placeholders(&rest[..end]);
                end
            };
            rest = &rest[end..];
        }
        word + rest
    }

    fn without_placeholders(&self, mut rest: &str) -> String {
        let Some(deployment) = self.deployment else { return rest.to_owned() };
        if rest.parse() == Ok(UNKNOWN_PORT) {
            return "(unknown)".to_owned();
        }
        let mut text = String::new();
        while let Some((before, after)) = placeholder::digits(rest).and_then(|digits| rest.split_once(digits)) {
            let name = deployment.unknowns.name_of(rest).unwrap_or_else(|| "unknown".to_owned());
            // Without its letter, the placeholder is an id, and the prefix is part of the unknown value.
            text.extend([before.strip_suffix('x').unwrap_or_default(), "${", &name, "}"]);
            rest = after;
        }
        text + rest
    }
}
