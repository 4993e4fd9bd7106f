//! Processor time that the edge takes for a request, and its p99, beside nginx in the same run: a request of 1 KiB over 64 kept connections, in alternated
//! rounds. It says little about rates: clients and targets share the machine. The time of a proxy's own process is nearly the same on a busy
//! machine as on a quiet one.
//!
//! Then the same time for a route of an API beside its load balancer alone, the edge's rate on one processor and on two, and what idle connections hold. `DRYDOCK_BIN` names a `drydock` program to measure.
//!
//! `cargo bench -p drydock-edge --bench proxy -- [--requests N] [--rounds N] [--idle N] [--nginx PROGRAM]`
#![allow(clippy::print_stdout, reason = "a benchmark prints, and its figures are for people")]

#[path = "../tests/world/mod.rs"]
#[allow(dead_code, clippy::expect_used, reason = "tests use more of it, and panic")]
mod world;

use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use drydock_edge::config::Config;
use drydock_proto::edge::gateway_route::Backend;
use drydock_proto::edge::{Gateway, GatewayKind, GatewayLink, GatewayRoute, GatewayStage, Table};
use drydock_proto::elasticloadbalancingv2::ProtocolEnum;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

/// As the `drydock` command has it.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

use world::World;
use world::tables::{LISTENER, forwards};

/// Connections of clients, each with one request in progress.
const CLIENTS: usize = 64;
/// Of both proxies, each at an address of its own.
const PORT: u16 = 8_080;
/// Of the API, at the edge's address.
const GATEWAY_PORT: u16 = 8_081;
/// Bytes of an answer's body.
const BODY_BYTES: usize = 1_024;
const REQUEST: &[u8] = b"GET / HTTP/1.1\r\nhost: example.com\r\nuser-agent: bench\r\naccept: */*\r\n\r\n";
/// Sent to each proxy before the first round.
const WARM_UP: usize = 2_000;
/// With this first argument, the program is an edge; the others are its controller and its folder.
const EDGE: &str = "--edge";

struct Arguments {
    requests: usize,
    rounds: usize,
    idle: usize,
    nginx: String,
}

fn arguments() -> Result<Arguments> {
    let mut found = Arguments { requests: 20_000, rounds: 5, idle: 10_000, nginx: "nginx".to_owned() };
    let mut given = std::env::args().skip(1);
    while let Some(flag) = given.next() {
        let mut value = || given.next().with_context(|| format!("{flag} needs a value"));
        match flag.as_str() {
            "--requests" => found.requests = value()?.parse()?,
            "--rounds" => found.rounds = value()?.parse()?,
            "--idle" => found.idle = value()?.parse()?,
            "--nginx" => found.nginx = value()?,
            // What `cargo bench` puts in.
            "--bench" => {}
            other => bail!("unknown argument {other}"),
        }
    }
    Ok(found)
}

/// A proxy that is measured. It ends with this.
struct Proxy {
    name: &'static str,
    at: SocketAddr,
    child: Child,
}

impl Drop for Proxy {
    fn drop(&mut self) {
        // Gone already, or killed now.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Proxy {
    /// Starts the proxy on these processors, which are a list for `taskset`.
    fn start(
        name: &'static str,
        at: SocketAddr,
        processors: &str,
        program: &str,
        arguments: &[String],
    ) -> Result<Self> {
        let mut command = Command::new("taskset");
        command.args(["-c", processors, program]).args(arguments).stdin(Stdio::null());
        let child = command.spawn().with_context(|| format!("start {name} by taskset"))?;
        Ok(Self { name, at, child })
    }

    fn resident_kib(&self) -> Result<f64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.child.id()))?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).context("no VmRSS")?;
        Ok(line.trim().trim_end_matches(" kB").parse()?)
    }

    /// Time that all its threads have had a processor.
    fn time(&self) -> Result<Duration> {
        let mut all = 0;
        for thread in std::fs::read_dir(format!("/proc/{}/task", self.child.id()))? {
            let stat = std::fs::read_to_string(thread?.path().join("schedstat"))?;
            all += stat.split(' ').next().context("no time")?.parse::<u64>()?;
        }
        Ok(Duration::from_nanos(all))
    }
}

/// Opens so many connections with a request each, and leaves them open: KiB that the proxy holds more for each.
async fn hold_idle(proxy: &Proxy, count: usize) -> Result<f64> {
    drydock_tls::open_files::raise(u64::MAX);
    let before = proxy.resident_kib()?;
    let mut all = Vec::new();
    for _ in 0..count {
        let mut stream = TcpStream::connect(proxy.at).await?;
        stream.write_all(REQUEST).await?;
        // The answer has more bytes than that.
        let answered = stream.read_exact(&mut [0; BODY_BYTES]).await;
        answered.context("an edge has at most a third of `ulimit -Hn` connections: try a lower --idle")?;
        all.push(stream);
    }
    Ok((proxy.resident_kib()? - before) / count as f64)
}

/// Answers every request with 1 KiB.
async fn serve(listener: TcpListener) {
    let mut answer = format!("HTTP/1.1 200 OK\r\ncontent-length: {BODY_BYTES}\r\n\r\n").into_bytes();
    answer.resize(answer.len() + BODY_BYTES, b'x');
    while let Ok((mut stream, _)) = listener.accept().await {
        let answer = answer.clone();
        tokio::spawn(async move {
            let mut request = vec![0; 4_096];
            // A request comes in one piece here.
            while stream.read(&mut request).await.is_ok_and(|length| length > 0) {
                if stream.write_all(&answer).await.is_err() {
                    return;
                }
            }
        });
    }
}

/// Sends so many requests, and gives how long each took.
async fn load(at: SocketAddr, requests: usize) -> Result<Vec<Duration>> {
    let clients = (0..CLIENTS).map(|_| {
        tokio::spawn(async move {
            let mut stream = TcpStream::connect(at).await?;
            stream.set_nodelay(true)?;
            let mut times = Vec::with_capacity(requests / CLIENTS);
            let mut answer = Vec::with_capacity(4_096);
            for _ in 0..requests / CLIENTS {
                let begun = Instant::now();
                stream.write_all(REQUEST).await?;
                answer.clear();
                let whole = loop {
                    if stream.read_buf(&mut answer).await? == 0 {
                        bail!("closed");
                    }
                    if let Some(head) = answer.windows(4).position(|four| four == b"\r\n\r\n") {
                        break head + 4 + BODY_BYTES;
                    }
                };
                while answer.len() < whole {
                    stream.read_buf(&mut answer).await?;
                }
                if !answer.starts_with(b"HTTP/1.1 200") {
                    bail!("{}", String::from_utf8_lossy(&answer[..answer.len().min(200)]));
                }
                times.push(begun.elapsed());
            }
            Ok(times)
        })
    });
    let mut all = Vec::new();
    for client in clients.collect::<Vec<_>>() {
        all.extend(client.await??);
    }
    Ok(all)
}

fn nginx(program: &str, folder: &std::path::Path, target: SocketAddr) -> Result<Option<Proxy>> {
    if Command::new(program).arg("-v").stderr(Stdio::null()).status().is_err() {
        println!("{program} isn't here: no comparison");
        return Ok(None);
    }
    let at = SocketAddr::from((world::address(), PORT));
    let folder = folder.join("nginx");
    std::fs::create_dir_all(&folder)?;
    let paths: String = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|kind| format!("{kind}_temp_path {}/{kind};\n", folder.display()))
        .concat();
    let config = format!(
        "daemon off; master_process off; pid {0}/pid; error_log {0}/error.log;\nevents {{ worker_connections 1024; }}\nhttp {{\n\
         access_log off; keepalive_requests 1000000000;\n{paths}\
         upstream b {{ server {target}; keepalive {CLIENTS}; keepalive_requests 1000000000; }}\n\
         server {{ listen {at}; location / {{ proxy_pass http://b; proxy_http_version 1.1; proxy_set_header Connection \"\";\n\
         proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for; proxy_set_header X-Forwarded-Proto $scheme;\n\
         proxy_set_header X-Forwarded-Port $server_port; }} }}\n}}\n",
        folder.display()
    );
    let file = folder.join("nginx.conf");
    std::fs::write(&file, config)?;
    let arguments = ["-c".to_owned(), file.display().to_string(), "-p".to_owned(), folder.display().to_string()];
    Proxy::start("nginx", at, "0", program, &arguments).map(Some)
}

fn percentile(times: &mut [Duration], percent: usize) -> Duration {
    times.sort_unstable();
    times.get(times.len() * percent / 100).copied().unwrap_or_default()
}

/// Prints the medians of the rounds: the edge's, and the peer's if it has rounds.
fn compare(what: &str, unit: &str, rounds: &mut [Vec<f64>], peer: &str, aim: f64) {
    let median = |found: &mut Vec<f64>| {
        found.sort_by(f64::total_cmp);
        found.get(found.len() / 2).copied()
    };
    match rounds.iter_mut().filter_map(median).collect::<Vec<_>>()[..] {
        [edge, other] => {
            let times = edge / other;
            println!(
                "median {what}: {edge:.2} {unit} and {other:.2} {unit}: {times:.2} times {peer}'s (aimed at: {aim})"
            );
        }
        [edge] => println!("median {what}: {edge:.2} {unit}"),
        _ => {}
    }
}

/// Adds an HTTP API with 20 routes, which lead to the table's listener through a VPC link.
fn with_gateway(mut table: Table) -> Table {
    const ARN: &str = "arn:aws:execute-api:us-east-1:000000000000:bench";
    let route = |path: String| GatewayRoute {
        method: "GET".to_owned(),
        path,
        backend: Some(Backend::Link(GatewayLink { listener: LISTENER.to_owned(), ..GatewayLink::default() })),
        timeout_ms: 30_000,
        ..GatewayRoute::default()
    };
    let routes = (1..20).map(|number| format!("/things{number}/{{id}}")).chain(["/".to_owned()]).map(route).collect();
    let stages = vec![GatewayStage { name: "$default".to_owned(), routes, ..GatewayStage::default() }];
    let mut own = table.load_balancers[0].clone();
    own.load_balancer.get_or_insert_default().load_balancer_arn = Some(ARN.to_owned());
    for listener in &mut own.listeners {
        let described = listener.listener.get_or_insert_default();
        (described.listener_arn, described.port) = (Some(ARN.to_owned()), Some(GATEWAY_PORT.into()));
        listener.rules.clear();
        listener.gateway =
            Some(Gateway { kind: GatewayKind::Http.into(), stages: stages.clone(), ..Gateway::default() });
    }
    table.load_balancers.push(own);
    table
}

/// Prints the edge's time for a request to the API, beside its time for a request to the load balancer.
async fn gateway(edge: &Proxy, arguments: &Arguments) -> Result<()> {
    let mut micros = [Vec::new(), Vec::new()];
    for _ in 0..arguments.rounds {
        for (port, micros) in [GATEWAY_PORT, PORT].into_iter().zip(&mut micros) {
            let before = edge.time()?;
            let count = load((edge.at.ip(), port).into(), arguments.requests).await?.len();
            micros.push((edge.time()? - before).as_secs_f64() * 1e6 / count as f64);
        }
    }
    compare("time a request to an API", "µs", &mut micros, "the load balancer", 1.2);
    Ok(())
}

/// Starts an edge that forwards to `target`. The world is the edge's controller.
async fn edge(target: SocketAddr, processors: &str) -> Result<(World, Proxy)> {
    let at = world::address();
    let world = World::without_edge(with_gateway(forwards(at, PORT, ProtocolEnum::Http, &[target]))).await?;
    let (controller, folder) = (&*world.config.controllers[0], world.folder().join("edge").display().to_string());
    let (program, told) = match std::env::var("DRYDOCK_BIN") {
        Ok(program) => (program, vec!["edge", "--join", controller, "--data-dir", &folder]),
        Err(_) => (std::env::current_exe()?.display().to_string(), vec![EDGE, controller, &folder]),
    };
    let told: Vec<String> = told.into_iter().map(str::to_owned).collect();
    let edge = Proxy::start("edge", (at, PORT).into(), processors, &program, &told)?;
    Ok((world, edge))
}

/// Prints the rates of an edge on one processor and of an edge on two, and the number of processors that each keeps busy.
async fn scale(on_one: &Proxy, target: SocketAddr, arguments: &Arguments) -> Result<()> {
    if std::thread::available_parallelism()?.get() < 2 {
        return Ok(());
    }
    let (_world, on_two) = edge(target, "0,1").await?;
    world::wait_until_served(on_two.at).await?;
    load(on_two.at, WARM_UP).await?;
    let mut sides =
        [("one processor", on_one), ("two processors", &on_two)].map(|side| (side, Duration::ZERO, Duration::ZERO));
    for _ in 0..arguments.rounds {
        for ((_, proxy), elapsed, busy) in &mut sides {
            let (begun, before) = (Instant::now(), proxy.time()?);
            load(proxy.at, arguments.requests).await?;
            (*elapsed, *busy) = (*elapsed + begun.elapsed(), *busy + proxy.time()? - before);
        }
    }
    for ((name, _), elapsed, busy) in sides {
        let rate = (arguments.rounds * arguments.requests) as f64 / elapsed.as_secs_f64();
        println!(
            "the edge on {name}: {rate:.0} requests a second, with {:.2} processors busy",
            busy.div_duration_f64(elapsed)
        );
    }
    Ok(())
}

async fn measure(arguments: &Arguments) -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let target = listener.local_addr()?;
    tokio::spawn(serve(listener));
    let (world, edge) = edge(target, "0").await?;
    let nginx = nginx(&arguments.nginx, world.folder(), target)?;
    let proxies: Vec<Proxy> = [Some(edge), nginx].into_iter().flatten().collect();
    for proxy in &proxies {
        world::wait_until_served(proxy.at).await?;
        load(proxy.at, WARM_UP).await?;
    }
    println!("{} requests of {BODY_BYTES} bytes a round over {CLIENTS} connections", arguments.requests);
    let mut micros: Vec<Vec<f64>> = vec![Vec::new(); proxies.len()];
    let mut p99s = micros.clone();
    for round in 0..arguments.rounds {
        // Each begins as often as the other.
        let turns = (0..proxies.len()).map(|at| (at + round) % proxies.len());
        for at in turns {
            let (proxy, before) = (&proxies[at], proxies[at].time()?);
            let begun = Instant::now();
            let mut times = load(proxy.at, arguments.requests).await?;
            let rate = times.len() as f64 / begun.elapsed().as_secs_f64();
            let each = (proxy.time()? - before).as_secs_f64() * 1e6 / times.len() as f64;
            micros[at].push(each);
            p99s[at].push(percentile(&mut times, 99).as_secs_f64() * 1e3);
            println!(
                "  {:8}{each:>7.1} µs a request  {rate:>7.0}/s  p50 {:>6.2} ms  p99 {:>6.2} ms",
                proxy.name,
                percentile(&mut times, 50).as_secs_f64() * 1e3,
                percentile(&mut times, 99).as_secs_f64() * 1e3
            );
        }
    }
    compare("time a request", "µs", &mut micros, "nginx", 1.15);
    compare("p99", "ms", &mut p99s, "nginx", 2.0);
    gateway(&proxies[0], arguments).await?;
    scale(&proxies[0], target, arguments).await?;
    let held = hold_idle(&proxies[0], arguments.idle).await?;
    println!("{} idle connections of clients: {held:.1} KiB each", arguments.idle);
    Ok(())
}

fn main() -> Result<()> {
    let given: Vec<String> = std::env::args().collect();
    let runtime = drydock_edge::runtime(None)?;
    if let [_, kind, controller, folder] = &given[..]
        && kind == EDGE
    {
        let config = Config { controllers: vec![controller.clone()], data_dir: folder.into(), ..Config::default() };
        return Ok(runtime.block_on(drydock_edge::run(config, std::future::pending()))?);
    }
    runtime.block_on(measure(&arguments()?))
}
