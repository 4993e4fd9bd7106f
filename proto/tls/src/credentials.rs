//! A member's key and certificate: in one file, so that a renewal is atomic, and as the TLS settings that follow from that file.

use std::fs::{self, File, Permissions};
use std::io::{self, Error, ErrorKind, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, Mutex, PoisonError, RwLock, RwLockReadGuard};
use std::time::{SystemTime, UNIX_EPOCH};

use drydock_proto::control::EnrolResponse;
use p256::ecdsa::{SigningKey, VerifyingKey};
use p256::pkcs8::{DecodePrivateKey as _, EncodePrivateKey as _, LineEnding};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use serde::{Deserialize, Serialize};

use crate::verifier::Pinned;
use crate::{Name, derive, digest};

/// The file's name in a data folder.
pub const CREDENTIALS_FILE: &str = "credentials.json";

/// The credentials of this process, which is at most one member. They are empty in an open cluster.
pub static PROCESS: LazyLock<Credentials> = LazyLock::new(Credentials::default);

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Stored {
    key: String,
    pub(crate) chain: String,
    /// Seconds since 1970, by this machine's clock.
    issued_at: u64,
    renew_at: u64,
    required: bool,
    controllers: Vec<String>,
    task_key: String,
}

#[derive(Default)]
pub(crate) struct Current {
    pub(crate) stored: Stored,
    name: Option<Name>,
    pub(crate) client: Option<Arc<ClientConfig>>,
    server: Option<Arc<ServerConfig>>,
    https: Option<Arc<ServerConfig>>,
}

/// Credentials that can change while connections are being made. Clones share them.
#[derive(Clone, Default)]
pub struct Credentials {
    current: Arc<RwLock<Current>>,
    /// Each of these folders gets the file. The lock is held while the file is written.
    folders: Arc<Mutex<Vec<PathBuf>>>,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_tuple("Credentials").field(&self.name()).finish()
    }
}

#[allow(deprecated, reason = "ring has no post-quantum algorithms, but needs only a C compiler")]
fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

fn certificates(pem: &str) -> io::Result<Vec<CertificateDer<'static>>> {
    CertificateDer::pem_slice_iter(pem.as_bytes())
        .collect::<Result<_, _>>()
        .map_err(|_| Error::other("a certificate isn't valid PEM"))
}

fn private_key(pem: &str) -> io::Result<PrivateKeyDer<'static>> {
    PrivateKeyDer::from_pem_slice(pem.as_bytes()).map_err(|_| Error::other("there is no private key in PEM"))
}

fn client_config(root_digest: String, own: Option<&str>) -> io::Result<Arc<ClientConfig>> {
    let verifier = Pinned { root_digest, algorithms: provider().signature_verification_algorithms };
    let builder = ClientConfig::builder_with_provider(provider().into());
    let builder = builder.with_protocol_versions(&[&rustls::version::TLS13]).map_err(Error::other)?;
    let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match own {
        Some(pem) => builder.with_client_auth_cert(certificates(pem)?, private_key(pem)?).map_err(Error::other)?,
        None => builder.with_no_client_auth(),
    };
    config.resumption = rustls::client::Resumption::disabled();
    Ok(Arc::new(config))
}

fn server_config(pem: &str, clients: Arc<dyn ClientCertVerifier>, protocol: &str) -> io::Result<Arc<ServerConfig>> {
    let builder = ServerConfig::builder_with_provider(provider().into());
    let builder =
        builder.with_safe_default_protocol_versions().map_err(Error::other)?.with_client_cert_verifier(clients);
    let mut config = builder.with_single_cert(certificates(pem)?, private_key(pem)?).map_err(Error::other)?;
    config.alpn_protocols = vec![protocol.into()];
    // A resumed session would outlive the client's certificate.
    config.session_storage = Arc::new(rustls::server::NoServerSessionStorage {});
    Ok(Arc::new(config))
}

/// The settings of an HTTPS server, from its certificate chain and its key.
///
/// # Errors
/// The text lacks either of them, or they don't match.
pub fn https_config(pem: &str) -> io::Result<Arc<ServerConfig>> {
    server_config(pem, WebPkiClientVerifier::no_client_auth(), "http/1.1")
}

impl Current {
    fn new(stored: Stored) -> io::Result<Self> {
        let [leaf, root] = &certificates(&stored.chain)?[..] else { return Ok(Self { stored, ..Self::default() }) };
        let (pem, mut roots) = ([&*stored.chain, &stored.key].concat(), RootCertStore::empty());
        roots.add(root.clone()).map_err(Error::other)?;
        let clients = WebPkiClientVerifier::builder_with_provider(roots.into(), provider().into());
        let clients = clients.allow_unauthenticated().build().map_err(Error::other)?;
        Ok(Self {
            name: Name::of(leaf),
            client: Some(client_config(digest(root), Some(&pem))?),
            server: Some(server_config(&pem, clients, "h2")?),
            https: Some(https_config(&pem)?),
            stored,
        })
    }
}

impl Credentials {
    /// Credentials that verify servers, but have no certificate of their own.
    ///
    /// # Errors
    /// TLS can't be set up.
    pub fn pinned(root_digest: &str) -> io::Result<Self> {
        let current = Current { client: Some(client_config(root_digest.to_owned(), None)?), ..Current::default() };
        Ok(Self { current: Arc::new(current.into()), ..Self::default() })
    }

    /// Reads the credentials in a folder, if it has any. Changes are saved there from now on.
    ///
    /// # Errors
    /// The file can't be read, or is damaged.
    pub fn open(&self, folder: &Path) -> io::Result<()> {
        let path = folder.join(CREDENTIALS_FILE);
        let read = match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Stored::default()),
            // The parser's message could quote the key.
            read => {
                read.and_then(|bytes| serde_json::from_slice(&bytes).map_err(|_| Error::other("the file is damaged")))
            }
        };
        let current = read.and_then(Current::new).map_err(|error| at(&path, &error))?;
        *self.folders.lock().unwrap_or_else(PoisonError::into_inner) = vec![folder.to_owned()];
        *self.current.write().unwrap_or_else(PoisonError::into_inner) = current;
        Ok(())
    }

    /// Saves future changes in a second folder too, for a process that can't see the first.
    pub fn share_with(&self, folder: PathBuf) {
        self.folders.lock().unwrap_or_else(PoisonError::into_inner).push(folder);
    }

    pub(crate) fn read(&self) -> RwLockReadGuard<'_, Current> {
        self.current.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// A change takes effect even if it can't be saved, so that a full disk doesn't let a certificate expire.
    fn change(&self, change: impl FnOnce(&mut Stored)) -> io::Result<()> {
        let folders = self.folders.lock().unwrap_or_else(PoisonError::into_inner);
        let mut stored = self.read().stored.clone();
        change(&mut stored);
        let (bytes, current) = (serde_json::to_vec(&stored)?, Current::new(stored)?);
        *self.current.write().unwrap_or_else(PoisonError::into_inner) = current;
        folders.iter().try_for_each(|folder| {
            make_private(folder)?;
            write_private(&folder.join(CREDENTIALS_FILE), &bytes)
        })
    }

    /// The private key, which is generated and saved when it is first needed.
    pub(crate) fn key(&self) -> io::Result<SigningKey> {
        if self.read().stored.key.is_empty() {
            let mut bytes = [0; 32];
            getrandom::fill(&mut bytes).map_err(Error::other)?;
            let key = SigningKey::from_slice(&bytes).map_err(Error::other)?;
            let pem = key.to_pkcs8_pem(LineEnding::LF).map_err(Error::other)?;
            self.change(|stored| stored.key = pem.to_string())?;
        }
        SigningKey::from_pkcs8_pem(&self.read().stored.key).map_err(Error::other)
    }

    /// The public key.
    ///
    /// # Errors
    /// A new key can't be saved.
    pub fn public_key(&self) -> io::Result<VerifyingKey> {
        Ok(*self.key()?.verifying_key())
    }

    /// Takes a new certificate. Its renewal is due after two thirds of its lifetime, less a jitter of up to a tenth.
    ///
    /// # Errors
    /// The certificate isn't for this key, or can't be saved.
    pub fn install(&self, issued: EnrolResponse) -> io::Result<()> {
        let wait = issued.lifetime_seconds / 3 * 2;
        let wait = wait - getrandom::u64().unwrap_or(0) % (wait / 10 + 1);
        self.change(|stored| {
            (stored.issued_at, stored.renew_at) = (now(), now().saturating_add(wait));
            (stored.chain, stored.controllers, stored.task_key) = (issued.chain, issued.controllers, issued.secret);
            stored.required |= issued.required;
        })
    }

    /// Remembers that the cluster is closed, so that the member is closed from the first moment of its next start.
    ///
    /// # Errors
    /// The file can't be saved.
    pub fn require(&self) -> io::Result<()> {
        if self.is_required() { Ok(()) } else { self.change(|stored| stored.required = true) }
    }

    /// Whether the cluster is known to be closed.
    #[must_use]
    pub fn is_required(&self) -> bool {
        self.read().stored.required
    }

    /// Whether the certificate is missing or should be renewed, as it should after the clock was set back.
    #[must_use]
    pub fn is_due(&self) -> bool {
        let stored = &self.read().stored;
        !(stored.issued_at..stored.renew_at).contains(&now())
    }

    /// The name in the certificate, or `None` without a certificate.
    #[must_use]
    pub fn name(&self) -> Option<Name> {
        self.read().name.clone()
    }

    /// These addresses, and then those of the other controllers that were known at the last renewal.
    #[must_use]
    pub fn controllers(&self, given: &[String]) -> Vec<String> {
        given
            .iter()
            .chain(self.read().stored.controllers.iter().filter(|known| !given.contains(known)))
            .cloned()
            .collect()
    }

    /// The secret access key of a task on this agent's machine.
    #[must_use]
    pub fn task_secret(&self, task_arn: &str) -> Option<String> {
        let key = &self.read().stored.task_key;
        (!key.is_empty()).then(|| derive(key.as_bytes(), task_arn))
    }

    /// The settings of a port that asks clients for their certificates.
    #[must_use]
    pub fn server(&self) -> Option<Arc<ServerConfig>> {
        self.read().server.clone()
    }

    /// The settings of a port for browsers and AWS's clients.
    #[must_use]
    pub fn https(&self) -> Option<Arc<ServerConfig>> {
        self.read().https.clone()
    }
}

fn at(path: &Path, error: &Error) -> Error {
    Error::new(error.kind(), format!("{}: {error}", path.display()))
}

/// Creates a folder if it is missing, and closes it to other users. A folder of another owner only causes a warning.
///
/// # Errors
/// The folder can't be created.
pub fn make_private(folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    let mode = fs::metadata(folder)?.permissions().mode();
    // A sticky folder, such as /tmp, is shared on purpose.
    if mode & 0o077 != 0
        && mode & 0o1000 == 0
        && let Err(error) = fs::set_permissions(folder, Permissions::from_mode(mode & 0o700))
    {
        tracing::warn!(folder = %folder.display(), %error, "the data folder can't be closed to other users");
    }
    Ok(())
}

/// Replaces a file atomically and durably. Only its owner can read the new file.
///
/// # Errors
/// The file can't be written.
pub fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let write = || {
        let new = path.with_extension("new");
        let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&new)?;
        file.write_all(bytes)?;
        file.sync_all()?;
        fs::rename(&new, path)?;
        File::open(path.with_file_name("."))?.sync_all()
    };
    write().map_err(|error| at(path, &error))
}
