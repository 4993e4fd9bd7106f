//! The last table, in a file: an edge that starts while no controller answers goes on with it. The file has the key of stickiness cookies, so
//! only its owner reads it.

use std::io::{Error, ErrorKind, Result, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use drydock_proto::edge::Table;
use prost::Message as _;

const FILE: &str = "table";
/// With which the file begins; its checksum follows.
const MARK: &[u8; 8] = b"DRYEDGE1";

/// Where the table is kept.
#[derive(Debug)]
pub(crate) struct Kept(PathBuf);

impl Kept {
    /// In a folder, which is made where it is missing.
    ///
    /// # Errors
    /// It can't be.
    pub(crate) fn within(folder: &Path) -> Result<Self> {
        drydock_tls::make_private(folder)?;
        Ok(Self(folder.join(FILE)))
    }

    /// The table of an earlier run, if there was one.
    ///
    /// # Errors
    /// The file can't be read, or is none of ours.
    pub(crate) fn read(&self) -> Result<Option<Table>> {
        let bytes = match std::fs::read(&self.0) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            bytes => bytes?,
        };
        let broken = || Error::new(ErrorKind::InvalidData, "it isn't whole");
        let (sum, table) = bytes.strip_prefix(MARK).and_then(<[u8]>::split_first_chunk::<4>).ok_or_else(broken)?;
        if u32::from_le_bytes(*sum) != crc32c::crc32c(table) {
            return Err(broken());
        }
        Table::decode(table).map(Some).map_err(|error| Error::new(ErrorKind::InvalidData, error))
    }

    /// Keeps a table in place of the one before. A crash leaves the old one or the new one; after a power cut there may be none.
    ///
    /// # Errors
    /// The folder can't be written.
    pub(crate) async fn write(&self, table: &Table) -> Result<()> {
        let (path, table) = (self.0.clone(), table.encode_to_vec());
        // A slow disk must not delay requests, which may share the caller's thread.
        tokio::task::spawn_blocking(move || {
            let new = path.with_extension("new");
            let mut file =
                std::fs::OpenOptions::new().create(true).write(true).truncate(true).mode(0o600).open(&new)?;
            file.write_all(MARK)?;
            file.write_all(&crc32c::crc32c(&table).to_le_bytes())?;
            file.write_all(&table)?;
            std::fs::rename(new, path)
        })
        .await?
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use drydock_proto::edge::Table;

    use super::Kept;

    #[tokio::test]
    async fn a_table_comes_back_and_half_of_one_does_not() {
        let folder = tempfile::tempdir().unwrap();
        let kept = Kept::within(&folder.path().join("new")).unwrap();
        assert_eq!(kept.read().unwrap(), None);
        let table = Table { number: 7, cookie_key: vec![1; 40], ..Table::default() };
        kept.write(&table).await.unwrap();
        assert_eq!(kept.read().unwrap(), Some(table));
        let bytes = std::fs::read(&kept.0).unwrap();
        std::fs::write(&kept.0, &bytes[..bytes.len() - 1]).unwrap();
        assert!(kept.read().is_err());
    }
}
