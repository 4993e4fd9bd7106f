//! Updates from one version of a template to the next. Most cases are patches for the resources of the correct stack.

mod every_type;
mod rollouts;

use drydock_check::change::{Change, ChangeAction, is_undecided, mark_preexisting};
use drydock_check::offline::Stack;
use drydock_check::{Consequence, Finding, is_failure};
use drydock_cloudformation::to_json;
use serde_json::{Value, json};

use crate::support::{Deployed, findings, stack};

const DATABASE: &str =
    "Database: { Type: AWS::RDS::DBInstance, Properties: { Engine: postgres, EngineVersion: '16.4', DBName: shop,
  DBInstanceClass: db.t3.micro, AllocatedStorage: '40', MasterUsername: shop, ManageMasterUserPassword: true } }";
const CACHE: &str = "Cache: { Type: AWS::ElastiCache::ReplicationGroup, Properties: { ReplicationGroupDescription: cache, Engine: redis,
  EngineVersion: '7.1', CacheNodeType: cache.t3.micro, NumCacheClusters: 1, AutomaticFailoverEnabled: false } }";
const TABLE: &str = "Orders: { Type: AWS::DynamoDB::Table, Properties: { BillingMode: PAY_PER_REQUEST,
  AttributeDefinitions: [{ AttributeName: id, AttributeType: S }], KeySchema: [{ AttributeName: id, KeyType: HASH }] } }";
const OTHER_KEY: &str = "Orders: { Properties: {
  AttributeDefinitions: [{ AttributeName: key, AttributeType: S }], KeySchema: [{ AttributeName: key, KeyType: HASH }] } }";
const RULES: &str = "
First: { Type: AWS::ElasticLoadBalancingV2::ListenerRule, Properties: { ListenerArn: !Ref Listener, Priority: 1,
  Conditions: [{ Field: path-pattern, Values: [/a] }], Actions: [{ Type: forward, TargetGroupArn: !Ref Targets }] } }
Second: { Type: AWS::ElasticLoadBalancingV2::ListenerRule, Properties: { ListenerArn: !Ref Listener, Priority: 2,
  Conditions: [{ Field: path-pattern, Values: [/b] }], Actions: [{ Type: forward, TargetGroupArn: !Ref Targets }] } }";
const NEW_REVISION: &str = "Definition: { Properties: { Memory: '1024' } }";

fn verdicts(findings: &[Finding]) -> Vec<String> {
    let line = |finding: &Finding| {
        format!("{:?} {} {}", finding.verdict(), finding.name, finding.resource.as_ref().unwrap().logical_id)
    };
    findings.iter().map(line).collect()
}

/// Applies a merge patch, as RFC 7386 defines it.
fn merge(target: &mut Value, patch: &Value) {
    match (target.as_object_mut(), patch) {
        (Some(fields), Value::Object(changes)) => {
            for (name, change) in changes {
                if change.is_null() {
                    fields.remove(name);
                } else {
                    merge(fields.entry(name).or_insert(Value::Null), change);
                }
            }
        }
        _ => target.clone_from(patch),
    }
}

fn patched(template: &Value, patches: &[&str]) -> Value {
    let mut template = template.clone();
    for patch in patches.iter().filter(|patch| !patch.is_empty()) {
        merge(&mut template["Resources"], &to_json(patch).unwrap());
    }
    template
}

/// Changes a logical id, and the references to it.
fn renamed(template: &Value, logical_id: &str) -> Value {
    template.to_string().replace(&format!("\"{logical_id}\""), "\"Renamed\"").parse().unwrap()
}

fn named(name: &str, template: &Value) -> Stack {
    Stack { name: name.into(), template: format!("{template:#}"), ..Stack::default() }
}

fn deployed(stacks: &[Stack]) -> Deployed {
    let mut deployed = Deployed::empty();
    stacks.iter().for_each(|stack| deployed.deploy(stack).unwrap());
    deployed
}

fn update_stacks(before: &[Stack], after: &[Stack]) -> Change {
    deployed(before).update(after, &deployed(after), None).unwrap()
}

fn update(before: &Value, after: &Value) -> Change {
    update_stacks(&[named("shop", before)], &[named("shop", after)])
}

/// Each case has the patches that make the earlier version, those that make the new version from it, and the update's findings.
#[track_caller]
fn assert_updates(cases: &[(&[&str], &[&str], &[&str])]) {
    let mut faults = Vec::new();
    for (earlier, change, expected) in cases {
        let before = patched(&stack(), earlier);
        let found = update(&before, &patched(&before, change)).findings;
        if verdicts(&found) != *expected {
            let causes: Vec<&String> = found.iter().map(|finding| &finding.cause).collect();
            faults.push(format!("{change:?}: expected {expected:?}, found {:?}: {causes:?}", verdicts(&found)));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[test]
fn an_update_lists_what_it_does_to_each_resource() {
    let before = patched(&stack(), &["Topic: { Type: AWS::SNS::Topic }"]);
    assert_eq!(update(&before, &before).resources, []);

    let change = update(&before, &patched(&before, &[NEW_REVISION, "Topic: null", "Jobs: { Type: AWS::SQS::Queue }"]));
    let mut listed: Vec<_> = change
        .resources
        .iter()
        .map(|one| (one.resource.as_ref().unwrap().logical_id.as_str(), one.action(), one.properties.join(" ")))
        .collect();
    listed.sort();
    let expected = [
        ("Definition", ChangeAction::Replace, "Memory"),
        ("Jobs", ChangeAction::Create, ""),
        ("Service", ChangeAction::Update, "TaskDefinition"),
        ("Topic", ChangeAction::Delete, ""),
    ];
    assert_eq!(listed, expected.map(|(name, action, causes)| (name, action, causes.to_owned())));
    assert_eq!(change.findings, []);
}

#[test]
fn an_update_that_aws_refuses_is_a_failure_and_its_twin_is_not() {
    let group_name = "TaskGroup: { Properties: { GroupName: tasks } }";
    let description = "TaskGroup: { Properties: { GroupDescription: other } }";
    let code_deploy = "Service: { Properties: { DeploymentController: { Type: CODE_DEPLOY } } }";
    let major = "Database: { Properties: { EngineVersion: '17.2' } }";
    let replica = "Cache: { Properties: { NumCacheClusters: 2 } }";
    let failover = "Cache: { Properties: { AutomaticFailoverEnabled: true } }";
    assert_updates(&[
        (&[group_name], &[description], &["WouldFailOnAws update-refused TaskGroup"]),
        (&[group_name], &[description, "TaskGroup: { Properties: { GroupName: other } }"], &[]),
        (&[], &[description], &[]),
        (&[code_deploy], &[NEW_REVISION], &["WouldFailOnAws update-refused Service"]),
        (&[code_deploy], &["Service: { Properties: { DesiredCount: 2 } }"], &[]),
        (
            &[RULES],
            &["First: { Properties: { Priority: 2 } }", "Second: { Properties: { Priority: 1 } }"],
            &["WouldFailOnAws update-refused First", "WouldFailOnAws update-refused Second"],
        ),
        (&[RULES], &["First: { Properties: { Priority: 4 } }", "Second: { Properties: { Priority: 3 } }"], &[]),
        (
            &["Jobs: { Type: AWS::SNS::Topic }"],
            &["Jobs: { Type: AWS::SQS::Queue }"],
            &["WouldFailOnAws update-refused Jobs"],
        ),
        (&[CACHE], &[replica, failover], &["WouldFailOnAws update-refused Cache"]),
        (&[CACHE], &[replica], &[]),
        (&[CACHE, replica], &[failover], &[]),
        (&[CACHE], &["Cache: { Properties: { EngineVersion: '7.0' } }"], &["WouldFailOnAws update-refused Cache"]),
        (&[DATABASE], &[major], &["WouldFailOnAws update-refused Database", "Hint update-downtime Database"]),
        (
            &[DATABASE],
            &[major, "Database: { Properties: { AllowMajorVersionUpgrade: true } }"],
            &["Hint update-downtime Database"],
        ),
        (&[DATABASE], &["Database: { Properties: { EngineVersion: '16.10' } }"], &["Hint update-downtime Database"]),
        (
            &[DATABASE],
            &["Database: { Properties: { AllocatedStorage: '20' } }"],
            &["WouldFailOnAws update-refused Database"],
        ),
        (&[DATABASE], &["Database: { Properties: { AllocatedStorage: '20', MaxAllocatedStorage: 100 } }"], &[]),
        (&[DATABASE], &["Database: { Properties: { AllocatedStorage: '100' } }"], &[]),
    ]);
}

#[test]
fn a_table_gains_or_loses_one_index_at_a_time() {
    let indexes = |names: &[&str], projection: &str| {
        let index = |name| {
            let keys = json!([{ "AttributeName": "id", "KeyType": "HASH" }]);
            json!({ "IndexName": name, "KeySchema": keys, "Projection": { "ProjectionType": projection } })
        };
        json!({ "Orders": { "Properties": { "GlobalSecondaryIndexes": Vec::from_iter(names.iter().map(index)) } } })
            .to_string()
    };
    let (one, refused) = (indexes(&["one"], "ALL"), ["WouldFailOnAws update-refused Orders"]);
    assert_updates(&[
        (&[TABLE], &[&one], &[]),
        (&[TABLE, &one], &[&indexes(&["one", "two"], "ALL")], &[]),
        (&[TABLE], &[&indexes(&["one", "two"], "ALL")], &refused),
        (&[TABLE, &one], &[&indexes(&["two"], "ALL")], &refused),
        (&[TABLE, &one], &[&indexes(&["one"], "KEYS_ONLY")], &refused),
    ]);
}

#[test]
fn data_is_lost_if_its_holder_is_replaced_or_removed() {
    let bucket = "Files: { Type: AWS::S3::Bucket }";
    let emptied = "Files: { Properties: { Tags: [{ Key: 'aws-cdk:auto-delete-objects', Value: 'true' }] } }";
    assert_updates(&[
        (&[DATABASE], &["Database: { Properties: { DBName: store } }"], &["WouldFailOnAws data-loss Database"]),
        (&[TABLE], &[OTHER_KEY], &["WouldFailOnAws data-loss Orders"]),
        // The application still gets an empty table.
        (&[TABLE, "Orders: { UpdateReplacePolicy: Retain }"], &[OTHER_KEY], &["WouldFailOnAws data-loss Orders"]),
        (&[TABLE], &["Orders: null"], &["WouldFailOnAws data-loss Orders"]),
        (&[TABLE, "Orders: { DeletionPolicy: Retain }"], &["Orders: null"], &[]),
        (
            &[TABLE, "Orders: { Properties: { DeletionProtectionEnabled: true } }"],
            &["Orders: null"],
            &["Hint data-loss Orders"],
        ),
        (&[bucket], &["Files: null"], &["Hint data-loss Files"]),
        (&[bucket, emptied], &["Files: null"], &["WouldFailOnAws data-loss Files"]),
        (&["Jobs: { Type: AWS::SQS::Queue }"], &["Jobs: null"], &["Hint data-loss Jobs"]),
        (&[], &["Logs: { Properties: { LogGroupName: web } }"], &["Hint data-loss Logs"]),
    ]);

    let before = patched(&stack(), &[TABLE, "Orders: { DeletionPolicy: Retain }"]);
    let found = update(&before, &renamed(&before, "Orders")).findings;
    assert_eq!(verdicts(&found), ["WouldFailOnAws data-loss Orders"]);
    assert_eq!(found[0].consequence(), Consequence::LosesData);
    assert!(found[0].fix.starts_with("Keep the logical id Orders"), "{found:#?}");
}

#[test]
fn an_update_can_interrupt_clients() {
    let zone = "Zone: { Type: AWS::Route53::HostedZone, Properties: { Name: shop.example } }";
    let address = "Fixed: { Type: AWS::EC2::EIP, Properties: { Domain: vpc } }";
    assert_updates(&[
        (&[], &["Targets: { Properties: { Port: 8081 } }"], &["WouldFailOnAws update-downtime Targets"]),
        (&[], &["Targets: { Properties: { HealthCheckPath: /health } }"], &[]),
        (
            &[],
            &["Balancer: { Properties: { Scheme: internal } }"],
            &["WouldFailOnAws update-refused Listener", "Hint address-changes Balancer"],
        ),
        (&[zone], &["Zone: { Properties: { Name: store.example } }"], &["Hint address-changes Zone"]),
    ]);
    for (resource, logical_id, expected) in
        [(zone, "Zone", "WouldFailOnAws address-changes Zone"), (address, "Fixed", "Hint address-changes Fixed")]
    {
        let before = patched(&stack(), &[resource]);
        assert_eq!(verdicts(&update(&before, &renamed(&before, logical_id)).findings), [expected]);
    }
}

#[test]
fn a_renamed_resource_meets_its_old_self() {
    for (logical_id, expected) in [
        ("Listener", &["WouldFailOnAws renamed-resource Renamed"][..]),
        ("RoutesOfPrivate", &["Hint renamed-resource Renamed"]),
        ("Service", &["WouldFailOnAws update-refused Renamed"]),
        ("ToNat", &["WouldFailOnAws update-refused Renamed"]),
        ("Definition", &[]),
    ] {
        let found = update(&stack(), &renamed(&stack(), logical_id)).findings;
        assert_eq!(verdicts(&found), expected, "{logical_id}: {found:#?}");
    }
}

#[test]
fn an_export_stays_while_another_stack_imports_it() {
    let topic = json!({ "Type": "AWS::SNS::Topic" });
    let silent = json!({ "Resources": { "Topic": topic } });
    let mut exporter = silent.clone();
    exporter["Outputs"] = json!({ "Topic": { "Value": { "Ref": "Topic" }, "Export": { "Name": "topic" } } });
    let replaced = patched(&exporter, &["Topic: { Properties: { TopicName: other } }"]);
    let importer = patched(&silent, &["Topic: { Properties: { DisplayName: !ImportValue topic } }"]);
    let both = |first, second| [named("first", first), named("second", second)];

    // The exporting stack is deployed first, so it doesn't help that the same change removes the import.
    for after in [both(&silent, &silent), both(&replaced, &importer)] {
        let found = update_stacks(&both(&exporter, &importer), &after).findings;
        assert!(found.len() == 1 && found[0].name == "export-in-use" && is_failure(&found[0]), "{found:#?}");
        assert!(found[0].cause.ends_with("the export topic, which second still imports."), "{found:#?}");
    }
    assert_eq!(update_stacks(&both(&exporter, &importer), &both(&exporter, &silent)).findings, []);
    let alone = update(&exporter, &silent).findings;
    assert!(alone.len() == 1 && alone[0].name == "export-in-use" && !is_failure(&alone[0]), "{alone:#?}");
}

#[test]
fn an_unknown_value_causes_neither_a_failure_nor_a_pass() {
    let mut before = patched(&stack(), &[DATABASE, "Database: { Properties: { DBName: !Ref Old } }"]);
    before["Parameters"] = json!({ "Old": { "Type": "String" }, "New": { "Type": "String" } });
    assert_eq!(update(&before, &before).resources, []);
    let found = update(&before, &patched(&before, &["Database: { Properties: { DBName: !Ref New } }"])).findings;
    assert_eq!(verdicts(&found), ["NotChecked data-loss Database"]);
    assert!(is_undecided(&found[0]));

    let pool = "Users: { Type: AWS::Cognito::UserPool, Properties: { UserPoolName: users } }";
    assert_updates(&[
        (&[pool], &["Users: { Properties: { UserPoolName: staff } }"], &["NotChecked update-not-checked Users"]),
        (&[pool], &["Users: null"], &["WouldFailOnAws data-loss Users"]),
    ]);
}

#[test]
fn a_change_that_an_unknown_value_hides_is_not_checked() {
    let mut base = stack();
    base["Parameters"] = json!({ "Stage": { "Type": "String" } });
    base["Conditions"] = json!({ "IsLive": { "Fn::Equals": [{ "Ref": "Stage" }, "live"] } });
    base["Mappings"] = json!({ "Stages": { "live": { "Name": "shop", "Other": "a" } } });
    let name = |value: &str| format!("Database: {{ Properties: {{ DBName: {value} }} }}");
    let hidden = |before: &Value, after: &Value| -> Vec<String> {
        let found = update(before, after).findings.into_iter();
        found.filter(|finding| finding.name == "update-not-checked").map(|finding| finding.cause).collect()
    };
    let cause = |unknown: &str| [format!("The change of Database depends on the {unknown}, whose value isn't known.")];
    let storage = "Database: { Properties: { AllocatedStorage: '50' } }";

    let chosen = patched(&base, &[DATABASE, &name("!If [IsLive, shop, test]")]);
    assert_eq!(hidden(&chosen, &patched(&chosen, &[&name("!If [IsLive, store, test]")])), cause("condition IsLive"));
    assert_eq!(
        hidden(&chosen, &chosen.to_string().replace("\"live\"]", "\"prod\"]").parse().unwrap()),
        cause("condition IsLive")
    );
    assert_eq!(hidden(&chosen, &patched(&chosen, &[storage])), [""; 0]);

    let absent = patched(&base, &[DATABASE, "Database: { Condition: IsLive }"]);
    assert_eq!(hidden(&absent, &patched(&absent, &[&name("store")])), cause("condition IsLive"));
    assert_eq!(hidden(&absent, &base), cause("condition IsLive"));
    assert_eq!(hidden(&base, &absent), [""; 0]);

    let mapped = patched(&base, &[DATABASE, &name("!FindInMap [Stages, !Ref Stage, Name]")]);
    for (key, expected) in [("Name", &cause("parameter Stage")[..]), ("Other", &[])] {
        let mut after = mapped.clone();
        after["Mappings"]["Stages"]["live"][key] = "store".into();
        assert_eq!(hidden(&mapped, &after), expected);
    }
}

#[test]
fn a_step_that_aws_may_not_take_is_not_checked() {
    let before = json!({
        "Parameters": { "Name": { "Type": "String", "Default": "shop" } },
        "Conditions": { "IsShop": { "Fn::Equals": [{ "Ref": "Name" }, "shop"] }, "HasOrders": { "Condition": "IsShop" } },
        "Resources": {},
    });
    let name = "Database: { Properties: { DBName: !Sub '${Name}1' } }";
    let before = patched(&before, &[DATABASE, name, TABLE, "Orders: { Condition: HasOrders }"]);
    let mut after = before.clone();
    after["Parameters"]["Name"]["Default"] = "store".into();
    assert_eq!(
        verdicts(&update(&before, &after).findings),
        ["NotChecked data-loss Orders", "NotChecked data-loss Database"]
    );
    let given = |name: &str| [Stack { parameters: [("Name".into(), name.into())].into(), ..named("shop", &before) }];
    assert_eq!(update_stacks(&given("shop"), &given("store")).findings.iter().filter(|one| is_failure(one)).count(), 2);

    let block =
        "Block: { Type: AWS::EC2::VPCCidrBlock, Properties: { VpcId: !Ref Vpc, AmazonProvidedIpv6CidrBlock: true } }
Spare: { Type: AWS::EC2::Subnet, DependsOn: Block, Properties: { VpcId: !Ref Vpc, CidrBlock: 10.145.9.0/24 } }";
    let ipv6 =
        "Spare: { Properties: { Ipv6CidrBlock: !Select [0, !Cidr [!Select [0, !GetAtt Vpc.Ipv6CidrBlocks], 2, 64]] } }";
    assert_updates(&[
        (&[block], &[ipv6], &["NotChecked update-refused Spare"]),
        (
            &[DATABASE],
            &["Database: { Properties: { AvailabilityZone: us-east-1b } }"],
            &["NotChecked update-not-checked Database"],
        ),
        (&[DATABASE], &["Database: { Properties: { BackupRetentionPeriod: 14 } }"], &[]),
    ]);
}

#[test]
fn a_mistake_of_the_new_version_is_not_blamed_on_the_update() {
    assert_updates(&[
        (&[], &["Definition: { Properties: { Memory: '8192' } }"], &[]),
        (&[TABLE], &["Orders: { Properties: { TableName: !Ref Absent } }"], &[]),
    ]);
}

#[test]
fn a_finding_is_preexisting_only_if_the_earlier_version_has_it() {
    let no_route = patched(&stack(), &["ToNat: null", "Service: { DependsOn: Listener }"]);
    let earlier = findings(&no_route);
    let mut both = findings(&patched(&no_route, &["TaskGroup: { Properties: { SecurityGroupIngress: [] } }"]));
    assert_eq!(mark_preexisting(&mut both, &earlier), 0);
    let mut ages: Vec<_> = both.iter().map(|finding| (finding.name.as_str(), is_failure(finding))).collect();
    ages.sort_unstable();
    assert_eq!(ages, [("missing-ingress-rule", true), ("no-route", false)]);
    assert_eq!(mark_preexisting(&mut findings(&stack()), &earlier), 1);
}
