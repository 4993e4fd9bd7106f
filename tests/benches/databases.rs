//! The time from CreateDBInstance to the first query, beside `docker run` of the same image.
//!
//! `DRYDOCK_TEST_ENGINES=IMAGE cargo bench -p drydock-tests --bench databases`
#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::call_query;
use drydock_tests::cluster::{Cluster, Options, READY_MAX};
use drydock_tests::process::Run;
use drydock_tests::{engines, wait};

const ROUNDS: usize = 9;
const PASSWORD: &str = "benchmark";

async fn first_query(address: &str) -> Result<()> {
    let url = format!("postgres://app:{PASSWORD}@{address}/postgres?sslmode=disable");
    let socket = format!("{address}:5432").parse()?;
    let answered = wait::timed("the database answers", READY_MAX, async || {
        // Starting psql for each attempt would take a processor from the engine.
        std::net::TcpStream::connect_timeout(&socket, Duration::from_millis(20))?;
        Run::of(Command::new("psql").args([&url, "-c", "SELECT 1"]))?.ok()
    });
    answered.await.map(drop)
}

async fn by_drydock(cluster: &Cluster, name: &str) -> Result<Duration> {
    let call = |form: String| -> Result<()> {
        let form = format!("Version=2014-10-31&DBInstanceIdentifier={name}&Action={form}");
        let response = call_query(&cluster.controllers[0].aws_address, "rds", &form)?;
        ensure!(response.status == 200, "{}", response.body);
        Ok(())
    };
    let begun = Instant::now();
    call(format!(
        "CreateDBInstance&Engine=postgres&DBInstanceClass=db.t4g.micro&MasterUsername=app&MasterUserPassword={PASSWORD}"
    ))?;
    let address = async || Ok(engines::listed(cluster, name)?["address"].as_str().context("no address")?.to_owned());
    first_query(&wait::until("the task is placed", READY_MAX, address).await?.0).await?;
    let time = begun.elapsed();
    call("DeleteDBInstance&SkipFinalSnapshot=true".to_owned())?;
    wait::until("the database is deleted", READY_MAX, async || engines::listed(cluster, name).err().context("not yet"))
        .await?;
    Ok(time)
}

async fn by_docker(image: &str) -> Result<Duration> {
    let docker = |words: String| Run::of(Command::new("docker").args(words.split_whitespace()))?.ok();
    let variables = format!("-e PGDATA=/data/postgres -e POSTGRES_USER=app -e POSTGRES_PASSWORD={PASSWORD}");
    let begun = Instant::now();
    let id = docker(format!("run --detach --volume /data {variables} {image} docker-entrypoint.sh postgres"))?;
    let address = docker(format!("inspect --format {{{{.NetworkSettings.Networks.bridge.IPAddress}}}} {id}"))?;
    let time = first_query(address.trim()).await.map(|()| begun.elapsed());
    docker(format!("rm --force --volumes {id}"))?;
    time
}

#[tokio::main]
async fn main() -> Result<()> {
    let image = engines::image()?;
    let cluster = engines::cluster(&image, Options { alone: true, ..Options::default() }).await?;
    let mut times = [Vec::new(), Vec::new()];
    for round in 0..ROUNDS {
        times[0].push(by_drydock(&cluster, &format!("round{round}")).await?);
        times[1].push(by_docker(&image).await?);
    }
    let [ours, theirs] = times.map(|mut times| times.select_nth_unstable(ROUNDS / 2).1.as_secs_f64());
    println!(
        "To the first query: {ours:.2} s by CreateDBInstance, {theirs:.2} s by docker run; ratio {:.2}",
        ours / theirs
    );
    cluster.finish().await
}
