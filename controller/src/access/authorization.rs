//! Decides whether a known caller may make a request, on every port alike, and prepares the request's entry in the audit trail.

use drydock_access::roles::{self, is_among};
use drydock_access::{agents, denied};
use drydock_controller_hooks::host::caller::{Caller, Rights};
use drydock_kit::authorization::Permission;
use drydock_model::error::AwsError;
use drydock_proto::control::Origin;
use drydock_requests::Request;

use super::{automation, task_roles};
use crate::core::Core;
use crate::limits::AUDIT_TEXT_CHARS_MAX;

/// Like CloudTrail, the audit trail leaves out the traffic of applications.
const DATA_EVENTS: &[&str] = &[
    "dynamodb:BatchExecuteStatement",
    "dynamodb:BatchWriteItem",
    "dynamodb:DeleteItem",
    "dynamodb:ExecuteStatement",
    "dynamodb:ExecuteTransaction",
    "dynamodb:PutItem",
    "dynamodb:TransactWriteItems",
    "dynamodb:UpdateItem",
    "ecr:UploadLayerPart",
    "events:PutEvents",
    "firehose:PutRecord",
    "firehose:PutRecordBatch",
    "kinesis:PutRecord",
    "kinesis:PutRecords",
    "lambda:InvokeFunction",
    "logs:PutLogEvents",
    "s3:AbortMultipartUpload",
    "s3:DeleteObject",
    "s3:DeleteObjectVersion",
    "s3:PutObject",
    "sns:Publish",
    "sqs:ChangeMessageVisibility",
    "sqs:DeleteMessage",
    "sqs:ReceiveMessage",
    "sqs:SendMessage",
];
/// These never enter the log, so the controller that is asked records them.
const RECORDED_READS: &str = "ecs:ExecuteCommand secretsmanager:BatchGetSecretValue secretsmanager:GetSecretValue ssm:GetParameter* \
    ssm:StartSession ssm:TerminateSession";

fn describe(origin: &mut Origin, permission: &Permission) {
    origin.action = permission.action.chars().take(AUDIT_TEXT_CHARS_MAX).collect();
    origin.resource = permission.resources.join(" ");
    origin.resource.truncate(origin.resource.floor_char_boundary(AUDIT_TEXT_CHARS_MAX));
}

impl Core {
    /// Like [`Self::authorize`], for one of AWS's operations.
    pub(crate) fn authorize_request(&self, caller: &mut Caller, request: &Request) -> Result<(), AwsError> {
        let (package, operation) = request.name();
        let action = Permission::action_of(&drydock_services::ALL, package, operation);
        let is_recorded = if request.is_write() {
            !DATA_EVENTS.contains(&action.as_str())
        } else {
            is_among(&action, RECORDED_READS)
        };
        if caller.rights == Rights::All && !is_recorded {
            return Ok(());
        }
        let fields = match request.fields() {
            Err(error) if caller.rights != Rights::All => {
                return Err(AwsError::client(drydock_model::error::Origin::Machine, error.to_string()));
            }
            fields => fields.unwrap_or_default(),
        };
        let state = &self.view.now().state;
        let parts = Permission::of_parts(state, &caller.scope, package, operation, &fields);
        if !parts.is_empty() {
            return parts.iter().try_for_each(|permission| self.authorize(&mut caller.clone(), permission));
        }
        self.authorize(caller, &Permission::of(state, &caller.scope, package, operation, &fields))?;
        // A user's role has no policies, and includes the passing of any role in the operations that it allows.
        if request.is_write() && matches!(caller.rights, Rights::Task(_) | Rights::Automation(_)) {
            for permission in Permission::dependent(state, &caller.scope, package, operation, &fields) {
                // The trail has both the missing permission and the request that it has stopped.
                self.authorize(&mut caller.clone(), &permission)
                    .inspect_err(|error| self.record(caller, Some(error.name.as_str())))?;
            }
        }
        Ok(())
    }

    /// Checks a permission, and notes it in the caller for the writes that follow.
    ///
    /// # Errors
    /// `AccessDeniedException`.
    pub(crate) fn authorize(&self, caller: &mut Caller, permission: &Permission) -> Result<(), AwsError> {
        let objection = match &caller.rights {
            Rights::All => None,
            Rights::User(user) => roles::objection(user, permission),
            Rights::Task(task) => task_roles::objection(self, *task, permission),
            Rights::Automation(actor) => automation::objection(self, actor, permission),
            Rights::Agent(_, row) => match row.instance_key() {
                Some(instance) if agents::allows(&self.view.now().state, instance, permission) => None,
                // An agent that enrolled while its session was opening is tied to its instance at its next session.
                None if !self.is_closed() => None,
                _ => Some("no task on this agent's instance needs it".to_owned()),
            },
            Rights::Edge | Rights::Nothing(_) => Some("the caller isn't a user".to_owned()),
        };
        if let Some(why) = objection {
            return Err(self.refuse(caller, permission, &why));
        }
        if !DATA_EVENTS.contains(&permission.action.as_str()) {
            describe(&mut caller.origin, permission);
        }
        if is_among(&permission.action, RECORDED_READS) {
            self.record(caller, None);
        }
        Ok(())
    }

    /// Records a refusal, and returns AWS's exception for it.
    pub(crate) fn refuse(&self, caller: &Caller, permission: &Permission, why: &str) -> AwsError {
        let mut caller = caller.clone();
        describe(&mut caller.origin, permission);
        self.record(&caller, Some("AccessDeniedException"));
        let Caller { principal, origin: Origin { action, resource, .. }, .. } = caller;
        denied(format!(
            "User: {principal} is not authorized to perform: {action} on resource: {resource} because {why}"
        ))
    }
}
