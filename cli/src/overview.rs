//! The layout of `drydock --help`: the daily commands first, and the others in groups. clap has only one list of subcommands.

use std::fmt::Write as _;

use clap::Command;

/// The commands of a working day, each with a summary that fits a line.
const DAILY: [(&str, &str); 11] = [
    ("init", "Proposes a drydock.yaml for the project in this folder"),
    ("dev", "Builds and runs the project, and updates it when you save a file"),
    ("check", "Shows what fails here and what would fail on AWS"),
    ("ps", "Lists what runs, with its URLs"),
    ("logs", "Shows the logs of services, tasks and functions"),
    ("run", "Runs a command, such as a migration or a console, in a new task"),
    ("exec", "Runs a command or a shell in a running task"),
    ("restart", "Replaces the tasks of services, without an outage"),
    ("forward", "Opens a local port to a database, a cache or a service"),
    ("simulate", "Rehearses a deployment"),
    ("down", "Stops the project's cluster, and keeps its data"),
];

/// All other commands, by the heading of their group.
const GROUPS: [(&str, &str); 6] = [
    ("More for a project", "stop start status events mail ci compose account"),
    (
        "Services and tasks",
        "service service-deployment task task-definition task-set daemon cluster capacity-provider volume",
    ),
    ("Traffic", "load-balancer listener target-group gateway discover"),
    ("Other resources", "stack database secret parameter automation names account-setting"),
    ("Running and securing a cluster", "up controller agent edge container-instance attribute trust token user audit"),
    ("This program", "doctor completion manual version"),
];

const EXAMPLE: &str = "  $ drydock check .                  needs neither Docker nor an AWS account
  $ drydock init && drydock dev      runs the application
  $ drydock check . --against main   checks a change";
const OPTIONS: &str = "  -h, --help     Prints help
  -V, --version  Prints the version";

/// Gives the top command its overview. Scripts find the commands between the headings that end in a colon, so the groups' titles have none.
pub(crate) fn arrange(command: Command) -> Command {
    let styles = command.get_styles();
    let (heading, literal) = (*styles.get_header(), *styles.get_literal());
    let about = command.get_about().map(ToString::to_string).unwrap_or_default();
    let long_about = command.get_long_about().map(ToString::to_string).unwrap_or_default();
    let exit_codes = long_about.split("\n\n").nth(1).unwrap_or_default();
    let mut text = format!("{about}.\n\n{{usage-heading}} {{usage}}\n\n{heading}Commands:{heading:#}\n");
    for (name, summary) in DAILY {
        let _ = writeln!(text, "  {literal}{name:8}{literal:#}  {summary}");
    }
    let _ = write!(text, "\n{heading}To begin, in your repository{heading:#}\n{EXAMPLE}\n");
    for (title, names) in GROUPS {
        let _ = writeln!(text, "\n{heading}{title}{heading:#}");
        for found in names.split(' ').filter_map(|name| command.find_subcommand(name)) {
            let summary = found.get_about().map(ToString::to_string).unwrap_or_default();
            let alias =
                found.get_visible_aliases().next().map(|alias| format!(" [alias: {alias}]")).unwrap_or_default();
            let _ = writeln!(text, "  {literal}{:18}{literal:#}  {summary}{alias}", found.get_name());
        }
    }
    let _ = write!(text, "\n{heading}Options:{heading:#}\n{OPTIONS}\n");
    let _ = write!(text, "\n`drydock help COMMAND` describes a command.\n\n{exit_codes}{{after-help}}");
    command.help_template(text)
}

#[cfg(test)]
mod tests {
    use super::{DAILY, GROUPS};

    #[test]
    fn the_overview_lists_each_command_once() {
        let command = crate::arguments::command();
        let mut visible: Vec<&str> =
            command.get_subcommands().filter(|one| !one.is_hide_set()).map(|one| one.get_name()).collect();
        let grouped = GROUPS.iter().flat_map(|(_, names)| names.split(' '));
        let mut listed: Vec<&str> = DAILY.iter().map(|(name, _)| *name).chain(grouped).collect();
        visible.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, visible);
        let help = command.clone().render_long_help().to_string();
        let place = |text: &str| help.find(text).unwrap_or_else(|| panic!("{text} isn't in {help}"));
        assert!(
            place("would fail on AWS") < place("  dev ")
                && place("  down ") < place("  audit ")
                && place("  audit ") < place("Exit codes")
        );
    }
}
