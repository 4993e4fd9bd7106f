//! Lets a container verify the certificates of search domains, whose clients insist on HTTPS.

use std::fs::{self, Permissions};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use drydock_engine::{ContainerSpec, RuntimeError};
use drydock_model::lambda::Launch;

use crate::functions::certificates::system_roots;
use crate::runtime::docker::{DockerRuntime, machine_fault};

/// Where a container finds the cluster's authority, together with the public ones.
pub(in crate::runtime::docker) const BUNDLE: &str = "/.drydock-authorities.pem";
/// OpenSSL and Go read the first variable, and the others are those of Python's requests, curl and Node.js.
const VARIABLES: [&str; 4] = ["SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"];

/// Mounts the bundle if the controllers have sent their authority, and adds the variables that neither `names` nor `added` has.
pub(super) fn offer(
    runtime: &DockerRuntime,
    spec: &ContainerSpec,
    names: &[&str],
    binds: &mut Vec<String>,
    added: &mut Vec<String>,
) -> Result<(), RuntimeError> {
    let root = &spec.task.assigned.root_certificate;
    // A function's runner sets these variables itself.
    let is_wanted = !root.is_empty() && Launch::of(spec.definition()).is_none();
    let Some(folder) = runtime.folder.as_ref().filter(|_| is_wanted) else { return Ok(()) };
    let public = system_roots();
    // Most of the variables replace the image's authorities, so they need the public ones in the bundle.
    let variables = if public.is_some() { &VARIABLES[..] } else { &VARIABLES[3..] };
    let content = [&public.unwrap_or_default(), &b"\n"[..], root.as_bytes()].concat();
    // Running containers have the file mounted, so other contents get another name.
    let digest = BuildHasherDefault::<DefaultHasher>::default().hash_one(&content);
    let file = folder.join(format!("authorities-{digest:016x}.pem"));
    if !file.exists() {
        write(&file, &content).map_err(|error| machine_fault(format!("can't write {}: {error}", file.display())))?;
    }
    binds.push(format!("{}:{BUNDLE}:ro", file.display()));
    for name in variables.iter().filter(|name| !names.contains(name)) {
        if !added.iter().any(|variable| variable.split('=').next() == Some(name)) {
            added.push(format!("{name}={BUNDLE}"));
        }
    }
    Ok(())
}

/// Containers start at the same time, so none may see half a file.
fn write(file: &Path, content: &[u8]) -> std::io::Result<()> {
    let draft = file.with_extension(format!("{:016x}", getrandom::u64().map_err(std::io::Error::other)?));
    fs::write(&draft, content)?;
    fs::set_permissions(&draft, Permissions::from_mode(0o644))?;
    fs::rename(&draft, file)
}
