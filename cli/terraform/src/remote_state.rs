//! Answers `terraform_remote_state` from the project's earlier roots.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use drydock_stand_ins::{Need, Shape};
use serde_json::{Map, Value};

use crate::configuration::Substitute;

type Outputs = BTreeMap<String, Value>;

fn words(text: &str) -> BTreeSet<String> {
    text.split(|character: char| !character.is_alphanumeric())
        .filter(|word| !word.is_empty())
        .map(str::to_lowercase)
        .collect()
}

impl Substitute {
    fn outputs_to_invent(&mut self) -> Option<&mut BTreeMap<String, Need>> {
        self.state_hints.as_ref()?;
        let Shape::Object(attributes) = &mut self.need.shape else { return None };
        if let Shape::Object(outputs) = &mut attributes.get_mut("outputs")?.shape { Some(outputs) } else { None }
    }

    /// Returns the outputs of a remote state that needn't be invented, and drops them from the need. They are the `user`'s values, and
    /// the outputs of the root that has most of those that are read. Returns `None` for any other block.
    pub fn take_known_outputs<'a>(
        &mut self,
        roots: impl IntoIterator<Item = (&'a Path, &'a Outputs)>,
        user: &BTreeMap<String, Value>,
    ) -> Option<Map<String, Value>> {
        let hints = words(&self.state_hints.as_ref()?.join(" "));
        let prefix = format!("{}.outputs", self.source);
        let missing = self.outputs_to_invent()?;
        let ranked = roots.into_iter().map(|(folder, outputs)| {
            let fit = |part: &Path| words(&part.to_string_lossy()).intersection(&hints).count();
            let found = missing.keys().filter(|name| outputs.contains_key(*name)).count();
            ((found, folder.file_name().map_or(0, |name| fit(name.as_ref())), fit(folder)), outputs)
        });
        let best = ranked.filter(|((found, ..), _)| *found > 0).max_by_key(|(rank, _)| *rank);
        let mut known: Map<String, Value> = best.into_iter().flat_map(|(_, outputs)| outputs.clone()).collect();
        known.extend(user.get(&prefix).and_then(Value::as_object).cloned().unwrap_or_default());
        for (source, value) in user {
            let Some(path) = source.strip_prefix(&prefix).and_then(|path| path.strip_prefix('.')) else { continue };
            match path.split_once('.') {
                None => drop(known.insert(path.to_owned(), value.clone())),
                Some((name, inner)) => {
                    let part = known
                        .get_mut(name)
                        .and_then(|output| inner.split('.').try_fold(output, |part, key| part.get_mut(key)));
                    part.into_iter().for_each(|part| part.clone_from(value));
                }
            }
        }
        missing.retain(|name, _| !known.contains_key(name));
        Some(known)
    }
}
