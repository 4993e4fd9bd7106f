//! Rows of the parameter store, and the sealed values that it shares with the secrets store. Nothing here can open one.

use std::fmt;
use std::sync::Arc;

use drydock_proto::ssm;

use crate::key::ParameterKey;

/// A value that only the controllers' key opens. The state keeps, compares and hands on its bytes.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Sealed(Arc<[u8]>);

impl Sealed {
    /// Bytes that sealing adds to a value.
    pub const OVERHEAD: usize = 33;

    /// What whoever has the key made of a value.
    #[must_use]
    pub fn new(bytes: impl Into<Arc<[u8]>>) -> Self {
        Self(bytes.into())
    }

    /// Its bytes.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Bytes of the value in it.
    #[must_use]
    pub fn value_len(&self) -> usize {
        self.0.len().saturating_sub(Self::OVERHEAD)
    }
}

impl fmt::Debug for Sealed {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Sealed({} bytes)", self.0.len())
    }
}

/// The latest version of a parameter.
#[derive(Debug, Clone, PartialEq)]
pub struct ParameterRow {
    /// Region, account and name.
    pub key: ParameterKey,
    /// From 1 on.
    pub version: u64,
    /// As GetParameterHistory tells of it, without its value.
    pub document: Arc<ssm::ParameterHistory>,
    /// Its value.
    pub value: Sealed,
    /// The parameter's; earlier versions have none.
    pub tags: Vec<ssm::Tag>,
}

/// An earlier one.
#[derive(Debug, Clone, PartialEq)]
pub struct PastParameterRow(pub ParameterRow);
