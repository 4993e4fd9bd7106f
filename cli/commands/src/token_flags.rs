//! The flags that give a join token to a controller, an agent or an edge.

use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_client::login::{Login, read_text};
use drydock_tls::{Role, Token};

/// The variable that can hold a token.
pub(crate) const VARIABLE: &str = "DRYDOCK_JOIN_TOKEN";

/// The sources of a token.
#[derive(Debug, Default, clap::Args)]
pub struct TokenFlags {
    /// A file with the join token, or - for stdin. DRYDOCK_JOIN_TOKEN, or the file join.token in the data folder, can hold the token
    /// instead. Only the first start needs a token.
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// The join token. Other users of this machine can see it in the list of processes.
    #[arg(long, conflicts_with = "token_file")]
    token: Option<String>,
}

impl TokenFlags {
    /// The token, unless none is given or the member in this folder has already joined. An error never repeats the token.
    pub fn read(self, role: Role, data_dir: &Path) -> Result<Option<Token>, Failure> {
        if self.token.is_some() {
            drydock_client::output::complain(&format!(
                "warning: `ps` shows --token to other users; prefer --token-file or {VARIABLE}\n"
            ));
        }
        if Login::of_member(data_dir).is_some() {
            return Ok(None);
        }
        let given = self.token.or_else(|| std::env::var(VARIABLE).ok().filter(|text| !text.is_empty()));
        let file = self
            .token_file
            .or_else(|| Some(data_dir.join("join.token")).filter(|file| given.is_none() && file.exists()));
        let from_file = file.as_deref().map(read_text).transpose();
        let from_file = from_file
            .map_err(|error| Failure::Usage(format!("the file with the join token can't be read: {error}")))?;
        let Some(text) = from_file.or(given) else { return Ok(None) };
        let problem = match Token::parse(&text) {
            Some(token) if token.role == role => return Ok(Some(token)),
            Some(token) => format!("this join token is for {}s", token.role.as_str()),
            None => "the join token is incomplete or malformed".to_owned(),
        };
        Err(Failure::Usage(format!("{problem}: use the output of `drydock token create --role {}`", role.as_str())))
    }
}
