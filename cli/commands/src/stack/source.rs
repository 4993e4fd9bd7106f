//! Turns the command line into the stacks that it asks for.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use clap::Args;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::load::template::syntax_error;
use drydock_cloudformation::{Includes, TEMPLATE_BYTES_MAX, Template, Unsupported};
use drydock_kit::resources::text;
use drydock_model::text_file;
use serde_json::{Value, json};

use super::assembly::{self, FileAsset, Image};

/// A stack and its nested stacks can have this many local templates.
const FILES_MAX: usize = 200;

/// A template, or a cloud assembly.
#[derive(Debug, Args)]
pub struct Source {
    /// The stack's name. With --cdk, the stack to deploy with its dependencies, in place of all stacks.
    #[arg(required_unless_present = "cdk")]
    stack: Option<String>,
    /// The template, in JSON or YAML. Nested templates, code and definitions may be relative paths.
    #[arg(short, long, required_unless_present = "cdk", conflicts_with = "cdk")]
    file: Option<PathBuf>,
    /// The folder that `cdk synth` has written. Its files are uploaded, and its images are built with Docker and pushed.
    #[arg(long, value_name = "FOLDER")]
    cdk: Option<PathBuf>,
    /// Deploys placeholders for the resources whose types Drydock doesn't support, instead of refusing the template.
    #[arg(long)]
    skip_unsupported: bool,
    #[command(flatten)]
    inputs: StackInputs,
}

/// The parameters and tags of stacks.
#[derive(Debug, Args)]
pub(crate) struct StackInputs {
    /// A parameter's value. Can be repeated.
    #[arg(short, long = "parameter", value_name = "NAME=VALUE", value_parser = pair)]
    parameters: Vec<(String, String)>,
    /// A tag of the stack and its resources. Can be repeated.
    #[arg(long = "tag", value_name = "KEY=VALUE", value_parser = pair)]
    tags: Vec<(String, String)>,
}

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
    pub(super) images: Vec<Image>,
    /// For the commands that build and push the images.
    pub docker_variables: Vec<(&'static str, OsString)>,
    pub(super) file_assets: Vec<FileAsset>,
}

fn pair(given: &str) -> Result<(String, String), String> {
    given
        .split_once('=')
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .ok_or_else(|| "it must contain `=`".to_owned())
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
pub(super) fn validate(context: &Context, path: &Path, skips_unsupported: bool) -> Result<(), Failure> {
    let wanted = Wanted::new(context.clone(), String::new(), path)?;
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
    /// The stack of the template in a file.
    pub fn new(context: Context, name: String, path: &Path) -> Result<Self, Failure> {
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
            images: Vec::new(),
            docker_variables: Vec::new(),
            file_assets: Vec::new(),
        };
        wanted.add_nested(path, &root)?;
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

    /// Adds the local templates of nested stacks.
    fn add_nested(&mut self, path: &Path, root: &Value) -> Result<(), Failure> {
        for url in nested_paths(root) {
            let nested = path.with_file_name("").join(&url);
            let body = read_template(&nested)?;
            self.paths.insert(url.clone(), nested.display().to_string());
            match self.files.insert(url.clone(), body.clone()) {
                Some(other) if other != body => {
                    return Err(wrong(path, format!("{url} names two different templates")));
                }
                Some(_) => {}
                None if self.files.len() > FILES_MAX => {
                    return Err(wrong(path, format!("there are more than {FILES_MAX} nested templates")));
                }
                None => self.add_nested(&nested, &parse(&nested, &body)?)?,
            }
        }
        Ok(())
    }
}

/// The relative paths of a template's nested templates.
fn nested_paths(root: &Value) -> impl Iterator<Item = String> {
    let resources = root["Resources"].as_object().into_iter().flat_map(|all| all.values());
    let urls = resources.filter_map(|resource| match resource["Type"].as_str()? {
        "AWS::CloudFormation::Stack" => resource["Properties"].get("TemplateURL"),
        "AWS::Serverless::Application" => resource["Properties"].get("Location"),
        _ => None,
    });
    urls.filter(|url| url.is_string()).map(text).filter(|url| !url.contains("://"))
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
            && let Ok(template) = Template::parse(&body)
        {
            inputs.extend(template.artifacts().iter().map(|artifact| folder.join(&artifact.path)));
            templates.extend(nested_paths(&template.root).map(|nested| folder.join(nested)));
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

impl Source {
    /// The stacks in the order of their deployment.
    pub(super) async fn read(self, context: &Context) -> Result<Vec<Wanted>, Failure> {
        let mut all = match (&self.cdk, self.file) {
            (Some(folder), _) => assembly::read(context, folder, self.stack.as_deref()).await?,
            (None, file) => {
                vec![Wanted::new(context.clone(), self.stack.unwrap_or_default(), &file.unwrap_or_default())?]
            }
        };
        self.inputs.give_to(&mut all)?;
        all.iter_mut().for_each(|wanted| wanted.skips_unsupported = self.skip_unsupported);
        prepare(context, &mut all)?;
        Ok(all)
    }
}

impl StackInputs {
    pub(crate) fn is_empty(&self) -> bool {
        self.parameters.is_empty() && self.tags.is_empty()
    }

    /// Gives each stack the tags, and the parameters that it declares.
    pub(crate) fn give_to(&self, all: &mut [Wanted]) -> Result<(), Failure> {
        if let Some((name, _)) =
            self.parameters.iter().find(|(name, _)| !all.iter().any(|wanted| wanted.declared.contains(name)))
        {
            return Err(Failure::Usage(format!("the template has no parameter {name}")));
        }
        for wanted in all {
            wanted
                .parameters
                .extend(self.parameters.iter().filter(|(name, _)| wanted.declared.contains(name)).cloned());
            wanted.tags.extend(self.tags.iter().cloned());
        }
        Ok(())
    }
}
