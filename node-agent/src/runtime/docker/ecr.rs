//! The login to ECR's private registries, by AWS's own program for Docker, `docker-credential-ecr-login`: asked with the
//! credentials of the task's execution role, as ECS's agent asks with them. Changes nothing.

use bollard::auth::DockerCredentials;
use drydock_engine::{ContainerSpec, FailureKind, RuntimeError};
use drydock_model::registry::is_ecr;
use drydock_programs::Purpose;
use serde_json::Value;

use super::DockerRuntime;
use super::login::{Refusal, announce, ask};
use crate::endpoint::{credentials, marks};

fn refused(message: impl Into<String>) -> RuntimeError {
    RuntimeError { kind: FailureKind::Named("CannotPullECRContainerError"), message: message.into() }
}

/// The login to a registry; `None` where it is no private one of ECR's, the program isn't installed, or it would
/// need the machine's own credentials and these are withheld.
///
/// # Errors
/// ECR lets nobody in with these credentials, or the execution role has none.
pub(super) async fn login(
    runtime: &DockerRuntime,
    spec: &ContainerSpec,
    registry: &str,
) -> Result<Option<DockerCredentials>, RuntimeError> {
    if !is_ecr(registry) {
        return Ok(None);
    }
    let mut command = drydock_programs::async_command(&runtime.settings.ecr_login, Purpose::Docker);
    // Where nothing is configured it looks for credentials where AWS's tools do, as on an instance with a role.
    let role = marks::execution_role(&spec.task).filter(|_| runtime.credentials.file.is_some());
    if role.is_none() && spec.task.assigned.withholds_registry_logins {
        return Ok(None);
    }
    if let Some(role) = role {
        let keys = credentials::of_role(&runtime.credentials, spec.task.task_arn(), role, runtime.clock.now())
            .map_err(refused)?;
        let key = |name: &str| keys.get(name).and_then(Value::as_str).unwrap_or_default().to_owned();
        command.env("AWS_ACCESS_KEY_ID", key("AccessKeyId")).env("AWS_SECRET_ACCESS_KEY", key("SecretAccessKey"));
        command.env_remove("AWS_SESSION_TOKEN").env_remove("AWS_PROFILE");
        command.envs(Some(("AWS_SESSION_TOKEN", key("Token"))).filter(|(_, token)| !token.is_empty()));
        // What it keeps for another role isn't this one's.
        command.env("AWS_ECR_DISABLE_CACHE", "true");
    }
    let answer = ask(command, registry).await;
    // A refusal, too, means that the program has tried the machine's credentials.
    if role.is_none() && answer != Err(Refusal::Missing) {
        let profile = std::env::var("AWS_PROFILE").map(|name| format!(" with AWS_PROFILE={name}")).unwrap_or_default();
        announce(runtime, spec, format!("{}{profile}", runtime.settings.ecr_login));
    }
    match answer {
        Ok(login) => Ok(Some(login)),
        Err(Refusal::Missing) => Ok(None),
        Err(Refusal::Told(text)) => Err(refused(text)),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;
    use std::os::unix::fs::PermissionsExt as _;
    use std::sync::Arc;

    use drydock_engine::TaskSpec;
    use drydock_proto::agent::AssignedTask;
    use serde_json::json;

    use super::{DockerRuntime, FailureKind};
    use crate::config::{CredentialsConfig, DockerConfig, PullBehavior};
    use crate::runtime::ContainerRuntime as _;

    /// Something like Docker that has whatever is asked for, and tells the heads of the requests.
    fn docker() -> (String, std::sync::mpsc::Receiver<String>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let host = format!("tcp://{}", listener.local_addr().unwrap());
        let (to, heads) = std::sync::mpsc::channel();
        std::thread::spawn(move || {
            while let Ok((mut stream, _)) = listener.accept() {
                let (mut head, mut byte) = (Vec::new(), [0]);
                while !head.ends_with(b"\r\n\r\n") && stream.read(&mut byte).unwrap_or_default() > 0 {
                    head.extend(byte);
                }
                let body = r#"{"ApiVersion":"1.41","Id":"x"}"#;
                let head_back =
                    "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nConnection: close\r\nContent-Length:";
                let _ = write!(stream, "{head_back} {}\r\n\r\n{body}", body.len());
                if to.send(String::from_utf8_lossy(&head).into_owned()).is_err() {
                    return;
                }
            }
        });
        (host, heads)
    }

    // rule: 2.5/execution-credentials
    #[tokio::test]
    async fn images_of_ecr_are_pulled_as_the_execution_role() {
        let folder = tempfile::tempdir().unwrap();
        let (program, keys) = (folder.path().join("login"), folder.path().join("keys"));
        let script = "#!/bin/sh\nread server\n[ $AWS_ACCESS_KEY_ID = AKIAEXEC ] || { echo denied; exit 1; }\n\
                      echo \"{\\\"ServerURL\\\":\\\"$server\\\",\\\"Username\\\":\\\"AWS\\\",\\\"Secret\\\":\\\"$1 $server\\\"}\"\n";
        std::fs::write(&program, script).unwrap();
        std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).unwrap();
        std::fs::write(&keys, "[default]\naws_access_key_id=AKIAEXEC\naws_secret_access_key=s\n[no]\naws_access_key_id=no\naws_secret_access_key=s\n").unwrap();
        let (host, heads) = docker();
        let settings = DockerConfig {
            host: Some(host),
            image_pull_behavior: PullBehavior::Always,
            ecr_login: program.display().to_string(),
            ..DockerConfig::default()
        };
        let credentials = CredentialsConfig {
            file: Some(keys),
            profiles: [("other".to_owned(), "no".to_owned())].into(),
            ..CredentialsConfig::default()
        };
        let runtime = DockerRuntime::connect(settings, "me").await.unwrap().with_credentials(credentials);
        let pull = async |image: &str, role: &str| {
            let definition =
                json!({"executionRoleArn": role, "containerDefinitions": [{"name": "app", "image": image}]});
            let definition = Arc::new(serde_json::from_value(definition).unwrap());
            let spec = Arc::new(TaskSpec::new(AssignedTask::default(), definition)).container(0);
            let pulled = runtime.pull(&spec).await;
            let login = heads.try_iter().find(|head| head.contains("/images/create")).unwrap_or_default();
            let mut headers = login.lines().filter_map(|line| line.split_once(": "));
            let login = headers.find(|(name, _)| name.eq_ignore_ascii_case("x-registry-auth"));
            pulled.map(|_| login.map(|(_, value)| value.to_owned()))
        };
        let ecr = "000000000000.dkr.ecr.eu-west-1.amazonaws.com/web:1";
        // {"username":"AWS","password":"get 000000000000.dkr.ecr.eu-west-1.amazonaws.com", in base64.
        let expected =
            "eyJ1c2VybmFtZSI6IkFXUyIsInBhc3N3b3JkIjoiZ2V0IDAwMDAwMDAwMDAwMC5ka3IuZWNyLmV1LXdlc3QtMS5hbWF6b25hd3MuY29t";
        let login = pull(ecr, "exec").await.unwrap().unwrap();
        assert!(login.starts_with(expected), "{login}");
        assert_eq!(pull("registry.example/web:1", "exec").await.unwrap(), None, "that isn't ECR's");
        let denied = pull(ecr, "other").await.unwrap_err();
        assert_eq!(denied.kind, FailureKind::Named("CannotPullECRContainerError"));
        assert!(denied.message.ends_with("amazonaws.com: denied"), "{denied}");
    }
}
