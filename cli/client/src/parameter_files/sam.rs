//! Reads SAM's configuration, and the files that its `parameter_overrides` include, as the SAM CLI does.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use regex::Regex;

use super::{Parameters, SamEnvironment, document, read_lines, value_text};
use crate::load::Complaint;
use crate::load::tree::{Member, Node, Value};

/// The sections that apply to a deployment. The later one wins.
const COMMANDS: [&str; 2] = ["global", "deploy"];
/// Files that one configuration includes. More are refused, which also ends a cycle.
const INCLUDES_MAX: usize = 64;

/// SAM's two forms of an assignment. It takes the first form that a text has, and skips whatever lies between the assignments.
static ASSIGNMENTS: LazyLock<Vec<Regex>> = LazyLock::new(|| {
    let (key, value) = (r#"([[:alnum:]"']+)"#, r#"("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|(?:[^ "\\]|\\.)+)"#);
    let forms = [format!("ParameterKey={key},ParameterValue={value}"), format!("(?:^| ){key}={value}")];
    forms.iter().flat_map(|form| Regex::new(form)).collect()
});

fn members(node: &Node) -> &[Member] {
    if let Value::Object(members) = &node.value { members } else { &[] }
}

fn child<'a>(node: &'a Node, name: &str) -> Option<&'a Node> {
    members(node).iter().find(|member| member.name == name).map(|member| &member.node)
}

/// The environments that say something about a deployment. `is_wanted` chooses those whose parameters are read.
pub(super) fn environments(
    path: &Path,
    root: &Node,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<BTreeMap<String, SamEnvironment>, Complaint> {
    let mut all = BTreeMap::new();
    for Member { name, node, .. } in members(root) {
        let sections = COMMANDS.iter().filter_map(|command| child(child(node, command)?, "parameters"));
        let settings: BTreeMap<&str, &Node> = sections.flat_map(members).map(|one| (&*one.name, &one.node)).collect();
        let mut environment = SamEnvironment::default();
        for (key, setting) in &settings {
            if *key != "parameter_overrides" {
                environment.settings.extend(setting.value.scalar_text().map(|text| ((*key).to_owned(), text)));
            } else if is_wanted(name) {
                environment.parameters = overrides(path, setting)?;
            }
        }
        all.extend((!settings.is_empty()).then(|| (name.clone(), environment)));
    }
    Ok(all)
}

/// The value of `parameter_overrides` in this file.
pub(super) fn overrides(path: &Path, node: &Node) -> Result<Parameters, Complaint> {
    let folder = path.with_file_name(".");
    let mut reader = Reader { parameters: Parameters::new(), home: folder.clone(), includes: 0 };
    reader.add(&folder, node)?;
    Ok(reader.parameters)
}

struct Reader {
    parameters: Parameters,
    /// The configuration's folder. A checked repository must not get other files of this machine into a report.
    home: PathBuf,
    includes: usize,
}

impl Reader {
    fn add(&mut self, folder: &Path, node: &Node) -> Result<(), Complaint> {
        let wrong = |message: String| Complaint::at(node.at, message);
        match &node.value {
            Value::Null => Ok(()),
            Value::Text(text) => match text.strip_prefix("file://") {
                Some(file) => self.include(&folder.join(file)).map_err(|cause| wrong(format!("{text}: {cause}"))),
                None => self.assign(text.trim()).map_err(wrong),
            },
            Value::List(items) => items.iter().try_for_each(|item| self.add(folder, item)),
            Value::Object(fields) => fields.iter().try_for_each(|Member { name, node, .. }| {
                if name == "$include" {
                    return self.add(folder, node);
                }
                // SAM spells a boolean as Python does.
                let value = match node.value {
                    Value::Bool(true) => "True".to_owned(),
                    Value::Bool(false) => "False".to_owned(),
                    _ => unquoted(&value_text(node)?),
                };
                self.parameters.insert(name.clone(), value);
                Ok(())
            }),
            _ => Err(wrong("expected Key=Value".to_owned())),
        }
    }

    fn assign(&mut self, text: &str) -> Result<(), String> {
        let Some(form) = ASSIGNMENTS.iter().find(|form| form.is_match(text)) else {
            return if text.is_empty() { Ok(()) } else { Err("expected Key=Value".to_owned()) };
        };
        for (_, [key, value]) in form.captures_iter(text).map(|found| found.extract()) {
            if value.contains('\n') && !value.starts_with(['"', '\'']) {
                return Err(format!("{key}: SAM takes the line's end for a part of the value: put a space before it"));
            }
            self.parameters.insert(unquoted(key), unquoted(value));
        }
        Ok(())
    }

    fn include(&mut self, file: &Path) -> Result<(), String> {
        self.includes += 1;
        if self.includes > INCLUDES_MAX {
            return Err(format!("more than {INCLUDES_MAX} files are included, or a file includes itself"));
        }
        let real = |path: &Path| path.canonicalize().map_err(|error| error.to_string());
        let (file, home) = (real(file)?, real(&self.home)?);
        let repository = home.ancestors().find(|folder| folder.join(".git").exists()).unwrap_or(&home);
        if !file.starts_with(repository) || !file.is_file() {
            return Err("this is no file of the repository".to_owned());
        }
        let (_, text) = read_lines(&file).map_err(|error| error.to_string())?;
        let added = document(&file, &text).and_then(|root| self.add(&file.with_file_name("."), &root));
        added.map_err(|complaint| match complaint.at {
            Some(at) if self.includes <= INCLUDES_MAX => format!("line {}: {complaint}", at.line),
            _ => complaint.message,
        })
    }
}

/// Any other backslash stays, as in `\d+`.
pub(super) fn unquoted(text: &str) -> String {
    let inner = ['"', '\''].into_iter().find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote));
    inner.unwrap_or(text).replace("\\ ", " ").replace("\\\"", "\"").replace("\\'", "'")
}
