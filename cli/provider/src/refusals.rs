//! Finds the cluster's refusal behind an error of the provider, and decides by its origin whether AWS would refuse too.

use std::collections::BTreeSet;

use drydock_model::error::{ORIGIN_HEADER, Origin, Premise};
use drydock_stand_ins::is_placeholder;
use http::Response;
use percent_encoding::percent_decode_str;
use serde::Deserialize;

use crate::note::Blame;

/// A write is retried this often for the same lasting reason.
const REPEATS_MAX: usize = 2;
const REQUEST_ID_HEADERS: [&str; 2] = ["x-amzn-requestid", "x-amz-request-id"];

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Refusal {
    pub(crate) origin: Origin,
    request_id: Option<String>,
    pub(crate) message: Option<String>,
}

#[derive(Deserialize)]
struct JsonError {
    #[serde(alias = "Message")]
    message: String,
}

impl Refusal {
    /// `None` unless the response is a refusal that names its origin.
    pub(crate) fn of(response: &Response<Vec<u8>>) -> Option<Self> {
        let header = |name: &str| response.headers().get(name)?.to_str().ok();
        let origin = Origin::parse(&percent_decode_str(header(ORIGIN_HEADER)?).decode_utf8().ok()?)?;
        let request_id = REQUEST_ID_HEADERS.into_iter().find_map(header).map(str::to_owned);
        let message = message_in(&String::from_utf8_lossy(response.body())).filter(|message| !message.is_empty());
        Some(Self { origin, request_id, message })
    }

    /// The provider repeats some writes for minutes, because AWS may be slow to show a new resource. Drydock never is.
    pub(crate) fn ends_retries<'a>(&self, earlier: impl Iterator<Item = &'a Self>) -> bool {
        let repeats = earlier.filter(|other| other.origin == self.origin && other.message == self.message);
        self.origin != Origin::Machine && repeats.count() >= REPEATS_MAX
    }
}

fn message_in(body: &str) -> Option<String> {
    if let Ok(error) = serde_json::from_str::<JsonError>(body) {
        return Some(error.message);
    }
    let (escaped, _) = body.split_once("<Message>")?.1.split_once("</Message>")?;
    let entities = [("&quot;", "\""), ("&apos;", "'"), ("&#39;", "'"), ("&lt;", "<"), ("&gt;", ">"), ("&amp;", "&")];
    Some(entities.iter().fold(escaped.to_owned(), |text, (entity, letter)| text.replace(entity, letter)))
}

/// The latest refusal that an error quotes. Most errors have the request's id. Those of AWS's first SDK for Go may have only the message.
pub(crate) fn quoted_in<'a>(
    error: &str,
    refusals: impl DoubleEndedIterator<Item = &'a Refusal> + Clone,
) -> Option<&'a Refusal> {
    let quotes = |part: &Option<String>| part.as_deref().is_some_and(|part| error.contains(part));
    let by_id = refusals.clone().rfind(|refusal| quotes(&refusal.request_id));
    by_id.or_else(|| refusals.rev().find(|refusal| quotes(&refusal.message)))
}

/// What is known about a resource whose change has failed.
pub(crate) struct Circumstances<'a> {
    /// The provider's error.
    pub(crate) error: &'a str,
    pub(crate) refusal: Option<&'a Refusal>,
    /// The ids and ARNs of the resources that the stack has really created.
    pub(crate) own: &'a BTreeSet<String>,
    /// Whether the resource refers to a stand-in or to a placeholder, or has an invented value.
    pub(crate) has_unknowns: bool,
    /// The ids, ARNs and names of the stand-ins that it refers to.
    pub(crate) stand_ins: Vec<&'a str>,
    /// The names of its arguments that have invented texts.
    pub(crate) invented_arguments: Vec<&'a str>,
    /// Whether a part of its name is invented, or a stand-in has that name.
    pub(crate) has_invented_name: bool,
    /// Whether it is a part of a resource outside the stack, as a record is of its zone.
    pub(crate) has_outside_parent: bool,
}

impl Circumstances<'_> {
    pub(crate) fn blame(&self) -> Blame {
        let Some(refusal) = self.refusal else {
            return if self.has_unknowns { Blame::Unknown } else { Blame::Provider };
        };
        // The provider's own words quote the resource's name, so only the cluster's message shows what the refusal is about.
        let message = refusal.message.as_deref().unwrap_or(self.error);
        // Some messages name the field instead of quoting its value.
        let words: Vec<String> =
            message.split(|letter: char| !letter.is_alphanumeric()).map(str::to_lowercase).collect();
        let is_named = |argument: &&str| words.iter().any(|word| word.ends_with(&argument.replace('_', "")));
        let quotes_unknown = is_placeholder(message)
            || self.invented_arguments.iter().any(is_named)
            || self.stand_ins.iter().any(|id| message.contains(id));
        match &refusal.origin {
            Origin::Gap => Blame::Gap,
            Origin::Machine => Blame::Machine,
            _ if quotes_unknown || self.has_invented_name || self.has_outside_parent => Blame::Unknown,
            // An ARN with blanks around it exists nowhere, and one of the stack's own names a resource of the wrong type.
            Origin::Missing(id) if id.trim().len() == id.len() && !self.own.contains(&**id) => Blame::Unknown,
            Origin::Given(Premise::Resource(id)) if !self.own.contains(&**id) => Blame::Unknown,
            Origin::Given(Premise::Scope) => Blame::Unknown,
            Origin::Given(Premise::Zones) if self.has_unknowns => Blame::Unknown,
            Origin::Quota => Blame::Quota,
            Origin::Aws | Origin::Given(_) | Origin::Missing(_) => Blame::Stack,
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    const INVENTED: &str = "xf0ff11fe012345678";

    fn refusal(origin: &str, id: &str, body: &str) -> Option<Refusal> {
        let response = Response::builder().header(ORIGIN_HEADER, origin).header("x-amzn-RequestId", id);
        Refusal::of(&response.body(body.as_bytes().to_vec()).unwrap())
    }

    #[test]
    fn a_refusal_is_read_from_json_and_from_xml() {
        for body in [
            r#"{"message": "No \"a\"."}"#,
            r#"{"Message": "No \"a\"."}"#,
            "<E><Message>No &quot;a&quot;.</Message></E>",
        ] {
            let read = refusal("missing%20vpc-1", "1", body).unwrap();
            assert_eq!((read.origin, read.message.as_deref()), (Origin::missing("vpc-1"), Some("No \"a\".")));
        }
        assert_eq!(refusal("gap", "1", r#"{"message": ""}"#).unwrap().message, None);
        assert_eq!(refusal("of a later release", "1", ""), None);
        assert_eq!(Refusal::of(&Response::new(Vec::new())), None);
    }

    #[test]
    fn an_error_is_traced_by_the_request_id_before_the_message() {
        let all = [("aws", "id-1"), ("gap", "id-2"), ("quota", "id-3")];
        let all = all.map(|(origin, id)| refusal(origin, id, r#"{"message": "It is refused."}"#).unwrap());
        let origin = |error| quoted_in(error, all.iter()).map(|refusal| refusal.origin.clone());
        assert_eq!(origin("RequestID: id-2, It is refused."), Some(Origin::Gap));
        assert_eq!(origin("Exception: It is refused."), Some(Origin::Quota));
        assert_eq!(origin("timeout while waiting"), None);
    }

    #[test]
    fn only_a_repeated_refusal_that_will_last_ends_the_retries() {
        let with = |origin, message: &str| refusal(origin, "1", &format!("<Message>{message}</Message>")).unwrap();
        for (one, expected) in
            [(with("missing%20a", "No."), true), (with("aws", "No."), true), (with("machine", "No."), false)]
        {
            assert_eq!(one.ends_retries([&one, &one].into_iter()), expected, "{one:?}");
            assert!(!one.ends_retries([&one, &with("missing%20a", "Other."), &with("quota", "No.")].into_iter()));
        }
    }

    fn blame(origin: Option<&str>, message: &str, change: impl FnOnce(&mut Circumstances<'_>)) -> Blame {
        let body = serde_json::json!({ "message": message }).to_string();
        let refusal = origin.map(|origin| refusal(origin, "1", &body).unwrap());
        let own = BTreeSet::from(["vpc-own".to_owned()]);
        let error = format!("creating {INVENTED}: {message}");
        let mut circumstances = Circumstances {
            error: &error,
            refusal: refusal.as_ref(),
            own: &own,
            has_unknowns: false,
            stand_ins: vec!["sg-stand-in"],
            invented_arguments: vec!["master_username"],
            has_invented_name: false,
            has_outside_parent: false,
        };
        change(&mut circumstances);
        circumstances.blame()
    }

    #[test]
    fn the_origin_decides() {
        for (origin, expected) in [
            ("aws", Blame::Stack),
            ("gap", Blame::Gap),
            ("quota", Blame::Quota),
            ("machine", Blame::Machine),
            ("scope", Blame::Unknown),
            ("zones", Blame::Stack),
            ("port%2080", Blame::Stack),
            ("resource%20vpc-own", Blame::Stack),
            ("resource%20vpc-other", Blame::Unknown),
            ("missing%20vpc-own", Blame::Stack),
            ("missing%20vpc-other", Blame::Unknown),
            ("missing%20%20vpc-other", Blame::Stack),
        ] {
            assert_eq!(blame(Some(origin), "No.", |_| {}), expected, "{origin}");
        }
        assert_eq!(blame(None, "No.", |_| {}), Blame::Provider);
    }

    #[test]
    fn a_refusal_that_is_about_something_invented_is_no_mistake() {
        assert_eq!(blame(Some("aws"), &format!("{INVENTED} is too long."), |_| {}), Blame::Unknown);
        assert_eq!(blame(Some("aws"), "MasterUsername is too long.", |_| {}), Blame::Unknown);
        assert_eq!(blame(Some("aws"), "sg-stand-in is in another VPC.", |_| {}), Blame::Unknown);
        assert_eq!(blame(Some("aws"), "No.", |it| it.has_invented_name = true), Blame::Unknown);
        assert_eq!(blame(Some("aws"), "No.", |it| it.has_outside_parent = true), Blame::Unknown);
        assert_eq!(blame(Some("gap"), INVENTED, |_| {}), Blame::Gap);
        let with_unknowns = |origin| blame(origin, "No.", |it| it.has_unknowns = true);
        assert_eq!(
            [None, Some("zones"), Some("aws")].map(with_unknowns),
            [Blame::Unknown, Blame::Unknown, Blame::Stack]
        );
    }
}
