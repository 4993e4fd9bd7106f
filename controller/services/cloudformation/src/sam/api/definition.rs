//! Edits an OpenAPI definition, in which each path and each operation may be inside an `Fn::If`.

use std::collections::BTreeMap;

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{entries, text};
use serde_json::{Value, json};

use super::Route;
use crate::sam::expansion::{Expansion, Source};
use crate::sam::values::{branches, children, conditional, is_set, list, reference, require, slot};
use crate::template::Problem;

pub(in crate::sam) const ANY_METHOD: &str = "x-amazon-apigateway-any-method";
pub(in crate::sam) const DEFAULT_PATH: &str = "$default";
pub(in crate::sam) const INTEGRATION: &str = "x-amazon-apigateway-integration";

pub(super) struct Definition {
    /// Null if the definition is in S3.
    pub(super) body: Value,
    /// The user has given no definition.
    pub(super) is_generated: bool,
}

impl Definition {
    /// The API's own definition, or else an empty one whose field `format` holds the version.
    pub(super) fn of(api: &Source, format: &str, version: &str) -> Result<Self, Problem> {
        let body = &api.properties["DefinitionBody"];
        if let Some((path, _)) = entries(&body["paths"]).find(|(path, item)| path.starts_with('/') && !item.is_object())
        {
            return Err(Problem::new(
                Aws,
                format!("Value of '{path}' path must be a dictionary according to Swagger spec."),
            ));
        }
        match (is_set(body), is_set(&api.properties["DefinitionUri"])) {
            (true, true) => {
                Err(Problem::new(Aws, "Specify either 'DefinitionUri' or 'DefinitionBody' property and not both."))
            }
            // Only a draft still has a snippet of `AWS::Include` that nobody has read.
            (true, false) if body.get("Fn::Transform").is_some() => {
                Ok(Self { body: json!({ format: version, "paths": {} }), is_generated: false })
            }
            (true, false) => Ok(Self { body: body.clone(), is_generated: false }),
            (false, true) => Ok(Self { body: Value::Null, is_generated: false }),
            (false, false) => {
                let info = json!({ "version": "1.0", "title": reference("AWS::StackName") });
                Ok(Self { body: json!({ format: version, "info": info, "paths": {} }), is_generated: true })
            }
        }
    }

    /// The API's `BodyS3Location`.
    pub(super) fn location(&self, expansion: &Expansion<'_>, api: &Source) -> Result<Option<Value>, Problem> {
        self.body.is_null().then(|| expansion.object(&api.properties, "DefinitionUri")).transpose()
    }

    pub(super) fn is_version_3(&self) -> bool {
        self.body["swagger"].is_null() && text(&self.body["openapi"]).starts_with("3.")
    }

    pub(super) fn is_valid(&self) -> bool {
        self.body["paths"].is_object() && (is_set(&self.body["swagger"]) || self.is_version_3())
    }

    /// Fails unless SAM can write this property into the definition.
    pub(super) fn require_for(&self, property: &str) -> Result<(), Problem> {
        require(
            self.is_valid(),
            Aws,
            &format!("{property} works only with a valid OpenAPI definition in 'DefinitionBody'."),
        )
    }

    pub(super) fn set(&mut self, path: &[&str], value: Value) -> Result<(), Problem> {
        *slot(&mut self.body, path)? = value;
        Ok(())
    }

    pub(super) fn paths(&self) -> Vec<String> {
        entries(&self.body["paths"]).map(|(path, _)| path.clone()).collect()
    }

    /// The variants of a path's map of methods.
    pub(super) fn path_items(&mut self, path: &str) -> Vec<&mut Value> {
        self.body.get_mut("paths").and_then(|paths| paths.get_mut(path)).map(branches).unwrap_or_default()
    }

    /// The variants of a route's operation that have an integration.
    pub(super) fn operations(&mut self, route: &Route) -> Vec<&mut Value> {
        let methods = self.path_items(&route.path).into_iter().filter_map(|item| item.get_mut(&route.method));
        methods.flat_map(branches).filter(|operation| is_set(&operation[INTEGRATION])).collect()
    }

    /// All operations that have an integration, with their methods.
    pub(super) fn all_operations(&mut self) -> Vec<(String, &mut Value)> {
        let items = self.body.get_mut("paths").map(children).unwrap_or_default().into_iter().flat_map(branches);
        let mut found = Vec::new();
        for (method, variants) in items.filter_map(Value::as_object_mut).flatten() {
            let operations = branches(variants).into_iter().filter(|operation| is_set(&operation[INTEGRATION]));
            found.extend(operations.map(|operation| (method.to_lowercase(), operation)));
        }
        found
    }

    /// Adds a route's operation. What the user has written there stays, unless `overrides` is set.
    pub(super) fn add(&mut self, route: &Route, overrides: bool) -> Result<(), Problem> {
        self.require_for("An event")?;
        if !self.operations(route).is_empty() {
            let message =
                format!("API method {} defined multiple times for path \"{}\".", route.given["Method"], route.path);
            require(!self.is_generated, Aws, &message)?;
            if !overrides {
                return Ok(());
            }
        }
        for item in branches(slot(&mut self.body, &["paths", &route.path])?) {
            let operation = slot(item, &[&route.method])?;
            if let Some(fields) = operation.as_object_mut().filter(|_| overrides) {
                let auth = &route.given["Auth"];
                if is_set(&auth["Authorizer"]) || !auth["ApiKeyRequired"].is_null() {
                    fields.remove("security");
                }
                if is_set(&route.given["RequestModel"]) || is_set(&route.given["RequestParameters"]) {
                    fields.remove("parameters");
                }
            }
            for (name, value) in entries(&route.operation) {
                let field = slot(operation, &[name])?;
                if overrides || !is_set(field) {
                    field.clone_from(value);
                }
            }
            *operation = conditional(route.owner.condition(), operation.take());
        }
        Ok(())
    }

    /// Sets a field of a route's integration, if the event has the property.
    pub(super) fn tune(&mut self, route: &Route, property: &str, field: &str) -> Result<(), Problem> {
        let value = &route.given[property];
        for operation in self.operations(route).into_iter().filter(|_| is_set(value)) {
            slot(operation, &[INTEGRATION, field])?.clone_from(value);
        }
        Ok(())
    }

    /// Lets a generated path disappear with the last of its functions.
    pub(super) fn add_path_conditions(
        &mut self,
        expansion: &mut Expansion<'_>,
        api: &Source,
        routes: &[Route],
    ) -> Result<(), Problem> {
        let mut owners = BTreeMap::<&str, Vec<&Source>>::new();
        for route in routes.iter().filter(|_| self.is_generated) {
            owners.entry(&route.path).or_default().push(&route.owner);
        }
        for (path, owners) in owners {
            let spelled = path.replace('/', "SLASH").replace('{', "OB").replace('}', "CB");
            let condition = expansion.any_exists(&format!("{}{spelled}PathCondition", api.id), &owners);
            let item = slot(&mut self.body, &["paths", path])?;
            *item = conditional(condition.as_deref(), item.take());
        }
        Ok(())
    }

    /// Writes the API's `DisableExecuteApiEndpoint`.
    pub(super) fn add_endpoint_switch(&mut self, expansion: &Expansion<'_>, api: &Source) -> Result<(), Problem> {
        const FIELD: [&str; 2] = ["x-amazon-apigateway-endpoint-configuration", "disableExecuteApiEndpoint"];
        let flag = &api.properties["DisableExecuteApiEndpoint"];
        if flag.is_null() {
            return Ok(());
        }
        self.require_for("DisableExecuteApiEndpoint")?;
        if !self.is_version_3() {
            return self.set(&FIELD, flag.clone());
        }
        let servers = list(&mut self.body, &["servers"])?;
        if servers.is_empty() {
            servers.push(json!({}));
        }
        for server in servers {
            expansion.spend(flag)?;
            slot(server, &FIELD)?.clone_from(flag);
        }
        Ok(())
    }
}

/// A method as an ARN has it.
pub(in crate::sam) fn method_pattern(method: &str) -> String {
    if method == ANY_METHOD || method.eq_ignore_ascii_case("any") { "*".to_owned() } else { method.to_uppercase() }
}

/// A path as an ARN has it, with `*` for each parameter.
pub(in crate::sam) fn path_pattern(path: &str) -> String {
    path.split(['{', '}']).step_by(2).collect::<Vec<_>>().join("*")
}
