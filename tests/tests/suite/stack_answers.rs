//! What the addresses of a stack must answer, and the images that answer it where `DRYDOCK_TEST_STACKS_RUNTIME` is `docker`.

use std::collections::BTreeSet;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::process::Run;
use drydock_tests::{docker, stage};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::stacks::Up;

/// What the name of the image that is rolled out ends with.
pub(super) const NEXT: &str = "-next";
/// Requests for each task that must answer: a network load balancer chooses by chance.
const REQUESTS_A_TASK: usize = 4;
/// Runs a shell's command where it is given one. Otherwise it serves its name and environment at the port that the real image would
/// have, and says when it finds another task's file on a shared volume.
const SERVE: &str = r#"[ "$1" != sh ] || exec "$@"
busybox mkdir /www && cd /www && { busybox hostname && busybox env; } >index.html
for path in health healthz catalog cart checkout; do busybox ln index.html $path; done
if [ -d /mnt/pages ]; then
    echo >/mnt/pages/$(busybox hostname)
    (until [ $(busybox ls /mnt/pages | busybox wc -l) -gt 1 ]; do sleep 1; done; echo shares its files >>index.html) &
fi
trap exit TERM
busybox httpd -f -p ${4:-${WHOAMI_PORT_NUMBER:-80}} & wait"#;

pub(super) fn is_on_docker() -> bool {
    std::env::var("DRYDOCK_TEST_STACKS_RUNTIME").is_ok_and(|runtime| runtime == "docker")
}

/// A request, and what comes of it.
pub(super) struct Ask {
    /// Terraform's output that has the address.
    pub(super) output: &'static str,
    /// A text that is replaced in it.
    pub(super) edit: (&'static str, &'static str),
    pub(super) status: &'static str,
    /// In each answer.
    pub(super) text: &'static str,
    /// The same where a real container gives it.
    pub(super) of_container: &'static [&'static str],
    /// So many different ones answer, at least.
    pub(super) tasks: usize,
}

pub(super) const URL: Ask = Ask { output: "url", edit: ("", ""), status: "200", text: "", of_container: &[], tasks: 1 };

impl Ask {
    /// Whether all is as it must be now, with tasks of this image.
    pub(super) fn is_answered(&self, up: &Up, outputs: &Value, image: &str) -> Result<()> {
        let url = outputs[self.output]["value"].as_str().context("no address")?.replacen(self.edit.0, self.edit.1, 1);
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--max-time", "10", "--noproxy", "*", "--write-out", "%{http_code}", &url]);
        if url.starts_with("https") {
            let root = up.folder.with_file_name("root.pem");
            std::fs::write(&root, up.drydock(&["edge", "root-certificate"])?)?;
            curl.arg("--cacert").arg(root);
        }
        let mut texts = vec![self.text];
        // A simulated task names its image by the digest.
        if is_on_docker() {
            texts.extend(self.of_container.iter().copied().chain((self.status == URL.status).then_some(image)));
        }
        let mut answers = BTreeSet::new();
        for _ in 0..self.tasks * REQUESTS_A_TASK {
            let answer = Run::of(&mut curl)?.stdout;
            ensure!(answer.ends_with(self.status) && texts.iter().all(|text| answer.contains(text)), "{url}: {answer}");
            answers.insert(answer);
        }
        ensure!(answers.len() >= self.tasks, "{url}: {answers:?}");
        Ok(())
    }
}

/// Images of busybox under the names of real ones; removed on drop.
pub(super) struct StandIns(Vec<String>);

impl StandIns {
    /// Makes two for each name: itself, and the one that is rolled out.
    pub(super) fn make(images: impl Iterator<Item = &'static str>) -> Result<Self> {
        let (root, mut made) = (NamedTempFile::new_in(stage::scratch())?, Self(Vec::new()));
        std::fs::write(root.path(), docker::busybox()?)?;
        let entry = format!("ENTRYPOINT {}", json!(["/bin/sh", "-c", SERVE, "serve"]));
        for name in images.flat_map(|image| [image.to_owned(), format!("{image}{NEXT}")]).collect::<BTreeSet<_>>() {
            let is_there = Run::of(Command::new("docker").args(["image", "inspect", &name]))?.code == 0;
            ensure!(!is_there, "the engine has an image {name}, whose name this test needs: `docker image rm` it");
            let import = ["import", "--change", &entry, "--change", &format!("ENV IMAGE={name} PATH=/bin")];
            Run::of(Command::new("docker").args(import).arg(root.path()).arg(&name))?.ok()?;
            made.0.push(name);
        }
        Ok(made)
    }
}

impl Drop for StandIns {
    fn drop(&mut self) {
        // What stays is named by the next run.
        let _ = Command::new("docker").args(["image", "rm", "--force"]).args(&self.0).output();
    }
}
