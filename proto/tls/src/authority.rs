//! A certificate authority. All that it issues follows from its seed and from what is asked for, byte for byte: so every
//! controller gives the same certificate with the same key, and none is stored.

use std::net::IpAddr;
use std::str::FromStr as _;
use std::time::Duration;

use hmac::{Hmac, KeyInit as _, Mac as _};
use p256::ecdsa::signature::Signer as _;
use p256::ecdsa::{DerSignature, Signature, SigningKey, VerifyingKey};
use p256::pkcs8::{EncodePrivateKey as _, EncodePublicKey as _, LineEnding};
use sha2::Sha256;
use x509_cert::builder::profile::BuilderProfile;
use x509_cert::builder::{Builder as _, CertificateBuilder};
use x509_cert::der::asn1::{Ia5String, OctetString};
use x509_cert::der::oid::ObjectIdentifier;
use x509_cert::der::referenced::OwnedToRef as _;
use x509_cert::der::{self, EncodePem as _};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{
    AuthorityKeyIdentifier, BasicConstraints, ExtendedKeyUsage, KeyUsage, KeyUsages, SubjectAltName,
    SubjectKeyIdentifier,
};
use x509_cert::ext::{Extension, ToExtension as _};
use x509_cert::name::Name;
use x509_cert::serial_number::SerialNumber;
use x509_cert::spki::SubjectPublicKeyInfoRef;
use x509_cert::time::{Time, Validity};
use x509_cert::{SubjectPublicKeyInfo, TbsCertificate};

/// The name of the key that signs tokens. The NUL keeps it apart from the names of certificates' keys.
const TOKEN_KEY: &str = "tokens\0";
/// Bytes of a seed.
pub const SEED_BYTES: usize = 32;
/// For so long the root is valid: nobody renews it.
const ROOT_VALID: Duration = Duration::from_secs(30 * 365 * 86_400);
/// Characters of a common name; a longer name stands among the alternative ones alone.
const COMMON_NAME_MAX: usize = 64;
/// Of servers that speak TLS.
const SERVERS: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.3.1");
const CLIENTS: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.3.2");

/// A certificate can't be made. What is asked for was checked before: a defect of ours.
#[derive(Debug, thiserror::Error)]
#[error("a certificate can't be made: {0}")]
pub struct Unmade(String);

fn unmade(error: impl std::fmt::Display) -> Unmade {
    Unmade(error.to_string())
}

/// The authority.
pub struct Authority {
    seed: [u8; SEED_BYTES],
    key: SigningKey,
    name: Name,
    /// Since 1970.
    since: Duration,
}

/// What a certificate is to say.
pub struct CertificateContents<'a> {
    /// What its key follows from: its ARN.
    pub id: &'a str,
    /// Names or addresses, the first one for people.
    pub names: &'a [String],
    /// The serial number.
    pub serial: [u8; 16],
    /// Since 1970.
    pub valid: (Duration, Duration),
}

/// A certificate with its key, both PEM.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Issued {
    /// The certificate, without the root.
    pub certificate: String,
    /// Its private key.
    pub key: String,
}

/// The key that follows from a seed and a name.
fn key_of(seed: &[u8], name: &str) -> Result<SigningKey, Unmade> {
    // One in four billion numbers is no key.
    for attempt in 0..=u8::MAX {
        let mut mac = Hmac::<Sha256>::new_from_slice(seed).map_err(unmade)?;
        mac.update(name.as_bytes());
        mac.update(&[attempt]);
        if let Ok(key) = SigningKey::from_slice(&mac.finalize().into_bytes()) {
            return Ok(key);
        }
    }
    Err(Unmade("no key follows from the seed".to_owned()))
}

fn date(since: Duration) -> Result<Time, Unmade> {
    Ok(Time::GeneralTime(der::asn1::GeneralizedTime::from_unix_duration(since).map_err(unmade)?))
}

impl Authority {
    /// The one of a seed.
    ///
    /// # Errors
    /// No key follows from it.
    pub fn new(seed: [u8; SEED_BYTES], since: Duration) -> Result<Self, Unmade> {
        let key = key_of(&seed, "authority")?;
        // Roots of several clusters are told apart by it.
        let id = SubjectKeyIdentifier::try_from(public(key.verifying_key())?.owned_to_ref()).map_err(unmade)?;
        let id = hex::encode(id.0.as_bytes());
        let name = Name::from_str(&format!("CN=Drydock {id:.8},O=Drydock")).map_err(unmade)?;
        Ok(Self { seed, key, name, since })
    }

    /// A symmetric key that follows from the seed and a purpose.
    ///
    /// # Errors
    /// No key follows from them.
    pub fn secret(&self, purpose: &str) -> Result<[u8; 32], Unmade> {
        Ok(key_of(&self.seed, &format!("secret\0{purpose}"))?.to_bytes().into())
    }

    /// The ES256 signature of a JSON Web Token. Its key signs no certificate.
    ///
    /// # Errors
    /// No key follows from the seed.
    pub fn sign_token(&self, text: &[u8]) -> Result<Vec<u8>, Unmade> {
        let signature: Signature = key_of(&self.seed, TOKEN_KEY)?.try_sign(text).map_err(unmade)?;
        Ok(signature.to_bytes().to_vec())
    }

    /// The public key that verifies those signatures, in PEM.
    ///
    /// # Errors
    /// No key follows from the seed.
    pub fn token_key(&self) -> Result<String, Unmade> {
        key_of(&self.seed, TOKEN_KEY)?.verifying_key().to_public_key_pem(LineEnding::LF).map_err(unmade)
    }

    /// Since when there is one, since 1970.
    pub const fn since(&self) -> Duration {
        self.since
    }

    /// By what it is told from others.
    pub fn id(&self) -> String {
        self.name.to_string()
    }

    /// Its own certificate, PEM.
    ///
    /// # Errors
    /// See [`Unmade`].
    pub fn root(&self) -> Result<String, Unmade> {
        let profile = Profile { issuer: &self.name, subject: self.name.clone(), names: None, usages: &[] };
        let serial = SerialNumber::new(&[1]).map_err(unmade)?;
        self.sign(profile, serial, (self.since, self.since + ROOT_VALID), self.key.verifying_key())
    }

    /// A server's certificate.
    ///
    /// # Errors
    /// See [`Unmade`].
    pub fn issue(&self, wanted: &CertificateContents<'_>) -> Result<Issued, Unmade> {
        let key = key_of(&self.seed, wanted.id)?;
        let first = wanted.names.first().filter(|name| name.len() <= COMMON_NAME_MAX);
        let subject = first.map(|name| Name::from_str(&format!("CN={name}"))).transpose().map_err(unmade)?;
        let names = wanted.names.iter().map(|name| general(name)).collect::<Result<_, _>>()?;
        let profile = Profile {
            issuer: &self.name,
            subject: subject.unwrap_or_default(),
            names: Some(SubjectAltName(names)),
            usages: &[SERVERS],
        };
        let serial = SerialNumber::new(&wanted.serial).map_err(unmade)?;
        let certificate = self.sign(profile, serial, wanted.valid, key.verifying_key())?;
        let key = key.to_pkcs8_pem(LineEnding::LF).map_err(unmade)?.to_string();
        Ok(Issued { certificate, key })
    }

    /// A certificate for a member's own key, as a server and as a client. `wanted.id` is the member's URI.
    ///
    /// # Errors
    /// See [`Unmade`].
    pub fn certify(&self, wanted: &CertificateContents<'_>, key: &VerifyingKey) -> Result<String, Unmade> {
        let uri = Ia5String::new(wanted.id).map(GeneralName::UniformResourceIdentifier).map_err(unmade);
        let names = wanted.names.iter().map(|name| general(name)).chain([uri]).collect::<Result<_, _>>()?;
        let subject = Name::from_str("O=Drydock").map_err(unmade)?;
        let profile =
            Profile { issuer: &self.name, subject, names: Some(SubjectAltName(names)), usages: &[SERVERS, CLIENTS] };
        self.sign(profile, SerialNumber::new(&wanted.serial).map_err(unmade)?, wanted.valid, key)
    }

    fn sign(
        &self,
        profile: Profile<'_>,
        serial: SerialNumber,
        valid: (Duration, Duration),
        of: &VerifyingKey,
    ) -> Result<String, Unmade> {
        let validity = Validity::new(date(valid.0)?, date(valid.1)?);
        let builder = CertificateBuilder::new(profile, serial, validity, public(of)?).map_err(unmade)?;
        let certificate = builder.build::<_, DerSignature>(&self.key).map_err(unmade)?;
        certificate.to_pem(LineEnding::LF).map_err(unmade)
    }
}

fn public(key: &VerifyingKey) -> Result<SubjectPublicKeyInfo, Unmade> {
    SubjectPublicKeyInfo::from_key(key).map_err(unmade)
}

fn general(name: &str) -> Result<GeneralName, Unmade> {
    Ok(match IpAddr::from_str(name) {
        Ok(IpAddr::V4(ip)) => GeneralName::IpAddress(OctetString::new(ip.octets()).map_err(unmade)?),
        Ok(IpAddr::V6(ip)) => GeneralName::IpAddress(OctetString::new(ip.octets()).map_err(unmade)?),
        Err(_) => GeneralName::DnsName(Ia5String::new(name).map_err(unmade)?),
    })
}

/// What a certificate has beside its key.
struct Profile<'a> {
    issuer: &'a Name,
    subject: Name,
    /// Those of a server; the authority has none.
    names: Option<SubjectAltName>,
    usages: &'a [ObjectIdentifier],
}

impl BuilderProfile for Profile<'_> {
    fn get_issuer(&self, _: &Name) -> Name {
        self.issuer.clone()
    }

    fn get_subject(&self) -> Name {
        self.subject.clone()
    }

    fn build_extensions(
        &self,
        own: SubjectPublicKeyInfoRef<'_>,
        issuer: SubjectPublicKeyInfoRef<'_>,
        tbs: &TbsCertificate,
    ) -> x509_cert::builder::Result<Vec<Extension>> {
        let is_root = self.names.is_none();
        let usage =
            if is_root { KeyUsages::KeyCertSign | KeyUsages::CRLSign } else { KeyUsages::DigitalSignature.into() };
        let mut all = Vec::new();
        all.push(BasicConstraints { ca: is_root, path_len_constraint: None }.to_extension(tbs.subject(), &all)?);
        all.push(KeyUsage(usage).to_extension(tbs.subject(), &all)?);
        all.push(SubjectKeyIdentifier::try_from(own)?.to_extension(tbs.subject(), &all)?);
        if let Some(names) = &self.names {
            all.push(AuthorityKeyIdentifier::try_from(issuer)?.to_extension(tbs.subject(), &all)?);
            all.push(ExtendedKeyUsage(self.usages.to_vec()).to_extension(tbs.subject(), &all)?);
            all.push(names.to_extension(tbs.subject(), &all)?);
        }
        Ok(all)
    }
}
