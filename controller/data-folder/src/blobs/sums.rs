//! A CRC-32 for each part of a blob. A digest can verify only the whole blob; these checksums verify a range without reading the rest.

use crate::limits::BLOB_PART_BYTES;

/// Computes the checksums of bytes that arrive in pieces of any size.
#[derive(Debug, Default)]
pub(super) struct Summing {
    complete: Vec<u32>,
    last: crc32fast::Hasher,
    last_bytes: usize,
}

impl Summing {
    pub(super) fn update(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let (own, rest) = bytes.split_at(bytes.len().min(BLOB_PART_BYTES - self.last_bytes));
            self.last.update(own);
            (self.last_bytes, bytes) = ((self.last_bytes + own.len()) % BLOB_PART_BYTES, rest);
            if self.last_bytes == 0 {
                self.complete.push(std::mem::take(&mut self.last).finalize());
            }
        }
    }

    pub(super) fn sums(&self) -> Sums {
        let last = (self.last_bytes > 0).then(|| self.last.clone().finalize());
        Sums(self.complete.iter().copied().chain(last).collect())
    }
}

/// The checksums of an intact blob.
#[derive(Debug, Clone)]
pub(super) struct Sums(std::sync::Arc<[u32]>);

impl Sums {
    /// Whether these bytes are the part that begins at `offset`.
    pub(super) fn matches(&self, offset: u64, part: &[u8]) -> bool {
        let number = usize::try_from(offset / BLOB_PART_BYTES as u64).ok();
        number.and_then(|number| self.0.get(number)) == Some(&crc32fast::hash(part))
    }
}
