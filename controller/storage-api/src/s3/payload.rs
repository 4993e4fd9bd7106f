//! The bytes of an object as they come: out of the chunks that some clients wrap them in, and compared with the checksums that they
//! send before or behind them. Holds no more than a part and a line.

use std::collections::BTreeMap;

use axum::http::HeaderMap;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use drydock_aws_http::failure::Failure;
use drydock_aws_http::header;
use drydock_wire::s3::checksum::Sum;
use md5::Md5;
use serde_json::{Map, Value, json};
use sha2::Digest as _;

use super::{SIGNED, refused};

/// What the names of checksums begin with in headers and trailers.
const CHECKSUM: &str = "x-amz-checksum-";
/// Bytes of the line before a chunk, and of all trailers.
const LINES_BYTES_MAX: usize = 4 * 1_024;

/// Where a body in `aws-chunked` is: each chunk has a line with its length before it, the last has none, and trailers follow.
#[derive(Default)]
struct Chunks {
    /// Bytes of the chunk that are still to come.
    left: usize,
    line: Vec<u8>,
    /// `Some` once the last chunk was there.
    trailers: Option<String>,
}

impl Chunks {
    /// What of the next bytes is the object's; `None` where they are no chunks.
    fn take(&mut self, mut bytes: &[u8]) -> Option<Vec<u8>> {
        let mut data = Vec::with_capacity(bytes.len());
        while let Some((first, rest)) = bytes.split_first() {
            if let Some(trailers) = &mut self.trailers {
                trailers.push_str(std::str::from_utf8(bytes).ok()?);
                return (trailers.len() <= LINES_BYTES_MAX).then_some(data);
            }
            if self.left > 0 {
                let (own, rest) = bytes.split_at(self.left.min(bytes.len()));
                data.extend_from_slice(own);
                (self.left, bytes) = (self.left - own.len(), rest);
                continue;
            }
            bytes = rest;
            if *first != b'\n' {
                self.line.push(*first);
                (self.line.len() <= LINES_BYTES_MAX).then_some(())?;
                continue;
            }
            let line = String::from_utf8(std::mem::take(&mut self.line)).ok()?;
            // An empty one ends the chunk before.
            if let Some(length) = line.trim().split(';').next().filter(|length| !length.is_empty()) {
                self.left = usize::from_str_radix(length, 16).ok()?;
                self.trailers = (self.left == 0).then(String::new);
            }
        }
        Some(data)
    }
}

/// One body on its way.
#[derive(Default)]
pub(super) struct Payload {
    chunks: Option<Chunks>,
    md5: Md5,
    /// What `Content-MD5` says.
    said_md5: Option<Vec<u8>>,
    /// By their names, each with what a header says of it.
    sums: BTreeMap<String, (Sum, Option<String>)>,
    /// The checksum that the object or its upload needs, by its name in upper case, if the request doesn't bring it.
    unannounced: Option<(String, Sum)>,
}

fn incomplete() -> Failure {
    refused("IncompleteBody", "The body isn't whole, or isn't in the chunks that its headers announce.")
}

/// Whether a text can't be a checksum of a known algorithm.
fn is_malformed(algorithm: &str, text: &str) -> bool {
    let length = |text: &str| STANDARD.decode(text).ok().map(|bytes| bytes.len());
    Sum::called(algorithm).is_some_and(|sum| length(&sum.text()) != length(text))
}

fn decode_md5(text: &str) -> Result<Vec<u8>, Failure> {
    let invalid = || refused("InvalidDigest", "The Content-MD5 you specified was invalid.").with("Content-MD5", text);
    STANDARD.decode(text).ok().filter(|_| !is_malformed("md5", text)).ok_or_else(invalid)
}

impl Payload {
    /// As its headers announce it.
    pub(super) fn of(headers: &HeaderMap) -> Result<Self, Failure> {
        let trailing = header(headers, "x-amz-trailer").unwrap_or_default().to_ascii_lowercase();
        let names = headers.keys().map(|name| name.as_str()).chain(trailing.split(',').map(str::trim));
        let mut sums = BTreeMap::new();
        for name in names
            .filter_map(|name| name.strip_prefix(CHECKSUM))
            .filter(|name| !["algorithm", "mode", "type"].contains(name))
        {
            let unknown = || refused("NotImplemented", format!("The checksum algorithm {name:.32} is unknown."));
            let said = header(headers, &format!("{CHECKSUM}{name}")).map(str::to_owned);
            if said.as_deref().is_some_and(|said| is_malformed(name, said)) {
                return Err(refused("InvalidRequest", format!("Value for {CHECKSUM}{name} header is invalid.")));
            }
            sums.insert(name.to_owned(), (Sum::called(name).ok_or_else(unknown)?, said));
        }
        let chunks =
            header(headers, SIGNED).filter(|signed| signed.starts_with("STREAMING-")).map(|_| Chunks::default());
        let said_md5 = header(headers, "content-md5").map(decode_md5).transpose()?;
        Ok(Self { chunks, md5: Md5::new(), said_md5, sums, unannounced: None })
    }

    /// The algorithm of the checksum that the request brings, in lower case.
    pub(super) fn announced(&self) -> Option<&str> {
        self.sums.keys().next().map(String::as_str)
    }

    /// Also computes the checksum of this algorithm, whether the request announces it or not.
    pub(super) fn compute(&mut self, algorithm: &str) {
        let name = algorithm.to_ascii_lowercase();
        let sum = Sum::called(&name).filter(|_| !self.sums.contains_key(&name));
        self.unannounced = sum.map(|sum| (name.to_ascii_uppercase(), sum));
    }

    /// What of the next part of the body is the object's.
    pub(super) fn take(&mut self, part: Bytes) -> Result<Bytes, Failure> {
        let data = match &mut self.chunks {
            Some(chunks) => chunks.take(&part).ok_or_else(incomplete)?.into(),
            None => part,
        };
        self.md5.update(&data);
        self.sums.values_mut().for_each(|(sum, _)| sum.add(&data));
        self.unannounced.iter_mut().for_each(|(_, sum)| sum.add(&data));
        Ok(data)
    }

    /// The object's ETag, and its checksums as members.
    pub(super) fn end(self, operation: &str) -> Result<(String, Map<String, Value>), Failure> {
        let trailers =
            self.chunks.map(|chunks| chunks.trailers.ok_or_else(incomplete)).transpose()?.unwrap_or_default();
        let wrong = |name: &str| {
            refused("BadDigest", format!("The {name} you specified did not match the calculated checksum."))
        };
        let md5 = self.md5.finalize();
        if let Some(said) = self.said_md5.filter(|said| said[..] != md5[..]) {
            let expected = if operation == "UploadPart" { STANDARD.encode(said) } else { hex::encode(said) };
            let failure = refused("BadDigest", "The Content-MD5 you specified did not match what we received.");
            return Err(failure.with("ExpectedDigest", expected).with("CalculatedDigest", STANDARD.encode(md5)));
        }
        let mut members = Map::new();
        members.extend(self.unannounced.map(|(name, sum)| (format!("Checksum{name}"), json!(sum.text()))));
        for (name, (sum, said)) in self.sums {
            let mut lines = trailers.lines().filter_map(|line| line.split_once(':'));
            let trailing = lines.find(|(given, _)| given.trim().eq_ignore_ascii_case(&format!("{CHECKSUM}{name}")));
            let (name, text) = (name.to_ascii_uppercase(), sum.text());
            if said.as_deref().or(trailing.map(|(_, said)| said.trim())) != Some(&text) {
                return Err(wrong(&name));
            }
            members.insert(format!("Checksum{name}"), json!(text));
        }
        Ok((format!("\"{}\"", hex::encode(md5)), members))
    }
}

/// The ETag of an object that came in parts with these.
pub(super) fn etag_of_parts<'a>(etags: impl Iterator<Item = &'a str>) -> String {
    let (mut md5, mut count) = (Md5::new(), 0);
    for etag in etags.map(|etag| etag.trim_matches('"')) {
        // An ETag that isn't hexadecimal is no part's, so its request will be refused.
        md5.update(hex::decode(etag).unwrap_or_default());
        count += 1;
    }
    format!("\"{}-{count}\"", hex::encode(md5.finalize()))
}
