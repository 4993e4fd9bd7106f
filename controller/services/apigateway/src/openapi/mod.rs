//! Reads definitions in Swagger 2 and OpenAPI 3, in JSON or YAML. Only the leader runs this code: it replaces the body of an import with
//! a [`Plan`]. Nothing outside the definition is ever fetched.

pub(crate) mod http;
pub(crate) mod rest;
mod security;
mod values;

use std::cell::Cell;

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::resources::{entries, text};
use drydock_kit::table::rows::set;
use drydock_kit::table::{Extra, Members, Table};
use drydock_kit::{AwsError, Model, Query, Registry};
use serde_json::{Value, json};

use crate::backends::{self, METHODS};
use crate::importing::{PLAN, Plan, located};
use crate::publishing::ROUTES_MAX;
use crate::{invalid, refuse_any};

/// A stack sends its definition as a text, or names an object of S3, whose text the controller then adds.
pub(crate) const BODY_TEXT: &str = "BodyText";
pub(crate) const BODY_OBJECT: &str = "BodyObject";
pub(crate) const EXTRAS: &[Extra] = &[(BODY_TEXT, Value::is_string), (BODY_OBJECT, Value::is_object)];

const INTEGRATION: &str = "x-amazon-apigateway-integration";
/// The bounds of a definition, with YAML's aliases expanded. A definition beyond any of them is refused.
const BODY_BYTES_MAX: usize = 6 * 1_024 * 1_024;
const DEPTH_MAX: usize = 64;
const NODES_MAX: usize = 250_000;
const REFERENCES_IN_A_ROW_MAX: usize = 8;
/// Bytes of the requests in a plan, which must fit into one entry of the log. More are refused.
const PLAN_BYTES_MAX: usize = 400 * 1_024;
/// The fields of requests that the replicas fill in.
const OWNER_FIELDS: [&str; 4] = ["ApiId", "restApiId", "resourceId", "httpMethod"];

struct Definition {
    root: Value,
    model: &'static Model<'static>,
    planned_bytes: Cell<usize>,
}

/// One operation of a path.
struct Endpoint<'d> {
    method: &'static str,
    path: &'d str,
    path_item: &'d Value,
    operation: &'d Value,
}

fn parse(body: &str) -> Result<Value, AwsError> {
    refuse_any(&[(body.len() > BODY_BYTES_MAX, Aws, "A definition can have at most 6 MiB.")])?;
    let body = body.trim_start_matches('\u{feff}');
    if let Ok(root) = serde_json::from_str(body) {
        return Ok(root);
    }
    let options = serde_saphyr::options! {
        strict_booleans: true,
        with_snippet: false,
        budget: serde_saphyr::budget! { max_depth: DEPTH_MAX, max_nodes: NODES_MAX, max_total_scalar_bytes: BODY_BYTES_MAX },
    };
    drydock_yaml::read(body, options)
        .map_err(|error| invalid(Aws, format!("Invalid OpenAPI input: {:.256}", error.to_string())))
}

fn attach(given: &mut Members, plan: &Plan) {
    given.retain(|name, _| ["ApiId", "restApiId", "mode"].contains(&name.as_str()));
    given.insert(PLAN.to_owned(), json!(plan));
}

impl Definition {
    /// `body` is the text in AWS's own field of the request.
    fn read(query: &Query<'_>, table: &Table, given: &Members, body: &str) -> Result<Self, AwsError> {
        let root = match given.get(BODY_TEXT).and_then(Value::as_str) {
            Some(text) => parse(text)?,
            None if given.contains_key(BODY_OBJECT) => {
                return Err(invalid(
                    Gap,
                    "Drydock reads a definition from S3 only in a running cluster, and needs its Bucket and Key.",
                ));
            }
            None => parse(body)?,
        };
        // SAM writes `openapi: "2.0"` for the OpenApiVersion 2.0.
        let version = text(root.get("openapi").unwrap_or(&root["swagger"]));
        refuse_any(&[
            (
                !version.starts_with(['2', '3']),
                Aws,
                "Invalid OpenAPI input: the definition needs the field swagger or openapi.",
            ),
            (
                !root["paths"].is_object() && !root["paths"].is_null(),
                Aws,
                "Invalid OpenAPI input: paths must be a map.",
            ),
        ])?;
        let model = Registry::of(query.state)
            .model(table.name)
            .ok_or_else(|| invalid(Origin::Machine, "AWS's model is missing."))?;
        Ok(Self { root, model, planned_bytes: Cell::new(0) })
    }

    /// Follows `$ref`.
    fn resolved<'d>(&'d self, mut value: &'d Value) -> Result<&'d Value, AwsError> {
        for _ in 0..REFERENCES_IN_A_ROW_MAX {
            let Some(reference) = value["$ref"].as_str() else { return Ok(value) };
            let target = reference.strip_prefix('#').and_then(|pointer| self.root.pointer(pointer));
            value = target
                .ok_or_else(|| invalid(Aws, format!("The reference {reference:.256} isn't in the definition.")))?;
        }
        Err(invalid(Aws, "The references of the definition form a circle."))
    }

    /// A section by its name in Swagger 2, or by its name among the components of OpenAPI 3.
    fn section(&self, name: &str, component: &str) -> &Value {
        self.root["components"].get(component).unwrap_or(&self.root[name])
    }

    fn endpoint_configuration(&self) -> &Value {
        const NAME: &str = "x-amazon-apigateway-endpoint-configuration";
        let servers = self.root["servers"].as_array();
        servers.into_iter().flatten().find_map(|server| server.get(NAME)).unwrap_or(&self.root[NAME])
    }

    /// The start of all paths, by the import's setting `basepath`.
    fn prefix(&self, setting: Option<&str>) -> Result<String, AwsError> {
        let skipped = match setting {
            None | Some("ignore") => return Ok(String::new()),
            Some("prepend") => 0,
            Some("split") => 1,
            Some(_) => return Err(invalid(Aws, "The setting basepath must be ignore, prepend or split.")),
        };
        let server = &self.root["servers"][0];
        let in_url =
            server["url"].as_str().and_then(|url| url.rsplit("://").next()?.split_once('/')).map(|(_, path)| path);
        let base = self.root["basePath"].as_str().or(server["variables"]["basePath"]["default"].as_str()).or(in_url);
        let segments = base.into_iter().flat_map(|base| base.split('/')).filter(|segment| !segment.is_empty());
        Ok(segments.skip(skipped).flat_map(|segment| ["/", segment]).collect())
    }

    /// Each path in its full form, with its item.
    fn paths(&self, base_path_setting: Option<&str>) -> Result<Vec<(String, &Value)>, AwsError> {
        let prefix = self.prefix(base_path_setting)?;
        let mut paths = Vec::new();
        for (name, item) in entries(&self.root["paths"]).filter(|(name, _)| !name.starts_with("x-")) {
            refuse_any(&[(paths.len() >= ROUTES_MAX, Origin::Quota, "A definition can have at most 300 paths.")])?;
            let path = match name.trim_matches('/') {
                "" if !prefix.is_empty() => prefix.clone(),
                rest => format!("{prefix}/{rest}"),
            };
            backends::check_path(&path).map_err(|error| located(name, &error))?;
            paths.push((path, self.resolved(item)?));
        }
        Ok(paths)
    }

    /// Holds a request to AWS's model, as the entrance does with a client's request.
    fn request(&self, operation: &str, mut fields: Value) -> Result<Members, AwsError> {
        for name in OWNER_FIELDS {
            fields[name] = json!("");
        }
        let held = self.model.held(operation, fields.to_string().as_bytes());
        let mut request =
            set(held.map_err(|misfit| invalid(Gap, format!("{:.256}: {:.256}", misfit.path, misfit.text)))?);
        request.retain(|name, _| !OWNER_FIELDS.contains(&name.as_str()));
        self.planned_bytes.set(self.planned_bytes.get() + json!(request).to_string().len());
        refuse_any(&[(
            self.planned_bytes.get() > PLAN_BYTES_MAX,
            Gap,
            "Drydock imports at most 400 KiB of routes and models.",
        )])?;
        Ok(request)
    }
}

fn endpoints<'d>(path: &'d str, path_item: &'d Value) -> impl Iterator<Item = Endpoint<'d>> {
    entries(path_item).filter_map(move |(name, operation)| {
        let name = if name == "x-amazon-apigateway-any-method" { "ANY" } else { name.as_str() };
        let method = METHODS.into_iter().find(|method| method.eq_ignore_ascii_case(name))?;
        operation.is_object().then_some(Endpoint { method, path, path_item, operation })
    })
}
