//! Turns the `Authorizers` of both kinds of API into OpenAPI's security schemes.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{entries, items, text};
use serde_json::{Value, json};

use super::{GATEWAY, Route};
use crate::sam::events::local_arn;
use crate::sam::expansion::{Expansion, Source};
use crate::sam::values::{
    check_fields, compact, copied, if_set, is_on, is_set, one_or_many, or_default, reference, require,
};
use crate::template::Problem;

pub(super) const IAM: &str = "AWS_IAM";
/// Exempts a route from the default authorizer.
pub(super) const NONE: &str = "NONE";
const AUTHORIZER: &str = "x-amazon-apigateway-authorizer";
const AUTH_TYPE: &str = "x-amazon-apigateway-authtype";

pub(super) fn iam_scheme() -> Value {
    json!({ "type": "apiKey", "name": "Authorization", "in": "header", AUTH_TYPE: "awsSigv4" })
}

/// An entry of an operation's `security`, for the default authorizer or for that of a route.
pub(super) fn requirement(auth: &Value, name: &str, has_iam: bool, route: Option<&Route>) -> Result<Value, Problem> {
    let authorizer = &auth["Authorizers"][name];
    if name == NONE && route.is_some() {
        require(
            is_set(&auth["DefaultAuthorizer"]),
            Aws,
            "'NONE' is only a valid value when a DefaultAuthorizer on the API is specified.",
        )?;
    } else {
        let message = format!("Unable to set Authorizer [{name}] because it wasn't defined in the API's Authorizers.");
        require(is_set(authorizer) || (name == IAM && has_iam), Aws, &message)?;
    }
    let own_scopes = route.and_then(|route| route.given["Auth"].get("AuthorizationScopes"));
    let scopes = own_scopes.filter(|_| is_set(authorizer)).unwrap_or(&authorizer["AuthorizationScopes"]);
    require(scopes.is_array() || !is_set(scopes), Aws, "AuthorizationScopes must be a list.")?;
    Ok(json!({ name: items(scopes) }))
}

/// Returns the scheme, and adds the permission that it needs.
pub(super) fn for_rest(
    expansion: &mut Expansion<'_>,
    api: &Source,
    name: &str,
    given: &Value,
) -> Result<Value, Problem> {
    require(given.is_object(), Aws, &format!("Property 'Auth.Authorizers.{name}' should be a map."))?;
    let identity = &given["Identity"];
    let sources = identity_sources(identity, "method.", "")?;
    let mut header = or_default(&identity["Header"], "Authorization");
    let is_cognito = is_set(&given["UserPoolArn"]);
    let mut authorizer = match text(&given["FunctionPayloadType"]).as_str() {
        _ if is_cognito => json!({ "type": "cognito_user_pools", "providerARNs": one_or_many(&given["UserPoolArn"]) }),
        "" | "TOKEN" => function_authorizer(expansion, "token", given),
        "REQUEST" => function_authorizer(expansion, "request", given),
        other => {
            return Err(Problem::new(Aws, format!("{name} Authorizer has invalid 'FunctionPayloadType': {other}.")));
        }
    };
    if authorizer["type"] == "request" {
        // The sources are the key of the cache.
        let message = format!(
            "{name} Authorizer must specify Identity with at least one of Headers, QueryStrings, StageVariables, or Context."
        );
        require(!sources.is_empty() || text(&identity["ReauthorizeEvery"]) == "0", Aws, &message)?;
        authorizer["identitySource"] = json!((!sources.is_empty()).then(|| sources.join(", ")));
        header = "Unused".into();
    } else {
        authorizer["identityValidationExpression"] = json!(if_set(&identity["ValidationExpression"]));
    }
    if is_set(&given["FunctionArn"]) && !is_on(&given["DisableFunctionDefaultPermissions"]) {
        let surroundings = expansion.surroundings;
        permit(expansion, api, name, given, &surroundings.partition)?;
    }
    let auth_type = if is_cognito { "cognito_user_pools" } else { "custom" };
    Ok(
        json!({ "type": "apiKey", "name": header, "in": "header", AUTH_TYPE: auth_type, AUTHORIZER: compact(authorizer) }),
    )
}

/// Returns the scheme, and adds the permission that it asks for.
pub(super) fn for_http(
    expansion: &mut Expansion<'_>,
    api: &Source,
    name: &str,
    given: &Value,
) -> Result<Value, Problem> {
    const FOR_JWT: &str = "AuthorizationScopes[] IdentitySource! JwtConfiguration{}";
    const FOR_FUNCTION: &str = "AuthorizerPayloadFormatVersion! EnableFunctionDefaultPermissions EnableSimpleResponses \
        FunctionArn! FunctionInvokeRole Identity{}";
    // AWS refuses the fields of the other kind, but ignores unknown ones.
    let known = copied(given, &format!("{FOR_JWT} {FOR_FUNCTION} OpenIdConnectUrl"), Value::Null);
    if let Some(jwt) = if_set(&given["JwtConfiguration"]) {
        check_fields(&known, "OAuth2Authorizer", &[FOR_JWT])?;
        let jwt: Value = entries(jwt).map(|(field, value)| (field.to_lowercase(), value.clone())).collect();
        let authorizer = json!({ "type": "jwt", "jwtConfiguration": jwt, "identitySource": given["IdentitySource"] });
        return Ok(json!({ "type": "oauth2", AUTHORIZER: authorizer }));
    }
    check_fields(&known, "LambdaAuthorizer", &[FOR_FUNCTION])?;
    let mut authorizer = function_authorizer(expansion, "request", given);
    authorizer["authorizerPayloadFormatVersion"] = given["AuthorizerPayloadFormatVersion"].clone();
    authorizer["enableSimpleResponses"] = json!(if_set(&given["EnableSimpleResponses"]));
    if let Some(identity) = if_set(&given["Identity"]) {
        authorizer["identitySource"] = identity_sources(identity, "$", "$")?.into();
    }
    if is_on(&given["EnableFunctionDefaultPermissions"]) {
        permit(expansion, api, name, given, "${AWS::Partition}")?;
    }
    Ok(json!({ "type": "apiKey", "name": "Unused", "in": "header", AUTHORIZER: compact(authorizer) }))
}

fn function_authorizer(expansion: &Expansion<'_>, kind: &str, given: &Value) -> Value {
    let partition = &expansion.surroundings.partition;
    let uri = format!(
        "arn:{partition}:apigateway:${{AWS::Region}}:lambda:path/2015-03-31/functions/${{__FunctionArn__}}/invocations"
    );
    json!({
        "type": kind,
        "authorizerUri": { "Fn::Sub": [uri, { "__FunctionArn__": given["FunctionArn"] }] },
        "authorizerCredentials": if_set(&given["FunctionInvokeRole"]).filter(|role| *role != NONE),
        "authorizerResultTtlInSeconds": given["Identity"]["ReauthorizeEvery"],
    })
}

/// The two kinds of API have different prefixes for the parts of a request and for variables.
fn identity_sources(identity: &Value, for_request: &str, for_variable: &str) -> Result<Vec<String>, Problem> {
    require(identity.is_object() || !is_set(identity), Aws, "Property 'Identity' should be a map.")?;
    let places = [
        ("Headers", for_request, "request.header"),
        ("QueryStrings", for_request, "request.querystring"),
        ("StageVariables", for_variable, "stageVariables"),
        ("Context", for_variable, "context"),
    ];
    let mut sources = Vec::new();
    for (property, prefix, place) in places {
        let Some(names) = if_set(&identity[property]) else { continue };
        let is_valid = names.is_array() && items(names).iter().all(Value::is_string);
        require(is_valid, Aws, &format!("Property 'Identity.{property}' should be a list of strings."))?;
        sources.extend(items(names).iter().map(|name| format!("{prefix}{place}.{}", text(name))));
    }
    Ok(sources)
}

fn permit(
    expansion: &mut Expansion<'_>,
    api: &Source,
    name: &str,
    given: &Value,
    partition: &str,
) -> Result<(), Problem> {
    let arn =
        local_arn(partition, "execute-api", "${__ApiId__}/authorizers/*", &json!({ "__ApiId__": reference(&api.id) }));
    let permission = json!({ "Action": "lambda:InvokeFunction", "FunctionName": given["FunctionArn"], "Principal": GATEWAY, "SourceArn": arn });
    expansion.add(api, &format!("{}{name}AuthorizerPermission", api.id), "Lambda::Permission", permission)?;
    Ok(())
}
