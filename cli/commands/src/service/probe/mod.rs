//! `drydock service deploy --probe`: sends requests through the load balancer during a deployment, and reports those that fail.

mod report;
mod sender;
mod target;

use std::time::Duration;

use clap::Args;
use drydock_client::context::Context;
use drydock_client::failure::{EXIT_INTERRUPTED, Failure};
use drydock_client::flags;
use drydock_client::output::reminder::Reminder;
use drydock_edge::probe::{Destination, Fault};
use drydock_proto::ecs::Service;
use serde::Serialize;

use self::report::Report;
use self::sender::Sender;
use self::target::Target;
use crate::shared::interrupt;
use crate::shared::lines::service_line;
use crate::shared::wait::{Wait, waited};

/// Requests a second. Each has its own connection, so a higher rate would use up the machine's ports.
const RATE_MAX: i64 = 200;
/// How long requests continue after a deployment. It can complete right after its last task got traffic, before any request reached that task.
const AFTER_COMPLETION: Duration = Duration::from_secs(2);

/// The requests to send during a deployment.
#[derive(Debug, Clone, Args)]
pub(super) struct ProbeFlags {
    /// Sends GET requests for this path or URL through the load balancer until the deployment ends, and reports how many failed and why.
    /// Implies --wait. Exits with code 1 if a request failed.
    #[arg(long, value_name = "PATH", value_parser = path_or_url)]
    probe: Option<String>,
    /// The probe's requests a second.
    #[arg(long, value_name = "NUMBER", default_value_t = 10, requires = "probe", value_parser = clap::value_parser!(u32).range(1..=RATE_MAX))]
    probe_rate: u32,
    /// The time after which a request of the probe counts as failed.
    #[arg(long, value_name = "TIME", default_value = "2m", requires = "probe", value_parser = flags::duration)]
    probe_timeout: Duration,
}

fn path_or_url(text: &str) -> Result<String, String> {
    let url = if text.starts_with('/') { format!("http://localhost{text}") } else { text.to_owned() };
    match Destination::parse(&url) {
        Some(_) => Ok(text.to_owned()),
        None => Err("write a path such as /health, or an HTTP URL, with spaces percent-encoded".to_owned()),
    }
}

/// A probe that knows where its requests go.
#[derive(Debug)]
pub(super) struct Probe {
    target: Target,
    rate: u32,
    timeout: Duration,
}

#[derive(Serialize)]
struct Output<'a> {
    /// Absent if the deployment didn't complete.
    #[serde(skip_serializing_if = "Option::is_none")]
    service: Option<&'a Service>,
    probe: &'a Report,
}

impl ProbeFlags {
    /// The probe of a service, if the flags ask for one.
    pub(super) async fn prepare(&self, context: &Context, service: &str) -> Result<Option<Probe>, Failure> {
        let Some(path) = &self.probe else { return Ok(None) };
        let target = Box::pin(target::find(context, service, path)).await?;
        Ok(Some(Probe { target, rate: self.probe_rate, timeout: self.probe_timeout }))
    }
}

impl Probe {
    /// Sends requests from before `start` begins a deployment until that deployment has ended.
    pub(super) async fn around(
        self,
        context: &Context,
        start: impl Future<Output = Result<Service, Failure>>,
        wait: Wait,
    ) -> Result<(), Failure> {
        // The sender runs during the first request, so that slow requests of every age are in flight when the deployment starts.
        let sender = Sender::start(self.target.destination.clone(), self.rate, self.timeout);
        self.try_once(context).await?;
        let service = start.await?;
        let mut outcome = waited(context, &service, wait).await;

        let reminder = Reminder::start("the probe's last responses");
        if outcome.is_ok() && tokio::time::timeout(AFTER_COMPLETION, interrupt::pressed()).await.is_ok() {
            outcome = Err(Failure::Ended(EXIT_INTERRUPTED));
        }
        let interruption = async {
            if !matches!(outcome, Err(Failure::Ended(_))) {
                interrupt::pressed().await;
            }
        };
        let tally = sender.finish(interruption).await?;
        drop(reminder);
        if tally.unfinished > 0 && outcome.is_ok() {
            outcome = Err(Failure::Ended(EXIT_INTERRUPTED));
        }

        let report = Report::new(&self.target.url, &tally, &self.target.settings);
        let output = Output { service: outcome.as_ref().ok(), probe: &report };
        context.screen.answer_line(&output, || {
            let mut lines = report.lines();
            lines.extend(output.service.map(|service| service_line("deployed", Some(service), context.screen.room())));
            context.typed(&lines.join("\n"))
        })?;
        outcome?;
        if report.failed > 0 {
            return Err(Failure::Partly("the deployment completed, but requests failed".to_owned()));
        }
        Ok(())
    }

    /// Refuses a probe that can't succeed, because its failures would be blamed on the deployment.
    async fn try_once(&self, context: &Context) -> Result<(), Failure> {
        let url = &self.target.url;
        let _reminder = Reminder::start(format!("the first response of {url}"));
        let Err(fault) = self.target.destination.get(self.timeout).await else { return Ok(()) };
        let problem = format!("{url} fails before the deployment: {}", report::reason(fault));
        let advice = match fault {
            // The deployment may be the repair of this failure.
            Fault::Application(500..) | Fault::Balancer(500..) | Fault::Interrupted => {
                context.screen.note(&format!("warning: {problem}"));
                return Ok(());
            }
            Fault::Application(_) | Fault::Balancer(_) => "Choose a path that answers a GET without credentials",
            Fault::TimedOut => "Choose another path, or a longer --probe-timeout",
            Fault::Unreachable(_) => "Start an edge on this machine, or give --probe the URL of another edge",
        };
        Err(Failure::Partly(format!("{problem}. Nothing was deployed. {advice}")))
    }
}
