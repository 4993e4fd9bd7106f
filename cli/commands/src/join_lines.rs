//! The lines that an operator pastes on other machines to join them to a closed cluster.

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use drydock_client::client::{Client, Kind};
use drydock_client::failure::Failure;
use drydock_client::login::Login;
use drydock_client::output;
use drydock_client::runtime::on_one_thread;
use drydock_explain::defaults::{DEFAULT_ACCOUNT, DEFAULT_REGION};
use drydock_proto::control::{CreateTokenRequest, CreateTokenResponse};

use crate::token_flags::VARIABLE;

/// The pause between two checks for a new controller's first certificate.
const CERTIFICATE_POLL: Duration = Duration::from_millis(100);
/// The first tokens are valid for an hour.
const VALID_SECONDS: u64 = 3_600;

/// The command that starts a member with this token.
pub(crate) fn line(role: &str, created: &CreateTokenResponse) -> String {
    let flags = match role {
        "controller" => controller_flags(created),
        _ => created.controllers.join(","),
    };
    format!("{VARIABLE}={} drydock {role} --join {flags}", created.token)
}

/// A controller is refused unless it has the cluster's region and account id. Controllers of earlier versions report neither.
fn controller_flags(created: &CreateTokenResponse) -> String {
    let mut words = vec![created.controllers.first().map_or("", String::as_str)];
    for (flag, value, default) in
        [("--region", &created.region, DEFAULT_REGION), ("--account-id", &created.account_id, DEFAULT_ACCOUNT)]
    {
        if !value.is_empty() && value != default {
            words.extend([flag, value.as_str()]);
        }
    }
    words.extend(["--address", "ADDRESS"]);
    words.join(" ")
}

/// Whether `--init` prints join lines: only at the first start, and only on a terminal, because tokens must stay out of logs.
pub fn are_due(data_dir: &Path) -> bool {
    std::io::stdout().is_terminal() && Login::of_member(data_dir).is_none()
}

/// Prints the lines for a cluster of three machines as soon as the controller in this folder has founded it. Returns at once.
pub fn print_when_founded(data_dir: PathBuf) {
    std::thread::spawn(move || {
        if let Err(failure) = on_one_thread(create_and_print(&data_dir)) {
            output::complain(&format!(
                "warning: the join lines can't be shown: {failure}\nRun `drydock token create`.\n"
            ));
        }
    });
}

async fn create_and_print(data_dir: &Path) -> Result<(), Failure> {
    let login = loop {
        match Login::of_member(data_dir) {
            Some(login) => break login,
            None => tokio::time::sleep(CERTIFICATE_POLL).await,
        }
    };
    let client = Client::new(&login.controllers.join(","), false)?.logged_in(login);
    let create = async |role: &str, uses| {
        let request =
            CreateTokenRequest { role: role.to_owned(), uses, valid_seconds: VALID_SECONDS, name: String::new() };
        client.ask(Kind::Once, request).await.map(|created| line(role, &created))
    };
    let (controller, agent) = (create("controller", 2).await?, create("agent", 3).await?);
    output::print(&format!(
        "\nThe cluster is ready.\n\n\
         To add a controller, run this on up to two other machines, each with its own address:\n{controller}\n\n\
         To add an agent, run this on up to three machines:\n{agent}\n\n\
         These tokens expire in an hour. `drydock token create` makes more.\n\n"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_controllers_line_has_the_region_and_account_unless_they_are_the_defaults() {
        let created = |region: &str, account_id: &str| CreateTokenResponse {
            token: "dd1.x".to_owned(),
            controllers: vec!["a:7700".to_owned(), "b:7700".to_owned()],
            region: region.to_owned(),
            account_id: account_id.to_owned(),
        };
        let plain = "DRYDOCK_JOIN_TOKEN=dd1.x drydock controller --join a:7700 --address ADDRESS";
        assert_eq!(line("controller", &created("us-east-1", "000000000000")), plain);
        assert_eq!(line("controller", &created("", "")), plain);
        let custom = created("eu-west-1", "123456789012");
        assert_eq!(
            line("controller", &custom),
            plain.replace("--address", "--region eu-west-1 --account-id 123456789012 --address")
        );
        assert_eq!(line("agent", &custom), "DRYDOCK_JOIN_TOKEN=dd1.x drydock agent --join a:7700,b:7700");
    }
}
