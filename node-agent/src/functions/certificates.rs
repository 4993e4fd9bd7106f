//! The certificate with which an environment reaches the AWS port by HTTPS. Each environment has an authority of its own, which signs
//! one certificate for the agent's address. The authority's key is then forgotten, so the function's trust in it can't be abused.

use std::fs::{self, Permissions};
use std::io::{self, Error};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use drydock_tls::HttpsServer;
use drydock_tls::authority::{Authority, CertificateContents, SEED_BYTES};

/// The file with the authority's certificate, in the task's folder.
pub const ROOT_FILE: &str = "root.pem";
/// The file with the public authorities of the agent's machine, for images that have none.
pub(super) const PUBLIC_ROOTS_FILE: &str = "public-roots.pem";
/// The file with the server's certificate and key, which a restarted agent reads again.
pub const SERVER_FILE: &str = "server.pem";
/// Where Amazon Linux, Debian, SUSE and Alpine keep the public authorities.
const SYSTEM_BUNDLES: [&str; 4] = [
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];
/// A certificate is valid for this long before its creation, in case the clock is set back.
const BACKDATING: Duration = Duration::from_hours(24);
/// A certificate is never renewed, so it must outlast any environment.
const LIFETIME: Duration = Duration::from_hours(24 * 3_650);

/// The public authorities of the machine or the image in which this process runs.
pub(crate) fn system_roots() -> Option<Vec<u8>> {
    SYSTEM_BUNDLES.iter().find_map(|path| fs::read(path).ok())
}

/// The server for the environment with this folder. Its files are created unless they are complete.
///
/// # Errors
/// The folder can't be written.
pub fn server_in(folder: &Path) -> io::Result<HttpsServer> {
    let stored = fs::read_to_string(folder.join(SERVER_FILE)).and_then(|pem| HttpsServer::new(&pem));
    stored.or_else(|_| create(folder))
}

fn create(folder: &Path) -> io::Result<HttpsServer> {
    let mut seed = [0; SEED_BYTES];
    getrandom::fill(&mut seed).map_err(Error::other)?;
    let start = SystemTime::now().duration_since(UNIX_EPOCH).map_err(Error::other)?.saturating_sub(BACKDATING);
    let authority = Authority::new(seed, start).map_err(Error::other)?;
    let names = drydock_model::published::certificate_names();
    let contents =
        CertificateContents { id: "endpoint", names: &names, serial: [1; 16], valid: (start, start + LIFETIME) };
    let issued = authority.issue(&contents).map_err(Error::other)?;
    let root = authority.root().map_err(Error::other)?;
    write(&folder.join(ROOT_FILE), root.as_bytes(), 0o644)?;
    if let Some(roots) = system_roots() {
        write(&folder.join(PUBLIC_ROOTS_FILE), &roots, 0o644)?;
    }
    // This file comes last, because it marks the others as complete.
    let pem = issued.certificate + &issued.key;
    write(&folder.join(SERVER_FILE), pem.as_bytes(), 0o600)?;
    HttpsServer::new(&pem)
}

fn write(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    fs::write(path, content)?;
    fs::set_permissions(path, Permissions::from_mode(mode))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn root_in(folder: &Path) -> Vec<u8> {
        server_in(folder).unwrap();
        fs::read(folder.join(ROOT_FILE)).unwrap()
    }

    #[test]
    fn an_environment_keeps_its_own_authority_when_the_agent_restarts() {
        let first = tempfile::tempdir().unwrap();
        let second = tempfile::tempdir().unwrap();
        let root = root_in(first.path());
        assert_eq!(root_in(first.path()), root);
        assert_ne!(root_in(second.path()), root);
    }
}
