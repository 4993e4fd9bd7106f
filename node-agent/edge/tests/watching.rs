//! What an edge finds out and tells: health of targets that are no tasks, figures, access logs.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Result;
use drydock_proto::edge::Table;
use drydock_proto::elasticloadbalancingv2::ProtocolEnum::Http;
use drydock_proto::elasticloadbalancingv2::TargetHealthStateEnum as State;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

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

/// An edge that writes access logs.
pub(crate) async fn with_log(table: Table) -> Result<World> {
    let mut world = World::without_edge(table).await?;
    world.config.access_logs = Some(world.folder().join("logs"));
    world.start();
    world.serves_newest().await?;
    Ok(world)
}

/// The fields of the line with this number, once the log has it.
pub(crate) async fn logged(world: &World, number: usize) -> Result<Vec<String>> {
    let begun = std::time::Instant::now();
    loop {
        let file = std::fs::read_dir(world.folder().join("logs"))?.next().transpose()?;
        let text = file.map(|file| std::fs::read_to_string(file.path())).transpose()?.unwrap_or_default();
        if let Some(line) = text.lines().nth(number).filter(|_| text.ends_with('\n')) {
            let fields = split(line);
            assert_eq!(fields.len(), 34, "{line}");
            return Ok(fields);
        }
        assert!(begun.elapsed() < WAIT_MAX, "there's no line");
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn each_request_has_a_line_in_the_log() -> Result<()> {
    let target = Target::named("hello").await?;
    let world = with_log(forwards(address(), PORT, Http, &[target.at])).await?;
    let at = world.place().await?;
    let mut client = Client::new(at).await?;
    client.get("/a?b", &["user-agent: my \"own\" one"]).await?;
    let fields = logged(&world, 0).await?;
    assert_eq!((&*fields[0], &*fields[2], &*fields[4]), ("http", "app/web/1", &*target.at.to_string()));
    assert_eq!((&*fields[8], &*fields[9]), ("200", "200"));
    assert_eq!(fields[12], "GET http://example.com:8080/a?b HTTP/1.1");
    assert_eq!((&*fields[13], &*fields[20], &*fields[22]), (r"my \x22own\x22 one", "0", "forward"));
    assert!(fields[17].starts_with("Root=1-"), "{fields:?}");

    let odd = b"GET /a b?\"\xe9 HTTP/1.0\r\nuser-agent: \xc3\xa9 \xff\r\nx-amzn-trace-id: Root=1;a=\xe9\r\n\r\n";
    client.stream.write_all(odd).await?;
    let fields = logged(&world, 1).await?;
    assert_eq!(fields[12], format!(r"GET http://{at}/a b?\x22\xe9 HTTP/1.0"));
    assert_eq!((&*fields[13], &*fields[27], &*fields[28]), (r"é \xff", "Acceptable", "SpaceInUri"));
    assert!(fields[17].ends_with(r";Root=1;a=\xe9"), "{fields:?}");
    Ok(())
}

#[tokio::test]
async fn a_websocket_is_logged_when_it_closes_with_all_its_bytes() -> Result<()> {
    let target = TcpListener::bind("127.0.0.1:0").await?;
    let world = with_log(forwards(address(), PORT, Http, &[target.local_addr()?])).await?;
    let mut client = Client::new(world.place().await?).await?;
    client.send("GET / HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n").await?;
    let (mut target, _) = target.accept().await?;
    target.read_u8().await?;
    target.write_all(b"HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n").await?;
    assert_eq!(client.answer().await?.status, 101);
    client.send(&"x".repeat(2_000)).await?;
    client.stream.shutdown().await?;
    target.read_to_end(&mut Vec::new()).await?;
    target.write_all(&[b'y'; 4_000]).await?;
    drop(target);
    assert_eq!(client.rest().await?.len(), 4_000);
    let fields = logged(&world, 0).await?;
    assert_eq!((&*fields[0], &*fields[8]), ("ws", "101"));
    let (received, sent): (u64, u64) = (fields[10].parse()?, fields[11].parse()?);
    assert!((2_050..2_200).contains(&received) && (4_050..4_200).contains(&sent), "{fields:?}");
    Ok(())
}

#[tokio::test]
async fn the_response_processing_time_ends_when_the_answer_begins() -> Result<()> {
    let half = Target::start(|_, _| Reply::Keep(b"HTTP/1.1 200 OK\r\ncontent-length: 10\r\n\r\nabc".to_vec())).await?;
    let mut table = forwards(address(), PORT, Http, &[half.at]);
    // The body lasts until then.
    crate::world::tables::set(&mut table, "idle_timeout.timeout_seconds", "2");
    let world = with_log(table).await?;
    assert!(get(world.place().await?, "/").await.is_err());
    let fields = logged(&world, 0).await?;
    assert!(fields[7].starts_with("0."), "{fields:?}");
    Ok(())
}

/// docs/operations/edge.md has every figure, with what it is.
fn documented() -> Vec<String> {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/operations/edge.md")).unwrap();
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
