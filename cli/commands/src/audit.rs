//! `drydock audit`: the audit trail of all controllers.

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::flags;
use drydock_client::output::Table;
use drydock_proto::control::LookupEventsRequest;
use serde_json::{Value, json};

/// The filters.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// Shows only the requests of this user or task role.
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Shows only the requests for the service or other resource with this name or ARN.
    #[arg(long, visible_alias = "service", value_name = "NAME")]
    resource: Option<String>,
    /// Shows only the requests that are at most this old, such as 1h.
    #[arg(long, value_name = "DURATION", value_parser = flags::seconds)]
    since: Option<u64>,
    /// Shows this many of the most recent requests, at most 10000.
    #[arg(long, default_value_t = 100)]
    limit: u32,
}

/// Runs the command.
///
/// # Errors
/// A request fails.
pub async fn run(context: &Context, arguments: Arguments) -> Result<(), Failure> {
    let Arguments { user, resource, since, limit } = arguments;
    let (user, resource) = (user.unwrap_or_default(), resource.unwrap_or_default());
    let request = LookupEventsRequest { user, resource, max_age_seconds: since.unwrap_or_default(), limit, own: false };
    let found = context.client.ask(Kind::Read, request).await?;
    for name in &found.unreachable {
        context.screen.note(&format!(
            "Controller {name} didn't respond, so the refusals and reads that it recorded are missing."
        ));
    }
    let events: Vec<Value> = found.events.iter().filter_map(|line| serde_json::from_str(line).ok()).collect();
    context.screen.answer(&json!({ "Records": events }), || {
        let mut table = Table::new(&["TIME", "USER", "FROM", "ACTION", "RESOURCE", "RESULT"]).spare(&["FROM"]);
        events.iter().for_each(|event| table.row(row(event)));
        table
    })
}

fn row(event: &Value) -> [String; 6] {
    let text = |path| event.pointer(path).and_then(Value::as_str).filter(|text| !text.is_empty()).unwrap_or("-");
    let action = format!("{}:{}", text("/eventSource").trim_end_matches(".amazonaws.com"), text("/eventName"));
    let resource = text("/resources/0/ARN");
    let success = event["additionalEventData"]["durationSeconds"]
        .as_u64()
        .map_or_else(|| "OK".to_owned(), |seconds| format!("after {seconds} s"));
    let (resource, result) =
        (resource.splitn(6, ':').nth(5).unwrap_or(resource), event["errorCode"].as_str().unwrap_or(&success));
    // Refused callers choose some of these texts.
    [text("/eventTime"), text("/userIdentity/userName"), text("/sourceIPAddress"), &action, resource, result]
        .map(|cell| cell.replace(char::is_control, "?"))
}
