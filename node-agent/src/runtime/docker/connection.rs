//! The way to the engine: Docker's, or Podman's under Docker's API. Here is what bollard leaves undone before a request and after
//! an answer, and where the two engines use other words for the same.

use bollard::errors::Error;
use bollard::models::{ContainerInspectResponse, ContainerSummary, ImageInspect, SystemInfo};
use bollard::query_parameters::{InspectContainerOptions, ListContainersOptions};
use bollard::{BollardRequest, ClientVersion, Docker};
use hyper::Uri;
use hyper::header::HeaderValue;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::complaints::Complaint;
use super::{PING_TIMEOUT, REQUEST_TIMEOUT};

/// A login to a registry, as base64 of JSON.
const LOGIN: &str = "x-registry-auth";
/// The end of a container and its removal, as events: Docker's word, then Podman's. Podman says Docker's in its answers, and
/// chooses them by its own.
pub(crate) const ENDED: [&str; 2] = ["die", "died"];
pub(crate) const REMOVED: [&str; 2] = ["destroy", "remove"];
/// States of containers that Podman alone has, each with Docker's word for it.
const STATES: [(&str, &str); 4] =
    [("stopped", "exited"), ("initialized", "created"), ("configured", "created"), ("unknown", "dead")];

/// Where the engine listens: by a setting, else where the `docker` command would look.
pub(crate) fn host(setting: Option<&str>) -> std::io::Result<String> {
    match setting.filter(|host| !host.is_empty()) {
        Some(host) => Ok(host.to_owned()),
        None => super::context::selection().map(|selection| selection.host).map_err(std::io::Error::other),
    }
}

/// Whether the engine is reached by a Unix socket.
pub(crate) fn is_local(setting: Option<&str>) -> bool {
    host(setting).is_ok_and(|host| host.starts_with("unix:"))
}

/// Connects to the engine at `setting`, else to the one that the `docker` command would use. Speaks the newest version of the
/// API that both know, whatever the engine's is.
///
/// # Errors
/// No engine answers there within two seconds.
pub async fn connect(setting: Option<&str>) -> Result<Docker, Error> {
    let docker = Docker::connect_with_host(&host(setting)?)?.with_timeout(PING_TIMEOUT);
    docker.ping().await?;
    // Podman starts programs of its own to ask for their versions.
    let docker = docker.with_timeout(REQUEST_TIMEOUT).negotiate_version().await?;
    let version = docker.client_version();
    Ok(docker.with_request_modifier(move |request| prepare(request, &version)))
}

/// Names the version, which bollard drops from the path, and writes a login in the alphabet that the engine reads: it passes
/// over one that it can't read. An import's changes become parameters of their own, because Podman doesn't split bollard's lines.
fn prepare(mut request: BollardRequest, version: &ClientVersion) -> BollardRequest {
    let mut parts = request.uri().clone().into_parts();
    let versioned = parts.path_and_query.as_ref().map(|path| match path.query() {
        Some(query) if path.path().ends_with("/images/create") => {
            let split = |pair: &str| {
                if pair.starts_with("changes=") { pair.replace("%0A", "&changes=") } else { pair.to_owned() }
            };
            format!("/v{version}{}?{}", path.path(), query.split('&').map(split).collect::<Vec<_>>().join("&"))
        }
        _ => format!("/v{version}{path}"),
    });
    parts.path_and_query = versioned.and_then(|path| path.parse().ok());
    if let Ok(uri) = Uri::from_parts(parts) {
        *request.uri_mut() = uri;
    }
    if let Some(login) = request.headers_mut().get_mut(LOGIN) {
        let url_safe = login.as_bytes().iter().map(|byte| match byte {
            b'+' => b'-',
            b'/' => b'_',
            other => *other,
        });
        if let Ok(mut written) = HeaderValue::from_bytes(&url_safe.collect::<Vec<u8>>()) {
            written.set_sensitive(true);
            *login = written;
        }
    }
    request
}

/// Whether the engine is Podman's, by a log driver that no other has. It names itself in its version only, which takes it seconds.
pub(crate) fn is_podman(engine: &SystemInfo) -> bool {
    let drivers = engine.plugins.as_ref().and_then(|plugins| plugins.log.as_ref());
    drivers.into_iter().flatten().any(|driver| driver == "k8s-file")
}

/// Whether a container can't be made since another one has its name.
pub(crate) fn is_name_taken(error: &Error) -> bool {
    match error {
        Error::DockerResponseServerError { status_code: 409, .. } => true,
        Error::DockerResponseServerError { status_code: 500, message } => Complaint::NameTaken.is_in(message),
        _ => false,
    }
}

/// What the engine says of a container.
///
/// # Errors
/// The engine's.
pub(crate) async fn inspect(
    docker: &Docker,
    id: &str,
    options: Option<InspectContainerOptions>,
) -> Result<ContainerInspectResponse, Error> {
    read(docker.inspect_container(id, options).await).map(named)
}

/// What the engine says of an image.
///
/// # Errors
/// The engine's.
pub(crate) async fn inspect_image(docker: &Docker, name: &str) -> Result<ImageInspect, Error> {
    read_image(docker.inspect_image(name).await)
}

/// containerd's store can report an image whose `RootFS` has no type, which bollard refuses. The agent doesn't need that field.
fn read_image(answer: Result<ImageInspect, Error>) -> Result<ImageInspect, Error> {
    let Err(Error::JsonDataError { contents, .. }) = &answer else { return answer };
    let Ok(Value::Object(mut fields)) = serde_json::from_str(contents) else { return answer };
    fields.remove("RootFS");
    serde_json::from_value(fields.into()).or(answer)
}

/// The containers that the engine lists.
///
/// # Errors
/// The engine's.
pub(crate) async fn list(docker: &Docker, options: ListContainersOptions) -> Result<Vec<ContainerSummary>, Error> {
    read(docker.list_containers(Some(options)).await)
}

/// With Docker's names of limits, by which a container can be made again: Podman tells the kernel's.
fn named(mut seen: ContainerInspectResponse) -> ContainerInspectResponse {
    let limits = seen.host_config.as_mut().and_then(|host| host.ulimits.as_mut());
    for name in limits.into_iter().flatten().filter_map(|limit| limit.name.as_mut()) {
        *name = name.trim_start_matches("RLIMIT_").to_ascii_lowercase();
    }
    seen
}

/// An answer that bollard couldn't read is read again, with Docker's words for the states.
fn read<T: DeserializeOwned>(answer: Result<T, Error>) -> Result<T, Error> {
    let Err(Error::JsonDataError { contents, .. }) = &answer else { return answer };
    let Ok(mut said) = serde_json::from_str::<Value>(contents) else { return answer };
    match said.as_array_mut() {
        Some(all) => all.iter_mut().for_each(|one| translate(one.get_mut("State"))),
        None => translate(said.pointer_mut("/State/Status")),
    }
    serde_json::from_value(said).or(answer)
}

fn translate(state: Option<&mut Value>) {
    let Some(state) = state else { return };
    if let Some((_, ours)) = STATES.iter().find(|(theirs, _)| *state == *theirs) {
        *state = Value::from(*ours);
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use bollard::errors::Error;
    use bollard::models::{
        ContainerInspectResponse, ContainerStateStatusEnum, ContainerSummary, ContainerSummaryStateEnum,
    };
    use bollard::{BollardRequest, ClientVersion};
    use serde::de::DeserializeOwned;

    use super::{named, prepare, read};

    #[test]
    fn an_image_without_a_root_file_system_is_read() {
        let contents = r#"{"Id": "sha256:1", "RootFS": {}}"#.to_owned();
        let message = serde_json::from_str::<super::ImageInspect>(&contents).unwrap_err().to_string();
        assert!(message.contains("missing field `Type`"), "{message}");
        let image = super::read_image(Err(Error::JsonDataError { message, contents, column: 0 })).unwrap();
        assert_eq!(image.id.as_deref(), Some("sha256:1"));
    }

    #[test]
    fn requests_name_the_version_and_logins_are_url_safe() {
        let version = ClientVersion { major_version: 1, minor_version: 41 };
        let request = |login: &str| {
            let built = hyper::Request::post("unix://2f73/images/create?fromImage=a%2Fb&changes=A%0AB")
                .header("X-Registry-Auth", login);
            let request: BollardRequest = built.body(bollard::body_full("".into())).unwrap();
            prepare(request, &version)
        };
        let prepared = request("a+b/c==");
        assert_eq!(prepared.uri(), "unix://2f73/v1.41/images/create?fromImage=a%2Fb&changes=A&changes=B");
        assert_eq!(prepared.headers()["x-registry-auth"], "a-b_c==");
    }

    /// An answer as bollard hands it over that can't read it.
    fn answer<T: DeserializeOwned>(contents: &str) -> Result<T, Error> {
        let message = serde_json::from_str::<T>(contents).err().unwrap().to_string();
        read(Err(Error::JsonDataError { message, contents: contents.to_owned(), column: 0 }))
    }

    /// For a moment after its end a container of Podman's is `stopped`, before it has `exited`.
    #[test]
    fn podmans_words_are_read_as_dockers() {
        let seen: ContainerInspectResponse =
            answer(r#"{"Id": "x", "State": {"Status": "stopped", "ExitCode": 4}}"#).unwrap();
        let state = seen.state.unwrap();
        assert_eq!((state.status, state.exit_code), (Some(ContainerStateStatusEnum::EXITED), Some(4)));
        let limits = r#"{"HostConfig": {"Ulimits": [{"Name": "RLIMIT_NOFILE"}, {"Name": "nproc"}]}}"#;
        let limits = named(serde_json::from_str(limits).unwrap()).host_config.unwrap().ulimits.unwrap();
        assert_eq!(limits.into_iter().filter_map(|limit| limit.name).collect::<Vec<_>>(), ["nofile", "nproc"]);
        let listed: Vec<ContainerSummary> = answer(
            r#"[{"Id": "x", "State": "stopped"}, {"Id": "y", "State": "running", "Labels": {"State": "stopped"}}]"#,
        )
        .unwrap();
        let states: Vec<_> = listed.iter().filter_map(|one| one.state).collect();
        assert_eq!(states, [ContainerSummaryStateEnum::EXITED, ContainerSummaryStateEnum::RUNNING]);
        assert_eq!(listed[1].labels.as_ref().unwrap()["State"], "stopped");
        let odd = answer::<ContainerInspectResponse>(r#"{"State": {"Status": "asleep"}}"#);
        assert!(matches!(odd, Err(Error::JsonDataError { .. })));
    }
}
