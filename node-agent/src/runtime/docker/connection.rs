//! The way to the engine: Docker's, or Podman's under Docker's API. Here is what bollard leaves undone before a request and after
//! an answer, and where the two engines use other words for the same.

use bollard::errors::Error;
use bollard::models::{
    ContainerInspectResponse, ContainerStateStatusEnum, ContainerSummary, ContainerSummaryStateEnum, ImageInspect,
    SystemInfo,
};
use bollard::query_parameters::{InspectContainerOptions, InspectImageOptions, ListContainersOptions};
use bollard::{BollardRequest, Docker};
use hyper::Uri;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::complaints::Complaint;
use super::{PING_TIMEOUT, REQUEST_TIMEOUT};

/// The end of a container and its removal, as events: Docker's word, then Podman's. Podman says Docker's in its answers, and
/// chooses them by its own.
pub(crate) const ENDED: [&str; 2] = ["die", "died"];
pub(crate) const REMOVED: [&str; 2] = ["destroy", "remove"];
/// Podman's states of containers that bollard can't read, each with Docker's word for it.
const STATES: [(&str, &str); 3] = [("initialized", "created"), ("configured", "created"), ("unknown", "dead")];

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
    Ok(docker.with_request_modifier(split_changes))
}

/// Makes each change of an import a parameter of its own, because Podman doesn't split bollard's lines.
fn split_changes(mut request: BollardRequest) -> BollardRequest {
    let path = request.uri().path();
    let Some(query) = request.uri().query().filter(|_| path.ends_with("/images/create")) else { return request };
    let split =
        |pair: &str| if pair.starts_with("changes=") { pair.replace("%0A", "&changes=") } else { pair.to_owned() };
    let query = query.split('&').map(split).collect::<Vec<_>>().join("&");
    let mut parts = request.uri().clone().into_parts();
    parts.path_and_query = format!("{path}?{query}").parse().ok();
    if let Ok(uri) = Uri::from_parts(parts) {
        *request.uri_mut() = uri;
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
    read_image(docker.inspect_image(name, None::<InspectImageOptions>).await)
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
    let all: Vec<ContainerSummary> = read(docker.list_containers(Some(options)).await)?;
    Ok(all.into_iter().map(summarized).collect())
}

/// With Docker's state: a container of Podman's is `stopped` for a moment before it has `exited`.
fn summarized(mut seen: ContainerSummary) -> ContainerSummary {
    if seen.state == Some(ContainerSummaryStateEnum::STOPPED) {
        seen.state = Some(ContainerSummaryStateEnum::EXITED);
    }
    seen
}

/// With Docker's state, and with Docker's names of limits, by which a container can be made again: Podman tells the kernel's.
fn named(mut seen: ContainerInspectResponse) -> ContainerInspectResponse {
    if let Some(state) = &mut seen.state
        && state.status == Some(ContainerStateStatusEnum::STOPPED)
    {
        state.status = Some(ContainerStateStatusEnum::EXITED);
    }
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
    use serde::de::DeserializeOwned;

    use super::{named, read, split_changes, summarized};

    #[test]
    fn an_image_without_a_root_file_system_is_read() {
        let contents = r#"{"Id": "sha256:1", "RootFS": {}}"#.to_owned();
        let message = serde_json::from_str::<super::ImageInspect>(&contents).unwrap_err().to_string();
        assert!(message.contains("missing field `Type`"), "{message}");
        let image = super::read_image(Err(Error::JsonDataError { message, contents, column: 0 })).unwrap();
        assert_eq!(image.id.as_deref(), Some("sha256:1"));
    }

    #[test]
    fn an_imports_changes_are_parameters_of_their_own() {
        let sent = |uri: &str| split_changes(hyper::Request::post(uri).body(bollard::body_full("".into())).unwrap());
        let import = sent("unix://2f73/v1.41/images/create?fromImage=a%2Fb&changes=A%0AB");
        assert_eq!(import.uri(), "unix://2f73/v1.41/images/create?fromImage=a%2Fb&changes=A&changes=B");
        assert_eq!(sent("unix://2f73/v1.41/commit?changes=A%0AB").uri(), "unix://2f73/v1.41/commit?changes=A%0AB");
    }

    /// An answer as bollard hands it over that can't read it.
    fn answer<T: DeserializeOwned>(contents: &str) -> Result<T, Error> {
        let message = serde_json::from_str::<T>(contents).err().unwrap().to_string();
        read(Err(Error::JsonDataError { message, contents: contents.to_owned(), column: 0 }))
    }

    /// For a moment after its end a container of Podman's is `stopped`, before it has `exited`.
    #[test]
    fn podmans_words_are_read_as_dockers() {
        let stopped = r#"{"Id": "x", "State": {"Status": "stopped", "ExitCode": 4}}"#;
        let state = named(serde_json::from_str(stopped).unwrap()).state.unwrap();
        assert_eq!((state.status, state.exit_code), (Some(ContainerStateStatusEnum::EXITED), Some(4)));
        let seen: ContainerInspectResponse = answer(r#"{"State": {"Status": "configured"}}"#).unwrap();
        assert_eq!(seen.state.unwrap().status, Some(ContainerStateStatusEnum::CREATED));
        let limits = r#"{"HostConfig": {"Ulimits": [{"Name": "RLIMIT_NOFILE"}, {"Name": "nproc"}]}}"#;
        let limits = named(serde_json::from_str(limits).unwrap()).host_config.unwrap().ulimits.unwrap();
        assert_eq!(limits.into_iter().filter_map(|limit| limit.name).collect::<Vec<_>>(), ["nofile", "nproc"]);
        let listed: Vec<ContainerSummary> = answer(
            r#"[{"Id": "x", "State": "stopped"}, {"Id": "y", "State": "initialized", "Labels": {"State": "unknown"}}]"#,
        )
        .unwrap();
        let states: Vec<_> = listed.iter().cloned().filter_map(|one| summarized(one).state).collect();
        assert_eq!(states, [ContainerSummaryStateEnum::EXITED, ContainerSummaryStateEnum::CREATED]);
        assert_eq!(listed[1].labels.as_ref().unwrap()["State"], "unknown");
        let odd = answer::<ContainerInspectResponse>(r#"{"State": {"Status": "asleep"}}"#);
        assert!(matches!(odd, Err(Error::JsonDataError { .. })));
    }
}
