//! The bytes of a row, for snapshots and digests.

use prost::Message as _;

use super::row::WireRow;

/// A row that can be written. Most rows implement this through [`WireRow`], which explains the fixed and the live parts.
pub trait EncodedRow {
    /// See [`WireRow::TABLE`].
    const TABLE: u8;

    /// See [`WireRow::HAS_FIXED`].
    const HAS_FIXED: bool;

    /// Appends the whole row.
    fn encode(&self, buffer: &mut Vec<u8>);

    /// Appends the row without its fixed parts.
    fn encode_live(&self, buffer: &mut Vec<u8>);

    /// The fixed parts, if the row has any.
    fn encode_fixed(&self) -> Option<Vec<u8>>;

    /// See [`WireRow::digest_of_parts`].
    fn digest_of_parts(&self) -> u64 {
        0
    }

    /// See [`WireRow::shares_fixed`].
    fn shares_fixed(&self, earlier: &Self) -> bool;
}

// `Message::encode` would walk each message twice, first to measure it.
impl<R: WireRow> EncodedRow for R {
    const TABLE: u8 = <R as WireRow>::TABLE;
    const HAS_FIXED: bool = <R as WireRow>::HAS_FIXED;

    fn encode(&self, buffer: &mut Vec<u8>) {
        self.to_wire().encode_raw(buffer);
    }

    fn encode_live(&self, buffer: &mut Vec<u8>) {
        self.to_wire_live().encode_raw(buffer);
    }

    fn encode_fixed(&self) -> Option<Vec<u8>> {
        self.to_wire_fixed().map(|fixed| fixed.encode_to_vec())
    }

    fn digest_of_parts(&self) -> u64 {
        WireRow::digest_of_parts(self)
    }

    fn shares_fixed(&self, earlier: &Self) -> bool {
        WireRow::shares_fixed(self, earlier)
    }
}
