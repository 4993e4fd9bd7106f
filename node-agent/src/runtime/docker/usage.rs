//! The processor time and memory that containers use, from Docker's statistics.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

use bollard::models::ContainerSummary;
use bollard::query_parameters::{ListContainersOptionsBuilder, StatsOptionsBuilder};
use drydock_model::arn::short_name;
use drydock_proto::agent::{ContainerSample, Usage};
use futures_util::{StreamExt as _, stream};

use super::{DockerRuntime, LABEL_CONTAINER, LABEL_TASK, connection};

/// Between the two samples of [`measure`].
const SPAN: Duration = Duration::from_secs(1);
/// Containers that are asked for at a time.
const AT_ONCE: usize = 4;
/// Sampling all containers is given up after this time.
const SAMPLING_MAX: Duration = Duration::from_secs(15);

/// The origin of the samples' times.
static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// What all containers of the instance use together.
pub(super) async fn measure(runtime: &DockerRuntime) -> Option<Usage> {
    let earlier = samples(runtime).await?;
    tokio::time::sleep(SPAN).await;
    let (mut cpu, mut memory_bytes) = (0, 0);
    for after in samples(runtime).await? {
        if let Some(before) =
            earlier.iter().find(|one| one.task_id == after.task_id && one.container == after.container)
        {
            cpu += after.cpu_micros.saturating_sub(before.cpu_micros) * 1_024 / ((after.at - before.at) * 1_000).max(1);
            memory_bytes += after.memory_bytes;
        }
    }
    Some(Usage { cpu: u32::try_from(cpu).ok()?, memory_mib: u32::try_from(memory_bytes.div_ceil(1 << 20)).ok()? })
}

pub(super) async fn samples(runtime: &DockerRuntime) -> Option<Vec<ContainerSample>> {
    let sampling = async {
        let options = ListContainersOptionsBuilder::default().filters(&runtime.mine()).build();
        let running = connection::list(&runtime.docker, options).await.ok()?;
        let all: Vec<_> = stream::iter(running).map(|one| sample(runtime, one)).buffered(AT_ONCE).collect().await;
        Some(all.into_iter().flatten().collect())
    };
    tokio::time::timeout(SAMPLING_MAX, sampling).await.ok()?
}

async fn sample(runtime: &DockerRuntime, container: ContainerSummary) -> Option<ContainerSample> {
    let (id, mut labels) = (container.id?, container.labels?);
    let (task_id, container) = (short_name(labels.get(LABEL_TASK)?).to_owned(), labels.remove(LABEL_CONTAINER)?);
    // The container that holds a task's namespaces does no work.
    if container.starts_with('~') {
        return None;
    }
    let options = StatsOptionsBuilder::default().stream(false).one_shot(true).build();
    let stats = std::pin::pin!(runtime.docker.stats(&id, Some(options))).next().await?.ok()?;
    let memory = stats.memory_stats?;
    // As `docker stats` counts, with cgroups of version 1 and 2.
    let details = memory.stats.unwrap_or_default();
    let cache =
        details.get("total_inactive_file").or_else(|| details.get("inactive_file")).copied().unwrap_or_default();
    Some(ContainerSample {
        task_id,
        container,
        at: u64::try_from(ORIGIN.elapsed().as_millis()).ok()?,
        cpu_micros: stats.cpu_stats?.cpu_usage?.total_usage? / 1_000,
        memory_bytes: memory.usage?.saturating_sub(cache),
        request_cpu_ms: 0,
    })
}
