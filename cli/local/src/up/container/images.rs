//! Finds the image of this version of Drydock: one that was built or loaded here, or else the one that the release has published.

use std::process::Stdio;

use drydock_client::failure::Failure;
use drydock_client::programs::{self, Purpose};

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The name that the manual gives a local build, and that the packaged image has. It also stands for "this version's image".
pub const LOCAL: &str = concat!("drydock:", env!("CARGO_PKG_VERSION"));

/// The image that the release workflow pushes for a repository on GitHub. A project that isn't there has none.
pub fn hosted() -> Option<String> {
    hosted_by(env!("CARGO_PKG_REPOSITORY"))
}

fn hosted_by(repository: &str) -> Option<String> {
    let path = repository.strip_prefix("https://github.com/")?.trim_end_matches('/').trim_end_matches(".git");
    Some(format!("ghcr.io/{}:{VERSION}", path.to_lowercase()))
}

/// The name to run for a wanted image.
///
/// # Errors
/// This version's image is wanted, and is neither here nor hosted.
pub fn resolve(wanted: &str) -> Result<String, Failure> {
    if wanted != LOCAL {
        return Ok(wanted.to_owned());
    }
    let mut inspection = programs::command("docker", Purpose::Docker);
    inspection.args(["image", "inspect", LOCAL]).stdout(Stdio::null()).stderr(Stdio::null());
    let is_here = inspection.status().map_err(super::launcher::missing())?.success();
    // A name without a registry must not be pulled, because anybody may have it on Docker Hub.
    is_here.then(|| LOCAL.to_owned()).or_else(hosted).ok_or_else(|| {
        Failure::Other(format!(
            "the engine isn't running or lacks the image {LOCAL}: run `docker build --tag {LOCAL} .` in Drydock's source, or \
             `docker load` its package, or name another image with --image"
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::{VERSION, hosted_by};

    #[test]
    fn the_hosted_image_follows_from_the_repository() {
        for repository in ["https://github.com/Some-Team/Drydock", "https://github.com/some-team/drydock.git/"] {
            assert_eq!(hosted_by(repository), Some(format!("ghcr.io/some-team/drydock:{VERSION}")));
        }
        assert_eq!(hosted_by("https://example.invalid/drydock"), None);
    }
}
