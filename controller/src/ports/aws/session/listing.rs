//! DescribeSessions' filters and pages. Pure.

use aws_smithy_types::DateTime;
use aws_smithy_types::date_time::Format;
use drydock_kit::Origin::Aws;
use drydock_kit::{AwsError, Millis, Violations, refused, timestamp};
use drydock_model::pagination::Page;
use drydock_proto::json::WireEnum as _;
use drydock_proto::ssm::{
    AccessType, DescribeSessionsRequest, DescribeSessionsResponse, Session, SessionFilter, SessionFilterKey,
    SessionState, SessionStatus,
};

/// AWS's limits, beyond which a request is refused: the sessions of a page, the filters, and the characters of a filter's value.
const PAGE_MAX: u8 = 200;
const FILTERS_MAX: usize = 6;
const VALUE_CHARS_MAX: usize = 400;

/// The facts that Systems Manager shows of a session from its start.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Listing {
    pub(super) task_arn: String,
    /// As StartSession takes it.
    pub(super) target: String,
    pub(super) owner: String,
    pub(super) document: String,
    pub(super) reason: Option<String>,
    pub(super) started_at: Millis,
}

/// A session that hasn't ended.
#[derive(Debug, PartialEq)]
pub(super) struct ActiveSession {
    pub(super) id: String,
    pub(super) status: SessionStatus,
    pub(super) listing: Listing,
}

impl ActiveSession {
    fn passes(&self, filter: &SessionFilter) -> bool {
        let (value, started_at) = (filter.value(), self.listing.started_at);
        match filter.key() {
            SessionFilterKey::InvokedAfter => time(value).is_some_and(|time| started_at >= time),
            SessionFilterKey::InvokedBefore => time(value).is_some_and(|time| started_at < time),
            SessionFilterKey::Target => self.listing.target == value,
            SessionFilterKey::Owner => self.listing.owner == value,
            SessionFilterKey::Status => SessionStatus::spelling(self.status.into()) == Some(value),
            SessionFilterKey::SessionId => self.id == value,
            SessionFilterKey::AccessType => AccessType::spelling(AccessType::Standard.into()) == Some(value),
            SessionFilterKey::Unspecified => false,
        }
    }

    fn render(self) -> Session {
        Session {
            session_id: Some(self.id),
            target: Some(self.listing.target),
            status: Some(self.status.into()),
            start_date: Some(timestamp(self.listing.started_at)),
            document_name: Some(self.listing.document),
            owner: Some(self.listing.owner),
            reason: self.listing.reason,
            access_type: Some(AccessType::Standard.into()),
            ..Session::default()
        }
    }
}

/// A time before 1970 counts as that year's start.
fn time(text: &str) -> Option<Millis> {
    let millis = DateTime::from_str(text, Format::DateTimeWithOffset).ok()?.to_millis().ok()?;
    Some(millis.max(0).unsigned_abs())
}

fn check(request: &DescribeSessionsRequest) -> Result<(), AwsError> {
    let mut violations = Violations::default();
    if request.state() == SessionState::Unspecified {
        violations.missing("state");
    }
    if let Some(count) = request.max_results {
        violations.range("maxResults", count.into(), 1..=PAGE_MAX.into());
    }
    violations.items("filters", "[…]", request.filters.len(), 0..=FILTERS_MAX);
    for (number, filter) in (1..).zip(request.filters.iter().take(FILTERS_MAX)) {
        let field = format!("filters.{number}.member.value");
        violations.length(&field, filter.value(), 1..=VALUE_CHARS_MAX);
        match filter.key() {
            SessionFilterKey::Unspecified => violations.missing(&format!("filters.{number}.member.key")),
            SessionFilterKey::InvokedAfter | SessionFilterKey::InvokedBefore if time(filter.value()).is_none() => {
                violations.add(&field, filter.value(), "Member must be a timestamp, such as 2024-08-29T00:00:00Z");
            }
            _ => {}
        }
    }
    violations.finish("ValidationException")
}

/// The page that a request asks for, in the order of the ids. Sessions that have ended aren't kept, so the history is empty.
pub(super) fn describe(
    mut sessions: Vec<ActiveSession>,
    request: &DescribeSessionsRequest,
) -> Result<DescribeSessionsResponse, AwsError> {
    check(request)?;
    let (token, limit) = (request.next_token.as_deref(), usize::from(PAGE_MAX));
    let page = Page::new("DescribeSessions", token, request.max_results, limit, limit)
        .map_err(|_| refused(Aws, "InvalidNextToken", "The specified token isn't valid."))?;
    sessions.retain(|session| {
        request.state() == SessionState::Active
            && page.after.as_ref().is_none_or(|after| session.id > *after)
            && request.filters.iter().all(|filter| session.passes(filter))
    });
    sessions.sort_by(|one, other| one.id.cmp(&other.id));
    let (sessions, next_token) = page.cut(sessions, |session| session.id.clone());
    Ok(DescribeSessionsResponse { sessions: sessions.into_iter().map(ActiveSession::render).collect(), next_token })
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use serde_json::{Value, json};

    use super::{ActiveSession, Listing, SessionStatus, describe};

    /// The ids of a page, and its token.
    fn page(request: &Value) -> Option<(String, Option<String>)> {
        let session = |id: &str, status, started_at| ActiveSession {
            id: id.to_owned(),
            status,
            listing: Listing { target: format!("ecs:{id}"), started_at, ..Listing::default() },
        };
        let sessions =
            vec![session("b", SessionStatus::Connecting, 2_000), session("a", SessionStatus::Connected, 1_000)];
        let response = describe(sessions, &serde_json::from_str(&request.to_string()).unwrap()).ok()?;
        Some((response.sessions.iter().map(|session| session.session_id()).collect(), response.next_token))
    }

    #[test]
    fn active_sessions_are_filtered() {
        for (key, value, expected) in [
            ("SessionId", "b", Some("b")),
            ("Target", "ecs:a", Some("a")),
            ("Status", "Connected", Some("a")),
            ("Owner", "ann", Some("")),
            ("AccessType", "Standard", Some("ab")),
            ("InvokedAfter", "1970-01-01T00:00:02Z", Some("b")),
            ("InvokedBefore", "1970-01-01T00:00:02Z", Some("a")),
            ("InvokedBefore", "yesterday", None),
        ] {
            let found = page(&json!({ "State": "Active", "Filters": [{ "key": key, "value": value }] }));
            assert_eq!(found.map(|(ids, _)| ids).as_deref(), expected, "{key} {value}");
        }
    }

    #[test]
    fn sessions_come_in_pages_and_have_no_history() {
        let (first, token) = page(&json!({ "State": "Active", "MaxResults": 1 })).unwrap();
        assert_eq!(first, "a");
        assert_eq!(page(&json!({ "State": "Active", "NextToken": token })), Some(("b".to_owned(), None)));
        assert_eq!(page(&json!({ "State": "History" })), Some((String::new(), None)));
        assert_eq!(page(&json!({})), None);
    }
}
