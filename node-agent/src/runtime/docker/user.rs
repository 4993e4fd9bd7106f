//! The engine and the logins that the user's `docker` command would use.

use std::path::PathBuf;

use bollard::Docker;
use bollard::query_parameters::InspectImageOptions;

use crate::runtime::docker::{connect, login_relay};

/// An engine, where one is reachable: the one that the `docker` command would use.
pub async fn engine() -> Result<Docker, String> {
    connect(None).await.map_err(|error| error.to_string())
}

/// Where `docker login` stores the logins of whoever started this program.
pub fn logins() -> Option<PathBuf> {
    if std::env::var_os(login_relay::VARIABLE).is_some() {
        return Some(login_relay::SOCKET.into());
    }
    Some(drydock_programs::docker_settings_folder()?.join("config.json"))
}

/// Whether the engine has the image.
pub async fn is_there(docker: &Docker, image: &str) -> bool {
    docker.inspect_image(image, None::<InspectImageOptions>).await.is_ok()
}
