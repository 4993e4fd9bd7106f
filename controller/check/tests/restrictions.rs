//! Findings about the requests and mappings that AWS refuses.

use drydock_check::{Finding, is_failure};

use crate::support::{Deployed, deploy, deploy_with};

const ZONE: &str = "
Parameters:
  Network: { Type: String }
  Text: { Type: String }
Resources:
  Zone:
    Type: AWS::Route53::HostedZone
    Properties: { Name: shop.test, VPCs: [{ VPCId: !Ref Network, VPCRegion: us-east-1 }] }
  Proof:
    Type: AWS::Route53::RecordSet
    Properties: { HostedZoneId: !Ref Zone, Name: proof.shop.test, Type: TXT, TTL: 60, ResourceRecords: [!Ref Text] }
";
const UNQUOTED: &[(&str, &str)] = &[("Network", "vpc-1"), ("Text", "mine")];

fn refusals(deployed: &Deployed) -> Vec<Finding> {
    deployed
        .findings()
        .into_iter()
        .filter(|finding| finding.name == "invalid-resource" && is_failure(finding))
        .collect()
}

#[test]
fn a_finding_has_the_resource_and_aws_s_message() {
    let deployed = deploy_with(ZONE, UNQUOTED);
    let [finding] = &refusals(&deployed)[..] else { panic!("{:#?}", deployed.findings()) };
    assert!(finding.cause.contains("quotation marks"), "{finding:#?}");
    assert_eq!(finding.resource.as_ref().unwrap().logical_id, "Proof");
}

#[test]
fn an_unknown_value_breaks_no_restriction() {
    let found = refusals(&deploy(ZONE));
    assert!(found.is_empty(), "{found:#?}");
}

const PROVIDER: &str = "
Parameters:
  Outside: { Type: String }
  Named: { Type: String, Default: shared }
Resources:
  Settings:
    Type: AWS::AutoScaling::LaunchConfiguration
    Properties: { ImageId: ami-0123456789abcdef0, InstanceType: t3.small }
  Group:
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      LaunchConfigurationName: !Ref Settings
      MinSize: 0
      MaxSize: 1
      AvailabilityZones: [us-east-1a]
      NewInstancesProtectedFromScaleIn: false
  Provider:
    Type: AWS::ECS::CapacityProvider
    Properties:
      AutoScalingGroupProvider:
        AutoScalingGroupArn: !Ref Group
        ManagedScaling: { Status: ENABLED }
        ManagedTerminationProtection: ENABLED
";

#[test]
fn termination_protection_fails_on_a_group_that_is_known_to_be_unprotected() {
    let found = refusals(&deploy(PROVIDER));
    let [finding] = &found[..] else { panic!("{found:#?}") };
    assert!(is_failure(finding) && finding.cause.contains("instance protection from scale in"), "{finding:#?}");
    assert_eq!(finding.resource.as_ref().unwrap().logical_id, "Provider");
    for (old, new) in [
        ("ScaleIn: false", "ScaleIn: true"),
        ("ScaleIn: false", "ScaleIn: !Ref Outside"),
        ("Protection: ENABLED", "Protection: DISABLED"),
        ("Protection: ENABLED", "Protection: !Ref Outside"),
    ] {
        let found = refusals(&deploy(&PROVIDER.replace(old, new)));
        assert!(found.is_empty(), "{new}: {found:#?}");
    }
}

#[test]
fn the_group_of_a_capacity_provider_may_exist_outside_the_template() {
    for group in ["!Ref Outside", "!Ref Named", "!ImportValue machines", "shared"] {
        let deployed = deploy(&PROVIDER.replace("!Ref Group", group));
        assert!(!deployed.findings().iter().any(is_failure), "{group}: {:#?}", deployed.findings());
    }
}

#[test]
fn a_mapping_needs_two_levels_of_keys() {
    for (mapping, fails) in [("{ a: { b: [c] } }", false), ("{ a: b }", true), ("{ a: { b: { Ref: Queue } } }", true)] {
        let template = format!("Mappings: {{ Sizes: {mapping} }}\nResources: {{ Queue: {{ Type: AWS::SQS::Queue }} }}");
        let findings = deploy(&template).findings();
        assert_eq!(
            findings.iter().any(|finding| finding.name == "misshapen-mapping" && is_failure(finding)),
            fails,
            "{mapping}"
        );
    }
}
