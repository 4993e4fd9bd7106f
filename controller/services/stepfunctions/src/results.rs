//! Gives a service's response or exception the form that a Task state's integration has on AWS. Only the leader runs this code.
//!
//! Optimized integrations show what version 1 of AWS's SDK for Java returns, and `aws-sdk` integrations show version 2.

use drydock_kit::{Millis, Registry, State, time_text};
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimePrinter;
use serde_json::{Value, json};

use crate::resource::{Action, Resource, unsupported};
use crate::sdk::Target;
use crate::{DATA_LIMIT, Failure, digest};

/// Any service can return these exceptions. Unless its model has them, they get the name of the service's base class.
const COMMON_EXCEPTIONS: [&str; 7] = [
    "AccessDenied",
    "AccessDeniedException",
    "InvalidParameterValue",
    "MissingParameter",
    "SerializationException",
    "ValidationError",
    "ValidationException",
];

/// A finished call.
pub(crate) struct Exchange<'a> {
    pub(crate) state: &'a State,
    pub(crate) resource: Resource<'a>,
    pub(crate) request_id: String,
    pub(crate) trace_header: String,
    pub(crate) now: Millis,
}

impl Exchange<'_> {
    pub(crate) fn output(&self, mut response: Value) -> Value {
        let Some(target) = Target::of(&self.resource).filter(|_| response.is_object()) else { return response };
        match (self.resource.action, self.resource.is_sdk()) {
            (Action::Plain, true) => return target.respelled(self.state, &response),
            (Action::StartExecution, true) => {
                response["StartDate"] = json!(response["StartDate"].as_u64().map(|at| time_text(at, "Z")));
            }
            (Action::Invoke, true) => {
                response["Payload"] = response.get("Payload").map_or_else(String::new, Value::to_string).into();
            }
            (_, true) | (Action::Function | Action::PutEvents, false) => {}
            (_, false) => {
                response["SdkHttpMetadata"] = self.http_metadata(target.package, &response);
                response["SdkResponseMetadata"] = json!({ "RequestId": self.request_id });
            }
        }
        response
    }

    /// No HTTP is involved, so these are the headers that the response would have had in JSON.
    fn http_metadata(&self, package: &str, response: &Value) -> Value {
        let time = i64::try_from(self.now).ok().and_then(|now| Timestamp::from_millisecond(now).ok());
        let date = time.and_then(|time| DateTimePrinter::new().timestamp_to_rfc9110_string(&time).ok());
        let mut headers = match package {
            "lambda" => json!({
                "Connection": "keep-alive", "Content-Type": "application/json", "X-Amzn-Trace-Id": self.trace_header,
                "X-Amz-Executed-Version": response["ExecutedVersion"], "x-amzn-Remapped-Content-Length": "0",
            }),
            "codebuild" | "ecs" => json!({ "Content-Type": "application/x-amz-json-1.1" }),
            _ => json!({ "connection": "keep-alive", "Content-Type": "application/x-amz-json-1.0" }),
        };
        let body = if package == "lambda" { response.get("Payload") } else { Some(response) };
        headers["Content-Length"] = body.map_or(0, |body| body.to_string().len()).to_string().into();
        headers["Date"] = json!(date);
        headers["x-amzn-RequestId"] = json!(self.request_id);
        let headers = drydock_kit::table::rows::set(headers);
        let lists: Value = headers.iter().map(|(name, value)| (name.clone(), json!([value]))).collect();
        let status = response["StatusCode"].as_u64().unwrap_or(200);
        json!({ "AllHttpHeaders": lists, "HttpHeaders": headers, "HttpStatusCode": status })
    }

    pub(crate) fn too_large(&self) -> Failure {
        Failure::result_too_large(self.resource.names().map_or(self.resource.arn, |(service, _)| service))
    }

    pub(crate) fn failure(&self, exception: &str, message: &str) -> Failure {
        if exception == DATA_LIMIT {
            return self.too_large();
        }
        let Some(target) = Target::of(&self.resource).filter(|_| exception != "UnknownOperationException") else {
            // A catcher must not take a gap in Drydock for the service's answer.
            return Failure::runtime(unsupported(self.resource.arn));
        };
        let modelled = Registry::of(self.state).model(target.package).and_then(|model| model.java_exception(exception));
        let (code, status) = modelled.unwrap_or((exception, 400));
        let has_class = match target.package {
            // ECS has no model here, and a class for each of its exceptions.
            "ecs" => true,
            // Drydock adds the common exceptions to the model of SQS, for their codes.
            "sqs" => !COMMON_EXCEPTIONS.contains(&code),
            _ => modelled.is_some() || !COMMON_EXCEPTIONS.contains(&exception),
        };
        let class = has_class.then(|| exception.trim_end_matches("Exception").trim_end_matches("Fault"));
        let request_id = &self.request_id;
        if self.resource.is_sdk() {
            let title = target.title;
            // EC2 has no classes at all.
            let class = class.filter(|_| target.package != "ec2").unwrap_or(title);
            let extension = if target.package == "s3" {
                format!(", Extended Request ID: {}", digest(request_id))
            } else {
                String::new()
            };
            let cause =
                format!("{message} (Service: {title}, Status Code: {status}, Request ID: {request_id}{extension})");
            return Failure::new(&format!("{title}.{class}Exception"), cause);
        }
        let prefix = self.resource.service;
        let brand = if matches!(prefix, "CodeBuild" | "Lambda" | "StepFunctions") { "AWS" } else { "Amazon" };
        let client = format!("{brand}{prefix}");
        let version = if prefix == "DynamoDB" { "v2" } else { "" };
        let cause = format!(
            "{message} (Service: {client}{version}; Status Code: {status}; Error Code: {code}; Request ID: {request_id}; Proxy: null)"
        );
        Failure::new(&format!("{prefix}.{}Exception", class.unwrap_or(&client)), cause)
    }
}
