//! Plays cases against any `drydock` program, and prints how many checks it satisfies.
#![allow(clippy::print_stdout, reason = "the report is this program's output")]

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::Result;
use clap::Parser;
use drydock_recordings::{CASES, Library, Need, Process, Runtime, play};

/// Plays cases whose results were verified on AWS, and prints how many checks a program satisfies.
#[derive(Parser)]
struct Options {
    /// The `drydock` program.
    #[arg(long)]
    program: PathBuf,
    /// A Python interpreter that has boto3.
    #[arg(long, default_value = "python3")]
    python: PathBuf,
    /// Plays the cases that need Docker, instead of the others.
    #[arg(long)]
    docker: bool,
    /// Only the cases whose title or check contains this text; repeat for more.
    #[arg(long)]
    only: Vec<String>,
    /// Files of cases, or folders of them.
    #[arg(required = true)]
    paths: Vec<PathBuf>,
}

fn main() -> Result<()> {
    let options = Options::parse();
    // The files share their fixtures.
    let mut library = Library::read(CASES)?;
    library.cases.clear();
    for path in &options.paths {
        library.add(path)?;
    }
    let runtime = if options.docker { Runtime::Docker } else { Runtime::Simulated };
    let mut account = Process::start(&options.python, &options.program, runtime)?;
    let mut results: BTreeMap<&str, bool> = BTreeMap::new();
    for case in library.cases.iter().filter(|case| case.is_playable() && (case.need == Need::Docker) == options.docker)
    {
        let checks = case.checks.join(" ");
        if !options.only.is_empty()
            && !options.only.iter().any(|text| case.title.contains(text) || checks.contains(text))
        {
            continue;
        }
        account.reset()?;
        let result = play(&library, case, &mut account);
        match &result {
            Ok(()) => println!("PASS {checks}"),
            Err(error) => println!("FAIL {checks}\n    {error:#}"),
        }
        for check in &case.checks {
            *results.entry(check).or_insert(true) &= result.is_ok();
        }
    }
    println!("{} of {} checks are satisfied.", results.values().filter(|passed| **passed).count(), results.len());
    Ok(())
}
