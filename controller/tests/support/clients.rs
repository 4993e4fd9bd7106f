//! AWS's own clients as programs: the AWS CLI, Python with boto3, Terraform.
#![allow(clippy::unwrap_used, clippy::expect_used, unreachable_pub, missing_docs)]

use std::path::Path;
use std::process::{Command, Output};

use super::Cluster;

/// A client's program, which is told an endpoint and any credentials, and nothing of whoever runs the tests.
pub fn client(program: &str, endpoint: &str, home: &Path) -> Command {
    let mut command = Command::new(program);
    for name in ["AWS_PROFILE", "AWS_SESSION_TOKEN", "AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"] {
        command.env_remove(name);
    }
    let told = [
        ("AWS_ENDPOINT_URL", endpoint),
        ("AWS_ACCESS_KEY_ID", "any"),
        ("AWS_SECRET_ACCESS_KEY", "any"),
        ("AWS_DEFAULT_REGION", "us-east-1"),
        ("AWS_EC2_METADATA_DISABLED", "true"),
        ("AWS_PAGER", ""),
        ("CHECKPOINT_DISABLE", "1"),
    ];
    command.envs(told).env("HOME", home).current_dir(home);
    command
}

pub async fn run(mut command: Command) -> Output {
    tokio::task::spawn_blocking(move || command.output()).await.unwrap().unwrap()
}

/// What it printed, after a success.
pub async fn says(command: Command) -> String {
    let ran = run(command).await;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    assert!(ran.status.success(), "{}{}", text(&ran.stdout), text(&ran.stderr));
    text(&ran.stdout)
}

/// Terraform in a folder of its own with this configuration.
pub fn terraform(cluster: &Cluster, configuration: &str) -> impl Fn(&[&str]) -> Command + use<> {
    let mirror = std::env::var("DRYDOCK_TEST_PROVIDERS").expect("DRYDOCK_TEST_PROVIDERS");
    let home = cluster.folder.path().join("terraform");
    std::fs::create_dir(&home).unwrap();
    let settings = format!("provider_installation {{\n  filesystem_mirror {{\n    path = {mirror:?}\n  }}\n}}\n");
    std::fs::write(home.join("settings"), settings).unwrap();
    std::fs::write(home.join("main.tf"), configuration).unwrap();
    let endpoint = format!("http://{}", cluster.members[0].aws);
    move |arguments: &[&str]| {
        let mut command = client("terraform", &endpoint, &home);
        command.env("TF_CLI_CONFIG_FILE", home.join("settings")).args(arguments);
        command
    }
}
