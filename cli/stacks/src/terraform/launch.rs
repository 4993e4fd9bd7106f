//! Starts Terraform behind the proxy for the AWS provider.

use drydock_client::failure::Failure;
use drydock_client::programs::Purpose;
use drydock_provider::Settings;

use super::state::State;
use super::steps::JOURNAL_FILE;
use super::workspace::{Prepared, Workspace};
use crate::files;
use crate::tool::Tool;

/// Much of an `apply` is the provider's idle waiting, which the default of 10 would queue up.
const PARALLELISM: &str = "-parallelism=32";

/// The prepared command line, to which further arguments can be added.
pub(super) fn command(workspace: &Workspace<'_>, prepared: &Prepared) -> Result<Tool, Failure> {
    let site = workspace.site;
    let runner = &workspace.runner;
    let mut command = match workspace.aws_provider()? {
        None => runner.command(&workspace.executable, &workspace.root, Purpose::Terraform),
        Some((locked, program)) => {
            let lookups = prepared.configuration.lookups();
            let mut types = State::read(site)?.types;
            types.extend(prepared.configuration.blocks().iter().map(|block| block.type_name.clone()));
            types.extend(lookups.iter().map(|lookup| lookup.type_name.clone()));
            let settings = Settings {
                major_version: locked.version.split('.').next().and_then(|major| major.parse().ok()).unwrap_or(0),
                source: locked.source,
                program,
                controllers: site.context.client.addresses().to_vec(),
                aws_address: runner.endpoint.address.clone(),
                region: runner.endpoint.region.clone(),
                account: runner.endpoint.account.clone(),
                ledger: site.ledger.clone(),
                saved_account: site.share_saved_account()?,
                values: site.account.values.clone(),
                types,
                lookups,
                is_check: site.is_check,
                retries_placeholders: prepared.retries_placeholders,
                build_lock: site.build_lock.clone(),
                journal: site.change.is_some().then(|| site.state_folder.join(JOURNAL_FILE)),
            };
            let settings_file = runner.folder.join("proxy.json");
            files::write_json(&settings_file, &settings)?;
            let mut command = runner.proxy_command(&workspace.root)?;
            command.arg("provider-proxy").arg(settings_file).arg("--").arg(&workspace.executable);
            command
        }
    };
    if site.is_check {
        // The tools of an interrupted check are killed, and would leave their sockets behind.
        command.env("TMPDIR", site.ledger.with_file_name(""));
    }
    command.args(prepared.command.as_std().get_args()).arg(PARALLELISM);
    Ok(command)
}
