//! The text in an instance's user data, in the forms that cloud-init accepts: compressed with gzip, or with parts and files in base64.

use std::io::Read as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::read::GzDecoder;

/// Bytes that are decompressed or decoded in all; the rest is ignored. User data itself has at most 16 KiB.
const UNPACKED_BYTES_MAX: usize = 256 * 1_024;
/// Encodings inside each other: a file, in a MIME part, in the user data.
const DEPTH_MAX: usize = 3;
/// A shorter word isn't taken for base64. `ECS_CLUSTER=a` has this length when it is encoded.
const ENCODED_CHARS_MIN: usize = 20;
const GZIP: [u8; 2] = [0x1f, 0x8b];

/// The user data as text, in which each encoded part is followed by its own text.
pub(super) fn text(user_data: &[u8]) -> String {
    unpack(user_data, DEPTH_MAX, &mut { UNPACKED_BYTES_MAX })
}

fn unpack(bytes: &[u8], depth: usize, room: &mut usize) -> String {
    let mut plain = Vec::new();
    let bytes = if bytes.starts_with(&GZIP) {
        // After an error, the bytes up to that point are still worth reading.
        let _ = GzDecoder::new(bytes).take(*room as u64).read_to_end(&mut plain);
        *room -= plain.len();
        &plain
    } else {
        bytes
    };
    let text = String::from_utf8_lossy(bytes);
    let (mut unpacked, mut lines) = (String::new(), text.lines().peekable());
    while let Some(line) = lines.next() {
        let is_comment = line.trim_start().starts_with('#');
        let word = line.split_whitespace().map(|word| word.trim_matches(['"', '\''])).find(|word| is_encoded(word));
        let Some(word) = word.filter(|_| !is_comment && depth > 0) else {
            unpacked.extend([line, "\n"]);
            continue;
        };
        let mut block = word.to_owned();
        let mut original = format!("{line}\n");
        while let Some(more) = lines.next_if(|next| !block.ends_with('=') && is_base64(next.trim())) {
            block.push_str(more.trim());
            original.extend([more, "\n"]);
        }
        unpacked.push_str(&original);
        let decoded =
            STANDARD.decode(block).ok().filter(|bytes| bytes.starts_with(&GZIP) || str::from_utf8(bytes).is_ok());
        if let Some(decoded) = decoded.filter(|decoded| decoded.len() <= *room) {
            *room -= decoded.len();
            unpacked.push_str(&unpack(&decoded, depth - 1, room));
        }
    }
    unpacked
}

fn is_encoded(word: &str) -> bool {
    word.len() >= ENCODED_CHARS_MIN && is_base64(word)
}

fn is_base64(word: &str) -> bool {
    !word.is_empty()
        && word.trim_end_matches('=').bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/".contains(&byte))
}
