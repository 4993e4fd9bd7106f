//! Stands in for what a pipeline builds, uploads or registers before it deploys a stack: code, definitions, snippets, nested templates,
//! macros and the providers of custom resources.

use std::collections::BTreeSet;
use std::path::Path;

use crate::templates::source::{Wanted, wrong};
use crate::templates::{assets, uploaded};
use drydock_client::failure::Failure;
use drydock_cloudformation::{Template, to_json};
use drydock_kit::resources::{entries, items, text};
use serde_json::{Value, json};

use super::copy::{self, NESTED_STACK, ROOT, Roots};
use super::supply::Supplied;
use super::survey::{self, Resource};
use crate::{Site, files};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Content {
    Code,
    Api,
    StateMachine,
}

/// The types with an artifact, each with its property, and the same for SAM's type.
const ARTIFACTS: [(Content, [(&str, &str); 2]); 5] = [
    (Content::Code, [("AWS::Lambda::Function", "Code"), ("AWS::Serverless::Function", "CodeUri")]),
    (Content::Code, [("AWS::Lambda::LayerVersion", "Content"), ("AWS::Serverless::LayerVersion", "ContentUri")]),
    (Content::Api, [("AWS::ApiGateway::RestApi", "BodyS3Location"), ("AWS::Serverless::Api", "DefinitionUri")]),
    (Content::Api, [("AWS::ApiGatewayV2::Api", "BodyS3Location"), ("AWS::Serverless::HttpApi", "DefinitionUri")]),
    (
        Content::StateMachine,
        [
            ("AWS::StepFunctions::StateMachine", "DefinitionS3Location"),
            ("AWS::Serverless::StateMachine", "DefinitionUri"),
        ],
    ),
];

fn artifact_of(type_name: &str) -> Option<(Content, &'static str)> {
    ARTIFACTS.iter().find_map(|(content, types)| Some((*content, types.iter().find(|(name, _)| *name == type_name)?.1)))
}

/// An API can be deployed only if it has a method with an integration.
fn api_definition() -> Value {
    let integration =
        json!({ "type": "http_proxy", "httpMethod": "GET", "uri": "http://localhost", "payloadFormatVersion": "1.0" });
    let method = json!({ "responses": {}, "x-amazon-apigateway-integration": integration });
    json!({ "openapi": "3.0.1", "info": { "title": "stand-in", "version": "1" }, "paths": { "/stand-in": { "get": method } } })
}

/// Writes the stand-in, and returns its path.
fn stand_in(content: Content, site: &Site) -> Result<Value, Failure> {
    let (name, text) = match content {
        Content::Code => ("README", "This package stands in for code that the project doesn't have.".to_owned()),
        Content::Api => ("api.json", api_definition().to_string()),
        Content::StateMachine => {
            ("machine.json", json!({ "StartAt": "End", "States": { "End": { "Type": "Succeed" } } }).to_string())
        }
    };
    let path = site.state_folder.join("stand-ins").join(name);
    files::write(&path, &text)?;
    Ok(std::path::absolute(&path).map_err(files::cannot("find", &path))?.to_string_lossy().into())
}

fn say(site: &Site, sentence: &str, names: &BTreeSet<String>) {
    if !names.is_empty() {
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        site.context.screen.note(&format!("note: {sentence}: {}.", names.join(", ")));
    }
}

/// The templates without the macros and the local files that are missing.
pub(super) async fn complete_templates(wanted: &Wanted, site: &Site) -> Result<Roots, Failure> {
    let (mut roots, mut macros, mut missing) = (Roots::new(), BTreeSet::new(), BTreeSet::new());
    for (key, body) in wanted.files.iter().map(|(key, body)| (key.as_str(), body)).chain([(ROOT, &wanted.body)]) {
        let file = Path::new(wanted.path_of(key));
        let template = Template::parse_without_macros(body).map_err(|error| wrong(file, error.message))?;
        for warning in template.form_warnings() {
            site.context.screen.note(&format!("note: {}: {warning}", file.display()));
        }
        let mut root = template.root;
        if !template.macros.is_empty() {
            let whole = to_json(body).map_err(|why| wrong(file, why))?;
            if has_all_snippets(wanted, &whole).await? {
                root = whole;
            } else {
                macros.extend(template.macros);
                replace_api_snippets(&whole, &mut root);
                copy::fill_macros(&mut root);
            }
        }
        replace_local_files(&mut root, file, site, &mut missing)?;
        roots.insert(key.to_owned(), root);
    }
    say(
        site,
        "the stack is deployed without these transforms, because Drydock lacks their code or their files",
        &macros,
    );
    say(site, "empty stand-ins replace these files, which haven't been built", &missing);
    Ok(roots)
}

/// Whether all macros only include snippets that the cluster's S3 has.
async fn has_all_snippets(wanted: &Wanted, root: &Value) -> Result<bool, Failure> {
    let mut calls = Vec::new();
    copy::each(root, &mut |value| calls.extend(value.get("Fn::Transform")));
    calls.push(&root["Transform"]);
    let known = wanted.plain_values().await?;
    let listed =
        calls.into_iter().flat_map(|call| if call.is_array() { items(call) } else { std::slice::from_ref(call) });
    for call in listed.filter(|call| !call.is_null() && !text(call).starts_with("AWS::")) {
        let location = uploaded::sketch(&call["Parameters"]["Location"], &known);
        let Some((bucket, key)) = uploaded::object(&location).filter(|_| call["Name"] == "AWS::Include") else {
            return Ok(false);
        };
        if !assets::exists(&wanted.context.client, bucket, key).await? {
            return Ok(false);
        }
    }
    Ok(Template::parse(&root.to_string()).is_ok())
}

fn replace_api_snippets(whole: &Value, root: &mut Value) {
    for (id, resource) in entries(&whole["Resources"]) {
        let is_api = artifact_of(&text(&resource["Type"])).is_some_and(|(content, _)| content == Content::Api);
        for property in ["Body", "DefinitionBody"] {
            if is_api && resource["Properties"][property].get("Fn::Transform").is_some() {
                root["Resources"][id]["Properties"][property] = api_definition();
            }
        }
    }
}

fn replace_local_files(
    root: &mut Value,
    file: &Path,
    site: &Site,
    missing: &mut BTreeSet<String>,
) -> Result<(), Failure> {
    let mut places = Vec::new();
    for (section, _) in entries(&root["Globals"]) {
        places.push((format!("{}{section}", copy::SERVERLESS), format!("/Globals/{section}")));
    }
    for (id, resource) in entries(&root["Resources"]) {
        places.push((text(&resource["Type"]), format!("/Resources/{id}/Properties")));
    }
    for (type_name, pointer) in places {
        let Some(((content, property), Value::Object(properties))) =
            artifact_of(&type_name).zip(root.pointer_mut(&pointer))
        else {
            continue;
        };
        let path = properties
            .get(property)
            .and_then(Value::as_str)
            .filter(|path| !path.contains("://") && !path.contains("{{"));
        if let Some(path) = path.filter(|path| !Path::new(".").join(file.with_file_name(path)).exists()) {
            missing.insert(path.to_owned());
            properties.insert(property.to_owned(), stand_in(content, site)?);
        }
        // `sam build` adds the image that it has built.
        if property == "CodeUri" && properties.get("PackageType").is_some_and(|kind| kind == "Image") {
            properties.entry("ImageUri").or_insert_with(|| "stand-in:latest".into());
        }
    }
    Ok(())
}

/// Whether neither the deployment nor anybody else has put an object into the cluster's S3.
async fn is_missing(wanted: &Wanted, bucket: &str, key: &str) -> Result<bool, Failure> {
    Ok(!wanted.uploads(bucket, key) && !assets::exists(&wanted.context.client, bucket, key).await?)
}

pub(super) fn is_custom(resource: &Resource) -> bool {
    resource.type_name.starts_with("Custom::") || resource.type_name == "AWS::CloudFormation::CustomResource"
}

/// Replaces the objects that S3 lacks, and leaves out the resources that can't do without theirs.
pub(super) async fn complete_resources(wanted: &Wanted, copy: &mut Supplied, site: &Site) -> Result<(), Failure> {
    let (mut replaced, mut stacks, mut customs) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    for (instance, resource) in copy.survey.resources() {
        let Some(root) = copy.roots.get(&instance.key) else { continue };
        let source = artifact_of(&text(&root["Resources"][&resource.origin]["Type"]));
        let Some(((_, property), (content, own_property))) = artifact_of(&resource.type_name).zip(source) else {
            continue;
        };
        let location = &resource.properties[property];
        let field = |names: [&str; 2]| names.iter().find_map(|name| location[name].as_str());
        let Some((bucket, key)) = field(["S3Bucket", "Bucket"]).zip(field(["S3Key", "Key"])) else { continue };
        if !survey::is_own(bucket) && is_missing(wanted, bucket, key).await? {
            replaced.insert(resource.origin.clone());
            if let Some(root) = copy.roots.get_mut(&instance.key) {
                root["Resources"][&resource.origin]["Properties"][own_property] = stand_in(content, site)?;
            }
        }
    }
    let runs_code = !crate::simulates_containers(&site.context).await?;
    let empty_code = stand_in(Content::Code, site)?;
    let mut left_out = Vec::new();
    for (instance, resource) in copy.survey.resources() {
        let url = text(&resource.properties["TemplateURL"]);
        if resource.type_name == NESTED_STACK && survey::nested_key(&copy.roots, &resource.properties).is_none() {
            let Some((bucket, key)) = uploaded::object(&url).filter(|_| !survey::is_own(&url)) else { continue };
            if is_missing(wanted, bucket, key).await? {
                stacks.insert(format!("{} ({url})", resource.id));
                left_out.push((instance, resource));
            }
        }
        // A request to a stand-in would wait for an hour.
        let is_empty = |id: &String| {
            let properties = &copy.roots[&instance.key]["Resources"][id]["Properties"];
            replaced.contains(id) || entries(properties).any(|(_, value)| *value == empty_code)
        };
        let is_provided = !copy.is_invented(&text(&resource.properties["ServiceToken"]));
        if is_custom(resource) && (!is_provided || (runs_code && resource.references.iter().any(is_empty))) {
            customs.insert(resource.id.clone());
            left_out.push((instance, resource));
        }
    }
    for (instance, resource) in left_out {
        copy.roots
            .get_mut(&instance.key)
            .into_iter()
            .for_each(|root| copy::leave_out(root, &resource.id, &instance.parameters));
    }
    say(
        site,
        "these resources get empty stand-ins, because the cluster's S3 lacks their code or their definition",
        &replaced,
    );
    say(
        site,
        "these nested stacks are placeholders, because neither the project nor the cluster has their templates",
        &stacks,
    );
    say(site, "these custom resources are placeholders, because their providers are missing", &customs);
    Ok(())
}
