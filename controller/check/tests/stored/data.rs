//! The stored-only settings of data stores, secrets and keys.

use serde_json::json;

use super::causes;
use crate::support::{Deployed, deploy};

const TABLE: &str = "BillingMode: PAY_PER_REQUEST, KeySchema: [{ AttributeName: id, KeyType: HASH }], \
    AttributeDefinitions: [{ AttributeName: id, AttributeType: S }]";

fn deploy_one(resource_type: &str, properties: &str) -> Deployed {
    deploy(&format!("Resources:\n  One: {{ Type: 'AWS::{resource_type}', Properties: {{ {properties} }} }}"))
}

#[test]
fn each_setting_is_listed_once() {
    let encrypted = format!("{TABLE}, SSESpecification: {{ SSEEnabled: true }}");
    let backups = "PointInTimeRecoverySpecification: { PointInTimeRecoveryEnabled: true }";
    let replica = format!("{TABLE}, Replicas: [{{ Region: us-east-1, {backups} }}]");
    for (resource_type, properties, consequence) in [
        ("S3::Bucket", "LifecycleConfiguration: { Rules: [{ Status: Enabled, ExpirationInDays: 7 }] }", "expire"),
        ("DynamoDB::Table", &encrypted, "aren't encrypted"),
        ("DynamoDB::GlobalTable", &replica, "no backup"),
        ("ECR::Repository", "ImageScanningConfiguration: { ScanOnPush: true }", "no image is scanned"),
        ("EFS::FileSystem", "BackupPolicy: { Status: ENABLED }", "no backup"),
        ("RDS::DBInstance", "Engine: MySQL, DBInstanceClass: db.t3.micro, MultiAZ: true", "no standby"),
        ("SSM::Association", "Name: AWS-RunPatchBaseline", "runs on no machine"),
    ] {
        let listed = causes(&deploy_one(resource_type, properties));
        assert!(listed.len() == 1 && listed[0].contains(consequence), "{resource_type}: {listed:?}");
    }
}

#[test]
fn a_rotation_is_listed_until_it_is_cancelled() {
    let mut deployed = deploy_one("SecretsManager::Secret", "Name: token");
    let function = "arn:aws:lambda:us-east-1:123456789012:function:rotate";
    deployed.call("secretsmanager:RotateSecret", json!({ "SecretId": "token", "RotationLambdaARN": function }));
    assert_eq!(causes(&deployed), ["The setting RotationEnabled is stored only: the secret isn't rotated."]);
    deployed.call("secretsmanager:CancelRotateSecret", json!({ "SecretId": "token" }));
    assert_eq!(causes(&deployed), Vec::<String>::new());
}
