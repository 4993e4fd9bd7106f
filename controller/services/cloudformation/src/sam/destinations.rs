//! A function's `EventInvokeConfig`, with the queues and topics that SAM creates for destinations without an ARN.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::items;
use serde_json::{Value, json};

use super::expansion::{Expansion, Source};
use super::function::Alias;
use super::roles::{Receiver, Role};
use super::values::{attribute, copied, hashed_id, if_set, is_no_value, reference, require};
use crate::template::Problem;

pub(super) fn add_config(
    expansion: &mut Expansion<'_>,
    source: &Source,
    alias: Option<&Alias>,
    role: &mut Role,
) -> Result<(), Problem> {
    let Some(given) = if_set(&source.properties["EventInvokeConfig"]) else { return Ok(()) };
    let given = expansion.resolved(given)?;
    let outcomes = &given["DestinationConfig"];
    require(outcomes.is_object() || outcomes.is_null(), Aws, "Property 'DestinationConfig' should be a map.")?;
    let id = format!("{}EventInvokeConfig", source.id);
    let mut destinations = json!({});
    for outcome in ["OnSuccess", "OnFailure"] {
        let destination = &outcomes[outcome];
        let receiver = match destination["Type"].as_str() {
            _ if destination.is_null() => continue,
            Some("SQS") => Receiver::Queue,
            Some("SNS") => Receiver::Topic,
            Some("EventBridge") => Receiver::Bus,
            Some("Lambda") => Receiver::Function,
            Some("S3Bucket") => Receiver::Bucket,
            _ => {
                return Err(Problem::new(
                    Aws,
                    format!("The Type of {outcome} must be SQS, SNS, EventBridge, Lambda or S3Bucket."),
                ));
            }
        };
        let prefix = format!("{id}{outcome}");
        let arn = arn_of(expansion, source, &prefix, receiver, &destination["Destination"])?;
        role.inline.push(receiver.policy(&prefix, &arn));
        destinations[outcome] = json!({ "Destination": arn });
    }
    let own = json!({
        "FunctionName": reference(&source.id),
        "Qualifier": alias.map_or("$LATEST", |alias| &alias.name),
        "DestinationConfig": destinations,
    });
    let config = copied(&given, "MaximumEventAgeInSeconds MaximumRetryAttempts", own);
    let entry = expansion.add(source, &id, "Lambda::EventInvokeConfig", config)?;
    *entry = copied(&source.attributes, "Metadata UpdatePolicy", entry.take());
    if let Some(alias) = alias {
        entry["DependsOn"] = json!([alias.id]);
    }
    Ok(())
}

/// The ARN of a destination. A queue or a topic is added for the cases in which the user gives none.
fn arn_of(
    expansion: &mut Expansion<'_>,
    source: &Source,
    prefix: &str,
    receiver: Receiver,
    given: &Value,
) -> Result<Value, Problem> {
    // The condition under which the ARN is missing, and the ARN otherwise.
    let gap = match items(&given["Fn::If"]) {
        [] if given.is_null() => None,
        [Value::String(name), yes, no] if is_no_value(yes) && !is_no_value(no) => Some((name.clone(), no)),
        [Value::String(name), yes, no] if !is_no_value(yes) && is_no_value(no) => {
            let opposite = hashed_id(&format!("NOT{name}"), &format!("{}EventInvokeConfig", source.id).into());
            Some((expansion.negate(name, opposite), yes))
        }
        _ => return Ok(given.clone()),
    };
    let (noun, kind) = match receiver {
        Receiver::Queue => ("Queue", "SQS::Queue"),
        Receiver::Topic => ("Topic", "SNS::Topic"),
        _ => return Err(Problem::new(Aws, "Destination is required if Type is not ['SQS', 'SNS']")),
    };
    let id = format!("{prefix}{noun}");
    let mut arn = if receiver == Receiver::Queue { attribute(&id, "Arn") } else { reference(&id) };
    let mut owner = source.share();
    if let Some((mut condition, otherwise)) = gap {
        arn = json!({ "Fn::If": [condition, arn, otherwise] });
        if let Some(outer) = source.condition() {
            let both = json!({ "Fn::And": [{ "Condition": outer }, { "Condition": condition }] });
            condition = hashed_id(&format!("{outer}AND{condition}"), &source.id.as_str().into());
            expansion.conditions.insert(condition.clone(), both);
        }
        owner.attributes["Condition"] = condition.into();
    }
    expansion.add(&owner, &id, kind, json!({}))?;
    expansion.publish(source, &format!("Destination{noun}"), &id);
    Ok(arn)
}
