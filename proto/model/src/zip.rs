//! Reads and writes the zips of Lambda functions, in memory. Controllers check a zip with the same code by which agents unpack it.

use std::io::{self, Read, Write as _};

use rawzip::{CompressionMethod, ZipArchive, ZipArchiveWriter};

/// Bytes of all files together. A larger zip is refused.
pub const UNPACKED_BYTES_MAX: u64 = 262_144_000;
/// Files, folders and links in a zip. More are refused.
const ENTRIES_MAX: usize = 200_000;

/// Why a zip can't be unpacked.
#[derive(Debug, thiserror::Error)]
pub enum ZipError {
    /// The files exceed [`UNPACKED_BYTES_MAX`].
    #[error("Unzipped size must be smaller than {UNPACKED_BYTES_MAX} bytes")]
    TooLarge,
    /// The zip is malformed, or an entry can't be written.
    #[error("Could not unzip uploaded file. Please check your file, then try to upload again. ({0})")]
    Unreadable(String),
}

impl From<rawzip::Error> for ZipError {
    fn from(error: rawzip::Error) -> Self {
        Self::Unreadable(error.to_string())
    }
}

impl From<io::Error> for ZipError {
    fn from(error: io::Error) -> Self {
        Self::Unreadable(error.to_string())
    }
}

/// The kind of an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A folder, which has no content.
    Folder,
    /// A file with these permissions.
    File(u32),
    /// A symbolic link, whose content is its target.
    Link,
}

/// Passes each entry's path, kind and content to `take`. A path is relative and has no `..`.
///
/// # Errors
/// The zip is malformed or too large, or `take` fails.
pub fn read(zip: &[u8], mut take: impl FnMut(&str, Kind, &mut dyn Read) -> io::Result<()>) -> Result<(), ZipError> {
    let archive = ZipArchive::from_slice(zip)?;
    // Entries can share their data, so only a total bounds the work.
    let (mut entries, mut count, mut unpacked, mut packed) = (archive.entries(), 0, 0_u64, 0_usize);
    while let Some(entry) = entries.next_entry()? {
        let (local, size) = (archive.get_entry(entry.wayfinder())?, entry.uncompressed_size_hint());
        (count, unpacked, packed) = (count + 1, unpacked.saturating_add(size), packed + local.data().len());
        if unpacked > UNPACKED_BYTES_MAX {
            return Err(ZipError::TooLarge);
        }
        if count > ENTRIES_MAX || packed > zip.len() {
            return Err(ZipError::Unreadable("its entries overlap, or there are too many".to_owned()));
        }
        let data: Box<dyn Read> = match entry.compression_method() {
            CompressionMethod::STORE => Box::new(local.data()),
            CompressionMethod::DEFLATE => Box::new(flate2::bufread::DeflateDecoder::new(local.data())),
            _ => return Err(ZipError::Unreadable("only Deflate is supported".to_owned())),
        };
        let kind = match entry.mode() {
            _ if entry.is_dir() => Kind::Folder,
            mode if mode.is_symlink() => Kind::Link,
            mode => Kind::File(mode.permissions() & 0o777),
        };
        let path = entry.file_path().try_normalize()?;
        // A declared size may be a lie. The verifying reader fails when the content differs from that size.
        let mut content = local.verifying_reader(data.take(size.saturating_add(1)));
        take(path.as_ref(), kind, &mut content)?;
        io::copy(&mut content, &mut io::sink())?;
    }
    if count == 0 { Err(ZipError::Unreadable("it is empty".to_owned())) } else { Ok(()) }
}

/// A zip of these entries, each with its path, its Unix mode and its content.
///
/// # Errors
/// A path is too long.
pub fn write(entries: &[(&str, u32, &[u8])]) -> Result<Vec<u8>, ZipError> {
    let mut zip = Vec::new();
    let mut archive = ZipArchiveWriter::new(&mut zip);
    for (path, mode, content) in entries {
        let file = archive.new_file(*path).compression_method(CompressionMethod::DEFLATE).unix_permissions(*mode);
        let (mut entry, config) = file.start()?;
        let mut writer = config.wrap(flate2::write::DeflateEncoder::new(&mut entry, flate2::Compression::fast()));
        writer.write_all(content)?;
        let (encoder, descriptor) = writer.finish()?;
        encoder.finish()?;
        entry.finish(descriptor)?;
    }
    archive.finish()?;
    Ok(zip)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of bytes that a reader gets, and the result.
    fn unpacked(zip: &[u8]) -> (u64, Result<(), ZipError>) {
        let mut bytes = 0;
        let result = read(zip, |_, _, content| {
            while content.read(&mut [0])? == 1 {
                bytes += 1;
            }
            Ok(())
        });
        (bytes, result)
    }

    #[test]
    fn no_declared_size_leads_past_the_limit() {
        let zip = write(&[("zeros", 0o100_644, &[0; 10_000])]).unwrap();
        let declaring = |size: u32| {
            let (mut zip, directory) = (zip.clone(), zip.windows(4).rposition(|bytes| bytes == b"PK\x01\x02").unwrap());
            zip[directory + 24..directory + 28].copy_from_slice(&size.to_le_bytes());
            unpacked(&zip)
        };
        assert!(matches!(declaring(10_000), (10_000, Ok(()))));
        assert!(matches!(declaring(10), (..=11, Err(ZipError::Unreadable(_)))));
        assert!(matches!(declaring(262_144_001), (0, Err(ZipError::TooLarge))));
    }

    #[test]
    fn a_damaged_zip_never_panics_or_grows() {
        let zip = write(&[("a/b", 0o100_755, b"content"), ("link", 0o120_777, b"a/b")]).unwrap();
        for (at, value) in (0..zip.len()).flat_map(|at| [(at, 0), (at, 0x7f), (at, 0xff)]) {
            let mut damaged = zip.clone();
            damaged[at] = value;
            assert!(!matches!(unpacked(&damaged), (11.., Ok(()))), "{at} {value}");
            assert!(unpacked(&zip[..at]).1.is_err(), "{at}");
        }
    }
}
