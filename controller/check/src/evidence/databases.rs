//! What a database has accepted here, and would refuse on RDS.

use std::collections::BTreeMap;

use drydock_databases::{Database, databases};
use drydock_proto::agent::Observation;
use drydock_proto::agent::observation::Fact;

use super::Scene;
use crate::databases::{resource, settings, without_tls};
use crate::{Consequence, Draft, Report, Rule, Unreadable, Verdict};

pub(super) const NEEDS_SUPERUSER: Rule = Rule {
    name: "database-superuser",
    meaning: "A statement needs a superuser, and the master user of RDS isn't one.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &["must be member of role", "must be able to SET ROLE", "must be superuser"],
};

/// A client that isn't one of the user's tasks can't be seen to be replaced, so it counts for this long.
const UNKNOWN_CLIENT_MS: u64 = 5 * 60 * 1_000;

/// A kind of statement that the database's script looks for.
struct Statement {
    kind: &'static str,
    cause: &'static str,
    symptom: &'static str,
    fix: &'static str,
}

const STATEMENTS: &[Statement] = &[
    Statement {
        kind: "foreign-owner",
        cause: "The master user gave a database or a schema to a role of which it isn't a member.",
        symptom: "The statement fails with \"must be member of role\", or with \"must be able to SET ROLE\" from version 16 on.",
        fix: "Grant the owner's role to the master user before that statement.",
    },
    Statement {
        kind: "superuser-role",
        cause: "A role was made a superuser.",
        symptom: "The statement fails with \"must be superuser\" or \"permission denied\".",
        fix: "Grant rds_superuser to the role instead.",
    },
    Statement {
        kind: "alter-system",
        cause: "A parameter was set with ALTER SYSTEM.",
        symptom: "The statement is refused.",
        fix: "Set the parameter in a parameter group.",
    },
    Statement {
        kind: "server-file",
        cause: "A COPY statement used a file or a program of the server.",
        symptom: "The statement fails with \"must be superuser\" or \"permission denied to COPY\".",
        fix: "Copy from STDIN or to STDOUT, as psql's \\copy does.",
    },
    Statement {
        kind: "untrusted-extension",
        cause: "An extension that reaches the server's files was installed.",
        symptom: "CREATE EXTENSION fails, because RDS doesn't offer the extension.",
        fix: "Do without adminpack, file_fdw and the untrusted languages.",
    },
];

pub(super) fn examine(scene: &Scene<'_, '_>, report: &mut Report) -> Result<(), Unreadable> {
    let account = scene.account;
    let databases = databases(account.query.state, account.query.scope);
    let by_task: BTreeMap<_, _> = databases.iter().filter_map(|database| Some((database.task?, database))).collect();
    for observation in &scene.evidence.observations {
        let Some(database) = scene.task(&observation.task_id).and_then(|task| by_task.get(&task.key)) else { continue };
        let draft = match &observation.fact {
            Some(Fact::UnencryptedClient(client)) if database.requires_tls != Some(false) => {
                unencrypted_client(scene, database, &client.address, observation)
            }
            Some(Fact::SuperuserStatement(seen)) if scene.focus.is_none() => {
                superuser_statement(scene, database, &seen.kind)
            }
            _ => None,
        };
        if let Some(draft) = draft {
            report.add(draft);
        }
    }
    for database in by_task.values().filter(|database| !database.restricts_master && scene.focus.is_none()) {
        let cause = "The master user is a superuser here, and not every statement that RDS would refuse is recognised.";
        let fix = "Create the database under `drydock up --like-aws`, and run the migrations there.";
        report.add(NEEDS_SUPERUSER.not_checked(resource(account, database), cause).fix(fix));
    }
    Ok(())
}

fn superuser_statement(scene: &Scene<'_, '_>, database: &Database, kind: &str) -> Option<Draft> {
    let statement = STATEMENTS.iter().find(|statement| statement.kind == kind)?;
    let draft = NEEDS_SUPERUSER
        .would_fail(resource(scene.account, database), statement.cause)
        .symptom(statement.symptom)
        .evidence("Only a superuser may do that. The master user is one here, but not on RDS.");
    Some(draft.fix(statement.fix))
}

fn unencrypted_client(
    scene: &Scene<'_, '_>,
    database: &Database,
    address: &str,
    observation: &Observation,
) -> Option<Draft> {
    let sentence = format!("The database has accepted a login without TLS from {address}.");
    // An address passes to another task once its holder is gone.
    let holder = scene.task_at(address, observation).filter(|task| task.times.created_at <= scene.time_of(observation));
    let state = scene.account.query.state;
    let Some(task) = holder.filter(|task| state.cluster(task.key.cluster).is_some_and(|cluster| cluster.is_listed()))
    else {
        // The client may be a person's own tool.
        let is_relevant = observation.age_ms < UNKNOWN_CLIENT_MS && scene.focus.is_none();
        return is_relevant.then(|| without_tls(scene.account, Verdict::Hint, None, database).evidence(sentence));
    };
    // The replacement of a task may have got another connection string from a secret.
    if task.service.is_some() && task.is_told_to_stop() && !scene.still_matters(task, observation) {
        return None;
    }
    let suspect = scene.current(task)?;
    // Such a client repeats a refused login with TLS.
    let mut client_settings = suspect.workload.definition.container_definitions.iter().flat_map(settings);
    if client_settings.any(|text| text.contains("sslmode=allow")) {
        return None;
    }
    let draft = without_tls(scene.account, Verdict::WouldFailOnAws, Some(&suspect.workload), database);
    Some(suspect.suffers(draft.evidence(sentence)))
}
