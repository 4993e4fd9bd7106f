//! A load or a number of requests a second, which may be a fraction.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A rate in thousandths, so that a rehearsal computes with whole numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Rate {
    /// A thousand of them are one request a second.
    pub thousandths: u64,
}

impl Rate {
    /// A rate without a fraction.
    #[must_use]
    pub const fn whole(count: u64) -> Self {
        Self { thousandths: count.saturating_mul(1_000) }
    }

    /// The thousandths to which values that derive from this rate are rounded. A scenario with whole numbers gets whole results.
    pub(crate) const fn precision(self) -> u64 {
        if self.thousandths.is_multiple_of(1_000) { 1_000 } else { 1 }
    }

    /// The rate times a number, rounded up so that a small load never looks like none.
    pub(crate) const fn times(self, factor: u64) -> u64 {
        self.thousandths.saturating_mul(factor).div_ceil(1_000)
    }
}

impl Serialize for Rate {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let whole = self.thousandths / 1_000;
        match self.thousandths % 1_000 {
            0 => to.serialize_u64(whole),
            fraction => to.serialize_f64(format!("{whole}.{fraction:03}").parse().map_err(serde::ser::Error::custom)?),
        }
    }
}

impl<'de> Deserialize<'de> for Rate {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let number = f64::deserialize(from)?;
        let digits = format!("{number:.3}").replace('.', "");
        match digits.parse() {
            Ok(thousandths) if thousandths > 0 || number == 0.0 => Ok(Self { thousandths }),
            _ => Err(serde::de::Error::custom(format!("expected 0 or a number from 0.001 to 10^16, found {number}"))),
        }
    }
}
