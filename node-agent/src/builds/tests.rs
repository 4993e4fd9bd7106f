//! Builds in a folder of their own, with objects and secrets in memory.

use std::cell::RefCell;

use serde_json::{Value, json};

use super::*;

#[derive(Default)]
struct Memory(RefCell<BTreeMap<String, Vec<u8>>>);

impl Cloud for Memory {
    async fn get_object(&self, location: &str, _: Option<&str>) -> Result<Vec<u8>, String> {
        self.0.borrow().get(location).cloned().ok_or_else(|| format!("{location} is missing"))
    }

    async fn put_object(&self, location: &str, bytes: Vec<u8>) -> Result<(), String> {
        self.0.borrow_mut().insert(location.to_owned(), bytes);
        Ok(())
    }

    async fn call(&self, _: &str, _: &str, request: &Value) -> Result<Value, String> {
        Ok(json!({ "Parameter": { "Value": request["Name"] }, "SecretString": request.to_string() }))
    }
}

/// The failed phases, the log, and the artifacts as texts.
async fn build(buildspec: &str) -> (Vec<&'static str>, String, BTreeMap<String, String>) {
    let folder = tempfile::tempdir().unwrap();
    let cloud = Memory::default();
    let files = [("buildspec.yml", 0o100_644, buildspec.as_bytes()), ("app/main.c", 0o100_644, b"main")];
    cloud.put_object("in/source.zip", zip::write(&files).unwrap()).await.unwrap();
    let variables = [("GIVEN".to_owned(), ("PLAINTEXT".to_owned(), "a 'b' $c".to_owned()))].into();
    let order =
        Order { source: "in/source.zip".to_owned(), artifacts: "out".to_owned(), variables, ..Order::default() };
    let log_file = folder.path().join("log");
    let log = Log::open(std::fs::File::create(&log_file).unwrap()).unwrap();
    let report =
        Build { order: &order, cloud: &cloud, folder: folder.path().to_owned(), log: &log, failed: Vec::new() }
            .run()
            .await;
    log.close();
    let log = std::fs::read_to_string(log_file).unwrap();
    assert_eq!(Report::of(report.exit_code().into()).as_ref(), Some(&report));
    let objects = cloud.0.take().into_iter();
    let artifacts = objects
        .filter_map(|(key, bytes)| Some((key.strip_prefix("out/")?.to_owned(), String::from_utf8(bytes).unwrap())));
    let artifacts: BTreeMap<_, _> = artifacts.collect();
    assert_eq!(report.is_cut_short, artifacts.is_empty(), "{log}");
    (report.failed, log, artifacts)
}

#[tokio::test]
async fn a_pipeline_gives_several_sources_and_gets_artifacts_and_variables() {
    let buildspec = r#"
version: 0.2
env: { exported-variables: [TAG] }
phases: { build: { commands: ["TAG=$(cat $CODEBUILD_SRC_DIR_Settings/tag)"] } }
artifacts:
  secondary-artifacts:
    Copy: { base-directory: $CODEBUILD_SRC_DIR_Settings, files: [tag] }
"#;
    let folder = tempfile::tempdir().unwrap();
    let cloud = Memory::default();
    cloud.put_object("in/settings", zip::write(&[("tag", 0o100_644, b"v2")]).unwrap()).await.unwrap();
    let order = Order {
        buildspec: buildspec.to_owned(),
        is_zipped: true,
        secondary_sources: [("Settings".to_owned(), "in/settings".to_owned())].into(),
        secondary_artifacts: [("Copy".to_owned(), "out/copy".to_owned())].into(),
        exports: Some("out/exports".to_owned()),
        ..Order::default()
    };
    let log = Log::open(std::fs::File::create(folder.path().join("log")).unwrap()).unwrap();
    let build = Build { order: &order, cloud: &cloud, folder: folder.path().to_owned(), log: &log, failed: Vec::new() };
    assert_eq!(build.run().await, Report::default());
    log.close();
    for (location, expected) in [("out/copy", "v2"), ("out/exports", r#"{"TAG":"v2"}"#)] {
        let mut text = String::new();
        zip::read(&cloud.0.borrow()[location], |_, _, content| content.read_to_string(&mut text).map(drop)).unwrap();
        assert_eq!(text, expected);
    }
}

#[tokio::test]
async fn commands_share_their_variables_and_their_folder() {
    let buildspec = r#"
version: 0.2
env:
  variables: { GIVEN: loses, NUMBER: 1.10, GONE: here }
  parameter-store: { PARAMETER: /shop/url }
  secrets-manager: { SECRET: "arn:aws:secretsmanager:r:1:secret:db:VersionStage:AWSPREVIOUS" }
phases:
  install:
    runtime-versions: { python: 3.13 }
    commands: [cd app, "trap true EXIT; TAG=v1", unset GONE, exit 0, true]
    finally:
  build:
    commands:
      - mkdir deep && echo "$GIVEN|$NUMBER|$PARAMETER|$SECRET|$TAG$GONE" >deep/a.txt
      - echo skipped >deep/b.txt
artifacts:
  base-directory: app
  files: ["**/*.txt", main.?]
  exclude-paths: "**/b*"
"#;
    let (failed, log, artifacts) = build(buildspec).await;
    assert!(failed.is_empty() && log.contains("ignores these settings of the buildspec: runtime-versions."), "{log}");
    assert_eq!(json!(artifacts), json!({ "deep/a.txt": "a 'b' $c|1.10|/shop/url|AWSPREVIOUS|v1\n", "main.c": "main" }));
}

#[tokio::test]
async fn a_failure_skips_the_phases_that_codebuild_skips() {
    for (failing, more, expected) in [
        ("PRE_BUILD", "", None),
        ("PRE_BUILD", "on-failure: CONTINUE,", Some("finally 0\npost 0\n")),
        ("BUILD", "", Some("finally 0\npost 0\n")),
        ("BUILD", "on-failure: ABORT,", None),
    ] {
        let note = |word: &str| format!("'echo {word} $CODEBUILD_BUILD_SUCCEEDING >>notes'");
        let buildspec = format!(
            "version: 0.2\nartifacts: {{ files: notes }}\nphases:\n  post_build: {{ commands: [{}] }}\n  {}: {{ {more} commands: [exit 3, {}], finally: [{}] }}",
            note("post"),
            failing.to_lowercase(),
            note("skipped"),
            note("finally"),
        );
        let (failed, log, artifacts) = build(&buildspec).await;
        assert_eq!((failed, artifacts.get("notes").map(String::as_str)), (vec![failing], expected), "{log}");
        assert!(log.contains("exit status: 3") && log.contains("echo finally"), "{log}");
    }
}

#[tokio::test]
async fn a_wrong_buildspec_fails_with_its_reason() {
    let bomb =
        (1..30).fold("a0: &a0 [x]\n".to_owned(), |text, at| format!("{text}a{at}: &a{at} [*a{0}, *a{0}]\n", at - 1));
    for (buildspec, phase, reason) in [
        ("version: 0.1", "DOWNLOAD_SOURCE", "needs `version: 0.2`"),
        ("version: 0.2\nphases: { test: {} }", "DOWNLOAD_SOURCE", "has the phase test"),
        ("version: 0.2\nphases:\n  build:\n    commands:\n      - echo a: b", "DOWNLOAD_SOURCE", "line 5"),
        (&format!("version: 0.2\ncache:\n  {}", bomb.replace('\n', "\n  ")), "DOWNLOAD_SOURCE", "is not valid"),
        ("version: 0.2\nenv: { secrets-manager: { A: 'db:absent' } }", "DOWNLOAD_SOURCE", "has no JSON key absent"),
        ("version: 0.2\nartifacts: { files: [absent] }", "UPLOAD_ARTIFACTS", "patterns: absent"),
    ] {
        let (failed, log, _) = build(buildspec).await;
        assert!(failed == [phase] && log.contains(reason), "{buildspec}: {log}");
    }
    assert_eq!([1, 125, 127, 137, 255, -1].map(Report::of), [const { None }; 6]);
}

#[tokio::test]
async fn the_patterns_of_artifacts_select_their_files() {
    let commands = "[V=1, ln -s app link, touch top-1.jar ../outside]";
    for (artifacts, expected) in [
        ("files: ['*']", "buildspec.yml top-1.jar"),
        ("files: [./top-$V.jar, app]", "app/main.c top-1.jar"),
        ("files: ['.'], base-directory: $CODEBUILD_SRC_DIR/app", "main.c"),
        ("files: ['link/**/*']", "link/main.c"),
        ("files: ['**/*'], exclude-paths: [./app, '*.yml']", "top-1.jar"),
        ("files: ['${CODEBUILD_SRC_DIR%/src}/outside', app/*], discard-paths: yes", "main.c outside"),
    ] {
        let buildspec = format!(
            "version: 0.2\nenv:\nphases: {{ build: {{ commands: {commands} }} }}\nartifacts: {{ {artifacts} }}"
        );
        let (_, log, found) = build(&buildspec).await;
        assert_eq!(found.into_keys().collect::<Vec<_>>().join(" "), expected, "{artifacts}: {log}");
    }
}

#[test]
fn the_name_of_an_artifact_may_look_like_a_number() {
    let digest = "0x52908400098527886E0F7030069857D2";
    let list = format!("[{digest}, !str 12, 1.10]");
    for (files, expected) in [(list.as_str(), &[digest, "12", "1.10"][..]), (digest, &[digest]), ("!str 12", &["12"])] {
        let spec = Buildspec::parse(&format!("version: 0.2\nartifacts: {{ files: {files} }}")).unwrap();
        assert_eq!(spec.artifacts.files.all(), expected);
    }
}

#[tokio::test]
async fn the_log_names_an_artifact_that_is_replaced() {
    let buildspec = "version: 0.2\nphases: { build: { commands: [echo top >main.c] } }
artifacts: { files: [app/main.c, main.c, '*.c'], discard-paths: yes }";
    let (_, log, artifacts) = build(buildspec).await;
    assert_eq!(json!(artifacts), json!({ "main.c": "top\n" }));
    assert!(log.contains("which replaces app/main.c.") && log.matches("replaces").count() == 1, "{log}");
}

#[tokio::test]
async fn the_log_masks_parameters_and_secrets() {
    // The last command leaves a process behind that holds the log open until the folder is gone.
    let buildspec = r#"
version: 0.2
env:
  variables: { PLAIN: visible }
  parameter-store: { PARAMETER: "correct  horse" }
  secrets-manager: { SECRET: "db:SecretId" }
phases:
  build:
    commands:
      - echo $PLAIN $PARAMETER "$PARAMETER" | tee kept
      - echo "error $SECRET" >/dev/stderr
      - while [ -e kept ]; do sleep 1; done &
artifacts: { files: kept }
"#;
    let (_, log, artifacts) = build(buildspec).await;
    assert!(log.contains("tee kept\nvisible *** ***\n") && log.contains("\nerror ***\n"), "{log}");
    assert_eq!(artifacts["kept"], "visible correct horse correct  horse\n");
}
