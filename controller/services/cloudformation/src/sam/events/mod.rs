//! The `Events` of functions and state machines.

mod notifications;
mod polling;
mod routes;
mod rules;

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::resources::{entries, text};
use serde_json::{Value, json};

use super::expansion::{Expansion, Source};
use super::roles::{POLICY_VERSION, Receiver, Role, allow, trust};
use super::values::{attribute, check_fields, is_alphanumeric, require};
use crate::template::Problem;

/// Events of one resource. More are refused, since a template can't have their resources anyway.
const EVENTS_MAX: usize = 500;

/// The function, state machine or alias that events are sent to.
pub(super) struct Target {
    pub(super) kind: Receiver,
    /// The value for a `FunctionName`.
    pub(super) name: Value,
    pub(super) arn: Value,
}

struct Event<'a> {
    source: &'a Source,
    target: &'a Target,
    name: &'a str,
    /// The start of the logical ids of the event's resources.
    id: String,
    kind: String,
    given: &'a Value,
}

pub(super) fn expand(
    expansion: &mut Expansion<'_>,
    source: &Source,
    target: &Target,
    role: &mut Role,
) -> Result<(), Problem> {
    let mut events: Vec<_> = entries(&source.properties["Events"]).collect();
    require(events.len() <= EVENTS_MAX, Gap, &format!("A resource can have at most {EVENTS_MAX} events."))?;
    // The default route, which has no path, comes first: its permission covers the function's other routes.
    events.sort_by_cached_key(|(_, event)| text(&event["Properties"]["Path"]));
    for (name, entry) in events {
        let id = format!("{}{name}", source.id);
        let event = Event { source, target, name, id, kind: text(&entry["Type"]), given: &entry["Properties"] };
        event.expand(expansion, role).map_err(|problem| blame(name, problem))?;
    }
    Ok(())
}

pub(super) fn blame(event: &str, mut problem: Problem) -> Problem {
    problem.text = format!("Event with id [{event}] is invalid. {}", problem.text);
    problem.within(event).within("Events").within("Properties")
}

impl Event<'_> {
    fn expand(&self, expansion: &mut Expansion<'_>, role: &mut Role) -> Result<(), Problem> {
        require(is_alphanumeric(&self.id), Aws, "Logical ids must be alphanumeric.")?;
        match self.kind.as_str() {
            "Api" => routes::rest(expansion, self),
            "Schedule" => rules::schedule(expansion, self),
            "ScheduleV2" => rules::scheduler(expansion, self),
            "EventBridgeRule" | "CloudWatchEvent" => rules::pattern(expansion, self),
            other if !self.is_for_function() => {
                Err(Problem::new(Aws, format!("A state machine has no event type '{other}'.")))
            }
            "HttpApi" => routes::http(expansion, self),
            "SQS" | "Kinesis" | "DynamoDB" => polling::mapping(expansion, self, role),
            "SNS" => notifications::topic(expansion, self, role),
            "S3" => notifications::bucket(expansion, self),
            "CloudWatchLogs" => notifications::log_group(expansion, self),
            "Cognito" => notifications::user_pool(expansion, self),
            "IoTRule" => notifications::iot_rule(expansion, self),
            "AlexaSkill" => notifications::skill(expansion, self),
            "MSK" | "MQ" | "SelfManagedKafka" | "DocumentDB" => {
                Err(Problem::new(Gap, format!("Drydock doesn't support events of the type {}.", self.kind)))
            }
            other => Err(Problem::new(Aws, format!("A function has no event type '{other}'."))),
        }
    }

    fn is_for_function(&self) -> bool {
        self.target.kind == Receiver::Function
    }

    fn check(&self, lists: &[&str]) -> Result<(), Problem> {
        check_fields(self.given, &self.kind, lists)
    }

    fn permission_id(&self) -> String {
        format!("{}Permission", self.id)
    }

    /// Lets a principal invoke the function. `limits` has fields such as `SourceArn`.
    fn permit(
        &self,
        expansion: &mut Expansion<'_>,
        id: &str,
        principal: &str,
        mut limits: Value,
    ) -> Result<(), Problem> {
        limits["Action"] = "lambda:InvokeFunction".into();
        limits["FunctionName"] = self.target.name.clone();
        limits["Principal"] = principal.into();
        expansion.add(self.source, id, "Lambda::Permission", limits)?;
        Ok(())
    }

    /// Adds the role with which a service delivers the event, and returns its ARN.
    fn add_role(
        &self,
        expansion: &mut Expansion<'_>,
        service: &str,
        policies: &[Value],
        boundary: &Value,
    ) -> Result<Value, Problem> {
        let id = format!("{}Role", self.id);
        let role = json!({ "AssumeRolePolicyDocument": trust(service), "Policies": policies, "PermissionsBoundary": boundary });
        expansion.add(self.source, &id, "IAM::Role", role)?;
        Ok(attribute(&id, "Arn"))
    }

    /// Adds a role with which a service starts the state machine, and returns its ARN.
    fn add_starter(&self, expansion: &mut Expansion<'_>, service: &str) -> Result<Value, Problem> {
        let policy = Receiver::StateMachine.policy(&format!("{}Role", self.id), &self.target.arn);
        self.add_role(expansion, service, &[policy], &self.source.properties["PermissionsBoundary"])
    }
}

/// The properties of a queue policy that admits the messages of one sender.
fn queue_policy(url: &Value, arn: &Value, principal: Value, sender: &Value) -> Value {
    let mut statement = allow("sqs:SendMessage", arn);
    statement["Principal"] = principal;
    statement["Condition"] = json!({ "ArnEquals": { "aws:SourceArn": sender } });
    json!({ "Queues": [url], "PolicyDocument": { "Version": POLICY_VERSION, "Statement": [statement] } })
}

/// An ARN in the stack's region and account. `resource` is a pattern for `Fn::Sub`.
pub(super) fn local_arn(partition: &str, service: &str, resource: &str, variables: &Value) -> Value {
    json!({ "Fn::Sub": [format!("arn:{partition}:{service}:${{AWS::Region}}:${{AWS::AccountId}}:{resource}"), variables] })
}
