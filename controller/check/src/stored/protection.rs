//! The stored-only settings of secrets, parameters, keys and users, and the recorded services in front of an application.

use serde_json::{Value, json};

use super::{Kind, Setting, Source};
use crate::{Account, Unreadable};

/// IAM and CloudFront have no region, so only one region's check lists their resources.
const GLOBAL_REGION: &str = "us-east-1";

pub(super) const KINDS: &[Kind] = &[
    Kind {
        resource_type: "AWS::SecretsManager::Secret",
        source: Source::Function(|account| Ok(secrets(account))),
        id: "ARN",
        name: "Name",
        settings: &[
            Setting::at("RotationEnabled", "the secret isn't rotated"),
            Setting::at("ResourcePolicy", "this check evaluates the policy, but it restricts no request"),
        ],
    },
    Kind {
        resource_type: "AWS::SSM::Parameter",
        source: Source::Function(|account| Ok(parameters(account))),
        id: "Name",
        name: "Name",
        settings: &[Setting::at("Policies", "the parameter doesn't expire, and no notification is sent")],
    },
    Kind {
        resource_type: "AWS::SSM::Document",
        source: Source::List { operation: "ssm:ListDocuments", field: "DocumentIdentifiers" },
        id: "Name",
        name: "Name",
        settings: &[Setting::resource("its steps are neither checked nor run")],
    },
    Kind {
        resource_type: "AWS::SSM::Association",
        source: Source::List { operation: "ssm:ListAssociations", field: "Associations" },
        id: "AssociationId",
        name: "AssociationName",
        settings: &[Setting::resource("its document runs on no machine")],
    },
    Kind {
        resource_type: "AWS::IAM::User",
        source: Source::Function(|account| global(account, || account.list("iam:ListUsers", json!({}), "Users"))),
        id: "Arn",
        name: "UserName",
        settings: &[Setting::resource("the user's keys, groups and policies grant nothing")],
    },
    Kind {
        resource_type: "AWS::WAFv2::WebACL",
        source: Source::Function(web_acls),
        id: "ARN",
        name: "Name",
        settings: &[Setting::resource("no request is inspected or logged")],
    },
    Kind {
        resource_type: "AWS::CloudFront::Distribution",
        source: Source::Function(|account| global(account, || distributions(account))),
        id: "Id",
        name: "DomainName",
        settings: &[Setting::resource("no content is served, so its policies and functions aren't applied")],
    },
];

fn global(account: &Account<'_>, list: impl Fn() -> Result<Vec<Value>, Unreadable>) -> Result<Vec<Value>, Unreadable> {
    if account.is_offline() || account.query.scope.region == GLOBAL_REGION { list() } else { Ok(Vec::new()) }
}

fn secrets(account: &Account<'_>) -> Vec<Value> {
    let secrets = account.query.live_secrets().into_iter().filter(|secret| !secret.is_replica());
    let descriptions = secrets.map(|secret| {
        json!({
            "ARN": secret.document.arn, "Name": secret.document.name, "RotationEnabled": secret.document.rotation_enabled,
            "ResourcePolicy": !secret.policies.is_empty(),
        })
    });
    descriptions.collect()
}

fn parameters(account: &Account<'_>) -> Vec<Value> {
    let state = account.query.state;
    let parameters = state.scope_id(account.query.scope).into_iter().flat_map(|scope| state.parameters(scope, None));
    parameters.map(|row| json!({ "Name": row.document.name, "Policies": row.document.policies.len() })).collect()
}

fn web_acls(account: &Account<'_>) -> Result<Vec<Value>, Unreadable> {
    let in_scope = |scope: &str| {
        list_by_marker(account, "wafv2:ListWebACLs", json!({ "Scope": scope }), "", ["WebACLs", "NextMarker"])
    };
    Ok([in_scope("REGIONAL")?, in_scope("CLOUDFRONT")?].concat())
}

fn distributions(account: &Account<'_>) -> Result<Vec<Value>, Unreadable> {
    list_by_marker(account, "cloudfront:ListDistributions", json!({}), "/DistributionList", ["Items", "Marker"])
}

/// Collects the lists whose pages [`Account::list`] can't follow. The page is at `pointer`, and the request's field `marker` takes the
/// page's `NextMarker`.
fn list_by_marker(
    account: &Account<'_>,
    operation: &str,
    mut request: Value,
    pointer: &str,
    [list, marker]: [&str; 2],
) -> Result<Vec<Value>, Unreadable> {
    let mut items = Vec::new();
    loop {
        let response: Value = account.read(operation, &request)?;
        let page = response
            .pointer(pointer)
            .ok_or_else(|| Unreadable::Malformed(operation.to_owned(), format!("{pointer} is missing")))?;
        items.extend_from_slice(drydock_kit::resources::items(&page[list]));
        let Some(next) = page.get("NextMarker") else { return Ok(items) };
        request[marker] = next.clone();
    }
}
