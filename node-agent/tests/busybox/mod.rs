//! An image with a static busybox, made through Docker's API: no registry is needed.
#![allow(dead_code, unreachable_pub, clippy::unwrap_used, reason = "shared by test files")]

use bollard::Docker;
use bollard::query_parameters::{InspectImageOptions, RemoveImageOptions};
use drydock_node_agent::config::DockerConfig;
use drydock_node_agent::runtime::docker::{DockerRuntime, import};

const REPOSITORY: &str = "drydock-test/busybox";

/// The image of a test, which is the test's own, so that it can remove it.
pub fn image(test: &str) -> String {
    format!("{REPOSITORY}:{}", tag(test))
}

fn tag(test: &str) -> String {
    format!("{test}-{}", std::process::id())
}

/// A tarball (ustar) with /bin/busybox and a /bin/sh that is it.
fn tar(busybox: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    // A folder that isn't named is root's alone with some storage drivers.
    entry(&mut out, "bin/", b"5", "", b"");
    entry(&mut out, "bin/busybox", b"0", "", busybox);
    for name in ["sh", "sleep", "echo", "nc", "wget", "cat", "true"] {
        entry(&mut out, &format!("bin/{name}"), b"2", "busybox", b"");
    }
    out.resize(out.len() + 1_024, 0);
    out
}

/// A tarball with one small file.
pub fn small_tar() -> Vec<u8> {
    let mut out = Vec::new();
    entry(&mut out, "file", b"0", "", b"small");
    out.resize(out.len() + 1_024, 0);
    out
}

fn entry(out: &mut Vec<u8>, path: &str, kind: &[u8], link: &str, content: &[u8]) {
    let mut header = [0_u8; 512];
    let mut put = |at: usize, text: &[u8]| header[at..at + text.len()].copy_from_slice(text);
    put(0, path.as_bytes());
    put(100, b"0000755\x000000000\x000000000\0");
    put(124, format!("{:011o}\0", content.len()).as_bytes());
    put(136, b"00000000000\0        ");
    put(156, kind);
    put(157, link.as_bytes());
    put(257, b"ustar\x0000");
    let sum: u32 = header.iter().map(|byte| u32::from(*byte)).sum();
    header[148..156].copy_from_slice(format!("{sum:06o}\0 ").as_bytes());
    out.extend(header);
    out.extend(content);
    out.resize(out.len().next_multiple_of(512), 0);
}

/// A runtime with an identity of the test's own and its image.
pub async fn runtime(test: &str, instance: &str) -> DockerRuntime {
    let runtime = DockerRuntime::connect(DockerConfig::default(), instance).await.unwrap();
    let busybox = std::fs::read("/bin/busybox").unwrap();
    let docker = Docker::connect_with_defaults().unwrap();
    // Made again it would leave the first one behind, without a name.
    if docker.inspect_image(&image(test), None::<InspectImageOptions>).await.is_err() {
        import(&docker, REPOSITORY, &tag(test), tar(&busybox)).await.unwrap();
    }
    runtime
}

/// Removes the test's image.
pub async fn remove_image(test: &str) {
    let docker = Docker::connect_with_defaults().unwrap();
    docker.remove_image(&image(test), None::<RemoveImageOptions>, None).await.unwrap();
}
