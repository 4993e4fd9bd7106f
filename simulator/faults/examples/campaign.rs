//! Many nights and their figures; or one again, with its story. The first that fails is made smaller.
//!
//! ```text
//! cargo run --release -p drydock-fault-tests --example campaign -- --seeds 1000 [--first 1] [--minutes 10] [--jobs 2]
//! cargo run --release -p drydock-fault-tests --example campaign -- --seed 4711 [--edition 1]
//! cargo run --release -p drydock-fault-tests --example campaign -- --seeds 2 --agents 300
//! cargo run --release -p drydock-fault-tests --example campaign -- --planted 100
//! ```
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "a command")]

use std::process::{Command, ExitCode};

use drydock_fault_tests::{Bug, Campaign, Plan, Random, Violation, campaign, find_planted, shrink, told};
use mimalloc::MiMalloc;

/// As in the product.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// Milliseconds of virtual time in which a planted bug is to show.
const PLANTED_MS: u64 = 120_000;

/// What was asked for.
struct Asked {
    first: u64,
    seeds: u64,
    bad_ms: u64,
    jobs: usize,
    /// Nights in which each planted bug is looked for.
    planted: Option<u64>,
    /// Machines with an agent; as the seed says where it is unset.
    agents: Option<u64>,
    edition: Option<u8>,
}

impl Asked {
    /// What has to be said again beside the seed.
    fn again(&self) -> String {
        let say = |name: &str, value: Option<u64>| value.map(|value| format!(" --{name} {value}")).unwrap_or_default();
        format!(
            "--minutes {}{}{}",
            self.bad_ms / 60_000,
            say("agents", self.agents),
            say("edition", self.edition.map(u64::from))
        )
    }

    /// What a seed means.
    fn plan(&self, seed: u64) -> Plan {
        let plan = Plan::of(&mut Random::new(seed));
        let plan = Plan { agents: self.agents.unwrap_or(plan.agents), ..plan };
        self.edition.map_or(plan, |edition| plan.of_edition(edition))
    }
}

fn asked(arguments: &[String]) -> Result<Asked, String> {
    let mut asked =
        Asked { first: 1, seeds: 100, bad_ms: 10 * 60_000, jobs: 1, planted: None, agents: None, edition: None };
    for pair in arguments.chunks(2) {
        let [name, value] = pair else { return Err(format!("{pair:?}: a name and a number")) };
        let value: u64 = value.parse().map_err(|_| format!("{value:?} isn't a number"))?;
        match name.as_str() {
            "--seeds" => asked.seeds = value,
            "--first" => asked.first = value,
            "--minutes" => asked.bad_ms = value * 60_000,
            "--jobs" => asked.jobs = usize::try_from(value).map_err(|error| error.to_string())?,
            "--seed" => (asked.first, asked.seeds) = (value, 1),
            "--planted" => asked.planted = Some(value),
            "--agents" => asked.agents = Some(value.max(1)),
            "--edition" if (1..=u64::from(Plan::EDITION)).contains(&value) => asked.edition = u8::try_from(value).ok(),
            other => {
                let known = "--seeds, --first, --minutes, --jobs, --agents, --seed, --edition or --planted";
                return Err(format!("{other:?}: {known}"));
            }
        }
    }
    if asked.planted.is_some() && arguments.iter().step_by(2).any(|name| name != "--planted" && name != "--jobs") {
        return Err("--planted goes with --jobs alone: its nights are always the same".to_owned());
    }
    Ok(asked)
}

/// The commit that a seed belongs to, where there is a checkout: a change leads it elsewhere.
fn commit() -> String {
    let git = Command::new("git").args(["-C", env!("CARGO_MANIFEST_DIR"), "rev-parse", "--short=12", "HEAD"]).output();
    let found = git.ok().filter(|output| output.status.success());
    found.map(|output| format!(", at commit {}", String::from_utf8_lossy(&output.stdout).trim())).unwrap_or_default()
}

/// In hours and tenths.
fn hours(ms: u64) -> String {
    let tenths = ms / 360_000;
    format!("{}.{}", tenths / 10, tenths % 10)
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let asked = match asked(&arguments) {
        Ok(asked) => asked,
        Err(wrong) => {
            eprintln!("{wrong}");
            return ExitCode::from(2);
        }
    };
    let Asked { first, seeds, bad_ms, jobs, .. } = asked;
    if let Some(nights) = asked.planted {
        println!("{:<22} night  what it shows", "planted bug");
        let all = find_planted(&Bug::ALL, nights, PLANTED_MS, jobs);
        all.iter().for_each(|found| println!("{found}"));
        return if all.iter().all(|found| found.night.is_some()) { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    let tell = |violation: &Violation| println!("seed {}: {}", violation.seed, violation.what);
    let found = campaign(first..first + seeds, |seed| asked.plan(seed), bad_ms, jobs, tell);
    let Campaign { figures, violations } = found;
    if let Some((seed, violation)) = violations.first_key_value() {
        println!("\nThe story of seed {seed} (again: --seed {seed} {}{}):\n{violation}\n", asked.again(), commit());
        println!("{}\n", shrink(asked.plan(*seed), bad_ms, violation.clone()));
    }
    if seeds == 1
        && let Ok((_, story)) = told(first, asked.plan(first), bad_ms)
    {
        println!("The last events of seed {first}:\n{story}");
    }
    println!("simulated: {seeds} seeds from {first}, {} virtual minutes of faults each", bad_ms / 60_000);
    println!("  {:>10} virtual hours", hours(figures.virtual_ms));
    println!("  {:>10} faults injected, lost, doubled and late messages apart", figures.faults);
    println!("  {:>10} commits", figures.commits);
    println!("  {:>10} calls answered", figures.calls);
    println!("  {:>10} requests sent to tasks by load balancers", figures.requests);
    println!("  {:>10} steps of linear and canary deployments", figures.steps);
    println!("  {:>10} rounds of applications", figures.rounds);
    let missing = figures.timers.missing();
    println!("  {:>10} timers that never fired during faults: {}", missing.len(), missing.join(", "));
    println!("  {:>10} s at most from the last fault until all was as asked for", figures.quiet_after_ms / 1_000);
    println!("  {:>10} violations", violations.len());
    if violations.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
