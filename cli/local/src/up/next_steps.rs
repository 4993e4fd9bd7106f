//! What somebody may type once `up` is ready: each line works with what is there now. Pure.

use std::path::Path;

use drydock_client::options::ENDPOINT_DEFAULT;

use super::layout::Layout;

/// The definition of the README's example, in a clone.
const DEFINITION: &str = "examples/web/task-definition.json";

/// `up --detach` waits for this line, also from the images of other releases.
pub(super) const LAST_LINE: &str = "Ctrl-C stops everything.";

/// What there is to try things with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// Nothing yet.
    Nothing,
    /// Tasks that have ended.
    Job,
    /// A service, with where it answers as far as that is known.
    Service {
        /// Its name.
        name: String,
        /// The options that select its cluster and region, each after a space; empty for the usual ones.
        options: String,
        /// Such as `http://127.31.0.1`.
        address: Option<String>,
    },
}

/// Commands, a line each. `only_address` is the published port of a cluster in a container.
#[must_use]
pub fn next_steps(layout: &Layout, only_address: Option<&str>, subject: &Subject) -> String {
    let mut out = String::from("\nnow try:\n");
    let mut line = |text: &str| out.push_str(&format!("  {text}\n"));
    let endpoint = only_address.map_or_else(|| layout.api_addresses().join(","), str::to_owned);
    if !ENDPOINT_DEFAULT.starts_with(&endpoint) {
        line(&format!("export DRYDOCK_ENDPOINT={endpoint}"));
    }
    line("drydock status");
    match subject {
        Subject::Job => line("drydock task list --desired-status STOPPED"),
        Subject::Service { name, options, address } => {
            if let Some(address) = address {
                line(&format!("curl {address}"));
            }
            line(&format!("drydock service describe {name}{options}"));
            line(&format!("drydock service scale {name} 5 --wait{options}"));
            line(&format!("drydock service deploy {name} --wait{options}"));
        }
        Subject::Nothing => {
            let file = if Path::new(DEFINITION).exists() { DEFINITION } else { "FILE" };
            line(&format!("drydock task-definition register -f {file}"));
            let family = if file == DEFINITION { "web" } else { "FAMILY" };
            line(&format!("drydock service create web -t {family} --desired-count 2 --wait"));
        }
    }
    line("drydock events --follow");
    if let Some(first) = layout.controllers.first() {
        let url = only_address.map_or_else(|| first.aws_url(layout.listen), |address| format!("http://{address}"));
        line(&format!("export AWS_ENDPOINT_URL={url} AWS_DEFAULT_REGION={}", layout.region));
        line("export AWS_ACCESS_KEY_ID=any AWS_SECRET_ACCESS_KEY=any");
        line("aws ecs list-services");
    }
    if !layout.fast && layout.healthy_after_ms.is_none() && *subject != Subject::Job {
        out.push_str("A task counts as healthy after 40 s, as in ECS: with --fast and a new --data-dir after 2 s.\n");
    }
    out + LAST_LINE + "\n"
}
