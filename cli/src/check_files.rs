//! `drydock check PATH`: examines a project's files, with a controller of its own if a tool needs one.

use drydock_client::client::Client;
use drydock_client::context::Context;
use drydock_client::failure::{EXIT_INTERRUPTED, Failure};
use drydock_client::options::{CLUSTER_DEFAULT, ENDPOINT_DEFAULT, Options};
use drydock_client::output::Screen;
use drydock_client::runtime::{on_one_thread, stop_signal};
use drydock_commands::check::{self, Arguments};
use drydock_dev::check::Examination;
use drydock_local::HAS_SERVERS;
use drydock_local::up::console::Console;

use crate::ci::cluster::Cluster;

pub(crate) async fn run(arguments: &Arguments, options: &Options, screen: Screen) -> Result<(), Failure> {
    // A signal must not end the process before it has removed its folders.
    let interruption = stop_signal();
    let examination = Examination::prepare(arguments, options.region.as_deref(), &screen)?;
    // The sandbox's thread has a runtime of its own, and so needs a client of its own.
    let examine = |endpoints: &str, cluster: String, cluster_is_named| {
        examination.confined(|| {
            on_one_thread(async {
                let context = Context { client: Client::new(endpoints, false)?, screen, cluster, cluster_is_named };
                tokio::select! {
                    response = Box::pin(examination.run(context)) => response,
                    () = interruption => Err(Failure::Ended(EXIT_INTERRUPTED)),
                }
            })
        })
    };
    let response = if !examination.needs_cluster() {
        // The client never connects.
        examine(ENDPOINT_DEFAULT, CLUSTER_DEFAULT.to_owned(), false)
    } else if HAS_SERVERS {
        let console = Console::new(&screen);
        let account = examination.account().clone();
        let (mut cluster, _notices) = Cluster::without_instances(account.region, account.id)?;
        // A stack could otherwise have its controller send requests to the user's other clusters, as an SNS subscription does.
        examination.limit_ports(&cluster.ports()).map_err(Failure::system("can't limit the cluster's ports"))?;
        let response = match cluster.start(screen, &console).await {
            Ok(context) => examine(&context.client.addresses().join(","), context.cluster, context.cluster_is_named),
            Err(failure) => Err(failure),
        };
        cluster.end(&console).await;
        response
    } else {
        Err(Failure::Usage("a check of Terraform or the CDK needs Linux: run it in Drydock's image".to_owned()))
    };
    check::report(arguments, response?, examination.main_file().as_deref(), &screen)
}
