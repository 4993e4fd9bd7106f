//! A controller of a closed cluster admits nobody on the strength of an old state: after a restart, while it is cut off, and after a
//! restore or an upgrade.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_client::login::Login;
use drydock_proto::control::WatchEventsRequest;
use drydock_proto::{Operation as _, ecs};
use drydock_tests::client::Api;
use drydock_tests::closed::Caller;
use drydock_tests::cluster::{Cluster, Options, READY_MAX};
use drydock_tests::process::{Process, Run};
use drydock_tests::{aws_port, releases, wait};
use drydock_tls::Role;
use serde_json::{Value, json};
use tonic::Code;

use crate::says;
use crate::trust::{enrolment, token};
use crate::trust_callers::Web;

const LIST_CLUSTERS: &str = "AmazonEC2ContainerServiceV20141113.ListClusters";
/// The documented 15 seconds, and some slack for a busy machine.
const STREAM_END_MAX: Duration = Duration::from_secs(25);

async fn closed(controllers: usize) -> Result<Cluster> {
    let mut cluster = Cluster::start(Options { controllers, instances: 0, ..Options::default() }).await?;
    cluster.close().await?;
    Ok(cluster)
}

/// The result of a read from the first controller's own replica.
async fn read_as(cluster: &Cluster, login: &Login) -> Result<Code> {
    let caller = Caller::new(&cluster.addresses()[0], login.clone())?;
    Ok(caller.call(ecs::ListClustersRequest::PATH, Vec::new()).await.map_or_else(|status| status.code(), |_| Code::Ok))
}

/// A user's key, with the passes for the registry and the dashboard.
struct Visitor {
    key: String,
    registry_login: String,
}

impl Visitor {
    fn log_in(cluster: &Cluster, credentials: &Path) -> Result<Self> {
        let web = Web::of(cluster, credentials)?;
        let response = web.json("ecr", "AmazonEC2ContainerRegistry_V20150921.GetAuthorizationToken", "{}")?;
        let response: Value = serde_json::from_str(response.lines().next().context("a body")?)?;
        let pass = response["authorizationData"][0]["authorizationToken"].as_str().context("a token")?;
        let visitor = Self { key: web.key.clone(), registry_login: format!("Authorization: Basic {pass}") };
        web.send("/_drydock/login", &["-c", "cookies", "-d", &visitor.form()])?;
        Ok(visitor)
    }

    fn form(&self) -> String {
        format!("id={}", self.key.replace(':', "&secret="))
    }

    /// The statuses of ECS, S3, the registry, the metrics, a page and the login form.
    fn statuses(&self, cluster: &Cluster) -> Result<Vec<u16>> {
        let web = Web { cluster, key: self.key.clone(), session_token: String::new() };
        let responses = std::thread::scope(|scope| {
            let requests = [
                scope.spawn(|| web.json("ecs", LIST_CLUSTERS, "{}")),
                scope.spawn(|| web.signed("s3", "/", &[])),
                scope.spawn(|| web.send("/v2/", &["-H", &self.registry_login])),
                scope.spawn(|| web.send("/metrics", &["-H", &format!("Authorization: Bearer {}", self.key)])),
                scope.spawn(|| web.send("/", &["-b", "cookies", "-H", "Accept: text/html"])),
                scope.spawn(|| web.send("/_drydock/login", &["-d", &self.form()])),
            ];
            requests.map(|request| request.join().ok().context("a request panicked")?)
        });
        responses.into_iter().map(|response| Ok(response?.lines().last().context("a status")?.parse()?)).collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs curl"]
async fn a_controller_that_missed_a_revocation_decides_nothing_until_it_has_caught_up() -> Result<()> {
    let mut cluster = closed(3).await?;
    let file = cluster.user("ann", "--role admin")?;
    let deleted = Login::read(&file)?;
    let visitor = Visitor::log_in(&cluster, &file)?;
    assert_eq!(visitor.statuses(&cluster)?, [200, 200, 200, 200, 200, 303]);
    let edge = enrolment(&cluster, Role::Edge, "edge");
    edge.join(Some(&token(&cluster, Role::Edge)?)).await?;
    let revoked = Login { tls: edge.credentials, ..Login::default() };

    cluster.controllers[0].stop().await?;
    cluster.leader().await?;
    cluster.run("user delete ann")?;
    cluster.run(&format!("trust revoke {}", revoked.tls.name().context("a name")?.id))?;
    let created = Login::read(&cluster.user("bob", "--role reader")?)?;
    cluster.controllers[1..].iter_mut().try_for_each(|member| member.kill())?;
    cluster.controllers[0].start()?;
    says(&cluster, &["status"], &["there is no leader", "cluster default"]).await?;
    let codes =
        tokio::try_join!(read_as(&cluster, &deleted), read_as(&cluster, &created), read_as(&cluster, &revoked))?;
    assert_eq!(<[Code; 3]>::from(codes), [Code::Unavailable; 3]);
    assert_eq!(visitor.statuses(&cluster)?, [503; 6]);

    cluster.start_all()?;
    for (login, expected) in
        [(&created, Code::Ok), (&deleted, Code::Unauthenticated), (&revoked, Code::Unauthenticated)]
    {
        let decision = wait::until("the controller decides", READY_MAX, async || {
            Some(read_as(&cluster, login).await?).filter(|code| *code != Code::Unavailable).context("unavailable")
        });
        assert_eq!(decision.await?.0, expected);
    }
    assert_eq!(visitor.statuses(&cluster)?, [400, 403, 401, 401, 401, 401]);
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs curl"]
async fn a_controller_that_is_cut_off_ends_streams_and_serves_only_its_own_machine() -> Result<()> {
    let mut cluster = closed(3).await?;
    let user = Login::read(&cluster.user("ann", "--role reader")?)?;
    let mut request = tonic::Request::new(WatchEventsRequest::default());
    request.metadata_mut().insert("authorization", user.authorization.clone().context("a key")?);
    let mut api = Api::with(&cluster.addresses()[0], &user.tls)?;
    let mut events = api.control.watch_events(request).await?.into_inner();
    cluster.controllers[1..].iter_mut().try_for_each(|member| member.kill())?;
    let ended = async { while let Ok(Some(_)) = events.message().await {} };
    tokio::time::timeout(STREAM_END_MAX, ended).await.context("the stream stays open")?;

    let peer = Login::read(&cluster.controllers[1].data_dir)?;
    assert_eq!(read_as(&cluster, &user).await?, Code::Unavailable);
    assert_eq!(read_as(&cluster, &peer).await?, Code::Unavailable);
    assert_eq!(Api::with(&cluster.addresses()[0], &peer.tls)?.status().await?.controllers.len(), 3);
    cluster.run(&format!("controller backup --stale {}", cluster.folder().join("backup").display()))?;

    cluster.controllers[0].stop().await?;
    cluster.run(&format!("controller recover --force --data-dir {}", cluster.controllers[0].data_dir.display()))?;
    a_command_awaits_the_first_start(&mut cluster).await?;
    assert_eq!(read_as(&cluster, &user).await?, Code::Ok);
    cluster.finish().await
}

/// Runs a command that knows only the data folder, and starts the controller afterwards.
async fn a_command_awaits_the_first_start(cluster: &mut Cluster) -> Result<()> {
    let mut command = cluster.client(&["token", "create", "--role", "controller"]);
    command.env_remove("DRYDOCK_ENDPOINT");
    let log = cluster.folder().join("token.log");
    let process = Process::start("token", command, &log)?;
    cluster.controllers[0].start()?;
    let status = process.ended(READY_MAX).await?;
    let output = std::fs::read_to_string(log)?;
    ensure!(status.success() && output.contains("dd1."), "{output}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_script_can_create_tokens_right_after_a_restore() -> Result<()> {
    let mut cluster = closed(1).await?;
    let backup = cluster.folder().join("backup");
    let folder = cluster.controllers[0].data_dir.clone();
    cluster.run(&format!("controller backup {}", backup.display()))?;
    cluster.controllers[0].stop().await?;
    std::fs::remove_dir_all(&folder)?;
    let mut restore = cluster.client(&["controller", "restore", "--data-dir"]);
    Run::of(restore.env_remove(drydock_client::login::VARIABLE).args([folder, backup]))?.ok()?;
    a_command_awaits_the_first_start(&mut cluster).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_controller_that_was_down_while_the_cluster_was_closed_admits_no_stranger() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    cluster.controllers[0].stop().await?;
    cluster.leader().await?;
    cluster.run("trust enable")?;
    cluster.run("trust require --force")?;
    cluster.controllers[0].start()?;
    let address = &cluster.controllers[0].aws_address;
    let first =
        wait::until("the port is open", READY_MAX, async || aws_port::call(address, "ListClusters", &json!({})));
    assert_ne!(first.await?.0.status, 200);
    assert_ne!(read_as(&cluster, &Login::default()).await?, Code::Ok);
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs releases"]
async fn users_and_members_can_be_changed_in_the_middle_of_an_upgrade() -> Result<()> {
    let release = releases::previous()?;
    let folder = tempfile::tempdir()?;
    let program = release.unpack(folder.path())?;
    let mut cluster = Cluster::start(Options { instances: 0, program, ..Options::default() }).await?;
    cluster.close().await?;
    for at in 0..3 {
        cluster.controllers[at].stop().await?;
        cluster.controllers[at].program = drydock_tests::binary();
        cluster.start_all()?;
        cluster.leader().await?;
        let user = Login::read(&cluster.user("ann", "--role reader")?)?;
        assert_eq!(read_as(&cluster, &user).await?, Code::Ok);
        cluster.run(&format!("user delete ann --endpoint {}", cluster.addresses()[0]))?;
        assert_eq!(read_as(&cluster, &user).await?, Code::Unauthenticated);
        enrolment(&cluster, Role::Edge, &format!("edge-{at}")).join(Some(&token(&cluster, Role::Edge)?)).await?;
    }
    assert!(cluster.controllers.iter().all(|member| !member.said().contains("the upgrade ends")));
    cluster.finish().await
}
