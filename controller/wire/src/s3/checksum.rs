//! S3's checksums, in Base64 as it writes them: of bytes, and of an object from the checksums of its parts. Pure.

use std::hash::Hasher as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use crc::{CRC_64_NVME, Crc, Table};
use md5::Md5;
use serde_json::Value;
use sha2::{Digest as _, Sha256, Sha512};
use twox_hash::{XxHash3_64, XxHash3_128, XxHash64};

/// S3 computes this checksum for an object whose writer names none.
pub const DEFAULT_ALGORITHM: &str = "CRC64NVME";

static CRC64: Crc<u64, Table<16>> = Crc::<u64, Table<16>>::new(&CRC_64_NVME);

/// The checksums among some fields, by their algorithms.
pub fn checksums(fields: &Value) -> impl Iterator<Item = (&str, &str)> {
    let all = fields.as_object().into_iter().flatten();
    let named = all.filter_map(|(name, sum)| Some((name.strip_prefix("Checksum")?, sum.as_str()?)));
    named.filter(|(name, _)| !matches!(*name, "Type" | "Algorithm"))
}

/// A checksum so far.
pub enum Sum {
    /// `CRC32`.
    Crc32(crc32fast::Hasher),
    /// `CRC32C`.
    Crc32c(u32),
    /// `CRC64NVME`.
    Crc64(crc::Digest<'static, u64, Table<16>>),
    /// `SHA1`.
    Sha1(sha1_smol::Sha1),
    /// `SHA256`.
    Sha256(Sha256),
    /// `SHA512`.
    Sha512(Sha512),
    /// `MD5`.
    Md5(Md5),
    /// `XXHASH64`.
    XxHash64(XxHash64),
    /// `XXHASH3`.
    XxHash3(Box<XxHash3_64>),
    /// `XXHASH128`.
    XxHash128(Box<XxHash3_128>),
}

impl Sum {
    /// By the name of its algorithm, in lower case.
    pub fn called(name: &str) -> Option<Self> {
        Some(match name {
            "crc32" => Self::Crc32(crc32fast::Hasher::new()),
            "crc32c" => Self::Crc32c(0),
            "crc64nvme" => Self::Crc64(CRC64.digest()),
            "sha1" => Self::Sha1(sha1_smol::Sha1::new()),
            "sha256" => Self::Sha256(Sha256::new()),
            "sha512" => Self::Sha512(Sha512::new()),
            "md5" => Self::Md5(Md5::new()),
            "xxhash64" => Self::XxHash64(XxHash64::with_seed(0)),
            "xxhash3" => Self::XxHash3(Box::default()),
            "xxhash128" => Self::XxHash128(Box::default()),
            _ => return None,
        })
    }

    /// Takes the next bytes.
    pub fn add(&mut self, bytes: &[u8]) {
        match self {
            Self::Crc32(sum) => sum.update(bytes),
            Self::Crc32c(sum) => *sum = crc32c::crc32c_append(*sum, bytes),
            Self::Crc64(sum) => sum.update(bytes),
            Self::Sha1(sum) => sum.update(bytes),
            Self::Sha256(sum) => sum.update(bytes),
            Self::Sha512(sum) => sum.update(bytes),
            Self::Md5(sum) => sum.update(bytes),
            Self::XxHash64(sum) => sum.write(bytes),
            Self::XxHash3(sum) => sum.write(bytes),
            Self::XxHash128(sum) => sum.write(bytes),
        }
    }

    /// As S3 writes it.
    pub fn text(self) -> String {
        match self {
            Self::Crc32(sum) => STANDARD.encode(sum.finalize().to_be_bytes()),
            Self::Crc32c(sum) => STANDARD.encode(sum.to_be_bytes()),
            Self::Crc64(sum) => STANDARD.encode(sum.finalize().to_be_bytes()),
            Self::Sha1(sum) => STANDARD.encode(sum.digest().bytes()),
            Self::Sha256(sum) => STANDARD.encode(sum.finalize()),
            Self::Sha512(sum) => STANDARD.encode(sum.finalize()),
            Self::Md5(sum) => STANDARD.encode(sum.finalize()),
            Self::XxHash64(sum) => STANDARD.encode(sum.finish().to_be_bytes()),
            Self::XxHash3(sum) => STANDARD.encode(sum.finish().to_be_bytes()),
            Self::XxHash128(sum) => STANDARD.encode(sum.finish_128().to_be_bytes()),
        }
    }
}

/// The checksum of the parts' checksums, without the number of parts that S3 appends.
pub fn composite(algorithm: &str, parts: &[(&str, u64)]) -> Option<String> {
    let mut sum = Sum::called(algorithm)?;
    for (part, _) in parts {
        sum.add(&STANDARD.decode(part).ok()?);
    }
    Some(sum.text())
}

/// The CRC of a whole object, from the CRC and the size of each part. `None` if the algorithm isn't a CRC.
pub fn full_object(algorithm: &str, parts: &[(&str, u64)]) -> Option<String> {
    let (bytes, polynomial): (usize, u64) = match algorithm {
        "crc32" => (4, 0xEDB8_8320),
        "crc32c" => (4, 0x82F6_3B78),
        "crc64nvme" => (8, 0x9A6C_9329_AC4B_C9B5),
        _ => return None,
    };
    // As in zlib's crc32_combine: values are polynomials over GF(2) with x^0 in the highest bit, and appending n bytes multiplies
    // the CRC so far by x^(8n), modulo the CRC's polynomial.
    let one: u64 = 1 << (8 * bytes - 1);
    let times = |left: u64, mut right: u64| {
        let mut product = 0;
        for bit in 0..8 * bytes {
            product ^= if left & (one >> bit) == 0 { 0 } else { right };
            right = (right >> 1) ^ if right & 1 == 0 { 0 } else { polynomial };
        }
        product
    };
    let mut whole = 0;
    for (part, size) in parts {
        let (mut power, mut rest) = (one >> 8, *size);
        while rest > 0 {
            if rest & 1 == 1 {
                whole = times(power, whole);
            }
            (power, rest) = (times(power, power), rest >> 1);
        }
        whole ^= STANDARD.decode(part).ok()?.iter().fold(0, |crc: u64, byte| (crc << 8) | u64::from(*byte));
    }
    Some(STANDARD.encode(&whole.to_be_bytes()[8 - bytes..]))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::{Sum, full_object};

    #[test]
    fn the_crcs_of_parts_combine_into_that_of_the_whole() {
        let bytes: Vec<u8> = (0..70_000_u32).map(|at| at.wrapping_mul(at).to_le_bytes()[1]).collect();
        for algorithm in ["crc32", "crc32c", "crc64nvme"] {
            let of = |bytes: &[u8]| {
                let mut sum = Sum::called(algorithm).unwrap();
                sum.add(bytes);
                sum.text()
            };
            let sums =
                [&bytes[..1], &bytes[1..66_001], &[], &bytes[66_001..]].map(|part| (of(part), part.len() as u64));
            let parts: Vec<(&str, u64)> = sums.iter().map(|(sum, size)| (sum.as_str(), *size)).collect();
            assert_eq!(full_object(algorithm, &parts), Some(of(&bytes)), "{algorithm}");
        }
        assert_eq!(full_object("sha256", &[]), None);
    }
}
