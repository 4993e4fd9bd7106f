//! Aliases, which divide new executions between one or two versions.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::table::rows::{set, text};
use drydock_kit::table::template::seconds;
use drydock_kit::table::{Answered, Decided, Members, Records, Row, typed};
use drydock_kit::{AwsError, Millis, Query, Violations, refused};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::machines::{self, split_arn};
use crate::table::INVALID;
use crate::versions::{self, row_name};
use crate::{last_part, requests};

/// Aliases of one state machine. Further aliases are refused.
const ALIASES_MAX: usize = 100;
const NOT_FOUND: &str = "Request references a resource that does not exist.";

/// Under MACHINE:NAME.
#[derive(Serialize, Deserialize)]
pub(crate) struct Alias {
    arn: String,
    description: Option<String>,
    routes: Vec<Route>,
    created_at: Millis,
    updated_at: Millis,
}

impl Row for Alias {
    const PREFIX: &'static str = "stepfunctions/alias/";
}

#[derive(Serialize, Deserialize, PartialEq)]
struct Route {
    #[serde(rename = "stateMachineVersionArn")]
    version_arn: String,
    /// In percent.
    weight: i64,
}

/// The fields that a creation and an update share.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Settings {
    description: Option<String>,
    routing_configuration: Option<Vec<Route>>,
}

impl Alias {
    pub(crate) fn name(&self) -> &str {
        last_part(&self.arn)
    }

    pub(crate) fn version_arns(self) -> Vec<String> {
        self.routes.into_iter().map(|route| route.version_arn).collect()
    }

    /// The ARN of the version for one execution.
    pub(crate) fn choose(self, random: u128) -> Option<String> {
        let mut percentile = i64::try_from(random % 100).ok()?;
        for route in self.routes {
            if percentile < route.weight {
                return Some(route.version_arn);
            }
            percentile -= route.weight;
        }
        None
    }

    fn summary(&self) -> Value {
        json!({ "stateMachineAliasArn": self.arn, "creationDate": seconds(self.created_at) })
    }
}

fn not_found(arn: &str) -> AwsError {
    refused(Origin::missing(arn), "ResourceNotFound", NOT_FOUND)
}

pub(crate) fn find(records: &Records<'_>, arn: &str) -> Option<Alias> {
    Alias::get(records, row_name(arn)).filter(|alias| alias.arn == arn)
}

/// The aliases of a state machine, or those that name a version.
pub(crate) fn of(records: &Records<'_>, arn: &str) -> Vec<Alias> {
    let (machine_arn, qualifier) = split_arn(arn);
    let prefix = format!("{}:", last_part(machine_arn));
    let aliases = Alias::under(records, &prefix).map(|(_, alias)| alias);
    aliases.filter(|alias| qualifier.is_none() || alias.routes.iter().any(|route| route.version_arn == arn)).collect()
}

fn listed(routes: &[Route], show: fn(&Route) -> String) -> String {
    format!("[{}]", routes.iter().map(show).collect::<Vec<_>>().join(", "))
}

pub(crate) fn screen(query: &Query<'_>, request: &Members) -> Result<(), AwsError> {
    requests::check_write(query, request)?;
    let settings: Settings = typed(request)?;
    let Some(routes) = settings.routing_configuration else {
        let missing =
            || refused(Aws, INVALID, "Either the description or the routing configuration must be specified.");
        return settings.description.map(drop).ok_or_else(missing);
    };
    let mut violations = Violations::default();
    if let Some(name) = request.get("name").and_then(Value::as_str) {
        let is_valid = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte))
            && !name.bytes().all(|byte| byte.is_ascii_digit());
        violations.length("name", name, 1..=80);
        violations.pattern("name", name, r"^(?=.*[a-zA-Z_\-\.])[a-zA-Z0-9_\-\.]+$", is_valid);
    }
    let shown = listed(&routes, |route| {
        format!("RoutingConfigurationListItem(stateMachineVersionArn={}, weight={})", route.version_arn, route.weight)
    });
    violations.items("routingConfiguration", &shown, routes.len(), 1..=2);
    for (route, number) in routes.iter().zip(1_u32..) {
        violations.range(&format!("routingConfiguration.{number}.member.weight"), route.weight, 0..=100);
    }
    violations.finish(INVALID)?;
    let arns = listed(&routes, |route| format!("{:.256}", route.version_arn));
    let message = if !routes.iter().all(|route| versions::is_version(&route.version_arn)) {
        format!("Routing configuration must contain state machine version ARNs. Received: {arns}")
    } else if matches!(&routes[..], [first, second] if first.version_arn == second.version_arn) {
        format!("Routing configuration must contain distinct state machine version ARNs. Received: {arns}")
    } else if routes.iter().map(|route| route.weight).sum::<i64>() != 100 {
        let weights = listed(&routes, |route| route.weight.to_string());
        format!("Sum of routing configuration weights must equal 100. Received: {weights}")
    } else {
        return Ok(());
    };
    Err(refused(Aws, INVALID, message))
}

fn check_versions(records: &Records<'_>, alias: &Alias) -> Result<(), AwsError> {
    for route in &alias.routes {
        if split_arn(&route.version_arn).0 != split_arn(&alias.arn).0 {
            return Err(records.invalid(Aws, "The versions of an alias must belong to one state machine."));
        }
        versions::find(records, &route.version_arn).ok_or_else(|| not_found(&route.version_arn))?;
    }
    Ok(())
}

pub(crate) fn create(records: &Records<'_>, request: &Members) -> Result<Decided, AwsError> {
    let Settings { description, routing_configuration } = typed(request)?;
    let no_route = || refused(Aws, "ResourceNotFound", NOT_FOUND);
    let routes = routing_configuration.ok_or_else(no_route)?;
    let (machine_arn, _) = split_arn(&routes.first().ok_or_else(no_route)?.version_arn);
    let arn = format!("{machine_arn}:{}", text(request, "name"));
    if let Some(known) = find(records, &arn) {
        if known.routes != routes || known.description != description {
            let message = "Failed to create alias because an alias with the same name and a different routing configuration \
                           already exists.";
            return Err(refused(Aws, "ConflictException", message));
        }
        return Ok((Vec::new(), set(known.summary())));
    }
    if of(records, machine_arn).len() >= ALIASES_MAX {
        return Err(refused(
            Origin::Quota,
            "ServiceQuotaExceededException",
            format!("A state machine can have {ALIASES_MAX} aliases."),
        ));
    }
    let alias = Alias { arn, description, routes, created_at: records.now, updated_at: records.now };
    check_versions(records, &alias)?;
    Ok((vec![alias.put(row_name(&alias.arn))], set(alias.summary())))
}

pub(crate) fn update(records: &Records<'_>, request: &Members) -> Result<Decided, AwsError> {
    let settings: Settings = typed(request)?;
    let known = find(records, text(request, "stateMachineAliasArn"))
        .ok_or_else(|| not_found(text(request, "stateMachineAliasArn")))?;
    let alias = Alias {
        description: settings.description.or(known.description),
        routes: settings.routing_configuration.unwrap_or(known.routes),
        updated_at: records.now,
        ..known
    };
    check_versions(records, &alias)?;
    Ok((vec![alias.put(row_name(&alias.arn))], set(json!({ "updateDate": seconds(records.now) }))))
}

#[allow(clippy::unnecessary_wraps, reason = "the signature of an operation")]
pub(crate) fn delete(records: &Records<'_>, request: &Members) -> Result<Decided, AwsError> {
    let removal = find(records, text(request, "stateMachineAliasArn")).map(|alias| Alias::remove(row_name(&alias.arn)));
    Ok((Vec::from_iter(removal), Members::new()))
}

pub(crate) fn describe(records: &Records<'_>, request: &Members) -> Answered {
    let alias = find(records, text(request, "stateMachineAliasArn"))
        .ok_or_else(|| not_found(text(request, "stateMachineAliasArn")))?;
    Ok(set(json!({
        "stateMachineAliasArn": alias.arn, "name": alias.name(), "description": alias.description,
        "routingConfiguration": alias.routes, "creationDate": seconds(alias.created_at), "updateDate": seconds(alias.updated_at),
    })))
}

pub(crate) fn list(records: &Records<'_>, request: &Members) -> Answered {
    let arn = text(request, "stateMachineArn");
    machines::select(records, arn, 0)?;
    let items = of(records, arn).iter().map(|alias| (alias.name().to_owned(), alias.summary())).collect();
    requests::page(request, "stateMachineAliases", items)
}
