//! ImportRestApi and PutRestApi.

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::table::rows::{items, set, text};
use drydock_kit::table::template::join;
use drydock_kit::table::{Answered, Does, Members, Operation, WHOLE, typed, write_by_name};
use drydock_kit::{Apply, AwsError};
use serde_json::{Value, json};

use super::{
    GATEWAY_RESPONSE, INTEGRATION, INTEGRATION_RESPONSE, METHOD, METHOD_RESPONSE, MODEL, RESOURCE, TABLE, VALIDATOR,
    stages,
};
use crate::authorizers::AUTHORIZER;
use crate::importing::{Plan, Request, Route, Writer, atomically, located};
use crate::publishing::API;
use crate::{field, find, under};

/// The ids of resources, by their names or paths.
type Ids = BTreeMap<String, Value>;

struct Parts {
    resources: Ids,
    authorizers: Ids,
    validators: Ids,
}

pub(super) fn import(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let Request { plan, .. } = typed(given)?;
    atomically(apply, |apply| {
        let api = write_by_name(apply, TABLE.name, "CreateRestApi", r#"{ "name": "Imported API" }"#)?;
        merge(&mut Writer::new(apply, &TABLE, &api)?, plan)
    })
}

pub(super) fn put(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let Request { plan, mode } = typed(given)?;
    atomically(apply, |apply| {
        let writer = &mut Writer::new(apply, &TABLE, given)?;
        if mode.as_deref() == Some("overwrite") {
            clear(writer, &plan.paths)?;
        }
        merge(writer, plan)
    })
}

/// Removes everything that a definition describes. Resources whose paths remain keep their ids.
fn clear(writer: &mut Writer<'_, '_>, paths: &BTreeSet<String>) -> Answered {
    for kind in
        [METHOD, METHOD_RESPONSE, INTEGRATION, INTEGRATION_RESPONSE, AUTHORIZER, VALIDATOR, MODEL, GATEWAY_RESPONSE]
    {
        writer.retain(kind, |_| false);
    }
    writer.retain(RESOURCE, |resource| text(resource, "path") == "/" || paths.contains(text(resource, "path")));
    let cleared =
        r#"{ "policy": null, "binaryMediaTypes": null, "minimumCompressionSize": null, "apiKeySource": "HEADER" }"#;
    writer.run(&Operation::new("", Does::Change, API, "{}").sets(cleared), Members::new())
}

fn merge(writer: &mut Writer<'_, '_>, mut plan: Plan) -> Answered {
    for model in plan.models {
        writer.put(MODEL, model)?;
    }
    for response in plan.gateway_responses {
        writer.put(GATEWAY_RESPONSE, response)?;
    }
    let parts = Parts {
        resources: add_resources(writer, &plan.paths)?,
        authorizers: put_by_name(writer, AUTHORIZER, plan.authorizers)?,
        validators: put_by_name(writer, VALIDATOR, plan.validators)?,
    };
    for route in plan.routes {
        let key = format!("{} {}", route.method, route.path);
        put_method(writer, route, &parts).map_err(|error| located(&key, &error))?;
    }

    let mut api = find(&writer.records(), API, json!({ "restApiId": writer.api_id }))?;
    if let Some(Value::Array(types)) = plan.api.get_mut("binaryMediaTypes") {
        let known = items(&api, "binaryMediaTypes");
        types.retain(|media_type| !known.contains(media_type));
        *types = [known, types.as_slice()].concat();
    }
    join(&mut api, plan.api);
    writer.run(&Operation::new("", Does::Change, API, WHOLE).then(stages::changed), api)
}

fn add_resources(writer: &mut Writer<'_, '_>, paths: &BTreeSet<String>) -> Result<Ids, AwsError> {
    let known = under(&writer.records(), RESOURCE, &writer.api_id);
    let mut ids: Ids =
        known.iter().map(|row| (text(&row.members, "path").to_owned(), field(&row.members, "id").clone())).collect();
    // A parent sorts before its children.
    for path in paths {
        let Some((parent, part)) = path.rsplit_once('/').filter(|_| !ids.contains_key(path)) else { continue };
        let parent_id = ids.get(if parent.is_empty() { "/" } else { parent });
        let request = set(json!({ "restApiId": writer.api_id, "parentId": parent_id, "pathPart": part }));
        super::resources::check_variable(&writer.records(), &request).map_err(|error| located(path, &error))?;
        let resource = writer.call("CreateResource", request).map_err(|error| located(path, &error))?;
        ids.insert(path.clone(), field(&resource, "id").clone());
    }
    Ok(ids)
}

/// A resource that replaces one of the same name keeps its id, because methods outside the definition may refer to it.
fn put_by_name(writer: &mut Writer<'_, '_>, kind: &'static str, requests: Vec<Members>) -> Result<Ids, AwsError> {
    let known = under(&writer.records(), kind, &writer.api_id);
    let mut ids = Ids::new();
    for mut request in requests {
        let name = text(&request, "name").to_owned();
        let namesake = known.iter().find(|row| text(&row.members, "name") == name);
        for (field, value) in namesake.iter().flat_map(|row| &row.members) {
            let is_id = field == "id" || TABLE.kind(kind).key.contains(&field.as_str());
            request.entry(field).or_insert(if is_id { value.clone() } else { Value::Null });
        }
        let does = if namesake.is_some() { Does::Change } else { Does::Create };
        let written =
            writer.run(&Operation::new("", does, kind, WHOLE), request).map_err(|error| located(&name, &error))?;
        ids.insert(name, field(&written, "id").clone());
    }
    Ok(ids)
}

fn put_method(writer: &mut Writer<'_, '_>, route: Route, parts: &Parts) -> Result<(), AwsError> {
    let resource_id = parts.resources.get(&route.path);
    let key = set(json!({ "restApiId": writer.api_id, "resourceId": resource_id, "httpMethod": route.method }));
    if writer.records().named(TABLE.kind(METHOD), &key).is_ok() {
        writer.call("DeleteMethod", key.clone())?;
    }
    let authorizer_id = route.authorizer.and_then(|name| parts.authorizers.get(&name));
    let validator_id = route.validator.and_then(|name| parts.validators.get(&name));
    let mut method = route.request;
    method.extend(set(json!({ "authorizerId": authorizer_id, "requestValidatorId": validator_id })));
    let steps = [
        ("PutMethod", vec![method]),
        ("PutMethodResponse", route.method_responses),
        ("PutIntegration", Vec::from_iter(route.integration)),
        ("PutIntegrationResponse", route.integration_responses),
    ];
    for (operation, requests) in steps {
        for mut request in requests {
            request.extend(key.clone());
            writer.call(operation, request)?;
        }
    }
    Ok(())
}
