//! `drydock up --image`, and `up` on systems other than Linux: this process becomes `docker run`, which already handles contexts, logins,
//! terminals and signals.

use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use drydock_client::failure::Failure;
use drydock_client::local_cluster::AWS_PORT_DEFAULT;
use drydock_client::programs::{self, Purpose};
use drydock_node_agent::runtime::docker::login_relay;

use super::{images, logins, socket};
use crate::up::Arguments;

/// The options that describe this machine, and mean nothing in the container.
const OWN_OPTIONS: [&str; 5] = ["--image", "--data-dir", "--aws-port", "--api-port", "--listen"];
/// Marks the containers that `drydock down` stops, with the name of their volume.
pub(super) const LABEL_VOLUME: &str = "drydock.up.volume";
/// Marks the volumes that `drydock down` may remove, with the image that can clean up after their cluster.
pub(super) const LABEL_IMAGE: &str = "drydock.up.image";

pub(super) fn missing() -> impl FnOnce(std::io::Error) -> Failure {
    Failure::system("the cluster runs in a container here, but the `docker` command can't be started")
}

/// Returns only if Docker can't be started.
pub(in crate::up) async fn run(image: &str, arguments: &Arguments, words: &[OsString]) -> Result<(), Failure> {
    let mut command = command(image, arguments, words, &["--rm"]).await?;
    if !arguments.clean {
        logins::start_supplier(&volume_name(arguments.data_dir.as_deref())?)?;
    }
    Err(missing()(command.exec()))
}

/// The options of `docker run` that give a container the engine and the cluster's data.
pub(super) async fn mounts(volume: &str) -> [String; 3] {
    [
        format!("--volume={}:{}", socket::find().await, socket::USUAL),
        format!("--volume={volume}:/var/lib/drydock"),
        // SELinux keeps confined containers from the engine's socket.
        "--security-opt=label=disable".to_owned(),
    ]
}

/// Creates the volume, and returns `docker run` with further `options`. `words` are the command line that `arguments` were read from.
pub(super) async fn command(
    image: &str,
    arguments: &Arguments,
    words: &[OsString],
    options: &[&str],
) -> Result<Command, Failure> {
    let image = &images::resolve(image)?;
    let mut command = programs::command("docker", Purpose::Docker);
    let volume = volume_name(arguments.data_dir.as_deref())?;
    command.args(["run", "--stop-timeout", "40", "--label", &format!("{LABEL_VOLUME}={volume}")]);
    command.args(options).args(mounts(&volume).await);
    command.args(["--env", &format!("{}=1", login_relay::VARIABLE)]);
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
    command.args(["--", image]).args(without_own_options(words.iter().cloned()));
    // An existing volume keeps its labels. If this fails for another reason, `docker run` says why.
    let label = format!("{LABEL_IMAGE}={image}");
    programs::command("docker", Purpose::Docker)
        .args(["volume", "create", "--label", &label, &volume])
        .output()
        .map_err(missing())?;
    Ok(command)
}

/// Sockets and databases don't work in a folder that a virtual machine shares, so a data folder only names a volume.
pub(super) fn volume_name(data_dir: Option<&Path>) -> Result<String, Failure> {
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
        } else if let Some(other_flags) = text.strip_prefix("-d") {
            kept.extend((!other_flags.is_empty()).then(|| format!("-{other_flags}").into()));
        } else if text != "--detach" && !text.split_once('=').is_some_and(|(name, _)| OWN_OPTIONS.contains(&name)) {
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
        let words = "up --image -d --detach --fast --aws-port=0 --data-dir a --example web --region=x"
            .split(' ')
            .map(Into::into);
        assert_eq!(without_own_options(words), ["up", "--fast", "--example", "web", "--region=x"]);
    }

    #[test]
    fn each_data_folder_has_its_own_volume() {
        let names = ["/a/b", "/a/b/", "/a.b", "/a b"].map(|path| volume_name(Some(path.as_ref())).unwrap());
        assert_eq!(names, ["drydock.a.b", "drydock.a.b", "drydock.a_2eb", "drydock.a_20b"]);
    }
}
