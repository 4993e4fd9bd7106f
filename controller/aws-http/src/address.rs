//! For which service a request is, and in which protocol it is put: what AWS's clients say of it in its head. Decides nothing else.

use std::borrow::Cow;

use axum::http::{HeaderMap, Method, Uri, header};
use axum::response::Response;
use drydock_protocols::{Model, NO_WIRE, Protocol, action};
use drydock_wire::scope;

use crate::failure::Failure;
use crate::queues;
use crate::services::{self, Service};

/// Of one request.
#[derive(Debug)]
pub struct Address {
    /// In which it is answered, too.
    pub protocol: Protocol,
    service: Result<&'static Service, Failure>,
    operation: Operation,
}

/// An operation as a client names it.
#[derive(Debug, Default)]
pub struct Operation {
    /// AWS's name for it.
    pub name: String,
    /// The version of the API, where the client says it.
    pub(crate) version: String,
}

impl Address {
    /// Smithy's RPC has service and operation in its path, AWS JSON in a header. Forms have the operation within, and the service
    /// in the credential scope; those that aren't signed are sent to the service's own host. REST has the service there, too, and
    /// the operation in method and path.
    pub fn of(method: &Method, uri: &Uri, headers: &HeaderMap) -> Self {
        let header = |name: header::HeaderName| headers.get(name).and_then(|value| value.to_str().ok());
        let found = |protocol, service: Result<_, _>, name: &str| {
            let operation = Operation { name: name.to_owned(), version: String::new() };
            Self { protocol, service, operation }
        };
        if let Some((service, operation)) = rpc(uri) {
            let service = services::find(&format!("{service}."), Protocol::Cbor);
            return found(Protocol::Cbor, service.ok_or_else(Failure::unknown_operation), operation);
        }
        let content = header(header::CONTENT_TYPE).unwrap_or_default();
        if let Some(target) = headers.get("x-amz-target") {
            let target = target.to_str().unwrap_or_default();
            // Unlike other SDKs, botocore sends this service's namespace.
            let target = target.trim_start_matches("com.amazonaws.codestar.connections.");
            if content.starts_with(Protocol::Cbor11.content_type())
                && let Some(service) = services::find(target, Protocol::Cbor11)
            {
                return found(Protocol::Cbor11, Ok(service), service.operation_of(target));
            }
            let json = [Protocol::Json10, Protocol::Json11];
            let [older, newer] =
                json.map(|protocol| services::find(target, protocol).map(|service| (protocol, service)));
            let is_older = content.starts_with(Protocol::Json10.content_type());
            return match if is_older { older.or(newer) } else { newer.or(older) } {
                Some((protocol, service)) => found(protocol, Ok(service), service.operation_of(target)),
                None => found(json[usize::from(!is_older)], Err(Failure::unknown_operation()), ""),
            };
        }
        let signed = scope::service(headers);
        if let Some((protocol, service)) = signed.and_then(|name| services::of_rest(name, uri.path())) {
            let operation = service.model().operation_at(method.as_str(), uri.path(), uri.query().unwrap_or_default());
            return match operation {
                Some(operation) => found(protocol, Ok(service), operation),
                None => found(protocol, Ok(service), &format!("{method} {}", uri.path())),
            };
        }
        let host = header(header::HOST).and_then(|host| host.split('.').next());
        let by_path = is_queue_form(uri, headers).then_some("sqs");
        let service = signed.or(by_path).or(host).and_then(services::of_forms);
        // Tools ask STS before anything else, and some don't say that it is meant.
        match service.or_else(|| services::of_forms("sts").filter(|_| content.starts_with(FORM))) {
            Some((protocol, service)) => found(protocol, Ok(service), ""),
            None => found(Protocol::Json11, Err(Failure::unknown_operation()), ""),
        }
    }

    /// Service and operation, which forms have in their body.
    ///
    /// # Errors
    /// There is no such service, or no operation is named.
    pub fn open(&mut self, body: &[u8]) -> Result<(&'static Service, &Operation), Failure> {
        let service = self.service.clone()?;
        if matches!(self.protocol, Protocol::Query | Protocol::Ec2) {
            let (name, version) = action(body).ok_or_else(Failure::missing_action)?;
            self.operation = Operation { name, version };
        }
        Ok((service, &self.operation))
    }

    /// Whether operations are asked for in this way: forms and JSON are posted to `/`, and CBOR to a path of its own.
    pub fn is_asked(&self, method: &Method, path: &str) -> bool {
        match self.protocol {
            Protocol::RestJson | Protocol::RestXml => true,
            Protocol::Cbor => method == Method::POST,
            _ => method == Method::POST && (path == "/" || self.queue_in(path).is_some()),
        }
    }

    /// Whether a GET has a form in its query. No page may be able to make a browser send it.
    pub fn is_asked_in_query(&self, uri: &Uri, headers: &HeaderMap) -> bool {
        matches!(self.protocol, Protocol::Query | Protocol::Ec2)
            && uri.query().is_some()
            && (scope::service(headers).is_some() || (self.is_sqs() && queues::is_presigned(uri, headers)))
            && self.is_asked(&Method::POST, uri.path())
    }

    fn is_sqs(&self) -> bool {
        self.service.as_ref().is_ok_and(|service| service.signing == queues::SQS)
    }

    /// A failure in the form that the client expects.
    pub fn refusal(&self, failure: Failure, id: &str) -> Response {
        if self.is_sqs() {
            queues::refusal(failure, self.protocol, self.model(), id)
        } else {
            failure.told(self.protocol, self.model(), id)
        }
    }

    /// The queue's name in a request that is sent to a queue's URL, as some clients of SQS do.
    fn queue_in<'a>(&self, path: &'a str) -> Option<&'a str> {
        self.service.as_ref().ok().filter(|service| service.signing == "sqs")?;
        let (_account, name) = path.trim_matches('/').split_once('/')?;
        name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte)).then_some(name)
    }

    /// The body or a form's query, with the QueueUrl that a form may leave out if it is sent to that URL.
    pub fn parameters<'a>(&self, uri: &'a Uri, body: &'a [u8]) -> Cow<'a, [u8]> {
        let in_query =
            uri.query().filter(|_| body.is_empty() && matches!(self.protocol, Protocol::Query | Protocol::Ec2));
        let body = in_query.map_or(body, str::as_bytes);
        let has_url = || body.split(|byte| *byte == b'&').any(|pair| pair.starts_with(b"QueueUrl="));
        match self.queue_in(uri.path()).filter(|_| self.protocol == Protocol::Query && !has_url()) {
            Some(name) => [body, b"&QueueUrl=", name.as_bytes()].concat().into(),
            None => body.into(),
        }
    }

    /// The largest body that the operation takes.
    pub fn body_bytes_max(&self) -> usize {
        match (self.service.as_ref().map(|service| service.signing), &*self.operation.name) {
            (Ok("lambda"), "Invoke") => drydock_model::lambda::EVENT_BYTES_MAX,
            (Ok("lambda"), "CreateFunction" | "UpdateFunctionCode" | "PublishLayerVersion") => {
                crate::limits::FUNCTION_REQUEST_BYTES_MAX
            }
            (Ok("ecr"), "UploadLayerPart") => crate::limits::LAYER_PART_REQUEST_BYTES_MAX,
            (Ok("dynamodb" | "firehose" | "kinesis" | "ses"), _) => crate::limits::DATA_REQUEST_BYTES_MAX,
            _ => drydock_service_io::limits::API_MESSAGE_BYTES_MAX,
        }
    }

    /// What the wire of its service is.
    pub fn model(&self) -> &'static Model<'static> {
        self.service.as_ref().map_or(&NO_WIRE, |service| service.model())
    }

    /// Whether it is about resources that are only remembered.
    pub fn is_recorded(&self, state: &drydock_state::State) -> bool {
        self.service.as_ref().is_ok_and(|service| {
            service.only_remembers(&self.operation.name) || drydock_databases::only_records(state, service.package)
        })
    }

    /// What the request is counted as: its operation where there is such a one, and one word for all else, so that nothing that a
    /// client sends becomes a label.
    pub fn counted(&self) -> Option<&'static str> {
        self.service.as_ref().ok().and_then(|service| service.name_of(&self.operation.name))
    }
}

/// Service and operation in a path of Smithy's RPC.
pub fn rpc(uri: &Uri) -> Option<(&str, &str)> {
    uri.path().strip_prefix("/service/")?.split_once("/operation/")
}

/// Whether a form is sent to `/ACCOUNT/NAME`, the path of a queue's URL.
pub(crate) fn is_queue_form(uri: &Uri, headers: &HeaderMap) -> bool {
    let is_account = |text: &str| text.len() == 12 && text.bytes().all(|byte| byte.is_ascii_digit());
    uri.path().trim_matches('/').split_once('/').is_some_and(|(account, _)| is_account(account))
        && headers.get(header::CONTENT_TYPE).is_some_and(|content| content.as_bytes().starts_with(FORM.as_bytes()))
}

/// What bodies of forms are.
pub const FORM: &str = "application/x-www-form-urlencoded";

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};
    use drydock_protocols::Protocol;

    use super::Address;

    fn address(path: &str, headers: &[(&str, &str)], body: &str) -> (Protocol, String, &'static str) {
        let named = headers
            .iter()
            .map(|(name, value)| (HeaderName::try_from(*name).unwrap(), HeaderValue::try_from(*value).unwrap()));
        let mut address = Address::of(&Method::POST, &Uri::try_from(path).unwrap(), &named.collect::<HeaderMap>());
        let service = address.open(body.as_bytes()).map(|(service, _)| service.signing.to_owned());
        (
            address.protocol,
            service.unwrap_or_else(|failure| failure.exception().to_owned()),
            address.counted().unwrap_or("Unknown"),
        )
    }

    fn target(target: &str) -> (&str, &str) {
        ("x-amz-target", target)
    }

    #[test]
    fn clients_say_what_they_mean_in_their_protocol_s_way() {
        let ecs = "AmazonEC2ContainerServiceV20141113";
        let run = format!("{ecs}.RunTask");
        let signed = |service: &str| {
            format!("AWS4-HMAC-SHA256 Credential=AKID/20261126/us-east-1/{service}/aws4_request, SignedHeaders=host")
        };
        let (for_ecs, for_sts) = (signed("ecs"), signed("sts"));
        let (for_ecs, for_sts) = (("authorization", for_ecs.as_str()), ("authorization", for_sts.as_str()));
        let old = ("content-type", "application/x-amz-json-1.0");
        let form = ("content-type", "application/x-www-form-urlencoded; charset=utf-8");
        let identity = "Action=GetCallerIdentity&Version=2011-06-15";
        let unknown = "UnknownOperationException";
        for (path, headers, body, expected) in [
            ("/", &[target(&run)][..], "", (Protocol::Json11, "ecs", "RunTask")),
            ("/", &[target(&run), old], "", (Protocol::Json11, "ecs", "RunTask")),
            ("/", &[target(&format!("{ecs}.CreateDaemon"))], "", (Protocol::Json11, "ecs", "CreateDaemon")),
            ("/", &[target(&format!("{ecs}.Invented"))], "", (Protocol::Json11, "ecs", "Unknown")),
            ("/", &[target("AmazonSSM.GetParameter")], "", (Protocol::Json11, "ssm", "ssm:GetParameter")),
            ("/", &[target("AmazonSSM.x.GetParameter")], "", (Protocol::Json11, "ssm", "Unknown")),
            ("/", &[target("RunTask")], "", (Protocol::Json11, unknown, "Unknown")),
            ("/", &[target("AmazonAthena.CreateWorkGroup"), old], "", (Protocol::Json10, unknown, "Unknown")),
            ("/", &[for_sts], identity, (Protocol::Query, "sts", "GetCallerIdentity")),
            ("/", &[("host", "sts.us-east-1.amazonaws.com")], identity, (Protocol::Query, "sts", "GetCallerIdentity")),
            ("/", &[for_ecs, form], identity, (Protocol::Query, "sts", "GetCallerIdentity")),
            ("/", &[form], "Action=Invented", (Protocol::Query, "sts", "Unknown")),
            ("/000000000000/jobs", &[form], "Action=SendMessage", (Protocol::Query, "sqs", "sqs:SendMessage")),
            ("/", &[form], "", (Protocol::Query, "MissingAction", "Unknown")),
            ("/", &[("host", "localhost")], "", (Protocol::Json11, unknown, "Unknown")),
            ("/service/AmazonAthena/operation/CreateWorkGroup", &[], "", (Protocol::Cbor, unknown, "Unknown")),
            // Which ECS doesn't speak.
            (&format!("/service/{ecs}/operation/RunTask"), &[], "", (Protocol::Cbor, unknown, "Unknown")),
        ] {
            let (protocol, service, counted) = address(path, headers, body);
            assert_eq!((protocol, service.as_str(), counted), expected, "{path} {headers:?} {body}");
        }
    }
}
