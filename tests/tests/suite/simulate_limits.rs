//! How large a rehearsal may be: what takes long says so before it begins, and what takes too much is refused.

use anyhow::{Result, ensure};

use crate::simulate::{simulate, small, written};

#[test]
fn more_tasks_than_the_largest_clusters_have_are_refused() -> Result<()> {
    let service = |at: u32| format!("  - {{ name: s-{at}, task_definition: web-1.json, desired_count: 5000 }}\n");
    let services: String = (0..6).map(service).collect();
    let (_folder, file) =
        written(&format!("until: 3m\ninstances: [{{ zone: a, type: m5.large }}]\nservices:\n{services}"))?;
    let run = simulate(&file, &[])?;
    let told = "services: they ask for 30000 tasks together: 25000 at most";
    ensure!(run.code == 2 && run.stderr.contains(told), "{:?} {}", run.code, run.stderr);
    Ok(())
}

#[test]
#[ignore = "full"]
fn what_takes_long_says_so_before_and_what_takes_too_much_is_refused() -> Result<()> {
    let large = small("capacity_providers: [nobodys]\n").replace("desired_count: 2", "desired_count: 5000");
    let (_folder, file) = written(&large)?;
    let run = simulate(&file, &[])?;
    let is_told = run.stderr.contains("5000 tasks are started on") && run.stderr.contains(" s of CPU time");
    ensure!(run.code == 2 && is_told, "{:?} {}", run.code, run.stderr);
    let deploy = |at: u32| format!("  - {{ at: {at}s, deploy: {{ service: web, task_definition: web-2.json }} }}\n");
    let deploys: String = (1..=30).map(deploy).collect();
    let (_folder, file) =
        written(&format!("{}events:\n{deploys}", large.replace("capacity_providers: [nobodys]\n", "")))?;
    let run = simulate(&file, &[])?;
    let told = "155000 tasks are started in all, most of them here: that takes about 2";
    ensure!(run.code == 2 && run.stderr.contains(told), "{:?} {}", run.code, run.stderr);
    Ok(())
}
