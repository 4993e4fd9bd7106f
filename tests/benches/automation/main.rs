//! The costs of rules, metrics, waking and rehearsals, and the accuracy of a rehearsal.
//!
//! `cargo bench -p drydock-tests --bench automation -- [rules] [metrics] [day] [wake] [rehearsal]`
#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

mod costs;
mod example;

use anyhow::Result;

#[tokio::main]
async fn main() -> Result<()> {
    let named: Vec<String> = std::env::args().skip(1).filter(|word| !word.starts_with('-')).collect();
    for part in ["rules", "metrics", "day", "wake", "rehearsal"] {
        match part {
            _ if !named.is_empty() && !named.iter().any(|name| name == part) => {}
            "rules" => costs::rules().await?,
            "metrics" => costs::metrics()?,
            "day" => costs::day()?,
            "wake" => example::on_docker(example::wake).await?,
            _ => example::on_docker(example::rehearsal).await?,
        }
    }
    Ok(())
}
