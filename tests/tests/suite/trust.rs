//! Joining, renewal and revocation in a closed cluster, and the closing of an earlier release's cluster.

use std::os::unix::fs::PermissionsExt as _;

use anyhow::{Context as _, Result, ensure};
use drydock_client::login;
use drydock_client::login::Login;
use drydock_proto::{Operation as _, agent, ecs, ssm};
use drydock_tests::balancer::{self, Balancer, Load};
use drydock_tests::closed::Caller;
use drydock_tests::cluster::{Cluster, Options, READY_MAX};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::process::{Process, Run};
use drydock_tests::{releases, wait};
use drydock_tls::{Credentials, Enrolment, Role, Token};
use prost::Message as _;
use serde_json::{Value, json};
use tokio::io::AsyncReadExt as _;
use tonic::Code;

use crate::{identities, says, web};

pub(crate) fn token(cluster: &Cluster, role: Role) -> Result<Token> {
    Token::parse(&cluster.run(&format!("token create --role {}", role.as_str()))?).context("a token")
}

/// A member that keeps its credentials in memory.
pub(crate) fn enrolment(cluster: &Cluster, role: Role, name: &str) -> Enrolment {
    let instance_token = if role == Role::Agent { name.to_owned() } else { String::new() };
    Enrolment {
        credentials: Credentials::default(),
        role,
        name: name.to_owned(),
        instance_token,
        controllers: cluster.addresses(),
    }
}

async fn closed(controllers: usize, instances: usize) -> Result<Cluster> {
    let mut cluster = Cluster::start(Options { controllers, instances, ..Options::default() }).await?;
    cluster.close().await?;
    Ok(cluster)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_false_server_never_hears_the_secret() -> Result<()> {
    let cluster = closed(1, 0).await?;
    let (token, edge) = (token(&cluster, Role::Edge)?, enrolment(&cluster, Role::Edge, "edge"));
    edge.join(Some(&token)).await?;
    let (controller, foreign) = (
        Login::read(&cluster.controllers[0].data_dir)?.tls,
        Token { root_digest: drydock_tls::digest(b""), ..token.clone() },
    );
    // The last case shows that the server would have heard the secret.
    for (server, token, hears) in
        [(&controller, &foreign, false), (&edge.credentials, &token, false), (&controller, &token, true)]
    {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
        let (address, newcomer) = (listener.local_addr()?.to_string(), enrolment(&cluster, Role::Edge, "new"));
        let recording = async {
            let (mut stream, mut heard) = (server.accept(listener.accept().await?.0).await?, Vec::new());
            while !String::from_utf8_lossy(&heard).contains(&token.secret) {
                ensure!(stream.read_buf(&mut heard).await? > 0, "closed");
            }
            Ok(())
        };
        let (asked, heard) = tokio::join!(newcomer.ask(&address, Some(token)), recording);
        assert_eq!((asked.is_err(), heard.is_ok()), (true, hears), "{heard:?}");
    }
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_token_admits_one_member_while_the_leader_is_killed() -> Result<()> {
    let mut cluster = closed(3, 0).await?;
    for round in 0..3 {
        let (token, leader, mut rivals) =
            (token(&cluster, Role::Agent)?, cluster.leader().await?, tokio::task::JoinSet::new());
        for number in 0..6 {
            let (mut rival, token) =
                (enrolment(&cluster, Role::Agent, &format!("rival-{round}-{number}")), token.clone());
            rival.controllers.rotate_left(number % 3);
            rivals.spawn(async move { rival.join(Some(&token)).await.is_ok() });
        }
        let mut results = Vec::new();
        for _ in 0..round {
            results.extend(rivals.join_next().await.transpose()?);
        }
        cluster.controllers[leader].kill()?;
        results.extend(tokio::time::timeout(READY_MAX, rivals.join_all()).await?);
        assert_eq!(results.iter().filter(|joined| **joined).count(), 1, "{results:?}");
        cluster.controllers[leader].start()?;
    }
    cluster.leader().await?;
    assert_eq!(cluster.run("trust status")?.matches("rival-").count(), 3);
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn expiring_certificates_disturb_no_deployment_and_lock_nobody_out() -> Result<()> {
    let mut cluster = closed(3, 0).await?;
    let definition = Ecs { apis: cluster.apis()? }.register(&web("site", "nginx")).await?;
    cluster.credentials = Some(cluster.user("ann", "--role admin")?);
    cluster.run("trust configure --certificate-lifetime 15s")?;
    let text = token(&cluster, Role::Agent)?.reveal();
    let agent = cluster.add_agent()?;
    std::fs::create_dir(&agent.data_dir)?;
    std::fs::write(agent.data_dir.join("join.token"), text)?;
    agent.start()?;
    cluster.run(&format!("service create site --task-definition {definition} --desired-count 3 --wait"))?;
    let term = |cluster: &Cluster| {
        anyhow::Ok(serde_json::from_str::<Value>(&cluster.run("status -o json")?)?["controlPlane"]["term"].take())
    };
    let count = |text| cluster.agents[0].said().matches(text).count();
    let (first_term, sessions, deadline) =
        (term(&cluster)?, count("session open"), std::time::Instant::now() + 3 * READY_MAX);
    while count("received a new certificate") < 4 {
        cluster.run("service update site --force-new-deployment --wait")?;
        ensure!(std::time::Instant::now() < deadline, "{}", cluster.agents[0].said());
    }
    // A busy machine can cause an election, which ends the session too.
    assert!(count("session open") == sessions || term(&cluster)? != first_term, "{}", cluster.agents[0].said());

    cluster.agents.iter_mut().chain(&mut cluster.controllers).try_for_each(|member| member.kill())?;
    for member in cluster.agents.iter().chain(&cluster.controllers) {
        let (own, listener) = (Login::read(&member.data_dir)?.tls, tokio::net::TcpListener::bind("127.0.0.1:0").await?);
        wait::holds("the certificate has expired", READY_MAX, async || {
            let (dialled, _) = tokio::join!(own.dial(listener.local_addr()?, Role::Controller), async {
                own.accept(listener.accept().await?.0).await
            });
            ensure!(dialled.is_err_and(|error| error.to_string().contains("expired")));
            Ok(())
        })
        .await?;
    }
    cluster.start_all()?;
    says(&cluster, &["service", "update", "site", "--force-new-deployment", "--wait"], &["3 running"]).await?;
    assert!(cluster.agents[0].said().contains("session open"));
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn an_agent_gets_only_what_its_tasks_need_until_it_is_deregistered() -> Result<()> {
    let mut cluster = closed(1, 2).await?;
    let (ecs, mut definition) = (Ecs { apis: cluster.apis()? }, web("site", "nginx:1"));
    ["own", "other"].iter().try_for_each(|name| {
        cluster.run(&format!("parameter put /app/{name} --file {}", cluster.agents[0].config.display())).map(drop)
    })?;
    definition["executionRoleArn"] = json!("arn:aws:iam::000000000000:role/execution");
    definition["containerDefinitions"][0]["secrets"] = json!([{ "name": "KEY", "valueFrom": "/app/own" }]);
    let task = ecs.run(&ecs.register(&definition).await?, 1).await?.remove(0);
    ecs.reaches(task.task_arn(), "RUNNING").await?;
    let identity = |at: usize| {
        anyhow::Ok(serde_json::from_slice::<Value>(&std::fs::read(cluster.agents[at].data_dir.join("identity.json"))?)?)
    };
    let host = usize::from(identity(1)?["container_instance_arn"] == task.container_instance_arn());
    let caller = |at: usize| Caller::new(&cluster.addresses()[0], Login::read(&cluster.agents[at].data_dir)?);
    let (own, other) = (caller(host)?, caller(1 - host)?);
    let parameter = |name: &str| {
        (
            ssm::GetParameterRequest::PATH,
            ssm::GetParameterRequest { name: Some(name.into()), with_decryption: None }.encode_to_vec(),
        )
    };
    let image = |name: &str| {
        (
            "/drydock.agent.v1.Store/FindImage",
            agent::FindImageRequest { image: name.into(), ..Default::default() }.encode_to_vec(),
        )
    };
    let protection =
        ecs::GetTaskProtectionRequest { cluster: Some("default".into()), tasks: vec![task.task_arn().into()] };
    let cases = [
        (parameter("/app/own:1"), true),
        (parameter("/app/other"), false),
        (image("nginx@sha256:0"), true),
        (image("redis"), false),
        ((ecs::GetTaskProtectionRequest::PATH, protection.encode_to_vec()), true),
        (("/drydock.agent.v1.Store/FindObject", Vec::new()), false),
        (("/drydock.agent.v1.Store/ReadBlob", Vec::new()), false),
    ];
    for ((path, message), is_needed) in cases {
        for (agent, is_allowed) in [(&own, is_needed), (&other, false)] {
            let result = agent.call(path, message.clone()).await;
            assert_eq!(
                result.as_ref().is_err_and(|status| status.code() == Code::PermissionDenied),
                !is_allowed,
                "{path}: {result:?}"
            );
        }
    }
    let hello = agent::Hello {
        instance_token: identity(host)?["instance_token"].as_str().context("a token")?.into(),
        cluster: "default".into(),
        ..Default::default()
    };
    let hello = agent::AgentMessage { message: Some(agent::agent_message::Message::Hello(hello)) }.encode_to_vec();
    assert!(
        String::from_utf8_lossy(&other.call("/drydock.agent.v1.AgentControl/Session", hello).await?)
            .contains("another container instance")
    );

    cluster.run(&format!("container-instance deregister --force {}", task.container_instance_arn()))?;
    let (path, message) = parameter("/app/own");
    assert!(own.call(path, message).await.is_err());
    assert_eq!(cluster.agents[host].take_process()?.ended(READY_MAX).await?.code(), Some(5));
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn the_audit_trail_survives_a_lost_leader_and_removals_take_effect() -> Result<()> {
    let mut cluster = closed(3, 0).await?;
    let definition = Ecs { apis: cluster.apis()? }.register(&web("site", "nginx")).await?;
    let (ann, leader) = (cluster.user("ann", "--role deployer --only-cluster default")?, cluster.leader().await?);
    let follower = cluster.addresses()[(leader + 1) % 3].clone();
    let as_ann = |cluster: &Cluster, line: &str| {
        let mut command = cluster.client(&line.split(' ').chain(["--endpoint", &follower]).collect::<Vec<_>>());
        command.env(login::VARIABLE, &ann);
        command
    };
    cluster.run(&format!("cluster create other --endpoint {follower}"))?;
    let create = format!("service create site --task-definition {definition} --desired-count 0 --cluster");
    Run::of(&mut as_ann(&cluster, &format!("{create} default")))?.ok()?;
    assert!(
        Run::of(&mut as_ann(&cluster, &format!("{create} other")))?.stderr.contains("only these clusters: default")
    );
    cluster.controllers[leader].kill()?;
    let trail: Value = serde_json::from_str(&cluster.run("audit --user ann --service site --since 1h -o json")?)?;
    let summary = |event: &Value| json!([event["eventName"], event["sourceIPAddress"], event["errorCode"]]);
    let mut found: Vec<Value> = trail["Records"].as_array().context("records")?.iter().map(summary).collect();
    // The command repeats an idempotent request if the response is slow.
    found.dedup();
    assert_eq!(
        json!(found),
        json!([["CreateService", "127.0.0.1", null], ["CreateService", "127.0.0.1", "AccessDeniedException"]])
    );

    cluster.credentials = Some(cluster.controllers[(leader + 1) % 3].data_dir.clone());
    cluster.leader().await?;
    let watching = Process::start("events", as_ann(&cluster, "events --follow"), &cluster.folder().join("events.log"))?;
    cluster.run("service update site --desired-count 1")?;
    wait::holds("the stream is open", READY_MAX, async || {
        cluster.run("service update site --force-new-deployment")?;
        watching.output().contains("site").then_some(()).context("no event")
    })
    .await?;
    cluster.run("user delete ann")?;
    assert!(!watching.ended(READY_MAX).await?.success());

    let stray = enrolment(&cluster, Role::Controller, "stray");
    stray.join(Some(&token(&cluster, Role::Controller)?)).await?;
    let id = stray.credentials.name().context("a name")?.id;
    let stray = Caller::new(&follower, Login { tls: stray.credentials, ..Login::default() })?;
    assert!(cluster.run("trust status")?.contains(&id));
    cluster.run(&format!("trust revoke {id} --endpoint {follower}"))?;
    let refused = stray.call("/drydock.control.v1.Access/ListUsers", Vec::new()).await;
    assert!(refused.is_err_and(|status| status.code() == Code::Unauthenticated));

    cluster.run(&format!("controller remove {}", cluster.controllers[leader].name))?;
    cluster.credentials = Some(cluster.controllers[leader].data_dir.clone());
    says(&cluster, &["user", "list"], &["was removed"]).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs releases"]
async fn a_cluster_of_an_earlier_release_is_closed_without_downtime() -> Result<()> {
    let release = releases::previous()?;
    let folder = tempfile::tempdir()?;
    let mut cluster =
        Cluster::start(Options { instances: 1, program: release.unpack(folder.path())?, ..Options::default() }).await?;
    for at in 0..3 {
        cluster.controllers[at].stop().await?;
        cluster.controllers[at].program = drydock_tests::binary();
        cluster.start_all()?;
        cluster.leader().await?;
    }
    wait::holds("the upgrade ends", READY_MAX, async || cluster.run("controller finish-upgrade").map(drop)).await?;
    cluster.run("trust enable")?;
    cluster.agents[0].stop().await?;
    cluster.agents[0].program = drydock_tests::binary();
    cluster.start_all()?;
    cluster.ready().await?;

    let (ecs, mut definition) = (Ecs { apis: cluster.apis()? }, web("site", "nginx"));
    let (balancer, edge) = (
        Balancer::make_for(&ecs.apis, 1, drydock_proto::elasticloadbalancingv2::TargetTypeEnum::Instance).await?,
        balancer::start_edge(&cluster)?,
    );
    definition["containerDefinitions"][0]["portMappings"] = json!([{ "containerPort": 80 }]);
    ecs.register(&definition).await?;
    let request = json!({ "serviceName": "site", "taskDefinition": "site", "desiredCount": 2, "loadBalancers": [balancer.of_service("web", 80, false)] });
    drydock_tests::aws_port::done(&cluster.controllers[0].aws_address, "CreateService", &request)?;
    ecs.stable("site").await?;
    balancer::answers(&balancer.address).await?;
    let (tasks, load) = (identities(&ecs.tasks_of("site").await?), Load::begin(&balancer.address, 2));
    cluster.close().await?;
    wait::holds("strangers are refused", READY_MAX, async || {
        ecs.apis[0].status().await.err().map(drop).context("admitted")
    })
    .await?;
    cluster.run("service update site --desired-count 3 --wait")?;
    load.goes_on(100).await?;
    load.end().await?;
    assert!(tasks.is_subset(&identities(&Ecs { apis: cluster.apis()? }.tasks_of("site").await?)));
    for member in cluster.agents.iter().chain(&cluster.controllers) {
        assert_eq!(member.data_dir.metadata()?.permissions().mode() & 0o777, 0o700, "{}", member.name);
    }
    edge.terminate(READY_MAX).await?;
    cluster.finish().await
}
