//! The stored-only settings of load balancers and their certificates.

use drydock_kit::Reader;
use drydock_kit::stored::{Descriptions, Kind, Setting, Source};
use drydock_proto::elasticloadbalancingv2::Rule;
use serde_json::{Value, json};

const NO_COGNITO: &str = "there is no user pool, so only the users in drydock.yaml can sign in, under `drydock dev`";
const NO_TOKENS: &str = "no token can be validated, so all requests get 401";

pub(crate) const KINDS: &[Kind] = &[
    Kind {
        resource_type: "AWS::ElasticLoadBalancingV2::LoadBalancer",
        source: Source::Function(load_balancers),
        id: "LoadBalancerArn",
        name: "LoadBalancerName",
        settings: &[
            Setting::at("IpAddressType", "only IPv4 is served").unless(&["ipv4"]),
            Setting::at("IpamPools", "no address comes from the pool"),
            Setting::at(
                "AvailabilityZones.LoadBalancerAddresses.PrivateIPv4Address",
                "nothing responds at that address",
            ),
            Setting::at("MinimumLoadBalancerCapacity", "no capacity is reserved"),
            Setting::at("access_logs", "no logs are written to the bucket").unless(&["false"]),
            Setting::at("connection_logs", "no logs are written to the bucket").unless(&["false"]),
            Setting::at("health_check_logs", "no logs are written to the bucket").unless(&["false"]),
        ],
    },
    Kind {
        resource_type: "AWS::ElasticLoadBalancingV2::TargetGroup",
        source: Source::List { operation: "elasticloadbalancingv2:DescribeTargetGroups", field: "TargetGroups" },
        id: "TargetGroupArn",
        name: "TargetGroupName",
        settings: &[Setting::at("IpAddressType", "tasks are registered with their IPv4 addresses").unless(&["ipv4"])],
    },
    Kind {
        resource_type: "AWS::ElasticLoadBalancingV2::Listener",
        source: Source::Function(listeners),
        id: "ListenerArn",
        name: "ListenerArn",
        settings: &[
            Setting::at("DefaultActions.AuthenticateCognitoConfig", NO_COGNITO),
            Setting::at("DefaultActions.JwtValidationConfig", NO_TOKENS),
            Setting::at("MutualAuthentication.Mode", "no client certificate is read, so all requests get 403")
                .unless(&["off"]),
        ],
    },
    Kind {
        resource_type: "AWS::ElasticLoadBalancingV2::ListenerRule",
        source: Source::Function(rules),
        id: "RuleArn",
        name: "RuleArn",
        settings: &[
            Setting::at("Actions.AuthenticateCognitoConfig", NO_COGNITO),
            Setting::at("Actions.JwtValidationConfig", NO_TOKENS),
        ],
    },
    Kind {
        resource_type: "AWS::CertificateManager::Certificate",
        source: Source::Function(certificates),
        id: "CertificateArn",
        name: "DomainName",
        settings: &[
            Setting::at("CertificateAuthorityArn", "Drydock's own authority issues the certificate"),
            Setting::at("Options.Export", "the certificate can't be exported").unless(&["DISABLED"]),
        ],
    },
];

fn describe(reader: &Reader<'_>, plural: &str, request: Value) -> Descriptions {
    reader.list(&format!("elasticloadbalancingv2:Describe{plural}"), request, plural)
}

fn load_balancers(reader: &Reader<'_>) -> Descriptions {
    let mut balancers = describe(reader, "LoadBalancers", json!({}))?;
    for balancer in &mut balancers {
        let request = json!({ "LoadBalancerArn": balancer["LoadBalancerArn"] });
        let mut reservation: Value = reader.read("elasticloadbalancingv2:DescribeCapacityReservation", &request)?;
        balancer["MinimumLoadBalancerCapacity"] = reservation["MinimumLoadBalancerCapacity"].take();
        for attribute in
            reader.list::<Value>("elasticloadbalancingv2:DescribeLoadBalancerAttributes", request, "Attributes")?
        {
            if let Some(logs) = attribute["Key"].as_str().and_then(|key| key.strip_suffix(".s3.enabled")) {
                balancer[logs] = attribute["Value"].clone();
            }
        }
    }
    Ok(balancers)
}

fn listeners(reader: &Reader<'_>) -> Descriptions {
    let mut listeners = Vec::new();
    for balancer in describe(reader, "LoadBalancers", json!({}))? {
        listeners.extend(describe(reader, "Listeners", json!({ "LoadBalancerArn": balancer["LoadBalancerArn"] }))?);
    }
    Ok(listeners)
}

/// A default rule is reported with its listener.
fn rules(reader: &Reader<'_>) -> Descriptions {
    let rules: Vec<Rule> = reader.query.state.documents(reader.query.scope, "");
    Ok(rules.iter().filter(|rule| !rule.is_default()).map(|rule| json!(rule)).collect())
}

fn certificates(reader: &Reader<'_>) -> Descriptions {
    let request = json!({ "Includes": { "keyTypes": ["RSA_2048", "EC_prime256v1", "EC_secp384r1"] } });
    let mut certificates = Vec::new();
    for summary in reader.list::<Value>("acm:ListCertificates", request, "CertificateSummaryList")? {
        let mut response: Value =
            reader.read("acm:DescribeCertificate", &json!({ "CertificateArn": summary["CertificateArn"] }))?;
        certificates.push(response["Certificate"].take());
    }
    Ok(certificates)
}
