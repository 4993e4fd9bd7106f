//! Decides whether a known caller may make a request, on every port alike, and prepares the request's entry in the audit trail.

use drydock_access::roles::{self, is_among};
use drydock_access::{agents, denied};
use drydock_check::Account;
use drydock_check::permissions::claimed_denial;
use drydock_kit::Query;
use drydock_kit::authorization::Permission;
use drydock_model::error::AwsError;
use drydock_proto::control::Origin;
use drydock_requests::Request;
use drydock_service_io::codedeploy::deployed_definition;
use drydock_service_io::host::caller::{Caller, Rights};

use super::{automation, host_access, task_roles};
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

/// Why a request is refused.
pub(super) struct Objection {
    /// `None` if the objection is to the whole request.
    pub(super) resource: Option<String>,
    /// The end of AWS's message, which follows the resource.
    pub(super) message_ending: String,
}

impl Objection {
    pub(super) fn because(why: &str) -> Self {
        Self { resource: None, message_ending: format!("because {why}") }
    }

    /// AWS's message. `origin` has the action, and all resources of the request.
    fn message(&self, principal: &str, origin: &Origin) -> String {
        let resource = format!("{:.AUDIT_TEXT_CHARS_MAX$}", self.resource.as_ref().unwrap_or(&origin.resource));
        // Two services word the message in their own way.
        let (action, resource) = match origin.action.split_once(':') {
            Some(("s3", _)) => (origin.action.clone(), format!("\"{resource}\"")),
            Some(("sns", name)) => (format!("SNS:{name}"), resource),
            _ => (origin.action.clone(), resource),
        };
        let ending = self.message_ending.replace(&origin.action, &action);
        format!("User: {principal} is not authorized to perform: {action} on resource: {resource} {ending}")
    }
}

/// The message of a service that words the lack of a dependent permission itself.
fn own_wording(action: &str, dependent: &str) -> Option<&'static str> {
    match (action, dependent) {
        ("ecs:CreateCapacityProvider", "autoscaling:CreateOrUpdateTags") => Some(
            "The capacity provider could not be created because you do not have autoscaling:CreateOrUpdateTags permissions to \
             create tags on the Auto Scaling group.",
        ),
        _ => None,
    }
}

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
        let permission = Permission::of(state, &caller.scope, package, operation, &fields);
        self.authorize(caller, &permission)?;
        if request.is_write()
            && host_access::is_barred(state, caller)
            && let Some(objection) =
                host_access::objection_to_write(&Query::new(state, &caller.scope), &action, &fields)
        {
            return Err(self.object(caller, &permission, &objection));
        }
        // A user's role has no policies, and includes the passing of any role in the operations that it allows.
        if request.is_write() && caller.has_policies() {
            for permission in Permission::dependent(state, &caller.scope, package, operation, &fields) {
                // The trail has both the missing permission and the request that it has stopped.
                self.authorize(&mut caller.clone(), &permission)
                    .map_err(|error| own_wording(&action, &permission.action).map_or(error, denied))
                    .inspect_err(|error| self.record(caller, Some(error.name.as_str())))?;
            }
        }
        Ok(())
    }

    /// Checks the part of a write that only the leader knows, because the request may name a file in S3.
    pub(crate) fn authorize_prepared(&self, caller: &Caller, request: &Request) -> Result<(), AwsError> {
        let Some(definition) = deployed_definition(request) else { return Ok(()) };
        let state = &self.view.now().state;
        let objection = host_access::objection_to_deployment(&Query::new(state, &caller.scope), &definition);
        match objection.filter(|_| host_access::is_barred(state, caller)) {
            Some(why) => Err(self.object(caller, &Permission::on("codedeploy:CreateDeployment", &definition), &why)),
            None => Ok(()),
        }
    }

    /// Checks a permission, and notes it in the caller for the writes that follow.
    ///
    /// # Errors
    /// `AccessDeniedException`.
    pub(crate) fn authorize(&self, caller: &mut Caller, permission: &Permission) -> Result<(), AwsError> {
        let objection = match &caller.rights {
            Rights::All => None,
            _ if permission.action.starts_with("drydock:") && caller.acts_for_task() => {
                Some(Objection::because("no task may control the cluster itself"))
            }
            Rights::User(user) => roles::objection(user, permission).as_deref().map(Objection::because),
            Rights::Task(task) => task_roles::objection(self, *task, permission),
            Rights::Automation(actor) => automation::objection(self, actor, permission),
            Rights::Claimed(identity) => self.objection_to_claimed(identity, permission),
            Rights::Agent(_, row) => match row.instance_key() {
                Some(instance) if agents::allows(&self.view.now().state, instance, permission) => None,
                // An agent that enrolled while its session was opening is tied to its instance at its next session.
                None if !self.is_closed() => None,
                _ => Some(Objection::because("no task on this agent's instance needs it")),
            },
            Rights::Edge => Some(Objection::because("the caller isn't a user")),
            Rights::Nothing(why) => Some(Objection::because(why)),
        };
        let objection =
            objection.or_else(|| host_access::objection_to_command(&self.view.now().state, caller, permission));
        if let Some(objection) = objection {
            return Err(self.object(caller, permission, &objection));
        }
        if !DATA_EVENTS.contains(&permission.action.as_str()) {
            describe(&mut caller.origin, permission);
        }
        if is_among(&permission.action, RECORDED_READS) {
            self.record(caller, None);
        }
        Ok(())
    }

    fn objection_to_claimed(&self, identity: &str, permission: &Permission) -> Option<Objection> {
        let state = &self.view.now().state;
        let account = Account::new(Query::at(state, &self.scope, self.clock.now_ms()));
        let (resource, refusal) = claimed_denial(&account, identity, permission)?;
        Some(Objection { resource: Some(resource.to_owned()), message_ending: refusal.message_ending() })
    }

    /// Records a refusal, and returns AWS's exception for it. `why` follows "because".
    pub(crate) fn refuse(&self, caller: &Caller, permission: &Permission, why: &str) -> AwsError {
        self.object(caller, permission, &Objection::because(why))
    }

    fn object(&self, caller: &Caller, permission: &Permission, objection: &Objection) -> AwsError {
        let mut caller = caller.clone();
        describe(&mut caller.origin, permission);
        self.record(&caller, Some("AccessDeniedException"));
        denied(objection.message(&caller.principal, &caller.origin))
    }
}

#[cfg(test)]
mod tests {
    use super::{Objection, Origin};

    #[test]
    fn a_denial_names_one_resource_in_the_words_of_its_service() {
        let objection = Objection { resource: Some("b".to_owned()), ..Objection::because("of this") };
        for (action, expected) in [
            ("ecs:StopTask", "ecs:StopTask on resource: b"),
            ("s3:PutObject", "s3:PutObject on resource: \"b\""),
            ("sns:Publish", "SNS:Publish on resource: b"),
        ] {
            let origin = Origin { action: action.to_owned(), resource: "a b".to_owned(), ..Origin::default() };
            let expected = format!("User: ann is not authorized to perform: {expected} because of this");
            assert_eq!(objection.message("ann", &origin), expected);
        }
    }
}
