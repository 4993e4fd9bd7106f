//! Small data folders and backups that the releases wrote, which are checked in so that every clone tests them. `upgrades.rs` tests
//! the releases' large data and their programs, which aren't in the repository.
//!
//! Each resource is stored twice: before the snapshot, and afterwards, so that only the log has it. If a test here fails, the program
//! can't open its users' data any more. Never record a release again to make it pass.

use std::fs::File;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::{Answer, call_in, call_logs, call_query, call_rest, done};
use drydock_tests::cluster::{CLUSTER, Cluster, Options};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::process::Run;
use drydock_tests::{releases, workspace};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde_json::{Value, json};

/// The names of the two copies of each resource.
const COPIES: [&str; 2] = ["snapshotted", "logged"];
const VALUE: &str = "correct horse";
/// `VALUE` in base64.
const ENCODED: &str = "Y29ycmVjdCBob3JzZQ==";
const BACKUP: &str = "backup";

/// In the order of their age.
#[derive(Debug, Clone, Copy, PartialEq, PartialOrd)]
enum Release {
    First,
    Second,
    Third,
    Fourth,
    Fifth,
}

impl Release {
    fn commit(self) -> &'static str {
        match self {
            Self::First => "d63646b",
            Self::Second => "1292517",
            Self::Third => "dccfcb3",
            Self::Fourth => "2459d48",
            Self::Fifth => "57737d3c",
        }
    }

    fn archive(self) -> PathBuf {
        workspace::root().join(format!("tests/stored/{}.tar.gz", self.commit()))
    }

    fn has_backups(self) -> bool {
        self >= Self::Second
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_the_first_release_opens() -> Result<()> {
    open(Release::First).await
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_the_second_release_opens() -> Result<()> {
    open(Release::Second).await
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_the_third_release_opens() -> Result<()> {
    open(Release::Third).await
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_the_fourth_release_opens() -> Result<()> {
    open(Release::Fourth).await
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_the_fifth_release_opens() -> Result<()> {
    open(Release::Fifth).await
}

async fn open(release: Release) -> Result<()> {
    let mut cluster = Cluster::prepare(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    tar::Archive::new(GzDecoder::new(File::open(release.archive())?)).unpack(cluster.folder())?;
    cluster.start_all()?;
    cluster.ready().await?;
    let address = cluster.controllers[0].aws_address.clone();
    for name in COPIES {
        expect(&address, release, name).with_context(|| format!("the {name} resources in the data folder"))?;
        if release >= Release::Second {
            expect_object(&address, name)?;
        }
        Ecs { apis: cluster.apis()? }.stable(name).await?;
    }
    // An agent that couldn't read its folder would have registered as a second instance.
    let instances = done(&address, "ListContainerInstances", &json!({}))?;
    assert_eq!(instances["containerInstanceArns"].as_array().map(Vec::len), Some(1), "{instances}");

    if release.has_backups() {
        cluster.agents[0].stop().await?;
        cluster.controllers[0].stop().await?;
        let data = cluster.controllers[0].data_dir.clone();
        std::fs::remove_dir_all(&data)?;
        let mut restore = cluster.client(&["controller", "restore", "--data-dir"]);
        restore.arg(data).arg("--secrets-key").arg(cluster.folder().join("secrets.key"));
        Run::of(restore.arg(cluster.folder().join(BACKUP)))?.ok()?;
        cluster.controllers[0].start()?;
        cluster.leader().await?;
        for name in COPIES {
            expect(&address, release, name).with_context(|| format!("the {name} resources in the backup"))?;
            // The second release wrote no blobs into its backups.
            if release >= Release::Third {
                expect_object(&address, name)?;
            }
        }
    }
    cluster.finish().await
}

fn store(address: &str, release: Release, name: &str) -> Result<()> {
    done(address, "RegisterTaskDefinition", &crate::web(name, "nginx:1"))?;
    done(address, "CreateService", &json!({ "serviceName": name, "taskDefinition": name, "desiredCount": 1 }))?;
    call(address, SSM, "PutParameter", &json!({ "Name": name, "Type": "SecureString", "Value": VALUE }))?;
    let secret = json!({ "Name": name, "SecretString": VALUE, "ClientRequestToken": format!("{name:0>32}") });
    call(address, SECRETS, "CreateSecret", &secret)?;
    body(call_logs(address, "CreateLogGroup", &json!({ "logGroupName": name })))?;
    if release >= Release::Second {
        body(call_query(address, "iam", &format!("Action=CreateInstanceProfile&InstanceProfileName={name}")))?;
        body(call_rest(address, "us-east-1/s3", &format!("PUT /{name}"), &Value::Null))?;
        body(call_rest(address, "us-east-1/s3", &format!("PUT /{name}/object"), &large_object()))?;
    }
    if release >= Release::Third {
        let queue = call(address, SQS, "CreateQueue", &json!({ "QueueName": name }))?;
        call(address, SQS, "SendMessage", &json!({ "QueueUrl": queue["QueueUrl"], "MessageBody": VALUE }))?;
    }
    if release >= Release::Fourth {
        let table = json!({
            "TableName": name,
            "BillingMode": "PAY_PER_REQUEST",
            "KeySchema": [{ "AttributeName": "id", "KeyType": "HASH" }],
            "AttributeDefinitions": [{ "AttributeName": "id", "AttributeType": "S" }],
        });
        call(address, DYNAMODB, "CreateTable", &table)?;
        // Applications keep ciphertexts themselves, as this item does.
        let key = call(address, KMS, "CreateKey", &json!({}))?;
        let plain = json!({ "KeyId": key["KeyMetadata"]["KeyId"], "Plaintext": ENCODED });
        let sealed = call(address, KMS, "Encrypt", &plain)?;
        let item = json!({ "id": { "S": name }, "sealed": { "B": sealed["CiphertextBlob"] } });
        call(address, DYNAMODB, "PutItem", &json!({ "TableName": name, "Item": item }))?;
    }
    if release >= Release::Fifth {
        call(address, KINESIS, "CreateStream", &json!({ "StreamName": name, "ShardCount": 1 }))?;
        for (id, text) in bodies() {
            let item = json!({ "id": { "S": id }, "text": { "S": text } });
            call(address, DYNAMODB, "PutItem", &json!({ "TableName": name, "Item": item }))?;
            call(address, KINESIS, "PutRecord", &json!({ "StreamName": name, "PartitionKey": id, "Data": text }))?;
        }
    }
    Ok(())
}

fn expect(address: &str, release: Release, name: &str) -> Result<()> {
    let definition = done(address, "DescribeTaskDefinition", &json!({ "taskDefinition": name }))?;
    assert_eq!(definition["taskDefinition"]["containerDefinitions"][0]["image"], "nginx:1");
    let services = done(address, "DescribeServices", &json!({ "services": [name] }))?;
    assert_eq!(services["services"][0]["taskDefinition"], definition["taskDefinition"]["taskDefinitionArn"]);
    let parameter = call(address, SSM, "GetParameter", &json!({ "Name": name, "WithDecryption": true }))?;
    assert_eq!(parameter["Parameter"]["Value"], VALUE);
    assert_eq!(call(address, SECRETS, "GetSecretValue", &json!({ "SecretId": name }))?["SecretString"], VALUE);
    let groups = call_logs(address, "DescribeLogGroups", &json!({ "logGroupNamePrefix": name }))?.json()?;
    assert_eq!(groups["logGroups"][0]["logGroupName"], name);
    if release >= Release::Second {
        let profile =
            body(call_query(address, "iam", &format!("Action=GetInstanceProfile&InstanceProfileName={name}")))?;
        assert!(profile.contains(&format!(":instance-profile/{name}<")), "{profile}");
    }
    if release >= Release::Third {
        let queue = call(address, SQS, "GetQueueUrl", &json!({ "QueueName": name }))?;
        let received = call(address, SQS, "ReceiveMessage", &json!({ "QueueUrl": queue["QueueUrl"] }))?;
        assert_eq!(received["Messages"][0]["Body"], VALUE);
    }
    if release >= Release::Fourth {
        let item = call(address, DYNAMODB, "GetItem", &json!({ "TableName": name, "Key": { "id": { "S": name } } }))?;
        let opened = call(address, KMS, "Decrypt", &json!({ "CiphertextBlob": item["Item"]["sealed"]["B"] }))?;
        assert_eq!(opened["Plaintext"], ENCODED);
    }
    if release >= Release::Fifth {
        expect_bodies(address, name)?;
    }
    Ok(())
}

fn expect_bodies(address: &str, name: &str) -> Result<()> {
    let start = json!({ "StreamName": name, "ShardId": "shardId-000000000000", "ShardIteratorType": "TRIM_HORIZON" });
    let mut iterator = call(address, KINESIS, "GetShardIterator", &start)?["ShardIterator"].take();
    for (id, text) in bodies() {
        let item = call(address, DYNAMODB, "GetItem", &json!({ "TableName": name, "Key": { "id": { "S": id } } }))?;
        ensure!(item["Item"]["text"]["S"] == text, "item {id} has changed");
        let mut page = call(address, KINESIS, "GetRecords", &json!({ "ShardIterator": iterator, "Limit": 1 }))?;
        ensure!(page["Records"][0]["Data"] == text, "record {id} has changed");
        iterator = page["NextShardIterator"].take();
    }
    Ok(())
}

/// Ids with texts that are also base64. Together, they are large enough to move to `bodies.sqlite`.
fn bodies() -> impl Iterator<Item = (String, String)> {
    (0..6).map(|number| (number.to_string(), format!("{number:0>4}").repeat(80_000)))
}

fn expect_object(address: &str, name: &str) -> Result<()> {
    let object = call_rest(address, "us-east-1/s3", &format!("GET /{name}/object"), &Value::Null)?;
    ensure!(object.json()? == large_object(), "the {name} object has changed");
    Ok(())
}

/// It is large enough to be stored as a blob.
fn large_object() -> Value {
    json!(VALUE.repeat(30_000))
}

/// A service's name in signatures, and the start of its `X-Amz-Target`.
type Service = (&'static str, &'static str);
const SSM: Service = ("ssm", "AmazonSSM");
const SECRETS: Service = ("secretsmanager", "secretsmanager");
const SQS: Service = ("sqs", "AmazonSQS");
const DYNAMODB: Service = ("dynamodb", "DynamoDB_20120810");
const KINESIS: Service = ("kinesis", "Kinesis_20131202");
const KMS: Service = ("kms", "TrentService");

fn call(address: &str, (name, target): Service, operation: &str, request: &Value) -> Result<Value> {
    let answer = call_in(address, &format!("us-east-1/{name}"), &format!("{target}.{operation}"), request);
    Ok(serde_json::from_str(&body(answer).with_context(|| operation.to_owned())?)?)
}

fn body(answer: Result<Answer>) -> Result<String> {
    let answer = answer?;
    ensure!(answer.status == 200, "{}: {}", answer.status, answer.body);
    Ok(answer.body)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "report: writes the missing archives with the programs in DRYDOCK_TEST_RELEASED"]
async fn record_the_data_of_new_releases() -> Result<()> {
    for release in [Release::First, Release::Second, Release::Third, Release::Fourth, Release::Fifth] {
        if !release.archive().exists() {
            record(release).await.with_context(|| release.commit())?;
            println!("Wrote {}", release.archive().display());
        }
    }
    Ok(())
}

async fn record(release: Release) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let program = releases::named(release.commit())?.unpack(folder.path())?;
    let options = Options { controllers: 1, instances: 1, program: program.clone(), ..Options::default() };
    let mut cluster = Cluster::start(options).await?;
    let address = cluster.controllers[0].aws_address.clone();
    for name in COPIES {
        store(&address, release, name)?;
        Ecs { apis: cluster.apis()? }.stable(name).await?;
        write_until_snapshot(&address, release, &cluster.controllers[0].data_dir)?;
    }

    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::best()));
    archive.mode(tar::HeaderMode::Deterministic);
    if release.has_backups() {
        let backup = folder.path().join(BACKUP);
        let mut command = std::process::Command::new(program);
        command.env_clear().env("DRYDOCK_ENDPOINT", &cluster.controllers[0].api_address);
        Run::of(command.args(["controller", "backup"]).arg(&backup))?.ok()?;
        archive.append_path_with_name(backup, BACKUP)?;
    }
    for member in cluster.agents.iter_mut().chain(&mut cluster.controllers) {
        member.stop().await?;
        archive.append_dir_all(&member.name, &member.data_dir)?;
    }
    Ok(std::fs::write(release.archive(), archive.into_inner()?.finish()?)?)
}

/// No release takes a snapshot on request. These writes fill the log quickly, leave little state, and compress well.
fn write_until_snapshot(address: &str, release: Release, data: &Path) -> Result<()> {
    const WRITES_MAX: usize = 100_000;
    let tags: Value =
        (0..50).map(|number| json!({ "key": format!("{number:0>128}"), "value": "0".repeat(256) })).collect();
    let request =
        json!({ "resourceArn": format!("arn:aws:ecs:us-east-1:000000000000:cluster/{CLUSTER}"), "tags": tags });
    // A local snapshot refers to `bodies.sqlite`, and other names with a dot are those of unfinished files.
    let ending = (release >= Release::Fifth).then_some("local");
    let is_taken = |name: &str| {
        name.starts_with("snap-") && !name.ends_with("-0") && name.split_once('.').map(|(_, end)| end) == ending
    };
    for _ in 0..WRITES_MAX {
        let mut files = std::fs::read_dir(data.join("snapshots"))?.flatten();
        if files.any(|file| is_taken(&file.file_name().to_string_lossy())) {
            return Ok(());
        }
        done(address, "TagResource", &request)?;
    }
    anyhow::bail!("The release has taken no snapshot after {WRITES_MAX} writes.")
}
