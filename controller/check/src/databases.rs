//! Finds the task definitions that turn TLS off for a database that requires it on RDS.

use std::collections::BTreeMap;

use drydock_databases::{Database, databases};
use drydock_proto::ecs::ContainerDefinition;

use crate::{Account, Consequence, Draft, FindingResource, Report, Rule, Unreadable, Verdict, Workload};

const WITHOUT_TLS: Rule = Rule {
    name: "database-without-tls",
    meaning: "A client doesn't use TLS for a database that requires it on RDS.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &["no pg_hba.conf entry for host", "no encryption"],
};

pub(crate) const RULES: &[&Rule] = &[&WITHOUT_TLS];

/// How PostgreSQL's drivers are told not to use TLS, in the form of [`settings`].
const TLS_OFF: &[&str] = &["sslmode=disable", "ssl=false", "ssl=disable"];
/// The parts of a variable's name that tie it to a database.
const DATABASE_WORDS: &[&str] = &["pg", "postgres", "db", "database"];

pub(crate) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    let databases = databases(account.query.state, account.query.scope);
    let strict = databases.iter().filter(|database| database.requires_tls != Some(false));
    let by_host: BTreeMap<&str, &Database> =
        strict.flat_map(|database| database.hosts.iter().map(move |host| (host.as_str(), database))).collect();
    if by_host.is_empty() {
        return Ok(());
    }
    for workload in account.workloads()? {
        for container in &workload.definition.container_definitions {
            for database in plain_destinations(container, &by_host) {
                let sentence =
                    format!("The container {} has the database's address, and turns TLS off.", container.name());
                // A variable isn't a connection.
                let draft = without_tls(account, Verdict::Hint, Some(workload), database).evidence(sentence);
                report.add(draft.affects(&workload.resource));
            }
        }
    }
    Ok(())
}

/// A container's variables as `name=value` and the words of its command, in lower case and with one spelling of `sslmode`.
pub(crate) fn settings(container: &ContainerDefinition) -> impl Iterator<Item = String> {
    let variables = container.environment.iter().map(|variable| format!("{}={}", variable.name(), variable.value()));
    let texts = variables.chain(container.command.iter().cloned());
    texts.map(|text| text.to_lowercase().replace("ssl_mode", "sslmode").replace("ssl mode", "sslmode"))
}

fn plain_destinations<'d>(
    container: &ContainerDefinition,
    by_host: &BTreeMap<&str, &'d Database>,
) -> Vec<&'d Database> {
    let turns_tls_off = |text: &str| TLS_OFF.iter().any(|setting| text.contains(setting));
    // A variable such as PGSSLMODE applies to a host in another variable, whereas a connection string speaks only for itself.
    let is_off_for_all = settings(container).any(|text| {
        text.matches('=').count() == 1 && turns_tls_off(&text) && DATABASE_WORDS.iter().any(|word| text.contains(word))
    });
    let mut destinations = Vec::new();
    for text in settings(container).filter(|text| turns_tls_off(text) || (is_off_for_all && !text.contains("sslmode=")))
    {
        let names = text.split(|letter: char| !letter.is_ascii_alphanumeric() && !".-".contains(letter));
        destinations.extend(names.filter_map(|name| by_host.get(name).copied()));
    }
    destinations
}

pub(crate) fn resource(account: &Account<'_>, database: &Database) -> FindingResource {
    account.resource(database.resource_type, &database.arn, &database.identifier)
}

/// The finding is about the client's task definition, or about the database if the client is unknown.
pub(crate) fn without_tls(
    account: &Account<'_>,
    verdict: Verdict,
    client: Option<&Workload<'_>>,
    database: &Database,
) -> Draft {
    let server = resource(account, database);
    let name = &database.identifier;
    if database.requires_tls.is_none() {
        let cause = format!("A client doesn't use TLS, and the rds.force_ssl of the database {name} is unknown.");
        return WITHOUT_TLS.not_checked(server, cause);
    }
    let owner = client.map_or(&server, |workload| &workload.definition_resource);
    let draft = WITHOUT_TLS
        .found(verdict, owner.clone(), format!("A client of the database {name} doesn't use TLS, which RDS requires."))
        .symptom("The connection fails with \"no pg_hba.conf entry for host …, no encryption\".")
        .evidence("The parameter rds.force_ssl is 1, which is the default from PostgreSQL 15 and Aurora PostgreSQL 17 on.")
        .fix("Turn TLS on in the client, for example with sslmode=require, or set rds.force_ssl to 0 in a parameter group.");
    match client {
        Some(workload) => draft.breaks(&workload.resource, &server),
        None => draft,
    }
}
