//! Finds the engine that the `docker` command would use.

use std::io;
use std::path::Path;
use std::sync::LazyLock;

use drydock_model::text_file;
use serde::Deserialize;
use serde::de::DeserializeOwned;

/// Where Docker listens, and Podman's service for those who use it by Docker's name.
const SOCKET: &str = "unix:///var/run/docker.sock";

/// An engine's address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Selection {
    /// Such as `unix:///var/run/docker.sock`.
    pub host: String,
    /// The setting that names it.
    pub source: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Settings {
    current_context: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Context {
    name: String,
    endpoints: Endpoints,
}

#[derive(Deserialize)]
struct Endpoints {
    docker: Endpoint,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Endpoint {
    host: String,
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// The engine of this process. It is chosen once, because a process must stay with its containers when the user switches contexts.
///
/// # Errors
/// The selected context doesn't exist.
pub fn selection() -> Result<Selection, String> {
    static SELECTION: LazyLock<Result<Selection, String>> = LazyLock::new(|| {
        select(
            variable("DOCKER_HOST"),
            variable("DOCKER_CONTEXT"),
            drydock_programs::docker_settings_folder().as_deref(),
        )
    });
    SELECTION.clone()
}

fn select(host: Option<String>, context: Option<String>, folder: Option<&Path>) -> Result<Selection, String> {
    if let Some(host) = host {
        return Ok(Selection { host, source: "DOCKER_HOST".to_owned() });
    }
    // Like the `docker` command, this ignores settings that can't be read.
    let current = || read::<Settings>(&folder?.join("config.json")).ok()?.current_context;
    let Some(name) = context.or_else(current).filter(|name| !name.is_empty() && name != "default") else {
        return Ok(Selection { host: SOCKET.to_owned(), source: "Docker's default socket".to_owned() });
    };
    let entries =
        folder.and_then(|folder| folder.join("contexts/meta").read_dir().ok()).into_iter().flatten().flatten();
    let mut contexts = entries.filter_map(|entry| read::<Context>(&entry.path().join("meta.json")).ok());
    match contexts.find(|context| context.name == name) {
        Some(context) => {
            Ok(Selection { host: context.endpoints.docker.host, source: format!("Docker's context {name}") })
        }
        None => Err(format!("Docker's context {name} is selected, but can't be read; see `docker context ls`")),
    }
}

fn read<T: DeserializeOwned>(file: &Path) -> io::Result<T> {
    let bytes = std::fs::read(file)?;
    Ok(serde_json::from_str(&text_file::decode(&bytes).map_err(io::Error::other)?)?)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::{SOCKET, select};

    #[test]
    fn the_engine_is_selected_as_the_docker_command_selects_it() {
        let folder = tempfile::tempdir().unwrap();
        for name in ["colima", "desktop"] {
            let meta = folder.path().join(format!("contexts/meta/digest-of-{name}"));
            std::fs::create_dir_all(&meta).unwrap();
            let context =
                serde_json::json!({ "Name": name, "Endpoints": { "docker": { "Host": format!("unix:///{name}") } } });
            std::fs::write(meta.join("meta.json"), context.to_string()).unwrap();
        }
        let host = |host: Option<&str>, context: Option<&str>| {
            select(host.map(Into::into), context.map(Into::into), Some(folder.path())).map(|selection| selection.host)
        };
        assert_eq!(host(None, None).unwrap(), SOCKET);
        std::fs::write(
            folder.path().join("config.json"),
            concat!("\u{feff}", r#"{"auths": {}, "currentContext": "colima"}"#),
        )
        .unwrap();
        assert_eq!(host(None, None).unwrap(), "unix:///colima");
        assert_eq!(host(None, Some("desktop")).unwrap(), "unix:///desktop");
        assert_eq!(host(None, Some("default")).unwrap(), SOCKET);
        assert_eq!(host(Some("unix:///other"), Some("desktop")).unwrap(), "unix:///other");
        assert!(host(None, Some("gone")).unwrap_err().contains("context gone"));
    }
}
