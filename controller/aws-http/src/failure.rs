//! Errors as AWS words them: the exception's name, its text, HTTP 400 for what the client did and 5xx for what it may try again. In
//! which form they are told is the protocol's affair.

use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use drydock_model::browsers::Refusal;
use drydock_model::error::Origin::{self, Aws, Gap, Machine};
use drydock_model::error::{AwsError, ErrorFields, ExceptionName, ORIGIN_HEADER};
use drydock_protocols::{Malformed, Model, NO_WIRE, Protocol};
use drydock_requests::entrance::Rejection;
use drydock_service_io::host::blobs::BlobError;
use drydock_service_io::host::errors::ApiError;
use drydock_wire::signature::Refused;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde_json::{Map, Value};

use crate::passage::Interrupted;

/// The exception of a controller whose disk is full.
pub const NO_ROOM: &str = "InsufficientStorage";
/// Names the member whose value can't be read: AWS's texts don't.
const MEMBER_HEADER: &str = "x-drydock-member";
/// A longer origin is left out, because clients limit the size of headers.
const ORIGIN_BYTES_MAX: usize = 4_096;
/// Characters of a path that an error repeats.
const PATH_CHARS_SHOWN: usize = 100;

/// What a request is refused with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    status: StatusCode,
    exception: String,
    message: String,
    resource_ids: Vec<String>,
    fields: ErrorFields,
    /// Path of the member that is to blame; empty where none is.
    member: String,
    /// The value of [`ORIGIN_HEADER`]. It is boxed to keep results small.
    origin: Option<Box<Origin>>,
}

impl Failure {
    fn new(origin: Origin, status: StatusCode, exception: &str, message: impl Into<String>) -> Self {
        Self {
            status,
            exception: exception.to_owned(),
            message: message.into(),
            resource_ids: Vec::new(),
            fields: None,
            member: String::new(),
            origin: Some(Box::new(origin)),
        }
    }

    /// Adds a field to the exception.
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.fields.get_or_insert_default().insert(name.to_owned(), value.into());
        self
    }

    /// Its exception's name.
    pub fn exception(&self) -> &str {
        &self.exception
    }

    /// No operation has that name.
    pub(crate) fn unknown_operation() -> Self {
        Self::new(Gap, StatusCode::BAD_REQUEST, "UnknownOperationException", "")
    }

    /// A form that doesn't say what it asks for.
    pub(crate) fn missing_action() -> Self {
        Self::new(Aws, StatusCode::BAD_REQUEST, "MissingAction", "The request is missing an action.")
    }

    /// Operations are posted to `/`, and this is another path, or another method.
    pub fn no_such_path(method: &str, path: &str) -> Self {
        let path: String = path.chars().take(PATH_CHARS_SHOWN).collect();
        let text = format!("There is nothing at {method} {path}. Operations are posted to /.");
        Self::new(Gap, StatusCode::BAD_REQUEST, "UnknownOperationException", text)
    }

    /// Amazon's agent wants the session in which ECS gives it its tasks.
    pub fn no_foreign_agent() -> Self {
        let text = "Amazon's ECS agent has no session here: Drydock gives tasks to its own agent, `drydock agent`.";
        AwsError::unsupported(text).into()
    }

    /// The body has more bytes than are read.
    pub(crate) fn too_large(max: usize) -> Self {
        let text = format!("Request must be smaller than {max} bytes.");
        Self::new(Gap, StatusCode::PAYLOAD_TOO_LARGE, "RequestEntityTooLargeException", text)
    }

    /// The body isn't there as a whole.
    pub(crate) fn cut_off(message: &str) -> Self {
        Self::new(Machine, StatusCode::BAD_REQUEST, "SerializationException", message)
    }

    /// More requests than AWS takes.
    pub fn throttled(message: &str) -> Self {
        Self::new(Machine, StatusCode::BAD_REQUEST, "ThrottlingException", message)
    }

    /// Its service isn't here, and nobody was named who has it.
    pub fn no_such_service(name: &str) -> Self {
        let text = format!(
            "Drydock doesn't have the service {name}. With `--fallback-endpoint URL`, `drydock up` and `drydock controller` hand requests for \
             such services to another local cloud, for example moto's server."
        );
        Self::new(Gap, StatusCode::BAD_REQUEST, "UnknownOperationException", text)
    }

    /// The other cloud can't be reached. Not a server's error, which clients would try again for minutes.
    pub(crate) fn away(url: &str, why: &str) -> Self {
        let text = format!(
            "{url}, which --fallback-endpoint names for services that Drydock doesn't have, can't be reached: {why}"
        );
        Self::new(Machine, StatusCode::BAD_REQUEST, "ServiceUnavailable", text)
    }

    /// The other cloud has the request, and no whole answer came: nobody knows what became of it.
    pub(crate) fn broken_off(url: &str, why: &str) -> Self {
        let text = format!(
            "{url}, which --fallback-endpoint names for services that Drydock doesn't have, didn't respond: {why}"
        );
        Self::new(Machine, StatusCode::INTERNAL_SERVER_ERROR, ExceptionName::Server.as_str(), text)
    }

    /// A request that a Drydock handed on came to one.
    pub(crate) fn goes_round(url: &str) -> Self {
        let text = format!(
            "--fallback-endpoint leads from Drydock to Drydock here, which would hand this on to {url}: name another cloud."
        );
        Self::new(Machine, StatusCode::BAD_REQUEST, "UnknownOperationException", text)
    }

    /// Nobody may reset what this port leads to.
    pub fn no_reset() -> Self {
        let text = "A reset is not allowed here: controllers allow it with --aws-reset, and `drydock up` does.";
        Self::new(Gap, StatusCode::FORBIDDEN, "AccessDeniedException", text)
    }

    /// Under another name where it is ECS's for a fault that isn't the client's.
    pub fn with_fault(self, fault: &str) -> Self {
        if self.exception != ExceptionName::Server.as_str() {
            self
        } else {
            Self { exception: fault.to_owned(), ..self }
        }
    }

    /// Without its text if it is this exception. A field `message` stays.
    pub(crate) fn without_text(self, exception: ExceptionName) -> Self {
        if self.exception == exception.as_str() { Self { message: String::new(), ..self } } else { self }
    }

    /// Repeats the text in a field, for services whose models spell that field in another way.
    pub(crate) fn with_text_as(self, field: &str) -> Self {
        let text = self.message.clone();
        self.with(field, text)
    }

    /// A defect of ours.
    pub fn internal(message: String) -> Self {
        tracing::error!(message, "the response can't be encoded");
        Self::new(Machine, StatusCode::INTERNAL_SERVER_ERROR, ExceptionName::Server.as_str(), message)
    }
}

impl From<Rejection> for Failure {
    fn from(rejection: Rejection) -> Self {
        Self { member: rejection.member.into(), ..rejection.error.into() }
    }
}

impl From<ApiError> for Failure {
    fn from(error: ApiError) -> Self {
        let (exception, message) = (error.exception().to_owned(), error.to_string());
        let resource_ids = error.resource_ids().to_vec();
        let fields = error.fields();
        let origin = error.origin().map(Box::new);
        let server = exception == ExceptionName::Server.as_str();
        let (status, message) = match error {
            ApiError::Unavailable(_) => (StatusCode::SERVICE_UNAVAILABLE, message),
            ApiError::Overloaded(_) => (StatusCode::BAD_REQUEST, "Rate exceeded".to_owned()),
            _ if exception == "RequestEntityTooLargeException" => (StatusCode::PAYLOAD_TOO_LARGE, message),
            _ if server => (StatusCode::INTERNAL_SERVER_ERROR, message),
            _ => (StatusCode::BAD_REQUEST, message),
        };
        Self { status, exception, message, resource_ids, fields, member: String::new(), origin }
    }
}

impl From<Refused> for Failure {
    /// ECS answers HTTP 400 to all of them.
    fn from(refused: Refused) -> Self {
        let exception = match refused {
            Refused::MissingToken(_) => "MissingAuthenticationTokenException",
            Refused::Incomplete(_) => "IncompleteSignatureException",
            Refused::Unrecognized => "UnrecognizedClientException",
            Refused::Invalid(_) => "InvalidSignatureException",
        };
        Self::new(Aws, StatusCode::BAD_REQUEST, exception, refused.to_string())
    }
}

impl From<Interrupted> for Failure {
    fn from(interrupted: Interrupted) -> Self {
        let text = interrupted.to_string();
        match interrupted {
            Interrupted::Late | Interrupted::CutOff => Self::cut_off(&text),
            Interrupted::TooLarge => Self::new(Aws, StatusCode::PAYLOAD_TOO_LARGE, "EntityTooLarge", text),
            Interrupted::NotAsSigned => Self::new(Aws, StatusCode::BAD_REQUEST, "XAmzContentSHA256Mismatch", text),
        }
    }
}

impl From<BlobError> for Failure {
    fn from(error: BlobError) -> Self {
        match error {
            BlobError::TooLarge => AwsError::new(Aws, ExceptionName::Own("EntityTooLarge"), error.to_string()).into(),
            BlobError::Full => Self::from(ApiError::Unavailable(error.to_string())).with_fault(NO_ROOM),
            _ => ApiError::Unavailable(error.to_string()).into(),
        }
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        let status = StatusCode::from_u16(refusal.status()).unwrap_or(StatusCode::FORBIDDEN);
        Self::new(Gap, status, ExceptionName::AccessDenied.as_str(), refusal.to_string())
    }
}

impl From<AwsError> for Failure {
    fn from(error: AwsError) -> Self {
        ApiError::from(error).into()
    }
}

impl From<Malformed> for Failure {
    fn from(malformed: Malformed) -> Self {
        Self::new(Aws, StatusCode::BAD_REQUEST, malformed.exception, malformed.message)
    }
}

impl Failure {
    /// In the form of the protocol in which was asked; `id` is the request's.
    pub fn told(self, protocol: Protocol, model: &Model<'_>, id: &str) -> Response {
        let mut document: Map<String, Value> = *self.fields.unwrap_or_default();
        document.insert("__type".to_owned(), Value::String(self.exception.clone()));
        // KMS and Systems Manager omit an empty message. ECS sends it.
        let omitting = ["KMS", "InvalidCiphertext", "UnsupportedOperation", "InvalidGrant", "Parameter"];
        let is_omitted = self.message.is_empty() && omitting.iter().any(|start| self.exception.starts_with(start));
        if !is_omitted && (protocol != Protocol::Json10 || !document.contains_key("Message")) {
            document.insert("message".to_owned(), Value::String(self.message));
        }
        if !self.resource_ids.is_empty() {
            document.insert("resourceIds".to_owned(), self.resource_ids.into());
        }
        let refusal = protocol.refuse(model, &Value::Object(document), self.status.as_u16(), id);
        let status = StatusCode::from_u16(refusal.status).unwrap_or(self.status);
        let mut response = with_protocol((status, refusal.body).into_response(), protocol);
        let headers = response.headers_mut();
        if let Some((name, value)) = protocol.old_name(model, &self.exception)
            && let Ok(value) = HeaderValue::try_from(value)
        {
            headers.insert(name, value);
        }
        if matches!(protocol, Protocol::Json10 | Protocol::Json11 | Protocol::RestJson)
            && let Ok(exception) = HeaderValue::try_from(self.exception)
        {
            headers.insert("x-amzn-errortype", exception);
        }
        if !self.member.is_empty()
            && let Ok(member) = HeaderValue::try_from(self.member)
        {
            headers.insert(MEMBER_HEADER, member);
        }
        with_origin(response, self.origin.as_deref())
    }
}

impl Failure {
    /// A missing permission, with the exception and the status that the service uses for it.
    pub fn denied(error: AwsError, protocol: Protocol, signing: &str) -> Self {
        let exception = match (protocol, signing) {
            _ if error.name != ExceptionName::AccessDenied => return error.into(),
            (_, "sns") => "AuthorizationError",
            (Protocol::Ec2, _) => "UnauthorizedOperation",
            (Protocol::Query | Protocol::RestXml, _) | (_, "sqs") => "AccessDenied",
            (Protocol::RestJson, _) => "AccessDeniedException",
            _ => return error.into(),
        };
        Self::new(error.origin, StatusCode::FORBIDDEN, exception, error.message)
    }

    /// In S3's own form. A field whose name has a capital is an element, `:status` is the HTTP status, and the others are headers.
    pub fn told_by_s3(self, id: &str) -> Response {
        let fields: Map<String, Value> = *self.fields.unwrap_or_default();
        let texts = fields.into_iter().map(|(name, value)| match value {
            Value::String(text) => (name, text),
            other => (name, other.to_string()),
        });
        let (elements, headers): (Vec<_>, Vec<_>) = texts.partition(|(name, _)| name.contains(char::is_uppercase));
        let refusal =
            drydock_protocols::s3_refusal(&self.exception, &self.message, &elements, self.status.as_u16(), id);
        let status = StatusCode::from_u16(refusal.status).unwrap_or(self.status);
        let mut response = (status, [(header::CONTENT_TYPE, "application/xml")], refusal.body).into_response();
        for (name, value) in headers {
            if name == ":status" {
                *response.status_mut() = value.parse().unwrap_or(status);
            } else if let (Ok(name), Ok(value)) =
                (HeaderName::try_from(name), HeaderValue::from_bytes(value.as_bytes()))
            {
                response.headers_mut().insert(name, value);
            }
        }
        with_origin(response, self.origin.as_deref())
    }
}

fn with_origin(mut response: Response, origin: Option<&Origin>) -> Response {
    const ESCAPED: &AsciiSet = &CONTROLS.add(b'%').add(b' ');
    let text = origin.map(|origin| utf8_percent_encode(&origin.to_string(), ESCAPED).to_string());
    if let Some(Ok(value)) = text.filter(|text| text.len() <= ORIGIN_BYTES_MAX).map(HeaderValue::try_from) {
        response.headers_mut().insert(ORIGIN_HEADER, value);
    }
    response
}

impl IntoResponse for Failure {
    /// As to whoever asked for no operation.
    fn into_response(self) -> Response {
        self.told(Protocol::Json11, &NO_WIRE, "")
    }
}

/// An answer that says what it is.
pub(crate) fn with_protocol(mut response: Response, protocol: Protocol) -> Response {
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(protocol.content_type()));
    if let Some((name, value)) = protocol.header() {
        headers.insert(name, HeaderValue::from_static(value));
    }
    response
}

/// The answer under its request's id.
pub fn with_id(mut response: Response, id: &str) -> Response {
    if let Ok(id) = HeaderValue::try_from(id) {
        response.headers_mut().insert("x-amzn-requestid", id);
    }
    response
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use axum::http::StatusCode;
    use drydock_model::error::{AwsError, ExceptionName};
    use drydock_requests::Request;
    use drydock_service_io::host::errors::ApiError;

    use super::Failure;

    #[test]
    fn what_is_wrong_with_a_body_is_said() {
        let table = [
            ("{", "SerializationException", "EOF"),
            ("[]", "SerializationException", "Start of list found where not expected"),
            (r#"{"cluster": 5}"#, "SerializationException", "NUMBER_VALUE cannot be converted to String"),
            (
                r#"{"launchType": "MOON"}"#,
                "InvalidParameterException",
                "Value 'MOON' at 'launchType' failed to satisfy constraint: Member must satisfy enum value set: [",
            ),
        ];
        for (body, exception, part) in table {
            let error = Request::from_json("RunTask", body.as_bytes()).unwrap().unwrap_err();
            let failure = Failure::from(super::Rejection::malformed(&error, ExceptionName::InvalidParameter));
            assert_eq!((failure.status, failure.exception.as_str()), (StatusCode::BAD_REQUEST, exception), "{body}");
            assert!(failure.message.contains(part), "{body}: {}", failure.message);
        }
    }

    #[test]
    fn the_origin_of_the_leaders_refusal_reaches_a_followers_client() {
        use axum::response::IntoResponse as _;
        use drydock_model::error::{ORIGIN_HEADER, Origin, Premise};
        for (origin, header) in [
            (Origin::Aws, "aws"),
            (Origin::Gap, "gap"),
            (Origin::Quota, "quota"),
            (Origin::Machine, "machine"),
            (Origin::Given(Premise::Scope), "scope"),
            (Origin::Given(Premise::Zones), "zones"),
            (Origin::Given(Premise::Port(80)), "port%2080"),
            (Origin::Given(Premise::Resource("igw-1".into())), "resource%20igw-1"),
            (Origin::missing(" ü\n%"), "missing%20%20%C3%BC%0A%25"),
        ] {
            let sent = ApiError::from(AwsError::invalid_parameter(origin, "No.")).to_failure();
            let failure = Failure::from(ApiError::from_failure(sent));
            assert_eq!(failure.clone().told_by_s3("1").headers()[ORIGIN_HEADER], header);
            assert_eq!(failure.into_response().headers()[ORIGIN_HEADER], header);
        }
    }

    #[test]
    fn clients_know_from_the_status_what_to_try_again() {
        let mut conflict = AwsError::cluster_not_found("web");
        conflict.resource_ids = ["arn".to_owned()].into();
        let table = [
            (ApiError::from(AwsError::cluster_not_found("web")), 400, "ClusterNotFoundException"),
            (ApiError::Unavailable("x".into()), 503, "ServerException"),
            (ApiError::Unknown("x".into()), 500, "ServerException"),
            (ApiError::Overloaded("x".into()), 400, "ThrottlingException"),
        ];
        for (error, status, exception) in table {
            let failure = Failure::from(error);
            assert_eq!((failure.status.as_u16(), failure.exception.as_str()), (status, exception));
        }
        // Also where the leader refused, and another controller passes it on.
        let relayed = ApiError::from_failure(ApiError::from(conflict).to_failure());
        assert_eq!(Failure::from(relayed).resource_ids, ["arn"]);
        let detailed = AwsError::cluster_not_found("web").with("Key", "report");
        let relayed = ApiError::from_failure(ApiError::from(detailed.clone()).to_failure());
        assert_eq!(Failure::from(relayed), Failure::from(detailed));
    }
}
