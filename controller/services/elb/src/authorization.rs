//! The IAM actions and resources of Elastic Load Balancing and Certificate Manager.

use drydock_kit::authorization::Source::{Arns, Custom};
use drydock_kit::authorization::{ApiRequest, Authorization, Row, on};

pub(crate) const APIS: &[Authorization] = &[
    Authorization { prefix: "elasticloadbalancing", ..Authorization::new("elasticloadbalancingv2", LOAD_BALANCING) },
    Authorization::new("acm", CERTIFICATES),
];

const LOAD_BALANCING: &[Row] = &[
    on("Describe*", &[]),
    on("CreateLoadBalancer", &[Custom(new_load_balancer)]),
    on("CreateTargetGroup", &[Custom(|request| created(request, "targetgroup/"))]),
    on("CreateTrustStore", &[Custom(|request| created(request, "truststore/"))]),
    on(
        "*",
        &[Arns("LoadBalancerArn ListenerArn RuleArn RulePriorities.RuleArn TargetGroupArn TrustStoreArn ResourceArns")],
    ),
];

const CERTIFICATES: &[Row] = &[
    on("ListCertificates RequestCertificate", &[]),
    // An import without an ARN creates a certificate.
    on("*", &[Custom(|request| vec![request.arn("certificate/", request.text("CertificateArn").unwrap_or("*"))])]),
];

fn created(request: &ApiRequest<'_>, kind: &str) -> Vec<String> {
    request.texts("Name").map(|name| request.arn(kind, &format!("{name}/*"))).collect()
}

fn new_load_balancer(request: &ApiRequest<'_>) -> Vec<String> {
    match request.text("Type") {
        Some("network") => created(request, "loadbalancer/net/"),
        Some("gateway") => created(request, "loadbalancer/gwy/"),
        _ => created(request, "loadbalancer/app/"),
    }
}
