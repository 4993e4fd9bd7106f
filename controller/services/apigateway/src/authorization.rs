//! The IAM actions and resources of API Gateway, which are the methods and paths of its requests in HTTP.

use drydock_kit::authorization::Source::Custom;
use drydock_kit::authorization::{ApiRequest, ArnForm, Authorization, Permission, Row, on};
use drydock_kit::{Model, Registry};

pub(crate) const APIS: &[Authorization] = &[api("apigateway"), api("apigatewayv2")];

const ROWS: &[Row] = &[on("*", &[Custom(path)])];

const fn api(package: &'static str) -> Authorization {
    Authorization {
        prefix: "apigateway",
        arns: ArnForm::WithoutAccount,
        complete: add_method,
        ..Authorization::new(package, ROWS)
    }
}

fn model(request: &ApiRequest<'_>) -> Option<&'static Model<'static>> {
    Registry::of(request.state).model(request.api.package)
}

fn path(request: &ApiRequest<'_>) -> Vec<String> {
    let segment = |field: &str| match field {
        // The path of a request about tags has a whole ARN as one segment.
        "resourceArn" | "ResourceArn" => {
            Some(request.whole_arn(request.text(field)?).replace(':', "%3A").replace('/', "%2F"))
        }
        _ => Some(request.text(field)?.replace('/', "%2F")),
    };
    let path = model(request).and_then(|model| model.path_of(request.operation, &segment));
    Vec::from_iter(path.map(|path| request.arn("", path.strip_prefix("/v2").unwrap_or(&path))))
}

fn add_method(request: &ApiRequest<'_>, permission: &mut Permission) {
    let Some(method) = model(request).and_then(|model| model.method_of(request.operation)) else { return };
    permission.policy_action = Some(format!("apigateway:{method}"));
}
