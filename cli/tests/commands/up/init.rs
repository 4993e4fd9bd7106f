//! `drydock up --init`.

use std::fs::{read_to_string, write};

use rustix::process::Signal;

use super::{Up, folder, holds, processes};
use crate::fake::{Ran, command};

const SMALL: [&str; 6] = ["--api-port", "0", "--controllers", "1", "--instances", "0"];
const TEMPLATE: &str = "
Resources:
  Domain:
    Type: AWS::SSM::Parameter
    Properties: { Name: domain, Type: String, Value: example.com }
";

#[test]
fn each_file_is_applied_once_and_a_failed_run_is_continued() {
    let (_keep_data, data) = folder();
    let (_keep_files, files) = folder();
    write(files.join("1-base.yaml"), TEMPLATE).unwrap();
    let script = "drydock parameter get domain >>.log\necho ${AWS_PROFILE-no profile}, $AWS_ACCESS_KEY_ID, ${AWS_ENDPOINT_URL%:*} >>.log";
    write(files.join("2-read.sh"), script).unwrap();
    write(files.join("3-last.sh"), "exit 7").unwrap();
    let up = || {
        let mut up = command(&["up", "--once", "--runtime", "simulated"]);
        up.args(SMALL).arg("--data-dir").arg(&data).arg("--init").arg(&files);
        Ran::of(up.env("AWS_PROFILE", "production").env("AWS_ACCESS_KEY_ID", "real").output().unwrap())
    };

    let failed = up();
    assert_eq!(failed.code, 4, "{failed:?}");
    assert!(failed.err.contains("3-last.sh failed (exit status: 7)"), "{failed:?}");
    assert!(!failed.out.contains("ready after"), "{failed:?}");

    write(files.join("3-last.sh"), "echo repaired >>.log").unwrap();
    let continued = up();
    assert_eq!(continued.code, 0, "{continued:?}");
    assert!(continued.out.contains("1-base.yaml was applied earlier"), "{continued:?}");
    assert_eq!(
        read_to_string(files.join(".log")).unwrap(),
        "example.com\nno profile, any, http://127.0.0.1\nrepaired\n"
    );
}

#[test]
#[ignore = "full"]
fn stopping_ends_a_script_and_its_children() {
    let (_keep_data, data) = folder();
    let (_keep_files, files) = folder();
    write(files.join("endless.sh"), "tail -f \"$0\" | cat\n").unwrap();
    let mut up = Up::start(&data, &[&SMALL[..], &["--init", files.to_str().unwrap()]].concat());
    up.says("tail -f");
    up.signal(Signal::TERM);
    holds(|| processes(&files).is_empty().then_some(()));
    assert_eq!(up.ended(), Some(0));
}
