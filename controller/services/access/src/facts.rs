//! What the deployment of a project knows, and its resources don't show. Only checks read the facts, so they are a document of their
//! own: a project is read for every message to an agent.

use drydock_kit::{Apply, AwsError, Document, Origin, State};
use drydock_proto::control::ProjectFacts;
use drydock_proto::state::LocalProjectRow;
use prost::Message as _;

pub use crate::proto::state::ProjectFactsRow;
use crate::{GLOBAL, ensure};

/// The name of the write that stores a [`ProjectFactsRow`].
pub const PUT: &str = "access:PutProjectFacts";
/// The same for a row that has sealed values or names fields, which earlier releases would drop.
pub const PUT_WITH_SECRETS: &str = "access:PutProjectFactsWithSecrets";
/// Larger facts are refused, because they must fit into one entry of the log.
const FACTS_KIB_MAX: usize = 480;

impl Document for ProjectFactsRow {
    const KIND: &'static str = "dev:facts";
}

/// The facts of all projects, in the order of the projects' names.
#[must_use]
pub fn list(state: &State) -> Vec<ProjectFacts> {
    state.documents::<ProjectFactsRow>(&GLOBAL, "").into_iter().filter_map(|row| row.facts).collect()
}

/// The row of one project, which is empty until it stores some facts.
#[must_use]
pub fn of(state: &State, project: &str) -> ProjectFactsRow {
    let empty = || ProjectFactsRow {
        project: project.to_owned(),
        facts: Some(ProjectFacts::default()),
        sealed_values: Vec::new(),
    };
    state.document(&GLOBAL, project).unwrap_or_else(empty)
}

/// The oldest write that can store a row.
#[must_use]
pub fn write_for(row: &ProjectFactsRow) -> &'static str {
    let is_old = row.sealed_values.is_empty() && row.facts.clone().map(without_fields) == row.facts;
    if is_old { PUT } else { PUT_WITH_SECRETS }
}

/// The facts as [`PUT`] can store them.
#[must_use]
pub fn without_fields(mut facts: ProjectFacts) -> ProjectFacts {
    facts.declarations.iter_mut().for_each(|declaration| declaration.field_lines.clear());
    let of_findings = facts.findings.iter_mut().flat_map(|one| one.resource.iter_mut().chain(&mut one.affected));
    of_findings.chain(&mut facts.absent_services).for_each(|resource| resource.field.clear());
    facts
}

/// The checks that need no state.
///
/// # Errors
/// `InvalidParameterException` if the facts are too large.
pub fn validate(facts: &ProjectFacts) -> Result<(), AwsError> {
    let kib = facts.encoded_len().div_ceil(1_024);
    let refusal = format!(
        "The description of a project's resources can have at most {FACTS_KIB_MAX} KiB, but this one has {kib} KiB. \
         Divide its stacks among several projects."
    );
    ensure(kib <= FACTS_KIB_MAX, &refusal)
}

pub(crate) fn put(apply: &mut Apply<'_>, row: &ProjectFactsRow) -> Result<(), AwsError> {
    if apply.state.document::<LocalProjectRow>(&GLOBAL, &row.project).is_none() {
        return Err(AwsError::invalid_parameter(Origin::missing(&row.project), "The cluster has no such project."));
    }
    apply.put_document(&GLOBAL, &row.project, row);
    Ok(())
}
