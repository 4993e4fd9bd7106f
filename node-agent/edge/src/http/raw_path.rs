//! Paths and queries that AWS forwards but hyper can't parse: those with quotes, angle brackets, backticks, spaces, control
//! characters, or bytes that aren't UTF-8. hyper reads a placeholder for each such byte, and the original travels beside the request.
//! Rules, redirects and access logs use the original, and [`Wire`](crate::wire::Wire) sends it to the target.

use std::ops::Range;

use bytes::Bytes;

const PLACEHOLDER: u8 = b'_';

/// The path and query of a request as the client sent them. They begin with a slash, and contain no NUL, CR or LF.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RawPath(pub(crate) Bytes);

/// The part of a request line that has been overwritten with placeholders.
#[derive(Debug)]
pub(crate) struct Masked {
    at: Range<usize>,
    original: Vec<u8>,
}

fn needs_mask(byte: u8) -> bool {
    !byte.is_ascii_graphic() || b"\"<>`".contains(&byte)
}

impl Masked {
    /// Masks a request line, given without its LF. `None`: it has nothing to mask, or must be refused.
    pub(crate) fn apply(line: &mut [u8]) -> Option<Self> {
        let is_space = |byte: &u8| *byte == b' ';
        let (start, end) = (line.iter().position(is_space)? + 1, line.iter().rposition(is_space)?);
        let url = line.get(start..end)?;
        // A target would skip blanks at the end, and then serve a path that the rules haven't seen.
        if url.iter().any(|byte| b"\0\r".contains(byte)) || url.trim_ascii().len() != url.len() {
            return None;
        }
        let at = start + path_offset(url)?..end;
        let path = &mut line[at.clone()];
        let original = path.to_vec();
        path.iter_mut().filter(|byte| needs_mask(**byte)).for_each(|byte| *byte = PLACEHOLDER);
        (*path != *original).then_some(Self { at, original })
    }

    /// Restores the request line at the beginning of these bytes.
    pub(crate) fn undo(self, bytes: &mut [u8]) {
        bytes[self.at].copy_from_slice(&self.original);
    }

    /// What the target gets. As with every other request, a fragment is dropped.
    pub(crate) fn into_raw_path(self) -> RawPath {
        let mut path = self.original;
        path.truncate(path.iter().position(|byte| *byte == b'#').unwrap_or(path.len()));
        if !path.starts_with(b"/") {
            path.insert(0, b'/');
        }
        RawPath(path.into())
    }
}

/// The length of the scheme and authority, which only an absolute URL has.
fn path_offset(url: &[u8]) -> Option<usize> {
    if url.starts_with(b"/") {
        return Some(0);
    }
    let authority = url.windows(3).position(|three| three == b"://")? + 3;
    Some(authority + url[authority..].iter().position(|byte| b"/?#".contains(byte))?)
}
