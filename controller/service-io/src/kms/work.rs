//! Carries out the cryptography of a plan. Asymmetric keys take long enough to need a thread of their own.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_crypto as crypto;
use drydock_kit::Origin::Aws;
use drydock_kit::table::Members;
use drydock_kit::table::rows::set;
use drydock_kit::{AwsError, refused};
use drydock_kms::uses::{Use, Work, invalid_ciphertext};
use drydock_state::row::Sealed;
use serde_json::json;

use super::{imports, internal};
use crate::Host;

fn open(host: &dyn Host, key: &Use) -> Result<Vec<u8>, AwsError> {
    let sealed = key.material.sealed(&host.view().now().state, &key.scope);
    let sealed =
        sealed.ok_or_else(|| refused(Aws, "KMSInvalidStateException", format!("{} has no key material.", key.arn)))?;
    host.vault().open(&key.material.place(), &Sealed::new(sealed))
}

fn encoded(result: crypto::Result<Vec<u8>>) -> Result<String, AwsError> {
    result.map(|bytes| STANDARD.encode(bytes)).map_err(internal)
}

fn encrypt(host: &dyn Host, key: &Use, plaintext: &[u8]) -> Result<String, AwsError> {
    key.check_plaintext(plaintext)?;
    let material = open(host, key)?;
    if key.header.is_empty() {
        return encoded(crypto::rsa_encrypt(&material, &key.algorithm, plaintext));
    }
    encoded(crypto::encrypt(&material, &key.context, plaintext).map(|body| [key.header.clone(), body].concat()))
}

fn decrypt(host: &dyn Host, key: &Use, ciphertext: &[u8]) -> Result<Vec<u8>, AwsError> {
    let material = open(host, key)?;
    let plaintext = match key.header.is_empty() {
        true => crypto::rsa_decrypt(&material, &key.algorithm, ciphertext),
        false => crypto::decrypt(&material, &key.context, ciphertext),
    };
    plaintext.map_err(|_| invalid_ciphertext())
}

fn digest(key: &Use, message: &[u8], is_digest: bool) -> Result<Vec<u8>, AwsError> {
    if is_digest { Ok(message.to_vec()) } else { crypto::digest(&key.algorithm, message).map_err(internal) }
}

/// Returns the remaining fields of the response.
pub(super) fn perform(host: &dyn Host, work: &Work) -> Result<Members, AwsError> {
    let fields = match work {
        Work::Encrypt { key, plaintext } => json!({ "CiphertextBlob": encrypt(host, key, plaintext)? }),
        Work::Decrypt { key, ciphertext } => json!({ "Plaintext": STANDARD.encode(decrypt(host, key, ciphertext)?) }),
        Work::ReEncrypt { key, ciphertext, destination } => {
            json!({ "CiphertextBlob": encrypt(host, destination, &decrypt(host, key, ciphertext)?)? })
        }
        Work::DataKey { key, bytes, reveals } => {
            let data_key = crypto::random(*bytes).map_err(internal)?;
            json!({ "CiphertextBlob": encrypt(host, key, &data_key)?, "Plaintext": reveals.then(|| STANDARD.encode(&data_key)) })
        }
        Work::DataKeyPair { key, spec, reveals } => {
            let private_key = crypto::generate(spec).map_err(internal)?;
            json!({
                "PublicKey": encoded(crypto::public_key(spec, &private_key))?,
                "PrivateKeyCiphertextBlob": encrypt(host, key, &private_key)?,
                "PrivateKeyPlaintext": reveals.then(|| STANDARD.encode(&private_key)),
            })
        }
        Work::Sign { key, message, is_digest } => {
            let digest = digest(key, message, *is_digest)?;
            json!({ "Signature": encoded(crypto::sign(&key.material.spec, &open(host, key)?, &key.algorithm, &digest))? })
        }
        Work::Verify { key, message, is_digest, signature } => {
            let digest = digest(key, message, *is_digest)?;
            let verdict = crypto::verify(&key.material.spec, &open(host, key)?, &key.algorithm, &digest, signature);
            verdict.map_err(|_| refused(Aws, "KMSInvalidSignatureException", ""))?;
            json!({ "SignatureValid": true })
        }
        Work::Mac { key, message } => {
            json!({ "Mac": encoded(crypto::mac(&open(host, key)?, &key.algorithm, message))? })
        }
        Work::VerifyMac { key, message, mac } => {
            let verdict = crypto::verify_mac(&open(host, key)?, &key.algorithm, message, mac);
            verdict.map_err(|_| refused(Aws, "KMSInvalidMacException", ""))?;
            json!({ "MacValid": true })
        }
        Work::SharedSecret { key, peer } => {
            let secret = crypto::agree(&key.material.spec, &open(host, key)?, peer);
            json!({ "SharedSecret": STANDARD.encode(secret.map_err(|_| refused(Aws, "ValidationException", ""))?) })
        }
        Work::PublicKey { key } => {
            json!({ "PublicKey": encoded(crypto::public_key(&key.material.spec, &open(host, key)?))? })
        }
        Work::Random { bytes } => json!({ "Plaintext": encoded(crypto::random(*bytes))? }),
        Work::WrappingKey { key_id, spec, algorithm, expires_at } => {
            let private_key = crypto::generate(spec).map_err(internal)?;
            json!({
                "PublicKey": encoded(crypto::public_key(spec, &private_key))?,
                "ImportToken": imports::token(host, key_id, algorithm, *expires_at, &private_key)?,
            })
        }
    };
    Ok(set(fields))
}
