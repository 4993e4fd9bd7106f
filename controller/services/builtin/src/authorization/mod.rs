//! The IAM actions and resources of the built-in APIs.

mod ecs;
mod logs;
mod passed_roles;
mod systems_manager;

use drydock_kit::authorization::Source::{Custom, Names};
use drydock_kit::authorization::{ApiRequest, ArnForm, Authorization, Permission, on};

pub(crate) const APIS: &[Authorization] = &[ecs::API, logs::API, systems_manager::API, SECRETS_MANAGER, STS];

const SECRETS_MANAGER: Authorization = Authorization {
    complete: |request, permission| {
        if request.operation == "GetSecretValue" {
            request.copy_keys(&[("secretsmanager:VersionId", "VersionId")], &mut permission.keys);
        }
    },
    parts: |request| {
        let second = match request.operation {
            "BatchGetSecretValue" if request.fields["Filters"].as_array().is_some_and(|all| !all.is_empty()) => {
                "ListSecrets"
            }
            "ValidateResourcePolicy" => "PutResourcePolicy",
            _ => return Vec::new(),
        };
        let of = |operation| Permission::of(request.state, request.scope, "secretsmanager", operation, request.fields);
        vec![of(request.operation), of(second)]
    },
    ..Authorization::new(
        "secretsmanager",
        &[on("BatchGetSecretValue GetRandomPassword ListSecrets", &[]), on("*", &[Custom(secrets)])],
    )
};

const STS: Authorization = Authorization {
    arns: ArnForm::WithoutRegion,
    // The caller takes the role for itself.
    passed_roles: |_| Vec::new(),
    ..Authorization::new(
        "sts",
        &[
            on(
                "AssumeRole",
                &[Custom(|request| request.texts("RoleArn").map(|role| request.role_arn(role)).collect())],
            ),
            on("GetFederationToken", &[Names("federated-user/", "Name")]),
            on("GetCallerIdentity GetSessionToken", &[]),
        ],
    )
};

/// A secret's ARN ends with six characters that requests may leave out.
fn secrets(request: &ApiRequest<'_>) -> Vec<String> {
    let arn = |id: &str| match request.state.secret_by_id(request.scope, id) {
        Ok(row) => row.document.arn().to_owned(),
        Err(_) if id.starts_with("arn:") => request.arn("", id),
        Err(_) => request.arn("secret:", &format!("{id}-??????")),
    };
    request.texts("SecretId Name").map(arn).collect()
}
