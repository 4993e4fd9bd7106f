//! AWS's clients send a write again whose answer they didn't get. It is carried out once, whoever leads by then.

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::attempt_iam;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::wait;
use tokio::runtime::Handle;

fn create_role(name: &str) -> String {
    let trust =
        r#"{"Statement":[{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"Service":"ecs.amazonaws.com"}}]}"#;
    format!("Action=CreateRole&Version=2010-05-08&RoleName={name}&AssumeRolePolicyDocument={trust}")
}

/// The id of the role that an attempt is answered with, or else its error's code.
async fn attempt(address: &str, invocation: &str, number: u32, name: &str) -> Result<String> {
    let answered = wait::until("somebody leads", SETTLE_MAX, async || {
        let answer = attempt_iam(address, invocation, number, &create_role(name))?;
        ensure!(answer.status < 500, "{}", answer.body);
        Ok(answer.body)
    });
    let body = answered.await?.0;
    let (_, rest) = body.split_once("<RoleId>").or_else(|| body.split_once("<Code>")).context(body.clone())?;
    Ok(rest.split('<').next().unwrap_or_default().to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_gets_the_answer_that_was_lost_with_the_leader() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let leader = cluster.leader().await?;
    let [first, second] = [1, 2].map(|next| cluster.controllers[(leader + next) % 3].aws_address.clone());
    let made = attempt(&first, "one", 1, "web").await?;
    ensure!(made.starts_with("AROA"), "{made}");
    cluster.controllers[leader].kill()?;
    for address in [&first, &second] {
        assert_eq!(attempt(address, "one", 2, "web").await?, made);
    }
    assert_eq!(attempt(&first, "another", 2, "web").await?, "EntityAlreadyExists");
    let other = attempt(&first, "one", 2, "worker").await?;
    ensure!(other.starts_with("AROA") && other != made, "another request with the same id: {other}");
    // Two attempts that are under way together both get the role, whichever of them creates it.
    for round in 0..20 {
        let name = format!("racer-{round}");
        let race = |address: &String| {
            let (address, name) = (address.clone(), name.clone());
            tokio::task::spawn_blocking(move || Handle::current().block_on(attempt(&address, &name, 2, &name)))
        };
        let (one, other) = (race(&first), race(&second));
        assert_eq!(one.await??, other.await??);
    }
    cluster.controllers[leader].start()?;
    cluster.ready().await?;
    cluster.finish().await
}
