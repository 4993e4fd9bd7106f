//! A million tasks in virtual time: three controllers with real consensus and ten thousand agents in one process, from nothing.
//! Then the leader crashes, a part of the tasks is replaced by a deployment, and a controller starts again with all of that.
//! Machines, containers, disks and the network are simulated, which is said wherever a figure is printed.
//!
//! `cargo bench -p drydock-fault-tests --bench million -- [--instances N] [--tasks N] [--replaced N] [--seed N] [--beside PROGRAM]`
//!
//! `--beside` first runs another build of this benchmark with the same sizes, and compares the times until all tasks run.
#![allow(
    clippy::print_stdout,
    clippy::cast_precision_loss,
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a benchmark reads the clock and prints, and its figures are for people"
)]

use std::process::{Command, Stdio};
use std::time::Instant;

use drydock_fault_tests::crowd::{Crowd, Standing};
use mimalloc::MiMalloc;

/// As in the product.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// Of `/proc/self/stat`: Linux has so many on every machine.
const TICKS_A_SECOND: f64 = 100.0;
/// Parts of the way to all tasks, each with a figure of its own.
const PARTS: u64 = 10;

struct Arguments {
    instances: u64,
    tasks: u64,
    replaced: u64,
    seed: u64,
    beside: Option<String>,
}

fn arguments() -> Result<Arguments, String> {
    let mut found = Arguments { instances: 10_000, tasks: 1_000_000, replaced: 100_000, seed: 1, beside: None };
    let mut given = std::env::args().skip(1);
    while let Some(flag) = given.next() {
        let mut value = || {
            let text = given.next().ok_or_else(|| format!("{flag} needs a value"))?;
            text.parse().map_err(|_| format!("{text:?} isn't a number"))
        };
        match flag.as_str() {
            "--instances" => found.instances = value()?,
            "--tasks" => found.tasks = value()?,
            "--replaced" => found.replaced = value()?,
            "--seed" => found.seed = value()?,
            "--beside" => found.beside = Some(given.next().ok_or("--beside needs a value")?),
            // What `cargo bench` puts in.
            "--bench" => {}
            other => return Err(format!("unknown argument {other}")),
        }
    }
    Ok(found)
}

/// Resident memory of this process in MiB, now and at most.
fn resident() -> (u64, u64) {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let of = |name: &str| {
        let line = status.lines().find_map(|line| line.strip_prefix(name));
        line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok()).unwrap_or_default() / 1024
    };
    (of("VmRSS:"), of("VmHWM:"))
}

/// Seconds of processor time that this process has had: on a busy machine it says more than the time that has passed.
fn processor_s() -> f64 {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace().skip(11).take(2);
    fields.filter_map(|ticks| ticks.parse::<u64>().ok()).sum::<u64>() as f64 / TICKS_A_SECOND
}

/// Says what a step took since `begun`.
fn tell(what: &str, (begun, processor): (Instant, f64), before: Standing, now: Standing) {
    println!(
        "{what}: {:.1} s real ({:.1} s of a processor), {:.1} s virtual; {} MiB resident, {} at most",
        begun.elapsed().as_secs_f64(),
        processor_s() - processor,
        (now.virtual_ms - before.virtual_ms) as f64 / 1e3,
        resident().0,
        resident().1
    );
}

fn start() -> (Instant, f64) {
    (Instant::now(), processor_s())
}

/// Placements a second of a first part that begins now, in a fleet of its own. Machines change their speed within minutes: the last
/// part is compared with this one, too. What memory it took isn't counted.
fn first_again(seed: u64, instances: u64, tasks: u64) -> Result<f64, String> {
    let mut crowd = Crowd::new(seed, instances)?;
    let started = Instant::now();
    crowd.grow(tasks)?;
    let rate = crowd.standing().running as f64 / started.elapsed().as_secs_f64();
    drop(crowd);
    // Where the system can't forget it, the highest memory from here on has that of both fleets.
    let _ = std::fs::write("/proc/self/clear_refs", "5");
    Ok(rate)
}

/// The seconds that another build took until all tasks ran.
struct Peer {
    real_s: f64,
    processor_s: f64,
}

fn run_peer(program: &str, arguments: &Arguments) -> Result<Peer, String> {
    let Arguments { instances, tasks, replaced, seed, .. } = arguments;
    let flags = format!("--instances {instances} --tasks {tasks} --replaced {replaced} --seed {seed}");
    let output = Command::new(program).args(flags.split(' ')).stderr(Stdio::inherit()).output();
    let output = output.map_err(|error| format!("{program}: {error}"))?;
    let text = String::from_utf8_lossy(&output.stdout);
    println!("{program}:\n{text}");
    if !output.status.success() {
        return Err(format!("{program} failed: {}", output.status));
    }
    read_peer(&text).ok_or_else(|| format!("{program} doesn't print the figures of this benchmark"))
}

fn read_peer(output: &str) -> Option<Peer> {
    let leading_number = |text: &str| text.split(' ').next()?.parse::<f64>().ok();
    let (steps, total) = output.split_once("from nothing: ")?;
    let processor_s = steps.split("s real (").skip(1).map(leading_number).sum::<Option<f64>>()?;
    Some(Peer { real_s: leading_number(total)?, processor_s })
}

fn main() -> Result<(), String> {
    let arguments = arguments()?;
    let peer = arguments.beside.as_deref().map(|program| run_peer(program, &arguments)).transpose()?;
    let Arguments { instances, tasks, replaced, seed, .. } = arguments;
    println!("{instances} simulated instances, {tasks} simulated tasks, three controllers in one process, seed {seed}");
    let begun = start();
    let mut crowd = Crowd::new(seed, instances)?;
    let joined = crowd.standing();
    tell(&format!("{instances} simulated instances joined"), begun, Standing { virtual_ms: 0, ..joined }, joined);
    let (mut first, mut last) = (None, 0.0);
    for part in 1..=PARTS {
        let (started, before) = (start(), crowd.standing());
        crowd.grow(tasks * part / PARTS - before.running)?;
        let now = crowd.standing();
        last = (now.running - before.running) as f64 / started.0.elapsed().as_secs_f64();
        tell(&format!("{} simulated tasks RUNNING, {last:.0} placements a second", now.running), started, before, now);
        first.get_or_insert(last);
    }
    let (now, took, memory) = (crowd.standing(), begun.0.elapsed().as_secs_f64(), resident().0);
    if let Some(peer) = peer {
        let real = took / peer.real_s;
        let processor = (processor_s() - begun.1) / peer.processor_s;
        println!("beside the other build: {real:.2} times its real time, and {processor:.2} times its processor time");
    }
    let again = first_again(seed, instances, tasks / PARTS)?;
    println!(
        "all {} simulated tasks RUNNING from nothing: {took:.1} s real, {:.1} s virtual, {:.0} placements a second; the last \
         tenth at {:.2} of the first one's rate, and at {:.2} of that of a first one right after it; {:.2} kB of memory a \
         simulated task for three controllers and the agents, {:.0} bytes of log in each controller, {} entries",
        now.running,
        now.virtual_ms as f64 / 1e3,
        now.running as f64 / took,
        last / first.unwrap_or(last),
        last / again,
        memory as f64 * 1024.0 * 1024.0 / 1e3 / now.running as f64,
        (now.log_bytes - joined.log_bytes) as f64 / now.running as f64,
        now.entries
    );
    let (started, before) = (start(), now);
    crowd.crash_leader()?;
    tell("the leader crashed, and all simulated instances are back", started, before, crowd.standing());
    let (started, before) = (start(), crowd.standing());
    let what = format!("{} simulated tasks replaced by deployments", crowd.replace(replaced)?);
    tell(&what, started, before, crowd.standing());
    let (ended, before) = (crowd.end_follower()?, crowd.standing());
    let started = start();
    crowd.start_again(ended)?;
    tell("a controller started again and has applied all of the simulated cluster", started, before, crowd.standing());
    Ok(())
}
