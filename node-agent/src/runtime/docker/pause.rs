//! The image of the pause container: one static program that sleeps for ever, written here as the machine code that it
//! is, so that no registry, compiler or binary in the repository is needed. It holds a task's namespaces; it reaps
//! nothing, so a task that shares its processes gets Docker's init before it.

use bollard::Docker;
use bollard::query_parameters::InspectImageOptions;
use drydock_engine::{FailureKind, RuntimeError};
use tokio::sync::Mutex;

use super::image;

/// Its name.
pub const IMAGE: &str = drydock_model::managed::PAUSE_IMAGE;
pub(crate) const PROGRAM: &str = drydock_model::managed::PAUSE_PROGRAM;

/// Where the program is loaded, and where its code begins: after the two headers.
const LOAD_ADDRESS: u64 = 0x40_0000;
const HEADERS_BYTES: u64 = 64 + 56;

/// pause(2) for ever: `mov eax, 34; syscall; jmp` to the start.
const X86_64: &[u8] = &[0xb8, 0x22, 0x00, 0x00, 0x00, 0x0f, 0x05, 0xeb, 0xf7];
/// ppoll(2) of nothing, without a timeout, for ever: `mov x0..x4, #0; mov x8, #73; svc #0; b` to the start.
const AARCH64: &[u8] = &[
    0x00, 0x00, 0x80, 0xd2, 0x01, 0x00, 0x80, 0xd2, 0x02, 0x00, 0x80, 0xd2, 0x03, 0x00, 0x80, 0xd2, 0x04, 0x00, 0x80,
    0xd2, 0x28, 0x09, 0x80, 0xd2, 0x01, 0x00, 0x00, 0xd4, 0xf9, 0xff, 0xff, 0x17,
];

/// The most imports that one task attempts.
const IMPORTS_MAX: usize = 3;

/// Makes the image where it isn't there yet.
///
/// With containerd's image store, an import first deletes the image of the same name, so imports that overlap can fail. The tasks
/// of this process take turns, and a failure counts only if no other agent has made the image in the meantime.
pub(crate) async fn ensure(docker: &Docker) -> Result<String, RuntimeError> {
    static TURN: Mutex<()> = Mutex::const_new(());
    let is_there = || async { docker.inspect_image(IMAGE, None::<InspectImageOptions>).await.is_ok() };
    if is_there().await {
        return Ok(IMAGE.to_owned());
    }
    let _turn = TURN.lock().await;
    let mut failures = 0;
    let mut is_absent = !is_there().await;
    while is_absent {
        let Err(error) = import(docker).await else { break };
        failures += 1;
        is_absent = !is_there().await;
        // A timeout isn't retried, because each one also delays the tasks that are waiting for their turn.
        if is_absent && (failures == IMPORTS_MAX || error.kind == FailureKind::Unavailable) {
            return Err(error);
        }
    }
    Ok(IMAGE.to_owned())
}

async fn import(docker: &Docker) -> Result<(), RuntimeError> {
    let info = docker.info().await.map_err(|cause| super::error(&cause))?;
    let program = match info.architecture.as_deref() {
        Some("x86_64" | "amd64") | None => elf(0x3e, X86_64),
        Some("aarch64" | "arm64") => elf(0xb7, AARCH64),
        Some(other) => return Err(super::failed(format!("there's no pause image for {other}"))),
    };
    let (repository, tag) = IMAGE.split_once(':').unwrap_or((IMAGE, "latest"));
    image::import(docker, repository, tag, tarball(PROGRAM.trim_start_matches('/'), &program)).await
}

/// A static ELF file with one segment, all of it.
fn elf(machine: u16, code: &[u8]) -> Vec<u8> {
    let bytes = HEADERS_BYTES + u64::try_from(code.len()).unwrap_or_default();
    let mut out = vec![0x7f, b'E', b'L', b'F', 2, 1, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    out.extend([2, 0]); // an executable
    out.extend(machine.to_le_bytes());
    out.extend(1_u32.to_le_bytes());
    out.extend((LOAD_ADDRESS + HEADERS_BYTES).to_le_bytes()); // entry
    out.extend(64_u64.to_le_bytes()); // the program header follows
    out.extend(0_u64.to_le_bytes()); // no sections
    out.extend(0_u32.to_le_bytes());
    for half in [64_u16, 56, 1, 64, 0, 0] {
        out.extend(half.to_le_bytes());
    }
    out.extend(1_u32.to_le_bytes()); // a segment to load
    out.extend(5_u32.to_le_bytes()); // readable, executable
    for word in [0, LOAD_ADDRESS, LOAD_ADDRESS, bytes, bytes, 0x1000] {
        out.extend(word.to_le_bytes());
    }
    out.extend(code);
    out
}

/// A tarball (ustar) of one executable file.
#[must_use]
pub(crate) fn tarball(path: &str, content: &[u8]) -> Vec<u8> {
    const BLOCK: usize = 512;
    let mut header = [0_u8; BLOCK];
    let mut put = |at: usize, text: &[u8]| header[at..at + text.len()].copy_from_slice(text);
    put(0, path.as_bytes());
    put(100, b"0000755\0");
    put(108, b"0000000\0");
    put(116, b"0000000\0");
    put(124, format!("{:011o}\0", content.len()).as_bytes());
    put(136, b"00000000000\0");
    put(148, b"        ");
    put(156, b"0");
    put(257, b"ustar\x0000");
    let sum: u32 = header.iter().map(|byte| u32::from(*byte)).sum();
    header[148..156].copy_from_slice(format!("{sum:06o}\0 ").as_bytes());
    let mut out = header.to_vec();
    out.extend(content);
    out.resize(out.len().next_multiple_of(BLOCK) + 2 * BLOCK, 0);
    out
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use axum::Router;
    use axum::http::{StatusCode, Uri};
    use bollard::{API_DEFAULT_VERSION, Docker};
    use futures_util::future::join_all;
    use tokio::net::TcpListener;

    use super::{IMAGE, IMPORTS_MAX, X86_64, elf, ensure, tarball};

    /// An engine that responds to each import with `status`, and has the image after `needed` imports. The counter has their number.
    async fn engine(status: StatusCode, needed: usize) -> (Docker, Arc<AtomicUsize>) {
        let imports = Arc::new(AtomicUsize::new(0));
        let counter = imports.clone();
        let respond = move |uri: Uri, _body: bytes::Bytes| {
            let status = if uri.path().ends_with("/images/create") {
                counter.fetch_add(1, Ordering::SeqCst);
                status
            } else if uri.path().ends_with("/json") && counter.load(Ordering::SeqCst) < needed {
                StatusCode::NOT_FOUND
            } else {
                StatusCode::OK
            };
            std::future::ready((status, if status.is_success() { "{}" } else { r#"{"message": "refused"}"# }))
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async { axum::serve(listener, Router::new().fallback(respond)).await });
        (Docker::connect_with_http(&address, 60, API_DEFAULT_VERSION).unwrap(), imports)
    }

    #[tokio::test]
    async fn tasks_that_start_together_import_the_image_once() {
        let (docker, imports) = engine(StatusCode::OK, 1).await;
        for image in join_all((0..8).map(|_| ensure(&docker))).await {
            assert_eq!(image.unwrap(), IMAGE);
        }
        assert_eq!(imports.load(Ordering::SeqCst), 1);
    }

    #[tokio::test]
    async fn an_import_that_loses_to_another_agent_is_no_failure() {
        for needed in 1..=IMPORTS_MAX {
            let (docker, imports) = engine(StatusCode::CONFLICT, needed).await;
            assert_eq!(ensure(&docker).await.unwrap(), IMAGE);
            assert_eq!(imports.load(Ordering::SeqCst), needed);
        }
    }

    #[tokio::test]
    async fn an_engine_that_refuses_every_import_fails_the_task_with_its_reason() {
        let (docker, imports) = engine(StatusCode::CONFLICT, usize::MAX).await;
        assert!(ensure(&docker).await.unwrap_err().message.contains("refused"));
        assert_eq!(imports.load(Ordering::SeqCst), IMPORTS_MAX);
    }

    #[test]
    fn headers_add_up() {
        let program = elf(0x3e, X86_64);
        assert_eq!(program.len(), 120 + X86_64.len());
        let tar = tarball("pause", &program);
        assert_eq!(tar.len() % 512, 0);
        assert_eq!(&tar[257..262], b"ustar");
    }
}
