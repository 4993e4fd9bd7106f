//! The keys and the randomness that only a controller has, and the places for which secrets and parameters are sealed.

use drydock_state::command::NewSecretValue;
use drydock_state::row::{ParameterRow, Sealed, SecretVersionRow};

use crate::{AwsError, ExceptionName, Origin, Scope, State};

/// Keeps values out of the log. A value opens only for the place for which it was sealed.
pub trait Keyring {
    /// Encrypts a value. The same place, nonce and value give the same bytes.
    ///
    /// # Errors
    /// There is no usable key.
    fn seal(&self, place: &str, nonce: u128, value: &[u8]) -> Result<Sealed, AwsError>;

    /// Decrypts a value.
    ///
    /// # Errors
    /// Another key has sealed it.
    fn open(&self, place: &str, sealed: &Sealed) -> Result<Vec<u8>, AwsError>;

    /// A random number that nothing in the log reveals.
    ///
    /// # Errors
    /// The system has no randomness.
    fn random(&self) -> Result<u128, AwsError>;

    /// A server's certificate from the cluster's authority, followed by its key, in PEM. `id` is new for each certificate.
    ///
    /// # Errors
    /// The authority can't be opened.
    fn certificate(&self, state: &State, id: &str, names: &[String]) -> Result<String, AwsError>;

    /// Why a server couldn't use a certificate with this chain and key, all in PEM. The chain may be empty.
    fn flaw_of(&self, certificate: &[u8], chain: &[u8], key: &[u8]) -> Option<CertificateFlaw>;
}

/// What is wrong with a certificate that a user has brought.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CertificateFlaw {
    /// The certificate can't be parsed.
    NoCertificate,
    /// Further certificates follow the first one.
    SeveralCertificates,
    /// The chain can't be parsed.
    MalformedChain,
    /// The key can't be parsed, or has an unknown algorithm.
    UnusableKey,
    /// The key belongs to another certificate.
    WrongKey,
}

/// The keyring of a state that never leaves its process. It protects nothing, accepts every certificate, and its random
/// number is always this one.
#[derive(Debug, Clone, Copy)]
pub struct MockKeyring(pub u128);

impl Keyring for MockKeyring {
    // A reversed value lets tests see that the value itself has stayed out of the log.
    fn seal(&self, _: &str, _: u128, value: &[u8]) -> Result<Sealed, AwsError> {
        Ok(Sealed::new(value.iter().rev().copied().collect::<Vec<_>>()))
    }

    fn open(&self, _: &str, sealed: &Sealed) -> Result<Vec<u8>, AwsError> {
        Ok(sealed.as_bytes().iter().rev().copied().collect())
    }

    fn random(&self) -> Result<u128, AwsError> {
        Ok(self.0)
    }

    fn certificate(&self, _: &State, _: &str, names: &[String]) -> Result<String, AwsError> {
        Ok(names.join(" "))
    }

    fn flaw_of(&self, _: &[u8], _: &[u8], _: &[u8]) -> Option<CertificateFlaw> {
        None
    }
}

/// The place of one version of one secret. Its nonce is always 0, so that a repeated request has the same bytes.
#[must_use]
pub fn place_of_secret(scope: &Scope, name: &str, version: &str) -> String {
    format!("secretsmanager {} {} {name} {version}", scope.region, scope.account)
}

/// Seals a text as a version of a secret.
///
/// # Errors
/// There is no usable key.
pub fn seal_secret(
    keyring: &dyn Keyring,
    scope: &Scope,
    name: &str,
    version_id: String,
    value: &[u8],
) -> Result<NewSecretValue, AwsError> {
    let value = keyring.seal(&place_of_secret(scope, name, &version_id), 0, value)?;
    Ok(NewSecretValue { version_id, binary: false, value })
}

/// The value of a secret's version.
///
/// # Errors
/// Another key has sealed it.
pub fn open_secret(keyring: &dyn Keyring, scope: &Scope, row: &SecretVersionRow) -> Result<Vec<u8>, AwsError> {
    keyring.open(&place_of_secret(scope, &row.key.0.name, &row.key.1), &row.value)
}

fn place_of_parameter(scope: &Scope, name: &str) -> String {
    format!("ssm {} {} {name}", scope.region, scope.account)
}

/// Seals the value of a parameter.
///
/// # Errors
/// `InvalidKeyId`: there is no usable key.
pub fn seal_parameter(
    keyring: &dyn Keyring,
    scope: &Scope,
    name: &str,
    nonce: u128,
    value: &str,
) -> Result<Sealed, AwsError> {
    keyring.seal(&place_of_parameter(scope, name), nonce, value.as_bytes()).map_err(invalid_key)
}

/// The value of a parameter.
///
/// # Errors
/// `InvalidKeyId`: another key has sealed it.
pub fn open_parameter(keyring: &dyn Keyring, scope: &Scope, row: &ParameterRow) -> Result<String, AwsError> {
    let value = keyring.open(&place_of_parameter(scope, &row.key.name), &row.value).map_err(invalid_key)?;
    String::from_utf8(value).map_err(|_| AwsError::new(Origin::Machine, ExceptionName::Server, "The value isn't text."))
}

fn invalid_key(error: AwsError) -> AwsError {
    AwsError { name: ExceptionName::InvalidKeyId, ..error }
}
