//! Aliases: names for a version, which may send a share of the invocations to a second version.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::{Apply, AwsError, Query, State};

use crate::configuration::check_description;
use crate::names::{LATEST, Name, is_version, is_word};
use crate::proto::lambda::{
    AliasConfiguration, CreateAliasRequest, DeleteAliasRequest, DeleteAliasResponse, GetAliasRequest,
    ListAliasesRequest, ListAliasesResponse, UpdateAliasRequest,
};
use crate::wording::without_fields;
use crate::{check_revision, conflict, invalid, not_found, versions, violation};

impl AliasConfiguration {
    /// The second version with its share.
    pub(crate) fn second(&self) -> Option<(&str, f64)> {
        let (version, weight) = self.routing_config.as_ref()?.additional_version_weights.first_key_value()?;
        Some((version, *weight))
    }

    pub(crate) fn uses(&self, version: &str) -> bool {
        self.function_version() == version || self.second().is_some_and(|(second, _)| second == version)
    }
}

fn named<'a>(state: &State, function: Name<'a>, alias: &'a str) -> Result<Name<'a>, AwsError> {
    if !is_word(alias, 128) || is_version(alias) {
        return Err(violation(Aws, "name", alias, "satisfy regular expression pattern: (?!^[0-9]+$)([a-zA-Z0-9-_]+)"));
    }
    function.function(state).map(|_| function.with(alias))
}

fn find(state: &State, name: Name<'_>) -> Result<AliasConfiguration, AwsError> {
    name.alias(state)
        .ok_or_else(|| not_found(Origin::missing(&name.arn()), format!("Cannot find alias arn: {}", name.arn())))
}

fn store(apply: &mut Apply<'_>, name: Name<'_>, mut alias: AliasConfiguration) -> Result<AliasConfiguration, AwsError> {
    check_description(alias.description())?;
    alias.routing_config.take_if(|routing| routing.additional_version_weights.is_empty());
    if alias.routing_config.as_ref().is_some_and(|routing| routing.additional_version_weights.len() > 1) {
        return Err(invalid(Aws, "Number of items in AdditionalVersionWeights cannot be greater than 1"));
    }
    for version in alias.second().map(|(second, _)| second).into_iter().chain([alias.function_version()]) {
        if version.is_empty() || !is_version(version) {
            return Err(violation(
                Aws,
                "functionVersion",
                version,
                r"satisfy regular expression pattern: (\$LATEST|[0-9]+)",
            ));
        }
        name.with(version).version(apply.state)?;
    }
    match alias.second() {
        Some(_) if alias.uses(LATEST) => {
            return Err(without_fields(invalid(
                Aws,
                "$LATEST is not supported for an alias pointing to more than 1 version",
            )));
        }
        Some((second, _)) if second == alias.function_version() => {
            return Err(invalid(
                Aws,
                format!(
                    "Invalid function version {second}. Function version {second} is already included in routing configuration."
                ),
            ));
        }
        Some((_, weight)) if !(0.0..=1.0).contains(&weight) => {
            return Err(violation(
                Aws,
                "routingConfig.additionalVersionWeights",
                weight,
                "have a value from 0.0 to 1.0",
            ));
        }
        _ => {}
    }
    alias.revision_id = Some(apply.ids.uuid());
    apply.put_document(name.scope, &name.key(), &alias);
    Ok(alias)
}

pub(crate) fn remove(apply: &mut Apply<'_>, name: Name<'_>) {
    apply.remove_document::<AliasConfiguration>(name.scope, &name.key());
    crate::functions::forget_qualifier(apply, name);
}

pub(crate) fn create_alias(
    apply: &mut Apply<'_>,
    request: &CreateAliasRequest,
) -> Result<AliasConfiguration, AwsError> {
    let name = named(apply.state, Name::unqualified(apply.scope, request.function_name())?, request.name())?;
    if name.alias(apply.state).is_some() {
        return Err(conflict(format!("Alias already exists: {}", name.arn())));
    }
    let alias = AliasConfiguration {
        alias_arn: Some(name.arn()),
        name: request.name.clone(),
        function_version: request.function_version.clone(),
        description: Some(request.description().to_owned()),
        routing_config: request.routing_config.clone(),
        revision_id: None,
    };
    store(apply, name, alias)
}

pub(crate) fn update_alias(
    apply: &mut Apply<'_>,
    request: &UpdateAliasRequest,
) -> Result<AliasConfiguration, AwsError> {
    let name = named(apply.state, Name::unqualified(apply.scope, request.function_name())?, request.name())?;
    let mut alias = find(apply.state, name)?;
    check_revision(request.revision_id.as_deref(), alias.revision_id())?;
    alias.function_version = request.function_version.clone().or(alias.function_version);
    alias.description = request.description.clone().or(alias.description);
    alias.routing_config = request.routing_config.clone().or(alias.routing_config);
    store(apply, name, alias)
}

pub(crate) fn delete_alias(
    apply: &mut Apply<'_>,
    request: &DeleteAliasRequest,
) -> Result<DeleteAliasResponse, AwsError> {
    let name = named(apply.state, Name::unqualified(apply.scope, request.function_name())?, request.name())?;
    remove(apply, name);
    Ok(DeleteAliasResponse {})
}

pub(crate) fn get_alias(query: &Query<'_>, request: &GetAliasRequest) -> Result<AliasConfiguration, AwsError> {
    find(query.state, named(query.state, Name::unqualified(query.scope, request.function_name())?, request.name())?)
}

pub(crate) fn list_aliases(query: &Query<'_>, request: &ListAliasesRequest) -> Result<ListAliasesResponse, AwsError> {
    let name = Name::unqualified(query.scope, request.function_name())?;
    name.function(query.state)?;
    let is_wanted =
        |alias: &AliasConfiguration| request.function_version.as_deref().is_none_or(|version| alias.uses(version));
    let all = name.aliases(query.state).into_iter().filter(is_wanted);
    let (aliases, next_marker) =
        versions::page(all, &name.key(), (request.marker.as_deref(), request.max_items), |alias| {
            alias.name().to_owned()
        })?;
    Ok(ListAliasesResponse { next_marker, aliases })
}
