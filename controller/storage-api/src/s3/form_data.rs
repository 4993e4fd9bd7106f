//! Reads a body in `multipart/form-data`: first the fields, and then the file as it arrives. As on AWS, fields after the file are ignored.

use std::collections::BTreeMap;
use std::io::BufRead as _;

use axum::body::{Body, BodyDataStream};
use bytes::Bytes;
use drydock_aws_http::failure::Failure;
use futures_util::StreamExt as _;

use super::refused;

/// AWS's quota for the bytes before the file.
const FIELDS_BYTES_MAX: usize = 20 * 1_024;
/// RFC 2046's limit.
const BOUNDARY_BYTES_MAX: usize = 70;

/// The fields by their names in lower case.
pub(super) type Fields = BTreeMap<String, String>;

/// Holds at most the fields and one part of the body.
pub(super) struct FormData {
    body: BodyDataStream,
    delimiter: Vec<u8>,
    buffer: Vec<u8>,
    /// What is left of [`FIELDS_BYTES_MAX`].
    room: usize,
}

fn malformed() -> Failure {
    refused("MalformedPOSTRequest", "The body of your POST request is not well-formed multipart/form-data.")
}

/// The position of a marker that starts with a carriage return. `skip_until` searches much faster than a comparison of windows.
fn find(bytes: &[u8], marker: &[u8]) -> Option<usize> {
    let mut rest = bytes;
    while rest.skip_until(b'\r').ok()? > 0 {
        let at = bytes.len() - rest.len() - 1;
        if bytes[at..].starts_with(marker) {
            return Some(at);
        }
    }
    None
}

/// A parameter of a header's value, such as `name` in `form-data; name="key"`.
fn parameter<'a>(header: &'a str, wanted: &str) -> Option<&'a str> {
    let mut is_quoted = false;
    let parts = header.split(|letter| {
        is_quoted ^= letter == '"';
        letter == ';' && !is_quoted
    });
    let (_, value) =
        parts.filter_map(|part| part.split_once('=')).find(|(name, _)| name.trim().eq_ignore_ascii_case(wanted))?;
    Some(value.trim().trim_matches('"'))
}

impl FormData {
    pub(super) fn new(content_type: &str, body: Body) -> Result<Self, Failure> {
        let boundary =
            parameter(content_type, "boundary").filter(|boundary| (1..=BOUNDARY_BYTES_MAX).contains(&boundary.len()));
        let delimiter = format!("\r\n--{}", boundary.ok_or_else(malformed)?).into_bytes();
        // With a line break in front, the first delimiter looks like the others.
        Ok(Self { body: body.into_data_stream(), delimiter, buffer: b"\r\n".to_vec(), room: FIELDS_BYTES_MAX })
    }

    async fn fill(&mut self) -> Result<(), Failure> {
        let part = self.body.next().await.and_then(Result::ok).ok_or_else(malformed)?;
        self.buffer.extend_from_slice(&part);
        Ok(())
    }

    /// Consumes the text before a marker, and the marker.
    async fn text_until(&mut self, marker: &[u8]) -> Result<String, Failure> {
        let mut searched = 0;
        loop {
            let found = find(&self.buffer[searched..], marker).map(|at| searched + at);
            if found.map_or(self.buffer.len(), |at| at + marker.len()) > self.room {
                let error = refused(
                    "MaxPostPreDataLengthExceeded",
                    "Your POST request fields preceeding the upload file was too large.",
                );
                return Err(error.with("MaxPostPreDataLengthBytes", FIELDS_BYTES_MAX));
            }
            if let Some(at) = found {
                let text = String::from_utf8_lossy(&self.buffer[..at]).into_owned();
                self.buffer.drain(..at + marker.len());
                self.room -= at + marker.len();
                return Ok(text);
            }
            searched = self.buffer.len().saturating_sub(marker.len());
            self.fill().await?;
        }
    }

    /// Reads up to the file's first byte. Returns the fields and the file's name.
    pub(super) async fn fields(&mut self) -> Result<(Fields, Option<String>), Failure> {
        let delimiter = self.delimiter.clone();
        let mut fields = Fields::new();
        self.text_until(&delimiter).await?;
        loop {
            while self.buffer.len() < 2 {
                self.fill().await?;
            }
            if self.buffer.starts_with(b"--") {
                let error = refused("InvalidArgument", "POST requires exactly one file upload per request.");
                return Err(error.with("ArgumentName", "file").with("ArgumentValue", 0));
            }
            let headers = self.text_until(b"\r\n\r\n").await?;
            let disposition =
                headers.lines().find(|line| line.to_ascii_lowercase().starts_with("content-disposition:"));
            let disposition = disposition.ok_or_else(malformed)?;
            let name = parameter(disposition, "name").ok_or_else(malformed)?.to_ascii_lowercase();
            if name == "file" {
                let file_name = parameter(disposition, "filename").and_then(|path| path.rsplit(['/', '\\']).next());
                return Ok((fields, file_name.map(str::to_owned)));
            }
            let value = self.text_until(&delimiter).await?;
            // As on AWS, a policy sees the values of a repeated field as one list.
            fields.entry(name).and_modify(|known| *known = format!("{known},{value}")).or_insert(value);
        }
    }

    /// The next bytes of the file, or `None` at its end.
    pub(super) async fn next_part(&mut self) -> Result<Option<Bytes>, Failure> {
        loop {
            let length = match find(&self.buffer, &self.delimiter) {
                Some(0) => return Ok(None),
                Some(at) => at,
                // The last bytes may be the start of the delimiter.
                None => self.buffer.len().saturating_sub(self.delimiter.len()),
            };
            if length > 0 {
                let rest = self.buffer.split_off(length);
                return Ok(Some(std::mem::replace(&mut self.buffer, rest).into()));
            }
            self.fill().await?;
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use axum::body::Body;

    use super::{Failure, FormData};

    const FORM: &str = "--x\r\nContent-Disposition: form-data; name=\"Key\"\r\n\r\nk\r\n--x\r\n\
                        Content-Disposition: form-data; filename=\"C:\\a; name=b\"; name=file\r\n\r\n\r\n--\r\r\n--x";

    async fn read(text: &str, part_size: usize) -> Result<String, Failure> {
        let parts: Vec<std::io::Result<_>> = text.as_bytes().chunks(part_size).map(|part| Ok(part.to_vec())).collect();
        let mut form =
            FormData::new("multipart/form-data; boundary=x", Body::from_stream(futures_util::stream::iter(parts)))?;
        let (fields, file_name) = form.fields().await?;
        let mut summary = format!("{}|{}|", fields["key"], file_name.unwrap());
        while let Some(part) = form.next_part().await? {
            summary.push_str(&String::from_utf8_lossy(&part));
        }
        Ok(summary)
    }

    #[tokio::test]
    async fn a_form_is_read_however_it_is_split_and_refused_wherever_it_is_cut() {
        for size in 1..FORM.len() {
            assert_eq!(read(FORM, size).await.unwrap(), "k|a; name=b|\r\n--\r");
            assert_eq!(read(&FORM[..size], 7).await.unwrap_err().exception(), "MalformedPOSTRequest");
        }
        assert_eq!(read(&"a".repeat(30_000), 999).await.unwrap_err().exception(), "MaxPostPreDataLengthExceeded");
    }
}
