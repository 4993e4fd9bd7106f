//! Compares the SAM transform with AWS's own translator.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use super::sam::preview;

#[test]
#[ignore = "full; needs sam"]
fn the_results_equal_those_of_the_translator() {
    let environment = std::env::var_os("DRYDOCK_TEST_SAM").expect("DRYDOCK_TEST_SAM");
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests");
    let folder =
        std::env::var_os("DRYDOCK_TEST_SAM_TEMPLATES").map_or_else(|| tests.join("templates/sam"), PathBuf::from);
    let mut results = json!({});
    for path in folder.read_dir().unwrap().map(|entry| entry.unwrap().path()).filter(|path| path.is_file()) {
        let body = std::fs::read_to_string(&path).unwrap();
        results[path.to_str().unwrap()] = preview(&body).unwrap_or_else(Value::from);
    }
    let mut comparison = Command::new(Path::new(&environment).join("bin/python"))
        .arg(tests.join("clients/sam_translator.py"))
        .env_clear()
        // The translator calls no service. If it did, the call would go nowhere.
        .envs([
            ("AWS_ENDPOINT_URL", "unused://"),
            ("AWS_EC2_METADATA_DISABLED", "true"),
            ("AWS_DEFAULT_REGION", "us-east-1"),
        ])
        .envs([("AWS_ACCESS_KEY_ID", "test"), ("AWS_SECRET_ACCESS_KEY", "test")])
        .stdin(Stdio::piped())
        .spawn()
        .unwrap();
    comparison.stdin.take().unwrap().write_all(results.to_string().as_bytes()).unwrap();
    assert!(comparison.wait().unwrap().success(), "the differences are printed above");
}
