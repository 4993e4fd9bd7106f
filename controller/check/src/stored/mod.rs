//! Lists the settings that Drydock stores and returns, but that have no effect here. Each service declares its own.

pub(crate) mod in_use;

use drydock_kit::Registry;
use drydock_kit::stored::{self, InTasks, Kind, Setting, Source};
use drydock_kit::table::GLOBAL_REGION;
use serde_json::{Value, json};

use crate::{Account, Consequence, Report, Rule, Starter, Unreadable, Workload};

pub(crate) const RULES: &[&Rule] = &[&STORED_ONLY];

const STORED_ONLY: Rule = Rule {
    name: "stored-only",
    meaning: "Drydock stores a setting and returns it, but the setting has no effect here.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};

pub(crate) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    let registry = Registry::of(account.query.state);
    // One unreadable kind must not hide the settings of the others.
    let mut outcome = Ok(());
    for kind in registry.services().flat_map(|service| service.stored) {
        outcome = outcome.and(examine_kind(account, kind, report));
    }
    for workload in account.workloads()? {
        examine_workload(registry, workload, report);
    }
    outcome
}

fn examine_kind(account: &Account<'_>, kind: &Kind, report: &mut Report) -> Result<(), Unreadable> {
    if matches!(kind.source, Source::Global(_)) && !account.is_offline() && account.query.scope.region != GLOBAL_REGION
    {
        return Ok(());
    }
    for description in kind.descriptions(&account.reader())? {
        for cause in causes(kind.settings, &description) {
            let Some(id) = description[kind.id].as_str() else {
                return Err(Unreadable::Malformed(kind.resource_type.to_owned(), format!("{} is missing", kind.id)));
            };
            let name = description[kind.name].as_str().unwrap_or(id);
            report.add(STORED_ONLY.not_checked(account.resource(kind.resource_type, id, name), cause));
        }
    }
    Ok(())
}

fn examine_workload(registry: &Registry, workload: &Workload<'_>, report: &mut Report) {
    let tasks = stored::Workload {
        definition: &workload.definition,
        launch_type: workload.launch_type,
        ebs_volume: workload.ebs_volume.as_ref(),
        service_connect: match workload.starter {
            Starter::Service(_, revision) => revision.document.service_connect_configuration.as_ref(),
            Starter::Task(_) | Starter::Automation | Starter::Daemon => None,
        },
    };
    for declaration in registry.services().flat_map(|service| service.stored_in_tasks) {
        let (resource, causes) = match declaration {
            InTasks::Definition(settings) => {
                (&workload.definition_resource, causes(settings, &json!(tasks.definition)))
            }
            InTasks::Starter(describe, settings) => (&workload.resource, causes(settings, &describe(&tasks))),
            InTasks::Remark(remark) => (&workload.definition_resource, remark(&tasks).into_iter().collect()),
        };
        for cause in causes {
            report.add(STORED_ONLY.not_checked(resource.clone(), cause));
        }
    }
}

fn causes(settings: &[Setting], description: &Value) -> Vec<String> {
    settings.iter().filter(|setting| setting.is_used_by(description)).map(Setting::cause).collect()
}
