//! Code signing configurations. They are only stored: no signature is verified.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::{Apply, AwsError, Document, Query, Scope, State, refused, time_text};
use drydock_model::arn::partition;

use crate::configuration::check_description;
use crate::names::Name;
use crate::proto::lambda::{
    CodeSigningConfig, CodeSigningPolicy, CreateCodeSigningConfigRequest, CreateCodeSigningConfigResponse,
    DeleteCodeSigningConfigRequest, DeleteCodeSigningConfigResponse, DeleteFunctionCodeSigningConfigRequest,
    DeleteFunctionCodeSigningConfigResponse, GetCodeSigningConfigRequest, GetCodeSigningConfigResponse,
    GetFunctionCodeSigningConfigRequest, GetFunctionCodeSigningConfigResponse, ListCodeSigningConfigsRequest,
    ListCodeSigningConfigsResponse, ListFunctionsByCodeSigningConfigRequest, ListFunctionsByCodeSigningConfigResponse,
    PutFunctionCodeSigningConfigRequest, PutFunctionCodeSigningConfigResponse, UpdateCodeSigningConfigRequest,
    UpdateCodeSigningConfigResponse,
};
use crate::proto::state::{LambdaFunction, LambdaSigningConfig};
use crate::wording::without_fields;
use crate::{check_length, conflict, not_found, settings, versions, violation};

/// The part of an ARN that marks a configuration.
pub(crate) const SIGNING_ARN_MARK: &str = ":code-signing-config:";
/// Signing profiles of a configuration. More are refused.
const PROFILES_MAX: usize = 20;

impl Document for LambdaSigningConfig {
    const KIND: &'static str = "lambda:signing-config";
}

pub(crate) fn signing_config(state: &State, scope: &Scope, arn: &str) -> Result<LambdaSigningConfig, AwsError> {
    state.document(scope, arn).ok_or_else(|| {
        without_fields(not_found(
            Origin::missing(&arn),
            format!("The Lambda code signing configuration {arn:.256} can not be found."),
        ))
    })
}

/// Checks the configuration that a function names.
pub(crate) fn check_signing_config(apply: &Apply<'_>, arn: &str) -> Result<(), AwsError> {
    let config = signing_config(apply.state, apply.scope, arn);
    let message =
        "The code signing configuration cannot be found. Check that the provided configuration is not deleted";
    config.map(drop).map_err(|_| {
        refused(Origin::missing(&arn), "CodeSigningConfigNotFoundException", format!("{message}: {arn:.256}."))
    })
}

fn store(apply: &mut Apply<'_>, mut stored: LambdaSigningConfig) -> Result<Option<CodeSigningConfig>, AwsError> {
    let config = stored.config.get_or_insert_default();
    check_description(config.description())?;
    let field = "allowedPublishers.signingProfileVersionArns";
    match config.allowed_publishers.as_ref().map(|publishers| publishers.signing_profile_version_arns.len()) {
        None | Some(0) => return Err(violation(Aws, field, "[]", "have length greater than or equal to 1")),
        Some(count) => check_length(field, count, PROFILES_MAX)?,
    }
    let policies = config.code_signing_policies.get_or_insert_default();
    policies.untrusted_artifact_on_deployment.get_or_insert(CodeSigningPolicy::Warn.into());
    config.last_modified = Some(time_text(apply.now, "+0000"));
    let arn = config.code_signing_config_arn().to_owned();
    apply.put_document(apply.scope, &arn, &stored);
    Ok(stored.config)
}

pub(crate) fn create_code_signing_config(
    apply: &mut Apply<'_>,
    request: &CreateCodeSigningConfigRequest,
) -> Result<CreateCodeSigningConfigResponse, AwsError> {
    settings::check_tags(&request.tags)?;
    let Scope { region, account } = apply.scope;
    let id = format!("csc-{:.17}", apply.ids.hex32());
    let config = CodeSigningConfig {
        code_signing_config_arn: Some(format!(
            "arn:{}:lambda:{region}:{account}{SIGNING_ARN_MARK}{id}",
            partition(region)
        )),
        code_signing_config_id: Some(id),
        description: Some(request.description().to_owned()),
        allowed_publishers: request.allowed_publishers.clone(),
        code_signing_policies: request.code_signing_policies,
        last_modified: None,
    };
    let code_signing_config = store(apply, LambdaSigningConfig { config: Some(config), tags: request.tags.clone() })?;
    Ok(CreateCodeSigningConfigResponse { code_signing_config })
}

pub(crate) fn update_code_signing_config(
    apply: &mut Apply<'_>,
    request: &UpdateCodeSigningConfigRequest,
) -> Result<UpdateCodeSigningConfigResponse, AwsError> {
    let mut stored = signing_config(apply.state, apply.scope, request.code_signing_config_arn())?;
    let config = stored.config.get_or_insert_default();
    config.description = request.description.clone().or(config.description.take());
    config.allowed_publishers = request.allowed_publishers.clone().or(config.allowed_publishers.take());
    config.code_signing_policies = request.code_signing_policies.or(config.code_signing_policies);
    Ok(UpdateCodeSigningConfigResponse { code_signing_config: store(apply, stored)? })
}

pub(crate) fn delete_code_signing_config(
    apply: &mut Apply<'_>,
    request: &DeleteCodeSigningConfigRequest,
) -> Result<DeleteCodeSigningConfigResponse, AwsError> {
    let arn = request.code_signing_config_arn();
    signing_config(apply.state, apply.scope, arn)?;
    let functions = apply.state.documents::<LambdaFunction>(apply.scope, "");
    if let Some(user) = functions.iter().find(|function| function.code_signing_config_arn() == arn) {
        return Err(conflict(format!("The function {} still uses the code signing configuration.", user.name)));
    }
    apply.remove_document::<LambdaSigningConfig>(apply.scope, arn);
    Ok(DeleteCodeSigningConfigResponse {})
}

pub(crate) fn get_code_signing_config(
    query: &Query<'_>,
    request: &GetCodeSigningConfigRequest,
) -> Result<GetCodeSigningConfigResponse, AwsError> {
    let stored = signing_config(query.state, query.scope, request.code_signing_config_arn())?;
    Ok(GetCodeSigningConfigResponse { code_signing_config: stored.config })
}

pub(crate) fn list_code_signing_configs(
    query: &Query<'_>,
    request: &ListCodeSigningConfigsRequest,
) -> Result<ListCodeSigningConfigsResponse, AwsError> {
    let configs =
        query.state.documents::<LambdaSigningConfig>(query.scope, "").into_iter().filter_map(|stored| stored.config);
    let position = (request.marker.as_deref(), request.max_items);
    let (code_signing_configs, next_marker) = versions::page(configs, "ListCodeSigningConfigs", position, |config| {
        config.code_signing_config_id().to_owned()
    })?;
    Ok(ListCodeSigningConfigsResponse { next_marker, code_signing_configs })
}

fn assign(apply: &mut Apply<'_>, function: &str, arn: Option<String>) -> Result<LambdaFunction, AwsError> {
    settings::update(apply, function, |function| {
        function.code_signing_config_arn = arn;
        Ok(())
    })
}

pub(crate) fn put_function_code_signing_config(
    apply: &mut Apply<'_>,
    request: &PutFunctionCodeSigningConfigRequest,
) -> Result<PutFunctionCodeSigningConfigResponse, AwsError> {
    check_signing_config(apply, request.code_signing_config_arn())?;
    let function = assign(apply, request.function_name(), request.code_signing_config_arn.clone())?;
    Ok(PutFunctionCodeSigningConfigResponse {
        code_signing_config_arn: function.code_signing_config_arn,
        function_name: Some(function.name),
    })
}

pub(crate) fn delete_function_code_signing_config(
    apply: &mut Apply<'_>,
    request: &DeleteFunctionCodeSigningConfigRequest,
) -> Result<DeleteFunctionCodeSigningConfigResponse, AwsError> {
    assign(apply, request.function_name(), None).map(|_| DeleteFunctionCodeSigningConfigResponse {})
}

pub(crate) fn get_function_code_signing_config(
    query: &Query<'_>,
    request: &GetFunctionCodeSigningConfigRequest,
) -> Result<GetFunctionCodeSigningConfigResponse, AwsError> {
    let function = Name::parse(query.scope, request.function_name(), None)?.function(query.state)?;
    Ok(GetFunctionCodeSigningConfigResponse {
        function_name: function.code_signing_config_arn.is_some().then_some(function.name),
        code_signing_config_arn: function.code_signing_config_arn,
    })
}

pub(crate) fn list_functions_by_code_signing_config(
    query: &Query<'_>,
    request: &ListFunctionsByCodeSigningConfigRequest,
) -> Result<ListFunctionsByCodeSigningConfigResponse, AwsError> {
    let arn = request.code_signing_config_arn();
    signing_config(query.state, query.scope, arn)?;
    let names =
        query.state.names_of::<LambdaFunction>(query.scope, "", |function| function.code_signing_config_arn() == arn);
    let arns = names.iter().map(|function| Name { scope: query.scope, function, qualifier: None }.arn());
    let (function_arns, next_marker) =
        versions::page(arns, arn, (request.marker.as_deref(), request.max_items), String::clone)?;
    Ok(ListFunctionsByCodeSigningConfigResponse { next_marker, function_arns })
}
