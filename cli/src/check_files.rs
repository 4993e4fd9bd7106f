//! `drydock check PATH`: examines a project's files, with a controller of its own if a tool needs one.

use drydock_client::client::Client;
use drydock_client::context::Context;
use drydock_client::failure::{EXIT_INTERRUPTED, Failure};
use drydock_client::options::{CLUSTER_DEFAULT, ENDPOINT_DEFAULT, Options};
use drydock_client::output::Screen;
use drydock_client::runtime::stop_signal;
use drydock_commands::check::{self, Arguments};
use drydock_dev::check::Examination;
use drydock_local::HAS_SERVERS;
use drydock_local::up::console::Console;

use crate::ci::cluster::Cluster;

pub(crate) async fn run(arguments: &Arguments, options: &Options, screen: Screen) -> Result<(), Failure> {
    // A signal must not end the process before it has removed its folders.
    let interruption = stop_signal();
    let examination = Examination::prepare(arguments, options.region.as_deref(), &screen)?;
    let examine = async |context| {
        tokio::select! {
            response = Box::pin(examination.run(context)) => response,
            () = interruption => Err(Failure::Ended(EXIT_INTERRUPTED)),
        }
    };
    let response = if !examination.needs_cluster() {
        // The client never connects.
        let client = Client::new(ENDPOINT_DEFAULT, false)?;
        examine(Context { client, screen, cluster: CLUSTER_DEFAULT.to_owned(), cluster_is_named: false }).await
    } else if HAS_SERVERS {
        let console = Console::new(&screen);
        let account = examination.account().clone();
        let (mut cluster, _notices) = Cluster::without_instances(account.region, account.id)?;
        let response = match cluster.start(screen, &console).await {
            Ok(context) => examine(context).await,
            Err(failure) => Err(failure),
        };
        cluster.end(&console).await;
        response
    } else {
        Err(Failure::Usage("a check of Terraform or the CDK needs Linux: run it in Drydock's image".to_owned()))
    };
    check::report(arguments, response?, examination.main_file().as_deref(), &screen)
}
