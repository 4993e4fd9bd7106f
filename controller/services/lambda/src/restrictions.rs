//! The requests that AWS refuses, or may refuse.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{entries, text};
use drydock_kit::{Advisory, AwsError, Basis, Query, Restriction};
use serde_json::Value;

use crate::names::Name;
use crate::proto::state::LambdaVersion;
use crate::{invalid, layers, runtimes, violation, wording};

pub(crate) static ALL: [&Restriction; 5] = [&RUNTIME, &STATEMENT_ID, &TAGS, &CONCURRENCY, &EVENT_SETTINGS];

/// A template names a zip that S3 doesn't have here.
pub static MISSING_CODE: Advisory = Advisory {
    name: "lambda-missing-code",
    resource_type: "AWS::Lambda::Function",
    basis: Basis::UnknownName,
    stands: |query, name| {
        latest(query, name).and_then(|version| version.code).is_some_and(|code| !code.problem.is_empty())
    },
    ..Advisory::INFERRED
};

/// The same for a layer.
pub static MISSING_LAYER: Advisory = Advisory {
    name: "lambda-missing-layer",
    resource_type: "AWS::Lambda::LayerVersion",
    basis: Basis::UnknownName,
    stands: layers::lacks_files,
    ..Advisory::INFERRED
};

/// A malformed name has an error of its own.
fn names_function(query: &Query<'_>, request: &Value) -> bool {
    let name = request["FunctionName"].as_str().or(request["Resource"].as_str());
    name.is_some_and(|name| Name::parse(query.scope, name, None).is_ok())
}

fn latest(query: &Query<'_>, name: &str) -> Option<LambdaVersion> {
    Name::parse(query.scope, name, None).ok()?.version(query.state).ok()
}

static RUNTIME: Restriction = Restriction::new(
    &["lambda:CreateFunction", "lambda:UpdateFunctionConfiguration"],
    |_, request| match request["Runtime"].as_str().filter(|runtime| runtimes::is_retired(runtime)) {
        Some(runtime) => Err(invalid(
            Aws,
            format!(
                "The runtime parameter of {runtime} is no longer supported for creating or updating AWS Lambda functions. We \
                 recommend you use a supported runtime while creating or updating functions."
            ),
        )),
        None => Ok(()),
    },
);

static STATEMENT_ID: Restriction =
    Restriction::new(&["lambda:AddPermission"], |_, request| {
        match request["StatementId"].as_str().filter(|id| id.contains('.')) {
            Some(id) => Err(violation(Aws, "statementId", id, "satisfy regular expression pattern: ([a-zA-Z0-9-_]+)")),
            None => Ok(()),
        }
    });

static TAGS: Restriction =
    Restriction::new(&["lambda:TagResource", "lambda:UntagResource"], judge_tags).only_if(names_function);

fn judge_tags(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    wording::check_taggable(query, &text(&request["Resource"]))?;
    if request.get("Tags").is_none() && request.get("TagKeys").is_none() {
        return Err(invalid(Aws, "An error occurred and the request cannot be processed."));
    }
    Ok(())
}

static CONCURRENCY: Restriction = Restriction::new(&["lambda:PutFunctionConcurrency"],
|query, request| match Name::parse(query.scope, &text(&request["FunctionName"]), None)?.qualifier {
        Some(_) => Err(invalid(
            Aws,
            "This operation is permitted on Lambda functions only. Aliases and versions do not support this operation. Please \
             specify either a function name or an unqualified function ARN.",
        )),
        None => Ok(()),
    }).only_if(names_function);

static EVENT_SETTINGS: Restriction = Restriction::new(
    &["lambda:PutFunctionEventInvokeConfig", "lambda:UpdateFunctionEventInvokeConfig"],
    judge_event_settings,
)
.only_if(names_function);

fn judge_event_settings(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    if ["MaximumRetryAttempts", "MaximumEventAgeInSeconds", "DestinationConfig"]
        .iter()
        .all(|field| request[field].is_null())
    {
        return Err(invalid(Aws, "You must specify at least one of error handling or destination setting."));
    }
    for (_, setting) in entries(&request["DestinationConfig"]) {
        let arn = text(&setting["Destination"]);
        if Name::parse(query.scope, &arn, None).is_ok_and(|name| name.version(query.state).is_err()) {
            return Err(invalid(Aws, format!("The destination ARN {arn} is invalid.")));
        }
    }
    Ok(())
}
