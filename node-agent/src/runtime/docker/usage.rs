//! What the containers of an instance use, from two of Docker's samples of each.

use std::time::{Duration, Instant};

use bollard::query_parameters::{ListContainersOptionsBuilder, StatsOptionsBuilder};
use drydock_proto::agent::Usage;
use futures_util::{StreamExt as _, stream};

use super::{DockerRuntime, connection};

/// Between the two samples.
const SPAN: Duration = Duration::from_secs(1);
/// Containers that are asked for at a time.
const AT_ONCE: usize = 4;
/// A measurement that takes longer is given up.
const MEASURE_MAX: Duration = Duration::from_secs(20);

struct Sample {
    at: Instant,
    cpu_ns: u64,
    memory_bytes: u64,
}

pub(super) async fn measure(runtime: &DockerRuntime) -> Option<Usage> {
    let measuring = async {
        let options = ListContainersOptionsBuilder::default().filters(&runtime.mine()).build();
        let running = connection::list(&runtime.docker, options).await.ok()?;
        let ids: Vec<String> = running.into_iter().filter_map(|one| one.id).collect();
        let all = || stream::iter(ids.clone()).map(|id| sample(runtime, id)).buffered(AT_ONCE).collect::<Vec<_>>();
        let before = all().await;
        tokio::time::sleep(SPAN).await;
        let (mut cpu, mut memory_bytes) = (0, 0);
        // One that has ended meanwhile counts for nothing.
        for (before, after) in before.into_iter().zip(all().await).filter_map(|(before, after)| before.zip(after)) {
            cpu += u128::from(after.cpu_ns.saturating_sub(before.cpu_ns)) * 1_024
                / (after.at - before.at).as_nanos().max(1);
            memory_bytes += after.memory_bytes;
        }
        Some(Usage { cpu: u32::try_from(cpu).ok()?, memory_mib: u32::try_from(memory_bytes.div_ceil(1 << 20)).ok()? })
    };
    tokio::time::timeout(MEASURE_MAX, measuring).await.ok()?
}

async fn sample(runtime: &DockerRuntime, id: String) -> Option<Sample> {
    let options = StatsOptionsBuilder::default().stream(false).one_shot(true).build();
    let stats = std::pin::pin!(runtime.docker.stats(&id, Some(options))).next().await?.ok()?;
    let memory = stats.memory_stats?;
    // As `docker stats` counts, with cgroups of version 1 and 2.
    let details = memory.stats.unwrap_or_default();
    let cache =
        details.get("total_inactive_file").or_else(|| details.get("inactive_file")).copied().unwrap_or_default();
    let cpu_ns = stats.cpu_stats?.cpu_usage?.total_usage?;
    Some(Sample { at: Instant::now(), cpu_ns, memory_bytes: memory.usage?.saturating_sub(cache) })
}
