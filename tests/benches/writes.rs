//! Durable writes a second and their latency for 1, 64, 256 and 1,000 concurrent clients: three controllers on this
//! machine beside a three-member etcd, in the same run, by the same load generator, in alternated rounds.
//!
//! `cargo bench -p drydock-tests --bench writes -- [--seconds N] [--rounds N] [--clients 1,64] [--spread] [--etcd-only]
//! [--beside PROGRAM] [--closed]`
//!
//! By default every connection goes to the leader of either side; `--spread` gives each member a third of them. Both
//! sides acknowledge after a quorum has synced the write to its disk; etcd runs with its defaults. `--beside` puts
//! another `drydock`, such as an earlier release, in etcd's place. `--closed` compares a user's writes to a closed cluster with an open cluster.
#![allow(
    clippy::print_stdout,
    clippy::cast_precision_loss,
    reason = "a benchmark prints, and its figures are for people"
)]

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use drydock_client::login::Login;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::etcd::{self, Etcd};
use drydock_tests::load::{self, Measured};
use drydock_tests::tasks;
use drydock_tests::writes::{self, Tags};

/// Bytes of a value on either side.
const VALUE_BYTES: usize = 256;
/// Tasks whose cost is measured at the end.
const TASKS: i32 = 3_000;
/// Run before the first round of each level and not counted.
const WARM_UP: Duration = Duration::from_secs(1);

struct Arguments {
    round_time: Duration,
    rounds: usize,
    clients: Vec<usize>,
    spread: bool,
    etcd_only: bool,
    closed: bool,
    beside: Option<PathBuf>,
}

fn arguments() -> Result<Arguments> {
    let mut found = Arguments {
        round_time: Duration::from_secs(3),
        rounds: 3,
        clients: vec![1, 64, 256, 1_000],
        spread: false,
        etcd_only: false,
        closed: false,
        beside: None,
    };
    let mut given = std::env::args().skip(1);
    while let Some(flag) = given.next() {
        let mut value = || given.next().with_context(|| format!("{flag} needs a value"));
        match flag.as_str() {
            "--seconds" => found.round_time = Duration::try_from_secs_f64(value()?.parse()?)?,
            "--rounds" => found.rounds = value()?.parse()?,
            "--clients" => found.clients = value()?.split(',').map(str::parse).collect::<Result<_, _>>()?,
            "--spread" => found.spread = true,
            "--etcd-only" => found.etcd_only = true,
            "--closed" => (found.closed, found.beside) = (true, Some(drydock_tests::binary())),
            "--beside" => found.beside = Some(std::fs::canonicalize(value()?).context("--beside")?),
            // What `cargo bench` puts in.
            "--bench" => {}
            other => bail!("unknown argument {other}"),
        }
    }
    Ok(found)
}

/// One side of the comparison, ready to take load.
enum Side {
    Drydock { name: &'static str, cluster: Box<Cluster>, addresses: Vec<String>, arns: Vec<String>, login: Login },
    Etcd(Etcd),
}

impl Side {
    async fn drydock(name: &'static str, program: PathBuf, arguments: &Arguments) -> Result<Self> {
        let options = Options { instances: 0, alone: arguments.beside.is_none(), program, ..Options::default() };
        let mut cluster = Cluster::start(options).await?;
        let mut login = Login::default();
        if arguments.closed && name == "drydock" {
            cluster.close().await?;
            login = Login::read(&cluster.user("writer", "--role deployer")?)?;
        }
        let leader = cluster.leader().await?;
        let arns = writes::prepare(&cluster.apis()?).await?;
        let all = cluster.controllers.iter().map(|c| c.api_address.clone());
        let addresses = if arguments.spread { all.collect() } else { all.skip(leader).take(1).collect() };
        Ok(Self::Drydock { name, cluster: Box::new(cluster), addresses, arns, login })
    }

    fn name(&self) -> &'static str {
        match self {
            Self::Drydock { name, .. } => name,
            Self::Etcd(_) => "etcd",
        }
    }

    async fn connect(&self, clients: usize, spread: bool) -> Result<Connected> {
        let connections = load::connections(clients);
        Ok(match self {
            Self::Drydock { addresses, arns, login, .. } => {
                Connected::Drydock(Tags::connect(addresses, login, connections, arns, VALUE_BYTES).await?)
            }
            Self::Etcd(etcd) => Connected::Etcd(etcd.target(connections, !spread, VALUE_BYTES).await?),
        })
    }
}

/// One side's connections, which last for all rounds of a level.
enum Connected {
    Drydock(Tags),
    Etcd(etcd::Puts),
}

impl load::Target for Connected {
    async fn write(&self, client: usize, sequence: u64) -> Result<()> {
        match self {
            Self::Drydock(tags) => tags.write(client, sequence).await,
            Self::Etcd(puts) => puts.write(client, sequence).await,
        }
    }
}

/// What one side gave at one level: all rounds together, and each round's rate.
struct Level {
    all: Measured,
    rates: Vec<f64>,
}

impl Level {
    /// The median of the rounds' rates.
    fn rate(&self) -> f64 {
        let mut sorted = self.rates.clone();
        sorted.sort_by(f64::total_cmp);
        load::percentile(&sorted, 50)
    }

    fn text(&self) -> String {
        let low = self.rates.iter().copied().fold(f64::INFINITY, f64::min);
        let high = self.rates.iter().copied().fold(0.0, f64::max);
        format!(
            "{:>8.0}/s ({low:.0} to {high:.0})  p50 {:>7.2} ms  p99 {:>7.2} ms  errors {}",
            self.rate(),
            self.all.percentile_ms(50),
            self.all.percentile_ms(99),
            self.all.errors
        )
    }
}

async fn measure(sides: &[Side], arguments: &Arguments) -> Result<()> {
    for clients in &arguments.clients {
        let mut targets = Vec::new();
        for side in sides {
            let target = Arc::new(side.connect(*clients, arguments.spread).await?);
            load::run(&target, *clients, WARM_UP).await;
            targets.push(target);
        }
        let mut levels: Vec<Level> =
            sides.iter().map(|_| Level { all: Measured::default(), rates: Vec::new() }).collect();
        for round in 0..arguments.rounds {
            // The sides take turns to begin, so that a drift in the machine's speed favours neither side.
            for at in (0..sides.len()).map(|at| (at + round) % sides.len()) {
                let one = load::run(&targets[at], *clients, arguments.round_time).await;
                levels[at].rates.push(one.rate());
                levels[at].all.add(one);
            }
        }
        println!("\n{clients} clients over {} connections", load::connections(*clients));
        for (side, level) in sides.iter().zip(&levels) {
            println!("  {:8}{}", side.name(), level.text());
            if let Some(error) = &level.all.first_error {
                println!("           first error: {error}");
            }
        }
        if let [ours, theirs] = levels.as_slice() {
            println!(
                "  ratio    {:.2} times the peer's median rate, {:.2} times its mean rate, p99 {:.2} times the peer's",
                ours.rate() / theirs.rate(),
                ours.all.rate() / theirs.all.rate(),
                ours.all.percentile_ms(99) / theirs.all.percentile_ms(99)
            );
        }
    }
    Ok(())
}

#[tokio::main]
async fn main() -> Result<()> {
    let arguments = arguments()?;
    let processors = std::thread::available_parallelism()?;
    println!(
        "Durable writes: TagResource with a value of {VALUE_BYTES} bytes against three controllers (for etcd, a put of \
         as many against three members); {processors} processors, {} rounds of {:?} each, connections {}",
        arguments.rounds,
        arguments.round_time,
        if arguments.spread { "spread over the members" } else { "to the leader" }
    );
    let mut sides = Vec::new();
    if !arguments.etcd_only {
        cost_of_a_task().await?;
        sides.push(Side::drydock("drydock", drydock_tests::binary(), &arguments).await?);
    }
    if let Some(program) = &arguments.beside {
        sides.push(Side::drydock("beside", program.clone(), &arguments).await?);
    } else if etcd::is_installed() {
        let etcd = Etcd::start().await?;
        println!("etcd {}", etcd.version);
        sides.push(Side::Etcd(etcd));
    } else {
        println!("etcd isn't installed here (Debian: apt-get install etcd-server): no comparison");
    }
    measure(&sides, &arguments).await?;
    for side in sides {
        match side {
            Side::Drydock { cluster, .. } => cluster.finish().await?,
            Side::Etcd(etcd) => etcd.finish()?,
        }
    }
    Ok(())
}

/// On a cluster of its own, so that its log holds nothing else.
async fn cost_of_a_task() -> Result<()> {
    let mut cluster =
        Cluster::start(Options { capacity: (100_000, 100_000), alone: true, ..Options::default() }).await?;
    println!("\n{TASKS} simulated tasks, from RunTask to RUNNING, cost each controller:");
    for cost in tasks::cost(&mut cluster, TASKS).await? {
        println!(
            "  {}: {} bytes of log and {} bytes of memory a task",
            cost.name, cost.log_bytes_a_task, cost.memory_bytes_a_task
        );
    }
    cluster.finish().await
}
