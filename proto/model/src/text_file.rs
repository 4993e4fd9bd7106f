//! The text of files that people bring: UTF-8, or UTF-16 with the byte-order mark by which Windows' tools write it. What has no
//! mark and isn't UTF-8 isn't guessed at.

use std::borrow::Cow;

const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";

/// A file that isn't text as far as its bytes say, with what it may be.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {}", self.advice())]
pub struct NotText {
    /// Where the first character is that can't be read, from 1.
    pub line: usize,
    /// What the bytes are, or aren't.
    pub why: &'static str,
}

impl NotText {
    /// What is wrong, and what to do, without the line.
    #[must_use]
    pub fn advice(&self) -> String {
        format!("{}: save the file as UTF-8", self.why)
    }
}

/// The text of a file, without its mark.
///
/// # Errors
/// It is neither UTF-8 nor UTF-16 with a mark.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    let wrong = |line, why| Err(NotText { line, why });
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => wrong(1, "this is UTF-32"),
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes).map(Cow::Owned),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes).map(Cow::Owned),
        [0, _, ..] | [_, 0, ..] => wrong(1, "this may be UTF-16, but has no byte-order mark"),
        _ => {
            let text = bytes.trim_prefix(UTF8_MARK);
            std::str::from_utf8(text).map(Cow::Borrowed).or_else(|error| {
                let before = text.iter().take(error.valid_up_to());
                wrong(1 + before.filter(|byte| **byte == b'\n').count(), "this isn't UTF-8 text")
            })
        }
    }
}

/// Like [`decode`], for a file that other tools accept in any encoding. Bytes that can't be read become U+FFFD.
#[must_use]
pub fn decode_lossy(bytes: &[u8]) -> Cow<'_, str> {
    decode(bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes.trim_prefix(UTF8_MARK)))
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, NotText> {
    const BROKEN: &str = "this isn't whole UTF-16";
    let (pairs, rest) = bytes.as_chunks::<2>();
    let mut text = String::with_capacity(pairs.len());
    for one in char::decode_utf16(pairs.iter().copied().map(unit)) {
        let Ok(character) = one else { return Err(NotText { line: 1 + text.matches('\n').count(), why: BROKEN }) };
        text.push(character);
    }
    match rest {
        [] => Ok(text),
        _ => Err(NotText { line: 1 + text.matches('\n').count(), why: BROKEN }),
    }
}

#[cfg(test)]
mod tests {
    use super::{decode, decode_lossy};

    #[test]
    fn a_lossy_text_has_no_mark_either() {
        assert_eq!(decode_lossy(b"\xef\xbb\xbfbuild\n# f\xfcr"), "build\n# f\u{fffd}r");
        assert_eq!(decode_lossy(b"\xff\xfea\0"), "a");
    }

    #[test]
    fn marks_say_how_a_text_is_written() {
        let text = "{\"a\":\n\"ü€😀\"}";
        let units = |to_bytes: fn(u16) -> [u8; 2]| -> Vec<u8> { text.encode_utf16().flat_map(to_bytes).collect() };
        let (little, big) = (units(u16::to_le_bytes), units(u16::to_be_bytes));
        let marked = |mark: &[u8], bytes: &[u8]| [mark, bytes].concat();
        for (name, bytes, expected) in [
            ("plain", text.as_bytes().to_vec(), Ok(text)),
            ("nothing", Vec::new(), Ok("")),
            ("a mark alone", vec![0xef, 0xbb, 0xbf], Ok("")),
            ("UTF-8 with a mark", marked(&[0xef, 0xbb, 0xbf], text.as_bytes()), Ok(text)),
            ("PowerShell's", marked(&[0xff, 0xfe], &little), Ok(text)),
            ("big-endian", marked(&[0xfe, 0xff], &big), Ok(text)),
            ("without a mark", little.clone(), Err("line 1: this may be UTF-16, but has no byte-order mark")),
            ("big-endian without a mark", big, Err("line 1: this may be UTF-16, but has no byte-order mark")),
            ("cut off", marked(&[0xff, 0xfe], &little[..little.len() - 1]), Err("line 2: this isn't whole UTF-16")),
            ("half a pair", vec![0xff, 0xfe, 0x3d, 0xd8], Err("line 1: this isn't whole UTF-16")),
            ("UTF-32", vec![0xff, 0xfe, 0, 0, b'{', 0, 0, 0], Err("line 1: this is UTF-32")),
            ("a code page", b"a\nb\n\xfc".to_vec(), Err("line 3: this isn't UTF-8 text")),
        ] {
            let expected = expected.map(str::to_owned).map_err(|why| format!("{why}: save the file as UTF-8"));
            assert_eq!(decode(&bytes).map(String::from).map_err(|error| error.to_string()), expected, "{name}");
        }
    }
}
