//! The table of REST APIs.

mod methods;
mod stages;

use drydock_kit::Protocol;
use drydock_kit::table::{By, Does, Endpoint, Kind, Operation, Pages, Table, Tagging, WHOLE};

use crate::patches;
use crate::publishing::{API, DEPLOYMENT, STAGE};
use crate::{INVALID, MISSING};

/// An operation whose `patchOperations` can change these fields.
macro_rules! patched {
    ($name:literal, $does:expr, $kind:ident, $answer:ident, $fields:literal) => {
        Operation::added($name, $does, $kind, $answer)
            .screened(|query, given| patches::screen(query, $name, $kind, $fields, given))
            .prepared(|records, given| patches::resolve(records, $kind, $fields, given))
    };
}

const RESOURCE: &str = "resource";
const METHOD: &str = "method";
const METHOD_RESPONSE: &str = "method response";
const INTEGRATION: &str = "integration";
const INTEGRATION_RESPONSE: &str = "integration response";
const KEY: &str = "API key";
const PLAN: &str = "usage plan";
const PLAN_KEY: &str = "usage plan key";
const LINK: &str = "VPC link";
const ACCOUNT: &str = "account";
const ITEMS: &str = r#"{ "items": ["{*}"] }"#;
/// In an integration's response, `httpMethod` is the integration's own method instead of a part of its key.
const INTEGRATION_FIELDS: &str = r#"{
    "type": "{type}", "httpMethod": "{integrationHttpMethod}", "uri": "{uri}", "connectionType": "{connectionType}",
    "connectionId": "{connectionId}", "credentials": "{credentials}", "requestParameters": "{requestParameters}",
    "requestTemplates": "{requestTemplates}", "passthroughBehavior": "{passthroughBehavior}", "contentHandling": "{contentHandling}",
    "timeoutInMillis": "{timeoutInMillis}", "cacheNamespace": "{cacheNamespace}", "cacheKeyParameters": "{cacheKeyParameters}",
    "tlsConfig": "{tlsConfig}", "responseTransferMode": "{responseTransferMode}"
}"#;
const ACTS: Kind = Kind { acts: true, promises: "see [API Gateway](api-gateway.md)", ..Kind::PLAIN };
const OF_API: Kind = Kind { of: Some(API), ..ACTS };
const TAGGED: Kind = Kind { arn: "arn", shown_tags: "tags", ..ACTS };
const OF_METHOD: &[&str] = &["restApiId", "resourceId", "httpMethod"];
const OF_STATUS: &[&str] = &["restApiId", "resourceId", "httpMethod", "statusCode"];

pub(crate) static TABLE: Table = Table {
    name: "apigateway",
    title: "API Gateway's REST APIs",
    endpoint: Endpoint::new(&[Protocol::RestJson], "apigateway", ""),
    kinds: &[
        Kind {
            name: API,
            key: &["restApiId"],
            id: Some(("restApiId", "{hex10}")),
            made: r#"{
                "id": "{restApiId}", "rootResourceId": "{restApiId}r", "createdDate": "{now}", "apiStatus": "AVAILABLE",
                "arn": "arn:{partition}:apigateway:{region}::/restapis/{restApiId}"
            }"#,
            defaults: r#"{
                "apiKeySource": "HEADER", "disableExecuteApiEndpoint": false,
                "endpointConfiguration": { "types": ["EDGE"], "ipAddressType": "ipv4" }
            }"#,
            completed: methods::check_api,
            missing: (MISSING, "Invalid API identifier specified {account}:{key}"),
            ..TAGGED
        },
        Kind {
            name: RESOURCE,
            key: &["restApiId", "resourceId"],
            id: Some(("resourceId", "{hex10}")),
            made: r#"{ "id": "{resourceId}" }"#,
            missing: (MISSING, "Invalid Resource identifier specified"),
            ..OF_API
        },
        Kind {
            name: METHOD,
            key: OF_METHOD,
            defaults: r#"{ "apiKeyRequired": false }"#,
            completed: methods::check_method,
            missing: (MISSING, "Invalid Method identifier specified"),
            exists: ("ConflictException", "Method already exists for this resource"),
            ..OF_API
        },
        Kind {
            name: METHOD_RESPONSE,
            key: OF_STATUS,
            completed: methods::check_has_method,
            missing: (MISSING, "Invalid Response status code specified"),
            exists: ("ConflictException", "Response already exists for this resource"),
            ..OF_API
        },
        Kind {
            name: INTEGRATION,
            key: OF_METHOD,
            defaults: r#"{
                "cacheNamespace": "{resourceId}", "cacheKeyParameters": [], "passthroughBehavior": "WHEN_NO_MATCH",
                "timeoutInMillis": 29000, "responseTransferMode": "BUFFERED"
            }"#,
            completed: methods::check_integration,
            missing: (MISSING, "Invalid Integration identifier specified"),
            ..OF_API
        },
        Kind {
            name: INTEGRATION_RESPONSE,
            key: OF_STATUS,
            completed: methods::check_integration_response,
            missing: (MISSING, "Invalid Response status code specified"),
            ..OF_API
        },
        Kind {
            name: DEPLOYMENT,
            key: &["restApiId", "deploymentId"],
            id: Some(("deploymentId", "{hex10}")),
            made: r#"{ "id": "{deploymentId}", "createdDate": "{now}" }"#,
            missing: (MISSING, "Invalid Deployment identifier specified"),
            ..OF_API
        },
        Kind {
            name: STAGE,
            key: &["restApiId", "stageName"],
            made: r#"{ "createdDate": "{now}", "arn": "arn:{partition}:apigateway:{region}::/restapis/{restApiId}/stages/{stageName}" }"#,
            defaults: r#"{ "cacheClusterEnabled": false, "methodSettings": {}, "tracingEnabled": false }"#,
            changed: r#"{ "lastUpdatedDate": "{now}" }"#,
            completed: stages::check_stage,
            missing: (MISSING, "Invalid Stage identifier specified"),
            exists: ("ConflictException", "Stage already exists"),
            of: Some(API),
            ..TAGGED
        },
        Kind {
            name: KEY,
            key: &["apiKey"],
            id: Some(("apiKey", "{hex10}")),
            made: r#"{ "id": "{apiKey}", "createdDate": "{now}", "arn": "arn:{partition}:apigateway:{region}::/apikeys/{apiKey}" }"#,
            defaults: r#"{ "enabled": false, "stageKeys": [] }"#,
            changed: r#"{ "lastUpdatedDate": "{now}" }"#,
            unique: &["value"],
            missing: (MISSING, "Invalid API Key identifier specified"),
            exists: ("ConflictException", "API Key already exists"),
            ..TAGGED
        },
        Kind {
            name: PLAN,
            key: &["usagePlanId"],
            id: Some(("usagePlanId", "{hex10}")),
            made: r#"{ "id": "{usagePlanId}", "arn": "arn:{partition}:apigateway:{region}::/usageplans/{usagePlanId}" }"#,
            defaults: r#"{ "apiStages": [] }"#,
            completed: stages::check_plan,
            missing: (MISSING, "Invalid Usage Plan ID specified"),
            ..TAGGED
        },
        Kind {
            name: PLAN_KEY,
            key: &["usagePlanId", "keyId"],
            completed: stages::complete_plan_key,
            missing: (MISSING, "Invalid Usage Plan Key identifier specified"),
            exists: ("ConflictException", "API Key already exists in the usage plan"),
            of: Some(PLAN),
            ..ACTS
        },
        Kind {
            name: LINK,
            key: &["vpcLinkId"],
            id: Some(("vpcLinkId", "{hex10}")),
            made: r#"{ "id": "{vpcLinkId}", "status": "AVAILABLE", "arn": "arn:{partition}:apigateway:{region}::/vpclinks/{vpcLinkId}" }"#,
            missing: (MISSING, "Invalid VPC link identifier specified"),
            ..TAGGED
        },
        Kind { name: ACCOUNT, defaults: stages::ACCOUNT_DEFAULTS, promises: "APIs write no logs", ..Kind::PLAIN },
    ],
    operations: &[
        Operation::added("CreateRestApi", Does::Create, API, WHOLE).prepared(methods::check_new_api).then(methods::api_changed),
        Operation::new("GetRestApi", Does::Get, API, WHOLE),
        Operation::new("GetRestApis", Does::List, API, ITEMS),
        patched!("UpdateRestApi", Does::Change, API, WHOLE, "name description version policy binaryMediaTypes minimumCompressionSize apiKeySource disableExecuteApiEndpoint endpointConfiguration").then(stages::changed),
        Operation::added("DeleteRestApi", Does::Delete, API, "{}").then(methods::api_changed),
        Operation::added("CreateResource", Does::Create, RESOURCE, WHOLE).prepared(methods::check_new_resource),
        Operation::new("GetResource", Does::Answer(methods::resource), RESOURCE, "{}"),
        Operation::new("GetResources", Does::Answer(methods::resources), RESOURCE, "{}"),
        Operation::added("DeleteResource", Does::Decide(methods::delete_resource), RESOURCE, "{}"),
        Operation::added("PutMethod", Does::Create, METHOD, WHOLE).prepared(methods::check_new_method),
        Operation::new("GetMethod", Does::Answer(methods::method), METHOD, "{}"),
        patched!("UpdateMethod", Does::Change, METHOD, WHOLE, "authorizationType authorizerId apiKeyRequired operationName requestParameters requestModels requestValidatorId authorizationScopes"),
        Operation::added("DeleteMethod", Does::Decide(methods::delete_method), METHOD, "{}"),
        Operation::added("PutMethodResponse", Does::Create, METHOD_RESPONSE, WHOLE),
        Operation::new("GetMethodResponse", Does::Get, METHOD_RESPONSE, WHOLE),
        patched!("UpdateMethodResponse", Does::Change, METHOD_RESPONSE, WHOLE, "responseParameters responseModels"),
        Operation::added("DeleteMethodResponse", Does::Delete, METHOD_RESPONSE, "{}"),
        Operation::added("PutIntegration", Does::Put, INTEGRATION, INTEGRATION_FIELDS),
        Operation::new("GetIntegration", Does::Answer(methods::integration), INTEGRATION, "{}"),
        patched!("UpdateIntegration", Does::Change, INTEGRATION, INTEGRATION_FIELDS, "uri connectionType connectionId requestParameters requestTemplates cacheNamespace cacheKeyParameters contentHandling passthroughBehavior timeoutInMillis tlsConfig"),
        Operation::added("DeleteIntegration", Does::Delete, INTEGRATION, "{}"),
        Operation::added("PutIntegrationResponse", Does::Put, INTEGRATION_RESPONSE, WHOLE),
        Operation::new("GetIntegrationResponse", Does::Get, INTEGRATION_RESPONSE, WHOLE),
        Operation::added("DeleteIntegrationResponse", Does::Delete, INTEGRATION_RESPONSE, "{}"),
        Operation::added("CreateDeployment", Does::Create, DEPLOYMENT, WHOLE).prepared(stages::check_new_deployment).then(stages::deployed),
        Operation::new("GetDeployment", Does::Get, DEPLOYMENT, WHOLE),
        Operation::new("GetDeployments", Does::List, DEPLOYMENT, ITEMS).by(&[By::Owner]),
        patched!("UpdateDeployment", Does::Change, DEPLOYMENT, WHOLE, "description"),
        Operation::added("DeleteDeployment", Does::Delete, DEPLOYMENT, "{}").prepared(stages::check_deployment_is_unused).then(stages::deployed),
        Operation::added("CreateStage", Does::Create, STAGE, WHOLE).prepared(stages::check_new_stage).then(stages::changed),
        Operation::new("GetStage", Does::Get, STAGE, WHOLE),
        Operation::new("GetStages", Does::List, STAGE, r#"{ "item": ["{*}"] }"#).by(&[By::Owner]),
        patched!("UpdateStage", Does::Change, STAGE, WHOLE, "deploymentId description variables cacheClusterEnabled cacheClusterSize tracingEnabled accessLogSettings methodSettings").then(stages::changed),
        Operation::added("DeleteStage", Does::Delete, STAGE, "{}").then(stages::changed),
        Operation::added("FlushStageCache", Does::Change, STAGE, "{}").sets(r#"{ "flushedAt": "{millis}" }"#).then(stages::changed),
        Operation::added("CreateApiKey", Does::Create, KEY, WHOLE).prepared(stages::check_new_key),
        Operation::new("GetApiKey", Does::Answer(stages::key), KEY, "{}"),
        Operation::new("GetApiKeys", Does::Answer(stages::keys), KEY, "{}"),
        patched!("UpdateApiKey", Does::Change, KEY, WHOLE, "name description enabled customerId").then(stages::plans_changed),
        Operation::added("DeleteApiKey", Does::Decide(stages::delete_key), KEY, "{}").then(stages::plans_changed),
        Operation::added("CreateUsagePlan", Does::Create, PLAN, WHOLE),
        Operation::new("GetUsagePlan", Does::Get, PLAN, WHOLE),
        Operation::new("GetUsagePlans", Does::List, PLAN, ITEMS),
        patched!("UpdateUsagePlan", Does::Change, PLAN, WHOLE, "name description productCode apiStages throttle quota").then(stages::plans_changed),
        Operation::added("DeleteUsagePlan", Does::Delete, PLAN, "{}").then(stages::plans_changed),
        Operation::added("CreateUsagePlanKey", Does::Create, PLAN_KEY, WHOLE).then(stages::plans_changed),
        Operation::new("GetUsagePlanKey", Does::Get, PLAN_KEY, WHOLE),
        Operation::new("GetUsagePlanKeys", Does::List, PLAN_KEY, ITEMS).by(&[By::Owner]),
        Operation::added("DeleteUsagePlanKey", Does::Delete, PLAN_KEY, "{}").then(stages::plans_changed),
        Operation::added("CreateVpcLink", Does::Create, LINK, WHOLE),
        Operation::new("GetVpcLink", Does::Get, LINK, WHOLE),
        Operation::new("GetVpcLinks", Does::List, LINK, ITEMS),
        patched!("UpdateVpcLink", Does::Change, LINK, WHOLE, "name description"),
        Operation::added("DeleteVpcLink", Does::Delete, LINK, "{}"),
        Operation::new("GetAccount", Does::Answer(stages::account), ACCOUNT, "{}"),
        patched!("UpdateAccount", Does::Merge, ACCOUNT, WHOLE, "cloudwatchRoleArn"),
        Operation::new("GetTags", Does::ListTags, "", r#"{ "tags": "{tags}" }"#),
        Operation::added("TagResource", Does::Tag, "", "{}"),
        Operation::added("UntagResource", Does::Untag, "", "{}"),
    ],
    tagging: Tagging { arn: "resourceArn", pair: None, keys: "tagKeys", missing: (MISSING, "Invalid resource ARN specified {arn}") },
    pages: Pages { size: "limit", from: "position", next: "position" },
    invalid: INVALID,
    limit: "LimitExceededException",
};
