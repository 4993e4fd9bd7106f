//! `drydock up --image`, and `up` on systems other than Linux: this process becomes `docker run`, which already handles contexts, logins,
//! terminals and signals.

use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::failure::Failure;
use crate::up::Arguments;
use crate::up::layout::AWS_PORT_DEFAULT;

/// The image that `cli/package/make` builds from this source.
pub(in crate::up) const DEFAULT_IMAGE: &str = concat!("drydock:", env!("CARGO_PKG_VERSION"));
/// The options that describe this machine, and mean nothing in the container.
const OWN_OPTIONS: [&str; 5] = ["--image", "--data-dir", "--aws-port", "--api-port", "--listen"];

/// Returns only if Docker can't be started.
pub(in crate::up) fn run(image: &str, arguments: &Arguments) -> Result<(), Failure> {
    let missing = || Failure::system("the cluster runs in a container here, but the `docker` command can't be started");
    // A name without a registry would be pulled from Docker Hub, where anybody may have it.
    if image == DEFAULT_IMAGE {
        let inspection = Command::new("docker").args(["image", "inspect", image]).stdout(Stdio::null()).status();
        if !inspection.map_err(missing())?.success() {
            return Err(Failure::Other(format!(
                "start Docker and load {image} with `docker load`, or name another image with --image"
            )));
        }
    }
    let mut command = Command::new("docker");
    command.args(["run", "--rm", "--stop-timeout", "40", "--volume", "/var/run/docker.sock:/var/run/docker.sock"]);
    command.args(["--volume", &format!("{}:/var/lib/drydock", volume_name(arguments.data_dir.as_deref())?)]);
    if !arguments.clean {
        let address = arguments.listen.unwrap_or(Ipv4Addr::LOCALHOST.into());
        let port = arguments.aws_port.or(arguments.api_port.filter(|port| *port == 0)).unwrap_or(AWS_PORT_DEFAULT);
        command.args(["--publish", &format!("{}:{AWS_PORT_DEFAULT}", SocketAddr::new(address, port))]);
    }
    // With the same paths and working folder, the arguments mean the same inside.
    command.arg("--workdir").arg(std::env::current_dir().map_err(Failure::system("can't find the working folder"))?);
    for path in arguments.input_paths() {
        command.args(["--mount", &format!("{},readonly", bind_mount(path)?)]);
    }
    if let Some(folder) = &arguments.traffic.access_logs {
        std::fs::create_dir_all(folder).map_err(Failure::system(format!("can't create {}", folder.display())))?;
        command.args(["--mount", &bind_mount(folder)?]);
    }
    command.args(["--", image]).args(without_own_options(std::env::args_os().skip(1)));
    Err(missing()(command.exec()))
}

/// Sockets and databases don't work in a folder that a virtual machine shares, so a data folder only names a volume.
fn volume_name(data_dir: Option<&Path>) -> Result<String, Failure> {
    let Some(folder) = data_dir else { return Ok("drydock".to_owned()) };
    let path = std::path::absolute(folder).map_err(Failure::system(format!("can't find {}", folder.display())))?;
    let escape = |byte: &u8| match byte {
        b'/' => ".".to_owned(),
        _ if byte.is_ascii_alphanumeric() || *byte == b'-' => char::from(*byte).to_string(),
        _ => format!("_{byte:02x}"),
    };
    let escaped: String = path.as_os_str().as_encoded_bytes().iter().map(escape).collect();
    Ok(format!("drydock{}", escaped.trim_end_matches('.')))
}

/// Docker reads the option as a line of CSV.
fn bind_mount(path: &Path) -> Result<String, Failure> {
    let absolute = path.metadata().and_then(|_| std::path::absolute(path));
    let absolute = absolute.map_err(Failure::system(format!("can't find {}", path.display())))?;
    let quoted = absolute.display().to_string().replace('"', "\"\"");
    Ok(format!("type=bind,\"source={quoted}\",\"target={quoted}\""))
}

/// clap has accepted the words, so no value begins with two dashes.
fn without_own_options(words: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut words = words.peekable();
    let mut kept = Vec::new();
    while let Some(word) = words.next() {
        let text = word.to_string_lossy();
        if OWN_OPTIONS.contains(&&*text) {
            words.next_if(|value| !value.as_encoded_bytes().starts_with(b"-"));
        } else if !text.split_once('=').is_some_and(|(name, _)| OWN_OPTIONS.contains(&name)) {
            kept.push(word);
        }
    }
    kept
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::{volume_name, without_own_options};

    #[test]
    fn the_container_gets_only_the_clusters_options() {
        let words = "up --image --fast --aws-port=0 --data-dir a --example web --region=x".split(' ').map(Into::into);
        assert_eq!(without_own_options(words), ["up", "--fast", "--example", "web", "--region=x"]);
    }

    #[test]
    fn each_data_folder_has_its_own_volume() {
        let names = ["/a/b", "/a/b/", "/a.b", "/a b"].map(|path| volume_name(Some(path.as_ref())).unwrap());
        assert_eq!(names, ["drydock.a.b", "drydock.a.b", "drydock.a_2eb", "drydock.a_20b"]);
    }
}
