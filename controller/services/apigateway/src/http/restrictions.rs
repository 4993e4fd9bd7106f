//! The routes that AWS refuses, but that releases accepted.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::text;
use drydock_kit::table::{Record, Records, rows};
use drydock_kit::{AwsError, Query, Restriction, refused};
use serde_json::Value;

use super::{ROUTE, TABLE};
use crate::under;

/// Two routes that differ only in the names of their variables.
pub(crate) static VARIABLES: Restriction =
    Restriction::new(&["apigatewayv2:CreateRoute", "apigatewayv2:UpdateRoute"], judge);

fn routes(query: &Query<'_>, api: &str) -> Vec<Record> {
    under(&Records::new(&TABLE, query.state, query.scope), ROUTE, api)
}

/// A route's key without the names of its variables.
fn shape(key: &str) -> String {
    let segments = key.split('/').map(|segment| match segment.starts_with('{') {
        true if segment.ends_with("+}") => "{+}",
        true => "{}",
        false => segment,
    });
    segments.collect::<Vec<_>>().join("/")
}

fn judge(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let Some(key) = request["RouteKey"].as_str().filter(|key| key.contains('{')) else { return Ok(()) };
    let wanted = shape(key);
    for Record { members: route, .. } in routes(query, &text(&request["ApiId"])) {
        let other = rows::text(&route, "RouteKey");
        if other != key && shape(other) == wanted && route.get("RouteId") != request.get("RouteId") {
            let problem = "has a conflicting variable on the same hierarchical level as";
            return Err(refused(
                Aws,
                "ConflictException",
                format!("The provided route key \"{key:.512}\" {problem} \"{other}\""),
            ));
        }
    }
    Ok(())
}
