//! Logins that this machine has for registries: the `config.json` in which the program `docker` keeps them, and the programs
//! `docker-credential-NAME` that keep them for it. Docker's engine reads neither. Changes nothing.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bollard::auth::DockerCredentials;
use drydock_engine::ContainerSpec;
use drydock_model::registry;
use drydock_programs::Purpose;
use drydock_proto::agent::observation::Fact;
use drydock_proto::control::RegistryLogin;
use serde::Deserialize;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

use super::{DockerRuntime, login_relay};

/// A program must answer within this.
const ANSWER_MAX: Duration = Duration::from_secs(60);
/// Bytes of a `config.json`; of a longer one no login is taken.
const FILE_BYTES_MAX: u64 = 1_024 * 1_024;
/// Docker Hub, as logins name it, and the host that its names begin with.
const HUB: &str = "https://index.docker.io/v1/";
const HUB_HOST: &str = "docker.io";
/// The name with which a program says that the secret is a token.
const TOKEN: &str = "<token>";
/// What programs say that know no login.
const UNKNOWN: &str = "credentials not found";

/// What a program answers.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Answer {
    #[serde(alias = "username")]
    username: String,
    #[serde(alias = "secret")]
    secret: String,
}

/// Why a program gave no login.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    /// It isn't installed.
    Missing,
    /// It said so, or failed.
    Told(String),
}

/// Asks a program for the login to a registry.
pub(super) async fn ask(mut program: Command, registry: &str) -> Result<DockerCredentials, Refusal> {
    let name = program.as_std().get_program().display().to_string();
    program.arg("get").stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let answer = async {
        let mut program = program.spawn()?;
        if let Some(mut input) = program.stdin.take() {
            // One that doesn't read says why.
            let _ = input.write_all(registry.as_bytes()).await;
        }
        program.wait_with_output().await
    };
    let ended = match tokio::time::timeout(ANSWER_MAX, answer).await {
        Ok(Err(cause)) if cause.kind() == ErrorKind::NotFound => return Err(Refusal::Missing),
        Ok(ended) => ended.map_err(|cause| Refusal::Told(format!("{name}: {cause}")))?,
        Err(_) => return Err(Refusal::Told(format!("{name} doesn't answer"))),
    };
    match serde_json::from_slice::<Answer>(&ended.stdout) {
        Ok(login) if ended.status.success() => Ok(credentials(registry, login.username, login.secret)),
        // Programs of this kind complain by their output.
        _ => {
            // What looks like an answer may have the secret.
            let output = if ended.stdout.contains(&b'{') { Vec::new() } else { ended.stdout };
            let said = [output, ended.stderr].concat();
            Err(Refusal::Told(
                format!("no login to {registry}: {}", String::from_utf8_lossy(&said)).trim_end().to_owned(),
            ))
        }
    }
}

fn credentials(registry: &str, username: String, secret: String) -> DockerCredentials {
    let serveraddress = Some(registry.to_owned());
    if username == TOKEN {
        return DockerCredentials { identitytoken: Some(secret), serveraddress, ..DockerCredentials::default() };
    }
    DockerCredentials {
        username: Some(username),
        password: Some(secret),
        serveraddress,
        ..DockerCredentials::default()
    }
}

/// What of a `config.json` is about logins.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Config {
    auths: BTreeMap<String, Stored>,
    /// The program for all registries that [`cred_helpers`](Self::cred_helpers) doesn't name.
    creds_store: Option<String>,
    cred_helpers: BTreeMap<String, String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Stored {
    /// `name:password` in base64.
    auth: String,
    identitytoken: String,
}

/// The login that is stored for an image's registry, as the program `docker` finds it; `None` where there is none, and where it can't
/// be had, which the log tells: the registry may let everybody in.
pub async fn stored(file: &Path, image: &str) -> Option<DockerCredentials> {
    let found = if is_relay(file) {
        login_relay::ask(file, image).await.map_err(|error| error.to_string())
    } else {
        from_settings(file, image).await
    };
    found.unwrap_or_else(|why| {
        tracing::warn!(image, file = %file.display(), why, "the image is pulled without a login");
        None
    })
}

fn is_relay(file: &Path) -> bool {
    file == Path::new(login_relay::SOCKET)
}

async fn from_settings(file: &Path, image: &str) -> Result<Option<DockerCredentials>, String> {
    let Some(config) = read(file)? else { return Ok(None) };
    config.login(image).await
}

/// The stored login for a container's image, unless a project of `drydock dev` withholds it.
pub(super) async fn of_machine(runtime: &DockerRuntime, spec: &ContainerSpec) -> Option<DockerCredentials> {
    let file = runtime.settings.logins.as_ref().filter(|_| !spec.task.assigned.withholds_registry_logins)?;
    let login = stored(file, &spec.image()).await?;
    let source = if is_relay(file) { "Docker's config.json".to_owned() } else { file.display().to_string() };
    announce(runtime, spec, source);
    Some(login)
}

/// Records that a pull uses the machine's credentials, so that `drydock dev` can say so.
pub(super) fn announce(runtime: &DockerRuntime, spec: &ContainerSpec, source: String) {
    let registry = registry::host(&spec.image()).unwrap_or(HUB_HOST).to_owned();
    tracing::info!(registry, source, "a pull uses this machine's credentials");
    runtime.witness.note(spec.task.task_id(), spec.name(), Fact::RegistryLogin(RegistryLogin { registry, source }));
}

/// Anew with each pull: `docker login` may have been there in between, and makes the file where there is none.
fn read(file: &Path) -> Result<Option<Config>, String> {
    let length = match std::fs::metadata(file) {
        Err(cause) if cause.kind() == ErrorKind::NotFound => return Ok(None),
        found => found.map_err(|cause| cause.to_string())?.len(),
    };
    if length > FILE_BYTES_MAX {
        return Err(format!("more than {FILE_BYTES_MAX} bytes"));
    }
    let bytes = std::fs::read(file).map_err(|cause| cause.to_string())?;
    serde_json::from_slice(&bytes).map(Some).map_err(|cause| cause.to_string())
}

impl Config {
    async fn login(&self, image: &str) -> Result<Option<DockerCredentials>, String> {
        let host = host(registry::host(image).unwrap_or(HUB_HOST));
        let asked = if host == HUB_HOST { HUB } else { host };
        let helper = self.cred_helpers.iter().find(|(name, _)| self::host(name) == host).map(|(_, helper)| helper);
        if let Some(helper) = helper.or(self.creds_store.as_ref()).filter(|helper| !helper.is_empty()) {
            let program = format!("docker-credential-{helper}");
            return match ask(drydock_programs::async_command(&program, Purpose::Docker), asked).await {
                Ok(login) => Ok(Some(login)),
                Err(Refusal::Missing) => Err(format!("{program} isn't installed")),
                Err(Refusal::Told(text)) if text.contains(UNKNOWN) => Ok(None),
                Err(Refusal::Told(text)) => Err(text),
            };
        }
        let Some((_, stored)) = self.auths.iter().find(|(name, _)| self::host(name) == host) else { return Ok(None) };
        if !stored.identitytoken.is_empty() {
            return Ok(Some(credentials(asked, TOKEN.to_owned(), stored.identitytoken.clone())));
        }
        let decoded = STANDARD.decode(&stored.auth).ok().and_then(|bytes| String::from_utf8(bytes).ok());
        match decoded.as_deref().and_then(|login| login.split_once(':')) {
            Some((name, password)) => Ok(Some(credentials(asked, name.to_owned(), password.to_owned()))),
            None if stored.auth.is_empty() => Ok(None),
            None => Err(format!("the login to {host} can't be read")),
        }
    }
}

/// The host of a registry by any of its names: older logins have `https://` and a path.
fn host(name: &str) -> &str {
    let name = name.split_once("://").map_or(name, |(_, rest)| rest);
    match name.split('/').next().unwrap_or(name) {
        "index.docker.io" => HUB_HOST,
        host => host,
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use serde_json::json;

    use super::{Command, HUB, Refusal, ask, stored};

    /// `name password address`, or `token address`.
    async fn login(config: &serde_json::Value, image: &str) -> String {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("config.json");
        std::fs::write(&file, config.to_string()).unwrap();
        let Some(login) = stored(&file, image).await else { return "none".to_owned() };
        let parts = [login.username, login.password, login.identitytoken, login.serveraddress];
        parts.into_iter().flatten().collect::<Vec<_>>().join(" ")
    }

    #[tokio::test]
    async fn a_stored_login_is_found_by_any_name_of_its_registry() {
        // ann:p:w, bob:x
        let config = json!({"HttpHeaders": {}, "auths": {
            HUB: {"auth": "YW5uOnA6dw=="},
            "r.example:5000": {"auth": "Ym9iOng="},
            "https://old.example/v1/": {"auth": "Ym9iOng="},
            "t.example": {"auth": "Ym9iOg==", "identitytoken": "tok"},
            "broken.example": {"auth": "%"},
            "empty.example": {}
        }});
        for (image, expected) in [
            ("nginx", "ann p:w https://index.docker.io/v1/"),
            ("docker.io/team/web:1", "ann p:w https://index.docker.io/v1/"),
            ("r.example:5000/web@sha256:ab", "bob x r.example:5000"),
            ("old.example/web", "bob x old.example"),
            ("t.example/web", "tok t.example"),
            ("r.example/web", "none"),
            ("broken.example/web", "none"),
            ("empty.example/web", "none"),
        ] {
            assert_eq!(login(&config, image).await, expected, "{image}");
        }
        assert_eq!(login(&json!({"credsStore": "no-such-program"}), "nginx").await, "none");
        assert!(stored(std::path::Path::new("/no/such/config.json"), "nginx").await.is_none());
    }

    #[tokio::test]
    async fn programs_give_logins() {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("docker-credential-x");
        let script = "read server\ncase $server in\n\
                      t.*) echo '{\"ServerURL\":\"t\",\"Username\":\"<token>\",\"Secret\":\"tok\"}';;\n\
                      leak*) echo '{\"secret\":\"tok\"}'; exit 1;;\n\
                      *) echo credentials not found in native keychain; exit 1;;\nesac\n";
        std::fs::write(&program, script).unwrap();
        let asked = async |registry| {
            let mut shell = Command::new("sh");
            shell.arg(&program);
            ask(shell, registry).await
        };
        let token = asked("t.example").await.unwrap();
        assert_eq!((token.identitytoken.as_deref(), token.username), (Some("tok"), None));
        let text = "no login to r.example: credentials not found in native keychain";
        assert_eq!(asked("r.example").await, Err(Refusal::Told(text.to_owned())));
        assert_eq!(asked("leak.example").await, Err(Refusal::Told("no login to leak.example:".to_owned())));
        let missing = ask(Command::new("/no/such/program"), "r").await;
        assert_eq!(missing, Err(Refusal::Missing));
    }
}
