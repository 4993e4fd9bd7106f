//! What the dashboard costs: how large and how quick each first page is, and what an open one takes of a controller while tasks
//! change all the time. Containers are simulated.
//!
//! `cargo bench -p drydock-tests --bench dashboard -- [--tasks N] [--services N] [--seconds N]`, 9,000, 300 and 20 by default. Each
//! service uses a queue. Tasks are divided among the services, and are stopped at a steady rate, so that others take their place. A page is open on one follower and none
//! on the other: both apply the same log, so the page costs what the first one takes more.
#![allow(
    clippy::print_stdout,
    clippy::cast_precision_loss,
    reason = "a benchmark prints, and its figures are for people"
)]

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use drydock_proto::control::WatchEventsRequest;
use drydock_proto::control::watch_events_response::Item;
use drydock_proto::ecs::{DesiredStatus, StopTaskRequest};
use drydock_tests::aws_port::{done, get};
use drydock_tests::chromium::{self, Browser};
use drydock_tests::client::Api;
use drydock_tests::cluster::{CLUSTER, Cluster, Options};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::http::Connection;
use drydock_tests::load::percentile;
use drydock_tests::wait;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// Tasks on an instance.
const TASKS_AN_INSTANCE: u32 = 50;
/// Between two StopTasks. Each makes some five changes: of that task, and of the next.
const STOP_EVERY: Duration = Duration::from_millis(45);
/// Changes before the first page is opened: services that have just launched all their tasks replace none for a minute.
const WARM_UP_CHANGES: u64 = 9_000;
/// All tasks must run within this.
const PATIENCE: Duration = Duration::from_secs(900);
/// Times that each page is fetched, and loaded in Chromium.
const ROUNDS: usize = 9;
/// What every page loads.
const ASSETS: [&str; 3] = ["/_drydock/dashboard.css", "/_drydock/dashboard.js", "/_drydock/icon.svg"];
/// Milliseconds from the start of a navigation until the page is on the screen.
const PAINTED: &str =
    "new Promise((done) => new PerformanceObserver((seen) => seen.getEntriesByName('first-contentful-paint')
    .forEach((paint) => done(Math.round(paint.startTime)))).observe({ type: 'paint', buffered: true }))";

fn arguments() -> Result<(u32, u32, Duration)> {
    let (mut tasks, mut services, mut seconds) = (9_000_u32, 300, 20);
    let mut given = std::env::args().skip(1);
    while let Some(flag) = given.next() {
        let mut value = || given.next().with_context(|| format!("{flag} needs a value"));
        match flag.as_str() {
            "--tasks" => tasks = value()?.parse()?,
            "--services" => services = value()?.parse()?,
            "--seconds" => seconds = value()?.parse()?,
            // What `cargo bench` puts in.
            "--bench" => {}
            other => bail!("unknown argument {other}"),
        }
    }
    ensure!(tasks > 0 && tasks.is_multiple_of(services), "--tasks must be a multiple of --services");
    Ok((tasks, services, Duration::from_secs(seconds)))
}

fn request(address: &str, path: &str, kind: &str) -> Vec<u8> {
    format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nAccept: {kind}\r\n\r\n").into_bytes()
}

/// Stops tasks for ever, of each service in turn.
async fn stop_tasks(ecs: Ecs, services: u32) -> Result<()> {
    let mut ticks = tokio::time::interval(STOP_EVERY);
    loop {
        let mut all = Vec::new();
        for service in 0..services {
            all.push(ecs.task_arns(Some(&format!("service-{service}")), DesiredStatus::Running).await?);
        }
        ticks.reset();
        let turns = (0..all.iter().map(Vec::len).min().unwrap_or_default())
            .flat_map(|at| all.iter().map(move |tasks| &tasks[at]));
        for task in turns {
            ticks.tick().await;
            let (mut api, request) =
                (ecs.apis[0].clone(), StopTaskRequest { task: Some(task.clone()), ..Default::default() });
            // What fails shows in the number of changes.
            tokio::spawn(async move { api.ecs.stop_task(request).await.is_ok() });
        }
    }
}

async fn count_changes(mut api: Api, changes: &AtomicU64) -> Result<()> {
    let mut events = api.control.watch_events(WatchEventsRequest::default()).await?.into_inner();
    while let Some(told) = events.message().await? {
        let is_of_task = matches!(told.item, Some(Item::Event(event)) if event.detail_type == "ECS Task State Change");
        changes.fetch_add(is_of_task.into(), Ordering::Relaxed);
    }
    Ok(())
}

/// Bytes and updates that an open page gets in so long, its first rendering included.
async fn keep_open(address: &str, path: &str, time: Duration) -> Result<(usize, usize)> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(&request(address, path, "text/event-stream")).await?;
    let (mut all, until) = (Vec::new(), tokio::time::Instant::now() + time);
    while let Ok(read) = tokio::time::timeout_at(until, stream.read_buf(&mut all)).await {
        ensure!(read? > 0, "the stream ended");
    }
    Ok((all.len(), String::from_utf8_lossy(&all).matches("data: [").count()))
}

async fn first_pages(cluster: &Cluster, address: &str, pages: &[(&str, String)]) -> Result<()> {
    let assets = ASSETS.iter().map(|path| Ok(get(address, path)?.body.len())).sum::<Result<usize>>()?;
    let mut browser = if chromium::is_installed() { Some(Browser::start(cluster.folder()).await?) } else { None };
    let mut connection = Connection::dial(address).await?;
    println!("first page  with its files, uncompressed  answered (median)  on the screen (median)");
    for (name, path) in pages {
        let (mut answered, mut painted, mut bytes) = (Vec::new(), Vec::new(), 0);
        for _ in 0..ROUNDS {
            let begun = Instant::now();
            let answer = connection.call(&request(address, path, "text/html")).await?;
            answered.push(begun.elapsed());
            ensure!(answer.status == 200, "{path}: {}", answer.status);
            bytes = answer.body.len() + assets;
        }
        if let Some(browser) = &mut browser {
            for _ in 0..ROUNDS {
                browser.open(&format!("http://{address}{path}")).await?;
                painted.push(browser.value(PAINTED).await?.as_u64().context("a time")?);
            }
            browser.open("about:blank").await?;
        }
        answered.sort_unstable();
        painted.sort_unstable();
        let painted =
            if painted.is_empty() { "no Chromium".to_owned() } else { format!("{} ms", percentile(&painted, 50)) };
        let answered = percentile(&answered, 50).as_secs_f64() * 1e3;
        println!("{name:10}  {:25.1} KB  {answered:14.1} ms  {painted:>22}", bytes as f64 / 1e3);
    }
    match browser {
        Some(browser) => browser.close().await,
        None => Ok(()),
    }
}

/// Keeps each page open on the first of the followers.
async fn open_pages(
    cluster: &mut Cluster,
    followers: [usize; 2],
    pages: &[(&str, String)],
    time: Duration,
    changes: &AtomicU64,
) -> Result<()> {
    let address = &cluster.controllers[followers[0]].aws_address.clone();
    wait::holds("tasks are replaced", PATIENCE, async || {
        ensure!(changes.load(Ordering::Relaxed) >= WARM_UP_CHANGES, "too few so far");
        Ok(())
    })
    .await?;
    println!("open page   changes/s  of a core    KB/s  updates/s");
    for (name, path) in pages {
        let mut spent =
            || followers.iter().map(|at| cluster.controllers[*at].process()?.cpu_time()).collect::<Result<Vec<_>>>();
        let (before, changed) = (spent()?, changes.load(Ordering::Relaxed));
        let (bytes, updates) = keep_open(address, path, time).await?;
        let spent: Vec<f64> =
            spent()?.iter().zip(before).map(|(now, before)| now.saturating_sub(before).as_secs_f64()).collect();
        let rate = |all: f64| all / time.as_secs_f64();
        let changed = rate((changes.load(Ordering::Relaxed) - changed) as f64);
        let (share, sent) = (rate(spent[0] - spent[1]) * 100.0, rate(bytes as f64) / 1e3);
        println!("{name:10}  {changed:9.0}  {share:7.1} %  {sent:6.1}  {:9.1}", rate(updates as f64));
    }
    Ok(())
}

#[tokio::main]
async fn main() -> Result<()> {
    let (tasks, services, time) = arguments()?;
    let instances = tasks / TASKS_AN_INSTANCE;
    let processors = std::thread::available_parallelism()?;
    println!(
        "{tasks} simulated tasks of {services} services on {instances} instances, three controllers; {processors} processors"
    );
    let mut cluster =
        Cluster::start(Options { instances: 1, fleet: Some(instances), alone: true, ..Options::default() }).await?;
    let leader = cluster.leader().await?;
    let followers = [(leader + 1) % 3, (leader + 2) % 3];
    let address = cluster.controllers[followers[0]].aws_address.clone();
    let api = Api::new(&cluster.controllers[leader].api_address)?;
    let ecs = Ecs { apis: vec![api.clone()] };
    let mut container = json!({ "name": "app", "image": "app:1", "cpu": 64, "memory": 64, "dockerLabels": { "drydock.sim/log-every-ms": "1000" } });
    for (name, queue) in (0..services).map(|number| (format!("service-{number}"), format!("queue-{}", number / 3))) {
        drydock_tests::queues::Queue::create(&address, &queue, &json!({})).await?;
        container["environment"] = json!([{ "name": "QUEUE_NAME", "value": queue }]);
        ecs.register(&json!({ "family": name, "containerDefinitions": [container] })).await?;
        ecs.create_service(&name, &name, (tasks / services).cast_signed()).await?;
    }
    let all_run = async || {
        let found = done(&address, "DescribeClusters", &json!({ "clusters": [CLUSTER] }))?;
        ensure!(found["clusters"][0]["runningTasksCount"] == tasks, "{found}");
        Ok(())
    };
    wait::holds("all simulated tasks are RUNNING", PATIENCE, all_run).await?;
    let task = ecs.task_arns(Some("service-0"), DesiredStatus::Running).await?.pop().context("a task")?;
    let pages = [
        ("Overview", "/".to_owned()),
        ("Queues", "/_drydock/queues".to_owned()),
        ("Service", "/_drydock/service?service=service-0".to_owned()),
        ("Task", format!("/_drydock/task?task={task}")),
        ("Logs", "/_drydock/logs?service=service-0".to_owned()),
        ("Search", "/_drydock/search?text=line".to_owned()),
        ("Events", "/_drydock/events".to_owned()),
        ("Fleet", "/_drydock/fleet".to_owned()),
    ];
    first_pages(&cluster, &address, &pages).await?;

    let changes = AtomicU64::new(0);
    tokio::select! {
        measured = open_pages(&mut cluster, followers, &pages, time, &changes) => measured?,
        ended = count_changes(api, &changes) => bail!("changes aren't counted: {ended:?}"),
        ended = stop_tasks(ecs, services) => bail!("tasks aren't stopped: {ended:?}"),
    }
    cluster.finish().await
}
