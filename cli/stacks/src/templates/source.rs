//! Reads a template with the local templates that it nests or includes.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::load::template::syntax_error;
use drydock_client::output::secrets;
use drydock_cloudformation::{Includes, TEMPLATE_BYTES_MAX, Template, Unsupported, is_hidden, to_json};
use drydock_kit::resources::{entries, text};
use drydock_model::text_file;
use drydock_proto::control::{DeclaredResource, StatusRequest};
use serde_json::{Value, json};

use super::assembly::{FileAsset, Image};
use super::{assets, layout, uploaded};

/// A stack and its nested stacks can have this many local templates.
const FILES_MAX: usize = 200;

/// One stack, as the user wants it.
#[derive(Debug)]
pub struct Wanted {
    /// For the stack's region.
    pub context: Context,
    /// The stack's name.
    pub name: String,
    /// The account that a cloud assembly names.
    pub account: Option<String>,
    /// The template's path.
    pub file: String,
    /// The template's text.
    pub body: String,
    /// The names of the template's parameters.
    pub declared: Vec<String>,
    /// The values for the template's parameters.
    pub parameters: BTreeMap<String, String>,
    pub(super) tags: BTreeMap<String, String>,
    /// Whether resources of unsupported types become placeholders.
    pub skips_unsupported: bool,
    /// Whether a parameter that is left out keeps the value that it has in the stack.
    pub keeps_parameters: bool,
    /// The templates of nested stacks, by their URLs or the ends of their URLs.
    pub files: BTreeMap<String, String>,
    /// The paths of those templates, by the same keys.
    pub(super) paths: BTreeMap<String, String>,
    /// The keys of those templates that were only matched to a URL in S3, each with the expression of that URL.
    matches: BTreeMap<String, Value>,
    /// The file and the line that each resource was converted from, by its logical id.
    pub places: BTreeMap<String, (PathBuf, u32)>,
    /// The logical id of a task role that a conversion has invented.
    pub invented_role: Option<String>,
    pub(super) images: Vec<Image>,
    /// For the commands that build and push the images.
    pub docker_variables: Vec<(&'static str, OsString)>,
    pub(super) file_assets: Vec<FileAsset>,
}

/// An error in one of the user's files.
pub fn wrong(path: &Path, why: impl std::fmt::Display) -> Failure {
    Failure::Usage(format!("{}: {why}", path.display()))
}

/// A file's text. A file that is far too large is cut, and then refused by its parser.
pub fn read(path: &Path) -> Result<String, Failure> {
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path).map_err(|error| wrong(path, error))?;
    file.take(16 * TEMPLATE_BYTES_MAX as u64).read_to_end(&mut bytes).map_err(|error| wrong(path, error))?;
    text_file::decode(&bytes).map(Into::into).map_err(|error| wrong(path, error))
}

/// A template's text, with the local snippets of `AWS::Include`. The cluster reads those in S3.
fn read_template(path: &Path) -> Result<String, Failure> {
    let mut body = read(path)?;
    let Some(mut includes) = Includes::literal(&body) else { return Ok(body) };
    for location in includes.locations().iter().filter(|location| !location.contains("://")) {
        let snippet = read(&path.with_file_name("").join(location))?;
        body = includes.insert(location, &snippet).map_err(|error| wrong(path, error.message))?;
    }
    Ok(body)
}

fn parse(path: &Path, body: &str) -> Result<Value, Failure> {
    Template::parse_without_macros(body).map(|template| template.root).map_err(|error| {
        syntax_error(&path.display().to_string(), body).map_or_else(|| wrong(path, error.message), Failure::Usage)
    })
}

/// Checks a template and the local templates of its nested stacks.
pub fn validate(context: &Context, path: &Path, skips_unsupported: bool) -> Result<(), Failure> {
    let wanted = Wanted::read(context.clone(), String::new(), path, false)?;
    for (file, body) in wanted.templates() {
        let path = Path::new(file);
        let template = Template::parse(body).and_then(Template::preview).map_err(|error| wrong(path, error.message))?;
        let misfits = template.validate().map_err(|error| wrong(path, error.message))?;
        template.form_warnings().iter().for_each(|warning| context.screen.note(&format!("note: {file}: {warning}")));
        for warning in template.resource_warnings() {
            context.screen.note(&format!("warning: {file}: {warning}"));
        }
        if !misfits.is_empty() {
            return Err(wrong(path, misfits.join("\n")));
        }
    }
    let template =
        Template::parse(&wanted.body).and_then(Template::preview).map_err(|error| wrong(path, error.message))?;
    let unsupported =
        Unsupported::with_defaults(&template, &drydock_services::ALL, &|url| wanted.files.get(url).cloned());
    unsupported.check(&template, skips_unsupported).map_err(|error| wrong(path, error.message))?;
    for resources in unsupported.list() {
        context.screen.note(&format!("note: {}: a deployment has only placeholders for {resources}.", wanted.file));
    }
    context.screen.answer_line(&json!({ "file": path, "valid": true }), || format!("{} is valid", path.display()))
}

impl Wanted {
    /// The stack of the template in a file. Nested templates with URLs in S3 are matched to the files near it.
    pub fn new(context: Context, name: String, path: &Path) -> Result<Self, Failure> {
        Self::read(context, name, path, true)
    }

    pub(super) fn read(context: Context, name: String, path: &Path, matches_urls: bool) -> Result<Self, Failure> {
        let body = read_template(path)?;
        let root = parse(path, &body)?;
        let declared = root["Parameters"].as_object().into_iter().flat_map(|all| all.keys().cloned()).collect();
        let (parameters, tags, files, paths) = Default::default();
        let file = path.display().to_string();
        let mut wanted = Self {
            context,
            name,
            account: None,
            file,
            body,
            declared,
            parameters,
            tags,
            skips_unsupported: false,
            keeps_parameters: true,
            files,
            paths,
            matches: BTreeMap::new(),
            places: BTreeMap::new(),
            invented_role: None,
            images: Vec::new(),
            docker_variables: Vec::new(),
            file_assets: Vec::new(),
        };
        wanted.body = wanted.add_nested(path, wanted.body.clone(), matches_urls)?;
        Ok(wanted)
    }

    /// The path and the text of the stack's own template and of each nested one.
    fn templates(&self) -> impl Iterator<Item = (&String, &String)> {
        [(&self.file, &self.body)].into_iter().chain(self.paths.values().zip(self.files.values()))
    }

    /// Leaves the image assets unbuilt.
    pub fn skip_images(&mut self) {
        self.images.clear();
    }

    /// The path of the template that has this text.
    pub(crate) fn file_with(&self, text: &str) -> &str {
        self.templates().find(|(_, body)| *body == text).map_or(&self.file, |(file, _)| file)
    }

    /// The path of the nested template with this key.
    #[must_use]
    pub fn path_of(&self, key: &str) -> &str {
        self.paths.get(key).unwrap_or(&self.file)
    }

    /// The place in the user's file that a resource was converted from.
    pub(crate) fn converted_from(&self, logical_id: &str) -> Option<DeclaredResource> {
        let (file, line) = self.places.get(logical_id)?;
        let prefix = format!("{logical_id}/");
        let fields = self
            .places
            .iter()
            .filter_map(|(path, (_, line))| Some((path.strip_prefix(&prefix)?.to_lowercase(), *line)));
        let (file, line) = (file.display().to_string(), *line);
        Some(DeclaredResource { file, line, field_lines: fields.collect(), ..DeclaredResource::default() })
    }

    /// Whether a deployment uploads this object.
    #[must_use]
    pub fn uploads(&self, bucket: &str, key: &str) -> bool {
        self.file_assets.iter().any(|asset| asset.bucket == bucket && asset.key == key)
    }

    /// Adds the local templates of nested stacks, and returns the text that names them by their keys.
    fn add_nested(&mut self, path: &Path, body: String, matches_urls: bool) -> Result<String, Failure> {
        let root = parse(path, &body)?;
        let mut renamed: Option<Value> = None;
        for Nested { id, property, url, file, is_match } in nested_templates(path, &root, matches_urls) {
            let shown = file.display().to_string();
            let mut key = text(url);
            if !url.is_string() {
                // The cluster finds a template by the last part of its URL too.
                key = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
            }
            let nested = read_template(&file)?;
            if self.paths.get(&key).is_some_and(|other| read_template(Path::new(other)).ok().as_ref() != Some(&nested))
            {
                if !is_match {
                    return Err(wrong(path, format!("{key} names two different templates")));
                }
                key = format!("https://s3.amazonaws.com/local/{shown}");
                let whole = renamed.get_or_insert_with(|| to_json(&body).unwrap_or_default());
                whole["Resources"][id]["Properties"][property] = key.as_str().into();
            }
            if self.paths.insert(key.clone(), shown).is_some() {
                continue;
            }
            if self.paths.len() > FILES_MAX {
                return Err(wrong(path, format!("there are more than {FILES_MAX} nested templates")));
            }
            self.matches.extend(is_match.then(|| (key.clone(), url.clone())));
            let nested = self.add_nested(&file, nested, matches_urls)?;
            self.files.insert(key, nested);
        }
        Ok(match renamed {
            Some(whole) => layout::rewritten(&body, &whole),
            None => body,
        })
    }

    /// Gives up the files that were matched to URLs if the cluster's S3 has one of the templates. With `needs_proof`, a URL that can't
    /// be evaluated yet has the same effect.
    pub async fn prefer_uploaded(&mut self, needs_proof: bool) -> Result<(), Failure> {
        if self.matches.is_empty() {
            return Ok(());
        }
        let known = self.plain_values().await?;
        for url in self.matches.values().map(|url| uploaded::sketch(url, &known)) {
            let may_be_uploaded = match uploaded::object(&url) {
                Some((bucket, key)) => assets::exists(&self.context.client, bucket, key).await?,
                None => needs_proof,
            };
            if may_be_uploaded {
                let plain = Self::read(self.context.clone(), String::new(), Path::new(&self.file), false)?;
                (self.body, self.files, self.paths, self.matches) =
                    (plain.body, plain.files, plain.paths, plain.matches);
                return Ok(());
            }
        }
        self.note_matched_files();
        Ok(())
    }

    /// The nested templates that were only matched to URLs, relative to the stack's own template.
    #[must_use]
    pub fn matched_files(&self) -> Vec<String> {
        let folder = Path::new(&self.file).with_file_name("");
        let paths = self.matches.keys().map(|key| Path::new(self.path_of(key)));
        paths.map(|path| path.strip_prefix(&folder).unwrap_or(path).display().to_string()).collect()
    }

    pub(crate) fn note_matched_files(&self) {
        if !self.matches.is_empty() {
            let files = self.matched_files().join(", ");
            self.context.screen.note(&format!("note: these files stand for nested templates in S3: {files}."));
        }
    }

    /// The values of the pseudo parameters, and of the stack's parameters that are plain texts.
    pub async fn plain_values(&self) -> Result<BTreeMap<String, String>, Failure> {
        let client = &self.context.client;
        let status = client.ask(Kind::Read, StatusRequest {}).await?;
        let pseudo = [
            ("AWS::AccountId", status.account_id.as_str()),
            ("AWS::Region", client.region().unwrap_or(&status.region)),
            ("AWS::StackName", &self.name),
            ("AWS::URLSuffix", "amazonaws.com"),
        ];
        let root = to_json(&self.body).unwrap_or_default();
        let plain = entries(&root["Parameters"]).filter(|(_, declaration)| declaration["Type"] == "String");
        let given = plain.filter_map(|(name, declaration)| {
            Some((name.clone(), self.parameters.get(name).cloned().or_else(|| declaration.get("Default").map(text))?))
        });
        Ok(given.chain(pseudo.map(|(name, value)| (name.to_owned(), value.to_owned()))).collect())
    }

    /// Has the values of its NoEcho parameters masked in all messages.
    pub fn learn_secrets(&self) {
        let root = to_json(&self.body).unwrap_or_default();
        for (name, declaration) in entries(&root["Parameters"]).filter(|(_, declaration)| is_hidden(declaration)) {
            secrets::learn(self.parameters.get(name).cloned().or_else(|| declaration.get("Default").map(text)));
        }
    }
}

/// A nested stack whose template is a local file.
struct Nested<'a> {
    id: &'a str,
    property: &'static str,
    url: &'a Value,
    file: PathBuf,
    /// The file only resembles the URL.
    is_match: bool,
}

/// Whether a file may be the template that `parent` nests by a URL. A vendor's template often has the name of an unrelated file, and a
/// wrong guess must not fail a stack that works.
fn can_stand_in(file: &Path, parent: &Path, passed: &Value) -> bool {
    let Ok(root) = read_template(file).and_then(|body| parse(file, &body)) else { return false };
    let parent = parent.canonicalize().ok();
    let is_usable = |nested: &Nested<'_>| nested.file.is_file() && nested.file.canonicalize().ok() != parent;
    entries(passed).all(|(name, _)| root["Parameters"].get(name).is_some())
        && nested_templates(file, &root, false).iter().all(is_usable)
}

fn nested_templates<'a>(path: &Path, root: &'a Value, matches_urls: bool) -> Vec<Nested<'a>> {
    let nested = |(id, resource): (&'a String, &'a Value)| {
        let property = match resource["Type"].as_str()? {
            "AWS::CloudFormation::Stack" => "TemplateURL",
            "AWS::Serverless::Application" => "Location",
            _ => return None,
        };
        let url = resource["Properties"].get(property)?;
        let passed = &resource["Properties"]["Parameters"];
        let relative = url.as_str().filter(|url| !url.contains("://") && !url.contains("{{resolve:"));
        let file = match relative {
            Some(relative) => path.with_file_name("").join(relative),
            None if matches_urls => uploaded::local_file(path, &uploaded::sketch(url, &BTreeMap::new()), |file| {
                can_stand_in(file, path, passed)
            })?,
            None => return None,
        };
        Some(Nested { id, property, url, file, is_match: relative.is_none() })
    };
    entries(&root["Resources"]).filter_map(nested).collect()
}

/// The files and folders that a template is deployed from, as far as its files can be read.
pub fn local_inputs(template: &Path) -> Vec<PathBuf> {
    let mut inputs = Vec::new();
    let mut templates = vec![template.to_owned()];
    for _ in 0..=FILES_MAX {
        let Some(path) = templates.pop() else { break };
        let folder = path.with_file_name("");
        if let Ok(body) = read(&path)
            && let Some(includes) = Includes::literal(&body)
        {
            inputs.extend(includes.locations().iter().map(|location| folder.join(location)));
        }
        if let Ok(body) = read_template(&path)
            && let Ok(template) = Template::parse_without_macros(&body)
        {
            inputs.extend(template.artifacts().iter().map(|artifact| folder.join(&artifact.path)));
            templates.extend(nested_templates(&path, &template.root, true).into_iter().map(|nested| nested.file));
        }
        inputs.push(path);
    }
    inputs
}

/// Prints the warnings about the templates' form, and turns their local code into assets.
pub fn prepare(context: &Context, stacks: &mut [Wanted]) -> Result<(), Failure> {
    for (file, body) in stacks.iter().flat_map(Wanted::templates) {
        let template = Template::parse(body).map_err(|error| wrong(Path::new(file), error.message))?;
        template.form_warnings().iter().for_each(|warning| context.screen.note(&format!("note: {file}: {warning}")));
    }
    stacks.iter_mut().try_for_each(super::packaging::package)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dynamic_reference_is_not_the_path_of_a_nested_template() {
        let nested =
            |url: &str| serde_json::json!({"Type": "AWS::CloudFormation::Stack", "Properties": {"TemplateURL": url}});
        let root = serde_json::json!({"Resources": {"A": nested("{{resolve:ssm:/url}}"), "B": nested("b.yaml")}});
        let found = nested_templates(Path::new("main.yaml"), &root, false);
        assert_eq!(Vec::from_iter(found.iter().map(|nested| nested.id)), ["B"]);
    }

    #[test]
    fn a_file_stands_for_a_url_only_if_it_fits() -> std::io::Result<()> {
        let folder = tempfile::tempdir()?;
        let [file, parent] = ["main.yaml", "parent.yaml"].map(|name| folder.path().join(name));
        std::fs::write(&parent, "")?;
        let nesting =
            |path: &str| format!("{{Type: 'AWS::CloudFormation::Stack', Properties: {{TemplateURL: {path}}}}}");
        let queue = "{Type: 'AWS::SQS::Queue'}".to_owned();
        for (resource, passed, expected) in [
            (&queue, "Key", true),
            (&queue, "Other", false),
            (&nesting("parent.yaml"), "Key", false),
            (&nesting("gone.yaml"), "Key", false),
        ] {
            std::fs::write(&file, format!("Parameters: {{Key: {{Type: String}}}}\nResources: {{A: {resource}}}\n"))?;
            assert_eq!(
                can_stand_in(&file, &parent, &serde_json::json!({ passed: "1" })),
                expected,
                "{resource} {passed}"
            );
        }
        Ok(())
    }
}
