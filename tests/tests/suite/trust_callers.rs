//! Every rpc, operation and route of a closed cluster, called by every kind of caller, against the table `tests/access.txt`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result};
use drydock_client::login::Login;
use drydock_kit::proto::recorded::ReadResourceRequest;
use drydock_proto::control::{ExecRequest, ExecTarget, exec_request};
use drydock_services::ALL;
use drydock_tests::closed::Caller;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::Run;
use drydock_tests::workspace;
use drydock_tls::Role;
use prost::Message as _;
use serde_json::Value;
use tonic::Code;

use crate::trust::{enrolment, token};

const ROLES: [&str; 4] = ["reader", "deployer", "operator", "admin"];
const HEAD: &str = "# Who is admitted in a closed cluster. The agent here has no tasks. UPDATE_EXPECT=1 rewrites this file: review each change.\n";

/// The callers that each request has admitted, by the request's service and name.
type Table = BTreeMap<(String, String), Vec<&'static str>>;

/// A request's service, name, path and message.
type Request = (String, String, String, Vec<u8>);

/// Drydock's own rpcs get a message that can't be decoded, so they have no effect.
fn requests() -> Result<Vec<Request>> {
    let mut all = Vec::new();
    for set in ALL.descriptors().collect::<BTreeSet<_>>() {
        for file in prost_types::FileDescriptorSet::decode(set)?
            .file
            .iter()
            .filter(|file| file.package() != "drydock.recorded.v1")
        {
            let package = file.package().split('.').nth(1).unwrap_or_default();
            for (service, method) in file
                .service
                .iter()
                .flat_map(|service| service.method.iter().map(move |method| (service.name(), method.name())))
            {
                let (label, message) = match (package, method) {
                    ("control", "Exec") => (
                        service,
                        ExecRequest { item: Some(exec_request::Item::Target(ExecTarget::default())) }.encode_to_vec(),
                    ),
                    ("agent" | "control" | "edge" | "raft" | "resolver", _) => (service, vec![0xff]),
                    _ => (package, Vec::new()),
                };
                all.push((
                    label.to_owned(),
                    method.to_owned(),
                    format!("/{}.{service}/{method}", file.package()),
                    message,
                ));
            }
        }
    }
    for (table, operation) in
        ALL.tables().flat_map(|table| table.operations.iter().map(|operation| (table.name, operation.name)))
    {
        // A write is authorized before it is refused as the wrong kind of rpc.
        let message = ReadResourceRequest { service: table.into(), operation: operation.into(), request: "{}".into() }
            .encode_to_vec();
        all.push((table.into(), operation.into(), "/drydock.recorded.v1.Recorded/ReadResource".into(), message));
    }
    for (service, method) in
        [("grpc.health.v1.Health", "Check"), ("grpc.reflection.v1.ServerReflection", "ServerReflectionInfo")]
    {
        all.push((service.into(), method.into(), format!("/{service}/{method}"), vec![0xff]));
    }
    Ok(all)
}

async fn call_rpcs(cluster: &Cluster, who: &'static str, login: Login, table: &mut Table) -> Result<()> {
    let controller = cluster.apis()?[0].status().await?.controllers.remove(0);
    let (api, peer) =
        (Caller::new(&controller.api_address, login.clone())?, Caller::new(&controller.peer_address, login)?);
    for (service, name, path, message) in requests()? {
        let port = if path.starts_with("/drydock.raft") { &peer } else { &api };
        let status = port.call(&path, message).await.err();
        assert!(
            status.as_ref().is_none_or(|status| std::error::Error::source(status).is_none()),
            "{who} {path}: {status:?}"
        );
        let is_refused = status.is_some_and(|status| {
            status.code() == Code::Unauthenticated || status.message().contains("not authorized")
        });
        table.entry((service, name)).or_default().extend((!is_refused).then_some(who));
    }
    Ok(())
}

/// A client of the AWS port by HTTPS.
pub(crate) struct Web<'a> {
    pub(crate) cluster: &'a Cluster,
    /// `ID:SECRET`.
    pub(crate) key: String,
    pub(crate) session_token: String,
}

impl<'a> Web<'a> {
    pub(crate) fn of(cluster: &'a Cluster, credentials: &Path) -> Result<Self> {
        std::fs::write(cluster.folder().join("root.pem"), cluster.run("trust root")?)?;
        let key = Login::read(credentials)?.authorization.context("a key")?.to_str()?.replace("Bearer ", "");
        Ok(Self { cluster, key, session_token: String::new() })
    }

    fn origin(&self) -> String {
        format!("https://{}", self.cluster.controllers[0].aws_address)
    }

    /// The body, followed by a line with the status.
    pub(crate) fn send(&self, path: &str, options: &[&str]) -> Result<String> {
        let mut curl = Command::new("curl");
        curl.args(["-sS", "--noproxy", "*", "--cacert", "root.pem", "-w", "\n%{http_code}"])
            .current_dir(self.cluster.folder());
        Run::of(curl.args(options).arg(self.origin() + path))?.ok()
    }

    pub(crate) fn signed(&self, service: &str, path: &str, options: &[&str]) -> Result<String> {
        let (scope, token) =
            (format!("aws:amz:us-east-1:{service}"), format!("x-amz-security-token: {}", self.session_token));
        let mut all = vec!["--aws-sigv4", &scope, "--user", &self.key];
        all.extend(["-H", &token].into_iter().filter(|_| !self.session_token.is_empty()));
        // Older versions of curl sign the body's digest, but don't send it. These requests have no body.
        let digest = "x-amz-content-sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
        all.extend(["-H", digest].into_iter().filter(|_| service == "s3"));
        self.send(path, &[&all, options].concat())
    }

    pub(crate) fn json(&self, service: &str, target: &str, body: &str) -> Result<String> {
        let kind = format!("Content-Type: application/x-amz-json-1.{}", u8::from(!matches!(service, "sqs" | "states")));
        self.signed(service, "/", &["-H", &kind, "-H", &format!("X-Amz-Target: {target}"), "-d", body])
    }

    fn ecr(&self, operation: &str, body: &str) -> Result<String> {
        self.json("ecr", &format!("AmazonEC2ContainerRegistry_V20150921.{operation}"), body)
    }
}

fn call_routes(web: &Web<'_>, who: &'static str, table: &mut Table) -> Result<()> {
    let login: Value =
        serde_json::from_str(web.ecr("GetAuthorizationToken", "{}")?.lines().next().unwrap_or_default())?;
    let docker = format!(
        "Authorization: Basic {}",
        login["authorizationData"][0]["authorizationToken"].as_str().unwrap_or_default()
    );
    let (form, origin) = (format!("id={}", web.key.replace(':', "&secret=")), format!("Origin: {}", web.origin()));
    let ecs = |operation| web.json("ecs", &format!("AmazonEC2ContainerServiceV20141113.{operation}"), "{}");
    let responses = [
        ("health", web.send("/_drydock/health", &[])),
        ("metrics", web.send("/metrics", &["-H", &format!("Authorization: Bearer {}", web.key)])),
        ("login", web.send("/_drydock/login", &["-c", who, "-d", &form])),
        ("page", web.send("/", &["-b", who, "-H", "Accept: text/html"])),
        (
            "button",
            web.send(
                "/_drydock/service?cluster=default&service=web",
                &["-b", who, "-H", &origin, "-d", "do=scale&count=0"],
            ),
        ),
        ("ListClusters", ecs("ListClusters")),
        ("UpdateService", ecs("UpdateService")),
        ("CreateCluster", ecs("CreateCluster")),
        ("ListObjects", web.signed("s3", "/files", &[])),
        ("GetObject", web.signed("s3", "/files/key", &[])),
        ("PutObject", web.signed("s3", "/files/key", &["-XPUT"])),
        ("pull", web.send("/v2/app/manifests/latest", &["-H", &docker])),
        ("push", web.send("/v2/app/blobs/uploads/", &["-XPOST", "-H", &docker])),
        ("delete-image", web.send("/v2/app/manifests/latest", &["-XDELETE", "-H", &docker])),
        ("reset", web.signed("ecs", "/_drydock/reset", &["-d", ""])),
    ];
    for (route, response) in responses {
        let response = response?;
        let is_refused = ["\n401", "\n403", "AccessDeniedException\",", "InvalidSignatureException\","]
            .iter()
            .any(|sign| response.contains(sign));
        table
            .entry(("AWS-port".into(), route.into()))
            .or_default()
            .extend((!is_refused || response.ends_with("\n200")).then_some(who));
    }
    Ok(())
}

fn render(table: Table) -> String {
    let mut groups: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for ((service, name), callers) in table {
        let lines = groups.entry(callers.join(" ")).or_default();
        match lines.last_mut().filter(|line| line.starts_with(&format!("{service}:")) && line.len() + name.len() < 140)
        {
            Some(line) => *line += &format!(" {name}"),
            None => lines.push(format!("{service}: {name}")),
        }
    }
    groups.iter().fold(HEAD.to_owned(), |text, (callers, lines)| format!("{text}\n[{callers}]\n{}\n", lines.join("\n")))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs curl"]
async fn every_request_admits_exactly_the_callers_in_the_table() -> Result<()> {
    let mut cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    cluster.close().await?;
    let users: Vec<_> =
        ROLES.iter().map(|role| cluster.user(role, &format!("--role {role}"))).collect::<Result<_>>()?;
    let (mut table, admin) = (Table::new(), Web::of(&cluster, &users[3])?);
    admin.ecr("CreateRepository", r#"{"repositoryName": "app"}"#)?;
    let ecs = drydock_tests::ecs_client::Ecs { apis: cluster.apis()? };
    ecs.create_service("web", &ecs.register(&crate::web("web", "nginx")).await?, 0).await?;
    call_routes(&Web { key: format!("{}x", admin.key), ..Web::of(&cluster, &users[3])? }, "wrong-key", &mut table)?;
    // The admin comes last and resets the cluster, which must leave it closed.
    for (role, file) in ROLES.into_iter().zip(&users) {
        call_routes(&Web::of(&cluster, file)?, role, &mut table)?;
    }
    let wrong = Login { authorization: Some(format!("Bearer {}x", admin.key).parse()?), ..Login::read(&users[3])? };
    let mut callers = vec![("stranger", Login::default()), ("wrong-key", wrong)];
    for role in [Role::Edge, Role::Agent] {
        let member = enrolment(&cluster, role, "member");
        member.join(Some(&token(&cluster, role)?)).await?;
        callers.push((role.as_str(), Login { tls: member.credentials, ..Login::default() }));
    }
    for (who, path) in ROLES.into_iter().zip(&users).chain([("controller", &cluster.controllers[0].data_dir)]) {
        callers.push((who, Login::read(path)?));
    }
    for (who, login) in callers {
        call_rpcs(&cluster, who, login, &mut table).await?;
    }
    let (found, file) = (render(table), workspace::root().join("tests/access.txt"));
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(&file, &found)?;
    }
    let listed = std::fs::read_to_string(file)?;
    assert!(
        found == listed,
        "tests/access.txt differs: {:?}",
        found.lines().zip(listed.lines()).find(|(found, listed)| found != listed)
    );
    cluster.finish().await
}
