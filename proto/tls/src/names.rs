//! The names in members' certificates: `spiffe://AUTHORITY/ROLE/ID`.

use std::fmt;

use x509_cert::Certificate;
use x509_cert::der::Decode as _;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

/// A kind of member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names of the processes")]
pub enum Role {
    Controller,
    Agent,
    Edge,
}

impl Role {
    pub(crate) const ALL: [Self; 3] = [Self::Controller, Self::Agent, Self::Edge];

    /// The role's name in certificates and in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Controller => "controller",
            Self::Agent => "agent",
            Self::Edge => "edge",
        }
    }

    /// The role with this name.
    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.as_str() == name)
    }
}

/// A member's identity.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Name {
    /// The kind of member.
    pub role: Role,
    /// A controller's raft id, or a digest of another member's public key.
    pub id: String,
}

impl Name {
    /// Reads the name of a certificate, without verifying the certificate.
    pub(crate) fn of(certificate: &[u8]) -> Option<Self> {
        let certificate = Certificate::from_der(certificate).ok()?;
        let (_, names) = certificate.tbs_certificate().get_extension::<SubjectAltName>().ok()??;
        names.0.iter().find_map(|name| {
            let GeneralName::UniformResourceIdentifier(uri) = name else { return None };
            let (role, id) = uri.as_str().strip_prefix("spiffe://")?.split_once('/')?.1.split_once('/')?;
            Some(Self { role: Role::parse(role)?, id: id.to_owned() })
        })
    }
}

impl fmt::Display for Name {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}/{}", self.role.as_str(), self.id)
    }
}
