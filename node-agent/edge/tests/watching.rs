//! What an edge finds out and tells: health of targets that are no tasks, figures, access logs.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Result;
use drydock_proto::elasticloadbalancingv2::ProtocolEnum::Http;
use drydock_proto::elasticloadbalancingv2::TargetHealthStateEnum as State;

use crate::world::client::{Client, get};
use crate::world::server::{Reply, Target, ok};
use crate::world::tables::forwards;
use crate::world::{WAIT_MAX, World, address};

const PORT: u16 = 8_080;

#[tokio::test]
async fn targets_that_are_no_tasks_are_checked_here() -> Result<()> {
    let ill = Arc::new(AtomicBool::new(false));
    let says = Arc::clone(&ill);
    let sick = Target::start(move |request, _| match request.contains("ELB-HealthChecker/2.0") {
        true if says.load(Ordering::Relaxed) => Reply::Close(b"HTTP/1.1 500 Oh\r\ncontent-length: 0\r\n\r\n".to_vec()),
        _ => ok("sick"),
    })
    .await?;
    let well = Target::named("well").await?;
    let mut table = forwards(address(), PORT, Http, &[sick.at, well.at]);
    let group = table.target_groups[0].target_group.as_mut().expect("there's one");
    (group.health_check_interval_seconds, group.health_check_path) = (Some(1), Some("/health".to_owned()));
    for target in &mut table.target_groups[0].targets {
        (target.is_task, target.state) = (false, State::Initial.into());
    }
    let world = World::with(table).await?;
    let state = |port: u16, state: State| {
        move |checked: &drydock_proto::edge::Checked| {
            let found = checked.targets.iter().find(|target| target.port == u32::from(port));
            found.and_then(|target| target.health.as_ref()).is_some_and(|health| health.state() == state)
        }
    };
    world.checked(state(sick.at.port(), State::Healthy)).await?;
    world.checked(state(well.at.port(), State::Healthy)).await?;
    assert!(sick.requests()[0].starts_with("GET /health HTTP/1.1\r\n"), "{:?}", sick.requests());
    ill.store(true, Ordering::Relaxed);
    let checked = world.checked(state(sick.at.port(), State::Unhealthy)).await?;
    let why = checked.targets.iter().find_map(|target| target.health.as_ref()?.description.clone());
    assert_eq!(why.as_deref(), Some("Health checks failed with these codes: [500]"));
    // It counts here at once, whatever the table says.
    for _ in 0..4 {
        assert_eq!(get(world.place().await?, "/").await?.body, "well");
    }
    Ok(())
}

#[tokio::test]
async fn requests_that_only_unhealthy_targets_can_take_are_answered_and_counted() -> Result<()> {
    let target = Target::named("ill").await?;
    let mut table = forwards(address(), PORT, Http, &[target.at]);
    crate::world::tables::turn(&mut table, 0, State::Unhealthy);
    let mut world = World::without_edge(table).await?;
    let metrics = std::net::SocketAddr::from((address(), 9_100));
    world.config.metrics = Some(metrics);
    world.start();
    assert_eq!(get(world.place().await?, "/").await?.body, "ill");
    let mut asks = Client::new(metrics).await?;
    asks.send("GET /metrics HTTP/1.1\r\nhost: localhost\r\n\r\n").await?;
    let page = asks.answer().await?.body;
    let line = page.lines().find(|line| line.starts_with("drydock_elb_unhealthy_routing_request_count_total"));
    assert!(line.is_some_and(|line| line.ends_with(" 1")), "{page}");
    Ok(())
}

#[tokio::test]
async fn figures_have_the_names_of_cloudwatch() -> Result<()> {
    let target = Target::named("hello").await?;
    let mut world = World::without_edge(forwards(address(), PORT, Http, &[target.at])).await?;
    let metrics = std::net::SocketAddr::from((address(), 9_100));
    world.config.metrics = Some(metrics);
    world.start();
    world.serves_newest().await?;
    let mut client = Client::new(world.place().await?).await?;
    for _ in 0..3 {
        client.get("/", &[]).await?;
    }
    client.send("TRACE / HTTP/1.1\r\nhost: a\r\n\r\n").await?;
    assert_eq!(client.answer().await?.status, 405);
    let mut asks = Client::new(metrics).await?;
    asks.send("GET /metrics HTTP/1.1\r\nhost: localhost\r\n\r\n").await?;
    let page = asks.answer().await?.body;
    for line in [
        "drydock_elb_request_count_total{load_balancer=\"app/web/1\"} 3",
        "drydock_elb_httpcode_elb_4xx_count_total{load_balancer=\"app/web/1\"} 1",
        "drydock_elb_httpcode_target_2xx_count_total{load_balancer=\"app/web/1\",target_group=\"targetgroup/web/3\"} 3",
        "drydock_elb_healthy_host_count{load_balancer=\"app/web/1\",target_group=\"targetgroup/web/3\"} 1",
        "drydock_elb_active_connection_count{load_balancer=\"app/web/1\"} 1",
        "# EOF",
    ] {
        assert!(page.lines().any(|found| found == line), "{line} isn't in\n{page}");
    }
    let told: Vec<String> =
        page.lines().filter_map(|line| line.strip_prefix("# HELP drydock_elb_")).map(str::to_owned).collect();
    assert_eq!(told, documented());
    assert_eq!(asks.get("/metrics", &["sec-fetch-site: cross-site"]).await?.status, 403);
    Ok(())
}

#[tokio::test]
async fn each_request_has_a_line_in_the_log() -> Result<()> {
    let target = Target::named("hello").await?;
    let mut world = World::without_edge(forwards(address(), PORT, Http, &[target.at])).await?;
    let folder = world.folder().join("logs");
    world.config.access_logs = Some(folder.clone());
    world.start();
    world.serves_newest().await?;
    let mut client = Client::new(world.place().await?).await?;
    client.get("/a?b", &["user-agent: my \"own\" one"]).await?;
    let begun = std::time::Instant::now();
    let line = loop {
        let file = std::fs::read_dir(&folder)?.next().transpose()?;
        let text = file.map(|file| std::fs::read_to_string(file.path())).transpose()?.unwrap_or_default();
        if text.ends_with('\n') {
            break text;
        }
        assert!(begun.elapsed() < WAIT_MAX, "there's no line");
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    };
    let fields = split(&line);
    assert_eq!(fields.len(), 34, "{line}");
    assert_eq!((&*fields[0], &*fields[2], &*fields[4]), ("http", "app/web/1", &*target.at.to_string()));
    assert_eq!((&*fields[8], &*fields[9]), ("200", "200"));
    assert_eq!(fields[12], "GET http://example.com:8080/a?b HTTP/1.1");
    assert_eq!((&*fields[13], &*fields[20], &*fields[22]), (r"my \x22own\x22 one", "0", "forward"));
    assert!(fields[17].starts_with("Root=1-"), "{line}");
    Ok(())
}

/// docs/edge.md has every figure, with what it is.
fn documented() -> Vec<String> {
    let page = include_str!("../../../docs/edge.md");
    let rows = page.lines().skip_while(|line| *line != "| metric | in CloudWatch |").skip(2);
    rows.map(|row| row.trim_matches(['|', ' ']).replace('`', "").replace(" | ", " ")).collect()
}

/// Fields between spaces, where those in quotes may have some.
fn split(line: &str) -> Vec<String> {
    let mut found = vec![String::new()];
    let mut quoted = false;
    for letter in line.trim_end().chars() {
        match letter {
            '"' => quoted = !quoted,
            ' ' if !quoted => found.push(String::new()),
            other => found.last_mut().expect("there's one").push(other),
        }
    }
    found
}
