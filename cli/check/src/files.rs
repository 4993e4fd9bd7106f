//! Examines files in a sandbox, with a temporary controller if a tool needs one.

use drydock_client::client::Client;
use drydock_client::context::Context;
use drydock_client::failure::{EXIT_INTERRUPTED, Failure};
use drydock_client::options::{CLUSTER_DEFAULT, ENDPOINT_DEFAULT};
use drydock_client::output::Screen;
use drydock_client::runtime::{on_one_thread, stop_signal};
use drydock_local::HAS_SERVERS;
use drydock_local::projects::state;
use drydock_local::temporary::Cluster;
use drydock_local::up::console::Console;
use drydock_stacks::earlier::Base;
use drydock_stacks::examination::{Examination, Request};

use super::{Arguments, Verb, path, report};

pub(super) async fn run(arguments: &Arguments, region: Option<&str>, screen: Screen) -> Result<(), Failure> {
    // A signal must not end the process before it has removed its folders.
    let interruption = stop_signal();
    let examination = prepare(arguments, region, &screen)?;
    if let Some(Verb::Path(path)) = &arguments.verb {
        let follow = async |context| path::in_templates(path, &examination.deploy_templates(context).await?, &screen);
        return confined(&examination, ENDPOINT_DEFAULT, screen, interruption, follow);
    }
    let examine = |endpoints: &str| {
        confined(&examination, endpoints, screen, interruption, async |context| examination.run(context).await)
    };
    let response = if !examination.needs_cluster() {
        // The client never connects.
        examine(ENDPOINT_DEFAULT)
    } else if HAS_SERVERS {
        let console = Console::new(&screen);
        let account = examination.account().clone();
        let (mut cluster, _notices) = Cluster::without_instances(account.region, account.id)?;
        // A stack could otherwise have its controller send requests to the user's other clusters, as an SNS subscription does.
        examination.limit_ports(&cluster.ports()).map_err(Failure::system("can't limit the cluster's ports"))?;
        let started = cluster.start(screen, &console).await;
        let response = started.and_then(|context| examine(&context.client.addresses().join(",")));
        cluster.end(&console).await;
        response
    } else {
        Err(Failure::Usage("a check of Terraform or the CDK needs Linux: run it in Drydock's image".to_owned()))
    };
    report(arguments, response?, examination.main_file().as_deref(), &screen)
}

fn prepare<'a>(arguments: &'a Arguments, region: Option<&'a str>, screen: &Screen) -> Result<Examination<'a>, Failure> {
    let (files, options) = (arguments.files()?, arguments.given_templates());
    let base = arguments.against.as_ref().map(|name| Base::open(name, files.paths())).transpose()?;
    let sandbox = arguments.sandbox(base.as_ref())?;
    sandbox.examine(&[], || {
        let request = Request {
            files,
            stack: options.stack.as_deref(),
            account_id: options.account_id.as_deref(),
            region,
            saved_account: options.saved_account(region)?,
            inputs: &options.inputs,
            base,
            downloads: state::projects_folder().ok(),
        };
        Examination::prepare(request, sandbox.clone(), screen)
    })
}

/// The sandbox's thread has a runtime of its own, and so needs a client of its own.
fn confined<T: Send>(
    examination: &Examination<'_>,
    endpoints: &str,
    screen: Screen,
    interruption: impl Future<Output = ()> + Send,
    work: impl AsyncFnOnce(Context) -> Result<T, Failure> + Send,
) -> Result<T, Failure> {
    examination.confined(|| {
        on_one_thread(async {
            let client = Client::new(endpoints, false)?;
            let context = Context { client, screen, cluster: CLUSTER_DEFAULT.to_owned(), cluster_is_named: false };
            tokio::select! {
                result = Box::pin(work(context)) => result,
                () = interruption => Err(Failure::Ended(EXIT_INTERRUPTED)),
            }
        })
    })
}
