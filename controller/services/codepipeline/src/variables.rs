//! Replaces `#{namespace.name}` in an action's configuration.

use std::collections::BTreeMap;

use crate::declaration::Action;
use crate::proto::state::{PipelineAction, PipelineExecution};

/// Bytes of the values that one configuration takes from variables. An action with more fails.
const REPLACED_BYTES_MAX: usize = 100 * 1_024;

fn value_of<'a>(reference: &str, execution: &'a PipelineExecution, done: &[&'a PipelineAction]) -> Option<&'a String> {
    match reference.split_once('.')? {
        ("codepipeline", "PipelineExecutionId") => Some(&execution.id),
        ("variables", name) => execution.variables.get(name),
        (namespace, name) => done.iter().copied().find_map(|action| {
            action.variables.get(name).filter(|_| action.declared().namespace.as_deref() == Some(namespace))
        }),
    }
}

/// A value is never searched for further references.
pub(crate) fn resolve(
    action: &Action,
    execution: &PipelineExecution,
    done: &[&PipelineAction],
) -> Result<BTreeMap<String, String>, String> {
    let mut configuration = BTreeMap::new();
    let mut replaced_bytes = 0;
    for (setting, template) in &action.configuration {
        let mut resolved = String::new();
        let mut rest = template.as_str();
        while let Some((before, opened)) = rest.split_once("#{")
            && let Some((reference, after)) = opened.split_once('}')
        {
            let value = value_of(reference, execution, done);
            let value = value
                .ok_or_else(|| format!("The variable #{{{reference:.200}}} in {setting:.50} could not be resolved."))?;
            replaced_bytes += value.len();
            if replaced_bytes > REPLACED_BYTES_MAX {
                return Err(format!("The action's variables have more than {REPLACED_BYTES_MAX} bytes."));
            }
            resolved.extend([before, value.as_str()]);
            rest = after;
        }
        configuration.insert(setting.clone(), resolved + rest);
    }
    Ok(configuration)
}
