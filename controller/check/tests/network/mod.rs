//! Reachability. Each row of a table edits the correct stack, and lists the findings about its network.

mod balancers;
mod calls;
mod endpoints;
mod filters;
mod instances;
mod outside;
mod questions;
mod random;
mod routes;

use drydock_check::{Finding, Verdict};
use drydock_cloudformation::Template;
use serde_json::{Value, json};

use crate::support::{Deployed, deploy, stack};

const NAMES: &str = "no-route no-public-address private-subnet nat-gateway missing-ingress-rule missing-egress-rule network-acl \
                     missing-endpoint endpoint-setting endpoint-policy vpc-dns private-name no-mount-target different-vpcs \
                     local-balancer-address unknown-network unreadable-resources";
/// Words in edits, with what they stand for.
const SHORTHANDS: [(&str, &str); 5] = [
    ("Tasks.", "Service.NetworkConfiguration.AwsvpcConfiguration."),
    ("App.", "Definition.ContainerDefinitions.0."),
    (".In ", ".SecurityGroupIngress "),
    (".Out ", ".SecurityGroupEgress "),
    ("IN_VPC", "VpcId: !Ref Vpc"),
];
const OTHER_VPC: &str = "Other = EC2::VPC {CidrBlock: 10.146.0.0/16, EnableDnsHostnames: true}
    Far = EC2::Subnet {VpcId: !Ref Other, CidrBlock: 10.146.1.0/24, AvailabilityZone: us-east-1a}";

fn yaml(text: &str) -> Value {
    let template = format!("Resources:\n  R:\n    Type: AWS::SQS::Queue\n    Properties:\n      Value: {text}\n");
    Template::parse(&template).expect(text).root["Resources"]["R"]["Properties"]["Value"].take()
}

/// Expands the shorthands, and `tcp(80)` or `udp(1-9)` to the fields of a rule.
fn expand(edit: &str) -> String {
    let mut text = SHORTHANDS.iter().fold(edit.to_owned(), |text, (short, long)| text.replace(short, long));
    for protocol in ["tcp", "udp"] {
        while let Some((before, rest)) = text.split_once(&format!("{protocol}(")) {
            let (ports, after) = rest.split_once(')').unwrap();
            let (first, last) = ports.split_once('-').unwrap_or((ports, ports));
            text = format!("{before}IpProtocol: {protocol}, FromPort: {first}, ToPort: {last}{after}");
        }
    }
    text
}

/// Applies `-Resource`, `-Resource.Property`, `Resource.Property = value` or `Resource = Type {properties}`.
fn edit(resources: &mut Value, edit: &str) {
    let (path, value) = edit.split_once(" = ").unwrap_or((edit.trim_start_matches('-'), ""));
    let path = format!("/{}", path.replacen('.', "/Properties/", 1).replace('.', "/"));
    let (parent, key) = path.rsplit_once('/').unwrap();
    let fields = resources.pointer_mut(parent).and_then(Value::as_object_mut).expect(edit);
    if value.is_empty() {
        fields.remove(key).expect(edit);
    } else if parent.is_empty() {
        let (kind, properties) = value.split_once(' ').unwrap();
        fields.insert(key.to_owned(), json!({ "Type": format!("AWS::{kind}"), "Properties": yaml(properties) }));
    } else {
        fields.insert(key.to_owned(), yaml(value));
    }
}

/// Deploys the correct stack after some edits, which are separated by semicolons or lines. `Unknown` is a parameter without a value.
fn edited(edits: &str) -> Deployed {
    let mut template = stack();
    template["Parameters"] = json!({ "Unknown": { "Type": "String" } });
    template["Resources"]["Service"]["DependsOn"] = json!(["Listener"]);
    for text in edits.split([';', '\n']).map(str::trim).filter(|text| !text.is_empty()) {
        edit(&mut template["Resources"], &expand(text));
    }
    deploy(&template.to_string())
}

fn network_findings(deployed: &Deployed) -> Vec<Finding> {
    deployed
        .findings()
        .into_iter()
        .filter(|finding| NAMES.split_whitespace().any(|name| name == finding.name))
        .collect()
}

/// Such as `no-route PrivateRoutes`. A hint starts with `~`, and a finding that isn't checked with `?`.
fn summary(finding: &Finding) -> String {
    let resource = finding.resource.as_ref().unwrap();
    let mark = match finding.verdict() {
        Verdict::Hint => "~",
        Verdict::NotChecked => "?",
        _ => "",
    };
    let name = if resource.logical_id.is_empty() { &resource.resource_type } else { &resource.logical_id };
    format!("{mark}{} {name}", finding.name)
}

/// Each row has further edits of `base`, and the summaries of the findings in alphabetical order.
#[track_caller]
fn table(base: &str, rows: &[(&str, &str)]) {
    let mut failures = Vec::new();
    for (edits, expected) in rows {
        let deployed = edited(&format!("{base};{edits}"));
        let mut summaries: Vec<String> = network_findings(&deployed).iter().map(summary).collect();
        summaries.sort();
        // Without the service, a row would pass for no reason.
        if summaries.join(", ") != *expected || deployed.physical_id("Service").is_none() {
            let describe =
                |finding: &Finding| format!("{}: {} {:?}", summary(finding), finding.cause, finding.evidence.first());
            let findings: Vec<String> = deployed.findings().iter().map(describe).collect();
            failures.push(format!("{edits}\n  expected [{expected}], found\n  {}", findings.join("\n  ")));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
