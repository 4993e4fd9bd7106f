//! Finds the local files that a template names, and points the template at their uploaded copies, as `aws cloudformation package` does.

use drydock_kit::resources::{entries, text};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::Template;
use crate::deferred::REFERENCE;

/// How a property names an object of S3.
#[derive(Debug, Clone, Copy)]
enum Form {
    Uri,
    /// A structure with these fields for the bucket and the key.
    Fields(&'static str, &'static str),
}

const FUNCTION: &str = "AWS::Serverless::Function";
/// The properties that can be local paths, with their types.
const PROPERTIES: [(&str, &str, Form); 10] = [
    (FUNCTION, "CodeUri", Form::Uri),
    ("AWS::Serverless::LayerVersion", "ContentUri", Form::Uri),
    ("AWS::Serverless::Api", "DefinitionUri", Form::Uri),
    ("AWS::Serverless::HttpApi", "DefinitionUri", Form::Uri),
    ("AWS::Serverless::StateMachine", "DefinitionUri", Form::Uri),
    ("AWS::Lambda::Function", "Code", Form::Fields("S3Bucket", "S3Key")),
    ("AWS::Lambda::LayerVersion", "Content", Form::Fields("S3Bucket", "S3Key")),
    ("AWS::ApiGateway::RestApi", "BodyS3Location", Form::Fields("Bucket", "Key")),
    ("AWS::ApiGatewayV2::Api", "BodyS3Location", Form::Fields("Bucket", "Key")),
    ("AWS::StepFunctions::StateMachine", "DefinitionS3Location", Form::Fields("Bucket", "Key")),
];

/// A file or a folder that must be uploaded before a template is deployed.
#[derive(Debug, Clone)]
pub struct Artifact {
    /// Relative to the template's folder.
    pub path: String,
    /// Code is uploaded as a zip, and a definition as it is.
    pub is_code: bool,
    /// The keys that lead to the property.
    place: Vec<String>,
    form: Form,
}

impl Artifact {
    /// The key for an uploaded artifact. It changes with the content, so that the stack sees an update.
    #[must_use]
    pub fn key_for(content: &[u8]) -> String {
        hex::encode(Sha256::digest(content))
    }

    fn location(&self, bucket: &str, key: &str) -> Value {
        match self.form {
            Form::Uri => format!("s3://{bucket}/{key}").into(),
            Form::Fields(bucket_field, key_field) => json!({ bucket_field: bucket, key_field: key }),
        }
    }
}

impl Template<'_> {
    /// The local code and definitions. Nested templates aren't among them.
    #[must_use]
    pub fn artifacts(&self) -> Vec<Artifact> {
        let mut found = Vec::new();
        for (section, properties) in entries(&self.root["Globals"]) {
            let place = ["Globals".to_owned(), section.clone()];
            found.extend(artifact(&format!("AWS::Serverless::{section}"), properties, &place));
        }
        self.search(&self.root["Resources"], &["Resources".to_owned()], &mut found);
        found
    }

    fn search(&self, resources: &Value, place: &[String], found: &mut Vec<Artifact>) {
        for (id, resource) in entries(resources) {
            let inner = |step: &str| [place, &[id.clone(), step.to_owned()]].concat();
            if id.starts_with("Fn::ForEach::") {
                self.search(&resource[2], &inner("2"), found);
            } else if self.lacks_code(resource) {
                found.extend(artifact(FUNCTION, &json!({ "CodeUri": "." }), &inner("Properties")));
            } else {
                found.extend(artifact(&text(&resource["Type"]), &resource["Properties"], &inner("Properties")));
            }
        }
    }

    /// AWS's tools give such a function the template's folder.
    fn lacks_code(&self, resource: &Value) -> bool {
        let properties = &resource["Properties"];
        let sources = [&properties["CodeUri"], &properties["InlineCode"], &self.root["Globals"]["Function"]["CodeUri"]];
        resource["Type"] == FUNCTION
            && properties["PackageType"] != "Image"
            && sources.iter().all(|source| source.is_null())
    }

    /// The template's text, in which each artifact has its key in the bucket.
    #[must_use]
    pub fn packaged(&self, bucket: &str, uploads: &[(Artifact, String)]) -> String {
        let mut root = self.root.clone();
        let mut edited = Some(self.body.to_owned());
        for (artifact, key) in uploads {
            let location = artifact.location(bucket, key);
            edited = edited.and_then(|body| super::text::with_value(&body, &artifact.place, &location));
            if let Some(property) = artifact.place.iter().try_fold(&mut root, |value, step| step_into(value, step)) {
                *property = location;
            }
        }
        // The edited text keeps the lines that errors and findings name. It fails for unusual YAML, such as a path in a block scalar.
        let is_right = |body: &String| super::text::parse(body).is_ok_and(|(parsed, _)| parsed == root);
        edited.filter(is_right).unwrap_or_else(|| format!("{root:#}"))
    }
}

fn step_into<'a>(value: &'a mut Value, step: &str) -> Option<&'a mut Value> {
    if value.is_object() || value.is_null() {
        Some(&mut value[step])
    } else {
        value.get_mut(step.parse::<usize>().ok()?)
    }
}

fn artifact(type_name: &str, properties: &Value, place: &[String]) -> Option<Artifact> {
    let (_, property, form) = PROPERTIES.into_iter().find(|(known, ..)| *known == type_name)?;
    let path = properties[property].as_str().filter(|path| !path.contains("://") && !path.contains(REFERENCE))?;
    Some(Artifact {
        path: path.to_owned(),
        is_code: type_name.ends_with("::Function") || type_name.ends_with("::LayerVersion"),
        place: [place, &[property.to_owned()]].concat(),
        form,
    })
}
