//! The stored-only settings of Route 53 and Cloud Map.

use drydock_kit::Reader;
use drydock_kit::stored::{Descriptions, Kind, Setting, Source};
use serde_json::{Value, json};

pub(crate) const KINDS: &[Kind] = &[
    Kind {
        resource_type: "AWS::Route53::HealthCheck",
        source: Source::List { operation: "route53:ListHealthChecks", field: "HealthChecks" },
        id: "Id",
        name: "Id",
        settings: &[Setting::resource("nothing is checked, so no record fails over")],
    },
    Kind {
        resource_type: "AWS::Route53::HostedZone",
        source: Source::Function(zones),
        id: "Id",
        name: "Name",
        settings: &[
            Setting::at("QueryLoggingConfig", "no queries are logged"),
            Setting::at("DNSSEC", "no response is signed").unless(&["NOT_SIGNING"]),
        ],
    },
    Kind {
        resource_type: "AWS::ServiceDiscovery::Service",
        source: Source::List { operation: "servicediscovery:ListServices", field: "Services" },
        id: "Arn",
        name: "Name",
        settings: &[Setting::at("HealthCheckConfig", "Route 53 doesn't check the instances")],
    },
];

fn zones(reader: &Reader<'_>) -> Descriptions {
    let mut zones: Vec<Value> = reader.list("route53:ListHostedZones", json!({}), "HostedZones")?;
    for zone in &mut zones {
        let request = json!({ "HostedZoneId": zone["Id"] });
        let mut signing: Value = reader.read("route53:GetDNSSEC", &request)?;
        zone["DNSSEC"] = signing["Status"].take();
        zone["QueryLoggingConfig"] =
            reader.list::<Value>("route53:ListQueryLoggingConfigs", request, "QueryLoggingConfigs")?.into();
        zone["Id"] = json!(zone["Id"].as_str().map(|id| id.trim_start_matches("/hostedzone/")));
    }
    Ok(zones)
}
