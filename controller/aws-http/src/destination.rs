//! For which service a request is, whether it is here or not: clients of every protocol say it in the head of their requests. What
//! Drydock has it answers itself, also where it lacks the operation. Decides that, and nothing else.

use axum::http::{HeaderMap, Uri, header};
use drydock_wire::scope;

use crate::services::Service;
use crate::{address, services};

/// Characters of a service's name that are repeated.
const NAME_CHARS_MAX: usize = 64;

/// Services of which something acts here, and another cloud has more. RDS always stays, because it names Drydock's subnets.
const IN_PART: [&str; 24] = [
    "apigateway",
    "application-autoscaling",
    "cloudformation",
    "cloudfront",
    "codebuild",
    "codepipeline",
    "dynamodb",
    "elasticache",
    "es",
    "events",
    "firehose",
    "kinesis",
    "kms",
    "lambda",
    "monitoring",
    "route53",
    "s3",
    "scheduler",
    "servicediscovery",
    "ses",
    "sns",
    "sqs",
    "states",
    "xray",
];

/// Whether another cloud can take the place of a service that Drydock has.
pub fn can_be_handed_on(service: &Service) -> bool {
    service.is_recorded() || IN_PART.contains(&service.signing)
}

/// Who answers a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Destination {
    /// Drydock: it has the service.
    Here,
    /// Whoever has the service of this name.
    Elsewhere(String),
    /// Nothing says whose it is: a path of the port's own, or an object of S3 that everybody may get.
    Unsaid,
}

impl Destination {
    /// The one place that decides which services are handed on: those that Drydock doesn't have, and where there is another cloud,
    /// those whose resources are only recorded, or that are here in part.
    fn of_service(service: Option<&Service>, name: &str, has_cloud: impl Fn(&str) -> bool) -> Self {
        match service {
            Some(service) if !(can_be_handed_on(service) && has_cloud(service.signing)) => Self::Here,
            _ => Self::Elsewhere(name.chars().take(NAME_CHARS_MAX).collect()),
        }
    }

    /// Targets and CBOR's paths have names of their own; signatures have those that all protocols share, and hosts begin with them.
    pub fn of(uri: &Uri, headers: &HeaderMap, has_cloud: impl Fn(&str) -> bool) -> Self {
        let text = |name: header::HeaderName| headers.get(name).and_then(|value| value.to_str().ok());
        let target = headers.get("x-amz-target").and_then(|target| target.to_str().ok());
        let called = address::rpc(uri).map(|(service, _)| service).or_else(|| Some(target?.split_once('.')?.0));
        if let Some(service) = called.and_then(services::called) {
            return Self::of_service(Some(service), service.signing, has_cloud);
        }
        let queue = || address::is_queue_form(uri, headers).then(|| "sqs".to_owned());
        let host = || text(header::HOST).and_then(of_host).or_else(queue);
        if let Some(name) = scope::signed_for(uri, headers).or(called.map(str::to_owned)).or_else(host) {
            return Self::of_service(services::signed(&name), &name, has_cloud);
        }
        // Tools ask STS before anything else, and some don't say that it is meant.
        let is_form = text(header::CONTENT_TYPE).is_some_and(|content| content.starts_with(address::FORM));
        if target.is_some() || is_form { Self::Here } else { Self::Unsaid }
    }
}

/// The service in a host's name, where it is in the form of AWS's: `sqs.eu-west-1.…`, `iam.amazonaws.com`, `BUCKET.s3.…`.
fn of_host(host: &str) -> Option<String> {
    let labels: Vec<&str> = host.split([':', '.']).collect();
    if labels.iter().any(|label| *label == "s3" || label.starts_with("s3-")) {
        return Some("s3".to_owned());
    }
    let end = labels.iter().position(|label| *label == "amazonaws" || is_region(label))?;
    labels.get(end.checked_sub(1)?).map(|label| (*label).to_owned())
}

/// Whether it is like `ap-southeast-2`.
fn is_region(label: &str) -> bool {
    let parts: Vec<&str> = label.split('-').collect();
    let is_word = |part: &&str| !part.is_empty() && part.bytes().all(|letter| letter.is_ascii_lowercase());
    match parts.as_slice() {
        [area, middle @ .., number] => {
            let is_number = !number.is_empty() && number.bytes().all(|digit| digit.is_ascii_digit());
            area.len() == 2 && is_word(area) && !middle.is_empty() && middle.iter().all(is_word) && is_number
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use axum::http::{HeaderMap, HeaderName, HeaderValue, Uri};

    use super::Destination;

    #[test]
    fn requests_say_for_whom_they_are() {
        let signed =
            |scope: &str| format!("authorization: AWS4-HMAC-SHA256 Credential=AKID/20261126/{scope}/aws4_request");
        let (here, unsaid) = (Destination::Here, Destination::Unsaid);
        let other = |name: &str| Destination::Elsewhere(name.to_owned());
        let form = "content-type: application/x-www-form-urlencoded; charset=utf-8";
        let ecs = "x-amz-target: AmazonEC2ContainerServiceV20141113.RunTask";
        let (for_ecs, for_s3, for_sqs) = (signed("us-east-1/ecs"), signed("us-east-1/s3"), signed("us-east-1/sqs"));
        let presigned =
            "/b/k?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKID%2F20261126%2Fus-east-1%2Fs3%2Faws4_request";
        for (path, headers, expected) in [
            ("/", &[ecs][..], &here),
            ("/", &[ecs, &for_sqs], &here),
            ("/", &[&for_ecs], &here),
            ("/", &["x-amz-target: AmazonSSM.Invented"], &here),
            ("/", &["x-amz-target: ListClusters"], &here),
            ("/", &["x-amz-target: AmazonAthena.ListWorkGroups"], &other("AmazonAthena")),
            ("/", &["x-amz-target: DynamoDB_20120810.GetItem"], &other("dynamodb")),
            ("/", &["x-amz-target: DynamoDB_20120810.GetItem", &signed("eu-west-1/dynamodb")], &other("dynamodb")),
            ("/service/CodeDeploy_20141006/operation/GetApplication", &[], &here),
            // Which speaks no CBOR, but is here.
            ("/service/AmazonEC2ContainerServiceV20141113/operation/RunTask", &[], &here),
            ("/service/GraniteServiceVersion20100801/operation/PutMetricData", &[], &other("monitoring")),
            ("/", &["x-amz-target: TrentService.Encrypt"], &other("kms")),
            ("/", &[form], &here),
            ("/000000000000/jobs", &[form], &other("sqs")),
            ("/", &[form, &for_sqs], &other("sqs")),
            ("/", &[form, &signed("eu-west-1/rds")], &here),
            ("/", &[form, &signed("us-east-1/iam")], &here),
            ("/", &["x-amz-target: Logs_20140328.PutMetricFilter"], &here),
            ("/", &[form, "host: ec2.us-east-1.amazonaws.com"], &here),
            ("/", &[form, "host: sns.us-east-1.amazonaws.com:4566"], &other("sns")),
            ("/", &[form, "host: localhost:4566"], &here),
            ("/metrics?list-type=2", &[&for_s3], &other("s3")),
            ("/metrics", &["host: 127.0.0.1:4566"], &unsaid),
            ("/a/b", &["host: a-bucket.s3.eu-west-1.localhost:4566"], &other("s3")),
            (presigned, &[], &other("s3")),
            ("/b/k?AWSAccessKeyId=AKID&Signature=x&Expires=1", &[], &other("s3")),
            ("/b/k", &["authorization: AWS AKID:signature"], &other("s3")),
            ("/b/k", &["authorization: AWS4-ECDSA-P256-SHA256 Credential=AKID/20261126/s3/aws4_request"], &other("s3")),
            ("/b/k", &["authorization: Bearer x"], &unsaid),
            ("/", &["host: localhost"], &unsaid),
        ] {
            let headers = headers.iter().map(|line| line.split_once(": ").unwrap());
            let headers: HeaderMap = headers
                .map(|(name, value)| (HeaderName::try_from(name).unwrap(), HeaderValue::try_from(value).unwrap()))
                .collect();
            let uri = Uri::try_from(path).unwrap();
            assert_eq!(Destination::of(&uri, &headers, |_| true), *expected, "{path} {headers:?}");
            // What is recorded goes nowhere where there is no other cloud.
            let is_recorded = |name: &str| ["dynamodb", "kms", "monitoring", "s3", "sqs", "sns"].contains(&name);
            let stays = matches!(expected, Destination::Elsewhere(name) if is_recorded(name));
            let alone = if stays { &here } else { expected };
            assert_eq!(Destination::of(&uri, &headers, |_| false), *alone, "{path} {headers:?}");
        }
    }
}
