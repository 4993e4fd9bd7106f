//! The passing states and the revisions that AWS gives a function. A function here is ready at once, so only a cluster
//! with AWS's delays shows these states. They follow from the time, and need no timer.

use drydock_kit::fidelity::{has_aws_delays, has_aws_results};
use drydock_kit::{Apply, AwsError, Millis, Query, Scope};

use crate::conflict;
use crate::names::{LATEST, Name};
use crate::proto::lambda::{
    FunctionConfiguration, LastUpdateStatus, LastUpdateStatusReasonCode, State, StateReasonCode,
};
use crate::proto::state::{LambdaTransition, LambdaVersion};

/// AWS gives this reason for an update too.
const REASON: &str = "The function is being created.";

/// The duration of a creation or an update. In AWS's recorded responses, a creation has sometimes ended by the client's next request.
#[must_use]
pub const fn duration_ms(is_creation: bool) -> Millis {
    if is_creation { 200 } else { 1_000 }
}

pub(crate) fn begin(apply: &mut Apply<'_>, is_creation: bool) -> Option<LambdaTransition> {
    has_aws_delays(apply.state).then(|| LambdaTransition {
        ends_at: apply.now + duration_ms(is_creation),
        is_creation,
        revision_id: apply.ids.uuid(),
    })
}

impl LambdaVersion {
    pub(crate) fn transition_at(&self, now: Millis) -> Option<&LambdaTransition> {
        self.transition.as_ref().filter(|transition| now < transition.ends_at)
    }

    /// The RevisionId that clients see. Environments belong to the configuration's own revision.
    pub(crate) fn revision(&self, now: Millis) -> &str {
        let passing = self.transition_at(now).map(|transition| transition.revision_id.as_str());
        let stored = self.configuration.as_ref().map_or("", FunctionConfiguration::revision_id);
        self.public_revision.as_deref().or(passing).unwrap_or(stored)
    }

    /// The configuration that clients see.
    pub(crate) fn shown(self, name: Name<'_>, now: Millis) -> FunctionConfiguration {
        let revision_id = Some(self.revision(now).to_owned());
        let is_creation = self.transition_at(now).map(|transition| transition.is_creation);
        let mut shown = FunctionConfiguration { revision_id, ..self.described(name) };
        is_creation.into_iter().for_each(|is_creation| show(&mut shown, is_creation));
        shown
    }
}

/// Shows that a function is being created or updated.
pub fn show(shown: &mut FunctionConfiguration, is_creation: bool) {
    if is_creation {
        shown.set_state(State::Pending);
        shown.set_state_reason_code(StateReasonCode::Creating);
        shown.state_reason = Some(REASON.to_owned());
        shown.last_update_status = None;
    } else {
        shown.set_last_update_status(LastUpdateStatus::InProgress);
        shown.set_last_update_status_reason_code(LastUpdateStatusReasonCode::Creating);
        shown.last_update_status_reason = Some(REASON.to_owned());
    }
}

/// The RevisionId of an alias, a version or a function.
pub(crate) fn revision_of(query: &Query<'_>, name: Name<'_>) -> Result<String, AwsError> {
    match name.alias(query.state) {
        Some(alias) => Ok(alias.revision_id().to_owned()),
        None => Ok(name.version(query.state)?.revision(query.now).to_owned()),
    }
}

/// AWS also changes that id with the tags, the policy and each published version. Returns the new id.
pub(crate) fn renew_revision(apply: &mut Apply<'_>, name: Name<'_>) -> Option<String> {
    if !has_aws_results(apply.state) {
        return None;
    }
    let revision = Some(apply.ids.uuid());
    if let Some(mut alias) = name.alias(apply.state) {
        alias.revision_id.clone_from(&revision);
        apply.put_document(name.scope, &name.key(), &alias);
    } else if let Ok(mut version) = name.version(apply.state) {
        version.public_revision.clone_from(&revision);
        apply.put_document(name.scope, &name.with(name.qualifier.unwrap_or(LATEST)).key(), &version);
    }
    revision
}

/// AWS's error for an operation on the function with this ARN, while the function is being created or updated.
#[must_use]
pub fn refusal(operation: &str, arn: &str, is_creation: bool) -> Option<AwsError> {
    let reason = match (operation, is_creation) {
        ("Invoke" | "UpdateFunctionCode" | "UpdateFunctionConfiguration", true) => {
            "The function is currently in the following state: Pending".to_owned()
        }
        ("PublishVersion" | "UpdateFunctionCode" | "UpdateFunctionConfiguration", false) => {
            format!("An update is in progress for resource: {arn}")
        }
        _ => return None,
    };
    Some(conflict(format!("The operation cannot be performed at this time. {reason}")))
}

/// The ARN of a function without any qualifier.
#[must_use]
pub fn function_arn(scope: &Scope, function: &str) -> Option<String> {
    Some(Name { qualifier: None, ..Name::parse(scope, function, None).ok()? }.arn())
}

/// Refuses a client's operation that comes too early.
///
/// # Errors
/// See [`refusal`].
pub fn check(query: &Query<'_>, operation: &str, arn: &str) -> Result<(), AwsError> {
    let Ok(version) = Name::parse(query.scope, arn, None).and_then(|name| name.version(query.state)) else {
        return Ok(());
    };
    version
        .transition_at(query.now)
        .and_then(|transition| refusal(operation, arn, transition.is_creation))
        .map_or(Ok(()), Err)
}
