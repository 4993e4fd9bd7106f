//! `drydock doctor`: tries one correct Fargate service on this machine, and says what the machine lacks. It leaves the user's clusters alone.

mod cluster;
mod machine;
mod report;
mod trial;

use bollard::Docker;
use bollard::query_parameters::RemoveImageOptions;
use clap::Args;
use cluster::Cluster;
use drydock_client::context::Context;
use drydock_client::failure::{EXIT_INTERRUPTED, Failure};
use drydock_client::output::Screen;
use drydock_client::runtime::stop_signal;
use drydock_node_agent::runtime::docker::user;
use report::{Problem, Report, Step};

use crate::up::container::images;
use crate::up::{image, ready};

/// Arguments of the command.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Tries a cluster in Drydock's image, as `up --image` starts it [default: only where `drydock dev` would use the image].
    #[arg(long, value_name = "IMAGE", num_args = 0..=1, default_missing_value = images::LOCAL)]
    image: Option<String>,
}

/// Runs the command.
///
/// # Errors
/// A step has failed, or the user has interrupted it.
pub async fn run(arguments: Arguments, screen: Screen) -> Result<(), Failure> {
    let mut report = Report::new(screen);
    let Some((docker, cluster)) = Box::pin(prepare(&arguments, &mut report)).await else { return report.conclude() };
    let had_image = user::is_there(&docker, image::HELLO).await;
    let interruption = stop_signal();
    let client = report.record(Step::Cluster, Box::pin(cluster.start()).await);
    let trial = async {
        let context = Context { client: client?, screen, cluster: ready::CLUSTER.to_owned(), cluster_is_named: true };
        report.record(Step::Task, start_task(&context, &docker, &cluster).await)?;
        let url = report.record(Step::LoadBalancer, trial::load_balancer(&context).await)?;
        report.record(Step::PrivateName, trial::private_name(&context, &url).await)
    };
    let is_interrupted = tokio::select! {
        _ = Box::pin(trial) => false,
        () = interruption => true,
    };
    if let Err(Problem { cause, fix }) = cluster.remove().await {
        screen.note(&format!("note: {cause}\n{fix}"));
    }
    if !had_image {
        // The image doesn't exist if the trial hasn't made it, and stays if an example has begun to use it.
        drop(docker.remove_image(image::HELLO, None::<RemoveImageOptions>, None).await);
    }
    if is_interrupted { Err(Failure::Ended(EXIT_INTERRUPTED)) } else { report.conclude() }
}

/// The steps before the cluster starts. `None` if one of them has failed.
async fn prepare(arguments: &Arguments, report: &mut Report) -> Option<(Docker, Cluster)> {
    let (docker, location) = report.record(Step::Engine, machine::engine().await)?;
    match machine::tools().await {
        Ok(detail) => report.record(Step::Tools, Ok((detail, ())))?,
        Err(problem) => report.warn(Step::Tools, problem),
    }
    let image = report.record(Step::Network, machine::network(location, arguments.image.as_deref()))?;
    match Cluster::claim(image) {
        Ok(cluster) => Some((docker, cluster)),
        Err(problem) => report.record(Step::Cluster, Err(problem)),
    }
}

async fn start_task(context: &Context, docker: &Docker, cluster: &Cluster) -> Result<(String, ()), Problem> {
    if let Some(image) = cluster.image() {
        return trial::task(context, docker, image).await;
    }
    let import = image::make_hello(docker).await;
    import.map_err(|failure| Problem::new(failure, "Make sure that the engine's disk has room for this program."))?;
    trial::task(context, docker, image::HELLO).await
}
