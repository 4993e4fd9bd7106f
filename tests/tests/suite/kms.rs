//! KMS's cryptography on real processes.

use std::process::Command;

use anyhow::{Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_tests::aws_port::call_in;
use drydock_tests::cluster::{Cluster, Member, Options};
use drydock_tests::process::Run;
use serde_json::{Value, json};

const SECRET: &str = "never-in-the-clear";

fn kms(controller: &Member, operation: &str, request: &Value) -> Result<Value> {
    let answer = call_in(&controller.aws_address, "us-east-1/kms", &format!("TrentService.{operation}"), request)?;
    ensure!(answer.status == 200, "{answer:?}");
    answer.json()
}

#[tokio::test(flavor = "multi_thread")]
async fn ciphertexts_outlive_a_rotation_and_the_leader_and_no_file_has_the_plaintext() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let leader = cluster.leader().await?;
    let follower = &cluster.controllers[(leader + 1) % 3];
    let key = kms(follower, "CreateKey", &json!({}))?["KeyMetadata"]["KeyId"].take();
    let plaintext = STANDARD.encode(SECRET);
    let context = json!({ "tenant": "a" });
    let mut ciphertexts = Vec::new();
    // Like a key of an earlier release, AWS's key gets its material at its first use.
    for name in [&key, &json!("alias/aws/s3")] {
        let request = json!({ "KeyId": name, "Plaintext": plaintext, "EncryptionContext": context });
        ciphertexts.push(kms(follower, "Encrypt", &request)?["CiphertextBlob"].take());
    }
    kms(follower, "RotateKeyOnDemand", &json!({ "KeyId": key }))?;

    cluster.controllers[leader].kill()?;
    cluster.controllers[leader].start()?;
    cluster.ready().await?;
    for controller in &cluster.controllers {
        for ciphertext in &ciphertexts {
            let decrypt = |context: &Value| {
                kms(controller, "Decrypt", &json!({ "CiphertextBlob": ciphertext, "EncryptionContext": context }))
            };
            assert_eq!(decrypt(&context)?["Plaintext"], plaintext);
            assert!(decrypt(&json!({ "tenant": "b" })).unwrap_err().to_string().contains("InvalidCiphertextException"));
        }
    }
    let found = Run::of(Command::new("grep").args(["-rlF", "-e", SECRET, "-e", &plaintext]).arg(cluster.folder()))?;
    assert_eq!(found.stdout, "");
    cluster.finish().await
}
