//! The SubscribeURL and UnsubscribeURL in SNS's messages. As on AWS they need no signature, because only the subscriber knows them.

use axum::routing::MethodFilter;
use drydock_kit::Origin::Aws;
use drydock_kit::refused;
use drydock_messaging::LINK_PATH;
use drydock_model::arn::{Scope, is_region_name};
use drydock_requests::Request;
use drydock_services::ALL;
use http::Uri;
use serde::Serialize;
use serde_json::json;

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::{Hooks, Host, Link, LinkResponse};

/// The resource of a link, as the only field of a request.
#[derive(Serialize)]
enum Subject {
    TopicArn(String),
    SubscriptionArn(String),
}

/// The request of ConfirmSubscription and Unsubscribe.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct LinkRequest {
    #[serde(flatten)]
    subject: Subject,
    token: String,
    /// See [`drydock_messaging::BY_LINK`].
    drydock_by_link: bool,
}

/// Adds the route of the links without a slash before their query, which stored messages and subscribers may still have.
pub(crate) struct FormerLinks;

impl Hooks for FormerLinks {
    fn packages(&self) -> &'static [&'static str] {
        &[]
    }

    fn link(&self) -> Option<Link> {
        Some(Link { route: LINK_PATH.to_owned(), ..link() })
    }
}

pub(super) fn link() -> Link {
    Link { package: "sns", method: MethodFilter::GET, route: format!("{LINK_PATH}/"), body_bytes_max: 0 }
}

pub(super) async fn follow(host: &dyn Host, uri: &Uri) -> Result<LinkResponse, ApiError> {
    let parameters = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
    let value =
        |name: &str| parameters.into_owned().find(|(key, _)| key == name).map_or_else(String::new, |(_, value)| value);
    let action = value("Action");
    let (subject, lookup) = match &*action {
        "ConfirmSubscription" => (Subject::TopicArn(value("TopicArn")), "GetTopicAttributes"),
        "Unsubscribe" => (Subject::SubscriptionArn(value("SubscriptionArn")), "GetSubscriptionAttributes"),
        _ => return Err(refused(Aws, "MissingAction", "The link has no valid Action.").into()),
    };
    let (Subject::TopicArn(arn) | Subject::SubscriptionArn(arn)) = &subject;
    let region = arn.split(':').nth(3).filter(|region| is_region_name(region)).unwrap_or(&host.home().region);
    let caller = Caller::root(Scope { region: region.to_owned(), account: host.home().account.clone() });
    // A link with an unknown resource or token is refused before it enters the log.
    host.call(&caller, "sns", lookup, json!(subject)).await?;
    let request = json!(LinkRequest { subject, token: value("Token"), drydock_by_link: true });
    host.dry_run(&Request::by_name(&ALL, "sns", &action, &request)?, &caller).await?;
    let document = host.call(&caller, "sns", &action, request).await?;
    Ok(LinkResponse::Operation { operation: action, fields: document })
}

#[cfg(test)]
mod tests {
    use drydock_messaging::BY_LINK;

    use super::*;

    #[test]
    fn a_link_has_the_fields_that_sns_reads() {
        let request = LinkRequest {
            subject: Subject::TopicArn("topic".to_owned()),
            token: "secret".to_owned(),
            drydock_by_link: true,
        };
        assert_eq!(json!(request), json!({ "TopicArn": "topic", "Token": "secret", BY_LINK: true }));
    }
}
